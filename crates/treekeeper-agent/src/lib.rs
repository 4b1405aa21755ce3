//! The agent of a host: runs the operator's command to deploy the version in `/hosts`, and keeps the rendered files up
//! to date.
//!
//! The protocol is in `convergence/agent`; this crate provides its input and output on the host. It knows nothing of the
//! daemon or of git.
//!
//! Start with `machine.rs`, which implements the protocol's `Machine`. `run_directory.rs` has the files that outlast a
//! restart.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod command;
mod destination;
mod exposure;
mod files;
mod leftover;
mod machine;
mod metrics;
mod output;
mod preflight;
mod repair;
mod run_directory;
mod sources;
mod work;

use std::time::Duration;

use command::GRACE;
use metrics::Metrics;
use repair::RepairState;
use run_directory::RunDirectory;
use sources::Sources;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use treekeeper_app::settings::agent::{AgentSettings, OnFailure};
use treekeeper_convergence::agent::{self, Halt, Rules};
use treekeeper_model::{Problem, ZnodePath, printable};
use treekeeper_process::progress::NOTE;
use treekeeper_session::SessionOptions;

pub use preflight::{Preview, check, check_without_writing, preview};
pub use repair::wrong_file;

/// The `tracing` target of the event that is logged when a deploy has finished waiting, and starts to write files and
/// run commands.
pub const BEGUN: &str = "treekeeper::agent::begun";
/// The time that a deploy may take besides its commands, for writing files and for clock skew between servers.
const SLACK: Duration = Duration::from_secs(30);

/// The agent of one host.
pub struct Agent {
    settings: AgentSettings,
    rules: Rules,
    connection: SessionOptions,
    directory: RunDirectory,
    metrics: Metrics,
    upkeep: RepairState,
    /// A message for each SIGHUP, with the new settings if they can be used.
    reloads: mpsc::Receiver<Option<AgentSettings>>,
    cancel: CancellationToken,
}

impl Agent {
    /// Returns the agent of a host, which has touched nothing but its run directory.
    ///
    /// # Errors
    /// A command or a template that can't be used, another agent on the directory, one that can't be written to.
    pub fn new(settings: AgentSettings, connection: SessionOptions) -> Result<Agent, Problem> {
        check(&settings)?;
        let directory = RunDirectory::open(&settings.run_directory)?;
        let hosts = connection.hosts.clone().unwrap_or_default();
        Ok(Agent {
            rules: rules(&settings, hosts.path(), &directory),
            upkeep: RepairState::new(Sources::kept(directory.path())),
            reloads: mpsc::channel(1).1,
            directory,
            connection,
            settings,
            metrics: Metrics::new(),
            cancel: CancellationToken::new(),
        })
    }

    /// Makes the agent apply the settings that arrive on `reloads`; each message also triggers a comparison of the
    /// files.
    pub fn reloading(self, reloads: mpsc::Receiver<Option<AgentSettings>>) -> Agent {
        Agent { reloads, ..self }
    }

    /// Follows `/hosts` until `cancel` is cancelled; with `once`, until there is nothing to deploy.
    ///
    /// # Errors
    /// Another agent with this host's name; a ZooKeeper that refuses the credentials; no port for metrics.
    pub async fn run(mut self, once: bool, cancel: &CancellationToken) -> Result<(), Problem> {
        self.serve_metrics().await?;
        tokio::spawn(output::keep_bounded(self.directory.path().to_owned()));
        self.cancel = cancel.clone();
        let Err(halt) = agent::Agent::new(self).run(once).await else {
            return Ok(());
        };
        Err(match halt {
            Halt::Cancelled => return Ok(()),
            Halt::Session(error) => error.into(),
            Halt::RunDirectory(problem) => problem,
            Halt::NameTaken(node) => Problem::busy(format!(
                "another agent is running and holds {}",
                printable(node.as_str())
            )),
            Halt::NotSynced(hosts) => Problem::error(format!(
                "nothing was deployed: {} has no cluster version yet",
                printable(hosts.as_str())
            ))
            .with_hint("run `treekeeper sync` first"),
            Halt::NotDeployed => Problem::error("the cluster version could not be deployed"),
            Halt::NotRepaired(why) => Problem::error(format!("the files could not be repaired: {why}")),
        })
    }

    /// Serves Prometheus metrics for the life of this process, if that is configured.
    async fn serve_metrics(&self) -> Result<(), Problem> {
        let Some(address) = self.settings.metrics else {
            return Ok(());
        };
        let cannot_listen = |error| Problem::error(format!("cannot listen on {address}: {error}"));
        let listener = TcpListener::bind(address).await.map_err(cannot_listen)?;
        let address = listener.local_addr().map_err(cannot_listen)?;
        tracing::info!(target: NOTE, "serving metrics at http://{address}/metrics");
        tokio::spawn(self.metrics.clone().serve(listener));
        Ok(())
    }
}

fn rules(settings: &AgentSettings, hosts: &ZnodePath, directory: &RunDirectory) -> Rules {
    let of_files = settings.files.iter().flat_map(|file| [&file.check, &file.reload]);
    let commands = of_files.chain([&settings.deploy, &settings.after]);
    let commands = commands.filter(|words| !words.is_empty()).count();
    Rules {
        hosts: hosts.clone(),
        host: settings.host.clone(),
        machine: settings.machine.clone(),
        place: format!("{}:{}", settings.machine, directory.path().display()),
        role: settings.role.clone(),
        lock: settings.lock.clone(),
        max_parallel: settings.max_parallel,
        retries: settings.retries,
        retry_pause: settings.retry_pause,
        stops: settings.on_failure == OnFailure::Stop,
        commands_max: (settings.timeout + GRACE).saturating_mul(u32::try_from(commands).unwrap_or(u32::MAX)),
        slack: SLACK,
    }
}
