//! Backups of overwritten data that cannot be recovered from git (docs/internals/protocol.md, "Backups").
//!
//! The backup is part of the plan's transaction if both fit into one, and otherwise is written ahead of it. The plan
//! expects the data versions that were saved, so nothing else can be overwritten.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::saving::{Backup, Unsaved};
use super::store::StoreChanges;
use super::transaction::op_bytes;
use super::{CommitAnswer, Commitment, Event, Op, OpFault, Operation, OperationStep, Request, Transaction};
use crate::gate::Blocker;
use crate::model::acl::{ALL, Acl};
use crate::model::backup::{self, BACKUPS_PATH, OriginalZnode, Part, Replaced};
use crate::model::{LiveTree, SharedBytes, ZnodePath, Zxid};
use crate::plan::{self, Change, DriftCheck, Plan, WireSizes};

/// The maximum size of a backup part; parts are smaller if batches are.
const PART_BYTES_MAX: usize = 48_000;
const PART_BYTES_MIN: usize = 256;

/// The placeholder for the last write's zxid in a copy of an ACL.
const OF_AN_ACL: Zxid = Zxid(-1);

/// The progress of an operation's backup.
#[derive(Debug, Default)]
pub(super) struct BackingUp {
    /// The znodes that the current plan overwrites and that are not saved yet, each with the zxids of its creation and
    /// its last write.
    wanted: Vec<(OriginalZnode, Zxid, Zxid)>,
    /// The znodes that were saved ahead for earlier plans of this operation.
    pub saved: BTreeSet<(ZnodePath, Zxid)>,
    /// The number of parts that hold them; any further part is left over from an unconfirmed write.
    pub parts: usize,
    /// The number of parts once the pending writes are applied.
    pub parts_after: usize,
    /// The writes that back up `wanted`, and the ACLs of the znodes that they create.
    pub ops: Vec<Op>,
    pub acls: BTreeMap<ZnodePath, Acl>,
    /// How many znodes were announced as overwritten without a backup.
    announced: usize,
    /// Why nothing more can be saved.
    pub refusal: Option<Unsaved>,
    /// How many znodes the batches of earlier plans have overwritten without a backup, and why.
    lost: Option<(usize, Unsaved)>,
}

impl Operation {
    /// Records the data that a plan overwrites and that no earlier commit contains.
    pub(super) fn note_overwritten(&mut self, plan: &Plan, live: &LiveTree) {
        self.backup.ops.clear();
        // A snapshot has hashes in place of values.
        if self.redaction.is_some() || self.options.is_comparison {
            return;
        }

        if !self.store_changes.has_overwritten {
            // The data saved for an earlier plan may differ from the data that this plan overwrites.
            self.backup.saved = BTreeSet::new();
            self.backup.parts = 0;
        }
        if self.backup.saved.is_empty() {
            // A syncer with another lock style may have taken the number since the last plan.
            let taken = self.cluster.history.as_ref();
            self.attempt
                .number
                .take_if(|number| taken.is_some_and(|taken| taken.contains(number)));
        }

        let earlier = &self.earlier_trees();
        let commits = self.files.desired.as_ref().map(|new| DriftCheck { new, earlier });
        // Creates come first in a plan and overwrite nothing.
        let overwritten = plan.changes[plan.counts().create..].iter().filter_map(|change| {
            let path = change.path();
            let data = plan::overwritten(change, live)?;
            if commits.is_some_and(|commits| commits.have(path, data)) {
                return None;
            }
            let node = live.content(live.find(path)?);
            let original = OriginalZnode {
                path: path.clone(),
                data: data.clone(),
                acl: Acl::default(),
                copy_acl: Acl::default(),
                is_deleted: matches!(change, Change::Delete { .. }),
                replaced: Replaced::Data,
            };
            let is_saved = self.backup.saved.contains(&(path.clone(), node.mzxid));
            (!is_saved).then_some((original, node.czxid, node.mzxid))
        });
        let wanted = self.with_old_acls(plan, overwritten.collect());

        // Without a backup, the znodes that earlier batches have overwritten are reported as lost.
        if self.attempt.progress.is_some()
            && let Some(why) = self.unsaved()
        {
            let left: BTreeSet<&ZnodePath> = wanted.iter().map(|(original, ..)| &original.path).collect();
            let gone = self
                .backup
                .wanted
                .iter()
                .filter(|(original, ..)| !left.contains(&original.path));
            let lost = gone.count() + self.backup.lost.as_ref().map_or(0, |(lost, _)| *lost);
            self.backup.lost = (lost > 0).then_some((lost, why));
        }
        self.backup.wanted = wanted;
    }

    /// Adds the ACLs that a plan replaces; a later plan of the same operation would find interim ones.
    fn with_old_acls(
        &self,
        plan: &Plan,
        mut wanted: Vec<(OriginalZnode, Zxid, Zxid)>,
    ) -> Vec<(OriginalZnode, Zxid, Zxid)> {
        let changes = plan.acls.changes.iter();
        let unsaved = changes.filter(|it| !self.backup.saved.contains(&(it.path.clone(), OF_AN_ACL)));
        wanted.extend(unsaved.map(|change| {
            let original = OriginalZnode {
                path: change.path.clone(),
                data: SharedBytes::default(),
                acl: Acl::default(),
                copy_acl: Acl::default(),
                is_deleted: false,
                replaced: Replaced::Acl,
            };
            (original, change.old.czxid, OF_AN_ACL)
        }));
        wanted
    }

    /// Returns why the current plan cannot be backed up, as far as that is known without asking the servers.
    pub(super) fn unsaved(&self) -> Option<Unsaved> {
        let rules = self.context.backup;
        let wanted = &self.backup.wanted;
        let bytes = wanted
            .iter()
            .map(|(original, ..)| original.data.len() + original.path.as_str().len());
        let is_small = bytes.sum::<usize>() <= rules.bytes_max;
        let fits = || backup::evicted(&BTreeSet::new(), &self.parts(0), rules.bytes_max, &[]).is_some();

        if wanted.is_empty() {
            None
        } else if rules.bytes_max == 0 {
            Some(Unsaved::Off)
        } else if rules.is_declined {
            Some(Unsaved::Declined)
        } else if !is_small || !fits() {
            Some(Unsaved::TooLarge(rules.bytes_max))
        } else {
            self.backup.refusal.clone()
        }
    }

    /// Records the expected backup in the receipt, and returns a blocker if the lack of one forbids the plan.
    pub(super) fn backup_blocker(&mut self) -> Option<Blocker> {
        let wanted = self
            .backup
            .wanted
            .iter()
            .map(|(original, _, mzxid)| (&original.path, *mzxid));
        let znodes = count(wanted);
        let unsaved = self.unsaved();
        let saved = count(self.backup.saved.iter().map(|(path, mzxid)| (path, *mzxid)));
        let (lost, why_lost) = self.backup.lost.clone().unzip();
        let lost = lost.unwrap_or(0);

        self.receipt.backup = (znodes + saved + lost > 0).then(|| Backup {
            number: if saved > 0 { self.attempt.number } else { None },
            znodes: saved + if unsaved.is_none() { znodes } else { 0 },
            not_saved: lost + if unsaved.is_some() { znodes } else { 0 },
            reason: unsaved.clone().or(why_lost),
            evicted: Vec::new(),
        });

        // `WouldEvict` means that a restore has no room for its own backup unless it evicts the one that it
        // restores. That must never block the restore.
        let blocks = |why: &Unsaved| {
            self.context.backup.is_required && why.is_failure() && !matches!(why, Unsaved::WouldEvict(_))
        };
        unsaved.filter(blocks).map(|why| Blocker::NoBackup {
            znodes,
            why: why.to_string(),
        })
    }

    /// Reads the backup store, or sends the plan if no backup is needed.
    pub(super) fn back_up(&mut self) -> Request {
        let unsaved = self.unsaved();
        let is_unwanted =
            self.backup.wanted.is_empty() || unsaved.as_ref().is_some_and(|why| !why.is_failure());
        if is_unwanted && !self.store_changes.is_ahead {
            self.store_changes = StoreChanges::default();
            return self.send_plan();
        }

        let mut paths = Vec::new();
        if unsaved.is_none() {
            paths.extend(
                self.backup
                    .wanted
                    .iter()
                    .map(|(original, ..)| original.path.clone()),
            );
        }
        self.request(OperationStep::ReadingStore, Request::ReadStore(paths))
    }

    pub(super) fn parts(&self, number: u64) -> Vec<Part> {
        let originals: Vec<OriginalZnode> = self
            .backup
            .wanted
            .iter()
            .map(|(original, ..)| original.clone())
            .collect();
        let part_bytes = self.context.batch_limits.batch_bytes_max / 4 * 3;
        let part_bytes = part_bytes.clamp(PART_BYTES_MIN, PART_BYTES_MAX);
        backup::lay_out(number, self.backup.parts, &originals, part_bytes)
    }

    /// Stores the ACLs of the originals; returns the path of a znode that was deleted or recreated since it was read.
    pub(super) fn take_acls(&mut self, acls: Vec<Option<(Acl, Zxid)>>) -> Option<ZnodePath> {
        let secret = self.secret_paths();
        for ((original, czxid, _), found) in self.backup.wanted.iter_mut().zip(acls) {
            let Some((acl, _)) = found.filter(|(_, created)| created == czxid) else {
                return Some(original.path.clone());
            };
            // A copy must not stay readable for identities that the plan locks out.
            let change = self
                .plan
                .as_ref()
                .and_then(|plan| plan.acls.change_at(&original.path));
            let interim = change.and_then(|it| it.interim.as_deref());
            original.acl = match interim {
                Some(interim) if original.replaced.is_data() => interim.clone(),
                _ => acl,
            };

            let is_secret = original.replaced.is_data() && secret.has(&original.path);
            let syncers = self.context.acl.syncers().map(|it| (it.clone(), ALL));
            original.copy_acl =
                Acl::of_grants(backup::copy_acl(&original.acl, is_secret).grants().chain(syncers));
        }
        None
    }

    /// Warns of the znodes that the plan is about to overwrite without a backup; returns whether the history must
    /// record that first.
    pub(super) fn announce_unsaved(&mut self) -> bool {
        let failed = |backup: &&Backup| backup.reason.as_ref().is_some_and(Unsaved::is_failure);
        let Some(backup) = self.receipt.backup.as_ref().filter(failed) else {
            return false;
        };
        if self.backup.announced < backup.not_saved {
            self.backup.announced = backup.not_saved;
            self.output.events.push(Event::Unsaved(backup.clone()));
        }
        !self.reserving_ops().is_empty() && self.may_record()
    }

    /// Continues without a backup, if that is allowed.
    pub(super) fn cannot_back_up(&mut self, why: Unsaved) -> Request {
        self.backup.refusal = Some(why);
        self.backup.ops.clear();
        match self.backup_blocker() {
            Some(blocker) => self.refuse(vec![blocker]),
            None => self.send_plan(),
        }
    }

    /// Returns the size of an operation in a request, including the ACL of a new znode.
    pub(super) fn bytes_on_wire(&self, op: &Op) -> usize {
        let wire = &self.context.batch_limits.wire;
        let acl = match (op, self.backup.acls.get(op.path())) {
            (_, Some(acl)) => {
                WireSizes::acl_bytes(acl.0.iter().map(|it| (it.scheme.as_str(), it.id.as_str())))
            }
            (Op::Create(..), None) => wire.acl_bytes,
            _ => 0,
        };
        op_bytes(op) + acl + wire.chroot_bytes
    }

    /// Returns whether the backup is small enough to share a transaction with the plan.
    pub(super) fn is_backup_small(&self) -> bool {
        let limits = &self.context.batch_limits;
        let ops = &self.backup.ops;
        let bytes: usize = ops.iter().map(|op| self.bytes_on_wire(op)).sum();
        bytes <= limits.batch_bytes_max && ops.len() <= limits.batch_operations_max / 2
    }

    /// Writes the backup in transactions of its own, after an entry that reserves its number.
    pub(super) fn write_ahead(&mut self) -> Request {
        let mut ops = std::mem::take(&mut self.backup.ops);

        // The pending mark precedes the parts, so that a later lock holder can discard an abandoned backup.
        if let Some(number) = self.attempt.number
            && self.store_changes.is_whole
            && !self.store_changes.is_pending
        {
            let after_directory =
                usize::from(ops.first().is_some_and(|op| op.path().as_str() == BACKUPS_PATH));
            ops.insert(
                after_directory,
                Op::Create(backup::pending_path(number), Vec::new()),
            );
            self.store_changes.is_pending = true;
        }

        self.store_changes.is_ahead = true;
        self.send_own(OperationStep::BackingUp, [self.reserving_ops(), ops].concat())
    }

    /// Sends writes of our own znodes, in order, in fenced transactions the size of batches.
    pub(super) fn send_own(&mut self, step: OperationStep, ops: Vec<Op>) -> Request {
        let limits = &self.context.batch_limits;
        let fence = super::commitment::fence(&self.candidates);
        let fence_bytes = WireSizes::REQUEST + fence.iter().map(|op| self.bytes_on_wire(op)).sum::<usize>();
        let mut transactions = Vec::<Transaction>::new();
        let mut bytes = 0;

        for op in ops {
            let size = self.bytes_on_wire(&op);
            bytes += size;
            let has_room = |last: &&mut Transaction| {
                bytes <= limits.batch_bytes_max && fence.len() + last.tail.len() < limits.batch_operations_max
            };
            match transactions.last_mut().filter(has_room) {
                Some(last) => last.tail.push(op),
                None => {
                    bytes = fence_bytes + size;
                    transactions.push(Transaction {
                        head: Vec::new(),
                        changes: 0..0,
                        tail: vec![op],
                    });
                }
            }
        }

        let commitment = Commitment::fenced(&self.candidates, &Arc::default(), transactions, 1);
        let commitment = Arc::new(commitment.with_acls(self.backup.acls.clone()));
        self.attempt.commitment = Some(Arc::clone(&commitment));
        self.request(step, Request::Commit(commitment))
    }

    /// Handles the result of writing the backup ahead, or of removing a backup that was rejected halfway.
    pub(super) fn backed_up(&mut self, answer: CommitAnswer) -> Request {
        let sent = self.attempt.commitment.take();
        match answer {
            CommitAnswer::AclRejected { .. } => unreachable!("a backup sets no ACL"),
            CommitAnswer::Halted { .. } => self.fail(super::Failure::interrupted()),
            CommitAnswer::Unknown(_) => self.request(OperationStep::AwaitingBarrier, Request::Barrier),
            // The first operations of a transaction are the fence, which checks our lock candidates.
            CommitAnswer::Rejected {
                operation: Some(operation),
                cause: OpFault::NoNode | OpFault::BadVersion,
                ..
            } if operation < self.candidates.len() => self.lock_lost(),
            _ if self.step == OperationStep::Discarding => self.reread_under_lock(),
            CommitAnswer::Applied { .. } => {
                self.note_reserved();
                self.note_saved();
                self.send_plan()
            }
            CommitAnswer::Rejected {
                transaction, cause, ..
            } => {
                // If the backup was already given up, only the history entry was sent, so that is unwritable
                // too.
                self.attempt.is_unrecordable |= matches!(self.unsaved(), Some(Unsaved::Unwritable(_)));
                self.backup.refusal = Some(Unsaved::Unwritable(cause.to_string()));

                // Remove the incomplete backup that the earlier transactions wrote, but keep the directories.
                let landed = sent.iter().flat_map(|sent| &sent.transactions()[..transaction]);
                let created = landed
                    .flat_map(|it| &it.tail)
                    .filter(|op| matches!(op, Op::Create(..)));
                // Parts and entries have three names, as in `/treekeeper/backups/PART`.
                let leaves = created.map(Op::path).filter(|path| path.names().count() == 3);
                let mut deletes: Vec<Op> = leaves.cloned().map(Op::delete_any).collect();
                deletes.reverse();
                if deletes.is_empty() {
                    self.reread_under_lock()
                } else {
                    self.send_own(OperationStep::Discarding, deletes)
                }
            }
        }
    }

    /// Records that the current backup is in the store.
    fn note_saved(&mut self) {
        if self.unsaved().is_none() {
            let wanted = std::mem::take(&mut self.backup.wanted).into_iter();
            self.backup
                .saved
                .extend(wanted.map(|(original, _, mzxid)| (original.path, mzxid)));
            self.backup.parts = self.backup.parts_after;
        }
        self.backup.ops.clear();
        self.backup_blocker();
    }

    /// Notes that the plan was applied, and with it a backup in its transaction.
    pub(super) fn note_applied_backup(&mut self) {
        if !self.backup.ops.is_empty() {
            self.note_saved();
        }
        self.store_changes.evicted = self.store_changes.all_evicted().into_iter().collect();
    }

    /// Returns how many znodes the backup holds once the plan is applied.
    pub(super) fn znodes_saved(&self) -> usize {
        self.receipt.backup.as_ref().map_or(0, |backup| backup.znodes)
    }

    /// Returns whether the server refused a write of the backup or of its entry, which is then left out.
    pub(super) fn is_backup_refused(&mut self, place: &ZnodePath, cause: &OpFault) -> bool {
        let is_ours = self.is_unrecordable(place) || place.is_within(&ZnodePath::fixed(BACKUPS_PATH));
        let is_deletion = self
            .confirmation()
            .into_iter()
            .chain(self.eviction_ops())
            .any(|op| op.path() == place);
        if (is_ours && !self.backup.ops.is_empty()) || (is_deletion && !cause.is_conflict()) {
            self.backup.refusal = Some(Unsaved::Unwritable(cause.to_string()));
        }
        is_ours
    }

    /// Adds the znodes that were, or would be, overwritten without a backup to the receipt.
    pub(super) fn report_unsaved(&mut self) {
        let may_have_written = self.attempt.progress.is_some()
            || self.receipt.is_superseded
            || matches!(self.receipt.outcome, super::Outcome::Unknown(_));
        let counts = self.receipt.outcome.is_success() || may_have_written;
        let evicted = self.store_changes.evicted.iter().copied().collect();
        let backup = self
            .receipt
            .backup
            .take()
            .map(|backup| Backup { evicted, ..backup });
        self.receipt.backup = backup.filter(|backup| backup.number.is_some() || counts);
        if counts && let Some(backup) = &self.receipt.backup {
            self.receipt.warnings.extend(backup.warning());
        }
    }
}

/// Counts the znodes among these copies; a znode with saved data and a saved ACL counts once.
fn count<'a>(copies: impl Iterator<Item = (&'a ZnodePath, Zxid)>) -> usize {
    let (acls, data): (Vec<_>, Vec<_>) = copies.partition(|(_, mzxid)| *mzxid == OF_AN_ACL);
    if acls.is_empty() {
        return data.len();
    }
    let with_data: BTreeSet<_> = data.iter().map(|(path, _)| path).collect();
    data.len() + acls.iter().filter(|(path, _)| !with_data.contains(path)).count()
}
