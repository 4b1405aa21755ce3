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
