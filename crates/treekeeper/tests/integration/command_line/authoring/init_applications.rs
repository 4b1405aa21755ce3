//! `init` beside the runtime state of known and unknown applications.

use std::fs;

use insta::assert_snapshot;

use super::init::{expect_idle_sync, fill, init};
use crate::support::fixture::Fixture;

/// Creates a znode with the value 0 at each of these paths.
fn fill_state(fixture: &Fixture, paths: &str) {
    fill(
        fixture,
        &paths
            .split_whitespace()
            .map(|path| (path, "0"))
            .collect::<Vec<_>>(),
    );
}

/// Fails if a repair, which overwrites all drift, would change a znode.
fn expect_nothing_to_repair(fixture: &Fixture) {
    let before = fixture.freeze_tree();
    fixture.said(&["sync", "--repair"]);
    assert_eq!(fixture.freeze_tree(), before);
}

#[test]
fn init_excludes_runtime_state_of_known_applications_at_any_depth() {
    let fixture = Fixture::new();
    fill_state(
        &fixture,
        "/db/eu/orders/initialize /db/eu/orders/status /db/eu/orders/sync /db/eu/orders/members \
         /olap/main/task_queue/ddl /olap/main/01/shop/hits/replicas/r1 /olap/main/01/shop/hits/log /olap/main/udf/f.sql \
         /hb/hbaseid /hb/table/t /flows/a/leaders/Primary_Node /flows/a/components/c /bus/eu/brokers/ids /bus/eu/controller_epoch \
         /mq/managed-ledgers/t /mq/admin/clusters/c /jobs/c1/leader/dispatcher/connection_info /topo/assignments/t \
         /topo/supervisors /olap2/P/IDEALSTATES/t /otter/canal/destinations/shop/1001/cursor \
         /rpc/org.Shop/providers /rpc/org.Shop/configurators /search/eu/live_nodes /team/treekeeper/state /team/app",
    );
    fill(
        &fixture,
        &[
            (
                "/db/eu/orders/config",
                r#"{"password_encryption":"scram-sha-256"}"#,
            ),
            ("/olap/main/remote_servers", "<shard/>"),
            ("/olap/main/config/macros", "<a>1</a>"),
            ("/olap/main/config/backups", "8"),
            ("/stats/config/remote_servers", "<shard/>"),
            ("/rpc/config/dubbo/dubbo.properties", "a=1\n"),
            ("/search/eu/security.json", "{}"),
            ("/search/eu/configs/shop/solrconfig.xml", "<config/>"),
            ("/settings/shop/spring.application.name", "shop"),
            ("/db/eu/notes", r#"{"owner":"dba"}"#),
        ],
    );
    assert_snapshot!(init(&fixture).split("\nTo reload").next().unwrap(), @"
    Managed:
      /db/eu/notes               znodes/notes (files, 1 znode)
      /db/eu/orders/config       patroni/orders.json (files, 1 znode)
      /olap/main/config          clickhouse/config (files, 3 znodes)
      /olap/main/remote_servers  clickhouse/remote_servers (files, 1 znode)
      /rpc/config                dubbo/config (files, 3 znodes)
      /search/eu/configs         solr/configs (files, 3 znodes)
      /settings/shop             spring/shop.yaml (leaves, 2 znodes)
      /stats/config              clickhouse/config-2 (files, 2 znodes)

    Not managed:
      /bus                                  Kafka's runtime state
      /db/eu/orders/initialize              Patroni's runtime state
      /db/eu/orders/members                 Patroni's runtime state
      /db/eu/orders/status                  Patroni's runtime state
      /db/eu/orders/sync                    Patroni's runtime state
      /flows                                NiFi's runtime state
      /hb                                   HBase's runtime state
      /jobs                                 Flink's runtime state
      /mq                                   Pulsar's runtime state
      /olap/main/01                         ClickHouse's runtime state
      /olap/main/task_queue                 ClickHouse's runtime state
      /olap/main/udf                        ClickHouse's runtime state
      /olap2                                Pinot's or Helix's runtime state
      /otter                                Canal's runtime state
      /rpc/org.Shop                         Dubbo's registry
      /search/eu/live_nodes                 Solr's runtime state
      /search/eu/security.json              the znode is a placeholder that Solr's Security API fills
      /team                                 treekeeper manages this subtree through a chroot
      /topo                                 Storm's runtime state
      /rpc/config/mapping                   written by Dubbo's providers
      /search/eu/configs/._designer_*       written by Solr's APIs
      /search/eu/configs/*/configoverlay.json  written by Solr's APIs
      /search/eu/configs/*/params.json      written by Solr's APIs
      /search/eu/configs/*/_*.json          written by Solr's APIs
      /search/eu/configs/*/dataimport.properties  written by Solr's APIs
    ");
    expect_idle_sync(&fixture);
    fill_state(
        &fixture,
        "/db/eu/orders/failover /db/eu/billing/initialize /olap/main/01/shop/new/replicas/r1 /olap/main/users/u \
         /stats/tables/01/t/replicas/r1 \
         /jobs/c2/leader /rpc/org.New/providers /search/eu/aliases.json /search/eu/configs/._designer_a/solrconfig.xml",
    );
    for path in [
        "/db/eu/orders/status",
        "/search/eu/security.json",
        "/hb/table/t",
        "/olap/main/udf/f.sql",
    ] {
        fixture.session().set(path, b"1");
    }
    expect_nothing_to_repair(&fixture);
}

#[test]
fn init_detects_an_application_among_many_siblings() {
    let fixture = Fixture::new();
    let siblings: String = (0..301).map(|number| format!("/apps/n{number} ")).collect();
    fill_state(&fixture, &(siblings + "/apps/z/hb/hbaseid"));
    assert_snapshot!(init(&fixture), @"
    Managed:
      /apps  znodes/apps.yaml (leaves, 303 znodes)

    Not managed:
      /apps/z/hb  HBase's runtime state
    ");
    expect_idle_sync(&fixture);
    fixture.session().set("/apps/z/hb/hbaseid", b"1");
    expect_nothing_to_repair(&fixture);
}

#[test]
fn init_reports_unknown_runtime_state_with_an_adoption_command() {
    let fixture = Fixture::new();
    fill_state(
        &fixture,
        "/elected/term /cursors/a /mixed/a /mixed/b /mixed/c /mixed/d /mixed/runs",
    );
    fill(
        &fixture,
        &[
            ("/packed/a", "\0\x01"),
            ("/files/trust.jks", "\0\x01"),
            ("/crm", r#"{"threads":3}"#),
            ("/crm/providers", ""),
        ],
    );
    fixture.session().create_ephemeral("/elected/leader", b"a");
    fixture
        .session()
        .create_ephemeral("/crm/providers/10.0.0.1:80", br#"{"pid":1}"#);
    for _ in 0..60 {
        fixture.session().set("/cursors/a", b"1");
        fixture.session().set("/mixed/runs", b"1");
        fixture.session().set("/crm", br#"{"threads":3}"#);
    }
    let said = init(&fixture);
    assert_snapshot!(without_servers(&said), @"
    Managed:
      /crm    crm.zk (tree file, 2 znodes)
      /files  znodes/files (files, 2 znodes)
      /mixed  znodes/mixed.yaml (leaves, 5 znodes)

    Not managed:
      /cursors     the subtree appears to be an application's state: /cursors/a was rewritten 60 times
      /elected     the subtree appears to be an application's state: /elected/leader is ephemeral
      /packed      the subtree appears to be an application's state: /packed/a contains binary data
      /mixed/runs  the subtree appears to be an application's state: the znode was rewritten 60 times

    To adopt a subtree that was mistaken for an application's state:
      treekeeper init --add /cursors
      treekeeper init --add /elected
      treekeeper init --add /packed
      treekeeper init --add /mixed/runs  # and delete its line from [ownership] in treekeeper.toml
    ");
    let add = |path| {
        fixture
            .treekeeper
            .run_in(&fixture.repository.path(), &["init", "--add", path])
            .expect(0)
    };
    assert!(add("/elected").stderr.contains("/elected/leader is ephemeral"));
    assert!(
        add("/mixed/runs")
            .stderr
            .contains("never synced, because it matches /mixed/runs")
    );
    let file = fixture.repository.path().join("treekeeper.toml");
    let settings = fs::read_to_string(&file).unwrap();
    let kept = settings
        .split_inclusive('\n')
        .filter(|line| !line.starts_with("  \"/mixed/runs\""));
    fs::write(file, kept.collect::<String>()).unwrap();
    fixture.repository.git(&["add", "--all"]);
    expect_idle_sync(&fixture);
    fixture.session().set("/mixed/runs", b"2");
    assert!(fixture.treekeeper.run(&["diff"]).stdout.contains("/mixed/runs"));
}

/// Removes the option that differs from run to run.
pub fn without_servers(text: &str) -> String {
    let mut parts = text.split(" --zookeeper ");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, rest| {
        text + rest.trim_start_matches(|it: char| !it.is_whitespace())
    })
}

#[test]
fn init_excludes_malformed_files_from_validation_rules() {
    let fixture = Fixture::new();
    fill(
        &fixture,
        &[
            ("/app/a.xml", "<a/>"),
            ("/app/caches.xml", "<a/><b/>"),
            ("/app/b.json", "{"),
        ],
    );
    assert_snapshot!(init(&fixture), @"
    Managed:
      /app  znodes/app (files, 4 znodes)

    Managed, but not validated:
      /app/caches.xml  the data is not well-formed XML; the validation rule excludes this znode
      /app/b.json      the data is not valid JSON; there is no validation rule for /app/**/*.json
    ");
    fixture.repository.commit_index("adopted");
    fixture.said(&["sync"]);
    fs::write(fixture.repository.path().join("znodes/app/a.xml"), "<a>").unwrap();
    let said = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["validate"])
        .expect(1)
        .stderr;
    assert!(
        said.contains("/app/a.xml is not well-formed") && !said.contains("caches.xml is not"),
        "{said}"
    );
}

#[test]
fn decrypted_data_is_never_staged_from_any_chroot() {
    let fixture = crate::command_line::sources::ciphertext::decrypting();
    let settings = crate::command_line::sources::ciphertext::SETTINGS;
    fixture.commit(
        "first",
        &[
            ("treekeeper.toml", settings),
            ("m/in/motto.age", "Pl4nt3d"),
            ("m/in/plain", "1"),
        ],
    );
    fixture.said(&["sync"]);
    let inner = Fixture::builder().on(&format!("{}/m", fixture.connect())).build();
    for (fixture, directory) in [(&fixture, "whole"), (&inner, "inner")] {
        let directory = fixture.repository.place(directory);
        fs::create_dir_all(&directory).unwrap();
        let said = fixture
            .treekeeper
            .run_in(&directory, &["init", "--yes"])
            .expect(0)
            .stdout;
        assert!(
            said.contains("/in/motto  the znode contains data that treekeeper decrypted"),
            "{said}"
        );
        let staged = fixture
            .repository
            .git(&["-C", directory.to_str().unwrap(), "diff", "--cached"]);
        assert!(
            staged.contains("plain: 1") && !staged.contains("Pl4nt3d"),
            "{staged}"
        );
    }
    fixture.session().set("/treekeeper/state", b"damaged");
    let directory = fixture.repository.place("damaged");
    let said = fixture.refusal(&["init", "--yes", directory.to_str().unwrap()], 1);
    assert!(
        said.contains("cannot read /treekeeper/state") && !directory.exists(),
        "{said}"
    );
}

#[test]
fn init_exports_short_values_as_yaml_when_lossless() {
    let fixture = Fixture::new();
    fill(
        &fixture,
        &[
            (
                "/traefik/http/routers/shop/rule",
                "Host(`shop.example.com`) # all",
            ),
            ("/traefik/http/routers/shop/tls", ""),
            ("/traefik/http/routers/shop/priority", "010"),
            (
                "/traefik/http/services/shop/servers/0/url",
                "http://192.0.2.1:8080",
            ),
            ("/traefik/banner", "two\nlines\n"),
            ("/top", "{ is no short value"),
            ("/top/url", "http://192.0.2.1"),
        ],
    );
    assert_snapshot!(init(&fixture), @"
    Managed:
      /top      znodes/top (files, 2 znodes)
      /traefik  znodes/traefik.yaml (leaves, 13 znodes)
    ");
    expect_idle_sync(&fixture);

    let warns = |text: &str| {
        fs::write(fixture.repository.path().join("znodes/top/url"), text).unwrap();
        fixture.commit_work_tree("Edit");
        let said = fixture.treekeeper.run(&["sync", "--quiet"]).expect(0).stderr;
        said.contains("/top/url gains a final newline")
    };
    assert_eq!(
        ["a\n", "b\n", "c", "c\r\n", "d", "d\ne\n", "{}", "{\"a\": 1}\n"].map(warns),
        [true, false, false, true, false, false, false, false]
    );
}
