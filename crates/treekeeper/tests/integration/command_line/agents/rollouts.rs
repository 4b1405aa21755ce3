//! Rollouts: canaries deploy first, and no more hosts at once than are allowed.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use super::agent_crashes::{expire, owner};
use crate::support::commands::machine::{configured, host};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

/// Starts the agent of a host that deploys by this script.
fn agent(fixture: &Fixture, name: &str, script: &str, more: &str) -> (Treekeeper, Foreground) {
    let keys = format!("session_timeout = '1s'\ndeploy = ['/bin/sh', '-c', '''{script}''']\n{more}");
    let treekeeper = configured(fixture, name, &keys);
    let agent = Foreground::start(&treekeeper, &["agent"]);
    (treekeeper, agent)
}

#[test]
fn hosts_wait_until_the_canary_runs_the_version() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    fixture.configure("[hosts]\ncanary = ['web-1']\n");
    let first = fixture.session().json("/hosts")["version"].clone();
    // It deploys the second version once there is a file `go`.
    let script = format!(
        "until [ \"$TREEKEEPER_VERSION\" = {} ] || [ -e go ]; do sleep 0.05; done",
        first.as_str().expect("a commit")
    );
    let (canary, _canary_agent) = agent(&fixture, "web-1", &script, "");
    let (_other, _other_agent) = agent(&fixture, "web-2", "true", "");
    for name in ["web-1", "web-2"] {
        wait("the first version", || host(&fixture, name)["version"] == first);
    }
    let second = fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.said(&["sync"]);
    wait("the other to wait", || {
        host(&fixture, "web-2")["state"] == "waiting"
    });
    wait("the canary to deploy", || {
        host(&fixture, "web-1")["state"] == "deploying"
    });
    assert_snapshot!(fixture.printed(&["hosts"]), @"
    0 of 2 hosts converged.
    Rollout: waiting for the canary web-1, then 1 other host.
    host   role  version       state
    web-1  -     <first short>  deploying, 1 commit behind
    web-2  -     <first short>  waiting, 1 commit behind
    ");
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    Converging: 0 of 2 hosts at <second short>.
    state     converging
    next      wait until the hosts have converged: `treekeeper hosts`
    deployed  <second short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    rollout   waiting for the canary web-1, then 1 other host
    host      web-1  <first short>  behind
    host      web-2  <first short>  behind
    "#);
    std::fs::write(canary.home().join("run/go"), "").expect("it can be written");
    for name in ["web-1", "web-2"] {
        wait("the second version", || {
            host(&fixture, name)["version"] == second.as_str()
        });
    }
    drop(_canary_agent);
    wait("the canary to be gone", || host(&fixture, "web-1").is_null());
    // Who comes later gets what the others have.
    let (_late, _late_agent) = agent(&fixture, "web-3", "true", "");
    wait("the late host", || {
        host(&fixture, "web-3")["version"] == second.as_str()
    });
    // Without a canary nobody knows whether a version is good.
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    assert_snapshot!(fixture.refusal(&["sync"], 4), @"
    INFO VCS Version: <third>
    INFO ZK Version: <second>
    refused[TK1018]: no canary is online: web-1
    hint: start the agent on a canary, or change `canary` in [hosts]
    hint: or deploy <third short>, which continues without a canary (hosts still wait for a known canary until it is back online or drained): `treekeeper sync --revision <third short> --force=hosts`
    ");
}

#[test]
fn removing_a_canary_unblocks_waiting_hosts() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    fixture.configure("[hosts]\ncanary = ['web-1']\n");
    let (_canary, canary_agent) = agent(&fixture, "web-1", "test ! -e hang || sleep 60", "");
    let (_other, _other_agent) = agent(&fixture, "web-2", "true", "");
    let first = fixture.session().json("/hosts")["version"].clone();
    for name in ["web-1", "web-2"] {
        wait("the first version", || host(&fixture, name)["version"] == first);
    }
    std::fs::write(_canary.home().join("run/hang"), "").expect("it can be written");
    let second = fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.said(&["sync"]);
    wait("the other to wait", || {
        host(&fixture, "web-2")["state"] == "waiting"
    });
    drop(canary_agent);
    wait("the canary to be gone", || host(&fixture, "web-1").is_null());
    assert_eq!(host(&fixture, "web-2")["version"], first);
    fixture.said(&["hosts", "remove", "web-1"]);
    wait("the other to deploy", || {
        host(&fixture, "web-2")["version"] == second.as_str()
    });
}

#[test]
fn max_parallel_serializes_deploys_and_survives_an_agent_crash() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let first = fixture.session().json("/hosts")["version"].clone();
    let place = fixture.treekeeper.home().join("alone");
    // It fails unless it is alone.
    let alone = format!("mkdir '{0}' && sleep 0.2 && rmdir '{0}'", place.display());
    let limit = "max_parallel = 1";
    let agents: Vec<_> = ["a", "b", "c"]
        .map(|name| agent(&fixture, name, &alone, limit))
        .into();
    for name in ["a", "b", "c"] {
        wait("the first version", || host(&fixture, name)["version"] == first);
    }
    // An agent reports its version before it frees its slot, and a slot outlives a killed agent.
    wait("the slot to be free", || {
        !fixture.session().exists("/treekeeper/slots/0")
    });
    drop(agents);
    wait("the hosts to be gone", || {
        fixture.session().children("/hosts").is_empty()
    });
    // It hangs until there is a file `go`.
    let (machine, hanging) = agent(&fixture, "a", "[ -e go ] || sleep 20", limit);
    let second = fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    wait("the slot to be taken", || {
        fixture.session().exists("/treekeeper/slots/0")
    });
    let (_next, _next_agent) = agent(&fixture, "b", "true", limit);
    wait("the next to wait", || host(&fixture, "b")["state"] == "waiting");
    hanging.signal("-KILL");
    fixture.treekeeper.run(&["sync", "--force"]).expect(0);
    wait("the host to be gone", || host(&fixture, "a").is_null());
    assert_eq!(fixture.session().json("/treekeeper/slots/0")["host"], "a");
    // The next agent of the killed one's host frees the slot; of a host that is gone for good, a person does.
    std::fs::write(machine.home().join("run/go"), "").expect("it can be written");
    let again = Foreground::start(&machine, &["agent"]);
    for name in ["a", "b"] {
        wait("the next to deploy", || {
            host(&fixture, name)["version"] == second.as_str()
        });
    }
    drop(again);
}

#[test]
fn slot_of_missing_host_is_released_manually_or_on_timeout() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let version = fixture.session().json("/hosts")["version"].clone();
    fixture.session().create("/treekeeper/roster", b"{}");
    fixture.session().create("/treekeeper/roster/gone", b"{}");
    fixture.session().create("/treekeeper/slots", b"{}");
    let slot = |seconds| format!("{{\"host\":\"gone\",\"seconds\":{seconds}}}");
    fixture
        .session()
        .create("/treekeeper/slots/0", slot(600).as_bytes());
    let (_a, _a_agent) = agent(&fixture, "a", "true", "max_parallel = 1");
    wait("it to wait", || host(&fixture, "a")["state"] == "waiting");
    fixture.said(&["hosts", "remove", "gone"]);
    wait("it to deploy", || host(&fixture, "a")["version"] == version);
    wait("the slot to be free", || {
        fixture.session().children("/treekeeper/slots").is_empty()
    });
    fixture
        .session()
        .create("/treekeeper/slots/0", slot(1).as_bytes());
    let (_b, _b_agent) = agent(&fixture, "b", "true", "max_parallel = 1");
    wait("the other to deploy", || {
        host(&fixture, "b")["version"] == version
    });
}

#[test]
fn host_keeps_its_deploy_slot_after_session_expiry() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let version = fixture.session().json("/hosts")["version"].clone();
    let limit = "max_parallel = 1";
    let (first, _first_agent) = agent(&fixture, "a", "until [ -e go ]; do sleep 0.05; done", limit);
    wait("it to deploy", || host(&fixture, "a")["state"] == "deploying");
    let (_second, _second_agent) = agent(&fixture, "b", "true", limit);
    wait("the other to wait", || host(&fixture, "b")["state"] == "waiting");
    let session = owner(&fixture, "a");
    expire(&fixture, &first);
    wait("the end of the session", || owner(&fixture, "a") != session);
    assert_eq!(fixture.session().json("/treekeeper/slots/0")["host"], "a");
    std::fs::write(first.home().join("run/go"), "").expect("it can be written");
    for name in ["a", "b"] {
        wait("the version", || host(&fixture, name)["version"] == version);
    }
}

#[test]
fn corrupt_rollout_znode_blocks_deploys() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let version = fixture.session().json("/hosts")["version"].clone();
    fixture.session().create("/treekeeper/rollout", b"damaged");
    let _running = agent(&fixture, "web-1", "true", "");
    wait("the host to wait", || {
        host(&fixture, "web-1")["state"] == "waiting"
    });
    assert_ne!(host(&fixture, "web-1")["version"], version);

    fixture.session().delete("/treekeeper/rollout");
    wait("the deploy", || host(&fixture, "web-1")["version"] == version);
}

#[test]
fn status_reports_a_corrupt_roster_entry_of_an_online_host() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture
        .session()
        .create("/hosts/web-1", fixture.session().text("/hosts").as_bytes());
    fixture.session().create("/treekeeper/roster", b"");
    fixture.session().create("/treekeeper/roster/web-1", b"damaged");
    let status = fixture
        .treekeeper
        .run(&["status", "--exit-code"])
        .expect(8)
        .stdout;
    assert!(status.contains("/treekeeper/roster/web-1"), "{status}");
}
