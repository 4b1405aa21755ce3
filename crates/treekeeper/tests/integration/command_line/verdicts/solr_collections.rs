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
fn collections_lists_differences_from_the_deployed_commit() {
    let shop = deployed("shop logs new catalog half", "");
    declare(&shop, "undeployed", "");
    let session = shop.fixture.session();
    session.create("/aliases.json", br#"{"collection": {"catalog": "shop,logs"}}"#);
    session.create("/collections/half", b"");
    let state =
        json!({"half": {"configName": "shop", "shards": {"a": {"replicas": {"1": {"state": "down"}}}}}});
    session.create("/collections/half/state.json", state.to_string().as_bytes());
    assert_snapshot!(shop.said("collections --exit-code", 2), @"
    COLLECTION  STATE            CONFIGSET  SHARDS  ACTIVE  ALIASES
    catalog     alias            shop       0       0/0
    half        half-created     shop       1       0/1
    logs        other-configset  logs       1       1/1     catalog
    new         missing          shop       0       0/0
    shop        ok               shop       1       1/1     catalog
    warning: catalog is the name of an alias, so the collection is not created
    warning: half is partially created: check Solr's log to see whether the creation has finished
    warning: logs uses the configset logs, but is declared with shop
    ");

    session.create("/collections/half/leader_elect", b"");
    session.set("/aliases.json", br#"{"collection": {"shop": "logs"}}"#);
    let said = shop.said("collections", 0);
    assert!(
        said.contains("half has a shard with no")
            && said.contains("requests for that name are routed to logs"),
        "{said}"
    );

    session.set("/collections/half/state.json", b"{");
    assert_snapshot!(shop.said("collections --create --yes", 8), @"error[TK1101]: the collections are unknown, because /collections/half/state.json cannot be read");
}

#[test]
fn collection_creation_requires_confirmation_and_passing_preconditions() {
    let shop = deployed("new", "replicas = 2");
    assert_snapshot!(shop.said("collections --create --dry-run --quiet", 0), @"
    + new: configset shop, shards 1, replicas per shard 2
    note: a collection that is missing from ZooKeeper may still have an index on disk; creating the collection can destroy that index
    warning: replicas of new will share a node: the replica count per shard is 2, but Solr has only 1 node
    ");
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
            .contains("reports different live nodes")
    );
    declare(&shop, "new", "shards = 201");
    shop.run("sync").expect(0);
    assert_snapshot!(shop.said("collections --create --yes", 3), @"
    refused: the command would create 201 cores; the limit is 200
    hint: declare fewer collections at a time, or create them in Solr
    ");
    shop.run("stop").expect(0);
    assert_snapshot!(shop.run("collections --create --yes").stderr, @"
    refused[TK1001]: cannot create collections during ALL STOP
    hint: `treekeeper status` shows the next step
    ");
    assert_eq!(creations(&shop), 0);
}

#[test]
fn collection_creation_aborts_when_an_old_index_exists() {
    let shop = deployed("a b", "");
    assert_snapshot!(shop.said("collections --create --yes", 1), @"
    + a: configset shop, shards 1, replicas per shard 1
    + b: configset shop, shards 1, replicas per shard 1
    note: a collection that is missing from ZooKeeper may still have an index on disk; creating the collection can destroy that index
    error: Solr did not create a: another core is already defined there, so an old index exists on disk; repeating this command can destroy that index
    hint: first copy the collection's core directories out of each node's Solr home
    ");
    assert_eq!(creations(&shop), 1);
    assert!(shop.said("audit", 0).contains("create the collection a"));
}

#[test]
fn validate_reports_invalid_collection_declarations() {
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
    assert_snapshot!(first_lines.join("\n"), @r#"
    error[TK1110]: `name` of a [[collection]] must consist of 1 to 200 letters, digits and `._-`, and must not begin with `.` or `-`
    error[TK1110]: the collection a is declared twice
    error[TK1110]: in the collection "a", `shards` must be at least 1
    error[TK1110]: in the collection "a", `replicas` or `tlog_replicas` must be at least 1
    error[TK1110]: unknown field `alias`, expected one of `name`, `configset`, `shards`, `replicas`, `tlog_replicas`, `pull_replicas`, `schema`
    error[TK1110]: in the collection "a", `schema` must be a file within the configset
    warning[TK0588]: the collection a needs de.xml in the configset shop, which is not in the repository
    "#);
}

#[test]
fn collections_exit_code_fails_without_a_deployed_commit() {
    let fixture = crate::support::fixture::Fixture::new();
    fixture.run("collections").expect(0);
    assert!(
        fixture
            .run("collections --exit-code")
            .expect(1)
            .stderr
            .contains("no commit is deployed")
    );
}

#[test]
fn a_shard_with_only_a_pull_replica_is_down() {
    let shop = deployed("shop", "");
    assert!(
        shop.said("collections --exit-code --path other", 0)
            .contains("regardless of --path")
    );

    let session = shop.fixture.session();
    let path = "/collections/shop/state.json";
    session.set(
        path,
        session
            .text(path)
            .replace(r#""core":"#, r#""type":"PULL","core":"#)
            .as_bytes(),
    );
    assert!(
        shop.said("collections --exit-code", 2)
            .contains("that accepts updates")
    );
}

#[test]
fn create_warns_when_the_collection_was_created_before() {
    let shop = deployed("a", "");
    shop.run("collections --create --yes").expect(1);
    let warns = || {
        shop.said("collections --create --dry-run", 0)
            .contains("a existed before")
    };
    assert!(!warns());

    let session = shop.fixture.session();
    for name in session.children("/treekeeper/audit") {
        let path = format!("/treekeeper/audit/{name}");
        session.set(
            &path,
            session.text(&path).replace("failed", "succeeded").as_bytes(),
        );
    }
    assert!(warns());
}
