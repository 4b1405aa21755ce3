//! Turns the options of an action into the request of a sync.

use super::request::SyncRequest;
use crate::action::Overrides;
use crate::model::{Intent, OnDrift, SyncGrants};
use crate::report::problem::Problem;
use crate::znode_path::{live_path, managed_root};

/// Returns the request of a sync, or of a rollback, with these options.
///
/// # Errors
/// Fails if the options contradict each other, or a path cannot be taken over.
pub fn sync_request(
    intent: Intent,
    revision: Option<String>,
    overrides: &Overrides,
) -> Result<SyncRequest, Problem> {
    if overrides.repair
        && overrides
            .on_drift
            .is_some_and(|requested| requested != OnDrift::Overwrite)
    {
        return Err(Problem::repair_must_overwrite());
    }
    let take_over = overrides.take_over.iter().map(|root| managed_root(root));
    Ok(SyncRequest {
        intent: if overrides.repair { Intent::Repair } else { intent },
        grants: SyncGrants {
            force: overrides.force,
            adopt: overrides.adopt,
            rewind: overrides.allow_rewind,
            prune_roots: overrides.prune_roots,
            allow_delete: overrides.allow_delete,
        },
        reindexed_configsets: overrides.allow_reindex.clone(),
        removable_configsets: overrides.remove_configset.clone(),
        take_over: take_over.collect::<Result<_, _>>()?,
        revision,
        on_drift: overrides.on_drift,
        overwrite: overrides
            .overwrite
            .iter()
            .map(|path| live_path(path))
            .collect::<Result<_, _>>()?,
        no_backup: overrides.no_backup,
        outside_stages: overrides.outside_stages,
        ..SyncRequest::default()
    })
}
