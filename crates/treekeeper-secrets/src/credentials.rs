//! Values that are secrets although their names are also those of ordinary settings: `auth`, `identity` and `key`.

use super::harmless::{default_of, is_harmless, is_random, is_words};
use super::names::{NameWords, is_exempt};
use super::settings::SecretNames;

/// The last words of names whose values are secrets if they have the form `user:password`.
const LOGINS: [&str; 4] = ["auth", "digest", "identity", "login"];

/// The values of `auth` that choose a mechanism.
const MECHANISMS: &str = "all anonymous any auto aws basic bearer cas cert certificate cookie custom \
                          default delegate deny digest disable enable external form gssapi header iam \
                          internal jwt kerberos key ldap local login mandatory mtls need negotiate noauth \
                          nosasl ntlm oauth oauth2 oidc open openid optional pam password plain private \
                          proxy public request require required saml sasl scram session simple spnego ssl \
                          sso tls token trust want x509";

/// With one of these words in its name, a key identifies something and grants nothing.
const PUBLIC_KEYS: [&str; 9] = [
    "cache",
    "partition",
    "primary",
    "project",
    "pub",
    "public",
    "publishable",
    "routing",
    "site",
];

/// Returns whether a name ends in a word for which [`is_credential`] can be true.
pub(super) fn may_name_credential(name: &str) -> bool {
    let ends_in = |word: &str| {
        let start = name.len().checked_sub(word.len());
        start.is_some_and(|start| name.as_bytes()[start..].eq_ignore_ascii_case(word.as_bytes()))
    };
    ends_in("key") || LOGINS.into_iter().any(ends_in)
}

/// Returns whether a text is a credential, although its name alone does not say so.
pub(super) fn is_credential(name: &str, value: &str, extra: &SecretNames) -> bool {
    if !may_name_credential(name) || extra.is_word_list || is_exempt(name, extra) {
        return false;
    }

    // Of a placeholder such as `${NAME:default}`, only the default can be a secret.
    let value = default_of(value.trim());
    let is_code = value.starts_with(['{', '[', '<', '|', '>', '&', '*', '$', '#']) || value.contains('(');
    if is_code || value.contains(char::is_whitespace) || value.contains("://") || is_harmless(name, value) {
        return false;
    }

    // The last word of the name decides which values count as credentials.
    let spelled = NameWords::new(name);
    let words: Vec<&str> = spelled.words().map(|(_, word)| word).collect();
    match (&words[..], value.split_once(':')) {
        // `user:password` is a credential, but `host:port`, a checksum or an AWS resource name is not.
        ([.., last], Some((user, password))) if LOGINS.contains(last) => {
            let is_port = password.parse::<u16>().is_ok() && (user.contains('.') || user == "localhost");
            !is_port && !default_of(password).is_empty() && !["sha256", "sha512", "arn"].contains(&user)
        }
        // `auth` holds a credential unless it is a name, a switch or a mechanism such as `kerberos`.
        ([.., "auth"], None) => {
            let is_name = value.contains(['-', '_', '.', '/']) && is_words(value);
            !is_name
                && !matches!(value, "0" | "1")
                && !MECHANISMS.split(' ').any(|it| it.eq_ignore_ascii_case(value))
        }
        // A key must look random, and not be a mere identifier such as `cache_key`.
        ([before @ .., "key"], None) => {
            let is_generated = value.split(['.', '/', '_']).any(is_random);
            is_generated && !before.iter().any(|word| PUBLIC_KEYS.contains(word))
        }
        _ => false,
    }
}
