//! The top of a screen: one short headline, the failure, and the holds with their origins.

use treekeeper_model::{NAMED_MAX, Revision};

use crate::promotion::{Verdict, VerdictState, Wait};
use crate::status::{ClusterCondition, ClusterStatus, Condition, Kind};

/// The conditions under which a cluster is not known to work again after a rollback.
const UNCONFIRMED: [Kind; 8] = [
    Kind::UnreadRecord,
    Kind::Broken,
    Kind::HostsBroken,
    Kind::HostsAbsent,
    Kind::HostsHolding,
    Kind::HostsConverging,
    Kind::HostsPaused,
    Kind::Applying,
];

/// A headline that names no commit, and its cause unless a failure or a hold is that cause.
pub struct Briefing {
    pub headline: String,
    pub cause: Option<String>,
}

impl ClusterStatus {
    /// Returns the briefing about the condition that determines the state.
    pub fn briefing(&self) -> Briefing {
        if self.failed_tree().is_some() || self.rollback_headline().is_some() {
            return Briefing {
                headline: self.headline(),
                cause: None,
            };
        }

        let word = self.word();
        let is_leading = |condition: &&Condition| match word {
            ClusterCondition::Ok => condition.kind() == Kind::GitDown,
            word => condition.word() == word,
        };
        let (headline, cause) = self
            .conditions
            .iter()
            .find(is_leading)
            .map_or(("Up to date", None), |leading| self.brief(leading));
        Briefing {
            headline: format!("{headline}."),
            cause,
        }
    }

    fn brief(&self, leading: &Condition) -> (&'static str, Option<String>) {
        use Condition as Is;

        let message = Some(leading.message());
        let blocker = self.blockers().first().cloned();
        match leading {
            Is::Unreachable(_) => ("ZooKeeper is unavailable", message),
            Is::Starting => ("The daemon is starting", None),
            Is::Stopped(_) | Is::BlockedByStop(_) => ("ALL STOP: nothing is deployed until you resume", None),
            Is::HostsBroken(_) => ("Hosts cannot deploy", message),
            Is::Unloaded(_) => ("The application refuses the live files", message),
            Is::Pinned(_) if self.has(Kind::Applying) => ("A rollback is incomplete", None),
            Is::Pinned(_) | Is::BlockedByPin(_) => ("Rolled back and pinned", None),
            Is::Applying { .. } => (
                "A sync is incomplete",
                self.reading().map(|reading| reading.sentence()),
            ),
            Is::Drifted { .. } => ("The tree has drifted", Some(self.drift().counted())),
            Is::HostsPaused => ("Host deploys are paused", None),
            Is::SyncsPaused(_) => ("Automatic syncs are paused", None),
            Is::Blocked(_) => ("The next commit is blocked", blocker),
            Is::Stalled(_) if self.has(Kind::GitDown) => {
                ("Syncs are blocked, because git cannot be fetched", None)
            }
            Is::OffPin(_) | Is::StopDue | Is::OtherFiles(_) | Is::Stalled(_) => {
                ("Syncs are blocked", message)
            }
            Is::Withheld(_) => ("The next commit is waiting", blocker),
            Is::HeldBack(held) if matches!(held.wait, Wait::Rejected(_)) => {
                ("The next commit will not be deployed", Some(held.reason.clone()))
            }
            Is::HeldBack(held) => ("The next commit is waiting", Some(held.reason.clone())),
            Is::Behind(_) | Is::Released(_) => ("The next commit is waiting for a sync", blocker),
            Is::Undeployed | Is::NeverSynced => ("No commit is deployed", blocker),
            Is::VersionChanged => ("The version has been changed manually", None),
            Is::GitDown(_) | Is::Observing | Is::Incomparable(_) if self.has(Kind::GitDown) => {
                ("Git cannot be fetched, so newer commits may be missing", None)
            }
            Is::HostsAbsent(_) => ("Hosts are offline", None),
            Is::HostsHolding { .. } => ("Hosts are holding their version", message),
            Is::HostsConverging | Is::BlockedByHosts(_) => ("Hosts have not converged", None),
            Is::Reloading(_) => ("A reload is running", message),
            Is::Watching(_) => ("The deployed commit is being watched", None),
            Is::Observing => ("The tree is being compared", None),
            Is::Ungated(_) => ("The deployed commit has skipped the stages", None),
            Is::SearchFails { .. } => (
                "Searches fail, and the commit has no verdict",
                self.find(Kind::ReloadDelayed).map(Condition::message),
            ),
            Is::Incomparable(_) | Is::NoRepository => ("The drift is unknown", message),
            _ => ("The health is unknown", message),
        }
    }

    /// Returns the verdict on the failed commit that was rolled back.
    pub fn rolled_back(&self) -> Option<&Verdict> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::RolledBack(verdict) | Condition::StillUnhealthy(verdict) => Some(&**verdict),
            _ => None,
        })
    }

    /// Returns the headline after the rollback of a failure, unless a stop comes first.
    pub(super) fn rollback_headline(&self) -> Option<String> {
        if self.has(Kind::Stopped) {
            return None;
        }

        let failed = self.rolled_back()?;
        let reading = self.reading()?;
        let ledger = reading.ledger()?;
        let is_confirmed = ledger.rechecked().is_none()
            && ledger
                .current_verdict()
                .is_some_and(|verdict| verdict.state == VerdictState::Passed)
            && reading.after_sync.is_empty()
            && !UNCONFIRMED.iter().any(|kind| self.has(*kind));
        let result = match (&failed.still_unhealthy, is_confirmed) {
            (Some(_), _) => "but the cluster is still unhealthy",
            (None, true) => "and the service is back",
            (None, false) => "but the recovery is not confirmed yet",
        };
        Some(format!("Rolled back, {result}."))
    }

    /// Returns the failed commit, whether it is live or was rolled back, and why it has failed.
    pub fn failure(&self) -> Option<(&Revision, String)> {
        if let Some(failed) = self.failed_tree() {
            return Some((&failed.commit, failed.reason()));
        }

        let verdict = self.rolled_back()?;
        let mut cause = verdict.reason.clone().unwrap_or_default();
        if let Some(now) = verdict.still_unhealthy.as_ref().filter(|now| **now != cause) {
            cause += &format!("; since the rollback, {now}");
        }
        if !verdict.left.is_empty() {
            cause += &format!(
                "; the rollback has left {}",
                treekeeper_model::listed(&verdict.left, NAMED_MAX)
            );
        }
        Some((&verdict.commit, cause))
    }

    /// Returns who has set a hold, when and why; `None` for another condition, or if that is not recorded.
    pub fn hold_origin(&self, hold: &Condition) -> Option<String> {
        match hold {
            Condition::Stopped(_) => self.stop_origin(),
            Condition::HostsPaused => self.reading()?.cluster().pause_origin(),
            Condition::Pinned(pin) => Some(treekeeper_model::cluster::hold_origin(
                &pin.by,
                &pin.at,
                pin.reason.as_deref(),
            )),
            Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => Some(pause.details()),
            _ => None,
        }
    }

    /// Returns the label and the text of each hold.
    pub fn hold_rows(&self) -> Vec<(&'static str, String)> {
        let row = |condition: &Condition| match condition {
            Condition::Stopped(_) => Some(("stopped", self.hold_origin(condition)?)),
            Condition::Pinned(pin) => Some(("pinned", pin.reported())),
            Condition::HostsPaused => {
                let origin = self
                    .hold_origin(condition)
                    .unwrap_or_else(|| "(by whom and why is not recorded)".to_owned());
                Some(("paused", format!("host deploys {origin}")))
            }
            Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => Some(("paused", pause.line())),
            _ => None,
        };
        self.conditions.iter().filter_map(row).collect()
    }
}
