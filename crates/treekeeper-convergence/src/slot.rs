//! Slots: no more hosts deploy at once than there are slots.
//!
//! A deploy continues when its host's session ends, so a slot outlives the session too. The slot records how long the
//! deploy may take: after that it is free, regardless of the host's state.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use treekeeper_model::{DataVersion, LiveTree, ZnodePath};

/// The holder of a slot, as recorded in the slot's znode.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Holder {
    pub host: String,
    /// The machine and the run directory, which tell two agents of one name apart; a stored slot may lack it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub at: String,
    /// How long the deploy takes at most, from the last write of the node on.
    pub seconds: u64,
}

/// A slot that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    pub name: String,
    pub holder: Holder,
    /// When its node was last written, in milliseconds since 1970 by the server's clock.
    pub since_ms: i64,
    pub data_version: DataVersion,
}

impl Holder {
    /// Parses a slot's data; a damaged slot has no holder and counts as expired.
    pub fn new(data: &[u8]) -> Holder {
        serde_json::from_slice(data).unwrap_or_default()
    }

    /// Returns whether this host holds it: with `at`, only by the agent there, if the slot names one.
    pub fn is(&self, host: &str, at: Option<&str>) -> bool {
        self.host == host && at.is_none_or(|at| self.at.is_empty() || self.at == at)
    }

    /// Returns the node's bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("a holder is plain JSON"))
    }
}

impl Held {
    /// Returns the time until the slot expires; `None` if it has expired.
    pub fn left(&self, now_ms: i64) -> Option<Duration> {
        left(self.holder.seconds, self.since_ms, now_ms)
    }
}

/// Returns the remainder at `now_ms` of a period that began at `since_ms`, both by the server's clock; `None` if it is
/// over.
pub(crate) fn left(seconds: u64, since_ms: i64, now_ms: i64) -> Option<Duration> {
    let past = u64::try_from(now_ms.saturating_sub(since_ms)).unwrap_or(0);
    let left = Duration::from_secs(seconds).checked_sub(Duration::from_millis(past));
    left.filter(|left| !left.is_zero())
}

/// Returns the slots that were read.
pub(crate) fn held(live: &LiveTree, directory: &ZnodePath) -> Vec<Held> {
    let slots = live.find(directory);
    let slots = slots.into_iter().flat_map(|slots| live.children(slots));
    let held = |id| {
        let node = live.content(id);
        Held {
            name: live.name(id).to_owned(),
            holder: Holder::new(&node.data),
            since_ms: node.mtime_ms,
            data_version: node.version,
        }
    };
    slots.map(held).collect()
}

/// Returns the name of a slot that has no node, if there is one.
pub(crate) fn free(names: &[String], slots: usize) -> Option<String> {
    let mut all = (0..slots).map(|slot| slot.to_string());
    all.find(|slot| !names.contains(slot))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_expires_after_its_deploy_timeout() {
        let slot = |data: &str| Held {
            name: "0".to_owned(),
            holder: Holder::new(data.as_bytes()),
            since_ms: 10_000,
            data_version: DataVersion(0),
        };
        let held = slot(r#"{"host":"web-1","seconds":60}"#);
        assert_eq!(Holder::new(&held.holder.to_bytes()), held.holder);
        assert_eq!(held.left(30_000), Some(Duration::from_secs(40)));
        // Clocks of servers may differ a little.
        assert_eq!(held.left(9_000), Some(Duration::from_secs(60)));
        assert_eq!(held.left(70_000), None);
        assert_eq!(slot("garbage").left(10_000), None);
    }

    #[test]
    fn slot_without_a_znode_is_free() {
        let names = ["0", "2"].map(str::to_owned);
        assert_eq!(free(&names, 3), Some("1".to_owned()));
        assert_eq!([free(&names, 1), free(&[], 0)], [None, None]);
    }
}
