//! `status`: what it says of hosts, the lock, and an empty or damaged cluster.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::locks::{OtherClientLock, Style};

const GOOD: &str = "/a\n  n = 1\n";

#[test]
fn status_shows_hosts_and_their_errors() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let id = fixture.session().json("/hosts")["version"]
        .as_str()
        .unwrap()
        .to_owned();
    fixture
        .session()
        .create("/hosts/web-1", format!("{{\"version\":\"{id}\"}}").as_bytes());
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    Converged: 1 of 1 hosts at <first short>.
    state     ok
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    fixture.session().create(
        "/hosts/web-2",
        br#"{"version":"old","error":"no space\u001b[31m"}"#,
    );
    fixture.session().create("/hosts/web-3", b"{}");
    fixture
        .session()
        .create("/hosts/web-4", br#"{"version =>":"/hosts/web-1"}"#);
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    The deployed commit failed and is still live.
    state     failed
    failed    the deployment of <first short> "Edit"
    cause     the deploy failed on web-2: no space\u{1b}[31m; 2 hosts succeeded
    next      preview the rollback to the previous deployment: `treekeeper rollback 1 --dry-run --force=hosts`
    next      push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    lock      /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE  since TIME  session 0xSESSION  0
    host      web-1  <first short>
    host      web-2  old  behind  error
    host      web-3  no version  behind
    host      web-4  <first short>
    "#);
    let json = fixture.printed(&["status", "--json"]);
    let (json, zxid) = json.rsplit_once("\"zxid\": ").unwrap();
    assert!(zxid.starts_with(|digit: char| digit.is_ascii_digit()), "{zxid}");
    assert_snapshot!(format!("{json}\"zxid\": ZXID\n}}"), @r#"
    {
      "ahead": {
        "asked_ms": MILLISECONDS,
        "commits": 0,
        "target": "<first>"
      },
      "behind": 0,
      "blockers": [],
      "branch": "main",
      "busy": null,
      "codes": [],
      "commit": "<first>",
      "contested": [],
      "convergence": {
        "behind": [
          "web-2",
          "web-3"
        ],
        "converged": 2,
        "failure": {
          "blame": "commit",
          "commit": "<first>",
          "error": "no space\\u{1b}[31m",
          "hosts": [
            "web-2"
          ],
          "succeeded": 2
        },
        "holding": [],
        "is_of_deployed_commit": true,
        "missing": [],
        "state": "failed",
        "unknown": null,
        "vanished": []
      },
      "daemon": "none",
      "denied": [],
      "drift": {
        "changed": 0,
        "extra": 0,
        "missing": 0
      },
      "files": null,
      "git_stale_since": null,
      "health": {
        "message": "the deploy of <first short> failed on web-2; 2 hosts succeeded",
        "reason": "failed",
        "status": "degraded"
      },
      "held_back": [],
      "holder": {
        "created_ms": MILLISECONDS,
        "data": "0",
        "ephemeral": true,
        "lock": "zktools",
        "node": "/ZktoolsLocks/,hosts/HEX-lock--SEQUENCE",
        "session": "0xSESSION"
      },
      "holds": [],
      "hosts": [
        {
          "behind": false,
          "error": null,
          "name": "web-1",
          "state": "converged",
          "version": "<first>"
        },
        {
          "behind": true,
          "error": "no space\\u{1b}[31m",
          "name": "web-2",
          "state": "failed",
          "version": "old"
        },
        {
          "behind": true,
          "error": null,
          "name": "web-3",
          "state": "behind",
          "version": null
        },
        {
          "behind": false,
          "error": null,
          "name": "web-4",
          "state": "converged",
          "version": "<first>"
        }
      ],
      "is_leader": null,
      "leader": null,
      "missing": [],
      "next_steps": [
        {
          "action": "rollback",
          "arguments": [
            "rollback",
            "1",
            "--dry-run",
            "--force=hosts"
          ],
          "command": "treekeeper rollback 1 --dry-run --force=hosts",
          "commit": null,
          "kind": "inspect",
          "role": "viewer",
          "text": "preview the rollback to the previous deployment"
        },
        {
          "action": "status",
          "arguments": [
            "status",
            "--fetch"
          ],
          "command": "treekeeper status --fetch",
          "commit": null,
          "kind": "decide",
          "role": "viewer",
          "text": "push a fix or a revert, then see how to deploy the new commit"
        }
      ],
      "observed": {
        "cluster": "TIME",
        "drift": "TIME",
        "git": "TIME"
      },
      "observed_at": "TIME",
      "orphans": [],
      "outcome": "ok",
      "pauses": [],
      "problems": [],
      "rollout": null,
      "schema": 3,
      "sentence": "The deployed commit failed and is still live: the deploy failed on web-2: no space\\u{1b}[31m; 2 hosts succeeded.",
      "state": "failed",
      "stopped": false,
      "sync": {
        "message": "",
        "reason": null,
        "status": "synced"
      },
      "target": "<first>",
      "times": {
        "converged": null,
        "deployed": "TIME",
        "seen": "TIME"
      },
      "version": "<first>",
      "waiters": [],
      "zxid": ZXID
    }
    "#);
}

#[test]
fn status_handles_empty_and_corrupt_clusters() {
    let fixture = Fixture::new();
    assert_snapshot!(fixture.printed(&["status"]), @"
    Never synced: /hosts does not exist.
    state     pending
    next      preview the next sync: `treekeeper plan`
    ");
    assert_snapshot!(fixture.printed(&["status", "--json"]), @r#"
    {
      "ahead": null,
      "behind": null,
      "blockers": [],
      "busy": null,
      "codes": [],
      "commit": null,
      "contested": [],
      "convergence": {
        "behind": [],
        "converged": 0,
        "failure": null,
        "holding": [],
        "is_of_deployed_commit": false,
        "missing": [],
        "state": "held",
        "unknown": null,
        "vanished": []
      },
      "daemon": "none",
      "denied": [],
      "drift": null,
      "files": null,
      "git_stale_since": null,
      "health": {
        "message": "no commit is deployed",
        "reason": "never-synced",
        "status": "unknown"
      },
      "held_back": [],
      "holder": null,
      "holds": [],
      "hosts": [],
      "is_leader": null,
      "leader": null,
      "missing": [],
      "next_steps": [
        {
          "action": "plan",
          "arguments": [
            "plan"
          ],
          "command": "treekeeper plan",
          "commit": null,
          "kind": "inspect",
          "role": "viewer",
          "text": "preview the next sync"
        }
      ],
      "observed": {
        "cluster": "TIME",
        "drift": null,
        "git": null
      },
      "observed_at": "TIME",
      "orphans": null,
      "outcome": "ok",
      "pauses": [],
      "problems": [],
      "rollout": null,
      "schema": 3,
      "sentence": "Never synced: /hosts does not exist.",
      "state": "pending",
      "stopped": false,
      "sync": {
        "message": "no commit is deployed",
        "reason": "pending",
        "status": "out-of-sync"
      },
      "target": null,
      "times": {
        "converged": null,
        "deployed": null,
        "seen": null
      },
      "version": "initial",
      "waiters": [],
      "zxid": null
    }
    "#);
    fixture.session().create("/hosts", b"raw");
    assert_snapshot!(fixture.printed(&["status"]), @"
    Broken: /hosts holds data that is not a JSON object.
    state     unknown
    next      repair the znodes that cannot be read: `treekeeper doctor`
    more      1 other step; -v shows all
    problem   the cluster's state cannot be read
    ");
    fixture.session().set("/hosts", br#"{"version":0}"#);
    assert_snapshot!(fixture.printed(&["status"]), @"
    At version 0.
    state     pending
    next      preview the next sync: `treekeeper plan`
    ");
}
