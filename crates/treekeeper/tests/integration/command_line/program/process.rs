//! What the process takes from its system, and what it leaves there.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
#[cfg(target_os = "linux")]
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

#[test]
fn low_open_file_limit_is_reported_at_startup() {
    let treekeeper = Treekeeper::offline();
    let binary = treekeeper.command(&[]).get_program().to_owned();
    for files in ["6", "9", "12", "40"] {
        let mut shell = Command::new("sh");
        let script = "ulimit -n \"$1\" && exec \"$2\" -z 127.0.0.1:1 status";
        let output = shell
            .args(["-c", script, "sh", files])
            .arg(&binary)
            .output()
            .expect("a shell");
        assert_eq!(output.status.code(), Some(1), "{files}");
        let said = String::from_utf8_lossy(&output.stderr);
        let expected = format!("error: the open file limit is {files}; the minimum is 64\nhint: ");
        assert!(said.starts_with(&expected), "{said}");
    }
}

/// A core dump would hold the credentials.
#[cfg(target_os = "linux")]
#[test]
fn core_dumps_are_disabled() {
    let treekeeper = Treekeeper::offline();
    let mut server = Foreground::start(&treekeeper, &["dev-server", "--listen", "127.0.0.1:0"]);
    server.line_with("memkeeper serves");
    let limits = fs::read_to_string(format!("/proc/{}/limits", server.id())).expect("Linux");
    let core = limits
        .lines()
        .find(|line| line.starts_with("Max core file size"))
        .expect("a limit");
    assert_eq!(core.split_whitespace().nth(4), Some("0"), "{core}");
}

#[test]
fn secret_file_that_ends_in_a_blank_is_reported() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let warnings = |text: &str| {
        let digest = fixture.treekeeper.file("digest", text);
        fs::set_permissions(&digest, fs::Permissions::from_mode(0o600)).expect("its own file");
        fixture.configure(&format!("[auth]\ndigest = {{ file = {digest:?} }}\n"));
        let said = fixture
            .said(&["get", "/a"])
            .replace(&fixture.treekeeper.home().display().to_string(), "HOME");
        String::from_iter(said.lines().filter(|line| line.starts_with("warning")))
    };
    assert_snapshot!(warnings("ann:hunter2 \r\n"), @"warning: HOME/digest ends with a blank, which counts as part of the secret: remove it if the secret has none");
    assert_eq!(warnings("ann:hunter 2\r\n\n"), "");
}

#[test]
fn exports_are_private_and_world_readable_secret_files_are_reported() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  password = 'hunter2'\n")]);
    let export = fixture.treekeeper.home().join("a.zk");
    fixture.said(&["export", "/a", "--output", export.to_str().expect("UTF-8")]);
    let mode = |path: &std::path::Path| fs::metadata(path).expect("it is there").permissions().mode() & 0o777;
    assert_eq!(mode(&export), 0o600);
    let digest = fixture.treekeeper.file("digest", "ann:secret");
    fs::set_permissions(&digest, fs::Permissions::from_mode(0o644)).expect("its own file");
    fixture.configure(&format!("[auth]\ndigest = {{ file = {digest:?} }}\n"));
    let said = fixture.said(&["get", "/a"]);
    let said = said.replace(&fixture.treekeeper.home().display().to_string(), "HOME");
    // The command depends on the accounts of the machine.
    let (warning, _) = said.split_once(": run `").expect(&said);
    assert_snapshot!(warning, @"warning: HOME/digest contains a secret and is readable by other users");
    assert_eq!(fixture.said(&["config", "check"]).matches("warning").count(), 1);
    // The secret itself, in place of where it is kept.
    for place in [
        "file = 'ann:secret'",
        "env = 'ann:secret'",
        "file = '/ann:secret/x'",
    ] {
        fixture.configure(&format!("[auth]\ndigest = {{ {place} }}\n"));
        let refused = fixture.refusal(&["get", "/a"], 1);
        assert!(!refused.contains("secret"), "{refused}");
    }
}
