//! Reports every configuration key with its value and the origin of that value.
//!
//! Secrets cannot appear here: the configuration only says where they are stored, and a URL's password is
//! redacted as everywhere.

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use treekeeper_git::GitUrl;
use treekeeper_model::Problem;
use treekeeper_secrets::{MASK, masked_text};

use super::catalogue::{KeyEntry, keys, sections};
use super::clusters::Sources;
use super::overrides::Overrides;
use super::{Layer, Source, environment, files};

/// The complete configuration.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct ConfigReport {
    /// The files that were searched for.
    pub files: Vec<FileReport>,
    /// Every key, section by section.
    pub values: Vec<ValueReport>,
    /// The sections whose header alone turns something on, such as `[auth.tls]`, and whether each is there.
    #[serde(skip)]
    pub optional: BTreeMap<&'static str, bool>,
}

/// A configuration file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FileReport {
    pub path: String,
    /// Whether the file exists and was read.
    pub read: bool,
}

/// One key.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct ValueReport {
    /// Including the section.
    pub key: &'static str,
    /// `None` if the key is not set and its default is no literal value.
    #[schemars(with = "serde_json::Value")]
    pub value: Option<toml::Value>,
    pub source: Origin,
    /// The default in words, if it is no literal value; else empty.
    #[serde(skip)]
    pub otherwise: &'static str,
}

/// Where a value comes from.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema)]
#[schemars(with = "OriginFields")]
pub enum Origin {
    /// An override of the environment and the files: for a command, this flag.
    Flag(&'static str),
    Environment(String),
    File(PathBuf),
    Default,
}

/// An origin as serialized.
#[derive(Serialize, JsonSchema)]
struct OriginFields {
    #[schemars(extend("enum" = ["flag", "environment", "file", "default"]))]
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
}

impl Serialize for Origin {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (kind, name) = match self {
            Origin::Flag(flag) => ("flag", Some((*flag).to_owned())),
            Origin::Environment(name) => ("environment", Some(name.clone())),
            Origin::File(path) => ("file", Some(path.to_string_lossy().into_owned())),
            Origin::Default => ("default", None),
        };
        OriginFields { kind, name }.serialize(serializer)
    }
}

/// Returns every key; `flag_of` returns the flag that sets a key.
///
/// # Errors
/// Files that cannot be read or used.
pub fn report(
    overrides: &Overrides,
    flag_of: impl Fn(&str) -> &'static str,
) -> Result<ConfigReport, Problem> {
    let sources = Sources::read(overrides)?;
    let selected = overrides
        .cluster
        .as_deref()
        .map(|name| sources.selected(Some(name)))
        .transpose()?;
    let layers = match selected.flatten() {
        Some(name) => sources.layers_of(name)?,
        None => sources.layers.clone(),
    };
    // Invalid values are reported as by any other command.
    files::joined(&layers)?;

    // The header of an optional section has an effect even without keys, so its presence is reported.
    let optional = sections().iter().filter(|it| !it.is_harmless);
    let has = |name: &str| layers.iter().any(|layer| found(layer, name).is_some());
    let file = |path: PathBuf| FileReport {
        path: path.to_string_lossy().into_owned(),
        read: {
            let source = Source::File(path);
            layers.iter().any(|layer| layer.source == source)
        },
    };
    // The stages refer to all clusters.
    let value = |key: &'static KeyEntry| {
        let layers = if key.key == "clusters" {
            &sources.layers
        } else {
            &layers
        };
        value(key, overrides, &flag_of, layers)
    };

    Ok(ConfigReport {
        optional: optional.map(|it| (it.name.as_str(), has(&it.name))).collect(),
        values: keys().map(value).collect(),
        files: files::searched(overrides).into_iter().map(file).collect(),
    })
}

/// Returns the effective value of a key, without secrets, and where it was set.
fn value(
    key: &'static KeyEntry,
    overrides: &Overrides,
    flag_of: &impl Fn(&str) -> &'static str,
    layers: &[Layer],
) -> ValueReport {
    let flag = overrides
        .keys()
        .find(|(name, _)| *name == key.key)
        .map(|(_, value)| {
            let flag = Origin::Flag(flag_of(&key.key));
            (toml::Value::String(value), flag)
        });
    // A flag takes precedence over the environment and the files, which `elsewhere` searches.
    let (value, source) = match flag.or_else(|| elsewhere(key, layers)) {
        Some((value, source)) => (Some(value), source),
        None => (key.default.clone(), Origin::Default),
    };

    let value =
        value.map(|value| without_argument_secrets(key.key.rsplit('.').next().unwrap_or_default(), value));
    ValueReport {
        key: &key.key,
        value: match key.key.as_str() {
            "git.url" => value.as_ref().map(without_password),
            "notify" | "commit_status.url" | "health.url" => value.map(without_url_secrets),
            "clusters" => value.map(without_cluster_secrets),
            _ => value,
        },
        otherwise: &key.otherwise,
        source,
    }
}

/// Returns the value or the section with a dotted name.
fn found<'a>(layer: &'a Layer, key: &str) -> Option<&'a toml::Value> {
    let mut names = key.split('.');
    let first = layer.table.get(names.next()?)?;
    names.try_fold(first, |value, name| value.get(name))
}

/// Returns the value from the environment, else from the files.
fn elsewhere(key: &KeyEntry, layers: &[Layer]) -> Option<(toml::Value, Origin)> {
    layers.iter().rev().find_map(|layer| {
        let value = found(layer, &key.key)?;
        let origin = match &layer.source {
            Source::File(path) => Origin::File(path.clone()),
            Source::Environment => Origin::Environment(environment::set(key)?.0),
        };
        let is_principals = key.key == "acl.principals";
        Some((
            if is_principals {
                without_hashes(value.clone())
            } else {
                value.clone()
            },
            origin,
        ))
    })
}

/// Masks the secrets in the arguments of every command in the value of a key.
fn without_argument_secrets(key: &str, value: toml::Value) -> toml::Value {
    match value {
        toml::Value::String(word)
            if ["run", "command", "deploy", "after", "check", "reload"].contains(&key) =>
        {
            masked_text(&word).into()
        }
        toml::Value::Array(all) => toml::Value::Array(
            all.into_iter()
                .map(|it| without_argument_secrets(key, it))
                .collect(),
        ),
        toml::Value::Table(table) => {
            let shown = |(key, value): (String, _)| (key.clone(), without_argument_secrets(&key, value));
            toml::Value::Table(table.into_iter().map(shown).collect())
        }
        other => other,
    }
}

/// Masks the hash, or the password, of each digest among principals.
fn without_hashes(value: toml::Value) -> toml::Value {
    match value {
        toml::Value::String(text) => match text.strip_prefix("digest:") {
            Some(id) => format!("digest:{}:{MASK}", id.split_once(':').unwrap_or_default().0).into(),
            None => text.into(),
        },
        toml::Value::Array(all) => toml::Value::Array(all.into_iter().map(without_hashes).collect()),
        toml::Value::Table(all) => toml::Value::Table(
            all.into_iter()
                .map(|(key, it)| (key, without_hashes(it)))
                .collect(),
        ),
        other => other,
    }
}

/// Masks the secrets in the URL of a recipient.
fn without_url_secrets(value: toml::Value) -> toml::Value {
    match value {
        toml::Value::String(text) => masked_text(&text).into(),
        toml::Value::Array(all) => all
            .into_iter()
            .map(without_url_secrets)
            .collect::<Vec<_>>()
            .into(),
        toml::Value::Table(table) => {
            let shown = |(key, value)| {
                if key == "url" {
                    (key, without_url_secrets(value))
                } else {
                    (key, value)
                }
            };
            toml::Value::Table(table.into_iter().map(shown).collect())
        }
        other => other,
    }
}

/// Masks the same secrets in the clusters' sections as in the shared keys.
fn without_cluster_secrets(value: toml::Value) -> toml::Value {
    let toml::Value::Table(table) = value else {
        return value;
    };
    let shown = |(key, mut value): (String, toml::Value)| {
        if key == "git"
            && let Some(url) = value.get_mut("url")
        {
            *url = without_password(url);
        }
        let value = match &key[..] {
            "principals" => without_hashes(value),
            "notify" | "url" => without_url_secrets(value),
            _ => without_cluster_secrets(value),
        };
        (key, value)
    };
    toml::Value::Table(table.into_iter().map(shown).collect())
}

fn without_password(value: &toml::Value) -> toml::Value {
    let shown = match GitUrl::parse(value.as_str().unwrap_or_default()) {
        Ok(url) => url.to_string(),
        Err(_) => "(hidden: not an allowed git URL)".to_owned(),
    };
    toml::Value::String(shown)
}
