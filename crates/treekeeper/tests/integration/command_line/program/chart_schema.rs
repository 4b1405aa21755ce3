//! Keeps the Helm chart's schema for `solr`, `stages` and `clusters` equal to that of the machine configuration.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

/// The line after which the chart's schema is generated.
const DEFINITIONS: &str = "\n  \"definitions\": {\n";

#[test]
fn helm_chart_schema_matches_the_configuration_schema() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let source = fs::read(root.join("docs/schema/configuration.json")).unwrap();
    let file = root.join("contrib/helm/treekeeper/values.schema.json");
    let text = fs::read_to_string(&file).unwrap();
    let (handwritten, _) = text.split_once(DEFINITIONS).unwrap();
    let definitions = definitions(serde_json::from_slice(&source).unwrap());
    let expected = format!("{handwritten}{DEFINITIONS}{definitions}\n  }}\n}}\n");
    if std::env::var_os("TREEKEEPER_WRITE_DOCS").is_some() {
        fs::write(&file, &expected).unwrap();
    }
    assert!(
        fs::read_to_string(&file).unwrap() == expected,
        "run TREEKEEPER_WRITE_DOCS=1 cargo test -p treekeeper --test integration chart_schema::"
    );
}

/// Returns the definitions of the configuration's schema and one for a cluster's section, one on each line.
fn definitions(mut schema: Value) -> String {
    remove_annotations(&mut schema);
    let mut keys = schema["properties"].take();
    for shared in ["cluster", "clusters", "webhook"] {
        keys.as_object_mut().unwrap().remove(shared).unwrap();
    }
    keys["stage"] = json!({"type": "string"});
    // Null removes a cluster that another values file defines.
    schema["definitions"]["ClusterKeys"] =
        json!({"type": ["object", "null"], "additionalProperties": false, "properties": keys});
    let definitions = schema["definitions"].as_object().unwrap().iter();
    let lines = definitions.map(|(name, definition)| format!("    \"{name}\": {definition}"));
    lines.collect::<Vec<_>>().join(",\n")
}

/// Removes the keywords that Helm does not validate, so that a reworded description does not change the chart.
fn remove_annotations(schema: &mut Value) {
    match schema {
        Value::Array(schemas) => schemas.iter_mut().for_each(remove_annotations),
        Value::Object(keywords) => {
            keywords
                .retain(|name, _| !["default", "description", "examples", "format"].contains(&name.as_str()));
            for (keyword, value) in keywords {
                match (keyword.as_str(), value) {
                    ("definitions" | "properties", Value::Object(named)) => {
                        named.values_mut().for_each(remove_annotations);
                    }
                    (_, value) => remove_annotations(value),
                }
            }
        }
        _ => {}
    }
}
