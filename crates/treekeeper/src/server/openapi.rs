//! The description of the API for programs: OpenAPI 3.1, from the schemas that the answers are tested against.

use std::sync::LazyLock;

use axum::http::StatusCode;
use axum::response::Response;
use serde_json::{Map, Value, json};
use treekeeper_core::model::check_name;

use super::answer;
use super::operations::{Kind, OPERATIONS, Operation, optional};
use super::orders::REASON_MAX;

/// The schemas of answers, by the names that they have in docs/schema.
const SCHEMAS: &[(&str, &str)] = &[
    ("action", include_str!("../../schema/action.json")),
    ("audit", include_str!("../../schema/audit.json")),
    ("recovery", include_str!("../../schema/recovery.json")),
    ("blame", include_str!("../../schema/blame.json")),
    ("candidate", include_str!("../../schema/candidate.json")),
    ("changes", include_str!("../../schema/changes.json")),
    ("error", include_str!("../../schema/error.json")),
    ("history", include_str!("../../schema/history.json")),
    ("history-show", include_str!("../../schema/history-show.json")),
    ("hosts", include_str!("../../schema/hosts.json")),
    ("plan", include_str!("../../schema/plan.json")),
    ("reply", include_str!("../../schema/reply.json")),
    ("serve-activity", include_str!("../../schema/serve-activity.json")),
    ("serve-order", include_str!("../../schema/serve-order.json")),
    ("serve-search", include_str!("../../schema/serve-search.json")),
    ("serve-status", include_str!("../../schema/serve-status.json")),
    ("serve-tree", include_str!("../../schema/serve-tree.json")),
    ("serve-znode", include_str!("../../schema/serve-znode.json")),
];

static DOCUMENT: LazyLock<Value> = LazyLock::new(document);

/// Returns the description.
pub(super) async fn openapi() -> Response {
    answer::json(StatusCode::OK, &*DOCUMENT)
}

fn document() -> Value {
    let mut paths = Map::new();
    for operation in OPERATIONS {
        let path = paths.entry(operation.path).or_insert_with(|| json!({}));
        path[operation.method] = described(operation);
    }
    let mut schemas: Map<String, Value> = SCHEMAS.iter().map(|(name, text)| schema(name, text)).collect();
    schemas.insert("openapi".to_owned(), json!({ "type": "object" }));
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "treekeeper serve",
            "version": env!("CARGO_PKG_VERSION"),
            "license": { "name": "MIT OR Apache-2.0", "identifier": env!("CARGO_PKG_LICENSE") },
        },
        "servers": [{ "url": "/" }],
        "security": [{ "token": [] }],
        "paths": paths,
        "components": {
            "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } },
            "schemas": schemas,
        },
    })
}

/// Returns a schema, its references as this document has them.
fn schema(name: &str, text: &str) -> (String, Value) {
    let text = text.replace("\"#/$defs/", &format!("\"#/components/schemas/{name}/$defs/"));
    let mut schema: Value = serde_json::from_str(&text).unwrap_or_default();
    refer(&mut schema);
    if let Some(schema) = schema.as_object_mut() {
        schema.remove("$schema");
    }
    (name.to_owned(), schema)
}

fn refer(schema: &mut Value) {
    match schema {
        Value::Object(entries) => {
            for (key, value) in entries {
                let file = value.as_str().and_then(|value| value.strip_suffix(".json"));
                match file {
                    Some(file) if key == "$ref" => *value = json!(component(file)),
                    _ => refer(value),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(refer),
        _ => {}
    }
}

fn component(name: &str) -> String {
    format!("#/components/schemas/{name}")
}

fn described(operation: &Operation) -> Value {
    let parameters: Vec<Value> = operation
        .parameters
        .iter()
        .map(|parameter| {
            let is_in_path = operation.path.contains(&format!("{{{}}}", parameter.name));
            json!({
                "name": parameter.name,
                "in": if is_in_path { "path" } else { "query" },
                "required": parameter.is_required,
                "description": parameter.about,
                "schema": kind(parameter.kind),
            })
        })
        .collect();
    let content = match operation.answer {
        "" => json!({ "text/event-stream": { "schema": { "type": "string" } } }),
        name => json!({ "application/json": { "schema": { "$ref": component(name) } } }),
    };
    let is_order = operation.method == "post";
    let mut responses = json!({
        "default": {
            "description": "Why not",
            "content": { "application/json": { "schema": { "$ref": component("error") } } },
        },
    });
    let (status, meaning) = if is_order {
        (
            "202",
            "It is done, or queued for the leader; /api/v1/actions/{id} has its outcome",
        )
    } else {
        ("200", "As the commands print it with --json")
    };
    responses[status] = json!({ "description": meaning, "content": content });
    let name = operation
        .path
        .trim_start_matches("/api/v1/")
        .replace(['/', '{', '}', '.'], "-");
    let mut described = json!({
        "operationId": format!("{}-{}", operation.method, name.trim_end_matches('-')),
        "summary": operation.summary,
        "description": format!("Needs the role {}.", operation.action.role().as_str()),
        "parameters": parameters,
        "responses": responses,
    });
    if is_order {
        described["requestBody"] = body(operation);
    }
    described
}

fn body(operation: &Operation) -> Value {
    let reason = optional("reason", Kind::Reason, "Why; it is kept with what was done");
    let mut properties = Map::new();
    for parameter in operation.body.iter().chain([&reason]) {
        let mut schema = kind(parameter.kind);
        if !parameter.is_required && schema["type"] == "string" {
            schema["type"] = json!(["string", "null"]);
        }
        schema["description"] = parameter.about.into();
        properties.insert(parameter.name.to_owned(), schema);
    }
    let needed = operation.body.iter().filter(|parameter| parameter.is_required);
    let needed: Vec<&str> = needed.map(|parameter| parameter.name).collect();
    let mut schema: Value = serde_json::from_str(operation.rules).unwrap_or_else(|_| json!({}));
    schema["type"] = "object".into();
    schema["properties"] = properties.into();
    schema["additionalProperties"] = false.into();
    let is_required = !needed.is_empty();
    schema["required"] = needed.into();
    json!({
        "required": is_required,
        "content": { "application/json": { "schema": schema } },
    })
}

fn kind(kind: Kind) -> Value {
    match kind {
        Kind::Text => json!({ "type": "string" }),
        Kind::Reason => json!({ "type": "string", "maxLength": REASON_MAX }),
        Kind::Word => json!({ "type": "string", "minLength": 1 }),
        Kind::Number => json!({ "type": "integer", "minimum": 0 }),
        Kind::Flag => json!({ "type": "boolean" }),
        Kind::Path => json!({ "type": "string", "pattern": *PATH_PATTERN }),
        Kind::Paths => json!({ "type": "array", "items": self::kind(Kind::Path) }),
        Kind::Time => json!({ "type": "string", "format": "date-time" }),
        Kind::OneOf(words) => json!({ "enum": words }),
    }
}

static PATH_PATTERN: LazyLock<String> = LazyLock::new(path_pattern);

/// Returns the expression for paths of znodes, by the characters that their names may have.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reference_leads_somewhere() {
        let document = document();
        let text = document.to_string();
        let references = text.split("\"$ref\":\"#").skip(1);
        let mut count = 0;
        for reference in references.filter_map(|rest| rest.split('"').next()) {
            assert!(document.pointer(reference).is_some(), "{reference}");
            count += 1;
        }
        assert!(count > 40, "{count}");
        let all = text.matches("\"$ref\":\"").count();
        assert_eq!(count, all, "a reference to a file is left");
    }
}
