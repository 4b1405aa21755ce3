//! A cluster with a daemon and people who may do different things.

use std::fs;

use memkeeper::{Server, ServerOptions};
use treekeeper_testkit::http;
use treekeeper_testkit::repository::Repository;

use super::driver::{Browser, wait};
use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;
use crate::support::treekeeper::Treekeeper;

/// Pages that everybody sees who may read.
pub const PAGES: [&str; 13] = [
    "/",
    "/plan",
    "/drift",
    "/tree",
    "/tree?path=/shop",
    "/tree?path=/shop&tab=files",
    "/tree?path=/shop&tab=stat",
    "/tree?path=/shop&tab=acl",
    "/tree?text=pool",
    "/hosts",
    "/history",
    "/history/1",
    "/activity",
];

/// The tree of the first commit.
pub const TREE: &str =
    "/shop : web shop\n  workers = 2\n  password = 'canary'\n  /database\n    pool = 10\n  /preview\n";

/// A daemon, and all that it needs.
pub struct Site {
    pub repository: Repository,
    pub session: OtherClient,
    pub treekeeper: Treekeeper,
    pub daemon: Foreground,
    /// Its address, without a scheme.
    pub address: String,
    arguments: Vec<String>,
    _server: Server,
}

impl Site {
    /// Starts a daemon that has deployed [`TREE`].
    pub fn new(arguments: &[&str]) -> Site {
        let server = Server::start(ServerOptions::default()).expect("a server in memory");
        let connect = server.connect_string();
        let repository = Repository::new();
        repository.commit(&[("shop.zk", TREE)]);
        let treekeeper = Treekeeper::new(&connect, repository.path());
        treekeeper.run(&["sync"]).expect(0);
        treekeeper.file("tokens", "");
        let mut all: Vec<String> = ["serve", "--tokens", "tokens", "--poll", "1s"]
            .map(str::to_owned)
            .into();
        all.extend(arguments.iter().map(|argument| (*argument).to_owned()));
        let (daemon, address) = start(&treekeeper, &all, "127.0.0.1:0");
        Site {
            session: OtherClient::connect(&connect),
            repository,
            treekeeper,
            daemon,
            address,
            arguments: all,
            _server: server,
        }
    }

    /// Starts the daemon again, where it was.
    pub fn restart(&mut self) {
        (self.daemon, _) = start(&self.treekeeper, &self.arguments, &self.address);
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// Sends a request and returns the answer as it comes.
    pub fn exchange(&self, line: &str, headers: &str, body: &str) -> String {
        let host = if headers.contains("Host: ") {
            String::new()
        } else {
            format!("\r\nHost: {}", self.address)
        };
        let head = format!("{line} HTTP/1.1{host}\r\n{}", headers.trim_end());
        http::exchange(&self.address, head.trim_end(), body).expect("an answer")
    }

    /// Makes a token that the daemon knows, and returns it.
    pub fn token(&mut self, name: &str, role: &str) -> String {
        let made = self
            .treekeeper
            .run(&["token", "new", name, "--role", role])
            .expect(0);
        let file = self.treekeeper.home().join("tokens");
        let known = fs::read_to_string(&file).expect("the file of tokens");
        self.change_tokens(&(known + &made.stdout));
        let token = made.stderr.trim_end().rsplit(' ').next().expect("a token");
        token.to_owned()
    }

    /// Logs in without a browser, and returns the header that says so.
    pub fn cookie(&mut self, role: &str) -> String {
        let form = format!("token={}", self.token(role, role));
        let origin = format!("Origin: http://{}\r\n", self.address);
        let answer = self.exchange("POST /login", &origin, &form);
        format!("Cookie: {}\r\n", cookie_of(&answer))
    }

    /// Replaces the file of tokens.
    pub fn change_tokens(&mut self, text: &str) {
        self.treekeeper.file("tokens", text);
        self.daemon.signal("-HUP");
        self.daemon.line_with("Reloaded the configuration");
    }

    /// Logs a browser in with a new token of this role.
    pub fn log_in(&mut self, browser: &Browser, role: &str) {
        let token = self.token(role, role);
        browser.open(&self.url("/login"));
        browser.fill("#token", &token);
        browser.press("Sign in");
        wait("the overview", || browser.address() == self.url("/"));
        wait("the first look", || {
            !browser.text().contains("has not been read yet") || {
                browser.open(&self.url("/"));
                false
            }
        });
    }
}

/// Returns the cookie that an answer sets.
pub fn cookie_of(answer: &str) -> String {
    let cookie = answer.lines().find_map(|line| line.strip_prefix("set-cookie: "));
    let cookie = cookie.and_then(|cookie| cookie.split(';').next());
    cookie.expect("a cookie").to_owned()
}

/// Starts a daemon, and returns it with its address.
pub fn start(treekeeper: &Treekeeper, arguments: &[String], listen: &str) -> (Foreground, String) {
    let arguments: Vec<&str> = arguments
        .iter()
        .map(String::as_str)
        .chain(["--listen", listen])
        .collect();
    let mut daemon = Foreground::start_with_messages(treekeeper, &arguments);
    let line = daemon.line_with("treekeeper serves http://");
    let address = line.rsplit('/').next().expect("an address").to_owned();
    (daemon, address)
}
