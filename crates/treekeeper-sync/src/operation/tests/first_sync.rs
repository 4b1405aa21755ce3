//! The first sync of a top-level znode, and its deletion of znodes that no file defines.

use super::*;

/// Returns a cluster that has never managed `/a`, in which others keep `/a/theirs` and the property `owner`.
fn world() -> World {
    let mut state = clean();
    state.roots = Default::default();
    World {
        live: live(&[("/a", "{\"owner\":1,\"v\":1}"), ("/a/theirs", "")]),
        readings: VecDeque::from([cluster(&format!("{{\"version\":\"{OLD}\"}}"), state)]),
        ..World::new()
    }
}

#[test]
fn first_sync_refuses_to_delete_znodes_that_are_not_in_git() {
    insta::assert_snapshot!(world().sync(), @"
    read fetch relate files read lock read observe files release
    refused: /a was never synced by treekeeper and contains 1 znode and 1 property that are not in git
    ");
    insta::assert_snapshot!(world().sync_with(|options, _| options.mode = Mode::Plan), @"
    read fetch relate files read observe files read
    planned, would be refused: /a was never synced by treekeeper and contains 1 znode and 1 property that are not in git
    ");
}

#[test]
fn take_over_or_allow_delete_permits_deletes_in_the_first_sync() {
    let by_name = |name: &'static str| {
        world().sync_with(move |options, _| options.policy.overrides.take_over = vec![path(name)])
    };
    assert!(by_name("/a").ends_with("applied"));
    assert!(by_name("/b").contains("refused"));
    let by_number =
        |number| world().sync_with(move |options, _| options.policy.overrides.allow_delete = Some(number));
    assert!(by_number(1).ends_with("applied"));
    assert!(by_number(0).contains("refused"));
}

#[test]
fn first_sync_without_deletes_needs_no_override() {
    let world = World {
        live: live(&[("/a", "{\"v\":1}")]),
        files: vec![("a.zk", "/a\n  v = 2\n  /new\n")],
        ..world()
    };
    assert!(world.sync().ends_with("applied"));
}

#[test]
fn import_is_not_blocked_by_the_first_sync_gate() {
    let world = World {
        live: live(&[("/a", "{\"v\":1}")]),
        ..world()
    };
    assert!(world.edit().ends_with("applied"));
}
