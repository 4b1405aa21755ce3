//! The engine runs operations and interventions against ZooKeeper, git and Solr. It borrows a session, and runs git on
//! its own thread.
//!
//! The engine makes no decisions: it performs a request or reports its failure. It knows no use case, and no key of the
//! machine configuration.
//!
//! Start with [`drive()`], which runs one [`Job`]. [`RepositorySource`] turns a commit into its desired tree, and a
//! [`Connection`] keeps a session and its caches for many operations.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod access_keys;
mod after_operation;
mod against;
mod allow_keys;
mod annotate;
mod approve;
mod branch;
mod collection_keys;
mod commit_cache;
mod commit_tree;
mod connection;
mod decrypt;
mod drive;
mod early_fetch;
mod edited_schemas;
mod file_effects;
mod file_values;
mod git_thread;
mod intervene;
mod live;
mod mounts;
mod prefetch;
mod reopen;
mod request_size;
mod revise;
mod settings;
pub mod solr;
mod source;
mod updates;
mod validate_keys;
mod validation;
mod wildcards;
mod without_effect;

use tokio_util::sync::CancellationToken;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::{Fix, Retry};
use treekeeper_model::{Failure, Revision};
use treekeeper_process::progress::Amount;
use treekeeper_sync::operation::{KnownCommits, Operation, Outcome, Receipt};

use crate::solr::Solr;

pub use against::run_against;
pub use branch::{branch, branch_at, divergence, mirrored};
pub use collection_keys::Collections;
pub use commit_cache::CommitCache;
pub use connection::{Connection, ConnectionOptions};
pub use decrypt::{Decrypter, Decrypters};
pub use drive::drive;
pub use early_fetch::EarlyFetch;
pub use edited_schemas::edited_schemas;
pub use file_effects::{ChangedFile, ClusterFiles, Effect};
pub use file_values::with_file_values;
pub use intervene::{intervene, intervene_on};
pub use live::{CacheClient, CacheRequest};
pub use mounts::{kind, list_mounts, mounted, read_data, within};
pub use settings::{RepositorySettings, SettingsFault, globs, repository_settings};
pub use source::RepositorySource;
pub use updates::{Update, UpdateStream, Updates, updates};
pub use validation::{regular_file, schema_file};
pub use without_effect::changes_to;

/// Opens a session, and reports progress while connecting.
///
/// # Errors
/// Fails if the server cannot be reached or refuses the session, or if the call is cancelled.
pub async fn open(
    access: ConnectionOptions,
    updates: &Updates,
    cancel: &CancellationToken,
) -> Result<Connection, Failure> {
    updates
        .progress()
        .begin("connecting to ZooKeeper", Amount::Uncounted);
    tokio::select! {
        opened = updates.during(Connection::open(access)) => opened.map_err(Failure::from),
        () = cancel.cancelled() => {
            Err(Failure::interrupted_before_writing().with_remedy(Retry::FromTheStart))
        }
    }
}

/// Fetches, and returns the commit that `source` names. Cancellation stops git.
///
/// # Errors
/// Fails if git fails or the call is cancelled.
pub async fn resolve(source: RepositorySource, cancel: &CancellationToken) -> Result<Revision, Failure> {
    let fetch = |source: &mut RepositorySource| source.fetch(&KnownCommits::default());
    Ok(git_thread::GitThread::new(source)
        .run_until_cancelled(fetch, cancel)
        .await?
        .0)
}

/// Returns the receipt of an operation that could not begin.
pub fn failed(failure: Failure) -> Receipt {
    Receipt {
        outcome: Outcome::Failed(failure),
        ..Receipt::default()
    }
}

/// An operation that has not started, and the repository that it reads.
pub struct Job {
    pub operation: Operation,
    /// `None` for operations that need no repository.
    pub repository: Option<RepositorySource>,
    /// `None` without `[solr]`.
    pub solr: Option<Solr>,
    /// A reading that the caller has just made. It replaces the first of a plan's two readings.
    pub cluster: Option<ClusterReading>,
}

/// Returns the failure of an operation that needs a repository when none is configured.
fn no_repository() -> Failure {
    Failure::new("no repository is configured")
        .with_code(Code::CONFIGURATION)
        .with_remedy(Fix::ConfigureRepository)
}
