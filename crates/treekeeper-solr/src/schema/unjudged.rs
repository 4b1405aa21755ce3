//! Names the changes that no rule judges and that are not known to be harmless.
//!
//! An entry in one of these lists makes a change pass in silence, so it needs a rule or evidence from a real Solr.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::{VALUE_PROPERTIES, of_stored_values};
use super::definition::Schema;
use super::field::{FORM_PROPERTIES, Field, FieldType, VECTOR_PROPERTIES};
use super::parameters::Parameters;
use super::resources::{Resources, Syntax, digest, outline, whole};
use crate::cloud::OwnFiles;
use crate::config::{SolrConfig, list_in};
use crate::documents::Documents;
use crate::overlay::{self, JSON_FILES, PARAMETER_SET};
use crate::xml::{Element, Xml};

/// The elements that only group settings.
const SECTIONS: [&str; 4] = ["query", "updateHandler", "indexConfig", "requestDispatcher"];
const CACHES: [&str; 5] = [
    "cache",
    "documentCache",
    "fieldValueCache",
    "filterCache",
    "queryResultCache",
];
const CACHE_SIZES: [&str; 4] = ["size", "initialSize", "autowarmCount", "maxRamMB"];
const HARMLESS_SETTINGS: [&str; 12] = [
    "commitWithin",
    "enableLazyFieldLoading",
    "infoStream",
    "luceneMatchVersion",
    "maxBufferedDocs",
    "maxWarmingSearchers",
    "queryResultMaxDocsCached",
    "queryResultWindowSize",
    "ramBufferSizeMB",
    "slowQueryThresholdMillis",
    "useColdSearcher",
    "useFilterForSortedQuery",
];
const HARMLESS_ATTRIBUTES: [&str; 6] = [
    "name",
    "base",
    "sortMissingFirst",
    "sortMissingLast",
    "hnswMaxConnections",
    "hnswBeamWidth",
];
/// The attributes of fields that have a rule, besides those in the tables of properties.
const JUDGED_ATTRIBUTES: [&str; 9] = [
    "type",
    "class",
    "stored",
    "required",
    "default",
    "uninvertible",
    "useDocValuesAsStored",
    "positionIncrementGap",
    "custom",
];
/// The fields whose mere presence changes how Solr indexes.
const SPECIAL_FIELDS: [&str; 2] = ["_nest_path_", "_nest_parent_"];

/// The parts of one version that no rule covers.
#[derive(Default)]
pub(super) struct Parts {
    /// The digests, by the label of the part.
    digests: BTreeMap<String, Vec<u64>>,
    /// The automatic commits that are turned on. Their times are harmless, but their end is not.
    commits: BTreeSet<String>,
    /// The request parameters, by the label of their owner.
    parameters: BTreeMap<String, Parameters>,
}

impl Parts {
    /// Collects the parts of a configuration, and those of its schema that are not fields.
    pub fn of(config: &SolrConfig<'_>, xml: &Xml, schema: &Schema, resources: &mut Resources<'_>) -> Parts {
        let mut parts = Parts::default();
        for element in &config.parts {
            parts.add_setting(element, schema, resources);
        }
        for element in xml.root.iter().flat_map(|root| &root.children) {
            parts.add_definition(element);
        }
        for name in SPECIAL_FIELDS
            .into_iter()
            .filter(|name| schema.fields.contains_key(*name))
        {
            parts.add(format!("field \"{name}\""), 0);
        }
        parts
    }

    /// Returns the labels of the parts that were added, changed or removed.
    pub fn differences(&self, new: &Parts) -> BTreeSet<String> {
        let kept = self
            .parameters
            .iter()
            .filter_map(|(owner, before)| Some((owner, before, new.parameters.get(owner)?)));
        let parameters = kept.flat_map(|(owner, before, after)| {
            before
                .differences(after)
                .map(move |name| format!("{name} of {owner}"))
        });
        let labels = self
            .digests
            .keys()
            .chain(new.digests.keys())
            .collect::<BTreeSet<_>>()
            .into_iter();
        labels
            .filter(|label| self.digests.get(*label) != new.digests.get(*label))
            .chain(self.commits.difference(&new.commits))
            .cloned()
            .chain(parameters)
            .collect()
    }

    fn add(&mut self, label: String, digest: u64) {
        let digests = self.digests.entry(label).or_default();
        if digests.last() != Some(&digest) {
            digests.push(digest);
        }
    }

    fn add_setting(&mut self, element: &Element, schema: &Schema, resources: &mut Resources<'_>) {
        let (content, files) = match element.name.as_str() {
            name if HARMLESS_SETTINGS.contains(&name) || !element.is_enabled() => return,
            name if CACHES.contains(&name) => return self.add_cache(element),
            "autoCommit" | "autoSoftCommit" => return self.add_commit(element),
            name if SECTIONS.contains(&name) => {
                for child in &element.children {
                    self.add_setting(child, schema, resources);
                }
                if element.attributes.is_empty() {
                    return;
                }
                (outline(element, &|_| None), Vec::new())
            }
            "searchComponent" => {
                let is_dictionary = |child: &Element| matches!(child.key(), "suggester" | "spellchecker");
                let mut files = Vec::new();
                for child in &element.children {
                    if is_dictionary(child) {
                        let name = child.setting("name").map_or("default", |name| &name.text);
                        self.add(
                            format!("{} \"{name}\"", child.key()),
                            digest((whole(child), resources.named_in(child))),
                        );
                    } else {
                        files.extend(resources.named_in(child));
                    }
                }
                (
                    outline(element, &|child| (!is_dictionary(child)).then(|| whole(child))),
                    files,
                )
            }
            "requestHandler" | "initParams" | PARAMETER_SET => {
                self.parameters
                    .entry(element.label())
                    .or_default()
                    .add(element, schema);
                (
                    outline(element, &|child| {
                        list_in(element, child).is_none().then(|| whole(child))
                    }),
                    resources.named_in(element),
                )
            }
            // The file that it names is the schema, which has its own rules.
            "schemaFactory" => (whole(element), Vec::new()),
            _ => (whole(element), resources.named_in(element)),
        };
        self.add(element.label(), digest((content, files)));
    }

    fn add_cache(&mut self, element: &Element) {
        let is_setting = |name: &str| !CACHE_SIZES.contains(&name) && name != "base";
        let digests = self.digests.entry(element.label()).or_default();
        digests.extend(
            element
                .attributes
                .iter()
                .chain(&element.variables)
                .filter(|(name, _)| is_setting(name))
                .map(digest),
        );
        // The overlay has its settings as children.
        digests.extend(
            element
                .children
                .iter()
                .filter(|child| is_setting(&child.name))
                .map(whole),
        );
    }

    fn add_commit(&mut self, element: &Element) {
        let is_limit = |child: &Element| child.name.starts_with("max") && !child.text.starts_with(['-', '0']);
        if !element.children.iter().any(is_limit) {
            // The overlay, which comes last, can turn off what the XML has turned on.
            self.commits.remove(&element.name);
            return;
        }
        self.commits.insert(element.name.clone());
        let keeps_searcher = element
            .children
            .iter()
            .any(|child| child.name == "openSearcher" && child.text == "false");
        if element.name == "autoCommit" && !keeps_searcher {
            self.commits.insert("openSearcher".to_owned());
        }
    }

    fn add_definition(&mut self, element: &Element) {
        match element.name.as_str() {
            "fields" | "types" => {
                for child in &element.children {
                    self.add_definition(child);
                }
            }
            "copyField" if element.attribute("maxChars").is_some() => {
                let [source, destination] =
                    ["source", "dest"].map(|end| element.attribute(end).unwrap_or_default());
                self.add(
                    format!("maxChars of the copyField from \"{source}\" to \"{destination}\""),
                    whole(element),
                );
            }
            "field" | "dynamicField" | "fieldType" | "fieldtype" | "copyField" => {}
            "uniqueKey" if element.variables.is_empty() => {}
            _ => self.add(element.label(), whole(element)),
        }
    }
}

/// Returns the labels of the unjudged changes to fields, and to the types that the configuration names.
pub(super) fn of_fields(old: &Schema, new: &Schema, config: &SolrConfig<'_>) -> BTreeSet<String> {
    let types_in_use = |schema: &Schema| -> BTreeSet<String> {
        schema
            .names()
            .filter_map(|name| Some(schema.written(name)?.field_type.name.clone()))
            .collect()
    };
    let proven = types_in_use(old);

    let mut labels = BTreeSet::new();
    for name in old.names().chain(new.names()).collect::<BTreeSet<_>>() {
        match (
            old.lookup(name)
                .filter(|before| before.is_written() || before.name == name),
            new.lookup(name),
        ) {
            // Solr refuses the documents whose surplus fields this pattern has swallowed.
            (Some(before), None) if !before.is_written() && name.contains('*') => {
                labels.insert(format!("removed catch-all field \"{name}\""));
            }
            (Some(before), Some(after)) if !before.is("stored") && after.is("stored") => {
                labels.insert(format!("stored of field \"{name}\""));
            }
            _ => {}
        }

        let Some(after) = new.written(name) else { continue };
        match old.written(name) {
            Some(before) if before == after => {}
            Some(before) => labels.extend(of_changed(before, after)),
            None if proven.contains(&after.field_type.name) => {
                let own = unjudged_attributes(after)
                    .into_keys()
                    .filter(|name| after.attributes.contains_key(*name));
                labels.extend(own.map(|attribute| attribute_label(attribute, after, after)));
            }
            None => {
                labels.extend(
                    unjudged_attributes(after)
                        .into_keys()
                        .map(|attribute| attribute_label(attribute, after, after)),
                );
                let kind = &after.field_type;
                if kind.family.is_none() && !kind.class.is_empty() {
                    labels.insert(type_label(kind));
                }
            }
        }
    }

    // Suggesters and spellcheckers can use a type that no field has.
    let compared = &proven & &types_in_use(new);
    for name in config
        .elements()
        .map(|element| &element.text)
        .filter(|name| !compared.contains(*name))
    {
        if let Some(before) = old.types.get(name)
            && new.types.get(name) != Some(before)
        {
            labels.insert(type_label(before));
        }
    }
    labels
}

fn of_changed(old: &Field, new: &Field) -> Vec<String> {
    let [old_type, new_type] = [old, new].map(|field| &field.field_type);
    // Two classes differ in many ways, and the finding already names the field.
    if old_type.class != new_type.class && of_stored_values(old, new).is_some() {
        return Vec::new();
    }

    let [before, after] = [old, new].map(unjudged_attributes);
    let changed = before
        .keys()
        .chain(after.keys())
        .filter(|name| before.get(*name) != after.get(*name));
    let mut labels: Vec<String> = changed.map(|name| attribute_label(name, old, new)).collect();
    if old.attributes.get("default") != new.attributes.get("default") {
        labels.push(attribute_label("default", old, new));
    }
    if old_type.asymmetry != new_type.asymmetry {
        labels.push(format!("query analyzer of {}", type_label(new_type)));
    }
    if old_type.plugins != new_type.plugins {
        labels.push(type_label(new_type));
    }
    labels
}

/// Returns the attributes of a field and its type that have no rule, or whose values only Solr knows.
fn unjudged_attributes(field: &Field) -> BTreeMap<&String, &String> {
    let tables: [&[&str]; 5] = [
        &FORM_PROPERTIES,
        &VECTOR_PROPERTIES,
        &VALUE_PROPERTIES,
        &JUDGED_ATTRIBUTES,
        &HARMLESS_ATTRIBUTES,
    ];
    let mut attributes = field.stated_attributes();
    attributes.retain(|name, value| match name.as_str() {
        "enumsConfig" | "enumName" => field.field_type.enum_values.is_none(),
        "large" | "autoGeneratePhraseQueries" => *value != "false",
        name => !tables.iter().any(|table| table.contains(&name)),
    });
    attributes.extend(field.field_type.variables.iter().chain(&field.variables));
    attributes
}

fn attribute_label(attribute: &str, old: &Field, new: &Field) -> String {
    if [old, new]
        .iter()
        .any(|field| field.attributes.contains_key(attribute))
    {
        return format!("{attribute} of field \"{}\"", new.name);
    }
    format!("{attribute} of {}", type_label(&new.field_type))
}

fn type_label(field_type: &FieldType) -> String {
    format!("type \"{}\"", field_type.name)
}

/// Returns the labels of the changed files that no comparison has read.
pub(super) fn of_files(
    versions: [&Documents; 2],
    variants: &BTreeSet<OwnFiles>,
    resources: &mut [Resources<'_>; 2],
) -> Vec<String> {
    let mut covered = &resources[0].used | &resources[1].used;
    let mut may_name_any = false;
    for version in versions {
        let configs = variants.iter().map(|own| SolrConfig::of(version, own).xml);
        for xml in configs.chain(version.schemas().map(|file| version.xml(file))) {
            covered.extend(xml.files.iter().cloned());
            may_name_any |= !xml.gaps.is_empty()
                || xml
                    .elements()
                    .flat_map(Element::values)
                    .any(|value| value.contains("${") && is_inert(value));
        }
    }
    let is_parsed = |file: &&str| {
        versions
            .iter()
            .all(|it| !it.has(file) || overlay::json(&it.files, file).is_some())
    };
    covered.extend(JSON_FILES.into_iter().filter(is_parsed).map(str::to_owned));

    let all: BTreeSet<&String> = versions
        .iter()
        .flat_map(|version| version.files.0.keys())
        .collect();
    let mut labels = Vec::new();
    for file in all
        .into_iter()
        .filter(|file| !covered.contains(*file) && (may_name_any || !is_inert(file)))
    {
        // A directory is an empty znode.
        let [before, after] =
            versions.map(|version| version.files.0.get(file).filter(|data| !data.is_empty()));
        if before != after && resources[0].file(file, Syntax::Lines) != resources[1].file(file, Syntax::Lines)
        {
            labels.push(format!("file \"{file}\""));
        }
    }
    labels
}

/// Returns whether a file has no effect unless the configuration or the schema names it.
fn is_inert(file: &str) -> bool {
    let name = file.rsplit('/').next().unwrap_or(file);
    name.starts_with('.')
        || matches!(name, "README" | "LICENSE")
        || matches!(name.rsplit('.').next(), Some("txt" | "md" | "bak"))
}
