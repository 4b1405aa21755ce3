//! Protection from deletion, and how a protection is added and removed.

use super::*;

/// Returns a cluster whose `/a` has the children `keep` and `gone`, as its commit says, and a commit that has neither.
fn world() -> World {
    World {
        live: live(&[
            ("/a", "{\"v\":1}"),
            ("/a/gone", ""),
            ("/a/keep", ""),
            ("/a/keep/below", ""),
        ]),
        deployed_files: vec![("a.zk", "/a\n  /gone\n  /keep\n    /below\n")],
        ..World::new()
    }
}

fn remembering(texts: &[&str], state: ClusterState) -> ClusterReading {
    let mut state = state;
    state.protected = texts.iter().map(|text| (*text).to_owned()).collect();
    cluster(&format!("{{\"version\":\"{OLD}\"}}"), state)
}

/// Returns the protected globs that each transaction of the last commitment writes to the state.
fn remembered(world: &World) -> Vec<Vec<String>> {
    let transactions = world.commitments.last().unwrap().transactions();
    let states = transactions.iter().filter_map(|transaction| {
        transaction.head.iter().find_map(|op| match op {
            Op::Set(path, data, _) if path.as_str() == "/treekeeper/state" => {
                Some(serde_json::from_slice::<ClusterState>(data).unwrap().protected)
            }
            _ => None,
        })
    });
    states.collect()
}

#[test]
fn protected_znodes_are_never_deleted_regardless_of_the_rule_source() {
    let by_configuration = world().sync_with(|options, context| {
        context.protect = globs(&["/a/keep/**"]);
        options.policy.overrides.allow_delete = Some(100);
    });
    insta::assert_snapshot!(by_configuration, @"
    read fetch relate files read lock read observe files release
    refused: the plan deletes /a/keep and 1 more znode, protected by /a/keep/** in [delete] of the machine configuration
    ");
    let by_repository = World {
        protect: vec!["/a/*"],
        ..world()
    };
    insta::assert_snapshot!(by_repository.sync(), @"
    read fetch relate files read lock read observe files release
    refused: the plan deletes /a/gone and 1 more znode, protected by /a/* in the repository file
    ");
    let by_cluster = World {
        readings: VecDeque::from([remembering(&["/**/below"], clean())]),
        ..world()
    };
    insta::assert_snapshot!(by_cluster.sync(), @"
    read fetch relate files read lock read observe files release
    refused: the plan deletes /a/keep/below, protected by /**/below since the deployed commit
    ");
}

#[test]
fn protected_znodes_that_git_never_defined_are_spared() {
    let protecting = |deployed_files: Vec<(&'static str, &'static str)>| {
        let mut world = World {
            protect: vec!["/a/keep/**"],
            deployed_files,
            ..world()
        };
        world.play(|_, _| {});
        let sent = world.commitments.iter().map(|sent| sent.plan());
        let stays: Vec<_> = sent
            .flat_map(|plan| treekeeper_plan::spared_texts(&plan.spared))
            .collect();
        format!("{}\n{}", stays.join("\n"), world.reported())
    };
    insta::assert_snapshot!(protecting(vec![("a.zk", "/a\n  /gone\n")]), @"
    /a/keep is kept: it is protected, and no tree file defined it
    read fetch relate files read lock read observe files commit
    applied
    ");
    insta::assert_snapshot!(protecting(vec![("a.zk", "/a\n  /keep\n")]), @"

    read fetch relate files read lock read observe files release
    refused: the plan deletes /a/keep, protected by /a/keep/** in the repository file
    ");
    // A commit that can't be read may have defined the znode.
    insta::assert_snapshot!(protecting(Vec::new()), @"

    read fetch relate files read lock read observe files release
    refused: the plan deletes /a/keep and 1 more znode, protected by /a/keep/** in the repository file
    ");
}

#[test]
fn every_violated_protect_glob_is_reported_with_the_delete_limit() {
    let world = World {
        protect: vec!["/a/gone"],
        readings: VecDeque::from([remembering(&["/a/keep"], clean())]),
        ..world()
    };
    insta::assert_snapshot!(world.sync_with(|_, context| context.delete_budget.znodes_max = 1), @"
    read fetch relate files read lock read observe files release
    refused: the plan deletes /a/gone, protected by /a/gone in the repository file; the plan deletes /a/keep, protected by /a/keep since the deployed commit; the plan deletes 3 znodes; the limit is 1
    ");
}

#[test]
fn plan_reports_deletes_of_protected_znodes() {
    let world = World {
        protect: vec!["/a/keep"],
        ..world()
    };
    insta::assert_snapshot!(world.sync_with(|options, _| options.mode = Mode::Plan), @"
    read fetch relate files read observe files read
    planned, would be refused: the plan deletes /a/keep, protected by /a/keep in the repository file
    ");
}

#[test]
fn state_records_protect_globs_from_the_commit_and_the_configuration() {
    let mut world = World {
        protect: vec!["/b", "/a"],
        live: live(&[("/a", "{\"v\":1}")]),
        readings: VecDeque::from([remembering(&["/old"], clean())]),
        ..World::new()
    };
    world.play(|_, context| context.protect = globs(&["/c/**", "/a"]));
    assert_eq!(remembered(&world), [["/a", "/b", "/c/**"]]);
}

#[test]
fn old_and_new_protect_globs_both_apply_until_the_last_batch() {
    let mut world = World {
        files: vec![("a.zk", "/a\n  v = 2\n  /new\n")],
        protect: vec!["/new/**"],
        live: live(&[("/a", "{\"v\":1}")]),
        readings: VecDeque::from([remembering(&["/old/**"], clean())]),
        ..World::new()
    };
    world.play(|_, context| {
        context.batch_limits.transaction_operations_max = 4;
        context.batch_limits.batch_bytes_max = 1;
    });
    let both = vec!["/new/**", "/old/**"];
    assert_eq!(
        remembered(&world),
        [both.clone(), both.clone(), both, vec!["/new/**"]]
    );
}

#[test]
fn import_honors_configured_and_recorded_protect_globs() {
    let reported = |by_configuration: bool| {
        let mut context = context();
        let mut reading = cluster(&format!("{{\"version\":\"{OLD}\"}}"), clean());
        if by_configuration {
            context.protect = globs(&["/a/keep"]);
        } else {
            reading = remembering(&["/a/keep"], clean());
        }
        let mut world = World {
            readings: VecDeque::from([reading]),
            ..world()
        };
        let file = SourceFile {
            name: "a.zk".to_owned(),
            bytes: b"/a\n  v = 1\n".to_vec(),
        };
        let (tree, _) = treekeeper_treefile::parse(Arc::new(file), &ParseLimits::default());
        let graft = treekeeper_sources::merge_at(
            vec![tree],
            Overlay::Merge,
            &LayerLimits::default(),
            &ZnodePath::root(),
        );
        let edit = EditOptions {
            dry_run: false,
            policy: Policy::default(),
            base: ZnodePath::root(),
            edit: Edit::Tree(graft.unwrap(), Trim::ByRoot),
        };
        world.drive(Operation::edit(edit, context));
        world.reported()
    };
    insta::assert_snapshot!(reported(true), @"
    read lock read observe release
    refused: the plan deletes /a/keep, protected by /a/keep in [delete] of the machine configuration
    ");
    insta::assert_snapshot!(reported(false), @"
    read lock read observe release
    refused: the plan deletes /a/keep, protected by /a/keep since the deployed commit
    ");
}

#[test]
fn invalid_protect_glob_in_the_state_fails_the_sync() {
    let world = World {
        readings: VecDeque::from([remembering(&["a"], clean())]),
        ..world()
    };
    insta::assert_snapshot!(world.sync(), @r#"
    read
    failed: cannot read /treekeeper/state: "a" in `protected` is not a valid glob
    hint: if a manual edit damaged the state znode, correct the invalid glob
    "#);
}
