//! One repository for many clusters: several directories, each a layer over those before it.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";
const SPRING: &str = "[[mount]]\nat = '/config/shop'\nfrom = 'shop.yaml'\nlayout = 'leaves'\n";

/// A base with two environments.
fn files() -> Vec<(&'static str, &'static str)> {
    let both: &'static str = Box::leak(format!("{MOUNT}{SPRING}").into_boxed_str());
    vec![
        (
            "base/crm.zk",
            "/crm\n  threads = 3\n  host = 'localhost'\n  /providers\n",
        ),
        ("base/treekeeper.toml", both),
        ("base/solr/shop/schema.xml", "<schema/>"),
        ("base/solr/shop/stop.txt", "the"),
        ("base/shop.yaml", "server:\n  port: 8080\n  host: localhost\n"),
        ("envs/prod/crm.zk", "/crm\n  host = 'db.example.com'\n/only\n"),
        ("envs/prod/treekeeper.toml", both),
        ("envs/prod/solr/shop/schema.xml", "<schema name='prod'/>"),
        ("envs/prod/shop.yaml", "server:\n  host: shop.example.com\n"),
        ("envs/dev/crm.zk", "/crm\n  threads = 1\n"),
    ]
}

#[test]
fn later_directories_override_earlier_directories() {
    let fixture = Fixture::new();
    fixture.commit("first", &files());
    let prod = ["--path", "base", "--path", "envs/prod"];
    let run = |command: &[&str]| fixture.treekeeper.run(&[&prod, command].concat()).expect(0);
    run(&["sync"]);
    let text = |path: &str| String::from_utf8(fixture.session().get(path)).expect("it is text");
    assert_eq!(text("/crm"), r#"{"host":"db.example.com","threads":3}"#);
    assert_eq!(text("/configs/shop/schema.xml"), "<schema name='prod'/>");
    assert_eq!(text("/configs/shop/stop.txt"), "the");
    assert_eq!(text("/config/shop/server/host"), "shop.example.com");
    assert_eq!(text("/config/shop/server/port"), "8080");
    assert!(run(&["plan"]).stdout.starts_with("Nothing to change"));
    let blamed = run(&["blame", "/crm", "host"]).stdout;
    assert!(blamed.contains("envs/prod/crm.zk:2"), "{blamed}");
    // How the files were read is remembered: another environment is refused.
    let refused = fixture.refusal(&["--path", "base:envs/dev", "sync"], 3);
    assert!(refused.contains("refused[TK1014]"), "{refused}");
    fixture.configure("[git]\npath = ['base', 'envs/prod']\n");
    fixture.session().create("/only/extra", b"");
    let plan = fixture.printed(&["plan", "--on-drift", "overwrite"]);
    assert!(plan.contains("\n- /only/extra\n"), "{plan}");
}

#[test]
fn directories_are_validated_as_layers() {
    let fixture = Fixture::new();
    fixture.commit("first", &files());
    let at = |name: &str| fixture.repository.path().join(name).display().to_string();
    assert_snapshot!(fixture.printed(&["validate", &at("base"), &at("envs/prod")]), @"Valid: 2 files, 4 mounts, 12 znodes.");
    fixture.commit(
        "bad",
        &[
            ("base/a.zk", "/a\n"),
            ("envs/prod/a.zk", "/a\n  x = 1\n"),
            ("envs/prod/b.zk", "/a\n  x = 2\n"),
        ],
    );
    let refused = fixture
        .treekeeper
        .run(&["validate", &at("base"), &at("envs/prod")])
        .expect(1);
    assert_snapshot!(fixture.words(&refused.stderr), @"
    error[TK0303]: two overlays set x of /a to different values
     --> REPOSITORY/envs/prod/b.zk:2:3
      |
    2 |   x = 2
      |   ^ set to a different value here
     ::: REPOSITORY/envs/prod/a.zk:2:3
      |
    2 |   x = 1
      |   - first set here
      = help: set the property in only one of the two files

    error: found 1 error in the files
    ");
    let missing = fixture.refusal(&["--path", "base:envs/none", "sync"], 1);
    assert_snapshot!(missing, @"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK1206]: directory envs/none is not in commit <bad>; tree files or mounts are in envs/prod
    hint: correct `--path`; to follow a move, sync with `--path envs/prod --adopt` and set `git.path`
    ");
}

#[test]
fn example_repositories_are_valid() {
    let treekeeper = Treekeeper::offline();
    let examples = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples");
    let valid = |names: &[&str]| {
        let places: Vec<String> = names.iter().map(|name| format!("{examples}/{name}")).collect();
        let places = places.iter().map(String::as_str);
        treekeeper.stdout(&["validate"].into_iter().chain(places).collect::<Vec<_>>())
    };
    assert_eq!(valid(&["layouts"]), "Valid: 4 mounts, 16 znodes.\n");
    for environment in ["dev", "stage", "prod"] {
        let said = valid(&["environments/base", &format!("environments/envs/{environment}")]);
        assert_eq!(said, "Valid: 2 files, 2 znodes.\n");
    }
}
