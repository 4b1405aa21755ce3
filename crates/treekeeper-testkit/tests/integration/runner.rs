//! Programs that are run in a fixed environment, killed and paused.

#[cfg(target_os = "linux")]
use std::path::Path;

use treekeeper_testkit::runner::Runner;

fn shell() -> Runner {
    Runner::new("/bin/sh").with(&["-c"])
}

#[test]
fn nothing_of_the_callers_environment_but_the_path_reaches_it() {
    let runner = Runner::new("/usr/bin/env").with_environment("MORE", "1");
    let mut lines: Vec<String> = runner.stdout(&[]).lines().map(str::to_owned).collect();
    lines.sort();
    let expected = [
        "COLUMNS=100".to_owned(),
        "GIT_CONFIG_NOSYSTEM=1".to_owned(),
        format!("HOME={}", runner.home().display()),
        "LC_ALL=C.UTF-8".to_owned(),
        "MORE=1".to_owned(),
        "NO_COLOR=1".to_owned(),
        format!("PATH={}", std::env::var("PATH").expect("a path")),
        "USER=unknown".to_owned(),
    ];
    assert_eq!(lines, expected);
}

#[test]
fn a_run_leaves_its_exit_code_and_both_streams() {
    let output = shell().run(&["echo data; echo 'INFO one\ntalk\nERROR two' >&2; exit 3"]);
    let output = output.expect(3);
    assert_eq!(output.stdout, "data\n");
    assert_eq!(output.log(), ["INFO one", "ERROR two"]);
}

#[test]
fn a_run_has_ended_though_a_child_of_it_has_not() {
    let child = shell().stdout(&["sleep 600 & echo $!"]);
    let killed = treekeeper_testkit::runner::kill().arg(child.trim()).status();
    assert!(
        killed.expect("kill is there").success(),
        "the child is still there"
    );
}

#[test]
fn a_file_is_written_where_the_run_looks() {
    let runner = shell();
    let file = runner.file("a.txt", "text");
    assert_eq!(file.parent(), Some(runner.home()));
    assert_eq!(runner.stdout(&["cat a.txt"]), "text");
}

#[test]
fn a_killed_run_ends_by_a_signal_and_is_killed_once() {
    let mut running = shell().start(&["echo begun; exec sleep 600"]);
    assert!(running.is_running());
    assert!(running.process().kill());
    assert!(!running.process().kill() && !running.process().signal("CONT"));
    let status = running.process().ended().expect("it has ended");
    assert_eq!(running.output(status).status, -1);
}

/// The state of a process is the third field of its `stat`: T when it is stopped.
#[cfg(target_os = "linux")]
#[test]
fn a_stopped_run_runs_on_later() {
    let runner = shell();
    let running = runner.start(&["echo $$ > id; while [ ! -e end ]; do sleep 0.01; done; echo done"]);
    let id = || std::fs::read_to_string(runner.home().join("id")).unwrap_or_default();
    treekeeper_testkit::waiting::wait("the run to begin", || id().ends_with('\n'));
    running.signal("STOP");
    let stat = Path::new("/proc").join(id().trim()).join("stat");
    let is_stopped = || std::fs::read_to_string(&stat).is_ok_and(|stat| stat.contains(") T "));
    treekeeper_testkit::waiting::wait("the run to stop", is_stopped);
    runner.file("end", "");
    running.signal("CONT");
    assert_eq!(running.finish().expect(0).stdout, "done\n");
}

#[test]
fn a_dropped_run_is_gone() {
    let runner = shell();
    let running = runner.start(&["exec sleep 600"]);
    let process = running.process().clone();
    drop(running);
    assert!(process.ended().is_some());
}
