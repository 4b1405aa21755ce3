//! A SolrCloud with two nodes and one collection, which answers the product's own requests.
//!
//! It refuses a file with a bad value while its old core keeps serving, is sometimes slow, and can lose a node,
//! which returns with the files that it had.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use treekeeper_controller::Runtime;
use treekeeper_model::follow_up::Reload;
use treekeeper_model::{DataVersion, LiveNode, LiveTree, Tree, ZnodePath};
use treekeeper_solr::{Configsets, Nodes, Response, SolrCloud, SolrMessage, Unanswered};
use treekeeper_sync::operation::Timestamp;

use crate::planted::{Harm, SOLR_CORES, SOLR_FILE};
use crate::process::Clock;
use crate::time::{MILLISECOND, Micros};
use crate::world::World;

const NODES: [usize; 2] = [0, 1];
const COLLECTION: &str = "shop";

/// The Solr of one cluster.
pub struct Solr {
    world: World,
    nodes: RefCell<[Node; 2]>,
    /// The results of asynchronous requests.
    results: RefCell<BTreeMap<String, Value>>,
}

#[derive(Clone, Copy, Default)]
struct Node {
    down_until: Micros,
    /// Whether the last load of its core has failed.
    has_failed: bool,
}

impl Solr {
    /// Returns a Solr whose nodes are live.
    pub fn new(world: World) -> Solr {
        Solr {
            world,
            nodes: RefCell::default(),
            results: RefCell::default(),
        }
    }

    /// Takes one of the nodes down for a while.
    pub fn lose_node(&self, span: Micros) {
        self.world.count("solr: nodes lost");
        self.nodes.borrow_mut()[self.world.below(2) as usize].down_until = self.world.now() + span;
    }

    /// Brings the lost nodes back.
    pub fn restart_nodes(&self) {
        for node in self.nodes.borrow_mut().iter_mut() {
            node.down_until = 0;
        }
    }

    /// Returns the znodes in which Solr keeps its collection and its live nodes.
    pub fn znodes(&self) -> LiveTree {
        let replica = |node: usize| {
            (
                SOLR_CORES[node],
                json!({ "core": SOLR_CORES[node], "node_name": node.to_string(), "state": "active" }),
            )
        };
        let shards = json!({ "shard1": { "replicas": BTreeMap::from(NODES.map(replica)) } });
        let state = json!({ COLLECTION: { "configName": COLLECTION, "shards": shards } });

        let znode = |data: &str| LiveNode {
            data: data.as_bytes().into(),
            version: DataVersion(0),
            ..LiveNode::unread()
        };
        let mut tree = Tree::new(znode(""));
        let home = tree.add(tree.root(), "app", znode(""));
        let collections = tree.add(home, "collections", znode(""));
        let collection = tree.add(collections, COLLECTION, znode(""));
        tree.add(collection, "state.json", znode(&state.to_string()));
        let live_nodes = tree.add(home, "live_nodes", znode(""));
        for node in NODES.into_iter().filter(|node| self.is_live(*node)) {
            tree.add(live_nodes, node.to_string(), znode(""));
        }
        tree
    }

    fn is_live(&self, node: usize) -> bool {
        self.nodes.borrow()[node].down_until <= self.world.now()
    }

    /// Loads the core of a node from the file as it is now, and returns whether that has succeeded.
    fn load(&self, node: usize) -> bool {
        let harmful = self.world.with_checker(|checker| checker.harmful());
        let is_refused = harmful.contains(&(SOLR_FILE.to_owned(), Harm::Refused));
        if is_refused {
            self.world
                .with_checker(|checker| checker.note_complaint(SOLR_FILE));
        }
        self.nodes.borrow_mut()[node].has_failed = is_refused;
        if is_refused {
            self.world.count("solr: refused");
        } else {
            self.world.count("solr: loaded");
            self.world
                .with_checker(|checker| checker.solr_loaded(SOLR_CORES[node]));
        }
        !is_refused
    }

    fn reload_collection(&self) -> Value {
        let mut result = json!({});
        for node in NODES.into_iter().filter(|node| self.is_live(*node)) {
            if self.load(node) {
                result["success"][node.to_string()] = json!({});
            } else {
                result["failure"][node.to_string()] = json!("Unable to reload core");
            }
        }
        result
    }

    fn answer(&self, node: usize, parameters: &BTreeMap<&str, &str>) -> Value {
        match (parameters["action"], parameters.get("async")) {
            ("STATUS", _) if self.nodes.borrow()[node].has_failed => {
                json!({ "initFailures": { SOLR_CORES[node]: "a bad value" } })
            }
            ("STATUS", _) => json!({ "initFailures": {} }),
            ("RELOAD", _)
                if parameters
                    .get("core")
                    .is_some_and(|core| *core != SOLR_CORES[node]) =>
            {
                json!({ "error": { "msg": "No such core" } })
            }
            ("RELOAD", _) if parameters.contains_key("core") => {
                if self.load(node) {
                    json!({})
                } else {
                    json!({ "error": { "msg": "Unable to reload core: a bad value" } })
                }
            }
            ("RELOAD", None) => self.reload_collection(),
            ("RELOAD", Some(id)) => {
                let mut result = self.reload_collection();
                let state = if result["failure"].is_null() {
                    "completed"
                } else {
                    "failed"
                };
                result["status"] = json!({ "state": state });
                self.results.borrow_mut().insert((*id).to_owned(), result);
                json!({})
            }
            ("REQUESTSTATUS", _) => self.results.borrow()[parameters["requestid"]].clone(),
            ("DELETESTATUS", _) => {
                self.results.borrow_mut().remove(parameters["requestid"]);
                json!({})
            }
            (action, _) => json!({ "error": { "msg": format!("unknown action {action}") } }),
        }
    }
}

impl Nodes for Solr {
    type Url = usize;

    fn urls(&self) -> &[usize] {
        &NODES
    }

    fn parallel(&self) -> usize {
        1
    }

    fn timeout(&self) -> Duration {
        Duration::from_secs(60)
    }

    fn checks_handlers(&self) -> bool {
        false
    }

    async fn get(
        &self,
        &node: &usize,
        _: &str,
        parameters: &[(&str, &str)],
        deadline: Duration,
    ) -> Result<Response, Unanswered> {
        self.world
            .sleep(self.world.between(MILLISECOND, 4 * MILLISECOND))
            .await;
        if !self.is_live(node) {
            return Err(Unanswered::Failed(format!("node {node} is down")));
        }

        // A request that times out may have been carried out.
        let parameters = parameters.iter().copied().collect();
        let has_faults = self.world.with(|inner| inner.rates.per_call > 0);
        if has_faults && self.world.below(12) == 0 {
            self.world.count("solr: timed out");
            if self.world.below(2) == 0 {
                self.answer(node, &parameters);
            }
            self.sleep(deadline).await;
            return Err(Unanswered::Late(format!("node {node} is slow")));
        }

        let mut body = self.answer(node, &parameters);
        body["responseHeader"] = json!({ "status": 0 });
        let status = if body["error"].is_null() { 200 } else { 500 };
        Ok(Response::new(status, body.to_string().as_bytes()))
    }

    fn now(&self) -> Duration {
        Clock::of(&self.world).now()
    }

    async fn sleep(&self, span: Duration) {
        Clock::of(&self.world).sleep(span).await;
    }

    fn unique_id(&self) -> String {
        self.world.draw(|random| random.hexadecimal(16))
    }
}

impl Configsets for Solr {
    async fn clouds(&self, reloads: &[&Reload]) -> Result<BTreeMap<ZnodePath, SolrCloud>, String> {
        let cloud = |configset: &ZnodePath| SolrCloud::of(&SolrCloud::root_of(configset), &self.znodes());
        Ok(reloads
            .iter()
            .map(|reload| (reload.configset.clone(), cloud(&reload.configset)))
            .collect())
    }

    async fn cloud_of(&self, configset: &ZnodePath, _: &str) -> Option<SolrCloud> {
        Some(SolrCloud::of(&SolrCloud::root_of(configset), &self.znodes()))
    }

    async fn files(&self, configset: &ZnodePath) -> Option<treekeeper_solr::FileSet> {
        Some(treekeeper_solr::FileSet::of_live(&self.znodes(), configset))
    }

    /// The model's errors quote no file.
    async fn mask(&self, _: &ZnodePath, _: Vec<&mut SolrMessage>) {}

    fn are_promoted(&self) -> bool {
        true
    }

    fn time(&self) -> Timestamp {
        Timestamp::UNIX_EPOCH + Nodes::now(self)
    }
}
