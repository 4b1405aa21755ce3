//! The JSON reader for `leaves` mounts. `serde_json` checks the syntax and decodes strings; numbers keep their
//! spelling.

use serde::de::IgnoredAny;
use treekeeper_formats::graph::{Builder, CollectionKind, Value};
use treekeeper_formats::json_error;
use treekeeper_model::Separator;
use treekeeper_model::text_file::text_start;
use treekeeper_treefile::budget::Budget;

use super::{Fault, Reading, nested};
use crate::LayerLimits;

/// Returns the one document of a text, or none if it is blank.
pub(super) fn read(
    text: &str,
    separator: Separator,
    limits: &LayerLimits,
    budget: &Budget,
) -> Result<Reading, Fault> {
    let mut start = text_start(text.as_bytes());
    if !text[start..].trim_ascii().is_empty() {
        serde_json::from_str::<IgnoredAny>(&text[start..]).map_err(|error| fault(text, start, &error))?;
    }

    let mut builder = Builder::default();
    // The text is valid, so the first byte of a token identifies it.
    while let Some(first) = text.as_bytes().get(start) {
        let rest = &text[start..];
        let mut end = start + 1;
        // The builder is shared with YAML. JSON has no anchors, so the anchor argument is always 0.
        match first {
            b'{' => builder.begin(CollectionKind::Map, 0, start..end)?,
            b'[' => builder.begin(CollectionKind::List, 0, start..end)?,
            b'}' | b']' => builder.end()?,
            b',' | b':' | b' ' | b'\t' | b'\x0c' | b'\r' | b'\n' => {}
            b'"' => {
                let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
                let string = strings.next().transpose();
                let string = string.map_err(|error| fault(text, start, &error))?;
                end = start + strings.byte_offset();
                builder.scalar(Value::Quoted(string.unwrap_or_default()), 0, start..end);
            }
            // A number, a boolean or null keeps its spelling.
            _ => {
                let length = rest.find([',', '}', ']', ' ', '\t', '\r', '\n']);
                end = start + length.unwrap_or(rest.len());
                builder.scalar(Value::Plain(text[start..end].to_owned()), 0, start..end);
            }
        }
        start = end;
    }

    nested::flattened(&builder.finish(), separator, limits, budget)
}

/// Returns the fault for an error in the JSON that begins at `start`.
fn fault(text: &str, start: usize, error: &serde_json::Error) -> Fault {
    let error = json_error(&text[start..], error);
    let at = start + error.at;
    Fault::syntax(format!("the file is not valid JSON: {}", error.message), at..at).with_help(
        "JSON does not allow comments, trailing commas or single quotes; use a .yaml file if you need them",
    )
}
