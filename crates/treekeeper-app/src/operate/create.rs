//! `collections --create`: creates the declared collections that are missing, and nothing else.

use std::time::{Duration, Instant};

use jiff::Timestamp;
use treekeeper_engine::solr::{LiveConfigsets, Solr};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{ClusterVersion, Problem, ZnodePath, counted, printable};
use treekeeper_process::progress::{Amount, Progress};
use treekeeper_report::conclusion::{ActionState, Conclusion};
use treekeeper_secrets::SecretNames;
use treekeeper_session::runtime::Tokio;
use treekeeper_session::{self as zk, Session};
use treekeeper_solr::{self as solr, CORES_MAX, CreateFault, DeclaredCollection, FileSet};
use treekeeper_sync::operation::Depth;

use super::audit;
use crate::inspect::inventory::Inventory;

const NODES_POLL: Duration = Duration::from_secs(1);

/// The collections to create.
pub struct Creation<'a> {
    pub solr: &'a Solr,
    pub secret_names: &'a SecretNames,
    pub wanted: Vec<DeclaredCollection>,
    /// Whether their sizes were reduced for a single node.
    pub is_minimal: bool,
}

impl Creation<'_> {
    /// Checks everything that needs no answer of Solr, and returns the warnings.
    ///
    /// # Errors
    /// Returns the first reason to create nothing.
    pub async fn check(&self, session: &Session) -> Result<Vec<String>, Problem> {
        settled_cluster(session).await?;
        self.solr.login.as_ref().map_err(Problem::configuration)?;
        let cores: usize = self.wanted.iter().map(|it| it.shards * it.replicas()).sum();
        if cores > CORES_MAX {
            return Err(Problem::refused(format!(
                "the command would create {cores} cores; the limit is {CORES_MAX}"
            ))
            .with_hint("declare fewer collections at a time, or create them in Solr"));
        }

        let Inventory {
            missing, live_nodes, ..
        } = Inventory::read(session, &self.wanted).await?;
        if let Some((wanted, _)) = missing.iter().find(|(_, configset)| configset.is_none()) {
            return Err(Problem::refused(format!(
                "{} requires the configset {}, which is not in ZooKeeper",
                wanted.name, wanted.configset
            )));
        }
        let nodes = live_nodes.len().max(self.solr.urls.len());
        if self.is_minimal && nodes > 1 {
            return Err(Problem::refused(format!(
                "--minimal requires a single Solr node, but this cluster has {nodes}"
            )));
        }
        let crowded = self.wanted.iter().filter(|it| it.replicas() > nodes);
        let mut warnings: Vec<String> = crowded
            .map(|it| {
                format!(
                    "replicas of {} will share a node: the replica count per shard is {}, but Solr has only \
                     {}",
                    it.name,
                    it.replicas(),
                    counted(nodes, "node")
                )
            })
            .collect();
        warnings.extend(self.earlier_creations(session).await?);
        Ok(warnings)
    }

    /// Returns a warning for each collection that has existed before, and so may be lost rather than new.
    async fn earlier_creations(&self, session: &Session) -> Result<Vec<String>, Problem> {
        let log = audit::log(session).await?;
        let warning = |wanted: &DeclaredCollection| {
            let name = &wanted.name;
            let request = format!("create the collection {name}:");
            let entry = log
                .entries
                .iter()
                .find(|entry| entry.state == ActionState::Succeeded && entry.request.starts_with(&request))?;
            Some(format!(
                "{name} existed before (created at {}), but the new collection will be empty; if the \
                 deletion was unintentional, first check every node for the old index",
                printable(&entry.at)
            ))
        };
        Ok(self.wanted.iter().filter_map(warning).collect())
    }

    /// Waits until the configured nodes are live, since Solr would put all replicas on the first one.
    ///
    /// # Errors
    /// Fails after `timeout`.
    pub async fn await_nodes(
        &self,
        session: &Session,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<(), Problem> {
        progress.begin("waiting for Solr's nodes", Amount::Uncounted);
        let began = Instant::now();
        let mut reported = String::new();
        loop {
            let inventory = Inventory::read(session, &self.wanted).await?;
            if inventory.missing.is_empty() {
                return Ok(());
            }
            let Err(why) = solr::check_nodes(self.solr, &inventory.live_nodes).await else {
                return Ok(());
            };
            if began.elapsed() >= timeout {
                return Err(Problem::error(format!(
                    "nothing was created, because not every Solr node is live: {why}"
                ))
                .with_hint("`treekeeper doctor` checks each node in [solr]"));
            }
            if why != reported {
                tracing::info!(target: treekeeper_process::progress::NOTE, "waiting for Solr's nodes: {why}");
                reported = why;
            }
            tokio::time::sleep(NODES_POLL).await;
        }
    }

    /// Creates one collection unless it exists by now, and returns the warnings about it.
    ///
    /// # Errors
    /// Fails if the cluster was stopped, the audit log cannot be written, or the collection is not known to work.
    pub async fn create(
        &self,
        session: &Session,
        wanted: &DeclaredCollection,
        actor: &str,
        progress: &Progress,
    ) -> Result<Option<Vec<String>>, Problem> {
        let cluster = settled_cluster(session).await?;
        let Some((_, Some(configset))) = Inventory::read(session, std::slice::from_ref(wanted))
            .await?
            .missing
            .pop()
        else {
            return Ok(None);
        };
        let configsets = LiveConfigsets {
            session,
            secret_names: self.secret_names,
            decrypted: cluster.state.decrypted(),
            is_in_stage: false,
            progress,
        };

        // Solr finishes a creation even if this process dies, so the entry comes first.
        let request = format!("create the collection {}", wanted.description());
        let entry = audit::new_entry(&Tokio, actor, "create-collection", &request, None);
        audit::record(session, &entry).await?;
        progress.begin("creating a collection", Amount::Uncounted);
        let result = match solr::create(self.solr, &configsets, &configset, wanted).await {
            Ok(()) => Ok(()),
            Err(fault) => Err(problem(&wanted.name, fault, &configsets, &configset).await),
        };
        let conclusion = result.as_ref().map_or_else(Conclusion::from, |()| {
            Conclusion::done(format!("Created {}.", wanted.name))
        });
        audit::record_or_warn(session, &entry.concluded(&conclusion, Timestamp::now()), &request).await;
        result?;

        let files = FileSet::of_live(
            &zk::observe_permitted(session, &configset, None).await?,
            &configset,
        );
        let mut warnings = Vec::new();
        for warning in solr::try_handlers(self.solr, &wanted.name, files).await {
            warnings.push(configsets.masked(&configset, &warning).await);
        }
        Ok(Some(warnings))
    }
}

/// Reads a cluster that is neither stopped nor half synced.
///
/// # Errors
/// Refuses any other cluster.
pub async fn settled_cluster(session: &Session) -> Result<ClusterReading, Problem> {
    let cluster = zk::read_cluster(session, Depth::Versions).await?;
    let problem = match cluster.version() {
        Ok(ClusterVersion::Stop) => Problem::stopped("cannot create collections during ALL STOP"),
        _ if cluster.state.is_applying() => {
            Problem::refused("cannot create collections while a sync is incomplete")
        }
        Ok(_) if cluster.current().is_some() => return Ok(cluster),
        _ => Problem::refused("cannot create collections, because no commit is known to be deployed"),
    };
    Err(problem.with_hint("`treekeeper status` shows the next step"))
}

async fn problem(
    name: &str,
    fault: CreateFault,
    configsets: &LiveConfigsets<'_>,
    configset: &ZnodePath,
) -> Problem {
    match fault {
        CreateFault::Refused(cause) => Problem::error(format!(
            "Solr did not create {name}: {}",
            configsets.masked(configset, &cause).await
        )),
        CreateFault::OldIndex => Problem::error(format!(
            "Solr did not create {name}: another core is already defined there, so an old index exists on \
             disk; repeating this command can destroy that index"
        ))
        .with_hint("first copy the collection's core directories out of each node's Solr home"),
        CreateFault::Unknown(why) => {
            Problem::unknown(format!("it is unknown whether Solr will create {name}: {why}"))
                .with_hint("check `treekeeper collections` and Solr's log before you retry")
        }
    }
}
