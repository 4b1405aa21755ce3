//! A configset that a Solr collection uses keeps its `solrconfig.xml` and a schema, and plans name the collections.

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::support::fixture::Fixture;
use crate::support::other_client::wait;

const CONFIG: (&str, &str) = ("c/shop/solrconfig.xml", "<config/>");
const SCHEMA: (&str, &str) = ("c/shop/managed-schema.xml", "<schema/>");
const WORDS: (&str, &str) = ("c/shop/lang/stopwords.txt", "the");

/// A cluster in which Solr keeps its znodes below `root`.
struct Solr {
    fixture: Fixture,
    root: &'static str,
}

impl Solr {
    /// Returns a cluster with the configsets `shop` and `other`, and without collections.
    fn new(root: &'static str) -> Solr {
        let solr = Solr {
            fixture: Fixture::new(),
            root,
        };
        solr.commit(&[CONFIG, SCHEMA, WORDS]);
        solr.fixture.treekeeper.run(&["sync"]).expect(0);
        solr
    }

    /// Returns a cluster in which the collection `products` uses `shop`.
    fn with_products() -> Solr {
        let solr = Solr::new("");
        solr.collection("products", "", r#"{"products":{"configName":"shop"}}"#);
        solr
    }

    fn commit(&self, shop: &[(&str, &str)]) {
        let root = self.root;
        let mount = format!("[[mount]]\nat = '{root}/configs'\nfrom = 'c'\nlayout = 'files'\n");
        let fixed = [
            ("treekeeper.toml", &mount[..]),
            ("c/other/solrconfig.xml", "<config/>"),
        ];
        self.fixture.commit("commit", &[&fixed, shop].concat());
    }

    fn collection(&self, name: &str, data: &str, state: &str) {
        let (session, parent) = (self.fixture.session(), format!("{}/collections", self.root));
        session.create_if_absent(&parent, b"");
        session.create(&format!("{parent}/{name}"), data.as_bytes());
        if !state.is_empty() {
            session.create(&format!("{parent}/{name}/state.json"), state.as_bytes());
        }
    }

    /// Returns the reason for which a sync of these files is refused, without a write.
    fn refusal(&self, shop: &[(&str, &str)]) -> String {
        self.commit(shop);
        let before = self.fixture.freeze_tree();
        let arguments = ["sync", "--json", "--force", "--allow-delete", "100"];
        let output = self.fixture.treekeeper.run(&arguments).expect(3);
        assert_eq!(self.fixture.freeze_tree(), before);
        let reply: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
        assert_eq!(reply["codes"], serde_json::json!(["TK1030"]));
        reply["reasons"][0].as_str().unwrap().to_owned()
    }

    fn sync(&self, shop: &[(&str, &str)]) -> String {
        self.commit(shop);
        self.fixture.treekeeper.run(&["sync"]).expect(0).stderr
    }
}

#[test]
fn a_configset_in_use_keeps_its_config_and_a_schema() {
    let solr = Solr::with_products();
    solr.collection("solr8", r#"{"configName":"shop"}"#, r#"{"solr8":{"shards":{}}}"#);
    solr.collection(
        "moved",
        r#"{"configName":"shop"}"#,
        r#"{"moved":{"configName":"other"}}"#,
    );
    assert_snapshot!(solr.refusal(&[]), @"the plan leaves /configs/shop without solrconfig.xml, and Solr uses this configset for the collections products, solr8");
    assert_snapshot!(solr.refusal(&[SCHEMA, WORDS]), @"the plan leaves /configs/shop without solrconfig.xml, and Solr uses this configset for the collections products, solr8");
    let backup = ("c/shop/schema.xml.bak", "<schema/>");
    assert_snapshot!(solr.refusal(&[CONFIG, backup]), @"the plan leaves /configs/shop without a schema, and Solr uses this configset for the collections products, solr8");
    solr.sync(&[CONFIG, ("c/shop/schema.xml", "<schema/>")]);
    assert_eq!(
        solr.fixture.session().children("/configs/shop"),
        ["schema.xml", "solrconfig.xml"]
    );
}

#[test]
fn custom_schema_name_from_solrconfig_is_recognized() {
    let solr = Solr::with_products();
    let text = r#"<config><schemaFactory class="ManagedIndexSchemaFactory">
                  <str name="managedSchemaResourceName">fields.xml</str></schemaFactory></config>"#;
    solr.sync(&[(CONFIG.0, text), ("c/shop/fields.xml", "<schema/>")]);
    assert_snapshot!(solr.refusal(&[(CONFIG.0, text)]), @"the plan leaves /configs/shop without a schema, and Solr uses this configset for the collection products");
}

#[test]
fn removing_a_configset_in_use_requires_remove_configset() {
    let solr = Solr::with_products();
    solr.commit(&[]);
    let run = |arguments: &[&str]| solr.fixture.treekeeper.run(arguments);
    let refused = run(&["sync", "--remove-configset", "other"]).expect(3);
    assert!(
        refused.stderr.contains("--remove-configset shop"),
        "{}",
        refused.stderr
    );
    run(&["plan", "--out", "plan.json"]).expect(0);
    run(&["apply", "plan.json"]).expect(3);
    run(&["apply", "plan.json", "--remove-configset", "shop"]).expect(0);
    assert!(!solr.fixture.session().exists("/configs/shop"));

    solr.sync(&[CONFIG, SCHEMA]);
    assert!(
        run(&["rollback", "1", "--dry-run"])
            .expect(0)
            .stderr
            .contains("keeps /configs/shop")
    );
    run(&["rollback", "1", "--remove-configset", "shop"]).expect(0);
    assert!(!solr.fixture.session().exists("/configs/shop"));
}

#[test]
fn an_unused_configset_is_removed() {
    let solr = Solr::new("");
    solr.collection("logs", "", r#"{"logs":{"configName":"other"}}"#);
    solr.collection("deleted", "", "");
    solr.sync(&[]);
    assert!(!solr.fixture.session().exists("/configs/shop"));
}

#[test]
fn solr_under_a_chroot_is_detected() {
    let solr = Solr::new("/search/solr");
    solr.collection("products", "", r#"{"products":{"configName":"shop"}}"#);
    assert_snapshot!(solr.refusal(&[]), @"the plan leaves /search/solr/configs/shop without solrconfig.xml, and Solr uses this configset for the collection products");
}

#[test]
fn unreadable_collections_block_only_configset_removal() {
    let solr = Solr::new("");
    solr.collection("products", "", "not JSON");
    assert_snapshot!(solr.refusal(&[]), @"the plan leaves /configs/shop without solrconfig.xml, and Solr may use this configset: /collections/products/state.json cannot be read");
    solr.sync(&[CONFIG, SCHEMA]);

    let solr = Solr::new("");
    let closed = Acl::open().into_iter().map(|mut acl| {
        acl.permissions = Permissions::ADMIN;
        acl
    });
    let closed: Vec<Acl> = closed.collect();
    let client = solr.fixture.session().client();
    wait(client.create("/collections", b"", &closed, CreateMode::Persistent)).unwrap();
    solr.commit(&[]);
    let refused = solr.fixture.treekeeper.run(&["sync", "--json"]).expect(3);
    assert!(
        refused
            .stdout
            .contains("may use this configset: /collections cannot be read")
    );
    solr.sync(&[CONFIG, SCHEMA]);
    assert!(!solr.fixture.session().exists("/configs/shop/lang"));
}

#[test]
fn a_plan_against_a_snapshot_warns_of_a_removal() {
    let solr = Solr::with_products();
    let run = |arguments: &[&str]| solr.fixture.treekeeper.run(arguments).expect(0);
    run(&["export", "--snapshot", "snapshot.json"]);
    solr.commit(&[]);
    let said = run(&["plan", "--against", "snapshot.json", "--json"]).stdout;
    assert!(
        said.contains("/configs/shop without solrconfig.xml; a sync will be refused if"),
        "{said}"
    );
}

#[test]
fn plan_and_sync_list_the_collections_to_reload() {
    let solr = Solr::with_products();
    solr.collection("logs", "", r#"{"logs":{"configName":"other"}}"#);
    solr.commit(&[CONFIG, SCHEMA, (WORDS.0, "and")]);
    let sentence = "changes in /configs/shop take effect when Solr reloads the collection products";
    for arguments in [&["plan"][..], &["plan", "--json"], &["sync"]] {
        let output = solr.fixture.treekeeper.run(arguments).expect(0);
        let said = output.stdout + &output.stderr;
        assert!(said.contains(sentence) && !said.contains("logs"), "{said}");
    }
}
