//! Runs every command of a page of the manual, in order, and compares its output with the page.
//!
//! A `console` block holds commands after `$ ` (continued after `> `), their output, and `[exit code N]` if that is not 0.
//! A `diff` block edits a file, and other blocks can create one (see `page_files`).
//! The output omits `INFO` lines, unless the page shows one.
//! Two kinds of comments are hidden from readers: `<!-- zookeeper: ... -->` is an action of another client (see
//! `meanwhile`), and `<!-- setup: ... -->` is a shell command that must succeed, in which `await COMMAND` repeats a
//! command until it does. `TREEKEEPER_WRITE_DOCS=1` writes the output into the page, to be reviewed before the commit.
//! It never writes an exit code, since only the author knows which commands are meant to fail.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU8, Ordering};

use treekeeper_testkit::wire::client::named_chroot_on;
use treekeeper_zookeeper::{Acl, Permissions};

use super::fixture::Fixture;
use super::other_client::{OtherClient, wait};
use super::page_files::FileBlock;
use super::server::Server;

/// What the page shows instead of text that differs from run to run.
const ZOOKEEPER: &str = "zk1:2181/prod";
const URL: &str = "git@git.example.com:ops/trees.git";
const ACTOR: &str = "ada@ops-1";
const CANDIDATE: &str = "0123456789abcdef0123456789abcdef-lock--0000000015";

/// The addresses that the tutorials listen on.
pub const PRACTICE_ADDRESSES: [&str; 4] = [
    "127.0.0.1:2182",
    "127.0.0.1:2183",
    "127.0.0.1:2184",
    "127.0.0.1:7070",
];

/// Defines the shell function that waits for a command to succeed.
const AWAIT: &str = r#"await() { timeout 60 sh -c 'until "$@"; do sleep 0.1; done' sh "$@"; }"#;

/// A part of the page.
enum Chunk {
    /// Lines that are only read.
    Text(String),
    /// An action of another client.
    Meanwhile(String),
    /// A hidden shell command.
    Setup(String),
    /// The effect of the block before it, whose lines are text.
    File(FileBlock),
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
    let mut file: Option<FileBlock> = None;
    let mut caption = "";
    for line in page.lines() {
        if let Some(language) = line.strip_prefix("```") {
            in_console = language == "console";
            chunks.push(Chunk::Text(line.to_owned()));
            chunks.extend(file.take().map(Chunk::File));
            if !language.is_empty() {
                file = FileBlock::below(caption, language);
            }
            caption = "";
        } else if let Some(file) = &mut file {
            file.text += &format!("{line}\n");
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
        } else if let Some(command) = line.strip_prefix("<!-- setup: ") {
            chunks.push(Chunk::Setup(command.strip_suffix(" -->").unwrap().to_owned()));
        } else {
            if !line.is_empty() {
                caption = line;
            }
            chunks.push(Chunk::Text(line.to_owned()));
        }
    }
    chunks
}

/// The operator's shell, in which the commands of a page run.
pub struct Shell {
    pub fixture: Fixture,
    /// Sessions that end only with the test.
    others: Vec<OtherClient>,
    /// The name of the last lock candidate that another client made.
    candidate: String,
    pub home: PathBuf,
    /// Texts of the page, each with what it stands for in this run.
    pub names: Vec<(&'static str, String)>,
    /// Whether the application has another version than on the page, so that commit ids and indentation may differ.
    pub is_other_version: bool,
    /// The shell's working directory after the last command of the page.
    pub directory: PathBuf,
    /// The `export` and `unset` commands so far.
    variables: String,
}

impl Shell {
    pub fn new() -> Shell {
        // The sizes of transactions in the pages count the name of the chroot, so its length is fixed.
        static SHELLS: AtomicU8 = AtomicU8::new(0);
        let number = SHELLS.fetch_add(1, Ordering::Relaxed);
        let name = String::from_iter([b'd' + number / 26, b'a' + number % 26].map(char::from));
        Shell::on(&named_chroot_on(&Server::shared().address(), &name))
    }

    pub fn on(connect: &str) -> Shell {
        let fixture = Fixture::builder().on(connect).build();
        let repository = &fixture.repository;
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
        Shell {
            others: Vec::new(),
            candidate: CANDIDATE.to_owned(),
            directory: home.join("trees"),
            home,
            names: Vec::new(),
            is_other_version: false,
            variables: String::new(),
            fixture,
        }
    }

    /// Removes the repository from the machine configuration, which then has only the cluster.
    pub fn forget_repository(&mut self) -> &mut Shell {
        let text = format!("zookeeper = \"{}\"\n", self.fixture.connect());
        fs::write(self.home.join(".config/treekeeper/treekeeper.toml"), text).unwrap();
        self
    }

    /// Runs an action of another client: `create PATH [DATA]`, `set PATH DATA`, `delete PATH`, `deleteall PATH`,
    /// `candidate PREFIX [DATA]` (of a lock; its session stays open), `restrict PATH` (only loopback may write).
    fn meanwhile(&mut self, words: &str) {
        let mut words = words.splitn(3, ' ');
        let (verb, path) = (words.next().unwrap(), words.next().unwrap());
        let data = words.next().unwrap_or_default().as_bytes();
        match verb {
            "create" => self.fixture.session().create(path, data),
            "set" => {
                self.fixture.session().set(path, data);
            }
            "delete" => self.fixture.session().delete(path),
            "deleteall" => self.delete_all(path),
            "restrict" => {
                let acl = [
                    Acl::anyone(Permissions::READ),
                    Acl::new(Permissions::ALL, "ip", "127.0.0.1"),
                ];
                wait(self.fixture.session().client().set_acl(path, &acl, -1)).unwrap();
            }
            "candidate" => {
                let other = OtherClient::connect(self.fixture.connect());
                let made = other.create_candidate(path, data);
                made.rsplit('/').next().unwrap().clone_into(&mut self.candidate);
                self.others.push(other);
            }
            other => panic!("unknown action {other}"),
        }
    }

    /// Deletes a subtree; of `/`, only the children.
    fn delete_all(&self, path: &str) {
        for child in self.fixture.session().children(path) {
            self.delete_all(&format!("{}/{child}", path.trim_end_matches('/')));
        }
        if path != "/" {
            self.fixture.session().delete(path);
        }
    }

    /// Creates or edits a file as a block of the page shows.
    fn apply(&self, block: &FileBlock) {
        let file = match block.path.strip_prefix("~/") {
            Some(path) => self.home.join(path),
            None => self.directory.join(&block.path),
        };
        block.apply(&file, &self.with_real_names(&block.text));
    }

    /// Replaces the page's names by this run's.
    fn with_real_names(&self, text: &str) -> String {
        let text = text
            .replace(CANDIDATE, &self.candidate)
            .replace(ZOOKEEPER, self.fixture.connect())
            .replace(URL, &self.fixture.repository.url());
        let names = self.names.iter();
        names.fold(text, |text, (shown, real)| text.replace(shown, real))
    }

    /// Runs a command of the page in a shell, and returns what it prints, both streams in the order of their
    /// output, and its exit code.
    pub fn run(&mut self, command: &str) -> (String, i32) {
        let command = self.with_real_names(command);
        let path = std::env::var("PATH").unwrap_or_default();
        let bin = self.fixture.repository.place("bin");
        let left = self.home.join("left-in");
        if command.starts_with("export ") || command.starts_with("unset ") {
            self.variables += &format!("{command}\n");
        }
        let script = format!(
            "{}{{ {command}\n}} 2>&1; code=$?; pwd > '{}'; exit $code",
            self.variables,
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
            .replace(self.fixture.connect(), ZOOKEEPER)
            .replace(&self.fixture.repository.url(), URL)
            .replace(self.home.to_str().unwrap(), "~")
            // `status` omits the name of a machine if it is long.
            .replace(" by ada, ", &format!(" by {ACTOR}, "));
        let names = self.names.iter();
        let text = names.fold(text, |text, (shown, real)| text.replace(real, shown));
        let text = with_quick_syncs(&held_for_no_time(&text));
        let words = text.split_inclusive(|end: char| end.is_whitespace() || "(),;'\"`".contains(end));
        words.map(replaced_word).collect()
    }
}

impl Drop for Shell {
    /// Ends the daemons that a broken page has left running.
    fn drop(&mut self) {
        for file in ["serve.pid", "agents.pid", "dev-server.pid", "stages.pid"] {
            let ids = fs::read_to_string(self.home.join(file)).unwrap_or_default();
            for id in ids.lines() {
                let _ = treekeeper_testkit::runner::kill().arg(id).status();
            }
        }
    }
}

/// Replaces the duration in each line of `history`, which follows the counts of changes.
fn with_quick_syncs(text: &str) -> String {
    let quick = |line: &str| {
        let mut cells = Vec::from_iter(line.split("  "));
        let counts = cells
            .iter()
            .position(|cell| cell.starts_with('+') && cell.contains(" ~"));
        if let Some(duration) = counts.and_then(|place| cells.get_mut(place + 1)) {
            *duration = "40ms";
        }
        cells.join("  ")
    };
    text.split_inclusive('\n').map(quick).collect()
}

/// Replaces how long the lock was held when a sync was refused.
fn held_for_no_time(text: &str) -> String {
    let held = text.split_once(") for ");
    match held.and_then(|(before, span)| {
        Some((
            before,
            span.trim_start_matches(char::is_numeric).strip_prefix('s')?,
        ))
    }) {
        Some((before, after)) => format!("{before}) for 0s{after}"),
        None => text.to_owned(),
    }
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
    } else if core.starts_with("0x") && core.len() > 10 {
        "0x1000000abcd0001".to_owned()
    } else if core.len() == 8 && core.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        // The new secret's hash ends the line, and is another one.
        if end.starts_with(')') {
            "5e6f7a8b".to_owned()
        } else {
            "1a2b3c4d".to_owned()
        }
    } else if core.starts_with("127.0.0.1:") && !PRACTICE_ADDRESSES.contains(&core) {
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

/// Returns the words of a text that are not short commit ids, or ranges of them.
fn without_ids(text: &str) -> Vec<&str> {
    let is_id = |word: &str| word.len() == 12 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.split_whitespace()
        .filter(|word| !word.trim_end_matches([':', ',']).split("..").all(is_id))
        .collect()
}

/// Returns the output of a command without its `INFO` lines.
fn without_info(output: &str) -> String {
    let lines = output.split_inclusive('\n');
    lines.filter(|line| !line.starts_with("INFO ")).collect()
}

/// Runs every command of a page.
pub fn play(path: &str, shell: &mut Shell, commands_min: usize) {
    let page = read_page(path);
    play_text(path, &page, shell, commands_min);
}

/// Runs every command below a second-level heading.
pub fn play_section(path: &str, heading: &str, shell: &mut Shell) {
    play_text(path, &section(path, heading), shell, 0);
}

/// Runs each second-level section that has commands in a new shell.
pub fn play_each_section(path: &str, new_shell: impl Fn() -> Shell) {
    let page = read_page(path);
    let headings = page.lines().filter_map(|line| line.strip_prefix("## "));
    let with_commands =
        Vec::from_iter(headings.filter(|heading| section(path, heading).contains("```console")));
    assert!(!with_commands.is_empty(), "{path} has no commands");
    for heading in with_commands {
        play_section(path, heading, &mut new_shell());
    }
}

/// Runs the commands of a section only for their effect, on a cluster with which they print other numbers.
pub fn set_up_from(path: &str, heading: &str, shell: &mut Shell) {
    for chunk in chunks(&section(path, heading)) {
        match chunk {
            Chunk::Command { lines, exit_code, .. } => {
                let (printed, code) = shell.run(&lines.join("\n"));
                assert_eq!(code, exit_code, "{lines:?}\n{printed}");
            }
            Chunk::File(block) => shell.apply(&block),
            Chunk::Text(_) | Chunk::Meanwhile(_) | Chunk::Setup(_) => {}
        }
    }
}

fn section(path: &str, heading: &str) -> String {
    let page = read_page(path);
    let start = page.find(&format!("\n## {heading}\n")).expect(heading);
    let rest = &page[start + 1..];
    let end = rest.find("\n## ").unwrap_or(rest.len());
    rest[..end].to_owned()
}

/// Guards the pages, since several tests can rewrite sections of the same one.
static PAGES: Mutex<()> = Mutex::new(());

fn read_page(path: &str) -> String {
    let _guard = PAGES.lock().unwrap();
    fs::read_to_string(path).unwrap()
}

fn play_text(path: &str, text: &str, shell: &mut Shell, commands_min: usize) {
    let mut written = String::new();
    let (mut commands, mut different) = (0, Vec::new());
    for chunk in chunks(text) {
        match chunk {
            Chunk::Text(line) => written.push_str(&format!("{line}\n")),
            Chunk::File(block) => shell.apply(&block),
            Chunk::Meanwhile(words) => {
                shell.meanwhile(&words);
                written.push_str(&format!("<!-- zookeeper: {words} -->\n"));
            }
            Chunk::Setup(command) => {
                let (printed, code) = shell.run(&format!("{AWAIT}\n{command}"));
                assert_eq!(code, 0, "{path}: {command}\n{printed}");
                written.push_str(&format!("<!-- setup: {command} -->\n"));
            }
            Chunk::Command {
                lines,
                printed,
                exit_code,
            } => {
                commands += 1;
                let (now, code) = shell.run(&lines.join("\n"));
                let now = if printed.contains("INFO ") {
                    now
                } else {
                    without_info(&now)
                };
                let command = format!("$ {}", lines.join("\n> "));
                if code != exit_code {
                    different.push(format!(
                        "{command}\n{now}--- exit code {code}, meant is {exit_code}"
                    ));
                } else if now != printed
                    && !(shell.is_other_version && without_ids(&now) == without_ids(&printed))
                {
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
        let _guard = PAGES.lock().unwrap();
        let page = fs::read_to_string(path).unwrap();
        fs::write(Path::new(path), page.replacen(text, &written, 1)).unwrap();
    }
    assert!(commands > commands_min, "only {commands} commands were found");
    let is_rewritten = std::env::var_os("TREEKEEPER_WRITE_DOCS").is_some();
    different.retain(|fault| !is_rewritten || fault.contains("--- exit code"));
    assert!(different.is_empty(), "{path}: {}", different.join("\n"));
}
