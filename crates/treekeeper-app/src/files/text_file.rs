//! Reads text files that treekeeper parses, with any byte order mark and line endings.

use std::io;
use std::path::Path;

use treekeeper_model::text_file::clean;

/// Returns the text of a file without a byte order mark, with LF line endings.
pub(crate) fn read_clean(path: &Path) -> io::Result<String> {
    clean_text(&std::fs::read(path)?)
}

/// Returns the text of `bytes` without a byte order mark, with LF line endings.
pub(crate) fn clean_text(bytes: &[u8]) -> io::Result<String> {
    String::from_utf8(clean(bytes).into_owned())
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "the file is not UTF-8"))
}

#[cfg(test)]
mod tests {
    use crate::config::{SecretPlace, read_text};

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
