//! The description of the API for programs: OpenAPI 3.1, from the types of its requests and answers.

use std::borrow::Cow;
use std::sync::LazyLock;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};
use treekeeper_core::access::Action;
use treekeeper_core::model::check_name;

/// Makes the schema of a type.
pub type Shape = fn(&mut SchemaGenerator) -> Schema;

/// One operation of the API.
pub(super) struct Operation {
    pub(super) path: &'static str,
    /// Anything but reading is a POST.
    pub(super) action: Action,
    pub(super) summary: &'static str,
    /// The query of a GET, or the body of a POST.
    pub(super) request: Shape,
    /// Its name in docs/schema, and its type; `None` for a stream of events.
    pub(super) answer: Option<(&'static str, Shape)>,
}

/// In a schema: a text that is the path of a znode.
pub(super) struct PathText;

impl JsonSchema for PathText {
    fn schema_name() -> Cow<'static, str> {
        "PathText".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "pattern": *PATH_PATTERN })
    }
}

/// Returns the description of operations that fail with `error`.
pub(super) fn document(operations: &[Operation], error: Shape) -> Value {
    let settings = SchemaSettings::draft2020_12().for_serialize();
    let mut answers = settings
        .with(|it| it.definitions_path = "/components/schemas".into())
        .into_generator();
    let (mut paths, mut schemas) = (Map::new(), Map::new());
    for (name, shape) in operations
        .iter()
        .filter_map(|operation| operation.answer)
        .chain([("error", error)])
    {
        schemas.insert(name.to_owned(), shape(&mut answers).to_value());
    }
    schemas.extend(answers.take_definitions(true));
    for operation in operations {
        let method = if operation.action == Action::Read {
            "get"
        } else {
            "post"
        };
        paths.insert(
            operation.path.to_owned(),
            json!({ method: described(operation, method) }),
        );
    }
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

fn described(operation: &Operation, method: &str) -> Value {
    let content = |name: &str| json!({ "application/json": { "schema": { "$ref": format!("#/components/schemas/{name}") } } });
    let events = json!({ "text/event-stream": { "schema": { "type": "string" } } });
    let (status, meaning) = match method {
        "post" => (
            "202",
            "The action is complete, or queued for the leader; /api/v1/actions/{id} returns its \
             outcome",
        ),
        _ => ("200", "The same JSON as the command prints with --json"),
    };
    let name = operation
        .path
        .trim_start_matches("/api/v1/")
        .replace(['/', '{', '}', '.'], "-");
    let mut described = json!({
        "operationId": format!("{method}-{}", name.trim_end_matches('-')),
        "summary": operation.summary,
        "description": format!("Requires the role {}.", operation.action.role().into_str()),
        "parameters": [],
        "responses": {
            status: { "description": meaning, "content": operation.answer.map_or(events, |(name, _)| content(name)) },
            "default": { "description": "The request was rejected", "content": content("error") },
        },
    });
    let mut generator = SchemaSettings::draft2020_12()
        .with(|it| it.inline_subschemas = true)
        .into_generator();
    let request = (operation.request)(&mut generator).to_value();
    let required = request["required"].as_array().cloned().unwrap_or_default();
    if method == "post" {
        described["requestBody"] = json!({ "required": !required.is_empty(), "content": { "application/json": { "schema": request } } });
        return described;
    }
    let parameter = |(name, schema): (&String, &Value)| {
        let mut schema = schema.clone();
        // A query has no null.
        if let Some(kind) = schema["type"].get(0) {
            schema["type"] = kind.clone();
        }
        json!({
            "name": name,
            "in": if operation.path.contains(&format!("{{{name}}}")) { "path" } else { "query" },
            "required": required.contains(&json!(name)),
            "description": schema.as_object_mut().and_then(|schema| schema.remove("description")),
            "schema": schema,
        })
    };
    described["parameters"] = request["properties"]
        .as_object()
        .into_iter()
        .flatten()
        .map(parameter)
        .collect();
    described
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
