//! `--format` of every command that shows a plan: the same plan as text, JSON and Markdown.

use insta::assert_snapshot;
use serde_json::Value;

use crate::support::fixture::Fixture;

const FILES: &[(&str, &str)] = &[("a.zk", "/a\n  n = 1\n  password = 'canary-1'\n  /b\n  /c\n")];

/// Commands with the same plan over a tree that was changed by hand.
const COMMANDS: [&[&str]; 3] = [&["plan"], &["diff"], &["sync", "--dry-run", "--repair"]];

fn drifted() -> Fixture {
    let fixture = Fixture::synced(FILES);
    fixture.session().set("/a", br#"{"n":2,"password":"canary-2"}"#);
    fixture.session().delete("/a/b");
    fixture.session().create("/a/extra", b"{}");
    fixture
}

/// Returns what a command prints in a format, without times and hashes, which differ from run to run.
fn shown(fixture: &Fixture, command: &[&str], format: &str) -> String {
    let output = fixture
        .treekeeper
        .run(&[command, &["--format", format]].concat())
        .expect(0);
    let line = |line: &str| {
        let line = line.split("  (written ").next().unwrap_or_default();
        match line.split_once("(changed, ") {
            Some((before, hashes)) => {
                let (old, new) = hashes
                    .trim_end_matches(')')
                    .split_once(" -> ")
                    .expect("two hashes");
                assert!(old.len() == 8 && new.len() == 8 && old != new, "{hashes}");
                format!("{before}(changed, OLD -> NEW)\n")
            }
            None => format!("{line}\n"),
        }
    };
    assert!(!output.stdout.contains("canary"), "{}", output.stdout);
    fixture.words(&output.stdout).lines().map(line).collect()
}

#[test]
fn plan_diff_and_dry_run_show_the_same_plan_in_every_format() {
    let fixture = drifted();
    fixture.overwrite_drift();
    assert_snapshot!(shown(&fixture, &["diff"], "text"), @"
    Drift since the last sync:
    ~ /a
        ~ n: live 2, git 1
        ~ password = ••• (changed, OLD -> NEW)
    + /a/b
    - /a/extra
    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    ");
    assert_snapshot!(shown(&fixture, &["diff"], "markdown"), @"
    **The tree has drifted.**

    **Deletes 1 znode:**

    - `/a/extra`

    <details>
    <summary>The full plan</summary>

    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).

    ```diff
     Drift since the last sync:
    ! /a
    !     n: live 2, git 1
    !     password = ••• (changed, OLD -> NEW)
    + /a/b
    - /a/extra
    ```

    </details>

    Commit `<first short>`, against the live tree.
    ");
    for format in ["text", "markdown"] {
        let [plan, diff, dry_run] = COMMANDS.map(|command| shown(&fixture, command, format));
        // The first line of a comment is its verdict.
        let body = |text: &str| {
            text.split_once('\n')
                .unwrap()
                .1
                .replace(" \"Edit\"` of branch `main`", "`")
        };
        assert_eq!(body(&plan), body(&diff), "{format}");
        assert_eq!(plan, dry_run, "{format}");
    }
    let changes = |command: &[&str]| {
        let text = fixture
            .treekeeper
            .stdout(&[command, &["--format", "json"]].concat());
        let reported: Value = serde_json::from_str(&text).expect("JSON");
        let mut changes = reported["plan"]["changes"].clone();
        for change in changes.as_array_mut().expect("a list") {
            let change = change.as_object_mut().expect("an object");
            change.retain(|key, _| key != "mtime" && key != "mzxid");
            for property in change
                .get_mut("properties")
                .and_then(Value::as_array_mut)
                .into_iter()
                .flatten()
            {
                let property = property.as_object_mut().expect("an object");
                property.retain(|key, _| !key.ends_with("_hash"));
            }
        }
        changes
    };
    let [plan, diff, dry_run] = COMMANDS.map(changes);
    assert_eq!(plan.as_array().map(Vec::len), Some(3));
    assert_eq!(plan, diff);
    assert_eq!(plan, dry_run);
    for command in COMMANDS {
        let both = [command, &["--json"]].concat();
        assert!(shown(&fixture, &both, "json").starts_with("{\""));
    }
}

#[test]
fn markdown_diff_includes_the_last_modified_zxid() {
    let fixture = drifted();
    let said = fixture.treekeeper.stdout(&["diff", "--format", "markdown"]);
    let (_, stat) = fixture.session().try_get("/a").expect("/a is there");
    assert!(said.contains(&format!("zxid 0x{:x})", stat.mzxid)), "{said}");
    let said = fixture.treekeeper.stdout(&["plan", "--format", "markdown"]);
    assert!(!said.contains("zxid"), "{said}");
}

#[test]
fn markdown_of_a_refused_dry_run_includes_the_plan() {
    let nodes: String = (0..30).map(|number| format!("  /n{number:02}\n")).collect();
    let fixture = Fixture::synced(&[("a.zk", &format!("/a\n{nodes}"))]);
    fixture.commit("none", &[("a.zk", "/a\n")]);
    let output = fixture
        .treekeeper
        .run(&["sync", "--dry-run", "--format", "markdown"])
        .expect(3);
    let said = fixture.words(&output.stdout);
    let lines: Vec<&str> = said.lines().filter(|line| !line.contains("/a/n")).collect();
    assert_snapshot!(lines.join("\n"), @r#"
    **Blocked: the plan deletes 97% of `/a` (30 of 31 znodes); the limit is 30% (TK1007).**

    Hint: review the deletions in the plan

    Hint: otherwise, the sync after the merge requires `--allow-delete 30`, which allows the deletions once

    If this is intended, add these lines to `treekeeper.toml` (for clusters with `allow_from_git`):

    ```toml
    [[allow]]
    delete = 30
    under = "/a"
    reason = "say why"
    ```

    **Deletes 30 znodes:**


    <details>
    <summary>The full plan</summary>

    Plan: 0 to create, 0 to change, 30 to delete.

    ```diff
    ```

    </details>

    Commit `<none short> "Edit"` of branch `main`, against the live tree.
    "#);
    assert!(
        said.contains("\n- `/a/n29`\n") && said.contains("\n- /a/n29\n"),
        "{said}"
    );
}

#[test]
fn markdown_includes_the_server_check_result() {
    let fixture = drifted();
    let check = ["sync", "--dry-run", "--repair", "--check"];
    let accepted = shown(&fixture, &check, "markdown");
    assert!(
        accepted.contains(". The server would accept the plan: 1 transaction, "),
        "{accepted}"
    );
    assert_eq!(accepted.matches("The server").count(), 1);
}

#[test]
fn conflicting_format_options_are_a_usage_error() {
    let fixture = drifted();
    for command in COMMANDS {
        let both = [command, &["--json", "--format", "markdown"]].concat();
        let output = fixture.treekeeper.run(&both).expect(64);
        assert_eq!(output.stderr, "error: --json and --format cannot be combined\n");
    }
    assert_snapshot!(fixture.refusal(&["sync", "--format", "markdown"], 64), @r"
    error: the following required arguments were not provided:
      --dry-run

    Usage: treekeeper sync --dry-run --format <FORMAT>

    For more information, try '--help'.
    ");
}
