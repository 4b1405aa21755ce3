//! Reading the cluster's own nodes: `/hosts`, the hosts below it, and treekeeper's state.

use treekeeper_model::cluster::{
    ClusterReading, Host, HostRecords, HostsNode, HostsPath, OWN_PATH, ROLLOUT_PATH, ROOTS_PATH, ROSTER_PATH,
    STATE_PATH, StateNode, StateReading,
};
use treekeeper_model::history::{self, EDITS_PATH, HISTORY_PATH};
use treekeeper_model::links::{self, LinkError};
use treekeeper_model::{
    ClusterVersion, DataVersion, LiveTree, NodeData, Observed, RecordFault, SharedBytes, Text, Value,
    ZnodePath, Zxid, decode, printable,
};
use treekeeper_secrets::{MASK, SecretNames};

use super::links::LinkCache;
use super::{Fault, Found, Read, Transport, ZkReply, ZkRequest, refusal};
use crate::operation::{Depth, OpFault, Scope};

/// Above this many hosts `/hosts` is considered damaged.
const HOSTS_MAX: usize = 100_000;

/// The hosts' znode that the configuration names.
#[derive(Clone, Debug, Default)]
pub struct ConfiguredHosts {
    pub path: Option<HostsPath>,
    /// Whether it is read even if the state names another znode.
    pub insists: bool,
}

/// A reading of the cluster's own znodes, without the hosts.
struct OwnNodes {
    cluster: ClusterReading,
    /// The names of the registered hosts, sorted.
    names: Vec<String>,
    roots: Option<(SharedBytes, DataVersion)>,
}

/// Reads `/hosts` and the state in one round trip, and the hosts, if wanted and there are any, in another.
///
/// When the cluster is stopped the hosts are always read, best effort: a refused operator wants to know why.
///
/// # Errors
/// NoAuth on one of them, a missing chroot, a lost session, the request deadline.
pub async fn read_cluster<T: Transport>(
    session: &T,
    depth: Depth,
    configured: &ConfiguredHosts,
) -> Result<ClusterReading, T::Error> {
    // Start over if the state names another hosts znode than the one that was read.
    let mut hosts_path = configured.path.clone().unwrap_or_default();
    let OwnNodes {
        mut cluster, names, ..
    } = loop {
        let own = read_own_nodes(session, depth, &hosts_path).await?;
        match own.cluster.known_state() {
            Some(state) if !configured.insists && state.hosts != hosts_path => {
                hosts_path = state.hosts.clone()
            }
            _ => break own,
        }
    };
    cluster.other_hosts = configured.path.clone().filter(|path| *path != hosts_path);

    // The roster and the rollout cannot exist before the first sync.
    let reads_records = matches!(depth, Depth::HostRecords | Depth::Permitted) && has_state(&cluster);
    let hosts_node = cluster.hosts_node.as_ref();
    let is_stopped = hosts_node.is_some_and(|node| node.version == Ok(ClusterVersion::Stop));
    if (names.is_empty() && !reads_records) || (depth == Depth::Versions && !is_stopped) {
        return Ok(cluster);
    }

    let mut scope = Scope::new(
        Vec::new(),
        names.iter().map(|name| hosts_path.path().join(name)).collect(),
    );
    if reads_records {
        scope.subtrees.extend(unless_absent(&cluster, ROSTER_PATH));
        scope.nodes.extend(unless_absent(&cluster, ROLLOUT_PATH));
    }
    let observed = if names.len() > HOSTS_MAX {
        let reason = format!("{} hosts exceed the limit of {HOSTS_MAX}", names.len());
        Err(session.error_of(Fault::other("reading /hosts", reason)))
    } else if depth == Depth::Permitted {
        session.observe_permitted(&scope).await
    } else {
        session.observe(&scope).await
    };
    let live = match observed {
        // The hosts of a stopped cluster are optional.
        Err(_) if depth == Depth::Versions => return Ok(cluster),
        observed => observed?,
    };

    // Hosts choose where their links lead, so all of them share one limit, and most lead to the same znode.
    let mut cache = LinkCache::default();
    let linked = take_hosts(&mut cluster, &names, &live, &mut cache);
    if reads_records {
        take_host_records(&mut cluster, &live);
    }
    for (place, path) in linked {
        cluster.hosts[place].version = linked_version(session, &mut cluster, &path, &mut cache).await?;
    }
    Ok(cluster)
}

/// Reads the cluster's own znodes in one request.
async fn read_own_nodes<T: Transport>(
    session: &T,
    depth: Depth,
    hosts_path: &HostsPath,
) -> Result<OwnNodes, T::Error> {
    let reads = own_reads(depth, hosts_path);
    let request = ZkRequest::Read(reads.clone());
    let found = match session.send(&request).await? {
        ZkReply::Found(found) => found,
        reply => return Err(refusal(session, &request, reply)),
    };
    debug_assert!(reads.len() == found.len(), "each read has an answer");

    let mut own = OwnNodes {
        cluster: ClusterReading {
            hosts_path: hosts_path.clone(),
            ..ClusterReading::never_synced()
        },
        names: Vec::new(),
        roots: None,
    };
    for (read, found) in reads.iter().zip(found) {
        let is_denied = matches!(found, Found::Refused(OpFault::NoAuth));
        // Without the list, each record is requested.
        if is_denied && read.path().as_str() == OWN_PATH {
            continue;
        }
        if is_denied && depth == Depth::Permitted && own.leave_out(read.path()) {
            continue;
        }
        own.take(read, found).map_err(|fault| session.error_of(fault))?;
    }
    Ok(own.finish())
}

/// Returns the first reads, in the order in which [`OwnNodes::take`] expects them.
fn own_reads(depth: Depth, hosts_path: &HostsPath) -> Vec<Read> {
    let mut reads = vec![
        Read::Data(hosts_path.path().clone()),
        Read::Children(hosts_path.path().clone()),
        Read::Data(ZnodePath::fixed(STATE_PATH)),
        Read::Data(ZnodePath::root()),
        Read::Data(ZnodePath::fixed(ROOTS_PATH)),
    ];
    if depth == Depth::Versions {
        // Only its existence matters.
        reads.push(Read::Data(ZnodePath::fixed(HISTORY_PATH)));
    } else {
        reads.extend([HISTORY_PATH, EDITS_PATH].map(|ring| Read::Children(ZnodePath::fixed(ring))));
    }
    if matches!(depth, Depth::HostRecords | Depth::Permitted) {
        // The list shows which other records need no request. It must follow the state.
        reads.push(Read::Children(ZnodePath::fixed(OWN_PATH)));
    }
    reads
}

impl OwnNodes {
    /// Notes that a znode may not be read; returns whether a reading makes sense without it.
    fn leave_out(&mut self, path: &ZnodePath) -> bool {
        let cluster = &mut self.cluster;
        let may_be_left_out = !path.is_root() && path != cluster.hosts_path.path();
        if path.as_str() == STATE_PATH || (path.as_str() == ROOTS_PATH && cluster.known_state().is_some()) {
            cluster.state = RecordFault::Denied(path.clone()).into();
        }
        if may_be_left_out {
            cluster.denied.push(path.clone());
        }
        may_be_left_out
    }

    /// Stores the answer to one read of the cluster's own znodes.
    fn take(&mut self, read: &Read, found: Found) -> Result<(), Fault> {
        let cluster = &mut self.cluster;
        let path = read.path().as_str();
        let is_hosts = read.path() == cluster.hosts_path.path();
        let numbers =
            |names: &[String]| Some(names.iter().filter_map(|name| history::number(name)).collect());

        match (path, found) {
            ("/", Found::Absent) => return Err(Fault::NoChroot),
            // Only the existence of the chroot's root matters, not whether it is readable.
            ("/", Found::Data(..) | Found::Refused(OpFault::NoAuth)) => {}
            (HISTORY_PATH, Found::Absent) => cluster.is_history_gone = true,
            (HISTORY_PATH, Found::Data(..)) | (_, Found::Absent) => {}
            (HISTORY_PATH, Found::Refused(OpFault::NoAuth)) if matches!(read, Read::Data(_)) => {}
            (_, Found::Data(data, stat)) if is_hosts => cluster.hosts_node = Some(hosts_node(&data, &stat)),
            (_, Found::Children(names)) if is_hosts => self.names = names,
            (STATE_PATH, Found::Data(data, stat)) => {
                cluster.state = StateReading::new(&data, stat.data_version(), Zxid(stat.czxid));
            }
            (ROOTS_PATH, Found::Data(data, stat)) => self.roots = Some((data, stat.data_version())),
            (HISTORY_PATH, Found::Children(names)) => cluster.history = numbers(&names),
            (EDITS_PATH, Found::Children(names)) => cluster.edits = numbers(&names),
            (OWN_PATH, Found::Children(mut names)) => {
                names.sort();
                cluster.own_names = Some(names);
            }
            // No sync depends on the history of edits, so it may be unreadable.
            (EDITS_PATH, Found::Refused(OpFault::NoAuth)) => {}
            (_, Found::Refused(cause)) => return Err(Fault::refused(read.action(), path, cause)),
            (_, other) => return Err(Fault::unexpected(read.action(), path, &other)),
        }
        Ok(())
    }

    /// Assembles the state once everything was taken.
    fn finish(mut self) -> OwnNodes {
        let has_leftovers = self.roots.is_some() || self.cluster.history.is_some();
        self.cluster.is_state_gone = !has_state(&self.cluster) && has_leftovers;
        let has_deployed = self
            .cluster
            .known_state()
            .is_some_and(|state| state.commit.is_some());
        self.cluster.is_history_gone &= has_deployed;

        let roots = self.roots.as_ref().map(|(data, version)| (&data[..], *version));
        self.cluster.state = self.cluster.state.with_roots(roots);
        self.names.sort();
        self
    }
}

/// Returns whether the state's znode exists, even if it is unreadable.
fn has_state(cluster: &ClusterReading) -> bool {
    cluster.state != Observed::Known(StateNode::Absent)
}

/// Returns the path of one of our records, unless the list of them shows that it does not exist.
fn unless_absent(cluster: &ClusterReading, path: &'static str) -> Option<ZnodePath> {
    let path = ZnodePath::fixed(path);
    let names = cluster.own_names.as_ref();
    let may_exist = names.is_none_or(|names| names.iter().any(|name| name == path.name()));
    may_exist.then_some(path)
}

/// Takes the hosts, and returns the index and the znode of each whose version is a link.
///
/// A host that disappeared between the two reads is not counted.
fn take_hosts(
    cluster: &mut ClusterReading,
    names: &[String],
    live: &LiveTree,
    cache: &mut LinkCache,
) -> Vec<(usize, ZnodePath)> {
    let mut linked = Vec::new();
    for name in names {
        let path = cluster.hosts_path.path().join(name);
        let Some(node) = live.find(&path).map(|id| live.content(id)) else {
            continue;
        };
        let name = printable(name).into_owned();
        if node.is_unread() {
            cluster.denied.push(path.clone());
            cluster
                .hosts
                .push(Host::new(name, RecordFault::Denied(path).into()));
            continue;
        }
        let NodeData::Properties(properties) = decode(&node.data) else {
            let fault = RecordFault::Damaged(path, "the data is not a JSON object".to_owned());
            cluster.hosts.push(Host::new(name, fault.into()));
            continue;
        };

        let version = properties.get("version").map(ClusterVersion::from_value);
        // The key `version =>` is a property link: the version is in another znode.
        let is_linked = version.is_none() && properties.get("version =>").is_some();
        cluster.hosts.push(Host {
            name,
            version: Observed::Known(version),
            error: properties.get("error").map(shown),
            output: properties.get("error_tail").and_then(last_line),
            repair_error: properties.get("repair_error").map(shown),
            role: properties.get("role").map(shown),
            state: properties.get("state").map(shown),
            modified_ms: Some(node.mtime_ms),
            reported: Some(node.mzxid),
            registered: Some(node.czxid),
        });
        if is_linked {
            linked.push((cluster.hosts.len() - 1, path.clone()));
            cache.known.learn(path, Some(properties));
        }
    }
    linked
}

/// Takes the roster and the rollout.
fn take_host_records(cluster: &mut ClusterReading, live: &LiveTree) {
    cluster.host_records = Some(HostRecords::of(live));
    for path in [ROSTER_PATH, ROLLOUT_PATH] {
        if let Some(top) = live.find(&ZnodePath::fixed(path)) {
            cluster
                .denied
                .extend(live.unread_from(top).map(|id| live.path(id)));
        }
    }
}

/// Follows a host's link to its version (docs/reference/tree-format.md, "Links").
///
/// A link to nowhere or to an unreadable znode must not fail the reading: `--force` passes such a host.
async fn linked_version<T: Transport>(
    session: &T,
    cluster: &mut ClusterReading,
    host: &ZnodePath,
    cache: &mut LinkCache,
) -> Result<Observed<Option<ClusterVersion>>, T::Error> {
    loop {
        let needed = match links::property(host.as_str(), "version", &cache.known) {
            Ok(value) => return Ok(Observed::Known(Some(shown_version(cluster, &value)))),
            Err(LinkError::Need(path)) => path,
            Err(_) => return Ok(Observed::Known(None)),
        };
        match cache.read(session, needed.clone()).await? {
            None => {}
            Some(Fault::Refused {
                cause: OpFault::NoAuth,
                ..
            }) => {
                if !cluster.denied.contains(&needed) {
                    cluster.denied.push(needed.clone());
                }
                return Ok(RecordFault::Denied(needed).into());
            }
            Some(_) => return Ok(Observed::Known(None)),
        }
    }
}

/// Returns the version that a host's link leads to.
///
/// Hosts choose where their links lead, possibly to a secret, so a value other than the version of `/hosts` is not
/// shown.
fn shown_version(cluster: &ClusterReading, value: &Value) -> ClusterVersion {
    let version = ClusterVersion::from_value(value);
    let wanted = cluster.hosts_node.as_ref().map(|node| &node.version);
    match &version {
        ClusterVersion::Stop | ClusterVersion::Paused => version,
        _ if wanted == Some(&Ok(version.clone())) => version,
        _ => ClusterVersion::Text(Text::from(MASK)),
    }
}

/// Returns the last line of a failed command's output, safe to print.
fn last_line(tail: &Value) -> Option<String> {
    let Value::String(tail) = tail else {
        return None;
    };
    let tail = tail.to_str_lossy();
    let masked = SecretNames::built_in().mask(&tail);
    Some(printable(masked.lines().next_back()?).into_owned())
}

/// Returns the error that a host reports, safe to print: it may quote a command with its password.
fn shown(value: &Value) -> String {
    let text = match value {
        Value::String(text) => text.to_str_lossy().into_owned(),
        other => String::from_utf8_lossy(&other.to_json()).into_owned(),
    };
    printable(&SecretNames::built_in().mask(&text)).into_owned()
}

/// Returns the znode of the hosts, as it was read.
pub fn hosts_node(data: &[u8], stat: &super::Stat) -> HostsNode {
    HostsNode {
        created_ms: Some(stat.ctime_ms),
        ..HostsNode::new(data, stat.data_version()).modified(stat.mtime_ms, Zxid(stat.mzxid))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_in_host_errors() {
        let error = |text: &str| shown(&Value::String(Text::from(text)));
        assert_eq!(
            error("exit 1: psql --token=canary amqp://a:canary@h\u{1b}"),
            "exit 1: psql --token=••• amqp://•••@h\\u{1b}"
        );
        let object = Value::Object(vec![(Text::from("passwd"), Value::String(Text::from("canary")))]);
        assert!(!shown(&object).contains("canary"));
    }
}
