//! Reads the contents of files, from one git process and from the blob cache.

use super::FileSink;
use super::blob_cache::{BlobCache, KEPT_BLOBS};
use super::error::GitError;
use super::listing::Entry;
use super::mirror::{Mirror, local};
use super::object_id::BlobId;
use super::process::Input;
use super::text::{escape, escape_bytes};

/// The most that `cat-file` prints around a blob: an id, the type, the size, two line ends.
const FRAME_BYTES_MAX: u64 = 128;
/// The size from which git streams a blob.
const STREAMED: &str = "core.bigFileThreshold=256k";

impl Mirror {
    /// Returns whether the mirror has a blob cache.
    pub(super) fn keeps_blobs(&self) -> bool {
        self.place.mirror().join(KEPT_BLOBS).exists()
    }

    /// Reads blobs with one git process, except those that were found in the blob cache.
    pub(super) fn blobs(
        &self,
        files: &[Entry],
        kept: &BlobCache,
        sink: &mut dyn FileSink,
    ) -> Result<(), GitError> {
        let list: Vec<_> = files
            .iter()
            .map(|entry| (entry.text(), entry.bytes.unwrap_or(0) as usize))
            .collect();
        if !sink.begin(&list) {
            return Ok(());
        }
        let mut all = kept.complete(files, sink);
        let missing = all.missing();
        if !missing.is_empty() {
            self.print_blobs(&missing, &mut all)?;
        }
        all.end();
        Ok(())
    }

    /// Fills in the missing sizes of files.
    pub fn add_sizes(&self, entries: &mut [Entry]) -> Result<(), GitError> {
        let lacks_size = |entry: &&mut Entry| entry.is_file() && entry.bytes.is_none();
        let mut lacking: Vec<_> = entries.iter_mut().filter(lacks_size).collect();
        if lacking.is_empty() {
            return Ok(());
        }
        let command = ["cat-file", "--batch-check=%(objectsize)", "--buffer"];
        let output = self.git(command, ids(lacking.iter().map(|entry| &**entry)))?;
        let mut lines = output.split(|byte| *byte == b'\n');
        for entry in &mut lacking {
            // Git prints no size for a missing object.
            let size = lines
                .next()
                .and_then(|line| std::str::from_utf8(line).ok()?.parse().ok());
            let damaged = || self.damaged(format!("cannot find {}", escape_bytes(&entry.name)));
            entry.bytes = Some(size.ok_or_else(damaged)?);
        }
        Ok(())
    }

    /// Passes on the blobs of these files as git prints them.
    fn print_blobs(&self, files: &[&Entry], sink: &mut dyn FileSink) -> Result<(), GitError> {
        // Git's output is limited to the blobs plus the header and line end of each.
        let total: u64 = files
            .iter()
            .map(|entry| entry.bytes.unwrap_or(0) + FRAME_BYTES_MAX)
            .sum();
        let mut blobs = Blobs::new(files, sink);
        let arguments = ["-c", STREAMED, "cat-file", "--batch", "--buffer"];
        let mut invocation = local(Some(self.place.mirror()), arguments, ids(files.iter().copied()));
        invocation.stdout_bytes_max = total;
        let finished = self.runner.run(invocation, &mut |bytes| blobs.take(bytes))?;

        // `read` counts the complete blobs, and `wrong` is the first whose hash does not match its id.
        let Blobs { read, wrong, .. } = blobs;
        let name = |file: usize| files.get(file).map_or("files", |entry| entry.text());
        if !finished.status.success() || read != files.len() {
            return Err(self.damaged(format!(
                "cannot read {}: {}",
                escape(name(read)),
                finished.complaint
            )));
        }
        match wrong {
            None => Ok(()),
            Some(file) => {
                let id = &files[file].id;
                Err(self.damaged(format!("{} does not match its id {id}", escape(name(file)))))
            }
        }
    }
}

/// Returns the ids as `cat-file` reads them.
fn ids<'e>(files: impl Iterator<Item = &'e Entry>) -> Input {
    let lines: String = files.map(|entry| format!("{}\n", entry.id)).collect();
    Input::Bytes(lines.into_bytes())
}

/// Parses the output of `cat-file --batch`, whose headers are all known in advance.
struct Blobs<'a> {
    sink: &'a mut dyn FileSink,
    /// The header and size of each blob, in reverse order.
    expected: Vec<(Vec<u8>, usize)>,
    digits: usize,
    /// How many blobs arrived complete.
    read: usize,
    /// The first of them whose hash does not match its id.
    wrong: Option<usize>,
    /// The part of the current blob's header that has arrived.
    header: Vec<u8>,
    /// The current blob, and how many bytes of it and its line end are missing.
    body: Option<(BlobId, usize)>,
    is_broken: bool,
}

impl<'a> Blobs<'a> {
    fn new(files: &[&Entry], sink: &'a mut dyn FileSink) -> Blobs<'a> {
        let expect = |entry: &&Entry| {
            let bytes = entry.bytes.unwrap_or(0);
            (
                format!("{} blob {bytes}\n", entry.id).into_bytes(),
                bytes as usize,
            )
        };
        Blobs {
            sink,
            expected: files.iter().rev().map(expect).collect(),
            digits: files.first().map_or(40, |entry| entry.id.digits()),
            read: 0,
            wrong: None,
            header: Vec::new(),
            body: None,
            is_broken: false,
        }
    }

    /// Takes the next chunk of output.
    fn take(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && !self.is_broken {
            let taken = match self.body.take() {
                Some((id, left)) => self.take_body(id, left, bytes),
                None => self.take_header(bytes),
            };
            bytes = &bytes[taken..];
        }
    }

    /// Takes header bytes from `bytes`, and returns how many.
    fn take_header(&mut self, bytes: &[u8]) -> usize {
        let Some((header, size)) = self.expected.last() else {
            self.is_broken = true;
            return 0;
        };
        let more = (header.len() - self.header.len()).min(bytes.len());
        self.header.extend_from_slice(&bytes[..more]);
        if self.header.len() == header.len() {
            self.is_broken = self.header != *header;
            self.body = Some((BlobId::new(self.digits, *size), size + 1));
            self.header.clear();
        }
        more
    }

    /// Takes blob bytes from `bytes` and returns how many; the blob's line end is `left` bytes away.
    fn take_body(&mut self, mut id: BlobId, left: usize, bytes: &[u8]) -> usize {
        let more = (left - 1).min(bytes.len());
        if more > 0 {
            id.take(&bytes[..more]);
            self.sink.take(self.read, &bytes[..more]);
        }

        match bytes.get(more) {
            // The blob is complete. A newline must follow, and its hash must equal the id in its header.
            Some(end) if left - 1 == more => {
                self.is_broken = *end != b'\n';
                if !self.is_broken
                    && let Some((header, _)) = self.expected.pop()
                {
                    if !header.starts_with(id.finish().to_string().as_bytes()) {
                        self.wrong.get_or_insert(self.read);
                    }
                    self.read += 1;
                }
                more + 1
            }
            // The rest arrives with git's next output.
            _ => {
                self.body = Some((id, left - more));
                more
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::error::EntryKind;
    use super::super::object_id::ObjectId;
    use super::super::read::WholeFiles;
    use super::*;

    fn file(id: &str, bytes: u64) -> Entry {
        Entry {
            kind: EntryKind::File,
            id: ObjectId::parse(id).unwrap(),
            bytes: Some(bytes),
            kept: None,
            name: Vec::new(),
        }
    }

    #[test]
    fn blobs_are_parsed_across_any_chunk_boundary() {
        let output = b"aa blob 3\nx\ny\nbb blob 0\n\ncc blob 1\n\n\n";
        for cut in 1..output.len() {
            let files = [file("aa", 3), file("bb", 0), file("cc", 1)];
            let mut whole = WholeFiles::default();
            whole.begin(&[("a", 3), ("b", 0), ("c", 1)]);
            let mut blobs = Blobs::new(&files.iter().collect::<Vec<_>>(), &mut whole);
            output.chunks(cut).for_each(|chunk| blobs.take(chunk));
            assert_eq!((blobs.read, blobs.wrong), (3, Some(0)));
            let read: Vec<_> = whole.0.iter().map(|file| file.bytes.as_slice()).collect();
            assert_eq!(read, [&b"x\ny"[..], b"", b"\n"], "{cut}");
        }
    }

    #[test]
    fn missing_or_malformed_blob_stops_the_read() {
        for output in [
            "aa missing\nbb blob 1\nx\n",
            "aa blob 2\nxyz",
            "aa commit 3\nxyz\n",
            "aa blob 3\nxy",
        ] {
            let mut whole = WholeFiles::default();
            whole.begin(&[("a", 3), ("b", 1)]);
            let files = [file("aa", 3), file("bb", 1)];
            let mut blobs = Blobs::new(&files.iter().collect::<Vec<_>>(), &mut whole);
            blobs.take(output.as_bytes());
            assert_eq!(blobs.read, 0, "{output}");
        }
    }
}
