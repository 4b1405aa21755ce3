//! The next steps for a commit under review. None of them acts on the cluster.

use treekeeper_model::NAMED_BRIEF_MAX;
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_sync::action::StepKind::{self};
use treekeeper_sync::action::{Deployer, Override, Overrides, Step, StepAction, Subject};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::remedies::safe_steps::safe_steps;
use treekeeper_sync::remedies::{Command, consequence, overrides_of};

use super::situation::distinct;

/// Returns the steps for the blockers of a commit under review. None of them acts on the cluster.
pub fn in_review(blockers: &[Blocker]) -> Vec<Step> {
    let lifts: Vec<LiftBlocker> = blockers.iter().map(Blocker::lift).collect();
    let is_harmless = |step: &Step| {
        step.run().is_none()
            && step.kind != StepKind::Override
            && step.action != Some(StepAction::Show(Subject::Plan))
    };
    let causes = lifts
        .iter()
        .flat_map(|lift| safe_steps(lift, Command::Plan))
        .filter(is_harmless);
    // The other blockers of a commit that is behind may come from the commits that it lacks.
    if lifts
        .iter()
        .any(|lift| matches!(lift, LiftBlocker::Behind | LiftBlocker::Rewritten))
    {
        return safe_steps(&LiftBlocker::Behind, Command::Plan);
    }
    distinct(causes.chain(lifts.iter().filter_map(flag_after_merge)))
}

/// Returns the flag that the sync of a reviewed commit will need, unless its blocker is about the cluster's present state.
fn flag_after_merge(lift: &LiftBlocker) -> Option<Step> {
    let options = overrides_of(lift, Deployer::Sync);
    let first = options
        .first()
        .filter(|option| !matches!(option, Override::Force(_) | Override::OutsideStages))?;
    let flags = if options.len() > NAMED_BRIEF_MAX {
        format!("`--{} PATH` for each affected znode", first.declaration().flag)
    } else {
        format!("`{}`", Overrides::from_iter(options.clone()).flags())
    };
    Some(
        Step::new(
            StepKind::Override,
            format!("otherwise, the sync after the merge requires {flags}"),
        )
        .which(consequence(lift, first)),
    )
}
