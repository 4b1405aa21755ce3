//! The promoter, which collects the state of every cluster and wakes a cluster when its next commit changes.
//!
//! The promoter has no rules and no storage of its own: `core::promotion` decides, based on the clusters' ledgers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use treekeeper_model::{Observed, Problem, Revision};
use treekeeper_promotion::{
    Backlog, Branch, ClusterDecision, ClusterHealth, Comparison, Divergence, Facts, Member, Stage,
    StageEvents, StageView, Unavailable,
};
use treekeeper_reconciler::Moment;
use treekeeper_status::observation::Records;
use treekeeper_sync::gate::Recurrence;
use treekeeper_sync::operation::Timestamp;

use super::changes::{Changes, Topic};
use super::connection::ClusterClient;
use super::runtime::Runtime;
use super::signal::{Receiver, Signal};
use super::store::records;

/// How long stages wait for the first read of a new cluster, whose verdicts may affect them.
const FIRST_READING_MAX: Duration = Duration::from_secs(3);

/// The most tree digests cached for one cluster. Beyond that, the cache is cleared and refilled on demand.
const TREES_MAX: usize = 500;

/// The pause between two decisions, in a fleet of more clusters than this.
const PAUSE_PER_CLUSTER: Duration = Duration::from_micros(500);
const UNPACED_MAX: usize = 20;
/// The longest sleep, in case the wall clock jumps.
const SLEEP_MAX: Duration = Duration::from_secs(30);

/// The facts of a fleet, shared by its clusters.
pub struct Promoter {
    state: Signal<State>,
    /// The decision for each cluster; `None` while a new cluster is being read. Each has its own signal, so that a
    /// change wakes only the clusters that it concerns.
    decisions: Mutex<BTreeMap<String, Signal<Option<ClusterDecision>>>>,
    /// The backlogs, by stage name.
    backlogs: Signal<BTreeMap<String, Backlog>>,
    changes: Signal<Changes>,
}

#[derive(Default)]
struct State {
    facts: Facts,
    /// How often the fleet was configured.
    configurations: u64,
    /// The new clusters whose first reading the stages wait for.
    unread: BTreeSet<String>,
    /// When the newest read of each cluster's stops began.
    stops_read: BTreeMap<String, Moment>,
}

impl Promoter {
    /// Returns the promoter of a fleet without clusters.
    pub fn new(now: Timestamp) -> Promoter {
        Promoter {
            state: Signal::default(),
            decisions: Mutex::default(),
            backlogs: Signal::default(),
            changes: Signal::new(Changes::new(now)),
        }
    }

    /// Replaces the stages and clusters, keeping the state of the clusters that remain.
    pub fn configure(&self, stages: Arc<[Stage]>, mut members: Vec<Member>) {
        self.state.modify(|state| {
            state.configurations += 1;
            state.unread.clear();
            for member in &mut members {
                match state.facts.member(&member.name) {
                    Some(known) => {
                        *member = Member {
                            stage: member.stage,
                            audience: member.audience,
                            // The new settings may change how the cluster evaluates a commit.
                            trees: Arc::default(),
                            ..known.clone()
                        }
                    }
                    None => drop(state.unread.insert(member.name.clone())),
                }
            }
            state.facts.stages = stages;
            state.facts.members = members;
        });
    }

    /// Returns a copy of the current facts.
    pub fn facts(&self) -> Facts {
        self.state.get().facts.clone()
    }

    /// Returns a copy of the facts after the first read of each new cluster has finished or timed out.
    pub async fn complete_facts(&self, runtime: &impl Runtime) -> Facts {
        let mut state = self.state.subscribe();
        let read = async {
            while !state.take().unread.is_empty() {
                state.changed().await;
            }
        };
        if self.is_starting() {
            runtime.within(FIRST_READING_MAX, read).await;
        }
        self.facts()
    }

    /// Returns the backlog of each stage, by its name.
    pub fn backlogs(&self) -> BTreeMap<String, Backlog> {
        self.backlogs.get().clone()
    }

    /// Calls `query` with the facts and one cluster, without copying the facts.
    pub(super) fn about<T>(&self, name: &str, query: impl FnOnce(&Facts, &Member) -> T) -> Option<T> {
        let facts = &self.state.get().facts;
        Some(query(facts, facts.member(name)?))
    }

    /// Records tree digests for a cluster.
    pub(super) fn note_trees(&self, name: &str, trees: BTreeMap<Revision, Option<String>>) {
        self.state.modify(|state| {
            if let Some(member) = state.facts.members.iter_mut().find(|member| member.name == name) {
                if member.trees.len() > TREES_MAX {
                    member.trees = Arc::default();
                }
                Arc::make_mut(&mut member.trees).extend(trees);
            }
        });
    }

    /// Records how much of a cluster's failed change a commit would bring back.
    pub(super) fn note_recurrence(&self, name: &str, comparison: Comparison, recurrence: Option<Recurrence>) {
        self.state.modify(|state| {
            if let Some(member) = state.facts.members.iter_mut().find(|member| member.name == name) {
                if member.recurrences.len() > TREES_MAX {
                    member.recurrences = Arc::default();
                }
                Arc::make_mut(&mut member.recurrences).insert(comparison, recurrence);
            }
        });
    }

    /// Records the comparison of a removed commit with the branch.
    pub(super) fn note_divergence(&self, removed: Revision, divergence: Divergence) {
        self.state
            .modify(|state| state.facts.note_divergence(removed, divergence));
    }

    /// Returns whether the facts are incomplete because a new cluster is still being read.
    pub(super) fn is_starting(&self) -> bool {
        !self.state.get().unread.is_empty()
    }

    /// Records the state of a cluster, or the reason why it is unreachable.
    pub(super) fn report(&self, name: &str, health: Result<Observed<ClusterHealth>, String>, now: Timestamp) {
        self.state.modify_if(|state| {
            let Some(member) = state.facts.members.iter_mut().find(|member| member.name == name) else {
                return false;
            };
            let before = member.clone();
            match health {
                Ok(health) => member.note_health(&health),
                Err(why) => member.unavailable = Some(Unavailable::Unreachable(why)),
            }

            let began = |member: &Member| member.health.ledger.current_verdict().map(|it| it.since);
            if began(member) != began(&before) {
                member.verdict_seen_at = Some(now);
            }
            state.unread.remove(name) || *member != before
        });
    }

    /// Reads a cluster's records, and notes its stops unless a later read has finished.
    pub(super) async fn read_records(
        &self,
        name: &str,
        session: &impl ClusterClient,
    ) -> Result<Records, Problem> {
        let began = session.runtime().now();
        let read = records::read(session).await?;
        self.state.modify_if(|state| {
            let newest = state.stops_read.entry(name.to_owned()).or_insert(began);
            let member = state.facts.members.iter_mut().find(|it| it.name == name);
            let Some(member) = member else {
                return false;
            };
            if *newest > began {
                return false;
            }

            *newest = began;
            let before = member.stops.clone();
            member.note_stops(&read.pauses);
            member.stops != before
        });
        Ok(read)
    }

    /// Records the fetched branch. A fleet with stages has only one branch.
    pub(super) fn follow(&self, branch: &Arc<Branch>) {
        self.state.modify_if(|state| {
            let is_other = branch.tip().is_some() && branch.tip() != state.facts.branch.tip();
            if is_other {
                state.facts.branch = Arc::clone(branch);
            }
            is_other
        });
    }

    /// Returns a receiver of the decisions for one cluster.
    pub(super) fn decision(&self, name: &str) -> Receiver<Option<ClusterDecision>> {
        self.signal_of(name).subscribe()
    }

    fn signal_of(&self, name: &str) -> Signal<Option<ClusterDecision>> {
        let mut decisions = self.decisions.lock().unwrap_or_else(PoisonError::into_inner);
        decisions.entry(name.to_owned()).or_default().clone()
    }

    /// Returns a receiver of changes to the fleet view.
    pub fn changes(&self) -> Receiver<Changes> {
        self.changes.subscribe()
    }

    /// Marks the fleet view as changed although the facts are the same.
    pub fn touch(&self) {
        self.changes.modify(|changes| changes.note(&[Topic::Status]));
    }

    /// Updates the backlogs, and returns the decision for each cluster and the time at which the first decision
    /// expires.
    fn decide(
        &self,
        facts: &Facts,
        now: Timestamp,
    ) -> (BTreeMap<String, ClusterDecision>, Option<Timestamp>) {
        // Each view holds the decision of one stage. A backlog tracks how long commits have waited for that
        // stage.
        let views = facts.views(now);
        let mut before = self.backlogs();
        let name = |view: &StageView| facts.stages[view.index].name.clone();
        let after = |view| {
            (
                name(view),
                before
                    .remove(&name(view))
                    .unwrap_or_default()
                    .after(facts, view, now),
            )
        };
        let backlogs: BTreeMap<String, Backlog> = views.iter().map(after).collect();

        // These are the same for many clusters, so they are computed once.
        let rejections: Vec<_> = (0..facts.stages.len())
            .map(|stage| facts.current_rejections(stage))
            .collect();
        let has_stops = facts
            .members
            .iter()
            .any(|member| !member.known_stops().is_empty());

        let outlook = |member: &Member| {
            let view = member.stage.and_then(|stage| views.get(stage));
            let outlook = ClusterDecision {
                has_stage_work: view.is_some_and(|view| {
                    facts.has_unstored(member, &rejections[view.index])
                        || !facts.missing_trees(member).is_empty()
                        || !facts.missing_comparisons(member).is_empty()
                        || !facts.missing_divergences(member).is_empty()
                }),
                is_stop_due: has_stops && facts.stop_due(member).is_some(),
                news: view.map(|view| StageEvents {
                    stage: name(view),
                    is_sender: facts.is_sender(member),
                    unapproved: view.decision.unapproved.clone(),
                    reindexes: view.reindex_sentences(),
                    stuck: backlogs[&name(view)].stuck.clone(),
                }),
                ..view.map(|view| view.outlook(member)).unwrap_or_default()
            };
            (member.name.clone(), outlook)
        };
        let targets = facts.members.iter().map(outlook).collect();

        let expiries = views
            .iter()
            .map(|it| it.decision.expires_at)
            .chain(backlogs.values().map(|it| it.expires_at));
        let expires_at = expiries.flatten().min();
        self.backlogs.set(backlogs);
        (targets, expires_at)
    }

    /// Decides again whenever the facts change or a decision expires. Never returns.
    pub async fn run(&self, runtime: &impl Runtime) {
        let mut state = self.state.subscribe();
        let mut starting_since = None;
        let mut last_outline = None;
        loop {
            let (facts, is_starting, configurations) = {
                let state = state.take();
                (
                    state.facts.clone(),
                    !state.unread.is_empty(),
                    state.configurations,
                )
            };

            // Decisions are withheld until every cluster has been read, but only for a limited time.
            starting_since = is_starting.then(|| starting_since.unwrap_or(runtime.now()));
            let starting_for =
                starting_since.map(|since| FIRST_READING_MAX.saturating_sub(runtime.since(since)));
            if starting_for == Some(Duration::ZERO) {
                self.state.modify(|state| state.unread.clear());
                continue;
            }

            let now = runtime.time();
            let (targets, expires_at) = self.decide(&facts, now);
            let expiry = expires_at.and_then(|at| at.duration_since(now).try_into().ok());
            let sleep = expiry
                .into_iter()
                .chain(starting_for)
                .fold(SLEEP_MAX, Duration::min);

            // A cluster is woken when its decision changes. A new tip or a new configuration wakes all of
            // them, since a deferred poll waits for the branch or for the first reading of a new cluster.
            let outline = Some((facts.branch.tip().cloned(), configurations));
            let concerns_all = std::mem::replace(&mut last_outline, outline) != last_outline;
            for (name, decision) in targets {
                let decision = starting_for.is_none().then_some(decision);
                self.signal_of(&name)
                    .modify_if(|known| std::mem::replace(known, decision) != *known || concerns_all);
            }
            // Open pages show the decisions, which time alone can change.
            self.touch();

            // Every cluster reports several times for each commit, so a large fleet is decided in fewer rounds.
            if facts.members.len() > UNPACED_MAX {
                runtime
                    .sleep(PAUSE_PER_CLUSTER * facts.members.len() as u32)
                    .await;
            }
            runtime.within(sleep, state.changed()).await;
        }
    }
}
