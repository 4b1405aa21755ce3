//! Cuts a file between its top-level nodes, so that chunks of it can be parsed independently, in parallel or
//! as they arrive.
//!
//! In a valid file the chunks together mean what the file means. Errors are reported only from the complete
//! file: only there is it known what an error follows from.

use std::ops::Range;
use std::sync::Arc;

use super::lines::blank;
use super::sink::FileNodes;
use super::{FileTree, FileValues, ParseLimits, SourceFile, parser};
use crate::model::text_file::{is_utf16, text_start};

/// The bytes of a chunk: enough to make cutting cheap, few enough that its nodes stay in the CPU cache.
pub const CHUNK_BYTES: usize = 128 << 10;

/// Cuts chunks off the front of a file that may still be arriving.
#[derive(Debug)]
pub struct Cutter {
    margin: Margin,
    chunk_bytes: usize,
    wanted: usize,
}

/// Whether top-level nodes start at the beginning of their lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Margin {
    /// Not known yet.
    Unknown,
    Left,
    /// They are indented, so a cut could not be told from an error; or the file is UTF-16.
    Uncut,
}

impl Default for Cutter {
    fn default() -> Cutter {
        Cutter::of(CHUNK_BYTES)
    }
}

impl Cutter {
    /// Returns a cutter of chunks of about `chunk_bytes` bytes.
    pub fn of(chunk_bytes: usize) -> Cutter {
        Cutter {
            margin: Margin::Unknown,
            chunk_bytes,
            wanted: chunk_bytes,
        }
    }

    /// Returns how many bytes the next cut needs; fewer only at the end of the file.
    pub fn wanted(&self) -> usize {
        self.wanted
    }

    /// Returns the length of the next chunk, if `bytes`, which begin where the last chunk ended, can be cut.
    pub fn cut(&mut self, bytes: &[u8]) -> Option<usize> {
        if self.margin == Margin::Unknown {
            self.margin = margin(bytes);
        }
        let line = match self.margin {
            Margin::Left => memchr::memmem::rfind(bytes, b"\n/"),
            Margin::Unknown | Margin::Uncut => None,
        };
        match line {
            Some(end) => {
                self.wanted = self.chunk_bytes;
                Some(end + 1)
            }
            None => {
                // Each attempt scans all of the bytes: there must not be many.
                self.wanted = self.wanted.saturating_mul(2);
                None
            }
        }
    }
}

/// Returns what the first line that is neither blank nor a comment shows about the margin.
fn margin(bytes: &[u8]) -> Margin {
    if is_utf16(bytes) {
        return Margin::Uncut;
    }
    for line in bytes[text_start(bytes)..].split(|byte| matches!(byte, b'\n' | b'\r')) {
        match line.iter().position(|byte| !blank(*byte)) {
            Some(indent) if line[indent] == b'#' => {}
            Some(0) => return Margin::Left,
            Some(_) => return Margin::Uncut,
            None => {}
        }
    }
    Margin::Unknown
}

/// Returns the chunks of a complete file, each of about `chunk_bytes`.
pub fn chunks(bytes: &[u8], chunk_bytes: usize) -> Vec<Range<usize>> {
    let mut cutter = Cutter::of(chunk_bytes);
    let mut chunks = Vec::new();
    let mut start = 0_usize;
    loop {
        let end = start.saturating_add(cutter.wanted());
        if end >= bytes.len() {
            chunks.push(start..bytes.len());
            return chunks;
        }
        if let Some(length) = cutter.cut(&bytes[start..end]) {
            chunks.push(start..start + length);
            start += length;
        }
    }
}

/// Parses a chunk of a `.zk` file (see [`chunks()`]) in up to `steps` steps; `None` if anything is wrong with it.
///
/// Does not check whether the properties of each node can be stored, nor what only the complete file can
/// show.
pub fn parse_chunk(bytes: &[u8], limits: &ParseLimits, steps: usize) -> Option<FileTree> {
    let (source, limits) = unreported(limits);
    // Which files its values name is known when the complete file is read.
    let nodes = FileNodes::new(&FileValues::Unread, "");
    let (FileNodes { nodes, .. }, report, steps_left) = parser::read(&source, bytes, &limits, steps, nodes);
    let is_good = report.is_empty();
    let steps = steps - steps_left;
    is_good.then_some(FileTree { source, nodes, steps })
}

/// Returns a source and limits for chunks: errors are counted but not reported.
pub(super) fn unreported(limits: &ParseLimits) -> (Arc<SourceFile>, ParseLimits) {
    let source = SourceFile {
        name: ".zk".to_owned(),
        bytes: Vec::new(),
    };
    let limits = ParseLimits {
        diagnostics: 0,
        ..limits.clone()
    };
    (Arc::new(source), limits)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first lines of the chunks of a text, each line of which is repeated until it is long.
    fn first_lines(lines: &[&str]) -> Vec<String> {
        let text: String = lines
            .iter()
            .map(|line| format!("{line}\n").repeat(CHUNK_BYTES / 3 / (line.len() + 1)))
            .collect();
        let ranges = chunks(text.as_bytes(), CHUNK_BYTES);
        assert_eq!(ranges.first().map(|range| range.start), Some(0));
        assert_eq!(ranges.last().map(|range| range.end), Some(text.len()));
        assert!(ranges.windows(2).all(|pair| pair[0].end == pair[1].start));
        let first = |range: &Range<usize>| text[range.clone()].lines().next().map(str::to_owned);
        ranges.iter().filter_map(first).collect()
    }

    #[test]
    fn chunks_begin_with_top_level_nodes() {
        let lines = ["/a", "  x = 1", "  /b", "/c", "    /d", "    y = 2", "/e"];
        assert_eq!(first_lines(&lines), ["/a", "/c", "/e"]);
    }

    #[test]
    fn what_is_indented_from_the_beginning_is_one_chunk() {
        assert_eq!(first_lines(&["# x", "", "  /a", "  /b", "/c", "/d"]), ["# x"]);
    }

    #[test]
    fn a_file_that_comes_in_any_portions_is_cut_at_the_same_kind_of_lines() {
        let text = "# top\n\n/a\n  /b\n/c\n".repeat(20_000);
        let (mut cutter, mut rest, mut cut) = (Cutter::default(), Vec::new(), Vec::new());
        for portion in text.as_bytes().chunks(60_000) {
            rest.extend_from_slice(portion);
            while rest.len() >= cutter.wanted() {
                let Some(length) = cutter.cut(&rest) else { continue };
                let after = rest.split_off(length);
                cut.push(std::mem::replace(&mut rest, after));
            }
        }
        cut.push(rest);
        assert!(cut.len() > 2 && cut[1..].iter().all(|chunk| chunk.starts_with(b"/")));
        assert_eq!(cut.concat(), text.as_bytes());
    }
}
