//! Checks whether XML is well-formed, and lists its elements. No external entity is ever read.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use roxmltree::{Document, Error, Node, ParsingOptions};

use super::SyntaxError;
use super::entities::{content_start, quoted};

/// Nodes of a document after its entities are expanded: a znode has room for far fewer.
const NODES_MAX: u32 = 2_000_000;
/// Different entities that a document may leave to an external DTD; XHTML has 253.
const UNDECLARED_MAX: usize = 256;
/// Bytes that the entity references of a document may expand to: at most, and for each byte of the document.
const EXPANDED_BYTES_MAX: usize = 16 << 20;
const EXPANSION_MAX: usize = 100;
/// Entities that a document may declare; MathML has about 2,200.
const ENTITIES_MAX: usize = 5_000;
/// Different prefixes that a document may declare: the parser copies those in scope for each element that declares one.
const PREFIXES_MAX: usize = 256;
/// The element that a fragment is put into, as ClickHouse does for `from_zk`.
const WRAPPER: &str = "treekeeper-fragment";

/// An element without its children. All names are local names.
#[derive(Debug)]
pub struct XmlElement {
    pub namespace: Option<String>,
    pub name: String,
    pub attributes: BTreeMap<String, String>,
    pub text: String,
    /// The offset of the start tag.
    pub at: usize,
    /// The number of its child elements, each of which follows with its descendants.
    pub children: usize,
}

/// Returns the elements of a document or a fragment in document order; `None` if it is neither.
///
/// External entities count as empty. Only the first `count_max` elements are returned.
pub fn xml_elements(text: &str, count_max: usize) -> Option<Vec<XmlElement>> {
    check_entities(text).and_then(|()| check_prefixes(text)).ok()?;
    elements(text, 0, count_max).or_else(|| {
        let wrapped = format!("<{WRAPPER}>{text}</{WRAPPER}>");
        let mut all = elements(&wrapped, WRAPPER.len() + 2, count_max.saturating_add(1))?;
        all.remove(0);
        Some(all)
    })
}

/// Returns the elements of a well-formed document, with offsets that count from `origin`.
fn elements(text: &str, origin: usize, count_max: usize) -> Option<Vec<XmlElement>> {
    let document = document(text).ok()?;

    let elements = document
        .descendants()
        .filter(|node| node.is_element())
        .map(|node| XmlElement {
            namespace: node.tag_name().namespace().map(str::to_owned),
            name: node.tag_name().name().to_owned(),
            at: node.range().start.saturating_sub(origin),
            children: node.children().filter(|child| child.is_element()).count(),
            attributes: node
                .attributes()
                .map(|it| (it.name().to_owned(), it.value().to_owned()))
                .collect(),
            text: own_text(node),
        });
    Some(elements.take(count_max).collect())
}

/// Returns the text of an element, which comments can divide into several nodes.
fn own_text(element: Node<'_, '_>) -> String {
    let parts = element
        .children()
        .filter(Node::is_text)
        .filter_map(|part| part.text());
    parts.collect()
}

/// Checks a document with one root element.
pub(super) fn check(text: &str) -> Result<(), SyntaxError> {
    check_entities(text)?;
    check_prefixes(text)?;
    let Some((error, at)) = first_error(text) else {
        return Ok(());
    };
    let message = error.to_string().replace(&format!(" at {}", error.pos()), "");
    Err(match error {
        Error::UnclosedRootNode | Error::UnexpectedEndOfStream => {
            SyntaxError::new(text.trim_end().len(), "unexpected end of input inside an element")
        }
        Error::NoRootNode => {
            SyntaxError::new(text.trim_end().len(), "the root element is missing or incomplete")
        }
        Error::UnexpectedCloseTag(open, closed, _) if closed == WRAPPER => {
            SyntaxError::new(at, format!("the element '{open}' is not closed"))
        }
        Error::UnexpectedCloseTag(open, closed, _) if open == WRAPPER => {
            SyntaxError::new(at, format!("the closing tag '{closed}' has no opening tag"))
        }
        Error::UnknownToken(_) => SyntaxError::new(
            at,
            "unexpected text or markup; a document must have exactly one root element",
        ),
        _ => SyntaxError::new(at, message),
    })
}

/// Refuses a document whose entities would expand beyond the limits, before the parser expands them.
fn check_entities(text: &str) -> Result<(), SyntaxError> {
    let Some(at) = text.find("<!DOCTYPE") else {
        return Ok(());
    };

    let declared = text.match_indices("<!ENTITY");
    let declared = declared.filter_map(|(at, keyword)| declaration(&text[at + keyword.len()..]));
    let declared: Vec<(&str, &str)> = declared.take(ENTITIES_MAX + 1).collect();
    if declared.len() > ENTITIES_MAX {
        return Err(SyntaxError::of_limits(
            at,
            format!("the document declares more than {ENTITIES_MAX} entities"),
        ));
    }

    // Each round accounts for one more level of entities within entities.
    let mut sizes = BTreeMap::new();
    for _ in 0..=super::entities::DEPTH_MAX {
        let mut deeper = BTreeMap::new();
        for (name, value) in &declared {
            let size: &mut usize = deeper.entry(*name).or_default();
            *size = expansion(value, &sizes).saturating_add(value.len()).max(*size);
        }
        sizes = deeper;
    }

    if expansion(text, &sizes) > EXPANDED_BYTES_MAX.min(EXPANSION_MAX * text.len()) {
        let limits = format!(
            "{EXPANSION_MAX} times its size or {} MiB",
            EXPANDED_BYTES_MAX >> 20
        );
        return Err(SyntaxError::of_limits(
            at,
            format!("its entities expand to more than {limits}"),
        ));
    }
    Ok(())
}

/// Refuses a document that declares too many namespace prefixes, before the parser reads them.
fn check_prefixes(text: &str) -> Result<(), SyntaxError> {
    const DECLARATION: &str = "xmlns:";

    let mut prefixes = BTreeSet::new();
    for at in memchr::memmem::find_iter(text.as_bytes(), DECLARATION) {
        let rest = &text[at + DECLARATION.len()..];
        prefixes.extend(rest.split(['=', ':']).next().map(str::trim_end));
        if prefixes.len() > PREFIXES_MAX {
            let message =
                format!("the document declares more than the limit of {PREFIXES_MAX} namespace prefixes");
            return Err(SyntaxError::of_limits(at, message));
        }
    }
    Ok(())
}

/// Returns the name and the value of an internal entity, given the text after `<!ENTITY`.
fn declaration(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_prefix(char::is_whitespace)?.trim_start();
    let text = text.strip_prefix('%').unwrap_or(text).trim_start();
    let (name, rest) = text.split_once(char::is_whitespace)?;
    Some((name, quoted(rest)?.0))
}

/// Returns the bytes that the references in a text expand to.
fn expansion(text: &str, sizes: &BTreeMap<&str, usize>) -> usize {
    let names = text
        .split('&')
        .skip(1)
        .filter_map(|it| Some(it.split_once(';')?.0));
    names
        .filter_map(|name| sizes.get(name).copied())
        .fold(0, usize::saturating_add)
}

/// Returns the first error and its offset. References to entities that an unread DTD may declare are not errors.
fn first_error(text: &str) -> Option<(Error, usize)> {
    let mut text = Cow::Borrowed(text);
    // A quote in the head of the DOCTYPE names an external DTD, which is never read.
    let doctype = text.split_once("<!DOCTYPE").map_or("", |(_, rest)| rest);
    let mut is_partly_read = doctype
        .split(['[', '>'])
        .next()
        .is_some_and(|head| head.contains(['"', '\'']));

    // `parse` returns only the first error. While that is a tolerated reference, blank it and parse again.
    let mut found = parse(&text)?;
    for _ in 0..UNDECLARED_MAX {
        let (before, rest) = text.split_at(found.1);
        let reference = match (&found.0, rest.split_once(';')) {
            (Error::UnknownEntityReference(name, _), _) if is_partly_read => format!("&{name};"),
            // The parser rejects a parameter entity (`%name;`) in the DOCTYPE, which may declare more
            // entities.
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
    let error = document(text).err()?;
    let place = error.pos();
    let lines = text.split_inclusive('\n').take(place.row as usize - 1);
    let start: usize = lines.map(str::len).sum();
    let before = text[start..].chars().take(place.col as usize - 1);
    Some((error, start + before.map(char::len_utf8).sum::<usize>()))
}

/// Parses a document. The program that reads it resolves external entities; here they are empty.
fn document(text: &str) -> Result<Document<'_>, Error> {
    let options = ParsingOptions {
        allow_dtd: true,
        nodes_limit: NODES_MAX,
        entity_resolver: Some(&|_, _| Ok(Some(""))),
    };
    Document::parse_with_options(text, options)
}

/// Checks the content of an element.
pub(super) fn check_fragment(text: &str) -> Result<(), SyntaxError> {
    check(&format!("<{WRAPPER}>{text}</{WRAPPER}>")).map_err(|error| SyntaxError {
        at: (error.at.saturating_sub(WRAPPER.len() + 2)).min(text.trim_end().len()),
        ..error
    })
}

/// Checks a file that another document reads as an entity, and that can use the entities of that document.
pub(super) fn check_entity(text: &str) -> Result<(), SyntaxError> {
    let start = content_start(text);
    let head = format!("<!DOCTYPE {WRAPPER} SYSTEM 'unread'><{WRAPPER} xmlns:xi='inherited'>");
    check(&format!("{head}{}</{WRAPPER}>", &text[start..])).map_err(|error| SyntaxError {
        at: (start + error.at.saturating_sub(head.len())).min(text.trim_end().len()),
        ..error
    })
}

/// Returns the encoding that the XML declaration names. A file with a byte order mark has none that counts.
///
/// # Errors
/// The encoding is unknown, or cannot be that of the declaration's own bytes.
pub(super) fn declared_encoding(bytes: &[u8]) -> Result<Option<&'static Encoding>, SyntaxError> {
    let Some(label) = encoding_label(bytes) else {
        return Ok(None);
    };
    match Encoding::for_label_no_replacement(label.as_bytes()) {
        None => {
            let message = format!("the document declares the unknown encoding '{label}'");
            Err(SyntaxError::of_limits(0, message))
        }
        Some(encoding) if [UTF_16LE, UTF_16BE].contains(&encoding) => {
            let message = format!("the declaration names '{label}', but the bytes are not UTF-16");
            Err(SyntaxError::new(0, message))
        }
        encoding => Ok(encoding),
    }
}

/// Returns the value of `encoding` in the XML declaration, in lower case.
pub(super) fn encoding_label(bytes: &[u8]) -> Option<String> {
    let declaration = bytes.strip_prefix(b"<?xml")?.split(|byte| *byte == b'>').next()?;
    // `<?xml-stylesheet` is no declaration.
    if !declaration.first()?.is_ascii_whitespace() {
        return None;
    }
    let declaration = String::from_utf8_lossy(declaration).to_ascii_lowercase();
    let (_, value) = declaration.split_once("encoding")?.1.split_once('=')?;
    let (label, _) = quoted(value)?;
    Some(label.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entity_expansion_is_limited() {
        let document = |uses: usize| {
            let value = "x".repeat(50_000);
            let uses = "&outer;".repeat(uses);
            format!("<!DOCTYPE a [<!ENTITY outer '&e;&e;'><!ENTITY e \"{value}\">]><a b='&e;'>{uses}</a>")
        };
        assert_eq!(check(&document(40)), Ok(()));
        assert!(check(&document(60)).is_err());
        let refused = check(&document(30_000)).unwrap_err();
        assert_eq!(
            refused.message,
            "its entities expand to more than 100 times its size or 16 MiB"
        );
        let many = format!("<!DOCTYPE a [{}]><a/>", "<!ENTITY e 'x'>".repeat(5_001));
        assert_eq!(
            check(&many).unwrap_err().message,
            "the document declares more than 5000 entities"
        );
    }

    #[test]
    fn namespace_prefixes_are_limited() {
        let document = |prefixes: usize| {
            let declarations = String::from_iter((0..prefixes).map(|it| format!(" xmlns:n{it}='u'")));
            format!("<a{declarations}>{}</a>", "<b xmlns:n0='v'/>".repeat(1_000))
        };
        assert_eq!(check(&document(256)), Ok(()));
        let refused = check(&document(20_000)).unwrap_err();
        assert_eq!(
            refused.message,
            "the document declares more than the limit of 256 namespace prefixes"
        );
        assert!(refused.is_of_limits && xml_elements(&document(20_000), 10).is_none());
    }

    #[test]
    fn undeclared_entities_are_allowed_only_with_an_external_dtd() {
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
