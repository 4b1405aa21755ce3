//! The values of a tree file that do not mean what they seem to. They are still evaluated as in zc.zk.
//!
//! Every commit is searched, so a file is parsed again only if it has such a value.

use std::collections::HashMap;
use std::sync::Arc;

use treekeeper_model::{Affected, FileFinding, SourceFile, ZnodePath};
use treekeeper_secrets::{SecretNames, is_secret_place, looks_secret};

use super::diagnostic::file_findings;
use super::lines::{self, Line, is_blank};
use super::{Diagnostic, FileValues, Label, ParseLimits, parse_with, statements};
use crate::expression::{may_be_misread, misread_parts};

/// A misread value.
pub(super) struct MisreadValue {
    pub diagnostic: Diagnostic,
    /// The znode that has the value.
    path: ZnodePath,
}

/// Returns the findings about the misread values of a file without errors.
pub fn misreadings(file: &SourceFile, limits: &ParseLimits, secrets: &SecretNames) -> Vec<FileFinding> {
    let values = misread_values(file, limits, secrets).into_iter();
    file_findings(values.map(|it| (it.diagnostic, Affected::Znode(it.path))))
}

/// Returns the misread values of a file without errors, in its order. No message quotes a value that looks secret.
pub(super) fn misread_values(
    file: &SourceFile,
    limits: &ParseLimits,
    secrets: &SecretNames,
) -> Vec<MisreadValue> {
    let bytes = treekeeper_model::text_file::readable(&file.bytes);
    if !may_be_misread(&bytes) {
        return Vec::new();
    }
    let Ok(text) = std::str::from_utf8(&bytes) else {
        return Vec::new();
    };
    let properties = statements(text)
        .filter(|(_, line)| may_be_misread(line.as_bytes()))
        .filter_map(|(start, line)| property(start, line));
    let found = properties.map(|property| (misread_parts(property.expression), property));
    let found = Vec::from_iter(found.filter(|(parts, _)| !parts.is_empty()));
    if found.is_empty() {
        return Vec::new();
    }

    let source = Arc::new(file.clone()).readable();
    let owners = owners(&source, limits);
    let mut values = Vec::new();
    for (parts, property) in found {
        let Some(path) = owners.get(&property.at) else {
            continue;
        };
        let is_secret = looks_secret(property.name, secrets) || is_secret_place(path, secrets);
        for part in parts {
            let start = property.expression_at;
            let spelling = (!is_secret).then(|| &property.expression[part.span.clone()]);
            let label = Label::new(&source, start + part.span.start..start + part.span.end);
            let diagnostic = Diagnostic::new(part.kind.code(), part.kind.message(), label)
                .with_help(part.kind.cure(spelling));
            let path = path.clone();
            values.push(MisreadValue { diagnostic, path });
        }
    }
    values
}

/// A statement that defines a property, with the offsets of its name and its expression in the file.
struct Property<'a> {
    name: &'a str,
    at: usize,
    expression: &'a str,
    expression_at: usize,
}

fn property(start: usize, line: &str) -> Option<Property<'_>> {
    let line = line.trim_end_matches(is_blank);
    let content = line.trim_start_matches(is_blank);
    if content.is_empty() || content.starts_with('#') {
        return None;
    }
    let (Line::Property { name, expression }
    | Line::QuotedProperty {
        key: name,
        expression,
    }) = lines::read(content)
    else {
        return None;
    };
    // Such a line was meant as a znode, which has its own warning.
    if name.starts_with('/') {
        return None;
    }
    let end = start + line.len();
    Some(Property {
        name,
        at: end - content.len(),
        expression,
        expression_at: end - expression.len(),
    })
}

/// Returns the znode of each property, by the property's offset.
fn owners(source: &Arc<SourceFile>, limits: &ParseLimits) -> HashMap<usize, ZnodePath> {
    let (tree, _) = parse_with(Arc::clone(source), limits, &FileValues::Names);
    let mut owners = HashMap::new();
    for (_, node, path) in tree.walk(ZnodePath::root()) {
        owners.extend(node.properties.iter().map(|it| (it.at as usize, path.clone())));
    }
    owners
}
