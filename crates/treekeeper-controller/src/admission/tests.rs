//! Every trigger against every gate. The expected table is the one in the manual.

use serde_json::json;
use treekeeper_model::cluster::{ClusterReading, HostsNode, LEDGER_PATH, Meaning};
use treekeeper_model::pauses::{PAUSES_PATH, Pauses};
use treekeeper_model::{DataVersion, Observed, Overlay, RecordFault, Relation};
use treekeeper_promotion::{Branch, Ledger, OnFailure, Stage, StageRecord, WatchRules};
use treekeeper_sync::action::Force;
use treekeeper_sync::gate::{CommitFacts, Target};

use super::*;

const MANUAL: &str = include_str!("../../../../docs/reference/gates.md");

type Situation = fn(&mut Evidence);

const SITUATIONS: [(&str, Situation); 9] = [
    ("stage", |evidence| {
        Arc::make_mut(&mut facts(evidence).stages)[0].needs_approval = true
    }),
    ("turn", limit_turns),
    ("stored stop", store_stop),
    ("other pauses", |evidence| {
        facts(evidence).members[1].note_stops(&RecordFault::denied(PAUSES_PATH).into())
    }),
    ("own pauses", |evidence| {
        evidence.records.pauses = RecordFault::denied(PAUSES_PATH).into()
    }),
    ("ledger", |evidence| {
        evidence.records.ledger = RecordFault::denied(LEDGER_PATH).into()
    }),
    ("failed commit", |evidence| {
        leave_fleet(evidence);
        let failed = json!({ "commit": commit('2'), "state": "failed", "since": evidence.now });
        store_ledger(evidence, json!({ "verdicts": [failed] }));
    }),
    ("recorded stage", |evidence| {
        store_ledger(evidence, json!({ "stage": evidence.rules.stage }));
        leave_fleet(evidence);
    }),
    ("safeguard", |evidence| {
        let record = json!({ "safeguards": [{ "name": "solr", "by": "ci" }] });
        evidence.records.safeguards = Observed::Known(serde_json::from_value(record).unwrap());
    }),
];

const TRIGGERS: [&str; 13] = [
    "`sync`",
    "`sync --force`",
    "`sync --revision`",
    "`sync --server`",
    "the leader's poll",
    "a standby's poll",
    "`status`",
    "`plan`",
    "`plan --revision`",
    "`plan --fleet`, preview of `approve`",
    "preview of `promote`",
    "`rollback`",
    "automatic rollback",
];

fn commit(digit: char) -> Revision {
    Revision::parse(&digit.to_string().repeat(40)).unwrap()
}

fn facts(evidence: &mut Evidence) -> &mut Facts {
    Arc::make_mut(evidence.facts.as_mut().unwrap())
}

fn limit_turns(evidence: &mut Evidence) {
    Arc::make_mut(&mut facts(evidence).stages)[0].max_parallel = Some(1);
}

fn store_stop(evidence: &mut Evidence) {
    let stop = FleetStop {
        replaced: None,
        taken_by: Vec::new(),
        id: "1".to_owned(),
        at: evidence.now,
        by: "operator".to_owned(),
        reason: None,
        is_lifted: false,
        clusters: vec!["a".to_owned()],
    };
    facts(evidence).members[1].note_stops(&Observed::Known(Pauses::default().with_stop(stop)));
}

fn store_ledger(evidence: &mut Evidence, ledger: serde_json::Value) {
    evidence.records.ledger = Observed::Known(serde_json::from_value(ledger).unwrap());
}

fn leave_fleet(evidence: &mut Evidence) {
    evidence.rules.stage = None;
    facts(evidence).members[0].stage = None;
}

/// Returns the evidence of cluster `a`, in a stage with `b`. Both have commit 1, and commit 2 is the newest.
fn evidence() -> Evidence {
    let member = |name: &str| {
        let mut member = Member {
            name: name.to_owned(),
            stage: Some(0),
            ..Member::default()
        };
        member.health.ledger = Arc::new(Ledger {
            current: Some(commit('1')),
            ..Ledger::default()
        });
        member
    };
    let facts = Facts {
        stages: [Stage {
            name: "prod".to_owned(),
            ..Stage::default()
        }]
        .into(),
        members: vec![member("a"), member("b")],
        branch: Arc::new(Branch::new(vec![commit('2'), commit('1'), commit('0')])),
        divergences: Arc::default(),
    };
    let watch = WatchRules {
        every: Default::default(),
        period: Default::default(),
        soak: Default::default(),
        failures: 1,
        on_failure: OnFailure::Report,
        timeout: None,
    };
    Evidence {
        rules: ServiceRules {
            watch: Some(watch),
            stage: Some(StageRecord {
                name: "prod".to_owned(),
                cluster: "a".to_owned(),
            }),
            section: Some("a".to_owned()),
            ..ServiceRules::default()
        },
        now: Timestamp::UNIX_EPOCH,
        facts: Some(Arc::new(facts)),
        resolved: None,
        interrupted: None,
        records: Records::absent(),
        written: WriteResults::default(),
    }
}

/// Returns the request and the trigger of a row of the table.
fn asked(row: &str, evidence: &Evidence) -> (SyncRequest, Trigger) {
    let (facts, member) = evidence.fleet().unwrap();
    let next = facts
        .sync_target(member, None, evidence.now)
        .unwrap_or(SyncTarget {
            commit: commit('2'),
            wait: None,
        });
    let undoing = Trigger::AutomaticRollback {
        failed: commit('1'),
        undone_syncs: Vec::new(),
        overwritten: Vec::new(),
    };
    let (mode, named, trigger) = match row {
        "`sync`" | "`sync --force`" => (Mode::Apply, None, Trigger::Command),
        "`sync --revision`" => (Mode::Apply, Some('2'), Trigger::Command),
        "`sync --server`" => (Mode::Apply, None, Trigger::DaemonRequest),
        "the leader's poll" => (Mode::Apply, None, Trigger::LeaderPoll(Some(next))),
        "a standby's poll" => (Mode::Plan, None, Trigger::StandbyPoll(Some(next))),
        "`status`" => (Mode::Plan, None, Trigger::Status(next)),
        "`plan`" => (Mode::Plan, None, Trigger::Command),
        "`plan --revision`" => (Mode::Plan, Some('2'), Trigger::PullRequest),
        "`plan --fleet`, preview of `approve`" => (Mode::Plan, None, Trigger::FleetPlan),
        "preview of `promote`" => (Mode::Plan, Some('2'), Trigger::Promotion(commit('2'))),
        "`rollback`" => (Mode::Apply, Some('0'), Trigger::Command),
        "automatic rollback" => (Mode::Apply, Some('0'), undoing),
        _ => unreachable!("{row} is not in the table"),
    };
    let mut request = SyncRequest {
        mode,
        // HEAD is the commit `2`, whose own id would override its failure.
        revision: named.map(|digit| {
            if row.contains("--revision") {
                "HEAD".to_owned()
            } else {
                commit(digit).to_string()
            }
        }),
        ..SyncRequest::default()
    };
    if row.contains("--force") {
        request.overrides.force = Force::ALL;
    }
    if row.contains("rollback") {
        request.intent = Intent::Rollback;
    }
    (request, trigger)
}

/// Returns a cell of the table.
fn effect(row: &str, situation: Situation) -> &'static str {
    let mut evidence = evidence();
    situation(&mut evidence);
    let (request, trigger) = asked(row, &evidence);
    if matches!(trigger, Trigger::Promotion(_)) && evidence.rules.stage.is_none() {
        return "n/a";
    }

    // The decision gets only the evidence that it asks for.
    if fleet_read(&request, &trigger, &evidence.rules) == FleetRead::Nothing {
        evidence.facts = None;
    }
    if needs_resolving(&request, &trigger, &evidence.rules) {
        evidence.resolved = Some(commit('2'));
    }
    let Decision { writes, clearance } = decide(&request, &trigger, &evidence);
    assert!(
        request.mode == Mode::Apply || writes.is_empty(),
        "{row}: {writes:?}"
    );

    let Ok(clearance) = clearance else { return "fails" };
    match writes.first() {
        Some(Write::ApplyStop(_)) => "stops",
        Some(Write::ClaimTurn(_)) => "claims",
        Some(Write::LeaveStage) => "removes",
        _ if !is_blocked(&request, &clearance) => "-",
        _ if request.mode == Mode::Apply => "refused",
        _ => "shown",
    }
}

/// Returns whether the operation would report a blocker on these terms.
fn is_blocked(request: &SyncRequest, clearance: &Clearance) -> bool {
    let hosts = json!({ "version": commit('1') }).to_string();
    let hosts = HostsNode::new(hosts.as_bytes(), DataVersion(0));
    let cluster = ClusterReading {
        hosts_node: Some(hosts),
        ..ClusterReading::never_synced()
    };
    let revision = clearance
        .revision
        .as_deref()
        .and_then(Revision::parse)
        .unwrap_or(commit('2'));
    let relation = if revision == commit('0') {
        Relation::Backward
    } else {
        Relation::Forward
    };
    let target = Target {
        branch: None,
        revision,
        repository: commit('0'),
        meaning: Meaning::new("", Overlay::Merge),
        relation: Some((relation, commit('1'))),
    };
    !clearance.gates.unguarded.is_empty()
        || clearance.gates.stored_stop.is_some()
        || clearance
            .gates
            .refusal(
                &cluster,
                &CommitFacts {
                    target: target.clone(),
                    hosts: Default::default(),
                    recurrences: Vec::new(),
                    digest: None,
                    is_heal: false,
                    keeps_version: false,
                },
                request.intent,
            )
            .is_some()
}

#[test]
fn gates_for_each_trigger_match_the_manual() {
    let mut table = format!("| trigger | {} |\n", SITUATIONS.map(|(name, _)| name).join(" | "));
    table += &format!("|{}\n", " --- |".repeat(SITUATIONS.len() + 1));
    for row in TRIGGERS {
        assert_eq!(effect(row, |_| {}), "-", "{row}");
        table += &format!(
            "| {row} | {} |\n",
            SITUATIONS
                .map(|(_, situation)| effect(row, situation))
                .join(" | ")
        );
    }
    assert!(MANUAL.contains(&table), "the manual differs from:\n{table}");
}

#[test]
fn force_does_not_lift_a_newly_applied_stop() {
    let mut evidence = evidence();
    let (request, trigger) = asked("`sync --force`", &evidence);
    for (stop, is_forced) in [(StopResult::Applied, false), (StopResult::Obsolete, true)] {
        evidence.written.stop = Some(stop);
        assert_eq!(
            decide(&request, &trigger, &evidence)
                .clearance
                .unwrap()
                .overrides
                .force
                .stop,
            is_forced
        );
    }
}

#[test]
fn commit_without_a_turn_is_blocked_and_not_recorded_as_admitted() {
    let mut evidence = evidence();
    limit_turns(&mut evidence);
    evidence.written.turn = Some(Err(Wait::Turn { limit: 1 }));
    let request = SyncRequest::default();
    let decision = decide(&request, &Trigger::Command, &evidence);
    assert!(is_blocked(&request, &decision.clearance.unwrap()));
    assert_eq!(
        decision.writes.last(),
        Some(&Write::StoreLedger {
            admitted: None,
            may_lift_stop: false
        })
    );
}

#[test]
fn outdated_review_claims_no_turn_but_still_applies_a_stored_stop() {
    let mut evidence = evidence();
    limit_turns(&mut evidence);
    store_stop(&mut evidence);
    let request = SyncRequest {
        reviewed: Some(commit('1')),
        ..SyncRequest::default()
    };
    let decision = decide(&request, &Trigger::DaemonRequest, &evidence);
    assert!(matches!(decision.writes[..], [Write::ApplyStop(_)]));
    insta::assert_snapshot!(decision.clearance.unwrap_err(), @"the reviewed plan was for 111111111111, but the target is now 222222222222");
}

#[test]
fn unreadable_ledger_blocks_sync_but_not_rollback() {
    let denied: Situation = |evidence| {
        leave_fleet(evidence);
        evidence.rules.watch = None;
        evidence.records.ledger = RecordFault::denied(LEDGER_PATH).into();
    };
    assert_eq!(
        ["`sync`", "`plan`", "`rollback`"].map(|row| effect(row, denied)),
        ["refused", "shown", "-"]
    );
}
