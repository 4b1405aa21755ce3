//! `init`: a live cluster becomes a repository whose first sync changes no znode.

use std::fs;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const SECRET: &str = "canary-4711";

/// Creates znodes with their missing parents.
pub fn fill(fixture: &Fixture, znodes: &[(&str, &str)]) {
    for (path, data) in znodes {
        for (end, _) in path.match_indices('/').skip(1) {
            fixture.session().create_if_absent(&path[..end], b"");
        }
        fixture
            .session()
            .create(path, data.replace("SECRET", SECRET).as_bytes());
    }
}

pub fn init(fixture: &Fixture) -> String {
    let output = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["init", "--yes"])
        .expect(0);
    output
        .stdout
        .split("The files are staged")
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// Commits what is staged, syncs it, and fails if that changes a znode.
pub fn expect_idle_sync(fixture: &Fixture) {
    fixture.repository.commit_index("adopted");
    let before = fixture.freeze_tree();
    let output = fixture.treekeeper.run(&["sync"]).expect(0);
    assert!(!output.stderr.contains("warning"), "{}", output.stderr);
    assert_eq!(fixture.freeze_tree(), before);
    assert!(!fixture.repository.git(&["log", "--patch"]).contains(SECRET));
}

#[test]
fn solr_clickhouse_dubbo_and_spring_are_adopted_without_a_write() {
    let fixture = Fixture::new();
    fill(
        &fixture,
        &[
            ("/configs/shop", "{\"trusted\":true}"),
            ("/configs/shop/solrconfig.xml", "<config>\r\n</config>\r\n"),
            ("/configs/shop/managed-schema.xml", "<schema/>"),
            ("/configs/shop/params.json", "{}"),
            ("/configs/shop/db.properties", "password=SECRET\n"),
            ("/configs/shop/.gitignore", "*"),
            ("/collections/shop/state.json", "{}"),
            ("/live_nodes", ""),
            (
                "/security.json",
                "{\"authentication\":{\"credentials\":{\"solr\":\"SECRET\"}}}",
            ),
            ("/clickhouse/tables/1/hits/replicas", ""),
            ("/clickhouse/task_queue/ddl/query-0000000001", "x"),
            ("/clickhouse/config/remote_servers", "<a/><b/>"),
            ("/clickhouse/eu/hits/replicas/r1", "1"),
            ("/clickhouse/eu/hits/log", ""),
            ("/dubbo/config/dubbo/shop.configurators", "enabled: true\n"),
            ("/dubbo/config/mapping/org.Shop/shop", "1"),
            ("/dubbo/org.Shop/providers", ""),
            ("/config/shop,prod/server/port", "8080"),
            ("/config/shop,prod/db/password", "SECRET"),
            ("/config/flag", "on"),
            ("/services/shop", ""),
            ("/app", "{ \"threads\": 3 }"),
            ("/app/queue/item-0000000007", "work"),
        ],
    );
    fixture.session().create_ephemeral("/services/shop/1", b"{}");
    let before = fixture.freeze();
    assert_snapshot!(super::init_applications::without_servers(&init(&fixture)), @r#"
    Managed:
      /app                app.zk (tree file, 2 znodes)
      /clickhouse/config  clickhouse/config (files, 2 znodes)
      /config/flag        spring/flag (files, 1 znode)
      /config/shop,prod   spring/shop,prod.yaml (leaves, 4 znodes)
      /configs            solr/configs (files, 4 znodes)
      /dubbo/config       dubbo/config (files, 3 znodes)

    Not managed:
      /clickhouse/eu                    ClickHouse's runtime state
      /clickhouse/tables                ClickHouse's runtime state
      /clickhouse/task_queue            ClickHouse's runtime state
      /collections                      Solr's runtime state
      /dubbo/org.Shop                   Dubbo's registry
      /live_nodes                       Solr's runtime state
      /services                         runtime state: ephemeral or sequential znodes
      /app/queue/item-0*                sequential znodes
      /configs/._designer_*             written by Solr's APIs
      /configs/*/configoverlay.json     written by Solr's APIs
      /configs/*/params.json            written by Solr's APIs
      /configs/*/_*.json                written by Solr's APIs
      /configs/*/dataimport.properties  written by Solr's APIs
      /configs/shop/.gitignore          a file with this name has a special meaning to git
      /dubbo/config/mapping             written by Dubbo's providers

    Managed, but not validated:
      /dubbo/config/dubbo/shop.configurators  the data is not a valid Dubbo rule; the validation rule excludes this znode

    Excluded because they contain secrets (see [ownership] in treekeeper.toml):
      /config/shop,prod/db/password  the name, location or content indicates a secret
      /configs/shop/db.properties    line 1: password=•••
      /security.json                 line 1: {"authentication":{"credentials":•••

    To manage one of these znodes:
      1. Delete the znode's line from [ownership] in treekeeper.toml, then export the znode, as in: treekeeper export --layout files --mount /config/shop,prod/db/password adopted/config-shop,prod-db-password
      2. If the data is secret, encrypt the file with age or sops and delete the plaintext. Set the mount's `from` to the encrypted file, and add an [[encrypted]] rule (docs/secure/secrets.md).
      3. Otherwise, commit the file unchanged. To make `init` adopt the znode, list its path in `not_secret` of [secrets] in the machine configuration.

    To reload Solr's collections after a sync, add this section to the machine configuration, with your URL:
      [solr]
      url = "http://localhost:8983/solr"
    "#);
    assert_eq!(fixture.freeze(), before);
    assert_snapshot!(fs::read_to_string(fixture.repository.path().join("treekeeper.toml")).unwrap(), @r#"
    # The repository file: which files become which znodes, and the rules for them.
    # Servers and credentials belong in the machine configuration.

    # A sync keeps the changes of other clients, and is refused if a commit conflicts with them.
    on_drift = "never-overwrite"

    # ClickHouse reloads a change immediately. A rejected configuration is only logged, so add a [health] check.
    [[mount]]
    at = "/clickhouse/config"
    from = "clickhouse/config"
    layout = "files"
    directory_files = true

    # Spring refreshes once for each changed znode; beans outside its refresh scope need a restart.
    [[mount]]
    at = "/config/flag"
    from = "spring/flag"
    layout = "files"

    # Spring refreshes once for each changed znode; beans outside its refresh scope need a restart.
    [[mount]]
    at = "/config"
    from = "spring"
    layout = "leaves"

    # Solr applies a change when its collections are reloaded; [solr] in the machine configuration automates the reload.
    [[mount]]
    at = "/configs"
    from = "solr/configs"
    layout = "files"
    directory_files = true

    # Dubbo applies rules immediately. It reads dubbo.properties only at startup, so restart the application after you change that file.
    [[mount]]
    at = "/dubbo/config"
    from = "dubbo/config"
    layout = "files"
    directory_files = true

    [ownership]
    # Never read, written or deleted.
    ignore = [
      "/app/queue/item-0*",  # sequential znodes
      "/config/shop,prod/db/password",  # contains a secret
      "/configs/._designer_*",  # written by Solr's APIs
      "/configs/*/configoverlay.json",  # written by Solr's APIs
      "/configs/*/params.json",  # written by Solr's APIs
      "/configs/*/_*.json",  # written by Solr's APIs
      "/configs/*/dataimport.properties",  # written by Solr's APIs
      "/configs/shop/.gitignore",  # a file with this name has a special meaning to git
      "/configs/shop/db.properties",  # contains a secret
      "/dubbo/config/mapping",  # written by Dubbo's providers
      "/security.json",  # contains a secret
    ]

    [[validate]]
    paths = ["/clickhouse/config/**"]
    format = "xml-fragment"

    [[validate]]
    paths = ["/configs/**/*.xml"]
    format = "xml"

    [[validate]]
    paths = ["/dubbo/config/**/*.condition-router"]
    format = "yaml"
    schema = "dubbo/schemas/condition-router.json"

    [[validate]]
    paths = ["/dubbo/config/**/*.configurators"]
    format = "yaml"
    schema = "dubbo/schemas/configurators.json"
    # These znodes are invalid and are not checked.
    exclude = [
      "/dubbo/config/dubbo/shop.configurators",
    ]

    [[validate]]
    paths = ["/dubbo/config/**/*.affinity-router"]
    format = "yaml"
    schema = "dubbo/schemas/affinity-router.json"

    [[validate]]
    paths = ["/dubbo/config/**/*.tag-router"]
    format = "yaml"
    schema = "dubbo/schemas/tag-router.json"

    [[validate]]
    paths = ["/dubbo/config/**/*.script-router"]
    format = "yaml"
    schema = "dubbo/schemas/script-router.json"

    [[validate]]
    paths = ["/dubbo/config/**/*.MESHAPPRULE"]
    format = "yaml"
    schema = "dubbo/schemas/MESHAPPRULE.json"

    [[validate]]
    paths = ["/dubbo/config/**/*.migration"]
    format = "yaml"
    schema = "dubbo/schemas/migration.json"
    "#);
    expect_idle_sync(&fixture);
    fill(
        &fixture,
        &[
            ("/configs/shop/configoverlay.json", "{}"),
            ("/app/queue/item-0000000008", "more"),
        ],
    );
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
}

#[test]
fn init_handles_chroots_and_preserves_existing_files() {
    let fixture = Fixture::new();
    fill(
        &fixture,
        &[
            ("/solr/configs/shop/stopwords.txt", "a\r\nb\r\n"),
            ("/solr/live_nodes", ""),
            ("/kafka/brokers/ids", ""),
            ("/kafka/controller_epoch", "1"),
            ("/Notes", "one"),
            ("/notes", "two"),
            ("/app/s*", "password=SECRET"),
            ("/app/sx", "1"),
            ("/app/other", "2"),
            ("/config/shop/hosts[0]", "https://ada:SECRET@example.com"),
            ("/config/shop/hosts[1]", "b"),
        ],
    );
    let own = [
        ("README.md", "Ours\n"),
        (".gitattributes", "* text=auto\n"),
        (".gitignore", "*.txt\n"),
    ];
    for (name, text) in own {
        fs::write(fixture.repository.path().join(name), text).unwrap();
    }
    assert_snapshot!(super::init_applications::without_servers(&init(&fixture)), @r#"
    Managed:
      /Notes         znodes/Notes (files, 1 znode)
      /app           znodes/app.yaml (leaves, 2 znodes)
      /config/shop   spring/shop (files, 1 znode)
      /notes         znodes/notes-2 (files, 1 znode)
      /solr/configs  solr/configs (files, 3 znodes)

    Not managed:
      /kafka                                Kafka's runtime state
      /solr/live_nodes                      Solr's runtime state
      /config/shop/hosts[*]*                an item of this list is excluded; adopt the list only as a whole
      /solr/configs/._designer_*            written by Solr's APIs
      /solr/configs/*/configoverlay.json    written by Solr's APIs
      /solr/configs/*/params.json           written by Solr's APIs
      /solr/configs/*/_*.json               written by Solr's APIs
      /solr/configs/*/dataimport.properties  written by Solr's APIs

    Excluded because they contain secrets (see [ownership] in treekeeper.toml):
      /app/s*                line 1: password=•••
      /config/shop/hosts[0]  line 1: https://•••

    To manage one of these znodes:
      1. Delete the znode's line from [ownership] in treekeeper.toml, then export the znode, as in: treekeeper export --layout files --mount '/app/s*' adopted/app-s-
      2. If the data is secret, encrypt the file with age or sops and delete the plaintext. Set the mount's `from` to the encrypted file, and add an [[encrypted]] rule (docs/secure/secrets.md).
      3. Otherwise, commit the file unchanged. To make `init` adopt the znode, list its path in `not_secret` of [secrets] in the machine configuration.

    To reload Solr's collections after a sync, add this section to the machine configuration, with your URL:
      [solr]
      url = "http://localhost:8983/solr"
    "#);
    for (name, text) in own {
        assert_eq!(
            fs::read_to_string(fixture.repository.path().join(name)).unwrap(),
            text
        );
    }
    expect_idle_sync(&fixture);
    let again = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["init"])
        .expect(1);
    assert!(
        again
            .stderr
            .contains("treekeeper.toml exists; nothing was written"),
        "{}",
        again.stderr
    );
}

#[test]
fn init_writes_nothing_when_a_target_file_exists() {
    let fixture = Fixture::new();
    fill(&fixture, &[("/a", "1"), ("/b", "2")]);
    let directory = fixture.repository.place("new");
    fs::create_dir_all(directory.join("znodes")).unwrap();
    fs::write(directory.join("znodes/b"), "mine").unwrap();
    fixture.treekeeper.run_in(&directory, &["init"]).expect(1);
    assert_eq!(fs::read_to_string(directory.join("znodes/b")).unwrap(), "mine");
    assert!(!directory.join("znodes/a").exists() && !directory.join("treekeeper.toml").exists());
}

#[test]
fn init_in_a_subdirectory_stages_files_and_prints_the_path_option() {
    let fixture = Fixture::new();
    fill(&fixture, &[("/a/b c", "1")]);
    let output = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["init", "envs/prod"])
        .expect(0);
    assert!(
        output.stdout.ends_with(" --path envs/prod\n"),
        "{}",
        output.stdout
    );
    fixture.repository.commit_index("adopted");
    assert_eq!(fixture.repository.git(&["status", "--porcelain"]), "");
    fixture
        .treekeeper
        .run(&["plan", "--exit-code", "--path", "envs/prod"])
        .expect(0);
}

#[test]
fn init_writes_an_example_for_an_empty_cluster() {
    let fixture = Fixture::new();
    init(&fixture);
    fixture.repository.commit_index("adopted");
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(fixture.treekeeper.stdout(&["ls", "/example"]), "settings.yaml\n");
}

#[test]
fn many_large_and_small_files_are_searched_and_staged() {
    let fixture = Fixture::new();
    fill(&fixture, &[("/data/notes.txt", "")]);
    for number in 0..140 {
        let lines = if number % 2 == 0 { 1_200 } else { 1 };
        let text = format!("line of part {number}\r\n").repeat(lines);
        let end = if number == 138 { "password=SECRET\n" } else { "" };
        fill(&fixture, &[(&format!("/data/-{number}.txt"), &(text + end))]);
    }

    assert!(init(&fixture).contains("/data/-138.txt"));
    expect_idle_sync(&fixture);
    assert_eq!(fixture.repository.git(&["status", "--porcelain"]), "");
}
