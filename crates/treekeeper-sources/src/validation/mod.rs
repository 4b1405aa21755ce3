//! `[[validate]]` rules: checks of the data of desired znodes against a format and a schema.
//!
//! The tree is checked after all layers are applied. The shell reads the files; no schema is ever fetched from
//! elsewhere.

mod content;
mod dubbo;
mod finding;
mod references;
mod schema;
mod sources;
#[cfg(test)]
mod tests;
mod wildcards;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jsonschema::Validator;

pub use dubbo::is_valid_rule;
pub use finding::Finding;
pub use schema::ReadSchema;
pub use sources::Sources;
pub use wildcards::wildcard_warning;

use treekeeper_formats::{Document, Format};
use treekeeper_model::code::Code;
use treekeeper_model::dubbo::{RuleKind, is_center};
use treekeeper_model::protect::Glob;
use treekeeper_model::{
    Affected, DesiredTree, Encrypted, FileFinding, NodeId, Ownership, SharedBytes, ZnodePath, file_path,
    json_fault, printable,
};
use treekeeper_secrets::SecretNames;
use treekeeper_treefile::budget::Budget;
use treekeeper_treefile::diagnostic::file_findings;
use treekeeper_treefile::{Diagnostic, Label};

use self::content::Inspector;

/// The maximum number of findings for one tree.
const FINDINGS_MAX: usize = 100;

/// A `[[validate]]` rule of a repository file.
#[derive(Clone, Debug)]
pub struct Rule {
    pub paths: Vec<Glob>,
    /// Znodes that the rule skips, although `paths` match them.
    pub exclude: Vec<Glob>,
    pub format: Format,
    /// The file of a JSON Schema, and where the rule names it.
    pub schema: Option<(String, Label)>,
    /// The location of the rule's `paths`.
    pub declared: Label,
}

/// Validation rules with their compiled schemas.
#[derive(Clone, Debug, Default)]
pub struct Checks {
    rules: Vec<(Rule, Option<Arc<Validator>>)>,
    /// Every file that the schemas are made of.
    files: BTreeMap<String, Vec<u8>>,
    /// The warnings about schemas.
    warnings: Vec<Diagnostic>,
    /// Whether the rules skip data that cannot be decoded: see [`super::Rules::skips_undecodable`].
    pub skips_undecodable: bool,
}

/// The information that a plan needs about the rules that its commit has passed.
#[derive(Clone, Debug, Default)]
pub struct ValidationSummary {
    globs: Vec<Glob>,
    rules: Vec<(Rule, Option<Arc<Validator>>)>,
    /// The warnings about the rules and their schemas; safe to print.
    pub idle: Vec<String>,
    /// The findings about the repository files.
    of_settings: Vec<FileFinding>,
}

impl Rule {
    /// Returns the rule with its schema's path prefixed by `directory`, the directory of its repository file.
    pub fn below(mut self, directory: &str) -> Rule {
        if let Some((file, _)) = self.schema.as_mut().filter(|(file, _)| !file.starts_with('/')) {
            *file = file_path::below(directory, file);
        }
        self
    }

    /// Returns the znodes that the rule applies to, restricted to `changed` if that is given.
    fn znodes(&self, desired: &DesiredTree, changed: Option<&[NodeId]>) -> BTreeSet<NodeId> {
        let found = self
            .paths
            .iter()
            .flat_map(|glob| glob.find_among(&desired.tree, changed));
        found.filter(|id| self.checks(desired, *id)).collect()
    }

    /// Returns whether the rule checks a znode that `paths` match.
    fn checks(&self, desired: &DesiredTree, id: NodeId) -> bool {
        content(desired, id, self.format).is_some() && !self.excludes(desired, id)
    }

    fn excludes(&self, desired: &DesiredTree, id: NodeId) -> bool {
        if self.exclude.is_empty() {
            return false;
        }
        let path = desired.tree.path(id);
        self.exclude.iter().any(|glob| glob.matches(&path))
    }

    /// Returns the reason and the help if the rule checks no znode.
    fn unused_reason(&self, desired: &DesiredTree) -> Option<(&'static str, &'static str)> {
        let matches = |counts: &dyn Fn(NodeId) -> bool| {
            self.paths
                .iter()
                .any(|glob| glob.matches_any(&desired.tree, counts))
        };
        // The keys of a `leaves` file that cannot be decrypted here are unknown.
        let is_closed = |(path, encrypted): (&ZnodePath, &Encrypted)| {
            let may_match = |glob: &Glob| glob.prefix().is_within(path) || glob.matches(path);
            encrypted.plaintext.fault().is_some() && self.paths.iter().any(may_match)
        };

        // The check of a kind of Dubbo's rules is there before the first such rule.
        let awaits_rules = |glob: &Glob| {
            RuleKind::of_name(glob.as_str()).is_some()
                && glob.as_str().contains("/**/")
                && desired
                    .tree
                    .find(&glob.prefix())
                    .is_some_and(|id| is_center(&desired.tree, id))
        };
        if matches(&|id| self.checks(desired, id))
            || self.paths.iter().any(awaits_rules)
            || desired.encrypted.iter().any(is_closed)
        {
            None
        } else if matches(&|id| self.excludes(desired, id)) {
            Some((
                "excludes every znode that it matches",
                "correct `exclude`, or remove the rule",
            ))
        } else if matches(&|_| true) {
            Some((
                "matches only znodes without data, such as directories",
                "match the child znodes instead; a `leaves` mount stores each key in a separate znode",
            ))
        } else {
            Some((
                "matches no znode",
                "`paths` are znode paths, not file paths; * matches within one name, and ** matches \
                 several levels",
            ))
        }
    }
}

impl Checks {
    /// Reads and compiles the schemas of rules, whose paths are relative to the repository root.
    ///
    /// # Errors
    /// Schemas that are missing or invalid, or that refer to anything outside of the repository.
    pub fn compile(rules: Vec<Rule>, read: &mut ReadSchema<'_>) -> Result<Checks, Vec<Diagnostic>> {
        let mut checks = Checks::default();
        let mut wrong = Vec::new();
        let mut compiled = BTreeMap::new();
        let budget = Budget::new(schema::PARSED_BYTES_MAX);
        for rule in rules {
            let validator = rule.schema.as_ref().and_then(|(file, named)| {
                let compile = || {
                    let validator = schema::compile(file, named, read, &mut checks.files, &budget);
                    let (validator, warning) = validator.map_err(|found| wrong.push(*found)).ok()?;
                    checks.warnings.extend(warning);
                    Some(Arc::new(validator))
                };
                compiled.entry(file.clone()).or_insert_with(compile).clone()
            });
            checks.rules.push((rule, validator));
            if budget.is_exceeded() {
                break;
            }
        }
        if wrong.is_empty() { Ok(checks) } else { Err(wrong) }
    }

    /// Returns whether a file, relative to the repository root, is part of any schema.
    pub fn is_of_schema(&self, file: &str) -> bool {
        self.files.contains_key(file)
    }

    /// Returns the violations of the rules, by path; data that are the same in `passed` are not checked again.
    ///
    /// The names in `secrets` look secret besides the built-in ones.
    pub fn violations(
        &self,
        desired: &DesiredTree,
        passed: Option<&DesiredTree>,
        secrets: &SecretNames,
    ) -> Vec<Finding> {
        let changed = passed.map(|passed| {
            // Encrypted znodes are checked again, because their plaintext may have been missing.
            let decrypted = passed.encrypted.keys().filter_map(|path| desired.tree.find(path));
            let mut changed = desired.tree.changed_since(&passed.tree);
            changed.extend(self.former_entities(desired, passed, &changed));
            changed.extend(decrypted);
            changed
        });

        // A file that another one reads as an entity needs no root element.
        let entity_files = LazyCell::new(|| content::entity_files(desired));
        let is_entity = |rule: &Rule, path: &ZnodePath| {
            rule.format == Format::Xml && entity_files.contains(path.as_str())
        };

        let mut found = Vec::new();
        for (rule, validator) in &self.rules {
            for id in rule.znodes(desired, changed.as_deref()) {
                let path = desired.tree.path(id);
                let data = &desired.tree.content(id).data;
                if self.skips_undecodable && !Document::is_well_encoded(data, rule.format) {
                    continue;
                }
                let encrypted = desired.encrypted.get(&path);
                let mut violations = match encrypted {
                    _ if found.len() >= FINDINGS_MAX => break,
                    // No schema applies: its verdicts would let a committer search for the secret.
                    Some(encrypted) => Vec::from_iter(finding::of_decrypted(&path, data, rule, encrypted)),
                    None => finding::of_rule(&path, data, rule, validator.as_deref(), secrets),
                };
                if !violations.is_empty() && is_entity(rule, &path) {
                    match finding::of_entity(&path, data, rule, secrets) {
                        Some(finding) if encrypted.is_none() => violations = vec![finding],
                        Some(_) => {}
                        None => violations.clear(),
                    }
                }
                found.extend(violations);
            }
        }

        found.sort_by(|one, other| one.order().cmp(&other.order()));
        found.dedup_by(|one, other| one.order() == other.order());
        found.truncate(FINDINGS_MAX);
        found
    }

    /// Returns the znodes that the `changed` documents have read as entities in `passed`.
    fn former_entities(
        &self,
        desired: &DesiredTree,
        passed: &DesiredTree,
        changed: &[NodeId],
    ) -> Vec<NodeId> {
        if self.rules.iter().all(|(rule, _)| rule.format != Format::Xml) {
            return Vec::new();
        }
        let documents = changed
            .iter()
            .filter_map(|id| passed.tree.find(&desired.tree.path(*id)));
        let paths = documents.flat_map(|id| content::entities_of(passed, id));
        paths
            .filter_map(|path| desired.tree.find(&ZnodePath::of_server(&path)?))
            .collect()
    }

    /// Returns a warning for each rule that checks nothing.
    pub fn idle(&self, desired: &DesiredTree) -> Vec<Diagnostic> {
        let warning = |(rule, _): &(Rule, _)| {
            let (why, help) = rule.unused_reason(desired)?;
            let message = format!("this [[validate]] rule {why}");
            Some(Diagnostic::new(Code::IDLE_RULE, message, rule.declared.clone()).with_help(help))
        };
        self.rules
            .iter()
            .filter_map(warning)
            .chain(self.warnings.iter().cloned())
            .collect()
    }

    /// Returns the warnings about the data of all znodes.
    pub fn content_warnings(&self, desired: &DesiredTree, secrets: &SecretNames) -> Vec<Finding> {
        let globs = self.globs();
        let tree = &desired.tree;
        let mut inspector = Inspector::new(desired, &globs, secrets);
        let of_dubbo: BTreeSet<NodeId> = tree
            .walk()
            .filter(|id| is_center(tree, *id))
            .flat_map(|center| tree.walk_from(center))
            .collect();
        let candidates = tree.walk().filter(|id| {
            of_dubbo.contains(id) || Inspector::may_warn(tree.name(*id), &tree.content(*id).data)
        });
        let found = candidates.filter_map(|id| inspector.warning(&tree.path(id)));
        found.take(FINDINGS_MAX).collect()
    }

    /// Returns the information that plans need about a validated tree, including the warnings about its repository
    /// files.
    pub fn validated(&self, desired: &DesiredTree, warnings: &[Diagnostic]) -> ValidationSummary {
        let line = |found: &Diagnostic| {
            let file = printable(&found.primary.source.name);
            format!("{file}:{}: {} [{}]", found.place().0, found.message, found.code)
        };
        let is_of_same_file =
            |one: &Diagnostic, other: &Diagnostic| one.primary.source.name == other.primary.source.name;
        let findings =
            |file: &[Diagnostic]| file_findings(file.iter().map(|it| (it.clone(), Affected::Commit)));
        ValidationSummary {
            globs: self.globs(),
            rules: self.rules.clone(),
            idle: self.idle(desired).iter().map(line).collect(),
            of_settings: warnings.chunk_by(is_of_same_file).flat_map(findings).collect(),
        }
    }

    fn globs(&self) -> Vec<Glob> {
        self.rules
            .iter()
            .flat_map(|(rule, _)| rule.paths.clone())
            .collect()
    }
}

impl ValidationSummary {
    /// Returns whether a znode would pass the rules with other data than the commit's.
    pub fn accepts(&self, path: &ZnodePath, data: &SharedBytes) -> bool {
        let matches = |globs: &[Glob]| globs.iter().any(|glob| glob.matches(path));
        self.rules
            .iter()
            .filter(|(rule, _)| matches(&rule.paths) && !matches(&rule.exclude))
            .all(|(rule, validator)| {
                finding::of_rule(path, data, rule, validator.as_deref(), &SecretNames::default()).is_empty()
            })
    }

    /// Returns the findings about a commit's files, and about the data of the znodes that a plan writes.
    pub fn findings<'a>(
        &self,
        desired: &DesiredTree,
        written: impl Iterator<Item = (&'a ZnodePath, &'a [u8])>,
        secrets: &SecretNames,
    ) -> Vec<FileFinding> {
        let mut inspector = Inspector::new(desired, &self.globs, secrets);
        let candidates =
            written.filter(|(path, data)| dubbo::may_be_rule(path) || Inspector::may_warn(path.name(), data));
        let of_data = candidates.flat_map(|(path, _)| inspector.file_findings(path));
        self.of_files(desired).chain(of_data).collect()
    }

    /// Returns the findings of an `earlier` commit, whose summary this is, that can equal those of a later one.
    pub fn earlier_findings(
        &self,
        earlier: &DesiredTree,
        later: &DesiredTree,
        findings: &[FileFinding],
        secrets: &SecretNames,
    ) -> Vec<FileFinding> {
        // The data of a changed znode may have moved to another one.
        let changed = earlier.tree.changed_since(&later.tree).into_iter();
        let mut paths = BTreeSet::from_iter(changed.map(|id| earlier.tree.path(id)));
        paths.extend(findings.iter().filter_map(|it| it.affects.path().cloned()));

        let mut inspector = Inspector::without_exemptions(earlier, secrets);
        let of_data = paths.iter().flat_map(|path| inspector.file_findings(path));
        self.of_files(earlier).chain(of_data).collect()
    }

    fn of_files<'a>(&'a self, desired: &'a DesiredTree) -> impl Iterator<Item = FileFinding> + 'a {
        let of_mounts = desired.mounted.iter().flat_map(|it| &*it.warnings.misreadings);
        self.of_settings
            .iter()
            .chain(&*desired.misreadings)
            .chain(of_mounts)
            .cloned()
    }
}

/// Returns the errors about znodes of `[ownership.json]` whose data are not JSON objects.
pub fn json_faults(desired: &DesiredTree, ownership: &Ownership, secrets: &SecretNames) -> Vec<Finding> {
    let finding = |id| {
        let (path, data) = (desired.tree.path(id), &desired.tree.content(id).data);
        let fault = json_fault(data).filter(|_| !desired.encrypted.contains_key(&path))?;
        Some(Finding::of_content(
            Code::BAD_CONTENT,
            &path,
            data,
            0,
            &fault,
            secrets,
        ))
    };
    let shared = ownership
        .json()
        .iter()
        .flat_map(|rule| rule.glob.find(&desired.tree));
    shared.filter_map(finding).take(FINDINGS_MAX).collect()
}

/// Returns the data of a znode, unless it only holds other znodes, or its plaintext is missing.
fn content(desired: &DesiredTree, id: NodeId, format: Format) -> Option<&SharedBytes> {
    if !desired.encrypted.is_empty()
        && let Some(encrypted) = desired.encrypted.get(&desired.tree.path(id))
        && encrypted.plaintext.fault().is_some()
    {
        return None;
    }

    let data = &desired.tree.content(id).data;
    // A znode of a tree file without properties holds `{}`.
    let is_blank = data.is_empty() || (format != Format::Json && **data == *b"{}");
    let is_directory = id == desired.tree.root() || (is_blank && !desired.tree.children(id).is_empty());
    (!is_directory).then_some(data)
}
