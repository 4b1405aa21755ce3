//! A schema, and the lookup of the definition that applies to a field's name.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::analyzer::{Analyzer, Resources};
use super::field::{Family, Field, FieldType};
use crate::solr::config::SolrConfig;
use crate::solr::xml::{Element, Gaps};

/// The definitions in a schema and its includes.
#[derive(Debug, Default)]
pub(super) struct Schema {
    pub fields: BTreeMap<String, Field>,
    /// In the order in which Solr tries them: the longest pattern first, and then as they are written.
    pub dynamic_fields: Vec<Field>,
    /// The source and the destination of each `copyField`.
    pub copies: BTreeSet<(String, String)>,
    pub unique_key: Option<String>,
    /// The files that the schema consists of.
    pub files: BTreeSet<String>,
    pub gaps: Gaps,
}

impl Schema {
    /// Parses the schema of a configuration.
    pub fn of(config: &SolrConfig<'_>) -> Schema {
        let xml = config.files.xml(config.schema_file());
        let version = xml.root.as_ref().and_then(|root| root.attribute("version"));
        // The version selects the defaults of fields. NaN marks it as unknown, as when it is a `${property}`.
        let version = version.map_or(1.0, |version| version.trim().parse().unwrap_or(f32::NAN));

        let mut resources = Resources::new(config.files);
        let mut types = BTreeMap::new();
        for element in xml
            .elements()
            .filter(|element| element.name.eq_ignore_ascii_case("fieldType"))
        {
            types.insert(
                text(element, "name"),
                Arc::new(field_type(element, version, &mut resources)),
            );
        }
        let field = |element: &Element| {
            let name = text(element, "type");
            let field_type = types.get(&name).cloned().unwrap_or_else(|| {
                Arc::new(FieldType {
                    name,
                    ..FieldType::default()
                })
            });
            Field {
                name: text(element, "name"),
                attributes: element.attributes.clone(),
                field_type,
            }
        };

        let mut schema = Schema::default();
        for element in xml.elements() {
            match element.name.as_str() {
                "field" => drop(schema.fields.insert(text(element, "name"), field(element))),
                "dynamicField" => schema.dynamic_fields.push(field(element)),
                "copyField" => drop(
                    schema
                        .copies
                        .insert((text(element, "source"), text(element, "dest"))),
                ),
                "uniqueKey" => schema.unique_key = Some(element.text.clone()),
                _ => {}
            }
        }

        // Add the fields that Solr defines implicitly for the parts of a value, such as a bounding box's
        // edges.
        let subfields: Vec<_> = schema
            .fields
            .values()
            .chain(&schema.dynamic_fields)
            .flat_map(subfields)
            .collect();
        for (name, type_name) in subfields {
            let Some(field_type) = types.get(&type_name).cloned() else {
                continue;
            };
            let field = Field {
                name: name.clone(),
                attributes: BTreeMap::new(),
                field_type,
            };
            if name.contains('*') {
                schema.dynamic_fields.push(field);
            } else {
                schema.fields.insert(name, field);
            }
        }
        // Solr tries the longest pattern first, and patterns of equal length in the order of the file.
        schema
            .dynamic_fields
            .sort_by_key(|field| Reverse(field.name.len()));
        Schema {
            files: xml.files,
            gaps: xml.gaps,
            ..schema
        }
    }

    /// Returns the names of the fields and the patterns of the dynamic fields.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.fields
            .values()
            .chain(&self.dynamic_fields)
            .map(|field| field.name.as_str())
    }

    /// Returns the definition for a name. A pattern stands for the names that no narrower pattern matches.
    pub fn lookup(&self, name: &str) -> Option<&Field> {
        self.fields.get(name).or_else(|| {
            self.dynamic_fields
                .iter()
                .find(|field| is_match(&field.name, name))
        })
    }

    /// Returns the definition for a name, unless Solr ignores its values.
    pub fn written(&self, name: &str) -> Option<&Field> {
        self.lookup(name).filter(|field| field.is_written())
    }

    /// Returns whether a name is a field, or may be defined in a part that is unknown.
    pub fn may_have(&self, name: &str) -> bool {
        !self.gaps.is_empty() || self.lookup(name).is_some()
    }
}

/// Returns whether a name matches a pattern, which can begin or end with `*`.
pub(super) fn is_match(pattern: &str, name: &str) -> bool {
    match (pattern.strip_prefix('*'), pattern.strip_suffix('*')) {
        (Some(suffix), _) => name.ends_with(suffix),
        (None, Some(prefix)) => name.starts_with(prefix),
        (None, None) => pattern == name,
    }
}

/// Returns the name and the type of each field that Solr itself defines for the parts of a field's values.
fn subfields(field: &Field) -> Vec<(String, String)> {
    match (field.property("numberType"), field.property("subFieldType")) {
        ("", "") => Vec::new(),
        ("", name) => vec![(format!("*___{name}"), name.to_owned())],
        (name, _) => ["minX", "maxX", "minY", "maxY"]
            .map(|edge| (format!("{}__{edge}", field.name), name.to_owned()))
            .into(),
    }
}

fn field_type(element: &Element, version: f32, resources: &mut Resources<'_>) -> FieldType {
    let class = element.attribute("class").unwrap_or_default();
    let class = class
        .trim_start_matches("org.apache.solr.schema.")
        .trim_start_matches("solr.");
    FieldType {
        name: text(element, "name"),
        class: class.to_owned(),
        family: Family::of(class),
        attributes: element.attributes.clone(),
        analyzer: Analyzer::of(element, resources),
        version,
    }
}

fn text(element: &Element, attribute: &str) -> String {
    element.attribute(attribute).unwrap_or_default().to_owned()
}
