//! The pages, the forms, the API and `--server`. Each group follows a deployment, so the daemon has no answer ready.

use std::thread;
use std::time::Duration;

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use super::cluster::{Cluster, seconds_of};
use super::{MANAGED, Times, USUAL};
use crate::measure::timed;
use crate::support::foreground::Foreground;
use crate::support::forms::User;
use crate::support::requests::request;

/// The pause between two requests, which keeps them within the rate limit.
const PACE: Duration = Duration::from_millis(20);

const PAGES: [&str; 10] = [
    "/",
    "/plan",
    "/drift",
    "/tree?path=ROOT",
    "/tree?path=LEAF",
    "/tree?text=absent",
    "/hosts",
    "/history",
    "/history/NUMBER",
    "/activity",
];
const API_READS: [&str; 14] = [
    "status",
    "plan",
    "drift",
    "history",
    "history/NUMBER",
    "hosts",
    "lock",
    "tree?path=ROOT",
    "znode?path=LEAF",
    "blame?path=LEAF",
    "search?text=missing",
    "activity",
    "audit",
    "fleet",
];
/// The forms, in an order in which each can be submitted.
const FORMS: [&str; 6] = ["rollback?target=1", "unpin", "sync", "stop", "resume", "heal"];
const COMMANDS: [&str; 13] = [
    "status",
    "plan",
    "diff",
    "history",
    "hosts",
    "blame LEAF",
    "audit",
    "activity",
    "rollback 1 --reason drill",
    "unpin",
    "sync",
    "stop --reason drill",
    "resume",
];
/// The actions of the API and their bodies, in an order in which each can run.
const API_ACTIONS: [(&str, &str); 5] = [
    ("rollback", r#"{"target":"1"}"#),
    ("unpin", ""),
    ("sync", ""),
    ("stop", ""),
    ("resume", ""),
];
const STAGE_READS: [(&str, &str); 4] = [
    ("page", "/fleet"),
    ("page", "/fleet/commit?revision=COMMIT"),
    ("API", "/api/v1/fleet/plan"),
    ("API", "/api/v1/fleet/commit?revision=COMMIT"),
];
const STAGE_FORMS: [&str; 5] = [
    "/fleet/reject?stage=prod&commit=COMMIT",
    "/fleet/retry?stage=prod&commit=COMMIT",
    "/fleet/approve?stage=prod&commit=COMMIT",
    "/fleet/stop?stage=prod",
    "/fleet/resume?stage=prod",
];

/// A daemon that syncs on request. One that served a second round would exceed the number of tasks that it starts in a
/// minute, and the round would measure that limit.
struct Daemon<'a> {
    cluster: &'a Cluster,
    process: Foreground,
    user: User,
}

/// Uses each interface of a daemon with one cluster once.
pub fn measure(cluster: &Cluster, times: &mut Times) {
    let daemon = Daemon::start(cluster);
    let user = &daemon.user;
    for (interface, prefix, paths) in [("page", "", &PAGES[..]), ("API", "/api/v1/", &API_READS)] {
        let number = daemon.deploy().to_string();
        for path in paths {
            let address = format!("{prefix}{}", cluster.spell(path).replace("NUMBER", &number));
            let target = if path.contains("text=") { MANAGED } else { USUAL };
            times.add(interface, path, target, paced(|| user.page(&address)).0);
        }
    }

    let mut edited = Vec::new();
    for form in FORMS {
        if form == "heal" {
            edited = cluster.edit_by_hand();
            wait("the drift", || user.json("/api/v1/status")["state"] == "drifted");
        }
        daemon.measure_form(form, &format!("/orders/{form}"), times);
    }
    cluster.undo(&edited);

    daemon.deploy();
    for words in COMMANDS {
        thread::sleep(PACE);
        times.add("`--server`", words, USUAL, daemon.seconds_of(words));
    }
    daemon.stop();

    let daemon = Daemon::start(cluster);
    daemon.deploy();
    for (action, body) in API_ACTIONS {
        let (seconds, ()) = paced(|| daemon.run_action(action, body));
        times.add("API action", action, USUAL, seconds);
    }
    daemon.stop();
}

/// Uses the pages, the forms and the API reads of stages once, for a commit that awaits approval.
pub fn measure_in_stage(cluster: &Cluster, times: &mut Times) {
    let commit = cluster.push();
    let daemon = Daemon::start(cluster);
    let user = &daemon.user;
    wait("the fetch", || user.page("/api/v1/fleet").contains(&commit));

    for (interface, path) in STAGE_READS {
        let (seconds, _) = paced(|| user.page(&path.replace("COMMIT", &commit)));
        times.add(interface, path, USUAL, seconds);
    }
    for form in STAGE_FORMS {
        daemon.measure_form(form, &form.replace("COMMIT", &commit), times);
    }
    daemon.stop();
}

impl Daemon<'_> {
    fn start(cluster: &Cluster) -> Daemon<'_> {
        let treekeeper = &cluster.treekeeper;
        let made = treekeeper.run(&["token", "new", "ada", "--role", "admin"]);
        treekeeper.file("tokens", &made.stdout);

        let serve = "serve --listen 127.0.0.1:0 --poll 1h --sync manual --tokens tokens";
        let mut process = Foreground::start_with_messages(treekeeper, &Vec::from_iter(serve.split(' ')));
        let line = process.line_with("treekeeper serves http://");
        let user = User {
            address: line.rsplit('/').next().unwrap().to_owned(),
            token: made.stderr.trim_end().rsplit(' ').next().unwrap().to_owned(),
        };
        Daemon {
            cluster,
            process,
            user,
        }
    }

    fn stop(self) {
        self.process.signal("-TERM");
        assert_eq!(self.process.finish().0, 0);
    }

    /// Returns the seconds of a command with `--server`.
    fn seconds_of(&self, words: &str) -> f64 {
        let words = format!("{words} --server http://{}", self.user.address);
        let mut command = self.cluster.command(&words);
        seconds_of(command.env("TREEKEEPER_TOKEN", &self.user.token))
    }

    /// Deploys one changed value, and returns its number in the history.
    fn deploy(&self) -> u64 {
        self.cluster.push();
        self.seconds_of("sync");
        wait("the deployment", || {
            self.user.json("/api/v1/status")["state"] == "ok"
        });
        self.cluster.last_entry()
    }

    /// Opens a form, and submits it.
    fn measure_form(&self, name: &str, address: &str, times: &mut Times) {
        let user = &self.user;
        let (seconds, page) = paced(|| user.page(address));
        times.add("form", name, USUAL, seconds);
        let (seconds, _) = paced(|| user.outcome(&user.post(&page, "")));
        times.add("form", &format!("{name}, submitted"), USUAL, seconds);
    }

    /// Posts an action to the API, and waits until it has succeeded.
    fn run_action(&self, action: &str, body: &str) {
        let head = self.user.head(&format!("POST /api/v1/{action}"));
        let (status, accepted) = request(&self.user.address, &head, body);
        assert_eq!(status, 202, "{accepted}");

        let mut reply: Value = serde_json::from_str(&accepted).unwrap();
        let address = format!("/api/v1/actions/{}", reply["order"].as_str().unwrap());
        wait("the action", || {
            reply = self.user.json(&address);
            reply["action"]["state"] != "pending"
        });
        assert_eq!(reply["action"]["state"], "succeeded", "{reply}");
    }
}

fn paced<T>(request: impl FnOnce() -> T) -> (f64, T) {
    thread::sleep(PACE);
    timed(request)
}
