//! A session beside the program under test: it prepares trees, edits them, holds locks and reads the result.
//!
//! It is treekeeper's own client library in blocking form, and every failure panics. The checks that must not share
//! code with the product use the test kit's client.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, OnceLock};

use tokio::runtime::Runtime;
use treekeeper_zookeeper::sasl::DigestMd5;
use treekeeper_zookeeper::{Acl, Client, CreateMode, Error, ErrorCode, Options, Stat};

/// A live session of another client.
pub struct OtherClient {
    client: Client,
}

/// One znode as a dump shows it.
#[derive(Clone, Debug)]
pub struct DumpedNode {
    /// The complete path, from the chroot.
    pub path: String,
    pub data: Vec<u8>,
    pub stat: Stat,
}

impl OtherClient {
    /// Opens a session on `HOST:PORT[/chroot]`.
    pub fn connect(connect: &str) -> OtherClient {
        OtherClient::with(Options::new(connect))
    }

    /// Opens a session with credentials or TLS.
    pub fn with(options: Options) -> OtherClient {
        let servers = options.servers.join(",");
        let client = wait(Client::connect(options));
        OtherClient {
            client: client.unwrap_or_else(|error| panic!("can't connect to {servers}: {error}")),
        }
    }

    /// Returns the client, for requests that have no method here.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns the id of this session as in `ephemeralOwner`.
    pub fn session_id(&self) -> i64 {
        self.client.key().id
    }

    /// Creates a persistent node with the open ACL.
    pub fn create(&self, path: &str, data: &[u8]) {
        self.create_as(path, data, CreateMode::Persistent);
    }

    /// Creates a persistent node unless it is there.
    pub fn create_if_absent(&self, path: &str, data: &[u8]) {
        match self.try_create(path, data, CreateMode::Persistent) {
            Ok(_) | Err(Error::Server(ErrorCode::NodeExists)) => {}
            Err(error) => panic!("can't create {path}: {error}"),
        }
    }

    /// Creates a node that lives as long as this session.
    pub fn create_ephemeral(&self, path: &str, data: &[u8]) {
        self.create_as(path, data, CreateMode::Ephemeral);
    }

    /// Creates an ephemeral sequential node and returns its complete path.
    pub fn create_candidate(&self, prefix: &str, data: &[u8]) -> String {
        self.create_as(prefix, data, CreateMode::EphemeralSequential)
    }

    /// Replaces a node's data, whatever its version.
    pub fn set(&self, path: &str, data: &[u8]) -> Stat {
        wait(self.client.set_data(path, data, -1)).unwrap_or_else(|error| panic!("can't set {path}: {error}"))
    }

    /// Deletes a node without children, whatever its version.
    pub fn delete(&self, path: &str) {
        wait(self.client.delete(path, -1)).unwrap_or_else(|error| panic!("can't delete {path}: {error}"));
    }

    /// Deletes a node and everything below it; the root is only emptied.
    pub fn delete_tree(&self, path: &str) {
        for child in self.children(path) {
            self.delete_tree(&join(path, &child));
        }
        if path != "/" {
            self.delete(path);
        }
    }

    /// Returns a node's data.
    pub fn get(&self, path: &str) -> Vec<u8> {
        self.try_get(path).unwrap_or_else(|| panic!("{path} is absent")).0
    }

    /// Returns a node's data as text.
    pub fn text(&self, path: &str) -> String {
        String::from_utf8(self.get(path)).unwrap_or_else(|error| panic!("{path} holds no text: {error}"))
    }

    /// Returns a node's data as JSON.
    pub fn json(&self, path: &str) -> serde_json::Value {
        let text = self.text(path);
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{path} holds no JSON: {error}: {text}"))
    }

    /// Returns a node's data and stat, or None if there is no such node.
    pub fn try_get(&self, path: &str) -> Option<(Vec<u8>, Stat)> {
        match wait(self.client.get_data(path)) {
            Ok(found) => Some(found),
            Err(Error::Server(ErrorCode::NoNode)) => None,
            Err(error) => panic!("can't read {path}: {error}"),
        }
    }

    /// Returns whether a node exists.
    pub fn exists(&self, path: &str) -> bool {
        self.try_get(path).is_some()
    }

    /// Returns the names of a node's children, sorted.
    pub fn children(&self, path: &str) -> Vec<String> {
        let mut names =
            wait(self.client.get_children(path)).unwrap_or_else(|error| panic!("can't list {path}: {error}"));
        names.sort();
        names
    }

    /// Reads a subtree, parents first and children by name; `/zookeeper` and the audit log are left out.
    pub fn dump(&self, path: &str) -> Vec<DumpedNode> {
        let mut nodes = Vec::new();
        self.dump_into(path, &mut nodes);
        nodes
    }

    /// Returns when each node of a subtree was last written to.
    pub fn mzxids(&self, path: &str) -> BTreeMap<String, i64> {
        self.dump(path)
            .into_iter()
            .map(|node| (node.path, node.stat.mzxid))
            .collect()
    }

    fn dump_into(&self, path: &str, nodes: &mut Vec<DumpedNode>) {
        // A node that is deleted between its parent's list and our read isn't part of the dump.
        let Some((data, stat)) = self.try_get(path) else {
            return;
        };
        nodes.push(DumpedNode {
            path: path.to_owned(),
            data,
            stat,
        });
        if stat.num_children == 0 {
            return;
        }
        for child in self.children(path) {
            let child = join(path, &child);
            if child != "/zookeeper" && child != "/treekeeper/audit" {
                self.dump_into(&child, nodes);
            }
        }
    }

    fn create_as(&self, path: &str, data: &[u8], mode: CreateMode) -> String {
        self.try_create(path, data, mode)
            .unwrap_or_else(|error| panic!("can't create {path}: {error}"))
    }

    /// Creates a node and returns its complete path.
    pub fn try_create(&self, path: &str, data: &[u8], mode: CreateMode) -> Result<String, Error> {
        Ok(wait(self.client.create(path, data, &Acl::open(), mode))?.path)
    }
}

/// Returns the options of a session with `user:password` of the digest scheme.
pub fn with_digest(connect: &str, pair: &str) -> Options {
    Options {
        digest: Some(pair.to_owned()),
        ..Options::new(connect)
    }
}

/// Returns the options of a session that logs in by SASL DIGEST-MD5.
pub fn with_sasl(connect: &str, user: &str, password: &str) -> Options {
    let (user, password) = (user.to_owned(), password.to_owned());
    Options {
        sasl: Some(Arc::new(DigestMd5 { user, password })),
        ..Options::new(connect)
    }
}

/// Returns the path of a child.
pub fn join(parent: &str, child: &str) -> String {
    format!("{}/{child}", parent.trim_end_matches('/'))
}

/// Blocks on a client's future in a test, which is not async.
pub fn wait<F: Future>(future: F) -> F::Output {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    let runtime = RUNTIME.get_or_init(|| {
        // Two threads: one to answer pings while the other is busy.
        tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .expect("a runtime can be built")
    });
    runtime.block_on(future)
}
