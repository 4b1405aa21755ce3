//! The Solr collections that a plan affects. They are read only if the plan changes a configset.

use std::collections::{BTreeMap, BTreeSet};

use super::{Mode, Operation, OperationStep, Request};
use crate::gate::Blocker;
use crate::model::follow_up::Reload;
use crate::model::solr::{Collection, SolrCloud};
use crate::model::{LiveTree, printable};
use crate::plan::Plan;
use crate::plan::configsets::{self, BrokenConfigset, Configset, ConfigsetUsers, NeededReload};

/// A plan that waits for Solr's collections, and the results of checking them.
#[derive(Debug, Default)]
pub(super) struct ConfigsetState {
    waiting: Option<(Plan, Box<LiveTree>, Vec<Configset>)>,
    pub(super) blockers: Vec<Blocker>,
    /// The reloads that are owed once the plan is applied.
    pub(super) owed: Vec<Reload>,
}

impl Operation {
    /// Reads the collections if the plan changes a configset, and then continues with the ACLs.
    pub(super) fn check_configsets(&mut self, plan: Plan, live: Box<LiveTree>) -> Request {
        self.configsets = ConfigsetState::default();
        self.receipt.reloads.clear();
        if self.options.is_comparison {
            return self.check_acls(plan, live);
        }
        let changed = configsets::changed(&plan, &live);
        if self.redaction.is_some() {
            self.warn_of_unchecked_configsets(&changed);
        }
        if changed.is_empty() || self.redaction.is_some() {
            return self.check_acls(plan, live);
        }
        let roots: BTreeSet<_> = changed.iter().map(|it| SolrCloud::root_of(&it.path)).collect();
        self.configsets.waiting = Some((plan, live, changed));
        let request = Request::ReadCollections(roots.into_iter().collect());
        self.ask(OperationStep::ReadingCollections, request)
    }

    /// Finds the collections that the plan would break, and those that need a reload.
    pub(super) fn collections_read(&mut self, read: &LiveTree) -> Request {
        let Some((plan, live, changed)) = self.configsets.waiting.take() else {
            unreachable!("collections are read for a plan")
        };
        let automatic = self.context.follow_ups.reloads_solr && self.is_followed_up();
        let mut clouds = BTreeMap::new();
        for Configset { path, loses } in changed {
            let cloud = clouds
                .entry(SolrCloud::root_of(&path))
                .or_insert_with_key(|root| SolrCloud::of(root, read));
            let users = ConfigsetUsers::of(&path, cloud);
            let is_allowed = |name: &String| name == path.name();
            match loses {
                _ if users == ConfigsetUsers::default() => {}
                Some(_) if self.options.removable_configsets.iter().any(is_allowed) => {}
                Some(loses) => self
                    .configsets
                    .blockers
                    .push(Blocker::ConfigsetInUse(BrokenConfigset {
                        configset: path,
                        loses,
                        users,
                    })),
                None => {
                    let needed = (!users.collections.is_empty()).then(|| NeededReload {
                        configset: path.as_str().to_owned(),
                        collections: users.collections,
                        automatic,
                    });
                    self.receipt.reloads.extend(needed);
                    let was_down = cloud.users(&path).any(Collection::is_down);
                    self.configsets.owed.extend(automatic.then(|| Reload {
                        configset: path,
                        failed_before: BTreeSet::new(),
                        was_down,
                        done: BTreeSet::new(),
                    }));
                }
            }
        }
        if self.options.mode == Mode::Apply
            && !self.configsets.owed.is_empty()
            && self.configsets.blockers.is_empty()
        {
            self.configsets.waiting = Some((plan, live, Vec::new()));
            return self.ask(OperationStep::AskingSolr, Request::ListFailedCores);
        }
        self.check_acls(plan, live)
    }

    /// Notes the cores that were broken before the write, for which the commit is not to blame.
    pub(super) fn failed_cores_listed(&mut self, cores: &BTreeSet<String>) -> Request {
        let Some((plan, live, _)) = self.configsets.waiting.take() else {
            unreachable!("Solr is asked for a plan")
        };
        for owed in &mut self.configsets.owed {
            let needed = self.receipt.reloads.iter();
            let needed = needed.filter(|it| it.configset == owed.configset.as_str());
            let names: Vec<&String> = needed.flat_map(|it| &it.collections).collect();
            // Solr begins the name of a core with that of its collection; this only keeps the record small.
            let own = cores
                .iter()
                .filter(|core| names.iter().any(|name| core.starts_with(*name)));
            owed.failed_before = own.cloned().collect();
        }
        self.check_acls(plan, live)
    }

    fn warn_of_unchecked_configsets(&mut self, changed: &[Configset]) {
        for (path, loses) in changed.iter().filter_map(|it| Some((&it.path, it.loses?))) {
            self.receipt.warn_once(format!(
                "the plan leaves {} without {loses}; a sync is refused if a Solr collection uses it, which \
                 a snapshot does not show",
                printable(path.as_str())
            ));
        }
    }
}
