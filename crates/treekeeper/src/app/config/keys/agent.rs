//! The keys of `treekeeper agent`.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

/// The hosts' side, `treekeeper agent`.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AgentKeys {
    /// The name of the host's node below /hosts.
    ///
    /// Not set: the machine's name.
    #[schemars(example = &"web-1")]
    pub host: Option<String>,
    /// What the host is for.
    #[schemars(example = &"web")]
    pub role: Option<String>,
    /// Where the agent keeps the deployed version and its status.
    #[default = "/var/lib/treekeeper/agent"]
    pub run_directory: PathBuf,
    /// The program that deploys a version, and its arguments: ["/usr/local/bin/deploy"]. It gets the version in
    /// TREEKEEPER_VERSION, and as JSON on standard input.
    pub deploy: Vec<String>,
    /// What runs after it, also after a failure.
    pub after: Vec<String>,
    /// How long each of the two may take.
    #[default = "600s"]
    pub timeout: String,
    /// Hosts with the same lock deploy one at a time.
    ///
    /// Not set: hosts don't wait for each other.
    #[schemars(example = &"/shop")]
    pub lock: Option<String>,
    /// How often a failed deploy is tried again.
    pub retries: u32,
    /// The pause before the first retry, doubled before each further one.
    #[default = "10s"]
    pub retry_pause: String,
    /// What a failed deploy does: "stop" raises ALL STOP, "report" only reports it.
    #[default(OnFailure::Stop)]
    pub on_failure: OnFailure,
    /// How many hosts may deploy at once: a number, or a share such as "25%".
    ///
    /// Not set: all hosts at once.
    #[schemars(example = &"25%")]
    pub max_parallel: Option<CountKey>,
    /// The session timeout to request from the servers: how long a dead host counts as alive.
    #[default = "10s"]
    pub session_timeout: String,
    /// Where the agent answers Prometheus.
    ///
    /// Not set: no port is opened.
    #[schemars(example = &"127.0.0.1:9110")]
    pub metrics: Option<String>,
    /// Files that are made of the tree, each with `path` and `from`: docs/agent.md.
    pub file: Vec<FileKeys>,
}

/// A number, or a text such as `25%`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum CountKey {
    Number(usize),
    Text(String),
}

/// `[[agent.file]]`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileKeys {
    /// The file to write.
    pub path: PathBuf,
    /// The znode that it is made of.
    pub from: String,
    pub format: Option<FormatKey>,
    /// The template, for the format `template`.
    pub template: Option<PathBuf>,
    /// What accepts or refuses a new file before it takes its place: `{path}` is where it is.
    #[serde(default)]
    pub check: Vec<String>,
    /// What runs after the file has changed.
    #[serde(default)]
    pub reload: Vec<String>,
    /// Permissions in octal, such as `0640`; by default a file keeps those that it has.
    pub mode: Option<String>,
}

/// `format` of `[[agent.file]]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FormatKey {
    Json,
    Properties,
    Env,
    Template,
}

/// `on_failure` of `[agent]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum OnFailure {
    Stop,
    Report,
}
