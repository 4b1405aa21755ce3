//! The sandbox of the systemd units: its exposure, and a sync under its system call filter.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use treekeeper_testkit::locker::python;

use crate::support::other_client::OtherClient;
use crate::support::repository::Repository;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;
use crate::support::units::unit;

/// The highest score that `systemd-analyze security` may give a unit, on its scale from 0 to 10.
const EXPOSURE_MAX: f64 = 2.0;

#[test]
fn serve_and_sync_units_have_a_low_exposure_score() {
    for name in ["serve", "sync"] {
        let mut analyze = Command::new("systemd-analyze");
        let report = printed(analyze.args(["security", "--offline=true"]).arg(unit(name)));
        let (_, verdict) = report.rsplit_once(".service: ").unwrap();
        let exposure: f64 = verdict.split(' ').next().unwrap().parse().unwrap();
        assert!(exposure <= EXPOSURE_MAX, "{report}");
    }
}

#[test]
fn sync_and_serve_units_use_the_same_sandbox() {
    let from_the_user = |name| {
        let text = fs::read_to_string(unit(name)).unwrap();
        let (_, rest) = text.split_once("\nUser=").unwrap();
        rest.split("\n[Install]").next().unwrap().to_owned()
    };
    assert_eq!(from_the_user("sync"), from_the_user("serve"));
}

#[test]
fn all_units_disable_core_dumps() {
    for name in ["agent", "serve", "sync"] {
        let text = fs::read_to_string(unit(name)).unwrap();
        assert!(text.lines().any(|line| line == "LimitCORE=0"), "{name}");
    }
}

#[test]
fn git_and_age_work_under_the_system_call_filter() {
    let (connect, repository) = (Server::shared().chroot(), Repository::new());
    let treekeeper = Treekeeper::new(&connect, repository.path());
    let key = repository.place("key");
    printed(Command::new("age-keygen").arg("-o").arg(&key));
    let mut encrypt = Command::new("age");
    encrypt.args(["--encrypt", "--armor", "--identity"]).arg(&key);
    let encrypted = printed(encrypt.arg(treekeeper.file("plain.yaml", "motto: Pl4nt3d\n")));
    let settings = "[[mount]]\nat = '/app'\nfrom = 'app.yaml'\nlayout = 'leaves'\n\
                    [[encrypted]]\nfiles = ['app.yaml']\nwith = 'age'\n";
    repository.commit(&[("treekeeper.toml", settings), ("app.yaml", &encrypted)]);
    treekeeper.configure(&format!(
        "[decrypt.age]\nrun = ['age', '--decrypt', '--identity', {key:?}]\n\
         paths = ['/app/**']\nallow_world_readable = true\n"
    ));
    let synced = sandboxed(&treekeeper.command(&["sync"]));
    assert!(synced.status.success(), "{synced:?}");
    assert_eq!(OtherClient::connect(&connect).text("/app/motto"), "Pl4nt3d");

    // The filter is in effect: `chroot` is outside it, and is killed by a signal.
    let mut outside = Command::new("/usr/sbin/chroot");
    outside.args(["/", "true"]).env("PATH", "/usr/bin:/bin");
    let refused = sandboxed(&outside);
    assert_eq!(refused.status.code(), None, "{refused:?}");
}

fn sandboxed(command: &Command) -> Output {
    let directory = tempfile::tempdir().unwrap();
    Command::new(python())
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/sandbox.py"))
        .arg(unit("sync"))
        .arg(command.get_program())
        .args(command.get_args())
        .current_dir(directory.path())
        .env_clear()
        .envs(
            command
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        )
        .output()
        .unwrap()
}

fn printed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}
