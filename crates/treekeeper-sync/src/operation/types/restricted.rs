//! New znodes that not everybody may read and change.

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::{listed, printable};

/// The maximum number of identities named; more would bury the rest of the message.
const READERS_SHOWN_MAX: usize = 3;

/// Znodes that get an ACL that is not open to everybody.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Restricted {
    /// The ACL's entries, such as `digest:keeper:cdrwa`; safe to print, and without the hashes of passwords.
    pub acl: Vec<String>,
    /// The identities that may read the znodes, such as `digest:keeper`; `None` if everybody may.
    pub readers: Option<Vec<String>>,
    /// The path of the first znode.
    pub first: String,
    /// The number of znodes.
    pub znodes: usize,
}

impl fmt::Display for Restricted {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = printable(&self.first);
        let (gets, them) = match self.znodes {
            1 => ("gets".to_owned(), "it"),
            2 => ("and another new znode get".to_owned(), "them"),
            several => (format!("and {} more new znodes get", several - 1), "them"),
        };
        write!(formatter, "{first} {gets} the ACL {}; ", self.acl.join(", "))?;
        match self.readers.as_deref() {
            None => write!(formatter, "anyone can read {them}"),
            Some([]) => write!(formatter, "no client can read {them}"),
            Some(readers) => write!(
                formatter,
                "only {} can read {them}",
                listed(readers, READERS_SHOWN_MAX)
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restricted_acl_message_lists_who_can_read_new_znodes() {
        let of = |readers: Option<&[&str]>, znodes| Restricted {
            acl: vec!["digest:keeper:cdrwa".to_owned()],
            readers: readers.map(|some| some.iter().map(|who| (*who).to_owned()).collect()),
            first: "/a".to_owned(),
            znodes,
        };
        let five: &[&str] = &["ip:1", "ip:2", "ip:3", "ip:4", "ip:5"];
        let all = [
            of(None, 1),
            of(Some(&[]), 2),
            of(Some(&["digest:keeper"]), 3),
            of(Some(five), 9),
        ];
        let lines: Vec<String> = all.iter().map(ToString::to_string).collect();
        insta::assert_snapshot!(lines.join("\n"), @"
        /a gets the ACL digest:keeper:cdrwa; anyone can read it
        /a and another new znode get the ACL digest:keeper:cdrwa; no client can read them
        /a and 2 more new znodes get the ACL digest:keeper:cdrwa; only digest:keeper can read them
        /a and 8 more new znodes get the ACL digest:keeper:cdrwa; only ip:1, ip:2, ip:3 and 2 more can read them
        ");
    }
}
