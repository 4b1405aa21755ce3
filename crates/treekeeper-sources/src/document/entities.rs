//! The files that an XML document declares as entities, and its references to entities.

use std::collections::BTreeMap;
use std::ops::Range;

use percent_encoding::percent_decode_str;

/// Returns the URI of each external entity, by its name.
pub fn declared(text: &str) -> BTreeMap<&str, &str> {
    let mut all = BTreeMap::new();
    if !text.contains("<!ENTITY") {
        return all;
    }
    for (name, uri) in markup(text).filter_map(|(_, markup)| external(markup)) {
        // The first declaration of a name is binding.
        all.entry(name).or_insert(uri);
    }
    all
}

/// Returns the position and the name of each entity reference.
pub fn references(text: &str) -> impl Iterator<Item = (Range<usize>, &str)> {
    markup(text).filter_map(|(at, markup)| {
        let (name, _) = markup.strip_prefix('&')?.split_once(';')?;
        Some((at..at + name.len() + 2, name))
    })
}

/// Returns the offset after the XML declaration with which a text may begin.
pub fn content_start(text: &str) -> usize {
    if !text.starts_with("<?xml") {
        return 0;
    }
    text.find("?>").map_or(0, |at| at + 2)
}

/// Resolves a URI reference in a file; `None` if it leaves the directory to which `file` is relative.
pub fn resolve(file: &str, reference: &str) -> Option<String> {
    let reference = percent_decode_str(reference.trim().trim_start_matches("solrres:")).decode_utf8_lossy();
    if reference.split('/').next()?.contains(':') {
        return None;
    }

    let mut names: Vec<&str> = file.split('/').collect();
    names.pop();
    if reference.starts_with('/') {
        names.clear();
    }
    for name in reference.split('/') {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()?),
            name => names.push(name),
        }
    }
    Some(names.join("/"))
}

/// Splits a text before each `<` and `&` that is not in a comment or a CDATA section.
fn markup(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end + text[end..].find(['<', '&'])?;
        let rest = &text[start + 1..];
        let length = if rest.starts_with("!--") {
            rest.find("-->")
        } else if rest.starts_with("![CDATA[") {
            rest.find("]]>")
        } else {
            rest.find(['<', '&'])
        };
        end = start + 1 + length.unwrap_or(rest.len());
        Some((start, &text[start..end]))
    })
}

/// Parses `<!ENTITY name SYSTEM "uri">` or `<!ENTITY name PUBLIC "id" "uri">`.
fn external(markup: &str) -> Option<(&str, &str)> {
    let (name, rest) = markup
        .strip_prefix("<!ENTITY")?
        .trim_start()
        .split_once(char::is_whitespace)?;
    let rest = match rest.trim_start().split_once(char::is_whitespace)? {
        ("SYSTEM", rest) => rest,
        ("PUBLIC", rest) => quoted(rest)?.1,
        _ => return None,
    };
    Some((name, quoted(rest)?.0))
}

/// Returns the quoted literal at the start of a text, and the rest.
pub(super) fn quoted(text: &str) -> Option<(&str, &str)> {
    let text = text.trim_start();
    let quote = text.chars().next().filter(|it| matches!(it, '"' | '\''))?;
    text[1..].split_once(quote)
}
