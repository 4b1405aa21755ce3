//! The ACLs of parents that are read together with another request, just before an operation creates a child.
//!
//! Each serves one creation and expires quickly, since new znodes must follow `acl harden` at once.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use treekeeper_model::ZnodePath;
use treekeeper_plan::acls::FoundAcl;

/// The age at which an ACL is read again: a few round trips, but not a wait for the lock or for a command.
const AGE_MAX: Duration = Duration::from_secs(2);

/// The unused ACLs.
#[derive(Default)]
pub(super) struct EarlyAcls {
    /// The ACLs of treekeeper's own directories, each with the time of its request.
    own: Mutex<BTreeMap<&'static str, (Instant, FoundAcl)>>,
    /// The ACLs that the last plan has read, with the time of their request.
    parents: Mutex<Option<(Instant, BTreeMap<ZnodePath, FoundAcl>)>>,
}

impl EarlyAcls {
    /// Stores the ACL of one of our znodes, with the time of its request.
    pub(super) fn insert(&self, path: &'static str, requested: Instant, acl: FoundAcl) {
        lock(&self.own).insert(path, (requested, acl));
    }

    /// Takes the ACL of one of our znodes, if it is recent.
    pub(super) fn take(&self, path: &str) -> Option<FoundAcl> {
        let (requested, acl) = lock(&self.own).remove(path)?;
        (requested.elapsed() < AGE_MAX).then_some(acl)
    }

    /// Stores the ACLs that a plan has read, in place of those of the plan before.
    pub(super) fn keep_parents(&self, requested: Instant, acls: BTreeMap<ZnodePath, FoundAcl>) {
        *lock(&self.parents) = Some((requested, acls));
    }

    /// Takes the ACL of a parent of the plan's new znodes, if it is recent.
    pub(super) fn take_parent(&self, path: &ZnodePath) -> Option<FoundAcl> {
        let mut parents = lock(&self.parents);
        parents.take_if(|(requested, _)| requested.elapsed() >= AGE_MAX);
        parents.as_mut()?.1.remove(path)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
