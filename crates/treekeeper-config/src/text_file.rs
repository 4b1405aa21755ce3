//! Reads text files that treekeeper parses, up to a size limit and with any byte order mark and line endings.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use treekeeper_model::text_file::clean;

/// The maximum size of a configuration file, and of the secrets, certificates and templates that it names.
const SETTINGS_BYTES_MAX: usize = 16 << 20;
/// The bytes of one read.
const CHUNK_BYTES: usize = 64 << 10;

/// Returns all bytes of an input, which may be endless.
///
/// # Errors
/// Fails if the input cannot be read, or exceeds the limit.
pub fn read_at_most(mut input: impl Read, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut chunk = Vec::new();
    // `read_to_end` into `bytes` would double its capacity once more at the limit.
    while input.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut chunk)? > 0 {
        if bytes.len() + chunk.len() > bytes_max {
            return Err(too_large(bytes_max));
        }
        bytes.try_reserve(chunk.len())?;
        bytes.append(&mut chunk);
    }
    Ok(bytes)
}

/// Returns all bytes of a file; `-` is `standard_input`.
///
/// # Errors
/// See [`read_at_most`].
pub fn read_argument(file: &Path, standard_input: impl Read, bytes_max: usize) -> io::Result<Vec<u8>> {
    if file == Path::new("-") {
        return read_at_most(standard_input, bytes_max);
    }
    read_at_most(File::open(file)?, bytes_max)
}

/// Returns the error for a file beyond a size limit.
pub fn too_large(bytes_max: usize) -> io::Error {
    let limit = match bytes_max % (1 << 20) {
        0 => format!("{} MiB", bytes_max >> 20),
        _ => format!("{bytes_max} bytes"),
    };
    io::Error::other(format!("the file exceeds the size limit of {limit}"))
}

/// Returns the bytes of a configuration file, or of a file that it names.
pub fn read_settings(path: &Path) -> io::Result<Vec<u8>> {
    read_at_most(File::open(path)?, SETTINGS_BYTES_MAX)
}

/// Returns the text of such a file without a byte order mark, with LF line endings.
pub fn read_clean(path: &Path) -> io::Result<String> {
    clean_text(read_settings(path)?)
}

/// Returns the text of `bytes` without a byte order mark, with LF line endings.
pub fn clean_text(bytes: Vec<u8>) -> io::Result<String> {
    let cleaned = match clean(&bytes) {
        Cow::Owned(cleaned) => cleaned,
        Cow::Borrowed(_) => bytes,
    };
    utf8(cleaned)
}

/// Returns the bytes as text.
pub fn utf8(bytes: Vec<u8>) -> io::Result<String> {
    String::from_utf8(bytes).map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "the file is not UTF-8"))
}

#[cfg(test)]
mod tests {
    use crate::{SecretPlace, read_text};

    #[test]
    fn byte_order_mark_is_stripped_and_line_endings_are_normalized() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for bytes in [
            &b"ab"[..],
            b"ab\r",
            b"\xef\xbb\xbfab\r\n",
            b"\xff\xfea\0b\0\r\0\n\0",
        ] {
            std::fs::write(&file, bytes).unwrap();
            assert_eq!(
                SecretPlace::File(file.path().to_owned()).read("key").unwrap(),
                "ab"
            );
        }
        std::fs::write(&file, "\u{feff}a\rb\r\n").unwrap();
        assert_eq!(read_text(file.path()).unwrap(), "a\nb\n");
    }
}
