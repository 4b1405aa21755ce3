//! The faults that one version of a configset shows: names that nothing defines, and values that cannot work.

use std::collections::BTreeSet;

use jiff::civil::DateTime;
use treekeeper_formats::entities::resolve;

use super::definition::Schema;
use super::field::Field;
use super::finding::{Contradiction, Effect};
use super::updates;
use crate::config::{Parameter, SolrConfig};
use crate::documents::Documents;
use crate::xml::{Element, Xml};

/// The attributes of field types and analyzers that name files.
const FILE_ATTRIBUTES: [&str; 15] = [
    "words",
    "synonyms",
    "protected",
    "mapping",
    "articles",
    "tags",
    "types",
    "dictionary",
    "userDictionary",
    "affix",
    "enumsConfig",
    "custom",
    "currencyConfig",
    "hyphenator",
    "patternFile",
];

/// The plugins of the configuration that read a file when they are loaded, each with the setting that names it.
const FILE_SETTINGS: [(&str, &str); 2] = [
    ("QueryElevationComponent", "config-file"),
    ("ScriptUpdateProcessorFactory", "script"),
];

/// Returns the faults of a configuration that is used with this schema.
pub(super) fn of_config<'a>(config: &SolrConfig<'a>, schema: &Schema) -> Vec<Contradiction<'a>> {
    let parameters = config.parameters();
    // `f.NAME.qf` defines an alias.
    let aliases: BTreeSet<&str> = parameters
        .iter()
        .filter_map(|it| it.name.strip_prefix("f.")?.strip_suffix(".qf"))
        .collect();
    let chains: BTreeSet<&str> = config.enabled(updates::CHAIN).map(Element::key).collect();
    // A chain may be defined in a part that could not be read, or be named by a `${property}`.
    let knows_chains = config.xml.gaps.is_empty() && !chains.iter().any(|chain| chain.contains('$'));

    let mut found = updates::contradictions(config, schema);
    for Parameter {
        owner, name, value, ..
    } in parameters
    {
        for word in literal_names(&value.text) {
            let lacking = match name {
                "df" | "qf" if !schema.may_have(&word) && !aliases.contains(&*word) => "a field",
                "facet.field" if !schema.may_have(&word) && !schema.may_have(&value.text) => "a field",
                "update.chain" if knows_chains && !chains.contains(&*value.text) => "an update chain",
                _ => continue,
            };
            let owner = owner
                .attribute("path")
                .or(owner.attribute("name"))
                .unwrap_or("initParams");
            found.push(Contradiction::new(
                value,
                Effect::Contradicts,
                &word,
                format!("not {lacking} but is referenced by {name} in {owner}"),
            ));
        }
    }

    for field in config
        .enabled("lst")
        .filter(|list| list.key() == "suggester")
        .filter_map(|list| list.setting("field"))
    {
        if !schema.may_have(&field.text) {
            found.push(Contradiction::new(
                field,
                Effect::Contradicts,
                &field.text,
                "not a field, but a suggester reads it",
            ));
        }
    }
    found
}

/// Returns the faults of a schema's definitions.
pub(super) fn of_schema<'a>(xml: &'a Xml, schema: &Schema) -> Vec<Contradiction<'a>> {
    let mut found = Vec::new();
    let mut defined = BTreeSet::new();
    for element in xml.elements() {
        let mut add = |effect, name: &str, problem: &str| {
            found.push(Contradiction::new(element, effect, name, problem))
        };
        match element.name.as_str() {
            "field" | "dynamicField" => {
                let name = element.key();
                if !defined.insert(name) {
                    add(Effect::FailsToLoad, name, "defined twice");
                }
                if let Some(kind) = element.attribute("type")
                    && schema.gaps.is_empty()
                    && !kind.contains('$')
                    && !schema.types.contains_key(kind)
                {
                    add(
                        Effect::FailsToLoad,
                        name,
                        &format!("of the undefined type {kind}"),
                    );
                }
                if schema
                    .fields
                    .get(name)
                    .is_some_and(|field| !parses_default(field))
                {
                    add(
                        Effect::RefusesUpdates,
                        name,
                        "defined with a default that its type cannot parse",
                    );
                }
            }
            "copyField" => {
                for name in ["source", "dest"]
                    .into_iter()
                    .filter_map(|end| element.attribute(end))
                {
                    if !name.contains('*') && !schema.may_have(name) {
                        add(
                            Effect::FailsToLoad,
                            name,
                            "not a field, but a copyField references it",
                        );
                    }
                }
            }
            "uniqueKey"
                if schema
                    .lookup(&element.text)
                    .is_some_and(|key| !key.is("stored") && !key.is("docValues")) =>
            {
                add(
                    Effect::Contradicts,
                    &element.text,
                    "the uniqueKey and is not stored, but a search across shards must retrieve it",
                );
            }
            _ => {}
        }
    }
    found
}

/// Returns the files that a schema names and the configset lacks.
pub(super) fn missing_files<'a>(xml: &'a Xml, documents: &Documents) -> Vec<Contradiction<'a>> {
    let mut found = Vec::new();
    // A plugin can mean anything by these attributes.
    for element in xml.elements().filter(|element| !element.class().contains('.')) {
        let values = FILE_ATTRIBUTES
            .into_iter()
            .filter_map(|name| element.attribute(name));
        for file in values
            .flat_map(|value| value.split(','))
            .filter_map(|value| resolve("", value))
        {
            // Solr also finds the resources in Lucene's libraries.
            let is_in_library = file.starts_with("org/") || file.ends_with(".dict");
            if file.contains('.') && !file.contains('$') && !is_in_library && !documents.has(&file) {
                found.push(Contradiction::new(
                    element,
                    Effect::FailsToLoad,
                    &file,
                    "not in the configset, but a field type reads it",
                ));
            }
        }
    }
    found
}

/// Returns the files that the plugins of a configuration name and the configset lacks.
pub(super) fn missing_plugin_files<'a>(config: &SolrConfig<'a>) -> Vec<Contradiction<'a>> {
    let mut found = Vec::new();
    for plugin in config
        .elements()
        .filter(|it| it.is_enabled() && it.attribute("startup") != Some("lazy"))
    {
        let settings = FILE_SETTINGS.iter().filter(|(class, _)| *class == plugin.class());
        for setting in settings.filter_map(|(_, name)| plugin.setting(name)) {
            if let Some(file) =
                resolve("", &setting.text).filter(|file| !file.is_empty() && !config.documents.has(file))
            {
                let cause = format!("not in the configset, but {} reads it", plugin.label());
                found.push(Contradiction::new(setting, Effect::FailsToLoad, &file, cause));
            }
        }
    }
    found
}

fn parses_default(field: &Field) -> bool {
    let Some(value) = field
        .attributes
        .get("default")
        .filter(|value| !value.contains('$'))
    else {
        return true;
    };
    match (field.number(), &field.field_type.enum_values) {
        (Some("Int"), _) => value.parse::<i32>().is_ok(),
        (Some("Long"), _) => value.parse::<i64>().is_ok(),
        (Some("Date"), _) => is_date(value),
        (Some(_), _) => value
            .trim()
            .trim_end_matches(['f', 'F', 'd', 'D'])
            .parse::<f64>()
            .is_ok(),
        (None, Some(values)) => {
            values.contains(value)
                || value
                    .parse::<usize>()
                    .is_ok_and(|position| position < values.len())
        }
        (None, None) if field.field_type.class == "UUIDField" => {
            matches!(value.as_str(), "" | "NEW") || value.len() == 36
        }
        (None, None) => true,
    }
}

/// Returns whether a value is `NOW` or an instant in UTC, which date math can follow.
fn is_date(value: &str) -> bool {
    let math = value.strip_prefix("NOW").or_else(|| {
        let (instant, math) = value.split_once('Z')?;
        (instant.contains('T') && instant.parse::<DateTime>().is_ok()).then_some(math)
    });
    math.is_some_and(|math| math.is_empty() || math.starts_with(['+', '-', '/']))
}

/// Returns the names in a value, without boosts, local parameters, wildcards, and words that a macro completes.
fn literal_names(value: &str) -> Vec<String> {
    let mut outside_braces = String::new();
    let mut depth = 0_usize;
    for character in value.chars() {
        match character {
            '{' => depth += 1,
            '}' => depth = depth.saturating_sub(1),
            _ if depth == 0 => outside_braces.push(character),
            _ => {}
        }
    }
    let names = outside_braces
        .split_whitespace()
        .filter_map(|word| word.split('^').next());
    names
        .filter(|name| !name.is_empty() && !name.contains(['$', '*']))
        .map(str::to_owned)
        .collect()
}
