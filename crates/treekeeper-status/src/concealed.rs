//! The status for a reader from whom some stages are hidden.

use std::sync::Arc;

use treekeeper_promotion::HiddenNames;

use super::{Attempt, ClusterStatus};

impl ClusterStatus {
    /// Returns the status without the hidden names.
    #[must_use]
    pub fn concealed(self, hidden: &HiddenNames) -> ClusterStatus {
        if hidden.is_empty() {
            return self;
        }
        self.amended(|known| {
            for held in &mut known.held_back {
                held.reason = hidden.phrase(&held.reason);
            }
            if let Some(poll) = &mut known.poll {
                Arc::make_mut(poll).conceal(hidden);
            }
            if let Some(rollback) = &mut known.rollback {
                Arc::make_mut(&mut rollback.attempt).conceal(hidden);
            }
        })
    }
}

impl Attempt {
    fn conceal(&mut self, hidden: &HiddenNames) {
        hidden.conceal_blockers(&mut self.blockers);
        for reason in &mut self.reasons {
            *reason = hidden.phrase(reason);
        }
    }
}
