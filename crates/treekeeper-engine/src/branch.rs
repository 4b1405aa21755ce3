//! Fetches the branch for several clusters at once.

use std::collections::BTreeSet;

use tokio_util::sync::CancellationToken;
use treekeeper_controller::Mirrored;
use treekeeper_model::{Failure, Revision};
use treekeeper_promotion::{Branch, Divergence};

use super::RepositorySource;
use super::git_thread::GitThread;

/// The number of commits that are listed. Unlisted commits count as older than all listed ones, and cannot be promoted.
const COMMITS_MAX: usize = 5_000;

/// Fetches the branch and returns its commits; `None` if its tip is still `known`. Cancellation stops git.
///
/// # Errors
/// Fails if git fails or the call is cancelled.
pub async fn branch(
    source: RepositorySource,
    known: Option<Revision>,
    cancel: &CancellationToken,
) -> Result<Option<Branch>, Failure> {
    let fetch = move |source: &mut RepositorySource| {
        let mirror = source.mirror()?;
        if known.is_some() && mirror.poll_tip()? == known {
            return Ok(None);
        }
        mirror.fetch()?;
        let tip = mirror.resolve(None)?;
        Ok(Some(Branch::new(mirror.ancestors(&tip, COMMITS_MAX)?)))
    };
    GitThread::new(source).run_until_cancelled(fetch, cancel).await
}

/// Returns the commits of the branch up to a tip that is in the mirror, without contacting the remote.
///
/// # Errors
/// Fails if the mirror cannot be read or the call is cancelled.
pub async fn branch_at(
    source: RepositorySource,
    tip: Revision,
    cancel: &CancellationToken,
) -> Result<Branch, Failure> {
    let list = move |source: &mut RepositorySource| Ok(source.mirror()?.ancestors(&tip, COMMITS_MAX)?);
    GitThread::new(source)
        .run_until_cancelled(list, cancel)
        .await
        .map(Branch::new)
}

/// Compares a removed commit with the branch that ends at `tip`, without contacting the remote. It blocks.
///
/// # Errors
/// Fails if the mirror cannot be read.
pub fn divergence(
    mut source: RepositorySource,
    removed: &Revision,
    tip: Revision,
) -> Result<Divergence, Failure> {
    let mirror = source.mirror()?;
    let mut newer = BTreeSet::new();
    if mirror.count_between(removed, &tip)?.is_some() {
        newer.extend(mirror.between(removed, &tip, COMMITS_MAX)?);
    }
    Ok(Divergence { tip, newer })
}

/// Returns the source's commit and branch from the mirror, if it is named by its id and the remote is down.
pub async fn mirrored(source: RepositorySource, cancel: &CancellationToken) -> Option<Mirrored> {
    GitThread::new(source)
        .run_until_cancelled(|source| Ok(source.mirrored()), cancel)
        .await
        .ok()?
}
