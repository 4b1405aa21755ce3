//! What operators install: the Debian package and the tarball, built by `scripts/package` from the program under test
//! and unpacked into a folder; and the manifests for Kubernetes.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

use crate::support::manifests;

/// Runs a program to its end, and returns what it printed.
fn run(command: &mut Command) -> String {
    let output = command
        .output()
        .unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{command:?}:\n{errors}");
    String::from_utf8(output.stdout).unwrap()
}

/// Packages the program under test in a format of `scripts/package`, and returns the package's path.
fn package(format: &str, directory: &Path) -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut build = Command::new(root.join("scripts/package"));
    build.args(["--program", env!("CARGO_BIN_EXE_treekeeper")]);
    build.args(["--format", format, "--to"]).arg(directory);
    run(&mut build).trim().to_owned()
}

#[test]
fn debian_package_passes_lintian_and_runs_when_unpacked() {
    let directory = tempfile::tempdir().unwrap();
    let package = package("deb", directory.path());

    // Of a native package Debian's tools expect a version without a dash, which semantic versions may have.
    let lint = [
        "--fail-on",
        "error,warning",
        "--allow-root",
        "--tag-display-limit",
        "0",
    ];
    run(Command::new("lintian").args(lint).arg(&package));

    let depends = run(Command::new("dpkg-deb").args(["--field", &package, "Depends"]));
    let depends: Vec<&str> = depends.trim().split(", ").collect();
    // Without its epoch every version of git would do. The units reload with /bin/kill, which is in procps.
    for needed in [
        "adduser",
        "ca-certificates",
        "git (>= 1:2.31)",
        "openssh-client",
        "procps",
    ] {
        assert!(depends.contains(&needed), "{needed}: {depends:?}");
    }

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
    for unit in std::fs::read_dir(unpacked.join("usr/lib/systemd/system")).unwrap() {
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

/// Runs the script of docs/deploy/pull-requests.md, with a wrong checksum and with the right one.
#[test]
fn ci_install_script_verifies_the_tarball_checksum() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let package = package("tar", directory);
    let page = read("docs/deploy/pull-requests.md");
    let (_, rest) = page.split_once("```sh\n").unwrap();
    let (script, _) = rest.split_once("```").unwrap();
    let script: Vec<&str> = script.lines().filter(|line| !line.starts_with("url=")).collect();
    let install = |checksum: &str| {
        let script = script.join("\n").replace("CHECKSUM", checksum);
        let mut command = Command::new("sh");
        command.args(["-c", &script, "sh"]).arg(directory.join("ci"));
        let output = command.env("url", format!("file://{package}")).output().unwrap();
        (
            output.status.success(),
            directory.join("ci/bin/treekeeper").exists(),
        )
    };
    assert_eq!(install(&"0".repeat(64)), (false, false));
    assert_eq!(
        install(&run(Command::new("sha256sum").arg(&package))[..64]),
        (true, true)
    );
}

fn read(file: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)).unwrap()
}

/// Returns the commands that `postinst` runs on a machine with systemd. They only print themselves.
fn postinst(arguments: &[&str]) -> String {
    let stubs = r#"adduser() { echo adduser "$@"; }; systemctl() { echo systemctl "$@"; }"#;
    let script = read("contrib/debian/postinst").replace("/run/systemd/system", "/");
    run(Command::new("/bin/sh")
        .args(["-c", &format!("{stubs}\n{script}"), "postinst"])
        .args(arguments)
        .env("PATH", "/nonexistent"))
}

#[test]
fn install_starts_no_service_and_upgrade_restarts_without_blocking() {
    let installation = "adduser --system --group --quiet --home /var/lib/treekeeper treekeeper\n\
                        systemctl --system daemon-reload\n";
    assert_eq!(postinst(&["configure"]), installation);
    assert_eq!(
        postinst(&["configure", "0.1.0"]),
        format!("{installation}systemctl --system --no-block try-restart treekeeper-serve.service\n")
    );
}

/// At each start systemd gives a state directory, with everything in it, to the unit's user.
#[test]
fn only_units_running_as_treekeeper_declare_its_state_directory() {
    for name in ["agent", "serve", "sync"] {
        let unit = read(&format!("contrib/systemd/treekeeper-{name}.service"));
        let has = |wanted: &str| unit.lines().any(|line| line == wanted);
        assert_eq!(has("StateDirectory=treekeeper"), has("User=treekeeper"), "{name}");
    }
}

#[test]
fn kubernetes_manifests_are_valid_and_use_known_keys() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../contrib/kubernetes");
    let entries = std::fs::read_dir(&directory)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let files: Vec<_> = entries
        .filter(|file| file.extension().is_some_and(|end| end == "yaml"))
        .collect();
    assert_eq!(files.len(), 3, "{files:?}");
    for file in files {
        manifests::checked(&file);
    }
}
