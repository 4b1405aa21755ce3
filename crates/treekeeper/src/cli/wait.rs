//! The wait of `sync` and `apply` for the verdict, with its options and its output.

use std::time::Duration;

use clap::Args;
use treekeeper_app::promotion::wait::Wait;
use treekeeper_app::service::{ActionResult, ClusterService, check_action};
use treekeeper_config::duration;
use treekeeper_model::{Failure, Problem, Revision};
use treekeeper_report::Line;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::hint::{Invocation, Scope};
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;
use treekeeper_sync::operation::{Outcome, Receipt, Timestamp, Watcher};
use treekeeper_sync::remedies::Command;

use super::client::perform;
use super::global::Global;
use super::output::{JsonReceipt, print_performed, print_receipt};
use super::runtime::block_on;
use super::say;
use super::server::{Daemon, ServerArgs, WaitUntil};

/// The default timeout with `--server`, where the health period is not known in advance.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Whether a sync waits for its hosts and its health.
#[derive(Clone, Copy, Debug, Args)]
pub struct WaitArgs {
    /// Wait until the hosts have converged and the health period is over; exit with 9 if the deployment fails, 4 if
    /// the hosts do not converge in time, and 5 if the cluster is stopped [default with [health] and no daemon]
    #[arg(long, conflicts_with = "no_wait")]
    wait: bool,

    /// How long to wait; implies --wait [default: the health period plus 15m, or 1h with --server]
    #[arg(long, value_name = "DURATION", conflicts_with = "no_wait", value_parser = duration::parse)]
    wait_timeout: Option<Duration>,

    /// Do not wait for the health check; with --server, return once the sync is queued
    #[arg(long)]
    no_wait: bool,
}

impl WaitArgs {
    /// Repeats these options in the commands that hints suggest.
    pub fn add_to(self, reader: &mut Invocation, scope: Scope) {
        reader.add_switch(scope, "--wait", self.wait);
        let timeout = self
            .wait_timeout
            .map(|timeout| format!("{}s", timeout.as_millis().div_ceil(1_000)));
        reader.add(scope, "--wait-timeout", timeout);
    }

    /// Runs a sync, locally or through a daemon, and then waits for its commit if that is due.
    ///
    /// # Errors
    /// The errors of the sync.
    pub fn run(
        self,
        global: &Global,
        server: &ServerArgs,
        action: Action,
        reason: Option<String>,
    ) -> Result<Exit, Problem> {
        check_action(&action)?;
        let Some(daemon) = server.daemon(global)? else {
            let service = global.service()?;
            let performed = perform(global, service.clone(), action, reason)?;
            return self.conclude(global, &service, &performed, Command::Sync);
        };

        if self.no_wait {
            return daemon.run(action, reason, WaitUntil::Accepted);
        }
        if !self.is_requested() {
            return daemon.run(action, reason, WaitUntil::Finished);
        }
        let entry = daemon.submit(action, reason, WaitUntil::Finished)?;
        daemon.print_action(&self.after_action(entry, &daemon)?)
    }

    /// Prints the result of a local sync or `apply`, and waits for its verdict if that is due.
    ///
    /// # Errors
    /// Fails if the output cannot be written, or the settings cannot be used.
    pub fn conclude(
        self,
        global: &Global,
        service: &ClusterService,
        performed: &ActionResult,
        command: Command,
    ) -> Result<Exit, Problem> {
        let watcher = performed.receipt().and_then(|receipt| receipt.watcher);
        if self.no_wait || !(watcher == Some(Watcher::Command) || self.is_requested()) {
            let exit = print_performed(global, performed, JsonReceipt::Print)?;
            if let Some(watcher) = watcher
                && exit == Exit::Done
                && !global.quiet
            {
                let note = match watcher {
                    Watcher::Command => "The commit has no verdict until a sync or a daemon watches it.",
                    Watcher::Daemon => {
                        "The commit has no verdict yet: the daemon gives it. To wait for it, add `--wait`."
                    }
                };
                say::lines(&[Line::Note(note.into())]);
            }
            return Ok(exit);
        }

        let synced = performed
            .receipt()
            .filter(|_| performed.conclusion.exit == Exit::Done);
        let Some((receipt, commit)) = synced.and_then(|it| Some((it, it.revision.clone()?))) else {
            let exit = print_performed(global, performed, JsonReceipt::Print)?;
            return Ok(self.watch_deployed(service, exit));
        };

        // There is only one JSON reply, so it is printed with the result of the wait.
        print_performed(global, performed, JsonReceipt::Omit)?;
        if !self.is_requested() && !global.quiet {
            say::lines(&[Line::Note(
                format!("Waiting for the verdict on {commit:.12}.").into(),
            )]);
        }
        let ended = block_on(async |cancel| service.wait(commit, self.wait_timeout, &cancel).await)?;
        if global.json {
            print_receipt(global, with_result(receipt.clone(), &ended), command)?;
        }
        if ended.exit != Exit::Done || !global.quiet {
            say::lines(&ended.lines);
        }
        Ok(ended.exit)
    }

    fn is_requested(self) -> bool {
        self.wait || self.wait_timeout.is_some()
    }

    /// Continues the watch after a sync that has ended with `exit`, and returns the command's exit code.
    fn watch_deployed(self, service: &ClusterService, exit: Exit) -> Exit {
        // Without a daemon, nothing else would notice the recovery after a rollback.
        if matches!(exit, Exit::Unhealthy | Exit::Refused)
            && let Ok(Some(ended)) =
                block_on(async |cancel| service.await_recovery(self.wait_timeout, &cancel).await)
        {
            say::lines(&recovery(ended).lines);
        }

        // A pause holds new commits, and not the verdict on the deployed one.
        if exit == Exit::Paused
            && let Ok(Some(ended)) =
                block_on(async |cancel| service.await_deployed(self.wait_timeout, &cancel).await)
            && matches!(ended.exit, Exit::Done | Exit::Unhealthy)
        {
            say::lines(&ended.lines);
            if ended.exit == Exit::Unhealthy {
                return Exit::Unhealthy;
            }
        }
        exit
    }

    /// Waits after a daemon's sync, and returns its entry with the result of the wait added.
    ///
    /// # Errors
    /// The system provides no threads.
    fn after_action(self, entry: AuditEntry, daemon: &Daemon) -> Result<AuditEntry, Problem> {
        let has_failed = entry.exit_code == Some(Exit::Unhealthy as u8);
        if entry.exit_code != Some(Exit::Done as u8) && !has_failed {
            return Ok(entry);
        }
        let Some(commit) = entry.commit.as_deref().and_then(Revision::parse) else {
            return Ok(entry);
        };

        let wait = Wait {
            commit,
            timeout: self.wait_timeout.unwrap_or(REMOTE_TIMEOUT),
        };
        let mut ended = block_on(async |cancel| Ok(wait.remotely(&daemon.remote, &cancel).await))?;
        if has_failed {
            ended = recovery(ended);
        }
        ended.lines.splice(..0, entry.lines());
        ended.commit = Some(wait.commit);
        Ok(entry.concluded(&ended, Timestamp::now()))
    }
}

/// Returns what a wait adds to a sync that has reported its own failure.
fn recovery(mut waited: Conclusion) -> Conclusion {
    waited
        .lines
        .retain(|line| matches!(line, Line::Note(_) | Line::Warning(_)));
    waited.exit = Exit::Unhealthy;
    waited
}

/// Returns the receipt for JSON output, in which a failed wait becomes the outcome.
fn with_result(mut receipt: Receipt, waited: &Conclusion) -> Receipt {
    if let Some(Line::Problem { code, text, .. }) = waited.lines.first() {
        let mut failure = Failure::of_phrase(text.clone());
        failure.code = *code;
        receipt.outcome = if waited.exit == Exit::Unknown {
            Outcome::Unknown(failure)
        } else {
            Outcome::Failed(failure)
        };
    }
    receipt
}
