//! Commits whose tree files are wrong: each is refused with its position, and nothing is written.

use std::fs;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const GOOD: &str = "/a\n  n = 1\n";

/// Refuses a commit of these files twice: on an empty cluster, and on one that is synced.
fn refused(files: &[(&str, &str)]) -> String {
    let empty = Fixture::new();
    empty.commit("bad", files);
    let first = empty.refusal(&["sync"], 1);
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("bad", files);
    let later = fixture.refusal(&["sync"], 1);
    assert_eq!(later, first.replace("initial", "<first>"));
    first
}

/// Refuses a commit that was made by hand.
fn refused_after(make: impl FnOnce(&Fixture)) -> String {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    make(&fixture);
    let id = fixture.repository.git(&["rev-parse", "HEAD"]);
    fixture.name("bad", id.trim());
    fixture.refusal(&["sync"], 1)
}

#[test]
fn syntax_error_in_a_single_file_fails_the_whole_sync() {
    let names: Vec<String> = (0..10).map(|number| format!("{number}.zk")).collect();
    let texts: Vec<String> = (0..10)
        .map(|number| format!("/root{number}\n  n = {number}\n"))
        .collect();
    let mut files: Vec<(&str, &str)> = names
        .iter()
        .zip(&texts)
        .map(|(name, text)| (name.as_str(), text.as_str()))
        .collect();
    files[6].1 = "/root6\n  n = 6\n  what is this\n";
    assert_snapshot!(refused(&files), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0101]: expected a znode, a property or a link
     --> 6.zk:3:3
      |
    3 |   what is this
      |   ^^^^^^^^^^^^
      = help: write `/name`, `name = value`, `name -> /target` or `name => /target property`

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn errors_in_multiple_files_are_all_reported() {
    let files = [
        ("a.zk", "/a\n    n = 1\n  m = 2\n"),
        ("b.zk", "/b\n  x = 1\n  x = 2\n/b\n"),
        ("c.zk", "n = 1\n"),
    ];
    assert_snapshot!(refused(&files), @"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0103]: the indentation does not match any earlier line
     --> a.zk:3:1
      |
    3 |   m = 2
      | ^^
      = help: indent by 0, or deeper than the previous line

    error[TK0106]: the property x is already defined
     --> b.zk:3:3
      |
    3 |   x = 2
      |   ^ defined again here
     ::: b.zk:2:3
      |
    2 |   x = 1
      |   - first defined here
      = help: keep one of the two lines

    error[TK0105]: the znode /b is already defined
     --> b.zk:4:1
      |
    4 | /b
      | ^^ defined again here
     ::: b.zk:1:1
      |
    1 | /b
      | -- first defined here
      = help: merge the two definitions

    error[TK0107]: this property does not belong to a znode
     --> c.zk:1:1
      |
    1 | n = 1
      | ^^^^^
      = help: indent the property below its znode; the root cannot have properties

    error: found 4 errors in the files; nothing was written
    ");
}

#[test]
fn root_defined_in_two_files_is_rejected() {
    assert_snapshot!(refused(&[("a.zk", "/a\n  n = 1\n"), ("b.zk", "/b\n/a\n  m = 1\n")]), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0302]: the top-level znode /a is defined in two .zk files
     --> b.zk:2:1
      |
    2 | /a
      | ^^ defined again here
     ::: a.zk:1:1
      |
    1 | /a
      | -- first defined here
      = help: merge the two definitions, or rename this file to .zkx to make it an overlay

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn reserved_top_level_names_are_rejected() {
    let names = [
        "zookeeper",
        "treekeeper",
        "hosts",
        "ZktoolsLocks",
        "hosts-lock",
        "agent-locks",
    ];
    for name in names {
        let fixture = Fixture::synced(&[("a.zk", GOOD)]);
        fixture.commit("bad", &[("a.zk", GOOD), ("r.zk", &format!("/{name}\n  /x\n"))]);
        let said = fixture.refusal(&["sync"], 1);
        assert!(said.contains(&format!("/{name}")), "{said}");
        assert!(said.contains("r.zk:1:1"), "{said}");
        fixture.commit("worse", &[("a.zk", GOOD), ("r.zkx", &format!("/{name}\n  /x\n"))]);
        assert!(
            fixture.refusal(&["sync", "--force"], 1).contains("r.zkx:1:1"),
            "{name}"
        );
    }
    assert_snapshot!(refused(&[("a.zk", "/a\n"), ("r.zk", "/hosts\n  version = 1\n")]), @"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0301]: the top-level znode /hosts is reserved
     --> r.zk:1:1
      |
    1 | /hosts
      | ^^^^^^ cannot be defined in a tree file
      = help: choose another name; the reserved names are /zookeeper, /keeper, /treekeeper, /hosts, /ZktoolsLocks, /hosts-lock, /agent-locks

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn a_symbolic_link_named_like_a_tree_file_is_never_opened() {
    let said = refused_after(|fixture| {
        let secret = fixture.treekeeper.file("secret", "canary-of-the-target");
        std::os::unix::fs::symlink(secret, fixture.repository.path().join("b.zk")).unwrap();
        fixture.repository.git(&["add", "b.zk"]);
        fixture
            .repository
            .git(&["commit", "--quiet", "--message", "link"]);
    });
    assert!(!said.contains("canary"), "{said}");
    assert_snapshot!(said, @"
    INFO VCS Version: <bad>
    INFO ZK Version: <first>
    error[TK1207]: b.zk is a symbolic link, not a regular file
    hint: replace the link b.zk with the file itself
    ");
}

#[test]
fn submodule_named_like_a_tree_file_is_rejected() {
    let said = refused_after(|fixture| {
        let head = fixture.repository.git(&["rev-parse", "HEAD"]);
        let entry = format!("160000,{},b.zk", head.trim());
        fixture
            .repository
            .git(&["update-index", "--add", "--cacheinfo", &entry]);
        fixture
            .repository
            .git(&["commit", "--quiet", "--message", "submodule"]);
    });
    assert_snapshot!(said, @r"
    INFO VCS Version: <bad>
    INFO ZK Version: <first>
    error[TK1207]: b.zk is a submodule, not a regular file
    hint: rename b.zk so that it does not end in .zk or .zkx
    ");
}

#[test]
fn directory_named_like_a_tree_file_is_rejected() {
    assert_snapshot!(refused(&[("a.zk", GOOD), ("b.zk/c.zk", GOOD)]), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK1207]: b.zk is a directory, not a regular file
    hint: rename b.zk so that it does not end in .zk or .zkx
    ");
}

#[test]
fn non_utf8_file_is_rejected() {
    let said = refused_after(|fixture| {
        fs::write(
            fixture.repository.path().join("b.zk"),
            b"/b\n  n = 1\n  # caf\xe9\n",
        )
        .unwrap();
        fixture.repository.git(&["add", "b.zk"]);
        fixture
            .repository
            .git(&["commit", "--quiet", "--message", "latin"]);
    });
    assert_snapshot!(said, @r"
    INFO VCS Version: <bad>
    INFO ZK Version: <first>
    error[TK0110]: the file has invalid UTF-8 at byte 18
     --> b.zk:3:8
      |
    3 |   # caf�
      |        ^
      = help: save the file as UTF-8

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn invalid_znode_names_are_rejected() {
    assert_snapshot!(refused(&[("a.zk", "/a\n  /b\u{1f600}\n  /c\u{7f}\n  /..\n  /d\u{202e}\n")]), @r#"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0108]: a znode name cannot contain the character U+1F600
     --> a.zk:2:5
      |
    2 |   /b😀
      |     ^
      = help: ZooKeeper rejects control characters and characters above U+D7FF, except U+F900 to U+FFEF; treekeeper also rejects characters that hide or reorder text

    error[TK0108]: a znode name cannot contain the character U+007F
     --> a.zk:3:5
      |
    3 |   /c\u{7f}
      |     ^^^^^^
      = help: ZooKeeper rejects control characters and characters above U+D7FF, except U+F900 to U+FFEF; treekeeper also rejects characters that hide or reorder text

    error[TK0109]: a znode cannot be named ".."
     --> a.zk:4:4
      |
    4 |   /..
      |    ^^
      = help: . and .. are allowed only in link targets

    error[TK0108]: a znode name cannot contain the character U+202E
     --> a.zk:5:5
      |
    5 |   /d\u{202e}
      |     ^^^^^^^^
      = help: ZooKeeper rejects control characters and characters above U+D7FF, except U+F900 to U+FFEF; treekeeper also rejects characters that hide or reorder text

    error: found 4 errors in the files; nothing was written
    "#);
}

#[test]
fn znode_data_over_the_size_limit_is_rejected() {
    let value = "x".repeat(210_000);
    let lines: String = (0..5)
        .map(|number| format!("  p{number} = '{value}'\n"))
        .collect();
    assert_snapshot!(refused(&[("a.zk", &format!("/a\n  /b\n{}", lines.replace("  p", "    p")))]), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0406]: the znode's data is 1050041 bytes; the limit is 1040000
     --> a.zk:2:3
      |
    2 |   /b
      |   ^^
      = help: spread the properties over several znodes, or raise `limits.node_data_bytes`

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn line_over_the_length_limit_is_rejected() {
    let said = refused(&[("a.zk", &format!("/a\n  p = '{}'\n", "x".repeat(2_100_000)))]);
    assert!(said.len() < 2_000, "a long line is cut: {} bytes", said.len());
    assert_snapshot!(said.replace(&"x".repeat(40), "x*40"), @"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0402]: the line is 2100008 bytes; the limit is 2097152
     --> a.zk:2:3
      |
    2 |   p = 'x*40x*40xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx...
      |   ^
      = help: split the value over several properties, or raise `limits.line_bytes`

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn code_in_a_value_is_never_run() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    // The carets show the length of the path, so it must not depend on TMPDIR.
    let home = tempfile::TempDir::with_prefix_in("treekeeper-home-", "/tmp").unwrap();
    let written = home.path().join("touched");
    let code = format!(
        "/a\n  n = __import__('os').system('touch {}')\n",
        written.display()
    );
    fixture.commit("bad", &[("a.zk", &code)]);
    let said = fixture.refusal(&["sync"], 1);
    assert_snapshot!(said.replace(home.path().to_str().unwrap(), "HOME"), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: <first>
    error[TK0203]: function calls are not supported
     --> a.zk:2:7
      |
    2 |   n = __import__('os').system('touch HOME/touched')
      |       ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
      = help: use only literal values and operators

    error: found 1 error in the files; nothing was written
    ");
    assert!(!written.exists());
}

#[test]
fn oversized_integer_expression_is_rejected() {
    assert_snapshot!(refused(&[("a.zk", "/a\n  n = 9**9**9\n")]), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0213]: the integer has more than 4096 bits
     --> a.zk:2:7
      |
    2 |   n = 9**9**9
      |       ^^^^^^^
      = help: use a literal value instead of an expression, or make the value smaller

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn conflicting_overlays_are_rejected() {
    let files = [
        ("a.zk", GOOD),
        ("b.zkx", "/a\n  n = 2\n"),
        ("c.zkx", "/a\n  n = 3\n"),
    ];
    assert_snapshot!(refused(&files), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: initial
    error[TK0303]: two overlays set n of /a to different values
     --> c.zkx:2:3
      |
    2 |   n = 3
      |   ^ set to a different value here
     ::: b.zkx:2:3
      |
    2 |   n = 2
      |   - first set here
      = help: set the property in only one of the two files

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn force_does_not_bypass_file_errors() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("bad", &[("a.zk", "what is this\n")]);
    assert_snapshot!(fixture.refusal(&["sync", "--force", "--repair"], 1), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: <first>
    error[TK0101]: expected a znode, a property or a link
     --> a.zk:1:1
      |
    1 | what is this
      | ^^^^^^^^^^^^
      = help: write `/name`, `name = value`, `name -> /target` or `name => /target property`

    error: found 1 error in the files; nothing was written
    ");
    let planned = fixture.treekeeper.run(&["plan"]).expect(1);
    assert_snapshot!(fixture.both(&planned), @"
    error[TK0101]: expected a znode, a property or a link
     --> a.zk:1:1
      |
    1 | what is this
      | ^^^^^^^^^^^^
      = help: write `/name`, `name = value`, `name -> /target` or `name => /target property`

    error: found 1 error in the files; nothing was written
    hint: push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
    ");
    let dry = fixture.treekeeper.run(&["sync", "--dry-run"]).expect(1);
    assert_snapshot!(fixture.both(&dry), @r"
    INFO VCS Version: <bad>
    INFO ZK Version: <first>
    error[TK0101]: expected a znode, a property or a link
     --> a.zk:1:1
      |
    1 | what is this
      | ^^^^^^^^^^^^
      = help: write `/name`, `name = value`, `name -> /target` or `name => /target property`

    error: found 1 error in the files; nothing was written
    ");
}
