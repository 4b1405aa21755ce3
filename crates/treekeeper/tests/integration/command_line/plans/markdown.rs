//! `plan --format markdown`: a comment for a pull request that is bounded and mentions nobody.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

fn comment(fixture: &Fixture, status: i32) -> String {
    let output = fixture
        .treekeeper
        .run(&["plan", "--format", "markdown"])
        .expect(status);
    fixture.words(&output.stdout)
}

/// Returns the hashes of a changed secret, and the text with words in their place.
fn without_hashes(text: &str) -> (Vec<String>, String) {
    let Some((before, rest)) = text.split_once("(changed, ") else {
        return (Vec::new(), text.to_owned());
    };
    let (hashes, after) = rest.split_once(')').expect("the hashes end");
    let hashes: Vec<String> = hashes.split(" -> ").map(str::to_owned).collect();
    (hashes, format!("{before}(changed, OLD -> NEW){after}"))
}

#[test]
fn markdown_lists_summary_blockers_deletes_and_changes_in_order() {
    let fixture = Fixture::synced(&[(
        "a.zk",
        "/a\n  n = 1\n  password = 'canary-7f3a'\n  /b\n  /c\n    x = 1\n",
    )]);
    assert_snapshot!(comment(&fixture, 0), @r#"
    **Passed: nothing changes.**

    Commit `<first short> "Edit"` of branch `main`, against the live tree.
    "#);
    fixture.session().create("/hosts/web-1", b"{\"version\":\"old\"}");
    fixture.commit(
        "next",
        &[(
            "a.zk",
            "/a\n  n = 2\n  password = 'canary-7f3b'\n  /d\n    y = ['<b>', '@ops', '`x`']\n",
        )],
    );
    let (hashes, said) = without_hashes(&comment(&fixture, 0));
    assert!(!said.contains("canary"), "{said}");
    assert_eq!(hashes.len(), 2, "a changed secret is told by two hashes");
    assert_ne!(hashes[0], hashes[1], "and they differ");
    assert_snapshot!(said, @r#"
    **Blocked: host `web-1` has not converged (`old` → `<first>`) (TK1002).**

    Hint: wait until the hosts have converged: `treekeeper hosts`

    **Deletes 2 znodes:**

    - `/a/b`
    - `/a/c`

    <details>
    <summary>The full plan</summary>

    Plan: 1 to create, 1 to change, 2 to delete (1 transaction, N bytes).

    ```diff
    ! /a
    !     n = 1 -> 2
    !     password = ••• (changed, OLD -> NEW)
    + /a/d
    +     y = ['<b>', '@ops', '`x`']
    - /a/b
    - /a/c
    ```

    </details>

    Commit `<next short> "Edit"` of branch `main`, against the live tree.
    "#);
}

#[test]
fn errors_are_rendered_as_markdown() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.commit("wrong", &[("a.zk", "/a\n  n = `@ops` <b>\n")]);
    assert_snapshot!(comment(&fixture, 1), @r#"
    **Failed: the files have 1 error.**

    ```text
    error[TK0205]: backquotes are not supported
     --> a.zk:2:7
      |
    2 |   n = `@ops` <b>
      |       ^

    ```

    Commit `<wrong short> "Edit"` of branch `main`, against the live tree.
    "#);
    let output = fixture
        .treekeeper
        .run(&["plan", "--format", "markdown", "--branch", "absent"]);
    assert_snapshot!(fixture.words(&output.expect(1).stdout), @"
    **Failed: branch absent is not in the repository; available: main (TK1205).**

    Hint: correct `--branch`; in a local clone, fetch the branch with `git fetch origin absent:absent`
    ");
}

#[test]
fn markdown_escapes_znode_names_and_is_size_limited() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let nodes: String = (0..3_000)
        .map(|number| {
            format!(
                "  /@ops-{number}`<b>`_{}\n    k = '```<script>@ops #1'\n",
                "x".repeat(60)
            )
        })
        .collect();
    fixture.commit("many", &[("a.zk", &format!("/a\n{nodes}"))]);
    let said = comment(&fixture, 0);
    assert!(said.len() < 60_000, "{}", said.len());
    assert!(
        said.contains(" lines omitted; `treekeeper plan` shows the full output."),
        "{}",
        &said[said.len() - 200..]
    );
    // External text is inside the fence only, and can't end it.
    let (before, rest) = said.split_once("````diff\n").unwrap();
    let (inside, after) = rest.split_once("\n````\n").unwrap();
    assert!(inside.contains("@ops") && inside.contains("```<script>"));
    for outside in [before, after] {
        assert!(
            !outside.contains('@') && !outside.contains("<script"),
            "{outside}"
        );
    }
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.commit("none", &[("a.zk", "/a\n")]);
    let said = comment(&fixture, 0);
    assert!(
        said.len() < 60_000 && said.contains("**Deletes 3000 znodes:**"),
        "{}",
        said.len()
    );
    let spans = said
        .lines()
        .filter(|line| line.starts_with("- ``/a/@ops-") && line.ends_with("``"));
    let spans = spans.count();
    assert_eq!(spans, 30, "{said}");
    assert!(said.contains("\n2970 deletes omitted.\n"), "{said}");
}
