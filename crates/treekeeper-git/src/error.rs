//! The errors of the git adapter, with one variant for each case that a caller handles differently.
//!
//! All text inside is escaped and masked where the error is created; nothing here runs git.

use std::path::{Path, PathBuf};
use std::time::Duration;

use strum::Display;
use treekeeper_model::code::Code;
use treekeeper_model::{Phrase, SpanKind, listed, phrase, shell_word};

use super::complaint::{MOVE_MIRROR, UNKNOWN_FIX, fetch_hint, is_about_credential, is_outage};
use super::text::escape;

/// The kind of an entry in a git tree or a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
pub enum EntryKind {
    #[strum(to_string = "a file")]
    File,
    #[strum(to_string = "a directory")]
    Directory,
    /// A symbolic link, which is never followed.
    #[strum(to_string = "a symbolic link")]
    Symlink,
    #[strum(to_string = "a submodule")]
    Submodule,
    /// A device, a pipe or anything else that a file system holds.
    #[strum(to_string = "a special file")]
    Special,
}

/// The state of the remote's HEAD if it names no existing branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
pub enum HeadKind {
    /// HEAD names a commit and no branch.
    #[strum(to_string = "is detached")]
    Detached,
    /// HEAD names a branch that has no commit.
    #[strum(to_string = "points to a branch that does not exist")]
    Unborn,
}

/// The limit that a git process ran into.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
pub enum Limit {
    /// Wall-clock time.
    #[strum(to_string = "the running time")]
    Wall,
    /// Time without output.
    #[strum(to_string = "the idle time")]
    Idle,
    /// Processor time.
    #[strum(to_string = "the CPU time")]
    Cpu,
    /// Memory.
    #[strum(to_string = "the memory usage")]
    AddressSpace,
    /// The size of a file that the process writes.
    #[strum(to_string = "the size of an output file")]
    FileSize,
    /// The size of the output: the process printed more than the request can produce.
    #[strum(to_string = "the output size")]
    Output,
}

/// A failure of the git adapter.
#[derive(Debug, thiserror::Error)]
pub enum GitError {
    /// The caller interrupted git.
    #[error("interrupted")]
    Interrupted,
    /// The URL is not one that treekeeper uses.
    #[error("refused the git URL \"{url}\": {reason}")]
    UrlRefused {
        /// Masked.
        url: String,
        /// The reason, and the allowed forms.
        reason: String,
    },
    /// The name of a branch or revision is not valid in git.
    #[error("\"{name}\" is not a valid branch name, tag name or commit id")]
    NameRefused {
        /// As given, escaped.
        name: String,
    },
    /// The configured directory is not a valid path inside the repository.
    #[error("invalid directory \"{path}\" in the repository: expected a relative path without `..`")]
    PathRefused {
        /// As given, escaped.
        path: String,
    },
    /// There is no git command.
    #[error("cannot find the git command")]
    GitMissing,
    /// A process could not be started or its output could not be read.
    #[error("cannot run git")]
    Process {
        #[source]
        source: std::io::Error,
    },
    /// The mirror's path holds other files, which are left alone.
    #[error("{} exists and is not a treekeeper mirror", shown(path))]
    MirrorOccupied {
        /// The mirror's directory.
        path: PathBuf,
    },
    /// The mirror stayed locked by another process.
    #[error(
        "cannot lock the mirror {} within {waited:?}: the lock is held by {}",
        shown(path),
        holder.as_deref().unwrap_or("another git or treekeeper process")
    )]
    MirrorBusy {
        path: PathBuf,
        waited: Duration,
        /// The process that holds the lock, and since when, if that is known.
        holder: Option<String>,
    },
    /// A file system operation failed.
    #[error("cannot {action} {}", shown(path))]
    Io {
        /// The attempted action, such as `read`.
        action: &'static str,
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The same for the mirror, or a file beside it.
    #[error("cannot {action} {}", shown(path))]
    MirrorIo {
        action: &'static str,
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// Git could not fetch; nothing was written to ZooKeeper.
    #[error("cannot fetch {url} after {attempts} attempt{}: {detail}", if *attempts == 1 { "" } else { "s" })]
    FetchFailed {
        /// Masked.
        url: String,
        /// The number of attempts.
        attempts: u32,
        /// Git's last lines of output.
        detail: String,
    },
    /// The repository's local path does not exist.
    #[error("there is no repository at {url}")]
    RepositoryMissing {
        /// Masked.
        url: String,
    },
    /// The remote is a shallow clone: it lacks the history that says which commit is newer.
    #[error("{url} is a shallow clone, so its commit history is incomplete")]
    RemoteShallow {
        /// Masked.
        url: String,
    },
    /// The remote is a partial clone: git does not fetch the objects that it lacks on behalf of another repository.
    #[error("{url} is a partial clone, so the files of some commits are missing")]
    RemotePartial {
        /// Masked.
        url: String,
    },
    /// The local disk is full.
    #[error("the disk that holds the mirror {} is full: {detail}", shown(path))]
    DiskFull {
        path: PathBuf,
        /// Git's last lines of output.
        detail: String,
    },
    /// A git process was stopped by a limit.
    #[error("git {action} was stopped: {limit} exceeded the limit of {allowed}")]
    LimitExceeded {
        /// The git command.
        action: String,
        limit: Limit,
        /// The limit's value, with its unit.
        allowed: String,
    },
    /// A quick fetch was stopped by its time limit, which no setting raises.
    #[error("a quick fetch timed out after {} s", allowed.as_secs())]
    QuickFetchTimedOut { allowed: Duration },
    /// The mirror lacks a required object, or has a damaged one.
    #[error("the mirror {} is damaged: {detail}", shown(path))]
    MirrorDamaged {
        path: PathBuf,
        /// A description of the damage.
        detail: String,
    },
    /// A name can't be resolved before the first fetch: refs of an earlier run are never trusted.
    #[error("cannot resolve {name}: nothing has been fetched yet")]
    NotFetched {
        /// The branch or tag.
        name: String,
    },
    /// The repository has no branches.
    #[error("the repository {url} is empty: it has no branches")]
    RepositoryEmpty {
        /// Masked.
        url: String,
    },
    /// The remote's HEAD doesn't name a branch that can be used.
    #[error("the remote HEAD of {url} {kind}{}", list(available))]
    NoDefaultBranch {
        /// Masked.
        url: String,
        kind: HeadKind,
        /// The branches that exist.
        available: Vec<String>,
    },
    /// The branch is not, or no longer, in the repository.
    #[error("branch {branch} is not in the repository{}", list(available))]
    BranchMissing {
        branch: String,
        /// The branches that exist.
        available: Vec<String>,
    },
    /// No branch, tag or commit has this name.
    #[error("{revision} is not a branch, tag or commit of the repository")]
    RevisionMissing {
        /// As given, escaped.
        revision: String,
    },
    /// More than one branch, tag or commit has this name.
    #[error("{revision} is ambiguous: {detail}")]
    RevisionAmbiguous {
        revision: String,
        /// The possible meanings of the name.
        detail: String,
    },
    /// The configured directory is not in the commit: that never means "delete all".
    #[error("{}", self.phrase())]
    DirectoryMissing {
        /// The directories that have tree files or a repository file.
        moved_to: Vec<String>,
        /// The configured directory.
        path: String,
        revision: String,
    },
    /// The configured directory is not a directory in this commit.
    #[error("{}", self.phrase())]
    NotADirectory {
        path: String,
        /// The entry's actual kind.
        kind: EntryKind,
        revision: String,
    },
    /// A directory without tree files: most likely it is the wrong one.
    #[error("no tree files in {directory}{}", if let Some(name) = unread.first() {
        format!(": {name} is not read")
    } else {
        String::new()
    })]
    NoTreeFiles {
        /// Escaped.
        directory: String,
        /// Names that are almost those of tree files.
        unread: Vec<String>,
    },
    /// An entry with the name of a tree file is not a regular file; it was not opened.
    #[error("{path} is {kind}, not a regular file")]
    NotAFile {
        path: String,
        /// The entry's actual kind.
        kind: EntryKind,
    },
    /// The name of a tree file is not UTF-8.
    #[error("the file name {path} is not UTF-8")]
    FileNameNotUtf8 {
        /// Escaped.
        path: String,
    },
    /// A tree file is too large; it was not read.
    #[error("{path} is {bytes} bytes; the limit is {bytes_max}")]
    FileTooLarge {
        path: String,
        bytes: u64,
        bytes_max: u64,
    },
    /// The tree files together are too large; none was read.
    #[error("the tree files total {bytes} bytes; the limit is {bytes_max}")]
    TreeTooLarge {
        /// Their total size.
        bytes: u64,
        bytes_max: u64,
    },
    /// There are too many tree files; none was read.
    #[error("there are {files} tree files; the limit is {files_max}")]
    TooManyFiles {
        /// The number of tree files.
        files: usize,
        files_max: usize,
    },
}

/// Returns a path in printable form.
fn shown(path: &Path) -> String {
    escape(&path.to_string_lossy())
}

impl GitError {
    /// Returns the message with its commit as data.
    pub fn phrase(&self) -> Phrase {
        let commit = |id: &str| Phrase::default().with(id, SpanKind::Commit(id.to_owned()));
        match self {
            GitError::DirectoryMissing {
                moved_to,
                path,
                revision,
            } => {
                let missing = phrase!("directory {} is not in commit {}", path, commit(revision));
                if moved_to.is_empty() {
                    return missing;
                }
                phrase!(
                    "{}; tree files or mounts are in {}",
                    missing,
                    escape(&listed(moved_to, 5))
                )
            }
            GitError::NotADirectory { path, kind, revision } => {
                phrase!(
                    "{} is {} in commit {}, not a directory",
                    path,
                    kind.to_string(),
                    commit(revision)
                )
            }
            _ => self.to_string().into(),
        }
    }

    /// Returns the code that `explain` describes.
    pub fn code(&self) -> Code {
        match self {
            GitError::UrlRefused { .. } | GitError::NameRefused { .. } | GitError::PathRefused { .. } => {
                Code::GIT_ARGUMENT
            }
            GitError::Interrupted => Code::INTERRUPTED,
            GitError::GitMissing | GitError::Process { .. } => Code::GIT_MISSING,
            GitError::MirrorOccupied { .. }
            | GitError::MirrorBusy { .. }
            | GitError::MirrorDamaged { .. } => Code::MIRROR,
            GitError::MirrorIo { .. } | GitError::Io { .. } | GitError::DiskFull { .. } => Code::FILE_SYSTEM,
            GitError::FetchFailed { .. }
            | GitError::RepositoryMissing { .. }
            | GitError::RemoteShallow { .. }
            | GitError::RemotePartial { .. }
            | GitError::QuickFetchTimedOut { .. }
            | GitError::LimitExceeded { .. } => Code::FETCH_FAILED,
            GitError::NotFetched { .. }
            | GitError::RepositoryEmpty { .. }
            | GitError::NoDefaultBranch { .. }
            | GitError::BranchMissing { .. }
            | GitError::RevisionMissing { .. }
            | GitError::RevisionAmbiguous { .. } => Code::NO_REVISION,
            GitError::DirectoryMissing { .. } | GitError::NotADirectory { .. } => Code::NO_DIRECTORY,
            GitError::NoTreeFiles { .. } => Code::NO_TREE_FILES,
            GitError::NotAFile { .. } | GitError::FileNameNotUtf8 { .. } => Code::NOT_A_FILE,
            GitError::FileTooLarge { .. } | GitError::TreeTooLarge { .. } | GitError::TooManyFiles { .. } => {
                Code::TOO_MUCH_TEXT
            }
        }
    }

    /// Returns the user's next step: a command or a setting.
    pub fn hint(&self) -> Option<Phrase> {
        let text = match self {
            GitError::GitMissing => "install git, or add its directory to PATH".to_owned(),
            // Expressions are never passed to git; the user's own git can resolve them.
            GitError::NameRefused { name } if name.contains(['~', '^']) => {
                "resolve the expression with `git rev-parse`, and pass the commit id; `rollback` also \
                 accepts a number of deployments"
                    .to_owned()
            }
            GitError::MirrorOccupied { path } => {
                let path = shown(path);
                format!("choose another directory with --tree-directory, or move {path} elsewhere")
            }
            GitError::MirrorIo { .. } => {
                format!("grant this user write permission on the directory, or {MOVE_MIRROR}")
            }
            GitError::MirrorBusy { path, .. } => {
                format!(
                    "find the process with `fuser {}`",
                    shell_word(&format!("{}.lock", shown(path)))
                )
            }
            GitError::LimitExceeded {
                limit: Limit::Idle, ..
            } => "the remote sent no data before the timeout; check that git can reach the remote as this \
                  user: `git ls-remote URL`"
                .to_owned(),
            GitError::LimitExceeded { limit, .. } => {
                let setting = limit.setting()?;
                format!(
                    "if you trust the repository, raise {setting} in [limits] of the machine \
                     configuration"
                )
            }
            GitError::MirrorDamaged { path, .. } => {
                let path = shown(path);
                format!(
                    "check the disk, or {MOVE_MIRROR}; the damaged mirror is safe to delete: `rm -r {}`",
                    shell_word(&path)
                )
            }
            GitError::RepositoryEmpty { .. } => {
                "commit the files; if the repository is remote, also push the commit".to_owned()
            }
            GitError::NoDefaultBranch {
                kind: HeadKind::Detached,
                ..
            } => "run `plan` or `sync` with `--revision HEAD` to use the checked-out commit, or choose a \
                  branch with `--branch`"
                .to_owned(),
            GitError::BranchMissing { branch, .. } => format!(
                "correct `--branch`; in a local clone, fetch the branch with `git fetch origin {}`",
                shell_word(&format!("{branch}:{branch}"))
            ),
            GitError::NoDefaultBranch { .. } => {
                "choose the branch that the cluster follows with `--branch`".to_owned()
            }
            GitError::RevisionMissing { .. } => {
                "if the commit is not pushed, push it; `git ls-remote URL` lists the branches and tags"
                    .to_owned()
            }
            GitError::RevisionAmbiguous { revision, .. } => {
                format!("use the full commit id, refs/heads/{revision} or refs/tags/{revision}")
            }
            GitError::DirectoryMissing { moved_to, .. } if moved_to.len() == 1 => format!(
                "correct `--path`; to follow a move, sync with `--path {} --adopt` and set `git.path`",
                shell_word(&escape(&moved_to[0]))
            ),
            GitError::DirectoryMissing { .. } | GitError::NotADirectory { .. } => {
                "set the directory of the tree files with --path".to_owned()
            }
            GitError::NoTreeFiles { .. } => {
                "pass a directory that has tree files (*.zk or *.zkx, in lowercase), or a treekeeper.toml \
                 that mounts ordinary files"
                    .to_owned()
            }
            GitError::NotAFile {
                path,
                kind: EntryKind::Symlink,
            } => {
                format!("replace the link {path} with the file itself")
            }
            GitError::NotAFile { path, .. } => {
                format!("rename {path} so that it does not end in .zk or .zkx")
            }
            GitError::FileNameNotUtf8 { .. } => "rename the file with `git mv`".to_owned(),
            GitError::FileTooLarge { .. } => {
                "split the file, or raise file_bytes in [limits] of the machine configuration".to_owned()
            }
            GitError::TreeTooLarge { .. } => {
                "raise repository_bytes in [limits] of the machine configuration".to_owned()
            }
            GitError::QuickFetchTimedOut { allowed } => {
                return Some(phrase!(
                    "this fetch is limited to {} seconds; if the repository is large or slow, run \
                     `treekeeper plan` first",
                    allowed.as_secs()
                ));
            }
            _ => self.fetch_hint()?,
        };
        Some(text.into())
    }

    /// Returns the advice for a fetch that has failed with this error, unless that is known to pass by itself.
    pub fn fix(&self) -> Option<String> {
        match self {
            GitError::FetchFailed { detail, .. } if is_outage(detail) => None,
            GitError::Interrupted
            | GitError::MirrorBusy { .. }
            | GitError::LimitExceeded {
                limit: Limit::Idle, ..
            } => None,
            _ => Some(
                self.hint()
                    .map_or(UNKNOWN_FIX.to_owned(), |hint| hint.to_string()),
            ),
        }
    }

    /// Returns whether the git host has refused the credential, or git has none.
    pub fn is_denied(&self) -> bool {
        matches!(self, GitError::FetchFailed { detail, .. } if is_about_credential(detail))
    }

    /// Returns the hint for a remote that can't be fetched.
    fn fetch_hint(&self) -> Option<String> {
        Some(match self {
            GitError::FetchFailed { url, detail, .. } => fetch_hint(url, detail),
            GitError::RepositoryMissing { .. } => {
                "check the repository path (--url, or url in [git]); a relative path is resolved from the \
                 working directory"
                    .to_owned()
            }
            GitError::RemoteShallow { url } => format!(
                "fetch the full history with `git -C {} fetch --unshallow`; in CI, set `fetch-depth: 0` \
                 (actions/checkout) or `GIT_DEPTH: 0` (GitLab)",
                shell_word(url.trim_start_matches("file://"))
            ),
            GitError::RemotePartial { .. } => {
                "clone the repository without a filter; if you trust the clone's configuration, you can \
                 instead set GIT_NO_LAZY_FETCH=0 to let git fetch the missing files"
                    .to_owned()
            }
            GitError::DiskFull { path, .. } => format!(
                "free some space (`df -h {}`), or {MOVE_MIRROR}",
                path.parent().map(shown).unwrap_or_default()
            ),
            _ => return None,
        })
    }
}

impl Limit {
    /// Returns the setting that raises the limit, if there is one.
    fn setting(self) -> Option<&'static str> {
        match self {
            Limit::Wall => Some("git_timeout"),
            Limit::AddressSpace => Some("git_memory_bytes"),
            Limit::FileSize | Limit::Output => Some("repository_bytes"),
            Limit::Idle | Limit::Cpu => None,
        }
    }
}

/// Returns `; there are: a, b and 3 more`, or an empty string for an empty list.
fn list(branches: &[String]) -> String {
    const SHOWN_MAX: usize = 8;
    match branches {
        [] => String::new(),
        branches => format!("; available: {}", listed(branches, SHOWN_MAX)),
    }
}
