//! The tree of a deployed commit in the mirror's directory, so that a one-shot command, too, evaluates only the files that
//! have changed since.
//!
//! It is used only by the same release under the same rules, and only if its checksum holds; it may be deleted at any time.
//! Trees with mounts are not kept: `git/kept_blobs.rs` is for those. Neither are those with decrypted data.
//!
//! The file is a line of JSON, the outline, the data of each node behind its length, and the XXH3-128 of all that:
//! the checksum is against damage only, and without SHA instructions SHA-256 takes a second for a million znodes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Read, Write};
use std::iter;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use treekeeper_core::layer::{Index, IndexedFile, Rules};
use treekeeper_core::model::{
    DesiredNode, DesiredTree, Revision, RootScope, SharedBytes, Tree, of_outline, to_outline,
};
use twox_hash::XxHash3_128;

use super::commit_tree::{CommitTree, Listing, Reading};
use super::outline_file::replace;
use super::settings::settings_of;
use crate::git::{is_settings_file, is_tree_file};

/// Git has no file of this name.
const NAME: &str = "treekeeper-tree";
/// Less text is evaluated faster than git says what has changed.
const TEXT_BYTES_MIN: usize = 2 << 20;
/// It pays while at most one in this many bytes is in a changed file; after that a newer tree is kept.
const CHANGED_SHARE: usize = 4;
/// Places in shared bytes have 32 bits.
const FILE_BYTES_MAX: u64 = u32::MAX as u64;

/// The file, for one way to read commits.
pub(super) struct KeptTree {
    path: PathBuf,
    /// Everything besides the commit that a tree depends on.
    read_as: String,
}

#[derive(Serialize, Deserialize)]
struct Header {
    read_as: String,
    revision: Revision,
    /// As [`CommitTree::bytes`].
    bytes: u64,
    files: Vec<(IndexedFile, usize)>,
    roots: BTreeMap<Box<str>, RootScope>,
    outline_bytes: usize,
}

/// Returns whether keeping pays for tree files of these sizes: whichever of them changes, most text stays.
pub(super) fn is_worth_keeping(files: &[(&str, usize)]) -> bool {
    let total: usize = files.iter().map(|(_, bytes)| bytes).sum();
    total >= TEXT_BYTES_MIN && files.iter().all(|(_, bytes)| *bytes <= total / CHANGED_SHARE)
}

impl KeptTree {
    /// Returns the file in the directory of a mirror, for tree files in `directory`.
    pub fn of(mirror: &Path, directory: &str, rules: &Rules) -> KeptTree {
        KeptTree {
            path: mirror.join(NAME),
            read_as: format!("{} {directory:?} {rules:?}", env!("CARGO_PKG_VERSION")),
        }
    }

    /// Writes the tree of a commit, if it has an index.
    pub fn keep(&self, revision: Revision, commit: &CommitTree) {
        let DesiredTree {
            tree, roots, mounted, ..
        } = &commit.desired;
        let Some(index) = commit
            .index
            .as_ref()
            .filter(|_| mounted.is_empty() && commit.settings.encrypted.is_empty())
        else {
            return;
        };
        let outline = to_outline(tree);
        let header = Header {
            read_as: self.read_as.clone(),
            revision,
            bytes: commit.bytes,
            files: index.files(),
            roots: BTreeMap::clone(roots),
            outline_bytes: outline.len(),
        };
        replace(&self.path, |file| {
            let (mut out, mut hasher) = (BufWriter::with_capacity(1 << 20, file), XxHash3_128::new());
            let mut put = |bytes: &[u8]| {
                hasher.write(bytes);
                out.write_all(bytes)
            };
            put((serde_json::to_string(&header)? + "\n").as_bytes())?;
            put(&outline)?;
            for data in tree.walk().map(|id| &tree.content(id).data) {
                put(&(data.len() as u32).to_le_bytes())?;
                put(data)?;
            }
            out.write_all(&hasher.finish_128().to_le_bytes())?;
            out.flush()
        });
    }

    /// Returns the tree of a commit, read as a change to the kept one; `None` if all files are to be read.
    pub fn revised(&self, reading: &mut Reading<'_>) -> Option<CommitTree> {
        let mut file = BufReader::new(File::open(&self.path).ok()?).take(FILE_BYTES_MAX);
        let mut bytes = Vec::new();
        let start = file.read_until(b'\n', &mut bytes).ok()?;
        let header = serde_json::from_slice::<Header>(&bytes).ok();
        let header = header.filter(|header| header.read_as == self.read_as)?;
        let (mirror, old) = (&mut *reading.mirror, &header.revision);
        let listed = mirror.list_tree_files(old, &reading.limits).ok()?;
        let settings = listed.files.iter().filter(|file| is_settings_file(&file.name));
        let settings = mirror.contents(old, settings.cloned().collect(), &reading.limits)?;
        let (listing, changes) = (Listing::new(listed, &[]), mirror.changes(old, reading.revision)?);
        // A file that is not there yet counts as one of the usual size.
        let usual = header.bytes.checked_div(listing.files.len() as u64)?;
        let changed = changes
            .iter()
            .filter(|it| is_tree_file(&it.entry.name))
            .map(|it| {
                let place = listing.places.get(&it.entry.name);
                place
                    .and_then(|place| listing.files[*place].bytes)
                    .unwrap_or(usual)
            });
        if changed.fold(0, u64::saturating_add) > header.bytes / CHANGED_SHARE as u64
            || listing.files.len() != header.files.len()
        {
            return None;
        }
        file.read_to_end(&mut bytes).ok()?;
        let (files, steps) = header.files.into_iter().unzip();
        let known = CommitTree {
            desired: DesiredTree::new(
                tree_of(&bytes.into(), start, header.outline_bytes)?,
                Arc::new(header.roots),
            ),
            settings: Arc::new(settings_of(settings, old).ok()?.with_configured(reading.rules)),
            listing,
            index: Some(Index::new(files, steps)),
            bytes: header.bytes,
            // Schemas are not kept: with any, all znodes are validated again.
            checks: Default::default(),
            validated: Default::default(),
        };
        reading.revise(&known, &changes)
    }
}

/// Returns the tree in a file whose outline begins at `start`; `None` if the file is damaged.
fn tree_of(file: &SharedBytes, start: usize, outline_bytes: usize) -> Option<Tree<DesiredNode>> {
    let (content, _) = file
        .split_last_chunk()
        .filter(|(content, checksum)| XxHash3_128::oneshot(content).to_le_bytes() == **checksum)?;
    let outline = content.get(start..)?.get(..outline_bytes)?;
    let mut at = start + outline_bytes;
    let nodes = iter::from_fn(|| {
        let length = u32::from_le_bytes(*content.get(at..)?.first_chunk()?) as usize;
        at += 4 + length;
        (at <= content.len()).then(|| DesiredNode {
            data: file.part(at - length, at),
        })
    });
    of_outline(outline, nodes)
}
