//! The gate of pauses, which a daemon's automatic syncs and heals obey, and every sync that names no commit.

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::pauses::{Hold, Pauses};
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{Observed, Phrase, Revision, ZnodePath, phrase};

use super::Withheld;

/// An operation whose commit no operator has chosen, and that therefore yields to pauses.
#[derive(Clone, Debug)]
pub struct Automatic {
    pub work: AutomaticWork,
    /// When the pauses were last read.
    pub since: Timestamp,
    /// The subtrees whose drift the operation already leaves alone.
    pub spared: Vec<ZnodePath>,
}

/// The kind of an automatic operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutomaticWork {
    Sync,
    Heal,
    /// A requested sync that names no commit, such as that of a timer or a CI job.
    Command,
}

impl Automatic {
    /// Returns why the operation must not write `commit`, given a reading and the pauses.
    pub fn refusal(
        &self,
        commit: &Revision,
        cluster: &ClusterReading,
        pauses: &Observed<Pauses>,
    ) -> Option<Withheld> {
        Some(Withheld {
            commit: commit.clone(),
            why: self.pause(commit, cluster, pauses)?,
            lift: LiftBlocker::Pause,
        })
    }

    fn pause(
        &self,
        commit: &Revision,
        cluster: &ClusterReading,
        pauses: &Observed<Pauses>,
    ) -> Option<Phrase> {
        // A tree that is between two commits is always finished.
        if cluster
            .known_state()
            .is_some_and(|state| state.to.as_ref() == Some(commit))
        {
            return None;
        }

        // In zc.zkdeployment, a version of False holds the hosts until the next sync. A command keeps that meaning
        // unless `pause` has set the version.
        let is_command = self.work == AutomaticWork::Command;
        if cluster.are_hosts_paused() && (!is_command || cluster.pause_note().is_some()) {
            return Some("host deploys are paused".into());
        }
        let Ok(pauses) = pauses.known() else {
            return Some("the pauses cannot be read".into());
        };

        let of_syncs = pauses
            .lasting(self.since)
            .filter(|pause| matches!(pause.hold, Hold::Sync { .. }));
        if self.work != AutomaticWork::Heal
            && let Some(pause) = of_syncs.max_by_key(|pause| pause.hold.until())
        {
            return Some(phrase!("automatic syncs are paused {}", pause.details()));
        }

        // A daemon's sync would also overwrite a hotfix under a pause that it does not know.
        let is_new = |paused: &ZnodePath| !self.spared.iter().any(|spared| paused.is_within(spared));
        let has_new_pause = pauses.unhealed_subtrees(self.since).iter().any(is_new);
        (has_new_pause && !is_command).then(|| "self-healing is paused".into())
    }
}
