//! The ACLs that arrive while a tree is read. `getACL` also returns the stat, so it can ask for a znode's size.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use treekeeper_model::acl::Acl;
use treekeeper_model::{LiveTree, ZnodePath, Zxid};
use treekeeper_plan::acls::LiveAcl;
use treekeeper_zookeeper::{self as wire, Stat};

use super::acl::acl_of_entries;

/// The ACLs of some znodes of a tree.
#[derive(Default)]
pub struct SeenAcls(Mutex<Seen>);

#[derive(Default)]
struct Seen {
    by_path: HashMap<String, LiveAcl>,
    /// Equal ACLs share their memory.
    distinct: BTreeSet<Arc<Acl>>,
}

impl SeenAcls {
    pub(super) fn insert(&self, path: &str, entries: Vec<wire::Acl>, stat: &Stat) {
        let acl = acl_of_entries(entries);
        let mut seen = self.lock();
        let acl = seen.distinct.get(&acl).cloned().unwrap_or_else(|| Arc::new(acl));
        seen.distinct.insert(Arc::clone(&acl));
        let live = LiveAcl {
            acl,
            version: stat.aversion,
            czxid: Zxid(stat.czxid),
        };
        seen.by_path.insert(path.to_owned(), live);
    }

    /// Returns a znode's ACL, unless it changed before `tree` got the znode's data.
    pub(super) fn current(&self, tree: &LiveTree, path: &ZnodePath) -> Option<LiveAcl> {
        let acl = self.lock().by_path.get(path.as_str())?.clone();
        let node = tree.content(tree.find(path)?);
        let is_current = !node.is_unread() && (node.czxid, node.acl_version) == (acl.czxid, acl.version);
        is_current.then_some(acl)
    }

    fn lock(&self) -> MutexGuard<'_, Seen> {
        // No thread panics while holding the lock.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
