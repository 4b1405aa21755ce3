//! The dry run of an action in each cluster.

mod binding;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;
use treekeeper_app::promotion::grant::ruling;
use treekeeper_app::service::{Answer, Preview as Planned, Query, SyncPreview};
use treekeeper_model::pauses::Hold;
use treekeeper_model::{Phrase, Problem, Revision, ZnodePath, phrase};
use treekeeper_promotion::{CommitAction, CommitRequest, Facts, LedgerChange};
use treekeeper_reconciler::{Drift, Syncing};
use treekeeper_report::masked_plan::{MaskedPlan, PlanKind};
use treekeeper_status::{ClusterStatus, Condition, Kind};
use treekeeper_sync::action::{
    Action, ActionKind, CommitBody, Deployer, DrainBody, HostBody, Overrides, PauseBody, ResumeBody, Reviewed,
};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::Timestamp;
use treekeeper_sync::remedies::SyncCommand;

use super::Cluster;

/// How long a preview waits for a cluster's holds, for the plan that follows an action, and for an action's own plan.
const READING_MAX: Duration = Duration::from_secs(3);
const FOLLOWING_MAX: Duration = Duration::from_secs(8);
const DRY_RUN_MAX: Duration = Duration::from_secs(25);
/// The most dry runs in a row. An override can enlarge the plan, which may then need another one.
const DRY_RUNS_MAX: usize = 4;

/// An action that has not been requested yet.
pub(crate) struct Proposal<'a> {
    pub(crate) action: &'a Action,
    /// The resolved request of an action on a commit in a fleet with stages.
    pub(crate) on_commit: Option<&'a CommitRequest>,
    pub(crate) facts: &'a Facts,
    /// The znodes that the operator has chosen to overwrite, whatever they hold.
    pub(crate) unbound: &'a [ZnodePath],
    pub(crate) clusters: Vec<Arc<Cluster>>,
    /// Whether the action is for a stage or for all clusters, even if that is only one.
    pub(crate) is_of_several: bool,
}

/// The preview of an action in one cluster.
pub(crate) struct Preview {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) effect: Effect,
    /// The plan, as an [`Answer::Plan`].
    pub(crate) answer: Option<Arc<Answer>>,
    /// Why there is no plan.
    pub(crate) problem: Option<Problem>,
    /// The blockers that remain, or that the overrides lift.
    pub(crate) blockers: Vec<Blocker>,
    /// The holds that the action lifts, with their authors and reasons.
    pub(crate) lifted: Vec<Phrase>,
    /// Why nothing is deployed yet, apart from the blockers.
    pub(crate) waits: Vec<Phrase>,
    pub(crate) warnings: Vec<Phrase>,
    /// The commit and the overrides of a sync, a rollback or a heal that would be accepted.
    pub(crate) command: Option<SyncCommand>,
    /// The host or the path of the action, which a user can edit after the preview.
    subject: Option<String>,
    /// The deployed commit and the holds; `None` if the cluster cannot be read.
    holds: Option<Reviewed>,
    /// The fingerprint of the plan, if the action itself writes it.
    changes: String,
}

/// The meaning of a preview's plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Applied,
    Refused,
    DeployedNext,
    NotDeployedYet,
    Healed,
    Nothing,
    Unknown,
}

impl Proposal<'_> {
    /// Returns the preview in each cluster.
    pub(crate) async fn previews(&self) -> Vec<Preview> {
        let retried = self.after_retry();
        let mut reads = Vec::new();
        for cluster in &self.clusters {
            reads.push(Preview::read(self, retried.as_ref(), Arc::clone(cluster)));
        }
        join_all(reads).await
    }

    /// Returns the facts of the stages as they would be after the action, if it is a retry.
    fn after_retry(&self) -> Option<Facts> {
        let request = self.on_commit.filter(|it| it.action == CommitAction::Retry)?;
        let change = ruling(request, self.facts).ok()?;
        let mut facts = self.facts.clone();
        for cluster in &self.clusters {
            let member = facts.members.iter_mut().find(|it| it.name == cluster.name)?;
            if let Some(reading) = cluster.handle.snapshot().report.reading() {
                let ledger = Arc::make_mut(&mut member.health.ledger);
                ledger.apply(&cluster.name, &change, reading.cluster(), Timestamp::now());
            }
        }
        Some(facts)
    }

    /// Returns the commits whose failures the action clears in a cluster, if it is a retry.
    fn cleared_commits(&self, status: &ClusterStatus) -> Option<Vec<Revision>> {
        let Action::Retry(CommitBody { commit, .. }) = self.action else {
            return None;
        };

        let change = match self.on_commit {
            Some(request) => ruling(request, self.facts).ok()?,
            None => {
                let ledger = status.reading()?.ledger()?;
                let mut known = ledger
                    .verdicts
                    .iter()
                    .map(|verdict| &verdict.commit)
                    .chain(status.target());
                ledger.retry_of(known.find(|known| known.has_id(commit))?).ok()?
            }
        };
        match change {
            LedgerChange::Retry(commits) => Some(commits),
            _ => None,
        }
    }
}

impl Preview {
    async fn read(proposal: &Proposal<'_>, retried: Option<&Facts>, cluster: Arc<Cluster>) -> Preview {
        let Proposal { action, facts, .. } = *proposal;
        let mut preview = Preview {
            cluster,
            effect: Effect::Unknown,
            answer: None,
            problem: None,
            blockers: Vec::new(),
            lifted: Vec::new(),
            waits: Vec::new(),
            warnings: Vec::new(),
            command: None,
            subject: match action {
                Action::Heal(heal) => heal.path.as_ref().map(ToString::to_string),
                Action::Drain(DrainBody { host, .. }) | Action::RemoveHost(HostBody { host }) => {
                    Some(host.clone())
                }
                _ => None,
            },
            holds: None,
            changes: String::new(),
        };
        // Only a resume of several clusters also lifts the stop that the others store for an unreachable one.
        if action.kind() == ActionKind::Resume && proposal.is_of_several {
            let member = facts.member(&preview.cluster.name);
            let stored = member.and_then(|member| facts.stop_due(member));
            preview
                .lifted
                .extend(stored.map(|stop| phrase!("stopped {}", stop.reported())));
        }
        let status = match current_status(&preview.cluster).await {
            Ok(status) => status,
            Err(problem) => {
                preview.problem = Some(problem);
                return preview;
            }
        };

        let planned = if action.takes_lock() {
            timeout(DRY_RUN_MAX, preview.dry_run(action, &status)).await
        } else {
            timeout(FOLLOWING_MAX, preview.plan_following(proposal, retried, &status)).await
        };
        preview.problem = planned
            .unwrap_or_else(|_| Err(Problem::error("the plan was not ready in time")))
            .err();

        // A sync or a rollback sets the version, as a resume does.
        let after = match (action, &preview.command) {
            (Action::Sync(_) | Action::Rollback(_), Some(command)) => {
                let resume = ResumeBody {
                    version: Some(command.commit.to_string()),
                    force: true,
                    pause_only: false,
                };
                status.after(&Action::Resume(resume), Timestamp::now())
            }
            _ => status.after(action, Timestamp::now()),
        };
        let holds = status.conditions.iter().filter(|hold| !after.keeps(hold));
        let rows = holds.filter_map(|hold| status.hold_row(hold));
        let lifted = Vec::from_iter(rows.map(|row| phrase!("{} {}", row.label, row.sentence())));
        preview.lifted.extend(lifted);
        preview.warnings.extend(warning(action.kind(), &status));
        if action.kind() == ActionKind::Rollback
            && preview
                .commit()
                .is_some_and(|it| !status.can_return_to(it.as_str()))
        {
            preview
                .warnings
                .push("this commit has failed, or was rolled back or rejected".into());
        }
        preview.holds = status.reading().map(|reading| Reviewed::of(reading.cluster()));
        preview.changes = preview
            .written_plan()
            .map(|plan| plan.fingerprint(proposal.unbound))
            .unwrap_or_default();
        preview
    }

    /// Plans a sync, a rollback or a heal with the overrides that it needs.
    async fn dry_run(&mut self, action: &Action, status: &ClusterStatus) -> Result<(), Problem> {
        let query = |command: Option<&SyncCommand>| match (action, command) {
            (Action::Heal(heal), _) => Planned::Heal(heal.path.clone()),
            (Action::Rollback(rollback), None) => Planned::Rollback {
                target: rollback.target.clone(),
                overrides: rollback.overrides(),
            },
            (Action::Rollback(_), Some(command)) => Planned::Rollback {
                target: command.commit.to_string(),
                overrides: command.overrides.clone(),
            },
            // Unlike a dry run, a plan does not end at its first blocker.
            (_, None) => Planned::Sync(SyncPreview {
                fetch: true,
                ..SyncPreview::default()
            }),
            (_, Some(command)) => Planned::Sync(SyncPreview {
                reviewed: Some(command.commit.clone()),
                overrides: command.overrides.clone(),
                is_dry_run: true,
                fetch: true,
                ..SyncPreview::default()
            }),
        };

        let mut command: Option<SyncCommand> = None;
        for _ in 0..DRY_RUNS_MAX {
            let answer = self
                .cluster
                .reader
                .read_anew(Query::Plan(query(command.as_ref())))
                .await?;
            let plan = plan_of(&answer);
            let attempt = plan.attempt();
            let is_accepted = !attempt.has_obstacle();
            self.blockers.extend_from_slice(plan.blockers());
            self.effect = Effect::Refused;
            self.answer = Some(Arc::clone(&answer));

            command = match (action, command) {
                (Action::Heal(_), _) if is_accepted => status
                    .commit()
                    .map(|commit| SyncCommand::new(Deployer::Sync, commit, Overrides::default())),
                (Action::Heal(_), _) => None,
                (_, None) => attempt.accepted(),
                (_, Some(command)) if is_accepted => Some(command),
                (_, Some(command)) => command.overriding(plan.blockers()),
            };
            if command.is_none() {
                break;
            }
            if is_accepted && plan.is_dry_run() {
                self.effect = Effect::Applied;
                self.command = command;
                break;
            }
        }
        Ok(())
    }

    /// Plans the sync or the heal that an action lets the daemon run.
    async fn plan_following(
        &mut self,
        proposal: &Proposal<'_>,
        retried: Option<&Facts>,
        status: &ClusterStatus,
    ) -> Result<(), Problem> {
        let action = proposal.action;
        let answer = self.read_following(proposal, retried, status).await?;
        let plan = plan_of(&answer);
        let attempt = plan.attempt();

        // The gates are asked again, of a copy of the cluster on which the action has had its effect.
        let now = Timestamp::now();
        let after = status.after(action, now);
        if let Some(reading) = after.reading()
            && plan.kind() != PlanKind::Drift
        {
            self.blockers = attempt.asked.again(plan.blockers(), reading.cluster(), now);
        }

        let schedule = self.cluster.handle.schedule();
        let is_new =
            attempt.stays_at.or(attempt.commit).as_ref() != status.commit() || status.has(Kind::Applying);
        let holds = after.conditions.iter().filter(|hold| match hold.kind() {
            // The preview of a resume lists the stored stop among the holds that it lifts.
            Kind::StopDue => action.kind() != ActionKind::Resume,
            kind if is_new => kind.holds_syncs(),
            kind => matches!(kind, Kind::Stopped | Kind::HealingPaused),
        });
        let mut waits = Vec::from_iter(holds.map(Condition::message));
        if is_new && schedule.syncing == Syncing::Manual {
            waits.push("syncs are manual".into());
        }

        let heals =
            schedule.drift == Drift::Heal && !status.known.daemon.is_heal_withheld && plan.count() > 0;
        if !is_new && !heals {
            self.effect = Effect::Nothing;
            return Ok(());
        }
        self.waits.extend(waits);
        self.effect = if !is_new {
            Effect::Healed
        } else if self.waits.is_empty() && self.blockers.is_empty() && attempt.plan.is_some() {
            Effect::DeployedNext
        } else {
            Effect::NotDeployedYet
        };
        self.answer = Some(answer);
        Ok(())
    }

    async fn read_following(
        &mut self,
        proposal: &Proposal<'_>,
        retried: Option<&Facts>,
        status: &ClusterStatus,
    ) -> Result<Arc<Answer>, Problem> {
        let reader = Arc::clone(&self.cluster.reader);
        if let Action::Pause(PauseBody(Hold::Heal { path, .. })) = proposal.action {
            return reader.read_anew(Query::Drift(path.clone())).await;
        }

        let plan = |preview| {
            let retried = proposal.cleared_commits(status).unwrap_or_default();
            reader.read_anew(Query::Plan(Planned::Sync(SyncPreview { retried, ..preview })))
        };
        if let Some(request) = proposal.on_commit {
            let next = retried.and_then(|facts| {
                facts.sync_target(facts.member(&self.cluster.name)?, None, Timestamp::now())
            });
            self.waits.extend(
                next.as_ref()
                    .and_then(|next| Some(self.cluster.handle.hidden.phrase(&next.wait.as_ref()?.phrase()))),
            );
            let commit = next.as_ref().map_or(&request.commit, |next| &next.commit);
            return plan(SyncPreview::of_grant(request.action, commit)).await;
        }

        let fetching = SyncPreview {
            fetch: true,
            ..SyncPreview::default()
        };
        match plan(fetching).await {
            Ok(answer) => Ok(answer),
            Err(problem) => {
                self.warnings.push(phrase!(
                    "the branch may have newer commits: {}",
                    problem.message()
                ));
                plan(SyncPreview::default()).await
            }
        }
    }

    pub(crate) fn plan(&self) -> Option<&MaskedPlan> {
        self.answer.as_deref().map(plan_of)
    }

    /// Returns the plan, if the action itself would write it.
    fn written_plan(&self) -> Option<&MaskedPlan> {
        if self.effect != Effect::Applied {
            return None;
        }
        self.plan()
    }

    /// Returns the commit of the plan.
    pub(crate) fn commit(&self) -> Option<Revision> {
        self.plan()?.attempt().commit
    }

    /// Returns whether two clusters can share one preview.
    pub(crate) fn is_like(&self, other: &Preview) -> bool {
        let codes = |it: &Preview| Vec::from_iter(it.blockers.iter().map(Blocker::code));
        let plans = self.plan().zip(other.plan());
        self.effect == other.effect
            && codes(self) == codes(other)
            && self.problem.as_ref().map(Problem::message) == other.problem.as_ref().map(Problem::message)
            && plans.is_none_or(|(one, other)| one.is_like(other))
    }

    /// Returns whether the cluster was read.
    pub(crate) fn is_read(&self) -> bool {
        self.holds.is_some()
    }
}

/// Returns the effects of the overrides in all clusters, each once.
pub(crate) fn consequences(previews: &[Preview]) -> Vec<&'static str> {
    let mut all = Vec::new();
    for consequence in previews
        .iter()
        .flat_map(|it| &it.command)
        .flat_map(|it| &it.consequences)
    {
        if !all.contains(consequence) {
            all.push(*consequence);
        }
    }
    all
}

fn plan_of(answer: &Answer) -> &MaskedPlan {
    let Answer::Plan(plan, _) = answer else {
        unreachable!("a plan answers a question about one");
    };
    plan
}

/// Returns the status with a new reading, since the published one can lag behind the cluster.
async fn current_status(cluster: &Cluster) -> Result<ClusterStatus, Problem> {
    let read = timeout(READING_MAX, cluster.reader.read_anew(Query::Reading)).await;
    let snapshot = cluster.handle.snapshot();
    let answer = read.map_err(|_| {
        Problem::error(
            snapshot
                .outage
                .as_deref()
                .unwrap_or("ZooKeeper is not responding"),
        )
    })??;
    let Answer::Reading(reading) = &*answer else {
        unreachable!("a reading answers a question about one");
    };
    Ok(snapshot.report.amended(|known| {
        known.outage = None;
        known.advance((**reading).clone(), Timestamp::now(), known.read_order);
    }))
}

/// Returns why an action would not have the expected effect on a cluster, as a sentence about it.
fn warning(action: ActionKind, status: &ClusterStatus) -> Option<Phrase> {
    let failed = status
        .failed_tree()
        .map(|failed| phrase!("the failed commit {} ({})", failed.commit, failed.reason()));

    let relapse = || {
        if status.has(Kind::Reverted) {
            return None;
        }
        let Condition::RolledBack(verdict) = status.find(Kind::RolledBack)? else {
            return None;
        };
        Some(phrase!(
            "{} failed in this cluster; review the plan to make sure that the next sync does not \
             reintroduce the failed change",
            verdict.commit
        ))
    };

    match action {
        ActionKind::Resume if failed.is_none() => relapse(),
        ActionKind::Resume if status.has(Kind::Stopped) => Some(phrase!(
            "resuming keeps {} live; roll back instead, unless that commit is not the cause",
            failed?
        )),
        ActionKind::Heal => Some(phrase!(
            "healing overwrites any hotfix with the values of {}",
            failed?
        )),
        ActionKind::Sync => Some(phrase!(
            "{} is live; check that this plan fixes the failure",
            failed?
        )),
        ActionKind::Unpin => relapse(),
        _ => None,
    }
}
