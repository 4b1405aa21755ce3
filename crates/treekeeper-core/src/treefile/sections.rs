//! Divides a file by its top-level nodes without parsing what is below them.
//!
//! Judges nothing: whatever is wrong in a file is in one of its sections, and the parser finds it there.

use super::lines::{self, Line, blank};
use super::statements::{Length, length, may_be_long, statements};

/// A top-level node with everything below it, or the text before the first one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Section<'a> {
    /// The node's name as it is written, which may be a path; `None` before the first node.
    pub name: Option<&'a str>,
    pub text: &'a str,
}

impl<'a> Section<'a> {
    /// Returns the name of the top-level znode that it writes to.
    pub fn top(&self) -> Option<&'a str> {
        self.name?.split('/').find(|part| !part.is_empty())
    }
}

/// Returns the sections of a file, in order; together they are its text.
pub fn sections(text: &str) -> Vec<Section<'_>> {
    let mut all = Vec::new();
    let (mut margin, mut start, mut name) = (None, 0, None);
    let has_long_texts = may_be_long(text.as_bytes());
    for (at, statement) in statements(text) {
        if has_long_texts && matches!(length(&text.as_bytes()[at..]), Length::Unclosed(_)) {
            // To the parser all that follows is in this text.
            break;
        }
        // Only the beginning of most lines is looked at.
        let reach = margin.map_or(usize::MAX, |margin| margin + 1);
        let Some(indent) = statement.bytes().take(reach).position(|byte| !blank(byte)) else {
            continue;
        };
        let content = statement[indent..].trim_end_matches(|it| u8::try_from(it).is_ok_and(blank));
        if content.starts_with('#') || *margin.get_or_insert(indent) != indent {
            continue;
        }
        if let Line::Node { name: next, .. } = lines::read(content) {
            let text = &text[start..at];
            all.push(Section { name, text });
            (start, name) = (at, Some(next));
        }
    }
    let text = &text[start..];
    all.push(Section { name, text });
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn divided(text: &str) -> Vec<(Option<&str>, &str)> {
        let sections = sections(text).into_iter();
        sections.map(|section| (section.top(), section.text)).collect()
    }

    #[test]
    fn a_section_begins_at_each_node_of_the_first_indent() {
        assert_eq!(
            divided("# x\n /a : k\n  /b\n/wrong\n //c/d"),
            [
                (None, "# x\n"),
                (Some("a"), " /a : k\n  /b\n/wrong\n"),
                (Some("c"), " //c/d")
            ]
        );
    }

    #[test]
    fn all_that_follows_an_unclosed_text_is_in_its_section() {
        let text = "/a\n  x = '''\n/b\n";
        assert_eq!(divided(text), [(None, ""), (Some("a"), text)]);
    }

    #[test]
    fn a_line_of_a_long_text_is_no_node() {
        let text = "/a\n  x = '''\n/b\n'''\n";
        assert_eq!(divided(text), [(None, ""), (Some("a"), text)]);
    }
}
