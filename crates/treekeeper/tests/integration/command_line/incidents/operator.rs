//! `stop`, `resume` and `pause`: what an operator does at 3 a.m.

use insta::assert_snapshot;
use serde_json::json;

use crate::support::fixture::Fixture;
use crate::support::locks::{OtherClientLock, Style};
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n";

fn version(fixture: &Fixture) -> serde_json::Value {
    fixture.session().json("/hosts")["version"].clone()
}

/// Returns what `/hosts` and the state say of a stop.
fn stop_note(fixture: &Fixture) -> serde_json::Value {
    fixture.session().json("/treekeeper/state")["stop"].clone()
}

#[test]
fn resume_lifts_a_stop() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    assert_snapshot!(fixture.said(&["stop", "--reason", "fire"]), @"
    ALL STOP: syncs are blocked.
    hint: `treekeeper resume` lifts the stop
    ");
    assert_eq!(version(&fixture), json!(null));
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    ALL STOP, by MACHINE since TIME: fire.
    state     stopped
    next      once the cause is resolved, lift the stop: `treekeeper resume`
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    assert_snapshot!(fixture.said(&["resume"]), @"Resumed at <first short>.");
    assert_eq!(version(&fixture), before);
    assert_eq!(stop_note(&fixture), json!(null));
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    At version <first short>.
    state     ok
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
}

#[test]
fn second_stop_preserves_the_version_to_resume() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    fixture.said(&["stop", "--reason", "fire"]);
    assert_snapshot!(fixture.said(&["stop", "--reason", "and flood"]), @r"
    The cluster is already stopped.
    hint: `treekeeper resume` lifts the stop
    ");
    assert_eq!(stop_note(&fixture)["reason"], "and flood");
    assert_eq!(stop_note(&fixture)["replaced"], before.to_string());
    fixture.said(&["stop"]);
    assert_eq!(
        stop_note(&fixture)["reason"],
        "and flood",
        "a stop without a reason takes none away"
    );
    assert_snapshot!(fixture.said(&["resume"]), @"Resumed at <first short>.");
    assert_eq!(version(&fixture), before);
}

#[test]
fn resume_after_an_agent_stop_restores_the_deployed_commit() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    fixture
        .session()
        .set("/hosts", br#"{"version":null,"why":"disk"}"#);
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    ALL STOP, since TIME (by a host or a manual edit).
    state     stopped
    next      once the cause is resolved, lift the stop: `treekeeper resume`
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    assert_snapshot!(fixture.said(&["stop"]), @r"
    The cluster is already stopped.
    hint: `treekeeper resume` lifts the stop
    ");
    assert_snapshot!(fixture.said(&["resume"]), @"Resumed at <first short>.");
    assert_eq!(
        fixture.session().json("/hosts"),
        json!({"version": before, "why": "disk"})
    );
}

#[test]
fn resume_accepts_only_a_valid_version_argument() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.said(&["stop"]);
    for no_commit in ["127", "main", "None", ""] {
        fixture.treekeeper.run(&["resume", no_commit]).expect(1);
        assert_eq!(version(&fixture), json!(null), "{no_commit}");
    }
    assert_snapshot!(fixture.refusal(&["resume", "127"], 1), @r#"
    error[TK1205]: "127" is not a commit that was deployed to this cluster
    hint: to use another commit, pass its full id; without an argument, `treekeeper resume` restores the cluster version from before the stop
    "#);
    let other = "0123456789012345678901234567890123456789";
    assert_snapshot!(fixture.refusal(&["resume", other], 1), @"
    error[TK1205]: HEX is not a branch, tag or commit of the repository
    hint: if the commit is not pushed, push it; `git ls-remote URL` lists the branches and tags
    ");
    assert_eq!(version(&fixture), json!(null), "git knows that it is no commit");
    let blind = Treekeeper::without_repository(fixture.connect());
    assert_snapshot!(fixture.both(&blind.run(&["resume", other, "--force"])), @"
    Resumed at 012345678901.
    warning: the live tree is still at <first short>, the last deployed commit; the next sync updates the tree
    ");
    assert_eq!(version(&fixture), json!(other));
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    The cluster version was changed manually.
    state     unknown
    next      preview the next sync: `treekeeper plan`
    more      1 other step; -v shows all
    drift     unknown: HEX is not a branch, tag or commit of the repository
    version   HEX
    deployed  <first short> "Edit" by MACHINE, 0s ago
              the cluster version was later changed manually
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
}

#[test]
fn resume_expands_an_abbreviated_commit_id() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let deployed = version(&fixture);
    fixture.said(&["stop"]);
    assert_snapshot!(fixture.said(&["resume", &deployed.as_str().expect("a commit")[..12]]), @"Resumed at <first short>.");
    assert_eq!(version(&fixture), deployed);
}

#[test]
fn resume_during_an_incomplete_sync_sets_the_version_to_false() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let mut state = fixture.session().json("/treekeeper/state");
    state["phase"] = json!("applying");
    state["to"] = json!("0123456789012345678901234567890123456789");
    (state["step"], state["steps"]) = (json!(3), json!(9));
    fixture
        .session()
        .set("/treekeeper/state", state.to_string().as_bytes());
    fixture.session().set("/hosts", br#"{"version":null}"#);
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    ALL STOP, since TIME (by a host or a manual edit).
    state     stopped
    next      once the cause is resolved, lift the stop: `treekeeper resume`
    applying  012345678901, 3 of 9 batches applied; started by MACHINE at TIME
    deployed  <first short> "Edit"
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    assert_snapshot!(fixture.said(&["resume"]), @"
    Resumed, but the tree is incomplete until the next sync finishes.
    3 of 9 batches of 012345678901 were applied: `treekeeper status` shows how to finish the sync.
    ");
    assert_eq!(version(&fixture), json!(false));
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    Incomplete: 3 of 9 batches of 012345678901 were applied.
    state     pending
    next      finish the sync: `treekeeper sync`
    applying  012345678901, 3 of 9 batches applied; started by MACHINE at TIME
    deployed  <first short> "Edit"
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: False
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Synced to <first short>: 0 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
}

#[test]
fn stop_blocks_the_first_sync() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    assert_snapshot!(fixture.printed(&["status"]), @"
    Never synced: /hosts does not exist.
    state     pending
    next      preview the next sync: `treekeeper plan`
    ");
    assert_snapshot!(fixture.said(&["stop"]), @"
    ALL STOP: syncs are blocked.
    hint: `treekeeper resume initial` lifts the stop
    ");
    assert_eq!(version(&fixture), json!(null));
    assert_snapshot!(fixture.refusal(&["sync"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped since TIME (by a host or a manual edit)
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: or deploy <first short>, which lifts ALL STOP: `treekeeper sync --revision <first short> --force=stop`
    ");
    assert_snapshot!(fixture.refusal(&["resume"], 1), @"
    error[TK1117]: no previous cluster version is recorded
    hint: run `treekeeper resume VERSION` with the commit that the hosts run
    ");
    assert_snapshot!(fixture.said(&["resume", "initial"]), @"Resumed at initial.");
    fixture.said(&["sync"]);
}

#[test]
fn a_pause_ends_with_a_sync_that_names_its_commit() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    assert_snapshot!(fixture.said(&["pause"]), @"Paused: hosts will not deploy until `treekeeper resume --hosts`, or a sync that names its commit.");
    assert_eq!(version(&fixture), json!(false));
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    Host deploys are paused.
    state     paused
    paused    host deploys by MACHINE since TIME; to lift it: `treekeeper resume --hosts`
    next      end the pause of host deploys: `treekeeper resume --hosts`
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    fixture.said(&["pause"]);
    assert_snapshot!(fixture.said(&["sync", "--revision", "main"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: False
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    note: this has ended the pause of host deploys by MACHINE since TIME; `pause` sets it again
    Synced to <first short>: 0 created, 0 changed, 0 deleted in 1 transaction ("Edit").
    "#);
    assert_eq!(version(&fixture), before);
}

#[test]
fn a_pause_ends_with_resume() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    fixture.said(&["pause"]);
    assert_snapshot!(fixture.said(&["resume"]), @"Resumed at <first short>.");
    assert_eq!(version(&fixture), before);
}

#[test]
fn a_pause_does_not_lift_a_stop() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    fixture.said(&["pause"]);
    fixture.said(&["stop"]);
    assert_snapshot!(fixture.refusal(&["pause"], 5), @"
    refused[TK1001]: the cluster is stopped, and pausing would lift the stop
    hint: `treekeeper status` shows why the cluster is stopped and how to lift the stop
    ");
    assert_snapshot!(fixture.said(&["resume"]), @"Resumed: the cluster is paused again, as it was before the stop.");
    assert_eq!(
        version(&fixture),
        json!(false),
        "the stop replaced a pause, and gives the pause back"
    );
    fixture.said(&["resume"]);
    assert_eq!(version(&fixture), before);
}

#[test]
fn resume_on_a_running_cluster_changes_nothing() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    fixture.session().set("/hosts", br#"{"version":"by-hand"}"#);
    assert_snapshot!(fixture.refusal(&["resume"], 1), @r"
    error[TK1117]: the hosts are neither stopped nor paused: the cluster version is by-hand
    hint: to set another cluster version, pass it as an argument; to resume automatic syncs or self-healing, use `resume --sync` or `resume --heal`
    ");
    assert_snapshot!(fixture.said(&["resume", before.as_str().unwrap()]), @"Resumed at <first short>.");
}

#[test]
fn operator_commands_need_neither_git_nor_the_lock() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    let treekeeper =
        Treekeeper::without_repository(fixture.connect()).with_environment("PATH", "/nonexistent");
    for arguments in [
        &["stop"][..],
        &["resume"],
        &["pause"],
        &["resume"],
        &["status"],
        &["lock", "show"],
    ] {
        treekeeper.run(arguments).expect(0);
    }
}

#[test]
fn actor_environment_variable_is_recorded_in_the_stop() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let job = Treekeeper::new(fixture.connect(), fixture.repository.path())
        .with_environment("TREEKEEPER_ACTOR", "deploy-4711@ci");
    job.run(&["stop"]).expect(0);
    assert_eq!(
        fixture.session().json("/treekeeper/state")["stop"]["by"],
        serde_json::json!("deploy-4711@ci")
    );
}
