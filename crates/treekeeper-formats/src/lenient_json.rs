//! The JSON that Solr reads: with comments, single quotes, unquoted words, extra commas, and optional outer braces.

use std::iter::Peekable;
use std::str::Chars;

/// Returns the same data as strict JSON, with each token on its line. A text that Solr refuses stays invalid.
pub fn strict(text: &str) -> String {
    let mut out = String::new();
    let mut rest = text.chars().peekable();
    let mut first = None;
    let mut last = '[';
    let mut has_comma = false;

    while let Some(character) = rest.next() {
        match (character, rest.peek()) {
            ('#', _) | ('/', Some('/')) => while rest.next_if(|it| *it != '\n').is_some() {},
            ('/', Some('*')) => skip_comment(&mut rest, &mut out),
            (',', _) if last != ':' => has_comma = true,
            ('\n', _) => out.push('\n'),
            _ if character.is_whitespace() => out.push(' '),
            _ => {
                if has_comma && !"[{".contains(last) && !"]}".contains(character) {
                    out.push(',');
                } else if !has_comma && last == '"' && character == '{' {
                    out.push(':');
                }
                push_token(character, &mut rest, &mut out);
                first.get_or_insert(character);
                last = out.chars().next_back().unwrap_or(character);
                has_comma = false;
            }
        }
    }

    match first {
        Some('{' | '[') | None => out,
        Some(_) => format!("{{{out}}}"),
    }
}

fn skip_comment(rest: &mut Peekable<Chars<'_>>, out: &mut String) {
    rest.next();
    while let Some(character) = rest.next() {
        match character {
            '*' if rest.next_if_eq(&'/').is_some() => return out.push(' '),
            '\n' => out.push('\n'),
            _ => {}
        }
    }
    // A comment without an end is as invalid as such a string.
    out.push('"');
}

fn push_token(first: char, rest: &mut Peekable<Chars<'_>>, out: &mut String) {
    if first == '"' || first == '\'' {
        return push_string(first, rest, out);
    }

    let is_of_word = |it: &char| it.is_alphanumeric() || "_$.-+".contains(*it);
    let mut word = String::from(first);
    while is_of_word(&first)
        && let Some(next) = rest.next_if(is_of_word)
    {
        word.push(next);
    }
    let is_name = first.is_alphabetic() || "_$".contains(first);
    if is_name && !["true", "false", "null"].contains(&word.as_str()) {
        word = format!("\"{word}\"");
    }
    out.push_str(&word);
}

fn push_string(quote: char, rest: &mut Peekable<Chars<'_>>, out: &mut String) {
    out.push('"');
    while let Some(mut character) = rest.next() {
        if character == quote {
            return out.push('"');
        }
        // Any character can be escaped.
        if character == '\\'
            && let Some(escaped) = rest.next()
        {
            if "\\bfnrtu".contains(escaped) {
                out.extend(['\\', escaped]);
                continue;
            }
            character = escaped;
        }
        if character == '"' || character < ' ' {
            out.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            out.push(character);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn lenient_forms_have_the_data_of_the_strict_one() {
        let expected = json!({"a": {"b": ["it's // \"x\"", -1.5e3, true, "w.x"]}});
        for text in [
            r#"{"a": {"b": ["it's // \"x\"", -1.5e3, true, "w.x"]}}"#,
            "{ // one\n a: { /* two\n */ b: ['it\\'s // \"x\"', -1.5e3,, true, w.x,], }, # three\n}",
            r#""a" {"b": [,"it's \/\/ \"x\"", -1.5e3, true, "w\.x"]}"#,
        ] {
            assert_eq!(
                serde_json::from_str::<Value>(&strict(text)).ok().as_ref(),
                Some(&expected),
                "{text}"
            );
        }
    }

    #[test]
    fn broken_texts_stay_invalid() {
        for text in [
            "{\"a\": {",
            "{\"a\": 1 \"b\": 2}",
            "{\"a\": \"b}",
            "{} /*",
            "{\"a\":,}",
            "[1 2]",
        ] {
            assert!(serde_json::from_str::<Value>(&strict(text)).is_err(), "{text}");
        }
    }
}
