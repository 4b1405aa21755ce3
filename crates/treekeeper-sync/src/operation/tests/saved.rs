//! Applying saved plans: exactly the plan, or everything that has changed.

use treekeeper_plan::saved::{SavedOptions, SavedPlan, SavedPlanMetadata};
use treekeeper_secrets::{HashKey, SecretNames};

use super::lost::{barrier_answered, lost, rejected};
use super::*;
use crate::action::Force;

/// Returns the plan that the world makes now, as a file would bring it back.
fn saved(world: &mut World) -> Arc<SavedPlan> {
    let mut options = options();
    options.mode = Mode::Plan;
    let mut operation = Stepper::new(Operation::sync(options, context()), None);
    let mut answer = Answer::Done;
    let receipt = loop {
        match operation.next(answer, Timestamp::UNIX_EPOCH) {
            Request::Done(receipt) => break receipt,
            request => answer = world.answer(request),
        }
    };
    let base = receipt.preview.base.unwrap();
    let saving = SavedPlanMetadata {
        treekeeper: "0",
        at: "then",
        by: "ada",
        zookeeper: "",
        revision: &receipt.revision.unwrap(),
        base: &base,
        options: SavedOptions {
            only_prunes: false,
            on_drift: OnDrift::Overwrite,
            path: ".".to_owned(),
            overlay: Overlay::Merge,
            prune_roots: false,
            bump: Bump::Commit,
        },
        refused_by: &[],
        key: HashKey::new([1; 16]),
        secret_names: SecretNames::built_in(),
    };
    let mut text = String::new();
    treekeeper_plan::saved::write(&mut text, &receipt.plan.unwrap(), &saving).unwrap();
    Arc::new(SavedPlan::read(&text).unwrap())
}

/// Applies the default world's plan in this world, and reports the result.
fn apply(world: World) -> String {
    apply_with(World::new(), world, |_, _| {})
}

fn apply_with(
    mut before: World,
    mut world: World,
    edit: impl FnOnce(&mut SyncOptions, &mut Context),
) -> String {
    let saved = saved(&mut before);
    let (mut options, mut context) = (options(), context());
    edit(&mut options, &mut context);
    world.drive(Operation::apply(saved, options, context));
    world.reported()
}

#[test]
fn saved_plan_produces_the_same_transactions_as_a_sync() {
    insta::assert_snapshot!(apply(World::new()), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
    let mut world = World::new();
    let saved = saved(&mut world);
    world.drive(Operation::apply(saved, options(), context()));
    let mut synced = World::new();
    synced.play(|_, _| {});
    assert_eq!(
        transactions(&world.commitments[0]),
        transactions(&synced.commitments[0])
    );
}

#[test]
fn changed_znode_makes_a_saved_plan_stale_under_the_lock() {
    let world = World {
        live: live(&[("/a", "{\"v\":1}"), ("/a/b", "")]),
        ..World::new()
    };
    insta::assert_snapshot!(apply(world), @"
    read fetch relate files read lock read observe files release
    stale: the plan is stale: the cluster changed after the plan was created
    - /a/b: expected nothing to do, found data version 7 of a znode that the files do not define
    hint: nothing was written; review the changes, then create a new plan with `treekeeper plan --out FILE` (no flag overrides this check)
    ");
}

#[test]
fn changed_hosts_version_makes_a_plan_stale_without_taking_the_lock() {
    let world = World {
        readings: VecDeque::from([cluster("{\"version\":\"another\"}", clean())]),
        ..World::new()
    };
    insta::assert_snapshot!(apply(world), @"
    read fetch relate files read observe files
    stale: the plan is stale: the cluster changed after the plan was created
    - /hosts: expected cluster version OLD at data version 3, found cluster version another at data version 3
    hint: nothing was written; review the changes, then create a new plan with `treekeeper plan --out FILE` (no flag overrides this check)
    ");
}

#[test]
fn already_applied_plan_is_reported_as_stale() {
    let mut state = clean();
    state.generation += 1;
    let world = World {
        readings: VecDeque::from([cluster(&format!("{{\"version\":\"{NEW}\"}}"), state)]),
        live: live(&[("/a", "{\"v\":2}")]),
        relation: Relation::Same,
        ..World::new()
    };
    insta::assert_snapshot!(apply(world), @"
    read fetch relate files read observe
    stale: the plan has already been applied: the cluster is at the plan's commit, and the tree matches
    - /hosts: expected cluster version OLD at data version 3, found cluster version NEW at data version 3
    - /a: expected data to be changed, found no change: self-healing is paused here, or this release or configuration reads the commit differently
    hint: nothing is left to do; `treekeeper plan` shows what the newest commit would change
    ");
}

#[test]
fn write_conflict_makes_a_saved_plan_stale_instead_of_replanning() {
    let world = World::new().answers([rejected(0, 3, OpFault::NotEmpty)]);
    insta::assert_snapshot!(apply(world), @"
    read fetch relate files read lock read observe files commit read observe release
    stale: the plan is stale: the cluster changed after the plan was created
    - /a: expected no concurrent write while the plan is applied, found a concurrent write: the znode has children
    hint: nothing was written; review the changes, then create a new plan with `treekeeper plan --out FILE` (no flag overrides this check)
    ");
}

#[test]
fn saved_plan_is_resent_after_a_lost_request() {
    let before = || cluster(&format!("{{\"version\":\"{OLD}\"}}"), clean());
    let world = World::new().answers([lost(), barrier_answered(true, before())]);
    insta::assert_snapshot!(apply(world), @"
    read fetch relate files read lock read observe files commit barrier observe commit
    applied
    ");
}

#[test]
fn apply_has_the_same_gates_as_sync() {
    let stopped = || World {
        readings: VecDeque::from([cluster("{\"version\":null}", clean())]),
        ..World::new()
    };
    insta::assert_snapshot!(apply_with(stopped(), stopped(), |_, _| {}), @"
    read
    refused: the cluster is stopped (by a host or a manual edit)
    CRITICAL ALL STOP, cluster version is None
    ");
    insta::assert_snapshot!(apply_with(stopped(), stopped(), |options, _| options.policy.overrides.force = Force::ALL), @"
    read fetch relate files read lock read observe files commit
    applied
    CRITICAL ALL STOP, cluster version is None
    ");
    let none = |_: &mut SyncOptions, context: &mut Context| {
        context.delete_budget = DeleteBudget {
            znodes_max: 0,
            percent_max: 0,
        };
    };
    let deletes = || World {
        live: live(&[("/a", "{\"v\":2}"), ("/a/b", "")]),
        ..World::new()
    };
    insta::assert_snapshot!(apply_with(deletes(), deletes(), none), @"
    read fetch relate files read lock read observe files release
    refused: the plan deletes 1 znode; the limit is 0
    ");
    let granted = |options: &mut SyncOptions, context: &mut Context| {
        none(options, context);
        options.policy.overrides.allow_delete = Some(1);
    };
    insta::assert_snapshot!(apply_with(deletes(), deletes(), granted), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
}

#[test]
fn plan_from_a_different_repository_is_rejected() {
    let other = Answer::Fetched {
        branch: None,
        revision: revision(NEW),
        repository: revision(OLD),
    };
    insta::assert_snapshot!(apply(World::new().answers([("fetch", other)])), @"
    read fetch
    failed: the plan was created from another repository (root commit ROOT; this repository has OLD)
    hint: pass the plan's repository with `--url`, or create a plan from this repository with `treekeeper plan --out FILE`
    ");
}
