//! The writes that add a backup to the store, and the evictions that make room for it.

use std::collections::BTreeSet;

use treekeeper_model::SecretPaths;
use treekeeper_model::backup::{self, BACKUPS_PATH, Part, PartName, pending_path};
use treekeeper_model::cluster::ClusterReading;

use crate::operation::evaluate::Subject;
use crate::operation::progress::Progress;
use crate::operation::progress::store::StoreChanges;
use crate::operation::read::Reading;
use crate::operation::run::{Run, Setback};
use crate::operation::{Op, Store, Unsaved};

/// Reads the store if a backup is needed, and queues its writes in `progress`.
pub async fn prepare(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    subject: &Subject<'_>,
    progress: &mut Progress<'_>,
) -> Result<(), Setback> {
    let unsaved = progress.unsaved();
    let is_unwanted =
        progress.backup.wanted.is_empty() || unsaved.as_ref().is_some_and(|why| !why.is_failure());
    if is_unwanted && !progress.store_changes.is_ahead {
        progress.store_changes = StoreChanges::default();
        return Ok(());
    }

    let mut paths = Vec::new();
    if unsaved.is_none() {
        paths.extend(progress.backup.originals().map(|original| original.path.clone()));
    }
    let store = run.shell.online()?.read_store(paths).await?;

    let secret = subject
        .deployment(reading)
        .map_or_else(|| reading.cluster.state.decrypted(), |it| it.secret_paths());
    progress.queue_backup(store, &reading.cluster, &secret)
}

impl Progress<'_> {
    /// Builds the writes of the backup from the store's contents and the ACLs of the originals.
    fn queue_backup(
        &mut self,
        store: Result<Store, String>,
        cluster: &ClusterReading,
        secret: &SecretPaths,
    ) -> Result<(), Setback> {
        let planned = std::mem::take(&mut self.store_changes.evictions);
        self.store_changes.is_pending = false;
        self.store_changes.is_whole = false;
        let mut store = match store {
            Ok(store) => store,
            Err(why) => {
                self.entry.lacks_own_root = false;
                self.entry.take_number(cluster, std::iter::empty());
                return self.cannot_back_up(Unsaved::Unwritable(why));
            }
        };

        // An earlier attempt may have evicted backups although its reply was lost.
        self.note_evicted(&planned, &store);
        // Plan again if a znode to be saved was deleted or recreated since it was read.
        if let Some(path) = self.take_acls(std::mem::take(&mut store.acls), secret) {
            self.count_conflict(path.as_str())?;
            return Err(Setback::Replan);
        }

        let numbers = store.parts.iter().flatten().map(|name| name.number);
        self.entry.lacks_own_root = !store.has_own_root;
        let Some(number) = self
            .entry
            .take_number(cluster, numbers.chain(store.pending.iter().copied()))
        else {
            let why = "the history's ACL denies read access".to_owned();
            return self.cannot_back_up(self.unsaved().unwrap_or(Unsaved::Unwritable(why)));
        };
        if matches!(self.backup.refusal, Some(Unsaved::Unwritable(_))) {
            return Ok(());
        }
        // The ACLs, which are known only now, can make the backup too large.
        if let Some(blocker) = self.backup_blocker() {
            return Err(blocker.into());
        }

        // A backup consists of parts, one znode each. It is pending from when it is written ahead until the
        // plan first overwrites a saved znode.
        let own = store.parts.iter().flatten().filter(|name| name.number == number);
        let is_pending = store.pending.contains(&number);
        if !self.store_changes.has_overwritten && !is_pending {
            self.backup.parts = own.map(|name| name.part + 1).max().unwrap_or(0);
        }

        // Parts from unconfirmed writes and the pending backups of other operations are garbage.
        let first = self.backup.parts;
        let is_surplus = |name: &PartName| name.number == number && name.part >= first;
        let is_abandoned = |name: &PartName| name.number != number && store.pending.contains(&name.number);
        let is_garbage = |name: &PartName| is_surplus(name) || is_abandoned(name);
        let (garbage, stored): (BTreeSet<_>, BTreeSet<_>) =
            store.parts.iter().flatten().copied().partition(is_garbage);

        // Make room for the new parts, but never by evicting the backup that is being restored.
        let mut parts = if self.unsaved().is_none() {
            self.parts(number)
        } else {
            Vec::new()
        };
        let bytes_max = self.operation.context.backup.bytes_max;
        let kept = self.operation.restored().map(|it| it.number);
        match backup::evicted(&stored, &parts, bytes_max, &[Some(number), kept]) {
            // This operation stores nothing, so it evicts nothing.
            _ if parts.is_empty() && first == 0 => {}
            Some(evictions) => self.store_changes.evictions = evictions,
            None if parts.is_empty() => {}
            // No eviction frees enough space for the new parts.
            None => {
                parts.clear();
                self.backup.refusal = Some(kept.map_or(Unsaved::TooLarge(bytes_max), Unsaved::WouldEvict));
                if let Some(blocker) = self.backup_blocker() {
                    return Err(blocker.into());
                }
            }
        }

        self.store_changes.is_pending = is_pending && (first > 0 || !parts.is_empty());
        self.store_changes.is_whole = first == 0 && !parts.is_empty();
        // Delete the garbage, and every pending mark except one that this operation still needs.
        let ended = store
            .pending
            .iter()
            .filter(|it| **it != number || !self.store_changes.is_pending);
        let deleted = garbage
            .iter()
            .map(PartName::path)
            .chain(ended.copied().map(pending_path));
        let directory = (store.parts.is_none() && !parts.is_empty()).then(|| Op::create_empty(BACKUPS_PATH));
        self.backup.ops = directory.into_iter().chain(deleted.map(Op::delete_any)).collect();
        self.add_parts(first, parts);
        Ok(())
    }

    /// Adds the writes of the parts that are numbered from `first` on.
    fn add_parts(&mut self, first: usize, parts: Vec<Part>) {
        self.backup.parts_after = first + parts.len();
        self.backup.acls.clear();
        for Part { name, data, acl } in parts {
            self.backup.acls.extend(acl.map(|acl| (name.path(), acl)));
            self.backup.ops.push(Op::Create(name.path(), data));
        }
    }

    /// Continues without a backup, if that is allowed.
    fn cannot_back_up(&mut self, why: Unsaved) -> Result<(), Setback> {
        self.backup.refusal = Some(why);
        self.backup.ops.clear();
        match self.backup_blocker() {
            Some(blocker) => Err(blocker.into()),
            None => Ok(()),
        }
    }
}
