//! `serve` as the init process of a container; Python makes it a subreaper.

#![cfg(target_os = "linux")]

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{APP_FILES, Fixture};

/// A subreaper inherits orphans as process 1 does.
#[test]
fn daemon_as_init_reaps_orphans_and_forwards_signals() {
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook("a secret of some length")
        .configuration(
            "[[notify]]\ncommand = ['sh', '-c', 'true & echo $! > orphan.new; mv orphan.new orphan']\n",
        )
        .build();
    let serve = fixture.treekeeper.command(&["serve", "--listen", "127.0.0.1:0"]);
    let script = "import ctypes, os, sys; ctypes.CDLL(None).prctl(36, 1, 0, 0, 0); os.execv(sys.argv[1], sys.argv[1:])";
    let arguments: Vec<&str> = serve
        .get_args()
        .map(|argument| argument.to_str().unwrap())
        .collect();
    let python = treekeeper_testkit::runner::Runner::new("python3").with(&[
        "-c",
        script,
        serve.get_program().to_str().unwrap(),
    ]);
    let variables = serve
        .get_envs()
        .filter_map(|(name, value)| Some((name.to_str()?, value?.to_str()?)));
    let python = variables
        .filter(|(name, _)| name.starts_with("TREEKEEPER_"))
        .fold(python, |python, (name, value)| {
            python.with_environment(name, value)
        });
    let daemon = python.start(&arguments);
    let orphan = python.home().join("orphan");
    wait("the notification", || orphan.exists());
    let process = format!("/proc/{}", std::fs::read_to_string(orphan).unwrap().trim());
    wait("the orphan to be reaped", || {
        !std::path::Path::new(&process).exists()
    });
    daemon.signal("TERM");
    daemon.finish().expect(0);
}
