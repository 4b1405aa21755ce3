//! The constructors of an operation.

use super::backup::BackingUp;
use super::earlier::EarlierCommits;
use super::{
    Attempt, Clock, Context, EditOptions, EventLog, Files, Goal, Mode, Operation, OperationStep, Receipt,
    Resolved, SyncOptions,
};
use crate::model::cluster::ClusterReading;
use crate::model::{Intent, Layers};
use crate::plan::{DiffCache, TreeDigest};

impl Operation {
    /// Returns a sync (or plan) that has not begun.
    pub fn sync(mut options: SyncOptions, context: Context) -> Operation {
        let policy = &mut options.policy;
        // A rollback goes to its commit regardless of the history.
        policy.overrides.allow_rewind |= policy.intent == Intent::Rollback;
        // An automatic rollback waits for no host; `begin` decides whether it lifts a stop.
        policy.overrides.force |= options.admission.undoes.is_some();
        options.rules.layers = Layers::of_path(&options.path);
        Operation::new(Goal::Sync, options, context)
    }

    /// Returns an import, `set` or `ln` that has not begun.
    pub fn edit(edit: EditOptions, context: Context) -> Operation {
        let options = SyncOptions {
            mode: if edit.dry_run { Mode::DryRun } else { Mode::Apply },
            policy: edit.policy.clone(),
            ..SyncOptions::default()
        };
        Operation::new(Goal::Edit(Box::new(edit)), options, context)
    }

    /// Returns an operation that has read nothing yet; its steps fill in the empty fields.
    fn new(goal: Goal, options: SyncOptions, context: Context) -> Operation {
        Operation {
            goal,
            // The options later also receive the overrides that an interrupted sync stored.
            given_overrides: options.policy.overrides.clone(),
            options,
            context,
            step: OperationStep::Starting,
            clock: Clock::default(),
            output: EventLog::default(),
            receipt: Receipt::default(),
            cluster: ClusterReading::never_synced(),
            // This will identify an ALL STOP that was raised before the operation began.
            stop_seen: None,
            commit: Resolved::default(),
            files: Files::default(),
            candidates: Vec::new(),
            plan: None,
            attempt: Attempt::default(),
            // These two will hold the commits that wrote the live tree, and those that the sync skips.
            earlier: EarlierCommits::default(),
            between: super::conflicts::IntermediateCommits::default(),
            acls: super::acls::AclState::default(),
            configsets: super::configsets::ConfigsetState::default(),
            backup: BackingUp::default(),
            store_changes: super::store::StoreChanges::default(),
            is_verifying_edit: false,
            // This is set only for a plan against a snapshot, which has hashes in place of values.
            redaction: None,
            // This is set only when a saved plan is applied.
            applying: None,
            check: super::server_check::ServerCheckState::default(),
            // A daemon supplies this cache of earlier comparisons.
            memory: None,
        }
    }

    /// Reuses the earlier comparisons in `memory`, so that only changed znodes are compared.
    pub fn with_cache(mut self, memory: DiffCache) -> Operation {
        self.memory = Some(memory);
        self
    }

    /// Returns whether the operation takes the lock, unless it ends early.
    pub fn takes_lock(&self) -> bool {
        self.options.mode == Mode::Apply
    }

    /// Returns the digest of the desired tree, once the files are read. Computing it early saves time when the
    /// transaction is built.
    pub fn tree_digest(&self) -> Option<TreeDigest> {
        self.files.digest.clone()
    }

    /// Returns the cached comparisons for the next operation, if this operation was given a memory.
    pub fn take_memory(&mut self) -> Option<DiffCache> {
        self.memory.take()
    }
}
