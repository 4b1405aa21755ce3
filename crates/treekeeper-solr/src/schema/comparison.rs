//! The changes of one configuration with one schema, and the indexes that each of them affects.

use std::collections::{BTreeMap, BTreeSet};

use super::definition::Schema;
use super::field::{Family, Field};
use super::finding::{Contradiction, Effect, FindingKind, Holders, SchemaChange};
use super::form::Form;
use super::formats::{COPIED_TO, UNIQUE_KEY};
use super::index::{Index, Indexes};
use super::resources::Resources;
use super::unjudged::{self, Parts};
use super::{changes, contradictions};
use crate::cloud::OwnFiles;
use crate::config::SolrConfig;
use crate::configsets::ConfigsetUsers;
use crate::handlers;

/// Two versions of the files that some collections use.
#[derive(Debug)]
pub(super) struct Comparison {
    /// The files that those collections name.
    pub own: OwnFiles,
    /// Whether they more likely use another schema.
    pub is_assumed: bool,
    /// The labels of the changes that no rule covers.
    pub unjudged: BTreeSet<String>,
    /// The file of the new schema.
    file: String,
    pub old: Schema,
    new: Schema,
    changes: BTreeSet<SchemaChange>,
}

impl Comparison {
    /// Compares two schemas. Each pair has the old version first.
    pub fn of(
        configs: [&SolrConfig<'_>; 2],
        files: [&str; 2],
        resources: &mut [Resources<'_>; 2],
    ) -> Comparison {
        let [(old, old_parts, old_faults), (new, new_parts, new_faults)] = [0, 1].map(|side| {
            let documents = configs[side].documents;
            let xml = documents.xml(files[side]);
            let schema = Schema::of(xml, &mut resources[side]);
            let parts = Parts::of(configs[side], xml, &schema, &mut resources[side]);
            let mut found = contradictions::of_schema(xml, &schema);
            found.extend(contradictions::missing_files(xml, documents));
            (schema, parts, faults(found))
        });

        let mut unjudged = unjudged::of_fields(&old, &new, configs[1]);
        // Otherwise a finding says that nothing in the configuration can be judged.
        if configs.iter().all(|config| config.xml.root.is_some()) {
            unjudged.extend(old_parts.differences(&new_parts));
        }
        let mut changes = changes::between(&old, &new);
        changes.extend(&new_faults - &old_faults);
        Comparison {
            own: OwnFiles::default(),
            is_assumed: false,
            unjudged,
            file: files[1].to_owned(),
            old,
            new,
            changes,
        }
    }

    /// Adds the findings that quote the configuration.
    pub(crate) fn add_configuration(&mut self, [old, new]: [&SolrConfig<'_>; 2]) {
        let mut changes = config_changes(old, new);
        changes.extend(
            &faults(contradictions::of_config(new, &self.new))
                - &faults(contradictions::of_config(old, &self.old)),
        );
        for SchemaChange { subject, .. } in &changes {
            self.unjudged.remove(subject);
            self.unjudged.remove(&format!("handler \"{subject}\""));
        }
        // The comparison with the likely schema reports them.
        if !self.is_assumed {
            self.changes.extend(changes);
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
    pub(crate) fn keeps_every_index(&self) -> bool {
        self.old.gaps == self.new.gaps
            && self.added().is_empty()
            && self
                .changes
                .iter()
                .all(|change| change.effect.kind() != FindingKind::Index)
    }

    /// Returns the fields that only the new schema writes.
    pub fn added(&self) -> Vec<&str> {
        self.new
            .names()
            .filter(|name| self.old.written(name).is_none() && self.new.written(name).is_some())
            .collect()
    }

    /// Returns each change with the collections that it concerns.
    pub(crate) fn holders(
        &self,
        users: &ConfigsetUsers,
        indexes: Option<&Indexes>,
    ) -> Vec<(SchemaChange, Holders)> {
        let mut held: BTreeMap<_, _> = self
            .changes
            .iter()
            .map(|change| (change.clone(), Holders::default()))
            .collect();
        if let Some(indexes) = indexes {
            self.add_holders(users, indexes, &mut held);
            // The default configset has dozens of patterns that no document uses.
            held.retain(|change, holders| {
                change.effect != Effect::NeedsReindex || !change.subject.contains('*') || !holders.is_empty()
            });
        }

        let mut held = Vec::from_iter(held);
        for (change, holders) in &mut held {
            holders.users = users.naming(&self.own).cloned().collect();
            if self.is_assumed {
                change.is_assumed = true;
                change.cause += &format!(", for cores that use {}", self.file);
            }
        }
        held
    }

    /// Returns the collections that hold or may hold a field whose change breaks an index, and all such fields.
    pub fn broken(&self, users: &ConfigsetUsers, indexes: &Indexes) -> (BTreeSet<String>, BTreeSet<String>) {
        let breaks = |change: &SchemaChange| change.effect.kind() == FindingKind::Index && !change.is_assumed;
        let mut collections = BTreeSet::new();
        let mut fields = BTreeSet::new();
        for (change, holders) in self.holders(users, Some(indexes)) {
            if breaks(&change) {
                collections.extend(
                    holders
                        .all()
                        .into_iter()
                        .filter(|name| holders.users.contains(name)),
                );
                fields.insert(match change.effect {
                    Effect::Duplicates => UNIQUE_KEY.to_owned(),
                    _ => change.subject,
                });
            }
        }

        // A pattern alone does not tell which definition each of its names had before.
        for index in collections
            .iter()
            .filter_map(|name| indexes.by_collection.get(name))
        {
            for (name, forms) in &index.fields {
                if self
                    .change_of_held(name, forms)
                    .is_some_and(|change| breaks(&change))
                {
                    fields.insert(name.clone());
                }
            }
        }
        (collections, fields)
    }

    /// Returns the fields and the new `copyField` rules whose terms old documents lack.
    pub(crate) fn analyzed_differently(&self) -> BTreeSet<String> {
        let subjects = |effect| {
            let changes = self.changes.iter().filter(|change| change.effect == effect);
            BTreeSet::from_iter(changes.map(|change| change.subject.clone()))
        };
        let sources = subjects(Effect::LacksCopies);
        let rules = self.new.copies.difference(&self.old.copies);
        let rules = rules.filter(|(source, _)| sources.contains(source));

        let mut all = subjects(Effect::NeedsReindex);
        all.extend(rules.map(|(source, destination)| format!("{source}{COPIED_TO}{destination}")));
        all
    }

    /// Returns whether segments show the change of a field.
    pub(crate) fn changes_form(&self, field: &str) -> bool {
        let [old, new] = [&self.old, &self.new].map(|schema| schema.written(field).map(Field::form));
        old != new
    }

    /// Records, for each change, the collections whose indexes hold or may hold affected data.
    fn add_holders(
        &self,
        users: &ConfigsetUsers,
        indexes: &Indexes,
        held: &mut BTreeMap<SchemaChange, Holders>,
    ) {
        if !self.needs_indexes() {
            return;
        }
        let unasked = Index::unknown("Solr was not queried".to_owned());
        // An unreadable znode may hide another collection that uses the configset.
        let hidden = users
            .unknown
            .first()
            .map(|path| Index::unknown(format!("{path} cannot be read")));
        let named = users
            .naming(&self.own)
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
                    format!(
                        "re-added with a different index format ({})",
                        other.difference(wanted)
                    ),
                )),
                _ if is_ambiguous || wanted.is_none() || forms.contains(&None) => Some(SchemaChange::new(
                    Effect::Unknown,
                    name,
                    "re-added, and the segments do not record its earlier type",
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
    for name in handlers::removed(old, new) {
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
            .map_or("", |element| &element.text)
    });
    if before != after {
        changes.push(SchemaChange::new(
            Effect::Unknown,
            "dataDir",
            "changed, so a restart may open another index",
        ));
    }
    if old.enabled("updateLog").next().is_some() && new.enabled("updateLog").next().is_none() {
        changes.push(SchemaChange::new(Effect::BreaksRequests, "updateLog", "removed"));
    }
    changes
}

fn faults(found: Vec<Contradiction<'_>>) -> BTreeSet<SchemaChange> {
    found.into_iter().map(|it| it.fault).collect()
}
