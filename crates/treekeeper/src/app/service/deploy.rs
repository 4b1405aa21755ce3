//! Syncs, rollbacks and edits, with their gates before the write and their steps after it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::OptionFuture;
use tokio_util::sync::CancellationToken;
use treekeeper_core::model::{Intent, OnDrift, Revision};
use treekeeper_core::operation::{Failure, Mode, Outcome, Receipt};
use treekeeper_core::plan::saved::SavedPlan;
use treekeeper_core::promotion::{self, Aim, Facts, Member, Standing};
use treekeeper_core::report::conclusion::Conclusion;

use super::{ClusterService, Run, StageGates};
use crate::app::deploy::request::SyncRequest;
use crate::app::deploy::rollback::{Target, deployed_before};
use crate::app::deploy::syncer::Syncer;
use crate::app::deploy::{admission, plan_file, run, sync};
use crate::app::operate::{ledger, pause};
use crate::app::problem::Problem;
use crate::app::promotion::wait::{GRACE, Wait};
use crate::app::promotion::watch::Watch;
use crate::app::repository::Repository;
use crate::engine::{self, Job, Link, Updates};
use crate::zk::Session;

impl ClusterService {
    /// Syncs, rolls back or only plans, after adding the holds and the gates of verdicts and stages to the request.
    ///
    /// # Errors
    /// A gate that cannot be judged; a commit other than the reviewed one. The operation's own end is in the receipt.
    pub async fn sync(
        &self,
        mut request: SyncRequest,
        mode: Mode,
        run: &mut Run<'_>,
    ) -> Result<Receipt, Problem> {
        let repository = self.repository()?;
        let was_rejected = request
            .aim
            .as_ref()
            .map(|aim| matches!(aim.wait, Some(promotion::Wait::Rejected(_))));
        self.admit(&mut request, mode, run).await?;
        let is_forced = request.grants.force && request.intent != Intent::Rollback;
        let forgives = is_forced && self.stage.is_none() && self.health()?.is_some();
        let syncer = Syncer {
            forgives,
            ..self.syncer()?.clone()
        };
        let job = sync::sync(&syncer, repository, &request, mode);
        if request.intent == Intent::Rollback {
            let (session, cancel) = (run.link.session().clone(), run.cancel);
            let (mut receipt, known) =
                tokio::join!(self.operate(&syncer, job, run), self.verdicts(&session, cancel));
            receipt.warnings.extend(
                receipt
                    .revision
                    .as_ref()
                    .and_then(|commit| known.failure_warning(commit)),
            );
            return Ok(receipt);
        }
        let mut receipt = self.operate(&syncer, job, run).await;
        // A daemon's own look is about the stage's commit even if it only plans.
        let is_of_stage =
            was_rejected.is_some() || (mode == Mode::Apply && request.admission.withheld.is_empty());
        if let Some(gates) = self.stage.as_ref().filter(|_| is_of_stage) {
            let noted = admission::note_files(
                run.link.session(),
                &gates.cluster,
                &receipt,
                was_rejected == Some(true),
            );
            receipt.warnings.extend(
                noted
                    .await
                    .err()
                    .map(|why| format!("cannot record the commit's failure: {why}")),
            );
        }
        self.conclude((&syncer, repository), &mut receipt, run).await?;
        Ok(receipt)
    }

    /// Returns the verdicts of all clusters that can be read, or outside of a stage those of this one.
    async fn verdicts(&self, session: &Session, cancel: &CancellationToken) -> Facts {
        let members = match &self.stage {
            Some(gates) => gates.fleet.members(cancel).await,
            None => {
                let stored = cancel.run_until_cancelled(ledger::stored(session)).await;
                let ledger = Arc::new(stored.and_then(Result::ok).flatten().unwrap_or_default());
                let standing = Standing {
                    ledger,
                    ..Standing::default()
                };
                vec![Member {
                    name: "this cluster".to_owned(),
                    standing,
                    ..Member::default()
                }]
            }
        };
        Facts {
            members,
            ..Facts::default()
        }
    }

    /// Runs a job, and then the steps that are owed.
    pub async fn operate(&self, syncer: &Syncer, job: Job, run: &mut Run<'_>) -> Receipt {
        let mut receipt = Box::pin(engine::drive(job, run.link, run.updates, run.cancel)).await;
        syncer.remember(&mut receipt);
        // A daemon's watcher retries what earlier operations have left, so that a poll never waits for Solr.
        if !self.is_daemon || matches!(receipt.outcome, Outcome::Applied) || syncer.order.is_some() {
            run::follow_up(syncer, run.link, &mut receipt, (run.updates, run.cancel)).await;
        }
        receipt
    }

    /// Runs an import, an edit or a comparison on a session of its own.
    ///
    /// # Errors
    /// Settings that cannot be used.
    pub async fn edit(
        &self,
        job: Job,
        updates: &Updates,
        cancel: &CancellationToken,
    ) -> Result<Receipt, Problem> {
        Ok(run::run(self.syncer()?, job, (updates, cancel)).await)
    }

    /// Waits until the hosts have a commit and its health period is over, running the checks unless a daemon does.
    ///
    /// # Errors
    /// Settings that cannot be used.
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
        Ok(wait.here(self.syncer()?, self.repository()?, check, cancel).await)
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
        request.revision = self.stage.as_ref().map(|_| saved.revision.to_string());
        self.admit(&mut request, Mode::Apply, run).await?;
        let (syncer, repository) = (self.syncer()?, self.repository()?.clone());
        let job = sync::apply(syncer, repository.clone(), Arc::clone(saved), &request);
        let mut receipt = self.operate(syncer, job, run).await;
        self.conclude((syncer, &repository.at(&saved.options.path)), &mut receipt, run)
            .await?;
        Ok(receipt)
    }

    /// Returns the commit, tag or branch that the target of a rollback means, with warnings about the history.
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

    /// Responds to a refused reload; after an automatic sync, the daemon's watcher does.
    async fn conclude(
        &self,
        (syncer, repository): (&Syncer, &Repository),
        receipt: &mut Receipt,
        run: &mut Run<'_>,
    ) -> Result<(), Problem> {
        if let Some(check) = self
            .health()?
            .filter(|_| !self.is_daemon || syncer.order.is_some())
        {
            Box::pin(
                Watch {
                    check,
                    syncer,
                    repository,
                }
                .conclude(run.link, receipt, run.cancel),
            )
            .await;
        }
        Ok(())
    }

    async fn admit(&self, request: &mut SyncRequest, mode: Mode, run: &mut Run<'_>) -> Result<(), Problem> {
        let cancel = run.cancel;
        self.admit_by_stage(request, mode, cancel).await?;
        let stored = async {
            let admitted = self.admit_by_cluster(request, mode, run.link.session()).await;
            if admitted.is_ok() || run.link.is_usable() || self.is_daemon {
                return admitted;
            }
            // An operation survives the loss of its session, and so does its admission.
            *run.link = Link::open(self.access()).await?;
            self.admit_by_cluster(request, mode, run.link.session()).await
        };
        cancel
            .run_until_cancelled(stored)
            .await
            .ok_or_else(Failure::interrupted_before_writing)??;
        if let Some(reviewed) = request.reviewed.take() {
            let actual = self.resolve(request.revision.as_deref(), cancel).await?;
            let which = request
                .revision
                .as_ref()
                .map_or("the newest commit", |_| "the target");
            check_reviewed(&reviewed, &actual, which)?;
            request.revision = Some(reviewed.to_string());
        }
        Ok(())
    }

    async fn admit_by_cluster(
        &self,
        request: &mut SyncRequest,
        mode: Mode,
        session: &Session,
    ) -> Result<(), Problem> {
        // The plan of a pull request is not about the gates of a stage.
        let is_pull_request = mode == Mode::Plan && request.intent != Intent::Rollback && request.is_named();
        let may_lack_stage = self.stage.is_none() && !is_pull_request;
        let stored = OptionFuture::from(may_lack_stage.then(|| ledger::stored(session)));
        let (held, stored) = tokio::join!(pause::held(session), stored);
        // An operator's repair reverts all drift, as a requested heal does.
        request.held = Some(held?)
            .filter(|_| request.intent != Intent::Repair)
            .unwrap_or_default();
        if let Some(stored) = stored {
            admission::without_stage(session, request, mode, (stored, self.section.as_deref())).await?;
        }
        if self.health()?.is_some() {
            let stage = self.stage.as_ref().map(StageGates::record);
            admission::by_verdicts(session, request, mode, stage.as_ref()).await?;
        }
        Ok(())
    }

    async fn admit_by_stage(
        &self,
        request: &mut SyncRequest,
        mode: Mode,
        cancel: &CancellationToken,
    ) -> Result<(), Problem> {
        // The plan of a pull request is not about its stage's gates.
        let is_gated =
            request.intent != Intent::Rollback && (mode != Mode::Plan || request.revision.is_none());
        match (request.aim.take(), &self.stage, &self.newest) {
            (Some(aim), gates, _) => admission::aim_at(request, aim, gates.as_ref().map(|it| &it.stage[..])),
            (None, Some(gates), newest) if is_gated => {
                let facts = gates.fleet.facts(newest.as_ref(), cancel).await?;
                let asked = match &request.revision {
                    Some(revision) => Some(self.resolve(Some(revision), cancel).await?),
                    None => None,
                };
                admission::in_stage(request, &facts, &gates.cluster, asked.as_ref())?;
            }
            (None, _, Some(newest)) if request.revision.is_none() => {
                admission::aim_at(
                    request,
                    Aim {
                        commit: newest.clone(),
                        wait: None,
                    },
                    None,
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Asks git for a commit, tag or branch, or for the newest commit; it waits for the remote at most 10 s.
    ///
    /// # Errors
    /// A git failure, a cancel.
    pub async fn resolve(
        &self,
        revision: Option<&str>,
        cancel: &CancellationToken,
    ) -> Result<Revision, Problem> {
        Ok(engine::resolve(self.repository()?.source(revision).for_a_look(), cancel).await?)
    }

    /// Checks that an action would use the commit whose plan was reviewed.
    ///
    /// # Errors
    /// Another commit is deployed.
    pub async fn check_deployed(reviewed: &Revision, session: &Session) -> Result<(), Problem> {
        let deployed = crate::app::operate::status::deployed(session).await?;
        check_reviewed(reviewed, &deployed.revision, "the deployed commit")
    }
}

/// Checks that an action would use the commit whose plan was reviewed.
fn check_reviewed(reviewed: &Revision, actual: &Revision, which: &str) -> Result<(), Problem> {
    if reviewed == actual {
        return Ok(());
    }
    let message = format!("the reviewed plan was for {reviewed:.12}, but {which} is now {actual:.12}");
    Err(Problem::refused(message).with_hint("review the plan again"))
}
