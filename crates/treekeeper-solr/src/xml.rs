//! The files of one version of a configset, and the elements of its XML documents.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use treekeeper_model::{DesiredTree, LiveTree, SharedBytes, ZnodePath};

/// The data of a configset's files, by their names within it.
#[derive(Clone, Debug, Default)]
pub struct FileSet(pub BTreeMap<String, SharedBytes>);

/// A document in which each include is replaced by the included element.
#[derive(Debug, Default)]
pub(super) struct Xml {
    /// `None` if the file is missing or is not XML.
    pub root: Option<Element>,
    /// The files that the document consists of, including those that are missing.
    pub files: BTreeSet<String>,
    /// Whether it may include other files too.
    pub may_include_more: bool,
    pub gaps: Gaps,
    /// The files with a syntax error that no missing DTD explains.
    pub malformed: BTreeSet<String>,
    /// The missing files that it includes without a fallback, or reads as entities.
    pub missing: Vec<String>,
}

/// The reasons why parts of a document are unknown, each with the data of that part if there is any.
pub(super) type Gaps = BTreeMap<String, Option<SharedBytes>>;

/// An element with its descendants. Each `${property}` that has a known value or a default is replaced by it.
#[derive(Debug, Default)]
pub(super) struct Element {
    pub name: String,
    pub attributes: BTreeMap<String, String>,
    pub text: String,
    /// The text as it is written, if white space was trimmed from it. Solr keeps that in parameters.
    pub untrimmed: Option<String>,
    /// The values that have a `${property}`, as they are written, by attribute; the key of the text is empty.
    pub variables: BTreeMap<String, String>,
    pub children: Vec<Element>,
    pub file: Rc<str>,
    /// The offset in `file`.
    pub at: usize,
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
    pub(crate) fn of_desired(DesiredTree { tree, .. }: &DesiredTree, configset: &ZnodePath) -> FileSet {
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
}

impl Xml {
    /// Returns all elements in document order.
    pub(crate) fn elements(&self) -> impl Iterator<Item = &Element> {
        self.root.iter().flat_map(Element::descendants)
    }
}

impl Element {
    /// Returns the value of an attribute.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.get(name).map(String::as_str)
    }

    /// Returns the attribute `name`; it is empty if there is none.
    pub fn key(&self) -> &str {
        self.attribute("name").unwrap_or_default()
    }

    /// Names the element for a message, such as `update chain "dedupe"`.
    pub fn label(&self) -> String {
        let kind = match self.name.as_str() {
            "updateRequestProcessorChain" => "update chain",
            "updateProcessor" => "update processor",
            "requestHandler" => "handler",
            "searchComponent" => "search component",
            other => other,
        };
        match ["name", "path", "event"]
            .into_iter()
            .find_map(|key| self.attribute(key))
        {
            Some(name) => format!("{kind} \"{name}\""),
            None => kind.to_owned(),
        }
    }

    /// Returns the child with this attribute `name`, as in `<str name="field">`.
    pub fn setting(&self, key: &str) -> Option<&Element> {
        self.children.iter().find(|child| child.key() == key)
    }

    /// Returns the class; that of a plugin of Solr is without its package.
    pub fn class(&self) -> &str {
        let class = self.attribute("class").unwrap_or_default().trim();
        match class.rsplit_once('.') {
            Some((_, name)) if class.starts_with("solr.") || class.starts_with("org.apache.") => name,
            _ => class,
        }
    }

    /// Returns whether two elements differ only in their formatting and their place.
    pub(crate) fn means_the_same_as(&self, other: &Element) -> bool {
        self.descendants().zip(other.descendants()).all(|(ours, theirs)| {
            ours.name == theirs.name
                && ours.attributes == theirs.attributes
                && ours.children.len() == theirs.children.len()
                && ours.text.split_whitespace().eq(theirs.text.split_whitespace())
        })
    }

    /// Returns whether Solr loads this plugin.
    pub(crate) fn is_enabled(&self) -> bool {
        self.attribute("enable") != Some("false")
    }

    /// Returns the values of the attributes, and the text.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.attributes.values().chain([&self.text]).map(String::as_str)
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

/// Returns the znode of a file within a configset.
pub(super) fn path_of(configset: &ZnodePath, file: &str) -> ZnodePath {
    file.split('/')
        .fold(configset.clone(), |path, name| path.join(name))
}
