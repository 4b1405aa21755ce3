//! The deployment history: the ring of entries below `/treekeeper/history`, and the lookup of earlier commits.
//!
//! An entry is written once, by the transaction that deploys, and never changed. This module numbers the entries and
//! selects those to delete; the shell reads and writes them.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{Zxid, printable};

/// The parent of the entries; each entry is a znode named by its number.
pub const HISTORY_PATH: &str = "/treekeeper/history";
/// A second ring with the same numbering, for operations that deploy no commit, so that they evict no deployment. It
/// also has the entries of operations that wrote a backup and were interrupted.
pub const EDITS_PATH: &str = "/treekeeper/edits";
/// How many entries each ring keeps.
pub const HISTORY_MAX: usize = 100;
/// The only schema of an entry that this release writes and reads.
pub const HISTORY_SCHEMA: u32 = 1;
/// The maximum number of entries that one transaction deletes: an oversized ring shrinks over several syncs.
const EVICTIONS_MAX: usize = 8;
/// The width to which numbers are zero-padded, so that names sort numerically.
const DIGITS: usize = 10;
/// The maximum number of digits in the name of a valid entry.
const DIGITS_MAX: usize = 18;

/// The kind of operation that wrote a history entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Kind {
    /// A plain sync.
    Sync,
    /// `sync --repair` of the version that was deployed already.
    Repair,
    /// `sync --force`.
    Forced,
    /// `rollback`.
    Rollback,
    /// A daemon reverted drift.
    Heal,
    /// `import`, `set` or `ln`.
    Edit,
    Restore,
}

impl Kind {
    /// Returns whether the operation deploys a commit.
    pub fn is_deployment(self) -> bool {
        matches!(self, Kind::Sync | Kind::Forced | Kind::Rollback)
    }
}

/// One deployment, heal, repair, edit or restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// [`HISTORY_SCHEMA`].
    pub schema: u32,
    /// The commit that was deployed; empty for an edit of a cluster without one.
    pub commit: String,
    /// The previous version in `/hosts`, formatted as in `status`.
    pub from: Option<String>,
    /// The time in RFC 3339 format, by the clock of the machine that synced.
    pub at: String,
    pub by: String,
    pub sync_id: String,
    pub kind: Kind,
    /// Whether the rollback was the response to a failed commit, and not an operator's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub automatic: bool,
    /// The number of znodes created, in all transactions.
    pub created: usize,
    /// The number of znodes changed.
    pub changed: usize,
    /// The number of znodes deleted.
    pub deleted: usize,
    /// The number of ACLs changed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub acls: usize,
    /// The digest of the plan that would undo the operation (`plan/digest.rs`); none if the plan was applied in batches.
    #[serde(default)]
    pub inverse: Option<String>,
    /// The time spent before requesting the lock, in milliseconds.
    #[serde(default)]
    pub prepared_ms: i64,
    /// When the lock was requested, in milliseconds since 1970 by the server's clock.
    #[serde(default)]
    pub locked_ms: i64,
    /// The number of znodes backed up.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub saved: usize,
    /// The number of znodes overwritten without the backup that they needed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub not_saved: usize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_saved_reason: Option<String>,
    /// The backups that were deleted to make room for this operation's backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evicted: Vec<u64>,
    /// Whether the operation wrote its backup and has not finished; the counts are then the planned counts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub interrupted: bool,
    /// When the hosts converged on `from`, in milliseconds since 1970 by the server's clock. An entry is never
    /// changed, so the following entry records this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_converged_ms: Option<i64>,
    /// The previous commit, if hosts reported that they could not deploy it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_on_hosts: Option<String>,
    /// The first znodes that no file defines, and that were kept for the sake of znodes below them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,
    /// The directory from which the commit was read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The directory before, if it was another one; entries of older releases have no `path`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_path: Option<String>,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

impl Entry {
    /// Parses the data of an entry's znode.
    ///
    /// # Errors
    /// Why this release cannot read the data; safe to print.
    pub fn read(data: &[u8]) -> Result<Entry, String> {
        let entry: Entry =
            serde_json::from_slice(data).map_err(|error| printable(&error.to_string()).into_owned())?;
        match entry.schema {
            HISTORY_SCHEMA => Ok(entry),
            other => Err(format!(
                "unsupported schema version {other} (this release supports {HISTORY_SCHEMA})"
            )),
        }
    }

    /// Returns the znode's bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("an entry is plain JSON"))
    }

    /// Returns how long the deployment took, in milliseconds: until the lock by the syncer's clock, and from there to
    /// the entry, which was created at `created_ms`, by the server's.
    pub fn duration_ms(&self, created_ms: i64) -> i64 {
        let in_lock = if self.locked_ms > 0 {
            created_ms.saturating_sub(self.locked_ms).max(0)
        } else {
            0
        };
        self.prepared_ms.max(0).saturating_add(in_lock)
    }
}

/// An entry as it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryRecord {
    pub number: u64,
    /// When the entry was written, in milliseconds since 1970 by the server's clock.
    pub created_ms: i64,
    /// The transaction that wrote the entry.
    pub zxid: Zxid,
    /// The parsed entry, or why it cannot be read.
    pub entry: Result<Entry, String>,
}

/// Returns the name of the entry with this number.
pub fn name(number: u64) -> String {
    format!("{number:0DIGITS$}")
}

/// Parses the number in the name of an entry; `None` for any other name.
pub fn number(name: &str) -> Option<u64> {
    let is_number = (DIGITS..=DIGITS_MAX).contains(&name.len()) && name.bytes().all(|b| b.is_ascii_digit());
    // Only shorter numbers have zeros before them.
    let is_ours = is_number && (name.len() == DIGITS || !name.starts_with('0'));
    if is_ours { name.parse().ok() } else { None }
}

/// Returns the number of the next entry. A forged entry at the end of the number range is skipped.
pub fn next(numbers: &BTreeSet<u64>) -> u64 {
    let after = numbers.iter().rev().map(|last| last + 1);
    after
        .filter(|next| *next < 10_u64.pow(DIGITS_MAX as u32))
        .find(|next| !numbers.contains(next))
        .unwrap_or(1)
}

/// Returns the entries to delete when another one is written, oldest first, without those in `undeletable`.
pub fn entries_to_evict(numbers: &BTreeSet<u64>, undeletable: &BTreeSet<u64>) -> Vec<u64> {
    let surplus = (numbers.len() + 1).saturating_sub(HISTORY_MAX);
    numbers
        .iter()
        .filter(|number| !undeletable.contains(number))
        .take(surplus.min(EVICTIONS_MAX))
        .copied()
        .collect()
}

/// Returns the commit that was deployed `steps` deployments before `deployed`, given the entries' kinds and commits,
/// oldest first; `None` if the history is too short.
///
/// Repairs do not count as steps, and deployments that a rollback undid are skipped: after a rollback, one step back
/// leads to an older commit, not to the undone one.
pub fn back<'a>(
    entries: impl IntoIterator<Item = (Kind, &'a str)>,
    deployed: &'a str,
    steps: usize,
) -> Option<&'a str> {
    let mut line: Vec<&str> = Vec::new();
    for (kind, commit) in entries {
        let earlier = line.iter().rposition(|other| *other == commit);
        match (kind, earlier) {
            (Kind::Rollback, Some(place)) => line.truncate(place + 1),
            _ if line.last() == Some(&commit) => {}
            _ => line.push(commit),
        }
    }
    if line.last() != Some(&deployed) {
        line.push(deployed);
    }
    line.iter().rev().nth(steps).copied()
}

/// Returns whether hosts could not deploy a commit when it was last replaced; `entries` are oldest first.
pub fn has_failed_on_hosts<'a>(entries: impl DoubleEndedIterator<Item = &'a Entry>, commit: &str) -> bool {
    for entry in entries
        .rev()
        .filter(|entry| entry.kind.is_deployment() && !entry.interrupted)
    {
        if entry.commit == commit {
            return false;
        }
        if entry.failed_on_hosts.as_deref() == Some(commit) {
            return true;
        }
    }
    false
}

/// Returns the directory from which `commit` was last deployed; `entries` are oldest first.
pub fn path_of<'a>(entries: &'a [Entry], commit: &str) -> Option<&'a str> {
    let last = entries.iter().rposition(|entry| entry.commit == commit)?;
    let before_next_move = || {
        entries[last + 1..]
            .iter()
            .find_map(|entry| entry.from_path.as_deref())
    };
    entries[last].path.as_deref().or_else(before_next_move)
}

/// Returns the last deployment up to `commit` that changed a znode, and the one before it.
pub fn last_change<'a>(entries: &'a [Entry], commit: &'a str) -> Option<(&'a str, &'a str)> {
    let line = entries
        .iter()
        .map(|entry| (entry.kind, entry.commit.as_str()))
        .chain([(Kind::Rollback, commit)]);
    let earlier: Vec<&str> = (0..)
        .map_while(|steps| back(line.clone(), commit, steps))
        .collect();

    let has_changed = |commit: &str| {
        let deployment = entries
            .iter()
            .rfind(|entry| entry.commit == commit && matches!(entry.kind, Kind::Sync | Kind::Forced));
        deployment.is_some_and(|entry| entry.created + entry.changed + entry.deleted + entry.acls > 0)
    };
    let pair = earlier.windows(2).find(|pair| has_changed(pair[0]))?;
    Some((pair[0], pair[1]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_names_are_zero_padded_numbers() {
        assert_eq!(name(7), "0000000007");
        for wrong in [
            "7",
            "000000007",
            "00000000007",
            "0000000007 ",
            "+000000007",
            "",
            "x",
        ] {
            assert_eq!(number(wrong), None, "{wrong}");
        }
        assert_eq!(number("0000000007"), Some(7));
        assert_eq!(number("12345678901"), Some(12_345_678_901));
        assert_eq!(number(&"9".repeat(19)), None);
    }

    #[test]
    fn history_keeps_the_last_100_entries() {
        let numbers = |range| BTreeSet::from_iter(range);
        let none = BTreeSet::new();
        assert_eq!((next(&none), next(&numbers(1..=4))), (1, 5));
        let last = 10_u64.pow(DIGITS_MAX as u32) - 1;
        assert_eq!(next(&BTreeSet::from([7, last])), 8);
        assert_eq!(next(&BTreeSet::from([last])), 1);
        assert_eq!(entries_to_evict(&numbers(1..=99), &none), Vec::<u64>::new());
        assert_eq!(entries_to_evict(&numbers(1..=100), &none), [1]);
        assert_eq!(entries_to_evict(&numbers(1..=100), &numbers(1..=1)), [2]);
        assert_eq!(
            entries_to_evict(&numbers(5..=500), &none),
            [5, 6, 7, 8, 9, 10, 11, 12]
        );
    }

    #[test]
    fn rollback_steps_skip_repairs_and_rolled_back_commits() {
        use Kind::{Forced, Repair, Rollback, Sync};
        let line = [(Sync, "a"), (Repair, "a"), (Sync, "b"), (Forced, "c")];
        let back_from = |entries: &[(Kind, &'static str)], deployed: &'static str, steps| {
            back(entries.iter().copied(), deployed, steps)
        };
        assert_eq!(back_from(&line, "c", 1), Some("b"));
        assert_eq!(back_from(&line, "c", 2), Some("a"));
        assert_eq!(back_from(&line, "c", 3), None);
        // The steps are counted from a commit that another tool has deployed since.
        assert_eq!(back_from(&line, "x", 1), Some("c"));
        let undone = [line.as_slice(), &[(Rollback, "b")]].concat();
        assert_eq!(back_from(&undone, "b", 1), Some("a"));
        let on = [undone.as_slice(), &[(Sync, "d")]].concat();
        assert_eq!(back_from(&on, "d", 1), Some("b"));
        let elsewhere = [line.as_slice(), &[(Rollback, "z")]].concat();
        assert_eq!(back_from(&elsewhere, "z", 1), Some("c"));
    }

    #[test]
    fn entry_duration_never_mixes_client_and_server_clocks() {
        let mut entry = Entry {
            acls: 0,
            interrupted: Default::default(),
            from_converged_ms: None,
            failed_on_hosts: None,
            kept: Vec::new(),
            path: None,
            from_path: None,
            automatic: false,
            saved: Default::default(),
            not_saved: 0,
            not_saved_reason: None,
            evicted: Vec::new(),
            schema: HISTORY_SCHEMA,
            commit: "c".to_owned(),
            from: None,
            at: "then".to_owned(),
            by: "who".to_owned(),
            sync_id: "1".to_owned(),
            kind: Kind::Sync,
            created: 0,
            changed: 0,
            deleted: 0,
            inverse: None,
            prepared_ms: 40,
            locked_ms: 1_000,
        };
        assert_eq!(entry.duration_ms(1_002), 42);
        // A new leader's clock may be behind.
        assert_eq!(entry.duration_ms(900), 40);
        entry.locked_ms = 0;
        assert_eq!(entry.duration_ms(1_002), 40);
        assert_eq!(Entry::read(&entry.to_bytes()), Ok(entry));
        assert_eq!(
            Entry::read(br#"{"schema":2,"commit":"c","at":"","by":"","sync_id":"","kind":"sync","created":0,"changed":0,"deleted":0}"#).unwrap_err(),
            "unsupported schema version 2 (this release supports 1)"
        );
    }
}
