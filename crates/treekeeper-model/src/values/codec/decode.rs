//! Decodes znode data into properties, parsing JSON like Python 2's `json.loads`.

use super::json::write_float;
use crate::strings::text::TextBuffer;
use crate::{NodeData, Properties, Text, Value};

/// How deep arrays and objects may be nested; anything deeper is not taken for JSON.
///
/// Python 2 gives up at about the same depth, and reading recurses.
pub(crate) const JSON_DEPTH_MAX: usize = 1_000;

/// Decodes a znode's data.
pub fn decode(data: &[u8]) -> NodeData {
    decode_as(data, Form::Canonical)
}

/// Like [`decode`], but numbers keep their text, and nested objects the order of their keys.
pub fn decode_verbatim(data: &[u8]) -> NodeData {
    decode_as(data, Form::Verbatim)
}

/// Like [`decode_verbatim`]; `None` if the data repeat a key, of which properties keep only the last value.
pub(super) fn decode_unrepeated(data: &[u8]) -> Option<NodeData> {
    let Some(entries) = entries_as(data, Form::Verbatim) else {
        return Some(NodeData::Raw(data.into()));
    };
    let count = entries.len();
    let properties = Properties::from_entries(entries);
    (properties.len() == count).then_some(NodeData::Properties(properties))
}

/// Parses one JSON text as Python 2's `json.loads` does.
pub fn json_value(text: &[u8]) -> Option<Value> {
    json_value_as(text, Form::Canonical)
}

/// Like [`json_value`], but numbers keep their text, and objects the order of their keys.
pub fn json_value_verbatim(text: &[u8]) -> Option<Value> {
    json_value_as(text, Form::Verbatim)
}

/// The form of the values that are read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Canonical,
    Verbatim,
}

fn decode_as(data: &[u8], form: Form) -> NodeData {
    match entries_as(data, form) {
        Some(entries) => NodeData::Properties(Properties::from_entries(entries)),
        None => NodeData::Raw(data.into()),
    }
}

/// Returns the entries of data that are empty or a JSON object, in their order and with any repeated key.
fn entries_as(data: &[u8], form: Form) -> Option<Vec<(Text, Value)>> {
    let stripped = strip(data);
    if stripped.is_empty() {
        return Some(Vec::new());
    }
    if !stripped.starts_with(b"{") || !stripped.ends_with(b"}") {
        return None;
    }

    let mut reader = Reader {
        text: stripped,
        at: 0,
        form,
    };
    let entries = reader.object(1)?;
    (reader.at == stripped.len()).then_some(entries)
}

fn json_value_as(text: &[u8], form: Form) -> Option<Value> {
    let mut reader = Reader { text, at: 0, form };
    reader.blanks();
    let value = reader.value(0)?;
    reader.blanks();
    (reader.at == text.len()).then_some(value)
}

/// Returns `data` without the white space around them, which for Python's byte strings includes VT and FF.
fn strip(data: &[u8]) -> &[u8] {
    let blank = |byte: &u8| matches!(byte, b'\t'..=b'\r' | b' ');
    let Some(start) = data.iter().position(|byte| !blank(byte)) else {
        return &[];
    };
    let end = data
        .iter()
        .rposition(|byte| !blank(byte))
        .map_or(start, |last| last + 1);
    &data[start..end]
}

struct Reader<'a> {
    text: &'a [u8],
    at: usize,
    form: Form,
}

impl<'a> Reader<'a> {
    fn peek(&self) -> Option<u8> {
        self.text.get(self.at).copied()
    }

    fn take(&mut self, expected: u8) -> Option<()> {
        (self.peek()? == expected).then(|| self.at += 1)
    }

    fn blanks(&mut self) {
        while matches!(self.peek(), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
    }

    fn word(&mut self, word: &[u8], value: Value) -> Option<Value> {
        self.text[self.at..].starts_with(word).then(|| {
            self.at += word.len();
            value
        })
    }

    /// Reads a value that is nested in `depth` arrays and objects.
    fn value(&mut self, depth: usize) -> Option<Value> {
        match self.peek()? {
            b'"' => self.string().map(Value::String),
            b'{' => {
                let entries = self.object(depth + 1)?;
                Some(Value::Object(match self.form {
                    Form::Canonical => Properties::from_entries(entries).into_entries(),
                    Form::Verbatim => entries,
                }))
            }
            b'[' => self.array(depth + 1).map(Value::Array),
            b'n' => self.word(b"null", Value::Null),
            b't' => self.word(b"true", Value::Bool(true)),
            b'f' => self.word(b"false", Value::Bool(false)),
            b'N' => self.word(b"NaN", Value::Float(f64::NAN)),
            b'I' => self.word(b"Infinity", Value::Float(f64::INFINITY)),
            b'-' if self.text.get(self.at + 1) == Some(&b'I') => {
                self.word(b"-Infinity", Value::Float(f64::NEG_INFINITY))
            }
            b'-' | b'0'..=b'9' => self.number(),
            _ => None,
        }
    }

    /// Reads an array, which is the `depth`-th container.
    fn array(&mut self, depth: usize) -> Option<Vec<Value>> {
        let mut items = Vec::new();
        self.at += 1;
        self.blanks();
        if depth > JSON_DEPTH_MAX || self.take(b']').is_some() {
            return (depth <= JSON_DEPTH_MAX).then_some(items);
        }
        loop {
            items.push(self.value(depth)?);
            self.blanks();
            if self.take(b']').is_some() {
                return Some(items);
            }
            self.take(b',')?;
            self.blanks();
        }
    }

    /// Reads the entries of an object, which is the `depth`-th container.
    fn object(&mut self, depth: usize) -> Option<Vec<(Text, Value)>> {
        let mut entries = Vec::new();
        self.at += 1;
        self.blanks();
        if depth > JSON_DEPTH_MAX || self.take(b'}').is_some() {
            return (depth <= JSON_DEPTH_MAX).then_some(entries);
        }
        loop {
            let key = self.string()?;
            self.blanks();
            self.take(b':')?;
            self.blanks();
            entries.push((key, self.value(depth)?));
            self.blanks();
            if self.take(b'}').is_some() {
                return Some(entries);
            }
            self.take(b',')?;
            self.blanks();
        }
    }

    fn digits(&mut self) -> usize {
        let start = self.at;
        while matches!(self.peek(), Some(b'0'..=b'9')) {
            self.at += 1;
        }
        self.at - start
    }

    /// Parses a JSON number; an integer that is too large keeps its digits.
    fn number(&mut self) -> Option<Value> {
        let start = self.at;
        let _ = self.take(b'-');
        let leading_zero = self.peek() == Some(b'0');
        let digits = self.digits();
        if digits == 0 || (leading_zero && digits > 1) {
            return None;
        }

        let mut float = false;
        if self.take(b'.').is_some() {
            float = true;
            if self.digits() == 0 {
                return None;
            }
        }
        if matches!(self.peek(), Some(b'e' | b'E')) {
            float = true;
            self.at += 1;
            if matches!(self.peek(), Some(b'+' | b'-')) {
                self.at += 1;
            }
            if self.digits() == 0 {
                return None;
            }
        }

        let text = std::str::from_utf8(&self.text[start..self.at]).ok()?;
        if float {
            return self.float(text);
        }
        Some(
            text.parse()
                .map_or_else(|_| Value::BigInt(text.into()), Value::Int),
        )
    }

    fn float(&self, text: &str) -> Option<Value> {
        let number = text.parse().ok()?;
        if self.form == Form::Verbatim {
            let mut written = Vec::new();
            write_float(number, &mut written);
            if written != text.as_bytes() {
                return Some(Value::BigInt(text.into()));
            }
        }
        Some(Value::Float(number))
    }

    fn string(&mut self) -> Option<Text> {
        self.take(b'"')?;
        let run = self.run()?;
        if self.peek() == Some(b'"')
            && let Ok(text) = std::str::from_utf8(run)
        {
            self.at += 1;
            return Some(Text::from(text));
        }
        self.string_with_escapes(run)
    }

    /// Takes the bytes up to the next quote or backslash; `None` at a control character or the end.
    fn run(&mut self) -> Option<&'a [u8]> {
        let rest = &self.text[self.at..];
        let length = rest
            .iter()
            .position(|byte| matches!(byte, 0..=0x1F | b'"' | b'\\'))?;
        if rest[length] < 0x20 {
            return None;
        }
        self.at += length;
        Some(&rest[..length])
    }

    fn string_with_escapes(&mut self, first_run: &[u8]) -> Option<Text> {
        let mut text = TextBuffer::default();
        text.push_utf8(first_run)?;
        loop {
            if self.take(b'"').is_some() {
                return Some(text.finish());
            }
            self.take(b'\\')?;
            text.push(self.escape()?);
            let run = self.run()?;
            text.push_utf8(run)?;
        }
    }

    fn escape(&mut self) -> Option<u32> {
        let letter = self.peek()?;
        self.at += 1;
        Some(match letter {
            b'"' | b'\\' | b'/' => u32::from(letter),
            b'b' => 0x08,
            b'f' => 0x0C,
            b'n' => 0x0A,
            b'r' => 0x0D,
            b't' => 0x09,
            b'u' => {
                let digits = self.text.get(self.at..self.at + 4)?;
                self.at += 4;
                digits.iter().try_fold(0, |unit, digit| {
                    Some(unit << 4 | char::from(*digit).to_digit(16)?)
                })?
            }
            _ => return None,
        })
    }
}
