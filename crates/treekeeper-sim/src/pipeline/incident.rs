//! The operator's actions on a whole stage: stop, resume, reject and retry.

use std::rc::Rc;
use std::time::Duration;

use treekeeper_controller::store::{ledger, pauses};
use treekeeper_controller::{Connection, Runtime, Service as _};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::fleet_stop::FleetStop;
use treekeeper_promotion::{CommitAction, CommitRequest, Ledger, LedgerChange};
use treekeeper_sync::intervention::{Command, Ending};

use crate::actors::{self, Fleet, Service};
use crate::checker::Who;
use crate::process::Clock;

/// Stops a stage or lifts its stop; one of its clusters is often out of the operator's reach.
pub(super) async fn stop_stage(fleet: &Rc<Fleet>, is_lifted: bool) -> Option<()> {
    let (world, checker) = (&fleet.clusters[0].scene.world, fleet.checker.as_ref()?);
    let targets = checker
        .borrow()
        .clusters_of(world.below(fleet.stages.len() as u64) as usize);
    let missed = targets
        .get(world.below(2 * targets.len() as u64) as usize)
        .copied();
    let record = FleetStop {
        id: Service::of_command(fleet, 0).runtime().new_id(),
        at: Clock::of(world).time(),
        by: "operator".to_owned(),
        reason: None,
        is_lifted,
        clusters: targets.iter().map(|it| format!("cluster-{it}")).collect(),
        replaced: None,
        taken_by: Vec::new(),
    };
    for &cluster in &targets {
        let is_running = !fleet.clusters[cluster]
            .scene
            .world
            .with_checker(|it| it.is_held());
        let since = (!is_lifted && is_running).then(|| world.now());
        checker.borrow_mut().expect_stop(cluster, since);
    }
    world.count(match (is_lifted, missed) {
        (true, _) => "promotion: stages resumed",
        (false, None) => "promotion: stages stopped",
        (false, Some(_)) => "promotion: stages stopped without one cluster",
    });
    for cluster in (0..fleet.clusters.len()).filter(|it| Some(*it) != missed) {
        let scene = &fleet.clusters[cluster].scene;
        if targets.contains(&cluster) && is_lifted {
            let resume = Command::Resume {
                version: None,
                force: false,
            };
            actors::act(scene, Who::Resume, resume, true).await;
        } else if targets.contains(&cluster) {
            let ending = actors::act(scene, Who::Operator, Command::Stop { reason: None }, true).await;
            if !matches!(ending, Some(Ending::Stopped { .. })) {
                continue;
            }
        }
        store(fleet, cluster, &record).await;
    }
    Some(())
}

async fn connect(fleet: &Rc<Fleet>, cluster: usize) -> Option<impl Connection> {
    let service = Service::of_command(fleet, cluster);
    let link = service
        .runtime()
        .within(Duration::from_secs(3), service.connect());
    link.await?.ok()
}

async fn store(fleet: &Rc<Fleet>, cluster: usize, record: &FleetStop) -> Option<()> {
    let link = connect(fleet, cluster).await?;
    let stored = pauses::update(link.session(), |stored| stored.with_stop(record.clone())).await;
    link.close().await;
    stored.ok().map(drop)
}

/// Rejects or retries the newest commit, in one stage or without naming one.
pub(super) async fn rule(fleet: &Rc<Fleet>, action: CommitAction) -> Option<()> {
    let (scene, checker) = (&fleet.clusters[0].scene, fleet.checker.as_ref()?);
    let (facts, clock) = (
        scene.daemons.promoter.borrow().as_ref()?.facts(),
        Clock::of(&scene.world),
    );
    let request = CommitRequest {
        action,
        stage: Some(scene.world.below(2 * fleet.stages.len() as u64) as usize)
            .filter(|it| *it < fleet.stages.len()),
        commit: facts.branch.find(&scene.repository.tip().revision)?.clone(),
        by: "operator".to_owned(),
        reason: None,
    };
    let ruling = facts.ruling(&request, clock.time()).ok()?;
    if let LedgerChange::Retry(commits) = &ruling {
        scene.world.count("promotion: retried");
        commits
            .iter()
            .for_each(|it| checker.borrow_mut().retry(it.as_str()));
    } else {
        scene.world.count("promotion: rejected");
    }
    for stage in facts.stages_of(&request) {
        let clusters = checker.borrow().clusters_of(stage);
        for cluster in clusters {
            let name = &facts.members[cluster].name;
            let stored = change_ledger(fleet, cluster, |ledger, reading| {
                ledger.apply(name, &ruling, reading, clock.time())
            })
            .await;
            if stored.is_some() && action == CommitAction::Reject {
                checker
                    .borrow_mut()
                    .reject((cluster, request.commit.as_str()), scene.world.now());
            }
        }
    }
    Some(())
}

/// Changes the ledger of a cluster, if it can be reached.
pub(super) async fn change_ledger(
    fleet: &Rc<Fleet>,
    cluster: usize,
    change: impl Fn(&mut Ledger, &ClusterReading),
) -> Option<()> {
    let link = connect(fleet, cluster).await?;
    let stored = ledger::update(link.session(), change).await;
    link.close().await;
    stored.ok().map(drop)
}
