//! `plan`: shows the changes and the blockers of a sync, against the live tree, a snapshot or a merge base.

use std::path::{Path, PathBuf};

use clap::Args;
use treekeeper_app::authoring::review::{Review, ReviewRequest};
use treekeeper_app::authoring::worktree::Worktree;
use treekeeper_app::deploy::snapshot;
use treekeeper_app::service::{Answer, ClusterService, Format, Preview, Query, SyncPreview, View, fleet};
use treekeeper_app::settings::Settings;
use treekeeper_model::{Problem, phrase};
use treekeeper_plan::snapshot::Snapshot;
use treekeeper_report::Line;
use treekeeper_report::fleet_plan::FleetPlan;
use treekeeper_report::hint::Scope;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Overrides;

use crate::cli::client::{call, show_with};
use crate::cli::flags::OnDriftArgs;
use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Completed, Purpose};
use crate::cli::output::{self, PlanFormatArg};
use crate::cli::reply::print_ok;
use crate::cli::runtime::block_on;
use crate::cli::server::ServerArgs;
use crate::cli::stdout::{print_bytes, print_text};
use crate::cli::{hints, say};

const EXAMPLES: &str = "Examples:
  # Preview the next sync
  treekeeper plan
  # Include the edits that you have not committed
  treekeeper plan --worktree
  # Review a pull request in its clone, without a cluster
  treekeeper plan --base origin/main
  # Preview the sync in every cluster
  treekeeper plan --fleet
  # Also check that the server would accept the plan
  treekeeper plan --check
  # Save the plan for `treekeeper apply plan.json`
  treekeeper plan --out plan.json";

/// Preview the changes that a sync would make
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct PlanArgs {
    /// Save the plan to this file, for `treekeeper apply FILE`. Secrets are replaced by keyed hashes, but the key
    /// is in the file, so weak secrets can be guessed
    #[arg(long, value_name = "FILE", conflicts_with_all = ["against", "server"])]
    out: Option<PathBuf>,
    /// Check that the server would accept the plan, without writing or taking the lock; exit codes are the
    /// same as for `sync`. With --base, ask no server, and exit with 3 if the commit itself would be refused
    #[arg(long, conflicts_with = "against")]
    check: bool,
    /// Plan the commit in every cluster, and group identical plans
    #[arg(long, conflicts_with_all = ["out", "check", "worktree", "against", "full", "show_secrets"])]
    fleet: bool,

    /// Exit with 2 if anything would change
    #[arg(long)]
    exit_code: bool,
    /// Plan this commit, tag or branch instead of the newest commit of the branch
    #[arg(long, value_name = "REV")]
    revision: Option<String>,
    /// Plan the files on disk, including uncommitted changes but not ignored files
    #[arg(long, value_name = "DIR", num_args = 0..=1, default_missing_value = ".", conflicts_with_all = ["out", "revision", "server"])]
    worktree: Option<PathBuf>,
    /// Also delete top-level znodes that earlier commits defined but this commit does not
    #[arg(long)]
    prune_roots: bool,
    #[command(flatten)]
    on_drift: OnDriftArgs,
    /// Output format [default: text]
    #[arg(long, value_name = "FORMAT")]
    format: Option<PlanFormatArg>,
    /// Plan against a snapshot from `export --snapshot` (- for standard input), without connecting to ZooKeeper
    #[arg(long, value_name = "FILE", conflicts_with = "server")]
    against: Option<PathBuf>,
    /// Plan as if the merge base of REV and the commit were deployed, without connecting to ZooKeeper or Solr.
    /// Without --url, the commit is HEAD of the current clone
    #[arg(long, value_name = "REV", conflicts_with_all = ["out", "server", "against", "fleet"])]
    base: Option<String>,
    /// Show long values in full
    #[arg(long)]
    full: bool,
    /// Show secrets (on a terminal only)
    #[arg(long, conflicts_with = "against")]
    show_secrets: bool,
    #[command(flatten)]
    server: ServerArgs,
}

impl PlanArgs {
    /// Returns the global options and the revision with what the clone supplies for these clusters.
    fn in_clone(&self, global: &Global, clusters: Clusters<'_>) -> Result<Completed, Problem> {
        if let Some(directory) = &self.worktree {
            return Ok(Completed {
                global: in_clone::for_worktree(global, clusters, directory),
                revision: None,
            });
        }
        in_clone::with_revision(
            global,
            &self.server,
            clusters,
            Purpose::Plan,
            self.revision.as_deref(),
        )
    }
}

/// Prints the plan and returns 0, or 2 with `--exit-code` if anything would change.
///
/// With `--check`, returns the exit code that a sync would have.
pub fn run(global: &Global, options: &PlanArgs) -> Result<Exit, Problem> {
    let view = View {
        full: options.full,
        exit_code: options.exit_code,
        ..output::view(global, options.format)?
    };
    let overrides = Overrides {
        prune_roots: options.prune_roots,
        on_drift: options.on_drift.asked,
        ..Overrides::default()
    };
    let preview = SyncPreview {
        revision: options.revision.clone(),
        overrides,
        check: options.check,
        fetch: true,
        ..SyncPreview::default()
    };

    hints::add(|reader| {
        // The branch under review belongs in no command that could make the cluster follow it.
        reader.narrow("--branch", Scope::Plan);
        reader.add(Scope::Plan, "--revision", options.revision.as_ref());
    });
    if options.fleet {
        return plan_fleet(global, options, &preview, view);
    }
    if let Some(base) = &options.base {
        let mut answer = against_base(global, options, base, &preview)?;
        output::reveal(&mut answer, options.show_secrets);
        return output::print_answer(&answer, view);
    }

    let snapshot = options.against.as_deref();
    let snapshot = snapshot
        .map(|file| snapshot::read(file, std::io::stdin().lock()))
        .transpose()?;
    let clusters = snapshot
        .as_ref()
        .map_or(Clusters::Selected, |it| Clusters::Snapshot(&it.cluster));
    let Completed { global, revision } = options.in_clone(global, clusters)?;
    let global = &global;
    let preview = SyncPreview { revision, ..preview };

    // A plan that reads and writes no local files is an ordinary query, which a daemon can answer too.
    let has_files = options.out.is_some() || options.worktree.is_some() || options.against.is_some();
    if !has_files && (global.branch.is_none() || options.server.is_set()) {
        return show_with(
            global,
            &options.server,
            &Query::Plan(Preview::Sync(preview)),
            view,
            options.show_secrets,
        );
    }

    let (mut answer, is_saved) = with_local_files(global, options, snapshot.as_ref(), preview)?;
    if let Answer::Plan(plan, _) = &mut answer {
        plan.names_branch = global.branch.is_some();
        plan.is_saved = is_saved;
    }
    output::reveal(&mut answer, options.show_secrets);
    let exit = output::print_answer(&answer, view)?;
    match (&options.out, &answer) {
        (Some(_), _) if !is_saved => say::say("No plan was saved."),
        (Some(file), Answer::Plan(plan, _)) if !global.quiet => print_file(file, plan.blockers().is_empty()),
        _ => {}
    }
    Ok(exit)
}

/// Plans a pull request from git alone.
fn against_base(
    global: &Global,
    options: &PlanArgs,
    base: &str,
    preview: &SyncPreview,
) -> Result<Answer, Problem> {
    hints::add(|reader| reader.add(Scope::Plan, "--base", Some(base)));
    let named = options.revision.as_deref();
    let revision = named.map(|named| in_clone::checkout(global, Settings::git_url, named));
    let request = ReviewRequest {
        base,
        revision: revision.as_deref().or(global.branch.as_deref()),
        worktree: options.worktree.as_deref(),
        url: global.url.as_deref(),
    };
    let mut settings = global.settings_without_cluster()?;
    let review = Review::replace_repository(&mut settings, &request)?;
    let mut print_event = say::event_printer(global.quiet);
    ClusterService::plan_against_base(&settings, &review.commits, preview, &mut print_event)
}

/// Plans with a working tree or a snapshot, or saves the plan; also returns whether it was saved.
fn with_local_files(
    global: &Global,
    options: &PlanArgs,
    snapshot: Option<&Snapshot>,
    preview: SyncPreview,
) -> Result<(Answer, bool), Problem> {
    let mut settings = global.settings()?;
    // Plans are made from commits, so point the settings at a temporary repository with the working tree.
    let worktree = options.worktree.as_deref();
    let worktree = worktree
        .map(|directory| Worktree::replace_repository(&mut settings, directory))
        .transpose()?;

    let mut answer;
    let mut is_saved = false;
    if let Some(snapshot) = snapshot {
        answer = ClusterService::plan_against(
            settings,
            snapshot,
            &preview,
            &mut say::event_printer(global.quiet),
        )?;
    } else {
        // Health verdicts concern the commits of the branch, and do not apply to a working tree.
        let service = if worktree.is_some() {
            ClusterService::new(&settings)?.without_verdicts()
        } else {
            global.service()?
        };
        output::reveal_program_output(options.show_secrets);
        let query = Query::Plan(Preview::Sync(preview.clone()));
        answer = call(global, async |updates, cancel| {
            service.answer(&query, updates, cancel).await
        })?;
        if let Some(file) = &options.out {
            is_saved = service.save(&answer, &preview, file)?;
        }
    }

    if let (Some(worktree), Answer::Plan(plan, _)) = (worktree, &mut answer) {
        plan.name_directory(worktree.directory.to_string_lossy().into_owned());
    }
    Ok((answer, is_saved))
}

/// Prints the plans of all clusters; fails if any cluster has no plan.
fn plan_fleet(
    global: &Global,
    options: &PlanArgs,
    preview: &SyncPreview,
    view: View,
) -> Result<Exit, Problem> {
    if global.cluster().is_some() {
        return Err(Problem::usage("--fleet and --cluster cannot be combined"));
    }

    let Completed { global, revision } = options.in_clone(global, Clusters::All)?;
    let global = &global;
    let preview = &SyncPreview {
        revision,
        ..preview.clone()
    };
    let plan: FleetPlan = match options.server.daemon(global)? {
        Some(daemon) => {
            let encoded = serde_json::to_string(preview).unwrap_or_else(|_| unreachable!("it is plain JSON"));
            daemon.report("fleet/plan", &[("options", &encoded)])?
        }
        None => {
            let settings = global.fleet()?;
            block_on(async |cancel| fleet::plan(&settings, None, preview, None, &cancel).await)?
        }
    };

    match view.format {
        Format::Json => print_ok(&plan)?,
        Format::Markdown => print_bytes(plan.markdown().as_bytes())?,
        Format::Text | Format::Nagios => print_text(&plan.text())?,
    }
    Ok(match (plan.is_complete(), options.exit_code && plan.differs()) {
        (false, _) => Exit::Error,
        (_, true) => Exit::Differences,
        _ => Exit::Done,
    })
}

/// Reports where the plan was saved, and whether it can be applied.
fn print_file(file: &Path, may_be_applied: bool) {
    let file = file.display();
    say::line(&Line::Note(if may_be_applied {
        phrase!(
            "Saved: `treekeeper apply {}` applies exactly this plan, unless the cluster changes first.",
            file
        )
    } else {
        phrase!(
            "Saved, but `treekeeper apply {}` is currently blocked for the same reasons as a sync.",
            file
        )
    }));
}
