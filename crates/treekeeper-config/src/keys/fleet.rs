//! The keys about health checks and stages.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_promotion::OnFailure;

/// The health check of new deployments. A host that reports a failed deploy also fails the deployment.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HealthKeys {
    /// The health check program and its arguments. Exit code 0 means that the cluster is healthy.
    ///
    /// Not set: `url` is checked; without `url`, only the hosts are checked.
    #[schemars(example = ["curl", "--fail", "http://app-1:8080/health"])]
    pub run: Option<Vec<String>>,
    /// A URL that responds to GET with a 2xx status if the cluster is healthy.
    ///
    /// Not set: `run` is used; without `run`, only the hosts are checked.
    #[schemars(example = &"http://solr-1:8983/solr/admin/info/health")]
    pub url: Option<String>,
    /// The interval between checks.
    #[default = "10s"]
    pub every: String,
    /// The timeout for one check. A check that times out counts as failed.
    ///
    /// Not set: `every`, but at least 2s.
    #[schemars(example = &"30s")]
    pub timeout: Option<String>,
    /// How long a new deployment must be healthy after its hosts have converged.
    #[default = "2m"]
    pub period: String,
    /// The number of consecutive failed checks after which the deployment fails.
    #[default = 3]
    pub failures: u32,
    /// The response to a failed deployment: "report" marks the commit as failed and sends a notification,
    /// "stop" also raises ALL STOP, and "rollback" returns to the last commit that passed. If this key is not
    /// set, a commit is rolled back when Solr or a required [[after_sync]] command refuses it.
    #[serde(serialize_with = "or_default")]
    pub on_failure: Option<OnFailure>,
}

fn or_default<S: serde::Serializer>(value: &Option<OnFailure>, serializer: S) -> Result<S::Ok, S::Error> {
    value.unwrap_or_default().serialize(serializer)
}

/// A promotion stage, in a `[[stage]]` section.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StageKeys {
    pub name: String,
    /// How long a commit must stay healthy in this stage before it is promoted to the next.
    pub soak: Option<String>,
    /// How long the stage waits for a commit to pass or fail; by default, the soak plus 15 minutes.
    pub timeout: Option<String>,
    /// Requires `treekeeper approve` for each commit.
    #[serde(default)]
    pub approve: bool,
    /// The maximum number of clusters that deploy a commit in parallel.
    pub max_parallel: Option<usize>,
    /// If a commit fails in one cluster, also rolls back the other clusters that have deployed it.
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
    /// The days of the week, such as ["mon", "tue"]; every day by default.
    pub days: Option<Vec<String>>,
    /// The start time, such as "09:00".
    #[schemars(with = "String")]
    pub from: toml::Value,
    /// The end time, such as "16:00". If this time is not after `from`, the window ends on the next day.
    #[schemars(with = "String")]
    pub to: toml::Value,
    /// An IANA time zone; UTC by default.
    pub zone: Option<String>,
}

/// A period in which no sync may start.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FreezeKeys {
    /// The first day of the freeze, such as "2026-12-20", or a date with a time.
    #[schemars(with = "String")]
    pub from: toml::Value,
    /// The last day of the freeze, or a date with a time.
    #[schemars(with = "String")]
    pub to: toml::Value,
    /// An IANA time zone; UTC by default.
    pub zone: Option<String>,
    pub reason: Option<String>,
}
