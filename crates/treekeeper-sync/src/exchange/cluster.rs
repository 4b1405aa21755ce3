//! Reading the cluster's own nodes: `/hosts`, the hosts below it, and treekeeper's state.

use std::collections::BTreeSet;
use std::time::Duration;

use treekeeper_model::cluster::{
    ClusterReading, ClusterState, Host, HostRecords, HostsNode, HostsPath, OWN_PATH, ROLLOUT_PATH,
    ROOTS_PATH, ROSTER_PATH, STATE_PATH, StateNode, StateReading,
};
use treekeeper_model::history::{self, EDITS_PATH, HISTORY_PATH};
use treekeeper_model::links::{self, KnownZnodes, LinkError};
use treekeeper_model::{
    ClusterVersion, LiveTree, NodeData, Observed, RecordFault, SharedBytes, Text, Value, ZnodePath, Zxid,
    decode, printable, write_json,
};
use treekeeper_secrets::{MASK, SecretNames};

use super::{Exchange, ExchangeStep, Fault, FollowLinks, Found, LinkCache, Need, Read, ZkReply, ZkRequest};
use crate::operation::{Depth, OpFault, Scope};

/// Above this many hosts `/hosts` is considered damaged.
const HOSTS_MAX: usize = 100_000;

/// A lookup of the version that a host links to.
type LinkLookup = Box<dyn FnMut(&KnownZnodes) -> Result<Value, LinkError> + Send>;

/// Reads `/hosts` and the state in one round trip, and the hosts, if wanted and there are any, in another.
///
/// When the cluster is stopped the hosts are always read, best effort: a refused operator wants to know why.
pub struct ReadCluster {
    depth: Depth,
    hosts_path: HostsPath,
    /// The configured hosts znode, if any.
    configured: Option<HostsPath>,
    /// Whether the hosts znode that the state records overrides the configured one.
    follows: bool,
    step: ReadClusterStep,
    own: OwnNodes,
    hosts: Vec<Host>,
}

#[derive(Default)]
struct OwnNodes {
    hosts_node: Option<HostsNode>,
    names: Vec<String>,
    /// `None` if the znode is absent.
    state: Option<StateReading>,
    roots: Option<(SharedBytes, treekeeper_model::DataVersion)>,
    history: Option<BTreeSet<u64>>,
    edits: Option<BTreeSet<u64>>,
    own_names: Option<Vec<String>>,
    host_records: Option<HostRecords>,
    denied: Vec<ZnodePath>,
    is_state_gone: bool,
    is_history_gone: bool,
}

enum ReadClusterStep {
    Begin,
    /// Everything was requested at once.
    Own,
    Hosts,
    /// A host's version is a link; its index in the list, and the hosts whose links are still to be followed.
    Links(usize, Box<FollowLinks<LinkLookup>>, Vec<(usize, ZnodePath)>),
}

impl ReadCluster {
    /// Returns an exchange that reads to this depth.
    pub fn new(depth: Depth) -> ReadCluster {
        ReadCluster {
            depth,
            hosts_path: HostsPath::default(),
            configured: None,
            follows: true,
            step: ReadClusterStep::Begin,
            own: OwnNodes::default(),
            hosts: Vec::new(),
        }
    }

    /// Reads the hosts at the configured znode; with `insists`, even if the state names another znode.
    pub fn at(mut self, configured: Option<&HostsPath>, insists: bool) -> ReadCluster {
        self.hosts_path = configured.cloned().unwrap_or_default();
        self.configured = configured.cloned();
        self.follows = !insists;
        self
    }

    /// Returns the hosts znode that the state names, if it differs from the znode that was read.
    fn recorded_elsewhere(&self) -> Option<HostsPath> {
        let recorded = &self.own.known_state()?.hosts;
        (self.follows && *recorded != self.hosts_path).then(|| recorded.clone())
    }

    /// Returns the first reads, in the order in which [`OwnNodes::take`] expects them.
    fn reads(&self) -> Vec<Read> {
        let mut reads = vec![
            Read::Data(self.hosts_path.path().clone()),
            Read::Children(self.hosts_path.path().clone()),
            Read::Data(ZnodePath::fixed(STATE_PATH)),
            Read::Data(ZnodePath::root()),
            Read::Data(ZnodePath::fixed(ROOTS_PATH)),
        ];
        if self.depth == Depth::Versions {
            // Only its existence matters.
            reads.push(Read::Data(ZnodePath::fixed(HISTORY_PATH)));
        } else {
            reads.extend([HISTORY_PATH, EDITS_PATH].map(|ring| Read::Children(ZnodePath::fixed(ring))));
        }
        if matches!(self.depth, Depth::HostRecords | Depth::Permitted) {
            // The list shows which other records need no request. It must follow the state.
            reads.push(Read::Children(ZnodePath::fixed(OWN_PATH)));
        }
        reads
    }

    /// Takes the cluster's own znodes, and requests the hosts if the depth needs them.
    fn own_found(&mut self, found: Vec<Found>) -> ExchangeStep<ClusterReading> {
        let reads = self.reads();
        debug_assert!(reads.len() == found.len(), "each read has an answer");
        for (read, found) in reads.iter().zip(found) {
            let is_denied = matches!(found, Found::Refused(OpFault::NoAuth));
            // Without the list, each record is requested.
            if is_denied && read.path().as_str() == OWN_PATH {
                continue;
            }
            if is_denied
                && self.depth == Depth::Permitted
                && self.own.leave_out(read.path(), &self.hosts_path)
            {
                continue;
            }
            if let Err(fault) = self.own.take(read, found, &self.hosts_path) {
                return ExchangeStep::End(Err(fault));
            }
        }
        self.own.finish();

        // Start over if the state names another hosts znode than the one that was read.
        if let Some(recorded) = self.recorded_elsewhere() {
            self.hosts_path = recorded;
            self.own = OwnNodes::default();
            self.step = ReadClusterStep::Own;
            return ExchangeStep::repeat(ZkRequest::Read(self.reads()));
        }

        let is_stopped = self
            .own
            .hosts_node
            .as_ref()
            .is_some_and(|node| node.version == Ok(ClusterVersion::Stop));
        // `names` are the registered hosts, and the records are the roster and the rollout. `Need` says which
        // failures are tolerated: none (`Must`), denials (`Permitted`) or all (`May`).
        match self.depth {
            _ if self.own.names.is_empty() && !self.reads_host_records() => self.end(),
            Depth::Hosts | Depth::HostRecords => self.ask_hosts(Need::Must),
            Depth::Permitted => self.ask_hosts(Need::Permitted),
            Depth::Versions if is_stopped => self.ask_hosts(Need::May),
            Depth::Versions => self.end(),
        }
    }

    /// Returns whether the roster and the rollout are read too; they cannot exist before the first sync.
    fn reads_host_records(&self) -> bool {
        matches!(self.depth, Depth::HostRecords | Depth::Permitted) && self.own.state.is_some()
    }

    fn ask_hosts(&mut self, need: Need) -> ExchangeStep<ClusterReading> {
        let hosts = self.own.names.len();
        if hosts > HOSTS_MAX {
            let limit = HOSTS_MAX;
            return match need {
                Need::Must | Need::Permitted => ExchangeStep::End(Err(Fault::TooManyHosts { hosts, limit })),
                Need::May => self.end(),
            };
        }
        self.own.names.sort();
        self.step = ReadClusterStep::Hosts;
        let mut scope = Scope::new(
            Vec::new(),
            self.own.names.iter().map(|name| self.host(name)).collect(),
        );
        if self.reads_host_records() {
            scope.subtrees.extend(self.own.unless_absent(ROSTER_PATH));
            scope.nodes.extend(self.own.unless_absent(ROLLOUT_PATH));
        }
        ExchangeStep::Observe(scope, need)
    }

    /// Takes the hosts; a host that disappeared between the two reads is not counted.
    fn hosts_found(&mut self, live: &LiveTree, now: Duration) -> ExchangeStep<ClusterReading> {
        let mut linked = Vec::new();
        let mut followed = LinkCache::default();
        for name in std::mem::take(&mut self.own.names) {
            let path = self.host(&name);
            let Some(node) = live.find(&path).map(|id| live.content(id)) else {
                continue;
            };
            let name = printable(&name).into_owned();
            if node.is_unread() {
                self.own.denied.push(path.clone());
                self.hosts.push(Host::new(name, RecordFault::Denied(path).into()));
                continue;
            }
            let NodeData::Properties(properties) = decode(&node.data) else {
                let fault = RecordFault::Damaged(path, "the data is not a JSON object".to_owned());
                self.hosts.push(Host::new(name, fault.into()));
                continue;
            };

            let version = properties.get("version").map(ClusterVersion::from_value);
            // The key `version =>` is a property link: the version is in another znode, which `follow` reads.
            let is_linked = version.is_none() && properties.get("version =>").is_some();
            self.hosts.push(Host {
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
                linked.push((self.hosts.len() - 1, path.clone()));
                followed.learn(path, properties);
            }
        }
        if self.reads_host_records() {
            self.own.take_host_records(live);
        }
        self.follow(followed, linked.into_iter().rev().collect(), now)
    }

    /// Follows the next host's link to its version (docs/reference/tree-format.md, "Links").
    ///
    /// Hosts choose where their links lead, so that all of them share one limit, and most lead to the same znode.
    fn follow(
        &mut self,
        followed: LinkCache,
        mut linked: Vec<(usize, ZnodePath)>,
        now: Duration,
    ) -> ExchangeStep<ClusterReading> {
        let Some((place, path)) = linked.pop() else {
            return self.end();
        };
        let lookup: LinkLookup = Box::new(move |known| links::property(path.as_str(), "version", known));
        self.step = ReadClusterStep::Links(place, Box::new(FollowLinks::after(followed, lookup)), linked);
        self.next(ZkReply::Nothing, now)
    }

    /// Returns the version that a host's link leads to.
    ///
    /// Hosts choose where their links lead, possibly to a secret, so a value other than the version of `/hosts` is not
    /// shown.
    fn linked(&self, value: &Value) -> ClusterVersion {
        let version = ClusterVersion::from_value(value);
        let wanted = self.own.hosts_node.as_ref().map(|node| &node.version);
        match &version {
            ClusterVersion::Stop | ClusterVersion::Paused => version,
            _ if wanted == Some(&Ok(version.clone())) => version,
            _ => ClusterVersion::Text(Text::from(MASK)),
        }
    }

    fn host(&self, name: &str) -> ZnodePath {
        self.hosts_path.path().join(name)
    }

    fn end(&mut self) -> ExchangeStep<ClusterReading> {
        let own = std::mem::take(&mut self.own);
        let hosts = std::mem::take(&mut self.hosts);
        let configured = self.configured.clone();
        ExchangeStep::End(Ok(ClusterReading {
            other_hosts: configured.filter(|configured| *configured != self.hosts_path),
            hosts_path: self.hosts_path.clone(),
            hosts_node: own.hosts_node,
            hosts,
            state: own.state.unwrap_or(Observed::Known(StateNode::Absent)),
            host_records: own.host_records,
            history: own.history,
            edits: own.edits,
            own_names: own.own_names,
            denied: own.denied,
            is_state_gone: own.is_state_gone,
            is_history_gone: own.is_history_gone,
        }))
    }
}

impl OwnNodes {
    /// Notes that a znode may not be read; returns whether a reading makes sense without it.
    fn leave_out(&mut self, path: &ZnodePath, hosts: &HostsPath) -> bool {
        let may_be_left_out = !path.is_root() && path != hosts.path();
        if path.as_str() == STATE_PATH || (path.as_str() == ROOTS_PATH && self.known_state().is_some()) {
            self.state = Some(RecordFault::Denied(path.clone()).into());
        }
        if may_be_left_out {
            self.denied.push(path.clone());
        }
        may_be_left_out
    }

    /// Returns the path of one of our records, unless the list of them shows that it does not exist.
    fn unless_absent(&self, path: &'static str) -> Option<ZnodePath> {
        let path = ZnodePath::fixed(path);
        let names = self.own_names.as_ref();
        let may_exist = names.is_none_or(|names| names.iter().any(|name| name == path.name()));
        may_exist.then_some(path)
    }

    /// Takes the roster and the rollout.
    fn take_host_records(&mut self, live: &LiveTree) {
        self.host_records = Some(HostRecords::of(live));
        for path in [ROSTER_PATH, ROLLOUT_PATH] {
            if let Some(top) = live.find(&ZnodePath::fixed(path)) {
                self.denied.extend(live.unread_from(top).map(|id| live.path(id)));
            }
        }
    }

    fn known_state(&self) -> Option<&ClusterState> {
        self.state.as_ref()?.state()
    }

    /// Stores the answer to one read of the cluster's own znodes.
    fn take(&mut self, read: &Read, found: Found, hosts: &HostsPath) -> Result<(), Fault> {
        let path = read.path().as_str();
        let is_hosts = read.path() == hosts.path();
        let numbers =
            |names: &[String]| Some(names.iter().filter_map(|name| history::number(name)).collect());

        match (path, found) {
            ("/", Found::Absent) => return Err(Fault::NoChroot),
            // Only the existence of the chroot's root matters, not whether it is readable.
            ("/", Found::Data(..) | Found::Refused(OpFault::NoAuth)) => {}
            (HISTORY_PATH, Found::Absent) => self.is_history_gone = true,
            (HISTORY_PATH, Found::Data(..)) | (_, Found::Absent) => {}
            (HISTORY_PATH, Found::Refused(OpFault::NoAuth)) if matches!(read, Read::Data(_)) => {}
            (_, Found::Data(data, stat)) if is_hosts => {
                self.hosts_node = Some(hosts_node(&data, &stat));
            }
            (_, Found::Children(names)) if is_hosts => self.names = names,
            (STATE_PATH, Found::Data(data, stat)) => {
                self.state = Some(StateReading::new(&data, stat.data_version(), Zxid(stat.czxid)));
            }
            (ROOTS_PATH, Found::Data(data, stat)) => self.roots = Some((data, stat.data_version())),
            (HISTORY_PATH, Found::Children(names)) => self.history = numbers(&names),
            (EDITS_PATH, Found::Children(names)) => self.edits = numbers(&names),
            (OWN_PATH, Found::Children(mut names)) => {
                names.sort();
                self.own_names = Some(names);
            }
            // No sync depends on the history of edits, so it may be unreadable.
            (EDITS_PATH, Found::Refused(OpFault::NoAuth)) => {}
            (_, Found::Refused(cause)) => return Err(Fault::refused(read.action(), path, cause)),
            (_, other) => return Err(Fault::unexpected(read.action(), path, &other)),
        }
        Ok(())
    }

    /// Assembles the state once everything was taken.
    fn finish(&mut self) {
        let roots = self.roots.take();
        let is_absent = self.state.is_none();
        self.is_state_gone = is_absent && (roots.is_some() || self.history.is_some());
        let has_deployed = self.known_state().is_some_and(|state| state.commit.is_some());
        self.is_history_gone &= has_deployed;
        let roots = roots.as_ref().map(|(data, version)| (&data[..], *version));
        self.state = self.state.take().map(|state| state.with_roots(roots));
    }
}

impl Exchange for ReadCluster {
    type Output = ClusterReading;

    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<ClusterReading> {
        match (std::mem::replace(&mut self.step, ReadClusterStep::Begin), reply) {
            (ReadClusterStep::Begin, ZkReply::Nothing) => {
                self.step = ReadClusterStep::Own;
                ExchangeStep::repeat(ZkRequest::Read(self.reads()))
            }
            (ReadClusterStep::Own, ZkReply::Found(found)) => self.own_found(found),
            (ReadClusterStep::Hosts, ZkReply::Tree(live)) => self.hosts_found(&live, now),
            // The hosts were optional (`Need::May`), so the reading ends without them.
            (ReadClusterStep::Hosts, ZkReply::Lost(_)) => self.end(),
            // A nested exchange resolves the linked version of the host at `place`. `Err` holds its next step
            // while it is unfinished.
            (ReadClusterStep::Links(place, mut link, linked), reply) => match link.next(reply, now).ended() {
                Err(step) => {
                    self.step = ReadClusterStep::Links(place, link, linked);
                    step
                }
                Ok(answer) => {
                    // A link to nowhere or to an unreadable znode must not fail the reading: `--force` passes such a host.
                    self.hosts[place].version = match answer {
                        Ok(Ok(value)) => Observed::Known(Some(self.linked(&value))),
                        Err(Fault::Refused {
                            path,
                            cause: OpFault::NoAuth,
                            ..
                        }) => {
                            let path = ZnodePath::spelled(&path);
                            if !self.own.denied.contains(&path) {
                                self.own.denied.push(path.clone());
                            }
                            RecordFault::Denied(path).into()
                        }
                        Ok(Err(_)) | Err(_) => Observed::Known(None),
                    };
                    self.follow(link.into_followed(), linked, now)
                }
            },
            (_, ZkReply::Refused(_, cause)) => ExchangeStep::End(Err(Fault::refused(
                "reading",
                self.hosts_path.path().as_str(),
                cause,
            ))),
            (_, reply) => ExchangeStep::End(Err(Fault::unexpected(
                "reading",
                self.hosts_path.path().as_str(),
                &reply,
            ))),
        }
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
        other => {
            let mut json = Vec::new();
            write_json(other, &mut json);
            String::from_utf8_lossy(&json).into_owned()
        }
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
