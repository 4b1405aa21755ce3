//! Decoding of a file into text for editing, and encoding back to bytes.
//!
//! Edits see LF line ends and no byte order mark; lines that they don't change keep their bytes.

use std::ops::Range;

use treekeeper_formats::properties::{self, Decoded};
use treekeeper_model::text_file;

/// A text file.
pub(super) struct TextFile {
    /// Every line ends in LF.
    pub text: String,
    pub is_latin1: bool,
    /// Whether its lines end in different ways, which only an edit of one part preserves.
    pub has_mixed_line_ends: bool,
    mark: Vec<u8>,
    /// The encoder of a code unit, if the file is UTF-16.
    utf16: Option<fn(u16) -> [u8; 2]>,
    lines: Vec<Line>,
}

/// A line as the file has it.
struct Line {
    content: Vec<u8>,
    /// Empty if the file ends without a line break.
    end: Vec<u8>,
}

impl TextFile {
    /// Decodes a file. Only a properties file can be valid although it is neither UTF-8 nor UTF-16.
    pub fn new(bytes: &[u8]) -> TextFile {
        let utf16 = text_file::from_utf16(bytes);
        // The byte order mark of little-endian UTF-16 is FF FE.
        let unit = if bytes.first() == Some(&0xff) {
            u16::to_le_bytes
        } else {
            u16::to_be_bytes
        };
        let bytes = utf16.as_ref().map_or(bytes, String::as_bytes);
        let content = &bytes[text_file::text_start(bytes)..];

        // Edits see only LF, so keep each line's real ending (LF, CRLF or CR) for writing the file back.
        let mut lines = Vec::new();
        let mut rest = content;
        while !rest.is_empty() {
            let (line, after) = rest.split_at(memchr::memchr2(b'\n', b'\r', rest).unwrap_or(rest.len()));
            let (end, after) = after.split_at(if after.starts_with(b"\r\n") {
                2
            } else {
                after.len().min(1)
            });
            lines.push(Line {
                content: line.to_vec(),
                end: end.to_vec(),
            });
            rest = after;
        }

        let plain: Vec<u8> = lines
            .iter()
            .flat_map(|line| line.content.iter().chain(b"\n"))
            .copied()
            .collect();
        let Decoded { text, is_latin1 } = properties::decode(&plain);
        TextFile {
            is_latin1,
            has_mixed_line_ends: lines
                .iter()
                .any(|line| !line.end.is_empty() && line.end != lines[0].end),
            text: text.into_owned(),
            mark: bytes[..bytes.len() - content.len()].to_vec(),
            utf16: utf16.is_some().then_some(unit),
            lines,
        }
    }

    /// Returns the file's bytes for `edited`, which is the file's text with one part changed.
    pub fn with(&self, edited: &str) -> Vec<u8> {
        let old: Vec<&str> = self.text.lines().collect();
        let new: Vec<&str> = edited.lines().collect();
        // Count the unchanged lines at the start and at the end, which keep their original bytes.
        let before = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
        let after = old[before..].iter().rev().zip(new[before..].iter().rev());
        let after = after.take_while(|(old, new)| old == new).count();

        // Changed lines take the line end that the file uses at that place.
        let near = self
            .lines
            .iter()
            .take(before + 1)
            .rfind(|line| !line.end.is_empty());
        let usual = near.map_or(&b"\n"[..], |line| &line.end[..]);

        // Between two changes, a comment with invalid bytes keeps them too.
        let between = before..old.len() - after;
        let mut comments = old[between.clone()]
            .iter()
            .zip(&self.lines[between])
            .filter(|(text, line)| self.encoded(text) != line.content)
            .peekable();
        let mut changed = Vec::new();
        for text in &new[before..new.len() - after] {
            changed.push(match comments.next_if(|(comment, _)| *comment == text) {
                Some((_, line)) => line.content.clone(),
                None => self.encoded(text),
            });
        }

        let lines = self.lines[..before].iter().map(parts);
        let lines = lines.chain(changed.iter().map(|line| (&line[..], usual)));
        let mut lines = lines
            .chain(self.lines[old.len() - after..].iter().map(parts))
            .peekable();

        // A file without a final line break stays without one.
        let is_open = self.lines.last().is_some_and(|line| line.end.is_empty());
        let mut bytes = self.mark.to_vec();
        while let Some((line, end)) = lines.next() {
            bytes.extend_from_slice(line);
            if !is_open || lines.peek().is_some() {
                bytes.extend_from_slice(if end.is_empty() { usual } else { end });
            }
        }

        let Some(unit) = self.utf16 else {
            return bytes;
        };
        let text = format!(
            "{}{}",
            text_file::BYTE_ORDER_MARK,
            String::from_utf8_lossy(&bytes)
        );
        text.encode_utf16().flat_map(unit).collect()
    }

    fn encoded(&self, line: &str) -> Vec<u8> {
        if self.is_latin1 {
            line.chars().map(|it| u8::try_from(it).unwrap_or(b'?')).collect()
        } else {
            line.as_bytes().to_vec()
        }
    }
}

fn parts(line: &Line) -> (&[u8], &[u8]) {
    (&line.content, &line.end)
}

/// Returns a text with a part replaced.
pub(super) fn spliced(text: &str, part: Range<usize>, with: &str) -> String {
    [&text[..part.start], with, &text[part.end.max(part.start)..]].concat()
}

/// Returns the start of the line that contains an offset.
pub(super) fn line_start(text: &str, at: usize) -> usize {
    text[..at].rfind('\n').map_or(0, |end| end + 1)
}

/// Returns the start of the line after the line that contains an offset.
pub(super) fn next_line(text: &str, at: usize) -> usize {
    text[at..].find('\n').map_or(text.len(), |length| at + length + 1)
}
