//! The last phase of an operation: it shows the plan, enforces the delete budget, commits, and replans after a
//! conflict.
//!
//! `transaction` builds the transactions; `lost_reply` recovers from lost replies.

use std::sync::Arc;

use super::{
    CommitAnswer, Denial, Event, Failure, FailureKind, Goal, Mode, OpFault, Operation, OperationStep,
    Outcome, REPLANS_MAX, Request, Right, Timestamp, acl_phase, denial,
};
use crate::code::Code;
use crate::gate::Blocker;
use crate::model::remedy::{Fix, Inspect, Retry};
use crate::model::{Intent, ZnodePath};
use crate::plan::acls::AclFault;
use crate::plan::saved::PlanBase;
use crate::plan::{self, Plan, TakeoverLosses};

impl Operation {
    /// Handles a finished plan: shows it, finds it empty, or begins to apply it.
    pub(super) fn planned(&mut self, plan: Arc<Plan>, drift: Option<Blocker>, now: Timestamp) -> Request {
        self.plan = Some(plan.clone());
        self.attempt.is_permitted = false;
        // This plan was made only to find out whether an edit was applied after its reply was lost.
        if self.is_verifying_edit {
            return self.edit_verified();
        }

        let is_announced = self.options.policy.intent == Intent::Rollback
            || (self.restored().is_some() && self.attempt.replans == 0);
        if self.options.mode == Mode::Apply && is_announced {
            let batches = plan::batches(&plan, &self.context.batch_limits).unwrap_or_default();
            self.output.events.push(Event::Planned(plan.concealed(), batches));
        }

        // Collect every blocker, so that the operator sees all of them at once.
        let mut blockers = protected(&plan);
        blockers.extend(self.losses(&plan));
        blockers.extend(drift);
        blockers.extend(self.configset_blockers());
        blockers.extend(self.acl_blockers());
        self.warn_of_masked_acls(&plan);
        blockers.extend(self.backup_blocker());

        match self.options.mode {
            Mode::Plan => {
                self.receipt.blockers.extend(blockers);
                self.end_planned(now)
            }
            Mode::DryRun | Mode::Apply if !blockers.is_empty() => self.refuse(blockers),
            Mode::DryRun => self.end_planned(now),
            Mode::Apply => self.ask_solr_before_write(&plan),
        }
    }

    /// Sends the plan with its backup, or first the backup alone if they do not fit into one transaction.
    pub(super) fn send_plan(&mut self) -> Request {
        let plan = self.plan.clone().unwrap_or_default();
        let now = self.clock.now;

        let with_backup = if !self.backup.ops.is_empty() && self.is_backup_small() {
            self.assemble(&plan, &self.backup.ops, now)
                .ok()
                .filter(|commitment| commitment.transactions().len() == 1)
        } else {
            None
        };
        let mut writes_ahead = with_backup.is_none() && !self.backup.ops.is_empty();
        let commitment = match with_backup.map_or_else(|| self.assemble(&plan, &[], now), Ok) {
            Ok(commitment) => commitment,
            Err(failure) => return self.fail(failure),
        };

        self.receipt.transactions = self.attempt.earlier_parts.transactions + commitment.transactions().len();
        if commitment.transactions().is_empty() {
            // Another client has made the changes, so do not report the batches of an earlier plan.
            self.receipt.batches.clear();
            return self.end(Outcome::Applied);
        }
        self.receipt.batches = plan::batches(&plan, &self.context.batch_limits).unwrap_or_default();

        // If batches will overwrite data without a backup, the history must record that first.
        writes_ahead |= self.announce_unsaved() && commitment.transactions().len() > 1;
        // A denial between batches would leave the plan half applied; a single transaction fails atomically.
        let several = writes_ahead || commitment.transactions().len() > 1;
        let mut acls = self.backup.acls.clone();
        acls.extend(self.restored_acls(&plan));
        // Probes are temporary znodes that test whether the server accepts each new ACL.
        acls.extend(acl_phase::probes(&plan));
        let commitment = Arc::new(commitment.with_acls(acls));
        let largest_request = self.largest_request(&commitment);
        // Without a commitment, the backup is sent first, and this function then runs again.
        self.attempt.commitment = if writes_ahead { None } else { Some(commitment) };

        if several && !self.attempt.is_permitted {
            return self.request(
                OperationStep::CheckingAccess,
                Request::CheckAccess(plan, largest_request),
            );
        }
        self.access_checked(Vec::new())
    }

    /// Ends the operation by showing the plan, with the number of transactions that it would take.
    fn end_planned(&mut self, now: Timestamp) -> Request {
        let plan = self.plan.clone().unwrap_or_default();
        self.receipt.origins = self.origins(&plan);
        self.receipt.needs_repair =
            self.options.mode == Mode::Plan && !plan.is_empty() && self.is_already_deployed();
        let limits = self.context.batch_limits.clone();
        match plan::batches(&plan, &limits) {
            Ok(batches) => {
                self.receipt.batches = batches;
                let repository = self
                    .commit
                    .target
                    .as_ref()
                    .map(|target| target.repository.clone());
                self.receipt.base = repository.map(|repository| PlanBase::new(repository, &self.cluster));
                if self.is_checked() {
                    return self.check_on_server(&plan, now);
                }
                self.end(Outcome::Planned)
            }
            Err(too_large) => self.end(Outcome::Failed(super::transaction::too_large_failure(&too_large))),
        }
    }

    /// Returns the blockers for deletions that are not protected but need an explicit grant.
    fn losses(&self, plan: &Plan) -> Vec<Blocker> {
        let granted = self.options.policy.overrides.allow_delete;
        let over = plan.over_budget(&self.context.delete_budget, granted);
        let unmanaged = self
            .not_taken_over(plan)
            .filter(|unmanaged| unmanaged.allowance() > granted.unwrap_or(0));
        let over = over.into_iter().map(Blocker::TooManyDeletes);
        over.chain(unmanaged.map(Blocker::NotTakenOver)).collect()
    }

    /// Returns the plan's deletions in top-level znodes that no sync has managed so far.
    fn not_taken_over(&self, plan: &Plan) -> Option<TakeoverLosses> {
        if !matches!(self.goal, Goal::Sync) || plan.losses.is_empty() {
            return None;
        }
        let state = self.cluster.state.state();
        let managed = state.iter().flat_map(|state| state.roots.union(&state.orphans));
        let taken_over = self.options.policy.overrides.take_over.iter();
        let taken_over = taken_over.filter_map(|root| root.prefixes().next_back());
        TakeoverLosses::of(plan, &managed.map(String::as_str).chain(taken_over).collect())
    }

    pub(super) fn access_checked(&mut self, mut denied: Vec<Denial>) -> Request {
        // These znodes get an ACL that lets us write before their data are written.
        denied.retain(|denial| {
            self.plan
                .as_ref()
                .is_none_or(|plan| plan.acls.change_at(&denial.path).is_none())
        });
        self.attempt.is_permitted = denied.is_empty();
        match self.attempt.commitment.clone() {
            _ if !denied.is_empty() => self.refuse_denied(denied),
            Some(commitment) => self.request(OperationStep::Committing, Request::Commit(commitment)),
            None => self.write_ahead(),
        }
    }

    pub(super) fn refuse_denied(&mut self, denied: Vec<Denial>) -> Request {
        let list = match denied.as_slice() {
            [] => match &self.attempt.denied {
                Some(place) => Denial::of(Right::Write, place).to_string(),
                None => "writing a znode of the plan, the version or treekeeper's state".to_owned(),
            },
            several => denial::list(several),
        };
        self.fail_denied(&list)
    }

    fn fail_denied(&mut self, actions: &str) -> Request {
        let nothing = if self.attempt.progress.is_none() {
            "; nothing was written"
        } else {
            ""
        };
        let failure = Failure::new(format!("ZooKeeper denies {actions}{nothing}"))
            .with_code(Code::DENIED)
            .with_remedy(Fix::GrantAccess);
        self.fail(failure)
    }

    /// Handles the result of the commit.
    pub(super) fn committed(&mut self, answer: CommitAnswer) -> Request {
        match answer {
            CommitAnswer::Applied { zxid } => {
                self.receipt.zxid = zxid;
                self.applied()
            }
            CommitAnswer::Halted { transactions } => {
                self.record_applied(transactions);
                self.advance(transactions);
                self.fail(Failure::interrupted())
            }
            // A reply was lost. The barrier is a write on the same session: once it is answered, nothing is
            // in flight, and the cluster shows the outcome.
            CommitAnswer::Unknown(_) => self.request(OperationStep::AwaitingBarrier, Request::Barrier),
            CommitAnswer::Rejected {
                transaction,
                operation,
                cause,
            } => self.rejected(transaction, operation, cause),
            CommitAnswer::AclRejected {
                transactions,
                path,
                cause,
            } => {
                self.record_applied(transactions);
                self.advance(transactions);
                self.refused_at("set the ACL of", path, cause)
            }
        }
    }

    /// Continues after the plan was applied.
    pub(super) fn applied(&mut self) -> Request {
        self.receipt.outcome = Outcome::Applied;
        self.candidates.clear();
        self.note_applied_backup();
        let plan = self.plan.clone().unwrap_or_default();
        if !plan.changes.is_empty() {
            self.note_drift(&plan);
        }
        self.verify_acls()
    }

    /// Handles a rejected transaction according to the operation in it that failed.
    fn rejected(&mut self, transaction: usize, operation: Option<usize>, cause: OpFault) -> Request {
        self.record_applied(transaction);
        self.advance(transaction);
        let Some(operation) = operation else {
            // ClickHouse Keeper can deny a transaction without saying which operation is at fault.
            if cause == OpFault::NoAuth {
                let plan = self.plan.clone().unwrap_or_default();
                return self.request(OperationStep::ListingDenials, Request::CheckAccess(plan, 0));
            }
            let failure = Failure::new(format!("the server refused the plan: {cause}"));
            return self.fail(
                failure
                    .with_code(Code::SERVER_REFUSED)
                    .with_remedy(cause.remedy()),
            );
        };

        let place = self.place(transaction, operation);

        // Every transaction begins with the fence, which checks each candidate of the lock.
        if operation < self.candidates.len() && matches!(cause, OpFault::NoNode | OpFault::BadVersion) {
            return self.lock_lost();
        }

        // A rejected write to the history or the backups is left out of the next attempt.
        if self.is_undeletable(transaction, operation) || self.is_backup_refused(&place, &cause) {
            return match self.count_conflict(place.as_str()) {
                Some(request) => request,
                None => self.reread_under_lock(),
            };
        }

        // Another client could replace this znode while decrypted data are written to it.
        if cause == OpFault::Unguarded {
            let fault = AclFault::Replaceable(place);
            return self.refuse(vec![Blocker::Acl { fault, more: 0 }]);
        }

        if cause == OpFault::NoAuth {
            let plan = self.plan.clone().unwrap_or_default();
            self.receipt.warnings.clear();
            self.attempt.denied = Some(place.clone());
            // Listing the plan's denials would add nothing for a later batch, whose permissions were checked
            // in advance, or for the cluster's own znodes, which are not in the plan.
            let is_known = transaction > 0
                || place.is_within(&self.hosts_path())
                || place.names().next() == Some("treekeeper");
            return if is_known {
                let action = Denial::of(Right::Write, &place).to_string();
                self.fail_denied(&action)
            } else {
                self.request(OperationStep::ListingDenials, Request::CheckAccess(plan, 0))
            };
        }

        self.refused_at("write", place, cause)
    }

    /// Replans after a conflict at `place`, and fails after any other rejection.
    pub(super) fn refused_at(&mut self, action: &str, place: ZnodePath, cause: OpFault) -> Request {
        if !cause.is_conflict() {
            let shown = crate::model::printable(place.as_str()).into_owned();
            let failure = Failure::new(if acl_phase::is_probe(&place) {
                format!("the server refused an ACL of the rules: {cause}")
            } else {
                format!("the server refused to {action} {shown}: {cause}")
            });
            return self.fail(
                failure
                    .with_code(Code::SERVER_REFUSED)
                    .with_remedy(cause.remedy()),
            );
        }

        if let Some(request) = self.saved_plan_conflict(place.clone(), cause) {
            return request;
        }
        match self.count_conflict(place.as_str()) {
            Some(request) => request,
            None => self.reread_under_lock(),
        }
    }

    /// Records that this many transactions were applied; zero keeps the earlier progress.
    fn advance(&mut self, transactions: usize) {
        if transactions == 0 {
            return;
        }
        let Some(commitment) = &self.attempt.commitment else {
            return;
        };
        let all = commitment.transactions().len();
        self.attempt.progress = Some(match self.goal {
            // The marker and the final transaction are not batches.
            Goal::Sync => (transactions - 1, all.saturating_sub(2)),
            Goal::Edit(_) => (transactions, all),
        });
    }

    /// Records and describes the part of the plan that was applied, for an operation that ends early.
    pub(super) fn report_applied_part(&mut self) -> Option<String> {
        self.receipt.applied_part = self.attempt.progress;
        let (step, steps) = self.attempt.progress?;
        let marked = match self.goal {
            Goal::Sync => ", which is marked as incomplete",
            Goal::Edit(_) => "",
        };
        Some(format!("{step} of {steps} batches were applied{marked}"))
    }

    /// Ends the operation because a policy or ALL STOP forbids it; applied batches are still reported.
    pub(super) fn refuse(&mut self, blockers: Vec<Blocker>) -> Request {
        let applied = self.report_applied_part();
        self.receipt.warnings.extend(applied);
        self.end(Outcome::Refused(blockers))
    }

    /// Ends the operation with a failure that also reports the applied batches.
    pub(super) fn fail(&mut self, mut failure: Failure) -> Request {
        let Some(landed) = self.report_applied_part() else {
            return self.end(Outcome::Failed(match failure.kind {
                FailureKind::Interrupted => {
                    Failure::interrupted_before_writing().with_remedy(Retry::FromTheStart)
                }
                FailureKind::Error | FailureKind::SessionLost | FailureKind::ConnectionBreaks => failure,
            }));
        };

        let repair = match self.goal {
            // The cluster is already pinned, so a plain sync would be refused.
            Goal::Sync if self.options.policy.intent == Intent::Rollback => Retry::ForTheRest,
            Goal::Sync => Retry::BySync,
            Goal::Edit(_) => Retry::ForTheRest,
        };
        failure.message.push_str(&format!("; {landed}"));
        self.end(Outcome::Failed(failure.with_remedy(repair)))
    }

    /// Ends the operation because the lock was lost.
    pub(super) fn lock_lost(&mut self) -> Request {
        self.candidates.clear();
        let failure = Failure::new("the cluster lock was lost while the plan was being applied");
        let failure = failure.with_code(Code::LOCK_LOST);
        self.fail(match self.attempt.progress {
            None => failure.with_remedy(Retry::WithTheLock),
            Some(_) => failure.with_remedy(Inspect::LockHolder),
        })
    }

    /// Returns the path of an operation in a transaction.
    fn place(&self, transaction: usize, operation: usize) -> ZnodePath {
        let find = || {
            let commitment = self.attempt.commitment.as_ref()?;
            let transaction = commitment.transactions().get(transaction)?;
            let after_head = operation.checked_sub(transaction.head.len());
            match after_head {
                None => Some(transaction.head[operation].path().clone()),
                Some(index) if index < transaction.changes.len() => Some(
                    commitment.plan().changes[transaction.changes.start + index]
                        .path()
                        .clone(),
                ),
                Some(index) => Some(
                    transaction
                        .tail
                        .get(index - transaction.changes.len())?
                        .path()
                        .clone(),
                ),
            }
        };
        find().unwrap_or_else(ZnodePath::root)
    }

    /// Counts a conflict with another client, and ends the operation if there were too many.
    pub(super) fn count_conflict(&mut self, place: &str) -> Option<Request> {
        self.attempt.replans += 1;
        if self.attempt.replans <= REPLANS_MAX {
            return None;
        }
        let shown = crate::model::printable(place).into_owned();
        Some(
            self.fail(
                Failure::new(format!(
                    "other clients kept changing the tree: {REPLANS_MAX} plans hit a conflict, the \
                 last one at {shown}"
                ))
                .with_code(Code::PLAN_STALE)
                .with_remedy(Retry::AfterStoppingOtherWriter),
            ),
        )
    }

    /// Counts a plan whose reply was lost, and ends the operation if there were too many.
    pub(super) fn count_lost_reply(&mut self) -> Option<Request> {
        self.attempt.replans += 1;
        if self.attempt.replans <= REPLANS_MAX {
            return None;
        }
        Some(
            self.fail(
                Failure::new(format!(
                    "the plan was sent {} times, and the connection was lost each time",
                    self.attempt.replans
                ))
                .with_kind(FailureKind::ConnectionBreaks)
                .with_code(Code::CONNECTION_BREAKS)
                .with_remedy(Retry::OnSteadyConnections),
            ),
        )
    }
}

/// Returns a blocker for each protected glob that the plan's deletions match.
fn protected(plan: &Plan) -> Vec<Blocker> {
    let mut blockers: Vec<Blocker> = Vec::new();
    for found in &plan.protected {
        let same = blockers.iter_mut().find_map(|blocker| match blocker {
            Blocker::Protected { more, protection, .. } if *protection == found.by => Some(more),
            _ => None,
        });
        match same {
            Some(more) => *more += 1,
            None => blockers.push(Blocker::Protected {
                path: found.path.as_str().to_owned(),
                more: 0,
                protection: found.by.clone(),
            }),
        }
    }
    blockers.extend(plan.nested.iter().cloned().map(Blocker::OtherCluster));
    blockers
}
