//! Every dependency of a manifest has a reason and is used by the crate.

use std::collections::BTreeSet;

use crate::scan::{Source, all_sources, files_below, read, report, root, show, words};

#[test]
fn every_dependency_is_used() {
    let sources = all_sources();
    let mut faults = Vec::new();
    let mut named = BTreeSet::new();
    for file in files_below(&root().join("crates"))
        .into_iter()
        .filter(|file| file.ends_with("Cargo.toml"))
    {
        let manifest = read(&file);
        let directory = format!("{}/", show(file.parent().unwrap_or(&file)));
        let of_crate: Vec<&Source> = sources
            .iter()
            .filter(|source| source.path.starts_with(&directory))
            .collect();
        faults.extend(unused(&show(&file), &manifest, &of_crate));
        named.extend(dependencies(&manifest).into_iter().map(|(name, _)| name));
    }
    let workspace = dependencies(&read(&root().join("Cargo.toml")));
    let idle = workspace.into_iter().filter(|(name, _)| !named.contains(name));
    faults.extend(idle.map(|(name, _)| format!("Cargo.toml: no crate uses {name}")));
    report(&faults);
}

#[test]
fn every_dependency_has_a_comment_explaining_its_purpose() {
    let manifest = read(&root().join("Cargo.toml"));
    let table = manifest
        .split("\n[workspace.dependencies]\n")
        .nth(1)
        .expect("the table");
    let lines = table.lines().take_while(|line| !line.starts_with('['));
    let of_others = lines.filter(|line| line.contains(" = ") && !line.contains("path = "));
    let silent = of_others.filter(|line| !line.contains("  # "));
    report(
        &silent
            .map(|line| format!("Cargo.toml: add a comment with the reason: {line}"))
            .collect::<Vec<_>>(),
    );
}

/// Returns the dependencies that no source names: those of the library must be named in `src`.
fn unused(manifest_path: &str, manifest: &str, sources: &[&Source]) -> Vec<String> {
    let is_used = |name: &str, is_for_tests: bool| {
        let name = name.replace('-', "_");
        let mut places = sources
            .iter()
            .filter(|source| is_for_tests || source.path.contains("/src/"));
        // Searching a text is much cheaper than splitting it.
        places.any(|source| source.text.contains(&name) && words(&source.text).contains(name.as_str()))
    };
    let dependencies = dependencies(manifest).into_iter();
    dependencies
        .filter(|(name, is_for_tests)| !is_used(name, *is_for_tests))
        .map(|(name, _)| format!("{manifest_path}: {name} is used nowhere"))
        .collect()
}

/// Returns the names in the tables of dependencies, each with whether it is for tests only.
pub fn dependencies(manifest: &str) -> Vec<(String, bool)> {
    let mut names = Vec::new();
    let mut table = "";
    for line in manifest.lines() {
        let line = line.trim();
        if line.starts_with('[') {
            table = line;
        } else if table.ends_with("dependencies]") && !line.starts_with('#') {
            let end = line.find(['.', ' ', '=']).unwrap_or(0);
            names.extend((end > 0).then(|| (line[..end].to_owned(), table.contains("dev-"))));
        }
    }
    names
}

#[test]
fn unused_dependency_is_detected() {
    let manifest = "[package]\nname = 'x'\n[dependencies]\nanyhow.workspace = true\nserde-json = \"1\"\n[dev-dependencies]\ninsta = { version = '1' }\n";
    let sources = [
        Source::made("crates/x/src/lib.rs", "use serde_json::Value;"),
        Source::made("crates/x/tests/a.rs", "insta::assert!(anyhow)"),
    ];
    let found = unused("x", manifest, &sources.iter().collect::<Vec<_>>());
    assert_eq!(found, ["x: anyhow is used nowhere"]);
    assert_eq!(unused("x", manifest, &[]).len(), 3);
}
