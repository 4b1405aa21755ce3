//! The law of next steps on the real command line. The simulator checks it on many more sequences of events.

use std::cell::RefCell;

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::Value;
use treekeeper_testkit::proxy::Proxy;

use crate::support::fixture::Fixture;
use crate::support::server::Server;

const SEQUENCES: usize = 3;
const MEDIAN_LINES_MAX: usize = 14;
const STEPS_MAX: usize = 5;
const SMALL_BATCHES: &str =
    "[limits]\nsession_timeout = '60s'\ntransaction_bytes = 2000\nbatch_bytes = 2000\n";
const OVERRIDES: [&str; 5] = [
    "--force",
    "--allow-",
    "--overwrite",
    "--adopt",
    "--outside-stages",
];

/// Where git is sent during an outage.
const MISSING_REPOSITORY: &str = "/missing/repository";
/// The parts of a hint that ask for a change of the cluster or of git, or for the repair of git's access.
const ACTIONS: [&str; 9] = [
    "`treekeeper sync",
    "`treekeeper rollback",
    "`treekeeper resume",
    "`treekeeper retry",
    "`treekeeper unpin",
    "`treekeeper capture",
    "push a fix",
    "revert them in git",
    "`git ls-remote",
];

#[derive(Clone, Copy, Debug)]
enum Event {
    Good,
    Bad,
    Readme,
    Edit,
    Stop,
    Pause,
    Rollback,
    GitDown,
    /// Commits that are pushed and fetched, but not synced.
    Pushed,
    Invalid,
    /// A manual change of the cluster version.
    Version,
}

/// Clusters that a CI job syncs after each commit.
struct Scene {
    fixture: Fixture,
    clusters: &'static [&'static str],
    proxy: Proxy,
    workers: usize,
    /// Counts the commits, so that each differs from all earlier ones.
    commits: usize,
    leaves: String,
    /// The lines of each status of an incident, at 80 columns.
    heights: RefCell<Vec<usize>>,
}

impl Scene {
    fn new(clusters: &'static [&'static str], on_failure: &str) -> Scene {
        let proxy = Proxy::start(&Server::shared().chroot());
        let connects = clusters
            .iter()
            .map(|name| (*name, proxy.connect(&Server::shared().chroot())));
        let fixture = Fixture::builder().clusters_on(connects).build();
        let stage = if clusters.len() > 1 {
            "[[stage]]\nname = 'prod'"
        } else {
            ""
        };
        // While this file exists, the application holds a failed value.
        let unless_held = format!("\"test ! -e {}/held && git ", fixture.treekeeper.home().display());
        let health = fixture.health("0s", on_failure).replace("\"git ", &unless_held);
        fixture.configure_clusters(&format!("{SMALL_BATCHES}{health}{stage}"));
        let mut scene = Scene {
            fixture,
            clusters,
            proxy,
            workers: 1,
            commits: 0,
            leaves: String::new(),
            heights: RefCell::default(),
        };
        scene.cause(Event::Good);
        scene
    }

    fn commit(&mut self) {
        self.commits += 1;
        let tree = format!("/app\n  workers = {}\n{}", self.workers, self.leaves);
        self.fixture
            .push_files(&[("app.zk", &tree), ("README.md", &self.commits.to_string())]);
    }

    fn deploy(&mut self, workers: usize) {
        self.workers = workers;
        self.commit();
        for cluster in self.clusters {
            self.fixture.run(&format!("sync --wait --cluster {cluster}"));
        }
    }

    /// Causes an event. Its command may be refused, as an operator's would be.
    fn cause(&mut self, event: Event) {
        let command = match event {
            Event::Good => return self.deploy(self.commits + 1),
            Event::Bad => return self.deploy(0),
            Event::Readme => return self.deploy(self.workers),
            Event::Pushed | Event::Invalid => {
                self.workers = self.commits + 1;
                self.commit();
                if matches!(event, Event::Invalid) {
                    self.fixture.push_files(&[("app.zk", "/app\n  workers = = 1\n")]);
                }
                "status --fetch"
            }
            Event::Version => "set /hosts version=1",
            Event::GitDown => {
                // Only fetches fail, so the health check can still read the repository.
                let url = self.fixture.repository.url();
                let redirect = format!("[url \"{MISSING_REPOSITORY}\"]\ninsteadOf = {url}\n");
                self.fixture.treekeeper.file(".gitconfig", &redirect);
                for cluster in self.clusters {
                    let fetch = self.fixture.run(&format!("status --fetch --cluster {cluster}"));
                    let shown = fetch.stdout + &fetch.stderr;
                    assert!(shown.contains(MISSING_REPOSITORY), "{shown}");
                }
                return;
            }
            Event::Edit => "set /app manual=1",
            Event::Stop => "stop",
            Event::Pause => "pause --sync --until 1h",
            Event::Rollback => "rollback 1",
        };
        self.fixture
            .run(&format!("{command} --cluster {}", self.clusters[0]));
    }

    /// Ends the sync of a large commit between two of its batches.
    fn interrupt_sync(&mut self) {
        self.leaves = (0..60)
            .map(|leaf| format!("  /leaf{leaf}\n    text = '{:0200}'\n", 0))
            .collect();
        self.commit();
        let batch = self.proxy.counted() + 4;
        self.proxy.hold(batch);
        let running = self.fixture.start_sync(&["--cluster", self.clusters[0]]);
        self.proxy.at(batch, || running.signal("TERM"));
        running.finish().expect(143);
    }

    fn json(&self, command: &str) -> Value {
        let output = self.fixture.run(&format!("{command} --json"));
        serde_json::from_str(&output.stdout).expect(&output.stderr)
    }

    /// Returns a cluster's status, after comparing it with the text and with the fleet.
    fn status(&self, cluster: &str, story: &str) -> Value {
        let fleet = self.json("fleet");
        let status = self.json(&format!("status --cluster {cluster}"));
        let text = self.fixture.run(&format!("status --cluster {cluster}")).stdout;
        let mut rows = fleet["stages"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|stage| stage["clusters"].as_array().unwrap());
        let row = rows.find(|row| row["name"] == cluster).expect(story);
        let word = status["state"].as_str().expect(story);
        assert_eq!(row["state"], word, "{story}\n{text}");
        assert_eq!(
            row["next_steps"][0]["text"], status["next_steps"][0]["text"],
            "{story}\n{text}"
        );
        assert!(text.contains(&format!("state     {word}")), "{story}\n{text}");
        assert!(word == "ok" || text.contains("\nnext "), "{story}\n{text}");
        assert_eq!(status["branch"], "main", "{story}\n{text}");
        if word != "ok" {
            let command = format!("status --cluster {cluster}");
            let (_, screen) = self.fixture.treekeeper.run_on_terminal(&command, "");
            self.heights.borrow_mut().push(screen.lines().count());
        }
        status
    }

    /// N17: the screen of a step that only shows something offers an action.
    fn look(&self, step: &Value, story: &str) {
        let command = step["command"].as_str().unwrap();
        let output = self.fixture.run(command.strip_prefix("treekeeper ").unwrap());
        assert!(
            offers_action(&output.stderr),
            "{story}\n{command}\n{}{}",
            output.stdout,
            output.stderr
        );
    }

    /// Follows the first step that acts, until there is none, and returns how many there were.
    fn follow(&self, cluster: &str, story: &str) -> usize {
        let mut followed = Value::Null;
        for taken in 0..=STEPS_MAX {
            let status = self.status(cluster, story);
            let steps = status["next_steps"].as_array().map_or(&[][..], Vec::as_slice);
            assert_ne!(steps.first(), Some(&followed), "{story}: the step is back");
            let (looks, others) =
                steps.split_at(steps.iter().take_while(|it| it["kind"] == "inspect").count());
            looks.iter().for_each(|step| self.look(step, story));
            let Some(step) = others.first() else {
                return taken;
            };
            followed = step.clone();
            assert_ne!(step["kind"], "override", "{story}\n{step}");
            if step["kind"] != "act" {
                return taken;
            }
            let command = step["command"].as_str().unwrap();
            if OVERRIDES.iter().any(|flag| command.contains(flag)) {
                assert!(
                    command.contains(&step["commit"].as_str().expect(command)[..12]),
                    "{story}\n{step}"
                );
            }
            let verdicts = self.fixture.json(cluster, "/treekeeper/promotion").to_string();
            let output = self.fixture.run(command.strip_prefix("treekeeper ").unwrap());
            if output.stderr.contains(MISSING_REPOSITORY) {
                return taken;
            }
            assert_eq!(output.status, 0, "{story}\n{command}\n{}", output.stderr);
            if verdicts.contains("no workers") {
                assert_ne!(
                    self.fixture.json(cluster, "/app")["workers"],
                    0,
                    "{story}\n{command}"
                );
            }
        }
        panic!("{story}: {STEPS_MAX} steps were not enough");
    }
}

/// Returns whether a screen has a hint that changes something. A preview changes nothing.
fn offers_action(screen: &str) -> bool {
    let hints = screen.lines().filter_map(|line| line.strip_prefix("hint: "));
    hints
        .filter(|hint| !hint.contains("--dry-run"))
        .any(|hint| ACTIONS.iter().any(|action| hint.contains(action)))
}

fn check(clusters: &'static [&'static str]) {
    use Event::*;
    let event = prop::sample::select(vec![
        Good, Bad, Bad, Bad, Readme, Edit, Stop, Pause, Rollback, GitDown, Pushed,
    ]);
    let sequence = prop::collection::vec(event, 1..5);
    let mut runner = TestRunner::deterministic();
    let mut taken = 0;
    let mut heights = Vec::new();
    for on_failure in ["report", "stop", "rollback"] {
        let mut sequences: Vec<_> = (0..SEQUENCES)
            .map(|_| sequence.new_tree(&mut runner).unwrap().current())
            .collect();
        // Most random sequences end at a person's decision.
        sequences.push(vec![Bad, Readme]);
        sequences.push(vec![Pushed, GitDown]);
        sequences.push(match on_failure {
            "report" => vec![Invalid],
            "stop" => vec![Version],
            _ => vec![Bad, Pause, Pushed],
        });
        for (number, events) in sequences.into_iter().enumerate() {
            let mut scene = Scene::new(clusters, on_failure);
            let mut story = format!("{on_failure}: {events:?}");
            if number == 0 {
                scene.interrupt_sync();
                story += " after an interrupted sync";
            }
            for event in events {
                scene.cause(event);
            }
            taken += clusters
                .iter()
                .map(|cluster| scene.follow(cluster, &story))
                .sum::<usize>();
            heights.extend(scene.heights.take());
        }
    }
    assert!(taken >= SEQUENCES, "only {taken} steps were followed");

    heights.sort_unstable();
    let median = heights[heights.len() / 2];
    println!(
        "lines of status with {} clusters: median {median} of {heights:?}",
        clusters.len()
    );
    assert!(median <= MEDIAN_LINES_MAX, "{heights:?}");
}

#[test]
fn hints_that_only_show_more_are_no_action() {
    for hint in [
        "see the state: `treekeeper status`",
        "preview the rollback: `treekeeper rollback 1 --dry-run`",
        "`treekeeper explain TK1003` says more",
    ] {
        assert!(!offers_action(&format!("hint: {hint}")), "{hint}");
    }
    assert!(offers_action("hint: deploy it: `treekeeper sync --wait`"));
}

#[test]
fn first_suggested_step_for_a_single_cluster_is_safe_and_converges() {
    check(&["only"]);
}

#[test]
fn first_suggested_step_for_a_stage_is_safe_and_converges() {
    check(&["prod-1", "prod-2"]);
}

#[test]
fn status_suggests_a_diagnosis_when_a_failure_persists_after_rollback() {
    for (clusters, is_reverted_first) in [
        (&["only"][..], false),
        (&["only"], true),
        (&["prod-1", "prod-2"], false),
        (&["prod-1", "prod-2"], true),
    ] {
        let mut scene = Scene::new(clusters, "rollback");
        let story = format!("{clusters:?}, {is_reverted_first}");
        let held = scene.fixture.treekeeper.file("held", "");
        scene.cause(Event::Bad);
        if is_reverted_first {
            scene.deploy(1);
        }
        let status = scene.status(clusters[0], &story);
        assert!(
            status["next_steps"][0]["text"]
                .to_string()
                .contains("still fails"),
            "{story}\n{status}"
        );

        std::fs::remove_file(held).unwrap();
        if !is_reverted_first {
            scene
                .fixture
                .run(&format!("sync --wait --cluster {}", clusters[0]));
            assert!(
                !scene
                    .status(clusters[0], &story)
                    .to_string()
                    .contains("still fails"),
                "{story}"
            );
            scene.deploy(1);
        }
        for cluster in clusters {
            scene
                .fixture
                .run(&format!("sync --wait --cluster {cluster}"))
                .expect(0);
            assert_eq!(scene.status(cluster, &story)["state"], "ok", "{story}");
        }
    }
}
