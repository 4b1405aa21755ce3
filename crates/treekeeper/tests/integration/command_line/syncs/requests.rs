//! The order of an operation's requests on the paths that the simulator does not take.

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::Fixture;
use crate::support::other_client::wait;

const FIRST: (&str, &str) = ("a.zk", "/a\n  n = 1\n");
const SECOND: (&str, &str) = ("a.zk", "/a\n  n = 2\n");

#[test]
fn switching_to_an_identical_branch_does_not_read_the_live_tree() {
    let fixture = Fixture::synced(&[FIRST]);
    fixture.repository.git(&["branch", "other"]);
    assert_snapshot!(fixture.requests_of("sync --branch other", 0), @"read fetch files hosts lock hosts commit");
}

#[test]
fn before_sync_command_runs_under_the_lock() {
    let fixture = Fixture::synced(&[FIRST]);
    fixture.commit("second", &[SECOND]);
    fixture.configure("[[before_sync]]\nrun = ['false']");
    assert_snapshot!(fixture.requests_of("sync", 3), @"read fetch relate files hosts lock hosts observe approve release");
    fixture.configure("[[before_sync]]\nrun = ['true']");
    assert_snapshot!(fixture.requests_of("sync", 0), @"read fetch relate files hosts lock hosts observe approve acls commit");
}

#[test]
fn permissions_are_checked_after_a_denied_transaction() {
    let fixture = Fixture::synced(&[FIRST]);
    fixture.commit("second", &[SECOND]);
    wait(
        fixture
            .session()
            .client()
            .set_acl("/a", &[Acl::anyone(Permissions::READ)], -1),
    )
    .unwrap();
    assert_snapshot!(fixture.requests_of("sync", 1), @"read fetch relate files hosts lock hosts observe commit access release");
}

#[test]
fn skipped_commits_are_searched_unless_the_conflict_is_overwritten() {
    let settings = ("treekeeper.toml", "on_drift = 'never-overwrite'");
    let fixture = Fixture::synced(&[FIRST, settings]);
    fixture.commit("second", &[SECOND, settings]);
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n"), settings]);
    fixture.session().set("/a", b"by hand");
    assert_snapshot!(fixture.requests_of("sync", 3), @"read fetch relate files hosts lock hosts observe files between files release");
    assert_snapshot!(fixture.requests_of("sync --overwrite /a", 0), @"read fetch relate files hosts lock hosts observe files store commit");
}

#[test]
fn encrypted_files_require_reading_the_deployed_commit_and_acls() {
    let fixture = Fixture::new();
    fixture.configure(
        "bump = 'tree'\n[decrypt.age]\nrun = ['sed', '1d']\npaths = ['/m/**']\nallow_world_readable = true",
    );
    let settings = "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n\
                    [[encrypted]]\nfiles = ['*.age']\nwith = 'age'\nsuffix = '.age'\n";
    let commit = |name, text| fixture.commit(name, &[("treekeeper.toml", settings), ("m/a.age", text)]);
    commit("first", "key 1\nold");
    fixture.run("sync").expect(0);
    commit("second", "key 2\nold");
    assert_snapshot!(fixture.requests_of("sync", 0), @"read fetch relate files files hosts lock hosts commit");
    commit("third", "key 2\nnew");
    assert_snapshot!(fixture.requests_of("sync", 0), @"read fetch relate files files hosts lock hosts observe survey acls commit");
}

#[test]
fn raw_edit_does_not_contact_git() {
    let fixture = Fixture::synced(&[FIRST]);
    fixture.treekeeper.file("data", "raw");
    assert_snapshot!(fixture.requests_of("set /a --raw data", 0), @"read lock hosts observe store commit");
}
