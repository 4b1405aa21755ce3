//! Two nodes give a verdict while documents are indexed, a replica recovers, or a node is frozen.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::json;

use super::Shop;
use super::replicas::has_synonym;
use crate::solr_cloud::SolrNode;
use crate::support::other_client::OtherClient;
use crate::support::server::Server;

const SELECT: &str = r#"<requestHandler name="/select" class="solr.SearchHandler">"#;
const BATCHES_MAX: usize = 20_000;

/// Ends the indexing when it is dropped, also by a panic.
struct Indexing<'a>(&'a AtomicBool);

impl Drop for Indexing<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

fn index(node: &SolrNode, is_running: &AtomicBool) {
    for batch in (0..BATCHES_MAX).take_while(|_| is_running.load(Ordering::Relaxed)) {
        let documents = json!([{"id": format!("d{batch}"), "color_s": "red"}]).to_string();
        // Updates fail while a node is frozen.
        let _ = node.try_ask(
            &format!("products/update?commit=true&openSearcher={}", batch % 2 == 0),
            &documents,
        );
    }
}

fn break_search(shop: &Shop) {
    let sorted = format!("{SELECT}<lst name='invariants'><str name='sort'>idd asc</str></lst>");
    shop.edit("solrconfig.xml", |text| text.replace(SELECT, &sorted));
}

fn revert(shop: &Shop) {
    shop.repository.git(&["revert", "--no-commit", "HEAD"]);
}

fn the_index_decides(shop: &Shop) {
    let define = |name| {
        shop.edit("managed-schema.xml", |text| {
            text.replace(
                "</schema>",
                &format!("<field name='{name}' type='pint'/></schema>"),
            )
        })
    };
    for unused in ["a_s", "b_s", "c_s", "d_s"] {
        define(unused);
        shop.commit_and_sync().expect(0);
    }
    define("color_s");
    let said = shop.commit_and_sync().expect(3).stderr;
    assert!(said.contains("matched *_s). products holds this field"), "{said}");
    revert(shop);
    shop.commit_and_sync().expect(0);
}

/// Publishes the state of the follower, as Solr does for hours while a large index recovers.
fn publish(session: &OtherClient, state: &str) {
    let path = "/collections/products/state.json";
    let mut collection = session.json(path);
    let replicas = collection["products"]["shards"]["shard1"]["replicas"]
        .as_object_mut()
        .unwrap();
    replicas.values_mut().find(|it| it["leader"] != "true").unwrap()["state"] = json!(state);
    session.set(path, collection.to_string().as_bytes());
}

#[test]
fn unresponsive_node_does_not_block_a_verdict_or_a_fix() {
    let connect = Server::shared().chroot();
    let session = OtherClient::connect(&connect);
    let one = SolrNode::start(&connect, "");
    one.open_shop(1);
    let two = SolrNode::start(&connect, "-Dsolr.zookeeper.client.timeout=40000");
    one.ask(
        "admin/collections?action=ADDREPLICA&collection=products&shard=shard1&waitForFinalState=true",
        "",
    );
    let shop = Shop::adopt(&connect, |_| {
        format!("solr.url = {}", json!([two.url(), one.url()]))
    });

    let is_running = AtomicBool::new(true);
    std::thread::scope(|scope| {
        // Killing the frozen node at the end of the scope ends the update that waits for it.
        let two = two;
        let _indexing = Indexing(&is_running);
        scope.spawn(|| index(&one, &is_running));
        the_index_decides(&shop);

        publish(&session, "recovering");
        break_search(&shop);
        let said = shop.commit_and_sync().expect(9).stderr;
        assert!(said.contains("/select now responds with 400"), "{said}");
        assert_eq!(one.hits("sofa"), Some(1));
        publish(&session, "active");
        revert(&shop);
        shop.commit_and_sync().expect(0);

        two.signal("-STOP");
        shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
        shop.commit_and_sync().expect(0);
        assert!(has_synonym(&one, "couch"));
        let node = two.url().replace("http://", "").replace('/', "_");
        let status = shop.treekeeper.run(&["status"]).stdout;
        assert!(status.contains(&node), "{status}");

        shop.treekeeper.configure(&format!("solr.url = '{}'", one.url()));
        break_search(&shop);
        shop.commit_and_sync().expect(9);
        assert_eq!(one.hits("sofa"), Some(1));
    });
}
