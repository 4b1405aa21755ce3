//! Interventions: their requests, their writes, and their recovery from lost replies.

use std::fmt::Write;

use futures_util::FutureExt;
use insta::assert_snapshot;
use treekeeper_model::cluster::{ClusterState, HostsNode, LockStyle, StateNode, StateReading, StopNote};
use treekeeper_model::{DataVersion, FailureKind, Observed, Revision, Zxid};
use treekeeper_secrets::masked_reason;

use super::*;

const AT: &str = "2026-01-02T03:04:05Z";

/// A reading of a cluster: the version of `/hosts` at data version 7, and a state that names `c0ffee` as deployed.
#[derive(Clone)]
struct Cluster {
    hosts: Option<(&'static str, i32)>,
    state: Option<ClusterState>,
}

impl Cluster {
    fn at(version: &'static str) -> Cluster {
        let mut state = ClusterState::initial(LockStyle::Zktools, "jim@web", AT);
        state.commit = Revision::parse(&"c0ffee".repeat(7)[..40]);
        Cluster {
            hosts: Some((version, 7)),
            state: Some(state),
        }
    }

    fn without_state(version: &'static str) -> Cluster {
        Cluster {
            state: None,
            ..Cluster::at(version)
        }
    }

    /// The same, stopped by somebody when `/hosts` got this data version.
    fn stopped_by(mut self, by: &str, replaced: &str, data_version: i32) -> Cluster {
        self.hosts = Some(("null", data_version));
        if let Some(state) = &mut self.state {
            state.stop = Some(StopNote {
                is_failure: false,
                added: None,
                reason: Some(masked_reason("fire")),
                by: by.to_owned(),
                at: AT.to_owned(),
                replaced: Some(replaced.to_owned()),
                hosts_data_version: Some(data_version),
            });
        }
        self
    }

    fn with_state(mut self, change: impl Fn(&mut ClusterState)) -> Cluster {
        self.state.iter_mut().for_each(change);
        self
    }

    fn answer(&self) -> Answer {
        let node = |(version, data_version): &(&str, i32)| {
            HostsNode::new(
                format!("{{\"version\":{version},\"note\":1}}").as_bytes(),
                DataVersion(*data_version),
            )
        };
        let state = match &self.state {
            None => Observed::Known(StateNode::Absent),
            Some(state) => StateReading::new(&state.to_bytes(), DataVersion(3), Zxid(1)),
        };
        Answer::Cluster(Box::new(ClusterReading {
            hosts_node: self.hosts.as_ref().map(node),
            hosts: Vec::new(),
            state,
            history: None,
            denied: Vec::new(),
            is_state_gone: false,
            ..ClusterReading::never_synced()
        }))
    }
}

fn stop(reason: Option<&str>) -> Command {
    Command::Stop {
        reason: reason.map(str::to_owned),
    }
}

const RESUME: Command = Command::Resume {
    version: None,
    force: false,
};

fn lost() -> Answer {
    let mut failure = Failure::new("the session was lost");
    failure.kind = FailureKind::SessionLost;
    Answer::Failed(failure)
}

/// A scripted answer to a request.
#[derive(Clone, Debug)]
enum Answer {
    /// A wait is over.
    Nothing,
    Cluster(Box<ClusterReading>),
    Written,
    Refused(OpFault),
    Lost,
    Failed(Failure),
}

/// A shell that gives scripted answers and records the requests.
struct Script<'a> {
    answers: std::slice::Iter<'a, Answer>,
    requests: String,
    is_reopened: bool,
}

impl Script<'_> {
    fn answer(&mut self, request: &str) -> Answer {
        writeln!(self.requests, "{request}").unwrap();
        self.answers.next().unwrap().clone()
    }
}

impl InterventionShell for Script<'_> {
    async fn read_cluster(&mut self, depth: Depth) -> Result<ClusterReading, Failure> {
        let verb = if self.is_reopened { "reopen" } else { "read" };
        match self.answer(&format!("{verb} {depth:?}")) {
            Answer::Cluster(cluster) => Ok(*cluster),
            Answer::Failed(failure) => Err(failure),
            answer => panic!("a read was answered with {answer:?}"),
        }
    }

    async fn write(&mut self, ops: Vec<Op>) -> Result<WriteOutcome, Failure> {
        let ops = ops.iter().map(op).collect::<Vec<_>>().join(", ");
        match self.answer(&format!("write {ops}")) {
            Answer::Written => Ok(WriteOutcome::Written),
            Answer::Refused(cause) => Ok(WriteOutcome::Refused(cause)),
            Answer::Lost => Ok(WriteOutcome::Lost),
            Answer::Failed(failure) => Err(failure),
            answer => panic!("a write was answered with {answer:?}"),
        }
    }

    async fn wait(&mut self, _: Duration) {
        assert!(matches!(self.answer("wait"), Answer::Nothing));
    }

    async fn reopen(&mut self) -> Result<(), Failure> {
        self.is_reopened = true;
        Ok(())
    }
}

/// Returns every request of an intervention by `ops@bastion`, given these answers in turn, and its ending.
fn conversation(command: Command, answers: &[Answer]) -> String {
    let intervention = Intervention::new(command, "ops@bastion", AT.parse().unwrap());
    let mut script = Script {
        answers: answers.iter(),
        requests: String::new(),
        is_reopened: false,
    };
    let ended = intervention.run(&mut script).now_or_never().unwrap();
    assert_eq!(script.answers.len(), 0, "answers are left over");
    format!("{}{}\n", script.requests, ending(&ended))
}

/// Formats an operation with the relevant parts of its data.
fn op(op: &Op) -> String {
    let said = |data: &[u8]| {
        let json: serde_json::Value = serde_json::from_slice(data).unwrap();
        match json.get("phase") {
            None => json.to_string(),
            Some(_) => format!("stop {}, pin {}", json["stop"], json["pinned"]),
        }
    };
    match op {
        Op::Create(path, data) => format!("create {path} {}", said(data)),
        Op::Set(path, data, version) => format!("{path}@{} {}", version.0, said(data)),
        other => format!("{other:?}"),
    }
}

fn ending(ending: &Ending) -> String {
    match ending {
        Ending::Stopped {
            already,
            is_reason_kept,
            unkept,
            ..
        } => format!("stopped, already {already}, reason kept {is_reason_kept}, unkept {unkept:?}"),
        Ending::Resumed {
            version, is_applying, ..
        } => format!("resumed at {version}, applying {is_applying}"),
        Ending::Held { wanted, tree_at } => format!("held, wanted {}, tree at {tree_at:.12}", wanted.short()),
        Ending::Paused => "paused".to_owned(),
        Ending::Repinned => "pinned again".to_owned(),
        Ending::Unpinned { pin, .. } => {
            format!("unpinned, was {:?}", pin.as_ref().map(|(pin, _)| &pin.by))
        }
        Ending::Refused(refusal) => {
            let failure = Failure::from(refusal);
            format!("refused[{}]: {failure}", failure.code.unwrap())
        }
        Ending::Failed(failure) => format!("failed: {failure}"),
        Ending::Unknown(doubt) => format!("unknown: {doubt}"),
    }
}

#[test]
fn stop_records_the_version_it_replaced() {
    let said = conversation(
        stop(Some("fire")),
        &[Cluster::at("\"v1\"").answer(), Answer::Written],
    );
    assert_snapshot!(said, @r#"
    read Versions
    write /hosts@7 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"ops@bastion","hosts_data_version":8,"reason":"fire","replaced":"\"v1\""}, pin null
    stopped, already false, reason kept true, unkept None
    "#);
    let said = conversation(
        stop(None),
        &[Cluster::without_state("\"v1\"").answer(), Answer::Written],
    );
    assert_snapshot!(said, @r#"
    read Versions
    write /hosts@7 {"note":1,"version":null}
    stopped, already false, reason kept true, unkept Some(Text("v1"))
    "#);
}

#[test]
fn repeated_stop_writes_only_when_it_adds_a_reason() {
    let stopped = Cluster::at("null").stopped_by("jim@web", "\"v1\"", 9);
    assert_snapshot!(conversation(stop(None), &[stopped.answer()]), @"
    read Versions
    stopped, already true, reason kept true, unkept None
    ");
    let said = conversation(stop(Some("flood")), &[stopped.answer(), Answer::Written]);
    assert_snapshot!(said, @r#"
    read Versions
    write /hosts@9 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"jim@web","hosts_data_version":10,"reason":"fire; ops@bastion: flood","replaced":"\"v1\""}, pin null
    stopped, already true, reason kept true, unkept None
    "#);
    let by_an_agent = Cluster::at("null");
    assert_snapshot!(conversation(stop(None), &[by_an_agent.answer()]), @"
    read Versions
    stopped, already true, reason kept true, unkept None
    ");
}

#[test]
fn lost_stop_reply_is_resolved_by_rereading_the_cluster() {
    let running = Cluster::at("\"v1\"").answer();
    let ours = Cluster::at("null")
        .stopped_by("ops@bastion", "\"v1\"", 8)
        .answer();
    let theirs = Cluster::at("null").stopped_by("jim@web", "\"v1\"", 8).answer();
    let nothing = || Answer::Nothing;
    let said = conversation(
        stop(None),
        &[running.clone(), Answer::Lost, nothing(), ours.clone()],
    );
    assert_snapshot!(said, @r#"
    read Versions
    write /hosts@7 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"ops@bastion","hosts_data_version":8,"reason":null,"replaced":"\"v1\""}, pin null
    wait
    read Versions
    stopped, already false, reason kept true, unkept None
    "#);
    let said = conversation(stop(None), &[running.clone(), Answer::Lost, nothing(), theirs]);
    assert_snapshot!(said, @r#"
    read Versions
    write /hosts@7 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"ops@bastion","hosts_data_version":8,"reason":null,"replaced":"\"v1\""}, pin null
    wait
    read Versions
    stopped, already true, reason kept true, unkept None
    "#);
    let again = [
        running.clone(),
        Answer::Lost,
        nothing(),
        running.clone(),
        Answer::Written,
    ];
    assert_snapshot!(conversation(stop(None), &again), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"ops@bastion","hosts_data_version":8,"reason":null,"replaced":"\"v1\""}, pin null
    wait
    read Versions
    write /hosts@7 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"ops@bastion","hosts_data_version":8,"reason":null,"replaced":"\"v1\""}, pin null
    stopped, already false, reason kept true, unkept None
    "#);
    assert_snapshot!(conversation(stop(None), &[running.clone(), lost(), ours]), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"ops@bastion","hosts_data_version":8,"reason":null,"replaced":"\"v1\""}, pin null
    reopen Versions
    stopped, already false, reason kept true, unkept None
    "#);
    assert_snapshot!(conversation(stop(None), &[running.clone(), lost(), running.clone()]), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"ops@bastion","hosts_data_version":8,"reason":null,"replaced":"\"v1\""}, pin null
    reopen Versions
    unknown: the connection was lost while setting the cluster version, which now has a different value
    "#);
    assert_snapshot!(conversation(stop(None), &[running, lost(), lost()]), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":null}, /treekeeper/state@3 stop {"at":"2026-01-02T03:04:05Z","by":"ops@bastion","hosts_data_version":8,"reason":null,"replaced":"\"v1\""}, pin null
    reopen Versions
    unknown: the connection was lost while setting the cluster version, which now has a different value
    "#);
}

#[test]
fn version_conflicts_are_retried_a_bounded_number_of_times() {
    let running = Cluster::at("\"v1\"").answer();
    let refused = || Answer::Refused(OpFault::BadVersion);
    let mut answers = Vec::new();
    for _ in 0..TRIES_MAX {
        answers.extend([running.clone(), refused()]);
    }
    answers.push(running.clone());
    let said = conversation(Command::Pause { reason: None }, &answers);
    assert_eq!(
        said.lines().filter(|line| line.starts_with("write")).count(),
        TRIES_MAX
    );
    assert_snapshot!(said.lines().last().unwrap(), @"failed: cannot set the cluster version: other clients changed it 5 times in a row");
    assert_snapshot!(conversation(Command::Pause { reason: None }, &[running, Answer::Refused(OpFault::NoAuth)]), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":false}, /treekeeper/state@3 stop null, pin null
    failed: permission denied when setting the cluster version
    "#);
}

#[test]
fn resume_restores_the_version_from_before_the_stop() {
    let stopped = Cluster::at("null").stopped_by("jim@web", "\"v1\"", 9);
    let said = conversation(RESUME, &[stopped.answer(), Answer::Written]);
    assert_snapshot!(said, @r#"
    read Versions
    write /hosts@9 {"note":1,"version":"v1"}, /treekeeper/state@3 stop null, pin null
    resumed at v1, applying false
    "#);
    let deployed = conversation(RESUME, &[Cluster::at("null").answer(), Answer::Written]);
    assert_snapshot!(deployed, @r#"
    read Versions
    write /hosts@7 {"note":1,"version":"c0ffeec0ffeec0ffeec0ffeec0ffeec0ffeec0ff"}, /treekeeper/state@3 stop null, pin null
    resumed at c0ffeec0ffeec0ffeec0ffeec0ffeec0ffeec0ff, applying false
    "#);
    let named = |force| Command::Resume {
        version: Some("127".to_owned()),
        force,
    };
    let answers = |version| [Cluster::at(version).answer(), Answer::Written];
    assert_snapshot!(conversation(named(true), &answers("true")), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":"127"}, /treekeeper/state@3 stop null, pin null
    resumed at 127, applying false
    "#);
    // Hosts don't run another commit than that of the tree, unless that is forced.
    assert_snapshot!(conversation(named(false), &answers("null")), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":false}, /treekeeper/state@3 stop null, pin null
    held, wanted 127, tree at c0ffeec0ffee
    "#);
    assert_snapshot!(conversation(named(false), &[Cluster::at("\"v1\"").answer()]), @"
    read Versions
    refused[TK1117]: the live tree is at c0ffeec0ffee (the last deployed commit), not at the requested cluster version
    ");
    let applying =
        Cluster::at("null").with_state(|state| state.phase = treekeeper_model::cluster::Phase::Applying);
    assert_snapshot!(conversation(RESUME, &[applying.answer(), Answer::Written]), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":false}, /treekeeper/state@3 stop null, pin null
    resumed at False, applying true
    "#);
}

#[test]
fn resume_and_pause_are_refused_in_invalid_states() {
    assert_snapshot!(conversation(RESUME, &[Cluster::at("\"v1\"").answer()]), @"
    read Versions
    refused[TK1117]: the hosts are neither stopped nor paused: the cluster version is v1
    ");
    assert_snapshot!(conversation(RESUME, &[Cluster::without_state("null").answer()]), @"
    read Versions
    refused[TK1117]: no previous cluster version is recorded
    ");
    assert_snapshot!(conversation(Command::Pause { reason: None }, &[Cluster::at("null").answer()]), @"
    read Versions
    refused[TK1001]: the cluster is stopped, and pausing would lift the stop
    ");
    assert_snapshot!(conversation(Command::Pause { reason: None }, &[Cluster::without_state("false").answer()]), @"
    read Versions
    paused
    ");
    let absent = Cluster {
        hosts: None,
        state: None,
    };
    assert_snapshot!(conversation(Command::Pause { reason: None }, &[absent.answer(), Answer::Written]), @r#"
    read Versions
    write create /hosts {"version":false}
    paused
    "#);
}

#[test]
fn unpin_does_not_change_the_version() {
    let pinned = Cluster::at("\"v1\"").with_state(|state| {
        state.pinned = Some(Pin {
            reason: None,
            commit: Revision::parse(&"c0ffee".repeat(7)[..40]).unwrap(),
            by: "jim@web".to_owned(),
            at: AT.to_owned(),
        });
    });
    let said = conversation(Command::Unpin, &[pinned.answer(), Answer::Written]);
    assert_snapshot!(said, @r#"
    read Versions
    write /hosts@7 {"note":1,"version":"v1"}, /treekeeper/state@3 stop null, pin null
    unpinned, was Some("jim@web")
    "#);
    assert_snapshot!(conversation(Command::Unpin, &[Cluster::at("\"v1\"").answer()]), @"
    read Versions
    unpinned, was None
    ");
    assert_snapshot!(conversation(Command::Unpin, &[pinned.answer(), lost(), pinned.answer()]), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":"v1"}, /treekeeper/state@3 stop null, pin null
    reopen Versions
    unknown: the connection was lost while unpinning, and the cluster is still pinned
    "#);
    assert_snapshot!(conversation(Command::Unpin, &[pinned.answer(), lost(), Cluster::at("\"v1\"").answer()]), @r#"
    read Versions
    write /hosts@7 {"note":1,"version":"v1"}, /treekeeper/state@3 stop null, pin null
    reopen Versions
    unpinned, was Some("jim@web")
    "#);
}
