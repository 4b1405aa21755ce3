//! `init --add`: adopts one subtree into a new or an existing repository.

use std::fs;

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, Permissions};

use super::init::{expect_idle_sync, fill, init};
use super::init_applications::without_servers;
use crate::support::fixture::Fixture;
use crate::support::other_client::wait;
use crate::support::treekeeper::Output;

const CAREFUL: &str = "on_drift = \"never-overwrite\"\n";
const SHOP: &str = "[[mount]]\nat = '/shop'\nfrom = 'shop.yml'\nlayout = 'leaves'\n";

fn run(fixture: &Fixture, command: &str) -> Output {
    let words: Vec<&str> = command.split(' ').collect();
    fixture.treekeeper.run_in(&fixture.repository.path(), &words)
}

fn add(fixture: &Fixture, path: &str) -> Output {
    run(fixture, &format!("init --add {path}"))
}

fn read(fixture: &Fixture, file: &str) -> String {
    fs::read_to_string(fixture.repository.path().join(file)).unwrap()
}

fn changed_files(fixture: &Fixture) -> String {
    fixture
        .repository
        .git(&["status", "--short", "--ignored", "--untracked-files=all"])
}

/// Creates the znodes of a job scheduler, a transaction coordinator's client and a service with a leader election.
fn applications(fixture: &Fixture) {
    fill(
        fixture,
        &[
            ("/jobs/report", "org.example.Report"),
            ("/jobs/report/config", "cron: 0/5 * * * * ?\njobName: report\n"),
            ("/jobs/report/servers/192.0.2.7", "ENABLED"),
            ("/jobs/report/sharding/0/instance", "192.0.2.7@-@41"),
            ("/jobs/report/instances", ""),
            ("/seata/seata.properties", "service.vgroupMapping.shop=default\n"),
            ("/till/config", "192.0.2.7"),
            ("/till/config/timeout", "500"),
            ("/till/config/password", "SECRET"),
            ("/till/counters/receipt", "0"),
            ("/till/leader", ""),
            ("/till/rules/lock", "x"),
        ],
    );
    for path in ["/jobs/report/instances/a", "/till/leader/a", "/till/rules/lock/a"] {
        fixture.session().create_ephemeral(path, b"a");
    }
    for _ in 0..60 {
        fixture.session().set("/till/counters/receipt", b"1");
    }
}

#[test]
fn suggested_commands_adopt_only_application_configuration() {
    let fixture = Fixture::new();
    applications(&fixture);
    let said = without_servers(&init(&fixture));
    assert_snapshot!(said, @"
    Managed:
      /seata  znodes/seata (files, 2 znodes)

    Not managed:
      /jobs  the subtree appears to be an application's state: /jobs/report/instances/a is ephemeral
      /till  the subtree appears to be an application's state: /till/leader/a is ephemeral

    These parts of an application's state appear to be configuration. To adopt one:
      treekeeper init --add /jobs/report/config
      treekeeper init --add /till/config
    ");
    expect_idle_sync(&fixture);

    for command in said
        .lines()
        .filter_map(|line| line.trim().strip_prefix("treekeeper "))
    {
        assert_eq!(run(&fixture, command).expect(0).stderr, "");
        expect_idle_sync(&fixture);
    }
    assert_eq!(changed_files(&fixture), "");
    assert_eq!(
        read(&fixture, "znodes/till-config.yaml"),
        "\"\": 192.0.2.7\ntimeout: 500\n"
    );

    fixture
        .session()
        .set("/jobs/report/sharding/0/instance", b"192.0.2.7@-@42");
    fixture.session().set("/till/counters/receipt", b"2");
    fixture.run("status").expect(0);
}

#[test]
fn adding_runtime_state_warns_and_ignores_frequently_written_znodes() {
    let fixture = Fixture::new();
    applications(&fixture);
    assert_snapshot!(add(&fixture, "/till").expect(0).stderr, @"warning: the files include /till, although the subtree appears to be an application's state: /till/leader/a is ephemeral");
    let settings = read(&fixture, "treekeeper.toml");
    assert!(
        settings.contains(CAREFUL) && settings.contains("\"/till/counters/receipt\","),
        "{settings}"
    );
    assert!(!settings.contains("seata"), "{settings}");
    expect_idle_sync(&fixture);
}

#[test]
fn init_writes_no_example_for_a_cluster_with_only_runtime_state() {
    let fixture = Fixture::new();
    fill(&fixture, &[("/brokers/ids", "")]);
    assert!(init(&fixture).contains("/brokers"));
    assert_eq!(changed_files(&fixture), "");
}

#[test]
fn init_add_rejects_runtime_state_secrets_and_managed_subtrees() {
    let mount = SHOP.replace("/shop", "/apps/shop");
    let fixture = Fixture::synced(&[("treekeeper.toml", &mount), ("shop.yml", "port: 1")]);
    fill(
        &fixture,
        &[
            ("/collections/shop", "{}"),
            ("/kafka/brokers/ids/1", "{}"),
            ("/kafka/brokers/topics/a", "{}"),
            ("/dubbo/config/mapping/org.Shop", "shop"),
            ("/db/password", "SECRET"),
        ],
    );
    for (path, status, words) in [
        ("/collections/shop", 3, "TK1303"),
        ("/kafka", 3, "TK1303"),
        ("/kafka/brokers/topics", 3, "TK1303"),
        ("/dubbo/config/mapping/org.Shop", 3, "TK1303"),
        ("/hosts", 3, "is reserved"),
        ("/db/password", 3, "contains a secret"),
        ("/apps/shop", 3, "is already managed"),
        ("/apps/shop/port", 3, "is already managed as part of /apps/shop"),
        ("/apps", 3, "contains /apps/shop"),
        ("/nowhere", 1, "does not exist"),
        ("/", 64, "below the root"),
    ] {
        let said = add(&fixture, path).expect(status).stderr;
        assert!(said.contains(words), "{path}: {said}");
        assert!(status == 64 || said.contains("\nhint: "), "{path}: {said}");
        assert_eq!(changed_files(&fixture), "", "{path}");
    }
}

#[test]
fn init_add_preserves_existing_text_in_treekeeper_toml() {
    let fixture = Fixture::new();
    fill(
        &fixture,
        &[("/shop/port", "1"), ("/db/host", "a"), ("/db/password", "SECRET")],
    );
    for text in [
        format!("{CAREFUL}{}", SHOP.trim_end()),
        format!("\u{feff}# ours\n{CAREFUL}[ownership]\nignore = [\n  '/a' # why\n]\n{SHOP}")
            .replace('\n', "\r\n"),
        format!("{CAREFUL}[ownership]\nignore = ['/a', ] # why\n{SHOP}"),
        format!("{CAREFUL}ownership.ignore = []\n{SHOP}"),
        format!("{CAREFUL}{SHOP}[ownership] # why\ncreate_only = ['/a']"),
        format!("{CAREFUL}[ownership.json]\n'/a' = ['b']\n{SHOP}"),
    ] {
        fixture.commit("before", &[("treekeeper.toml", &text), ("shop.yml", "port: 1")]);
        add(&fixture, "/db").expect(0);
        let extended = read(&fixture, "treekeeper.toml");
        let mut rest = extended.chars();
        assert!(text.chars().all(|old| rest.any(|new| new == old)), "{extended}");
        if text.contains('\r') {
            assert!(!extended.replace("\r\n", "").contains('\n'), "{extended:?}");
        }
        expect_idle_sync(&fixture);
        assert!(fixture.session().exists("/db/password"));
    }
}

#[test]
fn init_add_keeps_the_existing_drift_policy_and_warns() {
    let fixture = Fixture::synced(&[("shop.zk", "/shop\n")]);
    fill(&fixture, &[("/db/host", "a")]);
    assert!(
        add(&fixture, "/db")
            .expect(0)
            .stderr
            .contains("does not set `on_drift = \"never-overwrite\"`")
    );
    assert!(!read(&fixture, "treekeeper.toml").contains("on_drift"));
    expect_idle_sync(&fixture);
}

#[test]
fn init_add_writes_new_files_to_the_last_layer() {
    let fixture = Fixture::new();
    fill(&fixture, &[("/shop/port", "2"), ("/db/host", "a")]);
    let base = format!("{CAREFUL}{SHOP}");
    fixture.commit(
        "layers",
        &[
            ("base/treekeeper.toml", &base),
            ("base/shop.yml", "port: 1"),
            ("prod/treekeeper.toml", SHOP),
            ("prod/shop.yml", "port: 2"),
        ],
    );
    let output = run(&fixture, "init --path base --path prod --add /db").expect(0);
    assert!(
        output.stdout.contains("  /db  prod/znodes/db.yaml (")
            && output.stdout.contains("--path base --path prod\n"),
        "{}",
        output.stdout
    );
    assert_snapshot!(changed_files(&fixture), @"
    A  prod/.gitattributes
    M  prod/treekeeper.toml
    A  prod/znodes/db.yaml
    ");
    fixture.repository.commit_index("adopted");
    assert!(
        fixture
            .said(&["sync", "--path", "base", "--path", "prod"])
            .contains("0 created, 0 changed")
    );
}

#[test]
fn init_add_defaults_to_the_layers_of_the_last_sync() {
    let fixture = Fixture::new();
    fixture.commit("layers", &[("base/a.zk", "/a\n"), ("prod/b.zk", "/b\n")]);
    fixture.said(&["sync", "--path", "base", "--path", "prod"]);
    fill(&fixture, &[("/db/host", "a"), ("/db/password", "SECRET")]);
    let said = add(&fixture, "/db").expect(0).stdout;
    assert!(
        said.contains("(cd prod && treekeeper export") && said.contains("--path base --path prod\n"),
        "{said}"
    );
    assert!(
        changed_files(&fixture)
            .lines()
            .all(|line| line.starts_with("A  prod/"))
    );
}

#[test]
fn init_add_reuses_a_compatible_directory_mount() {
    for (options, is_member) in [
        ("", true),
        ("separator = '.'\n", false),
        ("ignore = ['fax*']\n", false),
    ] {
        let settings =
            format!("{CAREFUL}[[mount]]\nat = '/config'\nfrom = 'apps'\nlayout = 'leaves'\n{options}");
        let fixture = Fixture::synced(&[("treekeeper.toml", &settings), ("apps/shop.yml", "port: 1")]);
        fill(&fixture, &[("/config/fax/db/host", "a")]);
        add(&fixture, "/config/fax").expect(0);
        assert_eq!(
            changed_files(&fixture).contains("A  apps/fax.yaml"),
            is_member,
            "{options}"
        );
        assert_eq!(
            read(&fixture, "treekeeper.toml") == settings,
            is_member,
            "{options}"
        );
        expect_idle_sync(&fixture);
    }
}

#[test]
fn generated_rules_apply_only_to_the_added_configset() {
    let fixture = Fixture::new();
    for name in ["shop", "blog"] {
        let files = ["solrconfig.xml", "params.json"].map(|file| format!("/configs/{name}/{file}"));
        fill(&fixture, &[(&files[0], "<config/>"), (&files[1], "{}")]);
    }
    fill(&fixture, &[("/live_nodes", ""), ("/collections", "")]);
    add(&fixture, "/configs/shop").expect(0);
    let settings = read(&fixture, "treekeeper.toml");
    assert!(
        settings.contains("\"/configs/shop/params.json\"") && !settings.contains("/configs/*"),
        "{settings}"
    );
    expect_idle_sync(&fixture);
    assert_eq!(add(&fixture, "/configs/blog").expect(0).stderr, "");
    expect_idle_sync(&fixture);
}

#[test]
fn init_add_removes_new_files_that_fail_validation() {
    let settings = format!("{SHOP}[[validate]]\npaths = ['/db/*']\nformat = 'xml'\n");
    let fixture = Fixture::synced(&[("treekeeper.toml", &settings), ("shop.yml", "port: 1")]);
    fill(&fixture, &[("/db/host", "a")]);
    assert!(
        add(&fixture, "/db")
            .expect(1)
            .stderr
            .contains("the new files would be invalid")
    );
    assert_eq!(changed_files(&fixture), "");
    assert!(!fixture.repository.path().join("znodes").exists());
}

#[test]
fn export_warns_about_runtime_state_and_sets_never_overwrite() {
    let fixture = Fixture::new();
    applications(&fixture);
    assert_snapshot!(run(&fixture, "export --layout files --mount /till till").expect(0).stderr, @"
    warning: the files include /till, although the subtree appears to be an application's state: /till/leader/a is ephemeral
    warning: the files include /till/counters/receipt, although the subtree appears to be an application's state: the znode was rewritten 60 times
    hint: a sync can revert an application's writes: remove the application's znodes from the files and list them in `ignore` of [ownership]
    warning: till/config/password may contain a secret; check the file before you commit it
    Exported 6 files to till; mounted at /till in treekeeper.toml.
    ");
    assert_eq!(read(&fixture, "till/counters/receipt"), "1");
    assert!(read(&fixture, "treekeeper.toml").contains(CAREFUL));

    run(&fixture, "export --layout files --mount /till other/till").expect(1);
    assert!(!fixture.repository.path().join("other").exists());
}

#[test]
fn diff_suggests_an_ignore_rule_that_resolves_drift() {
    let fixture = Fixture::synced(&[("treekeeper.toml", SHOP), ("shop.yml", "port: 1")]);
    fill(
        &fixture,
        &[("/shop/servers/a", "up"), ("/shop/task-0000000007", "x")],
    );
    let line = r#"ignore = ["/shop/servers", "/shop/task-0*"]"#;
    let output = fixture.both(&run(&fixture, "diff"));
    assert!(output.contains(line), "{output}");
    fixture.commit(
        "ours",
        &[
            ("treekeeper.toml", &format!("{SHOP}[ownership]\n{line}\n")),
            ("shop.yml", "port: 1"),
        ],
    );
    fixture.run("sync").expect(0);
    fixture.run("status").expect(0);
    assert!(fixture.session().exists("/shop/servers/a"));
}

#[test]
fn value_of_the_mount_point_is_synced_and_captured() {
    for text in ["port: 1\n", "\"\": old\nport: 1\n"] {
        let fixture = Fixture::synced(&[("treekeeper.toml", SHOP), ("shop.yml", text)]);
        assert_eq!(fixture.session().get("/shop") == b"old", text.contains("old"));
        fixture.session().set("/shop", b"192.0.2.7");
        run(&fixture, "capture").expect(0);
        assert!(
            read(&fixture, "shop.yml").contains("\"\": 192.0.2.7"),
            "{}",
            read(&fixture, "shop.yml")
        );
        fixture.repository.git(&["add", "--all"]);
        expect_idle_sync(&fixture);
    }
}

#[test]
fn plan_warns_when_only_the_new_value_has_a_trailing_newline() {
    let mount = "[[mount]]\nat = '/shop'\nfrom = 'shop'\nlayout = 'files'\n";
    for (sibling, is_warned) in [("1", true), ("1\n", false)] {
        let files = [
            ("treekeeper.toml", mount),
            ("shop/port", sibling),
            ("shop/mode", "fast\n"),
        ];
        let fixture = Fixture::synced(&files[..2]);
        fixture.commit("new", &files);
        assert_eq!(
            fixture
                .said(&["plan"])
                .contains("/shop/mode gains a final newline"),
            is_warned
        );
    }
}

#[test]
fn secret_in_an_archive_is_reported_with_its_member() {
    let fixture = Fixture::new();
    let content = b"password=canary-4711\n";
    let mut tar = vec![0; 1024];
    tar[..18].copy_from_slice(b"conf/db.properties");
    tar[124..135].copy_from_slice(format!("{:011o}", content.len()).as_bytes());
    tar[257..262].copy_from_slice(b"ustar");
    tar[148..156].fill(b' ');
    let checksum: u32 = tar.iter().copied().map(u32::from).sum();
    tar[148..155].copy_from_slice(format!("{checksum:06o}\0").as_bytes());
    tar[512..][..content.len()].copy_from_slice(content);
    fill(&fixture, &[("/app/motd", "hello")]);
    fixture.session().create("/app/bundle.tar", &tar);
    let said = init(&fixture);
    assert!(
        said.contains("conf/db.properties in this archive contains a secret"),
        "{said}"
    );
}

#[test]
fn json_is_validated_whatever_its_name() {
    let rules = r#"[{"resource":"pay","count":20}]"#;
    for neighbors in [
        &[][..],
        &[("/limits/cart", "[]")],
        &[("/limits/a", "1"), ("/limits/b", "[x"), ("/limits/c", "2")],
    ] {
        let fixture = Fixture::new();
        fill(&fixture, &[("/limits/till", rules)]);
        fill(&fixture, neighbors);
        init(&fixture);
        assert_eq!(read(&fixture, "znodes/limits/till"), rules);
        expect_idle_sync(&fixture);

        let file = fixture.repository.path().join("znodes/limits/till");
        fs::write(file, rules.replace(',', " ")).unwrap();
        assert!(
            run(&fixture, "validate .")
                .expect(1)
                .stderr
                .contains("znodes/limits/till")
        );
    }
}

#[test]
fn binary_data_is_a_file_only_with_a_known_extension() {
    let fixture = Fixture::new();
    let counters = [
        ("/ids/shop.order", "\0\0\0\0\0\0\0\x07"),
        ("/serials/car.model", "\0\0\0\0\0\0\0\x07"),
        ("/tickets/last.key", "\0\x01\0\x07"),
    ];
    fill(&fixture, &counters);
    fill(&fixture, &[("/art/logo.GIF", "GIF89a\x01\0\x01\0")]);

    let said = init(&fixture);
    for (path, _) in counters {
        assert!(said.contains(&format!("{path} contains binary data")), "{said}");
    }
    assert!(said.contains("znodes/art"), "{said}");
}

#[test]
fn settings_of_kafka_and_helix_are_adopted_only_on_request() {
    for kafka in ["", "/bus"] {
        let fixture = Fixture::new();
        let at = |path: &str| format!("{kafka}/{path}");
        let scram = r#"{"version":1,"config":{"SCRAM-SHA-256":"salt=c2FsdA==,stored_key=SECRET,server_key=SECRET,iterations=4096"}}"#;
        fill(
            &fixture,
            &[
                (&at("brokers/ids/1"), "{}"),
                (&at("brokers/topics/config"), "{}"),
                (&at("config/topics/shop"), r#"{"version":1,"config":{}}"#),
                (&at("config/users/ann"), scram),
                (&at("config/changes/config_change_0000000001"), "{}"),
                ("/farm/CONFIGS/CLUSTER/farm", r#"{"id":"farm"}"#),
                ("/farm/IDEALSTATES/db/CONFIGS", r#"{"id":"db"}"#),
            ],
        );
        assert!(!init(&fixture).contains("Managed:"));

        for state in [
            &at("brokers"),
            &at("brokers/topics/config"),
            &at("config/changes"),
            "/farm/IDEALSTATES/db/CONFIGS",
        ] {
            let said = add(&fixture, state).expect(3).stderr;
            assert!(said.contains("TK1303") && said.contains("\nhint: "), "{said}");
        }
        assert!(
            add(&fixture, "/farm")
                .expect(3)
                .stderr
                .contains("--add /farm/CONFIGS")
        );

        for (settings, evidence) in [
            (&*at("config"), "Kafka's settings"),
            ("/farm/CONFIGS", "Helix's settings"),
        ] {
            let said = add(&fixture, settings).expect(0).stderr;
            assert!(said.contains(evidence), "{said}");
            expect_idle_sync(&fixture);
            add(&fixture, settings).expect(3);
        }
        assert_eq!(
            read(&fixture, "kafka/topics/shop"),
            r#"{"version":1,"config":{}}"#
        );
        assert!(fixture.repository.path().join("kafka/users").is_dir());
        fill(
            &fixture,
            &[(&at("config/changes/config_change_0000000002"), "{}")],
        );
        fill(
            &fixture,
            &[(&at("config/topics/pay"), "{}"), (&at("config/users/bea"), scram)],
        );
        fixture.run("diff --exit-code").expect(0);
    }
}

#[test]
fn init_and_export_say_that_an_application_ignores_writes() {
    let fixture = Fixture::new();
    fill(
        &fixture,
        &[
            ("/edge/http/routers/shop/rule", "Host(`shop`)"),
            ("/bus/brokers/ids/1", "{}"),
            ("/bus/brokers/topics/shop", "{}"),
            ("/bus/config/topics/shop", "{}"),
        ],
    );
    for (command, words) in [
        ("export /edge", "restart Traefik"),
        ("export /bus", "Kafka ignores a write"),
        ("export /bus/config/topics", "Kafka ignores a write"),
        ("init --add /edge/http", "restart Traefik"),
        ("init --add /bus/config", "Kafka ignores a write"),
    ] {
        let said = run(&fixture, command).expect(0).stderr;
        assert!(
            said.contains(words) && !said.contains("init --add"),
            "{command}: {said}"
        );
    }
}

#[test]
fn adding_needs_no_permission_on_hosts() {
    let fixture = Fixture::new();
    fixture.commit("layers", &[("base/a.zk", "/a\n"), ("prod/b.zk", "/b\n")]);
    fixture.said(&["sync", "--path", "base", "--path", "prod"]);
    fill(&fixture, &[("/db/host", "a")]);
    let unreadable = [Acl::anyone(Permissions::ADMIN)];
    wait(fixture.session().client().set_acl("/hosts", &unreadable, -1)).unwrap();

    let said = run(&fixture, "init --add /db").expect(0).stdout;
    assert!(said.contains("--path base --path prod\n"), "{said}");
}

#[test]
fn printed_sync_reads_all_layers_of_the_cluster() {
    let fixture = Fixture::new();
    fixture.commit("layers", &[("base/a.zk", "/a\n"), ("prod/b.zk", "/b\n")]);
    fixture.said(&["sync", "--path", "base", "--path", "prod"]);
    fill(&fixture, &[("/db/host", "a")]);
    let mistyped = run(&fixture, "init --path prd --add /db").expect(1).stderr;
    assert!(mistyped.contains("synced from base, prod"), "{mistyped}");
    assert_eq!(changed_files(&fixture), "");

    let said = run(&fixture, "init --path base --add /db").expect(0).stdout;
    assert!(said.contains("--path base --path prod\n"), "{said}");
    assert!(changed_files(&fixture).contains("A  base/znodes/db.yaml"));
}

#[test]
fn export_warns_of_a_file_outside_the_recorded_layers() {
    let fixture = Fixture::new();
    fixture.commit("layers", &[("base/a.zk", "/a\n"), ("prod/b.zk", "/b\n")]);
    fixture.said(&["sync", "--path", "base", "--path", "prod"]);
    fill(&fixture, &[("/db", "{}")]);
    let outside = tempfile::tempdir().unwrap();

    for (arguments, ignored) in [
        ("--layout files --mount /db db", Some("treekeeper.toml")),
        ("/db --output db.zk", Some("db.zk")),
        ("/db --output base/db.zk", None),
        ("/db --output db.txt", None),
        (&format!("/db --output {}/db.zk", outside.path().display()), None),
    ] {
        let said = run(&fixture, &format!("export {arguments}")).expect(0).stderr;
        let warning = said.lines().find(|line| line.contains("reads only"));
        let expected = ignored
            .map(|file| format!("warning: this cluster reads only base, prod, so a sync ignores {file}"));
        assert_eq!(warning, expected.as_deref(), "{arguments}");
    }
}

#[test]
fn export_warns_of_a_mount_outside_the_layers() {
    let fixture = Fixture::new();
    fixture.configure("git.path = ['base', 'prod']");
    fixture.commit("layers", &[("base/a.zk", "/a\n"), ("prod/b.zk", "/b\n")]);
    fill(&fixture, &[("/db/host", "a")]);
    let clone = fixture.repository.path();
    let outside = tempfile::tempdir().unwrap();
    for (here, is_ignored) in [
        (clone.to_owned(), true),
        (clone.join("prod"), false),
        (outside.path().to_owned(), true),
    ] {
        let arguments = ["export", "--layout", "files", "--mount", "/db", "db"];
        let said = fixture.treekeeper.run_in(&here, &arguments).expect(0).stderr;
        assert_eq!(said.contains("reads only base, prod"), is_ignored, "{said}");
    }
}
