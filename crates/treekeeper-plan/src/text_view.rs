//! Texts as numbered lines with their secrets masked, alone or side by side.

use std::collections::HashMap;

use similar::DiffOp;
use treekeeper_model::{Text, Value};
use treekeeper_secrets::is_redacted;

use super::Secrets;
use super::alignment::align;
use super::line_diff::{Equality, MaskedText, numbers};

/// A line with its number, from 1. Its text may hold control characters.
pub type NumberedLine = (usize, String);

/// A row of two texts side by side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    pub left: Option<NumberedLine>,
    pub right: Option<NumberedLine>,
    pub is_same: bool,
}

/// Returns the lines of a property that is shown as text: a znode's raw data, or a multi-line text.
pub fn numbered_lines(key: &Text, value: &Value, secrets: Secrets<'_>) -> Option<Vec<NumberedLine>> {
    let text = shown_text(key, value, secrets).filter(|text| is_raw(key, value) || text.contains('\n'))?;
    Some(MaskedText::new(text, secrets).lines)
}

/// Like [`numbered_lines`], for one of several properties, which can mark each other as secret.
pub fn numbered_lines_among(
    key: &Text,
    value: &Value,
    all: &[(Text, Value)],
    secrets: Secrets<'_>,
) -> Option<Vec<NumberedLine>> {
    numbered_lines(key, value, secrets.among(&[all]))
}

/// Returns the text of a value, unless it is binary or masked as a whole.
pub(super) fn shown_text<'v>(key: &Text, value: &'v Value, secrets: Secrets<'_>) -> Option<&'v str> {
    let text = match value {
        _ if secrets.mask(key, value) || super::secrets::link(key).is_some() => None,
        Value::String(text) if !is_redacted(text) => text.as_str(),
        Value::Bytes(bytes) => std::str::from_utf8(bytes).ok(),
        _ => None,
    };
    text.filter(|text| !text.is_empty())
}

/// Returns whether a property stands for data that are not a JSON object.
pub(super) fn is_raw(key: &Text, value: &Value) -> bool {
    *key == *"string_value" && matches!(value, Value::Bytes(_))
}

/// Returns two texts in rows, with equal lines beside each other.
pub fn side_by_side(left: &[NumberedLine], right: &[NumberedLine]) -> Vec<Row> {
    let mut known = HashMap::new();
    let left_numbers = numbers(left, Equality::Exact, &mut known);
    let right_numbers = numbers(right, Equality::Exact, &mut known);
    let mut rows = Vec::new();
    for operation in align(&left_numbers, &right_numbers) {
        let left = &left[operation.old_range()];
        let right = &right[operation.new_range()];
        rows.extend((0..left.len().max(right.len())).map(|at| Row {
            left: left.get(at).cloned(),
            right: right.get(at).cloned(),
            is_same: matches!(operation, DiffOp::Equal { .. }),
        }));
    }
    rows
}
