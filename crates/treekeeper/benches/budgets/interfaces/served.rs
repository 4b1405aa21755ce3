//! The pages, the forms, the API and `--server`. Each group follows a deployment, so the daemon has no answer ready.

use std::thread;
use std::time::Duration;

use treekeeper_testkit::waiting::wait;

use super::cluster::{Cluster, seconds_of};
use super::{MANAGED, Times, USUAL};
use crate::measure::timed;
use crate::support::foreground::Foreground;
use crate::support::forms::User;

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

/// Starts a daemon that syncs on request, and uses each of its interfaces once. A second round would exceed the number
/// of tasks that a daemon starts in a minute, and measure that limit.
pub fn measure(cluster: &Cluster, times: &mut Times) {
    let made = cluster
        .treekeeper
        .run(&["token", "new", "ada", "--role", "admin"]);
    cluster.treekeeper.file("tokens", &made.stdout);
    let serve = "serve --listen 127.0.0.1:0 --poll 1h --sync manual --tokens tokens";
    let mut daemon = Foreground::start_with_messages(&cluster.treekeeper, &Vec::from_iter(serve.split(' ')));
    let line = daemon.line_with("treekeeper serves http://");
    let user = User {
        address: line.rsplit('/').next().unwrap().to_owned(),
        token: made.stderr.trim_end().rsplit(' ').next().unwrap().to_owned(),
    };
    let through_daemon = |words: &str| {
        let mut command = cluster.command(&format!("{words} --server http://{}", user.address));
        seconds_of(command.env("TREEKEEPER_TOKEN", &user.token))
    };
    let deploy = || {
        cluster.push();
        through_daemon("sync");
        wait("the deployment", || user.json("/api/v1/status")["state"] == "ok");
        cluster.last_entry().to_string()
    };

    for (interface, prefix, paths) in [("page", "", &PAGES[..]), ("API", "/api/v1/", &API_READS)] {
        let number = deploy();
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
        let (seconds, page) = paced(|| user.page(&format!("/orders/{form}")));
        times.add("form", form, USUAL, seconds);
        let (seconds, _) = paced(|| user.outcome(&user.post(&page, "")));
        times.add("form", &format!("{form}, submitted"), USUAL, seconds);
    }
    cluster.undo(&edited);

    deploy();
    for words in COMMANDS {
        thread::sleep(PACE);
        times.add("`--server`", words, USUAL, through_daemon(words));
    }
    daemon.signal("-TERM");
    assert_eq!(daemon.finish().0, 0);
}

fn paced<T>(request: impl FnOnce() -> T) -> (f64, T) {
    thread::sleep(PACE);
    timed(request)
}
