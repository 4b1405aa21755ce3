//! Diagnostics: errors and warnings about tree files with their locations, rendered in the style of rustc.

mod render;

use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::code::Code;

use super::SourceFile;

pub use render::{Region, escape, shown_line};

/// A span of a file, with a remark about it.
#[derive(Clone, Debug)]
pub struct Label {
    pub source: Arc<SourceFile>,
    /// The byte range; an empty range means a point.
    pub span: Range<usize>,
    /// The text printed beside the carets; may be empty.
    pub text: String,
}

/// An error or warning with one or two locations.
#[derive(Clone, Debug)]
pub struct Diagnostic {
    pub code: Code,
    /// The description of the problem: lower-case start, no full stop.
    pub message: String,
    pub primary: Label,
    /// A second location, for example that of the first definition.
    pub secondary: Option<Label>,
    /// A suggested fix.
    pub help: Option<String>,
}
