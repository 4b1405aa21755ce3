//! The check of a plan: the collections that it would break, and what Solr needs to load it.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::follow_up::Reload;
use treekeeper_model::{DesiredTree, LiveTree, NAMED_REVIEW_MAX, ZnodePath, listed, printable};
use treekeeper_plan::Plan;

use super::cache::{self, Rewrite};
use super::cloud::{Collection, SolrCloud};
use super::configsets::{self, BrokenConfigset, Configset, ConfigsetUsers, EssentialFile, NeededReload};
use super::documents::{Documents, is_schema};
use super::files::Files;
use super::handlers::HandlerTests;
use super::large_files::LargeFile;
use super::layout::CONFIG_FILE;
use super::probe::{Baseline, Probe};
use super::rules::CheckRules;
use super::schema::{LoadCheck, SchemaCheck};
use super::xml::FileSet;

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
    pub rewrites: Vec<Rewrite>,
    /// The comparisons of the configsets that are in use, and the faults of all.
    pub schemas: Vec<SchemaCheck>,
    /// The search handlers to try before the write.
    pub probes: Vec<Probe>,
    /// The handlers that no query can test.
    untestable: Vec<Probe>,
    /// The handlers whose definitions change, each with its configset.
    changed_handlers: BTreeSet<(ZnodePath, String)>,
    /// The handlers that the plan adds, each with its configset.
    added_handlers: BTreeSet<(ZnodePath, String)>,
    pub large_files: Vec<LargeFile>,
    /// The names of the configsets that no collection uses.
    unused: Vec<String>,
    /// The collections of each owed reload.
    collections: BTreeMap<ZnodePath, Vec<String>>,
    /// The changes that Solr may not load; safe to print.
    pub warnings: Vec<String>,
}

/// The znodes that the check of a plan needs.
#[derive(Clone, Debug, Default)]
pub struct Reads {
    /// The znodes below which Solr keeps its collections and live nodes.
    pub roots: BTreeSet<ZnodePath>,
    /// The configsets, whose files are needed if they have a `solrconfig.xml`.
    pub configsets: Vec<ZnodePath>,
    /// The znodes of which it must be known whether a child was ever deleted.
    pub parents: BTreeSet<ZnodePath>,
}

/// The answer to [`Reads`].
#[derive(Clone, Debug)]
pub struct Znodes {
    pub tree: LiveTree,
    /// The parents of which a child was deleted.
    pub with_deletions: BTreeSet<ZnodePath>,
}

impl ChangedConfigsets {
    /// Finds the configsets in a plan.
    pub fn of(plan: &Plan, live: &LiveTree) -> ChangedConfigsets {
        ChangedConfigsets(configsets::changed(plan, live))
    }

    /// Returns the znodes to read; `None` if the plan does not concern Solr.
    pub fn reads(&self, live: &LiveTree) -> Option<Reads> {
        let paths = self.0.iter().map(|configset| &configset.path);
        (!self.0.is_empty()).then(|| Reads {
            roots: paths.clone().map(SolrCloud::root_of).collect(),
            configsets: paths.cloned().collect(),
            parents: self
                .0
                .iter()
                .filter_map(|configset| parent_of_created(configset, live))
                .collect(),
        })
    }

    /// Returns the effect of the changed configsets on the collections in `read`: the configsets that would
    /// break, the schema changes, and the rewrites, reloads and test queries that the plan needs.
    pub fn effect(self, live: &LiveTree, read: &Znodes, rules: &CheckRules<'_>) -> PlanEffect {
        let CheckRules {
            generation,
            automatic,
            goes_back,
            ..
        } = *rules;
        let mut effect = PlanEffect::default();
        let mut clouds = BTreeMap::new();
        for configset in self.0 {
            let path = configset.path.clone();
            let cloud = clouds
                .entry(SolrCloud::root_of(&path))
                .or_insert_with_key(|root| SolrCloud::of(root, &read.tree));

            let users = ConfigsetUsers::of(&path, cloud);
            let variants = users.variants();
            let files = Files::new(&configset, &read.tree, &variants);
            effect.warnings.extend(files.warnings());
            effect
                .rewrites
                .extend(cache::rewrites(&files, &mut effect.warnings));
            // Solr caches files by path and data version, so a rewrite raises the version where it would miss
            // a change. That includes a new file that may repeat the version of a deleted one.
            if parent_of_created(&configset, live).is_some_and(|parent| read.with_deletions.contains(&parent))
            {
                effect
                    .rewrites
                    .extend(cache::recreations(&configset, generation, &mut effect.warnings));
            }

            let is_used = users != ConfigsetUsers::default();
            if !is_used {
                let before = files.version(FileSet::of_live(files.live, &path));
                effect
                    .schemas
                    .extend(only_faults(&path, [&before, &files.planned], rules));
            }
            // Other applications also use the name `configs`.
            if !is_used && !files.planned.has(CONFIG_FILE) {
                continue;
            }
            for mut file in LargeFile::all(&files) {
                file.live_nodes.clone_from(&cloud.live_nodes);
                file.may_block = !goes_back && !rules.is_repair;
                effect.large_files.push(file);
            }
            if !is_used {
                if automatic || cloud.live_nodes.is_some() {
                    effect.unused.push(path.name().to_owned());
                }
                continue;
            }

            // Deleting an essential file breaks the configset, unless the operator has allowed it. Except in
            // a rollback or restore, so does deleting the managed schema that Solr made from `schema.xml`.
            let is_removable = rules.allows_removal(&path);
            let converts_again = !is_removable && !goes_back && files.reverts_conversion();
            if let Some(loses) = files
                .loss()
                .or(converts_again.then_some(EssentialFile::ManagedSchema))
            {
                if !is_removable {
                    effect.broken.push(BrokenConfigset {
                        configset: path,
                        loses,
                        users,
                    });
                }
                continue;
            }

            let mut schema = compare(&files, &users, rules);
            if let Some(load) = &mut schema.load {
                load.is_reloaded = automatic && cloud.users(&path).any(|user| !user.is_read_only);
            }
            effect.add_needed(&path, cloud, rules);
            if automatic {
                effect.add_owed(&schema, cloud, rules);
            }
            effect.schemas.push(schema);
        }
        effect
    }

    /// Returns the comparisons of a plan against a snapshot. Its data may be hashes, so the deployed commit stands in
    /// for them.
    pub fn unchecked_schemas(
        &self,
        live: &LiveTree,
        deployed: Option<&DesiredTree>,
        desired: &DesiredTree,
        rules: &CheckRules<'_>,
    ) -> Vec<SchemaCheck> {
        let mut checks = Vec::new();
        for Configset { path, loses, .. } in &self.0 {
            let before = deployed
                .map(|tree| FileSet::of_desired(tree, path))
                .unwrap_or_default();
            let after = FileSet::of_desired(desired, path);
            let [before, after] = [before, after].map(|files| Documents::of(files, []));
            let versions = [&before, &after];

            let exists = live.find(&path.join(CONFIG_FILE)).is_some() || is_configset(&before);
            if !exists || loses.is_some() {
                checks.extend(only_faults(path, versions, rules));
                continue;
            }
            let users = ConfigsetUsers::default();
            let mut check = SchemaCheck::of(path, versions, &users, rules.secret);
            check.load = LoadCheck::of(path, versions, &users, rules);
            check.is_allowed = rules.allows_reindex(path);
            checks.push(check);
        }
        checks
    }

    /// Returns the note of a review that changes configsets; safe to print.
    pub fn unloaded_note(&self, desired: &DesiredTree) -> Option<String> {
        let paths = self.0.iter().map(|configset| &configset.path);
        let of_solr = paths.filter(|path| desired.tree.find(&path.join(CONFIG_FILE)).is_some());
        let names = Vec::from_iter(of_solr.map(|path| printable(path.name())));
        let note = format!(
            "no Solr has loaded {}; a review finds only some faults",
            listed(&names, NAMED_REVIEW_MAX)
        );
        (!names.is_empty()).then_some(note)
    }

    /// Returns the warnings of a plan against a snapshot, which has no collections.
    pub fn unchecked_warnings(&self, live: &LiveTree) -> impl Iterator<Item = String> {
        let schemas = self.0.iter().flat_map(|configset| {
            let variants = BTreeSet::new();
            let files = Files::new(configset, live, &variants);
            let mut warnings = files.warnings();
            if files.planned.has(CONFIG_FILE) {
                warnings.extend(LargeFile::all(&files).iter().filter_map(|file| file.warning(&[])));
            }
            warnings
        });
        let losses = self.0.iter().filter_map(|configset| {
            let loses = configset.loses?;
            Some(format!(
                "the plan leaves {} without {loses}; a sync will be refused if a Solr collection uses this \
                 configset (snapshots do not record configset usage)",
                printable(configset.path.as_str())
            ))
        });
        losses.chain(schemas)
    }
}

impl PlanEffect {
    /// Names the collections to reload, and those that must not be reloaded.
    fn add_needed(&mut self, path: &ZnodePath, cloud: &SolrCloud, rules: &CheckRules<'_>) {
        let (read_only, writable): (Vec<_>, Vec<_>) = cloud.users(path).partition(|user| user.is_read_only);
        self.warnings
            .extend(read_only.into_iter().map(Collection::read_only_warning));
        if !writable.is_empty() {
            self.needed.push(NeededReload {
                configset: path.as_str().to_owned(),
                collections: writable.iter().map(|user| user.name.clone()).collect(),
                automatic: rules.automatic,
            });
        }
    }

    /// Records the reload that the write will owe, and the handlers to try.
    fn add_owed(&mut self, schema: &SchemaCheck, cloud: &SolrCloud, rules: &CheckRules<'_>) {
        let users = cloud.users(&schema.configset);
        let mut owed = Reload {
            was_down: users.clone().any(Collection::is_down),
            is_of_new_commit: !rules.goes_back && !rules.is_repair,
            advised: schema.advised_changes(),
            ..Reload::new(schema.configset.clone())
        };
        let mut tried = BTreeSet::new();
        for (own, tests) in &schema.handlers {
            let HandlerTests {
                testable,
                untestable,
                removed,
                changed,
                added,
            } = tests;
            // `None` cancels the test of a handler in an older owed reload.
            owed.handlers
                .extend(removed.union(untestable).map(|handler| (handler.clone(), None)));
            self.changed_handlers.extend(
                changed
                    .iter()
                    .map(|handler| (schema.configset.clone(), handler.clone())),
            );

            let added = added
                .iter()
                .map(|handler| (schema.configset.clone(), handler.clone()));
            self.added_handlers.extend(added);

            // Collections with the same files share their handlers, so the healthiest one stands for all.
            let tested = users
                .clone()
                .filter(|user| user.own_files == *own)
                .min_by_key(|user| {
                    let inactive = user
                        .replicas
                        .iter()
                        .filter(|replica| !replica.is_active())
                        .count();
                    (user.is_read_only, inactive == user.replicas.len(), inactive)
                });
            let Some(tested) = tested else { continue };
            if !owed.is_of_new_commit {
                owed.handlers
                    .extend(testable.iter().map(|handler| (handler.clone(), None)));
                let watched = testable
                    .iter()
                    .filter(|handler| super::handlers::needs_no_parameters(handler));
                owed.untried_handlers
                    .extend(watched.map(|handler| (handler.clone(), tested.name.clone())));
                continue;
            }

            for handler in testable.union(untestable) {
                let probe = Probe {
                    collection: tested.name.clone(),
                    handler: handler.clone(),
                };
                // The record has one collection for each handler.
                if testable.contains(handler) && tried.insert(handler) {
                    self.probes.push(probe);
                } else {
                    self.untestable.push(probe);
                }
            }
        }
        self.owed.push(owed);
        self.collections
            .insert(schema.configset.clone(), schema.users.collections.clone());
    }

    /// Returns the note about the changed configsets that no collection uses; safe to print.
    pub fn unused_note(&self) -> Option<String> {
        let names = listed(&self.unused, NAMED_REVIEW_MAX);
        (!self.unused.is_empty()).then(|| {
            format!(
                "{}: not in use, so no collection has loaded the files",
                printable(&names)
            )
        })
    }

    /// Returns the notes about the changed handlers that are not tried; safe to print.
    pub fn untried_notes(&self, baseline: &Baseline) -> Vec<String> {
        let mut notes = Vec::new();
        for (configset, names) in &self.collections {
            let own = self
                .untestable
                .iter()
                .chain(&baseline.skipped)
                .chain(baseline.absent.iter().filter(|probe| {
                    !self
                        .added_handlers
                        .contains(&(configset.clone(), probe.handler.clone()))
                }))
                .filter(|probe| names.contains(&probe.collection));
            let mut untried: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
            for probe in own.filter(|probe| {
                self.changed_handlers
                    .contains(&(configset.clone(), probe.handler.clone()))
            }) {
                untried
                    .entry(&probe.handler)
                    .or_default()
                    .insert(&probe.collection);
            }
            let mut groups: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
            for (handler, collections) in untried {
                groups.entry(collections).or_default().insert(handler);
            }
            for (collections, handlers) in groups {
                let [collections, handlers] =
                    [collections, handlers].map(|all| listed(&Vec::from_iter(all), NAMED_REVIEW_MAX));
                notes.push(
                    printable(&format!(
                        "{}: handlers not tested in {collections}: {handlers}",
                        configset.name()
                    ))
                    .into_owned(),
                );
            }
        }
        notes
    }

    /// Notes the cores that were broken before the write, and the handlers that answered.
    pub fn note_baseline(&mut self, baseline: &Baseline) {
        for owed in &mut self.owed {
            let names = &self.collections[&owed.configset];
            // Solr begins the name of a core with that of its collection; this only keeps the record small.
            let own = baseline
                .failed_cores
                .iter()
                .filter(|core| names.iter().any(|name| core.starts_with(name)));
            owed.failed_before = own.cloned().collect();
            // An absent handler is expected to appear only if the commit adds it. Solr 10 never serves a default
            // handler as `/select`.
            let is_added = |probe: &&Probe| {
                self.added_handlers
                    .contains(&(owed.configset.clone(), probe.handler.clone()))
            };
            let added: Vec<&Probe> = baseline.absent.iter().filter(is_added).collect();
            // After the reload, an untried handler cannot fail the commit, whereas a handler that has
            // answered must answer again.
            for probe in baseline
                .untried
                .iter()
                .chain(added)
                .filter(|probe| names.contains(&probe.collection))
            {
                owed.untried_handlers
                    .insert(probe.handler.clone(), probe.collection.clone());
            }
            for probe in baseline
                .answered
                .iter()
                .filter(|probe| names.contains(&probe.collection))
            {
                owed.handlers
                    .insert(probe.handler.clone(), Some(probe.collection.clone()));
            }
        }
    }
}

/// Returns the live znode below which the plan creates a file that Solr caches, if it creates one.
fn parent_of_created(configset: &Configset, live: &LiveTree) -> Option<ZnodePath> {
    if cache::created(configset).is_empty() {
        return None;
    }
    match live.find(&configset.path) {
        Some(_) => Some(configset.path.clone()),
        None => configset.path.parent(),
    }
}

/// Returns whether files are Solr's. A mount that does not trim can lay a schema over a configset that git lacks.
fn is_configset(documents: &Documents) -> bool {
    documents.has(CONFIG_FILE) || documents.files.0.values().any(|data| is_schema(data))
}

/// Returns the check of a configset without known collections, if the plan leaves faults in it.
fn only_faults(path: &ZnodePath, versions: [&Documents; 2], rules: &CheckRules<'_>) -> Option<SchemaCheck> {
    if !versions.into_iter().any(is_configset) {
        return None;
    }
    let mut check = SchemaCheck::uncompared(path);
    check.load = Some(LoadCheck::of(path, versions, &ConfigsetUsers::default(), rules)?);
    Some(check)
}

/// Compares a live configset with the planned one, and decides whether its findings can block.
fn compare(files: &Files<'_>, users: &ConfigsetUsers, rules: &CheckRules<'_>) -> SchemaCheck {
    let path = &files.configset.path;

    let since = |before: &Documents| SchemaCheck::of(path, [before, &files.planned], users, rules.secret);
    let returns = rules
        .last_loaded
        .is_some_and(|loaded| since(&files.version(FileSet::of_desired(loaded, path))).keeps_every_index());
    let live = files.version(FileSet::of_live(files.live, path));
    let mut check = since(&live);

    check.load = LoadCheck::of(path, [&live, &files.planned], users, rules);
    check.is_repair = rules.is_repair;
    check.may_block = !(rules.goes_back || rules.is_repair || returns);
    check.is_allowed = rules.allows_reindex(path);
    check
}
