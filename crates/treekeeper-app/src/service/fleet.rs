//! Reports on and plans all clusters of a configuration, for commands that run without a daemon. A single cluster is a
//! fleet of one.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use futures_util::stream::{self, StreamExt};
use tokio_util::sync::CancellationToken;
use treekeeper_config::Overrides;
use treekeeper_controller::admission::ServiceRules;
use treekeeper_controller::store::{records, status};
use treekeeper_engine as engine;
use treekeeper_model::{Failure, Observed, Problem, Revision, phrase};
use treekeeper_promotion::{Branch, ClusterHealth, CommitRequest, Facts, Member, Unavailable};
use treekeeper_report::fleet::FleetReport;
use treekeeper_report::fleet_plan::FleetPlan;
use treekeeper_report::progress::CommitProgress;
use treekeeper_session::short_lived::{SESSIONS_MAX, with_short_connect_timeout};
use treekeeper_session::{Session, SessionOptions};
use treekeeper_status::ClusterStatus;
use treekeeper_status::observation::Records;
use treekeeper_sync::operation::Timestamp;

use super::answer::{Answer, StatusAnswer};
use super::observe::Fetch;
use super::query::{Preview, Purpose, Query, SyncPreview};
use super::{ClusterService, FleetFacts, FleetGates, NeededStages, Run, blocking, on_new_session};
use crate::inspect::trees::TreeReader;
use crate::operate::hosts::host_rules;
use crate::promotion::grant::{check_stages, commit_named};
use crate::promotion::unreceived::unreceived_warning;
use crate::repository::Repository;
use crate::settings::Settings;
use crate::settings::fleet_settings::FleetSettings;

/// The maximum number of concurrent plans. Each holds a whole tree in memory.
const PLANS_MAX: usize = 4;
/// How long the comparison of one cluster may take while git cannot be reached.
const WITHOUT_GIT_MAX: Duration = Duration::from_secs(5);

/// Reads the other clusters of a command's configuration when the fleet's gates need them.
struct DirectFleetFacts {
    overrides: Overrides,
    stage: Option<String>,
}

impl FleetFacts for DirectFleetFacts {
    fn facts<'a>(
        &'a self,
        stages: NeededStages,
        tip: Option<&'a Revision>,
        cancel: &'a CancellationToken,
    ) -> LocalBoxFuture<'a, Result<Facts, Problem>> {
        Box::pin(async move {
            let fleet = FleetSettings::read(&self.overrides)?;
            let mut names = fleet.stages.iter().map(|stage| &stage.name);
            let last = match stages {
                NeededStages::UpToOwn => names.position(|name| Some(name) == self.stage.as_ref()),
                NeededStages::All => None,
            };
            survey(&fleet, last, tip, cancel).await
        })
    }

    fn members<'a>(&'a self, cancel: &'a CancellationToken) -> LocalBoxFuture<'a, Vec<Member>> {
        Box::pin(async move {
            // A configuration that is invalid as a fleet cannot have stored a stop either.
            let fleet = FleetSettings::read(&self.overrides).ok();
            let Some(fleet) = fleet.filter(|it| it.clusters.len() > 1 || self.stage.is_some()) else {
                return Vec::new();
            };
            let read = members(&fleet, |it| it.stage.is_some(), cancel).await;
            read.unwrap_or_default()
        })
    }

    fn connection(&self, cluster: &str) -> Option<SessionOptions> {
        let fleet = FleetSettings::read(&self.overrides).ok()?;
        fleet
            .clusters
            .iter()
            .find(|it| it.cluster_name() == cluster)?
            .connection()
            .ok()
    }
}

impl FleetFacts for Facts {
    fn facts<'a>(
        &'a self,
        _: NeededStages,
        _: Option<&'a Revision>,
        _: &'a CancellationToken,
    ) -> LocalBoxFuture<'a, Result<Facts, Problem>> {
        Box::pin(std::future::ready(Ok(self.clone())))
    }

    fn members<'a>(&'a self, _: &'a CancellationToken) -> LocalBoxFuture<'a, Vec<Member>> {
        Box::pin(std::future::ready(self.members.clone()))
    }

    fn connection(&self, _: &str) -> Option<SessionOptions> {
        None
    }
}

impl ClusterService {
    /// Returns the service of the cluster that a command selects, with the gates of its fleet.
    ///
    /// # Errors
    /// Fails if the configuration cannot be read, or the connection settings cannot be used.
    pub fn open(overrides: &Overrides) -> Result<ClusterService, Problem> {
        let settings = Settings::read(overrides)?;
        let survey = DirectFleetFacts {
            overrides: overrides.clone(),
            stage: settings.stage().map(|stage| stage.name.clone()),
        };
        Ok(ClusterService::new(&settings)?.in_fleet(&settings, Arc::new(survey)))
    }

    pub(super) fn in_fleet(self, settings: &Settings, fleet: Arc<dyn FleetFacts>) -> ClusterService {
        let gates = settings.section().is_some().then(|| FleetGates {
            cluster: settings.cluster_name(),
            stage: settings.stage().map(|stage| stage.name.clone()),
            fleet,
        });
        ClusterService { gates, ..self }
    }

    /// Returns the service of a fleet member, which shares its commit cache with the others and has a short connect
    /// timeout.
    fn of_member(settings: &Settings, repository: &Repository) -> Result<ClusterService, Problem> {
        let service = ClusterService::new(settings)?;
        let connection = with_short_connect_timeout(service.connection.clone().for_reading());
        Ok(ClusterService {
            connection,
            repository: Ok(repository.clone()),
            ..service
        })
    }
}

/// Reads the branch and the clusters; of the stages after `last`, only the stops. Without a known `tip`, it fetches.
///
/// # Errors
/// Fails if git fails or the call is cancelled. A cluster that cannot be read is reported as unreachable.
pub async fn survey(
    fleet: &FleetSettings,
    last: Option<usize>,
    tip: Option<&Revision>,
    cancel: &CancellationToken,
) -> Result<Facts, Problem> {
    let source = fleet.clusters[0].repository()?.source(None);
    let branch = async {
        match tip {
            Some(tip) => engine::branch_at(source, tip.clone(), cancel).await,
            None => engine::branch(source, None, cancel)
                .await
                .map(Option::unwrap_or_default),
        }
    };
    let members = members(fleet, |it| last.is_none() || it.stage <= last, cancel);
    let (branch, members) = tokio::join!(branch, members);
    with_trees(fleet, branch.map(Arc::new)?, members?).await
}

/// Like [`survey`], for an action on one commit, which works without the git host if the mirror has that id.
///
/// # Errors
/// See [`survey`].
pub async fn survey_for(
    fleet: &FleetSettings,
    last: Option<usize>,
    commit: &str,
    cancel: &CancellationToken,
) -> Result<Facts, Problem> {
    let mirrored = engine::mirrored(fleet.clusters[0].repository()?.source(Some(commit)), cancel).await;
    survey(
        fleet,
        last,
        mirrored.map(|mirrored| mirrored.tip).as_ref(),
        cancel,
    )
    .await
}

/// Returns the facts, with the ancestry of removed commits and the digests of the trees that the stages compare.
async fn with_trees(
    fleet: &FleetSettings,
    branch: Arc<Branch>,
    members: Vec<Member>,
) -> Result<Facts, Problem> {
    let mut facts = Facts {
        stages: Arc::clone(&fleet.stages),
        branch,
        members,
        divergences: Arc::default(),
    };
    let repositories = fleet.repositories()?;

    // The removed commits come first, since they decide which trees are compared.
    for (place, (settings, repository)) in fleet.clusters.iter().zip(&repositories).enumerate() {
        for (removed, tip) in facts.missing_divergences(&facts.members[place]) {
            let reader = TreeReader::new(repository, &settings.rules());
            if let Ok(found) = reader.divergence(removed.clone(), tip).await {
                facts.note_divergence(removed, found);
            }
        }
    }

    for (place, (settings, repository)) in fleet.clusters.iter().zip(repositories).enumerate() {
        // Digests can show that further digests are needed.
        loop {
            let missing = facts.missing_trees(&facts.members[place]);
            let found = TreeReader::new(&repository, &settings.rules())
                .digests(missing)
                .await;
            if found.is_empty() {
                break;
            }
            Arc::make_mut(&mut facts.members[place].trees).extend(found);
        }

        for comparison in facts.missing_comparisons(&facts.members[place]) {
            let reader = TreeReader::new(&repository, &settings.rules());
            if let Ok(found) = reader.recurrence(comparison.clone()).await {
                Arc::make_mut(&mut facts.members[place].recurrences).insert(comparison, found);
            }
        }
    }
    Ok(facts)
}

/// Returns the report on all clusters. It lists every cluster even if git cannot be reached.
///
/// # Errors
/// Fails if no repository is configured, or the call is cancelled.
pub async fn report(fleet: &FleetSettings, cancel: &CancellationToken) -> Result<FleetReport, Problem> {
    let repositories = fleet.repositories()?;
    // Clusters that follow the same branch share one fetch.
    let fetching = async {
        let mut branches = BTreeMap::new();
        for repository in &repositories {
            if let Entry::Vacant(entry) = branches.entry(repository.origin()) {
                let fetched = engine::branch(repository.source(None).with_quick_fetch(), None, cancel).await;
                entry.insert(fetched.map(|it| Arc::new(it.unwrap_or_default())));
            }
        }
        branches
    };
    let (branches, members) = tokio::join!(fetching, members(fleet, |_| true, cancel));
    let branch_of = |repository: &Repository| branches[&repository.origin()].clone().unwrap_or_default();
    let mut branch = branch_of(&repositories[0]);
    if branch.tip().is_none() {
        branch = last_fetched(&repositories[0], cancel)
            .await
            .map(Arc::new)
            .unwrap_or(branch);
    }
    let facts = Arc::new(with_trees(fleet, branch, members?).await?);

    let observe = async |((member, settings), repository): ((&Member, &Settings), &Repository)| {
        // Do not wait a second time for a cluster that was just unreachable.
        let service = match &member.unavailable {
            Some(Unavailable::Unreachable(why)) => Err(Problem::error(why)),
            _ => ClusterService::of_member(settings, repository),
        };
        let service = service.map(|service| {
            service
                .in_fleet(settings, facts.clone())
                .with_known_tip(branch_of(repository).tip().cloned())
        });
        let answer = async { Box::pin(status(&service?, cancel)).await }.await;
        (
            member.name.clone(),
            *answer.unwrap_or_else(StatusAnswer::unreachable).status,
        )
    };
    let clusters = facts.members.iter().zip(&fleet.clusters).zip(&repositories);
    let statuses: BTreeMap<String, ClusterStatus> = stream::iter(clusters)
        .map(observe)
        .buffered(PLANS_MAX)
        .collect()
        .await;

    let failures = branches.values().filter_map(|branch| branch.as_ref().err());
    let report = FleetReport::of(&facts, &statuses, Timestamp::now());
    Ok(FleetReport {
        subjects: repositories[0].subjects(report.commits()).await,
        problems: failures
            .map(|failure| phrase!("git fetch failed: {}", failure.message))
            .collect(),
        ..report
    })
}

/// Returns the branch as the mirror has it, by which the stages are judged while git cannot be reached.
async fn last_fetched(repository: &Repository, cancel: &CancellationToken) -> Option<Branch> {
    let source = repository.source(None);
    let tip = blocking(move || Ok(source.last_fetched_tip())).await.ok()??;
    engine::branch_at(repository.source(None), tip, cancel).await.ok()
}

/// Returns how far a commit, tag or branch has come in each stage.
///
/// # Errors
/// Fails if there are no stages, git fails, or the call is cancelled.
pub async fn progress(
    fleet: &FleetSettings,
    revision: &str,
    cancel: &CancellationToken,
) -> Result<CommitProgress, Problem> {
    check_stages(&fleet.stages)?;
    let facts = survey_for(fleet, None, revision, cancel).await?;

    let commit = match commit_named(&facts, revision) {
        Ok(commit) => commit,
        Err(_) => {
            // It is not the id of a commit of the branch, so git has to resolve the name.
            engine::resolve(
                fleet.clusters[0]
                    .repository()?
                    .source(Some(revision))
                    .mirror_first(),
                cancel,
            )
            .await?
        }
    };

    Ok(CommitProgress::of(
        &facts,
        &facts.views(Timestamp::now()),
        &commit,
    ))
}

/// Observes one cluster on a session of its own.
async fn status(service: &ClusterService, cancel: &CancellationToken) -> Result<StatusAnswer, Problem> {
    let (updates, _) = engine::updates();
    // The tip is unknown if the fleet's fetch has failed.
    let timeout = service.newest.is_none().then_some(WITHOUT_GIT_MAX);
    let observe = async |run: &mut Run<'_>| service.observe(Fetch::IfOutdated, timeout, run).await;
    on_new_session(service.connection_options(), &updates, cancel, observe).await?
}

/// Returns the warning about the files of an approval or a promotion that the previous stage never received.
///
/// # Errors
/// Fails if a repository cannot be used.
pub async fn unreceived(
    fleet: &FleetSettings,
    request: &CommitRequest,
    facts: &Facts,
) -> Result<Option<String>, Problem> {
    let repositories = fleet.repositories()?;
    let reader_of = |name: &str| {
        let place = fleet.clusters.iter().position(|it| it.cluster_name() == name)?;
        Some(TreeReader::new(
            &repositories[place],
            &fleet.clusters[place].rules(),
        ))
    };
    Ok(unreceived_warning(request, facts, reader_of).await)
}

/// Plans a sync in the clusters of one stage, or in all of them, in the order of the stages. The preview of a
/// promotion needs the `surveyed` facts.
///
/// # Errors
/// Fails if a repository cannot be used or fetched. A cluster without a plan is part of the result.
pub async fn plan(
    fleet: &FleetSettings,
    stage: Option<usize>,
    preview: &SyncPreview,
    surveyed: Option<&Facts>,
    cancel: &CancellationToken,
) -> Result<FleetPlan, Problem> {
    let members = fleet.members();
    let repositories = fleet.repositories()?;
    let mut places: Vec<usize> = (0..members.len())
        .filter(|place| stage.is_none() || members[*place].stage == stage)
        .collect();
    places.sort_by_key(|place| members[*place].stage);

    // Resolve the revision once for each repository, so that its clusters plan the same commit.
    let mut commits = BTreeMap::new();
    for repository in places.iter().map(|place| &repositories[*place]) {
        if let Entry::Vacant(entry) = commits.entry(repository.origin()) {
            let source = repository.source(preview.revision.as_deref()).mirror_first();
            entry.insert(engine::resolve(source, cancel).await?);
        }
    }

    // The clusters are read once for all plans. `|_| false` reads only their stored stops, not their health.
    let preview = &preview.for_fleet();
    let facts = Arc::new(match surveyed {
        Some(facts) => facts.clone(),
        None if preview.purpose == Purpose::Sync => Facts::default(),
        None => Facts {
            members: self::members(fleet, |_| false, cancel).await?,
            ..Facts::default()
        },
    });

    let plan = async |place: &usize| {
        let repository = &repositories[*place];
        let (updates, _) = engine::updates();
        let commit = &commits[&repository.origin()];
        let service = ClusterService::of_member(&fleet.clusters[*place], repository)?
            .in_fleet(&fleet.clusters[*place], facts.clone())
            .with_known_tip(Some(commit.clone()));
        let revision = preview.revision.as_ref().map(|_| commit.to_string());
        let query = Query::Plan(Preview::Sync(SyncPreview {
            revision,
            ..preview.clone()
        }));
        Box::pin(service.answer(&query, &updates, cancel)).await
    };

    let plans: Vec<_> = stream::iter(&places)
        .map(plan)
        .buffered(PLANS_MAX)
        .collect()
        .await;
    Ok(folded(
        places
            .iter()
            .map(|place| &members[*place].name[..])
            .zip(plans.iter().map(Result::as_ref)),
    ))
}

/// Combines the clusters' answers to a plan query.
pub fn folded<'a>(answers: impl Iterator<Item = (&'a str, Result<&'a Answer, &'a Problem>)>) -> FleetPlan {
    FleetPlan::of(answers.map(|(name, answer)| match answer {
        Ok(Answer::Plan(plan, _)) => (name, Ok(plan)),
        Ok(_) => unreachable!("a plan answers a query for one"),
        Err(problem) => (name, Err(problem.clone().into())),
    }))
}

/// Reads the stops that each cluster stores, and the state of the clusters that are needed.
pub(super) async fn members(
    fleet: &FleetSettings,
    is_needed: impl Fn(&Member) -> bool,
    cancel: &CancellationToken,
) -> Result<Vec<Member>, Problem> {
    let read = async |(mut member, cluster): (Member, &Settings)| {
        let read = async {
            let connection = with_short_connect_timeout(cluster.connection()?.for_reading());
            let session = Session::open(&connection).await?;
            let records = records::read(&session).await?;
            member.note_stops(&records.pauses);
            let read = if is_needed(&member) {
                Some(health(cluster, &session, records).await)
            } else {
                None
            };
            session.close().await;
            read.transpose()
        };

        match read.await {
            Ok(None) => {}
            Ok(Some(health)) => member.note_health(&health),
            // The cluster responded, but one of treekeeper's records in it cannot be read.
            Err(problem) if problem.is_of_record() => {
                member.unavailable = Some(Unavailable::Unreadable(problem.to_string()))
            }
            Err(problem) => member.unavailable = Some(Unavailable::Unreachable(problem.to_string())),
        }
        member
    };

    let all = stream::iter(fleet.members().into_iter().zip(&fleet.clusters))
        .map(read)
        .buffered(SESSIONS_MAX);
    let read = cancel.run_until_cancelled(all.collect()).await;
    read.ok_or_else(|| Failure::interrupted_before_writing().into())
}

/// Observes a cluster whose records were just read.
async fn health(
    cluster: &Settings,
    session: &Session,
    records: Records,
) -> Result<Observed<ClusterHealth>, Problem> {
    let rules = ServiceRules {
        lock: cluster.lock(),
        hosts: host_rules(&cluster.config.hosts)?,
        watch: cluster.health()?.map(|check| check.rules),
        ..ServiceRules::default()
    };
    let mut observation = status::observe_with(session, &rules, records).await?;
    observation.judge_hosts(&rules.hosts, rules.watch, Timestamp::now());
    Ok(observation.health(Timestamp::now()))
}
