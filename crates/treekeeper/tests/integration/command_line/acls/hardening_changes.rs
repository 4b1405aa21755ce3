//! A hardened cluster while passwords, certificates and principals change.
#![allow(clippy::unwrap_used)]

use base64::prelude::{BASE64_STANDARD, Engine};
use sha1::{Digest, Sha1};
use treekeeper_testkit::waiting::wait as until;
use treekeeper_zookeeper::Permissions;

use super::hardening::{agent, commit_numbered, configure, converge};
use crate::support::fixture::{Fixture, digest, rule};
use crate::support::other_client::wait;
use crate::support::treekeeper::Treekeeper;

#[test]
fn earlier_backups_can_be_restored_after_a_syncer_password_rotation() {
    let fixture = Fixture::builder().logins("").build();
    let hash = |password: &str| {
        format!(
            "digest:keeper:{}",
            BASE64_STANDARD.encode(Sha1::digest(format!("keeper:{password}")))
        )
    };
    let machine = |password: &str, hashes: &[&str]| {
        let hashes: Vec<_> = hashes.iter().map(|it| hash(it)).collect();
        let machine = Treekeeper::new(fixture.connect(), fixture.repository.path());
        machine.configure(&format!(
            "[auth]\ndigest = {{ env = 'DIGEST' }}\n[acl]\nmode = 'enforce'\nprincipals.self = {hashes:?}\n\
             principals.hosts = 'digest:{}'\n[acl.hardening]\nagents = ['hosts']",
            digest("web-1")
        ));
        machine.with_environment("DIGEST", &format!("keeper:{password}"))
    };
    let step = |password, hashes| {
        for command in ["acl harden --apply", "sync --repair"] {
            machine(password, hashes)
                .run(&command.split(' ').collect::<Vec<_>>())
                .expect(0);
        }
    };
    let rules = rule("/a", "self = 'cdrwa'");
    let first = fixture.commit("first", &[("a.zk", "/a\n  n = 1\n"), ("treekeeper.toml", &rules)]);
    step("secret", &["secret"]);
    let (_web, _agent) = agent(&fixture, "web-1");
    converge(&fixture, &first, &["web-1"]);
    fixture.keeper().set("/a", b"by hand");
    step("secret", &["secret"]);
    step("secret", &["secret", "new"]);
    step("new", &["new"]);

    let new = machine("new", &["new"]);
    new.run(&["restore", "2"]).expect(0);
    assert!(new.stdout(&["get", "--raw", "/a"]).contains("by hand"));
    fixture.commit(
        "second",
        &[("a.zk", "/a\n  n = 2\n"), ("treekeeper.toml", &rules)],
    );
    new.run(&["sync", "--wait"]).expect(0);
    new.run(&["acl", "harden"]).expect(0);
    for path in ["/a", "/treekeeper/state", "/hosts/web-1"] {
        assert!(
            wait(fixture.keeper().client().get_data(path)).is_err(),
            "the old password reads {path}"
        );
    }
}

#[test]
fn no_command_prints_the_digest_hash_of_a_backed_up_acl() {
    let fixture = Fixture::builder().logins("").build();
    commit_numbered(&fixture, 1);
    fixture.transcript("sync", 0);
    fixture.keeper().create("/a/theirs", b"by-hand");
    fixture.open("/a/theirs", Permissions::READ);
    fixture.transcript("sync --repair", 0);
    let names = fixture.keeper().children("/treekeeper/backups");
    let name = names.iter().find(|it| !it.ends_with("index")).unwrap();
    let copy = format!("/treekeeper/backups/{name}");
    let (stored, id) = (fixture.keeper().text(&copy), digest("keeper"));
    let (hash, checksum) = (&id["keeper:".len()..], stored.lines().nth(1).unwrap());
    assert!(stored.contains(hash), "{stored}");
    let commands = [
        "tree /treekeeper".to_owned(),
        "tree --all --json".to_owned(),
        "export --all".to_owned(),
        format!("get {copy}"),
        format!("get {copy} string_value"),
        format!("get --raw {copy}"),
    ];
    for is_damaged in [false, true] {
        for command in &commands {
            let words: Vec<_> = command.split(' ').collect();
            let shown = fixture.treekeeper.run(&words).expect(0).stdout;
            assert!(shown.contains("backup 2"), "{command}: {shown}");
            assert!(
                !shown.contains(hash) && !shown.contains(checksum),
                "{command}: {shown}"
            );
            assert_eq!(shown.contains("by-hand"), !is_damaged, "{command}: {shown}");
        }
        fixture.keeper().set(&copy, format!("{stored}!").as_bytes());
    }
}

#[test]
fn restore_ignores_a_modified_acl_on_the_backup_znode() {
    let fixture = Fixture::builder().logins("").build();
    commit_numbered(&fixture, 1);
    fixture.transcript("sync", 0);
    fixture.keeper().create("/a/theirs", b"data");
    fixture.open("/a/theirs", Permissions::READ);
    fixture.transcript("sync --repair", 0);
    let names = fixture.keeper().children("/treekeeper/backups");
    let copy = format!(
        "/treekeeper/backups/{}",
        names.iter().find(|it| !it.ends_with("index")).unwrap()
    );
    assert_eq!(
        fixture.acl(&copy),
        "keeper:cdrwa v0",
        "the copy has the hash of a digest"
    );
    fixture.open(&copy, Permissions::ALL);
    fixture.transcript("restore 2", 0);
    assert_eq!(fixture.acl("/a/theirs"), "anyone:r keeper:cdrwa v0");
}

#[test]
fn daemon_reloads_a_changed_principal_file_and_readers_see_its_status() {
    let fixture = Fixture::builder().logins("").build();
    configure(&fixture, &["web-1"], "");
    fixture.transcript("acl harden --apply", 0);
    fixture.configure_login("keeper", "mode = 'enforce'");
    let rules = rule("/a", "self = 'cdrwa', solr = 'r'");
    let first = fixture.commit_with_settings("first", "/a\n  n = 1\n", &rules);
    let (mut daemon, _) = fixture.serve(&["--poll", "400ms", "--drift", "heal"]);
    daemon.line_with(&format!("Synced to {first:.12}"));
    let reader = Treekeeper::new(fixture.connect(), fixture.repository.path())
        .with_environment("DIGEST", "reader:secret");
    reader.configure(&format!(
        "[auth]\ndigest = {{ env = 'DIGEST' }}\n[acl.principals]\nsolr = 'digest:{}'",
        digest("solr")
    ));
    reader.run(&["status", "--fetch"]).expect(0);

    std::fs::write(
        fixture.repository.place("solr"),
        format!("# Solr\r\n\r\ndigest:{}\r\n", digest("ci")),
    )
    .unwrap();
    until("the new principal", || {
        fixture.acl("/a").starts_with("ci:r keeper:cdrwa")
    });
    let second = fixture.commit_with_settings("second", "/a\n  n = 2\n", &rules);
    daemon.line_with(&format!("Synced to {second:.12}"));
    let status = reader.stdout(&["status"]);
    assert!(
        !status.contains("blocked") && !status.contains("not deployed"),
        "{status}"
    );
}

#[test]
fn reader_plan_reports_no_drift_below_an_unreadable_znode() {
    let fixture = Fixture::builder().logins("").build();
    let settings = format!(
        "on_drift = 'never-overwrite'\n{}",
        rule("/closed/**", "self = 'cdrwa'")
    );
    fixture.commit(
        "first",
        &[
            ("a.zk", "/closed\n  /key\n    n = 1\n"),
            ("treekeeper.toml", &settings),
        ],
    );
    fixture.transcript("sync", 0);
    fixture.configure_login("reader", "");
    let plan = fixture.transcript("plan", 0);
    assert!(
        !plan.contains("drift is kept") && plan.contains("/closed cannot be read and is not checked"),
        "{plan}"
    );
}
