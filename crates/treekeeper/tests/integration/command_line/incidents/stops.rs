//! ALL STOP that explains itself: who, when, why, which hosts report an error, and what `resume` starts.

use insta::assert_snapshot;
use serde_json::json;

use crate::support::fixture::Fixture;

const GOOD: &str = "/a\n  n = 1\n";

fn version(fixture: &Fixture) -> serde_json::Value {
    fixture.session().json("/hosts")["version"].clone()
}

#[test]
fn external_stop_does_not_inherit_an_earlier_reason() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    fixture.said(&["stop", "--reason", "fire"]);
    // An operator ends the stop with another tool, and later a host raises one of its own.
    fixture.session().set("/hosts", br#"{"version":"by-hand"}"#);
    fixture.session().set("/hosts", br#"{"version":null}"#);
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    ALL STOP, since TIME (by a host or a manual edit).
    state     stopped
    next      once the cause is resolved, lift the stop: `treekeeper resume`
    deployed  <first short> "Edit" by MACHINE, 0s ago
    note      an earlier stop, by MACHINE since TIME: fire; the cluster version was set afterward
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    assert_snapshot!(fixture.refusal(&["sync"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped since TIME (by a host or a manual edit)
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    ");
    assert_snapshot!(fixture.said(&["stop", "--reason", "flood"]), @r"
    The cluster is already stopped.
    hint: `treekeeper resume` lifts the stop
    ");
    assert_eq!(
        fixture.session().json("/treekeeper/state")["stop"]["reason"],
        "flood"
    );
    assert_snapshot!(fixture.refusal(&["sync"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: flood
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    ");
    assert_snapshot!(fixture.said(&["resume"]), @"Resumed at <first short>.");
    assert_eq!(version(&fixture), before);
}

#[test]
fn stop_report_includes_host_errors() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("next", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.session().create(
        "/hosts/web-1",
        br#"{"version":"0123456789012345678901234567890123456789","error":"disk\u001b[31m full"}"#,
    );
    fixture.session().create("/hosts/web-2", br#"{"version":"fine"}"#);
    let long = format!("{{\"error\":\"{}\"}}", "x".repeat(5_000));
    fixture.session().create("/hosts/web-3", long.as_bytes());
    fixture.said(&["stop", "--reason", "two hosts are down"]);
    assert_snapshot!(fixture.refusal(&["sync"], 5), @r"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: two hosts are down
      host web-1 at 012345678901 reports: disk\u{1b}[31m full
      host web-3 without a version reports: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx ... xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
    hint: preview the rollback to 012345678901: `treekeeper rollback 012345678901 --dry-run --force=stop`
    hint: if the commit contains the fix, deploy <next short>, which lifts ALL STOP: `treekeeper sync --revision <next short> --force=stop`
    ");
    assert_snapshot!(fixture.refusal(&["import", "-"], 5), @r"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: two hosts are down
      host web-1 at 012345678901 reports: disk\u{1b}[31m full
      host web-3 without a version reports: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx ... xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
    hint: see why the cluster is stopped and how to lift the stop: `treekeeper status`
    ");
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    ALL STOP: the deployed commit failed and is still live.
    state     stopped
    failed    the commits 012345678901..<first short>, which could not be read
    cause     the deploy failed on web-1, web-3: disk\u{1b}[31m full; 0 hosts succeeded
    stopped   by MACHINE since TIME: two hosts are down; lifting it leaves the failed commit live: `treekeeper resume`
    next      preview the rollback to 012345678901: `treekeeper rollback 012345678901 --dry-run --force=stop`
    next      if the commit contains the fix, deploy <next short> "Edit", which lifts ALL STOP: `treekeeper sync --revision <next short> --force=stop`
    more      1 other step; -v shows all
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, 1 commit ahead, at <next short> "Edit" (fetched 0s ago)
    host      web-1  012345678901  error
    host      web-2  fine
    host      web-3  no version  error: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx ... xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
    "#);
    let plan = fixture.treekeeper.run(&["plan"]).expect(0);
    assert_snapshot!(fixture.words(&plan.stderr), @r#"
    Plan for commit <next short> "Edit" (branch main):
    A sync would be blocked now:
      - [TK1001] the cluster is stopped by MACHINE since TIME: two hosts are down
        host web-1 at 012345678901 reports: disk\u{1b}[31m full
        host web-3 without a version reports: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx ... xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
    hint: preview the rollback to 012345678901: `treekeeper rollback 012345678901 --dry-run --force=stop`
    hint: if the commit contains the fix, deploy <next short>, which lifts ALL STOP: `treekeeper sync --revision <next short> --force=stop`
    "#);
    for number in 10..20 {
        let path = format!("/hosts/x-{number}");
        fixture.session().create(&path, br#"{"error":"me too"}"#);
    }
    assert_snapshot!(fixture.refusal(&["sync"], 5), @r"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: two hosts are down
      host web-1 at 012345678901 reports: disk\u{1b}[31m full
      host web-3 without a version reports: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx ... xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
      host x-10 without a version reports: me too
      host x-11 without a version reports: me too
      host x-12 without a version reports: me too
      host x-13 without a version reports: me too
      host x-14 without a version reports: me too
      host x-15 without a version reports: me too
      host x-16 without a version reports: me too
      host x-17 without a version reports: me too
      and 2 more: `status` shows the full list
    hint: preview the rollback to 012345678901: `treekeeper rollback 012345678901 --dry-run --force=stop`
    hint: if the commit contains the fix, deploy <next short>, which lifts ALL STOP: `treekeeper sync --revision <next short> --force=stop`
    ");
    assert_snapshot!(fixture.said(&["resume"]), @r"
    warning: this command redeploys <first short>, which failed on web-1, web-3, x-10, x-11, x-12 and 7 more
    hint: if the commit is the cause, `treekeeper status` shows how to roll it back
    Resumed: hosts should run <first short>.
    13 of 13 hosts must still deploy the cluster version before another commit can be synced:
      host web-1 at 012345678901, reports: disk\u{1b}[31m full
      host web-2 at fine
      host web-3 without a version, reports: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx ... xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
      host x-10 without a version, reports: me too
      host x-11 without a version, reports: me too
      host x-12 without a version, reports: me too
      host x-13 without a version, reports: me too
      host x-14 without a version, reports: me too
      host x-15 without a version, reports: me too
      host x-16 without a version, reports: me too
      and 3 more: `status` shows the full list
    ");
}

#[test]
fn resume_reports_pending_host_deploys_and_pins() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let id = version(&fixture).as_str().unwrap().to_owned();
    let at = |version: &str| format!("{{\"version\":\"{version}\"}}");
    fixture.session().create("/hosts/web-1", at(&id).as_bytes());
    fixture.said(&["stop"]);
    assert_snapshot!(fixture.said(&["resume"]), @"
    Resumed: hosts should run <first short>.
    The host is already at the cluster version.
    ");
    fixture.session().create("/hosts/web-2", at(&id).as_bytes());
    fixture.said(&["stop"]);
    assert_snapshot!(fixture.said(&["resume"]), @"
    Resumed: hosts should run <first short>.
    Both hosts are already at the cluster version.
    ");
    fixture.session().set("/hosts/web-2", at("old").as_bytes());
    let mut state = fixture.session().json("/treekeeper/state");
    state["pinned"] = json!({ "commit": id, "by": "jim@web-1", "at": "2026-01-02T03:04:05Z" });
    fixture
        .session()
        .set("/treekeeper/state", state.to_string().as_bytes());
    fixture.said(&["stop"]);
    assert_snapshot!(fixture.said(&["resume"]), @"
    Resumed: hosts should run <first short>.
    1 of 2 hosts must still deploy the cluster version before another commit can be synced:
      host web-2 at old
    The cluster is pinned at <first short> by jim@web-1 since TIME: syncs of other commits are blocked until `treekeeper unpin`.
    ");
}

#[test]
fn stop_before_the_first_sync_warns_that_the_reason_is_not_recorded() {
    let fixture = Fixture::new();
    assert_snapshot!(fixture.said(&["stop", "--reason", "fire"]), @"
    ALL STOP: syncs are blocked.
    warning: the reason was not recorded, because the cluster has never been synced
    hint: `treekeeper resume initial` lifts the stop
    ");
}

#[test]
fn status_shows_timed_pauses_of_sync_and_self_healing() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let before = version(&fixture);
    let said = fixture.said(&[
        "pause",
        "--sync",
        "--until",
        "2126-01-02T18:00Z",
        "--reason",
        "a drill",
    ]);
    assert_snapshot!(said, @"Automatic syncs are paused until TIME (by MACHINE since TIME): a drill.");
    fixture.said(&["pause", "--heal", "/a", "--until", "2126-01-02T18:00Z"]);
    assert_eq!(version(&fixture), before);
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    Automatic syncs are paused until TIME (by MACHINE since TIME): a drill.
    state     paused
    paused    self-healing of /a until TIME by MACHINE since TIME; to lift it: `treekeeper resume --heal /a`
    next      end the pause of automatic syncs: `treekeeper resume --sync`
    more      1 other step; -v shows all
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    assert_snapshot!(fixture.said(&["pause", "--sync", "--until", "0s"]), @"Automatic syncs are no longer paused. Ended: automatic syncs until TIME (by MACHINE since TIME): a drill.");
    assert!(!fixture.printed(&["status"]).contains("daemons"));
    assert_snapshot!(fixture.refusal(&["pause", "--until", "2h"], 64), @"
    error: --until requires --sync or --heal
    hint: add --sync or --heal; a pause of host deploys does not expire
    ");
}
