//! A seed about promotion: clusters in stages, with two replicas, agents, ACL rules, reloads, restarts and outages.

mod author;
mod colleague;
mod episodes;
mod incident;
mod on_call;
mod operator;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use memkeeper::database::{Request, Response};
use treekeeper_controller::admission::ServiceRules;
use treekeeper_model::OnDrift;
use treekeeper_promotion::{OnFailure, Stage, StageRecord, WatchRules};
use treekeeper_reconciler::{Drift, Schedule, Syncing};
use treekeeper_sync::gate::Expected;

use crate::actors::{self, ClusterSettings, Daemons, Fleet, Plain, Scene, Setting};
use crate::checker::{Checker, Limits, Promotion, StageRules, Who};
use crate::commit::{Commit, READER};
use crate::process::Clock;
use crate::random::Random;
use crate::repository::Repository;
use crate::sabotage::Bug;
use crate::time::{MILLISECOND, Micros, SECOND};
use crate::world::{Executor, Rates, Tracing, World};

/// The interval of health checks, the health period, and the soak of the stages that have one.
const EVERY: Duration = Duration::from_secs(15);
const PERIOD: Duration = Duration::from_secs(30);
const SOAK: Duration = Duration::from_secs(120);

/// Without faults, a good commit reaches every cluster within this time.
const ARRIVAL_MAX: Micros = 60 * SECOND;

/// Plays a seed, and returns its world.
pub fn play(random: Random, (setting, mut rates): (Setting, Rates), tracing: Tracing) -> World {
    if episodes::needs_calm(setting.bug) {
        rates = Rates::default();
    }
    let fleet = fleet(random, (setting, rates), tracing, stages);
    let world = fleet.clusters[0].scene.world.clone();
    // A replica makes the calls of all clusters, and a fault can kill it.
    let rates = Rates {
        per_call: rates.per_call.div_ceil(10),
        per_commit: rates.per_commit / 3,
        ..rates
    };
    Executor::new(world.clone()).run(story(Rc::new(fleet), rates));
    world
}

/// Plays a seed of [`on_call`], with one cluster or with stages of two, and returns its world.
pub fn play_on_call(mut random: Random, mut setting: Setting, tracing: Tracing) -> World {
    // A small commit then has batches, between which a sync can be interrupted.
    setting.operations_max = 8;
    let has_health = random.below(3) > 0;
    let has_hosts = random.below(4) > 0;
    if has_hosts {
        let gates = [
            Expected::Live,
            Expected::Seen { missing_after: None },
            Expected::Listed(on_call::HOSTS.map(str::to_owned).into()),
        ];
        setting.hosts.expected = random.pick(&gates).clone();
    }
    // The checker expects no deadlines of a run with faults, and this one kills its replica.
    let untimely = Rates {
        per_call: 1,
        ..Rates::default()
    };
    let mut fleet = fleet(random, (setting, untimely), tracing, |random| {
        let mut stages = stages_of(random, &[&[1], &[1], &[2], &[2, 2]]);
        if !has_health {
            stages.iter_mut().for_each(|stage| stage.required = 0);
        }
        stages
    });
    let world = fleet.clusters[0].scene.world.clone();
    if let [only] = &mut fleet.clusters[..] {
        only.rules = ServiceRules {
            is_in_stage: false,
            stage: None,
            section: None,
            ..only.rules.clone()
        };
        fleet.stages = Arc::default();
    }
    for cluster in &mut fleet.clusters {
        let rules = &mut cluster.rules;
        rules.hosts = cluster.scene.setting.hosts.clone();
        rules.safeguards = actors::safeguards(&cluster.scene.setting, has_health);
        if !has_health {
            // Stages and reloads have verdicts even without a health check.
            rules.has_probe = false;
            let watch = rules.watch.take();
            if rules.is_in_stage || rules.has_steps {
                rules.watch = watch.map(|watch| WatchRules {
                    period: Duration::ZERO,
                    on_failure: OnFailure::Report,
                    ..watch
                });
            }
        }
        if world.below(3) == 0 {
            cluster.schedule.syncing = Syncing::Manual;
        }
        if cluster.schedule.drift == Drift::Off {
            cluster.schedule.drift = Drift::Report;
        }
    }
    let hosts: &[&str] = if has_hosts { &on_call::HOSTS } else { &[] };
    Executor::new(world.clone()).run(on_call::story(Rc::new(fleet), hosts));
    world
}

/// Builds the clusters of the stages that `stages` draws, with their checkers.
fn fleet(
    mut random: Random,
    (mut setting, rates): (Setting, Rates),
    tracing: Tracing,
    stages: impl Fn(&mut Random) -> Vec<StageRules>,
) -> Fleet {
    setting.locks.truncate(1);
    (setting.deletes_max, setting.has_two_directories) = (100, false);
    setting.deploys_per_mishap = 200;
    (setting.reloads, setting.data.has_acl_rules) = (random.below(2) == 0, random.below(2) == 0);
    let repository = Repository::new(author::first(&mut random, &setting));
    let stages = stages(&mut random);
    let is_timely = rates.per_call == 0;
    let promotion = Rc::new(RefCell::new(
        Promotion::new(repository.clone(), stages.clone(), is_timely).with_reloads(setting.reloads),
    ));
    let checker = |cluster| {
        let checker = Checker::new(repository.clone(), None, setting.transaction_bytes_max);
        checker
            .with_data_rules(setting.data)
            .in_fleet(&promotion, cluster)
    };
    let world = World::new(random, checker(0), tracing);
    let daemons = Rc::new(Daemons {
        are_there: true,
        ..Daemons::default()
    });
    let (mut configured, mut clusters) = (Vec::new(), Vec::new());
    for (index, rules) in stages.iter().enumerate() {
        let stage = stage(&world, index, rules, setting.bug);
        for &cluster in &rules.clusters {
            let world = if cluster == 0 {
                world.clone()
            } else {
                world.add_cluster(checker(cluster))
            };
            let scene = Scene::new(world, repository.clone(), Rc::clone(&daemons), setting.clone());
            clusters.push(cluster_settings(scene, cluster, &stage));
        }
        configured.push(stage);
    }
    Fleet {
        clusters,
        stages: configured.into(),
        checker: Some(promotion),
    }
}

/// Draws two or three stages, with three to five clusters in all.
fn stages(random: &mut Random) -> Vec<StageRules> {
    let shapes: [&[usize]; 6] = [&[2, 1], &[3, 1], &[3, 1], &[2, 2], &[1, 2, 1], &[2, 2, 1]];
    stages_of(random, &shapes)
}

/// Draws the rules of stages whose sizes are one of these shapes.
fn stages_of(random: &mut Random, shapes: &[&[usize]]) -> Vec<StageRules> {
    let sizes = *random.pick(shapes);
    let mut clusters = 0..;
    let stage = |(index, size): (usize, &usize)| {
        let is_last = index + 1 == sizes.len();
        StageRules {
            clusters: clusters.by_ref().take(*size).collect(),
            max_parallel: Some(*random.pick(&[0, 1, 1, size - 1])).filter(|limit| *limit > 0),
            required: Clock::in_world(if is_last || random.below(3) == 0 {
                PERIOD
            } else {
                SOAK
            }),
            needs_approval: is_last && sizes != [1] && random.below(2) == 0,
        }
    };
    sizes.iter().enumerate().map(stage).collect()
}

fn stage(world: &World, index: usize, rules: &StageRules, bug: Option<Bug>) -> Stage {
    let soaks = rules.required > Clock::in_world(PERIOD) && bug != Some(Bug::SoakSkipped);
    Stage {
        name: format!("stage-{index}"),
        soak: if soaks { SOAK } else { Duration::ZERO },
        timeout: Duration::from_secs(world.between(20, 400)),
        needs_approval: rules.needs_approval,
        max_parallel: rules.max_parallel,
        rolls_back_all: world.below(2) == 0,
        ..Stage::default()
    }
}

fn cluster_settings(scene: Rc<Scene>, cluster: usize, stage: &Stage) -> ClusterSettings {
    let (world, name) = (&scene.world, format!("cluster-{cluster}"));
    let responses = [
        OnFailure::Report,
        OnFailure::Stop,
        OnFailure::Rollback,
        OnFailure::Rollback,
    ];
    let on_failure = world.draw(|random| *random.pick(&responses));
    let drift = world.draw(|random| *random.pick(&[Drift::Off, Drift::Report, Drift::Heal]));
    let rules = ServiceRules {
        actor: "daemon".to_owned(),
        lock: scene.setting.locks[0],
        watch: Some(WatchRules {
            every: EVERY,
            period: PERIOD,
            soak: stage.soak,
            failures: 2,
            on_failure,
            timeout: Some(stage.timeout),
        }),
        has_probe: true,
        safeguards: actors::safeguards(&scene.setting, true),
        has_steps: scene.setting.reloads,
        on_refusal: (world.below(2) == 0).then_some(on_failure),
        is_in_stage: true,
        stage: Some(StageRecord {
            name: stage.name.clone(),
            cluster: name.clone(),
        }),
        section: Some(name),
        ..ServiceRules::default()
    };
    ClusterSettings {
        scene,
        rules,
        schedule: Schedule {
            drift,
            ..Schedule::default()
        },
        on_drift: if drift == Drift::Report {
            OnDrift::Keep
        } else {
            OnDrift::Overwrite
        },
        outbox: RefCell::default(),
    }
}

/// Everything that happens in such a run.
async fn story(fleet: Rc<Fleet>, rates: Rates) {
    let scenes = || fleet.clusters.iter().map(|it| &it.scene);
    let world = &fleet.clusters[0].scene.world;
    world.count("promotion: seeds");
    for (cluster, scene) in scenes().enumerate().filter(|_| world.below(2) == 0) {
        let host = actors::host(
            scene.clone(),
            "host".to_owned(),
            "host".to_owned(),
            Limits::default(),
        );
        world.spawn(&format!("host of cluster {cluster}"), host);
    }
    for number in 0..2 {
        world.spawn(
            &format!("replica {number}"),
            actors::replica(Rc::clone(&fleet), number),
        );
    }
    // Each cluster has recorded its stage by then.
    world.sleep(SECOND).await;
    if world.below(4) > 0 {
        // Otherwise the first commit is still on its way.
        let first = fleet.clusters[0].scene.repository.tip();
        for _ in 0..20 {
            operator::recover(&fleet, false).await;
            if !scenes().all(|scene| scene.world.with_checker(|it| it.is_at(&first.revision))) {
                world.sleep(300 * MILLISECOND).await;
            }
        }
    }
    world.with(|inner| inner.rates = rates);
    let people = [
        world.spawn("author", episodes::play(Rc::clone(&fleet), rates.per_call > 0)),
        world.spawn("operator", operator::operate(Rc::clone(&fleet))),
    ];
    let end = world.now() + world.between(10, 20) * SECOND;
    while world.now() < end {
        world.sleep(world.between(SECOND, 8 * SECOND)).await;
        if rates.per_call > 0 {
            disturb(&fleet).await;
        }
    }
    scenes().for_each(|scene| scene.is_calm.set(true));
    world.with(|inner| inner.rates = Rates::default());
    scenes().for_each(|scene| scene.solr.restart_nodes());
    world.join(&people).await;
    rest(&fleet).await;
}

/// Causes an outage of one cluster, a restart of replicas, the loss of Solr nodes, or a reload of the configuration.
async fn disturb(fleet: &Rc<Fleet>) {
    let scene = &fleet.clusters[0].scene;
    match scene.world.below(4) {
        0 => episodes::outage(fleet, scene.world.below(fleet.clusters.len() as u64) as usize),
        1 => episodes::restart(fleet).await,
        2 => {
            for cluster in &fleet.clusters {
                cluster
                    .scene
                    .solr
                    .lose_node(scene.world.between(MILLISECOND, 6 * SECOND));
            }
        }
        _ => {
            scene.world.count("promotion: configurations reloaded");
            scene.daemons.reloads.set(());
        }
    }
}

/// P3, P4, P12: once the faults have ended, a good commit arrives everywhere with its ACLs, Solr has loaded it, and
/// every failure was notified.
async fn rest(fleet: &Rc<Fleet>) {
    let scenes = || fleet.clusters.iter().map(|it| &it.scene);
    let (scene, world) = (&fleet.clusters[0].scene, &fleet.clusters[0].scene.world);
    let (mut last, mut pushed_at) = (None::<Rc<Commit>>, 0);
    let deadline = world.now() + ARRIVAL_MAX;
    let is_at =
        |scene: &Rc<Scene>, commit: &Commit| scene.world.with_checker(|it| it.is_at(&commit.revision));
    let commit = loop {
        // What the faults have left behind can still fail a good commit, and then only another one helps.
        let has_cleaned = operator::recover(fleet, world.now() > pushed_at + 15 * SECOND).await;
        if has_cleaned || last.is_none() || operator::tip_keeps_failed_change(fleet) {
            (last, pushed_at) = (Some(author::push_good(scene)), world.now());
        }
        world.sleep(500 * MILLISECOND).await;
        match last
            .clone()
            .filter(|commit| scenes().all(|scene| is_at(scene, commit)))
        {
            Some(commit) => break commit,
            None if world.now() > deadline => {
                return world.with_checker(|it| {
                    it.blame("P4", "the newest commit does not arrive everywhere".to_owned())
                });
            }
            None => {}
        }
    };
    world.sleep(SECOND).await;
    for scene in scenes() {
        scene.world.with_checker(Checker::judge_notifications);
        scene.world.with_checker(Checker::judge_reloads);
        judge_acls(scene, &commit).await;
    }
}

async fn judge_acls(scene: &Rc<Scene>, commit: &Commit) {
    let client = Plain::open(scene, Who::OtherClient, SECOND).await;
    for (path, properties) in &commit.desired.nodes {
        if let Some(reader) = properties.get(READER).and_then(|it| it.as_str())
            && let Some(Response::Acl(acl, _)) = client.ask(Request::GetAcl { path: path.clone() }).await
        {
            scene.world.count("promotion: ACLs checked");
            let ids: Vec<&str> = acl
                .iter()
                .map(|it| &it.identity.id[..])
                .filter(|id| *id != "127.0.0.1")
                .collect();
            if ids != [reader] {
                scene
                    .world
                    .with_checker(|it| it.blame("P4", format!("{path} is open to {ids:?}, not to {reader}")));
            }
        }
    }
    client.close().await;
}
