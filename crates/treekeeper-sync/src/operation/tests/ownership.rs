//! Ownership of the tree: the repository, and the settings with which its commits are read.

use super::*;

/// Returns a cluster that runs `commit`, whose files were read from `production`.
fn production(commit: &str) -> World {
    let mut state = match commit {
        NEW => finished("x"),
        _ => clean(),
    };
    state.meaning = Some(Meaning::new("production", Overlay::Merge));
    World {
        readings: VecDeque::from([cluster(&format!("{{\"version\":\"{commit}\"}}"), state)]),
        ..World::new()
    }
}

fn from(path: &'static str) -> impl FnOnce(&mut SyncOptions, &mut Context) {
    move |options, _| options.path = path.to_owned()
}

#[test]
fn changed_path_or_overlay_mode_is_refused_before_the_lock_is_taken() {
    insta::assert_snapshot!(production(OLD).sync_with(from("staging")), @"
    read fetch relate files read
    refused: earlier syncs of this tree read the files in production, but this sync would read the files in staging
    ");
    let replace = |options: &mut SyncOptions, _: &mut Context| {
        options.path = "production".to_owned();
        options.rules.overlay = Overlay::Replace;
    };
    insta::assert_snapshot!(production(OLD).sync_with(replace), @"
    read fetch relate files read
    refused: earlier syncs of this tree read overlays as `merge`, but this sync would read overlays as `replace`
    ");
    insta::assert_snapshot!(production(OLD).sync_with(from("./production/")), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
}

#[test]
fn deployed_commit_with_a_different_path_is_not_in_sync() {
    insta::assert_snapshot!(production(NEW).sync_with(from("production")), @"
    read fetch
    in sync
    ");
    insta::assert_snapshot!(production(NEW).sync_with(from("staging")), @"
    read fetch files read
    refused: earlier syncs of this tree read the files in production, but this sync would read the files in staging
    ");
}

#[test]
fn adopt_records_a_new_path_even_at_the_deployed_commit() {
    let mut world = production(NEW);
    world.play(|options, _| {
        options.path = "staging".to_owned();
        options.policy.overrides.adopt = true;
    });
    insta::assert_snapshot!(world.reported(), @"
    read fetch files read lock read observe commit
    applied
    ");
    let written = unchanged::written(&world.commitments[0]);
    assert_eq!(written.meaning, Some(Meaning::new("staging", Overlay::Merge)));
}

#[test]
fn sync_records_path_and_overlay_mode_when_the_state_has_none() {
    let mut state = clean();
    state.meaning = None;
    let mut world = World {
        readings: VecDeque::from([cluster(&format!("{{\"version\":\"{OLD}\"}}"), state)]),
        ..World::new()
    };
    world.play(from("staging"));
    insta::assert_snapshot!(world.reported(), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
    let written = unchanged::written(&world.commitments[0]);
    assert_eq!(written.meaning, Some(Meaning::new("staging", Overlay::Merge)));
}
