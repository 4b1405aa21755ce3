//! The reload of skipped replicas that have become active again.

use std::collections::BTreeSet;

use treekeeper_model::follow_up::{Reload, StepResult};
use treekeeper_model::skipped::{ReplicaChanges, SkippedReplicas};

use super::api::{Configsets, Nodes};
use super::reload::reload;

/// The result of one attempt.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CatchUp {
    pub replicas: ReplicaChanges,
    /// The collections that were reloaded.
    pub reloaded: Vec<String>,
    /// Why an active replica has not loaded its configset; safe to print.
    pub failure: Option<String>,
}

/// Reloads the collections in which a skipped replica is active, and finds the replicas that were deleted.
///
/// Any configured node takes a collection's RELOAD, so the replica's own node need not be configured.
pub async fn catch_up(solr: &impl Nodes, configsets: &impl Configsets, skipped: &SkippedReplicas) -> CatchUp {
    let mut result = CatchUp::default();
    let reloads = skipped.configsets.keys().cloned().map(Reload::new);
    let mut reloads: Vec<Reload> = reloads.collect();
    let clouds = match configsets.clouds(&Vec::from_iter(&reloads)).await {
        Ok(clouds) => clouds,
        Err(why) => {
            return CatchUp {
                failure: Some(why),
                ..result
            };
        }
    };

    // `returned` collects the replicas that an earlier reload skipped and that are active now.
    let mut returned = Vec::new();
    for Reload { configset, done, .. } in &mut reloads {
        let cloud = clouds.get(configset);
        let mut missing: BTreeSet<&String> = skipped.configsets[configset].keys().collect();
        for collection in cloud.iter().flat_map(|cloud| cloud.users(configset)) {
            let known = returned.len();
            for replica in &collection.replicas {
                if missing.remove(&replica.core) && replica.is_active() && !collection.is_read_only {
                    returned.push((configset.clone(), replica.core.clone()));
                }
            }
            // No replica of this collection has returned. Marking it as done excludes it from the reload.
            if returned.len() == known {
                done.insert(collection.name.clone());
            }
        }

        // The cores that no collection lists were deleted, so their tracking ends, unless an unreadable
        // collection may still have them.
        if cloud.is_none_or(|cloud| cloud.unknown.is_empty()) {
            result
                .replicas
                .ended
                .extend(missing.into_iter().map(|core| (configset.clone(), core.clone())));
        }
    }
    if returned.is_empty() {
        return result;
    }

    // Newly skipped replicas are not recorded, because they already have the files. If a returned replica has
    // still not loaded them, report the worst result.
    let round = reload(Some(solr), configsets, &Vec::from_iter(&reloads)).await;
    if returned
        .iter()
        .any(|replica| !round.replicas.ended.contains(replica))
    {
        result.failure = Some(match round.results.into_iter().map(|(_, result)| result).max() {
            Some(StepResult::Refused(why) | StepResult::NoVerdict(why) | StepResult::BrokenBefore(why)) => {
                why
            }
            Some(StepResult::Done) | None => "Solr skipped the replica again".to_owned(),
        });
    }
    result.replicas.ended.extend(round.replicas.ended);
    result.reloaded = round.reloaded;
    result
}
