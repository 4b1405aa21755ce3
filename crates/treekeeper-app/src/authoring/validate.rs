//! Parses and merges tree files without a server, and reports all their errors and warnings.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use treekeeper_config::file_error::FileError;
use treekeeper_engine::{self as engine, Decrypters, RepositorySettings, SettingsFault};
use treekeeper_git::{
    self as git, AsCommitted, Committed, DirectoryFiles, GitError, ReadLimits, SETTINGS_FILE,
};
use treekeeper_model::protect::Glob;
use treekeeper_model::{DesiredTree, Layers, Mount, Ownership, Problem, SourceFile, printable};
use treekeeper_report::diagnostics;
use treekeeper_report::files::ValidationReport;
use treekeeper_secrets::SecretNames;
use treekeeper_solr as solr;
use treekeeper_sources::validation::{Finding, Rule, Sources, json_faults};
use treekeeper_sources::{
    self as layer, DeclaredMount, EncryptedFiles, Evaluated, Evaluator, MountSources, MountedFiles,
    NamedFiles, Rules,
};
use treekeeper_treefile::budget::Budget;
use treekeeper_treefile::{self as treefile, Diagnostic, Label, directory_of};

use super::schemas;
use crate::files::first_mounts;

/// Tree files, each named by the path that the user knows it by.
#[derive(Default)]
pub struct TreeFiles {
    files: Vec<Arc<SourceFile>>,
    /// The `treekeeper.toml` files, which a sync also reads, each with its directory relative to `directory`.
    settings: Vec<(Arc<SourceFile>, String)>,
    /// Files whose names resemble those of tree files, but that a sync doesn't read.
    unread: Vec<PathBuf>,
    /// The directories that were named, relative to `directory`.
    named_layers: Vec<PathBuf>,
    /// The directory of the files, if directories were named. Mounts are read from below it.
    directory: Option<PathBuf>,
    layers: Layers,
    limits: ReadLimits,
    /// The rules by which git would ignore or convert the files.
    committed: Committed,
}

impl TreeFiles {
    /// Reads the named files, or the files of the named directories. Each directory is a layer over the earlier ones.
    ///
    /// # Errors
    /// Fails if a file cannot be read or is not allowed in a commit, or if a directory has no tree files and neither
    /// its repository file nor `rules` has a mount.
    pub fn read(paths: &[PathBuf], limits: &ReadLimits, rules: &Rules) -> Result<TreeFiles, Problem> {
        let mut read = TreeFiles {
            limits: limits.clone(),
            ..TreeFiles::default()
        };
        match paths.iter().filter(|path| path.is_dir()).count() {
            0 => {
                let files = git::read_files(paths, limits)?;
                for (path, file) in paths.iter().zip(files) {
                    read.add(path, ".", file);
                }
            }
            directories if directories == paths.len() => {
                let common_root = common(paths);
                // Ask git which files it ignores or filters, so that they are validated as committed.
                read.committed = Committed::of(&common_root);
                // Git lists a deleted file until the deletion is staged.
                let exists = |file: &String| common_root.join(file).symlink_metadata().is_ok();
                read.committed.files.retain(exists);
                for directory in paths {
                    let layer_directory = directory.strip_prefix(&common_root).unwrap_or(Path::new(""));
                    read.add_directory(directory, &layer_directory.to_string_lossy(), rules)?;
                    read.named_layers.push(
                        layer_directory
                            .components()
                            .filter(|it| *it != Component::CurDir)
                            .collect(),
                    );
                }
                read.layers = Layers::of(paths.iter().map(|path| name_of(path)).collect());
                read.directory = Some(common_root);
            }
            _ => {
                for path in paths {
                    path.metadata().map_err(|error| FileError::reading(path, error))?;
                }
                return Err(Problem::usage(
                    "pass either files or directories, not both; directories are layered in order",
                ));
            }
        }
        Ok(read)
    }

    fn add_directory(
        &mut self,
        directory: &Path,
        layer_directory: &str,
        rules: &Rules,
    ) -> Result<(), Problem> {
        let limits = self.limits.clone();
        let mut settings = git::read_settings(directory, &limits)?;
        if settings.is_some() && self.committed.ignores(&directory.join(SETTINGS_FILE)) {
            settings = None;
        }
        let has_mounts = !rules.mounts.is_empty() || mounts_anything(settings.as_ref());
        let files = match git::read_committed(directory, &limits, &self.committed) {
            // A repository of mounts alone has no tree files.
            Err(GitError::NoTreeFiles { .. }) if has_mounts => Vec::new(),
            Err(error @ GitError::NoTreeFiles { .. }) => {
                return Err(first_mounts::for_directory(error.into(), directory));
            }
            files => files?,
        };
        let names = git::unread_files(directory)?;
        self.unread.extend(names.iter().map(|name| directory.join(name)));
        for file in files.into_iter().chain(settings) {
            self.add(&directory.join(&file.name), layer_directory, file);
        }
        Ok(())
    }

    /// Adds a file, named by the path that the user knows it by.
    fn add(&mut self, path: &Path, layer_directory: &str, file: SourceFile) {
        let is_settings = file.name == SETTINGS_FILE;
        let name = path.to_string_lossy().into_owned();
        let file = Arc::new(SourceFile { name, ..file });
        if is_settings {
            self.settings.push((file, layer_directory.to_owned()))
        } else {
            self.files.push(file)
        }
    }

    /// Parses, merges and validates the files, including their mounts.
    ///
    /// # Errors
    /// Fails if mounted files cannot be read.
    pub fn judge(&self, rules: &Rules, decrypters: &Decrypters) -> Result<ValidationResult, Problem> {
        let mut rules = rules.clone();
        rules.layers = self.layers.clone();
        let (
            MergedSettings {
                settings,
                validate,
                owners,
            },
            of_settings,
        ) = self.merged_settings();
        let RepositorySettings {
            protect,
            mounts,
            collections,
            encrypted,
            mut warnings,
            ..
        } = settings.with_configured(&rules);
        let mounted = mounts.len();

        // The names of tree files and of their value files are relative to the working directory.
        let of_values = encrypted
            .iter()
            .map(|it| it.clone().below(directory_of(&it.declared.source.name)));
        let vault = decrypters.vault(&of_values.collect::<Vec<_>>());
        let evaluator = Evaluator {
            tree_files: &self.files,
            // Single files have no directory to read the mounts from.
            mounts: if self.directory.is_some() { &mounts } else { &[] },
            encrypted: &encrypted,
            rules: &rules,
            is_reference: false,
        };
        let Evaluated {
            desired,
            errors: mut diagnostics,
            warnings: of_mounts,
            mounts: mut expanded,
            rules,
        } = evaluator.evaluate(&mut &*self, vault)?;
        let rules = &rules;
        if self.directory.is_none() {
            expanded.mounts = mounts;
        }

        diagnostics.extend(of_settings);
        warnings.extend(
            self.files
                .iter()
                .flat_map(|file| treefile::warnings(file, &rules.secret_names)),
        );
        warnings.extend(of_mounts);
        warnings.extend(
            desired
                .iter()
                .flat_map(|desired| EncryptedFiles::not_compared(&encrypted, desired)),
        );

        // Links, ownership and `[[validate]]` rules are checked only on a tree without errors.
        if let Some(desired) = &desired
            && diagnostics.is_empty()
        {
            if self.directory.is_some() {
                warnings.extend(collections.warnings(desired));
            }
            warnings.extend(layer::precedence_warnings(desired, &expanded.mounts));
            warnings.extend(layer::dangling_links(&self.files, desired, rules));
            warnings.extend(
                owners
                    .iter()
                    .flat_map(|(file, ownership)| layer::ignored_znodes(file, ownership, desired)),
            );
            let faults = owners
                .iter()
                .flat_map(|(_, ownership)| json_faults(desired, ownership, &rules.secret_names));
            let found = self
                .validate(desired, faults.collect(), validate, &expanded.mounts, rules)
                .into_iter();
            let (warned, wrong): (Vec<_>, Vec<_>) = found.partition(|it| it.code.is_warning());
            warnings.extend(warned);
            diagnostics.extend(wrong);
        }

        let shown = |path: &PathBuf| printable(&path.to_string_lossy()).into_owned();
        Ok(ValidationResult {
            unmounted: layer::unmounted_warning(
                &expanded.all,
                self.committed.files.iter().map(String::as_str),
            ),
            skipped_layers: self.skipped_layers(&expanded.all).iter().map(shown).collect(),
            files: self.files.len(),
            mounted,
            has_settings: !self.settings.is_empty(),
            skips_mounts: mounted > 0 && self.directory.is_none(),
            desired,
            protect,
            diagnostics,
            warnings,
            unread: self.unread.iter().map(shown).collect(),
        })
    }

    /// Returns the directories inside the named ones whose tree files or repository file were not read.
    fn skipped_layers(&self, mounts: &[Mount]) -> BTreeSet<PathBuf> {
        let mounts = MountSources::new(mounts);
        let is_skipped = |directory: &&Path| {
            let around = self.named_layers.iter().filter(|it| directory.starts_with(it));
            let Some(around) = around.max() else {
                return false;
            };
            // If one layer in a directory was named, the others in it are those of other clusters.
            let is_inside = |layer: &PathBuf| layer != around && layer.starts_with(around);
            around != directory && !self.named_layers.iter().any(is_inside)
        };

        let files = self.committed.files.iter();
        let files = files.filter(|file| git::is_layer_file(file.as_bytes()) && mounts.uses(file).is_empty());
        let skipped = files
            .filter_map(|file| Path::new(file).parent())
            .filter(is_skipped);
        let root = self.directory.as_deref().unwrap_or(Path::new(""));
        let root = root.strip_prefix(".").unwrap_or(root);
        skipped.map(|directory| root.join(directory)).collect()
    }

    /// Returns the files below a directory, as a commit would hold them.
    fn below<'a>(&'a self, directory: &'a Path) -> AsCommitted<'a> {
        let limits = &self.limits;
        AsCommitted(DirectoryFiles { directory, limits }, &self.committed)
    }

    /// Returns `findings` and the other diagnostics about the data of znodes; each rule comes with its directory.
    fn validate(
        &self,
        desired: &DesiredTree,
        mut findings: Vec<Finding>,
        validate: Vec<(Rule, PathBuf)>,
        mounts: &[DeclaredMount],
        rules: &Rules,
    ) -> Vec<Diagnostic> {
        let layer_directory = validate
            .first()
            .map(|(_, layer_directory)| layer_directory.clone());
        let directory = &self.directory.clone().or(layer_directory).unwrap_or_default();
        let checks = match schemas::compile(validate, directory, &self.limits, &self.committed) {
            Ok(checks) => checks,
            Err(wrong) => return wrong,
        };

        findings.extend(checks.violations(desired, None, &rules.secret_names));
        let mut warnings = checks.content_warnings(desired, &rules.secret_names);
        warnings.retain(|warning| !findings.iter().any(|error| warning.repeats(error)));
        findings.extend(warnings);
        for fault in solr::contradictions(desired) {
            findings.push(Finding::of_fault(&fault, &rules.secret_names));
        }

        // The findings name znodes, while a diagnostic must point into a file.
        let sources = Sources {
            tree_files: self.files.clone(),
            mounts,
            rules,
            read: &mut |path| {
                let file = engine::regular_file(path, u64::MAX, &mut self.below(directory));
                let name = directory.join(path).to_string_lossy().into_owned();
                Some(SourceFile {
                    name,
                    ..file.ok()?.ok()?
                })
            },
        };
        let mut found = sources.diagnostics(findings);
        // Warn about rules that check no znode, unless the mounts were skipped because single files were
        // named: a rule may be for the mounted znodes.
        if self.directory.is_some() || mounts.is_empty() {
            found.extend(checks.idle(desired));
        }
        found
    }

    /// Returns the merged settings of all repository files, and their errors.
    fn merged_settings(&self) -> (MergedSettings<'_>, Vec<Diagnostic>) {
        let mut all = MergedSettings::default();
        let mut diagnostics = Vec::new();
        for (file, layer_directory) in &self.settings {
            let mut settings = match engine::repository_settings(file) {
                Ok(settings) => settings,
                Err(fault) => {
                    diagnostics.push(settings_diagnostic(file, fault));
                    continue;
                }
            };

            all.owners.push((file, settings.ownership.clone()));
            let directory = Path::new(&file.name).parent().unwrap_or(Path::new(""));
            all.validate.extend(
                settings
                    .validate
                    .drain(..)
                    .map(|rule| (rule, directory.to_owned())),
            );
            all.settings.add_layer(settings, layer_directory);
        }
        (all, diagnostics)
    }
}

impl NamedFiles for &TreeFiles {
    type Error = GitError;

    fn values(&mut self, tree_files: &[Arc<SourceFile>], rules: &Rules) -> Result<Option<Rules>, GitError> {
        let tree_files = tree_files.iter().map(|file| &**file);
        engine::with_file_values(rules, tree_files, &mut self.below(Path::new("")))
    }

    fn mounted(&mut self, of: &Evaluator<'_>, budget: &Budget) -> Result<MountedFiles, GitError> {
        let directory = self.directory.as_deref().unwrap_or(Path::new(""));
        engine::mounted(of, &mut self.below(directory), budget)
    }
}

/// The merged settings of all repository files.
#[derive(Default)]
struct MergedSettings<'a> {
    settings: RepositorySettings,
    /// Each validation rule with its directory.
    validate: Vec<(Rule, PathBuf)>,
    owners: Vec<(&'a Arc<SourceFile>, Ownership)>,
}

/// Returns the deepest common ancestor of these directories, which may be one of them.
fn common(paths: &[PathBuf]) -> PathBuf {
    let (first, others) = paths
        .split_first()
        .map_or((Path::new("."), paths), |(first, others)| (first, others));
    let holds_all = |above: &&Path| others.iter().all(|path| path.starts_with(above));
    first.ancestors().find(holds_all).unwrap_or(first).to_owned()
}

/// Returns a directory as it is spelled in the names of its files.
fn name_of(directory: &Path) -> String {
    let file = directory.join("x").to_string_lossy().into_owned();
    file.trim_end_matches("/x").to_owned()
}

/// Returns whether a settings file mounts anything, if it can be read.
fn mounts_anything(settings: Option<&SourceFile>) -> bool {
    let settings = settings.map(|file| engine::repository_settings(&Arc::new(file.clone())));
    settings.is_some_and(|settings| settings.map_or(true, |settings| !settings.mounts.is_empty()))
}

/// The result of validating a set of files.
pub struct ValidationResult {
    files: usize,
    /// The number of mounts.
    mounted: usize,
    has_settings: bool,
    /// Whether there are mounts and no directory to read their files from.
    pub skips_mounts: bool,
    /// The directories with tree files or a repository file that were not read; safe to print.
    pub skipped_layers: Vec<String>,
    /// The desired tree. If there are diagnostics, it is good only for counting.
    pub desired: Option<DesiredTree>,
    /// The globs that the repository's settings protect.
    protect: Vec<Glob>,
    pub diagnostics: Vec<Diagnostic>,
    /// Constructs that are valid but probably unintended.
    pub warnings: Vec<Diagnostic>,
    /// Files whose names resemble those of tree files, but that a sync doesn't read.
    pub unread: Vec<String>,
    /// Names the files beside mounted ones that no mount covers, which may be intended.
    pub unmounted: Option<String>,
}

impl ValidationResult {
    /// Returns the result as a report. Values of properties that look secret, including the names in `secrets`, are
    /// masked.
    pub fn report(&self, secrets: &SecretNames) -> ValidationReport {
        ValidationReport {
            files: self.files,
            mounts: self.mounted,
            znodes: self.desired.as_ref().map_or(0, |desired| desired.tree.len()),
            protect: self.protect.iter().map(|glob| glob.as_str().to_owned()).collect(),
            diagnostics: diagnostics::reports(&self.diagnostics, secrets),
            warnings: diagnostics::reports(&self.warnings, secrets),
            unread: self.unread.clone(),
            skipped_layers: self.skipped_layers.clone(),
            skips_mounts: self.skips_mounts,
            settings: self.has_settings.then(|| SETTINGS_FILE.to_owned()),
        }
    }
}

/// Converts an error in a repository file into a diagnostic.
pub(crate) fn settings_diagnostic(file: &Arc<SourceFile>, fault: SettingsFault) -> Diagnostic {
    let help = fault.hint().to_owned();
    let place = Label::new(&file.readable(), fault.span.unwrap_or(0..0));
    Diagnostic::new(SettingsFault::CODE, fault.message, place).with_help(help)
}
