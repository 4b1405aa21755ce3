//! `explain`: what it prints, and the failures of the adapters that it must know; no server is needed.

use insta::assert_snapshot;
use treekeeper::git::GitError;
use treekeeper::zk::ZkError;
use treekeeper_core::explain::find;

use crate::support::treekeeper::Treekeeper;

#[test]
fn a_diagnostic_is_explained_with_an_example_and_the_fix() {
    let treekeeper = Treekeeper::offline();
    assert_snapshot!(treekeeper.stdout(&["explain", "TK0302"]), @r"
    TK0302 root-twice: a top-level node that two .zk files define

    A `.zk` file owns the top-level znodes that it defines: what it does not name
    there is deleted. Two owners would delete each other's znodes, as they did in
    the original.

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

    Fix: merge the two definitions, or rename one file to `.zkx` to lay it over the
    other.
    ");
    assert_snapshot!(treekeeper.stdout(&["explain", "tk0404"]), @r"
    TK0404 path-too-long: a path longer than limits.path_bytes

    A path is sent with every request about its node, and locks and hosts add to it.

    Wrong, with limits.path_bytes = 10:

        /crm
          /providers

    Right, with limits.path_bytes = 10:

        /crm
          /hosts

    Fix: shorten the names, or raise `path_bytes` in `[limits]` of treekeeper.toml.
    ");
}

#[test]
fn a_refusal_is_found_by_its_name() {
    let treekeeper = Treekeeper::offline();
    let page = treekeeper.stdout(&["explain", "delete-budget"]);
    assert_snapshot!(page, @"
    TK1007 delete-budget: the plan deletes more znodes than the policy allows (exit code 3)

    Most mass deletions are accidents: a file that was renamed, a directory that
    moved, a merge that lost half of the tree. A plan is refused if it deletes more
    than `znodes_max` of `[delete]` in all, or more than 20 znodes and more than
    `percent_max` percent of any one top-level znode. Properties that it removes
    from znodes that stay count in the same way: more than 20 and more than
    `percent_max` percent of those of a top-level znode.

    Example:

        $ treekeeper sync
        refused[TK1007]: the plan deletes 40 znodes, the budget is 100 in all and 30 % of a top-level znode
          /web: 40 of 50 znodes, 80 %
        hint: read the plan (`treekeeper plan`), then allow it once: add `--allow-delete 40` to `treekeeper sync`

    Fix: read the plan; if all of it is intended, allow it once with `--allow-delete
    N`, where N is the number of deletions or of removed properties, whichever is
    greater.
    ");
    assert_eq!(treekeeper.stdout(&["explain", "Delete", "budget"]), page);
    assert_eq!(treekeeper.stdout(&["explain", "TK1007"]), page);
}

#[test]
fn without_a_code_all_are_listed() {
    assert_snapshot!(Treekeeper::offline().stdout(&["explain"]), @"
    TK0101  unrecognized-line        a line that is neither a node, a property, a link nor a comment
    TK0102  bad-link                 a line with an arrow that is no link: no name, no target, or too many words
    TK0103  indent                   an indent that fits none of the lines above
    TK0104  below-property           a line that is indented below a property
    TK0105  duplicate-node           a node that is already defined
    TK0106  duplicate-property       a property that is already defined
    TK0107  root-property            a property that belongs to no node
    TK0108  bad-name                 a name that a server refuses, or that deceives readers
    TK0109  relative-name            a node called `.` or `..`
    TK0110  not-utf8                 a file that is not UTF-8
    TK0111  byte-order-mark          a byte order mark inside a file
    TK0112  nul-byte                 a NUL byte
    TK0113  lone-string-value        a lone string_value that is not a byte string
    TK0114  bytes-beside-properties  a byte string that is not UTF-8 beside other properties
    TK0115  bad-target               the target of a link that holds a character that moves, hides or reorders text
    TK0116  lfs-pointer              a pointer of Git LFS in place of the file
    TK0117  conflict-marker          a merge conflict that was committed unresolved
    TK0201  syntax                   the value is not an expression, or not a whole one
    TK0202  name-in-value            the value uses a name; only True, False, None and their JSON forms have a value
    TK0203  call                     the value calls something; calls are never evaluated
    TK0204  attribute                the value asks for an attribute; attributes are never evaluated
    TK0205  unsupported-python       the value uses a part of Python that no value needs
    TK0206  bad-string               a string of the value is malformed
    TK0207  bad-number               a number of the value is malformed
    TK0208  wrong-types              an operator does not take these types
    TK0209  arithmetic               the value cannot be computed
    TK0210  format-string            a format string and its arguments do not fit
    TK0211  missing-key              an index or key is not there
    TK0212  not-text                 a byte string is not text where text is needed
    TK0213  value-too-large          the value is larger than a limit allows
    TK0214  not-json                 the value cannot be stored as JSON
    TK0215  file-value               a value names a file that it can't be
    TK0301  reserved-node            a reserved top-level node
    TK0302  root-twice               a top-level node that two .zk files define
    TK0303  overlays-differ          a property that two overlays set to different values
    TK0304  missing-parent           a node written as a path whose parent no file defines
    TK0305  node-twice               a node that is defined twice, once as a path
    TK0401  file-too-long            a file longer than limits.file_bytes
    TK0402  line-too-long            a line longer than limits.line_bytes
    TK0403  too-deep                 a node deeper than limits.depth
    TK0404  path-too-long            a path longer than limits.path_bytes
    TK0405  too-many-nodes           more nodes than limits.znodes
    TK0406  data-too-long            data of a node longer than limits.node_data_bytes
    TK0407  child-names-too-long     names of one node's children longer than limits.child_names_bytes
    TK0408  too-many-errors          more errors than limits.diagnostics
    TK0501  slash-in-property        a property whose name begins with a slash
    TK0502  computed-text            a number that operators make from what looks like text
    TK0503  dangling-link            a link that leads nowhere or in a circle
    TK0504  conflict-in-text         a text holds both sides of a git conflict
    TK0505  quotes-in-name           quotes around a name are a part of it
    TK0580  unparsable               a znode named like JSON, XML or YAML that does not parse
    TK0581  idle-rule                a validation rule that matches no znode
    TK1001  stopped                  the cluster is stopped (exit code 5)
    TK1002  not-converged            a host has not yet reached the version that it should run (exit code 4)
    TK1003  history                  the deployed commit is not an ancestor of the new one (exit code 3)
    TK1004  other-repository         the tree was deployed from another repository (exit code 3)
    TK1005  other-lock               earlier syncs of this tree took another lock (exit code 3)
    TK1006  pinned                   the cluster is held at a commit (exit code 3)
    TK1007  delete-budget            the plan deletes more znodes than the policy allows (exit code 3)
    TK1008  lock-held                somebody else holds the cluster lock (exit code 6)
    TK1009  plan-stale               what a plan was made against has changed (exit code 7)
    TK1010  reserved                 a znode that is not written by hand (exit code 3)
    TK1012  protected                the plan deletes a znode that is protected (exit code 3)
    TK1013  no-files                 a commit without tree files would prune everything (exit code 3)
    TK1014  other-meaning            earlier syncs of this tree read its commits differently (exit code 3)
    TK1015  not-taken-over           the first sync of a top-level znode would delete what no file names (exit code 3)
    TK1016  other-hosts              the hosts of this cluster are at another znode than the configured one (exit code 3)
    TK1017  other-cluster            the plan changes the own znodes of another cluster (exit code 3)
    TK1018  missing-hosts            hosts that a sync needs are not there (exit code 4)
    TK1019  drift                    the sync would overwrite drift (exit code 3)
    TK1020  no-backup                the daemon cannot back up what it would overwrite (exit code 3)
    TK1021  before-sync              a command of the configuration refused the plan (exit code 3)
    TK1101  outcome-unknown          nobody could find out whether it was applied (exit code 8)
    TK1102  session-lost             the ZooKeeper session was lost
    TK1103  unreachable              no ZooKeeper server could be reached in time
    TK1104  denied                   an ACL denies it
    TK1105  auth-failed              the server refused the credentials
    TK1106  no-node                  there is no such znode
    TK1107  no-chroot                the chroot of the connection string does not exist
    TK1108  deadline                 ZooKeeper did not answer in time
    TK1109  server-refused           the server or the client named another error
    TK1110  configuration            the configuration cannot be used as it is
    TK1111  lock-lost                the cluster lock was lost while the plan was being applied
    TK1112  too-large                one change fits into no transaction
    TK1113  obstacle                 the plan cannot be applied as the tree is
    TK1114  hosts-version            `/hosts` says no version that can be understood
    TK1115  state-unreadable         treekeeper's notes cannot be read
    TK1116  connection-breaks        the connection broke each time that the plan was sent
    TK1117  nothing-to-resume        there is no version to put back, or none is missing
    TK1118  broken-link              a link leads nowhere or in a circle
    TK1119  no-property              the znode has no such property
    TK1120  no-way-back              the history does not reach so far
    TK1121  plan-file                a file is no plan that can be applied
    TK1122  not-accepted             the server would refuse the plan
    TK1123  snapshot-file            a file is no snapshot that a plan can be made over
    TK1124  snapshot-lacks           the snapshot does not hold a znode that the commit defines
    TK1127  nothing-to-compare       there is nothing to hold the live tree against
    TK1130  no-candidate             what is to be removed is no candidate of a lock, or another one by now
    TK1131  interrupted              it was ended before it was done
    TK1132  no-quorum                servers answer, but they have no quorum
    TK1133  too-old                  the server does not know a request that treekeeper needs
    TK1134  anonymous                the servers have no SASL, and the session would be anonymous
    TK1135  request-dropped          the servers drop requests as large as the plan's
    TK1136  hosts-too-long           the hosts' znode holds too much besides its version
    TK1137  not-properties           the znode holds text, not properties
    TK1138  export-incomplete        no tree file can hold a part of the live tree
    TK1139  server-setup             the servers are configured in a way that treekeeper cannot work with
    TK1150  capture-incomplete       some drift could not be written into the working copy
    TK1151  no-clone                 the working directory is not in a clone of a git repository
    TK1201  git-argument             a URL, a name or a directory that git is not given
    TK1202  git-missing              the git command could not be run
    TK1203  mirror                   the mirror of the repository cannot be used
    TK1204  fetch-failed             git could not fetch, or had to be stopped
    TK1205  no-revision              no branch, tag or commit has this name
    TK1206  no-directory             the directory of the tree files is not in the commit
    TK1207  not-a-file               something named like a tree file is not a regular file
    TK1208  too-much-text            the tree files are too many or too large
    TK1209  file-system              a file or a directory could not be read or written
    TK1210  no-tree-files            there is no tree file where they are looked for
    TK1301  mount-outside            a mount outside of the directory of the tree files
    TK1302  mount-empty              a mount without files
    TK1303  run-time-root            a mount where a running system keeps its data
    TK1304  mounted-twice            a znode that a mount and something else define
    TK1305  not-mountable            a symbolic link or a special file in a mount
    TK1306  bad-file-name            a file of a mount whose name no znode can have
    TK1307  bad-leaves               a file of keys that can't be read as such
    TK1308  ambiguous-leaf           a key that has no single place or no single text
    TK1309  submodule                a submodule in a mount
    TK1310  anchor-or-tag            a file of keys with a YAML tag
    TK1360  repeated-key             a key that a properties file repeats
    TK1361  stray-file               a file of git or of a desktop in a mount
    TK1370  no-profiles              a document that names a profile, in a mount without `profiles`
    TK1371  alias-expansion          YAML aliases that expand to too much
    TK1380  bad-content              a znode that is not in the format that a validation rule names
    TK1381  schema-violation         a znode that does not match the JSON Schema of a validation rule
    TK1382  bad-schema               the JSON Schema of a validation rule cannot be used
    ");
}

#[test]
fn an_unknown_code_is_wrong_usage_and_gets_suggestions() {
    let treekeeper = Treekeeper::offline();
    let said = |arguments: &[&str]| treekeeper.run(arguments).expect(64).stderr;
    assert_snapshot!(said(&["explain", "not-convergd"]), @"
    error: unknown code or name `not-convergd`
    hint: perhaps `treekeeper explain TK1002` (not-converged) or `treekeeper explain TK1151` (no-clone) or `treekeeper explain TK1015` (not-taken-over); `treekeeper explain` lists them all
    ");
    assert_snapshot!(said(&["explain", "TK0199"]), @"
    error: unknown code or name `TK0199`
    hint: perhaps `treekeeper explain TK0109` (relative-name) or `treekeeper explain TK1019` (drift) or `treekeeper explain TK0101` (unrecognized-line); `treekeeper explain` lists them all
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
    TK1005  other-lock        earlier syncs of this tree took another lock (exit code 3)
    TK1006  pinned            the cluster is held at a commit (exit code 3)
    TK1007  delete-budget     the plan deletes more znodes than the policy allows (exit code 3)
    TK1010  reserved          a znode that is not written by hand (exit code 3)
    TK1012  protected         the plan deletes a znode that is protected (exit code 3)
    TK1013  no-files          a commit without tree files would prune everything (exit code 3)
    TK1014  other-meaning     earlier syncs of this tree read its commits differently (exit code 3)
    TK1015  not-taken-over    the first sync of a top-level znode would delete what no file names (exit code 3)
    TK1016  other-hosts       the hosts of this cluster are at another znode than the configured one (exit code 3)
    TK1017  other-cluster     the plan changes the own znodes of another cluster (exit code 3)
    TK1019  drift             the sync would overwrite drift (exit code 3)
    TK1020  no-backup         the daemon cannot back up what it would overwrite (exit code 3)
    TK1021  before-sync       a command of the configuration refused the plan (exit code 3)
    ");
    assert_snapshot!(treekeeper.stdout(&["explain", "exit code 64"]), @"exit code 64: wrong usage");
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
      "fix": "indent the property below the node that it belongs to.",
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
      "text": "The root of the tree has no properties, so a property is indented below a node.",
      "title": "a property that belongs to no node"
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
      [CODE]...  The code, the name or an exit code; the words of a name may be separate arguments
                 [default: list them all]

    Options:
      -h, --help  Print help (see more with '--help')

    Examples:
      treekeeper explain TK0104            what a diagnostic means, and how to fix it
      treekeeper explain delete budget     what a refusal means, and who lifts it
      treekeeper explain exit 3            what an exit code means, and the refusals that end with it
      treekeeper explain                   one line for each code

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
        ZkError::Configuration("the connection string has no server".to_owned()),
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
            action: "look at",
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
