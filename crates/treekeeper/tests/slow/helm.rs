//! The Helm chart: linted and rendered by Helm, and checked like the plain manifests.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

mod daemon;
mod installation;
mod kubernetes;
mod values;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::support::manifests;

/// Every value of chart 0.1.0, which must keep working.
const FIRST_VALUES: &str = r#"
image: {repository: registry.example.com/treekeeper, tag: "1.0", pullPolicy: Always, pullSecrets: [registry]}
replicas: 3
config: |
  zookeeper = "zk1:2181,zk2:2181/prod"
  [git]
  url = "https://git.example.com/ops/trees.git"
  retries = 5
secrets: {tokens: people, webhook: hook, gitSsh: key, gitHttps: login, extra: [zookeeper-tls, forge]}
env: [{name: HTTPS_PROXY, value: "http://proxy.example.com:3128"}]
hosts: [other.example.com]
ingress: {enabled: true, className: nginx, host: ops.example.com, tlsSecret: certificate, annotations: {a: b}}
resources: {limits: {memory: 1Gi}}
podAnnotations: {c: d}
"#;

#[test]
fn default_values_render_a_daemon_without_an_ingress() {
    let objects = rendered("{}");
    let kinds: Vec<&Value> = objects.iter().map(|object| &object["kind"]).collect();
    assert_eq!(kinds, ["ConfigMap", "Service", "Deployment"]);
}

#[test]
fn readme_example_values_are_valid() {
    let objects = rendered(&examples("contrib/helm/treekeeper/README.md")[0]);
    let image = &container(&objects)["image"];
    assert_eq!(image, "registry.example.com/treekeeper:0.12.0");
}

#[test]
fn values_are_rendered_into_the_deployment() {
    let objects = rendered(FIRST_VALUES);
    let deployment = object(&objects, "Deployment");
    assert_eq!(deployment["spec"]["replicas"], 3);
    let volumes = manifests::pod(deployment).unwrap()["spec"]["volumes"]
        .as_array()
        .unwrap();
    let secrets = volumes
        .iter()
        .filter_map(|volume| volume["secret"]["secretName"].as_str());
    assert_eq!(
        secrets.collect::<Vec<_>>(),
        ["people", "hook", "key", "login", "zookeeper-tls", "forge"]
    );
    let container = container(&objects);
    assert_eq!(container["resources"]["limits"]["memory"], "1Gi");
    let variables = manifests::variables(container);
    let hosts = variables
        .iter()
        .find(|(name, _)| *name == "TREEKEEPER_SERVE_HOSTS");
    assert_eq!(
        serde_json::from_str::<Vec<String>>(hosts.unwrap().1).unwrap(),
        [
            "prod-treekeeper",
            "prod-treekeeper.ops",
            "prod-treekeeper.ops.svc",
            "prod-treekeeper.ops.svc.cluster.local",
            "ops.example.com",
            "other.example.com"
        ]
    );
}

#[test]
fn git_https_credentials_are_scoped_to_their_host() {
    let objects = rendered("secrets: {gitHttps: login}");
    let secret = tempfile::tempdir().unwrap();
    fs::write(
        secret.path().join("credentials"),
        "https://ada:word@git.example.com\n",
    )
    .unwrap();
    let fill = |host: &str| {
        let mounted = |value: &str| value.replace("/run/secrets/git", secret.path().to_str().unwrap());
        let variables = manifests::variables(container(&objects)).into_iter();
        let output = Command::new("sh")
            .args(["-c", &format!("echo url=https://{host} | git credential fill")])
            .current_dir(secret.path())
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap())
            .envs([("GIT_CONFIG_NOSYSTEM", "1"), ("GIT_TERMINAL_PROMPT", "0")])
            .envs(variables.map(|(name, value)| (name, mounted(value))))
            .output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    assert_eq!(
        fill("git.example.com"),
        "protocol=https\nhost=git.example.com\nusername=ada\npassword=word\n"
    );
    assert_eq!(fill("other.example.com"), "");
}

#[test]
fn ingress_path_also_sets_the_daemon_base_path() {
    let route = |values: &str| {
        let objects = rendered(&format!("ingress: {{enabled: true, {values}}}"));
        let path = &object(&objects, "Ingress")["spec"]["rules"][0]["http"]["paths"][0];
        let service = &object(&objects, "Service")["metadata"]["name"];
        assert_eq!(&path["backend"]["service"]["name"], service);
        let variables = manifests::variables(container(&objects));
        let base = variables
            .iter()
            .find(|(name, _)| *name == "TREEKEEPER_SERVE_BASE_PATH");
        json!([path["path"], base.map(|(_, value)| value)])
    };
    assert_eq!(route("path: /"), json!(["/", null]));
    assert_eq!(route("path: /tk/"), json!(["/tk", "/tk"]));
}

/// Returns the YAML blocks of a page.
fn examples(page: &str) -> Vec<String> {
    let text = fs::read_to_string(chart().join("../../..").join(page)).unwrap();
    let block = |rest: &str| rest.split_once("```").unwrap().0.to_owned();
    text.split("```yaml\n").skip(1).map(block).collect()
}

/// Lints the chart with these values, and returns the objects that it renders once they pass the manifest checks.
fn rendered(values: &str) -> Vec<Value> {
    let linted = helm(&["lint", "--strict"], values);
    assert!(linted.status.success(), "{linted:?}");
    let output = helm(&["template", "prod", "--namespace", "ops"], values);
    assert!(output.status.success(), "{output:?}");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("rendered.yaml");
    fs::write(&file, output.stdout).unwrap();
    manifests::checked(&file)
}

fn helm(arguments: &[&str], values: &str) -> Output {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("values.yaml");
    fs::write(&file, values).unwrap();
    Command::new(crate::parts::program("helm"))
        .args(arguments)
        .arg(chart())
        .arg("--values")
        .arg(file)
        .env_clear()
        .env("HOME", home.path())
        .output()
        .expect("Helm is there: scripts/test-parts installs it")
}

fn chart() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../contrib/helm/treekeeper")
}

fn object<'a>(objects: &'a [Value], kind: &str) -> &'a Value {
    objects.iter().find(|object| object["kind"] == kind).unwrap()
}

fn container(objects: &[Value]) -> &Value {
    &manifests::pod(object(objects, "Deployment")).unwrap()["spec"]["containers"][0]
}
