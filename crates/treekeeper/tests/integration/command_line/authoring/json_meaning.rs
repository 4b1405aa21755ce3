//! JSON whose numbers or ordered keys would not survive as properties.

use std::fs;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const PRICES: &str = r#"{"limit":12345678901234567.89,"threads":1}"#;
const ROUTES: &str = r#"{"routes":{"/shop/cart":"a","/":"b"},"threads":1}"#;

fn live() -> Fixture {
    let fixture = Fixture::new();
    for (path, data) in [("/prices", PRICES), ("/router", ROUTES)] {
        fixture.session().create(path, data.as_bytes());
    }
    fixture
}

fn run_in_clone(fixture: &Fixture, arguments: &[&str]) {
    let clone = fixture.repository.path();
    fixture.treekeeper.run_in(&clone, arguments).expect(0);
}

fn read(fixture: &Fixture, file: &str) -> String {
    fs::read_to_string(fixture.repository.path().join(file)).unwrap()
}

fn edit(fixture: &Fixture, file: &str, old: &str, new: &str) {
    let text = read(fixture, file);
    assert!(text.contains(old), "{text}");
    fs::write(fixture.repository.path().join(file), text.replace(old, new)).unwrap();
    fixture.commit_work_tree("Edit");
}

fn expect_two_threads(fixture: &Fixture) {
    for (path, data) in [("/prices", PRICES), ("/router", ROUTES)] {
        assert_eq!(fixture.session().text(path), data.replace(":1}", ":2}"));
    }
}

/// Returns the lines of a plan that show changes.
fn changes(fixture: &Fixture) -> String {
    let plan = fixture.printed(&["plan"]);
    let lines = plan.lines().filter(|line| line.starts_with(['~', ' ']));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn init_keeps_the_bytes_and_plans_show_changed_digits_and_order() {
    let fixture = live();
    run_in_clone(&fixture, &["init", "--yes"]);
    fixture.commit_work_tree("Adopt");
    fixture.run("sync").expect(0);
    for file in ["znodes/prices", "znodes/router"] {
        edit(&fixture, file, ":1}", ":2}");
    }
    fixture.run("sync").expect(0);
    expect_two_threads(&fixture);

    edit(
        &fixture,
        "znodes/prices",
        r#".89,"threads":2"#,
        r#".88,"threads":3"#,
    );
    edit(
        &fixture,
        "znodes/router",
        r#""/shop/cart":"a","/":"b"},"threads":2"#,
        r#""/":"b","/shop/cart":"a"},"threads":3"#,
    );
    assert_snapshot!(changes(&fixture), @r"
    ~ /prices
        ~ limit = 12345678901234567.89 -> 12345678901234567.88
        ~ threads = 2 -> 3
    ~ /router
        ~ routes: the order of the keys differs
        ~ threads = 2 -> 3
    ");
}

#[test]
fn exported_json_imports_as_the_same_bytes() {
    let source = live();
    let exported = source.printed(&["export"]);
    assert_eq!(source.printed(&["export", "--python2"]), exported);
    let target = Fixture::new();
    let import = |text: &str| {
        let file = target.treekeeper.file("copy.zk", text);
        target.said(&["import", file.to_str().unwrap()]);
    };
    import(&exported.replace(":1}", ":2}"));
    expect_two_threads(&target);

    import(&exported.replace(":1}", ":2}").replace(".89", ".88"));
    assert!(target.session().text("/prices").contains("567.88"));
}

#[test]
fn order_does_not_count_in_a_tree_of_zc_zk() {
    let fixture = live();
    fixture.session().create("/router/providers", b"{}");
    fixture.session().create("/router/prices", PRICES.as_bytes());
    run_in_clone(&fixture, &["init", "--yes"]);
    assert_snapshot!(read(&fixture, "router.zk"), @r#"
    /router
      routes = {'/': 'b', '/shop/cart': 'a'}
      threads = 1
      /prices
        string_value = '{"limit":12345678901234567.89,"threads":1}'
      /providers
    "#);
    assert!(
        fixture
            .printed(&["export"])
            .ends_with(&read(&fixture, "router.zk"))
    );

    fixture.commit_work_tree("Adopt");
    fixture.run("sync").expect(0);
    fixture.write("/router", &ROUTES.replace(":1}", ":2}"));
    run_in_clone(&fixture, &["capture"]);
    assert!(read(&fixture, "router.zk").contains("\n  threads = 2\n"));
}

#[test]
fn set_keeps_the_other_values() {
    let fixture = live();
    for path in ["/prices", "/router"] {
        fixture.said(&["set", path, "threads=2"]);
    }
    expect_two_threads(&fixture);
}

#[test]
fn sync_of_properties_keeps_the_unchanged_values() {
    let tree = "/prices\n  limit = 12345678901234567.89\n  threads = 1\n\
                /router\n  routes = {'/': 'b', '/shop/cart': 'a'}\n  threads = 1\n";
    let overlay = "/prices\n  threads = 1\n/router\n  threads = 1\n";
    for (file, text) in [("app.zk", tree), ("app.zkx", overlay)] {
        let fixture = live();
        fixture.commit("first", &[(file, text)]);
        fixture.run("sync").expect(0);
        edit(&fixture, file, "threads = 1", "threads = 2");
        fixture.run("sync").expect(0);
        expect_two_threads(&fixture);
        fixture.run("diff --exit-code").expect(0);
    }
}

#[test]
fn capture_keeps_the_bytes() {
    let fixture = Fixture::synced(&[("app.zk", "/prices\n  threads = 1\n/router\n  threads = 1\n")]);
    fixture.write("/prices", PRICES);
    fixture.write("/router", ROUTES);
    fixture.session().create("/router/new", ROUTES.as_bytes());
    run_in_clone(&fixture, &["capture"]);
    let captured = read(&fixture, "app.zk");
    assert_eq!(
        [PRICES, ROUTES].map(|data| captured.matches(data).count()),
        [1, 2]
    );
}

#[test]
fn key_merge_keeps_the_digits_and_the_order_of_both_sides() {
    let settings = "[[mount]]\nat = '/router'\nfrom = 'router.json'\nlayout = 'files'\n\
                    [ownership.json]\n'/router' = ['seen']\n";
    let fixture = Fixture::synced(&[("treekeeper.toml", settings), ("router.json", ROUTES)]);
    let live = r#"{"added":{"z":1,"a":19.90},"routes":{"/shop/cart":"a","/":"b"},"seen":12345678901234567.89,"threads":1}"#;
    fixture.write("/router", live);
    edit(&fixture, "router.json", r#""a","#, r#""a","/shop":"c","#);
    fixture.run("sync").expect(0);
    assert_eq!(
        fixture.session().text("/router"),
        live.replace(r#""a","#, r#""a","/shop":"c","#)
    );
}
