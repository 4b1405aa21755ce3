//! One rollout to many hosts that fail, die and come back: in the end all of them have the version.

use std::cell::Cell;
use std::rc::Rc;

use memkeeper::database::CreateMode;
use treekeeper_core::gate::HostRules;
use treekeeper_core::model::Bump;
use treekeeper_core::model::cluster::ROLLOUT_PATH;

use crate::actors::{self, Daemons, Plain, Scene, Setting};
use crate::checker::{Checker, Who};
use crate::random::Random;
use crate::repository::Repository;
use crate::time::{MILLISECOND, SECOND};
use crate::world::{Executor, Tracing, World};
use crate::{Counts, Violation, generate};

/// Within this time a rollout to [`HOSTS`] hosts is over, whatever happened to them.
const TIME_MAX: u64 = 600 * SECOND;
const HOSTS: usize = 8;

/// Runs a seed and returns what was counted, or what is wrong.
///
/// # Errors
/// The first violation, with the events before it.
pub fn run(seed: u64) -> Result<Counts, Box<Violation>> {
    let mut random = Random::new(seed);
    let repository = Repository::new(generate::first(&mut random));
    let parallel_max = random.between(1, 3) as usize;
    let canaries = random.between(1, 2) as usize;
    let soak_seconds = random.below(3);
    let mut checker = Checker::new(repository.clone(), None, usize::MAX);
    checker.limit_deploys(Some(parallel_max));
    let world = World::new(random, checker, Tracing::Last);
    let scene = Rc::new(Scene {
        world: world.clone(),
        repository,
        is_calm: Cell::new(false),
        is_unprotected: Cell::new(false),
        daemons: Daemons::default(),
        setting: Setting {
            data: Default::default(),
            locks: Vec::new(),
            session_timeout: SECOND,
            transaction_bytes_max: usize::MAX,
            operations_max: usize::MAX,
            request_bytes_max: usize::MAX,
            deletes_max: 0,
            bump: Bump::Commit,
            protect: Vec::new(),
            has_two_directories: false,
            hosts: HostRules::default(),
            parallel_max: Some(parallel_max),
            bug: None,
        },
    });
    let names: Vec<String> = (0..HOSTS).map(|host| format!("host-{host}")).collect();
    let rollout = serde_json::json!({
        "version": "new", "canaries": names[..canaries], "soak_seconds": soak_seconds,
    });
    Executor::new(world.clone()).run(story(scene, names, rollout.to_string()));
    match world.violation() {
        Some(violation) => Err(Box::new(Violation { seed, ..violation })),
        None => Ok(world.with(|inner| std::mem::take(&mut inner.counts))),
    }
}

/// Writes the version with its rollout, lifts each stop that a failing host raises, and waits for all hosts.
async fn story(scene: Rc<Scene>, names: Vec<String>, rollout: String) {
    let world = &scene.world;
    let client = Plain::open(&scene, Who::OtherClient, 60 * SECOND).await;
    for (path, data) in [
        ("/treekeeper", "{}"),
        (ROLLOUT_PATH, rollout.as_str()),
        ("/hosts", r#"{"version":"new"}"#),
    ] {
        client.create(path, data.as_bytes(), CreateMode::Persistent).await;
    }
    let host = |name: &String| world.spawn(name, actors::host(scene.clone(), name.clone()));
    let tasks: Vec<_> = names.iter().map(host).collect();
    let version = serde_json::Value::from("new");
    while !world.with_checker(|checker| checker.have_reached(&names, &version)) {
        if world.now() > TIME_MAX {
            world.with_checker(|checker| checker.blame("rollout", "it hangs".to_owned()));
            break;
        }
        world.sleep(world.between(100 * MILLISECOND, 2 * SECOND)).await;
        if world.with_checker(|checker| checker.is_held()) {
            client.set("/hosts", br#"{"version":"new"}"#, -1).await;
        }
    }
    scene.is_calm.set(true);
    while !tasks.iter().all(|task| world.is_over(*task)) {
        world.sleep(100 * MILLISECOND).await;
    }
    client.close().await;
}
