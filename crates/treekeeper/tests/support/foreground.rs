//! A command that runs until it is signalled: its output is read line by line.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use treekeeper_config::TEST_PACE;

use crate::support::treekeeper::Treekeeper;

/// How long a line, or the end, may take. The demo plays its whole story before one, beside other tests.
const TIME_MAX: Duration = Duration::from_secs(180);

/// The unit of a daemon's fixed pauses in tests, in place of a second.
pub const PACE: Duration = Duration::from_millis(100);

/// A running command; it is killed when it is dropped.
pub struct Foreground {
    child: Child,
    lines: Receiver<String>,
}

impl Foreground {
    /// Starts a command.
    pub fn start(treekeeper: &Treekeeper, arguments: &[&str]) -> Foreground {
        let mut child = paced(treekeeper, arguments)
            .spawn()
            .expect("treekeeper can be started");
        let stdout = child.stdout.take().expect("the output size is a pipe");
        Foreground {
            child,
            lines: lines_of(stdout),
        }
    }

    /// Starts a command whose messages on standard error are read line by line, too.
    pub fn start_with_messages(treekeeper: &Treekeeper, arguments: &[&str]) -> Foreground {
        let (output, input) = std::io::pipe().expect("a pipe");
        let shared = input.try_clone().expect("a pipe can be shared");
        let mut command = paced(treekeeper, arguments);
        let child = command.stdout(shared).stderr(input).spawn();
        Foreground {
            child: child.expect("treekeeper can be started"),
            lines: lines_of(output),
        }
    }

    /// Reads standard output up to the first line that contains these words, and returns it without a daemon's timestamp.
    pub fn line_with(&mut self, words: &str) -> String {
        without_time(&self.line_with_time(words)).to_owned()
    }

    /// The same, as it was printed.
    pub fn line_with_time(&mut self, words: &str) -> String {
        let until = Instant::now() + TIME_MAX;
        loop {
            let rest = until.saturating_duration_since(Instant::now());
            match self.lines.recv_timeout(rest) {
                Ok(line) if line.contains(words) => return line,
                Ok(_) => {}
                Err(_) => panic!("it never said {words:?}, but: {}", self.stderr()),
            }
        }
    }

    /// Returns the number of its process.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal.
    pub fn signal(&self, name: &str) {
        let id = self.child.id().to_string();
        let sent = treekeeper_testkit::runner::kill().args([name, &id]).status();
        assert!(sent.expect("kill is there").success());
    }

    /// Ends it by a signal, and returns every line that wasn't read yet.
    pub fn messages_until_ended(&mut self, signal: &str) -> String {
        self.signal(signal);
        let mut text = String::new();
        while let Ok(line) = self.lines.recv_timeout(TIME_MAX) {
            text = text + &line + "\n";
        }
        text
    }

    /// Waits for the end, and returns the exit code and standard error.
    pub fn finish(mut self) -> (i32, String) {
        let begin = Instant::now();
        let status = loop {
            if let Some(status) = self.child.try_wait().expect("a child can be waited for") {
                break status;
            }
            assert!(begin.elapsed() < TIME_MAX, "it does not end");
            std::thread::sleep(Duration::from_millis(10));
        };
        (status.code().unwrap_or(-1), self.stderr())
    }

    fn stderr(&mut self) -> String {
        let _ = self.child.kill();
        let mut text = String::new();
        if let Some(mut stderr) = self.child.stderr.take() {
            stderr.read_to_string(&mut text).expect("treekeeper prints UTF-8");
        }
        text
    }
}

/// Returns a command whose pauses are short if it is a daemon.
fn paced(treekeeper: &Treekeeper, arguments: &[&str]) -> Command {
    let mut command = treekeeper.command(arguments);
    command.env(TEST_PACE, format!("{}ms", PACE.as_millis()));
    command
}

fn without_time(line: &str) -> &str {
    let timed = line
        .split_once(' ')
        .filter(|(time, _)| time.parse::<jiff::Timestamp>().is_ok());
    timed.map_or(line, |(_, rest)| rest)
}

/// Reads lines as they come.
fn lines_of(output: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || {
        for line in BufReader::new(output).lines() {
            let _ = sender.send(line.expect("treekeeper prints UTF-8"));
        }
    });
    lines
}

impl Drop for Foreground {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
