//! Runs the treekeeper of this build, with its ZooKeeper and its repository.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::ops::Deref;
use std::path::Path;
use std::process::Command;

use rustix::fs::{Mode, OFlags};
use rustix::pty::{self, OpenptFlags};
use rustix::termios::{Winsize, tcsetwinsize};
use treekeeper_testkit::runner::Runner;
pub use treekeeper_testkit::runner::{Output, Running};

/// Ctrl-D.
const END_OF_INPUT: char = '\x04';

/// The binary under test and the settings of its runs.
pub struct Treekeeper(Runner);

impl Treekeeper {
    /// Uses this connect string and this repository in every run.
    pub fn new(connect: &str, repository: impl AsRef<Path>) -> Treekeeper {
        let url = repository.as_ref().display().to_string();
        Treekeeper::without_repository(connect).with_environment("TREEKEEPER_GIT_URL", &url)
    }

    /// Uses this connect string in every run, for commands that need no git.
    pub fn without_repository(connect: &str) -> Treekeeper {
        Treekeeper::offline().with_environment("TREEKEEPER_ZOOKEEPER", connect)
    }

    /// Sets nothing, for commands that need neither.
    pub fn offline() -> Treekeeper {
        Treekeeper(Runner::new(env!("CARGO_BIN_EXE_treekeeper")))
    }

    /// Puts more arguments before every command.
    pub fn with(self, arguments: &[&str]) -> Treekeeper {
        Treekeeper(self.0.with(arguments))
    }

    /// Sets an environment variable for every run.
    pub fn with_environment(self, name: &str, value: &str) -> Treekeeper {
        Treekeeper(self.0.with_environment(name, value))
    }

    /// Writes the user's configuration file.
    pub fn configure(&self, text: &str) {
        let directory = self.home().join(".config/treekeeper");
        fs::create_dir_all(&directory).expect("the home directory can be written to");
        fs::write(directory.join("treekeeper.toml"), text).expect("the home directory can be written to");
    }

    /// Returns a shell that runs a script in the environment of this program, with the program in `PATH`.
    pub fn shell(&self, script: &str) -> Command {
        let own = self.command(&[]);
        let directory = Path::new(own.get_program()).parent().unwrap();
        let path = format!("{}:{}", directory.display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("bash");
        shell
            .args(["-ec", script])
            .current_dir(self.home())
            .env_clear()
            .envs(own.get_envs().filter_map(|(name, value)| Some((name, value?))))
            .env("PATH", path);
        shell
    }

    /// Runs a command on a terminal of 80 columns at which `typed` is entered; returns its exit code and the screen.
    pub fn run_on_terminal(&self, words: &str, typed: &str) -> (Option<i32>, String) {
        let mut screen = File::from(pty::openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap());
        rustix::io::fcntl_setfd(&screen, rustix::io::FdFlags::CLOEXEC).unwrap();
        pty::grantpt(&screen).unwrap();
        pty::unlockpt(&screen).unwrap();
        let name = pty::ptsname(&screen, Vec::new()).unwrap();
        let terminal = rustix::fs::open(
            name,
            OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC,
            Mode::empty(),
        )
        .unwrap();
        let size = Winsize {
            ws_row: 24,
            ws_col: 80,
            ws_xpixel: 0,
            ws_ypixel: 0,
        };
        tcsetwinsize(&terminal, size).unwrap();
        write!(screen, "{typed}{END_OF_INPUT}").unwrap();

        let mut child = self
            .command(&words.split(' ').collect::<Vec<_>>())
            .stdin(terminal.try_clone().unwrap())
            .stdout(terminal.try_clone().unwrap())
            .stderr(terminal)
            .spawn()
            .expect("treekeeper can be started");

        // Reading ends with an error once the program has closed the terminal.
        let mut shown = Vec::new();
        let _ = screen.read_to_end(&mut shown);
        (
            child.wait().unwrap().code(),
            String::from_utf8_lossy(&shown).into_owned(),
        )
    }
}

impl Deref for Treekeeper {
    type Target = Runner;

    fn deref(&self) -> &Runner {
        &self.0
    }
}
