//! Permissions that an ACL denies, and the znodes at which they are missing.

use std::fmt;

use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Fix;
use treekeeper_model::{Failure, ZnodePath, listed, printable};

/// A permission that an ACL may deny at a znode.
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
    /// One of the write permissions; the server did not report which.
    Write,
}

/// A permission that an ACL denies to treekeeper.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema)]
#[schemars(with = "String")]
pub struct Denial {
    pub right: Right,
    /// The znode whose ACL denies the permission.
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
    /// Serializes the permission as human-readable text.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Lists the denials as the end of a sentence: `setting /a, creating in /b`.
pub(in crate::operation) fn list(denied: &[Denial]) -> String {
    let words: Vec<String> = denied.iter().map(ToString::to_string).collect();
    words.join(", ")
}

/// The maximum number of denials listed in a message.
const LISTED_MAX: usize = 10;

/// Returns the failure of a plan that depends on znodes that may not be read.
pub(in crate::operation) fn unread(paths: &[ZnodePath]) -> Failure {
    let named: Vec<_> = paths.iter().map(|path| printable(path.as_str())).collect();
    Failure::new(format!("ZooKeeper denies reading {}", listed(&named, LISTED_MAX)))
        .with_code(Code::DENIED)
        .with_remedy(Fix::GrantRead)
}
