//! The lines of word lists for which Lucene refuses the whole list.

use std::collections::BTreeSet;

use super::fault_at_line;
use crate::schema::analyzer::component_name;
use crate::schema::finding::SchemaChange;
use crate::xml::Element;

/// Returns why a line cannot be parsed. The set has the keys of the earlier lines.
type Parser = fn(&str, &mut BTreeSet<String>) -> Option<&'static str>;

/// The components whose lists have a syntax, each with the attribute that names the files.
const SYNTAXES: [(&str, &str, Parser); 4] = [
    ("synonym", "synonyms", synonym),
    ("synonymgraph", "synonyms", synonym),
    ("mapping", "mapping", mapping),
    ("stemmeroverride", "dictionary", stem),
];

/// Returns the fault of the first line that a component cannot parse in one of the `files` of an attribute.
pub(super) fn fault(component: &Element, files: &str, file: &str, data: &[u8]) -> Option<SchemaChange> {
    let name = component_name(component);
    let (.., parser) = SYNTAXES
        .iter()
        .find(|(own, attribute, _)| *own == name && component.attribute(attribute) == Some(files))?;
    if component
        .attribute("format")
        .is_some_and(|format| format != "solr")
    {
        return None;
    }

    let text = str::from_utf8(data)
        .ok()?
        .trim_start_matches('\u{feff}')
        .replace("\r\n", "\n");
    let mut keys = BTreeSet::new();
    let lines = (1..).zip(text.split(['\n', '\r']));
    let mut rules = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let (number, cause) = rules.find_map(|(number, line)| Some((number, parser(line, &mut keys)?)))?;
    Some(fault_at_line(file, cause, number))
}

fn synonym(line: &str, _: &mut BTreeSet<String>) -> Option<&'static str> {
    let sides = match split(line, "=>") {
        sides if sides.len() > 2 => return Some("a rule with more than one =>"),
        sides if sides.len() == 2 => sides,
        _ => vec![line],
    };
    let mut terms = sides.into_iter().flat_map(|side| split(side, ","));
    terms
        .any(|term| trimmed(term).is_empty())
        .then_some("a synonym that is only white space")
}

fn mapping(line: &str, keys: &mut BTreeSet<String>) -> Option<&'static str> {
    let line = Some(trimmed(line)).filter(|line| !line.is_empty())?;
    let inner = line.strip_suffix('"').and_then(|line| line.split_once('"'));
    let key = inner.and_then(|(_, inner)| {
        inner.rmatch_indices("=>").find_map(|(at, arrow)| {
            inner[at + arrow.len()..].trim_ascii_start().strip_prefix('"')?;
            inner[..at].trim_ascii_end().strip_suffix('"')
        })
    });
    match key {
        None => Some("a mapping that is not written as \"a\" => \"b\""),
        Some("") => Some("a mapping of the empty string"),
        Some(key) => (!keys.insert(key.to_owned())).then_some("a second mapping of one string"),
    }
}

fn stem(line: &str, _: &mut BTreeSet<String>) -> Option<&'static str> {
    let line = trimmed(line);
    (!line.is_empty() && !line.contains('\t')).then_some("a word without a tab and a stem")
}

/// Trims a text as Java does.
fn trimmed(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
}

/// Splits a rule at each separator that no backslash escapes. Lucene drops the empty parts.
fn split<'a>(rule: &'a str, separator: &str) -> Vec<&'a str> {
    let mut parts = Vec::new();
    let mut start = 0;
    for (at, _) in rule.match_indices(separator) {
        let backslashes = rule[start..at].chars().rev().take_while(|it| *it == '\\').count();
        if backslashes % 2 == 0 {
            parts.push(&rule[start..at]);
            start = at + separator.len();
        }
    }
    parts.push(&rule[start..]);
    parts.retain(|part| !part.is_empty());
    parts
}
