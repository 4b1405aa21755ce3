//! The demo's hosts: real agents in this process, each with its own session and a real deploy command.

use std::thread::{Builder, JoinHandle};

use tokio_util::sync::CancellationToken;
use tracing::subscriber::{NoSubscriber, set_default};
use treekeeper_agent::Agent;
use treekeeper_app::settings::agent::AgentSettings;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{ClusterVersion, Problem};
use treekeeper_session::SessionOptions;

use crate::cli::runtime::block_on_to_the_end;

/// The hosts that deploy; the first one is the canary.
pub const NAMES: [&str; 2] = ["web-1", "web-2"];
/// The file that the agent renders from the tree into its run directory.
pub const FILE: &str = "shop.json";
/// The deploy script. It blocks while the host's `.slow` file exists and the demo runs, and fails if the shop has no
/// workers.
pub const DEPLOY: &str = "\
while test -e \"../$TREEKEEPER_HOST.slow\" && kill -0 $PPID; do sleep 0.05; done
if grep -q '\"workers\": *0' shop.json; then echo 'no workers'; exit 1; fi
";
/// The stack size that an agent needs in an unoptimized build.
const STACK_BYTES: usize = 8 << 20;

/// Running agents; they stop and close their sessions when this is dropped.
#[derive(Default)]
pub struct Hosts {
    cancel: CancellationToken,
    running: Vec<JoinHandle<Result<(), Problem>>>,
}

impl Hosts {
    /// Starts agents.
    ///
    /// # Errors
    /// A run directory that can't be written to, a system that provides no threads.
    pub fn start(settings: Vec<(AgentSettings, SessionOptions)>) -> Result<Hosts, Problem> {
        let mut hosts = Hosts::default();
        for (settings, connection) in settings {
            let thread = Builder::new().name(settings.host.clone()).stack_size(STACK_BYTES);
            let agent = Agent::new(settings, connection)?;
            let cancel = hosts.cancel.clone();
            let run = move || {
                // Silence the agents: their logs belong on their own machines.
                let _silent = set_default(NoSubscriber::default());
                block_on_to_the_end(async |_| agent.run(false, &cancel).await)
            };
            let running = thread.spawn(run);
            hosts
                .running
                .push(running.map_err(|error| Problem::error(format!("cannot start a thread: {error}")))?);
        }
        Ok(hosts)
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        self.cancel.cancel();
        for running in self.running.drain(..) {
            // The story has already noticed an agent that failed.
            let _ = running.join();
        }
    }
}

/// A state of the hosts that the story waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostsCondition {
    /// The canary runs the current version.
    Canary,
    /// All hosts run the current version.
    Converged,
    /// A host has raised ALL STOP.
    Stopped,
}

impl HostsCondition {
    /// Returns whether a cluster is in this state.
    pub fn is_in(self, cluster: &ClusterReading) -> bool {
        let Ok(version) = cluster.version() else {
            return false;
        };
        let has_it = |name: &&str| {
            let mut hosts = cluster.hosts.iter().filter(|host| host.name == **name);
            hosts.any(|host| host.known_version() == Some(&version) && host.state.as_deref() == Some("done"))
        };
        match self {
            HostsCondition::Canary => NAMES[..1].iter().all(has_it),
            HostsCondition::Converged => NAMES.iter().all(has_it),
            HostsCondition::Stopped => version == ClusterVersion::Stop,
        }
    }
}
