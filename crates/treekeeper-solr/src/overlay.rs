//! The JSON files that amend `solrconfig.xml`, as elements of it, and the properties that they define.

use std::collections::BTreeMap;
use std::mem::replace;

use serde_json::Value;
use treekeeper_formats::{Document, Format, lenient_json};

use super::xml::{Element, FileSet};

pub(super) const OVERLAY_FILE: &str = "configoverlay.json";
const PARAMETERS_FILE: &str = "params.json";
pub(super) const JSON_FILES: [&str; 2] = [OVERLAY_FILE, PARAMETERS_FILE];
/// The name of the element that stands for a parameter set.
pub(super) const PARAMETER_SET: &str = "paramset";
/// A value that has grown to this size keeps its other properties unresolved.
const SUBSTITUTED_BYTES_MAX: usize = 4 << 10;

/// The values that the overlay gives to properties.
pub(super) struct Properties(BTreeMap<String, String>);

impl Properties {
    /// No values.
    pub const NONE: &Properties = &Properties(BTreeMap::new());

    /// Reads the properties of a configset.
    pub fn of(files: &FileSet) -> Properties {
        let overlay = json(files, OVERLAY_FILE).unwrap_or_default();
        Properties(
            entries(&overlay["userProps"])
                .map(|(name, value)| (name.clone(), text(value)))
                .collect(),
        )
    }

    /// Replaces the properties in an element's attributes and text.
    pub(crate) fn substitute(&self, element: &mut Element) {
        let attributes = element
            .attributes
            .iter_mut()
            .map(|(name, value)| (name.as_str(), value));
        for (name, value) in attributes.chain([("", &mut element.text)]) {
            if value.contains("${") {
                let resolved = self.resolve(value);
                element
                    .variables
                    .insert(name.to_owned(), replace(value, resolved));
            }
        }
    }

    fn resolve(&self, mut rest: &str) -> String {
        let mut resolved = String::new();
        while let Some((before, opened)) = rest.split_once("${")
            && let Some((property, after)) = opened.split_once('}')
        {
            let (name, default) = property.split_once(':').unzip();
            resolved += before;
            match self
                .0
                .get(name.unwrap_or(property))
                .map(String::as_str)
                .or(default)
            {
                Some(value) if resolved.len() + value.len() <= SUBSTITUTED_BYTES_MAX => resolved += value,
                _ => resolved += &format!("${{{property}}}"),
            }
            rest = after;
        }
        resolved + rest
    }
}

/// Parses a JSON file; `None` if it is missing or Solr cannot parse it.
pub(super) fn json(files: &FileSet, file: &str) -> Option<Value> {
    let document = Document::new(files.0.get(file)?, Format::Json);
    serde_json::from_str(&lenient_json::strict(&document.text)).ok()
}

/// Returns the plugins and settings of the overlay, and the parameter sets.
pub(super) fn elements(files: &FileSet) -> Vec<Element> {
    let mut all = Vec::new();
    for (kind, definitions) in entries(&json(files, OVERLAY_FILE).unwrap_or_default()) {
        for (name, value) in entries(definitions) {
            all.push(match kind.as_str() {
                "props" => section(name, value),
                "userProps" => named(OVERLAY_FILE, "property", name, value),
                _ => plugin(kind, name, value),
            });
        }
    }

    for (name, value) in entries(&json(files, PARAMETERS_FILE).unwrap_or_default()["params"]) {
        let mut set = named(PARAMETERS_FILE, PARAMETER_SET, name, value);
        // The empty key holds the version of the set.
        set.children.retain(|parameter| !parameter.key().is_empty());
        all.push(set);
    }
    all
}

/// Returns nested settings, such as `query.filterCache.size`, whose keys are the names of elements.
fn section(name: &str, value: &Value) -> Element {
    Element {
        name: name.to_owned(),
        text: text(value),
        file: OVERLAY_FILE.into(),
        children: entries(value).map(|(name, value)| section(name, value)).collect(),
        ..Element::default()
    }
}

fn plugin(kind: &str, name: &str, value: &Value) -> Element {
    let mut plugin = named(OVERLAY_FILE, kind, name, value);
    let is_attribute = |child: &mut Element| {
        matches!(
            child.key(),
            "name" | "class" | "default" | "enable" | "path" | "startup" | "useParams"
        )
    };
    for child in plugin.children.extract_if(.., is_attribute) {
        plugin.attributes.insert(child.key().to_owned(), child.text);
    }
    plugin
}

/// Returns an element with the attribute `name`, and a value in the form of Solr's named lists.
fn named(file: &str, kind: &str, name: &str, value: &Value) -> Element {
    let items = value.as_array().into_iter().flatten().map(|item| ("", item));
    let children = entries(value)
        .map(|(name, value)| (name.as_str(), value))
        .chain(items);
    let child = |(name, value): (&str, &Value)| match value {
        Value::Object(_) => named(file, "lst", name, value),
        Value::Array(_) => named(file, "arr", name, value),
        _ => named(file, "str", name, value),
    };
    Element {
        name: kind.to_owned(),
        attributes: [("name".to_owned(), name.to_owned())].into(),
        text: text(value),
        children: children.map(child).collect(),
        file: file.into(),
        ..Element::default()
    }
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
    }
}
