//! The daemon's log, which prints only changes.
//!
//! A reconciliation that finds nothing new prints nothing. A refusal or an error is printed only if it differs from the
//! previous one.

use treekeeper_daemon::supervisor::Notice;
use treekeeper_model::code::Code;
use treekeeper_model::{listed, printable};
use treekeeper_reconciler::Role;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::ActionState;
use treekeeper_report::{Line, ending, follow_up, problem, summary};
use treekeeper_status::drift::{Drift, UnknownDrift};
use treekeeper_sync::operation::{Event, FollowUpEnd, Outcome, Receipt};
use treekeeper_sync::remedies::Command;

use super::say;

/// A printer of the daemon's notices that suppresses repetitions.
#[derive(Default)]
pub struct DaemonLog {
    quiet: bool,
    /// The version events of the current reconciliation, buffered until it has something to report.
    held_back: Vec<Event>,
    /// The version events that were printed last, kept because a refused commit is retried repeatedly.
    resynced: Vec<String>,
    /// The outcome lines of the last reconciliation.
    last_ending: Vec<Line>,
    /// The errors of the last reload, kept because a failed reload is retried repeatedly.
    last_errors: Vec<Line>,
    /// The last note about a checked-out branch that the cluster does not follow.
    unfollowed: Option<String>,
}

impl DaemonLog {
    /// Returns an empty log; with `quiet`, only errors are printed.
    pub fn new(quiet: bool) -> DaemonLog {
        DaemonLog {
            quiet,
            ..DaemonLog::default()
        }
    }

    /// Prints a notice, unless it repeats an earlier one.
    pub fn note(&mut self, notice: &Notice) {
        match notice {
            Notice::Log(event) => self.event(event),
            Notice::Polled(receipt) => self.polled(receipt),
            Notice::Compared(drift) => self.compared(drift),
            Notice::Healed(receipt) => self.healed(receipt),
            Notice::Judged(verdict) if verdict.is_rejected() => say::warning(&verdict.sentence()),
            Notice::Judged(_) | Notice::RolledBack(_) | Notice::Withheld(..) if self.quiet => {}
            Notice::Withheld(commit, wait) => say::say(&format!("Holding back {commit:.12}: {wait}.")),
            Notice::Judged(verdict) => say::say(&verdict.sentence().words(".")),
            Notice::RolledBack(receipt) => {
                say::lines(&summary::changes(receipt, summary::CHANGES_SHOWN_MAX));
                say::lines(&ending::lines(receipt, Command::Serve));
                say::lines(&summary::lines(receipt, "Rolled back"));
                say::lines(&follow_up::errors(receipt));
            }
            Notice::Retried(receipt) => self.retried(receipt),
            // These znodes drifted again after every heal, so self-healing now skips them.
            Notice::Contested(paths) => contested(paths),
            Notice::Unguarded(why) => say::warning(&format!(
                "this daemon can neither deploy nor heal: {why} [{}]",
                Code::SAFEGUARDS
            )),
            Notice::Unreachable(problem) => say::lines(&problem::lines(problem, Command::Serve)),
            Notice::Elected(Role::Leader) if !self.quiet => say::say("This replica is the leader."),
            Notice::Elected(Role::Standby) if !self.quiet => {
                say::say("Another replica is the leader; this replica is on standby.");
            }
            Notice::Action(entry) => self.action(entry),
            Notice::Elected(_) => {}
        }
    }

    fn action(&self, entry: &AuditEntry) {
        let id = printable(&entry.id);
        let by = printable(&entry.by);
        match entry.state {
            ActionState::Pending | ActionState::Succeeded if self.quiet => {}
            ActionState::Pending => say::say(&format!("{by} requested: {}.", printable(&entry.request))),
            ActionState::Succeeded => say::say(&format!("Action {id} by {by} succeeded.")),
            state => say::warning(&format!(
                "action {id} by {by} ({}): {}",
                state.into_str(),
                entry.sentence()
            )),
        }
    }

    fn event(&mut self, event: &Event) {
        self.held_back.push(event.clone());
        if matches!(event, Event::Resyncing) {
            let versions: Vec<String> = self.held_back.iter().map(Event::to_string).collect();
            if versions != self.resynced {
                self.resynced = versions;
                self.print_held_back();
            }
        }
    }

    fn print_held_back(&mut self) {
        let mut print = say::event_printer(self.quiet);
        self.held_back.drain(..).for_each(|event| print(&event));
    }

    fn polled(&mut self, receipt: &Receipt) {
        if receipt.fetched.branch.is_some() && receipt.fetched.unfollowed != self.unfollowed {
            self.unfollowed.clone_from(&receipt.fetched.unfollowed);
            say::warnings(self.unfollowed.as_slice());
        }

        let lines = ending::lines(receipt, Command::Serve);
        if !lines.is_empty() && lines != self.last_ending {
            self.print_held_back();
            say::lines(&lines);
        }
        if matches!(receipt.outcome, Outcome::Applied) {
            self.print_held_back();
            if !self.quiet {
                say::lines(&summary::changes(receipt, summary::CHANGES_SHOWN_MAX));
                say::lines(&summary::lines(receipt, "Synced"));
            }
        }
        self.held_back.clear();
        self.last_ending = lines;
        self.followed_up(receipt);
    }

    fn retried(&mut self, receipt: &Receipt) {
        if follow_up::errors(receipt) != self.last_errors || receipt.follow_up.end == FollowUpEnd::Done {
            receipt.warnings.iter().for_each(|warning| say::warning(warning));
            say::lines(&summary::notes(receipt));
        }
        if !self.quiet {
            say::lines(&summary::followed_up(receipt));
        }
        self.followed_up(receipt);
    }

    fn followed_up(&mut self, receipt: &Receipt) {
        let errors = follow_up::errors(receipt);
        if errors != self.last_errors && !errors.is_empty() {
            say::lines(&errors);
        }
        if !errors.is_empty() || !receipt.follow_up.reloaded.is_empty() {
            self.last_errors = errors;
        }
    }

    fn healed(&mut self, receipt: &Receipt) {
        self.held_back.clear();
        match receipt.outcome {
            Outcome::Applied if !self.quiet => {
                say::lines(&summary::changes(receipt, summary::CHANGES_SHOWN_MAX));
                say::lines(&ending::lines(receipt, Command::Serve));
                say::lines(&summary::lines(receipt, "Healed"));
            }
            _ => say::lines(&ending::lines(receipt, Command::Serve)),
        }
        self.followed_up(receipt);
    }

    fn compared(&self, drift: &Drift) {
        match drift {
            Drift::Known(..) if drift.is_found() => {
                say::warning(&format!("the tree has drifted: {}", drift.counted()));
                say::hint("`treekeeper diff` shows the drift and how to repair it");
            }
            Drift::Known(..) if !self.quiet => say::say("The tree is in sync."),
            Drift::Unknown(UnknownDrift::Failed(why) | UnknownDrift::Removed(why)) => {
                say::warning(&format!("the tree cannot be compared: {why}"))
            }
            Drift::Known(..) | Drift::Unknown(_) => {}
        }
    }
}

/// The maximum number of contested znodes that a warning names.
const CONTESTED_SHOWN_MAX: usize = 5;

fn contested(paths: &[String]) {
    if !paths.is_empty() {
        say::warning(&format!(
            "self-healing skips {} until the next commit, because the drift recurs after every heal",
            listed(paths, CONTESTED_SHOWN_MAX)
        ));
    }
}
