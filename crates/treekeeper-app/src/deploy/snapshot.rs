//! Takes, writes and reads snapshots: the live tree in a file with its secrets hashed, for plans without ZooKeeper.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::path::Path;

use treekeeper_config::file_error::FileError;
use treekeeper_config::private_file::{random_key, replace};
use treekeeper_config::text_file::{read_argument, too_large};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::{FileRemedy, Retry};
use treekeeper_model::{Problem, RESERVED_ROOTS, ZnodePath, printable, utc};
use treekeeper_plan::snapshot::Snapshot;
use treekeeper_secrets::{Redaction, SecretNames};
use treekeeper_session::{self as zk, Session, ZkError};
use treekeeper_sync::operation::{Depth, Scope, Timestamp, unusable};

use crate::inspect::trees::TreeReader;

/// A larger file is not the snapshot of a tree within the limits.
const BYTES_MAX: usize = 1 << 30;

/// The maximum number of attempts to read the tree. The read is repeated if a sync wrote during it.
const READS_MAX: usize = 5;

/// The author and time of a snapshot, and the property names to redact.
#[derive(Clone, Debug)]
pub struct SnapshotOptions<'a> {
    /// Such as `user@machine`.
    pub actor: &'a str,
    pub now: Timestamp,
    /// Property names that look secret, in addition to the built-in ones.
    pub secret_names: &'a SecretNames,
}

/// Takes a snapshot of the managed tree, and of the top-level znode of `besides`.
///
/// Reads the cluster before and after the tree: if a sync wrote in between, reads both again. `trees` only speeds that up.
///
/// # Errors
/// Fails if the cluster is in an unusable state, and on NoAuth or a lost session.
pub async fn take(
    session: &Session,
    besides: &ZnodePath,
    taker: &SnapshotOptions<'_>,
    trees: Option<&TreeReader>,
) -> Result<Snapshot, Problem> {
    for _ in 0..READS_MAX {
        let cluster = zk::read_cluster(session, Depth::Hosts).await?;
        if let Some(failure) = unusable(&cluster) {
            return Err(failure.into());
        }
        let roots = wanted_roots(&cluster, besides)?;
        // The snapshot has the subtrees of `held`, and only the names of the other top-level znodes.
        let (held, others): (BTreeSet<String>, BTreeSet<String>) = zk::top_level(session)
            .await?
            .into_iter()
            .filter(|name| !RESERVED_ROOTS.contains(&name.as_str()))
            .partition(|name| roots.contains(name));
        if let Some(absent) = besides.names().next().filter(|name| !held.contains(*name)) {
            return Err(ZkError::NoNode(format!("/{absent}")).into());
        }
        let subtrees = held.iter().map(|name| ZnodePath::root().join(name)).collect();
        let scope = Scope::new(subtrees, Vec::new());
        // Znodes that may not be read are included as unread, so that a plan against the snapshot has the same outcome
        // as one against the live tree.
        let desired = match trees {
            Some(trees) => trees.expected_tree(&cluster).await,
            None => None,
        };
        let live = zk::observe_expecting(session, &scope, desired.as_ref()).await?;
        let after = zk::read_cluster(session, Depth::Hosts).await?;
        if (&after.hosts_node, &after.state) == (&cluster.hosts_node, &cluster.state) {
            let taken = utc(taker.now);
            let redaction = Redaction::new(random_key(), taker.secret_names.names.clone());
            let by = taker.actor.to_owned();
            return Ok(Snapshot::new(taken, by, redaction, cluster, others, live));
        }
    }
    Err(
        Problem::error("concurrent syncs repeatedly changed the tree while it was being read")
            .with_code(Code::PLAN_STALE)
            .with_remedy(Retry::BetweenSyncs),
    )
}

/// Returns the top-level znodes that are or were managed, and the top-level znode of `besides`.
fn wanted_roots(cluster: &ClusterReading, besides: &ZnodePath) -> Result<BTreeSet<String>, Problem> {
    let mut roots: BTreeSet<String> = match cluster.state.state() {
        Some(state) => {
            let roots = state.roots.union(&state.orphans);
            // For a mount, the snapshot includes the entire top-level znode.
            roots
                .filter_map(|root| root.split('/').next())
                .map(str::to_owned)
                .collect()
        }
        None => BTreeSet::new(),
    };
    if let Some(top) = besides.names().next() {
        if RESERVED_ROOTS.contains(&top) {
            let top = printable(top);
            let problem = Problem::refused(format!("/{top} is reserved and is never part of a plan"));
            return Err(problem.with_code(Code::RESERVED));
        }
        roots.insert(top.to_owned());
    }
    Ok(roots)
}

/// Writes a snapshot to a file that only its owner can read, replacing it if it exists.
///
/// # Errors
/// Fails if the directory cannot be written to.
pub fn write(file: &Path, snapshot: &Snapshot) -> Result<(), Problem> {
    let text = snapshot.to_text();
    if text.len() > BYTES_MAX {
        return Err(FileError::writing(file, too_large(BYTES_MAX)).into());
    }
    replace(file, text.as_bytes()).map_err(|error| {
        Problem::from(FileError::writing(file, error))
            .with_code(Code::FILE_SYSTEM)
            .with_remedy(FileRemedy::SaveSnapshotElsewhere)
    })
}

/// Reads a snapshot; `-` is `standard_input`.
///
/// # Errors
/// Fails if the file cannot be read or is not a snapshot.
pub fn read(file: &Path, standard_input: impl Read) -> Result<Snapshot, Problem> {
    let unreadable = |error| {
        Problem::from(FileError::doing("read the snapshot", file, error))
            .with_code(Code::SNAPSHOT_FILE)
            .with_remedy(FileRemedy::TakeSnapshot)
    };
    let bytes = read_argument(file, standard_input, BYTES_MAX).map_err(unreadable)?;
    let bytes = treekeeper_model::text_file::clean(&bytes);
    Snapshot::parse(&bytes).map_err(|fault| unreadable(io::Error::new(io::ErrorKind::InvalidData, fault)))
}
