//! The metrics of a stage.

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use treekeeper_core::promotion::{Backlog, Facts, Member, VerdictState};
use treekeeper_sync::operation::Timestamp;

const VERDICTS: [&str; 5] = ["passed", "watching", "failed", "rolled-back", "unknown"];

/// Returns the metrics of the stage with this name.
pub(super) fn of(facts: &Facts, name: &str, backlog: &Backlog) -> Registry {
    let label = [("stage".into(), name.to_owned().into())];
    let mut registry = Registry::with_prefix_and_labels("treekeeper_stage", label.into_iter());
    let age = backlog
        .oldest()
        .map_or(0, |since| Timestamp::now().duration_since(since).as_secs().max(0));
    let mut gauge = |name: &str, help: &str, value: i64| {
        let gauge: Gauge = Gauge::default();
        gauge.set(value);
        registry.register(name, help, gauge);
    };

    let help = "Commits that are available to the stage but not yet deployed to all of its clusters";
    gauge(
        "commits_waiting",
        help,
        backlog.waiting.try_into().unwrap_or(i64::MAX),
    );
    gauge(
        "oldest_waiting_seconds",
        "How long the oldest waiting commit has been available to the stage",
        age,
    );
    let help = "Whether the stage's timeout expired before its commit passed, excluding ordinary waits";
    gauge("stuck", help, backlog.stuck.is_some().into());

    let verdicts = Family::<[(&str, &str); 1], Gauge>::default();
    for word in VERDICTS {
        let members = facts
            .stage(name)
            .into_iter()
            .flat_map(|stage| facts.members_of(stage));
        let count = members.filter(|it| verdict(it) == word).count();
        verdicts
            .get_or_create(&[("verdict", word)])
            .set(count.try_into().unwrap_or(i64::MAX));
    }
    registry.register(
        "verdicts",
        "Clusters of the stage, by the verdict on their newest deployment",
        verdicts,
    );
    registry
}

fn verdict(member: &Member) -> &'static str {
    if member.unavailable.is_some() {
        return "unknown";
    }
    let latest = member.health.ledger.latest();
    match latest.map(|it| it.state) {
        Some(VerdictState::Passed) => "passed",
        Some(VerdictState::Watching) => "watching",
        Some(VerdictState::Failed) => "failed",
        Some(VerdictState::RolledBack) => "rolled-back",
        Some(VerdictState::Superseded) | None => "unknown",
    }
}
