//! `fleet`: every stage and cluster, or the progress of one commit through them.

use std::time::Duration;

use clap::Args;
use tokio_util::sync::CancellationToken;
use treekeeper_app::promotion::wait::for_stage;
use treekeeper_app::remote::parsed;
use treekeeper_app::service::fleet;
use treekeeper_config::duration;
use treekeeper_model::{Problem, Revision, listed, printable, quoted};
use treekeeper_report::fleet::FleetReport;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Completed, Purpose};
use crate::cli::reply::print_ok;
use crate::cli::runtime::block_on;
use crate::cli::server::ServerArgs;
use crate::cli::stdout::{print_folded, print_reply};
use crate::cli::{hints, say};

const EXAMPLES: &str = "Examples:
  # Show where a commit is
  treekeeper fleet --commit 2815226f0bab
  # Wait until the newest commit has passed prod
  treekeeper fleet --commit main --wait prod";

const WAIT_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Show the status of every cluster and stage
///
/// Without --server, this command fetches the branch and reads each cluster.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct FleetArgs {
    /// Show the progress of this commit, tag or branch in each stage instead
    #[arg(long, value_name = "REV")]
    commit: Option<String>,
    /// Wait until the commit has passed this stage; exit with 9 if it fails or is rejected, 5 if a stop
    /// blocks it, 4 if hosts do not converge in time, and 8 if it has no verdict
    #[arg(long, value_name = "STAGE", requires = "commit")]
    wait: Option<String>,
    /// How long to wait [default: 1h]
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = duration::parse)]
    wait_timeout: Option<Duration>,
    /// Exit with 5 if a cluster is stopped, 8 if its status or verdict is unknown, 2 if it is behind,
    /// drifted or unhealthy, and 4 if its hosts have not converged
    #[arg(long, conflicts_with = "commit")]
    exit_code: bool,
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints the state of the fleet, or the progress of one commit.
pub fn run(global: &Global, options: &FleetArgs) -> Result<Exit, Problem> {
    let named = options.commit.as_deref();
    let purpose = if options.wait.is_some() {
        Purpose::Wait
    } else {
        Purpose::Report
    };
    let Completed { global, revision } =
        in_clone::with_revision(global, &options.server, Clusters::All, purpose, named)?;
    let global = &global;
    if let Some(revision) = &revision {
        return follow(global, options, revision);
    }

    let mut report: FleetReport = match options.server.daemon(global)? {
        Some(daemon) => daemon.report("fleet", &[])?,
        None => {
            let settings = global.fleet()?;
            block_on(async |cancel| fleet::report(&settings, &cancel).await)?
        }
    };

    report.complete(&hints::reader());
    report
        .problems
        .iter()
        .for_each(|problem| say::warning(&printable(problem)));
    if global.json {
        print_ok(&report)?
    } else {
        print_folded(&report.text(&hints::reader()))?
    }
    Ok(if options.exit_code {
        report.exit()
    } else {
        Exit::Done
    })
}

/// Prints the progress of a commit, after waiting for it if requested.
fn follow(global: &Global, options: &FleetArgs, revision: &str) -> Result<Exit, Problem> {
    // `Err` is no failure here: it holds the settings for reading the clusters without a daemon.
    let source = match options.server.daemon(global)? {
        Some(daemon) => Ok(daemon),
        None => Err(global.fleet()?),
    };
    let read_progress = async |revision: &str, cancel: &CancellationToken| match &source {
        Ok(daemon) => {
            let parameters = [("revision", revision)];
            let answer = cancel.run_until_cancelled(daemon.remote.read_with("fleet/commit", &parameters));
            parsed(answer.await.ok_or_else(|| Problem::error("interrupted"))??)
        }
        Err(settings) => fleet::progress(settings, revision, cancel).await,
    };

    let (progress, ended) = block_on(async |cancel| {
        let first = read_progress(revision, &cancel).await?;
        let Some(stage) = &options.wait else {
            return Ok((first, None));
        };
        let names: Vec<&str> = first.stages.iter().map(|it| &it.name[..]).collect();
        if !names.contains(&&stage[..]) {
            let hint = format!("the stages are {}", printable(&listed(&names, 10)));
            return Err(Problem::usage(format!("unknown stage {}", quoted(stage))).with_hint(hint));
        }

        // Follow the resolved commit, because a branch can move during the wait.
        let poll = async |commit: &Revision| read_progress(commit.as_str(), &cancel).await;
        let (last, ended) = for_stage(
            first,
            stage,
            options.wait_timeout.unwrap_or(WAIT_TIMEOUT),
            poll,
            &cancel,
        )
        .await;
        Ok((last, Some(ended)))
    })?;

    let exit = ended.as_ref().map_or(Exit::Done, |it| it.exit);
    if global.json {
        print_reply(
            &progress.reply(ended.as_ref()),
            ended.as_ref().map_or(&[], |ended| &ended.lines),
        )?;
    } else {
        print_folded(&progress.text(&hints::reader()))?;
    }
    if let Some(ended) = ended
        && (exit != Exit::Done || !global.quiet)
    {
        say::lines(&ended.lines);
    }
    Ok(exit)
}
