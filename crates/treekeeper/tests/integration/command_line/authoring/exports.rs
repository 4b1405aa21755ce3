//! What `export` and `tree` do with znodes that no tree file can hold, and with those that may not be read.

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::Fixture;
use crate::support::other_client::wait;

/// A cluster of other programs: large texts, bytes, lists, nothing at all.
fn foreign() -> Fixture {
    let fixture = Fixture::new();
    let text = "<field name='a'/>\n".repeat(5_000);
    let list = format!("{{\"all\":[{}0]}}", "1,".repeat(20_000));
    for (path, data) in [
        ("/solr", b"".as_slice()),
        ("/solr/schema.xml", text.as_bytes()),
        ("/solr/list", list.as_bytes()),
        ("/solr/bytes", b"\xff\x00\x01"),
        ("/solr/object", b"{}"),
        (
            "/solr/name",
            "{\"big\":36893488147419103232,\"who\":\"Zo\\u00eb\"}".as_bytes(),
        ),
    ] {
        fixture.session().create(path, data);
    }
    fixture
}

#[test]
fn arbitrary_znode_data_round_trips_through_export_and_import() {
    let fixture = foreign();
    let file = fixture.treekeeper.file("all.zk", "");
    let file = file.to_str().expect("UTF-8");
    assert_eq!(fixture.said(&["export", "/solr", "-o", file]), "");
    fixture.treekeeper.run(&["validate", file]).expect(0);
    fixture.session().create("/copy", b"");
    fixture
        .treekeeper
        .run(&["import", "--at", "/copy", file])
        .expect(0);
    for name in ["", "/schema.xml", "/list", "/bytes", "/object", "/name"] {
        let bytes = |root: &str| fixture.session().get(&format!("{root}/solr{name}"));
        assert_eq!(bytes("/copy"), bytes(""), "{name}");
    }
    assert_snapshot!(fixture.printed(&["export", "/solr/name"]), @"
    /name
      big = MILLISECONDS
      who = 'Zoë'
    ");
    assert_snapshot!(fixture.printed(&["export", "/solr/name", "--python2"]), @r"
    /name
      big = 36893488147419103232L
      who = u'Zo\xeb'
    ");
}

#[test]
fn multiline_text_is_exported_as_a_multiline_string() {
    let fixture = Fixture::new();
    let text = "# it's a comment\nserver.port = 8080 \nserver.host = Zoë\n\n/not/a/node = '''\n";
    fixture.session().create("/app", b"{\"n\":1}");
    fixture.session().create("/app/conf", text.as_bytes());
    let exported = fixture.printed(&["export", "/app"]);
    assert_snapshot!(exported, @r"
    /app
      n = 1
      /conf
        string_value = '''\
    # it's a comment
    server.port = 8080\x20
    server.host = Zoë

    /not/a/node = \'\''
    '''
    ");
    let file = fixture.treekeeper.file("app.zk", &exported);
    let file = file.to_str().expect("UTF-8");
    fixture.treekeeper.run(&["fmt", "--check", file]).expect(0);
    fixture.session().create("/copy", b"");
    fixture
        .treekeeper
        .run(&["import", "--at", "/copy", file])
        .expect(0);
    assert_eq!(fixture.session().get("/copy/app/conf"), text.as_bytes());

    let unclosed = "/app\n  conf = '''\\\n  user = me\n  password = canary\n";
    let unclosed = fixture.treekeeper.file("open.zk", unclosed);
    let refused = fixture
        .treekeeper
        .run(&["validate", unclosed.to_str().expect("UTF-8")]);
    assert_snapshot!(fixture.both(&refused.expect(1)), @r"
    error[TK0206]: the string has no closing quote
     --> HOME/open.zk:2:10
      |
    2 |   conf = '''\
      |          ^^^^
      = help: close the string with the same three quotes

    error: found 1 error in the files
    ");
}

#[test]
fn export_omits_and_reports_unrepresentable_znodes() {
    let fixture = foreign();
    fixture.session().create("/solr/..b=c", b"{}");
    fixture.session().create("/solr/x = 1", b"{}");
    fixture.session().create("/solr/x = 1/below", b"{}");
    fixture.session().create("/solr/blank ", b"x");
    fixture.session().create("/solr/odd", br#"{"rate":1e999}"#);
    fixture
        .session()
        .create("/solr/large", "x".repeat(1_045_000).as_bytes());
    let exported = fixture.treekeeper.run(&["export", "/solr"]).expect(1);
    assert_snapshot!(exported.stderr, @"
    warning: /solr/large is omitted: the znode's data is 1045000 bytes; the limit is 1040000
    error[TK1138]: the export is incomplete: 1 znode omitted
    hint: syncing this file would delete the omitted znodes, unless they are listed in `protect` of [delete]
    ");
    let file = fixture.treekeeper.file("rest.zk", &exported.stdout);
    fixture
        .treekeeper
        .run(&["validate", file.to_str().expect("UTF-8")])
        .expect(0);
    let strict = fixture.treekeeper.run(&["export", "/solr", "--strict"]).expect(1);
    assert_eq!(strict.stdout, "");
    assert_snapshot!(strict.stderr.lines().last().expect("the reason"), @"hint: syncing this file would delete the omitted znodes, unless they are listed in `protect` of [delete]");
}

#[test]
fn tree_and_export_continue_past_unreadable_znodes() {
    let fixture = Fixture::new();
    for path in ["/a", "/a/b", "/a/b/c", "/token", "/z"] {
        fixture.session().create(path, b"{\"n\":1}");
    }
    let nobody = [Acl::new(Permissions::ALL, "ip", "10.9.8.7")];
    for path in ["/token", "/a/b"] {
        wait(fixture.session().client().set_acl(path, &nobody, -1)).expect("the ACL can be set");
    }
    let tree = fixture.treekeeper.run(&["tree"]).expect(1);
    assert_snapshot!(fixture.both(&tree), @"
    /a
      n = 1
      /b  (no read permission)
    /token  (no read permission)
    /z
      n = 1
    error[TK1104]: the tree is incomplete: no permission to read 2 znodes
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    let json = fixture.treekeeper.run(&["tree", "--json"]).expect(1);
    assert_eq!(
        json.stdout.matches("\"unread\":true").count(),
        2,
        "{}",
        json.stdout
    );
    let exported = fixture.treekeeper.run(&["export"]).expect(1);
    assert_snapshot!(fixture.both(&exported), @"
    /a
      n = 1
    /z
      n = 1
    warning: /a/b is omitted: the znode's ACL denies read access
    warning: /token is omitted: the znode's ACL denies read access
    error[TK1138]: the export is incomplete: 2 znodes omitted
    hint: syncing this file would delete the omitted znodes, unless they are listed in `protect` of [delete]
    ");
    assert_snapshot!(fixture.treekeeper.run(&["tree", "/token"]).expect(1).stderr, @"
    error[TK1104]: ZooKeeper denies reading /token
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

#[test]
fn import_skips_the_reserved_znodes_of_a_plain_export() {
    let source = Fixture::synced(&[("shop.zk", "/shop\n  workers = 4\n")]);
    let target = Fixture::new();
    let text = source.treekeeper.stdout(&["export", "--all"]);
    let file = target.treekeeper.file("all.zk", &text);
    let file = file.to_str().unwrap();

    let said = target.said(&["import", file]);
    let warning = said.lines().next().unwrap();
    assert!(
        warning.contains("not imported: ") && warning.contains("/hosts, /treekeeper"),
        "{said}"
    );
    assert_eq!(target.tree("/shop"), source.tree("/shop"));
    assert!(target.session().children("/").iter().all(|name| name != "hosts"));
    target.treekeeper.run(&["validate", file]).expect(1);

    // Below another znode, the names are ordinary ones.
    target.said(&["import", file, "--at", "/shop"]);
    assert!(target.tree("/shop/hosts").contains("version"));

    let only = target.treekeeper.file("hosts.zk", "/hosts\n  version = 1\n");
    assert!(
        target
            .refusal(&["import", only.to_str().unwrap()], 1)
            .contains("/hosts is reserved")
    );
}

#[test]
fn export_warns_of_the_acls_that_a_copy_would_lose() {
    let fixture = Fixture::synced(&[("shop.zk", "/shop\n  /signing\n    /old\n  /open\n")]);
    let read_only = [Acl::new(
        Permissions::READ | Permissions::ADMIN,
        "world",
        "anyone",
    )];
    let restrict = |path| wait(fixture.session().client().set_acl(path, &read_only, -1)).unwrap();
    restrict("/shop/signing");
    restrict("/shop/signing/old");
    restrict("/hosts");

    assert_snapshot!(fixture.said(&["export", "/shop"]), @"warning: the ACL of /shop/signing differs from the parent's ACL, which a copy would get instead; `treekeeper export --acl /shop` writes the ACLs as rules");
    for command in [
        "export -q",
        "export /shop/signing",
        "export /shop --layout files copy",
    ] {
        let said = fixture.run(command).expect(0).stderr;
        assert!(
            said.contains("the ACL of /shop/signing differs"),
            "{command}: {said}"
        );
    }
    assert_eq!(fixture.said(&["export", "/shop/open"]), "");
}
