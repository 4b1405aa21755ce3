//! Mounts in plans: data are bytes, ancestors belong to others, and each mount is a managed root of its own.

use treekeeper_model::Mounted;

use super::*;

/// A desired tree in which `at` is mounted, a managed root of its own; `defined` are its other top-level names.
fn mounted(nodes: &[(&str, &str)], at: &[&str], defined: &[&str]) -> DesiredTree {
    let mut tree = desired(nodes, &[]);
    let root = |name: &str| (Box::from(name.trim_start_matches('/')), RootScope::Trim);
    tree.roots = Arc::new(at.iter().chain(defined).map(|name| root(name)).collect());
    let mount = |at: &&str| Mounted {
        has_content_warnings: true,
        warnings: Default::default(),
        at: ZnodePath::parse(at).unwrap(),
        trims: true,
    };
    tree.mounted = at.iter().map(mount).collect();
    tree
}

fn text(plan: &Plan) -> String {
    let mut out = String::new();
    display::write_plan(&mut out, plan, &[], &DisplayOptions::default()).unwrap();
    let losses = plan
        .losses
        .iter()
        .map(|loss| format!("{} loses {}\n", loss.root, loss.znodes));
    out + &losses.collect::<String>()
}

const SHOP: [(&str, &str); 3] = [("/configs", ""), ("/configs/shop", ""), ("/configs/shop/a", "1")];

#[test]
fn mount_trims_its_own_subtree_and_does_not_modify_ancestors() {
    let live = live(&[
        ("/configs", "of others"),
        ("/configs/other", "x"),
        ("/configs/shop", ""),
        ("/configs/shop/old", "x"),
    ]);
    let plan = diff(
        &mounted(&SHOP, &["/configs/shop"], &[]),
        &live,
        &DiffOptions::default(),
    );
    insta::assert_snapshot!(text(&plan), @"
    + /configs/shop/a
        + text: 1 line
            + 1  1
    - /configs/shop/old
    Plan: 1 to create, 0 to change, 1 to delete.
    configs/shop loses 1
    ");
}

#[test]
fn absent_ancestors_are_created() {
    let live = live(&[]);
    let plan = diff(
        &mounted(&SHOP, &["/configs/shop"], &[]),
        &live,
        &DiffOptions::default(),
    );
    assert_eq!(plan.counts().create, 3);
    let mut server = server(&live);
    apply(&mut server, &plan.changes).unwrap();
}

#[test]
fn mounted_files_are_compared_bytewise_with_secrets_masked() {
    let of = |old: &str, new: &str| {
        let live = live(&[("/a", old)]);
        text(&diff(
            &mounted(&[("/a", new)], &["/a"], &[]),
            &live,
            &DiffOptions::default(),
        ))
    };
    insta::assert_snapshot!([
        of(r#"{"a": 1}"#, r#"{"a":1}"#),
        of("", " "),
        of(r#"{"a": 1}"#, r#"{"a": 2}"#),
        of("x", "x"),
    ].concat(), @r#"
    ~ /a: {"a": 1} -> {"a":1}
    Plan: 0 to create, 1 to change, 0 to delete.
    ~ /a
        ~ string_value = '' -> ' '
    Plan: 0 to create, 1 to change, 0 to delete.
    ~ /a
        ~ a = 1 -> 2
    Plan: 0 to create, 1 to change, 0 to delete.
    Nothing to change: 1 znode is in sync.
    "#);
    let respelled = of(r#"{"password": "canary"}"#, r#"{"password":"canary"}"#);
    assert!(
        !respelled.contains("canary") && respelled.contains("1 to change"),
        "{respelled}"
    );
}

#[test]
fn deletes_are_counted_per_mount() {
    let files = [("/c", ""), ("/c/a", ""), ("/c/b", "")];
    let live = live(&[
        ("/c", ""),
        ("/c/a", ""),
        ("/c/a/1", ""),
        ("/c/b", ""),
        ("/c/b/1", ""),
        ("/c/b/2", ""),
    ]);
    let plan = diff(
        &mounted(&files, &["/c/a", "/c/b"], &[]),
        &live,
        &DiffOptions::default(),
    );
    let lost: Vec<_> = plan
        .losses
        .iter()
        .map(|loss| (&*loss.root, loss.znodes))
        .collect();
    assert_eq!(lost, [("c/a", 1), ("c/b", 2)]);
}

#[test]
fn removed_mount_is_an_orphan_unless_a_managed_root_covers_it() {
    let live = live(&[("/c", ""), ("/c/a", ""), ("/c/a/1", ""), ("/d", ""), ("/d/x", "")]);
    let options = |roots: &[&str], prune: &[&str]| DiffOptions {
        deployed_roots: names(roots),
        prune: names(prune),
        ..DiffOptions::default()
    };
    let none = desired(&[], &[]);
    insta::assert_snapshot!(text(&diff(&none, &live, &options(&["c/a"], &[]))), @"
    ? /c/a (2 znodes) is no longer in the files and is kept
    Nothing to change: 0 znodes are in sync.
    ");
    insta::assert_snapshot!(text(&diff(&none, &live, &options(&["c/a"], &["c/a"]))), @r"
    - /c/a
    - /c/a/1
    Plan: 0 to create, 0 to change, 2 to delete.
    c/a loses 2
    ");
    let root = desired(&[("/c", ""), ("/c/a", "")], &[]);
    insta::assert_snapshot!(text(&diff(&root, &live, &options(&["c/a"], &["c/a"]))), @r"
    - /c/a/1
    Plan: 0 to create, 0 to change, 1 to delete.
    c loses 1
    ");
    // A root of which only a mount is left is never pruned: the mount would go with it.
    let part = mounted(&[("/d", ""), ("/d/x", "")], &["/d/x"], &[]);
    insta::assert_snapshot!(text(&diff(&part, &live, &options(&["d"], &["d"]))), @"
    ? /d (2 znodes) is no longer in the files and is kept (there are mounts below it)
    Nothing to change: 1 znode is in sync.
    ");
}
