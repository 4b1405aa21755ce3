//! Compilation of a JSON Schema from files of the repository.
//!
//! The library gets only files that were read here: it can reach neither the network nor the file system.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use jsonschema::error::ValidationErrorKind;
use jsonschema::{ReferencingError, Registry, Retrieve, Uri, ValidationError, Validator};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::Value;
use treekeeper_formats::{Document, Format};
use treekeeper_model::code::Code;
use treekeeper_model::{SourceFile, printable};
use treekeeper_treefile::budget::Budget;
use treekeeper_treefile::{Diagnostic, Label};

use super::finding::{pointer_of, printed};
use super::references;

/// The base URI of the repository root. It has a path, so that a reference can't climb above the root unnoticed.
const TOP: &str = "commit:///top/";

/// The characters of a path that are percent-encoded in its address.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'/')
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
/// The maximum number of files in one schema.
const FILES_MAX: usize = 200;
/// The maximum size of a commit's parsed schemas; see [`parsed_bytes`].
pub(super) const PARSED_BYTES_MAX: u64 = 64 << 20;

/// The keywords of all drafts that can make a value fail.
const ASSERTIONS: &str = "$dynamicRef $recursiveRef $ref additionalItems additionalProperties allOf anyOf \
                          const contains dependencies dependentRequired dependentSchemas enum \
                          exclusiveMaximum exclusiveMinimum format if items maxItems maxLength \
                          maxProperties maximum minItems minLength minProperties minimum multipleOf not \
                          oneOf pattern patternProperties prefixItems properties propertyNames required \
                          type unevaluatedItems unevaluatedProperties uniqueItems";
const TYPES: [&str; 7] = [
    "array", "boolean", "integer", "null", "number", "object", "string",
];

/// Reads a file, given its path from the repository root; an error is the end of a sentence about the file, such as "is
/// missing".
pub type ReadSchema<'a> = dyn FnMut(&str) -> Result<SourceFile, String> + 'a;

/// A file of a schema.
struct Part {
    /// The path from the repository root.
    path: String,
    address: String,
    source: Arc<SourceFile>,
    value: Arc<Value>,
}

/// The files that were read so far, by address.
struct Known(BTreeMap<String, Arc<Value>>);

impl Known {
    fn of(parts: &[Part]) -> Known {
        Known(
            parts
                .iter()
                .map(|it| (it.address.clone(), Arc::clone(&it.value)))
                .collect(),
        )
    }
}

impl Retrieve for Known {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn Error + Send + Sync>> {
        let value = self.0.get(uri.as_str()).ok_or("the schema file was not read")?;
        Ok(Value::clone(value))
    }
}

/// Returns the schema in `file`, with a warning if it accepts everything, and adds it and the files that it refers to to `files`.
pub(super) fn compile(
    file: &str,
    named: &Label,
    read: &mut ReadSchema<'_>,
    files: &mut BTreeMap<String, Vec<u8>>,
    budget: &Budget,
) -> Result<(Validator, Option<Diagnostic>), Box<Diagnostic>> {
    let outside = |what: &str, label| wrong(format!("{} is outside the repository", printable(what)), label);
    let path = normal(file).ok_or_else(|| outside(file, named.clone()))?;
    // Each part is one schema file, with a `commit://` URI against which its references are resolved.
    let mut parts = vec![part(address_of(&path), path, named.clone(), read, budget)?];

    // The library fails at the first `$ref` to a file that it lacks: read that file, and compile again.
    while parts.len() <= FILES_MAX {
        if let Some(limit) = exceeded_limit(&parts) {
            let message = format!("the schema {} {limit}", printable(&parts[0].path));
            return Err(too_large(message, named.clone()));
        }

        let options = jsonschema::options().with_base_uri(parts[0].address.clone());
        let error = match options.with_retriever(Known::of(&parts)).build(&parts[0].value) {
            Ok(validator) => {
                let warning = accepts_everything(&parts[0].value).then(|| {
                    let message = format!("the schema {} accepts every value", printable(&parts[0].path));
                    let help = "unknown keywords are ignored: check the spelling of `type`, `properties` and \
                         `required`";
                    Diagnostic::new(Code::IDLE_RULE, message, named.clone()).with_help(help)
                });
                files.extend(parts.into_iter().map(|it| (it.path, it.source.bytes.clone())));
                return Ok((validator, warning));
            }
            Err(error) => error,
        };

        let ValidationErrorKind::Referencing(ReferencingError::Unretrievable { uri, .. }) = error.kind()
        else {
            return Err(invalid(&parts, &error));
        };
        let label = reference(&parts, uri).unwrap_or_else(|| named.clone());
        // The `commit://` URIs are internal, so messages do not show them.
        let shown = uri
            .strip_prefix("commit://")
            .map_or(uri.as_str(), |_| "the target of $ref");
        let path = path_of(uri, &parts).ok_or_else(|| outside(shown, label.clone()))?;
        parts.push(part(uri.clone(), path, label, read, budget)?);
    }

    Err(wrong(
        format!("the schema has more than {FILES_MAX} files"),
        named.clone(),
    ))
}

/// Returns the limit that the schema's references exceed, once all of its files are read.
fn exceeded_limit(parts: &[Part]) -> Option<String> {
    let root = &parts[0];
    let registry = Registry::new().retriever(Known::of(parts));
    let registry = registry.add(&root.address, &*root.value).ok()?.prepare().ok()?;
    references::exceeded_limit(&registry, jsonschema::uri::from_str(&root.address).ok()?)
}

/// Returns about the memory that a parsed value takes.
fn parsed_bytes(value: &Value) -> u64 {
    const VALUE_BYTES: u64 = 100;

    let entry = |(key, item): (&String, &Value)| key.len() as u64 + parsed_bytes(item);
    VALUE_BYTES
        + match value {
            Value::String(text) => text.len() as u64,
            Value::Array(items) => items.iter().map(parsed_bytes).sum(),
            Value::Object(entries) => entries.iter().map(entry).sum(),
            Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        }
}

fn accepts_everything(schema: &Value) -> bool {
    let asserts = |keyword: &String| ASSERTIONS.split(' ').any(|it| it == keyword);
    *schema == Value::Bool(true) || schema.as_object().is_some_and(|it| !it.keys().any(asserts))
}

/// Returns the name that an error is about, if it is the value of `type` and no type.
fn mistyped<'a>(error: &'a ValidationError<'_>) -> Option<&'a str> {
    let value: &Value = error.instance();
    let names = value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice);
    let is_type = pointer_of(error).iter().rev().take(2).any(|name| name == "type");
    names
        .iter()
        .filter_map(Value::as_str)
        .find(|name| is_type && !TYPES.contains(name))
}

/// Reads and parses a file that is named at `label`.
fn part(
    address: String,
    path: String,
    label: Label,
    read: &mut ReadSchema<'_>,
    budget: &Budget,
) -> Result<Part, Box<Diagnostic>> {
    let subject = format!("the schema {}", printable(&path));
    let file = read(&path).map_err(|reason| wrong(format!("{subject} {reason}"), label.clone()))?;
    let document = document(&path, &file.bytes);
    let source = Arc::new(SourceFile {
        name: file.name.clone(),
        bytes: document.text.as_bytes().to_vec(),
    });
    let values = document.values().map_err(|error| {
        let message = printed(format!("{subject} is not {}", document.format), &error.message);
        wrong(message, Label::new(&source, error.at..error.at))
    })?;

    let value = values.into_iter().next().unwrap_or_default();
    if budget
        .spend(file.bytes.len() as u64 + parsed_bytes(&value))
        .is_err()
    {
        let message =
            format!("with {subject}, the parsed schemas exceed the limit of {PARSED_BYTES_MAX} bytes");
        return Err(too_large(message, label));
    }
    Ok(Part {
        path,
        address,
        source,
        value: Arc::new(value),
    })
}

fn document<'a>(path: &str, bytes: &'a [u8]) -> Document<'a> {
    let format = Format::of_name(path).filter(|format| *format == Format::Yaml);
    Document::new(bytes, format.unwrap_or(Format::Json))
}

/// Returns a path without `.` and `..`; `None` if it leads out of the repository.
fn normal(path: &str) -> Option<String> {
    let mut names = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()?),
            name => names.push(name),
        }
    }
    (!path.starts_with('/') && !names.is_empty() && !path.contains(char::is_control)).then(|| names.join("/"))
}

fn address_of(path: &str) -> String {
    format!("{TOP}{}", utf8_percent_encode(path, ESCAPED))
}

/// Returns the file at an address. An `$id` changes the base of a file's references: they still mean its neighbours.
fn path_of(address: &str, parts: &[Part]) -> Option<String> {
    let beside = |part: &Part| {
        let id = part.value.get("$id").or(part.value.get("id"))?.as_str()?;
        let mut base = id.rsplit_once('/')?.0;
        let mut directory = format!("{}/..", part.path);
        while !address.starts_with(&format!("{base}/")) {
            base = base
                .rsplit_once('/')
                .filter(|(above, _)| !above.ends_with('/'))?
                .0;
            directory.push_str("/..");
        }
        Some((directory + "/", &address[base.len() + 1..]))
    };
    let own = address.strip_prefix(TOP).map(|rest| (String::new(), rest));
    let (directory, rest) = own.or_else(|| parts.iter().rev().find_map(beside))?;
    normal(&(directory + &percent_decode_str(rest).decode_utf8().ok()?))
}

/// Returns where a reference names the last part of an address.
fn reference(parts: &[Part], address: &str) -> Option<Label> {
    let name = address.rsplit('/').find(|name| !name.is_empty())?;
    parts.iter().rev().find_map(|part| {
        let text = std::str::from_utf8(&part.source.bytes).ok()?;
        let mut references = text.match_indices("$ref").map(|(at, key)| at..at + key.len());
        let names_it = |key: &std::ops::Range<usize>| {
            let value = text[key.end..].split(['\n', ',', '}']).next();
            value.is_some_and(|value| value.contains(name))
        };
        references
            .find(names_it)
            .map(|span| Label::new(&part.source, span))
    })
}

/// Returns the error for a schema that doesn't compile, located in the file that has the offending value.
fn invalid(parts: &[Part], error: &ValidationError<'_>) -> Box<Diagnostic> {
    let has_it = |part: &&Part| part.value.pointer(error.instance_path().as_str()) == Some(error.instance());
    let part = parts.iter().find(has_it).unwrap_or(&parts[0]);
    let span = document(&part.path, &part.source.bytes).span_of(0, &pointer_of(error));
    let detail = match mistyped(error) {
        Some(name) => format!("`type` is {name:?}, which is not one of {}", TYPES.join(", ")),
        None => error.masked_with("the value").to_string().replace(TOP, ""),
    };
    let message = printed(format!("{} is not a valid JSON Schema", part.path), &detail);
    wrong(message, Label::new(&part.source, span))
}

fn too_large(message: String, primary: Label) -> Box<Diagnostic> {
    Box::new(wrong(message, primary).with_help("simplify the schema; this limit is fixed"))
}

fn wrong(message: String, primary: Label) -> Box<Diagnostic> {
    let help = "commit the schema and every file that it refers to; remote schemas are not fetched";
    Box::new(Diagnostic::new(Code::BAD_SCHEMA, message, primary).with_help(help))
}
