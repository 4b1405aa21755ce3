//! One random case: what the files say, what is live, who may do what, and the operations on it.
//!
//! What the files say is kept as a map from paths to properties, which the oracle compares with what another
//! client reads; nothing here uses the planner.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Map, Value, json};
use tokio_util::sync::CancellationToken;
use treekeeper_engine::{self as engine, ConnectionOptions, Job, RepositorySource, updates};
use treekeeper_git::ReadLimits;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::{Intent, OnDrift, Overlay, Ownership};
use treekeeper_plan::saved::SavedPlan;
use treekeeper_plan::{BatchLimits, DeleteBudget};
use treekeeper_secrets::SecretNames;
use treekeeper_session::SessionOptions;
use treekeeper_sources::Rules;
use treekeeper_sync::action::Overrides;
use treekeeper_sync::gate::{HostRules, Policy};
use treekeeper_sync::operation::{BackupRules, CommitChoice, Context, Mode, Operation, Receipt, SyncOptions};
use treekeeper_testkit::random::Random;
use treekeeper_zookeeper::{Acl, Error, ErrorCode, Permissions, Stat};

use crate::support::mirror::options as git_options;
use crate::support::other_client::{OtherClient, wait};
use crate::support::repository::Repository;
use crate::support::server::Server;

/// Properties by path; parents come before their children.
type Nodes = BTreeMap<String, Map<String, Value>>;

/// What differs from case to case.
#[derive(Debug)]
pub struct Case {
    /// What the files say.
    pub desired: Nodes,
    /// How overlays are layered.
    pub overlay: Overlay,
    /// `--prune-roots`.
    pub prune_roots: bool,
    pub on_drift: OnDrift,
    pub ownership: Ownership,
    /// What an earlier commit said, if one was synced.
    pub earlier: Option<Nodes>,
    /// What was then edited by hand.
    edits: Vec<Edit>,
    /// Nodes and the permissions left to everyone.
    acls: Vec<(String, Permissions)>,
    /// What `/hosts` is set to, and a host's version.
    version: Option<Value>,
    host: Option<Value>,
    budget: usize,
    /// Operations of a transaction; small limits, so that plans need batches.
    operations_max: usize,
}

/// A manual edit of one node.
#[derive(Debug)]
struct Edit {
    path: String,
    /// Its new properties; without them it is deleted.
    properties: Option<Map<String, Value>>,
    /// Whether it is ephemeral, if it is created.
    is_ephemeral: bool,
}

const NAMES: [&str; 3] = ["x", "y", "z"];

/// Returns every path that a case may name, parents first.
fn universe() -> Vec<String> {
    let mut paths = Vec::new();
    for root in ["/a", "/b", "/c"] {
        paths.push(root.to_owned());
        for one in NAMES {
            paths.push(format!("{root}/{one}"));
            paths.extend(NAMES.iter().map(|two| format!("{root}/{one}/{two}")));
        }
    }
    paths
}

fn own_nodes() -> [&'static str; 7] {
    [
        "/",
        "/hosts",
        "/treekeeper",
        "/treekeeper/state",
        "/treekeeper/roots",
        "/treekeeper/history",
        "/ZktoolsLocks",
    ]
}

fn parent(path: &str) -> &str {
    match path.rfind('/') {
        Some(0) | None => "/",
        Some(end) => &path[..end],
    }
}

fn properties(random: &mut Random) -> Map<String, Value> {
    let mut properties = Map::new();
    for key in ["n", "password", "w"] {
        if random.happens(40) {
            properties.insert(key.to_owned(), json!(random.below(3)));
        }
    }
    properties
}

/// Returns random nodes below some roots; every node's parent is among them.
fn nodes(random: &mut Random, roots: &[&str]) -> Nodes {
    let mut nodes = Nodes::new();
    for path in universe() {
        let is_root = parent(&path) == "/";
        let root = &path[..2];
        let wanted =
            roots.contains(&root) && (is_root || nodes.contains_key(parent(&path)) && random.happens(50));
        if wanted {
            nodes.insert(path, properties(random));
        }
    }
    nodes
}

impl Case {
    /// Returns the case of a stream of numbers.
    pub fn generate(random: &mut Random) -> Case {
        let roots = random.pick(&[&["/a"][..], &["/a", "/b"], &["/a", "/b"]]);
        let earlier_roots = random.pick(&[&["/a"][..], &["/a", "/c"], &["/b", "/c"]]);
        let desired = nodes(random, roots);
        let earlier = random.happens(70).then(|| {
            if random.happens(30) {
                desired.clone()
            } else {
                nodes(random, earlier_roots)
            }
        });
        let paths = universe();
        let edits = (0..random.below(7))
            .map(|_| Edit {
                properties: (!random.happens(25)).then(|| properties(random)),
                path: random.pick(&paths),
                is_ephemeral: random.happens(60),
            })
            .collect();
        let rights = [
            Permissions::READ | Permissions::CREATE | Permissions::DELETE,
            Permissions::READ | Permissions::WRITE | Permissions::DELETE,
            Permissions::READ | Permissions::WRITE | Permissions::CREATE,
            Permissions::READ,
            Permissions::WRITE | Permissions::CREATE | Permissions::DELETE,
        ];
        let count = if random.happens(50) {
            0
        } else {
            1 + random.below(2)
        };
        let acls = (0..count)
            .map(|_| {
                let path = if random.happens(20) {
                    random.pick(&own_nodes()[..6]).to_owned()
                } else {
                    random.pick(&paths)
                };
                // A cluster whose own nodes can't be read is no case for plans.
                let rights = if path.starts_with("/a") || path.starts_with("/b") {
                    &rights[..]
                } else {
                    &rights[..4]
                };
                (path, random.pick(rights))
            })
            .collect();
        Case {
            desired,
            overlay: random.pick(&[Overlay::Merge, Overlay::Replace]),
            prune_roots: random.happens(50),
            on_drift: OnDrift::Overwrite,
            ownership: Ownership::default(),
            earlier,
            edits,
            acls,
            version: random
                .happens(15)
                .then(|| random.pick(&[Value::Null, json!(false), json!("by hand")])),
            host: random.happens(10).then(|| json!("an older one")),
            budget: if random.happens(10) { 0 } else { 100 },
            operations_max: if random.happens(40) { 7 } else { 1_000 },
        }
    }
}

/// Writes nodes as a tree file for each root.
fn files(nodes: &Nodes) -> Vec<(String, String)> {
    let mut files: BTreeMap<String, String> = BTreeMap::new();
    for (path, properties) in nodes {
        let depth = path.matches('/').count() - 1;
        let name = path.rsplit('/').next().unwrap();
        let text = files.entry(format!("{}.zk", &path[1..2])).or_default();
        text.push_str(&format!("{}/{name}\n", "  ".repeat(depth)));
        for (key, value) in properties {
            text.push_str(&format!("{}{key} = {value}\n", "  ".repeat(depth + 1)));
        }
    }
    files.into_iter().collect()
}

fn commit(repository: &Repository, nodes: &Nodes) -> String {
    let files = files(nodes);
    let files: Vec<(&str, &str)> = files
        .iter()
        .map(|(name, text)| (name.as_str(), text.as_str()))
        .collect();
    repository.commit(&files)
}

/// The chroot of a case.
pub struct Cluster<'a> {
    connect: String,
    other_client: OtherClient,
    /// Keeps the ephemeral nodes.
    _others: OtherClient,
    repository: &'a Repository,
    commit: String,
}

/// A node's counters on the server; they are visible without any permission.
type Counters = (i64, i64, i32, i64, i32);

/// The nodes that are there, and their counters.
pub type Frozen = BTreeMap<String, Counters>;

/// Returns only the part that the files manage.
pub fn tree_of(frozen: &Frozen) -> Frozen {
    let is_own = |path: &str| own_nodes().contains(&path);
    let nodes = frozen.iter().filter(|(path, _)| !is_own(path));
    nodes.map(|(path, counters)| (path.clone(), *counters)).collect()
}

fn counters(stat: &Stat) -> Counters {
    (
        stat.czxid,
        stat.mzxid,
        stat.version,
        stat.pzxid,
        stat.num_children,
    )
}

impl<'a> Cluster<'a> {
    /// Builds the initial state: an earlier sync, edits, ACLs, hosts, and the commit to be deployed.
    pub fn build(case: &Case, repository: &'a Repository, random: &mut Random) -> Cluster<'a> {
        let connect = Server::shared().chroot();
        let other_client = OtherClient::connect(&connect);
        let mut cluster = Cluster {
            _others: OtherClient::connect(&connect),
            commit: String::new(),
            connect,
            other_client,
            repository,
        };
        if let Some(earlier) = &case.earlier {
            cluster.commit = commit(repository, earlier);
            let receipt = cluster.run(cluster.operation(case, Mode::Apply, 1_000, 100));
            assert!(
                matches!(receipt.outcome, treekeeper_sync::operation::Outcome::Applied),
                "{receipt:?}"
            );
        }
        cluster.edit(case, random);
        if let Some(host) = &case.host {
            cluster
                .other_client
                .create_if_absent("/hosts", b"{\"version\":\"initial\"}");
            let data = json!({ "version": host }).to_string();
            cluster.other_client.create("/hosts/web-1", data.as_bytes());
        }
        if let (Some(version), true) = (&case.version, cluster.other_client.exists("/hosts")) {
            let data = json!({ "version": version }).to_string();
            cluster.other_client.set("/hosts", data.as_bytes());
        }
        for (path, permission) in &case.acls {
            if cluster.other_client.exists(path) {
                // Without the admin permission the ACL can't be set again, which is not needed.
                let acl = [Acl::anyone(*permission)];
                let _ = wait(cluster.other_client.client().set_acl(path, &acl, -1));
            }
        }
        cluster.commit = commit(repository, &case.desired);
        cluster
    }

    fn edit(&self, case: &Case, random: &mut Random) {
        for edit in &case.edits {
            let path = edit.path.as_str();
            let stat = wait(self.other_client.client().exists(path)).unwrap();
            let holder = wait(self.other_client.client().exists(parent(path))).unwrap();
            let may_hold = holder.is_some_and(|stat| stat.ephemeral_owner == 0);
            match (&edit.properties, stat) {
                (None, Some(_)) => {
                    self.other_client.delete_tree(path);
                }
                (Some(properties), Some(_)) => {
                    // Whitespace and the order of keys mean nothing.
                    let mut text = serde_json::to_string_pretty(properties).unwrap();
                    if random.happens(50) {
                        text = format!(" {text}");
                    }
                    self.other_client.set(path, text.as_bytes());
                }
                (Some(properties), None) if may_hold => {
                    let text = Value::Object(properties.clone()).to_string();
                    if edit.is_ephemeral {
                        self._others.create_ephemeral(path, text.as_bytes())
                    } else {
                        self.other_client.create(path, text.as_bytes())
                    }
                }
                _ => {}
            }
        }
    }

    fn operation(&self, case: &Case, mode: Mode, operations_max: usize, budget: usize) -> Operation {
        Operation::sync(options(case, mode), self.context(operations_max, budget))
    }

    fn context(&self, operations_max: usize, budget: usize) -> Context {
        Context {
            backup: BackupRules::default(),
            before_sync: Vec::new(),
            follow_ups: Default::default(),
            acl: Default::default(),
            sync_id: uuid::Uuid::new_v4().simple().to_string(),
            actor: "a test".to_owned(),
            lock_wait: Duration::ZERO,
            delete_budget: DeleteBudget {
                znodes_max: budget,
                percent_max: 0,
            },
            batch_limits: BatchLimits {
                transaction_operations_max: operations_max,
                batch_operations_max: operations_max,
                ..BatchLimits::default()
            },
            hosts: HostRules::default(),
            protect: Vec::new(),
            secrets: SecretNames::default(),
        }
    }

    fn run(&self, operation: Operation) -> Receipt {
        let source = RepositorySource::new(
            git_options(self.repository),
            Some(self.commit.clone()),
            ReadLimits::default(),
        );
        let session = SessionOptions {
            connect: self.connect.clone(),
            ..SessionOptions::default()
        };
        let job = Job {
            operation,
            repository: Some(source.mirror_first()),
            solr: None,
            cluster: None,
        };
        let access = ConnectionOptions::new(session, LockStyle::Zktools, "a test");
        let (updates, _) = updates();
        let cancel = CancellationToken::new();
        wait(async {
            let mut link = engine::open(access, &updates, &cancel).await.expect("a session");
            let receipt = engine::drive(job, &mut link, &updates, &cancel).await;
            link.close().await;
            receipt
        })
    }

    /// Plans the commit and asks the server about it.
    pub fn plan(&self, case: &Case, mode: Mode) -> Receipt {
        let operation = self.operation(case, mode, case.operations_max, case.budget);
        self.run(operation.with_server_check())
    }

    /// Applies a saved plan.
    pub fn apply(&self, case: &Case, saved: Arc<SavedPlan>) -> Receipt {
        let context = self.context(case.operations_max, case.budget);
        self.run(Operation::apply(saved, options(case, Mode::Apply), context))
    }

    /// Returns the counters of every node that a case may name; zeros where the server hides them, as 3.9.2 does.
    pub fn freeze(&self) -> Frozen {
        let paths = universe().into_iter().chain(own_nodes().map(str::to_owned));
        paths
            .filter_map(|path| match wait(self.other_client.client().exists(&path)) {
                Err(Error::Server(ErrorCode::NoAuth)) => Some((path, Counters::default())),
                stat => Some((path, counters(&stat.unwrap()?))),
            })
            .collect()
    }

    /// Returns the counters of the nodes that the files manage.
    pub fn freeze_tree(&self) -> Frozen {
        tree_of(&self.freeze())
    }

    /// Returns the properties of a node; `None` if it is absent or can't be read.
    pub fn properties(&self, path: &str) -> Option<Map<String, Value>> {
        let (data, _) = wait(self.other_client.client().get_data(path)).ok()?;
        Some(serde_json::from_slice(&data).unwrap_or_default())
    }

    /// Returns whether the live tree is as the files say, except for ephemeral nodes and their ancestors;
    /// `None` if a node can't be read.
    pub fn is_as_desired(&self, case: &Case) -> Option<bool> {
        let mut live: BTreeMap<String, (Map<String, Value>, bool)> = BTreeMap::new();
        for path in universe() {
            let client = self.other_client.client();
            if wait(client.exists(&path)).ok()?.is_none() {
                continue;
            }
            let (data, stat) = wait(client.get_data(&path)).ok()?;
            let properties = if data.is_empty() {
                Map::new()
            } else {
                serde_json::from_slice(&data).unwrap()
            };
            live.insert(path, (properties, stat.ephemeral_owner != 0));
        }
        let stays = |path: &str| {
            let below = format!("{path}/");
            live.iter().any(|(other, (_, is_ephemeral))| {
                *is_ephemeral && (other == path || other.starts_with(&below))
            })
        };
        let all_there = case
            .desired
            .iter()
            .all(|(path, properties)| live.get(path).is_some_and(|(found, _)| found == properties));
        let managed = |path: &str| {
            let is_pruned = case.prune_roots && self.was_managed(case, &path[..2]);
            case.desired.contains_key(&path[..2]) || is_pruned
        };
        let nothing_else = live
            .keys()
            .all(|path| case.desired.contains_key(path) || !managed(path) || stays(path));
        Some(all_there && nothing_else)
    }

    fn was_managed(&self, case: &Case, root: &str) -> bool {
        case.earlier
            .as_ref()
            .is_some_and(|earlier| earlier.contains_key(root))
    }
}

fn options(case: &Case, mode: Mode) -> SyncOptions {
    SyncOptions {
        mode,
        policy: Policy {
            intent: Intent::Repair,
            overrides: Overrides {
                prune_roots: case.prune_roots,
                ..Overrides::default()
            },
            lock: LockStyle::Zktools,
        },
        wanted: CommitChoice::Named,
        on_drift: Some(case.on_drift),
        rules: Rules {
            overlay: case.overlay,
            ownership: case.ownership.clone(),
            ..Rules::default()
        },
        ..SyncOptions::default()
    }
}
