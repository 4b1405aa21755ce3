//! Runs git on a dedicated thread, because git calls block and must not delay a session or other tasks.

use std::sync::mpsc::{self, Sender};
use std::thread::{self, JoinHandle};

use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;
use treekeeper_git::Halt;
use treekeeper_model::Failure;

use super::RepositorySource;

/// As large as the stack on which `validate` checks a commit against its schemas.
const STACK_BYTES: usize = 8 << 20;

/// A task for the thread.
type GitTask = Box<dyn FnOnce(&mut RepositorySource) + Send>;

/// A repository whose git runs on its own thread, one task at a time.
///
/// Dropping it terminates the thread after the current task. If git was halted, the drop waits for the thread, so that
/// no git process outlives ours and keeps the mirror's lock.
pub(crate) struct GitThread {
    /// The repository, until git is first needed. Cached results need no thread.
    idle: Option<RepositorySource>,
    /// `None` before the thread starts, and once it is being dropped.
    tasks: Option<Sender<GitTask>>,
    thread: Option<JoinHandle<()>>,
    halt: Halt,
}

impl GitThread {
    /// Returns a thread that starts with its first task.
    pub fn new(source: RepositorySource) -> GitThread {
        GitThread {
            halt: source.halt().clone(),
            idle: Some(source),
            tasks: None,
            thread: None,
        }
    }

    /// Returns the repository if the thread has not started, for lookups that never run git.
    pub fn idle(&self) -> Option<&RepositorySource> {
        self.idle.as_ref()
    }

    fn start(&mut self, mut source: RepositorySource) -> Result<(), Failure> {
        let (tasks, waiting) = mpsc::channel::<GitTask>();
        let thread = thread::Builder::new()
            .name("git".to_owned())
            .stack_size(STACK_BYTES)
            .spawn(move || {
                for task in waiting {
                    task(&mut source);
                }
            })
            .map_err(|error| Failure::new(format!("cannot start a thread for git: {error}")))?;
        self.tasks = Some(tasks);
        self.thread = Some(thread);
        Ok(())
    }

    /// Runs a task on the thread and waits for its result.
    ///
    /// # Errors
    /// Returns the task's error, or fails if the thread can't be started or has died.
    pub async fn run<T: Send + 'static>(
        &mut self,
        task: impl FnOnce(&mut RepositorySource) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        if let Some(source) = self.idle.take() {
            self.start(source)?;
        }

        let (answer, answered) = oneshot::channel();
        let task: GitTask = Box::new(move |source| {
            // The caller may no longer be waiting.
            let _ = answer.send(task(source));
        });

        let died = || Failure::new("the git thread exited unexpectedly");
        let thread = self.tasks.as_ref().ok_or_else(died)?;
        thread.send(task).map_err(|_| died())?;
        answered.await.map_err(|_| died())?
    }

    /// Like [`GitThread::run`], but cancellation stops git.
    ///
    /// # Errors
    /// See [`GitThread::run`]. Also fails if the call is cancelled.
    pub async fn run_until_cancelled<T: Send + 'static>(
        mut self,
        task: impl FnOnce(&mut RepositorySource) -> Result<T, Failure> + Send + 'static,
        cancel: &CancellationToken,
    ) -> Result<T, Failure> {
        let answer = cancel.run_until_cancelled(self.run(task)).await;
        answer.unwrap_or_else(|| {
            self.halt();
            Err(Failure::interrupted_before_writing())
        })
    }

    /// Stops the running git command and all later ones.
    pub fn halt(&self) {
        self.halt.halt();
    }
}

impl Drop for GitThread {
    fn drop(&mut self) {
        self.tasks = None;
        if let Some(thread) = self.thread.take()
            && self.halt.is_halted()
        {
            // The result is ignored: a panic ends the thread too.
            let _ = thread.join();
        }
    }
}
