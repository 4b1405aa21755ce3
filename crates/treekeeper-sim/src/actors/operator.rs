//! An operator: stops and pauses the cluster, and resumes it after a while.

use std::rc::Rc;

use treekeeper_controller::Connection as _;
use treekeeper_model::pauses::PAUSES_PATH;
use treekeeper_sync::exchange::Client;
use treekeeper_sync::intervention::{Command, Ending};

use super::Scene;
use super::treekeeper::access;
use crate::checker::Who;
use crate::driver::{Connection, intervene};
use crate::time::{MILLISECOND, SECOND};

/// Operates the cluster until the scene is calm.
pub async fn operator(scene: Rc<Scene>) {
    let world = &scene.world;
    while !scene.is_calm.get() {
        world.sleep(world.between(500 * MILLISECOND, 3 * SECOND)).await;
        let wanted = match world.below(12) {
            0 => stop(&scene),
            1 => Command::Pause { reason: None },
            2..=7 => Command::Resume {
                version: None,
                force: false,
            },
            8..=9 => Command::Unpin,
            _ => continue,
        };
        let who = match wanted {
            Command::Resume { .. } => Who::Resume,
            _ => Who::Operator,
        };
        let outcome = world.crashable(act(&scene, who, wanted, true)).await;
        if outcome.is_none() {
            world.count("operator crashed");
        }
    }
}

fn stop(scene: &Rc<Scene>) -> Command {
    let reason = (scene.world.below(2) == 0).then(|| "fire".to_owned());
    Command::Stop { reason }
}

/// Ends a stop, without faults.
pub async fn resume(scene: &Rc<Scene>) {
    let wanted = Command::Resume {
        version: None,
        force: false,
    };
    let Some(Ending::Refused(_)) = act(scene, Who::Resume, wanted, false).await else {
        return;
    };
    // No version to go back to is known, so the operator names one, as the refusal says.
    let is_stopped = scene.world.with_checker(|checker| checker.is_held());
    if is_stopped {
        let version = Some("initial".to_owned());
        let named = Command::Resume { version, force: true };
        act(scene, Who::Resume, named, false).await;
    }
}

/// Lifts a pin, without faults.
pub async fn unpin(scene: &Rc<Scene>) {
    act(scene, Who::Operator, Command::Unpin, false).await;
}

/// Ends the pauses that a daemon has set after a restore, without faults.
pub async fn end_pauses(scene: &Rc<Scene>) {
    let Ok(connection) = Connection::open(&access(scene, Who::OtherClient, false)).await else {
        return;
    };
    if let Ok(true) = connection.session().delete(PAUSES_PATH).await {
        scene.world.count("operator: resume after a restore");
    }
    connection.close().await;
}

/// Carries out an intervention, on a session of its own; `None` if no server could be reached.
pub async fn act(scene: &Rc<Scene>, who: Who, wanted: Command, is_faulty: bool) -> Option<Ending> {
    let ending = intervene(&access(scene, who, is_faulty), wanted).await?;
    scene.world.count(match &ending {
        Ending::Stopped { already: false, .. } => "operator: stop",
        Ending::Stopped { already: true, .. } => "operator: stop again",
        Ending::Paused => "operator: pause",
        Ending::Resumed { .. } | Ending::Held { .. } => "operator: resume",
        Ending::Repinned => "daemon: pinned again",
        Ending::Unpinned { .. } => "operator: unpin",
        Ending::Refused(_) => "operator: refused",
        Ending::Failed(_) => "operator: failed",
        Ending::Unknown(_) => "operator: unknown",
    });
    Some(ending)
}
