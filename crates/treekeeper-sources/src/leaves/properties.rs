//! The reader of Java properties files for `leaves` mounts, with Spring Boot's documents and `name[]` lists.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;

use treekeeper_formats::properties::{self, BLANKS, Decoded, Entry};
use treekeeper_model::Separator;
use treekeeper_model::code::Code;
use treekeeper_model::text_file::text_start;
use treekeeper_treefile::budget::Budget;
use treekeeper_treefile::is_conflict_marker;

use super::profiles::activation;
use super::{Fault, Leaf, Reading, has_slash_in_brackets, pay_for, slash_in_key};

const BACKSLASH_HELP: &str = "write a backslash as \\\\";

/// The text of a file, without its byte order mark.
struct Source<'a> {
    file: &'a [u8],
    text: Cow<'a, str>,
    /// Where the text begins in the file.
    start: usize,
    /// The offsets of the characters that take one more byte in the text than in a Latin-1 file.
    widened: Vec<usize>,
}

/// The entries of one document.
#[derive(Default)]
struct Document<'a> {
    entries: Vec<&'a Entry>,
    /// The first line after an entry that looks like a separator, but is a comment to Spring.
    doubtful: Option<Range<usize>>,
}

/// Returns the documents of a file; dots in keys separate their parts.
pub(super) fn read(bytes: &[u8], separator: Separator, budget: &Budget) -> Result<Reading, Fault> {
    let source = Source::new(bytes);
    let entries = properties::entries(&source.text)
        .map_err(|error| Fault::syntax(error.message, source.line(error.at)).with_help(BACKSLASH_HELP))?;
    source.check_format(&entries)?;
    let mut reading = Reading::default();
    reading
        .faults
        .extend(entries.iter().filter_map(|entry| source.misread(entry)));
    for document in source.documents(&entries) {
        let leaves = source.leaves(&document, separator, budget, &mut reading.faults)?;
        let is_conditional = leaves.iter().any(|it| activation(&it.path, &it.text).is_some());
        let is_inside = |at: &Range<usize>| leaves.iter().any(|leaf| leaf.at.start > at.start);
        if let Some(at) = document.doubtful.filter(|at| is_conditional && is_inside(at)) {
            let message = "Spring treats this line as a comment, so the profile would apply to the keys both \
                           above and below it";
            let help = "start the separator in the first column, with no comment directly above or below it";
            reading.faults.push(Fault::ambiguous(message, at).with_help(help));
        }
        reading.documents.push(leaves);
    }
    Ok(reading)
}

impl Source<'_> {
    fn new(file: &[u8]) -> Source<'_> {
        let start = text_start(file);
        let Decoded { text, is_latin1 } = properties::decode(&file[start..]);
        let mut widened = Vec::new();
        if is_latin1 {
            widened.extend(text.match_indices(|it: char| !it.is_ascii()).map(|(at, _)| at));
        }
        Source {
            file,
            text,
            start,
            widened,
        }
    }

    /// Returns the warning about an entry that has other characters than ASCII, if the file is read as Latin-1.
    fn misread(&self, entry: &Entry) -> Option<Fault> {
        if self.widened.is_empty() || self.text[entry.start..entry.end].is_ascii() {
            return None;
        }
        let at = self.in_file(entry.start)..self.in_file(entry.end);
        let (message, help) = if std::str::from_utf8(&self.file[at.clone()]).is_ok() {
            (
                "this line is garbled, because another key or value is not UTF-8",
                "save the other lines as UTF-8 too, or write escapes, such as \\u00f6 for ö",
            )
        } else {
            (
                "the key or its value is not UTF-8",
                "save the file as UTF-8, or write escapes, such as \\u00f6 for ö",
            )
        };
        Some(Fault {
            code: Code::INVALID_BYTE,
            message: message.to_owned(),
            at,
            help,
        })
    }

    /// Returns the offset in the file for an offset in the text.
    fn in_file(&self, at: usize) -> usize {
        self.start + at - self.widened.partition_point(|wide| *wide < at)
    }

    /// Returns the text from an offset to the end of its line.
    fn rest_of_line(&self, at: usize) -> &str {
        self.text[at..]
            .lines()
            .next()
            .unwrap_or_default()
            .trim_ascii_end()
    }

    /// Returns the bytes of the file from an offset of the text to the end of its line.
    fn line(&self, at: usize) -> Range<usize> {
        self.in_file(at)..self.in_file(at + self.rest_of_line(at).len())
    }

    /// Refuses files of other formats, and unresolved merges: Java would take any line for a key.
    fn check_format(&self, entries: &[Entry]) -> Result<(), Fault> {
        if let Some(first) = entries.first() {
            let text = &self.text[first.start..];
            let is_json =
                text.starts_with('{') && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
            let markup = ["<?xml", "<!DOCTYPE", "<!doctype", "<html", "<properties>"];
            if is_json || markup.iter().any(|it| text.starts_with(it)) {
                let format = if is_json { "JSON" } else { "XML or HTML" };
                let fault = Fault::syntax(
                    format!("the file is {format}, not a properties file"),
                    self.line(first.start),
                );
                return Err(
                    fault.with_help("write key=value lines, or give the file the extension of its format")
                );
            }
        }

        match entries
            .iter()
            .find(|it| is_conflict_marker(self.rest_of_line(it.start)))
        {
            None => Ok(()),
            Some(entry) => Err(Fault {
                code: Code::CONFLICT_MARKER,
                message: "the file contains an unresolved merge conflict".to_owned(),
                at: self.line(entry.start),
                help: "resolve the conflict, and remove the <<<<<<<, ======= and >>>>>>> lines",
            }),
        }
    }

    /// Starts a document at each separator among the comments before an entry.
    fn documents<'e>(&self, entries: &'e [Entry]) -> Vec<Document<'e>> {
        let mut all = Vec::new();
        let mut document = Document::default();
        let mut at = 0;
        for entry in entries {
            let lines: Vec<&str> = self.text[at..entry.start].split_inclusive('\n').collect();
            let sign = |number: usize| lines.get(number)?.trim_start_matches(BLANKS).chars().next();
            for (number, line) in lines.iter().enumerate() {
                let text = line.trim_start_matches(BLANKS);
                if matches!(text.trim_ascii_end(), "#---" | "!---") {
                    // A separator counts only if it is not indented, and not next to a comment with the same
                    // prefix.
                    let beside = [number.checked_sub(1).and_then(sign), sign(number + 1)];
                    if text.len() == line.len() && !beside.contains(&sign(number)) {
                        all.push(std::mem::take(&mut document));
                    } else if !document.entries.is_empty() {
                        // Spring reads this line as a comment, although it was probably meant as a separator.
                        document
                            .doubtful
                            .get_or_insert(self.line(at + line.len() - text.len()));
                    }
                }
                at += line.len();
            }

            document.entries.push(entry);
            at = entry.end;
        }

        all.push(document);
        all
    }

    /// Returns the leaves of a document; of a repeated key only the last entry counts.
    fn leaves(
        &self,
        document: &Document<'_>,
        separator: Separator,
        budget: &Budget,
        faults: &mut Vec<Fault>,
    ) -> Result<Vec<Leaf>, Fault> {
        let mut entries: Vec<Vec<Leaf>> = Vec::new();
        let mut known: HashMap<&str, usize> = HashMap::new();
        for entry in &document.entries {
            let previous = entries.last().and_then(|leaves| leaves.last());
            match self.leaves_of(entry, separator, previous, budget) {
                Err(fault) if fault.code == Code::TREE_TOO_LARGE => return Err(fault),
                Err(fault) => faults.push(fault),
                Ok(leaves) => {
                    faults.extend(self.slash_warning(entry, separator));
                    if let Some(earlier) = known.insert(&entry.key, entries.len()) {
                        entries[earlier].clear();
                        faults.push(Fault {
                            code: Code::REPEATED_KEY,
                            message: format!("duplicate key {}; the last value is used", entry.key),
                            at: self.line(entry.start),
                            help: "remove the earlier line",
                        });
                    }
                    entries.push(leaves);
                }
            }
        }
        Ok(entries.into_iter().flatten().collect())
    }

    /// Returns the warning about a key whose slash becomes a level, from which Spring would read a dot.
    fn slash_warning(&self, entry: &Entry, separator: Separator) -> Option<Fault> {
        let key = &entry.key;
        if separator != Separator::Slash || !key.contains('/') {
            return None;
        }
        // The finding is about the key, and stays the same if the value changes.
        let start = self.line(entry.start).start;
        Some(Fault {
            code: Code::SLASH_IN_KEY,
            message: format!(
                "the slash in {key} becomes a level, so the key is read as {}",
                key.replace('/', ".")
            ),
            at: start..start,
            help: "write the key that way, or keep it in the application's own file",
        })
    }

    /// Returns the leaves of an entry: one, or the items of `name[]=a,b`.
    fn leaves_of(
        &self,
        entry: &Entry,
        separator: Separator,
        previous: Option<&Leaf>,
        budget: &Budget,
    ) -> Result<Vec<Leaf>, Fault> {
        let key = &entry.key;
        let at = self.line(entry.start);
        if key.is_empty() {
            return Err(Fault::syntax("the line has no key", at));
        }
        if has_slash_in_brackets(key) {
            return Err(slash_in_key(key, at));
        }
        if entry.has_lone_surrogate {
            return Err(
                Fault::syntax("a \\u escape encodes an unpaired surrogate", at).with_help(BACKSLASH_HELP)
            );
        }

        let leaf = |key: &str, text: String| Leaf {
            path: match separator {
                Separator::Slash => key.replace('.', "/"),
                Separator::Dot => key.to_owned(),
            },
            text,
            is_empty_map: false,
            at: at.clone(),
        };

        let Some(list) = key.strip_suffix("[]") else {
            let only = leaf(key, entry.value.clone());
            pay_for(&only, previous, budget)?;
            return Ok(vec![only]);
        };
        let mut leaves = Vec::new();
        for (number, item) in entry.items(&self.text).into_iter().enumerate() {
            let item = leaf(&format!("{list}[{number}]"), item);
            pay_for(&item, leaves.last().or(previous), budget)?;
            leaves.push(item);
        }
        Ok(leaves)
    }
}
