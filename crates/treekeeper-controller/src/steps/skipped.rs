//! The reload of the Solr replicas that an earlier reload has skipped. It needs no claim: a second one does no harm.

use treekeeper_model::Problem;
use treekeeper_model::follow_up::FollowUps;
use treekeeper_model::skipped::{CatchUpFailure, SkippedReplicas};
use treekeeper_solr::CatchUp;
use treekeeper_sync::operation::{Depth, Receipt};

use super::{Steps, is_backing_off, obstacle};
use crate::connection::ClusterClient;
use crate::runtime::Runtime;
use crate::service::Service;
use crate::store::{follow_ups, records};

impl<S: Service> Steps<'_, S> {
    /// Runs [`Steps::catch_up`], unless its last failure is too recent. Returns `None` if no replica is skipped.
    ///
    /// # Errors
    /// Fails on NoAuth or a lost session.
    pub(crate) async fn retry_skipped(&self) -> Result<Option<Receipt>, Problem> {
        let stored = follow_ups::read(self.session, None).await?;
        let Some(SkippedReplicas { failure, .. }) = stored.known_skipped() else {
            return Ok(None);
        };

        let mut receipt = Receipt::default();
        if failure
            .as_ref()
            .is_none_or(|last| !is_backing_off(last.at, last.count, self.session.time()))
        {
            self.catch_up(&stored, &mut receipt).await?;
        }
        Ok(Some(receipt))
    }

    /// Reloads the skipped replicas that are active again, and forgets those that were deleted.
    pub(super) async fn catch_up(&self, stored: &FollowUps, receipt: &mut Receipt) -> Result<(), Problem> {
        let Some(mut skipped) = stored.known_skipped().cloned() else {
            return Ok(());
        };

        // An owed reload comes first: its files have no verdict yet, or were refused.
        for reload in stored.known_owed().iter().flat_map(|owed| owed.reloads()) {
            skipped.configsets.remove(&reload.configset);
        }
        let cluster = self.session.read_cluster(Depth::Versions).await?;
        // Nothing is reloaded while the cluster is stopped or a sync is incomplete.
        if obstacle(&cluster).is_some() {
            return Ok(());
        }

        let attempt = self.service.catch_up(self.session, &skipped, &cluster);
        let result = self
            .service
            .runtime()
            .until_cancelled(self.cancel, attempt)
            .await
            .unwrap_or_default();
        // The attempt was cancelled, or had nothing to do.
        if result == CatchUp::default() {
            return Ok(());
        }
        receipt.follow_up.reloaded.extend(result.reloaded);
        receipt.warn_all(
            result
                .failure
                .iter()
                .map(|why| format!("a skipped replica was not reloaded: {why}")),
        );

        let failure = result.failure.map(|reason| CatchUpFailure {
            at: self.session.time(),
            count: skipped.failure.map_or(1, |last| last.count.saturating_add(1)),
            reason,
        });
        let change = |record: &mut SkippedReplicas| {
            // If a newer reload has skipped replicas meanwhile, this attempt must not clear its entries.
            if record.generation == skipped.generation {
                record.apply(&result.replicas);
                record.failure.clone_from(&failure);
            }
        };
        records::update(self.session, change).await.map(drop)
    }
}
