//! The repository that `init --add` extends.

use std::path::{Path, PathBuf};

use treekeeper_adoption::AdoptedSubtree;
use treekeeper_engine::Decrypters;
use treekeeper_git::{self as git, ReadLimits, SETTINGS_FILE};
use treekeeper_model::code::Code;
use treekeeper_model::file_path::spelled;
use treekeeper_model::{
    DesiredTree, Layout, Mount, OnDrift, Ownership, Problem, ZnodePath, phrase, printable, shell_word,
};
use treekeeper_sources::{EncryptedFiles, Rules};

use crate::authoring::repository_file::RepositoryFile;
use crate::authoring::validate::TreeFiles;
use crate::authoring::worktree::{has_tree, has_tree_files, layers_at};
use crate::settings::Settings;

/// A repository in a working tree, as it was before the command.
pub struct ExistingRepository {
    /// The directories of its layers, the lowest first.
    pub layers: Vec<PathBuf>,
    /// The last layer, which gets the new files.
    pub directory: PathBuf,
    /// The mounts of the last layer.
    pub mounts: Vec<Mount>,
    /// The `leaves` directories of the other layers.
    pub lower_directories: Vec<Mount>,
    /// The `[[encrypted]]` rules of all layers, relative to `top`.
    encrypted: Vec<EncryptedFiles>,
    /// The top of the clone.
    top: PathBuf,
    pub ownership: Ownership,
    on_drift: Option<OnDrift>,
    /// `None` if the files define no znode.
    desired: Option<DesiredTree>,
    rules: Rules,
    limits: ReadLimits,
}

impl ExistingRepository {
    /// Reads the repository that `directory` belongs to; `None` if there is none. Without `git.path`, its layers are
    /// those of the cluster's last sync.
    ///
    /// # Errors
    /// Fails if the files cannot be read, or are invalid.
    pub fn find(
        settings: &Settings,
        synced_layers: Option<&str>,
        directory: &Path,
    ) -> Result<Option<ExistingRepository>, Problem> {
        let Ok(absolute) = directory.canonicalize() else {
            return Ok(None);
        };
        let configured = settings.meaning().path;
        let with_files = |path: &str| {
            let layers = layers_at(path, &absolute);
            layers.iter().any(|layer| has_tree(layer)).then_some(layers)
        };
        let synced = synced_layers.and_then(|path| Some((path, with_files(path)?)));
        let layers = match (with_files(&configured), synced) {
            (_, Some((_, layers))) if configured == "." => layers,
            (Some(layers), _) => layers,
            // A new repository beside the cluster's layers would replace them.
            (None, Some((path, _))) => return Err(no_such_layers(&configured, path)),
            (None, None) => return Ok(None),
        };
        let Some(last) = layers.last() else {
            return Ok(None);
        };

        let rules = settings.rules();
        let mut repository = ExistingRepository {
            directory: last.clone(),
            layers: layers.clone(),
            mounts: Vec::new(),
            lower_directories: Vec::new(),
            encrypted: Vec::new(),
            top: git::top_of_clone(&absolute).unwrap_or(&absolute).to_owned(),
            ownership: rules.ownership.clone(),
            on_drift: None,
            desired: None,
            rules,
            limits: settings.read_limits(),
        };
        for layer in &layers {
            let settings = RepositoryFile::read(layer)?.settings;
            repository.ownership = repository.ownership.with(&settings.ownership);
            repository.on_drift = repository.on_drift.max(settings.on_drift);
            let name = repository.name_of(layer);
            repository
                .encrypted
                .extend(settings.encrypted.into_iter().map(|rule| rule.below(&name)));

            let mounts = settings.mounts.into_iter().map(|declared| declared.mount);
            if layer == last {
                repository.mounts = mounts.collect();
            } else {
                let is_directory =
                    |mount: &Mount| mount.layout == Layout::Leaves && !layer.join(&mount.from).is_file();
                repository.lower_directories.extend(mounts.filter(is_directory));
            }
        }
        repository.desired = repository.evaluate()?.map_err(|(code, error)| {
            Problem::error(format!("the repository is invalid: {error}; nothing was written"))
                .with_code(code)
                .with_hint("list the errors with `treekeeper validate`")
        })?;
        Ok(Some(repository))
    }

    /// Refuses a subtree that overlaps a managed root or an ignored subtree, unless `[ownership]` lists exactly it.
    ///
    /// # Errors
    /// Fails if the files already manage the subtree or a part of it.
    pub fn check_unmanaged(&self, path: &ZnodePath) -> Result<(), Problem> {
        // The operator can delete an entry for exactly this path afterwards, but not a wider one.
        let cursor = self.ownership.at(path);
        if let Some(rule) = cursor
            .rule()
            .filter(|rule| cursor.is_ignored() && &*rule.written != path.as_str())
        {
            let message = format!(
                "cannot adopt {}: {rule}; nothing was written",
                printable(path.as_str())
            );
            return Err(Problem::refused(message).with_hint("narrow the ignore rule first"));
        }
        let Some(desired) = &self.desired else {
            return Ok(());
        };
        let refused = |message: String| {
            Problem::refused(format!("{}; nothing was written", printable(&message)))
                .with_code(Code::MOUNTED_TWICE)
        };
        let is_defined = desired.tree.find(path).is_some();
        match desired.root_of(path) {
            Some(root) if is_defined || !self.ownership.ignores(path) => {
                let within = if root == &path.as_str()[1..] {
                    String::new()
                } else {
                    format!(" as part of /{root}")
                };
                Err(
                    refused(format!("{} is already managed{within}", path.as_str())).with_hint(phrase!(
                        "to copy the live values into the files, run `treekeeper capture {}`",
                        shell_word(path.as_str())
                    )),
                )
            }
            _ => {
                let mut roots = desired
                    .roots_near(path)
                    .map(|(root, _)| ZnodePath::root().join(root));
                let Some(inner) = roots.find(|root| root.is_within(path)) else {
                    return Ok(());
                };
                Err(refused(format!(
                    "{} contains {}, which is already managed",
                    path.as_str(),
                    inner.as_str()
                ))
                .with_hint("add the unmanaged subtrees individually with `treekeeper init --add PATH`"))
            }
        }
    }

    /// Warns of the settings that do not suit these new subtrees, and that the command leaves as they are.
    pub fn warnings(&self, roots: &[AdoptedSubtree]) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.on_drift != Some(OnDrift::NeverOverwrite) {
            warnings.push(format!(
                "{SETTINGS_FILE} does not set `on_drift = \"never-overwrite\"`, so a sync can overwrite an \
                 application's changes to the adopted znodes"
            ));
        }
        for root in roots {
            let cursor = self.ownership.at(&root.path);
            let rule = cursor.rule().filter(|_| cursor.is_ignored());
            warnings.extend(rule.map(|rule| rule.overriding(&root.path)));
        }
        warnings
    }

    /// Returns whether a sync would try to decrypt a file of the last layer.
    pub(super) fn is_encrypted(&self, file: &str) -> bool {
        EncryptedFiles::of(&self.encrypted, &self.name_of(&self.directory.join(file))).is_some()
    }

    /// Warns if a sync would try to decrypt a new file of the last layer.
    pub(super) fn encryption_warning(&self, file: &str) -> Option<String> {
        if !self.is_encrypted(file) {
            return None;
        }
        Some(format!(
            "{} matches an [[encrypted]] rule, so it is not staged: encrypt it in place, and `git add` it \
             before you commit",
            printable(&self.name_of(&self.directory.join(file)))
        ))
    }

    /// Returns a path as a commit spells it.
    fn name_of(&self, path: &Path) -> String {
        spelled(&path.strip_prefix(&self.top).unwrap_or(path).to_string_lossy())
    }

    /// Checks that the files on disk are valid, and have gained no znodes but those of `roots`.
    pub(super) fn check_extended(&self, roots: &[ZnodePath]) -> Result<(), Problem> {
        let hint = "adjust the mount or rule that covers the new files, or write them elsewhere with \
            `treekeeper export --layout files --mount PATH DIRECTORY`";
        let extended = self.evaluate()?.map_err(|(code, error)| {
            Problem::error(format!(
                "the new files would be invalid: {error}; nothing was written"
            ))
            .with_code(code)
            .with_hint(hint)
        })?;
        let Some(extended) = extended else {
            return Ok(());
        };

        let is_expected = |path: &ZnodePath| {
            roots
                .iter()
                .any(|root| path.is_within(root) || root.is_within(path))
                || self
                    .desired
                    .as_ref()
                    .is_some_and(|old| old.tree.find(path).is_some())
        };
        let mut paths = extended.tree.walk().map(|id| extended.tree.path(id));
        match paths.find(|path| !is_expected(path)) {
            None => Ok(()),
            Some(path) => Err(Problem::error(format!(
                "an existing mount would also deploy the new files to {}; nothing was written",
                printable(path.as_str())
            ))
            .with_code(Code::MOUNTED_TWICE)
            .with_hint(hint)),
        }
    }

    /// Returns the tree that the files on disk define, or their first error.
    fn evaluate(&self) -> Result<Result<Option<DesiredTree>, (Code, String)>, Problem> {
        let mut layers = Vec::new();
        for layer in &self.layers {
            if has_tree_files(layer) || !RepositoryFile::read(layer)?.settings.mounts.is_empty() {
                layers.push(layer.clone());
            }
        }
        if layers.is_empty() {
            return Ok(Ok(None));
        }
        let result = TreeFiles::read(&layers, &self.limits, &self.rules)?
            .judge(&self.rules, &Decrypters::default())?;
        // A rule that Dubbo ignores is adopted as it is, and does not make a commit invalid.
        let mut errors = result
            .diagnostics
            .iter()
            .filter(|it| it.code != Code::UNREADABLE_RULE);
        Ok(match errors.next() {
            Some(error) => Err((error.code, printable(&error.message).into_owned())),
            None => Ok(result.desired),
        })
    }
}

/// Returns the error for layers without files in a clone that has the cluster's layers.
fn no_such_layers(configured: &str, synced: &str) -> Problem {
    let [configured, synced] = [configured, synced].map(|path| printable(path).replace(':', ", "));
    Problem::error(format!(
        "{configured} has no tree files or repository file, and the cluster is synced from {synced}; nothing \
         was written"
    ))
    .with_code(Code::NO_TREE_FILES)
    .with_hint("correct --path, or `path` in [git]")
}
