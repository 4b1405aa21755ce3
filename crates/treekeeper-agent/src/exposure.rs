//! Keeps a deploy or a repair from putting decrypted data into a file that all users of the host can read.
//!
//! Nothing here changes a mode: the application that reads the file may depend on it.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use treekeeper_app::settings::agent_file::FileSettings;
use treekeeper_convergence::Failed;

use super::files::Rendered;
use super::sources::Sources;

const READ_BY_OTHERS: u32 = 0o004;

/// Checks the files of a deploy, and returns those that later deploys may give decrypted data whatever their modes.
/// The files were rendered from `read`, and those on the disk from `kept`.
///
/// # Errors
/// A file without `mode` that others can read and that would get its first decrypted data, except in a rollback.
pub fn check(files: &[Rendered], read: &Sources, kept: &Sources) -> Result<BTreeSet<PathBuf>, Failed> {
    let mut secret_files = BTreeSet::new();
    for file in files.iter().filter(|file| file.is_secret(read)) {
        let settings = &file.settings;
        // After the loss of the run directory, only the content shows that the file has the data already.
        let has_data = kept.is_secret_file(settings) || (kept.subtrees.is_empty() && !file.differs());
        if has_data || !is_open(settings) {
            secret_files.insert(settings.path.clone());
        } else if file.differs() && !read.is_rolled_back {
            return Err(refusal(settings));
        }
    }
    Ok(secret_files)
}

/// Removes the files that a repair would give their first decrypted data although others can read them, and returns
/// the refusal of the first.
pub(crate) fn withhold(files: &mut Vec<Rendered>, sources: &Sources) -> Option<Failed> {
    let is_exposed = |file: &mut Rendered| {
        !sources.is_secret_file(&file.settings)
            && is_open(&file.settings)
            && file.differs()
            && file.is_secret(sources)
    };
    let exposed = Vec::from_iter(files.extract_if(.., is_exposed));
    exposed.first().map(|file| refusal(&file.settings))
}

fn refusal(file: &FileSettings) -> Failed {
    Failed::new(format!(
        "all users can read {}, which may get decrypted data; set `mode` in its [[agent.file]] section, such \
         as \"0640\"",
        file.name()
    ))
}

/// Returns whether a file would keep a mode that lets all users read it.
fn is_open(file: &FileSettings) -> bool {
    file.mode.is_none() && fs::metadata(&file.path).is_ok_and(|found| found.mode() & READ_BY_OTHERS != 0)
}
