//! The flags that several commands share.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use schemars::{JsonSchema, schema_for};
use serde::de::DeserializeOwned;
use serde_json::Value;
use treekeeper_app::service::ClusterService;
use treekeeper_app::settings::Settings;
use treekeeper_config::duration;
use treekeeper_model::{OnDrift, Problem};

/// `--on-drift`, which every command that plans a commit takes.
#[derive(Clone, Copy, Debug, Args)]
pub struct OnDriftArgs {
    /// How a sync handles drift [default: `on_drift` in either configuration file, or keep]
    #[arg(id = "on_drift", long = "on-drift", value_name = "MODE", value_parser = choice::<OnDrift>())]
    pub asked: Option<OnDrift>,
}

/// The flags of the commands that write znodes without git.
#[derive(Clone, Copy, Debug, Args)]
pub struct EditArgs {
    /// Wait up to this long for the lock, such as 30s or 5min
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    pub lock_wait: Option<Duration>,
    /// Overwrite data without backing it up
    #[arg(long)]
    pub no_backup: bool,
}

impl EditArgs {
    /// Returns the service with these flags.
    pub fn service(self, settings: &Settings) -> Result<ClusterService, Problem> {
        let service = ClusterService::new(settings)?.waiting(self.lock_wait);
        Ok(service.declining_backups(self.no_backup))
    }
}

/// `--zkdeployment`, with which `agent` and `monitor` read a legacy agent's configuration.
#[derive(Debug, Args)]
pub struct LegacyAgentArgs {
    /// Read the host, role, run directory and `after` from a legacy agent's configuration (see
    /// docs/adopt/migration.md)
    #[arg(long, value_name = "FILE")]
    zkdeployment: Option<PathBuf>,
}

impl LegacyAgentArgs {
    /// Returns the file, if one was given.
    pub fn file(&self) -> Option<&Path> {
        self.zkdeployment.as_deref()
    }
}

/// Returns the parser for a flag whose values are the variants of an enum, with their doc comments as help.
pub(super) fn choice<T: JsonSchema + DeserializeOwned + Clone + Send + Sync + 'static>()
-> impl TypedValueParser<Value = T> {
    let schema = schema_for!(T).to_value();
    let text = |value: &Value| {
        value
            .as_str()
            .unwrap_or_default()
            .trim_end_matches('.')
            .replace('\n', " ")
    };
    let variants = schema["oneOf"].as_array().into_iter().flatten();
    let values = variants.map(|it| PossibleValue::new(text(&it["const"])).help(text(&it["description"])));
    PossibleValuesParser::new(values).try_map(|word| serde_json::from_value(Value::String(word)))
}
