//! Restores the znodes of a backup, as an edit under the lock.

use std::time::Duration;

use treekeeper_core::code::Code;
use treekeeper_core::model::backup::{BackupIndexEntry, OriginalZnode, Replaced};
use treekeeper_core::model::pauses::Hold;
use treekeeper_core::model::pauses::{Pause, RESTORED};
use treekeeper_core::model::utc;
use treekeeper_core::model::{ZnodePath, printable};
use treekeeper_core::operation::{Edit, EditOptions, Operation, Outcome, Receipt, Restore, Timestamp};
use treekeeper_core::report::Line;

use super::syncer::Syncer;
use crate::app::operate::pause;
use crate::app::problem::Problem;
use crate::engine::Job;
use crate::zk::{self, BackupFault, Session};

/// How long self-healing skips restored znodes, which leaves time to commit them.
const PAUSE: Duration = Duration::from_secs(3_600);

impl From<BackupFault> for Problem {
    fn from(fault: BackupFault) -> Problem {
        match fault {
            BackupFault::Zk(error) => error.into(),
            BackupFault::Damaged(_) => Problem::error(fault.to_string()).with_code(Code::NO_WAY_BACK),
        }
    }
}

/// Reads the znodes of a backup that are at or below `paths`; without paths, all of them.
///
/// # Errors
/// Fails if the backup does not exist, lacks a path or is damaged, and on NoAuth or a lost session.
pub async fn originals(session: &Session, number: u64, paths: &[ZnodePath]) -> Result<Restore, Problem> {
    let stored = zk::list_backups(session).await?.unwrap_or_default();
    let mut located = zk::read_index(session, &stored, number).await?;
    if located.is_empty() {
        let message = format!(
            "there is no backup {number}: that operation saved nothing, or newer backups have replaced it"
        );
        return Err(Problem::absent(message)
            .with_code(Code::NO_WAY_BACK)
            .with_hint("`treekeeper history` shows which operations saved znodes"));
    }
    let is_within = |it: &BackupIndexEntry, path: &ZnodePath| {
        ZnodePath::of_server(&it.path).is_some_and(|it| it.is_within(path))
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
        .with_hint(format!("`treekeeper history show {number}` lists its znodes")));
    }
    let is_asked = |path: &ZnodePath| paths.is_empty() || paths.iter().any(|asked| path.is_within(asked));
    let is_needed = |path: ZnodePath| is_asked(&path) || paths.iter().any(|asked| asked.is_within(&path));
    located.retain(|it| ZnodePath::of_server(&it.path).is_none_or(is_needed));
    let originals = zk::read_backup(session, &stored, number, &located).await?;
    if originals
        .iter()
        .any(|original| original.path.is_reserved() && original.replaced != Replaced::Acl)
    {
        return Err(BackupFault::Damaged(number).into());
    }
    let (znodes, parents): (Vec<_>, _) = originals.into_iter().partition(|it| is_asked(&it.path));
    Ok(Restore {
        number,
        znodes,
        parents,
    })
}

/// Returns the job that restores the znodes, or only plans that with `dry_run`.
pub fn restore(syncer: &Syncer, restore: Restore, dry_run: bool) -> Job {
    let edit = EditOptions {
        dry_run,
        policy: syncer.policy.of_edit(None),
        base: ZnodePath::root(),
        edit: Edit::Restore(restore.into()),
    };
    syncer.job(Operation::edit(edit, syncer.context()), None)
}

/// Pauses the healing of znodes that are about to be restored, so that no daemon reverts them in between.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn pause_healing(
    session: &Session,
    originals: &[OriginalZnode],
    number: u64,
    by: &str,
) -> Result<Pause, Problem> {
    let at = Timestamp::now();
    let until = at.checked_add(PAUSE).unwrap_or(at);
    let pause = Pause {
        hold: Hold::Heal { path: None, until },
        by: by.to_owned(),
        reason: Some(format!("{RESTORED}{number}")),
        at,
    };
    let paths: Vec<ZnodePath> = originals.iter().map(|it| it.path.clone()).collect();
    pause::update(session, |pauses| pauses.with_healing_of(&paths, &pause)).await?;
    Ok(pause)
}

/// Returns whether a restore has ended without writing anything, so that its pause has no purpose.
pub fn is_untouched(receipt: &Receipt) -> bool {
    matches!(
        receipt.outcome,
        Outcome::InSync | Outcome::Refused(_) | Outcome::LockHeld(_)
    ) && receipt.transactions == 0
}

/// Returns the message about the self-healing pause, if the restore was applied.
pub fn pause_line(receipt: &Receipt, pause: &Pause) -> Option<Line> {
    let until = utc(pause.hold.until().unwrap_or(pause.at));
    let text = format!("Self-healing of the restored znodes is paused until {until}.");
    matches!(receipt.outcome, Outcome::Applied).then_some(Line::Text(text))
}

/// Ends the pause of a restore.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn resume_healing(session: &Session, pause: &Pause) -> Result<(), Problem> {
    pause::update(session, |pauses| pauses.without(pause)).await?;
    Ok(())
}
