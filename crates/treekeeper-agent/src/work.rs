//! One attempt of a deploy: its files, its commands, and their input and environment.

use std::path::PathBuf;

use serde::Serialize;
use tokio_util::sync::CancellationToken;
use treekeeper_convergence::Failed;
use treekeeper_model::{ClusterVersion, Value};

use super::command::{self, CommandSpec, GRACE};
use super::files::{self, Rendered};
use super::sources::Sources;
use super::{Agent, exposure};

/// The JSON document that commands read from standard input.
#[derive(Serialize)]
struct DeployInput<'a> {
    version: serde_json::Value,
    previous: serde_json::Value,
    host: &'a str,
    role: Option<&'a str>,
}

/// The work of one deploy attempt, which runs without the session.
pub struct Work {
    pub(super) version: String,
    files: Vec<Rendered>,
    sources: Sources,
    order: CommandSpec,
    deploy: Vec<String>,
    after: Vec<String>,
    directory: PathBuf,
    cancel: CancellationToken,
}

impl Work {
    pub(super) fn run(&self) -> Result<(), Failed> {
        let run = |words: &[String]| command::run(&self.order.with(words), &self.directory, &self.cancel);
        let keep = || self.sources.keep(&self.directory);
        let deployed =
            files::install(&self.files, &self.directory, run, keep).and_then(|()| run(&self.deploy));
        // The `after` command also runs after a failure, as in the original.
        let done = run(&self.after);
        deployed.and(done)
    }
}

impl Agent {
    /// Renders the files of a version, and returns the work that deploys it.
    pub(super) fn work(
        &self,
        mut sources: Sources,
        version: &Value,
        previous: Option<&Value>,
    ) -> Result<Work, Failed> {
        let files = files::rendered(&self.settings.files, &sources)?;
        if !files.is_empty() {
            sources.secret_files = Some(exposure::check(&files, &sources, &self.upkeep.sources)?);
        }

        Ok(Work {
            version: ClusterVersion::from_value(version).short(),
            files,
            order: self.order(version, previous, &sources),
            sources,
            deploy: self.settings.deploy.clone(),
            after: self.settings.after.clone(),
            directory: self.directory.path().to_owned(),
            cancel: self.cancel.clone(),
        })
    }

    /// Returns the input and environment that all commands of a deploy share, without a program.
    pub(super) fn order(&self, version: &Value, previous: Option<&Value>, sources: &Sources) -> CommandSpec {
        CommandSpec {
            words: Vec::new(),
            input: self.assignment(version, previous),
            variables: self.variables(version, previous),
            timeout: self.settings.timeout,
            grace: GRACE,
            secret_names: self.settings.secret_names.clone(),
            is_secret: sources.is_secret(),
        }
    }

    fn assignment(&self, version: &Value, previous: Option<&Value>) -> Vec<u8> {
        let json = |value: &Value| serde_json::from_slice(&value.to_json()).unwrap_or_default();
        let assignment = DeployInput {
            version: json(version),
            previous: previous.map(json).unwrap_or_default(),
            host: &self.settings.host,
            role: self.settings.role.as_deref(),
        };
        serde_json::to_vec(&assignment).unwrap_or_default()
    }

    fn variables(&self, version: &Value, previous: Option<&Value>) -> Vec<(&'static str, String)> {
        let text = |value: &Value| match value {
            Value::String(text) => text.to_str_lossy().into_owned(),
            value => ClusterVersion::from_value(value).to_string(),
        };
        vec![
            ("TREEKEEPER_VERSION", text(version)),
            ("TREEKEEPER_PREVIOUS", previous.map(text).unwrap_or_default()),
            ("TREEKEEPER_HOST", self.settings.host.clone()),
            ("TREEKEEPER_ROLE", self.settings.role.clone().unwrap_or_default()),
            ("TREEKEEPER_ZOOKEEPER", self.connection.connect.clone()),
        ]
    }
}
