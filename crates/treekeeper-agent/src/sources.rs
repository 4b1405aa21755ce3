//! The subtrees that files are rendered from. They are read at one version and stored in the run directory, so that a
//! manual edit of a znode does not reach the files by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use treekeeper_app::settings::agent_file::FileSettings;
use treekeeper_config::private_file::replace;
use treekeeper_convergence::Failed;
use treekeeper_convergence::content::{Linked, Subtree, linked, property_links};
use treekeeper_convergence::host_node::is_asked_for;
use treekeeper_model::cluster::{ClusterState, STATE_PATH, StateReading};
use treekeeper_model::links::KnownZnodes;
use treekeeper_model::{DataVersion, LiveTree, SecretPaths, SharedBytes, ZnodePath, Zxid};
use treekeeper_session::{self as zk, ReadMethod, Session, ZkError};
use treekeeper_sync::exchange::Client;
use treekeeper_sync::operation::Scope;

const FILE: &str = "subtrees.json";

/// The subtrees as they were last read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sources {
    /// The generation of treekeeper's state, if the state exists and may be read.
    generation: Option<u64>,
    pub subtrees: BTreeMap<ZnodePath, Subtree>,
    /// The subtrees that are known to hold no decrypted data.
    #[serde(default)]
    plain: BTreeSet<ZnodePath>,
    /// The files that a deploy has given decrypted data; `None` if an earlier release has stored the subtrees.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_files: Option<BTreeSet<PathBuf>>,
    /// The subtrees with decrypted data as they would be without it, as far as that is known.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub blanked: BTreeMap<ZnodePath, Subtree>,
    /// Whether a rollback has chosen the tree.
    #[serde(skip)]
    pub is_rolled_back: bool,
}

/// A subtree that was read.
struct FoundSubtree {
    subtree: Subtree,
    /// Whether it may hold decrypted data.
    is_secret: bool,
    /// The subtree without its decrypted data, if it is known to have any.
    blanked: Option<Subtree>,
}

/// Why subtrees were not read.
pub(crate) enum SourcesError {
    /// A sync wrote during the read, so the tree may be a mix of two versions.
    Overtaken,
    Failed(Failed),
    Session(ZkError),
}

impl From<ZkError> for SourcesError {
    fn from(error: ZkError) -> SourcesError {
        match error {
            ZkError::Denied { .. } | ZkError::NoNode(_) | ZkError::Other { .. } => {
                SourcesError::Failed(Failed::new(error.to_string()))
            }
            error => SourcesError::Session(error),
        }
    }
}

impl Sources {
    /// Loads the sources from a run directory; empty if they cannot be read.
    pub fn kept(directory: &Path) -> Sources {
        let bytes = fs::read(directory.join(FILE)).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    /// Returns whether a subtree may hold decrypted data.
    pub(crate) fn holds_plaintext(&self, from: &ZnodePath) -> bool {
        !self.plain.contains(from)
    }

    /// Returns whether any subtree may hold decrypted data.
    pub(crate) fn is_secret(&self) -> bool {
        self.subtrees.keys().any(|from| self.holds_plaintext(from))
    }

    /// Returns whether a deploy has given a file decrypted data.
    pub(crate) fn is_secret_file(&self, file: &FileSettings) -> bool {
        match &self.secret_files {
            Some(paths) => paths.contains(&file.path),
            None => self.subtrees.contains_key(&file.from) && self.holds_plaintext(&file.from),
        }
    }

    /// Stores the sources, readable only by this user.
    ///
    /// # Errors
    /// A full disk.
    pub fn keep(&self, directory: &Path) -> Result<(), Failed> {
        let path = directory.join(FILE);
        if self.subtrees.is_empty() && !path.exists() {
            return Ok(());
        }
        let bytes = serde_json::to_vec(self).map_err(std::io::Error::from);
        let written = bytes.and_then(|bytes| replace(&path, &bytes));
        written.map_err(|error| Failed::new(format!("cannot write {FILE}: {error}")))
    }

    /// Returns the subtrees of `files` in the version that `/hosts` asked for at this data version. Stored subtrees are
    /// read again only if the generation has changed; `None` if nothing has changed.
    ///
    /// A sync writes `/hosts` before it changes the tree in more than one transaction, and the state with each one. So
    /// subtrees that were read while both were unchanged belong to one version.
    ///
    /// # Errors
    /// See [`SourcesError`].
    pub(crate) async fn refreshed(
        &self,
        session: &Session,
        hosts: &ZnodePath,
        at: DataVersion,
        files: &[FileSettings],
    ) -> Result<Option<Sources>, SourcesError> {
        let mut read = Sources::default();
        if files.is_empty() {
            // No files are configured, so any stored subtrees are dropped.
            return Ok((*self != read).then_some(read));
        }

        // The generation counts the syncs that wrote. It is `None` if the state is absent or unreadable.
        let state = state_data(session).await?;
        read.generation = generation(&state);
        let has_moved = read.generation.is_some() && read.generation != self.generation;
        let wanted: BTreeSet<&ZnodePath> = files.iter().map(|file| &file.from).collect();
        if !has_moved && wanted.iter().copied().eq(self.subtrees.keys()) {
            return Ok(None);
        }

        let state = StateReading::new(&state, DataVersion(0), Zxid(0));
        read.is_rolled_back = state.state().is_some_and(ClusterState::is_rolled_back);
        let secret_files = files.iter().filter(|file| self.is_secret_file(file));
        read.secret_files = Some(secret_files.map(|file| file.path.clone()).collect());

        // The state lists the znodes with decrypted data. Only a subtree without any is marked `plain`.
        let decrypted = zk::decrypted_below(session, "").await?;
        let mut failed = None;
        for file in files {
            if read.subtrees.contains_key(&file.from) {
                continue;
            }
            let found = match self.subtrees.get(&file.from) {
                Some(known) if !has_moved => Ok(FoundSubtree {
                    subtree: known.clone(),
                    is_secret: self.holds_plaintext(&file.from),
                    blanked: self.blanked.get(&file.from).cloned(),
                }),
                _ => subtree(session, &file.from, decrypted.as_ref()).await?,
            };
            match found {
                Ok(found) => {
                    read.subtrees.insert(file.from.clone(), found.subtree);
                    if !found.is_secret {
                        read.plain.insert(file.from.clone());
                    }
                    if let Some(blanked) = found.blanked {
                        read.blanked.insert(file.from.clone(), blanked);
                    }
                }
                Err(why) => failed = failed.or(Some(file.cannot_render(&why))),
            }
        }

        // This check precedes any failure, which a concurrent sync may have caused.
        if generation(&state_data(session).await?) != read.generation
            || !is_asked_for(session, hosts, at).await?
        {
            return Err(SourcesError::Overtaken);
        }

        read.generation = read.generation.or(self.generation);
        failed.map_or(Ok(Some(read)), |failed| Err(SourcesError::Failed(failed)))
    }
}

/// Returns the data of the state znode; empty if it is absent or may not be read.
async fn state_data(session: &Session) -> Result<Vec<u8>, ZkError> {
    let node = session.get_permitted(STATE_PATH).await?;
    Ok(node.map(|node| node.data.to_vec()).unwrap_or_default())
}

fn generation(state: &[u8]) -> Option<u64> {
    serde_json::from_slice::<serde_json::Value>(state).ok()?["generation"].as_u64()
}

/// Reads one subtree, or returns why it is unusable. `decrypted` is `None` if the state cannot be read.
async fn subtree(
    session: &Session,
    from: &ZnodePath,
    decrypted: Option<&SecretPaths>,
) -> Result<Result<FoundSubtree, String>, ZkError> {
    let scope = Scope::new(vec![from.clone()], Vec::new());
    let tree = zk::observe(session, &scope, ReadMethod::Batched).await?;
    let links = property_links(&tree, from);
    let mut has_secret_link = false;
    let follow = |known: &KnownZnodes| {
        has_secret_link |= decrypted.is_some_and(|it| known.has_any_of(it));
        linked(&links, known)
    };
    let linked = zk::read_links(session, follow).await?;
    let has_plaintext = has_secret_link || decrypted.is_some_and(|it| it.has_any_within(from));
    let linked = match linked {
        Ok(linked) => linked,
        Err(_) if has_plaintext => {
            return Ok(Err(format!(
                "a property link at or below {from} cannot be followed"
            )));
        }
        Err(error) => return Ok(Err(error.to_string())),
    };
    let subtree = match Subtree::of(&tree, from, &linked) {
        Ok(subtree) => subtree,
        Err(error) => return Ok(Err(error.to_string())),
    };

    let mut blanked = None;
    if has_plaintext && let Some(decrypted) = decrypted {
        let plain_links = if has_secret_link { Linked::new() } else { linked };
        blanked = Subtree::of(&without_data(tree, decrypted), from, &plain_links).ok();
    }
    Ok(Ok(FoundSubtree {
        subtree,
        is_secret: has_plaintext || decrypted.is_none(),
        blanked,
    }))
}

/// Returns a tree in which these znodes are empty.
fn without_data(mut tree: LiveTree, paths: &SecretPaths) -> LiveTree {
    let secret = Vec::from_iter(tree.walk().filter(|id| paths.has(&tree.path(*id))));
    for id in secret {
        tree.content_mut(id).data = SharedBytes::default();
    }
    tree
}
