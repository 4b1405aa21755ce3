//! Finds secret keys inside texts: `key=value`, JSON, YAML, XML, properties, connection strings, command lines and
//! source code.
//!
//! The text is not parsed, because it may be malformed, truncated or a mix of formats. An unclosed value ends with its
//! line and its continuation lines, so a mask never covers the rest of a file.

mod content;
mod options;
mod places;
mod tags;
mod value;
mod words;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Range;

use super::credentials::{is_credential, may_name_credential};
use super::harmless::is_harmless;
use super::leads::Leads;
use super::names::{is_configured, is_exempt, looks_secret};
use crate::SecretNames;

/// The maximum number of bytes of a key that are examined.
const KEY_BYTES_MAX: usize = 200;

/// The keys of name-value pairs: the keys that hold the name, and the sibling keys that hold the value.
pub(super) const NAMES: [&str; 5] = ["name", "key", "id", "property", "parameter"];
const VALUES: [&str; 5] = ["value", "val", "default", "string", "content"];

/// URL parameters that grant access to anyone who has the URL.
const QUERY_KEYS: [&str; 7] = [
    "auth",
    "code",
    "hmac",
    "key",
    "sig",
    "signature",
    "x-amz-signature",
];

/// Adds the values in `text` whose keys look secret.
pub(super) fn find(text: &str, leads: &Leads, extra: &SecretNames, found: &mut Vec<Range<usize>>) {
    // Fast path for nearly every text.
    if extra.names.is_empty() && !leads.has_key_part() && !may_grant_access(text.as_bytes()) {
        return;
    }

    let mut scan = Scan {
        text,
        bytes: text.as_bytes(),
        leads,
        extra,
        found,
        named: None,
        value: None,
        unnamed_content: None,
        tag: 0,
        closing_tags: None,
        section_bytes: 0,
        named_before_comment: None,
        unclosed: Cell::new(0),
        line: (0, 0),
        is_section_secret: false,
        // In a JAAS login configuration, `user_admin="x"` sets a password.
        is_jaas: is_jaas(text.as_bytes()),
        // These are the ranges of Kubernetes `Secret` manifests, whose data are secret under any key.
        manifests: places::manifests(text),
    };
    // In a word list, such as Solr's synonyms, "password" is an ordinary word, so only `key=value` counts.
    if extra.is_word_list {
        return scan.assignments();
    }

    // Jump to each byte that can introduce a value, and scan the syntax that it suggests.
    let mut at = scan.begin_line(0);
    while let Some(length) = scan.bytes[at..]
        .iter()
        .position(|byte| matches!(byte, b':' | b'=' | b'<' | b'>' | b'-' | b'(' | b'\n'))
    {
        let place = at + length;
        at = match scan.bytes[place] {
            b':' | b'=' => scan.pair(place),
            b'<' => scan.element(place),
            b'>' => scan.end_of_tag(place),
            b'-' => scan.option(place),
            b'(' => scan.call(place),
            _ => scan.begin_line(place + 1),
        };
        // Always advance, because the match may be empty.
        at = at.max(place + 1);
    }
}

/// Returns whether a text may hold an option that takes a password, or a signed URL.
fn may_grant_access(text: &[u8]) -> bool {
    let is_query_key = |sign: usize| QUERY_KEYS.iter().any(|key| ends_in(&text[..sign], key));
    options::may_log_in(text) || memchr::memchr_iter(b'=', text).any(is_query_key)
}

fn is_jaas(text: &[u8]) -> bool {
    memchr::memmem::find(text, b"LoginModule").is_some()
}

/// Returns whether a text ends in a word, in any case.
fn ends_in(text: &[u8], word: &str) -> bool {
    let start = text.len().checked_sub(word.len());
    start.is_some_and(|start| text[start..].eq_ignore_ascii_case(word.as_bytes()))
}

struct Scan<'a> {
    text: &'a str,
    bytes: &'a [u8],
    leads: &'a Leads,
    extra: &'a SecretNames,
    found: &'a mut Vec<Range<usize>>,
    /// A secret-looking name that was given as a value, with its offset: `name: DB_PASSWORD`.
    named: Option<(usize, &'a str)>,
    /// The last value that has no name yet: `{"value": "x", "name": "DB_PASSWORD"}`.
    value: Option<Range<usize>>,
    /// The same for an XML element: `<value>x</value><name>password</name>`.
    unnamed_content: Option<content::Content>,
    /// Where the last tag begins.
    tag: usize,
    /// The offsets of all closing tags by name, computed on first use.
    closing_tags: Option<BTreeMap<&'a str, Vec<usize>>>,
    /// The bytes that were searched for the ends of XML comments and CDATA sections.
    section_bytes: usize,
    /// The end of the current XML comment, and the name that was waiting for its value before it.
    named_before_comment: Option<(usize, &'a str)>,
    /// How many quotes and brackets were never closed.
    unclosed: Cell<usize>,
    /// The start of a line, and the offset up to which no other line starts; cached because a line may be the whole
    /// text.
    line: (usize, usize),
    /// Whether the name of the current section marks it as secret: `[credentials]`.
    is_section_secret: bool,
    is_jaas: bool,
    /// Where documents of the kind `Secret` are.
    manifests: Vec<Range<usize>>,
}

/// A key in front of a `:` or `=`.
struct Key<'a> {
    name: &'a str,
    start: usize,
    is_quoted: bool,
}

impl<'a> Scan<'a> {
    fn looks_secret(&self, name: &str) -> bool {
        looks_secret(name, self.extra)
    }

    /// Adds a value that its name or context calls a secret, and returns its end; `None` if it is harmless.
    fn add(&mut self, name: &str, value: Range<usize>) -> Option<usize> {
        let end = self
            .is_secret(name, &self.text[value.clone()])
            .then_some(value.end)?;
        self.found.push(value);
        Some(end)
    }

    fn is_secret(&self, name: &str, value: &str) -> bool {
        is_configured(name, self.extra) || !self.is_harmless(name, value)
    }

    /// Returns whether a scalar is harmless, or every entry of a block of YAML or an object of JSON.
    fn is_harmless(&self, name: &str, value: &str) -> bool {
        let scalar = |name: &str, value: &str| {
            // A comment behind a value describes it.
            let value = value
                .split(" #")
                .next()
                .filter(|it| !it.starts_with("# "))
                .unwrap_or_default();
            is_exempt(name, self.extra)
                || (is_harmless(name, unquoted(value)) && !is_configured(name, self.extra))
        };

        // `{{` begins a template's placeholder, not an object.
        let (first, below) = value.split_once('\n').unwrap_or((value, ""));
        let is_object = first.starts_with('{') && value.ends_with('}') && !first.starts_with("{{");
        if !is_object && !scalar(name, first) {
            return false;
        }

        let entries = if is_object {
            &value[1..value.len() - 1]
        } else {
            below
        };
        let mut entries =
            entries.split(|character| character == '\n' || (is_object && ",{}".contains(character)));
        entries.all(|entry| {
            let entry = entry.trim().trim_start_matches("- ");
            let pair = entry
                .split_once(':')
                .filter(|(_, value)| is_object || value.is_empty() || value.starts_with(' '));
            entry.is_empty()
                || entry.starts_with('#')
                || pair.is_some_and(|(key, value)| scalar(unquoted(key), value))
        })
    }

    /// Scans a word list, in which only `key=value` can be a secret.
    fn assignments(&mut self) {
        let mut done = 0;
        for sign in memchr::memchr_iter(b'=', self.bytes) {
            // `=>` maps a word to its synonyms, and a number is its weight.
            let rest = self.bytes[sign + 1..].trim_ascii_start();
            let is_of_word = rest.starts_with(b">") || matches!(rest, [b'0'..=b'9', b'.', ..]);
            if sign >= done && !is_of_word {
                done = self.pair(sign);
            }
        }
    }

    /// Scans a key and its value, and returns the offset at which to continue.
    fn pair(&mut self, sign: usize) -> usize {
        let Some(key) = self.key(sign) else {
            return sign + 1;
        };

        if self.looks_secret(key.name)
            || self.is_of_two_words(&key)
            || self.is_nested_key(&key)
            || self.is_jaas_user(&key)
            || self.is_in_query(&key)
            || self.is_in_secret_place(&key)
        {
            let mut value = self.value(&key, sign);
            let behind = value.end + self.blanks(value.end);
            if self.bytes[sign] == b':' && self.bytes.get(behind) == Some(&b'=') {
                // It was a type: `password: String = "x"`.
                value = self.value(&key, behind);
            }
            return self.add(key.name, value).unwrap_or(sign + 1);
        }
        // Under an ambiguous name, such as `auth` or `key`, the form of the value decides.
        if let Some(value) = self.credential(&key, sign) {
            self.found.push(value.clone());
            return value.end;
        }

        // One pair can name the secret that another holds, in either order: `name: password`, `value: x`.
        let name = key
            .name
            .rsplit(['.', ':'])
            .next()
            .unwrap_or_default()
            .to_ascii_lowercase();
        if NAMES.contains(&name.as_str()) {
            let value = self.value(&key, sign);
            let named = unquoted(&self.text[value.clone()]).trim_end_matches(['/', '>']);
            if self.looks_secret(named) {
                self.named = Some((value.start, named));
                // Only within the same object.
                let between = |value: &Range<usize>| self.text.get(value.end..key.start).unwrap_or_default();
                let beside = |value: &Range<usize>| !between(value).contains(['{', '}', '<']);
                if let Some(value) = self.value.take().filter(beside) {
                    self.add(named, value);
                }
            } else {
                self.named = None;
            }
        } else if VALUES.contains(&name.as_str()) {
            let value = self.value(&key, sign);
            if let Some((_, named)) = self.named.take() {
                return self.add(named, value).unwrap_or(sign + 1);
            }
            self.value = Some(value);
        }
        sign + 1
    }

    /// Returns the value of a key if it is a credential, although the key alone does not say so.
    fn credential(&self, key: &Key<'_>, sign: usize) -> Option<Range<usize>> {
        const VALUE_BYTES_MAX: usize = 2_000;
        if !may_name_credential(key.name) {
            return None;
        }

        let rest = &self.text[sign + 1..];
        let rest = rest[..rest.floor_char_boundary(VALUE_BYTES_MAX)].lines().next()?;
        let inside = rest.trim_start_matches([' ', '\t', '"', '\'', '\\']);
        let value = inside
            .split(['"', '\'', '\\', ',', ';', '<'])
            .next()?
            .split(" #")
            .next()?
            .trim_end();
        let start = sign + 1 + rest.len() - inside.len();
        is_credential(key.name, value, self.extra).then_some(start..start + value.len())
    }

    /// Returns the key that ends before `sign`.
    fn key(&self, sign: usize) -> Option<Key<'a>> {
        // `:=`, `+=` and `?=` are signs too.
        let before = self.text[..sign].trim_end_matches([' ', '\t', '+', '?', ':', '!', '|']);
        // `settings['password'] = 'x'`
        let before = before.strip_suffix(']').unwrap_or(before);

        let quote = before
            .bytes()
            .next_back()
            .filter(|byte| matches!(byte, b'"' | b'\'' | b'`'));
        let (start, end) = match quote {
            Some(quote) => {
                // The quotes are escaped if the text is itself inside a string: `\"password\": ...`.
                let end = before[..before.len() - 1].trim_end_matches('\\').len();
                let first = end.saturating_sub(KEY_BYTES_MAX);
                let start = self.bytes[first..end].iter().rposition(|byte| *byte == quote)?;
                (first + start + 1, end)
            }
            None => {
                let in_key = |byte: &u8| {
                    byte.is_ascii_alphanumeric()
                        || !byte.is_ascii()
                        || matches!(byte, b'_' | b'-' | b'.' | b'/' | b'$')
                };
                let first = before.len().saturating_sub(KEY_BYTES_MAX);
                let start = self.bytes[first..before.len()]
                    .iter()
                    .rposition(|byte| !in_key(byte));
                (start.map_or(first, |place| first + place + 1), before.len())
            }
        };

        let name = self.text.get(start..end)?;
        (!name.is_empty()).then_some(Key {
            name,
            start,
            is_quoted: quote.is_some(),
        })
    }

    /// Returns whether a key looks secret with the word before it: `private key: x`.
    fn is_of_two_words(&self, key: &Key<'_>) -> bool {
        if key.is_quoted
            || !key.name.to_ascii_lowercase().starts_with("key") && !key.name.eq_ignore_ascii_case("phrase")
        {
            return false;
        }
        let before = self.text[..key.start].trim_end_matches(' ');
        let start = before
            .rfind(|it: char| !it.is_alphanumeric())
            .map_or(0, |place| place + 1);
        let Some(word) = before.get(start..) else {
            return false;
        };
        before.len() < key.start && self.looks_secret(&format!("{word}_{}", key.name))
    }

    /// Returns whether a key of YAML is `key`, and looks secret with the key that it is nested in: `api.key`.
    fn is_nested_key(&mut self, key: &Key<'_>) -> bool {
        const SIBLINGS_BYTES_MAX: usize = 1_000;
        if key.name != "key" {
            return false;
        }
        let line = self.line_of(key.start);
        let column = key.start - line;
        if column == 0 || self.bytes[line..key.start].iter().any(|byte| *byte != b' ') {
            return false;
        }
        let above = &self.text[self
            .text
            .ceil_char_boundary(line.saturating_sub(SIBLINGS_BYTES_MAX))
            ..line];
        let is_outer = |line: &&str| !line.trim().is_empty() && line.len() - line.trim_start().len() < column;
        let parent = above
            .lines()
            .rfind(is_outer)
            .and_then(|line| line.trim().strip_suffix(':'));
        parent.is_some_and(|parent| self.looks_secret(&format!("{parent}.key")))
    }

    /// Returns whether a key sets a password in a JAAS login module: `user_admin="x"`.
    fn is_jaas_user(&self, key: &Key<'_>) -> bool {
        self.is_jaas && key.name.starts_with("user_")
    }

    /// Returns whether a key is a URL parameter that grants access: `?sig=x`.
    fn is_in_query(&self, key: &Key<'_>) -> bool {
        let before = &self.bytes[..key.start];
        // JSON may hold `&` as `\u0026`, and XML as `&amp;`.
        let name = key.name.strip_prefix("u0026").unwrap_or(key.name);
        let is_parameter = name.len() < key.name.len()
            || matches!(before.last(), Some(b'?' | b'&'))
            || before.ends_with(b"&amp;");
        is_parameter && QUERY_KEYS.iter().any(|it| name.eq_ignore_ascii_case(it))
    }

    /// Scans a call whose arguments are a name and a value, as in `define('DB_PASSWORD', 'x')`, or whose own name looks
    /// secret, as in `setPassword("x")`. Returns the offset at which to continue.
    fn call(&mut self, open: usize) -> usize {
        let inside = open + 1;
        let start = inside + self.blanks(inside);
        let Some(quote @ (b'"' | b'\'' | b'`')) = self.bytes.get(start).copied() else {
            return inside;
        };

        let end = self.bytes.len().min(start + 1 + KEY_BYTES_MAX);
        let length = memchr::memchr2(quote, b'\n', &self.bytes[start + 1..end]);
        let called = self
            .key(open)
            .filter(|key| !key.is_quoted && key.start + key.name.len() == open);
        if let Some(called) = called.filter(|called| self.looks_secret(called.name)) {
            let value = self.value(&called, open);
            let end = value.end;
            self.found.push(value);
            return end;
        }

        // Otherwise the first argument may name the second.
        let Some(name) = length.and_then(|length| self.text.get(start + 1..start + 1 + length)) else {
            return inside;
        };
        let behind = start + 1 + name.len() + 1;
        let comma = behind + self.blanks(behind);
        if self.bytes.get(comma) != Some(&b',') || !self.looks_secret(name) {
            return inside;
        }

        let key = Key {
            name,
            start: start + 1,
            is_quoted: true,
        };
        let value = self.value(&key, comma);
        self.add(name, value).unwrap_or(inside)
    }

    /// Returns how many blanks there are from `start` on.
    fn blanks(&self, start: usize) -> usize {
        let rest = self.bytes.get(start..).unwrap_or_default();
        rest.iter().take_while(|byte| byte.is_ascii_whitespace()).count()
    }
}

fn unquoted(text: &str) -> &str {
    text.trim().trim_matches(['"', '\'', '\\', ','])
}
