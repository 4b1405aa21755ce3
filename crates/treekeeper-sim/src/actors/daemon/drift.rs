//! What others change: heard by watches, compared with the deployed commit, and reverted where that is wished.

use std::collections::BTreeSet;

use treekeeper_core::model::ZnodePath;
use treekeeper_core::model::cluster::ClusterReading;
use treekeeper_core::operation::{Mode, Outcome, Receipt};
use treekeeper_core::reconciler::{Bounds, Ending, Event, Heals};
use treekeeper_core::report::drift::{Compared, Drift, NoDrift};
use treekeeper_core::report::ending::ended;

use super::Daemon;
use crate::actors::treekeeper::{Again, Ask};
use crate::commit::root_of;
use crate::sabotage::Bug;

impl Daemon<'_> {
    /// Compares the entire tree with the deployed commit, and may revert what others have changed; `None` if the cluster
    /// can't be read.
    pub(super) async fn compare(&mut self, heals: bool) -> Option<(Ending, Drift)> {
        let cluster = self.read().await?;
        let deployed = match Compared::of(&cluster) {
            Ok(deployed) => deployed,
            Err(reason) => return Some((Ending::Succeeded, Drift::Unknown(reason))),
        };
        self.compared = Some(deployed.clone());
        let receipt = self.measure(&deployed, None).await;
        if receipt.plan.is_some() {
            self.unlisted_roots = receipt.unlisted_roots(self.known.state());
        }
        let (mut ending, mut drift) = (ended(&receipt), Drift::measured(&receipt));
        if heals
            && drift.is_found()
            && let Some(healed) = self.heal(&deployed, &receipt).await?
        {
            ending = ended(&healed);
            if matches!(healed.outcome, Outcome::Applied) {
                drift = Drift::measured(&self.measure(&deployed, None).await);
            }
        }
        if drift.is_found() {
            self.scene.world.count("daemon: drift found");
        }
        Some((ending, drift))
    }

    /// Looks at what others have written; only if that matters, the entire tree is compared next.
    pub(super) async fn glance(&mut self) -> (Ending, Drift) {
        let news = std::mem::take(&mut self.news);
        let is_hosts = |path: &String| root_of(path) == "hosts";
        let (hosts, paths): (Vec<String>, Vec<String>) = news.paths.into_iter().partition(is_hosts);
        if !hosts.is_empty() {
            self.hear(Event::HostsReported);
        }
        let is_written = !paths.is_empty() && self.reconciler.is_comparing();
        if news.is_broken || (is_written && self.matters(&paths).await) {
            let now = self.now();
            self.hear(Event::CompareBy(now));
        }
        (Ending::Succeeded, self.drift())
    }

    /// Returns whether what was written at these paths may differ from the deployed commit.
    async fn matters(&mut self, paths: &[String]) -> bool {
        if self.drift().is_found() {
            return true;
        }
        let Some(Ok(deployed)) = self.read().await.map(|cluster| Compared::of(&cluster)) else {
            return true;
        };
        let roots: BTreeSet<&str> = paths.iter().map(|path| root_of(path)).collect();
        let within = (roots.len() == 1).then(|| ZnodePath::root().join(root_of(&paths[0])));
        match Drift::measured(&self.measure(&deployed, within).await) {
            Drift::Unknown(NoDrift::Failed(_)) => true,
            measured => measured.is_found(),
        }
    }

    async fn measure(&mut self, deployed: &Compared, within: Option<ZnodePath>) -> Receipt {
        let ask = Ask {
            mode: Some(Mode::Plan),
            again: Some(Again {
                deployed: deployed.clone(),
                within,
                reverts: None,
            }),
            ..Ask::default()
        };
        self.run(ask).await
    }

    /// Reverts what is due of the changes in `measured`, if anything is; `None` if the cluster can't be read.
    async fn heal(&mut self, deployed: &Compared, measured: &Receipt) -> Option<Option<Receipt>> {
        let Some(plan) = &measured.plan else {
            return Some(None);
        };
        let mut heals = match self.has_bug(Bug::HealsForEver) {
            true => Heals::default(),
            false => self.heals().await?,
        };
        let now = self.now();
        let verdict = heals.judge(plan, &deployed.revision, &Bounds::default(), now);
        self.replica.heals = Some(heals.clone());
        if let Some(at) = verdict.again_at {
            self.hear(Event::CompareBy(at));
        }
        if !verdict.contested.is_empty() {
            self.scene.world.count("daemon: contested");
        }
        self.known.contested = verdict.contested.iter().map(ToString::to_string).collect();
        if verdict.healing.is_empty() {
            return Some(None);
        }
        heals.healed(verdict.healing.clone(), now);
        self.keep_heals(&heals).await?;
        let ask = Ask {
            repair: true,
            again: Some(Again {
                deployed: deployed.clone(),
                within: None,
                reverts: Some(verdict.healing),
            }),
            ..Ask::default()
        };
        let receipt = self.run(ask).await;
        if receipt.transactions > 0 {
            self.replica.heals = Some(heals);
        }
        if matches!(receipt.outcome, Outcome::Applied) {
            self.scene.world.count("daemon: healed");
        }
        Some(Some(receipt))
    }

    /// Watches the managed tree and the hosts on this session.
    pub(super) fn listen(&mut self, cluster: &ClusterReading) {
        let Some(session) = &self.session else {
            return;
        };
        let roots = cluster.state.state().into_iter().flat_map(|state| &*state.roots);
        let watched: BTreeSet<String> = roots
            .chain(&self.unlisted_roots)
            .cloned()
            .chain(["hosts".to_owned()])
            .collect();
        let is_other = std::mem::replace(&mut self.watched, watched.clone()) != watched;
        let old = self.watch.replace(match self.watch {
            Some(watch) if watch.is_of(session.client) => watch,
            _ => self.scene.world.watch(session.client),
        });
        if is_other || old.is_some_and(|old| !old.is_of(session.client)) {
            // What happened between the two was not watched.
            let now = self.now();
            self.hear(Event::CompareBy(now));
        }
    }
}
