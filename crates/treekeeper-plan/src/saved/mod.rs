//! Saved plans: a plan is written to a file and applied later, or refused if anything has changed.
//!
//! The file holds each operation with the live state that it was planned against, and never a secret: values come from
//! the commit when the plan is applied, and keyed hashes verify that they are the planned values. This module parses,
//! writes and compares; file access is up to the shell.

mod compare;
mod masks;
mod write;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub use compare::{Remaining, StaleItem};
pub use write::{SavedPlanMetadata, write};

use treekeeper_model::cluster::{ClusterReading, StateNode};
use treekeeper_model::remedy::{FileRemedy, Remedy};
use treekeeper_model::{Bump, DataVersion, Observed, OnDrift, Overlay, Revision, Zxid, hex, printable};
use treekeeper_secrets::HashKey;

/// The schema number, raised when a field changes its meaning or is removed.
pub(crate) const SCHEMA: u32 = 1;

/// The file's kind, so that other JSON is not taken for a plan.
const KIND: &str = "treekeeper-plan";

/// The field that ends the file.
const DIGEST: &str = "\"digest\"";

/// The cluster's own nodes, as a plan was made against them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanBase {
    /// The repository's root commit.
    pub repository: Revision,
    /// `None` if `/hosts` did not exist.
    pub hosts: Option<HostsBase>,
    /// `None` if `/treekeeper/state` did not exist.
    pub state: Option<StateBase>,
}

/// `/hosts` as a plan was made against it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HostsBase {
    /// The cluster version in `/hosts`, in human-readable form.
    pub version: String,
    pub data_version: i32,
}

/// `/treekeeper/state` as a plan was made against it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StateBase {
    pub data_version: i32,
    /// The zxid that created the znode.
    pub czxid: i64,
}

impl PlanBase {
    /// Returns the current base of a plan: the repository and the cluster's own nodes.
    pub fn new(repository: Revision, cluster: &ClusterReading) -> PlanBase {
        PlanBase {
            repository,
            hosts: hosts_base(cluster),
            state: state_base(cluster),
        }
    }
}

fn hosts_base(cluster: &ClusterReading) -> Option<HostsBase> {
    let node = cluster.hosts_node.as_ref()?;
    Some(HostsBase {
        version: match &node.version {
            Ok(version) => version.to_string(),
            Err(fault) => fault.to_string(),
        },
        data_version: node.data_version.0,
    })
}

fn state_base(cluster: &ClusterReading) -> Option<StateBase> {
    let Observed::Known(StateNode::Present(state, DataVersion(data_version))) = &cluster.state else {
        return None;
    };
    Some(StateBase {
        data_version: *data_version,
        czxid: state.created.unwrap_or(Zxid(0)).0,
    })
}

/// The options that a plan was made with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedOptions {
    /// The directory of the tree files in the repository.
    pub path: String,
    /// How `.zkx` files are layered on `.zk` files.
    pub overlay: Overlay,
    /// `--prune-roots`.
    pub prune_roots: bool,
    /// Which commits bump the version of `/hosts`.
    pub bump: Bump,
    /// Whether the plan prunes the deployed commit, and keeps all drift; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_prunes: bool,
    /// How the plan handles drift.
    #[serde(default = "unstated_on_drift")]
    pub on_drift: OnDrift,
}

/// Returns the mode of a plan that states none: releases up to 0.10.0 left `overwrite` out.
fn unstated_on_drift() -> OnDrift {
    OnDrift::Overwrite
}

/// One operation of a saved plan.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SavedOperation {
    /// `create`, `change` or `delete`.
    action: String,
    path: String,
    #[serde(default)]
    version: Option<i32>,
    #[serde(default)]
    czxid: Option<i64>,
    #[serde(default)]
    parent_czxid: Option<i64>,
    /// The keyed hash of the data to write.
    #[serde(default)]
    data: Option<String>,
    /// The resulting properties, as shown to the plan's reader.
    #[serde(default)]
    properties: Option<serde_json::Value>,
}

/// An ACL that a saved plan writes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SavedAcl {
    path: String,
    /// The entries, without the hashes of digest identities.
    acl: Vec<String>,
    /// `None` for a new znode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    acl_version: Option<i32>,
}

/// When and by whom a plan was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Created {
    /// RFC 3339.
    pub at: String,
    /// Such as `user@machine`.
    pub by: String,
}

/// A plan that was read from a file, its digest checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedPlan {
    pub created: Created,
    /// The commit that the plan deploys.
    pub revision: Revision,
    /// The root commit of the repository that the commit is in.
    pub repository: Revision,
    pub options: SavedOptions,
    /// The servers and the chroot that the plan was made for.
    pub zookeeper: String,
    /// Whether release 0.1.0 wrote the file.
    is_of_first_release: bool,
    /// Whether a release with different masking rules wrote the file.
    has_other_masks: bool,
    key: HashKey,
    hosts: Option<HostsBase>,
    state: Option<StateBase>,
    operations: Vec<SavedOperation>,
    acls: Vec<SavedAcl>,
}

/// Why a file is not a plan that can be applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SavedFault {
    #[error("the file is not a saved plan ({0})")]
    NotAPlan(String),
    #[error("unsupported schema version {found} (this release supports {SCHEMA})")]
    Schema { found: u64 },
    /// The file was edited or truncated.
    #[error("the digest does not match the content: the file was edited or damaged")]
    Digest,
}

impl SavedFault {
    /// Returns the next step.
    pub fn remedy(&self) -> Remedy {
        match self {
            SavedFault::NotAPlan(_) => FileRemedy::NamePlan,
            SavedFault::Schema { .. } => FileRemedy::ReplanByThisRelease,
            SavedFault::Digest => FileRemedy::ReplanUnedited,
        }
        .into()
    }
}

#[derive(Deserialize)]
struct Head {
    kind: String,
    schema: u64,
    #[serde(default)]
    digest: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(rename = "kind")]
    _kind: IgnoredAny,
    #[serde(rename = "schema")]
    _schema: IgnoredAny,
    treekeeper: String,
    created: Created,
    zookeeper: String,
    repository: String,
    commit: String,
    options: SavedOptions,
    key: String,
    hosts: Option<HostsBase>,
    state: Option<StateBase>,
    counts: SavedCounts,
    #[serde(rename = "refused_by")]
    _refused_by: IgnoredAny,
    operations: Vec<SavedOperation>,
    #[serde(default)]
    acls: Vec<SavedAcl>,
    #[serde(rename = "spared")]
    _spared: IgnoredAny,
    #[serde(rename = "orphans")]
    _orphans: IgnoredAny,
    #[serde(rename = "digest")]
    _digest: IgnoredAny,
}

/// The numbers of changes that the file declares.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SavedCounts {
    create: usize,
    change: usize,
    delete: usize,
    #[serde(rename = "unchanged")]
    _unchanged: IgnoredAny,
    #[serde(rename = "managed")]
    _managed: IgnoredAny,
}

impl SavedCounts {
    /// Returns whether the counts match the operations of each kind.
    fn are_those_of(&self, operations: &[SavedOperation]) -> bool {
        let count = |action: &str| operations.iter().filter(|it| it.action == action).count();
        (self.create, self.change, self.delete) == (count("create"), count("change"), count("delete"))
    }
}

impl SavedPlan {
    /// Parses the output of [`write()`].
    ///
    /// # Errors
    /// The text is not a saved plan, has another schema, or does not match its digest.
    pub fn read(text: &str) -> Result<SavedPlan, SavedFault> {
        let not_a_plan = |error: serde_json::Error| {
            SavedFault::NotAPlan(format!("line {}, column {}", error.line(), error.column()))
        };

        // Read the head alone first, so that a file of another kind or schema is reported as such.
        let head: Head = serde_json::from_str(text).map_err(not_a_plan)?;
        if head.kind != KIND {
            return Err(SavedFault::NotAPlan(format!(
                "the kind field is `{}`",
                printable(&head.kind.chars().take(40).collect::<String>())
            )));
        }
        if head.schema != u64::from(SCHEMA) {
            return Err(SavedFault::Schema { found: head.schema });
        }
        if digest_of(text).as_deref() != Some(head.digest.as_str()) {
            return Err(SavedFault::Digest);
        }

        // Wrong counts, commit ids or keys are also reported as a digest fault, which means an edited file.
        let file: File = serde_json::from_str(text).map_err(not_a_plan)?;
        if !file.counts.are_those_of(&file.operations) {
            return Err(SavedFault::Digest);
        }

        let commit = |text: &str| Revision::parse(text).ok_or(SavedFault::Digest);
        Ok(SavedPlan {
            created: file.created,
            revision: commit(&file.commit)?,
            repository: commit(&file.repository)?,
            options: file.options,
            zookeeper: file.zookeeper,
            is_of_first_release: file.treekeeper == "0.1.0",
            // Releases 0.2.0 and 0.3.0 both call themselves 0.2.0, and may have masked other parts of values.
            has_other_masks: file.treekeeper == "0.2.0",
            key: HashKey::parse(&file.key).ok_or(SavedFault::Digest)?,
            hosts: file.hosts,
            state: file.state,
            operations: file.operations,
            acls: file.acls,
        })
    }

    /// Returns whether there is nothing to write but the cluster's own nodes.
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty() && self.acls.is_empty()
    }
}

/// Returns the expected digest of `text`, whose last field must be the digest. It covers all earlier text except
/// whitespace between values, so that it survives changes of line endings and indentation.
fn digest_of(text: &str) -> Option<String> {
    let end = text.rfind(DIGEST)?;
    if text[end..].contains(',') {
        return None;
    }
    let mut hasher = Canonical::default();
    hasher.add(text[..end].trim_end().strip_suffix(',')?);
    Some(hasher.finish())
}

/// Returns an edited plan with a matching digest, which anyone who knows the format can compute.
#[cfg(test)]
pub(super) fn sealed(text: &str) -> String {
    let digest = digest_of(text).unwrap();
    format!("{}{DIGEST}:\"{digest}\"}}", &text[..text.rfind(DIGEST).unwrap()])
}

/// A hasher of JSON that skips the whitespace between values.
#[derive(Default)]
struct Canonical {
    hasher: Sha256,
    in_string: bool,
    is_escaped: bool,
}

impl Canonical {
    fn add(&mut self, text: &str) {
        let mut kept = Vec::with_capacity(text.len());
        for byte in text.bytes() {
            if !self.in_string && byte.is_ascii_whitespace() {
                continue;
            }
            kept.push(byte);
            match byte {
                b'"' if !self.is_escaped => self.in_string = !self.in_string,
                b'\\' if self.in_string => {
                    self.is_escaped = !self.is_escaped;
                    continue;
                }
                _ => {}
            }
            self.is_escaped = false;
        }
        self.hasher.update(&kept);
    }

    fn finish(self) -> String {
        format!("sha256:{}", hex(&self.hasher.finalize()))
    }
}
