//! The law of next steps on every screen, with a daemon that can die and with pushes of several commits.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use treekeeper_testkit::waiting::{side_by_side, wait};

use crate::support::fixture::Fixture;
use crate::support::requests::get;

const STEPS_MAX: usize = 8;

#[derive(Clone, Copy, Debug)]
enum Event {
    Good,
    /// A push of three commits, of which the one at this place is bad.
    Push(usize),
    DaemonDies,
    /// The daemon dies, and is retired.
    Retirement,
    NeedlessRollback,
}

/// One cluster, whose files are `app.zk`, `mail.zk` and a README.
struct Scene {
    fixture: Fixture,
    cluster: &'static str,
    story: String,
    has_daemon: bool,
    workers: usize,
    batch: usize,
    /// The znode that each commit has changed, by its short id.
    changes: BTreeMap<String, &'static str>,
    bad_commit: Option<String>,
    tip: String,
}

impl Scene {
    fn new(cluster: &'static str, on_failure: &str, events: &[Event]) -> Scene {
        let fixture = Fixture::builder().clusters(&[cluster]).build();
        let stage = if cluster.contains('-') {
            "[[stage]]\nname = 'prod'"
        } else {
            ""
        };
        fixture.configure_clusters(&format!("{}{stage}", fixture.health("0s", on_failure)));

        let mut scene = Scene {
            fixture,
            cluster,
            story: format!("{cluster}, {on_failure}: {events:?}"),
            has_daemon: false,
            workers: 1,
            batch: 1,
            changes: BTreeMap::new(),
            bad_commit: None,
            tip: String::new(),
        };
        scene.commit("");
        scene.start_daemon();
        scene.follow();
        scene
    }

    fn start_daemon(&mut self) {
        self.fixture.start_daemon(&["--poll", "400ms"]);
        self.has_daemon = true;
    }

    /// Commits the files, of which only `znode` has changed; the README always changes.
    fn commit(&mut self, znode: &'static str) {
        self.tip = self.fixture.push_files(&[
            ("app.zk", &format!("/app\n  workers = {}\n", self.workers)),
            ("mail.zk", &format!("/mail\n  batch = {}\n", self.batch)),
            ("README.md", &self.changes.len().to_string()),
        ]);
        self.changes.insert(self.tip[..12].to_owned(), znode);
    }

    fn commit_workers(&mut self, workers: usize) {
        self.workers = workers;
        self.commit("/app");
    }

    fn run(&self, command: &str) -> String {
        let output = self.fixture.run(&format!("{command} --cluster {}", self.cluster));
        assert_eq!(output.status, 0, "{}\n{command}\n{}", self.story, output.stderr);
        output.stdout
    }

    fn cause(&mut self, event: Event) {
        match event {
            Event::Good => self.commit_workers(self.changes.len() + 1),
            Event::Push(bad_place) => self.push_three(bad_place),
            Event::DaemonDies | Event::Retirement => {
                self.fixture.stop_daemon();
                self.has_daemon = false;
                if matches!(event, Event::Retirement) {
                    self.run("serve --retire");
                }
            }
            Event::NeedlessRollback => {
                self.cause(Event::Good);
                self.follow();
                self.run("rollback 1");
            }
        }
    }

    /// Pushes three commits, which a pause keeps the daemon from deploying one by one.
    fn push_three(&mut self, bad_place: usize) {
        self.run("pause --sync --until 1h");
        for place in 0..3 {
            if place == bad_place {
                self.commit_workers(0);
                self.bad_commit = Some(self.tip[..12].to_owned());
            } else if place == (bad_place + 1) % 3 {
                self.batch += 1;
                self.commit("/mail");
            } else {
                self.commit("");
            }
        }
        self.run("resume --sync");
    }

    /// Waits until a daemon has nothing left to do, and all screens give the same first step.
    fn settled_status(&self) -> Value {
        let mut status = Value::Null;
        wait(&format!("{}: the same first step everywhere", self.story), || {
            status = serde_json::from_str(&self.run("status --fetch --json")).unwrap();
            let first = &status["next_steps"][0];
            let is_moving =
                first["kind"] == "wait" || first["action"] == "sync" || asks_only_for_a_review(&status);
            assert!(
                self.has_daemon || first["kind"] != "wait",
                "{}\n{first}",
                self.story
            );
            !(self.has_daemon && is_moving) && self.is_first_step_everywhere(first)
        });
        status
    }

    fn is_first_step_everywhere(&self, step: &Value) -> bool {
        let fleet: Value = serde_json::from_str(&self.fixture.run("fleet --json").stdout).unwrap();
        if fleet["stages"][0]["clusters"][0]["next_steps"][0]["text"] != step["text"] {
            return false;
        }
        let Some(text) = step["text"].as_str() else {
            return true;
        };
        if !self
            .fixture
            .run("fleet")
            .stdout
            .contains(&format!("next: {text}"))
        {
            return false;
        }
        if !self.has_daemon {
            return true;
        }

        // A page capitalizes a step, and may name its commit by the subject.
        let commit = step["commit"].as_str().map_or("\n", |commit| &commit[..12]);
        let words = text[1..].split(commit).next().unwrap();
        let overview = get(self.fixture.address(), &format!("/clusters/{}/", self.cluster)).1;
        let main_step = overview.split("<details id=\"other-steps\"").next().unwrap();
        main_step.contains(words) && get(self.fixture.address(), "/fleet").1.contains(words)
    }

    /// Checks the rows of a failure, and returns the commits that they name.
    fn blamed_commits(&self) -> Vec<String> {
        let text = self.run("status");
        let mut blamed = Vec::new();
        for row in text.lines().filter(|row| row.starts_with("failed ")) {
            for (commit, znode) in self.changes.iter().filter(|(commit, _)| row.contains(*commit)) {
                assert!(row.ends_with(&format!(": {znode}")), "{}\n{text}", self.story);
                blamed.push(commit.clone());
            }
        }
        blamed
    }

    /// Follows the first step that acts, until the newest commit has passed.
    fn follow(&mut self) {
        for _ in 0..STEPS_MAX {
            let status = self.settled_status();
            let story = format!("{}\n{}", self.story, self.run("status"));
            let blamed = self.blamed_commits();
            if asks_only_for_a_review(&status) {
                self.review_and_deploy(&story);
                continue;
            }
            let steps = status["next_steps"].as_array().unwrap();

            let Some(step) = steps.iter().find(|step| step["kind"] != "inspect") else {
                assert_eq!(status["state"], "ok", "{story}");
                assert_eq!(status["verdict"]["commit"], self.tip, "{story}");
                assert_eq!(status["verdict"]["state"], "passed", "{story}");
                return;
            };
            assert_ne!(step["kind"], "override", "{story}");

            let text = step["text"].as_str().unwrap();
            if text.starts_with("start the daemon") {
                assert!(!self.has_daemon, "{story}");
                self.start_daemon();
            } else if !text.starts_with("push a fix") {
                self.take(step, &story);
            } else if let Some(bad_commit) = self.bad_commit.take() {
                assert!(blamed.contains(&bad_commit), "{story}");
                self.cause(Event::Good);
            } else {
                // Nothing needs a fix, so the screen must offer the way back to the newest commit.
                let retry = steps.iter().find(|step| step["action"] == "retry");
                self.take(retry.expect(&story), &story);
            }
        }
        panic!("{}: {STEPS_MAX} steps were not enough", self.story);
    }

    /// Runs the plan of a commit that brings a harmless change back, and the sync that the plan offers.
    fn review_and_deploy(&self, story: &str) {
        assert_eq!(self.bad_commit, None, "{story}");
        let plan = self.fixture.run(&format!("plan --cluster {}", self.cluster));
        assert!(plan.stderr.contains("reintroduces"), "{story}\n{}", plan.stderr);

        let hint = plan
            .stderr
            .lines()
            .find(|line| line.starts_with("hint: if the plan is as intended"));
        let command = hint.expect(&plan.stderr).split('`').nth(1);
        self.take(&json!({ "action": "sync", "command": command }), story);
    }

    /// Runs the command of a step. A sync may find that its commit fails, but must not end without a verdict.
    fn take(&self, step: &Value, story: &str) {
        let command = step["command"].as_str().unwrap();
        let output = self
            .fixture
            .run(command.strip_prefix("treekeeper ").expect(story));
        assert!([0, 9].contains(&output.status), "{story}\n{}", output.stderr);
        if step["action"] == "sync" {
            let verdict = self.fixture.verdict(self.cluster, &self.tip);
            assert!(
                verdict["state"] == "passed" || verdict["state"] == "failed",
                "{story}"
            );
        }
    }
}

/// Returns whether the only step is to review the next sync, for which a daemon does not wait.
fn asks_only_for_a_review(status: &Value) -> bool {
    let [step] = &status["next_steps"].as_array().unwrap()[..] else {
        return false;
    };
    step["text"].as_str().unwrap().starts_with("review the next sync")
}

fn check(cluster: &'static str, on_failure: &str) {
    use Event::*;
    let stories: [&[Event]; 3] = [
        &[Push(0), DaemonDies, Push(1), NeedlessRollback],
        &[Push(2), DaemonDies, Good],
        &[Retirement, Good, Push(0), NeedlessRollback],
    ];
    side_by_side(stories, |events| {
        let mut scene = Scene::new(cluster, on_failure, events);
        for event in events {
            scene.cause(*event);
            scene.follow();
        }
    });
}

#[test]
fn suggested_steps_for_a_single_cluster_lead_to_a_passed_commit() {
    check("only", "rollback");
    check("only", "stop");
}

#[test]
fn suggested_steps_for_a_stage_lead_to_a_passed_commit() {
    check("prod-1", "rollback");
    check("prod-1", "report");
}
