//! Files whose znodes are `create_only` or ignored: an edit is named, and `capture` tells the truth about them.
#![allow(clippy::unwrap_used)]

use std::fs;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;

const SETTINGS: &str = "[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n\
                        [ownership]\ncreate_only = ['/configs/*/schema']\nignore = ['/configs/*/overlay']\n";

fn commit_with_shop(fixture: &Fixture, files: &[(&str, &str)]) {
    let fixed = [("treekeeper.toml", SETTINGS), ("c/shop/config", "1")];
    fixture.commit("commit", &[&fixed, files].concat());
}

fn synced() -> Fixture {
    let fixture = Fixture::new();
    commit_with_shop(&fixture, &[("c/shop/schema", "1")]);
    fixture.said(&["sync"]);
    fixture
}

fn capture(fixture: &Fixture, paths: &[&str]) -> String {
    let arguments = [&["capture", "--quiet"], paths].concat();
    fixture.both(
        &fixture
            .treekeeper
            .run_in(&fixture.repository.path(), &arguments)
            .expect(0),
    )
}

#[test]
fn plan_and_sync_warn_about_edits_to_application_owned_files() {
    let fixture = synced();
    commit_with_shop(&fixture, &[("c/shop/schema", "2"), ("c/shop/overlay", "2")]);
    for command in [
        "plan",
        "plan --json",
        "plan --format markdown",
        "sync --dry-run",
        "sync",
    ] {
        let said = fixture.both(
            &fixture
                .treekeeper
                .run(&command.split(' ').collect::<Vec<_>>())
                .expect(0),
        );
        for path in ["/configs/shop/schema", "/configs/shop/overlay"] {
            assert!(said.contains(path), "{command}: {said}");
        }
    }
    let arguments = ["serve", "--listen", "127.0.0.1:0", "--poll", "400ms"];
    let mut daemon = Foreground::start_with_messages(&fixture.treekeeper, &arguments);
    daemon.line_with("treekeeper serves");
    commit_with_shop(&fixture, &[("c/shop/schema", "3"), ("c/shop/overlay", "3")]);
    assert_snapshot!(daemon.line_with("/configs/shop/overlay"), @"warning: /configs/shop/overlay is defined in the files but never synced, because it matches /configs/*/overlay in `ownership.ignore` [TK0582]");
    assert_snapshot!(daemon.line_with("/configs/shop/schema"), @"warning: the edit of /configs/shop/schema is not applied, because the znode exists and matches /configs/*/schema in `ownership.create_only`");
}

#[test]
fn live_or_captured_change_to_a_create_only_znode_causes_no_warning() {
    let fixture = synced();
    fixture.session().set("/configs/shop/schema", b"theirs");
    for schema in ["1", "theirs"] {
        commit_with_shop(&fixture, &[("c/shop/schema", schema), ("c/shop/words", schema)]);
        assert!(!fixture.said(&["sync"]).contains("schema"));
    }
}

#[test]
fn capture_requires_an_explicit_path_for_create_only_znodes() {
    let fixture = synced();
    fixture.session().set("/configs/shop/schema", b"theirs");
    assert_snapshot!(capture(&fixture, &[]), @"
    Nothing to capture, apart from the znodes that [ownership] leaves to applications.
    warning: these create_only znodes differ from their files but are captured only if you specify their paths: /configs/shop/schema
    ");
    capture(&fixture, &["/configs/shop/schema"]);
    assert_eq!(
        fs::read(fixture.repository.path().join("c/shop/schema")).unwrap(),
        b"theirs"
    );
}

#[test]
fn capture_skips_ignored_znodes_in_a_new_subtree() {
    for paths in [&[][..], &["/configs/logs"]] {
        let fixture = synced();
        fixture.session().create("/configs/logs", b"");
        for name in ["config", "schema", "overlay"] {
            fixture
                .session()
                .create(&format!("/configs/logs/{name}"), b"theirs");
        }
        capture(&fixture, paths);
        let new = fixture.repository.git(&["ls-files", "--others"]);
        assert_eq!(new.trim(), "c/logs/config\nc/logs/schema");
    }
}
