//! `sync`: makes the live tree match the newest commit.

use clap::Args;
use treekeeper_core::action::{Action, Overrides, SyncBody};
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::hint::Scope;

use crate::app::Problem;
use crate::app::service::{Preview, Query, SyncPreview};
use crate::cli::action::ActionArgs;
use crate::cli::client::{no_secrets_from_a_daemon, show_with};
use crate::cli::flags::{LockWait, OnDriftArgs};
use crate::cli::global::Global;
use crate::cli::hints;
use crate::cli::output::{self, PlanFormatArg};
use crate::cli::server::ServerArgs;
use crate::cli::wait::WaitArgs;

/// Deploy the newest commit to the cluster
///
/// With --server, the leader runs the sync; --revision and all overrides then require the admin role.
#[derive(Debug, Args)]
pub struct SyncArgs {
    /// Show the plan without applying it
    #[arg(short, long)]
    dry_run: bool,
    /// Check that the server would accept the plan, without writing or taking the lock
    #[arg(long, requires = "dry_run")]
    check: bool,
    /// Output format of a dry run [default: text]
    #[arg(long, value_name = "FORMAT", requires = "dry_run")]
    format: Option<PlanFormatArg>,
    /// Override ALL STOP, unconverged hosts and an earlier failure of the commit; never the lock, the delete limit or the history check
    #[arg(short, long)]
    force: bool,
    /// Repair drift, even if the commit is already deployed
    #[arg(long)]
    repair: bool,
    /// Overwrite drift without backing it up
    #[arg(long)]
    no_backup: bool,
    /// Sync this commit, tag or branch instead of the newest commit of the branch
    #[arg(long, value_name = "REV")]
    revision: Option<String>,
    #[command(flatten)]
    on_drift: OnDriftArgs,
    /// Let git win at this znode, after backing up its drift; repeatable
    #[arg(long, value_name = "PATH")]
    overwrite: Vec<String>,
    #[command(flatten)]
    lock_wait: LockWait,
    /// Allow this plan to delete up to N znodes and remove up to N properties
    #[arg(long, value_name = "N")]
    allow_delete: Option<usize>,
    /// Let the first sync of this top-level znode delete descendants that are not in git; repeatable
    #[arg(long, value_name = "/ROOT")]
    take_over: Vec<String>,
    /// Allow a commit that does not descend from the deployed one
    #[arg(long)]
    allow_rewind: bool,
    /// Take over a tree that was managed with another repository, --path, --overlay or lock style
    #[arg(long)]
    adopt: bool,
    /// Delete top-level znodes that earlier commits defined and this one does not
    #[arg(long)]
    prune_roots: bool,
    /// Allow deleting this Solr configset, its solrconfig.xml or its schema while a collection uses it; repeatable
    #[arg(long, value_name = "NAME")]
    remove_configset: Vec<String>,
    /// Deploy a schema that breaks the indexes of this Solr configset, which you then rebuild; repeatable
    #[arg(long, value_name = "CONFIGSET")]
    allow_reindex: Vec<String>,
    /// First give up the owed reloads and required commands, and clear failed ones from the status
    #[arg(long, conflicts_with = "dry_run")]
    drop_reload: bool,
    /// Deploy to a cluster of a stage with a configuration that lacks the stage; with --adopt, take it out of the stage
    #[arg(long)]
    outside_stages: bool,
    /// Show secrets in the plan of a dry run, and the output of commands that saw decrypted data (on a terminal only)
    #[arg(long)]
    show_secrets: bool,
    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    action: ActionArgs,
    #[command(flatten)]
    server: ServerArgs,
}

/// Runs a sync and returns its exit code.
pub fn run(global: &Global, options: &SyncArgs) -> Result<Exit, Problem> {
    let revision = options.revision.clone();
    let overrides = overrides(options);
    let server = &options.server;
    // A hint that suggests another `sync` repeats the user's `--reason` and wait options.
    hints::add(|reader| {
        reader.add(
            Scope::Command("sync"),
            "--reason",
            options.action.why.reason.as_ref(),
        );
        options.wait.add_to(reader);
    });

    if options.dry_run {
        let preview = SyncPreview {
            revision,
            overrides,
            is_dry_run: true,
            check: options.check,
            fetch: true,
            ..SyncPreview::default()
        };
        let view = output::view(global, options.format)?;
        return show_with(
            global,
            server,
            &Query::Plan(Preview::Sync(preview)),
            view,
            options.show_secrets,
        );
    }

    if options.show_secrets && server.is_set() {
        return Err(no_secrets_from_a_daemon());
    }
    // The output of programs that saw decrypted data is shown only with `--show-secrets` on a terminal.
    output::reveal_program_output(options.show_secrets);

    let action = Action::Sync(SyncBody {
        // This field would restrict the sync to a commit that was reviewed beforehand.
        commit: None,
        revision,
        overrides,
    });
    if options.wait.wait {
        return options
            .wait
            .run(global, server, action, options.action.why.reason.clone());
    }
    options.action.run(global, server, action)
}

fn overrides(options: &SyncArgs) -> Overrides {
    Overrides {
        force: options.force,
        no_backup: options.no_backup,
        allow_delete: options.allow_delete,
        take_over: options.take_over.clone(),
        allow_rewind: options.allow_rewind,
        adopt: options.adopt,
        allow_reindex: options.allow_reindex.clone(),
        remove_configset: options.remove_configset.clone(),
        prune_roots: options.prune_roots,
        repair: options.repair,
        on_drift: options.on_drift.asked,
        overwrite: options.overwrite.clone(),
        drop_reload: options.drop_reload,
        outside_stages: options.outside_stages,
        lock_wait_ms: options.lock_wait.milliseconds(),
    }
}
