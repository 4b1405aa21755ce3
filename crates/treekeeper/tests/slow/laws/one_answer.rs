//! In every state of a cluster, the commands, a daemon, its API and its pages give the same answer.

use std::collections::BTreeSet;

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::requests::request;
use crate::support::treekeeper::Output;

/// A state of the cluster `prod-1`, which has passed a first commit.
struct Case {
    name: &'static str,
    /// The response to a failed check, and further configuration.
    configuration: (&'static str, &'static str),
    cause: fn(&Fixture),
    /// The state, the sync status and the health.
    words: [&'static str; 3],
    /// Of `status --exit-code`, and of `monitor --cluster`.
    exits: [i32; 2],
}

const PLAIN: (&str, &str) = ("report", "");
const STAGES: &str = "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n";

#[rustfmt::skip]
const CASES: [Case; 13] = [
    Case { name: "in sync", configuration: PLAIN, cause: |_| {}, words: ["ok", "synced", "healthy"], exits: [0, 0] },
    Case { name: "behind", configuration: ("report", "[serve]\nsync = 'manual'\n"), cause: |fixture| drop(fixture.push(2)),
        words: ["pending", "out-of-sync", "healthy"], exits: [2, 0] },
    Case { name: "drifted", configuration: PLAIN, cause: drift, words: ["drifted", "out-of-sync", "healthy"], exits: [2, 0] },
    Case { name: "blocked", configuration: ("report", "[delete]\nznodes_max = 0\n"), cause: delete,
        words: ["blocked", "out-of-sync", "healthy"], exits: [2, 0] },
    Case { name: "stopped", configuration: PLAIN, cause: |fixture| act(fixture, "stop"),
        words: ["stopped", "synced", "suspended"], exits: [5, 2] },
    Case { name: "paused", configuration: PLAIN, cause: |fixture| act(fixture, "pause --sync --until 2h"),
        words: ["paused", "synced", "suspended"], exits: [2, 0] },
    Case { name: "pinned", configuration: PLAIN, cause: pin, words: ["pinned", "out-of-sync", "healthy"], exits: [2, 0] },
    Case { name: "failed", configuration: PLAIN, cause: |fixture| drop(fixture.push(0)),
        words: ["failed", "synced", "degraded"], exits: [2, 2] },
    Case { name: "rolled back", configuration: ("rollback", ""), cause: |fixture| drop(fixture.push(0)),
        words: ["failed", "out-of-sync", "degraded"], exits: [2, 1] },
    Case { name: "rolled back in a stage", configuration: ("rollback", STAGES), cause: promote_bad,
        words: ["failed", "out-of-sync", "degraded"], exits: [2, 1] },
    Case { name: "waiting for a stage", configuration: ("report", STAGES), cause: hold_dev,
        words: ["waiting", "out-of-sync", "healthy"], exits: [2, 0] },
    Case { name: "waiting for an approval", cause: await_approval,
        configuration: ("report", "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\napprove = true\n"),
        words: ["waiting", "out-of-sync", "healthy"], exits: [2, 0] },
    Case { name: "disconnected", configuration: ("report", "[clusters.down]\nzookeeper = '127.0.0.1:1'\nlimits.connect_timeout = '300ms'\n"),
        cause: |_| {}, words: ["unreachable", "unknown", "unknown"], exits: [8, 2] },
];

/// The commands whose standard output is the same with and without a daemon.
const IDENTICAL: [&str; 12] = [
    "plan --exit-code",
    "plan --check --full",
    "plan --format markdown",
    "plan --revision main --prune-roots",
    "sync --dry-run --force",
    "rollback 1 --dry-run --allow-delete 5",
    "diff /app --exit-code",
    "history",
    "history show 1 --full",
    "hosts",
    "lock show",
    "blame /app",
];

fn act(fixture: &Fixture, command: &str) {
    fixture.run(&format!("{command} --cluster prod-1")).expect(0);
}

fn drift(fixture: &Fixture) {
    fixture.clusters["prod-1"].session.set("/app", b"{\"workers\":9}");
}

fn delete(fixture: &Fixture) {
    let added = fixture.push_files(&[("app.zk", "/app\n  workers = 1\n  /child\n")]);
    fixture.wait_for_verdict("prod-1", &added, "passed");
    fixture.push(2);
}

fn pin(fixture: &Fixture) {
    fixture.wait_for_verdict("prod-1", &fixture.push(2), "passed");
    fixture.wait_until_idle();
    act(fixture, "rollback 1");
}

fn promote_bad(fixture: &Fixture) {
    let bad = fixture.push(0);
    fixture
        .run(&format!("promote prod {bad} --reason test"))
        .expect(0);
}

fn hold_dev(fixture: &Fixture) {
    fixture.run("pause --sync --until 2h --cluster dev-1").expect(0);
    fixture.run("stop --cluster dev-1").expect(0);
    fixture.push(2);
}

fn await_approval(fixture: &Fixture) {
    fixture.wait_for_verdict("dev-1", &fixture.push(2), "passed");
}

#[test]
fn all_front_ends_report_the_same_status_in_every_state() {
    std::thread::scope(|scope| {
        for cases in CASES.chunks(5) {
            scope.spawn(|| cases.iter().for_each(check));
        }
    });
}

fn check(case: &Case) {
    let mut fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
    let (on_failure, more) = case.configuration;
    fixture.configure_clusters(&format!(
        "on_drift = 'overwrite'\n{}{more}",
        fixture.health("0s", on_failure)
    ));
    let (first, token) = (fixture.push(1), fixture.token("ada --role admin"));
    fixture.treekeeper = fixture.treekeeper.with_environment("TREEKEEPER_TOKEN", &token);
    fixture.run("sync --wait --cluster dev-1").expect(0);
    if more.contains("approve") {
        fixture.run(&format!("approve prod {first}")).expect(0);
    }
    fixture.run("sync --wait --cluster prod-1").expect(0);
    let (_daemon, address) = fixture.serve_on_webhooks(&["--tokens", "tokens"]);
    (case.cause)(&fixture);
    let cluster = if more.contains("down") { "down" } else { "prod-1" };
    let mut comparison = Comparison {
        case,
        fixture: &fixture,
        cluster,
        address: &address,
        token: &token,
        hints: BTreeSet::new(),
    };
    let published = || comparison.get(&format!("/api/v1/clusters/{cluster}/status"));
    wait(case.name, || {
        let status: Value = serde_json::from_str(&published()).unwrap_or_default();
        let is_recovering =
            case.name.starts_with("rolled back") && !status["sentence"].to_string().contains("has recovered");
        words(&status) == case.words
            && !is_recovering
            && status["blockers"].as_array().is_some_and(|it| {
                it.is_empty() || status["target"] != status["commit"] || case.name == "stopped"
            })
    });
    comparison.compare_statuses();
    comparison.compare_other_commands();
    comparison.compare_pages();
    for hint in &comparison.hints {
        let output = fixture.run(hint);
        assert_ne!(output.status, 64, "{}: {hint}: {}", case.name, output.stderr);
    }
}

fn words(status: &Value) -> [&str; 3] {
    [
        &status["state"],
        &status["sync"]["status"],
        &status["health"]["status"],
    ]
    .map(|it| it.as_str().unwrap_or_default())
}

/// Compares the answers of the front ends in one case.
struct Comparison<'a> {
    case: &'a Case,
    fixture: &'a Fixture,
    cluster: &'a str,
    address: &'a str,
    token: &'a str,
    /// Every command that was suggested, without the program's name.
    hints: BTreeSet<String>,
}

impl Comparison<'_> {
    fn get(&self, path: &str) -> String {
        let head = format!(
            "GET {path} HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {}",
            self.address, self.token
        );
        request(self.address, &head, "").1
    }

    /// Runs a command without and with the daemon, and checks that both exit in the same way.
    fn both(&mut self, command: &str) -> [Output; 2] {
        let server = format!(" --server http://{}", self.address);
        let mut outputs = [
            self.fixture.run(command),
            self.fixture.run(&format!("{command}{server}")),
        ];
        for output in &mut outputs {
            let text = format!("{}{}", output.stdout, output.stderr);
            let spans = text
                .split("`treekeeper ")
                .skip(1)
                .filter_map(|rest| rest.split_once('`'));
            // A comment on a pull request is not for this reader, and the sentences in JSON are the same for all.
            self.hints.extend(
                spans
                    .map(|(hint, _)| hint.to_owned())
                    .filter(|_| !command.contains("markdown") && !command.contains("--json")),
            );
            output.stdout = output.stdout.replace(&server, "");
        }
        let [here, there] = &outputs;
        assert_eq!(
            here.status, there.status,
            "{}: {command}\n{}\n{}",
            self.case.name, here.stderr, there.stderr
        );
        outputs
    }

    fn compare_statuses(&mut self) {
        let (
            Case {
                name,
                words: expected,
                exits,
                ..
            },
            cluster,
        ) = (self.case, self.cluster);
        let is_readable = cluster != "down";
        let json = |output: &Output| serde_json::from_str::<Value>(&output.stdout).expect("JSON");
        for fetch in ["", " --fetch"] {
            let [here, there] = self.both(&format!("status --exit-code --json --cluster {cluster}{fetch}"));
            assert_eq!(here.status, exits[0], "{name}: {}", here.stdout);
            for field in ["sync", "health", "sentence", "commit", "held_back"]
                .into_iter()
                .filter(|_| is_readable)
            {
                assert_eq!(json(&here)[field], json(&there)[field], "{name}: {field}{fetch}");
            }
            for output in [here, there] {
                assert_eq!(words(&json(&output)), *expected, "{name}: {}", output.stdout);
            }
        }
        for output in self
            .both(&format!("status -v --cluster {cluster}"))
            .iter()
            .filter(|_| is_readable)
        {
            for (row, word) in ["sync", "health"].iter().zip(&expected[1..]) {
                assert!(
                    output.stdout.contains(&format!("\n{row:<10}{word}")),
                    "{name}: {}",
                    output.stdout
                );
            }
        }
        for output in self.both(&format!("monitor --json --cluster {cluster}")) {
            assert_eq!(
                (output.status, &words(&json(&output))[1..]),
                (exits[1], &expected[1..]),
                "{name}: {}",
                output.stdout
            );
        }
        let cells = self.both("fleet --json").map(|output| {
            let stages = json(&output)["stages"].as_array().cloned().expect("stages");
            let mut cells = stages
                .iter()
                .flat_map(|stage| stage["clusters"].as_array().expect("clusters"));
            cells
                .find(|cell| cell["name"] == cluster)
                .expect("the cluster")
                .clone()
        });
        assert!(
            cells.iter().all(|cell| words(cell) == *expected),
            "{name}: {cells:?}"
        );
        self.compare_state_words(cells[0]["state"].as_str().expect("a state"));
    }

    /// Checks that `status` and the cluster's page show the state that `fleet` reports.
    fn compare_state_words(&mut self, state: &str) {
        let name = self.case.name;
        let cluster = self.cluster;
        if cluster != "down" {
            for output in self.both(&format!("status --cluster {cluster}")) {
                let row = output.stdout.lines().find_map(|line| line.strip_prefix("state "));
                assert_eq!(row.map(str::trim), Some(state), "{name}: {}", output.stdout);
            }
        }

        let page = self.get(&format!("/clusters/{cluster}/"));
        let badge = page
            .lines()
            .find(|line| line.contains("<p id=\"state\""))
            .expect("a badge");
        assert!(
            badge.contains(&format!(">{state}</p>")),
            "{name}: {state}: {badge}"
        );
    }

    fn compare_other_commands(&mut self) {
        for command in IDENTICAL {
            let asked = format!("{command} --cluster {}", self.cluster);
            let mut answers = self.both(&asked);
            // A blocked daemon holds the lock for a moment whenever it tries again.
            for _ in 0..5 {
                if answers.iter().any(|it| it.stdout.contains("lock is held")) {
                    answers = self.both(&asked);
                }
            }
            let [here, there] = answers;
            if self.cluster != "down" {
                assert_eq!(here.stdout, there.stdout, "{}: {command}", self.case.name);
                let codes = |output: &Output| {
                    output
                        .stderr
                        .match_indices("TK")
                        .map(|(at, _)| output.stderr[at..at + 6].to_owned())
                        .collect::<Vec<_>>()
                };
                assert_eq!(codes(&here), codes(&there), "{}: {command}", self.case.name);
            }
        }
        self.both(&format!("audit --cluster {}", self.cluster));
        self.both("plan --fleet --exit-code");
    }

    fn compare_pages(&mut self) {
        let (Case { name, words, .. }, cluster) = (self.case, self.cluster);
        let overview = self.get(&format!("/clusters/{cluster}/"));
        let fleet_page = self.get("/fleet");
        let cell = fleet_page
            .split("<li ")
            .find(|cell| cell.contains(&format!("<b>{cluster}</b>")))
            .expect("its cell");
        let activity = self.get(&format!("/clusters/{cluster}/activity"));
        for word in &words[1..] {
            let tag = format!(">{word}</span>");
            assert!(activity.contains(&tag), "{name}: {word}");
        }
        assert_eq!(
            overview.contains("class=\"now good\""),
            cell.starts_with("class=\"good\""),
            "{name}: {cell}"
        );
        let metrics = self.get("/metrics");
        for (metric, word) in [("sync", words[1]), ("health", words[2])] {
            let sample = format!("treekeeper_{metric}_status{{cluster=\"{cluster}\",status=\"{word}\"");
            assert!(metrics.contains(&sample), "{name}: {sample}");
        }
        let commands = overview
            .split("class=\"command\"><code>treekeeper ")
            .skip(1)
            .filter_map(|rest| rest.split_once('<'));
        for (command, _) in commands {
            // `capture` and `doctor` work locally, and `fleet` and `approve` on all clusters.
            assert_eq!(
                [command.contains("--server"), command.contains("--cluster")],
                [
                    !command.starts_with("capture") && !command.starts_with("doctor"),
                    !command.starts_with("fleet") && !command.starts_with("approve")
                ],
                "{name}: {command}"
            );
            self.hints.insert(command.to_owned());
        }
    }
}

#[test]
fn hint_includes_the_connection_options_and_the_refused_commit() {
    let fixture = Fixture::builder().clusters(&["one"]).build();
    fixture.push(1);
    let options = format!(
        "--zookeeper {} --url {}",
        fixture.clusters["one"].connect,
        fixture.repository.url()
    );
    fixture.run(&format!("sync {options}")).expect(0);
    fixture.run(&format!("stop {options}")).expect(0);
    let named = fixture.push(2);
    let refused = fixture.run(&format!("sync {options}")).stderr;
    fixture.push(3);
    // The override follows the safe step.
    let hint = refused
        .rsplit("`treekeeper ")
        .next()
        .and_then(|rest| rest.split_once('`'))
        .expect("a hint")
        .0;
    fixture.run(hint).expect(0);
    assert_eq!(fixture.version_of("one"), named);
}
