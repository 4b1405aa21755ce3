//! Hosts that are gone are missed, where that is wished.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::machine::{host, machine};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;

/// Runs an agent until it has deployed, and ends it.
fn visit(fixture: &Fixture, name: &str) {
    let machine = machine(fixture, name, "true");
    let agent = Foreground::start(&machine, &["agent"]);
    let wanted = fixture.session().json("/hosts")["version"].clone();
    wait("the host to converge", || {
        host(fixture, name)["version"] == wanted
    });
    agent.signal("-TERM");
    assert_eq!(agent.finish().0, 0);
    wait("the host to be gone", || host(fixture, name).is_null());
}

#[test]
fn missing_host_blocks_sync_until_an_operator_intervenes() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    visit(&fixture, "web-1");
    visit(&fixture, "web-2");
    assert_snapshot!(fixture.printed(&["hosts"]), @"
    No host is online, 2 missing.
    host   role  version  state
    web-1  web   -        missing, last active at TIME
    web-2  web   -        missing, last active at TIME
    ");
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    // As the original, by default.
    fixture.said(&["sync", "--dry-run"]);
    fixture.configure("[hosts]\ngate = 'seen'\n");
    assert_snapshot!(fixture.refusal(&["sync", "--dry-run"], 4), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1018]: 2 hosts are missing
      host web-1 is missing, last active at TIME
      host web-2 is missing, last active at TIME
    hint: start the agents of the missing hosts, or use `hosts remove` or `hosts drain`
    hint: list the hosts: `treekeeper hosts`
    hint: or deploy <second short>, which does not wait for the hosts: `treekeeper sync --revision <second short> --force=hosts`
    ");
    let before = fixture.freeze_tree();
    fixture.treekeeper.run(&["sync"]).expect(4);
    assert_eq!(fixture.freeze_tree(), before);
    // The first sync that missed them has noted when that was.
    assert_snapshot!(fixture.refusal(&["sync"], 4), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1018]: 2 hosts are missing
      host web-1 is missing since TIME
      host web-2 is missing since TIME
    hint: start the agents of the missing hosts, or use `hosts remove` or `hosts drain`
    hint: list the hosts: `treekeeper hosts`
    hint: or deploy <second short>, which does not wait for the hosts: `treekeeper sync --revision <second short> --force=hosts`
    ");
    assert_snapshot!(fixture.said(&["hosts", "drain", "web-1"]), @"Host web-1 is drained: deployments do not wait for it while it is offline.");
    assert_snapshot!(fixture.said(&["hosts", "remove", "web-2"]), @"Removed host web-2 from the roster.");
    assert_snapshot!(fixture.printed(&["hosts"]), @"
    No host is online.
    host   role  version  state
    web-1  web   -        drained by MACHINE at TIME
    ");
    fixture.said(&["sync"]);
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    At version <second short>.
    state     ok
    deployed  <second short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    fixture.said(&["hosts", "drain", "web-1", "--end"]);
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    Converging: 0 of 1 hosts at <second short>, 1 missing.
    state     converging
    next      restart the agent on web-1, or drain the host: `treekeeper hosts drain web-1`
    next      if web-1 is permanently out of service, remove the host instead: `treekeeper hosts remove web-1`
    deployed  <second short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    host      web-1  missing since TIME
    "#);
}

#[test]
fn missing_host_stops_blocking_sync_after_the_timeout() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    visit(&fixture, "web-1");
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.configure("[hosts]\ngate = 'seen'\nmissing_after = '0s'\n");
    // It may have gone just now: the time counts from the first sync that misses it.
    fixture.treekeeper.run(&["sync"]).expect(4);
    wait("the host to be given up", || {
        fixture.treekeeper.run(&["sync"]).status == 0
    });
}

#[test]
fn sync_is_refused_without_listed_hosts_or_the_minimum_host_count() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.configure("[hosts]\ngate = 'listed'\nlist = ['web-1']\nmin = 1\n");
    assert_snapshot!(fixture.refusal(&["sync"], 4), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1018]: host web-1 is missing
    refused[TK1018]: 0 hosts are online, but at least 1 are required
    hint: start the agents of the offline hosts, or require fewer hosts in [hosts] (`list`, `min`)
    hint: or deploy <second short>, which does not wait for the hosts: `treekeeper sync --revision <second short> --force=hosts`
    ");
    assert_snapshot!(fixture.printed(&["hosts"]), @"
    No host is online, 1 missing.
    host   role  version  state
    web-1  -     -        missing
    ");
    fixture.said(&["sync", "--force"]);
}

#[test]
fn invalid_host_commands_and_gate_settings_are_rejected() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.session().create("/hosts/web-1", b"{}");
    assert_snapshot!(fixture.refusal(&["hosts", "remove", "web-1"], 1), @r#"
    error: cannot remove host "web-1": the host is online and would rejoin the roster
    hint: stop the host's agent first
    "#);
    assert_snapshot!(fixture.refusal(&["hosts", "drain", "web-1"], 1), @r#"
    error[TK1106]: host "web-1" is not on the roster
    hint: `treekeeper hosts` lists the hosts; only treekeeper's own agents are on the roster
    "#);
    for rules in ["gate = 'listed'", "list = ['a']", "missing_after = '1h'"] {
        fixture.configure(&format!("[hosts]\n{rules}\n"));
        let refused = fixture.refusal(&["sync"], 1);
        assert!(refused.contains("in [hosts]"), "{refused}");
    }
}
