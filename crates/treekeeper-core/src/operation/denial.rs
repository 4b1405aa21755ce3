//! What an ACL denies, as data: which permission is missing, and where.

use std::fmt;

use schemars::JsonSchema;
use serde::{Serialize, Serializer};

use super::Failure;
use crate::code::Code;
use crate::model::remedy::Fix;
use crate::model::{ZnodePath, listed, printable};

/// What an ACL may deny at a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Right {
    /// READ.
    Read,
    /// WRITE.
    Set,
    /// CREATE of a child.
    CreateIn,
    /// DELETE of a child.
    DeleteIn,
    /// One of those that change something; which one the server did not say.
    Write,
}

/// A right that an ACL denies us.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema)]
#[schemars(with = "String")]
pub struct Denial {
    pub right: Right,
    /// The znode whose ACL denies it.
    pub path: ZnodePath,
}

impl Denial {
    /// Returns the denial of a right at a znode.
    pub fn of(right: Right, path: &ZnodePath) -> Denial {
        Denial {
            right,
            path: path.clone(),
        }
    }
}

impl fmt::Display for Denial {
    /// Writes `setting /crm`, safe to print.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let action = match self.right {
            Right::Read => "reading",
            Right::Set => "setting",
            Right::CreateIn => "creating in",
            Right::DeleteIn => "deleting in",
            Right::Write => "writing",
        };
        write!(formatter, "{action} {}", printable(self.path.as_str()))
    }
}

impl Serialize for Denial {
    /// Writes what is denied as people read it.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Returns what is denied as the end of a sentence: `setting /a, creating in /b`.
pub(super) fn list(denied: &[Denial]) -> String {
    let words: Vec<String> = denied.iter().map(ToString::to_string).collect();
    words.join(", ")
}

/// Denials that a message names one by one.
const LISTED_MAX: usize = 10;

/// Returns the failure of a plan that depends on znodes that may not be read.
pub(super) fn unread(paths: &[ZnodePath]) -> Failure {
    let named: Vec<_> = paths.iter().map(|path| printable(path.as_str())).collect();
    Failure::new(format!("ZooKeeper denies reading {}", listed(&named, LISTED_MAX)))
        .with_code(Code::DENIED)
        .with_remedy(Fix::Unread)
}
