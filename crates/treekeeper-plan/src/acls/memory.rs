//! A cache of the ACLs that earlier plans have read, so that only changed znodes are checked, and an ACL is read again
//! only if its version has changed.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use treekeeper_model::acl::Acl;
use treekeeper_model::cluster::StateReading;
use treekeeper_model::protect::Glob;
use treekeeper_model::{DataVersion, DesiredTree, LiveTree, ZnodePath};

use super::{AclMatcher, FoundAcl, LiveAcl, Target};

/// The number of ACLs outside the managed roots that the cache always has room for.
const OUTSIDE_MAX: usize = 100_000;

/// The ACLs that earlier plans have read, and the result of the last check.
#[derive(Clone, Debug, Default)]
pub struct AclMemory {
    /// Each ACL with the data version that treekeeper's state had when it was read.
    read: HashMap<ZnodePath, (LiveAcl, Option<DataVersion>)>,
    last: Option<LastAclCheck>,
    /// The data version of the state that was seen last, and the id of the operation that saw it.
    seen: (Option<DataVersion>, String),
}

/// The trees of the last check, whose ACLs matched their rules except at the `unsettled` znodes.
#[derive(Clone, Debug)]
struct LastAclCheck {
    desired: DesiredTree,
    live: LiveTree,
    /// The ACL of each rule.
    acls: Vec<Arc<Acl>>,
    scope: Vec<Glob>,
    hosts: ZnodePath,
    unsettled: BTreeSet<ZnodePath>,
}

impl AclMemory {
    /// Clears the cache if another syncer has written the state: it may have changed any ACL, and no watch reports
    /// that.
    ///
    /// `operation` is the id that the caller will write into the state, if it writes.
    pub fn follow(&mut self, state: &StateReading, operation: &str) {
        let (version, own) = &self.seen;
        let is_own = state.state().is_some_and(|state| state.sync_id == *own);
        if state.version() != *version && !is_own {
            *self = AclMemory::default();
        }
        self.seen = (state.version(), operation.to_owned());
    }

    /// Forgets ACLs that are about to be changed.
    pub fn forget<'p>(&mut self, paths: impl Iterator<Item = &'p ZnodePath>) {
        for path in paths {
            self.read.remove(path);
        }
    }

    /// Returns the znodes whose ACLs may differ from their rules; `None` if any may.
    pub fn unsettled(
        &self,
        reaching: AclMatcher<'_>,
        acls: &[Arc<Acl>],
        live: &LiveTree,
    ) -> Option<BTreeSet<ZnodePath>> {
        let last = self.last.as_ref()?;
        let desired = reaching.desired;
        let is_alike = last.acls == acls
            && last.scope == reaching.scope
            && last.hosts == *reaching.hosts
            && last.desired.acl_rules == desired.acl_rules
            && last.desired.ownership == desired.ownership
            && last.desired.roots == desired.roots;
        is_alike.then(|| {
            let defined = desired.tree.changed_since(&last.desired.tree).into_iter();
            let written = live.changed_since(&last.live).into_iter().map(|id| live.path(id));
            let changed = defined.map(|id| desired.tree.path(id)).chain(written);
            changed.chain(last.unsettled.iter().cloned()).collect()
        })
    }

    /// Records that all ACLs of these trees were checked, and which targets differ from their rules.
    pub fn checked<'t>(
        &mut self,
        reaching: AclMatcher<'_>,
        acls: Vec<Arc<Acl>>,
        live: &LiveTree,
        found: impl Iterator<Item = (&'t Target, &'t FoundAcl)>,
    ) {
        let is_settled = |it: &Target, found: &FoundAcl| matches!(found, FoundAcl::Present(live) if live.acl.satisfies(&it.acl));
        let unsettled = found.filter(|(target, found)| !is_settled(target, found));
        self.last = Some(LastAclCheck {
            desired: reaching.desired.clone(),
            live: live.clone(),
            acls,
            scope: reaching.scope.to_vec(),
            hosts: reaching.hosts.clone(),
            unsettled: unsettled.map(|(target, _)| target.path.clone()).collect(),
        });
        // Entries of deleted znodes are evicted once there are many.
        if self.read.len() > 2 * (live.len() + OUTSIDE_MAX) {
            self.read.retain(|path, _| live.find(path).is_some());
        }
    }

    /// Makes the next plan check these znodes too.
    pub fn unsettle(&mut self, paths: impl Iterator<Item = ZnodePath>) {
        if let Some(last) = &mut self.last {
            last.unsettled.extend(paths);
        }
    }

    /// Makes the next plan check every ACL.
    pub(crate) fn forget_trees(&mut self) {
        self.last = None;
    }

    /// Returns the cached ACL of a target, if it need not be read again.
    ///
    /// No watch reports ACL versions, so the versions in a cached tree may be stale. Every sync that changes an ACL
    /// writes the state, and after that a cached difference is not trusted.
    pub fn recall(&self, target: &Target, state: Option<DataVersion>) -> Option<&LiveAcl> {
        let (known, read_at) = self.read.get(&target.path)?;
        let (czxid, version) = target.live?;
        let is_current = known.czxid == czxid && known.version >= version;
        (is_current && (*read_at == state || known.acl.satisfies(&target.acl))).then_some(known)
    }

    /// Remembers an ACL that was just read.
    pub fn keep(&mut self, path: ZnodePath, acl: LiveAcl, state: Option<DataVersion>) {
        self.read.insert(path, (acl, state));
    }
}
