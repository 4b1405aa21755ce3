//! `sync`: makes the live tree match the newest commit.

use clap::Args;
use treekeeper_core::model::order::What;
use treekeeper_core::model::{Grants, Intent, OnDrift};
use treekeeper_core::operation::{Mode, Outcome};
use treekeeper_core::report::{Command, summary};

use crate::app::request::SyncRequest;
use crate::app::znode_path::managed_root;
use crate::app::{Problem, sync};
use crate::cli::exit::Exit;
use crate::cli::global::Global;
use crate::cli::lock_wait::LockWait;
use crate::cli::on_drift::OnDriftArgs;
use crate::cli::operate::{operate, syncer};
use crate::cli::plan_view::{PlanFormatArg, View};
use crate::cli::server::ServerArgs;
use crate::cli::{ending, say};
use crate::zk::SessionOptions;

/// Deploy the newest commit: make the live tree equal to its files, then set the version of /hosts
#[derive(Debug, Args)]
#[command(mut_arg("on_drift", |it| it.conflicts_with("server")))]
pub struct SyncArgs {
    /// Show the plan and change nothing
    #[arg(short, long, conflicts_with = "server")]
    dry_run: bool,
    /// Ask the server whether it would accept the plan, with transactions that cannot be applied; the lock is
    /// not taken
    // clap does not ask for --dry-run where --server rules it out, so that these two name --server as well.
    #[arg(long, requires = "dry_run", conflicts_with = "server")]
    check: bool,
    /// How to show the plan of a dry run [default: text]
    #[arg(long, value_name = "FORMAT", requires = "dry_run", conflicts_with = "server")]
    format: Option<PlanFormatArg>,
    /// Override ALL STOP and hosts that have not converged; never overrides the lock, the delete budget or
    /// history
    #[arg(short, long)]
    force: bool,
    /// Repair drift: also plan when the version is equal already
    #[arg(long, conflicts_with = "server")]
    repair: bool,
    /// Overwrite drift without backing it up; with --server, for admins only
    #[arg(long)]
    no_backup: bool,
    /// Sync this commit, tag or branch instead of the branch's tip
    #[arg(long, value_name = "REV", conflicts_with = "server")]
    revision: Option<String>,
    #[command(flatten)]
    on_drift: OnDriftArgs,
    #[command(flatten)]
    lock_wait: LockWait,
    /// Allow the plan to delete up to N znodes, and to remove as many properties, this once
    #[arg(long, value_name = "N", conflicts_with = "server")]
    allow_delete: Option<usize>,
    /// Let the first sync of this top-level znode delete what no tree file names; repeatable
    #[arg(long, value_name = "/ROOT", conflicts_with = "server")]
    take_over: Vec<String>,
    /// Allow a commit that does not descend from the deployed one, this once
    #[arg(long, conflicts_with = "server")]
    allow_rewind: bool,
    /// Take over a tree that was managed with another repository, --path, --overlay or lock style
    #[arg(long, conflicts_with = "server")]
    adopt: bool,
    /// Delete top-level znodes that earlier commits defined and this one doesn't
    #[arg(long, conflicts_with = "server")]
    prune_roots: bool,
    /// Show secrets in the plan of a dry run (on a terminal only)
    #[arg(long, hide = true)]
    show_secrets: bool,
    #[command(flatten)]
    server: ServerArgs,
}

/// Runs a sync and returns its exit code.
pub fn run(global: &Global, options: &SyncArgs) -> Result<Exit, Problem> {
    if let Some(daemon) = options.server.daemon(global)? {
        let (force, no_backup) = (options.force, options.no_backup);
        return daemon.order(&What::Sync { force, no_backup }, None);
    }
    let request = request(options)?;
    let settings = global.settings()?;
    let connection = SessionOptions {
        insists_on_hosts: options.adopt,
        ..settings.connection()?
    };
    let mode = if options.dry_run {
        Mode::DryRun
    } else {
        Mode::Apply
    };
    let view = View::asked(global.json, options.format, options.show_secrets, Command::Sync)?;
    let repository = settings.repository()?;
    let syncer = syncer(&settings, connection, options.lock_wait)?;
    let mut print_event = say::event_printer(global.quiet);
    let job = sync::sync(&syncer, &repository, &request, mode);
    let receipt = operate(&syncer, job, global.quiet, &mut print_event)?;
    if !view.is_text() || (options.dry_run && receipt.plan.is_some()) {
        view.print(&receipt, &settings.redaction())?;
    }
    let exit = ending::report(&receipt, settings.secret_names(), Command::Sync);
    if !global.quiet {
        say::lines(&summary::changes(&receipt, global.changes_shown_max()));
        say::lines(&summary::lines(&receipt, "Synced"));
        if options.prune_roots && !options.repair && matches!(receipt.outcome, Outcome::InSync) {
            say::hint("an equal version is not synced again, so nothing was pruned: add `--repair`");
        }
    }
    let refused = ending::print_check(&receipt, !view.is_text(), Command::Sync)?;
    if !receipt.outcome.is_success() {
        return Ok(exit);
    }
    Ok(refused.unwrap_or_else(|| {
        ending::print_late_signal();
        exit
    }))
}

fn request(options: &SyncArgs) -> Result<SyncRequest, Problem> {
    let on_drift = options.on_drift.asked();
    if options.repair && on_drift.is_some_and(|asked| asked != OnDrift::Overwrite) {
        return Err(Problem::usage(
            "--repair overwrites drift, so --on-drift can only be `overwrite`",
        ));
    }
    Ok(SyncRequest {
        intent: match options.repair {
            true => Intent::Repair,
            false => Intent::Deploy,
        },
        grants: Grants {
            force: options.force,
            adopt: options.adopt,
            rewind: options.allow_rewind,
            prune_roots: options.prune_roots,
            allow_delete: options.allow_delete,
        },
        take_over: options
            .take_over
            .iter()
            .map(|root| managed_root(root))
            .collect::<Result<_, _>>()?,
        revision: options.revision.clone(),
        check: options.check,
        on_drift,
        held: Vec::new(),
        no_backup: options.no_backup,
    })
}
