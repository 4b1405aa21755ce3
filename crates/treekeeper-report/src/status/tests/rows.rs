//! The rows of a status, as a table of situations.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};
use treekeeper_model::cluster::{
    ClusterReading, ClusterState, HEALTH_CHECK, Host, HostRecords, HostsNode, StateNode,
};
use treekeeper_model::{ClusterVersion, DataVersion, Failure, Observed, Revision, Text, Withhold};
use treekeeper_plan::Counts;
use treekeeper_status::drift::Drift;
use treekeeper_status::observation::{DaemonPresence, ReadingWithRecords};
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_status::{Attempt, ClusterStatus, Source, StatusInputs};
use treekeeper_sync::operation::{Outcome, Receipt, Timestamp};
use treekeeper_sync::remedies::Command;

use crate::reading::Rows;

const OLD: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
const LIVE: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";
const NEW: &str = "cccccccccccccccccccccccccccccccccccccccc";
const DEPLOYED_AT: &str = "2026-01-02T03:00:00Z";
const NOW: &str = "2026-01-02T03:10:00Z";

/// The output of a program that has read a znode.
const OUTPUT: &str = "bad value hunter2";

/// The stored state of a cluster, and the last result from git.
struct Situation {
    version: Value,
    state: Value,
    /// The verdicts that follow the one of `OLD`, which has passed.
    verdicts: Vec<Value>,
    pauses: Vec<Value>,
    hosts: Vec<Host>,
    /// The hosts of the roster, with the commit of their last deploy.
    enrolled: Vec<(&'static str, &'static str)>,
    daemon: DaemonPresence,
    drifted: usize,
    newest: &'static str,
    poll: Option<Attempt>,
}

fn commit(id: &str) -> Revision {
    Revision::parse(id).unwrap()
}

fn parsed<T: serde::de::DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn host(name: &str, version: &str) -> Host {
    Host::new(
        name,
        Observed::Known(Some(ClusterVersion::Text(Text::from(version)))),
    )
}

fn watched(checked_at: &str) -> Value {
    json!({"commit": LIVE, "state": "watching", "since": DEPLOYED_AT, "required_ms": 900_000, "healthy_ms": 60_000,
        "watch": {"checked_at": checked_at, "every_ms": 10_000, "is_counting": true}})
}

fn failed(id: &str) -> Value {
    json!({"commit": id, "state": "failed", "since": DEPLOYED_AT, "reason": OUTPUT})
}

fn pause(what: &str, by: &str) -> Value {
    json!({"what": what, "until": "2026-01-02T05:00:00Z", "by": by, "reason": "a migration", "at": DEPLOYED_AT})
}

/// Returns a poll of `NEW` that has failed while the cluster had the commit `found`.
fn failed_poll(found: &str) -> Attempt {
    let receipt = Receipt {
        outcome: Outcome::Failed(Failure::new("the disk is full")),
        revision: Some(commit(NEW)),
        ..Receipt::default()
    };
    Attempt {
        found: Some(Some(commit(found))),
        ..Attempt::of(&receipt, Command::Serve)
    }
}

impl Situation {
    fn healthy() -> Situation {
        Situation {
            version: json!(LIVE),
            state: json!({"schema": 1, "generation": 2, "phase": "clean", "commit": LIVE, "sync_id": "1", "step": 1,
                "steps": 1, "by": "ada", "at": DEPLOYED_AT, "roots": [], "orphans": []}),
            verdicts: vec![json!({"commit": LIVE, "state": "passed", "since": DEPLOYED_AT})],
            pauses: Vec::new(),
            hosts: Vec::new(),
            enrolled: Vec::new(),
            daemon: DaemonPresence::Running,
            drifted: 0,
            newest: LIVE,
            poll: None,
        }
    }

    fn stop(&mut self, replaced: &Value) {
        self.version = Value::Null;
        self.state["stop"] =
            json!({"by": "bob", "at": DEPLOYED_AT, "reason": "an outage", "replaced": replaced.to_string()});
    }

    fn roll_back(&mut self, still_unhealthy: Option<&str>) {
        let mut verdict = failed(NEW);
        verdict["rolled_back_to"] = json!(LIVE);
        verdict["still_unhealthy"] = json!(still_unhealthy);
        verdict["watch"] = json!({"is_rechecking": still_unhealthy.is_some()});
        self.verdicts.push(verdict);
        self.newest = NEW;
    }

    fn inputs(self) -> StatusInputs {
        let now: Timestamp = NOW.parse().unwrap();
        let roster = self.enrolled.iter().map(|(name, last)| {
            let entry = json!({"first": DEPLOYED_AT, "last": DEPLOYED_AT,
                "last_deploy": {"commit": last, "has_succeeded": true}});
            ((*name).to_owned(), Observed::Known(parsed(entry)))
        });
        let state = Box::new(ClusterState {
            roots_version: Some(DataVersion(0)),
            ..parsed(self.state)
        });
        let data = json!({"version": self.version}).to_string();
        let mut read = ReadingWithRecords::without_records(ClusterReading {
            hosts_node: Some(HostsNode::new(data.as_bytes(), DataVersion(0))),
            hosts: self.hosts,
            state: Observed::Known(StateNode::Present(state, DataVersion(0))),
            host_records: Some(HostRecords {
                roster: Observed::Known(BTreeMap::from_iter(roster)),
                rollout: Observed::Known(None),
                rollout_version: None,
            }),
            ..ClusterReading::never_synced()
        });

        let mut verdicts = vec![json!({"commit": OLD, "state": "passed", "since": DEPLOYED_AT})];
        verdicts.extend(self.verdicts);
        let ledger = Arc::new(parsed(json!({"current": LIVE, "verdicts": verdicts})));
        read.records.ledger = Observed::Known(Some(Arc::clone(&ledger)));
        read.verdicts = Some(Observed::Known(ledger));
        read.records.pauses = Observed::Known(parsed(json!({"pauses": self.pauses})));
        read.records.daemon = self.daemon;
        read.judge_hosts(&Default::default(), None, now);

        let drift = Drift::Known(Counts {
            set: self.drifted,
            ..Counts::default()
        });
        let mut known = StatusInputs {
            source: Source::Command,
            cluster: Some((ReadingWithDrift::of(read, drift, now), now)),
            ..StatusInputs::default()
        };
        known.note_newest(&commit(self.newest), now);
        known.git.poll = self.poll.map(Arc::new);
        known
    }
}

type Change = fn(&mut Situation);

const SITUATIONS: &[(&str, Change)] = &[
    ("healthy", |_| {}),
    ("a newer commit", |it| it.newest = NEW),
    ("drift", |it| it.drifted = 2),
    ("a poll has failed", |it| {
        (it.newest, it.poll) = (NEW, Some(failed_poll(LIVE)))
    }),
    ("a poll failed before the last deployment", |it| {
        it.poll = Some(failed_poll(OLD))
    }),
    ("a daemon watches", |it| {
        it.verdicts = vec![watched("2026-01-02T03:09:55Z")]
    }),
    ("a command watches", |it| {
        (it.daemon, it.verdicts) = (DaemonPresence::None, vec![watched("2026-01-02T03:09:55Z")])
    }),
    ("nobody watches", |it| {
        (it.daemon, it.verdicts) = (DaemonPresence::None, vec![watched("2026-01-02T03:01:00Z")])
    }),
    ("the daemon is down", |it| it.daemon = DaemonPresence::Down),
    ("a host lags", |it| {
        it.hosts = vec![host("web-1", LIVE), host("web-2", OLD)]
    }),
    ("all hosts are offline without the commit", |it| {
        it.enrolled = vec![("web-1", OLD), ("web-2", OLD)]
    }),
    ("all hosts are offline with the commit", |it| {
        it.enrolled = vec![("web-1", LIVE)]
    }),
    ("the live commit has failed", |it| {
        it.verdicts = vec![failed(LIVE)]
    }),
    ("rolled back", |it| it.roll_back(None)),
    ("the check fails after the rollback too", |it| {
        it.roll_back(Some(OUTPUT))
    }),
    ("stopped", |it| it.stop(&json!(LIVE))),
    ("stopped by hand", |it| it.version = Value::Null),
    ("stopped while the hosts were paused", |it| it.stop(&json!(false))),
    ("a colleague has added a reason to an automatic stop", |it| {
        it.verdicts = vec![failed(LIVE)];
        it.stop(&json!(LIVE));
        it.state["stop"]["by"] = json!(HEALTH_CHECK);
        it.state["stop"]["reason"] = json!(format!("{OUTPUT}; cy: a restore is running"));
        it.state["stop"]["added"] = json!("cy: a restore is running");
    }),
    ("the hosts are paused", |it| it.version = json!(false)),
    ("two operators have paused", |it| {
        it.pauses = vec![pause("sync", "ada"), pause("sync", "bob"), pause("heal", "bob")]
    }),
    ("pinned", |it| {
        it.state["pinned"] =
            json!({"commit": LIVE, "by": "ada", "at": DEPLOYED_AT, "reason": "a bad release"});
        it.newest = NEW;
    }),
    ("a sync was interrupted", |it| {
        for (key, value) in [
            ("phase", json!("applying")),
            ("to", json!(NEW)),
            ("steps", json!(3)),
        ] {
            it.state[key] = value;
        }
        (it.version, it.newest, it.daemon) = (json!(false), NEW, DaemonPresence::None);
    }),
];

fn situations() -> impl Iterator<Item = (&'static str, StatusInputs)> {
    SITUATIONS.iter().map(|(name, change)| {
        let mut situation = Situation::healthy();
        change(&mut situation);
        (*name, situation.inputs())
    })
}

fn text(known: &StatusInputs, rows: Rows) -> String {
    let status = ClusterStatus::of(known);
    crate::status::status_text(
        &status,
        &Default::default(),
        &Default::default(),
        rows,
        NOW.parse().unwrap(),
    )
}

#[test]
fn each_situation_has_its_rows_and_its_exit_code() {
    let mut screens = Vec::new();
    for (name, known) in situations() {
        let exit = ClusterStatus::of(&known).exit() as u8;
        screens.push(format!(
            "# {name}: exit code {exit}\n{}",
            text(&known, Rows::Notable)
        ));
    }
    insta::assert_snapshot!(screens.join("\n"));
}

#[test]
fn no_two_rows_have_the_same_text() {
    for (name, known) in situations() {
        let mut texts = Vec::from_iter(
            ClusterStatus::of(&known)
                .rows()
                .rows
                .iter()
                .map(|row| row.text.to_string()),
        );
        texts.sort();
        assert!(texts.is_sorted_by(|one, next| one < next), "{name}: {texts:?}");
    }
}

#[test]
fn withheld_facts_give_the_same_state_without_any_output() {
    let quoting = situations().filter(|(_, known)| text(known, Rows::All).contains("hunter2"));
    assert_eq!(quoting.count(), 4);

    for (name, known) in situations() {
        let withheld = known.clone().withheld();
        assert_eq!(
            ClusterStatus::of(&withheld).state(),
            ClusterStatus::of(&known).state(),
            "{name}"
        );
        assert!(!format!("{withheld:?}").contains("hunter2"), "{name}");
    }
}
