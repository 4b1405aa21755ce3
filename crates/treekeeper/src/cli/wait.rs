//! The options of `sync --wait`, and its output.

use std::time::Duration;

use clap::Args;
use treekeeper_app::promotion::wait::Wait;
use treekeeper_app::{Problem, duration};
use treekeeper_core::outcome::exit::Exit;
use treekeeper_core::report::Line;
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::conclusion::Conclusion;
use treekeeper_core::report::hint::{Invocation, Scope};
use treekeeper_model::Revision;
use treekeeper_sync::action::Action;
use treekeeper_sync::operation::{Failure, Outcome, Receipt, Timestamp};
use treekeeper_sync::remedies::Command;

use super::client::perform;
use super::global::Global;
use super::output::{JsonReceipt, print_performed, print_receipt};
use super::runtime::block_on;
use super::say;
use super::server::{Daemon, ServerArgs, WaitUntil, too_old};

/// The default timeout with `--server`, where the health period is not known in advance.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Whether a sync waits for its hosts and its health.
#[derive(Clone, Copy, Debug, Args)]
pub struct WaitArgs {
    /// Wait until the hosts have converged and the health period is over; exit with 9 if the deployment fails, 4 if
    /// the hosts do not converge in time, and 5 if the cluster is stopped
    #[arg(long, conflicts_with_all = ["dry_run", "no_wait"])]
    pub wait: bool,

    /// How long to wait [default: the health period plus 15m, or 1h with --server]
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = duration::parse)]
    wait_timeout: Option<Duration>,
}

impl WaitArgs {
    /// Repeats these options in the syncs that hints suggest.
    pub fn add_to(self, reader: &mut Invocation) {
        reader.add_switch(Scope::Sync, "--wait", self.wait);
        let timeout = self
            .wait_timeout
            .map(|timeout| format!("{}s", timeout.as_millis().div_ceil(1_000)));
        reader.add(Scope::Sync, "--wait-timeout", timeout);
    }

    /// Runs a sync, locally or through a daemon, and then waits for its commit.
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
        if let Some(daemon) = server.daemon(global)? {
            // The inner error means a 0.2.0 daemon, which queues the sync but cannot report its outcome.
            let entry = daemon
                .submit(action, reason, WaitUntil::Finished)?
                .map_err(|_| too_old())?;
            return daemon.print_action(&self.after_action(entry, &daemon)?);
        }

        let service = global.service()?;
        let performed = perform(global, service.clone(), action, reason)?;
        let synced = if performed.conclusion.exit == Exit::Done
            && let Some(receipt) = performed.receipt()
            && let Some(commit) = &receipt.revision
        {
            Some((receipt, commit.clone()))
        } else {
            None
        };

        // There is only one JSON reply, so after a successful sync it is printed with the result of the wait.
        let json = if synced.is_some() {
            JsonReceipt::Omit
        } else {
            JsonReceipt::Print
        };
        let exit = print_performed(global, &performed, json)?;
        let Some((receipt, commit)) = synced else {
            // Without a daemon, nothing else would notice the recovery after a rollback.
            if matches!(exit, Exit::Unhealthy | Exit::Refused)
                && let Ok(Some(ended)) =
                    block_on(async |cancel| service.await_recovery(self.wait_timeout, &cancel).await)
            {
                say::lines(&recovery(ended).lines);
            }
            return Ok(exit);
        };

        let ended = block_on(async |cancel| service.wait(commit, self.wait_timeout, &cancel).await)?;
        if global.json {
            print_receipt(global, with_result(receipt.clone(), &ended), Command::Sync)?;
        }
        if ended.exit != Exit::Done || !global.quiet {
            say::lines(&ended.lines);
        }
        Ok(ended.exit)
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
        let mut ended = block_on(async |cancel| Ok(wait.remotely(daemon.remote(), &cancel).await))?;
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
        let mut failure = Failure::new(text);
        failure.code = *code;
        receipt.outcome = if waited.exit == Exit::Unknown {
            Outcome::Unknown(failure)
        } else {
            Outcome::Failed(failure)
        };
    }
    receipt
}
