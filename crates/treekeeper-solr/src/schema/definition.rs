//! A schema, and the lookup of the definition that applies to a field's name.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::analyzer::Analyzer;
use super::field::{Family, Field, FieldType};
use super::resources::{Resources, digest, whole};
use crate::xml::{Element, Gaps, Xml};

/// The field by which Solr updates and deletes documents, if the schema has it.
pub(super) const ROOT_FIELD: &str = "_root_";

/// The definitions in a schema and its includes.
#[derive(Debug, Default)]
pub(super) struct Schema {
    pub fields: BTreeMap<String, Field>,
    /// In the order in which Solr tries them: the longest pattern first, and then as they are written.
    pub dynamic_fields: Vec<Field>,
    /// The source and the destination of each `copyField`.
    pub copies: BTreeSet<(String, String)>,
    /// The rules that are written more than once, each of which copies again.
    pub repeated_copies: Vec<(String, String)>,
    pub unique_key: Option<String>,
    /// Whether a node can override the unique key with a property.
    pub is_key_assumed: bool,
    pub types: BTreeMap<String, Arc<FieldType>>,
    pub gaps: Gaps,
    /// The position of each pattern in `dynamic_fields`, by the length of its fixed part.
    patterns: BTreeMap<usize, BTreeMap<String, usize>>,
}

impl Schema {
    /// Collects the definitions of a document.
    pub fn of(xml: &Xml, resources: &mut Resources<'_>) -> Schema {
        let Some(root) = &xml.root else {
            return Schema {
                gaps: xml.gaps.clone(),
                ..Schema::default()
            };
        };

        let mut types = BTreeMap::new();
        for element in xml
            .elements()
            .filter(|element| element.name.eq_ignore_ascii_case("fieldType"))
        {
            types.insert(
                text(element, "name"),
                Arc::new(field_type(element, root, resources)),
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
                variables: element.variables.clone(),
            }
        };

        let mut schema = Schema::default();
        for element in xml.elements() {
            match element.name.as_str() {
                "field" => drop(schema.fields.insert(text(element, "name"), field(element))),
                "dynamicField" => schema.dynamic_fields.push(field(element)),
                "copyField" => {
                    let rule = (text(element, "source"), text(element, "dest"));
                    schema.repeated_copies.extend(schema.copies.replace(rule));
                }
                "uniqueKey" => {
                    schema.unique_key = Some(element.text.clone());
                    schema.is_key_assumed = !element.variables.is_empty();
                }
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
                variables: BTreeMap::new(),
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
        for (position, Field { name, .. }) in schema.dynamic_fields.iter().enumerate() {
            let same_length = schema.patterns.entry(name.len().saturating_sub(1)).or_default();
            same_length.entry(name.clone()).or_insert(position);
        }
        Schema {
            types,
            gaps: xml.gaps.clone(),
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
        if let Some(field) = self.fields.get(name) {
            return Some(field);
        }
        let position = self
            .patterns
            .range(..=name.len())
            .rev()
            .find_map(|(&length, patterns)| {
                let by_start = name
                    .get(..length)
                    .and_then(|start| patterns.get(&format!("{start}*")));
                let by_end = name
                    .get(name.len() - length..)
                    .and_then(|end| patterns.get(&format!("*{end}")));
                by_start.into_iter().chain(by_end).min()
            });
        self.dynamic_fields.get(*position?)
    }

    /// Returns the definition for a name, unless Solr ignores its values.
    pub fn written(&self, name: &str) -> Option<&Field> {
        self.lookup(name).filter(|field| field.is_written())
    }

    /// Returns whether Solr uses [`ROOT_FIELD`]. A dynamic field counts only if it has the type of the unique key.
    pub(crate) fn has_root(&self) -> bool {
        let type_of = |name: &str| Some(&self.lookup(name)?.field_type.name);
        let key_type = self.unique_key.as_deref().and_then(type_of);
        self.fields.contains_key(ROOT_FIELD) || (key_type.is_some() && type_of(ROOT_FIELD) == key_type)
    }

    /// Returns the fields that clients must send, apart from the unique key.
    pub fn required(&self) -> BTreeSet<&str> {
        let is_key = |name: &str| self.unique_key.as_deref() == Some(name);
        let is_required = |name: &str| self.written(name).is_some_and(Field::is_required);
        let mut required: BTreeSet<&str> = self
            .names()
            .filter(|name| is_required(name) && !is_key(name))
            .collect();
        for (source, destination) in &self.copies {
            if is_key(source) || is_required(source) {
                required.remove(destination.as_str());
            }
        }
        required
    }

    /// Returns whether a name is a field, or may be defined in a part that is unknown.
    pub(crate) fn may_have(&self, name: &str) -> bool {
        !self.gaps.is_empty() || name.contains('$') || self.lookup(name).is_some()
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

fn field_type(element: &Element, schema: &Element, resources: &mut Resources<'_>) -> FieldType {
    let analyzer = Analyzer::for_index(element, resources);
    let plugins = element
        .children
        .iter()
        .filter(|child| child.name != "analyzer" || child.attribute("type") == Some("multiterm"));
    let version_variable = schema.variables.get_key_value("version");
    FieldType {
        name: text(element, "name"),
        class: element.class().to_owned(),
        family: Family::of(element.class()),
        attributes: element.attributes.clone(),
        variables: element
            .variables
            .iter()
            .chain(version_variable)
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect(),
        asymmetry: analyzer.asymmetry(element, resources),
        analyzer,
        plugins: plugins
            .map(|plugin| digest((whole(plugin), resources.named_in(plugin))))
            .collect(),
        enum_values: resources.enum_values(element),
        // The version selects the defaults of fields. NaN marks it as unknown.
        version: schema
            .attribute("version")
            .map_or(1.0, |version| version.trim().parse().unwrap_or(f32::NAN)),
    }
}

fn text(element: &Element, attribute: &str) -> String {
    element.attribute(attribute).unwrap_or_default().to_owned()
}
