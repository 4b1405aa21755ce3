//! Runs the program with the configuration and the variables that the chart renders.

use serde_json::{Value, json};
use treekeeper_testkit::http::request;
use treekeeper_testkit::waiting::wait;

use super::{container, object, rendered};
use crate::parts::serve;
use crate::support::manifests;
use crate::support::other_client::OtherClient;
use crate::support::repository::Repository;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const SECTIONS: &str = r#"
config: '[git]

  url = "https://git.example.com/ops/trees.git"'
secrets: {extra: [solr]}
solr: {parallel: 2, credentials: {file: /run/secrets/extra/solr/login}}
stages:
  - {name: dev, soak: 10m}
  - name: prod
    approve: true
    max_parallel: 2
    freezes: [{from: 2030-12-20, to: 2031-01-03, reason: "\"year\" <end> \\ é"}]
clusters:
  dev: {stage: dev, zookeeper: "zk-dev:2181/solr", solr: {url: "https://solr-dev:8983/solr"}, health: null}
  old: null
  prod:
    stage: prod
    zookeeper: zk-prod:2181/solr
    solr: {url: ["https://solr-1:8983/solr", "https://solr-2:8983/solr"]}
    limits: {repository_bytes: 4294967296}
"#;

#[test]
fn cluster_stage_and_solr_values_render_a_valid_configuration() {
    let objects = rendered(SECTIONS);
    assert_eq!(
        object(&objects, "ConfigMap")["data"]["treekeeper.toml"],
        r#"[git]
url = "https://git.example.com/ops/trees.git"
[solr]
credentials = { "file" = "/run/secrets/extra/solr/login" }
parallel = 2

[[stage]]
name = "dev"
soak = "10m"

[[stage]]
approve = true
freezes = [{ "from" = "2030-12-20", "reason" = "\"year\" <end> \\ é", "to" = "2031-01-03" }]
max_parallel = 2
name = "prod"

[clusters.dev]
solr = { "url" = "https://solr-dev:8983/solr" }
stage = "dev"
zookeeper = "zk-dev:2181/solr"

[clusters.prod]
limits = { "repository_bytes" = 4294967296 }
solr = { "url" = ["https://solr-1:8983/solr", "https://solr-2:8983/solr"] }
stage = "prod"
zookeeper = "zk-prod:2181/solr"
"#
    );
    let shown = machine(&objects).stdout(&["config", "show", "--cluster", "prod"]);
    assert!(
        shown.contains("https://solr-2:8983/solr") && shown.contains("parallel = 2"),
        "{shown}"
    );
}

#[test]
fn rendered_daemon_promotes_a_commit_and_serves_probes_and_metrics() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a\n  n = 1\n")]);
    let [dev, prod] = [(); 2].map(|()| Server::shared().chroot());
    let values = json!({
        "config": format!("[git]\nurl = {:?}\n", repository.path()),
        "stages": [{"name": "dev"}, {"name": "prod"}],
        "clusters": {"dev": {"stage": "dev", "zookeeper": dev}, "prod": {"stage": "prod", "zookeeper": prod}},
        "ingress": {"enabled": true, "path": "/tk"},
        "secrets": {"webhook": "hook"},
        "serviceMonitor": {"enabled": true},
    });
    let objects = rendered(&values.to_string());
    let treekeeper = machine(&objects);
    let created = treekeeper
        .run(&["token", "new", "prometheus", "--role", "viewer"])
        .expect(0);
    treekeeper.file("run/secrets/treekeeper/tokens", &created.stdout);
    let token = created
        .stderr
        .split_whitespace()
        .find(|word| word.starts_with("tk_"))
        .unwrap();
    let (_daemon, address) = serve(&treekeeper, &[]);
    // The kubelet and Prometheus address a pod by its IP address.
    let status = |path: &Value, headers: &str| {
        let head = format!(
            "GET {} HTTP/1.1\r\nHost: 192.0.2.1:7070{headers}",
            path.as_str().unwrap()
        );
        request(&address, &head, "").unwrap().0
    };
    for probe in ["livenessProbe", "readinessProbe"] {
        wait(probe, || {
            status(&container(&objects)[probe]["httpGet"]["path"], "") == 200
        });
    }
    let metrics = &object(&objects, "ServiceMonitor")["spec"]["endpoints"][0]["path"];
    assert_eq!(status(metrics, ""), 401);
    assert_eq!(
        status(metrics, &format!("\r\nAuthorization: Bearer {token}")),
        200
    );
    let client = OtherClient::connect(&prod);
    wait("the commit to reach prod", || client.exists("/a"));
}

#[test]
fn readiness_probe_of_the_chart_fails_without_zookeeper() {
    let values = json!({"config": "zookeeper = '127.0.0.1:1'\ngit.url = '/missing'\n"});
    let objects = rendered(&values.to_string());
    let (_daemon, address) = serve(&machine(&objects), &[]);
    let status = |probe: &str| {
        let path = container(&objects)[probe]["httpGet"]["path"].as_str().unwrap();
        request(
            &address,
            &format!("GET {path} HTTP/1.1\r\nHost: 192.0.2.1:7070"),
            "",
        )
        .unwrap()
        .0
    };
    assert_eq!(["readinessProbe", "livenessProbe"].map(status), [503, 200]);
}

#[test]
fn daemon_accepts_requests_for_a_wildcard_ingress_host() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a\n")]);
    let (connect, url) = (Server::shared().chroot(), repository.path());
    let values = json!({
        "config": format!("zookeeper = {connect:?}\n[git]\nurl = {url:?}\n"),
        "ingress": {"enabled": true, "host": "*.example.com"},
    });
    let treekeeper = machine(&rendered(&values.to_string()));
    let (_daemon, address) = serve(&treekeeper, &[]);
    let status = |host: &str| {
        let head = format!("GET /api/v1/status HTTP/1.1\r\nHost: {host}");
        request(&address, &head, "").unwrap().0
    };
    // 401 asks for a token, and 421 refuses the host.
    let hosts = ["prod-treekeeper.ops.svc", "tk.example.org", "tk.example.com"];
    assert_eq!(hosts.map(status), [401, 421, 401]);
}

fn machine(objects: &[Value]) -> Treekeeper {
    manifests::machine(container(objects), objects)
}
