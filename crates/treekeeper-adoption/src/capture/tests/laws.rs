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
    fn captured_files_match_the_live_tree_and_capture_is_idempotent(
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

/// Files with 40 keys below `/m/a`, in each syntax that a batch edits.
fn many_keys() -> [(&'static str, String); 4] {
    let keys = |line: fn(usize) -> String| (0..40).map(line).collect::<String>();
    [
        (
            "base/keys.yaml",
            format!("a:\r\n{}", keys(|it| format!("  k{it}: é # {it}\r\n"))),
        ),
        (
            "base/keys.json",
            format!(
                "{{\"a\":{{{}\"end\":1}}}}",
                keys(|it| format!("\"k{it}\":\"v\","))
            ),
        ),
        (
            "base/keys.properties",
            keys(|it| format!("# {it}\na.k{it} = v\n")),
        ),
        (
            "base/a.zk",
            format!(
                "/m\n  /a\n{}",
                keys(|it| format!("    /k{it}\n      n = 1  # {it}\n"))
            ),
        ),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn batch_capture_equals_capturing_changes_one_at_a_time(
        form in 0..4_usize,
        drift in prop::collection::btree_map(0..50_usize, prop::option::weighted(0.8, "[a1 #:]{1,3}"), 10..30),
    ) {
        let (name, text) = &many_keys()[form];
        let copy = copy(&[(name, text)]);
        let data = |value: &String| if form == 3 { format!("{{\"n\":{value:?}}}") } else { value.clone() };
        let drift = drift.iter().filter(|(key, value)| **key < 40 || value.is_some());
        let drift: Vec<_> = drift.map(|(key, value)| (format!("/m/a/k{key}"), value.as_ref().map(data))).collect();
        let changes: Vec<Change<'_>> = drift.iter().map(|(path, data)| (path.as_str(), data.as_deref())).collect();
        let (result, together) = run(&copy, &copy, &changes);
        prop_assert!(result.skipped.is_empty(), "{}", shown(&result));
        let singly = changes.iter().fold(copy.clone(), |ours, change| run(&copy, &ours, &[*change]).1);
        prop_assert_eq!(desired(&together), desired(&singly));
        let lines = |copy: &WorkingCopy| copy.files[*name].split(|it| *it == b'\n').map(<[u8]>::to_vec).collect::<BTreeSet<_>>();
        prop_assert!(form == 1 || lines(&together) == lines(&singly), "{}", shown(&result));
    }
}
