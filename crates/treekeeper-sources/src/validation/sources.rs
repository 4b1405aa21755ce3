//! Conversion of a finding about a znode into a diagnostic at the file and line that its data come from.
//!
//! Desired trees keep no source locations, so the files are read again; that happens only when there are findings.

use std::sync::Arc;

use treekeeper_model::{Layout, Mount, SourceFile, file_path};
use treekeeper_secrets::{MASK, has_secrets};
use treekeeper_treefile::{self as treefile, Diagnostic, FileTree, FileValues, Label};

use super::Finding;
use crate::{DeclaredMount, Rules, leaves, origins};

/// The files that a desired tree was made of.
pub struct Sources<'a> {
    pub tree_files: Vec<Arc<SourceFile>>,
    /// The mounts, the lowest layer first.
    pub mounts: &'a [DeclaredMount],
    pub rules: &'a Rules,
    /// Reads a regular file, whose path is relative to the same base as a mount's `from`.
    pub read: &'a mut dyn FnMut(&str) -> Option<SourceFile>,
}

impl Sources<'_> {
    /// Returns a diagnostic for each finding.
    pub fn diagnostics(mut self, findings: Vec<Finding>) -> Vec<Diagnostic> {
        if findings.is_empty() {
            return Vec::new();
        }

        // Desired trees keep no source locations, so parse the tree files again, without the files they name.
        let files = std::mem::take(&mut self.tree_files).into_iter();
        let parse = |file| treefile::parse_with(file, &self.rules.parse_limits, &FileValues::Names).0;
        let trees: Vec<FileTree> = files.map(parse).collect();

        let diagnostic = |finding: Finding| {
            // Point at the file that the data come from. If none is found, show the masked data under the
            // znode's path.
            let encrypted = finding.encrypted_file.clone().map(|file| in_data(&finding, file));
            let label = encrypted
                .or_else(|| self.in_mount(&finding))
                .or_else(|| self.in_tree_file(&finding, &trees));
            Diagnostic {
                code: finding.code,
                primary: label.unwrap_or_else(|| in_data(&finding, finding.path.as_str().to_owned())),
                help: finding.help().map(str::to_owned),
                secondary: finding.rule.map(|rule| rule.with_text("required by this rule")),
                message: finding.message,
            }
        };
        findings.into_iter().map(diagnostic).collect()
    }

    fn in_mount(&mut self, finding: &Finding) -> Option<Label> {
        let mut mounts = self.mounts.iter().rev().map(|declared| &declared.mount);
        mounts.find_map(|mount| {
            let rest = mount.path_of(&finding.path)?;
            if mount.layout == Layout::Leaves {
                return self.in_leaves(finding, mount, rest);
            }
            let file = mount.file_of(rest);
            let inside = mount
                .data_files()
                .iter()
                .map(|name| file_path::below(&file, name));
            let mut files = [file.clone()]
                .into_iter()
                .chain(inside)
                .filter_map(|name| (self.read)(&name));
            let file = files.find(|file| file.bytes == *finding.data)?;
            Some(in_data(finding, file.name))
        })
    }

    fn in_leaves(&mut self, finding: &Finding, mount: &Mount, rest: &str) -> Option<Label> {
        let file = Arc::new((self.read)(&mount.from)?);
        let found = leaves(&file, mount, &self.rules.layer_limits).ok()?;
        let leaf = found.leaves.iter().find(|leaf| leaf.path == rest)?;
        Some(self.at_definition(finding, &found.source, leaf.at.start))
    }

    fn in_tree_file(&self, finding: &Finding, trees: &[FileTree]) -> Option<Label> {
        let found = origins(trees, self.rules, &finding.path)?;
        if let [lone] = found.properties.as_slice()
            && lone.key == "string_value"
        {
            let source = &lone.origin.source;
            let line = lone.origin.span();
            let file = treefile::named_in(&String::from_utf8_lossy(&source.bytes[line.clone()]));
            return Some(match file {
                Some(file) => in_data(
                    finding,
                    file_path::below(treefile::directory_of(&source.name), &file),
                ),
                None => self.at_definition(finding, source, line.start),
            });
        }
        let mut properties = found.properties.iter();
        let property =
            properties.find(|it| it.key.as_str().is_some() && it.key.as_str() == finding.key.as_deref());
        let origin = property.map(|it| &it.origin).or(found.nodes.last())?;
        let label = self.at_definition(finding, &origin.source, origin.span().start);
        Some(label.with_text(""))
    }

    /// Returns the first word of the line that defines the data; if they hold secrets, the rest is masked.
    fn at_definition(&self, finding: &Finding, source: &Arc<SourceFile>, start: usize) -> Label {
        let rest = source.bytes.get(start..).unwrap_or_default();
        let up_to = |ends: &[u8]| start + rest.iter().take_while(|byte| !ends.contains(byte)).count();
        let word = up_to(b" \t=:\r\n");
        let line = up_to(b"\r\n");
        // An item of a list has no key: its first word is its value.
        let hidden = if finding.path.name().ends_with(']') {
            start
        } else {
            word + 1
        };
        let mut source = Arc::clone(source);
        if hidden < line && has_secrets(&finding.path, &finding.data, &self.rules.secret_names) {
            Arc::make_mut(&mut source)
                .bytes
                .splice(hidden..line, MASK.bytes());
        }
        Label {
            source,
            span: start..word.min(hidden),
            text: format!("on line {} of this value", finding.line()),
        }
    }
}

/// Returns a label in a file whose content is exactly the data.
fn in_data(finding: &Finding, name: String) -> Label {
    let bytes = finding.shown.clone().into_bytes();
    Label::new(&Arc::new(SourceFile { name, bytes }), finding.span.clone())
}
