//! Runs every command once, so that `make test` notices one that is broken outright.
//!
//! The other modules test the commands in depth, and `make test-rest` runs most of them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::locks::{OtherClientLock, Style};

/// A fixture, and the command lines that have run in it.
struct Tour {
    fixture: Fixture,
    lines: Vec<String>,
}

impl Tour {
    /// Runs a command that must succeed and print this text.
    fn run(&mut self, line: &str, expected: &str) {
        let home = self.fixture.treekeeper.home().to_owned();
        self.run_in(&home, line, 0, expected);
    }

    /// Runs a command in a directory; it must end with this status and print this text.
    fn run_in(&mut self, directory: &Path, line: &str, status: i32, expected: &str) {
        let words = Vec::from_iter(line.split(' '));
        let output = self.fixture.treekeeper.run_in(directory, &words).expect(status);
        let printed = output.stdout + &output.stderr;
        assert!(printed.contains(expected), "`{line}` printed:\n{printed}");
        self.lines.push(line.to_owned());
    }

    /// Starts a command that runs until it is dropped, and returns it with its first line that has this text.
    fn start(&mut self, line: &str, expected: &str) -> (Foreground, String) {
        let words = Vec::from_iter(line.split(' '));
        let mut running = Foreground::start_with_messages(&self.fixture.treekeeper, &words);
        let printed = running.line_with(expected);
        self.lines.push(line.to_owned());
        (running, printed)
    }
}

#[test]
fn every_command_runs() {
    let mut tour = Tour {
        fixture: Fixture::new(),
        lines: Vec::new(),
    };
    use_no_cluster(&mut tour);
    deploy_and_inspect(&mut tour);
    handle_an_incident(&mut tour);
    edit_by_hand(&mut tour);
    run_services(&mut tour);
    promote(&mut tour);
    tour.run("demo", "ALL STOP");

    // Each command and subcommand has a manual page, such as `treekeeper-lock-break.1`.
    tour.run("man pages", "pages into pages");
    let ran = BTreeSet::from_iter(tour.lines.iter().map(|line| line.replace(' ', "-") + "-"));
    let mut missed = Vec::new();
    for page in fs::read_dir(tour.fixture.treekeeper.home().join("pages")).unwrap() {
        let page = page.unwrap().file_name().into_string().unwrap();
        if let Some(command) = page.strip_prefix("treekeeper-") {
            let prefix = command.replace(".1", "-");
            missed.extend((!ran.iter().any(|line| line.starts_with(&prefix))).then_some(page));
        }
    }
    assert!(missed.is_empty(), "add these commands to the tour: {missed:?}");
}

fn use_no_cluster(tour: &mut Tour) {
    tour.fixture.treekeeper.file("more.zk", "/more\n    n=1\n");
    tour.run("fmt more.zk", "more.zk");
    tour.run("validate more.zk", "Valid: 1 file");
    tour.run("parse more.zk", "\"more\"");
    tour.run("explain TK1025", "TK1025");
    tour.run("completions bash", "_treekeeper");
    tour.run("config example", "zookeeper");
    tour.run("config schema", "$schema");
    tour.run("config show", "TREEKEEPER_GIT_URL");
    tour.run("config check", "valid");
    tour.run("token new ops --role admin", "ops");
    tour.start("dev-server --listen 127.0.0.1:0", "127.0.0.1:");
}

fn deploy_and_inspect(tour: &mut Tour) {
    let first = tour.fixture.push(1);
    tour.run("sync", &first[..12]);
    let second = tour.fixture.push(2);
    tour.run("plan --out plan.json", "~ /app");
    tour.run("apply plan.json", &second[..12]);

    tour.run("status", &second[..12]);
    tour.run("history", &first[..12]);
    tour.run("history show 2", &second[..12]);
    tour.run(&format!("history show {second:.12}"), &second[..12]);
    tour.run("blame /app", "app.zk:2");
    tour.run("get /app workers", "2");
    tour.run("ls /", "app");
    tour.run("tree /app", "workers = 2");
    tour.run("export /app", "workers = 2");
    tour.run("doctor", "round trip");
    tour.run_in(
        &tour.fixture.repository.path(),
        "acl audit",
        2,
        "Anyone can change",
    );
    tour.run("collections", "No collections exist");
}

fn handle_an_incident(tour: &mut Tour) {
    tour.run("stop --reason fire", "ALL STOP");
    tour.run("audit", "fire");
    tour.run("resume", "Resumed at");
    tour.run("pause", "Paused");
    tour.run("resume", "Resumed at");
    tour.run("rollback 1", "pinned");
    assert_eq!(tour.fixture.session().json("/app")["workers"], 1);
    tour.run("unpin", "Unpinned");
    tour.run("sync", "Synced to");

    let mut lock = OtherClientLock::new(Style::Zktools, tour.fixture.connect());
    lock.hold();
    tour.run("lock show", "lock is held");
    tour.run(&format!("lock break {}", lock.candidate()), "lock is free");
}

fn edit_by_hand(tour: &mut Tour) {
    tour.run("import more.zk", "1 created");
    tour.run("ln /more /app/link", "1 changed");
    tour.run("resolve /app/link", "/more");
    tour.run("init adopted --add /more", "/more");
    tour.run("set /app workers=9", "/app");
    tour.run("diff", "workers");
    tour.run_in(
        &tour.fixture.repository.path(),
        "capture --dry-run",
        0,
        "changed /app (app.zk)",
    );
    tour.run("sync --repair", "backup 8");
    tour.run("restore 8", "/app");
    assert_eq!(tour.fixture.session().json("/app")["workers"], 9);
}

fn run_services(tour: &mut Tour) {
    let directory = tour.fixture.treekeeper.home().join("run");
    tour.fixture.configure(&format!(
        "[agent]\nhost = 'web-1'\nrun_directory = {directory:?}\ndeploy = ['true']\n"
    ));
    let (agent, _) = tour.start("agent", "deployed ");
    wait("the host to report", || tour.fixture.run("monitor").status == 0);
    let version = tour.fixture.version();
    tour.run("monitor", version.as_str().unwrap());
    tour.run("hosts", "1 of 1 host converged");
    tour.run("hosts drain web-1", "web-1 is drained");
    agent.signal("-TERM");
    agent.finish();
    tour.run("hosts remove web-1", "Removed host web-1");

    let (daemon, line) = tour.start("serve --listen 127.0.0.1:0", "treekeeper serves http://");
    let address = line.rsplit('/').next().unwrap();
    tour.run(
        &format!("activity --server http://{address} --json"),
        "\"outcome\"",
    );
    daemon.signal("-TERM");
    daemon.finish();

    let digest = tour.fixture.treekeeper.file("digest", "keeper:secret");
    tour.fixture
        .configure(&format!("auth.digest.file = {digest:?}\n[acl.hardening]\n"));
    tour.run_in(
        &tour.fixture.repository.path(),
        "acl harden",
        2,
        "Syncers: digest:keeper",
    );
}

fn promote(tour: &mut Tour) {
    tour.fixture = Fixture::builder().clusters(&["prod-1"]).build();
    tour.fixture
        .configure_clusters("[[stage]]\nname = 'prod'\napprove = true\n");
    let first = tour.fixture.push(1);
    tour.run(&format!("approve prod {first}"), &first[..12]);
    tour.run("sync --cluster prod-1", &first[..12]);
    tour.run("fleet", "prod-1");

    let second = tour.fixture.push(2);
    tour.run(&format!("reject {second}"), &second[..12]);
    tour.run(&format!("retry {second}"), &second[..12]);
    tour.run(&format!("promote prod {second} --reason hotfix"), &second[..12]);
}
