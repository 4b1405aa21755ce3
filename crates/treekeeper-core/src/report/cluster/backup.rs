//! The messages about an operation's backup.

use crate::operation::Receipt;
use crate::report::counted;
use crate::report::line::Line;

/// Returns the sentence about the backup that an operation has made, or that its plan needs.
pub fn backup(receipt: &Receipt) -> Option<Line> {
    let backup = receipt.backup.as_ref().filter(|backup| backup.znodes > 0)?;
    let znodes = counted(backup.znodes, "znode");
    let has_acls = receipt.plan.as_ref().is_some_and(|plan| plan.counts().acl > 0);
    let saved = match backup.number {
        Some(number) if has_acls => {
            format!(
                "Saved {znodes} in backup {number}; `treekeeper restore {number}` undoes the changes to them."
            )
        }
        None if has_acls => format!("note: {znodes} would be backed up first, for the old ACLs"),
        Some(number) => {
            format!(
                "Saved {znodes} in backup {number}; `treekeeper restore {number}` restores the \
                 data."
            )
        }
        None => format!("note: {znodes} would be backed up first, because the data is not in git"),
    };
    let evicted = evictions(&backup.evicted).map(|evicted| format!(" It {evicted}."));
    Some(Line::Text(saved + &evicted.unwrap_or_default()))
}

/// Describes the backups that an operation evicted.
pub(crate) fn evictions(numbers: &[u64]) -> Option<String> {
    let named: Vec<String> = numbers.iter().map(|number| format!("backup {number}")).collect();
    (!named.is_empty()).then(|| format!("evicted {} to stay within [backup] bytes_max", named.join(", ")))
}
