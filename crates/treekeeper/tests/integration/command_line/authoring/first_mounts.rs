//! A repository without our files is shown a repository file that works for it.

use insta::assert_snapshot;
use treekeeper_testkit::repository::Repository;

use crate::support::treekeeper::Treekeeper;

/// Returns the suggestion for a repository with these files, after checking it with every command that gives it.
fn suggestion(names: &[&str]) -> String {
    let text = |name: &str| match name.rsplit('.').next() {
        Some("yml") => "port: 80\n---\nspring.config.activate.on-profile: prod\nport: 443\n",
        _ if name.contains("schema") => "<schema/>",
        _ => "<config/>",
    };
    let files = Vec::from_iter(names.iter().map(|name| (*name, text(name))));
    let repository = Repository::new();
    let base = repository.commit(&[("README.md", "")]);
    repository.commit(&files);
    let treekeeper = Treekeeper::offline();
    let run = |arguments: &[&str], status| treekeeper.run_in(&repository.path(), arguments).expect(status);

    let said = run(&["validate"], 1).stderr;
    let (_, file) = said.split_once("treekeeper.toml:\n\n").expect(&said);
    assert!(run(&["plan", "--base", &base], 1).stderr.ends_with(file));
    assert!(
        run(&["plan", "--base", &base, "--worktree"], 1)
            .stderr
            .ends_with(file)
    );
    let comment = run(&["plan", "--base", &base, "--format", "markdown"], 1).stdout;
    assert!(comment.contains(&format!("```toml\n{file}```")), "{comment}");
    assert_eq!(repository.git(&["status", "--porcelain"]), "");

    repository.commit(&[&files[..], &[("treekeeper.toml", file)]].concat());
    run(&["validate"], 0);
    let plan = run(&["plan", "--base", &base, "--verbose"], 0).stdout;
    let znodes = plan.lines().filter(|line| line.starts_with("+ /"));
    let znodes = znodes.filter_map(|line| line.split(' ').nth(1));
    format!("{file}\n{}", Vec::from_iter(znodes).join(" "))
}

#[test]
fn configsets_in_one_directory_share_a_mount() {
    assert_snapshot!(suggestion(&["solr/shop/solrconfig.xml", "solr/logs/schema.xml", "solr/solr.xml"]), @r#"
    on_drift = "never-overwrite"

    [[mount]]
    at = "/configs"
    from = "solr"
    layout = "files"
    ignore = ["/solr.xml", "/_default"]

    [[validate]]
    paths = ["/configs/**/*.xml"]
    format = "xml"

    /configs /configs/logs /configs/logs/schema.xml /configs/shop /configs/shop/solrconfig.xml
    "#);
    assert_snapshot!(suggestion(&[
        "app/solr/shop/conf/solrconfig.xml",
        "app/solr/shop/core.properties",
        "app/solr/logs/conf/solrconfig.xml",
        "app/src/main/resources/application.yml",
        "test/shop/solrconfig.xml",
    ]), @r#"
    on_drift = "never-overwrite"

    [[mount]]
    at = "/configs"
    from = "app/solr"
    layout = "files"
    subdirectory = "conf"
    ignore = ["/_default"]

    [[mount]]
    at = "/configs/shop-2"
    from = "test/shop"
    layout = "files"

    [[validate]]
    paths = ["/configs/**/*.xml"]
    format = "xml"

    /configs /configs/logs /configs/logs/solrconfig.xml /configs/shop /configs/shop/solrconfig.xml /configs/shop-2 /configs/shop-2/solrconfig.xml
    "#);
}

#[test]
fn configsets_at_the_top_get_their_own_mounts() {
    assert_snapshot!(suggestion(&["shop \"1\"/solrconfig.xml", "solr/conf/solrconfig.xml", "pom.xml"]), @r#"
    on_drift = "never-overwrite"

    [[mount]]
    at = "/configs/shop \"1\""
    from = "shop \"1\""
    layout = "files"

    [[mount]]
    at = "/configs/solr"
    from = "solr/conf"
    layout = "files"

    [[validate]]
    paths = ["/configs/**/*.xml"]
    format = "xml"

    /configs /configs/shop /configs/shop /configs/solr /configs/solr/solrconfig.xml
    "#);
    assert_snapshot!(suggestion(&["solrconfig.xml", "lang/schema.xml", "README.md"]), @r#"
    on_drift = "never-overwrite"

    [[mount]]
    at = "/configs/NAME"
    from = "."
    layout = "files"
    ignore = [".*", "*.md", "/treekeeper.toml"]

    [[validate]]
    paths = ["/configs/**/*.xml"]
    format = "xml"

    /configs /configs/NAME /configs/NAME/lang /configs/NAME/lang/schema.xml /configs/NAME/solrconfig.xml
    "#);
}

#[test]
fn spring_files_are_mounted_as_leaves() {
    assert_snapshot!(suggestion(&["application.yml", "shop.yml", "data.json", "old/application.yml"]), @r#"
    on_drift = "never-overwrite"

    [[mount]]
    at = "/config"
    from = "."
    layout = "leaves"
    ignore = ["*.json"]
    profiles = ["default"]  # the active Spring profiles

    /config /config/application /config/application/port /config/shop /config/shop/port
    "#);
}

#[test]
fn every_configset_gets_a_mount() {
    let files = Vec::from_iter((0..30).map(|number| format!("app-{number}/conf/solrconfig.xml")));
    let said = suggestion(&Vec::from_iter(files.iter().map(String::as_str)));
    assert_eq!(said.matches("[[mount]]").count(), 30, "{said}");
    assert_eq!(said.matches("/solrconfig.xml").count(), 30, "{said}");
}

#[test]
fn compose_files_and_built_in_spring_files_are_never_mounted() {
    assert_snapshot!(suggestion(&[
        "src/application.yml",
        "target/application.yml",
        "ops/config/application.yml",
        "ops/config/composer.yml",
        "ops/config/compose.yml",
        "ops/config/docker-compose.prod.yml",
    ]), @r#"
    on_drift = "never-overwrite"

    [[mount]]
    at = "/config"
    from = "ops/config"
    layout = "leaves"
    ignore = ["/compose.yml", "/docker-compose.prod.yml"]
    profiles = ["default"]  # the active Spring profiles

    /config /config/application /config/application/port /config/composer /config/composer/port
    "#);
    for names in [
        [
            "solrconfig.xml",
            "docker-compose.yml",
            "src/main/resources/application.yml",
        ],
        [
            "src/shop/conf/solrconfig.xml",
            "src/shop/conf/compose.yml",
            "src/shop/conf/bootstrap-prod.yml",
        ],
    ] {
        let said = suggestion(&names);
        let znodes = said.lines().next_back().unwrap();
        assert!(
            znodes.ends_with("/solrconfig.xml") && !znodes.contains(".yml"),
            "{said}"
        );
    }
}

#[test]
fn other_directories_are_told_of_tree_files_and_mounts() {
    let repository = Repository::new();
    let hint = |files: &[(&str, &str)]| {
        repository.commit(files);
        Treekeeper::offline()
            .run_in(&repository.path(), &["validate"])
            .expect(1)
            .stderr
    };
    let plain = hint(&[("README.md", "")]);
    assert_snapshot!(plain, @"
    error[TK1210]: no tree files in .
    hint: pass a directory that has tree files (*.zk or *.zkx, in lowercase), or a treekeeper.toml that mounts ordinary files
    ");
    let built_in = [
        "server/src/main/resources/application.yml",
        "target/classes/application.yml",
    ];
    assert_eq!(hint(&built_in.map(|name| (name, ""))), plain);
    assert_eq!(
        hint(&[("solr/shop/solrconfig.xml", ""), ("zk/treekeeper.toml", "")]),
        plain
    );
}
