//! `explain`: what it prints, and the failures of the adapters that it must know; no server is needed.

use insta::assert_snapshot;
use treekeeper_git::GitError;
use treekeeper_report::explain::find;
use treekeeper_session::ZkError;

use crate::support::treekeeper::Treekeeper;

#[test]
fn a_diagnostic_is_explained_with_an_example_and_the_fix() {
    let treekeeper = Treekeeper::offline();
    assert_snapshot!(treekeeper.stdout(&["explain", "TK0302"]), @"
    TK0302 root-twice: two .zk files define the same top-level node

    A `.zk` file owns its top-level znodes: a sync deletes anything under them that the file does not define. Two owners would delete each other's znodes.

    Wrong, a.zk:

        /crm
          threads = 3

    Wrong, b.zk:

        /crm
          /providers

    Right, a.zk:

        /crm
          threads = 3

    Right, b.zkx:

        /crm
          /providers

    Fix: merge the definitions, or rename one file to `.zkx` to make it an overlay.
    ");
    assert_snapshot!(treekeeper.stdout(&["explain", "tk0404"]), @"
    TK0404 path-too-long: a path exceeds limits.path_bytes

    Every request for a node includes the node's path. Locks and hosts append further names to a path.

    Wrong, with limits.path_bytes = 10:

        /crm
          /providers

    Right, with limits.path_bytes = 10:

        /crm
          /hosts

    Fix: shorten the names, or raise `limits.path_bytes` in the machine configuration.
    ");
}

#[test]
fn explain_finds_a_blocker_by_name() {
    let treekeeper = Treekeeper::offline();
    let page = treekeeper.stdout(&["explain", "delete-budget"]);
    assert_snapshot!(page, @"
    TK1007 delete-budget: the plan exceeds the delete budget (exit code 3)

    Most mass deletions are accidents, caused by a renamed file, a moved directory or a bad merge. A plan is refused if it deletes more than `delete.znodes_max` znodes in total. A plan is also refused if it deletes more than `delete.percent_max` percent of any top-level znode and more than 20 znodes there. The percentage limit also applies to properties that are removed from the remaining znodes.

    Example:

        $ treekeeper sync
        refused[TK1007]: the plan deletes 80% of /web (40 of 50 znodes); the limit is 30%
          /web: 40 of 50 znodes, 80 %
        hint: review the deletions; `--dry-run` shows the whole plan
        hint: to allow the deletions once, run `treekeeper sync --allow-delete 40`

    Fix: review the plan. If the deletions are intended, allow them once with `--allow-delete N`, where N is the number of deleted znodes or removed properties, whichever is greater.
    ");
    assert_eq!(treekeeper.stdout(&["explain", "Delete", "budget"]), page);
    assert_eq!(treekeeper.stdout(&["explain", "TK1007"]), page);
}

#[test]
fn unknown_code_is_a_usage_error_with_suggestions() {
    let treekeeper = Treekeeper::offline();
    let said = |arguments: &[&str]| treekeeper.run(arguments).expect(64).stderr;
    assert_snapshot!(said(&["explain", "not-convergd"]), @"
    error: unknown code or name `not-convergd`
    hint: did you mean `treekeeper explain TK1002` (not-converged) or `treekeeper explain TK1151` (no-clone) or `treekeeper explain TK1362` (not-compared)? `treekeeper explain` lists all codes
    ");
    assert_snapshot!(said(&["explain", "TK0199"]), @"
    error: unknown code or name `TK0199`
    hint: did you mean `treekeeper explain TK0109` (relative-name) or `treekeeper explain TK1019` (drift) or `treekeeper explain TK0101` (unrecognized-line)? `treekeeper explain` lists all codes
    ");
    assert_snapshot!(said(&["explain", "\u{1b}[31mxyz"]), @r"
    error: unknown code or name `\u{1b}[31mxyz`
    hint: `treekeeper explain` lists all codes
    ");
}

#[test]
fn explain_lists_the_blockers_for_an_exit_code() {
    let treekeeper = Treekeeper::offline();
    assert_snapshot!(treekeeper.stdout(&["explain", "3"]), @"
    exit code 3: blocked by policy

    TK1003  history           the deployed commit is not an ancestor of the new one (exit code 3)
    TK1004  other-repository  the tree was deployed from another repository (exit code 3)
    TK1005  other-lock        earlier syncs used a different lock style (exit code 3)
    TK1006  pinned            the cluster is pinned to a commit (exit code 3)
    TK1007  delete-budget     the plan exceeds the delete budget (exit code 3)
    TK1010  reserved          a reserved znode cannot be written directly (exit code 3)
    TK1012  protected         the plan deletes a protected znode (exit code 3)
    TK1013  no-files          the commit has no tree files and no mounts (exit code 3)
    TK1014  other-meaning     earlier syncs used a different path or overlay mode (exit code 3)
    TK1015  not-taken-over    the first sync of a top-level znode would delete existing data (exit code 3)
    TK1016  other-hosts       the cluster uses a different hosts znode (exit code 3)
    TK1017  other-cluster     the plan modifies another cluster's state (exit code 3)
    TK1019  drift             the sync would overwrite drift (exit code 3)
    TK1020  no-backup         a backup cannot be created (exit code 3)
    TK1021  before-sync       a before_sync command rejected the plan (exit code 3)
    TK1022  acl-rule          an ACL rule exceeds the machine configuration's limits (exit code 3)
    TK1023  acl-lockout       an ACL denies or would deny treekeeper access (exit code 3)
    TK1024  world-readable    anyone could read decrypted data or a secret (exit code 3)
    TK1025  failed-commit     the commit failed in this cluster before (exit code 3)
    TK1026  promotion         a stage holds this commit (exit code 3)
    TK1028  conflict          the sync would undo another client's write (exit code 3)
    TK1030  configset-in-use  the plan would break a Solr collection (exit code 3)
    TK1031  breaks-index      a schema change would break a Solr index (exit code 3)
    TK1032  other-branch      the repository's HEAD is not the cluster's branch (exit code 3)
    TK1033  solr-buffer       a file is too large for a Solr node (exit code 3)
    TK1034  skipped-file      a deployed file is skipped now (exit code 3)
    TK1035  unloadable        Solr would refuse or misread a configset (exit code 3)
    TK1037  restored          ZooKeeper was restored from an older copy (exit code 3)
    TK1038  misread           the commit introduces a file that would be misread (exit code 3)
    TK1039  safeguards        the configuration lacks a recorded safeguard (exit code 3)
    ");
    assert_snapshot!(treekeeper.stdout(&["explain", "exit code 64"]), @"exit code 64: usage error");
    assert_snapshot!(treekeeper.stdout(&["explain", "--json", "exit", "6"]), @r#"
    {
      "causes": [
        "TK1008"
      ],
      "codes": [],
      "exit": 6,
      "meaning": "another client holds the cluster lock",
      "outcome": "ok",
      "schema": 3
    }
    "#);
}

#[test]
fn explain_json_matches_the_text_output() {
    let treekeeper = Treekeeper::offline();
    assert_snapshot!(treekeeper.stdout(&["explain", "--json", "TK0107"]), @r#"
    {
      "code": "TK0107",
      "codes": [],
      "fix": "indent the property under its node.",
      "name": "root-property",
      "outcome": "ok",
      "samples": [
        {
          "kind": "wrong",
          "label": "",
          "text": "threads = 3\n/crm\n"
        },
        {
          "kind": "right",
          "label": "",
          "text": "/crm\n  threads = 3\n"
        }
      ],
      "schema": 3,
      "text": "The root of the tree cannot have properties, so every property must belong to a node.",
      "title": "a property is outside any node"
    }
    "#);
    let all: serde_json::Value = serde_json::from_str(&treekeeper.stdout(&["explain", "--json"])).unwrap();
    let lines = treekeeper.stdout(&["explain"]).lines().count();
    assert_eq!(all["entries"].as_array().map(Vec::len), Some(lines));
    assert_eq!(all["schema"], 3);
}

#[test]
fn explain_help_matches_snapshot() {
    let help = Treekeeper::offline().stdout(&["explain", "--help"]);
    assert_snapshot!(help, @"
    Explain an error code, such as TK0104

    This command also accepts the name of a blocker, such as stopped. Without an argument, it lists all
    codes.

    Usage: treekeeper explain [CODE]...

    Arguments:
      [CODE]...
              Diagnostic code, name or exit code; the words of a name may be separate arguments
              [default: list all]

    Options:
      -h, --help
              Print help (see a summary with '-h')

    Examples:
      # Explain a diagnostic and how to fix it
      treekeeper explain TK0104
      # Explain a blocker and how to clear it
      treekeeper explain delete budget
      # Explain an exit code and list its causes
      treekeeper explain exit 3
      # List all codes
      treekeeper explain

    For global options, such as --zookeeper and --url: treekeeper help options
    ");
}

/// Returns the name that explains an error: a new kind does not compile without one.
fn name_of_zk(error: &ZkError) -> &'static str {
    match error {
        ZkError::Unreachable { .. } | ZkError::NoSubjectAltName { .. } => "unreachable",
        ZkError::NoQuorum(_) => "no-quorum",
        ZkError::TooOld(_) | ZkError::NoPersistentWatches => "too-old",
        ZkError::LocalSessions | ZkError::WatchManager => "server-setup",
        ZkError::Configuration(_) => "configuration",
        ZkError::AuthFailed | ZkError::AuthRequired | ZkError::Sasl(_) => "auth-failed",
        ZkError::Anonymous => "anonymous",
        ZkError::Denied { .. } => "denied",
        ZkError::NoNode(_) => "no-node",
        ZkError::NoChroot(_) => "no-chroot",
        ZkError::SessionLost(_) => "session-lost",
        ZkError::Deadline { .. } => "deadline",
        ZkError::Ambiguous(_) => "outcome-unknown",
        ZkError::Breaks { .. } => "connection-breaks",
        ZkError::Client { .. } | ZkError::Other { .. } => "server-refused",
    }
}

/// As [`name_of_zk`].
fn name_of_git(error: &GitError) -> &'static str {
    match error {
        GitError::UrlRefused { .. } | GitError::NameRefused { .. } | GitError::PathRefused { .. } => {
            "git-argument"
        }
        GitError::GitMissing | GitError::Process { .. } => "git-missing",
        GitError::MirrorOccupied { .. } | GitError::MirrorBusy { .. } | GitError::MirrorDamaged { .. } => {
            "mirror"
        }
        GitError::Interrupted => "interrupted",
        GitError::MirrorIo { .. } | GitError::Io { .. } | GitError::DiskFull { .. } => "file-system",
        GitError::FetchFailed { .. }
        | GitError::RepositoryMissing { .. }
        | GitError::RemoteShallow { .. }
        | GitError::RemotePartial { .. }
        | GitError::QuickFetchTimedOut { .. }
        | GitError::LimitExceeded { .. } => "fetch-failed",
        GitError::NotFetched { .. }
        | GitError::RepositoryEmpty { .. }
        | GitError::NoDefaultBranch { .. }
        | GitError::BranchMissing { .. }
        | GitError::RevisionMissing { .. }
        | GitError::RevisionAmbiguous { .. } => "no-revision",
        GitError::DirectoryMissing { .. } | GitError::NotADirectory { .. } => "no-directory",
        GitError::NoTreeFiles { .. } => "no-tree-files",
        GitError::NotAFile { .. } | GitError::FileNameNotUtf8 { .. } => "not-a-file",
        GitError::FileTooLarge { .. } | GitError::TreeTooLarge { .. } | GitError::TooManyFiles { .. } => {
            "too-much-text"
        }
    }
}

fn check(name: &str, code: &str, said: &str) {
    let entry = find(name).unwrap_or_else(|| panic!("nothing explains {name}"));
    let example = &entry.samples[0].text;
    let said = format!("error[{code}]: {said}");
    assert!(example.contains(&said), "{name}: {said}\n{example}");
    assert_eq!(entry.code.as_str(), code);
}

#[test]
fn zookeeper_error_messages_match_their_explanations() {
    let reading = || "reading /crm".to_owned();
    let errors = [
        ZkError::Unreachable {
            servers: "127.0.0.1:2181".to_owned(),
            reason: "connection refused".to_owned(),
            tls: false,
        },
        ZkError::Configuration(r#"no server in the connection string "/prod""#.to_owned()),
        ZkError::AuthFailed,
        ZkError::Anonymous,
        ZkError::LocalSessions,
        ZkError::Denied {
            action: "reading",
            path: "/crm/secret".to_owned(),
        },
        ZkError::NoNode("/crm".to_owned()),
        ZkError::NoChroot("/prod".to_owned()),
        ZkError::SessionLost(reading()),
        ZkError::Deadline {
            action: reading(),
            limit: std::time::Duration::from_secs(60),
        },
        ZkError::Ambiguous("writing /hosts".to_owned()),
        ZkError::Other {
            action: "writing /crm".to_owned(),
            reason: "quota exceeded".to_owned(),
        },
    ];
    for error in &errors {
        check(name_of_zk(error), error.code().as_str(), &error.to_string());
    }
}

#[test]
fn git_error_messages_match_their_explanations() {
    let errors = [
        GitError::NameRefused {
            name: "--upload-pack=x".to_owned(),
        },
        GitError::GitMissing,
        GitError::MirrorOccupied {
            path: "/srv/trees".into(),
        },
        GitError::Io {
            action: "stat",
            path: "trees".into(),
            source: std::io::ErrorKind::NotFound.into(),
        },
        GitError::FetchFailed {
            url: "https://git.example.com/trees.git".to_owned(),
            attempts: 4,
            detail: "Could not resolve host".to_owned(),
        },
        GitError::BranchMissing {
            branch: "prod".to_owned(),
            available: vec!["main".to_owned(), "staging".to_owned()],
        },
        GitError::DirectoryMissing {
            moved_to: Vec::new(),
            path: "trees".to_owned(),
            revision: "c0ffee1decaf".to_owned(),
        },
        GitError::NoTreeFiles {
            directory: ".".to_owned(),
            unread: vec!["A.ZK".to_owned()],
        },
        GitError::NotAFile {
            path: "b.zk".to_owned(),
            kind: treekeeper_git::EntryKind::Symlink,
        },
        GitError::FileTooLarge {
            path: "big.zk".to_owned(),
            bytes: 300_000_000,
            bytes_max: 268_435_456,
        },
    ];
    for error in &errors {
        check(name_of_git(error), error.code().as_str(), &error.to_string());
    }
}
