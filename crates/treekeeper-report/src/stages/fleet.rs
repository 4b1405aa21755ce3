//! The fleet view: a row for each stage, and a cell for each cluster.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{NAMED_BRIEF_MAX, Phrase, Revision, counted, listed, phrase, printable};
use treekeeper_promotion::{Decision, Facts, Member, StageView, SyncTarget, Unavailable, Wait};
use treekeeper_status::observation::DaemonPresence;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_status::{
    ClusterStatus, Condition, Health, HealthReason, Kind, StageFacts, State, SyncStatus,
};
use treekeeper_sync::action::Action;

use crate::hint::Invocation;
use crate::output::table::table;
use crate::status::{NextStep, condensed, next_steps};

/// A cluster with its status.
type MemberStatus<'a> = (&'a Member, ClusterStatus);

/// The titles of the columns of the text.
const TITLES: [&str; 5] = ["CLUSTER", "STATE", "COMMIT", "SYNC", "HEALTH"];

/// All stages and clusters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FleetReport {
    /// The stages in the order of promotion. A fleet without stages has one unnamed stage.
    pub stages: Vec<StageReport>,
    /// Current failures that are not specific to one cluster, such as a failing fetch.
    pub problems: Vec<Phrase>,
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
    pub sentence: Phrase,
    /// Troubled clusters come first.
    pub clusters: Vec<ClusterReport>,
}

/// One cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterReport {
    pub name: String,
    pub state: State,
    #[serde(default)]
    pub sync: SyncStatus,
    #[serde(default)]
    pub health: Health,
    /// The cluster's current commit.
    pub commit: Option<Revision>,
    /// The reason for the state; empty if there is nothing to add.
    pub detail: Phrase,
    /// Whether a daemon serves the cluster.
    #[serde(default)]
    pub daemon: DaemonPresence,
    /// The next steps, the safest first.
    #[serde(default)]
    pub next_steps: Vec<NextStep>,
}

impl FleetReport {
    /// Returns the view; `statuses` are by cluster.
    pub fn of(facts: &Facts, statuses: &BTreeMap<String, ClusterStatus>, now: Timestamp) -> FleetReport {
        let statuses_of = |view: Option<&StageView>| {
            let mut all: Vec<MemberStatus> = members_in(facts, view)
                .filter_map(|member| {
                    Some((member, in_fleet(statuses.get(&member.name)?, facts, member, view)))
                })
                .collect();
            all.sort_by_key(|(_, status)| status.state().rank());
            all
        };

        let hidden = facts.hidden_names();
        let stage = |view: StageView| {
            let clusters = statuses_of(Some(&view));
            StageReport {
                name: Some(facts.stages[view.index].name.clone()),
                sentence: hidden
                    .phrase(&sentence(facts, view.index, &view.decision, &clusters))
                    .with_full_stop(),
                commit: view.decision.commit,
                unapproved: view.decision.unapproved,
                stuck: false,
                clusters: clusters.iter().map(ClusterReport::of).collect(),
            }
        };
        let views = facts.shown_stages().map(|index| facts.view(index, now));
        let mut stages: Vec<StageReport> = views.map(stage).collect();

        // A fleet without stages is shown as one unnamed stage.
        if stages.is_empty() {
            let clusters = statuses_of(None);
            let sentence = waiting_for(&clusters).map_or("Up to date.".into(), |open| {
                phrase!("Waiting for {}", open).with_full_stop()
            });
            stages.push(StageReport {
                name: None,
                commit: None,
                unapproved: None,
                stuck: false,
                sentence,
                clusters: clusters.iter().map(ClusterReport::of).collect(),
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
    pub fn attention(&self) -> Option<Phrase> {
        let troubled = sorted(self.clusters().filter(|it| it.state.is_troubled()).cloned());
        let troubled: Vec<Phrase> = troubled
            .iter()
            .map(|it| phrase!("{} ({})", it.name, it.state.into_str()))
            .collect();
        let of_stage = |stage: &StageReport| match (stage.name.as_ref()?, &stage.unapproved) {
            (name, _) if stage.stuck => Some(phrase!("stage {} is stuck", name)),
            (name, commit) => Some(phrase!(
                "{} is waiting for approval in stage {}",
                commit.as_ref()?,
                name
            )),
        };
        let reasons: Vec<Phrase> = ((!troubled.is_empty())
            .then(|| listed(&troubled, NAMED_BRIEF_MAX).into())
            .into_iter())
        .chain(self.stages.iter().filter_map(of_stage))
        .chain((!self.problems.is_empty()).then(|| "the status is incomplete".into()))
        .collect();
        (!reasons.is_empty()).then(|| Phrase::joined(&reasons, "; ").printable())
    }

    /// Returns the exit code of `fleet --exit-code`: the first of 5, 8, 2 and 4 that applies to a cluster.
    pub fn exit(&self) -> Exit {
        use State as Is;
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

    /// Adds a reader's options to the commands of the next steps.
    pub fn complete(&mut self, reader: &Invocation) {
        let clusters = self.stages.iter_mut().flat_map(|stage| &mut stage.clusters);
        for step in clusters.flat_map(|cluster| &mut cluster.next_steps) {
            step.complete(reader);
        }
    }

    /// Returns the view as text; safe to print.
    pub fn text(&self, reader: &Invocation) -> String {
        let cells = self.clusters().map(|cluster| {
            let commit = cluster
                .commit
                .as_ref()
                .map_or("-".to_owned(), |it| format!("{it:.12}"));
            let sync = cluster.sync.status.into_str();
            let health = cluster.health.status.into_str();
            [&cluster.name, cluster.state.into_str(), &commit, sync, health].map(str::to_owned)
        });
        let table = table([TITLES.map(str::to_owned)].into_iter().chain(cells));
        let mut rows = table.lines().map(|row| format!("  {row}"));
        let mut titles = rows.next();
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
            lines.extend(titles.take());
            for cluster in &stage.clusters {
                lines.extend(rows.next());
                let detail = &cluster.detail;
                if !detail.is_empty() && !stage.sentence.contains(&**detail) {
                    lines.push(format!("    {detail}"));
                }
                lines.extend(
                    cluster
                        .first_step()
                        .map(|step| format!("    next: {}", reader.complete(&step.phrase()))),
                );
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
    /// Returns the first step, unless it only waits for a cluster that is not troubled.
    pub fn first_step(&self) -> Option<&NextStep> {
        let first = self.next_steps.first()?;
        (self.state.is_troubled() || !first.is_wait()).then_some(first)
    }
    fn of((member, status): &MemberStatus) -> ClusterReport {
        // Without its ledger, only the status knows a cluster's commit.
        let commit = match (&member.unavailable, status.reading()) {
            (Some(Unavailable::Unreadable(_)), Some(reading)) => reading.cluster().current(),
            _ => member.current().cloned(),
        };
        let reader = if member.has_section {
            Invocation::of_cluster(&member.name)
        } else {
            Invocation::default()
        };
        ClusterReport {
            name: member.name.clone(),
            state: status.state(),
            sync: status.sync(),
            health: status.health(),
            commit,
            detail: detail(status),
            daemon: status.daemon(),
            next_steps: next_steps(status, &reader),
        }
    }
}

/// Returns the clusters of a stage, or all clusters of a fleet without stages.
pub(super) fn members_in<'a>(
    facts: &'a Facts,
    view: Option<&StageView>,
) -> impl Iterator<Item = &'a Member> + use<'a> {
    let stage = view.map(|view| view.index);
    facts
        .members
        .iter()
        .filter(move |member| stage.is_none() || member.stage == stage)
}

/// Returns a cluster's status with the newest decision of its stage, which a busy daemon has not published yet.
pub(super) fn in_fleet(
    status: &ClusterStatus,
    facts: &Facts,
    member: &Member,
    view: Option<&StageView>,
) -> ClusterStatus {
    status
        .amended(|known| {
            if let Some(view) = view {
                known.stage = StageFacts::of(&view.outlook(member));
            }
            known.stage.is_stop_due = facts.stop_due(member).is_some();
            if let Some(Unavailable::Unreachable(why)) = &member.unavailable {
                known.outage = Some(why.clone());
            }
        })
        .concealed(&facts.hidden_names())
}

/// Returns the notification that a commit waits for an approval.
pub(crate) fn approval_required(stage: &str, commit: &Revision) -> Phrase {
    phrase!(
        "{} is waiting for approval in stage {}: `treekeeper approve {} {}`",
        commit,
        stage,
        stage,
        commit
    )
}

/// Returns the notification that a stage is stuck.
pub(crate) fn stage_stuck(stage: &str, commit: &Revision, cluster: &str) -> Phrase {
    phrase!(
        "Stage {} is stuck: {} has not passed in {} within the stage's timeout. \
         `treekeeper fleet --commit {}` shows why.",
        stage,
        commit,
        cluster,
        commit
    )
}

/// Returns the reason for a cluster's state, and those of the other states that need a step of their own.
fn detail(status: &ClusterStatus) -> Phrase {
    use State as Is;
    let mut shown: Vec<&Condition> = status.conditions.iter().collect();
    shown.sort_by_key(|condition| condition.state().rank());
    shown.dedup_by_key(|condition| condition.state());
    shown.retain(|condition| match condition.state() {
        Is::Ok => false,
        Is::Failed | Is::Suspect | Is::Pinned | Is::Paused | Is::Reindex | Is::Unknown => true,
        state => state == status.state() || condition.kind() == Kind::StopDue,
    });

    let message = |condition: &Condition| match (condition, status.hold_origin(condition)) {
        (Condition::Stopped(_) | Condition::HostsPaused | Condition::SyncsPaused(_), Some(origin)) => {
            phrase!("{} {}", condition.message(), origin)
        }
        (Condition::ReindexOwed(_), _) if status.reindexes().len() == 1 => {
            phrase!("a reindex is owed for {}", status.reindexes()[0].message)
        }
        _ => condition.message(),
    };
    let mut messages: Vec<Phrase> = shown
        .into_iter()
        .map(|condition| condensed(&message(condition)))
        .collect();
    messages.extend(status.find(Kind::HostsGone).map(Condition::message));
    if status.daemon().is_notable() {
        messages.extend(status.find(Kind::NoDaemon).map(Condition::message));
    }
    Phrase::joined(&messages, "; ")
}

fn sorted(clusters: impl Iterator<Item = ClusterReport>) -> Vec<ClusterReport> {
    let mut clusters: Vec<ClusterReport> = clusters.collect();
    clusters.sort_by_key(|cluster| cluster.state.rank());
    clusters
}

/// Returns the sentence about the most troubled of the clusters that are not done.
fn waiting_for<'a>(clusters: impl IntoIterator<Item = &'a MemberStatus<'a>>) -> Option<Phrase> {
    let mut open = clusters
        .into_iter()
        .filter(|(_, status)| status.state() != State::Ok);
    let (first, status) = open.next()?;
    let others = match open.count() {
        0 => Phrase::default(),
        count => phrase!(" and {}", counted(count, "other cluster")),
    };
    Some(phrase!("{}{}: {}", first.name, others, detail(status)))
}

/// Returns the sentence that says what a stage is waiting for, without a full stop.
fn sentence(facts: &Facts, stage: usize, decision: &Decision, clusters: &[MemberStatus]) -> Phrase {
    // No commit is deployed to a stopped or pinned cluster, whatever else the stage waits for.
    for (kind, word) in [(Kind::Stopped, "Stopped"), (Kind::Pinned, "Pinned")] {
        let held: Vec<&str> = clusters
            .iter()
            .filter(|(_, status)| status.has(kind))
            .map(|(member, _)| member.name.as_str())
            .collect();
        if !held.is_empty() {
            return phrase!("{} in {}", word, listed(&held, NAMED_BRIEF_MAX));
        }
    }
    let Some(tip) = facts.branch.tip() else {
        return "Waiting for the first fetch".into();
    };

    // The stage waits for a cluster where its commit has not passed, unless that cluster only needs an
    // approval, or has a rejected commit and nothing to deploy. Unreachable clusters, and those that were
    // deployed without the gates, are always named.
    let is_open = |(member, status): &&MemberStatus| {
        let is_unapproved = |target: &SyncTarget| matches!(target.wait, Some(Wait::Approval { .. }));
        let has_rejected = |member: &Member| {
            member
                .health
                .ledger
                .current_verdict()
                .is_some_and(|it| it.is_rejected())
        };
        decision.commit.as_ref().is_some_and(|commit| {
            let lacks_approval = member.current() != Some(commit)
                && decision.targets.get(&member.name).is_some_and(is_unapproved);
            !member.has_passed(commit)
                && !lacks_approval
                && (decision.targets.contains_key(&member.name) || !has_rejected(member))
        }) || matches!(status.state(), State::Unreachable | State::Ungated)
    };

    let rejected = (0..=stage).find_map(|stage| facts.rejection(stage, tip));
    let needs_retry = |(_, status): &MemberStatus| {
        matches!(
            status.steps().first().and_then(|step| step.run()),
            Some(Action::Retry(_))
        )
    };
    match (
        waiting_for(clusters.iter().filter(is_open)),
        &decision.unapproved,
        rejected,
    ) {
        (Some(open), Some(commit), _) => phrase!("Waiting for approval of {}, and for {}", commit, open),
        (Some(open), ..) => phrase!("Waiting for {}", open),
        (_, Some(commit), _) => phrase!("Waiting for approval of {}", commit),
        _ if decision.commit.as_ref() == Some(tip) => phrase!("Up to date at {}", tip),
        (_, _, Some(rejection)) if clusters.iter().any(needs_retry) => {
            phrase!("Waiting for a retry: {} {}", tip, rejection)
        }
        (_, _, Some(rejection)) => phrase!("Waiting for a new commit: {} {}", tip, rejection),
        _ => match stage.checked_sub(1) {
            Some(before) => phrase!(
                "Waiting for a newer commit to pass {}",
                Phrase::stage(&facts.stages[before].name)
            ),
            None => "Waiting for a new commit".into(),
        },
    }
}
