//! Logging while a command runs: notes by default, decisions with `-v`, and requests with `-vv`.

use std::fmt::{Debug, Write as _};
use std::io::{IsTerminal, Write as _};

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use treekeeper_model::printable;
use treekeeper_process::progress::NOTE;

use super::global::Global;
use super::{log_format, say};

/// Installs the logger with the requested format and verbosity; `--quiet` also disables notes.
///
/// Decisions are logged from the verbosity `debug_from` on.
pub fn set_log(global: &Global, debug_from: u8) {
    if let Some(format) = global.log_format {
        log_format::choose(format);
    }
    let steps = match global.verbose {
        verbose if verbose < debug_from => LevelFilter::OFF,
        1 => LevelFilter::DEBUG,
        _ => LevelFilter::TRACE,
    };
    let notes = if global.quiet {
        LevelFilter::OFF
    } else {
        LevelFilter::INFO
    };
    // Only our own targets are enabled: libraries log request contents, which may be secret.
    let ours = Targets::new()
        .with_target("treekeeper", steps)
        .with_target(NOTE, notes);
    tracing_subscriber::registry().with(Log.with_filter(ours)).init();
}

/// The tracing layer that prints events.
struct Log;

impl<S: Subscriber> Layer<S> for Log {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut text = Message(String::new());
        event.record(&mut text);
        if std::io::stderr().is_terminal() {
            // Clear the progress line, if there is one; it is redrawn below.
            let _ = std::io::stderr().write_all(b"\r\x1b[2K");
        }
        match *event.metadata().level() {
            Level::INFO => say::say(&text.0),
            Level::DEBUG => say::step("DEBUG", &printable(&text.0)),
            Level::TRACE => say::step("TRACE", &printable(&text.0)),
            _ => say::warning(&text.0),
        }
    }
}

/// The message of an event.
struct Message(String);

impl Visit for Message {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() == "message" {
            let _ = write!(self.0, "{value:?}");
        }
    }
}
