//! The commits of a fleet, each with what people or faults do to it at a bad moment.

use std::cell::RefCell;
use std::rc::Rc;

use memkeeper::database::CreateMode;
use treekeeper_model::pauses::{PAUSES_PATH, Pauses};
use treekeeper_model::record::Record;
use treekeeper_sync::intervention::Command;

use super::{author, operator};
use crate::actors::{self, Fleet, Plain};
use crate::checker::{Checker, Who};
use crate::planted::{DAMAGED, Harm};
use crate::sabotage::Bug;
use crate::time::{MILLISECOND, Micros, SECOND};

/// How long an episode waits for its commit to arrive in a cluster.
const ARRIVAL_MAX: Micros = 4 * SECOND;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Episode {
    Good,
    Broken,
    /// A bad value, and then a commit that changes no file.
    BadAndQuiet,
    Flapping,
    Reverted,
    FixedByHand,
    Stopped,
    /// A bad value, and then an outage of its cluster with a restart.
    BadAndDown,
    /// A good commit while the pauses of one cluster are damaged.
    Unreadable,
}

const EPISODES: [Episode; 9] = [
    Episode::Good,
    Episode::Broken,
    Episode::BadAndQuiet,
    Episode::Flapping,
    Episode::Reverted,
    Episode::FixedByHand,
    Episode::Stopped,
    Episode::BadAndDown,
    Episode::Unreadable,
];

/// Returns whether a bug shows only in a run without faults.
pub(super) fn needs_calm(bug: Option<Bug>) -> bool {
    needed_by(bug).is_some()
}

/// Returns the only episode in which a bug can show, if it is too rare to be found among the others.
fn needed_by(bug: Option<Bug>) -> Option<Episode> {
    match bug? {
        Bug::StopUnnoticed => Some(Episode::Stopped),
        Bug::RevertUnnoticed => Some(Episode::Reverted),
        Bug::UnreadableIsEmpty => Some(Episode::Unreadable),
        _ => None,
    }
}

/// Plays episodes until the scene is calm; the next one may begin before the commit of the last has a verdict.
pub(super) async fn play(fleet: Rc<Fleet>, has_faults: bool) {
    let scene = &fleet.clusters[0].scene;
    let world = &scene.world;
    let pause = async |max| world.sleep(world.between(MILLISECOND, max)).await;
    while !scene.is_calm.get() {
        let needed = needed_by(scene.setting.bug).filter(|_| world.below(4) > 0);
        let episode = needed.unwrap_or_else(|| world.draw(|random| *random.pick(&EPISODES)));
        match episode {
            Episode::Good => drop(author::push_good(scene)),
            Episode::Broken => author::push_broken(scene),
            Episode::Unreadable => push_past_damaged_pauses(&fleet).await,
            Episode::Flapping => {
                author::push_bad(&fleet, Harm::Flapping);
                pause(6 * SECOND).await;
            }
            Episode::Reverted => {
                let commit = author::push_good(scene);
                arrival(&fleet, |it| it.is_at(&commit.revision)).await;
                pause(SECOND).await;
                author::revert(&fleet, &commit);
            }
            Episode::Stopped => {
                let commit = author::push_good(scene);
                if let Some(cluster) = arrival(&fleet, |it| it.is_at(&commit.revision)).await {
                    pause(SECOND).await;
                    let stop = Command::Stop { reason: None };
                    actors::act(&fleet.clusters[cluster].scene, Who::Operator, stop, false).await;
                }
            }
            _ => Box::pin(bad(&fleet, episode, has_faults)).await,
        }
        if episode == Episode::BadAndQuiet || world.below(4) == 0 {
            pause(SECOND).await;
            author::push_quiet(scene);
        }
        pause(if world.below(3) == 0 { SECOND } else { 5 * SECOND }).await;
    }
}

async fn bad(fleet: &Rc<Fleet>, episode: Episode, has_faults: bool) {
    let before: Vec<_> = fleet
        .clusters
        .iter()
        .flat_map(|it| it.scene.world.with_checker(|it| it.harmful()))
        .collect();
    author::push_bad(fleet, Harm::Unhealthy);
    let Some(cluster) = arrival(fleet, |it| {
        it.harmful().iter().any(|found| !before.contains(found))
    })
    .await
    else {
        return;
    };
    let world = &fleet.clusters[cluster].scene.world;
    world.sleep(world.between(0, 500 * MILLISECOND)).await;
    if episode == Episode::FixedByHand {
        operator::edit(fleet, cluster).await;
    } else if episode == Episode::BadAndDown && has_faults {
        outage(fleet, cluster);
        restart(fleet).await;
    }
}

/// Damages the pauses of one cluster, pushes a commit, and later puts the pauses back.
async fn push_past_damaged_pauses(fleet: &Fleet) {
    let scene = &fleet.clusters[0].scene;
    let world = &scene.world;
    let victim = &fleet.clusters[world.below(fleet.clusters.len() as u64) as usize].scene;

    let intact = RefCell::new(Vec::new());
    let damage = async {
        let client = Plain::open(victim, Who::OtherClient, SECOND).await;
        client
            .create(PAUSES_PATH, &Pauses::default().to_bytes(), CreateMode::Persistent)
            .await;
        if let Some((data, stat)) = client.data(PAUSES_PATH).await {
            intact.replace(data.to_vec());
            client.set(PAUSES_PATH, DAMAGED, stat.version).await;
        }
        client.close().await;
    };
    world.crashable(Box::pin(damage)).await;
    let intact = intact.take();

    world.count("promotion: pauses damaged");
    world.sleep(world.between(MILLISECOND, SECOND)).await;
    author::push_good(scene);
    world.sleep(SECOND).await;

    while victim.world.with_checker(|checker| checker.has_damaged_pauses()) {
        let repair = async {
            let client = Plain::open(victim, Who::OtherClient, SECOND).await;
            if let Some((data, stat)) = client.data(PAUSES_PATH).await
                && &data[..] == DAMAGED
            {
                client.set(PAUSES_PATH, &intact, stat.version).await;
            }
            client.close().await;
        };
        world.crashable(Box::pin(repair)).await;
    }
}

/// Returns the first cluster of which something becomes true.
async fn arrival(fleet: &Fleet, is_there: impl Fn(&Checker) -> bool) -> Option<usize> {
    let world = &fleet.clusters[0].scene.world;
    let deadline = world.now() + ARRIVAL_MAX;
    while world.now() < deadline {
        world.sleep(20 * MILLISECOND).await;
        let found = fleet
            .clusters
            .iter()
            .position(|it| it.scene.world.with_checker(|it| is_there(it)));
        if found.is_some() {
            return found;
        }
    }
    None
}

/// Makes a cluster unreachable for a while.
pub(super) fn outage(fleet: &Fleet, cluster: usize) {
    let world = &fleet.clusters[cluster].scene.world;
    world.count("faults");
    world.count("outages");
    world.outage(world.between(50 * MILLISECOND, 6 * SECOND));
}

/// Kills one replica or both.
pub(super) async fn restart(fleet: &Rc<Fleet>) {
    let scene = &fleet.clusters[0].scene;
    scene.world.count("faults");
    if scene.setting.bug == Some(Bug::FailureForgotten) {
        operator::forget_copies(fleet).await;
    }
    for number in u64::from(scene.world.below(3) == 0)..2 {
        scene.daemons.kills.set(Some(number));
        scene.world.sleep(MILLISECOND).await;
    }
}
