//! Finds secrets that follow a keyword instead of `=` or `:`: directives of configuration files, `.netrc`, and SQL.

use super::Scan;

/// Directives that set the variable or option that the next word names.
const DIRECTIVES: [&str; 13] = [
    "add_header",
    "arg",
    "define",
    "env",
    "export",
    "fastcgi_param",
    "option",
    "proxy_set_header",
    "set",
    "setenv",
    "setx",
    "uwsgi_param",
    "var",
];

/// Keywords whose argument can be followed by a password: `login me password x`.
const BEFORE_LOGIN: [&str; 5] = ["account", "login", "machine", "user", "username"];

/// A word of a line, with its context.
struct Word<'a> {
    text: &'a str,
    /// How many words are before it.
    place: usize,
    /// The words before it, the nearest first.
    before: [&'a str; 4],
    /// The rest of the line, without blanks at its ends.
    rest: &'a str,
}

impl Scan<'_> {
    /// Scans the line that begins at `start`, and returns the offset at which to continue; its pairs are scanned later.
    pub(super) fn begin_line(&mut self, start: usize) -> usize {
        let end = self.end_of_line(start);
        let line = &self.text[start..end];
        // A header such as `[credentials]` makes the values below it secret.
        self.section(line);
        if self.extra.names.is_empty() && !self.leads.has_key_part_in(start..end) {
            return start;
        }

        // Each word is judged with its index in the line and the four words before it, nearest first.
        let mut before = [""; 4];
        let mut place = 0;
        let mut at = 0;
        while let Some(gap) = line[at..].find(|it: char| !it.is_ascii_whitespace()) {
            let length = line[at + gap..].find(|it: char| it.is_ascii_whitespace());
            let Some(length) = length else { break };
            let text = &line[at + gap..at + gap + length];
            at += gap + length;
            let rest = line[at..].trim_ascii();

            let word = Word {
                text,
                place,
                before,
                rest,
            };
            if let Some(length) = self.secret_behind(&word) {
                let from = at + line[at..].len() - line[at..].trim_ascii_start().len();
                let quote = usize::from(rest.starts_with(['"', '\'']));
                at = from + length;
                self.add(text, start + from + quote..start + at);
            }

            before = [text, before[0], before[1], before[2]];
            place += 1;
        }
        start
    }

    /// Returns the length of the secret that follows a word, with the quote that it begins with.
    fn secret_behind(&self, word: &Word<'_>) -> Option<usize> {
        let rest = word.rest;
        if rest.is_empty() || rest.starts_with([':', '=']) || rest.starts_with("}}") {
            return None;
        }

        let first = rest
            .find(|it: char| it.is_ascii_whitespace())
            .unwrap_or(rest.len());
        let quote = rest.chars().next().filter(|it| matches!(it, '"' | '\''));
        let length = match quote {
            Some(quote) => rest[1..].find(quote).map_or(rest.len(), |length| 1 + length),
            None => first,
        };

        let is = |word: &str, one_of: &[&str]| one_of.iter().any(|it| word.eq_ignore_ascii_case(it));
        let is_sql = is(word.text, &["by", "as"]) && word.before.iter().any(|it| is(it, &["identified"]));
        // In SQL, the secret follows `IDENTIFIED BY`, but in `IDENTIFIED BY PASSWORD 'x'` it comes later.
        if is_sql && !is(&rest[..length], &["password"]) {
            return Some(length);
        }

        // Without `=` or `:`, only quotes or the word's position tell a setting from a sentence.
        let name = word.text.trim_matches(['"', '\'']);
        let is_name = |name: &str| {
            !name.starts_with(['-', '#', '<'])
                && name
                    .chars()
                    .all(|it| it.is_alphanumeric() || matches!(it, '_' | '-' | '.' | '/'))
        };
        let behind = rest[length..].trim_start();
        let is_last = behind.is_empty() || behind.starts_with('#');
        let is_identifier = || name.contains(['_', '-', '.']) || !name.contains(|it: char| it.is_lowercase());
        // After a directive, as in `ENV PASSWORD x y`, the rest of the line is the value.
        let is_set = word.place == 1 && is(word.before[0], &DIRECTIVES);
        // The other forms are `password "x"`, `login me password x`, and a short line like `password x`.
        let may_be_followed = quote.is_some()
            || is_set
            || is(word.before[1], &BEFORE_LOGIN)
            || (is_last && (word.place == 0 || (word.place == 1 && is_identifier())));
        if !may_be_followed || !is_name(name) || !self.looks_secret(name) {
            return None;
        }
        Some(if is_set { rest.len() } else { length })
    }
}
