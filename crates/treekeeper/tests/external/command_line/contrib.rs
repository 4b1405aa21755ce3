//! What operators import: alerts fire when they should, by Prometheus's own judgement.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use treekeeper_testkit::waiting::{WAIT_MAX, side_by_side, wait};

use crate::support::commands::solr_mock::Shop;
use crate::support::fixture::Fixture;
use crate::support::requests::{get, state};

/// Longer than any alert takes to fire.
const MINUTES: u32 = 130;

/// Returns promtool: the system's, or the one that scripts/test-needs has unpacked.
fn promtool() -> PathBuf {
    let own = Path::new(env!("CARGO_BIN_EXE_treekeeper")).ancestors().nth(2);
    let own = own.map(|target| target.join("tools/promtool"));
    own.filter(|path| path.exists())
        .unwrap_or_else(|| PathBuf::from("promtool"))
}

fn contrib() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../contrib/prometheus")
}

/// Runs promtool, and returns its output if it fails.
fn run(arguments: &[&str]) -> Result<(), String> {
    let output = Command::new(promtool())
        .args(arguments)
        .current_dir(contrib())
        .output()
        .expect("promtool is there: scripts/test-needs unpacks it");
    if output.status.success() {
        return Ok(());
    }
    Err(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn prometheus_alert_rules_pass_their_unit_tests() {
    run(&["check", "rules", "rules.yaml"]).unwrap();
    run(&["test", "rules", "rules_test.yaml"]).unwrap();
}

/// Sets up a daemon and its trouble.
type Scenario = fn() -> Fixture;

/// Each scenario with exactly the alerts that it raises, without their prefix.
const SCENARIOS: [(Scenario, &[&str]); 12] = [
    (|| serving("", &[]), &[]),
    (stopped, &["Stopped"]),
    (paused, &["PausedLong"]),
    (blocked, &["OutOfSync"]),
    (contested, &["Contested", "Drift"]),
    (without_git, &["GitStale", "NotReconciling"]),
    (without_zookeeper, &["GitStale", "NotReconciling", "StateUnknown"]),
    (rolled_back, &["DeploymentFailed", "OutOfSync"]),
    (failing_host, &["HostFailed", "HostsBehind"]),
    (stuck, &["PausedLong", "StageStuck"]),
    (owing_reindex, &["ReindexOwed"]),
    (failing_recipients, &["NotificationFailed", "NotificationRetried"]),
];

#[test]
fn alerts_fire_on_the_metrics_of_a_real_daemon() {
    side_by_side(SCENARIOS.chunks(4), |scenarios| {
        for (scenario, alerts) in scenarios {
            expect_alerts(&scenario(), alerts, MINUTES);
        }
    });
}

#[test]
fn alert_fires_when_the_scrapes_of_a_daemon_end() {
    expect_alerts(&serving("", &[]), &["Down"], 5);
}

#[test]
fn every_alert_has_a_scenario() {
    let rules = std::fs::read_to_string(contrib().join("rules.yaml")).unwrap();
    let shipped: BTreeSet<&str> = rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("- alert: Treekeeper"))
        .collect();

    // A daemon stalls only after ten minutes, so a unit test of the metrics checks that sample.
    let mut covered = BTreeSet::from(["Down", "Stalled"]);
    covered.extend(SCENARIOS.iter().flat_map(|(_, alerts)| alerts.iter().copied()));
    assert_eq!(covered, shipped);
}

/// Waits until exactly these alerts fire, if the daemon stays as it is and is scraped for so many minutes.
fn expect_alerts(fixture: &Fixture, alerts: &[&str], minutes: u32) {
    let firing = |alert| json!({"labels": format!("{{alertname=\"Treekeeper{alert}\"}}"), "value": 1});
    let began = Instant::now();
    loop {
        let (status, metrics) = get(fixture.address(), "/metrics");
        assert_eq!(status, 200, "{metrics}");
        let samples = metrics
            .lines()
            .filter(|line| !line.starts_with('#') && !line.contains("_bucket"));
        let test = json!({
            "rule_files": [contrib().join("rules.yaml")],
            "tests": [{
                "interval": "1m",
                "input_series": Vec::from_iter(samples.map(|sample| series(sample, minutes))),
                "promql_expr_test": [{
                    "expr": "group by (alertname) (ALERTS{alertstate='firing'})",
                    "eval_time": format!("{MINUTES}m"),
                    "exp_samples": Vec::from_iter(alerts.iter().map(firing)),
                }],
            }],
        });

        let file = fixture.treekeeper.file("alerts.json", test.to_string());
        match run(&["test", "rules", file.to_str().unwrap()]) {
            Ok(()) => return,
            Err(output) => assert!(began.elapsed() < WAIT_MAX, "{output}\n{metrics}"),
        }
        thread::sleep(Duration::from_millis(500));
    }
}

/// Continues a sample for so many minutes of promtool's clock, which starts at 0.
fn series(sample: &str, minutes: u32) -> Value {
    let (name, value) = sample.rsplit_once(' ').unwrap();
    let value: f64 = value.parse().unwrap();
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_secs_f64();

    let (start, step) = if name.contains("_timestamp_seconds") {
        // The daemon polls every second, so an older success has had no successor.
        (0.0, if now - value < 5.0 { 60.0 } else { 0.0 })
    } else if name.contains("_age_seconds") && value > 0.0 {
        (value, 60.0)
    } else if name.contains("_total") {
        (value, value)
    } else {
        (value, 0.0)
    };
    json!({"series": name, "values": format!("{start}+{step}x{minutes}")})
}

/// Returns a daemon that has deployed a first commit.
fn serving(configuration: &str, arguments: &[&str]) -> Fixture {
    let mut fixture = Fixture::new();
    fixture.configure(configuration);
    start(&mut fixture, arguments);
    fixture
}

fn start(fixture: &mut Fixture, arguments: &[&str]) {
    let first = fixture.push(1);
    fixture.start_daemon(&[&["--poll", "1s"], arguments].concat());
    fixture.wait_for_commit(&first);
    wait("the first sync", || state(fixture.address())["state"] == "ok");
}

fn stopped() -> Fixture {
    let fixture = serving("", &[]);
    fixture.run("stop").expect(0);
    fixture.push(2);
    fixture
}

fn paused() -> Fixture {
    let fixture = serving("", &[]);
    fixture.run("pause --sync --until 3h").expect(0);
    fixture.push(2);
    fixture
}

fn blocked() -> Fixture {
    let fixture = serving("", &[]);
    fixture.push_files(&[("app.zk", "no tree\n")]);
    fixture
}

fn owing_reindex() -> Fixture {
    let shop = Shop::new("");
    let file = shop.fixture.repository.path().join("c/shop/managed-schema.xml");
    for kind in ["Int", "Float"] {
        let definition = format!("<fieldType name='n' class='solr.{kind}PointField'/>");
        let schema = format!("<schema version='1.6'>{definition}<field name='price' type='n'/></schema>");
        std::fs::write(&file, schema).unwrap();
        shop.fixture.commit_work_tree(kind);
        shop.run("sync --allow-reindex shop").expect(0);
        shop.node().fields.insert("price", "------------:1:1:4");
    }

    let mut fixture = shop.fixture;
    fixture.start_daemon(&["--poll", "1s"]);
    fixture
}

fn contested() -> Fixture {
    let fixture = serving("", &["--drift", "heal"]);
    // The heal of a value that has returned would be delayed.
    for workers in 2..5 {
        fixture.write("/app", &json!({ "workers": workers }).to_string());
        wait("the heal", || fixture.session().json("/app")["workers"] == 1);
    }
    fixture.session().set("/app", br#"{"workers":9}"#);
    fixture
}

fn without_git() -> Fixture {
    let fixture = serving("", &[]);
    fixture.repository.git(&["update-ref", "-d", "refs/heads/main"]);
    fixture
}

fn without_zookeeper() -> Fixture {
    let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let mut fixture = Fixture::new();
    fixture.push(1);
    fixture.start_daemon(&["--poll", "1s", "--zookeeper", &closed.to_string()]);
    fixture
}

fn rolled_back() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "rollback"));
    start(&mut fixture, &[]);
    fixture.push(0);
    wait("the rollback", || {
        state(fixture.address())["health"]["reason"] == "rolled-back"
    });
    assert_eq!(state(fixture.address())["state"], "failed");
    let metrics = get(fixture.address(), "/metrics").1;
    assert!(metrics.contains("{treekeeper_state=\"failed\"} 1"), "{metrics}");
    fixture
}

fn failing_host() -> Fixture {
    let fixture = serving("", &[]);
    let record = br#"{"version":"old","error":"no space left on device"}"#;
    fixture.session().create_ephemeral("/hosts/web-1", record);
    fixture
}

fn stuck() -> Fixture {
    let mut fixture = Fixture::builder().clusters(&["prod-1"]).build();
    fixture.configure_clusters("[[stage]]\nname = 'prod'\ntimeout = '3s'\n");
    let first = fixture.push(1);
    fixture.start_daemon(&["--poll", "1s"]);
    fixture.wait_for_verdict("prod-1", &first, "passed");
    fixture.run("pause --sync --until 3h --cluster prod-1").expect(0);
    fixture.push(2);
    fixture
}

fn failing_recipients() -> Fixture {
    let mut fixture = Fixture::new();
    let secret = fixture.treekeeper.file("secret", "a secret that signs requests");
    let section = |status| {
        let address = recipient(status);
        format!("[[notify]]\nname = 'r{status}'\nurl = 'http://{address}/'\nsecret.file = {secret:?}\n")
    };
    fixture.configure(&(section(410) + &section(500)));
    start(&mut fixture, &[]);
    fixture
}

/// Starts a server that answers every request with this status, and returns its address.
fn recipient(status: u16) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let _ = stream.read(&mut [0; 4096]);
            let _ = write!(
                stream,
                "HTTP/1.1 {status} No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
            );
            // Closing with an unread body would reset the connection.
            let _ = io::copy(&mut stream, &mut io::sink());
        }
    });
    address
}
