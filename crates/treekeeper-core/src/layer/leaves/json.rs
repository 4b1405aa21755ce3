//! Leaves of JSON. `serde_json` checks the syntax and decodes strings; numbers keep their spelling.

use serde::de::IgnoredAny;

use super::document::{Builder, Scalar};
use super::{Fault, Reading};
use crate::layer::LayerLimits;
use crate::model::Separator;
use crate::model::text_file::text_start;

/// Returns the one document of a text.
pub(super) fn read(text: &str, separator: Separator, limits: &LayerLimits) -> Result<Reading, Fault> {
    let mut start = text_start(text.as_bytes());
    serde_json::from_str::<IgnoredAny>(&text[start..]).map_err(|error| fault(text, start, &error))?;
    let mut builder = Builder::new(separator, limits);
    // The text is valid, so the first byte of a token identifies it.
    while let Some(first) = text.as_bytes().get(start) {
        let (rest, mut end) = (&text[start..], start + 1);
        match first {
            b'{' => builder.begin_map(0, start..end)?,
            b'[' => builder.begin_list(0, start..end)?,
            b'}' | b']' => builder.end()?,
            b',' | b':' | b' ' | b'\t' | b'\r' | b'\n' => {}
            b'"' => {
                let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
                let string = strings.next().transpose();
                let string = string.map_err(|error| fault(text, start, &error))?;
                end = start + strings.byte_offset();
                builder.scalar(Scalar::Quoted(string.unwrap_or_default()), 0, start..end)?;
            }
            _ => {
                let length = rest.find([',', '}', ']', ' ', '\t', '\r', '\n']);
                end = start + length.unwrap_or(rest.len());
                builder.scalar(Scalar::Plain(text[start..end].to_owned()), 0, start..end)?;
            }
        }
        start = end;
    }
    Ok(builder.finish())
}

/// Returns the fault for an error in the JSON that begins at `start`.
fn fault(text: &str, start: usize, error: &serde_json::Error) -> Fault {
    let above = text[start..]
        .split_inclusive('\n')
        .take(error.line().saturating_sub(1));
    let at = start + above.map(str::len).sum::<usize>() + error.column().saturating_sub(1);
    let at = text.floor_char_boundary(at);
    let message = error.to_string();
    let cause = match text[at..].chars().next() {
        Some('/' | '#') => "it has a comment",
        Some('}' | ']') if text[..at].trim_end().ends_with(',') => "it has a trailing comma",
        _ => message.split(" at line ").next().unwrap_or_default(),
    };
    Fault::syntax(format!("the file is not valid JSON: {cause}"), at..at)
        .with_help("JSON does not allow comments, trailing commas or single quotes; a .yaml file does")
}
