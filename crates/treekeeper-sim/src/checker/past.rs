//! Goes back when the servers are restored from a backup: what was applied since then never happened.
//!
//! What operations have read and heard stays with them, since they don't go back.

use std::collections::BTreeSet;

use serde_json::Value;

use super::mirror::{Mirror, Moment};
use super::record::{Record, Undone};
use super::{Checker, Granted, HOSTS, QUEUES};

/// What the checker knew when a backup was taken.
#[derive(Debug)]
pub struct Past {
    mirror: Mirror,
    managed: BTreeSet<String>,
    records: Vec<Record>,
    granted: Granted,
    deployed: Option<String>,
    rewound: Option<String>,
    named: Option<String>,
    is_ours: bool,
    observed: Moment,
}

impl Checker {
    /// Returns what must be known to go back to this moment.
    pub fn past(&self) -> Past {
        Past {
            mirror: self.mirror.clone(),
            managed: self.managed.clone(),
            records: self.records.clone(),
            granted: self.granted.clone(),
            deployed: self.deployed.clone(),
            rewound: self.rewound.clone(),
            named: self.named.clone(),
            is_ours: self.is_ours,
            observed: self.observed,
        }
    }

    /// Returns whether anybody holds the cluster lock.
    pub fn is_locked(&self) -> bool {
        let has_candidates = |queue: &&str| self.mirror.below(queue.trim_end_matches('/')).next().is_some();
        QUEUES.iter().any(has_candidates)
    }

    /// Goes back, as the servers do now.
    pub fn restore(&mut self, past: &Past) {
        let version = past.mirror.property(HOSTS, "version").and_then(Value::as_str);
        self.rollouts.restore(version.map(str::to_owned));
        self.mirror.restore(&past.mirror);
        self.times.push(self.now);
        self.managed.clone_from(&past.managed);
        // The servers have lost what was healed since then, and a daemon what it healed for another commit before.
        self.heals.clear();
        self.granted = past.granted.clone();
        self.deployed.clone_from(&past.deployed);
        self.rewound.clone_from(&past.rewound);
        self.named.clone_from(&past.named);
        (self.is_ours, self.observed) = (past.is_ours, past.observed);
        self.note_commit();
        self.note_leader();
        let never = Record::default();
        for (number, record) in self.records.iter_mut().enumerate() {
            record.restore(past.records.get(number).unwrap_or(&never));
            record.is_fenced_off = record.has_lost_a_candidate(&self.mirror);
        }
    }
}

impl Record {
    /// Goes back to what its transactions had done by then.
    fn restore(&mut self, past: &Record) {
        if !self.is_done {
            let before = self.restored.unwrap_or_default();
            self.restored = Some(Undone {
                had_ended: before.had_ended || self.ends > 0,
                has_lost_a_backup: before.has_lost_a_backup || self.backups > past.backups,
            });
        }
        (self.writes, self.ends, self.changed) = (past.writes, past.ends, past.changed);
        (self.step, self.is_superseded) = (past.step, past.is_superseded);
        (self.backups, self.is_unsaved) = (past.backups, past.is_unsaved);
        self.is_limited = past.is_limited;
        self.losses = past.losses.clone();
        self.applied.clone_from(&past.applied);
    }

    /// Returns whether a candidate was deleted or revoked.
    pub(super) fn has_lost_a_candidate(&self, mirror: &Mirror) -> bool {
        let is_lost = |candidate: &String| mirror.nodes.get(candidate).is_none_or(|node| node.version > 0);
        self.candidates.iter().any(is_lost)
    }
}
