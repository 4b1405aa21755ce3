//! YAML as a graph of nodes, and as data whose scalars are typed by the core schema of YAML 1.2.

use std::collections::HashSet;
use std::ops::Range;

use saphyr_parser::{Event, Marker, Parser, ScalarStyle};
use serde_json::{Number, Value as Json};
use treekeeper_model::text_file::text_start;

use super::graph::{Builder, CollectionKind, Graph, GraphError, Value};
use super::{SyntaxError, too_many_marks};

/// The most lines and punctuation marks in a schema or a checked znode; a default server's znode has fewer bytes.
const MARKS_MAX: u64 = 1 << 20;

/// A YAML file.
pub struct Yaml {
    pub graph: Graph,
    /// The first node with a tag. Only `!!str` has an effect.
    pub first_tagged: Option<Range<usize>>,
}

/// Reads a text, which may begin with a byte order mark.
///
/// # Errors
/// The first syntax error, or aliases that cannot be expanded.
pub fn read(text: &str) -> Result<Yaml, GraphError> {
    // The parser would treat a NUL as the end of the text.
    if let Some(at) = text.find('\0') {
        return Err(GraphError::syntax("the text contains a NUL byte", at..at + 1));
    }

    let mut places = OffsetMap::new(text, text_start(text.as_bytes()));
    // The first line begins after the byte order mark.
    let mut parser = Parser::new_from_str(&text[places.lines[0]..]);
    let mut builder = Builder::default();
    let mut first_tagged = None;
    while let Some(event) = parser.next_event() {
        let (event, span) = event.map_err(|error| {
            let at = places.offset(error.marker());
            GraphError {
                help: help_for(error.info(), text, at),
                ..GraphError::syntax(error.info(), at..at)
            }
        })?;
        let at = places.offset(&span.start)..places.offset(&span.end);
        // Remember the first node that has a tag, such as `!!int`.
        if let Event::Scalar(.., Some(_))
        | Event::SequenceStart(_, Some(_))
        | Event::MappingStart(_, Some(_)) = event
        {
            first_tagged.get_or_insert(at.clone());
        }

        match event {
            // An unquoted scalar may be a number, a boolean or null, unless `!!str` makes it a string.
            Event::Scalar(value, ScalarStyle::Plain, anchor, tag)
                if tag.as_ref().is_none_or(|it| it.suffix != "str") =>
            {
                builder.scalar(Value::Plain(value.into_owned()), anchor, at);
            }
            Event::Scalar(value, style, anchor, _) => {
                let mut value = value.into_owned();
                // The parser adds the line break that the last line of the file lacks; Spring's SnakeYAML does not.
                let is_last =
                    matches!(style, ScalarStyle::Literal | ScalarStyle::Folded) && at.end == text.len();
                if is_last && !text.trim_end_matches(' ').ends_with(['\n', '\r']) && value.ends_with('\n') {
                    value.pop();
                }
                builder.scalar(Value::Quoted(value), anchor, at);
            }
            Event::Alias(anchor) => builder.alias(anchor, at)?,
            Event::SequenceStart(anchor, _) => builder.begin(CollectionKind::List, anchor, at)?,
            Event::MappingStart(anchor, _) => builder.begin(CollectionKind::Map, anchor, at)?,
            Event::SequenceEnd | Event::MappingEnd => builder.end()?,
            Event::StreamEnd => break,
            Event::Nothing | Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd => {}
        }
    }

    let graph = builder.finish();
    Ok(Yaml { graph, first_tagged })
}

/// Returns the advice for one of the parser's errors at an offset, if its cause is clear.
fn help_for(message: &str, text: &str, at: usize) -> Option<&'static str> {
    let start = text[..at].rfind(['\n', '\r']).map_or(0, |end| end + 1);
    let is_tabbed = text[start..].trim_start_matches(' ').starts_with('\t');
    // The parser reads a key without a colon as a value that goes on to the next key.
    let previous = text[..start]
        .lines()
        .map(str::trim)
        .rfind(|line| !line.is_empty() && !line.starts_with('#'));
    let lacks_colon =
        previous.is_some_and(|line| !(line.contains(": ") || line.ends_with(':') || line.starts_with('-')));

    if is_tabbed {
        Some("indent with spaces instead of tabs")
    } else if message.split(' ').any(|word| matches!(word, "tab" | "tabs")) {
        Some("indent with spaces instead of tabs; check the next line too")
    } else if message.starts_with("simple key") || (message.starts_with("mapping values") && lacks_colon) {
        Some("put a colon and a space after each key; check the previous line too")
    } else if message == "invalid indentation in quoted scalar" {
        Some(
            "close the quotes, or indent the value's later lines more than its key, \
             although Spring does not require that",
        )
    } else if matches!(
        message,
        "invalid indentation" | "invalid indentation in flow construct"
    ) {
        Some(
            "close the brackets, or indent the later lines between them more than their key, \
             although Spring does not require that",
        )
    } else {
        None
    }
}

/// Returns the graph of a text in which no map has a key twice.
pub(super) fn checked(text: &str) -> Result<Graph, SyntaxError> {
    let placed =
        |error: GraphError| SyntaxError::new(error.at.start.min(text.trim_end().len()), error.message);
    if let Some(message) = too_many_marks(text.as_bytes(), MARKS_MAX) {
        return Err(SyntaxError::new(0, message));
    }
    let graph = read(text).map_err(placed)?.graph;
    // To YAML, 1 and '1' are different keys.
    let duplicates = graph.nodes.iter().filter_map(|node| {
        let Value::Map(entries) = &node.value else {
            return None;
        };
        let mut known = HashSet::new();
        let mut keys = entries
            .iter()
            .map(|(key, _)| *key)
            .filter(|key| graph.nodes[*key].spelling().is_some());
        keys.find(|key| !known.insert(value(&graph, *key).to_string()))
            .map(|key| &graph.nodes[key])
    });
    match duplicates.min_by_key(|key| key.at.start) {
        Some(key) => {
            let message = format!("duplicate key '{}'", key.spelling().unwrap_or_default());
            Err(SyntaxError::new(key.at.start, message))
        }
        None => Ok(graph),
    }
}

/// Returns the data of each document with content; null if there is none.
pub(super) fn values(graph: &Graph, text: &str) -> Vec<Json> {
    let is_written = |index: &&usize| {
        let node = &graph.nodes[**index];
        !node.is_null() || text[node.at.start..].starts_with(['~', 'n', 'N'])
    };
    let documents = graph.documents.iter().filter(is_written);
    let values: Vec<Json> = documents.map(|top| value(graph, *top)).collect();
    if values.is_empty() {
        vec![Json::Null]
    } else {
        values
    }
}

fn value(graph: &Graph, index: usize) -> Json {
    let node = &graph.nodes[index];
    match &node.value {
        _ if node.is_null() => Json::Null,
        Value::Quoted(text) => text.as_str().into(),
        Value::Plain(text) => match text.as_str() {
            "true" | "True" | "TRUE" => true.into(),
            "false" | "False" | "FALSE" => false.into(),
            text => number(text).map_or_else(|| text.into(), Json::Number),
        },
        Value::List(items) => items.iter().map(|item| value(graph, *item)).collect(),
        Value::Map(entries) => {
            let name = |key: Json| key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            let entry = |(key, item): &(usize, usize)| (name(value(graph, *key)), value(graph, *item));
            entries.iter().map(entry).collect()
        }
    }
}

fn number(text: &str) -> Option<Number> {
    let integer = match text.split_at_checked(2) {
        Some(("0x", digits)) => i64::from_str_radix(digits, 16),
        Some(("0o", digits)) => i64::from_str_radix(digits, 8),
        _ => text.parse(),
    };
    // Rust also reads `inf` and `nan`, which `from_f64` refuses.
    (integer.ok().map(Number::from)).or_else(|| Number::from_f64(text.parse().ok()?))
}

/// Converts the parser's lines and columns to byte offsets.
pub(super) struct OffsetMap<'a> {
    text: &'a str,
    /// Where each line begins.
    lines: Vec<usize>,
    /// The line, the column in characters and the offset that were asked for last.
    last: (usize, usize, usize),
}

impl OffsetMap<'_> {
    /// Maps the positions of a parser that begins at the byte `start`.
    pub(super) fn new(text: &str, start: usize) -> OffsetMap<'_> {
        let bytes = text.as_bytes();
        let ends =
            memchr::memchr2_iter(b'\n', b'\r', bytes).filter(|end| !bytes[*end..].starts_with(b"\r\n"));
        OffsetMap {
            text,
            lines: std::iter::once(start).chain(ends.map(|end| end + 1)).collect(),
            last: (0, 0, start),
        }
    }

    pub(super) fn offset(&mut self, marker: &Marker) -> usize {
        let line = marker.line().saturating_sub(1);
        let column = marker.col();
        let (start, skipped) = match self.last {
            // A file may be one long line, so counting resumes at the last position.
            (last, before, byte) if last == line && before <= column => (byte, before),
            _ => (self.lines.get(line).copied().unwrap_or(self.text.len()), 0),
        };
        let rest = &self.text[start..];
        let ahead = rest.char_indices().nth(column - skipped);
        let byte = start + ahead.map_or(rest.len(), |(at, _)| at);
        self.last = (line, column, byte);
        byte
    }
}
