//! A cluster's membership in a fleet: its source, its stage and the shared promoter.

use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::{Problem, Revision};
use treekeeper_promotion::{Facts, StageRecord};
use treekeeper_status::observation::ReadingWithRecords;

use super::connection::ClusterClient;
use super::promoter::Promoter;
use super::runtime::Runtime;
use super::source::Source;
use super::store::status;
use crate::admission::ServiceRules;

/// How long an action waits for a fetch.
const FETCH_MAX: Duration = Duration::from_secs(40);

/// A cluster's membership in a fleet.
#[derive(Clone)]
pub struct Membership {
    pub name: String,
    pub promoter: Arc<Promoter>,
    /// `None` for a configuration without `[clusters]`, whose syncs fetch by themselves.
    pub source: Option<Arc<Source>>,
    /// The name of the cluster's stage.
    pub stage: Option<String>,
}

impl Membership {
    /// Returns the stage record for the cluster's ledger, if the cluster belongs to a stage.
    pub fn record(&self) -> Option<StageRecord> {
        Some(StageRecord {
            name: self.stage.clone()?,
            cluster: self.name.clone(),
        })
    }

    /// Observes a cluster, and shares its stops with its fleet, if it has one.
    pub(super) async fn observe(
        membership: Option<&Membership>,
        session: &impl ClusterClient,
        rules: &ServiceRules,
    ) -> Result<ReadingWithRecords, Problem> {
        let Some(Membership { name, promoter, .. }) = membership else {
            return status::observe(session, rules).await;
        };
        let records = promoter.read_records(name, session).await?;
        status::observe_with(session, rules, records).await
    }

    /// Returns the facts of the fleet, after fetching if the tip of the branch is unknown.
    ///
    /// # Errors
    /// Fails if git fails or the call is cancelled.
    pub async fn facts<R: Runtime>(
        &self,
        runtime: &R,
        tip: Option<&Revision>,
        cancel: &R::Cancel,
    ) -> Result<Facts, Problem> {
        if let (Some(source), None) = (&self.source, tip) {
            let fetched = async {
                let fetched = runtime.within(FETCH_MAX, source.refresh()).await;
                fetched.ok_or_else(|| Problem::error("git did not respond in time"))
            };
            if let Some((_, failure)) = runtime.unless_cancelled(cancel, fetched).await?.failure {
                return Err(failure.into());
            }
        }
        Ok(self.promoter.complete_facts(runtime).await)
    }
}
