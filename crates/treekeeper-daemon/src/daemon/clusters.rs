//! The running clusters and their sources, which follow the configuration.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use treekeeper_model::Problem;

use super::Log;
use super::cluster::Running;
use super::configured::LoadedConfiguration;
use crate::supervisor::{Fleet, GitMetrics};

/// The threads and tasks that run the clusters of a daemon.
pub(super) struct Clusters<'a> {
    log: &'a dyn Log,
    cancel: CancellationToken,
    /// By the name of their sections.
    running: BTreeMap<Option<String>, Running>,
    git: GitMetrics,
    /// Ends the sources and readers of the current configuration.
    replaced: CancellationToken,
    /// Sources and removed clusters; each returns whether it ended without a panic.
    tasks: JoinSet<bool>,
}

impl<'a> Clusters<'a> {
    pub(super) fn new(log: &'a dyn Log, cancel: &CancellationToken) -> Clusters<'a> {
        Clusters {
            log,
            cancel: cancel.clone(),
            running: BTreeMap::new(),
            git: GitMetrics::default(),
            replaced: cancel.child_token(),
            tasks: JoinSet::new(),
        }
    }

    /// Starts, reconfigures and ends clusters to match a configuration. A removed cluster's znodes stay as they are.
    pub(super) fn follow(&mut self, configured: &mut LoadedConfiguration) -> Result<Arc<Fleet>, Problem> {
        let settings = &configured.configuration.fleet;
        configured
            .promoter
            .configure(Arc::clone(&settings.stages), settings.members());

        let mut names = Vec::new();
        let mut clusters = Vec::new();
        for (cluster, (supervisor, notifier)) in settings.clusters.iter().zip(configured.clusters.drain(..)) {
            // A configuration without `[clusters]` has one cluster, whose key is `None`.
            let name = settings.has_sections.then(|| cluster.cluster_name());
            match self.running.get(&name) {
                Some(running) => running.configure(supervisor, notifier),
                None => {
                    let running = Running::start(name.clone(), supervisor, notifier, self.log, &self.cancel)?;
                    self.running.insert(name.clone(), running);
                }
            }
            clusters.push(self.running[&name].served(cluster, configured.disclosure));
            names.push(name);
        }

        // Each task returns whether it ended without a panic, which `end` checks at shutdown.
        for (_, removed) in self.running.extract_if(.., |name, _| !names.contains(name)) {
            removed.cancel.cancel();
            self.tasks.spawn(async move { removed.ended.await.is_ok() });
        }

        let fleet = Arc::new(Fleet {
            clusters,
            sources: configured.sources.clone(),
            promoter: Arc::clone(&configured.promoter),
            git: self.git.clone(),
            whole: None,
        });

        // End the previous fleet's task, which then closes its readers.
        std::mem::replace(&mut self.replaced, self.cancel.child_token()).cancel();
        while self.tasks.try_join_next().is_some() {}

        // The new fleet's task fetches its branches until the next reload or the shutdown.
        let own = Arc::clone(&fleet);
        let replaced = self.replaced.clone();
        self.tasks.spawn(async move {
            tokio::join!(own.fetch(&replaced), replaced.cancelled());
            join_all(own.clusters.iter().map(|cluster| cluster.reader.close())).await;
            true
        });
        Ok(fleet)
    }

    /// Returns the running clusters, in the order of the configuration.
    pub(super) fn all(&self) -> impl Iterator<Item = &Running> {
        self.running.values()
    }

    /// Stops all clusters and sources, and returns whether none has panicked.
    pub(super) async fn end(mut self) -> bool {
        self.cancel.cancel();
        let mut is_clean = true;
        for running in self.running.into_values() {
            is_clean &= running.ended.await.is_ok();
        }
        while let Some(ended) = self.tasks.join_next().await {
            is_clean &= ended.unwrap_or(false);
        }
        is_clean
    }
}
