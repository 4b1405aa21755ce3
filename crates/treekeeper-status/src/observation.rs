//! One observation of a cluster: its stop, its commit, its ledger and its other records, read together.
//!
//! The status, the fleet's facts and `doctor` are all derived from this type, so they cannot disagree.

use std::sync::Arc;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::follow_up::FollowUps;
use treekeeper_model::lock_queue::Contender;
use treekeeper_model::pauses::Pauses;
use treekeeper_model::rewind::Rewind;
use treekeeper_model::safeguards::{RecordedSafeguard, SafeguardRecord, Safeguards};
use treekeeper_model::{Observed, RecordFault, Withhold};
use treekeeper_promotion::{ClusterBlocker, ClusterHealth, Ledger, WatchRules};
use treekeeper_reconciler::{Heals, StoredHeals};
use treekeeper_sync::gate::{HostConvergence, HostRules};
use treekeeper_sync::operation::HeldDrift;

/// A [`ClusterReading`] with the lock and the other records: everything but the managed tree.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct ReadingWithRecords {
    pub cluster: ClusterReading,
    pub convergence: HostConvergence,
    /// The queue of the lock, starting with its holder.
    #[public]
    pub contenders: Vec<Contender>,
    pub records: Records,
    pub follow_ups: FollowUps,
    /// The stored ledger, brought up to date with `cluster`; `None` if no verdict applies.
    pub verdicts: Option<Observed<Arc<Ledger>>>,
}

/// The records that restrict syncs and heals, as they are stored.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct Records {
    pub ledger: Observed<Option<Arc<Ledger>>>,
    #[public]
    pub pauses: Observed<Pauses>,
    #[public]
    pub heals: Observed<StoredHeals>,
    #[public]
    pub rewind: Observed<Option<Rewind>>,
    #[public]
    pub safeguards: Observed<Option<SafeguardRecord>>,
    /// The last write of the ledger and of the pauses, each if it is readable; 0 for an absent one.
    #[public]
    pub change_zxids: [Option<i64>; 2],
    /// A number that rises when a record is deleted, but not when one is created.
    pub deletions: i64,
    #[public]
    pub daemon: DaemonPresence,
}

/// Whether a daemon serves a cluster, as the znode of its election shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum DaemonPresence {
    Running,
    /// A daemon has served the cluster, and none is running.
    Down,
    /// No daemon has served the cluster, or it was retired.
    None,
    /// The znode cannot be read.
    #[default]
    #[serde(other)]
    Unknown,
}

impl DaemonPresence {
    /// Describes the presence, in lower case and without a full stop.
    pub fn message(self) -> &'static str {
        match self {
            Self::Running => "a daemon is running",
            Self::Down => {
                "no daemon is running with access to the cluster, so automatic deployments, health checks \
                 and rollbacks are suspended"
            }
            Self::None => "no daemon serves the cluster",
            Self::Unknown => {
                "cannot determine whether a daemon is running, because /treekeeper/leader is unreadable"
            }
        }
    }

    /// Returns whether an operator must be told.
    pub fn is_notable(self) -> bool {
        matches!(self, Self::Down | Self::Unknown)
    }
}

impl ReadingWithRecords {
    /// Returns the observation of a cluster that has only the znodes of this reading.
    pub fn without_records(cluster: ClusterReading) -> ReadingWithRecords {
        ReadingWithRecords {
            convergence: HostConvergence::of(&cluster, &HostRules::default(), Timestamp::UNIX_EPOCH),
            cluster,
            contenders: Vec::new(),
            records: Records::absent(),
            follow_ups: FollowUps::absent(),
            verdicts: None,
        }
    }

    /// Returns the verdicts, if any apply and they are known.
    pub fn known_verdicts(&self) -> Option<&Arc<Ledger>> {
        self.verdicts.as_ref()?.known().ok()
    }

    /// Returns the faults of all records but the state and those that show whether the hosts have converged.
    pub fn record_faults(&self) -> Vec<&RecordFault> {
        let Records {
            ledger,
            pauses,
            heals,
            rewind,
            safeguards,
            change_zxids: _,
            deletions: _,
            daemon: _,
        } = &self.records;
        let mut faults = Vec::from_iter(ledger.fault());
        faults.extend(self.follow_ups.faults());
        faults.extend(pauses.fault());
        faults.extend(heals.fault());
        faults.extend(rewind.fault());
        faults.extend(safeguards.fault());
        faults.extend(self.cluster.rollout_faults());
        faults.dedup();
        faults
    }

    /// Returns why the health is unknown, if any record is unreadable; safe to print.
    pub(crate) fn fault_summary(&self) -> Option<String> {
        if let Some(fault) = self.cluster.state.fault().or(self.records.ledger.fault()) {
            return Some(fault.to_string());
        }
        self.cluster
            .host_fault_summary()
            .or_else(|| self.record_faults().first().map(ToString::to_string))
    }

    /// Brings the verdict up to date with the hosts, for a command that cannot rely on a running health watch.
    pub fn judge_hosts(&mut self, hosts: &HostRules, watch: Option<WatchRules>, now: Timestamp) {
        if let Some(Observed::Known(ledger)) = &mut self.verdicts {
            Arc::make_mut(ledger).observe(&self.cluster, hosts, &watch.unwrap_or_default(), now);
        }
    }

    /// Returns the cluster's part of the fleet's facts. It is unreadable without the state or the verdicts.
    pub fn health(&self, now: Timestamp) -> Observed<ClusterHealth> {
        let ledger = match &self.verdicts {
            Some(Observed::Known(ledger)) => Arc::clone(ledger),
            Some(Observed::Unreadable { fault, .. }) => return fault.clone().into(),
            // Without verdicts, the ledger only names the commit.
            None => Arc::new(Ledger {
                current: self.cluster.current(),
                ..Ledger::default()
            }),
        };

        let mut health = ClusterHealth::of(&self.cluster, ledger, &self.convergence);
        let reindexes = self.follow_ups.owed_reindexes();
        health.reindexes = reindexes.map(|it| it.collection.clone()).collect();
        let pauses = self.records.pauses.partial();
        if pauses.is_some_and(|pauses| pauses.syncing_until(now).is_some()) {
            health.add_blocker(ClusterBlocker::Paused, "automatic syncs are paused".into());
        }
        if let Some(why) = self.fault_summary() {
            health.add_blocker(ClusterBlocker::Unknown, why.into());
        }

        // A stop and the failed verdicts count even without the state.
        match self.cluster.state.fault() {
            Some(fault) => Observed::Unreadable {
                fault: fault.clone(),
                partial: Some(health),
            },
            None => Observed::Known(health),
        }
    }
}

impl Records {
    /// Returns whether there is a pause or a rejected commit, or an unreadable record that could have one.
    pub fn may_restrict(&self, now: Timestamp) -> bool {
        let (Ok(pauses), Ok(ledger)) = (self.pauses.known(), self.ledger.known()) else {
            return true;
        };
        pauses.lasting(now).next().is_some() || ledger.as_deref().is_some_and(Ledger::has_rejections)
    }

    /// Returns the records of a cluster that has none of these znodes.
    pub fn absent() -> Records {
        Records {
            ledger: Observed::Known(None),
            pauses: Observed::Known(Pauses::default()),
            heals: Observed::Known(StoredHeals::default()),
            rewind: Observed::Known(None),
            safeguards: Observed::Known(None),
            change_zxids: [None; 2],
            deletions: 0,
            daemon: DaemonPresence::None,
        }
    }

    /// Returns the recorded safeguards that a configuration lacks; none if the record is unreadable.
    pub fn lacking(&self, configured: &Safeguards) -> Vec<RecordedSafeguard> {
        match self.safeguards.known() {
            Ok(Some(record)) => record.lacking(configured),
            Ok(None) | Err(_) => Vec::new(),
        }
    }

    /// Returns whether the record shows that no machine gives verdicts any more.
    pub fn is_unwatched(&self) -> bool {
        let (Ok(Some(record)), Ok(Some(ledger))) = (self.safeguards.known(), self.ledger.known()) else {
            return false;
        };
        ledger.stage.is_none() && !record.safeguards.iter().any(|it| it.safeguard.gives_verdicts())
    }

    /// Returns the drift that a sync keeps because its healing is paused or contested, or may be.
    pub fn held_drift(&self, now: Timestamp) -> HeldDrift {
        match (self.pauses.known(), self.heals.known()) {
            (Ok(pauses), Ok(heals)) => {
                HeldDrift::at([pauses.unhealed_subtrees(now), Heals::contested(heals, now)].concat())
            }
            (Err(fault), _) | (_, Err(fault)) => HeldDrift::unknown(fault.to_string()),
        }
    }
}
