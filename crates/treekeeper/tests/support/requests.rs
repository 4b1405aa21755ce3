//! HTTP requests to a daemon.

use std::thread;
use std::time::Duration;

use serde_json::Value;
use treekeeper_testkit::http;
use treekeeper_testkit::waiting::wait;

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

/// A daemon is idle if its next task is this far away: the pauses between a change and its handling are much shorter.
pub const IDLE_TIME_MIN: Duration = Duration::from_secs(30);

/// Waits until the daemon has finished its work on every cluster, and has scheduled none that could race with the test.
///
/// The daemon must poll rarely. It may not have noticed a change yet, so wait for a visible effect of the change first.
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
