//! `validate`: the same findings for people, programs and code hosts; no server is needed.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;

use insta::assert_snapshot;

use super::sarif::sarif;
use crate::support::repository::Repository;
use crate::support::treekeeper::Treekeeper;

/// Two files of one name in two directories, with one fault each and one that they share.
pub fn trees() -> Treekeeper {
    let treekeeper = Treekeeper::offline();
    for directory in ["one", "the other"] {
        fs::create_dir(treekeeper.home().join(directory)).unwrap();
    }
    treekeeper.file("one/a.zk", "/a\n  é = 'é\u{1f600}' + f()\n  token = canary\n");
    treekeeper.file("the other/a.zk", "/b\n  x = 1\n  x = 2\n/a\n");
    treekeeper
}

#[test]
fn validate_reads_files_and_directories() {
    let treekeeper = Treekeeper::offline();
    std::fs::create_dir(treekeeper.home().join("trees")).unwrap();
    treekeeper.file("trees/a.zk", "/a\n  n = 1\n");
    treekeeper.file("trees/b.zkx", "/a\n  m = 1\n/b\n");
    treekeeper.file("trees/readme", "not a tree file\n");
    assert_snapshot!(treekeeper.stdout(&["validate", "trees"]), @"Valid: 2 files, 2 znodes.");
    assert_snapshot!(treekeeper.stdout(&["validate", "trees/a.zk"]), @"Valid: 1 file, 1 znode.");
    assert_snapshot!(treekeeper.stdout(&["validate", "trees", "--json"]), @r#"
    {
      "codes": [],
      "diagnostics": [],
      "files": 2,
      "outcome": "ok",
      "protect": [],
      "schema": 3,
      "unread": [],
      "warnings": [],
      "znodes": 2
    }
    "#);
    treekeeper.file("trees/c.zk", "/a\n  what is this\n");
    let output = treekeeper.run(&["validate", "trees"]).expect(1);
    assert_snapshot!(output.stderr, @"
    error[TK0101]: expected a znode, a property or a link
     --> trees/c.zk:2:3
      |
    2 |   what is this
      |   ^^^^^^^^^^^^
      = help: write `/name`, `name = value`, `name -> /target` or `name => /target property`

    error[TK0302]: the top-level znode /a is defined in two .zk files
     --> trees/c.zk:1:1
      |
    1 | /a
      | ^^ defined again here
     ::: trees/a.zk:1:1
      |
    1 | /a
      | -- first defined here
      = help: merge the two definitions, or rename this file to .zkx to make it an overlay

    error: found 2 errors in the files
    ");
    assert_eq!(output.stdout, "");
    let output = treekeeper.run(&["validate", "--json", "trees"]).expect(1);
    assert_snapshot!(output.stdout, @r#"
    {
      "codes": [
        "TK0101",
        "TK0302"
      ],
      "diagnostics": [
        {
          "code": "TK0101",
          "column": 3,
          "file": "trees/c.zk",
          "help": "write `/name`, `name = value`, `name -> /target` or `name => /target property`",
          "line": 2,
          "message": "expected a znode, a property or a link"
        },
        {
          "code": "TK0302",
          "column": 1,
          "file": "trees/c.zk",
          "help": "merge the two definitions, or rename this file to .zkx to make it an overlay",
          "line": 1,
          "message": "the top-level znode /a is defined in two .zk files"
        }
      ],
      "files": 3,
      "outcome": "invalid",
      "protect": [],
      "schema": 3,
      "unread": [],
      "warnings": [],
      "znodes": 0
    }
    "#);
    assert_eq!(output.stderr, "");
    assert_snapshot!(treekeeper.run(&["validate", "absent.zk"]).expect(1).stderr, @"error[TK1209]: cannot stat absent.zk: No such file or directory (os error 2)");
    let said = treekeeper.run(&["validate"]).expect(1).stderr;
    assert!(said.contains("no tree files in ."), "{said}");
}

#[test]
fn control_characters_in_names_are_escaped_in_every_format() {
    let treekeeper = Treekeeper::offline();
    let name = "\u{202e}\u{1b}[31m a.zk";
    treekeeper.file(name, "/a\n  x\u{9b}\u{202e}y = 1\n  x\u{9b}\u{202e}y = 2\n");
    for format in ["text", "json", "sarif"] {
        let output = treekeeper.run(&["validate", "--format", format, name]).expect(1);
        let said = output.stdout + &output.stderr;
        assert!(
            !said.contains(['\u{1b}', '\u{9b}', '\u{202e}']),
            "{format}: {said}"
        );
    }
    let output = treekeeper.run(&["validate", "--format", "sarif", name]).expect(1);
    let log = sarif(&output);
    let result = &log["runs"][0]["results"][0];
    assert_snapshot!(result["message"]["text"].as_str().unwrap(), @r"the property x\u{9b}\u{202e}y is already defined; help: keep one of the two lines");
    assert_snapshot!(result["locations"][0]["physicalLocation"], @r#"{"artifactLocation":{"uri":"%E2%80%AE%1B%5B31m%20a.zk","uriBaseId":"%SRCROOT%"},"region":{"endColumn":7,"startColumn":3,"startLine":3}}"#);
}

#[test]
fn json_flag_equals_format_json_and_conflicts_with_other_formats() {
    let treekeeper = trees();
    let by_flag = treekeeper.run(&["validate", "--json", "one"]).expect(1).stdout;
    let by_format = treekeeper
        .run(&["validate", "--format", "json", "one"])
        .expect(1)
        .stdout;
    assert_eq!(by_flag, by_format);
    assert_snapshot!(by_format, @r#"
    {
      "codes": [
        "TK0202",
        "TK0203"
      ],
      "diagnostics": [
        {
          "code": "TK0203",
          "column": 14,
          "file": "one/a.zk",
          "help": "use only literal values and operators",
          "line": 2,
          "message": "function calls are not supported"
        },
        {
          "code": "TK0202",
          "column": 11,
          "file": "one/a.zk",
          "help": null,
          "line": 3,
          "message": "the value of token is invalid; details are hidden because it may be a secret"
        }
      ],
      "files": 1,
      "outcome": "invalid",
      "protect": [],
      "schema": 3,
      "unread": [],
      "warnings": [],
      "znodes": 1
    }
    "#);
    assert_eq!(
        treekeeper
            .run(&["validate", "--format", "json", "--json", "one"])
            .expect(1)
            .stdout,
        by_flag
    );
    let said = treekeeper
        .run(&["validate", "--format", "sarif", "--json", "one"])
        .expect(64);
    assert_snapshot!(said.stderr, @"error: --json and --format cannot be combined");
    let text = treekeeper.run(&["validate", "--format", "text", "one"]).expect(1);
    assert_eq!(text.stderr, treekeeper.run(&["validate", "one"]).expect(1).stderr);
}

#[test]
fn validate_help_matches_snapshot() {
    let help = Treekeeper::offline().stdout(&["validate", "--help"]);
    assert_snapshot!(help, @"
    Check a repository's files without a cluster

    Usage: treekeeper validate [OPTIONS] [PATH]...

    Arguments:
      [PATH]...
              Tree files and the repository file, or their directory; several directories are layered in
              order [default: the layers of --path, or the nearest directory with such files, up to the
              clone's root]

    Options:
          --format <FORMAT>
              Output format [default: text]

              Possible values:
              - text:  Human-readable text, on standard error
              - json:  The same as --json, on standard output
              - sarif: SARIF 2.1.0, on standard output

      -h, --help
              Print help (see a summary with '-h')

    Examples:
      # Check the current directory
      treekeeper validate
      # Produce annotations for a code host
      treekeeper validate --format sarif trees

    Exit codes: 0 no errors (warnings are allowed), 1 errors. `treekeeper explain CODE` explains an
    error.

    For global options, such as --zookeeper and --url: treekeeper help options
    ");
}

/// Returns a directory with one tree file and these settings of the repository.
fn with_settings(text: &str) -> Treekeeper {
    let treekeeper = Treekeeper::offline();
    fs::create_dir(treekeeper.home().join("trees")).unwrap();
    treekeeper.file("trees/a.zk", "/a\n");
    treekeeper.file("trees/treekeeper.toml", text);
    treekeeper
}

#[test]
fn validate_reads_treekeeper_toml_next_to_the_tree_files() {
    let treekeeper = with_settings("[delete]\nprotect = ['/a/**', '/roles/*']\n");
    assert_snapshot!(treekeeper.stdout(&["validate", "trees"]), @"Valid: 1 file, 1 znode; treekeeper.toml protects 2 globs.");
    assert_snapshot!(treekeeper.stdout(&["validate", "trees", "--json"]), @r#"
    {
      "codes": [],
      "diagnostics": [],
      "files": 1,
      "outcome": "ok",
      "protect": [
        "/a/**",
        "/roles/*"
      ],
      "schema": 3,
      "unread": [],
      "warnings": [],
      "znodes": 1
    }
    "#);
    let named = ["validate", "trees/a.zk", "trees/treekeeper.toml"];
    assert_eq!(
        treekeeper.stdout(&named),
        treekeeper.stdout(&["validate", "trees"])
    );
    assert_snapshot!(treekeeper.stdout(&["validate", "trees/treekeeper.toml"]), @"Valid: 0 files, 0 znodes; treekeeper.toml protects 2 globs.");
    // It doesn't count as a tree file, and a link is not followed.
    fs::remove_file(treekeeper.home().join("trees/treekeeper.toml")).unwrap();
    std::os::unix::fs::symlink("nowhere", treekeeper.home().join("trees/treekeeper.toml")).unwrap();
    assert_snapshot!(treekeeper.run(&["validate", "trees"]).expect(1).stderr, @"
    error[TK1207]: trees/treekeeper.toml is a symbolic link, not a regular file
    hint: replace the link trees/treekeeper.toml with the file itself
    ");
}

#[test]
fn invalid_settings_are_reported_with_their_position() {
    let said = |text: &str| with_settings(text).run(&["validate", "trees"]).expect(1).stderr;
    assert_snapshot!(said("[delete]\nprotect = ['/a', 'roles/**']\n"), @r#"
    error[TK1110]: "roles/**" in `protect`: a glob must begin with a slash, such as /roles/**
     --> trees/treekeeper.toml:2:18
      |
    2 | protect = ['/a', 'roles/**']
      |                  ^^^^^^^^^^
      = help: correct the repository file, then check the file with `treekeeper validate`

    error: found 1 error in the files
    "#);
    assert_snapshot!(said("# ours\nzookeeper = 'evil:2181'\n"), @"
    error[TK1110]: unknown field `zookeeper`, expected one of `on_drift`, `delete`, `mount`, `validate`, `collection`, `ownership`, `acl`, `allow`, `encrypted`
     --> trees/treekeeper.toml:2:1
      |
    2 | zookeeper = 'evil:2181'
      | ^^^^^^^^^
      = help: check the spelling: the repository file accepts only [[mount]], [[validate]], [[acl.rule]], [[encrypted]], [[collection]], [[allow]], [ownership], `on_drift` and `delete.protect`; other keys belong in the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE)

    error: found 1 error in the files
    ");
    assert_snapshot!(said("[delete\n"), @"
    error[TK1110]: unclosed table, expected `]`
     --> trees/treekeeper.toml:1:8
      |
    1 | [delete
      |        ^
      = help: correct the repository file, then check the file with `treekeeper validate`

    error: found 1 error in the files
    ");
    assert!(said("[delete]\nprotect = 'x'\n").contains(" --> trees/treekeeper.toml:2:11\n"));
    let treekeeper = with_settings("[delete]\nprotect = ['/a', 'roles/**']\n");
    treekeeper.file("trees/b.zk", "/b\n  ?\n");
    let reported = treekeeper.run(&["validate", "--json", "trees"]).expect(1).stdout;
    let reported: serde_json::Value = serde_json::from_str(&reported).unwrap();
    let codes: Vec<_> = reported["diagnostics"]
        .as_array()
        .unwrap()
        .iter()
        .map(|found| &found["code"])
        .collect();
    assert_eq!(codes, ["TK0101", "TK1110"]);
    let log = sarif(
        &treekeeper
            .run(&["validate", "--format", "sarif", "trees"])
            .expect(1),
    );
    let result = &log["runs"][0]["results"][1];
    assert_snapshot!(result["locations"][0]["physicalLocation"], @r#"{"artifactLocation":{"uri":"trees/treekeeper.toml","uriBaseId":"%SRCROOT%"},"region":{"endColumn":28,"startColumn":18,"startLine":2}}"#);
    let rule = usize::try_from(result["ruleIndex"].as_u64().unwrap()).unwrap();
    assert_eq!(log["runs"][0]["tool"]["driver"]["rules"][rule]["id"], "TK1110");
}

#[test]
fn validate_checks_a_repository_that_only_the_machine_configuration_mounts() {
    let repository = Repository::new();
    repository.commit(&[("spring/shop.yaml", "pool: 20\n")]);
    let treekeeper = Treekeeper::offline();
    treekeeper.configure("[[mount]]\nat = '/config'\nfrom = 'spring'\nlayout = 'leaves'\n");
    treekeeper.run_in(&repository.path(), &["validate"]).expect(0);

    repository.commit(&[("spring/shop.yaml", "pool: [\n")]);
    let errors = treekeeper
        .run_in(&repository.path(), &["validate"])
        .expect(1)
        .stderr;
    assert!(errors.contains("spring/shop.yaml"), "{errors}");
}

#[test]
fn validate_reads_the_layers_of_the_path_option() {
    let repository = Repository::new();
    repository.commit(&[
        ("shop.zk", "/shop\n"),
        ("prod/shop.zk", "/shop\n  workers =\n"),
        ("docs/README", ""),
    ]);
    let run = |directory: &str, command: &str| {
        let arguments: Vec<&str> = command.split(' ').collect();
        Treekeeper::offline().run_in(&repository.path().join(directory), &arguments)
    };

    run(".", "validate").expect(0);
    for (directory, command) in [
        (".", "validate --path . --path prod"),
        (".", "validate . --path .:prod"),
        ("docs", "validate --path . --path prod"),
        ("prod", "validate --path . --path prod"),
    ] {
        let errors = run(directory, command).expect(1).stderr;
        assert!(
            errors.contains("prod/shop.zk:2"),
            "{command} in {directory}: {errors}"
        );
    }
    assert!(
        run(".", "validate --path . --path prdo")
            .expect(1)
            .stderr
            .contains("prdo")
    );
    assert!(
        run(".", "validate shop.zk --path prod")
            .expect(0)
            .stderr
            .contains("--path is ignored")
    );

    for (layers, status) in [(".:prod", 1), ("of-another-repository", 0)] {
        let configured = Treekeeper::offline().with_environment("TREEKEEPER_GIT_PATH", layers);
        configured
            .run_in(&repository.path(), &["validate"])
            .expect(status);
    }
}

#[test]
fn validate_does_not_call_files_valid_after_skipping_a_layer() {
    let repository = Repository::new();
    repository.commit(&[
        ("shop.zk", "/shop\n"),
        (
            "treekeeper.toml",
            "[[mount]]\nat = '/raw'\nfrom = 'raw'\nlayout = 'files'\n",
        ),
        ("raw/data.zk", "mounted as data"),
        ("envs/dev/shop.zk", "/shop\n  workers = 1\n"),
        ("envs/prod/shop.zk", "/shop\n  workers =\n"),
    ]);
    let run = |arguments: &[&str]| {
        Treekeeper::offline()
            .run_in(&repository.path(), arguments)
            .expect(0)
    };

    let output = run(&["validate"]);
    assert_snapshot!(output.stderr + &output.stdout, @r"
    warning: the files in envs/dev, envs/prod were not checked; to check a layer, pass it after its base: `treekeeper validate . envs/dev`
    Partly checked: no errors in 1 file, 1 mount, 3 znodes.
    ");
    assert!(run(&["validate", "--json"]).stdout.contains("\"envs/prod\""));

    let output = run(&["validate", ".", "envs/dev"]);
    assert_snapshot!(output.stderr + &output.stdout, @"Valid: 2 files, 1 mount, 3 znodes.");
    assert_snapshot!(run(&["validate", "shop.zk", "treekeeper.toml"]).stdout, @"Partly checked: no errors in 1 file, 1 mount, 1 znode.");
}
