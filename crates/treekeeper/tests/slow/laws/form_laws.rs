//! A submitted form writes exactly what its preview showed, or nothing, even if the cluster has changed in between.
//! It lifts only the holds that it showed.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_testkit::random::Random;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::forms::{User, between};
use crate::support::link::{Link, LinkState};

const STAGES: &str =
    "on_drift = 'overwrite'\n[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\napprove = true\n";
const PAUSE: &str = "pause --sync --until 1h";

/// Each form, and the commands that prepare for it. OLD is the commit before the deployed one, and NEW the next one,
/// which `push` creates. `-` stands for the options of the form's scope.
const CASES: [(&str, &str); 32] = [
    ("/orders/sync", "PAUSE -; push"),
    ("/orders/stop", "PAUSE -"),
    ("/orders/resume", "stop -; push"),
    ("/orders/pause", "PAUSE -"),
    ("/orders/unpause?what=sync", "PAUSE -; push"),
    ("/orders/rollback?target=OLD", "PAUSE -"),
    ("/orders/unpin", "rollback OLD -; push"),
    ("/orders/heal", "PAUSE -; drift"),
    (
        "/orders/retry?commit=NEW",
        "PAUSE -; push; reject NEW --stage dev",
    ),
    ("/orders/drain?host=web", "PAUSE -; push"),
    ("/orders/remove-host?host=web", "PAUSE -; push"),
    ("/orders/abort", "PAUSE -"),
    ("/fleet/sync?stage=prod", "PAUSE -; push; approve"),
    ("/fleet/heal?stage=prod", "PAUSE -; drift"),
    ("/fleet/drain?stage=prod&host=web", "PAUSE -; push"),
    ("/fleet/remove-host?host=web", "PAUSE -; push"),
    (
        "/fleet/rollback?stage=prod&only=prod-1,prod-2&commit=OLD",
        "PAUSE -",
    ),
    ("/fleet/stop?stage=prod", "PAUSE -"),
    ("/fleet/stop", "PAUSE -"),
    (
        "/fleet/resume?stage=prod",
        "PAUSE -; push; approve; stop -; resume --sync -",
    ),
    ("/fleet/resume", "stop -; push"),
    ("/fleet/pause?stage=prod", "PAUSE -"),
    ("/fleet/pause", "PAUSE -"),
    ("/fleet/unpause?what=sync&stage=prod", "PAUSE -; push; approve"),
    ("/fleet/unpause?what=sync", "PAUSE -; push"),
    ("/fleet/rollback?stage=prod&commit=OLD", "PAUSE -"),
    ("/fleet/rollback?commit=OLD", "PAUSE -"),
    (
        "/fleet/unpin?stage=prod",
        "PAUSE -; push; approve; rollback OLD -; resume --sync -",
    ),
    ("/fleet/approve?stage=prod&commit=NEW", "push; pass"),
    ("/fleet/promote?stage=prod&commit=NEW", "PAUSE --stage dev; push"),
    ("/fleet/reject?stage=prod&commit=NEW", "push; pass"),
    (
        "/fleet/retry?stage=prod&commit=NEW",
        "push; pass; reject NEW --stage prod",
    ),
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Event {
    Push,
    Deployment,
    HandEdit,
    Stop,
    Outage,
}

const EVENTS: [Event; 5] = [
    Event::Push,
    Event::Deployment,
    Event::HandEdit,
    Event::Stop,
    Event::Outage,
];

/// The data of each znode of one cluster.
type Tree = BTreeMap<String, Vec<u8>>;

/// Two stages with three deployed commits. Events happen in the first cluster of the form's scope.
struct Fleet {
    fixture: Fixture,
    user: User,
    commits: Vec<String>,
    scope: Vec<&'static str>,
    link: Link,
    _daemon: Foreground,
}

fn tree(number: usize) -> String {
    format!("/app\n  /version\n    n = {number}\n  /steady\n  /only-{number}\n")
}

impl Fleet {
    fn start(scope: Vec<&'static str>) -> Fleet {
        let mut fixture = Fixture::builder()
            .clusters(&["dev-1", "prod-1", "prod-2"])
            .build();
        let connect = &mut fixture.clusters.get_mut(scope[0]).unwrap().connect;
        let link = Link::to(connect);
        *connect = link.connect(connect);
        fixture.configure_clusters(STAGES);

        let first = fixture.commit_tree(&tree(0));
        let token = fixture.token("ada --role admin");
        let (daemon, address) = fixture.serve_on_webhooks(&["--tokens", "tokens"]);
        let mut fleet = Fleet {
            fixture,
            user: User { address, token },
            commits: vec![first],
            scope,
            link,
            _daemon: daemon,
        };
        for number in 0..3 {
            if number > 0 {
                fleet.prepare("push");
            }
            fleet.prepare("approve");
            fleet.pass("prod");
        }
        fleet
    }

    fn run(&self, command: &str) {
        self.fixture.run(command).expect(0);
    }

    fn pass(&self, stage: &str) {
        let commit = self.commits.last().unwrap();
        for cluster in self
            .fixture
            .clusters
            .keys()
            .filter(|name| name.starts_with(stage))
        {
            self.fixture.wait_for_verdict(cluster, commit, "passed");
        }
    }

    fn filled(&self, text: &str) -> String {
        let scope = match self.scope[..] {
            [only] => format!(" --cluster {only}"),
            [_, _] => " --stage prod".to_owned(),
            _ => " --all".to_owned(),
        };
        let old = self.commits.get(1).map_or("", String::as_str);
        let text = text
            .replace("PAUSE", PAUSE)
            .replace("OLD", old)
            .replace("NEW", self.commits.last().unwrap());
        text.strip_suffix(" -")
            .map_or(text.clone(), |start| format!("{start}{scope}"))
    }

    fn prepare(&mut self, step: &str) {
        match step {
            "push" => {
                let commit = self.fixture.push_files(&[("app.zk", &tree(self.commits.len()))]);
                wait("the fetch", || self.user.page("/api/v1/fleet").contains(&commit));
                self.commits.push(commit);
            }
            "pass" => self.pass("dev"),
            "approve" => {
                self.pass("dev");
                self.run(&self.filled("approve prod NEW --yes"));
            }
            "drift" => drop(
                self.fixture.clusters[self.scope[0]]
                    .session
                    .set("/app/steady", b"{\"by\":1}"),
            ),
            command => self.run(&self.filled(command)),
        }
    }

    fn cause(&self, event: Event) {
        let cluster = self.scope[0];
        match event {
            // No webhook tells the daemon.
            Event::Push => drop(self.fixture.commit_tree(&tree(9))),
            Event::Deployment => self.run(&format!(
                "rollback {} --force --cluster {cluster}",
                self.commits[0]
            )),
            Event::HandEdit => self.fixture.clusters[cluster]
                .session
                .create("/app/by-hand", b"{}"),
            Event::Stop => self.run(&format!("stop --reason unseen --cluster {cluster}")),
            Event::Outage => self.link.set(LinkState::Cut),
        }
    }

    fn tree(&self, cluster: &str) -> Tree {
        let dump = self.fixture.clusters[cluster].session.dump("/app");
        dump.into_iter().map(|node| (node.path, node.data)).collect()
    }

    /// Submits a form, checks its effect on every cluster of its scope, and returns the response.
    fn submit(&self, form: &str) -> String {
        let before = Vec::from_iter(self.scope.iter().map(|cluster| self.tree(cluster)));
        let response = self
            .user
            .post(form, if self.scope.len() == 2 { "stage=prod" } else { "" });
        let outcome = if is_accepted(&response) {
            self.user.outcome(&response)
        } else {
            String::new()
        };

        for (cluster, before) in self.scope.iter().zip(before) {
            let is_done = outcome
                .split("<li>")
                .any(|row| row.contains(">done<") && (self.scope.len() == 1 || row.contains(cluster)));
            let (commit, shown) = match shown(form, cluster, self.scope.len()) {
                Some((commit, shown)) if is_done => (Some(commit), shown),
                _ => (None, BTreeSet::new()),
            };
            if let Some(commit) = commit {
                wait("the commit that was shown", || {
                    self.fixture.version_of(cluster) == *commit
                });
            }
            assert_eq!(
                changes(&before, &self.tree(cluster)),
                shown,
                "{cluster}: {form}\n{outcome}"
            );
        }
        response
    }
}

fn is_accepted(response: &str) -> bool {
    response.starts_with("HTTP/1.1 303")
}

/// Returns the commit and the changes that a form promises for a cluster.
fn shown(form: &str, cluster: &str, clusters: usize) -> Option<(String, BTreeSet<String>)> {
    let section = form.split("<section><h2>").skip(1).find(|section| {
        let heading = section.split("</h2>").next().unwrap();
        (clusters == 1 || heading.contains(cluster))
            && (heading.ends_with("Changes") || heading.ends_with("Deployed next"))
    })?;
    let change = |change: &str| {
        let (word, path) = change.split_once("</span> ").unwrap();
        format!("{} {}", word.rsplit('>').next().unwrap(), between(path, ">", "<"))
    };
    let changes = section.split("<div class=\"change").skip(1).map(change);
    Some((between(section, "<code title=\"", "\""), changes.collect()))
}

fn changes(before: &Tree, after: &Tree) -> BTreeSet<String> {
    let change = |path: &String| match (before.get(path), after.get(path)) {
        (None, _) => Some(format!("create {path}")),
        (_, None) => Some(format!("delete {path}")),
        (old, new) => (old != new).then(|| format!("change {path}")),
    };
    before.keys().chain(after.keys()).filter_map(change).collect()
}

fn play(number: usize, event: Event) {
    let (address, steps) = CASES[number];
    println!("{address} after {event:?}");
    let is_of_cluster = address.starts_with("/orders");
    let mut fleet = Fleet::start(match address {
        _ if is_of_cluster => vec!["dev-1"],
        _ if address.contains("stage=prod") => vec!["prod-1", "prod-2"],
        _ => vec!["dev-1", "prod-1", "prod-2"],
    });
    steps.split("; ").for_each(|step| fleet.prepare(step));
    let address = fleet.filled(&format!(
        "{}{address}",
        if is_of_cluster { "/clusters/dev-1" } else { "" }
    ));
    let mut form = String::new();
    wait("the form", || {
        form = fleet.user.page(&address);
        form.contains("name=\"reason\"")
    });

    fleet.cause(event);
    let response = fleet.submit(&form);
    if event == Event::Stop {
        assert!(
            fleet.fixture.version_of(fleet.scope[0]).is_null(),
            "the stop was lifted unseen"
        );
    }
    let only_restricts = ["/stop", "/pause", "/reject", "/abort"]
        .iter()
        .any(|name| address.contains(name));
    assert!(is_accepted(&response) || !only_restricts, "{response}");

    // The form that comes back keeps the input, and its new preview is accepted.
    if !is_accepted(&response) && response.contains("name=\"reason\"") {
        assert!(response.contains("name=\"reason\" value=\"test\""), "{response}");
        let again = fleet.submit(&response);
        assert!(is_accepted(&again), "{again}");
    }
}

/// `TREEKEEPER_FORM_SEEDS` gives each form further events.
fn play_part(part: usize) {
    let seeds = std::env::var("TREEKEEPER_FORM_SEEDS").map_or(1, |seeds| seeds.parse().unwrap());
    for number in (part..CASES.len()).step_by(3) {
        let mut events = EVENTS;
        Random::new(number as u64).shuffle(&mut events);
        events
            .into_iter()
            .take(seeds)
            .for_each(|event| play(number, event));
    }
}

#[test]
fn first_forms_write_nothing_or_what_they_showed() {
    play_part(0);
}

#[test]
fn further_forms_write_nothing_or_what_they_showed() {
    play_part(1);
}

#[test]
fn last_forms_write_nothing_or_what_they_showed() {
    play_part(2);
}
