//! The stored form of follow-ups: the steps that make an application load the data that an operation wrote.
//!
//! An operation creates a record of its steps in its first transaction, so no crash loses them. Records are only
//! created under the lock, and only changed or deleted by the holder of the claim, so the two never conflict.

use std::collections::BTreeSet;
use std::fmt;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::advice::AdvisedReindexes;
pub use super::follow_up_reload::Reload;
use super::history::Kind;
use super::record::{self, Declaration, Record};
use super::reindex::{Reindex, Reindexes};
use super::skipped::SkippedReplicas;
use crate::safeguards::Safeguard;
use crate::{
    NAMED_BRIEF_MAX, Observed, Phrase, RecordFault, Revision, Withhold, ZnodePath, listed, phrase, printable,
};

/// The path prefix of all follow-up znodes.
pub const FOLLOW_UP_PREFIX: &str = "/treekeeper/follow-up-";
/// The path prefix of a record of pending steps.
pub const OWED_PREFIX: &str = "/treekeeper/follow-up-owed-";
/// The ephemeral znode of the process that runs the pending steps.
pub const CLAIM_PATH: &str = "/treekeeper/follow-up-claim";
/// The znode of the [`FailureLog`].
pub const FAILURES_PATH: &str = record::FAILURES.path;

/// The maximum size of the changed paths that a record keeps for one hook.
const PATHS_BYTES_MAX: usize = 64 << 10;
/// The maximum number of operations in a merged record; it only needs those that still wait for the result.
const SYNC_IDS_MAX: usize = 8;
/// The maximum number of failures, which equals the length of the history.
pub const FAILURES_MAX: usize = 100;
/// How often the steps of a rollback are refused before the daemon stops retrying them.
const REFUSALS_MAX: u32 = 6;

/// The pending steps of one or more operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Withhold)]
pub struct Owed {
    /// The operations, oldest first.
    #[public]
    pub sync_ids: Vec<String>,
    /// The kind of the newest operation.
    #[public]
    pub kind: Kind,
    /// Whether any of the operations deployed a new commit, which the steps then judge.
    pub deploys: bool,
    #[public]
    pub steps: Vec<FollowUpStep>,
    /// The last attempt since the newest operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<Attempt>,
}

/// One pending step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "kebab-case")]
pub enum FollowUpStep {
    Reload(Reload),
    /// The `[[after_sync]]` commands with exactly these globs. Their `run` can be corrected while the step is pending.
    Hook {
        globs: Vec<String>,
        paths: BTreeSet<ZnodePath>,
        /// An optional command is owed only if the machine that wrote the znodes does not have it.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_optional: bool,
    },
}

/// An attempt that left steps pending.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Withhold)]
pub struct Attempt {
    pub at: Timestamp,
    /// Safe to print.
    pub reason: String,
    /// The refused commit, if every remaining step was refused. The record stays so that the next commit, which may
    /// change other files, cannot pass with the refused files.
    #[serde(default)]
    pub refused: Option<Revision>,
    /// How often the steps have run since the newest operation.
    #[serde(default)]
    pub count: u32,
    /// How many of these runs were refused after a rollback.
    #[serde(default)]
    pub refusals: u32,
}

/// The result of one step; every text is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepResult {
    Done,
    /// The step failed, but it already failed before the write.
    BrokenBefore(String),
    /// There is no evidence for or against the change.
    NoVerdict(String),
    Refused(String),
}

/// The last steps that failed, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, Withhold)]
#[serde(default)]
pub struct FailureLog {
    pub failures: Vec<StepFailure>,
}

/// A reload or an `[[after_sync]]` command that failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Withhold)]
pub struct StepFailure {
    /// The operations that the step followed, oldest first.
    #[public]
    pub sync_ids: Vec<String>,
    /// The deployed commit.
    pub commit: Option<Revision>,
    #[public]
    pub step: String,
    pub reason: String,
    pub at: Timestamp,
    /// False for an optional command, and for a collection that was broken before.
    pub is_refusal: bool,
    /// Whether the step has not succeeded since.
    pub is_open: bool,
}

/// The follow-up records that a cluster stores.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct FollowUps {
    /// The paths of the records, oldest first.
    #[public]
    pub records: Vec<String>,
    /// The records, merged.
    pub owed: Observed<Option<Owed>>,
    pub log: Observed<FailureLog>,
    pub skipped: Observed<SkippedReplicas>,
    pub reindexes: Observed<Reindexes>,
    /// Empty if its record cannot be read, since nothing may depend on it.
    pub advice: AdvisedReindexes,
}

impl Owed {
    /// Returns the data to store.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("a record is plain JSON"))
    }

    /// Merges a newer record into this one. Failures from before the older write count for both records.
    fn merged_with_newer(mut self, newer: Owed) -> Owed {
        for step in newer.steps {
            let same = self.steps.iter_mut().find(|it| it.name() == step.name());
            match (same, step) {
                (Some(FollowUpStep::Reload(older)), FollowUpStep::Reload(reload)) => {
                    older.add_newer(reload, newer.kind);
                }
                (Some(FollowUpStep::Hook { paths, .. }), FollowUpStep::Hook { paths: newer, .. }) => {
                    paths.extend(newer);
                    // If the list is too large, the deepest paths are replaced by their parents.
                    *paths = bounded(std::mem::take(paths));
                }
                (_, step) => self.steps.push(step),
            }
        }

        self.sync_ids.retain(|id| !newer.sync_ids.contains(id));
        self.sync_ids.extend(newer.sync_ids);
        self.sync_ids
            .drain(..self.sync_ids.len().saturating_sub(SYNC_IDS_MAX));

        Owed {
            kind: newer.kind,
            deploys: self.deploys || newer.deploys,
            attempt: newer.attempt,
            ..self
        }
    }

    /// Returns the steps that are reloads.
    pub fn reloads(&self) -> Vec<&Reload> {
        let reloads = self.steps.iter().filter_map(|step| match step {
            FollowUpStep::Reload(reload) => Some(reload),
            FollowUpStep::Hook { .. } => None,
        });
        reloads.collect()
    }

    /// Returns whether these are the steps of a new commit whose files no replica of Solr was asked to load yet.
    pub fn awaits_solr(&self) -> bool {
        let is_untried =
            |it: &&Reload| !it.was_requested && it.done.is_empty() && it.doubted_handlers.is_empty();
        let reloads = self.reloads();
        self.deploys && !reloads.is_empty() && reloads.iter().all(is_untried)
    }

    /// Returns the refused commit, if every remaining step was refused.
    pub fn refused(&self) -> Option<&Revision> {
        self.attempt.as_ref()?.refused.as_ref()
    }
}

impl Attempt {
    /// Returns whether only an operator's command runs the steps again.
    pub fn is_last_automatic(&self) -> bool {
        self.refusals >= REFUSALS_MAX
    }
}

impl FollowUpStep {
    /// Returns the step of a required hook. Paths that do not fit into a record are replaced by their ancestors.
    pub fn hook(globs: Vec<String>, paths: BTreeSet<ZnodePath>) -> FollowUpStep {
        FollowUpStep::Hook {
            globs,
            paths: bounded(paths),
            is_optional: false,
        }
    }

    /// Like [`FollowUpStep::hook`], for an optional hook.
    pub fn optional_hook(globs: Vec<String>, paths: BTreeSet<ZnodePath>) -> FollowUpStep {
        FollowUpStep::Hook {
            globs,
            paths: bounded(paths),
            is_optional: true,
        }
    }

    /// Returns the safeguard that asks for the step.
    pub fn safeguard(&self) -> Safeguard {
        match self {
            FollowUpStep::Reload(_) => Safeguard::Solr,
            FollowUpStep::Hook {
                globs, is_optional, ..
            } => Safeguard::AfterSync {
                paths: globs.clone(),
                is_required: !is_optional,
            },
        }
    }

    /// Returns the name that identifies the step; safe to print.
    pub fn name(&self) -> String {
        let name = match self {
            FollowUpStep::Reload(reload) => format!("the reload for {}", reload.configset.as_str()),
            FollowUpStep::Hook {
                globs, is_optional, ..
            } => {
                let optional = if *is_optional { "optional " } else { "" };
                format!("the {optional}after_sync command for {}", globs.join(" "))
            }
        };
        printable(&name).into_owned()
    }
}

fn bounded(mut paths: BTreeSet<ZnodePath>) -> BTreeSet<ZnodePath> {
    let depth = |path: &ZnodePath| path.names().count();
    while paths.iter().map(|path| path.as_str().len()).sum::<usize>() > PATHS_BYTES_MAX {
        let deepest = paths.iter().map(depth).max();
        let wider = |path: ZnodePath| match path.parent() {
            Some(parent) if Some(depth(&path)) == deepest => parent,
            _ => path,
        };
        paths = paths.into_iter().map(wider).collect();
    }
    paths
}

impl FailureLog {
    /// Records that a step has succeeded.
    pub fn close(&mut self, step: &str) {
        for failure in &mut self.failures {
            if failure.step == step {
                failure.is_open = false;
            }
        }
    }

    /// Records a failure, replacing the failure of an earlier attempt for the same operations.
    pub fn add(&mut self, failure: StepFailure) {
        self.close(&failure.step);
        self.failures.retain(|old| {
            (&old.step, &old.sync_ids, &old.commit) != (&failure.step, &failure.sync_ids, &failure.commit)
        });
        self.failures.push(failure);
        if self.failures.len() > FAILURES_MAX {
            let oldest = self.failures.iter().position(|it| !it.is_open);
            self.failures.remove(oldest.unwrap_or(0));
        }
    }

    /// Returns the failures that followed an operation.
    pub fn after<'a>(&'a self, sync_id: &'a str) -> impl Iterator<Item = &'a StepFailure> {
        let is_last = move |it: &&StepFailure| it.sync_ids.last().is_some_and(|id| id == sync_id);
        self.failures.iter().filter(is_last)
    }
}

impl fmt::Display for StepFailure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&printable(&self.reason))
    }
}

impl FollowUps {
    /// Returns the follow-ups of a cluster that has no such znodes.
    pub fn absent() -> FollowUps {
        FollowUps {
            records: Vec::new(),
            owed: Observed::Known(None),
            log: Observed::Known(FailureLog::default()),
            skipped: Observed::Known(SkippedReplicas::default()),
            reindexes: Observed::Known(Reindexes::default()),
            advice: AdvisedReindexes::default(),
        }
    }

    /// Adds the data of a record that is newer than all records added so far.
    pub fn add_record(&mut self, path: String, data: &[u8]) {
        if let Observed::Known(older) = &mut self.owed {
            self.owed = match (Observed::<Owed>::parse(&path, data), older.take()) {
                (Observed::Known(newer), Some(older)) => {
                    Observed::Known(Some(older.merged_with_newer(newer)))
                }
                (Observed::Known(first), None) => Observed::Known(Some(first)),
                (Observed::Unreadable { fault, .. }, _) => fault.into(),
            };
        }
        self.records.push(path);
    }

    /// Returns the steps that are known to be owed.
    pub fn known_owed(&self) -> Option<&Owed> {
        self.owed.known().ok()?.as_ref()
    }

    /// Returns the record of skipped replicas, if it is known to name any.
    pub fn known_skipped(&self) -> Option<&SkippedReplicas> {
        self.skipped
            .known()
            .ok()
            .filter(|skipped| !skipped.configsets.is_empty())
    }

    /// Returns the known records of reindexes, including those that are no longer owed.
    pub fn known_reindexes(&self) -> &[Reindex] {
        self.reindexes.known().map_or(&[], |record| &record.collections)
    }

    /// Returns the reindexes that are known to be owed.
    pub fn owed_reindexes(&self) -> impl Iterator<Item = &Reindex> {
        self.known_reindexes().iter().filter(|it| it.is_owed())
    }

    /// Returns the faults of all these records.
    pub fn faults(&self) -> impl Iterator<Item = &RecordFault> {
        self.owed
            .fault()
            .into_iter()
            .chain(self.log.fault())
            .chain(self.skipped.fault())
            .chain(self.reindexes.fault())
    }

    /// Returns a sentence about the pending steps, unless only the refusal of the commit `failed` remains.
    pub fn due(&self, failed: Option<&Revision>) -> Option<Phrase> {
        let owed = match self.owed.known() {
            Ok(owed) => owed.as_ref()?,
            Err(RecordFault::Damaged(path, _)) => {
                let path = printable(path.as_str());
                return Some(phrase!(
                    "{} contains a step that this release does not support",
                    path
                ));
            }
            Err(denied) => return Some(denied.to_string().into()),
        };
        if failed.is_some() && owed.refused() == failed {
            return None;
        }

        let names: Vec<String> = owed.steps.iter().map(FollowUpStep::name).collect();
        let verb = if names.len() == 1 { "is" } else { "are" };
        let why = owed.attempt.as_ref().map(|attempt| {
            let end = if attempt.is_last_automatic() {
                "; no automatic retries remain, so run the rollback again"
            } else {
                ""
            };
            phrase!(": {}{}", Phrase::quotation(&attempt.reason).printable(), end)
        });
        Some(phrase!(
            "{} {} owed{}",
            listed(&names, NAMED_BRIEF_MAX),
            verb,
            why.unwrap_or_default()
        ))
    }
}

impl Record for FailureLog {
    const DECLARED: Declaration = record::FAILURES;

    fn drop_details(&mut self) {
        self.failures.retain(|failure| failure.is_open);
    }

    fn asks_for_more(&self, _: &FailureLog) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(id: &str, kind: Kind, failed_before: &[&str]) -> Vec<u8> {
        let reload = Reload {
            failed_before: failed_before.iter().map(|core| (*core).to_owned()).collect(),
            ..Reload::new(ZnodePath::fixed("/configs/shop"))
        };
        let paths = BTreeSet::from([ZnodePath::fixed("/app").join(id)]);
        Owed {
            sync_ids: vec![id.to_owned()],
            kind,
            deploys: kind == Kind::Sync,
            steps: vec![
                FollowUpStep::Reload(reload),
                FollowUpStep::hook(vec!["/app/**".to_owned()], paths),
            ],
            attempt: None,
        }
        .to_bytes()
    }

    #[test]
    fn merged_follow_up_does_not_excuse_failures_caused_by_the_older_operation() {
        let mut stored = FollowUps::absent();
        stored.add_record("a".to_owned(), &record("a", Kind::Sync, &[]));
        stored.add_record("b".to_owned(), &record("b", Kind::Heal, &["shop_1"]));
        insta::assert_snapshot!(String::from_utf8(stored.known_owed().unwrap().to_bytes()).unwrap(), @r#"{"sync_ids":["a","b"],"kind":"heal","deploys":true,"steps":[{"step":"reload","configset":"/configs/shop","failed_before":[],"was_down":false,"done":[]},{"step":"hook","globs":["/app/**"],"paths":["/app/a","/app/b"]}]}"#);
    }

    #[test]
    fn unknown_step_from_a_newer_release_remains_owed() {
        let mut stored = FollowUps::absent();
        stored.add_record("/x".to_owned(), br#"{"steps":[{"step":"restart"}]}"#);
        assert_eq!(
            stored.due(None).as_deref(),
            Some("/x contains a step that this release does not support")
        );
    }

    #[test]
    fn record_with_invisible_characters_in_paths_round_trips() {
        let record = String::from_utf8(record("a", Kind::Sync, &[])).unwrap();
        let mut stored = FollowUps::absent();
        let record = record
            .replace("/shop", "/\u{202e}")
            .replace("/app/a", "/app/\u{202e}");
        stored.add_record("a".to_owned(), record.as_bytes());
        assert_eq!(stored.known_owed().unwrap().to_bytes(), record.as_bytes());
    }

    #[test]
    fn oversized_path_list_is_collapsed_to_ancestors() {
        let deep = (0..10_000).map(|number| ZnodePath::fixed("/app/keys").join(&number.to_string()));
        let paths = bounded(deep.chain([ZnodePath::fixed("/app/one")]).collect());
        assert_eq!(paths, ["/app/keys", "/app/one"].map(ZnodePath::fixed).into());
    }
}
