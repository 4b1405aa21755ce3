//! Parsers for the documents of other programs (JSON, XML, YAML, properties): syntax checks and source positions.
//!
//! This module is independent of znodes, mounts and rules.

pub mod entities;
pub mod graph;
pub mod outline;
pub mod properties;
mod xml;
pub mod yaml;

use std::borrow::Cow;
use std::ops::Range;

use encoding_rs::Encoding;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use strum::Display;

pub use xml::{XmlElement, xml_elements};

/// The byte order mark in UTF-8.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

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
}

/// A document as text.
#[derive(Debug)]
pub struct Document<'a> {
    pub format: Format,
    /// Decoded, and without a byte order mark.
    pub text: Cow<'a, str>,
    /// The offset of the first byte that could not be decoded.
    undecodable: Option<usize>,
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
    fn new(at: usize, message: impl Into<String>) -> SyntaxError {
        let message = message.into();
        SyntaxError { at, message }
    }

    /// Returns whether the document exceeds our limits for entities or namespaces, and so may be well-formed.
    pub fn is_of_limits(&self) -> bool {
        ["its entities", "the document declares"]
            .iter()
            .any(|start| self.message.starts_with(start))
    }
}

impl<'a> Document<'a> {
    /// Decodes bytes: as UTF-8, or as the format allows otherwise.
    pub fn new(bytes: &'a [u8], format: Format) -> Document<'a> {
        if format == Format::Xml
            && let Some(text) = in_declared_encoding(bytes)
        {
            return Document {
                format,
                text,
                undecodable: None,
            };
        }

        let bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
        let (text, undecodable) = match std::str::from_utf8(bytes) {
            Ok(text) => (text.into(), None),
            Err(error) => match in_other_encoding(bytes, format) {
                Some(text) => (text.into(), None),
                None => (String::from_utf8_lossy(bytes), Some(error.valid_up_to())),
            },
        };
        Document {
            format,
            text,
            undecodable,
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
        match self.undecodable {
            Some(at) => Err(SyntaxError::new(at, "invalid UTF-8")),
            None => Ok(&self.text),
        }
    }
}

/// Returns bytes as ISO 8859-1.
pub fn latin1(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

/// Returns whether an XML document has characters that cannot be read in the encoding that it declares.
pub fn has_unknown_encoding(bytes: &[u8]) -> bool {
    // UTF-16 without a byte order mark.
    if bytes.starts_with(b"<\0?\0") || bytes.starts_with(b"\0<\0?") {
        return true;
    }
    xml::declared_encoding(bytes).is_some() && !bytes.is_ascii() && in_declared_encoding(bytes).is_none()
}

fn in_declared_encoding(bytes: &[u8]) -> Option<Cow<'_, str>> {
    let encoding = Encoding::for_label(xml::declared_encoding(bytes)?.as_bytes())?;
    encoding.decode_without_bom_handling_and_without_replacement(bytes)
}

fn in_other_encoding(bytes: &[u8], format: Format) -> Option<String> {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, odd) = rest.as_chunks::<2>();
        if !odd.is_empty() {
            return None;
        }
        char::decode_utf16(pairs.iter().copied().map(unit))
            .collect::<Result<String, _>>()
            .ok()
    };
    match (format, bytes) {
        (Format::Xml | Format::Yaml, [0xff, 0xfe, rest @ ..]) => utf16(rest, u16::from_le_bytes),
        (Format::Xml | Format::Yaml, [0xfe, 0xff, rest @ ..]) => utf16(rest, u16::from_be_bytes),
        // Markup is ASCII in these encodings, so Latin-1 shows whether it is well-formed.
        (Format::Xml, _) => xml::declared_encoding(bytes).is_some().then(|| latin1(bytes)),
        (Format::Properties, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) => None,
        (Format::Properties, _) => Some(latin1(bytes)),
        _ => None,
    }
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
