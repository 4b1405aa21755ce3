//! Plans that are only shown, on a session of their own, with the tree from the daemon's watch cache.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use treekeeper_core::operation::Receipt;

use crate::app::Problem;
use crate::app::syncer::Syncer;
use crate::engine::{CacheClient, Job, Link, drive, updates};

/// How long the session and the last comparison are kept after the last question.
const KEPT: Duration = Duration::from_secs(300);

/// Whoever plans for those who ask.
pub(super) struct Planner {
    cache: CacheClient,
    kept: Arc<Mutex<Kept>>,
}

#[derive(Default)]
struct Kept {
    link: Option<Link>,
    /// How many plans were made: with another one since, the session is not idle.
    plans: u64,
}

impl Planner {
    /// Returns a planner without a session.
    pub(super) fn new(cache: CacheClient) -> Planner {
        Planner {
            cache,
            kept: Arc::default(),
        }
    }

    /// Runs a job that only plans. The receipt names a transaction that the reading includes.
    ///
    /// # Errors
    /// A server that can't be reached or refuses the session.
    pub(super) async fn plan(
        &self,
        syncer: &Syncer,
        job: Job,
        cancel: &CancellationToken,
    ) -> Result<Receipt, Problem> {
        let mut kept = self.kept.lock().await;
        let mut link = match kept.link.take().filter(Link::is_usable) {
            Some(link) => link,
            None => Link::open(syncer.access()).await?.borrowing(self.cache.clone()),
        };
        // Nobody reads its log lines.
        let (updates, _) = updates();
        let mut receipt = drive(job, &mut link, &updates, cancel).await;
        syncer.remember(&mut receipt);
        receipt.zxid = link.zxid();
        kept.link = Some(link);
        kept.plans += 1;
        self.forget_after(kept.plans);
        Ok(receipt)
    }

    /// Ends the session if there was no other plan when it is time.
    fn forget_after(&self, plans: u64) {
        let kept = Arc::downgrade(&self.kept);
        tokio::spawn(async move {
            tokio::time::sleep(KEPT).await;
            if let Some(kept) = kept.upgrade() {
                let mut kept = kept.lock().await;
                if kept.plans == plans
                    && let Some(link) = kept.link.take()
                {
                    link.close().await;
                }
            }
        });
    }

    /// Ends the session.
    pub(super) async fn close(&self) {
        if let Some(link) = self.kept.lock().await.link.take() {
            link.close().await;
        }
    }
}
