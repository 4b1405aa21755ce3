//! The messages about an operation's backup.

use treekeeper_model::{counted, phrase};
use treekeeper_sync::operation::Receipt;

use crate::line::Line;

/// Returns the sentence about the backup that an operation has made, or that its plan needs.
pub(crate) fn backup(receipt: &Receipt) -> Option<Line> {
    let backup = receipt.backup.as_ref().filter(|backup| backup.znodes > 0)?;
    let znodes = counted(backup.znodes, "znode");
    let has_acls = receipt.plan.as_ref().is_some_and(|plan| plan.counts().acl > 0);
    let saved = match backup.number {
        Some(number) if has_acls => {
            phrase!(
                "Saved {} in backup {}; `treekeeper restore {}` undoes the changes to the saved znodes.",
                znodes,
                number,
                number
            )
        }
        None if has_acls => phrase!(
            "note: {} would be backed up first, to preserve the old ACLs",
            znodes
        ),
        Some(number) => {
            phrase!(
                "Saved {} in backup {}; `treekeeper restore {}` restores the \
                 data.",
                znodes,
                number,
                number
            )
        }
        None => phrase!(
            "note: {} would be backed up first, to preserve the live data",
            znodes
        ),
    };
    let evicted = evictions(&backup.evicted).map(|evicted| format!(" The operation {evicted}."));
    Some(Line::Note(saved.words(&evicted.unwrap_or_default())))
}

/// Describes the backups that an operation evicted.
pub(crate) fn evictions(numbers: &[u64]) -> Option<String> {
    let named: Vec<String> = numbers.iter().map(|number| format!("backup {number}")).collect();
    (!named.is_empty()).then(|| format!("evicted {} to stay within [backup] bytes_max", named.join(", ")))
}
