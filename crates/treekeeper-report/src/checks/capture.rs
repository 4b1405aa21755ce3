//! The report of `capture`: the drift that was written to the working copy, and the drift that was skipped.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_adoption::capture::{Capture, DriftedZnode};
use treekeeper_model::{NAMED_REVIEW_MAX, Revision, counted, file_path, listed, printable};

use crate::line::Line;

/// The result of a capture. File paths are relative to the top of the clone.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CaptureReport {
    /// The deployed commit that the live tree was compared with.
    #[schemars(with = "String")]
    pub revision: Revision,
    /// Whether no file was written.
    pub dry_run: bool,
    pub captured: Vec<CapturedZnode>,
    pub skipped: Vec<SkippedZnode>,
    pub files: Vec<EditedFile>,
    /// The `create_only` znodes that differ from their files; only a capture of their own path takes them.
    pub create_only: Vec<String>,
    /// The znodes of the files that were not compared, because they are ignored.
    pub ignored: Vec<String>,
}

/// A znode whose drift is captured in the working copy.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CapturedZnode {
    pub path: String,
    /// The kind of drift: `created`, `changed` or `deleted`.
    pub drift: &'static str,
    /// Empty if the working copy had the change already.
    pub files: Vec<String>,
}

/// A znode whose drift is not captured.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct SkippedZnode {
    pub path: String,
    pub drift: &'static str,
    /// `conflict`, `invalid`, `secret`, `encrypted` or `inexpressible`.
    pub cause: &'static str,
    pub reason: String,
}

/// A file that was written or deleted.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct EditedFile {
    /// Relative to the top of the clone.
    pub file: String,
    pub deleted: bool,
    /// Whether the file contains values that plans mask as secrets.
    pub secrets: bool,
    /// Whether `git add` would ignore the file.
    pub ignored: bool,
}

/// Returns the warning about a written file that contains secrets.
pub fn secret_warning(file: &str) -> String {
    format!(
        "{} may contain a secret; check the file before you commit it",
        printable(file)
    )
}

impl CaptureReport {
    /// Returns the report of a capture whose file paths are relative to `directory`.
    pub fn new(
        capture: &Capture,
        drift: &[DriftedZnode],
        directory: &str,
        revision: Revision,
    ) -> CaptureReport {
        let name = |file: &String| file_path::below(directory, file);
        let word = |znode: &DriftedZnode| match (&znode.deployed, &znode.live) {
            (None, _) => "created",
            (_, None) => "deleted",
            _ => "changed",
        };

        let captured = drift.iter().filter_map(|znode| {
            let files = capture.captured.get(&znode.path)?;
            Some(CapturedZnode {
                path: znode.path.as_str().to_owned(),
                drift: word(znode),
                files: files.iter().map(name).collect(),
            })
        });

        let skipped = drift.iter().filter_map(|znode| {
            let reason = capture.skipped.get(&znode.path)?;
            Some(SkippedZnode {
                path: znode.path.as_str().to_owned(),
                drift: word(znode),
                cause: reason.word(),
                reason: reason.to_string(),
            })
        });

        let files = capture.files.iter().map(|(file, bytes)| EditedFile {
            file: name(file),
            deleted: bytes.is_none(),
            secrets: capture.secret_files.contains(file),
            ignored: false,
        });

        CaptureReport {
            revision,
            dry_run: false,
            captured: captured.collect(),
            skipped: skipped.collect(),
            files: files.collect(),
            create_only: Vec::new(),
            ignored: Vec::new(),
        }
    }

    /// Returns a line for each captured znode with its files, and a summary.
    pub fn text(&self) -> String {
        if self.captured.is_empty() && self.skipped.is_empty() {
            if !self.create_only.is_empty() || !self.ignored.is_empty() {
                return "Nothing to capture, apart from the znodes that [ownership] leaves to \
                        applications.\n"
                    .to_owned();
            }
            return format!(
                "Nothing to capture: the live tree matches {:.12}.\n",
                self.revision
            );
        }

        let line = |znode: &CapturedZnode| {
            // Name only those of the znode's files that the capture has changed in the end.
            let edited = |file: &&String| self.files.binary_search_by(|it| it.file.cmp(file)).is_ok();
            let files: Vec<&str> = znode.files.iter().filter(edited).map(String::as_str).collect();
            let files = match (znode.files.is_empty(), files.is_empty()) {
                (true, _) => " (already in the working copy)".to_owned(),
                (_, true) => String::new(),
                _ => format!(" ({})", files.join(", ")),
            };
            format!(
                "{}\n",
                printable(&format!("{} {}{files}", znode.drift, znode.path))
            )
        };

        let verb = if self.dry_run { "Would capture" } else { "Captured" };
        let znodes = counted(self.captured.len(), "znode");
        let files = counted(self.files.len(), "file");
        self.captured.iter().map(line).collect::<String>() + &format!("{verb} {znodes} in {files}.\n")
    }

    /// Returns the warnings about files, and about each znode that is not captured.
    pub fn warnings(&self) -> Vec<Line> {
        let secrets = self
            .files
            .iter()
            .filter(|it| it.secrets)
            .map(|it| secret_warning(&it.file));
        let ignored = self.files.iter().filter(|it| it.ignored);
        let ignored = ignored.map(|edited| {
            format!(
                "git ignores {}: add the file with `git add --force`",
                printable(&edited.file)
            )
        });

        let skipped = self.skipped.iter().map(|znode| {
            let SkippedZnode {
                path, drift, reason, ..
            } = znode;
            printable(&format!("{path} was {drift}, but cannot be captured: {reason}")).into_owned()
        });

        // The `[ownership]` rules leave these znodes to applications, so their changes are not drift.
        let owned = [
            (
                &self.create_only,
                "these create_only znodes differ from their files but are captured only if you specify their \
                 paths",
            ),
            (
                &self.ignored,
                "these znodes are defined in the files but ignored, so they were not compared",
            ),
        ];
        let owned = owned.into_iter().filter(|(paths, _)| !paths.is_empty());
        let owned = owned.map(|(paths, what)| {
            printable(&format!("{what}: {}", listed(paths, NAMED_REVIEW_MAX))).into_owned()
        });

        secrets
            .chain(ignored)
            .chain(skipped)
            .chain(owned)
            .map(Line::warning)
            .collect()
    }
}
