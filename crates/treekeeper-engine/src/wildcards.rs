//! Finds the globs of a repository file, to warn of unsupported wildcards.

use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};
use treekeeper_model::SourceFile;
use treekeeper_sources::validation::wildcard_warning;
use treekeeper_treefile::{Diagnostic, Label};

/// The keys whose values are lists of globs.
const KEYS: [&str; 6] = ["create_only", "exclude", "files", "ignore", "paths", "protect"];

/// Returns the warnings about the text of a valid repository file.
pub(super) fn warnings(file: &Arc<SourceFile>, text: &str) -> Vec<Diagnostic> {
    let mut globs = Vec::new();
    if let Ok(table) = DeTable::parse(text) {
        collect(table.get_ref(), &mut globs);
    }
    globs.sort_by_key(|glob| glob.span().start);
    let warning = |glob: Spanned<String>| wildcard_warning(glob.get_ref(), Label::new(file, glob.span()));
    globs.into_iter().filter_map(warning).collect()
}

fn collect(table: &DeTable<'_>, globs: &mut Vec<Spanned<String>>) {
    for (key, value) in table {
        let items = value
            .get_ref()
            .as_array()
            .map_or(std::slice::from_ref(value), |items| items);
        for item in items {
            match item.get_ref() {
                DeValue::Table(table) => collect(table, globs),
                DeValue::String(text) if KEYS.contains(&&**key.get_ref()) => {
                    globs.push(Spanned::new(item.span(), text.to_string()));
                }
                _ => {}
            }
        }
    }
}
