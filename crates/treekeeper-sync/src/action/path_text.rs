//! Znode paths in the bodies of actions.

use std::borrow::Cow;
use std::sync::LazyLock;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{Deserialize, Deserializer, Error};
use treekeeper_model::{ZnodePath, check_name, quoted};

/// The JSON schema of a string that is a znode path.
pub struct PathText;

impl JsonSchema for PathText {
    fn schema_name() -> Cow<'static, str> {
        "PathText".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "pattern": *PATH_PATTERN })
    }
}

static PATH_PATTERN: LazyLock<String> = LazyLock::new(path_pattern);

/// Returns the regular expression for znode paths, built from the characters that names may contain.
fn path_pattern() -> String {
    let is_taken = |code: &u32| {
        let character = char::from_u32(*code).filter(|character| *character != '/');
        character.is_some_and(|character| check_name(&format!("a{character}")).is_ok())
    };
    let mut ranges = String::new();
    let mut codes = (0..=0xFFFF).peekable();
    while let Some(first) = codes.find(is_taken) {
        let mut last = first;
        while let Some(code) = codes.next_if(is_taken) {
            last = code;
        }
        ranges += &format!("\\u{first:04x}-\\u{last:04x}");
    }
    format!("^/$|^(/(?!\\.{{1,2}}(/|$))[{ranges}]+)+$")
}

/// Parses a path as people type it: repeated and trailing slashes are dropped.
pub(super) fn parse(text: &str) -> Result<ZnodePath, String> {
    let wrong = |why: &dyn std::fmt::Display| format!("{} is not a valid znode path: {why}", quoted(text));
    let below = text
        .strip_prefix('/')
        .ok_or_else(|| wrong(&"it does not start with /"))?;
    let names: Vec<&str> = below.split('/').filter(|name| !name.is_empty()).collect();
    ZnodePath::parse_live(&format!("/{}", names.join("/"))).map_err(|error| wrong(&error))
}

pub(super) fn optional<'de, D: Deserializer<'de>>(from: D) -> Result<Option<ZnodePath>, D::Error> {
    let text = Option::<String>::deserialize(from)?;
    text.as_deref().map(parse).transpose().map_err(D::Error::custom)
}

pub(super) fn list<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<ZnodePath>, D::Error> {
    let texts = Vec::<String>::deserialize(from)?;
    texts
        .iter()
        .map(|text| parse(text).map_err(D::Error::custom))
        .collect()
}

/// Parses the path of a managed root: a top-level znode, such as `/kafka`, or a mount, such as `/configs/shop`.
///
/// # Errors
/// Fails if the path is invalid or is the root.
pub fn root(text: &str) -> Result<ZnodePath, String> {
    let path = parse(text)?;
    if path.is_root() {
        return Err(format!(
            "{} is neither a top-level znode, such as /kafka, nor a mount",
            quoted(text)
        ));
    }
    Ok(path)
}

pub(super) fn roots<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<ZnodePath>, D::Error> {
    let texts = Vec::<String>::deserialize(from)?;
    texts
        .iter()
        .map(|text| root(text).map_err(D::Error::custom))
        .collect()
}
