//! The losses of a plan by path, from which `[[allow]]` entries subtract what they cover.

use treekeeper_model::{DesiredTree, ZnodePath};

use super::budget::{DeleteBudget, Loss, OverBudget, loss_of, violations};
use super::{Orphan, Plan};

/// The znodes and properties that a plan removes, counted by root and by path.
#[derive(Clone, Debug)]
pub struct Removals {
    losses: Vec<Loss>,
    parts: Vec<Removal>,
}

/// The znodes and properties that are removed at one path.
#[derive(Clone, Debug)]
struct Removal {
    path: ZnodePath,
    znodes: usize,
    properties: usize,
}

impl Removals {
    /// Returns the removals of a plan.
    pub fn of(plan: &Plan, desired: &DesiredTree) -> Removals {
        let parts = plan.changes.iter().filter_map(|change| {
            let (znodes, properties) = change.losses(desired);
            (znodes + properties > 0).then(|| Removal {
                path: change.path().clone(),
                znodes,
                properties,
            })
        });
        Removals {
            losses: plan.losses.clone(),
            parts: parts.collect(),
        }
    }

    /// Adds an orphan, as if the plan pruned it.
    pub fn add(&mut self, orphan: &Orphan) {
        self.losses.push(Loss {
            root: orphan.path.as_str()[1..].into(),
            znodes: orphan.znodes,
            znodes_of: orphan.znodes,
            properties: 0,
            properties_of: 0,
            is_of_removed_files: false,
        });
        self.parts.push(Removal {
            path: orphan.path.clone(),
            znodes: orphan.znodes,
            properties: 0,
        });
    }

    /// Exempts a pruned root from the percentage, which it always exceeds. Its znodes still count.
    pub fn lift_percentage(&mut self, root: &ZnodePath) {
        for loss in &mut self.losses {
            if *loss.root == root.as_str()[1..] && !loss.is_of_removed_files {
                loss.znodes_of = 0;
            }
        }
    }

    /// Subtracts up to `count` znodes, and as many properties, at and below `under`.
    pub fn cover(&mut self, under: &ZnodePath, count: usize, budget: &DeleteBudget) {
        let mut znodes_left = count;
        let mut properties_left = count;

        // Roots that exceed their percentage come first, since the total does not care which znodes are covered.
        for only_excess in [true, false] {
            for part in self.parts.iter_mut().filter(|part| part.path.is_within(under)) {
                let Some(loss) = loss_of(&mut self.losses, &part.path, part.znodes, part.properties) else {
                    continue;
                };
                if !only_excess || !budget.covers(loss.znodes, loss.znodes_of) {
                    loss.znodes -= take(&mut part.znodes, &mut znodes_left);
                }
                if !only_excess || !budget.covers(loss.properties, loss.properties_of) {
                    loss.properties -= take(&mut part.properties, &mut properties_left);
                }
            }
        }
    }

    /// Returns the violations of the budget; `granted` is as in [`Plan::over_budget`].
    pub fn over_budget(&self, budget: &DeleteBudget, granted: Option<usize>) -> Vec<OverBudget> {
        violations(&self.losses, budget, granted)
    }

    /// Returns the number of znodes that a subtree loses, or that of its properties if it is greater.
    pub fn count_under(&self, top: &ZnodePath) -> usize {
        let parts = || self.parts.iter().filter(|part| part.path.is_within(top));
        let znodes: usize = parts().map(|part| part.znodes).sum();
        znodes.max(parts().map(|part| part.properties).sum())
    }

    /// Returns the smallest subtree that has all losses of a root.
    pub fn top_within(&self, root: &ZnodePath) -> Option<ZnodePath> {
        let paths = self.parts.iter().map(|part| &part.path);
        let mut paths = paths.filter(|path| path.is_within(root));
        let mut top = paths.next()?.clone();
        for path in paths {
            while !path.is_within(&top) {
                top = top.parent()?;
            }
        }
        Some(top)
    }
}

/// Subtracts the smaller of two numbers from both, and returns it.
fn take(lost: &mut usize, left: &mut usize) -> usize {
    let taken = (*lost).min(*left);
    *lost -= taken;
    *left -= taken;
    taken
}
