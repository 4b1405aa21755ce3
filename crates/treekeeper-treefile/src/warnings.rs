//! Warnings about lines that are valid but most likely mistakes; they are still parsed as in zc.zk.
//!
//! The checks build no tree, so that checking a big file costs little more than reading it.

use std::sync::Arc;

use treekeeper_model::SourceFile;
use treekeeper_model::code::Code;
use treekeeper_secrets::SecretNames;

use super::lines::{self, Line, is_blank};
use super::misread::misread_values;
use super::{Diagnostic, Label, ParseLimits, statements};
use crate::expression::{self, accidental_arithmetic};

/// The maximum number of warnings per file: any more usually have the same cause.
const WARNINGS_MAX: usize = 100;

/// Returns the warnings about a file without errors, in the order of its lines.
pub fn warnings(source: &Arc<SourceFile>, secrets: &SecretNames) -> Vec<Diagnostic> {
    let source = &source.readable();
    let Ok(text) = std::str::from_utf8(&source.bytes) else {
        return Vec::new();
    };
    let odd = statements(text)
        .filter(|(_, line)| may_be_odd(line.as_bytes()))
        .filter_map(|(at, line)| warning(source, at, line));
    let misread = misread_values(source, &ParseLimits::default(), secrets).into_iter();
    let mut all = Vec::from_iter(misread.map(|it| it.diagnostic).take(WARNINGS_MAX));
    // Doubtful arithmetic is not reported again where it is certain.
    let is_new = |odd: &Diagnostic| {
        all.iter()
            .all(|it| it.primary.span.start != odd.primary.span.start)
    };
    let odd = Vec::from_iter(odd.filter(is_new).take(WARNINGS_MAX));
    all.extend(odd);
    all.sort_by_key(|it| it.primary.span.start);
    all.truncate(WARNINGS_MAX);
    all
}

/// Returns whether a line may have a warning and so is worth parsing; few lines are.
fn may_be_odd(line: &[u8]) -> bool {
    let first = line.iter().find(|byte| !lines::blank(**byte));
    match first {
        Some(b'/') => memchr::memchr2(b'=', b'>', line).is_some(),
        Some(b'#') | None => false,
        Some(b'\'' | b'"') => true,
        Some(_) => memchr::memchr2_iter(b'-', b'/', line).any(|place| {
            let is_digit = |place: usize| line.get(place).is_some_and(u8::is_ascii_digit);
            place > 0 && is_digit(place - 1) && is_digit(place + 1)
        }),
    }
}

/// Returns the warning about the line that begins at the offset `start`, if it has one.
fn warning(source: &Arc<SourceFile>, start: usize, line: &str) -> Option<Diagnostic> {
    let content = line.trim_end_matches(is_blank);
    let at = start + content.len() - content.trim_start_matches(is_blank).len();
    let content = content.trim_start_matches(is_blank);
    let (name, what) = match lines::read(content) {
        Line::Property { name, .. } => (name, "a property"),
        Line::Symlink { name, .. } | Line::PropertyLink { name, .. } => (name, "a link"),
        Line::Node { .. } | Line::QuotedProperty { .. } | Line::BadLink | Line::Unrecognized => return None,
    };
    let label = Label::new(source, at..at + name.len());

    // The whole name is a string literal, as in `'a' = 1`.
    if expression::literal_length(name) == Some(name.len()) {
        let message = format!("the quotes are part of the name {name}");
        let help = "remove the quotes: only a name with spaces needs them";
        return Some(Diagnostic::new(Code::QUOTES_IN_NAME, message, label).with_help(help));
    }
    if name.starts_with('/') {
        let message = format!("this line defines {what} named {name}, not a znode");
        let help =
            "for a znode whose name contains =, -> or =>, write `/ 'name'`; for a property, remove the slash";
        return Some(Diagnostic::new(Code::SLASH_IN_PROPERTY, message, label).with_help(help));
    }

    let Line::Property { expression, .. } = lines::read(content) else {
        return None;
    };
    let found = accidental_arithmetic(expression)?;
    let value = at + content.len() - expression.len();
    let label = Label::new(source, value + found.start..value + found.end);
    let message = "this value is evaluated as arithmetic";
    let help = "put a date, an address or a range in quotes; for arithmetic, put spaces around the \
         operators";
    Some(Diagnostic::new(Code::COMPUTED_TEXT, message, label).with_help(help))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warned(text: &str) -> String {
        let source = Arc::new(SourceFile {
            name: "t.zk".to_owned(),
            bytes: text.into(),
        });
        let found = warnings(&source, SecretNames::built_in());
        found
            .iter()
            .map(|found| found.render() + "\n")
            .collect::<Vec<_>>()
            .join("\n")
    }

    #[test]
    fn names_with_a_slash_and_unquoted_dates_produce_warnings() {
        insta::assert_snapshot!(warned("/t\n  /ds=2026-01-01\n  /a -> /b\n  since = [1, 2026-01-02]\n"), @r"
        warning[TK0501]: this line defines a property named /ds, not a znode
         --> t.zk:2:3
          |
        2 |   /ds=2026-01-01
          |   ^^^
          = help: for a znode whose name contains =, -> or =>, write `/ 'name'`; for a property, remove the slash

        warning[TK0501]: this line defines a link named /a, not a znode
         --> t.zk:3:3
          |
        3 |   /a -> /b
          |   ^^
          = help: for a znode whose name contains =, -> or =>, write `/ 'name'`; for a property, remove the slash

        warning[TK0502]: this value is evaluated as arithmetic
         --> t.zk:4:15
          |
        4 |   since = [1, 2026-01-02]
          |               ^^^^^^^^^^
          = help: write '2026-01-02' with quotes; for arithmetic, put spaces around the operators
        ");
        assert_eq!(
            warned("# /a=1\n/t : a/b=1-2\n  x = '2026-01-02'\n  y = 60 - 15\n  u -> /b/1-2\n"),
            ""
        );
    }

    #[test]
    fn secret_values_are_masked_in_warnings() {
        insta::assert_snapshot!(warned("/t\n  password = 2026-01-02\n"), @r"
        warning[TK0502]: this value is evaluated as arithmetic
         --> t.zk:2:14
          |
        2 |   password = •••
          |              ^^^
          = help: write it like '2026-01-02' with quotes; for arithmetic, put spaces around the operators
        ");
    }
}
