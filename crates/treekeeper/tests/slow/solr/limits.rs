//! A sync neither breaks a collection that is in a special state, nor misjudges its handlers.

use super::Shop;
use crate::solr_cloud::{SOLR_9, SOLR_10, SolrNode};
use crate::support::server::Server;

fn open(version: &'static str) -> (SolrNode, Shop) {
    let connect = Server::shared().chroot();
    let solr = SolrNode::of_version(version, &connect, "");
    solr.open_shop(1);
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
    (solr, shop)
}

#[test]
fn a_read_only_collection_is_not_reloaded_until_it_is_writable() {
    let (solr, shop) = open(SOLR_10);
    let modify = "admin/collections?action=MODIFYCOLLECTION&collection=products&readOnly";
    solr.ask(&format!("{modify}=true"), "");
    shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
    let said = shop.commit_and_sync().expect(8).stderr;
    assert!(said.contains("products is read-only"), "{said}");

    solr.ask(
        "admin/collections?action=CREATE&name=other&numShards=1&collection.configName=shop",
        "",
    );
    for _ in 0..2 {
        shop.treekeeper.run(&["sync"]).expect(0);
    }
    assert_eq!((solr.hits("sofa"), solr.hits("couch")), (Some(1), Some(0)));
    assert!(
        shop.treekeeper
            .run(&["status"])
            .stdout
            .contains("products_shard1")
    );

    solr.ask(&format!("{modify}=false"), "");
    shop.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(solr.hits("couch"), Some(1));
    assert!(
        !shop
            .treekeeper
            .run(&["status"])
            .stdout
            .contains("products_shard1")
    );
}

#[test]
fn file_above_the_jute_maxbuffer_of_a_solr_node_is_refused() {
    let (solr, shop) = open(SOLR_10);
    shop.treekeeper.configure(&format!(
        "solr.url = '{}'\nlimits.jute_maxbuffer = 3000000",
        solr.url()
    ));
    shop.edit("synonyms.txt", |text| text + &"couch, sofa\n".repeat(100_000));
    let said = shop.commit_and_sync().expect(3).stderr;
    assert!(said.contains("TK1033") && said.contains("has 1048575"), "{said}");
    assert!(
        shop.treekeeper
            .run(&["doctor"])
            .stdout
            .contains("-Djute.maxbuffer=3000000")
    );
}

#[test]
fn default_handler_is_checked_and_an_unbuilt_suggester_only_warns() {
    let (solr, shop) = open(SOLR_9);
    let config = "<config><luceneMatchVersion>9.0</luceneMatchVersion><updateHandler><updateLog/></updateHandler>
        <requestDispatcher handleSelect='true'/><requestHandler name='search' default='true' class='solr.SearchHandler'>
        <lst name='defaults'><str name='df'>id</str><str name='sort'>id asc</str></lst></requestHandler>
        <searchComponent name='suggest' class='solr.SuggestComponent'><lst name='suggester'><str name='name'>one</str>
        <str name='lookupImpl'>FuzzyLookupFactory</str><str name='dictionaryImpl'>DocumentDictionaryFactory</str>
        <str name='field'>name_t</str><str name='buildOnStartup'>false</str><str name='suggestAnalyzerFieldType'>text_ws</str>
        <str name='suggestFreeTextAnalyzerFieldType'>text_ws</str></lst></searchComponent>
        <requestHandler name='/suggest' class='solr.SearchHandler'><arr name='components'><str>suggest</str></arr>
        <lst name='defaults'><str name='suggest'>true</str><str name='suggest.dictionary'>one</str></lst></requestHandler></config>";
    let deploy = |from, to| {
        shop.edit("solrconfig.xml", |_| config.replace(from, to));
        shop.commit_and_sync()
    };
    deploy("asc", "desc").expect(0);
    for lookup in ["AnalyzingInfix", "FreeText"] {
        solr.ask("products/suggest?q=so&suggest.build=true", "");
        let said = deploy("Fuzzy", lookup).expect(0).stderr;
        assert!(
            said.contains("/suggest (a suggester has not been built yet)"),
            "{said}"
        );
    }
    deploy("id asc", "idd asc").expect(9);
    assert_eq!(solr.hits("sofa"), Some(1));
}

#[test]
fn commit_that_trips_a_circuit_breaker_gets_no_verdict() {
    let (solr, shop) = open(SOLR_9);
    let breaker = "<circuitBreaker class='org.apache.solr.util.circuitbreaker.LoadAverageCircuitBreaker'>\
                   <double name='threshold'>0.001</double></circuitBreaker></config>";
    shop.edit("solrconfig.xml", |text| text.replace("</config>", breaker));
    let said = shop.commit_and_sync().expect(8).stderr;
    assert!(said.contains("responded with 429"), "{said}");
    assert_eq!(solr.hits("sofa"), None);

    shop.edit("solrconfig.xml", |text| text.replace(breaker, "</config>"));
    shop.commit_and_sync().expect(0);
    assert_eq!(solr.hits("sofa"), Some(1));
}
