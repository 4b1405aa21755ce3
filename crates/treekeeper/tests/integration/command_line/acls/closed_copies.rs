//! A closed znode stays closed when `init` or `export` copies it to another cluster.

use std::fs;

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::{Fixture, digest};
use crate::support::other_client::wait;

const ADOPTIONS: [&str; 3] = [
    "init --yes",
    "init --add /shop",
    "export --layout files --mount /shop shop",
];

fn cluster(acl_settings: &str) -> Fixture {
    Fixture::builder().logins(acl_settings).build()
}

/// Returns a cluster with a shop, in which `path` and its descendants have these digests alone.
fn shop(path: &str, grants: &[(&str, Permissions)]) -> Fixture {
    let fixture = cluster("mode = 'enforce'\n");
    let znodes = ["/shop", "/shop/open", "/shop/signing", "/shop/signing/old"];
    for znode in znodes {
        fixture.session().create(znode, br#"{"n":1}"#);
    }
    for znode in znodes.iter().filter(|znode| znode.starts_with(path)) {
        close(&fixture, znode, grants);
    }
    fixture
}

fn close(fixture: &Fixture, path: &str, grants: &[(&str, Permissions)]) {
    let entry = |(user, permissions): &(&str, Permissions)| Acl::new(*permissions, "digest", &digest(user));
    let acl: Vec<Acl> = grants.iter().map(entry).collect();
    wait(fixture.keeper().client().set_acl(path, &acl, -1)).unwrap();
}

fn is_readable_by_anyone(fixture: &Fixture, path: &str) -> bool {
    wait(fixture.session().client().get_data(path)).is_ok()
}

/// Runs a command in the clone, commits the result, and returns the repository file.
fn adopt(fixture: &Fixture, command: &str) -> String {
    let clone = fixture.repository.path();
    let words: Vec<&str> = command.split(' ').collect();
    fixture.treekeeper.run_in(&clone, &words).expect(0);
    fixture.commit_work_tree("Adopt");

    let settings = fs::read_to_string(clone.join("treekeeper.toml")).unwrap();
    for user in ["keeper", "solr", "app"] {
        assert!(!settings.contains(&digest(user)), "{settings}");
    }
    settings
}

/// Syncs the repository of `source` to a new cluster.
fn sync_elsewhere(source: &Fixture, status: i32) -> Fixture {
    let target = cluster("");
    let clone = source.repository.path();
    target
        .repository
        .git(&["pull", "--quiet", clone.to_str().unwrap(), "main"]);
    target.commit_work_tree("Copy");
    target.transcript("sync", status);
    target
}

#[test]
fn adopted_znode_reaches_another_cluster_closed() {
    for command in ADOPTIONS {
        let grants = [("keeper", Permissions::ALL), ("solr", Permissions::READ)];
        let source = shop("/shop/signing", &grants);
        adopt(&source, command);
        source.transcript("sync", 0);
        assert_eq!(source.acl("/shop/signing"), "keeper:cdrwa solr:r v1");

        let target = sync_elsewhere(&source, 0);
        assert_eq!(target.acl("/shop/signing/old"), "keeper:cdrwa solr:r v0");
        assert!(!is_readable_by_anyone(&target, "/shop/signing"));
        assert!(is_readable_by_anyone(&target, "/shop/open"));
    }
}

#[test]
fn undefined_principal_refuses_only_the_other_cluster() {
    // Without ADMIN, the server masks the digests.
    for own in [Permissions::ALL, Permissions::READ] {
        for command in ADOPTIONS {
            let source = shop("/shop/signing", &[("keeper", own), ("app", Permissions::ALL)]);
            let before = source.acl("/shop/signing");
            adopt(&source, command);
            source.transcript("sync", 0);
            source.transcript("diff --exit-code", 0);
            assert_eq!(source.acl("/shop/signing"), before);

            assert!(!sync_elsewhere(&source, 3).keeper().exists("/shop/signing"));
        }
    }
}

#[test]
fn subtree_below_a_closed_parent_gets_a_rule() {
    let source = shop("/shop", &[("keeper", Permissions::ALL)]);
    adopt(&source, "init --add /shop/signing");
    let target = sync_elsewhere(&source, 0);
    assert_eq!(target.acl("/shop/signing"), "keeper:cdrwa v0");
}

#[test]
fn rule_names_no_configured_principal_that_has_another_identity() {
    let source = shop(
        "/shop/signing",
        &[("keeper", Permissions::ALL), ("app", Permissions::READ)],
    );
    source.configure_login("keeper", "mode = 'enforce'\nprincipals.app = 'ip:127.0.0.1'\n");
    let settings = adopt(&source, "init --yes");
    assert_snapshot!(settings[settings.find("# These rules").unwrap()..], @r#"
    # These rules keep the ACLs that the znodes had.
    [[acl.rule]]
    paths = ["/shop/signing/**"]
    grant = { digest-app-1 = "r", self = "cdrwa" }

    # A sync that sets one of these ACLs needs its principals in the machine configuration:
    # [acl.principals]
    # digest-app-1 = { file = "/etc/treekeeper/digest-app-1.acl" }  # contains "digest:app:HASH"
    "#);
    source.transcript("sync", 0);
    assert_eq!(source.acl("/shop/signing"), "app:r keeper:cdrwa v1");
}

#[test]
fn repeated_export_adds_only_the_rules_that_are_missing() {
    let source = shop("/nothing", &[]);
    let export_again = || {
        fs::remove_dir_all(source.repository.path().join("shop")).unwrap();
        adopt(&source, ADOPTIONS[2])
    };
    assert!(!adopt(&source, ADOPTIONS[2]).contains("[[acl.rule]]"));
    close(&source, "/shop/open", &[("keeper", Permissions::ALL)]);
    let settings = export_again();
    assert!(settings.contains("/shop/open/**"), "{settings}");
    assert_eq!(export_again(), settings);
}

#[test]
fn closed_znode_that_no_glob_can_name_stays_out_of_git() {
    let source = shop("/nothing", &[]);
    source.session().create("/shop/key*", b"{}");
    close(&source, "/shop/key*", &[("keeper", Permissions::ALL)]);
    let clone = source.repository.path();
    let words: Vec<&str> = ADOPTIONS[2].split(' ').collect();
    let said = source.treekeeper.run_in(&clone, &words).expect(1).stderr;
    assert!(said.contains("can keep the ACL of /shop/key*"), "{said}");
    assert!(!clone.join("shop").exists());

    adopt(&source, "init --yes");
    assert_eq!(
        sync_elsewhere(&source, 0).keeper().children("/shop"),
        ["open", "signing"]
    );
}

#[test]
fn rule_written_by_init_preserves_an_acl_through_a_rollback() {
    let fixture = shop("/nothing", &[]);
    fixture.open("/shop/open", Permissions::READ);
    let settings = adopt(&fixture, "init --yes");
    fixture.transcript("sync", 0);
    fixture.commit_with_settings("empty", "/shop\n", &settings);
    fixture.transcript("sync", 0);
    fixture.transcript("rollback 1", 0);
    assert_eq!(fixture.acl("/shop/open"), "anyone:r keeper:cdrwa v0");
}

/// Imports a text, and returns the output.
fn import(target: &Fixture, text: &str, options: &str, status: i32) -> String {
    let file = target.treekeeper.file("copy.zk", text);
    target.transcript(format!("import {} {options}", file.display()).trim_end(), status)
}

/// Returns the export of a shop whose `/shop/signing` is closed.
fn exported_shop() -> String {
    shop("/shop/signing", &[("keeper", Permissions::ALL)]).printed(&["export", "/shop"])
}

#[test]
fn export_marks_the_closed_znodes_that_their_parents_do_not_explain() {
    let source = shop("/shop/signing", &[("keeper", Permissions::ALL)]);
    source.keeper().create("/shop/signing/narrow", b"{}");
    close(&source, "/shop/signing/narrow", &[("keeper", Permissions::READ)]);
    assert_snapshot!(source.transcript("export /shop", 0), @r"
    /shop
      n = 1
      /open
        n = 1
      # closed: not everyone can read this znode
      /signing
        n = 1
        # closed: not everyone can read this znode
        /narrow
        /old
          n = 1
    warning: not everyone can read /shop/signing, /shop/signing/narrow; an import keeps the data closed, but a sync needs the rules that `treekeeper export --acl /shop` writes
    ");
}

#[test]
fn import_closes_marked_znodes_to_its_own_identity() {
    for own in [Permissions::ALL, Permissions::READ] {
        let source = shop("/shop/signing", &[("keeper", own), ("app", Permissions::ALL)]);
        for (export, copy) in [
            ("export", "/at/shop/signing/old"),
            ("export /shop --python2", "/at/shop/signing/old"),
            ("export / --name all", "/at/all/shop/signing/old"),
            ("export /shop/signing --name keys", "/at/keys/old"),
            ("export /shop/signing/old", "/at/old"),
        ] {
            let target = cluster("");
            target.session().create("/at", b"");
            import(&target, &source.run(export).expect(0).stdout, "--at /at", 0);
            assert_eq!(target.acl(copy), "keeper:cdrwa v0", "{export}");
            assert!(!is_readable_by_anyone(&target, copy), "{export}");
        }
    }
}

#[test]
fn import_closes_marked_znodes_despite_an_open_default_acl() {
    let target = cluster("");
    let login = target.repository.place("keeper");
    target.configure(&format!(
        "[auth]\nacl = 'open'\ndigest = {{ file = {login:?} }}\n"
    ));
    import(&target, &exported_shop(), "", 0);
    let readable =
        ["/shop/open", "/shop/signing", "/shop/signing/old"].map(|it| is_readable_by_anyone(&target, it));
    assert_eq!(readable, [true, false, false]);
}

#[test]
fn import_below_a_closed_parent_inherits_its_acl_unless_that_is_masked() {
    let fixture = shop("/shop/signing", &[("keeper", Permissions::ALL)]);
    let text = fixture.printed(&["export", "/shop/signing"]);
    for (parent, own) in [
        ("/admin", Permissions::ALL),
        ("/masked", Permissions::READ | Permissions::CREATE),
    ] {
        fixture.session().create(parent, b"");
        close(&fixture, parent, &[("keeper", own), ("app", Permissions::READ)]);
    }

    import(&fixture, &text, "--at /admin", 0);
    assert_eq!(fixture.acl("/admin/signing/old"), "app:r keeper:cdrwa v0");
    import(&fixture, &text, "--at /masked", 3);
    assert!(!fixture.keeper().exists("/masked/signing"));
}

#[test]
fn import_without_an_identity_is_refused() {
    let target = Fixture::new();
    assert_snapshot!(import(&target, &exported_shop(), "", 3), @r"
    refused[TK1024]: the file marks /shop/signing as closed, but anyone could read the new znode (and 1 more of the same kind)
    hint: give treekeeper an identity in [auth] of the machine configuration; if anyone may read the data, delete the `# closed` comment instead
    ");
    assert!(!target.session().exists("/shop"));
}

#[test]
fn import_writes_marked_data_only_to_closed_znodes() {
    let text = exported_shop().replace("n = 1", "n = 2");
    let target = shop("/nothing", &[]);
    assert_snapshot!(import(&target, &text, "", 3), @r"
    refused[TK1024]: the file marks /shop/signing as closed, but anyone can read the existing znode (and 1 more of the same kind)
    hint: restrict the znode with `zkCli.sh setAcl`; if anyone may read the data, delete the `# closed` comment instead
    ");
    assert_eq!(target.session().text("/shop/signing"), r#"{"n":1}"#);

    close(&target, "/shop/signing", &[("keeper", Permissions::ALL)]);
    assert!(import(&target, &text, "", 3).contains("/shop/signing/old"));
    close(&target, "/shop/signing/old", &[("keeper", Permissions::ALL)]);
    import(&target, &text, "", 0);
    assert_eq!(target.keeper().text("/shop/signing"), r#"{"n":2}"#);
}

#[test]
fn captured_znode_reaches_another_cluster_closed() {
    let source = shop("/nothing", &[]);
    adopt(&source, ADOPTIONS[1]);
    source.transcript("sync", 0);
    for znode in ["/shop/open/new", "/shop/new", "/shop/new/below"] {
        source.session().create(znode, br#"{"n":2}"#);
    }
    for znode in ["/shop/new", "/shop/new/below"] {
        close(
            &source,
            znode,
            &[("keeper", Permissions::ALL), ("solr", Permissions::READ)],
        );
    }

    let settings = adopt(&source, "capture");
    assert_eq!(settings.matches("[[acl.rule]]").count(), 1, "{settings}");
    assert_eq!(adopt(&source, "capture"), settings);
    source.transcript("sync", 0);

    let target = sync_elsewhere(&source, 0);
    assert_eq!(target.acl("/shop/new/below"), "keeper:cdrwa solr:r v0");
    assert!(!is_readable_by_anyone(&target, "/shop/new"));
    assert!(is_readable_by_anyone(&target, "/shop/open/new"));
}

#[test]
fn captured_znode_gets_no_reader_from_a_parent_or_a_rule() {
    let own = [("keeper", Permissions::ALL)];
    let source = shop("/shop/signing", &[own[0], ("solr", Permissions::READ)]);
    adopt(&source, ADOPTIONS[1]);
    source.transcript("sync", 0);
    close(&source, "/shop/open", &own);
    for znode in ["/shop/open/new", "/shop/signing/new", "/shop/any*"] {
        source.keeper().create(znode, br#"{"n":2}"#);
        close(&source, znode, &own);
    }

    let said = source
        .treekeeper
        .run_in(&source.repository.path(), &["capture"])
        .expect(1);
    assert!(said.stderr.contains("no ACL rule can name it"), "{}", said.stderr);
    source.commit_work_tree("Capture");
    let target = sync_elsewhere(&source, 0);
    assert_eq!(target.acl("/shop/open/new"), "keeper:cdrwa v0");
    assert_eq!(target.acl("/shop/signing/new"), "keeper:cdrwa v0");
    assert!(!target.keeper().exists("/shop/any*"));
}
