//! Takes the orders of people.
//!
//! What a stop or a resume comes to is decided by `core::intervention`, as for the commands. They act at once on any
//! replica, on a session of their own, so that no running operation can delay them. What only the leader can do is
//! recorded in the cluster, where the leader sees it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use treekeeper_core::intervention::{Command, Ending};
use treekeeper_core::model::order::{Hold, Order, What};
use treekeeper_core::model::pauses::Pause;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::reconciler::requests::{ABORT, REQUESTS_MAX, REQUESTS_PATH, order_name};
use treekeeper_core::report::{Line, interventions};

use super::asked::{Asked, OrderId};
use super::journal::Journal;
use super::notice::{of_done_order, of_order};
use super::{Settings, Snapshot};
use crate::app::{Kind, Problem, intervene, pause};
use crate::engine::{Access, Link};
use crate::zk;

/// Orders that are carried out at once.
const DOING_MAX: usize = 16;
/// How long those may take that are carried out when the daemon ends.
const ENDED_WITHIN: Duration = Duration::from_millis(500);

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

    async fn answer(&self, Asked { id, order, answer }: Asked) {
        let (done, link) = match &order.what {
            // Without a session, so that it also ends what hangs.
            What::Abort if self.snapshot.borrow().is_leader => {
                self.aborts.send_replace(());
                (Ok("the running operation ends".to_owned()), None)
            }
            _ => match self.open(&order.by).await {
                Ok(mut link) => (on_session(&mut link, &order, &id).await, Some(link)),
                Err(problem) => (Err(problem), None),
            },
        };
        self.journal.note(match &done {
            Ok(became) => of_done_order(&id, &order, became),
            Err(problem) => of_order(&id, &order, problem.message()),
        });
        // First, so that a session that is slow to close can't make a known outcome an unknown one.
        let _ = answer.send(done.map(drop));
        if let Some(link) = link {
            link.close().await;
        }
    }

    async fn open(&self, by: &str) -> Result<Link, Problem> {
        let syncer = self.settings.borrow().syncer.clone();
        let access = Access::new(syncer.connection, syncer.policy.lock, by);
        Ok(Link::open(access).await?)
    }
}

/// Carries out an order, or records it for the leader; returns what came of it, in words.
async fn on_session(link: &mut Link, order: &Order, id: &OrderId) -> Result<String, Problem> {
    let reason = order.reason.clone();
    match &order.what {
        What::Stop => intervened(link, Command::Stop { reason }, &order.by).await,
        What::Resume { version, force } => {
            let (version, force) = (version.clone(), *force);
            intervened(link, Command::Resume { version, force }, &order.by).await
        }
        What::Unpin => intervened(link, Command::Unpin, &order.by).await,
        What::Pause(Hold::Hosts) => intervened(link, Command::Pause, &order.by).await,
        What::Pause(hold) => {
            let added = Pause {
                hold: hold.clone(),
                by: order.by.clone(),
                reason,
                at: Timestamp::now(),
            };
            pause::pause(link.session(), &added).await
        }
        What::Sync { .. }
        | What::SyncCommit { .. }
        | What::Rollback { .. }
        | What::Heal { .. }
        | What::HealCommit { .. }
        | What::Abort => record(link, order, id).await,
    }
}

/// Records an order for the leader.
async fn record(link: &Link, order: &Order, id: &OrderId) -> Result<String, Problem> {
    let session = link.session();
    if zk::list_own(session, REQUESTS_PATH).await?.len() >= REQUESTS_MAX {
        return Err(Problem::busy(format!(
            "{REQUESTS_MAX} orders wait for the leader already"
        )));
    }
    let name = match order.what {
        What::Abort => ABORT.to_owned(),
        _ => order_name(id.as_str()),
    };
    let data = serde_json::to_vec(order).unwrap_or_else(|_| unreachable!("it is plain JSON"));
    zk::create_own(session, &format!("{REQUESTS_PATH}/{name}"), &data).await?;
    Ok("given to the leader".to_owned())
}

/// Carries out an intervention and returns what came of it, in words.
async fn intervened(link: &mut Link, mut command: Command, by: &str) -> Result<String, Problem> {
    if let Command::Resume {
        version: Some(version),
        ..
    } = &mut command
    {
        // The daemon's own thread reads the mirror.
        *version = intervene::named_version(link, std::mem::take(version), None).await?;
    }
    let ending = intervene::intervene(link, command, by, &CancellationToken::new()).await;
    match &ending {
        Ending::Refused(refusal) => Err(Problem::of(Kind::Refused, refusal.into())),
        Ending::Failed(failure) => Err(failure.clone().into()),
        Ending::Unknown(doubt) => Err(Problem::of(Kind::Unknown, doubt.into())),
        _ => Ok(words(&interventions::lines(&ending))),
    }
}

/// Returns the sentences of a report, without next steps.
fn words(lines: &[Line]) -> String {
    let texts = lines.iter().filter_map(|line| match line {
        Line::Text(text) | Line::Warning(text) => Some(text.as_str()),
        Line::Hint(_) | Line::Problem { .. } => None,
    });
    texts.collect::<Vec<_>>().join(" ")
}
