//! The options of the git adapter: the repository, the branch, timeouts and size limits.
//!
//! Defaults only; the configuration file and the flags are read elsewhere.

use std::path::PathBuf;
use std::time::Duration;

use smart_default::SmartDefault;

use super::environment::Environment;
use super::error::GitError;
use super::halt::Halt;
use super::url::GitUrl;

/// How often a failed fetch is repeated by default.
pub const RETRIES: u32 = 3;
/// The default pause before a fetch is repeated.
pub const RETRY_PAUSE: Duration = Duration::from_secs(3);
/// How long a read-only command waits for the remote.
const QUICK_FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// Where the tree files are and how git is run.
#[derive(Clone, Debug)]
pub struct GitOptions {
    pub url: GitUrl,
    /// `None` for the branch that the remote's HEAD names.
    pub branch: Option<String>,
    /// The directory of the tree files in the repository, `.` for its root.
    pub path: String,
    /// The directory of the bare mirror; `<mirror>.lock` and `<mirror>.new` are used beside it.
    pub mirror: PathBuf,
    /// The limits of one git process.
    pub limits: ProcessLimits,
    /// How long a complete fetch may take, with waiting for the mirror's lock, all attempts and their pauses.
    pub fetch_max: Duration,
    /// Whether `fetch_max` is the fixed limit of [`GitOptions::quick`] instead of the configured one.
    pub is_fetch_max_fixed: bool,
    /// Retries of a failed fetch.
    pub retries: u32,
    /// The pause before each retry.
    pub retry_pause: Duration,
    /// Below this size, the mirror is never repacked to remove unreferenced objects.
    pub repack_from_bytes: u64,
    /// The variables passed to git.
    pub environment: Environment,
    /// The flag that interrupts git.
    pub halt: Halt,
    /// Whether the repository is the snapshot of a shallow or partial clone.
    pub lacks_history: bool,
    /// Object directories whose commits can be read by their ids. Nothing is copied from them into the mirror.
    pub borrowed_objects: Vec<PathBuf>,
    /// Whether the mirror ends with the command, so that a fetch need not copy the borrowed objects.
    pub is_temporary: bool,
}

impl GitOptions {
    /// Returns the defaults for a repository and its mirror.
    pub fn new(url: &str, mirror: impl Into<PathBuf>) -> Result<GitOptions, GitError> {
        Ok(GitOptions {
            url: GitUrl::parse(url)?,
            branch: None,
            path: ".".to_owned(),
            mirror: mirror.into(),
            limits: ProcessLimits::default(),
            fetch_max: Duration::from_secs(300),
            is_fetch_max_fixed: false,
            retries: RETRIES,
            retry_pause: RETRY_PAUSE,
            repack_from_bytes: 64 << 20,
            environment: Environment::inherited(),
            halt: Halt::default(),
            lacks_history: false,
            borrowed_objects: Vec::new(),
            is_temporary: false,
        })
    }

    /// Limits a fetch to one short attempt.
    pub fn quick(self) -> GitOptions {
        GitOptions {
            retries: 0,
            fetch_max: self.fetch_max.min(QUICK_FETCH_TIMEOUT),
            is_fetch_max_fixed: self.fetch_max >= QUICK_FETCH_TIMEOUT,
            ..self
        }
    }

    /// Checks the branch and the path without running git.
    ///
    /// # Errors
    /// An invalid branch name or path.
    pub fn check(&self) -> Result<(), GitError> {
        self.branch
            .as_deref()
            .map(super::refs::checked_branch)
            .transpose()?;
        super::listing::checked_directories(&self.path).map(drop)
    }
}

/// The limits of one git process; `None` or zero means unlimited.
///
/// A lower limit that the environment already imposes stays.
#[derive(Clone, Debug, SmartDefault)]
pub struct ProcessLimits {
    /// Wall-clock time.
    #[default(Some(Duration::from_secs(300)))]
    pub wall_max: Option<Duration>,
    /// How long the remote may be silent or unreachable, over all attempts.
    #[default(Some(Duration::from_secs(60)))]
    pub idle_max: Option<Duration>,
    /// Processor time, in seconds.
    #[default(Some(300))]
    pub cpu_seconds_max: Option<u64>,
    /// Writable memory, in bytes; address space that is only reserved does not count.
    #[default(Some(2 << 30))]
    pub memory_bytes_max: Option<u64>,
    /// Size of one file that git writes (a pack, so it limits the repository), in bytes.
    #[default(Some(2 << 30))]
    pub file_bytes_max: Option<u64>,
    /// Number of open files.
    #[default(Some(256))]
    pub open_files_max: Option<u64>,
}

/// The limits of the tree files of one commit.
#[derive(Clone, Debug, SmartDefault)]
pub struct ReadLimits {
    /// The size of one tree file, in bytes.
    #[default(256 << 20)]
    pub file_bytes_max: u64,
    /// The total size of all tree files, in bytes.
    #[default(2 << 30)]
    pub total_bytes_max: u64,
    #[default(100_000)]
    pub files_max: usize,
}
