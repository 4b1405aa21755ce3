//! The places of keys in the repository file, for diagnostics.

use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::SourceFile;
use treekeeper_treefile::Label;

/// Returns a label without text for a span of the repository file.
pub(super) fn label(file: &Arc<SourceFile>, span: Range<usize>) -> Label {
    Label {
        source: Arc::clone(file),
        span,
        text: String::new(),
    }
}
