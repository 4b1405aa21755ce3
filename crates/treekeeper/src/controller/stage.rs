//! A cluster's work for its stage: it reads the trees that the rules compare, and stores the rejections of its peers.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use treekeeper_core::promotion::{Facts, Ledger, Member, Rejection, StageRecord};

use super::Settings;
use super::board::Board;
use crate::app::Problem;
use crate::app::operate::ledger;
use crate::app::promotion::trees::TreeReader;
use crate::progress::NOTE;
use crate::zk::Session;

/// The shortest time between two steps, since every cluster of a fleet takes one after each change.
const PAUSE: Duration = Duration::from_millis(50);

/// The time after which a step that failed is repeated, or one is taken without a change.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The task of one cluster; it has no work outside of a stage.
pub(super) struct StageTask {
    pub(super) settings: watch::Receiver<Settings>,
    pub(super) board: Arc<Board>,
}

impl StageTask {
    /// Takes a step after every change of the fleet; it never returns.
    pub(super) async fn run(self) {
        let mut last_failure = None;
        loop {
            let membership = self.settings.borrow().membership.clone();
            let Some((gates, membership)) = membership.and_then(|it| Some((it.gates()?, it))) else {
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            };
            let (promoter, stage) = (&membership.promoter, gates.record());
            let mut changes = promoter.changes();
            let is_leader = self.board.published.borrow().is_leader;
            let work = promoter.about(&stage.cluster, |facts, member| {
                (
                    facts.missing_trees(member),
                    unstored(facts, member, &stage).filter(|_| is_leader),
                )
            });
            let (missing, shared) = work.unwrap_or_default();
            let mut is_done = true;
            if let Some(shared) = shared {
                let failure = self
                    .store(&stage, &shared)
                    .await
                    .err()
                    .map(|it| it.message().to_owned());
                if let Some(why) = failure.as_ref().filter(|_| failure != last_failure) {
                    tracing::warn!(target: NOTE, "cannot store the failures of the stage: {why}");
                }
                (is_done, last_failure) = (failure.is_none(), failure);
            }
            if !missing.is_empty() {
                let reader = {
                    let settings = self.settings.borrow();
                    TreeReader::new(&settings.repository, &settings.syncer.policy.rules)
                };
                let (count, found) = (missing.len(), reader.digests(missing).await);
                is_done &= found.len() == count;
                promoter.note_trees(&stage.cluster, found);
            }
            tokio::time::sleep(if is_done { PAUSE } else { RETRY_PAUSE }).await;
            let _ = tokio::time::timeout(RETRY_PAUSE, changes.changed()).await;
        }
    }

    async fn store(&self, stage: &StageRecord, shared: &[Rejection]) -> Result<(), Problem> {
        let connection = self.settings.borrow().syncer.connection.clone();
        let session = Session::open(&connection).await?;
        let change = |ledger: &mut Ledger, _: &_| {
            ledger.admit(stage, None);
            ledger.rejections = ledger.with_shared(&stage.cluster, shared);
        };
        let stored = ledger::update(&session, change).await;
        session.close().await;
        stored.map(drop)
    }
}

/// Returns the rejections to share with a cluster, if its ledger lacks them or its stage.
fn unstored(facts: &Facts, member: &Member, stage: &StageRecord) -> Option<Vec<Rejection>> {
    let (ledger, shared) = (&member.standing.ledger, facts.to_share(member));
    let is_stored = ledger.stage.as_ref() == Some(stage)
        && ledger.with_shared(&member.name, &shared) == ledger.rejections;
    (member.unreachable.is_none() && !is_stored).then_some(shared)
}
