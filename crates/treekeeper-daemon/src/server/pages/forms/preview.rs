//! The dry run of a form's action in each cluster, and the state that its submission is bound to.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use sha2::{Digest, Sha256};
use tokio::time::timeout;
use treekeeper_app::Problem;
use treekeeper_app::promotion::grant::ruling;
use treekeeper_app::service::{Answer, Preview as Planned, Query, SyncPreview};
use treekeeper_core::promotion::{CommitAction, Facts};
use treekeeper_core::report::masked_plan::MaskedPlan;
use treekeeper_core::status::{ClusterStatus, Condition, Kind};
use treekeeper_model::code::Code;
use treekeeper_model::pauses::Hold;
use treekeeper_model::{Phrase, Revision, hex, phrase};
use treekeeper_sync::action::{
    Action, ActionRequest, Deployer, Overrides, PauseBody, Reviewed, RollbackBody,
};
use treekeeper_sync::gate::{Absence, Blocker};
use treekeeper_sync::operation::Timestamp;
use treekeeper_sync::reconciler::{Drift, Syncing};
use treekeeper_sync::remedies::SyncCommand;

use super::draft::{Draft, Scope};
use crate::server::pages::form::Form;
use crate::server::pages::{can_return_to, sentences, steps};
use crate::supervisor::Cluster;

/// How long a form waits for a cluster's holds, for the plan that follows an action, and for an action's own plan.
const READING_MAX: Duration = Duration::from_secs(3);
const FOLLOWING_MAX: Duration = Duration::from_secs(8);
const DRY_RUN_MAX: Duration = Duration::from_secs(25);
/// The most dry runs in a row. An override can enlarge the plan, which may then need another one.
const DRY_RUNS_MAX: usize = 4;

/// The preview of an action in one cluster.
pub(super) struct Preview {
    pub(super) cluster: Arc<Cluster>,
    pub(super) effect: Effect,
    /// The plan, as an [`Answer::Plan`].
    pub(super) answer: Option<Arc<Answer>>,
    /// Why there is no plan.
    pub(super) problem: Option<Problem>,
    /// The blockers that remain, or that the overrides lift.
    pub(super) blockers: Vec<Blocker>,
    /// The holds that the action lifts, with their authors and reasons.
    pub(super) lifted: Vec<Phrase>,
    /// Why nothing is deployed yet, apart from the blockers.
    pub(super) waits: Vec<Phrase>,
    pub(super) warnings: Vec<Phrase>,
    /// The commit and the overrides of a sync, a rollback or a heal that would be accepted.
    pub(super) command: Option<SyncCommand>,
    /// `None` if the cluster cannot be read.
    reviewed: Option<Reviewed>,
}

/// The meaning of a preview's plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    Applied,
    Refused,
    DeployedNext,
    NotDeployedYet,
    Healed,
    Nothing,
    Unknown,
}

/// Returns the previews of all clusters of a form's scope; none for an action that only restricts.
pub(super) async fn previews(draft: &Draft, action: &Action) -> Vec<Preview> {
    if draft.form.only_restricts() {
        return Vec::new();
    }
    let retried = after_retry(draft);
    let preview = async |cluster| Preview::read(draft, action, retried.as_ref(), cluster).await;
    let mut reads = Vec::new();
    for cluster in draft.clusters() {
        reads.push(preview(cluster));
    }
    join_all(reads).await
}

impl Preview {
    async fn read(draft: &Draft, action: &Action, retried: Option<&Facts>, cluster: Arc<Cluster>) -> Preview {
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
            reviewed: None,
        };
        // Only a resume of several clusters also lifts the stop that the others store for an unreachable one.
        if draft.form == Form::Resume && draft.scope != Scope::Cluster {
            let member = draft.facts.member(&preview.cluster.name);
            let stored = member.and_then(|member| draft.facts.stop_due(member));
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
            timeout(
                FOLLOWING_MAX,
                preview.plan_following(draft, action, retried, &status),
            )
            .await
        };
        preview.problem = planned
            .unwrap_or_else(|_| Err(Problem::error("the plan was not ready in time")))
            .err();

        let holds = status
            .conditions
            .iter()
            .filter(|hold| preview.lifts(action, hold));
        let rows = holds.filter_map(|hold| status.hold_row(hold));
        let lifted = Vec::from_iter(rows.map(|row| phrase!("{} {}", row.label, sentences::hold(&row))));
        preview.lifted.extend(lifted);
        preview.warnings.extend(steps::warning(action.kind(), &status));
        preview.reviewed = status.reading().map(|reading| match preview.plan() {
            Some(plan) => plan.reviewed(reading.cluster()),
            None => Reviewed::of(reading.cluster(), String::new()),
        });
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
            let is_accepted = plan.blockers().is_empty() && attempt.reasons.is_empty();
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
            let Some(found) = &command else {
                break;
            };
            if found.deployer == Deployer::Rollback && !can_return_to(status, found.commit.as_str()) {
                return Err(Problem::refused(
                    "this commit has failed or was rejected; choose another one",
                ));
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
        draft: &Draft,
        action: &Action,
        retried: Option<&Facts>,
        status: &ClusterStatus,
    ) -> Result<(), Problem> {
        let answer = self.read_following(draft, action, retried).await?;
        let plan = plan_of(&answer);
        let remaining = plan
            .blockers()
            .iter()
            .filter(|blocker| !ends(action, blocker, status));
        self.blockers = remaining.cloned().collect();

        let attempt = plan.attempt();
        let schedule = self.cluster.handle.schedule();
        let is_new =
            attempt.stays_at.or(attempt.commit).as_ref() != status.commit() || status.has(Kind::Applying);
        let kinds: &[Kind] = if is_new {
            &[Kind::Stopped, Kind::Pinned, Kind::HostsPaused, Kind::SyncsPaused]
        } else {
            &[Kind::Stopped, Kind::HealingPaused]
        };
        let holds = status
            .conditions
            .iter()
            .filter(|hold| kinds.contains(&hold.kind()) && !self.lifts(action, hold));
        let mut waits = Vec::from_iter(holds.map(Condition::message));
        if is_new && schedule.syncing == Syncing::Manual {
            waits.push("syncs are manual".into());
        }

        let heals = schedule.drift == Drift::Heal && !status.known.is_heal_withheld && plan.count() > 0;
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
        draft: &Draft,
        action: &Action,
        retried: Option<&Facts>,
    ) -> Result<Arc<Answer>, Problem> {
        let reader = Arc::clone(&self.cluster.reader);
        if let Action::Pause(PauseBody(Hold::Heal { path, .. })) = action {
            return reader.read_anew(Query::Drift(path.clone())).await;
        }
        if let Some(request) = &draft.on_commit {
            let next = retried.and_then(|facts| {
                facts.sync_target(facts.member(&self.cluster.name)?, None, Timestamp::now())
            });
            self.waits
                .extend(next.as_ref().and_then(|next| Some(next.wait.as_ref()?.phrase())));
            let commit = next.as_ref().map_or(&request.commit, |next| &next.commit);
            return reader
                .read_anew(Query::Plan(Planned::Sync(SyncPreview::of_grant(
                    request.action,
                    commit,
                ))))
                .await;
        }

        let fetching = SyncPreview {
            fetch: true,
            ..SyncPreview::default()
        };
        match reader.read_anew(Query::Plan(Planned::Sync(fetching))).await {
            Ok(answer) => Ok(answer),
            Err(problem) => {
                self.warnings.push(phrase!(
                    "the branch may have newer commits: {}",
                    problem.message()
                ));
                reader.read_anew(Query::plan(None)).await
            }
        }
    }

    fn lifts(&self, action: &Action, hold: &Condition) -> bool {
        match (action, hold) {
            (Action::Resume(resume), Condition::Stopped(_)) => !resume.only_ends_pause(),
            (Action::Sync(_) | Action::Rollback(_), Condition::Stopped(_)) => {
                self.command.as_ref().is_some_and(|it| it.overrides.force)
            }
            (Action::Resume(_) | Action::Sync(_) | Action::Rollback(_), Condition::HostsPaused)
            | (Action::Unpin, Condition::Pinned(_))
            | (Action::Pause(PauseBody(Hold::Sync { .. })), Condition::SyncsPaused(_)) => true,
            (Action::Pause(PauseBody(Hold::Heal { path, .. })), Condition::HealingPaused(pause)) => {
                let Hold::Heal { path: paused, .. } = &pause.hold else {
                    return false;
                };
                path.as_ref()
                    .is_none_or(|path| paused.as_ref().is_some_and(|it| it.is_within(path)))
            }
            _ => false,
        }
    }

    pub(super) fn plan(&self) -> Option<&MaskedPlan> {
        self.answer.as_deref().map(plan_of)
    }

    /// Returns the commit of the plan.
    pub(super) fn commit(&self) -> Option<Revision> {
        self.plan()?.attempt().commit
    }

    /// Returns the name and the value of the field that binds a submission to this preview. The hosts' reports change
    /// all the time, and so are not part of it.
    pub(super) fn binding(&self) -> (String, String) {
        let lasting = self.blockers.iter().filter(|blocker| !blocker.is_of_hosts());
        let codes = Vec::from_iter(lasting.map(Blocker::code));
        let shown = serde_json::json!([
            self.reviewed,
            self.commit(),
            self.lifted,
            self.waits,
            codes,
            self.command.is_some()
        ]);
        (
            format!("shown.{}", self.cluster.name),
            hex(&Sha256::digest(shown.to_string())),
        )
    }

    /// Returns whether the cluster was read.
    pub(super) fn is_read(&self) -> bool {
        self.reviewed.is_some()
    }

    /// Returns the request that runs exactly this preview.
    ///
    /// # Errors
    /// The cluster cannot be read, or the action would be refused.
    pub(super) fn bound(&self, request: &ActionRequest) -> Result<ActionRequest, Problem> {
        let mut action = request.action.clone();
        match (&mut action, self.command.clone()) {
            (Action::Sync(sync), Some(command)) => {
                sync.commit = Some(command.commit);
                sync.overrides = command.overrides;
            }
            (Action::Rollback(rollback), Some(command)) => {
                *rollback = RollbackBody::new(command.commit.to_string(), command.overrides);
                rollback.commit = Some(command.commit);
            }
            (Action::Heal(heal), Some(command)) => heal.commit = Some(command.commit),
            // A stop that is stored for the cluster can be lifted without it.
            (Action::Resume(_), _) if !self.lifted.is_empty() => {}
            (action, _) if self.is_read() && !action.takes_lock() => {}
            _ => {
                let reasons = self.plan().map(|plan| plan.attempt().reasons).unwrap_or_default();
                let refusal = Problem::refused(reasons.first().map_or("there is no plan", |reason| reason));
                return Err(self.problem.clone().unwrap_or(refusal));
            }
        }
        Ok(ActionRequest {
            action,
            reviewed: Some(self.reviewed.clone().unwrap_or_default()),
            ..request.clone()
        })
    }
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

/// Returns whether an action removes the cause of a blocker.
fn ends(action: &Action, blocker: &Blocker, status: &ClusterStatus) -> bool {
    let host = match action {
        Action::Drain(drain) => Some(&drain.host),
        Action::RemoveHost(removal) => Some(&removal.host),
        _ => None,
    };
    match (action, blocker) {
        (Action::Resume(_), Blocker::Stopped { .. }) | (Action::Unpin, Blocker::Pinned { .. }) => true,
        // The stage's decision after the retry has chosen the commit.
        (Action::Retry(retry), Blocker::Withheld(_))
            if retry.stage.is_some() || status.known.stage_news.is_some() =>
        {
            true
        }
        (Action::Retry(retry), Blocker::Withheld(withheld)) => {
            blocker.code() == Code::FAILED_COMMIT
                && (withheld.commit.has_id(&retry.commit) || can_return_to(status, withheld.commit.as_str()))
        }
        (_, Blocker::NotConverged { host: lagging, .. }) => Some(lagging) == host,
        (_, Blocker::Absent(Absence::Missing(missing))) => missing.iter().all(|it| Some(&it.name) == host),
        _ => false,
    }
}

/// Returns the facts of the stages as they would be after the form's retry, if it is one.
fn after_retry(draft: &Draft) -> Option<Facts> {
    let request = draft
        .on_commit
        .as_ref()
        .filter(|it| it.action == CommitAction::Retry)?;
    let change = ruling(request, &draft.facts).ok()?;
    let mut facts = draft.facts.clone();
    for cluster in draft.clusters() {
        let member = facts.members.iter_mut().find(|it| it.name == cluster.name)?;
        if let Some(reading) = cluster.handle.snapshot().report.reading() {
            Arc::make_mut(&mut member.health.ledger).apply(
                &cluster.name,
                &change,
                reading.cluster(),
                Timestamp::now(),
            );
        }
    }
    Some(facts)
}
