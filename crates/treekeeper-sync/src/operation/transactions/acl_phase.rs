//! The order of a plan's `setACL` calls among its transactions (docs/internals/protocol.md, "ACLs").
//!
//! A call cannot be part of a transaction, so nothing fences it. Calls are sent in groups instead, each only once a
//! fenced transaction of its own is confirmed: at most one group can land after the lock is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use treekeeper_model::ZnodePath;
use treekeeper_model::acl::Acl;
use treekeeper_model::cluster::OWN_PATH;
use treekeeper_plan::Plan;
use treekeeper_plan::acls::SetAcl;

use crate::operation::Op;

/// The maximum number of calls in one group.
pub(crate) const ACL_GROUP_MAX: usize = 256;
/// The maximum number of ACLs that the marker transaction tests on the server.
const PROBES_MAX: usize = 32;
const PROBE_PREFIX: &str = "acl-check-";

/// The transactions between the marker and the final transaction.
pub(crate) struct Steps {
    /// The changes of each transaction; empty if it only precedes a group of calls.
    pub changes: Vec<Range<usize>>,
    /// The group of calls that follows a transaction, by the transaction's index.
    pub calls: BTreeMap<usize, Vec<SetAcl>>,
}

impl Steps {
    /// Returns the batches of a plan between its two rounds of calls; the first step has the index `first`.
    pub fn of(plan: &Plan, mut batches: Vec<Range<usize>>, first: usize) -> Steps {
        let mut changes = Vec::new();
        let mut calls = BTreeMap::new();
        for round in plan.acls.calls() {
            for group in round.chunks(ACL_GROUP_MAX) {
                calls.insert(first + changes.len(), group.to_vec());
                changes.push(0..0);
            }
            changes.append(&mut batches);
        }
        Steps { changes, calls }
    }
}

/// Returns a probe znode for each distinct ACL that the plan sets.
pub(crate) fn probes(plan: &Plan) -> impl Iterator<Item = (ZnodePath, Acl)> {
    let acls: BTreeSet<&Acl> = plan.acls.changes.iter().map(|it| &*it.new).collect();
    let probe = |(place, acl): (usize, &Acl)| {
        (
            ZnodePath::fixed(OWN_PATH).join(&format!("{PROBE_PREFIX}{place}")),
            acl.clone(),
        )
    };
    acls.into_iter().take(PROBES_MAX).enumerate().map(probe)
}

/// Returns writes that leave nothing behind, and make the marker fail if the server rejects an ACL: a call would fail
/// only once the cluster is marked.
pub(crate) fn probe_ops(plan: &Plan) -> impl Iterator<Item = Op> {
    probes(plan).flat_map(|(path, _)| [Op::Create(path.clone(), Vec::new()), Op::delete_any(path)])
}

/// Returns whether a znode is one of [`probes`].
pub(crate) fn is_probe(path: &ZnodePath) -> bool {
    path.is_reserved() && path.name().starts_with(PROBE_PREFIX)
}
