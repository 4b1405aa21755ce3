//! The tests that a plain `cargo test` selects need only Rust and git.
//!
//! CI has the other programs installed, so it would not notice a test in the wrong place.

use crate::scan::{Source, all_sources, report, words};

/// The fixtures that start Java, Python or openssl.
const FIXTURES: &[&str] = &["KazooHolder", "start_with_sasl", "start_with_tls", "class_path"];
const CALLS: &[&str] = &[
    "ZooKeeper::start",
    "Ensemble::start",
    "Keys::make",
    "python()",
    "python3",
    "java()",
];
/// The programs of every Linux that tests start by name.
const PROGRAMS: &[&str] = &["git", "sh", "cp"];

#[test]
fn default_test_suite_needs_no_external_programs() {
    let is_selected = |source: &&Source| source.path.contains("/tests/integration/");
    let faults: Vec<String> = all_sources()
        .iter()
        .filter(is_selected)
        .flat_map(faults)
        .collect();
    report(&faults);
}

fn faults(source: &Source) -> Vec<String> {
    let words = words(&source.text);
    let fixtures = FIXTURES.iter().copied().filter(|name| words.contains(name));
    let calls = CALLS.iter().copied().filter(|call| source.text.contains(call));
    let started = source.text.split("Command::new(\"").skip(1);
    let programs = started
        .filter_map(|rest| rest.split('"').next())
        .filter(|program| !PROGRAMS.contains(program));
    fixtures
        .chain(calls)
        .chain(programs)
        .map(|name| format!("{}: uses {name}; move the test to tests/external", source.path))
        .collect()
}

#[test]
fn external_program_use_in_a_test_is_detected() {
    let found = |text: &str| faults(&Source::made("crates/x/tests/integration/a.rs", text)).len();
    assert_eq!(found("let server = ZooKeeper::start_with(&[], &[]);"), 1);
    assert_eq!(found("use crate::support::locks::KazooHolder;"), 1);
    assert_eq!(found("Command::new(\"age\")"), 1);
    assert_eq!(found("Command::new(\"git\"); Server::shared()"), 0);
}
