//! Restores the servers from backups, as an operator does who has lost them.

use std::rc::Rc;

use memkeeper::database::Restored;
use treekeeper_sync::intervention::Command;

use super::Scene;
use super::operator::act;
use crate::checker::Who;
use crate::time::{MILLISECOND, SECOND};

/// How often the lock is checked before the daemon is assumed not to sync.
const LOCK_CHECKS_MAX: usize = 500;

/// Takes backups and restores them until the scene is calm.
///
/// A backup may be a moment old, so that operations outlive what it takes away, and it may be restored twice.
pub async fn restorer(scene: Rc<Scene>) {
    let world = &scene.world;
    let mut past = world.back_up();
    loop {
        world.sleep(world.between(100 * MILLISECOND, 4 * SECOND)).await;
        if world.below(3) == 0 && !scene.is_calm.get() {
            restore_between_batches(&scene).await;
        }
        if world.below(4) > 0 {
            past = world.back_up();
        }
        let age = match world.below(2) {
            0 => 300 * MILLISECOND,
            _ => 5 * SECOND,
        };
        world.sleep(world.between(MILLISECOND, age)).await;
        if scene.is_calm.get() {
            return;
        }
        let (restored, what) = match world.below(2) {
            0 => (Restored::Alone, "restored: a single server"),
            _ => (Restored::Ensemble, "restored: an ensemble"),
        };
        world.count(what);
        world.count("faults");
        world
            .restore(&past, restored, world.between(20 * MILLISECOND, 3 * SECOND))
            .await;
    }
}

/// Undoes the marker of a running sync, and raises ALL STOP, which brings back the data versions that its batches expect.
async fn restore_between_batches(scene: &Rc<Scene>) {
    let world = &scene.world;
    let (mut past, until) = (None, world.now() + 4 * SECOND);
    while world.now() < until && !scene.is_calm.get() {
        let seen = world.with_checker(|checker| (checker.is_locked(), checker.is_held()));
        match (seen, &past) {
            ((true, false), _) => past = Some(world.back_up()),
            ((true, true), Some(past)) => {
                world.count("restored: between two batches");
                world.count("faults");
                // The sync has the answer to its marker, and wakes up after the stop.
                world.pause_clients(300 * MILLISECOND);
                world.sleep(10 * MILLISECOND).await;
                world.restore(past, Restored::Ensemble, MILLISECOND).await;
                act(scene, Who::Operator, Command::Stop { reason: None }, false).await;
                return;
            }
            _ => past = None,
        }
        world
            .sleep(if past.is_some() {
                MILLISECOND
            } else {
                5 * MILLISECOND
            })
            .await;
    }
}

/// Restores a backup that was taken while a daemon held the cluster lock, after the daemon has released it.
///
/// The outage is shorter than a session, so the lock comes back under a session that is still alive.
pub async fn restore_a_held_lock(scene: &Rc<Scene>) {
    let world = &scene.world;
    let mut past = None;
    for _ in 0..LOCK_CHECKS_MAX {
        world.sleep(2 * MILLISECOND).await;
        match (world.with_checker(|checker| checker.is_locked()), &past) {
            (true, None) => past = Some(world.back_up()),
            (false, Some(past)) => {
                world.count("restored: a lock that was released");
                world.sleep(100 * MILLISECOND).await;
                world.count("faults");
                return world.restore(past, Restored::Ensemble, 20 * MILLISECOND).await;
            }
            _ => {}
        }
    }
}
