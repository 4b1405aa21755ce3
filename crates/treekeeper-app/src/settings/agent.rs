//! The settings of an agent: which host it is, and how a version is deployed there.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use treekeeper_convergence::rollout::Parallel;
use treekeeper_model::{ZnodePath, printable, quoted};
use treekeeper_secrets::SecretNames;

use super::agent_file::FileSettings;
use super::zkdeployment;
use crate::actor::machine;
pub use treekeeper_config::OnFailure;
use treekeeper_config::duration::duration;
use treekeeper_config::{AgentKeys, CountKey};
use treekeeper_model::Problem;

use crate::operate::hosts::check_host;

/// The settings of an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentSettings {
    /// The name of the host's node.
    pub host: String,
    /// The name of the machine.
    pub machine: String,
    pub role: Option<String>,
    pub run_directory: PathBuf,
    /// The program that deploys a version, and its arguments; may be empty if there are files.
    pub deploy: Vec<String>,
    /// The command that runs after the deploy, even after a failure; may be empty.
    pub after: Vec<String>,
    /// The timeout of each command.
    pub timeout: Duration,
    /// The lock that a host holds while it deploys, so that only one host deploys at a time.
    pub lock: Option<ZnodePath>,
    /// How often a failed deploy is tried again.
    pub retries: u32,
    /// The pause before the first retry; it doubles.
    pub retry_pause: Duration,
    pub on_failure: OnFailure,
    /// How many hosts may deploy at once; any number if `None`.
    pub max_parallel: Option<Parallel>,
    pub session_timeout: Duration,
    /// The loopback address that serves Prometheus metrics.
    pub metrics: Option<SocketAddr>,
    /// The files that are rendered before the deploy command runs.
    pub files: Vec<FileSettings>,
    /// Names of secrets besides the built-in ones, for masking the output of commands.
    pub secret_names: SecretNames,
}

/// The host name and run directory of an agent, which are all that a monitor needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostSettings {
    /// The name of the host's node.
    pub host: String,
    pub run_directory: PathBuf,
}

/// Returns the keys, overridden by a configuration file of zc.zkdeployment's agent if one is given.
pub(crate) fn keys_with(keys: &AgentKeys, original: Option<&Path>) -> Result<AgentKeys, Problem> {
    match original {
        None => Ok(keys.clone()),
        Some(file) => zkdeployment::over(keys, file),
    }
}

impl HostSettings {
    /// Builds the settings from `[agent]`.
    ///
    /// # Errors
    /// Fails if the host name is not a valid znode name.
    pub(crate) fn of(keys: &AgentKeys) -> Result<HostSettings, Problem> {
        let host = keys.host.clone().unwrap_or_else(machine);
        if let Err(error) = check_host(&host) {
            let host = quoted(&host);
            return Err(Problem::configuration(format!(
                "invalid host {host} in [agent]: {error}"
            )));
        }
        Ok(HostSettings {
            host,
            run_directory: keys.run_directory.clone(),
        })
    }
}

impl AgentSettings {
    /// Builds the settings from `[agent]`.
    ///
    /// # Errors
    /// Fails if there is neither a deploy command nor a file, or if the host name, a duration or a file section is
    /// invalid.
    pub(crate) fn of(keys: &AgentKeys, secret_names: &SecretNames) -> Result<AgentSettings, Problem> {
        let HostSettings { host, run_directory } = HostSettings::of(keys)?;
        if keys.deploy.is_empty() && keys.file.is_empty() {
            return Err(
                Problem::configuration("[agent] has no `deploy` command").with_hint(
                    "set the program that deploys the cluster version: deploy = [\"/usr/local/bin/deploy\"]; \
                     the program reads that version from TREEKEEPER_VERSION",
                ),
            );
        }

        let files: Vec<FileSettings> = keys.file.iter().map(FileSettings::of).collect::<Result<_, _>>()?;
        let mut paths = BTreeSet::new();
        if let Some(twice) = files.iter().find(|file| !paths.insert(&file.path)) {
            let path = twice.path.to_string_lossy();
            return Err(Problem::configuration(format!(
                "two [[agent.file]] sections write {}",
                printable(&path)
            )));
        }

        Ok(AgentSettings {
            host,
            machine: machine(),
            role: keys.role.clone(),
            run_directory,
            deploy: keys.deploy.clone(),
            after: keys.after.clone(),
            timeout: duration("agent.timeout", &keys.timeout)?,
            lock: keys.lock.as_deref().map(lock).transpose()?,
            retries: keys.retries,
            retry_pause: duration("agent.retry_pause", &keys.retry_pause)?,
            on_failure: keys.on_failure,
            max_parallel: keys.max_parallel.as_ref().map(parallel).transpose()?,
            session_timeout: duration("agent.session_timeout", &keys.session_timeout)?,
            metrics: keys.metrics.as_deref().map(loopback).transpose()?,
            files,
            secret_names: secret_names.clone(),
        })
    }
}

/// Returns how many hosts may deploy at once.
fn parallel(key: &CountKey) -> Result<Parallel, Problem> {
    let text = match key {
        CountKey::Number(count) => count.to_string(),
        CountKey::Text(text) => text.clone(),
    };
    Parallel::parse(&text).ok_or_else(|| {
        let text = quoted(&text);
        Problem::configuration(format!(
            "max_parallel in [agent] must be a positive number or a percentage such as \"25%\", not {text}"
        ))
    })
}

fn lock(text: &str) -> Result<ZnodePath, Problem> {
    let path = ZnodePath::parse(text).ok().filter(|path| !path.is_root());
    path.ok_or_else(|| {
        let text = quoted(text);
        Problem::configuration(format!(
            "lock in [agent] must be a path such as \"/shop\", not {text}"
        ))
    })
}

fn loopback(text: &str) -> Result<SocketAddr, Problem> {
    let address = text
        .parse()
        .ok()
        .filter(|address: &SocketAddr| address.ip().is_loopback());
    address.ok_or_else(|| {
        let text = quoted(text);
        Problem::configuration(format!(
            "metrics in [agent] must be a loopback address such as \"127.0.0.1:9110\", not {text}"
        ))
    })
}
