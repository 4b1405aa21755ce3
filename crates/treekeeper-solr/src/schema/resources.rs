//! Digests of files and elements that do not depend on comments or formatting.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use sha2::{Digest, Sha256};
use treekeeper_formats::entities::resolve;

use crate::loader::Loader;
use crate::overlay::{self, Properties};
use crate::xml::{Element, FileSet};

/// The values of each enum in a file.
type Enums = BTreeMap<String, Arc<[String]>>;

/// The resource files of a configset, each of which is read once.
pub(super) struct Resources<'a> {
    files: &'a FileSet,
    loader: Loader<'a>,
    digests: BTreeMap<(String, Syntax), u64>,
    enums: BTreeMap<String, Enums>,
    /// The files that were asked for.
    pub used: BTreeSet<String>,
}

/// How Solr reads a file that is neither XML nor JSON.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Syntax {
    Lines,
    /// One word on each line, in any order.
    Words,
    /// Words in any order, with comments after `|`.
    Snowball,
}

impl<'a> Resources<'a> {
    /// Returns the resources in these files.
    pub fn new(files: &'a FileSet) -> Resources<'a> {
        Resources {
            files,
            loader: Loader::new(files, Properties::NONE),
            digests: BTreeMap::new(),
            enums: BTreeMap::new(),
            used: BTreeSet::new(),
        }
    }

    /// Returns the digest of the file that a value names; `None` if there is no such file.
    pub fn named(&mut self, reference: &str, syntax: Syntax) -> Option<u64> {
        self.file(&resolve("", reference)?, syntax)
    }

    /// Returns the digest of a file; `None` if there is no such file.
    pub fn file(&mut self, file: &str, syntax: Syntax) -> Option<u64> {
        let data = self.files.0.get(file)?;
        self.used.insert(file.to_owned());
        let digest = self.digests.entry((file.to_owned(), syntax)).or_insert_with(|| {
            let parsed = match file.rsplit('.').next() {
                Some("json") => overlay::json(self.files, file).map(digest),
                Some("xml") => self.loader.document(file).root.as_ref().map(whole),
                _ => None,
            };
            parsed.unwrap_or_else(|| digest(entries(data, syntax)))
        });
        Some(*digest)
    }

    /// Returns the digests of the files that an element and its descendants name.
    pub fn named_in(&mut self, element: &Element) -> Vec<u64> {
        let values = element
            .descendants()
            .flat_map(Element::values)
            .flat_map(|value| value.split(','));
        values
            .filter_map(|value| self.named(value, Syntax::Lines))
            .collect()
    }

    /// Returns the values of an enum type; `None` if they cannot be read.
    pub(crate) fn enum_values(&mut self, field_type: &Element) -> Option<Arc<[String]>> {
        let file = resolve("", field_type.attribute("enumsConfig")?)?;
        let enums = self.enums.entry(file.clone()).or_insert_with(|| {
            let xml = self.loader.document(&file);
            let values = |list: &Element| list.children.iter().map(|value| value.text.clone()).collect();
            let lists = xml.elements().filter(|element| element.name == "enum");
            lists.map(|list| (list.key().to_owned(), values(list))).collect()
        });
        let values = Arc::clone(enums.get(field_type.attribute("enumName")?)?);
        self.used.insert(file);
        Some(values)
    }
}

/// Returns the digest of an element with all its descendants.
pub(super) fn whole(element: &Element) -> u64 {
    outline(element, &|child| Some(whole(child)))
}

/// Returns the digest of an element, with those of its children for which `of_child` gives one.
pub(super) fn outline(element: &Element, of_child: &impl Fn(&Element) -> Option<u64>) -> u64 {
    let mut children: Vec<&Element> = element.children.iter().collect();
    // Settings are looked up by name, whereas the order of processors, filters and items counts.
    children.sort_by_key(|child| match child.name.as_str() {
        "str" | "int" | "long" | "float" | "double" | "bool" | "arr" | "lst" => child.key(),
        _ => "",
    });
    let children: Vec<u64> = children.into_iter().filter_map(of_child).collect();
    let attributes: Vec<_> = element
        .attributes
        .iter()
        .filter(|(name, _)| *name != "base")
        .collect();
    let texts = element.variables.values().chain([&element.text]);
    let words: Vec<&str> = texts.flat_map(|text| text.split_ascii_whitespace()).collect();
    digest((&element.name, attributes, words, children))
}

/// Returns a digest. Advised reindexes store it, so it must not depend on the standard library's choice of a hash.
pub(super) fn digest(value: impl Hash) -> u64 {
    let mut hasher = StableHasher(Sha256::new());
    value.hash(&mut hasher);
    hasher.finish()
}

struct StableHasher(Sha256);

impl Hasher for StableHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        let all = self.0.clone().finalize();
        u64::from_be_bytes(std::array::from_fn(|place| all[place]))
    }
}

fn entries(data: &[u8], syntax: Syntax) -> Vec<&[u8]> {
    let text = data.strip_prefix("\u{feff}".as_bytes()).unwrap_or(data);
    let lines = text.split(|byte| matches!(byte, b'\r' | b'\n'));
    let mut entries: Vec<&[u8]> = if syntax == Syntax::Snowball {
        let uncommented = lines.filter_map(|line| line.split(|byte| *byte == b'|').next());
        uncommented
            .flat_map(|line| line.split(u8::is_ascii_whitespace))
            .collect()
    } else {
        lines
            .filter(|line| !line.starts_with(b"#"))
            .map(<[u8]>::trim_ascii)
            .collect()
    };
    entries.retain(|entry| !entry.is_empty());
    if syntax != Syntax::Lines {
        entries.sort_unstable();
        entries.dedup();
    }
    entries
}
