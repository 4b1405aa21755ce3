//! A session as the core's [`Transport`], and the transactions of a commit.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use memkeeper::database::Request;
use treekeeper_model::LiveTree;
use treekeeper_sync::exchange::{Fault, Pipeline, Transport, ZkReply, ZkRequest};
use treekeeper_sync::operation::{CommitAnswer, Commitment, Scope};

use crate::process::{Answer, Session, SessionError};
use crate::sabotage::Bug;
use crate::time::{MILLISECOND, Micros};
use crate::translate::{heard, request, with_acls, writes, written};
use crate::world::{Lost, Sent};

/// How often a wait is polled at least: a watch is a hint, and may never fire.
const WAIT_LOOK: Micros = 50 * MILLISECOND;

/// A session that informs the checker when its first request is answered.
pub(super) struct Announced<'a> {
    pub session: &'a Session,
    pub first: Cell<Option<Sent>>,
}

impl Transport for Session {
    type Error = SessionError;

    fn now(&self) -> Duration {
        Duration::from_micros(self.clock())
    }

    fn deadline(&self) -> Duration {
        Duration::from_micros(Session::deadline(self))
    }

    fn error_of(&self, fault: Fault) -> SessionError {
        fault.into()
    }

    async fn send(&self, ask: &ZkRequest) -> Result<ZkReply, SessionError> {
        self.deliver(ask, Delivery::Repeat(None)).await
    }

    async fn send_until(&self, ask: &ZkRequest, deadline: Duration) -> Result<ZkReply, SessionError> {
        self.deliver(ask, Delivery::Once { deadline }).await
    }

    async fn observe(&self, scope: &Scope) -> Result<LiveTree, SessionError> {
        Session::observe(self, scope).await
    }

    /// Every simulated ACL admits every client.
    async fn observe_permitted(&self, scope: &Scope) -> Result<LiveTree, SessionError> {
        Session::observe(self, scope).await
    }

    async fn wait(&self, at_most: Duration, _: Option<&str>) -> Result<(), SessionError> {
        self.world().sleep(micros(at_most).min(WAIT_LOOK)).await;
        Ok(())
    }
}

impl Transport for Announced<'_> {
    type Error = SessionError;

    fn now(&self) -> Duration {
        self.session.now()
    }

    fn deadline(&self) -> Duration {
        Transport::deadline(self.session)
    }

    fn error_of(&self, fault: Fault) -> SessionError {
        fault.into()
    }

    async fn send(&self, ask: &ZkRequest) -> Result<ZkReply, SessionError> {
        self.session
            .deliver(ask, Delivery::Repeat(self.first.take()))
            .await
    }

    async fn send_until(&self, ask: &ZkRequest, deadline: Duration) -> Result<ZkReply, SessionError> {
        self.session.send_until(ask, deadline).await
    }

    async fn observe(&self, scope: &Scope) -> Result<LiveTree, SessionError> {
        self.session.observe(scope).await
    }

    async fn observe_permitted(&self, scope: &Scope) -> Result<LiveTree, SessionError> {
        self.session.observe_permitted(scope).await
    }

    async fn wait(&self, at_most: Duration, watched: Option<&str>) -> Result<(), SessionError> {
        self.session.wait(at_most, watched).await
    }
}

/// The retry policy of a request.
enum Delivery {
    /// Again after each broken connection; the checker is informed of the answer if the request has a label.
    Repeat(Option<Sent>),
    Once {
        deadline: Duration,
    },
}

impl Session {
    async fn deliver(&self, ask: &ZkRequest, delivery: Delivery) -> Result<ZkReply, SessionError> {
        let ask = &match self.access.tampering.ask(ask.clone()) {
            Ok(ask) => ask,
            Err(spoiled) => return Ok(spoiled),
        };
        let (request, (action, path)) = (request(ask), ask.subject());
        let about = format!("{action} {path}");
        let answer = match delivery {
            Delivery::Repeat(sent) => Answer::Certain(self.repeat(&about, request, sent).await?),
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
