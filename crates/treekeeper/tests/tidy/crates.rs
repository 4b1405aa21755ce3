//! What each crate must not know, also through other crates, and the diagram of the crates.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use crate::dependencies::dependencies;
use crate::scan::{FOR_TESTS, is_pure, read, report, root};

/// The crates of the workspace, each with those that it depends on outside tests.
type Graph = BTreeMap<String, BTreeSet<String>>;

/// Crates, and the only crates that they may reach.
const ONLY: &[(&str, &[&str])] = &[
    (
        "treekeeper-git",
        &["treekeeper-derive", "treekeeper-model", "treekeeper-process"],
    ),
    (
        "treekeeper-plan",
        &["treekeeper-derive", "treekeeper-model", "treekeeper-secrets"],
    ),
    (
        "treekeeper-solr",
        &[
            "treekeeper-formats",
            "treekeeper-derive",
            "treekeeper-model",
            "treekeeper-plan",
            "treekeeper-secrets",
        ],
    ),
    // The test tools must be independent of the code under test.
    ("treekeeper-testkit", &["memkeeper", "treekeeper-wire"]),
    (
        "treekeeper-torture",
        &["memkeeper", "treekeeper-testkit", "treekeeper-wire"],
    ),
];

/// Crates, and one crate that they must not reach.
const NEVER: &[(&str, &str)] = &[
    ("treekeeper-agent", "treekeeper-daemon"),
    ("treekeeper-daemon", "treekeeper-agent"),
    ("treekeeper-engine", "treekeeper-config"),
    ("treekeeper-session", "treekeeper-git"),
];

#[test]
fn crates_have_no_forbidden_dependencies() {
    report(&forbidden(&workspace()));
}

#[test]
fn clippy_forbids_side_effects_in_every_pure_crate() {
    let has_rules = |krate: &str| {
        let file = root().join("crates").join(krate).join("clippy.toml");
        fs::read_to_string(file).is_ok_and(|text| text.contains("std::time::Instant::now"))
    };
    let mut lacking = Vec::from_iter(workspace().into_keys());
    lacking.retain(|krate| is_pure(krate) && !has_rules(krate));
    assert!(
        lacking.is_empty(),
        "link treekeeper-model's clippy.toml into {lacking:?}"
    );
}

#[test]
fn diagram_shows_every_released_crate_and_its_dependencies() {
    let page = read(&root().join("ARCHITECTURE.md"));
    let mut released = workspace();
    released.retain(|krate, _| !FOR_TESTS.contains(&krate.as_str()));
    report(&differences(&diagram(&page), &released));
}

fn workspace() -> Graph {
    let mut graph = Graph::new();
    for entry in fs::read_dir(root().join("crates")).expect("crates can be listed") {
        let entry = entry.expect("crates can be listed");
        let own = dependencies(&read(&entry.path().join("Cargo.toml")))
            .into_iter()
            .filter(|(name, is_for_tests)| name.contains("keeper") && !is_for_tests)
            .map(|(name, _)| name);
        graph.insert(entry.file_name().to_string_lossy().into_owned(), own.collect());
    }
    graph
}

/// Returns the arrows of a page's diagram, which leaves out the prefix `treekeeper-`.
fn diagram(page: &str) -> Graph {
    let full = |name: &str| match name.trim() {
        name @ ("treekeeper" | "memkeeper") => name.to_owned(),
        name => format!("treekeeper-{name}"),
    };
    let mut graph = Graph::new();
    for (from, targets) in page.lines().filter_map(|line| line.split_once(" --> ")) {
        graph
            .entry(full(from))
            .or_default()
            .extend(targets.split('&').map(full));
    }
    graph
}

/// Returns the crates that a crate depends on, directly or not.
fn reached<'a>(graph: &'a Graph, krate: &str) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    let mut waiting = Vec::from_iter(graph.get(krate).into_iter().flatten());
    while let Some(next) = waiting.pop() {
        if found.insert(next.as_str()) {
            waiting.extend(graph.get(next).into_iter().flatten());
        }
    }
    found
}

fn forbidden(graph: &Graph) -> Vec<String> {
    let mut faults = Vec::new();
    for krate in graph.keys().map(String::as_str) {
        let only = ONLY.iter().find(|(name, _)| *name == krate);
        for other in reached(graph, krate) {
            let is_impure = is_pure(krate) && !is_pure(other);
            let is_unreleased = !FOR_TESTS.contains(&krate) && FOR_TESTS.contains(&other);
            let is_unlisted = only.is_some_and(|(_, allowed)| !allowed.contains(&other));
            if is_impure || is_unreleased || is_unlisted || NEVER.contains(&(krate, other)) {
                faults.push(format!("{krate} must not depend on {other}"));
            }
        }
    }
    faults
}

/// Returns the crates whose arrows lead to other crates than their manifests do.
fn differences(drawn: &Graph, actual: &Graph) -> Vec<String> {
    let crates = BTreeSet::from_iter(drawn.keys().chain(actual.keys()));
    let mut faults = Vec::new();
    for krate in crates {
        for other in reached(drawn, krate).symmetric_difference(&reached(actual, krate)) {
            faults.push(format!(
                "ARCHITECTURE.md: the diagram is wrong about {krate} and {other}"
            ));
        }
    }
    faults
}

#[test]
fn forbidden_dependency_is_detected() {
    for (arrows, fault) in [
        (
            "git --> process\nprocess --> sync",
            "treekeeper-git must not depend on treekeeper-sync",
        ),
        (
            "solr --> treefile",
            "treekeeper-solr must not depend on treekeeper-treefile",
        ),
        (
            "status --> http",
            "treekeeper-status must not depend on treekeeper-http",
        ),
        (
            "app --> testkit",
            "treekeeper-app must not depend on treekeeper-testkit",
        ),
        (
            "testkit --> zookeeper",
            "treekeeper-testkit must not depend on treekeeper-zookeeper",
        ),
        (
            "agent --> daemon",
            "treekeeper-agent must not depend on treekeeper-daemon",
        ),
    ] {
        assert_eq!(forbidden(&diagram(arrows)), [fault]);
    }
}

#[test]
fn wrong_diagram_is_detected() {
    let actual = diagram("git --> process & model\nprocess --> model");
    let found = |arrows: &str| differences(&diagram(arrows), &actual).len();
    assert_eq!(found("git --> process\nprocess --> model"), 0);
    assert_eq!(found("git --> model\nprocess --> model"), 1);
    assert_eq!(found("git --> process & sync\nprocess --> model"), 1);
}
