//! The znodes that an operation must back up, and those that it has saved or has overwritten without a copy.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::acl::Acl;
use treekeeper_model::backup::{self, BACKUPS_PATH, OriginalZnode, Part, Replaced};
use treekeeper_model::{Intent, LiveTree, SecretPaths, SharedBytes, ZnodePath, Zxid};
use treekeeper_plan::{self as plan, Change, DriftCheck, Plan};

use super::Progress;
use crate::gate::Blocker;
use crate::operation::evaluate::Subject;
use crate::operation::read::Reading;
use crate::operation::{Backup, Op, OpFault, Unsaved};

/// The maximum size of a backup part; parts are smaller if batches are.
const PART_BYTES_MAX: usize = 48_000;

const PART_BYTES_MIN: usize = 256;

/// The placeholder for the last write's zxid in a copy of an ACL.
const OF_AN_ACL: Zxid = Zxid(-1);

/// The progress of an operation's backup.
#[derive(Debug, Default)]
pub struct BackingUp {
    /// The znodes that the current plan overwrites and that are not saved yet, each with the zxids of its creation and
    /// its last write.
    pub wanted: Vec<(OriginalZnode, Zxid, Zxid)>,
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
    pub announced: usize,
    /// Why nothing more can be saved.
    pub refusal: Option<Unsaved>,
    /// Whether a rollback undoes only the changes of its commits, because it could not back up the rest.
    pub is_limited: bool,
    /// Why the server refused to store the ACLs of deleted znodes.
    pub acl_refusal: Option<String>,
    /// How many znodes the batches of earlier plans have overwritten without a backup, and why.
    lost: Option<(usize, Unsaved)>,
    /// The actual or expected backup, for the receipt.
    pub report: Option<Backup>,
}

impl BackingUp {
    /// Returns the znodes that are still to be saved.
    pub fn originals(&self) -> impl Iterator<Item = &OriginalZnode> {
        self.wanted.iter().map(|(original, ..)| original)
    }
}

impl Progress<'_> {
    /// Records the data that a plan overwrites and that no earlier commit contains.
    pub(crate) fn note_overwritten(
        &mut self,
        plan: &Plan,
        live: &LiveTree,
        reading: &Reading<'_>,
        subject: &Subject<'_>,
    ) {
        self.backup.ops.clear();
        // A snapshot has hashes in place of values.
        if self.operation.redaction.is_some() || self.operation.options.is_comparison {
            return;
        }

        if !self.store_changes.has_overwritten {
            // The data saved for an earlier plan may differ from the data that this plan overwrites.
            self.backup.saved = BTreeSet::new();
            self.backup.parts = 0;
        }
        if self.backup.saved.is_empty() {
            // A syncer with another lock style may have taken the number since the last plan.
            let taken = reading.cluster.history.as_ref();
            self.entry
                .number
                .take_if(|number| taken.is_some_and(|taken| taken.contains(number)));
        }

        // A commit that a force push has dropped may be left only in this mirror, so git cannot restore its data.
        let deployment = subject.deployment(reading);
        let restorable = deployment.filter(|it| !it.is_deployed_commit_dropped());
        let earlier = &restorable.map(|it| it.earlier_trees()).unwrap_or_default();
        let commits = deployment.map(|it| DriftCheck {
            new: it.desired,
            earlier,
        });
        // Creates come first in a plan and overwrite nothing.
        let overwritten = plan.changes[plan.counts().create..].iter().filter_map(|change| {
            let path = change.path();
            let data = plan::overwritten(change, live)?;
            // With several earlier commits, each key can be in another one, so that none restores the znode.
            let keys = plan.merged.get(path);
            let keeps_edits = earlier.len() <= 1 && keys.is_some_and(|keys| keys.overwritten.is_empty());
            if keeps_edits || commits.is_some_and(|commits| commits.have(change, data)) {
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
        if self.batches.is_some()
            && let Some(why) = self.unsaved()
        {
            let left: BTreeSet<&ZnodePath> = wanted.iter().map(|(original, ..)| &original.path).collect();
            let gone = self
                .backup
                .originals()
                .filter(|original| !left.contains(&original.path));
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
    pub(crate) fn unsaved(&self) -> Option<Unsaved> {
        let rules = self.operation.context.backup;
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
        } else if self.operation.options.policy.overrides.no_backup {
            Some(Unsaved::Declined)
        } else if !is_small || !fits() {
            Some(Unsaved::TooLarge(rules.bytes_max))
        } else {
            self.backup.refusal.clone()
        }
    }

    /// Records the expected backup, and returns a blocker if the lack of one forbids the plan.
    pub(crate) fn backup_blocker(&mut self) -> Option<Blocker> {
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

        let mut failed = BTreeSet::new();
        if unsaved.as_ref().is_some_and(Unsaved::is_failure) {
            failed.extend(self.backup.originals().map(|original| original.path.as_str()));
        }
        self.backup.report = (znodes + saved + lost > 0).then(|| Backup {
            number: if saved > 0 { self.entry.number } else { None },
            znodes: saved + if unsaved.is_none() { znodes } else { 0 },
            not_saved: lost + if unsaved.is_some() { znodes } else { 0 },
            not_saved_paths: failed.into_iter().map(str::to_owned).collect(),
            reason: unsaved.clone().or(why_lost),
            evicted: Vec::new(),
        });

        // `WouldEvict` means that a restore has no room for its own backup unless it evicts the one that it
        // restores. That must never block the restore.
        let blocks = |why: &Unsaved| self.operation.needs_backup() && !matches!(why, Unsaved::WouldEvict(_));
        unsaved.filter(blocks).map(|why| Blocker::NoBackup {
            znodes,
            why: why.to_string(),
            is_too_large: matches!(why, Unsaved::TooLarge(_)),
        })
    }

    /// Limits a rollback that cannot back up its plan to its commits' changes, and returns whether it must plan again.
    pub(crate) fn limit_rollback(&mut self) -> bool {
        let must_limit = self.operation.options.policy.intent == Intent::Rollback
            && !self.backup.is_limited
            && self.unsaved().is_some_and(|why| why.is_failure());
        self.backup.is_limited |= must_limit;
        must_limit
    }

    /// Returns the parts that would hold the unsaved znodes.
    pub fn parts(&self, number: u64) -> Vec<Part> {
        let originals: Vec<OriginalZnode> = self.backup.originals().cloned().collect();
        let part_bytes = self.limits.batch_bytes_max / 4 * 3;
        let part_bytes = part_bytes.clamp(PART_BYTES_MIN, PART_BYTES_MAX);
        backup::lay_out(number, self.backup.parts, &originals, part_bytes)
    }

    /// Stores the ACLs of the originals; returns the path of a znode that was deleted or recreated since it was read.
    pub(crate) fn take_acls(
        &mut self,
        acls: Vec<Option<(Acl, Zxid)>>,
        secret: &SecretPaths,
    ) -> Option<ZnodePath> {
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
            let limit = backup::copy_acl(&original.acl, is_secret);
            original.copy_acl = self.operation.context.acl.with_syncers(&limit);
        }
        None
    }

    /// Records that the current backup is in the store.
    pub(crate) fn note_saved(&mut self) {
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
    pub(crate) fn note_applied_backup(&mut self) {
        if !self.backup.ops.is_empty() {
            self.note_saved();
        }
        self.store_changes.evicted = self.store_changes.all_evicted().into_iter().collect();
    }

    /// Returns how many znodes the backup holds once the plan is applied.
    pub(crate) fn znodes_saved(&self) -> usize {
        self.backup.report.as_ref().map_or(0, |backup| backup.znodes)
    }

    /// Returns whether the server refused a write of the backup or of its entry, which is then left out.
    pub(crate) fn is_backup_refused(&mut self, place: &ZnodePath, cause: &OpFault) -> bool {
        let is_ours = self.entry.is_unrecordable(place) || place.is_within(&ZnodePath::fixed(BACKUPS_PATH));
        let is_deletion = self.store_ops().any(|op| op.path() == place);
        if (is_ours && !self.backup.ops.is_empty()) || (is_deletion && !cause.is_conflict()) {
            self.backup.refusal = Some(Unsaved::Unwritable(cause.to_string()));
        }
        is_ours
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
