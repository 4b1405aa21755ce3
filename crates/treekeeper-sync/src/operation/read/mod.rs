//! Step 1: the reading of the cluster's own znodes, and ALL STOP.

pub mod unusable;

use std::sync::Arc;

use treekeeper_model::cluster::{ClusterReading, ClusterState, INITIAL_VERSION, ROOTS_PATH};
use treekeeper_model::{ClusterVersion, DataVersion, Properties, Revision, Text, Value, encode, utc};

use self::unusable::unusable;
use super::run::{End, LastSync, Run};
use super::{AbsentNodes, Before, Depth, Event, Mode, Operation, Receipt, Scope, Timestamp};
use crate::gate::{Admission, Asked, Blocker, CommitFacts, Policy, Question};

/// The cluster as an operation has read it last.
#[derive(Clone)]
pub struct Reading<'a> {
    pub operation: &'a Operation,
    pub cluster: ClusterReading,
    /// The operation's policy, with the grants that an interrupted sync of its commit has stored.
    pub policy: Policy,
    /// The data version of `/hosts`, if it was None before the operation began.
    stop_seen: Option<DataVersion>,
    admission: Arc<Admission>,
}

/// Reads the cluster for the first time.
pub async fn read_cluster<'a>(run: &mut Run<'_>, operation: &'a Operation) -> Result<Reading<'a>, End> {
    let cluster = run.shell.read_cluster(Depth::Versions).await?;
    if let Some(failure) = unusable(&cluster) {
        return Err(End::Failed(failure));
    }

    run.receipt.before = Before {
        from: cluster.version().ok(),
        last_synced: cluster.current(),
        altered_by_hand: altered_by_hand(&cluster),
    };
    let mut roots = cluster
        .known_state()
        .into_iter()
        .flat_map(|state| state.roots.iter());
    run.receipt.files.has_configset = roots.any(|root| root.split('/').any(|name| name == "configs"));
    if let odd @ 1.. = cluster.known_state().map_or(0, |state| state.odd_roots) {
        run.receipt
            .notes
            .push(format!("skipped {odd} invalid znode names in {ROOTS_PATH}"));
    }

    // An automatic rollback may lift only the stop that the failure of the deployed commit caused.
    let undoes_its_cause = || {
        cluster
            .deployed()
            .is_some_and(|it| cluster.is_stopped_by_failure_of(&it))
    };
    let may_lift = operation.options.admission.undoes.is_none() || undoes_its_cause();
    let mut stop_seen = None;
    if cluster.version() == Ok(ClusterVersion::Stop) && may_lift {
        stop_seen = cluster.hosts_node.as_ref().map(|node| node.data_version);
    }

    let reading = Reading {
        operation,
        cluster,
        policy: operation.options.policy.clone(),
        stop_seen,
        admission: Arc::new(operation.options.admission.clone()),
    };
    reading.record(run);
    run.first_read = LastSync::of(&reading.cluster);
    reading.check_stop(run)?;
    Ok(reading)
}

impl Reading<'_> {
    /// Takes a later reading, and ends the operation if the cluster is unusable or stopped.
    pub fn update(&mut self, run: &mut Run<'_>, cluster: ClusterReading) -> Result<(), End> {
        if let Some(failure) = unusable(&cluster) {
            return Err(End::Failed(failure));
        }
        self.cluster = cluster;
        self.record(run);
        self.check_stop(run)
    }

    /// Takes the last reading, after which nothing is written.
    pub(crate) fn finish_with(&mut self, receipt: &mut Receipt, cluster: ClusterReading) {
        receipt.generation = cluster.known_state().map(|state| state.generation);
        self.cluster = cluster;
    }

    /// Records the reading in the receipt, and in the cache, whose ACLs it may invalidate.
    fn record(&self, run: &mut Run<'_>) {
        run.receipt.generation = self.cluster.known_state().map(|state| state.generation);
        if let Some(cache) = run.cache {
            cache
                .acls
                .follow(&self.cluster.state, &self.operation.context.sync_id);
        }
    }

    /// Asks the gates that need no tree; without a commit, only those of the whole cluster.
    pub(crate) fn ask(&self, commit: Option<CommitFacts>, now: Timestamp) -> Arc<Asked> {
        let question = Question {
            policy: self.policy.clone(),
            admission: Arc::clone(&self.admission),
            stop_seen: self.stop_seen,
            commit,
        };
        Arc::new(Asked::of(&self.cluster, question, now))
    }

    /// Ends the operation if ALL STOP holds or the cluster was restored. A plan only reports both, and `--force` a stop.
    fn check_stop(&self, run: &mut Run<'_>) -> Result<(), End> {
        run.receipt.gates.asked = self.ask(None, run.shell.now());
        if self.operation.options.mode == Mode::Plan {
            run.receipt.blockers.clone_from(&run.receipt.gates.asked.answer);
            return Ok(());
        }

        // A stop that `--force` overrides is logged only once; one that ends the operation always is.
        let blocker = run.receipt.gates.asked.answer.first().cloned();
        let is_refused = matches!(blocker, Some(Blocker::Stopped { .. }));
        if self.cluster.version() == Ok(ClusterVersion::Stop) && (is_refused || !run.logged.stop) {
            run.logged.stop = true;
            run.shell.log(Event::AllStop);
        }

        blocker.map_or(Ok(()), |blocker| Err(blocker.into()))
    }

    /// Restores the grants that an operator gave for this commit before a sync of it was interrupted.
    ///
    /// Checked again for each commit that the sync turns to: grants are for one commit only.
    pub(crate) fn grant_again(&mut self, revision: &Revision) {
        let reading = &self.cluster.state;
        let interrupted = reading
            .state()
            .filter(|state| reading.is_applying() && state.grants.commit.as_ref() == Some(revision));
        let kept = interrupted.map(|state| state.grants.clone()).unwrap_or_default();
        self.policy.overrides = self.operation.options.policy.overrides.union(&kept.into());
    }

    /// Returns whether the cluster's own znodes have changed since the plan to apply was saved.
    pub(crate) fn outdates_saved_plan(&self) -> bool {
        self.operation
            .saved
            .as_ref()
            .is_some_and(|saved| !saved.stale_cluster(&self.cluster).is_empty())
    }

    /// Returns how much the gates need to read; the roster is read only if it matters.
    pub(crate) fn hosts_depth(&self) -> Depth {
        if self.operation.context.hosts.need_host_records() {
            Depth::HostRecords
        } else {
            Depth::Hosts
        }
    }

    /// Returns the znodes to prefetch. Only operations without the lock prefetch, since an applied plan must be based
    /// on reads under the lock. The scope is empty if the tree is cached or only a subtree is compared.
    pub(crate) fn prefetch_scope(&self, run: &Run<'_>) -> Scope {
        let may_prefetch =
            !self.operation.takes_lock() && run.cache.is_none() && self.operation.options.within.is_none();
        let state = self.cluster.known_state();
        let state = state.filter(|state| may_prefetch && !state.ignores);
        let roots = state.iter().flat_map(|state| state.roots.union(&state.orphans));
        Scope::of_roots(roots.map(String::as_str))
    }

    /// Returns the hosts' node and the data of the state node, each if it is absent.
    pub(crate) fn absent_nodes(&self, now: Timestamp) -> AbsentNodes {
        let hosts = self.cluster.hosts_node.is_none().then(|| {
            let version = Value::String(Text::from(INITIAL_VERSION));
            let data = encode(&Properties::from_entries(vec![(Text::from("version"), version)]));
            (self.cluster.hosts_path.path().clone(), data.unwrap_or_default())
        });
        let is_whole = self.cluster.state.is_whole() && self.cluster.history.is_some();
        let state = (!is_whole).then(|| {
            let at = utc(now);
            let mut state = ClusterState::initial(self.policy.lock, &self.operation.context.actor, &at);
            // Distinguishes this state from one that another client creates after it was removed.
            state.sync_id = self.operation.context.sync_id.clone();
            state.hosts = self.cluster.hosts_path.clone();
            state.to_bytes()
        });
        AbsentNodes { hosts, state }
    }

    /// Returns whether `/hosts` and the state still show that this operation's batches are in progress.
    pub(crate) fn marker_stands(&self) -> bool {
        let cluster = &self.cluster;
        let ours = cluster
            .known_state()
            .is_some_and(|state| state.sync_id == self.operation.context.sync_id);
        ours && cluster.state.is_applying() && cluster.version() == Ok(ClusterVersion::Paused)
    }
}

/// Returns whether the version in `/hosts` differs from the version that the last sync left there.
fn altered_by_hand(cluster: &ClusterReading) -> bool {
    let Some(state) = cluster.known_state() else {
        return false;
    };
    let Some(deployed) = &state.commit else {
        return false;
    };
    match cluster.version() {
        Ok(ClusterVersion::Stop | ClusterVersion::Paused) | Err(_) => false,
        Ok(version) => !version.is(deployed) && state.phase == treekeeper_model::cluster::Phase::Clean,
    }
}
