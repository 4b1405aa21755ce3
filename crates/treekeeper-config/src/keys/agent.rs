//! The keys of `treekeeper agent`.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

/// The agent that deploys on a host, `treekeeper agent`.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AgentKeys {
    /// The name of the host's znode below /hosts.
    ///
    /// Not set: the machine's host name.
    #[schemars(example = &"web-1")]
    pub host: Option<String>,
    /// The host's role.
    #[schemars(example = &"web")]
    pub role: Option<String>,
    /// The directory where the agent stores the deployed version and its status.
    #[default = "/var/lib/treekeeper/agent"]
    pub run_directory: PathBuf,
    /// The program that deploys a version, with its arguments: ["/usr/local/bin/deploy"]. The program
    /// receives the version in TREEKEEPER_VERSION, and as JSON on standard input.
    pub deploy: Vec<String>,
    /// A command that runs after each deploy, even a failed one.
    pub after: Vec<String>,
    /// The timeout for each command.
    #[default = "600s"]
    pub timeout: String,
    /// The deploy lock. Hosts with the same lock deploy one at a time.
    ///
    /// Not set: hosts do not wait for each other.
    #[schemars(example = &"/shop")]
    pub lock: Option<String>,
    /// The number of retries after a failed deploy.
    pub retries: u32,
    /// The delay before the first retry. The delay doubles with each further retry.
    #[default = "10s"]
    pub retry_pause: String,
    /// The response to a failed deploy: "stop" raises ALL STOP, and "report" only reports it.
    #[default(OnFailure::Stop)]
    pub on_failure: OnFailure,
    /// The maximum number of hosts that deploy in parallel: a number, or a percentage such as "25%".
    ///
    /// Not set: all hosts at once.
    #[schemars(example = &"25%")]
    pub max_parallel: Option<CountKey>,
    /// The ZooKeeper session timeout, which is how long a dead host still appears to be online.
    #[default = "10s"]
    pub session_timeout: String,
    /// The address that serves Prometheus metrics.
    ///
    /// Not set: no port is opened.
    #[schemars(example = &"127.0.0.1:9110")]
    pub metrics: Option<String>,
    /// Files to render from the tree, each with `path` and `from`; see docs/deploy/agents.md.
    pub file: Vec<FileKeys>,
}

/// A number, or a percentage such as `25%`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum CountKey {
    Number(usize),
    Text(String),
}

/// A file that the agent renders, in an `[[agent.file]]` section.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileKeys {
    /// The file to write.
    pub path: PathBuf,
    /// The znode to render.
    pub from: String,
    pub format: Option<FormatKey>,
    /// The template, for the format `template`.
    pub template: Option<PathBuf>,
    /// A command that validates the new file before it replaces the old one; `{path}` stands for the new file.
    #[serde(default)]
    pub check: Vec<String>,
    /// A command that runs after the file has changed.
    #[serde(default)]
    pub reload: Vec<String>,
    /// Permissions in octal, such as `0640`; by default, a file keeps its permissions.
    pub mode: Option<String>,
}

/// The format of a rendered file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FormatKey {
    Json,
    Properties,
    Env,
    Template,
}

/// The response to a failed deploy on a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum OnFailure {
    Stop,
    Report,
}
