//! `sync`: makes the live tree match the newest commit.

use clap::Args;
use treekeeper_app::service::{Preview, Query, SyncPreview};
use treekeeper_model::Problem;
use treekeeper_model::code::Code;
use treekeeper_report::hint::Scope;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, Deployer, SyncBody};

use crate::cli::action::Reason;
use crate::cli::client::{no_secrets_from_a_daemon, show_with};
use crate::cli::global::Global;
use crate::cli::hints;
use crate::cli::in_clone::{self, Clusters, Purpose};
use crate::cli::output::{self, PlanFormatArg};
use crate::cli::overrides::{OverrideArgs, TakesOverrides};
use crate::cli::server::ServerArgs;
use crate::cli::wait::WaitArgs;

/// Deploy the newest commit to the cluster
///
/// With --server, the leader runs the sync; --revision and all overrides then require the admin role.
#[derive(Debug, Args)]
pub struct SyncArgs {
    /// Show the plan without applying it
    #[arg(short, long, conflicts_with_all = ["wait", "wait_timeout"])]
    dry_run: bool,
    /// Check that the server would accept the plan, without writing or taking the lock
    #[arg(long, requires = "dry_run")]
    check: bool,
    /// Output format of a dry run [default: text]
    #[arg(long, value_name = "FORMAT", requires = "dry_run")]
    format: Option<PlanFormatArg>,
    /// Sync this commit, tag or branch instead of the newest commit of the branch
    #[arg(long, value_name = "REV")]
    revision: Option<String>,
    #[command(flatten)]
    flags: OverrideArgs<SyncArgs>,
    /// Show secrets in the plan of a dry run, and the output of commands that saw decrypted data (on a terminal only)
    #[arg(long)]
    show_secrets: bool,
    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    why: Reason,
    #[command(flatten)]
    server: ServerArgs,
}

impl TakesOverrides for SyncArgs {
    const COMMAND: Deployer = Deployer::Sync;
}

/// Runs a sync and returns its exit code.
pub fn run(global: &Global, options: &SyncArgs) -> Result<Exit, Problem> {
    let revision = options.revision.clone();
    let overrides = options.flags.overrides.clone();
    let server = &options.server;
    // A hint that suggests another `sync` repeats the user's `--reason` and wait options.
    hints::add(|reader| {
        reader.add(Scope::Sync, "--reason", options.why.reason.as_ref());
        options.wait.add_to(reader, Scope::Sync);
        // The clone of a CI job has no branch, so its next command must name the commit too.
        reader.add(Scope::Sync, "--revision", revision.as_ref());
        reader.add(Scope::Plan, "--revision", revision.as_ref());
    });

    let purpose = if options.dry_run {
        Purpose::Plan
    } else {
        Purpose::Sync
    };
    let completed =
        in_clone::with_revision(global, server, Clusters::Selected, purpose, revision.as_deref())?;
    let global = &completed.global;
    let revision = completed.revision;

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
    let sync = |global| {
        options
            .wait
            .run(global, server, action.clone(), options.why.reason.clone())
    };
    match sync(global) {
        Err(problem) if problem.code() == Some(Code::OTHER_MEANING) && global.lacks_recorded => {
            sync(&in_clone::with_recorded_settings(global))
        }
        exit => exit,
    }
}
