//! A line diff of two texts, with secrets masked first.
//!
//! The masked texts are compared, so the diff reveals no more than they do; only a keyed hash distinguishes two
//! secrets.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::HashMap;

use similar::{DiffOp, group_diff_ops};

use super::alignment::align;
use super::secrets::Secrets;

/// A line's number, counted from 1, and its text.
type NumberedLine = (usize, String);

/// The number of lines before and after a changed line that are searched for the line that it replaces.
const NEAR: usize = 10;
/// The number of line pairs that are shown as examples.
const EXAMPLES: usize = 3;

/// The status of a line in a diff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sign {
    /// A context line: present in both texts, near a change.
    Same,
    Removed,
    Added,
}

/// A line near a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DiffLine {
    pub sign: Sign,
    /// The line number, from 1: in the old text for a removed line, otherwise in the new text.
    pub number: usize,
    pub text: String,
    /// The line that this line replaces or is replaced by, if there is a similar line.
    pub other: Option<String>,
}

/// The rule for comparing lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Equality {
    Exact,
    /// Whitespace is ignored everywhere in the line.
    WithoutBlanks,
}

/// The differences between two texts.
#[derive(Clone, Debug, Default)]
pub(crate) struct LineDiff {
    /// The changed lines and their context lines.
    pub lines: Vec<DiffLine>,
    /// The number of lines that differ only in whitespace.
    pub blanks: usize,
    /// The first of these lines, each with the line that it replaces.
    pub examples: Vec<DiffLine>,
}

/// A text split into lines, with secrets masked and line endings recorded separately.
pub(crate) struct MaskedText {
    /// The lines with their numbers, from 1.
    pub lines: Vec<NumberedLine>,
    /// The secrets that were masked.
    pub secrets: Vec<String>,
    /// A description of the line endings; `None` for a single line.
    pub line_ends: Option<String>,
    pub ends_with_newline: bool,
}

impl MaskedText {
    /// Splits `text` into masked lines; a multi-line secret becomes one line.
    pub fn new(text: &str, secrets: Secrets<'_>) -> MaskedText {
        let (text, line_ends) = with_newlines(text);
        let (mut lines, found) = numbered(&text, secrets);
        // A trailing newline does not start another line.
        if lines.last().is_some_and(|(_, last)| last.is_empty()) {
            lines.pop();
        }
        MaskedText {
            lines,
            secrets: found,
            line_ends,
            ends_with_newline: text.ends_with('\n'),
        }
    }

    /// Returns the number of lines.
    pub fn len(&self) -> usize {
        self.lines.last().map_or(0, |(number, _)| *number)
    }
}

/// Returns the lines that differ, and up to `context` equal lines around each change.
pub(crate) fn line_diff(old: &MaskedText, new: &MaskedText, equality: Equality, context: usize) -> LineDiff {
    let old = &old.lines;
    let new = &new.lines;
    let mut keys = HashMap::new();
    let old_keys = numbers(old, equality, &mut keys);
    let new_keys = numbers(new, equality, &mut keys);
    let operations = align(&old_keys, &new_keys);

    // Lines that differ only in whitespace were aligned as equal: count them, and keep a few examples.
    let mut found = LineDiff::default();
    if equality == Equality::WithoutBlanks {
        for operation in operations.iter().filter(|it| matches!(it, DiffOp::Equal { .. })) {
            let pairs = old[operation.old_range()].iter().zip(&new[operation.new_range()]);
            for (before, after) in pairs.filter(|(before, after)| before.1 != after.1) {
                found.blanks += 1;
                if found.blanks <= EXAMPLES {
                    found.examples.push(line(Sign::Removed, before, Some(&after.1)));
                    found.examples.push(line(Sign::Added, after, Some(&before.1)));
                }
            }
        }
    }

    for operation in group_diff_ops(operations, context).into_iter().flatten() {
        let before = &old[operation.old_range()];
        let after = &new[operation.new_range()];
        if matches!(operation, DiffOp::Equal { .. }) {
            found
                .lines
                .extend(after.iter().map(|it| line(Sign::Same, it, None)));
            continue;
        }

        // Pair each changed line with the most similar nearby line of the other text.
        let changed = |sign, own: &[NumberedLine], others: &[NumberedLine]| -> Vec<DiffLine> {
            let own = own.iter().enumerate();
            own.map(|(place, numbered)| line(sign, numbered, closest(&numbered.1, place, others)))
                .collect()
        };
        found.lines.extend(changed(Sign::Removed, before, after));
        found.lines.extend(changed(Sign::Added, after, before));
    }
    found
}

/// Returns whether a removed line and an added line differ only in whitespace.
pub(crate) fn has_changed_blanks(lines: &[DiffLine]) -> bool {
    let with = |sign| lines.iter().filter(move |line| line.sign == sign);
    let removed: HashMap<Cow<'_, str>, &str> = with(Sign::Removed)
        .map(|line| (without_blanks(&line.text), line.text.as_str()))
        .collect();
    with(Sign::Added).any(|line| {
        let before = removed.get(&without_blanks(&line.text));
        before.is_some_and(|before| *before != line.text)
    })
}

/// Returns how many bytes two texts have in common at their beginnings and ends.
pub(crate) fn common_bytes(one: &[u8], other: &[u8]) -> usize {
    let same = |(one, other): &(&u8, &u8)| one == other;
    let before = one.iter().zip(other).take_while(same).count();
    let backwards = one[before..].iter().rev().zip(other[before..].iter().rev());
    before + backwards.take_while(same).count()
}

fn line(sign: Sign, numbered: &NumberedLine, other: Option<&String>) -> DiffLine {
    let (number, text) = numbered;
    DiffLine {
        sign,
        number: *number,
        text: text.clone(),
        other: other.cloned(),
    }
}

/// Returns the line near `place` that has the most in common with `text`.
fn closest<'a>(text: &str, place: usize, others: &'a [NumberedLine]) -> Option<&'a String> {
    let near = others.iter().enumerate().skip(place.saturating_sub(NEAR));
    let likeness = |(at, (_, other)): &(usize, &NumberedLine)| {
        // Lines that look the same have to be recognized as a pair.
        let looks_same = text.trim_end() == other.trim_end();
        let common = common_bytes(text.as_bytes(), other.as_bytes());
        (looks_same, common, Reverse(at.abs_diff(place)))
    };
    let most = near.take(2 * NEAR + 1).max_by_key(likeness);
    most.map(|(_, (_, other))| other)
}

/// Interns the lines as numbers, which compare faster; equal lines get the same number.
pub(super) fn numbers<'a>(
    lines: &'a [NumberedLine],
    equality: Equality,
    known: &mut HashMap<Cow<'a, str>, usize>,
) -> Vec<usize> {
    let number = |(_, text): &'a NumberedLine| {
        let key = match equality {
            Equality::Exact => Cow::Borrowed(text.as_str()),
            Equality::WithoutBlanks => without_blanks(text),
        };
        let next = known.len();
        *known.entry(key).or_insert(next)
    };
    lines.iter().map(number).collect()
}

fn without_blanks(text: &str) -> Cow<'_, str> {
    if text.contains(char::is_whitespace) {
        text.split_whitespace().collect()
    } else {
        text.into()
    }
}

/// Returns a text with LF line endings, and a description of the original endings.
fn with_newlines(text: &str) -> (Cow<'_, str>, Option<String>) {
    let newlines = text.matches('\n').count();
    if newlines == 0 {
        let is_old_mac = text.contains('\r');
        return (
            text.replace('\r', "\n").into(),
            is_old_mac.then(|| "CR".to_owned()),
        );
    }
    let line_ends = match text.matches("\r\n").count() {
        0 => return (text.into(), Some("LF".to_owned())),
        all if all == newlines => "CRLF".to_owned(),
        some => format!("CRLF in {some} of {newlines} lines"),
    };
    (text.replace("\r\n", "\n").into(), Some(line_ends))
}

/// Returns the lines of a text with their numbers, and the secrets that are masked in them.
fn numbered(text: &str, secrets: Secrets<'_>) -> (Vec<NumberedLine>, Vec<String>) {
    let mut lines = vec![(1, String::new())];
    let mut found = Vec::new();
    let mut number = 1;
    secrets.parts(text, |part, mask| {
        let newlines = part.matches('\n').count();
        let Some(mask) = mask else {
            for (place, line) in part.split('\n').enumerate() {
                if place > 0 {
                    lines.push((number + place, String::new()));
                }
                if let Some((_, last)) = lines.last_mut() {
                    last.push_str(line);
                }
            }
            number += newlines;
            return;
        };

        found.push(part.to_owned());
        if let Some((_, last)) = lines.last_mut() {
            last.push_str(&mask);
        }
        // A mask takes one line, but the lines after it keep their numbers in the original text.
        number += newlines;
    });
    (lines, found)
}

#[cfg(test)]
mod tests {
    use treekeeper_secrets::{HashKey, SecretNames};

    use super::*;

    fn text(old: &str, new: &str) -> String {
        let key = HashKey::new([1; 16]);
        let sign = |sign| match sign {
            Sign::Same => ' ',
            Sign::Removed => '-',
            Sign::Added => '+',
        };
        let masked = |text| MaskedText::new(text, Secrets::Hashed(SecretNames::built_in(), &key));
        let found = line_diff(&masked(old), &masked(new), Equality::Exact, 1);
        found
            .lines
            .iter()
            .map(|line| format!("{}{} {}\n", sign(line.sign), line.number, line.text))
            .collect()
    }

    #[test]
    fn single_changed_line_in_a_long_text_is_shown_with_context() {
        let lines = |changed: &str| {
            (0..5_000)
                .map(|it| format!("<a>{it}</a>\n"))
                .collect::<String>()
                .replace("<a>4000<", changed)
        };
        insta::assert_snapshot!(text(&lines("<a>x<"), &lines("<a>y<")), @"
         4000 <a>3999</a>
        -4001 <a>x</a>
        +4001 <a>y</a>
         4002 <a>4001</a>
        ");
    }

    #[test]
    fn multiline_secret_collapses_to_one_line_and_preserves_line_numbers() {
        let old = "a: 1\nkey: 2\ntls_key: |\n  x\n  y\nhost: h1\n";
        let new = old.replace("  y", "  z").replace("h1", "h2");
        insta::assert_snapshot!(text(old, &new), @"
         2 key: 2
        -3 tls_key: •••82f44da3
        -6 host: h1
        +3 tls_key: •••b6ad8a1a
        +6 host: h2
        ");
    }

    #[test]
    fn changed_line_is_paired_with_the_line_it_replaces() {
        let masked = |text| MaskedText::new(text, Secrets::Shown);
        let found = line_diff(&masked("a "), &masked("a\na b"), Equality::Exact, 0);
        assert_eq!(found.lines[0].other.as_deref(), Some("a"));
        let found = line_diff(
            &masked("a\nhosts: h1, h2\nb"),
            &masked("a\nnew\nhosts: h1, h3\nb"),
            Equality::Exact,
            0,
        );
        let others = found
            .lines
            .iter()
            .map(|line| line.other.as_deref().unwrap_or("none"));
        assert_eq!(
            others.collect::<Vec<_>>(),
            ["hosts: h1, h3", "hosts: h1, h2", "hosts: h1, h2"]
        );
    }

    #[test]
    fn whitespace_and_line_ending_changes_are_tracked_separately() {
        let masked = |text| MaskedText::new(text, Secrets::Shown);
        let old = masked("a:\n b: 1\n c: 1\n");
        let new = masked("a:\r\n   b: 1\r\n\tc: 2");
        let found = line_diff(&old, &new, Equality::WithoutBlanks, 0);
        assert_eq!((found.blanks, found.lines.len(), found.examples.len()), (1, 2, 2));
        assert_eq!(
            (old.line_ends.as_deref(), new.line_ends.as_deref()),
            (Some("LF"), Some("CRLF"))
        );
        assert_eq!((old.ends_with_newline, new.ends_with_newline), (true, false));
        assert_eq!(
            masked("a\r\nb\nc").line_ends.as_deref(),
            Some("CRLF in 1 of 2 lines")
        );
        assert_eq!(
            (masked("a\rb\r").line_ends.as_deref(), masked("a\rb\r").len()),
            (Some("CR"), 2)
        );
    }
}
