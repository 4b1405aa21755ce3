//! `acl audit`: what anyone may do, judged by ZooKeeper's own rules.

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::Fixture;
use crate::support::other_client::wait;

#[test]
fn audit_reports_open_znodes_exposed_secrets_and_unreadable_znodes() {
    let fixture = Fixture::new();
    let world = |permissions| vec![Acl::new(permissions, "world", "anyone")];
    let read = Permissions::READ;
    let znodes = [
        ("/open", "", world(Permissions::ALL)),
        ("/open/a", "", world(Permissions::ALL)),
        ("/open/a/b", "password=canary", world(Permissions::ALL)),
        ("/open/leaf", "", world(read)),
        ("/safe", "", world(read)),
        ("/safe/child", "", world(read)),
        ("/safe/admin", "", world(read | Permissions::ADMIN)),
        (
            "/safe/network",
            "",
            vec![Acl::new(read | Permissions::WRITE, "ip", "0.0.0.0/0")],
        ),
        (
            "/theirs",
            "password=canary",
            vec![Acl::new(Permissions::ALL, "digest", "solr:canary")],
        ),
    ];
    for (path, data, _) in &znodes {
        fixture.session().create(path, data.as_bytes());
    }
    for (path, _, acl) in &znodes {
        wait(fixture.session().client().set_acl(path, acl, -1)).expect("the ACL can be set");
    }
    let audit = |arguments: &[&str], status| {
        fixture
            .treekeeper
            .run(&[&["acl", "audit"], arguments].concat())
            .expect(status)
            .stdout
    };
    assert_snapshot!(audit(&[], 2), @"
    Warning: ACL enforcement was not checked: the ACLs grant this machine access without credentials.

    Anyone can change these znodes:
      /: write, create-children, set-acl
      /open and 2 below it: write, delete, create-children, set-acl
      /open/leaf: delete
      /safe/admin: write, create-children, set-acl
      /safe/network: write
      /theirs: delete

    Anyone can read the secrets in these znodes:
      /open/a/b

    These znodes could not be read, so their children were not checked:
      /theirs

    Checked 10 znodes: 8 open to changes, 1 with exposed secrets, 1 unreadable.
    ");
    assert_snapshot!(audit(&["/safe/child"], 0), @"Checked 1 znode: 0 open to changes, 0 with exposed secrets, 0 unreadable.");
    assert_snapshot!(audit(&["/open/leaf"], 2), @"
    Anyone can change these znodes:
      /open/leaf: delete

    Checked 1 znode: 1 open to changes, 0 with exposed secrets, 0 unreadable.
    ");
    assert!(!audit(&["--json"], 2).contains("canary"));
    audit(&["/absent"], 1);
}
