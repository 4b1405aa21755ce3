//! Stop, resume, pause and unpin: manual changes of the version in `/hosts` and of the state.
//!
//! An intervention takes no lock and needs no git: an operator at 3 a.m. must not wait for either. Each is one
//! transaction on `/hosts` at the data version that was read, so that no other client's write is overwritten unseen; if
//! another client was faster, the cluster is read again. After a lost reply, the outcome is read from the cluster,
//! never guessed.

mod decide;

use std::time::Duration;

use decide::{Decision, Effect};
use jiff::Timestamp;
use treekeeper_model::cluster::{ClusterReading, FailedDeploy, HostsNode, Pin, StateNode};
use treekeeper_model::code::Code;
use treekeeper_model::pauses::Hold;
use treekeeper_model::remedy::{Fix, Retry};
use treekeeper_model::{
    ClusterVersion, DataVersion, Failure, Observed, RecordFault, Revision, Value, ZnodePath, printable,
};

use crate::action::{Action, PauseBody, ResumeBody, Reviewed};
use crate::exchange::WriteOutcome;
use crate::operation::{Depth, Op, OpFault, PREVIEW_OUTDATED};

/// The maximum number of attempts when other clients write at the same time, or connections break.
pub const TRIES_MAX: usize = 5;
/// The pause before another try after a lost reply.
const PAUSE: Duration = Duration::from_millis(50);

/// An intervention that an operator or an agent requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Raises ALL STOP; the reason is kept beside it.
    Stop { reason: Option<String> },
    /// Puts a version back, and ends a stop or a pause.
    Resume {
        /// The version to set; by default, the version that the stop replaced.
        version: Option<String>,
        /// Whether hosts are to run it although the tree is that of another commit.
        force: bool,
    },
    /// The same, but never a stop.
    EndPause { version: Option<String>, force: bool },
    /// Holds the hosts, and the syncs that name no commit.
    Pause { reason: Option<String> },
    /// Lifts a pin.
    Unpin,
    /// Writes a pin again that a restore of the servers has lost, if the state is still older than `generation`.
    Repin { pin: Pin, generation: u64 },
    /// Raises ALL STOP because a version failed on a host, unless `/hosts` names another version by now.
    StopFailed {
        version: Value,
        /// The host's znode; an agent without one may not stop the cluster.
        host: ZnodePath,
        reason: String,
    },
}

impl Command {
    /// Returns the intervention that an action requests, if it is one.
    pub fn of(action: &Action, reason: Option<String>) -> Option<Command> {
        Some(match action.clone() {
            Action::Stop => Command::Stop { reason },
            Action::Resume(ResumeBody {
                version,
                force,
                pause_only,
            }) => {
                if pause_only {
                    Command::EndPause { version, force }
                } else {
                    Command::Resume { version, force }
                }
            }
            Action::Pause(PauseBody(Hold::Hosts)) => Command::Pause { reason },
            Action::Unpin => Command::Unpin,
            _ => return None,
        })
    }

    /// Applies the command's write to a copy of the cluster.
    pub fn apply_to(&self, cluster: &mut ClusterReading, at: Timestamp) {
        let Decision::Write(ops, _) = decide::decide(self, "", at, cluster) else {
            return;
        };

        for op in ops {
            match op {
                Op::Set(path, data, version) if path == *cluster.hosts_path.path() => {
                    cluster.hosts_node = Some(HostsNode::new(&data, DataVersion(version.0.wrapping_add(1))));
                }
                Op::Set(_, data, _) => {
                    if let (Observed::Known(StateNode::Present(state, _)), Ok(written)) =
                        (&mut cluster.state, serde_json::from_slice(&data))
                    {
                        *state = written;
                    }
                }
                _ => {}
            }
        }
    }

    fn doubt(&self) -> UnknownOutcome {
        match self {
            Command::Unpin | Command::Repin { .. } => UnknownOutcome::Pin,
            _ => UnknownOutcome::Version,
        }
    }
}

/// The input and output of an intervention.
///
/// A request fails if the session is gone, or nothing was answered in time.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait InterventionShell {
    /// Reads the cluster's own znodes.
    async fn read_cluster(&mut self, depth: Depth) -> Result<ClusterReading, Failure>;
    /// Sends the writes once, as one transaction. After a failure, it is unknown whether they were applied.
    async fn write(&mut self, ops: Vec<Op>) -> Result<WriteOutcome, Failure>;
    /// Waits this long.
    async fn wait(&mut self, span: Duration);
    /// Replaces a lost session with a new one.
    async fn reopen(&mut self) -> Result<(), Failure>;
}

/// The outcome of an intervention.
#[derive(Clone, Debug)]
pub enum Ending {
    /// The cluster is stopped.
    Stopped {
        /// Whether it was stopped before.
        already: bool,
        /// Whether the reason is kept: before the first sync there is no place for it.
        is_reason_kept: bool,
        /// Why the state, which would store the reason, is unreadable.
        state_fault: Option<RecordFault>,
        /// The version that was replaced, where no state keeps it.
        unkept: Option<ClusterVersion>,
        /// False once the cluster is known to have no hosts.
        has_hosts: bool,
    },
    /// The cluster has the pin that it had lost, or a newer state.
    Repinned,
    /// A version was put back.
    Resumed {
        version: ClusterVersion,
        /// Whether batches of a sync are in the tree.
        is_applying: bool,
        /// The commit that the tree is at, if it is another one.
        tree_at: Option<Revision>,
        /// The failed deploy that hosts now repeat.
        failed: Option<FailedDeploy>,
        /// False once the cluster is known to have no hosts.
        has_hosts: bool,
    },
    /// The stop is lifted, and hosts hold: the version that was named is not that of the tree.
    Held {
        wanted: ClusterVersion,
        /// The commit that the tree is at.
        tree_at: Revision,
    },
    /// The hosts are paused.
    Paused,
    /// The pin, if there was one, is removed.
    Unpinned {
        /// The removed pin, and the reading of the cluster that contained it.
        pin: Option<(Pin, Box<ClusterReading>)>,
        /// The commit that was rolled back, if it stays out without the pin. The caller adds it from the ledger.
        rejected: Option<Revision>,
        /// Whether automatic syncs are paused. The caller adds it too.
        is_paused: bool,
    },
    /// The cluster's state does not allow the intervention.
    Refused(Refusal),
    /// The intervention failed, and nothing was written.
    Failed(Failure),
    /// It is unknown whether the intervention was applied.
    Unknown(UnknownOutcome),
}

/// Why the cluster can't be resumed or paused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// A pause would lift a stop.
    #[error("the cluster is stopped, and pausing would lift the stop")]
    Stopped,
    /// Only a pause was to be ended.
    #[error("the cluster is stopped, and this request may only end a pause")]
    NotOnlyPaused,
    /// There is no stop and no pause to end.
    #[error("the hosts are neither stopped nor paused: the cluster version is {0}")]
    Running(ClusterVersion),
    /// Hosts would run another commit than that of the tree.
    #[error("the live tree is at {0:.12} (the last deployed commit), not at the requested cluster version")]
    Elsewhere(Revision),
    /// Neither a stop nor the state names a version.
    #[error("no previous cluster version is recorded")]
    NoVersion,
    /// The version that failed on a host is no longer the version in `/hosts`.
    #[error("the cluster version changed in the meantime")]
    Overtaken,
    /// The host that wanted a stop has no znode.
    #[error("the host's znode no longer exists")]
    Unregistered,
    /// The hold is not the one that the operator was shown.
    #[error("{PREVIEW_OUTDATED}")]
    OtherHold,
}

/// The reason why the outcome of an intervention is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnknownOutcome {
    /// `/hosts` does not have the version that was sent.
    #[error("the connection was lost while setting the cluster version, which now has a different value")]
    Version,
    /// The pin is still there.
    #[error("the connection was lost while unpinning, and the cluster is still pinned")]
    Pin,
}

impl From<&Refusal> for Failure {
    fn from(refusal: &Refusal) -> Failure {
        let (code, fix) = match refusal {
            Refusal::Stopped | Refusal::NotOnlyPaused => (Code::STOPPED, Fix::Resume),
            Refusal::Running(_) => (Code::NOTHING_TO_RESUME, Fix::NameAnotherVersion),
            Refusal::NoVersion => (Code::NOTHING_TO_RESUME, Fix::NameVersion),
            Refusal::Elsewhere(_) => (Code::NOTHING_TO_RESUME, Fix::DeployVersion),
            Refusal::OtherHold => return Failure::new(refusal.to_string()).with_code(Code::PLAN_STALE),
            Refusal::Overtaken | Refusal::Unregistered => return Failure::new(refusal.to_string()),
        };
        Failure::new(refusal.to_string()).with_code(code).with_remedy(fix)
    }
}

impl From<&UnknownOutcome> for Failure {
    fn from(doubt: &UnknownOutcome) -> Failure {
        let again = match doubt {
            UnknownOutcome::Version => Retry::AfterStatusCheck,
            UnknownOutcome::Pin => Retry::AtOnce,
        };
        Failure::new(doubt.to_string())
            .with_code(Code::OUTCOME_UNKNOWN)
            .with_remedy(again)
    }
}

/// One intervention.
#[derive(Debug)]
pub struct Intervention {
    command: Command,
    by: String,
    at: Timestamp,
    /// The preview with the only hold that may be lifted.
    reviewed: Option<Reviewed>,
}

impl Intervention {
    /// Returns an intervention by an actor, such as `user@machine`, that has not begun.
    pub fn new(command: Command, by: &str, at: Timestamp) -> Intervention {
        Intervention {
            command,
            by: by.to_owned(),
            at,
            reviewed: None,
        }
    }

    /// Limits a resume or an unpin to the hold that a preview has shown.
    pub fn bound_to(self, reviewed: Option<Reviewed>) -> Intervention {
        Intervention { reviewed, ..self }
    }

    /// Runs the intervention to its end, with at most [`TRIES_MAX`] writes.
    pub async fn run(self, shell: &mut impl InterventionShell) -> Ending {
        let is_stop = matches!(self.command, Command::Stop { .. });
        let is_by_agent = matches!(self.command, Command::StopFailed { .. });
        let mut depth = Depth::Versions;
        let mut may_write_state = true;
        let mut unanswered: Option<Effect> = None;
        let mut tries = 0;
        loop {
            let mut cluster = match shell.read_cluster(depth).await {
                Ok(cluster) => cluster,
                // A stop must work even if the state is unreadable, so read again and skip denied znodes.
                Err(failure) if is_stop && depth == Depth::Versions && failure.code == Some(Code::DENIED) => {
                    depth = Depth::Permitted;
                    continue;
                }
                Err(_) if unanswered.is_some() => return Ending::Unknown(self.command.doubt()),
                Err(failure) => return Ending::Failed(failure),
            };

            // A transaction whose effect is visible was applied, even if its reply was lost.
            if let Some(sent) = unanswered.take()
                && self.is_applied(&sent, &cluster)
            {
                return sent.ending;
            }
            if tries == TRIES_MAX {
                let failure = Failure::new(format!(
                    "cannot set the cluster version: other clients changed it {TRIES_MAX} times in a row"
                ));
                return Ending::Failed(failure.with_code(Code::SERVER_REFUSED));
            }

            if self.lifts_other_hold(&cluster) {
                return Ending::Refused(Refusal::OtherHold);
            }
            if !may_write_state {
                cluster.state = Observed::Known(StateNode::Absent);
            }
            let (ops, sent) = match decide::decide(&self.command, &self.by, self.at, &cluster) {
                Decision::End(ending) => return ending,
                Decision::Write(ops, effect) => (ops, effect),
            };

            tries += 1;
            match shell.write(ops).await {
                Ok(WriteOutcome::Written) => return sent.ending,
                Ok(WriteOutcome::Refused(cause)) => match cause {
                    // An agent's stop after a failed deploy checks that its host's znode still exists.
                    OpFault::NoNode if is_by_agent => return Ending::Refused(Refusal::Unregistered),
                    // Agents may write `/hosts`, and need not be allowed to say why in the state.
                    OpFault::NoAuth if is_by_agent && may_write_state => may_write_state = false,
                    // Another client was faster, so start over.
                    OpFault::BadVersion | OpFault::NodeExists | OpFault::NoNode => {}
                    cause => return Ending::Failed(write_failure(&cause)),
                },
                // The transaction may still be in flight. If the next reading does not show it, it is sent again at
                // the same data versions, so that at most one copy is applied.
                Ok(WriteOutcome::Lost) => {
                    unanswered = Some(sent);
                    shell.wait(PAUSE).await;
                }
                Err(_) => return self.read_outcome(shell, sent, depth).await,
            }
        }
    }

    /// Reads on a new session whether a transaction of the lost session was applied.
    async fn read_outcome(&self, shell: &mut impl InterventionShell, sent: Effect, depth: Depth) -> Ending {
        if shell.reopen().await.is_ok()
            && let Ok(cluster) = shell.read_cluster(depth).await
            && self.is_applied(&sent, &cluster)
        {
            return sent.ending;
        }
        Ending::Unknown(self.command.doubt())
    }

    fn lifts_other_hold(&self, cluster: &ClusterReading) -> bool {
        self.reviewed.as_ref().is_some_and(|reviewed| match self.command {
            Command::Resume { .. } | Command::EndPause { .. } => !reviewed.has_hosts_hold_of(cluster),
            Command::Unpin => !reviewed.has_pin_of(cluster),
            _ => false,
        })
    }

    /// Returns whether the cluster shows the effect of the sent transaction.
    fn is_applied(&self, sent: &Effect, cluster: &ClusterReading) -> bool {
        match &self.command {
            Command::Repin { pin, .. } => cluster.pin() == Some(pin),
            Command::Unpin => cluster.pin().is_none(),
            Command::Stop { .. } | Command::StopFailed { .. } => {
                decide::is_stopped_by(cluster, &self.by, self.at)
            }
            _ => cluster.hosts_node.is_some() && cluster.version().ok() == sent.version,
        }
    }
}

/// Returns the failure for a write that the server refused.
fn write_failure(cause: &OpFault) -> Failure {
    match cause {
        OpFault::NoAuth => Failure::new("permission denied when setting the cluster version")
            .with_code(Code::DENIED)
            .with_remedy(Fix::GrantAccess),
        cause => Failure::new(format!(
            "cannot set the cluster version: {}",
            printable(&cause.to_string())
        ))
        .with_code(Code::SERVER_REFUSED),
    }
}

#[cfg(test)]
mod tests;
