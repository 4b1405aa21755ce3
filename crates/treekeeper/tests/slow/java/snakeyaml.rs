//! The tabs and encodings of Dubbo's rules against the SnakeYAML of the example's Dubbo: both read the same rules.

use std::process::Command;

use treekeeper_formats::snakeyaml::{document, refusal};
use treekeeper_testkit::launcher::java;

use super::PROJECT;

/// Valid rules that have every kind of token.
const RULES: &[&str] = &[
    "configVersion: v3.0 # a b\nforce: true\n\n# c\nconditions:\n  - => zone=west\n  -   a b\n    c\nkey: web\n",
    "%YAML 1.1 # a\n--- # b\na: 1\n...\n---\n- b\n- - c\n  - d\n",
    "a: 'b ''c\n  d' # e\n\"f\": \"g\\\" \\\\\"\nh: \"i\\\n  j\n\n  k\"\n",
    "script: | # a\n\n  b\n\n    # c\n  d\n # e\nf:\n  - g: >-\n      h\n    i: |2\n        j\n      k\n  - |\n   l\nm: n",
    "a: [b, c d , {e: f, 'g': [h]}, # i\n  j\n  k ]\nl: {\n  \"m\": 1\n }\n",
    "a: &b\n  c: !!str d\n  &e f: >\n   g\nh: *b\n? i\n: j\nk: [*e, l]\n",
    "a:\r\n- b: c\r\n  d: e#f:g\r\n\r\nh: |\r\n  i\r\n",
];

/// The bytes to insert: tabs, Chinese in GBK, a byte order mark, and control characters.
const INSERTS: &[&[u8]] = &[
    b"\t",
    b" \t",
    b"\t ",
    b"\t\n",
    b"\n\t",
    b"\t# a\n",
    b"\xb1\xb1\xbe\xa9",
    b"\xef\xbb\xbf",
    b"\xc2\x81",
    b"\x1b",
];

/// Returns each rule with each insert at each place, with a tab for each space, and in UTF-16.
fn variants() -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    for rule in RULES {
        let bytes = rule.as_bytes();
        for at in 0..=bytes.len() {
            all.extend(
                INSERTS
                    .iter()
                    .map(|insert| [&bytes[..at], insert, &bytes[at..]].concat()),
            );
        }
        for (at, _) in rule.match_indices(' ') {
            all.push([&bytes[..at], b"\t", &bytes[at + 1..]].concat());
        }
        for mark in ["", "\u{feff}"] {
            all.push(
                format!("{mark}{rule}")
                    .encode_utf16()
                    .flat_map(u16::to_le_bytes)
                    .collect(),
            );
        }
    }
    all
}

fn by_snakeyaml(rules: &[Vec<u8>]) -> Vec<String> {
    let example = format!("{PROJECT}/examples/dubbo");
    let build = Command::new(format!("{example}/start")).arg("--dry-run").status();
    assert!(build.unwrap().success());

    let line = |rule: &Vec<u8>| Vec::from_iter(rule.iter().map(|byte| format!("{byte:02x}"))).concat() + "\n";
    let input = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&input, String::from_iter(rules.iter().map(line))).unwrap();
    let output = Command::new(java())
        .arg("-cp")
        .arg(std::fs::read_to_string(format!("{example}/target/classpath")).unwrap())
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/ReadYaml.java"))
        .arg(input.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .map(str::to_owned)
        .collect()
}

#[test]
fn tabs_and_encodings_are_refused_exactly_where_snakeyaml_refuses_them() {
    let rules = variants();
    let verdicts = by_snakeyaml(&rules);
    assert_eq!(verdicts.len(), rules.len());

    let mut wrong = Vec::new();
    for (rule, verdict) in rules.iter().zip(&verdicts) {
        let is_refused = refusal(rule).is_some();
        // A `[[validate]]` rule must not object to an accepted tab either.
        let objection = document(rule)
            .check()
            .err()
            .filter(|error| error.message.contains("tab"));
        let is_right = match verdict.as_str() {
            "loaded" => !is_refused && objection.is_none(),
            "tab or encoding" => is_refused,
            _ => true,
        };
        if !is_right {
            wrong.push(format!("{verdict}, {objection:?}: {}", rule.escape_ascii()));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));

    for verdict in ["loaded", "tab or encoding"] {
        assert!(
            verdicts.iter().filter(|it| *it == verdict).count() > 1_000,
            "{verdict}"
        );
    }
}
