//! The gates in situations that are hard to arrange with a server and a repository.

mod table;

use std::sync::Arc;

use treekeeper_model::cluster::HostsNode;
use treekeeper_model::pauses::{Hold, Pause, Pauses};
use treekeeper_model::{DesiredNode, DesiredTree, Overlay, RootScope, Tree, ZnodePath};

use super::admission::replaced_before_heal;
use super::*;

fn commit(digit: char) -> Revision {
    Revision::parse(&digit.to_string().repeat(40)).unwrap()
}

fn target(digit: char) -> Target {
    Target {
        revision: commit(digit),
        repository: commit('0'),
        branch: None,
        meaning: Meaning::new("", Overlay::Merge),
        relation: None,
    }
}

/// Returns a cluster that has deployed commit 1 from `main`, with this version in `/hosts` and this incomplete sync.
fn cluster(version: char, applying: Option<char>) -> ClusterReading {
    let state = ClusterState {
        repository: Some(commit('0')),
        branch: Some("main".to_owned()),
        commit: Some(commit('1')),
        to: applying.map(commit),
        ..ClusterState::initial(LockStyle::default(), "", "")
    };
    let hosts = serde_json::json!({ "version": commit(version) }).to_string();
    ClusterReading {
        state: Observed::Known(StateNode::Present(Box::new(state), DataVersion(0))),
        hosts_node: Some(HostsNode::new(hosts.as_bytes(), DataVersion(0))),
        ..ClusterReading::never_synced()
    }
}

/// Returns the managed root `/configs` with two configsets, whose configurations have these texts.
fn configsets(shop: &str, logs: &str) -> DesiredTree {
    let nodes = [
        ("/configs", ""),
        ("/configs/logs", ""),
        ("/configs/logs/solrconfig.xml", logs),
        ("/configs/shop", ""),
        ("/configs/shop/solrconfig.xml", shop),
    ];
    let node = |data: &str| DesiredNode {
        data: data.as_bytes().into(),
    };
    let mut tree = Tree::new(node(""));
    for (path, data) in nodes {
        let path = ZnodePath::parse(path).unwrap();
        let parent = tree.find(&path.parent().unwrap()).unwrap();
        tree.add(parent, path.name(), node(data));
    }
    DesiredTree::new(tree, Arc::new([("configs".into(), RootScope::Trim)].into()))
}

#[test]
fn missing_deployed_commit_is_reported_as_a_rewrite_only_on_the_tracked_branch() {
    let found = |name: &str, is_of_clone| {
        let branch = TargetBranch {
            name: name.to_owned(),
            choice: BranchChoice::Explicit,
            is_of_clone,
        };
        let target = Target {
            branch: Some(branch),
            relation: Some((Relation::Unknown, commit('1'))),
            ..target('2')
        };
        blockers(
            &cluster('1', None),
            &target,
            &Policy::default(),
            &HostRules::default(),
            Timestamp::UNIX_EPOCH,
        )
    };
    assert!(matches!(found("main", false)[..], [Blocker::Rewritten { .. }]));
    assert!(matches!(found("main", true)[..], [Blocker::History { .. }]));
    assert!(matches!(found("next", false)[..], [Blocker::History { .. }]));
}

#[test]
fn heal_requires_its_commit_to_be_deployed_or_partially_applied() {
    let cluster = cluster('2', Some('3'));
    for digit in ['1', '2', '3'] {
        assert_eq!(replaced_before_heal(&cluster, &target(digit)), None);
    }
    assert!(replaced_before_heal(&cluster, &target('4')).is_some());
}

#[test]
fn a_pause_of_automatic_syncs_does_not_stop_a_heal() {
    let now = Timestamp::UNIX_EPOCH;
    let pause = Pause {
        hold: Hold::Sync {
            until: Timestamp::MAX,
        },
        at: now,
        by: "operator".to_owned(),
        reason: None,
    };
    let pauses = Observed::Known(Pauses::default().with(pause, now));
    let refusal = |work| {
        let automatic = Automatic {
            work,
            since: now,
            spared: Vec::new(),
        };
        automatic
            .refusal(&commit('1'), &cluster('1', None), &pauses)
            .is_some()
    };
    assert!(refusal(AutomaticWork::Sync) && refusal(AutomaticWork::Command));
    assert!(!refusal(AutomaticWork::Heal));
}

#[test]
fn only_a_configset_that_solr_refused_is_fixed_by_any_edit() {
    let is_held = |refused: &[&'static str], next: DesiredTree| {
        let change = UndoneChange {
            refused_configsets: refused.iter().copied().map(ZnodePath::fixed).collect(),
            ..UndoneChange::between(&commit('1'), &commit('2'))
        };
        let since = configsets("good", "old");
        let failed = configsets("bad", "new");
        change.recurrence(&since, &failed, &next).unwrap().is_whole
    };

    assert!(is_held(&[], configsets("bad\nmore", "new")));
    assert!(!is_held(&[], configsets("fixed", "new")));
    assert!(!is_held(&["/configs/shop"], configsets("bad\nmore", "new")));
    assert!(is_held(&["/configs/shop"], configsets("bad", "new\nmore")));
}
