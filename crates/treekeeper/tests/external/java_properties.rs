//! Properties files against `java.util.Properties`: both read the same generated files.
//!
//! The files have no profiles and no lists, which only Spring knows.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Arc;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use treekeeper_model::{SourceFile, check_name};
use treekeeper_sources::{LayerLimits, leaves};
use treekeeper_testkit::launcher::java;

const FILES: usize = 5_000;

/// The entries of a file; `None` if it is refused.
type Entries = Option<BTreeMap<String, String>>;

/// Pieces of keys; there are few, so that keys repeat.
const KEY: &[&str] = &[
    "a", "a", "b", "a.b", "é", "[k]", "\\ ", "\\=", "\\:", "\\\\", "\\u0061", "\\#", "#", "!", "\\\n  ",
];
const SEPARATOR: &[&str] = &[
    "=", "=", ":", " ", "\t", "\u{c}", " = ", " : ", "==", ":=", " \\\n = ", "",
];
const VALUE: &[&str] = &[
    "x",
    "1.50",
    " ",
    "\t",
    "=",
    ":",
    "#",
    "!",
    ",",
    "\"",
    "é",
    "中",
    "😀",
    "\u{a0}",
    "\u{85}",
    "\u{b}",
    "\u{2028}",
    "\\n",
    "\\t",
    "\\r",
    "\\f",
    "\\b",
    "\\ ",
    "\\\\",
    "\\\n",
    "\\\r\n\t",
    "\\\r",
    "\\u00E9",
    "\\u00\\\n e9",
    "\\ud83d\\ude00",
];
/// What may break an entry, or start another one.
const NOISE: &[&str] = &[
    "\\", "\\", "\\u", "\\u12", "\\u+041", "\n", "\r", "#---", "\u{a0}", "\u{b}", "=",
];
const INDENT: &[&str] = &["", "", "", " ", "\t\u{c}", "# ", "!", "\\\n"];
const END: &[&str] = &[
    "\n",
    "\n",
    "\r\n",
    "\r",
    "\n\n",
    "\n \n",
    "\n#---\n",
    "\n# note\\\n",
    "",
];

fn file() -> impl Strategy<Value = Vec<u8>> {
    let noise = prop_oneof![9 => Just(""), 1 => select(NOISE)];
    let (key, value) = (vec(select(KEY), 1..3), vec(select(VALUE), 0..5));
    let line = (select(INDENT), key, select(SEPARATOR), value, noise, select(END));
    let line = line.prop_map(|(indent, key, separator, value, noise, end)| {
        [indent, &key.concat(), separator, &value.concat(), noise, end].concat()
    });
    // Of a last line that is only a backslash, Java makes an entry without a key; treekeeper skips the line.
    let is_last_backslash = |text: &str| {
        let last = text.trim_end_matches(['\r', '\n']).rsplit(['\r', '\n']).next();
        last.is_some_and(|line| line.trim_start_matches([' ', '\t', '\u{c}']) == "\\")
    };
    let lines = vec(line, 1..6).prop_map(move |mut lines| {
        lines.extend(is_last_backslash(&lines.concat()).then(|| "z".to_owned()));
        lines
    });
    (lines, 0..4).prop_map(|(lines, encoding)| match encoding {
        0 => lines
            .concat()
            .chars()
            .filter_map(|sign| u8::try_from(sign).ok())
            .collect(),
        _ => lines.concat().into_bytes(),
    })
}

fn by_treekeeper(bytes: &[u8]) -> Entries {
    let mount = toml::from_str("at = '/a'\nfrom = 'a'\nlayout = 'leaves'\nseparator = '.'").unwrap();
    let file = SourceFile {
        name: "a.properties".to_owned(),
        bytes: bytes.to_vec(),
    };
    let read = leaves(&Arc::new(file), &mount, &LayerLimits::default()).ok()?;
    Some(
        read.leaves
            .into_iter()
            .map(|leaf| (leaf.path, leaf.text))
            .collect(),
    )
}

/// Returns the entries in a line of Java's output; `None` if Java refused the file, or if they can't be znodes.
fn by_java(line: &str) -> Entries {
    let entries: Option<Vec<(Vec<u16>, Vec<u16>)>> = serde_json::from_str(line).unwrap();
    let entry = |(key, value): (Vec<u16>, Vec<u16>)| {
        let key = String::from_utf16(&key)
            .ok()
            .filter(|key| check_name(key).is_ok())?;
        Some((key, String::from_utf16(&value).ok()?))
    };
    entries?.into_iter().map(entry).collect::<Entries>()
}

#[test]
fn properties_parser_matches_java_on_generated_files() {
    let (mut runner, strategy) = (TestRunner::deterministic(), file());
    let files: Vec<Vec<u8>> = (0..FILES)
        .map(|_| strategy.new_tree(&mut runner).unwrap().current())
        .collect();
    let directory = tempfile::tempdir().unwrap();
    for (number, bytes) in files.iter().enumerate() {
        std::fs::write(directory.path().join(number.to_string()), bytes).unwrap();
    }
    let output = Command::new(java())
        .args(["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"])
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/data/ReadProperties.java"
        ))
        .arg(directory.path())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let expected: Vec<Entries> = String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(by_java)
        .collect();
    assert_eq!(expected.len(), FILES);
    let mut wrong = Vec::new();
    for (bytes, expected) in files.iter().zip(&expected) {
        let ours = by_treekeeper(bytes);
        if ours != *expected {
            wrong.push(format!(
                "{}\n  ours {ours:?}\n  Java {expected:?}",
                bytes.escape_ascii()
            ));
        }
    }
    wrong.sort_by_key(String::len);
    assert!(
        wrong.is_empty(),
        "{} differ:\n{}",
        wrong.len(),
        wrong[..wrong.len().min(20)].join("\n")
    );
    let accepted = expected.iter().flatten().count();
    assert!((FILES / 2..FILES).contains(&accepted), "{accepted} are accepted");
}
