//! Browses the live tree: reads one znode or a page of its children, or searches the managed znodes.

use std::collections::BTreeSet;

use treekeeper_core::report::znode::{ChildReport, Hit, LevelReport, SearchReport, ZnodeReport};
use treekeeper_model::backup::is_backup;
use treekeeper_model::cluster::{ClusterReading, ClusterState};
use treekeeper_model::protect::Glob;
use treekeeper_model::secrets::{MASK, Neighbors, SecretNames};
use treekeeper_model::{
    LiveNode, LiveTree, NodeData, Ownership, Revision, SecretPaths, Tree, ZnodePath, decode, printable,
};
use treekeeper_sync::operation::{Depth, Scope};
use treekeeper_sync::plan::display::property_text;
use treekeeper_sync::plan::json::write_data;
use treekeeper_sync::plan::text_view::{NumberedLine, numbered_lines};
use treekeeper_sync::plan::{DisplayOptions, Secrets};
use treekeeper_sync::solr::SolrCloud;

use crate::problem::Problem;
use crate::solr::read_collections;
use crate::zk::{self, ExpectedChildren, ReadMethod, Session, ZkError};

/// The longest JSON of a znode's properties that is shown in full.
const PROPERTIES_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of children on one page.
const CHILDREN_MAX: usize = 200;
/// The maximum number of search results.
const HITS_MAX: usize = 200;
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
    /// Its data as lines, if they are text and not a JSON object.
    pub text: Option<Vec<NumberedLine>>,
    /// Whether the znode is in a managed root or an orphan.
    pub is_managed: bool,
    /// Whether the znode is protected from deletion.
    pub is_protected: bool,
    /// The ownership rules of the deployed commit.
    pub ownership: Ownership,
}

/// Reads a znode. `secret_names` are masked in addition to the built-in names.
///
/// # Errors
/// Fails if the znode does not exist, and on NoAuth or a lost session.
pub async fn znode(
    session: &Session,
    path: &ZnodePath,
    secret_names: &SecretNames,
    ownership_at: impl FnOnce(&Revision) -> Option<Ownership>,
) -> Result<ZnodeDetails, Problem> {
    let found = zk::read_znode(session, path).await?;
    let cluster = readable_cluster(session).await?;
    let state = cluster.state.state();
    let decrypted = zk::decrypted(session).await?;
    // Decrypted data and the contents of backups are never shown.
    let shown = visible_data(path, &found.data, &decrypted);

    // Neighboring znodes can show that a value is secret.
    let scope = Scope::new(Vec::new(), Neighbors::paths(path));
    let empty = Tree::new(LiveNode::unread());
    let expected = ExpectedChildren::default();
    let beside = zk::observe_more(session, empty, &scope, ReadMethod::Batched, &expected).await?;
    let secrets = secrets_in(&beside, path, shown, secret_names);

    let mut properties = String::new();
    // Writing to a String cannot fail.
    let _ = write_data(&mut properties, path, shown, secrets);
    // Properties that are too large are replaced with the beginning of their JSON.
    let excerpt = (properties.len() > PROPERTIES_BYTES_MAX).then(|| {
        // The JSON is ASCII, so it can be cut at any byte.
        let excerpt = properties[..PROPERTIES_BYTES_MAX].to_owned();
        properties = "null".to_owned();
        excerpt
    });
    let lines = match excerpt {
        Some(_) => Vec::new(),
        None => property_lines(shown, secrets),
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
        text: text_lines(shown, secrets),
        ownership: cluster
            .deployed()
            .as_ref()
            .and_then(ownership_at)
            .unwrap_or_default(),
        is_managed: state.is_some_and(|state| is_managed(state, path)),
        is_protected: state.is_some_and(|state| is_protected(state, path)),
    })
}

/// Reads the children of a znode whose names come after `after`, up to a page of them.
///
/// # Errors
/// Fails if the znode does not exist, and on NoAuth or a lost session.
pub async fn level(session: &Session, path: &ZnodePath, after: &str) -> Result<LevelReport, Problem> {
    let found = zk::children_after(session, path, after, CHILDREN_MAX).await?;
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
pub async fn values(
    session: &Session,
    paths: &[ZnodePath],
    secret_names: &SecretNames,
) -> Result<Vec<ValueExcerpt>, Problem> {
    let mut excerpts = Vec::new();
    for chunk in paths.chunks(VALUES_READ_MAX) {
        let neighbors = chunk.iter().flat_map(Neighbors::paths);
        let tree = read_nodes(session, neighbors.chain(chunk.iter().cloned()).collect()).await?;
        // This list is read last, because a sync adds a znode to it before writing the data.
        let decrypted = zk::decrypted(session).await?;

        for path in chunk {
            excerpts.push(excerpt(&tree, path, &decrypted, secret_names));
        }
    }
    Ok(excerpts)
}

/// Reads each SolrCloud with its root: the cluster's root, or a managed root or its ancestor that has `configs`.
///
/// # Errors
/// Fails if the session is lost.
pub async fn collections(session: &Session) -> Result<Vec<(ZnodePath, SolrCloud)>, Problem> {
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
    let empty = Tree::new(LiveNode::unread());
    zk::observe_more(
        session,
        empty,
        &scope,
        ReadMethod::Batched,
        &ExpectedChildren::default(),
    )
    .await
}

/// Returns the data of a znode, unless they are a backup or were decrypted.
fn visible_data<'a>(path: &ZnodePath, data: &'a [u8], decrypted: &SecretPaths) -> &'a [u8] {
    if is_backup(path) {
        &[]
    } else if decrypted.has(path) {
        MASK.as_bytes()
    } else {
        data
    }
}

/// Returns the first lines of a znode's value for display, masked and cut to a maximum width.
fn excerpt(tree: &LiveTree, path: &ZnodePath, decrypted: &SecretPaths, names: &SecretNames) -> ValueExcerpt {
    let node = tree.find(path).map(|id| tree.content(id));
    let Some(node) = node.filter(|node| !node.is_unread()) else {
        return ValueExcerpt::Unreadable;
    };
    let data = visible_data(path, &node.data, decrypted);
    if data.len() > PROPERTIES_BYTES_MAX {
        return ValueExcerpt::Large(data.len());
    }

    // Mask the whole value before cutting it, or a secret could lose the context that identifies it.
    let secrets = secrets_in(tree, path, data, names);
    let lines: Vec<String> = match text_lines(data, secrets) {
        Some(lines) => lines.into_iter().map(|(_, line)| line).collect(),
        None => property_lines(data, secrets)
            .into_iter()
            .map(|(_, line)| line)
            .collect(),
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
async fn readable_cluster(session: &Session) -> Result<ClusterReading, ZkError> {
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

/// Returns the managed znodes whose path or properties contain `text`, ignoring case. Masked values are not searched,
/// because a hit would confirm a guess.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn search(
    session: &Session,
    text: &str,
    secret_names: &SecretNames,
) -> Result<SearchReport, Problem> {
    let cluster = readable_cluster(session).await?;
    let roots = cluster.state.state().map(|state| &*state.roots);
    let scope = Scope::of_roots(roots.into_iter().flatten().map(String::as_str));
    let empty = Tree::new(LiveNode::unread());
    let expected = ExpectedChildren::default();
    let tree = zk::observe_more(session, empty, &scope, ReadMethod::Batched, &expected).await?;

    let wanted = text.to_lowercase();
    let decrypted = zk::decrypted(session).await?;
    let has_it = |text: &str| text.to_lowercase().contains(&wanted);
    let found = |node: &LiveNode, path: ZnodePath| {
        let data = if decrypted.has(&path) { &[] } else { &node.data[..] };
        let lines = property_lines(data, secrets_in(&tree, &path, data, secret_names)).into_iter();
        let property = lines.map(|(_, line)| line).find(|line| has_it(line));
        (property.is_some() || has_it(path.as_str())).then(|| Hit {
            path: path.as_str().to_owned(),
            property,
        })
    };

    let nodes = tree.walk().filter(|id| !tree.content(*id).is_unread());
    let mut searched = 0;
    let hits = nodes.inspect(|_| searched += 1);
    let hits = hits.filter_map(|id| found(tree.content(id), tree.path(id)));
    let mut hits: Vec<Hit> = hits.take(HITS_MAX + 1).collect();
    let has_more = hits.len() > HITS_MAX;
    hits.truncate(HITS_MAX);
    Ok(SearchReport {
        text: printable(text).into_owned(),
        searched,
        hits,
        has_more,
    })
}

/// Returns how the data of a znode are masked, given a tree with its neighbors.
fn secrets_in<'a>(tree: &LiveTree, path: &ZnodePath, data: &[u8], names: &'a SecretNames) -> Secrets<'a> {
    let neighbors = Neighbors::of(path, |other| {
        tree.find(other).map(|id| &tree.content(id).data[..])
    });
    Secrets::Masked(names)
        .at(path, &[data])
        .beside(Some(&neighbors), &[data])
}

fn text_lines(data: &[u8], secrets: Secrets<'_>) -> Option<Vec<NumberedLine>> {
    let raw = Some(decode(data))
        .filter(|data| matches!(data, NodeData::Raw(_)))?
        .into_properties();
    let (key, value) = raw.entries().first()?;
    numbered_lines(key, value, secrets)
}

/// Returns the properties of a znode with their keys, as a plan shows them.
fn property_lines(data: &[u8], secrets: Secrets<'_>) -> Vec<(String, String)> {
    let options = DisplayOptions {
        secrets,
        value_width: None,
        ..DisplayOptions::default()
    };
    let properties = decode(data).into_properties();
    let lines = properties.iter().map(|(key, value)| {
        let text = property_text(key, value, &[properties.entries()], &options);
        (printable(&key.to_str_lossy()).into_owned(), text)
    });
    lines.collect()
}
