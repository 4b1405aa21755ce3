//! A seed about many hosts: canaries, roles, locks and slots, and a second machine with the name of another. After the
//! faults, all hosts must reach the version.

use std::rc::Rc;
use std::time::Duration;

use memkeeper::database::CreateMode;
use treekeeper_model::Bump;
use treekeeper_sync::action::{Force, Overrides};

use crate::actors::{self, Ask, Plain, Scene, Setting};
use crate::checker::{Limits, Who};
use crate::generate;
use crate::random::Random;
use crate::time::{MILLISECOND, Micros, SECOND};
use crate::world::Rates;

const HOSTS: usize = 5;
const ROLES: [&str; 2] = ["db", "web"];
/// Without faults, every host has deployed within this time.
const ROLLOUT_MAX: Micros = 300 * SECOND;

/// Changes the setting of a seed for this story.
pub fn adapt(setting: &mut Setting, random: &mut Random) {
    setting.hosts.canaries = (0..random.below(3)).map(|host| format!("host-{host}")).collect();
    setting.hosts.soak = Duration::from_secs(random.below(3));
    setting.parallel_max = Some(random.below(4) as usize).filter(|max| *max > 0);
    setting.session_timeout = random.between(400, 1_200) * MILLISECOND;
    setting.deploys_per_mishap = random.between(4, 20);
    setting.downtime_max = 30 * SECOND;
    setting.bump = Bump::Commit;
    setting.has_two_directories = false;
}

/// Everything that happens in such a run.
pub async fn story(scene: Rc<Scene>, rates: Rates) {
    let world = &scene.world;
    let client = Plain::open(&scene, Who::OtherClient, SECOND).await;
    // No sync deletes a role that has children.
    for path in ["", "/db", "/db/kept", "/web", "/web/kept"] {
        client
            .create(&format!("/role-locks{path}"), b"", CreateMode::Persistent)
            .await;
    }
    client.close().await;
    let names: Vec<String> = (0..HOSTS).map(|host| format!("host-{host}")).collect();
    let mut hosts = Vec::new();
    for name in &names {
        let limits = Limits {
            role: ROLES.get(world.below(4) as usize).copied(),
            lock: ["/shop", "/mail"].get(world.below(4) as usize).copied(),
            parallel_max: scene.setting.parallel_max,
        };
        let twin = (world.below(4) == 0).then(|| format!("{name}-twin"));
        for place in [name.clone()].into_iter().chain(twin) {
            let host = actors::host(scene.clone(), name.clone(), place.clone(), limits.clone());
            hosts.push(world.spawn(&place, host));
        }
    }
    roll_out(&scene, &names).await;
    world.with_checker(|checker| checker.expect_canaries(&scene.setting.hosts.canaries));
    scene.is_calm.set(false);
    world.with(|inner| inner.rates = rates);
    let others = [
        world.spawn(
            "treekeeper",
            actors::treekeeper(scene.clone(), scene.setting.locks[0]),
        ),
        world.spawn("author", actors::author(scene.clone())),
        world.spawn("operator", actors::operator(scene.clone())),
    ];
    for _ in 0..world.between(2, 6) {
        world.sleep(world.between(SECOND, 15 * SECOND)).await;
        if world.below(2) == 0 {
            world.count("outages");
            world.count("faults");
            world.outage(world.between(50 * MILLISECOND, 4 * SECOND));
        }
    }
    scene.is_calm.set(true);
    world.with(|inner| inner.rates = Rates::default());
    world.join(&others).await;
    // The last commit is random, and no grant lets it delete a protected znode.
    actors::unprotect(&scene).await;
    roll_out(&scene, &names).await;
    scene.are_hosts_over.set(true);
    world.join(&hosts).await;
}

/// Deploys a new commit without faults, and waits for all hosts.
async fn roll_out(scene: &Rc<Scene>, names: &[String]) {
    let world = &scene.world;
    scene.is_calm.set(true);
    let tip = scene.repository.tip();
    scene
        .repository
        .push(world.draw(|random| generate::next(random, &tip)));
    let ask = Ask {
        overrides: Overrides {
            force: Force::ALL,
            adopt: true,
            allow_rewind: true,
            allow_delete: Some(1_000),
            no_backup: scene.setting.data.is_store_small,
            ..Overrides::default()
        },
        ..Ask::default()
    };
    let deadline = world.now() + ROLLOUT_MAX;
    while world.now() < deadline {
        // A deploy that began before the calm may still fail, and raise ALL STOP.
        actors::resume(scene).await;
        actors::unpin(scene).await;
        actors::clean(scene, &ask).await;
        for _ in 0..20 {
            world.sleep(SECOND).await;
            if world.with_checker(|checker| checker.have_converged(names)) {
                return;
            }
        }
    }
    world.with_checker(|checker| checker.blame("A5", "the rollout does not end".to_owned()));
}
