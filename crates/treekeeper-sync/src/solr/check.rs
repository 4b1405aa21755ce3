//! The check of a plan: the collections that it would break, and the reloads that it needs.

use std::collections::{BTreeMap, BTreeSet};

use super::cloud::{Collection, SolrCloud};
use super::configsets::{self, BrokenConfigset, Configset, ConfigsetUsers, NeededReload};
use crate::model::follow_up::Reload;
use crate::model::{LiveTree, ZnodePath, printable};
use crate::plan::Plan;

/// The configsets that a plan changes.
#[derive(Debug, Default)]
pub struct ChangedConfigsets(Vec<Configset>);

/// The effect of a plan on Solr's collections.
#[derive(Debug, Default)]
pub struct PlanEffect {
    pub broken: Vec<BrokenConfigset>,
    /// The reloads to show with the plan.
    pub needed: Vec<NeededReload>,
    /// The reloads that are owed once the plan is applied.
    pub owed: Vec<Reload>,
}

impl ChangedConfigsets {
    /// Finds the configsets in a plan.
    pub fn of(plan: &Plan, live: &LiveTree) -> ChangedConfigsets {
        ChangedConfigsets(configsets::changed(plan, live))
    }

    /// Returns the znodes below which the collections must be read; none if the plan does not concern Solr.
    pub fn roots(&self) -> Vec<ZnodePath> {
        let roots: BTreeSet<_> = self
            .0
            .iter()
            .map(|configset| SolrCloud::root_of(&configset.path))
            .collect();
        roots.into_iter().collect()
    }

    /// Returns the effect on the collections that were `read`. The configsets in `removable` may lose essential files,
    /// and reloads are owed only if they are `automatic`.
    pub fn effect(self, read: &LiveTree, removable: &[String], automatic: bool) -> PlanEffect {
        let mut effect = PlanEffect::default();
        let mut clouds = BTreeMap::new();
        for Configset { path, loses } in self.0 {
            let cloud = clouds
                .entry(SolrCloud::root_of(&path))
                .or_insert_with_key(|root| SolrCloud::of(root, read));
            let users = ConfigsetUsers::of(&path, cloud);
            if users == ConfigsetUsers::default() {
                continue;
            }

            if let Some(loses) = loses {
                if !removable.iter().any(|name| name == path.name()) {
                    effect.broken.push(BrokenConfigset {
                        configset: path,
                        loses,
                        users,
                    });
                }
                continue;
            }

            if !users.collections.is_empty() {
                effect.needed.push(NeededReload {
                    configset: path.as_str().to_owned(),
                    collections: users.collections,
                    automatic,
                });
            }
            if automatic {
                let was_down = cloud.users(&path).any(Collection::is_down);
                effect.owed.push(Reload {
                    configset: path,
                    failed_before: BTreeSet::new(),
                    was_down,
                    done: BTreeSet::new(),
                });
            }
        }
        effect
    }

    /// Returns the warnings of a plan against a snapshot, which has no collections.
    pub fn unchecked_warnings(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter_map(|configset| {
            let loses = configset.loses?;
            Some(format!(
                "the plan leaves {} without {loses}; a sync is refused if a Solr collection uses it, which \
                 a snapshot does not show",
                printable(configset.path.as_str())
            ))
        })
    }
}

impl PlanEffect {
    /// Notes the cores that were broken before the write, for which the commit is not to blame.
    pub fn note_failed_cores(&mut self, cores: &BTreeSet<String>) {
        for owed in &mut self.owed {
            let needed = self
                .needed
                .iter()
                .filter(|needed| needed.configset == owed.configset.as_str());
            let names: Vec<&String> = needed.flat_map(|needed| &needed.collections).collect();
            // Solr begins the name of a core with that of its collection; this only keeps the record small.
            let own = cores
                .iter()
                .filter(|core| names.iter().any(|name| core.starts_with(*name)));
            owed.failed_before = own.cloned().collect();
        }
    }
}
