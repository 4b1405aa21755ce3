//! The keys about health checks and stages.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_core::promotion::OnFailure;

/// The health check of new deployments. A host that reports a failed deploy also fails the deployment.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HealthKeys {
    /// A program with its arguments, which exits with 0 if the cluster is healthy.
    ///
    /// Not set: `url` is checked, or else only the hosts.
    #[schemars(example = ["curl", "--fail", "http://app-1:8080/health"])]
    pub run: Option<Vec<String>>,
    /// A URL that responds to GET with a 2xx status if the cluster is healthy.
    ///
    /// Not set: `run` is checked, or else only the hosts.
    #[schemars(example = &"http://solr-1:8983/solr/admin/info/health")]
    pub url: Option<String>,
    /// The interval between checks.
    #[default = "10s"]
    pub every: String,
    /// How long one check may take before it counts as failed.
    ///
    /// Not set: `every`, but at least 2s.
    #[schemars(example = &"30s")]
    pub timeout: Option<String>,
    /// How long a new deployment must be healthy after its hosts have converged.
    #[default = "2m"]
    pub period: String,
    /// How many checks in a row must fail for the deployment to fail.
    #[default = 3]
    pub failures: u32,
    /// "report" marks a failed commit and notifies, "stop" also raises ALL STOP, and "rollback" returns to the last
    /// commit that passed. Unless it is set, a commit that Solr or a required [[after_sync]] command refuses is rolled
    /// back.
    #[serde(serialize_with = "or_default")]
    pub on_failure: Option<OnFailure>,
}

fn or_default<S: serde::Serializer>(value: &Option<OnFailure>, serializer: S) -> Result<S::Ok, S::Error> {
    value.unwrap_or_default().serialize(serializer)
}

/// `[[stage]]`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StageKeys {
    pub name: String,
    /// How long a commit must stay healthy here before the next stage takes it.
    pub soak: Option<String>,
    /// How long the stage keeps a commit that neither passes nor fails; by default the soak plus 15 minutes.
    pub timeout: Option<String>,
    /// Requires `treekeeper approve` for each commit.
    #[serde(default)]
    pub approve: bool,
    /// How many clusters deploy a commit at a time.
    pub max_parallel: Option<usize>,
    /// If a commit fails in one cluster, also rolls back the others that have it.
    #[serde(default)]
    pub rollback_all: bool,
    /// The weekly periods in which a sync may start.
    #[serde(default)]
    pub windows: Vec<WindowKeys>,
    /// The periods in which no sync may start.
    #[serde(default)]
    pub freezes: Vec<FreezeKeys>,
}

/// A deployment window.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WindowKeys {
    /// Such as ["mon", "tue"]; every day by default.
    pub days: Option<Vec<String>>,
    /// Such as "09:00".
    #[schemars(with = "String")]
    pub from: toml::Value,
    /// Such as "16:00"; a time that is not after `from` is on the next day.
    #[schemars(with = "String")]
    pub to: toml::Value,
    /// An IANA time zone; UTC by default.
    pub zone: Option<String>,
}

/// A freeze.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FreezeKeys {
    /// Its first day, such as "2026-12-20", or a date with a time.
    #[schemars(with = "String")]
    pub from: toml::Value,
    /// Its last day, or a date with a time.
    #[schemars(with = "String")]
    pub to: toml::Value,
    /// An IANA time zone; UTC by default.
    pub zone: Option<String>,
    pub reason: Option<String>,
}
