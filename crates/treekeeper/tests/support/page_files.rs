//! Applies the blocks of a manual's page that show a file.
//!
//! The line before such a block ends with the file's path in backticks and a colon. A `diff` block edits that file.
//! Any other block is the whole text of a new file, if the line has the word "create" or nothing but the path.

use std::fs;
use std::path::Path;

/// A block that creates or edits a file.
pub struct FileBlock {
    /// As the page spells it.
    pub path: String,
    is_diff: bool,
    pub text: String,
}

impl FileBlock {
    /// Returns an empty block if a fence of this language below this line begins one.
    pub fn below(caption: &str, language: &str) -> Option<FileBlock> {
        let is_diff = language == "diff";
        let named = caption
            .strip_suffix("`:")
            .and_then(|start| start.rsplit_once('`'));
        let Some((words, path)) = named.filter(|(_, path)| !path.contains(' ')) else {
            assert!(!is_diff, "the line before a diff names no file: {caption}");
            return None;
        };

        let is_new = words.is_empty() || words.to_lowercase().contains("create");
        (language != "console" && (is_diff || is_new)).then(|| FileBlock {
            path: path.to_owned(),
            is_diff,
            text: String::new(),
        })
    }

    /// Writes `text`, which is the block's text with this run's names, to the file or applies it as a diff.
    pub fn apply(&self, file: &Path, text: &str) {
        if !self.is_diff {
            assert!(!file.exists(), "{} is not new; show a diff", self.path);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            return fs::write(file, text).unwrap();
        }

        let old = fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", self.path));
        let new = patched(&old, text).unwrap_or_else(|fault| panic!("{}: {fault}\n{text}\n{old}", self.path));
        fs::write(file, new).unwrap();
    }
}

/// Applies a diff, whose hunks are separated by lines `@@`. A hunk's context and removed lines must occur exactly once.
/// A hunk that only adds lines appends them.
pub fn patched(file: &str, diff: &str) -> Result<String, String> {
    let mut lines = Vec::from_iter(file.lines());
    for hunk in diff.split("@@\n") {
        let old = side(hunk, '-')?;
        let new = side(hunk, '+')?;
        if old.is_empty() {
            lines.extend(new);
            continue;
        }

        let starts = Vec::from_iter((0..lines.len()).filter(|start| lines[*start..].starts_with(&old)));
        let [start] = starts[..] else {
            return Err(format!("{old:?} occurs {} times", starts.len()));
        };
        lines.splice(start..start + old.len(), new);
    }
    Ok(lines.iter().map(|line| format!("{line}\n")).collect())
}

/// Returns the lines of a hunk before (`-`) or after (`+`) the edit.
fn side(hunk: &str, mark: char) -> Result<Vec<&str>, String> {
    let mut lines = Vec::new();
    for line in hunk.lines() {
        match line.chars().next() {
            // Editors remove the blank at the end of an empty line of context.
            None => lines.push(""),
            Some(first) if first == ' ' || first == mark => lines.push(&line[1..]),
            Some('-' | '+') => {}
            Some(_) => return Err(format!("{line:?} is no line of a diff")),
        }
    }
    Ok(lines)
}
