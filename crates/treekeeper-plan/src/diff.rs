//! The diff: compares the desired tree with the live tree and returns a plan.
//!
//! The diff cannot fail: every pair of trees has a plan. Only this module decides which znodes may be deleted.

mod deletes;
mod kept;
mod losses;
mod reach;
mod recall;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use smart_default::SmartDefault;
use treekeeper_model::dubbo::is_empty_group;
use treekeeper_model::protect::Protection;
use treekeeper_model::{
    DesiredTree, LiveTree, NodeId, RootScope, ZnodePath, decode, has_defined_data, json_object, written_over,
};

use self::reach::Mounts;
use self::recall::SubtreeStart;
use super::added;
use super::memory::DiffCache;
use super::property::removed;
use super::reach::ManagedAs;
use super::{Change, Obstacle, Plan};

/// Whether znodes that no file defines are deleted below the defined znodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Trim {
    /// As each top-level node's [`RootScope`] says.
    #[default]
    ByRoot,
    /// Nowhere: `import` without `--trim`.
    Never,
}

/// The options of a diff.
#[derive(Clone, Debug, SmartDefault)]
pub struct DiffOptions {
    /// The live path of the desired tree's root; the other children of this znode are never written.
    #[default(ZnodePath::root())]
    pub base: ZnodePath,
    /// Whether undefined znodes are deleted below the defined znodes; roots in `prune` are deleted in any case.
    #[default(Trim::ByRoot)]
    pub trim: Trim,
    /// Nodes of the desired tree that must be live and are left as they are (`layer::Graft::live_parents`).
    pub live_parents: Vec<ZnodePath>,
    /// Roots that the deployed commit managed, named as in `DesiredTree::roots`. A live root that the files no longer
    /// define is an orphan.
    pub deployed_roots: BTreeSet<Box<str>>,
    /// Compares only this subtree, and finds no orphans.
    pub within: Option<ZnodePath>,
    /// Orphans to delete entirely; names that the files define, and reserved names, are skipped.
    pub prune: BTreeSet<Box<str>>,
    /// For each orphan whose file was removed from a `leaves` directory, the znodes that are deleted with the file.
    pub removed_files: BTreeMap<Box<str>, BTreeSet<ZnodePath>>,
    /// The inputs that determine the owner of a protected znode, if they are known.
    pub protections: Option<Protections>,
}

/// The inputs for sparing protected znodes that the deployed commit did not define either: no file ever named them.
#[derive(Clone, Debug)]
pub struct Protections {
    pub globs: Vec<Protection>,
    /// The tree of the deployed commit.
    pub deployed: Arc<DesiredTree>,
}

/// Returns the plan that makes `live` match `desired` within its scope.
///
/// `live` holds the base and the complete subtrees of the top-level nodes that either side names.
pub fn diff(desired: &DesiredTree, live: &LiveTree, options: &DiffOptions) -> Plan {
    diff_with(desired, live, options, None)
}

/// Returns the same plan as `diff`, skipping subtrees that `memory` records as equal and recording newly equal
/// subtrees.
pub fn diff_cached(
    desired: &DesiredTree,
    live: &LiveTree,
    options: &DiffOptions,
    memory: &mut DiffCache,
) -> Plan {
    diff_with(desired, live, options, Some(memory))
}

/// Computes the plan, and skips the subtrees that `memory` knows to need no change.
fn diff_with(
    desired: &DesiredTree,
    live: &LiveTree,
    options: &DiffOptions,
    memory: Option<&mut DiffCache>,
) -> Plan {
    // These znodes of the desired tree must already exist, and are never written.
    let live_parents = options
        .live_parents
        .iter()
        .filter_map(|path| desired.tree.find(path))
        .collect();
    let mut differ = Differ {
        desired,
        live,
        options,
        live_parents,
        mounts: Mounts::of(desired),
        plan: Plan::default(),
        parts: Parts::default(),
        removed: 0,
        memory: memory.and_then(|memory| memory.for_plan(desired, options)),
    };

    // `base` is where the desired tree is attached, and `within` limits the comparison to one subtree.
    match (live.find(&options.base), &options.within) {
        (Some(_), Some(within)) => {
            differ.compare_at(within);
        }
        (Some(base), None) => differ.compare(base),
        (None, _) => differ.plan.obstacles.push(Obstacle::ParentMissing {
            path: options.base.clone(),
        }),
    }
    if options.within.is_none() {
        // Roots that only earlier commits define are reported, and deleted only if pruning was requested.
        differ.orphans();
    }

    let Differ {
        mut plan, mut parts, ..
    } = differ;
    if !options.prune.is_empty() || !options.removed_files.is_empty() {
        // Pruned roots were added after the walk.
        parts.deletes.sort_by(|left, right| left.path().cmp(right.path()));
        plan.spared.sort_by(|left, right| left.path.cmp(&right.path));
    }
    // The walk has counted only the live znodes that the files define.
    plan.managed += parts.deletes.len();

    // If every znode changes, a second list of changes would be the peak of a sync's memory use.
    if parts.creates.is_empty() {
        plan.changes = parts.sets;
    } else {
        plan.changes = parts.creates;
        plan.changes.append(&mut parts.sets);
    }
    // Collected parents first; the reverse is leaves first.
    plan.changes.extend(parts.deletes.into_iter().rev());
    plan
}

#[derive(Default)]
struct Parts {
    creates: Vec<Change>,
    sets: Vec<Change>,
    deletes: Vec<Change>,
}

struct Differ<'a> {
    desired: &'a DesiredTree,
    live: &'a LiveTree,
    options: &'a DiffOptions,
    live_parents: BTreeSet<NodeId>,
    mounts: Mounts,
    plan: Plan,
    parts: Parts,
    /// The number of properties that sets remove.
    removed: usize,
    memory: Option<&'a mut DiffCache>,
}

/// The next step of the walk.
enum DiffStep {
    /// A node of both trees, and whether its data are the same bytes.
    Both {
        desired: NodeId,
        live: NodeId,
        reach: ManagedAs,
        is_same: bool,
    },
    /// A node, and so a subtree, that is only desired.
    Desired(NodeId),
    /// A subtree that is only live, where the files may delete.
    Extra(NodeId),
    /// A desired subtree below an ephemeral node.
    Blocked { desired: NodeId, ephemeral: NodeId },
    /// The end of a pair's children.
    Leave(Box<SubtreeStart>),
}

impl Differ<'_> {
    /// Walks both trees side by side, in the order of names.
    fn compare(&mut self, base: NodeId) {
        let mut stack = Vec::new();
        self.push_children(self.desired.tree.root(), base, None, &mut stack);

        // The delete budget applies to each subtree, so their losses are counted separately.
        while let Some(step) = stack.pop() {
            match step {
                // The losses of a mount below this znode are counted separately.
                DiffStep::Both {
                    desired,
                    live,
                    reach,
                    is_same,
                } if self.mounts.are_apart(reach) => {
                    self.compare_data(desired, live, reach, is_same);
                    self.enter(desired, live, reach, &mut stack);
                }
                step => self.count_losses(step),
            }
        }
    }

    /// Compares one subtree only, as the walk over the entire trees would.
    fn compare_at(&mut self, path: &ZnodePath) -> Option<()> {
        let mut desired = Some(self.desired.tree.root());
        let mut live = Some(self.live.root());
        let mut reach = None;
        let mut trims = false;
        // The ancestors decide how the subtree is managed, and whether extra znodes in it are deleted.
        for name in path.names() {
            if let (Some(desired), Some(live)) = (desired, live) {
                trims = self.trims(desired, live, reach);
            }
            desired = desired.and_then(|id| self.desired.tree.child(id, name));
            live = live.and_then(|id| self.live.child(id, name));
            reach = desired.map(|desired| self.reach(desired, reach)).or(reach);
        }

        let step = match (desired, live) {
            (Some(desired), Some(live)) => DiffStep::Both {
                desired,
                live,
                reach: reach?,
                is_same: self.is_same(desired, live),
            },
            (Some(desired), None) => DiffStep::Desired(desired),
            (None, Some(live)) if trims => DiffStep::Extra(live),
            (None, _) => return None,
        };
        // This walks the subtree, plans its changes and counts its losses for the delete budget.
        self.count_losses(step);
        Some(())
    }

    fn walk(&mut self, mut stack: Vec<DiffStep>) {
        while let Some(step) = stack.pop() {
            match step {
                DiffStep::Both {
                    desired,
                    live,
                    reach,
                    is_same,
                } => {
                    self.compare_data(desired, live, reach, is_same);
                    self.enter(desired, live, reach, &mut stack);
                }
                DiffStep::Desired(id) => self.create(id, &mut stack),
                DiffStep::Extra(id)
                    if is_empty_group(self.live, id, &self.live.content(id).data)
                        && !self.live.content(id).is_unread() => {}
                DiffStep::Extra(id) => self.delete(id),
                DiffStep::Leave(entered) => drop(self.leave(&entered)),
                DiffStep::Blocked { desired, ephemeral } => {
                    let path = self.desired_path(desired);
                    let ephemeral = self.live.path(ephemeral);
                    self.plan
                        .obstacles
                        .push(Obstacle::BelowEphemeral { path, ephemeral });
                }
            }
        }
    }

    /// Pushes the children of a pair, the first name on top; `above` is `None` for the base.
    fn push_children(
        &mut self,
        desired: NodeId,
        live: NodeId,
        above: Option<ManagedAs>,
        stack: &mut Vec<DiffStep>,
    ) {
        if self.live.content(live).is_unread() && self.is_owned_by_application(live) {
            return;
        }

        let wanted = self.desired.tree.children(desired);
        let found = self.live.children(live);
        let mut creates = false;
        let ephemeral = self.live.content(live).ephemeral_owner.is_some();
        let trims = self.trims(desired, live, above);
        let mut wanted = wanted.rev().peekable();
        let mut found = found.rev().peekable();
        // Both are sorted, and taken from the end, so that the first is pushed last.
        while wanted.peek().is_some() || found.peek().is_some() {
            let order = match (wanted.peek(), found.peek()) {
                (Some(wanted), Some(found)) => self.desired.tree.name(*wanted).cmp(self.live.name(*found)),
                (Some(_), None) => std::cmp::Ordering::Greater,
                _ => std::cmp::Ordering::Less,
            };
            let wanted = if order.is_ge() { wanted.next() } else { None };
            let found = if order.is_le() { found.next() } else { None };

            match (wanted, found) {
                (Some(desired), Some(live)) => {
                    // The bytes are compared here because siblings are adjacent in memory: independent
                    // comparisons let the processor overlap several cache misses.
                    let is_same = self.is_same(desired, live);
                    if is_same && self.are_leaves(desired, live) && !self.live_parents.contains(&desired) {
                        self.count_unchanged();
                        continue;
                    }
                    let reach = self.reach(desired, above);
                    stack.push(DiffStep::Both {
                        desired,
                        live,
                        reach,
                        is_same,
                    });
                }
                (Some(desired), None) if self.may_be_absent(desired) => {}
                // An ephemeral znode cannot have children.
                (Some(desired), None) if ephemeral => stack.push(DiffStep::Blocked {
                    desired,
                    ephemeral: live,
                }),
                (Some(desired), None) => {
                    creates |= !self.live_parents.contains(&desired);
                    stack.push(DiffStep::Desired(desired));
                }
                // A znode that no file defines is deleted only where the files own all children of its
                // parent.
                (None, Some(extra)) if trims => stack.push(DiffStep::Extra(extra)),
                (None, _) => {}
            }
        }

        // A saved plan uses the czxid to detect that the parent was deleted and recreated.
        if creates && live != self.live.root() {
            let czxid = self.live.content(live).czxid;
            self.plan.parents.push((self.live.path(live), czxid));
        }
    }

    fn count_unchanged(&mut self) {
        self.plan.managed += 1;
        self.plan.unchanged += 1;
    }

    /// Returns whether znodes that are only live below this pair are deleted.
    fn trims(&self, desired: NodeId, live: NodeId, reach: Option<ManagedAs>) -> bool {
        reach.is_some_and(ManagedAs::trims)
            && !self.live_parents.contains(&desired)
            && !self.holds_role_locks(live)
    }

    fn is_same(&self, desired: NodeId, live: NodeId) -> bool {
        let live = self.live.content(live);
        self.desired.tree.content(desired).data == live.data && !live.is_unread()
    }

    fn are_leaves(&self, desired: NodeId, live: NodeId) -> bool {
        self.desired.tree.children(desired).is_empty() && self.live.children(live).is_empty()
    }

    /// Plans a write if the data of an existing znode differ; `is_same` says that the bytes are equal.
    fn compare_data(&mut self, desired: NodeId, live: NodeId, reach: ManagedAs, is_same: bool) {
        // These znodes only lead to managed ones, so their data are left alone.
        if self.live_parents.contains(&desired) || reach == ManagedAs::MountAncestor {
            return;
        }

        self.plan.managed += 1;
        if !is_same && self.is_owned_by_application(live) {
            self.plan.unchanged += 1;
            return;
        }
        let new = &self.desired.tree.content(desired).data;
        let old = self.live.content(live);
        if !is_same && old.is_unread() {
            self.plan.denied.push(self.live.path(live));
            return;
        }

        let new = match reach {
            // An overlay keeps the live properties that it does not set.
            ManagedAs::Files(RootScope::Add) if !is_same => &added(&old.data, new),
            _ => new,
        };

        // Nearly always the bytes are equal; only where they differ is decoding worth it.
        if is_same {
            self.plan.unchanged += 1;
            return;
        }
        let path = self.desired_path(desired);
        let shared = self
            .desired
            .ownership
            .keys_at(&path)
            .map(|keys| keys.merge(new, &old.data));
        let new = shared.as_ref().unwrap_or(new);
        // Mounted files must match byte for byte, but tree files and shared JSON only need equal properties.
        let is_equivalent = if shared.is_some() {
            **new == *old.data
                || json_object(new).is_some_and(|wanted| Some(wanted) == json_object(&old.data))
        } else {
            !reach.compares_bytes() && has_defined_data(new, &old.data)
        };
        if is_equivalent {
            self.plan.unchanged += 1;
            return;
        }

        let mut data = new.clone();
        if !reach.compares_bytes() {
            // Removed properties count against the delete budget.
            self.removed += removed(
                &decode(&old.data).into_properties(),
                &decode(new).into_properties(),
            );
            data = written_over(new, &old.data);
        }
        self.parts.sets.push(Change::set(path, data, old));
    }

    fn may_be_absent(&self, id: NodeId) -> bool {
        let tree = &self.desired.tree;
        self.is_ignored(id)
            || (is_empty_group(tree, id, &tree.content(id).data) && self.desired.is_mounted(&tree.path(id)))
    }

    fn create(&mut self, id: NodeId, stack: &mut Vec<DiffStep>) {
        if self.may_be_absent(id) {
            return;
        }
        let path = self.desired_path(id);
        if self.live_parents.contains(&id) {
            self.plan.obstacles.push(Obstacle::ParentMissing { path });
            return;
        }
        self.parts.creates.push(Change::Create {
            path,
            data: self.desired.tree.content(id).data.clone(),
        });
        stack.extend(self.desired.tree.children(id).rev().map(DiffStep::Desired));
    }

    fn desired_path(&self, id: NodeId) -> ZnodePath {
        let path = self.desired.tree.path(id);
        if self.options.base.is_root() {
            return path;
        }
        self.options.base.join(&path.as_str()[1..])
    }
}
