//! The law of the assembly: evaluating a commit incrementally gives the same tree as evaluating all of its files.

use proptest::prelude::*;
use treekeeper_model::{Layers, Overlay, TreeDigest};

use super::texts::{rules, texts};
use super::*;
use crate::evaluate;

const NAMES: [&str; 6] = [
    "base/a.zk",
    "base/b.zk",
    "base/o.zkx",
    "base/p.zkx",
    "prod/a.zk",
    "prod/o.zkx",
];
const HEADS: [&str; 10] = [
    "/a",
    "/a",
    "/b",
    "/c : kind",
    "/a/p",
    "/a/q",
    "//b/p",
    "/a/p/q",
    "/ 'f g'",
    "/hosts/x",
];
const BODIES: [&str; 14] = [
    "",
    "",
    "  x = 1\n",
    "  x = 1.0\n# a comment\n",
    "  y -> /a\n  /p\n    z => /b x\n",
    "  /q\n    x = 3\n  w = {'b': [1, None], 'a': u'\\xe9'}\n",
    "  /p\n    /q\n      x = 10 ** 30\n",
    "  /p/q\n    x = -0.0\n",
    "  x = \'\'\'\n/a\n\'\'\'\n",
    "  string_value = '{\"x\": 5}'\n",
    "  string_value = None\n",
    "  string_value = 5\n",
    "  string_value = 'raw\\xff'\n",
    "x = 1\n",
];

/// Returns the files with these texts; one without text is absent.
fn files(texts: &[impl AsRef<str>]) -> Vec<SourceFile> {
    let all = NAMES.iter().zip(texts).map(|(name, text)| SourceFile {
        name: (*name).to_owned(),
        bytes: text.as_ref().into(),
    });
    all.filter(|file| !file.bytes.is_empty()).collect()
}

fn revise(known: &Assembly, old: &[SourceFile], new: &[SourceFile], rules: &Rules) -> Option<Assembly> {
    let written = new.iter().filter(|file| !old.contains(file));
    let changed = old
        .iter()
        .filter(|file| !new.contains(file))
        .chain(written.clone());
    let budget = rules.budget();
    let edits = Edits {
        changed: changed.map(|file| file.name.as_str()).collect(),
        files: written
            .map(|file| EvaluatedFile::of(file, rules, &budget))
            .collect::<Option<_>>()?,
        mounts: BTreeMap::new(),
    };
    known.revised(edits, rules, Vault::default(), &budget)
}

fn meaning(desired: &DesiredTree) -> String {
    let DesiredTree { tree, roots, .. } = desired;
    let node = |id| format!("{} {}", tree.path(id), tree.content(id).data.escape_ascii());
    let nodes: Vec<String> = tree.walk().map(node).collect();
    format!(
        "{nodes:?} {roots:?} {} {}",
        tree.len(),
        TreeDigest::of(desired).force()
    )
}

/// Returns commits: each replaces some thirds of files.
fn commits() -> impl Strategy<Value = Vec<Vec<(usize, usize, String)>>> {
    let node = (
        prop::sample::select(&HEADS[..]),
        prop::sample::select(&BODIES[..]),
    );
    let section = prop_oneof![
        12 => node.prop_map(|(head, body)| format!("{head}\n{body}")),
        4 => Just(String::new()),
        1 => Just(" /indented\n".to_owned()),
        1 => texts(),
    ];
    prop::collection::vec(
        prop::collection::vec((0..NAMES.len(), 0..3_usize, section), 1..3),
        1..60,
    )
}

/// Checks that the incremental evaluation of each commit equals the full one.
fn check_each_commit(
    commits: Vec<Vec<(usize, usize, String)>>,
    limited: Option<Rules>,
    overlay: Overlay,
) -> Result<(), TestCaseError> {
    let rules = Rules {
        overlay,
        layers: Layers::of_path("base:prod"),
        ..limited.unwrap_or_default()
    };
    let (mut known, mut valid) = (
        Assembly::new(&ExpandedMounts::default()),
        <[[String; 3]; NAMES.len()]>::default(),
    );
    for edits in commits {
        let mut edited = valid.clone();
        for (file, third, text) in edits {
            edited[file][third] = text;
        }
        let [old, new] = [&valid, &edited].map(|all| files(&all.each_ref().map(|thirds| thirds.concat())));
        let revised = revise(&known, &old, &new, &rules);
        let first = revise(&Assembly::new(&ExpandedMounts::default()), &[], &new, &rules);
        let means = |assembly: &Option<Assembly>| assembly.as_ref().map(|it| meaning(it.desired()));
        prop_assert_eq!(means(&revised), means(&first));
        if let Some(next) = revised {
            prop_assert_eq!(
                Some(meaning(next.desired())),
                evaluate(new, &rules).ok().as_ref().map(meaning)
            );
            (known, valid) = (next, edited);
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn incremental_evaluation_equals_full_evaluation_when_overlays_merge(
        commits in commits(),
        limited in prop::option::weighted(0.3, rules()),
    ) {
        check_each_commit(commits, limited, Overlay::Merge)?;
    }

    #[test]
    fn incremental_evaluation_equals_full_evaluation_when_overlays_replace(
        commits in commits(),
        limited in prop::option::weighted(0.3, rules()),
    ) {
        check_each_commit(commits, limited, Overlay::Replace)?;
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, ..ProptestConfig::default() })]

    #[test]
    fn assembly_of_a_single_file_equals_full_evaluation(text in texts(), rules in rules()) {
        let files = files(&[text]);
        let assembled = revise(&Assembly::new(&ExpandedMounts::default()), &[], &files, &rules).map(|it| meaning(it.desired()));
        prop_assert_eq!(assembled, evaluate(files, &rules).ok().as_ref().map(meaning));
    }
}

#[test]
fn assembly_falls_back_only_for_overlapping_overlays_with_a_late_parent() {
    let rules = Rules {
        layers: Layers::of_path("base:prod"),
        ..Rules::default()
    };
    for (texts, is_assembled) in [
        (
            [
                "/a\n  x = 1\n",
                "/a/b\n",
                "/a/b\n  y = 1\n",
                "/a\n  /b\n    y = 1\n",
                "/a\n  x = 2\n",
                "",
            ],
            true,
        ),
        (
            [
                "/a\n  string_value = 'x'\n",
                "",
                "/a\n  y = 1\n",
                "",
                "/a\n  string_value = 'z'\n",
                "",
            ],
            true,
        ),
        (["", "", "/a/b\n  x = 1\n", "/a\n", "/a/b\n  x = 2\n", ""], true),
        (
            ["", "", "/a/b\n  x = 1\n", "", "/a\n  /b\n    x = 2\n", ""],
            false,
        ),
    ] {
        let files = files(&texts);
        assert_eq!(
            revise(&Assembly::new(&ExpandedMounts::default()), &[], &files, &rules).is_some(),
            is_assembled,
            "{texts:?}"
        );
        assert!(evaluate(files, &rules).is_ok(), "{texts:?}");
    }
}

#[test]
fn changed_overlay_does_not_rebuild_sibling_subtrees() {
    let rules = Rules::default();
    let with = |value| {
        files(&[
            "/r\n  /a\n    /x\n",
            "/r/b\n  /x\n",
            &format!("/r\n  /a/x\n    y = {value}\n  /b/x\n    y = 1\n"),
        ])
    };
    let old = revise(&Assembly::new(&ExpandedMounts::default()), &[], &with(1), &rules).unwrap();
    let new = revise(&old, &with(1), &with(2), &rules).unwrap();
    let (old, new) = (&old.desired.tree, &new.desired.tree);
    let is_kept = |path| {
        let id = old.find(&ZnodePath::fixed(path)).unwrap();
        new.has_stamp(id, &old.stamp(id).unwrap())
    };
    assert_eq!(["/r", "/r/a", "/r/b"].map(is_kept), [false, false, true]);
}
