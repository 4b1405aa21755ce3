//! Finds secrets by their shape: PEM blocks, user information of URLs, and tokens with a well-known prefix.

use std::ops::Range;

use memchr::memmem::find as find_bytes;
use memchr::{memchr_iter, memchr3};

use super::harmless::{PUBLIC_LABELS, is_placeholder};
use super::leads::{Leads, SCHEMES, TOKENS};

/// The prefix of a PEM block.
const PEM: &[u8] = b"-----BEGIN ";

/// The prefix of a PuTTY key.
const PUTTY: &[u8] = b"PuTTY-User-Key-File-";

/// Adds the ranges of the secrets in `text` to `found`.
pub(super) fn find(text: &str, leads: &Leads, found: &mut Vec<Range<usize>>) {
    // Most texts are short, and have neither the capitals that keys begin with nor an `@`.
    if memchr3(b'B', b'P', b'@', text.as_bytes()).is_some() {
        pem(text.as_bytes(), found);
        user_information(text, found);
    }
    tokens(text.as_bytes(), &leads.tokens, found);
    digest_users(text.as_bytes(), found);
}

/// Finds the hash in `user:realm:MD5`, the line of `htdigest`, which is enough to log in.
fn digest_users(bytes: &[u8], found: &mut Vec<Range<usize>>) {
    const HASH_DIGITS: usize = 32;
    const NAMES_BYTES_MAX: usize = 200;

    for colon in memchr_iter(b':', bytes) {
        let hash = colon + 1..colon + 1 + HASH_DIGITS;
        let is_hash = bytes
            .get(hash.clone())
            .is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit));
        if !is_hash || bytes.get(hash.end).is_some_and(|byte| in_token(*byte)) {
            continue;
        }
        let before = &bytes[colon.saturating_sub(NAMES_BYTES_MAX)..colon];
        let names = before
            .rsplit(|byte| b"\n\"',=>".contains(byte))
            .next()
            .unwrap_or_default();
        if names.contains(&b':') && find_bytes(names, b"urn:").is_none() && !names.ends_with(b"md5") {
            found.push(hash);
        }
    }
}

/// Finds the content of PEM blocks other than certificates and public keys, and PuTTY's keys.
fn pem(bytes: &[u8], found: &mut Vec<Range<usize>>) {
    let mut at = 0;
    while let Some(place) = find_bytes(&bytes[at..], PEM) {
        let label = at + place + PEM.len();
        let label_end = find_bytes(&bytes[label..], b"-----").map(|length| label + length);
        let start = label_end.map_or(label, |end| end + 5);
        let next = find_bytes(&bytes[start..], PEM).map_or(bytes.len(), |length| start + length);
        let end = find_bytes(&bytes[start..next], b"-----END");
        at = start + end.unwrap_or_else(|| length_of_encoded(&bytes[start..next]));
        let label = &bytes[label..label_end.unwrap_or(label)];
        if !PUBLIC_LABELS.iter().any(|it| it.as_bytes() == label) {
            found.push(start..at);
        }
    }
    at = 0;
    while let Some(place) = find_bytes(&bytes[at..], PUTTY) {
        let start = at + place + PUTTY.len();
        at = start + length_of_encoded(&bytes[start..]);
        found.push(start..at);
    }
}

/// Returns the length of a key without an end marker: its first line, and the lines of base64 and headers behind it.
fn length_of_encoded(bytes: &[u8]) -> usize {
    const HEADERS: [&str; 9] = [
        "Argon2-",
        "Comment:",
        "DEK-Info:",
        "Encryption:",
        "Key-Derivation:",
        "Private-",
        "Proc-Type:",
        "Public-",
        "Version:",
    ];

    let is_of_key = |line: &[u8]| {
        let line = line.trim_ascii();
        // Ignore base64 padding, and the end of a string literal in source code, such as `\n" +`.
        let text = &line[..line
            .iter()
            .rposition(|byte| !b"=\\n\"',+ ".contains(byte))
            .map_or(0, |last| last + 1)];
        HEADERS.iter().any(|header| line.starts_with(header.as_bytes()))
            || text
                .iter()
                .all(|byte| byte.is_ascii_alphanumeric() || b"+/\\\"'".contains(byte))
    };

    let lines = bytes.split(|byte| *byte == b'\n').enumerate();
    let lines = lines.take_while(|(number, line)| *number == 0 || is_of_key(line));
    lines
        .map(|(_, line)| line.len() + 1)
        .sum::<usize>()
        .saturating_sub(1)
}

/// Returns whether a byte ends a URL in running text.
fn ends_url(byte: u8) -> bool {
    byte.is_ascii_whitespace() || matches!(byte, b'"' | b'\'' | b'`' | b'<' | b'>' | b'(' | b')' | b'|')
}

/// Finds the user information before the `@` of URLs and of `user:password@host`.
fn user_information(text: &str, found: &mut Vec<Range<usize>>) {
    let bytes = text.as_bytes();
    let mut done = 0;
    for place in memchr_iter(b'@', bytes) {
        if place < done {
            continue;
        }
        let start = bytes[done..place].iter().rposition(|byte| ends_url(*byte));
        let start = start.map_or(done, |before| done + before + 1);
        let end = bytes[place..].iter().position(|byte| ends_url(*byte));
        let end = end.map_or(bytes.len(), |length| place + length);
        word_with_at(text, start..end, found);
        done = end;
    }
}

/// Finds user information in a word, which may be a list of URLs.
fn word_with_at(text: &str, word: Range<usize>, found: &mut Vec<Range<usize>>) {
    let first = text[word.clone()].find("://");
    let Some(first) = first else {
        return without_scheme(text, word, found);
    };

    let mut scheme = &text[word.start..word.start + first];
    let mut start = word.start + first + 3;
    while start <= word.end {
        let next = text[start..word.end].find("://");
        let end = next.map_or(word.end, |length| start + length);
        let url = &text[start..end];
        let authority = &url[..url.find(['/', '?', '#']).unwrap_or(url.len())];
        let has_password = authority
            .split_once(':')
            .is_some_and(|(_, port)| !port.bytes().all(|it| it.is_ascii_digit()));
        let at = match authority.rfind('@') {
            // A password may contain characters that should have been escaped.
            None if has_password => url.rfind('@'),
            at => at,
        };

        // An ssh user name is not a secret.
        let is_ssh = scheme.ends_with("ssh") || scheme.ends_with("sftp");
        // A user name without a password may be a token. Placeholders such as `${PASSWORD}` are harmless.
        let is_secret = |at: &usize| match url[..*at].split_once(':') {
            Some((user, password)) => password.is_empty() || user.contains('{') || !is_placeholder(password),
            None => !is_ssh,
        };
        if let Some(at) = at
            .filter(is_secret)
            .filter(|at| !url[..*at].split(':').all(is_placeholder))
        {
            found.push(start..start + at);
        }

        // This piece reaches up to the next `://`, so it ends with the next URL's scheme.
        scheme = url;
        start = end + 3;
    }
}

/// Finds `user:password@` in a word that is no URL.
fn without_scheme(text: &str, word: Range<usize>, found: &mut Vec<Range<usize>>) {
    let word_text = &text[word.clone()];
    let Some((user, host)) = word_text.rsplit_once('@') else {
        return;
    };

    // Oracle's JDBC addresses have the form `jdbc:oracle:thin:user/password@host`.
    let oracle = ["thin:", "oci:"]
        .iter()
        .find_map(|driver| Some(user.find(driver)? + driver.len()));
    if let Some(start) = oracle {
        return found.push(word.start + start..word.start + user.len());
    }

    // A value may be written to its key without a blank.
    let start = user.rfind(['=', ',', ';', '{', '[']).map_or(0, |place| place + 1);
    // The colon in `${USER:me@example.com}` introduces a default.
    let start = match user[start..].find(':') {
        Some(colon) if user[..start].ends_with("${") => start + colon + 1,
        _ => start,
    };
    let Some((name, password)) = user[start..].split_once(':') else {
        return;
    };

    let is_address = ["mailto", "sip", "sips", "xmpp", "acct", "cid", "urn"].contains(&name);
    // The pom.xml in most jars names its repository like this.
    let is_address = is_address || &user[start..] == "scm:git:git";
    // A container's image may name a registry's port or a tag, and its digest.
    let is_image = password.contains('/') || host.starts_with("sha");
    if !is_address && !is_image && !password.is_empty() && !host.is_empty() {
        found.push(word.start + start..word.start + user.len());
    }
}

/// Returns whether a byte may be in a token.
fn in_token(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.' | b'/' | b'+' | b'=' | b'~')
}

/// Finds words with a token prefix, and the credentials after `Bearer` and `Basic`.
fn tokens(bytes: &[u8], starts: &[usize], found: &mut Vec<Range<usize>>) {
    let mut end = 0;
    for &at in starts {
        let begins_word = at == 0 || (at > end && !bytes[at - 1].is_ascii_alphanumeric());
        if begins_word && let Some(range) = token(&bytes[at..]) {
            found.push(at + range.start..at + range.end);
            end = at + range.end;
        }
    }
}

/// Returns the range of the token at the start of a word.
fn token(word: &[u8]) -> Option<Range<usize>> {
    // A password hash begins with `$`, and separates its parameters with `$` and commas.
    let in_hash = |byte: u8| word[0] == b'$' && matches!(byte, b'$' | b',');
    let length = |start: usize| {
        let rest = word[start..].iter();
        rest.take_while(|byte| in_token(**byte) || in_hash(**byte))
            .count()
    };

    for scheme in SCHEMES.map(str::as_bytes) {
        if word.starts_with(scheme) {
            let end = scheme.len() + length(scheme.len());
            let credentials = &word[scheme.len()..end];
            // Require a sign of encoding after the first letter, so that "Basic Authentication" is no token.
            let is_coded = credentials[1.min(credentials.len())..]
                .iter()
                .any(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase() || *byte == b'=');
            return (credentials.len() >= 8 && is_coded).then_some(scheme.len()..end);
        }
    }

    // Each well-known prefix has a minimum number of characters that must follow it.
    let (start, least) = TOKENS
        .iter()
        .find(|(start, _)| start.as_bytes()[0] == word[0] && word.starts_with(start.as_bytes()))?;
    let rest = length(start.len());
    // `eyJ` is the base64 of the start of a JSON object; only with a dot is it a JSON Web Token.
    let is_whole = *start != "eyJ" || word[..start.len() + rest].contains(&b'.');
    (rest >= *least && is_whole).then_some(0..start.len() + rest)
}
