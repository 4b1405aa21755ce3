//! Configsets as Solr's tools and users lay them out.

use std::fs;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";
const CONFIG: (&str, &str) = ("solr/shop/solrconfig.xml", "<config/>");

fn tree(fixture: &Fixture) -> String {
    let znodes = fixture
        .freeze_tree()
        .into_iter()
        .filter(|(path, _)| path.starts_with("/configs/"));
    znodes
        .map(|(path, (data, ..))| format!("{path}={}\n", String::from_utf8_lossy(&data)))
        .collect()
}

fn deploy(fixture: &Fixture, settings: &str, files: &[(&str, &str)]) -> String {
    fixture.commit("commit", &[files, &[("treekeeper.toml", settings)]].concat());
    fixture.said(&["sync", "--quiet", "--allow-delete", "10"])
}

#[test]
fn conf_subdirectories_and_directory_files_are_opt_in_and_can_be_captured() {
    let fixture = Fixture::new();
    let files = [
        ("solr/shop/conf/solrconfig.xml", "<config/>"),
        ("solr/shop/conf/zknode.data", "{}"),
        ("solr/shop/conf/lang/.gitkeep", ""),
        ("solr/shop/core.properties", ""),
    ];
    assert_snapshot!(deploy(&fixture, MOUNT, &files), @r#"
    warning: /configs/shop/conf/solrconfig.xml is not at the top of its configset, so Solr does not read it: mount the directory that contains the file, or set `subdirectory = "conf"` in the mount of all configsets
    warning: treekeeper.toml:3: solr/shop/conf/zknode.data contains its directory's znode data, but would become a separate znode; set `directory_files = true` in the [[mount]]
    warning: treekeeper.toml:3: solr/shop/conf/lang/.gitkeep is a git or desktop metadata file that would become a znode; set `directory_files = true` in the [[mount]] to create only the directory, or `ignore = [".gitkeep"]`
    "#);
    assert!(
        fixture
            .said(&["validate", &fixture.repository.url()])
            .contains("TK0587")
    );

    let settings = format!("{MOUNT}subdirectory = 'conf'\ndirectory_files = true\n");
    assert_eq!(deploy(&fixture, &settings, &files), "");
    assert_eq!(
        tree(&fixture),
        "/configs/shop={}\n/configs/shop/lang=\n/configs/shop/solrconfig.xml=<config/>\n"
    );
    assert!(
        fixture
            .printed(&["blame", "/configs/shop"])
            .contains("solr/shop/conf/zknode.data")
    );

    fixture.session().set("/configs/shop", b"{\"trusted\":true}");
    fixture.session().create("/configs/shop/stopwords.txt", b"the");
    fixture.session().delete("/configs/shop/lang");
    fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["capture"])
        .expect(0);
    assert_snapshot!(fixture.repository.git(&["status", "--porcelain"]), @"
     D solr/shop/conf/lang/.gitkeep
     M solr/shop/conf/zknode.data
    ?? solr/shop/conf/stopwords.txt
    ");

    fixture.commit(
        "mixed",
        &[
            files[0],
            ("solr/flat/solrconfig.xml", ""),
            ("treekeeper.toml", &settings),
        ],
    );
    assert!(
        fixture
            .refusal(&["sync"], 1)
            .contains("solr/flat/solrconfig.xml is outside")
    );
}

#[test]
fn ignored_gitkeep_is_deleted_with_its_directory() {
    for mode in ["overwrite", "keep", "refuse", "never-overwrite"] {
        let fixture = Fixture::new();
        let settings = format!("on_drift = '{mode}'\n{MOUNT}");
        let files = [
            CONFIG,
            ("solr/shop/lang/.gitkeep", ""),
            ("solr/shop/lang/en.txt", ""),
        ];
        deploy(&fixture, &settings, &files);
        let ignoring = settings + "ignore = ['.gitkeep']\n";
        deploy(&fixture, &ignoring, &files);
        deploy(&fixture, &ignoring, &[CONFIG]);
        assert!(!tree(&fixture).contains("lang"), "{mode}");
    }
}

#[test]
fn files_written_by_solr_apis_are_kept_unless_defined_in_git() {
    let fixture = Fixture::new();
    fixture.overwrite_drift();
    deploy(&fixture, MOUNT, &[CONFIG, ("solr/shop/params.json", "{}")]);
    for name in [
        "_schema_analysis_synonyms_en.json",
        "configoverlay.json",
        "other.json",
    ] {
        fixture.session().create(&format!("/configs/shop/{name}"), b"{}");
    }
    deploy(&fixture, MOUNT, &[CONFIG]);
    assert_snapshot!(tree(&fixture), @"
    /configs/shop=
    /configs/shop/_schema_analysis_synonyms_en.json={}
    /configs/shop/configoverlay.json={}
    /configs/shop/solrconfig.xml=<config/>
    ");
    fixture.said(&["diff", "--exit-code"]);

    deploy(&fixture, MOUNT, &[("solr/next/solrconfig.xml", "<config/>")]);
    assert!(!tree(&fixture).contains("shop"));
}

fn with_configsets(configsets: &[(&str, &str)]) -> Fixture {
    let fixture = Fixture::new();
    fixture.session().create("/configs", b"");
    for (name, config) in configsets {
        fixture
            .session()
            .create(&format!("/configs/{name}"), b"{\"trusted\":true}");
        fixture
            .session()
            .create(&format!("/configs/{name}/solrconfig.xml"), config.as_bytes());
        fixture
            .session()
            .create(&format!("/configs/{name}/stopwords.txt"), b"the");
    }
    fixture
}

#[test]
fn init_mounts_the_directory_that_holds_a_live_configset() {
    for directory in ["solr/conf", "solr", "solr/configs/shop", "sets/shop/conf"] {
        let fixture = with_configsets(&[
            ("shop", "<config/>"),
            ("_default", "<config/>"),
            ("logs", "<config></config>"),
        ]);
        let stopwords = format!("{directory}/stopwords.txt");
        fixture.commit(
            "own",
            &[
                (&format!("{directory}/solrconfig.xml"), "<config/>"),
                (&stopwords, "the"),
                (&format!("{directory}/.gitignore"), ""),
                ("logs/solrconfig.xml", "<config/>"),
            ],
        );
        let warnings = fixture.said(&["init", "--yes", &fixture.repository.url()]);
        assert!(
            warnings.contains("/configs/logs was copied, because logs differs"),
            "{warnings}"
        );
        fixture.repository.commit_index("Adopt");
        assert!(
            fixture
                .said(&["sync"])
                .contains("0 created, 0 changed, 0 deleted"),
            "{directory}"
        );

        fs::write(fixture.repository.path().join(stopwords), "an").unwrap();
        fixture.repository.git(&["commit", "--all", "--message", "Edit"]);
        assert!(
            fixture
                .said(&["sync"])
                .contains("0 created, 1 changed, 0 deleted")
        );
        assert!(tree(&fixture).contains("/configs/shop/stopwords.txt=an"));
    }
}

#[test]
fn init_names_a_configset_that_stands_beside_other_files() {
    let fixture = with_configsets(&[("shop", "<config/>")]);
    let tests = ["a_spec.rb", "b_spec.rb", "c_spec.rb", "d_spec.rb"].map(|name| (name, "# a test"));
    fixture.commit("own", &[&tests[..], &[("solrconfig.xml", "<config/>")]].concat());

    let warnings = fixture.said(&["init", "--yes", &fixture.repository.url()]);
    assert!(
        warnings.contains("/configs/shop was copied, because the top of the repository"),
        "{warnings}"
    );
}

#[test]
fn init_warns_of_an_excluded_solrconfig_and_both_overrides_work() {
    let fixture = with_configsets(&[("shop", "<config><!-- Basic dXNlcjpwYXNz --></config>")]);
    let output = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["init", "--yes"])
        .expect(0);
    assert!(
        output
            .stderr
            .contains("warning: /configs/shop/solrconfig.xml is excluded"),
        "{}",
        output.stderr
    );

    let options = output
        .stdout
        .lines()
        .find_map(|line| line.split_once(" --layout "))
        .unwrap()
        .1;
    let export: Vec<&str> = ["export", "--layout"]
        .into_iter()
        .chain(options.split(' '))
        .collect();
    let settings = fixture.repository.path().join("treekeeper.toml");
    fs::write(
        &settings,
        fs::read_to_string(&settings)
            .unwrap()
            .replace("\"/configs/shop/solrconfig.xml\",", ""),
    )
    .unwrap();
    fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &export)
        .expect(0);
    fixture.repository.git(&["add", "--all"]);
    fixture.repository.commit_index("Adopt");
    fixture.said(&["sync"]);
    assert!(
        fixture
            .printed(&["blame", "/configs/shop/solrconfig.xml"])
            .contains("adopted/")
    );

    fixture.configure("[secrets]\nnot_secret = ['/configs/shop/solrconfig.xml']");
    let again = fixture.repository.place("again");
    fixture.said(&["init", "--yes", again.to_str().unwrap()]);
    assert!(again.join("solr/configs/shop/solrconfig.xml").exists());
}
