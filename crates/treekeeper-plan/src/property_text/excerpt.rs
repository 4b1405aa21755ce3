//! Excerpts of texts, cut to the width of a line so that the difference stays visible.
//!
//! The texts are already safe to print: a backslash always begins an escape, and an escape is never split.

use super::distinct::distinct;

/// Characters of the longest escape, `\U0001f600`.
const ESCAPE_MAX: usize = 10;

/// Returns `text` with its middle replaced by `…` if it has more than `width` characters.
pub(crate) fn cut(text: String, width: Option<usize>) -> String {
    let Some(width) = width.filter(|width| text.len() > *width) else {
        return text;
    };
    let count = text.chars().count();
    if count <= width {
        return text;
    }
    // The beginning is more informative than the end.
    let tail = width.saturating_sub(1) / 3;
    without_middle(&text, width.saturating_sub(1) - tail, tail)
}

/// Returns the first `head` and the last `tail` characters of a longer text, with `…` between them.
pub fn without_middle(text: &str, head: usize, tail: usize) -> String {
    let count = text.chars().count();
    let (head, _) = around_escape(text, offset(text, head));
    let (_, tail) = around_escape(text, offset(text, count.saturating_sub(tail)));
    format!("{}…{}", &text[..head], &text[tail..])
}

/// Returns `text` as it is shown next to `other`: cut around the first difference, and never looking the same.
pub(crate) fn beside(text: &str, other: &str, width: Option<usize>) -> String {
    let own = distinct(text, other);
    let Some(width) = width.filter(|width| own.len() > *width) else {
        return own.into_owned();
    };
    let theirs = distinct(other, text);
    let shown = around_difference(&own, &theirs, width);
    let is_same =
        own != theirs && shown.len() < own.len() && shown == around_difference(&theirs, &own, width);
    let more = own.chars().count().saturating_sub(theirs.chars().count());
    match (is_same, more) {
        (false, _) | (true, 0) => shown,
        // The texts are long runs of the same character, and this text is the longer.
        (true, 1) => format!("{shown} (1 character longer)"),
        (true, more) => format!("{shown} ({more} characters longer)"),
    }
}

/// Returns `text` cut to about `width` characters so that the first difference from `other` is seen.
fn around_difference(text: &str, other: &str, width: usize) -> String {
    let length = text.chars().count();
    if length <= width {
        return text.to_owned();
    }

    let same = |(one, other): &(char, char)| one == other;
    let before = text.chars().zip(other.chars()).take_while(same).count();
    let most = length.min(other.chars().count()) - before;
    let backwards = text.chars().rev().zip(other.chars().rev());
    let after = backwards.take(most).take_while(same).count();
    let differing = length - before - after;

    // The differing part has priority; the rest of the width is shared by the context on both sides.
    let room = if differing < width {
        (width - differing) / 2
    } else {
        width / 6
    };
    let from = before.saturating_sub(room).min(length - width);
    // Widen the excerpt rather than cut through an escape sequence.
    let (start, _) = around_escape(text, offset(text, from));
    let (_, end) = around_escape(text, offset(text, from + width));

    let dots = |is_cut: bool| if is_cut { "…" } else { "" };
    format!(
        "{}{}{}",
        dots(start > 0),
        &text[start..end],
        dots(end < text.len())
    )
}

/// Returns the byte at which a character begins.
fn offset(text: &str, character: usize) -> usize {
    let mut offsets = text.char_indices().map(|(offset, _)| offset);
    offsets.nth(character).unwrap_or(text.len())
}

/// Returns the two ends of the escape that a cut at the byte `at` would split; twice `at` if there is none.
fn around_escape(text: &str, at: usize) -> (usize, usize) {
    let bytes = text.as_bytes();
    let mut back = bytes[..at].iter().rev().take(ESCAPE_MAX - 1);
    let Some(back) = back.position(|byte| *byte == b'\\') else {
        return (at, at);
    };
    let start = at - 1 - back;
    let backslashes = bytes[..=start].iter().rev().take_while(|byte| **byte == b'\\');
    let begins_escape = backslashes.count() % 2 == 1;
    let length = match bytes.get(start + 1) {
        Some(b'x') => 4,
        Some(b'u') => 6,
        Some(b'U') => ESCAPE_MAX,
        _ => 2,
    };
    if begins_escape && start + length > at {
        (start, text.ceil_char_boundary(start + length))
    } else {
        (at, at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncated_text_keeps_the_difference_visible() {
        let cut = |text: &str, width| cut(text.to_owned(), width);
        assert_eq!(cut("abcdefghij", Some(7)), "abcd…ij");
        assert_eq!(cut("abcdefg", Some(7)), "abcdefg");
        assert_eq!(cut("abcdefghij", None), "abcdefghij");
        assert_eq!(cut("ééé", Some(1)), "…");
        assert_eq!(around_difference("aaaaaaXbbbbbb", "aaaaaaYbbbbbb", 5), "…aaXbb…");
        assert_eq!(around_difference("aaaaaa", "aaa", 5), "…aaaaa");
        assert_eq!(around_difference("ßßßßßß€ßßßßßß", "ßßßßßß$ßßßßßß", 3), "…ß€ß…");
    }

    #[test]
    fn truncation_never_splits_an_escape_sequence() {
        assert_eq!(cut(r"ab\u200bcd\x09ef".to_owned(), Some(7)), r"ab…ef");
        let with = |last: &str| format!(r"{}\u200{last}{}", "x".repeat(9), "y".repeat(9));
        assert_eq!(beside(&with("b"), &with("c"), Some(3)), r"…\u200by…");
        assert_eq!(around_escape(r"\\x20", 2), (2, 2));
        assert_eq!(around_escape(r"\\x20", 1), (0, 2));
    }

    #[test]
    fn different_texts_never_render_identically() {
        let both = |one: &str, other: &str| {
            let width = Some(12);
            format!("{} | {}", beside(one, other, width), beside(other, one, width))
        };
        assert_eq!(both("a  ", "a"), r"a\x20\x20 | a");
        assert_eq!(both("caf\u{e9}", "cafe\u{301}"), "caf\u{e9} | cafe\\u0301");
        assert_eq!(
            both(&"x".repeat(30), &"x".repeat(31)),
            "…xxxxxxxxxxxx | …xxxxxxxxxxxx (1 character longer)"
        );
    }
}
