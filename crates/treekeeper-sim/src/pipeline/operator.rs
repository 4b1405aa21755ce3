//! The operator of a fleet: stops, resumes, edits by hand, approves and queues actions, beside a colleague.

use std::rc::Rc;

use treekeeper_controller::daemon::queue;
use treekeeper_controller::{Connection, Runtime, Service as _};
use treekeeper_promotion::{Cause, CommitAction, Grant};
use treekeeper_sync::action::{
    Action, ActionRequest, Force, HealBody, Overrides, RestoreBody, RollbackBody, SyncBody,
};
use treekeeper_sync::intervention::Command;

use super::author::PATHS;
use super::colleague;
use super::incident::{self, change_ledger};
use crate::actors::{self, Fleet, Plain, Service, backups};
use crate::checker::Who;
use crate::commit::root_of;
use crate::process::Clock;
use crate::sabotage::Bug;
use crate::time::{MILLISECOND, SECOND};

/// Operates the fleet until the scene is calm.
pub(super) async fn operate(fleet: Rc<Fleet>) {
    let world = &fleet.clusters[0].scene.world;
    while !fleet.clusters[0].scene.is_calm.get() {
        world
            .sleep(world.between(20 * MILLISECOND, 500 * MILLISECOND))
            .await;
        world.change_machine();
        world.crashable(Box::pin(act(&fleet))).await;
    }
}

async fn act(fleet: &Rc<Fleet>) {
    let world = &fleet.clusters[0].scene.world;
    let cluster = world.below(fleet.clusters.len() as u64) as usize;
    let scene = &fleet.clusters[cluster].scene;
    match world.below(19) {
        0 if world.below(2) == 0 => {
            drop(actors::act(scene, Who::Operator, Command::Stop { reason: None }, true).await)
        }
        1..=5 => drop(
            actors::act(
                scene,
                Who::Resume,
                Command::Resume {
                    version: None,
                    force: false,
                },
                true,
            )
            .await,
        ),
        6..=8 => approve(fleet).await,
        9 if world.below(4) == 0 => drop(colleague::roll_back(fleet, cluster).await),
        9 => drop(colleague::sync(fleet, cluster).await),
        10 => drop(submit(fleet, cluster, sync(fleet, false)).await),
        11 if world.below(2) == 0 => drop(submit(fleet, cluster, Action::Heal(HealBody::default())).await),
        13 if world.below(3) == 0 => drop(incident::stop_stage(fleet, world.below(2) == 0).await),
        14 if world.below(4) == 0 => drop(incident::rule(fleet, CommitAction::Reject).await),
        12..=14 => edit(fleet, cluster).await,
        15 => drop(incident::rule(fleet, CommitAction::Retry).await),
        16 if world.below(4) == 0 => {
            let body = RollbackBody {
                target: "1".to_owned(),
                ..RollbackBody::default()
            };
            submit(fleet, cluster, Action::Rollback(body)).await;
        }
        17 => drop(restore(fleet, cluster).await),
        18 => unpin(fleet).await,
        _ => {}
    }
}

/// Queues the restore of a cluster's newest backup.
async fn restore(fleet: &Rc<Fleet>, cluster: usize) -> Option<()> {
    let connection = Service::of_command(fleet, cluster).connect().await.ok()?;
    let parts = backups::parts(connection.session()).await;
    connection.close().await;

    let body = RestoreBody {
        number: parts?.iter().map(|part| part.number).max()?,
        paths: Vec::new(),
        lock_wait_ms: None,
        no_backup: false,
    };
    submit(fleet, cluster, Action::Restore(body)).await
}

/// Lifts the pins that rollbacks have left.
async fn unpin(fleet: &Fleet) {
    for cluster in &fleet.clusters {
        if cluster.scene.world.with_checker(|checker| checker.has_pin()) {
            actors::unpin(&cluster.scene).await;
        }
    }
}

/// Replaces a bad value by hand, or sometimes a good one.
pub(super) async fn edit(fleet: &Fleet, cluster: usize) {
    let scene = &fleet.clusters[cluster].scene;
    let (world, bad) = (&scene.world, scene.world.with_checker(|it| it.harmful()));
    let bad = bad
        .into_iter()
        .map(|(path, _)| path)
        .find(|path| root_of(path) == "app");
    let good = (world.below(8) == 0).then(|| world.draw(|random| (*random.pick(&PATHS)).to_owned()));
    if let Some(path) = bad.or(good) {
        let client = Plain::open(scene, Who::OtherClient, SECOND).await;
        if client.set(&path, br#"{"value":"by hand"}"#, -1).await {
            world.count("promotion: edited by hand");
        }
        client.close().await;
    }
}

/// Approves the commit that waits for it, if one does.
pub(super) async fn approve(fleet: &Rc<Fleet>) {
    let scene = &fleet.clusters[0].scene;
    let (Some(promoter), Some(checker), Some(stage)) = (
        scene.daemons.promoter.borrow().clone(),
        &fleet.checker,
        fleet.stages.len().checked_sub(1),
    ) else {
        return;
    };
    let clock = Clock::of(&scene.world);
    let Some(reviewed) = promoter.facts().decide(stage, clock.time()).unapproved else {
        return;
    };
    checker.borrow_mut().approve(reviewed.as_str());
    scene.world.sleep(scene.world.between(0, SECOND)).await;
    let facts = promoter.facts();
    let newest = facts.decide(stage, clock.time()).unapproved;
    let commit = newest
        .filter(|_| scene.setting.bug == Some(Bug::ApprovesNewest))
        .unwrap_or(reviewed);
    let Ok(approval) = facts.approval(stage, Grant::Approve, &commit, "operator", clock.time()) else {
        return;
    };
    scene.world.count("promotion: approved");
    for (cluster, _) in facts
        .members
        .iter()
        .enumerate()
        .filter(|(_, it)| it.stage == Some(stage))
    {
        change_ledger(fleet, cluster, |ledger, _| ledger.approve(approval.clone())).await;
    }
}

/// Returns a sync of the stage's commit, or sometimes of the newest one.
fn sync(fleet: &Fleet, force: bool) -> Action {
    let scene = &fleet.clusters[0].scene;
    Action::Sync(SyncBody {
        revision: (scene.world.below(3) == 0).then(|| scene.repository.tip().revision.clone()),
        overrides: Overrides {
            force: if force { Force::ALL } else { Force::default() },
            ..Overrides::default()
        },
        commit: None,
    })
}

/// Queues an action for the cluster's leader.
pub(super) async fn submit(fleet: &Rc<Fleet>, cluster: usize, action: Action) -> Option<()> {
    let service = Service::of_command(fleet, cluster);
    let connection = service.connect().await.ok()?;
    let request = ActionRequest {
        action,
        by: "operator".to_owned(),
        reason: None,
        reviewed: None,
    };
    let queued = queue(connection.session(), &request, &service.runtime().new_id(), None).await;
    connection.close().await;
    queued.ok().map(drop)
}

/// A bug's: removes what clusters store about each other.
pub(super) async fn forget_copies(fleet: &Rc<Fleet>) {
    for cluster in 0..fleet.clusters.len() {
        let forget = change_ledger(fleet, cluster, |ledger, _| {
            (ledger.rejections, ledger.turns) = Default::default()
        });
        fleet.clusters[cluster].scene.world.crashable(forget).await;
    }
}

/// Returns whether a stage holds the newest commit back because it keeps the change of a commit that has failed.
pub(super) fn tip_keeps_failed_change(fleet: &Fleet) -> bool {
    let scene = &fleet.clusters[0].scene;
    let Some(facts) = scene.daemons.promoter.borrow().as_ref().map(|it| it.facts()) else {
        return false;
    };
    let Some(tip) = facts.branch.find(&scene.repository.tip().revision) else {
        return false;
    };
    (0..fleet.stages.len())
        .filter_map(|stage| facts.rejection(stage, tip))
        .any(|rejection| matches!(rejection.cause, Cause::SameChange { .. }))
}

/// Resumes, unpins, approves, and removes the bad top-level znodes that no sync prunes; returns whether there was one.
///
/// With `is_impatient` it also heals its own edits, and forces syncs past hosts that do not converge.
pub(super) async fn recover(fleet: &Rc<Fleet>, is_impatient: bool) -> bool {
    let mut has_cleaned = false;
    for (cluster, scene) in fleet.clusters.iter().map(|it| &it.scene).enumerate() {
        if scene.world.with_checker(|it| it.is_held()) {
            actors::resume(scene).await;
        }
        let harmful = scene.world.with_checker(|it| it.harmful());
        for (path, _) in harmful.iter().filter(|(path, _)| root_of(path) != "app") {
            let client = Plain::open(scene, Who::OtherClient, SECOND).await;
            has_cleaned |= client.delete(path).await;
            client.close().await;
        }
        if is_impatient && scene.world.below(4) == 0 {
            submit(fleet, cluster, Action::Heal(HealBody::default())).await;
        }
        if is_impatient && !scene.world.with_checker(|it| it.have_converged(&[])) {
            submit(fleet, cluster, sync(fleet, true)).await;
        }
    }
    unpin(fleet).await;
    approve(fleet).await;
    has_cleaned
}
