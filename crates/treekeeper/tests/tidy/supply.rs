//! What is compiled in is of licences and sources that `deny.toml` allows.
//!
//! The same file serves `cargo deny check`, which also knows vulnerabilities and needs the network for them.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::Value;

use crate::scan::{read, report, root};

/// Returns what cargo says of the workspace and everything that it depends on, on this platform.
fn packages() -> Vec<Value> {
    let output = |program: &str, arguments: &[&str]| {
        let output = Command::new(program).args(arguments).current_dir(root()).output();
        let output = output.expect("cargo and rustc are there");
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{program} {arguments:?}: {errors}");
        String::from_utf8(output.stdout).expect("they print UTF-8")
    };
    let about = output("rustc", &["-vV"]);
    let host = about.lines().find_map(|line| line.strip_prefix("host: "));
    let host = host.expect("rustc knows its host");
    let arguments = [
        "metadata",
        "--locked",
        "--offline",
        "--format-version",
        "1",
        "--filter-platform",
        host,
    ];
    let metadata: Value =
        serde_json::from_str(&output(env!("CARGO"), &arguments)).expect("cargo prints JSON");
    metadata["packages"].as_array().expect("a list").clone()
}

/// Returns each dependency with its features, as Cargo resolves them for these arguments of `cargo tree`.
fn resolved(arguments: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args([
            "tree",
            "--locked",
            "--offline",
            "--prefix",
            "none",
            "--format",
            "{p} {f}",
        ])
        .args(arguments.split(' '))
        .current_dir(root())
        .output()
        .expect("cargo is there");
    assert!(output.status.success(), "{output:?}");
    let tree = String::from_utf8(output.stdout).expect("cargo prints UTF-8");
    tree.lines().map(|line| line.replace(" (*)", "")).collect()
}

/// One other feature in one dependency would compile most of the workspace a second time.
#[test]
fn binary_and_tests_enable_the_same_dependency_features() {
    let of_program = resolved("--package treekeeper --edges normal,build");
    let of_tests = resolved("--workspace --edges normal,build,dev");
    assert!(of_program.len() > 100, "a check of nothing");
    let differing = of_program.difference(&of_tests);
    let faults: Vec<String> = differing
        .map(|line| format!("the tests enable other features than {line}"))
        .collect();
    report(&faults);
}

#[test]
fn every_crate_has_an_allowed_license_and_source() {
    let rules: toml::Table = read(&root().join("deny.toml"))
        .parse()
        .expect("deny.toml is TOML");
    let allowed = rules["licenses"]["allow"].as_array().expect("a list");
    let allowed: Vec<&str> = allowed.iter().filter_map(|name| name.as_str()).collect();
    let packages = packages();
    assert!(packages.len() > 100, "a check of nothing");
    let mut faults = Vec::new();
    for package in &packages {
        let name = format!("{} {}", package["name"], package["version"]);
        let licence = package["license"].as_str().unwrap_or_default();
        if !is_allowed(licence, &allowed) {
            faults.push(format!("{name}: its licence is {licence:?}"));
        }
        // Crates of the workspace have no source.
        if let Some(source) = package["source"]
            .as_str()
            .filter(|source| !source.starts_with("registry+"))
        {
            faults.push(format!("{name}: it comes from {source}"));
        }
    }
    report(&faults);
}

/// Returns whether a licence expression can be met with the allowed licences.
fn is_allowed(expression: &str, allowed: &[&str]) -> bool {
    let spaced = expression
        .replace('(', " ( ")
        .replace(')', " ) ")
        .replace('/', " OR ");
    let words: Vec<&str> = spaced.split_whitespace().collect();
    let mut rest = words.as_slice();
    let is_met = any(&mut rest, allowed);
    is_met && rest.is_empty()
}

/// Reads alternatives.
fn any(rest: &mut &[&str], allowed: &[&str]) -> bool {
    let mut is_met = all(rest, allowed);
    while let Some((&"OR", after)) = rest.split_first() {
        *rest = after;
        is_met |= all(rest, allowed);
    }
    is_met
}

/// Reads what holds together.
fn all(rest: &mut &[&str], allowed: &[&str]) -> bool {
    let mut is_met = one(rest, allowed);
    while let Some((&"AND", after)) = rest.split_first() {
        *rest = after;
        is_met &= one(rest, allowed);
    }
    is_met
}

/// Reads a licence, with its exception, or what is in parentheses.
fn one(rest: &mut &[&str], allowed: &[&str]) -> bool {
    match **rest {
        ["(", ref after @ ..] => {
            *rest = after;
            let is_met = any(rest, allowed);
            *rest = rest.get(1..).unwrap_or_default();
            is_met
        }
        [name, "WITH", exception, ref after @ ..] => {
            *rest = after;
            allowed.contains(&format!("{name} WITH {exception}").as_str())
        }
        [name, ref after @ ..] => {
            *rest = after;
            allowed.contains(&name)
        }
        [] => false,
    }
}

#[test]
fn disallowed_license_is_detected() {
    let allows = |expression: &str| is_allowed(expression, &["MIT", "ISC", "Apache-2.0 WITH LLVM-exception"]);
    for good in [
        "MIT",
        "GPL-3.0 OR MIT",
        "MIT/GPL-3.0",
        "(GPL-3.0 OR MIT) AND ISC",
        "Apache-2.0 WITH LLVM-exception",
    ] {
        assert!(allows(good), "{good}");
    }
    for bad in [
        "",
        "GPL-3.0",
        "MIT AND GPL-3.0",
        "Apache-2.0",
        "(MIT OR ISC) AND GPL-3.0",
    ] {
        assert!(!allows(bad), "{bad}");
    }
}
