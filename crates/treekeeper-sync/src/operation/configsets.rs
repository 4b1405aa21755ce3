//! The requests that `solr` needs to check a plan. There are none unless the plan changes a configset.

use std::collections::BTreeSet;
use std::mem::take;

use super::{Mode, Operation, OperationStep, Request};
use crate::model::{Intent, LiveTree};
use crate::plan::Plan;
use crate::solr::{ChangedConfigsets, CheckRules, PlanEffect, Znodes};

/// A plan that waits for Solr's collections, and the result of checking them.
#[derive(Debug, Default)]
pub(super) struct ConfigsetState {
    waiting: Option<(Plan, Box<LiveTree>)>,
    changed: ChangedConfigsets,
    pub(super) effect: PlanEffect,
}

impl Operation {
    /// Reads the collections if the plan changes a configset, and then continues with the ACLs.
    pub(super) fn check_configsets(&mut self, plan: Plan, live: Box<LiveTree>) -> Request {
        self.configsets = ConfigsetState::default();
        self.receipt.reloads.clear();
        if self.options.is_comparison {
            return self.check_acls(plan, live);
        }

        let changed = ChangedConfigsets::of(&plan, &live);
        let Some(reads) = changed.reads(&live).filter(|_| self.redaction.is_none()) else {
            for warning in changed.unchecked_warnings(&live) {
                self.receipt.warn_once(warning);
            }
            return self.check_acls(plan, live);
        };

        self.configsets.changed = changed;
        self.configsets.waiting = Some((plan, live));
        self.ask(OperationStep::ReadingCollections, Request::ReadCollections(reads))
    }

    /// Checks the plan against the collections, and asks Solr for its failed cores if a reload will follow.
    pub(super) fn collections_read(&mut self, read: &Znodes) -> Request {
        let rules = CheckRules {
            generation: self.cluster.state.state().map_or(0, |state| state.generation),
            removable: &self.options.removable_configsets,
            automatic: self.context.follow_ups.reloads_solr && self.is_followed_up(),
            goes_back: self.options.policy.intent == Intent::Rollback || self.restored().is_some(),
        };
        let ConfigsetState {
            changed,
            effect,
            waiting: Some((_, live)),
        } = &mut self.configsets
        else {
            unreachable!("collections are read for a plan")
        };
        *effect = take(changed).effect(live, read, &rules);
        self.receipt.reloads.clone_from(&effect.needed);
        for warning in effect.warnings.drain(..) {
            self.receipt.warn_once(warning);
        }

        if self.options.mode == Mode::Apply && !effect.owed.is_empty() && effect.broken.is_empty() {
            return self.ask(OperationStep::AskingSolr, Request::ListFailedCores);
        }
        self.configsets_checked()
    }

    pub(super) fn failed_cores_listed(&mut self, cores: &BTreeSet<String>) -> Request {
        self.configsets.effect.note_failed_cores(cores);
        self.configsets_checked()
    }

    fn configsets_checked(&mut self) -> Request {
        let Some((plan, live)) = self.configsets.waiting.take() else {
            unreachable!("configsets are checked for a plan")
        };
        self.check_acls(plan, live)
    }
}
