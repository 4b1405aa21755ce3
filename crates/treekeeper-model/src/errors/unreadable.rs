//! The problem of a record that cannot be read.

use super::problem::{Kind, Problem};
use crate::code::Code;
use crate::follow_up::OWED_PREFIX;
use crate::remedy::Fix;
use crate::{Failure, RecordFault, record};

impl From<&RecordFault> for Problem {
    /// Describes a record that cannot be read, with a hint on how to recover and what that loses.
    fn from(fault: &RecordFault) -> Problem {
        if fault.is_denied() {
            return Problem::of(Kind::Denied, Failure::new(fault.to_string()))
                .with_code(Code::DENIED)
                .with_hint("grant read permission to treekeeper's identity");
        }

        let problem = Problem::error(fault.to_string()).with_code(Code::SERVER_REFUSED);
        let path = fault.path().as_str();
        match record::declared_at(path) {
            Some(declared) => problem.with_hint(declared.recovery),
            None if path.starts_with(OWED_PREFIX) => problem.with_remedy(Fix::ReadOwedStep),
            // Any other record is taken to be the znode of a host.
            None => problem.with_hint("restart the host's agent, or delete the znode"),
        }
    }
}
