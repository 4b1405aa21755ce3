//! Standard output: data unchanged, text for people with optional colours, JSON for programs.

use std::io::Write;

use anstream::adapter::StripStr;
use serde::Serialize;
use treekeeper_model::{Problem, printable_json};
use treekeeper_report::Line;

use super::{fold, hints};

/// Prints data.
///
/// # Errors
/// A stream that cannot be written to; a closed pipe is not an error.
pub fn print_bytes(bytes: &[u8]) -> Result<(), Problem> {
    let mut out = std::io::stdout().lock();
    written(out.write_all(bytes).and_then(|()| out.flush()))
}

/// Prints text for people.
///
/// # Errors
/// See [`print_bytes`].
pub fn print_text(text: &str) -> Result<(), Problem> {
    print_with(|out| out.write_str(text))
}

/// Prints lines of sentences, folded to the width of the terminal if there is one.
///
/// # Errors
/// See [`print_bytes`].
pub fn print_folded(text: &str) -> Result<(), Problem> {
    match fold::columns_of(&std::io::stdout()) {
        Some(columns) => print_text(&fold::fold_lines(text, columns)),
        None => print_text(text),
    }
}

/// Prints a report as multi-line JSON.
///
/// Characters that move the cursor, reorder or hide text are written as JSON escapes: safe on a terminal, and
/// the same text to a program.
///
/// # Errors
/// See [`print_bytes`].
pub fn print_json(report: &impl Serialize) -> Result<(), Problem> {
    // `Value` sorts the keys.
    let value = serde_json::to_value(report).map_err(|error| cannot_print(&error.into()))?;
    let text = format!("{value:#}\n");
    print_bytes(printable_json(&text).as_bytes())
}

/// Prints a reply whose field `hints`, if it has one, gets the hints among these lines with this process's options.
///
/// # Errors
/// See [`print_bytes`].
pub fn print_reply(reply: &impl Serialize, lines: &[Line]) -> Result<(), Problem> {
    let mut value = serde_json::to_value(reply).map_err(|error| cannot_print(&error.into()))?;
    if let Some(field) = value.get_mut("hints") {
        *field = lines
            .iter()
            .filter(|line| matches!(line, Line::Hint(_)))
            .map(|line| hints::text(&line.phrase()))
            .collect();
    }
    print_json(&value)
}

/// Streams text, with colours only where they are wanted.
///
/// # Errors
/// See [`print_bytes`].
pub fn print_with(write: impl FnOnce(&mut dyn std::fmt::Write) -> std::fmt::Result) -> Result<(), Problem> {
    let stdout = std::io::stdout().lock();
    let is_plain = anstream::AutoStream::choice(&stdout) == anstream::ColorChoice::Never;
    let mut adapter = Adapter {
        // Buffered after the colours are stripped, because stripping yields small chunks.
        out: std::io::BufWriter::with_capacity(64 << 10, stdout),
        strip: is_plain.then(StripStr::new),
        error: None,
    };
    // The adapter keeps the cause of a failed write.
    let _ = write(&mut adapter);
    let flushed = match adapter.error.take() {
        Some(error) => Err(error),
        None => adapter.out.flush(),
    };
    written(flushed)
}

fn written(result: std::io::Result<()>) -> Result<(), Problem> {
    match result {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(cannot_print(&error)),
        _ => Ok(()),
    }
}

/// Returns the error for a failed write, or for output that could not be produced.
pub fn cannot_print(error: &std::io::Error) -> Problem {
    Problem::error(format!("cannot print: {error}"))
}

/// Adapts a stream to `fmt::Write`.
struct Adapter<W> {
    out: W,
    /// Strips colours, if they are not wanted.
    strip: Option<StripStr>,
    error: Option<std::io::Error>,
}

impl<W: Write> std::fmt::Write for Adapter<W> {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        let out = &mut self.out;
        let written = match &mut self.strip {
            None => out.write_all(text.as_bytes()),
            Some(strip) => strip
                .strip_next(text)
                .try_for_each(|chunk| out.write_all(chunk.as_bytes())),
        };
        written.map_err(|error| {
            self.error = Some(error);
            std::fmt::Error
        })
    }
}
