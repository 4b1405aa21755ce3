//! A plan against a base has the changes, blockers and findings of a plan against a server that was synced to it.

use serde_json::{Value, json};
use treekeeper_testkit::random::Random;

use crate::support::fixture::Fixture;

const SEEDS: u64 = 30;
const LIMITS: &str = "delete.znodes_max = 3\nallow_from_git = ['reindex', 'prune', 'delete']\n";

fn settings(random: &mut Random) -> String {
    let mut settings = String::new();
    for line in ["delete.protect = ['/app/a']\n", "ownership.ignore = ['/app/b']\n"] {
        if random.happens(25) {
            settings += line;
        }
    }
    settings += "[[mount]]\nat = '/config'\nfrom = 'spring'\nlayout = 'leaves'\n\
                 [[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";
    for entry in [
        "delete = 5\nunder = '/app'",
        "prune = '/root-a'",
        "reindex = 'shop'",
    ] {
        if random.happens(25) {
            settings += &format!("[[allow]]\n{entry}\nreason = 'number {}'\n", random.below(2));
        }
    }
    settings
}

fn commit(fixture: &Fixture, random: &mut Random, number: usize) {
    let mut tree = format!("/app\n  password = 'p{}'\n", random.below(2));
    let mut roots = String::new();
    let mut files = vec![
        ("README".to_owned(), number.to_string()),
        ("treekeeper.toml".to_owned(), settings(random)),
        ("spring/steady.yml".to_owned(), "key: 1\n".to_owned()),
        ("solr/shop/solrconfig.xml".to_owned(), "<config/>".to_owned()),
    ];
    for name in ["a", "b", "c"] {
        if random.happens(50) {
            tree += &format!("  /{name}\n    n = {}\n    /leaf\n", random.below(2));
        }
        if random.happens(50) {
            roots += &format!("/root-{name}\n  /child{}\n", random.below(2));
        }
        if random.happens(50) {
            files.push((
                format!("spring/{name}.yml"),
                format!("pool:\n  key{}: 1\n", random.below(2)),
            ));
        }
    }
    let schema = format!(
        "<schema version='1.6'><field name='price' type='{}' stored='{}'/>\
         <fieldType name='string' class='solr.StrField'/><fieldType name='pint' class='solr.IntPointField'/></schema>",
        random.pick(&["string", "pint"]),
        random.pick(&["true", "false"])
    );
    files.push(("solr/shop/managed-schema.xml".to_owned(), schema));
    files.push(("app.zk".to_owned(), tree + &roots));
    fixture.push_files(&Vec::from_iter(
        files.iter().map(|(name, text)| (&**name, &**text)),
    ));
}

/// Returns the parts of a plan that depend only on the commits.
fn essence(fixture: &Fixture, arguments: &[&str]) -> Value {
    let output = fixture.treekeeper.run_in(&fixture.repository.path(), arguments);
    let report: Value = serde_json::from_str(&output.stdout).unwrap();
    let select = |items: &Value, keys: &[&str]| -> Value {
        let items = items.as_array().into_iter().flatten();
        items
            .map(|item| Value::from_iter(keys.iter().map(|key| item[key].clone())))
            .collect()
    };
    // Only a server knows the names of the collections, which follow the change of a field.
    let reasons = report["reasons"].as_array().unwrap().iter();
    let reasons = reasons.map(|reason| reason.as_str().unwrap().split(". If ").next());
    json!({
        "changes": select(&report["plan"]["changes"], &["action", "path"]),
        "orphans": report["plan"]["orphans"],
        "reasons": Vec::from_iter(reasons),
        "findings": select(&report["schema_findings"], &["configset", "kind", "fields", "change", "blocks"]),
    })
}

#[test]
fn plan_against_a_base_equals_the_plan_against_a_server_at_that_base() {
    let (mut blocked, mut with_findings) = (0, 0);
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let fixture = Fixture::new();
        fixture.configure(LIMITS);
        commit(&fixture, &mut random, 0);
        fixture.run("sync").expect(0);
        fixture.session().create("/collections", b"");
        fixture
            .session()
            .create("/collections/shop", br#"{"configName":"shop"}"#);
        commit(&fixture, &mut random, 1);

        let live = essence(&fixture, &["plan", "--json"]);
        assert_eq!(
            essence(&fixture, &["plan", "--json", "--base", "HEAD~", "--check"]),
            live,
            "seed {seed}"
        );
        assert_ne!(live["changes"], json!([]), "seed {seed}");
        blocked += usize::from(live["reasons"] != json!([]));
        with_findings += usize::from(live["findings"] != json!([]));
    }
    assert!(
        blocked >= 5 && with_findings >= 5,
        "{blocked} and {with_findings}"
    );
}
