//! The rows and the JSON of a reading.

use treekeeper_model::cluster::{HostsNode, StateNode};
use treekeeper_model::{DataVersion, Observed, Text};
use treekeeper_plan::Counts;
use treekeeper_status::drift::UnknownDrift;
use treekeeper_status::observation::ReadingWithRecords;

use super::*;

fn cluster(version: &str, hosts: &[(&str, Option<&str>)]) -> ClusterReading {
    let data = format!("{{\"version\":{version}}}");
    ClusterReading {
        hosts_node: Some(HostsNode::new(data.as_bytes(), DataVersion(0))),
        hosts: hosts
            .iter()
            .map(|(name, version)| {
                Host::new(
                    *name,
                    Observed::Known(version.map(|text| ClusterVersion::Text(Text::from(text)))),
                )
            })
            .collect(),
        state: Observed::Known(StateNode::Absent),
        history: None,
        denied: Vec::new(),
        is_state_gone: false,
        ..ClusterReading::never_synced()
    }
}

#[test]
fn json_drift_has_counts_or_is_null_when_unknown() {
    let report = |drift| {
        ReadingWithDrift::of(
            ReadingWithRecords::without_records(cluster("\"v1\"", &[("a", None)])),
            drift,
            Timestamp::UNIX_EPOCH,
        )
    };
    let known = report(Drift::Known(Counts {
        acl: 0,
        create: 1,
        set: 2,
        delete: 3,
    }));
    insta::assert_snapshot!(serde_json::to_value(&known.drift).unwrap(), @r#"{"changed":2,"extra":3,"missing":1}"#);
    let unknown = report(Drift::Unknown(UnknownDrift::NoRepository));
    assert_eq!(
        serde_json::to_value(&unknown.drift).unwrap(),
        serde_json::Value::Null
    );
}

#[test]
fn long_host_list_is_summarized_and_names_lagging_hosts() {
    let names: Vec<String> = (0..30).map(|number| format!("web-{number}")).collect();
    let version = |name: &str| if name == "web-7" { "v0" } else { "v1" };
    let hosts: Vec<_> = names
        .iter()
        .map(|name| (name.as_str(), Some(version(name))))
        .collect();
    let report = ReadingWithDrift::of(
        ReadingWithRecords::without_records(cluster("\"v1\"", &hosts)),
        Drift::Known(Counts::default()),
        Timestamp::UNIX_EPOCH,
    );
    assert_eq!(
        host_lines(&report, None),
        [
            ("host", "web-7  v0  behind".into()),
            (
                "hosts",
                "30 total: 0 failed, 1 behind, 0 missing; `hosts` shows the full list".into()
            ),
        ]
    );
}
