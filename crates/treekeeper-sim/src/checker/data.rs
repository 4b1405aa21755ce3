//! I13 and I14: nothing is overwritten that cannot be given back, and nothing is written that belongs to others.

use std::collections::BTreeMap;

use memkeeper::database::{Applied, Transaction};
use serde_json::Value;

use super::mirror::{Content, Mirror};
use super::{Checker, HOSTS, Operation, STATE, path_of};
use crate::commit::is_within;

/// The ring of heals and edits.
pub(super) const EDITS: &str = "/treekeeper/edits";
pub(super) const BACKUPS: &str = "/treekeeper/backups";
/// The globs of `[ownership]` in seeds that have any: `ignore` and `create_only`.
pub const OWNED: [&str; 2] = ["/*/c", "/*/b"];

/// What a seed says about data of others.
#[derive(Clone, Copy, Debug, Default)]
pub struct DataRules {
    /// Whether syncs have the globs of [`OWNED`].
    pub has_ownership: bool,
    /// Whether the store is so small that backups are evicted, or do not fit.
    pub is_store_small: bool,
    /// Whether syncs enforce the ACL rules of their commits.
    pub has_acl_rules: bool,
}

/// A znode and the bytes that it had.
pub(super) type Copy = (String, Vec<u8>);

/// Returns whether a path is in the backups, in the ring of edits, a record of owed steps, or the probe of an ACL.
pub(super) fn is_record(path: &str) -> bool {
    let is_named = ["/treekeeper/follow-up-owed-", "/treekeeper/acl-check-"]
        .iter()
        .any(|it| path.starts_with(it));
    is_named || is_within(path, EDITS) || is_within(path, BACKUPS)
}

impl DataRules {
    fn is_below(self, path: &str, name: &str) -> bool {
        self.has_ownership && path.split('/').nth(2) == Some(name) && !path.starts_with("/treekeeper/")
    }

    pub(super) fn ignores(self, path: &str) -> bool {
        self.is_below(path, "c")
    }

    pub(super) fn is_owned(self, path: &str) -> bool {
        self.ignores(path) || self.is_below(path, "b")
    }
}

impl Checker {
    /// Sets what the seed says about data of others.
    pub fn with_data_rules(self, data: DataRules) -> Checker {
        Checker { data, ..self }
    }

    /// Returns what a transaction is about to overwrite that no commit has.
    pub(super) fn not_in_git(&mut self, operation: Operation, transaction: &Transaction) -> Vec<Copy> {
        let observed = self.records[operation.0].observed.0;
        let keeps = self.records[operation.0].permit.keeps;
        let changes = transaction.changes.iter().filter(|it| self.is_of_the_tree(it));
        let changes = changes.filter(|it| !matches!(it, Applied::AclSet(_)));
        let overwritten = changes.filter_map(|change| self.mirror.nodes.get_key_value(path_of(change)));
        // Data versions repeat if a znode was created again, or the servers were restored, since the reading began.
        let seen = overwritten.filter(|(_, node)| node.created.max(self.mirror.restored) <= observed);
        let mut copies: Vec<Copy> = seen
            .map(|(path, node)| (path.clone(), node.data.to_vec()))
            .collect();
        let written = |path: &str| {
            transaction.changes.iter().find_map(|change| match change {
                Applied::Set(set, data) if set == path && keeps => Some(Content::of(data)),
                _ => None,
            })
        };
        for revision in self.repository.tips(0) {
            if let Some(meaning) = (!copies.is_empty()).then(|| self.meaning(&revision)).flatten() {
                copies.retain(|(path, data)| {
                    let Some(committed) = meaning.stored.get(path) else {
                        return true;
                    };
                    // A merge loses nothing if it keeps each key in which the znode differs from the commit.
                    let old = Content::of(data);
                    let is_kept = |key: &str, value: Option<&Value>| {
                        written(path).is_some_and(|new| new.get(key) == value)
                    };
                    old != *committed && !old.is_merge_of(committed, is_kept)
                });
            }
        }
        copies
    }

    /// I13: once a transaction is applied, a backup has what it overwrote, unless the store is too small and the
    /// operation may go on without one.
    pub(super) fn judge_saved(&mut self, operation: Operation, overwritten: Vec<Copy>) {
        if overwritten.is_empty() {
            return;
        }
        let stored = stored(&self.mirror);
        for copy in overwritten {
            if stored.contains(&copy) {
                self.saved.push((copy, self.mirror.now));
            } else if self.records[operation.0]
                .restored
                .is_some_and(|it| it.has_lost_a_backup)
            {
                // The servers have undone the backup after they confirmed it; what they were restored from has the data.
            } else if self.data.is_store_small && self.records[operation.0].permit.may_skip_backup {
                self.records[operation.0].is_unsaved = true;
            } else {
                self.blame(
                    "I13",
                    format!("operation {} overwrote {} without a backup", operation.0, copy.0),
                );
            }
        }
    }

    /// I13: an operation says so if it has overwritten anything without a backup.
    pub(super) fn judge_unsaved(&mut self, operation: Operation, is_reported: bool, text: &str) {
        let record = &self.records[operation.0];
        if record.is_unsaved && !is_reported {
            self.blame(
                "I13",
                format!("operation {} lost data and says: {text}", operation.0),
            );
        }
    }

    /// I13: in a store with room, every backup is still there at the end.
    pub(super) fn judge_store(&mut self) {
        let stored = stored(&self.mirror);
        let mut saved = self.saved.iter().filter(|(_, at)| *at > self.mirror.restored);
        if let Some(((path, _), _)) =
            saved.find(|(copy, _)| !self.data.is_store_small && !stored.contains(copy))
        {
            self.blame("I13", format!("the backup of {path} is gone"));
        }
    }

    /// Notes the commit that a sync replaces, and whether one that keeps drift starts from it beyond doubt.
    pub(super) fn note_kept_from(&mut self, operation: Operation) {
        let state = |key| self.mirror.property(STATE, key);
        let replaced = state("commit").and_then(Value::as_str).map(str::to_owned);
        let is_clean = state("phase") == Some(&Value::from("clean"));
        let from =
            state("commit").filter(|it| is_clean && self.mirror.property(HOSTS, "version") == Some(it));
        let from = from.and_then(Value::as_str).map(str::to_owned);
        let record = &mut self.records[operation.0];
        if record.writes == 1 {
            record.replaced = replaced;
        }
        if record.writes == 1 && record.permit.keeps && !record.permit.any_history && !record.permit.adopt {
            record.kept_from = from;
        }
    }

    /// I14: a sync leaves alone what applications own, and under `keep` what its commit has not changed.
    pub(super) fn judge_owner(&mut self, operation: Operation, change: &Applied, revision: &str) {
        let (path, creates) = (path_of(change), matches!(change, Applied::Created(..)));
        if self.data.ignores(path) || (self.data.is_owned(path) && !creates) {
            self.blame(
                "I14",
                format!("sync {} writes {path}, which is an application's", operation.0),
            );
        }
        let Some(from) = self.records[operation.0].kept_from.clone() else {
            return;
        };
        let mut says = |revision: &str| {
            let meaning = self.meaning(revision)?;
            // A parent is created for a child that the commit has changed.
            let is_meant = |other: &&String| *other == path || (creates && is_within(other, path));
            let nodes = meaning.stored.iter().filter(|(other, _)| is_meant(other));
            let nodes: Vec<_> = nodes
                .map(|(path, content)| (path.clone(), content.clone()))
                .collect();
            Some((nodes, meaning.desired.is_trimmed(path)))
        };
        let (old, new) = (says(&from), says(revision));
        let is_pruned = new
            .as_ref()
            .is_some_and(|(nodes, is_trimmed)| nodes.is_empty() && !is_trimmed);
        if old == new && !is_pruned {
            self.blame(
                "I14",
                format!("sync {} was to keep the drift of {path}", operation.0),
            );
        }
    }
}

/// Returns every copy in the store, read by the format of docs/internals/protocol.md.
fn stored(mirror: &Mirror) -> Vec<Copy> {
    let (mut parts, mut listed) = (BTreeMap::new(), Vec::new());
    for (name, node) in mirror.children(BACKUPS) {
        let fields: Vec<&str> = name.split('-').collect();
        match serde_json::from_slice::<Value>(&node.data) {
            Ok(index) => listed.extend(
                index["znodes"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .map(|it| (fields[0], it.clone())),
            ),
            Err(_) => drop(
                parts.insert(
                    (fields[0], fields[1].parse::<u64>().ok()),
                    node.data
                        .strip_prefix(b"backup 2\n")
                        .and_then(|rest| rest.splitn(3, |byte| *byte == b'\n').nth(2)),
                ),
            ),
        }
    }
    let copy = |(number, znode): (&str, Value)| {
        let [part, offset, bytes] = ["part", "offset", "bytes"].map(|key| znode[key].as_u64());
        let following = (part?..).map_while(|part| *parts.get(&(number, Some(part)))?);
        let data = following.flatten().skip(offset? as usize).take(bytes? as usize);
        Some((znode["path"].as_str()?.to_owned(), data.copied().collect()))
    };
    listed.into_iter().filter_map(copy).collect()
}
