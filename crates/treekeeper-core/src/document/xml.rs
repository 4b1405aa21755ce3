//! Whether XML is well-formed. No external entity is ever read.

use roxmltree::{Document, Error, ParsingOptions};

use super::SyntaxError;

/// Nodes of a document after its entities are expanded: a znode has room for far fewer.
const NODES_MAX: u32 = 2_000_000;
/// The element that a fragment is put into, as ClickHouse does for `from_zk`.
const WRAPPER: &str = "treekeeper-fragment";

/// Checks a document with one root element.
pub(super) fn check(text: &str) -> Result<(), SyntaxError> {
    let options = ParsingOptions {
        allow_dtd: true,
        nodes_limit: NODES_MAX,
        // The program that reads the document resolves them; here they are empty.
        entity_resolver: Some(&|_, _| Ok(Some(""))),
    };
    let error = match Document::parse_with_options(text, options) {
        Ok(_) => return Ok(()),
        Err(error) => error,
    };
    let place = error.pos();
    let lines = text.split_inclusive('\n').take(place.row as usize - 1);
    let start: usize = lines.map(str::len).sum();
    let before = text[start..].chars().take(place.col as usize - 1);
    let at = start + before.map(char::len_utf8).sum::<usize>();
    let message = error.to_string().replace(&format!(" at {place}"), "");
    Err(match error {
        Error::UnclosedRootNode | Error::UnexpectedEndOfStream => {
            SyntaxError::new(text.trim_end().len(), "the text ends inside an element")
        }
        Error::NoRootNode => SyntaxError::new(text.trim_end().len(), "there is no complete root element"),
        Error::UnexpectedCloseTag(open, closed, _) if closed == WRAPPER => {
            SyntaxError::new(at, format!("the element '{open}' is not closed"))
        }
        Error::UnexpectedCloseTag(open, closed, _) if open == WRAPPER => {
            SyntaxError::new(at, format!("the element '{closed}' was not opened"))
        }
        Error::UnknownToken(_) => {
            SyntaxError::new(at, "unexpected text or markup; a document has one root element")
        }
        _ => SyntaxError::new(at, message),
    })
}

/// Checks the content of an element.
pub(super) fn check_fragment(text: &str) -> Result<(), SyntaxError> {
    check(&format!("<{WRAPPER}>{text}</{WRAPPER}>")).map_err(|error| SyntaxError {
        at: (error.at.saturating_sub(WRAPPER.len() + 2)).min(text.trim_end().len()),
        ..error
    })
}

/// Returns whether the XML declaration names an encoding other than UTF-8.
pub(super) fn declares_other_encoding(text: &str) -> bool {
    let declaration = text.strip_prefix("<?xml").and_then(|rest| rest.split_once("?>"));
    let declaration = declaration.map_or(String::new(), |(inside, _)| inside.to_ascii_lowercase());
    declaration.contains("encoding") && !declaration.contains("utf")
}
