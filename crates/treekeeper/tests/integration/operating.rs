//! Runs every command of README.md and the manual, in order, and compares its output with the page.
//!
//! A block of `console` holds commands after `$ ` (continued after `> `), what they print, and `[exit code
//! N]` where that isn't 0. A comment `<!-- zookeeper: ... -->` is what another client does to the cluster
//! meanwhile; see `meanwhile`. `TREEKEEPER_WRITE_DOCS=1` writes the output into the page, to be reviewed
//! before the commit. It never writes an exit code: who writes the page says which commands are meant to fail.

// A broken story must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU8, Ordering};

use treekeeper_testkit::wire::client::named_chroot_on;

use crate::support::other_client::OtherClient;
use crate::support::repository::Repository;
use crate::support::server::Server;

const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs");
/// The pages that share one cluster, in the order of their story.
const GUIDES: [&str; 11] = [
    "how-to/tree-files.md",
    "runbooks/mass-delete.md",
    "how-to/saved-plans.md",
    "runbooks/all-stop.md",
    "runbooks/drift.md",
    "how-to/protect.md",
    "runbooks/rollback.md",
    "runbooks/stuck-lock.md",
    "how-to/pull-requests.md",
    "how-to/serve.md",
    "how-to/canary.md",
];
const README: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../README.md");
const AGENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/agent.md");
const CI: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/ci.md");
const ADOPTING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/adopting.md");

/// What the page shows instead of text that differs from run to run.
const ZOOKEEPER: &str = "zk1:2181/prod";
const URL: &str = "git@git.example.com:ops/trees.git";
const ACTOR: &str = "ada@ops-1";
const CANDIDATE: &str = "0123456789abcdef0123456789abcdef-lock--0000000015";

/// A part of the page.
enum Chunk {
    /// Lines that are only read.
    Text(String),
    /// An action of another client.
    Meanwhile(String),
    /// A command, what it prints, and how it is meant to end.
    Command {
        lines: Vec<String>,
        printed: String,
        exit_code: i32,
    },
}

/// Returns the exit code that a line such as `[exit code 3]` names.
fn exit_code_in(line: &str) -> Option<i32> {
    line.strip_prefix("[exit code ")?.strip_suffix(']')?.parse().ok()
}

fn chunks(page: &str) -> Vec<Chunk> {
    let mut chunks = Vec::new();
    let mut in_console = false;
    for line in page.lines() {
        if line.starts_with("```") {
            in_console = line == "```console";
            chunks.push(Chunk::Text(line.to_owned()));
        } else if let Some(command) = line.strip_prefix("$ ").filter(|_| in_console) {
            chunks.push(Chunk::Command {
                lines: vec![command.to_owned()],
                printed: String::new(),
                exit_code: 0,
            });
        } else if in_console {
            let Some(Chunk::Command {
                lines,
                printed,
                exit_code,
            }) = chunks.last_mut()
            else {
                panic!("a console begins with a command: {line}");
            };
            match (line.strip_prefix("> "), exit_code_in(line)) {
                (Some(more), _) if printed.is_empty() => lines.push(more.to_owned()),
                (_, Some(code)) => *exit_code = code,
                _ => printed.push_str(&format!("{line}\n")),
            }
        } else if let Some(done) = line.strip_prefix("<!-- zookeeper: ") {
            chunks.push(Chunk::Meanwhile(done.strip_suffix(" -->").unwrap().to_owned()));
        } else {
            chunks.push(Chunk::Text(line.to_owned()));
        }
    }
    chunks
}

/// The operator's machine, and the cluster.
struct Desk {
    session: OtherClient,
    /// Sessions that end only with the test.
    others: Vec<OtherClient>,
    /// The name of the last lock candidate that another client made.
    candidate: String,
    connect: String,
    repository: Repository,
    home: PathBuf,
    /// The shell's working directory after the last command of the page.
    directory: PathBuf,
}

impl Desk {
    fn new() -> Desk {
        // The sizes of transactions in the pages count the name of the chroot, so its length is fixed.
        static DESKS: AtomicU8 = AtomicU8::new(0);
        let name = format!("d{}", char::from(b'a' + DESKS.fetch_add(1, Ordering::Relaxed)));
        let connect = named_chroot_on(&Server::shared().address(), &name);
        let repository = Repository::new();
        repository.git(&["config", "receive.denyCurrentBranch", "updateInstead"]);
        repository.git(&["commit", "--quiet", "--allow-empty", "-m", "Trees"]);
        let home = repository.home();
        std::os::unix::fs::symlink(
            env!("CARGO_BIN_EXE_treekeeper"),
            repository.place("bin").join("treekeeper"),
        )
        .unwrap();
        let configuration = home.join(".config/treekeeper");
        fs::create_dir_all(&configuration).unwrap();
        let text = format!(
            "zookeeper = \"{connect}\"\n\n[git]\nurl = \"{}\"\n",
            repository.url()
        );
        fs::write(configuration.join("treekeeper.toml"), text).unwrap();
        repository.git(&[
            "clone",
            "--quiet",
            &repository.url(),
            home.join("trees").to_str().unwrap(),
        ]);
        Desk {
            session: OtherClient::connect(&connect),
            others: Vec::new(),
            candidate: CANDIDATE.to_owned(),
            directory: home.join("trees"),
            home,
            connect,
            repository,
        }
    }

    /// Runs an action of another client: `create PATH [DATA]`, `set PATH DATA`, `delete PATH`, `converge
    /// HOST` (to the version of `/hosts`), `candidate PREFIX [DATA]` (of a lock; its session stays open).
    fn meanwhile(&mut self, words: &str) {
        let mut words = words.splitn(3, ' ');
        let (verb, path) = (words.next().unwrap(), words.next().unwrap());
        let data = words.next().unwrap_or_default().as_bytes();
        match verb {
            "create" => self.session.create(path, data),
            "set" => {
                self.session.set(path, data);
            }
            "delete" => self.session.delete(path),
            "candidate" => {
                let other = OtherClient::connect(&self.connect);
                let made = other.create_candidate(path, data);
                made.rsplit('/').next().unwrap().clone_into(&mut self.candidate);
                self.others.push(other);
            }
            "converge" => {
                let version = &self.session.json("/hosts")["version"];
                let data = serde_json::json!({ "version": version }).to_string();
                self.session.set(path, data.as_bytes());
            }
            other => panic!("nobody knows how to {other}"),
        }
    }

    /// Runs a command of the page in a shell, and returns what it prints, both streams in the order of their
    /// output, and its exit code.
    fn run(&mut self, command: &str) -> (String, i32) {
        let command = command.replace(CANDIDATE, &self.candidate);
        let path = std::env::var("PATH").unwrap_or_default();
        let bin = self.repository.place("bin");
        let left = self.home.join("left-in");
        let script = format!(
            "{{ {command}\n}} 2>&1; code=$?; pwd > '{}'; exit $code",
            left.display()
        );
        let output = Command::new("sh")
            .args(["-c", &script])
            .current_dir(&self.directory)
            .env_clear()
            .env("PATH", format!("{}:{path}", bin.display()))
            .env("HOME", &self.home)
            .env("USER", "ada")
            .env("LC_ALL", "C.UTF-8")
            .env("COLUMNS", "100")
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .envs(["AUTHOR", "COMMITTER"].into_iter().flat_map(|who| {
                [
                    (format!("GIT_{who}_NAME"), "Ada"),
                    (format!("GIT_{who}_EMAIL"), "ada@example.com"),
                    (format!("GIT_{who}_DATE"), "2026-01-02T03:04:05+01:00"),
                ]
            }))
            .output()
            .unwrap();
        self.directory = PathBuf::from(fs::read_to_string(left).unwrap().trim_end());
        let mut printed = self.replaced(&String::from_utf8(output.stdout).unwrap());
        if !printed.is_empty() && !printed.ends_with('\n') {
            printed.push('\n');
        }
        (printed, output.status.code().unwrap())
    }

    /// Replaces this run's names by the page's.
    fn replaced(&self, text: &str) -> String {
        let text = text
            .replace(&self.candidate, CANDIDATE)
            .replace(&self.connect, ZOOKEEPER)
            .replace(&self.repository.url(), URL)
            .replace(self.home.to_str().unwrap(), "~");
        let text = held_for_no_time(&text);
        let words = text.split_inclusive(|end: char| end.is_whitespace() || "(),;'\"`".contains(end));
        words.map(replaced_word).collect()
    }
}

impl Drop for Desk {
    /// Ends the daemons that a broken page has left running.
    fn drop(&mut self) {
        for file in ["serve.pid", "agents.pid"] {
            let ids = fs::read_to_string(self.home.join(file)).unwrap_or_default();
            for id in ids.lines() {
                let _ = Command::new("kill").arg(id).status();
            }
        }
    }
}

/// Replaces how long the lock was held when a sync was refused.
fn held_for_no_time(text: &str) -> String {
    let held = text.split_once(") for ");
    match held.and_then(|(before, span)| Some((before, span.split_once(" s")?.1))) {
        Some((before, after)) => format!("{before}) for 0 s{after}"),
        None => text.to_owned(),
    }
}

/// Returns whether a word is the duration of a sync.
fn is_duration(word: &str) -> bool {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let number = word.strip_suffix('s').and_then(|number| number.split_once('.'));
    number.is_some_and(|(whole, part)| digits(whole) && digits(part))
}

/// Replaces a time, an age, a session, an address, a person at a machine, a candidate's unique name, or a
/// secret's hash.
fn replaced_word(word: &str) -> String {
    let core = word.trim_end_matches(|end: char| end.is_whitespace() || "(),;'\"`:.".contains(end));
    let end = &word[core.len()..];
    let is_time = matches!(core.len(), 20 | 24) && core.ends_with('Z') && core.as_bytes()[10] == b'T';
    let is_hex = |text: &str| text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_age = core
        .strip_suffix(['s', 'm', 'h'])
        .is_some_and(|digits| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()));
    let core = if is_time {
        format!(
            "2026-01-02T03:04:05{}Z",
            if core.len() == 24 { ".678" } else { "" }
        )
    } else if core.starts_with("0x") && end.starts_with(')') {
        "0x2a".to_owned()
    } else if is_duration(core) {
        // As wide as the others, so that the columns stay.
        "0.01s".to_owned()
    } else if core.starts_with("0x") && core.len() > 10 {
        "0x1000000abcd0001".to_owned()
    } else if core.len() == 8 && core.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        // The new secret's hash ends the line, and is another one.
        match end.starts_with(')') {
            true => "5e6f7a8b".to_owned(),
            false => "1a2b3c4d".to_owned(),
        }
    } else if core.starts_with("127.0.0.1:") {
        "192.0.2.7:40312".to_owned()
    } else if core.starts_with("http://127.0.0.1:") {
        "http://127.0.0.1:7070".to_owned()
    } else if is_age {
        "12m".to_owned()
    } else if core.starts_with("ada@") && !core.ends_with(".com") {
        ACTOR.to_owned()
    } else {
        core.split('/')
            .map(|name| match name.split_once('-') {
                Some((id, rest)) if is_hex(id) => format!("0123456789abcdef0123456789abcdef-{rest}"),
                _ => name.to_owned(),
            })
            .collect::<Vec<_>>()
            .join("/")
    };
    format!("{core}{end}")
}

#[test]
fn every_command_of_the_guides_and_runbooks_does_what_the_page_says() {
    let mut desk = Desk::new();
    for page in GUIDES {
        play(&format!("{MANUAL}/{page}"), &mut desk, 3);
    }
}

#[test]
fn every_command_of_the_tutorial_does_what_the_page_says() {
    play(&format!("{MANUAL}/tutorial.md"), &mut Desk::new(), 6);
}

#[test]
fn every_command_of_the_page_on_ci_does_what_the_page_says() {
    let mut desk = Desk::new();
    desk.run(
        "printf '/crm : jvm app\n  password = %s\n  threads = 3\n  /providers\n    /blue\n    /green\n' \"'hunter2'\" > crm.zk",
    );
    desk.run("git add . && git commit --quiet --message Trees && git push --quiet");
    play(CI, &mut desk, 10);
}

#[test]
fn every_command_of_the_readme_does_what_it_says() {
    play(README, &mut Desk::new(), 6);
}

/// The commands of README.md that build or install, and what runs the same.
const ELSEWHERE: [(&str, &str); 5] = [
    (
        "make demo",
        "crates/treekeeper/tests/integration/command_line/demo.rs",
    ),
    ("make test", "scripts/test"),
    (
        "make package",
        "crates/treekeeper/tests/integration/command_line/package.rs",
    ),
    (
        "sudo apt install ./target/debian/treekeeper_*.deb",
        "crates/treekeeper/tests/integration/command_line/package.rs",
    ),
    (
        "cargo install --path crates/treekeeper --locked",
        "scripts/package",
    ),
];

#[test]
fn the_readme_has_no_command_that_nothing_runs() {
    let page = fs::read_to_string(README).unwrap();
    let blocks = page
        .split("```sh\n")
        .skip(1)
        .filter_map(|rest| rest.split("```").next());
    let commands: Vec<&str> = blocks
        .flat_map(str::lines)
        .map(|line| line.split("  #").next().unwrap_or(line).trim())
        .collect();
    assert_eq!(commands, ELSEWHERE.map(|(command, _)| command));
    for (command, runner) in ELSEWHERE {
        let runner = Path::new(README).with_file_name(runner);
        assert!(runner.exists(), "{command}: {}", runner.display());
    }
}

#[test]
fn every_command_of_the_page_on_agents_does_what_the_page_says() {
    let mut desk = Desk::new();
    let shop = "/main\n  host = 'db-1'\n/shop\n  port = 8080\n  /database\n    host => /main\n    pool = 5\n";
    fs::write(desk.directory.join("shop.zk"), shop).unwrap();
    let template = "listen {{ port }}\ndatabase {{ children.database.host }} {{ children.database.pool }}\n";
    fs::write(desk.home.join("shop.conf.jinja"), template).unwrap();
    fs::write(
        desk.home.join("deploy"),
        "#!/bin/sh\necho installing $TREEKEEPER_VERSION\n",
    )
    .unwrap();
    desk.run("chmod +x ~/deploy && git add . && git commit --quiet --message Shop && git push --quiet");
    play(AGENT, &mut desk, 25);
}

#[test]
fn every_command_of_the_page_on_adoption_does_what_the_page_says() {
    play(ADOPTING, &mut Desk::new(), 12);
}

#[test]
fn the_workflow_runs_no_command_that_the_page_does_not_run() {
    let page = fs::read_to_string(CI).unwrap();
    let run: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("$ ")).collect();
    let in_workflow: Vec<&str> = page
        .lines()
        .filter_map(|line| line.trim_start().strip_prefix("- run: "))
        .collect();
    assert!(in_workflow.len() > 4, "{in_workflow:?}");
    // These steps write to files of the runner; the tests of the package run the installation script.
    let is_for_the_runner = |command: &str| command.contains(r#">> "$GITHUB_"#);
    for command in in_workflow {
        assert!(run.contains(&command) || is_for_the_runner(command), "{command}");
    }
    let jobs: Vec<&str> = page.split("    runs-on: ").skip(1).collect();
    assert_eq!(jobs.len(), 3);
    for job in jobs {
        let (before, _) = job.split_once("- run: treekeeper ").unwrap();
        assert!(before.contains("- run: sh ci/install-treekeeper "), "{job}");
    }
}

/// Runs every command of a page.
fn play(path: &str, desk: &mut Desk, commands_min: usize) {
    let page = fs::read_to_string(path).unwrap();
    let mut written = String::new();
    let (mut commands, mut different) = (0, Vec::new());
    for chunk in chunks(&page) {
        match chunk {
            Chunk::Text(line) => written.push_str(&format!("{line}\n")),
            Chunk::Meanwhile(words) => {
                desk.meanwhile(&words);
                written.push_str(&format!("<!-- zookeeper: {words} -->\n"));
            }
            Chunk::Command {
                lines,
                printed,
                exit_code,
            } => {
                commands += 1;
                let (now, code) = desk.run(&lines.join("\n"));
                let command = format!("$ {}", lines.join("\n> "));
                if code != exit_code {
                    different.push(format!(
                        "{command}\n{now}--- exit code {code}, meant is {exit_code}"
                    ));
                } else if now != printed {
                    different.push(format!("{command}\n{now}--- the page says:\n{printed}"));
                }
                written.push_str(&format!("{command}\n{now}"));
                if exit_code != 0 {
                    written.push_str(&format!("[exit code {exit_code}]\n"));
                }
            }
        }
    }
    if std::env::var_os("TREEKEEPER_WRITE_DOCS").is_some() {
        fs::write(Path::new(path), written).unwrap();
    }
    assert!(commands > commands_min, "only {commands} commands were found");
    let is_rewritten = std::env::var_os("TREEKEEPER_WRITE_DOCS").is_some();
    different.retain(|fault| !is_rewritten || fault.contains("--- exit code"));
    assert!(different.is_empty(), "{path}: {}", different.join("\n"));
}
