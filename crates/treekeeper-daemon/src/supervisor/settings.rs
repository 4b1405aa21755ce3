//! The settings of one cluster's daemon, and the service that follows from them.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use tokio_util::sync::CancellationToken;
use treekeeper_app::deploy::syncer::Syncer;
use treekeeper_app::promotion::health_check::HealthCheck;
use treekeeper_app::repository::Repository;
use treekeeper_app::service::{ClusterService, FleetFacts, FleetGates, NeededStages};
use treekeeper_controller::{Membership, daemon};
use treekeeper_model::{Problem, Revision};
use treekeeper_promotion::{Facts, Member};
use treekeeper_reconciler::Schedule;
use treekeeper_session::SessionOptions;
use treekeeper_session::runtime::Tokio;

/// The connections to the clusters of a fleet, by name.
pub type Peers = Arc<BTreeMap<String, SessionOptions>>;

/// The settings of a daemon.
#[derive(Clone)]
pub struct Settings {
    pub syncer: Syncer,
    pub repository: Repository,
    pub schedule: Schedule,
    /// `None` if deployments are not watched.
    pub health: Option<HealthCheck>,
    pub membership: Option<(Membership, Peers)>,
}

impl Settings {
    /// Returns the service that runs the daemon's syncs, actions and queries.
    pub fn service(&self) -> ClusterService {
        let fleet = self.membership.as_ref().filter(|(it, _)| it.source.is_some());
        let gates = fleet.map(|(membership, peers)| FleetGates {
            cluster: membership.name.clone(),
            stage: membership.stage.clone(),
            fleet: Arc::new(DaemonFleet {
                membership: membership.clone(),
                peers: peers.clone(),
            }),
        });
        ClusterService::of_daemon(
            self.syncer.clone(),
            self.repository.clone(),
            self.health.clone(),
            gates,
        )
    }

    pub(super) fn of_core(&self) -> daemon::Settings<ClusterService> {
        daemon::Settings {
            service: self.service(),
            schedule: self.schedule,
            membership: self.membership.clone().map(|(it, _)| it),
        }
    }
}

/// The fleet as one cluster's daemon sees it.
struct DaemonFleet {
    membership: Membership,
    peers: Peers,
}

impl FleetFacts for DaemonFleet {
    fn facts<'a>(
        &'a self,
        _: NeededStages,
        tip: Option<&'a Revision>,
        cancel: &'a CancellationToken,
    ) -> LocalBoxFuture<'a, Result<Facts, Problem>> {
        Box::pin(self.membership.facts(&Tokio, tip, cancel))
    }

    fn members<'a>(&'a self, _: &'a CancellationToken) -> LocalBoxFuture<'a, Vec<Member>> {
        Box::pin(async { self.membership.promoter.complete_facts(&Tokio).await.members })
    }

    fn connection(&self, cluster: &str) -> Option<SessionOptions> {
        self.peers.get(cluster).cloned()
    }
}
