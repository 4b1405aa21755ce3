//! Compares Solr's collections with those that the deployed commit declares.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use treekeeper_controller::store::follow_ups;
use treekeeper_model::reindex::Reindex;
use treekeeper_model::{Problem, ZnodePath, printable};
use treekeeper_report::collections::{Aliases, CollectionRow, CollectionState, CollectionsReport};
use treekeeper_session::{self as zk, Session};
use treekeeper_solr::{DeclaredCollection, SolrCloud};
use treekeeper_status::ReindexReport;
use treekeeper_status::drift::Compared;
use treekeeper_status::observation::DaemonPresence;
use treekeeper_sync::exchange::Client;
use treekeeper_sync::operation::{Depth, KnownCommits};

use super::browse;
use crate::repository::Repository;

/// The collections at one moment.
#[derive(Default)]
pub struct Inventory {
    pub report: CollectionsReport,
    /// The declared collections that do not exist, each with its configset if that exists.
    pub missing: Vec<(DeclaredCollection, Option<ZnodePath>)>,
    /// The live nodes of the Solr that has those configsets.
    pub live_nodes: BTreeSet<String>,
}

/// The data of `aliases.json`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AliasesFile {
    collection: Aliases,
}

/// Returns the collections that the deployed commit declares; `None` before the first sync.
///
/// # Errors
/// Fails if the cluster or that commit cannot be read.
pub async fn declared(
    session: &Session,
    repository: impl FnOnce() -> Result<Repository, Problem>,
) -> Result<Option<Vec<DeclaredCollection>>, Problem> {
    let cluster = zk::read_cluster(session, Depth::Versions).await?;
    let Some(commit) = cluster.current() else {
        return Ok(None);
    };
    let mut repository = repository()?;
    if let Some(meaning) = Compared::of(&cluster).ok().and_then(|deployed| deployed.meaning) {
        repository = repository.at(&meaning.path);
    }
    let mut source = repository.source(Some(commit.as_str())).mirror_first();
    let read = tokio::task::spawn_blocking(move || {
        source.fetch(&KnownCommits::default())?;
        Ok(Some(source.read(&commit)?.1.collections.list()))
    });
    read.await.map_err(|error| Problem::error(error.to_string()))?
}

impl Inventory {
    /// Reads the collections and aliases from ZooKeeper.
    ///
    /// # Errors
    /// Fails if one of their znodes cannot be read, since a collection would then seem to be missing.
    pub async fn read(session: &Session, declared: &[DeclaredCollection]) -> Result<Inventory, Problem> {
        let clouds: BTreeMap<ZnodePath, SolrCloud> =
            browse::collections(session).await?.into_iter().collect();
        let mut inventory = Inventory::default();
        let stored = follow_ups::observe(session, None).await?;
        let unknown = stored
            .reindexes
            .fault()
            .map(|fault| format!("the reindexes are unknown: {fault}"));
        inventory.report.warnings.extend(unknown);

        let mut rows = Vec::new();
        let mut all_aliases = Aliases::new();
        for (root, cloud) in &clouds {
            if let Some(path) = cloud.unknown.first() {
                return Err(unreadable(path));
            }
            let aliases = aliases(session, root).await?;
            for live in &cloud.collections {
                // The first core creates this znode, and it stays. The leader in `state.json` goes away during a restart.
                let election = root.join("collections").join(&live.name).join("leader_elect");
                let had_core = live.serves_every_shard() || session.stat(election.as_str()).await?.is_some();
                if let Some(targets) = aliases.get(&live.name).filter(|targets| **targets != live.name) {
                    let warning = format!(
                        "{} is also an alias, so requests for that name are routed to {targets}",
                        live.name
                    );
                    inventory.report.warnings.push(printable(&warning).into_owned());
                }
                let declaration = declared.iter().find(|it| it.name == live.name);
                let is_own =
                    |it: &&Reindex| it.collection == live.name && SolrCloud::root_of(&it.configset) == *root;
                let reindex = stored.owed_reindexes().find(is_own);
                let advised = stored.advice.changes.iter().filter(is_own);
                rows.push(CollectionRow {
                    reindex: reindex.map(|it| ReindexReport::of(it, DaemonPresence::None)),
                    advised_reindexes: advised.map(ReindexReport::of_advised).collect(),
                    ..CollectionRow::live(live, had_core, declaration, &aliases)
                });
            }
            all_aliases.extend(aliases);
        }

        for wanted in declared {
            if rows.iter().any(|row| row.name == wanted.name) {
                continue;
            }
            let row = CollectionRow::absent(wanted, &all_aliases);
            if row.state == CollectionState::Missing {
                let mut configset = None;
                for (root, cloud) in &clouds {
                    let path = root.join("configs").join(&wanted.configset);
                    if session.stat(path.as_str()).await?.is_some() {
                        inventory
                            .live_nodes
                            .extend(cloud.live_nodes.iter().flatten().cloned());
                        configset = Some(path);
                    }
                }
                inventory.missing.push((wanted.clone(), configset));
            }
            rows.push(row);
        }
        rows.sort_by(|one, other| one.name.cmp(&other.name));
        inventory
            .report
            .warnings
            .extend(rows.iter().filter_map(CollectionRow::warning));
        inventory.report.collections = rows;
        Ok(inventory)
    }
}

async fn aliases(session: &Session, root: &ZnodePath) -> Result<Aliases, Problem> {
    let path = root.join("aliases.json");
    let tree = browse::read_nodes(session, [path.clone()].into()).await?;
    match tree.find(&path).map(|id| tree.content(id)) {
        Some(node) if node.is_unread() || !node.data.is_empty() => {
            let file: AliasesFile = serde_json::from_slice(&node.data).map_err(|_| unreadable(&path))?;
            Ok(file.collection)
        }
        _ => Ok(Aliases::new()),
    }
}

fn unreadable(path: &ZnodePath) -> Problem {
    Problem::unknown(format!(
        "the collections are unknown, because {} cannot be read",
        printable(path.as_str())
    ))
}
