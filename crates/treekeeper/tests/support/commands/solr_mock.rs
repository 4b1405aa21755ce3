//! A Solr node that loads its configsets from ZooKeeper, and responds as Solr 10 was recorded to.
#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use serde_json::{Value, json};

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;
use crate::support::treekeeper::Output;

/// A `solrconfig.xml` that Solr refuses.
pub const BAD: &str = "<config>solr.SerchHandler</config>";
const NODE: &str = "127.0.0.1:8983_solr";

macro_rules! recorded {
    ($name:literal) => {
        include_str!(concat!(
            "../../../../treekeeper-solr/src/recorded/",
            $name,
            ".json"
        ))
        .to_owned()
    };
}

/// The state of the node. Each collection has one core, and a configset of its own name.
#[derive(Default)]
pub struct Node {
    /// The status of every response, instead of Solr's.
    pub outage: Option<u16>,
    /// Whether a synchronous reload times out.
    pub is_slow: bool,
    /// Whether reloads get no response.
    pub hangs: bool,
    /// The collections in `initFailures`.
    pub failed: BTreeSet<String>,
    /// The collections whose core has not started, and which a collection's RELOAD skips.
    pub dead: BTreeSet<String>,
    /// The `solrconfig.xml` that each collection has loaded last.
    pub loaded: BTreeMap<String, String>,
    /// The flags of the fields in the one segment of each collection.
    pub fields: BTreeMap<&'static str, &'static str>,
    /// The `_version_` of each document of `shop`.
    pub documents: Vec<u64>,
    /// The head of every request.
    pub requests: Vec<String>,
    /// The response to the last asynchronous request.
    result: String,
}

/// A cluster with the collections `shop` and `logs`, whose first commit was synced before `[solr]` was configured.
pub struct Shop {
    pub fixture: Fixture,
    pub url: String,
    pub first: String,
    node: Arc<Mutex<Node>>,
}

/// Starts a node on a cluster, and returns its URL and its state.
pub fn start_node(connect: &str) -> (String, Arc<Mutex<Node>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/solr", listener.local_addr().unwrap());
    let node = Arc::<Mutex<Node>>::default();
    let served = Arc::clone(&node);
    let session = OtherClient::connect(connect);
    std::thread::spawn(move || {
        let mut unanswered = Vec::new();
        for stream in listener.incoming().flatten() {
            unanswered.extend(served.lock().unwrap().serve(stream, &session));
        }
    });
    (url, node)
}

impl Shop {
    /// Starts the node; `more` follows `url` in the machine configuration.
    pub fn new(more: &str) -> Shop {
        let fixture = Fixture::new();
        for path in ["/collections", "/live_nodes", &format!("/live_nodes/{NODE}")] {
            fixture.session().create(path, b"");
        }
        for name in ["shop", "logs"] {
            let replica = json!({"core": core(name), "node_name": NODE, "state": "active"});
            let state =
                json!({name: {"configName": name, "shards": {"shard1": {"replicas": {"1": replica}}}}});
            let path = format!("/collections/{name}");
            fixture.session().create(&path, b"");
            fixture
                .session()
                .create(&format!("{path}/state.json"), state.to_string().as_bytes());
        }
        let (url, node) = start_node(fixture.connect());
        let mut shop = Shop {
            url,
            first: String::new(),
            node,
            fixture,
        };
        shop.first = shop.commit("first", "<config/>");
        shop.run("sync").expect(0);
        shop.configure(more);
        shop
    }

    pub fn configure(&self, more: &str) {
        self.fixture
            .configure(&format!("[solr]\nurl = '{}'\n{more}", self.url));
    }

    /// Commits a `solrconfig.xml` for `shop`, and a README with the commit's name.
    pub fn commit(&self, name: &str, config: &str) -> String {
        let files = [
            (
                "treekeeper.toml",
                "[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n",
            ),
            ("c/shop/solrconfig.xml", config),
            ("c/logs/solrconfig.xml", "<config/>"),
            ("README.md", name),
        ];
        self.fixture.commit(name, &files)
    }

    /// Runs a command that is written as words.
    pub fn run(&self, command: &str) -> Output {
        self.fixture
            .treekeeper
            .run(&command.split(' ').collect::<Vec<_>>())
    }

    /// Runs a command that must end with `status`, and returns its output without the log lines.
    pub fn said(&self, command: &str, status: i32) -> String {
        let said = self.fixture.both(&self.run(command).expect(status));
        let lines = said.lines().filter(|line| !line.starts_with("INFO"));
        lines
            .collect::<Vec<_>>()
            .join("\n")
            .replace(self.url.trim_end_matches("/solr"), "URL")
    }

    /// Starts a daemon, and returns it with its address.
    pub fn serve(&self, more: &[&str]) -> (Foreground, String) {
        let arguments = [&["serve", "--listen", "127.0.0.1:0", "--poll", "1s"], more].concat();
        let mut daemon = Foreground::start_with_messages(&self.fixture.treekeeper, &arguments);
        let line = daemon.line_with("treekeeper serves");
        let address = line
            .split("http://")
            .nth(1)
            .unwrap()
            .split(['/', ' '])
            .next()
            .unwrap();
        (daemon, address.trim().to_owned())
    }

    pub fn node(&self) -> MutexGuard<'_, Node> {
        self.node.lock().unwrap()
    }

    /// Returns the `solrconfig.xml` that `shop` has loaded.
    pub fn loaded(&self) -> String {
        self.node().loaded.get("shop").cloned().unwrap_or_default()
    }

    pub fn version(&self) -> Value {
        self.fixture.session().json("/hosts")["version"].take()
    }

    /// Returns the state of the verdict on a commit.
    pub fn verdict(&self, commit: &str) -> Value {
        let ledger = self
            .fixture
            .session()
            .try_get("/treekeeper/promotion")
            .unwrap_or_default();
        let ledger: Value = serde_json::from_slice(&ledger.0).unwrap_or_default();
        let mut verdicts = ledger["verdicts"].as_array().into_iter().flatten();
        verdicts
            .find(|it| it["commit"] == commit)
            .map_or(Value::Null, |it| it["state"].clone())
    }
}

fn core(collection: &str) -> String {
    format!("{collection}_shard1_replica_n1")
}

impl Node {
    /// Responds to a request, or returns its connection.
    fn serve(&mut self, mut stream: TcpStream, session: &OtherClient) -> Option<TcpStream> {
        let lines = BufReader::new(&stream).lines().map_while(Result::ok);
        let head = lines
            .take_while(|line| !line.is_empty())
            .collect::<Vec<_>>()
            .join("\n");
        self.requests.push(head.clone());
        if self.hangs && head.contains("action=RELOAD") {
            return Some(stream);
        }
        let (status, body) = match self.outage {
            Some(status) => (status, String::new()),
            None => self.respond(head.split(' ').nth(1).unwrap_or_default(), session),
        };
        let length = body.len();
        // The client may have been killed.
        let _ = write!(
            stream,
            "HTTP/1.1 {status} x\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
        );
        None
    }

    fn respond(&mut self, target: &str, session: &OtherClient) -> (u16, String) {
        let parameter = |name: &str| {
            let mut pairs = target.split(['?', '&']).filter_map(|pair| pair.split_once('='));
            pairs.find(|(key, _)| *key == name).map(|(_, value)| value)
        };
        match (parameter("action"), parameter("name"), parameter("core")) {
            (Some("STATUS"), ..) => {
                let mut status: Value = serde_json::from_str(&recorded!("status-refused")).unwrap();
                let error = status["initFailures"][core("shop")].take();
                status["initFailures"] = self
                    .failed
                    .iter()
                    .map(|name| (core(name), error.clone()))
                    .collect();
                (200, status.to_string())
            }
            (Some("RELOAD"), Some(name), _) if parameter("async").is_some() => {
                let has_loaded = self.load(name, session);
                self.result = if has_loaded {
                    recorded!("completed")
                } else {
                    recorded!("failed")
                };
                (200, recorded!("submitted"))
            }
            (Some("RELOAD"), Some(_), _) if self.is_slow => (504, String::new()),
            (Some("RELOAD"), Some(name), _) if self.dead.contains(name) => {
                (200, recorded!("no-active-replica"))
            }
            (Some("RELOAD"), Some(name), _) if self.load(name, session) => (200, recorded!("reloaded")),
            (Some("RELOAD"), Some(_), _) => (200, recorded!("refused")),
            (Some("RELOAD"), _, Some(core)) if self.load(&core[..4], session) => {
                (200, recorded!("no-active-replica"))
            }
            (Some("RELOAD"), ..) => (500, recorded!("core-class")),
            (Some("REQUESTSTATUS" | "DELETESTATUS"), ..) => (200, self.result.clone()),
            (Some("CLUSTERSTATUS"), ..) => (
                200,
                json!({"responseHeader": {"status": 0}, "cluster": {"live_nodes": [NODE]}}).to_string(),
            ),
            // Every new collection finds an old index.
            (Some("CREATE"), ..) => {
                self.result = recorded!("failed")
                    .replace("Unable to reload core", "another core is already defined there");
                (200, recorded!("submitted"))
            }
            (Some("COLSTATUS"), ..) => {
                let fields: Value = self
                    .fields
                    .iter()
                    .map(|(name, flags)| (*name, json!({"flags": flags})))
                    .collect();
                let shard = json!({"leader": {"segInfos": {"segments": {"_0": {"fields": fields}}}}});
                let status = json!({"shards": {"shard1": shard}});
                (
                    200,
                    json!({"responseHeader": {"status": 0}, parameter("collection").unwrap(): status})
                        .to_string(),
                )
            }
            _ if target.contains("_version_") => self.count(target),
            // A loaded configuration chooses the status of queries with `responds='NNN'`.
            _ if target.starts_with("/solr/shop/select?") => {
                let chosen = self
                    .loaded
                    .get("shop")
                    .and_then(|config| config.split_once("responds='"));
                (
                    chosen.map_or(200, |(_, rest)| rest[..3].parse().unwrap()),
                    String::new(),
                )
            }
            _ => (404, String::new()),
        }
    }

    /// Responds to a query for all documents, or for a range of versions.
    fn count(&self, target: &str) -> (u16, String) {
        let query = target.split_once('?').unwrap().1;
        let parameters: BTreeMap<_, _> = form_urlencoded::parse(query.as_bytes()).collect();
        let range = parameters["fq"]
            .trim_start_matches("_version_:[")
            .trim_end_matches(']');
        let (low, high) = range.split_once(" TO ").map_or((0, u64::MAX), |(low, high)| {
            (low.parse().unwrap(), high.parse().unwrap())
        });
        let found = Vec::from_iter(self.documents.iter().filter(|it| (low..=high).contains(*it)));
        let newest = Vec::from_iter(found.iter().max().map(|version| json!({"_version_": version})));
        let response = json!({
            "responseHeader": {"status": 0, "params": parameters},
            "shards.info": {format!("http://127.0.0.1:8983/solr/{}/", core("shop")): {}},
            "response": {"numFound": found.len(), "docs": newest},
        });
        (200, response.to_string())
    }

    fn load(&mut self, name: &str, session: &OtherClient) -> bool {
        let config = session.text(&format!("/configs/{name}/solrconfig.xml"));
        if config.contains("SerchHandler") {
            self.failed.insert(name.to_owned());
            return false;
        }
        self.failed.remove(name);
        self.dead.remove(name);
        self.loaded.insert(name.to_owned(), config);
        true
    }
}
