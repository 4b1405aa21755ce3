//! The table of hosts, as text.

use treekeeper_model::cluster::{Drained, HostRecords, HostsNode, Rollout};
use treekeeper_model::{ClusterVersion, DataVersion, Observed, Text};
use treekeeper_status::observation::ReadingWithRecords;

use super::*;

const NOW: &str = "2026-01-02T04:00:00Z";

fn host(name: &str, version: &str, state: &str) -> Host {
    Host {
        role: Some("web".to_owned()),
        state: Some(state.to_owned()),
        modified_ms: Some(
            "2026-01-02T03:55:00Z"
                .parse::<Timestamp>()
                .unwrap()
                .as_millisecond(),
        ),
        ..Host::new(
            name,
            Observed::Known(Some(ClusterVersion::Text(Text::from(version)))),
        )
    }
}

fn cluster(version: &str, hosts: Vec<Host>) -> ClusterReading {
    let known = RosterEntry::default().renewed(Some("db"), "2026-01-02T03:04:05Z");
    let drained = RosterEntry {
        drained: Some(Drained {
            by: "ada@ops-1".to_owned(),
            at: "2026-01-01T00:00:00Z".to_owned(),
        }),
        ..known.clone()
    };
    let rollout = Rollout {
        version: "new".to_owned(),
        skipped: Vec::new(),
        canaries: vec!["web-1".to_owned()],
        soak_seconds: 600,
    };
    ClusterReading {
        hosts_node: Some(HostsNode::new(version.as_bytes(), DataVersion(1))),
        hosts,
        host_records: Some(HostRecords {
            roster: HostRecords::of_hosts([("db-1".to_owned(), known), ("web-2".to_owned(), drained)]).roster,
            rollout: Observed::Known(Some(rollout)),
            rollout_version: None,
        }),
        ..ClusterReading::never_synced()
    }
}

fn said(cluster: &ClusterReading) -> String {
    report(cluster).text(NOW.parse().unwrap())
}

fn report(cluster: &ClusterReading) -> HostsReport {
    HostsReport::of(
        cluster,
        &ReadingWithRecords::without_records(cluster.clone()).convergence,
    )
}

#[test]
fn hosts_table_shows_missing_hosts_and_rollout_progress() {
    let mut hosts = vec![host("web-1", "old", "deploying"), host("web-2", "old", "waiting")];
    let new = r#"{"version":"new"}"#;
    insta::assert_snapshot!(said(&cluster(new, hosts.clone())), @"
    0 of 3 hosts converged, 1 missing.
    Rollout: waiting for the canary web-1, then 1 other host.
    host   role  version  state
    db-1   db    -        missing, last active at 2026-01-02T03:04:05Z
    web-1  web   old      deploying
    web-2  web   old      waiting, drained by ada@ops-1 at 2026-01-01T00:00:00Z
    ");
    let mut counted = report(&cluster(
        new,
        vec![host("a", "old", "done"), host("b", "old", "waiting")],
    ));
    counted
        .hosts
        .iter_mut()
        .for_each(|host| host.commits_behind = Some(2));
    insta::assert_snapshot!(counted.text(NOW.parse().unwrap()), @"
    0 of 3 hosts converged, 1 missing.
    Rollout: waiting for the canary web-1, then 2 other hosts.
    host   role  version  state
    a      web   old      behind by 2 commits
    b      web   old      waiting, 2 commits behind
    db-1   db    -        missing, last active at 2026-01-02T03:04:05Z
    web-2  db    -        drained by ada@ops-1 at 2026-01-01T00:00:00Z
    ");
    hosts[0].error = Some("exit code 3".to_owned());
    insta::assert_snapshot!(said(&cluster(new, hosts.clone())), @"
    0 of 3 hosts converged, 1 missing.
    Rollout: failed on the canary web-1; 1 other host will not deploy this cluster version.
    host   role  version  state
    db-1   db    -        missing, last active at 2026-01-02T03:04:05Z
    web-1  web   old      failed
    web-2  web   old      waiting, drained by ada@ops-1 at 2026-01-01T00:00:00Z
    host web-1 reports: exit code 3
    ");
    hosts[0] = host("web-1", "new", "done");
    insta::assert_snapshot!(said(&cluster(new, hosts.clone())), @"
    1 of 3 hosts converged, 1 missing.
    Rollout: the canaries have converged; 1 other host can deploy this cluster version from 2026-01-02T04:05:00Z.
    host   role  version  state
    db-1   db    -        missing, last active at 2026-01-02T03:04:05Z
    web-1  web   new      converged
    web-2  web   old      waiting, drained by ada@ops-1 at 2026-01-01T00:00:00Z
    ");
    hosts[1] = host("web-2", "new", "done");
    assert_eq!(RolloutReport::of(&cluster(new, hosts.clone())), None);
    insta::assert_snapshot!(said(&cluster(r#"{"version":null}"#, hosts)), @"
    Deploys are on hold: 2 hosts waiting, 1 missing.
    host   role  version  state
    db-1   db    -        missing, last active at 2026-01-02T03:04:05Z
    web-1  web   new      held
    web-2  web   new      held, drained by ada@ops-1 at 2026-01-01T00:00:00Z
    ");
    insta::assert_snapshot!(said(&cluster(new, Vec::new())), @"
    No host is online, 1 missing.
    Rollout: waiting for the canary web-1.
    host   role  version  state
    db-1   db    -        missing, last active at 2026-01-02T03:04:05Z
    web-2  db    -        drained by ada@ops-1 at 2026-01-01T00:00:00Z
    ");
}

#[test]
fn a_skipped_canary_and_a_failed_repair_are_shown() {
    let mut reading = cluster(r#"{"version":"new"}"#, vec![host("web-1", "new", "done")]);
    reading.hosts[0].repair_error = Some("disk full".to_owned());
    let Observed::Known(Some(rollout)) = &mut reading.host_records.as_mut().unwrap().rollout else {
        panic!("no rollout")
    };
    rollout.skipped = vec!["db-1".to_owned()];
    let drift = treekeeper_status::drift::Drift::Known(Default::default());
    let status = treekeeper_status::reading::ReadingWithDrift::of(
        ReadingWithRecords::without_records(reading.clone()),
        drift,
        Timestamp::UNIX_EPOCH,
    );
    for text in [
        said(&reading),
        crate::reading::reading_rows(
            &status,
            None,
            None,
            None,
            crate::reading::Rows::All,
            NOW.parse().unwrap(),
        )
        .iter()
        .map(|(_, text)| text.to_string())
        .collect(),
    ] {
        assert!(
            text.contains("skipped the canary db-1, which was offline"),
            "{text}"
        );
        assert!(text.contains("cannot repair its files: disk full"), "{text}");
    }
}

#[test]
fn several_canaries_are_named_in_the_plural() {
    let hosts = vec![
        host("web-1", "old", "deploying"),
        host("web-3", "old", "deploying"),
    ];
    let mut reading = cluster(r#"{"version":"new"}"#, hosts);
    let Observed::Known(Some(rollout)) = &mut reading.host_records.as_mut().unwrap().rollout else {
        panic!("no rollout")
    };
    rollout.canaries.push("web-3".to_owned());
    rollout.skipped = vec!["db-1".to_owned(), "db-2".to_owned()];

    let text = said(&reading);
    assert!(text.contains("waiting for the canaries web-1, web-3."), "{text}");
    assert!(
        text.contains("skipped the canaries db-1, db-2, which were offline"),
        "{text}"
    );
}
