//! The objects that the chart renders for its values, and the values that it refuses.

use serde_json::{Value, json};

use super::{container, examples, helm, object, rendered};
use crate::support::manifests;

/// The values that fit the daemon into a platform, except the ServiceMonitor, which needs an operator.
pub const PLATFORM_VALUES: &str = r#"
global: {anything: 1}
image: {digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
ingress: {enabled: true, host: "*.example.com", tlsSecret: certificate}
solr: {url: "https://solr:8983/solr", credentials: {file: /run/secrets/solr/login}}
env: [{name: TREEKEEPER_SERVE_ALLOW_PLAINTEXT, value: "true"}]
envFrom: [{secretRef: {name: proxy}}]
extraVolumes: [{name: solr, secret: {secretName: solr}}, {name: ca, configMap: {name: ca}}]
extraVolumeMounts: [{name: solr, mountPath: /run/secrets/solr}, {name: ca, mountPath: /etc/ca}]
podLabels: {team: search, app.kubernetes.io/name: other}
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
nodeSelector: {pool: system}
tolerations: [{key: dedicated, operator: Exists}]
affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, labelSelector: {}}]}}
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: {}}]
priorityClassName: system-cluster-critical
podDisruptionBudget: {enabled: true}
serviceAccount: {create: true, annotations: {role: decrypt}, automountToken: true}
"#;

#[test]
fn platform_values_are_rendered_into_the_pod_spec() {
    let objects = rendered(PLATFORM_VALUES);
    let pod = manifests::pod(object(&objects, "Deployment")).unwrap();
    let expected = json!({
        "nodeSelector": {"pool": "system"},
        "tolerations": [{"key": "dedicated", "operator": "Exists"}],
        "affinity": {"podAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "a", "labelSelector": {}}],
        }},
        "topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": {}},
        ],
        "priorityClassName": "system-cluster-critical",
        "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
        "serviceAccountName": "prod-treekeeper",
        "automountServiceAccountToken": true,
    });
    for (key, value) in expected.as_object().unwrap() {
        assert_eq!(&pod["spec"][key], value, "{key}");
    }
    assert_eq!(pod["metadata"]["labels"]["team"], "search");
    let volumes = pod["spec"]["volumes"].as_array().unwrap();
    assert_eq!(
        volumes[volumes.len() - 2..],
        [
            json!({"name": "solr", "secret": {"secretName": "solr", "defaultMode": 0o440}}),
            json!({"name": "ca", "configMap": {"name": "ca"}})
        ]
    );
    let container = container(&objects);
    assert_eq!(
        container["image"],
        format!("treekeeper@sha256:{}", "0123456789abcdef".repeat(4))
    );
    assert_eq!(container["envFrom"], json!([{"secretRef": {"name": "proxy"}}]));
    let account = &object(&objects, "ServiceAccount")["metadata"];
    assert_eq!(account["name"], "prod-treekeeper");
    assert_eq!(account["annotations"], json!({"role": "decrypt"}));
}

#[test]
fn an_existing_service_account_is_used_but_not_created() {
    let objects = rendered("serviceAccount: {name: shared}");
    let pod = &manifests::pod(object(&objects, "Deployment")).unwrap()["spec"];
    assert_eq!(pod["serviceAccountName"], "shared");
    assert_eq!(pod["automountServiceAccountToken"], false);
    assert!(objects.iter().all(|object| object["kind"] != "ServiceAccount"));
}

#[test]
fn disruption_budget_sets_either_min_available_or_max_unavailable() {
    let limits = |values: &str| {
        let objects = rendered(&format!("podDisruptionBudget: {{enabled: true, {values}}}"));
        let budget = &object(&objects, "PodDisruptionBudget")["spec"];
        json!([budget["minAvailable"], budget["maxUnavailable"]])
    };
    assert_eq!(limits(""), json!([null, 1]));
    assert_eq!(limits("maxUnavailable: 0"), json!([null, 0]));
    assert_eq!(limits("minAvailable: 50%"), json!(["50%", null]));
}

#[test]
fn the_service_monitor_selects_the_service_and_sends_a_token() {
    let objects = rendered("serviceMonitor: {enabled: true, interval: 30s, labels: {release: prometheus}}");
    let (monitor, service) = (object(&objects, "ServiceMonitor"), object(&objects, "Service"));
    assert_eq!(monitor["metadata"]["labels"]["release"], "prometheus");
    for (name, value) in monitor["spec"]["selector"]["matchLabels"].as_object().unwrap() {
        assert_eq!(&service["metadata"]["labels"][name], value);
    }
    let endpoint = json!({
        "port": service["spec"]["ports"][0]["name"], "path": "/metrics", "interval": "30s",
        "authorization": {"credentials": {"name": "treekeeper-metrics", "key": "token"}},
    });
    assert_eq!(monitor["spec"]["endpoints"], json!([endpoint]));
}

#[test]
fn configuration_change_updates_the_pod_annotations() {
    let annotations = |soak: &str| -> Value {
        let objects = rendered(&format!(
            "stages: [{{name: a, soak: {soak}}}]\nclusters: {{a: {{stage: a}}}}"
        ));
        manifests::pod(object(&objects, "Deployment")).unwrap()["metadata"]["annotations"].clone()
    };
    assert_ne!(annotations("1m"), annotations("2m"));
}

#[test]
fn documented_example_values_are_valid() {
    let pages = ["contrib/helm/treekeeper/README.md", "docs/adopt/solr-operator.md"];
    let all: Vec<String> = pages.into_iter().flat_map(examples).collect();
    assert_eq!(all.len(), 7);
    for values in all {
        rendered(&values);
    }
}

#[test]
fn unknown_and_invalid_values_are_rejected() {
    for (values, key) in [
        ("nodeselector: {a: b}", "nodeselector"),
        ("image: {sha: a}", "sha"),
        ("secrets: {ssh: a}", "ssh"),
        ("ingress: {hostname: a}", "hostname"),
        ("resources: {limit: {}}", "limit"),
        ("serviceAccount: {enabled: true}", "enabled"),
        ("serviceMonitor: {create: true}", "create"),
        ("podDisruptionBudget: {create: true}", "create"),
        ("solr: {urls: a}", "urls"),
        ("stages: [{name: a, soke: 1m}]", "soke"),
        ("clusters: {a: {git: {paths: b}}}", "paths"),
        ("clusters: {a.b: {}}", "a.b"),
        ("ingress: {path: tk}", "path"),
        ("ingress: {host: 'a.*.com'}", "host"),
        ("secrets: {tokens: ''}", "tokens"),
        ("image: {tag: 1.10}", "tag"),
        ("image: {tag: ''}", "image.tag"),
        ("image: {digest: latest}", "digest"),
        (
            "podDisruptionBudget: {enabled: true, minAvailable: 1, maxUnavailable: 1}",
            "either",
        ),
        ("{config: '[solr]', solr: {url: a}}", "both set"),
        ("{config: '[[stage]]', stages: [{name: a}]}", "both set"),
    ] {
        let output = helm(&["template"], values);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && errors.contains(key),
            "{values}: {errors}"
        );
    }
}
