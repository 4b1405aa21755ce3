//! Planted bugs in the conversation of an operation: what is asked of the driver, and what the operation
//! receives.

use memkeeper::database::{Create, CreateMode};
use treekeeper_model::cluster::{ClusterReading, StateNode};
use treekeeper_model::{ClusterVersion, LiveTree, Observed, Relation, SharedBytes, ZnodePath};
use treekeeper_sync::operation::{CommitAnswer, LockAnswer};

use crate::process::Session;
use crate::repository::Mirror;
use crate::sabotage::Bug;
use crate::stepper::{Answer, Request};

/// Alters one conversation.
#[derive(Debug, Default)]
pub struct Saboteur {
    bug: Option<Bug>,
    /// Whether the lock was taken in this conversation.
    locked: bool,
    /// What was first read inside the lock.
    first_observed: Option<LiveTree>,
}

impl Saboteur {
    /// Returns a saboteur with this bug; with none it changes nothing.
    pub fn new(bug: Option<Bug>) -> Saboteur {
        Saboteur {
            bug,
            ..Saboteur::default()
        }
    }

    /// Returns what the adapters are asked to do, or the answer to a request that the bug suppresses.
    pub fn request(&self, request: Request) -> Result<Request, Box<Answer>> {
        match (self.bug, request) {
            (Some(Bug::ReleaseSkipped), Request::Release) => Err(Box::new(Answer::Done)),
            (Some(Bug::HistoryOutsideTheLock), Request::Relate { .. }) if self.locked => {
                Err(Box::new(Answer::Relation(Relation::Forward)))
            }
            (_, request) => Ok(request),
        }
    }

    /// Returns the relation of a commit to the deployed one, as the bug reports it.
    pub fn relation(&self, relation: Relation, has_same_tree: impl FnOnce() -> bool) -> Relation {
        let is_skipped = self.bug == Some(Bug::SameTreeSkipsHistory) && relation != Relation::Same;
        if is_skipped && has_same_tree() {
            Relation::Forward
        } else {
            relation
        }
    }

    /// The bug: when the session is lost, the sync opens another one, creates its candidates again, and
    /// continues.
    pub async fn second_session(&self, session: &Session, candidates: &[ZnodePath]) -> Option<Session> {
        if self.bug != Some(Bug::SecondSession) || !session.is_over() {
            return None;
        }
        let opened = Session::open(&session.access).await.ok()?;
        for candidate in candidates {
            let create = Create::open(candidate.as_str(), b"somebody", CreateMode::Ephemeral);
            let _ = opened
                .repeat("creating", memkeeper::database::Request::Create(create), None)
                .await;
        }
        Some(opened)
    }

    /// Returns what the operation receives.
    pub fn answer(&mut self, answer: Answer) -> Answer {
        if let Answer::Lock(LockAnswer::Held { .. }) = &answer {
            self.locked = true;
        }
        let Some(bug) = self.bug else {
            return answer;
        };
        match answer {
            Answer::Cluster(mut cluster) => {
                if bug == Bug::ConvergenceOutsideTheLock && self.locked {
                    cluster.hosts.clear();
                }
                if bug == Bug::StopOverwritten && self.locked {
                    hide_stop(&mut cluster);
                }
                if bug == Bug::AbsentCanarySkipped
                    && let Some(host_records) = &mut cluster.host_records
                {
                    host_records.roster = Observed::Known(Default::default());
                }
                if bug == Bug::VersionBelieved {
                    believe_version(&mut cluster);
                }
                Answer::Cluster(cluster)
            }
            Answer::Observed(tree) => Answer::Observed(Box::new(self.observed(bug, *tree))),
            Answer::Commit(answer) => Answer::Commit(reported(bug, answer)),
            other => other,
        }
    }

    /// Replaces what was read by what was read before at the same data version.
    pub fn remember(&self, mirror: &mut Mirror, tree: &mut LiveTree) {
        if self.bug != Some(Bug::DataRemembered) {
            return;
        }
        for node in tree.walk().collect::<Vec<_>>() {
            let path = tree.path(node).as_str().to_owned();
            let live = tree.content_mut(node);
            let key = (path, live.czxid.0, live.version.0);
            let known = mirror.remembered.entry(key).or_insert_with(|| live.data.to_vec());
            live.data = SharedBytes::from(known.clone());
        }
    }

    fn observed(&mut self, bug: Bug, mut tree: LiveTree) -> LiveTree {
        for node in tree.walk().collect::<Vec<_>>() {
            match bug {
                Bug::EphemeralsForgotten => tree.content_mut(node).ephemeral_owner = None,
                Bug::EverythingRewritten => tree.content_mut(node).data = SharedBytes::default(),
                _ => break,
            }
        }
        if bug == Bug::ReplanWithoutReading && self.locked {
            return self.first_observed.get_or_insert(tree).clone();
        }
        tree
    }
}

/// Reports the cluster as paused where it is stopped.
fn hide_stop(cluster: &mut ClusterReading) {
    if let Some(node) = &mut cluster.hosts_node
        && node.version == Ok(ClusterVersion::Stop)
    {
        node.version = Ok(ClusterVersion::Paused);
    }
}

/// Reports the commit that `/hosts` names as deployed.
fn believe_version(cluster: &mut ClusterReading) {
    let named = cluster.version().ok().and_then(|version| version.revision());
    if let (Some(named), Observed::Known(StateNode::Present(state, _))) = (named, &mut cluster.state) {
        state.commit = Some(named);
    }
}

/// Returns the result of a commitment as the bug reports it.
fn reported(bug: Bug, answer: CommitAnswer) -> CommitAnswer {
    match (bug, answer) {
        (Bug::LostReplyIsSuccess, CommitAnswer::Unknown(_))
        | (Bug::RejectionIgnored, CommitAnswer::Rejected { .. }) => CommitAnswer::Applied { zxid: None },
        (_, answer) => answer,
    }
}
