//! Checks one transaction of a treekeeper: whether it may write at all, and whether each write is called for.

use super::data::is_record;
use memkeeper::database::{Applied, Transaction};
use serde_json::Value;

use super::daemon::LEADERS;
use super::mirror::{Content, path_of};
use super::{Checker, Granted, HISTORY, HOSTS, Operation, QUEUES, ROLLOUT, ROOTS, STATE, is_candidate};
use crate::commit::{is_within, root_of};
use crate::time::{SECOND, TICK};

/// What a transaction of a sync says about itself, in the state that it writes.
pub(super) struct Said {
    pub(super) is_end: bool,
    pub(super) revision: String,
    pub(super) step: usize,
    steps: usize,
    /// The state.
    pub(super) state: Value,
}

/// How long a candidate may stay after its session was last heard from, on top of the timeout: two ticks.
const GRACE: u64 = 2 * TICK;

impl Checker {
    /// Checks a transaction before it is applied; returns whether it writes more than the lock.
    pub(super) fn judge(&mut self, operation: Operation, transaction: &Transaction) -> bool {
        let (mut is_real, mut has_records) = (false, false);
        for change in &transaction.changes {
            let path = path_of(change);
            if is_candidate(path) {
                self.judge_candidate(operation, change, transaction.session.0);
            } else if matches!(change, Applied::AclSet(_)) && self.data.has_acl_rules {
                // No transaction can fence it; `acl_phase` checks each such call.
            } else if !self.is_preparation(change) && !path.starts_with(LEADERS) {
                is_real |= !is_record(path);
                has_records |= is_record(path);
            }
        }
        if has_records {
            self.records[operation.0].backups += 1;
            self.judge_fence(operation, transaction.session.0);
        }
        if !is_real {
            return false;
        }
        self.records[operation.0].writes += 1;
        if self.records[operation.0].permit.is_dry {
            self.blame("I9", format!("operation {} was to write nothing", operation.0));
        }
        self.judge_fence(operation, transaction.session.0);
        self.judge_stop(operation);
        if self.records[operation.0].permit.is_edit {
            self.judge_edit(operation, transaction);
        } else {
            self.judge_sync(operation, transaction);
        }
        true
    }

    fn judge_candidate(&mut self, operation: Operation, change: &Applied, session: i64) {
        let record = &mut self.records[operation.0];
        match change {
            Applied::Created(path, ..) => {
                if record.writes == 0 {
                    self.forget_candidates_beside(operation, path);
                }
                self.records[operation.0].candidates.push(path.clone());
            }
            Applied::Deleted(path) if record.candidates.contains(path) => {}
            // Of another operation on the same session, which has ended.
            Applied::Deleted(path) if self.mirror.owner(path) == Some(session) => {}
            other => {
                let path = path_of(other).to_owned();
                self.blame(
                    "I8",
                    format!(
                        "operation {} changed a candidate of somebody else: {path}",
                        operation.0
                    ),
                );
            }
        }
    }

    /// A syncer whose candidate was broken before it knew of it takes the lock again, and reads everything
    /// after that: only then does it hold the lock.
    fn forget_candidates_beside(&mut self, operation: Operation, path: &str) {
        let queue = QUEUES.iter().find(|queue| path.starts_with(**queue));
        let nodes = &self.mirror.nodes;
        let record = &mut self.records[operation.0];
        record
            .candidates
            .retain(|other| !queue.is_some_and(|queue| other.starts_with(queue)));
        let is_lost = |other: &String| nodes.get(other).is_none_or(|node| node.version > 0);
        record.is_fenced_off = record.candidates.iter().any(is_lost);
    }

    /// Returns whether a change only creates an absent node that syncs need.
    fn is_preparation(&self, change: &Applied) -> bool {
        let Applied::Created(path, data, 0) = change else {
            return false;
        };
        match path.as_str() {
            "/ZktoolsLocks"
            | "/ZktoolsLocks/,hosts"
            | "/hosts-lock"
            | "/treekeeper"
            | STATE
            | ROOTS
            | HISTORY => true,
            HOSTS => Content::of(data) == Content::of(br#"{"version":"initial"}"#),
            _ => false,
        }
    }

    /// I3: every candidate exists, belongs to this session, was never written to, and is first in its queue.
    fn judge_fence(&mut self, operation: Operation, session: i64) {
        let record = &self.records[operation.0];
        let first = |queue: &str| {
            let names = self
                .mirror
                .below(queue.trim_end_matches('/'))
                .map(|(path, _)| path.as_str());
            let counted = names.filter_map(|path| Some((key(queue, &path[queue.len()..])?, path)));
            counted.min().map(|(_, path)| path.to_owned())
        };
        // Servers that were restored may bring back a candidate that was first before ours. Neither its holder nor we
        // notice; the data version of the state lets only one of us write (docs/internals/protocol.md).
        let is_held = |candidate: &&String| {
            let node = self.mirror.nodes.get(*candidate);
            let is_ours = node.is_some_and(|node| node.owner == session && node.version == 0);
            let queue = QUEUES.iter().find(|queue| candidate.starts_with(**queue));
            let is_first =
                |queue: &&str| record.restored.is_some() || first(queue).as_ref() == Some(candidate);
            is_ours && queue.is_some_and(is_first)
        };
        let held = record.candidates.iter().filter(is_held).count();
        if record.is_fenced_off || held < record.permit.locks {
            let what = format!(
                "operation {} writes, and of its {} locks it holds {held}",
                operation.0, record.permit.locks
            );
            self.blame("I3", what);
        }
    }

    /// I4: nothing is written after ALL STOP, except by a forced operation that began under that very stop.
    fn judge_stop(&mut self, operation: Operation) {
        if !self.is_stopped() {
            return;
        }
        let record = &self.records[operation.0];
        let has_read_it = record.stop_read == Some(self.mirror.nodes[HOSTS].version);
        if !(record.permit.force && has_read_it) {
            self.blame("I4", format!("operation {} writes after ALL STOP", operation.0));
        }
    }

    fn judge_edit(&mut self, operation: Operation, transaction: &Transaction) {
        for change in &transaction.changes {
            let path = path_of(change).to_owned();
            let root = root_of(&path);
            if is_record(&path) || self.is_preparation(change) {
                continue;
            }
            if !is_candidate(&path) && ["hosts", "treekeeper", "ZktoolsLocks", "hosts-lock"].contains(&root) {
                self.blame("I8", format!("edit {} wrote {path}", operation.0));
            }
            self.judge_blind(operation, change);
        }
    }

    fn judge_sync(&mut self, operation: Operation, transaction: &Transaction) {
        let Some(said) = said(transaction) else {
            return self.blame(
                "I5",
                format!("sync {} writes without writing the state", operation.0),
            );
        };
        let Some(is_broken) = self.meaning(&said.revision).map(|meaning| meaning.is_broken) else {
            return self.blame("I2", format!("sync {} deploys an unknown commit", operation.0));
        };
        if is_broken {
            self.blame("I9", format!("sync {} deploys a broken commit", operation.0));
        }
        if self.is_note(transaction) {
            self.judge_seen(operation, &said);
            return self.judge_note(operation, transaction, &said.revision);
        }
        self.judge_overtaken(operation, &said.revision);
        self.judge_version(operation, transaction, &said);
        self.judge_bump(operation, &said.revision);
        self.judge_convergence(operation, &said.revision);
        self.judge_order(operation, &said.revision);
        if said.is_end {
            self.judge_seen(operation, &said);
        }
        self.judge_pin(operation, &said);
        self.judge_history(operation, transaction, &said.revision, said.is_end);
        if !said.is_end {
            // The marker replaces the version of `/hosts`: keep the old one.
            let named = self.mirror.property(HOSTS, "version").and_then(Value::as_str);
            self.named = named.map(str::to_owned).or(self.named.take());
        }
        self.judge_losses(operation, transaction, &said);
        self.judge_takeover(operation, &said);
        self.note_kept_from(operation);
        for change in &transaction.changes {
            if self.is_of_the_tree(change) {
                self.judge_change(operation, change, &said);
            }
        }
        for (number, record) in self.records.iter_mut().enumerate() {
            // This sync takes over the batches that others left unfinished.
            if number != operation.0 {
                record.is_superseded |= record.step.take().is_some();
            }
        }
        if !said.is_end && !self.is_granted_to(&said.revision) {
            self.granted = Granted {
                revision: said.revision.clone(),
                ..Granted::default()
            };
        }
        let record = &mut self.records[operation.0];
        if said.is_end {
            record.ends += 1;
            record.step = None;
            self.granted = Granted::default();
        } else {
            record.step = Some((said.step, said.steps));
            self.granted.any_history |= record.permit.any_history;
            self.granted.adopt |= record.permit.adopt;
            self.granted.prune_roots |= record.permit.prune_roots;
            self.granted.allow_delete = self.granted.allow_delete.max(record.permit.allow_delete);
        }
        if record.ends > 1 {
            self.blame("I5", format!("sync {} ended twice", operation.0));
        }
    }

    /// Returns whether a change is to the tree that commits describe, not to treekeeper's own nodes.
    pub(super) fn is_of_the_tree(&self, change: &Applied) -> bool {
        let path = path_of(change);
        let is_own =
            is_candidate(path) || [HOSTS, STATE, ROOTS, ROLLOUT].contains(&path) || path.starts_with(HISTORY);
        !is_own && !is_record(path) && !path.starts_with(LEADERS) && !self.is_preparation(change)
    }

    /// I2: `/hosts` names the commit from the last change on, and False from the first; its other properties
    /// stay.
    fn judge_version(&mut self, operation: Operation, transaction: &Transaction, said: &Said) {
        let written = transaction.changes.iter().find_map(|change| match change {
            Applied::Set(path, data) if path == HOSTS => Some(Content::of(data)),
            _ => None,
        });
        let before = self.mirror.properties(HOSTS).cloned().unwrap_or_default();
        let after = match written {
            None => before.clone(),
            Some(Content::Properties(properties)) => properties,
            Some(Content::Raw(_)) => return self.blame("I2", format!("sync {} damaged /hosts", operation.0)),
        };
        let expected = if said.is_end {
            Value::from(said.revision.as_str())
        } else {
            Value::Bool(false)
        };
        if after.get("version") != Some(&expected) {
            let what = format!(
                "sync {} leaves /hosts at {:?} instead of {expected}",
                operation.0,
                after.get("version")
            );
            self.blame("I2", what);
        }
        let others = |properties: &crate::commit::Properties| {
            let mut others = properties.clone();
            others.remove("version");
            others
        };
        if others(&before) != others(&after) {
            self.blame(
                "I8",
                format!("sync {} changed other properties of /hosts", operation.0),
            );
        }
    }

    /// An unforced sync of another version may start writing only if every host had converged when it was read.
    fn judge_convergence(&mut self, operation: Operation, revision: &str) {
        let record = &self.records[operation.0];
        let version = self.mirror.property(HOSTS, "version");
        let waits = version != Some(&Value::Bool(false)) && version != Some(&Value::from(revision));
        if !record.unconverged.is_empty() && !record.permit.force && waits {
            let what = format!(
                "sync {} writes though hosts lagged: {:?}",
                operation.0, record.unconverged
            );
            self.blame("convergence", what);
        }
    }

    /// Returns whether a node is as the deployed commit, an interrupted one or a failed one has created it.
    pub(super) fn is_newly_added(&self, path: &str) -> bool {
        let Some(commit) = self.added.get(path).map(|commit| Value::from(commit.as_str())) else {
            return false;
        };
        let list = |path, key| {
            self.mirror
                .property(path, key)
                .and_then(Value::as_array)
                .into_iter()
                .flatten()
        };
        let named = ["commit", "to"]
            .into_iter()
            .filter_map(|key| self.mirror.property(STATE, key));
        let mut later = list(super::promotion::LEDGER, "verdicts")
            .skip_while(|it| it["commit"] != commit)
            .take_while(|it| it["state"] != "passed");
        self.mirror.nodes.get(path).is_some_and(|node| node.version == 0)
            && (named.chain(list(STATE, "interrupted")).any(|it| *it == commit)
                || later.any(|it| it["state"] == "failed"))
    }

    /// I8, I7: a change is what the commit calls for, and the node differed.
    fn judge_change(&mut self, operation: Operation, change: &Applied, said: &Said) {
        let path = path_of(change).to_owned();
        self.judge_blind(operation, change);
        self.judge_heal(operation, change);
        self.judge_owner(operation, change, &said.revision);
        if matches!(change, Applied::Created(..)) {
            self.added.insert(path.clone(), said.revision.clone());
        }
        let prunes = self.records[operation.0].permit.prune_roots
            || (self.records[operation.0].permit.is_rollback && self.is_newly_added(&path))
            || (self.granted.prune_roots && self.is_granted_to(&said.revision));
        let is_meant = self.records[operation.0].permit.only.as_ref();
        if is_meant.is_some_and(|only| !only.contains(&path)) {
            let what = format!(
                "operation {} writes what its saved plan does not hold: {path}",
                operation.0
            );
            return self.blame("I5", what);
        }
        let old = self.mirror.nodes.get(&path).cloned();
        let keeps = self.records[operation.0].permit.keeps;
        let Some(meaning) = self.meaning(&said.revision) else {
            return;
        };
        let is_overlaid = !meaning.desired.trimmed.contains(root_of(&path));
        let wanted = meaning.stored.get(&path).map(|wanted| match &old {
            Some(old) if is_overlaid => wanted.added_to(&old.content),
            _ => wanted.clone(),
        });
        let wanted = wanted.as_ref();
        let is_defined = meaning
            .desired
            .nodes
            .keys()
            .any(|other| root_of(other) == root_of(&path));
        // Under `keep`, a key may stay as it was. `judge_whole` checks that the commit has not changed it.
        let is_merge = |data: &[u8]| {
            let Some((wanted, old)) = wanted.zip(old.as_ref()).filter(|_| keeps) else {
                return false;
            };
            let merged = Content::of(data);
            merged != old.content && merged.is_merge_of(wanted, |key, value| old.content.get(key) == value)
        };
        let fault = match change {
            Applied::Set(_, data) if is_merge(data) => None,
            Applied::Created(_, data, owner) => {
                (wanted != Some(&Content::of(data)) || *owner != 0).then_some("creates what is not wanted")
            }
            Applied::Set(_, data) if wanted != Some(&Content::of(data)) => Some("sets what is not wanted"),
            Applied::Set(..) => old
                .is_some_and(|old| Some(&old.content) == wanted)
                .then_some("sets what did not differ"),
            Applied::Deleted(_) if wanted.is_some() => Some("deletes what is wanted"),
            Applied::Deleted(_) if old.is_some_and(|old| old.owner != 0) => Some("deletes an ephemeral node"),
            Applied::Deleted(_) if is_defined && !meaning.desired.is_trimmed(&path) => {
                Some("trims what is kept")
            }
            Applied::Deleted(_) if !is_defined && !prunes => Some("deletes an orphan"),
            Applied::Deleted(_) => None,
            Applied::AclSet(_) => Some("sets the ACL of"),
        };
        if let Some(fault) = fault {
            self.blame("I8", format!("sync {} {fault}: {path}", operation.0));
        }
    }

    /// An edit by another client between read and write is never overwritten.
    ///
    /// A create overwrites nothing: the node was absent when it was read and is absent now, even if it
    /// existed in between. A transaction can't tell a node that was created again and has the same data version from
    /// the one that was read (docs/internals/protocol.md).
    fn judge_blind(&mut self, operation: Operation, change: &Applied) {
        let path = path_of(change);
        let is_protected = self.protected.as_ref().is_some_and(|root| is_within(path, root));
        if matches!(change, Applied::Deleted(_)) && is_protected {
            self.blame("protect", format!("operation {} deletes {path}", operation.0));
        }
        if matches!(change, Applied::Created(..)) || is_candidate(path) {
            return;
        }
        let observed = self.records[operation.0].observed.1;
        if self.mirror.restored > observed {
            // Data versions repeat: nothing tells what was there from what is there now (docs/internals/protocol.md).
            return;
        }
        let is_another = self
            .mirror
            .nodes
            .get(path)
            .is_some_and(|node| node.created > observed);
        if self.mirror.written_at(path) > observed && !is_another {
            let what = format!(
                "operation {} overwrote an edit that it had not seen: {path}",
                operation.0
            );
            self.blame("I8", what);
        }
    }

    /// Writes of others to the tree may overtake plans.
    pub(super) fn judge_others(&mut self, transaction: &Transaction) {
        let last_writes = transaction
            .changes
            .iter()
            .any(|change| !is_candidate(path_of(change)));
        if last_writes {
            self.records
                .iter_mut()
                .filter(|record| !record.is_done)
                .for_each(|record| record.overtaken += 1);
        }
    }

    /// Records that the version is no longer a sync's, or that the state was deleted with what it held.
    pub(super) fn note_version(&mut self, transaction: &Transaction) {
        let is_gone = |change: &Applied| matches!(change, Applied::Deleted(path) if path == STATE);
        if transaction.changes.iter().any(is_gone) {
            self.deployed = None;
            self.named = None;
        }
        if !transaction.changes.iter().any(|change| path_of(change) == HOSTS) {
            return;
        }
        self.is_ours = false;
    }

    /// I12: a dead holder's candidates go with its session.
    pub fn judge_abandoned(&mut self) {
        let now = self.now;
        let is_late = |(heard, timeout): &(u64, u64)| now > heard + timeout + GRACE + SECOND / 10;
        let late: Vec<i64> = self
            .abandoned
            .iter()
            .filter(|(_, times)| is_late(times))
            .map(|(session, _)| *session)
            .collect();
        for session in late {
            self.abandoned.remove(&session);
            if self
                .mirror
                .nodes
                .iter()
                .any(|(path, node)| node.owner == session && is_candidate(path))
            {
                self.blame(
                    "I12",
                    format!("the candidate of the dead session {session:x} stays"),
                );
            }
        }
    }
}

/// Returns what a sync's transaction says in the state that it writes.
fn said(transaction: &Transaction) -> Option<Said> {
    let state = transaction.changes.iter().find_map(|change| match change {
        Applied::Set(path, data) if path == STATE => Some(data),
        _ => None,
    })?;
    let state: Value = serde_json::from_slice(state).ok()?;
    let text = |key: &str| state.get(key).and_then(Value::as_str).map(str::to_owned);
    let number = |key: &str| state.get(key).and_then(Value::as_u64).unwrap_or(0) as usize;
    let is_end = text("phase")? == "clean";
    Some(Said {
        is_end,
        revision: text(if is_end { "commit" } else { "to" })?,
        step: number("step"),
        steps: number("steps"),
        state,
    })
}

/// Returns a candidate's sort key in its queue, or `None` if other lockers don't count it.
fn key<'a>(queue: &str, name: &'a str) -> Option<&'a str> {
    if queue == QUEUES[0] {
        return Some(name.rsplit('-').next().unwrap_or(name));
    }
    let (_, sequence) = name.rsplit_once("__lock__")?;
    (sequence.len() == 10 && sequence.bytes().all(|byte| byte.is_ascii_digit())).then_some(sequence)
}
