//! One seed from its first draw to the last check: chaos, calm, and what must hold then.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use treekeeper_controller::admission::ServiceRules;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::protect::Glob;
use treekeeper_model::{Bump, OnDrift};
use treekeeper_reconciler::{Drift, Schedule, Syncing};
use treekeeper_sync::action::Overrides;
use treekeeper_sync::gate::HostRules;

use crate::actors::{self, Ask, ClusterSettings, Daemons, Fleet, Scene, Setting};
use crate::checker::{Checker, DataRules, Ending, Limits};
use crate::random::Random;
use crate::repository::Repository;
use crate::sabotage::Bug;
use crate::time::{DAEMON_SECOND, MILLISECOND, Micros, SECOND};
use crate::world::{Executor, Rates, TaskId, Tracing, World};
use crate::{Counts, Violation, generate, many_hosts, pipeline};

/// One of so many seeds is about many hosts, and not about many syncers.
const MANY_HOSTS_EVERY: u64 = 8;
/// One of so many is about promotion; it takes as long as all the others together.
const STAGES_EVERY: u64 = 32;

/// How seeds are run.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// A planted bug, which the checker must find.
    pub bug: Option<Bug>,
    pub is_printed: bool,
    /// Whether every seed is about promotion.
    pub has_stages: bool,
    /// Whether every seed is about an operator who follows the next steps.
    pub is_on_call: bool,
}

/// Runs a seed and returns what was counted, or what is wrong.
///
/// # Errors
/// The first violation, with the events before it.
pub fn run(seed: u64, options: &Options) -> Result<Counts, Box<Violation>> {
    let tracing = if options.is_printed {
        Tracing::Print
    } else {
        Tracing::Off
    };
    let Ok(played) = std::panic::catch_unwind(|| play(seed, options, tracing)) else {
        return Err(Box::new(Violation {
            invariant: "an assertion",
            what: "see the panic above".to_owned(),
            zxid: 0,
            seed,
            trace: Vec::new(),
        }));
    };
    match played {
        // The same seed is the same run: repeat it with the last events kept.
        Err(_) if tracing == Tracing::Off => play(seed, options, Tracing::Last),
        played => played,
    }
}

/// Runs a seed, and returns a digest of its ZooKeeper requests, git requests, events and results, in order.
pub fn digest(seed: u64, options: &Options) -> String {
    played_world(seed, options, Tracing::Digest).digest()
}

fn play(seed: u64, options: &Options, tracing: Tracing) -> Result<Counts, Box<Violation>> {
    let world = played_world(seed, options, tracing);
    match world.violation() {
        Some(violation) => Err(Box::new(Violation { seed, ..violation })),
        None => Ok(world.with(|inner| std::mem::take(&mut inner.counts))),
    }
}

fn played_world(seed: u64, options: &Options, tracing: Tracing) -> World {
    let mut random = Random::new(seed);
    if options.is_on_call {
        let (setting, _) = setting(&mut random, options);
        pipeline::play_on_call(random, setting, tracing)
    } else if options.has_stages || seed % STAGES_EVERY == 4 {
        let setting = setting(&mut random, options);
        pipeline::play(random, setting, tracing)
    } else {
        play_one_cluster((seed, random), options, tracing)
    }
}

fn play_one_cluster((seed, mut random): (u64, Random), options: &Options, tracing: Tracing) -> World {
    let repository = Repository::new(generate::first(&mut random));
    let (mut setting, rates) = setting(&mut random, options);
    let span = random.between(5, 25) * SECOND;
    let root = (random.below(8) == 0).then(|| format!("/{}", random.pick(&["app", "db", "web"])));
    if random.below(3) == 0 || setting.bug == Some(Bug::SameTreeSkipsHistory) {
        setting.bump = Bump::Tree;
    }
    setting.protect = root
        .iter()
        .filter_map(|root| Glob::parse(&format!("{root}/**")).ok())
        .collect();
    let daemons = Daemons {
        are_there: random.are_daemons_there(),
        ..Daemons::default()
    };
    roll_out(&mut setting, seed);
    let has_many_hosts = seed % MANY_HOSTS_EVERY == MANY_HOSTS_EVERY - 1;
    if has_many_hosts {
        many_hosts::adapt(&mut setting, &mut random);
    }
    setting.data = DataRules {
        has_ownership: seed % 5 == 1,
        is_store_small: seed % 7 == 2,
        has_acl_rules: false,
    };
    let checker =
        Checker::new(repository.clone(), root, setting.transaction_bytes_max).with_data_rules(setting.data);
    let world = World::new(random, checker, tracing);
    world.with(|inner| inner.request_bytes_max = setting.request_bytes_max);
    world.with(|inner| inner.keeps_transactions = options.bug == Some(Bug::RestoreUnnoticed));
    let scene = Scene::new(world.clone(), repository, Rc::new(daemons), setting);
    let mut executor = Executor::new(world.clone());
    if has_many_hosts {
        executor.run(many_hosts::story(scene, rates))
    } else {
        executor.run(story(scene, rates, span))
    }
    world
}

/// Makes hosts deploy one after another in some seeds; by draws of its own, so that the others stay as they are.
fn roll_out(setting: &mut Setting, seed: u64) {
    let mut random = Random::new(!seed);
    if random.below(4) == 0 {
        setting.hosts.canaries = vec!["host-0".to_owned()];
    }
    if random.below(4) == 0 {
        setting.parallel_max = Some(random.between(1, 2) as usize);
    }
}

/// Draws what a seed decides beforehand.
fn setting(random: &mut Random, options: &Options) -> (Setting, Rates) {
    let style = *random.pick(&[
        LockStyle::Zktools,
        LockStyle::Zktools,
        LockStyle::Kazoo,
        LockStyle::Both,
    ]);
    let mut locks = vec![style; random.between(1, 3) as usize];
    if random.below(8) == 0 {
        locks[0] = LockStyle::Zktools;
    }
    let is_small = random.below(2) == 0;
    let (transaction_bytes_max, operations_max) = if is_small {
        (
            random.between(2_000, 3_500) as usize,
            // Either limit is reached first in some of the seeds.
            *random.pick(&[4, 8, 12, 200]),
        )
    } else {
        (1 << 19, 5_000)
    };
    let setting = Setting {
        locks,
        session_timeout: random.between(400, 3_000) * MILLISECOND,
        transaction_bytes_max,
        operations_max,
        request_bytes_max: if is_small {
            // Room for the state, the history entry and the largest node, and little more, so that an
            // undercount is noticed.
            transaction_bytes_max + 1_800
        } else {
            1_048_575
        },
        deletes_max: random.between(1, 12) as usize,
        bump: Bump::Commit,
        protect: Vec::new(),
        has_two_directories: random.below(10) == 0,
        hosts: HostRules::default(),
        parallel_max: None,
        deploys_per_mishap: 40,
        downtime_max: SECOND,
        data: DataRules::default(),
        reloads: false,
        bug: options.bug,
    };
    let rates = match random.below(4) {
        0 => Rates::default(),
        1 => Rates {
            per_call: 4,
            per_commit: 40,
            git: 10,
        },
        2 => Rates {
            per_call: 15,
            per_commit: 150,
            git: 30,
        },
        _ => Rates {
            per_call: 40,
            per_commit: 300,
            git: 30,
        },
    };
    (setting, rates)
}

/// Everything that happens in a run.
async fn story(scene: Rc<Scene>, rates: Rates, span: Micros) {
    let world = &scene.world;
    world.with(|inner| inner.rates = rates);
    let mut tasks = Vec::new();
    for (index, lock) in scene.setting.locks.iter().enumerate() {
        let name = format!("treekeeper {index}");
        tasks.push(world.spawn(&name, actors::treekeeper(scene.clone(), *lock)));
    }
    tasks.push(world.spawn("author", actors::author(scene.clone())));
    let chances = world.draw(|random| [0; 4].map(|_: u64| random.below(3)));
    if chances[0] == 0 {
        tasks.push(world.spawn("zktools", actors::zktools(scene.clone())));
    }
    if chances[1] == 0 {
        tasks.push(world.spawn("kazoo", actors::kazoo(scene.clone())));
    }
    if chances[2] > 0 {
        tasks.push(world.spawn("editor", actors::editor(scene.clone())));
    }
    if world.below(6) == 0 {
        tasks.push(world.spawn("chronicler", actors::chronicler(scene.clone())));
    }
    tasks.push(world.spawn("operator", actors::operator(scene.clone())));
    if world.draw(|random| random.are_servers_restored()) {
        tasks.push(world.spawn("restorer", actors::restorer(scene.clone())));
    }
    for index in 0..chances[3] + 1 {
        let name = format!("host-{index}");
        let limits = Limits {
            parallel_max: scene.setting.parallel_max,
            ..Limits::default()
        };
        let host = match world.below(2) {
            0 => world.spawn(
                &name,
                actors::host(scene.clone(), name.clone(), name.clone(), limits),
            ),
            _ => world.spawn(&name, actors::agent(scene.clone(), name.clone())),
        };
        tasks.push(host);
    }
    let daemons = start_daemons(&scene);
    let end = world.now() + span;
    while world.now() < end {
        world.sleep(world.between(SECOND, 6 * SECOND)).await;
        if rates.per_call > 0 && world.below(4) == 0 {
            world.count("outages");
            world.with(|inner| inner.counts.add("faults", 1));
            world.outage(world.between(50 * MILLISECOND, 4 * SECOND));
        }
    }
    scene.is_calm.set(true);
    scene.are_hosts_over.set(true);
    world.with(|inner| inner.rates = Rates::default());
    world.join(&tasks).await;
    if !daemons.is_empty() {
        rest(&scene).await;
        scene.daemons.end.cancel();
        world.join(&daemons).await;
    }
    // Every abandoned session has ended by then.
    world.sleep(10 * SECOND).await;
    aftermath(&scene).await;
}

/// Starts one daemon or two, and somebody who changes back what they revert.
fn start_daemons(scene: &Rc<Scene>) -> Vec<TaskId> {
    let world = &scene.world;
    if !scene.daemons.are_there {
        return Vec::new();
    }
    world.spawn("fighter", actors::fighter(scene.clone()));
    let schedule = Schedule {
        syncing: if world.below(8) == 0 {
            Syncing::Manual
        } else {
            Syncing::Auto
        },
        drift: match world.below(6) {
            0 => Drift::Off,
            1 => Drift::Report,
            _ => Drift::Heal,
        },
        rescan: Duration::from_secs(world.between(100, 900)),
        ..Schedule::default()
    };
    let cluster = ClusterSettings {
        scene: scene.clone(),
        rules: ServiceRules {
            lock: scene.setting.locks[0],
            ..ServiceRules::default()
        },
        schedule,
        on_drift: OnDrift::Overwrite,
        outbox: RefCell::default(),
    };
    let fleet = Rc::new(Fleet {
        clusters: vec![cluster],
        stages: [].into(),
        checker: None,
    });
    let start = |number| {
        world.spawn(
            &format!("daemon {number}"),
            actors::replica(Rc::clone(&fleet), number),
        )
    };
    (0..world.between(1, 2)).map(start).collect()
}

/// Without faults, and with nobody else there, daemons deploy the newest commit or say why they can't.
async fn rest(scene: &Rc<Scene>) {
    let world = &scene.world;
    // Sessions of the dead hold locks until then.
    world.sleep(10 * SECOND).await;
    actors::resume(scene).await;
    actors::unpin(scene).await;
    actors::unprotect(scene).await;
    let push = || {
        let tip = scene.repository.tip();
        scene
            .repository
            .push(world.draw(|random| generate::next(random, &tip)))
    };
    if world.draw(|random| random.are_servers_restored()) {
        push();
        scene.hook();
        actors::restore_a_held_lock(scene).await;

        // Daemons respond to the restore once they are connected again.
        world.sleep(10 * SECOND).await;
        actors::end_pauses(scene).await;
    }
    let tip = push();
    world.sleep(400 * DAEMON_SECOND).await;
    world.with_checker(|checker| checker.judge_rest(&tip.revision));
}

/// Without faults: one sync repairs everything, and a second one finds nothing to do.
async fn aftermath(scene: &Rc<Scene>) {
    let world = &scene.world;
    actors::resume(scene).await;
    actors::unpin(scene).await;
    actors::unprotect(scene).await;
    let tip = scene.repository.tip();
    if tip.broken.is_some() || world.below(2) == 0 {
        let fixed = world.draw(|random| generate::next(random, &tip));
        scene.repository.push(fixed);
    }
    let revision = scene.repository.tip().revision.clone();
    let overrides = Overrides {
        adopt: true,
        allow_rewind: true,
        allow_delete: Some(1_000),
        no_backup: scene.setting.data.is_store_small,
        ..Overrides::default()
    };
    let ask = Ask {
        overrides: overrides.clone(),
        on_drift: OnDrift::Overwrite,
        ..Ask::default()
    };
    let (plain, number) = actors::clean(scene, &ask).await;
    world.with_checker(|checker| {
        checker.judge_success(
            number,
            plain.ending,
            &[Ending::Applied, Ending::InSync],
            &plain.text,
        );
        checker.judge_end(&revision, false);
    });
    let ask = Ask { repair: true, ..ask };
    let (repaired, number) = actors::clean(scene, &ask).await;
    world.with_checker(|checker| {
        checker.judge_success(number, repaired.ending, &[Ending::Applied], &repaired.text);
        checker.judge_end(&revision, true);
    });
    let overrides = Overrides {
        adopt: false,
        ..overrides
    };
    let (again, number) = actors::clean(scene, &Ask { overrides, ..ask }).await;
    world.with_checker(|checker| {
        checker.judge_success(number, again.ending, &[Ending::Applied], &again.text);
        checker.judge_idle(number);
    });
}
