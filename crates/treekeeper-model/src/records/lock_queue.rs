//! The queues of the cluster lock: the location, names and order of their candidates.
//!
//! The order matches that of the other lock implementations, so that all agree on the holder. This module does no I/O.

use serde::Deserialize;
use strum::IntoStaticStr;

use super::cluster::LockStyle;
use crate::Observed;

/// The parent of zktools' locks.
pub const ZKTOOLS_ROOT: &str = "/ZktoolsLocks";
/// The parent of the candidates of zktools' lock.
pub const ZKTOOLS_LOCK: &str = "/ZktoolsLocks/,hosts";
/// The parent of the candidates of kazoo's lock.
pub const KAZOO_LOCK: &str = "/hosts-lock";
/// The locks that let one host at a time deploy.
pub const AGENT_LOCKS: &str = "/agent-locks";
/// The locks that let one host of a role deploy.
pub const ROLE_LOCKS: &str = "/role-locks";

/// A directory of candidates, and how they are named and sorted in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Queue {
    /// `/ZktoolsLocks/,hosts`.
    Zktools,
    /// `/hosts-lock`.
    Kazoo,
}

impl Queue {
    /// Returns the queues to join, in the order in which they are taken.
    pub fn of(style: LockStyle) -> &'static [Queue] {
        match style {
            LockStyle::Zktools => &[Queue::Zktools],
            LockStyle::Kazoo => &[Queue::Kazoo],
            LockStyle::Both => &[Queue::Zktools, Queue::Kazoo],
        }
    }

    /// Returns the parent of the candidates.
    pub fn directory(self) -> &'static str {
        match self {
            Queue::Zktools => ZKTOOLS_LOCK,
            Queue::Kazoo => KAZOO_LOCK,
        }
    }

    /// Returns the name of a candidate with this id, without the server's number.
    pub fn prefix(self, id: &str) -> String {
        match self {
            Queue::Zktools => format!("{id}-lock--"),
            Queue::Kazoo => format!("{id}__lock__"),
        }
    }

    /// Returns the sort key of a candidate; `None` for a znode that zktools or kazoo ignores.
    ///
    /// zktools sorts every child by the text after the last `-`; kazoo (2.7.1 on) counts only names that end in
    /// `__lock__` and ten digits.
    fn key(self, name: &str) -> Option<&str> {
        match self {
            Queue::Zktools => Some(name.rsplit('-').next().unwrap_or(name)),
            Queue::Kazoo => {
                let (_, sequence) = name.rsplit_once("__lock__")?;
                let digits = sequence.strip_prefix('-').unwrap_or(sequence);
                (digits.len() == 10 && digits.bytes().all(|byte| byte.is_ascii_digit())).then_some(sequence)
            }
        }
    }

    /// Returns the names of the candidates in queue order, the holder first.
    pub fn sorted(self, names: Vec<String>) -> Vec<String> {
        let mut counted: Vec<String> = names
            .into_iter()
            .filter(|name| self.key(name).is_some())
            .collect();
        counted.sort_by(|left, right| (self.key(left), left).cmp(&(self.key(right), right)));
        counted
    }
}

/// A client that wants or holds a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contender {
    pub queue: Queue,
    pub path: String,
    /// The first bytes of its data, safe to print.
    pub data: String,
    /// Newer servers deny the stat together with the data.
    pub stat: Observed<CandidateStat>,
}

/// The owner, the age and the identity of a candidate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CandidateStat {
    /// The session that owns the candidate; `None` for a znode created by hand, which never expires.
    pub session: Option<i64>,
    /// The creation time, in milliseconds since 1970 by the server's clock.
    pub created_ms: i64,
    /// The transaction that created the candidate, which distinguishes it from another candidate at the same path.
    pub czxid: i64,
    pub data_version: i32,
}

/// The treekeeper process that created a candidate, according to the candidate's data.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct CandidateOwner {
    /// Such as `alice@ops-1`; not safe to print.
    pub by: String,
    pub pid: u64,
}

impl Contender {
    /// Returns the session that is known to own the candidate.
    pub fn session(&self) -> Option<i64> {
        self.stat.known().ok()?.session
    }

    /// Returns whether the candidate is known to be a persistent znode, which never expires.
    pub fn is_persistent(&self) -> bool {
        self.stat.known().is_ok_and(|stat| stat.session.is_none())
    }

    /// Returns the treekeeper process that created the candidate; `None` if another program or a person did.
    pub fn syncer(&self) -> Option<CandidateOwner> {
        CandidateOwner::of(&self.data)
    }
}

impl CandidateOwner {
    /// Parses a candidate's data; `None` unless treekeeper wrote them.
    pub fn of(data: &str) -> Option<CandidateOwner> {
        serde_json::from_str(data).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(queue: Queue, names: &[&str]) -> String {
        queue
            .sorted(names.iter().map(|name| (*name).to_owned()).collect())
            .join(" ")
    }

    #[test]
    fn zktools_queue_sorts_all_children_by_the_suffix_after_the_last_dash() {
        let names = [
            "b-lock--0000000007",
            "a-read--0000000005",
            "c-lock-0000000006",
            "0",
            "foo",
        ];
        assert_eq!(
            order(Queue::Zktools, &names),
            "0 a-read--0000000005 c-lock-0000000006 b-lock--0000000007 foo"
        );
    }

    #[test]
    fn kazoo_queue_ignores_children_that_are_not_lock_candidates() {
        let names = [
            "b__lock__0000000002",
            "a__lock__0000000003",
            "junk",
            "c__rlock__0000000001",
            "d__lock__1",
        ];
        assert_eq!(
            order(Queue::Kazoo, &names),
            "b__lock__0000000002 a__lock__0000000003"
        );
    }
}
