//! The effect of the recorded safeguards that this machine lacks on an operation that runs all the same.

use treekeeper_model::protect::Glob;
use treekeeper_model::safeguards::Safeguard;
use treekeeper_model::{Ownership, OwnershipRule, RuleSource, Share};

use super::Operation;

impl Operation {
    /// Makes the operation respect the recorded ownership and protections, and owe the steps that it cannot run.
    pub fn honoring(mut self, lacking: &[Safeguard]) -> Operation {
        let rule = |glob, share| OwnershipRule::parse(glob, share, RuleSource::Configuration);
        let mut rules = Vec::new();
        for safeguard in lacking {
            match safeguard {
                Safeguard::Ignore { glob } => rules.extend(rule(glob, Share::Ignore)),
                Safeguard::CreateOnly { glob } => rules.extend(rule(glob, Share::CreateOnly)),
                Safeguard::Protect { glob } => self.context.protect.extend(Glob::parse(glob)),
                step if step.is_step() => self.left_steps.push(step.clone()),
                _ => {}
            }
        }

        let ownership = &mut self.options.rules.ownership;
        *ownership = ownership.with(&Ownership::new(rules));
        self
    }

    /// Returns whether a write to a configset owes a reload, which another machine may have to run.
    pub(super) fn owes_reloads(&self) -> bool {
        let is_left = self.left_steps.contains(&Safeguard::Solr);
        self.may_reload() || (is_left && self.is_followed_up() && !self.options.is_comparison)
    }
}
