//! Performs the steps of exchanges on a session.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use memkeeper::database::Request;
use treekeeper_sync::exchange::{Delivery, Exchange, ExchangeStep, Need, Pipeline, ZkReply, ZkRequest};
use treekeeper_sync::operation::{CommitAnswer, Commitment};

use crate::process::{Answer, Session, SessionError};
use crate::sabotage::Bug;
use crate::time::{MILLISECOND, Micros};
use crate::translate::{heard, request, with_acls, writes, written};
use crate::world::{Lost, Sent};

/// How often a wait is polled at least: a watch is a hint, and may never fire.
const WAIT_LOOK: Micros = 50 * MILLISECOND;

impl Session {
    /// Runs an exchange to its end.
    pub async fn run<E: Exchange>(&self, exchange: &mut E) -> Result<E::Output, SessionError> {
        self.run_as(exchange, None).await
    }

    /// Like `run`; the checker is informed when the first request is answered.
    pub async fn run_as<E: Exchange>(
        &self,
        exchange: &mut E,
        first: Option<Sent>,
    ) -> Result<E::Output, SessionError> {
        let mut sent = first;
        let mut heard = ZkReply::Nothing;
        loop {
            let now = Duration::from_micros(self.clock());
            heard = match exchange.next(heard, now) {
                ExchangeStep::End(end) => return end.map_err(SessionError::from),
                ExchangeStep::Observe(scope, need) => match (self.observe(&scope).await, need) {
                    (Ok(tree), _) => ZkReply::Tree(Box::new(tree)),
                    (Err(error), Need::May) => ZkReply::Lost(format!("{error:?}")),
                    (Err(error), Need::Must | Need::Permitted) => return Err(error),
                },
                ExchangeStep::Wait { at_most, .. } => {
                    self.world().sleep(micros(at_most).min(WAIT_LOOK)).await;
                    ZkReply::Nothing
                }
                ExchangeStep::Ask(ask, delivery) => {
                    match (self.deliver(&ask, delivery, &mut sent).await, delivery) {
                        (Err(error), Delivery::Try) => ZkReply::Lost(format!("{error:?}")),
                        (asked, _) => asked?,
                    }
                }
            };
        }
    }

    pub(super) async fn deliver(
        &self,
        ask: &ZkRequest,
        delivery: Delivery,
        sent: &mut Option<Sent>,
    ) -> Result<ZkReply, SessionError> {
        let ask = &match self.access.tampering.ask(ask.clone()) {
            Ok(ask) => ask,
            Err(spoiled) => return Ok(spoiled),
        };
        let sent = sent.take();
        let (request, (action, path)) = (request(ask), ask.subject());
        let about = format!("{action} {path}");
        let answer = match delivery {
            Delivery::Repeat | Delivery::Try => Answer::Certain(self.repeat(&about, request, sent).await?),
            Delivery::Once { deadline } => self.ask_once(&about, request, micros(deadline)).await?,
        };
        Ok(self.access.tampering.heard(
            ask,
            match answer {
                Answer::Certain(result) => heard(ask, result, self.world().session_id(self.client)),
                Answer::Lost(reason) => ZkReply::Lost(reason),
            },
        ))
    }

    /// Sends transactions, several in flight, and only on this connection.
    pub async fn commit(&self, commitment: &Arc<Commitment>, number: usize, connection: u64) -> CommitAnswer {
        let mut pipeline = Pipeline::new(Arc::clone(commitment));
        let mut in_flight = VecDeque::new();
        loop {
            while let Some(multi) = pipeline.send() {
                let place = multi.place().map(|(_, index)| index);
                let sent = self.operation().zip(place);
                let sent = sent.map(|(operation, index)| Sent::Transaction(operation, number, index));
                let Some(writes) = self
                    .access
                    .tampering
                    .writes(&multi, with_acls(writes(&multi), commitment))
                else {
                    in_flight.push_back(Err(ZkReply::Applied(None)));
                    continue;
                };
                let chance = self.world().with(|inner| inner.rates.per_commit);
                let fault = self.process().meet_fault(chance).await;
                let is_connected = self.is_connected() && self.world().connection(self.client) == connection;
                if !is_connected && self.access.tampering.bug() != Some(Bug::RestoreUnnoticed) {
                    in_flight.push_back(Err(ZkReply::Lost("the connection is another one".to_owned())));
                    continue;
                }
                let deadline = self.in_world_time(self.deadline());
                let request = Request::Multi(writes);
                let answering = self
                    .world()
                    .send(self.client, request.clone(), sent, fault, deadline);
                in_flight.push_back(Ok((request, answering)));
                self.process().meet_fault_after(fault).await;
            }
            if let Some(calls) = pipeline.acl_calls() {
                let replies = self.set_acls(calls).await;
                pipeline.handle_acl_replies(replies);
                continue;
            }
            let heard = match in_flight.pop_front() {
                None => return pipeline.end(),
                Some(Err(heard)) => heard,
                Some(Ok((request, answering))) => {
                    let mut outcome = answering.await;
                    if matches!(outcome, Err(Lost::Connection)) && self.access.tampering.sends_twice() {
                        outcome = self.world().call(self.client, request).await;
                    }
                    written(outcome)
                }
            };
            pipeline.record_reply(heard);
        }
    }
}

/// Returns a span in the world's unit.
pub fn micros(span: Duration) -> Micros {
    Micros::try_from(span.as_micros()).unwrap_or(Micros::MAX)
}
