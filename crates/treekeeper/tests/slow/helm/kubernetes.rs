//! A Kubernetes control plane on loopback. It has no nodes, so pods are admitted but never run.

use std::fs;
use std::process::{Command, Output};

use serde_json::{Value, json};
use tempfile::TempDir;
use treekeeper_testkit::launcher::free_ports;
use treekeeper_testkit::waiting::wait;

use crate::parts::{Part, program};

/// The namespace of every command, which enforces the Pod Security level `restricted`.
pub const NAMESPACE: &str = "ops";

/// etcd, the API server and the controllers that create pods; they are killed when this is dropped.
pub struct Kubernetes {
    parts: Vec<Part>,
    home: TempDir,
}

impl Kubernetes {
    /// Starts the control plane, and creates the namespace.
    pub fn start() -> Kubernetes {
        let mut cluster = Kubernetes {
            parts: Vec::new(),
            home: TempDir::new().unwrap(),
        };
        let [client, peer, api, controllers] = free_ports(4)[..] else {
            unreachable!("four ports were requested");
        };
        cluster.write_credentials(api);
        let (store, peers) = (
            format!("http://127.0.0.1:{client}"),
            format!("http://127.0.0.1:{peer}"),
        );
        cluster.launch("etcd", client, &format!(
            "--data-dir etcd --unsafe-no-fsync --listen-client-urls {store} --advertise-client-urls {store} \
             --listen-peer-urls {peers} --initial-advertise-peer-urls {peers} --initial-cluster default={peers}"
        ));
        cluster.launch("kube-apiserver", api, &format!(
            "--etcd-servers {store} --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port {api} \
             --endpoint-reconciler-type none --cert-dir certs --token-auth-file tokens.csv --authorization-mode RBAC \
             --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
             --service-account-issuer https://127.0.0.1:{api} --service-cluster-ip-range 192.0.2.0/24"
        ));
        wait("the API server to be ready", || {
            cluster.output("kubectl", "get --raw /readyz").status.success()
        });
        cluster.launch("kube-controller-manager", controllers, &format!(
            "--kubeconfig kubeconfig --bind-address 127.0.0.1 --secure-port {controllers} --leader-elect=false \
             --controllers deployment,replicaset,statefulset,serviceaccount,job,disruption"
        ));
        cluster.run("kubectl", &format!("create namespace {NAMESPACE}"));
        for mode in ["enforce", "warn"] {
            cluster.run(
                "kubectl",
                &format!("label namespace {NAMESPACE} pod-security.kubernetes.io/{mode}=restricted"),
            );
        }
        wait("the default service account", || {
            !cluster.list("serviceaccounts").is_empty()
        });
        cluster
    }

    /// Writes a file that commands can name without a directory.
    pub fn file(&self, name: &str, text: &str) {
        fs::write(self.home.path().join(name), text).unwrap();
    }

    /// Makes a directory available under a name.
    pub fn link(&self, name: &str, directory: &std::path::Path) {
        std::os::unix::fs::symlink(directory, self.home.path().join(name)).unwrap();
    }

    /// Runs `kubectl` or `helm`, which must succeed without a warning, and returns its output.
    pub fn run(&self, name: &str, arguments: &str) -> String {
        let output = self.output(name, arguments);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success() && errors.is_empty(),
            "{name} {arguments}: {errors}"
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs `kubectl` or `helm`, which may fail.
    pub fn output(&self, name: &str, arguments: &str) -> Output {
        self.command(name, arguments).output().unwrap()
    }

    /// Returns the objects that `kubectl get` finds with these arguments.
    pub fn list(&self, arguments: &str) -> Vec<Value> {
        let text = self.run("kubectl", &format!("get {arguments} --output json"));
        let list: Value = serde_json::from_str(&text).unwrap();
        list["items"].as_array().unwrap().clone()
    }

    fn write_credentials(&self, port: u16) {
        let mut key = Command::new("openssl");
        key.args(["genrsa", "-out", "accounts.key", "2048"]);
        assert!(
            key.current_dir(self.home.path())
                .output()
                .unwrap()
                .status
                .success()
        );
        let token = uuid::Uuid::new_v4().to_string();
        self.file("tokens.csv", &format!("{token},admin,1,system:masters\n"));
        let server = format!("https://127.0.0.1:{port}");
        let configuration = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "clusters": [{"name": "test", "cluster": {"server": server, "certificate-authority": "certs/apiserver.crt"}}],
        });
        self.file("kubeconfig", &configuration.to_string());
    }

    fn launch(&mut self, name: &str, port: u16, arguments: &str) {
        let log = self.home.path().join(format!("{name}.log"));
        let part = Part::start(&mut self.command(name, arguments), port, &log);
        self.parts.push(part);
    }

    fn command(&self, name: &str, arguments: &str) -> Command {
        let mut command = Command::new(program(name));
        command
            .args(arguments.split(' '))
            .current_dir(self.home.path())
            .env_clear()
            .env("HOME", self.home.path())
            .env("KUBECONFIG", self.home.path().join("kubeconfig"));
        command
    }
}
