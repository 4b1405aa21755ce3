//! An operator whose machine has only the URL: its syncs meet the cluster's safeguards, and its rollbacks leave their
//! reloads to the daemon.

use std::rc::Rc;

use treekeeper_controller::admission::{SyncRequest, Trigger};
use treekeeper_controller::{Connection as _, Run, Service as _, deploy, rollback};
use treekeeper_sync::action::{Force, Overrides, RollbackBody};
use treekeeper_sync::operation::{FollowUpEnd, Outcome, Receipt};

use crate::actors::{Fleet, Service};
use crate::process::Token;

/// How long a rollback waits for the lock, which the daemon may hold.
const LOCK_WAIT_MS: u64 = 120_000;

/// Runs `sync`, sometimes with the newest commit named or with `--force`.
pub(super) async fn sync(fleet: &Rc<Fleet>, cluster: usize) -> Option<()> {
    let scene = &fleet.clusters[cluster].scene;
    let service = Service::of_command(fleet, cluster);
    // Neither option may pass a safeguard. Without safeguards, they would be an operator's decision.
    let is_insistent = service.is_unguarded() && scene.world.below(2) == 0;
    let request = SyncRequest {
        revision: is_insistent.then(|| scene.repository.tip().revision.clone()),
        overrides: Overrides {
            force: if is_insistent {
                Force::ALL
            } else {
                Force::default()
            },
            ..Overrides::default()
        },
        ..SyncRequest::default()
    };

    let mut connection = service.connect().await.ok()?;
    let mut run = Run {
        connection: &mut connection,
        updates: &(),
        cancel: &Token::default(),
    };
    let synced = Box::pin(deploy::sync(&service, &request, &Trigger::Command, &mut run)).await;
    connection.close().await;

    if matches!(synced.ok()?.outcome, Outcome::Refused(_)) {
        scene.world.count("only the URL: syncs refused");
    }
    Some(())
}

/// Rolls back by one deployment, and returns the receipt if the rollback got as far as its operation.
pub(super) async fn roll_back(fleet: &Rc<Fleet>, cluster: usize) -> Option<Receipt> {
    let world = &fleet.clusters[cluster].scene.world;
    let service = Service::of_command(fleet, cluster);
    let body = RollbackBody {
        target: "1".to_owned(),
        lock_wait_ms: Some(LOCK_WAIT_MS),
        ..RollbackBody::default()
    };

    let mut connection = service.connect().await.ok()?;
    let mut run = Run {
        connection: &mut connection,
        updates: &(),
        cancel: &Token::default(),
    };
    let rolled_back = Box::pin(rollback::run(&service, &body, &Trigger::Command, &mut run)).await;
    connection.close().await;

    let receipt = rolled_back.ok()?;
    world.trace(|| format!("a rollback with only the URL ends: {:?}", receipt.outcome));
    if matches!(receipt.outcome, Outcome::Applied) {
        world.count("only the URL: rollbacks");
    }
    if matches!(receipt.follow_up.end, FollowUpEnd::Owed(_)) {
        world.count("only the URL: rollbacks that left steps owed");
    }
    Some(receipt)
}
