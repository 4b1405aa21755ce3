//! `explain`: what it prints, and the failures of the adapters that it must know; no server is needed.

use insta::assert_snapshot;
use treekeeper::git::GitError;
use treekeeper::zk::ZkError;
use treekeeper_core::explain::find;

use crate::support::treekeeper::Treekeeper;

#[test]
fn a_diagnostic_is_explained_with_an_example_and_the_fix() {
    let treekeeper = Treekeeper::offline();
    assert_snapshot!(treekeeper.stdout(&["explain", "TK0302"]), @"
    TK0302 root-twice: two .zk files define the same top-level node

    A `.zk` file owns its top-level znodes: a sync deletes anything under them that
    the file does not define. Two owners would delete each other's znodes.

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

    Every request for a node includes its path, and locks and hosts append to it.

    Wrong, with limits.path_bytes = 10:

        /crm
          /providers

    Right, with limits.path_bytes = 10:

        /crm
          /hosts

    Fix: shorten the names, or raise `limits.path_bytes` in the machine
    configuration.
    ");
}

#[test]
fn a_refusal_is_found_by_its_name() {
    let treekeeper = Treekeeper::offline();
    let page = treekeeper.stdout(&["explain", "delete-budget"]);
    assert_snapshot!(page, @"
    TK1007 delete-budget: the plan exceeds the delete budget (exit code 3)

    Most mass deletions are accidents, such as a renamed file, a moved directory or
    a bad merge. A plan is refused if it deletes more than `delete.znodes_max`
    znodes in total, or more than 20 znodes and more than `percent_max` percent of
    any one top-level znode. The second limit also applies to properties removed
    from the remaining znodes.

    Example:

        $ treekeeper sync
        refused[TK1007]: the plan deletes 80% of /web (40 of 50 znodes); the limit is 30%
          /web: 40 of 50 znodes, 80 %
        hint: review the plan (the same command with `--dry-run`), then add `--allow-delete 40` to allow it once

    Fix: review the plan. If the deletions are intended, allow them once with
    `--allow-delete N`, where N is the number of deleted znodes or removed
    properties, whichever is greater.
    ");
    assert_eq!(treekeeper.stdout(&["explain", "Delete", "budget"]), page);
    assert_eq!(treekeeper.stdout(&["explain", "TK1007"]), page);
}

#[test]
fn without_a_code_all_are_listed() {
    assert_snapshot!(Treekeeper::offline().stdout(&["explain"]), @"
    TK0101  unrecognized-line        a line is not a node, property, link or comment
    TK0102  bad-link                 a link has no name, no target or too many words
    TK0103  indent                   the indentation matches no earlier line
    TK0104  below-property           a line is indented under a property
    TK0105  duplicate-node           a node is defined twice
    TK0106  duplicate-property       a property is defined twice
    TK0107  root-property            a property is outside any node
    TK0108  bad-name                 a name contains an invalid or misleading character
    TK0109  relative-name            a node is named `.` or `..`
    TK0110  not-utf8                 a file is not valid UTF-8
    TK0111  byte-order-mark          a file has a byte order mark in the middle
    TK0112  nul-byte                 a line contains a NUL byte
    TK0113  lone-string-value        a lone string_value is not a byte string
    TK0114  bytes-beside-properties  a node mixes non-UTF-8 bytes with other properties
    TK0115  bad-target               a link target contains a character that moves, hides or reorders text
    TK0116  lfs-pointer              a file is a Git LFS pointer
    TK0117  conflict-marker          a file contains an unresolved merge conflict
    TK0201  syntax                   a value is not a complete expression
    TK0202  name-in-value            a value uses a name other than True, False, None or their JSON forms
    TK0203  call                     a value contains a function call
    TK0204  attribute                a value accesses an attribute
    TK0205  unsupported-python       a value uses an unsupported Python feature
    TK0206  bad-string               a string is malformed
    TK0207  bad-number               a number is malformed
    TK0208  wrong-types              an operator does not support these types
    TK0209  arithmetic               a value cannot be computed
    TK0210  format-string            a format string does not match its arguments
    TK0211  missing-key              an index or key does not exist
    TK0212  not-text                 a byte string is not valid text
    TK0213  value-too-large          a computed value exceeds a limit
    TK0214  not-json                 a value cannot be stored as JSON
    TK0215  file-value               a value refers to a file that cannot be used
    TK0301  reserved-node            a top-level node is reserved
    TK0302  root-twice               two .zk files define the same top-level node
    TK0303  overlays-differ          two overlays set a property to different values
    TK0304  missing-parent           a node is written as a path, but its parent is not defined
    TK0305  node-twice               a node is defined twice, once as a path
    TK0401  file-too-long            a file exceeds limits.file_bytes
    TK0402  line-too-long            a line exceeds limits.line_bytes
    TK0403  too-deep                 a node is nested deeper than limits.depth
    TK0404  path-too-long            a path exceeds limits.path_bytes
    TK0405  too-many-nodes           the node count exceeds limits.znodes
    TK0406  data-too-long            a node's data exceeds limits.node_data_bytes
    TK0407  child-names-too-long     a node's child names exceed limits.child_names_bytes
    TK0408  too-many-errors          the error count exceeds limits.diagnostics
    TK0501  slash-in-property        a property name starts with a slash
    TK0502  computed-text            unquoted text is evaluated as arithmetic
    TK0503  dangling-link            a link is dangling or circular
    TK0504  conflict-in-text         a string contains a merge conflict
    TK0505  quotes-in-name           the quotes become part of the name
    TK0580  unparsable               a znode with a JSON, XML or YAML extension does not parse
    TK0581  idle-rule                a validation rule matches no znode
    TK0582  ignored-znode            the files define a znode that is ignored
    TK1001  stopped                  the cluster is stopped (exit code 5)
    TK1002  not-converged            a host has not reached the expected version (exit code 4)
    TK1003  history                  the deployed commit is not an ancestor of the new one (exit code 3)
    TK1004  other-repository         the tree was deployed from another repository (exit code 3)
    TK1005  other-lock               earlier syncs used a different lock style (exit code 3)
    TK1006  pinned                   the cluster is pinned to a commit (exit code 3)
    TK1007  delete-budget            the plan exceeds the delete budget (exit code 3)
    TK1008  lock-held                another client holds the cluster lock (exit code 6)
    TK1009  plan-stale               the cluster changed after the plan was made (exit code 7)
    TK1010  reserved                 a reserved znode cannot be written directly (exit code 3)
    TK1012  protected                the plan deletes a protected znode (exit code 3)
    TK1013  no-files                 pruning with no tree files would delete everything (exit code 3)
    TK1014  other-meaning            earlier syncs used a different path or overlay mode (exit code 3)
    TK1015  not-taken-over           the first sync of a top-level znode would delete existing data (exit code 3)
    TK1016  other-hosts              the cluster uses a different hosts znode (exit code 3)
    TK1017  other-cluster            the plan modifies another cluster's state (exit code 3)
    TK1018  missing-hosts            required hosts are missing (exit code 4)
    TK1019  drift                    the sync would overwrite drift (exit code 3)
    TK1020  no-backup                the daemon cannot create a backup (exit code 3)
    TK1021  before-sync              a before_sync command rejected the plan (exit code 3)
    TK1022  acl-rule                 an ACL rule exceeds what the machine allows (exit code 3)
    TK1023  acl-lockout              treekeeper would lose access, or lacks it (exit code 3)
    TK1024  world-readable           anyone could read decrypted data (exit code 3)
    TK1025  failed-commit            the commit has failed in this cluster before (exit code 3)
    TK1026  promotion                the stage may not deploy this commit yet (exit code 3)
    TK1027  deployment-failed        a health check or a host failed after the sync (exit code 9)
    TK1101  outcome-unknown          the outcome of a write is unknown (exit code 8)
    TK1102  session-lost             the ZooKeeper session expired
    TK1103  unreachable              no ZooKeeper server was reachable before the timeout
    TK1104  denied                   an ACL denied permission
    TK1105  auth-failed              authentication failed
    TK1106  no-node                  the znode does not exist
    TK1107  no-chroot                the chroot in the connection string does not exist
    TK1108  deadline                 a ZooKeeper request timed out
    TK1109  server-refused           the server or client reported another error
    TK1110  configuration            the configuration is invalid
    TK1111  lock-lost                the cluster lock was lost while applying the plan
    TK1112  too-large                a change is too large for one transaction
    TK1113  obstacle                 the plan cannot be applied to the live tree
    TK1114  hosts-version            `/hosts` has no valid version
    TK1115  state-unreadable         treekeeper's state cannot be read
    TK1116  connection-breaks        the connection dropped on every attempt to send the plan
    TK1117  nothing-to-resume        there is no stop or pause to end, or no version to restore
    TK1118  broken-link              a link is dangling or circular
    TK1119  no-property              the znode has no such property
    TK1120  no-way-back              the history does not go back that far
    TK1121  plan-file                the plan file is invalid
    TK1122  not-accepted             the server would reject the plan
    TK1123  snapshot-file            the snapshot file is invalid
    TK1124  snapshot-lacks           the snapshot lacks a znode that the commit defines
    TK1127  nothing-to-compare       there is nothing to compare the live tree with
    TK1130  no-candidate             the lock candidate does not exist or has changed
    TK1131  interrupted              the command was interrupted
    TK1132  no-quorum                the servers respond but have no quorum
    TK1133  too-old                  the server does not support a required request
    TK1134  anonymous                SASL is not enabled on the servers
    TK1135  request-dropped          the servers drop requests of this size
    TK1136  hosts-too-long           the hosts znode is too large
    TK1137  not-properties           the znode contains plain text, not properties
    TK1138  export-incomplete        some znodes cannot be exported to a tree file
    TK1139  server-setup             the server configuration is not supported
    TK1140  not-decrypted            an encrypted file cannot be decrypted
    TK1141  encrypted-file           an encrypted file cannot be used where the commit puts it
    TK1150  capture-incomplete       some drift could not be captured
    TK1151  no-clone                 the current directory is not in a git clone
    TK1201  git-argument             a URL, revision or directory is not safe to pass to git
    TK1202  git-missing              the git command could not be run
    TK1203  mirror                   the repository mirror is unusable
    TK1204  fetch-failed             git fetch failed or exceeded a limit
    TK1205  no-revision              the branch, tag or commit was not found
    TK1206  no-directory             the tree file directory is not in the commit
    TK1207  not-a-file               a tree file is not a regular file
    TK1208  too-much-text            the tree files exceed a count or size limit
    TK1209  file-system              a file or directory could not be read or written
    TK1210  no-tree-files            no tree files were found
    TK1301  mount-outside            a mount is outside the tree file directory
    TK1302  mount-empty              a mount has no files
    TK1303  run-time-root            a mount overlaps an application's runtime state
    TK1304  mounted-twice            a mount defines a znode that is already defined
    TK1305  not-mountable            a mount contains a symbolic link or special file
    TK1306  bad-file-name            a mounted file's name is not a valid znode name
    TK1307  bad-leaves               a file cannot be parsed as keys and values
    TK1308  ambiguous-leaf           a key has an ambiguous path or value
    TK1309  submodule                a mount contains a submodule
    TK1310  anchor-or-tag            a YAML file contains a tag
    TK1360  repeated-key             a properties file repeats a key
    TK1361  stray-file               a mount contains a git or desktop metadata file
    TK1362  not-compared             an encrypted file was not decrypted
    TK1370  no-profiles              a document requires a profile, but the mount has no `profiles`
    TK1371  alias-expansion          YAML aliases are recursive or expand too far
    TK1380  bad-content              a znode is not in the format that a validation rule requires
    TK1381  schema-violation         a znode does not match a validation rule's JSON Schema
    TK1382  bad-schema               a validation rule's JSON Schema cannot be loaded
    ");
}

#[test]
fn an_unknown_code_is_wrong_usage_and_gets_suggestions() {
    let treekeeper = Treekeeper::offline();
    let said = |arguments: &[&str]| treekeeper.run(arguments).expect(64).stderr;
    assert_snapshot!(said(&["explain", "not-convergd"]), @"
    error: unknown code or name `not-convergd`
    hint: did you mean `treekeeper explain TK1002` (not-converged) or `treekeeper explain TK1151` (no-clone) or `treekeeper explain TK1362` (not-compared)? `treekeeper explain` lists them all
    ");
    assert_snapshot!(said(&["explain", "TK0199"]), @"
    error: unknown code or name `TK0199`
    hint: did you mean `treekeeper explain TK0109` (relative-name) or `treekeeper explain TK1019` (drift) or `treekeeper explain TK0101` (unrecognized-line)? `treekeeper explain` lists them all
    ");
    assert_snapshot!(said(&["explain", "\u{1b}[31mxyz"]), @r"
    error: unknown code or name `\u{1b}[31mxyz`
    hint: `treekeeper explain` lists them all
    ");
}

#[test]
fn an_exit_code_is_explained_with_the_refusals_that_end_with_it() {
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
    TK1013  no-files          pruning with no tree files would delete everything (exit code 3)
    TK1014  other-meaning     earlier syncs used a different path or overlay mode (exit code 3)
    TK1015  not-taken-over    the first sync of a top-level znode would delete existing data (exit code 3)
    TK1016  other-hosts       the cluster uses a different hosts znode (exit code 3)
    TK1017  other-cluster     the plan modifies another cluster's state (exit code 3)
    TK1019  drift             the sync would overwrite drift (exit code 3)
    TK1020  no-backup         the daemon cannot create a backup (exit code 3)
    TK1021  before-sync       a before_sync command rejected the plan (exit code 3)
    TK1022  acl-rule          an ACL rule exceeds what the machine allows (exit code 3)
    TK1023  acl-lockout       treekeeper would lose access, or lacks it (exit code 3)
    TK1024  world-readable    anyone could read decrypted data (exit code 3)
    TK1025  failed-commit     the commit has failed in this cluster before (exit code 3)
    TK1026  promotion         the stage may not deploy this commit yet (exit code 3)
    ");
    assert_snapshot!(treekeeper.stdout(&["explain", "exit code 64"]), @"exit code 64: usage error");
    assert_snapshot!(treekeeper.stdout(&["explain", "--json", "exit", "6"]), @r#"
    {
      "causes": [
        "TK1008"
      ],
      "codes": [
        "TK1008"
      ],
      "exit": 6,
      "meaning": "another client holds the cluster lock",
      "outcome": "ok",
      "schema": 2
    }
    "#);
}

#[test]
fn json_holds_the_same_texts() {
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
      "schema": 2,
      "text": "The root of the tree cannot have properties, so every property must belong to a node.",
      "title": "a property is outside any node"
    }
    "#);
    let all: serde_json::Value = serde_json::from_str(&treekeeper.stdout(&["explain", "--json"])).unwrap();
    let lines = treekeeper.stdout(&["explain"]).lines().count();
    assert_eq!(all["entries"].as_array().map(Vec::len), Some(lines));
    assert_eq!(all["schema"], 2);
}

#[test]
fn the_help_of_explain() {
    let help = Treekeeper::offline().stdout(&["explain", "-h"]);
    assert_snapshot!(help, @"
    Explain an error code, such as TK0104

    Usage: treekeeper explain [CODE]...

    Arguments:
      [CODE]...  Diagnostic code, name or exit code; the words of a name may be separate arguments
                 [default: list all]

    Options:
      -h, --help  Print help (see more with '--help')

    Examples:
      treekeeper explain TK0104            explain a diagnostic and how to fix it
      treekeeper explain delete budget     explain a blocker and how to clear it
      treekeeper explain exit 3            explain an exit code and list its causes
      treekeeper explain                   list all codes

    Options of every command, such as --zookeeper and --url: treekeeper help options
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
        GitError::Io { .. } | GitError::DiskFull { .. } => "file-system",
        GitError::FetchFailed { .. }
        | GitError::RepositoryMissing { .. }
        | GitError::RemoteShallow { .. }
        | GitError::RemotePartial { .. }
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
fn failures_of_zookeeper_are_explained_in_their_own_words() {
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
fn failures_of_git_are_explained_in_their_own_words() {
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
            path: "trees".to_owned(),
            revision: "c0ffee1decaf".to_owned(),
        },
        GitError::NoTreeFiles {
            directory: ".".to_owned(),
            unread: vec!["A.ZK".to_owned()],
        },
        GitError::NotAFile {
            path: "b.zk".to_owned(),
            kind: treekeeper::git::EntryKind::Symlink,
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
