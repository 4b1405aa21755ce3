//! The files that an XML document declares as entities, and its references to entities.

use std::collections::BTreeMap;
use std::ops::Range;

use percent_encoding::percent_decode_str;

/// How deeply the parser follows entities that refer to others.
pub(super) const DEPTH_MAX: usize = 10;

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

/// Returns the offset and the value of each internal entity that refers to one of the `external` ones, directly or not.
pub fn wrappers<'a>(text: &'a str, external: &BTreeMap<&str, &str>) -> BTreeMap<&'a str, (usize, &'a str)> {
    let mut wrappers = BTreeMap::new();
    if external.is_empty() {
        return wrappers;
    }
    let mut internal = BTreeMap::new();
    for (at, markup) in markup(text) {
        if let Some((name, value)) =
            internal_declaration(markup).filter(|(name, _)| !external.contains_key(name))
        {
            // The declaration ends with the value and its closing quote.
            internal
                .entry(name)
                .or_insert((at + markup.len() - 1 - value.len(), value));
        }
    }

    // Each round accounts for one more level of entities within entities.
    for _ in 0..DEPTH_MAX {
        let wraps = |value: &str| {
            references(value).any(|(_, name)| external.contains_key(name) || wrappers.contains_key(name))
        };
        wrappers = internal
            .iter()
            .filter(|(_, (_, value))| wraps(value))
            .map(|(name, entity)| (*name, *entity))
            .collect();
    }
    wrappers
}

/// Returns the position and the name of each entity reference, except those in declarations.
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

/// Splits a text before each `<` and `&` that is not in a comment, a CDATA section or the value of an entity.
fn markup(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end + text[end..].find(['<', '&'])?;
        let rest = &text[start + 1..];
        let length = if rest.starts_with("!--") {
            rest.find("-->")
        } else if rest.starts_with("![CDATA[") {
            rest.find("]]>")
        } else if let Some((_, value)) = internal_declaration(&text[start..]) {
            rest.find(['"', '\'']).map(|quote| quote + value.len() + 2)
        } else {
            rest.find(['<', '&'])
        };
        end = start + 1 + length.unwrap_or(rest.len());
        Some((start, &text[start..end]))
    })
}

/// Returns the name and the value of `<!ENTITY name "value">`.
fn internal_declaration(markup: &str) -> Option<(&str, &str)> {
    let rest = markup.strip_prefix("<!ENTITY")?.trim_start();
    let (name, rest) = rest.split_at(rest.find(|it: char| it.is_whitespace() || "<\"'".contains(it))?);
    Some((name, quoted(rest)?.0))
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
