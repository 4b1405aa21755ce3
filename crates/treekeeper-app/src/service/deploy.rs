//! Runs syncs, rollbacks and edits, with their gates before the write and their steps after it.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_controller::admission::{SyncRequest, Trigger};
use treekeeper_controller::operate::{self, Backlog};
use treekeeper_controller::store::records;
use treekeeper_controller::{Service, deploy};
use treekeeper_engine::{self as engine, Job, Updates};
use treekeeper_model::code::Code;
use treekeeper_model::{OnDrift, Problem, Revision};
use treekeeper_plan::saved::SavedPlan;
use treekeeper_promotion::{Verdict, VerdictState};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_session::{self as zk, Session};
use treekeeper_status::State;
use treekeeper_status::observation::Records;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_sync::action::Step;
use treekeeper_sync::operation::{Depth, Receipt};

use super::answer::{Answer, StatusAnswer};
use super::query::Query;
use super::{ClusterService, Run, on_new_session};
use crate::deploy::plan_file;
use crate::promotion::wait::{GRACE, Wait, add_next_steps, needs_next_steps};

impl ClusterService {
    /// Runs or plans an operator's sync; with `--adopt`, on another session.
    pub(super) async fn sync(
        &self,
        request: &SyncRequest,
        trigger: &Trigger,
        run: &mut Run<'_>,
    ) -> Result<Receipt, Problem> {
        let sync = async |run: &mut Run<'_>| {
            let session = run.connection.session().clone();
            // A session answers in order, so the check ends before the sync has its first reply.
            tokio::select! {
                biased;
                Some(problem) = self.other_recorded_settings(&session), if self.lacks_recorded => Err(problem),
                synced = Box::pin(deploy::sync(self, request, trigger, run)) => synced,
            }
        };
        self.adopting(&request.overrides, run, sync).await
    }

    /// Returns a usage error if the cluster has recorded other layers or another lock.
    async fn other_recorded_settings(&self, session: &Session) -> Option<Problem> {
        let cluster = zk::read_cluster(session, Depth::Versions).await.ok()?;
        let state = cluster.known_state()?;
        let differs = state.other_meaning(&self.meaning()?).is_some() || state.lock != self.lock;
        let message = "the cluster has recorded other layers or another lock";
        differs.then(|| Problem::usage(message).with_code(Code::OTHER_MEANING))
    }

    /// Runs a job, and then the pending steps after the write.
    pub(super) async fn operate(&self, job: Job, run: &mut Run<'_>) -> Receipt {
        let mut receipt = self.run_job(job, run).await;
        operate::finish(self, &mut receipt, Backlog::Run, run).await;
        receipt
    }

    /// Returns a comparison that respects the recorded ownership, so that every machine sees the same drift.
    pub(super) fn honoring(&self, comparison: Job, records: &Records) -> Job {
        let lacking = self.rules().safeguards_to_honor(records);
        Job {
            operation: comparison.operation.honoring(&lacking),
            ..comparison
        }
    }

    /// Runs a job alone. A generation that another process records meanwhile is no sign of a restore.
    pub(super) async fn run_job(&self, job: Job, run: &mut Run<'_>) -> Receipt {
        let known_generation = self.last_generation();
        let receipt = Box::pin(engine::drive(job, run.connection, run.updates, run.cancel)).await;
        Receipt {
            known_generation,
            ..receipt
        }
    }

    /// Runs an import, an edit or a comparison on a session of its own.
    ///
    /// # Errors
    /// Fails if the settings cannot be used.
    pub async fn edit(
        &self,
        mut job: Job,
        updates: &Updates,
        cancel: &CancellationToken,
    ) -> Result<Receipt, Problem> {
        let options = self.syncer()?.connection_options();
        let edit = async |run: &mut Run<'_>| {
            if job.operation.is_comparison() {
                job = self.honoring(job, &records::read(run.connection.session()).await?);
            }
            Ok(self.operate(job, run).await)
        };
        let edited = on_new_session(options, updates, cancel, edit).await;
        edited.unwrap_or_else(|failure| Ok(engine::failed(failure)))
    }

    /// Waits until the hosts have a commit and its health period is over, running the due checks even beside a daemon.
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
        let mut ended = wait.here(self, cancel).await;
        if needs_next_steps(&ended)
            && let Ok(Answer::Status(StatusAnswer { status, .. })) =
                Box::pin(self.answer(&Query::Status { fetch: false }, &Self::unread_updates(), cancel)).await
        {
            add_next_steps(
                &mut ended,
                status.state() == State::Stopped,
                status.steps().iter().map(Step::phrase),
            );
        }
        Ok(ended)
    }

    /// Waits for the recovery after a rollback; `None` if none is awaited.
    ///
    /// # Errors
    /// Fails if the cluster cannot be read.
    pub async fn await_recovery(
        &self,
        timeout: Option<Duration>,
        cancel: &CancellationToken,
    ) -> Result<Option<Conclusion>, Problem> {
        let reading = self.read_if_watched().await?;
        let Some(commit) = reading.and_then(|reading| Some(reading.ledger()?.rechecked()?.commit.clone()))
        else {
            return Ok(None);
        };
        self.wait(commit, timeout, cancel).await.map(Some)
    }

    /// Continues the watch of the deployed commit, or of the recovery after a rollback; `None` if neither is open.
    ///
    /// # Errors
    /// Fails if the cluster cannot be read.
    pub async fn await_deployed(
        &self,
        timeout: Option<Duration>,
        cancel: &CancellationToken,
    ) -> Result<Option<Conclusion>, Problem> {
        let Some(reading) = self.read_if_watched().await? else {
            return Ok(None);
        };
        let is_open = |verdict: &&Verdict| verdict.state == VerdictState::Watching || verdict.is_responding();
        let ledger = reading.observation.records.ledger.known()?.as_deref();
        let stored = ledger.and_then(|ledger| ledger.current_verdict()).filter(is_open);
        let open = reading.ledger().and_then(|ledger| {
            let current = ledger.current_verdict()?;
            let is_due = is_open(&current) || stored.is_some_and(|it| it.commit == current.commit);
            ledger.rechecked().or(is_due.then_some(current))
        });
        let Some(verdict) = open else {
            return Ok(None);
        };

        // Paused hosts do not converge, so only the step that is due now can be taken.
        let timeout = if reading.paused {
            Some(Duration::ZERO)
        } else {
            timeout
        };
        self.wait(verdict.commit.clone(), timeout, cancel).await.map(Some)
    }

    /// Reads the cluster on a session of its own, if this configuration watches its deployments.
    async fn read_if_watched(&self) -> Result<Option<ReadingWithDrift>, Problem> {
        if self.rules().watch.is_none() {
            return Ok(None);
        }

        let connection = Service::connect(self).await?;
        let reading = self.read_cluster(connection.session()).await;
        connection.close().await;
        reading.map(Some)
    }

    /// Checks that a saved plan can be applied with these options, before anything connects.
    pub(super) fn check_saved(&self, saved: &SavedPlan, on_drift: Option<OnDrift>) -> Result<(), Problem> {
        let keeps = |mode: OnDrift| mode.keeps().then_some(mode);
        if on_drift.is_some_and(|requested| keeps(requested) != keeps(saved.options.on_drift)) {
            let saved = saved.options.on_drift.into_str();
            let message = format!("the plan's operations were already determined by --on-drift {saved}");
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
        request: SyncRequest,
        run: &mut Run<'_>,
    ) -> Result<Receipt, Problem> {
        let request = SyncRequest {
            // Outside a stage, naming the commit would override an earlier failure of it.
            revision: self.stage().map(|_| saved.revision.to_string()),
            saved: Some(Arc::clone(saved)),
            ..request
        };
        let service = ClusterService {
            repository: Ok(self.repository()?.clone().at(&saved.options.path)),
            ..self.clone()
        };
        service.sync(&request, &self.operator, run).await
    }
}
