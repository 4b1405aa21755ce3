//! Leaves of YAML: passes the parser's events to a [`Builder`], with their places in bytes.

use std::ops::Range;

use saphyr_parser::{Event, Marker, Parser, ScalarStyle};

use super::document::{Builder, Scalar};
use super::{Fault, Reading};
use crate::code::Code;
use crate::layer::LayerLimits;
use crate::model::Separator;
use crate::model::text_file::text_start;

/// Returns the documents of a text, and what is wrong with it.
pub(super) fn read(text: &str, separator: Separator, limits: &LayerLimits) -> Reading {
    let start = text_start(text.as_bytes());
    let ends = text.match_indices('\n').map(|(end, _)| end + 1);
    let mut places = Places {
        text,
        lines: std::iter::once(start).chain(ends).collect(),
        last: (0, 0, start),
    };
    let mut builder = Builder::new(separator, limits);
    let mut parser = Parser::new_from_str(&text[start..]);
    while let Some(event) = parser.next_event() {
        let taken = match event {
            Err(error) => {
                let at = places.offset(error.marker());
                Err(Fault::syntax(error.info(), at..at))
            }
            Ok((Event::StreamEnd, _)) => break,
            Ok((event, span)) => {
                let at = places.offset(&span.start)..places.offset(&span.end);
                take(&mut builder, event, at, text)
            }
        };
        if let Err(fault) = taken {
            // What follows may mean something else than it seems.
            let mut reading = builder.finish();
            reading.faults.push(fault);
            return reading;
        }
    }
    builder.finish()
}

fn take(builder: &mut Builder<'_>, event: Event<'_>, at: Range<usize>, file: &str) -> Result<(), Fault> {
    match event {
        Event::Scalar(.., Some(_)) | Event::SequenceStart(_, Some(_)) | Event::MappingStart(_, Some(_)) => {
            Err(Fault {
                code: Code::ANCHOR_OR_TAG,
                message: "YAML tags are not supported".to_owned(),
                at,
                help: "remove the tag, or put a value that begins with ! in quotes",
            })
        }
        Event::Scalar(text, ScalarStyle::Plain, anchor, None) => {
            builder.scalar(Scalar::Plain(text.into_owned()), anchor, at)
        }
        Event::Scalar(text, style, anchor, None) => {
            let mut text = text.into_owned();
            // The parser adds the line break that the last line of the file lacks; Spring's SnakeYAML does not.
            let is_block = matches!(style, ScalarStyle::Literal | ScalarStyle::Folded);
            let is_last = is_block && at.end == file.len();
            if is_last && !file.trim_end_matches(' ').ends_with('\n') && text.ends_with('\n') {
                text.pop();
            }
            builder.scalar(Scalar::Quoted(text), anchor, at)
        }
        Event::Alias(anchor) => builder.alias(anchor, at),
        Event::SequenceStart(anchor, None) => builder.begin_list(anchor, at),
        Event::MappingStart(anchor, None) => builder.begin_map(anchor, at),
        Event::SequenceEnd | Event::MappingEnd => builder.end(),
        Event::Nothing
        | Event::StreamStart
        | Event::StreamEnd
        | Event::DocumentStart(_)
        | Event::DocumentEnd => Ok(()),
    }
}

/// Converts the parser's lines and columns to byte offsets.
struct Places<'a> {
    text: &'a str,
    /// Where each line begins.
    lines: Vec<usize>,
    /// The line, the column in characters and the offset that were asked for last.
    last: (usize, usize, usize),
}

impl Places<'_> {
    fn offset(&mut self, marker: &Marker) -> usize {
        let (line, column) = (marker.line().saturating_sub(1), marker.col());
        let (start, skipped) = match self.last {
            // A file may be one line: it is not counted from its start each time.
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
