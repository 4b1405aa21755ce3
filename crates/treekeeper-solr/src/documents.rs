//! One version of a configset as Solr reads it. The check of a plan, `validate` and the rewrites all start here.

use std::collections::BTreeMap;

use treekeeper_formats::{Document, Format};

use super::cloud::OwnFiles;
use super::configsets::SCHEMA_FILES;
use super::layout::CONFIG_FILE;
use super::loader::Loader;
use super::overlay::{self, Properties};
use super::xml::{Element, FileSet, Xml};

/// The files of a configset, with every configuration and schema among them parsed.
pub(super) struct Documents {
    pub files: FileSet,
    /// The elements that the JSON files add to each configuration.
    pub overlay: Vec<Element>,
    /// Each document by its file, with the name that its root element should have.
    parsed: BTreeMap<String, (&'static str, Xml)>,
    missing: Xml,
}

impl Documents {
    /// Parses the files that have a standard name, that a collection names, or that have a fitting root element.
    pub fn of<'a>(files: FileSet, own: impl IntoIterator<Item = &'a OwnFiles>) -> Documents {
        // The files that are most likely in use come first, since all share the loader's limits.
        let mut wanted = vec![(CONFIG_FILE, "config")];
        for OwnFiles { config, schema } in own {
            wanted.extend(config.as_deref().map(|file| (file, "config")));
            wanted.extend(schema.as_deref().map(|file| (file, "schema")));
        }
        wanted.extend(SCHEMA_FILES.map(|file| (file, "schema")));
        let others = files.0.iter().filter(|(file, _)| !file.ends_with(".bak"));
        wanted.extend(others.filter_map(|(file, data)| Some((file.as_str(), root_name(data)?))));

        let properties = Properties::of(&files);
        let mut loader = Loader::new(&files, &properties);
        let mut parsed = BTreeMap::new();
        for (file, root) in wanted {
            parsed
                .entry(file.to_owned())
                .or_insert_with(|| (root, loader.document(file)));
        }
        let missing = Xml {
            gaps: [(
                "the file is missing or has an unexpected root element".to_owned(),
                None,
            )]
            .into(),
            ..Xml::default()
        };
        Documents {
            overlay: overlay::elements(&files),
            files,
            parsed,
            missing,
        }
    }

    /// Returns whether a file exists.
    pub fn has(&self, file: &str) -> bool {
        self.files.0.contains_key(file)
    }

    /// Returns a configuration or a schema.
    pub fn xml(&self, file: &str) -> &Xml {
        self.parsed.get(file).map_or(&self.missing, |(_, xml)| xml)
    }

    /// Returns the names under which Solr may read a configuration or a schema.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.parsed.keys().map(String::as_str)
    }

    /// Returns the files that are schemas.
    pub fn schemas(&self) -> impl Iterator<Item = &str> {
        self.names()
            .filter(|file| self.has(file) && self.parsed[*file].0 == "schema")
    }
}

/// Returns whether a file is a schema of Solr. XML Schema and Schematron have the same root element, but no fields.
pub(super) fn is_schema(data: &[u8]) -> bool {
    if root_name(data) != Some("schema") {
        return false;
    }
    let text = Document::new(data, Format::Xml).text;
    ["<field", "<dynamicField", "<uniqueKey", "XInclude"]
        .iter()
        .any(|mark| text.contains(mark))
}

/// Returns the name of the first element of a file, if it is `config` or `schema`.
fn root_name(data: &[u8]) -> Option<&'static str> {
    let text = Document::new(data, Format::Xml).text;
    let mut rest = text.trim_start().strip_prefix('<')?;
    while rest.starts_with(['?', '!']) {
        if rest.starts_with("!--") {
            rest = rest.split_once("-->")?.1;
        }
        rest = rest.split_once('<')?.1;
    }
    let name = rest.split(['>', '/', ' ', '\t', '\r', '\n']).next()?;
    ["config", "schema"].into_iter().find(|root| *root == name)
}
