//! Tests of the conversation: a tiny world answers each request; requests and outcome are reported as text.
//!
//! The world knows nothing of the protocol: it returns the answers that a test has put into it.

mod first_sync;
mod gates;
mod history;
mod lost;
mod ownership;
mod protect;
mod saved;
mod server_check;
mod shape;
mod superseded;
mod unchanged;

use std::collections::VecDeque;
use std::time::Duration;

use treekeeper_model::cluster::{
    ClusterReading, ClusterState, Host, HostsNode, LockStyle, Meaning, Phase, Pin, StateNode, StateReading,
};
use treekeeper_model::history::Entry;
use treekeeper_model::protect::Glob;
use treekeeper_model::{
    Bump, ClusterVersion, DataVersion, Failure, FailureKind, Intent, LiveNode, LiveTree, Observed, OnDrift,
    Overlay, Relation, Revision, SourceFile, Text, Tree, ZnodePath, Zxid,
};
use treekeeper_plan::{BatchLimits, Change, DeleteBudget, Trim};
use treekeeper_secrets::SecretNames;
use treekeeper_sources::LayerLimits;
use treekeeper_treefile::ParseLimits;

use super::stepper::{Answer, Request, Stepper};
use super::*;
use crate::gate::{HostRules, Policy};
use crate::remedies::{Command, sentence, sentences};

const OLD: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
const NEW: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";
const LATER: &str = "dddddddddddddddddddddddddddddddddddddddd";
const ROOT: &str = "cccccccccccccccccccccccccccccccccccccccc";
const SYNC: &str = "5555";

/// The answers that the shell would give.
struct World {
    /// The readings of the cluster, in order; the last one is repeated.
    readings: VecDeque<ClusterReading>,
    files: Vec<(&'static str, &'static str)>,
    /// Those of the deployed commit; empty if it can't be read.
    deployed_files: Vec<(&'static str, &'static str)>,
    protect: Vec<&'static str>,
    live: LiveTree,
    relation: Relation,
    lock: LockAnswer,
    denied: Vec<Denial>,
    /// Answers to `Commit`, `Barrier`, `Reopen`, and by name to anything else, each given once.
    answers: VecDeque<(&'static str, Answer)>,
    /// The requests that were made.
    asked: Vec<String>,
    events: Vec<String>,
    commitments: Vec<Arc<Commitment>>,
}

impl World {
    /// Returns a cluster at OLD with `/a` at 1 and nothing else, and a repository at NEW with `/a` at 2.
    fn new() -> World {
        World {
            readings: VecDeque::from([cluster(&format!("{{\"version\":\"{OLD}\"}}"), clean())]),
            files: vec![("a.zk", "/a\n  v = 2\n")],
            deployed_files: Vec::new(),
            protect: Vec::new(),
            live: live(&[("/a", "{\"v\":1}")]),
            relation: Relation::Forward,
            lock: held(&["/lock/ours"]),
            denied: Vec::new(),
            answers: VecDeque::new(),
            asked: Vec::new(),
            events: Vec::new(),
            commitments: Vec::new(),
        }
    }

    fn answers(mut self, answers: impl IntoIterator<Item = (&'static str, Answer)>) -> World {
        self.answers.extend(answers);
        self
    }

    fn reading(mut self, reading: ClusterReading) -> World {
        self.readings.push_back(reading);
        self
    }

    /// Runs a plain sync and reports it.
    fn sync(self) -> String {
        self.sync_with(|_, _| {})
    }

    /// Runs a sync with options and reports it.
    fn sync_with(mut self, edit: impl FnOnce(&mut SyncOptions, &mut Context)) -> String {
        self.play(edit);
        self.reported()
    }

    fn play(&mut self, edit: impl FnOnce(&mut SyncOptions, &mut Context)) {
        let (mut options, mut context) = (options(), context());
        edit(&mut options, &mut context);
        self.drive(Operation::sync(options, context));
    }

    /// Runs `set /a v=2` and reports it.
    fn edit(mut self) -> String {
        let changes = vec![(Text::from("v"), treekeeper_model::Value::Int(2.into()))];
        let edit = EditOptions {
            dry_run: false,
            policy: Policy::default(),
            base: path("/a"),
            edit: Edit::Properties(changes),
        };
        self.drive(Operation::edit(edit, context()));
        self.reported()
    }

    fn drive(&mut self, operation: Operation) {
        let mut operation = Stepper::new(operation, None);
        let mut answer = Answer::Done;
        for _ in 0..200 {
            let request = operation.next(answer, Timestamp::UNIX_EPOCH);
            for event in operation.take_events() {
                let line = |line| format!("{} {line}", event.level());
                self.events.extend(event.to_string().lines().map(line));
            }
            let name = name(&request);
            if let Request::Done(receipt) = request {
                self.asked.push(end(&receipt));
                return;
            }
            self.asked.push(name.to_owned());
            answer = match self.answers.front() {
                Some((scripted, _)) if *scripted == name => self.answers.pop_front().unwrap().1,
                _ => self.answer(request),
            };
        }
        panic!("it doesn't end: {:?}", self.asked);
    }

    fn answer(&mut self, request: Request) -> Answer {
        match request {
            Request::ReadCluster(_) | Request::Reopen => Answer::Cluster(self.read()),
            Request::Survey(_) | Request::ReadAcls(_) => unreachable!("without rules, no ACL is read"),
            Request::Fetch { .. } => Answer::Fetched {
                branch: None,
                revision: revision(NEW),
                repository: revision(ROOT),
            },
            Request::Relate { .. } => Answer::Relation(self.relation),
            Request::ReadIndexes(_) | Request::ReadBaseline(_) => unreachable!("no Solr is configured"),
            Request::ListBetween { .. } => Answer::Commits(Vec::new()),
            Request::ReadFiles { revision, .. } => match revision.as_str() {
                OLD if self.deployed_files.is_empty() => Answer::Failed(Failure::new("it is gone")),
                OLD => self.files_of(&self.deployed_files),
                _ => self.files_of(&self.files),
            },
            Request::AcquireLock(..) => Answer::Lock(self.lock.clone()),
            Request::ReadCollections(_) => Answer::Collections(Box::new(treekeeper_solr::Znodes {
                tree: self.live.clone(),
                with_deletions: Default::default(),
            })),
            Request::Observe(_) => Answer::Observed(Box::new(self.live.clone())),
            Request::Commit(commitment) => {
                self.commitments.push(commitment);
                Answer::Commit(CommitAnswer::Applied { zxid: None })
            }
            Request::CheckOnServer { commitment, .. } => {
                self.commitments.push(commitment);
                Answer::ServerChecked(ServerCheckAnswer::Accepted)
            }
            Request::CheckAccess(..) => Answer::Denied(self.denied.clone()),
            Request::Barrier => Answer::BarrierAnswered {
                held: true,
                cluster: self.read(),
            },
            Request::ReadPauses => unreachable!("no daemon runs these operations"),
            Request::ReadStore(_) => Answer::Store(Err("there is none".to_owned())),
            Request::Approve(_) | Request::Prepare { .. } | Request::Release | Request::Done(_) => {
                Answer::Done
            }
        }
    }

    fn files_of(&self, files: &[(&str, &str)]) -> Answer {
        let file = |(name, text): &(&str, &str)| SourceFile {
            name: (*name).to_owned(),
            bytes: text.as_bytes().to_vec(),
        };
        Answer::Files {
            files: files.iter().map(file).collect(),
            protect: globs(&self.protect),
        }
    }

    fn read(&mut self) -> ClusterReading {
        match self.readings.len() {
            1 => self.readings[0].clone(),
            _ => self.readings.pop_front().unwrap(),
        }
    }

    /// Returns the requests, the outcome, and the log lines above INFO.
    fn reported(&self) -> String {
        let mut lines = vec![
            self.asked[..self.asked.len() - 1].join(" "),
            self.asked[self.asked.len() - 1].clone(),
        ];
        lines.extend(
            self.events
                .iter()
                .filter(|event| !event.starts_with("INFO"))
                .cloned(),
        );
        assert!(
            self.answers.is_empty(),
            "answers that nobody asked for: {:?} after {lines:?}",
            self.answers
        );
        words(&lines.join("\n"))
    }
}

fn words(text: &str) -> String {
    [(OLD, "OLD"), (NEW, "NEW"), (LATER, "LATER"), (ROOT, "ROOT")]
        .iter()
        .fold(text.to_owned(), |text, (id, word)| {
            // Messages show the first twelve digits.
            text.replace(id, word).replace(&id[..12], word)
        })
}

fn name(request: &Request) -> &'static str {
    match request {
        Request::ReadCluster(_) => "read",
        Request::Fetch { .. } => "fetch",
        Request::Survey(_) | Request::ReadAcls(_) => "acls",
        Request::Relate { .. } | Request::ListBetween { .. } => "relate",
        Request::ReadFiles { .. } => "files",
        Request::Prepare { .. } => "prepare",
        Request::AcquireLock(..) => "lock",
        Request::ReadCollections(_) | Request::ReadIndexes(_) | Request::ReadBaseline(_) => "collections",
        Request::Observe(_) => "observe",
        Request::Approve(_) => "approve",
        Request::ReadPauses => "pauses",
        Request::ReadStore(_) => "store",
        Request::Commit(_) => "commit",
        Request::CheckOnServer { .. } => "check",
        Request::CheckAccess(..) => "access",
        Request::Barrier => "barrier",
        Request::Reopen => "reopen",
        Request::Release => "release",
        Request::Done(_) => "done",
    }
}

fn end(receipt: &Receipt) -> String {
    let failure = |failure: &Failure| match sentences(&failure.remedies, Command::Sync) {
        Some(hint) => format!("{failure}\nhint: {hint}"),
        None => failure.to_string(),
    };
    let all = |found: &[crate::gate::Blocker]| {
        found
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join("; ")
    };
    let mut text = match &receipt.outcome {
        Outcome::InSync => "in sync".to_owned(),
        Outcome::Planned => "planned".to_owned(),
        Outcome::Applied => "applied".to_owned(),
        Outcome::Refused(found) => format!("refused: {}", all(found)),
        Outcome::Stale(found) => {
            let items = found.items.iter().map(|items| format!("\n- {items}"));
            format!(
                "stale: {}{}\nhint: {}",
                found.message(),
                items.collect::<String>(),
                sentence(&found.remedy(), Command::Apply)
            )
        }
        Outcome::LockHeld(held) => format!("lock held: {held}"),
        Outcome::Invalid(found) => format!("invalid: {} diagnostics", found.len()),
        Outcome::Failed(found) => format!("failed: {}", failure(found)),
        Outcome::Unknown(found) => format!("unknown: {}", failure(found)),
    };
    if !receipt.blockers.is_empty() {
        text.push_str(&format!(", would be refused: {}", all(&receipt.blockers)));
    }
    for warning in receipt
        .warnings
        .iter()
        .filter(|it| !it.contains("backups are disabled"))
    {
        text.push_str(&format!("\nwarning: {warning}"));
    }
    text
}

fn options() -> SyncOptions {
    SyncOptions {
        policy: Policy {
            lock: LockStyle::Zktools,
            ..Policy::default()
        },
        // Most worlds have no deployed files, which the other modes need.
        on_drift: Some(OnDrift::Overwrite),
        ..SyncOptions::default()
    }
}

fn context() -> Context {
    Context {
        sync_id: SYNC.to_owned(),
        actor: "tester@host".to_owned(),
        lock_wait: Duration::ZERO,
        delete_budget: DeleteBudget::default(),
        batch_limits: BatchLimits::default(),
        protect: Vec::new(),
        secrets: SecretNames::default(),
        hosts: HostRules::default(),
        // Backups need a server: the command line and the simulator test them.
        backup: BackupRules { bytes_max: 0 },
        before_sync: Vec::new(),
        follow_ups: Default::default(),
        acl: Default::default(),
    }
}

fn path(text: &str) -> ZnodePath {
    ZnodePath::parse(text).unwrap()
}

fn revision(text: &str) -> Revision {
    Revision::parse(text).unwrap()
}

/// Returns a reading with `/hosts` at data version 3 and the state at data version 5.
fn cluster(hosts: &str, state: ClusterState) -> ClusterReading {
    ClusterReading {
        hosts_node: Some(HostsNode::new(hosts.as_bytes(), DataVersion(3))),
        hosts: Vec::new(),
        state: Observed::Known(StateNode::Present(Box::new(state), DataVersion(5))),
        history: Some([3, 4].into()),
        denied: Vec::new(),
        is_state_gone: false,
        ..ClusterReading::never_synced()
    }
}

/// Returns the state after a sync of OLD.
fn clean() -> ClusterState {
    let mut state = ClusterState::initial(LockStyle::Zktools, "earlier@host", "then");
    state.commit = Some(revision(OLD));
    state.repository = Some(revision(ROOT));
    state.meaning = Some(Meaning::default());
    state.generation = 1;
    state.roots = ["a".to_owned()].into_iter().collect();
    state.roots_version = Some(DataVersion(7));
    state
}

/// Returns the state after `step` of `steps` batches of a sync to NEW.
fn applying(sync_id: &str, step: usize, steps: usize) -> ClusterState {
    let mut state = clean();
    state.phase = Phase::Applying;
    state.generation = 2;
    state.to = Some(revision(NEW));
    state.sync_id = sync_id.to_owned();
    (state.step, state.steps) = (step, steps);
    state
}

/// Returns the state after a complete sync of NEW.
fn finished(sync_id: &str) -> ClusterState {
    let mut state = clean();
    state.commit = Some(revision(NEW));
    state.generation = 2;
    state.sync_id = sync_id.to_owned();
    state.remember(sync_id, 0, &revision(NEW));
    state
}

fn pin(commit: &str) -> Pin {
    Pin {
        reason: None,
        commit: revision(commit),
        by: "jim@host".to_owned(),
        at: "then".to_owned(),
    }
}

fn globs(texts: &[&str]) -> Vec<Glob> {
    texts.iter().map(|text| Glob::parse(text).unwrap()).collect()
}

fn held(candidates: &[&str]) -> LockAnswer {
    LockAnswer::Held {
        candidates: candidates.iter().map(|text| path(text)).collect(),
        since_ms: 1_000,
    }
}

fn host(name: &str, version: &str) -> Host {
    Host::new(
        name,
        Observed::Known(Some(ClusterVersion::Text(Text::from(version)))),
    )
}

/// Returns a live tree of these nodes, parents first, all at data version 7.
fn live(nodes: &[(&str, &str)]) -> LiveTree {
    let node = |data: &str| LiveNode {
        acl_version: 0,
        data: data.as_bytes().into(),
        version: DataVersion(7),
        czxid: Zxid(1),
        mzxid: Zxid(2),
        mtime_ms: 0,
        ephemeral_owner: None,
    };
    let mut tree = Tree::new(LiveNode::unread());
    for (place, data) in nodes {
        let place = path(place);
        let parent = tree.find(&place.parent().unwrap()).unwrap();
        tree.add(parent, place.name(), node(data));
    }
    tree
}

/// Spells out transactions, one operation a line.
fn transactions(commitment: &Commitment) -> String {
    let mut text = String::new();
    for (index, transaction) in commitment.transactions().iter().enumerate() {
        text.push_str(&format!("transaction {index}\n"));
        let changes = &commitment.plan().changes[transaction.changes.clone()];
        let lines = transaction
            .head
            .iter()
            .map(op)
            .chain(changes.iter().map(change))
            .chain(transaction.tail.iter().map(op));
        lines.for_each(|line| text.push_str(&format!("  {line}\n")));
    }
    words(&text)
}

fn op(op: &Op) -> String {
    match op {
        Op::Check(path, version) => format!("check {path} @{}", version.0),
        Op::Create(path, data) if data == b"{}" => format!("create {path}"),
        Op::Create(path, data) => {
            let entry = Entry::read(data).unwrap();
            let from = entry.from.as_deref().unwrap_or("none");
            let (created, changed, deleted) = (entry.created, entry.changed, entry.deleted);
            let inverse = if entry.inverse.is_some() {
                ", can be undone"
            } else {
                ""
            };
            format!(
                "create {path} {} of {} from {from}: {created} created, {changed} changed, {deleted} deleted{inverse}",
                entry.kind.into_str(),
                entry.commit
            )
        }
        Op::Set(path, data, version) if path.as_str() == "/treekeeper/state" => {
            let state: ClusterState = serde_json::from_slice(data).unwrap();
            let outcomes: Vec<&str> = state
                .outcomes
                .iter()
                .map(|outcome| outcome.sync_id.as_str())
                .collect();
            format!(
                "set {path} {:?} {}/{} at {} from {} to {}, outcomes {outcomes:?} @{}",
                state.phase,
                state.step,
                state.steps,
                state.commit.as_ref().map_or("none", Revision::as_str),
                state.from.as_deref().unwrap_or("none"),
                state.to.as_ref().map_or("none", Revision::as_str),
                version.0
            )
        }
        Op::Set(path, data, version) => {
            format!("set {path} {} @{}", String::from_utf8_lossy(data), version.0)
        }
        Op::Delete(path, version) => format!("delete {path} @{}", version.0),
    }
}

fn change(change: &Change) -> String {
    let data = String::from_utf8_lossy(change.data().unwrap_or_default()).into_owned();
    match change {
        Change::Create { path, .. } => format!("create {path} {data}"),
        Change::Set { path, version, .. } => format!("set {path} {data} @{}", version.0),
        Change::Delete { path, version, .. } => format!("delete {path} @{}", version.0),
    }
}
