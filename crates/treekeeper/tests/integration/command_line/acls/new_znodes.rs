//! The ACLs of new znodes: remembered ones, masked digests, undefined principals and Solr's security.json.

use insta::assert_snapshot;
use treekeeper_model::acl::{letters, permissions};
use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::support::fixture::{Fixture, digest, rule};
use crate::support::other_client::{OtherClient, wait, with_digest};

const WITH_KEY: &str = "/shop\n  /pool\n  /signing\n    value = 1\n    /old\n";
const WITHOUT_KEY: &str = "/shop\n  /pool\n";
const CLOSED: &str = "app:cdrwa keeper:cdrwa";

fn client(fixture: &Fixture, user: &str) -> OtherClient {
    OtherClient::with(with_digest(fixture.connect(), &format!("{user}:secret")))
}

/// Parses entries such as `app:cdrwa anyone:r`.
fn entries(acl: &str) -> Vec<Acl> {
    let entry = |text: &str| {
        let (user, granted) = text.split_once(':').unwrap();
        let granted = Permissions(permissions(granted).unwrap());
        match user {
            "anyone" => Acl::new(granted, "world", "anyone"),
            _ => Acl::new(granted, "digest", &digest(user)),
        }
    };
    acl.split(' ').map(entry).collect()
}

/// Sets an ACL by hand, as the application.
fn set_acl(fixture: &Fixture, paths: &str, acl: &str) {
    let app = client(fixture, "app");
    for path in paths.split(' ') {
        wait(app.client().set_acl(path, &entries(acl), -1)).unwrap();
    }
}

/// Returns the ACL that a user reads, which proves that the user's hash is in it or that anyone may read.
fn acl_for(fixture: &Fixture, user: &str, path: &str) -> String {
    let reader = client(fixture, user);
    wait(reader.client().get_data(path)).unwrap_or_else(|error| panic!("{user} reads {path}: {error}"));
    let (acl, _) = wait(reader.client().get_acl(path)).unwrap();
    let entry = |it: &Acl| {
        format!(
            "{}:{}",
            it.identity.id.split(':').next().unwrap(),
            letters(it.permissions.0)
        )
    };
    let mut entries: Vec<String> = acl.iter().map(entry).collect();
    entries.sort();
    entries.join(" ")
}

fn lines_about(text: &str, word: &str) -> String {
    let lines: Vec<&str> = text.lines().filter(|line| line.contains(word)).collect();
    lines.join("\n")
}

/// Returns a cluster in which a sync has deleted `/shop/signing`, after it was given this ACL by hand.
fn deleted(acl: &str, configuration: &str, settings: &str) -> Fixture {
    let fixture = Fixture::builder().logins(configuration).build();
    fixture.commit_with_settings("first", WITH_KEY, settings);
    fixture.transcript("sync", 0);
    set_acl(&fixture, "/shop/signing/old /shop/signing", acl);
    fixture.commit_with_settings("second", WITHOUT_KEY, settings);
    fixture.transcript("sync", 0);
    assert!(!fixture.session().exists("/shop/signing"));
    fixture
}

#[test]
fn rollback_returns_a_deleted_subtree_with_the_acl_that_was_set_by_hand() {
    let open_rule = rule("/shop/**", "self = 'cdrwa', anyone = 'cdrwa'");
    for (configuration, settings) in [
        ("", ""),
        ("backup.bytes_max = 0;\n", ""),
        ("", open_rule.as_str()),
    ] {
        let fixture = deleted(CLOSED, configuration, settings);
        fixture.transcript("rollback 1", 0);
        assert_eq!(acl_for(&fixture, "app", "/shop/signing"), CLOSED);
        assert_eq!(acl_for(&fixture, "app", "/shop/signing/old"), CLOSED);
    }
}

#[test]
fn revert_returns_the_acl_after_the_backups_are_gone_and_shows_it_in_the_plan() {
    let fixture = deleted(CLOSED, "", "");
    assert!(
        !fixture.session().exists("/treekeeper/backups"),
        "git has the data"
    );

    fixture.commit_with_settings("third", WITH_KEY, "");
    assert_snapshot!(lines_about(&fixture.transcript("plan", 0), "ACL"), @"note: /shop/signing and another new znode get the ACL digest:app:cdrwa, digest:keeper:cdrwa; only digest:app, digest:keeper can read them");
    fixture.transcript("sync", 0);
    assert_eq!(acl_for(&fixture, "app", "/shop/signing/old"), CLOSED);

    // Once the znode is opened by hand, its next deletion forgets the old ACL.
    set_acl(&fixture, "/shop/signing/old /shop/signing", "anyone:cdrwa");
    fixture.commit_with_settings("fourth", WITHOUT_KEY, "");
    fixture.transcript("sync", 0);
    assert!(fixture.session().children("/treekeeper/acls").is_empty());
    fixture.transcript("rollback 1", 0);
    assert_eq!(acl_for(&fixture, "ci", "/shop/signing"), "anyone:cdrwa");
}

#[test]
fn rollback_from_a_machine_without_the_acl_settings_returns_the_znode_closed() {
    let closed_by_rule = rule("/shop/signing/**", "self = 'cdrwa', solr = 'r'");
    for (auth, settings, expected) in [
        ("acl = 'creator'", "", "keeper:cdrwa"),
        ("", closed_by_rule.as_str(), "keeper:cdrwa solr:r"),
    ] {
        let fixture = Fixture::builder().logins("").build();
        fixture.session().create("/shop", b"");
        let login = format!(
            "[auth]\ndigest = {{ file = {:?} }}\n",
            fixture.repository.place("keeper")
        );
        fixture.configure(&format!(
            "{login}{auth}\n[acl]\nprincipals.solr = 'digest:{}'\n",
            digest("solr")
        ));
        for (name, tree) in [("first", WITH_KEY), ("second", WITHOUT_KEY)] {
            fixture.commit_with_settings(name, tree, settings);
            fixture.transcript("sync", 0);
        }

        fixture.configure(&login);
        fixture.transcript("rollback 1", 0);
        assert_eq!(acl_for(&fixture, "keeper", "/shop/signing/old"), expected);
    }
}

#[test]
fn znode_that_an_import_deleted_returns_closed_in_a_repair() {
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_with_settings("first", WITH_KEY, "");
    fixture.transcript("sync", 0);
    set_acl(&fixture, "/shop/signing", CLOSED);
    let file = fixture.treekeeper.file("shop.zk", WITHOUT_KEY);
    fixture.transcript(&format!("import --trim {}", file.display()), 0);

    fixture.transcript("sync --repair", 0);
    assert_eq!(acl_for(&fixture, "app", "/shop/signing"), CLOSED);
}

#[test]
fn remembered_acl_is_hidden_from_other_clients_and_never_printed() {
    let fixture = deleted(CLOSED, "", "");
    let anonymous = fixture.session();
    assert!(!anonymous.text("/treekeeper/acls").contains("app"));
    let [part] = &anonymous.children("/treekeeper/acls")[..] else {
        panic!("one ACL has one part");
    };
    let part = format!("/treekeeper/acls/{part}");
    assert!(wait(anonymous.client().get_data(&part)).is_err());
    assert!(
        !fixture
            .transcript(&format!("get {part}"), 0)
            .contains(&digest("app"))
    );
}

#[test]
fn identity_that_cannot_read_the_remembered_acl_never_creates_the_znode_open() {
    let fixture = deleted(CLOSED, "", "");
    fixture.commit_with_settings("third", WITH_KEY, "");
    fixture.configure_login("ci", "");
    assert_snapshot!(fixture.refused("sync", 3), @"refused[TK1023]: /shop/signing may have been closed before its deletion, and its ACL cannot be read from /treekeeper/acls");
    assert!(
        fixture
            .transcript("plan --check", 0)
            .contains("cannot be read with this identity")
    );

    fixture.configure("");
    assert_snapshot!(lines_about(&fixture.transcript("rollback 1", 0), "skipping"), @"warning: skipping /shop/signing, /shop/signing/old: the ACL has entries that treekeeper cannot write, and treekeeper has no identity to put in their place; create the znode by hand with its ACL");
    assert!(!fixture.session().exists("/shop/signing"));
}

#[test]
fn rollback_closes_a_znode_to_its_own_identity_if_the_index_is_damaged() {
    let fixture = deleted(CLOSED, "", "");
    fixture.write("/treekeeper/acls", "{");
    fixture.commit_with_settings("third", WITH_KEY, "");
    assert!(fixture.refused("sync", 3).contains("may have been closed"));

    fixture.transcript("rollback 1", 0);
    assert_eq!(acl_for(&fixture, "keeper", "/shop/signing/old"), "keeper:cdrwa");
}

#[test]
fn deletion_is_refused_if_a_manual_acl_cannot_be_saved() {
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_with_settings("first", WITH_KEY, "");
    fixture.transcript("sync", 0);
    set_acl(&fixture, "/shop/signing", CLOSED);
    let index = br#"{"schema":1,"znodes":[]}"#;
    let read_only = entries("anyone:r");
    wait(
        fixture
            .keeper()
            .client()
            .create("/treekeeper/acls", index, &read_only, CreateMode::Persistent),
    )
    .unwrap();

    fixture.commit_with_settings("second", WITHOUT_KEY, "");
    assert_snapshot!(fixture.refused("sync", 3), @"refused[TK1020]: the ACL of /shop/signing cannot be saved in /treekeeper/acls before the deletion: permission denied by the ACL");
    assert!(fixture.keeper().exists("/shop/signing"));
    assert!(
        fixture
            .transcript("sync --no-backup", 0)
            .contains("warning: the ACL of /shop/signing cannot")
    );
}

#[test]
fn masked_remembered_acl_refuses_a_revert_and_a_rollback_substitutes_our_identity() {
    let fixture = deleted("app:cdrwa keeper:cdrw anyone:r", "", "");
    fixture.commit_with_settings("third", WITH_KEY, "");
    assert!(
        fixture
            .refused("sync", 3)
            .contains("hides the hash of digest:app")
    );

    assert_snapshot!(lines_about(&fixture.transcript("rollback 1", 0), "warning"), @"warning: the ACL of /shop/signing has treekeeper's identity in place of entries that treekeeper cannot write; add those entries again with `setAcl`");
    assert_eq!(
        acl_for(&fixture, "keeper", "/shop/signing/old"),
        "anyone:r keeper:cdrwa"
    );
}

/// Returns a synced cluster in which `/shop` and its child have this ACL.
fn below(acl: &str) -> Fixture {
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_with_settings("first", WITHOUT_KEY, "");
    fixture.transcript("sync", 0);
    set_acl(&fixture, "/shop/pool /shop", acl);
    fixture
}

#[test]
fn new_znode_below_masked_digests_is_refused_before_the_first_write() {
    let fixture = below("app:cdrwa keeper:cdrw");
    fixture.commit_with_settings("second", WITH_KEY, "");
    assert_snapshot!(lines_about(&fixture.transcript("sync", 3), ": "), @r"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1023]: the ACL of the new znode /shop/signing cannot be written: ZooKeeper hides the hash of digest:app from clients without the permission `a` (and 1 more of the same kind)
    hint: give the znode an [[acl.rule]], or define those digests in [acl.principals]; if it inherits them, you can also grant treekeeper `a` on the parent
    ");
    fixture.transcript("plan --check", 3);
    let file = fixture.treekeeper.file("shop.zk", WITH_KEY);
    fixture.refused(&format!("import {}", file.display()), 3);
    assert_eq!(fixture.keeper().children("/shop"), ["pool"]);

    // With the application's digest, the ACL can be written.
    fixture.configure_login(
        "keeper",
        &format!("principals.app = 'digest:{}'\n", digest("app")),
    );
    fixture.transcript("sync", 0);
    for user in ["app", "keeper"] {
        assert_eq!(
            acl_for(&fixture, user, "/shop/signing/old"),
            "app:cdrwa keeper:cdrw"
        );
    }
}

#[test]
fn reader_without_admin_gets_no_refusal_for_digests_that_the_syncer_can_see() {
    let fixture = below("app:cdrwa ci:r keeper:cdrwa");
    fixture.commit_with_settings("second", WITH_KEY, "");
    fixture.configure_login("ci", "");
    assert!(!fixture.transcript("plan", 0).contains("hides the hash"));
}

#[test]
fn rollback_below_masked_digests_substitutes_our_identity_or_skips_the_znode() {
    for (acl, is_anonymous) in [("app:cdrwa keeper:cdrw", false), ("app:cdrwa anyone:cdrw", true)] {
        let fixture = Fixture::builder().logins("").build();
        if is_anonymous {
            fixture.configure("");
        }
        fixture.commit_with_settings("first", "/shop\n  v = 1\n  /signing\n", "");
        fixture.transcript("sync", 0);
        fixture.commit_with_settings("second", "/shop\n  v = 2\n", "");
        fixture.transcript("sync", 0);
        set_acl(&fixture, "/shop", acl);

        let said = fixture.transcript("rollback 1", 0);
        assert_eq!(fixture.keeper().json("/shop")["v"], 1);
        if is_anonymous {
            assert!(said.contains("skipping /shop/signing"), "{said}");
            assert!(!fixture.keeper().exists("/shop/signing"));
        } else {
            assert!(
                said.contains("the ACL of /shop/signing has treekeeper's identity"),
                "{said}"
            );
            assert_eq!(acl_for(&fixture, "keeper", "/shop/signing"), "keeper:cdrwa");
        }
    }
}

#[test]
fn undefined_principal_refuses_only_a_sync_that_must_set_its_acl() {
    let fixture = below(CLOSED);
    let rules = rule("/shop/**", "self = 'cdrwa', app = 'cdrwa'");
    fixture.commit_with_settings("second", "/shop\n  /pool\n    size = 2\n", &rules);
    assert!(!fixture.transcript("sync", 0).contains("warning"));
    fixture.transcript("diff --exit-code", 0);

    // The parent has the same rule, so its ACL shows who `app` is.
    fixture.commit_with_settings("third", WITH_KEY, &rules);
    fixture.transcript("sync", 0);
    assert_eq!(acl_for(&fixture, "app", "/shop/signing/old"), CLOSED);

    let more = rules + &rule("/shop/till", "self = 'cdrwa', till = 'cdrwa'");
    fixture.commit_with_settings("fourth", &format!("{WITH_KEY}  /till\n"), &more);
    assert_snapshot!(fixture.refused("sync", 3), @r#"refused[TK1022]: an [[acl.rule]] names the principal "till", which [acl.principals] does not define"#);

    set_acl(&fixture, "/shop/pool", "anyone:r app:cdrwa keeper:cdrwa");
    assert!(
        fixture
            .transcript("diff --exit-code", 2)
            .contains("? /shop/pool (ACL differs")
    );
}

#[test]
fn znode_under_an_undefined_principal_returns_with_its_acl() {
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_with_settings("first", WITH_KEY, "");
    fixture.transcript("sync", 0);
    set_acl(&fixture, "/shop/signing/old /shop/signing", CLOSED);
    let rules = rule("/shop/signing/**", "self = 'cdrwa', app = 'cdrwa'");
    for (name, tree) in [("second", WITH_KEY), ("third", WITHOUT_KEY), ("fourth", WITH_KEY)] {
        fixture.commit_with_settings(name, tree, &rules);
        fixture.transcript("sync", 0);
    }
    assert_eq!(acl_for(&fixture, "app", "/shop/signing/old"), CLOSED);
}

#[test]
fn new_security_json_is_closed_to_the_read_only_user_of_solr() {
    let fixture = Fixture::builder().logins("").build();
    let mount = "[[mount]]\nat = '/solr'\nfrom = 'solr'\nlayout = 'files'\n";
    fixture.commit(
        "first",
        &[("treekeeper.toml", mount), ("solr/solr.xml", "<solr/>")],
    );
    fixture.transcript("sync", 0);
    set_acl(&fixture, "/solr", "app:cdrwa keeper:cdrwa readonly:r");

    let files = [
        ("solr/security.json", r#"{"authentication": {}}"#),
        ("solr/other.json", "{}"),
        ("treekeeper.toml", mount),
    ];
    fixture.commit("second", &files);
    fixture.transcript("sync", 0);
    assert_eq!(acl_for(&fixture, "app", "/solr/security.json"), CLOSED);
    assert_eq!(
        acl_for(&fixture, "readonly", "/solr/other.json"),
        "app:cdrwa keeper:cdrwa readonly:r"
    );
}

#[test]
fn secret_is_not_written_where_anyone_can_read_against_the_rule_except_in_a_rollback() {
    let fixture = Fixture::builder().logins("").build();
    let tree = |property: &str| format!("/shop\n  /db\n    {property}\n");
    fixture.commit_with_settings("first", &tree("password = 'Zq8rT4vLm2'"), "");
    fixture.transcript("sync", 0);
    let rules = rule("/shop/db", "self = 'cdrwa'");
    fixture.commit_with_settings("second", &tree("password = 'Zq8rT4vLm2'"), &rules);
    fixture.transcript("sync", 0);
    fixture.commit_with_settings("third", &tree("host = 'db-1'"), &rules);
    fixture.transcript("sync", 0);

    fixture.commit_with_settings("fourth", &tree("password = 'Hn3kW9xPq7'"), &rules);
    assert_snapshot!(lines_about(&fixture.transcript("sync", 3), "ACL"), @r#"
    refused[TK1024]: a value that looks secret is not written to /shop/db, because its ACL lets anyone read it and its [[acl.rule]] does not
    hint: set `mode = "enforce"` in [acl] so that the sync restricts the ACL first, or restrict it with `zkCli.sh setAcl`
    "#);
    assert!(!fixture.session().text("/shop/db").contains("password"));
    fixture.transcript("rollback 1", 0);
    assert!(fixture.session().text("/shop/db").contains("Zq8rT4vLm2"));

    fixture.configure_login("keeper", "mode = 'enforce'\n");
    fixture.transcript("unpin", 0);
    fixture.transcript("sync", 0);
    assert_eq!(acl_for(&fixture, "keeper", "/shop/db"), "keeper:cdrwa");
}

/// Returns a cluster whose backup 2 has `/shop/a` and `/shop/b` with one ACL, and in which they have other data now.
fn overwritten(acl: &str) -> Fixture {
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_tree("/shop\n");
    fixture.transcript("sync", 0);
    for data in ["old", "new"] {
        for path in ["/shop/a", "/shop/b"] {
            fixture.session().create(path, data.as_bytes());
        }
        if data == "old" {
            set_acl(&fixture, "/shop/a /shop/b", acl);
            fixture.transcript("sync --repair", 0);
        }
    }
    fixture
}

#[test]
fn restore_that_cannot_restrict_one_znode_changes_no_acl() {
    let fixture = overwritten("keeper:cdrwa");
    set_acl(&fixture, "/shop/a", "app:r keeper:cdrwa");
    set_acl(&fixture, "/shop/b", "app:cdrwa keeper:cdrw");
    for command in ["restore 2 --dry-run", "restore 2"] {
        assert!(
            fixture
                .transcript(command, 3)
                .contains("the ACL of /shop/b cannot be changed")
        );
    }
    assert_eq!(acl_for(&fixture, "app", "/shop/a"), "app:r keeper:cdrwa");
}

#[test]
fn restore_names_a_replaced_acl_and_returns_no_revoked_admin() {
    let fixture = overwritten("bob:cdrwa keeper:cdrwa");
    set_acl(&fixture, "/shop/a", "app:r keeper:cdrwa");
    assert!(
        fixture
            .transcript("restore 2 /shop/a", 0)
            .contains("the saved ACL of /shop/a replaces")
    );
    assert_eq!(acl_for(&fixture, "keeper", "/shop/a"), "bob:cdrw keeper:cdrwa");
}

#[test]
fn restore_completes_our_own_masked_digest() {
    let fixture = overwritten("keeper:rw");
    wait(fixture.keeper().client().delete("/shop/a", -1)).unwrap();
    fixture.transcript("restore 2 /shop/a", 0);
    assert_eq!(acl_for(&fixture, "keeper", "/shop/a"), "keeper:rw");
}

#[test]
fn rollback_returns_an_open_child_of_a_closed_parent_by_its_rule() {
    let fixture = Fixture::builder().logins("").build();
    fixture.session().create("/shop", b"{}");
    fixture.session().create("/shop/pool", b"{}");
    set_acl(&fixture, "/shop", "keeper:cdrwa anyone:r");
    let rules = rule("/shop/**", "self = 'cdrwa', anyone = 'r'") + &rule("/shop/pool/**", "anyone = 'cdrwa'");
    for (name, tree) in [("first", WITHOUT_KEY), ("second", "/shop\n")] {
        fixture.commit_with_settings(name, tree, &rules);
        fixture.transcript("sync", 0);
    }

    fixture.transcript("rollback 1", 0);
    assert_eq!(acl_for(&fixture, "ci", "/shop/pool"), "anyone:cdrwa");
}

#[test]
fn other_data_at_a_closed_path_needs_a_rule_and_never_gets_the_old_acl() {
    for tree in [
        WITH_KEY.replace("value = 1", "value = 2"),
        format!("{WITH_KEY}    /new\n"),
    ] {
        let fixture = deleted(CLOSED, "", "");
        fixture.commit_with_settings("third", &tree, "");
        let refusal = fixture.transcript("sync", 3);
        assert!(refusal.contains(r#"paths = ["/shop/signing/**"]"#), "{refusal}");

        fixture.commit_with_settings("fourth", &tree, &rule("/shop/signing/**", "self = 'cdrwa'"));
        fixture.transcript("sync", 0);
        assert_eq!(acl_for(&fixture, "keeper", "/shop/signing"), "keeper:cdrwa");
    }
}
