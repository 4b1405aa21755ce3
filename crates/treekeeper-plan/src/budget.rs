//! The delete budget: limits the znodes and properties that a plan may remove from each top-level znode without an
//! explicit allowance.
//!
//! Mass deletions are nearly always accidents, and they hit one tree: a large tree must not hide the loss of a small
//! tree.

use std::fmt;

use smart_default::SmartDefault;
use treekeeper_model::{DesiredTree, ZnodePath, counted, decode};

use super::Plan;
use super::property::removed;
use crate::Change;

/// The number of losses per top-level znode that is allowed at any percentage: small trees change as a whole.
pub(crate) const ROOT_LOSSES_FREE: usize = 20;
/// The maximum number of top-level znodes that a refusal lists.
const ROOTS_LISTED_MAX: usize = 20;

/// The znodes and properties that a plan removes from one top-level znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The name of the top-level znode, or the path of the mount without its leading slash.
    pub root: Box<str>,
    /// Znodes that the plan deletes.
    pub znodes: usize,
    /// The root's live znodes that the files define or that the plan deletes; 0 if no percentage applies.
    pub znodes_of: usize,
    /// Properties that the plan removes from znodes that stay.
    pub properties: usize,
    /// All live properties of the znodes that stay; counted only where more than `ROOT_LOSSES_FREE` are removed.
    pub properties_of: usize,
    /// Whether `root` is the znode of a `leaves` directory, and the znodes are those of its removed files.
    pub is_of_removed_files: bool,
}

/// The limits on deletions that need no explicit allowance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, SmartDefault)]
pub struct DeleteBudget {
    /// The maximum number of znodes that one plan may delete.
    #[default(100)]
    pub znodes_max: usize,
    /// The maximum percentage of one top-level znode's znodes, and of its properties; applies above
    /// `ROOT_LOSSES_FREE`.
    #[default(30)]
    pub percent_max: usize,
}

impl DeleteBudget {
    /// Returns whether a top-level znode may lose `lost` of `all` without an allowance.
    pub(super) fn covers(&self, lost: usize, all: usize) -> bool {
        all == 0
            || lost <= ROOT_LOSSES_FREE
            || lost.saturating_mul(100) <= all.saturating_mul(self.percent_max)
    }
}

/// The kind of a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossKind {
    Znodes,
    /// Properties of znodes that stay.
    Properties,
}

/// A violation of the delete budget.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OverBudget {
    pub lost: LossKind,
    /// The total number of znodes or properties that the plan removes.
    pub planned: usize,
    pub budget: DeleteBudget,
    /// Each top-level znode with losses, the greatest loss first: its name, the number lost, and its total if that was
    /// counted.
    pub roots: Vec<(Box<str>, usize, usize)>,
    /// The allowance that lets the plan pass.
    pub allowance: usize,
    /// Why matching `[[allow]]` entries do not count; safe to print.
    pub unused_allowances: Vec<String>,
}

impl Change {
    /// Returns how many znodes and properties the change removes.
    pub fn losses(&self, desired: &DesiredTree) -> (usize, usize) {
        match self {
            Change::Delete { .. } => (1, 0),
            Change::Set { path, old, data, .. } if !desired.is_mounted(path) => (
                0,
                removed(&decode(old).into_properties(), &decode(data).into_properties()),
            ),
            Change::Create { .. } | Change::Set { .. } => (0, 0),
        }
    }
}

/// Subtracts changes from the losses that the budget checks.
pub fn discount<'a>(
    losses: &mut Vec<Loss>,
    changes: impl IntoIterator<Item = &'a Change>,
    desired: &DesiredTree,
) {
    for change in changes {
        let (znodes, properties) = change.losses(desired);
        if let Some(loss) = loss_of(losses, change.path(), znodes, properties) {
            loss.znodes -= znodes;
            loss.properties -= properties;
        }
    }
    losses.retain(|loss| loss.znodes + loss.properties > 0);
}

/// Returns the loss of the innermost root that includes these removals at a path.
pub(super) fn loss_of<'a>(
    losses: &'a mut [Loss],
    path: &ZnodePath,
    znodes: usize,
    properties: usize,
) -> Option<&'a mut Loss> {
    let holds = losses.iter_mut().filter(|loss| {
        let is_above = path.prefixes().any(|prefix| prefix == &*loss.root);
        is_above && loss.znodes >= znodes && loss.properties >= properties
    });
    holds.max_by_key(|loss| loss.root.len())
}

impl Plan {
    /// Returns the plan's violations of the budget; `granted` deletions, and as many property removals, are always
    /// allowed.
    pub fn over_budget(&self, budget: &DeleteBudget, granted: Option<usize>) -> Vec<OverBudget> {
        violations(&self.losses, budget, granted)
    }
}

pub(super) fn violations(losses: &[Loss], budget: &DeleteBudget, granted: Option<usize>) -> Vec<OverBudget> {
    let granted = granted.unwrap_or(0);
    let mut over: Vec<OverBudget> = [LossKind::Znodes, LossKind::Properties]
        .into_iter()
        .filter_map(|lost| violation(losses, lost, budget))
        .filter(|over| over.planned > granted)
        .collect();
    let allowance = over.iter().map(|over| over.planned).max().unwrap_or(0);
    for violation in &mut over {
        violation.allowance = allowance;
    }
    over
}

fn violation(losses: &[Loss], lost: LossKind, budget: &DeleteBudget) -> Option<OverBudget> {
    let of_root = |loss: &Loss| match lost {
        LossKind::Znodes => (loss.root.clone(), loss.znodes, loss.znodes_of),
        LossKind::Properties => (loss.root.clone(), loss.properties, loss.properties_of),
    };
    let mut roots: Vec<_> = losses.iter().map(of_root).collect();
    roots.retain(|(_, lost, _)| *lost > 0);
    let planned = roots.iter().map(|(_, lost, _)| lost).sum();
    let is_over = (lost == LossKind::Znodes && planned > budget.znodes_max)
        || roots.iter().any(|(_, lost, all)| !budget.covers(*lost, *all));
    roots.sort_by(|left, right| right.1.cmp(&left.1).then_with(|| left.0.cmp(&right.0)));
    is_over.then_some(OverBudget {
        lost,
        planned,
        budget: *budget,
        roots,
        allowance: planned,
        unused_allowances: Vec::new(),
    })
}

impl fmt::Display for OverBudget {
    /// Names the limit that is exceeded: the percentage of a top-level znode if there is one, else the total.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let exceeded = |(_, lost, all): &&(Box<str>, usize, usize)| !self.budget.covers(*lost, *all);
        let Some((root, lost, all)) = self.roots.iter().find(exceeded) else {
            let planned = counted(self.planned, "znode");
            let limit = self.budget.znodes_max;
            return write!(formatter, "the plan deletes {planned}; the limit is {limit}");
        };
        let root = shown(root);
        let percent = percent(*lost, *all);
        match self.lost {
            LossKind::Znodes => write!(
                formatter,
                "the plan deletes {percent}% of {root} ({lost} of {all} znodes)"
            ),
            LossKind::Properties => write!(
                formatter,
                "the plan removes {percent}% of the properties in {root} ({lost} of {all})"
            ),
        }?;
        write!(formatter, "; the limit is {}%", self.budget.percent_max)
    }
}

fn shown(root: &str) -> String {
    super::spelling::escaped(ZnodePath::root().join(root).as_str())
}

/// Rounds up, because 30.4% exceeds a limit of 30%. Only a total loss is 100%.
fn percent(lost: usize, all: usize) -> usize {
    let rounded = (lost * 100).div_ceil(all.max(1));
    if lost < all { rounded.min(99) } else { rounded }
}

impl OverBudget {
    /// Returns the roots without whose losses the plan would be within the budget.
    pub fn excessive_roots(&self) -> Vec<ZnodePath> {
        let mut rest = if self.lost == LossKind::Znodes {
            self.planned
        } else {
            0
        };
        let mut roots = Vec::new();
        for (root, lost, all) in &self.roots {
            if rest > self.budget.znodes_max || !self.budget.covers(*lost, *all) {
                rest = rest.saturating_sub(*lost);
                roots.push(ZnodePath::root().join(root));
            }
        }
        roots
    }

    /// Returns whether only the count limits the losses of a root.
    pub fn has_no_percentage(&self, root: &ZnodePath) -> bool {
        let mut roots = self.roots.iter();
        roots.any(|(name, _, all)| **name == root.as_str()[1..] && *all == 0)
    }

    /// Returns a line for each top-level znode, the greatest loss first; safe to print.
    pub fn details(&self) -> Vec<String> {
        if self.roots.len() == 1 && !self.budget.covers(self.roots[0].1, self.roots[0].2) {
            // The message itself has these figures.
            return Vec::new();
        }
        let noun = match self.lost {
            LossKind::Znodes => "znodes",
            LossKind::Properties => "properties",
        };
        let line = |(root, lost, all): &(Box<str>, usize, usize)| {
            let root = shown(root);
            match all {
                0 => format!("{root}: {lost} {noun}"),
                all => format!("{root}: {lost} of {all} {noun} ({}%)", percent(*lost, *all)),
            }
        };
        let mut lines: Vec<String> = self.roots.iter().take(ROOTS_LISTED_MAX).map(line).collect();
        let more = self.roots.len().saturating_sub(ROOTS_LISTED_MAX);
        if more > 0 {
            lines.push(format!("and {more} more"));
        }
        lines
    }
}
