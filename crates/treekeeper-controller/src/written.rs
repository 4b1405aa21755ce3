//! The znodes that a deployment wrote, which the health watch compares with the live tree.

use std::collections::BTreeMap;

use treekeeper_model::{
    DesiredTree, KeyMerge, Revision, SecretPaths, SharedBytes, ZnodePath, Zxid, json_object,
};
use treekeeper_plan::{Change, Plan, between};

use super::connection::ClusterClient;

/// The most znodes that are read individually.
const READS_MAX: usize = 100;

/// The znodes that the deployment of a commit wrote.
#[derive(Debug)]
pub struct Written {
    pub commit: Revision,
    /// Whether any of the znodes holds decrypted data.
    pub has_decrypted: bool,
    /// The paths, with their data if there are few. A deleted znode has no data.
    paths: BTreeMap<ZnodePath, Option<Vec<u8>>>,
    /// The earlier data of the znodes that are merged by key, in which only the changed keys count.
    shared: BTreeMap<ZnodePath, SharedBytes>,
}

impl Written {
    /// Returns the znodes in which a commit's tree differs from `before`, or all of its znodes if there is no earlier
    /// tree.
    pub fn between(commit: Revision, before: Option<DesiredTree>, after: &DesiredTree) -> Written {
        let plan = between(before, after, SecretPaths::default());
        let are_few = plan.changes.len() <= READS_MAX;
        let data = |change: &Change| {
            if are_few {
                change.data().map(<[u8]>::to_vec)
            } else {
                None
            }
        };
        let written = |change: &Change| (change.path().clone(), data(change));
        let paths = plan.changes.iter().map(written).collect();
        let has_decrypted = plan
            .changes
            .iter()
            .any(|it| after.encrypted.contains_key(it.path()));
        let shared = plan.changes.iter().filter_map(|change| match change {
            Change::Set { path, data, old, .. } if after.merges_by_key(path, [data, old]) => {
                Some((path.clone(), old.clone()))
            }
            _ => None,
        });
        Written {
            commit,
            shared: shared.collect(),
            has_decrypted,
            paths,
        }
    }

    /// Returns the smallest subtree that contains all written znodes; `None` if there are none.
    pub(super) fn subtree(&self) -> Option<ZnodePath> {
        let mut common = self.paths.keys().next()?.clone();
        while !self.paths.keys().all(|path| path.is_within(&common)) {
            common = common.parent()?;
        }
        Some(common)
    }

    /// Returns whether the znodes are few and still hold exactly the written bytes, which avoids reading their whole
    /// subtree.
    pub(super) async fn are_untouched(&self, session: &impl ClusterClient) -> bool {
        if self.paths.len() > READS_MAX {
            return false;
        }
        for (path, data) in &self.paths {
            let live = session.get(path.as_str()).await;
            if !live.is_ok_and(|live| live.as_ref().map(|it| &it.data[..]) == data.as_deref()) {
                return false;
            }
        }
        true
    }

    /// Returns whether a drifted znode still has the keys that were written; `None` unless it is merged by key.
    fn has_written_keys(&self, drift: &Change) -> Option<bool> {
        let Change::Set { path, data, old, .. } = drift else {
            return None;
        };
        let merge = KeyMerge {
            earlier: vec![json_object(self.shared.get(path)?)?],
            between: Vec::new(),
            new: json_object(data)?,
            live: json_object(old)?,
            is_rollback: false,
        };
        Some(merge.merged().0 == merge.live)
    }

    /// Returns the written znodes that a plan of the same commit would change. `first_sync` is the transaction that
    /// ended the first of the syncs, if it is known.
    pub(super) fn differing(&self, drift: &Plan, first_sync: Option<Zxid>) -> Vec<String> {
        // A sync leaves a deletion out to keep another client's child. Such a znode is older than the sync.
        let was_kept = |change: &Change| match change {
            Change::Delete { czxid, .. } => first_sync.is_some_and(|sync| *czxid < sync),
            Change::Create { .. } | Change::Set { .. } => false,
        };
        let paths = drift
            .changes
            .iter()
            .filter(|change| self.has_written_keys(change) != Some(true) && !was_kept(change))
            .map(Change::path)
            .filter(|path| self.paths.contains_key(path));
        paths.map(|path| path.as_str().to_owned()).collect()
    }
}
