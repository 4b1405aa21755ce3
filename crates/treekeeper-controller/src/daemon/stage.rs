//! A cluster's background task for its stage, which reads the trees that the promotion rules compare and stores the
//! rejections of the other clusters.

use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::Problem;
use treekeeper_promotion::{Facts, Ledger, Member, Rejection, StageRecord};

use super::process::{Process, Settings};
use super::publisher::StatusPublisher;
use crate::connection::Connection;
use crate::runtime::Runtime;
use crate::service::Service;
use crate::signal::Signal;
use crate::store::ledger;

/// The shortest time between two steps.
const PAUSE: Duration = Duration::from_millis(50);

/// The delay before a failed step is retried, or before a step runs without any change.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The rejections that a cluster takes over from its stage.
struct Shared {
    rejections: Vec<Rejection>,
    /// The failure for which this cluster rolls back too.
    followed: Option<Rejection>,
}

/// The stage task of one cluster. It is idle if the cluster belongs to no stage.
pub(super) struct StageTask<P: Process> {
    pub(super) settings: Signal<Settings<P::Service>>,
    pub(super) publisher: Arc<StatusPublisher<P>>,
}

impl<P: Process> StageTask<P> {
    /// Takes a step after every change of the fleet for as long as the cluster has work. Never returns.
    pub(super) async fn run(self) {
        let mut last_failure = None;
        loop {
            let Settings {
                service, membership, ..
            } = self.settings.get().clone();
            let runtime = service.runtime();
            let Some((stage, membership)) = membership.and_then(|it| Some((it.record()?, it))) else {
                runtime.sleep(RETRY_PAUSE).await;
                continue;
            };
            let promoter = &membership.promoter;
            let decision = promoter.decision(&stage.cluster);
            let is_idle = decision
                .get()
                .as_ref()
                .is_some_and(|decision| !decision.has_stage_work);
            if is_idle {
                runtime.within(RETRY_PAUSE, decision.changed()).await;
                continue;
            }

            // There are two kinds of work. Every replica computes the tree digests that the promotion rules
            // lack, and the leader copies the stage's rejections (`shared`) into this cluster's ledger.
            let changes = promoter.changes();
            let is_leader = self.publisher.is_leader();
            let work = promoter.about(&stage.cluster, |facts, member| {
                let missing = facts.missing_trees(member);
                let shared = if is_leader { unstored(facts, member) } else { None };
                (missing, shared)
            });
            let (missing, shared) = work.unwrap_or_default();

            let mut is_done = true;
            if let Some(shared) = shared {
                let failure = store(&service, &stage, shared)
                    .await
                    .err()
                    .map(|it| it.message().to_owned());
                if let Some(why) = &failure
                    && failure != last_failure
                {
                    runtime.warn(&format!("cannot store the stage's failures: {why}"));
                }
                is_done = failure.is_none();
                last_failure = failure;
            }

            let removed = promoter.about(&stage.cluster, Facts::missing_divergences);
            for (removed, tip) in removed.unwrap_or_default() {
                match service.divergence(&removed, &tip).await {
                    Ok(found) => promoter.note_divergence(removed, found),
                    Err(_) => is_done = false,
                }
            }
            if !missing.is_empty() {
                let count = missing.len();
                let found = service.digests(missing).await;
                is_done &= found.len() == count;
                promoter.note_trees(&stage.cluster, found);
            }
            for comparison in promoter
                .about(&stage.cluster, Facts::missing_comparisons)
                .unwrap_or_default()
            {
                match service.recurrence(&comparison).await {
                    Ok(found) => promoter.note_recurrence(&stage.cluster, comparison, found),
                    Err(_) => is_done = false,
                }
            }

            runtime.sleep(if is_done { PAUSE } else { RETRY_PAUSE }).await;
            runtime.within(RETRY_PAUSE, changes.changed()).await;
        }
    }
}

async fn store(service: &impl Service, stage: &StageRecord, shared: Shared) -> Result<(), Problem> {
    let connection = service.connect().await?;
    let change = |ledger: &mut Ledger, _: &_| {
        ledger.admit(stage, None);
        ledger.rejections = ledger.with_shared(&stage.cluster, &shared.rejections);
        if let Some(failure) = &shared.followed {
            ledger.follow_failure(failure);
        }
    };
    let stored = ledger::update(connection.session(), change).await;
    connection.close().await;
    stored.map(drop)
}

/// Returns the rejections to share with a cluster, if its ledger lacks them or its stage.
fn unstored(facts: &Facts, member: &Member) -> Option<Shared> {
    let is_due = facts.has_unstored(member, &facts.current_rejections(member.stage?));
    is_due.then(|| Shared {
        rejections: facts.to_share(member),
        followed: facts.failure_to_follow(member),
    })
}
