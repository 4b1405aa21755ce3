//! The metrics of a stage.

use treekeeper_promotion::{Backlog, Facts, Member, VerdictState};
use treekeeper_sync::operation::Timestamp;

use crate::supervisor::samples::{Samples, gauge};

const VERDICTS: [&str; 5] = ["passed", "watching", "failed", "rolled-back", "unknown"];

/// Adds the metrics of the stage with this name.
pub(super) fn sample(samples: &mut Samples, facts: &Facts, name: &str, backlog: &Backlog) {
    let mut sampler = samples.of(Some(("stage", name)));
    let age = backlog
        .oldest()
        .map_or(0, |since| Timestamp::now().duration_since(since).as_secs().max(0));

    let help = "Commits that are available to the stage but not yet deployed to all of its clusters";
    sampler.gauge("stage_commits_waiting", help, backlog.waiting);
    let help = "How long the oldest waiting commit has been available to the stage";
    sampler.gauge("stage_oldest_waiting_seconds", help, age);
    let help = "Whether the stage's timeout expired before its commit passed, excluding ordinary waits";
    sampler.gauge("stage_stuck", help, backlog.stuck.is_some());

    let help = "Clusters of the stage, by the verdict on their newest deployment";
    for word in VERDICTS {
        let members = facts
            .stage(name)
            .into_iter()
            .flat_map(|stage| facts.members_of(stage));
        let count = members.filter(|it| verdict(it) == word).count();
        sampler.add("stage_verdicts", help, &[("verdict", word)], gauge(count));
    }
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
