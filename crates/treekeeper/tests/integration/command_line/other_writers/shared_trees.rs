//! `[ownership]`: znodes of applications inside a managed tree.

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::command_line::program::json::check;
use crate::support::fixture::Fixture;
use crate::support::other_client::wait;

const MOUNT: &str = "[[mount]]\nat = \"/configs\"\nfrom = \"solr\"\nlayout = \"files\"\n";
const OWNED: &str = "[ownership]\nignore = [\"/configs/*/overlay\"]\ncreate_only = [\"/configs/*/schema\"]\n";

fn commit_configset(fixture: &Fixture, name: &str, settings: &str, config: &str) {
    let settings = format!("{MOUNT}{settings}");
    let files = [
        ("treekeeper.toml", settings.as_str()),
        ("solr/a/config", config),
        ("solr/a/schema", config),
        ("solr/a/overlay", "from git"),
    ];
    fixture.commit(name, &files);
}

fn solr() -> Fixture {
    let fixture = Fixture::new();
    commit_configset(&fixture, "first", OWNED, "1");
    fixture.said(&["sync"]);
    assert_eq!(fixture.session().children("/configs/a"), ["config", "schema"]);
    fixture.session().set("/configs/a/schema", b"by Solr");
    fixture
}

#[test]
fn application_owned_znodes_are_neither_written_nor_reported_as_drift() {
    let fixture = solr();
    fixture.overwrite_drift();
    let theirs = [Acl::new(Permissions::ALL, "digest", "solr:none")];
    let client = fixture.session().client();
    wait(client.create("/configs/a/overlay", b"x", &theirs, CreateMode::Persistent)).unwrap();
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
    for path in [
        "/configs/b",
        "/configs/b/overlay",
        "/configs/b/overlay/below",
        "/configs/b/other",
    ] {
        fixture.session().create(path, b"theirs");
    }
    commit_configset(&fixture, "second", OWNED, "2");
    assert_snapshot!(fixture.printed(&["plan"]), @"
    Changes in this commit:
    ~ /configs/a/config: 1 -> 2
    Drift since the last sync:
    - /configs/b/other
    = /configs/b is kept: it contains an application's znodes
    Plan: 0 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    ");
    fixture.said(&["sync", "--repair"]);
    assert_eq!(fixture.session().text("/configs/a/config"), "2");
    assert_eq!(fixture.session().text("/configs/a/schema"), "by Solr");
    assert_eq!(fixture.session().children("/configs/b"), ["overlay"]);
    assert!(fixture.session().exists("/configs/b/overlay/below"));
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
    fixture.session().delete("/configs/a/schema");
    fixture.said(&["sync", "--repair"]);
    assert_eq!(fixture.session().text("/configs/a/schema"), "2");
}

#[test]
fn blame_shows_the_matching_ownership_rule() {
    let fixture = solr();
    fixture.session().create("/configs/b", b"");
    fixture.session().create("/configs/b/overlay", b"");
    assert_snapshot!(fixture.printed(&["blame", "/configs/b/overlay"]), @"No file in <first short> defines /configs/b/overlay: the znode belongs to an application, and treekeeper ignores this znode (/configs/*/overlay in `ignore` of [ownership] in the repository).");
    assert_snapshot!(fixture.printed(&["blame", "/configs/a/schema"]).lines().last().unwrap(), @"owner   an application: treekeeper only creates this znode if it is missing (/configs/*/schema in `create_only` of [ownership] in the repository)");
    for path in ["/configs/b/overlay", "/configs/a/schema"] {
        check(
            "blame",
            &fixture.treekeeper.stdout(&["blame", path, "--json"]),
            path,
        );
    }
}

#[test]
fn removing_an_ownership_glob_makes_its_znodes_managed_again() {
    let fixture = solr();
    commit_configset(&fixture, "second", "", "1");
    let plan = fixture.printed(&["plan", "--on-drift", "keep"]);
    assert!(
        plan.contains("~ /configs/a/schema") && plan.contains("+ /configs/a/overlay"),
        "{plan}"
    );
    let said = fixture.said(&["sync", "--on-drift", "keep"]);
    assert!(said.contains("Saved 1 znode in backup 2"), "{said}");
    assert_eq!(fixture.session().text("/configs/a/schema"), "1");
}

#[test]
fn rollback_honors_the_ownership_rules_of_the_deployed_commit() {
    let fixture = Fixture::new();
    commit_configset(&fixture, "first", "", "1");
    fixture.said(&["sync"]);
    commit_configset(&fixture, "second", OWNED, "2");
    fixture.said(&["sync"]);
    fixture.session().set("/configs/a/schema", b"by Solr");
    fixture.session().set("/configs/a/overlay", b"by Solr");
    fixture.said(&["rollback", "1"]);
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
    let texts =
        ["config", "schema", "overlay"].map(|name| fixture.session().text(&format!("/configs/a/{name}")));
    assert_eq!(texts, ["1", "by Solr", "by Solr"]);
}

#[test]
fn sync_honors_ignore_rules_from_machine_config_and_mounts() {
    let fixture = Fixture::new();
    fixture.configure("[ownership]\nignore = [\"/configs/theirs\"]\n");
    commit_configset(&fixture, "first", "", "1");
    fixture.said(&["sync"]);
    fixture.session().create("/configs/theirs", b"");
    commit_configset(&fixture, "second", "ignore = [\"schema\"]\n", "2");
    fixture.said(&["sync"]);
    assert_eq!(fixture.session().text("/configs/a/schema"), "1");
    assert!(fixture.session().exists("/configs/theirs"));
}

#[test]
fn ownership_accepts_10000_globs_and_rejects_invalid_globs() {
    let fixture = Fixture::new();
    let globs = |count: usize| {
        let globs: Vec<String> = (0..count)
            .map(|it| format!("\"/configs/collection-{it}/overlay.json\""))
            .collect();
        format!("[ownership]\nignore = [{}]\n", globs.join(",\n"))
    };
    commit_configset(&fixture, "first", &globs(10_000), "1");
    fixture.said(&["sync"]);
    let last_lines = |settings: &str| {
        commit_configset(&fixture, "wrong", settings, "1");
        fixture.refusal(&["sync", "--quiet"], 1)
    };
    assert!(last_lines(&globs(10_001)).contains("[ownership] has 10001 globs; the limit is 10000"));
    assert_snapshot!(last_lines("[ownership]\ncreate_only = [\"configs\"]\n"), @r#"
    error[TK1110]: treekeeper.toml:6 in commit <wrong short>: "configs" in `create_only` of [ownership]: a glob must begin with a slash, such as /roles/**
    hint: correct the repository file, then check the file with `treekeeper validate`
    "#);
}
