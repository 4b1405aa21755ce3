//! Several clusters with one repository and one configuration, and a health check that a commit can break.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use serde_json::Value;
use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::waiting::wait;

use super::commands::desk::{self, RARELY};
use super::foreground::Foreground;
use super::other_client::OtherClient;
use super::server::Server;
use super::treekeeper::{Output, Treekeeper};

/// The secret of webhooks.
pub const SECRET: &str = "correct horse battery staple";

/// The clusters of one test.
pub struct Fleet {
    pub repository: Repository,
    pub treekeeper: Treekeeper,
    /// The connection string and a session of each cluster.
    pub clusters: BTreeMap<String, (String, OtherClient)>,
    /// The address of the daemon that gets a webhook for each commit.
    pub listener: OnceLock<String>,
    /// The first token that was made.
    pub first_token: OnceLock<String>,
}

impl Fleet {
    /// Returns clusters on the shared server.
    pub fn new(names: &[&str]) -> Fleet {
        Fleet::on(names.iter().map(|name| (*name, Server::shared().chroot())))
    }

    /// Returns clusters with these connection strings.
    pub fn on<'a>(clusters: impl IntoIterator<Item = (&'a str, String)>) -> Fleet {
        let cluster = |(name, connect): (&str, String)| {
            (name.to_owned(), (connect.clone(), OtherClient::connect(&connect)))
        };
        Fleet {
            repository: Repository::new(),
            treekeeper: Treekeeper::offline(),
            clusters: clusters.into_iter().map(cluster).collect(),
            listener: OnceLock::new(),
            first_token: OnceLock::new(),
        }
    }

    /// Writes the configuration; with stages in `more`, a cluster's name begins with that of its stage.
    pub fn configure(&self, more: &str) {
        let secret = self.treekeeper.file("hook-secret", SECRET);
        let mut text = format!(
            "git.url = {:?}\nwebhook.secret.file = {secret:?}\n{more}\n",
            self.repository.url()
        );
        for (name, (connect, _)) in &self.clusters {
            text += &format!("[clusters.{name}]\nzookeeper = {connect:?}\n");
            if let Some((stage, _)) = name.split_once('-').filter(|_| more.contains("[[stage]]")) {
                text += &format!("stage = {stage:?}\n");
            }
        }
        self.treekeeper.configure(&text);
    }

    /// Returns a `[health]` section whose check fails for a commit without workers.
    pub fn health(&self, period: &str, on_failure: &str) -> String {
        let check = format!(
            "git -C {} show $TREEKEEPER_VERSION:app.zk | grep -q 'workers = [1-9]' || {{ echo no workers; exit 1; }}",
            self.repository.path().display()
        );
        format!(
            "[health]\nrun = ['sh', '-c', {check:?}]\nevery = '200ms'\ntimeout = '30s'\nperiod = '{period}'\nfailures = 2\n\
             on_failure = '{on_failure}'\n"
        )
    }

    /// Commits a tree with this many workers.
    pub fn push(&self, workers: usize) -> String {
        self.commit(&[("app.zk", &format!("/app\n  workers = {workers}\n"))])
    }

    /// Commits exactly these files, and sends the webhook if a daemon waits for one.
    pub fn commit(&self, files: &[(&str, &str)]) -> String {
        let commit = self.repository.commit(files);
        if let Some(address) = self.listener.get() {
            let head = format!("POST /hooks/git HTTP/1.1\r\nHost: localhost\r\nX-Gitlab-Token: {SECRET}");
            assert_eq!(desk::request(address, &head, "{}").0, 202);
        }
        commit
    }

    /// Starts a daemon that fetches only for [`Fleet::commit`], so that it becomes idle in between.
    pub fn serve_on_webhooks(&self, arguments: &[&str]) -> (Foreground, String) {
        let (daemon, address) = self.serve(&[&["--poll", RARELY], arguments].concat());
        self.listener
            .set(address.clone())
            .expect("only one daemon gets webhooks");
        (daemon, address)
    }

    /// Waits until the daemon of [`Fleet::serve_on_webhooks`] is idle; see [`desk::wait_until_idle`].
    pub fn wait_until_idle(&self) {
        let address = self.listener.get().expect("a daemon gets webhooks");
        desk::wait_until_idle(address, self.first_token.get().map(String::as_str));
    }

    /// Starts a daemon, and returns it with its address.
    pub fn serve(&self, arguments: &[&str]) -> (Foreground, String) {
        let all = [&["serve", "--listen", "127.0.0.1:0"], arguments].concat();
        let mut daemon = Foreground::start_with_messages(&self.treekeeper, &all);
        let line = daemon.line_with("treekeeper serves http://");
        (daemon, line.rsplit('/').next().expect("an address").to_owned())
    }

    /// Runs a command that is written as words.
    pub fn run(&self, command: &str) -> Output {
        self.treekeeper.run(&command.split(' ').collect::<Vec<_>>())
    }

    /// Returns the data of a znode as JSON; null if it is absent.
    pub fn json(&self, cluster: &str, path: &str) -> Value {
        let node = self.clusters[cluster].1.try_get(path);
        node.and_then(|(data, _)| serde_json::from_slice(&data).ok())
            .unwrap_or_default()
    }

    /// Returns the version of a cluster.
    pub fn version(&self, cluster: &str) -> Value {
        self.json(cluster, "/hosts")["version"].take()
    }

    /// Returns the stored verdict on a commit; null if there is none.
    pub fn verdict(&self, cluster: &str, commit: &str) -> Value {
        let ledger = self.json(cluster, "/treekeeper/promotion");
        let mut verdicts = ledger["verdicts"].as_array().into_iter().flatten();
        verdicts
            .find(|verdict| verdict["commit"] == commit)
            .cloned()
            .unwrap_or_default()
    }

    /// Waits for a verdict.
    pub fn wait_for(&self, cluster: &str, commit: &str, state: &str) {
        wait(&format!("{commit} to be {state} in {cluster}"), || {
            self.verdict(cluster, commit)["state"] == state
        });
    }

    /// Makes a token with these options, adds it to the file `tokens`, and returns it.
    pub fn token(&self, options: &str) -> String {
        let made = self.run(&format!("token new {options}")).expect(0);
        let known = std::fs::read_to_string(self.treekeeper.home().join("tokens")).unwrap_or_default();
        self.treekeeper.file("tokens", known + &made.stdout);
        let token = made.stderr.trim_end().rsplit(' ').next().expect("a token");
        self.first_token.get_or_init(|| token.to_owned());
        token.to_owned()
    }
}
