//! The ACLs that decide what a new znode inherits, and whether the ACL of a deleted znode must be remembered.

use std::collections::BTreeMap;

use smart_default::SmartDefault;
use treekeeper_model::ZnodePath;
use treekeeper_model::acl::Acl;
use treekeeper_model::deleted_acls::AclStore;
use treekeeper_plan::acls::FoundAcl;

/// The request for an [`AclLineage`].
#[derive(Clone, Debug)]
pub struct LineageQuery {
    /// The znodes whose current ACLs are needed.
    pub live: Vec<ZnodePath>,
    /// The znodes whose remembered ACLs are needed, with those of their ancestors; none if there is no store.
    pub remembered: Vec<ZnodePath>,
}

/// The current and the remembered ACLs around a plan's creates and deletes.
#[derive(Clone, Debug, SmartDefault)]
pub struct AclLineage {
    pub live: BTreeMap<ZnodePath, FoundAcl>,
    /// The error says why the index cannot be read.
    #[default(Ok(AclStore::default()))]
    pub store: Result<AclStore, String>,
}

impl AclLineage {
    /// Returns the current ACL of a znode, if it was read.
    pub fn acl_of(&self, path: &ZnodePath) -> Option<&Acl> {
        match self.live.get(path)? {
            FoundAcl::Present(live) => Some(&live.acl),
            FoundAcl::Hidden | FoundAcl::Absent => None,
        }
    }

    /// Returns whether every znode that was read grants all permissions to anyone.
    pub fn is_open(&self) -> bool {
        self.live.values().all(|found| match found {
            FoundAcl::Present(live) => live.acl.is_open(),
            FoundAcl::Hidden => false,
            FoundAcl::Absent => true,
        })
    }
}
