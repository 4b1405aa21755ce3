//! The structure of YAML or JSON as it is written, with the source position of every part.
//!
//! Nothing is resolved here: not aliases, not merge keys, not the types of scalars.

use std::ops::Range;

pub use saphyr_parser::ScalarStyle;
use saphyr_parser::{Event, Parser, StrInput};

use super::SyntaxError;
use super::yaml::OffsetMap;

/// The maximum nesting depth of maps and lists; the functions on outlines recurse.
const DEPTH_MAX: usize = 128;

/// A scalar, an alias, a map or a list.
#[derive(Clone, Debug)]
pub struct OutlineNode {
    /// Without anchor and tag; empty for a value that is left out.
    pub span: Range<usize>,
    pub kind: Kind,
}

/// The type and content of a node.
#[derive(Clone, Debug)]
pub enum Kind {
    Scalar(String, ScalarStyle),
    Alias,
    Map(Collection),
    List(Collection),
}

/// The content of a map or a list.
#[derive(Clone, Debug)]
pub struct Collection {
    /// Whether the collection is in brackets or braces.
    pub is_flow: bool,
    pub entries: Vec<Entry>,
}

/// A key with its value, or an item of a list.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Where the key or the dash is.
    pub start: usize,
    pub key: Option<OutlineNode>,
    pub value: OutlineNode,
}

/// Returns the documents of a text.
///
/// # Errors
/// The first syntax error.
pub fn of_yaml(text: &str) -> Result<Vec<OutlineNode>, SyntaxError> {
    let mut reader = Reader::new(text);
    let mut documents = Vec::new();
    loop {
        match reader.next()? {
            (Event::StreamEnd, _) => return Ok(documents),
            (Event::DocumentStart(is_explicit), span) => {
                let first = reader.next()?;
                let after = if is_explicit { span.end } else { span.start };
                documents.push(reader.node(first, after, 0)?);
            }
            _ => {}
        }
    }
}

/// Returns the outline of valid JSON.
pub fn of_json(text: &str) -> Option<OutlineNode> {
    // YAML has neither tabs as indentation nor surrogate escapes; the replacements keep every offset.
    let text = text
        .replace('\t', " ")
        .replace("\\ud", "\\u0")
        .replace("\\uD", "\\u0");
    of_yaml(&text).ok()?.pop()
}

impl OutlineNode {
    /// Returns the node's content if it is a map or a list.
    pub fn collection(&self) -> Option<&Collection> {
        match &self.kind {
            Kind::Map(collection) | Kind::List(collection) => Some(collection),
            Kind::Scalar(..) | Kind::Alias => None,
        }
    }

    /// Returns the node's entries, each with its key or its index.
    pub fn named_entries(&self) -> impl DoubleEndedIterator<Item = (String, &Entry)> {
        let entries = self.collection().map_or(&[][..], |it| &it.entries);
        let name = |index: usize, entry: &Entry| entry.key_text().map_or(index.to_string(), str::to_owned);
        let numbered = entries.iter().enumerate();
        numbered.map(move |(index, entry)| (name(index, entry), entry))
    }

    /// Returns the span of a descendant, or else of its nearest ancestor; the span is that of the key if there is one.
    pub(super) fn span_of(&self, pointer: &[String]) -> Range<usize> {
        let mut node = self;
        let mut span = self.span.start..self.span.start;
        for name in pointer {
            let Some((_, entry)) = node.named_entries().rfind(|(known, _)| known == name) else {
                break;
            };
            node = &entry.value;
            span = entry.key.as_ref().unwrap_or(node).span.clone();
        }
        span
    }
}

impl Entry {
    /// Returns the key if it is a scalar.
    pub fn key_text(&self) -> Option<&str> {
        match &self.key.as_ref()?.kind {
            Kind::Scalar(text, _) => Some(text),
            _ => None,
        }
    }
}

type SpannedEvent<'a> = (Event<'a>, Range<usize>);

struct Reader<'a> {
    text: &'a str,
    parser: Parser<'a, StrInput<'a>>,
    places: OffsetMap<'a>,
}

impl<'a> Reader<'a> {
    fn new(text: &'a str) -> Reader<'a> {
        Reader {
            text,
            parser: Parser::new_from_str(text),
            places: OffsetMap::new(text, 0),
        }
    }

    fn next(&mut self) -> Result<SpannedEvent<'a>, SyntaxError> {
        match self.parser.next_event() {
            Some(Ok((event, span))) => Ok((
                event,
                self.places.offset(&span.start)..self.places.offset(&span.end),
            )),
            Some(Err(error)) => {
                let at = self.places.offset(error.marker()).min(self.text.trim_end().len());
                Err(SyntaxError::new(at, error.info()))
            }
            None => Ok((Event::StreamEnd, self.text.len()..self.text.len())),
        }
    }

    /// Reads the node that begins with this event, somewhere `after` a colon, a dash or another node.
    fn node(
        &mut self,
        first: SpannedEvent<'a>,
        after: usize,
        depth: usize,
    ) -> Result<OutlineNode, SyntaxError> {
        let (event, span) = first;
        let node = |span, kind| OutlineNode { span, kind };
        Ok(match event {
            _ if depth > DEPTH_MAX => {
                let message = format!("the document is nested more than {DEPTH_MAX} levels deep");
                return Err(SyntaxError::new(span.start, message));
            }
            Event::Alias(_) => node(span, Kind::Alias),
            Event::Scalar(text, style, ..) => {
                let span = self.scalar_span(&text, style, span, after);
                let text = if span.is_empty() { "" } else { &text };
                node(span, Kind::Scalar(text.to_owned(), style))
            }
            Event::MappingStart(..) => {
                let (span, collection) = self.collection(span, after, depth, Reader::pair)?;
                node(span, Kind::Map(collection))
            }
            Event::SequenceStart(..) => {
                let (span, collection) = self.collection(span, after, depth, Reader::item)?;
                node(span, Kind::List(collection))
            }
            _ => return Err(SyntaxError::new(span.start, "expected a value")),
        })
    }

    /// Returns the exact span of a scalar. The parser's spans may include the text after a scalar, and leave
    /// out the header of a block.
    fn scalar_span(&self, value: &str, style: ScalarStyle, span: Range<usize>, after: usize) -> Range<usize> {
        let rest = &self.text[span.start..];
        let quoted = |quote: u8, escape: u8| {
            let bytes = rest.as_bytes();
            let mut at = 1;
            while at < bytes.len() {
                match bytes[at] {
                    // Skip an escape: a backslash sequence in double quotes, or `''` in single quotes.
                    byte if byte == escape && (quote != escape || bytes.get(at + 1) == Some(&quote)) => {
                        at += 2
                    }
                    byte if byte == quote => break,
                    _ => at += 1,
                }
            }
            span.start..span.start + (at + 1).min(rest.len())
        };

        let trimmed = self.text[..span.end]
            .trim_end_matches([' ', '\t', '\r', '\n'])
            .len();
        match style {
            // An omitted value, which the parser may report as `~`, gets an empty span.
            ScalarStyle::Plain if value.is_empty() || (value == "~" && !rest.starts_with('~')) => {
                after..after
            }
            ScalarStyle::Plain => span.start..trimmed.max(span.start),
            ScalarStyle::SingleQuoted => quoted(b'\'', b'\''),
            ScalarStyle::DoubleQuoted => quoted(b'"', b'\\'),
            ScalarStyle::Literal | ScalarStyle::Folded => {
                let start = self.sign(after, &['|', '>']).unwrap_or(span.start);
                start..trimmed.max(start)
            }
        }
    }

    /// Reads the entries of a map or a list with `entry`, and returns them with the collection's span.
    fn collection(
        &mut self,
        span: Range<usize>,
        mut after: usize,
        depth: usize,
        entry: fn(&mut Self, SpannedEvent<'a>, usize, usize) -> Result<Entry, SyntaxError>,
    ) -> Result<(Range<usize>, Collection), SyntaxError> {
        let is_flow = !span.is_empty() && self.text[span.start..].starts_with(['{', '[']);
        if is_flow {
            after = span.start + 1;
        }

        let mut entries: Vec<Entry> = Vec::new();
        loop {
            let event = self.next()?;
            if matches!(event.0, Event::MappingEnd | Event::SequenceEnd) {
                break;
            }
            let entry = entry(self, event, after, depth + 1)?;
            after = entry.value.span.end;
            entries.push(entry);
        }

        // A flow collection includes its brackets; a block collection extends only over its entries.
        let span = if is_flow {
            span.start..self.sign(after, &['}', ']']).map_or(after, |at| at + 1)
        } else {
            entries.first().map_or(after, |first| first.start)..after
        };
        Ok((span, Collection { is_flow, entries }))
    }

    fn pair(&mut self, first: SpannedEvent<'a>, after: usize, depth: usize) -> Result<Entry, SyntaxError> {
        let key = self.node(first, after, depth)?;
        let rest = self.text[key.span.end..].trim_start_matches([' ', '\t']);
        let after = rest
            .strip_prefix(':')
            .map_or(key.span.end, |rest| self.text.len() - rest.len());
        let next = self.next()?;
        Ok(Entry {
            start: key.span.start,
            value: self.node(next, after, depth)?,
            key: Some(key),
        })
    }

    fn item(&mut self, first: SpannedEvent<'a>, after: usize, depth: usize) -> Result<Entry, SyntaxError> {
        let before = self.text.get(after..first.1.start.max(after)).unwrap_or_default();
        let is_left_out = matches!(&first.0, Event::Scalar(text, ScalarStyle::Plain, ..) if text.is_empty());
        let dash = if is_left_out || before.contains('-') {
            self.sign(after, &['-'])
        } else {
            None
        };
        let dash = dash.filter(|dash| is_left_out || *dash < first.1.start);
        let value = self.node(first, dash.map_or(after, |dash| dash + 1), depth)?;
        Ok(Entry {
            start: dash.unwrap_or(value.span.start),
            key: None,
            value,
        })
    }

    /// Returns the next of these indicators between two nodes: comments, anchors and tags are skipped.
    fn sign(&self, from: usize, signs: &[char]) -> Option<usize> {
        let mut rest = &self.text[from..];
        loop {
            rest = rest.trim_start_matches([' ', '\t', '\r', '\n', ',']);
            rest = match rest.chars().next()? {
                sign if signs.contains(&sign) => return Some(self.text.len() - rest.len()),
                '#' => rest.trim_start_matches(|it| !matches!(it, '\r' | '\n')),
                '&' | '!' => rest.trim_start_matches(|it: char| !it.is_ascii_whitespace()),
                _ => return None,
            };
        }
    }
}
