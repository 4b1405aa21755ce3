//! Hosts that are gone are missed, where that is wished.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::machine::{host, machine};
use crate::support::commands::scene::Scene;
use crate::support::foreground::Foreground;

/// Runs an agent until it has deployed, and ends it.
fn visit(scene: &Scene, name: &str) {
    let machine = machine(scene, name, "true");
    let agent = Foreground::start(&machine, &["agent"]);
    let wanted = scene.session.json("/hosts")["version"].clone();
    wait("the host to converge", || host(scene, name)["version"] == wanted);
    agent.signal("-TERM");
    assert_eq!(agent.finish().0, 0);
    wait("the host to be gone", || host(scene, name).is_null());
}

#[test]
fn a_host_that_is_gone_holds_a_sync_up_until_somebody_says_so() {
    let scene = Scene::synced(&[("a.zk", "/a\n  n = 1\n")]);
    visit(&scene, "web-1");
    visit(&scene, "web-2");
    assert_snapshot!(scene.printed(&["hosts"]), @"
    No host is online, 2 missing.
    host   role  version  state
    web-1  web   -        missing, last seen at TIME
    web-2  web   -        missing, last seen at TIME
    ");
    scene.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    // As the original, by default.
    scene.said(&["sync", "--dry-run"]);
    scene.configure("[hosts]\ngate = 'seen'\n");
    assert_snapshot!(scene.refusal(&["sync", "--dry-run"], 4), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1018]: 2 hosts are missing
      host web-1 is missing, last seen at TIME
      host web-2 is missing, last seen at TIME
    hint: start their agents, remove each as with `treekeeper hosts remove web-1`, or `drain` them temporarily
    hint: to continue without these hosts, run `treekeeper sync --force`
    ");
    let before = scene.freeze_tree();
    scene.treekeeper.run(&["sync"]).expect(4);
    assert_eq!(scene.freeze_tree(), before);
    // The first sync that missed them has noted when that was.
    assert_snapshot!(scene.refusal(&["sync"], 4), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1018]: 2 hosts are missing
      host web-1 is missing since TIME
      host web-2 is missing since TIME
    hint: start their agents, remove each as with `treekeeper hosts remove web-1`, or `drain` them temporarily
    hint: to continue without these hosts, run `treekeeper sync --force`
    ");
    assert_snapshot!(scene.said(&["hosts", "drain", "web-1"]), @"Host web-1 is drained: nothing waits for it while it is offline.");
    assert_snapshot!(scene.said(&["hosts", "remove", "web-2"]), @"Removed host web-2 from the roster.");
    assert_snapshot!(scene.printed(&["hosts"]), @"
    No host is online.
    host   role  version  state
    web-1  web   -        drained by MACHINE at TIME
    ");
    scene.said(&["sync"]);
    assert_snapshot!(scene.printed(&["status"]), @r#"
    At version <second short>.
    state     ok
    sync      synced
    health    healthy
    version   <second>
    deployed  <second short> "Edit" by MACHINE at TIME
    drift     none
    branch    up to date (fetched 0s ago; --fetch refreshes)
    lock      free
    "#);
    scene.said(&["hosts", "drain", "web-1", "--end"]);
    assert_snapshot!(scene.printed(&["status"]), @r#"
    At version <second short> (no hosts online, 1 missing).
    state     ok
    sync      synced
    health    healthy
    version   <second>
    deployed  <second short> "Edit" by MACHINE at TIME
    drift     none
    branch    up to date (fetched 0s ago; --fetch refreshes)
    lock      free
    host      web-1  missing since TIME
    "#);
}

#[test]
fn a_host_that_was_missed_for_long_enough_is_given_up() {
    let scene = Scene::synced(&[("a.zk", "/a\n  n = 1\n")]);
    visit(&scene, "web-1");
    scene.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    scene.configure("[hosts]\ngate = 'seen'\nmissing_after = '0s'\n");
    // It may have gone just now: the time counts from the first sync that misses it.
    scene.treekeeper.run(&["sync"]).expect(4);
    wait("the host to be given up", || {
        scene.treekeeper.run(&["sync"]).status == 0
    });
}

#[test]
fn hosts_that_are_listed_or_too_few_are_missed_before_they_were_ever_there() {
    let scene = Scene::synced(&[("a.zk", "/a\n  n = 1\n")]);
    scene.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    scene.configure("[hosts]\ngate = 'listed'\nlist = ['web-1']\nmin = 1\n");
    assert_snapshot!(scene.refusal(&["sync"], 4), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1018]: host web-1 is missing
    refused[TK1018]: 0 hosts are online, but at least 1 are required
    hint: start their agents, or require fewer hosts in [hosts] (`list`, `min`)
    hint: to continue without these hosts, run `treekeeper sync --force`
    ");
    assert_snapshot!(scene.printed(&["hosts"]), @"
    No host is online, 1 missing.
    host   role  version  state
    web-1  -     -        missing
    ");
    scene.said(&["sync", "--force"]);
}

#[test]
fn a_host_that_is_there_is_not_forgotten_and_rules_that_say_nothing_are_refused() {
    let scene = Scene::synced(&[("a.zk", "/a\n")]);
    scene.session.create("/hosts/web-1", b"{}");
    assert_snapshot!(scene.refusal(&["hosts", "remove", "web-1"], 1), @r#"
    error: host "web-1" is online, and would be added to the roster again
    hint: stop its agent first
    "#);
    assert_snapshot!(scene.refusal(&["hosts", "drain", "web-1"], 1), @r#"
    error[TK1106]: host "web-1" is not on the roster
    hint: `treekeeper hosts` lists the hosts; only treekeeper's own agents are on the roster
    "#);
    for rules in ["gate = 'listed'", "list = ['a']", "missing_after = '1h'"] {
        scene.configure(&format!("[hosts]\n{rules}\n"));
        let refused = scene.refusal(&["sync"], 1);
        assert!(refused.contains("in [hosts]"), "{refused}");
    }
}
