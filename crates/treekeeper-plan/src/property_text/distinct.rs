//! Escaping of characters that make different texts look the same.
//!
//! They are escaped only if nothing else differs, as an escape is harder to read than a letter.

use std::borrow::Cow;

/// Returns `text`, which is safe to print, with escapes if `other` would look the same.
pub(crate) fn distinct<'a>(text: &'a str, other: &str) -> Cow<'a, str> {
    let words = text.trim_end_matches(' ');
    if words.len() < text.len() && words == other.trim_end_matches(' ') {
        return format!("{words}{}", "\\x20".repeat(text.len() - words.len())).into();
    }
    if text.is_ascii() {
        return text.into();
    }
    if is_lookalike(text, other) {
        let pairs = text.chars().zip(other.chars());
        return escaped(pairs.map(|(own, other)| (own, own != other && !own.is_ascii())));
    }
    if has_other_accents(text, other) {
        return escaped(text.chars().map(|it| (it, is_accent(it))));
    }
    text.into()
}

/// Returns a text from its characters and whether each is to be escaped.
fn escaped(characters: impl Iterator<Item = (char, bool)>) -> Cow<'static, str> {
    let mut shown = String::new();
    for (character, is_escaped) in characters {
        if is_escaped {
            shown.push_str(&format!("\\u{:04x}", u32::from(character)))
        } else {
            shown.push(character)
        }
    }
    shown.into()
}

/// Returns whether two texts differ only by how letters with accents are encoded: as one character, or as two.
fn has_other_accents(text: &str, other: &str) -> bool {
    let accents = |text: &str| text.chars().filter(|it| is_accent(*it)).count();
    let without_accented = |text: &str| {
        let next = text.chars().skip(1).chain([' ']);
        let letters = text.chars().zip(next);
        let plain = letters.filter(|(letter, next)| letter.is_ascii() && !is_accent(*next));
        plain.map(|(letter, _)| letter).collect::<String>()
    };
    accents(text) != accents(other) && without_accented(text) == without_accented(other)
}

/// Returns whether two different texts have letters of different alphabets that look the same.
fn is_lookalike(text: &str, other: &str) -> bool {
    text != other && text.chars().map(twin).eq(other.chars().map(twin))
}

/// Returns whether a character is a combining accent.
fn is_accent(character: char) -> bool {
    matches!(character, '\u{300}'..='\u{36f}')
}

/// Returns the ASCII lookalike of a Greek or Cyrillic letter or a dash; any other character is returned unchanged.
fn twin(character: char) -> char {
    match character {
        '\u{2010}'..='\u{2013}' | '\u{2212}' => '-',
        '\u{391}' | '\u{410}' => 'A',
        '\u{392}' | '\u{412}' => 'B',
        '\u{421}' => 'C',
        '\u{395}' | '\u{415}' => 'E',
        '\u{397}' | '\u{41d}' => 'H',
        '\u{399}' | '\u{406}' => 'I',
        '\u{408}' => 'J',
        '\u{39a}' | '\u{41a}' => 'K',
        '\u{39c}' | '\u{41c}' => 'M',
        '\u{39d}' => 'N',
        '\u{39f}' | '\u{41e}' => 'O',
        '\u{3a1}' | '\u{420}' => 'P',
        '\u{405}' => 'S',
        '\u{3a4}' | '\u{422}' => 'T',
        '\u{3a7}' | '\u{425}' => 'X',
        '\u{3a5}' => 'Y',
        '\u{396}' => 'Z',
        '\u{430}' => 'a',
        '\u{441}' => 'c',
        '\u{435}' => 'e',
        '\u{456}' => 'i',
        '\u{458}' => 'j',
        '\u{3bf}' | '\u{43e}' => 'o',
        '\u{440}' => 'p',
        '\u{455}' => 's',
        '\u{445}' => 'x',
        '\u{443}' => 'y',
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn both(one: &str, other: &str) -> String {
        format!("{} | {}", distinct(one, other), distinct(other, one))
    }

    #[test]
    fn visually_identical_characters_are_escaped() {
        assert_eq!(both("a  ", "a "), r"a\x20\x20 | a\x20");
        assert_eq!(both("caf\u{e9}", "cafe\u{301}"), "caf\u{e9} | cafe\\u0301");
        assert_eq!(both("db-1.c\u{43e}m", "db-1.com"), r"db-1.c\u043em | db-1.com");
        assert_eq!(
            both("\u{43e}\u{43d}\u{43e}", "o\u{43d}\u{43e}"),
            "\\u043e\u{43d}\u{43e} | o\u{43d}\u{43e}"
        );
        assert_eq!(both("--all", "\u{2013}all"), r"--all | –all");
        assert_eq!(both("-v", "\u{2013}v"), r"-v | \u2013v");
    }

    #[test]
    fn visibly_different_texts_are_not_escaped() {
        for (one, other) in [
            ("a ", "b "),
            ("caf\u{e9}", "cafe"),
            ("\u{43e}\u{43d}", "\u{43e}\u{43d}\u{430}"),
            ("Zu\u{308}rich 1", "Zu\u{308}rich 2"),
        ] {
            assert_eq!(both(one, other), format!("{one} | {other}"));
        }
    }
}
