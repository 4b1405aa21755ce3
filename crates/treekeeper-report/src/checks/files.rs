//! The results of validating and formatting tree files, which need no server.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::counted;

use super::diagnostics::DiagnosticReport;

/// The result of validating the files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ValidationReport {
    /// The number of tree files.
    pub files: usize,
    /// The number of mounts.
    #[serde(skip_serializing_if = "is_zero")]
    pub mounts: usize,
    /// The number of znodes that the files define.
    pub znodes: usize,
    /// The globs that the repository's settings protect.
    pub protect: Vec<String>,
    pub diagnostics: Vec<DiagnosticReport>,
    /// Warnings about content that is valid but probably unintended.
    pub warnings: Vec<DiagnosticReport>,
    /// Files whose names resemble those of tree files, but that a sync does not read.
    pub unread: Vec<String>,
    /// Subdirectories with tree files or a repository file, which were not checked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped_layers: Vec<String>,
    /// Whether the mounted files were not checked.
    #[serde(skip)]
    pub skips_mounts: bool,
    /// The name of the settings file, if there is one.
    #[serde(skip)]
    pub settings: Option<String>,
}

fn is_zero(number: &usize) -> bool {
    *number == 0
}

impl ValidationReport {
    /// Returns the sentence about files without errors.
    pub fn sentence(&self) -> String {
        let protects = match &self.settings {
            None => String::new(),
            Some(_) if self.mounts > 0 && self.protect.is_empty() => String::new(),
            Some(name) => format!("; {name} protects {}", counted(self.protect.len(), "glob")),
        };
        let warned = match self.warnings.len() + self.unread.len() {
            0 => String::new(),
            warnings => format!("; {}", counted(warnings, "warning")),
        };
        if self.skips_mounts || !self.skipped_layers.is_empty() {
            return format!(
                "Partly checked: no errors in {}{protects}{warned}.",
                self.contents()
            );
        }
        format!("Valid: {}{protects}{warned}.", self.contents())
    }

    /// Returns how many files, mounts and znodes there are.
    pub fn contents(&self) -> String {
        let mounts = match self.mounts {
            0 => String::new(),
            mounts => format!("{}, ", counted(mounts, "mount")),
        };
        let files = counted(self.files, "file");
        let znodes = counted(self.znodes, "znode");
        if self.files == 0 && self.mounts > 0 {
            return format!("{mounts}{znodes}");
        }
        format!("{files}, {mounts}{znodes}")
    }
}

/// The formatting state of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FileForm {
    Canonical,
    /// The file is not canonical, and was only checked.
    NotCanonical,
    /// The file was rewritten in canonical form.
    Formatted,
    /// The file has errors and was left unchanged.
    Invalid,
}

/// A file and its formatting state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FileReport {
    pub file: String,
    pub state: FileForm,
}

/// The result of formatting files, or of checking their formatting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FormatReport {
    pub files: Vec<FileReport>,
    /// The diagnostics of invalid files.
    pub diagnostics: Vec<DiagnosticReport>,
}
