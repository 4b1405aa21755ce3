//! Laws of plans over random trees, ACLs, ephemeral znodes, hosts and limits, in this process and on a real server.
//!
//! `plan --check` says ok if and only if `apply` of the saved plan succeeds when nothing changes in between;
//! the check changes nothing; plan, dry run and status have one plan; a plan is empty if and only if the tree
//! is as the files say, according to an oracle that is independent of the planner. `TREEKEEPER_PLAN_SEED`
//! runs one seed alone, `TREEKEEPER_PLAN_CASES` sets the number of cases.

// A broken law must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

mod sharing;
mod world;

use std::sync::Arc;

use treekeeper_model::Bump;
use treekeeper_plan::display::write_plan;
use treekeeper_plan::saved::{SavedOptions, SavedPlan, SavedPlanMetadata};
use treekeeper_plan::{DisplayOptions, Plan};
use treekeeper_secrets::{HashKey, SecretNames};
use treekeeper_sync::operation::{Mode, Outcome, Receipt};
use treekeeper_testkit::random::Random;
use world::{Case, Cluster};

use crate::support::repository::Repository;
use crate::support::server::Server;

/// Cases of a run of the gate.
const CASES: u64 = 60;

fn seeds() -> Vec<u64> {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse().unwrap());
    match number("TREEKEEPER_PLAN_SEED") {
        Some(seed) => vec![seed],
        None => (0..number("TREEKEEPER_PLAN_CASES").unwrap_or(CASES)).collect(),
    }
}

/// Returns the plan of a receipt as loaded from a file.
fn saved(receipt: &Receipt, case: &Case) -> SavedPlan {
    let mut text = String::new();
    let saving = SavedPlanMetadata {
        treekeeper: "0",
        at: "then",
        by: "a test",
        zookeeper: "",
        revision: receipt.revision.as_ref().unwrap(),
        base: receipt.preview.base.as_ref().unwrap(),
        options: SavedOptions {
            only_prunes: false,
            on_drift: case.on_drift,
            path: ".".to_owned(),
            overlay: case.overlay,
            prune_roots: case.prune_roots,
            bump: Bump::Commit,
        },
        refused_by: &[],
        key: HashKey::new([3; 16]),
        secret_names: SecretNames::built_in(),
    };
    treekeeper_plan::saved::write(&mut text, receipt.plan.as_ref().unwrap(), &saving).unwrap();
    SavedPlan::read(&text).unwrap()
}

/// Returns whether a plan was made, nothing refuses it, and the server would accept it.
fn says_ok(receipt: &Receipt) -> bool {
    let is_planned = matches!(receipt.outcome, Outcome::Planned);
    let accepted = |receipt: &Receipt| {
        receipt
            .preview
            .server_check
            .as_ref()
            .is_some_and(|found| found.refusal.is_none())
    };
    is_planned && receipt.blockers.is_empty() && accepted(receipt)
}

fn reported(receipt: &Receipt) -> String {
    let mut text = format!(
        "{:?}\nblockers {:?}\nserver check {:?}\nwarnings {:?}\n",
        receipt.outcome, receipt.blockers, receipt.preview.server_check, receipt.warnings
    );
    if let Some(plan) = &receipt.plan {
        write_plan(
            &mut text,
            plan,
            &receipt.writes.batches,
            &DisplayOptions::default(),
        )
        .unwrap();
    }
    text
}

fn plan_of(receipt: &Receipt) -> Plan {
    receipt.plan.as_deref().cloned().unwrap_or_default()
}

/// Counts cases by outcome, so that a run without variety is noticed.
#[derive(Debug, Default)]
struct Met {
    applied: usize,
    in_batches: usize,
    refused_by_gates: usize,
    refused_by_the_server: usize,
    unplanned: usize,
    empty: usize,
}

fn play(seed: u64, repository: &Repository, met: &mut Met) {
    let mut random = Random::new(seed);
    let case = Case::generate(&mut random);
    let cluster = Cluster::build(&case, repository, &mut random);
    let context = || format!("seed {seed}: TREEKEEPER_PLAN_SEED={seed} plays it alone\n{case:#?}");

    let before = cluster.freeze();
    let planned = cluster.plan(&case, Mode::Plan);
    assert_eq!(
        cluster.freeze(),
        before,
        "a check changes something; {}",
        context()
    );
    let is_ok = says_ok(&planned);

    if let (Outcome::Planned, Some(is_as_desired)) = (&planned.outcome, cluster.is_as_desired(&case)) {
        let is_empty = plan_of(&planned).is_empty();
        assert_eq!(is_empty, is_as_desired, "{}{}", reported(&planned), context());
        met.empty += usize::from(is_empty);
    }
    let dry = cluster.plan(&case, Mode::DryRun);
    if matches!(dry.outcome, Outcome::Planned) {
        assert_eq!(
            plan_of(&dry),
            plan_of(&planned),
            "a dry run plans otherwise; {}",
            context()
        );
        assert_eq!(
            dry.preview.server_check,
            planned.preview.server_check,
            "{}",
            context()
        );
    } else {
        assert!(!is_ok, "{}{}{}", reported(&dry), reported(&planned), context());
    }
    assert_eq!(
        cluster.freeze(),
        before,
        "a dry run changes something; {}",
        context()
    );

    if !matches!(planned.outcome, Outcome::Planned) {
        met.unplanned += 1;
        return;
    }
    let applied = cluster.apply(&case, Arc::new(saved(&planned, &case)));
    let has_succeeded = matches!(applied.outcome, Outcome::Applied);
    assert_eq!(
        is_ok,
        has_succeeded,
        "plan:\n{}apply:\n{}{}",
        reported(&planned),
        reported(&applied),
        context()
    );
    if !has_succeeded {
        assert_eq!(cluster.freeze_tree(), world::tree_of(&before), "{}", context());
        if planned.blockers.is_empty() {
            met.refused_by_the_server += 1
        } else {
            met.refused_by_gates += 1
        }
        return;
    }
    met.applied += 1;
    met.in_batches += usize::from(applied.writes.transactions > 1);
    // An ACL on our own nodes may forbid the backup.
    let mut warnings = applied.warnings.iter();
    assert!(
        warnings.all(|it| it.contains("backup cannot be written")),
        "{}{}",
        reported(&applied),
        context()
    );
    assert_ne!(cluster.is_as_desired(&case), Some(false), "{}", context());
    // `status` and the drift check plan the deployed commit again.
    let drift = cluster.plan(&case, Mode::Plan);
    assert!(plan_of(&drift).is_empty(), "{}{}", reported(&drift), context());
    let again = cluster.apply(&case, Arc::new(saved(&planned, &case)));
    let is_again = matches!(&again.outcome, Outcome::Stale(stale) if stale.is_done);
    let wrote_nothing = applied.writes.transactions == 0 && matches!(again.outcome, Outcome::Applied);
    assert!(is_again || wrote_nothing, "{}{}", reported(&again), context());
}

#[test]
fn plan_check_passes_if_and_only_if_applying_succeeds() {
    let _ = Server::shared();
    let repository = Repository::new();
    let seeds = seeds();
    let mut met = Met::default();
    for seed in &seeds {
        play(*seed, &repository, &mut met);
    }
    println!("plan laws: {} cases, {met:?}", seeds.len());
    if seeds.len() >= CASES as usize {
        let all = [
            met.applied,
            met.in_batches,
            met.refused_by_gates,
            met.refused_by_the_server,
            met.unplanned,
            met.empty,
        ];
        assert!(
            all.iter().all(|count| *count > 0),
            "not every kind was met: {met:?}"
        );
    }
}
