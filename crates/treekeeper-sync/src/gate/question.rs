//! The one function for the gates that need no tree.
//!
//! A sync asks it at each reading of the cluster. The status and the forms ask the same question again, of a later
//! reading or of a copy with an action's effect, and so never predict what ends a refusal.

use std::sync::Arc;

use jiff::Timestamp;
use treekeeper_model::DataVersion;
use treekeeper_model::cluster::ClusterReading;

use super::admission::replaced_before_heal;
use super::{Admission, Blocker, CommitFacts, Policy, Withheld};

/// Everything on which these gates depend, besides the reading of the cluster.
#[derive(Clone, Debug, Default)]
pub struct Question {
    pub policy: Policy,
    pub admission: Arc<Admission>,
    /// The data version of `/hosts`, if it has a stop that the sync may override.
    pub stop_seen: Option<DataVersion>,
    /// `None` until the commit's files are read, and for an edit.
    pub commit: Option<CommitFacts>,
}

/// A question with the blockers that it has found.
#[derive(Clone, Debug, Default)]
pub struct Asked {
    question: Question,
    pub answer: Vec<Blocker>,
}

/// Returns every reason why the sync may not continue in the cluster as it was read at `now`.
///
/// [`Blocker::code`] and [`Blocker::lift`] give the code of each, and the steps that end or override it.
pub fn refusals(cluster: &ClusterReading, question: &Question, now: Timestamp) -> Vec<Blocker> {
    let Question {
        policy,
        admission,
        stop_seen,
        commit,
    } = question;

    // A preview also reports a stored stop, which a real sync would have applied to `/hosts` first.
    let stored = admission.stored_stop.clone().map(|note| Blocker::Stopped {
        note: Some(note.into()),
        since: None,
        hosts: Vec::new(),
    });
    let mut blockers = Vec::from_iter(super::stopped(cluster, policy, *stop_seen).or(stored));
    blockers.extend(admission.seen.blocker(cluster));

    if let Some(commit) = commit {
        blockers.extend(of_commit(cluster, question, commit, now));
    }
    blockers
}

fn of_commit(
    cluster: &ClusterReading,
    Question {
        policy, admission, ..
    }: &Question,
    commit: &CommitFacts,
    now: Timestamp,
) -> Vec<Blocker> {
    let target = &commit.target;
    let mut blockers = Vec::new();
    if let Some((automatic, pauses)) = admission.automatic.as_ref().zip(admission.pauses.as_ref()) {
        blockers.extend(
            automatic
                .refusal(&target.revision, cluster, pauses)
                .map(Blocker::Withheld),
        );
    }
    blockers.extend(
        admission
            .refusal(cluster, commit, policy.intent)
            .map(Blocker::Withheld),
    );
    blockers.extend(super::blockers(cluster, target, policy, &commit.hosts, now));

    // These are blockers of their own, since their override must not hide that the commit has failed.
    blockers.extend(admission.unguarded.iter().cloned().map(|(why, lift)| {
        Blocker::Withheld(Withheld {
            commit: target.revision.clone(),
            why: why.into(),
            lift,
        })
    }));

    if commit.is_heal && blockers.is_empty() {
        blockers.extend(replaced_before_heal(cluster, target).map(Blocker::Withheld));
    }
    blockers.retain(|blocker| !(commit.keeps_version && blocker.is_of_hosts()));
    blockers
}

impl Asked {
    /// Asks a question of a cluster.
    pub fn of(cluster: &ClusterReading, question: Question, now: Timestamp) -> Asked {
        Asked {
            answer: refusals(cluster, &question, now),
            question,
        }
    }

    /// Returns the blockers in another reading of the cluster: those of `found` that still hold, and those of its hosts.
    ///
    /// `found` may also have the blockers of the tree, which stay, and may be worded for its reader.
    pub fn again(&self, found: &[Blocker], cluster: &ClusterReading, now: Timestamp) -> Vec<Blocker> {
        let answer = refusals(cluster, &self.question, now);
        let holds = |blocker: &&Blocker| {
            let is_alike = |other: &Blocker| other.code() == blocker.code();
            !blocker.is_of_hosts() && (answer.iter().any(is_alike) || !self.answer.iter().any(is_alike))
        };

        let of_hosts = answer.iter().filter(|blocker| blocker.is_of_hosts());
        found.iter().filter(holds).chain(of_hosts).cloned().collect()
    }
}

impl PartialEq for Asked {
    /// Compares the answers, which is all that a reader sees.
    fn eq(&self, other: &Asked) -> bool {
        self.answer == other.answer
    }
}

impl Eq for Asked {}
