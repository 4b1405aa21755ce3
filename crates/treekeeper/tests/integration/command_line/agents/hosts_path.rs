//! `path` in `[hosts]`: a `/hosts` of another program is left alone, and the hosts' znode is never changed silently.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const OURS: &str = "[hosts]\npath = '/web-hosts'\n";

#[test]
fn foreign_hosts_znode_is_rejected_and_left_unchanged() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", "/a\n")]);
    fixture.session().create("/hosts", b"10.0.0.1,10.0.0.2");
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    error[TK1114]: /hosts holds data that is not a JSON object
    hint: if the znode belongs to another program, set `path` in [hosts] to another znode; otherwise, set the cluster version with `treekeeper resume VERSION`
    ");
    let doctor = fixture.treekeeper.run(&["doctor"]).expect(1).stdout;
    let finding: Vec<&str> = doctor
        .lines()
        .skip_while(|line| !line.contains("cluster"))
        .take(2)
        .collect();
    assert_snapshot!(finding.join("\n"), @"
    fail     cluster       /hosts holds data that is not a JSON object
             fix: if the znode belongs to another program, set `path` in [hosts] to a different znode; otherwise run `treekeeper resume VERSION` with the commit that the hosts run
    ");
    fixture.configure(OURS);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(fixture.session().text("/hosts"), "10.0.0.1,10.0.0.2");
    assert!(fixture.session().json("/web-hosts")["version"].is_string());
    assert_snapshot!(fixture.printed(&["status"]).lines().next().unwrap(), @"At version <first short>.");
}

#[test]
fn hosts_path_is_read_from_the_cluster_state() {
    let fixture = Fixture::new();
    let first = fixture.commit("first", &[("a.zk", "/a\n")]);
    fixture.configure(OURS);
    fixture.treekeeper.run(&["sync"]).expect(0);
    // A machine without the setting finds it, also to stop the cluster.
    fixture.configure("");
    fixture.treekeeper.run(&["stop"]).expect(0);
    assert!(fixture.session().json("/web-hosts")["version"].is_null());
    fixture.treekeeper.run(&["resume"]).expect(0);
    assert_eq!(fixture.session().json("/web-hosts")["version"], first);
    fixture
        .session()
        .create("/web-hosts/web-1", b"{\"version\":\"old\"}");
    fixture.commit("second", &[("a.zk", "/a\n  n = 1\n")]);
    assert_snapshot!(fixture.refusal(&["sync"], 4), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    ERROR Version mismatch detected, can't resync since host web-1 has not converged (old -> <first>)
    refused[TK1002]: 1 host has not converged
    hint: wait until the hosts have converged: `treekeeper hosts`
    hint: or deploy <second short>, which does not wait for the hosts: `treekeeper sync --revision <second short> --force=hosts`
    ");
    fixture.session().delete("/web-hosts/web-1");
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert!(!fixture.session().exists("/hosts"));
    // Another one is refused until it is to be taken over.
    let third = fixture.commit("third", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.configure("[hosts]\npath = '/hosts'\n");
    assert_snapshot!(fixture.refusal(&["sync"], 3), @"
    INFO VCS Version: <third>
    INFO ZK Version: <second>
    refused[TK1016]: this cluster's hosts znode is /web-hosts, but this configuration uses /hosts
    hint: use the repository and the settings of the earlier syncs
    hint: or deploy <third short> with `--adopt`, which takes over the cluster
    ");
    fixture.treekeeper.run(&["sync", "--adopt"]).expect(0);
    assert_eq!(fixture.session().json("/hosts")["version"], third);
    assert_ne!(fixture.session().json("/web-hosts")["version"], third);
    fixture.treekeeper.run(&["sync"]).expect(0);
}

#[test]
fn hosts_path_cannot_be_nested_reserved_or_defined_in_a_tree_file() {
    let fixture = Fixture::new();
    fixture.configure(OURS);
    fixture.commit("first", &[("a.zk", "/a\n/web-hosts\n  /web-1\n")]);
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    INFO VCS Version: <first>
    INFO ZK Version: initial
    error[TK1010]: /web-hosts is the hosts znode and cannot be defined in a tree file
    ");
    let said = |config: &str| {
        fixture.configure(config);
        fixture.refusal(&["status"], 1)
    };
    assert_snapshot!(said("[hosts]\npath = '/a/b'\n"), @"error[TK1110]: path in [hosts] is invalid: expected a top-level znode, such as /hosts");
    assert_snapshot!(said("[hosts]\npath = '/treekeeper'\n"), @"error[TK1110]: path in [hosts] is invalid: the znode is reserved for treekeeper, ZooKeeper or a lock");
}
