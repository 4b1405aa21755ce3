//! The verdict on the reload of one collection.

use std::collections::{BTreeMap, BTreeSet};

use super::cloud::{Collection, Replica};
use super::response::{Reloaded, before_quotation};
use crate::model::follow_up::StepResult;
use crate::model::{listed, printable};

/// The messages with which a node reports that it failed to load a core; the second is the wording of Solr 8.
const LOAD_FAILED: [&str; 2] = ["Unable to reload core", "Error handling 'reload' action"];

/// Causes that are in the machine or the network, and not in the configuration.
const NOT_CONFIGURATION: [&str; 12] = [
    "ConnectionLoss",
    "Session expired",
    "SessionExpired",
    "OutOfMemory",
    "Java heap space",
    "No space left",
    "Too many open files",
    "Lock held by",
    "is already locked",
    "already closed",
    "has been shutdown",
    "TimeoutException",
];

/// The maximum number of replicas named in a warning.
const NAMED_MAX: usize = 10;

/// Everything that is known about the reload of a collection.
#[derive(Clone, Debug)]
pub struct Evidence<'a> {
    pub collection: &'a Collection,
    /// The cores that Solr could not load before the write.
    pub failed_before: &'a BTreeSet<String>,
    /// The result of its RELOAD, or why there is none.
    pub reloaded: Result<Reloaded, String>,
    /// The cores that the configured nodes still cannot load, each with the cause.
    pub failed: BTreeMap<String, String>,
    /// The cores that had failed, and have loaded when they were reloaded one by one.
    pub revived: BTreeSet<String>,
}

/// The result of the reload of a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Judgement {
    /// `None` if all its replicas are on nodes that are not live.
    pub result: Option<StepResult>,
    /// The replicas that were not reloaded; safe to print.
    pub warnings: Vec<String>,
}

impl Evidence<'_> {
    /// Returns whether Solr has reported an error.
    pub fn has_messages(&self) -> bool {
        !self.failed.is_empty() || !self.reloaded.as_ref().is_ok_and(|it| it.failed.is_empty())
    }

    /// Returns the errors that Solr has reported, which can quote the files of the configset.
    pub fn messages(&mut self) -> Vec<&mut String> {
        let of_reload: Vec<_> = match &mut self.reloaded {
            Ok(reloaded) => reloaded.failed.values_mut().collect(),
            Err(why) => vec![why],
        };
        self.failed.values_mut().chain(of_reload).collect()
    }

    /// Passes Solr's errors to `withhold`, and replaces them by `notice` and the fixed words that decide the verdict.
    pub fn withhold_messages(&mut self, notice: &str, withhold: impl Fn(&str)) {
        let replace = |message: &mut String, deciding: &[&str]| {
            withhold(message);
            let words = deciding.iter().find(|words| message.contains(**words));
            *message = words.map_or(notice.to_owned(), |words| format!("{words}; {notice}"));
        };
        self.failed
            .values_mut()
            .for_each(|it| replace(it, &NOT_CONFIGURATION));
        match &mut self.reloaded {
            Ok(reloaded) => reloaded
                .failed
                .values_mut()
                .for_each(|it| replace(it, &LOAD_FAILED)),
            Err(why) => {
                if let Some(own) = before_quotation(why) {
                    withhold(why);
                    *why = format!("{own}; {notice}");
                }
            }
        }
    }

    /// Returns whether a core belongs to the collection.
    pub fn has_core(&self, core: &str) -> bool {
        let Collection { name, replicas, .. } = self.collection;
        replicas.iter().any(|it| it.core == core)
            || (replicas.is_empty() && core.starts_with(&format!("{name}_shard")))
    }

    /// Returns whether the reload has repaired a core that was broken before.
    pub fn is_fix(&self) -> bool {
        let was_broken = |core: &String| self.has_core(core) && !self.failed.contains_key(core);
        self.failed_before.iter().any(was_broken)
    }

    /// Judges the reload.
    pub fn judge(&self) -> Judgement {
        let (name, replicas) = (printable(&self.collection.name), &self.collection.replicas);
        let reloaded = match &self.reloaded {
            Ok(reloaded) => reloaded,
            Err(why) => {
                let (result, warnings) = (Some(StepResult::NoVerdict(why.clone())), Vec::new());
                return Judgement { result, warnings };
            }
        };
        let is_reloaded = |it: &Replica| {
            let is_active = it.state.as_deref().is_none_or(|state| state == "active");
            self.revived.contains(&it.core) || (is_active && reloaded.succeeded.contains(&it.node))
        };
        let has_failed =
            |it: &Replica| self.failed.contains_key(&it.core) || reloaded.failed.contains_key(&it.node);
        let left = replicas.iter().filter(|it| !is_reloaded(it) && !has_failed(it));
        let (passed_over, offline): (Vec<&Replica>, Vec<&Replica>) = left.partition(|it| it.is_live);
        // A recovering core has loaded the old configuration, and Solr reloads only active ones.
        let is_running = |it: &&&Replica| matches!(it.state.as_deref(), Some("recovering" | "active"));
        let unproven = match passed_over.iter().find(is_running) {
            Some(replica) => Some(format!(
                "Solr did not reload {}: it is recovering, or `url` in [solr] names another cluster",
                named(&[replica])
            )),
            None => (!passed_over.is_empty() && !replicas.iter().any(|it| is_reloaded(it) || has_failed(it)))
                .then(|| {
                    format!(
                        "no replica of {name} is active, as when Solr starts with files that it cannot parse; if the log \
                     of {} says so, deploy a fix or roll back, and then restart that node",
                        named(&passed_over)
                    )
                }),
        };
        let results = self.failures(reloaded).chain(unproven.map(StepResult::NoVerdict));
        let is_offline = !offline.is_empty() && offline.len() == replicas.len();
        let warnings = [
            (offline, "whose node is not live"),
            (passed_over, "which is not active"),
        ];
        let warnings = warnings.into_iter().filter(|(left, _)| !left.is_empty());
        Judgement {
            result: results.max().or((!is_offline).then_some(StepResult::Done)),
            warnings: warnings
                .map(|(left, why)| format!("the reload of {name} skipped {}, {why}", named(&left)))
                .collect(),
        }
    }

    /// Returns a result for each core that has failed, and for each failed node that no such core explains.
    fn failures<'a>(&'a self, reloaded: &'a Reloaded) -> impl Iterator<Item = StepResult> + 'a {
        let name = || printable(&self.collection.name);
        let of_cores = self.failed.iter().map(move |(core, cause)| match () {
            () if self.failed_before.contains(core) => StepResult::BrokenBefore(format!(
                "the collection {} was broken before this change, and still is: {cause}",
                name()
            )),
            () if NOT_CONFIGURATION.iter().any(|words| cause.contains(words)) => {
                StepResult::NoVerdict(format!("Solr could not reload {}: {cause}", name()))
            }
            () => StepResult::Refused(format!("Solr refused to reload {}: {cause}", name())),
        });
        let of_nodes = reloaded.failed.iter().filter_map(move |(node, message)| {
            let has_tried = LOAD_FAILED.iter().any(|words| message.contains(words));
            let failure = format!("{} on {}: {message}", name(), printable(node));
            if !has_tried {
                return Some(StepResult::NoVerdict(format!("Solr could not reload {failure}")));
            }
            // A node that is not configured has the same files, so the failed cores of the others explain it.
            (self.failed.is_empty() && !self.is_revived(node)).then(|| {
                StepResult::Refused(format!(
                    "Solr refused to reload {failure}; that node's log has the cause"
                ))
            })
        });
        of_cores.chain(of_nodes)
    }

    /// Returns whether the cores that failed on a node have loaded since.
    fn is_revived(&self, node: &str) -> bool {
        let mut replicas = self.collection.replicas.iter();
        replicas.any(|it| it.node == node && self.revived.contains(&it.core))
    }
}

fn named(replicas: &[&Replica]) -> String {
    let named = |it: &&Replica| printable(&format!("{} on {}", it.core, it.node)).into_owned();
    listed(&replicas.iter().map(named).collect::<Vec<_>>(), NAMED_MAX)
}
