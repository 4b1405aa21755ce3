//! A process that runs treekeeper's own daemon, `core::controller`, for one cluster or for a fleet.

pub mod backups;
mod process;
mod service;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::pending;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::join;
use futures_util::stream::{FuturesUnordered, StreamExt};
use treekeeper_controller::admission::ServiceRules;
use treekeeper_controller::daemon::{Controls, Daemon, Settings};
use treekeeper_controller::signal::Signal;
use treekeeper_controller::{LastState, Membership, Promoter, Runtime, Source};
use treekeeper_convergence::agent::first;
use treekeeper_model::{Failure, OnDrift, Revision};
use treekeeper_promotion::{Branch, Member, Stage, Unavailable};
use treekeeper_reconciler::Schedule;
use treekeeper_report::notification::Outbox;
use treekeeper_status::ClusterStatus;

use self::process::Process;
use super::Scene;
use crate::checker::Promotion;
use crate::git;
use crate::process::{Clock, Token};
use crate::sabotage::Bug;
use crate::time::{MILLISECOND, SECOND};

pub use service::Service;

/// The ways in which others reach all replicas.
#[derive(Default)]
pub struct Daemons {
    /// Whether there are any.
    pub are_there: bool,
    pub hooks: Signal<()>,
    /// Makes them read their configuration again.
    pub reloads: Signal<()>,
    /// Kills the replica with this number.
    pub kills: Signal<Option<u64>>,
    /// Cancelled when they are to end.
    pub end: Token,
    /// The promoter of the replica that started last, which shows an operator the fleet.
    pub promoter: RefCell<Option<Arc<Promoter>>>,
    /// The clock of that replica.
    pub clock: RefCell<Option<Clock>>,
    /// The last status that a leader has published, by cluster.
    pub statuses: RefCell<BTreeMap<usize, ClusterStatus>>,
    /// The last state of each cluster, if the only replica keeps its directory across restarts.
    pub last_states: RefCell<Option<BTreeMap<usize, LastState>>>,
}

/// The configuration of all replicas.
pub struct Fleet {
    pub clusters: Vec<ClusterSettings>,
    pub stages: Arc<[Stage]>,
    /// The checker of a fleet with stages.
    pub checker: Option<Rc<RefCell<Promotion>>>,
}

/// The configuration of one cluster.
pub struct ClusterSettings {
    pub scene: Rc<Scene>,
    pub rules: ServiceRules,
    pub schedule: Schedule,
    pub on_drift: OnDrift,
    /// The outbox of its notifications, which the replicas share.
    pub outbox: RefCell<Outbox>,
}

/// Runs a replica again and again, whenever it crashes.
pub async fn replica(fleet: Rc<Fleet>, number: u64) {
    let scene = &fleet.clusters[0].scene;
    let (world, daemons) = (&scene.world, &scene.daemons);
    while !daemons.end.is_cancelled() {
        world.count("daemon: started");
        world.change_machine();
        let mut kills = daemons.kills.subscribe();
        let killed = async {
            loop {
                kills.changed().await;
                if *kills.take() == Some(number) {
                    world.crash();
                }
            }
        };
        if world
            .crashable(first(Box::pin(live(&fleet)), killed))
            .await
            .is_none()
        {
            world.count("daemon: crashed");
            world.sleep(world.between(10 * MILLISECOND, SECOND)).await;
        }
    }
}

/// One life of a replica.
async fn live(fleet: &Rc<Fleet>) {
    let scene = &fleet.clusters[0].scene;
    let (clock, end) = (Clock::of(&scene.world), &scene.daemons.end);
    let promoter = Arc::new(Promoter::new(clock.time()));
    let source = (!fleet.stages.is_empty()).then(|| Arc::new(Source::new(Schedule::default())));
    promoter.configure(Arc::clone(&fleet.stages), fleet.members());
    scene.daemons.promoter.replace(Some(Arc::clone(&promoter)));
    scene.daemons.clock.replace(Some(clock.clone()));
    let start = |(index, cluster): (usize, &ClusterSettings)| {
        let membership = cluster.rules.stage.as_ref().map(|stage| Membership {
            name: stage.cluster.clone(),
            promoter: Arc::clone(&promoter),
            source: source.clone(),
            stage: Some(stage.name.clone()),
        });
        let process = Process::start(fleet, index);
        let service = Service::of_daemon(fleet, index, (process.id(), process.clock()), membership.clone());
        let schedule = cluster.schedule;
        (
            process,
            Controls::new(Settings {
                service,
                schedule,
                membership,
            }),
        )
    };
    let clusters: Vec<_> = fleet.clusters.iter().enumerate().map(start).collect();
    let daemons = clusters.iter().map(async |(process, controls)| {
        let daemon = Daemon::new(process.clone(), controls.clone());
        first(daemon.run(process, end), process.notify()).await;
    });
    // Unlike `join_all`, this polls only the daemon that was woken.
    let daemons = FuturesUnordered::from_iter(daemons).collect::<()>();
    let beside = async {
        let fetching = async {
            if let Some(source) = &source {
                join(
                    source.run(&clock, &promoter, |known| fetch(scene, known), end),
                    promoter.run(&clock),
                )
                .await;
            }
        };
        join(fetching, listen(fleet, &clusters, (&promoter, source.as_deref()))).await;
        pending().await
    };
    first(daemons, FuturesUnordered::from_iter([beside]).collect::<()>()).await;
}

/// Passes webhooks and reloads of the configuration on; it never returns.
async fn listen(
    fleet: &Fleet,
    clusters: &[(Process, Controls<Service>)],
    (promoter, source): (&Promoter, Option<&Source>),
) {
    let scene = &fleet.clusters[0].scene;
    let (mut hooks, mut reloads) = (scene.daemons.hooks.subscribe(), scene.daemons.reloads.subscribe());
    loop {
        first(hooks.changed(), reloads.changed()).await;
        if reloads.has_changed() {
            drop(reloads.take());
            promoter.configure(Arc::clone(&fleet.stages), fleet.members());
            clusters
                .iter()
                .for_each(|(_, controls)| controls.settings.modify(|_| {}));
            continue;
        }
        drop(hooks.take());
        source.map(Source::request);
        for (process, controls) in clusters.iter().filter(|_| source.is_none()) {
            process.note_hook();
            if !(process.is_working() && scene.setting.bug == Some(Bug::HookForgotten)) {
                controls.hooks.set(());
            }
        }
    }
}

/// Fetches the branch; `None` if its tip is the known one.
async fn fetch(scene: &Scene, known: Option<Revision>) -> Result<Option<Branch>, Failure> {
    git::reach(&scene.world, !scene.is_calm.get()).await?;
    let line = scene.repository.line(&scene.repository.tip().revision);
    let branch = Branch::new(line.iter().map(|commit| git::revision(commit)).collect());
    Ok(Some(branch).filter(|branch| branch.tip() != known.as_ref()))
}

impl Fleet {
    /// Returns the clusters of its stages, none of which has been read.
    fn members(&self) -> Vec<Member> {
        let records = self.clusters.iter().filter_map(|it| it.rules.stage.as_ref());
        let members = records.map(|record| Member {
            name: record.cluster.clone(),
            stage: self.stages.iter().position(|stage| stage.name == record.name),
            unavailable: Some(Unavailable::Unreachable(
                "the cluster has not been read yet".to_owned(),
            )),
            ..Member::default()
        });
        members.collect()
    }
}
