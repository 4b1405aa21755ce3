//! One stream of updates from a running operation: log lines, plans, and progress.
//!
//! The receiver decides how to use them: a terminal prints them, and a daemon forwards them.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::stream::{self, Stream};
use tokio::sync::mpsc::{self, Receiver, Sender};
use treekeeper_process::progress::{Amount, Progress, Work};
use treekeeper_session::Session;
use treekeeper_sync::operation::{Event, FETCH_OVERDUE};

/// Buffered updates; when the buffer is full, the operation waits for its reader.
const WAITING_MAX: usize = 256;

/// How often progress is reported.
const WORKING_PAUSE: Duration = Duration::from_millis(200);

/// A message from a running operation to its caller.
#[derive(Clone, Debug)]
pub enum Update {
    /// A log line, or the plan of a rollback.
    Event(Event),
    /// The current long-running task, and how much of it is done.
    Working(Work, usize),
}

/// The sending end.
#[derive(Clone)]
pub struct Updates {
    sender: Sender<Update>,
    progress: Arc<Progress>,
}

/// The receiving end; updates arrive in order.
pub struct UpdateStream(Receiver<Update>);

/// Returns both ends of a stream.
pub fn updates() -> (Updates, UpdateStream) {
    let (sender, receiver) = mpsc::channel(WAITING_MAX);
    let updates = Updates {
        sender,
        progress: Arc::default(),
    };
    (updates, UpdateStream(receiver))
}

impl Updates {
    /// Sends events and waits until they have been received: a plan is shown before it is applied. Without a
    /// reader they are dropped.
    pub(super) async fn events(&self, events: Vec<Event>) {
        if events.is_empty() {
            return;
        }
        for event in events {
            let _ = self.sender.send(Update::Event(event)).await;
        }
        let _ = self.sender.reserve_many(self.sender.max_capacity()).await;
    }

    /// Awaits `work`, and reports its progress at intervals.
    pub async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                biased;
                done = &mut work => return done,
                () = tokio::time::sleep(WORKING_PAUSE) => self.working(),
            }
        }
    }

    /// Awaits `reading`, and reports how many znodes it has read on `session`.
    pub async fn while_reading<T>(&self, session: &Session, reading: impl Future<Output = T>) -> T {
        let mirrored = async {
            self.progress.begin("reading znodes", Amount::Unknown);
            loop {
                tokio::time::sleep(WORKING_PAUSE).await;
                self.progress
                    .advance(session.progress().now().1.saturating_sub(self.progress.now().1));
                self.working();
            }
        };
        tokio::select! {
            done = reading => done,
            never = mirrored => never,
        }
    }

    /// Awaits a fetch from git, and reports it once if it is overdue.
    pub(super) async fn while_fetching<T>(&self, fetching: impl Future<Output = T>) -> T {
        tokio::pin!(fetching);
        if let Ok(done) = tokio::time::timeout(FETCH_OVERDUE, &mut fetching).await {
            return done;
        }
        self.events(vec![Event::FetchOverdue]).await;
        fetching.await
    }

    /// Sleeps, and reports the wait as progress under `name`.
    pub async fn while_waiting(&self, name: &'static str, time: Duration) {
        if self.progress.now().0.name != name {
            self.progress.begin(name, Amount::Uncounted);
        }
        tokio::time::sleep(time).await;
        self.working();
    }

    /// Runs blocking work on another thread, and reports the progress that it counts.
    pub async fn while_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Progress) -> T + Send + 'static,
    ) -> T {
        let progress = Arc::clone(&self.progress);
        let done = self
            .during(tokio::task::spawn_blocking(move || work(&progress)))
            .await;
        done.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
    }

    /// Sends the progress. If the buffer is full it is dropped; the next report replaces it.
    fn working(&self) {
        let (work, done) = self.progress.now();
        let _ = self.sender.try_send(Update::Working(work, done));
    }

    /// Returns the progress counter.
    pub fn progress(&self) -> &Arc<Progress> {
        &self.progress
    }
}

impl UpdateStream {
    /// Returns the next update; `None` once the operation has ended and all updates were read.
    pub async fn next(&mut self) -> Option<Update> {
        self.0.recv().await
    }

    /// Returns an update that has already arrived, without waiting.
    pub fn take(&mut self) -> Option<Update> {
        self.0.try_recv().ok()
    }

    /// Returns a stream of the events alone, without progress. An event that has arrived is always ready.
    pub fn events(mut self) -> impl Stream<Item = Event> + Unpin {
        stream::poll_fn(move |context| {
            loop {
                match self
                    .take()
                    .map_or_else(|| self.0.poll_recv(context), |update| Poll::Ready(Some(update)))
                {
                    Poll::Ready(Some(Update::Working(..))) => {}
                    Poll::Ready(Some(Update::Event(event))) => return Poll::Ready(Some(event)),
                    Poll::Ready(None) => return Poll::Ready(None),
                    Poll::Pending => return Poll::Pending,
                }
            }
        })
    }
}
