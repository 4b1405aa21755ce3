//! Tree files as editors save them.

use std::sync::Arc;

use treekeeper_model::SourceFile;
use treekeeper_sources::{Rules, read};
use treekeeper_treefile::{Diagnostic, ParseLimits, canonical, warnings};

#[test]
fn byte_order_marks_and_line_endings_do_not_affect_results() {
    let said = |bytes: Vec<u8>| {
        let name = "t.zk".to_owned();
        let files = [Arc::new(SourceFile { name, bytes })];
        let (desired, mut found) = read(&files, &Rules::default());
        found.extend(warnings(&files[0], &Rules::default().secret_names));
        let tree = desired.unwrap().tree;
        let nodes: Vec<_> = tree
            .walk()
            .map(|id| (tree.path(id), tree.content(id).data.to_vec()))
            .collect();
        let found: Vec<String> = found.iter().map(Diagnostic::render).collect();
        let formatted = canonical(&files[0], &ParseLimits::default()).ok();
        (nodes, found, formatted.map(|text| text.replace("\r\n", "\n")))
    };
    for text in [
        "# é\n/a\n  x = '''1\n2'''\n  day = 2026-01-02\n",
        "/a : b\n  password = 'hunter2\n",
        "/secrets\n  x = 2026-01-02\n",
        "  /a\n/b\n",
    ] {
        for variant in treekeeper_testkit::text::variants(text) {
            assert_eq!(said(variant.clone()), said(text.into()), "{variant:?}");
        }
    }
}
