//! The contents of gzip and zip files, which are searched for secrets like other binary data.

use miniz_oxide::inflate::decompress_to_vec_with_limit;

/// The most bytes that are unpacked from one file.
const UNPACKED_BYTES_MAX: usize = 32 << 20;

const GZIP: &[u8] = b"\x1f\x8b\x08";
const ZIP_MEMBER: &[u8] = b"PK\x03\x04";
/// How bzip2, xz, Zstandard and 7-Zip files begin.
const OTHER_FORMATS: [&[u8]; 4] = [b"BZh", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"7z\xbc\xaf"];

/// Returns whether data are compressed in a format, or to a size, that cannot be searched for secrets.
pub fn is_unsearchable(data: &[u8]) -> bool {
    OTHER_FORMATS.iter().any(|magic| data.starts_with(magic)) || unpacked(data).len() >= UNPACKED_BYTES_MAX
}

/// Returns the compressed members of a file, joined; empty for other data.
pub(super) fn unpacked(data: &[u8]) -> Vec<u8> {
    let streams = if data.starts_with(GZIP) {
        Vec::from_iter(gzip_stream(data))
    } else if data.starts_with(ZIP_MEMBER) {
        memchr::memmem::find_iter(data, ZIP_MEMBER)
            .filter_map(|start| zip_stream(&data[start..]))
            .collect()
    } else {
        Vec::new()
    };

    let mut all = Vec::new();
    for stream in streams {
        let room = UNPACKED_BYTES_MAX.saturating_sub(all.len());
        all.extend(decompress_to_vec_with_limit(stream, room).unwrap_or_else(|partial| partial.output));
        all.push(0);
    }
    all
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

/// Skips the local header of a deflated member.
fn zip_stream(member: &[u8]) -> Option<&[u8]> {
    const DEFLATED: usize = 8;

    if number_at(member, 8)? != DEFLATED {
        return None;
    }
    let name_bytes = number_at(member, 26)?;
    let extra_bytes = number_at(member, 28)?;
    member.get(30 + name_bytes + extra_bytes..)
}

fn number_at(data: &[u8], place: usize) -> Option<usize> {
    Some(u16::from_le_bytes(*data.get(place..)?.first_chunk()?).into())
}
