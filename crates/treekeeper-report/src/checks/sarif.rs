//! Diagnostics as SARIF 2.1.0, which code hosts show beside the lines of a pull request.
//!
//! SARIF is an external format, so it has no types here. The output has only the necessary parts: rules from the
//! catalogue, results, and their locations. No line of a file is quoted.

use std::path::{Component, Path};

use serde_json::{Value, json};
use treekeeper_secrets::SecretNames;
use treekeeper_treefile::diagnostic::escape;
use treekeeper_treefile::{Diagnostic, Label};

use crate::explain::{self, Entry};
use crate::page::page;

const SCHEMA: &str =
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json";

/// The base of relative URIs: the root of the repository, where checks run.
const BASE: &str = "%SRCROOT%";

/// Returns a SARIF log of one run. `uri_of` returns the URI of a label's file.
pub fn log(found: &[Diagnostic], secrets: &SecretNames, uri_of: impl Fn(&Label) -> String) -> Value {
    let entries = explain::entries();
    // Wrong settings are reported with a code that is not a tree file's.
    let is_found = |entry: &Entry| found.iter().any(|diagnostic| diagnostic.code == entry.code);
    let is_rule = |entry: &&Entry| entry.is_diagnostic() || is_found(entry);
    let rules: Vec<&Entry> = entries.iter().filter(is_rule).collect();
    let result = |diagnostic: &Diagnostic| result(diagnostic, &rules, secrets, &uri_of);
    let results: Vec<Value> = found.iter().map(result).collect();
    let rules: Vec<Value> = rules.iter().map(|entry| rule(entry)).collect();
    let driver = json!({ "name": "treekeeper", "version": env!("CARGO_PKG_VERSION"), "rules": rules });
    json!({
        "$schema": SCHEMA,
        "version": "2.1.0",
        "runs": [{ "tool": { "driver": driver }, "columnKind": "utf16CodeUnits", "results": results }],
    })
}

fn rule(entry: &Entry) -> Value {
    json!({
        "id": entry.code,
        "name": entry.name,
        "shortDescription": { "text": entry.title },
        "fullDescription": { "text": entry.text },
        "help": { "text": page(entry) },
        "defaultConfiguration": { "level": if entry.code.is_warning() { "warning" } else { "error" } },
    })
}

/// Returns the SARIF `result` object of a diagnostic, with its secrets masked.
fn result(
    diagnostic: &Diagnostic,
    rules: &[&Entry],
    secrets: &SecretNames,
    uri_of: &impl Fn(&Label) -> String,
) -> Value {
    let message = match diagnostic.masked_help(secrets) {
        Some(help) => format!("{}; help: {help}", diagnostic.masked_message(secrets)),
        None => diagnostic.masked_message(secrets).into_owned(),
    };

    let place = |label: &Label| physical(&uri_of(label), label, secrets);
    let mut value = json!({
        "ruleId": diagnostic.code.as_str(),
        "level": diagnostic.level(),
        "message": { "text": escape(&message) },
        "locations": [{ "physicalLocation": place(&diagnostic.primary) }],
    });

    if let Some(index) = rules.iter().position(|entry| entry.code == diagnostic.code) {
        value["ruleIndex"] = json!(index);
    }
    if let Some(other) = &diagnostic.secondary {
        value["relatedLocations"] =
            json!([{ "message": { "text": escape(&other.text) }, "physicalLocation": place(other) }]);
    }
    value
}

fn physical(uri: &str, label: &Label, secrets: &SecretNames) -> Value {
    let region = label.region(secrets);
    let region = match region.columns {
        Some(columns) => {
            json!({ "startLine": region.line, "startColumn": columns.start, "endColumn": columns.end })
        }
        None => json!({ "startLine": region.line }),
    };
    let artifact = if uri.starts_with("file:") {
        json!({ "uri": uri })
    } else {
        json!({ "uri": uri, "uriBaseId": BASE })
    };
    json!({ "artifactLocation": artifact, "region": region })
}

/// Returns the URI of a file: relative to `directory` if the file is below it, unchanged if the path is relative.
pub fn uri(path: &Path, directory: &Path) -> String {
    let path = path.strip_prefix(directory).unwrap_or(path);
    let names: Vec<String> = path
        .components()
        .filter(|component| !matches!(component, Component::CurDir | Component::RootDir))
        .map(|component| encoded(component.as_os_str().as_encoded_bytes()))
        .collect();
    let start = if path.is_absolute() { "file:///" } else { "" };
    start.to_owned() + &names.join("/")
}

/// Percent-encodes a name for a URI: every byte except letters, digits and `-._~`.
fn encoded(name: &[u8]) -> String {
    let plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"-._~".contains(byte);
    let byte = |byte: &u8| {
        if plain(byte) {
            char::from(*byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    name.iter().map(byte).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sarif_uris_are_percent_encoded_and_relative_where_possible() {
        let at = |path: &str| uri(Path::new(path), Path::new("/repository"));
        assert_eq!(at("trees/a.zk"), "trees/a.zk");
        assert_eq!(at("./trees//a.zk"), "trees/a.zk");
        assert_eq!(at("/repository/trees/a.zk"), "trees/a.zk");
        assert_eq!(at("../a.zk"), "../a.zk");
        assert_eq!(at("/else/where.zk"), "file:///else/where.zk");
        assert_eq!(at("a:b c\u{202e}%é.zk"), "a%3Ab%20c%E2%80%AE%25%C3%A9.zk");
    }
}
