//! Errors and warnings about a `leaves` file, before they are tied to the file.

use std::ops::Range;
use std::sync::Arc;

use treekeeper_formats::graph::GraphError;
use treekeeper_model::SourceFile;
use treekeeper_model::code::Code;
use treekeeper_treefile::{Diagnostic, Label};

/// An error or warning about a `leaves` file.
#[derive(Clone)]
pub(super) struct Fault {
    pub code: Code,
    pub message: String,
    pub at: Range<usize>,
    /// Empty if no advice is known to fit.
    pub help: &'static str,
}

impl From<GraphError> for Fault {
    fn from(error: GraphError) -> Fault {
        let mut fault = Fault::syntax(error.message, error.at);
        fault.help = error.help.unwrap_or_default();
        if error.is_expansion {
            fault.code = Code::ALIAS_EXPANSION;
        }
        fault
    }
}

impl Fault {
    /// Returns a syntax error.
    pub fn syntax(message: impl Into<String>, at: Range<usize>) -> Fault {
        Fault {
            code: Code::BAD_LEAVES,
            message: message.into(),
            at,
            help: "write keys with scalar values; keys may be nested",
        }
    }

    /// Returns the error for ambiguous input.
    pub(crate) fn ambiguous(message: impl Into<String>, at: Range<usize>) -> Fault {
        Fault {
            code: Code::AMBIGUOUS_LEAF,
            message: message.into(),
            at,
            help: "define each key only once",
        }
    }

    /// Returns the same fault with a more specific next step.
    pub(crate) fn with_help(self, help: &'static str) -> Fault {
        Fault { help, ..self }
    }

    /// Returns the diagnostic for this fault in `file`.
    pub(crate) fn in_file(self, file: &Arc<SourceFile>) -> Diagnostic {
        Diagnostic {
            help: (!self.help.is_empty()).then(|| self.help.to_owned()),
            ..Diagnostic::new(self.code, self.message, Label::new(file, self.at))
        }
    }
}
