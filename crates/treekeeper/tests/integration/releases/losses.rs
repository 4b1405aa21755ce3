//! Today's program honors what releases store since 0.11.0: recorded safeguards, remembered ACLs and owed reindexes.

use treekeeper_zookeeper::{Acl, Permissions};

use super::stored::{Cluster, FIRST};
use crate::support::other_client::wait;
use crate::support::releases::Release;

#[test]
fn recorded_safeguard_refuses_a_machine_that_lacks_it() {
    for release in Release::with_recorded_safeguards() {
        let cluster = Cluster::restore(&release, "failed.json");
        cluster.repository.git(&["read-tree", FIRST]);
        cluster.repository.commit_index("Revert");

        let refusal = cluster.treekeeper.run(&["sync"]).expect(3).stderr;
        assert!(
            refusal.contains("[health]") && refusal.contains("ops@"),
            "{refusal}"
        );
    }
}

#[test]
fn rollback_restores_a_remembered_acl() {
    for release in Release::with_recorded_safeguards() {
        let cluster = Cluster::restore(&release, "deleted-acl.json");
        cluster.json(0, &["rollback", FIRST]);

        let (acl, _) = wait(cluster.session.client().get_acl("/shop/cache")).unwrap();
        let read_write_admin = Permissions(0b10011);
        assert_eq!(acl, [Acl::anyone(read_write_admin)]);
    }
}

#[test]
fn owed_reindex_is_still_reported() {
    for release in Release::with_recorded_safeguards() {
        let cluster = Cluster::restore_with(&release, "reindex.json", "repository-reindex.txt");
        let reindex = &cluster.json(0, &["status"])["after_sync"]["reindexes"][0];
        assert_eq!(reindex["collection"], "shop");
        assert_eq!(reindex["commit"], cluster.repository.git(&["rev-parse", "main"]));
    }
}
