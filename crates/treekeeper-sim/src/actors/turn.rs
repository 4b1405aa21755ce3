//! A host's turn to deploy: what `agent/turn.rs` does over a real server.

use memkeeper::database::{CreateMode, Delete, Request};
use treekeeper_core::convergence::rollout::{Canary, Stage, stage};
use treekeeper_core::convergence::slot::{self, Held, Holder};
use treekeeper_core::model::cluster::{ROLLOUT_PATH, Rollout, SLOTS_PATH};
use treekeeper_core::model::{ClusterVersion, DataVersion, Value, decode};

use super::{Plain, Scene};

/// What came of asking for a turn.
pub(super) enum Turn {
    /// The host may deploy, and holds a slot if there is a limit.
    Ours,
    Later,
}

/// Looks once whether `host` may deploy what `/hosts` asked for at a data version.
pub(super) async fn turn(
    scene: &Scene,
    client: &Plain,
    host: &str,
    version: &Value,
    at: DataVersion,
) -> Turn {
    if !is_open(scene, client, host, version).await {
        return Turn::Later;
    }
    if let Some(max) = scene.setting.parallel_max
        && !slot(scene, client, host, max).await
    {
        scene.world.count("rollout: waited for a slot");
        // The reply may have been lost, and the slot be there.
        free(client, host).await;
        return Turn::Later;
    }
    // What was read may be of another version by now.
    let now = client.data("/hosts").await;
    if now.is_some_and(|(_, stat)| DataVersion(stat.version) == at) {
        return Turn::Ours;
    }
    free(client, host).await;
    Turn::Later
}

/// How long a deploy takes at most, whatever becomes of the session.
pub(super) const DEPLOY_SECONDS: u64 = 5;

/// Frees the slots of a host, if it has any.
pub(super) async fn free(client: &Plain, host: &str) {
    for slot in held(client).await.iter().filter(|slot| slot.holder.host == host) {
        let delete = Request::Delete(Delete {
            path: format!("{SLOTS_PATH}/{}", slot.name),
            version: slot.data_version.0,
        });
        client.ask(delete).await;
    }
}

async fn held(client: &Plain) -> Vec<Held> {
    let mut held = Vec::new();
    for name in client.children(SLOTS_PATH).await {
        if let Some((data, stat)) = client.data(&format!("{SLOTS_PATH}/{name}")).await {
            held.push(Held {
                name,
                holder: Holder::new(&data),
                since_ms: stat.mtime,
                data_version: DataVersion(stat.version),
            });
        }
    }
    held
}

/// Returns whether the host has a slot now.
async fn slot(scene: &Scene, client: &Plain, host: &str, max: usize) -> bool {
    for path in ["/treekeeper", SLOTS_PATH] {
        client.create(path, b"{}", CreateMode::Persistent).await;
    }
    let holder = Holder {
        at: String::new(),
        host: host.to_owned(),
        seconds: DEPLOY_SECONDS,
    };
    if let Some(free) = slot::free(&client.children(SLOTS_PATH).await, max) {
        let path = format!("{SLOTS_PATH}/{free}");
        let created = client
            .create(&path, &holder.to_bytes(), CreateMode::Persistent)
            .await;
        return created.is_some();
    }
    // Its own node was written just now.
    let Some((_, stat)) = client.data(&format!("/hosts/{host}")).await else {
        return false;
    };
    let held = held(client).await;
    let Some(over) = held.iter().find(|slot| slot.left(stat.mtime).is_none()) else {
        return false;
    };
    scene.world.count("rollout: took a slot whose time was over");
    let path = format!("{SLOTS_PATH}/{}", over.name);
    client.set(&path, &holder.to_bytes(), over.data_version.0).await
}

/// Returns whether the canaries let this host deploy.
async fn is_open(scene: &Scene, client: &Plain, host: &str, version: &Value) -> bool {
    let Some((rollout, _)) = client.data(ROLLOUT_PATH).await else {
        return client.is_absent(ROLLOUT_PATH).await;
    };
    let rollout = Rollout::new(&rollout);
    let wanted = ClusterVersion::from_value(version);
    let Some(rollout) = rollout.filter(|rollout| rollout.is_of(&wanted)) else {
        return true;
    };
    if rollout.canaries.iter().any(|canary| canary == host) {
        return true;
    }
    let mut canaries = Vec::new();
    for name in &rollout.canaries {
        let read = client.data(&format!("/hosts/{name}")).await;
        let version = read.as_ref().and_then(|(data, _)| {
            let properties = decode(data).into_properties();
            properties.get("version").map(ClusterVersion::from_value)
        });
        canaries.push(Canary {
            name: name.clone(),
            version,
            since_ms: read.map_or(0, |(_, stat)| stat.mtime),
            is_drained: false,
        });
    }
    // Its own node was written just now.
    let Some((_, stat)) = client.data(&format!("/hosts/{host}")).await else {
        return false;
    };
    let stage = stage(&rollout, &canaries, stat.mtime);
    if stage != Stage::Open {
        scene.world.count("rollout: waited for a canary");
    }
    stage == Stage::Open
}
