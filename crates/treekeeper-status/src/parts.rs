//! The words for a cluster: its sync status, its health and its state.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};
use treekeeper_model::{Phrase, phrase};

/// Whether the cluster has the right commit and tree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SyncStatus {
    pub status: SyncState,
    /// Null if the cluster is synced.
    pub reason: Option<SyncReason>,
    /// The reason in words; empty if there is nothing to add.
    pub message: Phrase,
}

/// Whether the deployment works.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Health {
    pub status: HealthState,
    /// Null if the cluster is healthy.
    pub reason: Option<HealthReason>,
    /// The reason in words; empty if there is nothing to add.
    pub message: Phrase,
}

/// The sync status as one word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum SyncState {
    Synced,
    OutOfSync,
    #[default]
    #[serde(other)]
    Unknown,
}

/// The health as one word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum HealthState {
    Healthy,
    Progressing,
    Suspended,
    Degraded,
    #[default]
    #[serde(other)]
    Unknown,
}

/// Why a cluster is not known to be synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum SyncReason {
    Unreachable,
    /// A sync has batches left.
    Applying,
    Pinned,
    Blocked,
    Stalled,
    /// A commit waits for a sync.
    Pending,
    /// A commit waits for the gates of the cluster's stage.
    Waiting,
    Drifted,
    /// The first observation, or a comparison, is still due.
    Observing,
    /// The tree cannot be compared with the deployed commit.
    #[serde(other)]
    Incomparable,
}

/// Why a cluster is not known to be healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum HealthReason {
    Unreachable,
    /// The deployed commit has failed its reload, its health check, or on a host.
    Failed,
    /// A newer commit has failed, and was rolled back.
    RolledBack,
    Stopped,
    Paused,
    Converging,
    /// A Solr collection holds documents from another schema, or may.
    Reindex,
    /// The commit is in its health period or its soak.
    Watching,
    NeverSynced,
    /// A reload has no verdict, a verdict is overdue, or the verdicts, the state, the pauses or a host cannot be read.
    #[serde(other)]
    NoVerdict,
}

impl SyncStatus {
    pub(super) fn of(fault: Option<(SyncReason, Phrase)>) -> SyncStatus {
        let (reason, message) = fault.unzip();
        let status = match reason {
            None => SyncState::Synced,
            Some(SyncReason::Unreachable | SyncReason::Observing | SyncReason::Incomparable) => {
                SyncState::Unknown
            }
            Some(_) => SyncState::OutOfSync,
        };
        SyncStatus {
            status,
            reason,
            message: message.unwrap_or_default(),
        }
    }
}

impl Health {
    pub(super) fn of(fault: Option<(HealthReason, Phrase)>) -> Health {
        let (reason, message) = fault.unzip();
        let status = match reason {
            None => HealthState::Healthy,
            Some(HealthReason::Converging | HealthReason::Reindex | HealthReason::Watching) => {
                HealthState::Progressing
            }
            Some(HealthReason::Stopped | HealthReason::Paused) => HealthState::Suspended,
            Some(HealthReason::Failed | HealthReason::RolledBack) => HealthState::Degraded,
            Some(HealthReason::Unreachable | HealthReason::NeverSynced | HealthReason::NoVerdict) => {
                HealthState::Unknown
            }
        };
        Health {
            status,
            reason,
            message: message.unwrap_or_default(),
        }
    }
}

/// The state of a cluster as one word, the most troubled first.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum State {
    Unreachable,
    Stopped,
    /// The newest commit that the cluster deployed has failed.
    Failed,
    /// The cluster's commit has failed in another cluster of the stage, or an operator has rejected it.
    Suspect,
    Blocked,
    Pinned,
    /// The cluster's commit was deployed without the gates of the stage.
    Ungated,
    Drifted,
    Paused,
    /// A Solr collection needs a reindex.
    Reindex,
    /// The cluster's next commit is due.
    Pending,
    Converging,
    /// The cluster's commit is in the health period or the soak.
    Watching,
    /// The cluster's next commit waits for an approval, a window or its turn.
    Waiting,
    Ok,
    /// The cluster's tree cannot be compared, its health is not known, or its daemon is down.
    #[serde(other)]
    Unknown,
}

impl State {
    /// Returns whether the cluster needs an operator's attention.
    pub fn is_troubled(self) -> bool {
        self <= State::Reindex || self == State::Unknown
    }

    /// Returns the key that sorts the most troubled state first.
    pub fn rank(self) -> impl Ord {
        (!self.is_troubled(), self)
    }
}

impl SyncStatus {
    /// Formats the sync state with its message.
    pub fn text(&self) -> Phrase {
        joined(self.status.into_str(), &self.message)
    }
}

impl Health {
    /// Formats the health state with its message.
    pub fn text(&self) -> Phrase {
        joined(self.status.into_str(), &self.message)
    }
}

fn joined(word: &str, message: &Phrase) -> Phrase {
    if message.is_empty() {
        word.to_owned().into()
    } else {
        phrase!("{}: {}", word, message)
    }
}
