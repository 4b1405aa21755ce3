//! `collections --create` and the script of `examples/solr` beside a real Solr.

use std::fs;
use std::path::Path;
use std::process::Command;

use treekeeper_testkit::launcher::free_ports;

use super::ROOT;
use crate::parts::program;
use crate::solr_cloud::{SOLR_9, SOLR_10, SolrNode};
use crate::support::fixture::Fixture;

fn example() -> Fixture {
    let fixture = Fixture::new();
    let copied = Command::new("cp")
        .arg("-R")
        .arg(format!("{ROOT}/examples/solr/."))
        .arg(fixture.repository.path())
        .status();
    assert!(copied.unwrap().success());
    fixture.commit_work_tree("The example");
    fixture
}

fn edit(fixture: &Fixture, name: &str, from: &str, to: &str) {
    let file = fixture.repository.path().join("configsets/shop").join(name);
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(from, to)).unwrap();
    fixture.commit_work_tree("A change");
}

#[test]
fn an_empty_cluster_gets_a_collection_that_answers_and_a_second_run_changes_nothing() {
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
fn the_script_passes_a_good_change_and_names_the_cause_of_a_bad_one() {
    for (version, name, from, to, code, words) in [
        (SOLR_9, "stopwords.txt", "with", "and", 0, "The change works."),
        (SOLR_10, "stopwords.txt", "with", "and", 0, "The change works."),
        (
            SOLR_10,
            "solrconfig.xml",
            "SearchHandler",
            "SerchHandler",
            9,
            "Error loading class 'solr.SerchHandler'",
        ),
        (
            SOLR_9,
            "schema.xml",
            "stopwords.txt",
            "gone.txt",
            9,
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
        let (fixture, home, ports) = (example(), tempfile::tempdir().unwrap(), free_ports(2));
        edit(&fixture, name, from, to);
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
            "{to}: {said}"
        );
    }
}
