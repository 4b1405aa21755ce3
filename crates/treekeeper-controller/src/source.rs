//! The git source of a fleet, which fetches one branch for all clusters that follow it.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use treekeeper_convergence::agent::first;
use treekeeper_model::{Failure, Revision, whole_seconds};
use treekeeper_promotion::Branch;
use treekeeper_reconciler::Schedule;
use treekeeper_sync::operation::{FETCH_OVERDUE, Timestamp};

use super::promoter::Promoter;
use super::runtime::Runtime;
use super::signal::{Receiver, Signal};

/// One branch of one repository.
pub struct Source {
    poll: Duration,
    /// The shortest time between two fetches, so that a burst of webhooks is coalesced.
    pace: Duration,
    /// How many fetches were requested.
    requests: Signal<u64>,
    fetched: Signal<Fetched>,
}

/// The result of the fetches so far.
#[derive(Clone, Debug, Default)]
pub struct Fetched {
    /// The branch as of the last successful fetch.
    pub branch: Arc<Branch>,
    /// When that fetch ended.
    pub at: Option<Timestamp>,
    /// Since when fetches have been failing, and why.
    pub failure: Option<(Timestamp, Failure)>,
    /// The number of the last request that a fetch has served.
    pub answered: u64,
}

/// Returns the failure that the status shows while a fetch is overdue.
pub(super) fn overdue_fetch() -> Failure {
    Failure::new(format!(
        "the fetch has not finished after {} seconds",
        FETCH_OVERDUE.as_secs()
    ))
}

impl Source {
    /// Returns a source that has not been fetched.
    pub fn new(schedule: Schedule) -> Source {
        Source {
            poll: schedule.poll,
            pace: schedule.pace,
            requests: Signal::new(0),
            fetched: Signal::default(),
        }
    }

    /// Requests a fetch, and returns the number of the request.
    pub fn request(&self) -> u64 {
        self.requests.modify(|requests| *requests += 1);
        *self.requests.get()
    }

    /// Requests a fetch, and waits for its result.
    pub async fn refresh(&self) -> Fetched {
        let number = self.request();
        let mut fetched = self.fetched.subscribe();
        while fetched.take().answered < number {
            fetched.changed().await;
        }
        self.fetched()
    }

    /// Returns the result of the fetches so far.
    pub fn fetched(&self) -> Fetched {
        self.fetched.get().clone()
    }

    pub(super) fn subscribe(&self) -> Receiver<Fetched> {
        self.fetched.subscribe()
    }

    /// Fetches at each poll interval and on request, until `cancel` is cancelled. `fetch` receives the known tip, and
    /// returns the branch if the tip has moved.
    pub async fn run<R: Runtime, F: Future<Output = Result<Option<Branch>, Failure>>>(
        &self,
        runtime: &R,
        promoter: &Promoter,
        fetch: impl Fn(Option<Revision>) -> F,
        cancel: &R::Cancel,
    ) {
        let mut requests = self.requests.subscribe();
        let mut retry = self.pace;
        while !runtime.is_cancelled(cancel) {
            let began = runtime.now();
            let mut next = self.fetched();
            // Requests are numbered, and a fetch serves only those that arrived before it began.
            next.answered = *requests.take();
            let overdue = async {
                runtime.sleep(FETCH_OVERDUE).await;
                // The first fetch may be a long clone.
                if next.at.is_some() && next.failure.is_none() {
                    let since = whole_seconds(runtime.time());
                    self.fetched
                        .modify(|fetched| fetched.failure = Some((since, overdue_fetch())));
                }
                pending().await
            };
            let result = first(fetch(next.branch.tip().cloned()), overdue).await;
            if runtime.is_cancelled(cancel) {
                return;
            }

            let before = next.failure.take();
            match result {
                Ok(branch) => {
                    next.branch = branch.map_or(next.branch, Arc::new);
                    next.at = Some(whole_seconds(runtime.time()));
                }
                Err(failure) => {
                    if before
                        .as_ref()
                        .is_none_or(|(_, before)| before.message != failure.message)
                    {
                        runtime.warn(&format!("git fetch failed: {}", failure.message));
                    }
                    next.failure = Some((
                        before.map_or_else(|| whole_seconds(runtime.time()), |(since, _)| since),
                        failure,
                    ));
                }
            }

            // Failed fetches are retried with exponential backoff, up to the poll interval.
            retry = if next.failure.is_some() {
                (retry * 2).min(self.poll)
            } else {
                self.pace
            };
            let pause = if next.failure.is_some() { retry } else { self.poll };
            promoter.follow(&next.branch);
            self.fetched.set(next);

            let waiting = async {
                runtime.within(pause, requests.changed()).await;

                // A burst of requests must not cause a burst of fetches.
                runtime
                    .sleep(self.pace.saturating_sub(runtime.since(began)))
                    .await;
            };
            runtime.until_cancelled(cancel, waiting).await;
        }
    }
}
