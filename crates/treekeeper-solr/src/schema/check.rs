//! The check of one configset: its changes, and the collections whose index each of them affects.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use treekeeper_model::history::Kind;
use treekeeper_model::reindex::BreakingChange;
use treekeeper_model::{Phrase, SecretPaths, SpanKind, ZnodePath, listed, printable};

use super::comparison::Comparison;
use super::finding::{
    FINDING_NAMES_MAX, FINDINGS_SHOWN_MAX, FindingKind, Holders, NOT_CHECKED, SchemaChange, SchemaFinding,
};
use super::formats::WHOLE_SCHEMA;
use super::index::Indexes;
use super::load::LoadCheck;
use super::resources::Resources;
use super::unjudged;
use crate::cloud::OwnFiles;
use crate::config::SolrConfig;
use crate::configsets::ConfigsetUsers;
use crate::documents::Documents;
use crate::handlers::HandlerTests;
use crate::xml::{FileSet, path_of};

/// Stands for the labels that would quote decrypted data.
const ENCRYPTED: &str = "changes that involve an encrypted file";
/// The most fields that the record of a reindex names, summed over its collections.
const RECORDED_FIELDS_MAX: usize = 1000;

/// The comparison of two versions of a configset.
#[derive(Debug)]
pub struct SchemaCheck {
    pub configset: ZnodePath,
    /// The collections that use the configset; there are none if they were not read.
    pub users: ConfigsetUsers,
    /// Whether a change that breaks an index is refused.
    pub may_block: bool,
    /// Whether such a change is refused although no index is known, as if one held every field.
    pub assumes_index: bool,
    /// Whether an override lifts that refusal.
    pub is_allowed: bool,
    /// Whether the plan only reverts drift, which Solr may never have loaded.
    pub is_repair: bool,
    /// The faults for which Solr refuses or misreads the files, if there are any.
    pub load: Option<LoadCheck>,
    /// The handlers of the collections whose configuration or schema has changed, by the files that they name.
    pub(crate) handlers: BTreeMap<OwnFiles, HandlerTests>,
    comparisons: Vec<Comparison>,
    /// The labels of the changes that no rule covers.
    unjudged: BTreeSet<String>,
    /// The labels of the changed files that no comparison has read.
    unjudged_files: Vec<String>,
    /// Whether a part of a schema is decrypted, so that findings must not quote it.
    is_secret: bool,
    /// Whether a schema reads a decrypted file, of which no digest may be stored.
    reads_secret: bool,
}

impl SchemaCheck {
    /// Compares two versions of a configset whose collections are unknown. The `secret` znodes are never quoted.
    pub fn new(
        configset: &ZnodePath,
        before: &FileSet,
        after: &FileSet,
        secret: &SecretPaths,
    ) -> SchemaCheck {
        let [before, after] = [before, after].map(|files| Documents::of(files.clone(), []));
        SchemaCheck::of(configset, [&before, &after], &ConfigsetUsers::default(), secret)
    }

    /// Returns a check that compares nothing, for a configset that is new or that no collection uses.
    pub(crate) fn uncompared(configset: &ZnodePath) -> SchemaCheck {
        SchemaCheck {
            configset: configset.clone(),
            users: ConfigsetUsers::default(),
            may_block: false,
            assumes_index: false,
            is_allowed: false,
            is_repair: false,
            load: None,
            handlers: BTreeMap::new(),
            comparisons: Vec::new(),
            unjudged: BTreeSet::new(),
            unjudged_files: Vec::new(),
            is_secret: false,
            reads_secret: false,
        }
    }

    /// Compares each configuration and schema that one of the `users` has, or may have.
    pub(crate) fn of(
        configset: &ZnodePath,
        versions: [&Documents; 2],
        users: &ConfigsetUsers,
        secret: &SecretPaths,
    ) -> SchemaCheck {
        let mut check = SchemaCheck {
            users: users.clone(),
            ..SchemaCheck::uncompared(configset)
        };
        let [before, after] = versions;
        let is_secret = |file: &str| secret.has(&path_of(configset, file));
        let is_edited = |file: &str| before.files.0.get(file) != after.files.0.get(file);
        let mut resources = versions.map(|version| Resources::new(&version.files));

        for own in users.variants() {
            let [old, new] = versions.map(|version| SolrConfig::of(version, &own));
            let config_files: Vec<&str> = old
                .files()
                .chain(new.files())
                .filter(|file| before.has(file) || after.has(file))
                .collect();
            let is_config_secret = config_files.iter().copied().any(is_secret);
            let mut has_edits = config_files.iter().copied().any(is_edited);

            for (schemas, is_assumed) in schema_pairs(&old, &new) {
                let files = &before.xml(schemas[0]).files | &after.xml(schemas[1]).files;
                has_edits |= files.iter().any(|file| is_edited(file));
                check.is_secret |= files.iter().any(|file| is_secret(file));

                let mut comparison = Comparison::of([&old, &new], schemas, &mut resources);
                comparison.own = own.clone();
                comparison.is_assumed = is_assumed;
                if !is_config_secret {
                    comparison.add_configuration([&old, &new]);
                } else if config_files.iter().copied().any(is_edited) || !comparison.unjudged.is_empty() {
                    comparison.unjudged = [ENCRYPTED.to_owned()].into();
                }
                check.unjudged.append(&mut comparison.unjudged);
                check.comparisons.push(comparison);
            }
            if has_edits && !is_config_secret {
                check.handlers.insert(own.clone(), HandlerTests::of(&old, &new));
            }
        }

        check.reads_secret = resources
            .iter()
            .flat_map(|it| &it.used)
            .any(|file| is_secret(file));
        if check.is_secret && !check.unjudged.is_empty() {
            check.unjudged = [ENCRYPTED.to_owned()].into();
        }
        check.unjudged_files = unjudged::of_files(versions, &users.variants(), &mut resources);
        check
    }

    /// Returns whether the findings depend on the fields that the indexes hold.
    pub fn needs_indexes(&self) -> bool {
        self.comparisons.iter().any(Comparison::needs_indexes)
    }

    /// Returns whether every index that works with the old schemas is known to work with the new ones.
    pub(crate) fn keeps_every_index(&self) -> bool {
        self.comparisons.iter().all(Comparison::keeps_every_index)
    }

    /// Returns the findings, the worst first. Without `indexes`, they block only if an index is assumed.
    pub fn findings(&self, indexes: Option<&Indexes>) -> Vec<SchemaFinding> {
        let mut held: BTreeMap<SchemaChange, Holders> = BTreeMap::new();
        for comparison in &self.comparisons {
            for (change, holders) in comparison.holders(&self.users, indexes) {
                held.entry(change).or_default().add(holders);
            }
        }

        if let Some(load) = &self.load {
            held.retain(|change, _| !load.explains(change));
        }

        // Fields with the same effect, cause and holders share one finding.
        let mut groups: BTreeMap<(SchemaChange, Holders), Vec<String>> = BTreeMap::new();
        for (mut change, holders) in held {
            let subject = take(&mut change.subject);
            if self.is_secret {
                change.cause = "changed in an encrypted schema".to_owned();
                groups.insert((change, holders), vec!["a field".to_owned()]);
            } else {
                groups.entry((change, holders)).or_default().push(subject);
            }
        }

        let mut findings = Vec::new();
        if let Some(load) = &self.load {
            let users = &self.users.collections;
            findings = load.findings(users, &self.names_of(users));
        }
        for ((change, holders), fields) in groups {
            let effect = change.effect;
            let users = Vec::from_iter(holders.users.clone());
            let evidence = (indexes.is_some() && effect.depends_on_index()).then_some(&holders);
            let harm = effect.sentence(fields.len(), evidence, &self.names_of(&users));

            let breaks_index = (self.assumes_index || (self.may_block && !holders.is_empty()))
                && !change.is_assumed
                && effect.kind() == FindingKind::Index;
            findings.push(SchemaFinding {
                is_unconfirmed: holders.known.is_empty() && !holders.possible.is_empty(),
                is_solr_unconfigured: indexes.is_some_and(|it| it.is_solr_unconfigured),
                blocks: breaks_index,
                collections: evidence.map_or(users, Holders::all),
                ..SchemaFinding::new(&self.configset, effect, fields, change.cause, harm)
            });
        }
        findings.extend(self.not_checked());
        findings
    }

    /// Returns the changes after which collections need a reindex, as those of a plain sync without a commit.
    pub fn breaking_changes(&self, indexes: &Indexes) -> Vec<BreakingChange> {
        let mut changes = Vec::new();
        for comparison in &self.comparisons {
            let (holders, mut fields) = comparison.broken(&self.users, indexes);
            fields.retain(|field| !self.is_repair || comparison.changes_form(field));
            let mut collections: BTreeSet<String> = self.users.naming(&comparison.own).cloned().collect();
            if self.is_secret || fields.len() * collections.len() > RECORDED_FIELDS_MAX {
                // Without the names, no check could find that a collection holds none of the fields.
                collections.clone_from(&holders);
            }
            if fields.is_empty() || collections.is_empty() {
                continue;
            }
            if self.is_secret || fields.len() * collections.len() > RECORDED_FIELDS_MAX {
                fields = [WHOLE_SCHEMA.to_owned()].into();
            }

            changes.push(BreakingChange {
                unconfirmed: &collections - &holders,
                collections,
                formats: comparison.old.formats(fields),
                kind: Kind::Sync,
                commit: None,
            });
        }
        changes
    }

    /// Returns the changes after which searches can miss old documents, as those of a plain sync without a commit.
    pub(crate) fn advised_changes(&self) -> Vec<BreakingChange> {
        if self.is_repair || self.is_secret || self.reads_secret {
            return Vec::new();
        }

        let mut changes = Vec::new();
        for comparison in self.comparisons.iter().filter(|it| !it.is_assumed) {
            let collections: BTreeSet<String> = self.users.naming(&comparison.own).cloned().collect();
            let mut fields = comparison.analyzed_differently();
            if fields.len() * collections.len() > RECORDED_FIELDS_MAX {
                fields = [WHOLE_SCHEMA.to_owned()].into();
            }
            if !fields.is_empty() {
                changes.push(BreakingChange {
                    collections,
                    unconfirmed: BTreeSet::new(),
                    formats: comparison.old.analyses(fields),
                    kind: Kind::Sync,
                    commit: None,
                });
            }
        }
        changes
    }

    /// Returns the phrases that stand for these collections, or for any collection if there are none.
    fn names_of(&self, collections: &[String]) -> Vec<Phrase> {
        if collections.is_empty() {
            return vec![Phrase::from("a collection of ").with(self.configset.name(), SpanKind::Name)];
        }
        collections.iter().cloned().map(Phrase::from).collect()
    }

    fn not_checked(&self) -> Option<SchemaFinding> {
        // Files come last, since a directory of templates can fill the line.
        let labels: Vec<String> = self
            .unjudged
            .iter()
            .chain(&self.unjudged_files)
            .cloned()
            .collect();
        if labels.is_empty() || self.load.as_ref().is_some_and(LoadCheck::has_written_fault) {
            return None;
        }

        let message = format!(
            "{}: {NOT_CHECKED}: {}",
            self.configset.name(),
            listed(&labels, FINDINGS_SHOWN_MAX)
        );
        Some(SchemaFinding {
            configset: self.configset.as_str().to_owned(),
            kind: FindingKind::Unknown,
            fields: labels,
            change: NOT_CHECKED.to_owned(),
            collections: self.users.collections.clone(),
            blocks: false,
            is_unconfirmed: false,
            is_solr_unconfigured: false,
            message: printable(&message).into_owned(),
            harm: Phrase::default(),
            unused_allowances: Vec::new(),
        })
    }

    /// Returns the note that added fields could not be checked against an index; safe to print.
    pub fn unchecked_note(&self, indexes: &Indexes) -> Option<String> {
        let added: BTreeSet<&str> = self.comparisons.iter().flat_map(Comparison::added).collect();
        if added.is_empty() || indexes.is_solr_unconfigured {
            return None;
        }
        let (collection, why) = self
            .users
            .collections
            .iter()
            .find_map(|name| Some((name, indexes.by_collection.get(name)?.gap.as_ref()?)))?;
        let names = if self.is_secret {
            "the new fields".to_owned()
        } else {
            listed(&Vec::from_iter(added), FINDING_NAMES_MAX)
        };
        Some(
            printable(&format!(
                "it is unknown whether {collection} already contains {names} with a different type: {why}"
            ))
            .into_owned(),
        )
    }
}

/// Returns the old and the new file of each schema that a collection can have, and whether another is more likely.
fn schema_pairs<'a>(old: &'a SolrConfig<'_>, new: &'a SolrConfig<'_>) -> Vec<([&'a str; 2], bool)> {
    let main = [old.schema_file(), new.schema_file()];
    let has_main = old.documents.has(main[0]);
    let others = old.other_schemas().filter(|file| !main.contains(file));
    let mut pairs: Vec<_> = others.map(|file| ([file, file], has_main)).collect();
    if has_main || pairs.is_empty() {
        pairs.push((main, false));
    }
    pairs
}
