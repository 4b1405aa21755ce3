//! The files of a configset as a plan leaves them: what they include, and which schema Solr reads.

use std::collections::BTreeSet;

use percent_encoding::percent_decode_str;
use treekeeper_sources::document::{Document, Format, XmlContents, XmlElement, xml_contents};

use super::configsets::{Configset, SCHEMA_FILES};
use super::layout::CONFIG_FILE;
use crate::model::{LiveNode, LiveTree, printable};

const XINCLUDE: &str = "http://www.w3.org/2001/XInclude";
const CLASSIC_SCHEMA: &str = "schema.xml";

/// A configset with the changes of a plan. Files are named relative to the configset.
pub(super) struct Files<'a> {
    pub configset: &'a Configset,
    pub live: &'a LiveTree,
}

impl Files<'_> {
    /// Returns a file as it is before the plan.
    pub fn before(&self, file: &str) -> Option<&LiveNode> {
        let top = self.live.find(&self.configset.path)?;
        let id = file
            .split('/')
            .try_fold(top, |id, name| self.live.child(id, name))?;
        Some(self.live.content(id))
    }

    fn after(&self, file: &str) -> Option<&[u8]> {
        match self.configset.changes.get(file) {
            Some(change) => change.data(),
            None => Some(&self.before(file)?.data),
        }
    }

    /// Parses a file as it is after the plan.
    pub fn xml(&self, file: &str) -> Option<XmlContents> {
        xml_contents(&Document::new(self.after(file)?, Format::Xml).text)
    }

    /// Returns the files that a file includes at any depth; `None` if they cannot all be known.
    pub fn included_by(&self, top: &str) -> Option<BTreeSet<String>> {
        let mut found = BTreeSet::new();
        let mut pending = vec![top.to_owned()];
        while let Some(file) = pending.pop() {
            for included in self.direct_includes(&file)? {
                if found.insert(included.clone()) {
                    pending.push(included);
                }
            }
        }
        Some(found)
    }

    fn direct_includes(&self, file: &str) -> Option<Vec<String>> {
        if self.before(file).is_some_and(LiveNode::is_unread) {
            return None;
        }
        let text = Document::new(self.after(file).unwrap_or_default(), Format::Xml).text;
        if !["XInclude", ":include", "<!DOCTYPE", "<!ENTITY"]
            .iter()
            .any(|mark| text.contains(mark))
        {
            return Some(Vec::new());
        }

        let XmlContents {
            elements,
            external_entities,
        } = xml_contents(&text)?;
        // `xml:base` moves the references below it.
        if elements
            .iter()
            .any(|element| element.attributes.contains_key("base"))
        {
            return None;
        }
        let includes = elements
            .iter()
            .filter(|element| element.namespace.as_deref() == Some(XINCLUDE));
        let references = includes.filter_map(|element| element.attributes.get("href"));
        Some(
            references
                .chain(&external_entities)
                .map(|reference| resolve(file, reference))
                .collect(),
        )
    }

    /// Returns a warning for each written schema that Solr does not read, or whose included files alone are written.
    pub fn unread_schema_warnings(&self) -> Vec<String> {
        let Some(read) = self.schema_in_use() else {
            return Vec::new();
        };
        let shared = self.included_by(&read).unwrap_or_default();
        let is_written = |file: &str| {
            !shared.contains(file)
                && self
                    .configset
                    .changes
                    .get(file)
                    .is_some_and(|change| change.data().is_some())
        };

        let mut warnings = Vec::new();
        for schema in SCHEMA_FILES.into_iter().filter(|schema| *schema != read) {
            if !is_written(schema)
                && !self
                    .included_by(schema)
                    .into_iter()
                    .flatten()
                    .any(|file| is_written(&file))
            {
                continue;
            }
            let cure = if schema == CLASSIC_SCHEMA {
                format!("add <schemaFactory class=\"ClassicIndexSchemaFactory\"/> to {CONFIG_FILE}")
            } else if read == CLASSIC_SCHEMA {
                format!("remove ClassicIndexSchemaFactory from {CONFIG_FILE}")
            } else {
                "keep only one managed schema".to_owned()
            };
            let warning = format!(
                "the change of {}/{schema} has no effect, because Solr reads {read} instead: edit {read}, or {cure}",
                self.configset.path
            );
            warnings.push(printable(&warning).into_owned());
        }
        warnings
    }

    /// Returns the schema that Solr reads; `None` if that is unknown, or if Solr has yet to convert `schema.xml`.
    fn schema_in_use(&self) -> Option<String> {
        let mut elements = self.xml(CONFIG_FILE)?.elements;
        for file in self.included_by(CONFIG_FILE)? {
            elements.extend(self.xml(&file).unwrap_or_default().elements);
        }

        let factory = elements.iter().find(|element| element.name == "schemaFactory");
        match factory.and_then(|factory| factory.attributes.get("class")) {
            Some(class) if class.ends_with("ClassicIndexSchemaFactory") => {
                return Some(CLASSIC_SCHEMA.to_owned());
            }
            // A plugin or a system property decides.
            Some(class) if !class.ends_with("ManagedIndexSchemaFactory") => return None,
            Some(_) | None => {}
        }

        let is_name = |element: &&XmlElement| {
            element
                .attributes
                .get("name")
                .is_some_and(|name| name == "managedSchemaResourceName")
        };
        let named = elements
            .iter()
            .find(is_name)
            .map_or("managed-schema.xml", |element| &element.text);
        // In ZooKeeper, Solr prefers the name that it used before version 9.
        let mut candidates = ["managed-schema", named].into_iter();
        candidates
            .find(|file| self.after(file).is_some())
            .map(str::to_owned)
    }
}

/// Resolves a URI reference in a file.
fn resolve(file: &str, reference: &str) -> String {
    let reference = percent_decode_str(reference.trim().trim_start_matches("solrres:")).decode_utf8_lossy();
    let mut names: Vec<&str> = file.split('/').collect();
    names.pop();
    if reference.starts_with('/') {
        names.clear();
    }
    for name in reference.split('/') {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()),
            name => names.push(name),
        }
    }
    names.join("/")
}
