//! Text output of a property in a plan: its value, or the details of its change.
//!
//! A long value is never shown in full for one small change: objects are compared key by key and texts line by line,
//! and other values are cut to the difference and some context.

mod distinct;
mod excerpt;
mod lists;
#[cfg(test)]
mod tests;
mod texts;

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};

pub use self::excerpt::without_middle;
use treekeeper_model::{Text, Value, counted, json_value_verbatim, paired_by_key};
use treekeeper_secrets::{MASK, is_redacted};

use self::lists::{ItemChange, item_changes};
use super::line_diff::Sign;
use super::secrets::{Secrets, link};
use super::spelling::{escaped, value_text};
use super::text_view::{is_raw, numbered_lines, shown_text};

/// The maximum number of lines shown for one property's change.
const LINES_MAX: usize = 60;
/// The maximum number of lines shown of a text that is added or removed as a whole.
const WHOLE_LINES_MAX: usize = 20;
/// The label of data that are not a JSON object.
const RAW_LABEL: &str = "text";
/// The minimum length to which a run of lines of one kind is cut.
const RUN_MIN: usize = 5;
/// The longest text whose change is shown beside its path.
const SHORT_BYTES_MAX: usize = 40;
/// Two lists or JSON texts up to this length are shown side by side.
const PAIR_MAX: usize = 120;

/// The options for formatting values.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PropertyView<'a> {
    pub secrets: Secrets<'a>,
    /// The maximum number of characters shown of a value; `None` shows the whole value.
    pub width: Option<usize>,
    /// Whether the old value is drift, and the new one that of the deployed commit.
    pub is_drift: bool,
    /// Whether it is the other way round.
    pub is_from_git: bool,
}

/// One line of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PropertyLine {
    Added(String),
    Removed(String),
    Changed(String),
    /// A line of a text that has changed.
    OfText(Sign, String),
    /// The number of omitted lines.
    LeftOut(usize),
}

impl PropertyLine {
    /// Returns whether two lines show the same kind of change.
    fn is_like(&self, other: &PropertyLine) -> bool {
        match (self, other) {
            (PropertyLine::OfText(sign, _), PropertyLine::OfText(other, _)) => sign == other,
            _ => std::mem::discriminant(self) == std::mem::discriminant(other),
        }
    }
}

/// The objects or lists that the two sides of a change are, or hold as JSON.
#[derive(Clone, Copy)]
struct Structures<'a> {
    old: &'a Value,
    new: &'a Value,
}

impl PropertyView<'_> {
    /// Returns the view for the values in these entries, any of which may mark other entries as secret.
    pub(super) fn among(self, lists: &[&[(Text, Value)]]) -> Self {
        PropertyView {
            secrets: self.secrets.among(lists),
            ..self
        }
    }

    /// Returns `key = value`.
    pub fn property(&self, key: &Text, value: &Value) -> String {
        self.labelled(&escaped(&key.to_str_lossy()), key, value)
    }

    /// Returns a property that is added or removed, as `sign` says: a text as its lines, anything else as `key = value`.
    pub fn whole(&self, sign: Sign, key: &Text, value: &Value) -> Vec<PropertyLine> {
        let head = if sign == Sign::Removed {
            PropertyLine::Removed
        } else {
            PropertyLine::Added
        };
        let Some(text) = numbered_lines(key, value, self.secrets.without_hashes()) else {
            return vec![head(self.property(key, value))];
        };

        let last = text.last().map_or(0, |(number, _)| *number);
        let width = last.to_string().len();
        let mut lines = vec![head(format!(
            "{}: {}",
            label_of(key, value),
            counted(last, "line")
        ))];
        let shown = self.width.map_or(text.len(), |_| WHOLE_LINES_MAX);
        lines.extend(text.iter().take(shown).map(|(number, line)| {
            let line = format!("{number:>width$}  {}", excerpt::cut(escaped(line), self.width));
            PropertyLine::OfText(sign, line.trim_end().to_owned())
        }));
        if text.len() > shown {
            lines.push(PropertyLine::LeftOut(text.len() - shown));
        }
        lines
    }

    /// Returns the lines that describe the change of a property's value.
    pub fn change(&self, key: &Text, old: &Value, new: &Value) -> Vec<PropertyLine> {
        let mut lines = Vec::new();
        let is_shown = |value| is_raw(key, value) && shown_text(key, value, self.secrets).is_some();
        match (old.as_text(), new.as_text()) {
            (Some(before), Some(after))
                if is_shown(old) && is_shown(new) && structure(old).and(structure(new)).is_none() =>
            {
                self.compare_texts(RAW_LABEL, before, after, &mut lines);
            }
            _ => self.compare(&escaped(&key.to_str_lossy()), key, old, new, &mut lines),
        }
        match self.width {
            Some(_) if lines.len() > LINES_MAX => shortened(lines),
            _ => lines,
        }
    }

    /// Returns the change of a znode that holds one short line of text, such as `8080 -> 9090`.
    pub(super) fn short_change(&self, key: &Text, old: &Value, new: &Value) -> Option<String> {
        if !is_raw(key, old) || !is_raw(key, new) {
            return None;
        }
        let old = shown_text(key, old, self.secrets)?;
        let new = shown_text(key, new, self.secrets)?;
        let (old, new) = old
            .strip_suffix('\n')
            .zip(new.strip_suffix('\n'))
            .unwrap_or((old, new));

        // Without quotes, blanks and control characters would be invisible or ambiguous.
        let is_plain = |text: &str| {
            (1..=SHORT_BYTES_MAX).contains(&text.len())
                && text.split(' ').all(|word| !word.is_empty() && word != "->")
                && text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic())
                && self.secrets.text(text) == text
        };
        (is_plain(old) && is_plain(new)).then(|| self.sides(old, new))
    }

    fn sides(&self, old: &str, new: &str) -> String {
        match (self.is_drift, self.is_from_git) {
            (true, false) => format!("live {old}, git {new}"),
            (true, true) => format!("live {new}, git {old}"),
            (false, _) => format!("{old} -> {new}"),
        }
    }

    fn compare(&self, label: &str, key: &Text, old: &Value, new: &Value, lines: &mut Vec<PropertyLine>) {
        if self.secrets.mask(key, old) || self.secrets.mask(key, new) {
            return lines.push(PropertyLine::Changed(self.secret(label, key, old, new)));
        }
        if link(key).is_none() {
            let old_parsed = structure(old);
            let new_parsed = structure(new);
            let nested = Structures {
                old: old_parsed.as_ref().unwrap_or(old),
                new: new_parsed.as_ref().unwrap_or(new),
            };
            if let (Value::Object(_), Value::Object(_)) | (Value::Array(_), Value::Array(_)) =
                (nested.old, nested.new)
            {
                return self.compare_structures(label, key, old, new, nested, lines);
            }
            if let (Some(old), Some(new)) = (old.as_text(), new.as_text())
                && old != new
                && has_lines(old, new)
            {
                return self.compare_texts(label, old, new, lines);
            }
        }
        lines.push(PropertyLine::Changed(self.pair(label, key, old, new)));
    }

    /// Compares two objects or two lists; `old` and `new` are these, or texts that hold them as JSON.
    fn compare_structures(
        &self,
        label: &str,
        key: &Text,
        old: &Value,
        new: &Value,
        nested: Structures<'_>,
        lines: &mut Vec<PropertyLine>,
    ) {
        // Only the notation has changed, such as the formatting of a JSON text.
        if nested.old == nested.new {
            let line = match self.width.and_then(|_| same_json(old, new)) {
                Some(words) => format!("{label}: {words}"),
                None => self.pair(label, key, old, new),
            };
            return lines.push(PropertyLine::Changed(line));
        }

        // The kinds differ if one side is a JSON text and the other a real list or object.
        let is_same_kind = old.as_text().is_some() == new.as_text().is_some();
        if let Value::Array(old_items) = nested.old
            && let Value::Array(new_items) = nested.new
            && self.is_short(key, old_items, new_items)
        {
            let line = if is_same_kind {
                self.pair(label, key, nested.old, nested.new)
            } else {
                self.pair(label, key, old, new)
            };
            return lines.push(PropertyLine::Changed(line));
        }

        if !is_same_kind {
            let kinds = format!("{label}: {} -> {}", kind(old), kind(new));
            lines.push(PropertyLine::Changed(kinds));
        }
        match (nested.old, nested.new) {
            (Value::Object(old), Value::Object(new)) => self.compare_objects(label, old, new, lines),
            (Value::Array(old), Value::Array(new)) => self.compare_arrays(label, key, old, new, lines),
            _ => unreachable!("both are objects or both are lists"),
        }
    }

    /// Appends the lines for the entries that were added, removed or changed.
    fn compare_objects(
        &self,
        label: &str,
        old: &[(Text, Value)],
        new: &[(Text, Value)],
        lines: &mut Vec<PropertyLine>,
    ) {
        // An entry on either side can mark its siblings as secret.
        let view = self.among(&[old, new]);

        if !common_keys(old, new).eq(common_keys(new, old)) {
            lines.push(PropertyLine::Changed(format!(
                "{label}: the order of the keys differs"
            )));
        }

        // Once both sides are sorted by key, one pass merges them.
        for (key, before, after) in paired_by_key(by_key(old), by_key(new)) {
            if before == after {
                continue;
            }
            let label = below(label, key);
            match (before, after) {
                (Some(before), Some(after)) => view.compare(&label, key, before, after, lines),
                (Some(value), None) => lines.push(PropertyLine::Removed(view.labelled(&label, key, value))),
                (None, Some(value)) => lines.push(PropertyLine::Added(view.labelled(&label, key, value))),
                (None, None) => {}
            }
        }
    }

    /// Appends the lines for the items that were added, removed, changed or moved.
    fn compare_arrays(
        &self,
        label: &str,
        key: &Text,
        old: &[Value],
        new: &[Value],
        lines: &mut Vec<PropertyLine>,
    ) {
        // An item can be secret because of the option before it, so each list has its own secret positions.
        let old_secrets = self.secrets.masked_items(old);
        let new_secrets = self.secrets.masked_items(new);
        let is_in = |secret: &[usize], place: usize| secret.binary_search(&place).is_ok();
        let item = |place: usize| format!("{label}[{place}]");
        let listed = |secret: &[usize], place: usize, label: &str, value: &Value| {
            if is_in(secret, place) {
                format!("{}{MASK}", start(label, key, value))
            } else {
                self.labelled(label, key, value)
            }
        };

        for change in item_changes(old, new) {
            lines.push(match change {
                ItemChange::Removed(place) => {
                    PropertyLine::Removed(listed(&old_secrets, place, &item(place), &old[place]))
                }
                ItemChange::Added(place) => {
                    PropertyLine::Added(listed(&new_secrets, place, &item(place), &new[place]))
                }
                ItemChange::Changed(from, to) if is_in(&old_secrets, from) || is_in(&new_secrets, to) => {
                    PropertyLine::Changed(self.secret(&item(to), key, &old[from], &new[to]))
                }
                ItemChange::Changed(from, to) => {
                    self.compare(&item(to), key, &old[from], &new[to], lines);
                    continue;
                }
                ItemChange::Moved(from, to) => {
                    let label = format!("{} moved to [{to}]", item(from));
                    PropertyLine::Changed(listed(&old_secrets, from, &label, &old[from]))
                }
            });
        }
    }

    fn secret(&self, label: &str, key: &Text, old: &Value, new: &Value) -> String {
        let start = start(label, key, new);
        match self.secrets.hash(old).zip(self.secrets.hash(new)) {
            Some((old, new)) => format!("{start}{MASK} (changed, {old} -> {new})"),
            None => format!("{start}{MASK} (changed)"),
        }
    }

    /// Returns a property with both of its values, and a note that they differ if they print the same.
    fn pair(&self, label: &str, key: &Text, old: &Value, new: &Value) -> String {
        let start = start(label, key, new);
        // The notation of tree files is used, unless it would hide the change.
        let as_written = || (self.value(key, old), self.value(key, new));
        let (old_text, new_text) = self.long_texts(key, old, new).unwrap_or_else(as_written);
        if old_text == new_text {
            return format!("{start}{} (changed)", excerpt::cut(new_text, self.width));
        }

        let before = excerpt::beside(&old_text, &new_text, self.width);
        let after = excerpt::beside(&new_text, &old_text, self.width);
        match link(key) {
            _ if self.is_drift => format!("{label}: {}", self.sides(&before, &after)),
            // An arrow between the targets would read as part of the link.
            Some(_) => format!("{start}{after} (was {before})"),
            None => format!("{start}{before} -> {after}"),
        }
    }

    /// Returns two texts that are too long to be shown in full, in the same notation.
    ///
    /// In the notation of tree files, one character can change how all others are written, and the excerpt would show
    /// those characters instead of the change.
    fn long_texts(&self, key: &Text, old: &Value, new: &Value) -> Option<(String, String)> {
        let width = self.width?;
        let old_text = old.as_text()?;
        let new_text = new.as_text()?;
        let is_long = |text: &str| text.len() > width && text.chars().count() > width;
        if old_text == new_text || !(is_long(old_text) || is_long(new_text)) {
            return None;
        }
        let is_hash = |value: &Value| matches!(value, Value::String(text) if is_redacted(text));
        let is_hidden = |value| self.secrets.mask(key, value) || is_hash(value);
        if link(key).is_some() || is_hidden(old) || is_hidden(new) {
            return None;
        }
        let shown = |text| format!("'{}'", escaped(&self.secrets.text(text)));
        Some((shown(old_text), shown(new_text)))
    }

    /// Returns a nested property that only one of the values has.
    fn labelled(&self, label: &str, key: &Text, value: &Value) -> String {
        let alone = PropertyView {
            secrets: self.secrets.without_hashes(),
            ..*self
        };
        format!(
            "{}{}",
            start(label, key, value),
            excerpt::cut(alone.value(key, value), self.width)
        )
    }

    fn value(&self, key: &Text, value: &Value) -> String {
        if self.secrets.mask(key, value) {
            return MASK.to_owned();
        }
        match value {
            // A value of a snapshot, of which only the hash is known.
            Value::String(text) if is_redacted(text) => text
                .to_str_lossy()
                .chars()
                .take(MASK.chars().count() + 8)
                .collect(),
            Value::String(target) if link(key).is_some() => escaped(&target.to_str_lossy()),
            Value::Bytes(bytes) if self.width.is_some() && std::str::from_utf8(bytes).is_err() => {
                let hash = treekeeper_model::hex(&Sha256::digest(self.secrets.bytes(bytes)));
                format!("{} (sha256 {}…)", counted(bytes.len(), "byte"), &hash[..8])
            }
            _ => value_text(key, value, self.secrets),
        }
    }

    fn is_short(&self, key: &Text, old: &[Value], new: &[Value]) -> bool {
        let length = |items: &[Value]| {
            // Long lists needn't be written to be measured.
            let is_long = items.len() > PAIR_MAX;
            if is_long {
                items.len()
            } else {
                self.value(key, &Value::Array(items.to_vec())).len()
            }
        };
        length(old) <= PAIR_MAX && length(new) <= PAIR_MAX
    }
}

/// Returns at most [`LINES_MAX`] lines and the number omitted. The longest runs are cut first, so that every run is
/// shown.
fn shortened(lines: Vec<PropertyLine>) -> Vec<PropertyLine> {
    let is_context = |line: &PropertyLine| matches!(line, PropertyLine::OfText(Sign::Same, _));
    let runs: Vec<&[PropertyLine]> = lines.chunk_by(PropertyLine::is_like).collect();
    let kept = |run: &[PropertyLine], run_max: usize| {
        if is_context(&run[0]) {
            run.len()
        } else {
            run.len().min(run_max)
        }
    };
    let fits = |run_max: &usize| runs.iter().map(|run| kept(run, *run_max)).sum::<usize>() <= LINES_MAX;
    let run_max = (RUN_MIN..LINES_MAX).rev().find(fits).unwrap_or(RUN_MIN);
    let shown = runs.iter().flat_map(|run| &run[..kept(run, run_max)]);
    let mut shown: Vec<PropertyLine> = shown.take(LINES_MAX).cloned().collect();
    shown.push(PropertyLine::LeftOut(lines.len() - shown.len()));
    shown
}

fn label_of(key: &Text, value: &Value) -> String {
    if is_raw(key, value) {
        RAW_LABEL.to_owned()
    } else {
        escaped(&key.to_str_lossy())
    }
}

/// Returns the prefix of a property's value: `key = `, or `name -> ` for a link.
fn start(label: &str, key: &Text, value: &Value) -> String {
    match (link(key), value) {
        (Some(_), Value::String(_)) => format!("{label} "),
        _ => format!("{label} = "),
    }
}

/// Returns the label of a key in a value.
fn below(label: &str, key: &Text) -> String {
    let key = escaped(&key.to_str_lossy());
    let is_plain = !key.is_empty() && !key.contains(['.', '[', ']', ' ', '=', '\'']);
    if is_plain || link(&Text::from(key.as_str())).is_some() {
        format!("{label}.{key}")
    } else {
        format!("{label}['{key}']")
    }
}

/// Returns the object or list that a text holds as JSON.
fn structure(value: &Value) -> Option<Value> {
    let text = value.as_text()?.trim();
    let is_json = text.starts_with(['{', '[']) && text.ends_with(['}', ']']);
    if is_json {
        json_value_verbatim(text.as_bytes())
    } else {
        None
    }
}

/// Returns the keys of `entries` that `other` has too, in their order.
fn common_keys<'a>(
    entries: &'a [(Text, Value)],
    other: &'a [(Text, Value)],
) -> impl Iterator<Item = &'a Text> {
    let other: BTreeSet<&Text> = other.iter().map(|(key, _)| key).collect();
    entries
        .iter()
        .map(|(key, _)| key)
        .filter(move |key| other.contains(key))
}

fn by_key(entries: &[(Text, Value)]) -> Vec<(&Text, &Value)> {
    let mut sorted = Vec::from_iter(entries.iter().map(|(key, value)| (key, value)));
    sorted.sort_by_key(|(key, _)| *key);
    sorted
}

/// Returns the name of the kind of value that holds a JSON object or list.
fn kind(value: &Value) -> &'static str {
    match value {
        Value::Object(_) => "object",
        Value::Array(_) => "list",
        _ => "JSON text",
    }
}

/// Describes how two long texts differ that are equivalent as JSON.
fn same_json(old: &Value, new: &Value) -> Option<&'static str> {
    let old = old.as_text()?;
    let new = new.as_text()?;
    if old == new || old.len().max(new.len()) <= PAIR_MAX {
        return None;
    }
    let words = |text: &str| text.split_whitespace().collect::<String>();
    Some(if words(old) == words(new) {
        "only the whitespace in its JSON differs"
    } else {
        "only the formatting of its JSON differs"
    })
}

/// Returns whether two texts are compared line by line.
fn has_lines(old: &str, new: &str) -> bool {
    [old, new].iter().any(|text| text.contains(['\n', '\r']))
}
