//! `diff`: how the live tree differs from the deployed commit.
//!
//! It plans that commit again, with the same function as `plan`, `status` and `sync`.

use clap::Args;
use treekeeper_core::operation::Outcome;
use treekeeper_core::report::Command;
use treekeeper_core::report::exit::Exit;

use crate::app::session::on_session;
use crate::app::znode_path::znode_path;
use crate::app::{Problem, status, sync};
use crate::cli::global::Global;
use crate::cli::lock_wait::LockWait;
use crate::cli::operate::{operate, syncer};
use crate::cli::plan_view::{PlanFormatArg, View};
use crate::cli::runtime::block_on;
use crate::cli::server::ServerArgs;
use crate::cli::{ending, say};

/// Show drift: how the live tree differs from git
///
/// The output is the plan that would repair it: + is missing from ZooKeeper, ~ was changed, - is not in git.
#[derive(Debug, Args)]
pub struct DiffArgs {
    /// Compare only this subtree
    // The global `--path` already has the id `path`.
    #[arg(
        id = "subtree",
        value_name = "PATH",
        default_value = "/",
        conflicts_with = "server"
    )]
    path: String,
    /// Exit with 2 if anything differs
    #[arg(long)]
    exit_code: bool,
    /// Output format [default: text]
    #[arg(long, value_name = "FORMAT", conflicts_with = "server")]
    format: Option<PlanFormatArg>,
    /// Show long values in full
    #[arg(long, conflicts_with = "server")]
    full: bool,
    /// Show secrets (on a terminal only)
    #[arg(long, conflicts_with = "server")]
    show_secrets: bool,
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints the drift and returns 0, or 2 with `--exit-code` if there is any.
pub fn run(global: &Global, options: &DiffArgs) -> Result<Exit, Problem> {
    if let Some(daemon) = options.server.daemon(global)? {
        let differs = daemon.print_plan("drift", &[])?.differs();
        return Ok(match options.exit_code && differs {
            true => Exit::Differences,
            false => Exit::Done,
        });
    }
    let settings = global.settings()?;
    let connection = settings.connection()?.for_reading();
    let view = View::asked(global.json, options.format, options.show_secrets, Command::Plan)?;
    let path = znode_path(&options.path)?;
    let within = (!path.is_root()).then(|| path.clone());
    let compared = block_on(on_session(&connection, async |session| {
        status::deployed(session).await
    }))?;
    let repository = settings.repository()?;
    let syncer = syncer(&settings, connection, LockWait::default())?;
    let mut print_event = say::event_printer(global.quiet);
    let job = sync::drift(&syncer, &repository, &compared, within.clone());
    let deployed = compared.revision;
    let receipt = operate(&syncer, job, global.quiet, &mut print_event)?;
    let redaction = settings.redaction();
    if !matches!(receipt.outcome, Outcome::Planned) {
        if !view.is_text() {
            view.print(&receipt, &redaction)?;
        }
        return Ok(ending::report(&receipt, settings.secret_names(), Command::Plan));
    }
    let plan = receipt.plan.clone().unwrap_or_default();
    if let Some(within) = within.filter(|_| plan.managed == 0 && !plan.has_differences()) {
        return Err(status::unmanaged(&within, deployed.as_str()));
    }
    let view = View {
        is_drift: true,
        full: options.full,
        ..view
    };
    view.print(&receipt, &redaction)?;
    if !plan.is_empty() && !global.quiet {
        say::hint(&format!(
            "these changes would revert the live tree to {deployed:.12}; apply them with \
             `treekeeper sync --repair --revision {deployed:.12}`"
        ));
    }
    Ok(if options.exit_code && plan.has_differences() {
        Exit::Differences
    } else {
        Exit::Done
    })
}
