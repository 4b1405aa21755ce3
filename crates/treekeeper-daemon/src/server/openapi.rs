//! The OpenAPI 3.1 document, generated from the types of the API's requests and responses.

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Map, Value, json};
use treekeeper_sync::action::Role;

/// A function that generates the schema of a type.
pub type Shape = fn(&mut SchemaGenerator) -> Schema;

/// One operation of the API.
pub(super) struct Operation {
    pub(super) path: &'static str,
    /// The required role. An operation that needs more than the viewer role is a POST.
    pub(super) role: Role,
    pub(super) summary: &'static str,
    /// The query of a GET, or the body of a POST.
    pub(super) request: Value,
    /// The response's name in docs/schema, and its type; `None` for an event stream.
    pub(super) answer: Option<(&'static str, Shape)>,
}

/// Returns the OpenAPI document for `operations`; `error` is the schema of their error responses.
pub(super) fn document(operations: &[Operation], error: Shape) -> Value {
    let settings = SchemaSettings::draft2020_12().for_serialize();
    let mut answers = settings
        .with(|it| it.definitions_path = "/components/schemas".into())
        .into_generator();
    let mut paths = Map::new();
    let mut schemas = Map::new();
    for (name, shape) in operations
        .iter()
        .filter_map(|operation| operation.answer)
        .chain([("error", error)])
    {
        schemas.insert(name.to_owned(), shape(&mut answers).to_value());
    }
    schemas.extend(answers.take_definitions(true));

    for operation in operations {
        // Viewers can only read, and every operation that needs a higher role is an action.
        let method = if operation.role == Role::Viewer {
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

/// Returns the OpenAPI operation object of one route.
fn described(operation: &Operation, method: &str) -> Value {
    let content = |name: &str| json!({ "application/json": { "schema": { "$ref": format!("#/components/schemas/{name}") } } });
    let events = json!({ "text/event-stream": { "schema": { "type": "string" } } });
    let (status, meaning) = match method {
        "post" => (
            "202",
            "The action is complete, or queued for the leader; /api/v1/actions/{id} returns its \
             outcome",
        ),
        _ => ("200", "The same JSON that the command prints with --json"),
    };

    let name = operation
        .path
        .trim_start_matches("/api/v1/")
        .replace(['/', '{', '}', '.'], "-");
    let mut described = json!({
        "operationId": format!("{method}-{}", name.trim_end_matches('-')),
        "summary": operation.summary,
        "description": format!("Requires the role {}.", operation.role.into_str()),
        "parameters": [],
        "responses": {
            status: { "description": meaning, "content": operation.answer.map_or(events, |(name, _)| content(name)) },
            "default": { "description": "The request was rejected", "content": content("error") },
        },
    });

    let request = &operation.request;
    let required = request["required"].as_array().cloned().unwrap_or_default();
    if method == "post" {
        described["requestBody"] = json!({ "required": !required.is_empty(), "content": { "application/json": { "schema": request } } });
        return described;
    }

    let parameter = |(name, schema): (&String, &Value)| {
        let mut schema = schema.clone();
        // An optional field has the types `[T, "null"]`, but a query parameter cannot be null.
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

/// Returns the schema of a query's parameters.
pub(super) fn inlined<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::draft2020_12().with(|it| it.inline_subschemas = true);
    T::json_schema(&mut settings.into_generator()).to_value()
}
