//! The log events of a running operation, and its outcome and receipt.
//!
//! The wording of [`Event`] is a contract (docs/adopt/migration.md, "Log lines"); the command line adds colours and prefixes.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::cluster::ClusterState;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{Allowed, ClusterVersion, Failure, Phrase, Revision, RootScope, printable};
use treekeeper_plan::{Batch, Plan};
use treekeeper_solr::abridged;
use treekeeper_treefile::Diagnostic;

use super::results::{Before, CommitFiles, CommitOrigin, Gates, Guidance, PlanChecks, Preview, Writes};
use crate::gate::Blocker;
use crate::operation::{Backup, LockHeld, Stale};

/// The process that gives the verdict on a deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watcher {
    /// The command that has synced, because no daemon runs.
    Command,
    Daemon,
}

/// The time after which a running fetch is reported, since its timeout can take minutes.
pub const FETCH_OVERDUE: Duration = Duration::from_secs(15);

/// A log line, exactly as zc.zkdeployment wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The commit to deploy.
    VcsVersion(Revision),
    /// The version in `/hosts`.
    ZkVersion(ClusterVersion),
    /// The tree will be changed.
    Resyncing,
    /// The plan of these files is ready: a line for each.
    Importing {
        files: Arc<[String]>,
        dry_run: bool,
    },
    /// A host lags.
    NotConverged(Blocker),
    /// Another client holds the lock.
    LockHeld,
    AllStop,
    /// The plan of a rollback, before it is applied or refused.
    Planned(Arc<Plan>, Vec<Batch>),
    /// The next write overwrites znodes whose backup has failed.
    Unsaved(Backup),
    /// Git has not finished a fetch after [`FETCH_OVERDUE`].
    FetchOverdue,
}

impl Event {
    /// Returns the line's level: `INFO`, `WARNING`, `ERROR` or `CRITICAL`.
    pub fn level(&self) -> &'static str {
        match self {
            Event::VcsVersion(_)
            | Event::ZkVersion(_)
            | Event::Resyncing
            | Event::FetchOverdue
            | Event::Importing { .. }
            | Event::Planned(..) => "INFO",
            Event::Unsaved(_) => "WARNING",
            Event::NotConverged(_) | Event::LockHeld => "ERROR",
            Event::AllStop => "CRITICAL",
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The events that zc.zkdeployment, treekeeper's predecessor, also logged keep its exact wording.
        match self {
            Event::VcsVersion(revision) => write!(formatter, "VCS Version: {revision}"),
            Event::ZkVersion(version) => write!(formatter, "ZK Version: {version}"),
            Event::Resyncing => formatter.write_str("Version mismatch detected, resyncing"),
            Event::Importing { files, dry_run } => {
                let end = if *dry_run {
                    " (dry run, no action taken)"
                } else {
                    ""
                };
                let line = |file: &String| format!("Importing {}{end}", printable(file));
                formatter.write_str(&files.iter().map(line).collect::<Vec<_>>().join("\n"))
            }
            Event::NotConverged(blocker) => {
                write!(
                    formatter,
                    "Version mismatch detected, can't resync since {blocker}"
                )
            }
            Event::LockHeld => {
                formatter.write_str("Refused to update zookeeper tree, couldn't obtain cluster lock")
            }
            Event::Unsaved(backup) => {
                write!(formatter, "Writing with {}", backup.warning().unwrap_or_default())
            }
            Event::FetchOverdue => formatter.write_str("Still fetching from git"),
            Event::AllStop => formatter.write_str("ALL STOP, cluster version is None"),
            Event::Planned(plan, batches) => {
                formatter.write_str(&treekeeper_plan::display::summary(plan, batches))
            }
        }
    }
}

/// How an operation ended.
#[derive(Clone, Debug, Default)]
pub enum Outcome {
    /// The version was equal, so the tree was not read.
    #[default]
    InSync,
    /// A plan was made and nothing was written.
    Planned,
    Applied,
    /// A policy refused; nothing was written.
    Refused(Vec<Blocker>),
    /// A saved plan was not applied, or only in part, because it is stale.
    Stale(Stale),
    /// Another client holds the lock.
    LockHeld(LockHeld),
    /// The tree files are invalid; nothing was written.
    Invalid(Vec<Diagnostic>),
    Failed(Failure),
    /// It is unknown whether the plan was applied.
    Unknown(Failure),
}

impl Outcome {
    /// Returns whether nothing was refused and nothing failed.
    pub fn is_success(&self) -> bool {
        matches!(self, Outcome::InSync | Outcome::Planned | Outcome::Applied)
    }
}

/// The result of a finished operation, from which reports are made.
#[derive(Clone, Debug, Default)]
pub struct Receipt {
    pub outcome: Outcome,
    pub before: Before,
    pub fetched: CommitOrigin,
    pub files: CommitFiles,
    pub gates: Gates,
    pub checks: PlanChecks,
    pub preview: Preview,
    pub writes: Writes,
    pub guidance: Guidance,
    /// The property names that every report of the operation masks.
    pub secrets: treekeeper_secrets::SecretNames,
    /// Whether the operation restored a backup.
    pub is_restore: bool,
    pub is_rollback: bool,
    /// The commit, once it was resolved.
    pub revision: Option<Revision>,
    /// The deployed commit, if `/hosts` stays at it because the tree of the commit is the same.
    pub stays_at: Option<Revision>,
    /// The generation of the state that was read last, if there is one.
    pub generation: Option<u64>,
    /// Whether health verdicts apply to the cluster.
    pub has_verdicts: bool,
    /// The process that gives the verdict, if a command's commit still needs one.
    pub watcher: Option<Watcher>,
    /// The highest generation that this machine had seen when the operation began.
    pub known_generation: u64,
    /// Whether the caller reports a restore of ZooKeeper by itself, so that the receipt needs no warning of it.
    pub is_rewind_reported: bool,
    /// Whether other syncs have overtaken every attempt at a comparison, whose plan may therefore show their writes.
    pub is_overtaken: bool,
    /// The plan, once it was made.
    pub plan: Option<Arc<Plan>>,
    /// The actual or expected backup of overwritten znodes that cannot be recovered from git.
    pub backup: Option<Backup>,
    /// The blockers that would refuse a sync of the plan (`Mode::Plan` only).
    pub blockers: Vec<Blocker>,
    /// The warnings that no other field stands for; see [`Receipt::all_warnings`].
    pub warnings: Vec<Phrase>,
    /// Notes, which are less important than warnings.
    pub notes: Vec<String>,
    /// The notes that even a quiet command prints; see [`Receipt::all_notices`].
    pub notices: Vec<String>,
    /// The sentences about changed files that have no effect; each is also a warning or a note.
    pub without_effect: Vec<String>,
    /// The result of the steps after the write.
    pub follow_up: FollowUp,
}

/// The result of the steps after an operation.
#[derive(Clone, Debug, Default)]
pub struct FollowUp {
    /// The operation's id, if steps follow it: a sync, a rollback, a heal or a restore, but not a dry run.
    pub sync_id: Option<String>,
    /// The Solr collections that were reloaded.
    pub reloaded: Vec<String>,
    pub end: FollowUpEnd,
    /// Whether the cluster has reloads or commands that this machine cannot run.
    pub is_left_to_others: bool,
    /// The rollback that a refusal has caused.
    pub rollback: Option<Box<Receipt>>,
}

/// The outcome of the owed steps; every text is safe to print.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum FollowUpEnd {
    /// Nothing is owed.
    #[default]
    Done,
    Refused(String),
    /// There is no verdict, and the steps stay owed.
    Owed(String),
}

impl Receipt {
    /// Returns the missing `[[allow]]` entries that the cluster would accept.
    pub fn acceptable_allowances(&self) -> Vec<&Allowed> {
        let missing = self.checks.missing_allowances.iter();
        missing
            .filter(|entry| self.checks.allow_from_git.contains(&entry.kind()))
            .collect()
    }
    /// Returns whether the removal of the added roots may be what has prevented a rollback.
    pub fn may_work_without_removals(&self) -> bool {
        self.checks.removes_added_roots
            && match &self.outcome {
                Outcome::Refused(blockers) => {
                    !blockers.iter().any(|it| matches!(it, Blocker::TooManyDeletes(_)))
                }
                Outcome::Failed(failure) => failure.code == Some(Code::DENIED),
                _ => false,
            }
    }

    /// Returns whether the operation has ended because of a pause.
    pub fn has_yielded_to_pause(&self) -> bool {
        self.found_blockers()
            .iter()
            .any(|blocker| blocker.lift() == LiftBlocker::Pause)
    }

    /// Returns the cluster's generation, if a restore of ZooKeeper has blocked the operation.
    pub fn restored_generation(&self) -> Option<u64> {
        self.found_blockers().iter().find_map(|blocker| match blocker {
            Blocker::Restored { generation, .. } => Some(*generation),
            _ => None,
        })
    }

    /// Adds a warning unless an earlier plan of the same operation has added it.
    pub fn warn_once(&mut self, warning: impl Into<Phrase>) {
        let warning = warning.into();
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    /// Adds the warnings that the receipt does not have yet.
    pub fn warn_all(&mut self, warnings: impl IntoIterator<Item = impl Into<Phrase>>) {
        for warning in warnings {
            self.warn_once(warning);
        }
    }

    /// Returns the notices, and those about unchecked changes of configsets.
    pub fn all_notices(&self) -> impl Iterator<Item = String> {
        let unchecked = self
            .checks
            .schema_findings
            .iter()
            .filter(|finding| finding.is_note());
        unchecked
            .map(|finding| &finding.message)
            .chain(&self.notices)
            .cloned()
    }

    /// Returns the blockers that have refused a sync, or that would refuse a sync of the plan.
    pub fn found_blockers(&self) -> &[Blocker] {
        match &self.outcome {
            Outcome::Refused(blockers) => blockers,
            _ => &self.blockers,
        }
    }

    /// Returns the warnings, followed by those of the findings about configsets.
    pub fn all_warnings(&self) -> Vec<Phrase> {
        let findings = self
            .checks
            .schema_findings
            .iter()
            .filter(|finding| !finding.blocks && !finding.is_note());
        let messages = abridged(findings)
            .into_iter()
            .map(|finding| finding.message.into());
        self.warnings.iter().cloned().chain(messages).collect()
    }

    /// Adds the notes that the receipt does not have yet.
    pub fn note_once(&mut self, notes: impl IntoIterator<Item = String>) {
        for note in notes {
            if !self.notes.contains(&note) {
                self.notes.push(note);
            }
        }
    }

    /// Returns the plan that was applied after reading the tree; a commit with the deployed tree is noted without that.
    pub fn synced_plan(&self) -> Option<&Plan> {
        if !matches!(self.outcome, Outcome::Applied) {
            return None;
        }
        let plan = self.plan.as_deref()?;
        (self.stays_at.is_none() || !plan.is_empty()).then_some(plan)
    }

    /// Returns the roots that can drift although `state` does not list them: those of overlays, or of another syncer's deployment.
    pub fn unlisted_roots(&self, state: Option<&ClusterState>) -> Vec<String> {
        let roots = self.files.roots.keys().map(|root| &**root);
        if state.is_some_and(|state| state.roots.iter().map(String::as_str).eq(roots.clone())) {
            return Vec::new();
        }
        let is_unlisted = |root: &&str| {
            self.files.roots[*root] != RootScope::Trim
                || state.is_none_or(|state| !state.roots.contains(*root))
        };
        roots.filter(is_unlisted).map(str::to_owned).collect()
    }
}
