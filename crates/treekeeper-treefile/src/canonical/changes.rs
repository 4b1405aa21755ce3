//! A human-readable line diff between a file and its canonical form.
//!
//! Formatting removes lines at the two ends only, so lines pair up without a search. Secrets are masked and
//! nothing is printed raw: trailing blanks, which can't be seen, are written out.

use std::iter;
use std::ops::Range;

use treekeeper_model::counted;
use treekeeper_model::text_file::{readable, text_start};
use treekeeper_secrets::SecretNames;

use crate::diagnostic::shown_line;
use crate::secrets::secrets_in_file;

/// Returns the first lines that differ between a file and its canonical form, at most `lines_max`, as `-` and `+`.
///
/// Secrets are masked, also by the names in `secrets`.
pub fn changes(file: &[u8], after: &str, lines_max: usize, secrets: &SecretNames) -> String {
    let before = readable(file);
    let before = &*String::from_utf8_lossy(&before[text_start(&before)..]);
    let old = lines(before, secrets);
    let mut new = lines(after, secrets).into_iter();
    let first = old
        .iter()
        .position(|line| !line.text.trim().is_empty())
        .unwrap_or(old.len());

    let mut text = String::new();
    if before.as_bytes() != file {
        text.push_str("     the file has a byte order mark, or lines that end in a bare carriage return\n");
    }

    let mut changed = 0;
    for (place, old) in old.iter().enumerate() {
        // Formatting removes the leading blank lines, so they have no counterpart.
        let new = if place < first { None } else { new.next() };
        if new.as_ref().map(|new| new.text) != Some(old.text) {
            changed += 1;
            if changed <= lines_max {
                text.push_str(&change(place + 1, old, new.as_ref()));
            }
        }
    }
    if !before.ends_with('\n') && !after.is_empty() {
        changed += 1;
        if changed <= lines_max {
            text.push_str("     the last line has no newline\n");
        }
    }

    let more = changed.saturating_sub(lines_max);
    if more > 0 {
        text.push_str(&format!("     and {}\n", counted(more, "more line")));
    }
    text
}

/// A line without its end.
struct Line<'a> {
    text: &'a str,
    /// The ranges of the secrets in the line.
    secrets: Vec<Range<usize>>,
}

/// Splits a text into lines, each with the ranges of the secrets in it.
fn lines<'a>(text: &'a str, names: &SecretNames) -> Vec<Line<'a>> {
    let found = secrets_in_file(text, names);
    let mut found = found.iter().peekable();
    let mut start = 0;
    let text = text.strip_suffix('\n').unwrap_or(text);

    let line = |text: &'a str| {
        let line = start..start + text.len();
        start = line.end + 1;
        let within = |secret: &Range<usize>| {
            secret.start.max(line.start) - line.start..secret.end.min(line.end) - line.start
        };
        let mut secrets: Vec<_> = iter::from_fn(|| found.next_if(|secret| secret.end <= line.end))
            .map(within)
            .collect();
        // The last secret may extend to the next line.
        secrets.extend(
            found
                .peek()
                .filter(|secret| secret.start < line.end)
                .map(|secret| within(secret)),
        );
        secrets.retain(|secret| !secret.is_empty());
        Line { text, secrets }
    };
    text.split('\n').map(line).collect()
}

fn change(number: usize, old: &Line<'_>, new: Option<&Line<'_>>) -> String {
    let mut text = format!("{number:>4} - {}\n", visible(old));
    if let Some(new) = new {
        text.push_str(&format!("     + {}\n", shown_line(new.text, &new.secrets)));
    }
    text
}

/// Returns a line with its trailing blanks written out; all others are visible between words.
fn visible(line: &Line<'_>) -> String {
    if line.text.trim().is_empty() {
        return "(blank line)".to_owned();
    }
    let words = line.text.trim_end_matches(' ');
    // Blanks at the end are no part of a secret.
    let within = |secret: &Range<usize>| secret.start.min(words.len())..secret.end.min(words.len());
    let secrets: Vec<_> = line.secrets.iter().map(within).collect();
    let mut shown = shown_line(words, &secrets);
    shown.push_str(&"\\u{20}".repeat((line.text.len() - words.len()).min(8)));
    shown
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use insta::assert_snapshot;
    use treekeeper_model::SourceFile;

    use super::*;
    use crate::{ParseLimits, canonical};

    fn reported(text: &str, lines_max: usize) -> String {
        let source = Arc::new(SourceFile {
            name: "t.zk".to_owned(),
            bytes: text.into(),
        });
        let after = canonical(&source, &ParseLimits::default()).unwrap();
        changes(text.as_bytes(), &after, lines_max, SecretNames::built_in())
    }

    #[test]
    fn diff_pairs_changed_lines_and_escapes_invisible_characters() {
        assert_snapshot!(reported("\n/a\n\tx=1\n\ty = 2  \n\t/b\r\n\n\n# end", 9), @r"
        1 - (blank line)
        3 - \u{9}x=1
          +   x = 1
        4 - \u{9}y = 2\u{20}\u{20}
          +   y = 2
        5 - \u{9}/b\u{d}
          +   /b
          the last line has no newline
        ");
        assert_snapshot!(reported("/a\n\tx=1\n\ty = 2  \n\t/b\r\n\n\n", 2), @r"
        2 - \u{9}x=1
          +   x = 1
        3 - \u{9}y = 2\u{20}\u{20}
          +   y = 2
          and 3 more lines
        ");
        assert_eq!(reported("/a\n  x = 1\n", 4), "");
        for text in ["\u{feff}/a\n  x = 1\n", "/a\r  x = 1\r"] {
            let note = "the file has a byte order mark, or lines that end in a bare carriage return";
            assert_eq!(reported(text, 4).trim(), note);
        }
    }

    #[test]
    fn diff_masks_secrets_and_escapes_control_characters() {
        assert_snapshot!(reported("/a\n  password='canary'\n  # \u{1b}[31m\u{202e}  \n", 4), @r"
           2 -   password=•••
             +   password = •••
           3 -   # \u{1b}[31m\u{202e}\u{20}\u{20}
             +   # \u{1b}[31m\u{202e}
        ");
    }
}
