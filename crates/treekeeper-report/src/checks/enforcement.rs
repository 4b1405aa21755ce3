//! Whether the server enforces ACLs. With `skipACL=yes`, it stores and returns them, but checks none.

use std::fmt;

use treekeeper_model::{ZnodePath, printable};

/// The result of listing a closed znode on an anonymous session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Enforcement {
    Enforced,
    /// The session has listed the children of this znode.
    NotEnforced(ZnodePath),
    /// No ACL denies the session a listing.
    NothingToTry,
    /// The attempt has failed for this reason; safe to print.
    NotChecked(String),
}

impl Enforcement {
    /// Returns whether ACLs are enforced, if that is known.
    pub fn known(&self) -> Option<bool> {
        match self {
            Enforcement::Enforced => Some(true),
            Enforcement::NotEnforced(_) => Some(false),
            Enforcement::NothingToTry | Enforcement::NotChecked(_) => None,
        }
    }

    /// Returns the warning for a report that calls znodes closed.
    pub fn warning(&self) -> Option<String> {
        matches!(self, Enforcement::NotEnforced(_) | Enforcement::NotChecked(_)).then(|| self.to_string())
    }
}

impl fmt::Display for Enforcement {
    /// Writes a clause; safe to print.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Enforcement::Enforced => formatter.write_str("ACLs are enforced"),
            Enforcement::NotEnforced(path) => write!(
                formatter,
                "ACLs are not enforced, as with `skipACL=yes`: an anonymous client can list {}, although the \
                 znode's ACL denies access",
                printable(path.as_str())
            ),
            Enforcement::NothingToTry => {
                formatter.write_str("ACL enforcement was not checked, because anyone may read these znodes")
            }
            Enforcement::NotChecked(why) => {
                write!(formatter, "ACL enforcement was not checked: {why}")
            }
        }
    }
}
