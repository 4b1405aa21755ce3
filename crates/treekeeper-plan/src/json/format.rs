//! Serializes the JSON of a plan as a stream of ASCII, with one list item on each line.

use std::borrow::Cow;
use std::ops::Range;
use std::{fmt, io};

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Serialize, Serializer};
use serde_json::ser::{CharEscape, Formatter};

use super::value::escaped;

/// The first list of a plan; it and each later field begin a line.
const FIRST_LIST: &str = "changes";

/// A list whose items are made while it is written, since a plan may have a million changes.
pub(super) struct LazyList<'a, T>(pub Range<usize>, pub Box<dyn Fn(usize) -> T + 'a>);

/// A value that is already spelled as JSON.
pub(super) struct RawJson(pub String);

/// Writes a plan.
pub(super) fn write_lines(out: &mut impl fmt::Write, plan: &impl Serialize) -> fmt::Result {
    write_at_depth(out, plan, 0)
}

/// Writes one item of a list, on one line.
pub(crate) fn write_item(out: &mut impl fmt::Write, item: &impl Serialize) -> fmt::Result {
    write_at_depth(out, item, 2)
}

fn write_at_depth(out: &mut impl fmt::Write, value: &impl Serialize, depth: usize) -> fmt::Result {
    let layout = Layout {
        depth,
        ..Layout::default()
    };
    let mut serializer = serde_json::Serializer::with_formatter(TextWriter(out), layout);
    value.serialize(&mut serializer).map_err(|_| fmt::Error)
}

impl<T: Serialize> Serialize for LazyList<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.clone().map(&self.1))
    }
}

impl<T: JsonSchema> JsonSchema for LazyList<'_, T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        Vec::<T>::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Vec::<T>::json_schema(generator)
    }
}

impl Serialize for RawJson {
    /// [`Layout`] writes bytes verbatim.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0.as_bytes())
    }
}

/// Passes serde's output, which [`Layout`] keeps to ASCII, to a text writer.
struct TextWriter<'a, W>(&'a mut W);

impl<W: fmt::Write> io::Write for TextWriter<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = str::from_utf8(bytes).map_err(io::Error::other)?;
        self.0.write_str(text).map_err(io::Error::other)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The line breaks and the escapes of a plan.
#[derive(Default)]
struct Layout {
    /// The number of open objects.
    depth: usize,
    /// Whether a field name of the plan follows; its opening quote waits, because the name decides the line break.
    is_at_field: bool,
    has_begun_lists: bool,
}

impl Formatter for Layout {
    fn begin_object<W: ?Sized + io::Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.depth += 1;
        out.write_all(b"{")
    }

    fn end_object<W: ?Sized + io::Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.depth -= 1;
        out.write_all(b"}")
    }

    fn begin_object_key<W: ?Sized + io::Write>(&mut self, out: &mut W, is_first: bool) -> io::Result<()> {
        self.is_at_field = self.depth == 1;
        out.write_all(if is_first { b"" } else { b"," })
    }

    fn begin_array_value<W: ?Sized + io::Write>(&mut self, out: &mut W, is_first: bool) -> io::Result<()> {
        out.write_all(if is_first { b"" } else { b"," })?;
        out.write_all(if self.depth == 1 { b"\n" } else { b"" })
    }

    fn begin_string<W: ?Sized + io::Write>(&mut self, out: &mut W) -> io::Result<()> {
        out.write_all(if self.is_at_field { b"" } else { b"\"" })
    }

    fn write_string_fragment<W: ?Sized + io::Write>(&mut self, out: &mut W, text: &str) -> io::Result<()> {
        if std::mem::take(&mut self.is_at_field) {
            self.has_begun_lists |= text == FIRST_LIST;
            out.write_all(if self.has_begun_lists { b"\n\"" } else { b"\"" })?;
        }
        if treekeeper_model::json::is_plain(text.as_bytes()) {
            return out.write_all(text.as_bytes());
        }
        let mut ascii = String::new();
        escaped(&mut ascii, text).map_err(io::Error::other)?;
        out.write_all(ascii.as_bytes())
    }

    /// Control characters have the same spelling as in property values.
    fn write_char_escape<W: ?Sized + io::Write>(
        &mut self,
        out: &mut W,
        escape: CharEscape,
    ) -> io::Result<()> {
        let byte = match escape {
            CharEscape::Quote => b'"',
            CharEscape::ReverseSolidus => b'\\',
            CharEscape::Solidus => b'/',
            CharEscape::Backspace => 8,
            CharEscape::Tab => b'\t',
            CharEscape::LineFeed => b'\n',
            CharEscape::FormFeed => 12,
            CharEscape::CarriageReturn => b'\r',
            CharEscape::AsciiControl(byte) => byte,
        };
        self.write_string_fragment(out, char::from(byte).encode_utf8(&mut [0; 4]))
    }

    fn write_byte_array<W: ?Sized + io::Write>(&mut self, out: &mut W, json: &[u8]) -> io::Result<()> {
        out.write_all(json)
    }
}
