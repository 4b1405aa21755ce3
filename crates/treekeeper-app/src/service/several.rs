//! Runs one action on a stage or on all clusters, in parallel.
//!
//! A stop and a resume are also stored in every reachable cluster of the fleet, for those that they did not reach.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use treekeeper_controller::rollback::Target;
use treekeeper_engine as engine;
use treekeeper_model::Problem;
use treekeeper_model::fleet_stop::{FleetStop, WITNESSES_MAX};
use treekeeper_model::pauses::Pauses;
use treekeeper_promotion::{Facts, Member};
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::ActionState;
use treekeeper_report::fleet_action::{ClusterAction, FleetActionReport};
use treekeeper_session::Session;
use treekeeper_session::short_lived::{SESSIONS_MAX, with_short_connect_timeout};
use treekeeper_sync::action::{Action, ActionRequest};
use treekeeper_sync::operation::Timestamp;

use super::{ClusterService, fleet};
use crate::operate::{audit, pause};
use crate::settings::Settings;
use crate::settings::fleet_settings::FleetSettings;

/// The maximum number of concurrent rollbacks in a command. Each holds a whole tree in memory.
const ROLLBACKS_MAX: usize = 8;

/// How long the result of a stop may wait for the note of who has taken it.
const NOTE_MAX: Duration = Duration::from_secs(1);

/// One action on several clusters. Its report can be read while it runs.
pub struct FleetAction {
    /// The id of the action in the audit log of each cluster.
    pub id: String,
    pub request: ActionRequest,
    /// The request for each cluster.
    pub targets: BTreeMap<String, ActionRequest>,
    report: Mutex<FleetActionReport>,
}

/// The name of a cluster of the fleet, and its service.
pub type Participant = (String, Result<ClusterService, Problem>);

impl FleetAction {
    /// Returns the action on the clusters of a stage, or on all of them.
    ///
    /// # Errors
    /// Fails for a rollback by a number of deployments, if that would take the clusters of a stage to different
    /// commits.
    pub fn new(request: ActionRequest, facts: &Facts, stage: Option<usize>) -> Result<FleetAction, Problem> {
        let targets: Vec<&Member> = facts
            .members
            .iter()
            .filter(|it| stage.is_none() || it.stage == stage)
            .collect();
        if let Action::Rollback(body) = &request.action
            && matches!(Target::parse(&body.target), Target::Steps(_))
        {
            check_one_commit(&targets)?;
        }

        let targets = targets
            .iter()
            .map(|it| (it.name.clone(), request.clone().of_stage()))
            .collect();
        let action = FleetAction::of_each(&audit::new_id(), request, targets);
        action.report().stage = stage.map(|stage| facts.stages[stage].name.clone());
        Ok(action)
    }

    /// Returns the action whose `request` has other options or another preview in each of its clusters.
    pub fn of_each(
        id: &str,
        request: ActionRequest,
        targets: BTreeMap<String, ActionRequest>,
    ) -> FleetAction {
        // Every outcome starts as unknown, and is replaced when its cluster responds.
        let unknown = Problem::unknown(
            "the cluster did not confirm the action before the timeout; the action may still run",
        );
        let mut report = FleetActionReport::default();
        for (name, request) in &targets {
            let entry = AuditEntry::of(id, Timestamp::now(), request);
            report.clusters.push(ClusterAction {
                name: name.clone(),
                action: entry.concluded(&(&unknown).into(), Timestamp::now()),
            });
        }
        FleetAction {
            id: id.to_owned(),
            request,
            targets,
            report: Mutex::new(report),
        }
    }

    /// Returns the report; the outcome of a cluster that has not answered yet is unknown.
    pub fn report(&self) -> MutexGuard<'_, FleetActionReport> {
        // No thread panics while holding the lock.
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the action targets this cluster.
    fn is_for(&self, cluster: &str) -> bool {
        self.targets.contains_key(cluster)
    }

    /// Records the action's outcome in one of its clusters.
    pub fn note(&self, cluster: &str, entry: AuditEntry) {
        if let Some(own) = self.report().clusters.iter_mut().find(|it| it.name == cluster) {
            own.action = entry;
        }
    }

    /// Runs the action. `fleet` has all clusters; the targets are visited first, and otherwise its order is kept.
    pub async fn run(&self, mut fleet: Vec<Participant>, cancel: &CancellationToken) {
        let is_stop = self.request.action == Action::Stop;
        // A stop or a resume is stored in every cluster, in case a target is unreachable.
        let record = (is_stop || matches!(self.request.action, Action::Resume(_))).then(|| FleetStop {
            id: self.id.clone(),
            at: Timestamp::now(),
            by: self.request.by.clone(),
            reason: self.request.reason.clone(),
            is_lifted: !is_stop,
            clusters: self.targets.keys().cloned().collect(),
            replaced: None,
            taken_by: Vec::new(),
        });

        fleet.sort_by_key(|(name, _)| !self.is_for(name));
        let visit = async |(name, service): &Participant| {
            let store = async {
                if let (Some(record), Ok(service)) = (&record, service)
                    && cancel
                        .run_until_cancelled(service.update_pauses(|stored| stored.with_stop(record.clone())))
                        .await
                        .is_some_and(|stored| stored.is_ok())
                {
                    self.report().stored_in += 1;
                }
            };
            // A target's own record of a stop means that the stop was applied there, so it is stored only
            // after the stop has succeeded.
            if !self.is_for(name) {
                store.await;
            } else if !is_stop {
                tokio::join!(store, self.perform(name, service, cancel));
            } else if self.perform(name, service, cancel).await {
                store.await;
            }
        };

        let limit = if self.request.action.takes_lock() {
            ROLLBACKS_MAX
        } else {
            SESSIONS_MAX
        };
        stream::iter(&fleet)
            .for_each_concurrent(limit, |it| Box::pin(visit(it)))
            .await;
        if is_stop && self.report().stored_in > 1 {
            cancel
                .run_until_cancelled(timeout(NOTE_MAX, self.note_taken(&fleet)))
                .await;
        }
    }

    /// Notes in a few clusters which ones have taken the stop, so that it is not reported as due while one is down.
    async fn note_taken(&self, fleet: &[Participant]) {
        let mut taken = Vec::new();
        for cluster in &self.report().clusters {
            if cluster.action.state == ActionState::Succeeded {
                taken.push(cluster.name.clone());
            }
        }

        let reached = fleet
            .iter()
            .filter(|(name, _)| !self.is_for(name) || taken.contains(name));
        let witnesses = reached
            .filter_map(|(_, service)| service.as_ref().ok())
            .take(WITNESSES_MAX);
        join_all(witnesses.map(|it| it.update_pauses(|stored| stored.with_stop_taken(&self.id, &taken))))
            .await;
    }

    /// Runs the action on one cluster, and returns whether it has succeeded.
    async fn perform(
        &self,
        name: &str,
        service: &Result<ClusterService, Problem>,
        cancel: &CancellationToken,
    ) -> bool {
        let request = &self.targets[name];
        let entry = AuditEntry::of(&self.id, Timestamp::now(), request);

        let performed = async {
            let service = service.clone()?.among_several();
            let (updates, _) = engine::updates();
            Box::pin(service.run_as(entry.clone(), request, &updates, cancel)).await
        };
        let ended = performed
            .await
            .map_or_else(|problem| (&problem).into(), |it| it.conclusion);
        self.note(name, entry.concluded(&ended, Timestamp::now()));
        ended.state == ActionState::Succeeded
    }
}

/// Runs the action of a command on the clusters of a stage, or on all of them.
///
/// # Errors
/// See [`FleetAction::new`]. Also fails if a rollback cannot use a repository. A cluster in which the action fails is
/// part of the report.
pub async fn run(
    settings: &FleetSettings,
    stage: Option<usize>,
    request: ActionRequest,
    cancel: &CancellationToken,
) -> Result<FleetActionReport, Problem> {
    // Only a rollback needs more than a connection to each cluster.
    let (members, repositories) = if request.action.takes_lock() {
        (
            fleet::members(settings, |_| true, cancel).await?,
            settings.repositories()?,
        )
    } else {
        (settings.members(), Vec::new())
    };
    let facts = Arc::new(Facts {
        stages: Arc::clone(&settings.stages),
        members,
        ..Facts::default()
    });

    let participant = |(place, cluster): (usize, &Settings)| {
        let service = ClusterService::new(cluster).map(|service| match repositories.get(place) {
            Some(shared) => ClusterService {
                repository: Ok(shared.clone()),
                ..service.in_fleet(cluster, facts.clone())
            },
            None => service,
        });
        (cluster.cluster_name(), service)
    };

    let action = FleetAction::new(request, &facts, stage)?;
    action
        .run(
            settings.clusters.iter().enumerate().map(participant).collect(),
            cancel,
        )
        .await;
    Ok(action.report().clone())
}

/// Refuses clusters of one stage that are at different commits: one of them would go back further than was meant.
fn check_one_commit(targets: &[&Member]) -> Result<(), Problem> {
    let known = || {
        targets
            .iter()
            .filter(|it| it.unavailable.is_none() && it.stage.is_some())
    };
    for one in known() {
        // An incomplete sync counts as a deployment.
        let newest = |member: &Member| member.health.applying.as_ref().or(member.current()).cloned();
        if let Some(other) = known().find(|other| other.stage == one.stage && newest(other) != newest(one)) {
            let one = &one.name;
            let other = &other.name;
            let message = format!(
                "{one} and {other} are at different commits, so rolling back by a number of deployments is \
                 ambiguous"
            );
            return Err(Problem::refused(message)
                .with_hint("specify the commit; `treekeeper fleet` shows each cluster's commit"));
        }
    }
    Ok(())
}

impl ClusterService {
    /// Returns the service of an action that also runs on other clusters, which it must not keep waiting.
    fn among_several(mut self) -> ClusterService {
        self.connection = with_short_connect_timeout(self.connection);
        if let Ok(syncer) = &mut self.syncer {
            syncer.connection = self.connection.clone();
        }
        self.is_one_of_several = true;
        self
    }

    async fn update_pauses(&self, change: impl Fn(&Pauses) -> Pauses) -> Result<(), Problem> {
        let session = Session::open(&with_short_connect_timeout(self.connection.clone())).await?;
        let stored = pause::update(&session, change).await;
        session.close().await;
        stored.map(drop)
    }
}
