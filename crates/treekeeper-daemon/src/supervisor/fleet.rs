//! All clusters of a daemon, as the HTTP server sees them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use tokio_util::sync::CancellationToken;
use treekeeper_app::inspect::trees::TreeReader;
use treekeeper_app::promotion::grant;
use treekeeper_app::promotion::unreceived::unreceived_warning;
use treekeeper_app::repository::Repository;
use treekeeper_app::service::fleet::folded;
use treekeeper_app::service::several::FleetAction;
use treekeeper_app::service::{Answer, Preview, Query, SyncPreview};
use treekeeper_controller::Service as _;
use treekeeper_controller::{Promoter, Source};
use treekeeper_engine as engine;
use treekeeper_model::{Problem, Revision, phrase};
use treekeeper_promotion::{ClusterBlocker, CommitRequest, Facts, Member};
use treekeeper_report::activity::Activity;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::fleet::FleetReport;
use treekeeper_report::fleet_action::FleetActionReport;
use treekeeper_report::fleet_plan::FleetPlan;
use treekeeper_session::runtime::Tokio;
use treekeeper_session::short_lived::SESSIONS_MAX;
use treekeeper_status::ClusterStatus;
use treekeeper_sync::action::Action;
use treekeeper_sync::operation::Timestamp;

use super::handle::Handle;
use super::measures::GitMetrics;
use super::on_thread;
use super::reader::{Reader, absent_if_unknown};

/// How long a request waits for a fetch, for plans, and for the clusters that store an approval or run an action; the server answers
/// within 5 s.
const FETCH_MAX: Duration = Duration::from_millis(1_200);
const PLAN_MAX: Duration = Duration::from_millis(3_500);
const GRANT_MAX: Duration = Duration::from_millis(3_700);
const ACTION_MAX: Duration = Duration::from_millis(4_500);
/// How long a request waits for stopped clusters to be observed again.
const REFRESH_MAX: Duration = Duration::from_secs(2);

/// The clusters of one configuration.
pub struct Fleet {
    /// Sorted by name; there is at least one.
    pub clusters: Vec<Arc<Cluster>>,
    /// Empty for a configuration without `[clusters]`.
    pub sources: Vec<(Arc<Source>, Repository)>,
    pub promoter: Arc<Promoter>,
    /// The fetches of the sources.
    pub git: GitMetrics,
    /// The fleet of which this is a part; see `Fleet::limited`.
    pub whole: Option<Arc<Fleet>>,
}

/// One running cluster.
pub struct Cluster {
    pub name: String,
    pub stage: Option<String>,
    pub handle: Handle,
    pub reader: Arc<Reader>,
}

impl Fleet {
    /// Runs the sources until `cancel` is cancelled.
    pub async fn fetch(&self, cancel: &CancellationToken) {
        let runs = self.sources.iter().map(|(source, repository)| {
            let fetch = move |known| async move {
                let fetched = engine::branch(repository.source(None), known, cancel).await;
                if !cancel.is_cancelled() {
                    self.git.count(fetched.is_ok());
                }
                fetched
            };
            source.run(&Tokio, &self.promoter, fetch, cancel)
        });
        join_all(runs.collect::<Vec<_>>()).await;
    }

    /// Fetches every source, and waits a moment for that.
    pub(crate) async fn refresh(&self) {
        let all = join_all(self.sources.iter().map(|(source, _)| source.refresh()));
        let _ = tokio::time::timeout(FETCH_MAX, all).await;
    }

    /// Triggers one fetch of each source, here and on the replicas that lead any of the clusters.
    pub fn hook(&self) {
        for (source, _) in &self.sources {
            source.request();
        }
        for Cluster { handle, .. } in self.clusters.iter().map(Arc::as_ref) {
            if self.sources.is_empty() || !handle.snapshot.borrow().is_leader {
                handle.hook()
            } else {
                handle.measures.webhook_received()
            }
        }
    }

    /// Adds an activity to every cluster.
    pub fn note(&self, note: &Activity) {
        self.clusters
            .iter()
            .for_each(|cluster| cluster.handle.note(note.clone()));
    }

    /// Observes the clusters again that are shown as stopped, because an operator may just have resumed them.
    pub(crate) async fn refresh_stopped(&self) {
        let facts = self.promoter.facts();
        let is_stopped = |member: &&Member| {
            let has_stop = matches!(member.health.trouble, Some((ClusterBlocker::Stopped, _)));
            member.unavailable.is_none() && (has_stop || facts.stop_due(member).is_some())
        };

        let mut refreshes = Vec::new();
        for member in facts.members.iter().filter(is_stopped) {
            refreshes.extend(self.cluster(&member.name).map(|cluster| cluster.handle.refresh()));
        }
        let _ = tokio::time::timeout(REFRESH_MAX, join_all(refreshes)).await;
    }

    /// Returns the facts of the stages as the server may show them.
    pub(crate) fn facts(&self) -> Facts {
        // All clusters have the same limit.
        let facts = self.clusters[0].handle.disclosure.of_facts(self.promoter.facts());
        facts.hiding(|stage| self.hidden().has_stage(stage))
    }

    /// Returns the last published status of each cluster, by name.
    pub(crate) fn statuses(&self) -> BTreeMap<String, ClusterStatus> {
        self.clusters
            .iter()
            .map(|it| (it.name.clone(), it.handle.snapshot().report))
            .collect()
    }

    /// Returns the view of all clusters.
    pub fn report(&self) -> FleetReport {
        let statuses = self.statuses();
        self.report_of(&self.facts(), &statuses)
    }

    /// Returns the view of all clusters from a reading that the caller also uses for something else.
    pub(crate) fn report_of(&self, facts: &Facts, statuses: &BTreeMap<String, ClusterStatus>) -> FleetReport {
        let failures = self
            .sources
            .iter()
            .filter_map(|(source, _)| source.fetched().failure);
        let mut report = FleetReport {
            problems: failures
                .map(|(since, it)| phrase!("git fetch has been failing since {}: {}", since, it.message))
                .collect(),
            ..FleetReport::of(facts, statuses, Timestamp::now())
        };

        let backlogs = self.promoter.backlogs();
        for stage in &mut report.stages {
            stage.stuck = stage
                .name
                .as_ref()
                .and_then(|it| backlogs.get(it)?.stuck.as_ref())
                .is_some();
        }
        report
    }

    /// Returns the commit of the branch with this id, after a fetch if it is not known.
    ///
    /// # Errors
    /// See [`grant::commit_named`].
    pub async fn commit(&self, id: &str) -> Result<Revision, Problem> {
        if grant::commit_named(&self.promoter.facts(), id).is_err_and(|it| it.code().is_some()) {
            self.refresh().await;
        }
        grant::commit_named(&self.promoter.facts(), id)
    }

    /// Returns the commit that an id, a tag or a branch names.
    ///
    /// # Errors
    /// Git does not know it.
    pub async fn resolve(&self, name: &str) -> Result<Revision, Problem> {
        if let Ok(commit) = grant::commit_named(&self.promoter.facts(), name) {
            return Ok(commit);
        }
        self.refresh().await;
        let service = self.clusters[0].handle.settings.borrow().service();
        let name = name.to_owned();
        let resolved = on_thread(async move || service.resolve(Some(&name), &CancellationToken::new()).await);
        let resolved = resolved
            .await
            .unwrap_or_else(|_| Err(Problem::error("cannot read the repository")));
        resolved.map_err(absent_if_unknown)
    }

    /// Returns, for each cluster of a stage, the changes from the commit that `before` names to `commit`. With
    /// `is_full`, no line of a long value is left out.
    pub async fn changes(
        &self,
        facts: &Facts,
        stage: usize,
        commit: &Revision,
        before: impl Fn(&Member) -> Option<Revision>,
        is_full: bool,
    ) -> FleetPlan {
        // One cluster answers for all that have the same trees, and a reachable one if there is any.
        let mut members: Vec<&Member> = facts.members_of(stage).collect();
        members.sort_by_key(|it| it.unavailable.is_some());
        let mut groups = Vec::<(&Cluster, Repository, Option<Revision>)>::new();
        let mut places = Vec::new();
        for (member, cluster) in members
            .into_iter()
            .filter_map(|it| Some((it, self.cluster(&it.name)?)))
        {
            let repository = cluster.handle.settings.borrow().repository.clone();
            let before = before(member);
            let place = groups.iter().position(|(_, other_repository, other_before)| {
                *other_before == before && other_repository.is_shared_with(&repository)
            });
            places.push((&cluster.name[..], place.unwrap_or(groups.len())));
            if place.is_none() {
                groups.push((cluster, repository, before));
            }
        }

        let mut reads = Vec::new();
        for (cluster, _, before) in &groups {
            reads.push(cluster.read(Query::Change(before.clone(), commit.clone())));
        }
        let mut answers = join_all(reads).await;
        for answer in answers.iter_mut().flatten() {
            if is_full && let Answer::Plan(plan, lines) = &**answer {
                *answer = Arc::new(Answer::Plan(plan.in_full(), lines.clone()));
            }
        }

        places.sort_unstable();
        folded(
            places
                .into_iter()
                .map(|(name, place)| (name, answers[place].as_deref())),
        )
    }

    /// Returns the warning about the files of an approval or a promotion that the previous stage never received.
    pub async fn unreceived(&self, request: &CommitRequest, facts: &Facts) -> Option<String> {
        // The previous stage may be hidden from the caller.
        let whole = self.whole.as_deref().unwrap_or(self);
        let reader_of = |name: &str| {
            let settings = whole.cluster(name)?.handle.settings.borrow();
            Some(TreeReader::new(
                &settings.repository,
                &settings.syncer.policy.rules,
            ))
        };
        let late = "cannot tell in time whether the previous stage received every changed file";
        let warning = tokio::time::timeout(PLAN_MAX, unreceived_warning(request, facts, reader_of));
        warning.await.unwrap_or_else(|_| Some(late.to_owned()))
    }

    fn cluster(&self, name: &str) -> Option<&Cluster> {
        self.clusters.iter().map(Arc::as_ref).find(|it| it.name == name)
    }

    /// Plans a sync in the clusters that `is_wanted`, in the order of the stages.
    pub async fn plan(&self, is_wanted: impl Fn(&Cluster) -> bool, preview: &SyncPreview) -> FleetPlan {
        let mut clusters: Vec<&Arc<Cluster>> = self.clusters.iter().filter(|it| is_wanted(it)).collect();
        if preview.fetch && preview.revision.is_none() {
            self.refresh().await;
        }

        let facts = self.promoter.facts();
        clusters.sort_by_key(|cluster| facts.stage(cluster.stage.as_deref().unwrap_or_default()));
        let mut reads = Vec::new();
        for cluster in &clusters {
            // All stages plan the branch's tip, so that identical plans can be shown as one.
            let tip = if cluster.stage.is_some() {
                facts.branch.tip().map(Revision::to_string)
            } else {
                None
            };
            let revision = preview.revision.clone().or(tip);
            // A cluster fetches by itself only if there is no shared git source.
            let fetch = preview.fetch && self.sources.is_empty();
            let query = Query::Plan(Preview::Sync(SyncPreview {
                revision,
                fetch,
                ..preview.for_fleet()
            }));
            reads.push(cluster.read(query));
        }

        let answers = join_all(reads).await;
        folded(
            clusters
                .iter()
                .map(|cluster| &cluster.name[..])
                .zip(answers.iter().map(Result::as_deref)),
        )
    }

    /// Approves, promotes, rejects or retries a commit by these facts, and returns the audit entry.
    ///
    /// # Errors
    /// The clusters did not respond in time, so the outcome is unknown.
    pub async fn grant(
        self: &Arc<Fleet>,
        id: String,
        request: CommitRequest,
        facts: Facts,
    ) -> Result<AuditEntry, Problem> {
        let fleet = Arc::clone(self);
        // Store the decision in the ledgers of the clusters concerned. That needs a thread of its own,
        // because the futures of a session cannot move between threads.
        let stored = on_thread(async move || {
            let connection = |name: &str| {
                let cluster = fleet
                    .cluster(name)
                    .ok_or_else(|| Problem::error("the configuration was reloaded during the action"))?;
                Ok(cluster.handle.settings.borrow().syncer.connection.clone())
            };
            let note = |name: &str, entry: &AuditEntry| {
                if let Some(cluster) = fleet.cluster(name) {
                    cluster.handle.journal.note_action(entry);
                }
            };
            grant::store_decision(&id, &request, &facts, connection, note).await
        });

        let entry = tokio::time::timeout(GRANT_MAX, stored)
            .await
            .ok()
            .and_then(Result::ok);
        entry.ok_or_else(|| {
            Problem::unknown("not every cluster confirmed the action in time").with_hint("repeat the action")
        })
    }

    /// Runs an action on several clusters, or queues it for their leaders. After a timeout, a partial report is
    /// returned and the action continues.
    pub(crate) async fn act(self: &Arc<Fleet>, action: FleetAction) -> FleetActionReport {
        let action = Arc::new(action);
        let fleet = Arc::clone(self);
        let running = Arc::clone(&action);
        let done = on_thread(async move || {
            let mut clusters: Vec<&Cluster> = fleet.clusters.iter().map(Arc::as_ref).collect();

            // Reachable clusters go first, so that an outage does not delay them.
            clusters.sort_by_key(|it| it.handle.snapshot.borrow().outage.is_some());
            // An action that takes the cluster lock is queued for each leader; the others run here.
            if running.request.action.takes_lock() {
                let queue = async |cluster: &Cluster| {
                    if let Some(request) = running.targets.get(&cluster.name) {
                        let submitted = cluster.handle.submit_as(&running.id, request.clone()).await;
                        running.note(&cluster.name, submitted.entry);
                    }
                };
                return stream::iter(clusters)
                    .for_each_concurrent(SESSIONS_MAX, &queue)
                    .await;
            }

            let participant = |cluster: &Cluster| {
                (
                    cluster.name.clone(),
                    Ok(cluster.handle.settings.borrow().service()),
                )
            };
            running
                .run(
                    clusters.into_iter().map(participant).collect(),
                    &CancellationToken::new(),
                )
                .await;
            for done in &running.report().clusters {
                if let Some(cluster) = fleet.cluster(&done.name) {
                    cluster.handle.journal.note_action(&done.action);
                }
            }
        });

        let shown = async {
            let _ = done.await;
            // Read the resumed clusters again, so that the next page does not show them as stopped.
            if matches!(action.request.action, Action::Resume(_)) {
                self.refresh_stopped().await;
            }
        };
        let _ = tokio::time::timeout(ACTION_MAX, shown).await;
        action.report().clone()
    }
}

impl Cluster {
    /// Returns an action from the audit log, or from this replica's memory if the log lacks its outcome.
    ///
    /// # Errors
    /// The cluster cannot be read, or has no such action.
    pub async fn action(&self, id: &str) -> Result<AuditEntry, Problem> {
        let ended = || self.handle.action(id).filter(|entry| !entry.is_pending());
        if let Some(entry) = ended() {
            return Ok(entry);
        }
        let read = self.reader.read(Query::Action(id.to_owned())).await;
        match read.as_deref() {
            Ok(Answer::Action(entry)) => Ok(ended().unwrap_or_else(|| AuditEntry::clone(entry))),
            Ok(_) => unreachable!("an action answers a question about it"),
            // Only the leader knows an outcome that could not be written to the log.
            Err(problem) => match self.handle.action(id) {
                Some(entry) if self.handle.snapshot().report.is_leader() => Ok(entry),
                _ => Err(problem.clone()),
            },
        }
    }

    /// Answers a query for a plan, or returns an error within the time limit.
    async fn read(&self, query: Query) -> Result<Arc<Answer>, Problem> {
        let answer = tokio::time::timeout(PLAN_MAX, self.reader.read(query)).await;
        answer.unwrap_or_else(|_| {
            let outage = self.handle.snapshot().outage;
            Err(Problem::error(
                outage.unwrap_or("the plan is not ready yet; try again".to_owned()),
            ))
        })
    }
}
