//! Reads the configuration from the environment. Every key has a variable, such as `TREEKEEPER_GIT_URL` for `git.url`.
//!
//! An empty variable counts as not set. Variables override the files.

use std::collections::BTreeSet;

use toml::{Table, Value};
use treekeeper_model::Problem;

use super::catalogue::{KeyEntry, PREFIX, key_of, keys};
use super::keys::Config;
use super::{Layer, Source, fault};

/// zc.zkdeployment's variable for the connection string. Our own variable takes precedence.
const ZOOKEEPER_OF_THE_ORIGINAL: &str = "ZC_ZK_CONNECTION_STRING";
/// Names the configuration file.
pub(crate) const CONFIG_FILE: &str = "TREEKEEPER_CONFIG";
/// Shortens the pauses of a daemon in a debug build.
pub const TEST_PACE: &str = "TREEKEEPER_TEST_PACE";
/// Variables that do not correspond to a key. The agent passes some of them to deploy commands.
const OTHERS: &[&str] = &[
    CONFIG_FILE,
    TEST_PACE,
    "TREEKEEPER_ACTOR",
    "TREEKEEPER_HOST",
    "TREEKEEPER_PREVIOUS",
    "TREEKEEPER_ROLE",
    "TREEKEEPER_TOKEN",
    "TREEKEEPER_VERSION",
];

/// Returns the variable that sets a key, and its text, if one does.
pub(crate) fn set(key: &KeyEntry) -> Option<(String, String)> {
    let original = (key.key == "zookeeper").then(|| ZOOKEEPER_OF_THE_ORIGINAL.to_owned());
    [Some(key.variable.clone()), original]
        .into_iter()
        .flatten()
        .find_map(|name| Some((name.clone(), text_of(&name)?)))
}

/// Returns the variables that set a key.
pub fn all_set() -> Vec<String> {
    let names = keys().filter_map(set);
    names.map(|(name, _)| name).collect()
}

/// Returns the variables that look like ours but set no key, such as a misspelt one.
pub fn unknown() -> Vec<String> {
    own_variables()
        .into_iter()
        .filter(|name| key_of(name).is_none())
        .collect()
}

/// Returns the sorted names of the variables that are meant to set a key.
fn own_variables() -> BTreeSet<String> {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    names
        .filter(|name| name.starts_with(PREFIX) && !OTHERS.contains(&name.as_str()))
        .collect()
}

fn text_of(variable: &str) -> Option<String> {
    std::env::var(variable).ok().filter(|text| !text.is_empty())
}

/// Returns the keys that the environment sets, as a configuration layer.
///
/// # Errors
/// Fails if a value is invalid for its key.
pub(crate) fn layer() -> Result<Layer, Problem> {
    let mut table = Table::new();
    if let Some(text) = text_of(ZOOKEEPER_OF_THE_ORIGINAL) {
        insert(&mut table, "zookeeper", Value::String(text));
    }
    for name in own_variables() {
        let (Some(key), Some(text)) = (key_of(&name), text_of(&name)) else {
            continue;
        };
        let value = value(key, &text)
            .map_err(|wrong| Problem::configuration(format!("{name} in the environment: {wrong}")))?;
        insert(&mut table, key, value);
    }
    Ok(Layer {
        source: Source::Environment,
        table,
    })
}

/// Converts the text of a variable into the value of a key: a string, or a TOML value if the key takes no string. Text
/// in the syntax of a list or table is tried as TOML first. A list of strings can also be separated by commas.
fn value(key: &str, text: &str) -> Result<Value, String> {
    let plain = Value::String(text.to_owned());
    let parsed = toml::from_str::<Table>(&format!("value = {text}"))
        .ok()
        .filter(|table| table.len() == 1)
        .and_then(|mut table| table.remove("value"));
    let several = text.split(',').map(|one| Value::String(one.trim().to_owned()));
    let several = Value::Array(several.collect());
    let candidates = match parsed {
        Some(value @ (Value::Array(_) | Value::Table(_))) => vec![value, plain],
        Some(value) => vec![plain, value, several],
        None => vec![plain, several],
    };
    let mut wrong = None;
    for value in candidates {
        match check(key, value.clone()) {
            Ok(()) => return Ok(value),
            Err(error) => wrong = wrong.or(Some(error)),
        }
    }
    Err(wrong.unwrap_or_default())
}

/// Checks that a value is valid for a key.
fn check(key: &str, value: Value) -> Result<(), String> {
    let mut table = Table::new();
    insert(&mut table, key, value);
    match Config::from_table(&table) {
        Ok(_) => Ok(()),
        Err(error) => Err(fault::redacted_sentence(error.message(), key)),
    }
}

/// Inserts a value under a dotted key.
pub(super) fn insert(table: &mut Table, key: &str, value: Value) {
    match key.split_once('.') {
        None => {
            table.insert(key.to_owned(), value);
        }
        Some((section, rest)) => {
            let below = table.entry(section).or_insert_with(|| Value::Table(Table::new()));
            if let Value::Table(below) = below {
                insert(below, rest, value);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_key_has_a_unique_environment_variable() {
        let names: BTreeSet<String> = keys().map(|key| key.variable.clone()).collect();
        assert_eq!(names.len(), keys().count());
        assert!(names.contains("TREEKEEPER_AUTH_TLS_CA"));
        for other in OTHERS {
            assert!(!names.contains(*other), "{other}");
        }
    }

    #[test]
    fn variable_values_are_parsed_by_the_key_type() {
        let shown = |key: &str, text: &str| match value(key, text) {
            Ok(value) => value.to_string(),
            Err(wrong) => wrong,
        };
        insta::assert_snapshot!(shown("git.branch", "12"), @r#""12""#);
        insta::assert_snapshot!(shown("git.retries", "12"), @"12");
        insta::assert_snapshot!(shown("repair", "true"), @"true");
        insta::assert_snapshot!(shown("delete.protect", "['/a', '/b/**']"), @r#"["/a", "/b/**"]"#);
        insta::assert_snapshot!(shown("serve.hosts", "a.example.com, b.example.com"), @r#"["a.example.com", "b.example.com"]"#);
        insta::assert_snapshot!(shown("auth.digest", "{ file = '/run/digest' }"), @r#"{ file = "/run/digest" }"#);
        insta::assert_snapshot!(shown("zookeeper", "[::1]:2181"), @r#""[::1]:2181""#);
        insta::assert_snapshot!(shown("repair", "yes"), @r#"repair must be true or false, not "yes""#);
        insta::assert_snapshot!(shown("lock", "mine"), @"lock must be one of `zktools`, `kazoo`, `both`, not `mine`");
        insta::assert_snapshot!(shown("git.retries", "1\nurl = 'x'"), @r#"git.retries must be a non-negative integer, not "1\nurl = 'x'""#);
        insta::assert_snapshot!(shown("auth.digest", "ada:hunter2"), @"invalid value for auth.digest; the value is hidden because it may be a secret");
        insta::assert_snapshot!(shown("webhook.secret", "hunter2"), @"invalid value for webhook.secret; the value is hidden because it may be a secret");
    }
}
