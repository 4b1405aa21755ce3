//! The headline of a status.

use treekeeper_model::cluster::StopNote;
use treekeeper_model::{Phrase, counted, phrase};

use super::reading_sentence::reading_sentence;
use crate::reading::ReadingWithDrift;
use crate::{Cause, ClusterStatus, Condition, Kind, StatusInputs};

/// The reason why a daemon with `drift = "heal"` leaves drift.
pub const HEAL_WITHHELD: &str =
    "Self-healing only reports the drift, because on_drift is \"never-overwrite\".";

/// The headline of a cluster whose only problem is the git credential, without its full stop.
pub(super) const CREDENTIAL_HIDES_COMMITS: &str =
    "The git credential has expired or is invalid, so newer commits may be missing";

/// The origin of a stop that has no note.
pub(super) const UNSIGNED_STOP: &str = "by a host or a manual edit";

impl ClusterStatus {
    /// Returns the sentence about the leading condition, or else about the state in ZooKeeper.
    pub fn sentence(&self) -> Phrase {
        let known = &self.known;
        if let Some(why) = &known.outage {
            let last = self
                .observed_at()
                .map(|at| phrase!(" The last successful read was at {}.", at));
            return phrase!("The cluster cannot be read: {}.{}", why, last.unwrap_or_default());
        }
        let Some(reading) = self.reading() else {
            return "The daemon is starting.".into();
        };

        if let Some(Condition::HostsBroken(broken)) = self.find(Kind::HostsBroken)
            && broken.has_stopped
        {
            return phrase!("ALL STOP: {}.", broken.failure.of_hosts().without_ending(&['.']));
        }

        // This sentence describes only the state in ZooKeeper, such as "Converged: 3 of 3 hosts at ...".
        let own = reading_sentence(reading.cluster(), reading.convergence());
        // An unreadable record is also the likely reason why the tree cannot be compared.
        let leading = match self.leading() {
            Some(drift @ Condition::Incomparable(_)) => self.find(Kind::UnreadRecord).or(Some(drift)),
            leading => leading,
        };
        match (leading, self.blockers().first()) {
            (Some(Condition::UnreadRecord(why)), _) => phrase!("The health is unknown: {}.", why),
            (Some(Condition::ReloadDelayed(owed) | Condition::Reloading(owed)), _) => written_but(owed),
            (Some(Condition::Observing), _) if known.git.newest.is_some() => {
                phrase!("{} The tree is being compared with the deployed commit.", own)
            }
            (Some(Condition::Observing), Some(reason)) => {
                phrase!("{} No commit is known yet: {}.", own, reason)
            }
            (Some(Condition::Observing), None) => "The daemon is starting.".into(),
            (None | Some(Condition::HostsConverging), Some(reason)) if self.has(Kind::GitDown) => {
                phrase!("{} Newer commits may be missing: {}.", own, reason)
            }
            (Some(Condition::Drifted(_)), _) => drifted(known, reading),
            (Some(Condition::Incomparable(why)), _) => phrase!("Drift is unknown: {}.", why),
            (Some(Condition::SyncsPaused(pause)), _) => pause.reported(),
            (Some(Condition::Standby), _) => {
                let leader = known.daemon.leader.as_deref().unwrap_or("another replica");
                phrase!("{} This replica is on standby; the leader is {}.", own, leader)
            }
            (Some(leading), _) if !SHOWN_BY_READING.contains(&leading.kind()) => {
                leading.message().with_full_stop().capitalized()
            }
            _ => own,
        }
    }

    /// Returns the first line of a screen. In an incident it is short, because the commit and the cause follow.
    pub fn headline(&self) -> Phrase {
        if !self.is_denied_by_git() {
            return self.headline_about_cluster();
        }
        match self.leading() {
            None => phrase!("{}.", CREDENTIAL_HIDES_COMMITS),
            Some(_) => phrase!(
                "{} The git credential has expired or is invalid.",
                self.headline_about_cluster()
            ),
        }
    }

    /// Returns whether fetches fail for lack of a valid credential. That does not pass by itself, unlike an outage.
    pub(super) fn is_denied_by_git(&self) -> bool {
        matches!(self.find(Kind::GitDown), Some(Condition::GitDown(failure)) if failure.is_denied)
    }

    fn headline_about_cluster(&self) -> Phrase {
        let Some(failed) = self.failed_tree() else {
            if let Some(owed) = self.failing_search() {
                return written_but(owed);
            }
            return self.rollback_headline().unwrap_or_else(|| match self.leading() {
                // The notice of the restore follows.
                Some(Condition::SyncsPaused(pause)) if pause.is_of_a_rewind() => {
                    self.briefing().headline.into()
                }
                _ => self.sentence(),
            });
        };
        let fate = match failed.cause {
            Cause::Stage(_) => "failed elsewhere or was rejected",
            Cause::Verdict(_) | Cause::Hosts(_) => "failed",
        };
        if self.has(Kind::Stopped) {
            phrase!("ALL STOP: the deployed commit {} and is still live.", fate)
        } else {
            phrase!("The deployed commit {} and is still live.", fate)
        }
    }

    /// Returns the owed reload whose searches fail, unless a stop comes first. Users notice that failure, so it precedes
    /// any news of later commits.
    pub(super) fn failing_search(&self) -> Option<&Phrase> {
        if !self.has(Kind::SearchFails) || self.has(Kind::Stopped) {
            return None;
        }
        self.reading()?.after_sync.owed.as_ref()
    }

    /// Returns who has stopped the cluster and why, without a cause that is shown with the failed commit.
    pub fn stop_origin(&self) -> Option<Phrase> {
        self.find(Kind::Stopped)?;
        Some(
            self.shown_stop_note()
                .map_or(UNSIGNED_STOP.into(), |note| note.reported()),
        )
    }

    pub(super) fn shown_stop_note(&self) -> Option<StopNote> {
        let Condition::Stopped(note) = self.find(Kind::Stopped)? else {
            return None;
        };
        let mut note = note.clone()?;
        if note.is_automatic() && self.has(Kind::Failed) {
            note.reason = None;
        }
        Some(note)
    }
}

/// The conditions that the sentence about the state in ZooKeeper already describes.
const SHOWN_BY_READING: [Kind; 8] = [
    Kind::Stopped,
    Kind::HostsPaused,
    Kind::BetweenBatches,
    Kind::Applying,
    Kind::Broken,
    Kind::Undeployed,
    Kind::HostsConverging,
    Kind::NoRepository,
];

/// Capitalizes a sentence, unless it starts with something other than a plain word, such as a commit id.
pub fn capitalized(text: &str) -> String {
    Phrase::from(text.to_owned()).capitalized().into()
}

fn written_but(owed: &Phrase) -> Phrase {
    phrase!("The tree was written, but {}.", owed)
}

fn drifted(known: &StatusInputs, cluster: &ReadingWithDrift) -> Phrase {
    let contested = match known.daemon.contested.len() {
        0 => Phrase::default(),
        count => phrase!("; {} drifted again after every heal", counted(count, "znode")),
    };
    let failure = known.daemon.heal_failure.as_ref();
    let failure = failure.map_or(Phrase::default(), |why| {
        phrase!(" Self-healing failed: {}.", Phrase::quotation(why))
    });
    let withheld = if known.daemon.is_heal_withheld {
        phrase!(" {}", HEAL_WITHHELD)
    } else {
        Phrase::default()
    };
    let drift = cluster.drift.counted();
    phrase!(
        "The tree has drifted: {}{}.{}{}",
        drift,
        contested,
        failure,
        withheld
    )
}
