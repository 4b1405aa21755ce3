//! `[[acl.rule]]`: what new and existing znodes get, what is refused, and what is shown.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::{Fixture, digest, rule};
use crate::support::other_client;
use crate::support::requests::get;

const TREE: &str = "/configs\n  /a\n    v = 1\n  /b\n    v = 1\n";
const ENFORCE: &str = "mode = 'enforce'\n";
const TIGHT: &str = "self = 'cdrwa', solr = 'r'";

/// Returns a cluster that was synced without rules.
fn synced(more: &str) -> Fixture {
    let fixture = Fixture::builder().logins(more).build();
    fixture.commit_with_settings("first", TREE, "");
    fixture.transcript("sync", 0);
    fixture
}

#[test]
fn new_znodes_get_the_last_matching_rule_and_children_inherit_it() {
    let fixture = Fixture::builder().logins("").build();
    let rules = rule("/configs /configs/a", TIGHT)
        + &rule("/*/a", "self = 'rwa', anyone = 'r'")
        + &rule("/typo", TIGHT);
    fixture.commit_with_settings("first", TREE, &rules);
    assert_snapshot!(fixture.transcript("sync", 0), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: initial
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    warning: the [[acl.rule]] for /typo matches no znode
    note: every sync of this cluster now needs these safeguards: [acl]
    + /configs
    + /configs/a
    + /configs/b
    note: /configs and another new znode get the ACL digest:keeper:cdrwa, digest:solr:r; only digest:keeper, digest:solr can read them
    note: /configs/a gets the ACL digest:keeper:rwa, world:anyone:r; anyone can read it
    Synced to <first short>: 3 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    let acls = ["/configs", "/configs/a", "/configs/b"].map(|path| fixture.acl(path));
    assert_eq!(
        acls,
        [
            "keeper:cdrwa solr:r v0",
            "anyone:r keeper:rwa v0",
            "keeper:cdrwa solr:r v0"
        ]
    );
    fixture.transcript("diff --exit-code", 0);
}

#[test]
fn report_mode_shows_acl_differences_without_applying_them() {
    let fixture = synced("");
    fixture.commit_with_settings("second", TREE, &rule("/configs/a", TIGHT));
    assert_snapshot!(fixture.transcript("plan", 0), @r#"
    ? /configs/a (ACL differs from its rule, not enforced)
        - world:anyone:cdrwa
        + digest:keeper:cdrwa
        + digest:solr:r
    Nothing to change. 1 ACL differs from its rule.
    Plan for commit <second short> "Edit" (branch main):
    hint: if the plan is as intended, deploy it: `treekeeper sync`
    "#);
    let json = fixture.treekeeper.stdout(&["plan", "--json"]);
    assert!(json.contains(r#""enforced":false"#), "{json}");
    assert!(
        fixture
            .transcript("sync", 0)
            .contains("the rules are not enforced for 1 ACL")
    );
    assert_eq!(fixture.acl("/configs/a"), "anyone:cdrwa v0");
    assert!(
        fixture
            .transcript("diff --exit-code", 2)
            .contains("? /configs/a (ACL differs")
    );
    let status = fixture.treekeeper.run(&["status", "--json"]).stdout;
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&status).unwrap()["drift"]["acls"],
        1,
        "{status}"
    );
    // Drift is the same for somebody with another identity.
    fixture.configure_login("keeper", ENFORCE);
    fixture.commit_with_settings("third", TREE, &rule("/configs/a", "self = 'cdrwa', anyone = 'r'"));
    fixture.transcript("sync", 0);
    fixture.configure_login("ci", "");
    fixture.transcript("diff --exit-code", 0);
}

#[test]
fn enforce_mode_sets_acls_and_restore_reverts_them() {
    let fixture = synced(ENFORCE);
    fixture.commit_with_settings(
        "second",
        &TREE.replacen("v = 1", "v = 2", 1),
        &rule("/configs/*", TIGHT),
    );
    assert_snapshot!(fixture.transcript("plan", 0), @r#"
    ~ /configs/a
        ~ v = 1 -> 2
    ~ /configs/a (ACL)
        - world:anyone:cdrwa
        + digest:keeper:cdrwa
        + digest:solr:r
    ~ /configs/b (ACL)
        - world:anyone:cdrwa
        + digest:keeper:cdrwa
        + digest:solr:r
    Plan: 0 to create, 1 to change, 0 to delete, 2 ACLs to set.
    Plan for commit <second short> "Edit" (branch main):
    note: 2 znodes would be backed up first, to preserve the old ACLs
    hint: if the plan is as intended, deploy it, which overwrites data that is not in git (with a backup): `treekeeper sync`
    "#);
    assert_snapshot!(fixture.transcript("sync", 0), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Saved 2 znodes in backup 2; `treekeeper restore 2` undoes the changes to the saved znodes.
    ~ /configs/a
    ~ /configs/a (ACL)
    ~ /configs/b (ACL)
    Synced to <second short>: 0 created, 1 changed, 0 deleted, 2 ACLs set in 5 transactions (branch main, "Edit").
    "#);
    assert_eq!(fixture.acl("/configs/a"), "keeper:cdrwa solr:r v2");
    assert_eq!(fixture.acl("/configs/b"), "keeper:cdrwa solr:r v1");
    assert!(
        fixture
            .transcript("history", 0)
            .contains("+0 ~1 -0, 2 ACLs, backup")
    );
    let copies = fixture.keeper().dump("/treekeeper");
    assert!(
        copies
            .iter()
            .all(|node| !node.path.contains("acl-check") && !node.data.ends_with(b"{\"v\":1}"))
    );
    fixture.transcript("restore 2", 0);
    assert_eq!(fixture.acl("/configs/b"), "anyone:cdrwa v2");
    assert_eq!(fixture.keeper().text("/configs/a"), "{\"v\":2}");
}

#[test]
fn acl_rules_are_applied_by_rule_only_commits_and_by_rollback() {
    let fixture = Fixture::builder()
        .logins("bump = 'tree';\nmode = 'enforce'\n")
        .build();
    for (name, grant) in [("first", TIGHT), ("second", "self = 'cdrwa'")] {
        fixture.commit_with_settings(name, TREE, &rule("/configs/**", grant));
        fixture.transcript("sync", 0);
    }
    assert_eq!(fixture.acl("/configs/b"), "keeper:cdrwa v1");
    fixture.transcript("rollback 1", 0);
    assert_eq!(fixture.acl("/configs/b"), "keeper:cdrwa solr:r v2");
}

#[test]
fn rules_that_exceed_machine_policy_or_lock_treekeeper_out_are_refused() {
    let fixture = synced(ENFORCE);
    fixture.keeper().create("/hbase", b"");
    fixture.open("/configs", Permissions::READ);
    let foreign = [Acl::new(
        Permissions::READ | Permissions::WRITE,
        "world",
        "anyone",
    )];
    other_client::wait(fixture.keeper().client().set_acl("/configs/b", &foreign, -1)).unwrap();
    let cases = [
        rule("/configs", "self = 'cdrwa', slor = 'r'"),
        rule("/hbase/**", TIGHT),
        rule("/treekeeper/**", TIGHT),
        rule("/configs", "self = 'cdrwa', anyone = 'rw'"),
        rule("/configs/new", "self = 'cdrwa', anyone = 'a'"),
        rule("/configs /configs/a", "self = 'cdrw'"),
        rule("/configs", "solr = 'cdrwa'"),
        rule("/configs/b", TIGHT),
    ];
    let said = cases.map(|rules| {
        fixture.commit_with_settings("next", &format!("{TREE}  /new\n"), &rules);
        fixture.refused("sync", 3)
    });
    assert_snapshot!(said.join("\n"), @r#"
    refused[TK1022]: an [[acl.rule]] names the principal "slor", which [acl.principals] does not define
    refused[TK1022]: an [[acl.rule]] names /hbase/**, which is neither defined by the commit nor included in `scope` in [acl]
    refused[TK1022]: an [[acl.rule]] names /treekeeper/**, which is neither defined by the commit nor included in `scope` in [acl]
    refused[TK1022]: an [[acl.rule]] would give anyone the permissions `w` on /configs, which is outside `scope` in [acl]
    refused[TK1022]: an [[acl.rule]] would give anyone the permissions `cdwa` on /configs/new, which is outside `scope` in [acl]
    refused[TK1023]: the ACL would lock treekeeper out of /configs: the permissions `a` would be missing (and 1 more of the same kind)
    refused[TK1023]: the ACL would lock treekeeper out of /configs: the permissions `cdrwa` would be missing
    refused[TK1023]: the ACL of /configs/b cannot be changed: treekeeper does not have the permission `a` on that znode
    "#);
    assert_eq!(fixture.acl("/configs"), "anyone:r keeper:cdrwa v1");
}

#[test]
fn an_acl_that_the_server_rejects_leaves_no_marker() {
    let fixture = synced("mode = 'enforce'\nprincipals.odd = 'nosuch:scheme'\n");
    fixture.commit_with_settings("second", TREE, &rule("/configs", "self = 'cdrwa', odd = 'r'"));
    assert_snapshot!(fixture.refused("sync", 1), @"error[TK1109]: the server refused an ACL from the rules: the ACL is invalid");
}

#[test]
fn rules_apply_to_unmanaged_znodes_only_within_the_configured_scope() {
    let fixture = Fixture::builder().logins(ENFORCE).build();
    for path in ["/hbase", "/hbase/table", "/other", "/shared", "/shared/theirs"] {
        fixture.keeper().create(path, b"");
    }
    fixture.keeper().create_ephemeral("/hbase/master", b"");
    let files = [
        ("a.zkx", "/shared\n  /ours\n"),
        ("treekeeper.toml", &*rule("/**", TIGHT)),
    ];
    fixture.commit("first", &files);
    let paths = [
        "/shared/ours",
        "/shared/theirs",
        "/hbase/table",
        "/hbase/master",
        "/other",
        "/hosts",
        "/treekeeper/state",
    ];
    let closed = || {
        paths
            .into_iter()
            .filter(|path| fixture.acl(path).contains("solr"))
            .collect::<Vec<_>>()
    };
    fixture.transcript("sync", 0);
    assert_eq!(closed(), ["/shared/ours"]);
    for (scope, expected) in [
        ("'/hbase/**'", &["/shared/ours", "/hbase/table"][..]),
        (
            "'/**'",
            &["/shared/ours", "/shared/theirs", "/hbase/table", "/other"],
        ),
        (
            "'/hosts'",
            &[
                "/shared/ours",
                "/shared/theirs",
                "/hbase/table",
                "/other",
                "/hosts",
            ],
        ),
    ] {
        fixture.configure_login("keeper", &format!("{ENFORCE}scope = [{scope}]\n"));
        fixture.transcript("sync --repair", 0);
        assert_eq!(closed(), expected);
    }
}

#[test]
fn removing_an_identity_from_the_self_principal_requires_adopt() {
    let both = format!(
        "{ENFORCE}principals.self = ['digest:{}', 'digest:{}']\n",
        digest("keeper"),
        digest("ci")
    );
    let fixture = Fixture::builder().logins(&both).build();
    fixture.commit_with_settings("first", TREE, &rule("/configs/**", "self = 'cdrwa'"));
    fixture.transcript("sync", 0);
    fixture.transcript("config show", 0);
    assert_eq!(
        fixture.keeper().json("/treekeeper/state")["identities"].to_string(),
        r#"["digest:ci","digest:keeper"]"#
    );
    fixture.configure_login("keeper", ENFORCE);
    assert_snapshot!(fixture.refused("sync --repair", 3), @"refused[TK1023]: the sync would remove digest:ci from `self`, revoking access that earlier syncs granted");
    fixture.transcript("sync --adopt", 0);
    assert_eq!(fixture.acl("/configs"), "keeper:cdrwa v1");
    // Restoring the ACLs from before an identity was added does not lock it out.
    fixture.configure_login("keeper", &both);
    fixture.transcript("sync --repair", 0);
    fixture.transcript("restore 3", 0);
    assert_eq!(fixture.acl("/configs"), "ci:cdrwa keeper:cdrwa v2");
}

#[test]
fn a_saved_plan_is_stale_once_an_acl_or_a_principal_has_changed() {
    let fixture = synced(ENFORCE);
    fixture.commit_with_settings("second", TREE, &rule("/configs/a", TIGHT));
    let file = fixture.repository.place("plan.json").display().to_string();
    fixture.transcript(&format!("plan --out {file}"), 0);
    fixture.open("/configs/a", Permissions::READ);
    assert!(
        fixture
            .transcript(&format!("apply {file}"), 7)
            .contains("at ACL version 1")
    );
    fixture.transcript(&format!("plan --out {file}"), 0);
    assert!(!std::fs::read_to_string(&file).unwrap().contains(&digest("solr")));
    fixture.transcript(&format!("apply {file}"), 0);
    assert_eq!(fixture.acl("/configs/a"), "keeper:cdrwa solr:r v2");
}

#[test]
fn exported_acl_rules_produce_an_empty_plan() {
    let fixture = Fixture::builder().logins(ENFORCE).build();
    fixture.commit_with_settings(
        "first",
        TREE,
        &(rule("/configs/**", TIGHT) + &rule("/configs/b", "self = 'cdrwa', anyone = 'r'")),
    );
    fixture.transcript("sync", 0);
    let exported = fixture
        .treekeeper
        .run(&["export", "--acl", "/configs"])
        .expect(0)
        .stdout;
    assert_snapshot!(exported, @r#"
    [[acl.rule]]
    paths = ["/configs/**"]
    grant = { self = "cdrwa", solr = "r" }

    [[acl.rule]]
    paths = ["/configs/b/**"]
    grant = { anyone = "r", self = "cdrwa" }

    # Add these principals to the machine configuration:
    # [acl.principals]
    # solr = { file = "/etc/treekeeper/solr.acl" }  # contains "digest:solr:HASH"
    "#);
    fixture.commit_with_settings("second", TREE, &exported);
    assert!(
        fixture
            .transcript("plan", 0)
            .contains("Nothing to change: 3 znodes are in sync.")
    );
}

#[test]
fn invalid_rules_and_principals_are_reported_without_leaking_passwords() {
    let fixture = Fixture::builder()
        .logins("principals.app = 'digest:app:hunter2'\n")
        .build();
    fixture.commit_with_settings("first", TREE, &rule("/configs", "self = 'all'"));
    let mut said = vec![fixture.refused("sync", 1)];
    assert!(!fixture.transcript("config show", 0).contains("hunter2"));
    fixture.configure_login("keeper", "");
    said.push(fixture.refused("sync", 1));
    assert_snapshot!(said.join("\n"), @r#"
    error[TK1110]: app in [acl.principals] is invalid: expected digest:USER:HASH, where HASH is the Base64 hash, not the password
    error[TK1110]: treekeeper.toml:3 in commit <first short>: the permissions of "self" must be letters from cdrwa
    "#);
}

#[test]
fn daemon_heals_acl_drift_and_rereads_only_changed_acls() {
    let fixture = Fixture::builder()
        .logins("mode = 'enforce'\n[serve]\nrescan = '1s'\ndrift = 'heal'\n")
        .build();
    let many: String = (0..300).map(|number| format!("  /n{number}\n")).collect();
    fixture.commit_with_settings("first", &format!("/configs\n{many}"), &rule("/configs/**", TIGHT));
    fixture.transcript("sync", 0);
    let (mut daemon, address) = fixture.serve(&["-v"]);
    wait("the first comparison", || {
        get(&address, "/metrics").1.contains("treekeeper_drift_acls 0")
    });
    fixture.open("/configs/n7", Permissions::READ);
    wait("the heal", || {
        fixture.acl("/configs/n7") == "keeper:cdrwa solr:r v2"
    });
    let log = daemon.messages_until_ended("-TERM");
    assert_eq!(log.matches("reading 301 ACLs").count(), 1, "{log}");
    assert!(log.contains("reading 1 ACL"), "{log}");
}

#[test]
fn daemon_applies_a_rule_reverted_to_an_earlier_value() {
    let fixture = Fixture::builder()
        .logins("mode = 'enforce'\n[serve]\npoll = '1s'\n")
        .build();
    let push = |name: &str, rights: &str| {
        let grant = format!("self = 'cdrwa', solr = '{rights}'");
        fixture.commit_with_settings(name, TREE, &rule("/configs/**", &grant));
    };
    push("first", "r");
    fixture.transcript("sync", 0);
    let (mut daemon, address) = fixture.serve(&[]);
    wait("the first comparison", || {
        get(&address, "/metrics").1.contains("treekeeper_drift_acls 0")
    });
    for (version, rights) in (1..).zip(["rw", "r"]) {
        push(&format!("commit {version}"), rights);
        wait(rights, || {
            ["/configs", "/configs/a", "/configs/b"].map(|path| fixture.acl(path))
                == [(); 3].map(|()| format!("keeper:cdrwa solr:{rights} v{version}"))
        });
    }
    daemon.messages_until_ended("-TERM");
}

#[test]
fn acl_only_commit_produces_no_drift_warning() {
    let fixture = synced(ENFORCE);
    fixture.commit_with_settings("second", TREE, &rule("/configs/**", TIGHT));
    let said = fixture.transcript("sync --on-drift keep", 0);
    assert!(!said.contains("does not apply"), "{said}");
}

#[test]
fn acl_unsupported_by_clickhouse_keeper_is_refused() {
    let keeper = treekeeper_testkit::server::memkeeper_as(memkeeper::database::Dialect::Keeper);
    let fixture = Fixture::builder().on(&keeper.address().to_string()).build();
    fixture.configure("acl.principals.local = 'ip:127.0.0.1'");
    let rule = "[[acl.rule]]\npaths = ['/app']\ngrant = { local = 'r', anyone = 'cdrwa' }\n";
    fixture.commit("first", &[("a.zk", "/app\n"), ("treekeeper.toml", rule)]);

    assert!(
        fixture
            .run("sync")
            .expect(1)
            .stderr
            .contains("drop the `ip` entries")
    );
    assert!(!fixture.session().children("/").contains(&"app".to_owned()));
}
