//! Carries out the orders that only the leader can: they become the operations that the commands run.

use crate::app::status;
use tokio_util::sync::CancellationToken;
use treekeeper_core::model::Revision;
use treekeeper_core::model::cluster::ClusterReading;
use treekeeper_core::model::order::{Order, What};
use treekeeper_core::model::{Grants, Intent};
use treekeeper_core::operation::{Depth, Mode};
use treekeeper_core::operation::{Failure, KnownCommits};
use treekeeper_core::reconciler::Event;
use treekeeper_core::reconciler::requests::{REQUESTS_PATH, order_name};
use treekeeper_core::reconciler::{Bounds, Ending};
use treekeeper_core::report::drift::Drift;

use super::{Daemon, Notice, OrderId};
use crate::app::Problem;
use crate::app::request::SyncRequest;
use crate::app::rollback::{Target, deployed_before};
use crate::engine::Link;
use crate::zk;

impl Daemon {
    /// Carries out the first order, and forgets it.
    pub(super) async fn obey(
        &mut self,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Result<(Ending, Drift), Problem> {
        let Some((id, order)) = self.orders.pop_front() else {
            return Ok((Ending::Succeeded, self.drift()));
        };
        // The leader before this one may have died between the two; it writes nothing more.
        let cluster = zk::read_cluster(link.session(), Depth::Permitted).await?;
        if is_done(&cluster, &id) {
            forget(&id, link).await;
            return Ok((Ending::Succeeded, self.drift()));
        }
        self.announce(Notice::Obeyed(id.clone(), order.clone())).await;
        let daemon = self.syncer.clone();
        self.syncer.actor.clone_from(&order.by);
        self.syncer.order = Some(id.as_str().to_owned());
        let done = self.carry_out(&order, link, cancel).await;
        self.syncer = daemon;
        if cancel.is_cancelled() {
            // The next leader carries it out.
            return done;
        }
        let done = match done {
            Ok(done) => done,
            Err(problem) => {
                self.announce(Notice::Failed(id.clone(), order, problem)).await;
                (Ending::Succeeded, self.drift())
            }
        };
        forget(&id, link).await;
        Ok(done)
    }

    async fn carry_out(
        &mut self,
        order: &Order,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Result<(Ending, Drift), Problem> {
        let force = |force: &bool| Grants {
            force: *force,
            ..Grants::default()
        };
        let request = match &order.what {
            What::Sync {
                force: by_force,
                no_backup,
            } => SyncRequest {
                no_backup: *no_backup,
                grants: force(by_force),
                ..SyncRequest::default()
            },
            What::SyncCommit {
                commit,
                force: by_force,
                no_backup,
            } => {
                check_reviewed(commit, &self.newest(cancel).await?, "the newest commit")?;
                SyncRequest {
                    no_backup: *no_backup,
                    grants: force(by_force),
                    revision: Some(commit.to_string()),
                    ..SyncRequest::default()
                }
            }
            What::Rollback {
                target,
                force: by_force,
            } => SyncRequest {
                intent: Intent::Rollback,
                grants: force(by_force),
                revision: Some(match Target::parse(target) {
                    Target::Revision(revision) => revision,
                    Target::Steps(steps) => deployed_before(link.session(), steps).await?.commit,
                }),
                ..SyncRequest::default()
            },
            What::Heal { path } | What::HealCommit { path, .. } => {
                if let What::HealCommit { commit, .. } = &order.what {
                    let deployed = status::deployed(link.session()).await?;
                    check_reviewed(commit, &deployed.revision, "the deployed commit")?;
                }
                self.heals(link.session()).await?.forgive(path.as_ref());
                let bounds = Bounds {
                    held: Vec::new(),
                    within: path.clone(),
                };
                return self.compare(Some(bounds), link, cancel).await;
            }
            // Whoever takes these carries them out at once.
            What::Stop | What::Resume { .. } | What::Pause(_) | What::Unpin | What::Abort => {
                return Ok((Ending::Succeeded, self.drift()));
            }
        };
        self.look(Mode::Apply, &request, link, cancel).await
    }

    /// Asks git for the tip of the branch.
    async fn newest(&mut self, cancel: &CancellationToken) -> Result<Revision, Problem> {
        let mut source = self.repository.source(None).for_a_look();
        let fetching = tokio::task::spawn_blocking(move || source.fetch(&KnownCommits::default()));
        let fetched = cancel.run_until_cancelled(fetching).await.and_then(Result::ok);
        // Whatever it is, the status is to show it next.
        self.hear(Event::Hook);
        Ok(fetched.ok_or_else(Failure::interrupted)??.0)
    }
}

/// Checks that an action would use the commit whose plan was reviewed.
fn check_reviewed(reviewed: &Revision, actual: &Revision, which: &str) -> Result<(), Problem> {
    if reviewed == actual {
        return Ok(());
    }
    let message = format!("the plan was of {reviewed:.12}, but {which} is now {actual:.12}");
    Err(Problem::refused(message).with_hint("review the plan again"))
}

/// Returns whether the last syncs, which the state names, are those of this order: what they wrote is written once.
fn is_done(cluster: &ClusterReading, id: &OrderId) -> bool {
    let state = cluster.state.state();
    let mut done = state.iter().flat_map(|state| &state.outcomes);
    done.any(|sync| sync.sync_id.starts_with(id.as_str()))
}

async fn forget(id: &OrderId, link: &Link) {
    let path = format!("{REQUESTS_PATH}/{}", order_name(id.as_str()));
    if let Err(error) = zk::delete_own(link.session(), &path).await {
        tracing::debug!("an order is still recorded: {error}");
    }
}
