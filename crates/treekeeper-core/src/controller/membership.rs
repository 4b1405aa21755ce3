//! The place of a cluster in a fleet.

use std::sync::Arc;
use std::time::Duration;

use super::promoter::Promoter;
use super::runtime::Runtime;
use super::source::Source;
use crate::model::Revision;
use crate::promotion::{Facts, StageRecord};
use crate::report::problem::Problem;

/// How long an action waits for a fetch.
const FETCH_MAX: Duration = Duration::from_secs(40);

/// The place of a cluster in a fleet.
#[derive(Clone)]
pub struct Membership {
    pub name: String,
    pub promoter: Arc<Promoter>,
    /// `None` for a configuration without `[clusters]`, whose syncs fetch by themselves.
    pub source: Option<Arc<Source>>,
    /// The name of its stage.
    pub stage: Option<String>,
}

impl Membership {
    /// Returns what the cluster records of its stage, if it is in one.
    pub fn record(&self) -> Option<StageRecord> {
        Some(StageRecord {
            name: self.stage.clone()?,
            cluster: self.name.clone(),
        })
    }

    /// Returns the facts; without a known tip of the branch, after a fetch.
    ///
    /// # Errors
    /// A git failure, a cancel.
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
        Ok(self.promoter.facts())
    }
}
