//! `demo` leaves nothing behind, wherever it runs and however it ends.

use insta::assert_snapshot;

use crate::support::fixture::{machine, scrubbed};
use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;
use crate::support::repository::Repository;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

/// Where a demo puts its files, and what must be empty afterwards.
pub(crate) struct Stage {
    pub(crate) treekeeper: Treekeeper,
    place: Repository,
}

impl Stage {
    pub(crate) fn new() -> Stage {
        let place = Repository::new();
        std::fs::create_dir(place.place("files")).expect("a new directory");
        let files = place.place("files").display().to_string();
        Stage {
            treekeeper: Treekeeper::offline().with_environment("TMPDIR", &files),
            place,
        }
    }

    fn with_environment(mut self, name: &str, value: &str) -> Stage {
        self.treekeeper = self.treekeeper.with_environment(name, value);
        self
    }

    /// Makes `git revert` run a script first.
    fn with_revert(self, script: &str) -> Stage {
        let path = self
            .place
            .path_with_git(&format!("case $1 in revert) {script} ;; esac"));
        self.with_environment("PATH", &path)
    }

    pub(crate) fn assert_left_nothing(&self) {
        let files = std::fs::read_dir(self.place.place("files")).expect("the directory stays");
        let left: Vec<_> = files.collect();
        assert!(left.is_empty(), "files stay: {left:?}");
    }
}

/// Replaces what differs from run to run: the port, the random name, this machine and times.
pub(crate) fn words(text: &str) -> String {
    let without = |text: &str, before: &str, is_part: fn(char) -> bool, word: &str| {
        let mut chunks = text.split(before);
        let first = chunks.next().unwrap_or_default().to_owned();
        chunks.fold(first, |out, chunk| {
            format!("{out}{before}{word}{}", chunk.trim_start_matches(is_part))
        })
    };
    let text = without(&unfolded(text), "127.0.0.1:", |c| c.is_ascii_digit(), "PORT");
    let text = without(&text, "treekeeper-demo-", |c| c.is_ascii_hexdigit(), "NAME");
    scrubbed(&text.replace(&machine(), "MACHINE"))
}

/// Joins lines that were wrapped for the terminal: where they wrap depends on the machine's name.
fn unfolded(text: &str) -> String {
    let mut last = 0;
    let mut out = String::new();
    for line in text.lines() {
        match line.strip_prefix("       ") {
            Some(rest) if last > 60 => out = format!("{} {rest}\n", out.trim_end()),
            _ => out = format!("{out}{line}\n"),
        }
        last = line.len();
    }
    out
}

/// A demo on a real cluster by mistake would be an accident: only the flag allows it.
#[test]
fn demo_ignores_environment_variables_and_config_files() {
    let stage = Stage::new();
    let treekeeper = stage
        .treekeeper
        .with_environment("TREEKEEPER_ZOOKEEPER", "127.0.0.1:1")
        .with_environment("ZC_ZK_CONNECTION_STRING", "127.0.0.1:1")
        .with_environment("GIT_DIR", "/nonexistent")
        .with_environment("GIT_AUTHOR_NAME", "Somebody Else")
        .with_environment("HOME", "/nonexistent");
    let directory = treekeeper.home().join(".config/treekeeper");
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join("treekeeper.toml"), "zookeeper = '127.0.0.1:1'\n").unwrap();
    let reported = treekeeper
        .with_environment(
            "XDG_CONFIG_HOME",
            &directory.parent().unwrap().display().to_string(),
        )
        .run(&["demo"])
        .expect(0);
    let plain = Stage::new().treekeeper.run(&["demo"]).expect(0);
    assert_eq!(words(&reported.stdout), words(&plain.stdout));
}

#[test]
fn demo_on_an_external_server_prints_the_same_output_and_cleans_up() {
    let connect = Server::shared().chroot();
    let session = OtherClient::connect(&connect);
    session.create("/kept", b"by others");
    let stage = Stage::new();
    let output = stage.treekeeper.run(&["demo", "-z", &connect]).expect(0);
    assert_eq!(output.stderr, "");
    assert_eq!(session.children("/"), ["kept"]);
    stage.assert_left_nothing();

    // The chroot makes paths longer, and the first lines say where the demo runs; nothing else differs.
    let story = |text: &str| -> Vec<String> {
        let lines = words(text);
        let lines = lines.lines().skip(2);
        lines
            .map(|line| match line.split_once(" (1 transaction, ") {
                Some((before, _)) => before.to_owned(),
                None => line.to_owned(),
            })
            .collect()
    };
    let embedded = Stage::new().treekeeper.run(&["demo"]).expect(0);
    assert_eq!(story(&output.stdout), story(&embedded.stdout));
}

/// The credentials for the server are read from the named file, and nothing else of it is.
#[test]
fn demo_authenticates_with_the_configured_credentials() {
    let connect = Server::shared().chroot();
    let stage = Stage::new().with_environment("DEMO_SECRET", "ada:lovelace");
    let text = "zookeeper = '127.0.0.1:1'\n[git]\nbranch = 'absent'\n[auth]\nacl = 'creator'\ndigest = { env = 'DEMO_SECRET' }\n";
    let file = stage
        .treekeeper
        .file("treekeeper.toml", text)
        .display()
        .to_string();
    let arguments = ["demo", "--keep", "-z", &connect, "--config", &file];
    let mut demo = Foreground::start(&stage.treekeeper, &arguments);
    demo.line_with("Edit ");
    let session = OtherClient::connect(&connect);
    let playground = format!("/{}", session.children("/").concat());
    let treekeeper = Treekeeper::without_repository(&format!("{connect}{playground}"));
    let denied = treekeeper.run(&["tree"]).expect(1).stderr;
    assert!(
        denied.starts_with("error[TK1104]: ZooKeeper denies reading"),
        "{denied}"
    );

    demo.signal("-TERM");
    assert_eq!(demo.finish(), (0, String::new()));
    assert_eq!(session.children("/"), [""; 0]);
}

#[test]
fn demo_cleans_up_after_sigint() {
    let connect = Server::shared().chroot();
    let session = OtherClient::connect(&connect);
    let stage = Stage::new();
    let go_on = stage.place.place("go-on");
    let wait = format!(
        "for _ in $(seq 600); do [ ! -e {} ] || break; sleep 0.1; done",
        go_on.display()
    );
    let stage = stage.with_revert(&wait);
    let mut demo = Foreground::start(&stage.treekeeper, &["demo", "-z", &connect]);
    demo.line_with("git revert");
    assert_eq!(session.children("/").len(), 1, "it plays below one znode");
    demo.signal("-INT");
    std::fs::write(go_on, "").unwrap();
    let said = "The demo was interrupted; cleanup is complete.\n";
    assert_eq!(demo.finish(), (130, said.to_owned()));
    assert_eq!(session.children("/"), [""; 0]);
    stage.assert_left_nothing();
}

#[test]
fn demo_reports_an_unexpected_exit_code_and_cleans_up() {
    let connect = Server::shared().chroot();
    let stage = Stage::new();
    let stage = stage.with_revert("echo no such luck; exit 9");
    let output = stage.treekeeper.run(&["demo", "-z", &connect]).expect(1);
    assert_snapshot!(
        output.stderr,
        @r#"error: the demo's chapter "A rollback" failed: `git revert --no-edit HEAD` ended with 9; expected exit code 0"#
    );
    let end: Vec<&str> = output.stdout.lines().rev().take(3).collect();
    assert_eq!(
        end,
        [
            "   # exit code 9",
            "   no such luck",
            "   $ git revert --no-edit HEAD"
        ]
    );
    assert_eq!(OtherClient::connect(&connect).children("/"), [""; 0]);
}

#[test]
fn demo_reports_missing_prerequisites() {
    let stage = Stage::new();
    let empty = stage.place.place("empty").display().to_string();
    let without_git = Stage::new().with_environment("PATH", &empty);
    assert_snapshot!(without_git.treekeeper.run(&["demo"]).expect(1).stderr, @r"
    error[TK1202]: cannot find the git command
    hint: install git, or add its directory to PATH
    ");

    let nowhere = Treekeeper::offline().with_environment("TMPDIR", "/nonexistent");
    assert_snapshot!(words(&nowhere.run(&["demo"]).expect(1).stderr), @r"
    error: cannot write /nonexistent/treekeeper-demo-NAME: No such file or directory (os error 2)
    hint: the demo needs a temporary directory: set TMPDIR to a writable directory
    ");

    let chroot = format!("{}/absent", Server::shared().address());
    assert_snapshot!(stage.treekeeper.run(&["demo", "-z", &chroot]).expect(1).stderr, @r#"
    error[TK1107]: the chroot /absent does not exist
    hint: create the chroot with `create /absent ""` in zkCli.sh or clickhouse-keeper-client, or correct the connection string
    "#);
    stage.assert_left_nothing();
}

#[test]
fn demo_with_keep_stays_usable_until_sigint() {
    let stage = Stage::new();
    let mut demo = Foreground::start(&stage.treekeeper, &["demo", "--keep"]);
    let repository = demo.line_with("  cd ");
    let repository = repository.trim().trim_start_matches("cd ");
    let alias = demo.line_with("  alias treekeeper='");
    let alias = alias
        .trim()
        .trim_start_matches("alias treekeeper=")
        .trim_matches('\'');
    demo.line_with("Edit ");

    let script = format!(
        "cd {repository} && sed 's/workers = 8/workers = 5/' shop.zk > new && mv new shop.zk && \
         git commit -qam More && {alias} plan"
    );
    let output = std::process::Command::new("sh")
        .args(["-c", &script])
        .env("TREEKEEPER_ZOOKEEPER", "127.0.0.1:1")
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .output()
        .unwrap();
    let planned = String::from_utf8(output.stdout).unwrap();
    assert!(planned.contains("workers = 8 -> 5"), "{planned}");

    demo.signal("-INT");
    assert_eq!(demo.finish(), (0, String::new()));
    stage.assert_left_nothing();
}
