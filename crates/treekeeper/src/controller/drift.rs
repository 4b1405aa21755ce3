//! What others change: heard by watches, compared with the deployed commit, and reverted where that is wished.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use tokio_util::sync::CancellationToken;
use treekeeper_core::model::cluster::ClusterReading;
use treekeeper_core::model::{ZnodePath, printable};
use treekeeper_core::operation::{Depth, Outcome, Receipt, Timestamp};
use treekeeper_core::plan::{Change, Counts, Mark, Plan};
use treekeeper_core::reconciler::{self, Bounds, Ending, Event, HEALS_PATH, Heals};
use treekeeper_core::report::drift::{Compared, Drift, NoDrift};
use treekeeper_core::report::ending;

use super::work::ended;
use super::{Daemon, Notice};
use crate::app::{Problem, status, sync};
use crate::engine::Link;
use crate::progress::NOTE;
use crate::zk::{self, Session, WatchedChanges, Watching, ZkError};

/// Znodes of a drift that are published by name.
const DRIFTED_MAX: usize = 1_000;
/// The part of the time between two rescans after which a comparison is one: they come up to a tenth early.
const RESCAN_SHARE: f64 = 0.9;

impl Daemon {
    /// Compares the entire tree with the deployed commit, and reverts changes within `healing`.
    pub(super) async fn compare(
        &mut self,
        healing: Option<Bounds>,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Result<(Ending, Drift), Problem> {
        // Watches report everything, but this is also for what nobody has thought of.
        link.rescan(self.settings.borrow().schedule.rescan.mul_f64(RESCAN_SHARE));
        let deployed = match compared(link).await? {
            Ok(deployed) => deployed,
            Err(reason) => return Ok((Ending::Succeeded, self.found(Drift::Unknown(reason)).await)),
        };
        let receipt = self.measure(&deployed, None, link, cancel).await;
        link.hash_ahead();
        let (mut ending, mut drift) = (ended(&receipt), status::measured(&receipt));
        if drift.is_found() && compared(link).await?.as_ref() != Ok(&deployed) {
            // Somebody has deployed meanwhile: what was read is of two commits.
            let now = self.now();
            self.hear(Event::CompareBy(now));
            return Ok((Ending::Succeeded, self.drift()));
        }
        if let Some(bounds) = healing.filter(|_| drift.is_found()) {
            drift = self.found(drift).await;
            if let Some(healed) = self.heal(&bounds, &deployed, &receipt, link, cancel).await? {
                ending = ended(&healed);
                if matches!(healed.outcome, Outcome::Applied) {
                    drift = status::measured(&self.measure(&deployed, None, link, cancel).await);
                }
            }
        }
        Ok((ending, self.found(drift).await))
    }

    /// Looks at what others have written; only if that matters, the entire tree is compared next.
    pub(super) async fn glance(
        &mut self,
        changes: &WatchedChanges,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Result<(Ending, Drift), Problem> {
        if changes.hosts {
            self.hear(Event::HostsReported);
        }
        let is_written = !changes.paths.is_empty() && self.reconciler.is_comparing();
        if changes.everything || (is_written && self.matters(&changes.paths, link, cancel).await) {
            let now = self.now();
            self.hear(Event::CompareBy(now));
        }
        Ok((Ending::Succeeded, self.drift()))
    }

    /// Returns whether what was written at these paths may differ from the deployed commit; a first drift is published
    /// at once, at the cost of reading these znodes.
    async fn matters(
        &mut self,
        paths: &BTreeSet<ZnodePath>,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> bool {
        if self.drift().is_found() {
            return true;
        }
        let Some(deployed) = remembered(link).await else {
            return true;
        };
        let receipt = self.measure(&deployed, common(paths), link, cancel).await;
        let measured = status::measured(&receipt);
        // Nothing had drifted, so this is all of the drift. One that is healed at once is never published.
        let is_news = measured.is_found()
            && matches!(self.drift(), Drift::Known(_))
            && self.settings.borrow().schedule.drift == reconciler::Drift::Report;
        if is_news && remembered(link).await == Some(deployed) {
            self.name_drifted(&receipt);
            self.found(measured.clone()).await;
            self.publish();
        }
        measured.is_found() || matches!(measured, Drift::Unknown(NoDrift::Failed(_)))
    }

    fn name_drifted(&mut self, measured: &Receipt) {
        if let Some(plan) = &measured.plan {
            self.drifted = paths(&plan.changes);
        }
    }

    /// Returns the drift that a sync has left.
    pub(super) fn drift_after(&mut self, plan: &Plan) -> Drift {
        self.heals.iter_mut().for_each(|heals| heals.deployed(plan));
        self.drifted = paths(&plan.left);
        Drift::Known(Counts::of(&plan.left))
    }

    async fn measure(
        &mut self,
        deployed: &Compared,
        within: Option<ZnodePath>,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Receipt {
        let is_whole = within.is_none();
        let job = sync::drift(&self.syncer, &self.repository, deployed, within);
        let receipt = self.drive(job, link, cancel).await;
        if is_whole {
            self.name_drifted(&receipt);
        }
        receipt
    }

    /// Reverts what is due of the changes in `measured`, if anything is.
    async fn heal(
        &mut self,
        bounds: &Bounds,
        deployed: &Compared,
        measured: &Receipt,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Result<Option<Receipt>, Problem> {
        let Some(plan) = &measured.plan else {
            return Ok(None);
        };
        let now = self.now();
        let heals = self.heals(link.session()).await?;
        let verdict = heals.judge(plan, &deployed.revision, bounds, now);
        if let Some(at) = verdict.again_at {
            self.hear(Event::CompareBy(at));
        }
        let contested = verdict
            .contested
            .iter()
            .map(|path| printable(path.as_str()).into_owned());
        let contested: Vec<String> = contested.collect();
        if self.known.contested != contested {
            self.known.contested.clone_from(&contested);
            self.announce(Notice::Contested(contested)).await;
        }
        self.known.heal_failure = None;
        if verdict.healing.is_empty() {
            return Ok(None);
        }
        let receipt = self
            .revert(verdict.healing.clone(), deployed, link, cancel)
            .await?;
        if matches!(receipt.outcome, Outcome::Refused(_) | Outcome::Failed(_)) {
            let ending = ending::Ending::of(&receipt, &self.syncer.policy.secret_names);
            self.known.heal_failure = ending.reasons.into_iter().next();
        }
        // Deletions that a policy refuses must not hold up the other changes.
        let writes = plan.changes.iter().filter(|change| change.data().is_some());
        let writes = &verdict.healing & &writes.map(Change::mark).collect();
        let is_mixed = !writes.is_empty() && writes.len() < verdict.healing.len();
        if is_mixed && matches!(receipt.outcome, Outcome::Refused(_)) {
            return self.revert(writes, deployed, link, cancel).await.map(Some);
        }
        Ok(Some(receipt))
    }

    async fn revert(
        &mut self,
        marks: BTreeSet<Mark>,
        deployed: &Compared,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Result<Receipt, Problem> {
        let (began, now) = (Instant::now(), self.now());
        let mut heals = self.heals(link.session()).await?.clone();
        heals.healed(marks.clone(), now);
        // Noted before it is done: this daemon may die in between.
        let kept = heals.to_bytes(now, Timestamp::now());
        zk::put_own(link.session(), HEALS_PATH, &kept).await?;
        let job = sync::heal(&self.syncer, &self.repository, deployed, marks);
        let receipt = self.drive(job, link, cancel).await;
        if receipt.transactions > 0 {
            // Also what was sent without an answer may have reverted them.
            self.heals = Some(heals);
        }
        self.measures.healed(&receipt, began);
        self.announce(Notice::Healed(Box::new(receipt.clone()))).await;
        Ok(receipt)
    }

    /// Returns what was healed within the last hour, also by the leader before.
    pub(super) async fn heals(&mut self, session: &Session) -> Result<&mut Heals, Problem> {
        let now = self.now();
        Ok(match &mut self.heals {
            Some(heals) => heals,
            unread => {
                let left = zk::read_own(session, HEALS_PATH).await?;
                let left = left.map(|left| Heals::inherited(&left.data, now, Timestamp::now()));
                unread.insert(left.unwrap_or_default())
            }
        })
    }

    /// Reports a drift that is another than before.
    async fn found(&mut self, drift: Drift) -> Drift {
        if drift != self.drift() {
            self.announce(Notice::Compared(drift.clone())).await;
            if let Some((cluster, _)) = &mut self.known.cluster {
                cluster.drift = drift.clone();
            }
        }
        if !drift.is_found() {
            self.known.contested.clear();
            self.known.heal_failure = None;
        }
        drift
    }

    /// Returns what is known of the drift.
    pub(super) fn drift(&self) -> Drift {
        let known = self.known.cluster.as_ref();
        known.map_or(Drift::Unknown(NoDrift::NotCompared), |(cluster, _)| {
            cluster.drift.clone()
        })
    }

    /// Watches the managed tree and the hosts on this session; without watches, rescans must do.
    pub(super) async fn watch(&mut self, session: &Session, cluster: &ClusterReading) {
        let state = cluster.state.state();
        let roots: BTreeSet<ZnodePath> = state
            .iter()
            .flat_map(|state| &*state.roots)
            .map(|root| ZnodePath::root().join(root))
            .collect();
        let is_watched = |watching: &Watching| watching.is_of(session, &roots);
        if self.watching.as_ref().is_some_and(is_watched) {
            return;
        }
        let was_watching = self.watching.take().is_some();
        match Watching::begin(session, cluster.hosts_path.path(), roots, &self.aborts).await {
            Ok(watching) => {
                self.watching = Some(watching);
                self.hear(Event::Called);
            }
            Err(lack @ (ZkError::NoPersistentWatches | ZkError::WatchManager)) => {
                if self.unwatched_session.replace(session.id()) != Some(session.id()) {
                    tracing::warn!(target: NOTE, "{lack}, so drift is found only at each rescan");
                }
            }
            Err(problem) => {
                tracing::debug!("watches nothing, and compares the tree at every rescan: {problem}")
            }
        }
        if was_watching || self.watching.is_some() {
            // What the old watches had reported is gone, and what happened before the new ones was not watched.
            let now = self.now();
            self.hear(Event::CompareBy(now));
        }
    }
}

/// Returns the znodes of a drift that are published by name.
fn paths(changes: &[Change]) -> Arc<[ZnodePath]> {
    let changes = changes.iter().take(DRIFTED_MAX);
    changes.map(|change| change.path().clone()).collect()
}

/// Returns the deployed commit as the watch cache has it, or why there is none to compare with.
///
/// A deployment writes the state before the tree, so it is reported here no later than any of its changes is read.
async fn compared(link: &mut Link) -> Result<Result<Compared, NoDrift>, ZkError> {
    let cluster = match link.read_cluster(Depth::Versions).await {
        Err(ZkError::Denied { .. }) => zk::read_cluster(link.session(), Depth::Permitted).await?,
        read => read?,
    };
    Ok(Compared::of(&cluster))
}

/// Returns that commit if there is one; whatever is wrong, the comparison that follows reports it.
async fn remembered(link: &mut Link) -> Option<Compared> {
    compared(link).await.ok()?.ok()
}

/// Returns the deepest znode that has all of these below it, or is the only one; `None` for the root.
fn common(paths: &BTreeSet<ZnodePath>) -> Option<ZnodePath> {
    let mut common = paths.first()?.clone();
    while !paths.iter().all(|path| path.is_within(&common)) {
        common = common.parent()?;
    }
    (!common.is_root()).then_some(common)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_look_covers_all_that_was_written() {
        let of = |paths: &[&'static str]| {
            let paths = paths.iter().map(|path| ZnodePath::fixed(path)).collect();
            common(&paths).map(|path| path.to_string())
        };
        assert_eq!(of(&["/a/b"]).as_deref(), Some("/a/b"));
        assert_eq!(of(&["/a/b", "/a/b/c"]).as_deref(), Some("/a/b"));
        assert_eq!(of(&["/a/b/x", "/a/c", "/a/b"]).as_deref(), Some("/a"));
        assert_eq!(of(&["/a", "/b"]), None);
        assert_eq!(of(&[]), None);
    }
}
