//! What a plan may take away without an allowance.

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::Fixture;
use crate::support::other_client::wait;

#[test]
fn first_sync_requires_take_over_to_delete_existing_znodes() {
    let fixture = Fixture::new();
    fixture.session().create("/kafka", b"");
    fixture.session().create("/kafka/brokers", b"{\"x\": 1}");
    fixture.commit("ours", &[("a.zk", "/kafka\n  /topics\n")]);
    assert_snapshot!(fixture.first_refusal(&["sync"], 3), @"
    INFO VCS Version: <ours>
    INFO ZK Version: initial
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1015]: /kafka was never synced by treekeeper and contains 1 znode that is not in git
      /kafka/brokers
    hint: to keep znodes, add them to git or list them in `protect` under [delete]
    hint: or deploy <ours short>, which deletes the data that is not in git: `treekeeper sync --revision <ours short> --take-over /kafka`
    ");
    assert_snapshot!(fixture.first_refusal(&["sync", "--take-over", "/"], 64), @r#"
    error: invalid value '/' for '--take-over </ROOT>': "/" is neither a top-level znode, such as /kafka, nor a mount

    For more information, try '--help'.
    "#);
    fixture
        .treekeeper
        .run(&["sync", "--take-over", "/kafka"])
        .expect(0);
    assert_eq!(fixture.session().children("/kafka"), ["topics"]);
}

#[test]
fn delete_limit_applies_to_each_root_separately() {
    let fixture = Fixture::new();
    let children = |root: &str, count: usize| {
        let names = (0..count).map(|number| format!("  /n{number}\n"));
        format!("/{root}\n{}", names.collect::<String>())
    };
    fixture.commit(
        "both",
        &[("a.zk", &(children("big", 300) + &children("small", 30)))],
    );
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.commit(
        "less",
        &[("a.zk", &(children("big", 299) + &children("small", 2)))],
    );
    assert_snapshot!(fixture.refusal(&["sync"], 3), @"
    INFO VCS Version: <less>
    INFO ZK Version: <both>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1007]: the plan deletes 91% of /small (28 of 31 znodes); the limit is 30%
      /small: 28 of 31 znodes (91%)
      /big: 1 of 301 znodes (1%)
    hint: review the deletions; `--dry-run` shows the whole plan
    hint: or deploy <less short>, which allows the deletions once: `treekeeper sync --revision <less short> --allow-delete 29`
    ");
    fixture
        .treekeeper
        .run(&["sync", "--allow-delete", "29"])
        .expect(0);
}

/// What an application keeps is gone from the files on purpose: pruning must not take it away from under the running
/// application.
#[test]
fn pruning_spares_roots_with_ephemeral_znodes() {
    let fixture = Fixture::synced(&[
        ("a.zk", "/a\n"),
        ("jobs.zk", "/jobs\n  /one\n"),
        ("kafka.zk", "/kafka\n  /topics\n    /orders\n"),
    ]);
    fixture.session().create_ephemeral("/kafka/broker", b"");
    fixture.commit("rest", &[("a.zk", "/a\n")]);
    assert_snapshot!(fixture.said(&["sync", "--prune-roots"]), @r#"
    INFO VCS Version: <rest>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    - /jobs
    - /jobs/one
    note: /kafka is no longer in the files, but is kept: it contains an application's ephemeral znodes; to keep it for good, add it to `ignore` in [ownership]
    Synced to <rest short>: 0 created, 0 changed, 2 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.session().children("/kafka"), ["broker", "topics"]);
    assert!(fixture.session().try_get("/jobs").is_none());
    fixture.configure("[delete]\nprotect = ['/kafka/**']\n");
    assert_snapshot!(fixture.printed(&["plan"]), @"Nothing to change: 1 znode is in sync.");
}

/// A service's secrets were in git once, and only the service may read them now.
#[test]
fn unreadable_znodes_outside_git_do_not_block_a_sync_if_protected() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  /b\n"), ("vault.zk", "/vault\n  /key\n")]);
    fixture.overwrite_drift();
    let nobody = [Acl::new(Permissions::ALL, "ip", "10.9.8.7")];
    for path in ["/vault", "/a/private", "/a/secret"] {
        if path != "/vault" {
            fixture.session().create(path, b"x");
        }
        wait(fixture.session().client().set_acl(path, &nobody, -1)).expect("the ACL can be set");
    }
    fixture.commit("rest", &[("a.zk", "/a\n  /b\n    n = 1\n")]);
    let refused = fixture.treekeeper.run(&["sync"]).expect(1);
    assert_snapshot!(fixture.both(&refused), @"
    INFO VCS Version: <rest>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    error[TK1104]: ZooKeeper denies reading /a/private, /a/secret
    hint: grant read permission to treekeeper's identity, or add the znode to `ignore` in [ownership] if git does not manage it
    ");
    fixture.configure("[delete]\nprotect = ['/a/private', '/a/secret']\n");
    fixture.overwrite_drift();
    assert_snapshot!(fixture.said(&["sync", "--prune-roots"]), @r#"
    INFO VCS Version: <rest>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    note: every sync of this cluster now needs these safeguards: /a/private in delete.protect, /a/secret in delete.protect
    ~ /a/b
    note: /a/private is kept: it is protected, and no tree file defined it
    note: /a/secret is kept: it is protected, and no tree file defined it
    note: /vault is no longer in the files, but is kept: its ACL denies read access; to keep it for good, add it to `ignore` in [ownership]
    Synced to <rest short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    let refused = fixture.treekeeper.run(&["set", "/a/private", "n=1"]).expect(1);
    assert_snapshot!(fixture.both(&refused), @"
    error[TK1104]: ZooKeeper denies reading /a/private
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

#[test]
fn set_refuses_to_add_a_property_to_a_text_znode() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.session().create("/app", b"<threads>2</threads>");
    assert_snapshot!(fixture.refusal(&["set", "/app", "n=1"], 1), @"
    error[TK1137]: /app contains text, not properties
    hint: replace the text with `string_value='...'`, or import a tree file that defines the properties
    ");
    fixture.said(&["set", "/app", "string_value='<threads>3</threads>'"]);
    assert_eq!(fixture.session().get("/app"), b"<threads>3</threads>");
}

/// No `.zk` file says what `/other` is: it belongs to somebody else, and an overlay only adds to it.
#[test]
fn overlay_preserves_existing_properties_of_unmanaged_znodes() {
    let fixture = Fixture::new();
    fixture.session().create("/other", b"{\"x\":9,\"y\":2}");
    fixture.session().create("/other/below", b"{\"z\":3}");
    fixture.commit(
        "first",
        &[
            ("a.zk", "/a\n"),
            ("o.zkx", "/other\n  x = 1\n  /below\n    w = 4\n"),
        ],
    );
    fixture.said(&["sync"]);
    assert_eq!(fixture.session().text("/other"), r#"{"x":1,"y":2}"#);
    assert_eq!(fixture.session().text("/other/below"), r#"{"w":4,"z":3}"#);
    fixture.printed(&["diff", "--exit-code"]);
    fixture.said(&["sync", "--adopt", "--overlay", "replace", "--take-over", "/other"]);
    assert_eq!(fixture.session().text("/other"), r#"{"x":1}"#);
}
