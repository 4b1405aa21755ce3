//! What the crates of the workspace must not depend on, so that no test code is released, and no check
//! depends on what it checks.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const FOR_TESTS: &[&str] = &["treekeeper-testkit", "treekeeper-torture", "treekeeper-sim"];
/// treekeeper's code, and its client of ZooKeeper.
const OF_TREEKEEPER: &[&str] = &[
    "treekeeper",
    "treekeeper-app",
    "treekeeper-core",
    "treekeeper-daemon",
    "treekeeper-model",
    "treekeeper-sources",
    "treekeeper-sync",
    "treekeeper-zookeeper",
];

const APART: &[(&str, &[&str])] = &[
    ("memkeeper", FOR_TESTS),
    ("treekeeper-model", FOR_TESTS),
    ("treekeeper-sources", FOR_TESTS),
    ("treekeeper-sync", FOR_TESTS),
    ("treekeeper-core", FOR_TESTS),
    ("treekeeper-app", FOR_TESTS),
    ("treekeeper-daemon", FOR_TESTS),
    ("treekeeper", FOR_TESTS),
    ("treekeeper-testkit", OF_TREEKEEPER),
    ("treekeeper-torture", OF_TREEKEEPER),
];

#[test]
fn crates_have_no_forbidden_dependencies() {
    let mut faults = Vec::new();
    for (krate, forbidden) in APART {
        let file = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("..")
            .join(krate)
            .join("Cargo.toml");
        let manifest = fs::read_to_string(file).expect("a manifest can be read");
        let found = dependencies(&manifest);
        assert!(
            !found.is_empty(),
            "{krate} depends on nothing: is its manifest read right?"
        );
        for name in forbidden.iter().filter(|name| found.contains(**name)) {
            faults.push(format!("{krate} must not depend on {name}"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// Returns the names in the table `[dependencies]` of a manifest, and not those of other tables.
fn dependencies(manifest: &str) -> BTreeSet<&str> {
    manifest
        .lines()
        .skip_while(|line| *line != "[dependencies]")
        .skip(1)
        .take_while(|line| !line.starts_with('['))
        .filter_map(|line| line.split(['.', ' ', '=']).next())
        .filter(|name| !name.is_empty())
        .collect()
}

#[test]
fn manifest_parser_ignores_dev_dependencies() {
    let manifest = "[lints]\nworkspace = true\n[dependencies]\na.workspace = true\nb = \"1\"\n\n\
                    [dev-dependencies]\nc = \"1\"\n";
    assert_eq!(dependencies(manifest), BTreeSet::from(["a", "b"]));
}
