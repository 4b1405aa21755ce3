//! The arguments of the actions that have several, as the API takes them.

use schemars::JsonSchema;
use serde::de::{Deserializer, Error};
use serde::{Deserialize, Serialize};
use treekeeper_model::pauses::Hold;
use treekeeper_model::{OnDrift, Revision, ZnodePath};

use super::Force;
use super::overrides::Overrides;
use super::path_text::{self, PathText};
use super::pause_end::PauseEnd;

/// The body of `sync`. Overriding a check needs the role admin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SyncBody {
    /// The full id of the reviewed commit; any other is refused.
    #[serde(default, deserialize_with = "reviewed")]
    #[schemars(with = "Option<String>")]
    pub commit: Option<Revision>,
    /// Deploys this commit, tag or branch instead; needs the role admin.
    pub revision: Option<String>,
    #[serde(flatten)]
    pub overrides: Overrides,
}

/// The body of `rollback`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RollbackBody {
    /// A commit, tag or branch, or how many deployments to go back.
    #[schemars(length(min = 1))]
    pub target: String,
    /// The full id of the reviewed commit; any other is refused.
    #[serde(default, deserialize_with = "reviewed")]
    #[schemars(with = "Option<String>")]
    pub commit: Option<Revision>,
    /// As --force.
    #[serde(default)]
    pub force: Force,
    /// As --remove-configset.
    #[serde(default)]
    pub remove_configset: Vec<String>,
    /// As --prune-roots.
    #[serde(default)]
    pub prune_roots: bool,
    /// Allows this many deletions.
    pub allow_delete: Option<usize>,
    /// As --on-drift.
    pub on_drift: Option<OnDrift>,
    /// How long to wait for the lock, at most an hour.
    pub lock_wait_ms: Option<u64>,
    /// Whether the other clusters of the stage are rolled back too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub is_of_stage: bool,
}

/// The body of `restore`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestoreBody {
    /// The number of the backup, as the history lists it.
    pub number: u64,
    /// Only these znodes and those below them.
    #[serde(default, deserialize_with = "path_text::list")]
    #[schemars(with = "Vec<PathText>")]
    pub paths: Vec<ZnodePath>,
    /// How long to wait for the lock, at most an hour.
    pub lock_wait_ms: Option<u64>,
    /// Whether to overwrite the current data without backing it up.
    #[serde(default)]
    pub no_backup: bool,
}

/// The body of `heal`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HealBody {
    /// The full id of the reviewed commit; any other is refused.
    #[serde(default, deserialize_with = "reviewed")]
    #[schemars(with = "Option<String>")]
    pub commit: Option<Revision>,
    /// Heals only this znode and those below it.
    #[serde(default, deserialize_with = "path_text::optional")]
    #[schemars(with = "Option<PathText>")]
    pub path: Option<ZnodePath>,
}

/// The body of `resume`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ResumeBody {
    /// The version to put back; by default the one that the stop replaced.
    pub version: Option<String>,
    /// As --force.
    #[serde(default)]
    pub force: bool,
    /// Only end a pause of the hosts, and never lift a stop. Without `version`, that needs only the operator role.
    #[serde(default)]
    pub pause_only: bool,
}

impl ResumeBody {
    /// Returns whether the request can do no more than end a pause of the hosts.
    pub fn only_ends_pause(&self) -> bool {
        self.pause_only && self.version.is_none()
    }
}

/// The body of `pause`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "PauseFields")]
#[schemars(with = "PauseFields")]
pub struct PauseBody(pub Hold<PauseEnd>);

/// The body of `drain`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DrainBody {
    /// The name of the host's znode.
    #[schemars(length(min = 1))]
    pub host: String,
    /// Puts the host back into service.
    #[serde(default)]
    pub end: bool,
}

/// The body of `remove-host`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HostBody {
    /// The name of the host's znode.
    #[schemars(length(min = 1))]
    pub host: String,
}

/// The body of `lock-break`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LockBody {
    /// The path or name of the lock entry.
    #[schemars(length(min = 1))]
    pub node: String,
}

/// The body of an action on one commit in one stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GrantBody {
    pub stage: String,
    /// A commit id of at least 7 digits.
    pub commit: String,
}

/// The body of `reject` and `retry`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CommitBody {
    /// A commit id of at least 7 digits.
    pub commit: String,
    /// Acts only in this stage, for which a role there suffices.
    pub stage: Option<String>,
}

/// A pause of the hosts has no end, and the others have one.
#[derive(Deserialize, JsonSchema)]
#[schemars(extend("oneOf" = [
    {"properties": {"what": {"const": "hosts"}, "path": {"type": "null"}, "until": {"type": "null"}}},
    {"properties": {"what": {"const": "heal"}, "until": {"type": "string"}}, "required": ["until"]},
    {"properties": {"what": {"const": "sync"}, "path": {"type": "null"}, "until": {"type": "string"}}, "required": ["until"]}
]))]
struct PauseFields {
    what: Paused,
    /// Pauses self-healing only for this znode and those below it.
    #[serde(default, deserialize_with = "path_text::optional")]
    #[schemars(with = "Option<PathText>")]
    path: Option<ZnodePath>,
    /// When the pause ends: a time, or a duration such as `30m`. `0s` ends the pauses of all authors, and a time in
    /// the past only your own. A pause of the hosts does not expire.
    until: Option<String>,
}

/// The subject of a pause.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Paused {
    Hosts,
    Heal,
    Sync,
}

impl RollbackBody {
    /// Returns the rollback to a target, with those options that a rollback takes.
    pub fn new(target: String, overrides: Overrides) -> RollbackBody {
        RollbackBody {
            is_of_stage: false,
            target,
            commit: None,
            force: overrides.force,
            remove_configset: overrides.remove_configset,
            prune_roots: overrides.prune_roots,
            allow_delete: overrides.allow_delete,
            on_drift: overrides.on_drift,
            lock_wait_ms: overrides.lock_wait_ms,
        }
    }

    /// Returns the rollback's options as those of a sync.
    pub fn overrides(&self) -> Overrides {
        Overrides {
            force: self.force,
            remove_configset: self.remove_configset.clone(),
            prune_roots: self.prune_roots,
            allow_delete: self.allow_delete,
            on_drift: self.on_drift,
            lock_wait_ms: self.lock_wait_ms,
            ..Overrides::default()
        }
    }
}

impl TryFrom<PauseFields> for PauseBody {
    type Error = &'static str;

    fn try_from(PauseFields { what, path, until }: PauseFields) -> Result<PauseBody, &'static str> {
        let end = PauseEnd::parse(until.as_deref().unwrap_or_default());
        let end = end.ok_or("`until` must be a time such as 2026-01-02T03:04:05Z, or a duration such as 30m");
        Ok(PauseBody(match what {
            Paused::Heal => Hold::Heal { path, until: end? },
            _ if path.is_some() => return Err("`path` applies only to a pause of `heal`"),
            Paused::Hosts if until.is_some() => {
                return Err("a pause of the hosts does not expire: omit `until`");
            }
            Paused::Hosts => Hold::Hosts,
            Paused::Sync => Hold::Sync { until: end? },
        }))
    }
}

fn reviewed<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Revision>, D::Error> {
    let parse = |text: String| {
        Revision::parse(&text).ok_or_else(|| D::Error::custom("`commit` must be a full commit id"))
    };
    Option::<String>::deserialize(from)?.map(parse).transpose()
}
