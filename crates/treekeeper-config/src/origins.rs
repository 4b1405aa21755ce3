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
use super::overrides::flag_of;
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

/// Returns every key.
///
/// # Errors
/// Files that cannot be read or used.
pub fn report(overrides: &Overrides) -> Result<ConfigReport, Problem> {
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
        value(key, overrides, layers)
    };

    Ok(ConfigReport {
        optional: optional.map(|it| (it.name.as_str(), has(&it.name))).collect(),
        values: keys().map(value).collect(),
        files: files::searched(overrides).into_iter().map(file).collect(),
    })
}

/// Returns the effective value of a key, without secrets, and where it was set.
fn value(key: &'static KeyEntry, overrides: &Overrides, layers: &[Layer]) -> ValueReport {
    let flag = overrides
        .keys()
        .find(|(name, _)| *name == key.key)
        .map(|(_, value)| {
            let flag = Origin::Flag(flag_of(&key.key));
            (toml::Value::String(value), flag)
        });
    // A flag takes precedence over the environment and the files, which `elsewhere` searches.
    let (mut value, source) = match flag.or_else(|| elsewhere(key, layers)) {
        Some((value, source)) => (Some(value), source),
        None => (key.default.clone(), Origin::Default),
    };

    if let Some(value) = &mut value {
        if key.key == "acl.principals" {
            mask_hashes(value);
        }
        mask_argument_secrets(key.name(), value);
        match key.key.as_str() {
            "git.url" => mask_password(value),
            "notify" | "commit_status.url" | "health.url" => mask_url_secrets(value),
            "clusters" => mask_cluster_secrets(value),
            _ => {}
        }
    }
    ValueReport {
        key: &key.key,
        value,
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
        Some((value.clone(), origin))
    })
}

/// Masks the secrets in the arguments of every command in the value of a key.
fn mask_argument_secrets(key: &str, value: &mut toml::Value) {
    let is_command = ["run", "command", "deploy", "after", "check", "reload"].contains(&key);
    match value {
        toml::Value::String(word) if is_command => *word = masked_text(word),
        toml::Value::Array(all) => all.iter_mut().for_each(|it| mask_argument_secrets(key, it)),
        toml::Value::Table(all) => all
            .iter_mut()
            .for_each(|(key, it)| mask_argument_secrets(key, it)),
        _ => {}
    }
}

/// Masks the hash, or the password, of each digest among principals.
fn mask_hashes(value: &mut toml::Value) {
    match value {
        toml::Value::String(text) => {
            if let Some(id) = text.strip_prefix("digest:") {
                *text = format!("digest:{}:{MASK}", id.split_once(':').unwrap_or_default().0);
            }
        }
        toml::Value::Array(all) => all.iter_mut().for_each(mask_hashes),
        toml::Value::Table(all) => all.iter_mut().for_each(|(_, it)| mask_hashes(it)),
        _ => {}
    }
}

/// Masks the secrets in the URL of a recipient.
fn mask_url_secrets(value: &mut toml::Value) {
    match value {
        toml::Value::String(text) => *text = masked_text(text),
        toml::Value::Array(all) => all.iter_mut().for_each(mask_url_secrets),
        toml::Value::Table(table) => {
            if let Some(url) = table.get_mut("url") {
                mask_url_secrets(url);
            }
        }
        _ => {}
    }
}

/// Masks the same secrets in the clusters' sections as in the shared keys.
fn mask_cluster_secrets(value: &mut toml::Value) {
    let toml::Value::Table(table) = value else {
        return;
    };
    for (key, value) in table.iter_mut() {
        if key == "git"
            && let Some(url) = value.get_mut("url")
        {
            mask_password(url);
        }
        match key.as_str() {
            "principals" => mask_hashes(value),
            "notify" | "url" => mask_url_secrets(value),
            _ => mask_cluster_secrets(value),
        }
    }
}

fn mask_password(value: &mut toml::Value) {
    let shown = match GitUrl::parse(value.as_str().unwrap_or_default()) {
        Ok(url) => url.to_string(),
        Err(_) => "(hidden: not an allowed git URL)".to_owned(),
    };
    *value = toml::Value::String(shown);
}
