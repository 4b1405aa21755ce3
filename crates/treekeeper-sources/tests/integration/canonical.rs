//! Tests the canonical form on the conformance cases: whatever the original can read means the same after
//! formatting.

// An invalid case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use serde_json::Value;
use treekeeper_model::SourceFile;
use treekeeper_treefile::{ParseLimits, canonical, parse, to_json};

fn source(text: &str) -> Arc<SourceFile> {
    Arc::new(SourceFile {
        name: "t.zk".to_owned(),
        bytes: text.into(),
    })
}

fn read(text: &str) -> Option<String> {
    let (tree, diagnostics) = parse(source(text), &ParseLimits::default());
    diagnostics.is_empty().then(|| to_json(&tree))
}

/// Formats what can be read; returns whether it could be read.
fn check(text: &str) -> bool {
    let limits = ParseLimits::default();
    let once = canonical(&source(text), &limits);
    let Some(meaning) = read(text) else {
        assert!(once.is_err(), "{text:?} has errors and was formatted");
        return false;
    };
    let once = once.unwrap();
    assert_eq!(read(&once), Some(meaning), "{text:?}");
    assert_eq!(canonical(&source(&once), &limits).unwrap(), once, "{text:?}");
    true
}

#[test]
fn formatting_preserves_the_meaning_of_every_parser_case() {
    let cases: Value = serde_json::from_str(include_str!("../data/parse.json")).unwrap();
    let inputs = cases["cases"].as_array().unwrap().iter();
    let (mut formatted, mut wrong) = (0, 0);
    // Bytes that are not UTF-8 are errors only in treekeeper, and have their own tests.
    for text in inputs.filter_map(|case| case["input"].as_str()) {
        *(if check(text) { &mut formatted } else { &mut wrong }) += 1;
    }
    assert!(
        formatted > 200 && wrong > 50,
        "{formatted} formatted, {wrong} wrong"
    );
}
