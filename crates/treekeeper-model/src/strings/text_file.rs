//! Text files as editors save them: encodings, byte order marks and line endings.
//!
//! Every parser of a text file starts here. Files that become znodes or values byte for byte never do.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8};

/// The byte order mark that some editors write before the text.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The text of a file.
#[derive(Debug)]
pub struct Decoded<'a> {
    /// Has no byte order mark, and U+FFFD in place of invalid bytes.
    pub text: Cow<'a, str>,
    pub encoding: &'static Encoding,
    /// The offset in `text` of the first invalid byte.
    pub invalid_at: Option<usize>,
}

/// Decodes a file by its byte order mark, or else by the encoding that it declares, or else as UTF-8.
pub fn decode<'a>(bytes: &'a [u8], declared: Option<&'static Encoding>) -> Decoded<'a> {
    let (text, encoding, has_errors) = declared.unwrap_or(UTF_8).decode(bytes);
    let invalid_at = if !has_errors {
        None
    } else if encoding == UTF_8 {
        Some(Encoding::utf8_valid_up_to(&bytes[text_start(bytes)..]))
    } else {
        text.find(char::REPLACEMENT_CHARACTER)
    };
    Decoded {
        text,
        encoding,
        invalid_at,
    }
}

/// Returns a file without its byte order mark, and with LF line endings.
pub fn clean(bytes: &[u8]) -> Cow<'_, [u8]> {
    let text = readable(bytes);
    let start = text_start(&text);
    if start == 0 && memchr::memchr(b'\r', &text).is_none() {
        return text;
    }
    // Each remaining carriage return is followed by a line feed.
    let kept = text[start..].iter().filter(|byte| **byte != b'\r');
    Cow::Owned(kept.copied().collect())
}

/// Returns a file in which lines end in LF or CRLF. UTF-16 with a byte order mark becomes UTF-8.
///
/// In any other file every byte keeps its offset, so offsets in the result are valid in the file.
pub fn readable(bytes: &[u8]) -> Cow<'_, [u8]> {
    let mut text = from_utf16(bytes).map_or(Cow::Borrowed(bytes), |text| Cow::Owned(text.into_bytes()));
    let is_alone = |at: &usize| text.get(at + 1) != Some(&b'\n');
    let alone: Vec<usize> = memchr::memchr_iter(b'\r', &text).filter(is_alone).collect();
    for at in alone {
        text.to_mut()[at] = b'\n';
    }
    text
}

/// Returns the offset of the first character after a UTF-8 byte order mark, or 0 without one.
pub fn text_start(bytes: &[u8]) -> usize {
    if bytes.starts_with(BYTE_ORDER_MARK.as_bytes()) {
        BYTE_ORDER_MARK.len()
    } else {
        0
    }
}

/// Returns whether a file begins with a UTF-16 byte order mark, as output redirected by Windows PowerShell does.
pub fn is_utf16(bytes: &[u8]) -> bool {
    Encoding::for_bom(bytes).is_some_and(|(encoding, _)| encoding != UTF_8)
}

/// Decodes UTF-16; `None` for another encoding or a damaged file, which the parser then refuses.
pub fn from_utf16(bytes: &[u8]) -> Option<String> {
    if !is_utf16(bytes) {
        return None;
    }
    let decoded = decode(bytes, None);
    decoded.invalid_at.is_none().then(|| decoded.text.into_owned())
}

#[cfg(test)]
mod tests {
    use treekeeper_testkit::text::variants;

    use super::*;

    #[test]
    fn all_encodings_and_line_endings_normalize_to_the_same_text() {
        for variant in variants("a\n\né 😀\n") {
            assert_eq!(clean(&variant).trim_ascii_end(), "a\n\né 😀".as_bytes());
        }
        assert_eq!(*clean(b"a\r\r\nb\rc\n"), *b"a\n\nb\nc\n");
    }

    #[test]
    fn utf8_offsets_are_preserved_and_invalid_utf16_is_unchanged() {
        assert_eq!(*readable(b"\xef\xbb\xbfa\r\nb\r"), *b"\xef\xbb\xbfa\r\nb\n");
        for damaged in [&b"\xff\xfea"[..], b"\xff\xfe\x00\xd8"] {
            assert_eq!(*readable(damaged), *damaged);
        }
    }
}
