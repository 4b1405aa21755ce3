//! The options of `sync --wait`, and its output.

use std::time::Duration;

use clap::Args;
use treekeeper_core::model::Revision;
use treekeeper_core::operation::{Failure, Outcome, Receipt, Timestamp};
use treekeeper_core::report::Line;
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::conclusion::Conclusion;
use treekeeper_core::report::exit::Exit;

use super::runtime::block_on;
use super::server::Daemon;
use crate::app::repository::Repository;
use crate::app::settings::Settings;
use crate::app::syncer::Syncer;
use crate::app::wait::{GRACE, Wait};
use crate::app::{Problem, duration};

/// A daemon's health period is not known in advance.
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
    /// Waits after a successful sync, if that was asked for.
    ///
    /// # Errors
    /// A health check that cannot be used.
    pub fn after(
        self,
        receipt: &Receipt,
        settings: &Settings,
        (syncer, repository): (&Syncer, &Repository),
    ) -> Result<Option<Conclusion>, Problem> {
        let Some(commit) = receipt
            .revision
            .clone()
            .filter(|_| self.wait && receipt.outcome.is_success())
        else {
            return Ok(None);
        };
        let check = settings.health()?;
        let period = check.as_ref().map(|check| check.rules.period).unwrap_or_default();
        let wait = Wait {
            commit,
            timeout: self.wait_timeout.unwrap_or(period + GRACE),
        };
        block_on(async |cancel| Ok(Some(wait.here(syncer, repository, check.as_ref(), &cancel).await)))
    }

    /// Waits after a daemon's sync, and returns its entry with the result of the wait added.
    ///
    /// # Errors
    /// The system provides no threads.
    pub fn after_action(self, entry: AuditEntry, daemon: &Daemon) -> Result<AuditEntry, Problem> {
        let is_done = entry.exit_code == Some(Exit::Done as u8);
        let Some(commit) = entry
            .commit
            .as_deref()
            .and_then(Revision::parse)
            .filter(|_| is_done)
        else {
            return Ok(entry);
        };
        let wait = Wait {
            commit,
            timeout: self.wait_timeout.unwrap_or(REMOTE_TIMEOUT),
        };
        let mut ended = block_on(async |cancel| Ok(wait.remotely(daemon.remote(), &cancel).await))?;
        ended.lines.splice(..0, entry.lines());
        ended.commit.clone_from(&entry.commit);
        Ok(entry.concluded(&ended, Timestamp::now()))
    }
}

/// Returns the receipt that programs get: a failed wait is its outcome.
pub fn with_result(mut receipt: Receipt, waited: &Conclusion) -> Receipt {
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
