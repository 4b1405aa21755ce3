//! Generators of random tree files and limits for property tests.

use proptest::prelude::*;
use treekeeper_treefile::ParseLimits;

use crate::{LayerLimits, Rules};

/// Contents of lines: valid, odd and invalid ones.
const LINES: [&str; 40] = [
    "/a",
    "/b",
    "/c : some kind",
    "/b2 : \u{e9}",
    "/ab",
    "/a/b",
    "//a",
    "/hosts",
    "/zookeeper",
    "/..",
    "x = 1",
    "x = -2.50",
    "y = 'it\u{e9}\"s'",
    "y = \"\\u00e9\\x41\\n\"",
    "z = u'\\xe9 \u{1f600}'",
    "a = [1, 'b', None, ]",
    "a_b = {'b': 1, 'a': [], u'c': True}",
    "ab = {'b': 1, 'a': False, u'b!': -1}",
    "a.b = 60 * 60",
    "a! = 12345678901234567890 * 10",
    "a\"b = 1e3",
    "\u{e9} = ''",
    "x -> /a/b",
    "x => /a y",
    "x! -> /a",
    "x- => /a",
    "type = 'mine'",
    "string_value = 'raw\\xff'",
    "string_value = 'raw'",
    "string_value = u'text'",
    "string_value = None",
    "string_value = 5",
    "string_value -> /a",
    "long = 'long' * 9",
    "bad = 1 / 0",
    "bad = inf",
    "not a line",
    "# a comment",
    "",
    "tuple = (1, 2)",
];

/// Returns texts that are mostly valid: the first line is a node, and errors are rare.
pub(super) fn texts() -> impl Strategy<Value = String> {
    let content = prop_oneof![
        // The first six lines are valid znodes.
        6 => prop::sample::select(&LINES[..6]),
        // These lines are properties and links.
        12 => prop::sample::select(&LINES[10..28]),
        // The whole list adds reserved names, errors and other edge cases.
        2 => prop::sample::select(&LINES[..]),
    ];
    let lines = prop::collection::vec((0..4_usize, content), 0..24);
    lines.prop_map(|lines| {
        let mut text = String::from("/top\n");
        let mut deepest = 1;
        for (level, content) in lines {
            // Keep the indentation valid: a property is never at the top, and only a znode opens a new level.
            let level = if content.starts_with('/') {
                level
            } else {
                level.max(1)
            }
            .min(deepest);
            text += &format!("{}{content}\n", "  ".repeat(level));
            deepest = if content.starts_with('/') {
                level + 1
            } else {
                level.max(1)
            };
        }
        text
    })
}

/// Returns rules with random limits, either for the merged tree or for the parser of a single file.
pub(super) fn rules() -> impl Strategy<Value = Rules> {
    // One limit in four is low enough for the generated texts to exceed it.
    let small = |of: usize| prop_oneof![3 => Just(100_000), 1 => 0..of];
    (small(4), small(12), small(8), small(60), small(8), any::<bool>()).prop_map(
        |(depth, path_bytes, znodes, node_data_bytes, child_names_bytes, of_layer)| {
            let mut rules = Rules::default();
            if of_layer {
                rules.layer_limits = LayerLimits {
                    znodes,
                    depth,
                    path_bytes,
                    node_data_bytes,
                    child_names_bytes,
                    ..LayerLimits::default()
                };
            } else {
                rules.parse_limits = ParseLimits {
                    znodes,
                    depth,
                    path_bytes,
                    node_data_bytes,
                    child_names_bytes,
                    ..rules.parse_limits
                };
            }
            rules
        },
    )
}
