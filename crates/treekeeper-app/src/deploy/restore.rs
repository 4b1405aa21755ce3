//! Restores the znodes of a backup, as an edit under the lock.

use treekeeper_engine::Job;
use treekeeper_model::backup::{BackupIndexEntry, Replaced};
use treekeeper_model::code::Code;
use treekeeper_model::{Ownership, Problem, ZnodePath, phrase, printable};
use treekeeper_session::{self as zk, BackupFault, Session};
use treekeeper_sync::operation::{Edit, EditOptions, Mode, Operation, Restore};

use super::syncer::Syncer;

/// Reads the znodes of a backup that are at or below `paths`; without paths, all of them.
///
/// # Errors
/// Fails if the backup does not exist, lacks a path or is damaged, and on NoAuth or a lost session.
pub(crate) async fn originals(
    session: &Session,
    number: u64,
    paths: &[ZnodePath],
) -> Result<Restore, Problem> {
    let stored = zk::list_backups(session).await?.unwrap_or_default();
    let mut located = zk::read_index(session, &stored, number).await?;
    if located.is_empty() {
        let message = format!(
            "backup {number} does not exist: the operation saved no znodes, or newer backups replaced this \
             backup"
        );
        return Err(Problem::absent(message)
            .with_code(Code::NO_WAY_BACK)
            .with_hint("`treekeeper history` shows which operations saved znodes"));
    }

    let is_within = |entry: &BackupIndexEntry, path: &ZnodePath| {
        ZnodePath::of_server(&entry.path).is_some_and(|saved| saved.is_within(path))
    };
    if let Some(path) = paths
        .iter()
        .find(|path| !located.iter().any(|it| is_within(it, path)))
    {
        return Err(Problem::absent(format!(
            "backup {number} has no znode at or below {}",
            printable(path.as_str())
        ))
        .with_code(Code::NO_NODE)
        .with_hint(phrase!(
            "`treekeeper history show {}` lists the znodes in the backup",
            number
        )));
    }

    // Saved ancestors of the requested paths are read too; they are restored only if they are absent.
    let is_requested =
        |path: &ZnodePath| paths.is_empty() || paths.iter().any(|requested| path.is_within(requested));
    let is_needed =
        |path: ZnodePath| is_requested(&path) || paths.iter().any(|requested| requested.is_within(&path));
    located.retain(|it| ZnodePath::of_server(&it.path).is_none_or(is_needed));
    let originals = zk::read_backup(session, &stored, number, &located).await?;
    // A valid backup holds at most the ACL of a reserved znode, such as one below `/treekeeper`.
    if originals
        .iter()
        .any(|original| original.path.is_reserved() && original.replaced != Replaced::Acl)
    {
        return Err(BackupFault::Damaged(number).into());
    }

    let (znodes, parents): (Vec<_>, _) = originals.into_iter().partition(|it| is_requested(&it.path));
    Ok(Restore {
        number,
        znodes,
        parents,
        ownership: Ok(Ownership::default()),
        lacking: Vec::new(),
        is_rollback: false,
    })
}

/// Returns the job that restores the znodes, or only plans that.
pub(crate) fn restore(syncer: &Syncer, restore: Restore, mode: Mode) -> Job {
    let edit = EditOptions {
        dry_run: mode != Mode::Apply,
        policy: syncer.policy.of_edit(None),
        base: ZnodePath::root(),
        edit: Edit::Restore(restore.into()),
    };
    syncer.job(Operation::edit(edit, syncer.context()), None)
}
