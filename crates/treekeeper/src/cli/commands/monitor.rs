//! `monitor`: one line and an exit code for monitoring.

use std::fs;
use std::time::Duration;

use clap::Args;
#[cfg(feature = "agent")]
use treekeeper_agent::wrong_file;
use treekeeper_app::service::{Format, Query, View};
use treekeeper_config::duration;
use treekeeper_convergence::monitor::{self, DeployThresholds, Finding, Level, Status};
use treekeeper_model::Problem;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_report::published::Published;
use treekeeper_report::status::MonitorReport;
use treekeeper_session as zk;
use treekeeper_session::short_lived::on_session;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::operation::{Depth, Timestamp};

use crate::cli::client::show;
use crate::cli::flags::LegacyAgentArgs;
use crate::cli::global::Global;
use crate::cli::runtime::block_on;
use crate::cli::server::ServerArgs;
use crate::cli::stdout::{print_json, print_text};

/// Run a Nagios-style health check of this host or the cluster
///
/// This command exits with 0 for OK, 1 for a warning and 2 for critical.
#[derive(Debug, Args)]
pub struct MonitorArgs {
    /// Check all hosts instead of only this host; NAME selects the cluster
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "")]
    cluster: Option<String>,

    /// With --cluster NAME, check only this host
    #[arg(long)]
    this_host: bool,
    /// Warn if a deploy takes longer than this; a plain number is in seconds
    #[arg(short, long, value_name = "DURATION", default_value = "200", value_parser = duration::parse)]
    warning: Duration,
    /// Report critical if a deploy takes longer than this; a plain number is in seconds
    #[arg(short = 'e', long, value_name = "DURATION", default_value = "600", value_parser = duration::parse)]
    critical: Duration,
    /// Use the Nagios plugin format: start with OK, WARNING or CRITICAL, and end with performance data
    #[arg(long)]
    nagios: bool,
    #[command(flatten)]
    original: LegacyAgentArgs,
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints the check result for the host or the cluster.
pub fn run(global: &Global, options: &MonitorArgs) -> Result<Exit, Problem> {
    let format = if options.nagios && !global.json {
        Format::Nagios
    } else {
        global.view().format
    };

    // `--cluster` checks all hosts, and `show` prints that result itself.
    let found = if options.cluster.is_some() && !options.this_host {
        match show(
            global,
            &options.server,
            &Query::Monitor,
            View {
                format,
                ..global.view()
            },
        ) {
            // An unreachable daemon is critical, like an unreachable ZooKeeper.
            Err(problem)
                if options.server.is_set() && problem.kind != treekeeper_model::problem::Kind::Usage =>
            {
                Finding::unknown(problem.message())
            }
            shown => return shown,
        }
    } else {
        this_host(global, options)?
    };

    match format {
        Format::Json => print_json(&MonitorReport::reply(&found, None))?,
        Format::Nagios => print_text(&format!("{}\n", found.to_nagios()))?,
        Format::Text | Format::Markdown => print_text(&format!("{}\n", found.text))?,
    }
    Ok(Exit::of_level(found.level))
}

/// Judges this host by its agent's status file.
fn this_host(global: &Global, options: &MonitorArgs) -> Result<Finding, Problem> {
    let (settings, read): (_, Result<ClusterReading, Problem>) = match options.server.daemon(global)? {
        Some(daemon) => {
            let hosts = daemon
                .report("status", &[])
                .and_then(|it: Published| it.hosts().map_err(Problem::error));
            (global.client_settings()?, hosts)
        }
        None => {
            let settings = global.settings()?;
            let read = async |session: &zk::Session| Ok(zk::read_cluster(session, Depth::Hosts).await?);
            let hosts = block_on(on_session(&settings.connection()?, read));
            (settings, hosts)
        }
    };
    let cluster = match read {
        Ok(cluster) => cluster,
        Err(problem) => return Ok(Finding::unknown(problem.message())),
    };

    // `original` is `--zkdeployment`, the configuration file of a legacy zc.zkdeployment agent.
    let agent = settings.host(options.original.file())?;
    let record = fs::read_to_string(agent.run_directory.join("status"));
    let status = record
        .map_err(|error| format!("cannot read the status: {error}"))
        .and_then(|text| Status::parse(&text));
    let thresholds = DeployThresholds {
        warning: options.warning.as_secs_f64(),
        critical: options.critical.as_secs_f64(),
    };
    let is_idle = status.as_ref().is_ok_and(|status| status.status == "done");
    let found = monitor::host(&cluster, &agent.host, status, thresholds, Timestamp::now());

    // Between deploys, also warn if a file that the agent renders is missing or modified. This is skipped if
    // [agent] is incomplete, since a monitor needs only the host and its run directory.
    if let Ok(agent_settings) = settings.agent(options.original.file())
        && is_idle
        && let Some(why) = wrong_file(&agent_settings)
    {
        return Ok(found.with_problem(Level::Warning, &why));
    }
    Ok(found)
}

/// A build without the agent renders no files.
#[cfg(not(feature = "agent"))]
fn wrong_file(_: &treekeeper_app::settings::agent::AgentSettings) -> Option<String> {
    None
}
