//! Removal of decrypted data from plans.
//!
//! An operation returns only concealed plans, so no output, saved plan or hook receives plaintext that it could leak.

use std::sync::Arc;

use treekeeper_model::{SecretPaths, SharedBytes};

use super::{Change, Plan};

impl Change {
    /// Returns the change without its old and new data, if they are secret.
    pub(super) fn concealed(&self, secret: &SecretPaths) -> Change {
        let mut change = self.clone();
        match &mut change {
            _ if !secret.has(self.path()) => {}
            Change::Create { data, .. } => *data = SharedBytes::default(),
            Change::Set { data, old, .. } => (*data, *old) = Default::default(),
            Change::Delete { .. } => {}
        }
        change
    }
}

impl Plan {
    /// Returns the plan with empty data at the znodes in `secret`. The result is for display and must never be applied.
    pub fn concealed(self: &Arc<Plan>) -> Arc<Plan> {
        if self.secret.is_empty() {
            return Arc::clone(self);
        }
        let mut plan = Plan::clone(self);
        for change in plan.changes.iter_mut().chain(&mut plan.kept_drift) {
            *change = change.concealed(&self.secret);
        }
        Arc::new(plan)
    }
}
