//! The faults for which Solr refuses to load a configset, whatever other files and properties its nodes have.
//!
//! A review fails for these, so a fault that is only likely does not belong here.

use std::collections::BTreeSet;
use std::ptr;

use treekeeper_sources::document::{Document, Format, has_unknown_encoding};

use super::contradictions;
use super::definition::Schema;
use super::field::{FORM_PROPERTIES, Family};
use super::finding::{Contradiction, Effect, SchemaChange};
use super::resources::Resources;
use crate::solr::cloud::OwnFiles;
use crate::solr::config::SolrConfig;
use crate::solr::documents::Documents;
use crate::solr::layout::CONFIG_FILE;
use crate::solr::xml::{Element, Xml};

const MALFORMED: &str = "not well-formed XML";

/// Returns the faults that only the new version has. Files for which `is_secret` holds are not judged.
pub(super) fn new_faults(
    versions: [&Documents; 2],
    is_secret: impl Fn(&str) -> bool,
) -> BTreeSet<SchemaChange> {
    let [old, new] = versions.map(|documents| faults(documents, &is_secret));
    // Malformed XML hides the other faults of the old version.
    if old.iter().any(|fault| fault.cause.starts_with(MALFORMED)) {
        return BTreeSet::new();
    }
    &new - &old
}

fn faults(documents: &Documents, is_secret: impl Fn(&str) -> bool) -> BTreeSet<SchemaChange> {
    let config = SolrConfig::of(documents, &OwnFiles::default());
    let schema_file = config.schema_file();
    let schema = documents.xml(schema_file);
    let is_readable = |xml: &Xml| !xml.files.iter().any(|file| is_secret(file));

    let mut found = BTreeSet::new();
    let mut contradictions = Vec::new();
    if is_readable(config.xml) {
        found.extend(malformed(documents, CONFIG_FILE));
        contradictions.extend(of_config(&config));
    }
    if is_readable(schema) {
        found.extend(malformed(documents, schema_file));
        let definitions = Schema::of(schema, &mut Resources::new(&documents.files));
        let mut of_definitions = contradictions::of_schema(schema, &definitions);
        of_definitions.extend(of_schema(schema, &definitions));
        let read = read_by_solr(schema);
        of_definitions.retain(|it| read.contains(&ptr::from_ref(it.element)));
        contradictions.extend(of_definitions);
    }

    // A node can set a `${property}` to another value than its default.
    let certain = contradictions
        .into_iter()
        .filter(|it| it.fault.effect == Effect::FailsToLoad && it.element.variables.is_empty());
    found.extend(certain.map(|it| it.fault));
    found
}

/// Returns the elements of a schema that Solr reads: it ignores definitions in other places.
fn read_by_solr(schema: &Xml) -> BTreeSet<*const Element> {
    let mut read = Vec::new();
    for element in schema.root.iter().flat_map(|root| &root.children) {
        read.push(element);
        for child in &element.children {
            let is_type = child.name.eq_ignore_ascii_case("fieldType");
            if element.name == if is_type { "types" } else { "fields" } {
                read.push(child);
            }
        }
    }
    read.into_iter().map(ptr::from_ref).collect()
}

/// Returns a fault for a document, or else for each of its parts, that is not well-formed.
fn malformed(documents: &Documents, file: &str) -> Vec<SchemaChange> {
    if let Some(data) = documents.files.0.get(file)
        && !has_unknown_encoding(data)
    {
        let document = Document::new(data, Format::Xml);
        if let Err(error) = document.check()
            && !error.is_of_limits()
        {
            // The parser's message can quote a secret.
            let line = document
                .text
                .bytes()
                .take(error.at)
                .filter(|byte| *byte == b'\n')
                .count()
                + 1;
            return vec![SchemaChange::new(
                Effect::FailsToLoad,
                file,
                format!("{MALFORMED} at line {line}"),
            )];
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
    let mut found = Vec::new();
    for plugin in plugins {
        found.extend(lacking(plugin, &["name", "class"]));
        for setting in plugin.descendants().filter(|it| is_invalid_integer(it)) {
            let cause = format!("not a number, but an <{}>", setting.name);
            found.push(Contradiction::new(
                setting,
                Effect::FailsToLoad,
                setting.key(),
                cause,
            ));
        }
    }
    found
}

fn is_invalid_integer(setting: &Element) -> bool {
    matches!(setting.name.as_str(), "int" | "long") && setting.text.parse::<i64>().is_err()
}

/// Returns the faults of a schema that [`contradictions::of_schema`] does not find.
fn of_schema<'a>(xml: &'a Xml, schema: &Schema) -> Vec<Contradiction<'a>> {
    let mut found = Vec::new();
    let mut types = BTreeSet::new();
    for element in xml.elements() {
        let name = element.key();
        let fault =
            |subject: &str, cause: &str| Contradiction::new(element, Effect::FailsToLoad, subject, cause);
        match element.name.as_str() {
            "field" => {
                found.extend(lacking(element, &["name", "type"]));
                found.extend(property_fault(element, schema).map(|cause| fault(name, &cause)));
            }
            "dynamicField" => {
                found.extend(lacking(element, &["name", "type"]));
                found.extend(property_fault(element, schema).map(|cause| fault(name, &cause)));
                if element.attribute("default").is_some() {
                    found.push(fault(name, "a dynamicField with a default"));
                }
                let is_pattern =
                    name.matches('*').count() == 1 && (name.starts_with('*') || name.ends_with('*'));
                if !is_pattern && !name.is_empty() {
                    found.push(fault(name, "a dynamicField without one * at its start or end"));
                }
            }
            "fieldType" | "fieldtype" => {
                found.extend(lacking(element, &["name", "class"]));
                if !types.insert(name) {
                    found.push(fault(name, "defined twice as a type"));
                }
            }
            "copyField" => found.extend(lacking(element, &["source", "dest"])),
            "uniqueKey" => {
                found.extend(key_fault(&element.text, schema).map(|cause| fault(&element.text, cause)))
            }
            _ => {}
        }
    }
    found
}

/// Returns why a field cannot have its attributes.
fn property_fault(field: &Element, schema: &Schema) -> Option<String> {
    for name in field.attributes.keys() {
        let is_miscased = |known: &&str| known != name && known.eq_ignore_ascii_case(name);
        if let Some(known) = FORM_PROPERTIES.into_iter().find(is_miscased) {
            return Some(format!("defined with {name} instead of {known}"));
        }
    }
    let field_type = schema.types.get(field.attribute("type")?)?;
    let is_text = field_type.class == "TextField" && field_type.variables.is_empty();
    (is_text && field.attribute("docValues") == Some("true")).then(|| "a TextField with docValues".to_owned())
}

/// Returns why a field cannot be the unique key.
fn key_fault(name: &str, schema: &Schema) -> Option<&'static str> {
    let Some(field) = schema.lookup(name) else {
        return (!schema.may_have(name)).then_some("the uniqueKey, but not a field");
    };
    if field.assumed().next().is_some() {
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
