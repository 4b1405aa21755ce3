//! What operators install: the Debian package, built by `scripts/package` from the program under test, unpacked into a
//! folder and run there; and the manifests for Kubernetes.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

use treekeeper_testkit::locker::python;

use crate::support::treekeeper::Treekeeper;

/// Runs a program to its end, and returns what it printed.
fn run(command: &mut Command) -> String {
    let output = command
        .output()
        .unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{command:?}:\n{errors}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_debian_package_is_clean_and_works_from_a_folder() {
    let directory = tempfile::tempdir().unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut build = Command::new(root.join("scripts/package"));
    build
        .args(["--program", env!("CARGO_BIN_EXE_treekeeper"), "--to"])
        .arg(directory.path());
    let package = run(&mut build).trim().to_owned();

    // Of a native package Debian's tools expect a version without a dash, which semantic versions may have.
    let lint = [
        "--fail-on",
        "error,warning",
        "--allow-root",
        "--tag-display-limit",
        "0",
    ];
    run(Command::new("lintian").args(lint).arg(&package));

    let unpacked = directory.path().join("unpacked");
    run(Command::new("dpkg-deb").args(["-x", &package]).arg(&unpacked));
    let treekeeper = || {
        let mut command = Command::new(unpacked.join("usr/bin/treekeeper"));
        command.env_clear().env("HOME", directory.path());
        command
    };
    let configuration = unpacked.join("etc/treekeeper/treekeeper.toml");
    run(treekeeper()
        .args(["config", "check", "--config"])
        .arg(&configuration));
    let shown = run(treekeeper()
        .args(["config", "show", "--config"])
        .arg(&configuration));
    let is_set = |line: &&str| line.contains("# file ");
    assert_eq!(shown.lines().find(is_set), None, "the example only has comments");

    let verified = directory.path().join("units");
    std::fs::create_dir(&verified).unwrap();
    let program = unpacked.join("usr/bin/treekeeper");
    for unit in std::fs::read_dir(unpacked.join("lib/systemd/system")).unwrap() {
        let unit = unit.unwrap();
        // A unit whose program isn't there is wrong.
        let text = std::fs::read_to_string(unit.path()).unwrap();
        let text = text.replace("/usr/bin/treekeeper", program.to_str().unwrap());
        std::fs::write(verified.join(unit.file_name()), text).unwrap();
    }
    let files: Vec<_> = std::fs::read_dir(&verified)
        .unwrap()
        .map(|unit| unit.unwrap().path())
        .collect();
    assert_eq!(files.len(), 4, "{files:?}");
    let verify = Command::new("systemd-analyze")
        .args(["verify", "--man=no"])
        .args(&files)
        .output()
        .unwrap();
    // It ends with 0 where a key is unknown.
    assert_eq!(String::from_utf8_lossy(&verify.stderr), "");
}

#[test]
fn the_manifests_for_kubernetes_are_valid_and_set_known_keys() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../contrib/kubernetes");
    let entries = std::fs::read_dir(&directory)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let files: Vec<_> = entries
        .filter(|file| file.extension().is_some_and(|end| end == "yaml"))
        .collect();
    assert_eq!(files.len(), 3, "{files:?}");
    run(Command::new(python())
        .args(["-m", "kubernetes_validate", "--strict"])
        .args(&files));

    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        let treekeeper = text
            .lines()
            .filter_map(variable)
            .fold(Treekeeper::offline(), |treekeeper, (name, value)| {
                treekeeper.with_environment(name, value)
            });
        let said = treekeeper.run(&["config", "check"]).expect(0).stderr;
        assert!(
            said.contains("TREEKEEPER_") && !said.contains("warning"),
            "{}: {said}",
            file.display()
        );
    }
}

/// Returns the name and value of a line such as `- {name: TREEKEEPER_LOCK_WAIT, value: 30s}`.
fn variable(line: &str) -> Option<(&str, &str)> {
    let fields = line.trim().strip_prefix("- {name: ")?.strip_suffix('}')?;
    let (name, value) = fields.split_once(", value: ")?;
    Some((name, value.trim_matches(['"', '\''])))
}
