//! Recognizes the names of secrets in any spelling: `apiKey`, `API-KEY` and `api.key` are the same name.

use crate::SecretNames;
use crate::leads::Leads;

/// A name is secret if its words, concatenated, contain one of these strings.
const ANYWHERE: [&str; 11] = [
    "password",
    "passwd",
    "passphrase",
    "passcode",
    "passwort",
    "kennwort",
    "motdepasse",
    "pwd",
    "secret",
    "token",
    "credential",
];

/// Continuations that turn a secret word into an unrelated word: `tokenizer`, `secretary`, `passwordless`.
const OTHER_WORDS: [&str; 19] = [
    "ari", "ary", "bucket", "filter", "ing", "ion", "isa", "ise", "ism", "ive", "iza", "ize", "izi", "less",
    "ly", "omics", "ory", "smanager", "stream",
];

/// A name is secret if its last word has one of these suffixes.
const LAST_ENDS: [&str; 2] = ["pass", "pw"];

/// A name is secret if it ends in one of these words.
const LAST: [&str; 9] = [
    "authorization",
    "auths",
    "bearer",
    "cred",
    "creds",
    "jwt",
    "masterauth",
    "mnemonic",
    "psk",
];

/// Words that end in `pass` and mean something else.
const NO_PASS: [&str; 10] = [
    "bandpass",
    "bypass",
    "compass",
    "encompass",
    "highpass",
    "lowpass",
    "overpass",
    "surpass",
    "trespass",
    "underpass",
];

/// Last words that denote a duration, a count, a frequency or a location: `token_ttl`, `private_key_path`.
pub(super) const MEASURES: [&str; 52] = [
    "age",
    "attempts",
    "count",
    "days",
    "delay",
    "dir",
    "directory",
    "duration",
    "expiration",
    "expires",
    "expiry",
    "file",
    "filename",
    "filepath",
    "files",
    "folder",
    "frequency",
    "hours",
    "interval",
    "iterations",
    "length",
    "lifetime",
    "limit",
    "limits",
    "max",
    "maximum",
    "millis",
    "milliseconds",
    "min",
    "minimum",
    "minutes",
    "ms",
    "path",
    "paths",
    "percent",
    "percentage",
    "period",
    "quota",
    "rate",
    "ratio",
    "remaining",
    "retries",
    "rounds",
    "sec",
    "seconds",
    "secs",
    "size",
    "threshold",
    "timeout",
    "total",
    "ttl",
    "validity",
];

/// With one of these words, a plural is a number: `max_tokens`, `tokens_per_call`.
const QUANTITIES: [&str; 9] = [
    "count", "limit", "max", "maximum", "min", "minimum", "num", "number", "total",
];

/// Last words that make a name secret after one of the listed words: seeds of one-time passwords and of wallets,
/// Erlang's node cookie, ClickHouse's `key_hex` and Kafka's `basic.auth.user.info`.
const PAIRS: [(&str, &[&str]); 7] = [
    ("auth", &["basic", "http"]),
    ("code", &["recovery"]),
    ("community", &["snmp"]),
    ("cookie", &["erlang", "set"]),
    ("hex", &["key"]),
    ("info", &["authuser"]),
    ("seed", &["fa", "key", "master", "otp", "wallet"]),
];

/// `key` is secret after one of these words.
const BEFORE_KEY: [&str; 47] = [
    "access",
    "account",
    "admin",
    "aes",
    "api",
    "app",
    "auth",
    "bearer",
    "cipher",
    "client",
    "cookie",
    "crypto",
    "decrypt",
    "decryption",
    "deploy",
    "encrypt",
    "encryption",
    "fernet",
    "gpg",
    "hmac",
    "jwt",
    "licence",
    "license",
    "master",
    "mfa",
    "otp",
    "pass",
    "pgp",
    "private",
    "recovery",
    "rsa",
    "sensitiveprops",
    "server",
    "session",
    "shared",
    "sign",
    "signing",
    "ssh",
    "ssl",
    "storage",
    "stored",
    "tls",
    "unlock",
    "unseal",
    "webhook",
    "wep",
    "wpa",
];

/// Returns whether `name` looks secret in any spelling: by the built-in rules, or because it contains a name of
/// `extra`.
pub fn looks_secret(name: &str, extra: &SecretNames) -> bool {
    if extra.names.is_empty() && !Leads::of(name).has_key_part() {
        return false;
    }
    if is_exempt(name, extra) {
        return false;
    }
    let name = NameWords::new(name);
    let is_secret = name.has_word_for_secret()
        || name.ends_as_secret()
        || name.words().any(|(before, word)| is_secret_key(before, word));
    (is_secret && !name.is_measure()) || extra.names.iter().any(|extra| name.holds(extra))
}

/// Returns whether a znode of this name is a directory of secrets: the name ends in a word for a secret, as `secrets`
/// and `db-passwords` do and `token-service` does not.
pub fn holds_secrets(name: &str, extra: &SecretNames) -> bool {
    if extra.names.is_empty() && !Leads::of(name).has_key_part() {
        return false;
    }
    if is_exempt(name, extra) {
        return false;
    }
    let name = NameWords::new(name);
    let end = name.letters.strip_suffix('s').unwrap_or(&name.letters);
    let is_secret = (ANYWHERE.iter().any(|secret| end.ends_with(secret)) && name.has_word_for_secret())
        || name.ends_as_secret()
        || name
            .words()
            .last()
            .is_some_and(|(before, word)| is_secret_key(before, word));
    (is_secret && !name.is_measure())
        || extra
            .names
            .iter()
            .map(|extra| NameWords::new(extra).letters)
            .any(|extra| !extra.is_empty() && (name.letters.ends_with(&extra) || end.ends_with(&extra)))
}

/// Returns whether a name holds one of the configured `names`.
pub(super) fn is_configured(name: &str, extra: &SecretNames) -> bool {
    extra.names.iter().any(|extra| NameWords::new(name).holds(extra))
}

/// Returns whether `not_secret` lists a name, or its last parts between dots or slashes, in any spelling.
pub(super) fn is_exempt(name: &str, extra: &SecretNames) -> bool {
    extra.not_secret.iter().any(|listed| {
        let listed = NameWords::new(listed).letters;
        let starts = name.match_indices(['.', '/']).map(|(place, _)| place);
        !listed.is_empty()
            && starts
                .chain([0])
                .any(|start| NameWords::new(&name[start..]).letters == listed)
    })
}

/// Returns whether `word`, after the letters `before` it, is a key that must be kept secret.
fn is_secret_key(before: &str, word: &str) -> bool {
    let word = word.strip_suffix('s').unwrap_or(word);
    word.strip_suffix("key").is_some_and(|start| {
        let what = if start.is_empty() { before } else { start };
        BEFORE_KEY.iter().any(|secret| what.ends_with(secret))
            // `APIkey` is split before the I.
            || (start.len() == 1 && BEFORE_KEY.iter().any(|it| format!("{before}{start}").ends_with(it)))
    })
}

/// Returns whether a word ends in the plural of a word for a secret.
fn is_plural(word: &str) -> bool {
    let one = word.strip_suffix('s').unwrap_or_default();
    one.ends_with("key") || ANYWHERE.iter().any(|secret| one.ends_with(secret))
}

/// A name split into words, in lower case and without separators.
pub(super) struct NameWords {
    letters: String,
    /// Where words begin, and the end.
    edges: Vec<usize>,
}

impl NameWords {
    /// Splits a name at separators and capital letters.
    pub fn new(name: &str) -> NameWords {
        let mut letters = String::with_capacity(name.len());
        let mut edges = vec![0];
        let mut before = None;
        let mut characters = name.chars().peekable();
        while let Some(character) = characters.next() {
            if !character.is_alphanumeric() {
                edges.push(letters.len());
                before = None;
                continue;
            }
            let is_upper = character.is_uppercase();
            let ends_capitals = characters.peek().is_some_and(|next| next.is_lowercase());
            if is_upper && before.is_some_and(|was_upper: bool| !was_upper || ends_capitals) {
                edges.push(letters.len());
            }
            letters.extend(character.to_lowercase());
            before = Some(is_upper);
        }
        edges.push(letters.len());
        edges.dedup();
        NameWords { letters, edges }
    }

    /// Returns each word, and the letters before it.
    pub fn words(&self) -> impl Iterator<Item = (&str, &str)> {
        self.edges
            .windows(2)
            .map(|edges| (&self.letters[..edges[0]], &self.letters[edges[0]..edges[1]]))
    }

    /// Returns whether the name contains a word for a secret, other than as the beginning of another word, or by chance
    /// across two words: `auto_kenya`.
    fn has_word_for_secret(&self) -> bool {
        let is_word = |start: usize, end: usize| {
            // `letters` is the name without separators, and `edges` has its word boundaries. A match that
            // spans words must begin at a boundary, and end at one apart from a plural `s` or digits.
            let is_edge = |place: usize| self.edges.binary_search(&place).is_ok();
            if (start + 1..end).any(is_edge) && !is_edge(start) {
                return false;
            }
            let edge = self.edges.iter().find(|edge| **edge >= end);
            let rest = &self.letters[end..edge.copied().unwrap_or(end)];
            let is_whole = rest.trim_end_matches(|it: char| it.is_ascii_digit()).len()
                <= usize::from(rest.starts_with('s'));
            // Some endings make an unrelated word: `tokenizer`, `secretary`, `passwordless`.
            (is_whole || !(start + 1..end).any(is_edge))
                && rest != "ed"
                && !OTHER_WORDS.iter().any(|other| rest.starts_with(other))
        };

        // Preparing a search costs more than scanning a short name.
        let may_occur = |secret: &&&str| {
            self.letters
                .as_bytes()
                .windows(2)
                .any(|pair| secret.as_bytes().starts_with(pair))
        };
        ANYWHERE.iter().filter(may_occur).any(|secret| {
            let mut places = self.letters.match_indices(secret);
            places.any(|(place, _)| is_word(place, place + secret.len()))
        })
    }

    /// Returns whether the last word marks the name as secret; trailing digits are ignored.
    fn ends_as_secret(&self) -> bool {
        let last = |(before, word): (&str, &str)| {
            let word = word.trim_end_matches(|it: char| it.is_ascii_digit());
            LAST.contains(&word)
                || (LAST_ENDS.iter().any(|end| word.ends_with(end)) && !NO_PASS.contains(&word))
                || PAIRS.iter().any(|(end, starts)| {
                    let start = word.trim_end_matches('s').strip_suffix(end);
                    start.is_some_and(|start| {
                        let what = if start.is_empty() { before } else { start };
                        starts.iter().any(|it| what.ends_with(it))
                    })
                })
        };
        let words = self
            .words()
            .filter(|(_, word)| !word.bytes().all(|it| it.is_ascii_digit()));
        words.last().is_some_and(last)
    }

    /// Returns whether the name denotes the lifetime, the count or the location of a secret.
    fn is_measure(&self) -> bool {
        let words: Vec<&str> = self.words().map(|(_, word)| word).collect();
        let last = match words[..] {
            // `expires_in`, `expires_at`
            [.., measure, "in" | "at" | "after"] => measure,
            [.., last] => last,
            [] => return false,
        };
        // Words may be written together: `tokenttl`.
        let rest_before = |measure: &&str| last.strip_suffix(measure);
        let is_counted = |word: &&str| {
            let rest = QUANTITIES.iter().find_map(|quantity| word.strip_prefix(quantity));
            *word == "per" || rest.is_some_and(|rest| rest.is_empty() || is_plural(rest))
        };
        MEASURES
            .iter()
            .filter_map(rest_before)
            .any(|rest| rest.is_empty() || is_plural(&format!("{rest}s")))
            || (words.iter().any(|word| is_plural(word)) && words.iter().any(is_counted))
    }

    fn holds(&self, extra: &str) -> bool {
        let extra = NameWords::new(extra).letters;
        !extra.is_empty() && self.letters.contains(&extra)
    }
}
