//! The probes and the deploy script of the Kubernetes manifests, and the checks in the reference, each with a fault.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;
use treekeeper_testkit::http::request;
use treekeeper_testkit::launcher::free_ports;
use treekeeper_testkit::waiting::wait;

use crate::support::documents::{blocks, root};
use crate::support::fixture::{APP_FILES, Fixture};
use crate::support::manifests;

fn objects(file: &str) -> Vec<Value> {
    manifests::documents_in(&root().join("contrib/kubernetes").join(file))
}

fn container(objects: &[Value]) -> &Value {
    &objects.iter().find_map(manifests::pod).unwrap()["spec"]["containers"][0]
}

#[test]
fn readiness_probe_fails_without_zookeeper_and_liveness_probe_passes() {
    let objects = objects("serve.yaml");
    let fixture = Fixture::builder().files(APP_FILES).build();
    for (connect, readiness) in [(fixture.connect(), 200), ("127.0.0.1:1", 503)] {
        let (_daemon, address) = fixture.serve(&["--zookeeper", connect]);
        let status = |probe: &str| {
            let path = container(&objects)[probe]["httpGet"]["path"].as_str().unwrap();
            request(&address, &format!("GET {path} HTTP/1.1\r\nHost: localhost"), "")
                .unwrap()
                .0
        };
        wait("the readiness probe", || status("readinessProbe") == readiness);
        assert_eq!(status("livenessProbe"), 200);
    }
}

#[test]
fn failing_deploy_script_of_the_daemon_set_stops_the_cluster() {
    let objects = objects("agent.yaml");
    let script = objects[0]["data"]["deploy"].as_str().unwrap();
    for (ending, is_stopped) in [("", false), ("exit 3\n", true)] {
        let fixture = Fixture::synced(APP_FILES);
        let home = fixture.treekeeper.home().display().to_string();
        let file = fixture.treekeeper.file("deploy", format!("{script}{ending}"));
        fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();

        let mut agent = fixture.treekeeper.command(&["agent", "--once"]);
        for (name, value) in manifests::variables(container(&objects)) {
            agent.env(
                name,
                value
                    .replace("/etc/treekeeper", &home)
                    .replace("/run/treekeeper", &home),
            );
        }
        let output = agent.output().unwrap();
        assert_eq!(!output.status.success(), is_stopped, "{output:?}");
        assert_eq!(fixture.version().is_null(), is_stopped);
    }
}

#[test]
fn health_checks_of_the_reference_fail_if_the_service_responds_with_an_error() {
    // A daemon that has no ZooKeeper stands in for the service.
    let service = Fixture::builder().files(APP_FILES).build();
    let nowhere = format!("127.0.0.1:{}", free_ports(1)[0]);
    let (_daemon, address) = service.serve(&["--zookeeper", &nowhere]);

    for (page, shown) in [
        ("health.md", "shop-1:8080/health"),
        ("promotion.md", "shop.$TREEKEEPER_CLUSTER:8080/health"),
    ] {
        let text = fs::read_to_string(root().join("docs/reference").join(page)).unwrap();
        let mut lines = blocks("toml", &text).into_iter().flat_map(str::lines);
        let check = lines.find(|line| line.contains(shown)).unwrap();
        for (path, exit) in [("livez", 0), ("readyz", 9)] {
            let fixture = Fixture::builder().files(APP_FILES).build();
            let check = check.replace(shown, &format!("{address}/{path}"));
            fixture.configure(&format!(
                "[health]\n{check}\nevery = '200ms'\ntimeout = '30s'\nperiod = '1s'"
            ));
            fixture.run("sync --wait").expect(exit);
        }
    }
}
