//! Tests of saved plans: their text, refusals, and the detection of every later change.

use treekeeper_model::cluster::{ClusterReading, ClusterState, HostsNode, LockStyle, StateNode};
use treekeeper_model::{Bump, Observed, Overlay, Revision};
use treekeeper_secrets::{HashKey, SecretNames};

use super::*;
use crate::saved::{
    PlanBase, Remaining, SavedFault, SavedOptions, SavedPlan, SavedPlanMetadata, sealed, write,
};

const COMMIT: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";
const ROOT: &str = "cccccccccccccccccccccccccccccccccccccccc";
const CANARY: &str = "canary-7f3a";

fn revision(text: &str) -> Revision {
    Revision::parse(text).unwrap()
}

/// A cluster whose `/hosts` is at a data version, and whose state, if it exists, was created by a
/// transaction.
fn cluster(hosts: Option<(&str, i32)>, state: Option<(i32, i64, u64)>) -> ClusterReading {
    let hosts_node = hosts.map(|(version, at)| {
        HostsNode::new(format!("{{\"version\":{version}}}").as_bytes(), DataVersion(at))
    });
    let state = state.map_or(Observed::Known(StateNode::Absent), |(at, czxid, generation)| {
        let mut state = ClusterState::initial(LockStyle::Zktools, "somebody", "once");
        state.created = Some(Zxid(czxid));
        state.generation = generation;
        Observed::Known(StateNode::Present(Box::new(state), DataVersion(at)))
    });
    ClusterReading {
        hosts_node,
        hosts: Vec::new(),
        state,
        history: None,
        denied: Vec::new(),
        is_state_gone: false,
        ..ClusterReading::never_synced()
    }
}

fn usual() -> ClusterReading {
    cluster(Some(("\"v1\"", 4)), Some((7, 0x51, 3)))
}

fn text(plan: &Plan, cluster: &ClusterReading) -> String {
    let mut text = String::new();
    let saving = SavedPlanMetadata {
        treekeeper: "0.2.0",
        at: "2026-01-02T03:04:05Z",
        by: "ada@ops-1",
        zookeeper: "zk1:2181/prod",
        revision: &revision(COMMIT),
        base: &PlanBase::new(revision(ROOT), cluster),
        options: SavedOptions {
            only_prunes: false,
            on_drift: Default::default(),
            path: ".".to_owned(),
            overlay: Overlay::Merge,
            prune_roots: false,
            bump: Bump::Commit,
        },
        refused_by: &["the cluster is stopped".to_owned()],
        key: HashKey::new([7; 16]),
        secret_names: &names(),
    };
    write(&mut text, plan, &saving).unwrap();
    text
}

/// What looks secret besides the built-in names.
fn names() -> SecretNames {
    SecretNames::with(&["house"])
}

fn saved(plan: &Plan) -> SavedPlan {
    SavedPlan::read(&text(plan, &usual())).unwrap()
}

fn files() -> DesiredTree {
    desired(
        &[
            ("/a", "{\"n\":2}"),
            (
                "/a/db",
                "{\"house\":\"canary-7f3a\",\"password\":\"canary-7f3a\",\"user\":\"caf\u{e9}\"}",
            ),
            ("/a/new", "{\"list\":[{\"token\":\"canary-7f3a\"}],\"n\":1.5}"),
            ("/a/new/below", ""),
        ],
        &[],
    )
}

const LIVE: [(&str, &str); 6] = [
    ("/a", "{\"n\":1}"),
    (
        "/a/db",
        "{\"password\":\"canary-7f3a-old\",\"user\":\"caf\u{e9}\"}",
    ),
    ("/a/old", "{\"password\":\"canary-7f3a\"}"),
    ("/a/old/below", ""),
    ("/a/stays", ""),
    ("/a/stays/session!", ""),
];

fn plan(nodes: &[(&str, &str)]) -> Plan {
    diff(&files(), &live(nodes), &DiffOptions::default())
}

#[test]
fn saved_plan_is_readable_and_contains_no_secrets() {
    let text = text(&plan(&LIVE), &usual());
    assert!(!text.contains(CANARY), "{text}");
    assert!(text.is_ascii());
    insta::assert_snapshot!(text, @r#"
    {
    "kind":"treekeeper-plan",
    "schema":1,
    "treekeeper":"0.2.0",
    "created":{"at":"2026-01-02T03:04:05Z","by":"ada@ops-1"},
    "zookeeper":"zk1:2181/prod",
    "repository":"cccccccccccccccccccccccccccccccccccccccc",
    "commit":"bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb",
    "options":{"path":".","overlay":"merge","prune_roots":false,"bump":"commit","on_drift":"keep"},
    "key":"07070707070707070707070707070707",
    "hosts":{"version":"v1","data_version":4},
    "state":{"data_version":7,"czxid":81},
    "counts":{"create":2,"change":2,"delete":2,"unchanged":0,"managed":4},
    "refused_by":[
    "the cluster is stopped"],
    "operations":[
    {"action":"create","path":"/a/new","parent_czxid":101,"data":"576d1bceb2ca00ad","properties":{"list":[{"token":"\u2022\u2022\u2022cf1b3d39"}],"n":1.5}},
    {"action":"create","path":"/a/new/below","data":"85b3be3ed0b39abf","properties":{}},
    {"action":"change","path":"/a","version":1,"czxid":101,"data":"c75b63df012aca28","properties":{"n":2}},
    {"action":"change","path":"/a/db","version":2,"czxid":102,"data":"cc195b4960a22266","properties":{"house":{"secret":"cf1b3d3912220964"},"password":{"secret":"cf1b3d3912220964"},"user":"caf\u00e9"}},
    {"action":"delete","path":"/a/old/below","version":4,"czxid":104},
    {"action":"delete","path":"/a/old","version":3,"czxid":103}],
    "spared":[
    {"path":"/a/stays","reason":"holds-ephemeral"},
    {"path":"/a/stays/session","reason":"ephemeral","session":"0xe6"}],
    "orphans":[],
    "digest":"sha256:d858f033bf64dbe48455137f726ccbf8bb9b2e6850b60bc8b63167ca4c75fc87"}
    "#);
}

#[test]
fn saved_plan_round_trips() {
    let plan = plan(&LIVE);
    let saved = saved(&plan);
    assert_eq!(saved.revision, revision(COMMIT));
    assert_eq!(saved.repository, revision(ROOT));
    assert_eq!(saved.options.path, ".");
    assert_eq!(saved.created.by, "ada@ops-1");
    assert_eq!(
        saved.stale_tree(&plan, &live(&LIVE), Remaining::Whole, &names()),
        []
    );
    assert_eq!(saved.stale_cluster(&usual()), []);
    let empty = Plan::default();
    assert_eq!(
        self::saved(&empty).stale_tree(&empty, &live(&[]), Remaining::Whole, &names()),
        []
    );
}

#[test]
fn saved_plan_digest_detects_edits_but_ignores_whitespace() {
    let text = text(&plan(&LIVE), &usual());
    for same in [
        text.replace('\n', "\r\n"),
        text.replace(",\n", ",\n    "),
        text.replace("\",\"", "\" ,\t\""),
    ] {
        assert_eq!(SavedPlan::read(&same), SavedPlan::read(&text));
    }
    let edits = [
        ("\"version\":2", "\"version\":3"),
        ("/a/old", "/a/odd"),
        ("\"action\":\"delete\"", "\"action\":\"change\""),
        ("caf\\u00e9", "caf \\u00e9"),
        (COMMIT, ROOT),
        ("the cluster is stopped", "the cluster is fine"),
        ("0707", "0708"),
        ("sha256:", "sha256:0"),
        ("\"prune_roots\":false", "\"prune_roots\":true"),
    ];
    for (from, to) in edits {
        assert!(text.contains(from), "{from}");
        assert_eq!(
            SavedPlan::read(&text.replacen(from, to, 1)),
            Err(SavedFault::Digest),
            "{from} -> {to}"
        );
    }
}

#[test]
fn invalid_saved_plan_is_rejected_with_its_fault() {
    let text = text(&plan(&LIVE), &usual());
    let not_a_plan = |why: &str| SavedFault::NotAPlan(why.to_owned());
    for (text, fault) in [
        ("", not_a_plan("line 1, column 0")),
        ("{\"schema\":1}", not_a_plan("line 1, column 12")),
        (
            "{\"kind\":\"\u{202e}x\",\"schema\":1}",
            not_a_plan(r"the kind field is `\u{202e}x`"),
        ),
        (
            &text.replace("\"schema\":1", "\"schema\":2"),
            SavedFault::Schema { found: 2 },
        ),
        (&text[..text.len() / 2], not_a_plan("line 17, column 144")),
        (&text.replace("v1", "v2"), SavedFault::Digest),
    ] {
        assert_eq!(SavedPlan::read(text), Err(fault));
    }
}

/// Whoever approves a plan has read nothing else than what is applied.
#[test]
fn saved_plan_that_misrepresents_its_changes_is_rejected() {
    let plan = plan(&LIVE);
    let text = text(&plan, &usual());
    let misleads = |from: &str, to: &str| {
        assert!(text.contains(from), "{from} is not in {text}");
        let edited = sealed(&text.replacen(from, to, 1));
        match SavedPlan::read(&edited) {
            Err(_) => "refused".to_owned(),
            Ok(saved) => {
                let found = saved.stale_tree(&plan, &live(&LIVE), Remaining::Whole, &names());
                found.iter().map(ToString::to_string).collect()
            }
        }
    };
    insta::assert_snapshot!(misleads("\"n\":2", "\"n\":3"), @"/a: expected the properties that the plan shows, found different properties: the plan was edited, or the names in [secrets] changed");
    insta::assert_snapshot!(misleads("\"list\":", "\"lists\":"), @"/a/new: expected the properties that the plan shows, found different properties: the plan was edited, or the names in [secrets] changed");
    for (from, to) in [
        ("\"counts\":", "\"approved\":true,\"counts\":"),
        ("\"action\":", "\"note\":\"harmless\",\"action\":"),
        ("\"delete\":", "\"delete\":1"),
        ("\"bump\":", "\"x\":1,\"bump\":"),
    ] {
        assert_eq!(misleads(from, to), "refused", "{to}");
    }
    let behind = text.trim_end().strip_suffix('}').unwrap().to_owned() + ",\"approved\":true}";
    assert!(SavedPlan::read(&text).is_ok());
    assert!(SavedPlan::read(&behind).is_err());
}

#[test]
fn unknown_option_values_in_a_saved_plan_are_rejected() {
    let read = |overlay, bump| {
        let text = format!(r#"{{"path":".","overlay":"{overlay}","prune_roots":false,"bump":"{bump}"}}"#);
        serde_json::from_str::<SavedOptions>(&text).is_ok()
    };
    assert!(read("replace", "tree"));
    assert!(!read("Merge", "tree"));
    assert!(!read("replace", "host"));
}

/// Returns what has changed between the usual tree and `nodes`.
fn stale(nodes: &[(&str, &str)]) -> String {
    let saved = saved(&plan(&LIVE));
    let found = saved.stale_tree(&plan(nodes), &live(nodes), Remaining::Whole, &names());
    found.iter().map(|stale| format!("{stale}\n")).collect()
}

/// The usual tree except for one node.
fn but(path: &str, data: Option<&'static str>) -> Vec<(&'static str, &'static str)> {
    let nodes = LIVE
        .iter()
        .filter(|(other, _)| data.is_some() || !other.starts_with(path));
    nodes
        .map(|(other, old)| (*other, if *other == path { data.unwrap_or(old) } else { old }))
        .collect()
}

#[test]
fn every_kind_of_live_tree_change_is_reported_as_stale() {
    // Versions and creations are numbered by position in the list.
    let mut longer = vec![("/a", "{\"n\":1}"), ("/a/0", "")];
    longer.extend(&LIVE[1..]);
    insta::assert_snapshot!(stale(&longer), @"
    /a/0: expected nothing to do, found data version 2 of a znode that the files do not define
    /a/db: expected data version 2 of the znode created at zxid 0x66, found data version 3 of a znode created at zxid 0x67 (deleted and recreated)
    /a/old: expected data version 3 of the znode created at zxid 0x67, found data version 4 of a znode created at zxid 0x68 (deleted and recreated)
    /a/old/below: expected data version 4 of the znode created at zxid 0x68, found data version 5 of a znode created at zxid 0x69 (deleted and recreated)
    ");
    insta::assert_snapshot!(stale(&but("/a/old/below", None)), @"/a/old/below: expected data version 4, found no znode");
    insta::assert_snapshot!(stale(&but("/a", Some("{\"n\":2}"))), @"/a: expected data to be changed, found no change: self-healing is paused here, or this release or configuration reads the commit differently");
    let mut more = LIVE.to_vec();
    more.extend([("/a/new", ""), ("/a/old/session!", ""), ("/a/third", "")]);
    insta::assert_snapshot!(stale(&more), @"
    /a/new: expected no znode, found data version 7
    /a/old: expected a znode that can be deleted, found descendants that must be kept: ephemeral znodes or queued agents
    /a/third: expected nothing to do, found data version 9 of a znode that the files do not define
    ");
}

#[test]
fn saved_plan_is_stale_when_its_commit_yields_different_data() {
    let saved = saved(&plan(&LIVE));
    let other = desired(
        &[
            ("/a", "{\"n\":3}"),
            ("/a/db", "{}"),
            ("/a/new", ""),
            ("/a/new/below", ""),
        ],
        &[],
    );
    let live = live(&LIVE);
    let found = saved.stale_tree(
        &diff(&other, &live, &DiffOptions::default()),
        &live,
        Remaining::Whole,
        &names(),
    );
    let reported: String = found.iter().map(|stale| format!("{stale}\n")).collect();
    insta::assert_snapshot!(reported, @"
    /a: expected the data that the plan shows, found different data: this release or configuration reads the commit differently
    /a/db: expected the data that the plan shows, found different data: this release or configuration reads the commit differently
    /a/new: expected the data that the plan shows, found different data: this release or configuration reads the commit differently
    ");
}

#[test]
fn already_applied_batches_do_not_make_a_plan_stale() {
    let saved = saved(&plan(&LIVE));
    let rest = but("/a/old", None);
    let (plan, live) = (plan(&rest), live(&rest));
    // Positions in the list shifted, and with them only the versions of spared znodes.
    assert_eq!(saved.stale_tree(&plan, &live, Remaining::Rest, &names()), []);
    assert_eq!(
        saved.stale_tree(&plan, &live, Remaining::Whole, &names()).len(),
        2
    );
}

#[test]
fn changed_hosts_or_state_znode_makes_a_plan_stale() {
    let saved = |cluster: &ClusterReading| SavedPlan::read(&text(&Plan::default(), cluster)).unwrap();
    let reported = |before: &ClusterReading, now: &ClusterReading| -> String {
        let found = saved(before).stale_cluster(now);
        found.iter().map(|stale| format!("{stale}\n")).collect()
    };
    insta::assert_snapshot!(reported(&usual(), &cluster(Some(("null", 5)), Some((8, 0x51, 3)))), @"
    /hosts: expected cluster version v1 at data version 4, found cluster version None at data version 5
    /treekeeper/state: expected data version 7, found data version 8
    ");
    insta::assert_snapshot!(reported(&usual(), &cluster(None, Some((0, 0x99, 0)))), @"
    /hosts: expected cluster version v1 at data version 4, found no znode
    /treekeeper/state: expected data version 7 of the znode created at zxid 0x51, found data version 0 of the znode created at zxid 0x99
    ");
    insta::assert_snapshot!(reported(&usual(), &cluster(Some(("\"v1\"", 4)), None)), @"/treekeeper/state: expected data version 7, found no znode");
    let never = cluster(None, None);
    let prepared = cluster(Some(("\"initial\"", 0)), Some((0, 0x99, 0)));
    assert_eq!(reported(&never, &prepared), "");
    insta::assert_snapshot!(reported(&never, &cluster(Some(("\"v1\"", 0)), Some((1, 0x99, 1)))), @"
    /hosts: expected no znode, found cluster version v1 at data version 0
    /treekeeper/state: expected no znode, found data version 1
    ");
    assert_ne!(reported(&prepared, &never), "");
}
