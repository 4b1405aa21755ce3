//! Any live tree is captured completely, in every kind of file.

use proptest::prelude::*;

use super::*;

/// Files that all desire `/m/a/x`, `/m/a/y` and `/m/b`.
const FORMS: [&[(&str, &str)]; 7] = [
    &[
        ("base/a.zk", "/m\n\t/a\n\t\t/x\n\t\t\tn = 1\n\t\t/y : t\n/m/b\n"),
        ("prod/a.zkx", "/m/a/x\n n = 2"),
    ],
    &[
        ("base/m/a/x", "1"),
        ("base/m/b", "1"),
        ("prod/m/a/y", "1"),
        ("prod/m/b", ""),
    ],
    &[(
        "base/keys.yaml",
        "a: # c\r\n  x: >\r\n    1\r\n\r\n  y: 'é' # d\r\nb:\r\nkeep: 1",
    )],
    &[("base/keys.yaml", "{a: {x: 1, # c\n  y: }, b: [], keep: 1,}\n")],
    &[(
        "base/keys.json",
        "{\"a\":{\"x\":1,\"y\":\"\"},\"keep\":1,\"b\":{}}",
    )],
    &[("base/keys.properties", "keep 1\na.x\\\n  = 1\n# c\n  b\na.y:2")],
    &[
        ("base/keys.yaml", "a:\n  x: 1\nb: 1\nkeep: 1\n"),
        ("prod/keys.properties", "a.x=2\na.y=2\nkeep=1\n"),
    ],
];

proptest! {
    #[test]
    fn captured_files_desire_the_live_tree_and_capture_nothing_again(
        form in 0..FORMS.len(),
        leaves in prop::collection::btree_map("/m/(a/[xyz]|b|c/d/e)", "[-a1 #:'\"\\\\é\n\r\t{\\[,|=]{0,4}", 0..5),
    ) {
        let (copy, mut live) = (copy(FORMS[form]), BTreeMap::new());
        for (path, text) in &leaves {
            live.extend(path.match_indices('/').skip(2).map(|(end, _)| (&path[..end], "")));
            live.insert(&path[..path.len().min(4)], "");
            live.insert(path, text);
        }
        let before = desired(&copy);
        let gone = before.keys().map(ZnodePath::as_str).filter(|it| !live.contains_key(it) && !["/m", "/m/keep"].contains(it));
        let changes: Vec<Change<'_>> = gone.map(|it| (it, None)).chain(live.iter().map(|(it, text)| (*it, Some(*text)))).collect();
        let (result, edited) = run(&copy, &copy, &changes);
        prop_assert!(result.skipped.is_empty(), "{}", shown(&result));
        let after = desired(&edited);
        for (path, text) in &changes {
            let (found, text) = (after.get(&ZnodePath::parse(path).unwrap()), text.map(|it| it.as_bytes().into()));
            prop_assert!(editor::is_same(found, text.as_ref(), form > 0), "{path}: {}", shown(&result));
        }
        prop_assert_eq!(shown(&run(&copy, &edited, &changes).0), "");
        let is_json = |(name, bytes): (&String, &SharedBytes)| !name.ends_with(".json") || serde_json::from_slice::<serde_json::Value>(bytes).is_ok();
        prop_assert!(edited.files.iter().all(is_json), "{}", shown(&result));
    }
}
