//! Makes untrusted text safe to print: escapes control characters, and selects the useful lines of git's errors.
//!
//! These are pure functions on text; values that are kept in memory or stored are never changed here.

use std::fmt::Write;

use treekeeper_model::printable;

use super::mask::masked;

/// How many of git's last lines an error keeps.
const LINES_MAX: usize = 6;
/// How many characters of each line an error keeps.
const LINE_CHARACTERS_MAX: usize = 300;
/// Git's progress messages, which never say why it failed.
const PROGRESS: &[&str] = &[
    "Enumerating objects",
    "Counting objects",
    "Compressing objects",
    "Receiving objects",
    "Unpacking objects",
    "Indexing objects",
    "Resolving deltas",
    "Checking connectivity",
    "Total ",
    "From ",
];

/// The lines that git prints for every failed fetch, regardless of the cause.
const BOILERPLATE: &[&str] = &[
    "Please make sure you have the correct access rights",
    "and the repository exists.",
];

/// Returns `text` with every control, bidirectional and invisible character escaped, as `\n` or `\u{202e}`.
pub fn escape(text: &str) -> String {
    printable(text).into_owned()
}

/// Returns `bytes` as printable text: `\xff` for bytes that are not UTF-8, the rest as in [`escape`].
pub(crate) fn escape_bytes(bytes: &[u8]) -> String {
    let mut escaped = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        escaped.push_str(&escape(chunk.valid()));
        for byte in chunk.invalid() {
            let _ = write!(escaped, "\\x{byte:02x}");
        }
    }
    escaped
}

/// Returns those lines of git's output that are UTF-8.
pub(crate) fn utf8_lines(output: &[u8]) -> impl Iterator<Item = &str> {
    output.split(|byte| *byte == b'\n').flat_map(std::str::from_utf8)
}

/// Returns the last informative lines of git's standard error, escaped, masked and joined by `; `.
pub(crate) fn useful_lines(stderr: &[u8]) -> String {
    let mut lines: Vec<String> = stderr
        .split(|byte| *byte == b'\n')
        .filter_map(|line| {
            line.rsplit(|byte| *byte == b'\r')
                .find(|part| !part.trim_ascii().is_empty())
        })
        .map(|line| escape_bytes(line.trim_ascii()))
        .filter(|line| !is_progress(line) && !BOILERPLATE.contains(&line.as_str()))
        .map(|line| shorten(&masked(line.trim_end_matches('.'))))
        .collect();
    lines.dedup();
    lines.split_off(lines.len().saturating_sub(LINES_MAX)).join("; ")
}

fn is_progress(line: &str) -> bool {
    let line = line.strip_prefix("remote: ").unwrap_or(line);
    line == "remote:" || PROGRESS.iter().any(|prefix| line.starts_with(prefix))
}

fn shorten(line: &str) -> String {
    match line.char_indices().nth(LINE_CHARACTERS_MAX) {
        Some((at, _)) => format!("{}...", &line[..at]),
        None => line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_bidi_and_invalid_bytes_are_escaped() {
        assert_eq!(
            escape("a\x1b[2Jb\n\u{202e}c\u{200b}é"),
            "a\\u{1b}[2Jb\\n\\u{202e}c\\u{200b}é"
        );
        assert_eq!(escape_bytes(b"a\xff\x07.zk"), "a\\xff\\u{7}.zk");
    }

    #[test]
    fn progress_and_blank_lines_are_removed_from_git_errors() {
        let stderr = b"remote: Counting objects:  50% (1/2)\rremote: Counting objects: 100% (2/2), done.\n\
            Receiving objects: 1%\rfatal: early EOF\n\nfatal: index-pack failed\n";
        assert_eq!(useful_lines(stderr), "fatal: early EOF; fatal: index-pack failed");
        assert_eq!(useful_lines("x".repeat(400).as_bytes()).len(), 303);
    }
}
