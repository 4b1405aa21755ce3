//! The record of the syncs that an automatic rollback undoes: their times and their backups.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use treekeeper_model::backup::OriginalZnode;
use treekeeper_model::{Observed, Problem, Revision};
use treekeeper_sync::exchange::Client;

use crate::connection::ClusterClient;
use crate::service::{Service, Session};

/// The syncs after the target of a rollback.
#[derive(Default)]
pub(super) struct Undone {
    /// The time range of each, in milliseconds; empty if the history lacks the times.
    pub syncs: Vec<RangeInclusive<i64>>,
    /// The oldest copy of each znode that they have saved.
    pub overwritten: Vec<OriginalZnode>,
    /// Why other znodes cannot be put back; safe to print.
    pub warnings: Vec<String>,
}

impl Undone {
    /// Reads the history and the backups. Only a lost session is an error, since nothing else may prevent a rollback.
    pub async fn read<S: Service>(
        service: &S,
        session: &Session<S>,
        target: &Revision,
    ) -> Result<Undone, Problem> {
        // The rollback itself warns of an unreadable history.
        let Observed::Known(history) = session.history().await? else {
            return Ok(Undone::default());
        };

        let mut undone = Undone::default();
        let mut oldest = BTreeMap::new();
        // Walk back to the target, or to an entry whose times are unknown. Older copies of a znode replace
        // newer ones.
        for recorded in history.iter().rev() {
            let entry = recorded.entry.as_ref().ok();
            let Some(entry) = entry.filter(|entry| entry.commit != target.as_str() && entry.locked_ms > 0)
            else {
                break;
            };

            // A sync lasts from its request for the lock to its history entry. The newest range has no end,
            // since a later heal may have created that sync's znodes again.
            let end_ms = if undone.syncs.is_empty() {
                i64::MAX
            } else {
                recorded.created_ms
            };
            undone.syncs.push(entry.locked_ms..=end_ms);
            if entry.saved == 0 || !entry.kind.is_deployment() {
                continue;
            }

            match service.read_backup(session, recorded.number).await {
                Ok(backup) => {
                    // A backup also has entries for replaced ACLs, which hold no data.
                    let copies = backup.znodes.into_iter().filter(|copy| copy.replaced.is_data());
                    oldest.extend(copies.map(|copy| (copy.path.clone(), copy)));
                }
                Err(problem) if session.is_over() => return Err(problem),
                Err(problem) => undone.warnings.push(format!(
                    "the rollback cannot use backup {}: {}",
                    recorded.number,
                    problem.message()
                )),
            }
        }
        undone.overwritten = oldest.into_values().collect();
        Ok(undone)
    }
}
