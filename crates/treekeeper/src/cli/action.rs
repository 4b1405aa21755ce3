//! The options that all actions share, and the call that runs an action locally or through a daemon.

use clap::Args;
use treekeeper_app::service::check_action;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use super::client::perform;
use super::global::Global;
use super::output::{JsonReceipt, print_performed};
use super::server::{ServerArgs, WaitUntil};

/// Why an action is taken.
#[derive(Clone, Debug, Args)]
pub struct Reason {
    /// Reason to record in the audit log
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
}

/// The options of every action that a daemon can run.
#[derive(Clone, Debug, Args)]
pub struct ActionArgs {
    #[command(flatten)]
    pub why: Reason,
    /// With --server: return once the action is queued, instead of waiting for its outcome
    #[arg(long)]
    no_wait: bool,
}

impl ActionArgs {
    /// Returns whether the command waits for the outcome.
    ///
    /// # Errors
    /// `--no-wait` without a daemon.
    pub fn waits(&self, server: &ServerArgs) -> Result<bool, Problem> {
        if self.no_wait && !server.is_set() {
            return Err(Problem::usage("--no-wait requires --server"));
        }
        Ok(!self.no_wait)
    }

    /// Runs an action locally or through a daemon, prints its outcome, and returns the exit code.
    ///
    /// # Errors
    /// The errors of the action; a daemon that does not answer.
    pub fn run(&self, global: &Global, server: &ServerArgs, action: Action) -> Result<Exit, Problem> {
        check_action(&action)?;
        let reason = self.why.reason.clone();
        let until = if self.waits(server)? {
            WaitUntil::Finished
        } else {
            WaitUntil::Accepted
        };
        match server.daemon(global)? {
            Some(daemon) => daemon.run(action, reason, until),
            None => print_performed(
                global,
                &perform(global, global.service()?, action, reason)?,
                JsonReceipt::Print,
            ),
        }
    }
}
