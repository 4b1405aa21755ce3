//! The reasons for which an operation plans again, and their limit.

use treekeeper_model::code::Code;
use treekeeper_model::remedy::Retry;
use treekeeper_model::{Failure, FailureKind, ZnodePath};

use super::Progress;
use crate::operation::run::End;
use crate::operation::types::stale::conflict_words;
use crate::operation::{OpFault, Outcome, REPLANS_MAX, Stale};

/// The attempts that were given up.
#[derive(Default)]
pub struct Replans {
    /// The number of plans that met a conflict, or whose reply was lost.
    pub count: usize,
    /// The znode at which a saved plan met another client's change, and the server's error.
    pub saved_conflict: Option<(ZnodePath, OpFault)>,
    /// Whether a plan rested on an earlier answer of Solr, which the next one must not.
    pub needs_fresh_indexes: bool,
}

impl Progress<'_> {
    /// Records a conflict with another client's write, after which the operation plans again unless this ends it.
    pub(crate) fn note_conflict(&mut self, place: ZnodePath, cause: OpFault) -> Result<(), End> {
        if self.operation.saved.is_none() {
            return self.count_conflict(place.as_str());
        }

        // A saved plan is never replaced: the next plan only finds the other differences.
        if self.batches.is_some() {
            return Err(End::with(Outcome::Stale(Stale {
                items: vec![conflict_words(&place, &cause)],
                is_done: false,
                is_begun: true,
            })));
        }
        self.replans.saved_conflict = Some((place, cause));
        Ok(())
    }

    /// Counts a conflict with another client, and ends the operation if there were too many.
    pub(crate) fn count_conflict(&mut self, place: &str) -> Result<(), End> {
        self.replans.count += 1;
        if self.replans.count <= REPLANS_MAX {
            return Ok(());
        }
        let shown = treekeeper_model::printable(place).into_owned();
        Err(End::Failed(
            Failure::new(format!(
                "other clients kept changing the tree: {REPLANS_MAX} plans had conflicts, most recently at \
                 {shown}"
            ))
            .with_code(Code::PLAN_STALE)
            .with_remedy(Retry::AfterStoppingOtherWriter),
        ))
    }

    /// Counts a plan whose reply was lost, and ends the operation if there were too many.
    pub(crate) fn count_lost_reply(&mut self) -> Result<(), End> {
        self.replans.count += 1;
        if self.replans.count <= REPLANS_MAX {
            return Ok(());
        }
        Err(End::Failed(
            Failure::new(format!(
                "the plan was sent {} times, and the connection was lost each time",
                self.replans.count
            ))
            .with_kind(FailureKind::ConnectionBreaks)
            .with_code(Code::CONNECTION_BREAKS)
            .with_remedy(Retry::OnSteadyConnections),
        ))
    }
}
