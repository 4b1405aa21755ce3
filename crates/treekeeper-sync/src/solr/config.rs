//! The parts of `solrconfig.xml` that checks need: the schema's file, the request handlers and their parameters.

use std::collections::{BTreeMap, BTreeSet};

use super::configsets::SCHEMA_FILES;
use super::layout::CONFIG_FILE;
use super::xml::{Element, FileSet, Xml};

pub(super) const CLASSIC_SCHEMA: &str = "schema.xml";
/// The handlers that Solr also has without a definition.
const IMPLICIT_HANDLERS: [&str; 26] = [
    "/admin/",
    "/admin/file",
    "/admin/logging",
    "/admin/luke",
    "/admin/mbeans",
    "/admin/ping",
    "/admin/plugins",
    "/admin/properties",
    "/admin/segments",
    "/admin/system",
    "/admin/threads",
    "/analysis/document",
    "/analysis/field",
    "/config",
    "/debug/dump",
    "/export",
    "/get",
    "/graph",
    "/replication",
    "/sql",
    "/stream",
    "/terms",
    "/update",
    "/update/csv",
    "/update/json",
    "/update/json/docs",
];
/// The parameters that make a query build or load a dictionary.
pub(super) const DICTIONARY_PARAMETERS: [&str; 6] = [
    "spellcheck.build",
    "spellcheck.reload",
    "suggest.build",
    "suggest.buildAll",
    "suggest.reload",
    "suggest.reloadAll",
];

/// A `solrconfig.xml` with its includes.
pub(super) struct SolrConfig<'a> {
    pub files: &'a FileSet,
    pub xml: Xml,
}

/// A parameter that names a field or an update chain which the configset lacks.
#[derive(Clone, Debug)]
pub(super) struct Contradiction {
    /// The file within the configset.
    pub file: String,
    /// The offset of the parameter in the file.
    pub at: usize,
    /// The name that is not defined.
    pub name: String,
    /// Such as `not a field, but named in qf of /select`.
    pub problem: String,
}

impl<'a> SolrConfig<'a> {
    /// Parses the configuration of a configset.
    pub fn of(files: &'a FileSet) -> SolrConfig<'a> {
        SolrConfig {
            files,
            xml: files.xml(CONFIG_FILE),
        }
    }

    /// Returns the schema that Solr reads; `None` if that is unknown, or if Solr has yet to convert `schema.xml`.
    pub fn schema_in_use(&self) -> Option<&str> {
        let factory = self.enabled("schemaFactory").next();
        match factory.and_then(|factory| factory.attribute("class")) {
            Some(class) if class.ends_with("ClassicIndexSchemaFactory") => return Some(CLASSIC_SCHEMA),
            // A plugin or a system property decides.
            Some(class) if !class.ends_with("ManagedIndexSchemaFactory") => return None,
            None if !self.xml.gaps.is_empty() => return None,
            Some(_) | None => {}
        }

        let named = self
            .xml
            .elements()
            .find(|element| element.attribute("name") == Some("managedSchemaResourceName"));
        let named = named.map_or("managed-schema.xml", |element| &element.text);
        // In ZooKeeper, Solr prefers the name that it used before version 9.
        ["managed-schema", named]
            .into_iter()
            .find(|file| self.files.0.contains_key(*file))
    }

    /// Returns the schema that Solr reads, or else the one that it most likely reads or converts.
    pub fn schema_file(&self) -> &str {
        let existing = SCHEMA_FILES
            .into_iter()
            .find(|file| self.files.0.contains_key(*file));
        self.schema_in_use().or(existing).unwrap_or(SCHEMA_FILES[0])
    }

    /// Returns the request handlers by name.
    pub fn handlers(&self) -> BTreeMap<&str, &Element> {
        self.enabled("requestHandler")
            .filter_map(|handler| Some((handler.attribute("name")?, handler)))
            .collect()
    }

    /// Returns the handlers that Solr no longer has under the configuration `new`.
    pub fn removed_handlers(&self, new: &SolrConfig<'_>) -> Vec<&str> {
        if !new.xml.gaps.is_empty() {
            return Vec::new();
        }
        let kept = new.handlers();
        self.handlers()
            .into_keys()
            .filter(|name| !kept.contains_key(name) && !IMPLICIT_HANDLERS.contains(name))
            .collect()
    }

    /// Returns whether a query to this handler is cheap, and so can test it.
    pub fn can_probe(&self, handler: &Element) -> bool {
        let lists = self
            .enabled("initParams")
            .chain([handler])
            .flat_map(|owner| &owner.children);
        let mut forced = lists
            .filter(|list| list.attribute("name") == Some("invariants"))
            .flat_map(parameters);
        !forced.any(|(name, value)| DICTIONARY_PARAMETERS.contains(&name) && value.text != "false")
    }

    /// Returns the parameters that name an unknown update chain, or a field for which `is_field` is false.
    pub fn contradictions(&self, is_field: impl Fn(&str) -> bool) -> Vec<Contradiction> {
        let mut all = Vec::new();
        for owner in self.enabled("requestHandler").chain(self.enabled("initParams")) {
            let handler = owner
                .attribute("path")
                .or(owner.attribute("name"))
                .unwrap_or("initParams");
            let lists = owner.children.iter().filter(|list| {
                matches!(
                    list.attribute("name"),
                    Some("defaults" | "appends" | "invariants")
                )
            });
            all.extend(
                lists
                    .flat_map(parameters)
                    .map(|(name, value)| (handler, name, value)),
            );
        }

        // `f.NAME.qf` defines an alias, here or in a parameter set.
        let names: BTreeSet<&str> = all.iter().map(|(_, name, _)| *name).collect();
        let sets = self
            .files
            .0
            .get("params.json")
            .map(|data| String::from_utf8_lossy(data))
            .unwrap_or_default();
        let is_alias = |field: &str| {
            let alias = format!("f.{field}.qf");
            names.contains(&*alias) || sets.contains(&alias)
        };
        let chains: BTreeSet<&str> = self
            .enabled("updateRequestProcessorChain")
            .filter_map(|chain| chain.attribute("name"))
            .collect();
        // A chain may be defined in a part that could not be read (a gap), or be named by a `${property}`.
        let knows_chains = self.xml.gaps.is_empty() && !chains.iter().any(|chain| chain.contains('$'));

        let mut found = Vec::new();
        for (handler, name, value) in all {
            for word in literal_names(&value.text) {
                // `df` is the default search field, and `qf` lists the fields to query.
                let lacking = match name {
                    "df" | "qf" if !is_field(&word) && !is_alias(&word) => "a field",
                    "facet.field" if !is_field(&word) && !is_field(&value.text) => "a field",
                    "update.chain" if knows_chains && !chains.contains(&*value.text) => "an update chain",
                    _ => continue,
                };
                found.push(Contradiction {
                    file: value.file.to_string(),
                    at: value.at,
                    name: word,
                    problem: format!("not {lacking}, but named in {name} of {handler}"),
                });
            }
        }
        found
    }

    /// Returns the elements with this name that are not disabled.
    pub fn enabled(&self, name: &'static str) -> impl Iterator<Item = &Element> {
        self.xml
            .elements()
            .filter(move |element| element.name == name && element.attribute("enable") != Some("false"))
    }
}

/// Returns the name of each parameter in a list with the element of each of its values.
fn parameters(list: &Element) -> impl Iterator<Item = (&str, &Element)> {
    list.children.iter().flat_map(|parameter| {
        let name = parameter.attribute("name").unwrap_or_default();
        parameter.descendants().map(move |value| (name, value))
    })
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
