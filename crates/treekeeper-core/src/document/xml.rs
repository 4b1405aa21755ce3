//! Whether XML is well-formed. No external entity is ever read.

use std::borrow::Cow;

use roxmltree::{Document, Error, ParsingOptions};

use super::SyntaxError;

/// Nodes of a document after its entities are expanded: a znode has room for far fewer.
const NODES_MAX: u32 = 2_000_000;
/// Different entities that a document may leave to an external DTD; XHTML has 253.
const UNDECLARED_MAX: usize = 256;
/// The element that a fragment is put into, as ClickHouse does for `from_zk`.
const WRAPPER: &str = "treekeeper-fragment";

/// Checks a document with one root element.
pub(super) fn check(text: &str) -> Result<(), SyntaxError> {
    let Some((error, at)) = first_error(text) else {
        return Ok(());
    };
    let message = error.to_string().replace(&format!(" at {}", error.pos()), "");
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
        Error::UnknownToken(_) => SyntaxError::new(
            at,
            "unexpected text or markup; a document must have exactly one root element",
        ),
        _ => SyntaxError::new(at, message),
    })
}

/// Returns the first error and its offset. References to entities that an unread DTD may declare are none.
fn first_error(text: &str) -> Option<(Error, usize)> {
    let mut text = Cow::Borrowed(text);
    let doctype = text.split_once("<!DOCTYPE").map_or("", |(_, rest)| rest);
    let mut is_partly_read = doctype
        .split(['[', '>'])
        .next()
        .is_some_and(|head| head.contains(['"', '\'']));
    let mut found = parse(&text)?;
    for _ in 0..UNDECLARED_MAX {
        let (before, rest) = text.split_at(found.1);
        let reference = match (&found.0, rest.split_once(';')) {
            (Error::UnknownEntityReference(name, _), _) if is_partly_read => format!("&{name};"),
            (Error::UnknownToken(_), Some((name, after)))
                if name.starts_with('%')
                    && !name.contains(['<', '>', ' '])
                    && before.contains("<!DOCTYPE")
                    && after.contains(']') =>
            {
                format!("{name};")
            }
            _ => break,
        };
        is_partly_read = true;
        // Blanks of the same length keep the offsets.
        text = text.replace(&reference, &" ".repeat(reference.len())).into();
        found = parse(&text)?;
    }
    Some(found)
}

fn parse(text: &str) -> Option<(Error, usize)> {
    let options = ParsingOptions {
        allow_dtd: true,
        nodes_limit: NODES_MAX,
        // The program that reads the document resolves them; here they are empty.
        entity_resolver: Some(&|_, _| Ok(Some(""))),
    };
    let error = Document::parse_with_options(text, options).err()?;
    let place = error.pos();
    let lines = text.split_inclusive('\n').take(place.row as usize - 1);
    let start: usize = lines.map(str::len).sum();
    let before = text[start..].chars().take(place.col as usize - 1);
    Some((error, start + before.map(char::len_utf8).sum::<usize>()))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_external_dtd_may_declare_entities() {
        for good in [
            r#"<!DOCTYPE c SYSTEM "c.dtd"><c a="&eacute;">&nbsp;&copy;</c>"#,
            r#"<!DOCTYPE c [<!ENTITY % p SYSTEM "p.ent">%p;]><c>&q;</c>"#,
        ] {
            assert!(check(good).is_ok(), "{good}");
        }
        for bad in [
            "<c>&nbsp;</c>",
            r#"<!DOCTYPE c [<!ENTITY p "1">]><c>&q;</c>"#,
            r#"<!DOCTYPE c SYSTEM "c.dtd"><c>&nbsp;</d>"#,
            r#"<!DOCTYPE c SYSTEM "c.dtd"><c/>%p;"#,
        ] {
            assert!(check(bad).is_err(), "{bad}");
        }
    }
}
