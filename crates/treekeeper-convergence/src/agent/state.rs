//! An agent's state, and the reasons why it stops early.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use treekeeper_model::{Revision, ZnodePath};

use super::machine::{Machine, Note, SessionError};
use crate::{Convergence, HostRecord};

/// The interval at which a waiting agent polls, even if no watch has fired.
pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(30);

/// The agent of one host.
pub struct Agent<M: Machine> {
    pub(super) machine: M,
    pub(super) convergence: Convergence,
    /// The host's node.
    pub(super) node: ZnodePath,
    pub(super) record: HostRecord,
    /// Whether the roster may say that this agent deploys.
    pub(super) is_entered: bool,
    /// The commit that the cluster had when this session began.
    pub(super) joined_at: Option<Revision>,
    /// A session that was opened during a deploy, after the last one had ended.
    pub(super) successor: Option<M::Client>,
}

/// Why an agent stops working on its session, or altogether.
pub enum Halt<M: Machine> {
    Session(SessionError<M>),
    RunDirectory(M::Problem),
    /// Another agent holds this host's node.
    NameTaken(ZnodePath),
    /// The agent was to deploy once, and the hosts' node names no commit yet.
    NotSynced(ZnodePath),
    /// The agent was to deploy once, and the deploy failed.
    NotDeployed,
    /// The agent was to deploy once, and the files could not be repaired for this reason.
    NotRepaired(String),
    /// The agent was asked to shut down.
    Cancelled,
}

/// Turns the failure of a request into the end of the work on its session.
pub(super) trait OrHalt<T, M: Machine> {
    fn or_halt(self) -> Result<T, Halt<M>>;
}

impl<T, M: Machine> OrHalt<T, M> for Result<T, SessionError<M>> {
    fn or_halt(self) -> Result<T, Halt<M>> {
        self.map_err(Halt::Session)
    }
}

impl<M: Machine> Agent<M> {
    /// Returns the agent of a machine.
    pub fn new(machine: M) -> Agent<M> {
        let rules = machine.rules();
        let convergence = machine.convergence();
        Agent {
            node: rules.hosts.join(&rules.host),
            record: HostRecord {
                name: rules.machine.clone(),
                role: rules.role.clone(),
                // The command of a killed agent may still be running.
                state: if convergence.is_torn() {
                    "deploying"
                } else {
                    "done"
                },
                ..HostRecord::default()
            },
            convergence,
            machine,
            is_entered: false,
            joined_at: None,
            successor: None,
        }
    }

    pub(super) fn info(&mut self, text: String) {
        self.machine.note(Note::Info(text));
    }

    pub(super) fn warn(&mut self, text: String) {
        self.machine.note(Note::Warning(text));
    }
}

/// Returns the result of the future that completes first, and drops the other.
pub async fn first<T>(one: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    let mut one = pin!(one);
    let mut other = pin!(other);
    poll_fn(|context| match one.as_mut().poll(context) {
        Poll::Pending => other.as_mut().poll(context),
        ready => ready,
    })
    .await
}

/// Waits until one of the watches fires; without any, for ever.
pub(super) async fn any<W: Future<Output = ()> + Unpin>(mut watches: Vec<W>) {
    poll_fn(|context| {
        let is_fired = watches
            .iter_mut()
            .any(|watch| pin!(watch).poll(context).is_ready());
        if is_fired { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}
