//! The backup types that the shell and the reports use: the settings, the store's contents, and the result.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use smart_default::SmartDefault;
use treekeeper_model::acl::Acl;
use treekeeper_model::backup::{BACKUP_BYTES_MAX, BACKUPS_PATH, PartName, pending_number};
use treekeeper_model::{NAMED_REVIEW_MAX, Zxid, listed, printable};

/// The backup settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, SmartDefault)]
pub struct BackupRules {
    /// The size of the store; 0 turns backups off.
    #[default(BACKUP_BYTES_MAX)]
    pub bytes_max: usize,
}

/// The contents of the backup store, and the ACLs of the znodes to back up.
#[derive(Clone, Debug, Default)]
pub struct Store {
    /// The ACL and the czxid of each requested znode; `None` if the znode is gone.
    pub acls: Vec<Option<(Acl, Zxid)>>,
    /// `None` if there is no store yet.
    pub parts: Option<BTreeSet<PartName>>,
    /// The backups that are marked as pending.
    pub pending: BTreeSet<u64>,
    /// Whether `/treekeeper` exists.
    pub has_own_root: bool,
}

impl Store {
    /// Returns a store with these children, or none at all.
    pub fn of_names(names: Option<&[String]>) -> Store {
        let all = || names.into_iter().flatten();
        Store {
            parts: names.map(|_| all().filter_map(|name| PartName::parse(name)).collect()),
            pending: all().filter_map(|name| pending_number(name)).collect(),
            ..Store::default()
        }
    }
}

/// Why znodes are overwritten without a backup.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, JsonSchema)]
#[schemars(with = "String")]
pub enum Unsaved {
    #[error("backups are disabled ([backup] bytes_max = 0)")]
    Off,
    #[error("the backup was declined")]
    Declined,
    #[error("the backup exceeds the limit of {0} bytes ([backup] bytes_max)")]
    TooLarge(usize),
    #[error("the backup would evict backup {0}, which is being restored")]
    WouldEvict(u64),
    #[error("the backup cannot be written to {BACKUPS_PATH}: {}", printable(.0))]
    Unwritable(String),
}

impl Unsaved {
    /// Returns whether a backup was wanted.
    pub fn is_failure(&self) -> bool {
        !matches!(self, Unsaved::Off | Unsaved::Declined)
    }
}

impl Serialize for Unsaved {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The backup of the znodes that an operation overwrites and that cannot be recovered from git.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Backup {
    /// The backup's number in the history, once it is written.
    pub number: Option<u64>,
    /// The number of znodes that the backup holds, or would hold.
    pub znodes: usize,
    /// The number of znodes that are overwritten without a backup.
    pub not_saved: usize,
    /// The znodes of the last plan for which a wanted backup could not be made.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_saved_paths: Vec<String>,
    pub reason: Option<Unsaved>,
    /// The older backups that were deleted to make room for it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub evicted: Vec<u64>,
}

impl Backup {
    /// Returns the warning about znodes that are not saved.
    pub fn warning(&self) -> Option<String> {
        let count = self.not_saved;
        let reason = self.reason.as_ref()?;
        let plural = if count == 1 { "" } else { "s" };
        let named = match &self.not_saved_paths[..] {
            [] => String::new(),
            paths => format!(" ({})", printable(&listed(paths, NAMED_REVIEW_MAX))),
        };
        Some(format!(
            "no backup of {count} overwritten znode{plural}{named}: {reason}"
        ))
    }
}
