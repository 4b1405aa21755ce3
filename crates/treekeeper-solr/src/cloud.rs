//! Solr's collections as ZooKeeper stores them: the configset of each, its replicas, and the live nodes.
//!
//! Solr keeps `configs`, `collections` and `live_nodes` side by side, in the root of the cluster or below any znode.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufReader, Read};

use flate2::read::ZlibDecoder;
use serde_json::Value;
use treekeeper_formats::entities::resolve;
use treekeeper_model::{LiveTree, NodeId, ZnodePath, printable};

/// The largest `state.json` that is decompressed.
const STATE_BYTES_MAX: usize = 64 << 20;

/// The collections of one SolrCloud.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SolrCloud {
    /// Sorted by name.
    pub collections: Vec<Collection>,
    /// Znodes that cannot be read or understood, and so may hide more collections.
    pub unknown: Vec<ZnodePath>,
    /// `None` if the live nodes cannot be read.
    pub live_nodes: Option<BTreeSet<String>>,
}

/// One collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collection {
    pub name: String,
    pub configset: String,
    pub replicas: Vec<Replica>,
    /// The names of the replicas of each shard that is in use; a split leaves an inactive one.
    pub shards: BTreeMap<String, Vec<String>>,

    /// Whether the states of the replicas are in the children of `state.json`.
    pub has_per_replica_state: bool,
    /// A RELOAD breaks a read-only collection until its nodes restart.
    pub is_read_only: bool,
    pub own_files: OwnFiles,
}

/// The files that a collection names in place of the standard ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct OwnFiles {
    pub config: Option<String>,
    pub schema: Option<String>,
}

/// One core of a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// Such as `core_node2`.
    pub name: String,
    pub core: String,
    pub node: String,
    /// Whether its node is live, or may be.
    pub is_live: bool,
    /// A PULL replica cannot become the leader, and so cannot take updates.
    pub is_pull: bool,
    /// Such as `active`, `recovering` or `down`; `None` if it is unknown.
    pub state: Option<String>,
}

impl SolrCloud {
    /// Returns the znode below which the Solr of a configset keeps its state.
    pub fn root_of(configset: &ZnodePath) -> ZnodePath {
        let configs = configset.parent();
        configs.and_then(|it| it.parent()).unwrap_or_else(ZnodePath::root)
    }

    /// Returns the SolrCloud below `root`. `read` holds the live nodes, the collections and their `state.json`.
    pub fn of(root: &ZnodePath, read: &LiveTree) -> SolrCloud {
        let is_unread = |id: &NodeId| read.content(*id).is_unread();
        let names = |id| read.children(id).map(|node| read.name(node).to_owned()).collect();
        let live_nodes = read.find(&root.join("live_nodes"));
        let mut cloud = SolrCloud {
            live_nodes: live_nodes.filter(|id| !is_unread(id)).map(names),
            ..SolrCloud::default()
        };
        let top = read.find(&root.join("collections"));
        cloud
            .unknown
            .extend(top.filter(is_unread).map(|id| read.path(id)));
        for id in top.into_iter().flat_map(|top| read.children(top)) {
            match cloud.collection(read, id) {
                Ok(collection) => cloud.collections.push(collection),
                // A deleted collection can leave an empty znode behind.
                Err(id)
                    if read.name(id) != "state.json"
                        && read.children(id).next().is_none()
                        && !is_unread(&id) => {}
                Err(id) => cloud.unknown.push(read.path(id)),
            }
        }
        cloud
    }

    /// Returns the collections that use a configset.
    pub fn users<'a>(&'a self, configset: &'a ZnodePath) -> impl Iterator<Item = &'a Collection> + Clone {
        self.collections
            .iter()
            .filter(|it| it.configset == configset.name())
    }

    /// Returns the collection at `id`, or the znode that cannot be understood.
    fn collection(&self, read: &LiveTree, id: NodeId) -> Result<Collection, NodeId> {
        let name = read.name(id);
        let state = match read.child(id, "state.json") {
            Some(state) => json(&read.content(state).data).ok_or(state)?[name].clone(),
            None => Value::Null,
        };

        let text = |value: &Value| value.as_str().map(str::to_owned);
        // Solr 9 and later keep the settings in `state.json`, and earlier versions in the collection's znode.
        let older = json(&read.content(id).data).unwrap_or_default();
        let setting = |key: &str| text(&state[key]).or_else(|| text(&older[key]));
        let file = |key: &str| resolve("", &setting(key)?);
        let is_set = |key: &str| {
            state[key]
                .to_string()
                .trim_matches('"')
                .eq_ignore_ascii_case("true")
        };

        // With `perReplicaState`, the current states are in the children of `state.json`, not in its data.
        let own_states = per_replica_states(read, id);
        let has_per_replica_state = is_set("perReplicaState");
        let replicas =
            values(&state["shards"]).flat_map(|shard| shard["replicas"].as_object().into_iter().flatten());
        let replicas = replicas.map(|(name, replica)| {
            let node = text(&replica["node_name"]).unwrap_or_default();
            Replica {
                name: name.clone(),
                core: text(&replica["core"]).unwrap_or_default(),
                is_pull: replica["type"] == "PULL",
                // If the live nodes cannot be read, every node counts as live.
                is_live: self.live_nodes.as_ref().is_none_or(|live| live.contains(&node)),
                node,
                state: if has_per_replica_state {
                    own_states.get(name.as_str()).map(|state| (*state).to_owned())
                } else {
                    text(&replica["state"])
                },
            }
        });

        let mut shards = BTreeMap::new();
        for (name, shard) in state["shards"].as_object().into_iter().flatten() {
            if shard["state"].as_str().is_none_or(|it| it == "active") {
                let replicas = shard["replicas"]
                    .as_object()
                    .into_iter()
                    .flat_map(|all| all.keys());
                shards.insert(name.clone(), replicas.cloned().collect());
            }
        }

        Ok(Collection {
            shards,
            name: name.to_owned(),
            configset: setting("configName").ok_or(id)?,
            is_read_only: is_set("readOnly"),
            own_files: OwnFiles {
                config: file("property.config"),
                schema: file("property.schema"),
            },
            replicas: replicas.collect(),
            has_per_replica_state,
        })
    }
}

impl Collection {
    /// Returns whether the collection has replicas on live nodes, and all of them are down.
    pub fn is_down(&self) -> bool {
        let mut live = self.replicas.iter().filter(|it| it.is_live).peekable();
        live.peek().is_some() && live.all(|it| it.state.as_deref() == Some("down"))
    }

    /// Counts the active replicas of each shard that is in use.
    pub fn active_by_shard(&self) -> Vec<usize> {
        self.count_active(|_| true)
    }

    fn count_active(&self, is_counted: impl Fn(&Replica) -> bool) -> Vec<usize> {
        let active: BTreeSet<&String> = self
            .replicas
            .iter()
            .filter(|it| it.is_active() && it.state.is_some() && is_counted(it))
            .map(|it| &it.name)
            .collect();
        self.shards
            .values()
            .map(|names| names.iter().filter(|name| active.contains(name)).count())
            .collect()
    }

    /// Returns whether each shard has an active replica that can take updates.
    pub fn serves_every_shard(&self) -> bool {
        !self.shards.is_empty() && !self.count_active(|replica| !replica.is_pull).contains(&0)
    }

    /// Says why a read-only collection is left out; safe to print.
    pub(super) fn read_only_warning(&self) -> String {
        format!(
            "{} is not reloaded, because a reload would break a read-only collection; Solr loads the files \
             when the collection becomes writable",
            printable(&self.name)
        )
    }
}

impl Replica {
    /// Returns whether the replica serves requests, or may.
    pub(crate) fn is_active(&self) -> bool {
        self.is_live && self.state.as_deref().is_none_or(|state| state == "active")
    }
}

/// Returns the newest state of each replica among the children of `state.json`, which are named `REPLICA:VERSION:STATE`.
fn per_replica_states(read: &LiveTree, collection: NodeId) -> BTreeMap<&str, &'static str> {
    let parse = |id| {
        let mut parts = read.name(id).split(':');
        let replica = parts.next()?;
        let version = parts.next()?.parse::<u64>().ok()?;
        let state = match parts.next()? {
            "A" => "active",
            "R" => "recovering",
            "F" => "recovery_failed",
            _ => "down",
        };
        Some((version, replica, state))
    };
    let children = read
        .child(collection, "state.json")
        .into_iter()
        .flat_map(|state| read.children(state));
    let oldest_first: BTreeSet<_> = children.filter_map(parse).collect();
    oldest_first
        .into_iter()
        .map(|(_, replica, state)| (replica, state))
        .collect()
}

/// Parses JSON, which Solr compresses with zlib above `minStateByteLenForCompression`.
fn json(data: &[u8]) -> Option<Value> {
    serde_json::from_slice(data).ok().or_else(|| {
        let inflated = ZlibDecoder::new(data).take(STATE_BYTES_MAX as u64);
        serde_json::from_reader(BufReader::new(inflated)).ok()
    })
}

fn values(object: &Value) -> impl Iterator<Item = &Value> {
    object.as_object().into_iter().flat_map(|object| object.values())
}
