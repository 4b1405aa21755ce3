//! The gates that come from health verdicts and stages.

use std::ops::RangeInclusive;

use treekeeper_model::backup::OriginalZnode;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::pauses::Pauses;
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::safeguards::Safeguard;
use treekeeper_model::{Intent, Observed, Phrase, RecordFault, Relation, Revision, Zxid, history, phrase};

use super::undone::{ADDITION_NEEDS_RETRY, UndoneChange};
use super::withheld::Withheld;
use super::{CommitFacts, Target};

/// The commits that a sync may not deploy because of health verdicts and stages.
#[derive(Clone, Debug, Default)]
pub struct Admission {
    /// Commits that are refused unless the cluster already has them.
    pub withheld: Vec<Withheld>,
    /// The failed commit that the operator has named by its id, which is deployed with a warning.
    pub named_failure: Option<Withheld>,
    /// In a stage, a rollback may go only to an older commit or to one of these.
    pub rollback_targets: Option<Vec<Revision>>,
    /// The failed commit that an automatic rollback undoes.
    pub undoes: Option<Revision>,
    /// The times of the syncs that the rollback undoes, in milliseconds by the server's clock: it removes the roots
    /// created then.
    pub undone_syncs: Vec<RangeInclusive<i64>>,
    /// Whether the rollback repeats, without its removals, one that has matched its preview.
    pub is_reviewed: bool,
    /// For a rollback, the syncs in the history, oldest first.
    pub past_syncs: Vec<PastSync>,
    /// The znodes as they were before the undone syncs overwrote them, from their backups.
    pub overwritten: Vec<OriginalZnode>,
    /// Commits that failed here, with the starts of their trees' digests: another commit with such a tree is refused.
    pub failed_trees: Vec<(Revision, String)>,
    /// The failed changes that were rolled back. A sync warns of the znodes that it brings back.
    pub undone: Vec<UndoneChange>,
    /// Whether a commit that has every edit of one is refused.
    pub holds_undone: bool,
    /// The commits that an operator has admitted despite the failures of other commits.
    pub retried: Vec<Revision>,
    /// The cluster's commit when its failures were read.
    pub admitted_at: Option<Revision>,
    /// The last commit that Solr has loaded, if the deployed one has failed or was not loaded.
    pub last_loaded: Option<Revision>,
    /// Whether a daemon polls, which need not ask Solr again about a commit that is blocked.
    pub is_poll: bool,
    /// Set for an operation that yields to pauses.
    pub automatic: Option<super::Automatic>,
    /// For a command that yields to them, the pauses at its start. It reads them again under the lock.
    pub pauses: Option<Observed<Pauses>>,
    /// For a command that names no commit, what its machine has seen of the cluster.
    pub seen: super::SeenGenerations,
    /// Why a repair of the deployed commit is refused.
    pub unrepairable: Option<String>,
    /// Why every new commit is refused, with the remedy.
    pub closed: Option<(Phrase, LiftBlocker)>,
    /// Why this configuration may not sync the cluster, each reason with its remedy.
    pub unguarded: Vec<(String, LiftBlocker)>,
    /// The recorded safeguards that this configuration lacks. The operation honors them as far as it can.
    pub lacking: Vec<Safeguard>,
    /// For a preview: the author, the time and the reason of a stored stop that the sync would apply first.
    pub stored_stop: Option<String>,
    /// For a rollback: the readable entries of the history, oldest first.
    pub history: Vec<history::Entry>,
    /// Why those entries are unknown.
    pub history_fault: Option<RecordFault>,
}

impl Admission {
    /// Returns why a commit may not be deployed, if so.
    pub fn refusal(&self, reading: &ClusterReading, facts: &CommitFacts, intent: Intent) -> Option<Withheld> {
        let target = &facts.target;
        let commit = &target.revision;
        let current = reading.current();
        let refused = |why: &str| Withheld {
            commit: commit.clone(),
            why: why.to_owned().into(),
            lift: LiftBlocker::Promotion(None),
        };

        // An automatic rollback yields to a later deployment, a pin or a pause.
        if let Some(failed) = &self.undoes {
            return match reading.pin() {
                _ if current.as_ref() != Some(failed) => {
                    Some(refused("another commit was deployed in the meantime"))
                }
                Some(_) => Some(refused("the cluster is pinned")),
                None => reading
                    .are_hosts_paused()
                    .then(|| refused("host deploys are paused")),
            };
        }

        // The cluster already has this commit, so only a repair of it can be refused.
        if current.as_ref() == Some(commit) {
            return match (&self.unrepairable, intent) {
                (Some(why), Intent::Repair) => Some(Withheld {
                    lift: LiftBlocker::FailedCommit,
                    ..refused(why)
                }),
                _ => None,
            };
        }

        // A new commit is refused if the cluster is closed to all commits, if this one is withheld, or if it
        // has the tree of a failed commit. `lift` selects the remedy that the operator is shown.
        if intent != Intent::Rollback {
            let closed = self.closed.as_ref().map(|(why, lift)| Withheld {
                commit: commit.clone(),
                why: why.clone(),
                lift: lift.clone(),
            });
            if self
                .named_failure
                .as_ref()
                .is_some_and(|named| named.commit == *commit)
            {
                return closed;
            }

            // Under `bump = "tree"`, the deployed commit can be older than the current one.
            let is_repair = intent == Intent::Repair && reading.deployed().as_ref() == Some(commit);
            let inherited = || {
                if is_repair || self.retried.contains(commit) {
                    return None;
                }
                let why = self.inherited_failure(reading, facts)?;
                Some(Withheld {
                    commit: commit.clone(),
                    why,
                    lift: LiftBlocker::FailedCommit,
                })
            };

            let listed = self.withheld.iter().find(|it| it.commit == *commit).cloned();
            return closed.or(listed).or_else(inherited);
        }

        // A rollback skips those gates, so it must not become a way around promotion.
        let goes_back = matches!(target.relation, Some((Relation::Backward | Relation::Same, _)));
        let is_known = self
            .rollback_targets
            .as_ref()
            .is_none_or(|known| known.contains(commit));
        let is_on_hosts = reading
            .hosts
            .iter()
            .any(|host| host.known_version().is_some_and(|version| version.is(commit)));
        (!goes_back && !is_known && !is_on_hosts)
            .then(|| refused("a rollback cannot deploy a new commit to a stage"))
    }

    /// Returns whether a commit that has a whole failed change is refused.
    pub(crate) fn holds_recurrence_in(&self, commit: &Revision) -> bool {
        let is_named = self.named_failure.iter().any(|named| named.commit == *commit);
        self.holds_undone && !is_named && !self.retried.contains(commit)
    }

    /// Returns why a commit would repeat the failure of another one.
    fn inherited_failure(&self, reading: &ClusterReading, facts: &CommitFacts) -> Option<Phrase> {
        let whole = facts.recurrences.iter().find(|recurrence| recurrence.is_whole);
        if let Some(digest) = &facts.digest
            && let Some((failed, _)) = self
                .failed_trees
                .iter()
                .find(|(_, tree)| digest.starts_with(tree))
        {
            let cause = whole.map(|whole| phrase!(" with {}", whole.description()));
            return Some(phrase!(
                "the commit has the same tree as {}, which failed here{}",
                failed,
                cause.unwrap_or_default()
            ));
        }
        if self.holds_undone
            && let Some(whole) = whole
        {
            return Some(phrase!(
                "the commit still contains {}, which failed here; {}",
                whole.description(),
                ADDITION_NEEDS_RETRY
            ));
        }

        let replaced = self.admitted_at.as_ref()?;
        (reading.is_rolled_back() && reading.pin().is_none() && reading.current().as_ref() != Some(replaced))
            .then(|| phrase!("{} was rolled back during this sync", replaced))
    }
}

/// Returns why a heal may not run: after a rollback, its commit is a step forward that no other gate refuses.
pub(super) fn replaced_before_heal(reading: &ClusterReading, target: &Target) -> Option<Withheld> {
    let commit = &target.revision;
    let is_there = reading.current().as_ref() == Some(commit)
        || reading.version().is_ok_and(|version| version.is(commit))
        || reading
            .known_state()
            .is_some_and(|state| state.to.as_ref() == Some(commit));
    (!is_there).then(|| Withheld {
        commit: commit.clone(),
        why: "the commit was replaced during this heal".into(),
        lift: LiftBlocker::FailedCommit,
    })
}

/// The writes of a sync, as its history entry shows them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastSync {
    pub commit: String,
    /// Its last transaction.
    pub zxid: Zxid,
    /// From the lock to that transaction, in milliseconds by the server's clock.
    pub times_ms: RangeInclusive<i64>,
}

impl PastSync {
    /// Returns the sync of a history entry; `None` unless it is readable, and records a complete sync.
    pub fn of(record: &history::HistoryRecord) -> Option<PastSync> {
        let entry = record.entry.as_ref().ok()?;
        if entry.interrupted || matches!(entry.kind, history::Kind::Edit | history::Kind::Restore) {
            return None;
        }
        // Older releases did not record when they took the lock.
        let locked_ms = if entry.locked_ms > 0 {
            entry.locked_ms
        } else {
            record.created_ms
        };
        Some(PastSync {
            commit: entry.commit.clone(),
            zxid: record.zxid,
            times_ms: locked_ms..=record.created_ms,
        })
    }
}
