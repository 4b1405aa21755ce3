//! Leaves of properties files: the syntax of `java.util.Properties`, with Spring Boot's documents and `name[]` lists.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;

use super::profiles::activation;
use super::{Fault, Leaf, Reading, has_slash_in_brackets, slash_in_key};
use crate::code::Code;
use crate::document::latin1;
use crate::document::properties::BLANKS;
use crate::model::Separator;
use crate::model::text_file::text_start;
use crate::treefile::is_conflict_marker;

/// A line of the file without its end.
struct Line<'a> {
    text: Cow<'a, str>,
    /// Its bytes without the white space around them.
    at: Range<usize>,
}

/// The entries of one document.
#[derive(Default)]
struct Document {
    /// Each with its continuation lines joined, and the place of its first line.
    entries: Vec<(Range<usize>, String)>,
    /// The first line after an entry that looks like a separator, but is a comment to Spring.
    doubtful: Option<Range<usize>>,
}

/// Returns the documents of a file; dots in keys separate their parts.
pub(super) fn read(bytes: &[u8], separator: Separator) -> Result<Reading, Fault> {
    let documents = documents(&lines(bytes));
    check_format(bytes, &documents)?;
    let mut reading = Reading::default();
    for document in documents {
        let leaves = leaves(&document, separator, &mut reading.faults);
        let is_conditional = leaves.iter().any(|it| activation(&it.path, &it.text).is_some());
        let is_inside = |at: &Range<usize>| leaves.iter().any(|leaf| leaf.at.start > at.start);
        if let Some(at) = document.doubtful.filter(|at| is_conditional && is_inside(at)) {
            let message = "Spring treats this line as a comment, so the profile would apply to both sides \
                 of it";
            let help = "start the separator in the first column, with no comment directly above or below it";
            reading.faults.push(Fault::ambiguous(message, at).with_help(help));
        }
        reading.documents.push(leaves);
    }
    Ok(reading)
}

/// Refuses files of other formats, and unresolved merges: Java would take any line for a key.
fn check_format(bytes: &[u8], documents: &[Document]) -> Result<(), Fault> {
    let mut entries = documents.iter().flat_map(|document| &document.entries);
    if let Some((at, first)) = entries.clone().next() {
        let json = || serde_json::from_slice::<serde::de::IgnoredAny>(&bytes[at.start..]);
        let is_json = first.starts_with('{') && json().is_ok();
        let is_markup =
            ["<?xml", "<!DOCTYPE", "<!doctype", "<html", "<properties>"].map(|it| first.starts_with(it));
        if is_json || is_markup.contains(&true) {
            let format = if is_json { "JSON" } else { "XML or HTML" };
            let fault = Fault::syntax(format!("the file is {format}, not properties"), at.clone());
            return Err(
                fault.with_help("write key=value lines, or give the file the extension of its format")
            );
        }
    }
    match entries.find(|(_, text)| is_conflict_marker(text)) {
        None => Ok(()),
        Some((at, _)) => Err(Fault {
            code: Code::CONFLICT_MARKER,
            message: "the file contains an unresolved merge conflict".to_owned(),
            at: at.clone(),
            help: "resolve the conflict, and remove the <<<<<<<, ======= and >>>>>>> lines",
        }),
    }
}

/// Returns the lines as UTF-8 if the whole file is, and otherwise as Latin-1.
fn lines(bytes: &[u8]) -> Vec<Line<'_>> {
    let is_utf8 = std::str::from_utf8(bytes).is_ok();
    let mut start = text_start(bytes);
    let line = |line: &'_ [u8]| {
        let indent = line.len() - line.trim_ascii_start().len();
        let at = start + indent..start + indent + line.trim_ascii().len();
        let body = start..start + line.strip_suffix(b"\r").unwrap_or(line).len();
        start += line.len() + 1;
        let text = match is_utf8 {
            true => String::from_utf8_lossy(&bytes[body]),
            false => latin1(&bytes[body]).into(),
        };
        Line { text, at }
    };
    let text = &bytes[text_start(bytes)..];
    text.split(|byte| *byte == b'\n').map(line).collect()
}

/// Joins continued lines, drops comments, and starts a document at each separator.
fn documents(lines: &[Line<'_>]) -> Vec<Document> {
    let (mut all, mut document) = (Vec::new(), Document::default());
    let (mut entry, mut place) = (String::new(), 0..0);
    let mut comment_above = None;
    for (number, line) in lines.iter().enumerate() {
        let text = line.text.trim_start_matches(BLANKS);
        let sign = text.chars().next();
        if entry.is_empty() && matches!(sign, Some('#' | '!')) {
            if text[1..].trim_end_matches(BLANKS) == "---" {
                let below = lines.get(number + 1);
                let below = below.and_then(|line| line.text.trim_start_matches(BLANKS).chars().next());
                if text.len() == line.text.len() && comment_above != sign && below != sign {
                    all.push(std::mem::take(&mut document));
                } else if !document.entries.is_empty() {
                    document.doubtful.get_or_insert(line.at.clone());
                }
            }
            comment_above = sign;
            continue;
        }
        comment_above = None;
        if entry.is_empty() {
            place = line.at.clone();
        }
        let is_continued = (text.len() - text.trim_end_matches('\\').len()) % 2 == 1;
        entry.push_str(&text[..text.len() - usize::from(is_continued)]);
        if !entry.is_empty() && (!is_continued || number + 1 == lines.len()) {
            document.entries.push((place.clone(), std::mem::take(&mut entry)));
        }
    }
    all.push(document);
    all
}

/// Returns the leaves of a document; of a repeated key only the last entry counts.
fn leaves(document: &Document, separator: Separator, faults: &mut Vec<Fault>) -> Vec<Leaf> {
    let mut entries: Vec<Vec<Leaf>> = Vec::new();
    let mut known: HashMap<String, usize> = HashMap::new();
    for (at, text) in &document.entries {
        match entry(text, at, separator) {
            Err(fault) => faults.push(fault),
            Ok((key, leaves)) => {
                if let Some(earlier) = known.insert(key.clone(), entries.len()) {
                    entries[earlier].clear();
                    faults.push(Fault {
                        code: Code::REPEATED_KEY,
                        message: format!("the key {key} is repeated, and its last value is used"),
                        at: at.clone(),
                        help: "remove the earlier line",
                    });
                }
                entries.push(leaves);
            }
        }
    }
    entries.into_iter().flatten().collect()
}

/// Returns the key of an entry and its leaves: one, or the items of `name[]=a,b`.
fn entry(text: &str, at: &Range<usize>, separator: Separator) -> Result<(String, Vec<Leaf>), Fault> {
    let (key, rest) = text.split_at(find_unescaped(text, &['=', ':', ' ', '\t', '\u{c}']));
    let rest = rest.trim_start_matches(BLANKS);
    let mut value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    let key = unescaped(key, at)?;
    if key.is_empty() {
        return Err(Fault::syntax("the line has no key", at.clone()));
    }
    if has_slash_in_brackets(&key) {
        return Err(slash_in_key(&key, at.clone()));
    }
    let leaf = |key: &str, value: &str| {
        Ok(Leaf {
            path: match separator {
                Separator::Slash => key.replace('.', "/"),
                Separator::Dot => key.to_owned(),
            },
            text: unescaped(value.trim_start_matches(BLANKS), at)?,
            at: at.clone(),
        })
    };
    let mut leaves = Vec::new();
    match key.strip_suffix("[]") {
        None => leaves.push(leaf(&key, value)?),
        Some(list) => {
            while leaves.is_empty() || !value.is_empty() {
                let (item, rest) = value.split_at(find_unescaped(value, &[',']));
                leaves.push(leaf(&format!("{list}[{}]", leaves.len()), item)?);
                value = rest.strip_prefix(',').unwrap_or(rest);
            }
        }
    }
    Ok((key, leaves))
}

/// Returns the offset of the first of `signs` that no backslash escapes, or the length of the text.
fn find_unescaped(text: &str, signs: &[char]) -> usize {
    let mut is_escaped = false;
    let found = text.find(|sign: char| {
        let is_found = !is_escaped && signs.contains(&sign);
        is_escaped = sign == '\\' && !is_escaped;
        is_found
    });
    found.unwrap_or(text.len())
}

/// Returns a text without its escapes.
fn unescaped(text: &str, at: &Range<usize>) -> Result<String, Fault> {
    let fault = |message: &str| Fault::syntax(message, at.clone()).with_help("write a backslash as \\\\");
    // As in Java, two `\u` escapes may be the halves of one character.
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut signs = text.chars();
    while let Some(sign) = signs.next() {
        let sign = match sign {
            '\\' => match signs.next() {
                Some('u') => {
                    let unit = (0..4).try_fold(0, |unit, _| Some(unit * 16 + signs.next()?.to_digit(16)?));
                    let unit = unit.ok_or_else(|| fault("\\u is not followed by four hexadecimal digits"))?;
                    units.push(unit as u16);
                    continue;
                }
                Some('n') => '\n',
                Some('t') => '\t',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some(other) => other,
                None => break,
            },
            sign => sign,
        };
        units.extend_from_slice(sign.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16(&units).map_err(|_| fault("a \\u escape is half of a surrogate pair"))
}
