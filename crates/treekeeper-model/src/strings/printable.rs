//! Makes untrusted text safe to print: control characters can drive a terminal, and invisible ones can mislead a
//! reader.

use std::borrow::Cow;

/// Returns `text` with control, bidirectional and invisible characters written as `\u{..}`.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.chars().any(unprintable) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len() + 16);
    for (character, is_hidden) in with_hidden(text) {
        match character {
            '\n' => shown.push_str("\\n"),
            '\t' => shown.push_str("\\t"),
            '\r' => shown.push_str("\\r"),
            other if is_hidden => shown.extend(other.escape_unicode()),
            other => shown.push(other),
        }
    }
    Cow::Owned(shown)
}

/// Returns each character with whether it must be escaped here. Within an emoji, invisible characters choose the glyph.
pub fn with_hidden(text: &str) -> impl Iterator<Item = (char, bool)> {
    const AS_EMOJI: char = '\u{fe0f}';
    const JOINER: char = '\u{200d}';
    const KEYCAP: char = '\u{20e3}';
    text.char_indices().map(|(at, character)| {
        let before = &text[..at];
        let after = &text[at + character.len_utf8()..];
        let is_of_emoji = match character {
            AS_EMOJI => before.ends_with(is_pictograph) || after.starts_with(KEYCAP),
            JOINER => {
                before
                    .strip_suffix(AS_EMOJI)
                    .unwrap_or(before)
                    .ends_with(is_pictograph)
                    && after.starts_with(is_pictograph)
            }
            _ => false,
        };
        (character, unprintable(character) && !is_of_emoji)
    })
}

/// Returns whether a character is in one of the ranges of symbols that have an emoji form.
fn is_pictograph(character: char) -> bool {
    matches!(u32::from(character), 0xA9 | 0xAE | 0x203C | 0x2049 | 0x2122 | 0x2139 | 0x2194..=0x2BFF | 0x3030 | 0x303D | 0x3297 | 0x3299 | 0x1F000..=0x1FAFF)
}

/// Returns `text` in quotes, safe to print.
///
/// `{:?}` is unsuitable: it keeps some invisible characters, and would escape already escaped text again.
pub fn quoted(text: &str) -> String {
    format!("\"{}\"", printable(text).replace('"', "\\\""))
}

/// Returns equivalent JSON in which unprintable characters use JSON's own escapes; line ends are kept.
pub fn printable_json(json: &str) -> Cow<'_, str> {
    let bad = |character: char| character != '\n' && unprintable(character);
    if !json.chars().any(bad) {
        return Cow::Borrowed(json);
    }
    let mut shown = String::with_capacity(json.len() + 16);
    for character in json.chars() {
        if !bad(character) {
            shown.push(character);
            continue;
        }
        for unit in character.encode_utf16(&mut [0; 2]) {
            shown.push_str(&format!("\\u{unit:04x}"));
        }
    }
    Cow::Owned(shown)
}

/// Returns whether a character must be escaped for printing: it moves the cursor, reorders or annotates text, or is
/// invisible.
///
/// This is the only list of such characters: no name or link target may contain one, and every output escapes them.
/// They are the control characters, the line and paragraph separators, the bidirectional controls, the interlinear
/// annotations, and Unicode's Default_Ignorable_Code_Point (DerivedCoreProperties.txt of Unicode 16), which nearly all
/// fonts draw as nothing.
pub fn unprintable(character: char) -> bool {
    character.is_control()
        || matches!(
            u32::from(character),
            0xAD | 0x34F
                | 0x61C
                | 0x115F..=0x1160
                | 0x17B4..=0x17B5
                | 0x180B..=0x180F
                | 0x200B..=0x200F
                | 0x2028..=0x202E
                | 0x2060..=0x206F
                | 0x3164
                | 0xFE00..=0xFE0F
                | 0xFEFF
                | 0xFFA0
                | 0xFFF0..=0xFFFB
                | 0x1BCA0..=0x1BCA3
                | 0x1D173..=0x1D17A
                | 0xE0000..=0xE0FFF
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_and_bidi_characters_are_escaped() {
        assert_eq!(printable("a\x1b[31m\u{202E}b\n"), "a\\u{1b}[31m\\u{202e}b\\n");
        assert!(matches!(printable("plain é"), Cow::Borrowed(_)));
    }

    #[test]
    fn quoting_escapes_quotes_without_double_escaping() {
        assert_eq!(quoted("a\u{3164}\"b"), r#""a\u{3164}\"b""#);
        assert_eq!(quoted(r"a\u{3164}b"), r#""a\u{3164}b""#);
    }

    #[test]
    fn escaped_json_parses_to_the_same_value() {
        let json = serde_json::json!({ "a\u{202e}": "b\u{e0001}\u{ad}\u{9b}\n\u{e9}" });
        let text = format!("{json:#}\n");
        let shown = printable_json(&text);
        assert!(
            shown.contains("a\\u202e") && shown.contains("b\\udb40\\udc01\\u00ad\\u009b\\n\u{e9}"),
            "{shown}"
        );
        assert_eq!(serde_json::from_str::<serde_json::Value>(&shown).ok(), Some(json));
    }

    #[test]
    fn invisible_characters_are_escaped() {
        let unseen = "\u{ad}\u{34f}\u{61c}\u{115f}\u{1160}\u{17b4}\u{180b}\u{180e}\u{200b}\u{2028}\u{2060}\u{2065}\
                      \u{3164}\u{fe00}\u{fe0f}\u{feff}\u{ffa0}\u{fff9}\u{1bca0}\u{1d173}\u{e0001}\u{e0100}";
        for character in unseen.chars() {
            let name = format!("a{character}b");
            let written = format!("a\\u{{{:x}}}b", u32::from(character));
            assert_eq!(printable(&name), written);
            assert!(crate::ZnodePath::parse(&format!("/{name}")).is_err(), "{written}");
        }
        assert_eq!(printable("naïve 日本 ᄀ \u{a0}"), "naïve 日本 ᄀ \u{a0}");
    }

    #[test]
    fn invisible_characters_are_preserved_only_within_emoji() {
        for emoji in [
            "\u{267b}\u{fe0f}",
            "\u{1f9d1}\u{200d}\u{1f4bb}",
            "1\u{fe0f}\u{20e3}",
            "\u{2764}\u{fe0f}\u{200d}\u{1f525}",
        ] {
            assert_eq!(printable(emoji), emoji);
        }
        for hidden in [
            "a\u{fe0f}",
            "a\u{200d}b",
            "\u{267b}\u{fe0f}\u{fe0f}",
            "\u{267b}\u{200d}a",
        ] {
            assert!(printable(hidden).contains("\\u{"), "{hidden:?}");
        }
    }
}
