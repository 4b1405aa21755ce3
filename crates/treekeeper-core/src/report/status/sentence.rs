//! The headline of a status.

use treekeeper_model::cluster::StopNote;
use treekeeper_model::counted;

use crate::promotion::HEALTH_CHECK;
use crate::status::reading::ReadingWithDrift;
use crate::status::{Cause, ClusterStatus, Condition, Kind, StatusInputs};

/// The reason why a daemon with `drift = "heal"` leaves drift.
pub const HEAL_WITHHELD: &str =
    "Self-healing only reports the drift, because on_drift is \"never-overwrite\".";

/// The origin of a stop that has no note.
pub(super) const UNSIGNED_STOP: &str = "by a host or a manual edit";

impl ClusterStatus {
    /// Returns the sentence about the leading condition, or else about the state in ZooKeeper.
    pub fn sentence(&self) -> String {
        let known = &self.known;
        if let Some(why) = &known.outage {
            let last = self
                .observed_at()
                .map(|at| format!(" The last successful read was at {at}."));
            return format!("The cluster cannot be read: {why}.{}", last.unwrap_or_default());
        }
        let Some(reading) = self.reading() else {
            return "The daemon is starting.".to_owned();
        };

        if let Some(Condition::HostsBroken(broken)) = self.find(Kind::HostsBroken)
            && broken.has_stopped
        {
            return format!("ALL STOP: {}.", broken.failure.of_hosts().trim_end_matches('.'));
        }

        // This sentence describes only the state in ZooKeeper, such as "Converged: 3 of 3 hosts at ...".
        let own = reading.sentence();
        // An unreadable record is also the likely reason why the tree cannot be compared.
        let leading = match self.leading() {
            Some(drift @ Condition::Incomparable(_)) => self.find(Kind::UnreadRecord).or(Some(drift)),
            leading => leading,
        };
        match (leading, self.blockers().first()) {
            (Some(Condition::UnreadRecord(why)), _) => format!("The health is unknown: {why}."),
            (Some(Condition::ReloadDelayed(owed) | Condition::Reloading(owed)), _) => written_but(owed),
            (Some(Condition::Observing), _) if known.newest.is_some() => {
                format!("{own} The tree is being compared with the deployed commit.")
            }
            (Some(Condition::Observing), Some(reason)) => format!("{own} No commit is known yet: {reason}."),
            (Some(Condition::Observing), None) => "The daemon is starting.".to_owned(),
            (None | Some(Condition::HostsConverging), Some(reason)) if self.has(Kind::GitDown) => {
                format!("{own} Newer commits may be missing: {reason}.")
            }
            (Some(Condition::Drifted(_)), _) => drifted(known, reading),
            (Some(Condition::Incomparable(why)), _) => format!("Drift is unknown: {why}."),
            (Some(Condition::SyncsPaused(pause)), _) => pause.reported(),
            (Some(Condition::Standby), _) => {
                let leader = known.leader.as_deref().unwrap_or("another replica");
                format!("{own} This replica is on standby; the leader is {leader}.")
            }
            (Some(leading), _) if !SHOWN_BY_READING.contains(&leading.kind()) => {
                capitalized(leading.message().trim_end_matches('.')) + "."
            }
            _ => own,
        }
    }

    /// Returns the first line of a screen. In an incident it is short, because the commit and the cause follow.
    pub fn headline(&self) -> String {
        let Some(failed) = self.failed_tree() else {
            if let Some(owed) = self.failing_search() {
                return written_but(owed);
            }
            return self.rollback_headline().unwrap_or_else(|| match self.leading() {
                // The notice of the restore follows.
                Some(Condition::SyncsPaused(pause)) if pause.is_of_a_rewind() => self.briefing().headline,
                _ => self.sentence(),
            });
        };
        let fate = match failed.cause {
            Cause::Stage(_) => "failed elsewhere or was rejected",
            Cause::Verdict(_) | Cause::Hosts(_) => "failed",
        };
        if self.has(Kind::Stopped) {
            format!("ALL STOP: the deployed commit {fate} and is still live.")
        } else {
            format!("The deployed commit {fate} and is still live.")
        }
    }

    /// Returns the owed reload whose searches fail, unless a stop comes first. Users notice that failure, so it precedes
    /// any news of later commits.
    pub(super) fn failing_search(&self) -> Option<&str> {
        if !self.has(Kind::SearchFails) || self.has(Kind::Stopped) {
            return None;
        }
        self.reading()?.after_sync.owed.as_deref()
    }

    /// Returns who has stopped the cluster and why, without a cause that is shown with the failed commit.
    pub fn stop_origin(&self) -> Option<String> {
        self.find(Kind::Stopped)?;
        Some(
            self.shown_stop_note()
                .map_or(UNSIGNED_STOP.to_owned(), |note| note.reported()),
        )
    }

    pub(super) fn shown_stop_note(&self) -> Option<StopNote> {
        let Condition::Stopped(note) = self.find(Kind::Stopped)? else {
            return None;
        };
        let mut note = note.clone()?;
        if (note.by == HEALTH_CHECK || note.is_failure) && self.has(Kind::Failed) {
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
    let word = text.split(' ').next().unwrap_or_default();
    let is_word = word.bytes().all(|byte| byte.is_ascii_lowercase()) && word.len() != 12;
    match word.get(..1) {
        Some(initial) if is_word => initial.to_uppercase() + &text[1..],
        _ => text.to_owned(),
    }
}

fn written_but(owed: &str) -> String {
    format!("The tree was written, but {owed}.")
}

fn drifted(known: &StatusInputs, cluster: &ReadingWithDrift) -> String {
    let contested = match known.contested.len() {
        0 => String::new(),
        count => format!("; {} drifted again after every heal", counted(count, "znode")),
    };
    let failure = known.heal_failure.as_ref();
    let failure = failure.map_or(String::new(), |why| format!(" Self-healing failed: {why}."));
    let withheld = if known.is_heal_withheld {
        format!(" {HEAL_WITHHELD}")
    } else {
        String::new()
    };
    let drift = cluster.drift.counted();
    format!("The tree has drifted: {drift}{contested}.{failure}{withheld}")
}
