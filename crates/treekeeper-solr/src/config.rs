//! The effective `solrconfig.xml`: its plugins, their parameters, and the schema that it selects.

use std::collections::BTreeSet;

use super::cloud::OwnFiles;
use super::configsets::SCHEMA_FILES;
use super::documents::Documents;
use super::layout::CONFIG_FILE;
use super::overlay::{JSON_FILES, PARAMETER_SET};
use super::xml::{Element, Xml};

pub(super) const CLASSIC_SCHEMA: &str = "schema.xml";

/// A `solrconfig.xml` with its includes, its overlay and its parameter sets.
pub(super) struct SolrConfig<'a> {
    pub documents: &'a Documents,
    pub xml: &'a Xml,
    /// The top-level elements that are in effect.
    pub parts: Vec<&'a Element>,
    /// The schema that Solr reads unless it is managed.
    classic_schema: String,
}

/// One value of a request parameter.
pub(super) struct Parameter<'a> {
    /// The handler, the `initParams` or the parameter set.
    pub owner: &'a Element,
    pub name: &'a str,
    pub value: &'a Element,
    /// Whether a request cannot override it.
    pub is_invariant: bool,
}

impl<'a> SolrConfig<'a> {
    /// Returns the configuration of a collection that names these files.
    pub fn of(documents: &'a Documents, own: &OwnFiles) -> SolrConfig<'a> {
        let xml = documents.xml(own.config.as_deref().unwrap_or(CONFIG_FILE));
        let replaced: BTreeSet<_> = documents.overlay.iter().map(|it| (&it.name, it.key())).collect();
        let written = xml.root.iter().flat_map(|root| &root.children);
        let kept = written.filter(|it| it.key().is_empty() || !replaced.contains(&(&it.name, it.key())));
        SolrConfig {
            documents,
            xml,
            parts: kept
                .chain(&documents.overlay)
                .filter(|part| part.is_enabled())
                .collect(),
            classic_schema: own.schema.as_deref().unwrap_or(CLASSIC_SCHEMA).to_owned(),
        }
    }

    /// Returns the files that the configuration consists of.
    pub fn files(&self) -> impl Iterator<Item = &str> {
        self.xml.files.iter().map(String::as_str).chain(JSON_FILES)
    }

    /// Returns the schema that Solr reads; `None` if that is uncertain, or if Solr has yet to convert it.
    pub(crate) fn schema_in_use(&self) -> Option<&str> {
        if !self.has_known_schema_factory() {
            return None;
        }
        self.selected_schema()
    }

    /// Returns whether no `${property}`, custom class or unknown part can select another schema.
    pub(crate) fn has_known_schema_factory(&self) -> bool {
        let Some(factory) = self.enabled("schemaFactory").next() else {
            return self.xml.gaps.is_empty();
        };
        let mut settings = factory.descendants();
        matches!(
            factory.class(),
            "ClassicIndexSchemaFactory" | "ManagedIndexSchemaFactory"
        ) && settings.all(|it| it.variables.is_empty() || it.key() == "mutable")
    }

    /// Returns the schema that Solr reads, or else the one that it most likely reads or converts.
    pub fn schema_file(&self) -> &str {
        match self.selected_schema() {
            Some(file) => file,
            None if self.classic_schema != CLASSIC_SCHEMA => &self.classic_schema,
            None => SCHEMA_FILES
                .into_iter()
                .find(|file| self.documents.has(file))
                .unwrap_or(SCHEMA_FILES[0]),
        }
    }

    /// Returns whether Solr converts `schema.xml` to a managed schema when it first loads the configset.
    pub(crate) fn converts_schema(&self) -> bool {
        let is_managed = match self.enabled("schemaFactory").next() {
            Some(factory) => factory.class() == "ManagedIndexSchemaFactory",
            None => self.xml.root.is_some() && self.xml.gaps.is_empty(),
        };
        is_managed && self.selected_schema().is_none() && self.documents.has(CLASSIC_SCHEMA)
    }

    /// Returns the other schemas, which a core can name without ZooKeeper showing it.
    pub(crate) fn other_schemas(&self) -> impl Iterator<Item = &str> {
        let main = self.schema_file();
        let is_certain = self.schema_in_use().is_some();
        let is_named = self.classic_schema != CLASSIC_SCHEMA;
        self.documents.schemas().filter(move |file| {
            if is_named {
                return *file != main && *file == self.classic_schema;
            }
            *file != main && !(is_certain && SCHEMA_FILES.contains(file))
        })
    }

    /// Returns the schema that the factory selects if its properties have their defaults.
    fn selected_schema(&self) -> Option<&str> {
        let factory = self.enabled("schemaFactory").next();
        match factory.map(Element::class) {
            Some("ClassicIndexSchemaFactory") => return Some(&self.classic_schema),
            Some("ManagedIndexSchemaFactory") => {}
            None if self.xml.gaps.is_empty() => {}
            Some(_) | None => return None,
        }

        let named = factory.and_then(|factory| factory.setting("managedSchemaResourceName"));
        let named = named.map_or("managed-schema.xml", |element| &element.text);
        // In ZooKeeper, Solr prefers the name that it used before version 9.
        ["managed-schema", named]
            .into_iter()
            .find(|file| self.documents.has(file))
    }

    /// Returns all elements.
    pub(crate) fn elements(&self) -> impl Iterator<Item = &'a Element> {
        self.parts.iter().flat_map(|part| part.descendants())
    }

    /// Returns the elements with this name that are not disabled.
    pub(crate) fn enabled(&self, name: &'static str) -> impl Iterator<Item = &'a Element> {
        self.elements()
            .filter(move |element| element.name == name && element.is_enabled())
    }

    /// Returns the parameters that the configuration adds to requests.
    pub fn parameters(&self) -> Vec<Parameter<'a>> {
        let mut all = Vec::new();
        for owner in ["requestHandler", "initParams", PARAMETER_SET]
            .into_iter()
            .flat_map(|name| self.enabled(name))
        {
            for (list, parameters) in owner.children.iter().filter_map(|child| list_in(owner, child)) {
                for parameter in parameters {
                    all.extend(parameter.descendants().map(|value| Parameter {
                        owner,
                        name: parameter.key(),
                        value,
                        is_invariant: list == "invariants",
                    }));
                }
            }
        }
        all
    }
}

/// Returns the name of the list, and the parameters, that a child of their owner holds.
pub(super) fn list_in<'a>(owner: &Element, child: &'a Element) -> Option<(&'a str, &'a [Element])> {
    // A parameter set has its defaults at the top, and spells the other lists `_appends_` and `_invariants_`.
    match child.key().trim_matches('_') {
        list @ ("defaults" | "appends" | "invariants") => Some((list, &child.children)),
        _ => (owner.name == PARAMETER_SET).then(|| ("defaults", std::slice::from_ref(child))),
    }
}
