//! The members of gzip, tar and zip files, which are searched for secrets like other files.

use std::io::{self, Cursor, Read};

use flate2::read::MultiGzDecoder;
use memchr::memmem;
use zip::ZipArchive;

/// The most bytes that are unpacked from one file.
const UNPACKED_BYTES_MAX: usize = 32 << 20;

const GZIP: &[u8] = b"\x1f\x8b\x08";
const ZIP_MEMBER: &[u8] = b"PK\x03\x04";
/// How bzip2, xz, Zstandard and 7-Zip files begin.
const OTHER_FORMATS: [&[u8]; 4] = [b"BZh", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"7z\xbc\xaf"];

/// The members of an archive.
#[derive(Default)]
pub(super) struct Unpacked {
    pub members: Vec<Member>,
    bytes: usize,
    /// Whether a part is damaged, encrypted, or compressed by another method.
    is_damaged: bool,
}

/// A file in an archive.
pub(super) struct Member {
    /// The path in the archive; `None` for the content of a gzip file.
    pub path: Option<String>,
    pub data: Vec<u8>,
}

/// Returns whether data cannot be searched for secrets, for their format, their size or a damage.
pub fn is_unsearchable(data: &[u8]) -> bool {
    let has_other_format = |data: &[u8]| OTHER_FORMATS.iter().any(|magic| data.starts_with(magic));
    let unpacked = Unpacked::of(data);
    let is_nested = unpacked
        .members
        .iter()
        .any(|member| is_archive(&member.data) || has_other_format(&member.data));
    has_other_format(data) || is_nested || unpacked.is_damaged || unpacked.room() == 0
}

/// Returns whether data are a zip file, which in an executable jar follows a script.
fn is_zip(data: &[u8]) -> bool {
    data.starts_with(ZIP_MEMBER) || (data.starts_with(b"#!") && memmem::find(data, ZIP_MEMBER).is_some())
}

fn is_tar(data: &[u8]) -> bool {
    data.get(257..262) == Some(b"ustar")
}

/// Returns whether data are a gzip, tar or zip file.
pub(super) fn is_archive(data: &[u8]) -> bool {
    data.starts_with(GZIP) || is_tar(data) || is_zip(data)
}

impl Unpacked {
    /// Unpacks a file; other data than archives have no members.
    pub fn of(data: &[u8]) -> Unpacked {
        let mut unpacked = Unpacked::default();
        let result = if data.starts_with(GZIP) {
            unpacked.add_gzip(data)
        } else if is_tar(data) {
            unpacked.add_tar(data)
        } else if is_zip(data) {
            unpacked.add_zip(data)
        } else {
            Ok(())
        };
        unpacked.is_damaged |= result.is_err();
        unpacked
    }

    fn room(&self) -> usize {
        UNPACKED_BYTES_MAX.saturating_sub(self.bytes)
    }

    /// Adds a member with as much of its content as can be read and fits.
    fn add(&mut self, path: Option<String>, content: impl Read) {
        let mut data = Vec::new();
        self.is_damaged |= content.take(self.room() as u64).read_to_end(&mut data).is_err();
        self.bytes += data.len();
        self.members.push(Member { path, data });
    }

    fn add_gzip(&mut self, data: &[u8]) -> io::Result<()> {
        self.add(None, MultiGzDecoder::new(data));
        let Some(tar) = self.members.pop_if(|content| is_tar(&content.data)) else {
            return Ok(());
        };
        // Its members count instead.
        self.bytes = 0;
        self.is_damaged |= tar.data.len() == UNPACKED_BYTES_MAX;
        self.add_tar(&tar.data)
    }

    fn add_tar(&mut self, data: &[u8]) -> io::Result<()> {
        let mut archive = tar::Archive::new(data);
        // Concatenated archives have blocks of zeros between them.
        archive.set_ignore_zeros(true);
        for entry in archive.entries()? {
            let entry = entry?;
            self.add(member_path(&entry.path_bytes()), entry);
        }
        Ok(())
    }

    fn add_zip(&mut self, data: &[u8]) -> io::Result<()> {
        let mut archive = ZipArchive::new(Cursor::new(data))?;

        // The directory hides a member whose name is repeated, and those of an archive before the last.
        let mut hidden = memchr::memmem::find_iter(data, b"PK\x03\x04").count();
        for index in 0..archive.len() {
            // A stored member may be an archive itself.
            let stored = archive.by_index_raw(index).ok().and_then(|entry| {
                let start = usize::try_from(entry.data_start()?).ok()?;
                data.get(start..)?
                    .get(..usize::try_from(entry.compressed_size()).ok()?)
            });
            let inner = memchr::memmem::find_iter(stored.unwrap_or_default(), b"PK\x03\x04").count();
            hidden = hidden.saturating_sub(1 + inner);

            match archive.by_index(index) {
                Ok(entry) => self.add(member_path(entry.name_raw()), entry),
                Err(_) => self.is_damaged = true,
            }
        }
        self.is_damaged |= hidden > 0;
        Ok(())
    }
}

fn member_path(bytes: &[u8]) -> Option<String> {
    let path = String::from_utf8_lossy(bytes);
    let path = path.trim_end_matches('/');
    (!path.is_empty()).then(|| path.to_owned())
}
