//! The status for a reader from whom some stages are hidden.

use std::sync::Arc;

use treekeeper_promotion::HiddenNames;

use super::ClusterStatus;

impl ClusterStatus {
    /// Returns the status without the hidden names.
    #[must_use]
    pub fn concealed(self, hidden: &HiddenNames) -> ClusterStatus {
        if hidden.is_empty() {
            return self;
        }
        self.amended(|known| {
            for held in &mut known.stage.held_back {
                held.reason = hidden.phrase(&held.reason);
            }
            for (_, warning) in &mut known.stage.suspects {
                *warning = hidden.phrase(warning);
            }
            if let Some(poll) = &mut known.git.poll {
                hidden.conceal_blockers(&mut Arc::make_mut(poll).blockers);
            }
            if let Some(rollback) = &mut known.recovery.rollback {
                hidden.conceal_blockers(&mut Arc::make_mut(&mut rollback.attempt).blockers);
            }
        })
    }
}
