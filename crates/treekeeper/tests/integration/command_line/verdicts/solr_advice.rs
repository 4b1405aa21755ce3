//! A change after which searches can miss old documents is listed, and changes nothing else.

use std::io::{BufRead, BufReader};
use std::net::TcpListener;

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use super::solr_schema::requests;
use crate::support::commands::solr_mock::Shop;
use crate::support::requests::request;

const ADVICE: &str = "/treekeeper/follow-up-advice";

fn commit_analyzer(shop: &Shop, name: &str, filter: &str) {
    let schema = format!(
        "<schema version='1.6'><field name='title' type='text'/><fieldType name='text' class='solr.TextField'>\
         <analyzer><tokenizer name='standard'/><filter name='{filter}'/></analyzer></fieldType></schema>"
    );
    let config = "<config><requestHandler name='/select' class='solr.SearchHandler'/></config>";
    shop.fixture.commit(
        name,
        &[
            (
                "treekeeper.toml",
                "[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n",
            ),
            ("c/logs/solrconfig.xml", "<config/>"),
            ("c/shop/solrconfig.xml", config),
            ("c/shop/managed-schema.xml", &schema),
        ],
    );
    shop.run("sync").expect(0);
}

/// Returns a Solr whose three documents have the terms of another analyzer.
fn advised() -> Shop {
    let shop = Shop::new("");
    commit_analyzer(&shop, "base", "trim");
    shop.node().fields.insert("title", "Ip----------");
    shop.node().documents = vec![10, 20, 30];
    commit_analyzer(&shop, "next", "lowercase");
    shop
}

fn row(shop: &Shop) -> String {
    let status = shop.said("status --exit-code", 0);
    let row = status.lines().find_map(|line| line.strip_prefix("advice"));
    row.unwrap_or_default().trim().to_owned()
}

#[test]
fn change_is_listed_until_its_last_document_without_a_reload() {
    let shop = advised();
    assert_snapshot!(shop.said("status --exit-code", 0), @r#"
    At version <next short>.
    state     ok
    advice    reindex title in shop: 3 of 3 documents predate <next short> (last counted 0s ago)
    deployed  <next short> "Edit" by MACHINE, 0s ago
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    assert!(
        shop.said("collections", 0)
            .contains("title in shop: 3 of 3 documents predate")
    );
    // Scripts take each line below the heading for a collection.
    let listed = shop.run("collections").expect(0).stdout;
    let names = Vec::from_iter(listed.lines().filter_map(|line| line.split(' ').next()));
    assert_eq!(names, ["COLLECTION", "logs", "shop"], "{listed}");

    shop.node().requests.clear();
    shop.node().documents = vec![30, 40, 50];
    shop.run("sync").expect(0);
    assert!(row(&shop).contains("1 of 3"));
    shop.node().documents = vec![40, 50, 60];
    shop.run("sync").expect(0);
    assert_eq!((row(&shop).as_str(), requests(&shop, "RELOAD")), ("", 0));
}

#[test]
fn count_waits_only_once_for_a_frozen_node() {
    let shop = advised();
    let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
    shop.fixture.configure(&format!(
        "[solr]\nurl = ['http://{}/solr', '{}']\ntimeout = '5s'",
        frozen.local_addr().unwrap(),
        shop.url
    ));
    shop.node().documents = vec![30, 40, 50];
    shop.run("sync").expect(0);

    frozen.set_nonblocking(true).unwrap();
    let connections = frozen.incoming().map_while(Result::ok);
    let asked = Vec::from_iter(connections.map(|stream| BufReader::new(stream).lines().next()));
    assert_eq!(asked.len(), 1, "{asked:?}");
    assert!(row(&shop).contains("1 of 3"));
}

#[test]
fn later_change_of_the_field_is_merged_and_a_revert_ends_it() {
    let shop = advised();
    commit_analyzer(&shop, "third", "uppercase");
    let merged = row(&shop);
    assert!(
        merged.contains("3 of 3 documents predate <third short>") && !merged.contains("earlier"),
        "{merged}"
    );

    commit_analyzer(&shop, "revert", "trim");
    assert_eq!(row(&shop), "");
}

#[test]
fn advice_can_be_dropped_and_its_damage_changes_nothing() {
    let shop = advised();
    assert!(
        shop.said("sync --drop-reload", 0)
            .contains("the advised reindex of shop")
    );
    assert_eq!(row(&shop), "");

    shop.fixture.session().create(ADVICE, b"damaged");
    assert_eq!(row(&shop), "");
    commit_analyzer(&shop, "third", "uppercase");
    assert!(row(&shop).contains("3 of 3"));
}

#[test]
fn daemon_counts_and_shows_the_advice() {
    let shop = advised();
    shop.node().documents = vec![30, 40, 50];
    let (_daemon, address) = shop.serve(&[]);
    let get = |path: &str| request(&address, &format!("GET {path} HTTP/1.1\r\nHost: localhost"), "").1;

    wait("the count", || get("/").contains("1 of 3 documents predate"));
    assert!(get("/metrics").contains("treekeeper_reindexes_advised 1"));
}

#[test]
fn failed_check_does_not_count_while_solr_is_down() {
    let shop = Shop::new("");
    let healthy = shop.fixture.treekeeper.file("healthy", "");
    shop.configure(&format!(
        "[health]\nrun = ['test', '-e', {healthy:?}]\nevery = '100ms'\nperiod = '0s'\nfailures = 1\n"
    ));
    shop.run("sync").expect(0);

    std::fs::remove_file(healthy).unwrap();
    shop.node().outage = Some(503);
    let commit = shop.commit("next", "<config><query/></config>");
    let (_daemon, _) = shop.serve(&[]);
    wait("failed checks", || {
        let ledger = shop.fixture.session().json("/treekeeper/promotion");
        let verdict = ledger["verdicts"].as_array().unwrap().last().unwrap().clone();
        assert_ne!(verdict["state"], "failed");
        verdict["commit"] == commit && verdict["checks"][0]["count"].as_u64() > Some(3)
    });
}
