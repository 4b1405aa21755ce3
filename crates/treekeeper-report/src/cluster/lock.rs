//! The reports about the cluster lock: its holder, its waiters, and the consequences of removing a candidate.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use strum::IntoStaticStr;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::{CandidateOwner, Contender, Queue};
use treekeeper_model::{printable, utc};

use crate::age;

/// The client address of each session, as far as the servers report it.
pub type Addresses = BTreeMap<i64, String>;

/// A candidate of the lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(transform = with_queue_fields)]
pub struct CandidateReport {
    #[schemars(extend("enum" = ["zktools", "kazoo"]))]
    pub lock: &'static str,
    pub node: String,
    /// The first bytes of the candidate's data; safe to print.
    pub data: String,
    /// The session that owns the candidate; `None` for a znode left by hand.
    pub session: Option<String>,
    /// Whether the candidate is ephemeral.
    pub ephemeral: bool,
    /// The creation time, in milliseconds since 1970 by the server's clock.
    pub created_ms: i64,
    /// Whether an ACL hides the candidate, so that `session`, `ephemeral` and `created_ms` are unknown.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unread: bool,
}

/// One published schema describes every candidate, so it has the fields of [`QueuedCandidate`] as optional ones.
fn with_queue_fields(schema: &mut schemars::Schema) {
    if let Some(properties) = schema.get_mut("properties") {
        properties["role"] =
            serde_json::json!({"description": "Only in `lock show`.", "enum": ["holds", "waits"]});
        properties["address"] =
            serde_json::json!({"description": "Only in `lock show`.", "type": ["string", "null"]});
    }
}

/// Whether a candidate holds the lock or waits for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Role {
    /// The candidate is first in its queue.
    Holds,
    /// The candidate is behind another candidate.
    Waits,
}

/// A candidate with its role in the queue and its client's address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct QueuedCandidate {
    #[serde(flatten)]
    pub candidate: CandidateReport,
    pub role: Role,
    /// The client's address, if a server reports it.
    pub address: Option<String>,
}

/// The queues of both lock styles.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LockReport {
    /// The lock that this configuration takes.
    pub lock: LockStyle,
    /// The holder of that lock.
    pub holder: Option<QueuedCandidate>,
    /// The candidates that wait for that lock.
    pub waiters: Vec<QueuedCandidate>,
    /// The candidates of the lock that this configuration does not take.
    pub others: Vec<QueuedCandidate>,
}

/// The removal of one candidate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BreakReport {
    pub removed: CandidateReport,
    /// The new holder of the removed candidate's lock.
    pub holder: Option<CandidateReport>,
    /// The candidates that still wait for that lock.
    pub waiters: Vec<CandidateReport>,
    /// The candidate's role before the removal.
    #[serde(skip)]
    pub role: Role,
}

impl CandidateReport {
    /// Returns the report of a candidate.
    pub fn of(contender: &Contender) -> CandidateReport {
        CandidateReport {
            lock: contender.queue.into_str(),
            node: contender.path.clone(),
            data: contender.data.clone(),
            session: contender.session().map(|session| format!("0x{session:x}")),
            ephemeral: contender.session().is_some(),
            created_ms: contender.stat.known().map_or(0, |stat| stat.created_ms),
            unread: contender.stat.fault().is_some(),
        }
    }

    /// Describes the candidate in one line.
    pub fn line(&self) -> String {
        let path = printable(&self.node);
        if self.unread {
            return format!("{path}  (cannot be read)");
        }
        format!(
            "{path}  since {}  {}  {}",
            self.created(),
            self.owner(),
            self.data
        )
    }

    fn created(&self) -> String {
        Timestamp::from_millisecond(self.created_ms).map_or_else(|_| "?".to_owned(), utc)
    }

    fn owner(&self) -> String {
        match &self.session {
            Some(session) => format!("session {session}"),
            None => "created manually (not ephemeral, so it will never expire)".to_owned(),
        }
    }
}

/// Returns the role of a contender: each queue is a lock of its own, held by its first candidate.
pub fn role(contender: &Contender, all: &[Contender]) -> Role {
    let first = all.iter().find(|other| other.queue == contender.queue);
    if first == Some(contender) {
        Role::Holds
    } else {
        Role::Waits
    }
}

impl LockReport {
    /// Returns the report of both queues for a process that takes the lock of `lock`.
    pub fn of(lock: LockStyle, contenders: &[Contender], addresses: &Addresses) -> LockReport {
        let queued = |contender: &Contender| QueuedCandidate {
            candidate: CandidateReport::of(contender),
            role: role(contender, contenders),
            address: contender
                .session()
                .and_then(|session| addresses.get(&session).cloned()),
        };
        let is_taken = |contender: &&Contender| Queue::of(lock).contains(&contender.queue);
        let (taken, others): (Vec<&Contender>, Vec<&Contender>) = contenders.iter().partition(is_taken);
        let mut taken = taken.into_iter().map(queued);
        LockReport {
            lock,
            holder: taken.next(),
            waiters: taken.collect(),
            others: others.into_iter().map(queued).collect(),
        }
    }

    /// Returns the report as text for people; ages are relative to `now`.
    pub fn text(&self, now: Timestamp) -> String {
        let mut text = String::new();
        for queue in Queue::of(LockStyle::Both) {
            let is_in_queue = |one: &&QueuedCandidate| one.candidate.lock == queue.into_str();
            let all = self.holder.iter().chain(&self.waiters).chain(&self.others);
            let in_queue: Vec<&QueuedCandidate> = all.filter(is_in_queue).collect();
            let is_ours = Queue::of(self.lock).contains(queue);
            if in_queue.is_empty() && !is_ours {
                continue;
            }
            text.push_str(&sentence(*queue, in_queue.len()));
            if !is_ours {
                text.push_str(&format!(
                    " This lock is ignored, because this configuration uses the {} lock.",
                    self.lock
                ));
            }
            text.push('\n');
            in_queue
                .iter()
                .for_each(|queued| text.push_str(&queued.paragraph(now)));
        }
        text
    }
}

fn sentence(queue: Queue, contenders: usize) -> String {
    let word = queue.into_str();
    match contenders {
        0 => format!("The {word} lock is free."),
        1 => format!("The {word} lock is held."),
        2 => format!("The {word} lock is held, and 1 client is waiting."),
        several => format!(
            "The {word} lock is held, and {} clients are waiting.",
            several - 1
        ),
    }
}

impl QueuedCandidate {
    fn paragraph(&self, now: Timestamp) -> String {
        let path = printable(&self.candidate.node);
        if self.candidate.unread {
            return format!("{}  {}\n", self.role.into_str(), self.candidate.line());
        }
        let address = self
            .address
            .as_ref()
            .map(|address| format!(", from {address}"))
            .unwrap_or_default();
        format!(
            "{}  {path}\n       since {} ({} ago), {}{address}\n       data {}\n",
            self.role.into_str(),
            self.candidate.created(),
            age(self.candidate.created_ms, now),
            self.candidate.owner(),
            self.candidate.data,
        )
    }
}

impl BreakReport {
    /// Returns the report of the removal of `removed`, which had this role; `left` are the remaining
    /// candidates.
    pub fn of(removed: &Contender, role: Role, left: &[Contender]) -> BreakReport {
        let mut left = left.iter().filter(|other| other.queue == removed.queue);
        BreakReport {
            removed: CandidateReport::of(removed),
            holder: left.next().map(CandidateReport::of),
            waiters: left.map(CandidateReport::of).collect(),
            role,
        }
    }

    /// Returns the report as text: the removed candidate, and the consequences for its process.
    pub fn lines(&self) -> Vec<String> {
        let now = self.holder.as_ref().map_or("is free".to_owned(), |holder| {
            format!("is held by {}", printable(&holder.node))
        });
        vec![
            format!(
                "Removed {}: the {} lock {now}.",
                printable(&self.removed.node),
                self.removed.lock
            ),
            format!("note: {}", self.meaning()),
        ]
    }

    /// Explains what the removal of a lock candidate means for the client that created it.
    fn meaning(&self) -> String {
        let by_treekeeper = CandidateOwner::of(&self.removed.data).map(|syncer| (syncer.by, syncer.pid));
        match (by_treekeeper, self.role) {
            (Some((by, pid)), Role::Holds) => format!(
                "the lock was held by treekeeper on {} (process {pid}), which stops at its next transaction \
                 if it is still running; the next sync finishes any incomplete work",
                printable(&by)
            ),
            (Some((by, pid)), Role::Waits) => format!(
                "treekeeper on {} (process {pid}) was waiting for the lock and will stop waiting",
                printable(&by)
            ),
            // Lock clients create ephemeral candidates, so a persistent one was created by hand.
            (None, Role::Holds) if !self.removed.ephemeral && !self.removed.unread => {
                "the candidate was created manually; make sure that no tool that relies on it is running, \
                 because such tools do not recheck the lock"
                    .to_owned()
            }
            (None, Role::Holds) => {
                "the lock was held by another tool, which does not recheck its lock and may still write; \
                 make sure that the tool has exited"
                    .to_owned()
            }
            (None, Role::Waits) => {
                "the candidate was waiting for the lock, and its client may retry".to_owned()
            }
        }
    }
}
