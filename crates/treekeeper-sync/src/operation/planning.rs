//! The planning phase of an operation: it reads the live tree, computes the plan and logs it.
//!
//! `apply` decides whether the plan is applied.

use crate::code::Code;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::adopted::has_data_of;
use super::earlier::Next;
use super::{Event, Failure, Goal, Mode, Operation, OperationStep, Request, Scope, denial};
use crate::gate;
use crate::model::cluster::{ClusterState, RootNames};
use crate::model::protect::Protection;
use crate::model::remedy::Fix;
use crate::model::{DesiredTree, LiveTree, Redaction, RootScope, ZnodePath, printable};
use crate::plan::{self, Change, DiffOptions, OrphanReason, Plan, Secrets};

impl Operation {
    /// Plans under the redaction that the live tree will be read with; only for read-only operations.
    pub fn under(mut self, redaction: Redaction) -> Operation {
        self.redaction = Some(redaction);
        self
    }

    /// Requests the live subtrees that the plan needs.
    pub(super) fn observe(&mut self) -> Request {
        if let Some(left) = self.unread_left() {
            return self.read_earlier(left, Next::Observe);
        }

        let scope = match &self.goal {
            Goal::Sync => {
                if self.options.mode != Mode::Plan && !self.output.resync {
                    self.output.resync = true;
                    // At an equal version the tree is only compared.
                    let wanted = self.deployed_revision();
                    let is_equal = self.cluster.version().is_ok_and(|version| version.is(&wanted));
                    if !is_equal {
                        self.output.events.push(Event::Resyncing);
                    }
                }
                let ownership = self.with_left_ownership(self.desired()).ownership;
                self.sync_scope().ignoring(&ownership)
            }
            Goal::Edit(options) => super::edit::scope(options),
        };
        self.request(OperationStep::Observing, Request::Observe(scope))
    }

    fn sync_scope(&self) -> Scope {
        let desired = self.desired();
        if let Some(within) = &self.options.within {
            return Scope::new(vec![within.clone()], Vec::new());
        }
        let orphans = self.possible_orphans();
        Scope::of_roots(desired.roots.keys().chain(&orphans).map(AsRef::as_ref))
    }

    fn desired(&self) -> &DesiredTree {
        self.files
            .desired
            .as_ref()
            .unwrap_or_else(|| unreachable!("the files are read before the tree"))
    }

    /// Returns the failure for a commit without tree files: most likely the configured directory is wrong.
    ///
    /// If earlier commits had tree files, pruning decides about their znodes instead.
    pub(super) fn lacks_tree_files(&self) -> Option<Failure> {
        let revision = &self.target().revision;
        let is_deployed = self.cluster.deployed().as_ref() == Some(revision);
        if !self.files.names.is_empty() || is_deployed || !self.possible_orphans().is_empty() {
            return None;
        }
        let mut message = format!("commit {revision:.12} has no tree files");
        if let Some(almost) = self.files.unread.first() {
            message += &format!(": {} is not read", printable(almost));
        }
        let failure = Failure::new(message).with_code(Code::NO_TREE_FILES);
        Some(failure.with_remedy(Fix::CorrectTreeDirectory))
    }

    /// Returns the managed roots of earlier commits that this one doesn't define.
    pub(super) fn possible_orphans(&self) -> BTreeSet<Box<str>> {
        let Some(state) = self.cluster.state.state() else {
            return BTreeSet::new();
        };
        let Some(desired) = &self.files.desired else {
            return BTreeSet::new();
        };
        let defined = desired.roots.keys().map(|root| &**root);
        if state.orphans.is_empty() && state.roots.iter().map(String::as_str).eq(defined) {
            return BTreeSet::new();
        }
        state
            .roots
            .union(&state.orphans)
            .filter(|root| !desired.defines(root))
            .map(|root| root.as_str().into())
            .collect()
    }

    /// Returns the roots that an automatic rollback removes: the undone syncs created them, and they hold nothing else.
    fn undone_roots(&self, live: &LiveTree) -> BTreeSet<Box<str>> {
        let syncs = &self.options.admission.undone_syncs;
        if syncs.is_empty() {
            return BTreeSet::new();
        }
        let Some(failed) = self.deployed_tree() else {
            return BTreeSet::new();
        };
        let is_as_written = |id| has_data_of(failed, live, id);
        let is_undone = |top| self.is_created_by_undone(live, top) && live.walk_from(top).all(is_as_written);
        let mut roots = self.possible_orphans();
        roots.retain(|root| live.find(&ZnodePath::root().join(root)).is_some_and(is_undone));
        roots
    }

    /// Computes the plan from the live tree.
    pub(super) fn observed(&mut self, live: Box<LiveTree>) -> Request {
        let protections = gate::protections(&self.context.protect, &self.files.protect, &self.cluster);
        let mut plan = match self.make_plan(&live, &protections) {
            Ok(plan) => plan,
            Err(failure) => return self.fail(failure),
        };

        // The plan is computed again once that commit has been read.
        if let Some(revision) = self.needed_for(&plan, &live) {
            return self.read_earlier(revision, Next::Plan(live));
        }

        self.record_unanswered(&plan);
        plan.secret = self.secret_paths();
        plan.uncompared = self
            .files
            .desired
            .iter()
            .flat_map(|it| self.uncompared(it))
            .collect();
        self.keep_api_files(&mut plan);
        self.settle_drift(&mut plan, &live);
        self.put_back_adopted(&mut plan, &live);
        if let Err(failure) = self.check_shared_json(&mut plan) {
            return self.fail(failure);
        }
        self.receipt.repository_on_drift = self.repository_on_drift();
        self.search_between(plan, live)
    }

    /// Runs the gates that need the plan.
    pub(super) fn judge_plan(&mut self, mut plan: Plan, live: &LiveTree) -> Request {
        let protections = gate::protections(&self.context.protect, &self.files.protect, &self.cluster);
        let is_protected = |path: &ZnodePath| protections.iter().any(|it| it.glob.matches(path));
        self.warn_of_unknown_drift(&plan);
        self.warn_of_idle_overwrites(&plan);
        self.warn_of_skipped_canaries();
        self.warn_of_named_failure();

        // Drift is judged first, while the plan's data are still redacted like those of the live tree.
        let drift = self.refused_drift(&plan, live);
        if let Some(redaction) = &self.redaction {
            // The plan was made against a snapshot's hashes, so put the real new data back.
            plan = clear(plan, self.desired(), redaction);
        }
        // Masking needs the neighbors: a sibling such as `name` can mark a znode as secret.
        plan.note_neighbors(live, self.files.desired.as_deref());
        plan.protected = plan::protected(&plan, &protections);
        if !plan.denied.is_empty() {
            return self.fail(denial::unread(&plan.denied));
        }

        self.warn_of_unread(&plan);
        for orphan in &mut plan.orphans {
            if is_protected(&orphan.path) {
                orphan.stays = OrphanReason::Protected;
            }
        }
        // Find other treekeeper clusters inside this tree whose version or state the plan would change.
        plan.nested = plan::nested(&plan, live);

        let plan = Arc::new(plan);
        let drift = drift.or_else(|| self.refused_conflicts(&plan, live));
        // When a saved plan is applied, this plan must match it.
        if let Some(request) = self.refuse_when_stale(&plan.concealed(), live) {
            return request;
        }
        if let Some(obstacle) = plan.obstacles.first() {
            let failure = Failure::new(plan::display::obstacle_text(obstacle)).with_code(Code::OBSTACLE);
            return self.fail(failure);
        }

        // The history entry records the digest of the plan that would undo this one.
        if matches!(self.goal, Goal::Sync) && self.options.mode == Mode::Apply {
            let secrets = Secrets::Masked(&self.context.secrets);
            self.attempt.inverse = Some(plan::inverse_digest(&plan, live, secrets));
        }
        if self.options.mode == Mode::Plan {
            self.receipt.last_writes = plan::last_writes(&plan, live);
        }

        if let Some(failure) = self.edits_hosts(&plan).or_else(|| self.replaces_decrypted(&plan)) {
            return self.fail(failure);
        }

        self.warn_of_content(&plan);
        self.warn_of_owned_edits(&plan, live);
        if !self.is_verifying_edit {
            self.note_overwritten(&plan, live);
        }
        self.log_files();
        self.planned(plan, drift, self.clock.now)
    }

    /// Returns a failure if the files define the configured hosts znode. The parser already rejects the default one.
    pub(super) fn defines_hosts(&self) -> Option<Failure> {
        let hosts = &self.cluster.hosts_path;
        let mut roots = self.desired().roots_near(hosts.path());
        let defines = roots.any(|(root, _)| ZnodePath::root().join(root).is_within(hosts.path()));
        defines.then(|| self.is_for_hosts())
    }

    /// Returns why an edit of the hosts' node is refused.
    fn edits_hosts(&self, plan: &Plan) -> Option<Failure> {
        let Goal::Edit(_) = self.goal else {
            return None;
        };
        let hosts = self.cluster.hosts_path.path();
        let mut paths = plan.changes.iter().map(Change::path);
        paths
            .any(|path| path.is_within(hosts))
            .then(|| self.is_for_hosts())
    }

    fn is_for_hosts(&self) -> Failure {
        let hosts = &self.cluster.hosts_path;
        Failure::new(format!(
            "{hosts} is the hosts znode, and cannot be defined in a tree file"
        ))
        .with_code(Code::RESERVED)
    }

    /// Compares the live tree with the desired tree of a sync, or with the change of an edit.
    fn make_plan(&mut self, live: &LiveTree, protections: &[Protection]) -> Result<plan::Plan, Failure> {
        let mut memory = self.memory.take();
        match &self.goal {
            Goal::Sync => {
                let desired = &self.planned_tree(self.desired());
                // Orphans are roots that only earlier commits define. `--prune-roots` deletes them all, and
                // an automatic rollback deletes those that the failed syncs created.
                let undone = self.undone_roots(live);
                let prune = if self.options.policy.overrides.prune_roots {
                    self.possible_orphans()
                } else {
                    undone.clone()
                };
                let deployed_roots = match self.options.within {
                    Some(_) => BTreeSet::new(),
                    None => self.possible_orphans(),
                };
                let diff_options = DiffOptions {
                    deployed_roots,
                    prune,
                    within: self.options.within.clone(),
                    protections: self.protections(protections),
                    ..DiffOptions::default()
                };

                let mut plan = match memory.as_mut() {
                    Some(memory) if self.redaction.is_none() => {
                        let plan = plan::diff_cached(desired, live, &diff_options, memory);
                        debug_assert_eq!(plan, plan::diff(desired, live, &diff_options), "memory is true");
                        plan
                    }
                    _ => plan::diff(desired, live, &diff_options),
                };
                self.memory = memory;

                // Removing the roots that the undone syncs created does not count against the delete budget.
                plan.losses.retain(|loss| !undone.contains(&loss.root));
                Ok(plan)
            }
            Goal::Edit(options) => super::edit::plan(options, live),
        }
    }

    /// Warns of rules that check nothing, of the data of written znodes, and of ignored definitions.
    fn warn_of_content(&mut self, plan: &Plan) {
        let Some(desired) = &self.files.desired else {
            return;
        };
        let written = plan
            .changes
            .iter()
            .filter_map(|change| Some((change.path(), change.data()?)));
        let secrets = &self.context.secrets;
        for warning in self.files.validated.warnings(desired, written, secrets) {
            self.receipt.warn_once(warning);
        }
        // A daemon, which has a memory, plans too often to walk the tree each time.
        if self.memory.is_none() && self.options.mode != Mode::Apply {
            for (path, rule) in desired.ownership.ignored_in(&desired.tree) {
                self.receipt
                    .warn_once(format!("{} [{}]", rule.overriding(&path), Code::IGNORED_ZNODE));
            }
        }
    }

    fn log_files(&mut self) {
        if self.output.files || self.options.mode == Mode::Plan {
            return;
        }
        self.output.files = true;
        let dry_run = self.options.mode == Mode::DryRun;
        let files = Arc::clone(&self.files.names);
        if !files.is_empty() {
            self.output.events.push(Event::Importing { files, dry_run });
        }
    }

    /// Returns the managed roots of the commit, for the state; `before` has them nearly always.
    pub(super) fn managed_roots(&self, before: &ClusterState) -> RootNames {
        let Some(desired) = &self.files.desired else {
            return RootNames::default();
        };
        let trimmed = desired
            .roots
            .iter()
            .filter(|(_, scope)| **scope == RootScope::Trim);
        let trimmed = trimmed.map(|(root, _)| &**root);
        if trimmed.clone().eq(before.roots.iter().map(String::as_str)) {
            before.roots.clone()
        } else {
            trimmed.map(str::to_owned).collect()
        }
    }
}

/// Replaces the redacted data in a plan by the data that would be sent. Of the live data, only the parts that differ
/// stay redacted.
fn clear(mut plan: Plan, desired: &DesiredTree, redaction: &Redaction) -> Plan {
    for change in &mut plan.changes {
        let Some(id) = desired.tree.find(change.path()) else {
            continue;
        };
        let clear = &desired.tree.content(id).data;
        match change {
            Change::Create { data, .. } => *data = clear.clone(),
            Change::Set { path, data, old, .. } => {
                *old = redaction.beside(old, clear).into();
                let scope = desired.root_of(path).and_then(|root| desired.roots.get(root));
                *data = match scope {
                    Some(RootScope::Add) if !desired.is_mounted(path) => plan::added(old, clear),
                    _ => clear.clone(),
                };
                if let Some(keys) = desired.ownership.keys_at(path) {
                    *data = keys.merge(data, old);
                }
            }
            Change::Delete { .. } => {}
        }
    }
    plan
}
