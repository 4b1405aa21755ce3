//! The first line of every screen: what the users of the service get, or else why the cluster is in its state.

use treekeeper_model::history::Kind as OperationKind;
use treekeeper_model::{Phrase, phrase};
use treekeeper_promotion::Wait;

use crate::observation::DaemonPresence;
use crate::reading_sentence::reading_sentence;
use crate::table::{Lead, layout};
use crate::{Cause, ClusterStatus, Condition, Kind, State, StatusRow};

/// The headline of a cluster whose only problem is the git credential.
const CREDENTIAL_HIDES_COMMITS: &str =
    "The git credential has expired or is invalid, so newer commits may be missing";

/// The first line of a screen.
pub struct Headline {
    /// A few words that name no commit, for a page that shows the cause below them.
    pub title: String,
    pub sentence: Phrase,
    /// Whether the sentence has all that the row of its condition says.
    pub has_cause: bool,
}

impl ClusterStatus {
    /// Returns the condition that the first line is about.
    pub fn subject(&self) -> Option<&Condition> {
        let first_of = |kinds: &[Kind]| kinds.iter().find_map(|kind| self.find(*kind));

        // Users notice a failure, and the files that an application still has, whatever else holds.
        if let Some(failed) = self.conditions.iter().find(|it| it.failed_tree().is_some()) {
            return Some(failed);
        }
        let has_old_files = self.has(Kind::SearchFails) || self.unfinished_rollback().is_some();
        if has_old_files && !self.has(Kind::Stopped) && !self.has(Kind::Applying) {
            return first_of(&[Kind::ReloadDelayed, Kind::Reloading]);
        }

        let state = self.state();
        if state == State::Ok {
            return self.find(Kind::GitDown);
        }
        let Some(leading) = self.conditions.iter().find(|it| it.state() == state) else {
            // A doubt has made the state unknown.
            if self.daemon() == DaemonPresence::Down {
                return self.find(Kind::NoDaemon);
            }
            return first_of(&[Kind::HostsGone, Kind::GitDown]);
        };

        // Another condition may be the cause of this one, or say more about it.
        let cause = match leading.kind() {
            Kind::Stalled => first_of(&[Kind::GitDown]),
            Kind::Incomparable => first_of(&[Kind::GitDown, Kind::VersionChanged]),
            Kind::Observing => first_of(&[Kind::HeldBack, Kind::GitDown]),
            Kind::Withheld => first_of(&[Kind::HeldBack]),
            Kind::Stopped => self
                .find(Kind::HostsBroken)
                .filter(|it| matches!(it, Condition::HostsBroken(hosts) if hosts.has_stopped)),
            _ => None,
        };
        cause.or(Some(leading))
    }

    /// Returns the headline about a condition, whose row is `cause`.
    pub(crate) fn headline(&self, subject: Option<&Condition>, cause: Option<&StatusRow>) -> Headline {
        let title = format!("{}.", subject.map_or("Up to date", |subject| self.title(subject)));
        let detailed = subject.and_then(|subject| self.detailed_sentence(subject, cause));
        let has_cause = detailed.is_some();

        let is_of_hosts = subject.is_none_or(|subject| layout(subject.kind()).lead == Lead::Reading);
        let mut sentence = match (detailed, self.reading()) {
            (Some(detailed), _) => detailed.with_full_stop().capitalized(),
            (None, Some(reading)) if is_of_hosts => {
                reading_sentence(reading.cluster(), reading.convergence())
            }
            (None, _) => title.clone().into(),
        };
        if self.is_denied_by_git() && subject.is_some_and(|subject| subject.kind() != Kind::GitDown) {
            sentence = sentence.words(" The git credential has expired or is invalid.");
        }
        Headline {
            title,
            sentence,
            has_cause,
        }
    }

    fn title(&self, subject: &Condition) -> &'static str {
        use Condition as Is;

        if let Some(failed) = subject.failed_tree() {
            return match (&failed.cause, self.has(Kind::Stopped)) {
                (Cause::Stage(_), true) => {
                    "ALL STOP: the deployed commit failed elsewhere or was rejected and is still live"
                }
                (Cause::Stage(_), false) => {
                    "The deployed commit failed elsewhere or was rejected and is still live"
                }
                (_, true) => "ALL STOP: the deployed commit failed and is still live",
                (_, false) => "The deployed commit failed and is still live",
            };
        }
        match subject {
            Is::ReloadDelayed(_) | Is::Reloading(_) if self.has(Kind::SearchFails) => {
                "Searches are failing, and the commit has no verdict"
            }
            Is::ReloadDelayed(_) | Is::Reloading(_) => {
                self.unfinished_rollback().unwrap_or(layout(subject.kind()).title)
            }
            Is::RolledBack(_) if self.has_recovered() => "Rolled back, and the service has recovered",
            Is::Pinned(_) if self.has(Kind::Applying) => "A rollback is incomplete",
            Is::Pinned(_) if self.has(Kind::HostsConverging) => {
                "The rollback is unfinished: hosts have not converged"
            }
            Is::HeldBack(held) if matches!(held.wait, Wait::Rejected(_)) => {
                "The next commit will not be deployed"
            }
            Is::GitDown(failure) if failure.is_denied => CREDENTIAL_HIDES_COMMITS,
            Is::GitDown(_) if self.has(Kind::Stalled) => {
                "Syncs are blocked, because the repository cannot be fetched"
            }
            Is::Observing if self.target().is_none() => layout(Kind::Starting).title,
            _ => layout(subject.kind()).title,
        }
    }

    /// Returns the sentence that includes the cause, unless the cause is left to a row of its own.
    fn detailed_sentence(&self, subject: &Condition, cause: Option<&StatusRow>) -> Option<Phrase> {
        use Condition as Is;

        Some(match subject {
            Is::Unreachable(why) => {
                let last = self
                    .observed_at()
                    .map(|at| phrase!(" The last successful read was at {}.", at));
                phrase!("The cluster cannot be read: {}.{}", why, last.unwrap_or_default())
            }
            Is::UnreadRecord(why) => phrase!("The health is unknown: {}", why),
            Is::HostsBroken(broken) if broken.has_stopped => phrase!("ALL STOP: {}", subject.message()),
            Is::Stopped(_) => phrase!("ALL STOP, {}", self.hold_origin(subject)?),
            Is::SyncsPaused(pause) if !pause.is_of_a_rewind() => pause.reported(),
            Is::ReloadDelayed(owed) | Is::Reloading(owed) if self.unfinished_rollback().is_none() => {
                phrase!("The tree was written, but {}", owed)
            }
            Is::Incomparable(why) => phrase!("Drift is unknown: {}", why),
            Is::Blocked(next) | Is::Withheld(next) => {
                phrase!("{} is not deployed: {}", next.name(), cause?.text)
            }
            Is::Behind(_) => cause?.text.clone(),
            _ if layout(subject.kind()).lead == Lead::Message => subject.message(),
            _ => return None,
        })
    }

    /// Returns the headline while an application has not loaded the files of a rollback.
    fn unfinished_rollback(&self) -> Option<&'static str> {
        let reading = self
            .reading()
            .filter(|reading| reading.after_sync.owed.is_some())?;
        let owed = reading.observation.follow_ups.known_owed()?;
        if owed.kind != OperationKind::Rollback || self.has(Kind::Unreachable) {
            return None;
        }

        // An older step that is still owed, or a refusal, means that Solr may never have loaded that commit.
        let reloads = owed.reloads();
        if owed.sync_ids.len() == 1 && reloads.iter().any(|reload| !reload.never_loaded) {
            return Some("The rollback is unfinished: Solr still serves the commit that was rolled back");
        }
        Some("The rollback is unfinished: the application may still use the commit that was rolled back")
    }

    /// Returns whether fetches fail for lack of a valid credential. That does not pass by itself, unlike an outage.
    fn is_denied_by_git(&self) -> bool {
        self.known
            .git
            .failure
            .as_ref()
            .is_some_and(|failure| failure.is_denied)
    }
}

/// Capitalizes a sentence, unless it starts with something other than a plain word, such as a commit id.
pub fn capitalized(text: &str) -> String {
    Phrase::from(text.to_owned()).capitalized().into()
}
