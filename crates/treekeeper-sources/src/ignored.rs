//! Warnings about znodes whose definitions have no effect.

use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::{DesiredTree, Ownership, OwnershipRule, SourceFile, ZnodePath};
use treekeeper_treefile::{Diagnostic, Label};

/// Returns a warning for the znodes that the files define and a repository file ignores.
pub fn ignored_znodes(
    file: &Arc<SourceFile>,
    ownership: &Ownership,
    desired: &DesiredTree,
) -> Vec<Diagnostic> {
    let source = file.readable();
    let text = String::from_utf8_lossy(&source.bytes);

    let warning = |(path, rule): (ZnodePath, &OwnershipRule)| {
        // Point at the first occurrence of the rule's glob in the repository file.
        let span = text
            .find(&*rule.written)
            .map_or(0..0, |start| start..start + rule.written.len());
        let label = Label::new(&source, span);
        Diagnostic::new(Code::IGNORED_ZNODE, rule.overriding(&path), label)
            .with_help("to manage the znode, remove the glob; otherwise, remove the znode from the files")
    };

    ownership
        .ignored_in(&desired.tree)
        .into_iter()
        .map(warning)
        .collect()
}
