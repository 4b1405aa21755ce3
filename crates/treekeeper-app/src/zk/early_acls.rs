//! The ACLs of parents that are read together with another request, just before an operation creates a child.
//!
//! Each serves one creation and expires quickly, since new znodes must follow `acl harden` at once.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use treekeeper_sync::plan::acls::FoundAcl;

/// The age at which an ACL is read again: a few round trips, but not a wait for the lock or for a command.
const AGE_MAX: Duration = Duration::from_secs(2);

/// The unused ACLs by path, each with the time of its request.
#[derive(Default)]
pub(super) struct EarlyAcls(Mutex<BTreeMap<&'static str, (Instant, FoundAcl)>>);

impl EarlyAcls {
    /// Stores the ACL of a znode, with the time of its request.
    pub(super) fn insert(&self, path: &'static str, requested: Instant, acl: FoundAcl) {
        self.lock().insert(path, (requested, acl));
    }

    /// Takes the ACL of a znode, if it is recent.
    pub(super) fn take(&self, path: &str) -> Option<FoundAcl> {
        let (requested, acl) = self.lock().remove(path)?;
        (requested.elapsed() < AGE_MAX).then_some(acl)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<&'static str, (Instant, FoundAcl)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
