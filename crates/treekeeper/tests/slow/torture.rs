//! The short forms of `make torture`, with the binary of this build: broken connections, kills, an ensemble,
//! rivals, editors and agents on real Apache ZooKeeper.
//!
//! They start their own servers and always Apache ZooKeeper: its processes and its transaction log are what
//! they test.

use std::path::Path;
use std::time::Duration;

use treekeeper_testkit::locker::python;
use treekeeper_torture::bugs::{Binary, Bug};
use treekeeper_torture::{Summary, agents, editors, ensemble, faults, kills, serve, syncers};

/// Any seed will do; a fixed one makes failures reproducible.
const SEED: u64 = 1;

fn path() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_treekeeper"))
}

fn binary() -> Binary {
    Binary::new(path())
}

/// Fails on any violation, and on a run that tried less than expected.
fn expect(summary: &Summary, cases: usize, faults: usize) {
    summary.details.iter().for_each(|line| println!("{line}"));
    println!("{}", summary.line);
    assert!(summary.violations.is_empty(), "{}", summary.violations.join("\n"));
    assert!(
        summary.cases >= cases && summary.faults >= faults,
        "too little was tried"
    );
}

fn faults(binary: &Binary, sample: usize, pairs: usize) -> Summary {
    let amount = faults::Amount {
        is_whole: false,
        sample,
        pairs,
        seed: SEED,
        threads: 4,
        only: None,
    };
    faults::run(binary, &amount)
}

#[test]
fn sync_survives_faults_injected_at_every_frame() {
    // A sync of one transaction has at least ten frames, and each meets three.
    let summary = faults(&binary(), 90, 0);
    expect(&summary, 120, 120);
    assert!(summary.details.iter().any(|line| line.ends_with("left a marker")));
}

#[test]
fn sync_survives_pairs_of_faults() {
    // The second of a pair may come after the sync has ended.
    expect(&faults(&binary(), 0, 40), 40, 40);
}

#[test]
fn killed_or_paused_syncs_never_leave_an_inconsistent_tree() {
    let amount = kills::Amount {
        kills: 50,
        pauses: 8,
        seed: SEED,
        threads: 4,
    };
    expect(&kills::run(&binary(), &amount), 58, 58);
}

#[test]
fn syncs_survive_restarts_of_ensemble_members() {
    let amount = ensemble::Amount {
        cycles: 6,
        seed: SEED,
    };
    expect(&ensemble::run(&binary(), &amount), 18, 6);
}

#[test]
fn transaction_log_shows_concurrent_syncers_are_mutually_exclusive() {
    expect(&syncers::run(&binary(), &rivals()), 20, 1);
}

fn rivals() -> syncers::Amount {
    syncers::Amount {
        rounds: vec![3],
        commits: 20,
        seed: SEED,
        python: python(),
    }
}

#[test]
fn editors_and_agents_never_observe_a_partially_applied_tree() {
    let amount = editors::Amount {
        commits: 20,
        edit_pause: Duration::from_millis(300),
        stops: 2,
        seed: SEED,
    };
    expect(&editors::run(&binary(), &amount), 20, 20);
}

#[test]
fn daemons_survive_leader_zookeeper_and_git_failures() {
    let amount = serve::Amount {
        disturbances: 8,
        time: Duration::ZERO,
        hooks: 600,
        seed: SEED,
    };
    expect(&serve::run(&binary(), &amount), 20, 8);
}

#[test]
fn agents_eventually_converge_despite_faults() {
    let amount = agents::Amount {
        faults: 40,
        outage: Duration::from_secs(6),
        seed: SEED,
        threads: 4,
    };
    expect(&agents::run(&binary(), &amount), 40, 40);
}

/// Fails unless a treekeeper with a planted bug is caught, by the law that it breaks.
fn expect_caught(bug: Bug, law: &str, play: impl Fn(&Binary) -> Summary) {
    let summary = play(&Binary::with(path(), bug));
    let named = format!(" {law}: ");
    let caught = summary.violations.iter().find(|line| line.contains(&named));
    match caught {
        Some(line) => println!("bug on purpose {bug:?}: {line}"),
        None => panic!("{bug:?} breaks {law}, which nobody saw: {}", summary.line),
    }
}

#[test]
fn injected_missing_fence_bug_is_detected() {
    expect_caught(Bug::NoFence, "I3", |binary| syncers::run(binary, &rivals()));
}

#[test]
fn injected_early_version_write_bug_is_detected() {
    expect_caught(Bug::VersionFirst, "I2", |binary| faults(binary, 80, 0));
}

#[test]
fn injected_delete_order_bug_is_detected() {
    expect_caught(Bug::DeletesFromTheRoot, "I1", |binary| faults(binary, 40, 0));
}
