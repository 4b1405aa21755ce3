//! Upper bounds for the marks of a reindex, from the time at which each core has loaded the new schema.
//!
//! The first count can be late, and a team may have reloaded and reindexed by then. A `_version_` holds the time of its
//! update by the node's clock, so a document whose version is above the start of its core has the core's schema.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use jiff::{SignedDuration, Timestamp};
use treekeeper_model::follow_up::Reload;
use treekeeper_model::reindex::Marks;

use super::api::{CORE_STATUS, CORES, Configsets, Nodes, REQUEST_MAX};
use super::cloud::Collection;

/// The low bits of a `_version_`, which count the updates of one millisecond.
pub(crate) const COUNTER_BITS: u32 = 20;

/// The cores on the configured nodes before and after a reload. It is empty unless a reindex may be owed.
#[derive(Default)]
pub(super) struct RunningCores(BTreeMap<String, Core>);

struct Core {
    /// The start by our clock, which can be compared with the time of a write.
    started: Timestamp,
    /// The start and the time of the response, by the node's clock.
    node_started: Timestamp,
    node_now: Timestamp,
}

impl RunningCores {
    /// Asks every node, if one of the reloads follows a breaking change.
    pub async fn read(solr: &impl Nodes, configsets: &impl Configsets, reloads: &[&Reload]) -> RunningCores {
        let mut cores = RunningCores::default();
        if reloads.iter().all(|reload| reload.broken_at.is_none()) {
            return cores;
        }

        let asked_at = configsets.time();
        let nodes = solr.urls().iter();
        let responses = join_all(nodes.map(|node| solr.get(node, CORES, &CORE_STATUS, REQUEST_MAX))).await;
        for response in responses.iter().flatten() {
            let Some(all) = response.body().ok().and_then(|body| body["status"].as_object()) else {
                continue;
            };
            for (name, status) in all {
                if let Some(core) = Core::of(status, asked_at) {
                    cores.0.insert(name.clone(), core);
                }
            }
        }
        cores
    }

    /// Returns the bound of each shard that is known to have loaded the files which were written at `written`.
    pub fn bounds(&self, after_reload: &RunningCores, collection: &Collection, written: Timestamp) -> Marks {
        let mut bounds = Marks::new();
        for (shard, names) in &collection.shards {
            let mut times = Vec::new();
            for replica in &collection.replicas {
                if replica.is_pull || !names.contains(&replica.name) {
                    continue;
                }
                let [before, after] = [self, after_reload].map(|it| it.started_after(&replica.core, written));
                // During a reload the old core still takes updates, so the end of ours is the safer bound.
                times.push(before.map(|it| it.node_started).or(after.map(|it| it.node_now)));
            }

            // Any of the replicas may have been the leader, so all of them must be known.
            let times: Option<Vec<Timestamp>> = times.into_iter().collect();
            if let Some(latest) = times.into_iter().flatten().max() {
                let millisecond = u64::try_from(latest.as_millisecond()).unwrap_or_default();
                bounds.insert(shard.clone(), (millisecond + 1) << COUNTER_BITS);
            }
        }
        bounds
    }

    fn started_after(&self, core: &str, time: Timestamp) -> Option<&Core> {
        self.0.get(core).filter(|core| core.started > time)
    }
}

impl Core {
    fn of(status: &serde_json::Value, asked_at: Timestamp) -> Option<Core> {
        let uptime = SignedDuration::from_millis(status["uptime"].as_i64()?);
        let start = &status["startTime"];
        let node_started = match start.as_i64() {
            Some(millisecond) => Timestamp::from_millisecond(millisecond).ok()?,
            None => start.as_str()?.parse().ok()?,
        };
        Some(Core {
            started: asked_at.checked_sub(uptime).ok()?,
            node_started,
            node_now: node_started.checked_add(uptime).ok()?,
        })
    }
}
