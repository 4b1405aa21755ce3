//! Digests of how a schema indexes its fields, by which a reindex tells old documents from new ones.
//!
//! A format is `FORM.VALUES`. The form is what segments show, and is [`HIDDEN`] if they do not. Clusters store these
//! digests, so a release that computes them differently makes every document of an owed reindex count as old.

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};
use treekeeper_model::hex;
use treekeeper_model::reindex::Formats;

use super::changes::VALUE_PROPERTIES;
use super::definition::Schema;
use super::field::{Family, Field, VECTOR_PROPERTIES};
use super::index::Index;
use super::resources::Resources;
use crate::cloud::OwnFiles;
use crate::config::SolrConfig;
use crate::documents::Documents;
use crate::handlers::search_handlers;
use crate::xml::FileSet;

/// Stands for the fields by which Solr identifies a document.
pub(super) const UNIQUE_KEY: &str = "(uniqueKey)";
/// Stands for all fields, if their names are secret or too many.
pub(super) const WHOLE_SCHEMA: &str = "(schema)";

/// Joins the source and the destination in the name of a `copyField` rule.
pub(super) const COPIED_TO: &str = " -> ";

const HIDDEN: &str = "?";

/// The schema that a collection has in ZooKeeper.
pub(crate) struct LiveSchema {
    schema: Schema,
    /// The paths of the handlers that may be able to count documents, the best first.
    pub handlers: Vec<String>,
}

impl LiveSchema {
    /// Reads the files that a collection uses.
    pub fn of(files: FileSet, own: &OwnFiles) -> LiveSchema {
        let documents = Documents::of(files, [own]);
        let config = SolrConfig::of(&documents, own);
        let xml = documents.xml(config.schema_file());
        LiveSchema {
            schema: Schema::of(xml, &mut Resources::new(&documents.files)),
            handlers: search_handlers(&config),
        }
    }

    /// Returns the present formats of the same fields; `None` if one may be in a part that cannot be read.
    pub fn formats(&self, earlier: &Formats) -> Option<Formats> {
        let formats = self.schema.formats(earlier.keys().cloned());
        self.is_complete(&formats).then_some(formats)
    }

    /// Like [`LiveSchema::formats`], for the way in which the terms of fields and `copyField` rules are made.
    pub fn analyses(&self, earlier: &Formats) -> Option<Formats> {
        let analyses = self.schema.analyses(earlier.keys().cloned());
        self.is_complete(&analyses).then_some(analyses)
    }

    fn is_complete(&self, formats: &Formats) -> bool {
        let has_all = self.schema.gaps.is_empty() || formats.values().all(|format| !format.is_empty());
        has_all && !self.schema.fields.is_empty()
    }

    /// Returns whether the documents of an index can have values for a field, or for a `copyField` rule.
    pub(crate) fn may_have_values(&self, index: &Index, field: &str) -> bool {
        let is_held = |field| index.fields.keys().any(|name| self.covers(field, name));
        match field.split_once(COPIED_TO) {
            _ if index.gap.is_some() => true,
            // Segments do not list a source that is only copied, and its pattern also matches declared fields.
            Some((source, _)) => {
                source.contains('*') || self.schema.written(source).is_none() || is_held(source)
            }
            None => is_held(field),
        }
    }

    /// Returns whether a segment holds one of these fields in another form than the schema gives it.
    pub(crate) fn is_contradicted(&self, index: &Index, fields: &Formats) -> bool {
        index.fields.iter().any(|(name, forms)| {
            let wanted = self.schema.written(name).and_then(|field| field.form().ok());
            fields.keys().any(|field| self.covers(field, name))
                && wanted.is_some_and(|wanted| forms.iter().flatten().any(|form| *form != wanted))
        })
    }

    /// Returns whether an index without a contradicting form can still hold values in the formats `old`.
    pub(crate) fn may_hide(&self, index: &Index, old: &Formats, now: &Formats) -> bool {
        outdated(old, now).any(|field| {
            let is_visible = is_visible(field, old, now);
            let mut held = index.fields.iter().filter(|(name, _)| self.covers(field, name));
            // `None` is a form that is not understood.
            held.any(|(_, forms)| !is_visible || forms.contains(&None))
        })
    }

    /// Returns whether a field, a pattern or a stand-in concerns the field of an index that has this name.
    fn covers(&self, field: &str, name: &str) -> bool {
        let is_match = field.strip_prefix('*').is_some_and(|end| name.ends_with(end))
            || field
                .strip_suffix('*')
                .is_some_and(|start| name.starts_with(start));
        [name, UNIQUE_KEY, WHOLE_SCHEMA].contains(&field)
            || (is_match && !self.schema.fields.contains_key(name))
    }
}

/// Returns the fields for which documents in the formats `old` do not fit the formats `now`.
pub(crate) fn outdated<'a>(old: &'a Formats, now: &'a Formats) -> impl Iterator<Item = &'a String> {
    now.keys()
        .filter(|field| !now[*field].is_empty() && old.get(*field) != now.get(*field))
}

/// Returns whether segments show if a field has its format in `old` or that in `now`.
pub(crate) fn is_visible(field: &str, old: &Formats, now: &Formats) -> bool {
    let [before, after] = [old, now].map(|formats| formats.get(field)?.split('.').next());
    before != after && ![before, after].contains(&Some(HIDDEN))
}

impl Schema {
    /// Returns the formats of these fields, patterns and stand-ins.
    pub fn formats(&self, fields: impl IntoIterator<Item = String>) -> Formats {
        let with_format = |field: String| (field.clone(), self.format(&field));
        fields.into_iter().map(with_format).collect()
    }

    /// Returns digests of how the terms of these fields, patterns, rules and stand-ins are made.
    pub fn analyses(&self, fields: impl IntoIterator<Item = String>) -> Formats {
        let with_analysis = |field: String| (field.clone(), self.analysis(&field));
        fields.into_iter().map(with_analysis).collect()
    }

    fn analysis(&self, field: &str) -> String {
        if let Some((source, destination)) = field.split_once(COPIED_TO) {
            let is_copied = self.copies.contains(&(source.to_owned(), destination.to_owned()));
            return if is_copied { "copied" } else { "" }.to_owned();
        }
        if field != WHOLE_SCHEMA {
            return self.written(field).map(analysis_of).unwrap_or_default();
        }

        let fields = self
            .names()
            .filter_map(|name| Some(format!("{name} {}", analysis_of(self.written(name)?))));
        let rules = self
            .copies
            .iter()
            .map(|(source, destination)| format!("{source} {destination}"));
        digest(&Vec::from_iter(fields.chain(rules)))
    }

    fn format(&self, field: &str) -> String {
        let parts = match field {
            UNIQUE_KEY => vec![
                self.unique_key.clone().unwrap_or_default(),
                self.has_root().to_string(),
            ],
            WHOLE_SCHEMA => {
                let names: BTreeSet<&str> = self.names().chain([UNIQUE_KEY]).collect();
                let named = names.into_iter().filter(|name| *name != WHOLE_SCHEMA);
                named
                    .map(|name| format!("{name} {}", self.format(name)))
                    .collect()
            }
            name => return self.written(name).map(format_of).unwrap_or_default(),
        };
        format!("{HIDDEN}.{}", digest(&parts))
    }
}

fn format_of(field: &Field) -> String {
    let kind = &field.field_type;
    let mut values = match kind.family {
        Some(family) if family.is_textual() => Vec::new(),
        _ => vec![kind.class.clone()],
    };
    if kind.family == Some(Family::Vector) {
        values.extend(VECTOR_PROPERTIES.map(|name| field.property(name).to_ascii_lowercase()));
    }
    values.extend(kind.enum_values.iter().flat_map(|all| all.iter().cloned()));

    let form = field.form().map_or(HIDDEN.to_owned(), |form| {
        digest(&form.properties().map(|(_, value)| value))
    });
    format!("{form}.{}", digest(&values))
}

fn analysis_of(field: &Field) -> String {
    let mut parts = Vec::from(VALUE_PROPERTIES.map(|name| field.property(name).to_ascii_lowercase()));
    if field.is("multiValued") {
        parts.push(field.property("positionIncrementGap").to_owned());
    }
    parts.push(field.is("indexed").to_string());
    parts.push(field.field_type.analyzer.digest().to_string());
    digest(&parts)
}

fn digest(parts: &[String]) -> String {
    hex(&Sha256::digest(parts.join("\0"))[..6])
}
