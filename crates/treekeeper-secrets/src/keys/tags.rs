//! Finds secrets in the elements and attributes of XML and HTML.

use std::collections::BTreeMap;

use super::content::COMMENT;
use super::{KEY_BYTES_MAX, NAMES, Scan, VALUES, is_credential};

impl<'a> Scan<'a> {
    /// Scans an XML element, and returns the offset at which to continue.
    pub(super) fn element(&mut self, place: usize) -> usize {
        self.tag = place;
        self.keep_name_across_comment(place);
        let name = tag_name(&self.text[place + 1..]);
        let name_end = place + 1 + name.len();
        if !name.starts_with(char::is_alphabetic) {
            return place + 1;
        }

        // Tags do not nest: another `<` means that this tag is unclosed.
        let end = memchr::memchr2(b'>', b'<', &self.bytes[place + 1..]).map(|length| place + 1 + length);
        let Some(end) = end.filter(|end| self.bytes[*end] == b'>' && self.bytes[end - 1] != b'/') else {
            return name_end;
        };

        let start = end + 1;
        let content = self.content(start);
        if self.looks_secret(name) {
            let close = self.closing_tag(name, content.end);
            // In prose, `<token>` is a placeholder unless it is closed before the next tag of that name.
            let is_own = |close: usize| !self.text[start..close].contains(&self.text[place..name_end]);
            if self.is_placeholder(place, name_end, end) && !close.is_some_and(is_own) {
                return name_end;
            }
            if close == Some(content.end) && self.text[start..content.end].contains('<') {
                let mut content = content;
                // Any comment in such an element counts as a part of the secret.
                content.pieces.append(&mut content.comments);
                return self.add_content(name, content).unwrap_or(name_end);
            }
            let close = close.unwrap_or_else(|| self.end_of_unclosed(start));
            return self.add(name, start..close).unwrap_or(name_end);
        }

        // Servlet containers have `param-name` and `env-entry-value`.
        let local = name
            .rsplit([':', '-'])
            .next()
            .unwrap_or(name)
            .to_ascii_lowercase();
        if is_credential(name, self.joined(&content).trim(), self.extra) {
            self.found.extend(content.pieces);
            return content.end;
        }

        // One element can name the secret that the next holds: `<name>password</name><value>x</value>`.
        if NAMES.contains(&local.as_str()) && !content.pieces.is_empty() {
            let text = self.text;
            let mut names = content.pieces.iter().map(|piece| text[piece.clone()].trim());
            self.named = names
                .find(|name| self.looks_secret(name))
                .map(|name| (start, name));
            // The value can also come directly before its name.
            if let (Some((_, named)), Some(value)) = (self.named, self.unnamed_content.take())
                && text
                    .get(value.end..place)
                    .is_some_and(|between| between.matches('<').count() == 1)
            {
                self.named = None;
                self.add_content(named, value);
            }
            return text[start..]
                .find('<')
                .map_or(text.len(), |length| start + length);
        }
        if VALUES.contains(&local.as_str()) {
            if let Some((_, named)) = self.named.take() {
                return self.add_content(named, content).unwrap_or(name_end);
            }
            // Only the first child of an element can be waiting for its name.
            let before = self.text[..place].trim_end();
            let is_first = before
                .rfind('<')
                .is_some_and(|tag| !before[tag..].starts_with("</"));
            self.unnamed_content = is_first.then_some(content);
        }
        name_end
    }

    /// Lets a name wait for its value beyond a comment, even if that comment has a name or a value of its own.
    fn keep_name_across_comment(&mut self, place: usize) {
        if let Some(named) = self.named_before_comment.take_if(|(end, _)| *end <= place) {
            self.named = Some(named);
        }
        if let Some((_, name)) = self.named
            && self.text[place..].starts_with(COMMENT)
            && let Some((_, end)) = self.section_at(place)
        {
            self.named_before_comment = Some((end, name));
        }
    }

    /// Returns where the first closing tag of this name is, from `start` on.
    fn closing_tag(&mut self, name: &str, start: usize) -> Option<usize> {
        let text = self.text;
        let all = self.closing_tags.get_or_insert_with(|| {
            let mut all: BTreeMap<&'a str, Vec<usize>> = BTreeMap::new();
            for (place, _) in text.match_indices("</") {
                all.entry(tag_name(&text[place + 2..])).or_default().push(place);
            }
            all
        });
        let places = all.get(name)?;
        places
            .get(places.partition_point(|place| *place < start))
            .copied()
    }

    /// Returns whether a tag is a placeholder in prose, such as `<token 1>`, rather than the start of an element: it has
    /// no attributes, no value follows it directly, and it does not stand alone on its line.
    fn is_placeholder(&mut self, place: usize, name_end: usize, tag_end: usize) -> bool {
        let words = self.text[name_end..tag_end].trim_matches(' ');
        let follows = self.bytes.get(tag_end + 1);
        let line = self.line_of(place);
        let before = self.text[line..place].trim_end();
        let is_in_prose = !words.is_empty()
            || (!before.is_empty() && !before.ends_with('>'))
            || follows.is_some_and(|byte| !byte.is_ascii_whitespace());
        is_in_prose
            && words.chars().all(|it| it.is_alphanumeric() || it == ' ')
            && follows.is_none_or(|byte| byte.is_ascii_whitespace() || b",.;:|)]".contains(byte))
    }

    /// Scans the text after a tag, which an attribute may have named: `<entry key="password">x</entry>`.
    pub(super) fn end_of_tag(&mut self, place: usize) -> usize {
        let in_tag = |(at, _): &(usize, &str)| *at > self.tag && self.bytes[self.tag] == b'<';
        let Some((_, name)) = self.named.filter(in_tag) else {
            return place + 1;
        };
        if self.bytes[place - 1] == b'/' {
            // An empty element, such as a field of Solr's schema, does not name the value of the next one.
            self.named = None;
            return place + 1;
        }

        let content = self.content(place + 1);
        if content.pieces.is_empty() {
            if self.text[content.end..].starts_with("</") {
                self.named = None;
            } else if self.text[self.tag..].starts_with("<arr ")
                && let Some(close) = self.closing_tag("arr", place)
            {
                // The items of Solr's arrays have no names of their own.
                self.named = None;
                return self.add(name, content.end..close).unwrap_or(place + 1);
            }
            return place + 1;
        }
        self.named = None;
        self.add_content(name, content).unwrap_or(place + 1)
    }
}

/// Returns the name that a text begins with.
fn tag_name(text: &str) -> &str {
    let text = &text[..text.floor_char_boundary(KEY_BYTES_MAX)];
    let length = text.find(|it: char| !(it.is_alphanumeric() || "_-.:".contains(it)));
    &text[..length.unwrap_or(text.len())]
}
