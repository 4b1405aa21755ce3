//! A cluster with a daemon, and requests to it.

use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;
use serde_json::Value;
use std::thread;
use std::time::Duration;
use treekeeper_testkit::http;
use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::waiting::wait;

/// The secret of webhooks.
pub const SECRET: &str = "correct horse battery staple";

/// So rare that only a webhook or the first look can be what a test saw.
pub const RARELY: &str = "1h";

/// A repository, a cluster, and a configuration with the secret of webhooks.
pub struct Desk {
    /// Where the cluster is.
    pub connect: String,
    pub repository: Repository,
    pub session: OtherClient,
    pub treekeeper: Treekeeper,
}

impl Desk {
    /// Returns a desk with one commit that nobody has deployed.
    pub fn new() -> Desk {
        Desk::with_secret(SECRET)
    }

    /// Returns a desk whose webhooks have another secret.
    pub fn with_secret(secret: &str) -> Desk {
        Desk::configured(secret, |_| String::new())
    }

    /// Returns a desk with more configuration, whose files can be written before.
    pub fn configured(secret: &str, more: impl FnOnce(&Treekeeper) -> String) -> Desk {
        let connect = Server::shared().chroot();
        let repository = Repository::new();
        repository.commit(&[("app.zk", "/app\n  n = 1\n")]);
        let treekeeper = Treekeeper::new(&connect, repository.path());
        let secret = treekeeper.file("hook-secret", secret).display().to_string();
        let more = more(&treekeeper);
        let config = format!("{more}\n[webhook]\nsecret = {{ file = {secret:?} }}\n");
        let config = treekeeper.file("treekeeper.toml", config).display().to_string();
        Desk {
            session: OtherClient::connect(&connect),
            connect,
            treekeeper: treekeeper.with(&["--config", &config]),
            repository,
        }
    }

    /// Starts a daemon and returns it with its address.
    pub fn serve(&self, arguments: &[&str]) -> (Foreground, String) {
        let all = [&["serve", "--listen", "127.0.0.1:0"], arguments].concat();
        let mut daemon = Foreground::start_with_messages(&self.treekeeper, &all);
        let line = daemon.line_with("treekeeper serves http://");
        let address = line.rsplit('/').next().expect("an address").to_owned();
        (daemon, address)
    }

    pub fn version(&self) -> String {
        let hosts = self.session.try_get("/hosts");
        hosts.map_or(String::new(), |(data, _)| {
            String::from_utf8_lossy(&data).into_owned()
        })
    }

    pub fn wait_for(&self, commit: &str) {
        wait("the commit to be deployed", || self.version().contains(commit));
    }
}

/// Sends a request and returns the status and the body of the answer.
pub fn request(address: &str, head: &str, body: &str) -> (u16, String) {
    http::request(address, head, body).expect("an answer")
}

/// Sends a request and returns the answer as it comes.
pub fn exchange(address: &str, head: &str, body: &str) -> String {
    http::exchange(address, head, body).expect("an answer")
}

/// Reads a path without a token.
pub fn get(address: &str, path: &str) -> (u16, String) {
    request(address, &format!("GET {path} HTTP/1.1\r\nHost: localhost"), "")
}

/// Returns the published state.
pub fn state(address: &str) -> Value {
    loop {
        match get(address, "/api/v1/status") {
            (200, body) => return serde_json::from_str(&body).expect("JSON"),
            // A test that polls the status can exceed the server's rate limit.
            (429, _) => thread::sleep(Duration::from_millis(100)),
            (status, body) => panic!("{status}: {body}"),
        }
    }
}

/// Makes a token, adds its line to the file, and returns it.
pub fn token(desk: &Desk, name: &str, role: &str) -> String {
    let made = desk
        .treekeeper
        .run(&["token", "new", name, "--role", role])
        .expect(0);
    let file = desk.treekeeper.home().join("tokens");
    let known = std::fs::read_to_string(&file).unwrap_or_default();
    desk.treekeeper.file("tokens", known + &made.stdout);
    let token = made
        .stderr
        .trim_end()
        .rsplit(' ')
        .next()
        .expect("the token is printed");
    assert!(!made.stdout.contains(token), "the file needs only the hash");
    token.to_owned()
}

/// A daemon is idle if its next task is this far away: the pauses between a change and its handling are much shorter.
pub const IDLE_TIME_MIN: Duration = Duration::from_secs(30);

/// Waits until the daemon has finished its work on every cluster, and has scheduled none that could race with the test.
///
/// The daemon must poll [`RARELY`]. It may not have noticed a change yet, so wait for a visible effect of the change first.
pub fn wait_until_idle(address: &str, token: Option<&str>) {
    let login = token.map(|token| format!("\r\nAuthorization: Bearer {token}"));
    let head = format!(
        "GET /metrics HTTP/1.1\r\nHost: localhost{}",
        login.unwrap_or_default()
    );
    wait("the daemon to be idle", || {
        let (status, metrics) = request(address, &head, "");
        assert!(matches!(status, 200 | 429), "{status}: {metrics}");
        let samples = metrics
            .lines()
            .filter(|line| line.starts_with("treekeeper_idle_seconds"));
        let seconds = samples.filter_map(|line| line.rsplit(' ').next()?.parse().ok());
        seconds.min().map(Duration::from_secs) >= Some(IDLE_TIME_MIN)
    });
}
