//! Tells sentences in comments from secrets. An assignment in a comment stays a secret.

use std::ops::Range;

use super::{SecretNames, secrets_in};

/// The most text of a finding, or before it, that is looked at.
const CONTEXT_BYTES_MAX: usize = 1_000;

/// Removes the findings that are words of a sentence in a comment.
pub(super) fn remove(text: &str, names: &SecretNames, found: &mut Vec<Range<usize>>) {
    if found.is_empty() {
        return;
    }
    let comments = xml_comments(text);
    found.retain(|range| {
        let Some(value) = text
            .get(range.clone())
            .filter(|value| value.len() <= CONTEXT_BYTES_MAX)
        else {
            return true;
        };
        let before =
            &text[text.ceil_char_boundary(range.start.saturating_sub(CONTEXT_BYTES_MAX))..range.start];
        let line = before.rsplit('\n').next().unwrap_or_default().trim_start();

        let after = &text[range.start..text.floor_char_boundary(range.start + CONTEXT_BYTES_MAX)];
        let rest = after.lines().next().unwrap_or_default();

        let next = comments.partition_point(|comment| comment.end <= range.start);
        let is_comment = comments
            .get(next)
            .is_some_and(|comment| comment.contains(&range.start))
            || ["#", "//", "/*", "* "].iter().any(|mark| line.starts_with(mark));
        // The scan has skipped the value, which can hold an assignment.
        !(is_comment
            && is_prose(
                &line.to_lowercase(),
                if value.len() > rest.len() { value } else { rest },
            )
            && secrets_in(value, names).is_empty())
    });
}

fn xml_comments(text: &str) -> Vec<Range<usize>> {
    let mut comments = Vec::new();
    let mut end = 0;
    while let Some(gap) = text[end..].find("<!--")
        && let Some(length) = text[end + gap..].find("-->")
    {
        let start = end + gap;
        end = start + length;
        comments.push(start..end);
    }
    comments
}

/// Returns whether `value` continues a sentence whose line begins with `before`, which is in lower case.
fn is_prose(before: &str, value: &str) -> bool {
    let value = value.split("-->").next().unwrap_or_default();
    let words: Vec<&str> = value.split_whitespace().collect();
    if !words.first().is_none_or(|word| is_word(word)) {
        return false;
    }

    let mentions = |marks: &[&str]| marks.iter().any(|mark| before.contains(mark));
    let last = before
        .trim_end_matches([' ', '\t', '"', '\''])
        .rsplit([' ', '\t'])
        .next()
        .unwrap_or_default();
    match last.trim_start_matches(|character: char| !character.is_alphanumeric()) {
        "by" | "as" => !mentions(&["create ", "alter ", "grant ", "@"]) && !before.ends_with('\''),
        "basic" | "bearer" => !mentions(&["auth"]),
        // A search engine's tokens are words.
        "token" | "tokens" | "tokens:" => !mentions(&["auth", "api", "access", "secret"]),
        label => label.ends_with(':') && is_sentence(&words),
    }
}

/// Returns whether a text is a word or a name in camel case, and not generated.
fn is_word(text: &str) -> bool {
    let is_plain = |part: &str| {
        let capitals = part.matches(char::is_uppercase).count();
        part.chars().all(char::is_alphabetic) && (capitals <= 1 + part.len() / 5 || capitals == part.len())
    };
    text.len() <= 40
        && text
            .split(|character: char| character.is_ascii_punctuation())
            .all(is_plain)
}

/// Returns whether the words begin as a description does, and not as a passphrase or a value with a remark.
fn is_sentence(words: &[&str]) -> bool {
    const OPENERS: [&str; 16] = [
        "a", "an", "each", "if", "it", "must", "never", "not", "only", "optional", "see", "set", "the",
        "this", "use", "used",
    ];
    words.len() >= 3
        && OPENERS.contains(&words[0].to_lowercase().trim_end_matches(','))
        && words.iter().all(|word| is_word(word) && *word != "is")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_are_secret_only_if_they_contain_a_credential() {
        let is_secret = |comment: &str| {
            !secrets_in(
                &format!("<config>\n  <!-- {comment} -->\n</config>"),
                &SecretNames::default(),
            )
            .is_empty()
        };
        for prose in [
            "Each document is identified by its ISBN",
            "caches are\n identified by name.",
            "basic SearchHandler for the search box",
            "drops the token \"the\"",
            "password: see the vault",
        ] {
            assert!(!is_secret(prose), "{prose}");
        }
        for secret in [
            "password=hunter",
            "old password: hunter",
            "password: correct horse battery staple",
            "password: the old one is hunter",
            "<str name=\"password\">hunter</str>",
            "CREATE USER a IDENTIFIED BY hunter",
            "identified by 'hunter'",
            "Basic dXNlcjpwYXNz",
            "tokens: see password=hunter",
            "token: hunter",
        ] {
            assert!(is_secret(secret), "{secret}");
        }
    }
}
