//! Heads and lengths of files, the purity of the core, and what no file may name.

use std::fs;

use crate::scan::{
    Source, all_sources, files_below, heads, paths_after, production_sources, report, root, show, words,
};

const LINES_MAX: usize = 1_000;
/// Files that may be longer, each with its reason.
const LONGER: &[(&str, &str)] = &[];

/// What the pure crate must not name, since each would let in side effects.
const IMPURE: &[&str] = &["fs", "env", "net", "thread", "process", "os"];
const IMPURE_NAMES: &[&str] = &["tokio", "SystemTime", "Instant", "treekeeper_zookeeper"];

/// Where codes are defined.
const HOME_OF_CODES: &str = "crates/treekeeper-model/src/code.rs";

#[test]
fn pure_crates_perform_no_io() {
    let sources = production_sources();
    let core: Vec<Source> = sources.into_iter().filter(Source::is_pure).collect();
    report(&impure(&core));
}

fn impure(sources: &[Source]) -> Vec<String> {
    let mut faults = Vec::new();
    for source in sources {
        let text = source.production();
        let modules = heads(paths_after(&text, "std::"));
        for module in IMPURE.iter().filter(|module| modules.contains(**module)) {
            faults.push(format!("{}: names std::{module}", source.path));
        }
        let words = words(&text);
        for name in IMPURE_NAMES.iter().filter(|name| words.contains(**name)) {
            faults.push(format!("{}: names {name}", source.path));
        }
    }
    faults
}

#[test]
fn every_file_starts_with_a_module_doc_comment() {
    report(&without_a_head(&all_sources()));
}

fn without_a_head(sources: &[Source]) -> Vec<String> {
    let files = sources.iter().filter(|source| !source.text.starts_with("//!"));
    files
        .map(|source| format!("{}: doesn't open with `//!`", source.path))
        .collect()
}

#[test]
fn files_stay_within_the_line_limit() {
    report(&long_files(&all_sources(), LONGER));
}

fn long_files(sources: &[Source], may_be_longer: &[(&str, &str)]) -> Vec<String> {
    let mut faults = Vec::new();
    for Source { path, text } in sources {
        let lines = text.lines().count();
        let longer = may_be_longer.iter().any(|(name, _)| name == path);
        match (lines > LINES_MAX, longer) {
            (true, false) => faults.push(format!("{path}: {lines} lines, {LINES_MAX} at most")),
            (false, true) => faults.push(format!("{path}: is short enough, take it off LONGER")),
            _ => {}
        }
    }
    faults
}

#[test]
fn string_literals_are_short_enough_for_rustfmt() {
    report(&overlong_literals(&production_sources()));
}

/// rustfmt silently skips the whole expression around a literal that it cannot fit into a line.
fn overlong_literals(sources: &[Source]) -> Vec<String> {
    const COLUMNS_MAX: usize = 110;
    // A shorter literal fits on a line of its own.
    const LONG_BYTES_MIN: usize = 75;

    let mut faults = Vec::new();
    for source in sources {
        for (number, line) in (1..).zip(source.production().lines()) {
            let unescaped = line.replace("\\\"", "..");
            let has_long_literal = unescaped
                .split('"')
                .skip(1)
                .step_by(2)
                .any(|text| text.len() >= LONG_BYTES_MIN);
            if has_long_literal && line.chars().count() > COLUMNS_MAX {
                faults.push(format!(
                    "{}:{number}: break the literal with a backslash",
                    source.path
                ));
            }
        }
    }
    faults
}

#[test]
fn production_code_never_unwraps() {
    report(&unwrapping(&production_sources()));
}

fn unwrapping(sources: &[Source]) -> Vec<String> {
    let mut faults = Vec::new();
    for source in sources {
        for (number, line) in source.production().lines().enumerate() {
            if line.contains(".unwrap()") {
                faults.push(format!("{}:{}: unwraps", source.path, number + 1));
            }
        }
    }
    faults
}

/// A code that is written twice can be misspelt.
#[test]
fn error_codes_are_defined_in_one_place() {
    report(&codes_written_down(&production_sources()));
}

fn codes_written_down(sources: &[Source]) -> Vec<String> {
    // Assembled here, so that this file doesn't contain it.
    let needle = ["\"", "TK"].concat();
    let names_one = |source: &&Source| source.path != HOME_OF_CODES && source.production().contains(&needle);
    let found = sources.iter().filter(names_one);
    found
        .map(|source| format!("{}: names a code, use the constant", source.path))
        .collect()
}

#[test]
fn no_file_contains_machine_specific_paths_or_registry_urls() {
    let mut faults = Vec::new();
    for file in files_below(&root()) {
        // The lock file necessarily names the registry; files that are not text name nothing.
        let Ok(text) = fs::read_to_string(&file) else {
            continue;
        };
        if !file.ends_with("Cargo.lock") {
            faults.extend(machines(&show(&file), &text));
        }
    }
    report(&faults);
}

fn machines(path: &str, text: &str) -> Vec<String> {
    // Assembled here, so that this file doesn't contain them.
    let forbidden = [
        ["/wo", "rk/"].concat(),
        ["/ho", "me/"].concat(),
        ["/ro", "ot/"].concat(),
        ["crates", ".io"].concat(),
        ["py", "pi.org"].concat(),
        ["python", "hosted.org"].concat(),
    ];
    let mut faults = Vec::new();
    for (number, line) in text.lines().enumerate() {
        for needle in forbidden.iter().filter(|needle| line.contains(needle.as_str())) {
            faults.push(format!("{path}:{}: names {needle}", number + 1));
        }
    }
    faults
}

#[test]
fn each_lint_detects_its_violation() {
    let made = |path: &str, text: &str| [Source::made(path, text)];
    let core = |text: &str| made("crates/treekeeper-plan/src/lib.rs", text);
    assert_eq!(
        impure(&core("use std::{fmt, fs::File};\nfn f(at: Instant) {}\n")).len(),
        2
    );
    assert!(impure(&core("use std::fmt;\n// Instant\n")).is_empty());
    assert_eq!(without_a_head(&core("use std::fmt;\n")).len(), 1);
    let literal = |bytes| overlong_literals(&core(&format!("f(\"{}\")\n", "x".repeat(bytes)))).len();
    assert_eq!([literal(100), literal(110)], [0, 1]);
    assert!(without_a_head(&core("//! A head.\n")).is_empty());
    assert_eq!(long_files(&core(&"x\n".repeat(1_001)), &[]).len(), 1);
    assert!(long_files(&core(&"x\n".repeat(1_000)), &[]).is_empty());
    let known = [("crates/treekeeper-plan/src/lib.rs", "why")];
    assert!(long_files(&core(&"x\n".repeat(1_001)), &known).is_empty());
    assert_eq!(
        long_files(&core("x\n"), &known).len(),
        1,
        "what is short is no exception"
    );
    assert_eq!(unwrapping(&core("fn f() { x.unwrap() }\n")).len(), 1);
    assert!(unwrapping(&core("#[cfg(test)]\nfn f() { x.unwrap() }\n")).is_empty());
    let code = ["let x = \"", "TK0101\";"].concat();
    assert_eq!(codes_written_down(&core(&code)).len(), 1);
    assert!(codes_written_down(&made(HOME_OF_CODES, &code)).is_empty());
    assert_eq!(machines("x", &["a\n", "/ho", "me/jim"].concat()).len(), 1);
    assert!(machines("x", "a tidy line").is_empty());
}

/// The server gets plans as `MaskedPlan` and znodes as reports, so that no page can forget to mask.
#[test]
fn server_imports_no_types_with_unmasked_data() {
    const UNMASKED: [&str; 8] = [
        "Receipt",
        "Secrets",
        "DisplayOptions",
        "LiveTree",
        "LiveNode",
        "DesiredTree",
        "Properties",
        "Session",
    ];
    let mut faults = Vec::new();
    for source in production_sources()
        .iter()
        .filter(|source| source.path.starts_with("crates/treekeeper-daemon/src/server/"))
    {
        let text = source.production();
        let imports: String = text
            .split(';')
            .filter(|item| item.trim_start().starts_with("use "))
            .collect();
        let named = UNMASKED
            .iter()
            .chain(&["Plan", "Change"])
            .filter(|name| words(&imports).contains(**name));
        faults.extend(named.map(|name| format!("{}: imports {name}", source.path)));
    }
    report(&faults);
}

/// Front ends reach a cluster's gates, holds and audit log only through the service.
#[test]
fn front_ends_do_not_bypass_the_service_layer() {
    const BEHIND: [&str; 16] = [
        "admission",
        "follow_up",
        "run",
        "restore",
        "audit",
        "intervene",
        "ledger",
        "pause",
        "lock",
        "watch",
        "drive",
        "Connection",
        "Watch",
        "SyncRequest",
        "unmasked",
        "reveal",
    ];
    let mut faults = Vec::new();
    for source in production_sources() {
        let is_server = source.path.starts_with("crates/treekeeper-daemon/src/server/");
        if !is_server && !source.path.starts_with("crates/treekeeper/src/cli/") {
            continue;
        }
        let text = source.production();
        let crates = ["treekeeper_app::", "treekeeper_engine::", "treekeeper_session::"];
        let paths = crates.iter().flat_map(|krate| text.split(krate).skip(1));
        let paths: String = paths
            .filter_map(|rest| rest.split([';', '(']).next())
            .collect::<Vec<_>>()
            .join(" ");
        let is_named = |name: &&&str| {
            words(&paths).contains(**name)
                || (is_server
                    && matches!(**name, "unmasked" | "reveal")
                    && text.contains(&format!(".{name}(")))
        };
        faults.extend(
            BEHIND
                .iter()
                .filter(is_named)
                .map(|name| format!("{}: names {name}", source.path)),
        );
    }
    report(&faults);
}
