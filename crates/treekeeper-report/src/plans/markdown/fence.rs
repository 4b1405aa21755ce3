//! Fenced code blocks of limited size.

use std::fmt::{self, Write};

use treekeeper_model::counted;
use treekeeper_plan::display::without_middle;

use super::inline::longest_run;

/// The bound of a fence, which leaves the rest of a comment room for its lists.
const FENCE_BYTES_MAX: usize = 32_000;
/// Characters of a line in the fence: an old and a new value that were cut already, and the key before them.
const LINE_CHARACTERS_MAX: usize = 400;
/// The same limit when values are shown in full.
const FULL_LINE_CHARACTERS_MAX: usize = 8_000;
/// The leading characters that are kept of an overlong line. The rest comes from its end, where the values are.
const LINE_HEAD: usize = 60;

/// A text buffer with a byte limit. Lines beyond the limit are only counted.
#[derive(Default)]
pub(super) struct BoundedText {
    lines: Vec<String>,
    bytes: usize,
    line: String,
    left_out: usize,
    /// Whether values are shown in full.
    is_full: bool,
}

impl Write for BoundedText {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for chunk in text.split_inclusive('\n') {
            self.line.push_str(chunk.trim_end_matches('\n'));
            if chunk.ends_with('\n') {
                let line = std::mem::take(&mut self.line);
                self.push(&line);
            }
        }
        Ok(())
    }
}

impl BoundedText {
    /// Returns an empty text. If `is_full`, it keeps long values.
    pub(super) fn new(is_full: bool) -> BoundedText {
        BoundedText {
            is_full,
            ..BoundedText::default()
        }
    }

    pub(super) fn push(&mut self, line: &str) {
        let characters_max = if self.is_full {
            FULL_LINE_CHARACTERS_MAX
        } else {
            LINE_CHARACTERS_MAX
        };
        let line = if line.chars().count() > characters_max {
            without_middle(line, LINE_HEAD, characters_max - LINE_HEAD)
        } else {
            line.to_owned()
        };
        self.bytes += line.len() + 1;
        if self.bytes <= FENCE_BYTES_MAX && self.left_out == 0 {
            self.lines.push(line);
        } else {
            self.left_out += 1;
        }
    }

    /// Removes the last line, which is `line`.
    pub(super) fn unwrite(&mut self, line: &str) {
        if self.left_out > 0 {
            self.left_out -= 1;
        } else if self.lines.last().is_some_and(|last| last == line) {
            self.lines.pop();
        }
    }

    /// Writes the fence, and how much of it is missing; `whole` is the command that shows all of it.
    pub(super) fn end(self, language: &str, whole: &str, out: &mut String) {
        let longest = self.lines.iter().map(|line| longest_run(line)).max();
        let ticks = "`".repeat(longest.unwrap_or(0).max(2) + 1);
        out.push_str(&format!("{ticks}{language}\n"));
        for line in &self.lines {
            let line = if language == "diff" {
                marked(line)
            } else {
                line.clone()
            };
            out.push_str(line.trim_end());
            out.push('\n');
        }
        out.push_str(&format!("{ticks}\n"));
        if self.left_out > 0 {
            out.push_str(&format!(
                "\n{} omitted; {whole} shows the full output.\n",
                counted(self.left_out, "line")
            ));
        }
    }
}

/// Moves the sign of a plan's line to the first column, as in a diff. Code hosts colour `!` as a change.
fn marked(line: &str) -> String {
    let text = line.trim_start_matches(' ');
    let indent = &line[..line.len() - text.len()];
    match text.split_at_checked(1) {
        Some((sign @ ("+" | "-" | "!"), rest)) => format!("{sign}{indent}{rest}"),
        Some(("~", rest)) => format!("!{indent}{rest}"),
        _ => format!(" {line}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_fence_cannot_be_escaped_and_is_size_limited() {
        let mut fence = BoundedText::default();
        writeln!(fence, "+ /a````b").unwrap();
        let mut out = String::new();
        fence.end("diff", "x", &mut out);
        assert!(
            out.starts_with("`````diff\n") && out.ends_with("\n`````\n"),
            "{out}"
        );
        let mut fence = BoundedText::default();
        for number in 0..10_000 {
            writeln!(fence, "+ /a/{number}").unwrap();
        }
        let kept = fence.lines.len();
        let mut out = String::new();
        fence.end("diff", "`treekeeper plan`", &mut out);
        assert!(out.len() < FENCE_BYTES_MAX + 200, "{}", out.len());
        let reported = format!(
            "{} lines omitted; `treekeeper plan` shows the full output.\n",
            10_000 - kept
        );
        assert!(out.ends_with(&reported), "{}", &out[out.len() - 100..]);
    }

    #[test]
    fn line_truncation_keeps_both_non_ascii_values() {
        let value = |last: &str| format!("…{}{last}…", "\u{416}".repeat(119));
        let values = format!("{} -> {}", value("a"), value("b"));
        let mut fence = BoundedText::default();
        writeln!(
            fence,
            "    ~ x = {values}\n    ~ {} = {values}",
            "key.".repeat(200)
        )
        .unwrap();
        assert_eq!(fence.lines[0], format!("    ~ x = {values}"));
        assert!(fence.lines[1].starts_with("    ~ key.key.") && fence.lines[1].ends_with(&values));
        assert_eq!(fence.lines[1].chars().count(), LINE_CHARACTERS_MAX + 1);
    }

    #[test]
    fn change_markers_are_placed_in_the_first_column() {
        let lines = [
            "+ /a",
            "    + n = 1",
            "~ /b",
            "    ~ n = 1 -> 2",
            "- /c",
            "= /d stays",
            "! /e",
        ];
        assert_eq!(
            lines.map(marked),
            [
                "+ /a",
                "+     n = 1",
                "! /b",
                "!     n = 1 -> 2",
                "- /c",
                " = /d stays",
                "! /e"
            ]
        );
    }
}
