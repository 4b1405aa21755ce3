//! Sparse checkouts, submodules, converted line endings, and configsets in unexpected places.

use std::fs;

use crate::support::fixture::Fixture;

fn with_configset() -> Fixture {
    let fixture = Fixture::new();
    for path in ["/configs", "/configs/shop"] {
        fixture.session().create(path, b"");
    }
    fixture
        .session()
        .create("/configs/shop/solrconfig.xml", b"<config/>\n");
    fixture
}

fn init(fixture: &Fixture) -> String {
    let top = fixture.repository.path();
    fixture.treekeeper.run_in(&top, &["init", "--yes"]).expect(0);
    fs::read_to_string(top.join("treekeeper.toml")).expect("a repository file")
}

#[test]
fn a_sparse_checkout_needs_only_the_mounted_files() {
    let settings = "[[mount]]\nat = '/app'\nfrom = 'app'\nlayout = 'files'\n";
    let fixture = Fixture::synced(&[
        ("treekeeper.toml", settings),
        ("app/mode", "first"),
        ("service/main.c", "code"),
    ]);
    let repository = &fixture.repository;
    let job = repository.place("job");
    let url = format!("file://{}", repository.path().display());
    repository.git(&["config", "uploadpack.allowFilter", "true"]);
    repository.git(&[
        "clone",
        "--filter=blob:none",
        "--sparse",
        &url,
        job.to_str().unwrap(),
    ]);
    let plan = || fixture.treekeeper.run_in(&job, &["plan", "--worktree"]);
    assert!(
        plan()
            .expect(1)
            .stderr
            .contains("the sparse checkout does not include app/mode")
    );

    repository.git(&[
        "-C",
        job.to_str().unwrap(),
        "sparse-checkout",
        "set",
        "--sparse-index",
        "app",
    ]);
    fs::write(job.join("app/mode"), "second").unwrap();
    assert!(
        plan()
            .expect(0)
            .stdout
            .contains("0 to create, 1 to change, 0 to delete")
    );
}

#[test]
fn init_does_not_write_into_a_submodule() {
    let fixture = with_configset();
    let commit = fixture.commit("first", &[("README.md", "")]);
    fixture
        .repository
        .git(&["update-index", "--add", "--cacheinfo", "160000", &commit, "solr"]);
    assert!(init(&fixture).contains("adopted/configs"));
    assert!(
        fixture
            .repository
            .git(&["ls-files", "--stage", "solr"])
            .starts_with("160000")
    );
}

#[test]
fn init_matches_existing_files_after_line_ending_conversion() {
    let fixture = with_configset();
    fixture.commit(
        "first",
        &[
            (".gitattributes", "* text eol=crlf\n"),
            ("shop/solrconfig.xml", "<config/>\r\n"),
        ],
    );
    assert!(init(&fixture).contains("from = \"shop\""));
}

#[test]
fn plan_warns_about_an_unmounted_configset() {
    let mount = "[[mount]]\nat = '/configs'\nfrom = 'sets'\nlayout = 'files'\nsubdirectory = 'conf'\n";
    let own = "[[mount]]\nat = '/configs/orders'\nfrom = 'sets/orders/config'\nlayout = 'files'\n";
    let fixture = Fixture::new();
    for (more, is_named) in [("", true), (own, false), ("ignore = ['/orders']", false)] {
        fixture.commit(
            "next",
            &[
                ("treekeeper.toml", &format!("{mount}{more}")),
                ("sets/shop/conf/solrconfig.xml", "<config/>"),
                ("sets/orders/config/solrconfig.xml", "<config/>"),
            ],
        );
        let said = fixture.run("plan").expect(0).stderr;
        assert_eq!(
            said.contains("sets/orders/config/solrconfig.xml is not deployed"),
            is_named,
            "{said}"
        );
    }
}
