//! The faults of update chains. No query shows them, and no document is ever sent to try them.

use std::collections::BTreeMap;

use super::definition::Schema;
use super::finding::{Contradiction, Effect};
use crate::config::SolrConfig;
use crate::xml::Element;

pub(super) const CHAIN: &str = "updateRequestProcessorChain";
const ADDS_FIELDS: &str = "AddSchemaFieldsUpdateProcessorFactory";

/// Returns the chains that store nothing, or that make Solr refuse documents.
pub(super) fn contradictions<'a>(config: &SolrConfig<'a>, schema: &Schema) -> Vec<Contradiction<'a>> {
    let is_immutable = config.enabled("schemaFactory").any(|factory| {
        factory.class() == "ClassicIndexSchemaFactory"
            || factory.setting("mutable").is_some_and(|it| it.text == "false")
    });

    let mut found = Vec::new();
    for chain in config.enabled(CHAIN) {
        let processors = processors(config, chain);
        let has = |class| processors.iter().any(|processor| processor.class() == class);
        let label = chain.label();

        if !has("RunUpdateProcessorFactory") && config.xml.gaps.is_empty() {
            found.push(Contradiction::new(
                chain,
                Effect::DropsDocuments,
                &label,
                "without RunUpdateProcessorFactory",
            ));
        }
        let is_used = is_used(config, chain);
        if has(ADDS_FIELDS) && is_used && is_immutable {
            found.push(Contradiction::new(
                chain,
                Effect::RefusesUpdates,
                &label,
                "in schemaless mode, but the schema is not mutable",
            ));
        }
        // These processors define or drop a field that the schema lacks.
        if has(ADDS_FIELDS) || has("IgnoreFieldUpdateProcessorFactory") {
            continue;
        }
        for field in processors
            .into_iter()
            .filter_map(written_field)
            .filter(|field| !schema.may_have(&field.text))
        {
            let effect = if is_used {
                Effect::RefusesUpdates
            } else {
                Effect::Contradicts
            };
            found.push(Contradiction::new(
                field,
                effect,
                &field.text,
                format!("not a field, but {label} writes it"),
            ));
        }
    }
    found
}

/// Returns whether updates add unknown fields to the schema, which must then be mutable.
pub(super) fn is_schemaless(config: &SolrConfig<'_>) -> bool {
    let mut used = config.enabled(CHAIN).filter(|chain| is_used(config, chain));
    used.any(|chain| {
        processors(config, chain)
            .iter()
            .any(|it| it.class() == ADDS_FIELDS)
    })
}

/// Returns whether a chain is the default, or the configuration chooses it for a handler.
fn is_used(config: &SolrConfig<'_>, chain: &Element) -> bool {
    let mut parameters = config.parameters().into_iter();
    chain.attribute("default") == Some("true")
        || parameters.any(|it| it.name == "update.chain" && it.value.text == chain.key())
}

/// Returns the enabled processors of a chain, including the shared ones that it names.
fn processors<'a>(config: &SolrConfig<'a>, chain: &'a Element) -> Vec<&'a Element> {
    let shared: BTreeMap<&str, &Element> = config
        .enabled("updateProcessor")
        .map(|it| (it.key(), it))
        .collect();
    let named = ["processor", "post-processor"]
        .into_iter()
        .filter_map(|list| chain.attribute(list))
        .flat_map(|list| list.split(','));
    let named = named.filter_map(|name| shared.get(name.trim()).copied());
    named
        .chain(&chain.children)
        .filter(|it| it.is_enabled())
        .collect()
}

/// Returns the setting that names the field which a processor adds to documents.
fn written_field(processor: &Element) -> Option<&Element> {
    if processor.setting("enabled").is_some_and(|it| it.text == "false") {
        return None;
    }
    let key = match processor.class().strip_suffix("UpdateProcessorFactory")? {
        "Timestamp" | "DefaultValue" | "UUID" => "fieldName",
        "Signature" => "signatureField",
        "CloneField" => "dest",
        "DocExpiration" => "expirationFieldName",
        class if class.contains("Lang") => "langid.langField",
        _ => return None,
    };
    processor
        .descendants()
        .find(|setting| setting.key() == key && !setting.text.is_empty())
}
