//! Assembles the files of a commit or a working copy into its tree: values, layers, mounts and then decryption.

use std::sync::Arc;

use treekeeper_model::{DesiredTree, SourceFile};
use treekeeper_treefile::Diagnostic;
use treekeeper_treefile::budget::Budget;

use crate::{DeclaredMount, EncryptedFiles, ExpandedMounts, MountedFile, Rules, Vault, mount_within};

/// The expanded mounts with the files of each, or the errors in their listings.
pub type MountedFiles = Result<(ExpandedMounts, Vec<Vec<MountedFile>>), Vec<Diagnostic>>;

/// The files that tree files and mounts name.
pub trait NamedFiles {
    type Error;

    /// Returns the rules with the files that the values of these tree files name; `None` if they name none.
    ///
    /// # Errors
    /// Fails if the files cannot be read.
    fn values(&mut self, tree_files: &[Arc<SourceFile>], rules: &Rules)
    -> Result<Option<Rules>, Self::Error>;

    /// Reads the files of the evaluator's mounts.
    ///
    /// # Errors
    /// Fails if the files cannot be read.
    fn mounted(&mut self, of: &Evaluator<'_>, budget: &Budget) -> Result<MountedFiles, Self::Error>;
}

/// The definitions of one commit.
pub struct Evaluator<'a> {
    pub tree_files: &'a [Arc<SourceFile>],
    pub mounts: &'a [DeclaredMount],
    /// The `[[encrypted]]` sections, relative to the same directory as the mounts.
    pub encrypted: &'a [EncryptedFiles],
    pub rules: &'a Rules,
    /// Whether this is the reference for the incremental `Assembly`. It does without that, and ends at the first step
    /// that has errors.
    pub is_reference: bool,
}

/// The tree of a commit, as far as it could be assembled.
pub struct Evaluated {
    /// With errors, it is good only for counting.
    pub desired: Option<DesiredTree>,
    pub errors: Vec<Diagnostic>,
    /// The warnings about the mounts.
    pub warnings: Vec<Diagnostic>,
    pub mounts: ExpandedMounts,
    /// The rules with the files that values name.
    pub rules: Rules,
}

impl Evaluator<'_> {
    /// Assembles the tree. The rules of `vault` are relative to the same directory as the names of the tree files.
    ///
    /// # Errors
    /// Fails if the files cannot be read.
    pub fn evaluate<F: NamedFiles>(&self, files: &mut F, mut vault: Vault) -> Result<Evaluated, F::Error> {
        // Encrypted files are placeholders until the tree is complete, so that no error can quote them.
        let mut rules = files
            .values(self.tree_files, self.rules)?
            .unwrap_or_else(|| self.rules.clone());
        vault.replace_encrypted_values(&mut rules.files);
        vault.rules = self.encrypted.into();

        let read = if self.is_reference {
            crate::read_non_incrementally
        } else {
            crate::read
        };
        let (desired, errors) = read(self.tree_files, &rules);
        let mut evaluated = Evaluated {
            desired: None,
            errors,
            warnings: Vec::new(),
            mounts: ExpandedMounts::default(),
            rules,
        };
        let Some(desired) = desired.filter(|_| evaluated.errors.is_empty() || !self.is_reference) else {
            return Ok(evaluated);
        };

        let limits = &self.rules.layer_limits;
        let mounted = if self.mounts.is_empty() {
            Ok(desired)
        } else {
            let budget = &Budget::resumed(limits.expanded_bytes, desired.expanded_bytes);
            files.mounted(self, budget)?.and_then(|(mounts, contents)| {
                let mut layers = Vec::from_iter(mounts.mounts.iter().cloned().zip(contents));
                for (declared, contents) in &mut layers {
                    vault.seal_mount(declared, contents, limits, budget)?;
                }
                let (mut desired, warnings) = mount_within(desired, layers, limits, budget)?;
                desired.directories = Arc::clone(&mounts.directories);
                evaluated.warnings = warnings;
                evaluated.mounts = mounts;
                Ok(desired)
            })
        };
        match mounted.and_then(|desired| vault.open(desired, limits)) {
            Ok(desired) => evaluated.desired = Some(desired),
            Err(errors) => evaluated.errors.extend(errors),
        }
        Ok(evaluated)
    }
}

impl Evaluated {
    /// Takes the tree out.
    ///
    /// # Errors
    /// The errors in the files.
    pub fn take_tree(&mut self) -> Result<DesiredTree, Vec<Diagnostic>> {
        let errors = std::mem::take(&mut self.errors);
        self.desired.take().filter(|_| errors.is_empty()).ok_or(errors)
    }
}
