//! Sentences in Markdown that can't trigger anything on the code host.
//!
//! A sentence can quote a repository, so only plain words and numbers are written as they are. Every other word goes
//! into a code span, where no HTML, mention or link is interpreted.

use treekeeper_model::{Phrase, SpanKind, abridged, printable};
use treekeeper_plan::display::escaped;

/// The characters that are kept of each end of a name: a path or a key can be as long as a file.
const NAME_END_MAX: usize = 60;
/// The characters that are kept of each end of a sentence.
const SENTENCE_END_MAX: usize = 400;
/// The sign between an old and a new value.
const ARROW: &str = "->";

/// Returns a phrase as prose, with its names and commands as code.
pub(super) fn sentence(phrase: &Phrase) -> String {
    let mut out = String::new();
    for (text, kind) in phrase.pieces() {
        let piece = match kind {
            SpanKind::Name => code(text),
            SpanKind::Command(command, _) => span(&command.to_string()),
            _ => prose(text),
        };
        // Adjacent code spans would merge their delimiters.
        if out.ends_with('`') && piece.starts_with('`') {
            out.push(' ');
        }
        out += &piece;
    }
    out
}

/// Returns text as prose. Its paths, settings and values are code, and a long text loses its middle.
pub(super) fn prose(text: &str) -> String {
    let text = abridged(&printable(text), SENTENCE_END_MAX, SENTENCE_END_MAX);
    let words = with_whole_settings(&words(&text));
    let is_arrow = |word: Option<&String>| word.is_some_and(|word| word == ARROW);
    let written = words.iter().enumerate().map(|(place, word)| {
        if word == ARROW {
            return "→".to_owned();
        }
        let inner = word.trim_start_matches('(');
        let bare = inner.trim_end_matches(['.', ',', ':', ';', ')']);
        let is_value = is_arrow(words.get(place + 1)) || is_arrow(words[..place].last());
        let shown = match bare.strip_prefix('`').and_then(|rest| rest.strip_suffix('`')) {
            Some(quoted) => span(quoted),
            None if bare.is_empty() || (is_plain(bare) && !is_value) => bare.to_owned(),
            None => span(bare),
        };
        format!(
            "{}{shown}{}",
            &word[..word.len() - inner.len()],
            &inner[bare.len()..]
        )
    });
    Vec::from_iter(written).join(" ")
}

/// Splits a text at its spaces, except for those between the backticks or the quotation marks that begin a word.
fn words(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut rest = text;
    loop {
        let inner = rest.trim_start_matches('(');
        let quote = inner.chars().next().filter(|first| ['`', '"'].contains(first));
        let quoted = quote.and_then(|quote| inner[1..].find(quote));
        let start = quoted.map_or(0, |length| rest.len() - inner.len() + 1 + length);
        let Some(length) = rest[start..].find(' ') else {
            words.push(rest);
            return words;
        };
        words.push(&rest[..start + length]);
        rest = &rest[start + length + 1..];
    }
}

/// Makes one word of each `KEY = VALUE`.
fn with_whole_settings(words: &[&str]) -> Vec<String> {
    let mut joined: Vec<String> = Vec::new();
    for word in words {
        match joined.last_mut() {
            Some(last) if *word == "=" || last.ends_with(" =") => *last += &format!(" {word}"),
            _ => joined.push((*word).to_owned()),
        }
    }
    joined
}

/// Returns whether a word is one of a language or a number, to which no code host gives a meaning.
fn is_plain(word: &str) -> bool {
    let is_letters = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphabetic());
    // Seven digits can be a commit id.
    let is_digits =
        |part: &str| (1..7).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
    word.split(['-', '\'']).all(is_letters) || word.trim_end_matches('%').split(',').all(is_digits)
}

/// Returns a code span that safely holds any name.
pub(crate) fn code(name: &str) -> String {
    span(&abridged(&escaped(name), NAME_END_MAX, NAME_END_MAX))
}

/// Returns a code span that holds a text in which names are already escaped.
pub(super) fn span(text: &str) -> String {
    let text = printable(text);
    let ticks = "`".repeat(longest_run(&text) + 1);
    let blank = if text.starts_with('`') || text.ends_with('`') || text.trim().is_empty() {
        " "
    } else {
        ""
    };
    format!("{ticks}{blank}{text}{blank}{ticks}")
}

/// Returns the length of the longest run of backticks.
pub(super) fn longest_run(text: &str) -> usize {
    let runs = text.split(|character| character != '`');
    runs.map(str::len).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_cannot_escape_a_code_span() {
        assert_eq!(code("/crm"), "`/crm`");
        assert_eq!(code("a``b"), "```a``b```");
        assert_eq!(code("`"), "`` ` ``");
        assert_eq!(code(" "), "`   `");
        assert_eq!(code("a\nb\u{202e}"), "`a\\nb\\u202e`");
        assert_eq!(code(&"x".repeat(400)).chars().count(), 2 * NAME_END_MAX + 7);
    }

    #[test]
    fn only_plain_words_and_numbers_are_prose() {
        let texts = [
            "the plan deletes 97% of /jobs (30 of 1,031 znodes); the zone's limit is `max`.",
            "pint -> string, so a single-valued field fails",
            "@team <img src=x> #12 GH-12 1234567 :smile: www.example.com [a](b) *a* _b_ $x$ &lt; \\",
            "\"Fix `a` for @ann\" and (`a b`) `open ``` a`b `` \u{202e}",
        ];
        insta::assert_snapshot!(texts.map(prose).join("\n"), @r#"
        the plan deletes 97% of `/jobs` (30 of 1,031 znodes); the zone's limit is `max`.
        `pint` → `string`, so a single-valued field fails
        `@team` `<img` `src=x>` `#12` `GH-12` `1234567` `:smile`: `www.example.com` `[a](b`) `*a*` `_b_` `$x$` `&lt`; `\`
        ``"Fix `a` for @ann"`` and (`a b`) ``` open `` ``` ``a`b`` `  ` `\u{202e}`
        "#);
    }

    #[test]
    fn setting_is_one_code_span() {
        assert_eq!(
            prose("allowed by the commit: reindex = \"the shop\" (ask @ada)"),
            "allowed by the commit: `reindex = \"the shop\"` (ask `@ada`)"
        );
    }
}
