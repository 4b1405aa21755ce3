//! Text output of the change of a multi-line text: a summary of the kind of change, then the lines.

use treekeeper_model::{Text, Value, counted};
use treekeeper_secrets::is_redacted;

use super::{LINES_MAX, PropertyLine, PropertyView, excerpt};
use crate::line_diff::{DiffLine, Equality, MaskedText, Sign, has_changed_blanks, line_diff};
use crate::spelling::escaped;

/// The number of context lines around a changed line.
const CONTEXT: usize = 3;

/// The differences between two texts.
#[derive(Default)]
struct Difference {
    /// Changes of meaning, in words.
    content: Vec<String>,
    /// Changes that are easily overlooked, and that most programs don't mind, in words.
    formatting: Vec<String>,
    lines: Vec<DiffLine>,
}

impl PropertyView<'_> {
    /// Appends the lines that describe the differences between two unequal texts.
    pub(super) fn compare_texts(&self, label: &str, old: &str, new: &str, lines: &mut Vec<PropertyLine>) {
        // In a plan against a snapshot, the old text may have been replaced by its hash.
        let is_hash = is_redacted(&Text::from(old));
        let masked = |text| MaskedText::new(text, self.secrets);
        let old = masked(old);
        let new = masked(new);
        let mut found = self.difference(&old, &new);

        // Without hashes, lines that differ only in their secrets compare equal.
        if self.secrets.hash(&Value::Null).is_none() && old.secrets != new.secrets {
            found.content.push("a secret in the text changed".to_owned());
        }
        if is_hash {
            found.content = vec!["changed; the snapshot has only a hash of the old text".to_owned()];
            found.lines.retain(|line| line.sign == Sign::Added);
        } else {
            line_ends(&old, &new, &mut found.formatting);
        }

        // The summary names content changes first. If there are none, it reads like "only whitespace
        // differs".
        let only = if found.content.is_empty() { "only " } else { "" };
        found.content.append(&mut found.formatting);
        let words = if found.content.is_empty() {
            // As many lines end with CRLF as before, but not the same ones.
            "line endings differ".to_owned()
        } else {
            found.content.join("; ")
        };
        let legend = match self.is_drift && !found.lines.is_empty() {
            true if self.is_from_git => " (- git, + live)",
            true => " (- live, + git)",
            false => "",
        };
        lines.push(PropertyLine::Changed(format!("{label}: {only}{words}{legend}")));

        let last = found.lines.iter().map(|line| line.number).max();
        let width = last.map_or(0, |number| number.to_string().len());
        let mut context: Option<usize> = None;
        for line in &found.lines {
            // A jump in the numbers of two adjacent context lines begins a new hunk, which "..." marks.
            if line.sign == Sign::Same {
                if context.is_some_and(|previous| line.number > previous + 1) {
                    lines.push(PropertyLine::OfText(Sign::Same, "...".to_owned()));
                }
                context = Some(line.number);
            } else {
                context = None;
            }

            let text = format!("{:>width$}  {}", line.number, self.line(line));
            lines.push(PropertyLine::OfText(line.sign, text.trim_end().to_owned()));
        }
    }

    /// Compares the lines of two texts; whitespace changes are only counted if listing them would hide other changes.
    fn difference(&self, old: &MaskedText, new: &MaskedText) -> Difference {
        // Without a width limit, values are shown in full, so every unchanged line counts as context.
        let context = self.width.map_or(usize::MAX / 4, |_| CONTEXT);
        let exact = line_diff(old, new, Equality::Exact, context).lines;
        let mut found = Difference::default();
        let is_cut = self.width.is_some() && exact.len() >= LINES_MAX;

        // If some lines differ only in whitespace, compare again while ignoring it. `loose.blanks` counts
        // those lines, and `loose.examples` holds the first of them.
        if has_changed_blanks(&exact) {
            let loose = line_diff(old, new, Equality::WithoutBlanks, context);
            if loose.lines.is_empty() {
                found.formatting = vec![format!("whitespace differs in {}", counted(loose.blanks, "line"))];
                found.lines = if self.width.is_some() {
                    loose.examples
                } else {
                    exact
                };
                return found;
            }
            // The listing will be truncated, so spend its lines on the content changes.
            if is_cut && loose.blanks > 0 {
                found.formatting = vec![format!(
                    "whitespace differs in {}",
                    counted(loose.blanks, "other line")
                )];
                found.lines = loose.lines;
            }
        }

        if found.lines.is_empty() {
            found.lines = exact;
        }
        if !found.lines.is_empty() {
            found.content.push(changed(&found.lines, old.len()));
        }
        found
    }

    /// Returns a line of a text, cut around its difference from the line that it replaces.
    fn line(&self, line: &DiffLine) -> String {
        let text = escaped(&line.text);
        match &line.other {
            Some(other) => excerpt::beside(&text, &escaped(other), self.width),
            None => excerpt::cut(text, self.width),
        }
    }
}

/// Appends a description of changed line endings, which no line shows.
fn line_ends(old: &MaskedText, new: &MaskedText, words: &mut Vec<String>) {
    if let (Some(old), Some(new)) = (&old.line_ends, &new.line_ends)
        && old != new
    {
        words.push(format!("line endings differ: {old} -> {new}"));
    }
    if old.len() > 0 && new.len() > 0 && old.ends_with_newline != new.ends_with_newline {
        let what = if new.ends_with_newline { "added" } else { "removed" };
        words.push(format!("the final newline was {what}"));
    }
}

fn changed(lines: &[DiffLine], all: usize) -> String {
    let count = |sign| lines.iter().filter(|line| line.sign == sign).count();
    let removed = count(Sign::Removed);
    let added = count(Sign::Added);
    match (removed, added) {
        (1, 1) if all == 1 => "1 line changed".to_owned(),
        _ if removed == added => format!("{removed} of {all} lines changed"),
        (0, _) => format!("{} added", counted(added, "line")),
        (_, 0) => format!("{} removed", counted(removed, "line")),
        _ => format!("{} removed, {added} added", counted(removed, "line")),
    }
}
