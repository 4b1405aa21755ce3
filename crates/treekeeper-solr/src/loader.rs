//! Reads an XML document as Solr does: with its entity files, its includes and the values of its properties.
//!
//! Only the configset's own files are ever read.

use std::collections::BTreeMap;
use std::mem::take;
use std::rc::Rc;

use treekeeper_formats::entities::{self, resolve};
use treekeeper_formats::{Document, Format, XmlElement, has_unknown_encoding, xml_elements};
use treekeeper_model::SharedBytes;

use super::overlay::Properties;
use super::xml::{Element, FileSet, Xml};

const XINCLUDE: &str = "http://www.w3.org/2001/XInclude";
/// The deepest nesting of elements and includes.
const DEPTH_MAX: usize = 64;
/// The most includes of one document.
const INCLUDES_MAX: usize = 1_000;
/// The most text and elements in all documents of a configset. Includes can repeat a file exponentially often.
const EXPANDED_BYTES_MAX: usize = 32 << 20;
const ELEMENTS_MAX: usize = 150_000;
/// What an attribute costs in memory besides its text.
const ATTRIBUTE_BYTES: usize = 32;

/// The reader of the documents of one configset, which share its limits.
pub(super) struct Loader<'a> {
    files: &'a FileSet,
    properties: &'a Properties,
    xml: Xml,
    /// The files that are being included, the outermost first.
    open: Vec<String>,
    bytes: usize,
    elements: usize,
    includes: usize,
}

/// The text of a file, with its entity files in place of the references to them.
#[derive(Default)]
struct Expanded {
    text: String,
    /// For each offset at which a piece of the text begins, its file and its offset there.
    origins: BTreeMap<usize, (Rc<str>, usize)>,
}

/// The entities of a document that lead to other files.
struct Entities<'a> {
    /// The file that declares them.
    file: &'a str,
    /// The URI of each external entity.
    external: BTreeMap<&'a str, &'a str>,
    /// The offset and the value of each internal entity that refers to an external one.
    wrappers: BTreeMap<&'a str, (usize, &'a str)>,
}

impl<'a> Loader<'a> {
    /// Returns a reader of these files.
    pub fn new(files: &'a FileSet, properties: &'a Properties) -> Loader<'a> {
        Loader {
            files,
            properties,
            xml: Xml::default(),
            open: Vec::new(),
            bytes: 0,
            elements: 0,
            includes: 0,
        }
    }

    /// Parses a file and the files that it includes.
    pub fn document(&mut self, file: &str) -> Xml {
        self.includes = 0;
        let root = self.load(file, 0).pop();
        Xml {
            root,
            ..take(&mut self.xml)
        }
    }

    fn load(&mut self, file: &str, depth: usize) -> Vec<Element> {
        self.with_text(file, |loader, text| loader.parse(file, text, depth))
            .unwrap_or_default()
    }

    /// Passes a file's text to `read`. An error is a phrase that follows the file's name, and becomes a gap.
    fn with_text<T>(
        &mut self,
        file: &str,
        read: impl FnOnce(&mut Self, &str) -> Result<T, String>,
    ) -> Option<T> {
        self.xml.files.insert(file.to_owned());
        if self.open.iter().any(|open| open == file) {
            self.gap(format!("{file} is part of an include cycle"), None);
            return None;
        }
        let Some(data) = self.files.0.get(file) else {
            self.gap(format!("{file} is missing or unreadable"), None);
            if !self.open.is_empty() {
                self.xml.missing.push(file.to_owned());
            }
            return None;
        };

        self.includes += 1;
        self.open.push(file.to_owned());
        let result = self.check_limits(self.open.len()).and_then(|()| {
            self.bytes += data.len();
            if has_unknown_encoding(data) {
                self.xml.may_include_more = true;
                return Err("uses an unknown encoding".to_owned());
            }
            read(self, &Document::new(data, Format::Xml).text)
        });
        self.open.pop();
        result
            .map_err(|why| self.gap(format!("{file} {why}"), Some(data.clone())))
            .ok()
    }

    fn check_limits(&mut self, depth: usize) -> Result<(), String> {
        let why = if depth > DEPTH_MAX {
            format!("is nested more than {DEPTH_MAX} levels deep")
        } else if self.includes > INCLUDES_MAX
            || self.elements > ELEMENTS_MAX
            || self.bytes > EXPANDED_BYTES_MAX
        {
            let size = EXPANDED_BYTES_MAX >> 20;
            format!("exceeds the limit of {INCLUDES_MAX} includes, {ELEMENTS_MAX} elements or {size} MiB")
        } else {
            return Ok(());
        };
        self.xml.may_include_more = true;
        Err(why)
    }

    fn parse(&mut self, file: &str, text: &str, depth: usize) -> Result<Vec<Element>, String> {
        let external = entities::declared(text);
        let declared = Entities {
            file,
            wrappers: entities::wrappers(text, &external),
            external,
        };
        let mut expanded = Expanded::default();
        self.expand(file, 0, text, &declared, &mut expanded);

        let has_includes = ["XInclude", ":include", "<!DOCTYPE"]
            .iter()
            .any(|mark| expanded.text.contains(mark));
        let Some(flat) = xml_elements(&expanded.text, ELEMENTS_MAX + 1 - self.elements) else {
            self.xml.may_include_more |= has_includes;
            // The parser's other messages can quote a secret.
            return Err(
                match Document::new(expanded.text.as_bytes(), Format::Xml).check() {
                    Err(error) if error.is_of_limits => format!("is not read, because {}", error.message),
                    checked => {
                        self.xml
                            .malformed
                            .extend(checked.err().map(|error| expanded.origin(error.at).0.to_string()));
                        "is not well-formed XML".to_owned()
                    }
                },
            );
        };
        // `xml:base` changes how the references below it are resolved, which is not supported here.
        self.xml.may_include_more |= has_includes && flat.iter().any(|it| it.attributes.contains_key("base"));
        self.elements += flat.len();
        self.check_limits(depth)?;
        self.siblings(&mut flat.into_iter(), usize::MAX, &expanded, depth)
    }

    /// Appends a text that is at the offset `start` of a file, with the entities that lead to other files.
    fn expand(
        &mut self,
        file: &str,
        start: usize,
        text: &str,
        declared: &Entities<'_>,
        expanded: &mut Expanded,
    ) {
        let mut from = entities::content_start(text);
        if declared.external.is_empty() {
            return expanded.push(file, start + from, &text[from..]);
        }

        for (range, name) in entities::references(text) {
            if !declared.external.contains_key(name) && !declared.wrappers.contains_key(name) {
                continue;
            }
            expanded.push(
                file,
                start + from,
                text.get(from..range.start).unwrap_or_default(),
            );
            from = range.end;
            self.expand_entity(name, declared, expanded);
        }
        expanded.push(file, start + from, &text[from..]);
    }

    fn expand_entity(&mut self, name: &str, declared: &Entities<'_>, expanded: &mut Expanded) {
        let file = declared.file;
        if let Some((start, value)) = declared.wrappers.get(name) {
            // It counts as an include, so that the limits also end a cycle or an exponential expansion.
            self.includes += 1;
            self.bytes += value.len();
            self.open.push(format!("&{name};"));
            match self.check_limits(self.open.len()) {
                Ok(()) => self.expand(file, *start, value, declared, expanded),
                Err(why) => self.gap(format!("{file} {why}"), self.files.0.get(file).cloned()),
            }
            self.open.pop();
            return;
        }

        let uri = declared.external[name];
        let Some(target) = resolve(file, uri) else {
            return self.gap(
                format!("{file} uses the entity {name}, which points outside the configset"),
                Some(uri.as_bytes().into()),
            );
        };
        self.with_text(&target, |loader, text| {
            loader.expand(&target, 0, text, declared, expanded);
            Ok(())
        });
    }

    /// Takes up to `count` elements with their descendants from a list in document order, and resolves includes.
    fn siblings(
        &mut self,
        flat: &mut impl Iterator<Item = XmlElement>,
        count: usize,
        source: &Expanded,
        depth: usize,
    ) -> Result<Vec<Element>, String> {
        let mut siblings = Vec::new();
        for _ in 0..count {
            let Some(next) = flat.next() else { break };
            // The elements around an include that is beyond a limit are still worth comparing.
            if depth > DEPTH_MAX || self.bytes > EXPANDED_BYTES_MAX {
                self.check_limits(depth)?;
            }
            let (file, at) = source.origin(next.at);
            let missing_before = self.xml.missing.len();
            let mut element = Element {
                name: next.name,
                attributes: next.attributes,
                text: next.text.trim().to_owned(),
                untrimmed: Some(next.text).filter(|text| text.trim() != text),
                variables: BTreeMap::new(),
                children: self.siblings(flat, next.children, source, depth + 1)?,
                file,
                at,
            };
            if next.namespace.as_deref() == Some(XINCLUDE) && element.name == "include" {
                // Solr reads the includes within a fallback only if it needs that.
                self.xml.missing.truncate(missing_before);
                siblings.extend(self.include(element, depth));
                continue;
            }
            self.properties.substitute(&mut element);
            // Entities and properties can make an element much larger than its file.
            self.bytes += element
                .values()
                .map(|value| value.len() + ATTRIBUTE_BYTES)
                .sum::<usize>();
            siblings.push(element);
        }
        Ok(siblings)
    }

    fn include(&mut self, include: Element, depth: usize) -> Vec<Element> {
        let file = &include.file;
        let reference = include.attribute("href").unwrap_or_default();
        let Some(target) = resolve(file, reference) else {
            self.gap(
                format!("{file} includes a file outside the configset"),
                Some(reference.as_bytes().into()),
            );
            return Vec::new();
        };
        self.xml.files.insert(target.clone());

        // The element stays, so that a change of its attributes is noticed.
        if include.attribute("xpointer").is_some() || include.attribute("parse") == Some("text") {
            self.xml.may_include_more |= include.attribute("xpointer").is_some();
            self.gap(
                format!("{file} includes {target} as text or with an xpointer"),
                self.files.0.get(&target).cloned(),
            );
            return vec![include];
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

    /// Records that a part is unknown, with data by which a comparison notices that it has changed.
    fn gap(&mut self, why: String, data: Option<SharedBytes>) {
        self.xml.gaps.insert(why, data);
    }
}

impl Expanded {
    fn push(&mut self, file: &str, at: usize, piece: &str) {
        self.origins.insert(self.text.len(), (file.into(), at));
        self.text += piece;
    }

    fn origin(&self, at: usize) -> (Rc<str>, usize) {
        let piece = self.origins.range(..=at).next_back();
        piece
            .map(|(start, (file, from))| (Rc::clone(file), from + at - start))
            .unwrap_or_default()
    }
}
