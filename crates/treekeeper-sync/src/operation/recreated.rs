//! Detection of znodes that were deleted and recreated while a `before_sync` command ran.
//!
//! A transaction can only expect a data version, which starts at 0 again.

use super::{Operation, OperationStep, Request};
use crate::model::{ZnodePath, Zxid};
use crate::plan::acls::FoundAcl;
use crate::plan::{Change, Plan};

impl Operation {
    /// Asks for the stats of the znodes that an approved plan relies on; they come with their ACLs.
    pub(super) fn approved(&mut self) -> Request {
        let plan = self.plan.clone().unwrap_or_default();
        let paths: Vec<ZnodePath> = relied_on(&plan).map(|(path, _)| path.clone()).collect();
        if paths.is_empty() {
            return self.back_up();
        }
        self.request(OperationStep::CheckingCreations, Request::ReadAcls(paths))
    }

    /// Replans if one of the znodes was recreated; the transaction itself detects a deleted znode.
    pub(super) fn creations_read(&mut self, found: &[FoundAcl]) -> Request {
        let plan = self.plan.clone().unwrap_or_default();
        let is_other = |((_, czxid), found): &((&ZnodePath, Zxid), &FoundAcl)| match found {
            FoundAcl::Present(now) => now.czxid != *czxid,
            FoundAcl::Hidden => true,
            FoundAcl::Absent => false,
        };
        match relied_on(&plan).zip(found).find(is_other) {
            Some(((path, _), _)) => self.refused_at("write", path.clone(), super::OpFault::BadVersion),
            None => self.back_up(),
        }
    }
}

/// Returns the znodes that a plan overwrites, each with the transaction that created it.
fn relied_on(plan: &Plan) -> impl Iterator<Item = (&ZnodePath, Zxid)> {
    plan.changes.iter().filter_map(|change| match change {
        Change::Set { path, czxid, .. } | Change::Delete { path, czxid, .. } => Some((path, *czxid)),
        Change::Create { .. } => None,
    })
}
