//! The decision of an intervention, based on a reading of the cluster: no change, a refusal, or one transaction.

use jiff::Timestamp;
use treekeeper_model::cluster::{
    CarriedVersion, ClusterReading, ClusterState, HEALTH_CHECK, PauseNote, STATE_PATH, StateNode, StopNote,
};
use treekeeper_model::code::Code;
use treekeeper_model::{
    ClusterVersion, DataVersion, Failure, Observed, Properties, Revision, Text, Value, ZnodePath, encode,
    json_value, utc,
};
use treekeeper_secrets::masked_reason;

use super::{Command, Ending, Refusal};
use crate::gate::{HostConvergence, HostRules};
use crate::operation::Op;

/// The action that follows from a reading.
pub(super) enum Decision {
    /// Nothing is written.
    End(Ending),
    /// One transaction is written.
    Write(Vec<Op>, Effect),
}

/// The result of a transaction that is applied.
pub(super) struct Effect {
    /// The new version of `/hosts`, if it changes.
    pub(super) version: Option<ClusterVersion>,
    pub(super) ending: Ending,
}

/// Why a cluster is stopped.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Operator,
    FailedDeploy,
}

/// Decides the effect of a command on the cluster as it was read.
pub(super) fn decide(command: &Command, by: &str, at: Timestamp, cluster: &ClusterReading) -> Decision {
    match command {
        Command::Stop { reason } => stop(cluster, by, at, reason.as_deref(), Cause::Operator),
        Command::EndPause { .. } if is_stopped(cluster) => {
            Decision::End(Ending::Refused(Refusal::NotOnlyPaused))
        }
        Command::Resume { version, force } | Command::EndPause { version, force } => {
            resume(cluster, version.as_deref(), *force, at)
        }
        Command::Pause { reason } => pause(cluster, by, at, reason.as_deref()),
        Command::Unpin => unpin(cluster),
        // Put back a pin that a restore of the servers has lost, unless the state has caught up since.
        Command::Repin { pin, generation } => match state_of(cluster) {
            Some(mut state) if state.generation < *generation && state.pinned.as_ref() != Some(pin) => {
                state.pinned = Some(pin.clone());
                write(cluster, None, Some(state), Ending::Repinned)
            }
            _ => Decision::End(Ending::Repinned),
        },
        // An agent may stop the cluster only while `/hosts` names the version that failed, and while its host
        // is registered, which the added check enforces.
        Command::StopFailed {
            version,
            host,
            reason,
        } => {
            let named = cluster
                .hosts_node
                .as_ref()
                .and_then(|node| node.properties.get("version"));
            if named != Some(version) {
                return Decision::End(Ending::Refused(Refusal::Overtaken));
            }
            let mut decision = stop(cluster, by, at, Some(reason), Cause::FailedDeploy);
            if let Decision::Write(ops, _) = &mut decision {
                ops.insert(0, Op::Check(host.clone(), DataVersion::ANY));
            }
            decision
        }
    }
}

/// Returns whether the cluster is stopped by a stop of this very operator and time.
pub(super) fn is_stopped_by(cluster: &ClusterReading, by: &str, at: Timestamp) -> bool {
    let is_noted = cluster.known_state().is_some();
    let note = cluster.stop_note();
    is_stopped(cluster) && (!is_noted || note.is_some_and(|note| note.by == by && note.at == utc(at)))
}

fn is_stopped(cluster: &ClusterReading) -> bool {
    cluster.hosts_node.is_some() && cluster.version() == Ok(ClusterVersion::Stop)
}

/// Returns the state for a write of `/hosts` that chooses no version.
fn state_of(cluster: &ClusterReading) -> Option<Box<ClusterState>> {
    let mut state = Box::new(cluster.known_state()?.clone());
    state.carried = cluster.hosts_node.as_ref().and_then(|node| {
        Some(CarriedVersion {
            chosen: node.choosing_write(state.carried)?,
            through: node.data_version.0.wrapping_add(1),
        })
    });
    Some(state)
}

/// Raises ALL STOP by setting the version in `/hosts` to null, and records the stop in the state.
///
/// A second stop may add a reason, but keeps the first stop's author and previous version; without a reason
/// it writes nothing.
fn stop(cluster: &ClusterReading, by: &str, at: Timestamp, reason: Option<&str>, cause: Cause) -> Decision {
    // Only the state could tell where the hosts are, and a stop at another znode would stop nothing.
    if let (None, Some(fault)) = (&cluster.hosts_node, cluster.state.fault()) {
        let failure = Failure::new(format!(
            "{} does not exist, and {fault}; nothing was stopped",
            cluster.hosts_path
        ));
        return Decision::End(Ending::Failed(failure.with_code(Code::STATE_UNREADABLE)));
    }

    let already = is_stopped(cluster);
    let mut state = state_of(cluster);
    let ending = Ending::Stopped {
        has_hosts: true,
        already,
        is_reason_kept: state.is_some() || reason.is_none(),
        state_fault: cluster.state.fault().cloned(),
        // Without a state, the replaced version cannot be stored for a resume, so it is reported.
        unkept: match &state {
            None if !already => cluster.version().ok(),
            _ => None,
        },
    };
    let adds_nothing = state.is_none() || reason.is_none();
    if already && adds_nothing {
        return Decision::End(ending);
    }
    if let Some(state) = &mut state {
        let mut note = note(cluster, by, at, reason, cause);
        note.is_failure |= cause == Cause::FailedDeploy;
        state.stop = Some(note);
    }
    write(cluster, Some(Value::Null), state, ending)
}

/// Returns the record of a stop: a new one, or the existing one with this reason added.
fn note(cluster: &ClusterReading, by: &str, at: Timestamp, reason: Option<&str>, cause: Cause) -> StopNote {
    // The data version that `/hosts` has after this change.
    let hosts_data_version = Some(match &cluster.hosts_node {
        Some(node) => node.data_version.0.wrapping_add(1),
        None => 0,
    });

    match cluster.stop_note() {
        Some(note) => StopNote {
            reason: match (reason, &note.reason) {
                // Keep the first reason, above all that of a host that reports its failure.
                (Some(new), Some(old)) if note.by != by => {
                    Some(masked_reason(&format!("{old}; {by}: {new}")))
                }
                (new, old) => new.map(masked_reason).or(old.clone()),
            },
            added: match reason {
                Some(new)
                    if note.is_automatic()
                        && note.by != by
                        && by != HEALTH_CHECK
                        && cause == Cause::Operator =>
                {
                    let earlier = note
                        .added
                        .as_ref()
                        .map(|old| format!("{old}; "))
                        .unwrap_or_default();
                    Some(masked_reason(&format!("{earlier}{by}: {new}")))
                }
                _ => note.added.clone(),
            },
            hosts_data_version,
            ..note.clone()
        },
        None => StopNote {
            reason: reason.map(masked_reason),
            by: by.to_owned(),
            at: utc(at),
            replaced: if is_stopped(cluster) {
                None
            } else {
                version_json(cluster)
            },
            hosts_data_version,
            is_failure: false,
            added: None,
        },
    }
}

fn version_json(cluster: &ClusterReading) -> Option<String> {
    let value = cluster.hosts_node.as_ref()?.properties.get("version")?;
    String::from_utf8(value.to_json()).ok()
}

/// Lifts a stop or a pause by setting the version in `/hosts`.
fn resume(cluster: &ClusterReading, wanted: Option<&str>, force: bool, at: Timestamp) -> Decision {
    let version = match resumed_version(cluster, wanted) {
        Ok(version) => version,
        Err(refusal) => return Decision::End(Ending::Refused(refusal)),
    };

    let mut state = state_of(cluster);
    if let Some(state) = &mut state {
        note_failure_on_target(state, cluster, at);
        state.stop = None;
        state.pause.take_if(|_| version != Value::Bool(false));
    }

    let resumed = ClusterVersion::from_value(&version);
    let is_elsewhere = |commit: &Revision| {
        !cluster.state.is_applying() && resumed != ClusterVersion::Paused && !resumed.is(commit)
    };
    let deployed = cluster.known_state().and_then(|state| state.commit.clone());
    let tree_at = deployed.filter(is_elsewhere);

    // Without `--force`, hosts must not deploy a named version against the tree of another commit.
    if let Some(tree_at) = &tree_at
        && wanted.is_some()
        && !force
    {
        let tree_at = tree_at.clone();
        if running(cluster).is_some() {
            return Decision::End(Ending::Refused(Refusal::Elsewhere(tree_at)));
        }
        // Lift the stop, but leave the hosts paused, which the version `false` means.
        let wanted = resumed;
        let held = Some(Value::Bool(false));
        return write(cluster, held, state, Ending::Held { wanted, tree_at });
    }

    if let Some(state) = &mut state
        && wanted.is_some()
    {
        state.carried = None;
    }
    let ending = Ending::Resumed {
        has_hosts: true,
        failed: None,
        is_applying: cluster.state.is_applying(),
        tree_at,
        version: resumed,
    };
    write(cluster, Some(version), state, ending)
}

/// Records that the hosts which failed a commit have failed on the rollback's target too. A resume ends the evidence.
fn note_failure_on_target(state: &mut ClusterState, cluster: &ClusterReading, now: Timestamp) {
    let failure = HostConvergence::of(cluster, &HostRules::default(), now).failure;
    if state.undone_deployment().is_some()
        && let Some((undone, failure)) = state.undone.as_mut().zip(failure)
        && !undone.failed_hosts.is_empty()
    {
        undone.have_hosts_failed_again |= undone
            .failed_hosts
            .iter()
            .all(|host| failure.hosts.contains(host));
    }
}

/// Returns the version to put back.
fn resumed_version(cluster: &ClusterReading, wanted: Option<&str>) -> Result<Value, Refusal> {
    let text = |text: &str| Value::String(Text::from(text));
    if cluster.state.is_applying() {
        return Ok(Value::Bool(false));
    }
    if let Some(wanted) = wanted {
        return Ok(text(wanted));
    }
    if let Some(running) = running(cluster) {
        return Err(Refusal::Running(running));
    }
    let noted = cluster.stop_note().and_then(|note| note.replaced.as_deref());
    let replaced = noted
        .and_then(|json| json_value(json.as_bytes()))
        .filter(|value| {
            !matches!(
                ClusterVersion::from_value(value),
                ClusterVersion::Stop | ClusterVersion::Invalid(_)
            )
        });
    let deployed = || Some(text(cluster.known_state()?.commit.as_ref()?.as_str()));
    replaced.or_else(deployed).ok_or(Refusal::NoVersion)
}

/// Returns the version of a cluster that runs as it should.
fn running(cluster: &ClusterReading) -> Option<ClusterVersion> {
    cluster.hosts_node.as_ref()?;
    let version = cluster.version().ok()?;
    (!matches!(version, ClusterVersion::Stop | ClusterVersion::Paused)).then_some(version)
}

fn pause(cluster: &ClusterReading, by: &str, at: Timestamp, reason: Option<&str>) -> Decision {
    if is_stopped(cluster) {
        return Decision::End(Ending::Refused(Refusal::Stopped));
    }
    // A version of False that another client has set holds no sync until it gets a note.
    let can_note =
        cluster.known_state().is_some() && cluster.are_hosts_paused() && cluster.pause_note().is_none();
    if cluster.hosts_node.is_some() && cluster.version() == Ok(ClusterVersion::Paused) && !can_note {
        return Decision::End(Ending::Paused);
    }
    let mut state = state_of(cluster);
    if let Some(state) = &mut state {
        state.pause = state.carried.map(|carried| PauseNote {
            by: by.to_owned(),
            at: utc(at),
            reason: reason.map(masked_reason),
            chosen: carried.chosen,
        });
    }
    write(cluster, Some(Value::Bool(false)), state, Ending::Paused)
}

fn unpin(cluster: &ClusterReading) -> Decision {
    let state = state_of(cluster);
    let Some((mut state, pin)) = state.and_then(|state| state.pinned.clone().map(|pin| (state, pin))) else {
        return Decision::End(Ending::Unpinned {
            pin: None,
            rejected: None,
            is_paused: false,
        });
    };
    state.pinned = None;
    // The write of `/hosts` must not make the note of a stop look like that of an earlier one.
    if cluster.stop_note().is_some()
        && let Some(note) = &mut state.stop
    {
        note.hosts_data_version = state.carried.map(|carried| carried.through);
    }
    let ending = Ending::Unpinned {
        pin: Some((pin, Box::new(cluster.clone()))),
        rejected: None,
        is_paused: false,
    };
    write(cluster, None, Some(state), ending)
}

/// Returns the transaction that sets the version, or leaves it, and writes the state if there is one.
///
/// `/hosts` is always written. A write of the state alone could produce the data version that a later batch of a
/// running sync expects, before the preceding batch is applied.
fn write(
    cluster: &ClusterReading,
    version: Option<Value>,
    state: Option<Box<ClusterState>>,
    ending: Ending,
) -> Decision {
    let kept = || cluster.hosts_node.as_ref()?.properties.get("version").cloned();
    let hosts = cluster.hosts_path.path().clone();
    let mut ops = Vec::new();
    match (&cluster.hosts_node, version.clone().or_else(kept)) {
        // Without a version no sync is running.
        (_, None) => {}
        (Some(node), Some(version)) => {
            ops.push(Op::Set(hosts, node.data_with_version(version), node.data_version));
        }
        (None, Some(version)) => {
            let properties = Properties::from_entries(vec![(Text::from("version"), version)]);
            ops.push(Op::Create(hosts, encode(&properties).unwrap_or_default()));
        }
    }

    if let (Some(state), Observed::Known(StateNode::Present(_, read))) = (state, &cluster.state) {
        let read: DataVersion = *read;
        ops.push(Op::Set(ZnodePath::fixed(STATE_PATH), state.to_bytes(), read));
    }

    let version = version.as_ref().map(ClusterVersion::from_value);
    Decision::Write(ops, Effect { version, ending })
}
