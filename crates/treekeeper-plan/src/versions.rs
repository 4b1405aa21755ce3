//! The identity of a plan for a form, which an operator sees and sends back.

use sha2::{Digest, Sha256};
use treekeeper_model::hex;

use super::{Change, Plan};

impl Plan {
    /// Returns a digest of the changed znodes and ACLs with their versions. It includes no data, which may be secret.
    pub fn versions_digest(&self) -> String {
        // A path cannot contain a null character.
        let mut digest = Sha256::new();
        for change in &self.changes {
            digest.update(format!("{}\0{}\0", change.action(), change.path().as_str()));
            if let Change::Set { version, czxid, .. } | Change::Delete { version, czxid, .. } = change {
                digest.update(format!("{} {}\0", version.0, czxid.0));
            }
        }
        for change in &self.acls.changes {
            digest.update(format!("acl\0{}\0{}\0", change.path.as_str(), change.old.version));
        }
        hex(&digest.finalize())
    }
}
