//! What was found in tree files without a server: by checking all of them, and by putting them into canonical
//! form.

use schemars::JsonSchema;
use serde::Serialize;

use super::counted;
use super::diagnostics::DiagnosticReport;

/// What a check of files has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ValidationReport {
    /// The number of tree files.
    pub files: usize,
    /// The number of mounts beside them.
    #[serde(skip_serializing_if = "is_zero")]
    pub mounts: usize,
    /// The number of znodes they desire.
    pub znodes: usize,
    /// The globs that the repository's settings protect.
    pub protect: Vec<String>,
    pub diagnostics: Vec<DiagnosticReport>,
    /// What is valid but most likely not meant.
    pub warnings: Vec<DiagnosticReport>,
    /// Files that are named almost as tree files are, and that a sync doesn't read.
    pub unread: Vec<String>,
    /// The name of the settings file, if there is one.
    #[serde(skip)]
    pub settings: Option<String>,
}

fn is_zero(number: &usize) -> bool {
    *number == 0
}

impl ValidationReport {
    /// Returns the sentence about valid files.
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
        format!("Valid: {}{protects}{warned}.", self.contents())
    }

    /// Returns how many files, mounts and znodes there are.
    pub fn contents(&self) -> String {
        let mounts = match self.mounts {
            0 => String::new(),
            mounts => format!("{}, ", counted(mounts, "mount")),
        };
        let (files, znodes) = (counted(self.files, "file"), counted(self.znodes, "znode"));
        if self.files == 0 && self.mounts > 0 {
            return format!("{mounts}{znodes}");
        }
        format!("{files}, {mounts}{znodes}")
    }
}

/// The form of a file, or what was done to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FileForm {
    Canonical,
    /// It is not canonical, and was only checked.
    NotCanonical,
    /// It was not canonical, and is now.
    Formatted,
    /// It has errors and was left as it is.
    Invalid,
}

/// A file and its form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FileReport {
    pub file: String,
    pub state: FileForm,
}

/// What was found about the form of files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FormatReport {
    pub files: Vec<FileReport>,
    /// The diagnostics of invalid files.
    pub diagnostics: Vec<DiagnosticReport>,
}
