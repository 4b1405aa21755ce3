//! The problem of a record that cannot be read.

use super::problem::{Kind, Problem};
use crate::cluster::{HEALS_PATH, LEDGER_PATH, ROLLOUT_PATH};
use crate::code::Code;
use crate::follow_up::{FAILURES_PATH, OWED_PREFIX};
use crate::pauses::PAUSES_PATH;
use crate::reindex::REINDEX_PATH;
use crate::remedy::Fix;
use crate::rewind::REWIND_PATH;
use crate::safeguards::SAFEGUARDS_PATH;
use crate::skipped::SKIPPED_PATH;
use crate::{Failure, RecordFault};

impl From<&RecordFault> for Problem {
    /// Describes a record that cannot be read, with a hint on how to recover and what that loses.
    fn from(fault: &RecordFault) -> Problem {
        if fault.is_denied() {
            return Problem::of(Kind::Denied, Failure::new(fault.to_string()))
                .with_code(Code::DENIED)
                .with_hint("grant read permission to treekeeper's identity");
        }

        let problem = Problem::error(fault.to_string()).with_code(Code::SERVER_REFUSED);
        let hint = match fault.path().as_str() {
            LEDGER_PATH => {
                format!("delete {LEDGER_PATH}; the cluster then loses its verdicts and approvals")
            }
            PAUSES_PATH => format!(
                "commit any hotfix, then delete {PAUSES_PATH}; the cluster loses all pauses and the stops \
                 that it stores for unreachable clusters"
            ),
            HEALS_PATH => {
                format!("delete {HEALS_PATH}; self-healing then loses its record of contested znodes")
            }
            REWIND_PATH => {
                format!("delete {REWIND_PATH}; a daemon may then pause syncs, as it does after a restore")
            }
            SAFEGUARDS_PATH => format!(
                "delete {SAFEGUARDS_PATH}; the daemon or the next sync then records its own safeguards"
            ),
            ROLLOUT_PATH => format!(
                "delete {ROLLOUT_PATH}; hosts then deploy the cluster version without waiting for canaries"
            ),
            SKIPPED_PATH => {
                format!("delete {SKIPPED_PATH}, then reload the collections once all replicas are active")
            }
            REINDEX_PATH => {
                format!("delete {REINDEX_PATH}; the cluster then loses its record of owed reindexes")
            }
            FAILURES_PATH => {
                format!("delete {FAILURES_PATH}; the cluster then loses its record of failed reloads")
            }
            path if path.starts_with(OWED_PREFIX) => return problem.with_remedy(Fix::ReadOwedStep),
            // Any other record is taken to be the znode of a host.
            _ => "restart the host's agent, or delete the znode".to_owned(),
        };
        problem.with_hint(hint)
    }
}
