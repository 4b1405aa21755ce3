//! The verdict on the reload of one collection.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::follow_up::{Reload, StepResult};
use treekeeper_model::{NAMED_DETAILED_MAX, listed, printable};

use super::cloud::{Collection, Replica};
use super::error::{SolrError, SolrMessage};
use super::response::Reloaded;

/// Everything that is known about the reload of a collection.
#[derive(Clone, Debug)]
pub(crate) struct Evidence<'a> {
    pub collection: Collection,
    /// The cores that Solr could not load before the write.
    pub failed_before: &'a BTreeSet<String>,
    /// Whether a collection of the configset was down before the write.
    pub was_down: bool,
    /// The result of its RELOAD, or why there is none.
    pub reloaded: Result<Reloaded, SolrError>,
    /// The cores that the configured nodes still cannot load, each with the cause.
    pub failed: BTreeMap<String, SolrMessage>,
    /// The cores that have loaded when they were reloaded one by one.
    pub revived: BTreeSet<String>,
    /// Whether each core needed its own request, which only a configured node can take.
    pub is_core_by_core: bool,
    /// A phrase for each search handler that no longer answers, with Solr's error.
    pub broken_handlers: BTreeMap<String, SolrMessage>,
    /// The handlers that fail without proof against the commit, each with a predicate that is safe to print.
    pub doubted_handlers: BTreeMap<String, String>,
    /// Why search handlers were not checked; safe to print.
    pub notes: Vec<String>,
    /// The handlers that fail, and may have failed before; safe to print.
    pub warnings: Vec<String>,
}

/// The result of the reload of a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Judgement {
    /// `None` if it is read-only, or if all its replicas are on nodes that are not live.
    pub result: Option<StepResult>,
    /// The replicas that were not reloaded; safe to print.
    pub warnings: Vec<String>,
}

impl Evidence<'_> {
    /// Returns the evidence before any request.
    pub(super) fn new(collection: Collection, owed: &Reload) -> Evidence<'_> {
        Evidence {
            collection,
            failed_before: &owed.failed_before,
            was_down: owed.was_down,
            reloaded: Ok(Reloaded::default()),
            failed: BTreeMap::new(),
            revived: BTreeSet::new(),
            is_core_by_core: false,
            broken_handlers: BTreeMap::new(),
            doubted_handlers: BTreeMap::new(),
            notes: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Returns the active cores that may be reloaded, and have neither loaded nor refused the files.
    pub(super) fn unreached(&self) -> Vec<String> {
        if self.collection.is_read_only {
            return Vec::new();
        }
        let active = self.collection.replicas.iter().filter(|it| it.is_active());
        active
            .filter(|it| !self.has_loaded(it) && !self.has_failed(it))
            .map(|it| it.core.clone())
            .collect()
    }

    /// Returns the errors that Solr has reported, which can quote the files of the configset.
    pub fn messages(&mut self) -> Vec<&mut SolrMessage> {
        let of_reload: Vec<_> = match &mut self.reloaded {
            Ok(reloaded) => reloaded.failed.values_mut().collect(),
            Err(error) => Vec::from_iter(&mut error.message),
        };
        self.failed
            .values_mut()
            .chain(self.broken_handlers.values_mut())
            .chain(of_reload)
            .collect()
    }

    /// Returns whether a core belongs to the collection.
    pub fn has_core(&self, core: &str) -> bool {
        let Collection { name, replicas, .. } = &self.collection;
        replicas.iter().any(|it| it.core == core)
            || (replicas.is_empty() && core.starts_with(&format!("{name}_shard")))
    }

    /// Returns whether the reload has repaired a core that was broken before.
    pub fn is_fix(&self) -> bool {
        let was_broken = |replica: &Replica| self.failed_before.contains(&replica.core);
        !self.failed_before.is_disjoint(&self.revived)
            || self
                .collection
                .replicas
                .iter()
                .any(|it| was_broken(it) && self.has_loaded(it))
    }

    /// Returns whether a replica is known to have loaded the files.
    pub fn has_loaded(&self, replica: &Replica) -> bool {
        let mut succeeded = self.reloaded.iter().flat_map(|reloaded| &reloaded.succeeded);
        self.revived.contains(&replica.core)
            || (replica.is_active()
                && !self.has_failed(replica)
                && succeeded.any(|key| self.covers(key, replica)))
    }

    /// Returns whether Solr has reported a failure of a replica.
    pub fn has_failed(&self, replica: &Replica) -> bool {
        let mut failed = self.reloaded.iter().flat_map(|reloaded| reloaded.failed.keys());
        self.failed.contains_key(&replica.core) || failed.any(|key| self.covers(key, replica))
    }

    /// Returns whether a key of the RELOAD's result stands for a replica. One that names no replica stands for its node.
    fn covers(&self, key: &str, replica: &Replica) -> bool {
        let Some(suffix) = key.strip_prefix(&replica.node) else {
            return false;
        };
        let is_named = |it: &Replica| suffix.ends_with(&it.name) || suffix.ends_with(&it.core);
        is_named(replica)
            || !self
                .collection
                .replicas
                .iter()
                .any(|it| it.node == replica.node && is_named(it))
    }

    /// Decides whether the collection has loaded the new files, has refused them, or gives no evidence, and
    /// warns about the replicas that the reload skipped.
    pub fn judge(&self) -> Judgement {
        let name = printable(&self.collection.name);
        let replicas = &self.collection.replicas;
        if self.collection.is_read_only {
            return Judgement {
                result: None,
                warnings: vec![self.collection.read_only_warning()],
            };
        }
        // A refusal outranks a missing verdict.
        if let Err(why) = &self.reloaded {
            let refusal = self
                .failures()
                .find(|result| matches!(result, StepResult::Refused(_)));
            return Judgement {
                result: Some(refusal.unwrap_or_else(|| StepResult::NoVerdict(why.to_string()))),
                warnings: Vec::new(),
            };
        }

        // A replica that neither loaded nor failed gives no evidence about the new files.
        let left = replicas
            .iter()
            .filter(|replica| !self.has_loaded(replica) && !self.has_failed(replica));
        let (passed_over, offline): (Vec<&Replica>, Vec<&Replica>) =
            left.partition(|replica| replica.is_live);

        let unproven = self.missing_proof(&passed_over);
        let results = self.failures().chain(unproven.map(StepResult::NoVerdict));

        // These cores were already broken, and another replica has loaded the files, so they only get a
        // warning.
        let dead = replicas.iter().filter(|replica| {
            self.failed
                .get(&replica.core)
                .is_some_and(|cause| self.judge_core(&replica.core, cause).is_none())
        });
        let is_offline = !offline.is_empty() && offline.len() == replicas.len();
        let warnings = [
            (offline, "whose node is not live"),
            (passed_over, "which is not active"),
            (dead.collect(), "which was broken before this change"),
        ];
        let warnings = warnings.into_iter().filter(|(left, _)| !left.is_empty());

        // The worst result counts. A collection that is entirely offline does not count as done.
        let result = match results.max() {
            None if !is_offline => Some(StepResult::Done),
            worst => worst,
        };
        Judgement {
            result,
            warnings: warnings
                .map(|(left, why)| format!("the reload of {name} skipped {}, {why}", named(&left)))
                .collect(),
        }
    }

    /// Returns why the reload is incomplete: it missed a running replica, or it reached none.
    fn missing_proof(&self, passed_over: &[&Replica]) -> Option<String> {
        let name = printable(&self.collection.name);
        // A recovering core has loaded the old configuration, and Solr reloads only active ones.
        if let Some(replica) = passed_over
            .iter()
            .find(|it| matches!(it.state.as_deref(), Some("recovering" | "active")))
        {
            let core = named(&[replica]);
            if !self.is_core_by_core || !replica.is_active() {
                return Some(format!(
                    "Solr did not reload {core}: the replica is recovering, or `url` in [solr] points to \
                     another cluster"
                ));
            }
            let has = if self.collection.has_per_replica_state {
                "perReplicaState"
            } else {
                "lost a node"
            };
            return Some(format!(
                "{name} has {has}, so each core needs its own reload: add the node of {core} to `url` in \
                 [solr]"
            ));
        }

        if passed_over.is_empty()
            || self
                .collection
                .replicas
                .iter()
                .any(|it| self.has_loaded(it) || self.has_failed(it))
        {
            return None;
        }
        Some(format!(
            "no replica of {name} is active, possibly because Solr started with files that it cannot parse; \
             if the log of {} shows a parse error, deploy a fix or roll back, then restart that node",
            named(passed_over)
        ))
    }

    /// Judges the cores that cannot load, the failures in the RELOAD's result, and the handlers that no longer answer.
    fn failures(&self) -> impl Iterator<Item = StepResult> {
        let name = printable(&self.collection.name);
        let of_cores = self
            .failed
            .iter()
            .filter_map(|(core, cause)| self.judge_core(core, cause));
        let of_keys = self
            .reloaded
            .iter()
            .flat_map(|reloaded| &reloaded.failed)
            .filter_map(|(key, message)| self.judge_key(key, message));
        let of_handlers = self.broken_handlers.iter().map(move |(handler, cause)| {
            let reason = format!("Solr reloaded {name}, but {handler}: {cause}");
            // The commit is not to blame for a fault of the machine or the network.
            if cause.is_machine_fault() {
                StepResult::NoVerdict(reason)
            } else {
                StepResult::Refused(reason)
            }
        });
        let doubts = self.doubted_handlers.iter().map(|(handler, predicate)| {
            StepResult::NoVerdict(
                printable(&format!("{handler} of {} {predicate}", self.collection.name)).into_owned(),
            )
        });
        of_cores.chain(of_keys).chain(of_handlers).chain(doubts)
    }

    /// Judges a core that cannot be loaded; `None` if it was dead before and another replica has loaded the same files.
    fn judge_core(&self, core: &str, cause: &SolrMessage) -> Option<StepResult> {
        let name = printable(&self.collection.name);
        let replicas = &self.collection.replicas;
        let had_failed = self.failed_before.contains(core);
        // Behind a load balancer, the request before the write sees only one node.
        let is_down = replicas.iter().any(|it| it.core == core && !it.is_active());

        if (had_failed || is_down) && replicas.iter().any(|it| self.has_loaded(it)) {
            None
        } else if had_failed {
            Some(StepResult::BrokenBefore(format!(
                "the collection {name} was broken before this change and is still broken: {cause}"
            )))
        } else if (is_down && (self.was_down || replicas.iter().any(Replica::is_active)))
            || cause.is_machine_fault()
        {
            Some(StepResult::NoVerdict(format!(
                "Solr could not reload {name}: {cause}"
            )))
        } else {
            Some(StepResult::Refused(format!(
                "Solr refused to reload {name}: {cause}"
            )))
        }
    }

    /// Judges a failure in the RELOAD's result; `None` if the result of a core explains it.
    fn judge_key(&self, key: &str, message: &SolrMessage) -> Option<StepResult> {
        let Collection { name, replicas, .. } = &self.collection;
        let failure = format!("{} on {}: {message}", printable(name), printable(key));
        if !message.is_load_failure() {
            return Some(StepResult::NoVerdict(format!("Solr could not reload {failure}")));
        }

        // A node that is not configured has the same files, so a running core that fails explains it. A dead one does not.
        let is_running = |core: &String| replicas.iter().all(|it| it.core != *core || it.is_active());
        let has_loaded_since =
            |it: &Replica| it.is_active() && self.covers(key, it) && self.revived.contains(&it.core);
        if self.failed.keys().any(is_running) || replicas.iter().any(has_loaded_since) {
            return None;
        }
        if replicas
            .iter()
            .any(|it| it.is_active() && self.covers(key, it) && self.failed_before.contains(&it.core))
        {
            return Some(StepResult::NoVerdict(format!("Solr could not reload {failure}")));
        }
        Some(StepResult::Refused(format!(
            "Solr refused to reload {failure}; see that node's log for the cause"
        )))
    }
}

fn named(replicas: &[&Replica]) -> String {
    let named = |it: &&Replica| printable(&format!("{} on {}", it.core, it.node)).into_owned();
    listed(
        &replicas.iter().map(named).collect::<Vec<_>>(),
        NAMED_DETAILED_MAX,
    )
}
