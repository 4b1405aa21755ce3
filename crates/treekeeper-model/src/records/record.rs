//! The declarations of the small records that are updated outside a sync's transactions.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::cluster::{HEALS_PATH, LEDGER_PATH, ROLLOUT_PATH};
use crate::Observed;

/// The size that a record may reach, so that a default server accepts it with its path and ACL.
const BYTES_MAX: usize = 1_000_000;

/// The place and the limits of a record.
#[derive(Clone, Copy, Debug)]
pub struct Declaration {
    pub path: &'static str,
    /// The size at which the record is full.
    pub bytes_max: usize,
    /// Whether a write may replace damaged data.
    pub is_replaceable: bool,
    /// Whether a daemon reads the cluster again when the record changes.
    pub wakes_daemon: bool,
    /// The way to recover from damage, and what that loses.
    pub recovery: &'static str,
}

/// A record has no room for a change.
#[derive(Debug, thiserror::Error)]
#[error("{path} is full: it holds at most {bytes_max} bytes")]
pub struct Full {
    path: &'static str,
    bytes_max: usize,
}

/// The size of a full ledger, which leaves room for the verdicts: those are never refused.
const LEDGER_BYTES_MAX: usize = 256 << 10;

/// The verdicts, approvals and rejections.
pub const LEDGER: Declaration = Declaration {
    bytes_max: LEDGER_BYTES_MAX,
    ..declare(
        LEDGER_PATH,
        "delete /treekeeper/promotion; the cluster then loses its verdicts and approvals",
    )
};
/// The pauses, and the stops for other clusters.
pub const PAUSES: Declaration = declare(
    "/treekeeper/pauses",
    "commit any hotfix, then delete /treekeeper/pauses; the cluster loses all pauses and the stops that it \
     stores for unreachable clusters",
);
/// The safeguards and the repository.
pub const SAFEGUARDS: Declaration = declare(
    "/treekeeper/safeguards",
    "delete /treekeeper/safeguards; the daemon or the next sync then records its own safeguards",
);
/// The last restore of ZooKeeper.
pub const REWIND: Declaration = Declaration {
    wakes_daemon: false,
    ..declare(
        "/treekeeper/rewind",
        "delete /treekeeper/rewind; a daemon may then pause syncs, as it does after a restore",
    )
};
/// The failed reloads and commands. A refusal must be recorded before its rollback can start, whatever the log holds.
pub const FAILURES: Declaration = Declaration {
    is_replaceable: true,
    ..declare(
        "/treekeeper/follow-up-failures",
        "delete /treekeeper/follow-up-failures; the cluster then loses its record of failed reloads",
    )
};
/// The replicas that a reload has skipped.
pub const SKIPPED: Declaration = declare(
    "/treekeeper/follow-up-skipped",
    "delete /treekeeper/follow-up-skipped, then reload the collections once all replicas are active",
);
/// The owed reindexes.
pub const REINDEXES: Declaration = declare(
    "/treekeeper/follow-up-reindex",
    "delete /treekeeper/follow-up-reindex; the cluster then loses its record of owed reindexes",
);

/// The advised reindexes.
pub const ADVICE: Declaration = Declaration {
    is_replaceable: true,
    ..declare(
        "/treekeeper/follow-up-advice",
        "delete /treekeeper/follow-up-advice; the cluster then loses its list of advised reindexes",
    )
};
/// The undelivered notifications.
pub const OUTBOX: Declaration = Declaration {
    is_replaceable: true,
    wakes_daemon: false,
    ..declare(
        "/treekeeper/outbox",
        "delete /treekeeper/outbox; ongoing states are then notified again",
    )
};
const HEALS: Declaration = Declaration {
    wakes_daemon: false,
    ..declare(
        HEALS_PATH,
        "delete /treekeeper/heals; self-healing then loses its record of contested znodes",
    )
};
const ROLLOUT: Declaration = Declaration {
    wakes_daemon: false,
    ..declare(
        ROLLOUT_PATH,
        "delete /treekeeper/rollout; hosts then deploy the cluster version without waiting for canaries",
    )
};

const fn declare(path: &'static str, recovery: &'static str) -> Declaration {
    Declaration {
        path,
        bytes_max: BYTES_MAX,
        is_replaceable: false,
        wakes_daemon: true,
        recovery,
    }
}

/// Returns the declaration of the record at a path.
pub fn declared_at(path: &str) -> Option<Declaration> {
    let all = [
        LEDGER, PAUSES, SAFEGUARDS, REWIND, FAILURES, SKIPPED, REINDEXES, ADVICE, OUTBOX, HEALS, ROLLOUT,
    ];
    all.into_iter().find(|declared| declared.path == path)
}

/// The content of a declared record.
pub trait Record: Serialize + DeserializeOwned + Clone + PartialEq {
    /// The record's place and limits.
    const DECLARED: Declaration;

    /// Makes room in a full record, without dropping anything that protects.
    fn drop_details(&mut self) {}

    /// Returns whether a full record refuses the change from `old`. A stop, a rollback or a verdict never asks for more.
    fn asks_for_more(&self, old: &Self) -> bool {
        self.to_bytes().len() > old.to_bytes().len()
    }

    /// Returns the data to store.
    fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("a record is plain JSON"))
    }

    /// Parses stored data.
    fn observed(data: &[u8]) -> Observed<Self> {
        Observed::parse(Self::DECLARED.path, data)
    }

    /// Returns the data that replace `old`.
    ///
    /// # Errors
    /// Fails if the record is full, and the change asks for more.
    fn fitted(mut self, old: Option<&Self>) -> Result<Vec<u8>, Full> {
        let Declaration { path, bytes_max, .. } = Self::DECLARED;
        let whole = self.to_bytes();
        if whole.len() <= bytes_max {
            return Ok(whole);
        }

        self.drop_details();
        let brief = self.to_bytes();
        if brief.len() > bytes_max && old.is_none_or(|old| self.asks_for_more(old)) {
            return Err(Full { path, bytes_max });
        }
        Ok(brief)
    }
}
