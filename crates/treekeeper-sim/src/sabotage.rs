//! Planted bugs: does the harness catch them?
//!
//! Here, messages between exchanges and the world are altered; `saboteur` alters the conversation of an
//! operation. Both are here and not behind a switch in the product, so that no release can ever contain them.
//! `tests/slow/bugs.rs` records what catches each bug, and after how many seeds.

use std::cell::Cell;
use std::rc::Rc;

use memkeeper::database::Write;
use treekeeper_model::cluster::{HEALS_PATH, HOSTS_PATH, ROSTER_PATH, SLOTS_PATH, STATE_PATH};
use treekeeper_model::lock_queue::{KAZOO_LOCK, ZKTOOLS_LOCK};
use treekeeper_reconciler::election::LEADER_PATH;
use treekeeper_sync::exchange::{Found, Kind, Mode, Multi, NewNode, Stat, ZkReply, ZkRequest};
use treekeeper_sync::operation::{Op, OpFault, Transaction};

use crate::planted::DAMAGED;

/// Where candidates of the lock are.
const QUEUES: [&str; 2] = [ZKTOOLS_LOCK, KAZOO_LOCK];

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, clap::ValueEnum)]
pub enum Bug {
    /// Transactions don't check the candidates of the lock.
    NoFence,
    /// Transactions don't check the data version of `/hosts`.
    NoHostsCheck,
    /// The version is written with the marker, before the batches.
    VersionFirst,
    /// Batches have no marker before them.
    NoMarker,
    /// Writes expect no data version.
    AnyVersion,
    /// Parents are deleted before their children.
    DeletesFromTheRoot,
    /// The lock is not released when a sync is refused.
    ReleaseSkipped,
    /// ALL STOP is checked before the lock is taken, not inside it, and then overwritten.
    StopOverwritten,
    /// Convergence of hosts is checked before the lock is taken, not inside it.
    ConvergenceOutsideTheLock,
    /// History is compared before the lock is taken, not inside it.
    HistoryOutsideTheLock,
    /// A commit with the deployed tree is recorded as seen, whatever its history.
    SameTreeSkipsHistory,
    /// A plan that became stale is made again from the earlier read.
    ReplanWithoutReading,
    /// Ephemeral nodes are deleted like others.
    EphemeralsForgotten,
    /// A lost reply counts as success.
    LostReplyIsSuccess,
    /// A refused transaction counts as success (the original ignored NotEmpty).
    RejectionIgnored,
    /// Batches are not chained by the data version of the state.
    StateUnchained,
    /// Nodes that did not differ are written (the original rewrote every node).
    EverythingRewritten,
    /// Sizes of transactions are halved, so that a server drops them.
    SizesHalved,
    /// A transaction whose reply was lost is sent again unchanged (an adapter's fault).
    BlindRetry,
    /// Names of candidates are not unique, and one is identified by its name alone, whoever owns it (an
    /// adapter's fault).
    OwnerIgnored,
    /// After its session is lost, the sync takes the lock again on a new one and continues (an adapter's
    /// fault).
    SecondSession,
    /// Deadlines are measured by the wall clock (an adapter's fault).
    WallClockDeadline,
    /// A stop is raised without a note of who, when, why, and what it replaced.
    StopNoteForgotten,
    /// A host where a version failed stops whatever version is there by then.
    HastyStop,
    /// A tree that was read from another directory is taken over although nobody allowed it.
    TakesOverUnasked,
    /// The commit that `/hosts` names is taken for deployed, whoever wrote it there.
    VersionBelieved,
    /// The delete budget is not asked.
    BudgetForgotten,
    /// Trees that no sync has managed are trimmed like others.
    TakeOverForgotten,
    /// Data that were read before are believed while creation and data version are the same, also of servers that were
    /// restored from a backup.
    DataRemembered,
    /// A hook that comes while a daemon works is forgotten.
    HookForgotten,
    /// A daemon whose commit is not deployed for a reason waits for hosts or hooks, without an end.
    WaitsForHostsAlone,
    /// A daemon reverts the same change whenever it comes back.
    HealsForEver,
    /// A daemon that leads from now on doesn't ask what the one before has reverted.
    HealsNotInherited,
    /// A daemon tries a commit again that could not be deployed, whatever was pushed since.
    OvertakenRetried,
    /// A daemon publishes the cluster as it was when it was first read.
    StaleStatus,
    /// A daemon says that the tree is in sync as of its last reading, although writes wait to be compared.
    InSyncUnverified,
    /// A daemon keeps the session of a lock that it has released, although a backup has brought the lock back.
    OldLockKept,
    /// A daemon on standby takes itself for the leader, and deploys and notifies beside the other one.
    TwoLeaders,
    /// A daemon believes what it has read of the tree although its connection was broken since.
    TreeKept,
    /// A daemon drops every other report of what was written.
    ReportsDropped,
    /// A backup that does not fit into the transaction of its plan is taken for written.
    BackupNotAwaited,
    /// A sync that was to keep drift overwrites it.
    DriftOverwritten,
    /// An agent holds a `lock` only as long as its session.
    LockEndsWithSession,
    /// The candidates of a role are ephemeral.
    RoleEndsWithSession,
    /// The slots of `max_parallel` are ephemeral.
    SlotEndsWithSession,
    /// An agent takes the slot of another agent with its name for its own.
    TwinsSlotFreed,
    /// An agent does not see that another one with its name is deploying.
    TwinIgnored,
    /// An agent releases its locks while the command of its killed predecessor runs on.
    LeftoverRuns,
    /// A sync knows no canary that has no session.
    AbsentCanarySkipped,
    /// An agent whose session ends during a deploy registers again only afterwards.
    AwayWhileDeploying,
    /// A host's node does not say that it is deploying.
    DeployUnreported,
    /// A transaction is sent after a reconnect, and the state is not read again.
    RestoreUnnoticed,
    /// A stage knows of another cluster's failure and turn only in memory, and forgets them at a restart.
    FailureForgotten,
    /// A cluster takes a turn of `max_parallel` by what its own replica knows.
    TurnNotClaimed,
    /// A commit with the tree of one that failed gets a new chance.
    FailedTreeRetried,
    /// A commit passes although somebody has changed its znodes by hand.
    HandEditPasses,
    /// A stop during a watch holds back no other cluster.
    StopUnnoticed,
    /// Only failed checks in a row fail a commit.
    FlappingPasses,
    /// A commit goes on although a newer one has reverted it during its soak.
    RevertUnnoticed,
    /// An automatic rollback leaves the top-level znodes that the failed commit created.
    NewRootLeft,
    /// Notifications come from the newest verdict alone.
    FailureNotNotified,
    /// A sync without the configuration of the stages deploys the newest commit.
    StagesBypassed,
    /// A commit passes without its soak.
    SoakSkipped,
    /// An approval admits the newest commit that has passed, whichever was reviewed.
    ApprovesNewest,
    /// A reload without a verdict is no longer owed.
    ReloadForgotten,
    /// A replica that a reload has skipped is not recorded.
    ReplicaForgotten,
    /// A damaged record is taken for an absent one.
    UnreadableIsEmpty,
    /// A host's failure is always blamed on the commit.
    CommitBlamedForHost,
    /// The hosts are blamed for every commit that was rolled back.
    HostsBlamedForCommit,
    /// An automatic sync does not check the pauses under the lock.
    PauseUnchecked,
    /// An agent does not store the writes of `/hosts` that it has seen.
    AgentForgetsWrites,
    /// A daemon does not store the write of `/hosts` that it has seen.
    DaemonForgetsHosts,
    /// The passes and approvals of a commit's ancestors still count after a force push has removed that commit.
    AncestorOutlivesForcePush,
    /// A command does not see the record of the cluster's safeguards.
    SafeguardsUnread,
    /// A rollback from a machine without Solr owes no reload.
    ReloadNotLeft,
    /// The plan of a new commit ends without a next step.
    PlanOffersNoSync,
}

impl Bug {
    /// Returns whether only seeds with stages can show it.
    pub fn needs_stages(self) -> bool {
        self >= Bug::FailureForgotten
    }

    /// Returns whether only the seeds of the law of next steps can show it.
    pub fn needs_operator(self) -> bool {
        self >= Bug::CommitBlamedForHost
    }
}

/// Alters messages between exchanges and the world.
#[derive(Clone, Debug, Default)]
pub struct Tampering {
    bug: Option<Bug>,
    /// Whether an answer about our candidate was already withheld.
    has_lied: Rc<Cell<bool>>,
}

impl Tampering {
    /// Returns the tampering of this bug; without a bug it does nothing.
    pub fn of(bug: Option<Bug>) -> Tampering {
        Tampering {
            bug,
            ..Tampering::default()
        }
    }

    /// Returns the bug.
    pub fn bug(&self) -> Option<Bug> {
        self.bug
    }

    /// Returns the request to send, or the answer to one that the bug suppresses.
    pub fn ask(&self, ask: ZkRequest) -> Result<ZkRequest, ZkReply> {
        match (self.bug, ask) {
            // As if the answer had been lost: the candidate is looked up by its name, which others have too.
            (Some(Bug::OwnerIgnored), ZkRequest::Create(NewNode::EphemeralSequential { .. }))
                if !self.has_lied.replace(true) =>
            {
                Err(ZkReply::Lost("the bug".to_owned()))
            }
            (Some(bug), ZkRequest::Create(NewNode::Other(path, data, kind))) => {
                let kind = match (bug, path.as_str()) {
                    (Bug::LockEndsWithSession, path)
                        if path.starts_with("/agent-locks/held") && path.ends_with("/0") =>
                    {
                        Kind::Open(Mode::Ephemeral)
                    }
                    (Bug::RoleEndsWithSession, path) if path.starts_with("/role-locks/") => {
                        Kind::Open(Mode::EphemeralSequential)
                    }
                    (Bug::SlotEndsWithSession, path) if path.starts_with(SLOTS_PATH) => {
                        Kind::Open(Mode::Ephemeral)
                    }
                    _ => kind,
                };
                Ok(ZkRequest::Create(NewNode::Other(path, data, kind)))
            }
            (Some(Bug::DeployUnreported), ZkRequest::Set(path, data, at)) => Ok(ZkRequest::Set(
                path,
                replaced(&data, ":\"deploying\"", ":\"done\""),
                at,
            )),
            (Some(Bug::FlappingPasses), ZkRequest::Set(path, data, at)) => Ok(ZkRequest::Set(
                path,
                replaced(&data, "\"failed_checks\":", "\"hidden\":"),
                at,
            )),
            (Some(Bug::HealsForEver), ZkRequest::Set(path, ..)) if path.as_str() == HEALS_PATH => {
                Err(ZkReply::Refused(None, OpFault::NoNode))
            }
            (_, ask) => Ok(ask),
        }
    }

    /// Returns what the exchange receives.
    pub fn heard(&self, ask: &ZkRequest, heard: ZkReply) -> ZkReply {
        match (self.bug, heard) {
            (Some(Bug::TwinIgnored), ZkReply::Found(found)) if ask.subject().1.starts_with(ROSTER_PATH) => {
                ZkReply::Found(
                    found
                        .into_iter()
                        .map(|found| hidden(found, "deploying"))
                        .collect(),
                )
            }
            (Some(Bug::TwinsSlotFreed), ZkReply::Found(found)) if ask.subject().1.starts_with(SLOTS_PATH) => {
                ZkReply::Found(found.into_iter().map(|found| hidden(found, "at")).collect())
            }
            (Some(Bug::HealsNotInherited | Bug::HealsForEver), ZkReply::Found(mut found)) => {
                if let ZkRequest::Read(reads) = ask
                    && let Some(place) = reads.iter().position(|read| read.path().as_str() == HEALS_PATH)
                {
                    found[place] = Found::Absent;
                }
                ZkReply::Found(found)
            }
            (Some(Bug::StagesBypassed), ZkReply::Found(found)) => ZkReply::Found(
                found
                    .into_iter()
                    .map(|found| hidden(without_safeguards(found), "stage"))
                    .collect(),
            ),
            (Some(Bug::SafeguardsUnread), ZkReply::Found(found)) => {
                ZkReply::Found(found.into_iter().map(without_safeguards).collect())
            }
            (Some(Bug::UnreadableIsEmpty), ZkReply::Found(found)) => {
                let emptied = |found| match found {
                    Found::Data(data, _) if &data[..] == DAMAGED => Found::Absent,
                    found => found,
                };
                ZkReply::Found(found.into_iter().map(emptied).collect())
            }
            // The newest candidate sees no other.
            (Some(Bug::TwoLeaders), ZkReply::Found(found)) if ask.subject().1 == LEADER_PATH => {
                ZkReply::Found(found.into_iter().map(without_the_first_child).collect())
            }
            (Some(Bug::OwnerIgnored), ZkReply::Stat(Some(stat), session)) => {
                let ephemeral_owner = session;
                ZkReply::Stat(
                    Some(Stat {
                        ephemeral_owner,
                        ..stat
                    }),
                    session,
                )
            }
            (_, heard) => heard,
        }
    }

    /// Returns the id of the next candidate.
    pub fn id(&self, id: String) -> String {
        match self.bug {
            Some(Bug::OwnerIgnored) => "0".repeat(id.len()),
            _ => id,
        }
    }

    /// Returns the writes of an intervention.
    pub fn intervention(&self, mut ops: Vec<Op>) -> Vec<Op> {
        if self.bug == Some(Bug::StopNoteForgotten) {
            ops.retain(|op| op.path().as_str() != STATE_PATH);
        }
        ops
    }

    /// Returns whether a transaction whose reply was lost is sent again unchanged.
    pub fn sends_twice(&self) -> bool {
        self.bug == Some(Bug::BlindRetry)
    }

    /// Returns the writes of a transaction; `None` for one that is left out.
    pub fn writes(&self, multi: &Multi, mut writes: Vec<Write>) -> Option<Vec<Write>> {
        let (Some(bug), Some((commitment, index))) = (self.bug, multi.place()) else {
            return Some(writes);
        };
        let all = commitment.transactions();
        let (head, changes) = (all[index].head.len(), all[index].changes.len());
        match bug {
            Bug::BackupNotAwaited if commitment.plan().changes.is_empty() => {
                writes.retain(|write| !path_of(write).starts_with("/treekeeper/backups/"))
            }
            Bug::NoFence => writes.retain(|write| !is_of_a_candidate(write)),
            Bug::NoHostsCheck | Bug::StopOverwritten => {
                at_any_version(&mut writes, |path| path == HOSTS_PATH)
            }
            Bug::StateUnchained => at_any_version(&mut writes, |path| path == STATE_PATH),
            Bug::AnyVersion => at_any_version(&mut writes[head..head + changes], |_| true),
            Bug::VersionFirst if index == 0 && all.len() > 1 => {
                name_the_end(&mut writes, &all[all.len() - 1])
            }
            Bug::NoMarker if commitment.plan().changes.is_empty() => {}
            Bug::NoMarker if index == 0 && all.len() > 1 => return None,
            Bug::NoMarker if all.len() > 1 => expect_no_marker(&mut writes, &all[0]),
            Bug::DeletesFromTheRoot => reverse_deletes(&mut writes[head..head + changes]),
            _ => {}
        }
        Some(writes)
    }
}

/// Returns what a read has found, without one key of its JSON object.
pub fn hidden(found: Found, key: &str) -> Found {
    match found {
        Found::Data(data, stat) => Found::Data(
            replaced(&data, &format!("\"{key}\":"), "\"hidden\":").into(),
            stat,
        ),
        found => found,
    }
}

fn without_safeguards(found: Found) -> Found {
    match found {
        Found::Data(data, _) if data.starts_with(br#"{"safeguards":"#) => Found::Absent,
        found => found,
    }
}

fn without_the_first_child(found: Found) -> Found {
    match found {
        Found::Children(mut names) if names.len() > 1 => {
            names.sort_by_key(|name| name.rsplit('-').next().map(str::to_owned));
            Found::Children(names.split_off(1))
        }
        found => found,
    }
}

fn replaced(data: &[u8], from: &str, to: &str) -> Vec<u8> {
    String::from_utf8_lossy(data).replace(from, to).into_bytes()
}

/// Returns whether a write checks or deletes a candidate of the lock.
///
/// Deletes count too: without a fence, they alone would notice that a candidate is gone already.
fn is_of_a_candidate(write: &Write) -> bool {
    let path = path_of(write);
    QUEUES.iter().any(|queue| path.starts_with(queue))
}

fn path_of(write: &Write) -> &str {
    match write {
        Write::Create(create) => &create.path,
        Write::Delete(delete) => &delete.path,
        Write::SetData(set) => &set.path,
        Write::Check(check) => &check.path,
    }
}

fn version_of(write: &mut Write) -> Option<&mut i32> {
    match write {
        Write::Create(_) => None,
        Write::Delete(delete) => Some(&mut delete.version),
        Write::SetData(set) => Some(&mut set.version),
        Write::Check(check) => Some(&mut check.version),
    }
}

fn at_any_version(writes: &mut [Write], is_meant: impl Fn(&str) -> bool) {
    for write in writes.iter_mut().filter(|write| is_meant(path_of(write))) {
        if let Some(version) = version_of(write) {
            *version = -1;
        }
    }
}

/// Gives the marker the data of `/hosts` that the end has.
fn name_the_end(writes: &mut [Write], end: &Transaction) {
    let named = end.head.iter().find_map(|op| match op {
        Op::Set(path, data, _) if path.as_str() == HOSTS_PATH => Some(data),
        _ => None,
    });
    for write in writes {
        if let (Write::SetData(set), Some(data)) = (write, named)
            && set.path == HOSTS_PATH
        {
            set.data = data[..].into();
        }
    }
}

/// After the marker is left out, makes all later transactions expect the versions that were read.
fn expect_no_marker(writes: &mut [Write], marker: &Transaction) {
    let is_written = |path: &str| {
        let mut sets = marker.head.iter().filter(|op| matches!(op, Op::Set(..)));
        sets.any(|op| op.path().as_str() == path)
    };
    for write in writes.iter_mut().filter(|write| is_written(path_of(write))) {
        if let Some(version) = version_of(write) {
            *version -= 1;
        }
    }
}

fn reverse_deletes(changes: &mut [Write]) {
    let begin = changes.iter().position(|write| matches!(write, Write::Delete(_)));
    let begin = begin.unwrap_or(changes.len());
    changes[begin..].reverse();
}
