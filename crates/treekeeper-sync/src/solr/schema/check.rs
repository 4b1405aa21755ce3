//! The check of one configset: its changes, and the collections whose index each of them affects.

use std::collections::{BTreeMap, BTreeSet};

use super::changes;
use super::definition::Schema;
use super::field::Family;
use super::finding::{Effect, FINDING_NAMES_MAX, FindingKind, Holders, SchemaChange, SchemaFinding};
use super::form::Form;
use super::index::{Index, Indexes};
use crate::code::Code;
use crate::layer::validation::Finding;
use crate::model::secret::SecretNames;
use crate::model::{DesiredTree, SecretPaths, ZnodePath, listed, printable};
use crate::solr::config::{Contradiction, SolrConfig};
use crate::solr::configsets::ConfigsetUsers;
use crate::solr::layout::{CONFIG_FILE, MISPLACED, configset_of};
use crate::solr::xml::FileSet;

/// The comparison of two versions of a configset.
#[derive(Debug)]
pub struct SchemaCheck {
    pub configset: ZnodePath,
    /// The collections that use the configset; there are none if they were not read.
    pub users: ConfigsetUsers,
    /// Whether a change that breaks an index is refused.
    pub may_block: bool,
    /// The old handlers if the configuration or the schema has changed, each with whether a query can test it.
    pub(in crate::solr) handlers: BTreeMap<String, bool>,
    old: Schema,
    new: Schema,
    changes: BTreeSet<SchemaChange>,
    /// Whether a part of the schema is decrypted, so that findings must not quote it.
    is_secret: bool,
}

/// Returns a warning for each contradiction in the configsets of a commit, apart from those in encrypted files.
pub fn contradictions(desired: &DesiredTree, secrets: &SecretNames) -> Vec<Finding> {
    let tree = &desired.tree;
    let mut found = Vec::new();
    for configset in tree
        .walk()
        .filter(|id| tree.name(*id) == CONFIG_FILE)
        .filter_map(|id| tree.path(id).parent())
    {
        let files = FileSet::of_desired(desired, &configset);
        let config = SolrConfig::of(&files);
        if config
            .xml
            .files
            .iter()
            .any(|file| desired.encrypted.contains_key(&path_of(&configset, file)))
        {
            continue;
        }
        // Solr reads `solrconfig.xml` only at the top of a configset, so warn if it is only in a
        // subdirectory.
        if configset_of(&configset).is_some_and(|top| tree.find(&top.join(CONFIG_FILE)).is_none())
            && let Some(data) = files.0.get(CONFIG_FILE)
        {
            found.push(Finding::of_content(
                Code::MISPLACED_CONFIG,
                &configset.join(CONFIG_FILE),
                data,
                0,
                MISPLACED,
                secrets,
            ));
        }

        // A contradiction is a handler parameter that names a missing field or update chain.
        let schema = Schema::of(&config);
        for Contradiction {
            file,
            at,
            name,
            problem,
        } in config.contradictions(|name| schema.may_have(name))
        {
            let problem = format!("contradicts its configset: {name} is {problem}");
            found.push(Finding::of_content(
                Code::CONTRADICTORY_CONFIGSET,
                &path_of(&configset, &file),
                &files.0[&file],
                at,
                &problem,
                secrets,
            ));
        }
    }
    found
}

impl SchemaCheck {
    /// Compares two versions of a configset. The `secret` znodes are never quoted.
    pub fn new(
        configset: &ZnodePath,
        before: &FileSet,
        after: &FileSet,
        secret: &SecretPaths,
    ) -> SchemaCheck {
        let old_config = SolrConfig::of(before);
        let new_config = SolrConfig::of(after);
        let old = Schema::of(&old_config);
        let new = Schema::of(&new_config);
        let mut changes = changes::between(&old, &new);

        let config_files = &old_config.xml.files | &new_config.xml.files;
        let schema_files = &old.files | &new.files;
        let is_secret = |file: &String| secret.has(&path_of(configset, file));
        let is_edited = config_files
            .union(&schema_files)
            .any(|file| before.0.get(file) != after.0.get(file));

        // Record for each old handler whether a query can test it: it must be a search handler that exists,
        // and is cheap to query, in both versions.
        let mut handlers = BTreeMap::new();
        if is_edited && !config_files.iter().any(is_secret) {
            let kept = new_config.handlers();
            for (name, handler) in old_config.handlers() {
                let class = handler.attribute("class").unwrap_or_default();
                let is_search = matches!(
                    class,
                    "solr.SearchHandler" | "org.apache.solr.handler.component.SearchHandler"
                );
                handlers.insert(
                    name.to_owned(),
                    is_search
                        && old_config.can_probe(handler)
                        && kept.get(name).is_some_and(|kept| new_config.can_probe(kept)),
                );
            }

            changes.extend(config_changes(&old_config, &new_config));
            // Report only the references to missing fields or update chains that are new.
            changes.extend(&contradicted(&new_config, &new) - &contradicted(&old_config, &old));
        }

        SchemaCheck {
            configset: configset.clone(),
            users: ConfigsetUsers::default(),
            may_block: false,
            is_secret: schema_files.iter().any(is_secret),
            handlers,
            old,
            new,
            changes,
        }
    }

    /// Returns whether the findings depend on the fields that the indexes hold.
    pub fn needs_indexes(&self) -> bool {
        // Another pattern can take names from a pattern that overlaps it, as `a_*` does from `*_s`.
        let [before, after] =
            [&self.old, &self.new].map(|schema| schema.dynamic_fields.iter().map(|field| &field.name));
        !before.eq(after)
            || !self.added().is_empty()
            || self.changes.iter().any(|change| change.effect.depends_on_index())
    }

    /// Returns whether every index that works with the old schema is known to work with the new one.
    pub fn keeps_every_index(&self) -> bool {
        self.old.gaps == self.new.gaps
            && self.added().is_empty()
            && self
                .changes
                .iter()
                .all(|change| change.effect.kind() != FindingKind::Index)
    }

    /// Returns the findings, the worst first. Without `indexes`, none of them blocks.
    pub fn findings(&self, indexes: Option<&Indexes>) -> Vec<SchemaFinding> {
        // The holders of a change are the collections whose indexes have, or may have, data that it affects.
        let mut held: BTreeMap<SchemaChange, Holders> = self
            .changes
            .iter()
            .map(|change| (change.clone(), Holders::default()))
            .collect();
        if let Some(indexes) = indexes {
            self.add_holders(indexes, &mut held);
            // The default configset has dozens of patterns that no document uses.
            held.retain(|change, holders| {
                change.effect != Effect::NeedsReindex
                    || !change.subject.contains('*')
                    || *holders != Holders::default()
            });
        }

        // Fields with the same effect, cause and holders share one finding.
        let mut groups: BTreeMap<(Effect, String, Holders), Vec<String>> = BTreeMap::new();
        for (
            SchemaChange {
                effect,
                cause,
                subject,
            },
            holders,
        ) in held
        {
            if self.is_secret {
                groups.insert(
                    (effect, "changed in an encrypted schema".to_owned(), holders),
                    vec!["a field".to_owned()],
                );
            } else {
                groups.entry((effect, cause, holders)).or_default().push(subject);
            }
        }

        let unnamed = [format!("a collection of {}", self.configset.name())];
        let users = if self.users.collections.is_empty() {
            &unnamed[..]
        } else {
            &self.users.collections
        };
        let mut findings = Vec::new();
        for ((effect, change, holders), fields) in groups {
            let evidence = (indexes.is_some() && effect.depends_on_index()).then_some(&holders);
            let message = format!(
                "{}: {change}. {}.",
                listed(&fields, FINDING_NAMES_MAX),
                effect.sentence(fields.len(), evidence, users)
            );
            findings.push(SchemaFinding {
                configset: self.configset.as_str().to_owned(),
                kind: effect.kind(),
                is_unconfirmed: holders.known.is_empty() && !holders.possible.is_empty(),
                // Only a change that breaks an index blocks, and only if a collection may hold such data.
                blocks: self.may_block
                    && effect.kind() == FindingKind::Index
                    && holders != Holders::default(),
                collections: evidence.map_or_else(|| self.users.collections.clone(), Holders::all),
                message: printable(&message).into_owned(),
                fields,
                change,
            });
        }
        findings
    }

    /// Returns the note that added fields could not be checked against an index; safe to print.
    pub fn unchecked_note(&self, indexes: &Indexes) -> Option<String> {
        let added = self.added();
        if added.is_empty() {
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
            listed(&added, FINDING_NAMES_MAX)
        };
        Some(
            printable(&format!(
                "it is unknown whether {collection} already holds {names} with another type: {why}"
            ))
            .into_owned(),
        )
    }

    fn added(&self) -> Vec<&str> {
        self.new
            .names()
            .filter(|name| self.old.written(name).is_none() && self.new.written(name).is_some())
            .collect()
    }

    /// Records, for each change, the collections whose indexes hold or may hold affected data.
    fn add_holders(&self, indexes: &Indexes, held: &mut BTreeMap<SchemaChange, Holders>) {
        if !self.needs_indexes() {
            return;
        }
        let unasked = Index::unknown("Solr was not asked".to_owned());
        // An unreadable znode may hide another collection that uses the configset.
        let hidden = self
            .users
            .unknown
            .first()
            .map(|path| Index::unknown(format!("{path} cannot be read")));
        let named = self
            .users
            .collections
            .iter()
            .map(|name| (name.as_str(), indexes.by_collection.get(name).unwrap_or(&unasked)));

        for (collection, index) in named.chain(hidden.iter().map(|index| ("another collection", index))) {
            for (name, forms) in &index.fields {
                if let Some(change) = self.change_of_held(name, forms) {
                    held.entry(change)
                        .or_default()
                        .known
                        .insert(collection.to_owned());
                }
            }
            for (change, holders) in held
                .iter_mut()
                .filter(|(change, _)| change.effect.depends_on_index())
            {
                // A change of `uniqueKey` or `_root_` affects every index with data. An index with a `gap`
                // was not read completely, so it may hold any field.
                if change.effect == Effect::Duplicates && index.has_segments {
                    holders.known.insert(collection.to_owned());
                } else if let Some(why) = &index.gap
                    && !holders.known.contains(collection)
                {
                    holders.possible.insert(collection.to_owned(), why.clone());
                }
            }
        }
    }

    /// Returns the change that affects a field which the segments hold in these forms.
    fn change_of_held(&self, name: &str, forms: &BTreeSet<Option<Form>>) -> Option<SchemaChange> {
        // A field that the new schema lacks or ignores cannot conflict with the index. A form is the set of
        // Lucene structures of a field; `None` in `forms` is one that could not be parsed.
        let new = self.new.written(name)?;
        let wanted = new.form().ok();
        let Some(old) = self.old.written(name) else {
            // The index has the field but the old schema does not, so it remains from an even earlier schema.
            let other = forms.iter().flatten().find(|form| Some(**form) != wanted);
            // Different numeric or vector types can have the same form, so equal forms prove nothing.
            let is_ambiguous = matches!(new.field_type.family, Some(Family::Point(_) | Family::Vector));
            return match (other, wanted) {
                (Some(other), Some(wanted)) => Some(SchemaChange::new(
                    Effect::Refuses,
                    name,
                    format!("added again in another form ({})", other.difference(wanted)),
                )),
                _ if is_ambiguous || wanted.is_none() || forms.contains(&None) => Some(SchemaChange::new(
                    Effect::Unknown,
                    name,
                    "added again, and the segments do not show its earlier type",
                )),
                _ => None,
            };
        };

        // The index already has the new form, as when a commit reverts a change that Solr has refused documents for.
        let is_restored =
            wanted.is_some() && old.form().ok() != wanted && forms.iter().all(|form| *form == wanted);
        if is_restored {
            return None;
        }
        changes::of_stored_values(old, new)
    }
}

/// Returns the changes to `solrconfig.xml` that can break requests or have an unknown effect.
fn config_changes(old: &SolrConfig<'_>, new: &SolrConfig<'_>) -> Vec<SchemaChange> {
    let mut changes = changes::of_gaps("the handlers", &old.xml.gaps, &new.xml.gaps);
    for name in old.removed_handlers(new) {
        changes.push(SchemaChange::new(Effect::BreaksRequests, name, "handler removed"));
    }
    // A part that could not be read (a gap) has changed, and the settings below may be in it.
    if old.xml.gaps != new.xml.gaps {
        return changes;
    }

    // A reload ignores these two, so their effect shows only at the next restart.
    let [before, after] = [old, new].map(|config| {
        config
            .enabled("dataDir")
            .next()
            .map_or("${solr.data.dir:}", |element| &element.text)
    });
    if before != after {
        changes.push(SchemaChange::new(
            Effect::Unknown,
            "dataDir",
            "changed, so a restart may open another index",
        ));
    }
    if old.enabled("updateLog").count() > new.enabled("updateLog").count() {
        changes.push(SchemaChange::new(Effect::BreaksRequests, "updateLog", "removed"));
    }
    changes
}

fn contradicted(config: &SolrConfig<'_>, schema: &Schema) -> BTreeSet<SchemaChange> {
    let found = config.contradictions(|name| schema.may_have(name)).into_iter();
    found
        .map(|found| SchemaChange::new(Effect::Contradicts, &found.name, found.problem))
        .collect()
}

fn path_of(configset: &ZnodePath, file: &str) -> ZnodePath {
    file.split('/')
        .fold(configset.clone(), |path, name| path.join(name))
}
