//! Treekeeper's state znode: the deployed commit, the progress of a sync, and operators' pins, stops and grants.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::de::IntoDeserializer;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest, Sha256};
use smart_default::SmartDefault;

use super::rollback::{ReturnedChanges, UndoneDeployment};
use super::roots::{self, RootNames, Roots};
use super::stop::hold_origin;
use super::{HostsPath, LockStyle, Meaning, ROOTS_PATH, STATE_PATH, StopNote};
use crate::{
    ClusterVersion, DataVersion, Observed, Phrase, Reason, RecordFault, Revision, SecretPaths, Withhold,
    Zxid, hex, json_value, phrase,
};

/// The only schema of the state node that this release writes and reads.
pub(crate) const STATE_SCHEMA: u32 = 1;
/// How many outcomes of earlier transactions the state keeps (docs/internals/protocol.md, "Lost replies").
pub const OUTCOMES_MAX: usize = 8;

/// Whether a sync is under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// The tree matches `commit`.
    Clean,
    /// Batches of `to` are being applied; the tree is between two commits.
    Applying,
}

/// The permissions that an operator granted for one commit, stored so that a plain sync can finish an interrupted one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct KeptGrants {
    /// The commit that they were given for.
    #[serde(serialize_with = "or_nothing", deserialize_with = "unless_nothing")]
    pub commit: Option<Revision>,
    /// `--allow-delete`.
    pub allow_delete: Option<usize>,
    /// `--allow-rewind`.
    pub allow_rewind: bool,
    /// `--adopt`.
    pub adopt: bool,
    /// `--prune-roots`.
    pub prune_roots: bool,
    /// `--allow-reindex`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow_reindex: Vec<String>,
}

/// Writes no commit as an empty text.
fn or_nothing<S: Serializer>(commit: &Option<Revision>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(commit.as_ref().map_or("", Revision::as_str))
}

/// Reads an empty text as no commit.
fn unless_nothing<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Revision>, D::Error> {
    let text = String::deserialize(deserializer)?;
    match text.as_str() {
        "" => Ok(None),
        text => Revision::deserialize(text.into_deserializer()).map(Some),
    }
}

/// A pin, which holds the cluster at a commit: a plain sync of another commit is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Pin {
    pub commit: Revision,
    /// The actor that rolled back to the commit.
    pub by: String,
    /// When, RFC 3339.
    pub at: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
}

impl Pin {
    /// Describes the pinned commit and the pin's origin, as the end of a sentence; safe to print.
    pub fn reported(&self) -> Phrase {
        phrase!(
            "at {} {}",
            self.commit,
            hold_origin(&self.by, &self.at, self.reason.as_deref())
        )
    }
}

/// The record of a pause of the hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PauseNote {
    pub by: String,
    /// When, RFC 3339.
    pub at: String,
    pub reason: Option<Reason>,
    /// The write of the version that was paused. After another such write, the note is that of an earlier pause.
    pub chosen: super::HostsWrite,
}

/// Commits that were rolled back. Their ownership rules still apply while the older commit is deployed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LeftCommits {
    /// The older commit; an earlier release keeps this field when it deploys another commit.
    pub at: Revision,
    pub commits: Vec<Revision>,
}

/// The commit to return to if the deployed one fails on a host, and there are no verdicts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RanBefore {
    /// The deployed commit; an earlier release keeps this field when it deploys another commit.
    pub at: Revision,
    pub commit: Revision,
}

/// The `[[allow]]` entries that have taken effect in a sync, for its notification. No gate depends on them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UsedAllowances {
    /// The commit of that sync; an earlier release keeps this field when it deploys another commit.
    pub at: Revision,
    pub entries: Vec<String>,
}

/// How an earlier transaction of a sync ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PastOutcome {
    pub sync_id: String,
    /// The step that the sync reached.
    pub step: usize,
    pub commit: Revision,
}

/// Treekeeper's own node, `/treekeeper/state`.
#[derive(Clone, Debug, PartialEq, Eq, SmartDefault, Serialize, Deserialize, JsonSchema, Withhold)]
pub struct ClusterState {
    /// `STATE_SCHEMA`.
    #[default(STATE_SCHEMA)]
    pub schema: u32,
    /// The repository's identity: its root commit.
    pub repository: Option<Revision>,
    /// How the files of `commit` were read; none in states of releases that did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub meaning: Option<Meaning>,
    /// The syncers' `git.path`, while a rollback has gone back to before a move of that directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub configured_path: Option<String>,
    /// The branch that the cluster follows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub branch: Option<String>,
    /// Counts the syncs that wrote.
    pub generation: u64,
    #[public]
    #[default(Phase::Clean)]
    pub phase: Phase,
    /// The commit that was last applied completely: the deployed one.
    pub commit: Option<Revision>,
    /// While applying: the version that `/hosts` had, as JSON text.
    #[public]
    pub from: Option<String>,
    /// While applying: the target commit.
    pub to: Option<Revision>,
    /// While applying: the targets of interrupted syncs before `to`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interrupted: Vec<Revision>,
    /// The commits that were rolled back, as far as their ownership rules matter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub left: Option<LeftCommits>,
    /// Whether the last sync ignored any znodes; if so, no znode is read until the files show which are ignored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores: bool,
    /// The sync that wrote this.
    #[public]
    pub sync_id: String,
    /// The number of committed batches.
    pub step: usize,
    /// The total number of batches.
    pub steps: usize,
    /// The commit that the cluster is held at, from the first transaction of a rollback until `unpin`.
    #[serde(default)]
    #[public]
    pub pinned: Option<Pin>,
    /// The deployed commit, if a rollback has chosen it; an earlier release keeps this field when it deploys another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_target: Option<Revision>,
    /// The last commit that the hosts ran before the deployed one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub ran_before: Option<RanBefore>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub allowed: Option<UsedAllowances>,
    /// The failed changes that the last sync has brought back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub returned: Option<ReturnedChanges>,
    /// The deployment that a rollback has undone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub undone: Option<UndoneDeployment>,
    /// Which writes of `/hosts` have chosen no version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub carried: Option<super::CarriedVersion>,
    /// Globs of znodes that are never deleted, as set by the commit and the configuration of the last
    /// complete sync.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub protected: Vec<String>,
    /// The mounts of returned files in which a rollback has kept other clients' znodes. Those are not taken over.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[public]
    pub shared_roots: BTreeSet<String>,
    /// The identities that `self` of the ACL rules stood for, without hashes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub identities: Vec<String>,
    /// The znodes that hold decrypted data, or ever did; `PATH/**` stands for a subtree.
    #[serde(default, skip_serializing_if = "SecretPaths::is_empty")]
    #[public]
    pub decrypted: SecretPaths,
    /// The digest of the tree of `commit` (`plan::TreeDigest`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub tree_sha256: Option<String>,
    /// The newest commit that a sync has found to have exactly this tree: `commit` itself, or a later commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen: Option<Revision>,
    /// The digest of `seen` and `tree_sha256` together; `seen` is trusted only if this matches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub seen_sha256: Option<String>,
    /// Set while an operator has stopped the cluster.
    #[serde(default)]
    pub stop: Option<StopNote>,
    /// Set while an operator has paused the hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub pause: Option<PauseNote>,
    /// The actor that wrote the state.
    #[public]
    pub by: String,
    /// When, RFC 3339.
    #[public]
    pub at: String,
    /// Top-level nodes that the commit's `.zk` files define, and its mounts outside of these, without the leading slash;
    /// kept at [`ROOTS_PATH`].
    #[serde(skip)]
    #[public]
    pub roots: RootNames,
    /// The roots of earlier commits that have not been pruned; kept at [`ROOTS_PATH`].
    #[serde(skip)]
    #[public]
    pub orphans: BTreeSet<String>,
    /// The number of invalid names at [`ROOTS_PATH`], which are ignored.
    #[serde(skip)]
    pub odd_roots: usize,
    /// The data version of [`ROOTS_PATH`] when it was read, if it was there.
    #[serde(skip)]
    pub roots_version: Option<DataVersion>,
    /// The transaction that created the node; a different one means that it was removed in between.
    #[serde(skip)]
    pub created: Option<Zxid>,
    /// The lock style in use.
    #[serde(default)]
    #[public]
    pub lock: LockStyle,
    /// The hosts' node.
    #[serde(default, skip_serializing_if = "HostsPath::is_default")]
    #[public]
    pub hosts: HostsPath,
    /// The grants for the commit that is being applied.
    #[serde(default)]
    #[public]
    pub grants: KeptGrants,
    /// The last outcomes, newest last.
    #[serde(default)]
    #[public]
    pub outcomes: Vec<PastOutcome>,
    /// Unknown fields, written by a newer release with the same schema.
    #[serde(flatten)]
    #[public]
    pub extra: serde_json::Map<String, serde_json::Value>,
}

impl ClusterState {
    /// Returns the state of a cluster that was never synced by treekeeper.
    pub fn initial(lock: LockStyle, by: &str, at: &str) -> ClusterState {
        ClusterState {
            by: by.to_owned(),
            at: at.to_owned(),
            lock,
            ..ClusterState::default()
        }
    }

    /// Returns the node's bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("the state is plain JSON"))
    }

    /// Returns the bytes of the node at [`ROOTS_PATH`].
    pub fn roots_bytes(&self) -> Vec<u8> {
        roots::to_bytes(&self.roots, &self.orphans)
    }

    /// Returns the last commit that the hosts ran before the deployed one, if that is recorded.
    pub fn last_run(&self) -> Option<&Revision> {
        let record = self.ran_before.as_ref()?;
        (self.commit.as_ref() == Some(&record.at)).then_some(&record.commit)
    }

    /// Returns the commit that is being applied, or `a commit`.
    pub fn applying_commit(&self) -> &str {
        self.to.as_ref().map_or("a commit", Revision::as_str)
    }

    /// Returns the version that `/hosts` had before batches began to be applied.
    pub fn version_before(&self) -> Option<ClusterVersion> {
        let value = json_value(self.from.as_deref()?.as_bytes())?;
        Some(ClusterVersion::from_value(&value))
    }

    /// Returns whether `other` describes the same tree; the author and the time are ignored.
    pub fn describes_same_tree(&self, other: &ClusterState) -> bool {
        self.commit == other.commit
            && self.repository == other.repository
            && self.meaning == other.meaning
            && self.branch == other.branch
            && self.lock == other.lock
            && self.hosts == other.hosts
            && self.pinned == other.pinned
            && self.protected == other.protected
            && self.identities == other.identities
            && self.decrypted == other.decrypted
            && self.roots == other.roots
            && self.orphans == other.orphans
    }

    /// Returns the recorded source settings, if a syncer with `ours` would read commits differently.
    pub fn other_meaning(&self, ours: &Meaning) -> Option<&Meaning> {
        let recorded = self.meaning.as_ref()?;
        let configured = self.configured_path.as_ref().map(|path| recorded.at(path));
        (recorded != ours && configured.as_ref() != Some(ours)).then_some(recorded)
    }

    /// Records the `[[allow]]` entries that take effect in the sync of a commit.
    pub fn note_allowed(&mut self, commit: &Revision, entries: &[String]) {
        self.allowed.take_if(|used| used.at != *commit);
        if !entries.is_empty() {
            self.allowed = Some(UsedAllowances {
                at: commit.clone(),
                entries: entries.to_vec(),
            });
        }
    }

    /// Records the warnings about failed changes that the sync of a commit brings back.
    pub fn note_returned(&mut self, commit: &Revision, mut warnings: Vec<String>) {
        self.returned.take_if(|returned| returned.at != *commit);
        if !warnings.is_empty() {
            warnings.truncate(crate::NAMED_DETAILED_MAX);
            self.returned = Some(ReturnedChanges {
                at: commit.clone(),
                warnings,
            });
        }
    }

    /// Returns whether a rollback has chosen the deployed commit.
    pub fn is_rolled_back(&self) -> bool {
        let pinned = self.pinned.iter().map(|pin| &pin.commit);
        pinned
            .chain(&self.rollback_target)
            .any(|target| Some(target) == self.commit.as_ref())
    }

    /// Returns the deployment that the rollback to the deployed commit has undone.
    pub fn undone_deployment(&self) -> Option<&UndoneDeployment> {
        let undone = self.undone.as_ref()?;
        (self.commit.as_ref() == Some(&undone.at) && self.rollback_target == self.commit).then_some(undone)
    }

    /// Notes that `commit` has the tree of `tree_sha256`.
    pub fn see(&mut self, commit: &Revision) {
        self.seen = Some(commit.clone());
        self.seen_sha256 = self.seal(commit);
    }

    /// Returns whether a sync has recorded that `commit` has the tree of `tree_sha256`; an edited record is ignored.
    pub fn has_seen(&self, commit: &Revision) -> bool {
        let seal = self.seal(commit);
        self.seen.as_ref() == Some(commit) && seal.is_some() && self.seen_sha256 == seal
    }

    fn seal(&self, seen: &Revision) -> Option<String> {
        let tree = self.tree_sha256.as_ref()?;
        Some(hex(&Sha256::digest(format!("{seen} {tree}"))))
    }

    /// Remembers that `sync_id` reached `step` of `commit`.
    pub fn remember(&mut self, sync_id: &str, step: usize, commit: &Revision) {
        self.outcomes.push(PastOutcome {
            sync_id: sync_id.to_owned(),
            step,
            commit: commit.clone(),
        });
        let surplus = self.outcomes.len().saturating_sub(OUTCOMES_MAX);
        self.outcomes.drain(..surplus);
    }
}

/// The state znode as it was read. It is unreadable also if its data are of another release.
pub type StateReading = Observed<StateNode>;

/// The content of the state znode.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub enum StateNode {
    /// The znode is absent: treekeeper never synced the cluster, or the znode was removed by hand.
    Absent,
    /// The state, and the data version that a write must expect.
    Present(Box<ClusterState>, DataVersion),
}

impl StateReading {
    /// Parses the `data` of a state znode that the transaction `created` created.
    ///
    /// No size is refused: every state that a server has accepted from a writer must stay readable.
    pub fn new(data: &[u8], version: DataVersion, created: Zxid) -> StateReading {
        #[derive(Deserialize)]
        struct Schema {
            schema: u32,
        }

        let other_schema = |schema: u32| {
            damaged(format!(
                "unsupported schema version {schema} (this release supports {STATE_SCHEMA})"
            ))
        };
        match serde_json::from_slice::<ClusterState>(data) {
            Ok(state) if state.schema != STATE_SCHEMA => other_schema(state.schema),
            Ok(mut state) => {
                state.created = Some(created);
                Observed::Known(StateNode::Present(Box::new(state), version))
            }
            // A state of another schema may not parse, and its schema explains more than the parser's error.
            Err(error) => match serde_json::from_slice::<Schema>(data) {
                Ok(Schema { schema }) if schema != STATE_SCHEMA => other_schema(schema),
                _ => damaged(error.to_string()),
            },
        }
    }

    /// Adds the content of the znode at [`ROOTS_PATH`], if it exists.
    pub fn with_roots(self, roots: Option<(&[u8], DataVersion)>) -> StateReading {
        let Some((data, roots_version)) = roots else {
            return self;
        };
        let (mut state, version) = match self {
            Observed::Known(StateNode::Present(state, version)) => (state, version),
            other => return other,
        };
        match Roots::read(data) {
            Ok(Roots { roots, orphans, odd }) => {
                state.roots = roots;
                state.orphans = orphans;
                state.odd_roots = odd;
                state.roots_version = Some(roots_version);
                Observed::Known(StateNode::Present(state, version))
            }
            Err(error) => damaged(format!("{ROOTS_PATH}: {error}")),
        }
    }

    /// Returns the data version of the state, if it could be read.
    pub fn version(&self) -> Option<DataVersion> {
        match self {
            Observed::Known(StateNode::Present(_, version)) => Some(*version),
            _ => None,
        }
    }

    /// Returns whether the state is known not to exist.
    pub fn is_absent(&self) -> bool {
        matches!(self, Observed::Known(StateNode::Absent))
    }

    /// Returns whether both the state and the list of roots exist.
    pub fn is_whole(&self) -> bool {
        self.state().is_some_and(|state| state.roots_version.is_some())
    }

    /// Returns the state if there is one.
    pub fn state(&self) -> Option<&ClusterState> {
        match self {
            Observed::Known(StateNode::Present(state, _)) => Some(state),
            Observed::Known(StateNode::Absent) | Observed::Unreadable { .. } => None,
        }
    }

    /// Returns the znodes whose data are secret because they were decrypted; all, if the state is unreadable.
    pub fn decrypted(&self) -> SecretPaths {
        match self {
            Observed::Known(StateNode::Present(state, _)) => state.decrypted.clone(),
            Observed::Known(StateNode::Absent) => SecretPaths::default(),
            Observed::Unreadable { .. } => SecretPaths::everything(),
        }
    }

    /// Returns whether a sync in batches is running or was interrupted.
    pub fn is_applying(&self) -> bool {
        self.state().is_some_and(|state| state.phase == Phase::Applying)
    }
}

fn damaged(reason: String) -> StateReading {
    RecordFault::damaged(STATE_PATH, reason).into()
}
