//! A schema that breaks an index owes a reindex, until Solr shows that the old documents are gone.

use insta::assert_snapshot;
use serde_json::json;
use treekeeper_testkit::repository::text_of;
use treekeeper_testkit::waiting::wait;

use super::solr_schema::{commit_schema, indexed, requests};
use crate::support::commands::solr_mock::Shop;
use crate::support::requests::request;

/// Returns a Solr whose three documents have an integer where the schema has a float, and that commit.
fn owing() -> (Shop, String) {
    let shop = indexed();
    let commit = commit_schema(&shop, "Float", "");
    shop.run("sync --allow-reindex shop").expect(0);
    (shop, commit)
}

/// Returns the row of the reindex in the status; it is empty if none is owed.
fn row(shop: &Shop) -> String {
    let status = shop.said("status", 0);
    let row = status.lines().find_map(|line| line.strip_prefix("reindex"));
    row.unwrap_or_default().trim().to_owned()
}

#[test]
fn reindex_is_owed_until_no_old_document_is_left() {
    let (shop, _) = owing();
    assert_snapshot!(shop.said("status --exit-code", 2), @r#"
    A reindex is owed for shop.
    state     reindex
    reindex   shop: 3 of 3 documents predate <next short> "Edit" (last counted 0s ago)
    next      count the old documents again, and see how to reindex them, with a sync of <next short> "Edit": `treekeeper sync --revision <next short>`
    deployed  <next short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    assert_snapshot!(shop.said("collections", 0), @r"
    COLLECTION  STATE       CONFIGSET  SHARDS  ACTIVE  ALIASES  REINDEX
    logs        undeclared  logs       1       1/1
    shop        undeclared  shop       1       1/1              3 of 3 old
    ");

    shop.node().documents = vec![20, 40, 50];
    commit_schema(&shop, "Float", "<later/>");
    assert!(
        shop.said("sync", 0)
            .contains("a reindex is owed for shop: 1 of 3")
    );

    shop.node().documents = vec![40, 50, 60];
    shop.node().outage = Some(503);
    shop.run("sync").expect(0);
    assert!(row(&shop).contains("1 of 3") && row(&shop).contains("the progress is unknown"));

    shop.node().outage = None;
    shop.node().requests.clear();
    assert!(shop.said("sync", 0).contains("Reloaded the collection shop"));
    assert_eq!(requests(&shop, "action=RELOAD"), 1);
    shop.run("status --exit-code").expect(0);
}

#[test]
fn count_lists_the_segments_and_reads_no_documents() {
    let (shop, _) = owing();
    shop.node().requests.clear();
    shop.run("sync").expect(0);
    assert_eq!((requests(&shop, "GET"), requests(&shop, "rows=0")), (3, 2));
}

#[test]
fn restored_backup_in_the_form_of_the_schema_owes_nothing() {
    let shop = indexed();
    commit_schema(&shop, "Long", "");
    shop.run("sync --allow-reindex shop").expect(0);
    assert!(row(&shop).contains("3 of 3"));

    // The documents of a backup keep their old versions.
    shop.node().fields.insert("price", "------------:1:1:8");
    shop.run("sync").expect(0);
    assert_eq!(row(&shop), "");
}

#[test]
fn segments_in_the_old_form_keep_the_reindex_owed() {
    let shop = indexed();
    commit_schema(&shop, "Long", "");
    shop.run("sync --allow-reindex shop").expect(0);
    shop.node().documents = vec![40];
    shop.run("sync").expect(0);
    assert!(row(&shop).contains("segments still hold a field in its old form"));

    shop.node().fields.insert("price", "------------:1:1:8");
    shop.run("sync").expect(0);
    assert_eq!(row(&shop), "");
}

#[test]
fn rollback_owes_a_reindex_only_for_documents_of_the_undone_schema() {
    for (documents, is_synced, expected) in [
        (vec![10, 20, 30], false, ""),
        (
            vec![10, 20, 40],
            false,
            "shop: 1 of 3 documents predate the rollback to",
        ),
        (
            vec![40, 50],
            true,
            "shop: 2 of 2 documents predate the rollback to",
        ),
    ] {
        let (shop, _) = owing();
        shop.node().documents = documents;
        if is_synced {
            shop.run("sync").expect(0);
        }
        shop.run("rollback 1").expect(0);
        assert_eq!(row(&shop).split(" <").next().unwrap(), expected);
    }
}

#[test]
fn refused_schema_owes_no_reindex() {
    let shop = indexed();
    commit_schema(&shop, "Float", "<x class='SerchHandler'/>");
    shop.run("sync --allow-reindex shop").expect(9);
    assert_eq!(row(&shop), "");
}

#[test]
fn reindex_survives_an_outage_during_the_write() {
    let shop = indexed();
    shop.node().outage = Some(503);
    commit_schema(&shop, "Float", "");
    shop.run("sync --allow-reindex shop").expect(8);
    shop.node().outage = None;
    shop.run("sync").expect(0);
    assert!(row(&shop).starts_with("shop: 3 of 3"));
}

#[test]
fn reindex_ends_with_its_collection_or_is_given_up() {
    let (shop, _) = owing();
    assert!(
        shop.said("sync --drop-reload", 0)
            .contains("Dropped the reindex of shop.")
    );
    shop.run("status --exit-code").expect(0);

    let (shop, _) = owing();
    for path in ["/collections/shop/state.json", "/collections/shop"] {
        shop.fixture.session().delete(path);
    }
    shop.run("sync").expect(0);
    shop.run("status --exit-code").expect(0);
}

#[test]
fn failed_check_delays_the_verdict_until_the_collection_is_full_again() {
    let shop = indexed();
    let healthy = shop.fixture.treekeeper.file("healthy", "");
    let events = shop.fixture.treekeeper.file("events", "");
    shop.configure(&format!(
        "[health]\nrun = ['test', '-e', {healthy:?}]\nevery = '100ms'\nperiod = '0s'\nfailures = 2\n\
         on_failure = 'rollback'\n[[notify]]\ncommand = ['sh', '-c', 'cat >> {}']\n",
        events.display()
    ));
    shop.run("sync").expect(0);
    std::fs::remove_file(healthy).unwrap();
    let commit = commit_schema(&shop, "Float", "");
    shop.run("sync --allow-reindex shop --no-wait").expect(0);

    let (_daemon, address) = shop.serve(&[]);
    let get = |path: &str| request(&address, &format!("GET {path} HTTP/1.1\r\nHost: localhost"), "").1;
    let failed_checks = || {
        let ledger = shop.fixture.session().json("/treekeeper/promotion");
        let verdict = ledger["verdicts"].as_array().unwrap().last().unwrap().clone();
        assert_eq!(verdict["state"], "watching");
        verdict["checks"][0]["count"].as_u64().unwrap_or(0)
    };
    wait("the start", || text_of(&events).contains("reindex-owed"));
    wait("failed checks", || failed_checks() > 4);
    assert!(get("/").contains("<progress value=\"0\" max=\"3\""));
    assert!(get("/metrics").contains("treekeeper_reindex_old_documents{collection=\"shop\"} 3"));

    shop.node().documents.clear();
    wait("the end", || text_of(&events).contains("reindex-ended"));
    let before = failed_checks();
    wait("more failed checks", || failed_checks() > before + 4);
    assert!(get("/metrics").contains("treekeeper_reindexes_owed 0"));
    assert!(
        shop.said("status", 0)
            .contains("index all documents of shop again")
    );

    shop.node().documents = vec![40, 50, 60];
    wait("the verdict", || shop.verdict(&commit) == json!("failed"));
}

#[test]
fn collection_without_the_field_owes_nothing() {
    let shop = indexed();
    shop.node().fields.clear();
    commit_schema(&shop, "Float", "");
    assert!(!shop.said("sync", 0).contains("owed"));
    assert_eq!(requests(&shop, "action=RELOAD"), 1);
    shop.run("status --exit-code").expect(0);
}
