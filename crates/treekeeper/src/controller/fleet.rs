//! All clusters of a daemon, as the HTTP server sees them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio_util::sync::CancellationToken;
use treekeeper_core::controller::{Promoter, Source};
use treekeeper_core::model::Revision;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::fleet::FleetReport;
use treekeeper_core::report::fleet_plan::FleetPlan;

use super::handle::Handle;
use super::journal::Note;
use super::measures::GitMeasures;
use super::reader::Reader;
use crate::app::Problem;
use crate::app::promotion::grant::{self, GrantRequest};
use crate::app::repository::Repository;
use crate::app::service::{Preview, Query, SyncPreview, fleet::folded};
use crate::engine;
use crate::runtime::Tokio;

/// How long a request waits for a fetch, for plans, and for the clusters that store an approval; the server answers
/// within 5 s.
const FETCH_MAX: Duration = Duration::from_millis(1_200);
const PLAN_MAX: Duration = Duration::from_millis(3_500);
const GRANT_MAX: Duration = Duration::from_millis(3_700);

/// The clusters of one configuration.
pub struct Fleet {
    /// Sorted by name; there is at least one.
    pub clusters: Vec<Arc<Cluster>>,
    /// Empty for a configuration without `[clusters]`.
    pub sources: Vec<(Arc<Source>, Repository)>,
    pub promoter: Arc<Promoter>,
    /// The fetches of the sources.
    pub git: GitMeasures,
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
            source.run((&Tokio, &self.promoter), fetch, cancel)
        });
        join_all(runs.collect::<Vec<_>>()).await;
    }

    /// Fetches every source, and waits a moment for that.
    async fn refresh(&self) {
        let all = join_all(self.sources.iter().map(|(source, _)| source.refresh()));
        let _ = tokio::time::timeout(FETCH_MAX, all).await;
    }

    /// Triggers one fetch of each source, here and on the replicas that lead any of the clusters.
    pub fn hook(&self) {
        for (source, _) in &self.sources {
            source.request();
        }
        for Cluster { handle, .. } in self.clusters.iter().map(Arc::as_ref) {
            match self.sources.is_empty() || !handle.snapshot.borrow().is_leader {
                true => handle.hook(),
                false => handle.measures.heard(),
            }
        }
    }

    /// Adds an activity to every cluster.
    pub fn note(&self, note: &Note) {
        self.clusters
            .iter()
            .for_each(|cluster| cluster.handle.note(note.clone()));
    }

    /// Returns the view of all clusters.
    pub fn report(&self) -> FleetReport {
        let statuses = self
            .clusters
            .iter()
            .map(|it| (it.name.clone(), it.handle.snapshot().report));
        let failures = self
            .sources
            .iter()
            .filter_map(|(source, _)| source.fetched().failure);
        FleetReport {
            problems: failures
                .map(|(since, it)| format!("git fetch has been failing since {since}: {}", it.message))
                .collect(),
            ..FleetReport::of(&self.promoter.facts(), &statuses.collect(), Timestamp::now())
        }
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

    /// Plans a sync in the clusters that `is_wanted`, in the order of the stages.
    pub async fn plan(&self, is_wanted: impl Fn(&Cluster) -> bool, preview: &SyncPreview) -> FleetPlan {
        let mut clusters: Vec<&Arc<Cluster>> = self.clusters.iter().filter(|it| is_wanted(it)).collect();
        if preview.fetch && preview.revision.is_none() {
            self.refresh().await;
        }
        let facts = self.promoter.facts();
        clusters.sort_by_key(|cluster| facts.stage(cluster.stage.as_deref().unwrap_or_default()));
        let mut asked = Vec::new();
        for cluster in &clusters {
            // A named commit is planned without the gates of a stage, so that the plans of several stages fold.
            let tip = facts
                .branch
                .tip()
                .filter(|_| cluster.stage.is_some())
                .map(Revision::to_string);
            let (revision, fetch) = (
                preview.revision.clone().or(tip),
                preview.fetch && self.sources.is_empty(),
            );
            let query = Query::Plan(Preview::Sync(SyncPreview {
                revision,
                fetch,
                ..preview.clone()
            }));
            asked.push(async move {
                let answer = tokio::time::timeout(PLAN_MAX, cluster.reader.read(query)).await;
                answer.unwrap_or_else(|_| {
                    let away = cluster.handle.snapshot().away;
                    Err(Problem::error(
                        away.unwrap_or("the plan is not ready yet; try again".to_owned()),
                    ))
                })
            });
        }
        let answers = join_all(asked).await;
        folded(
            clusters
                .iter()
                .map(|cluster| &cluster.name[..])
                .zip(answers.iter().map(Result::as_deref)),
        )
    }

    /// Approves or promotes a commit, and returns the audit entry.
    ///
    /// # Errors
    /// The clusters did not respond in time, so the outcome is unknown.
    pub async fn grant(&self, request: GrantRequest) -> Result<AuditEntry, Problem> {
        let facts = self.promoter.facts();
        let stage = facts.stages.get(request.stage).map(|stage| stage.name.clone());
        let stage = stage.ok_or_else(|| Problem::error("the configuration was reloaded; try again"))?;
        let members = || {
            self.clusters
                .iter()
                .filter(|cluster| cluster.stage.as_ref() == Some(&stage))
        };
        let connection = |cluster: &Arc<Cluster>| {
            (
                cluster.name.clone(),
                Ok(cluster.handle.settings.borrow().syncer.connection.clone()),
            )
        };
        let (connections, runtime) = (
            members().map(connection).collect(),
            tokio::runtime::Handle::current(),
        );
        // The futures of a session cannot be sent to another thread.
        let stored =
            tokio::task::spawn_blocking(move || runtime.block_on(request.carry_out(&facts, connections)));
        let entry = tokio::time::timeout(GRANT_MAX, stored)
            .await
            .ok()
            .and_then(Result::ok);
        let entry = entry.ok_or_else(|| {
            Problem::unknown("not every cluster confirmed the action in time").with_hint("repeat it")
        })?;
        members().for_each(|cluster| cluster.handle.journal.note_action(&entry));
        Ok(entry)
    }
}
