//! The subtrees that files are rendered from. They are read at one version and stored in the run directory, so that a
//! manual edit of a znode does not reach the files by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use treekeeper_app::files::private_file::replace;
use treekeeper_app::settings::agent_file::FileSettings;
use treekeeper_app::zk::{self, ReadMethod, Session, ZkError};
use treekeeper_model::cluster::STATE_PATH;
use treekeeper_model::links::KnownZnodes;
use treekeeper_model::{DataVersion, SecretPaths, ZnodePath};
use treekeeper_sync::convergence::Failed;
use treekeeper_sync::convergence::content::{Subtree, linked, property_links};
use treekeeper_sync::exchange::{Client, is_asked_for};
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
}

/// Why subtrees were not read.
pub enum SourcesError {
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
    pub fn holds_plaintext(&self, from: &ZnodePath) -> bool {
        !self.plain.contains(from)
    }

    /// Returns whether any subtree may hold decrypted data.
    pub fn is_secret(&self) -> bool {
        self.subtrees.keys().any(|from| self.holds_plaintext(from))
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
    pub async fn refreshed(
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
        read.generation = generation(session).await?;
        let has_moved = read.generation.is_some() && read.generation != self.generation;
        let wanted: BTreeSet<&ZnodePath> = files.iter().map(|file| &file.from).collect();
        if !has_moved && wanted.iter().copied().eq(self.subtrees.keys()) {
            return Ok(None);
        }

        // The state lists the znodes with decrypted data. Only a subtree without any is marked `plain`.
        let decrypted = zk::decrypted_below(session, "").await?;
        let mut failed = None;
        for file in files {
            if read.subtrees.contains_key(&file.from) {
                continue;
            }
            let found = match self.subtrees.get(&file.from) {
                Some(known) if !has_moved => Ok((known.clone(), self.holds_plaintext(&file.from))),
                _ => subtree(session, &file.from, decrypted.as_ref()).await?,
            };
            match found {
                Ok((found, is_secret)) => {
                    read.subtrees.insert(file.from.clone(), found);
                    if !is_secret {
                        read.plain.insert(file.from.clone());
                    }
                }
                Err(why) => failed = failed.or(Some(file.cannot_render(&why))),
            }
        }

        // This check precedes any failure, which a concurrent sync may have caused.
        if generation(session).await? != read.generation || !is_asked_for(session, hosts, at).await? {
            return Err(SourcesError::Overtaken);
        }

        read.generation = read.generation.or(self.generation);
        failed.map_or(Ok(Some(read)), |failed| Err(SourcesError::Failed(failed)))
    }
}

async fn generation(session: &Session) -> Result<Option<u64>, ZkError> {
    let node = session.get_permitted(STATE_PATH).await?;
    let state = node.and_then(|node| serde_json::from_slice::<serde_json::Value>(&node.data).ok());
    Ok(state.and_then(|state| state["generation"].as_u64()))
}

/// Reads one subtree and returns it with whether it may hold decrypted data, or returns why it is unusable. `decrypted`
/// is `None` if the state cannot be read.
async fn subtree(
    session: &Session,
    from: &ZnodePath,
    decrypted: Option<&SecretPaths>,
) -> Result<Result<(Subtree, bool), String>, ZkError> {
    let scope = Scope::new(vec![from.clone()], Vec::new());
    let tree = zk::observe(session, &scope, ReadMethod::Batched).await?;
    let links = property_links(&tree, from);
    let mut has_plaintext = decrypted.is_some_and(|it| it.has_any_within(from));
    let follow = |known: &KnownZnodes| {
        has_plaintext |= decrypted.is_some_and(|it| known.has_any_of(it));
        linked(&links, known)
    };
    let linked = match zk::read_links(session, follow).await? {
        Ok(linked) => linked,
        Err(_) if has_plaintext => {
            return Ok(Err(format!(
                "a property link at or below {from} cannot be followed"
            )));
        }
        Err(error) => return Ok(Err(error.to_string())),
    };
    let subtree = Subtree::of(&tree, from, &linked).map_err(|error| error.to_string());
    Ok(subtree.map(|subtree| (subtree, has_plaintext || decrypted.is_none())))
}
