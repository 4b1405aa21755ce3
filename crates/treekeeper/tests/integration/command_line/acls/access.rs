//! Znodes whose ACL denies treekeeper access: the entire plan is refused, as one transaction and in batches.

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::Fixture;
use crate::support::other_client::{OtherClient, wait, with_digest};
use crate::support::proxy::Proxy;

/// Small enough that a plan of a few znodes needs batches.
const BATCHED: &str = "[limits]\ntransaction_operations = 8\n";
const NAMES: [&str; 8] = ["b", "c", "d", "e", "f", "g", "h", "i"];

/// Ten znodes, all with this number.
fn tree(number: usize) -> String {
    let children: String = NAMES
        .iter()
        .map(|name| format!("  /{name}\n    n = {number}\n"))
        .collect();
    format!("/a\n  n = {number}\n{children}  /z\n    n = {number}\n")
}

/// A synced cluster whose next commit changes every znode.
fn waiting() -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", &tree(1))]);
    fixture.commit("next", &[("a.zk", &tree(2))]);
    fixture
}

fn set_acl(fixture: &Fixture, path: &str, acls: &[Acl]) {
    wait(fixture.session().client().set_acl(path, acls, -1)).expect("the ACL can be set");
}

fn world(permission: Permissions) -> Acl {
    Acl::anyone(permission)
}

/// Returns everyone's right to read and to change the ACL back.
fn looking() -> Acl {
    world(Permissions::READ | Permissions::ADMIN)
}

/// Refuses the waiting commit as one transaction and in batches, and returns the output, which is the same.
fn refused_both_ways(fixture: &Fixture) -> String {
    let single = fixture.refusal(&["sync"], 1);
    fixture.configure(BATCHED);
    let batched = fixture.refusal(&["sync"], 1);
    assert_eq!(batched, single);
    single
}

#[test]
fn unwritable_znode_fails_the_sync_before_any_write() {
    let fixture = waiting();
    set_acl(&fixture, "/a/e", &[looking()]);
    assert_snapshot!(refused_both_ways(&fixture), @r"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    error[TK1104]: ZooKeeper denies setting /a/e; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    set_acl(&fixture, "/a/e", &[world(Permissions::ALL)]);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    ~ /a
    ~ /a/b
    ~ /a/c
    ~ /a/d
    ~ /a/e
    ~ /a/f
    ~ /a/g
    ~ /a/h
    ~ /a/i
    ~ /a/z
    Synced to <next short>: 0 created, 10 changed, 0 deleted in 5 transactions (branch main, "Edit").
    "#);
}

#[test]
fn every_denial_is_reported() {
    let fixture = waiting();
    for path in ["/a/z", "/a/b", "/a"] {
        set_acl(&fixture, path, &[looking()]);
    }
    fixture.commit(
        "more",
        &[(
            "a.zk",
            &format!("{}  /new\n", tree(2).replace("  /c\n    n = 2\n", "")),
        )],
    );
    assert_snapshot!(refused_both_ways(&fixture), @r"
    INFO VCS Version: <more>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    error[TK1104]: ZooKeeper denies setting /a, creating in /a, deleting in /a, setting /a/b, setting /a/z; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

#[test]
fn acl_entries_for_other_identities_do_not_grant_access() {
    let fixture = waiting();
    let elsewhere = |scheme: &str, id: &str| [looking(), Acl::new(Permissions::ALL, scheme, id)];
    set_acl(&fixture, "/a/c", &elsewhere("ip", "10.1.2.3"));
    set_acl(&fixture, "/a/e", &elsewhere("ip", "10.0.0.0/8"));
    set_acl(
        &fixture,
        "/a/g",
        &elsewhere("digest", "jim:8sjKNVBwrJxHXsrsIhcsUqFsYtc="),
    );
    set_acl(&fixture, "/a/h", &elsewhere("ip", "127.0.0.0/8"));
    set_acl(&fixture, "/a/i", &elsewhere("ip", "127.0.0.1"));
    assert_snapshot!(refused_both_ways(&fixture), @r"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    error[TK1104]: ZooKeeper denies setting /a/c, setting /a/e, setting /a/g; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

#[test]
fn unreadable_znode_fails_the_sync_before_any_write() {
    let fixture = waiting();
    set_acl(&fixture, "/a/e", &[world(Permissions::ADMIN)]);
    let before = fixture.session().children("/a");
    let said = |arguments: &[&str]| {
        let output = fixture.treekeeper.run(arguments).expect(1);
        fixture.words(&output.stderr)
    };
    assert_snapshot!(said(&["sync"]), @"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    error[TK1104]: ZooKeeper denies reading /a/e
    hint: grant read permission to treekeeper's identity, or add the znode to `ignore` in [ownership] if git does not manage it
    ");
    fixture.configure(BATCHED);
    said(&["sync"]);
    assert_snapshot!(said(&["plan"]), @"
    error[TK1104]: ZooKeeper denies reading /a/e
    hint: grant read permission to treekeeper's identity, or add the znode to `ignore` in [ownership] if git does not manage it
    ");
    assert_snapshot!(said(&["tree"]), @"
    error[TK1104]: the tree is incomplete: no permission to read 1 znode
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    set_acl(&fixture, "/a/e", &[world(Permissions::ALL)]);
    assert_eq!(fixture.session().children("/a"), before);
    assert_eq!(fixture.session().text("/a/b"), r#"{"n":1}"#);
}

#[test]
fn unwritable_hosts_znode_fails_sync_stop_and_pause() {
    let fixture = waiting();
    set_acl(&fixture, "/hosts", &[looking()]);
    assert_snapshot!(refused_both_ways(&fixture), @r"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    error[TK1104]: ZooKeeper denies writing /hosts; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    assert_snapshot!(fixture.refusal(&["stop"], 1), @"
    error[TK1104]: permission denied when setting the cluster version
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    assert_snapshot!(fixture.refusal(&["pause"], 1), @"
    error[TK1104]: permission denied when setting the cluster version
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

#[test]
fn unwritable_state_znode_fails_the_sync_before_any_write() {
    let fixture = waiting();
    set_acl(&fixture, "/treekeeper/state", &[looking()]);
    assert_snapshot!(refused_both_ways(&fixture), @r"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    error[TK1104]: ZooKeeper denies writing /treekeeper/state; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

#[test]
fn sync_fails_without_permission_to_take_the_lock() {
    let fixture = waiting();
    set_acl(&fixture, "/ZktoolsLocks/,hosts", &[looking()]);
    assert_snapshot!(refused_both_ways(&fixture), @r"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    error[TK1104]: ZooKeeper denies creating a candidate in /ZktoolsLocks/,hosts
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

#[test]
fn denied_set_and_import_fail_without_writing() {
    let fixture = waiting();
    set_acl(&fixture, "/a/e", &[looking()]);
    assert_snapshot!(fixture.refusal(&["set", "/a/e", "n=3"], 1), @r"
    error[TK1104]: ZooKeeper denies setting /a/e; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    let file = fixture.treekeeper.file("f.zk", "/a\n  /e\n    /new\n");
    assert_snapshot!(fixture.refusal(&["import", file.to_str().unwrap()], 1), @r"
    error[TK1104]: ZooKeeper denies setting /a/e, creating in /a/e; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

/// Large plans are checked by the server, part by part; ACLs are read only in parts that it would refuse.
#[test]
fn large_plan_reads_acls_only_for_batches_that_the_server_rejects() {
    const GET_ACL: i32 = 6;
    let tree = |number: usize| {
        let nodes = (100..700).map(|node| format!("  /n{node}\n    n = {number}\n"));
        format!("/a\n  n = {number}\n{}", nodes.collect::<String>())
    };
    let fixture = Fixture::synced(&[("a.zk", &tree(1))]);
    fixture.commit("next", &[("a.zk", &tree(2).replace("  /n650\n    n = 2\n", ""))]);
    for path in ["/a/n233", "/a/n432", "/a"] {
        set_acl(&fixture, path, &[looking()]);
    }
    fixture.configure(BATCHED);
    let proxy = Proxy::start(fixture.connect());
    let connect = proxy.connect(fixture.connect());
    let sync = || fixture.treekeeper.run(&["sync", "--zookeeper", &connect]);
    let before = fixture.freeze();
    let said = sync().expect(1).stderr;
    assert_eq!(fixture.freeze(), before, "it wrote, and said:\n{said}");
    assert!(
        said.contains(
            "ZooKeeper denies setting /a, deleting in /a, setting /a/n233, setting /a/n432; nothing"
        ),
        "{said}"
    );
    for path in ["/a/n233", "/a/n432", "/a"] {
        set_acl(&fixture, path, &[world(Permissions::ALL)]);
    }
    let asked = proxy.frames(GET_ACL);
    sync().expect(0);
    // New znodes take the ACLs of the root, the lock's directory and the history.
    let of_parents = 3;
    // The deleted znode, its parent and /treekeeper decide whether an ACL is remembered.
    let of_deletion = 3;
    assert_eq!(
        proxy.frames(GET_ACL),
        asked + of_parents + of_deletion,
        "the server had judged all of it"
    );
    assert_eq!(fixture.session().text("/a/n233"), r#"{"n":2}"#);
    assert!(!fixture.session().exists("/a/n650"));
}

/// Returns a znode's ACL as `scheme:id:BITS`, read as `keeper`.
fn acl(fixture: &Fixture, path: &str) -> Vec<String> {
    let session = OtherClient::with(with_digest(fixture.connect(), "keeper:word"));
    let (acls, _) = wait(session.client().get_acl(path)).expect("the ACL can be read");
    let text = |acl: &Acl| {
        format!(
            "{}:{}:{}",
            acl.identity.scheme, acl.identity.id, acl.permissions.0
        )
    };
    acls.iter().map(text).collect()
}

#[test]
fn new_znodes_inherit_the_parent_acl() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  /b\n/o\n")]);
    let network = Acl::new(Permissions::ALL, "ip", "127.0.0.0/8");
    set_acl(&fixture, "/a/b", &[world(Permissions::READ), network]);
    let secret = fixture.treekeeper.file("digest", "keeper:word\n");
    fixture.configure(&format!("[auth]\ndigest = {{ file = '{}' }}\n", secret.display()));
    fixture.commit("next", &[("a.zk", "/a\n  /b\n    /c\n      /d\n  /e\n/o\n/p\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let closed = ["world:anyone:1", "ip:127.0.0.0/8:31"];
    assert_eq!(acl(&fixture, "/a/b/c"), closed);
    assert_eq!(acl(&fixture, "/a/b/c/d"), closed);
    for path in ["/a/e", "/p", "/treekeeper/history/0000000002"] {
        assert_eq!(acl(&fixture, path), ["world:anyone:31"], "{path}");
    }
}

#[test]
fn configured_acl_keeps_the_hosts_znode_readable() {
    let fixture = Fixture::new();
    let secret = fixture.treekeeper.file("digest", "keeper:word\n");
    let configured = |acl: &str| {
        let text = format!(
            "[auth]\nacl = {acl}\ndigest = {{ file = '{}' }}\n",
            secret.display()
        );
        fixture.configure(&text);
    };
    configured("'creator'");
    fixture.commit("first", &[("a.zk", "/a\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let (a, hosts) = (acl(&fixture, "/a"), acl(&fixture, "/hosts"));
    assert!(
        matches!(&a[..], [one] if one.starts_with("digest:keeper:")),
        "{a:?}"
    );
    // Agents create their znodes there, each with an identity of its own.
    assert_eq!(hosts, ["world:anyone:31"]);
    configured("['world:anyone:r', 'auth::cdrwa']");
    fixture.commit("second", &[("a.zk", "/a\n  /b\n")]);
    fixture.treekeeper.run(&["sync", "--force"]).expect(0);
    assert_eq!(acl(&fixture, "/a/b"), ["world:anyone:1", a[0].as_str()]);
    let refusal = |acl: &str| {
        configured(acl);
        let said = fixture.treekeeper.run(&["status"]).expect(1).stderr;
        said.replace(fixture.treekeeper.home().to_str().expect("UTF-8"), "HOME")
    };
    assert_snapshot!(refusal("'closed'"), @r#"
    error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:2:7: invalid value for acl
    hint: acl must be "inherit", "open", "creator", or a list such as ["world:anyone:r", "auth::cdrwa"]
    "#);
    assert_snapshot!(refusal("['ip:10.0.0.0/8:cdrwa', 'world:anyone:r']"), @r#"
    error[TK1110]: acl in [auth] would prevent treekeeper from changing or deleting the znodes that it creates
    hint: grant cdrwa to treekeeper's identity, for example with "auth::cdrwa" and credentials
    "#);
    assert_snapshot!(refusal("['digest:bob:r', 'auth::cdrwa']"), @r#"
    error[TK1110]: acl in [auth] has the invalid entry "digest:bob:r": the id for digest must be USER:HASH, as shown by `getAcl`
    hint: acl must be "inherit", "open", "creator", or a list such as ["world:anyone:r", "auth::cdrwa"]
    "#);
    assert_snapshot!(refusal("['world:anyone:x']"), @r#"
    error[TK1110]: acl in [auth] has the invalid entry "world:anyone:x": permissions must be letters from cdrwa
    hint: acl must be "inherit", "open", "creator", or a list such as ["world:anyone:r", "auth::cdrwa"]
    "#);
}

/// Whoever reviews a plan learns who will be able to read what is new.
#[test]
fn plan_and_sync_report_who_can_read_new_znodes() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  /b\n")]);
    let secret = fixture.treekeeper.file("digest", "keeper:word\n");
    let text = format!(
        "[auth]\nacl = 'creator'\ndigest = {{ file = '{}' }}\n",
        secret.display()
    );
    fixture.configure(&text);
    fixture.commit("next", &[("a.zk", "/a\n  /b\n    /c\n  /d\n")]);
    let planned = fixture.treekeeper.run(&["plan"]).expect(0);
    assert_snapshot!(fixture.words(&planned.stderr), @r#"
    Plan for commit <next short> "Edit" (branch main):
    note: /a/b/c and another new znode get the ACL auth::cdrwa; only treekeeper can read them
    hint: if the plan is as intended, deploy it: `treekeeper sync`
    "#);
    let json = fixture.treekeeper.run(&["plan", "--json"]).expect(0).stdout;
    let json: serde_json::Value = serde_json::from_str(&json).expect("JSON");
    assert_snapshot!(json["restricted"], @r#"[{"acl":["auth::cdrwa"],"first":"/a/b/c","readers":["treekeeper"],"znodes":2}]"#);
    let doctor = fixture.treekeeper.run(&["doctor"]).stdout;
    let line = doctor.lines().find(|line| line.contains("new znodes"));
    assert_snapshot!(line.expect("doctor looks at them"), @"warning  new znodes    below /, readable only by treekeeper");
    assert_snapshot!(fixture.words(&fixture.treekeeper.run(&["sync"]).expect(0).stderr), @r#"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    note: every sync of this cluster now needs these safeguards: auth.acl
    + /a/b/c
    + /a/d
    note: /a/b/c and another new znode get the ACL auth::cdrwa; only treekeeper can read them
    Synced to <next short>: 2 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
}

/// What may not be read is left out and named.
#[test]
fn unreadable_history_entries_are_skipped_with_a_warning() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    for number in 2..4 {
        fixture.commit("next", &[("a.zk", &format!("/a\n  n = {number}\n"))]);
        fixture.treekeeper.run(&["sync"]).expect(0);
    }
    fixture.session().create("/hosts/web-1", b"{}");
    let closed = [
        Acl::new(Permissions::READ, "ip", "10.9.8.7"),
        world(Permissions::ADMIN),
    ];
    for path in [
        "/treekeeper/history/0000000002",
        "/treekeeper/roots",
        "/hosts/web-1",
    ] {
        set_acl(&fixture, path, &closed);
    }
    let history = fixture.treekeeper.run(&["history"]).expect(0).stdout;
    assert_snapshot!(history.lines().nth_back(1).expect("a table"), @"(#2 cannot be read: permission denied)");
    let status = fixture.treekeeper.run(&["status"]).expect(0).stdout;
    let denied = status.lines().filter(|line| line.starts_with("denied"));
    assert_snapshot!(denied.collect::<Vec<_>>().join("\n"), @"
    denied    no permission to read /treekeeper/roots
    denied    no permission to read /hosts/web-1
    ");
    for path in ["/treekeeper/roots", "/hosts/web-1"] {
        set_acl(&fixture, path, &[world(Permissions::ALL)]);
    }
    let back = fixture.treekeeper.run(&["rollback", "1", "--dry-run"]).stderr;
    let warnings = back.lines().filter(|line| line.starts_with("warning"));
    assert_snapshot!(warnings.collect::<Vec<_>>().join("\n"), @"warning: skipping history entry 2, which cannot be read: permission denied");
}

/// A plan over a snapshot ends as one over the live tree, where that has znodes which may not be read.
#[test]
fn snapshot_plan_treats_unreadable_znodes_like_a_live_plan() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  /b\n")]);
    fixture.session().create("/a/private", b"x");
    set_acl(&fixture, "/a/private", &[world(Permissions::ADMIN)]);
    fixture.commit("next", &[("a.zk", "/a\n  /b\n    /c\n")]);
    let file = fixture.treekeeper.home().join("live.json");
    let file = file.to_str().expect("UTF-8");
    for (protected, exit) in [("[]", 1), ("['/a/private']", 0)] {
        fixture.configure(&format!("[delete]\nprotect = {protected}\n"));
        fixture.overwrite_drift();
        fixture.treekeeper.run(&["export", "--snapshot", file]).expect(0);
        let live = fixture.treekeeper.run(&["plan"]).expect(exit);
        let over = fixture.treekeeper.run(&["plan", "--against", file]).expect(exit);
        assert_eq!(
            fixture.words(&over.stdout),
            fixture.words(&live.stdout),
            "{protected}"
        );
    }
}
