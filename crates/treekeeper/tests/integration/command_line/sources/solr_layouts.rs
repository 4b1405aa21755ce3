//! Configsets as Solr's tools and users lay them out.

use std::fs;

use insta::assert_snapshot;

use crate::support::commands::scene::Scene;

const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";
const CONFIG: (&str, &str) = ("solr/shop/solrconfig.xml", "<config/>");

fn tree(scene: &Scene) -> String {
    let znodes = scene
        .freeze_tree()
        .into_iter()
        .filter(|(path, _)| path.starts_with("/configs/"));
    znodes
        .map(|(path, (data, ..))| format!("{path}={}\n", String::from_utf8_lossy(&data)))
        .collect()
}

fn deploy(scene: &Scene, settings: &str, files: &[(&str, &str)]) -> String {
    scene.commit("commit", &[files, &[("treekeeper.toml", settings)]].concat());
    scene.said(&["sync", "--quiet", "--allow-delete", "10"])
}

#[test]
fn conf_directories_and_directory_files_need_their_keys_and_can_be_captured() {
    let scene = Scene::new();
    let files = [
        ("solr/shop/conf/solrconfig.xml", "<config/>"),
        ("solr/shop/conf/zknode.data", "{}"),
        ("solr/shop/conf/lang/.gitkeep", ""),
        ("solr/shop/core.properties", ""),
    ];
    assert_snapshot!(deploy(&scene, MOUNT, &files), @r#"
    warning: treekeeper.toml:3: solr/shop/conf/zknode.data holds the data of its directory's znode, but would become a znode; set `directory_files = true` in the [[mount]]
    warning: treekeeper.toml:3: solr/shop/conf/lang/.gitkeep is a git or desktop metadata file, and would become a znode; set `directory_files = true` in the [[mount]] to create only the directory, or `ignore = [".gitkeep"]`
    warning: /configs/shop/conf/solrconfig.xml is not at the top of its configset, so Solr does not read it: mount the directory that holds it, or set `subdirectory = "conf"` in the mount of all configsets
    "#);
    assert!(
        scene
            .said(&["validate", &scene.repository.url()])
            .contains("TK0587")
    );

    let settings = format!("{MOUNT}subdirectory = 'conf'\ndirectory_files = true\n");
    assert_eq!(deploy(&scene, &settings, &files), "");
    assert_eq!(
        tree(&scene),
        "/configs/shop={}\n/configs/shop/lang=\n/configs/shop/solrconfig.xml=<config/>\n"
    );
    assert!(
        scene
            .printed(&["blame", "/configs/shop"])
            .contains("solr/shop/conf/zknode.data")
    );

    scene.session.set("/configs/shop", b"{\"trusted\":true}");
    scene.session.create("/configs/shop/stopwords.txt", b"the");
    scene.session.delete("/configs/shop/lang");
    scene
        .treekeeper
        .run_in(&scene.repository.path(), &["capture"])
        .expect(0);
    assert_snapshot!(scene.repository.git(&["status", "--porcelain"]), @"
     D solr/shop/conf/lang/.gitkeep
     M solr/shop/conf/zknode.data
    ?? solr/shop/conf/stopwords.txt
    ");

    scene.commit(
        "mixed",
        &[
            files[0],
            ("solr/flat/solrconfig.xml", ""),
            ("treekeeper.toml", &settings),
        ],
    );
    assert!(
        scene
            .refusal(&["sync"], 1)
            .contains("solr/flat/solrconfig.xml is outside")
    );
}

#[test]
fn an_ignored_gitkeep_goes_with_its_directory() {
    for mode in ["overwrite", "keep", "refuse", "never-overwrite"] {
        let scene = Scene::new();
        let settings = format!("on_drift = '{mode}'\n{MOUNT}");
        let files = [
            CONFIG,
            ("solr/shop/lang/.gitkeep", ""),
            ("solr/shop/lang/en.txt", ""),
        ];
        deploy(&scene, &settings, &files);
        let ignoring = settings + "ignore = ['.gitkeep']\n";
        deploy(&scene, &ignoring, &files);
        deploy(&scene, &ignoring, &[CONFIG]);
        assert!(!tree(&scene).contains("lang"), "{mode}");
    }
}

#[test]
fn files_of_solrs_apis_are_kept_unless_the_repository_defines_them() {
    let scene = Scene::new();
    deploy(&scene, MOUNT, &[CONFIG, ("solr/shop/params.json", "{}")]);
    for name in [
        "_schema_analysis_synonyms_en.json",
        "configoverlay.json",
        "other.json",
    ] {
        scene.session.create(&format!("/configs/shop/{name}"), b"{}");
    }
    deploy(&scene, MOUNT, &[CONFIG]);
    assert_snapshot!(tree(&scene), @"
    /configs/shop=
    /configs/shop/_schema_analysis_synonyms_en.json={}
    /configs/shop/configoverlay.json={}
    /configs/shop/solrconfig.xml=<config/>
    ");
    scene.said(&["diff", "--exit-code"]);

    deploy(&scene, MOUNT, &[("solr/next/solrconfig.xml", "<config/>")]);
    assert!(!tree(&scene).contains("shop"));
}

fn with_configsets(configsets: &[(&str, &str)]) -> Scene {
    let scene = Scene::new();
    scene.session.create("/configs", b"");
    for (name, config) in configsets {
        scene
            .session
            .create(&format!("/configs/{name}"), b"{\"trusted\":true}");
        scene
            .session
            .create(&format!("/configs/{name}/solrconfig.xml"), config.as_bytes());
        scene
            .session
            .create(&format!("/configs/{name}/stopwords.txt"), b"the");
    }
    scene
}

#[test]
fn init_mounts_the_directory_that_holds_a_live_configset() {
    for directory in ["solr/conf", "solr", "solr/configs/shop", "sets/shop/conf"] {
        let scene = with_configsets(&[
            ("shop", "<config/>"),
            ("_default", "<config/>"),
            ("logs", "<config></config>"),
        ]);
        let stopwords = format!("{directory}/stopwords.txt");
        scene.commit(
            "own",
            &[
                (&format!("{directory}/solrconfig.xml"), "<config/>"),
                (&stopwords, "the"),
                (&format!("{directory}/.gitignore"), ""),
                ("logs/solrconfig.xml", "<config/>"),
            ],
        );
        let warnings = scene.said(&["init", "--yes", &scene.repository.url()]);
        assert!(
            warnings.contains("/configs/logs was copied, because logs differs"),
            "{warnings}"
        );
        scene.repository.commit_index("Adopt");
        assert!(
            scene.said(&["sync"]).contains("0 created, 0 changed, 0 deleted"),
            "{directory}"
        );

        fs::write(scene.repository.path().join(stopwords), "an").unwrap();
        scene.repository.git(&["commit", "--all", "--message", "Edit"]);
        assert!(scene.said(&["sync"]).contains("0 created, 1 changed, 0 deleted"));
        assert!(tree(&scene).contains("/configs/shop/stopwords.txt=an"));
    }
}

#[test]
fn init_warns_of_an_excluded_solrconfig_and_both_overrides_work() {
    let scene = with_configsets(&[("shop", "<config><!-- Basic dXNlcjpwYXNz --></config>")]);
    let output = scene
        .treekeeper
        .run_in(&scene.repository.path(), &["init", "--yes"])
        .expect(0);
    assert!(
        output
            .stderr
            .contains("warning: /configs/shop/solrconfig.xml is left out"),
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
    let settings = scene.repository.path().join("treekeeper.toml");
    fs::write(
        &settings,
        fs::read_to_string(&settings)
            .unwrap()
            .replace("\"/configs/shop/solrconfig.xml\",", ""),
    )
    .unwrap();
    scene
        .treekeeper
        .run_in(&scene.repository.path(), &export)
        .expect(0);
    scene.repository.git(&["add", "--all"]);
    scene.repository.commit_index("Adopt");
    scene.said(&["sync"]);
    assert!(
        scene
            .printed(&["blame", "/configs/shop/solrconfig.xml"])
            .contains("adopted/")
    );

    scene.configure("[secrets]\nnot_secret = ['/configs/shop/solrconfig.xml']");
    let again = scene.repository.place("again");
    scene.said(&["init", "--yes", again.to_str().unwrap()]);
    assert!(again.join("solr/configs/shop/solrconfig.xml").exists());
}
