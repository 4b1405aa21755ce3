//! Offline commands, options and their positions, quiet, colours, JSON: the program's interface.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n";

#[test]
fn parse_prints_json() {
    let treekeeper = Treekeeper::offline();
    treekeeper.file("a.zk", "/b : t\n  n = 1\n  l -> /x\n  /c\n/a\n");
    assert_snapshot!(treekeeper.stdout(&["parse", "a.zk"]), @r#"{"name":"","properties":{},"children":[{"name":"a","properties":{},"children":[]},{"name":"b","properties":{"l ->":"/x","n":1,"type":"t"},"children":[{"name":"c","properties":{},"children":[]}]}]}"#);
    treekeeper.file("b.zk", "/b\n/b\n");
    let output = treekeeper.run(&["parse", "b.zk"]).expect(1);
    assert_snapshot!(output.stderr, @"
    error[TK0105]: the znode /b is already defined
     --> b.zk:2:1
      |
    2 | /b
      | ^^ defined again here
     ::: b.zk:1:1
      |
    1 | /b
      | -- first defined here
      = help: merge the two definitions

    error: found 1 error in the files
    ");
    assert_eq!(output.stdout, "");
}

#[test]
fn completions_prints_a_bash_script() {
    let script = Treekeeper::offline().stdout(&["completions", "bash"]);
    assert!(
        script.contains("complete -F _treekeeper") && script.contains("--allow-rewind"),
        "{script}"
    );
}

#[test]
fn global_options_are_accepted_before_and_after_the_command() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    // A report without times, which would differ between two runs.
    let treekeeper = Treekeeper::offline();
    let before = treekeeper.stdout(&["--zookeeper", fixture.connect(), "--json", "ls"]);
    assert_eq!(
        treekeeper.stdout(&["ls", "--json", "-z", fixture.connect()]),
        before
    );
    assert_eq!(
        treekeeper.stdout(&["-z", fixture.connect(), "ls", "--json"]),
        before
    );
    // The option after the command wins.
    assert_eq!(
        treekeeper.stdout(&["-z", "127.0.0.1:1", "ls", "--json", "-z", fixture.connect()]),
        before
    );
}

#[test]
fn flags_override_environment_and_environment_overrides_config_file() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    // The first line names the cluster; drift needs a repository.
    let status = |treekeeper: &Treekeeper, arguments: &[&str]| {
        let text = treekeeper.stdout(&[arguments, &["status"]].concat());
        text.lines().next().unwrap_or_default().to_owned()
    };
    let expected = status(&fixture.treekeeper, &[]);
    assert!(expected.starts_with("At "));
    let variable = |name| Treekeeper::offline().with_environment(name, fixture.connect());
    assert_eq!(status(&variable("TREEKEEPER_ZOOKEEPER"), &[]), expected);
    assert_eq!(status(&variable("ZC_ZK_CONNECTION_STRING"), &[]), expected);
    let both = variable("TREEKEEPER_ZOOKEEPER").with_environment("ZC_ZK_CONNECTION_STRING", "127.0.0.1:1");
    let file = both.file("k.toml", "zookeeper = '127.0.0.1:1'\n");
    assert_eq!(status(&both, &["--config", file.to_str().unwrap()]), expected);
    let file = Treekeeper::offline();
    let path = file.file("k.toml", format!("zookeeper = '{}'\n", fixture.connect()));
    assert_eq!(status(&file, &["--config", path.to_str().unwrap()]), expected);
    let wrong = Treekeeper::offline().with_environment("TREEKEEPER_ZOOKEEPER", "127.0.0.1:1");
    assert_eq!(status(&wrong, &["--zookeeper", fixture.connect()]), expected);
}

#[test]
fn incompatible_options_are_rejected() {
    // clap asks for what an option requires, but not where another one that is given rules that out.
    let treekeeper = Treekeeper::offline();
    for arguments in [
        "plan --out plan.json --server http://127.0.0.1:1",
        "export /app /solr --output all.zk",
        "export /app --mount --output all.zk",
        "export /app --values texts --snapshot all.json",
    ] {
        let arguments: Vec<&str> = arguments.split(' ').collect();
        let said = treekeeper.run(&arguments).expect(64).stderr;
        assert!(said.contains("cannot be used with"), "{arguments:?}: {said}");
    }
}

#[test]
fn usage_errors_exit_with_64() {
    let treekeeper = Treekeeper::offline();
    let said = |arguments: &[&str]| treekeeper.run(arguments).expect(64).stderr;
    assert_snapshot!(said(&["synk"]), @"
    error: unrecognized subcommand 'synk'

      tip: a similar subcommand exists: 'sync'

    Usage: treekeeper <COMMAND>

    For more information, try '--help'.
    ");
    assert_snapshot!(said(&["sync", "--dry"]), @r"
    error: unexpected argument '--dry' found

      tip: a similar argument exists: '--dry-run'

    Usage: treekeeper sync --dry-run

    For more information, try '--help'.
    ");
    assert_snapshot!(said(&["sync", "--lock-wait", "soon"]), @r#"
    error: invalid value 'soon' for '--lock-wait <DURATION>': "soon" is not a valid duration; expected a value such as "30s", up to one year

    For more information, try '--help'.
    "#);
    assert_snapshot!(said(&["sync", "-q", "-v"]), @"
    error: the argument '--quiet' cannot be used with '--verbose...'

    Usage: treekeeper sync [OPTIONS]

    For more information, try '--help'.
    ");
    assert_snapshot!(said(&["status", "--lock", "flock"]), @r"
    error: invalid value 'flock' for '--lock <STYLE>'
      [possible values: zktools, kazoo, both]

    For more information, try '--help'.
    ");
    assert!(said(&[]).contains("Usage: treekeeper"));
}

#[test]
fn quiet_prints_errors_only() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    assert_eq!(fixture.said(&["sync", "-q"]), "");
    assert_eq!(fixture.said(&["-q", "stop"]), "");
    assert_snapshot!(fixture.refusal(&["sync", "-q"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    ");
    assert_eq!(fixture.said(&["-q", "resume"]), "");
    assert_eq!(fixture.said(&["-q", "pause"]), "");
    // The number of a backup is the way back, so it is always printed.
    assert_snapshot!(fixture.said(&["-q", "set", "/a", "n=3"]), @"Saved 1 znode in backup 3; `treekeeper restore 3` restores the data.");
}

#[test]
fn verbose_logs_decisions_and_double_verbose_traces_requests() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    // Only a slow sync reads the pauses again.
    let log = fixture
        .said(&["sync", "-v"])
        .replace("DEBUG reading the pauses\n", "");
    assert_snapshot!(log, @r#"
    DEBUG these variables are not passed to git, because they could change what it reads or reveal secrets: TREEKEEPER_GIT_URL TREEKEEPER_ZOOKEEPER; to pass one, add it to `git.environment`
    DEBUG reading the cluster version and treekeeper's state
    DEBUG fetching the commit to deploy; <first short> is deployed
    DEBUG checking that <second short> descends from the deployed commit <first short>
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    DEBUG reading the tree files of <second short>
    DEBUG reading the hosts, which must all run the deployed commit
    DEBUG acquiring the cluster lock, then rereading the cluster
    DEBUG reading the hosts, which must all run the deployed commit
    INFO Version mismatch detected, resyncing
    DEBUG comparing /a with the files, to write only the differences
    INFO Importing a.zk
    DEBUG sending 1 change in one atomic transaction
    ~ /a
    Synced to <second short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    let requests = fixture.said(&["sync", "-vv"]);
    for request in ["TRACE zookeeper: reading /hosts (", "TRACE git ls-remote ("] {
        assert!(requests.contains(request), "{requests}");
    }
}

#[test]
fn text_and_json_log_formats_include_timestamps() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let text = fixture.said(&["sync", "--log-format", "text"]);
    assert_snapshot!(text, @"
    TIME INFO VCS Version: <first>
    TIME INFO ZK Version: <first>
    TIME INFO Already at <first short> (branch main). The live tree was not compared; `treekeeper diff` checks for drift.
    ");
    let json = fixture
        .treekeeper
        .run(&["sync", "--log-format", "json", "--branch", "x"])
        .expect(1);
    for line in json.stderr.lines() {
        let entry: serde_json::Value = serde_json::from_str(line).unwrap();
        assert!(
            entry["time"].is_string() && entry["message"].is_string(),
            "{line}"
        );
    }
    assert!(json.stderr.contains("\"code\":\"TK1205\""), "{}", json.stderr);
}

#[test]
fn color_option_controls_colored_output() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("second", &[("a.zk", "/b\n")]);
    let plain = fixture.treekeeper.run(&["plan"]).expect(0);
    assert!(!plain.stdout.contains('\u{1b}'));
    let coloured = fixture.treekeeper.run(&["plan", "--color", "always"]).expect(0);
    assert!(coloured.stdout.contains('\u{1b}'));
    let refused = fixture
        .treekeeper
        .run(&["--color", "always", "sync", "--branch", "x"])
        .expect(1);
    assert!(refused.stderr.contains("\u{1b}["), "{}", refused.stderr);
    let never = fixture
        .treekeeper
        .run(&["--color", "never", "sync", "--branch", "x"])
        .expect(1);
    assert!(!never.stderr.contains('\u{1b}'));
}

#[test]
fn json_output_reports_the_sync_outcome() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    assert_snapshot!(fixture.printed(&["plan", "--json"]), @r#"
    {"branch":"main","codes":[],"commit":"<first>","outcome":"planned","reasons":[],"schema":3,"warnings":[],
    "plan":{"counts":{"created":1,"changed":0,"deleted":0,"unchanged":0,"managed":0},"transactions":1,"bytes":N,
    "changes":[
    {"action":"create","path":"/a","properties":[{"action":"add","key":"n","new":1}]}],
    "spared":[],
    "orphans":[],
    "obstacles":[]}
    }
    "#);
    assert_snapshot!(fixture.printed(&["sync", "--json"]), @r#"
    {"branch":"main","codes":[],"commit":"<first>","outcome":"applied","reasons":[],"schema":3,"warnings":[],
    "plan":{"counts":{"created":1,"changed":0,"deleted":0,"unchanged":0,"managed":0},"transactions":1,"bytes":N,
    "changes":[
    {"action":"create","path":"/a","properties":[{"action":"add","key":"n","new":1}]}],
    "spared":[],
    "orphans":[],
    "obstacles":[]}
    }
    "#);
    assert_snapshot!(fixture.printed(&["sync", "--json"]), @r#"
    {"branch":"main","codes":[],"commit":"<first>","outcome":"same-version","reasons":[],"schema":3,"warnings":[],
    "plan":null}
    "#);
    fixture.session().create("/hosts/lame", br#"{"version":"old"}"#);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    let refused = fixture.treekeeper.run(&["sync", "--json"]).expect(4);
    assert_snapshot!(fixture.words(&refused.stdout), @r#"
    {"branch":"main","codes":["TK1002"],"commit":"<second>","outcome":"refused","reasons":["host lame has not converged (old -> <first>)"],"schema":3,"warnings":[],
    "plan":null}
    "#);
}

#[test]
fn closed_stdout_pipe_is_not_an_error() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let mut child = fixture.treekeeper.command(&["tree"]).spawn().unwrap();
    drop(child.stdout.take());
    assert!(child.wait().unwrap().success());
}

#[test]
fn path_option_does_not_affect_znode_path_arguments() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let node = |arguments: &[&str]| fixture.treekeeper.stdout(arguments);
    // `--path` names a directory of the repository, which these commands don't use.
    assert_eq!(node(&["--path", "trees", "tree"]), node(&["tree"]));
    assert_eq!(node(&["--path", "trees", "export"]), node(&["export"]));
    assert_eq!(node(&["get", "/a", "--path", "trees"]), node(&["get", "/a"]));
    assert_eq!(node(&["--path", "trees", "resolve", "/a"]), "/a\n");
    fixture
        .treekeeper
        .run(&["set", "/a", "n=2", "--path", "trees"])
        .expect(0);
    for command in ["get", "tree", "export", "set", "resolve", "blame", "diff"] {
        let help = node(&[command, "--help"]);
        assert!(help.contains("PATH"), "{command}: {help}");
    }
}
