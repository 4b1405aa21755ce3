//! Diagnostics: errors and warnings about tree files with their locations, rendered in the style of rustc.

mod render;

use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::{Affected, FileFinding, Fingerprint, SourceFile};

pub(crate) use render::shown_line;
pub use render::{Region, escape};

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

impl Label {
    /// Returns a label without a remark.
    pub fn new(source: &Arc<SourceFile>, span: Range<usize>) -> Label {
        Label {
            source: Arc::clone(source),
            span,
            text: String::new(),
        }
    }

    /// Sets the text that is printed beside the carets.
    pub fn with_text(mut self, text: impl Into<String>) -> Label {
        self.text = text.into();
        self
    }
}

impl Diagnostic {
    /// Returns a diagnostic with one location and no help.
    pub fn new(code: Code, message: impl Into<String>, primary: Label) -> Diagnostic {
        Diagnostic {
            code,
            message: message.into(),
            primary,
            secondary: None,
            help: None,
        }
    }

    /// Adds the suggested fix.
    pub fn with_help(mut self, help: impl Into<String>) -> Diagnostic {
        self.help = Some(help.into());
        self
    }

    /// Adds the second location.
    pub fn with_secondary(mut self, label: Label) -> Diagnostic {
        self.secondary = Some(label);
        self
    }
}
/// Returns the findings for warnings about one file. No finding has an excerpt, which may hold a secret.
pub fn file_findings(warnings: impl Iterator<Item = (Diagnostic, Affected)>) -> Vec<FileFinding> {
    // Counting the lines for each warning would take quadratic time.
    let mut line_ends: Option<Vec<usize>> = None;
    let finding = |(warning, affects): (Diagnostic, Affected)| {
        let Label { source, span, .. } = &warning.primary;
        let line_ends = line_ends.get_or_insert_with(|| memchr::memchr_iter(b'\n', &source.bytes).collect());
        let line = 1 + line_ends.partition_point(|end| *end < span.start);
        let help = warning.help.map(|help| format!("; {help}")).unwrap_or_default();
        let message = format!(
            "{}:{line}: {}{help} [{}]",
            source.name, warning.message, warning.code
        );
        let fault = (&warning.message, source.bytes.get(span.clone()));
        FileFinding {
            code: warning.code,
            message: treekeeper_model::printable(&message).into_owned(),
            fingerprint: Fingerprint::new((fault, &affects), fault),
            affects,
        }
    };
    warnings.map(finding).collect()
}
