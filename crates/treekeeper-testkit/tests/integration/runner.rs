//! Programs that are run in a fixed environment, killed and paused.

#[cfg(target_os = "linux")]
use std::path::Path;

use treekeeper_testkit::runner::Runner;

fn shell() -> Runner {
    Runner::new("/bin/sh").with(&["-c"])
}

#[test]
fn child_process_inherits_only_the_path_variable() {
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
fn runner_captures_exit_code_stdout_and_stderr() {
    let output = shell().run(&["echo data; echo 'INFO one\ntalk\nERROR two' >&2; exit 3"]);
    let output = output.expect(3);
    assert_eq!(output.stdout, "data\n");
    assert_eq!(output.log(), ["INFO one", "ERROR two"]);
}

#[test]
fn runner_does_not_wait_for_background_child_processes() {
    let child = shell().stdout(&["sleep 600 & echo $!"]);
    let killed = treekeeper_testkit::runner::kill().arg(child.trim()).status();
    assert!(
        killed.expect("kill is there").success(),
        "the child is still there"
    );
}

#[test]
fn file_is_written_to_the_working_directory_of_the_process() {
    let runner = shell();
    let file = runner.file("a.txt", "text");
    assert_eq!(file.parent(), Some(runner.home()));
    assert_eq!(runner.stdout(&["cat a.txt"]), "text");
}

#[test]
fn killed_process_exits_by_signal_and_cannot_be_signaled_again() {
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
fn stopped_process_resumes_on_sigcont() {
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
fn dropping_a_running_process_kills_it() {
    let runner = shell();
    let running = runner.start(&["exec sleep 600"]);
    let process = running.process().clone();
    drop(running);
    assert!(process.ended().is_some());
}
