//! `--log-format`: structured, timestamped log lines for log collectors.

use std::sync::OnceLock;

use clap::ValueEnum;
use jiff::Timestamp;
use serde::Serialize;
use treekeeper_model::code::Code;
use treekeeper_model::printable_json;

/// How messages on standard error are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Time, level and message
    Text,
    /// One JSON object per line: time, level, code and message
    Json,
}

static CHOSEN: OnceLock<LogFormat> = OnceLock::new();

/// Chooses the format for this process.
pub fn choose(format: LogFormat) {
    let _ = CHOSEN.set(format);
}

/// Returns the requested format; `None` means plain human-readable messages.
pub fn chosen() -> Option<LogFormat> {
    CHOSEN.get().copied()
}

/// Formats a timestamp for the log.
pub fn time(now: Timestamp) -> String {
    now.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string()
}

/// Returns the cluster that a daemon's message is about, if the daemon has several.
pub fn cluster() -> Option<String> {
    #[cfg(feature = "serve")]
    return treekeeper_daemon::daemon::cluster_of_thread();
    #[cfg(not(feature = "serve"))]
    None
}

/// Returns the cluster label that follows the timestamp in a text line.
pub fn cluster_label() -> String {
    cluster().map(|name| format!(" [{name}]")).unwrap_or_default()
}

#[derive(Serialize)]
struct Entry<'a> {
    time: &'a str,
    level: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<Code>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<String>,
    message: &'a str,
}

impl LogFormat {
    /// Formats a message as log lines, without a trailing newline.
    pub fn render(self, now: Timestamp, level: &str, code: Option<Code>, message: &str) -> String {
        let time = time(now);
        let message = message.trim_end();
        match self {
            LogFormat::Text => {
                let code = code.map(|code| format!("[{code}] ")).unwrap_or_default();
                let line = |line| format!("{time} {level}{} {code}{line}", cluster_label());
                message.split('\n').map(line).collect::<Vec<_>>().join("\n")
            }
            LogFormat::Json => {
                let entry = Entry {
                    time: &time,
                    level,
                    code,
                    cluster: cluster(),
                    message,
                };
                let json = serde_json::to_string(&entry).unwrap_or_else(|_| unreachable!("it is plain JSON"));
                printable_json(&json).into_owned()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_log_line_has_a_timestamp() {
        let render =
            |format: LogFormat, code, message| format.render(Timestamp::UNIX_EPOCH, "ERROR", code, message);
        insta::assert_snapshot!(render(LogFormat::Text, Some(Code::STOPPED), "a\nb\n"), @"
        1970-01-01T00:00:00.000Z ERROR [TK1001] a
        1970-01-01T00:00:00.000Z ERROR [TK1001] b
        ");
        insta::assert_snapshot!(render(LogFormat::Json, None, "a\n\u{1b}\"b"), @r#"{"time":"1970-01-01T00:00:00.000Z","level":"ERROR","message":"a\n\u001b\"b"}"#);
    }
}
