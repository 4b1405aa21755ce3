//! Commits that leave the tree as it is, where only trees move the version.

use super::*;

/// Returns the digest of the tree that the world's files define.
fn digest() -> String {
    let mut world = World::new();
    world.play(|_, _| {});
    written(world.commitments.last().unwrap()).tree_sha256.unwrap()
}

/// Returns the state that a commitment leaves.
pub(super) fn written(commitment: &Commitment) -> ClusterState {
    let last = commitment.transactions().last().unwrap();
    let state = last.head.iter().find_map(|op| match op {
        Op::Set(path, data, _) if path.as_str() == "/treekeeper/state" => Some(data),
        _ => None,
    });
    serde_json::from_slice(state.unwrap()).unwrap()
}

/// Returns a cluster at OLD whose tree is that of the files at NEW.
fn same_tree(version: &str, edit: impl FnOnce(&mut ClusterState)) -> World {
    let mut state = clean();
    state.tree_sha256 = Some(digest());
    edit(&mut state);
    World {
        readings: VecDeque::from([cluster(&format!("{{\"version\":{version}}}"), state)]),
        ..World::new()
    }
}

fn by_tree(options: &mut SyncOptions, _: &mut Context) {
    options.bump = Bump::Tree;
}

fn at_old() -> String {
    format!("\"{OLD}\"")
}

#[test]
fn commit_with_an_unchanged_tree_is_recorded_without_reading_the_live_tree() {
    let mut world = same_tree(&at_old(), |_| {});
    world.play(by_tree);
    insta::assert_snapshot!(world.reported(), @"
    read fetch relate files read lock read commit
    applied
    ");
    insta::assert_snapshot!(transactions(&world.commitments[0]), @r#"
    transaction 0
      check /lock/ours @0
      check /hosts @3
      set /treekeeper/state Clean 0/0 at OLD from none to none, outcomes ["5555"] @5
      delete /lock/ours @0
    "#);
    let state = written(&world.commitments[0]);
    assert_eq!(
        (state.seen.as_ref().map(Revision::as_str), state.by.as_str()),
        (Some(NEW), "earlier@host")
    );
}

#[test]
fn already_seen_commit_is_in_sync_without_reading_files() {
    let world = same_tree(&at_old(), |state| state.see(&revision(NEW)));
    insta::assert_snapshot!(world.sync_with(by_tree), @"
    read fetch relate
    in sync
    ");
}

#[test]
fn tampered_seen_commit_record_is_ignored() {
    let forged: [fn(&mut ClusterState); 3] = [
        |state| state.seen = Some(revision(NEW)),
        |state| {
            state.see(&revision(LATER));
            state.seen = Some(revision(NEW));
        },
        |state| {
            state.see(&revision(NEW));
            state.tree_sha256 = Some("another".to_owned());
        },
    ];
    for forge in forged {
        let mut world = same_tree(&at_old(), |state| {
            state.tree_sha256 = Some("of another tree".to_owned());
            forge(state);
        });
        world.play(by_tree);
        assert_eq!(written(&world.commitments[0]).commit, Some(revision(NEW)));
    }
}

#[test]
fn unchanged_tree_still_bumps_the_version_by_default() {
    let mut world = same_tree(&at_old(), |state| state.seen = Some(revision(NEW)));
    world.play(|_, _| {});
    let state = written(&world.commitments[0]);
    assert_eq!(
        (
            state.commit.as_ref().map(Revision::as_str),
            state.seen.as_ref().map(Revision::as_str)
        ),
        (Some(NEW), Some(NEW))
    );
}

#[test]
fn changed_tree_bumps_the_version() {
    let mut world = same_tree(&at_old(), |state| state.tree_sha256 = Some("another".to_owned()));
    world.play(by_tree);
    assert_eq!(written(&world.commitments[0]).commit, Some(revision(NEW)));
}

#[test]
fn externally_set_version_is_replaced_by_the_new_commit() {
    let mut world = same_tree("\"by hand\"", |_| {});
    world.play(by_tree);
    assert_eq!(written(&world.commitments[0]).commit, Some(revision(NEW)));
}

#[test]
fn version_set_externally_before_batches_is_replaced_by_the_new_commit() {
    let cut = |from: &str| {
        let mut world = same_tree("false", |state| {
            let digest = state.tree_sha256.take();
            *state = applying("dead", 1, 2);
            (state.tree_sha256, state.from) = (digest, Some(from.to_owned()));
        });
        world.play(by_tree);
        written(&world.commitments[0]).commit
    };
    assert_eq!(cut("\"by hand\""), Some(revision(NEW)));
    assert_eq!(cut(&at_old()), Some(revision(OLD)));
}

#[test]
fn interrupted_rollback_finishes_at_its_commit_even_with_an_unchanged_tree() {
    let mut world = same_tree("false", |state| state.pinned = Some(pin(NEW)));
    world.play(by_tree);
    assert_eq!(written(&world.commitments[0]).commit, Some(revision(NEW)));
}

#[test]
fn batched_repair_of_an_unchanged_tree_restores_the_deployed_version() {
    let mut world = same_tree("false", |_| {});
    world.live = live(&[("/a", "{\"v\":1}"), ("/a/extra", "")]);
    world.play(|options, context| {
        by_tree(options, context);
        options.policy.intent = Intent::Repair;
        context.batch_limits.transaction_operations_max = 4;
        context.batch_limits.batch_bytes_max = 1;
    });
    insta::assert_snapshot!(transactions(&world.commitments[0]), @r#"
    transaction 0
      check /lock/ours @0
      set /hosts {"version":false} @3
      set /treekeeper/state Applying 0/2 at OLD from false to OLD, outcomes [] @5
    transaction 1
      check /lock/ours @0
      check /hosts @4
      set /treekeeper/state Applying 1/2 at OLD from false to OLD, outcomes [] @6
      set /a {"v":2} @7
    transaction 2
      check /lock/ours @0
      check /hosts @4
      set /treekeeper/state Applying 2/2 at OLD from false to OLD, outcomes [] @7
      delete /a/extra @7
    transaction 3
      check /lock/ours @0
      set /hosts {"version":"OLD"} @4
      set /treekeeper/state Clean 0/0 at OLD from none to none, outcomes ["5555"] @8
      create /treekeeper/history/0000000005 sync of OLD from False: 0 created, 1 changed, 1 deleted, can be undone
      delete /lock/ours @0
    "#);
}

#[test]
fn unchanged_tree_is_blocked_by_a_pin_but_not_by_lagging_hosts() {
    let mut world = same_tree(&at_old(), |state| state.pinned = Some(pin(OLD)));
    world.readings[0].hosts = vec![host("web", "older")];
    insta::assert_snapshot!(world.sync_with(by_tree), @"
    read fetch relate files read
    refused: the cluster is pinned at OLD by jim@host since then
    ");
    let mut world = same_tree(&at_old(), |_| {});
    world.readings[0].hosts = vec![host("web", "older")];
    insta::assert_snapshot!(world.sync_with(by_tree), @"
    read fetch relate files read lock read commit
    applied
    ");
}
