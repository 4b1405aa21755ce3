//! Parsers for the documents of other programs (JSON, XML, YAML, properties): syntax checks and source positions.
//!
//! This crate is pure, and knows nothing of znodes, mounts or rules.
//!
//! Start with [`Document`], which is a text in a [`Format`]. [`outline`] gives the position of each value.

pub mod entities;
pub mod graph;
pub mod lenient_json;
pub mod outline;
pub mod properties;
pub mod snakeyaml;
mod xml;
pub mod yaml;

use std::borrow::Cow;
use std::ops::Range;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use strum::Display;
use treekeeper_model::text_file;

pub use xml::{XmlElement, xml_elements};

/// The syntax of a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Display)]
#[serde(rename_all = "kebab-case")]
pub enum Format {
    #[strum(to_string = "valid JSON")]
    Json,
    #[strum(to_string = "well-formed XML")]
    Xml,
    /// The content of an element: any number of elements, and text.
    #[strum(to_string = "a well-formed XML fragment")]
    XmlFragment,
    #[strum(to_string = "valid YAML")]
    Yaml,
    #[strum(to_string = "a valid properties file")]
    Properties,
}

/// The first syntax error of a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// A byte offset in the text.
    pub at: usize,
    /// The message quotes parts of the document only between single quotes.
    pub message: String,
    /// Whether the document exceeds our limits for entities, namespaces or encodings, and so may be well-formed.
    pub is_of_limits: bool,
}

/// A document as text.
#[derive(Debug)]
pub struct Document<'a> {
    pub format: Format,
    /// Decoded, and without a byte order mark.
    pub text: Cow<'a, str>,
    /// The reason why the text may differ from what the bytes stand for.
    undecodable: Option<SyntaxError>,
}

impl Format {
    /// Returns the format that the extension of a name implies.
    pub fn of_name(name: &str) -> Option<Format> {
        let (_, extension) = name.rsplit_once('.')?;
        let known = [
            ("json", Format::Json),
            ("xml", Format::Xml),
            ("yaml", Format::Yaml),
            ("yml", Format::Yaml),
        ];
        let found = known.iter().find(|(it, _)| it.eq_ignore_ascii_case(extension));
        found.map(|(_, format)| *format)
    }

    /// Returns whether documents of this format are data that a JSON Schema can describe.
    pub fn has_values(self) -> bool {
        !matches!(self, Format::Xml | Format::XmlFragment)
    }
}

/// Returns the error message for a document with more lines and punctuation marks than the limit.
///
/// Nearly every token needs one, and the YAML parser may hold all tokens at once, so they are counted first.
pub fn too_many_marks(bytes: &[u8], marks_max: u64) -> Option<String> {
    if bytes.len() as u64 <= marks_max {
        return None;
    }
    let is_mark = |byte: &&u8| {
        matches!(
            byte,
            b'\n'
                | b'\r'
                | b','
                | b':'
                | b'-'
                | b'?'
                | b'['
                | b']'
                | b'{'
                | b'}'
                | b'&'
                | b'*'
                | b'!'
                | b'"'
                | b'\''
        )
    };
    let marks = bytes.iter().filter(is_mark).count() as u64;
    (marks > marks_max)
        .then(|| format!("the document has {marks} lines and punctuation marks; the limit is {marks_max}"))
}

impl SyntaxError {
    /// Returns the error of a malformed document.
    pub fn new(at: usize, message: impl Into<String>) -> SyntaxError {
        SyntaxError {
            at,
            message: message.into(),
            is_of_limits: false,
        }
    }

    fn of_limits(at: usize, message: String) -> SyntaxError {
        SyntaxError {
            at,
            message,
            is_of_limits: true,
        }
    }
}

impl<'a> Document<'a> {
    /// Decodes bytes by their byte order mark, or else by an XML declaration, or else as UTF-8.
    pub fn new(bytes: &'a [u8], format: Format) -> Document<'a> {
        let declared = match format {
            Format::Xml => xml::declared_encoding(bytes),
            _ => Ok(None),
        };
        let decoded = text_file::decode(bytes, declared.clone().unwrap_or_default());

        if format == Format::Properties && decoded.invalid_at.is_some() && !text_file::is_utf16(bytes) {
            return Document {
                format,
                text: properties::decode(&bytes[text_file::text_start(bytes)..]).text,
                undecodable: None,
            };
        }

        let invalid = |at| SyntaxError::new(at, format!("invalid {}", decoded.encoding.name()));
        Document {
            format,
            undecodable: declared.err().or(decoded.invalid_at.map(invalid)),
            text: decoded.text,
        }
    }

    /// Returns whether every byte is valid in the document's encoding, and that encoding is known.
    pub fn is_well_encoded(bytes: &[u8], format: Format) -> bool {
        match format {
            Format::Properties => text_file::decode(bytes, None).invalid_at.is_none(),
            _ => Document::new(bytes, format).undecodable.is_none(),
        }
    }

    /// Checks the syntax.
    ///
    /// # Errors
    /// The first syntax error.
    pub fn check(&self) -> Result<(), SyntaxError> {
        let text = self.decoded()?;
        match self.format {
            Format::Json => json::<IgnoredAny>(text).map(drop),
            Format::Xml => xml::check(text),
            Format::XmlFragment => xml::check_fragment(text),
            Format::Yaml => yaml::checked(text).map(drop),
            Format::Properties => properties::entries(text).map(drop),
        }
    }

    /// Checks the syntax of an XML file that another document reads as an entity.
    ///
    /// # Errors
    /// The first syntax error.
    pub fn check_entity(&self) -> Result<(), SyntaxError> {
        xml::check_entity(self.decoded()?)
    }

    /// Returns the data: a value for each document of YAML, an object of strings for properties, nothing for XML.
    ///
    /// # Errors
    /// The first syntax error.
    pub fn values(&self) -> Result<Vec<Value>, SyntaxError> {
        self.check()?;
        match self.format {
            Format::Json => Ok(vec![json(&self.text)?]),
            Format::Xml | Format::XmlFragment => Ok(Vec::new()),
            Format::Yaml => Ok(yaml::values(&yaml::checked(&self.text)?, &self.text)),
            Format::Properties => {
                let entries = properties::entries(&self.text)?.into_iter();
                Ok(vec![entries.map(|it| (it.key, it.value)).collect()])
            }
        }
    }

    /// Returns where a part of one of the [`Document::values`] is written, or else its nearest ancestor.
    pub fn span_of(&self, value: usize, pointer: &[String]) -> Range<usize> {
        let found = match self.format {
            Format::Json => outline::of_json(&self.text).map(|node| node.span_of(pointer)),
            Format::Yaml => {
                let nodes = outline::of_yaml(&self.text).unwrap_or_default();
                let node = nodes.iter().filter(|node| !node.span.is_empty()).nth(value);
                node.map(|node| node.span_of(pointer))
            }
            Format::Properties => {
                let entries = properties::entries(&self.text).unwrap_or_default();
                let entry = entries.into_iter().rfind(|it| pointer.first() == Some(&it.key));
                entry.map(|it| it.start..it.key_end)
            }
            Format::Xml | Format::XmlFragment => None,
        };
        found.unwrap_or(0..0)
    }

    fn decoded(&self) -> Result<&str, SyntaxError> {
        match &self.undecodable {
            Some(error) => Err(error.clone()),
            None => Ok(&self.text),
        }
    }
}

/// Returns whether an XML document has characters that cannot be read in the encoding that it declares.
pub fn has_unknown_encoding(bytes: &[u8]) -> bool {
    // UTF-16 without a byte order mark.
    if bytes.starts_with(b"<\0?\0") || bytes.starts_with(b"\0<\0?") {
        return true;
    }
    let is_unicode = xml::encoding_label(bytes).is_none_or(|label| label.contains("utf"));
    !is_unicode && !bytes.is_ascii() && !Document::is_well_encoded(bytes, Format::Xml)
}

fn json<'de, T: Deserialize<'de>>(text: &'de str) -> Result<T, SyntaxError> {
    serde_json::from_str(text).map_err(|error| json_error(text, &error))
}

/// Returns the offset and the cause of an error in a JSON text.
pub fn json_error(text: &str, error: &serde_json::Error) -> SyntaxError {
    let lines = text.split_inclusive('\n').take(error.line().saturating_sub(1));
    let at = if error.is_eof() {
        text.trim_end().len()
    } else {
        text.floor_char_boundary((lines.map(str::len).sum::<usize>() + error.column()).saturating_sub(1))
    };
    let message = error.to_string();
    let rest = &text[at..];
    let cause = match rest.chars().next() {
        _ if ["//", "/*", "#"].iter().any(|it| rest.starts_with(it)) => "comments are not allowed",
        Some('}' | ']') if text[..at].trim_end().ends_with(',') => "trailing commas are not allowed",
        _ => message.split(" at line ").next().unwrap_or_default(),
    };
    SyntaxError::new(at, cause.replace("EOF", "unexpected end of input"))
}
