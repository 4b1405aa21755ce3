//! The fleet view: a row for each stage, and a cell for each cluster.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::model::{NAMED_BRIEF_MAX, Revision, listed, printable};
use crate::promotion::{
    ClusterBlocker, Decision, Facts, Member, StageView, SyncTarget, Unavailable, VerdictState, Wait,
};
use crate::report::counted;
use crate::report::exit::Exit;
use crate::report::hint::Invocation;
pub use crate::report::status::ClusterCondition;
use crate::report::status::{ClusterStatus, Health, HealthReason, SyncStatus};
use crate::report::subjects::Subjects;

/// The note about a cluster that a fleet-wide stop has not reached yet.
pub(crate) const STOP_DUE: &str = "a stop is stored for it, which is applied before its next sync";

/// All stages and clusters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FleetReport {
    /// The stages in the order of promotion. A fleet without stages has one unnamed stage.
    pub stages: Vec<StageReport>,
    /// Current failures that are not specific to one cluster, such as a failing fetch.
    pub problems: Vec<String>,
    /// The subjects of the commits, by id.
    #[serde(default)]
    pub subjects: Subjects,
}

/// One stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StageReport {
    pub name: Option<String>,
    /// The commit that the stage has or is deploying.
    pub commit: Option<Revision>,
    /// The newest commit that lacks only an approval.
    pub unapproved: Option<Revision>,
    /// Whether the stage's commit has not passed within the timeout; only a daemon knows that.
    #[serde(default)]
    pub stuck: bool,
    /// One sentence that explains the stage's state or wait.
    pub sentence: String,
    /// Troubled clusters come first.
    pub clusters: Vec<ClusterReport>,
}

/// One cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterReport {
    pub name: String,
    pub state: ClusterCondition,
    #[serde(default)]
    pub sync: SyncStatus,
    #[serde(default)]
    pub health: Health,
    /// The cluster's current commit.
    pub commit: Option<Revision>,
    /// The reason for the state; empty if there is nothing to add.
    pub detail: String,
}

impl FleetReport {
    /// Returns the view; `statuses` are by cluster.
    pub fn of(facts: &Facts, statuses: &BTreeMap<String, ClusterStatus>, now: Timestamp) -> FleetReport {
        let cell = |member: &Member, view: Option<&StageView>| {
            let mut cell = ClusterReport::of(member, view, statuses.get(&member.name)?);
            // Other clusters store a stop that this one has not applied yet. `min` keeps a more troubled
            // state.
            if cell.state != ClusterCondition::Stopped && facts.stop_due(member).is_some() {
                cell.state = cell.state.min(ClusterCondition::Blocked);
                cell.detail = [&cell.detail, STOP_DUE]
                    .join("; ")
                    .trim_start_matches("; ")
                    .to_owned();
            }
            Some(cell)
        };

        let stage = |view: StageView| {
            let clusters = sorted(
                facts
                    .members_of(view.index)
                    .filter_map(|it| cell(it, Some(&view))),
            );
            StageReport {
                name: Some(facts.stages[view.index].name.clone()),
                sentence: sentence(facts, view.index, &view.decision, &clusters) + ".",
                commit: view.decision.commit,
                unapproved: view.decision.unapproved,
                stuck: false,
                clusters,
            }
        };
        let mut stages: Vec<StageReport> = facts.views(now).into_iter().map(stage).collect();

        // A fleet without stages is shown as one unnamed stage.
        if stages.is_empty() {
            let clusters = sorted(facts.members.iter().filter_map(|member| cell(member, None)));
            let sentence = waiting_for(&clusters)
                .map_or("Up to date.".to_owned(), |open| format!("Waiting for {open}."));
            stages.push(StageReport {
                name: None,
                commit: None,
                unapproved: None,
                stuck: false,
                sentence,
                clusters,
            });
        }

        FleetReport {
            stages,
            problems: Vec::new(),
            subjects: Subjects::default(),
        }
    }

    fn clusters(&self) -> impl Iterator<Item = &ClusterReport> {
        self.stages.iter().flat_map(|stage| &stage.clusters)
    }

    /// Returns the ids of the deployed commits, and of those that are about to be deployed.
    pub fn commits(&self) -> Vec<String> {
        let of_stages = self
            .stages
            .iter()
            .flat_map(|stage| [&stage.commit, &stage.unapproved]);
        let all = of_stages.chain(self.clusters().map(|cluster| &cluster.commit));
        let mut ids = Vec::new();
        for id in all.flatten().map(Revision::to_string) {
            if !ids.contains(&id) {
                ids.push(id);
            }
        }
        ids
    }

    /// Returns why the fleet needs an operator's attention, if it does; safe to print.
    pub fn attention(&self) -> Option<String> {
        let troubled = sorted(self.clusters().filter(|it| it.state.is_troubled()).cloned());
        let troubled: Vec<String> = troubled
            .iter()
            .map(|it| format!("{} ({})", it.name, it.state.into_str()))
            .collect();
        let of_stage = |stage: &StageReport| match (stage.name.as_ref()?, &stage.unapproved) {
            (name, _) if stage.stuck => Some(format!("stage {name} is stuck")),
            (name, commit) => Some(format!(
                "{:.12} is waiting for an approval for {name}",
                commit.as_ref()?
            )),
        };
        let reasons: Vec<String> = ((!troubled.is_empty())
            .then(|| listed(&troubled, NAMED_BRIEF_MAX))
            .into_iter())
        .chain(self.stages.iter().filter_map(of_stage))
        .chain((!self.problems.is_empty()).then(|| "the status is incomplete".to_owned()))
        .collect();
        (!reasons.is_empty()).then(|| printable(&reasons.join("; ")).into_owned())
    }

    /// Returns the exit code of `fleet --exit-code`: the first of 5, 8, 2 and 4 that applies to a cluster.
    pub fn exit(&self) -> Exit {
        use ClusterCondition as Is;
        let exit = |cluster: &ClusterReport| match cluster.state {
            Is::Ok | Is::Watching => Exit::Done,
            Is::Stopped => Exit::Stopped,
            Is::Unreachable | Is::Unknown => Exit::Unknown,
            _ if cluster.health.reason == Some(HealthReason::NoVerdict) => Exit::Unknown,
            Is::Converging => Exit::NotConverged,
            _ => Exit::Differences,
        };
        let all: Vec<Exit> = self
            .clusters()
            .map(exit)
            .chain(self.problems.first().map(|_| Exit::Unknown))
            .collect();
        let mut order = [
            Exit::Stopped,
            Exit::Unknown,
            Exit::Differences,
            Exit::NotConverged,
        ]
        .into_iter();
        order.find(|exit| all.contains(exit)).unwrap_or(Exit::Done)
    }

    /// Returns the view as text; safe to print.
    pub fn text(&self) -> String {
        let width = self
            .clusters()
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
                sync,
                health,
                commit,
                detail,
            } in &stage.clusters
            {
                let commit = commit.as_ref().map_or("-", Revision::as_str);
                let state = state.into_str();
                let sync = sync.status.into_str();
                let health = health.status.into_str();
                lines.push(format!(
                    "  {name:width$}  {state:11}  {commit:12.12}  {sync:11}  {health}"
                ));
                if !detail.is_empty() && !stage.sentence.contains(detail) {
                    lines.push(format!("    {detail}"));
                }
            }
            lines.push(String::new());
        }

        // The text ends with a legend of the commits' subjects.
        let known = self.commits().into_iter().filter(|id| self.subjects.has(id));
        lines.extend(known.map(|id| self.subjects.name(&id)));
        lines.pop_if(|line| line.is_empty());
        lines
            .iter()
            .map(|line| printable(line).into_owned() + "\n")
            .collect()
    }
}

impl ClusterReport {
    /// Returns the cell of a cluster: the most troubled aspect of its status, or its next commit.
    fn of(member: &Member, view: Option<&StageView>, status: &ClusterStatus) -> ClusterReport {
        use ClusterCondition as Is;
        let sync = status.sync.clone();
        let health = status.health.clone();
        let (of_sync, of_health) = ClusterCondition::of(status);

        // The sync status and the health have one reason each, which can hide a stop, a pin or a pause.
        let of_blocker = member
            .health
            .trouble
            .clone()
            .and_then(|(trouble, why)| match trouble {
                ClusterBlocker::Stopped => Some((Is::Stopped, why)),
                ClusterBlocker::Pinned => Some((Is::Pinned, why)),
                ClusterBlocker::Paused
                    if health.reason != Some(HealthReason::Paused)
                        && of_health.is_some_and(Is::is_troubled) =>
                {
                    Some((Is::Paused, why))
                }
                ClusterBlocker::Blocked
                | ClusterBlocker::Paused
                | ClusterBlocker::Unknown
                | ClusterBlocker::Converging => None,
            });

        let target = view.and_then(|view| view.decision.targets.get(&member.name).cloned());
        // A cluster is suspect if it still has a commit that has failed elsewhere, or that an operator has
        // rejected.
        let rejection_warning = if let Some(view) = view
            && let Some(commit) = member.current()
            && !member
                .verdict(commit)
                .is_some_and(|verdict| verdict.state == VerdictState::Failed)
        {
            view.rejection_warning(commit)
        } else {
            None
        };
        let next = target.map(|SyncTarget { commit, wait }| match wait {
            // An older commit that is already approved can come first.
            Some(wait @ Wait::Approval { .. }) => (Is::Waiting, format!("{commit:.12} is held back: {wait}")),
            Some(wait) => (Is::Waiting, format!("{commit:.12} is next, but {wait}")),
            None => (Is::Pending, format!("{commit:.12} is not deployed yet")),
        });
        let drift = status
            .drift
            .is_found()
            .then(|| format!("the tree has drifted: {}", status.drift.counted()));
        let unavailable = member.unavailable.clone().map(|cause| match cause {
            Unavailable::Unreachable(why) => (Is::Unreachable, why),
            Unavailable::Unreadable(why) => (Is::Unknown, why),
        });

        // Without its ledger, only the status knows a cluster's commit.
        let commit = match (&member.unavailable, &status.reading) {
            (Some(Unavailable::Unreadable(_)), Some(reading)) => reading.reading().current(),
            _ => member.current().cloned(),
        };

        let all = [
            ungated(member).map(|why| (Is::Ungated, why)),
            unavailable,
            of_blocker,
            rejection_warning.map(|why| (Is::Suspect, why)),
            next,
            drift.map(|drift| (Is::Drifted, drift)),
            of_health.map(|state| (state, health.message.clone())),
            of_sync.map(|state| (state, sync.message.clone())),
        ];
        let (state, detail) = worst(all.into_iter().flatten().collect());
        ClusterReport {
            name: member.name.clone(),
            state,
            sync,
            health,
            commit,
            detail: Invocation::of_cluster(&member.name).text(&detail).into_owned(),
        }
    }
}

/// Returns the notification that a commit waits for an approval.
pub fn approval_required(stage: &str, commit: &Revision) -> String {
    format!(
        "{commit:.12} is waiting for an approval for stage {stage}: `treekeeper approve {stage} {commit:.12}`"
    )
}

/// Returns the notification that a stage is stuck.
pub fn stage_stuck(stage: &str, commit: &Revision, cluster: &str) -> String {
    format!(
        "Stage {stage} is stuck: {commit:.12} has not passed in {cluster} within the stage's timeout. \
         `treekeeper fleet --commit {commit:.12}` shows why."
    )
}

/// Returns the most troubled of a cluster's states, with the reasons of all states that need a separate remedy.
fn worst(mut all: Vec<(ClusterCondition, String)>) -> (ClusterCondition, String) {
    use ClusterCondition as Is;
    all.sort_by_key(|(state, _)| state.rank());
    all.dedup_by_key(|(state, _)| *state);
    let (state, mut detail) = all.first().cloned().unwrap_or((Is::Ok, String::new()));
    let is_separate = |it| {
        matches!(
            it,
            Is::Failed | Is::Suspect | Is::Pinned | Is::Paused | Is::Unknown
        )
    };
    for (_, more) in all
        .iter()
        .skip(1)
        .filter(|it| state != Is::Unreachable && is_separate(it.0))
    {
        if !detail.contains(more) {
            detail = format!("{}; {more}", detail.trim_end_matches('.'));
        }
    }
    (state, detail)
}

fn sorted(clusters: impl Iterator<Item = ClusterReport>) -> Vec<ClusterReport> {
    let mut clusters: Vec<ClusterReport> = clusters.collect();
    clusters.sort_by_key(|cluster| cluster.state.rank());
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

/// Returns the sentence that says what a stage is waiting for, without a full stop.
fn sentence(facts: &Facts, stage: usize, decision: &Decision, clusters: &[ClusterReport]) -> String {
    let Some(tip) = facts.branch.tip() else {
        return "Waiting for the first fetch".to_owned();
    };

    // The stage waits for a cluster where its commit has not passed, unless that cluster only needs an
    // approval, or has a rejected commit and nothing to deploy. Unreachable clusters, and those that were
    // deployed without the gates, are always named.
    let is_open = |cluster: &&ClusterReport| {
        let member = facts.member(&cluster.name).zip(decision.commit.as_ref());
        let is_unapproved = |target: &SyncTarget| matches!(target.wait, Some(Wait::Approval { .. }));
        let has_rejected = |member: &Member| {
            member
                .health
                .ledger
                .current_verdict()
                .is_some_and(|it| it.is_rejected())
        };
        member.is_some_and(|(member, commit)| {
            let lacks_approval = member.current() != Some(commit)
                && decision.targets.get(&member.name).is_some_and(is_unapproved);
            !member.has_passed(commit)
                && !lacks_approval
                && (decision.targets.contains_key(&member.name) || !has_rejected(member))
        }) || matches!(
            cluster.state,
            ClusterCondition::Unreachable | ClusterCondition::Ungated
        )
    };

    let stopped: Vec<&str> = clusters
        .iter()
        .filter(|cluster| cluster.state == ClusterCondition::Stopped)
        .map(|cluster| cluster.name.as_str())
        .collect();
    let rejected = (0..=stage).find_map(|stage| facts.rejection(stage, tip));
    match (
        waiting_for(clusters.iter().filter(is_open)),
        &decision.unapproved,
        rejected,
    ) {
        (Some(open), Some(commit), _) => format!("Waiting for an approval of {commit:.12}, and for {open}"),
        (Some(open), ..) => format!("Waiting for {open}"),
        (_, Some(commit), _) => format!("Waiting for an approval of {commit:.12}"),
        (_, _, None) if !stopped.is_empty() => format!("Stopped in {}", listed(&stopped, NAMED_BRIEF_MAX)),
        _ if decision.commit.as_ref() == Some(tip) => format!("Up to date at {tip:.12}"),
        (_, _, Some(rejection)) => format!("Waiting for a new commit: {tip:.12} {rejection}"),
        _ => match stage.checked_sub(1) {
            Some(before) => format!(
                "Waiting for a newer commit to pass stage {}",
                facts.stages[before].name
            ),
            None => "Waiting for a new commit".to_owned(),
        },
    }
}

/// Returns the sentence about a cluster whose commit did not pass the gates of its stage.
fn ungated(member: &Member) -> Option<String> {
    let verdict = member.health.ledger.current_verdict();
    let commit = &verdict
        .filter(|it| it.outside_stages && member.stage.is_some())?
        .commit;
    Some(format!(
        "{commit:.12} was deployed outside the stages, without their gates"
    ))
}
