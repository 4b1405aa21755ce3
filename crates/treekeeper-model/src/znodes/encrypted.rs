//! Znodes whose data come from encrypted files, both in the desired tree and as recorded in the cluster's state.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{SharedBytes, ZnodePath};

/// The suffix of an entry that stands for a whole subtree.
const SUBTREE: &str = "/**";
/// The maximum size of the list in the state, which is written with every batch.
const RECORD_BYTES_MAX: usize = 16 << 10;

/// The encrypted source of a desired znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encrypted {
    pub file: String,
    /// The name of its `[decrypt.NAME]` section.
    pub with: String,
    /// The znode's data with each plaintext replaced by a digest of its ciphertext. Only this form may be hashed or
    /// stored.
    pub sealed: SharedBytes,
    pub plaintext: Plaintext,
}

/// Whether the desired tree has the plaintext.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Plaintext {
    Present {
        allows_world_readable: bool,
    },
    /// The znode has its sealed data; the reason is safe to print.
    Missing(String),
    /// Like `Missing`, for a `leaves` mount: even its znodes are unknown.
    MissingBelow(String),
}

impl Plaintext {
    /// Returns why the plaintext is missing, if it is.
    pub fn fault(&self) -> Option<&str> {
        match self {
            Plaintext::Present { .. } => None,
            Plaintext::Missing(why) | Plaintext::MissingBelow(why) => Some(why),
        }
    }
}

impl Encrypted {
    /// Returns the glob of the affected znodes, given the `path` of this entry.
    pub fn glob(&self, path: &ZnodePath) -> String {
        match self.plaintext {
            Plaintext::MissingBelow(_) => format!("{}{SUBTREE}", path.as_str()),
            _ => path.as_str().to_owned(),
        }
    }
}

/// The znodes that hold decrypted data, or ever did: paths, and subtrees written as `PATH/**`.
///
/// Entries are never removed, because drift, orphans and restored backups can still hold old secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct SecretPaths(BTreeSet<String>);

impl SecretPaths {
    /// Returns the set of all znodes, which stands in for a list that cannot be read.
    pub fn everything() -> SecretPaths {
        SecretPaths(BTreeSet::from([SUBTREE.to_owned()]))
    }

    /// Returns whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the data of a znode must not be shown.
    pub fn has(&self, path: &ZnodePath) -> bool {
        let covers = |above: &str| self.0.contains(&format!("/{above}{SUBTREE}"));
        !self.is_empty()
            && (self.0.contains(path.as_str()) || self.0.contains(SUBTREE) || path.prefixes().any(covers))
    }

    /// Returns whether the data of a znode at or below `top` must not be shown.
    pub fn has_any_within(&self, top: &ZnodePath) -> bool {
        self.has(top)
            || self
                .0
                .iter()
                .any(|it| top.is_root() || it.starts_with(&format!("{}/", top.as_str())))
    }

    /// Adds the encrypted znodes of a tree.
    pub fn add<'a>(&mut self, encrypted: impl IntoIterator<Item = (&'a ZnodePath, &'a Encrypted)>) {
        for (path, it) in encrypted {
            if !self.has(path) || matches!(it.plaintext, Plaintext::MissingBelow(_)) {
                self.0.insert(it.glob(path));
            }
        }
    }

    /// Adds a znode and everything below it.
    pub fn add_subtree(&mut self, top: &ZnodePath) {
        self.0.insert(format!("{}{SUBTREE}", top.as_str()));
    }

    /// Replaces the deepest entries by the subtrees of their parents until the list fits into the state.
    pub fn compact(&mut self) {
        let depth = |entry: &str| entry.trim_end_matches(SUBTREE).matches('/').count();
        while self.0.iter().map(String::len).sum::<usize>() > RECORD_BYTES_MAX {
            let deepest = self.0.iter().map(|entry| depth(entry)).max();
            let wider = |entry: &String| match entry.trim_end_matches(SUBTREE).rsplit_once('/') {
                Some((parent, _)) if Some(depth(entry)) == deepest => format!("{parent}{SUBTREE}"),
                Some(_) => entry.clone(),
                None => SUBTREE.to_owned(),
            };
            self.0 = self.0.iter().map(wider).collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compacted_secret_paths_still_cover_every_path() {
        let keys = (0..5_000).map(|key| format!("/config/app/secret-{key}"));
        let all: BTreeSet<String> = keys.chain(["/security.json".to_owned()]).collect();
        let mut paths = SecretPaths(all.clone());
        paths.compact();
        assert_eq!(Vec::from_iter(&paths.0), ["/config/app/**", "/security.json"]);
        assert!(all.iter().all(|path| paths.has(&ZnodePath::parse(path).unwrap())));
        assert!(!paths.has(&ZnodePath::fixed("/config/application")));
    }
}
