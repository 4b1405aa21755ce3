//! The cluster lock as kazoo takes it, in a Python process: held once, or competed for repeatedly.

use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// The variable that names a Python that has kazoo.
pub const VARIABLE: &str = "TREEKEEPER_TEST_PYTHON";

const SCRIPT: &str = include_str!("locker.py");
/// Where `scripts/test-python` creates such a Python, below cargo's target directory.
const PYTHON: &str = "venv/bin/python";
/// How far above a test binary the target directory can be: `target/TRIPLE/PROFILE/deps/BINARY`.
const TARGET_DEPTH_MAX: usize = 4;

/// How a contender names its candidate, and which one is first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// `/ZktoolsLocks/,hosts/<hex>-lock--<sequence>`.
    Zktools,
    /// `/hosts-lock/<hex>__lock__<sequence>`.
    Kazoo,
}

impl Style {
    /// Returns the name of this style in `--lock` and in the script.
    pub fn word(self) -> &'static str {
        match self {
            Style::Zktools => "zktools",
            Style::Kazoo => "kazoo",
        }
    }
}

/// A contender that has tried to take the lock once.
pub struct KazooHolder {
    process: Process,
    is_held: bool,
}

impl KazooHolder {
    /// Starts the contender and waits until it knows whether it holds the lock.
    pub fn start(style: Style, connect: &str) -> KazooHolder {
        let mut process = Process::start(&python(), "hold", style, connect);
        let mut word = String::new();
        let output = process.0.stdout.as_mut().expect("the output size is a pipe");
        BufReader::new(output)
            .read_line(&mut word)
            .expect("the output size can be read");
        let is_held = match word.trim() {
            "held" => true,
            "refused" => false,
            other => panic!("the kazoo script said {other:?}; its complaint is above"),
        };
        KazooHolder { process, is_held }
    }

    /// Returns whether it got the lock.
    pub fn is_held(&self) -> bool {
        self.is_held
    }

    /// Makes it release the lock and end.
    pub fn release(self) {
        self.process.end();
    }
}

/// A contender that takes the lock repeatedly, and writes while it holds it.
pub struct KazooRival(Process);

impl KazooRival {
    /// Starts the contender with this Python.
    pub fn start(python: &Path, style: Style, connect: &str) -> KazooRival {
        KazooRival(Process::start(python, "compete", style, connect))
    }

    /// Makes it end, and returns how often it held the lock.
    pub fn end(self) -> usize {
        let said = self.0.end();
        let held = said.trim().parse();
        held.unwrap_or_else(|_| panic!("the kazoo script said {said:?}, no number"))
    }
}

/// The script; it is killed when it is dropped.
struct Process(Child);

impl Process {
    fn start(python: &Path, work: &str, style: Style, connect: &str) -> Process {
        let child = Command::new(python)
            .args(["-c", SCRIPT, work, style.word(), connect])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        Process(child.unwrap_or_else(|error| {
            panic!(
                "{} cannot be started: {error}; scripts/test-python makes it",
                python.display()
            )
        }))
    }

    /// Makes it end, which must be successful, and returns the rest of its output.
    fn end(mut self) -> String {
        drop(self.0.stdin.take());
        let mut said = String::new();
        let output = self.0.stdout.as_mut().expect("the output size is a pipe");
        output
            .read_to_string(&mut said)
            .expect("the output size can be read");
        let status = self.0.wait().expect("a child can be waited for");
        assert!(status.success(), "the kazoo script ended with {status}");
        said
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns a Python that has kazoo; panics with how to get one if there is none.
pub fn python() -> PathBuf {
    if let Some(python) = std::env::var_os(VARIABLE) {
        return python.into();
    }
    let binary = std::env::current_exe().expect("this program has a file");
    binary
        .ancestors()
        .skip(1)
        .take(TARGET_DEPTH_MAX)
        .map(|directory| directory.join(PYTHON))
        .find(|python| python.is_file())
        .unwrap_or_else(|| {
            panic!(
                "this test needs Python with kazoo: run `scripts/test-python`, which makes target/venv, \
                 or set {VARIABLE}"
            )
        })
}
