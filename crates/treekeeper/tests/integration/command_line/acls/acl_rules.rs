//! `[[acl.rule]]`: what new and existing znodes get, what is refused, and what is shown.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::commands::desk::get;
use crate::support::commands::secured::{Secured, digest, rule};
use crate::support::other_client;

const TREE: &str = "/configs\n  /a\n    v = 1\n  /b\n    v = 1\n";
const ENFORCE: &str = "mode = 'enforce'\n";
const TIGHT: &str = "self = 'cdrwa', solr = 'r'";

fn commit(secured: &Secured, name: &str, tree: &str, rules: &str) {
    secured
        .scene
        .commit(name, &[("a.zk", tree), ("treekeeper.toml", rules)]);
}

/// Returns a cluster that was synced without rules.
fn synced(more: &str) -> Secured {
    let secured = Secured::new(more);
    commit(&secured, "first", TREE, "");
    secured.run("sync", 0);
    secured
}

#[test]
fn new_znodes_get_the_last_rule_that_matches_and_pass_it_on() {
    let secured = Secured::new("");
    let rules = rule("/configs /configs/a", TIGHT)
        + &rule("/*/a", "self = 'rwa', anyone = 'r'")
        + &rule("/typo", TIGHT);
    commit(&secured, "first", TREE, &rules);
    assert_snapshot!(secured.run("sync", 0), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: initial
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    warning: the [[acl.rule]] for /typo matches no znode
    + /configs
    + /configs/a
    + /configs/b
    note: /configs and another new znode get the ACL digest:keeper:cdrwa, digest:solr:r; only digest:keeper, digest:solr can read them
    note: /configs/a gets the ACL digest:keeper:rwa, world:anyone:r; anyone can read it
    Synced to <first short>: 3 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    let acls = ["/configs", "/configs/a", "/configs/b"].map(|path| secured.acl(path));
    assert_eq!(
        acls,
        [
            "keeper:cdrwa solr:r v0",
            "anyone:r keeper:rwa v0",
            "keeper:cdrwa solr:r v0"
        ]
    );
    secured.run("diff --exit-code", 0);
}

#[test]
fn report_mode_shows_differences_and_changes_none() {
    let secured = synced("");
    commit(&secured, "second", TREE, &rule("/configs/a", TIGHT));
    assert_snapshot!(secured.run("plan", 0), @r#"
    ? /configs/a (ACL differs from its rule, not enforced)
        - world:anyone:cdrwa
        + digest:keeper:cdrwa
        + digest:solr:r
    Nothing to change. 1 ACL differs from its rule.
    Plan for commit <second short> "Edit" (branch main):
    "#);
    assert!(
        secured
            .run("sync", 0)
            .contains("the rules are not enforced for 1 ACL")
    );
    assert_eq!(secured.acl("/configs/a"), "anyone:cdrwa v0");
    assert!(
        secured
            .run("diff --exit-code", 2)
            .contains("? /configs/a (ACL differs")
    );
    let status = secured.scene.treekeeper.run(&["status", "--json"]).stdout;
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&status).unwrap()["drift"]["acls"],
        1,
        "{status}"
    );
    // Drift is the same for somebody with another identity.
    secured.configure("keeper", ENFORCE);
    commit(
        &secured,
        "third",
        TREE,
        &rule("/configs/a", "self = 'cdrwa', anyone = 'r'"),
    );
    secured.run("sync", 0);
    secured.configure("ci", "");
    secured.run("diff --exit-code", 0);
}

#[test]
fn enforce_sets_an_acl_once_or_around_new_data_and_a_restore_undoes_it() {
    let secured = synced(ENFORCE);
    commit(
        &secured,
        "second",
        &TREE.replacen("v = 1", "v = 2", 1),
        &rule("/configs/*", TIGHT),
    );
    assert_snapshot!(secured.run("plan", 0), @r#"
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
    note: 2 znodes would be backed up first, for the old ACLs
    "#);
    assert_snapshot!(secured.run("sync", 0), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Saved 2 znodes in backup 2; `treekeeper restore 2` undoes the changes to them.
    ~ /configs/a
    ~ /configs/a (ACL)
    ~ /configs/b (ACL)
    Synced to <second short>: 0 created, 1 changed, 0 deleted, 2 ACLs set in 5 transactions (branch main, "Edit").
    "#);
    assert_eq!(secured.acl("/configs/a"), "keeper:cdrwa solr:r v2");
    assert_eq!(secured.acl("/configs/b"), "keeper:cdrwa solr:r v1");
    assert!(secured.run("history", 0).contains("+0 ~1 -0, 2 ACLs, 2 saved"));
    let copies = secured.keeper.dump("/treekeeper");
    assert!(
        copies
            .iter()
            .all(|node| !node.path.contains("acl-check") && !node.data.ends_with(b"{\"v\":1}"))
    );
    secured.run("restore 2", 0);
    assert_eq!(secured.acl("/configs/b"), "anyone:cdrwa v2");
    assert_eq!(secured.keeper.text("/configs/a"), "{\"v\":2}");
}

#[test]
fn a_rollback_and_a_commit_that_changes_only_rules_apply_them() {
    let secured = Secured::new("bump = 'tree';\nmode = 'enforce'\n");
    for (name, grant) in [("first", TIGHT), ("second", "self = 'cdrwa'")] {
        commit(&secured, name, TREE, &rule("/configs/**", grant));
        secured.run("sync", 0);
    }
    assert_eq!(secured.acl("/configs/b"), "keeper:cdrwa v1");
    secured.run("rollback 1", 0);
    assert_eq!(secured.acl("/configs/b"), "keeper:cdrwa solr:r v2");
}

#[test]
fn rules_that_exceed_the_machine_or_lock_treekeeper_out_are_refused() {
    let secured = synced(ENFORCE);
    secured.keeper.create("/hbase", b"");
    secured.open("/configs", Permissions::READ);
    let foreign = [Acl::new(
        Permissions::READ | Permissions::WRITE,
        "world",
        "anyone",
    )];
    other_client::wait(secured.keeper.client().set_acl("/configs/b", &foreign, -1)).unwrap();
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
        commit(&secured, "next", &format!("{TREE}  /new\n"), &rules);
        secured.refused("sync", 3)
    });
    assert_snapshot!(said.join("\n"), @r#"
    refused[TK1022]: an [[acl.rule]] names the principal "slor", which [acl.principals] does not define
    refused[TK1022]: an [[acl.rule]] names /hbase/**, which the commit does not define and `scope` in [acl] does not include
    refused[TK1022]: an [[acl.rule]] names /treekeeper/**, which the commit does not define and `scope` in [acl] does not include
    refused[TK1022]: an [[acl.rule]] would give anyone the permissions `w` on /configs, which is outside `scope` in [acl]
    refused[TK1022]: an [[acl.rule]] would give anyone the permissions `cdwa` on /configs/new, which is outside `scope` in [acl]
    refused[TK1023]: the ACL would lock treekeeper out of /configs: it would lack the permissions `a` (and 1 more like it)
    refused[TK1023]: the ACL would lock treekeeper out of /configs: it would lack the permissions `cdrwa`
    refused[TK1023]: the ACL of /configs/b cannot be changed: treekeeper lacks the permission `a` there
    "#);
    assert_eq!(secured.acl("/configs"), "anyone:r keeper:cdrwa v1");
}

#[test]
fn an_acl_that_the_server_rejects_leaves_no_marker() {
    let secured = synced("mode = 'enforce'\nprincipals.odd = 'nosuch:scheme'\n");
    commit(
        &secured,
        "second",
        TREE,
        &rule("/configs", "self = 'cdrwa', odd = 'r'"),
    );
    assert_snapshot!(secured.refused("sync", 1), @"error[TK1109]: the server refused an ACL of the rules: the server rejects the ACL");
}

#[test]
fn only_the_scope_lets_rules_reach_the_znodes_of_others() {
    let secured = Secured::new(ENFORCE);
    for path in ["/hbase", "/hbase/table", "/other", "/shared", "/shared/theirs"] {
        secured.keeper.create(path, b"");
    }
    secured.keeper.create_ephemeral("/hbase/master", b"");
    let files = [
        ("a.zkx", "/shared\n  /ours\n"),
        ("treekeeper.toml", &*rule("/**", TIGHT)),
    ];
    secured.scene.commit("first", &files);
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
            .filter(|path| secured.acl(path).contains("solr"))
            .collect::<Vec<_>>()
    };
    secured.run("sync", 0);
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
        secured.configure("keeper", &format!("{ENFORCE}scope = [{scope}]\n"));
        secured.run("sync --repair", 0);
        assert_eq!(closed(), expected);
    }
}

#[test]
fn removing_an_identity_of_self_needs_adopt() {
    let both = format!(
        "{ENFORCE}principals.self = ['digest:{}', 'digest:{}']\n",
        digest("keeper"),
        digest("ci")
    );
    let secured = Secured::new(&both);
    commit(&secured, "first", TREE, &rule("/configs/**", "self = 'cdrwa'"));
    secured.run("sync", 0);
    secured.run("config show", 0);
    assert_eq!(
        secured.keeper.json("/treekeeper/state")["identities"].to_string(),
        r#"["digest:ci","digest:keeper"]"#
    );
    secured.configure("keeper", ENFORCE);
    assert_snapshot!(secured.refused("sync --repair", 3), @"refused[TK1023]: the sync would remove digest:ci from `self`, which earlier syncs have granted access");
    secured.run("sync --adopt", 0);
    assert_eq!(secured.acl("/configs"), "keeper:cdrwa v1");
    // Restoring the ACLs from before an identity was added does not lock it out.
    secured.configure("keeper", &both);
    secured.run("sync --repair", 0);
    secured.run("restore 3", 0);
    assert_eq!(secured.acl("/configs"), "ci:cdrwa keeper:cdrwa v2");
}

#[test]
fn a_saved_plan_is_stale_once_an_acl_or_a_principal_has_changed() {
    let secured = synced(ENFORCE);
    commit(&secured, "second", TREE, &rule("/configs/a", TIGHT));
    let file = secured.scene.repository.place("plan.json").display().to_string();
    secured.run(&format!("plan --out {file}"), 0);
    secured.open("/configs/a", Permissions::READ);
    assert!(
        secured
            .run(&format!("apply {file}"), 7)
            .contains("over ACL version 1")
    );
    secured.run(&format!("plan --out {file}"), 0);
    assert!(!std::fs::read_to_string(&file).unwrap().contains(&digest("solr")));
    secured.run(&format!("apply {file}"), 0);
    assert_eq!(secured.acl("/configs/a"), "keeper:cdrwa solr:r v2");
}

#[test]
fn exported_rules_leave_the_acls_as_they_are() {
    let secured = Secured::new(ENFORCE);
    commit(
        &secured,
        "first",
        TREE,
        &(rule("/configs/**", TIGHT) + &rule("/configs/b", "self = 'cdrwa', anyone = 'r'")),
    );
    secured.run("sync", 0);
    let exported = secured
        .scene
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

    # Add these to the machine configuration:
    # [acl.principals]
    # solr = { file = "/etc/treekeeper/solr.acl" }  # contains "digest:solr:HASH"
    "#);
    commit(&secured, "second", TREE, &exported);
    assert!(
        secured
            .run("plan", 0)
            .contains("Nothing to change: 3 znodes are in sync.")
    );
}

#[test]
fn mistakes_in_rules_and_principals_are_named_without_a_password() {
    let secured = Secured::new("principals.app = 'digest:app:hunter2'\n");
    commit(&secured, "first", TREE, &rule("/configs", "self = 'all'"));
    let mut said = vec![secured.refused("sync", 1)];
    assert!(!secured.run("config show", 0).contains("hunter2"));
    secured.configure("keeper", "");
    said.push(secured.refused("sync", 1));
    assert_snapshot!(said.join("\n"), @r#"
    error[TK1110]: app in [acl.principals] is invalid: a digest must be digest:USER:HASH, with the Base64 hash and not the password
    error[TK1110]: treekeeper.toml:3 in commit <first short>: the permissions of "self" must be letters from cdrwa
    "#);
}

#[test]
fn a_daemon_heals_an_acl_and_rereads_only_those_whose_version_has_moved() {
    let secured = Secured::new("mode = 'enforce'\n[serve]\nrescan = '1s'\ndrift = 'heal'\n");
    let many: String = (0..300).map(|number| format!("  /n{number}\n")).collect();
    commit(
        &secured,
        "first",
        &format!("/configs\n{many}"),
        &rule("/configs/**", TIGHT),
    );
    secured.run("sync", 0);
    let (mut daemon, address) = secured.serve(&["-v"]);
    wait("the first comparison", || {
        get(&address, "/metrics").1.contains("treekeeper_drift_acls 0")
    });
    secured.open("/configs/n7", Permissions::READ);
    wait("the heal", || {
        secured.acl("/configs/n7") == "keeper:cdrwa solr:r v2"
    });
    let log = daemon.messages_until_ended("-TERM");
    assert_eq!(log.matches("reading 301 ACLs").count(), 1, "{log}");
    assert!(log.contains("reading 1 ACL"), "{log}");
}

#[test]
fn a_daemon_applies_a_rule_that_returns_to_an_earlier_value() {
    let secured = Secured::new("mode = 'enforce'\n[serve]\npoll = '1s'\n");
    let push = |name: &str, rights: &str| {
        let grant = format!("self = 'cdrwa', solr = '{rights}'");
        commit(&secured, name, TREE, &rule("/configs/**", &grant));
    };
    push("first", "r");
    secured.run("sync", 0);
    let (mut daemon, address) = secured.serve(&[]);
    wait("the first comparison", || {
        get(&address, "/metrics").1.contains("treekeeper_drift_acls 0")
    });
    for (version, rights) in (1..).zip(["rw", "r"]) {
        push(&format!("commit {version}"), rights);
        wait(rights, || {
            ["/configs", "/configs/a", "/configs/b"].map(|path| secured.acl(path))
                == [(); 3].map(|()| format!("keeper:cdrwa solr:{rights} v{version}"))
        });
    }
    daemon.messages_until_ended("-TERM");
}

#[test]
fn a_commit_of_acls_alone_draws_no_warning_about_drift() {
    let secured = synced(ENFORCE);
    commit(&secured, "second", TREE, &rule("/configs/**", TIGHT));
    let said = secured.run("sync --on-drift keep", 0);
    assert!(!said.contains("does not apply"), "{said}");
}
