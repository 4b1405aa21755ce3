//! The view of all clusters: a row for each stage, and a cell for each cluster.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::counted;
use crate::model::{Revision, printable};
use crate::promotion::{Aim, Decision, Facts, Member, Trouble, VerdictState, Wait};

/// All stages and clusters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FleetReport {
    /// In the order of promotion; without stages there is one, which has no name.
    pub stages: Vec<StageReport>,
    /// Current failures that are not those of one cluster, such as a failing fetch.
    pub problems: Vec<String>,
}

/// One stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StageReport {
    pub name: Option<String>,
    /// The commit that the stage has or is deploying.
    pub commit: Option<Revision>,
    /// The newest commit that lacks only an approval.
    pub unapproved: Option<Revision>,
    /// One sentence on what the stage is waiting for.
    pub sentence: String,
    /// Troubled clusters come first.
    pub clusters: Vec<ClusterReport>,
}

/// One cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterReport {
    pub name: String,
    pub state: ClusterCondition,
    /// The commit that it has.
    pub commit: Option<Revision>,
    /// The reason for the state; empty if there is nothing to add.
    pub detail: String,
}

/// The state of a cluster in the fleet, the most troubled first.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum ClusterCondition {
    Unreachable,
    Stopped,
    /// The newest commit that it deployed has failed.
    Failed,
    Blocked,
    Pinned,
    Drifted,
    Paused,
    /// Its next commit is due.
    Pending,
    Converging,
    /// Its commit is in the health period or the soak.
    Watching,
    /// Its next commit waits for an approval, a window or its turn.
    Waiting,
    Ok,
    /// A state of a later release.
    #[serde(other)]
    Unknown,
}

/// The facts about one cluster that decide nothing, and are only shown.
#[derive(Clone, Debug, Default)]
pub struct Remarks {
    /// The newest commit of its branch.
    pub newest: Option<Revision>,
    /// The drift, if a daemon has found any.
    pub drift: Option<String>,
}

impl ClusterCondition {
    /// Returns whether a person should look at the cluster.
    pub fn is_troubled(self) -> bool {
        self <= ClusterCondition::Paused
    }
}

impl FleetReport {
    /// Returns the view; `remarks` are by cluster.
    pub fn of(facts: &Facts, remarks: &BTreeMap<String, Remarks>, now: Timestamp) -> FleetReport {
        let drift = |member: &Member| remarks.get(&member.name).and_then(|it| it.drift.clone());
        let stage = |index: usize| {
            let decision = facts.decide(index, now);
            let cell = |member| ClusterReport::of(member, decision.aims.get(&member.name), drift(member));
            let clusters = sorted(facts.members_of(index).map(cell));
            StageReport {
                name: Some(facts.stages[index].name.clone()),
                sentence: sentence(facts, index, &decision, &clusters) + ".",
                commit: decision.commit,
                unapproved: decision.unapproved,
                clusters,
            }
        };
        let mut stages: Vec<StageReport> = (0..facts.stages.len()).map(stage).collect();
        if stages.is_empty() {
            let cell = |member: &Member| {
                let newest = remarks.get(&member.name).and_then(|it| it.newest.clone());
                let aim = newest
                    .filter(|it| Some(it) != member.current())
                    .map(|commit| Aim { commit, wait: None });
                ClusterReport::of(member, aim.as_ref(), drift(member))
            };
            let clusters = sorted(facts.members.iter().map(cell));
            let sentence = waiting_for(&clusters)
                .map_or("Up to date.".to_owned(), |open| format!("Waiting for {open}."));
            stages.push(StageReport {
                name: None,
                commit: None,
                unapproved: None,
                sentence,
                clusters,
            });
        }
        FleetReport {
            stages,
            problems: Vec::new(),
        }
    }

    /// Returns the view as text; safe to print.
    pub fn text(&self) -> String {
        let clusters = self.stages.iter().flat_map(|stage| &stage.clusters);
        let width = clusters
            .map(|cluster| cluster.name.len())
            .max()
            .unwrap_or_default();
        let mut lines = Vec::new();
        for stage in &self.stages {
            lines.push(
                stage
                    .name
                    .iter()
                    .map(|name| format!("{name}: "))
                    .collect::<String>()
                    + &stage.sentence,
            );
            for ClusterReport {
                name,
                state,
                commit,
                detail,
            } in &stage.clusters
            {
                let commit = commit.as_ref().map_or("-", Revision::as_str);
                lines.push(format!("  {name:width$}  {:11}  {commit:.12}", state.into_str()));
                lines.extend(
                    (!detail.is_empty() && !stage.sentence.contains(detail)).then(|| format!("    {detail}")),
                );
            }
            lines.push(String::new());
        }
        lines.pop();
        lines
            .iter()
            .map(|line| printable(line).into_owned() + "\n")
            .collect()
    }
}

impl ClusterReport {
    fn of(member: &Member, aim: Option<&Aim>, drift: Option<String>) -> ClusterReport {
        use ClusterCondition as Is;
        let ledger = &member.standing.ledger;
        let is_news = |it: &&crate::promotion::Verdict| {
            aim.is_none_or(|aim| aim.commit == it.commit || aim.wait.is_some())
        };
        let failed = ledger
            .latest()
            .filter(|it| it.state == VerdictState::Failed)
            .filter(is_news);
        let watched = ledger
            .current_verdict()
            .filter(|it| it.state == VerdictState::Watching);
        let trouble = member
            .standing
            .trouble
            .clone()
            .map(|(trouble, why)| match trouble {
                Trouble::Stopped => (Is::Stopped, why),
                Trouble::Blocked => (Is::Blocked, why),
                Trouble::Pinned => (Is::Pinned, why),
                Trouble::Paused => (Is::Paused, why),
                Trouble::Converging => (Is::Converging, why),
            });
        let next = aim.map(|Aim { commit, wait }| match wait {
            Some(wait) => (Is::Waiting, format!("{commit:.12} is next, but {wait}")),
            None => (Is::Pending, format!("{commit:.12} is not deployed yet")),
        });
        let all = [
            member.unreachable.clone().map(|why| (Is::Unreachable, why)),
            failed.map(|verdict| (Is::Failed, verdict.sentence())),
            drift.map(|drift| (Is::Drifted, drift)),
            watched.map(|verdict| (Is::Watching, verdict.sentence())),
            ledger
                .current
                .is_none()
                .then(|| (Is::Waiting, "never synced".to_owned()))
                .filter(|_| aim.is_none()),
            trouble,
            next,
        ];
        let (state, detail) = all.into_iter().flatten().min().unwrap_or((Is::Ok, String::new()));
        ClusterReport {
            name: member.name.clone(),
            state,
            commit: member.current().cloned(),
            detail,
        }
    }
}

fn sorted(clusters: impl Iterator<Item = ClusterReport>) -> Vec<ClusterReport> {
    let mut clusters: Vec<ClusterReport> = clusters.collect();
    clusters.sort_by_key(|cluster| cluster.state);
    clusters
}

/// Returns the sentence about the most troubled of the clusters that are not done.
fn waiting_for<'a>(clusters: impl IntoIterator<Item = &'a ClusterReport>) -> Option<String> {
    let mut open = clusters.into_iter().filter(|it| it.state != ClusterCondition::Ok);
    let first = open.next()?;
    let others = match open.count() {
        0 => String::new(),
        count => format!(" and {}", counted(count, "other cluster")),
    };
    Some(format!("{}{others}: {}", first.name, first.detail))
}

fn sentence(facts: &Facts, stage: usize, decision: &Decision, clusters: &[ClusterReport]) -> String {
    let Some(tip) = facts.branch.tip() else {
        return "Waiting for the first fetch".to_owned();
    };
    let is_open = |cluster: &&ClusterReport| {
        let member = facts.member(&cluster.name).zip(decision.commit.as_ref());
        let is_unapproved = |aim: &Aim| matches!(aim.wait, Some(Wait::Approval { .. }));
        let has_rejected = |member: &Member| {
            member
                .standing
                .ledger
                .current_verdict()
                .is_some_and(|it| it.is_rejected())
        };
        member.is_some_and(|(member, commit)| {
            let lacks_approval = member.current() != Some(commit)
                && decision.aims.get(&member.name).is_some_and(is_unapproved);
            !member.has_passed(commit)
                && !lacks_approval
                && (decision.aims.contains_key(&member.name) || !has_rejected(member))
        }) || cluster.state == ClusterCondition::Unreachable
    };
    let rejected = (0..=stage).find_map(|stage| facts.rejection(stage, tip));
    match (
        waiting_for(clusters.iter().filter(is_open)),
        &decision.unapproved,
        rejected,
    ) {
        (Some(open), Some(commit), _) => format!("Waiting for an approval of {commit:.12}, and for {open}"),
        (Some(open), ..) => format!("Waiting for {open}"),
        (_, Some(commit), _) => format!("Waiting for an approval of {commit:.12}"),
        _ if decision.commit.as_ref() == Some(tip) => format!("Up to date at {tip:.12}"),
        (_, _, Some((member, verdict))) => {
            let how = if verdict.state == VerdictState::Failed {
                "failed"
            } else {
                "was rolled back"
            };
            format!("Waiting for a new commit: {tip:.12} {how} in {}", member.name)
        }
        _ => match stage.checked_sub(1) {
            Some(before) => format!(
                "Waiting for a newer commit to pass stage {}",
                facts.stages[before].name
            ),
            None => "Waiting for a new commit".to_owned(),
        },
    }
}
