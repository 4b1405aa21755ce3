//! A real SolrCloud on loopback, for the slow suite and the benchmark.
#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;
use treekeeper_testkit::http::request;
use treekeeper_testkit::launcher::free_ports;
use treekeeper_testkit::waiting::wait;

use super::parts::{Part, program};
use crate::support::other_client::OtherClient;

/// `solr:SolrRocks`, which a Solr without `security.json` ignores.
const LOGIN: &str = "Authorization: Basic c29scjpTb2xyUm9ja3M=";

/// The versions that `scripts/test-parts` installs.
pub const SOLR_9: &str = "9.10.1";
pub const SOLR_10: &str = "10.0.0";

/// One node, which is killed when it is dropped.
pub struct SolrNode {
    process: Option<Part>,
    version: &'static str,
    home: TempDir,
    ports: Vec<u16>,
    connect: String,
    options: String,
}

impl SolrNode {
    /// Starts a node with these system properties, and waits until it responds.
    pub fn start(connect: &str, options: &str) -> SolrNode {
        SolrNode::of_version(SOLR_10, connect, options)
    }

    /// Starts a node of this version.
    pub fn of_version(version: &'static str, connect: &str, options: &str) -> SolrNode {
        let mut node = SolrNode {
            version,
            process: None,
            home: tempfile::tempdir().unwrap(),
            ports: free_ports(2),
            connect: connect.to_owned(),
            options: options.to_owned(),
        };
        node.restart();
        node
    }

    /// Returns `bin/solr`, with the environment that it needs.
    pub fn script(version: &str, home: &Path) -> Command {
        let prefix = if version == SOLR_9 { "../solr-9" } else { ".." };
        let mut command = Command::new(program(&format!("{prefix}/libexec/apache-solr/bin/solr")));
        command
            .env("SOLR_JAVA_HOME", program("../lib/jvm"))
            .envs(
                [
                    "SOLR_HOST_BIND",
                    "SOLR_HOST_ADVERTISE",
                    "SOLR_JETTY_HOST",
                    "SOLR_HOST",
                ]
                .map(|name| (name, "127.0.0.1")),
            )
            .envs(["SOLR_LOGS_DIR", "SOLR_PID_DIR"].map(|name| (name, home)))
            .envs(["SOLR_ULIMIT_CHECKS", "SOLR_SECURITY_MANAGER_ENABLED"].map(|name| (name, "false")));
        command
    }

    /// Starts the node again, after ending it as an operator would.
    pub fn restart(&mut self) {
        self.stop();
        let home = self.home.path();
        // In the foreground the script replaces itself with Java, so that dropping the part ends Solr.
        let mut command = SolrNode::script(self.version, home);
        command
            .args(["start", "--foreground", "--force", "--memory", "400m"])
            .args(["--port", &self.ports[0].to_string(), "--zk-host", &self.connect])
            .arg("--solr-home")
            .arg(home)
            .env("STOP_PORT", self.ports[1].to_string())
            .env("SOLR_OPTS", &self.options)
            .env("GC_TUNE", "-XX:+UseSerialGC -XX:TieredStopAtLevel=1");
        self.process = Some(Part::start(&mut command, self.ports[0], &home.join("output.log")));
        wait("Solr to respond", || {
            self.try_ask("admin/collections?action=LIST", "").is_ok()
        });
    }

    /// Ends the node, which leaves the live nodes at once.
    pub fn stop(&mut self) {
        self.process.take().into_iter().for_each(Part::terminate);
    }

    /// Sends the node a signal, such as `-STOP`.
    pub fn signal(&self, name: &str) {
        self.process.as_ref().unwrap().signal(name);
    }

    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}/solr", self.ports[0])
    }

    /// Creates the collection `products` on `shop`, a copy of the default configset, with a document about a sofa.
    pub fn open_shop(&self, replicas: usize) {
        self.open_shop_with(&format!("replicationFactor={replicas}"));
    }

    /// Creates the same collection with these parameters.
    pub fn open_shop_with(&self, parameters: &str) {
        // Without a login, Solr 9 copies only an untrusted configset.
        if self.version == SOLR_9 {
            OtherClient::connect(&self.connect).set("/configs/_default", br#"{"trusted":false}"#);
        }
        self.ask("admin/configs?action=CREATE&name=shop&baseConfigSet=_default", "");
        let create = "admin/collections?action=CREATE&name=products&numShards=1&collection.configName=shop";
        self.ask(&format!("{create}&{parameters}"), "");
        self.ask("products/update?commit=true", r#"[{"id":"1","name_t":"sofa"}]"#);
    }

    /// Returns the number of products with a word in their name; `None` if the search fails.
    pub fn hits(&self, word: &str) -> Option<u64> {
        self.try_ask(&format!("products/select?q=name_t:{word}"), "")
            .ok()?["response"]["numFound"]
            .as_u64()
    }

    /// Sends a request that must succeed, and returns the response.
    pub fn ask(&self, path: &str, body: &str) -> Value {
        self.try_ask(path, body).unwrap()
    }

    /// Sends a request, and returns the response or the text of an error.
    pub fn try_ask(&self, path: &str, body: &str) -> Result<Value, String> {
        let method = if body.is_empty() { "GET" } else { "POST" };
        let head = format!("{method} /solr/{path} HTTP/1.0\r\nContent-Type: application/json\r\n{LOGIN}");
        let address = format!("127.0.0.1:{}", self.ports[0]);
        let (status, text) = request(&address, &head, body).map_err(|error| error.to_string())?;
        // Solr refuses a reload with the status 200.
        let response = serde_json::from_str::<Value>(&text).ok();
        response
            .filter(|it| status == 200 && it.get("failure").is_none())
            .ok_or(text)
    }
}
