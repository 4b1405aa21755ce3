//! The ACLs that earlier plans have read, so that only those whose version has moved are read again.

use std::collections::HashMap;

use super::{LiveAcl, Target};
use crate::model::{DataVersion, ZnodePath};

/// Each ACL with the data version that treekeeper's state had when it was read.
#[derive(Clone, Debug, Default)]
pub struct AclMemory(HashMap<ZnodePath, (LiveAcl, Option<DataVersion>)>);

impl AclMemory {
    /// Returns the ACL of a target, if it need not be read.
    ///
    /// No watch reports ACL versions, so those of a cached tree may be old. Every sync that changes an ACL writes the
    /// state, and after that a remembered difference is not believed.
    pub fn recall(&self, target: &Target, state: Option<DataVersion>) -> Option<&LiveAcl> {
        let (known, read_at) = self.0.get(&target.path)?;
        let (czxid, version) = target.live?;
        let is_current = known.czxid == czxid && known.version >= version;
        (is_current && (*read_at == state || known.acl.is_same_as(&target.acl))).then_some(known)
    }

    /// Remembers an ACL that was just read.
    pub fn keep(&mut self, path: ZnodePath, acl: LiveAcl, state: Option<DataVersion>) {
        self.0.insert(path, (acl, state));
    }

    /// Forgets the znodes that are no longer among these targets, once they are many.
    pub fn tidy(&mut self, targets: &[Target]) {
        if self.0.len() > 2 * targets.len() {
            let is_target = |path: &ZnodePath| targets.binary_search_by(|it| it.path.cmp(path)).is_ok();
            self.0.retain(|path, _| is_target(path));
        }
    }
}
