//! The rendering of a subtree as a configuration file: JSON, Java properties, environment variables, or a template.
//!
//! The same content gives the same bytes, so that an unchanged file is seen by comparing.

mod flat;
mod template;

use treekeeper_model::{Value, write_json};

use super::content::Content;

pub use template::Template;

/// The format of a rendered file.
#[derive(Clone, Debug)]
pub enum Format {
    /// The text of a znode that holds one, such as a mounted file; JSON for any other.
    Natural,
    /// One object; children are objects in it.
    Json,
    /// `key=value` as Java reads it; keys of children begin with their names and dots.
    Properties,
    /// `KEY="value"` as shells and systemd read it.
    Env,
    Template(Template),
}

/// Why content can't be written in a format.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RenderError {
    /// Two entries would have the same name.
    #[error("there are two values for {0:?}")]
    Twice(String),
    /// JSON has no infinity.
    #[error("{0:?} cannot be represented as a JSON number")]
    Number(String),
    /// No program can read it from an environment.
    #[error("the value of {0} contains a NUL byte")]
    Nul(String),
    /// Only a file that is a copy of one znode can hold other bytes than text.
    #[error("the value of {0:?} is not UTF-8")]
    NotUtf8(String),
    /// The message of the template engine; it holds no values.
    #[error("{0}")]
    Template(String),
}

impl RenderError {
    /// Returns the reason without the names of properties, which are secret in decrypted data.
    pub fn without_names(&self) -> &str {
        match self {
            RenderError::Twice(_) => "two values have the same name",
            RenderError::Number(_) => "a value cannot be represented as a JSON number",
            RenderError::Nul(_) => "a value contains a NUL byte",
            RenderError::NotUtf8(_) => "a value is not UTF-8",
            RenderError::Template(message) => message,
        }
    }
}

/// Returns the bytes of the file.
///
/// # Errors
/// Fails if the format can't represent the content, or the template fails.
pub fn render(content: &Content, format: &Format) -> Result<Vec<u8>, RenderError> {
    match format {
        Format::Natural => match content.text.as_ref().or(content.document.as_ref()) {
            Some(text) => Ok(text.clone()),
            None => render(content, &Format::Json),
        },
        Format::Json => {
            let mut out = Vec::new();
            object(content, 1, &mut out)?;
            out.push(b'\n');
            Ok(out)
        }
        Format::Properties => flat::properties(content),
        Format::Env => flat::environment(content),
        Format::Template(template) => template.render(content).map(String::into_bytes),
    }
}

/// Appends a znode as an indented object: its properties, then its children.
fn object(content: &Content, level: usize, out: &mut Vec<u8>) -> Result<(), RenderError> {
    if let Some(name) = content
        .children
        .keys()
        .find(|name| content.properties.contains_key(*name))
    {
        return Err(RenderError::Twice(name.clone()));
    }

    out.push(b'{');
    let begin = |name: &str, out: &mut Vec<u8>| {
        out.extend_from_slice(if out.ends_with(b"{") { b"\n" } else { b",\n" });
        out.extend(std::iter::repeat_n(b' ', 2 * level));
        write_json(&Value::String(name.into()), out);
        out.extend_from_slice(b": ");
    };
    for (name, value) in &content.properties {
        // JSON cannot express NaN or infinity.
        if !is_json(value) {
            return Err(RenderError::Number(name.clone()));
        }
        if let Value::Bytes(bytes) = value {
            utf8(name, bytes)?;
        }
        begin(name, out);
        write_json(value, out);
    }

    for (name, child) in &content.children {
        begin(name, out);
        match &child.text {
            Some(text) => write_json(&Value::String(utf8(name, text)?.into()), out),
            None => object(child, level + 1, out)?,
        }
    }

    if !out.ends_with(b"{") {
        out.push(b'\n');
        out.extend(std::iter::repeat_n(b' ', 2 * (level - 1)));
    }
    out.push(b'}');
    Ok(())
}

/// Returns the bytes of the value `name` as text.
fn utf8<'a>(name: &str, bytes: &'a [u8]) -> Result<&'a str, RenderError> {
    std::str::from_utf8(bytes).map_err(|_| RenderError::NotUtf8(name.to_owned()))
}

fn is_json(value: &Value) -> bool {
    match value {
        Value::Float(number) => number.is_finite(),
        Value::Array(items) => items.iter().all(is_json),
        Value::Object(entries) => entries.iter().all(|(_, value)| is_json(value)),
        _ => true,
    }
}

#[cfg(test)]
mod tests;
