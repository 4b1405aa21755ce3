//! Candidate edits of a Java properties file; `leaves` chooses among them.

use std::ops::Range;

use treekeeper_formats::properties::{Entry, entries};

use super::text::{TextFile, line_start, next_line, spliced};

/// A properties file with its entries.
pub(super) struct Keys<'a> {
    text: &'a str,
    /// The entries of each document, the last document first.
    documents: Vec<Vec<Entry>>,
    /// Whether the file has UTF-8 beyond ASCII already; if not, its readers may expect escapes.
    is_unicode: bool,
}

impl<'a> Keys<'a> {
    /// Reads the entries of a file; there are none if it does not parse.
    pub fn new(file: &'a TextFile) -> Keys<'a> {
        let text = file.text.as_str();
        let is_one_document = |one: &Entry, next: &Entry| {
            let mut between = text[one.end..next.start].lines();
            !between.any(|line| matches!(line.trim_end(), "#---" | "!---"))
        };
        let all = entries(text).unwrap_or_default();
        Keys {
            text,
            documents: all
                .chunk_by(is_one_document)
                .rev()
                .map(<[Entry]>::to_vec)
                .collect(),
            is_unicode: !file.is_latin1 && !text.is_ascii(),
        }
    }

    /// Returns the candidate texts that change the value of a key.
    pub fn replace(&self, key: &str, value: &str) -> Vec<String> {
        let replace = |entry: &Entry| {
            let sign = if entry.key_end == entry.value_start {
                "="
            } else {
                ""
            };
            let value = format!("{sign}{}", self.escaped_value(value));
            spliced(self.text, entry.value_start..entry.end, &value)
        };
        self.last_with(key).map(replace).collect()
    }

    /// Returns the candidate texts that add a key: in place of an empty key that only stood for its parent, or after
    /// the most similar key.
    pub fn insert(&self, key: &str, value: &str) -> Vec<String> {
        let parent = key.rsplit_once('.').map_or("", |(parent, _)| parent);
        let empty = self.last_with(parent).filter(|entry| entry.value.is_empty());
        let in_place = empty.map(|it| spliced(self.text, it.start..it.end, &self.line(key, value, it)));
        let likeness = |entry: &&Entry| {
            let parts = entry.key.split(['.', '[']).zip(key.split(['.', '[']));
            parts.take_while(|(one, other)| one == other).count()
        };
        let mut neighbours: Vec<&Entry> = self
            .documents
            .iter()
            .filter_map(|it| it.iter().max_by_key(likeness))
            .collect();
        neighbours.sort_by_key(|entry| std::cmp::Reverse(likeness(entry)));
        let after = neighbours.into_iter().map(|entry| {
            let indent = &self.text[line_start(self.text, entry.start)..entry.start];
            let line = format!("\n{indent}{}", self.line(key, value, entry));
            spliced(self.text, entry.end..entry.end, &line)
        });
        in_place.chain(after).collect()
    }

    /// Returns the candidate texts that remove a key from one document, with or without an empty key that keeps its
    /// parent.
    pub fn remove(&self, key: &str) -> Vec<String> {
        let mut texts = Vec::new();
        for document in &self.documents {
            let found: Vec<&Entry> = document.iter().filter(|entry| entry.key == key).collect();
            let Some((last, earlier)) = found.split_last() else {
                continue;
            };
            let parent = key
                .rsplit_once('.')
                .map(|(parent, _)| self.line(parent, "", last));
            let parent = parent.map(|line| spliced(self.text, last.start..last.end, line.trim_end()));
            for text in std::iter::once(spliced(self.text, self.lines(last), "")).chain(parent) {
                texts.push(
                    earlier
                        .iter()
                        .rfold(text, |text, entry| spliced(&text, self.lines(entry), "")),
                );
            }
        }
        texts
    }

    /// Returns each document's last entry with this key.
    fn last_with(&self, key: &str) -> impl Iterator<Item = &Entry> {
        self.documents
            .iter()
            .filter_map(move |document| document.iter().rfind(|entry| entry.key == key))
    }

    fn lines(&self, entry: &Entry) -> Range<usize> {
        line_start(self.text, entry.start)..next_line(self.text, entry.end)
    }

    /// Returns an entry that is spaced like another.
    fn line(&self, key: &str, value: &str, like: &Entry) -> String {
        let sign = match &self.text[like.key_end..like.value_start] {
            " =" => " = ",
            sign if sign.contains(['=', ':']) && !sign.contains('\\') => sign,
            _ => "=",
        };
        format!(
            "{}{sign}{}",
            self.escaped(key, " =:#!"),
            self.escaped_value(value)
        )
    }

    fn escaped_value(&self, value: &str) -> String {
        let guard = if value.starts_with([' ', '=', ':']) {
            "\\"
        } else {
            ""
        };
        format!("{guard}{}", self.escaped(value, ""))
    }

    fn escaped(&self, text: &str, special: &str) -> String {
        let escape = |character: char| match character {
            '\n' => "\\n".to_owned(),
            '\r' => "\\r".to_owned(),
            '\t' => "\\t".to_owned(),
            it if it == '\\' || special.contains(it) => format!("\\{it}"),
            it if !it.is_control() && (it.is_ascii() || self.is_unicode) => it.to_string(),
            it => it
                .encode_utf16(&mut [0; 2])
                .iter()
                .map(|unit| format!("\\u{unit:04x}"))
                .collect(),
        };
        text.chars().map(escape).collect()
    }
}
