//! Candidate edits of YAML and JSON files; `leaves` chooses among them.
//!
//! Each edit replaces one part of the text, so comments, order and quoting elsewhere stay as they are.

use std::sync::Arc;

use serde_json::Value;
use treekeeper_formats::outline::{self, Collection, Entry, Kind, OutlineNode, ScalarStyle};
use treekeeper_model::{Mount, SourceFile, unprintable};
use treekeeper_sources::{LayerLimits, leaves};

use super::text::{line_start, next_line, spliced};

/// The indentation of a level in a file that has none yet.
const INDENT: usize = 2;

/// A YAML or JSON file with its outline.
pub(super) struct Keys<'a> {
    text: &'a str,
    documents: Vec<OutlineNode>,
    is_json: bool,
    separator: char,
    mount: &'a Mount,
}

/// One level of a key's path; `None` is an item of a list.
type PathSegment<'a> = Option<&'a str>;

/// A node on the way to a key.
struct Place<'a, 'k> {
    /// The collections that lead to the node, each with the index of the entry.
    chain: Vec<(&'a OutlineNode, usize)>,
    node: &'a OutlineNode,
    /// The remainder of the key's path.
    rest: &'k str,
}

/// Splits a path into keys and items of lists.
pub(super) fn steps(path: &str, separator: char) -> Vec<PathSegment<'_>> {
    let of_name = |mut name| {
        let mut items = 0;
        while let Some((list, _)) = str::strip_suffix(name, ']')
            .and_then(|it| it.rsplit_once('['))
            .filter(|(_, it)| it.parse::<usize>().is_ok())
        {
            name = list;
            items += 1;
        }
        let key = (!name.is_empty()).then_some(Some(name));
        key.into_iter().chain(std::iter::repeat_n(None, items))
    };
    path.split(separator).flat_map(of_name).collect()
}

/// Splits a path into keys only.
pub(super) fn literal_steps(path: &str, separator: char) -> Vec<PathSegment<'_>> {
    path.split(separator).map(Some).collect()
}

impl<'a> Keys<'a> {
    /// Reads the outline of the file of a mount; it is empty if that does not parse.
    pub fn new(text: &'a str, mount: &'a Mount) -> Keys<'a> {
        let is_json = mount.from.ends_with(".json");
        Keys {
            text,
            documents: if is_json {
                outline::of_json(text).into_iter().collect()
            } else {
                outline::of_yaml(text).unwrap_or_default()
            },
            is_json,
            separator: mount.separator.sign(),
            mount,
        }
    }

    /// Returns the candidate texts that change the value of a key, in its old style if that can hold the value.
    pub fn replace(&self, key: &str, value: &str) -> Vec<String> {
        let mut texts = Vec::new();
        for place in self
            .places(key)
            .iter()
            .filter(|it| it.rest.is_empty() && !has_entries(it.node))
        {
            let span = &place.node.span;
            let gap = if span.is_empty() { " " } else { "" };
            let comment = self.header_comment(place.node);
            let lines = self.block_scalar(place, value, comment);
            let scalars = self
                .scalars(value, Some(place.node))
                .into_iter()
                .map(|it| it + comment);
            for scalar in lines.into_iter().chain(scalars) {
                texts.push(spliced(self.text, span.clone(), &format!("{gap}{scalar}")));
            }
        }
        texts
    }

    /// Returns the candidate texts that add a key at the end of the nearest map or list.
    pub fn insert(
        &self,
        key: &str,
        value: &str,
        steps: fn(&str, char) -> Vec<PathSegment<'_>>,
    ) -> Vec<String> {
        let mut places = self.places(key);
        places.sort_by_key(|place| place.rest.len());
        let scalars = self.scalars(value, None);
        let with = |place: &Place<'_, '_>, scalar: &str| {
            // The value of a key that has children is that of the empty key below it.
            let steps = steps(place.rest, self.separator);
            let steps = if steps.is_empty() { vec![Some("")] } else { steps };
            match place.node.collection().filter(|it| !it.entries.is_empty()) {
                Some(_) if matches!(place.node.kind, Kind::Map(_)) != steps[0].is_some() => None,
                Some(collection) => self.append(place.node, collection, &steps, scalar),
                None => self.nest(place, &steps, scalar),
            }
        };
        let texts = places
            .iter()
            .flat_map(|place| scalars.iter().filter_map(move |it| with(place, it)));
        texts.collect()
    }

    /// Returns the candidate texts that remove a key, alone or with the ancestors that have no other descendants.
    pub fn remove(&self, key: &str) -> Vec<String> {
        let mut texts = Vec::new();
        for place in self.places(key).iter().filter(|it| it.rest.is_empty()) {
            for (node, index) in place.chain.iter().rev() {
                let entries = entries(node);
                // The next key moves up to the dash before the removed key.
                let entry = &entries[*index];
                let next = entries.get(index + 1);
                let is_after_dash = self.text[..entry.start].ends_with("- ");
                let span = next.map(|next| entry.start..next.start);
                let span = span.filter(|it| is_after_dash && !self.text[it.clone()].contains('#'));
                texts.extend(span.map(|span| spliced(self.text, span, "")));
                texts.push(if node.collection().is_some_and(|it| it.is_flow) {
                    self.without_flow_entry(node, *index)
                } else {
                    self.without_lines(entry, place.node)
                });
                if entries.len() > 1 {
                    break;
                }
            }
        }
        texts
    }

    /// Returns every node whose path is a prefix of a key, the last document's nodes first.
    fn places<'k>(&self, key: &'k str) -> Vec<Place<'_, 'k>> {
        let top = |node| Place {
            chain: Vec::new(),
            node,
            rest: key,
        };

        let mut waiting: Vec<_> = self.documents.iter().map(top).collect();
        let mut found: Vec<_> = Vec::new();
        while let Some(place) = waiting.pop() {
            for (index, entry) in entries(place.node).iter().enumerate() {
                // Rule out most keys without allocating; a dot in a key may stand for the separator.
                let is_other = |name: &str| {
                    let differs = |(ours, wanted): (u8, u8)| ours != wanted && ours != b'.';
                    name.bytes().zip(place.rest.bytes()).any(differs)
                };
                if entry.key_text().is_some_and(is_other) {
                    continue;
                }

                // A list item has no key, and is addressed as `[index]`.
                let name = entry
                    .key_text()
                    .map_or_else(|| format!("[{index}]"), str::to_owned);
                let dotted = name.replace('.', &self.separator.to_string());
                let rest = place
                    .rest
                    .strip_prefix(&name)
                    .or(place.rest.strip_prefix(&dotted));
                // The name must match a whole segment: `a` is a prefix of `a[0]`, but not of `ab`.
                let rest = rest.and_then(|rest| {
                    if rest.is_empty() || rest.starts_with('[') {
                        Some(rest)
                    } else {
                        rest.strip_prefix(self.separator)
                    }
                });
                if let Some(rest) = rest {
                    waiting.push(Place {
                        chain: [&place.chain[..], &[(place.node, index)]].concat(),
                        node: &entry.value,
                        rest,
                    });
                }
            }
            found.push(place);
        }
        found
    }

    /// Returns the ways to write a value in one line, the most fitting first; not all of them parse back to the value.
    fn scalars(&self, value: &str, old: Option<&OutlineNode>) -> Vec<String> {
        let is_printable = !value.chars().any(|it| it.is_control() || unprintable(it));
        let is_plain = if self.is_json {
            matches!(serde_json::from_str(value), Ok(Value::Number(_) | Value::Bool(_)))
        } else {
            is_printable && (!value.is_empty() || old.is_none()) && self.needs_no_quotes(value)
        };
        let fitting = match old.map(|node| &node.kind) {
            Some(Kind::Scalar(_, ScalarStyle::DoubleQuoted)) => None,
            Some(Kind::Scalar(_, ScalarStyle::SingleQuoted)) => {
                is_printable.then(|| format!("'{}'", value.replace('\'', "''")))
            }
            _ => is_plain.then(|| value.to_owned()),
        };
        fitting.into_iter().chain([quoted(value)]).collect()
    }

    /// Returns whether a value parses back without quotes in a minimal file, which is far cheaper than trying the real
    /// file.
    fn needs_no_quotes(&self, value: &str) -> bool {
        let name = self.mount.from.clone();
        let bytes = format!("k: {value}\n").into_bytes();
        let read = leaves(
            &Arc::new(SourceFile { name, bytes }),
            self.mount,
            &LayerLimits::default(),
        );
        read.is_ok_and(|read| matches!(&read.leaves[..], [only] if only.text == value))
    }

    /// Returns a value of several lines as a literal block.
    fn block_scalar(&self, place: &Place<'_, '_>, value: &str, comment: &str) -> Option<String> {
        let is_printable = value
            .chars()
            .all(|it| it == '\n' || !(it.is_control() || unprintable(it)));
        let entry = place.entry()?;
        if !value.contains('\n') || !is_printable || self.is_flow(place) {
            return None;
        }

        // Keep the indentation of the old value, if it had several lines.
        let old = self.text[place.node.span.clone()]
            .lines()
            .skip(1)
            .find(|it| !it.trim().is_empty());
        let width = old.map_or(self.column(entry.start) + self.indent(), |it| {
            it.len() - it.trim_start().len()
        });

        // In YAML, `|` keeps the final line break and `|-` strips it.
        let header = if value.ends_with('\n') { "|" } else { "|-" };
        let line = |line: &str| {
            format!(
                "\n{:width$}{line}",
                "",
                width = if line.is_empty() { 0 } else { width }
            )
        };
        Some(format!(
            "{header}{comment}{}",
            value.lines().map(line).collect::<String>()
        ))
    }

    /// Returns the comment after the `|` or `>` of a block scalar, with the blanks before it.
    fn header_comment(&self, node: &OutlineNode) -> &str {
        let header = self.text[node.span.clone()].lines().next();
        match header {
            Some(header) if is_block_scalar(node) => header.find(' ').map_or("", |at| &header[at..]),
            _ => "",
        }
    }

    /// Adds an entry after the last entry of a collection, with the same layout.
    fn append(
        &self,
        node: &OutlineNode,
        collection: &Collection,
        steps: &[PathSegment<'_>],
        scalar: &str,
    ) -> Option<String> {
        let (last, end) = collection.entries.last().map(|it| (it, it.value.span.end))?;
        let column = self.column(last.start);

        // A flow collection is written in brackets, as in JSON; a block collection is written by indentation.
        let (at, entry) = if collection.is_flow {
            // If the last entry begins its own line, copy the line break and the indentation before it.
            let start = line_start(self.text, last.start);
            let gap = if start > node.span.start {
                &self.text[start - 1..last.start]
            } else {
                " "
            };
            let gap = if gap.trim().is_empty() { gap } else { " " };
            // A comment after the last entry stays with it.
            let line_end = next_line(self.text, end) - 1;
            let rest = &self.text[end..line_end];
            let has_comment = gap != " " && rest.trim_start().starts_with('#');
            let comment = if has_comment { rest } else { "" };
            (
                end..end + comment.len(),
                format!(",{comment}{gap}{}", self.flow(steps, scalar)),
            )
        } else {
            let at = next_line(self.text, end);
            (
                at..at,
                format!("{:column$}{}\n", "", self.block(steps, scalar, column)),
            )
        };
        Some(spliced(self.text, at, &entry))
    }

    /// Turns a scalar or an empty collection into a collection with an entry; a value stays, under the empty key.
    fn nest(&self, place: &Place<'_, '_>, steps: &[PathSegment<'_>], scalar: &str) -> Option<String> {
        let entry = place.entry()?;
        let span = place.node.span.clone();
        // For example, adding `b: 2` below `a: 1` gives `a: {"": 1, b: 2}`. A null or empty value is dropped.
        let own = match &place.node.kind {
            Kind::Scalar(text, _)
                if !matches!(&self.text[span.clone()], "~" | "null") && !text.is_empty() =>
            {
                Some(format!(
                    "\"\": {}",
                    self.scalars(text, Some(place.node)).swap_remove(0)
                ))
            }
            Kind::Alias => return None,
            _ => None,
        };

        if self.is_flow(place) {
            let entries: Vec<String> = own.into_iter().chain([self.flow(steps, scalar)]).collect();
            let gap = if span.is_empty() { " " } else { "" };
            return Some(spliced(
                self.text,
                span,
                &format!("{gap}{}", bracketed(steps, &entries.join(", "))),
            ));
        }

        let start = self.text[..span.start].trim_end_matches(' ').len();
        let comment = &self.text[span.end..next_line(self.text, span.end) - 1];
        // An entry without a key is a list item, whose content begins two columns further, after the `- `.
        let column = self.column(entry.start) + if entry.key.is_some() { self.indent() } else { 2 };
        let lines = own.into_iter().chain([self.block(steps, scalar, column)]);
        let lines: String = lines.map(|line| format!("\n{:column$}{line}", "")).collect();
        let lines = if entry.key.is_none() && comment.is_empty() {
            format!(" {}", lines.trim_start())
        } else {
            format!("{}{comment}{lines}", self.header_comment(place.node))
        };
        Some(spliced(self.text, start..span.end + comment.len(), &lines))
    }

    /// Returns an entry in block style that begins at this column.
    fn block(&self, steps: &[PathSegment<'_>], scalar: &str, column: usize) -> String {
        let Some((step, rest)) = steps.split_first() else {
            return scalar.to_owned();
        };
        let inner = column + self.indent();
        let entry = match step {
            Some(key) if !rest.is_empty() => format!(
                "{}:\n{:inner$}{}",
                self.key(key),
                "",
                self.block(rest, scalar, inner)
            ),
            Some(key) => format!("{}: {scalar}", self.key(key)),
            None => format!("- {}", self.block(rest, scalar, column + 2)),
        };
        entry.trim_end().to_owned()
    }

    /// Returns an entry in flow style.
    fn flow(&self, steps: &[PathSegment<'_>], scalar: &str) -> String {
        let value = match &steps[1..] {
            [] if scalar.is_empty() => quoted(scalar),
            [] => scalar.to_owned(),
            rest => bracketed(rest, &self.flow(rest, scalar)),
        };
        steps[0].map_or(value.clone(), |key| format!("{}: {value}", self.key(key)))
    }

    fn key(&self, key: &str) -> String {
        let is_plain = key.starts_with(char::is_alphanumeric)
            && key.chars().all(|it| it.is_alphanumeric() || "_-.".contains(it));
        if is_plain && !self.is_json {
            key.to_owned()
        } else {
            quoted(key)
        }
    }

    /// Removes an entry in block style that leads to `leaf` alone; its comments stay.
    fn without_lines(&self, entry: &Entry, leaf: &OutlineNode) -> String {
        let first = line_start(self.text, entry.start);
        let end = next_line(self.text, leaf.span.end);
        let around = [
            &self.text[entry.start..leaf.span.start],
            self.header_comment(leaf),
            &self.text[leaf.span.end..end],
        ];
        let lines = around.into_iter().flat_map(str::lines);
        let column = self.column(entry.start);
        let comments: String = lines
            .filter_map(comment)
            .map(|it| format!("{:column$}{it}\n", ""))
            .collect();
        // After a dash, the entry shares its line with the item that it is in.
        let dashes = self.text[first..entry.start].trim_end();
        let dashes = if dashes.is_empty() {
            String::new()
        } else {
            format!("{dashes}\n")
        };
        spliced(self.text, first..end, &(dashes + &comments))
    }

    /// Removes an entry in flow style with one comma; comments around it stay.
    fn without_flow_entry(&self, node: &OutlineNode, index: usize) -> String {
        let entries = entries(node);
        let start = entries[index].start;
        let end = entries[index].value.span.end;
        if let Some(rest) = self.text[end..].trim_start().strip_prefix(',') {
            // A comment needs the blank before it.
            let rest = Some(rest.trim_start())
                .filter(|it| !it.starts_with('#'))
                .unwrap_or(rest);
            return spliced(self.text, start..self.text.len() - rest.len(), "");
        }
        let from = index
            .checked_sub(1)
            .map_or(node.span.start + 1, |it| entries[it].value.span.end);
        let gap = self.text.get(from..start).unwrap_or_default();
        let after = self.text[end..].trim_start();
        match gap.contains('#') {
            true => spliced(self.text, from..end, gap.strip_prefix(',').unwrap_or(gap)),
            false if index > 0 || after.starts_with('#') => spliced(self.text, from..end, ""),
            false => spliced(self.text, from..self.text.len() - after.len(), ""),
        }
    }

    fn is_flow(&self, place: &Place<'_, '_>) -> bool {
        place
            .chain
            .iter()
            .any(|(node, _)| node.collection().is_some_and(|it| it.is_flow))
    }

    fn column(&self, at: usize) -> usize {
        at - line_start(self.text, at)
    }

    /// Returns how far the file indents a level.
    fn indent(&self) -> usize {
        let outer = self.documents.iter().flat_map(entries);
        let mut maps = outer.filter(|entry| matches!(&entry.value.kind, Kind::Map(map) if !map.is_flow));
        let width = maps.next().and_then(|entry| {
            self.column(entry.value.span.start)
                .checked_sub(self.column(entry.start))
        });
        width.filter(|width| *width > 0).unwrap_or(INDENT)
    }
}

impl<'a> Place<'a, '_> {
    fn entry(&self) -> Option<&'a Entry> {
        self.chain.last().map(|(node, index)| &entries(node)[*index])
    }
}

fn entries(node: &OutlineNode) -> &[Entry] {
    node.collection().map_or(&[], |it| &it.entries)
}

fn has_entries(node: &OutlineNode) -> bool {
    !entries(node).is_empty()
}

fn is_block_scalar(node: &OutlineNode) -> bool {
    matches!(
        node.kind,
        Kind::Scalar(_, ScalarStyle::Literal | ScalarStyle::Folded)
    )
}

/// Returns the comment of a line that has no value.
fn comment(line: &str) -> Option<&str> {
    let mut marks = line.match_indices('#').map(|(at, _)| at);
    marks
        .find(|at| *at == 0 || line[..*at].ends_with([' ', '\t']))
        .map(|at| &line[at..])
}

fn bracketed(steps: &[PathSegment<'_>], entries: &str) -> String {
    match steps[0] {
        Some(_) => format!("{{{entries}}}"),
        None => format!("[{entries}]"),
    }
}

/// Returns a string that JSON and YAML read alike.
fn quoted(text: &str) -> String {
    let escape = |character: char| {
        if character.is_control() || (unprintable(character) && character <= '\u{ffff}') {
            format!("\\u{:04x}", u32::from(character))
        } else {
            character.to_string()
        }
    };
    Value::from(text).to_string().chars().map(escape).collect()
}
