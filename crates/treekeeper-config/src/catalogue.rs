//! The catalogue of all configuration keys, derived from the JSON Schema of [`Config`].

use std::sync::LazyLock;

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde::Deserialize;
use serde_json::Value;

use super::keys::Config;

/// The prefix of all of treekeeper's environment variables.
pub(crate) const PREFIX: &str = "TREEKEEPER_";

/// A section of the file.
pub struct Section {
    /// Empty for the keys before the first header.
    pub name: String,
    pub about: String,
    /// Whether the header alone changes nothing.
    pub is_harmless: bool,
    pub keys: Vec<KeyEntry>,
}

/// A key of the file.
pub struct KeyEntry {
    /// The full name, including the section: `git.url`.
    pub key: String,
    pub about: String,
    pub default: Option<toml::Value>,
    /// The default, else an example.
    pub value: String,
    /// A description of the behavior without the key, if it has no default value.
    pub otherwise: String,
    /// The environment variable that sets it.
    pub variable: String,
}

impl KeyEntry {
    /// Returns the name that the key has in its section.
    pub fn name(&self) -> &str {
        self.key.rsplit('.').next().unwrap_or_default()
    }
}

/// Returns all sections with their keys, in the order of the fields.
pub fn sections() -> &'static [Section] {
    static SECTIONS: LazyLock<Vec<Section>> = LazyLock::new(|| {
        // In the schema for serialization, a struct lists all of its fields as required, in their order.
        let settings = SchemaSettings::default()
            .for_serialize()
            .with(|it| it.inline_subschemas = true);
        section(
            String::new(),
            settings
                .into_generator()
                .into_root_schema_for::<Config>()
                .as_value(),
        )
    });
    &SECTIONS
}

/// Returns all keys.
pub(crate) fn keys() -> impl Iterator<Item = &'static KeyEntry> {
    sections().iter().flat_map(|section| &section.keys)
}

/// Returns the key that an environment variable sets.
pub(crate) fn key_of(variable: &str) -> Option<&'static str> {
    // Deriving the catalogue is half the work of a short command, so the usual keys are tried first.
    let all = std::iter::once_with(keys)
        .flatten()
        .map(|entry| entry.key.as_str());
    ["zookeeper", "git.url"]
        .into_iter()
        .chain(all)
        .find(|key| variable_of(key) == variable)
}

fn variable_of(key: &str) -> String {
    format!("{PREFIX}{}", key.replace('.', "_").to_uppercase())
}

/// Returns the JSON Schema of the file, for editors.
pub fn schema() -> Value {
    // Editors of TOML know draft 7 best, and TOML has no null.
    let without_null = RecursiveTransform(|schema: &mut schemars::Schema| {
        if schema
            .get("default")
            .is_some_and(|it| toml::Value::deserialize(it).is_err())
        {
            schema.remove("default");
        }
    });
    let settings = SchemaSettings::draft07().with_transform(without_null);
    settings
        .into_generator()
        .into_root_schema_for::<Config>()
        .to_value()
}

/// Returns a section, followed by those below it.
fn section(name: String, schema: &Value) -> Vec<Section> {
    let mut keys = Vec::new();
    let mut below = Vec::new();
    // The schema for serialization lists every field as required, in the order of declaration.
    for field in schema["required"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
    {
        let key = if name.is_empty() {
            field.to_owned()
        } else {
            format!("{name}.{field}")
        };
        match &schema["properties"][field] {
            schema if schema["properties"].is_object() => below.extend(section(key, schema)),
            schema => keys.push(entry(key, schema)),
        }
    }

    let own = Section {
        name,
        about: paragraph(schema, 0).unwrap_or_default(),
        // A section is harmless if its header alone changes nothing. That excludes an optional section, whose
        // type also allows null.
        is_harmless: schema["type"] == "object",
        keys,
    };
    [own].into_iter().chain(below).collect()
}

fn entry(key: String, schema: &Value) -> KeyEntry {
    let default = toml::Value::deserialize(&schema["default"]).ok();
    let value = default
        .clone()
        .or_else(|| toml::Value::deserialize(&schema["examples"][0]).ok());
    KeyEntry {
        variable: variable_of(&key),
        key,
        about: paragraph(schema, 0).unwrap_or_default(),
        value: value.map(|value| value.to_string()).unwrap_or_default(),
        otherwise: paragraph(schema, 1)
            .or(default.is_none().then(|| "Not set.".to_owned()))
            .unwrap_or_default(),
        default,
    }
}

/// Returns a paragraph of a doc comment, on one line.
fn paragraph(schema: &Value, place: usize) -> Option<String> {
    Some(
        schema["description"]
            .as_str()?
            .split("\n\n")
            .nth(place)?
            .replace('\n', " "),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_has_a_description_and_a_valid_default_or_example() {
        assert!(keys().count() > 90 && sections().iter().all(|section| !section.about.is_empty()));
        for key in keys() {
            let line = format!("{} = {}", key.key, key.value);
            assert!(
                !key.about.is_empty() && toml::from_str::<Config>(&line).is_ok(),
                "{line}"
            );
        }
    }
}
