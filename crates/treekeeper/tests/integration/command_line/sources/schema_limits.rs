//! JSON Schemas whose check would exhaust the stack, the memory or the time.

use serde_json::{Map, Value, json};

use crate::support::fixture::Fixture;

const SETTINGS: &str = "[[mount]]\nat = '/a'\nfrom = 'a.yaml'\nlayout = 'files'\n\
                        [[validate]]\npaths = ['/a']\nformat = 'yaml'\nschema = 'schema.json'\n";

/// Returns a schema of definitions that each refer to the next one, as `link` wraps that reference.
fn chain(length: usize, link: fn(Value) -> Value, last: Value) -> Value {
    let reference = |number: usize| json!({"$ref": format!("#/$defs/d{number}")});
    let mut definitions = Map::from_iter((0..length).map(|it| (format!("d{it}"), link(reference(it + 1)))));
    definitions.insert(format!("d{length}"), last);
    json!({"$ref": "#/$defs/d0", "$defs": definitions})
}

/// Returns the error of a plan for a deeply nested document that no schema here accepts.
fn error(schema: &Value) -> String {
    let fixture = Fixture::new();
    let document = format!("{}1{}", "[".repeat(250), "]".repeat(250));
    let files = [
        ("treekeeper.toml", SETTINGS),
        ("a.yaml", &document),
        ("schema.json", r#"{"$ref": "other.json"}"#),
        ("other.json", &schema.to_string()),
    ];
    fixture.commit("first", &files);
    fixture.refusal(&["plan"], 1)
}

#[test]
fn long_chains_of_references_are_refused() {
    let recursion = json!({"type": "array", "items": {"$ref": "#"}});
    for schema in [
        chain(20_000, |next| next, json!({"type": "object"})),
        chain(5_000, |next| next, json!({"$ref": "#"})),
        chain(2_500, |next| json!({"allOf": [next]}), json!({"type": "object"})),
        chain(100, |next| next, recursion),
    ] {
        let said = error(&schema);
        assert!(said.contains("deeper than the limit of 4000"), "{said}");
    }
}

#[test]
fn chains_within_the_limit_are_followed() {
    let recursion = json!({"type": "array", "items": {"$ref": "#"}});
    for schema in [
        chain(3_990, |next| next, json!({"type": "object"})),
        chain(1_990, |next| json!({"oneOf": [next]}), json!({"type": "object"})),
        chain(12, |next| next, recursion),
    ] {
        let said = error(&schema);
        assert!(said.contains("does not match its schema"), "{said}");
    }
}

#[test]
fn references_that_multiply_are_refused() {
    let said = error(&chain(
        40,
        |next| json!({"allOf": [next, next]}),
        json!({"type": "object"}),
    ));
    assert!(said.contains("the limit of 100000 subschemas"), "{said}");
}

#[test]
fn size_of_parsed_schemas_is_limited() {
    let said = error(&json!({"enum": vec![0; 700_000]}));
    assert!(
        said.contains("the parsed schemas exceed the limit of 67108864 bytes"),
        "{said}"
    );
}
