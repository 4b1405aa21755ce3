//! `collections --create` and the script of `examples/solr` beside a real Solr.

use std::fs;
use std::path::Path;
use std::process::Command;

use treekeeper_testkit::launcher::free_ports;

use super::ROOT;
use treekeeper_testkit::waiting::wait;

use crate::parts::program;
use crate::solr_cloud::{SOLR_9, SOLR_10, SolrNode};
use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

fn example() -> Fixture {
    let fixture = with_example(Fixture::new());
    fixture.commit_work_tree("The example");
    fixture
}

fn with_example(fixture: Fixture) -> Fixture {
    let copied = Command::new("cp")
        .arg("-R")
        .arg(format!("{ROOT}/examples/solr/."))
        .arg(fixture.repository.path())
        .status();
    assert!(copied.unwrap().success());
    fixture
}

fn edit(fixture: &Fixture, name: &str, from: &str, to: &str) -> String {
    let file = fixture.repository.path().join("configsets/shop").join(name);
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(from, to)).unwrap();
    fixture.commit_work_tree("A change")
}

#[test]
fn collections_create_makes_a_working_collection_and_is_idempotent() {
    for version in [SOLR_9, SOLR_10] {
        let fixture = example();
        let solr = SolrNode::of_version(version, fixture.connect(), "");
        fixture.configure(&format!("solr.url = '{}'", solr.url()));

        let misspelled = r#""solr.SerchHandler.hunter2" password="hunter2""#;
        edit(&fixture, "solrconfig.xml", r#""solr.SearchHandler""#, misspelled);
        fixture.run("sync").expect(0);
        let said =
            fixture.run("collections --create --yes").expect(1).stderr + &fixture.run("audit --json").stdout;
        assert!(
            said.contains("Error loading class") && !said.contains("hunter2"),
            "{said}"
        );

        edit(&fixture, "solrconfig.xml", misspelled, r#""solr.SearchHandler""#);
        fixture.run("sync").expect(0);
        fixture.run("collections --create --yes --exit-code").expect(0);
        solr.ask("products/select?q=sofa", "");
        // This znode tells a collection that is down from a half-created one.
        assert!(
            fixture
                .printed(&["ls", "/collections/products"])
                .contains("leader_elect")
        );
        let audit = fixture.run("audit --json").stdout;
        assert_eq!(audit.matches("create-collection").count(), 2, "{audit}");
        fixture.run("collections --create --yes --exit-code").expect(0);
        assert_eq!(fixture.run("audit --json").stdout, audit);
    }
}

#[test]
fn script_passes_valid_changes_and_reports_the_cause_of_failures() {
    for (version, name, from, to, code, words) in [
        (SOLR_9, "stopwords.txt", "with", "and", 0, "The change works."),
        (SOLR_10, "stopwords.txt", "with", "and", 0, "The change works."),
        (
            SOLR_10,
            "solrconfig.xml",
            "SearchHandler",
            "SerchHandler",
            1,
            "Error loading class 'solr.SerchHandler'",
        ),
        (
            SOLR_9,
            "schema.xml",
            "stopwords.txt",
            "gone.txt",
            1,
            "Can't find resource 'gone.txt'",
        ),
        (
            SOLR_10,
            "schema.xml",
            "type=\"pint\"",
            "type=\"plong\"",
            3,
            "price: pint -> plong",
        ),
        (
            SOLR_10,
            "solrconfig.xml",
            "RunUpdate",
            "LogUpdate",
            1,
            "check its update chain",
        ),
    ] {
        let fixture = example();
        edit(&fixture, name, from, to);
        try_change(&fixture, version, code, words);
    }
}

/// Returns the example with a collection for each of these configurations, as its base commit.
fn with_configurations(bodies: &[&str]) -> Fixture {
    let fixture = with_example(Fixture::new());
    let root = fixture.repository.path();
    let mut settings = fs::read_to_string(root.join("treekeeper.toml")).unwrap();
    let shop = |file: &str| fs::read_to_string(root.join("configsets/shop").join(file)).unwrap();
    let schema = shop("schema.xml").replace("</schema>", "<field name='edition' type='plong'/></schema>");
    for (number, body) in bodies.iter().enumerate() {
        let name = format!("shape{number}");
        let config = format!(
            "<config><luceneMatchVersion>9.7</luceneMatchVersion><updateHandler><updateLog/></updateHandler>\
             <schemaFactory class='ClassicIndexSchemaFactory'/>{body}</config>"
        );
        let directory = root.join("configsets").join(&name);
        fs::create_dir(&directory).unwrap();
        for (file, text) in [
            ("solrconfig.xml", &*config),
            ("schema.xml", &schema),
            ("stopwords.txt", "a"),
        ] {
            fs::write(directory.join(file), text).unwrap();
        }
        let documents = r#"[{"id": "1", "name": "sofa", "edition": 1, "_version_": 1712345678901234567}]"#;
        fs::write(root.join(format!("documents/{name}.json")), documents).unwrap();
        settings += &format!("[[collection]]\nname = '{name}'\nconfigset = '{name}'\n");
    }
    fs::write(root.join("treekeeper.toml"), settings).unwrap();
    fixture.commit_work_tree("The base");
    fixture
}

/// Replaces a text in the configurations of `with_configurations`, and commits that.
fn edit_configurations(fixture: &Fixture, from: &str, to: &str) {
    for entry in fs::read_dir(fixture.repository.path().join("configsets")).unwrap() {
        let file = entry.unwrap().path().join("solrconfig.xml");
        fs::write(&file, fs::read_to_string(&file).unwrap().replace(from, to)).unwrap();
    }
    fixture.commit_work_tree("A change");
}

fn select(list: &str, parameters: &[(&str, &str)]) -> String {
    let parameter = |(name, value): &(&str, &str)| format!("<str name='{name}'>{value}</str>");
    let parameters: String = parameters.iter().map(parameter).collect();
    format!(
        "<requestHandler name='/select' class='solr.SearchHandler'>\
         <lst name='{list}'>{parameters}</lst></requestHandler>"
    )
}

#[test]
fn script_accepts_a_harmless_change_to_unusual_configsets() {
    let chain = |processor: &str| {
        format!(
            "{}<updateRequestProcessorChain default='true'>{processor}\
             <processor class='solr.RunUpdateProcessorFactory'/></updateRequestProcessorChain>",
            select("defaults", &[("df", "name")])
        )
    };
    let fixture = with_configurations(&[
        &select("defaults", &[("defType", "edismax"), ("qf", "name")]),
        &select(
            "defaults",
            &[("df", "name"), ("group", "true"), ("group.field", "id")],
        ),
        &select("invariants", &[("df", "name"), ("wt", "xml")]),
        &select("invariants", &[("df", "name"), ("fq", "price:7")]),
        &select("defaults", &[]),
        "<requestHandler name='search' class='solr.SearchHandler' default='true'/>",
        &chain(
            "<processor class='solr.DocBasedVersionConstraintsProcessorFactory'>\
             <str name='versionField'>edition</str></processor>",
        ),
        &chain("<processor class='solr.IgnoreCommitOptimizeUpdateProcessorFactory'/>"),
    ]);
    let queries = "shape0 1 sofa\nshape1 1 sofa\nshape2 1 sofa\nshape3 0 sofa\nshape4 1 name:sofa\n";
    fs::write(fixture.repository.path().join("queries.txt"), queries).unwrap();
    edit_configurations(
        &fixture,
        "</config>",
        "<query><maxBooleanClauses>512</maxBooleanClauses></query></config>",
    );
    try_change(&fixture, SOLR_10, 0, "Nothing else has failed.");
}

#[test]
fn script_fails_unless_its_queries_find_their_hits() {
    let fixture = example();
    edit(&fixture, "stopwords.txt", "with", "with\nsofa");
    try_change(&fixture, SOLR_10, 1, "products has 0 hits for sofa, instead of 2");

    let queries = fixture.repository.path().join("queries.txt");
    for (text, words) in [
        ("# none\nproducts 0 sofa\n", "no query that expects a hit"),
        (
            "products sofa\n",
            "needs a collection, a number of hits and a query",
        ),
    ] {
        fs::write(&queries, text).unwrap();
        try_change(&fixture, SOLR_10, 1, words);
    }
    fs::remove_file(queries).unwrap();
    try_change(&fixture, SOLR_10, 1, "queries.txt is missing");
}

#[test]
fn script_fails_on_a_misspelled_lazy_handler_class() {
    for (path, class, code, words) in [
        ("/terms", "SearchHandler", 9, "/terms now responds with 500"),
        (
            "/analysis/field",
            "FieldAnalysisRequestHandler",
            1,
            "Error loading class",
        ),
    ] {
        let lazy = format!(
            "<requestHandler name='{path}' startup='lazy' class='solr.{class}'>\
            <lst name='defaults'><str name='df'>name</str></lst></requestHandler>"
        );
        let fixture = with_configurations(&[&(select("defaults", &[("df", "name")]) + &lazy)]);
        edit_configurations(&fixture, "'lazy' class='solr.", "'lazy' class='solr.Mis");
        try_change(&fixture, SOLR_10, code, words);
    }
}

#[test]
fn script_accepts_repairs_and_retirements_but_rejects_a_failing_handler() {
    let fixture = example();
    edit(&fixture, "schema.xml", "lowercase", "lowercas");
    edit(&fixture, "schema.xml", "lowercas", "lowercase");
    try_change(&fixture, SOLR_10, 0, "the upgrade is not tried");

    let repository = &fixture.repository;
    repository.git(&["mv", "configsets/shop", "configsets/spare"]);
    repository.git(&["rm", "documents/products.json"]);
    fs::write(repository.path().join("queries.txt"), "").unwrap();
    let settings = repository.path().join("treekeeper.toml");
    fs::write(
        &settings,
        fs::read_to_string(&settings)
            .unwrap()
            .split("[[collection]]")
            .next()
            .unwrap(),
    )
    .unwrap();
    fixture.commit_work_tree("Retire the shop");
    try_change(
        &fixture,
        SOLR_10,
        0,
        "no collection has loaded the configset spare",
    );

    let fixture = example();
    edit(
        &fixture,
        "solrconfig.xml",
        "</config>",
        "<requestHandler name='/find' class='solr.SearchHandler'/></config>",
    );
    try_change(&fixture, SOLR_10, 1, "error: /find of products fails");
}

#[test]
fn declared_reindex_is_allowed_once_in_the_script_and_both_stages() {
    let fixture = with_example(Fixture::builder().clusters(&["dev-1", "prod-1"]).build());
    let mut configuration = format!(
        "git.url = {:?}\nallow_from_git = ['reindex']\n[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\napprove = true\n",
        fixture.repository.url()
    );
    let first = fixture.commit_work_tree("The example");
    let settings = fixture.repository.path().join("treekeeper.toml");
    fs::write(
        &settings,
        fs::read_to_string(&settings).unwrap() + "[[allow]]\nreindex = 'shop'\nreason = 'OPS-12'\n",
    )
    .unwrap();
    let declared = edit(&fixture, "schema.xml", "type=\"pint\"", "type=\"plong\"");
    try_change(&fixture, SOLR_10, 0, "The change works.");

    let mut nodes = Vec::new();
    for stage in ["dev", "prod"] {
        let connect = &fixture.clusters[&format!("{stage}-1")].connect;
        let solr = SolrNode::start(connect, "");
        let alone = Treekeeper::new(connect, fixture.repository.path());
        alone.configure(&format!("solr.url = '{}'", solr.url()));
        alone.run(&["sync", "--revision", &first]).expect(0);
        alone
            .run(&["collections", "--create", "--minimal", "--yes"])
            .expect(0);
        solr.ask("products/update?commit=true", r#"[{"id":"1","price":1}]"#);
        configuration += &format!(
            "[clusters.{stage}-1]\nzookeeper = '{connect}'\nstage = '{stage}'\nsolr.url = '{}'\n",
            solr.url()
        );
        nodes.push(solr);
    }
    fixture.configure(&configuration);
    let (mut daemon, address) = fixture.serve(&["--poll", "1s"]);
    fixture.wait_for_verdict("dev-1", &declared, "passed");
    assert_eq!(fixture.version_of("prod-1"), first);

    let head = format!("GET /fleet/approve?stage=prod&commit={declared} HTTP/1.1\r\nHost: localhost");
    let (_, form) = crate::support::requests::request(&address, &head, "");
    assert!(
        form.contains("allowed by the commit") && form.contains("OPS-12"),
        "{form}"
    );
    assert!(
        form.contains("stage dev has not finished its reindex of products in dev-1"),
        "{form}"
    );
    let (_, pipeline) = crate::support::requests::request(&address, "GET / HTTP/1.1\r\nHost: localhost", "");
    assert!(pipeline.contains("<progress value=\"0\" max=\"1\""), "{pipeline}");
    nodes[0].ask("products/update?commit=true", r#"{"delete":{"query":"*:*"}}"#);
    wait("the end of the reindex", || {
        let said = fixture.run(&format!("approve prod {declared} --dry-run")).stderr;
        said.contains("the earlier stages no longer owe a reindex")
    });
    nodes[0].ask("products/update?commit=true", r#"[{"id":"1","price":1}]"#);
    fixture.run(&format!("approve prod {declared} --yes")).expect(0);
    fixture.wait_for_verdict("prod-1", &declared, "passed");

    edit(
        &fixture,
        "schema.xml",
        "\"price\" type=\"plong\"",
        "\"price\" type=\"string\"",
    );
    daemon.line_with("TK1031");
    assert!(
        fixture
            .run("plan --cluster dev-1")
            .stderr
            .contains("was already used")
    );
}

/// Runs the script on the last commit, and checks its result.
fn try_change(fixture: &Fixture, version: &'static str, code: i32, words: &str) {
    let home = tempfile::tempdir().unwrap();
    let ports = free_ports(2);
    let solr = SolrNode::script(version, home.path());
    let start = format!(
        "#!/bin/sh\nexec {:?} start --foreground --force --port $SOLR_PORT --zk-host $ZK_HOST --solr-home {:?}\n",
        solr.get_program(),
        home.path()
    );
    fs::write(fixture.repository.path().join("start-solr"), start).unwrap();

    let own = Path::new(env!("CARGO_BIN_EXE_treekeeper")).parent().unwrap();
    let path = format!(
        "{}:{}:{}",
        own.display(),
        std::env::var("PATH").unwrap(),
        program("").display()
    );
    let output = Command::new(fixture.repository.path().join("try-change"))
        .arg("HEAD~1")
        .envs(solr.get_envs().filter_map(|(name, value)| Some((name, value?))))
        .env("PATH", path)
        .env("HOME", fixture.repository.home())
        .env("SOLR_PORT", ports[0].to_string())
        .env("STOP_PORT", ports[1].to_string())
        .env("GC_TUNE", "-XX:+UseSerialGC -XX:TieredStopAtLevel=1")
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr) + String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.code() == Some(code) && said.contains(words),
        "{words}: {said}"
    );
}
