//! The blob cache: small files from earlier reads, stored in one file in the mirror's directory. With a million files,
//! git takes longer for each blob than ZooKeeper does for a znode.
//!
//! The cache is never trusted: a blob is used only if its hash matches its id, and is otherwise read from git. So the
//! cache may be lost, truncated or damaged at any time, and it has no lock.

use std::collections::HashMap;
use std::fs;
use std::io::{BufWriter, Write};
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::thread;

use tempfile::NamedTempFile;
use treekeeper_model::SharedBytes;

use super::FileSink;
use super::listing::Entry;
use super::object_id::is_object;

/// The cache file in the mirror's directory, which other users may not read.
pub(super) const KEPT_BLOBS: &str = "treekeeper-blobs";
/// With fewer files, no cache is written.
const FILES_MIN: usize = 10_000;
/// With more bytes, no cache is written: git is fast enough with few big files.
const BYTES_MAX: u64 = 512 << 20;
/// The cache is rewritten when more than one in this many files is missing from it.
const MISSING_SHARE: usize = 200;

const MAGIC: &[u8] = b"treekeeper blobs 1\n";
/// The size of each blob's header, which holds the first digits of its id as a number, and its size.
const HEADER_BYTES: usize = 12;

/// The cached blobs of earlier reads.
#[derive(Default)]
pub(super) struct BlobCache {
    path: PathBuf,
    bytes: SharedBytes,
    /// The offset of each blob's header, by the number of its id.
    places: HashMap<u64, u32>,
}

impl BlobCache {
    /// Loads the cache from a mirror's directory.
    pub(super) fn open(mirror: &Path) -> BlobCache {
        let unread = BlobCache::unread(mirror);
        // Offsets have 32 bits; a cache that we wrote is never larger.
        let is_ours = |bytes: &Vec<u8>| u32::try_from(bytes.len()).is_ok();
        let bytes = fs::read(&unread.path).ok().filter(is_ours).unwrap_or_default();
        BlobCache {
            places: index(&bytes),
            bytes: SharedBytes::from(bytes),
            ..unread
        }
    }

    /// Returns an empty cache that only knows its path: for reading a few files, or if no cache exists yet.
    pub(super) fn unread(mirror: &Path) -> BlobCache {
        BlobCache {
            path: mirror.join(KEPT_BLOBS),
            ..BlobCache::default()
        }
    }

    /// Records the offset and size of each cached file in its entry, using all processors.
    pub(super) fn find_all(&mut self, entries: &mut [Entry]) {
        if !self.places.is_empty() {
            let threads = thread::available_parallelism().map_or(1, NonZero::get);
            let share = entries.len().div_ceil(threads).max(FILES_MIN);
            let kept = &*self;
            thread::scope(|scope| {
                for entries in entries.chunks_mut(share) {
                    scope.spawn(move || entries.iter_mut().for_each(|entry| kept.find(entry)));
                }
            });
        }
        // The entries hold their own offsets from here on.
        self.places = HashMap::new();
    }

    /// Looks up one file; the cached bytes must match its id.
    fn find(&self, entry: &mut Entry) {
        if !entry.is_file() {
            return;
        }
        let Some(&place) = self.places.get(&entry.id.number()) else {
            return;
        };

        let (start, end) = span(&self.bytes, place);
        if is_object("blob", &entry.id, &self.bytes[start..end]) {
            entry.kept = Some(place);
            entry.bytes = Some((end - start) as u64);
        }
    }

    /// Returns a sink that receives the uncached files, and passes all files to `sink` in order.
    pub(super) fn complete<'a>(&'a self, files: &'a [Entry], sink: &'a mut dyn FileSink) -> MergingSink<'a> {
        let lacks = |file: &usize| files[*file].kept.is_none();
        let missing: Vec<usize> = (0..files.len()).filter(lacks).collect();
        let total: u64 = files.iter().map(|entry| entry.bytes.unwrap_or(0)).sum();
        let has_place = self.path.file_name().is_some();
        let is_kept = has_place && files.len() >= FILES_MIN && total <= BYTES_MAX;
        let is_stale = is_kept && missing.len() > files.len() / MISSING_SHARE;
        MergingSink {
            kept: self,
            files,
            missing,
            next: 0,
            begun: None,
            sink,
            copy: if is_stale {
                NewFile::begin(&self.path)
            } else {
                None
            },
        }
    }
}

/// Returns the offset of each blob, by the number of its id, up to the first invalid record.
fn index(bytes: &[u8]) -> HashMap<u64, u32> {
    let mut known = HashMap::new();
    let mut at = if bytes.starts_with(MAGIC) {
        MAGIC.len()
    } else {
        bytes.len()
    };
    while let Some((number, size)) = header(bytes, at)
        && let Ok(place) = u32::try_from(at)
        && at + HEADER_BYTES + size <= bytes.len()
    {
        known.insert(number, place);
        at += HEADER_BYTES + size;
    }
    known
}

/// Returns the number of a blob and its size, if a header fits at this offset.
fn header(bytes: &[u8], at: usize) -> Option<(u64, usize)> {
    let header = bytes.get(at..at + HEADER_BYTES)?;
    let number = header.first_chunk()?;
    let size = header.last_chunk()?;
    Some((u64::from_be_bytes(*number), u32::from_be_bytes(*size) as usize))
}

/// Returns the byte range of a blob that [`index`] has found.
fn span(bytes: &[u8], place: u32) -> (usize, usize) {
    let start = place as usize + HEADER_BYTES;
    let size = header(bytes, place as usize).map_or(0, |(_, size)| size);
    (start, start + size)
}

/// A sink that merges cached files with the files that git prints.
pub(super) struct MergingSink<'a> {
    kept: &'a BlobCache,
    files: &'a [Entry],
    /// The indices of the files that git prints.
    missing: Vec<usize>,
    /// The first file that was not passed on.
    next: usize,
    /// The file of which a part was passed on.
    begun: Option<usize>,
    sink: &'a mut dyn FileSink,
    copy: Option<NewFile>,
}

impl<'a> MergingSink<'a> {
    /// Returns the files that git has to print.
    pub(super) fn missing(&self) -> Vec<&'a Entry> {
        self.missing.iter().map(|place| &self.files[*place]).collect()
    }

    /// Passes on the cached files before `file`.
    fn advance(&mut self, file: usize) {
        for place in self.next..file {
            let kept = &self.kept.bytes;
            // Git prints no bytes for an empty file.
            let place_of = self.files[place].kept.map(|at| span(kept, at));
            let (start, end) = place_of.unwrap_or_default();
            self.copy(place, &kept[start..end]);
            if start < end {
                self.sink.share(place, kept.part(start, end));
            }
        }
        self.next = self.next.max(file);
    }

    /// Writes the next bytes of a file into the new copy, if there is one.
    fn copy(&mut self, file: usize, bytes: &[u8]) {
        if let Some(copy) = &mut self.copy {
            if self.begun != Some(file) {
                copy.header(&self.files[file]);
            }
            copy.write(bytes);
        }
        self.begun = Some(file);
    }

    /// Passes on the remaining cached files after git's output has ended, and finishes the new cache file, if there is
    /// one.
    pub(super) fn end(mut self) {
        self.advance(self.files.len());
        if let Some(copy) = self.copy {
            copy.end(&self.kept.path);
        }
    }
}

impl FileSink for MergingSink<'_> {
    fn begin(&mut self, _files: &[(&str, usize)]) -> bool {
        true
    }

    fn take(&mut self, file: usize, bytes: &[u8]) {
        let file = self.missing[file];
        self.advance(file);
        self.next = file + 1;
        self.copy(file, bytes);
        self.sink.take(file, bytes);
    }
}

/// A cache file that is being written; on any error it is silently discarded.
struct NewFile {
    out: BufWriter<NamedTempFile>,
    is_good: bool,
}

impl NewFile {
    fn begin(path: &Path) -> Option<NewFile> {
        let out = BufWriter::with_capacity(1 << 20, NamedTempFile::new_in(path.parent()?).ok()?);
        let mut copy = NewFile { out, is_good: true };
        copy.write(MAGIC);
        Some(copy)
    }

    fn header(&mut self, entry: &Entry) {
        let size = u32::try_from(entry.bytes.unwrap_or(0)).unwrap_or(u32::MAX);
        self.write(&entry.id.number().to_be_bytes());
        self.write(&size.to_be_bytes());
    }

    fn write(&mut self, bytes: &[u8]) {
        self.is_good &= self.out.write_all(bytes).is_ok();
    }

    fn end(self, path: &Path) {
        if self.is_good
            && let Ok(file) = self.out.into_inner()
        {
            let _ = file.persist(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::error::EntryKind;
    use super::super::object_id::BlobId;
    use super::*;

    /// Notes what it takes.
    #[derive(Default)]
    struct Taken(Vec<(usize, String)>);

    impl FileSink for Taken {
        fn begin(&mut self, _files: &[(&str, usize)]) -> bool {
            true
        }

        fn take(&mut self, file: usize, bytes: &[u8]) {
            self.0.push((file, String::from_utf8_lossy(bytes).into_owned()));
        }
    }

    fn text(number: usize) -> String {
        "x".repeat(number % 3) + &number.to_string()
    }

    /// Returns files that git has listed, with their bytes for names.
    fn files() -> Vec<Entry> {
        let file = |number| {
            let text = if number == 5 { String::new() } else { text(number) };
            let mut id = BlobId::new(40, text.len());
            id.take(text.as_bytes());
            Entry {
                kind: EntryKind::File,
                id: id.finish(),
                bytes: Some(text.len() as u64),
                kept: None,
                name: text.into_bytes(),
            }
        };
        (0..FILES_MIN).map(file).collect()
    }

    /// Reads all files, and returns how many of them git had to print.
    fn read(mirror: &Path, files: &[Entry]) -> usize {
        let mut kept = BlobCache::open(mirror);
        let mut files = files.to_vec();
        kept.find_all(&mut files);
        let mut taken = Taken::default();
        let mut all = kept.complete(&files, &mut taken);
        let missing = all.missing();
        let count = missing.len();
        let printed = missing.iter().enumerate();
        for (number, file) in printed.filter(|(_, file)| !file.name.is_empty()) {
            all.take(number, &file.name);
        }
        all.end();
        let expected = files.iter().enumerate().filter(|(_, file)| !file.name.is_empty());
        let expected: Vec<_> = expected
            .map(|(place, file)| (place, file.text().to_owned()))
            .collect();
        assert_eq!(taken.0, expected);
        count
    }

    #[test]
    fn cached_blobs_are_reused_unless_corrupt() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(KEPT_BLOBS);
        let files = files();
        assert_eq!(read(directory.path(), &files), FILES_MIN);
        assert_eq!(read(directory.path(), &files), 0);
        let mut bytes = fs::read(&path).unwrap();
        let last = bytes.len() - 1;
        bytes[last] ^= 1;
        fs::write(&path, &bytes).unwrap();
        assert_eq!(read(directory.path(), &files), 1);
        fs::write(&path, &bytes[..bytes.len() / 2]).unwrap();
        assert!(read(directory.path(), &files) > FILES_MIN / 3);
        assert_eq!(read(directory.path(), &files), 0);
        fs::write(&path, "something else").unwrap();
        assert_eq!(read(directory.path(), &files), FILES_MIN);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
