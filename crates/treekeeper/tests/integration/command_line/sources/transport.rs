//! How the repository is reached: a local path, ssh with a stand-in, and retries of a fetch that fails.

use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n";

/// Replaces ssh: records its arguments and runs the remote command on this machine.
fn fake_ssh(treekeeper: &Treekeeper) -> PathBuf {
    let log = treekeeper.home().join("ssh.log");
    let script = format!(
        "#!/bin/sh\necho \"$@\" >>'{}'\nfor command; do :; done\nexec sh -c \"$command\"\n",
        log.display()
    );
    let path = treekeeper.file("fake-ssh", script);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755))
        .expect("the home directory can be written to");
    path
}

fn ssh_log(treekeeper: &Treekeeper) -> String {
    std::fs::read_to_string(treekeeper.home().join("ssh.log")).unwrap_or_default()
}

#[test]
fn sync_accepts_local_paths_and_file_urls() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let bare = fixture.treekeeper.home().join("bare.git");
    fixture
        .repository
        .git(&["clone", "--quiet", "--bare", ".", bare.to_str().unwrap()]);
    assert_snapshot!(fixture.said(&["sync", "--url", bare.to_str().unwrap()]), @"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    Already at <first short> (branch main). The live tree was not compared; `treekeeper diff --url HOME/bare.git` checks for drift.
    ");
    assert_snapshot!(fixture.said(&["sync", "--url", "bare.git"]), @"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    Already at <first short> (branch main). The live tree was not compared; `treekeeper diff --url bare.git` checks for drift.
    ");
    let url = format!("file://{}", bare.display());
    assert_snapshot!(fixture.said(&["sync", "--url", &url]), @"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    Already at <first short> (branch main). The live tree was not compared; `treekeeper diff --url file://HOME/bare.git` checks for drift.
    ");
}

#[test]
fn fetch_uses_the_git_ssh_command_variable() {
    let fixture = Fixture::new();
    let treekeeper = Treekeeper::without_repository(fixture.connect());
    let ssh = fake_ssh(&treekeeper);
    let treekeeper = treekeeper.with_environment("GIT_SSH_COMMAND", ssh.to_str().unwrap());
    fixture.commit("first", &[("a.zk", GOOD)]);
    let url = format!("ssh://git@git.example.com{}", fixture.repository.path().display());
    let output = treekeeper.run(&["sync", "--url", &url]).expect(0);
    assert_snapshot!(fixture.words(&output.stderr), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: initial
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    + /a
    Synced to <first short>: 1 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    let log = ssh_log(&treekeeper);
    assert!(
        log.contains("git@git.example.com") && log.contains("git-upload-pack"),
        "{log}"
    );
    let url = format!("git@git.example.com:{}", fixture.repository.path().display());
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    treekeeper.run(&["sync", "--url", &url]).expect(0);
    assert_eq!(fixture.session().text("/a"), r#"{"n":2}"#);
}

#[test]
fn fetch_uses_the_core_ssh_command_setting() {
    let fixture = Fixture::new();
    let ssh = fake_ssh(&fixture.treekeeper);
    fixture.treekeeper.file(
        ".gitconfig",
        format!("[core]\n\tsshCommand = {}\n", ssh.display()),
    );
    fixture.commit("first", &[("a.zk", GOOD)]);
    let url = format!("ssh://git@git.example.com{}", fixture.repository.path().display());
    fixture.treekeeper.run(&["sync", "--url", &url]).expect(0);
    assert!(ssh_log(&fixture.treekeeper).contains("git-upload-pack"));
}

#[test]
fn ssh_failure_is_reported_with_its_error_message() {
    let fixture = Fixture::new();
    let script = "#!/bin/sh\necho 'Host key verification failed.' >&2\nexit 255\n";
    let path = fixture.treekeeper.file("ssh", script);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    fixture.treekeeper.file(
        ".gitconfig",
        format!("[core]\n\tsshCommand = {}\n", path.display()),
    );
    fixture.configure("[git]\nretry_pause = '1ms'\n");
    assert_snapshot!(fixture.refusal(&["sync", "--url", "git@git.example.com:trees"], 1), @r"
    error[TK1204]: cannot fetch git@git.example.com:trees after 1 attempt: Host key verification failed; fatal: Could not read from remote repository
    hint: connect once with ssh as this user, and verify the host key before you accept it
    ");
}

#[test]
fn failed_fetch_is_retried_three_times() {
    let fixture = Fixture::new();
    let log = fixture.treekeeper.home().join("ssh.log");
    // The third retry succeeds.
    let script = format!(
        "#!/bin/sh\necho x >>'{0}'\nif [ $(wc -l <'{0}') -lt 4 ]; then exit 255; fi\nfor c; do :; done\nexec sh -c \"$c\"\n",
        log.display()
    );
    let path = fixture.treekeeper.file("ssh", script);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    fixture.treekeeper.file(
        ".gitconfig",
        format!("[core]\n\tsshCommand = {}\n", path.display()),
    );
    fixture.configure("[git]\nretry_pause = '20ms'\n");
    fixture.commit("first", &[("a.zk", GOOD)]);
    let url = format!("ssh://git@git.example.com{}", fixture.repository.path().display());
    fixture.treekeeper.run(&["sync", "--url", &url]).expect(0);
    let calls = ssh_log(&fixture.treekeeper).lines().count();
    assert!(calls >= 4, "{calls}");

    std::fs::write(
        &path,
        format!("#!/bin/sh\necho x >>'{}'\nexit 255\n", log.display()),
    )
    .unwrap();
    std::fs::remove_file(&log).unwrap();
    fixture.refusal(&["sync", "--url", &url], 1);
    assert_eq!(
        ssh_log(&fixture.treekeeper).lines().count(),
        4,
        "one attempt and three retries"
    );
    fixture.configure("[git]\nretries = 0\n");
    std::fs::remove_file(&log).unwrap();
    assert_snapshot!(fixture.refusal(&["sync", "--url", &url], 1), @r"
    error[TK1204]: cannot fetch ssh://git@git.example.comREPOSITORY after 1 attempt: fatal: Could not read from remote repository
    hint: check that git can reach the repository as this user: `git ls-remote ssh://git@git.example.comREPOSITORY`
    ");
    assert_eq!(ssh_log(&fixture.treekeeper).lines().count(), 1);
}

#[test]
fn mirror_is_created_in_the_given_tree_directory() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let place = fixture.treekeeper.home().join("tree");
    fixture.said(&["sync", "-t", place.to_str().unwrap()]);
    assert!(place.join("HEAD").is_file());
    // The work tree of the original is left alone.
    let old = fixture.treekeeper.home().join("old");
    std::fs::create_dir(&old).unwrap();
    std::fs::write(old.join("a.zk"), "old").unwrap();
    fixture.said(&["sync", "-t", old.to_str().unwrap()]);
    assert_eq!(std::fs::read_to_string(old.join("a.zk")).unwrap(), "old");
    assert!(old.join("treekeeper.git/HEAD").is_file());
}

#[test]
fn hooks_and_aliases_of_the_repository_are_never_run() {
    let fixture = Fixture::new();
    let written = fixture.treekeeper.home().join("touched");
    for hook in [
        "post-checkout",
        "reference-transaction",
        "post-update",
        "fsmonitor",
    ] {
        let path = fixture.repository.path().join(".git/hooks").join(hook);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, format!("#!/bin/sh\ntouch {}\n", written.display())).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let hooks = fixture.treekeeper.home().join("hooks");
    std::fs::rename(fixture.repository.path().join(".git/hooks"), &hooks).unwrap();
    fixture.treekeeper.file(
        ".gitconfig",
        format!("[core]\n\thooksPath = {}\n", hooks.display()),
    );
    fixture.commit("first", &[("a.zk", GOOD)]);
    fixture.said(&["sync"]);
    assert!(!written.exists());
}

#[test]
fn truncated_fetch_deletes_no_znodes() {
    const STEP: usize = 37;
    const TRIES_MAX: usize = 200;
    let fixture = Fixture::new();
    let cut = fixture.treekeeper.file("cut", "1000000");
    // Only `dd` holds the connection's return direction, so that its end is the end of the connection.
    let script = format!(
        "#!/bin/sh\ntest \"$1\" = -G && exit 1\nfor command; do :; done\npipe='{home}'/pipe.$$\nmkfifo \"$pipe\"\nexec 4<&0\n\
         sh -c \"$command\" <&4 >\"$pipe\" 2>/dev/null 4<&- &\n\
         exec dd bs=1 count=\"$(cat '{home}/cut')\" <\"$pipe\" 2>/dev/null 4<&-\n",
        home = fixture.treekeeper.home().display()
    );
    let ssh = fixture.treekeeper.file("cut-ssh", script);
    std::fs::set_permissions(&ssh, std::fs::Permissions::from_mode(0o755)).expect("a file of ours");
    fixture.configure(&format!(
        "[git]\nretries = 0\nurl = 'ssh://git@git.example.com{}'\n",
        fixture.repository.path().display()
    ));
    let treekeeper = Treekeeper::without_repository(fixture.connect())
        .with_environment("GIT_SSH_COMMAND", &ssh.display().to_string())
        .with_environment("HOME", &fixture.treekeeper.home().display().to_string());
    let first = fixture.commit("first", &[("a.zk", "/a\n  /b\n"), ("c.zk", "/c\n  n = 1\n")]);
    treekeeper.run(&["sync"]).expect(0);
    let second = fixture.commit("second", &[("a.zk", "/a\n  /new\n"), ("c.zk", "/c\n  n = 2\n")]);
    let before = fixture.freeze();
    let mut failures = Vec::new();
    for bytes in (0..TRIES_MAX).map(|number| number * STEP) {
        std::fs::write(&cut, bytes.to_string()).expect("a file of ours");
        let output = treekeeper.run(&["sync", "--prune-roots", "--force", "--allow-delete", "100"]);
        if output.status == 0 {
            break;
        }
        assert_eq!(output.status, 1, "cut after {bytes} bytes: {}", output.stderr);
        assert_eq!(
            fixture.freeze(),
            before,
            "cut after {bytes} bytes: {}",
            output.stderr
        );
        let said = output
            .stderr
            .lines()
            .any(|line| line.starts_with("error[TK1204]: cannot fetch "));
        let hinted = output.stderr.lines().any(|line| line.starts_with("hint: "));
        assert!(said && hinted, "cut after {bytes} bytes: {}", output.stderr);
        // The last good state can still be inspected.
        treekeeper.run(&["diff", "--exit-code"]).expect(0);
        failures.push(bytes);
    }
    assert!(failures.len() > 10 && failures.len() < TRIES_MAX, "{failures:?}");
    assert_eq!(
        fixture.session().json("/hosts")["version"],
        second,
        "after {first} it goes on"
    );
    assert_eq!(fixture.session().children("/a"), ["new"]);
}

#[test]
fn permanent_git_errors_fail_immediately_and_transient_errors_are_retried() {
    let fixture = Fixture::new();
    fixture.configure("[git]\nretries = 1\nretry_pause = '1ms'\n");
    let said_by_ssh = |text: &str| {
        let path = fixture
            .treekeeper
            .file("ssh", format!("#!/bin/sh\necho '{text}' >&2\nexit 255\n"));
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
        fixture.treekeeper.file(
            ".gitconfig",
            format!("[core]\n\tsshCommand = {}\n", path.display()),
        );
        fixture.refusal(&["sync", "--url", "git@git.example.com:trees"], 1)
    };
    assert_snapshot!(said_by_ssh("ssh: connect to host git.example.com port 22: Connection refused"), @"
    warning: cannot reach git@git.example.com:trees: ssh: connect to host git.example.com port 22: Connection refused; fatal: Could not read from remote repository; retrying in 1ms (attempt 2 of 2)
    error[TK1204]: cannot fetch git@git.example.com:trees after 2 attempts: ssh: connect to host git.example.com port 22: Connection refused; fatal: Could not read from remote repository
    hint: check that git can reach the repository as this user: `git ls-remote git@git.example.com:trees`
    ");
    assert_snapshot!(said_by_ssh("git@git.example.com: Permission denied (publickey)."), @"
    error[TK1204]: cannot fetch git@git.example.com:trees after 1 attempt: git@git.example.com: Permission denied (publickey); fatal: Could not read from remote repository
    hint: renew this user's git credential or add one, then test access with `git ls-remote git@git.example.com:trees`
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--url", "/srv/no/such.git"], 1), @"
    error[TK1204]: there is no repository at /srv/no/such.git
    hint: check the repository path (--url, or url in [git]); a relative path is resolved from the working directory
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--revision", "v9"], 1), @"
    error[TK1205]: v9 is not a branch, tag or commit of the repository
    hint: if the commit is not pushed, push it; `git ls-remote URL` lists the branches and tags
    ");
}

#[test]
fn unresponsive_remote_is_reported_and_times_out() {
    let fixture = Fixture::new();
    let path = fixture
        .treekeeper
        .file("ssh", "#!/bin/sh\ntest \"$1\" = -G && exit 1\nexec sleep 60\n");
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    fixture.treekeeper.file(
        ".gitconfig",
        format!("[core]\n\tsshCommand = {}\n", path.display()),
    );
    fixture.configure("[limits]\ngit_timeout = '3s'\n");
    let said = fixture.refusal(&["sync", "--url", "git@git.example.com:trees"], 1);
    let (first, rest) = said.split_once('\n').unwrap();
    assert_eq!(
        first,
        "waiting for git@git.example.com:trees to respond; timeout 3 s"
    );
    assert!(
        rest.starts_with("error[TK1204]: git ls-remote was stopped"),
        "{rest}"
    );
}

#[test]
fn shallow_clone_is_rejected_with_a_hint() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    let shallow = fixture.treekeeper.home().join("shallow");
    let url = format!("file://{}", fixture.repository.path().display());
    let clone = [
        "clone",
        "--quiet",
        "--depth",
        "1",
        &url,
        shallow.to_str().unwrap(),
    ];
    fixture.repository.git(&clone);
    assert_snapshot!(fixture.refusal(&["sync", "--url", shallow.to_str().unwrap()], 1), @"
    error[TK1204]: HOME/shallow is a shallow clone, so its commit history is incomplete
    hint: fetch the full history with `git -C HOME/shallow fetch --unshallow`; in CI, set `fetch-depth: 0` (actions/checkout) or `GIT_DEPTH: 0` (GitLab)
    ");
}

/// A server that accepts connections and never answers costs time, not the command.
#[test]
fn unresponsive_zookeeper_server_is_skipped() {
    let fixture = Fixture::new();
    let hung = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let hung = hung.local_addr().expect("it listens");
    let (servers, chroot) = fixture
        .connect()
        .split_at(fixture.connect().find('/').expect("a chroot"));
    let connect = format!("{hung},{servers}{chroot}");
    // Which server is tried first is random.
    for _ in 0..4 {
        fixture.treekeeper.run(&["tree", "-z", &connect]).expect(0);
    }
    let alone = fixture
        .treekeeper
        .run(&["tree", "-z", &hung.to_string()])
        .expect(1);
    assert!(alone.has_waited, "{}", alone.stderr);
}

#[test]
fn invalid_connection_strings_are_rejected_immediately() {
    let fixture = Fixture::new();
    let said = |connect: &str| fixture.refusal(&["status", "-z", connect], 1);
    assert_snapshot!(said("zk1/app,zk2/app"), @r#"error[TK1110]: the connection string "zk1/app,zk2/app" has servers after a chroot: write the chroot once, at the end, as in zk1,zk2/chroot"#);
    assert_snapshot!(said("127.0.0.1:99999"), @r#"error[TK1110]: the connection string "127.0.0.1:99999" contains the invalid address "127.0.0.1:99999": the port must be a number from 1 to 65535"#);
    assert_snapshot!(said("::1:2181"), @r#"error[TK1110]: the connection string "::1:2181" contains the invalid address "::1:2181": write an IPv6 address in brackets, as in [::1]:2181"#);
}
