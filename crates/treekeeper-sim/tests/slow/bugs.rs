//! Planted bugs (docs/internals/testing.md): the checker must find each within a bounded number of seeds.
//!
//! A checker that finds none of them proves nothing by finding nothing in the product.

use std::iter::once;

use clap::ValueEnum;
use treekeeper_sim::sabotage::Bug;
use treekeeper_sim::{Options, Violation, programme};

/// Seeds within which each bug must show.
const SEEDS_MAX: u64 = 10_000;

/// Seeds that have shown the bugs whose search takes longest. A change of the product can outdate one; the search then
/// starts from 0, and the seed that it prints belongs here.
const KNOWN_SEEDS: [(Bug, u64); 16] = [
    (Bug::AnyVersion, 428),
    (Bug::ReplanWithoutReading, 483),
    (Bug::HastyStop, 131),
    (Bug::HealsNotInherited, 297),
    (Bug::LockEndsWithSession, 119),
    (Bug::RoleEndsWithSession, 199),
    (Bug::TwinIgnored, 271),
    (Bug::FailureForgotten, 50),
    (Bug::FailedTreeRetried, 25),
    (Bug::HandEditPasses, 18),
    (Bug::FlappingPasses, 27),
    (Bug::StagesBypassed, 19),
    (Bug::ApprovesNewest, 67),
    (Bug::ReloadForgotten, 20),
    (Bug::PauseUnchecked, 32),
    (Bug::AgentForgetsWrites, 27),
];

/// Returns a violation that a bug causes.
fn find(bug: Bug) -> Option<Violation> {
    let options = Options {
        bug: Some(bug),
        has_stages: bug.needs_stages(),
        is_on_call: bug.needs_operator(),
        ..Options::default()
    };
    let known = KNOWN_SEEDS.iter().filter(|(it, _)| *it == bug);
    let mut searches = known.map(|(_, seed)| *seed..seed + 1).chain(once(0..SEEDS_MAX));
    searches.find_map(|seeds| programme::play(seeds, &options, false).violations.pop())
}

#[test]
fn every_planted_bug_is_detected() {
    let (all, mut missed) = (Bug::value_variants(), Vec::new());
    for &bug in all {
        match find(bug) {
            Some(found) => println!("{bug:?}: {} at seed {}", found.invariant, found.seed),
            None => missed.push(bug),
        }
    }
    println!("bugs caught: {} of {}", all.len() - missed.len(), all.len());
    assert!(missed.is_empty(), "not found in {SEEDS_MAX} seeds: {missed:?}");
}

/// This bug writes to the clusters itself, so a fault can strike the task that ends the run.
#[test]
fn run_terminates_when_a_fault_interrupts_the_planted_bug() {
    let options = Options {
        bug: Some(Bug::FailureForgotten),
        has_stages: true,
        ..Options::default()
    };
    for seed in 60..100 {
        for found in programme::play(seed..seed + 1, &options, false).violations {
            assert!(found.invariant.starts_with('P'), "seed {seed}: {}", found.what);
        }
    }
}
