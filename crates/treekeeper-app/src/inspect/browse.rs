//! Browses the live tree: reads one znode, or a page of its children.

use std::collections::BTreeSet;

use treekeeper_engine::solr::read_collections;
use treekeeper_model::cluster::{ClusterReading, ClusterState};
use treekeeper_model::protect::Glob;
use treekeeper_model::{LiveTree, Ownership, Problem, ZnodePath};
use treekeeper_plan::text_view::NumberedLine;
use treekeeper_report::znode::{ChildReport, LevelReport, ZnodeReport};
use treekeeper_secrets::Neighbors;
use treekeeper_session::{self as zk, Children, Session, ZkError};
use treekeeper_solr::SolrCloud;
use treekeeper_sync::operation::{Depth, Scope};

use super::shown_data::Masks;
use super::trees::TreeReader;

/// The longest JSON of a znode's properties that is shown in full.
const PROPERTIES_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of children on one page.
const CHILDREN_MAX: usize = 200;
/// How many siblings are read before and after a znode.
const SIBLINGS_MAX: usize = 12;
/// The number of znodes whose values are in memory at once: each can have a megabyte.
const VALUES_READ_MAX: usize = 25;
/// The size of an excerpt, which must fit into a row of a table.
const EXCERPT_LINES_MAX: usize = 4;
const EXCERPT_WIDTH_MAX: usize = 120;

/// The start of a znode's value, with its secrets masked.
#[derive(Clone, Debug)]
pub enum ValueExcerpt {
    /// The first lines, and the number of omitted lines.
    Lines(Vec<String>, usize),
    /// The size in bytes of a value that is too large to be summarized.
    Large(usize),
    /// The znode may not be read, or was just deleted.
    Unreadable,
}

/// The details of a znode, with its secrets masked.
#[derive(Clone, Debug)]
pub struct ZnodeDetails {
    pub report: ZnodeReport,
    /// Its properties as JSON; `null` if they are too long.
    pub properties: String,
    /// The properties as lines, each as a plan shows it; empty if they are too long.
    pub lines: Vec<(String, String)>,
    /// Its data as lines, if they are text or a JSON file.
    pub text: Option<Vec<NumberedLine>>,
    /// Whether the znode is in a managed root or an orphan.
    pub is_managed: bool,
    /// Whether the znode is protected from deletion.
    pub is_protected: bool,
    /// The ownership rules of the deployed commit.
    pub ownership: Ownership,
}

/// Reads a znode.
///
/// # Errors
/// Fails if the znode does not exist, and on NoAuth or a lost session.
pub(crate) async fn znode(
    session: &Session,
    path: &ZnodePath,
    trees: &TreeReader,
) -> Result<ZnodeDetails, Problem> {
    let found = zk::read_znode(session, path).await?;
    let cluster = readable_cluster(session).await?;
    let state = cluster.state.state();
    let neighbors = read_nodes(session, BTreeSet::from_iter(Neighbors::paths(path))).await?;
    let masks = Masks::read(session, trees, cluster.deployed(), [path.clone()].into_iter()).await?;
    let shown = masks.shown(path, &found.data, &neighbors);

    let mut properties = shown.json();
    // Properties that are too large are replaced with the beginning of their JSON.
    let excerpt = (properties.len() > PROPERTIES_BYTES_MAX).then(|| {
        // The JSON is ASCII, so it can be cut at any byte.
        let excerpt = properties[..PROPERTIES_BYTES_MAX].to_owned();
        properties = "null".to_owned();
        excerpt
    });
    let lines = match excerpt {
        Some(_) => Vec::new(),
        None => shown.properties(),
    };

    let stat = found.stat;
    let report = ZnodeReport {
        path: path.as_str().to_owned(),
        bytes: found.data.len(),
        excerpt,
        version: stat.version,
        ctime: stat.ctime_ms,
        mtime: stat.mtime_ms,
        czxid: stat.czxid,
        mzxid: stat.mzxid,
        session: (stat.ephemeral_owner != 0).then(|| format!("0x{:x}", stat.ephemeral_owner)),
        children: stat.children,
        acl: found.acl,
    };
    Ok(ZnodeDetails {
        report,
        properties,
        lines,
        text: shown.text(),
        ownership: cluster
            .deployed()
            .and_then(|commit| trees.cached_ownership(&commit))
            .unwrap_or_default(),
        is_managed: state.is_some_and(|state| is_managed(state, path)),
        is_protected: state.is_some_and(|state| is_protected(state, path)),
    })
}

/// Reads the children of a znode whose names come after `after`, up to a page of them.
///
/// # Errors
/// Fails if the znode does not exist, and on NoAuth or a lost session.
pub(crate) async fn level(session: &Session, path: &ZnodePath, after: &str) -> Result<LevelReport, Problem> {
    let found = zk::children_around(session, path, after, 0, CHILDREN_MAX).await?;
    described(session, path, found).await
}

/// Reads a znode's nearest siblings, with the znode itself among them.
///
/// # Errors
/// Fails if its parent does not exist, and on NoAuth or a lost session.
pub(crate) async fn siblings(session: &Session, path: &ZnodePath) -> Result<LevelReport, Problem> {
    let parent = path.parent().unwrap_or_else(ZnodePath::root);
    let found = zk::children_around(session, &parent, path.name(), SIBLINGS_MAX + 1, SIBLINGS_MAX).await?;
    described(session, &parent, found).await
}

async fn described(session: &Session, path: &ZnodePath, found: Children) -> Result<LevelReport, Problem> {
    let cluster = readable_cluster(session).await?;
    let state = cluster.state.state();
    let last = found.shown.last().map(|(name, _)| name.clone());
    Ok(LevelReport {
        path: path.as_str().to_owned(),
        total: found.total,
        next: if found.has_more { last } else { None },
        children: found
            .shown
            .into_iter()
            .map(|(name, stat)| ChildReport {
                managed: state.is_some_and(|state| is_managed(state, &path.join(&name))),
                protected: state.is_some_and(|state| is_protected(state, &path.join(&name))),
                name,
                children: stat.map_or(0, |stat| stat.children),
                ephemeral: stat.is_some_and(|stat| stat.ephemeral_owner != 0),
                unread: stat.is_none(),
            })
            .collect(),
    })
}

/// Reads an excerpt of each znode, masked as [`znode`] masks it.
///
/// # Errors
/// Fails if the session is lost.
pub(crate) async fn values(
    session: &Session,
    paths: &[ZnodePath],
    trees: &TreeReader,
) -> Result<Vec<ValueExcerpt>, Problem> {
    let deployed = readable_cluster(session).await?.deployed();
    let mut excerpts = Vec::new();
    for chunk in paths.chunks(VALUES_READ_MAX) {
        let neighbors = chunk.iter().flat_map(Neighbors::paths);
        let tree = read_nodes(session, neighbors.chain(chunk.iter().cloned()).collect()).await?;
        let masks = Masks::read(session, trees, deployed.clone(), chunk.iter().cloned()).await?;
        excerpts.extend(chunk.iter().map(|path| excerpt(&tree, path, &masks)));
    }
    Ok(excerpts)
}

/// Reads each SolrCloud with its root: the cluster's root, or a managed root or its ancestor that has `configs`.
///
/// # Errors
/// Fails if the session is lost.
pub(crate) async fn collections(session: &Session) -> Result<Vec<(ZnodePath, SolrCloud)>, Problem> {
    let cluster = zk::read_cluster(session, Depth::Versions).await?;
    let managed = cluster.state.state().map(|state| &*state.roots);
    let mut candidates = BTreeSet::new();
    for root in managed.into_iter().flatten() {
        let mut path = ZnodePath::root();
        for name in root.split('/').take_while(|name| *name != "configs") {
            path = path.join(name);
            candidates.insert(path.clone());
        }
    }

    let found = read_nodes(
        session,
        candidates.iter().map(|path| path.join("configs")).collect(),
    )
    .await?;
    candidates.retain(|path| found.find(&path.join("configs")).is_some());
    candidates.insert(ZnodePath::root());

    let roots = Vec::from_iter(candidates);
    let tree = read_collections(session, &roots).await?;
    Ok(roots
        .iter()
        .map(|root| (root.clone(), SolrCloud::of(root, &tree)))
        .collect())
}

pub(super) async fn read_nodes(session: &Session, paths: BTreeSet<ZnodePath>) -> Result<LiveTree, ZkError> {
    let scope = Scope::new(Vec::new(), Vec::from_iter(paths));
    zk::observe_expecting(session, &scope, None).await
}

/// Returns the first lines of a znode's value for display, masked and cut to a maximum width.
fn excerpt(tree: &LiveTree, path: &ZnodePath, masks: &Masks<'_>) -> ValueExcerpt {
    let node = tree.find(path).map(|id| tree.content(id));
    let Some(node) = node.filter(|node| !node.is_unread()) else {
        return ValueExcerpt::Unreadable;
    };
    let shown = masks.shown(path, &node.data, tree);
    if shown.data.len() > PROPERTIES_BYTES_MAX {
        return ValueExcerpt::Large(shown.data.len());
    }

    // Mask the whole value before cutting it, or a secret could lose the context that identifies it.
    let lines: Vec<String> = match shown.text() {
        Some(lines) => lines.into_iter().map(|(_, line)| line).collect(),
        None => shown.properties().into_iter().map(|(_, line)| line).collect(),
    };
    let truncated = |line: &String| match line.char_indices().nth(EXCERPT_WIDTH_MAX) {
        Some((end, _)) => format!("{}...", &line[..end]),
        None => line.clone(),
    };
    ValueExcerpt::Lines(
        lines.iter().take(EXCERPT_LINES_MAX).map(truncated).collect(),
        lines.len().saturating_sub(EXCERPT_LINES_MAX),
    )
}

/// Reads the cluster's own znodes, leaving out those that may not be read: the tree is shown without them.
pub(super) async fn readable_cluster(session: &Session) -> Result<ClusterReading, ZkError> {
    match zk::read_cluster(session, Depth::Versions).await {
        Err(ZkError::Denied { .. }) => match zk::read_cluster(session, Depth::Permitted).await {
            Err(ZkError::Denied { .. }) => Ok(ClusterReading::never_synced()),
            read => read,
        },
        read => read,
    }
}

fn is_managed(state: &ClusterState, path: &ZnodePath) -> bool {
    let is_root = |name: &str| state.roots.contains(name) || state.orphans.contains(name);
    path.prefixes().any(is_root)
}

fn is_protected(state: &ClusterState, path: &ZnodePath) -> bool {
    let mut globs = state.protected.iter().filter_map(|glob| Glob::parse(glob).ok());
    globs.any(|glob| glob.matches(path))
}
