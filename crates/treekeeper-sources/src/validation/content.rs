//! Warnings about the data of znodes that need no rule: ciphertext, conflict markers, and documents that do not parse.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use serde_json::{Map, Value};
use treekeeper_formats::{Document, Format, SyntaxError, entities, lenient_json};
use treekeeper_model::code::Code;
use treekeeper_model::protect::Glob;
use treekeeper_model::{Affected, DesiredTree, FileFinding, Fingerprint, NodeId, SharedBytes, ZnodePath};
use treekeeper_secrets::{Ciphertext, SecretNames};
use treekeeper_treefile::{may_have_conflict, unresolved_conflict};

use super::{Finding, content};

/// Shorter data cannot hold ciphertext or a conflict.
const SUSPECT_BYTES_MIN: usize = 15;
const CONFLICT_START: &[u8] = b"<<<<<<<";

/// The checker of the znodes of one tree.
pub(super) struct Inspector<'a> {
    desired: &'a DesiredTree,
    /// The globs of all rules.
    ruled: &'a [Glob],
    secrets: &'a SecretNames,
    /// Whether a mount's `content_warnings = false` counts.
    has_exemptions: bool,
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
            has_exemptions: true,
            reported: BTreeSet::new(),
            entity_files: OnceCell::new(),
        }
    }

    /// Returns an inspector that also reports the znodes that a rule or a mount exempts.
    pub(crate) fn without_exemptions(desired: &'a DesiredTree, secrets: &'a SecretNames) -> Inspector<'a> {
        Inspector {
            has_exemptions: false,
            ..Inspector::new(desired, &[], secrets)
        }
    }

    /// Returns whether a znode with this name and these data can have a warning; nearly none can.
    pub(crate) fn may_warn(name: &str, data: &[u8]) -> bool {
        Format::of_name(name).is_some()
            || (data.len() >= SUSPECT_BYTES_MIN
                && (Ciphertext::find(data).is_some() || may_have_conflict(data)))
    }

    /// Returns the warning about a znode in the form that plans compare and show, once for each merge conflict.
    pub(crate) fn file_findings(&mut self, path: &ZnodePath) -> Vec<FileFinding> {
        let Some(finding) = self.warning(path) else {
            return Vec::new();
        };
        let count = match finding.code {
            Code::CONFLICT_IN_DATA | Code::CONFLICT_IN_TEXT => {
                memchr::memmem::find_iter(&finding.data, CONFLICT_START)
                    .count()
                    .max(1)
            }
            _ => 1,
        };
        // The first value of sops stands for all of its mount.
        let mount = self.desired.mount_of(path).map(|it| &it.at);
        let place = if is_sops_value(&finding.data) {
            mount.unwrap_or(path)
        } else {
            path
        };
        let finding = FileFinding {
            code: finding.code,
            message: finding.in_one_line(),
            affects: Affected::Znode(path.clone()),
            fingerprint: Fingerprint::new(place, &*finding.data),
        };
        vec![finding; count]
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

        if let Some((at, problem)) = super::dubbo::refusal(self.desired, id) {
            return Some(Finding::of_content(
                Code::UNREADABLE_RULE,
                path,
                data,
                at,
                &problem,
                self.secrets,
            ));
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
        if self.is_exempt(path) || self.ruled.iter().any(|glob| glob.matches(path)) {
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
        if format == Format::Json && is_in_configset(self.desired, path) {
            error = lenient_error(&document)?;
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
                if is_sops_value(data) && mount.is_some_and(|it| !self.reported.insert(&it.at)) {
                    return Some(None);
                }
                let problem =
                    format!("is encrypted with {program}, but no [[encrypted]] rule matches its file");
                (Code::CIPHERTEXT, at, problem)
            }
            (None, Some(line)) => {
                let problem = "contains the markers of a merge conflict".to_owned();
                (Code::CONFLICT_IN_DATA, line.start, problem)
            }
            (None, None) if mount.is_none() => return self.conflict_in_property(path, data).map(Some),
            (None, None) => return None,
        };
        Some(
            (!self.is_exempt(path))
                .then(|| Finding::of_content(code, path, data, at, &problem, self.secrets)),
        )
    }

    /// Returns the warning about a property of a tree file that has a merge conflict in a string.
    fn conflict_in_property(&self, path: &ZnodePath, data: &SharedBytes) -> Option<Finding> {
        if !may_have_conflict(data) {
            return None;
        }
        let properties: Map<String, Value> = serde_json::from_slice(data).ok()?;
        let (key, _) = properties.into_iter().find(|(_, value)| has_conflict(value))?;
        let problem = format!("contains the markers of a merge conflict in {key}");
        Some(Finding {
            key: Some(key),
            ..Finding::of_content(Code::CONFLICT_IN_TEXT, path, data, 0, &problem, self.secrets)
        })
    }

    fn is_exempt(&self, path: &ZnodePath) -> bool {
        self.has_exemptions
            && self
                .desired
                .mount_of(path)
                .is_some_and(|it| !it.has_content_warnings)
    }
}

/// Returns whether a znode is a file of a Solr configset.
fn is_in_configset(desired: &DesiredTree, path: &ZnodePath) -> bool {
    let mut ancestors = path.ancestors();
    ancestors.any(|directory| desired.tree.find(&directory.join("solrconfig.xml")).is_some())
}

/// Returns the error that Solr's lenient parser finds in a JSON document, at the start of its line.
fn lenient_error(document: &Document<'_>) -> Option<SyntaxError> {
    let strict = lenient_json::strict(&document.text);
    let mut error = Document::new(strict.as_bytes(), Format::Json).check().err()?;
    let lines = document
        .text
        .split_inclusive('\n')
        .take(strict[..error.at].matches('\n').count());
    error.at = lines.map(str::len).sum();
    Some(error)
}

fn is_sops_value(data: &[u8]) -> bool {
    Ciphertext::find(data) == Some((Ciphertext::Sops, 0))
}

fn has_conflict(value: &Value) -> bool {
    match value {
        Value::String(text) => unresolved_conflict(text.as_bytes()).is_some(),
        Value::Array(items) => items.iter().any(has_conflict),
        Value::Object(entries) => entries.values().any(has_conflict),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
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
