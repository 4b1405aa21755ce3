//! Gits that stay and answer one question after another: starting a git takes longer than all else that a small change
//! costs.
//!
//! Nothing depends on them: what they don't answer at once is asked of a git of its own.

use std::collections::HashMap;
use std::path::PathBuf;
use std::process::Child;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::object_id::ObjectId;
use super::pipes::{Event, Pipes};
use super::process::{Invocation, Runner, kill_group};

/// How long it may be silent until it is given up.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// How often a silent one is checked.
const POLL: Duration = Duration::from_millis(50);

/// The processes of one mirror, for operations that follow each other.
#[derive(Debug, Default)]
pub struct LastingGits {
    pub(super) cat_file: LastingGit,
    pub(super) diff_tree: LastingGit,
    /// The sizes of the files that were listed last: an object never changes.
    sizes: Mutex<HashMap<ObjectId, u64>>,
}

/// One process; the first question starts it.
#[derive(Debug, Default)]
pub(super) struct LastingGit {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Idle,
    Running(Process),
    /// It ended without a word: git is too old for its arguments, as it is for `cat-file`'s before 2.36.
    Useless,
}

#[derive(Debug)]
struct Process {
    mirror: PathBuf,
    child: Child,
    pipes: Pipes,
    has_answered: bool,
}

impl LastingGit {
    /// Returns what git prints in answer to `question`, up to where it `is_complete`; at most `invocation` allows.
    pub(super) fn ask(
        &self,
        runner: &Runner,
        invocation: &Invocation,
        question: String,
        is_complete: impl Fn(&[u8]) -> bool,
    ) -> Option<Vec<u8>> {
        let question = question.into_bytes();
        let mut state = locked(&self.state);
        if matches!(*state, State::Useless) {
            return None;
        }
        let mut process = match std::mem::take(&mut *state) {
            State::Running(mut process) if Some(process.mirror.as_path()) == invocation.repository => {
                process.pipes.send(question);
                process
            }
            _ => Process::start(runner, invocation, question)?,
        };
        let answer = process.answer(runner, invocation.stdout_bytes_max, is_complete);
        *state = match (&answer, process.has_answered || runner.is_halted()) {
            (Some(_), _) => State::Running(process),
            (None, true) => State::Idle,
            (None, false) => State::Useless,
        };
        answer
    }
}

impl LastingGits {
    /// Returns the sizes that are known, in bytes.
    pub(super) fn sizes(&self) -> MutexGuard<'_, HashMap<ObjectId, u64>> {
        locked(&self.sizes)
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // No thread panics while holding one of these locks.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Process {
    fn start(runner: &Runner, invocation: &Invocation, question: Vec<u8>) -> Option<Process> {
        let mut child = runner.start(invocation).ok()?;
        let pipes = Pipes::new(&mut child, question).ok()?.lasting();
        Some(Process {
            mirror: invocation.repository?.to_owned(),
            child,
            pipes,
            has_answered: false,
        })
    }

    fn answer(
        &mut self,
        runner: &Runner,
        bytes_max: u64,
        is_complete: impl Fn(&[u8]) -> bool,
    ) -> Option<Vec<u8>> {
        let mut answer = Vec::new();
        let mut spoke = Instant::now();
        while !is_complete(&answer) {
            match self.pipes.next(POLL).ok()? {
                Event::Stdout(bytes) => {
                    self.has_answered = true;
                    answer.extend_from_slice(bytes);
                    spoke = Instant::now();
                }
                Event::Quiet if runner.is_halted() || spoke.elapsed() >= SILENCE_MAX => return None,
                Event::Stderr(_) | Event::Moved | Event::Quiet => {}
            }
            if self.pipes.are_closed() || answer.len() as u64 > bytes_max {
                return None;
            }
        }
        Some(answer)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        kill_group(&mut self.child);
    }
}
