//! Runs an operator's action, and records it in the audit log.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_controller::admission::{SyncRequest, sync_request};
use treekeeper_controller::steps::{drop_advice, drop_owed};
use treekeeper_controller::store::records;
use treekeeper_controller::{self as controller, Runtime, Service as _, rollback};
use treekeeper_engine::{self as engine, Connection, Updates};
use treekeeper_model::code::Code;
use treekeeper_model::pauses::{Hold, Pause};
use treekeeper_model::problem::Kind;
use treekeeper_model::safeguards::Safeguards;
use treekeeper_model::{Failure, Intent, Problem};
use treekeeper_plan::saved::SavedPlan;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::{Line, interventions, summary};
use treekeeper_secrets::masked_reason;
use treekeeper_session::runtime::Tokio;
use treekeeper_status::next;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{
    Action, ActionRequest, LockBody, Overrides, RestoreBody, ResumeBody, Reviewed, RollbackBody, SyncBody,
};
use treekeeper_sync::intervention::{Command as Intervention, Ending, Refusal};
use treekeeper_sync::operation::{Outcome, Receipt, Timestamp};
use treekeeper_sync::remedies::Command;

use super::hints::requested;
use super::own_znodes::write;
use super::performed::Audit;
use super::{ActionResult, CHANGES_SHOWN_MAX, ClusterService, Detail, Run, on_new_session, unless};
use crate::actor::actor;
use crate::operate::lock::CandidateName;
use crate::operate::{audit, intervene};

/// How long a daemon's resume waits for git, so that it is answered in time.
const DAEMON_GIT_MAX: Duration = Duration::from_secs(2);
/// The maximum size of a cluster version that an operator names: the state and the history copy it.
const VERSION_BYTES_MAX: usize = 1_000;
/// Errors that rule out opening a session to write the audit entry.
const WITHOUT_SESSION: [Code; 5] = [
    Code::UNREACHABLE,
    Code::AUTH_FAILED,
    Code::NO_CHROOT,
    Code::NO_QUORUM,
    Code::DEADLINE,
];

/// Returns the request of an action by this process's actor, with the secrets in its reason masked.
pub fn own_request(action: Action, reason: Option<&str>) -> ActionRequest {
    ActionRequest {
        action,
        by: actor(),
        reason: reason.map(masked_reason),
        reviewed: None,
    }
}

/// Refuses arguments that make no sense, before anything connects or is queued.
///
/// # Errors
/// Returns a usage error.
pub fn check_action(action: &Action) -> Result<(), Problem> {
    match action {
        Action::Rollback(rollback) if rollback.target.is_empty() => Err(Problem::usage(
            "`target` must be a commit, tag, branch or number of deployments",
        )),
        Action::Resume(ResumeBody {
            version: Some(version),
            ..
        }) if version.len() > VERSION_BYTES_MAX => Err(Problem::usage(format!(
            "the version is {} bytes; the limit is {VERSION_BYTES_MAX}",
            version.len()
        ))),
        Action::BreakLock(LockBody { node }) => CandidateName::parse(node).map(drop),
        _ => sync_request(Intent::Deploy, None, &action.overrides()).map(drop),
    }
}

impl ClusterService {
    /// Runs an action of a command on a session of its own, and records it.
    ///
    /// # Errors
    /// See [`ClusterService::perform`].
    pub async fn run(
        &self,
        request: &ActionRequest,
        updates: &Updates,
        cancel: &CancellationToken,
    ) -> Result<ActionResult, Problem> {
        let entry = AuditEntry::of(&audit::new_id(), Timestamp::now(), request);
        self.run_as(entry, request, updates, cancel).await
    }

    /// Like [`ClusterService::run`], under this pending entry of the audit log.
    pub(super) async fn run_as(
        &self,
        entry: AuditEntry,
        request: &ActionRequest,
        updates: &Updates,
        cancel: &CancellationToken,
    ) -> Result<ActionResult, Problem> {
        check_action(&request.action)?;
        let command = match &request.action {
            Action::Sync(_) => Some(Command::Sync),
            Action::Rollback(_) => Some(Command::Rollback),
            _ => None,
        };
        // Report unusable settings before connecting.
        if command.is_some() {
            self.repository().and(self.syncer()).and(self.health())?;
        }

        // Routine syncs from cron would flood the audit log, so a sync is recorded only if it names a commit,
        // overrides something or has a reason.
        let audit = match &request.action {
            Action::Sync(sync) if sync.overrides.drop_reload => Audit::Always,
            Action::Sync(sync) if sync.revision.is_some() => Audit::UnlessIdle,
            Action::Sync(sync) => Audit::of_sync(&sync.overrides, request.reason.as_deref()),
            _ => Audit::Always,
        };

        // A sync of the branch's tip begins its fetch now, while the session connects.
        let service = self.fetching(matches!(&request.action, Action::Sync(sync) if sync.revision.is_none()));
        let perform = async |run: &mut Run<'_>| Box::pin(service.perform(request, None, run)).await;
        self.recording(entry, audit, command, updates, cancel, perform)
            .await
    }

    /// Applies a saved plan on a session of its own, and records that if it has overrides or a reason.
    ///
    /// # Errors
    /// Fails if the plan is for other servers or other options. See also [`controller::deploy::sync`].
    pub async fn apply(
        &self,
        saved: Arc<SavedPlan>,
        overrides: &Overrides,
        reason: Option<&str>,
        updates: &Updates,
        cancel: &CancellationToken,
    ) -> Result<ActionResult, Problem> {
        self.check_saved(&saved, overrides.on_drift)?;
        let request = sync_request(Intent::Deploy, None, overrides)?;
        let described = format!("apply of a saved plan{overrides}");
        let entry = audit::new_entry(&Tokio, &self.actor, "apply", &described, reason);

        let apply = async |run: &mut Run<'_>| {
            let receipt = Box::pin(self.apply_saved(&saved, request, run)).await?;
            let requested = requested(Some(saved.revision.to_string()), overrides);
            Ok(self.complete(receipt, Command::Apply, requested, run).await)
        };

        self.recording(
            entry,
            Audit::of_sync(overrides, reason),
            Some(Command::Apply),
            updates,
            cancel,
            apply,
        )
        .await
    }

    /// Runs an action on a borrowed session. A daemon passes the `id` under which it records the action.
    ///
    /// # Errors
    /// Fails if the settings cannot be used, the session is lost, or the action needs a daemon.
    pub async fn perform(
        &self,
        request: &ActionRequest,
        id: Option<&str>,
        run: &mut Run<'_>,
    ) -> Result<ActionResult, Problem> {
        let service = self.acting(request, id);
        let session = &run.connection.session().clone();
        let by = &request.by[..];
        let reason = request.reason.as_deref().map(str::to_owned);

        if let Some(intervention) = Intervention::of(&request.action, reason) {
            return service
                .intervene(intervention, request.reviewed.clone(), run)
                .await;
        }

        match &request.action {
            Action::Sync(sync) => service.deploy(sync, run).await,
            Action::Rollback(rollback) => service.roll_back(rollback, run).await,
            Action::Restore(restore) => service.restore(restore, run).await,
            Action::Retry(retry) => service.retry(retry, run).await,
            Action::Heal(_) | Action::Abort | Action::Approve(_) | Action::Promote(_) | Action::Reject(_) => {
                Err(Problem::error("only a daemon or a fleet can run this action"))
            }
            // The remaining actions only write treekeeper's own znodes. After a cancellation, they get a
            // grace period to learn the outcome.
            action => {
                let written = Tokio
                    .with_cancel_grace(run.cancel, write(action, by, request.reason.clone(), session))
                    .await?;
                if action.resumes_syncs()
                    && let Some(memory) = self.memory()
                {
                    memory.accept_restore();
                }
                Ok(written)
            }
        }
    }

    /// Appends an entry to the audit log, on a session of its own unless `connection` is usable.
    ///
    /// # Errors
    /// Fails on NoAuth, a lost session, or a timeout after 3 s.
    pub async fn record(&self, connection: Option<&Connection>, entry: &AuditEntry) -> Result<(), Problem> {
        match connection.filter(|connection| connection.is_usable()) {
            Some(connection) if self.is_daemon => audit::record(connection.session(), entry).await,
            Some(connection) => audit::record_unless_foreign(connection.session(), entry).await,
            None => audit::record_at(&self.connection, entry).await,
        }
    }

    /// Runs `work` on a new session, and concludes `entry` with its result.
    ///
    /// With a `command`, a failure to connect is reported as that command's receipt.
    async fn recording(
        &self,
        entry: AuditEntry,
        audit: Audit,
        command: Option<Command>,
        updates: &Updates,
        cancel: &CancellationToken,
        work: impl AsyncFnOnce(&mut Run<'_>) -> Result<ActionResult, Problem>,
    ) -> Result<ActionResult, Problem> {
        let mut connection = match (
            engine::open(self.connection_options(), updates, cancel).await,
            command,
        ) {
            (Ok(connection), _) => connection,
            (Err(failure), Some(command)) => return Ok(self.of_receipt(engine::failed(failure), command)),
            (Err(failure), None) => return Err(failure.into()),
        };

        let mut done = work(&mut Run {
            connection: &mut connection,
            updates,
            cancel,
        })
        .await;

        let conclusion = match &done {
            Ok(performed) => audit.covers(performed).then(|| self.to_record(performed)),
            Err(problem) => (problem.kind != Kind::Usage
                && matches!(audit, Audit::Always | Audit::UnlessIdle))
            .then(|| problem.into()),
        };
        // Record the action even after a signal, because it may already have written something.
        // The entry is skipped if the action's error shows that no session is available to write it.
        if let Some(ended) = conclusion
            && !ended.lines.iter().any(is_without_session)
            && let Err(problem) = self
                .record(Some(&connection), &entry.concluded(&ended, Timestamp::now()))
                .await
            && let (Ok(performed), Exit::Done) = (&mut done, ended.exit)
        {
            let warning =
                format!("the action succeeded but could not be recorded in the audit log: {problem}");
            performed.conclusion.lines.push(Line::Warning(warning.into()));
        }

        connection.close().await;
        done
    }

    /// Returns an action's conclusion for the audit log, which lists the changed znodes even if the output does not.
    fn to_record(&self, performed: &ActionResult) -> Conclusion {
        let mut conclusion = performed.conclusion.clone();
        if self.changes_max == 0
            && let Some(receipt) = performed.receipt()
        {
            conclusion
                .lines
                .splice(..0, summary::changes(receipt, CHANGES_SHOWN_MAX));
        }
        conclusion
    }

    /// Runs `work` on another session if it adopts the tree, since that changes which hosts' znode a session reads.
    pub(super) async fn adopting<T>(
        &self,
        overrides: &Overrides,
        run: &mut Run<'_>,
        work: impl AsyncFnOnce(&mut Run<'_>) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        if !overrides.adopt {
            return Box::pin(work(run)).await;
        }

        // The session uses the configured hosts' znode, even if the cluster has recorded another one.
        let mut options = self.connection_options();
        options.session.insists_on_hosts = true;
        on_new_session(options, run.updates, run.cancel, work).await?
    }

    /// Runs a sync that an operator requested, after dropping the owed reloads if the request says so.
    async fn deploy(
        &self,
        SyncBody {
            commit,
            revision,
            overrides,
        }: &SyncBody,
        run: &mut Run<'_>,
    ) -> Result<ActionResult, Problem> {
        let request = SyncRequest {
            reviewed: commit.clone(),
            ..sync_request(Intent::Deploy, revision.clone(), overrides)?
        };

        let mut dropped = None;
        if overrides.drop_reload {
            let session = run.connection.session();
            let steps = match drop_owed(session, &Safeguards::default()).await? {
                None => drop_advice(session).await?,
                steps => steps,
            };
            let text = steps.map_or("No reload was owed.".to_owned(), |steps| {
                format!("Dropped {steps}.")
            });
            dropped = Some(Line::Text(text));
        }

        let receipt = self.sync(&request, &self.operator, run).await?;
        let requested = requested(revision.clone(), overrides);
        let mut performed = self.complete(receipt, Command::Sync, requested, run).await;
        performed.conclusion.lines.splice(..0, dropped);
        Ok(performed)
    }

    async fn roll_back(&self, body: &RollbackBody, run: &mut Run<'_>) -> Result<ActionResult, Problem> {
        let receipt = rollback::run(self, body, &self.operator, run).await?;
        let requested = requested(Some(body.target.clone()), &body.overrides());
        Ok(self.complete(receipt, Command::Rollback, requested, run).await)
    }

    /// Returns the result of a sync, with the details that only an operator's messages need.
    async fn complete(
        &self,
        mut receipt: Receipt,
        command: Command,
        requested: SyncBody,
        run: &mut Run<'_>,
    ) -> ActionResult {
        if matches!(receipt.outcome, Outcome::Applied) {
            self.add_subject(&mut receipt).await;
        }
        self.add_next_steps(&mut receipt, command, requested, run).await;
        self.of_receipt(receipt, command)
    }

    async fn restore(
        &self,
        RestoreBody { number, paths, .. }: &RestoreBody,
        run: &mut Run<'_>,
    ) -> Result<ActionResult, Problem> {
        self.syncer()?;
        let session = run.connection.session();
        let saved = unless(run.cancel, self.read_restore(session, *number, paths)).await?;

        let (receipt, paused) = controller::restore::run(self, saved, run).await?;
        let mut performed = self.of_receipt(receipt, Command::Edit);
        performed.conclusion.lines.extend(paused);
        Ok(performed)
    }

    /// Stops, resumes, pauses or unpins the cluster, and adds hints on what to do next.
    async fn intervene(
        &self,
        mut command: Intervention,
        reviewed: Option<Reviewed>,
        run: &mut Run<'_>,
    ) -> Result<ActionResult, Problem> {
        // Check a named version and expand its abbreviation first, because the hosts will deploy it.
        if let Intervention::Resume {
            version: Some(version),
            ..
        }
        | Intervention::EndPause {
            version: Some(version),
            ..
        } = &mut command
        {
            let git_timeout = if self.is_daemon {
                DAEMON_GIT_MAX
            } else {
                Duration::MAX
            };
            *version = intervene::named_version(
                run.connection,
                std::mem::take(version),
                self.repository().ok(),
                git_timeout,
            )
            .await?;
        }

        // A daemon may deploy the next commit as soon as the pin is gone, so that commit is compared first.
        let relapse = match command {
            Intervention::Unpin => self.relapse_warning(run).await,
            _ => None,
        };

        let mut ending =
            intervene::intervene(run.connection, command, reviewed, &self.actor, run.cancel).await;
        // Resuming a whole stage must not fail because some of its clusters are running.
        if self.is_one_of_several && matches!(ending, Ending::Refused(Refusal::Running(_))) {
            let text = "The cluster is not stopped.";
            return Ok(ActionResult::of(
                Conclusion::done(text),
                &interventions::text_reply(text.to_owned()),
            ));
        }

        if let Ending::Stopped { has_hosts, .. } | Ending::Resumed { has_hosts, .. } = &mut ending {
            *has_hosts = intervene::may_have_hosts(run.connection).await;
        }

        run.cancel
            .run_until_cancelled(add_failures(&mut ending, run.connection))
            .await;

        let next_steps = async {
            match &ending {
                Ending::Resumed { .. } => interventions::next_steps(&intervene::hosts(run.connection).await),
                Ending::Unpinned { pin: Some(_), .. } => Vec::from_iter(relapse.map(Line::warning)),
                Ending::Paused => Vec::from_iter(intervene::pause_warning(run.connection).await),
                Ending::Refused(Refusal::Running(_)) => {
                    // The cluster is not stopped, so the operator may have meant to end a pause.
                    let records = records::read(run.connection.session()).await;
                    let pauses = records.iter().filter_map(|records| records.pauses.partial());
                    let hint = |pause: &Pause| {
                        let mut step = next::end_of(pause);
                        step.text += &format!(" ({})", pause.details());
                        Line::of_step(&step)
                    };
                    pauses
                        .flat_map(|pauses| pauses.lasting(Timestamp::now()))
                        .map(hint)
                        .collect()
                }
                _ => Vec::new(),
            }
        };
        let next_steps = run
            .cancel
            .run_until_cancelled(next_steps)
            .await
            .unwrap_or_default();

        let problem = match &ending {
            Ending::Refused(refusal) => Some(Problem::of(Kind::Refused, refusal.into())),
            Ending::Failed(failure) => Some(failure.clone().into()),
            Ending::Unknown(doubt) => Some(Problem::of(Kind::Unknown, doubt.into())),
            _ => None,
        };
        Ok(ActionResult {
            problem: problem.map(|problem| {
                next_steps
                    .iter()
                    .map(Line::phrase)
                    .fold(problem, Problem::with_hint)
            }),
            ..ActionResult::of(
                Conclusion::of_intervention(&ending, &next_steps),
                &interventions::reply(&ending, &next_steps),
            )
        })
    }

    /// Returns the result of an action that consists of one operation.
    pub fn of_receipt(&self, receipt: Receipt, command: Command) -> ActionResult {
        let verb = match command {
            Command::Rollback => "Rolled back",
            Command::Edit => "Done",
            _ => "Synced",
        };
        ActionResult {
            conclusion: Conclusion::listing(&receipt, command, verb, self.changes_max),
            problem: None,
            detail: Detail::Operation(Box::new(receipt), command),
        }
    }
}

/// Adds to `ending` what the ledger and the pauses say about the commit that was unpinned or resumed.
async fn add_failures(ending: &mut Ending, connection: &Connection) {
    match ending {
        Ending::Unpinned {
            pin: Some(_),
            rejected,
            is_paused,
        } => {
            let Ok(records) = records::read(connection.session()).await else {
                return;
            };
            let ledger = records.ledger.known().ok().and_then(Option::as_deref);
            *rejected = ledger.and_then(|ledger| ledger.kept_out().cloned());
            let mut pauses = records
                .pauses
                .partial()
                .into_iter()
                .flat_map(|pauses| pauses.lasting(Timestamp::now()));
            *is_paused = pauses.any(|pause| matches!(pause.hold, Hold::Sync { .. }));
        }
        Ending::Resumed {
            version,
            failed: failed @ None,
            ..
        } => {
            let records = records::read(connection.session()).await.ok();
            *failed = records
                .and_then(|records| records.ledger.known().ok()?.as_ref()?.failed_deploy())
                .filter(|deploy| version.is(&deploy.commit));
        }
        _ => {}
    }
}

fn is_without_session(line: &Line) -> bool {
    matches!(line, Line::Problem { code: Some(code), text, .. }
        if WITHOUT_SESSION.contains(code) || **text == *Failure::interrupted_before_writing().message)
}
