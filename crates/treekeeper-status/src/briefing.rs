//! The top of a screen: one short headline, the failure, and the holds with their origins.

use treekeeper_model::cluster::hold_origin;
use treekeeper_model::pauses::Pause;
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{CommandLine, NAMED_MAX, Phrase, Reason, Revision, phrase, printable, utc};
use treekeeper_promotion::{FailedChange, Verdict, VerdictState, Wait};
use treekeeper_sync::action::Role;

use super::reading_sentence::reading_sentence;
use crate::observation::DaemonPresence;
use crate::sentence::{CREDENTIAL_HIDES_COMMITS, UNSIGNED_STOP};
use crate::{ClusterStatus, Condition, Kind, State, next};

/// The two ways out of a daemon that is down.
pub const DAEMON_DOWN_HINT: &str =
    "start the daemon, or run `treekeeper serve --retire` if the daemon was removed permanently";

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
    pub cause: Option<Phrase>,
}

/// A stop, a pause or a pin on a screen.
pub struct HoldRow {
    pub kind: Kind,
    pub label: &'static str,
    /// The words before the author, such as the paused activity and its end.
    pub scope: Phrase,
    /// The author and the time, if they are recorded.
    pub author: Option<(String, String)>,
    /// The reason as its author wrote it.
    pub reason: Option<Phrase>,
    /// The command that lifts the hold.
    pub command: Option<CommandLine>,
    /// The least role that may run the command through a daemon.
    pub role: Role,
    /// The author, the time and the reason as the end of the row's text.
    pub origin: Phrase,
}

impl HoldRow {
    /// Returns the scope of the hold, and who has set it, when and why.
    pub fn sentence(&self) -> Phrase {
        let author = self
            .author
            .as_ref()
            .map(|(by, at)| phrase!("by {}, {}", by, Phrase::time(at)));
        let reason = self
            .reason
            .as_ref()
            .map(|reason| phrase!(": {}", reason.printable()));
        phrase!(
            "{}{}{}",
            self.scope,
            author.unwrap_or_default(),
            reason.unwrap_or_default()
        )
    }
}

impl ClusterStatus {
    /// Returns the briefing about the condition that determines the state.
    pub fn briefing(&self) -> Briefing {
        if let Some(owed) = self.failing_search()
            && self.failed_tree().is_none()
        {
            return Briefing {
                headline: "Searches are failing, and the commit has no verdict.".to_owned(),
                cause: Some(owed.clone()),
            };
        }
        if self.failed_tree().is_some() || self.rollback_headline().is_some() {
            return Briefing {
                headline: self.headline().into(),
                cause: None,
            };
        }

        let state = self.state();
        let is_leading = |condition: &&Condition| match state {
            State::Ok => condition.kind() == Kind::GitDown,
            State::Unknown if condition.kind() == Kind::NoDaemon => true,
            state => condition.state() == state,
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

    fn brief(&self, leading: &Condition) -> (&'static str, Option<Phrase>) {
        use Condition as Is;

        let message = Some(leading.message());
        let blocker = self.blockers().into_iter().next();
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
                self.reading()
                    .map(|reading| reading_sentence(reading.cluster(), reading.convergence())),
            ),
            Is::Drifted(_) => ("The tree has drifted", Some(self.drift().reported())),
            Is::HostsPaused => ("Host deploys are paused", None),
            Is::SyncsPaused(_) => ("Automatic syncs are paused", None),
            Is::Blocked(_) => ("The next commit is blocked", blocker),
            Is::Stalled(_) if self.has(Kind::GitDown) => (
                "Syncs are blocked, because the repository cannot be fetched",
                None,
            ),
            Is::OffPin(_) | Is::StopDue | Is::OtherFiles(_) | Is::Unguarded(_) | Is::Stalled(_) => {
                ("Syncs are blocked", message)
            }
            Is::Withheld(_) => ("The next commit is waiting", blocker),
            Is::HeldBack(held) if matches!(held.wait, Wait::Rejected(_)) => {
                ("The next commit will not be deployed", Some(held.reason.clone()))
            }
            Is::HeldBack(held) => ("The next commit is waiting", Some(held.reason.clone())),
            Is::Behind(_) | Is::Released(_) => ("The next commit is waiting for a sync", blocker),
            Is::Undeployed | Is::NeverSynced => ("No commit is deployed", blocker),
            Is::VersionChanged => ("The cluster version was changed manually", None),
            Is::GitDown(_) | Is::Observing | Is::Incomparable(_) if self.is_denied_by_git() => {
                (CREDENTIAL_HIDES_COMMITS, None)
            }
            Is::GitDown(_) | Is::Observing | Is::Incomparable(_) if self.has(Kind::GitDown) => (
                "The repository cannot be fetched, so newer commits may be missing",
                None,
            ),
            Is::HostsAbsent(_) => ("Hosts are offline", None),
            Is::HostsHolding { .. } => ("Hosts are holding their version", message),
            Is::HostsConverging | Is::BlockedByHosts(_) => ("Hosts have not converged", None),
            Is::ReindexOwed(_) => ("A reindex is owed", None),
            Is::Reloading(_) => ("A reload is running", message),
            Is::Watching(_) => ("The deployed commit is being watched", None),
            Is::Observing => ("The tree is being compared", None),
            Is::NoDaemon(_) => ("No daemon is running", None),
            Is::Ungated(_) => ("The deployed commit bypassed the stages", None),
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

    /// Returns whether a failed commit was rolled back, and the cluster is known to work again.
    pub fn has_recovered(&self) -> bool {
        let Some((reading, ledger)) = self.reading().and_then(|it| Some((it, it.ledger()?))) else {
            return false;
        };
        let has_passed = ledger
            .current_verdict()
            .is_some_and(|verdict| verdict.state == VerdictState::Passed);
        self.rolled_back()
            .is_some_and(|failed| failed.still_unhealthy.is_none())
            && has_passed
            && ledger.rechecked().is_none()
            && reading.after_sync.is_empty()
            && !UNCONFIRMED.iter().any(|kind| self.has(*kind))
    }

    /// Returns the headline after the rollback of a failure, unless a stop comes first.
    pub(super) fn rollback_headline(&self) -> Option<Phrase> {
        if self.has(Kind::Stopped) {
            return None;
        }

        let result = match (&self.rolled_back()?.still_unhealthy, self.has_recovered()) {
            (Some(_), _) => "but the cluster is still unhealthy",
            (None, true) => "and the service has recovered",
            (None, false) => "but the recovery is not confirmed yet",
        };
        Some(phrase!("Rolled back, {}.", result))
    }

    /// Returns the failed commit, whether it is live or was rolled back, and why it has failed.
    pub fn failure(&self) -> Option<(&Revision, Phrase)> {
        if let Some(failed) = self.failed_tree() {
            return Some((&failed.commit, failed.reason()));
        }

        let verdict = self.rolled_back()?;
        let reason = verdict.reason.as_deref().unwrap_or_default();
        let mut clauses = vec![Phrase::quotation(reason)];
        if let Some(now) = verdict.still_unhealthy.as_ref().filter(|now| *now != reason) {
            clauses.push(phrase!("since the rollback, {}", Phrase::quotation(now)));
        }
        if !verdict.left.is_empty() {
            let left = treekeeper_model::listed(&verdict.left, NAMED_MAX);
            clauses.push(phrase!("the rollback did not remove {}", left));
        }
        clauses.extend(self.overwritten_by_rollback().map(Phrase::from));
        Some((&verdict.commit, Phrase::joined(&clauses, "; ")))
    }

    /// Names the other clients' writes that the rollback to the deployed commit has overwritten; safe to print.
    pub fn overwritten_by_rollback(&self) -> Option<String> {
        let paths = &self.known.state()?.undone_deployment()?.overwritten;
        let paths = treekeeper_model::listed(paths, NAMED_MAX);
        (!paths.is_empty()).then(|| {
            format!(
                "the rollback overwrote changes made outside git at {}",
                printable(&paths)
            )
        })
    }

    /// Returns the lines of a failure: one for each commit with its znodes; safe to print.
    pub fn failure_lines(&self, subjects: &Subjects) -> Vec<String> {
        let Some((failed, _)) = self.failure() else {
            return Vec::new();
        };
        let Some((since, _)) = self.failed_range() else {
            // A first deployment has no earlier commit to compare with.
            return vec![format!("the deployment of {}", subjects.name(failed.as_str()))];
        };
        let Some(change) = self.failed_change() else {
            return FailedChange::unknown(since, failed).lines();
        };

        let mut lines = change.lines();
        if lines.len() > 1 {
            lines.insert(
                0,
                "any change since the last commit that passed may be the cause:".to_owned(),
            );
        }
        lines
    }

    /// Returns who has set a hold, when and why; `None` for another condition, or if that is not recorded.
    pub fn hold_origin(&self, hold: &Condition) -> Option<Phrase> {
        match hold {
            Condition::Stopped(_) => self.stop_origin(),
            Condition::HostsPaused => self.reading()?.cluster().pause_origin(),
            Condition::Pinned(pin) => Some(hold_origin(&pin.by, &pin.at, pin.reason.as_deref())),
            Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => Some(pause.details()),
            _ => None,
        }
    }

    /// Says that the daemon is down, and how to retire it, or that its state is unknown.
    pub fn daemon_note(&self) -> Option<Phrase> {
        let Condition::NoDaemon(daemon) = self.find(Kind::NoDaemon)? else {
            return None;
        };
        let message = Phrase::from(daemon.presence.message());
        match daemon.presence {
            DaemonPresence::Down => Some(message.words("; ").then(&DAEMON_DOWN_HINT.into())),
            DaemonPresence::Unknown => Some(message),
            DaemonPresence::Running | DaemonPresence::None => None,
        }
    }

    /// Returns a row for each hold.
    pub fn hold_rows(&self) -> Vec<HoldRow> {
        self.conditions
            .iter()
            .filter_map(|condition| self.hold_row(condition))
            .collect()
    }

    /// Returns the row of a condition, if that is a hold.
    pub fn hold_row(&self, condition: &Condition) -> Option<HoldRow> {
        let unsigned = |label, scope: Phrase| HoldRow {
            kind: condition.kind(),
            label,
            scope,
            author: None,
            reason: None,
            origin: Phrase::default(),
            command: next::lifting(condition).and_then(|step| step.command()),
            role: next::lifting(condition).map_or(Role::Viewer, |step| step.role()),
        };
        let signed = |label, scope: Phrase, by: &str, at: &str, reason: Option<Phrase>| HoldRow {
            author: Some((by.to_owned(), at.to_owned())),
            origin: hold_origin(by, at, reason.as_ref()),
            reason,
            ..unsigned(label, scope)
        };
        let written = |reason: &Option<Reason>| reason.as_ref().map(|it| Phrase::from(it.to_string()));

        Some(match condition {
            Condition::Stopped(_) => match self.shown_stop_note() {
                Some(note) => signed("stopped", "".into(), &note.by, &note.at, note.reason_phrase()),
                None => unsigned("stopped", UNSIGNED_STOP.into()),
            },
            Condition::Pinned(pin) => signed(
                "pinned",
                phrase!("at {} ", pin.commit),
                &pin.by,
                &pin.at,
                written(&pin.reason),
            ),
            Condition::HostsPaused => match self.reading()?.cluster().pause_note() {
                Some(note) => signed(
                    "paused",
                    "host deploys ".into(),
                    &note.by,
                    &note.at,
                    written(&note.reason),
                ),
                None => unsigned("paused", "host deploys (author and reason not recorded)".into()),
            },
            Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => {
                // The notice of the restore gives that reason once for both pauses.
                let pause = Pause {
                    reason: if pause.is_of_a_rewind() {
                        None
                    } else {
                        pause.reason.clone()
                    },
                    ..pause.clone()
                };
                let scope = pause.scope().words(" ");
                HoldRow {
                    origin: pause.origin(),
                    ..signed("paused", scope, &pause.by, &utc(pause.at), written(&pause.reason))
                }
            }
            _ => return None,
        })
    }
}

impl HoldRow {
    /// Returns the row without its label; safe to print.
    pub fn text(&self) -> Phrase {
        phrase!("{}{}", self.scope, self.origin)
    }
}
