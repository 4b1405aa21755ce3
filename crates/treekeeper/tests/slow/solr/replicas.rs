//! Two nodes, each of whose replicas loads a commit or is named.

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use super::Shop;
use crate::parts::serve;
use crate::solr_cloud::{SOLR_9, SOLR_10, SolrNode};
use crate::support::other_client::OtherClient;
use crate::support::server::Server;

/// Returns whether the node's own core takes a word as a synonym of "sofa".
pub fn has_synonym(node: &SolrNode, word: &str) -> bool {
    let status = node.ask("admin/cores?action=STATUS", "");
    let core = status["status"].as_object().unwrap().keys().next().unwrap();
    let analysis = node.ask(
        &format!("{core}/analysis/field?analysis.fieldname=name_t&analysis.fieldvalue=x&q={word}"),
        "",
    );
    analysis.to_string().contains("sofa")
}

#[test]
fn node_with_an_expired_session_is_reloaded_when_it_rejoins() {
    let connect = Server::shared().chroot();
    let session = OtherClient::connect(&connect);
    let one = SolrNode::start(&connect, "");
    let two = SolrNode::start(
        &connect,
        "-DzkClientTimeout=10000 -Dsolr.zookeeper.client.timeout=10000",
    );
    one.open_shop(2);
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", one.url()));
    let is_named = || {
        shop.treekeeper
            .run(&["status"])
            .stdout
            .contains("missed the reload")
    };

    two.signal("-STOP");
    wait("the session to expire", || {
        session.children("/live_nodes").len() == 1
    });
    shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
    shop.commit_and_sync().expect(0);
    assert!(is_named());

    two.signal("-CONT");
    wait("the node to return", || {
        session.children("/live_nodes").len() == 2
    });
    assert!(!has_synonym(&two, "couch"));
    assert!(is_named());

    let _daemon = serve(&shop.treekeeper, &[]);
    wait("the reload", || !is_named());
    assert!(has_synonym(&one, "couch") && has_synonym(&two, "couch"));
}

#[test]
fn every_core_of_a_collection_with_per_replica_state_is_reloaded() {
    for version in [SOLR_9, SOLR_10] {
        let connect = Server::shared().chroot();
        let nodes = [(); 2].map(|()| SolrNode::of_version(version, &connect, ""));
        nodes[0].open_shop_with("replicationFactor=2&perReplicaState=true");
        let urls = Value::from_iter(nodes.iter().map(SolrNode::url));
        let shop = Shop::adopt(&connect, |_| format!("solr.url = {urls}"));

        shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
        shop.commit_and_sync().expect(0);
        assert!(nodes.iter().all(|node| has_synonym(node, "couch")), "{version}");

        shop.edit("solrconfig.xml", |text| {
            text.replace("solr.SearchHandler", "solr.SerchHandler")
        });
        let said = shop.commit_and_sync().expect(9).stderr;
        assert!(
            said.contains("SerchHandler") && said.contains("Rolled back"),
            "{said}"
        );
    }
}
