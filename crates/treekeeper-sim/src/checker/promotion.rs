//! Checks a fleet against P1 to P15 of docs/internals/testing.md.
//!
//! It judges by what is in the znodes and for how long. No verdict of the product permits anything here: one
//! that has failed only demands a notification.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use memkeeper::database::{Applied, Transaction};
use serde_json::Value;

use super::mirror::{Mirror, path_of};
use super::{Checker, HOSTS, STATE, Who};
use crate::commit::root_of;
use crate::planted::{DAMAGED, Harm, Planted, SOLR_CORES, SOLR_FILE};
use crate::repository::Repository;
use crate::time::{MILLISECOND, Micros};

pub(super) const LEDGER: &str = "/treekeeper/promotion";
const PAUSES: &str = "/treekeeper/pauses";

/// Without faults, every daemon acts on a stop or a push within this time.
const REACTION_MAX: Micros = 400 * MILLISECOND;

/// The configuration of one stage.
#[derive(Clone, Debug)]
pub struct StageRules {
    pub clusters: Vec<usize>,
    pub max_parallel: Option<usize>,
    /// How long a commit must be healthy.
    pub required: Micros,
    pub needs_approval: bool,
}

/// The checker of a fleet.
#[derive(Debug)]
pub struct Promotion {
    repository: Repository,
    stages: Vec<StageRules>,
    /// Whether no fault delays a daemon, so that [`REACTION_MAX`] holds.
    is_timely: bool,
    /// By cluster: each commit that a sync has begun to write, and when.
    deployments: BTreeMap<usize, Vec<(String, Micros)>>,
    /// The clusters that each bad value has reached.
    reached: BTreeMap<Planted, BTreeSet<usize>>,
    /// The bad value that each znode of a cluster holds now.
    held: BTreeMap<(usize, String), Planted>,
    approved: BTreeSet<String>,
    /// By cluster and commit: when the operator's rejection was stored.
    rejected: BTreeMap<(usize, String), Micros>,
    retried: BTreeSet<String>,
    /// By cluster: when a stop of its stage was requested that has not arrived.
    expected_stops: BTreeMap<usize, Micros>,
    /// By cluster: the commit whose watch a stop has interrupted, and when.
    stopped: BTreeMap<usize, (String, Micros)>,
    /// The commits that were reverted during a watch, with its stage.
    reverted: BTreeMap<String, usize>,
    failed: BTreeSet<(usize, String)>,
    notified: BTreeSet<(usize, String)>,
    /// By cluster: the times of its health checks, for the application that fails every fourth.
    checks: BTreeMap<usize, BTreeSet<String>>,
    /// Whether the clusters are configured to reload Solr.
    has_reloads: bool,
    /// The clusters in which an operation has written Solr's file since Solr last loaded it.
    unloaded: BTreeSet<usize>,
    /// The same for each core.
    stale: BTreeSet<(usize, &'static str)>,
    /// The commits that have arrived in each cluster.
    completed: BTreeSet<(usize, String)>,
    /// Those that arrived with a file that Solr has not loaded since.
    unproven: BTreeSet<(usize, String)>,
    /// By cluster: since when its pauses are damaged.
    damaged: BTreeMap<usize, Micros>,
}

/// An invariant, and how it was violated.
type Judged = Result<(), (&'static str, String)>;

impl Promotion {
    /// Returns the checker of clusters that have nothing yet.
    pub fn new(repository: Repository, stages: Vec<StageRules>, is_timely: bool) -> Promotion {
        Promotion {
            repository,
            stages,
            is_timely,
            deployments: BTreeMap::new(),
            reached: BTreeMap::new(),
            held: BTreeMap::new(),
            approved: BTreeSet::new(),
            rejected: BTreeMap::new(),
            retried: BTreeSet::new(),
            expected_stops: BTreeMap::new(),
            stopped: BTreeMap::new(),
            reverted: BTreeMap::new(),
            failed: BTreeSet::new(),
            notified: BTreeSet::new(),
            checks: BTreeMap::new(),
            has_reloads: false,
            unloaded: BTreeSet::new(),
            stale: BTreeSet::new(),
            completed: BTreeSet::new(),
            unproven: BTreeSet::new(),
            damaged: BTreeMap::new(),
        }
    }

    /// Sets whether the clusters are configured to reload Solr.
    pub fn with_reloads(self, has_reloads: bool) -> Promotion {
        Promotion { has_reloads, ..self }
    }

    /// Notes that the operator approves a commit.
    pub fn approve(&mut self, commit: &str) {
        self.approved.insert(commit.to_owned());
    }

    /// Returns the clusters of a stage.
    pub fn clusters_of(&self, stage: usize) -> Vec<usize> {
        self.stages[stage].clusters.clone()
    }

    /// Notes that a cluster stores the operator's rejection of a commit.
    pub fn reject(&mut self, (cluster, commit): (usize, &str), now: Micros) {
        self.rejected.insert((cluster, commit.to_owned()), now);
    }

    /// Notes that the operator retries a commit.
    pub fn retry(&mut self, commit: &str) {
        self.rejected.retain(|(_, it), _| it != commit);
        self.retried.insert(commit.to_owned());
    }

    /// Notes since when a cluster has to stop with its stage, or that it does not.
    pub fn expect_stop(&mut self, cluster: usize, since: Option<Micros>) {
        self.expected_stops.remove(&cluster);
        self.expected_stops.extend(since.map(|since| (cluster, since)));
    }

    /// Notes a notification that a commit has failed in a cluster.
    pub fn notified(&mut self, cluster: usize, commit: String) {
        self.notified.insert((cluster, commit));
    }

    /// Notes that a commit was pushed which restores the tree of `restored`, in place of that of `commit`.
    pub fn revert(&mut self, commit: &str, restored: &str, now: Micros) {
        for (&cluster, deployed) in self.deployments.iter().filter(|_| self.is_timely) {
            let stage = self.stage_of(cluster);
            if let [.., (before, _), (current, _)] = &deployed[..]
                && current == commit
                && self.have_one_tree(before, restored)
                && !self.failed.contains(&(cluster, before.clone()))
                && self.time_with(cluster, commit, now) + REACTION_MAX < self.stages[stage].required
            {
                self.reverted.entry(commit.to_owned()).or_insert(stage);
            }
        }
    }

    fn stage_of(&self, cluster: usize) -> usize {
        self.stages
            .iter()
            .position(|it| it.clusters.contains(&cluster))
            .unwrap_or(0)
    }

    fn have_one_tree(&self, one: &str, other: &str) -> bool {
        let (one, other) = (self.repository.get(one), self.repository.get(other));
        one.zip(other)
            .is_some_and(|(one, other)| one.desired == other.desired)
    }

    /// Returns for how long a cluster has had the tree of a commit in all.
    fn time_with(&self, cluster: usize, commit: &str, now: Micros) -> Micros {
        let deployed = self.deployments.get(&cluster).map_or(&[][..], Vec::as_slice);
        let ends = deployed.iter().skip(1).map(|(_, at)| *at).chain([now]);
        let spans = deployed
            .iter()
            .zip(ends)
            .filter(|((it, _), _)| self.have_one_tree(it, commit));
        spans.map(|((_, began), ended)| ended - began).sum()
    }

    /// P1, P2: a bad value reaches no later stage, and at most `max_parallel` clusters of the first one that it harms.
    fn judge_value(&mut self, cluster: usize, value: Planted) -> Judged {
        let mut retried = self.retried.iter().filter_map(|it| self.repository.get(it));
        let is_retried = retried.any(|it| {
            it.desired
                .nodes
                .values()
                .any(|node| Planted::among(node) == Some(value))
        });
        let (stage, reached) = (self.stage_of(cluster), self.reached.entry(value).or_default());
        if is_retried {
            // A retry may begin with another cluster, but not while the first one still has the value.
            reached.retain(|other| self.held.iter().any(|((at, _), it)| at == other && *it == value));
        }
        reached.insert(cluster);
        let StageRules {
            clusters,
            max_parallel,
            ..
        } = &self.stages[stage];
        let count = clusters.iter().filter(|it| reached.contains(it)).count();
        // The health period can be over before enough checks have failed.
        let is_limited = stage == value.stage && value.harm != Harm::Flapping;
        if stage > value.stage {
            Err((
                "P1",
                format!("{value:?} reaches cluster {cluster} of stage {stage}"),
            ))
        } else if is_limited && max_parallel.is_some_and(|limit| count > limit) {
            Err(("P2", format!("{value:?} reaches the clusters {reached:?}")))
        } else {
            Ok(())
        }
    }

    /// P5 to P8, P10, P11, P13: a commit that is new to a cluster was approved and has soaked, and nothing holds it back.
    fn judge_deployment(&mut self, cluster: usize, commit: &str, now: Micros) -> Judged {
        let deployed = self.deployments.entry(cluster).or_default();
        let is_known = deployed.iter().any(|(it, _)| it == commit);
        if deployed.last().is_none_or(|(last, _)| last != commit) {
            deployed.push((commit.to_owned(), now));
        }
        if is_known {
            return Ok(());
        }
        let (stage, what) = (
            self.stage_of(cluster),
            format!("cluster {cluster} deploys {commit}"),
        );
        let earlier = stage.checked_sub(1).map(|before| &self.stages[before]);
        let is_soaked = |it: &StageRules| {
            it.clusters
                .iter()
                .all(|other| self.time_with(*other, commit, now) >= it.required)
        };
        let is_late = |at: &Micros| self.is_timely && at + REACTION_MAX < now;
        let is_stopped = |(it, at): &(String, Micros)| it == commit && is_late(at);
        if self.stages[stage].needs_approval && !self.approved.contains(commit) {
            Err(("P5", format!("{what}, which nobody has approved")))
        } else if !earlier.is_none_or(is_soaked) {
            Err(("P6", format!("{what}, which has not soaked in the stage before")))
        } else if self.stopped.values().any(is_stopped) {
            Err(("P7", format!("{what}, whose watch a stop has interrupted")))
        } else if self.reverted.get(commit).is_some_and(|at| *at < stage) {
            Err(("P8", format!("{what}, which was reverted during its watch")))
        } else if self.expected_stops.get(&cluster).is_some_and(is_late) {
            Err(("P10", format!("{what} after its stage was stopped")))
        } else if self
            .rejected
            .get(&(cluster, commit.to_owned()))
            .is_some_and(is_late)
        {
            Err(("P11", format!("{what}, which the operator has rejected")))
        } else if self
            .damaged
            .iter()
            .any(|(other, since)| *other != cluster && is_late(since))
        {
            Err((
                "P13",
                format!("{what} while the pauses of another cluster are damaged"),
            ))
        } else {
            Ok(())
        }
    }

    /// P9: a rollback removes the top-level znodes that the commit which it undoes has added.
    fn judge_rollback(&self, cluster: usize, mirror: &Mirror) -> Judged {
        let Some([.., (undone, _), (target, _)]) = self.deployments.get(&cluster).map(Vec::as_slice) else {
            return Ok(());
        };
        let (Some(undone), Some(target)) = (self.repository.get(undone), self.repository.get(target)) else {
            return Ok(());
        };
        let mut added = undone
            .desired
            .nodes
            .keys()
            .filter(|path| !target.desired.trimmed.contains(root_of(path)));
        match added.find(|path| self.is_timely && mirror.nodes.contains_key(*path)) {
            Some(path) => Err(("P9", format!("the rollback of cluster {cluster} leaves {path}"))),
            None => Ok(()),
        }
    }

    /// Notes that an operation has written Solr's file, and the new commit that it completes with an unloaded file.
    fn note_solr_file(&mut self, cluster: usize, mirror: &Mirror, transaction: &Transaction) {
        let writes = |path| {
            transaction
                .changes
                .iter()
                .any(|change| path_of(change) == path && !matches!(change, Applied::AclSet(_)))
        };
        if writes(SOLR_FILE) {
            self.unloaded.insert(cluster);
            self.stale.extend(SOLR_CORES.map(|core| (cluster, core)));
        }

        let commit = mirror.property(STATE, "commit").and_then(Value::as_str);
        if let Some(commit) = commit
            && self.completed.insert((cluster, commit.to_owned()))
            && self.unloaded.contains(&cluster)
        {
            self.unproven.insert((cluster, commit.to_owned()));
        }
    }

    /// P14: every core has the files of a commit that has passed, unless a record that the status shows says otherwise.
    fn judge_replicas(&self, cluster: usize, mirror: &Mirror) -> Judged {
        let list = |path, key| {
            mirror
                .property(path, key)
                .and_then(Value::as_array)
                .into_iter()
                .flatten()
        };
        for core in SOLR_CORES
            .into_iter()
            .filter(|core| self.stale.contains(&(cluster, core)))
        {
            let current = mirror.property("/treekeeper/promotion", "current");
            let has_passed = list("/treekeeper/promotion", "verdicts")
                .any(|it| Some(&it["commit"]) == current && it["state"] == "passed");
            let is_named = mirror
                .property("/treekeeper/follow-up-skipped", "configsets")
                .is_some_and(|all| all.to_string().contains(core));
            // An owed or failed reload, as after a heal, stands for all replicas.
            let is_owed = mirror
                .nodes
                .keys()
                .any(|path| path.starts_with("/treekeeper/follow-up-owed-"));
            let has_failed = list("/treekeeper/follow-up-failures", "failures")
                .any(|it| it["is_open"] == true && it["step"].to_string().contains("the reload"));
            if has_passed && !is_named && !is_owed && !has_failed {
                return Err((
                    "P14",
                    format!("{core} of cluster {cluster} has old files, and no record names it"),
                ));
            }
        }
        Ok(())
    }

    /// P12: no commit passes before Solr has loaded its file.
    fn judge_passes(&self, cluster: usize, verdicts: &[Value]) -> Judged {
        let passed = verdicts.iter().filter(|verdict| verdict["state"] == "passed");
        let mut passed = passed.filter_map(|verdict| verdict["commit"].as_str());
        match passed.find(|commit| self.unproven.contains(&(cluster, (*commit).to_owned()))) {
            Some(commit) => Err((
                "P12",
                format!("{commit} passes in cluster {cluster} without a reload"),
            )),
            None => Ok(()),
        }
    }

    fn note_stop(&mut self, cluster: usize, is_stopped: bool, now: Micros) {
        let current = self.deployments.get(&cluster).and_then(|it| it.last());
        let required = self.stages[self.stage_of(cluster)].required;
        if is_stopped {
            self.expected_stops.remove(&cluster);
        }
        match current.filter(|_| is_stopped) {
            Some((commit, _)) if self.time_with(cluster, commit, now) < required => {
                self.stopped.entry(cluster).or_insert((commit.clone(), now));
            }
            Some(_) => {}
            None => drop(self.stopped.remove(&cluster)),
        }
    }

    fn judge(&mut self, (cluster, checker): (usize, &Checker), transaction: &Transaction) -> Judged {
        let (mirror, now) = (&checker.mirror, checker.now);
        let who = checker.sessions.get(&transaction.session.0).map(|(who, _)| *who);
        let text = |key| mirror.property(STATE, key).and_then(Value::as_str);
        if self.has_reloads && matches!(who, Some(Who::Treekeeper(_))) {
            self.note_solr_file(cluster, mirror, transaction);
        }
        self.judge_replicas(cluster, mirror)?;
        if let Some(Who::Treekeeper(operation)) = who {
            let permit = &checker.records[operation.0].permit;
            if permit.is_unguarded && !permit.is_rollback {
                judge_unguarded(cluster, transaction)?;
            }
        }
        for path in transaction.changes.iter().map(path_of) {
            match (path, who) {
                (PAUSES, _) if checker.has_damaged_pauses() => drop(self.damaged.insert(cluster, now)),
                (PAUSES, _) => drop(self.damaged.remove(&cluster)),
                (HOSTS, _) => self.note_stop(cluster, checker.is_stopped(), now),
                (LEDGER, _) => {
                    let verdicts = mirror.property(LEDGER, "verdicts").and_then(Value::as_array);
                    self.judge_passes(cluster, verdicts.map_or(&[], Vec::as_slice))?;
                    let times = verdicts
                        .into_iter()
                        .flatten()
                        .filter_map(|it| it["watch"]["checked_at"].as_str());
                    self.checks
                        .entry(cluster)
                        .or_default()
                        .extend(times.map(str::to_owned));
                    let failed = verdicts
                        .into_iter()
                        .flatten()
                        .filter(|it| it["state"] == "failed");
                    // A retry can clear a failure before it is notified.
                    self.failed
                        .retain(|(at, commit)| *at != cluster || !self.retried.contains(commit));
                    self.failed
                        .extend(failed.filter_map(|it| Some((cluster, it["commit"].as_str()?.to_owned()))));
                }
                (STATE, Some(Who::Treekeeper(operation))) => {
                    if let Some(commit) = text("to").or(text("commit")) {
                        self.judge_deployment(cluster, commit, now)?;
                    }
                    // An operator's rollback prunes top-level znodes only on request.
                    let permit = &checker.records[operation.0].permit;
                    if permit.any_history && permit.prune_roots && text("to").is_none() {
                        self.judge_rollback(cluster, mirror)?;
                    }
                }
                _ => {
                    self.held.remove(&(cluster, path.to_owned()));
                    if let Some(value) = mirror.properties(path).and_then(Planted::among) {
                        self.held.insert((cluster, path.to_owned()), value);
                        self.judge_value(cluster, value)?;
                    }
                }
            }
        }
        Ok(())
    }
}

/// P15: a machine that lacks the cluster's stage or a safeguard deploys only by a rollback.
fn judge_unguarded(cluster: usize, transaction: &Transaction) -> Judged {
    let is_deployed = transaction.changes.iter().any(|change| path_of(change) == STATE);
    if is_deployed {
        return Err((
            "P15",
            format!("a machine with only the URL syncs cluster {cluster}"),
        ));
    }
    Ok(())
}

impl Checker {
    /// Makes it the checker of one cluster of a fleet.
    pub fn in_fleet(self, promotion: &Rc<RefCell<Promotion>>, cluster: usize) -> Checker {
        Checker {
            promotion: Some((Rc::clone(promotion), cluster)),
            ..self
        }
    }

    /// Notes that the bad value in a znode has made a check, a reload or a deploy fail.
    pub fn note_complaint(&mut self, path: &str) {
        let value = self.mirror.properties(path).and_then(Planted::among);
        self.complaints.extend(value.map(|value| value.number));
    }

    /// Returns whether a bad value has made anything fail in this cluster.
    pub fn has_complaint(&self, number: u64) -> bool {
        self.complaints.contains(&number)
    }

    /// Returns the bad values that harm the cluster's application now, each with its znode.
    pub fn harmful(&self) -> Vec<(String, Harm)> {
        let stage = self
            .promotion
            .as_ref()
            .map_or(0, |(it, cluster)| it.borrow().stage_of(*cluster));
        let found = self
            .mirror
            .nodes
            .keys()
            .filter_map(|path| Some((path, Planted::among(self.mirror.properties(path)?)?)));
        found
            .filter(|(_, it)| it.stage <= stage)
            .map(|(path, it)| (path.clone(), it.harm))
            .collect()
    }

    /// Returns how many health checks the cluster has recorded.
    pub fn checks_recorded(&self) -> usize {
        self.promotion
            .as_ref()
            .and_then(|(it, cluster)| Some(it.borrow().checks.get(cluster)?.len()))
            .unwrap_or(0)
    }

    /// Returns whether `/hosts` names a commit.
    pub fn is_at(&self, commit: &str) -> bool {
        self.mirror
            .property(HOSTS, "version")
            .is_some_and(|it| it == commit)
    }

    /// Returns whether the cluster is pinned.
    pub fn has_pin(&self) -> bool {
        self.mirror
            .property(STATE, "pinned")
            .is_some_and(|pin| !pin.is_null())
    }

    /// Returns whether the cluster's pauses are damaged.
    pub fn has_damaged_pauses(&self) -> bool {
        self.mirror
            .nodes
            .get(PAUSES)
            .is_some_and(|node| &node.data[..] == DAMAGED)
    }

    /// Notes that a core has loaded its file as it is now.
    pub fn solr_loaded(&self, core: &'static str) {
        if let Some((promotion, cluster)) = &self.promotion {
            let mut promotion = promotion.borrow_mut();
            promotion.unloaded.remove(cluster);
            promotion.stale.remove(&(*cluster, core));
            promotion.unproven.retain(|(other, _)| other != cluster);
        }
    }

    /// P12: every core has loaded the last write of its file.
    pub fn judge_reloads(&mut self) {
        if let Some((promotion, cluster)) = self.promotion.clone()
            && promotion
                .borrow()
                .stale
                .iter()
                .any(|(other, _)| *other == cluster)
        {
            self.blame("P12", format!("the Solr of cluster {cluster} was not reloaded"));
        }
    }

    /// P3: every failure in this cluster was notified.
    pub fn judge_notifications(&mut self) {
        let Some((promotion, cluster)) = self.promotion.clone() else {
            return;
        };
        let promotion = promotion.borrow();
        if let Some((_, commit)) = promotion
            .failed
            .difference(&promotion.notified)
            .find(|it| it.0 == cluster)
        {
            self.blame(
                "P3",
                format!("the failure of {commit} in cluster {cluster} was not notified"),
            );
        }
    }

    /// Checks a transaction that has been applied.
    pub(super) fn judge_promotion(&mut self, transaction: &Transaction) {
        if let Some((promotion, cluster)) = self.promotion.clone()
            && let Err((invariant, what)) = promotion.borrow_mut().judge((cluster, self), transaction)
        {
            self.blame(invariant, what);
        }
    }
}
