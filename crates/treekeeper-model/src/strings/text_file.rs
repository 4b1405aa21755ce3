//! Text files as editors save them: byte order marks and line endings.
//!
//! Every parser of a text file starts here. Files that become znodes or values byte for byte never do.

use std::borrow::Cow;

/// The byte order mark that some editors write before the text.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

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
    matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
}

/// Decodes UTF-16; `None` for another encoding or a damaged file, which the parser then refuses.
pub fn from_utf16(bytes: &[u8]) -> Option<String> {
    let (units, rest) = bytes.as_chunks::<2>();
    if !is_utf16(bytes) || !rest.is_empty() {
        return None;
    }
    let unit = match bytes[0] {
        0xff => u16::from_le_bytes,
        _ => u16::from_be_bytes,
    };
    let decoded = char::decode_utf16(units[1..].iter().map(|pair| unit(*pair)));
    decoded.collect::<Result<_, _>>().ok()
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
