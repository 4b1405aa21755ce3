//! Reads files from git: a bare mirror maintained by the git command, one commit at a time.
//!
//! This crate knows nothing of the tree language, the gates, the status or ZooKeeper. It never creates a work tree:
//! files are read from the object store at a commit that was resolved once.
//!
//! Start with [`Mirror`] and its [`GitOptions`]. [`UserClone`] is the clone that a command runs in.
//!
//! All text from a repository (names, subjects, branch names, git's output) is untrusted.
//! Messages of [`GitError`] are already escaped; [`CommitMetadata`] is not: print it through [`escape`].

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod address;
mod below;
mod blame;
mod blob_cache;
mod blobs;
mod branch;
mod changes;
mod clone;
mod committed;
mod complaint;
mod credentials;
mod directory;
mod environment;
mod error;
mod failure;
mod halt;
mod history;
mod holder;
mod listing;
pub mod local_commits;
mod mask;
mod mirror;
mod object_id;
mod options;
mod packs;
mod place;
mod process;
mod read;
mod refs;
mod remote;
mod server_path;
mod stage;
mod text;
mod url;
mod user_clone;
mod version;
mod worktree;

use treekeeper_model::SharedBytes;

pub use below::{CommitFiles, DirectoryFiles, FileSource};
pub use blame::BlamedCommit;
pub use clone::{has_commit, ignored, top_of_clone};
pub use committed::{AsCommitted, Committed};
pub use directory::{read_committed, read_directory, read_files, read_settings, unread_files};
pub use environment::Environment;
pub use error::{EntryKind, GitError, HeadKind, Limit};
pub use halt::Halt;
pub use history::{BranchLead, CommitMetadata};
pub use listing::{Changed, Entry, EntryChange, read_listing};
pub use mask::without_user;
pub use mirror::Mirror;
pub use options::{GitOptions, ProcessLimits, RETRIES, RETRY_PAUSE, ReadLimits};
pub use read::{SETTINGS_FILE, TreeFiles, is_settings_file};
pub use read::{is_layer_file, is_tree_file};
pub use server_path::{commit_page, is_work_tree, repository_name, server_path};
pub use stage::stage;
pub use text::escape;
pub use url::GitUrl;
pub use user_clone::{CloneRemote, UserClone};
pub use version::version;
pub use worktree::{Snapshot, WorktreeError, is_shallow, keeps_line_endings};

/// Receives the bytes of files as git prints them.
pub trait FileSink {
    /// Announces the names and sizes of all files, in order; returns whether their bytes are wanted. Called
    /// again if a damaged mirror was recreated: discard everything received before.
    fn begin(&mut self, files: &[(&str, usize)]) -> bool;

    /// Receives the next bytes of a file.
    fn take(&mut self, file: usize, bytes: &[u8]);

    /// Receives a whole file that is in memory already, and may keep it there.
    fn share(&mut self, file: usize, bytes: SharedBytes) {
        self.take(file, &bytes);
    }
}
