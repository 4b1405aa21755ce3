//! The bill of materials, which a Python script writes.

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::support::documents::root;

#[test]
fn sbom_lists_release_dependencies_and_omits_test_crates() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let script = root().join("scripts/supply-chain");
    let output = Command::new(script).arg("--sbom").arg(file.path()).output();
    let output = output.expect("the script runs");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let bill: Value = serde_json::from_str(&fs::read_to_string(file.path()).unwrap()).expect("it is JSON");
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(
        bill["metadata"]["component"]["purl"],
        format!("pkg:cargo/treekeeper@{version}")
    );
    let components = bill["components"].as_array().expect("a list");
    let names: Vec<&str> = components.iter().filter_map(|it| it["name"].as_str()).collect();
    assert!(
        names.contains(&"tokio") && names.contains(&"treekeeper-sync"),
        "{names:?}"
    );
    // Tests are not part of what is released.
    assert!(
        !names.contains(&"proptest") && !names.contains(&"treekeeper-testkit"),
        "{names:?}"
    );
}
