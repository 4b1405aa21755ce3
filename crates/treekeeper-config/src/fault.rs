//! Rewords the parser's errors in terms of the configuration file, since the originals refer to Rust types.

use super::catalogue::keys;

/// Sections that refer to secrets, where users may write the secret itself by mistake.
pub(crate) const SECRET_SECTIONS: [&str; 5] =
    ["auth", "acl.principals", "webhook", "notify", "commit_status"];
/// The suffix of the keys that refer to secrets in `[serve.oidc]`.
pub(crate) const SECRET_KEY: &str = "_secret";
/// Keys of those sections that take one of a few words.
pub(crate) const WORDS: [&str; 3] = ["events", "forge", "success"];

/// Returns the error message as `sentence` does, but omits the value if it may be a secret.
pub(crate) fn redacted_sentence(message: &str, key: &str) -> String {
    let is_word = WORDS.iter().any(|name| key.ends_with(name));
    let names_secrets = SECRET_SECTIONS.iter().any(|section| key.starts_with(section));
    if names_secrets && !is_word || key.ends_with(SECRET_KEY) {
        format!("invalid value for {key}; the value is hidden because it may be a secret")
    } else {
        sentence(message, key)
    }
}

/// Returns the error message for users, given the parser's message and the full name of the key.
pub(crate) fn sentence(message: &str, key: &str) -> String {
    // serde puts the offending name in backticks, followed by the names that it expects.
    let quoted: Vec<&str> = message.split('`').skip(1).step_by(2).collect();
    let (name, others) = quoted
        .split_first()
        .map_or(("", &quoted[..]), |(first, rest)| (*first, rest));
    let others = others
        .iter()
        .map(|other| format!("`{other}`"))
        .collect::<Vec<_>>()
        .join(", ");
    let wrong_type = ["invalid type: ", "invalid value: "]
        .iter()
        .find_map(|start| message.strip_prefix(start)?.split_once(", expected "));

    if message.starts_with("unknown field") {
        // The key may be valid in another section.
        return match elsewhere(name) {
            None if name == "validate" => "`validate` belongs in the repository file (treekeeper.toml in \
                                           git), not in the machine configuration"
                .to_owned(),
            Some(place) if name == "allow" => {
                format!(
                    "`allow` belongs {place}; `[[allow]]` belongs in the repository file (treekeeper.toml in \
                     git)"
                )
            }
            Some(place) => format!("`{name}` belongs {place}"),
            None => format!("unknown key `{name}`; expected {others}"),
        };
    }
    if message.starts_with("unknown variant") {
        return format!("{key} must be one of {others}, not `{name}`");
    }
    if message == "wanted string or table" {
        // The key takes one of a few words; the parser doesn't report the actual value.
        return format!("{key} takes {}", taken(key, "a string"));
    }
    match wrong_type {
        Some((found, expected)) => format!("{key} must be {}, not {}", taken(key, expected), given(found)),
        None => message.lines().collect::<Vec<_>>().join("; "),
    }
}

/// Returns the sections that have a key of this name, for a key that is in the wrong section.
///
/// In TOML, every line below `[git]` belongs to that section, even if it was meant for another one.
fn elsewhere(name: &str) -> Option<String> {
    let places: Vec<String> = keys()
        .filter_map(|known| match known.key.rsplit_once('.') {
            None => (known.key == name).then(|| "above the first section".to_owned()),
            Some((section, key)) => (key == name).then(|| format!("in [{section}]")),
        })
        .collect();
    (!places.is_empty()).then(|| places.join(" or "))
}

/// Describes the type that a key expects, with its default as an example.
fn taken(key: &str, expected: &str) -> String {
    let kind = match expected {
        "a string" => "a quoted string",
        "a boolean" => "true or false",
        "a sequence" => "a list",
        number if number.starts_with(['u', 'i']) => "a non-negative integer",
        section if section.starts_with("struct") => return format!("a section: [{key}]"),
        other => other,
    };
    match keys()
        .find(|known| known.key == key)
        .and_then(|known| known.default.as_ref())
    {
        Some(value) if expected == "a string" => format!("{kind} such as {value}"),
        _ => kind.to_owned(),
    }
}

/// Describes the value that was found instead.
fn given(found: &str) -> String {
    match found.split_once('`').and_then(|(_, rest)| rest.split_once('`')) {
        Some((value, _)) => value.to_owned(),
        None => match found {
            "sequence" => "a list".to_owned(),
            "map" => "a section".to_owned(),
            text => text.trim_start_matches("string ").to_owned(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;

    #[test]
    fn parse_errors_do_not_mention_rust_types() {
        let said = |text: &str, key: &str| {
            let error = toml::from_str::<Config>(text).unwrap_err();
            sentence(error.message(), key)
        };
        insta::assert_snapshot!(said("lock_wait = 5", "lock_wait"), @r#"lock_wait must be a quoted string such as "0s", not 5"#);
        insta::assert_snapshot!(said("repair = 'yes'", "repair"), @r#"repair must be true or false, not "yes""#);
        insta::assert_snapshot!(said("bump = true", "bump"), @r#"bump takes a quoted string such as "commit""#);
        insta::assert_snapshot!(said("lock = 'x'", "lock"), @"lock must be one of `zktools`, `kazoo`, `both`, not `x`");
        insta::assert_snapshot!(said("[limits]\nznodes = -3", "limits.znodes"), @"limits.znodes must be a non-negative integer, not -3");
        insta::assert_snapshot!(said("[limits]\ndepth = 1.5", "limits.depth"), @"limits.depth must be a non-negative integer, not 1.5");
        insta::assert_snapshot!(said("[delete]\nprotect = '/a'", "delete.protect"), @r#"delete.protect must be a list, not "/a""#);
        insta::assert_snapshot!(said("zookeeper = ['a']", "zookeeper"), @r#"zookeeper must be a quoted string such as "127.0.0.1:2181", not a list"#);
        insta::assert_snapshot!(said("git = 3", "git"), @"git must be a section: [git], not 3");
        insta::assert_snapshot!(said("[secrets]\nname = 3", "secrets.name"), @"unknown key `name`; expected `names`, `not_secret`");
        insta::assert_snapshot!(said("acl = 'open'", "acl"), @r#"acl must be a section: [acl], not "open""#);
        insta::assert_snapshot!(said("[git]\nrepair = true", "git.repair"), @"`repair` belongs above the first section");
        insta::assert_snapshot!(said("x = ", "x"), @"string values must be quoted, expected literal string");
    }
}
