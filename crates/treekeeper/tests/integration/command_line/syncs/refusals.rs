//! What blocks a sync at ZooKeeper: hosts, versions, the lock, a stop, wrong settings.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::locks::{OtherClientLock, Style};
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n";
const NEXT: &str = "/a\n  n = 2\n";

/// A synced cluster with a newer commit that waits.
fn waiting() -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("next", &[("a.zk", NEXT)]);
    fixture
}

fn set_version(fixture: &Fixture, json: &str) {
    fixture
        .session()
        .set("/hosts", format!("{{\"version\":{json}}}").as_bytes());
}

#[test]
fn unreachable_zookeeper_is_reported_with_a_hint() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    fixture.configure("[limits]\nconnect_timeout = '1s'\n");
    // Port 1 of the loopback address: nothing listens there.
    let said = |arguments: &[&str]| {
        let output = fixture
            .treekeeper
            .run(&[arguments, &["--zookeeper", "127.0.0.1:1,127.0.0.1:2/x"]].concat());
        fixture.words(&output.expect(1).stderr)
    };
    assert_snapshot!(said(&["sync"]), @"
    error[TK1103]: cannot reach ZooKeeper at 127.0.0.1:1,127.0.0.1:2: no server accepted a session: Connection refused (os error 111)
    hint: check that a server is listening at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); if the server requires TLS, configure [auth.tls]
    ");
    assert_snapshot!(said(&["status"]), @"
    error[TK1103]: cannot reach ZooKeeper at 127.0.0.1:1,127.0.0.1:2: no server accepted a session: Connection refused (os error 111)
    hint: check that a server is listening at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); if the server requires TLS, configure [auth.tls]
    ");
    assert_snapshot!(said(&["stop"]), @"
    error[TK1103]: cannot reach ZooKeeper at 127.0.0.1:1,127.0.0.1:2: no server accepted a session: Connection refused (os error 111)
    hint: check that a server is listening at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); if the server requires TLS, configure [auth.tls]
    ");
}

#[test]
fn missing_chroot_is_reported_with_a_hint() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let wrong = format!("{}/nowhere", fixture.connect());
    let said = |arguments: &[&str]| {
        let before = fixture.freeze();
        let output = fixture
            .treekeeper
            .run(&[arguments, &["--zookeeper", &wrong]].concat())
            .expect(1);
        assert_eq!(fixture.freeze(), before);
        fixture.words(&output.stderr)
    };
    assert_snapshot!(said(&["sync"]), @r#"
    error[TK1107]: the chroot /CHROOT/nowhere does not exist
    hint: create the chroot with `create /CHROOT/nowhere ""` in zkCli.sh or clickhouse-keeper-client, or correct the connection string
    "#);
    for arguments in [
        &["tree"][..],
        &["status"],
        &["stop"],
        &["pause"],
        &["lock", "show"],
        &["get", "/"],
    ] {
        assert_eq!(said(arguments), said(&["sync"]), "{arguments:?}");
    }
}

#[test]
fn all_stop_blocks_sync_unless_forced() {
    let fixture = waiting();
    set_version(&fixture, "null");
    assert_snapshot!(fixture.refusal(&["sync"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped since TIME (by a host or a manual edit)
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: or deploy <next short>, which lifts ALL STOP: `treekeeper sync --revision <next short> --force=stop`
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--repair", "--allow-rewind", "--adopt"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped since TIME (by a host or a manual edit)
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: or deploy <next short> with `--force=stop --repair --allow-rewind --adopt`, which overwrites all drift (with a backup), undoes the deployed commits that are not in the target commit's history, takes over the cluster and lifts ALL STOP
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--dry-run"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped since TIME (by a host or a manual edit)
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: or deploy <next short>, which lifts ALL STOP: `treekeeper sync --revision <next short> --force=stop`
    ");
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["plan"]).expect(0)), @r#"
    ~ /a
        ~ n = 1 -> 2
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    Plan for commit <next short> "Edit" (branch main):
    A sync would be blocked now:
      - [TK1001] the cluster is stopped since TIME (by a host or a manual edit)
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: or deploy <next short>, which lifts ALL STOP: `treekeeper sync --revision <next short> --force=stop`
    "#);
    assert_snapshot!(fixture.said(&["sync", "--force"]), @r#"
    CRITICAL ALL STOP, cluster version is None
    INFO VCS Version: <next>
    INFO ZK Version: None
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    ~ /a
    Synced to <next short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
}

#[test]
fn all_stop_is_reported_without_contacting_git() {
    let fixture = waiting();
    set_version(&fixture, "null");
    let output = fixture
        .treekeeper
        .run(&["sync", "--url", "/does/not/exist"])
        .expect(5);
    assert_eq!(output.log(), ["CRITICAL ALL STOP, cluster version is None"]);
}

#[test]
fn refusal_shows_the_stop_reason() {
    let fixture = waiting();
    fixture
        .treekeeper
        .run(&["stop", "--reason", "disk \u{1b}[31mfire"])
        .expect(0);
    assert_snapshot!(fixture.refusal(&["sync"], 5), @r"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: disk \u{1b}[31mfire
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: or deploy <next short>, which lifts ALL STOP: `treekeeper sync --revision <next short> --force=stop`
    ");
}

#[test]
fn sync_fails_on_a_version_of_an_invalid_type() {
    let fixture = waiting();
    for (json, arguments) in [
        ("true", &["sync"][..]),
        ("[1]", &["sync"]),
        ("{}", &["sync"]),
        ("true", &["sync", "--force"]),
    ] {
        set_version(&fixture, json);
        let said = fixture.refusal(arguments, 1);
        assert!(said.contains(json), "{said}");
    }
    set_version(&fixture, "true");
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    error[TK1114]: /hosts has the version true; expected a string, a number, None or False
    hint: run `treekeeper resume VERSION` with the commit that the hosts run
    ");
    set_version(&fixture, "[\"a\", 1]");
    assert_snapshot!(fixture.refusal(&["sync"], 1), @r#"
    error[TK1114]: /hosts has the version ["a",1]; expected a string, a number, None or False
    hint: run `treekeeper resume VERSION` with the commit that the hosts run
    "#);
}

#[test]
fn sync_fails_when_the_hosts_znode_has_no_version() {
    let fixture = waiting();
    fixture.session().set("/hosts", br#"{"owner":"jim"}"#);
    assert_snapshot!(fixture.refusal(&["sync"], 1), @r"
    error[TK1114]: /hosts has no version
    hint: run `treekeeper resume VERSION` with the commit that the hosts run
    ");
    assert_eq!(
        fixture.refusal(&["sync", "--force"], 1),
        fixture.refusal(&["sync"], 1)
    );
    fixture.session().set("/hosts", b"");
    assert_eq!(
        fixture.refusal(&["sync", "--dry-run"], 1),
        fixture.refusal(&["sync"], 1)
    );
}

#[test]
fn sync_fails_when_the_hosts_znode_is_not_a_json_object() {
    let fixture = waiting();
    fixture.session().set("/hosts", b"raw words");
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    error[TK1114]: /hosts holds data that is not a JSON object
    hint: inspect the znode with `treekeeper tree`, then set the cluster version with `treekeeper resume VERSION`
    ");
    assert_eq!(
        fixture.refusal(&["sync", "--force"], 1),
        fixture.refusal(&["sync"], 1)
    );
}

#[test]
fn all_lagging_hosts_are_reported_in_order() {
    let fixture = waiting();
    let first = fixture.repository.git(&["rev-parse", "HEAD~1"]);
    let at = |version: &str| format!("{{\"version\":\"{version}\"}}");
    fixture.session().create("/hosts/zeta", at("old").as_bytes());
    fixture.session().create("/hosts/alpha", b"{}");
    fixture
        .session()
        .create("/hosts/beta", at(first.trim()).as_bytes());
    fixture.session().create("/hosts/gamma", br#"{"version":7}"#);
    assert_snapshot!(fixture.refusal(&["sync"], 4), @"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    ERROR Version mismatch detected, can't resync since host alpha has not converged (no version -> <first>)
    ERROR Version mismatch detected, can't resync since host gamma has not converged (7 -> <first>)
    ERROR Version mismatch detected, can't resync since host zeta has not converged (old -> <first>)
    refused[TK1002]: 3 hosts have not converged
    hint: if /hosts belongs to another program, set `path` in [hosts] to another znode; if its children are hosts, start their agents
    hint: wait until the hosts have converged: `treekeeper hosts`
    hint: or deploy <next short>, which does not wait for the hosts: `treekeeper sync --revision <next short> --force=hosts`
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--dry-run"], 4), @"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    ERROR Version mismatch detected, can't resync since host alpha has not converged (no version -> <first>)
    ERROR Version mismatch detected, can't resync since host gamma has not converged (7 -> <first>)
    ERROR Version mismatch detected, can't resync since host zeta has not converged (old -> <first>)
    refused[TK1002]: 3 hosts have not converged
    hint: if /hosts belongs to another program, set `path` in [hosts] to another znode; if its children are hosts, start their agents
    hint: wait until the hosts have converged: `treekeeper hosts`
    hint: or deploy <next short>, which does not wait for the hosts: `treekeeper sync --revision <next short> --force=hosts`
    ");
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["plan"]).expect(0)), @r#"
    ~ /a
        ~ n = 1 -> 2
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    Plan for commit <next short> "Edit" (branch main):
    A sync would be blocked now:
      - [TK1002] host alpha has not converged (no version -> <first>)
      - [TK1002] host gamma has not converged (7 -> <first>)
      - [TK1002] host zeta has not converged (old -> <first>)
    hint: if /hosts belongs to another program, set `path` in [hosts] to another znode; if its children are hosts, start their agents
    hint: wait until the hosts have converged: `treekeeper hosts`
    hint: or deploy <next short>, which does not wait for the hosts: `treekeeper sync --revision <next short> --force=hosts`
    "#);
    fixture.treekeeper.run(&["sync", "--force"]).expect(0);
}

#[test]
fn sync_is_refused_while_the_lock_is_held() {
    let fixture = waiting();
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    assert_snapshot!(fixture.refusal(&["sync"], 6), @r#"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    ERROR Refused to update zookeeper tree, couldn't obtain cluster lock
    refused[TK1008]: the lock is held by /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE (session 0xSESSION, data "0") for Ns
    hint: `treekeeper lock show` shows the queue; add `--lock-wait 5min` to wait, or run `treekeeper lock break /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE` if the holder is stuck
    "#);
    assert_snapshot!(fixture.refusal(&["sync", "--force", "--lock-wait", "1"], 6), @r#"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    ERROR Refused to update zookeeper tree, couldn't obtain cluster lock
    refused[TK1008]: the lock is held by /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE (session 0xSESSION, data "0") for Ns, even after waiting 1 s
    hint: `treekeeper lock show` shows the queue; add `--lock-wait 5min` to wait, or run `treekeeper lock break /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE` if the holder is stuck
    "#);
    lock.release();
    fixture.treekeeper.run(&["sync"]).expect(0);
}

#[test]
fn manually_created_lock_candidate_blocks_the_sync() {
    let fixture = waiting();
    fixture
        .session()
        .create("/ZktoolsLocks/,hosts/by-hand--0000000000", b"jim was here");
    assert_snapshot!(fixture.refusal(&["sync"], 6), @r#"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    ERROR Refused to update zookeeper tree, couldn't obtain cluster lock
    refused[TK1008]: the lock is held by /ZktoolsLocks/,hosts/by-hand--0000000000 (created manually, never expires, data "jim was here")
    hint: `treekeeper lock show` shows the queue; if the lock is no longer needed, run `treekeeper lock break /ZktoolsLocks/,hosts/by-hand--0000000000`
    "#);
}

#[test]
fn invalid_configuration_is_rejected_before_any_write() {
    let fixture = Fixture::new();
    let said = |text: &str| {
        fixture.configure(text);
        let output = fixture.treekeeper.run(&["sync"]).expect(1);
        assert_eq!(fixture.freeze().len(), 1);
        fixture.words(&output.stderr)
    };
    assert_snapshot!(said("lock = 'kazoo'\nlokc_wait = '3s'\n"), @"error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:2:1: unknown key `lokc_wait`; expected `zookeeper`, `overlay`, `lock`, `lock_wait`, `bump`, `repair`, `on_drift`, `allow_from_git`, `mount`, `after_sync`, `before_sync`, `cluster`, `notify`, `decrypt`, `stage`, `clusters`, `git`, `hosts`, `health`, `solr`, `roots`, `delete`, `ownership`, `backup`, `secrets`, `limits`, `auth`, `acl`, `serve`, `agent`, `commit_status`, `webhook`");
    assert_snapshot!(said("[git]\nurl = 'x'\nbrunch = 'main'\n"), @"error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:3:1: unknown key `brunch`; expected `url`, `branch`, `path`, `mirror`, `history`, `retries`, `retry_pause`, `environment`");
    assert_snapshot!(said("lock = 'flock'\n"), @"error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:1:8: lock must be one of `zktools`, `kazoo`, `both`, not `flock`");
    assert_snapshot!(said("lock = \n"), @"error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:1:8: string values must be quoted, expected literal string");
    assert_snapshot!(said("lock_wait = 'soon'\n"), @r#"error[TK1110]: lock_wait = "soon" is not a valid duration; expected a value such as "30s", up to one year"#);
    fixture.configure("");
    let output = fixture.treekeeper.run(&["sync", "--zookeeper", ","]).expect(1);
    assert_snapshot!(output.stderr, @r#"error[TK1110]: no server in the connection string ",""#);
}

#[test]
fn missing_configuration_file_is_an_error() {
    let fixture = Fixture::new();
    let output = fixture
        .treekeeper
        .run(&["sync", "--config", "absent.toml"])
        .expect(1);
    assert_snapshot!(output.stderr, @"error[TK1110]: cannot read absent.toml: No such file or directory (os error 2)");
    // The working directory is never searched.
    fixture.treekeeper.file("treekeeper.toml", "nonsense");
    fixture.commit("first", &[("a.zk", GOOD)]);
    fixture.treekeeper.run(&["sync"]).expect(0);
}

#[test]
fn credentials_are_not_sent_unencrypted_to_remote_servers() {
    let treekeeper = Treekeeper::offline().with_environment("ZK_SECRET", "keeper:canary-secret");
    let config = treekeeper.file("keeper.toml", "[auth.digest]\nenv = 'ZK_SECRET'\n");
    let config = config.to_str().unwrap();
    let output = treekeeper
        .run(&["--config", config, "-z", "zk.example.com:2181", "tree"])
        .expect(1);
    assert_snapshot!(output.stderr, @"error[TK1110]: credentials would be sent to zk.example.com:2181 unencrypted: use TLS, or set `allow_plaintext = true` in [auth]");
}

#[test]
fn sync_fails_on_state_with_an_unknown_schema_or_invalid_json() {
    let fixture = waiting();
    fixture.session().set("/treekeeper/state", br#"{"schema":99}"#);
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    error[TK1115]: cannot read /treekeeper/state: unsupported schema version 99 (this release supports 1)
    hint: use the treekeeper release that wrote the state, or a newer release; if a manual edit damaged the state znode, delete the znode (the next sync recreates it)
    ");
    assert_snapshot!(fixture.printed(&["status"]), @"
    The health is unknown: cannot read /treekeeper/state: unsupported schema version 99 (this release supports 1).
    state     unknown
    next      repair the znodes that cannot be read: `treekeeper doctor`
    problem   the cluster's state cannot be read
    drift     unknown: cannot read /treekeeper/state: unsupported schema version 99 (this release supports 1)
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    ");
    fixture.session().set("/treekeeper/state", b"not json");
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    error[TK1115]: cannot read /treekeeper/state: expected ident at line 1 column 2
    hint: use the treekeeper release that wrote the state, or a newer release; if a manual edit damaged the state znode, delete the znode (the next sync recreates it)
    ");
}

#[test]
fn first_sync_blocked_by_the_lock_leaves_the_version_at_initial() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    assert_snapshot!(fixture.first_refusal(&["sync"], 6), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: initial
    ERROR Refused to update zookeeper tree, couldn't obtain cluster lock
    refused[TK1008]: the lock is held by /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE (session 0xSESSION, data "0") for Ns
    hint: `treekeeper lock show` shows the queue; add `--lock-wait 5min` to wait, or run `treekeeper lock break /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE` if the holder is stuck
    "#);
    assert_eq!(fixture.session().text("/hosts"), r#"{"version":"initial"}"#);
}

#[test]
fn prune_roots_deletes_orphans_at_the_deployed_commit() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n"), ("b.zk", "/b\n")]);
    fixture.commit("less", &[("a.zk", "/a\n")]);
    fixture.said(&["sync"]);
    assert_snapshot!(fixture.said(&["sync", "--prune-roots"]), @r#"
    INFO VCS Version: <less>
    INFO ZK Version: <less>
    INFO Importing a.zk
    Saved 1 znode in backup 3; `treekeeper restore 3` restores the data.
    - /b
    Synced to <less short>: 0 created, 0 changed, 1 deleted in 1 transaction (branch main, "Edit").
    "#);
    fixture.said(&["sync", "--prune-roots", "--repair"]);
    assert!(!fixture.session().exists("/b"));
}

#[test]
fn rebuilt_cluster_is_not_a_restored_one() {
    let fixture = Fixture::new();
    for workers in 1..=3 {
        fixture.push(workers);
        fixture.run("sync").expect(0);
    }

    fixture.session().delete_tree("/treekeeper");
    fixture.session().delete("/hosts");
    fixture.other_machine().run(&["sync"]).expect(0);
    let next = fixture.push(4);

    let said = fixture.run("sync").expect(0).stderr;
    assert!(!said.contains("restore"), "{said}");
    assert_eq!(fixture.version(), next);
}
