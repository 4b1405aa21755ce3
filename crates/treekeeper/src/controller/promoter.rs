//! Collects the state of every cluster, and tells each when the decision about its next commit changes.
//!
//! It decides nothing and stores nothing: `core::promotion` decides, from what the clusters store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use treekeeper_core::model::Revision;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::promotion::{Branch, Facts, Member, Outlook, Stage, Standing};

use super::changes::{Changes, Topic};

/// How long stages wait for the first reading of a new cluster, whose verdicts may concern them.
const FIRST_READING_MAX: Duration = Duration::from_secs(3);

/// How many digests of trees are kept for a cluster before all are read again as they are needed.
const TREES_MAX: usize = 500;

/// The longest sleep, in case the wall clock jumps.
const SLEEP_MAX: Duration = Duration::from_secs(30);

/// The facts of a fleet, shared by its clusters.
pub struct Promoter {
    state: watch::Sender<State>,
    /// The aims by cluster; `None` while a new cluster is read.
    aims: watch::Sender<Option<BTreeMap<String, Outlook>>>,
    changes: watch::Sender<Changes>,
}

#[derive(Default)]
struct State {
    facts: Facts,
    unread: BTreeSet<String>,
    configured_at: Option<std::time::Instant>,
}

impl State {
    fn starting_for(&self) -> Option<Duration> {
        let at = self.configured_at.filter(|_| !self.unread.is_empty())?;
        FIRST_READING_MAX.checked_sub(at.elapsed())
    }
}

impl Default for Promoter {
    fn default() -> Promoter {
        Promoter {
            state: watch::Sender::default(),
            aims: watch::Sender::default(),
            changes: watch::Sender::new(Changes::new()),
        }
    }
}

impl Promoter {
    /// Replaces the stages and clusters; the state of those that stay is kept.
    pub fn configure(&self, stages: Arc<[Stage]>, mut members: Vec<Member>) {
        self.state.send_modify(|state| {
            state.unread.clear();
            for member in &mut members {
                match state.facts.member(&member.name) {
                    Some(known) => {
                        *member = Member {
                            stage: member.stage,
                            // The cluster may read commits in another way now.
                            trees: Arc::default(),
                            ..known.clone()
                        }
                    }
                    None => drop(state.unread.insert(member.name.clone())),
                }
            }
            (state.facts.stages, state.facts.members) = (stages, members);
            state.configured_at = Some(std::time::Instant::now());
        });
    }

    /// Returns the facts.
    pub fn facts(&self) -> Facts {
        self.state.borrow().facts.clone()
    }

    /// Returns what the facts say of one cluster, without a copy of them.
    pub(super) fn about<T>(&self, name: &str, ask: impl FnOnce(&Facts, &Member) -> T) -> Option<T> {
        let facts = &self.state.borrow().facts;
        Some(ask(facts, facts.member(name)?))
    }

    /// Takes the digests of trees for a cluster.
    pub(super) fn note_trees(&self, name: &str, trees: BTreeMap<Revision, Option<String>>) {
        self.state.send_modify(|state| {
            for member in state
                .facts
                .members
                .iter_mut()
                .filter(|member| member.name == name)
            {
                if member.trees.len() > TREES_MAX {
                    member.trees = Arc::default();
                }
                Arc::make_mut(&mut member.trees).extend(trees.clone());
            }
        });
    }

    /// Returns whether the facts are incomplete because a new cluster is still being read.
    pub(super) fn is_starting(&self) -> bool {
        self.state.borrow().starting_for().is_some()
    }

    /// Takes the state of a cluster, or why it cannot be read.
    pub(super) fn report(&self, name: &str, standing: Result<Standing, String>) {
        self.state.send_if_modified(|state| {
            let Some(member) = state.facts.members.iter_mut().find(|member| member.name == name) else {
                return false;
            };
            let before = member.clone();
            match standing {
                Ok(standing) => (member.standing, member.unreachable) = (standing, None),
                Err(why) => member.unreachable = Some(why),
            }
            state.unread.remove(name) || *member != before
        });
    }

    /// Takes the branch; with stages there is only one.
    pub(super) fn follow(&self, branch: &Arc<Branch>) {
        self.state.send_if_modified(|state| {
            let is_other = branch.tip().is_some() && branch.tip() != state.facts.branch.tip();
            if is_other {
                state.facts.branch = Arc::clone(branch);
            }
            is_other
        });
    }

    pub(super) fn aims(&self) -> watch::Receiver<Option<BTreeMap<String, Outlook>>> {
        self.aims.subscribe()
    }

    /// Returns the changes of the fleet's view; they can be awaited.
    pub fn changes(&self) -> watch::Receiver<Changes> {
        self.changes.subscribe()
    }

    /// Notes that the view has changed in something other than the facts.
    pub(super) fn touch(&self) {
        self.changes.send_modify(|changes| changes.note(&[Topic::Status]));
    }

    /// Decides again whenever the facts change or a decision expires; it never returns.
    pub async fn run(&self) {
        let mut state = self.state.subscribe();
        loop {
            let (facts, starting_for) = {
                let state = state.borrow_and_update();
                (state.facts.clone(), state.starting_for())
            };
            let now = Timestamp::now();
            let decisions: Vec<_> = (0..facts.stages.len())
                .map(|stage| facts.decide(stage, now))
                .collect();
            let expiries = decisions
                .iter()
                .filter_map(|it| it.expires_at?.duration_since(now).try_into().ok());
            let sleep = expiries.chain(starting_for).fold(SLEEP_MAX, Duration::min);
            let aims = starting_for.is_none().then(|| {
                facts
                    .members
                    .iter()
                    .filter_map(|it| Some((it.name.clone(), decisions.get(it.stage?)?.outlook(&it.name))))
                    .collect()
            });
            self.aims
                .send_if_modified(|known| std::mem::replace(known, aims) != *known);
            self.touch();
            let _ = tokio::time::timeout(sleep, state.changed()).await;
        }
    }
}
