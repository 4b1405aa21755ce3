//! Reads trees with the core's batched reader, a few batches in flight, each so small that others get in
//! between.

use std::collections::VecDeque;

use memkeeper::database::{Reads, Request, Response};
use treekeeper_model::{LiveNode, LiveTree, Tree};
use treekeeper_sync::exchange::{
    Batch, Expected, Found, ReadAnswer, ReadKind, ReadLimits, ReadMethod, SLOW_ROUND_TRIP, TreeReader,
};
use treekeeper_sync::operation::Scope;

use super::session::{Session, SessionError};
use crate::sabotage::{Bug, hidden};
use crate::translate::found;

impl Session {
    /// Reads what `scope` names.
    pub async fn observe(&self, scope: &Scope) -> Result<LiveTree, SessionError> {
        self.observe_expecting(scope, &Expected::default()).await
    }

    /// Like `observe`, with expected nodes.
    pub async fn observe_expecting(
        &self,
        scope: &Scope,
        expected: &Expected,
    ) -> Result<LiveTree, SessionError> {
        let limits = ReadLimits {
            batch_reads_max: self.world().between(1, 8) as usize,
            ..ReadLimits::default()
        };
        let tree = Tree::new(LiveNode::unread());
        let is_link_slow = limits.batch_reads_max > 6;
        let mut reader = TreeReader::new(tree, scope, ReadMethod::Batched, limits);
        if is_link_slow {
            reader.measure(2 * SLOW_ROUND_TRIP);
        }
        let mut in_flight: VecDeque<(Batch, _)> = VecDeque::new();
        loop {
            while let Some(batch) = reader.next(in_flight.len(), expected) {
                // As with real requests in flight, the next batch is chosen before this one is answered.
                let asking = Box::pin(self.ask_batch(request(&batch)));
                in_flight.push_back((batch, asking));
            }
            let Some((batch, asking)) = in_flight.pop_front() else {
                return Ok(reader.finish());
            };
            let guesses = batch
                .reads()
                .filter(|(what, _)| matches!(what, ReadKind::Guess(_)));
            guesses.for_each(|_| self.world().count("znodes read by a guess"));
            let mut found = asking.await?;
            if self.access.tampering.bug() == Some(Bug::TwinsSlotFreed) && self.operation().is_none() {
                found = found.into_iter().map(|found| hidden(found, "at")).collect();
            }
            let answer = |found| match found {
                Found::Data(data, stat) if batch.wants_sizes => ReadAnswer::Size(data.len(), stat),
                found => ReadAnswer::Found(found),
            };
            let answers = found.into_iter().map(answer).collect();
            reader.take(batch, answers)?;
        }
    }

    async fn ask_batch(&self, request: Request) -> Result<Vec<Found>, SessionError> {
        match self.repeat("reading the tree", request, None).await? {
            Ok(Response::Multi(results)) => Ok(results.into_iter().map(found).collect()),
            other => Err(SessionError::Other(format!("reading the tree: {other:?}"))),
        }
    }
}

/// Returns the multi-read of a batch.
pub fn request(batch: &Batch) -> Request {
    let read = |(what, path): (ReadKind, &str)| match what {
        ReadKind::Children => Reads::Children(path.to_owned()),
        ReadKind::Data { .. } | ReadKind::Guess(_) => Reads::Data(path.to_owned()),
    };
    Request::MultiRead(batch.reads().map(read).collect())
}
