//! Warnings about the data of znodes that need no rule: ciphertext, conflict markers, and documents that do not parse.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use treekeeper_model::NodeId;
use treekeeper_model::code::Code;
use treekeeper_model::protect::Glob;
use treekeeper_model::secrets::SecretNames;
use treekeeper_model::{Ciphertext, DesiredTree, SharedBytes, ZnodePath};

use super::{Finding, content};
use crate::document::{Document, Format, entities};
use crate::treefile::unresolved_conflict;

/// Shorter data cannot hold ciphertext or a conflict.
const SUSPECT_BYTES_MIN: usize = 20;

/// The checker of the znodes of one tree.
pub(super) struct Inspector<'a> {
    desired: &'a DesiredTree,
    /// The globs of all rules.
    ruled: &'a [Glob],
    secrets: &'a SecretNames,
    /// The mounts in which a single value of sops was reported: a `leaves` file has many.
    reported: BTreeSet<&'a ZnodePath>,
    /// The paths that XML documents read as entities; only a syntax error makes them worth finding.
    entity_files: OnceCell<BTreeSet<String>>,
}

impl<'a> Inspector<'a> {
    /// Returns an inspector that has reported nothing.
    pub fn new(desired: &'a DesiredTree, ruled: &'a [Glob], secrets: &'a SecretNames) -> Inspector<'a> {
        Inspector {
            desired,
            ruled,
            secrets,
            reported: BTreeSet::new(),
            entity_files: OnceCell::new(),
        }
    }

    /// Returns whether a znode with this name and these data can have a warning; nearly none can.
    pub fn may_warn(name: &str, data: &[u8]) -> bool {
        Format::of_name(name).is_some()
            || (data.len() >= SUSPECT_BYTES_MIN
                && (Ciphertext::find(data).is_some() || unresolved_conflict(data).is_some()))
    }

    /// Returns the warning about a znode.
    pub fn warning(&mut self, path: &ZnodePath) -> Option<Finding> {
        if self.desired.encrypted.contains_key(path) {
            return None;
        }
        let id = self.desired.tree.find(path)?;
        let data = &self.desired.tree.content(id).data;
        if let Some(suspect) = self.suspect(path, data) {
            return suspect;
        }

        if let Some(problem) = super::dubbo::fault(self.desired, id) {
            return Some(Finding::of_content(
                Code::DUBBO_RULE,
                path,
                data,
                0,
                &problem,
                self.secrets,
            ));
        }

        let format = Format::of_name(path.name())?;
        if self.ruled.iter().any(|glob| glob.matches(path)) {
            return None;
        }
        let document = Document::new(content(self.desired, id, format)?, format);
        let mut error = document.check().err()?;
        if format == Format::Xml
            && self
                .entity_files
                .get_or_init(|| entity_files(self.desired))
                .contains(path.as_str())
        {
            error = document.check_entity().err()?;
        }
        Some(Finding::of_syntax(
            Code::UNPARSABLE,
            path,
            data,
            &document,
            error,
            self.secrets,
        ))
    }

    /// Returns `None` for ordinary data, and otherwise the warning, unless the mount turns it off.
    fn suspect(&mut self, path: &ZnodePath, data: &SharedBytes) -> Option<Option<Finding>> {
        let mount = self.desired.mount_of(path);
        let (code, at, problem) = match (Ciphertext::find(data), unresolved_conflict(data)) {
            (Some((program, at)), _) => {
                let is_value = program == Ciphertext::Sops && at == 0;
                if is_value && mount.is_some_and(|it| !self.reported.insert(&it.at)) {
                    return Some(None);
                }
                let problem =
                    format!("is encrypted with {program}, but no [[encrypted]] rule matches its file");
                (Code::CIPHERTEXT, at, problem)
            }
            // The parser of tree files already warns about this case.
            (None, Some(_)) if mount.is_none() && data.starts_with(b"{") => return None,
            (None, Some(line)) => {
                let problem = "contains both sides of a merge conflict".to_owned();
                (Code::CONFLICT_IN_DATA, line.start, problem)
            }
            (None, None) => return None,
        };
        let is_wanted = mount.is_none_or(|it| it.has_content_warnings);
        Some(is_wanted.then(|| Finding::of_content(code, path, data, at, &problem, self.secrets)))
    }
}

/// Returns the paths that XML documents read as entities.
pub(super) fn entity_files(desired: &DesiredTree) -> BTreeSet<String> {
    desired
        .tree
        .walk()
        .flat_map(|id| entities_of(desired, id))
        .collect()
}

/// Returns the paths that one document reads as entities.
pub(super) fn entities_of(DesiredTree { tree, .. }: &DesiredTree, id: NodeId) -> Vec<String> {
    let text = Document::new(&tree.content(id).data, Format::Xml).text;
    let uris = entities::declared(&text).into_values();
    uris.filter_map(|uri| entities::resolve(tree.path(id).as_str(), uri))
        .collect()
}
