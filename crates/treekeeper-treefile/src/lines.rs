//! The parser of a single line of a tree file (docs/reference/tree-format.md), which classifies lines exactly
//! as zc.zk's regular expressions do.
//!
//! Those expressions are greedy: a name extends to the last `=`, `->` or `:` of the line's first word after which the
//! rest still parses. Indentation, values and the tree are up to `parser`.

use crate::expression;

/// A line's content, trimmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Line<'a> {
    /// `name => target`; the target may be two words.
    PropertyLink { name: &'a str, target: &'a str },
    /// `name = expression`; the expression ends where the line ends.
    Property { name: &'a str, expression: &'a str },
    /// `"a key" = expression`: the key is one quoted text, or several that are concatenated. Only lines that
    /// zc.zk rejects are parsed this way, so the key always contains a blank.
    QuotedProperty { key: &'a str, expression: &'a str },
    /// `name -> target`
    Symlink { name: &'a str, target: &'a str },
    /// `/name` or `/name : kind`, the name without its first slash; or `/ 'name'`, the name without its quotes.
    Node { name: &'a str, kind: Option<&'a str> },
    /// An unrecognized line that contains an arrow.
    BadLink,
    /// Any other line.
    Unrecognized,
}

/// Returns whether `byte` is white space to zc.zk: a lone CR, VT and FF are, NBSP is not.
pub(super) const fn blank(byte: u8) -> bool {
    matches!(byte, b'\t'..=b'\r' | b' ')
}

/// Like [`blank`], for a character.
pub(super) fn is_blank(character: char) -> bool {
    u8::try_from(character).is_ok_and(blank)
}

/// Parses `content`, which is neither empty nor has white space at its ends.
#[inline(always)]
pub(super) fn read(content: &str) -> Line<'_> {
    let line = Words::new(content.as_bytes());
    if let Some((name, start)) = line.plain_property() {
        return Line::Property {
            name: &content[..name],
            expression: &content[start..],
        };
    }
    if line.is_plain_node()
        && let Some((name, kind)) = line.node()
    {
        return Line::Node {
            name: &content[1..name],
            kind: kind.map(|start| &content[start..]),
        };
    }
    read_any(content, &line)
}

/// Parses a generated line; `None` if a file can't hold it unchanged, since leading and trailing white space is
/// dropped.
pub(super) fn read_back(line: &str) -> Option<Line<'_>> {
    let first = *line.as_bytes().first()?;
    let last = *line.as_bytes().last()?;
    (!blank(first) && !blank(last)).then(|| read(line))
}

/// Parses a line of any kind; few lines get past the fast checks.
#[inline(never)]
fn read_any<'a>(content: &'a str, line: &Words<'a>) -> Line<'a> {
    // Try `name => target`, `name = value`, `name -> target` and `/name : type`, in that order. Each method
    // returns offsets into the line, beginning with the end of the name.
    if let Some((name, start, end)) = line.property_link() {
        return Line::PropertyLink {
            name: &content[..name],
            target: &content[start..end],
        };
    }
    if let Some((name, start)) = line.property() {
        return Line::Property {
            name: &content[..name],
            expression: &content[start..],
        };
    }
    if let Some((name, start)) = line.symlink() {
        return Line::Symlink {
            name: &content[..name],
            target: &content[start..],
        };
    }
    if let Some((name, kind)) = line.node() {
        return Line::Node {
            name: &content[1..name],
            kind: kind.map(|start| &content[start..]),
        };
    }

    // The quoted forms come last, so that they never change the meaning of a line that zc.zk reads.
    if let Some((end, start)) = quoted_property(content) {
        return Line::QuotedProperty {
            key: &content[..end],
            expression: &content[start..],
        };
    }
    if let Some((name, kind)) = quoted_node(content) {
        return Line::Node { name, kind };
    }

    if memchr::memmem::find(content.as_bytes(), b"->").is_some() {
        Line::BadLink
    } else {
        Line::Unrecognized
    }
}

/// Returns where the quoted key of a property ends, and where its value begins.
fn quoted_property(content: &str) -> Option<(usize, usize)> {
    let bytes = content.as_bytes();
    let mut end = 0;
    let mut next = 0;
    while let Some(length) = expression::literal_length(&content[next..]) {
        end = next + length;
        next = skip(bytes, end);
    }
    let is_property = end > 0 && bytes.get(next) == Some(&b'=');
    if !is_property {
        return None;
    }
    let start = skip(bytes, next + 1);
    (start < bytes.len()).then_some((end, start))
}

/// Returns the name and the type of a node whose name is in quotes, after a slash and a blank.
///
/// zc.zk reads no line whose first word is a slash. There are no escapes: names hold no control characters.
fn quoted_node(content: &str) -> Option<(&str, Option<&str>)> {
    let quoted = content
        .strip_prefix('/')
        .filter(|rest| rest.starts_with(is_blank))?;
    let quoted = quoted.trim_start_matches(is_blank);
    let quote = quoted.chars().next().filter(|it| matches!(it, '\'' | '"'))?;
    let (name, rest) = quoted[1..]
        .split_once(quote)
        .filter(|(name, _)| !name.is_empty())?;
    let rest = rest.trim_start_matches(is_blank);
    if rest.is_empty() {
        return Some((name, None));
    }
    let kind = rest.strip_prefix(':')?.trim_start_matches(is_blank);
    (!kind.is_empty()).then_some((name, Some(kind)))
}

/// Returns where a part of a line begins in it.
pub(super) fn offset(content: &str, part: &str) -> usize {
    (part.as_ptr() as usize).saturating_sub(content.as_ptr() as usize)
}

/// Returns the end of the word that begins at `start`.
fn word_end(bytes: &[u8], start: usize) -> usize {
    bytes[start..]
        .iter()
        .position(|byte| blank(*byte))
        .map_or(bytes.len(), |length| start + length)
}

/// Returns the first position from `start` on that is not white space, or the end.
fn skip(bytes: &[u8], start: usize) -> usize {
    bytes[start..]
        .iter()
        .position(|byte| !blank(*byte))
        .map_or(bytes.len(), |length| start + length)
}

/// Classes of bytes: the end of the first word, and bytes that it rarely holds.
const BLANK: u8 = 1;
const EQUALS: u8 = 2;
const GREATER: u8 = 4;

/// The class of each byte.
static CLASSES: [u8; 256] = {
    let mut classes = [0; 256];
    let mut byte = 0;
    while byte < 128 {
        classes[byte as usize] = match byte {
            b'=' => EQUALS,
            b'>' => GREATER,
            _ if blank(byte) => BLANK,
            _ => 0,
        };
        byte += 1;
    }
    classes
};

/// Returns the index of the first of eight bytes that may belong to a class, if any.
fn first_special(eight: [u8; 8]) -> Option<usize> {
    const EACH: u64 = u64::MAX / 255;
    const HIGH: u64 = EACH * 0x80;
    let eight = u64::from_le_bytes(eight);
    // Of the bytes below the bound, the first has its high bit set; it was clear before.
    let below = |bytes: u64, bound: u8| bytes.wrapping_sub(EACH * u64::from(bound)) & !bytes;
    let equals = below(eight ^ (EACH * u64::from(b'=')), 1);
    let greater = below(eight ^ (EACH * u64::from(b'>')), 1);
    let special = (below(eight, b' ' + 1) | equals | greater) & HIGH;
    (special != 0).then(|| special.trailing_zeros() as usize / 8)
}

/// A line and where its first word ends.
struct Words<'a> {
    bytes: &'a [u8],
    first: usize,
    /// Where the second word begins.
    second: usize,
    /// The classes of the first word's bytes: nearly always none, and then no search is needed.
    classes: u8,
}

impl<'a> Words<'a> {
    /// Finds the end of the first word and the start of the second, and the classes of the first word's
    /// bytes.
    #[inline(always)]
    fn new(bytes: &'a [u8]) -> Words<'a> {
        let mut first = 0;
        let mut classes = 0;
        while first < bytes.len() {
            // Skips eight bytes at a time while none of them is special.
            if let Some(eight) = bytes[first..].first_chunk() {
                match first_special(*eight) {
                    Some(place) => first += place,
                    None => {
                        first += 8;
                        continue;
                    }
                }
            }

            // Classes are bit flags, so their union records which special characters the word contains.
            let class = CLASSES[bytes[first] as usize];
            if class == BLANK {
                break;
            }
            classes |= class;
            first += 1;
        }

        Words {
            bytes,
            first,
            second: skip(bytes, first),
            classes,
        }
    }

    /// Finds `name = expression` where nothing else is possible, which covers most lines.
    #[inline]
    fn plain_property(&self) -> Option<(usize, usize)> {
        let is_plain = self.classes & EQUALS == 0
            && self.bytes.get(self.second) == Some(&b'=')
            && self.bytes.get(self.second + 1) != Some(&b'>')
            && self.second > self.first;
        if !is_plain {
            return None;
        }
        let start = skip(self.bytes, self.second + 1);
        (start < self.bytes.len()).then_some((self.first, start))
    }

    /// Returns whether the line can be nothing else if it is a node.
    fn is_plain_node(&self) -> bool {
        self.classes == 0 && !matches!(self.bytes.get(self.second), Some(b'=' | b'-'))
    }

    /// Returns whether the first word may contain `sign`.
    fn may_hold(&self, sign: &[u8]) -> bool {
        let needed = sign.iter().fold(0, |all, byte| all | CLASSES[*byte as usize]);
        self.classes & needed == needed
    }

    /// Finds where the name ends and `sign` begins so that `rest` accepts the text after the sign: at the beginning of
    /// the second word, or else as far right as possible in the first word.
    ///
    /// Only the two rightmost signs of the first word can differ in the words that follow them (whether or
    /// not part of the word is left), so a third need not be checked.
    fn split<T>(&self, sign: &[u8], rest: impl Fn(usize) -> Option<T>) -> Option<(usize, T)> {
        if self.bytes[self.second..].starts_with(sign)
            && let Some(found) = rest(self.second + sign.len())
        {
            return Some((self.first, found));
        }
        if !self.may_hold(sign) {
            return None;
        }
        let mut end = self.first;
        for _ in 0..2 {
            let place = self.bytes[1.min(end)..end]
                .windows(sign.len())
                .rposition(|window| window == sign)?
                + 1;
            if let Some(found) = rest(place + sign.len()) {
                return Some((place, found));
            }
            end = place;
        }
        None
    }

    fn property_link(&self) -> Option<(usize, usize, usize)> {
        let (name, (start, end)) = self.split(b"=>", |after| self.target(after))?;
        Some((name, start, end))
    }

    /// Accepts one or two words; a third that begins with a slash is dropped, as in zc.zk.
    fn target(&self, after: usize) -> Option<(usize, usize)> {
        let length = self.bytes.len();
        let start = skip(self.bytes, after);
        if start == length {
            return None;
        }
        let first = word_end(self.bytes, start);
        if first == length {
            return Some((start, first));
        }
        let second = word_end(self.bytes, skip(self.bytes, first));
        if second == length {
            return Some((start, second));
        }
        let third = skip(self.bytes, second);
        let dropped =
            self.bytes[third] == b'/' && third + 1 < length && word_end(self.bytes, third) == length;
        dropped.then_some((start, second))
    }

    fn property(&self) -> Option<(usize, usize)> {
        self.split(b"=", |after| {
            Some(skip(self.bytes, after)).filter(|start| *start < self.bytes.len())
        })
    }

    fn symlink(&self) -> Option<(usize, usize)> {
        self.split(b"->", |after| {
            let start = skip(self.bytes, after);
            (start < self.bytes.len() && word_end(self.bytes, start) == self.bytes.len()).then_some(start)
        })
    }

    /// Returns where the name ends and where the type begins.
    fn node(&self) -> Option<(usize, Option<usize>)> {
        if self.bytes[0] != b'/' || self.first < 2 {
            return None;
        }
        if self.first == self.bytes.len() {
            return Some((self.first, None));
        }
        let kind = |after: usize| Some(skip(self.bytes, after)).filter(|start| *start < self.bytes.len());
        if self.bytes[self.second] == b':'
            && let Some(start) = kind(self.second + 1)
        {
            return Some((self.first, Some(start)));
        }
        // Something follows the first word, so a colon in it always has a type.
        let colon = self.bytes[2..self.first].iter().rposition(|byte| *byte == b':')? + 2;
        Some((colon, kind(colon + 1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(content: &str) -> String {
        match read(content) {
            Line::PropertyLink { name, target } => format!("{name}|=>|{target}"),
            Line::Property { name, expression } => format!("{name}|=|{expression}"),
            Line::QuotedProperty { key, expression } => format!("{key}|quoted =|{expression}"),
            Line::Symlink { name, target } => format!("{name}|->|{target}"),
            Line::Node { name, kind: None } => format!("/|{name}"),
            Line::Node {
                name,
                kind: Some(kind),
            } => format!("/|{name}|:|{kind}"),
            Line::BadLink => "bad link".to_owned(),
            Line::Unrecognized => "?".to_owned(),
        }
    }

    #[test]
    fn word_wise_scan_finds_the_first_special_byte() {
        let is_special = |byte: u8| CLASSES[byte as usize] != 0 || byte < b' ';
        for byte in 0..=u8::MAX {
            for place in 0..8 {
                let mut eight = *b"/a!\xff?<~0";
                eight[place] = byte;
                assert_eq!(
                    first_special(eight),
                    is_special(byte).then_some(place),
                    "{byte} {place}"
                );
                for later in b" !=>?\x1f\x80" {
                    eight[place + 1..].fill(*later);
                    let first = eight.iter().position(|byte| is_special(*byte));
                    assert_eq!(first_special(eight), first, "{eight:?}");
                }
            }
        }
    }

    #[test]
    fn names_are_matched_greedily_as_in_zc_zk() {
        for (content, meaning) in [
            ("a='x=y'", "a='x|=|y'"),
            ("a='x = 1'", "a='x|=|1'"),
            ("a ='x=y'", "a|=|'x=y'"),
            ("a = 'x=y'", "a|=|'x=y'"),
            ("a==1", "a=|=|1"),
            ("a=b=1", "a=b|=|1"),
            ("x==", "x|=|="),
            ("=1", "?"),
            ("= 1", "?"),
            ("== 1", "=|=|1"),
            ("= = 1", "=|=|1"),
            ("a=x =", "a|=|x ="),
            ("x =", "?"),
            ("x->/a=1", "x->/a|=|1"),
            ("x -> /a=1", "x|->|/a=1"),
            ("a->b->c", "a->b|->|c"),
            ("a->b-> c", "a->b|->|c"),
            ("a->b->", "a|->|b->"),
            ("a-> b c", "bad link"),
            ("-> x", "bad link"),
            ("->-> x", "->|->|x"),
            ("x -> /y # c", "bad link"),
            ("/a=1", "/a|=|1"),
            ("/a->b", "/a|->|b"),
            ("/a:x=y", "/a:x|=|y"),
            ("/a : x=y", "/|a|:|x=y"),
            ("/a:b", "/|a:b"),
            ("/a :b", "/|a|:|b"),
            ("/a: b", "/|a|:|b"),
            ("/a:b:c d", "/|a:b|:|c d"),
            ("/a:b c", "/|a|:|b c"),
            ("/: b", "?"),
            ("/:: b", "/|:|:|b"),
            ("/a:", "/|a:"),
            ("/a :", "?"),
            ("/a ::", "/|a|:|:"),
            ("/a : :", "/|a|:|:"),
            ("/a : t # c", "/|a|:|t # c"),
            ("/a # c", "?"),
            ("/", "?"),
            ("//", "/|/"),
            ("/\u{e9} : \u{e9}", "/|\u{e9}|:|\u{e9}"),
            ("p => /b q", "p|=>|/b q"),
            ("p=>/b q", "p|=>|/b q"),
            ("p =>/b   q", "p|=>|/b   q"),
            ("p => /a b /c", "p|=>|/a b"),
            ("p => /a b /", "p|=|> /a b /"),
            ("p => /a b c", "p|=|> /a b c"),
            ("p => /a /b /c d", "p|=|> /a /b /c d"),
            ("p => /a #c", "p|=>|/a #c"),
            ("p =>", "p|=|>"),
            ("=> x", "?"),
            ("a=>b=>", "a|=>|b=>"),
            ("a=>b=> c", "a=>b|=>|c"),
            ("a=>b=> c d e", "a=>b|=|> c d e"),
            ("a=>b=> c d /e", "a=>b|=>|c d"),
            ("=>=> x", "=>|=>|x"),
            ("foo", "?"),
            ("\"a b\" = 1", "\"a b\"|quoted =|1"),
            ("'a  b'=1", "'a  b'|quoted =|1"),
            ("'' '#a' = 1", "'' '#a'|quoted =|1"),
            ("u'a b' = 1", "u'a b'|quoted =|1"),
            ("/ 'a b'", "/|a b"),
            ("/ \"ds='1'\" : a b", "/|ds='1'|:|a b"),
            ("/ 'a' b", "?"),
            ("/ 'a' :", "?"),
            ("/ ''", "?"),
            ("/ 'a", "?"),
            ("/ a", "?"),
            ("/'a b'", "?"),
            ("/'a'", "/|'a'"),
            ("'a b' =", "?"),
            ("'a b' c = 1", "?"),
            ("'a b = 1", "?"),
            // zc.zk reads these.
            ("'a' = 1", "'a'|=|1"),
            ("'a=1 #' = 1", "'a|=|1 #' = 1"),
            ("'a ->'=1", "'a|->|'=1"),
        ] {
            assert_eq!(said(content), meaning, "{content}");
        }
    }
}
