//! Line wrapping for terminals. Lines break at spaces, but never inside a command, which a user may copy.
//!
//! Output to a pipe is not folded: programs read lines.

use std::fmt;
use std::io::IsTerminal;
use std::os::fd::AsFd;

/// Folding for a narrower terminal is not worthwhile.
const COLUMNS_MIN: usize = 40;

/// The maximum length of a label at the start of a line.
const LABEL_MAX: usize = 12;

/// Returns the terminal's width, if the stream is a terminal.
pub fn columns_of(stream: &(impl IsTerminal + AsFd)) -> Option<usize> {
    if !stream.is_terminal() {
        return None;
    }
    let (width, _) = terminal_size::terminal_size_of(stream)?;
    Some(usize::from(width.0)).filter(|columns| *columns >= COLUMNS_MIN)
}

/// Folds a line at blanks and indents the continuations. Words that are too long, and anything in backticks,
/// are kept in one line.
pub fn fold(text: &str, columns_max: usize, indent: usize) -> Vec<String> {
    let mut folded = Vec::new();
    let mut current = String::new();
    for word in words(text) {
        let is_full = columns(&current) + columns(word.trim_end()) > columns_max;
        if is_full && !current.trim().is_empty() {
            folded.push(current.trim_end().to_owned());
            current = " ".repeat(indent);
        }
        current.push_str(word);
    }
    folded.push(current);
    folded
}

/// Folds lines for a terminal, each with its continuation below the text after its label or mark.
pub fn fold_lines(text: &str, columns_max: usize) -> String {
    let fold_line = |line: &str| {
        if columns(line) > columns_max {
            fold(line, columns_max, hanging_indent(line)).join("\n") + "\n"
        } else {
            format!("{line}\n")
        }
    };
    text.lines().map(fold_line).collect()
}

/// Folds paragraphs for a terminal, and leaves indented samples intact.
pub fn fold_paragraphs(text: &str, columns_max: usize) -> String {
    let fold_line = |line: &str| {
        if line.starts_with(' ') {
            format!("{line}\n")
        } else {
            fold(line, columns_max, 0).join("\n") + "\n"
        }
    };
    text.lines().map(fold_line).collect()
}

/// A writer that wraps the sentences of a plan, and leaves its change lines intact.
pub struct FoldedSentences<'a> {
    out: &'a mut dyn fmt::Write,
    columns_max: usize,
    line: String,
}

impl<'a> FoldedSentences<'a> {
    /// Returns a writer for a terminal of this width.
    pub fn new(out: &'a mut dyn fmt::Write, columns_max: usize) -> FoldedSentences<'a> {
        FoldedSentences {
            out,
            columns_max,
            line: String::new(),
        }
    }
}

impl fmt::Write for FoldedSentences<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for part in text.split_inclusive('\n') {
            self.line.push_str(part);
            let Some(line) = self.line.strip_suffix('\n') else {
                continue;
            };
            if line.len() > self.columns_max && is_sentence(line) {
                self.out.write_str(&fold_lines(line, self.columns_max))?
            } else {
                self.out.write_str(&self.line)?
            }
            self.line.clear();
        }
        Ok(())
    }
}

/// Returns whether a line of a plan is a mark followed by a sentence; a colour code may precede the mark.
fn is_sentence(line: &str) -> bool {
    let plain = anstream::adapter::strip_str(line).to_string();
    ["? ", "! ", "= "].iter().any(|mark| plain.starts_with(mark))
}

/// Returns the column where a line's text begins, such as after `deployed  ` or `? `.
fn hanging_indent(line: &str) -> usize {
    let after_label = line
        .find("  ")
        .map(|end| end + line[end..].len() - line[end..].trim_start().len());
    after_label.filter(|indent| *indent <= LABEL_MAX).unwrap_or(2)
}

/// Returns the words, each with the blank after it; a command in backticks is one word.
fn words(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut start = 0;
    let mut is_command = false;
    for (at, character) in text.char_indices() {
        match character {
            '`' => is_command = !is_command,
            ' ' if !is_command => {
                words.push(&text[start..=at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    words.push(&text[start..]);
    words
}

/// Counts visible characters: colour codes do not count.
fn columns(text: &str) -> usize {
    anstream::adapter::strip_str(text).to_string().chars().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paragraphs_are_folded_but_samples_and_commands_are_not() {
        let text = "one two three\n\n    one two three\nrun `git add .` now\n";
        assert_eq!(
            fold_paragraphs(text, 9),
            "one two\nthree\n\n    one two three\nrun\n`git add .`\nnow\n"
        );
    }

    #[test]
    fn long_lines_wrap_at_spaces_and_color_codes_have_no_width() {
        assert_eq!(fold("one two", 7, 4), ["one two"]);
        assert_eq!(fold("\u{1b}[1mone\u{1b}[0m two", 7, 4).len(), 1);
        assert_eq!(fold("one two three", 9, 4), ["one two", "    three"]);
        assert_eq!(fold("incomprehensible", 9, 4), ["incomprehensible"]);
        assert_eq!(fold("", 9, 4), [""]);
    }

    #[test]
    fn continuation_lines_are_indented() {
        assert_eq!(
            fold_lines("deployed  one two three\nshort\n", 16),
            "deployed  one\n          two\n          three\nshort\n"
        );
        assert_eq!(fold_lines("one two three\n", 9), "one two\n  three\n");
    }

    #[test]
    fn plan_output_wraps_only_prose_lines() {
        let mut text = String::new();
        let mut out = FoldedSentences::new(&mut text, 12);
        fmt::Write::write_str(&mut out, "~ /a/long/path x\n\u{1b}[31m! /a is pro").unwrap();
        fmt::Write::write_str(&mut out, "tected here\u{1b}[0m\n").unwrap();
        assert_eq!(
            text,
            "~ /a/long/path x\n\u{1b}[31m! /a is\n  protected\n  here\u{1b}[0m\n"
        );
    }

    #[test]
    fn quoted_command_is_never_wrapped() {
        assert_eq!(
            fold("hint: run `treekeeper sync --force`, or wait", 20, 2),
            ["hint: run", "  `treekeeper sync --force`,", "  or wait"]
        );
        assert_eq!(
            fold("a ` b", 3, 2),
            ["a", "  ` b"],
            "an odd one keeps the rest whole"
        );
    }
}
