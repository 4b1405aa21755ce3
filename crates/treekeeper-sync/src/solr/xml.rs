//! The files of one version of a configset, and its XML documents with their includes resolved.
//!
//! Only the configset's own files are ever read.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use percent_encoding::percent_decode_str;
use treekeeper_sources::document::{Document, Format, XmlElement, xml_contents};

use crate::model::{DesiredTree, LiveTree, SharedBytes, ZnodePath};

pub(super) const XINCLUDE: &str = "http://www.w3.org/2001/XInclude";
/// The deepest nesting of elements and includes.
const DEPTH_MAX: usize = 64;
/// The most text in a document with its includes, which can repeat a file exponentially often.
const EXPANDED_BYTES_MAX: usize = 16 << 20;
const INCLUDES_MAX: usize = 1_000;

/// The data of a configset's files, by their names within it.
#[derive(Clone, Debug, Default)]
pub struct FileSet(pub BTreeMap<String, SharedBytes>);

/// A document in which each include is replaced by the included element.
#[derive(Debug, Default)]
pub(super) struct Xml {
    /// `None` if the file is missing or is not XML.
    pub root: Option<Element>,
    /// The files that the document consists of.
    pub files: BTreeSet<String>,
    pub gaps: Gaps,
}

/// The reasons why parts of a document are unknown, each with the data of that part if there is any.
pub(super) type Gaps = BTreeMap<String, Option<SharedBytes>>;

/// An element with its descendants.
#[derive(Debug)]
pub(super) struct Element {
    pub name: String,
    pub attributes: BTreeMap<String, String>,
    pub text: String,
    pub children: Vec<Element>,
    pub file: Rc<str>,
    /// The offset in `file`.
    pub at: usize,
}

struct Loader<'a> {
    files: &'a FileSet,
    xml: Xml,
    /// The files that are being included, the outermost first.
    open: Vec<Rc<str>>,
    bytes: usize,
    includes: usize,
}

impl FileSet {
    /// Returns the readable files of a live configset.
    pub fn of_live(live: &LiveTree, configset: &ZnodePath) -> FileSet {
        let ids = live
            .find(configset)
            .into_iter()
            .flat_map(|top| live.walk_from(top));
        let readable = ids.filter(|id| !live.content(*id).is_unread());
        FileSet::below(
            configset,
            readable.map(|id| (live.path(id), live.content(id).data.clone())),
        )
    }

    /// Returns the files of a configset in a commit.
    pub fn of_desired(DesiredTree { tree, .. }: &DesiredTree, configset: &ZnodePath) -> FileSet {
        let ids = tree
            .find(configset)
            .into_iter()
            .flat_map(|top| tree.walk_from(top));
        FileSet::below(
            configset,
            ids.map(|id| (tree.path(id), tree.content(id).data.clone())),
        )
    }

    fn below(configset: &ZnodePath, znodes: impl Iterator<Item = (ZnodePath, SharedBytes)>) -> FileSet {
        let prefix = format!("{}/", configset.as_str());
        FileSet(
            znodes
                .filter_map(|(path, data)| Some((path.as_str().strip_prefix(&prefix)?.to_owned(), data)))
                .collect(),
        )
    }

    /// Parses a file and the files that it includes.
    pub(super) fn xml(&self, file: &str) -> Xml {
        let mut loader = Loader {
            files: self,
            xml: Xml::default(),
            open: Vec::new(),
            bytes: 0,
            includes: 0,
        };
        let root = loader.load(file, 0).pop();
        Xml { root, ..loader.xml }
    }
}

impl Xml {
    /// Returns all elements in document order.
    pub fn elements(&self) -> impl Iterator<Item = &Element> {
        self.root.iter().flat_map(Element::descendants)
    }
}

impl Element {
    /// Returns the value of an attribute.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.get(name).map(String::as_str)
    }

    /// Returns this element and all below it, in document order.
    pub fn descendants(&self) -> impl Iterator<Item = &Element> {
        let mut pending = vec![self];
        std::iter::from_fn(move || {
            let element = pending.pop()?;
            pending.extend(element.children.iter().rev());
            Some(element)
        })
    }
}

impl Loader<'_> {
    fn load(&mut self, file: &str, depth: usize) -> Vec<Element> {
        if self.open.iter().any(|open| **open == *file) {
            return self.gap(format!("{file} is in a cycle of includes"), None);
        }
        self.try_load(file, depth)
            .unwrap_or_else(|why| self.gap(format!("{file} {why}"), self.files.0.get(file).cloned()))
    }

    /// Parses a file and expands its includes; an error is a phrase that follows the file's name.
    fn try_load(&mut self, file: &str, depth: usize) -> Result<Vec<Element>, String> {
        let data = self.files.0.get(file).ok_or("is missing or unreadable")?;
        self.xml.files.insert(file.to_owned());
        self.bytes += data.len();
        self.includes += 1;
        if self.bytes > EXPANDED_BYTES_MAX || self.includes > INCLUDES_MAX {
            return Err(format!(
                "is beyond the limit of {INCLUDES_MAX} includes or {} MiB",
                EXPANDED_BYTES_MAX >> 20
            ));
        }

        let document = Document::new(data, Format::Xml);
        let Some(contents) = xml_contents(&document.text) else {
            // Only an error about entity expansion is passed on; the parser's other messages can quote a
            // secret.
            let expansion = document
                .check()
                .err()
                .filter(|error| error.message.starts_with("its entities"));
            return Err(expansion.map_or("is not well-formed XML".to_owned(), |error| {
                format!("is not read, because {}", error.message)
            }));
        };
        // External entities are not expanded. Each is recorded as a gap, an unknown part of the document,
        // with data by which a comparison notices that it has changed.
        for reference in &contents.external_entities {
            match resolve(file, reference) {
                Some(target) => self.gap(
                    format!("{file} reads {target} as an entity instead of with XInclude"),
                    self.files.0.get(&target).cloned(),
                ),
                None => self.gap(
                    format!("{file} has an entity outside the configset"),
                    Some(reference.as_bytes().to_vec().into()),
                ),
            };
        }

        let file = Rc::from(file);
        // `open` is the stack of the files that are being included, by which a cycle is detected.
        self.open.push(Rc::clone(&file));
        let root = self.next_element(&mut contents.elements.into_iter(), &file, depth);
        self.open.pop();
        root.ok_or_else(|| format!("is nested more than {DEPTH_MAX} levels deep"))
    }

    /// Returns the next element, or the elements that it includes; `None` if they are nested too deeply.
    fn next_element(
        &mut self,
        flat: &mut impl Iterator<Item = XmlElement>,
        file: &Rc<str>,
        depth: usize,
    ) -> Option<Vec<Element>> {
        if depth > DEPTH_MAX {
            return None;
        }
        // `flat` lists the elements in document order, each with the number of its direct children.
        let XmlElement {
            namespace,
            name,
            attributes,
            text,
            at,
            children,
        } = flat.next()?;
        // Entities can make an element much larger than its file.
        self.bytes += 1 + text.len() + attributes.values().map(String::len).sum::<usize>();
        let mut element = Element {
            name,
            attributes,
            text,
            at,
            file: Rc::clone(file),
            children: Vec::new(),
        };
        for _ in 0..children {
            element.children.extend(self.next_element(flat, file, depth + 1)?);
        }

        let is_include = namespace.as_deref() == Some(XINCLUDE) && element.name == "include";
        Some(if is_include {
            self.include(element, depth)
        } else {
            vec![element]
        })
    }

    fn include(&mut self, include: Element, depth: usize) -> Vec<Element> {
        let file = &include.file;
        let reference = include.attribute("href").unwrap_or_default();
        let Some(target) = resolve(file, reference) else {
            return self.gap(
                format!("{file} includes a file outside the configset"),
                Some(reference.as_bytes().to_vec().into()),
            );
        };
        if include.attribute("xpointer").is_some() || include.attribute("parse") == Some("text") {
            return self.gap(
                format!("{file} includes {target} as text or with an xpointer"),
                self.files.0.get(&target).cloned(),
            );
        }
        match include
            .children
            .into_iter()
            .find(|child| child.name == "fallback")
        {
            Some(fallback) if !self.files.0.contains_key(&target) => fallback.children,
            _ => self.load(&target, depth + 1),
        }
    }

    /// Records that a part is unknown, and returns no elements.
    fn gap(&mut self, why: String, data: Option<SharedBytes>) -> Vec<Element> {
        self.xml.gaps.insert(why, data);
        Vec::new()
    }
}

/// Resolves a URI reference in a file; `None` if it leaves the configset.
pub(super) fn resolve(file: &str, reference: &str) -> Option<String> {
    let reference = percent_decode_str(reference.trim().trim_start_matches("solrres:")).decode_utf8_lossy();
    if reference.split('/').next()?.contains(':') {
        return None;
    }

    let mut names: Vec<&str> = file.split('/').collect();
    names.pop();
    if reference.starts_with('/') {
        names.clear();
    }
    for name in reference.split('/') {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()?),
            name => names.push(name),
        }
    }
    Some(names.join("/"))
}
