//! Runs syncs, rollbacks and edits, with their gates before the write and their steps after it.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_core::controller::{Service, deploy, operate};
use treekeeper_core::model::{OnDrift, Revision};
use treekeeper_core::operation::{Mode, Receipt};
use treekeeper_core::plan::saved::SavedPlan;
use treekeeper_core::report::conclusion::Conclusion;

use super::{ClusterService, Run};
use crate::app::deploy::request::SyncRequest;
use crate::app::deploy::rollback::{Target, deployed_before};
use crate::app::deploy::{plan_file, sync};
use crate::app::problem::Problem;
use crate::app::promotion::wait::{GRACE, Wait};
use crate::engine::{self, Job, Updates};
use crate::zk::Session;

impl ClusterService {
    /// Syncs, rolls back or only plans, after adding the holds and the gates of verdicts and stages to the request.
    ///
    /// # Errors
    /// Fails if a gate cannot be evaluated, or the commit is not the reviewed one. The outcome of the operation itself
    /// is in the receipt.
    pub async fn sync(
        &self,
        request: SyncRequest,
        mode: Mode,
        run: &mut Run<'_>,
    ) -> Result<Receipt, Problem> {
        deploy::sync(self, request, mode, run).await
    }

    /// Runs a job, and then the pending steps after the write.
    pub(super) async fn operate(&self, job: Job, run: &mut Run<'_>) -> Receipt {
        let mut receipt = Box::pin(engine::drive(job, run.link, run.updates, run.cancel)).await;
        operate::finish(self, &mut receipt, run).await;
        receipt
    }

    /// Runs an import, an edit or a comparison on a session of its own.
    ///
    /// # Errors
    /// Fails if the settings cannot be used.
    pub async fn edit(
        &self,
        job: Job,
        updates: &Updates,
        cancel: &CancellationToken,
    ) -> Result<Receipt, Problem> {
        let mut link = match engine::open(self.syncer()?.connection_options(), updates, cancel).await {
            Ok(link) => link,
            Err(failure) => return Ok(engine::failed(failure)),
        };
        let receipt = self
            .operate(
                job,
                &mut Run {
                    link: &mut link,
                    updates,
                    cancel,
                },
            )
            .await;
        link.close().await;
        Ok(receipt)
    }

    /// Waits until the hosts have a commit and its health period is over, running the checks unless a daemon does.
    ///
    /// # Errors
    /// Fails if the settings cannot be used.
    pub async fn wait(
        &self,
        commit: Revision,
        timeout: Option<Duration>,
        cancel: &CancellationToken,
    ) -> Result<Conclusion, Problem> {
        let check = self.health()?;
        let period = check.map(|check| check.rules.period).unwrap_or_default();
        let wait = Wait {
            commit,
            timeout: timeout.unwrap_or(period + GRACE),
        };
        self.check_settings()?;
        Ok(wait.here(self, cancel).await)
    }

    /// Checks that a saved plan can be applied with these options, before anything connects.
    pub(super) fn check_saved(&self, saved: &SavedPlan, on_drift: Option<OnDrift>) -> Result<(), Problem> {
        let keeps = |mode: OnDrift| mode.keeps().then_some(mode);
        if on_drift.is_some_and(|asked| keeps(asked) != keeps(saved.options.on_drift)) {
            let saved = saved.options.on_drift.into_str();
            let message =
                format!("the plan was created with --on-drift {saved}, which determined its operations");
            return Err(Problem::usage(message)
                .with_hint("omit --on-drift, or pass it to `treekeeper plan --out FILE`"));
        }
        self.repository()?;
        plan_file::check_servers(saved, self.syncer()?)
    }

    /// Applies exactly a saved plan, or nothing.
    pub(super) async fn apply_saved(
        &self,
        saved: &Arc<SavedPlan>,
        mut request: SyncRequest,
        run: &mut Run<'_>,
    ) -> Result<Receipt, Problem> {
        request.revision = self.stage().map(|_| saved.revision.to_string());
        let facts = deploy::admit(self, &mut request, Mode::Apply, run).await?;
        let (syncer, repository) = (self.syncer()?, self.repository()?.clone());
        let job = sync::apply(syncer, repository.clone(), Arc::clone(saved), &request);
        let mut receipt = self.operate(job, run).await;
        deploy::release_turn(self, facts.as_ref(), &receipt, run).await;
        let service = ClusterService {
            repository: Ok(repository.at(&saved.options.path)),
            ..self.clone()
        };
        deploy::conclude(&service, &mut receipt, run).await;
        Ok(receipt)
    }

    /// Resolves the target of a rollback to a commit, tag or branch, with warnings about the history.
    pub(super) async fn rollback_target(
        target: &str,
        session: &Session,
    ) -> Result<(String, Vec<String>), Problem> {
        Ok(match Target::parse(target) {
            Target::Revision(revision) => (revision, Vec::new()),
            Target::Steps(steps) => {
                let earlier = deployed_before(session, steps).await?;
                (earlier.commit, earlier.passed_over)
            }
        })
    }

    /// Resolves a commit, tag or branch, or else the newest commit. Waits at most 10 s for the remote.
    ///
    /// # Errors
    /// Fails if git fails or the call is cancelled.
    pub async fn resolve(
        &self,
        revision: Option<&str>,
        cancel: &CancellationToken,
    ) -> Result<Revision, Problem> {
        Ok(engine::resolve(self.repository()?.source(revision).with_quick_fetch(), cancel).await?)
    }
}
