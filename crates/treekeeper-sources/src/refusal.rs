//! The diagnostics of layering: the code, message and help of each, in one place.
//!
//! This module makes no decisions. `explain` describes each code in detail.

use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::{EncodeError, RESERVED_ROOTS, SourceFile};
use treekeeper_treefile::{Diagnostic, Label};

use super::LayerLimits;
use super::draft::Place;

/// The source files that labels refer to.
pub(super) type Sources = [Arc<SourceFile>];

/// Returns the label for a place in one of the files.
pub(super) fn label(sources: &Sources, place: Place, text: impl Into<String>) -> Label {
    let source = &sources[place.file as usize];
    let length = source.bytes.len();
    let start = (place.at as usize).min(length);
    let end = (start + place.length as usize).min(length);
    Label::new(source, start..end).with_text(text)
}

/// Returns the diagnostic for a node in a reserved root.
pub(super) fn reserved(sources: &Sources, place: Place, root: &str) -> Diagnostic {
    reserved_root(root, label(sources, place, "cannot be defined in a tree file"))
}

/// Returns the diagnostic for a tree file or a mount that defines a reserved root.
pub(super) fn reserved_root(root: &str, label: Label) -> Diagnostic {
    let message = format!("the top-level znode /{root} is reserved");
    let names = RESERVED_ROOTS.map(|name| format!("/{name}")).join(", ");
    Diagnostic::new(Code::RESERVED_NODE, message, label)
        .with_help(format!("choose another name; the reserved names are {names}"))
}

/// Returns the diagnostic for a top-level node that two `.zk` files define.
pub(super) fn root_twice(sources: &Sources, place: Place, first: Place, name: &str) -> Diagnostic {
    let message = format!("the top-level znode /{name} is defined in two .zk files");
    let primary = label(sources, place, "defined again here");
    Diagnostic::new(Code::ROOT_TWICE, message, primary)
        .with_secondary(label(sources, first, "first defined here"))
        .with_help("merge the two definitions, or rename this file to .zkx to make it an overlay")
}

/// Returns the diagnostic for a property that two overlays set to different values.
pub(super) fn overlays_differ(
    sources: &Sources,
    place: Place,
    first: Place,
    path: &str,
    key: &str,
) -> Diagnostic {
    let message = format!("two overlays set {key} of {path} to different values");
    let primary = label(sources, place, "set to a different value here");
    Diagnostic::new(Code::OVERLAYS_DIFFER, message, primary)
        .with_secondary(label(sources, first, "first set here"))
        .with_help("set the property in only one of the two files")
}

/// Returns the diagnostic for a path such as `/a/b` whose parent no file defines.
pub(super) fn parent_missing(sources: &Sources, place: Place, path: &str, parent: &str) -> Diagnostic {
    let message = format!("the parent of {path} is not defined");
    let label = label(sources, place, format!("no file defines {parent}"));
    Diagnostic::new(Code::MISSING_PARENT, message, label).with_help(format!(
        "define {parent} in this file, and indent this znode below it"
    ))
}

/// Returns the diagnostic for a node that is defined twice because one definition is written as a path.
pub(super) fn node_twice(sources: &Sources, place: Place, first: Place, path: &str) -> Diagnostic {
    let message = format!("the znode {path} is defined twice");
    let primary = label(sources, place, "defined again here");
    Diagnostic::new(Code::NODE_TWICE, message, primary)
        .with_secondary(label(sources, first, "first defined here"))
        .with_help("merge the two definitions")
}

/// Returns the diagnostic for a node whose name holds nothing but slashes.
pub(super) fn nameless(sources: &Sources, place: Place) -> Diagnostic {
    let label = label(sources, place, "the path contains only slashes");
    Diagnostic::new(Code::BAD_NAME, "a znode has no name", label).with_help("write the name after the slash")
}

/// Which limit a tree exceeds.
#[derive(Clone, Copy, Debug)]
pub(super) enum Limit {
    Znodes,
    Depth,
    Path,
    Data,
    ChildNames,
}

impl Limit {
    /// Returns the code, the message and the help for exceeding this limit at the node called `path`.
    pub(super) fn exceeded(self, path: &str, actual: usize) -> (Code, String, String) {
        let (code, key, message) = match self {
            Limit::Znodes => (
                Code::TOO_MANY_NODES,
                "znodes",
                format!("the files define {actual} znodes"),
            ),
            Limit::Depth => (Code::TOO_DEEP, "depth", format!("{path} is {actual} levels deep")),
            Limit::Path => (
                Code::PATH_TOO_LONG,
                "path_bytes",
                format!("the path {path} is {actual} bytes"),
            ),
            Limit::Data => (
                Code::DATA_TOO_LONG,
                "node_data_bytes",
                format!("the data of {path} is {actual} bytes"),
            ),
            Limit::ChildNames => (
                Code::CHILD_NAMES_TOO_LONG,
                "child_names_bytes",
                format!("the child names of {path} total {actual} bytes"),
            ),
        };
        (code, message, format!("the limit is set by limits.{key}"))
    }

    /// Returns the configured value of this limit.
    pub(super) fn allowed(self, limits: &LayerLimits) -> usize {
        match self {
            Limit::Znodes => limits.znodes,
            Limit::Depth => limits.depth,
            Limit::Path => limits.path_bytes,
            Limit::Data => limits.node_data_bytes,
            Limit::ChildNames => limits.child_names_bytes,
        }
    }
}

/// Returns the diagnostic for properties that cannot be stored.
pub(super) fn not_encodable(sources: &Sources, place: Place, path: &str, error: &EncodeError) -> Diagnostic {
    let message = format!("the properties of {path} cannot be stored: {error}");
    let (code, help) = match error {
        EncodeError::StringValueNotBytes => (
            Code::LONE_STRING_VALUE,
            "remove the string's u prefix, or add another property",
        ),
        EncodeError::NotUtf8 { .. } => (
            Code::BYTES_BESIDE_PROPERTIES,
            "remove the bytes that are not UTF-8, or remove the znode's other properties",
        ),
    };
    Diagnostic::new(code, message, label(sources, place, "this property")).with_help(help)
}
