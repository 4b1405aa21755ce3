//! Takes the orders of people.
//!
//! What a stop or a resume comes to is decided by `core::intervention`, as for the commands. They act at once on any
//! replica, on a session of their own, so that no running operation can delay them. What only the leader can do is
//! recorded in the cluster, where the leader sees it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use treekeeper_core::exchange::{Client, create_own};
use treekeeper_core::intervention::{Command, Ending};
use treekeeper_core::model::order::{Hold, Order, What};
use treekeeper_core::model::pauses::Pause;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::reconciler::requests::{ABORT, Identified, REQUESTS_MAX, REQUESTS_PATH, order_name};
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::conclusion::Conclusion;
use treekeeper_core::report::interventions;

use super::asked::{Asked, Submitted};
use super::changes::Topic;
use super::journal::Journal;
use super::notice::aborted;
use super::{Settings, Snapshot};
use crate::app::{Kind, Problem, audit, hosts, intervene, pause};
use crate::engine::{Access, Link};
use crate::progress::NOTE;
use crate::zk;

/// Orders that are carried out at once.
const DOING_MAX: usize = 16;
/// How long those may take that are carried out when the daemon ends.
const ENDED_WITHIN: Duration = Duration::from_millis(500);
/// How long an answer waits for its audit entry, so that the log usually has it by then.
const RECORDED_WITHIN: Duration = Duration::from_millis(500);

/// What the desk did with an order.
enum Taken {
    Queued,
    Done(Conclusion),
    NotDone(Conclusion, Problem),
}

/// Where orders are taken.
pub(super) struct Desk {
    pub(super) settings: watch::Receiver<Settings>,
    pub(super) journal: Arc<Journal>,
    pub(super) snapshot: watch::Receiver<Snapshot>,
    /// Ends the operation that this replica runs.
    pub(super) aborts: watch::Sender<()>,
    pub(super) asked: mpsc::Receiver<Asked>,
}

impl Desk {
    /// Carries out orders as they come, several at once, until `cancel` is cancelled.
    pub(super) async fn run(mut self, cancel: &CancellationToken) {
        let (_, nobody) = mpsc::channel(1);
        let mut asked = std::mem::replace(&mut self.asked, nobody);
        let mut doing = FuturesUnordered::new();
        loop {
            tokio::select! {
                () = cancel.cancelled() => break,
                Some(next) = asked.recv(), if doing.len() < DOING_MAX => doing.push(self.answer(next)),
                Some(()) = doing.next() => {}
            }
        }
        // What has begun to write may learn what became of it.
        let rest = async { while doing.next().await.is_some() {} };
        let _ = tokio::time::timeout(ENDED_WITHIN, rest).await;
    }

    async fn answer(&self, Asked { entry, order, answer }: Asked) {
        let mut link = None;
        let taken = match &order.what {
            // Without a session, so that it also ends what hangs.
            What::Abort if self.snapshot.borrow().is_leader => {
                let is_running = self.aborts.send(()).is_ok();
                Ok(Taken::Done(aborted(is_running)))
            }
            _ => match self.open(&order.by).await {
                Ok(opened) => on_session(link.insert(opened), &order, &entry.id).await,
                Err(problem) => Err(problem),
            },
        };
        let (entry, problem) =
            match taken.unwrap_or_else(|problem| Taken::NotDone((&problem).into(), problem)) {
                Taken::Queued => (entry, None),
                Taken::Done(ended) => (entry.concluded(&ended, Timestamp::now()), None),
                Taken::NotDone(ended, problem) => (entry.concluded(&ended, Timestamp::now()), Some(problem)),
            };
        self.journal.note_action(&entry);
        let (recorded, is_recorded) = oneshot::channel::<()>();
        let answering = async {
            let _ = tokio::time::timeout(RECORDED_WITHIN, is_recorded).await;
            let _ = answer.send(Submitted {
                entry: entry.clone(),
                problem,
            });
        };
        let recording = async {
            self.record(link.as_ref(), &entry).await;
            drop(recorded);
        };
        tokio::join!(answering, recording);
        if let Some(link) = link {
            link.close().await;
        }
    }

    async fn record(&self, link: Option<&Link>, entry: &AuditEntry) {
        let connection = self.settings.borrow().syncer.connection.clone();
        let recorded = match link {
            Some(link) => audit::record(link.session(), entry).await,
            None => audit::record_at(&connection, entry).await,
        };
        match recorded {
            Ok(()) => self.journal.changed(&[Topic::Activity]),
            Err(problem) => {
                tracing::warn!(target: NOTE, "cannot record action {} in the audit log: {problem}", entry.id)
            }
        }
    }

    async fn open(&self, by: &str) -> Result<Link, Problem> {
        let syncer = self.settings.borrow().syncer.clone();
        let access = Access::new(syncer.connection, syncer.policy.lock, by);
        Ok(Link::open(access).await?)
    }
}

/// Carries out an order, or queues it for the leader.
async fn on_session(link: &mut Link, order: &Order, id: &str) -> Result<Taken, Problem> {
    let (reason, by) = (order.reason.clone(), order.by.as_str());
    let text = match &order.what {
        What::Stop => return intervened(link, Command::Stop { reason }, by).await,
        What::Resume { version, force } => {
            let (version, force) = (version.clone(), *force);
            return intervened(link, Command::Resume { version, force }, by).await;
        }
        What::Unpin => return intervened(link, Command::Unpin, by).await,
        What::Pause(Hold::Hosts) => return intervened(link, Command::Pause, by).await,
        What::Pause(hold) => {
            let added = Pause {
                hold: hold.clone(),
                by: by.to_owned(),
                reason,
                at: Timestamp::now(),
            };
            pause::pause(link.session(), &added).await?
        }
        What::Drain { host, end } => {
            let changed = hosts::drain(link.session(), host, (!end).then_some(by)).await?;
            hosts::drained(host, *end, changed)
        }
        What::RemoveHost { host } => {
            hosts::remove(link.session(), host).await?;
            hosts::removed(host)
        }
        What::Sync { .. }
        | What::SyncWith { .. }
        | What::Rollback { .. }
        | What::RollbackWith { .. }
        | What::Restore { .. }
        | What::Heal { .. }
        | What::HealCommit { .. }
        | What::Abort => return queue(link, order, id).await,
    };
    Ok(Taken::Done(Conclusion::done(text)))
}

/// Queues an order for the leader.
async fn queue(link: &Link, order: &Order, id: &str) -> Result<Taken, Problem> {
    let session = link.session();
    if session.children(REQUESTS_PATH).await?.len() >= REQUESTS_MAX {
        return Err(Problem::busy(format!(
            "the queue is full: {REQUESTS_MAX} actions are waiting for the leader"
        )));
    }
    let is_abort = order.what == What::Abort;
    let name = if is_abort {
        ABORT.to_owned()
    } else {
        order_name(id)
    };
    let stored = Identified {
        id: id.to_owned(),
        order: Box::new(order.clone()),
    };
    let data = serde_json::to_vec(&stored).unwrap_or_else(|_| unreachable!("it is plain JSON"));
    match create_own(session, &format!("{REQUESTS_PATH}/{name}"), &data).await {
        Ok(false) if is_abort => Ok(Taken::Done(Conclusion::done(
            "Nothing to do: an abort is already queued.",
        ))),
        Ok(_) => Ok(Taken::Queued),
        Err(error @ (zk::ZkError::Deadline { .. } | zk::ZkError::SessionLost(_))) => Err(Problem::unknown(
            format!("{error}; the action may or may not have been queued"),
        )),
        Err(error) => Err(error.into()),
    }
}

/// Carries out an intervention.
async fn intervened(link: &mut Link, mut command: Command, by: &str) -> Result<Taken, Problem> {
    if let Command::Resume {
        version: Some(version),
        ..
    } = &mut command
    {
        // The daemon's own thread reads the mirror.
        *version = intervene::named_version(link, std::mem::take(version), None).await?;
    }
    let ending = intervene::intervene(link, command, by, &CancellationToken::new()).await;
    let mut after = Vec::new();
    if matches!(ending, Ending::Resumed { .. }) {
        after = interventions::next_steps(&intervene::hosts(link).await);
    }
    let ended = Conclusion::of_intervention(&ending, &after);
    Ok(match &ending {
        Ending::Refused(refusal) => Taken::NotDone(ended, Problem::of(Kind::Refused, refusal.into())),
        Ending::Failed(failure) => Taken::NotDone(ended, failure.clone().into()),
        Ending::Unknown(doubt) => Taken::NotDone(ended, Problem::of(Kind::Unknown, doubt.into())),
        _ => Taken::Done(ended),
    })
}
