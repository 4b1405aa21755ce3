//! The text of an XML element, which can be split by comments and wrapped in CDATA sections.

use std::ops::Range;

use super::Scan;

/// The markup that does not end an element's text, with the end of each.
const SECTIONS: [(&str, &str); 3] = [(CDATA, "]]>"), (COMMENT, "-->"), ("<?", "?>")];
const CDATA: &str = "<![CDATA[";
pub(super) const COMMENT: &str = "<!--";

/// How often the whole text may be searched for the ends of sections. Only malformed nesting needs more.
const SEARCHES_MAX: usize = 16;

/// The content of an element up to its next tag.
#[derive(Default)]
pub(super) struct Content {
    /// The parts of the text that are not blank.
    pub pieces: Vec<Range<usize>>,
    /// The comments, which may hold an earlier value.
    pub comments: Vec<Range<usize>>,
    pub end: usize,
}

impl Scan<'_> {
    /// Returns the content that begins at `start`.
    pub(super) fn content(&mut self, start: usize) -> Content {
        let mut content = Content {
            end: start,
            ..Content::default()
        };
        loop {
            let start = content.end;
            let Some(length) = self.text[start..].find('<') else {
                content.end = self.end_of_unclosed(start);
                content.pieces.push(start..content.end);
                break;
            };
            content.end += length;
            content.pieces.push(start..content.end);

            let Some((inside, end)) = self.section_at(content.end) else {
                break;
            };
            if self.text[content.end..].starts_with(CDATA) {
                content.pieces.push(inside);
            } else {
                content.comments.push(inside);
            }
            content.end = end;
        }
        content
            .pieces
            .retain(|piece| !self.text[piece.clone()].trim().is_empty());
        content
    }

    /// Returns the inside and the end of the comment or CDATA section that begins at `place`.
    pub(super) fn section_at(&mut self, place: usize) -> Option<(Range<usize>, usize)> {
        let (open, close) = SECTIONS
            .iter()
            .find(|(open, _)| self.text[place..].starts_with(open))?;
        let start = place + open.len();
        if self.section_bytes > SEARCHES_MAX * self.text.len() {
            return None;
        }

        let length = self.text[start..].find(close);
        self.section_bytes += open.len() + length.unwrap_or(self.text.len());
        Some(match length {
            Some(length) => (start..start + length, start + length + close.len()),
            None => {
                let end = self.end_of_unclosed(start);
                (start..end, end)
            }
        })
    }

    /// Returns the text as an XML parser joins it.
    pub(super) fn joined(&self, content: &Content) -> String {
        content
            .pieces
            .iter()
            .map(|piece| &self.text[piece.clone()])
            .collect()
    }

    /// Like [`Scan::add`], for the content of an element.
    pub(super) fn add_content(&mut self, name: &str, content: Content) -> Option<usize> {
        if !self.is_secret(name, &self.joined(&content)) {
            // A comment beside a placeholder may hold the value that it has replaced.
            let text = self.text;
            self.found.extend(
                content
                    .comments
                    .into_iter()
                    .filter(|comment| !is_remark(&text[comment.clone()])),
            );
            return None;
        }
        self.found
            .extend(content.pieces.into_iter().chain(content.comments));
        Some(content.end)
    }
}

/// Returns whether a comment consists of several plain words, and does not quote an earlier value.
fn is_remark(comment: &str) -> bool {
    let is_plain = |word: &str| {
        let word = word.trim_end_matches(['.', ',']);
        word.chars().all(char::is_alphabetic)
            && !["was", "old", "previous", "previously"].contains(&&*word.to_lowercase())
    };
    comment.split_whitespace().count() != 1 && comment.split_whitespace().all(is_plain)
}
