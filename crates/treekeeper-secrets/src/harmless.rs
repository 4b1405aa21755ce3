//! Values that are not secrets although their names look like one: switches, numbers with a unit, file types,
//! addresses and placeholders.
//!
//! A harmless value is only not masked as a whole. It is still searched for credentials like any other text.

use treekeeper_model::Value;

use super::names::{MEASURES, NameWords, holds_secrets};
use super::settings::SecretNames;

/// No harmless scalar is longer.
const VALUE_BYTES_MAX: usize = 1_024;
/// A run of this many letters and digits in an address may be a credential.
const RANDOM_BYTES_MIN: usize = 16;

/// The labels of PEM blocks that are meant to be published.
pub(super) const PUBLIC_LABELS: [&str; 3] = ["CERTIFICATE", "PUBLIC KEY", "RSA PUBLIC KEY"];
const SWITCHES: &str = "disabled enabled false no none null off on true yes ~";
/// With one of these words in its name, 0 and 1 are a switch.
const VERBS: &str = "allow check disable disabled display enable enabled has hide is log require required \
                     show skip use verify";
/// With one of these words in its name, as with [`MEASURES`], a number is a quantity.
const QUANTITIES: &str =
    "capacity expire history leeway maxage port refresh skew strength time version window";
/// A name that ends in one of these words denotes a location.
const LOCATIONS: &str = "address dir endpoint endpoints file host issuer keystore location locations page \
                         path paths store uri uris url urls";
/// A name that ends in one of these words describes a secret, and does not hold one.
const DESCRIPTIONS: &str = "algorithm algorithms alias attribute audience audiences charset claim claims \
                            class column delimiter encoder encoding encryption factory field fields filter \
                            format formats head header headers issuer method methods mode name names param \
                            parameter policy prefix property protocol provider realm rules scheme scope \
                            scopes separator strategy style type types version";
/// These take a number in the names of formats and algorithms: `PKCS12`, `HS256`.
const STANDARDS: &str = " aes argon base ec ed es hmacsha hs http md oauth p pbkdf pkcs ps rs rsa s saml sha \
                         sm tlsv utf v x";
const FILE_EXTENSIONS: &str = "cer conf crt der jceks jks json key keystore keytab p12 pem pfx properties \
                               pub txt xml yaml yml";
const DIRECTORIES: [&str; 7] = ["/etc/", "/mnt/", "/opt/", "/run/", "/srv/", "/usr/", "/var/"];

fn is_in(words: &str, word: &str) -> bool {
    words.split(' ').any(|it| it.eq_ignore_ascii_case(word))
}

/// Returns whether a value is harmless under this name, with everything that is nested in it.
pub(super) fn is_harmless_value(name: &str, value: &Value) -> bool {
    match value {
        Value::String(text) => is_harmless(name, &text.to_str_lossy()),
        Value::Bytes(bytes) => std::str::from_utf8(bytes).is_ok_and(|text| is_harmless(name, text)),
        Value::Array(items) => items.iter().all(|item| is_harmless_value(name, item)),
        Value::Object(entries) => entries
            .iter()
            .all(|(key, item)| is_harmless_value(&key.to_str_lossy(), item)),
        scalar => is_harmless(name, &String::from_utf8_lossy(&scalar.to_json())),
    }
}

/// Returns whether a text is harmless under this name.
pub(super) fn is_harmless(name: &str, value: &str) -> bool {
    let value = value.trim();
    if is_public_key(value) {
        return true;
    }
    if value.len() > VALUE_BYTES_MAX {
        return false;
    }

    // Of a placeholder such as `${NAME:default}`, only the default can be a secret.
    let value = default_of(value);
    if value.is_empty() || is_in(SWITCHES, value) || is_file(name, value) {
        return true;
    }

    // Other values are harmless only if they fit the name, such as an address under a name for a location.
    let spelled = NameWords::new(name);
    let words: Vec<&str> = spelled.words().map(|(_, word)| word).collect();
    let last = words.last().copied().unwrap_or_default();
    // With a verb in the name, as in `require_password`, 0 and 1 are a switch.
    if matches!(value, "0" | "1") && words.iter().any(|word| is_in(VERBS, word)) {
        return true;
    }
    // If the name ends in a word for a secret, as `db_password` does, even a number is a secret.
    if holds_secrets(name, SecretNames::built_in()) {
        return value.contains("://") && is_address(value, is_words);
    }
    if fits_last_word(last, value) {
        return true;
    }
    if let Some(has_unit) = quantity(value) {
        let is_measure = |word: &&str| MEASURES.contains(word) || is_in(QUANTITIES, word);
        return has_unit || is_in(DESCRIPTIONS, last) || words.iter().any(is_measure);
    }
    (is_in(LOCATIONS, last) && is_address(value, |part| !is_random(part)))
        || (value.contains("://") && is_address(value, is_words))
        || (is_in(DESCRIPTIONS, last) && is_words(value))
        || words.ends_with(&["client", "id"])
}

/// Returns whether a name's last word denotes a harmless setting, and the value has the shape of that setting.
fn fits_last_word(last: &str, value: &str) -> bool {
    let ends_in = |words: &str| words.split(' ').any(|word| last.ends_with(word));
    let has_only = |allowed: &str| {
        value
            .chars()
            .all(|it| it.is_ascii_alphabetic() || allowed.contains(it))
    };
    if ends_in("driver dialect classname") {
        let (package, class) = value.rsplit_once('.').unwrap_or_default();
        let is_package = package.contains('.') && !package.contains(|it: char| it.is_ascii_uppercase());
        is_package
            && has_only(".0123456789")
            && ["Driver", "Dialect", "DataSource"]
                .iter()
                .any(|end| class.ends_with(end))
    } else if ends_in("pattern") {
        (value.contains("yy") || value.contains("HH"))
            && value.chars().all(|it| "yMdHhmsSTXZ'-/:. ".contains(it))
    } else if ends_in("timeout delay interval") {
        quantity(value).is_some()
    } else if ends_in("topic queue") {
        has_only("._-") && value.contains(['.', '_', '-']) && is_words(value)
    } else if ends_in("url uri") {
        value.split_once('/').is_some_and(|(base, path)| {
            base.starts_with("${")
                && is_placeholder(base)
                && !path.contains(['?', ':'])
                && is_address(value, is_words)
        })
    } else {
        false
    }
}

/// Returns whether a file name such as `token-service.yaml` only describes its content.
pub(super) fn is_descriptive_file(name: &str) -> bool {
    let stem = name
        .rsplit_once('.')
        .filter(|(_, extension)| is_in("json properties txt xml yaml yml", extension));
    stem.is_some_and(|(stem, _)| {
        let stem = NameWords::new(stem);
        stem.words()
            .last()
            .is_some_and(|(_, word)| is_in(DESCRIPTIONS, word) || word == "service")
    })
}

/// Returns whether a text is empty, or only refers to a value elsewhere.
pub(super) fn is_placeholder(value: &str) -> bool {
    default_of(value.trim()).is_empty()
}

/// Returns the default of `${NAME:default}`, which is empty for `${NAME}` and `{{ name }}`; any other text as it is.
pub(super) fn default_of(mut value: &str) -> &str {
    let is_name = |name: &str| {
        let in_name = |it: u8| it.is_ascii_alphanumeric() || b"._-/".contains(&it);
        !name.is_empty() && name.bytes().all(in_name)
    };
    let within = |text: &'_ str, open: &str, close: &str| {
        let is_within =
            text.len() > open.len() + close.len() && text.starts_with(open) && text.ends_with(close);
        is_within.then(|| open.len()..text.len() - close.len())
    };
    while let Some(inside) = within(value, "${", "}") {
        let inside = &value[inside];
        let (name, default) = inside.split_once(':').unwrap_or((inside, ""));
        if !is_name(name) {
            break;
        }
        value = default.strip_prefix('-').unwrap_or(default);
    }
    let is_template = within(value, "{{", "}}").is_some_and(|inside| is_name(value[inside].trim()));
    if is_template { "" } else { value }
}

/// Returns whether a number has a unit or a fraction; `None` if the text is no number.
fn quantity(value: &str) -> Option<bool> {
    let value = value
        .strip_prefix("PT")
        .or(value.strip_prefix('-'))
        .unwrap_or(value);
    let unit = value.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
    let number = &value[..value.len() - unit.len()];
    let is_unit = is_in(" % d h kb m mb min ms s", unit.trim_start());
    (is_unit && number.parse::<f64>().is_ok()).then(|| !unit.is_empty() || number.contains('.'))
}

/// Returns whether a text is one PEM block that is meant to be published.
fn is_public_key(value: &str) -> bool {
    let label = value
        .strip_prefix("-----BEGIN ")
        .and_then(|rest| rest.split_once("-----"));
    label.is_some_and(|(label, rest)| {
        let content = rest.strip_suffix(&format!("-----END {label}-----"));
        PUBLIC_LABELS.contains(&label) && content.is_some_and(|it| !it.contains('-'))
    })
}

fn is_file(name: &str, value: &str) -> bool {
    let value = value.strip_prefix("optional:").unwrap_or(value);
    let has_extension = value
        .rsplit_once('.')
        .is_some_and(|(_, extension)| is_in(FILE_EXTENSIONS, extension));
    let is_path = ["classpath:", "classpath*:", "file:/", "file:."]
        .iter()
        .chain(&DIRECTORIES)
        .any(|start| value.starts_with(start));
    let names_a_file = has_extension && (value.contains('/') || !name.to_ascii_lowercase().contains("pass"));
    (is_path || names_a_file) && !value.contains(|it: char| it.is_whitespace() || "+=".contains(it))
}

/// Returns whether a text is a URL or a path without user information, whose other parts are all `is_plain`.
fn is_address(value: &str, is_plain: impl Fn(&str) -> bool) -> bool {
    let rest = match value.split_once("://") {
        Some((_, rest)) => rest.trim_start_matches(|it| !"/?#".contains(it)),
        None => value,
    };
    // An identity provider has its tenant's id in the middle of the path.
    let is_tenant = |part: &str| part.len() == 36 && part.matches('-').count() == 4 && !rest.ends_with(part);
    let mut parts = rest.split(['/', '?', '&', '=', '#']);
    !value.contains(|it: char| it == '@' || it.is_whitespace())
        && value.contains(['/', '.'])
        && parts.all(|part| is_plain(part) || is_tenant(part))
}

pub(super) fn is_random(part: &str) -> bool {
    part.len() >= RANDOM_BYTES_MIN && !is_words(part)
}

/// Returns whether a text is made of words and the names of standards, unlike a generated credential.
pub(super) fn is_words(value: &str) -> bool {
    const WORD_BYTES_MAX: usize = 20;
    let spelled = NameWords::new(value);
    let is_word = |word: &str| {
        let letters = word.trim_end_matches(|it: char| it.is_ascii_digit());
        let is_numbered = letters.len() < word.len();
        word.len() <= WORD_BYTES_MAX
            && letters.chars().all(char::is_alphabetic)
            && (!is_numbered || (word.len() - letters.len() <= 5 && is_in(STANDARDS, letters)))
    };
    let (count, bytes) = spelled.words().fold((0, 0), |(count, bytes), (_, word)| {
        (count + 1, bytes + word.len())
    });
    // Random capitals split a text into many short words.
    (count <= 2 || bytes >= 3 * count) && spelled.words().all(|(_, word)| is_word(word))
}
