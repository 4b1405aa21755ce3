//! One sync, plan or edit. `steps.rs` has its nine steps in order, and each step has a module.
//!
//! Nothing here reads a clock or does input and output: every request goes to a [`Shell`], so the same operation runs
//! over a real server and in the simulator. A crash is a future that is dropped at one of those requests.

mod back_up;
mod commit;
mod evaluate;
mod fetch;
mod gates;
mod honoring;
mod lock;
mod planning;
mod preview;
mod progress;
mod read;
mod release;
mod run;
#[cfg(test)]
mod stepper;
mod steps;
#[cfg(test)]
mod tests;
mod transactions;
mod types;

use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use treekeeper_model::safeguards::Safeguard;
use treekeeper_model::{DesiredNode, Intent, Layers, Tree};
use treekeeper_plan::DiffCache;
use treekeeper_plan::saved::SavedPlan;
use treekeeper_secrets::Redaction;
use treekeeper_sources::Rules;

use self::progress::Progress;
use self::run::Run;
use crate::action::Overrides;
use crate::gate::Policy;

pub use jiff::Timestamp;
use preview::overtaken;
pub use preview::overtaken::OVERTAKEN;
pub use read::unusable::unusable;
pub(crate) use transactions::acl_phase::ACL_GROUP_MAX;
pub use types::answer::{
    BarrierAnswer, CommitAnswer, Evaluation, Fetched, LockAnswer, OpFault, ServerCheckAnswer, Survey,
    ValidFiles,
};
pub use types::commitment::{Commitment, Op, Transaction};
pub use types::denial::{Denial, Right};
pub use types::held::LockHeld;
pub use types::hooks::{ApprovalRequest, FollowUpRules, Hook};
pub use types::known::KnownCommits;
pub use types::lineage::{AclLineage, LineageQuery};
pub use types::options::{CommitChoice, Context, Edit, EditOptions, HeldDrift, Mode, Restore, SyncOptions};
pub use types::outcome::{Event, FETCH_OVERDUE, FollowUp, FollowUpEnd, Outcome, Receipt, Watcher};
pub use types::refusal::{CheckOutcome, Refusal};
pub use types::restricted::Restricted;
pub use types::results::{Before, CommitFiles, CommitOrigin, Gates, Guidance, PlanChecks, Preview, Writes};
pub use types::saving::{Backup, BackupRules, Store, Unsaved};
pub use types::scope::Scope;
pub use types::shell::{Absent, AbsentNodes, Depth, FilesRequest, OnlineShell, Pending, Shell};
pub(crate) use types::stale::PREVIEW_OUTDATED;
pub use types::stale::Stale;

/// How often a plan is made again when the tree changes under it (docs/internals/protocol.md).
pub(crate) const REPLANS_MAX: usize = 5;

/// The description of one sync, plan or edit.
#[derive(Debug)]
pub struct Operation {
    goal: Goal,
    options: SyncOptions,
    context: Context,
    /// Set for a plan against a snapshot, which has hashes in place of values.
    redaction: Option<Redaction>,
    /// The only plan that may be applied.
    saved: Option<Arc<SavedPlan>>,
    checks_on_server: bool,
    /// Whether a plan against a snapshot assumes that an index holds every deployed field.
    assumes_indexes: bool,
    /// Why the configured Solr cannot be reloaded from this chroot; safe to print.
    solr_fault: Option<String>,
    /// The cluster's reloads and commands that this machine cannot run.
    left_steps: Vec<Safeguard>,
}

/// The kind of operation.
#[derive(Debug)]
enum Goal {
    Sync,
    Edit(Box<EditOptions>),
}

impl Operation {
    /// Returns a sync (or plan) that has not begun.
    pub fn sync(mut options: SyncOptions, context: Context) -> Operation {
        let policy = &mut options.policy;
        // A rollback goes to its commit regardless of the history.
        policy.overrides.allow_rewind |= policy.intent == Intent::Rollback;
        // An automatic rollback waits for no host; the first reading decides whether it lifts a stop.
        policy.overrides.force.hosts |= options.admission.undoes.is_some();
        policy.overrides.force.stop |= options.admission.undoes.is_some();
        options.rules.layers = Layers::of_path(&options.path);
        let lacking = options.admission.lacking.clone();
        Operation::new(Goal::Sync, options, context).honoring(&lacking)
    }

    /// Returns an import, `set` or `ln` that has not begun.
    pub fn edit(edit: EditOptions, context: Context) -> Operation {
        let options = SyncOptions {
            mode: if edit.dry_run { Mode::DryRun } else { Mode::Apply },
            policy: edit.policy.clone(),
            ..SyncOptions::default()
        };
        let operation = Operation::new(Goal::Edit(Box::new(edit)), options, context);
        let lacking = operation.restored().map(|restore| restore.lacking.clone());
        operation.honoring(&lacking.unwrap_or_default())
    }

    /// Returns an operation that applies a saved plan; the plan's own settings override `options`.
    pub fn apply(saved: Arc<SavedPlan>, options: SyncOptions, context: Context) -> Operation {
        let options = SyncOptions {
            policy: Policy {
                // An equal version is planned too: the plan may be about drift.
                intent: Intent::Repair,
                overrides: Overrides {
                    prune_roots: saved.options.prune_roots,
                    ..options.policy.overrides
                },
                ..options.policy
            },
            wanted: CommitChoice::Named,
            bump: saved.options.bump,
            prunes_deployed: saved.options.only_prunes,
            path: saved.options.path.clone(),
            rules: Rules {
                overlay: saved.options.overlay,
                ..options.rules
            },
            ..options
        };

        Operation {
            saved: Some(saved),
            ..Operation::sync(options, context)
        }
    }

    fn new(goal: Goal, options: SyncOptions, context: Context) -> Operation {
        Operation {
            goal,
            options,
            context,
            redaction: None,
            saved: None,
            checks_on_server: false,
            assumes_indexes: false,
            solr_fault: None,
            left_steps: Vec::new(),
        }
    }

    /// Plans under the redaction that the live tree will be read with; only for read-only operations.
    pub fn under(mut self, redaction: Redaction) -> Operation {
        self.redaction = Some(redaction);
        self
    }

    /// Sets whether a schema change that an index could not take blocks a plan against a snapshot.
    pub fn assuming_indexes(mut self, assumes: bool) -> Operation {
        self.assumes_indexes = assumes;
        self
    }

    /// Enables the server-side dry run for a plan that is only shown.
    pub fn with_server_check(mut self) -> Operation {
        self.checks_on_server = true;
        self
    }

    /// Returns whether a write of the operation would be followed by a reload of Solr.
    pub fn may_reload(&self) -> bool {
        self.context.follow_ups.reloads_solr && self.is_followed_up() && !self.options.is_comparison
    }

    /// Makes the operation fail for this reason why Solr cannot be reloaded; a rollback only warns.
    pub fn with_solr_fault(mut self, fault: Option<String>) -> Operation {
        self.solr_fault = fault;
        self
    }

    /// Runs the operation to its end. With a `cache` of earlier comparisons, only changed znodes are compared.
    pub fn run<'a>(
        self,
        shell: &'a mut dyn Shell,
        cache: &'a mut Option<DiffCache>,
    ) -> LocalBoxFuture<'a, Receipt> {
        Box::pin(async move {
            let mut run = Run::new(shell, cache);
            let mut attempts = 0;
            loop {
                attempts += 1;
                let mut progress = Progress::new(&self, run.shell.now());
                let result = steps::take_steps(&self, &mut run, &mut progress).await;

                let result = match overtaken::is_overtaken(&mut run, &progress).await {
                    Ok(true) if attempts < overtaken::ATTEMPTS_MAX => {
                        run.receipt = Receipt::default();
                        continue;
                    }
                    Ok(true) => overtaken::give_up(result, &mut run, &mut progress),
                    Ok(false) => result,
                    Err(failure) => result.and(Err(failure.into())),
                };
                return progress.conclude(result, run.receipt);
            }
        })
    }

    /// Returns whether the operation only lists drift.
    pub fn is_comparison(&self) -> bool {
        self.options.is_comparison
    }

    /// Returns whether the operation applies its plan or only shows it.
    pub fn mode(&self) -> Mode {
        self.options.mode
    }

    /// Returns whether the operation takes the lock, unless it ends early.
    pub fn takes_lock(&self) -> bool {
        self.options.mode == Mode::Apply
    }

    /// Returns whether a backup that cannot be made refuses the operation.
    pub fn needs_backup(&self) -> bool {
        let policy = &self.options.policy;
        let is_rollback =
            policy.intent == Intent::Rollback || self.restored().is_some_and(|it| it.is_rollback);
        self.context.backup.bytes_max > 0 && !policy.overrides.no_backup && !is_rollback
    }

    /// Returns the znodes that an import defines, below their ancestors.
    pub fn imported_tree(&self) -> Option<Tree<DesiredNode>> {
        let Goal::Edit(options) = &self.goal else {
            return None;
        };
        let Edit::Tree(graft, _) = &options.edit else {
            return None;
        };
        let imported = &graft.desired.tree;
        let top = imported.content(imported.root());

        let mut tree = Tree::new(top.clone());
        let mut base = tree.root();
        for name in options.base.names() {
            base = tree.add(base, name, top.clone());
        }
        for child in imported.children(imported.root()) {
            tree.graft(base, imported, child);
        }
        Some(tree)
    }

    /// Returns the znodes to put back, if this is a restore.
    fn restored(&self) -> Option<&Restore> {
        let Goal::Edit(options) = &self.goal else {
            return None;
        };
        match &options.edit {
            Edit::Restore(restore) => Some(restore),
            _ => None,
        }
    }

    /// Returns whether steps follow this kind of operation; `import`, `set` and `ln` have none.
    fn is_followed_up(&self) -> bool {
        matches!(self.goal, Goal::Sync) || self.restored().is_some()
    }
}
