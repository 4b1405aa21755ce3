//! Reads the files of mounts.
//!
//! The core decides which files may be mounted and how they become znodes. Without mounts nothing here runs.

use treekeeper_git::{Entry, EntryKind, FileSink, FileSource, GitError};
use treekeeper_model::{ChunkBuilder, SharedBytes, Span};
use treekeeper_sources::{
    self as layer, DeclaredMount, EncryptedFiles, Evaluator, ExpandedMounts, Kind, LayerLimits, MountEntry,
    MountedFile, MountedFiles, Rules,
};
use treekeeper_treefile::Diagnostic;
use treekeeper_treefile::budget::{Budget, ZNODE_BYTES, path_cost};

/// A chunk of memory that has reached this size takes no further file.
const CHUNK_BYTES: usize = 64 << 20;

/// The expanded mounts, and the entries at and below their paths.
pub struct ListedMounts {
    pub mounts: ExpandedMounts,
    pub entries: Vec<Entry>,
}

/// Reads the files of an evaluator's mounts.
///
/// # Errors
/// Fails if the files can't be listed or read.
pub fn mounted(
    of: &Evaluator<'_>,
    files: &mut dyn FileSource,
    budget: &Budget,
) -> Result<MountedFiles, GitError> {
    let ListedMounts { mounts, entries } = match list_mounts_within(of.mounts, of.encrypted, files, budget)? {
        Ok(listed) => listed,
        Err(errors) => return Ok(Err(errors)),
    };
    let read = read_mounted(&mounts.mounts, entries, of.rules, files, budget)?;
    Ok(read.map(|files| (mounts, files)))
}

/// Lists the files of the mounts and expands their directories; returns all errors that the listing shows.
///
/// # Errors
/// Fails if the files can't be listed.
pub fn list_mounts(
    declared: &[DeclaredMount],
    encrypted: &[EncryptedFiles],
    files: &mut dyn FileSource,
) -> Result<Result<ListedMounts, Vec<Diagnostic>>, GitError> {
    let budget = Budget::new(LayerLimits::default().expanded_bytes);
    list_mounts_within(declared, encrypted, files, &budget)
}

/// Like [`list_mounts`], with the budget of the commit.
pub(super) fn list_mounts_within(
    declared: &[DeclaredMount],
    encrypted: &[EncryptedFiles],
    files: &mut dyn FileSource,
    budget: &Budget,
) -> Result<Result<ListedMounts, Vec<Diagnostic>>, GitError> {
    // No file is listed if a declaration is itself invalid.
    let refused = layer::refused(declared);
    if !refused.is_empty() {
        return Ok(Err(refused));
    }

    let from: Vec<&str> = declared.iter().map(|one| one.mount.from.as_str()).collect();
    let mut entries = files.list(&from)?;
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    let listing = |declaration: &DeclaredMount| {
        let listed = Vec::from_iter(entries_below(&entries, &declaration.mount.from).map(|(_, entry)| entry));
        let cost = declaration.entry_cost() * listed.len() as u64;
        declaration.spend(cost, budget).map(|()| listed)
    };
    let listings: Vec<_> = match declared.iter().map(listing).collect() {
        Ok(listings) => listings,
        Err(errors) => return Ok(Err(errors)),
    };

    // Git lists nothing below a submodule, which would look like a missing directory.
    let mut errors = Vec::new();
    for (declaration, _) in declared
        .iter()
        .zip(&listings)
        .filter(|(_, listed)| listed.is_empty())
    {
        let submodule = files.submodule_above(&declaration.mount.from)?;
        errors.extend(submodule.map(|submodule| layer::inside_submodule(declaration, &submodule)));
    }
    if !errors.is_empty() {
        return Ok(Err(errors));
    }

    let expanded = layer::expand(declared, &listings, encrypted);
    Ok(expanded.map(|mut mounts| {
        note_unmounted_configs(&mut mounts.mounts, &entries);
        ListedMounts { mounts, entries }
    }))
}

/// Returns the entries at and below a path, each with its index. `entries` is sorted by name.
fn entries_below<'a>(entries: &'a [Entry], from: &str) -> impl Iterator<Item = (usize, MountEntry<'a>)> {
    let from = from.as_bytes();
    let prefix = if from == b"." { b"" } else { from };
    // Those that begin with the path are adjacent.
    let start = entries.partition_point(|entry| &entry.name[..] < prefix);
    let near = (start..)
        .zip(&entries[start..])
        .take_while(move |(_, entry)| entry.name.starts_with(prefix));
    near.filter_map(move |(place, entry)| {
        let listed = MountEntry {
            path: within(&entry.name, from)?,
            kind: kind(entry.kind),
            bytes: entry.bytes.unwrap_or(0),
        };
        Some((place, listed))
    })
}

/// Finds the configsets that a mount's `subdirectory` leaves out.
fn note_unmounted_configs(declared: &mut [DeclaredMount], entries: &[Entry]) {
    let inside = |declared: &DeclaredMount, file: &str| {
        Some(String::from_utf8_lossy(within(file.as_bytes(), declared.mount.from.as_bytes())?).into_owned())
    };
    for place in 0..declared.len() {
        let own = &declared[place];
        if own.mount.subdirectory.is_none() {
            continue;
        }
        let is_taken = |file: &str| {
            declared
                .iter()
                .any(|it| inside(it, file).is_some_and(|path| it.path_of_file(&path).is_some()))
        };
        let is_outside = |file: &str| {
            inside(own, file)
                .is_some_and(|path| !own.skips(&path) && own.mount.without_subdirectory(&path).is_none())
        };
        let configs = entries_below(entries, &own.mount.from)
            .map(|(place, _)| entries[place].text())
            .filter(|file| file.ends_with("/solrconfig.xml"));
        declared[place].unmounted_configs = configs
            .filter(|file| is_outside(file) && !is_taken(file))
            .map(str::to_owned)
            .collect();
    }
}

/// Returns the files of each expanded mount among `entries`, which are sorted by name; or all errors of the mounts.
///
/// # Errors
/// Fails if the files can't be read.
pub(super) fn read_mounted(
    declared: &[DeclaredMount],
    entries: Vec<Entry>,
    rules: &Rules,
    files: &mut dyn FileSource,
    budget: &Budget,
) -> Result<Result<Vec<Vec<MountedFile>>, Vec<Diagnostic>>, GitError> {
    let mut wrong = Vec::new();
    // The index of each file among the entries, and its path in the mount.
    let mut mounts = Vec::new();
    let mut is_mounted = vec![false; entries.len()];
    for declaration in declared {
        let (places, listed): (Vec<usize>, Vec<MountEntry<'_>>) =
            entries_below(&entries, &declaration.mount.from).unzip();

        // `select` returns indexes into `listed`, which `places` converts to indexes into `entries`.
        match layer::select(declaration, &listed, &rules.layer_limits) {
            Err(found) => wrong.extend(found),
            Ok(chosen) => {
                let name = |place: usize| {
                    let file = String::from_utf8_lossy(listed[place].path);
                    declaration
                        .mount
                        .without_subdirectory(&file)
                        .unwrap_or_default()
                        .into_owned()
                };
                let chosen = chosen.into_iter().map(|place| (places[place], name(place)));
                let chosen: Vec<_> = chosen.collect();
                if let Err(errors) =
                    declaration.spend(cost(declaration, &chosen, &entries, &mut is_mounted), budget)
                {
                    return Ok(Err(errors));
                }
                mounts.push(chosen);
            }
        }
    }
    if !wrong.is_empty() {
        return Ok(Err(wrong));
    }

    // Read each file once, even if several mounts include it.
    let mut wanted: Vec<usize> = mounts
        .iter()
        .flat_map(|files| files.iter().map(|(place, _)| *place))
        .collect();
    wanted.sort_unstable();
    wanted.dedup();
    let mut places = wanted.iter().peekable();
    let chosen = entries
        .into_iter()
        .enumerate()
        .filter(|(place, _)| places.next_if_eq(&place).is_some());
    let data = read_data(chosen.map(|(_, entry)| entry).collect(), files)?;

    let file = |(place, path): (usize, String)| MountedFile {
        path,
        data: wanted
            .binary_search(&place)
            .map_or_else(|_| SharedBytes::default(), |at| data[at].clone()),
    };
    let of_mount = |files: Vec<_>| files.into_iter().map(file).collect();
    Ok(Ok(mounts.into_iter().map(of_mount).collect()))
}

/// Returns the cost of a mount's files beyond their listing: their directories, their parsing, and the paths and bytes
/// of those that an earlier mount has too. Marks the files in `is_mounted`.
fn cost(
    declared: &DeclaredMount,
    chosen: &[(usize, String)],
    entries: &[Entry],
    is_mounted: &mut [bool],
) -> u64 {
    let mut cost = 0;
    let mut previous = "";
    for (place, path) in chosen {
        let bytes = entries[*place].bytes.unwrap_or(0);
        cost += path_cost(previous, path) - ZNODE_BYTES + declared.parsing_cost(bytes);
        if std::mem::replace(&mut is_mounted[*place], true) {
            cost += path.len() as u64 + bytes;
        }
        previous = path;
    }
    cost
}

/// Returns the contents of a file; empty if the file does not exist.
///
/// # Errors
/// Fails if the file can't be read.
pub(crate) fn content(path: &str, files: &mut dyn FileSource) -> Result<SharedBytes, GitError> {
    let entries = files.list(&[path])?.into_iter();
    let file = entries.filter(|entry| entry.is_file()).take(1);
    Ok(read_data(file.collect(), files)?.pop().unwrap_or_default())
}

/// Returns the bytes of each of these files.
///
/// # Errors
/// Fails if a file can't be read.
pub fn read_data(entries: Vec<Entry>, files: &mut dyn FileSource) -> Result<Vec<SharedBytes>, GitError> {
    let mut data = ChunkedFiles::default();
    files.read(entries, &mut data)?;
    Ok(data.finish())
}

/// Returns `path` relative to `from`; `None` unless it is at or below `from`.
pub fn within<'a>(path: &'a [u8], from: &[u8]) -> Option<&'a [u8]> {
    if from == b"." {
        return Some(path);
    }
    match path.strip_prefix(from)? {
        [] => Some(b""),
        [b'/', rest @ ..] => Some(rest),
        _ => None,
    }
}

/// Converts the kind of a git entry into the kind of a mounted file.
pub fn kind(kind: EntryKind) -> Kind {
    match kind {
        EntryKind::File => Kind::File,
        EntryKind::Symlink => Kind::Symlink,
        EntryKind::Submodule => Kind::Submodule,
        EntryKind::Directory | EntryKind::Special => Kind::Special,
    }
}

/// Collects files in few big chunks: a million small allocations would cost more than the bytes in them.
#[derive(Default)]
struct ChunkedFiles {
    /// Each chunk with the byte range of each of its files.
    chunks: Vec<(ChunkBuilder, Vec<Span>)>,
    files: usize,
    /// Files that are in memory already.
    shared: Vec<(usize, SharedBytes)>,
    /// How many files have begun.
    begun: usize,
    /// Bytes in the last chunk.
    bytes: usize,
}

impl ChunkedFiles {
    /// Begins all files up to `file`, because empty files are never received.
    fn advance(&mut self, file: usize) {
        while self.begun <= file {
            if self.chunks.is_empty() || self.bytes >= CHUNK_BYTES {
                self.chunks.push(Default::default());
                self.bytes = 0;
            }
            if let Some((_, places)) = self.chunks.last_mut() {
                let end = self.bytes as u32;
                places.push((end, end));
            }
            self.begun += 1;
        }
    }

    fn finish(mut self) -> Vec<SharedBytes> {
        if let Some(last) = self.files.checked_sub(1) {
            self.advance(last);
        }
        let chunks = self.chunks.into_iter().flat_map(|(chunk, places)| {
            let chunk = chunk.finish();
            places.into_iter().map(move |place| chunk.part(place))
        });
        let mut all: Vec<SharedBytes> = chunks.collect();
        for (file, bytes) in self.shared {
            all[file] = bytes;
        }
        all
    }
}

impl FileSink for ChunkedFiles {
    fn begin(&mut self, files: &[(&str, usize)]) -> bool {
        *self = ChunkedFiles {
            files: files.len(),
            ..ChunkedFiles::default()
        };
        true
    }

    fn share(&mut self, file: usize, bytes: SharedBytes) {
        self.shared.push((file, bytes));
    }

    fn take(&mut self, file: usize, bytes: &[u8]) {
        self.advance(file);
        if let Some((chunk, places)) = self.chunks.last_mut() {
            let (_, end) = chunk.push(bytes);
            self.bytes = end as usize;
            if let Some(place) = places.last_mut() {
                place.1 = end;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunked_files_are_reassembled() {
        let mut data = ChunkedFiles::default();
        assert!(data.begin(&[("stale", 1)]));
        data.take(0, b"x");
        assert!(data.begin(&[("a", 3), ("b", 0), ("c", 2), ("d", 0)]));
        for (file, bytes) in [(0, "a"), (0, "bc"), (2, "d"), (2, "e")] {
            data.take(file, bytes.as_bytes());
        }
        data.share(3, SharedBytes::from(b"f".as_slice()));
        let read: Vec<String> = data
            .finish()
            .iter()
            .map(|bytes| String::from_utf8_lossy(bytes).into_owned())
            .collect();
        assert_eq!(read, ["abc", "", "de", "f"]);
    }

    #[test]
    fn only_paths_at_or_below_a_mount_belong_to_it() {
        assert_eq!(within(b"a/b/c", b"a/b"), Some(&b"c"[..]));
        assert_eq!(within(b"a/b", b"a/b"), Some(&b""[..]));
        assert_eq!(within(b"a/bc", b"a/b"), None);
        assert_eq!(within(b"a/b", b"."), Some(&b"a/b"[..]));
    }
}
