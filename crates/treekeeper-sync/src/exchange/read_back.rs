//! The read-back, which verifies that every changed znode is as the plan left it.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::{Exchange, Fault, Need, Step, ZkReply};
use crate::model::{LiveTree, ZnodePath, decode};
use crate::operation::Scope;
use crate::plan::{Change, Plan};

/// The maximum number of changes read back at once: their znodes are held in memory beside the plan.
const READ_AT_ONCE_MAX: usize = 10_000;

/// An exchange that reads every znode that a plan changed, and returns the paths that differ from the plan.
#[derive(Debug)]
pub struct ReadBack {
    plan: Arc<Plan>,
    /// The changes being read.
    reading: Range<usize>,
    differing: Vec<ZnodePath>,
}

impl ReadBack {
    /// Returns the read-back of a plan.
    pub fn new(plan: Arc<Plan>) -> ReadBack {
        ReadBack {
            plan,
            reading: 0..0,
            differing: Vec::new(),
        }
    }

    fn read(&mut self) -> Step<Vec<ZnodePath>> {
        let begin = self.reading.end;
        let end = self.plan.changes.len().min(begin + READ_AT_ONCE_MAX);
        if begin == end {
            return Step::End(Ok(std::mem::take(&mut self.differing)));
        }
        self.reading = begin..end;
        let changes = self.plan.changes[begin..end].iter();
        let scope = Scope::new(Vec::new(), changes.map(|change| change.path().clone()).collect());
        Step::Observe(scope, Need::Must)
    }

    fn compare(&mut self, live: &LiveTree) {
        let changes = self.plan.changes[self.reading.clone()].iter();
        let differing = changes.filter(|change| !is_as_planned(change, live));
        self.differing
            .extend(differing.map(|change| change.path().clone()));
    }
}

fn is_as_planned(change: &Change, live: &LiveTree) -> bool {
    let found = live.find(change.path()).map(|node| live.content(node));
    match (change.data(), found) {
        (None, found) => found.is_none(),
        (Some(_), None) => false,
        (Some(planned), Some(found)) => *planned == *found.data || decode(planned) == decode(&found.data),
    }
}

impl Exchange for ReadBack {
    type Output = Vec<ZnodePath>;

    fn next(&mut self, heard: ZkReply, _now: Duration) -> Step<Self::Output> {
        match heard {
            ZkReply::Nothing => self.read(),
            ZkReply::Tree(live) => {
                self.compare(&live);
                self.read()
            }
            heard => Step::End(Err(Fault::unexpected("reading back", "the plan", &heard))),
        }
    }
}
