//! The status at each step of a reindex, for two collections of two shards on one configset.

use std::ops::RangeInclusive;

use serde_json::{Value, json};
use treekeeper_testkit::waiting::wait;

use super::Shop;
use crate::solr_cloud::{SOLR_9, SOLR_10, SolrNode};
use crate::support::foreground::Foreground;
use crate::support::server::Server;

/// A handler that hides every document, as one that appends a filter hides some.
const FILTERED: &str =
    r#"<initParams path="/select"><lst name="appends"><str name="fq">id:none</str></lst></initParams>"#;

fn create(solr: &SolrNode, name: &str, configset: &str) {
    let create = "admin/collections?action=CREATE&numShards=2";
    solr.ask(
        &format!("{create}&name={name}&collection.configName={configset}"),
        "",
    );
}

fn index(solr: &SolrNode, collection: &str, ids: RangeInclusive<u32>, commit: bool) -> Result<Value, String> {
    let documents = Value::from_iter(ids.map(|id| json!({"id": id.to_string(), "price_i": "7"})));
    solr.try_ask(
        &format!("{collection}/update?commit={commit}"),
        &documents.to_string(),
    )
}

fn empty(solr: &SolrNode, collection: &str) {
    solr.ask(
        &format!("{collection}/update?commit=true"),
        r#"{"delete":{"query":"*:*"}}"#,
    );
}

fn edit_type(shop: &Shop, kind: &str) {
    shop.edit("managed-schema.xml", |text| {
        let (rest, _) = text
            .split_once("<!--end-->")
            .or(text.split_once("</schema>"))
            .unwrap();
        format!("{rest}<!--end--><field name='price_i' type='{kind}'/></schema>")
    });
}

fn retype(shop: &Shop, kind: &str) {
    edit_type(shop, kind);
    shop.commit_and_sync().expect(3);
    shop.treekeeper
        .run(&["sync", "--allow-reindex", "shop"])
        .expect(0);
}

/// Returns the owed reindexes as `NAME OLD/TOTAL`, and checks that the state agrees.
fn owed(shop: &Shop) -> String {
    let status: Value = serde_json::from_str(&shop.treekeeper.run(&["status", "--json"]).stdout).unwrap();
    let all = status["after_sync"]["reindexes"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    assert!(all.is_empty() || status["state"] != "ok", "{status}");
    let described = all.iter().map(|it| {
        let [name, obstacle] = ["collection", "obstacle"].map(|key| it[key].as_str().unwrap_or_default());
        format!(
            "{name} {}/{}{obstacle}",
            it["documents"]["old"], it["documents"]["total"]
        )
    });
    Vec::from_iter(described).join(", ")
}

fn follows_both_ways_to_reindex(version: &'static str) {
    let connect = Server::shared().chroot();
    let solr = SolrNode::of_version(version, &connect, "");
    // No document of `products` has the field.
    solr.open_shop(1);
    for name in ["books", "empty", "toys"] {
        create(&solr, name, "shop");
    }
    let shop = Shop::adopt(&connect, |_| {
        format!("limits.session_timeout = '4s'\nsolr.url = '{}'", solr.url())
    });
    let synced = || {
        shop.treekeeper.run(&["sync"]).expect(0);
        owed(&shop)
    };
    shop.edit("solrconfig.xml", |text| {
        text.replace("</config>", &format!("{FILTERED}</config>"))
    });
    index(&solr, "books", 1..=20, true).unwrap();
    // No segment shows these documents yet.
    index(&solr, "toys", 1..=10, false).unwrap();

    // Segments do not show this change, and Solr takes new documents beside the old ones.
    retype(&shop, "pfloat");
    assert_eq!(owed(&shop), "books 20/20, toys 10/10");
    index(&solr, "books", 16..=25, true).unwrap();
    assert_eq!(synced(), "books 15/25, toys 10/10");
    solr.ask("books/update?optimize=true", "");
    assert_eq!(synced(), "books 15/25, toys 10/10");

    shop.treekeeper.run(&["rollback", "1"]).expect(0);
    assert_eq!(owed(&shop), "books 10/25");
    index(&solr, "books", 16..=25, true).unwrap();
    shop.treekeeper.run(&["unpin"]).expect(0);

    // After this change Solr refuses documents, even in an emptied collection, until it is reloaded.
    retype(&shop, "string");
    assert_eq!(owed(&shop), "books 25/25, toys 10/10");
    index(&solr, "books", 1..=25, true).unwrap_err();
    let serve = || Foreground::start_with_messages(&shop.treekeeper, &["serve", "--listen", "127.0.0.1:0"]);
    let mut daemon = serve();
    daemon.line_with("treekeeper serves");
    daemon.signal("-KILL");
    empty(&solr, "books");
    assert_eq!(owed(&shop), "books 25/25, toys 10/10");
    let _daemon = serve();
    wait("the end in place", || owed(&shop) == "toys 10/10");
    index(&solr, "books", 1..=25, true).unwrap();

    // The other way: a new collection takes over the name, and then the old one is deleted.
    create(&solr, "toys2", "shop");
    index(&solr, "toys2", 1..=10, true).unwrap();
    solr.ask(
        "admin/collections?action=CREATEALIAS&name=toys&collections=toys2",
        "",
    );
    wait("the alias", || owed(&shop).contains("unknown"));
    assert!(owed(&shop).starts_with("toys 10/10"));
    solr.ask("admin/collections?action=DELETEALIAS&name=toys", "");
    solr.ask("admin/collections?action=DELETE&name=toys", "");
    wait("the state", || {
        shop.treekeeper.run(&["status"]).stdout.contains("state     ok")
    });
}

#[test]
fn status_follows_both_ways_to_reindex_on_solr_9() {
    follows_both_ways_to_reindex(SOLR_9);
}

#[test]
fn status_follows_both_ways_to_reindex_on_solr_10() {
    follows_both_ways_to_reindex(SOLR_10);
}

fn late_count_knows_the_new_documents(version: &'static str) {
    let connect = Server::shared().chroot();
    let solr = SolrNode::of_version(version, &connect, "");
    solr.open_shop(1);
    for name in ["books", "toys"] {
        create(&solr, name, "shop");
        index(&solr, name, 1..=20, true).unwrap();
    }
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));

    // The sync cannot reach Solr, and the team goes on without it.
    let file = shop.treekeeper.home().join(".config/treekeeper/treekeeper.toml");
    let reachable = std::fs::read_to_string(file).unwrap();
    shop.treekeeper
        .configure(&reachable.replace(&solr.url(), &format!("{}-down", solr.url())));
    edit_type(&shop, "pfloat");
    shop.commit_and_sync().expect(3);
    shop.treekeeper
        .run(&["sync", "--allow-reindex", "shop"])
        .expect(8);
    for (name, ids) in [("books", 1..=20), ("toys", 1..=5)] {
        solr.ask(&format!("admin/collections?action=RELOAD&name={name}"), "");
        index(&solr, name, ids, true).unwrap();
    }

    shop.treekeeper.configure(&reachable);
    shop.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(owed(&shop), "toys 15/20");
}

#[test]
fn late_count_knows_the_new_documents_on_solr_9() {
    late_count_knows_the_new_documents(SOLR_9);
}

#[test]
fn late_count_knows_the_new_documents_on_solr_10() {
    late_count_knows_the_new_documents(SOLR_10);
}

/// Returns the advised reindexes as `FIELDS OLD/TOTAL` after a sync, and checks that they change no exit code.
fn advised(shop: &Shop) -> String {
    shop.treekeeper.run(&["sync"]).expect(0);
    let status = shop
        .treekeeper
        .run(&["status", "--json", "--exit-code"])
        .expect(0)
        .stdout;
    let status: Value = serde_json::from_str(&status).unwrap();
    let all = status["after_sync"]["advised_reindexes"]
        .as_array()
        .into_iter()
        .flatten();
    let described = all.map(|it| {
        format!(
            "{} {}/{}",
            it["fields"], it["documents"]["old"], it["documents"]["total"]
        )
    });
    Vec::from_iter(described).join(", ")
}

fn analyzer_change_is_listed_until_its_last_document(version: &'static str) {
    let connect = Server::shared().chroot();
    let solr = SolrNode::of_version(version, &connect, "");
    solr.open_shop(1);
    create(&solr, "empty", "shop");
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
    let update = |documents: &str| solr.ask("products/update?commit=true", documents);
    let replace = |old: &'static str, new: &'static str| {
        shop.edit("managed-schema.xml", |text| text.replace(old, new));
        shop.commit();
    };
    replace(
        "</schema>",
        "<field name='stock' type='pint' indexed='false' stored='false'/></schema>",
    );
    assert_eq!(advised(&shop), "");
    update(r#"[{"id":"1","name_t":"sofa","stock":1},{"id":"2","name_t":"rug","stock":1}]"#);

    // Many dynamic fields read this list at index time, and the documents have one of them.
    shop.edit("stopwords.txt", |text| text + "the\n");
    shop.commit();
    assert_eq!(advised(&shop), r#"["*_t"] 2/2"#);
    let in_place = r#"[{"id":"1","stock":{"set":5}},{"id":"2","stock":{"set":5}}]"#;
    solr.ask(
        "products/update?commit=true&update.partial.requireInPlace=true",
        in_place,
    );
    assert_eq!(advised(&shop), r#"["*_t"] 2/2"#);
    update(r#"[{"id":"1","name_t":"sofa"}]"#);
    assert_eq!(advised(&shop), r#"["*_t"] 1/2"#);
    update(r#"[{"id":"2","name_t":"rug"}]"#);
    assert_eq!(advised(&shop), "");

    let rule = "<copyField source='name_t' dest='_text_'/></schema>";
    replace("</schema>", rule);
    assert_eq!(advised(&shop), r#"["name_t -> _text_"] 2/2"#);
    update(r#"[{"id":"1","name_t":"sofa"}]"#);
    assert_eq!(advised(&shop), r#"["name_t -> _text_"] 1/2"#);
    replace(rule, "</schema>");
    assert_eq!(advised(&shop), "");
}

#[test]
fn analyzer_change_is_listed_until_its_last_document_on_solr_9() {
    analyzer_change_is_listed_until_its_last_document(SOLR_9);
}

#[test]
fn analyzer_change_is_listed_until_its_last_document_on_solr_10() {
    analyzer_change_is_listed_until_its_last_document(SOLR_10);
}

fn merges_and_in_place_updates_end_no_reindex(version: &'static str) {
    let connect = Server::shared().chroot();
    let solr = SolrNode::of_version(version, &connect, "");
    solr.open_shop(1);
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
    let stock = "<field name='stock' type='pint' indexed='false' stored='false'/></schema>";
    shop.edit("managed-schema.xml", |text| text.replace("</schema>", stock));
    shop.commit_and_sync().expect(0);

    let send = |ids| index(&solr, "products", ids, true).unwrap();
    let merge = || solr.ask("products/update?optimize=true", "");
    let update_in_place = |ids: RangeInclusive<u32>| {
        let updates = Value::from_iter(ids.map(|id| json!({"id": id.to_string(), "stock": {"set": 5}})));
        let path = "products/update?commit=true&update.partial.requireInPlace=true";
        solr.ask(path, &updates.to_string())
    };
    let counted = || {
        shop.treekeeper.run(&["sync"]).expect(0);
        let line = owed(&shop);
        line.split("they were").next().unwrap().to_owned()
    };
    empty(&solr, "products");
    let documents = (1..=20).map(|id| json!({"id": id.to_string(), "price_i": "7", "stock": 1}));
    solr.ask(
        "products/update?commit=true",
        &Value::from_iter(documents).to_string(),
    );
    retype(&shop, "pfloat");

    // The merge leaves only the versions as evidence, and the update only the segment.
    send(1..=5);
    merge();
    assert_eq!(counted(), "products 15/20");
    update_in_place(6..=20);
    assert_eq!(counted(), "products 15/20");

    send(6..=10);
    merge();
    assert_eq!(counted(), "products 10/20");
    send(11..=20);
    merge();
    assert_eq!(counted(), "");

    // Under steady updates, no count finds the collection at rest.
    retype(&shop, "pint");
    update_in_place(1..=20);
    solr.ask(
        "products/update?softCommit=true",
        r#"[{"id":"1","stock":{"set":6}}]"#,
    );
    assert_eq!(counted(), "products 20/20");
    send(1..=10);
    merge();
    assert!(counted().starts_with("products 20/20Solr has merged"));
    empty(&solr, "products");
    assert_eq!(counted(), "");
}

#[test]
fn merges_and_in_place_updates_end_no_reindex_on_solr_9() {
    merges_and_in_place_updates_end_no_reindex(SOLR_9);
}

#[test]
fn merges_and_in_place_updates_end_no_reindex_on_solr_10() {
    merges_and_in_place_updates_end_no_reindex(SOLR_10);
}
