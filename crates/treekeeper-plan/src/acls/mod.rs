//! The ACLs of a plan: the znodes that rules match, the differences there, and the reasons to refuse them.
//!
//! docs/internals/protocol.md, "ACLs", has the order of the calls and why it is safe.

mod creation;
mod fault;
mod judge;
mod memory;
mod reach;

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

pub use creation::creates_solr_security;
pub use fault::AclFault;
pub use judge::{AclCheck, AclSelection, AclVerdict, Creation};
pub use memory::AclMemory;
pub use reach::{AclMatcher, Target};

use treekeeper_model::acl::Acl;
use treekeeper_model::{ZnodePath, Zxid};

use super::DriftFingerprint;

/// The ACL part of a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AclPlan {
    /// The ACLs of new znodes, where they are not left to `auth.acl`.
    pub created: BTreeMap<ZnodePath, Arc<Acl>>,
    /// The existing ACLs that the plan changes, by path.
    pub changes: Vec<AclChange>,
    /// The ACLs that differ from their rules but are only reported, by path.
    pub reported: Vec<AclChange>,
    /// The parents that a restore creates with access for treekeeper, and restricts once their children exist.
    pub closings: Vec<DeferredAcl>,
}

/// The saved ACL of a restored parent, which would not let us create its children.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeferredAcl {
    /// The parent's ACL until its children exist.
    pub interim: Acl,
    pub call: SetAcl,
}

/// An ACL that differs from the desired one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclChange {
    pub path: ZnodePath,
    pub old: LiveAcl,
    pub new: Arc<Acl>,
    /// The ACL that the znode has while its data are changed.
    pub interim: Option<Arc<Acl>>,
}

/// An ACL as it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveAcl {
    pub acl: Arc<Acl>,
    /// The ACL version; a znode that is created again starts at 0.
    pub version: i32,
    pub czxid: Zxid,
}

/// The result of reading one ACL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FoundAcl {
    Present(LiveAcl),
    /// We have neither READ nor ADMIN.
    Hidden,
    Absent,
}

/// One `setACL`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetAcl {
    pub path: ZnodePath,
    pub acl: Arc<Acl>,
    /// The ACL version that the znode must have.
    pub version: i32,
}

impl FoundAcl {
    /// Returns the ACL, if it could be read.
    pub fn into_acl(self) -> Option<Acl> {
        match self {
            FoundAcl::Present(live) => Some(Arc::unwrap_or_clone(live.acl)),
            FoundAcl::Hidden | FoundAcl::Absent => None,
        }
    }
}

impl AclPlan {
    /// Returns how many ACLs differ, whether they are changed or not.
    pub fn differing(&self) -> usize {
        self.changes.len() + self.reported.len()
    }

    /// Returns the change of a znode's ACL, if it is changed.
    pub fn change_at(&self, path: &ZnodePath) -> Option<&AclChange> {
        let place = self.changes.binary_search_by(|change| change.path.cmp(path));
        place.ok().map(|place| &self.changes[place])
    }

    /// Returns the calls to make before any data are written, and the calls to make after all data are written.
    pub fn calls(&self) -> [Vec<SetAcl>; 2] {
        let call = |change: &AclChange, acl: &Arc<Acl>, earlier: i32| SetAcl {
            path: change.path.clone(),
            acl: Arc::clone(acl),
            version: change.old.version.wrapping_add(earlier),
        };
        let before = self.changes.iter();
        let before = before.map(|it| call(it, it.interim.as_ref().unwrap_or(&it.new), 0));
        let after = self.changes.iter().filter(|it| it.interim.is_some());
        let closings = self.closings.iter().map(|it| it.call.clone());
        [
            before.collect(),
            after.map(|it| call(it, &it.new, 1)).chain(closings).collect(),
        ]
    }
}

impl AclChange {
    /// Returns the fingerprint of the drift that the change would revert.
    pub fn mark(&self) -> DriftFingerprint {
        let mut hasher = DefaultHasher::new();
        self.old.acl.labels().hash(&mut hasher);
        (self.path.clone(), hasher.finish())
    }
}
