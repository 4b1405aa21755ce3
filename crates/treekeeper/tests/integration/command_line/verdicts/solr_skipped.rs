//! A replica that a reload skips is named until it has loaded the files, or is deleted.

use serde_json::{Value, json};
use treekeeper_testkit::waiting::wait;

use crate::support::commands::solr_mock::{BAD, Shop};
use crate::support::foreground::Foreground;

const STATE: &str = "/collections/shop/state.json";

/// Gives `shop` a second replica in this state, or removes it.
fn set_second_replica(shop: &Shop, state: Option<&str>) {
    let mut stored = shop.fixture.session().json(STATE);
    let replicas = &mut stored["shop"]["shards"]["shard1"]["replicas"];
    let second =
        state.map(|state| json!({"core": "shop_2", "node_name": replicas["1"]["node_name"], "state": state}));
    *replicas = Value::from_iter(
        [("1", replicas["1"].take())]
            .into_iter()
            .chain(second.map(|it| ("2", it))),
    );
    shop.fixture.session().set(STATE, stored.to_string().as_bytes());
}

fn is_named(shop: &Shop) -> bool {
    shop.said("status --exit-code", 0).contains("shop_2")
}

fn with_skipped_replica() -> Shop {
    let shop = Shop::new("");
    set_second_replica(&shop, Some("down"));
    let commit = shop.commit("second", "<two/>");
    shop.run("sync").expect(0);

    assert_eq!(shop.verdict(&commit), "passed");
    assert!(is_named(&shop));
    shop.node().loaded.clear();
    shop
}

#[test]
fn sync_reloads_a_skipped_replica_once_it_is_active() {
    let shop = with_skipped_replica();
    shop.run("sync").expect(0);
    assert!(is_named(&shop) && shop.loaded().is_empty());

    set_second_replica(&shop, Some("active"));
    shop.node().outage = Some(503);
    assert!(shop.said("sync", 0).contains("503"));
    assert!(is_named(&shop));

    shop.node().outage = None;
    assert!(shop.said("sync", 0).contains("Reloaded the collection shop."));
    assert!(!is_named(&shop) && shop.loaded() == "<two/>");
}

#[test]
fn daemon_reloads_a_skipped_replica_once_it_is_active() {
    let shop = with_skipped_replica();
    let arguments = ["serve", "--listen", "127.0.0.1:0", "--poll", "1h"];
    let mut daemon = Foreground::start_with_messages(&shop.fixture.treekeeper, &arguments);
    daemon.line_with("treekeeper serves");
    set_second_replica(&shop, Some("active"));

    daemon.line_with("Reloaded the collection shop.");
    wait("the record to end", || !is_named(&shop));
    assert_eq!(shop.loaded(), "<two/>");
}

#[test]
fn skipped_replica_record_is_cleared_on_deletion_but_not_on_corrupt_state() {
    let shop = with_skipped_replica();
    let intact = shop.fixture.session().get(STATE);
    shop.fixture.session().set(STATE, b"damaged");
    shop.run("sync").expect(0);
    assert!(is_named(&shop));

    shop.fixture.session().set(STATE, &intact);
    set_second_replica(&shop, None);
    shop.run("sync").expect(0);
    assert!(!is_named(&shop) && shop.loaded().is_empty());
}

#[test]
fn skipped_replica_allows_rollback_to_its_commit_and_can_be_dropped() {
    let shop = with_skipped_replica();
    shop.commit("bad", BAD);
    assert!(shop.said("sync", 9).contains("Rolled back to <second short>"));

    shop.run("sync --drop-reload").expect(3);
    assert!(!shop.said("status", 0).contains("shop_2"));
}
