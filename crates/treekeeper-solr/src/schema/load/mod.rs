//! The faults for which Solr refuses or misreads a configset, whatever other files and properties its nodes have.
//!
//! A commit is blocked for these, so a fault that is only likely does not belong here.

mod attributes;
mod check;
mod conflicts;
mod encodings;
#[cfg(test)]
mod tests;
mod values;
mod word_lists;

use std::collections::BTreeSet;
use std::ptr;

use treekeeper_formats::entities::resolve;
use treekeeper_formats::{Document, Format, has_unknown_encoding};
use treekeeper_model::{Ownership, ZnodePath};

pub use self::check::LoadCheck;
use self::encodings::Decoding;
use super::contradictions;
use super::definition::Schema;
use super::field::Family;
use super::finding::{Contradiction, Effect, SchemaChange};
use super::resources::Resources;
use crate::cloud::OwnFiles;
use crate::config::SolrConfig;
use crate::documents::Documents;
use crate::layout::CONFIG_FILE;
use crate::xml::{Element, Xml};

const MALFORMED: &str = "not well-formed XML";
/// Joins a cause and its line.
const AT_LINE: &str = " at line ";
const DELETED: &str = "deleted, while the rest of the configset stays";

const VERSION_FIELD: &str = "_version_";

/// The search for faults in the versions of one configset.
#[derive(Debug)]
struct Inspection {
    /// The files that the collections name.
    variants: BTreeSet<OwnFiles>,
    /// The decrypted files, which are not judged.
    secret: BTreeSet<String>,
    /// Whether the configuration and the schema may be deleted.
    is_removable: bool,
    /// `None` unless a collection uses the configset, so that its files are complete and were read from the cluster.
    in_use: Option<UsedConfigset>,
}

/// A configset whose live files are all known, except those that are ignored.
#[derive(Debug)]
struct UsedConfigset {
    path: ZnodePath,
    ownership: Ownership,
}

/// The subject and the cause of each fault of a version, without its line.
struct KnownFaults {
    all: BTreeSet<(String, String)>,
    has_malformed_file: bool,
}

impl KnownFaults {
    fn of(faults: &BTreeSet<SchemaChange>) -> KnownFaults {
        let all = BTreeSet::from_iter(faults.iter().map(without_line));
        KnownFaults {
            has_malformed_file: all.iter().any(|(_, cause)| cause == MALFORMED),
            all,
        }
    }

    /// Returns whether the version has a fault at any line, or may have it behind malformed XML.
    fn may_include(&self, fault: &SchemaChange) -> bool {
        self.has_malformed_file || self.all.contains(&without_line(fault))
    }
}

/// Returns the fault of a file that Solr cannot load because of one line.
fn fault_at_line(file: &str, cause: &str, line: usize) -> SchemaChange {
    SchemaChange::new(Effect::FailsToLoad, file, format!("{cause}{AT_LINE}{line}"))
}

fn without_line(fault: &SchemaChange) -> (String, String) {
    let cause = fault.cause.split(AT_LINE).next().unwrap_or_default();
    (fault.subject.clone(), cause.to_owned())
}

impl Inspection {
    /// Returns the faults of a version. A missing file is a fault if the `live` version has it, or certainly lacks it.
    fn faults(&self, documents: &Documents, live: &Documents) -> BTreeSet<SchemaChange> {
        let readable = documents
            .files
            .0
            .iter()
            .filter(|(file, _)| !self.secret.contains(*file));
        let mut found =
            BTreeSet::from_iter(readable.filter_map(|(file, data)| encodings::of_json(file, data)));
        for own in &self.variants {
            let config = SolrConfig::of(documents, own);
            if !self.is_removable {
                found.extend(deletion(&SolrConfig::of(live, own), &config, own));
            }

            let is_missed = |file: &str| live.has(file) || self.would_see(file);
            let mut contradictions = Vec::new();
            if self.is_readable(config.xml) {
                found.extend(missing_parts(config.xml).filter(|it| is_missed(&it.subject)));
                let missing = contradictions::missing_plugin_files(&config).into_iter();
                contradictions.extend(missing.filter(|it| is_missed(&it.fault.subject)));
                found.extend(self.of_document(documents, config_file(own)));
                contradictions.extend(of_config(&config));
            }
            let schema = documents.xml(config.schema_file());
            if self.is_readable(schema) {
                found.extend(self.of_document(documents, config.schema_file()));
                found.extend(self.of_word_lists(schema, documents));
                found.extend(of_attributes(schema));
                found.extend(missing_parts(schema).filter(|it| is_missed(&it.subject)));
                let definitions = Schema::of(schema, &mut Resources::new(&documents.files));
                found.extend(lost_version(&SolrConfig::of(live, own), &definitions));
                contradictions.extend(of_schema(schema, &definitions));
                let missing = contradictions::missing_files(schema, documents).into_iter();
                contradictions.extend(missing.filter(|it| is_missed(&it.fault.subject)));
            }

            // A node can set a `${property}` to another value than its default.
            let certain = contradictions
                .into_iter()
                .filter(|it| it.fault.effect == Effect::FailsToLoad && it.element.variables.is_empty());
            found.extend(certain.map(|it| it.fault));
        }
        found
    }

    /// Returns whether a file would be among the live ones if the cluster had it.
    fn would_see(&self, file: &str) -> bool {
        self.in_use.as_ref().is_some_and(|configset| {
            let path = ZnodePath::parse(&format!("{}/{file}", configset.path.as_str()));
            path.is_ok_and(|path| !configset.ownership.ignores(&path))
        })
    }

    fn is_readable(&self, xml: &Xml) -> bool {
        !xml.files.iter().any(|file| self.secret.contains(file))
    }

    /// Returns the faults in the encoding of a document's files, or else in their syntax.
    fn of_document(&self, documents: &Documents, top: &str) -> Vec<SchemaChange> {
        let xml = documents.xml(top);
        let enums = xml
            .elements()
            .filter_map(|it| resolve("", it.attribute("enumsConfig")?));
        let mut found = Vec::new();
        let mut is_exact = true;
        for file in xml.files.iter().cloned().chain(enums) {
            let Some(data) = documents.files.0.get(&file) else {
                continue;
            };
            match encodings::of_xml(&file, data) {
                Decoding::Exact => {}
                Decoding::Faulty(fault) if !self.secret.contains(&file) => found.push(fault),
                Decoding::Faulty(_) | Decoding::Unknown => is_exact = false,
            }
        }
        if found.is_empty() && is_exact {
            return malformed(documents, top);
        }
        found
    }

    fn of_word_lists(&self, schema: &Xml, documents: &Documents) -> Vec<SchemaChange> {
        let components = read_by_solr(schema)
            .flat_map(Element::descendants)
            .filter(|it| matches!(it.name.as_str(), "charFilter" | "tokenizer" | "filter"));
        let mut found = Vec::new();
        let lists =
            components.flat_map(|it| encodings::word_lists(it).into_iter().map(move |list| (it, list)));
        for (component, (files, reader)) in lists {
            for file in files.split(',').filter_map(|file| resolve("", file)) {
                if let Some(data) = documents.files.0.get(&file)
                    && !self.secret.contains(&file)
                {
                    found.extend(encodings::of_word_list(&file, data, reader));
                    found.extend(word_lists::fault(component, files, &file, data));
                }
            }
        }
        found
    }
}

fn config_file(own: &OwnFiles) -> &str {
    own.config.as_deref().unwrap_or(CONFIG_FILE)
}

/// Returns a fault for each missing file that a document includes, or reads as an entity.
fn missing_parts(xml: &Xml) -> impl Iterator<Item = SchemaChange> {
    let files = xml.missing.iter().filter(|file| !file.contains('$'));
    files.map(|file| {
        SchemaChange::new(
            Effect::FailsToLoad,
            file,
            "not in the configset, but another file includes it",
        )
    })
}

/// Returns the fault that the configuration or the schema is gone.
fn deletion(live: &SolrConfig<'_>, new: &SolrConfig<'_>, own: &OwnFiles) -> Option<SchemaChange> {
    let is_deleted = |file: &str| live.documents.has(file) && !new.documents.has(file);
    let fault = |file: &str| SchemaChange::new(Effect::FailsToLoad, file, DELETED);
    if is_deleted(config_file(own)) {
        return Some(fault(config_file(own)));
    }

    // A schema may move to another name, if Solr then reads that.
    let is_replaced = if new.has_known_schema_factory() {
        new.documents.has(new.schema_file())
    } else {
        new.documents.schemas().next().is_some()
    };
    (is_deleted(live.schema_file()) && !is_replaced).then(|| fault(live.schema_file()))
}

/// Returns the elements of a schema that Solr reads: it ignores definitions in other places.
fn read_by_solr(schema: &Xml) -> impl Iterator<Item = &Element> {
    let top = schema.root.iter().flat_map(|root| &root.children);
    top.flat_map(|element| match element.name.as_str() {
        "types" | "fields" => {
            let children = element.children.iter();
            Vec::from_iter(children.filter(|child| is_type(child) == (element.name == "types")))
        }
        _ => vec![element],
    })
}

fn is_type(element: &Element) -> bool {
    matches!(element.name.as_str(), "fieldType" | "fieldtype")
}

/// Returns a fault for a document, or else for each of its parts, that is not well-formed.
fn malformed(documents: &Documents, file: &str) -> Vec<SchemaChange> {
    if let Some(data) = documents.files.0.get(file)
        && !has_unknown_encoding(data)
    {
        let document = Document::new(data, Format::Xml);
        if let Err(error) = document.check()
            && !error.is_of_limits
        {
            // The parser's message can quote a secret.
            let before = document.text.bytes().take(error.at);
            let line = before.filter(|byte| *byte == b'\n').count() + 1;
            return vec![fault_at_line(file, MALFORMED, line)];
        }
    }
    let parts = documents.xml(file).malformed.iter();
    parts
        .map(|part| SchemaChange::new(Effect::FailsToLoad, part, MALFORMED))
        .collect()
}

fn of_config<'a>(config: &SolrConfig<'a>) -> Vec<Contradiction<'a>> {
    let plugins = config
        .parts
        .iter()
        .filter(|part| matches!(part.name.as_str(), "requestHandler" | "searchComponent"));
    let mut found = values::of_config(config);
    found.extend(plugins.filter_map(|plugin| lacking(plugin, &["name", "class"])));
    found
}

/// Returns the faults in attributes that no `${property}` can change.
fn of_attributes(schema: &Xml) -> Vec<SchemaChange> {
    let mut found = Vec::new();
    for element in read_by_solr(schema) {
        let causes = match element.name.as_str() {
            "field" | "dynamicField" => attributes::of_field(element),
            _ if is_type(element) => attributes::of_type(element),
            _ => continue,
        };
        for cause in causes {
            found.push(SchemaChange::new(Effect::FailsToLoad, element.key(), cause));
        }
        for cause in attributes::misread_switches(element) {
            found.push(SchemaChange::new(Effect::MisreadsFile, element.key(), cause));
        }
    }
    found
}

fn of_schema<'a>(xml: &'a Xml, schema: &Schema) -> Vec<Contradiction<'a>> {
    let mut found = contradictions::of_schema(xml, schema);
    found.extend(of_definitions(xml, schema));
    let read: BTreeSet<_> = read_by_solr(xml).map(ptr::from_ref).collect();
    found.retain(|it| read.contains(&ptr::from_ref(it.element)));

    for element in read_by_solr(xml) {
        let nearby = element.children.iter().chain([element]);
        let similarities = nearby.filter(|it| it.name == "similarity");
        found.extend(similarities.flat_map(values::of_similarity));
    }
    found
}

/// Returns the faults of a schema that [`contradictions::of_schema`] does not find.
fn of_definitions<'a>(xml: &'a Xml, schema: &Schema) -> Vec<Contradiction<'a>> {
    let mut found = Vec::new();
    let mut types = BTreeSet::new();
    for element in xml.elements() {
        let name = element.key();
        let fault =
            |subject: &str, cause: &str| Contradiction::new(element, Effect::FailsToLoad, subject, cause);
        let conflict = || conflicts::of_field(element, schema.lookup(name).filter(|it| it.name == name)?);
        match element.name.as_str() {
            "field" => {
                found.extend(lacking(element, &["name", "type"]));
                found.extend(conflict().map(|cause| fault(name, &cause)));
            }
            "dynamicField" => {
                found.extend(lacking(element, &["name", "type"]));
                found.extend(conflict().map(|cause| fault(name, &cause)));
                if element.attribute("default").is_some() {
                    found.push(fault(name, "a dynamicField with a default"));
                }
                if !is_pattern(name) && !name.is_empty() {
                    found.push(fault(name, "a dynamicField without one * at its start or end"));
                }
            }
            "fieldType" | "fieldtype" => {
                found.extend(lacking(element, &["name", "class"]));
                found.extend(conflicts::of_type(element).map(|cause| fault(name, &cause)));
                if !types.insert(name) {
                    found.push(fault(name, "defined twice as a type"));
                }
            }
            "copyField" => {
                found.extend(lacking(element, &["source", "dest"]));
                found.extend(pattern_fault(element, schema).map(|(pattern, cause)| fault(pattern, cause)));
            }
            "uniqueKey" => {
                found.extend(key_fault(&element.text, schema).map(|cause| fault(&element.text, cause)))
            }
            _ => {}
        }
    }
    found
}

fn is_pattern(name: &str) -> bool {
    name.matches('*').count() == 1 && (name.starts_with('*') || name.ends_with('*'))
}

/// Returns the pattern that a `copyField` cannot have, and why.
fn pattern_fault<'a>(rule: &'a Element, schema: &Schema) -> Option<(&'a str, &'static str)> {
    let (source, destination) = rule.attribute("source").zip(rule.attribute("dest"))?;
    if let Some(name) = [source, destination]
        .into_iter()
        .find(|name| name.contains('*') && !is_pattern(name))
    {
        return Some((name, "in a copyField, without one * at its start or end"));
    }
    if !destination.contains('*') {
        return None;
    }
    if !schema.may_have(destination) {
        return Some((destination, "not a dynamic field, but a copyField writes to it"));
    }
    schema
        .fields
        .contains_key(source)
        .then_some((destination, "a pattern, but its copyField's source is not"))
}

/// Returns the fault that the field for versions, which SolrCloud requires, is gone or cannot be used any longer.
fn lost_version(live: &SolrConfig<'_>, new: &Schema) -> Option<SchemaChange> {
    let documents = live.documents;
    if has_version(new) || !documents.has(live.schema_file()) {
        return None;
    }

    let old = Schema::of(
        documents.xml(live.schema_file()),
        &mut Resources::new(&documents.files),
    );
    let cause = "not a field with one value that can be searched and read, which SolrCloud requires";
    has_version(&old).then(|| SchemaChange::new(Effect::FailsToLoad, VERSION_FIELD, cause))
}

/// Returns whether a schema has a usable field for versions, or may have one.
fn has_version(schema: &Schema) -> bool {
    let Some(field) = schema.lookup(VERSION_FIELD) else {
        return schema.may_have(VERSION_FIELD);
    };
    let is_usable = field.is("docValues") || (field.is("indexed") && field.is("stored"));
    field.form().is_err() || field.assumed().next().is_some() || (is_usable && !field.is("multiValued"))
}

/// Returns why a field cannot be the unique key.
fn key_fault(name: &str, schema: &Schema) -> Option<&'static str> {
    let Some(field) = schema.lookup(name) else {
        return (!schema.may_have(name)).then_some("the uniqueKey, but not a field");
    };
    // An undefined type is a fault of its own, and says nothing about the field.
    if field.assumed().next().is_some() || field.field_type.class.is_empty() {
        return None;
    }
    if field.is("multiValued") {
        return Some("the uniqueKey, but has multiple values");
    }
    if matches!(field.field_type.family, Some(Family::Point(_))) {
        return Some("the uniqueKey, but has a point type");
    }
    if field.attributes.contains_key("default") {
        return Some("the uniqueKey, but has a default");
    }
    let is_copied_to = schema.copies.iter().any(|(_, destination)| destination == name);
    is_copied_to.then_some("the uniqueKey, but a copyField writes to it")
}

/// Returns a fault for the first of these attributes that an element lacks.
fn lacking<'a>(element: &'a Element, required: &[&str]) -> Option<Contradiction<'a>> {
    let missing = required.iter().find(|name| element.attribute(name).is_none())?;
    let subject = element.attribute("name").unwrap_or(&element.name);
    let cause = format!("defined without a {missing}");
    Some(Contradiction::new(element, Effect::FailsToLoad, subject, cause))
}
