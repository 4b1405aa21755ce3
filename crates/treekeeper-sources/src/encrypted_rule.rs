//! `[[encrypted]]` sections: which files are encrypted.

use treekeeper_model::FilePattern;
use treekeeper_treefile::Label;

/// An `[[encrypted]]` section; if several match a file, the last section applies.
#[derive(Clone, Debug)]
pub struct EncryptedFiles {
    pub files: Vec<FilePattern>,
    /// The name of a `[decrypt.NAME]` section.
    pub with: String,
    /// The suffix to remove from file names.
    pub suffix: String,
    /// The directory of the repository file, relative to the same base as file names.
    pub beside: String,
    pub declared: Label,
}

impl EncryptedFiles {
    /// Returns the section that makes a file encrypted. The sections of one layer apply to the files of all.
    pub fn of<'r>(rules: &'r [EncryptedFiles], file: &str) -> Option<&'r EncryptedFiles> {
        rules.iter().rfind(|rule| {
            let below = file
                .strip_prefix(&rule.beside)
                .and_then(|rest| rest.strip_prefix('/'));
            rule.files
                .iter()
                .any(|pattern| pattern.matches(below.unwrap_or(file)))
        })
    }

    /// Returns the section with the directory of its repository file set.
    pub fn below(self, directory: &str) -> EncryptedFiles {
        EncryptedFiles {
            beside: directory.to_owned(),
            ..self
        }
    }

    /// Returns a file's name without the suffix.
    pub fn plain_name<'n>(&self, file: &'n str) -> &'n str {
        file.strip_suffix(&self.suffix).unwrap_or(file)
    }
}
