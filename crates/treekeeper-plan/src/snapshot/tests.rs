//! Tests of snapshots: their content, the round trip, and that plans against them equal plans against the live tree.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::cluster::{ClusterReading, ClusterState, Host, HostsNode, LockStyle, StateNode};
use treekeeper_model::{
    ClusterVersion, DataVersion, DesiredNode, DesiredTree, LiveNode, LiveTree, Observed, Revision, RootScope,
    Text, Tree, ZnodePath, Zxid,
};
use treekeeper_secrets::{HashKey, Redaction};

use super::Snapshot;
use crate::{Change, DiffOptions, diff};

const CANARY: &str = "canary-7f3a";

fn node(data: &[u8], czxid: i64) -> LiveNode {
    LiveNode {
        acl_version: 0,
        data: data.into(),
        version: DataVersion(3),
        czxid: Zxid(czxid),
        mzxid: Zxid(czxid),
        mtime_ms: 0,
        ephemeral_owner: None,
    }
}

fn live() -> LiveTree {
    let mut tree = Tree::new(LiveNode::unread());
    let crm = tree.add(
        tree.root(),
        "crm",
        node(
            format!("{{\"password\":\"{CANARY}\",\"threads\":3,\"deep\":[{{\"token\":\"{CANARY}\"}}]}}")
                .as_bytes(),
            7,
        ),
    );
    let providers = tree.add(crm, "providers", node(b"", 8));
    let provider = LiveNode {
        ephemeral_owner: Some(0x1_0000_0abc),
        ..node(b"{\"pid\":1}", 9)
    };
    tree.add(providers, "192.0.2.1:80", provider);
    tree.add(crm, "raw", node(b"\xff\x00", 10));
    tree
}

fn cluster() -> ClusterReading {
    let mut state = ClusterState::initial(LockStyle::Kazoo, "ada@ops-1", "2026-01-02T03:04:05Z");
    let commit = Revision::parse(&("c0ffee".repeat(6) + "c0ff")).unwrap();
    state.commit = Some(commit.clone());
    state.roots = ["crm".to_owned()].into_iter().collect();
    state.remember("0123", 1, &commit);
    ClusterReading {
        hosts_node: Some(HostsNode::new(b"{\"version\":null,\"other\":1}", DataVersion(5))),
        hosts: vec![Host {
            error: Some("no \"space\"\u{202e}".to_owned()),
            ..Host::new(
                "web-1",
                Observed::Known(Some(ClusterVersion::Text(Text::from("old")))),
            )
        }],
        state: Observed::Known(StateNode::Present(Box::new(state), DataVersion(2))),
        history: None,
        denied: Vec::new(),
        is_state_gone: false,
        ..ClusterReading::never_synced()
    }
}

fn snapshot() -> Snapshot {
    let redaction = Redaction::new(HashKey::new([7; 16]), vec!["pin".to_owned()]);
    let others = BTreeSet::from(["scratch".to_owned()]);
    let taken = "2026-01-02T03:04:05Z".to_owned();
    Snapshot::new(
        taken,
        "ada@ops-1".to_owned(),
        redaction,
        cluster(),
        others,
        live(),
    )
}

#[test]
fn snapshot_contains_plan_inputs_and_no_secrets() {
    let text = snapshot().to_text();
    assert!(!text.contains(CANARY), "{text}");
    assert!(text.is_ascii());
    insta::assert_snapshot!(text, @r#"
    {
    "format": "treekeeper-snapshot",
    "schema": 2,
    "taken": "2026-01-02T03:04:05Z",
    "by": "ada@ops-1",
    "secrets": {"key": "07070707070707070707070707070707", "names": ["pin"]},
    "hosts": {"version": null, "data_version": 5, "hosts": [
    {"name": "web-1", "version": "old", "error": "no \"space\"\u202e"}
    ]},
    "state": {"schema":1,"repository":null,"generation":0,"phase":"clean","commit":"c0ffeec0ffeec0ffeec0ffeec0ffeec0ffeec0ff","from":null,"to":null,"sync_id":"","step":0,"steps":0,"pinned":null,"stop":null,"by":"ada@ops-1","at":"2026-01-02T03:04:05Z","lock":"kazoo","grants":{"commit":"","allow_delete":null,"allow_rewind":false,"adopt":false,"prune_roots":false},"outcomes":[]},
    "roots": {"roots":["crm"],"orphans":[]},
    "others": ["scratch"],
    "nodes": [
    {"path": "/crm", "version": 3, "czxid": 7, "children": 2, "properties": {"deep":"\u2022\u2022\u202235a022e0c1706d43","password":"\u2022\u2022\u2022cf1b3d3912220964","threads":"\u2022\u2022\u2022fc979205700a2cdb"}},
    {"path": "/crm/providers", "version": 3, "czxid": 8, "children": 1},
    {"path": "/crm/providers/192.0.2.1:80", "version": 3, "czxid": 9, "children": 0, "ephemeral": 4294970044, "properties": {"pid":"\u2022\u2022\u2022ea48abf5404644de"}},
    {"path": "/crm/raw", "version": 3, "czxid": 10, "children": 0, "properties": {"string_value":"\u2022\u2022\u20221b5a864a5960e623"}}
    ]
    }
    "#);
}

#[test]
fn snapshot_round_trips() {
    let text = snapshot().to_text();
    let read = Snapshot::parse(text.as_bytes()).unwrap();
    assert_eq!(read.to_text(), text);
    assert_eq!(read.cluster.version(), Ok(ClusterVersion::Stop));
    assert_eq!(read.cluster.hosts, cluster().hosts);
    assert_eq!(
        read.cluster.state.state().map(|state| state.lock),
        Some(LockStyle::Kazoo)
    );
    let now = "2026-01-02T03:05:05Z".parse().unwrap();
    assert_eq!(read.age_seconds(now), Some(60));
    let never = ClusterReading {
        hosts_node: None,
        hosts: Vec::new(),
        state: Observed::Known(StateNode::Absent),
        history: None,
        denied: Vec::new(),
        is_state_gone: false,
        ..ClusterReading::never_synced()
    };
    let empty = Snapshot {
        cluster: never.clone(),
        ..snapshot()
    };
    assert_eq!(
        Snapshot::parse(empty.to_text().as_bytes()).unwrap().cluster,
        never
    );
}

#[test]
fn invalid_files_are_rejected_with_their_position() {
    let text = snapshot().to_text();
    let said = |old: &str, new: &str| {
        let wrong = text.replacen(old, new, 1);
        assert_ne!(wrong, text, "{old}");
        Snapshot::parse(wrong.as_bytes()).unwrap_err().to_string()
    };
    let faults = [
        said("\n]\n}\n", ""),
        said("treekeeper-snapshot", "treekeeper-plan"),
        said("\"schema\": 2,\n\"taken\"", "\"schema\": 3,\n\"taken\""),
        said("\"key\": \"07", "\"key\": \"zz"),
        said("\"others\": [\"scratch\"]", "\"others\": [1]"),
        said("\"hosts\": [", "\"hosts\": [1, "),
        said("\"lock\":\"kazoo\"", "\"lock\":\"flock\""),
        said("\"path\": \"/crm\"", "\"path\": \"crm\""),
        said("\"path\": \"/crm/raw\"", "\"path\": \"/router/raw\""),
        said("\"path\": \"/crm/raw\"", "\"path\": \"/crm/providers\""),
        said("\"children\": 2", "\"children\": 1"),
        said("\"version\": 3,", "\"version\": 3.5,"),
        said("\"properties\": {\"deep\"", "\"properties\": 1, \"x\": {\"deep\""),
        said("\"ephemeral\": 4294970044", "\"ephemeral\": true"),
        Snapshot::parse(b"[1]").unwrap_err().to_string(),
    ];
    insta::assert_snapshot!(faults.join("\n"), @"
    the file is truncated or is not valid JSON
    the file is not a treekeeper snapshot
    unsupported schema version 3 (this release supports 1 to 2)
    key of secrets: invalid key
    others of the file: expected a list of strings
    a host: expected an object
    state of the file: this release does not support the value
    path of znode 1: expected a znode path
    path of znode /router/raw: the znode must be listed after its parent
    path of znode /crm/providers: the znode is listed twice
    children of znode /crm: the count does not match the number of children in the file
    version of znode /crm: expected an integer
    properties of znode /crm: expected an object
    ephemeral of znode /crm/providers/192.0.2.1:80: expected an integer
    the file is not a treekeeper snapshot
    ");
}

#[test]
fn observing_a_snapshot_returns_only_the_requested_subtrees() {
    let snapshot = snapshot();
    let path = |path: &str| ZnodePath::parse(path).unwrap();
    let paths = |paths: &[&str]| {
        let asked: Vec<_> = paths.iter().map(|text| path(text)).collect();
        snapshot.observe(&asked, &[]).map(|tree| {
            let ids: Vec<_> = tree.walk().collect();
            ids.into_iter()
                .map(|id| tree.path(id).to_string())
                .collect::<Vec<_>>()
        })
    };
    assert_eq!(
        paths(&["/crm", "/nowhere"]).unwrap(),
        [
            "/crm",
            "/crm/providers",
            "/crm/providers/192.0.2.1:80",
            "/crm/raw"
        ]
    );
    assert_eq!(
        paths(&["/crm/providers"]).unwrap(),
        ["/crm", "/crm/providers", "/crm/providers/192.0.2.1:80"]
    );
    assert_eq!(paths(&["/crm", "/scratch"]), Err(path("/scratch")));
}

/// Returns a tree that defines `/crm` with these data, and `/crm/raw`.
fn desired(data: &str) -> DesiredTree {
    let content = |data: &[u8]| DesiredNode { data: data.into() };
    let mut tree = Tree::new(content(b""));
    let crm = tree.add(tree.root(), "crm", content(data.as_bytes()));
    tree.add(crm, "raw", content(b"\xff\x00"));
    let roots = [("crm".into(), RootScope::Trim)];
    DesiredTree::new(tree, Arc::new(roots.into()))
}

#[test]
fn plan_against_a_snapshot_matches_the_live_plan() {
    let snapshot = snapshot();
    let read = Snapshot::parse(snapshot.to_text().as_bytes()).unwrap();
    let observed = read.observe(&[ZnodePath::parse("/crm").unwrap()], &[]).unwrap();
    let said = |changes: &[Change]| {
        let said = |change: &Change| match change {
            Change::Create { path, .. } => format!("create {path}"),
            Change::Set {
                path, version, czxid, ..
            } => format!("set {path} {version:?} {czxid:?}"),
            Change::Delete { path, version, czxid } => format!("delete {path} {version:?} {czxid:?}"),
        };
        changes.iter().map(said).collect::<Vec<_>>()
    };
    let same = format!("{{\"deep\":[{{\"token\":\"{CANARY}\"}}],\"password\":\"{CANARY}\",\"threads\":3}}");
    let mut changed = 0;
    for data in [
        same.clone(),
        same.replace("threads\":3", "threads\":4"),
        same.replacen(CANARY, "other", 1),
        same.replace("\"password\":", "\"user\":"),
        same.replace("\"threads\":3", "\"pin\":3"),
        "{}".to_owned(),
    ] {
        let wanted = desired(&data);
        let on_live = diff(&wanted, &live(), &DiffOptions::default());
        let on_snapshot = diff(
            &read.redaction.redact_tree(&wanted),
            &observed,
            &DiffOptions::default(),
        );
        assert_eq!(said(&on_live.changes), said(&on_snapshot.changes), "{data}");
        assert_eq!(on_live.spared, on_snapshot.spared);
        changed += usize::from(
            on_live
                .changes
                .iter()
                .any(|change| matches!(change, Change::Set { .. })),
        );
    }
    assert_eq!(changed, 5);
}
