//! Masks credentials in URLs: the scheme, host and path may be shown, but never the credentials.
//!
//! These are pure functions on text. URLs come from the user, and from git, which also prints the URLs of its own
//! configuration.

use treekeeper_model::printable;

/// The replacement for text that may be secret.
const HIDDEN: &str = "***";
/// Schemes that people write; anything else in front of `://` may be a part of a password.
pub(super) const SCHEMES: &[&str] = &[
    "ssh", "git+ssh", "ssh+git", "https", "http", "git", "file", "ftp", "ftps", "rsync", "svn",
];

/// Returns `text` with user information, query and fragment of every URL in it masked.
///
/// A user name without a password stays for ssh, where it is not a secret.
pub(super) fn masked(text: &str) -> String {
    let is_end =
        |character: char| matches!(character, '\'' | '"' | '`' | '<' | '>') || character.is_whitespace();
    text.split_inclusive(is_end)
        .map(|word| {
            let end = word.len()
                - word
                    .chars()
                    .next_back()
                    .filter(|c| is_end(*c))
                    .map_or(0, char::len_utf8);
            masked_word(&word[..end]) + &word[end..]
        })
        .collect()
}

/// Returns `text` without the user information of `url`, not even the user of ssh.
pub fn without_user(text: &str, url: &str) -> String {
    let (_, rest) = scheme_of(url);
    match rest.rsplit_once('@') {
        Some((user, _)) if !url.starts_with('/') => {
            let text = text.replace(&format!("{user}@"), "");
            text.replace(&format!("{HIDDEN}@"), "")
        }
        _ => text.to_owned(),
    }
}

/// Returns the printable part of a refused URL: the scheme and the text after the last `@`.
///
/// A malformed URL may have its password anywhere.
pub(super) fn refused(text: &str) -> String {
    let (scheme, rest) = scheme_of(text);
    let shown = match rest.rsplit_once('@') {
        // The `@` belongs to a query, or the `?` to a password.
        Some((before, _)) if before.contains(['?', '#']) => HIDDEN.to_owned(),
        Some((_, place)) => format!("{HIDDEN}@{}", without_query(place)),
        None => without_query(&without_password(rest)),
    };
    printable(&format!("{scheme}{shown}")).into_owned()
}

/// Masks one word, if it is a URL.
fn masked_word(word: &str) -> String {
    let Some(at) = word.find("://") else {
        return match word.rsplit_once('@') {
            // A password in front of an address of ssh: `me:password@host:path`.
            Some((user, place)) if user.contains(':') => format!("{HIDDEN}@{place}"),
            _ => word.to_owned(),
        };
    };
    let (scheme, rest) = word.split_at(at + 3);
    let is_name = |user: &str| scheme.ends_with("ssh://") && !user.contains([':', '/', '?', '#']);
    match rest.rsplit_once('@') {
        Some((user, place)) if is_name(user) => format!("{scheme}{user}@{}", without_query(place)),
        Some((_, place)) => format!("{scheme}{HIDDEN}@{}", without_query(place)),
        None => format!("{scheme}{}", without_query(rest)),
    }
}

/// Splits a text into its scheme, with all that separates it, and the rest.
fn scheme_of(text: &str) -> (&str, &str) {
    let Some((scheme, rest)) = text.split_once(':') else {
        return ("", text);
    };
    if SCHEMES.contains(&scheme.to_ascii_lowercase().as_str()) {
        text.split_at(text.len() - rest.trim_start_matches(['/', '\\']).len())
    } else {
        ("", text)
    }
}

/// Hides the text after a colon, unless it is a port: if the host was omitted, it is a password.
fn without_password(rest: &str) -> String {
    match rest.split_once(':') {
        Some((host, port)) if !port.starts_with(|first: char| first.is_ascii_digit()) => {
            format!("{host}:{HIDDEN}")
        }
        _ => rest.to_owned(),
    }
}

fn without_query(place: &str) -> String {
    match place.find(['?', '#']) {
        Some(at) => format!("{}{HIDDEN}", &place[..=at]),
        None => place.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_credentials_are_masked_anywhere_in_a_message() {
        for (text, expected) in [
            (
                "fatal: 'https://me:p@ss@h/x' and https://token@h/y, ssh://git@h/z, http://h/v",
                "fatal: 'https://***@h/x' and https://***@h/y, ssh://git@h/z, http://h/v",
            ),
            (
                "'https://me:p@h/x?token=t' why? https://h/y?t",
                "'https://***@h/x?***' why? https://h/y?***",
            ),
            ("'https://me:a/b@h/x/': port", "'https://***@h/x/': port"),
            ("me:secret@host:x.git: no", "***@host:x.git: no"),
            ("git@host: Permission denied", "git@host: Permission denied"),
            ("ssh://a/b@h/x https://h/x#t", "ssh://***@h/x https://h/x#***"),
        ] {
            assert_eq!(masked(text), expected);
        }
    }

    #[test]
    fn rejected_urls_are_shown_with_credentials_masked() {
        for (text, expected) in [
            ("http://me:secret@h/x", "http://***@h/x"),
            ("https:/me:secret@h/x", "https:/***@h/x"),
            ("https://me:se/cret@h/x?t=1", "https://***@h/x?***"),
            ("https://h/x?t=a@b", "https://***"),
            ("https://me:secret", "https://me:***"),
            ("https://h:8443", "https://h:8443"),
            ("me:secret://h/x", "me:***"),
            ("secret://me@h", "***@h"),
            ("a\nb", "a\\nb"),
        ] {
            assert_eq!(refused(text), expected);
        }
    }
}
