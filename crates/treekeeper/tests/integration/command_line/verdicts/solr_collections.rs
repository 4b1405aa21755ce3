//! `collections` compares Solr with the deployed commit, and creates only what is certainly missing.

use insta::assert_snapshot;
use serde_json::json;

use crate::support::commands::solr_mock::Shop;

fn declare(shop: &Shop, names: &str, more: &str) {
    let entries = names
        .split(' ')
        .map(|name| format!("[[collection]]\nname = '{name}'\nconfigset = 'shop'\n{more}\n"));
    let settings = format!(
        "[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n{}",
        String::from_iter(entries)
    );
    shop.fixture.commit(
        "next",
        &[
            ("treekeeper.toml", &settings),
            ("c/shop/solrconfig.xml", "<config/>"),
            ("c/logs/solrconfig.xml", "<config/>"),
        ],
    );
}

fn deployed(names: &str, more: &str) -> Shop {
    let shop = Shop::new("");
    declare(&shop, names, more);
    shop.run("sync").expect(0);
    shop
}

fn creations(shop: &Shop) -> usize {
    shop.node()
        .requests
        .iter()
        .filter(|head| head.contains("action=CREATE"))
        .count()
}

#[test]
fn the_list_shows_each_difference_from_the_deployed_commit() {
    let shop = deployed("shop logs new catalog half", "");
    declare(&shop, "undeployed", "");
    let session = shop.fixture.session();
    session.create("/aliases.json", br#"{"collection": {"catalog": "shop,logs"}}"#);
    session.create("/collections/half", b"");
    let state =
        json!({"half": {"configName": "shop", "shards": {"a": {"replicas": {"1": {"state": "down"}}}}}});
    session.create("/collections/half/state.json", state.to_string().as_bytes());
    assert_snapshot!(shop.said("collections --exit-code", 2), @"");

    session.set("/collections/half/state.json", b"{");
    assert_snapshot!(shop.said("collections --create --yes", 8), @"");
}

#[test]
fn nothing_is_created_without_consent_or_in_an_unfit_cluster() {
    let shop = deployed("new", "replicas = 2");
    assert_snapshot!(shop.said("collections --create --dry-run --quiet", 0), @"");
    shop.run("collections --create").expect(64);
    assert_eq!(
        shop.fixture
            .treekeeper
            .run_on_terminal("collections --create", "\n")
            .0,
        Some(1)
    );

    shop.fixture.session().create("/live_nodes/other:8983_solr", b"");
    shop.run("collections --create --yes --minimal").expect(3);
    assert!(
        shop.said("collections --create --yes --wait-timeout 1s", 1)
            .contains("sees other live nodes")
    );
    declare(&shop, "new", "shards = 201");
    shop.run("sync").expect(0);
    assert_snapshot!(shop.said("collections --create --yes", 3), @"");
    shop.run("stop").expect(0);
    assert_snapshot!(shop.run("collections --create --yes").stderr, @"");
    assert_eq!(creations(&shop), 0);
}

#[test]
fn an_old_index_stops_the_command_at_its_first_request() {
    let shop = deployed("a b", "");
    assert_snapshot!(shop.said("collections --create --yes", 1), @"");
    assert_eq!(creations(&shop), 1);
    assert!(shop.said("audit", 0).contains("create the collection a"));
}

#[test]
fn validate_checks_names_numbers_and_files() {
    let shop = Shop::new("");
    let cases = [
        ("a&b", ""),
        ("a a", ""),
        ("a", "shards = 0"),
        ("a", "replicas = 0"),
        ("a", "alias = 'b'"),
        ("a", "schema = '../x'"),
        ("a", "schema = 'de.xml'"),
    ];
    let first_lines = cases.map(|(names, more)| {
        declare(&shop, names, more);
        let said = shop
            .fixture
            .treekeeper
            .run_in(&shop.fixture.repository.path(), &["validate", "."])
            .stderr;
        said.lines().next().unwrap_or_default().to_owned()
    });
    assert_snapshot!(first_lines.join("\n"), @"");
}
