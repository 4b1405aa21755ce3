//! The answers of [`refusals`], as a table of situations and overrides.

use std::fmt::Write as _;
use std::sync::Arc;

use jiff::Timestamp;
use treekeeper_model::cluster::{ClusterReading, ClusterState, Host, HostsNode, LockStyle, Pin, StateNode};
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{ClusterVersion, DataVersion, Intent, Observed, Relation, Text};

use super::{cluster, commit, target};
use crate::action::{Deployer, Force, Overrides};
use crate::gate::{
    Admission, Asked, Blocker, CommitFacts, HostRules, Question, SeenGenerations, Withheld, refusals,
};
use crate::intervention::Command;
use crate::remedies::overrides_of;

const NOW: Timestamp = Timestamp::UNIX_EPOCH;
const SITUATIONS: [&str; 11] = [
    "stopped",
    "lagging",
    "pinned",
    "restored",
    "behind",
    "other-repository",
    "other-lock",
    "failed",
    "staged",
    "unguarded",
    "paused",
];

/// Returns a cluster at commit 1 in the situations that the words name, and the question of a sync of commit 2.
fn asking(words: &str, overrides: Overrides) -> (ClusterReading, Question) {
    let mut reading = cluster('1', None);
    let mut state = ClusterState {
        generation: 1,
        ..reading.state.state().unwrap().clone()
    };
    let mut admission = Admission::default();
    let mut target = target('2');
    let withheld = |lift| Withheld {
        commit: commit('2'),
        why: "held".into(),
        lift,
    };

    for word in words.split_whitespace() {
        match word {
            "stopped" => reading.hosts_node = Some(HostsNode::new(br#"{"version":null}"#, DataVersion(0))),
            "lagging" => {
                let old = ClusterVersion::Text(Text::from("old"));
                reading.hosts.push(Host::new("web", Observed::Known(Some(old))));
            }
            "pinned" => {
                let pin =
                    serde_json::json!({ "commit": commit('1'), "by": "ada", "at": "1970-01-01T00:00:00Z" });
                state.pinned = Some(serde_json::from_value::<Pin>(pin).unwrap());
            }
            "restored" => {
                admission.seen = SeenGenerations {
                    highest: 5,
                    restored: None,
                }
            }
            "behind" => target.relation = Some((Relation::Backward, commit('1'))),
            "other-repository" => target.repository = commit('9'),
            "other-lock" => state.lock = LockStyle::Kazoo,
            "failed" => admission.withheld.push(withheld(LiftBlocker::FailedCommit)),
            "staged" => admission.withheld.push(withheld(LiftBlocker::Promotion(None))),
            "paused" => admission.withheld.push(withheld(LiftBlocker::Pause)),
            "unguarded" => admission
                .unguarded
                .push((String::new(), LiftBlocker::DaemonSafeguards)),
            other => panic!("no such situation: {other}"),
        }
    }

    reading.state = Observed::Known(StateNode::Present(Box::new(state), DataVersion(0)));
    let mut question = Question {
        admission: Arc::new(admission),
        stop_seen: Some(DataVersion(0)),
        commit: Some(CommitFacts {
            target,
            hosts: HostRules::default(),
            recurrences: Vec::new(),
            digest: None,
            is_heal: false,
            keeps_version: false,
        }),
        ..Question::default()
    };
    question.policy.overrides = overrides;
    (reading, question)
}

fn found(words: &str, overrides: Overrides) -> Vec<Blocker> {
    let (reading, question) = asking(words, overrides);
    refusals(&reading, &question, NOW)
}

fn codes(blockers: &[Blocker]) -> String {
    Vec::from_iter(blockers.iter().map(|blocker| blocker.code().as_str())).join(" ")
}

fn printed_overrides(blockers: &[Blocker]) -> Overrides {
    blockers
        .iter()
        .flat_map(|blocker| overrides_of(&blocker.lift(), Deployer::Sync))
        .collect()
}

#[test]
fn each_situation_has_its_code_and_its_override() {
    let mut table = String::new();
    for words in SITUATIONS
        .into_iter()
        .chain(["stopped lagging", "pinned lagging failed unguarded"])
    {
        let blockers = found(words, Overrides::default());
        let row = format!(
            "{words}: {} {}",
            codes(&blockers),
            printed_overrides(&blockers).flags()
        );
        writeln!(table, "{}", row.trim_end()).unwrap();
    }

    insta::assert_snapshot!(table, @"
    stopped: TK1001 --force=stop
    lagging: TK1002 --force=hosts
    pinned: TK1006
    restored: TK1037
    behind: TK1003 --allow-rewind
    other-repository: TK1004 --adopt
    other-lock: TK1005 --adopt
    failed: TK1025 --force=failed
    staged: TK1026
    unguarded: TK1039 --outside-stages
    paused: TK1036
    stopped lagging: TK1001 --force=stop
    pinned lagging failed unguarded: TK1025 TK1002 TK1006 TK1039 --force=hosts,failed --outside-stages
    ");
    assert_eq!(found("", Overrides::default()), []);
}

#[test]
fn override_of_one_situation_lifts_no_other() {
    for printed_for in SITUATIONS {
        let overrides = printed_overrides(&found(printed_for, Overrides::default()));

        for later in SITUATIONS {
            let blockers = found(later, Overrides::default());
            if printed_overrides(&blockers) != overrides {
                assert_eq!(
                    found(later, overrides.clone()),
                    blockers,
                    "{printed_for}, then {later}"
                );
            }
        }
    }
}

#[test]
fn overrides_lift_their_own_situations() {
    for words in ["stopped", "lagging", "behind", "other-repository", "other-lock"] {
        let overrides = printed_overrides(&found(words, Overrides::default()));
        assert_eq!(found(words, overrides), [], "{words}");
    }
}

#[test]
fn force_lifts_only_the_stop_that_the_sync_has_seen() {
    let (reading, mut question) = asking(
        "stopped",
        Overrides {
            force: Force::ALL,
            ..Overrides::default()
        },
    );
    assert_eq!(refusals(&reading, &question, NOW), []);

    question.stop_seen = None;
    assert_eq!(codes(&refusals(&reading, &question, NOW)), "TK1001");
}

#[test]
fn rollback_passes_a_pin_and_the_holds_of_commits() {
    let (reading, mut question) = asking("pinned failed staged paused", Overrides::default());
    question.policy.intent = Intent::Rollback;

    assert_eq!(refusals(&reading, &question, NOW), []);
}

#[test]
fn asking_again_shows_what_an_intervention_leaves() {
    let resume = Command::Resume {
        version: None,
        force: false,
    };
    let end_pause = Command::EndPause {
        version: None,
        force: false,
    };
    let mut table = String::new();

    for (name, command) in [
        ("resume", resume),
        ("end of a pause", end_pause),
        ("unpin", Command::Unpin),
    ] {
        let (mut reading, question) = asking("stopped pinned lagging", Overrides::default());
        let asked = Asked::of(&reading, question, NOW);
        let shown = [asked.answer.clone(), vec![Blocker::Misread(String::new())]].concat();

        command.apply_to(&mut reading, NOW);
        writeln!(table, "{name}: {}", codes(&asked.again(&shown, &reading, NOW))).unwrap();
    }

    insta::assert_snapshot!(table, @"
    resume: TK1006 TK1038 TK1002
    end of a pause: TK1001 TK1006 TK1038
    unpin: TK1001 TK1038
    ");
}
