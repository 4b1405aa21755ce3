//! Values that are files of the repository: `schema = @"solr/schema.xml"`.
//!
//! This module finds the files that values name and converts their bytes to values. Reading the files is up to the
//! shell.

use std::collections::BTreeMap;

use treekeeper_model::code::Code;
use treekeeper_model::file_path::{below, leads_outside, spelled};
use treekeeper_model::{SharedBytes, SourceFile, Text, Value, printable};

use super::lines::{self, Line};
use super::{GitFilterOutput, statements};
use crate::expression::{self, ExpressionError};

/// The contents of the files that values name, as far as they are available.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum FileValues {
    /// No file can be read: a value that names a file is an error.
    #[default]
    Unread,
    /// Only the files' names matter, as when a tree file is only formatted.
    Names,
    /// The files that were read, by their paths relative to the directory of the tree files.
    Read(BTreeMap<String, Result<SharedBytes, NotReadable>>),
}

/// Why a file that a value names is not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReadable {
    #[error("is a symbolic link, not a regular file")]
    Symlink,
    #[error("is a submodule, not a regular file")]
    Submodule,
    #[error("is not a regular file")]
    Special,
    #[error("is {bytes} bytes; the limit for a znode is {allowed}")]
    TooLarge { bytes: u64, allowed: usize },
    #[error(
        "is referenced {count} times; all repeated files total {bytes} bytes, which exceeds the limit of \
         {allowed}"
    )]
    Repeated { count: u64, bytes: u64, allowed: u64 },
}

impl FileValues {
    /// Returns the value of a property of a tree file in `directory`; the expression begins with `@`.
    pub(super) fn value(
        &self,
        directory: &str,
        expression: &str,
        key: &str,
    ) -> Result<Value, ExpressionError> {
        let path = below(directory, &named(expression)?);
        let bytes = match self {
            // The caller needs no contents, as in formatting, so the path stands in for the value.
            FileValues::Names if key == "string_value" => return Ok(Value::Bytes(path.into_bytes().into())),
            FileValues::Names => return Ok(Value::String(Text::from(path))),
            FileValues::Unread => {
                let message =
                    "file references are not supported here, because the input has no base directory";
                return Err(fault(message.to_owned(), "write the value inline"));
            }
            FileValues::Read(files) => files.get(&path),
        };

        let shown = printable(&path);
        let bytes = match bytes {
            Some(Ok(bytes)) => bytes,
            Some(Err(reason)) => {
                let help = match reason {
                    NotReadable::Repeated { .. } => {
                        "store the value once and link to it, or raise limits.repeated_file_bytes"
                    }
                    _ => "commit a regular file no larger than limits.node_data_bytes",
                };
                return Err(fault(format!("{shown} {reason}"), help));
            }
            None => {
                let help = "the path is relative to the directory of this tree file";
                return Err(fault(format!("the file {shown} does not exist"), help));
            }
        };

        // Refuse a Git LFS pointer or git-crypt's ciphertext.
        if let Some(GitFilterOutput { code, what, help }) = GitFilterOutput::of(bytes) {
            let message = format!("{shown} is {what}, not the file itself");
            return Err(ExpressionError::new(code, message).with_help(help));
        }

        // `string_value` can be the raw data of a znode; any other property becomes a JSON string.
        if key == "string_value" {
            return Ok(Value::Bytes(bytes.to_vec().into_boxed_slice()));
        }
        match std::str::from_utf8(bytes) {
            Ok(text) => Ok(Value::String(Text::from(text))),
            Err(error) => {
                let message = format!("{shown} has invalid UTF-8 at byte {}", error.valid_up_to());
                let help = "binary data is allowed only in `string_value`, as the znode's only property";
                Err(ExpressionError::new(Code::NOT_TEXT, message).with_help(help))
            }
        }
    }
}

fn fault(message: String, help: &str) -> ExpressionError {
    ExpressionError::new(Code::FILE_VALUE, message).with_help(help)
}

/// Returns the path that an expression such as `@"solr/schema.xml"` names.
fn named(expression: &str) -> Result<String, ExpressionError> {
    let literal = &expression[1..];
    let length = expression::literal_length(literal).filter(|length| {
        let rest = literal[*length..].trim_start_matches(lines::is_blank);
        rest.is_empty() || rest.starts_with('#')
    });
    let Some(length) = length else {
        let message = "@ must be followed by a quoted file path and nothing else".to_owned();
        return Err(fault(message, "write `name = @\"directory/file\"`"));
    };

    let text = expression::text(&literal[..length])?;
    let path = text.to_str_lossy();
    if leads_outside(&path) {
        let message = format!("{} is outside the directory of this tree file", printable(&path));
        return Err(fault(
            message,
            "use a path in or below the directory of the tree file",
        ));
    }
    // `spelled` normalizes the path, so "." covers every way to name the directory itself.
    if spelled(&path) == "." || path.chars().any(char::is_control) {
        return Err(fault(
            "invalid file path".to_owned(),
            "write `name = @\"directory/file\"`",
        ));
    }
    Ok(spelled(&path))
}

/// Returns the files that values of a tree file name, as paths relative to the directory of the tree files.
pub fn named_files(file: &SourceFile) -> Vec<String> {
    let bytes = treekeeper_model::text_file::readable(&file.bytes);
    let text = std::str::from_utf8(&bytes).unwrap_or_default();
    let names_any = |text: &str| text.contains('@');
    if !names_any(text) {
        return Vec::new();
    }
    let lines = statements(text).filter(|(_, line)| names_any(line));
    let paths = lines.filter_map(|(_, line)| named_in(line));
    paths.map(|path| below(directory_of(&file.name), &path)).collect()
}

/// Returns the file that the value of a line names, relative to its tree file.
pub fn named_in(line: &str) -> Option<String> {
    let content = line.trim_matches(lines::is_blank);
    match lines::read(content) {
        Line::Property { expression, .. } | Line::QuotedProperty { expression, .. }
            if expression.starts_with('@') && !content.starts_with('#') =>
        {
            named(expression).ok()
        }
        _ => None,
    }
}

/// Returns the directory of a file; empty if it is at the top.
pub fn directory_of(file: &str) -> &str {
    file.rsplit_once('/').map_or("", |(directory, _)| directory)
}
