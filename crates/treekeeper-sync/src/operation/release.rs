//! Step 9: the release of the lock after an early end. A failure here does not change the outcome.

use std::collections::BTreeMap;

use treekeeper_model::backup::{PartName, pending_path};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{FailureKind, ZnodePath};

use super::lock::Lock;
use super::progress::Progress;
use super::read::Reading;
use super::run::{End, Run};
use super::{Op, Store};

/// Releases the lock if it is still ours, after removing a backup that was written ahead and is not needed.
pub(crate) async fn release(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    lock: Lock,
    end: &End,
    progress: &mut Progress<'_>,
) {
    let is_session_lost =
        matches!(end, End::RequestFailed(failure) if failure.kind == FailureKind::SessionLost);
    if lock.is_lost || is_session_lost {
        return;
    }

    run.shell.begin_cleanup();
    let Ok(shell) = run.shell.online() else { return };
    if progress.store_changes.is_ahead
        && let Ok(Ok(store)) = shell.read_store(Vec::new()).await
    {
        let deletes = discard_unused_backup(&store, &reading.cluster, progress);
        if !deletes.is_empty() {
            let _ = shell
                .commit(progress.own_transactions(&lock, deletes, BTreeMap::new()))
                .await;
        }
    }
    let _ = shell.release().await;
}

/// Returns the deletions of the operation's backup, if the operation has overwritten nothing.
fn discard_unused_backup(store: &Store, cluster: &ClusterReading, progress: &mut Progress<'_>) -> Vec<Op> {
    let Some(number) = progress.entry.number else {
        return Vec::new();
    };

    progress.note_evicted(&progress.store_changes.evictions.clone(), store);
    let own = store.parts.iter().flatten().filter(|name| name.number == number);
    let mut paths: Vec<ZnodePath> = own.map(PartName::path).collect();
    let is_pending = store.pending.contains(&number);
    // A backup without the pending mark may be the only copy of overwritten data, so it stays.
    if !is_pending && (progress.store_changes.has_overwritten || !paths.is_empty()) {
        return Vec::new();
    }

    progress.backup.report = None;
    paths.extend(progress.entry.reserved_entry(cluster));
    if is_pending {
        paths.push(pending_path(number));
    }
    paths.into_iter().map(Op::delete_any).collect()
}
