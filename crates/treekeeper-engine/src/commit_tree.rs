//! Builds the desired tree of a commit from all of its files: tree files, value files, settings and mounts.
//!
//! This full read is the reference implementation and reports the errors. The incremental read in `revise` must agree
//! with it.

use std::collections::HashMap;
use std::sync::Arc;

use treekeeper_git::{CommitFiles, Entry, GitError, Mirror, ReadLimits, TreeFiles, is_settings_file};
use treekeeper_model::{DesiredTree, Failure, Revision, SourceFile};
use treekeeper_sources::validation::{Checks, ValidationSummary};
use treekeeper_sources::{
    Assembly, DeclaredMount, Evaluated, Evaluator, ExpandedMounts, MountedFiles, NamedFiles, Rules,
};
use treekeeper_sync::operation::{Evaluation, ValidFiles};
use treekeeper_treefile::Diagnostic;
use treekeeper_treefile::budget::Budget;

use super::decrypt::Decrypters;
use super::file_values::with_file_values;
use super::mounts::mounted;
use super::settings::{RepositorySettings, settings_of};

/// The desired tree and the settings of a valid commit.
pub(super) struct CommitTree {
    pub desired: DesiredTree,
    /// Includes the mounts of the machine configuration.
    pub settings: Arc<RepositorySettings>,
    pub mounts: Arc<ExpandedMounts>,
    pub listing: Listing,
    /// The base for the incremental read of the next commit; `None` after a full read.
    pub assembly: Option<Assembly>,
    /// An upper bound of the bytes of all files: tree files, settings, values and mounts.
    pub bytes: u64,
    /// The validation rules that the tree has passed.
    pub checks: Checks,
    pub validated: ValidationSummary,
}

/// The tree files of a commit. A clone shares them.
#[derive(Clone)]
pub(super) struct Listing {
    pub files: Vec<Arc<Entry>>,
    /// The index of each file in `files`, by name.
    pub places: Arc<HashMap<Vec<u8>, usize>>,
    /// The names of the tree files, followed by the source paths of the mounts.
    names: Arc<[String]>,
    unread: Vec<String>,
}

/// A reader for one commit in a mirror.
pub(super) struct CommitReader<'a> {
    pub mirror: &'a mut Mirror,
    pub revision: &'a Revision,
    pub limits: ReadLimits,
    pub rules: &'a Rules,
    pub decrypters: Decrypters,
}

/// Why a commit has no tree.
pub(super) enum CommitTreeError {
    Failed(Failure),
    Invalid(Vec<Diagnostic>),
}

impl From<Failure> for CommitTreeError {
    fn from(failure: Failure) -> CommitTreeError {
        CommitTreeError::Failed(failure)
    }
}

impl From<Vec<Diagnostic>> for CommitTreeError {
    fn from(diagnostics: Vec<Diagnostic>) -> CommitTreeError {
        CommitTreeError::Invalid(diagnostics)
    }
}

impl CommitTreeError {
    /// Converts the error into the answer to an operation's request.
    pub fn answer(self) -> Result<Evaluation, Failure> {
        match self {
            CommitTreeError::Invalid(diagnostics) => Ok(Err(diagnostics)),
            CommitTreeError::Failed(failure) => Err(failure),
        }
    }
}

impl CommitTree {
    /// Returns the tree as the answer to an operation's request.
    pub fn answer(&self) -> ValidFiles {
        ValidFiles {
            names: Arc::clone(&self.listing.names),
            desired: Arc::new(DesiredTree {
                ownership: self.settings.ownership.clone(),
                acl_rules: Arc::clone(&self.settings.acl_rules),
                on_drift: self.settings.on_drift.unwrap_or_default(),
                allowances: self.settings.allowances.as_slice().into(),
                ..self.desired.clone()
            }),
            mounts: Arc::clone(&self.mounts.all),
            protect: self.settings.protect.clone(),
            unread: self.listing.unread.clone(),
            validated: self.validated.clone(),
        }
    }
}

impl Listing {
    /// Returns the listing of these files, excluding settings files.
    pub fn new(TreeFiles { mut files, unread }: TreeFiles, mounts: &[DeclaredMount]) -> Listing {
        files.retain(|file| !is_settings_file(&file.name));
        let mounted = mounts.iter().map(|declared| declared.mount.from.as_str());
        Listing {
            places: Arc::new(files.iter().map(|file| file.name.clone()).zip(0..).collect()),
            names: files
                .iter()
                .map(Entry::text)
                .chain(mounted)
                .map(str::to_owned)
                .collect(),
            files: files.into_iter().map(Arc::new).collect(),
            unread,
        }
    }

    /// Returns the total size of the files, in bytes.
    pub fn bytes(&self) -> u64 {
        self.files.iter().filter_map(|file| file.bytes).sum()
    }
}

impl CommitReader<'_> {
    /// Reads all files of the commit, and reports their errors.
    pub(crate) fn read_in_full(&mut self) -> Result<CommitTree, CommitTreeError> {
        let (files, settings) = read_files_and_settings(self.mirror, self.revision, &self.limits)?;
        let settings = settings.with_configured(self.rules);

        let mut evaluated = self.evaluate(&Vec::from_iter(files.into_iter().map(Arc::new)), &settings)?;
        let desired = evaluated.take_tree()?;
        let mounts = evaluated.mounts;

        // Take the size of the mounted files and value files before `checks` reads the schemas and resets the
        // count.
        let bytes_below = self.mirror.take_bytes_below();
        let checks = self.checks(&settings)?;
        self.validate(&desired, &mounts.mounts, &checks)?;

        let listed = self
            .mirror
            .list_files(self.revision, &self.limits)
            .map_err(Failure::from)?;
        let listing = Listing::new(listed, &settings.mounts);
        Ok(CommitTree {
            validated: checks.validated(&desired, &settings.warnings),
            desired,
            bytes: listing.bytes() + bytes_below,
            listing,
            settings: Arc::new(settings),
            mounts: Arc::new(mounts),
            assembly: None,
            checks,
        })
    }

    /// Assembles the commit, whose tree files and settings these are.
    pub(crate) fn evaluate(
        &mut self,
        tree_files: &[Arc<SourceFile>],
        settings: &RepositorySettings,
    ) -> Result<Evaluated, Failure> {
        let evaluator = Evaluator {
            tree_files,
            mounts: &settings.mounts,
            encrypted: &settings.encrypted,
            rules: self.rules,
            is_reference: true,
        };
        let vault = self.decrypters.vault(&settings.encrypted);
        Ok(evaluator.evaluate(self, vault)?)
    }
}

impl NamedFiles for CommitReader<'_> {
    type Error = GitError;

    fn values(&mut self, tree_files: &[Arc<SourceFile>], rules: &Rules) -> Result<Option<Rules>, GitError> {
        let mut files = CommitFiles::new(self.mirror, self.revision, &self.limits);
        with_file_values(rules, tree_files.iter().map(|file| &**file), &mut files)
    }

    fn mounted(&mut self, of: &Evaluator<'_>, budget: &Budget) -> Result<MountedFiles, GitError> {
        let mut files = CommitFiles::new(self.mirror, self.revision, &self.limits).in_directories();
        mounted(of, &mut files, budget)
    }
}

/// Returns all tree files of a commit, and its repository settings.
pub(super) fn read_files_and_settings(
    mirror: &mut Mirror,
    revision: &Revision,
    limits: &ReadLimits,
) -> Result<(Vec<SourceFile>, RepositorySettings), Failure> {
    let files = mirror.read(revision, limits)?;
    let is_settings = |file: &SourceFile| is_settings_file(file.name.as_bytes());
    let (settings, files) = files.into_iter().partition(is_settings);
    Ok((files, settings_of(settings, revision)?))
}
