//! The independent checker: tests every transaction against I1 to I14 of docs/internals/reliability.md.
//!
//! It knows what a commit means from the model that the commit was printed from, and decodes node data
//! itself. It must never use the code that it checks: nothing here names the planner, the gates or the parser.

mod daemon;
mod data;
mod history;
mod judge;
mod losses;
mod mirror;
mod operator;
mod order;
mod past;
mod promotion;
mod record;
mod remembered;
mod reported;
mod rollout;
mod takeover;
mod whole;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use memkeeper::database::{Request, Transaction, Write};
use serde_json::Value;

use crate::Violation;
use crate::commit::Desired;
use crate::repository::Repository;
use crate::time::Micros;
use mirror::{Content, Mirror, Moment};

pub use daemon::{Claim, DaemonId, Published, Standing};
pub use data::{DataRules, OWNED};
pub use mirror::path_of;
pub use past::Past;
pub use promotion::{Promotion, StageRules};
pub use record::Permit;
use record::Record;
pub use reported::{Cause, Ended, Ending};
pub use rollout::{Deploy, Limits};

/// The node that holds the version of all hosts.
const HOSTS: &str = "/hosts";
/// The node that holds treekeeper's state.
const STATE: &str = "/treekeeper/state";
/// The node that names the managed roots.
const ROOTS: &str = "/treekeeper/roots";
/// The node that says which hosts deploy first.
const ROLLOUT: &str = "/treekeeper/rollout";
/// The parent of the deployment history.
const HISTORY: &str = "/treekeeper/history";
/// The queues of the two locks.
const QUEUES: [&str; 2] = ["/ZktoolsLocks/,hosts/", "/hosts-lock/"];

/// One run of treekeeper, numbered by start order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Operation(pub usize);

/// What kind of client owns a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Who {
    /// A sync or edit.
    Treekeeper(Operation),
    /// An operator who ends a stop.
    Resume,
    /// An operator who stops, pauses or unpins.
    Operator,
    /// A host where a version failed.
    Host,
    /// A legacy syncer.
    Legacy,
    Agent,
    /// Any other client.
    OtherClient,
}

/// What a treekeeper was granted for the commit whose batches it began.
#[derive(Clone, Debug, Default)]
struct Granted {
    revision: String,
    any_history: bool,
    adopt: bool,
    prune_roots: bool,
    allow_delete: usize,
}

/// A commit, as its nodes are stored.
#[derive(Debug)]
struct Meaning {
    desired: Desired,
    stored: BTreeMap<String, Content>,
    is_broken: bool,
}

/// The checker of one run.
#[derive(Debug)]
pub struct Checker {
    repository: Repository,
    /// The top-level node that must never be deleted, nor anything below it.
    protected: Option<String>,
    /// The same, also once nothing is protected any more: what a sync spared there stays until another one compares the
    /// tree.
    spared: Option<String>,
    /// The top-level nodes that any sync has managed so far.
    managed: BTreeSet<String>,
    /// Largest transaction, in bytes, of several changes.
    transaction_bytes_max: usize,
    meanings: BTreeMap<String, Meaning>,
    mirror: Mirror,
    /// Whose they are, and when each was opened.
    sessions: BTreeMap<i64, (Who, Moment)>,
    /// Versions that could not be deployed on some host.
    failed: Vec<Value>,
    /// The numbers of the bad values that the application, Solr or a healthy host has complained of.
    complaints: BTreeSet<u64>,
    rollouts: rollout::Rollouts,
    records: Vec<Record>,
    data: DataRules,
    /// What was overwritten and backed up, and when.
    saved: Vec<(data::Copy, Moment)>,
    daemons: Vec<daemon::Daemon>,
    /// Which heals reverted each change and when, by znode and what was there, since another commit was named.
    heals: BTreeMap<String, BTreeMap<Operation, Micros>>,
    /// Whose candidate was the first among daemons, since when.
    leaders: Vec<(Moment, i64)>,
    /// The commit that others' changes are reverted to.
    wish: Option<String>,
    granted: Granted,
    /// The commit whose sync has last created each node.
    added: BTreeMap<String, String>,
    /// The commit that a treekeeper last set the version to, until the state is deleted.
    deployed: Option<String>,
    /// The commit with the deployed tree to which an operator has moved the branch against history.
    rewound: Option<String>,
    /// The commit that `/hosts` last named before a marker, while no treekeeper has deployed one.
    named: Option<String>,
    /// Whether a treekeeper set the version last.
    is_ours: bool,
    /// When the tree of the deployed commit was read.
    observed: Moment,
    /// When a sync or an edit last wrote the tree.
    synced: Moment,
    /// Sessions whose processes died: when the server last heard from them, and their timeouts.
    abandoned: BTreeMap<i64, (Micros, Micros)>,
    /// The time of each moment of the mirror.
    times: Vec<Micros>,
    /// The checker of the fleet, and the number of this cluster in it.
    promotion: Option<(Rc<RefCell<Promotion>>, usize)>,
    now: Micros,
    violation: Option<Violation>,
}

impl Checker {
    /// Returns a checker for a repository, the root that every treekeeper of the run must protect, and the
    /// most bytes that a transaction may have.
    pub fn new(repository: Repository, protected: Option<String>, transaction_bytes_max: usize) -> Checker {
        Checker {
            repository,
            spared: protected.clone(),
            protected,
            managed: BTreeSet::new(),
            transaction_bytes_max,
            meanings: BTreeMap::new(),
            mirror: Mirror::default(),
            sessions: BTreeMap::new(),
            failed: Vec::new(),
            complaints: BTreeSet::new(),
            rollouts: rollout::Rollouts::default(),
            records: Vec::new(),
            data: DataRules::default(),
            saved: Vec::new(),
            daemons: Vec::new(),
            heals: BTreeMap::new(),
            leaders: Vec::new(),
            wish: None,
            granted: Granted::default(),
            added: BTreeMap::new(),
            deployed: None,
            rewound: None,
            named: None,
            is_ours: false,
            observed: 0,
            synced: 0,
            abandoned: BTreeMap::new(),
            times: Vec::new(),
            promotion: None,
            now: 0,
            violation: None,
        }
    }

    /// Notes that nothing is protected any more.
    pub fn unprotected(&mut self) {
        self.protected = None;
    }

    /// Sets the time of the events that follow.
    pub fn at(&mut self, now: Micros) {
        self.now = now;
    }

    /// Notes that an operation begins.
    pub fn begin(&mut self, permit: Permit) -> Operation {
        self.records.push(Record {
            permit,
            begun: self.now,
            tip: self.repository.tip_place(),
            ..Record::default()
        });
        Operation(self.records.len() - 1)
    }

    /// Notes whose session it is.
    pub fn session(&mut self, session: i64, who: Who) {
        self.sessions.insert(session, (who, self.mirror.now));
        self.abandoned.remove(&session);
    }

    /// Notes that the process of a session is dead.
    pub fn abandoned(&mut self, session: i64, timeout: Micros) {
        self.abandoned.insert(session, (self.now, timeout));
    }

    /// Notes that the server heard from a session, in case its process is dead.
    pub fn heard(&mut self, session: i64) {
        if let Some((heard, _)) = self.abandoned.get_mut(&session) {
            *heard = self.now;
        }
    }

    /// Notes that an operation begins to read the tree.
    pub fn observe_begins(&mut self, operation: Operation) {
        self.records[operation.0].observed.0 = self.mirror.now;
    }

    /// Notes that an operation has read the tree.
    pub fn observe_ends(&mut self, operation: Operation) {
        self.records[operation.0].observed.1 = self.mirror.now;
    }

    /// Notes that the server answers an operation's read of `/hosts` now.
    pub fn read_cluster(&mut self, operation: Operation) {
        let stop = self.is_stopped().then(|| self.mirror.nodes[HOSTS].version);
        let unconverged = self.unconverged();
        let record = &mut self.records[operation.0];
        if !record.has_read {
            // The reply may be lost: until one arrives, the next read is the operation's first.
            record.stop_read = stop;
        }
        record.unconverged = unconverged;
        record.is_reading = true;
    }

    /// Notes that an operation has read the hosts.
    pub fn read_cluster_ends(&mut self, operation: Operation) {
        let record = &mut self.records[operation.0];
        record.has_read = true;
        record.is_reading = false;
    }

    /// Notes the outcome of a transaction of a commitment.
    pub fn decided(&mut self, operation: Operation, place: (usize, usize), request: &Request, applied: bool) {
        let is_edit = self.records[operation.0].permit.is_edit;
        let is_backup = matches!(request, Request::Multi(writes) if writes.iter().all(is_of_a_backup));
        if !applied || is_edit || is_backup {
            return;
        }
        let before = &mut self.records[operation.0].applied;
        if before.contains(request) {
            self.blame(
                "I5",
                format!(
                    "transaction {place:?} of operation {} was applied twice",
                    operation.0
                ),
            );
        } else {
            before.push(request.clone());
        }
    }

    /// I10: a transaction of several changes to the tree stays within the byte limit.
    ///
    /// What it writes to treekeeper's own nodes is counted at its size at the end, which the marker and the
    /// batches may exceed a little.
    pub fn judge_size(&mut self, operation: Operation, request: &Request, bytes: usize) {
        let Request::Multi(writes) = request else { return };
        let changes = writes.iter().filter(|write| !is_own(write)).count();
        if changes > 1 && bytes > self.transaction_bytes_max + OWN_NODES_SLACK {
            let what = format!(
                "operation {} sends {changes} changes in {bytes} bytes",
                operation.0
            );
            self.blame("I10", what);
        }
    }

    /// Checks an applied transaction.
    pub fn transaction(&mut self, transaction: &Transaction) {
        match self.sessions.get(&transaction.session.0).map(|(who, _)| *who) {
            Some(Who::Treekeeper(operation)) => {
                let is_real = self.judge(operation, transaction);
                // Noting a commit leaves the version as it is, and with it whatever others did to the tree.
                let is_note = self.is_note(transaction);
                let overwritten = self.not_in_git(operation, transaction);
                self.apply(transaction);
                self.judge_saved(operation, overwritten);
                if is_real {
                    self.synced = self.mirror.now;
                }
                if is_real && self.records[operation.0].permit.is_edit {
                    self.mirror.last_write(transaction);
                } else if is_real && !is_note {
                    self.judge_whole(operation);
                }
            }
            _ => {
                self.judge_others(transaction);
                self.judge_operator(transaction);
                self.apply(transaction);
                self.mirror.last_write(transaction);
                self.note_version(transaction);
            }
        }
        self.judge_abandoned();
    }

    /// Reports a run that never ends.
    pub fn endless(&mut self) {
        self.blame("I10", "the run does not end".to_owned());
    }

    /// Notes that a version could not be deployed on a host.
    pub fn deploy_failed(&mut self, version: Value) {
        self.failed.push(version);
    }

    /// Returns whether the version is None or False.
    pub fn is_held(&self) -> bool {
        matches!(
            self.mirror.property(HOSTS, "version"),
            Some(Value::Null | Value::Bool(false))
        )
    }

    /// Returns the first violation.
    pub fn violation(&self) -> Option<Violation> {
        self.violation.clone()
    }

    /// Records a violation, unless there is one already.
    pub fn blame(&mut self, invariant: &'static str, what: String) {
        if self.violation.is_none() {
            let zxid = self.mirror.zxid;
            self.violation = Some(Violation {
                invariant,
                what,
                zxid,
                seed: 0,
                trace: Vec::new(),
            });
        }
    }

    fn apply(&mut self, transaction: &Transaction) {
        self.judge_freed(transaction);
        self.mirror.apply(transaction);
        self.times.push(self.now);
        self.judge_promotion(transaction);
        self.judge_reports(transaction);
        let lost: Vec<&str> = transaction
            .changes
            .iter()
            .map(path_of)
            .filter(|path| is_candidate(path))
            .collect();
        for record in self.records.iter_mut().filter(|record| !record.is_fenced_off) {
            let is_gone = |candidate: &String| {
                lost.contains(&candidate.as_str())
                    && self
                        .mirror
                        .nodes
                        .get(candidate)
                        .is_none_or(|node| node.version > 0)
            };
            record.is_fenced_off = record.candidates.iter().any(is_gone);
        }
        let is_about = |node: &str| {
            let mut changes = transaction.changes.iter();
            changes.any(|change| path_of(change).starts_with(node))
        };
        if is_about(daemon::LEADERS) {
            self.note_leader();
        }
        if is_about(HOSTS) {
            self.note_released_hosts(transaction);
            self.note_convergence();
        }
        if is_about(HOSTS) || is_about(STATE) {
            self.note_commit();
        }
    }

    /// Hosts converge and go during a read: each counts at its best.
    fn note_convergence(&mut self) {
        let unconverged = self.unconverged();
        for record in self.records.iter_mut().filter(|record| record.is_reading) {
            record.unconverged.retain(|host| unconverged.contains(host));
        }
    }

    fn unconverged(&self) -> BTreeSet<String> {
        let expected = self.mirror.property(HOSTS, "version");
        if matches!(expected, None | Some(Value::Null | Value::Bool(false))) {
            return BTreeSet::new();
        }
        let version = |name: &str| self.version_run(&format!("{HOSTS}/{name}"));
        let hosts = self.mirror.children(HOSTS).map(|(name, _)| name);
        hosts
            .filter(|name| version(name) != expected && !self.is_holding(name))
            .map(str::to_owned)
            .collect()
    }

    fn is_stopped(&self) -> bool {
        self.mirror.property(HOSTS, "version") == Some(&Value::Null)
    }

    /// Returns what a commit means.
    fn meaning(&mut self, revision: &str) -> Option<&Meaning> {
        if !self.meanings.contains_key(revision) {
            let commit = self.repository.get(revision)?;
            let stored = |(path, properties): (&String, _)| (path.clone(), Content::stored(properties));
            let meaning = Meaning {
                stored: commit.desired.nodes.iter().map(stored).collect(),
                desired: commit.desired.clone(),
                is_broken: commit.broken.is_some(),
            };
            self.meanings.insert(revision.to_owned(), meaning);
        }
        self.meanings.get(revision)
    }
}

/// Bytes by which treekeeper's own nodes may be larger in the middle of batches than at the end.
const OWN_NODES_SLACK: usize = 400;

/// Returns whether a write is to treekeeper's own nodes, not to the tree.
fn is_own(write: &Write) -> bool {
    let path = written(write);
    is_of_a_backup(write)
        || ["/treekeeper", HOSTS, STATE, ROOTS, ROLLOUT].contains(&path)
        || path.starts_with(HISTORY)
}

/// Returns whether a write belongs to a transaction that only writes a backup.
fn is_of_a_backup(write: &Write) -> bool {
    is_candidate(written(write)) || data::is_record(written(write))
}

fn written(write: &Write) -> &str {
    match write {
        Write::Create(create) => &create.path,
        Write::Delete(delete) => &delete.path,
        Write::SetData(set) => &set.path,
        Write::Check(check) => &check.path,
    }
}

/// Returns whether a path is a lock candidate's.
fn is_candidate(path: &str) -> bool {
    QUEUES.iter().any(|queue| path.starts_with(queue))
}
