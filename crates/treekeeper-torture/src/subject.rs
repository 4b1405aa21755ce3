//! A cluster of one syncer: commits follow each other, each sync is disturbed by a part, and all is checked.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::wire::client::{Answer, Client};

use crate::bugs::Binary;
use crate::look::{self, Look, Meanings, Version};
use crate::program::{Ended, Program, Running};
use crate::servers::SESSION;
use crate::shapes;
use crate::tree::{TREE_FILE, Tree};

/// How long a lost quorum may take to return.
const BACK_TIME_MAX: Duration = Duration::from_secs(120);
/// A sync without faults waits up to this many seconds for the lock of one that is gone.
const CLEAN: [&str; 3] = ["sync", "--lock-wait", "60"];
/// Written before each read, so that the read can't be older than what it is to check.
const BARRIER: &str = "/barrier";

/// What the commits of a subject are like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Each fits one transaction.
    One,
    /// Each is a marker and several batches.
    Batched,
}

/// What commits mean, shared with readers.
pub type Shared = Arc<Mutex<Meanings>>;

/// A cluster, its repository, its treekeeper and its checks.
pub struct Subject {
    /// The servers and the chroot.
    pub connect: String,
    pub meanings: Shared,
    program: Program,
    repository: Repository,
    kind: Kind,
    round: usize,
    target: String,
    before: Version,
    /// Whether every commit was completely deployed before the next one.
    is_steady: bool,
    is_decided: bool,
    client: Option<Client>,
}

impl Subject {
    /// Returns a subject with one commit deployed; `haste` are the limits of syncs that meet faults.
    pub fn new(binary: &Binary, connect: &str, kind: Kind, haste: &str) -> Subject {
        let repository = Repository::new();
        let limits = if kind == Kind::Batched { shapes::SMALL } else { "" };
        let mut subject = Subject {
            connect: connect.to_owned(),
            meanings: Shared::default(),
            program: Program::new(binary, &repository.path(), "", limits, haste),
            repository,
            kind,
            round: 0,
            target: String::new(),
            before: Version::Initial,
            is_steady: true,
            is_decided: true,
            client: None,
        };
        subject.patiently(|client| client.ensure(BARRIER, b""));
        subject.commit();
        let faults = subject.wait_for_end();
        assert!(faults.is_empty(), "a cluster without faults fails: {faults:?}");
        subject
    }

    /// Makes the next commit.
    pub fn commit(&mut self) {
        self.round += 1;
        self.is_steady &= self.is_decided;
        self.is_decided = false;
        let tree: Tree = match self.kind {
            Kind::One => shapes::small(self.round),
            Kind::Batched => shapes::groups(self.round),
        };
        self.target = self.repository.commit(&[(TREE_FILE, &tree.text())]);
        self.before = self.look().version();
        let mut meanings = known(&self.meanings);
        meanings.commits.insert(self.target.clone(), tree);
    }

    /// Starts the sync of the newest commit, through these servers.
    pub fn start(&self, connect: &str) -> Running {
        self.program.start(connect, &["sync"])
    }

    /// Reads the cluster now.
    pub fn look(&mut self) -> Look {
        self.patiently(|client| {
            client.set(BARRIER, b"", -1)?;
            Look::take(client)
        })
    }

    /// Waits until a candidate is in the lock's queue, or the sync has ended.
    pub fn wait_candidate(&mut self, running: &Running) {
        while running.runs() && self.patiently(|client| client.children(look::LOCK)).is_empty() {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Checks what a sync reported, and what it left.
    pub fn judge(&mut self, ended: &Ended) -> (Vec<String>, &'static str) {
        let look = self.look();
        let mut faults = ended.faults.clone();
        faults.extend(look::judge(&look, &known(&self.meanings)));
        if ended.code.is_some() {
            faults = look::judge_report(ended, &look, &self.before, &self.target);
            faults.extend(look::judge(&look, &known(&self.meanings)));
        }
        let left = match look.version() {
            Version::Marker => "left a marker",
            Version::Is(commit) if commit == self.target => "left the new tree",
            _ => "left the old tree",
        };
        // The next sync begins from here.
        self.before = look.version();
        (faults, left)
    }

    /// Syncs without faults, and checks the result.
    pub fn wait_for_end(&mut self) -> Vec<String> {
        let ended = self.program.run(&self.connect, &CLEAN);
        self.is_decided = true;
        let whole = self.look();
        self.before = whole.version();
        let meanings = known(&self.meanings).clone();
        let mut faults = look::judge_clean(&ended, &whole, &self.target, &meanings);
        faults.extend(self.judge_once(&whole));
        let ended = self.program.run(&self.connect, &CLEAN);
        let mut idle = self.look();
        // Our own barrier is no write of a sync.
        if let (Some(before), Some(after)) = (whole.nodes.get(BARRIER), idle.nodes.get_mut(BARRIER)) {
            *after = before.clone();
        }
        faults.extend(look::judge_idle(&ended, &whole, &idle));
        faults
    }

    /// I5: every round writes the nodes that it changes exactly once, so their data versions count the
    /// rounds; rounds that another commit overtook write them at most once.
    fn judge_once(&self, look: &Look) -> Vec<String> {
        let changed: BTreeMap<&String, i32> = look
            .nodes
            .iter()
            .filter(|(path, _)| path.contains("/set-"))
            .map(|(path, (_, stat))| (path, stat.version))
            .collect();
        let expected = i32::try_from(self.round).unwrap_or(i32::MAX) - 1;
        let wrong = changed
            .iter()
            .filter(|(_, version)| **version > expected || (self.is_steady && **version < expected));
        wrong
            .map(|(path, version)| format!("I5: {path} was written {version} times, not {expected}"))
            .collect()
    }

    /// Retries until servers answer; they must be back in time.
    fn patiently<T>(&mut self, ask: impl Fn(&mut Client) -> Answer<T>) -> T {
        let begin = Instant::now();
        loop {
            let answer = match &mut self.client {
                Some(client) => ask(client),
                None => match Client::connect(&self.connect, SESSION) {
                    Ok(client) => {
                        self.client = Some(client);
                        continue;
                    }
                    Err(error) => Err(error),
                },
            };
            match answer {
                Ok(answer) => return answer,
                Err(error) => {
                    let late = begin.elapsed() > BACK_TIME_MAX;
                    assert!(!late, "the servers don't come back: {error:?}");
                    self.client = None;
                    std::thread::sleep(Duration::from_millis(50));
                }
            }
        }
    }
}

/// Returns what is known of commits.
pub fn known(meanings: &Shared) -> MutexGuard<'_, Meanings> {
    meanings.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
