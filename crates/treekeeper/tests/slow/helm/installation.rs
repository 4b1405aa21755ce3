//! Installs the chart and the plain manifests on a real API server that enforces Pod Security `restricted`.

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use super::kubernetes::Kubernetes;
use super::values::PLATFORM_VALUES;
use super::{FIRST_VALUES, chart};

/// The checks share one control plane, whose start takes most of the time.
#[test]
fn a_restricted_namespace_accepts_the_chart_and_the_manifests() {
    let cluster = Kubernetes::start();
    cluster.link("chart", &chart());
    cluster.link("manifests", &chart().join("../../kubernetes"));
    check_that_root_is_refused(&cluster);
    check_install_upgrade_and_rollback(&cluster);
    check_release_names(&cluster);
    check_persistence(&cluster);
    // The API server warns about each pod template that violates the level.
    cluster.run("kubectl", "apply --filename manifests/ --warnings-as-errors");
    cluster.run("kubectl", "create job once --from cronjob/treekeeper-sync");
    wait("the pod of the sync", || {
        cluster.list("pods --selector job-name=once").len() == 1
    });
}

fn check_that_root_is_refused(cluster: &Kubernetes) {
    cluster.output(
        "helm",
        "install root ./chart --set podSecurityContext.runAsUser=0",
    );
    wait("the pods to be refused", || {
        let sets = cluster.list("replicasets --selector app.kubernetes.io/instance=root");
        sets.iter()
            .any(|set| set["status"].to_string().contains("violates PodSecurity"))
    });
    assert!(pods(cluster, "root").is_empty());
}

fn check_install_upgrade_and_rollback(cluster: &Kubernetes) {
    let objects = || {
        let kinds = "configmaps,services,serviceaccounts,deployments,ingresses,poddisruptionbudgets";
        cluster.list(&format!("{kinds} --selector app.kubernetes.io/instance=prod"))
    };
    let kinds = |objects: &[Value]| {
        let kinds = objects.iter().map(|object| object["kind"].as_str().unwrap());
        kinds.collect::<Vec<_>>().join(" ")
    };
    let contents = |objects: &[Value]| {
        let content = |object: &Value| (object["spec"].clone(), object["data"].clone());
        objects.iter().map(content).collect::<Vec<_>>()
    };
    cluster.file("first.yaml", FIRST_VALUES);
    cluster.run("helm", "install prod ./chart --values first.yaml");
    wait("three pods", || pods(cluster, "prod").len() == 3);
    let installed = objects();
    assert_eq!(kinds(&installed), "ConfigMap Service Deployment Ingress");

    cluster.file("platform.yaml", PLATFORM_VALUES);
    cluster.run(
        "helm",
        "upgrade prod ./chart --values first.yaml --values platform.yaml",
    );
    let upgraded = objects();
    assert_eq!(
        kinds(&upgraded),
        "ConfigMap Service ServiceAccount Deployment Ingress PodDisruptionBudget"
    );
    assert_eq!(upgraded[4]["spec"]["rules"][0]["host"], "*.example.com");
    let is_new = |pod: &Value| pod["spec"]["serviceAccountName"] == "prod-treekeeper";
    wait("a pod of the upgrade", || {
        pods(cluster, "prod").iter().any(is_new)
    });
    wait("the disruption budget to select the pods", || {
        cluster.list("poddisruptionbudgets")[0]["status"]["expectedPods"] == 3
    });

    cluster.run("helm", "rollback prod 1");
    assert_eq!(contents(&objects()), contents(&installed));
    // No pod becomes ready, so the rollout never ends; but the first ReplicaSet must become the newest revision again.
    wait("the first ReplicaSet to return", || {
        let sets = cluster.list("replicasets --selector app.kubernetes.io/instance=prod");
        let is_third =
            |set: &Value| set["metadata"]["annotations"]["deployment.kubernetes.io/revision"] == "3";
        sets.len() == 2 && sets.iter().any(is_third)
    });

    cluster.run("helm", "uninstall prod");
    assert_eq!(kinds(&objects()), "");
}

fn check_persistence(cluster: &Kubernetes) {
    let name = "p".repeat(53);
    let list = |kind: &str| cluster.list(&format!("{kind} --selector app.kubernetes.io/instance={name}"));
    let upgrade = |values: &str| {
        cluster.run(
            "helm",
            &format!("upgrade {name} ./chart --reuse-values --set {values}"),
        )
    };

    cluster.run("helm", &format!("install {name} ./chart"));
    upgrade("persistence.enabled=true,persistence.storageClass=fast");
    upgrade("replicas=3");
    wait("three pods with a claim", || {
        let has_claim = |pod: &&Value| pod["spec"]["volumes"].to_string().contains("claimName");
        list("pods").iter().filter(has_claim).count() == 3
    });

    let claims = list("persistentvolumeclaims");
    assert_eq!(claims.len(), 3);
    assert_eq!(claims[0]["spec"]["storageClassName"], "fast");
    assert!(list("deployments").is_empty());
}

fn check_release_names(cluster: &Kubernetes) {
    // Helm allows 53 characters.
    let (letters, digits, dots) = ("a".repeat(53), "1".repeat(53), "a.".repeat(26) + "a");
    for name in [
        "1prod", "prod.eu", "prod-eu", "1e3", "true", &letters, &digits, &dots,
    ] {
        let options = "--set replicas=1,serviceAccount.create=true,ingress.enabled=true";
        cluster.run("helm", &format!("install {name} ./chart {options}"));
        wait(name, || pods(cluster, name).len() == 1);
    }
}

fn pods(cluster: &Kubernetes, release: &str) -> Vec<Value> {
    cluster.list(&format!("pods --selector app.kubernetes.io/instance={release}"))
}
