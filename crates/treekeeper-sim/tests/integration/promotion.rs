//! Promotion keeps its promises, and the simulation finds each bug that would break one.

use treekeeper_sim::promotion::{PromotionBug, run};

const SEEDS: u64 = 20;

#[test]
fn only_passed_and_approved_commits_advance_and_prod_never_starves() {
    let deployments: usize = (0..SEEDS).map(|seed| run(seed, None).unwrap()).sum();
    assert!(deployments > 100 * SEEDS as usize, "{deployments}");
}

#[test]
fn each_deliberate_bug_is_caught() {
    for (bug, violation) in [
        (
            PromotionBug::IgnoresUnreachable,
            "has not passed the stage before",
        ),
        (PromotionBug::SkipsSoak, "has not passed the stage before"),
        (PromotionBug::ApprovesNewest, "nobody has approved"),
        (PromotionBug::ChasesTip, "prod has stopped advancing"),
    ] {
        let is_caught =
            (0..SEEDS).any(|seed| run(seed, Some(bug)).is_err_and(|found| found.contains(violation)));
        assert!(is_caught, "{bug:?}");
    }
}
