//! The fetch of a command that will need the newest commit. It runs while the command connects, and asks the other
//! clusters for stored stops.

use std::thread::{self, JoinHandle};

use treekeeper_git::{GitError, GitOptions, Halt, Mirror};
use treekeeper_model::Revision;

/// A fetch in progress. Dropping it stops git.
#[derive(Debug)]
pub struct EarlyFetch {
    pub(super) halt: Halt,
    thread: Option<JoinHandle<Result<Polled, GitError>>>,
}

/// The result of an [`EarlyFetch`].
pub(super) struct Polled {
    pub mirror: Mirror,
    /// The tip, if it has not moved; otherwise the mirror was fetched.
    pub unchanged: Option<Revision>,
}

impl EarlyFetch {
    /// Starts the fetch.
    pub fn begin(options: &GitOptions) -> EarlyFetch {
        let halt = Halt::default();
        let options = GitOptions {
            halt: halt.clone(),
            ..options.clone()
        };
        let opened = Mirror::open(options);
        let thread = thread::Builder::new().name("git".to_owned()).spawn(move || {
            let mut mirror = opened?;
            let unchanged = mirror.poll()?;
            Ok(Polled { mirror, unchanged })
        });
        EarlyFetch {
            halt,
            thread: thread.ok(),
        }
    }

    /// Waits for the result; `None` if the thread has failed, so that the caller must fetch.
    pub(super) fn finish(mut self) -> Option<Result<Polled, GitError>> {
        self.thread.take()?.join().ok()
    }
}

impl Drop for EarlyFetch {
    fn drop(&mut self) {
        // No git process may outlive ours and keep the mirror's lock.
        if let Some(thread) = self.thread.take() {
            self.halt.halt();
            let _ = thread.join();
        }
    }
}
