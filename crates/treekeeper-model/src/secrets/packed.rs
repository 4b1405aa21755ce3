//! The members of gzip, tar and zip files, which are searched for secrets like other files.

use memchr::memmem;
use miniz_oxide::inflate::decompress_to_vec_with_limit;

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
    has_unreadable_member: bool,
}

/// A file in an archive.
pub(super) struct Member {
    /// The path in the archive; `None` for the content of a gzip file.
    pub path: Option<String>,
    pub data: Vec<u8>,
}

/// Returns whether data are compressed in a format, or to a size, that cannot be searched for secrets.
pub fn is_unsearchable(data: &[u8]) -> bool {
    let has_other_format = |data: &[u8]| OTHER_FORMATS.iter().any(|magic| data.starts_with(magic));
    let unpacked = Unpacked::of(data);
    let is_nested = unpacked
        .members
        .iter()
        .any(|member| is_archive(&member.data) || has_other_format(&member.data));
    has_other_format(data) || is_nested || unpacked.has_unreadable_member || unpacked.room() == 0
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
        if data.starts_with(GZIP) {
            // Concatenated gzip files are one valid file.
            for stream in memmem::find_iter(data, GZIP).filter_map(|start| gzip_stream(&data[start..])) {
                let content = unpacked.inflate(stream);
                unpacked.add_content(&content);
            }
        } else if is_tar(data) {
            unpacked.add_content(data);
        } else if is_zip(data) {
            for start in memmem::find_iter(data, ZIP_MEMBER) {
                match unpacked.zip_member(&data[start..]) {
                    Some(member) => unpacked.members.push(member),
                    None => unpacked.has_unreadable_member = true,
                }
            }
        }
        unpacked
    }

    fn room(&self) -> usize {
        UNPACKED_BYTES_MAX.saturating_sub(self.bytes)
    }

    fn inflate(&mut self, stream: &[u8]) -> Vec<u8> {
        let mut data =
            decompress_to_vec_with_limit(stream, self.room()).unwrap_or_else(|partial| partial.output);
        // The buffer was sized for the whole rest of the archive.
        data.shrink_to_fit();
        self.bytes += data.len();
        data
    }

    /// Adds the members of a tar file, and any other content as one member.
    fn add_content(&mut self, content: &[u8]) {
        let mut rest = content;
        while let Some((member, after)) = tar_member(rest) {
            self.members.push(member);
            rest = after;
        }
        self.members.push(Member {
            path: None,
            data: rest.to_vec(),
        });
    }

    /// Reads the member that begins with this local header.
    fn zip_member(&mut self, header: &[u8]) -> Option<Member> {
        const ENCRYPTED: usize = 1;
        const SIZE_FOLLOWS: usize = 8;
        const STORED: usize = 0;
        const DEFLATED: usize = 8;

        let flags = number_at(header, 6)?;
        if flags & ENCRYPTED != 0 || self.room() == 0 {
            return None;
        }
        let (name, rest) = header.get(30..)?.split_at_checked(number_at(header, 26)?)?;
        let stream = rest.get(number_at(header, 28)?..)?;

        let data = match number_at(header, 8)? {
            DEFLATED => self.inflate(stream),
            STORED => {
                let size = if flags & SIZE_FOLLOWS == 0 {
                    number_at(header, 18)? + (number_at(header, 20)? << 16)
                } else {
                    memmem::find(stream, b"PK\x07\x08").unwrap_or(stream.len())
                };
                let data = stream.get(..size).unwrap_or(stream);
                self.bytes += data.len();
                data.to_vec()
            }
            _ => return None,
        };
        Some(Member::named(name, data))
    }
}

impl Member {
    fn named(path: &[u8], data: Vec<u8>) -> Member {
        let path = String::from_utf8_lossy(path);
        let path = path.trim_end_matches(['/', '\0']);
        Member {
            path: (!path.is_empty()).then(|| path.to_owned()),
            data,
        }
    }
}

/// Returns the first member of a tar file, and the bytes after it.
fn tar_member(data: &[u8]) -> Option<(Member, &[u8])> {
    const BLOCK_BYTES: usize = 512;

    let (header, rest) = data.split_at_checked(BLOCK_BYTES)?;
    if !is_tar(header) {
        return None;
    }
    let octal = std::str::from_utf8(&header[124..136])
        .ok()?
        .trim_matches([' ', '\0']);
    let size = usize::from_str_radix(octal, 8).ok()?;
    let (blocks, after) = rest.split_at_checked(size.next_multiple_of(BLOCK_BYTES))?;
    Some((Member::named(&header[..100], blocks[..size].to_vec()), after))
}

/// Skips the header of RFC 1952.
fn gzip_stream(data: &[u8]) -> Option<&[u8]> {
    const CHECKSUM: u8 = 2;
    const EXTRA: u8 = 4;
    const NAME: u8 = 8;
    const COMMENT: u8 = 16;

    let mut rest = data.get(10..)?;
    let has = |flag| data[3] & flag != 0;
    if has(EXTRA) {
        rest = rest.get(2 + number_at(rest, 0)?..)?;
    }
    for text in [NAME, COMMENT] {
        if has(text) {
            rest = &rest[memchr::memchr(0, rest)? + 1..];
        }
    }
    if has(CHECKSUM) { rest.get(2..) } else { Some(rest) }
}

fn number_at(data: &[u8], place: usize) -> Option<usize> {
    Some(u16::from_le_bytes(*data.get(place..)?.first_chunk()?).into())
}
