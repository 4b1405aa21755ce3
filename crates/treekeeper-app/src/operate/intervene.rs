//! An operator's interventions: stop, resume, pause, unpin.
//!
//! They take no lock and need no git: an operator at 3 a.m. must not wait for either.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_controller::store::status;
use treekeeper_controller::{CANCEL_GRACE, ClusterClient};
use treekeeper_engine::{self as engine, Connection};
use treekeeper_model::cluster::{ClusterReading, FailedDeploy, LockStyle};
use treekeeper_model::code::Code;
use treekeeper_model::history::Entry;
use treekeeper_model::remedy::{Inspect, Retry};
use treekeeper_model::{Failure, Observed, Problem, Revision, quoted};
use treekeeper_report::Line;
use treekeeper_session as zk;
use treekeeper_sync::action::Reviewed;
use treekeeper_sync::intervention::{Command, Ending, Intervention, Refusal};
use treekeeper_sync::operation::{Depth, KnownCommits, Timestamp};

use crate::repository::Repository;

/// The shortest abbreviation of a commit id, as git has it.
const ABBREVIATED_MIN: usize = 7;
/// How long a resume waits for the hosts' errors.
const HOSTS_READ_MAX: Duration = Duration::from_secs(1);

/// Resolves the version that an operator names for a cluster that treekeeper deploys. Accepts a full commit id, the
/// abbreviated id of a deployed commit as `history` and `status` print it, or the version that hosts ran before the
/// first sync.
///
/// A commit that is not in the history is looked up in `repository`. If git does not answer, the commit is accepted.
///
/// # Errors
/// Fails for any other text, because hosts would try to deploy it.
pub(crate) async fn named_version(
    connection: &Connection,
    version: String,
    repository: Option<&Repository>,
    git_timeout: Duration,
) -> Result<String, Problem> {
    let history = zk::read_history(connection.session()).await?;
    let entries: Vec<_> = history
        .partial()
        .into_iter()
        .flatten()
        .filter_map(|recorded| recorded.entry.as_ref().ok())
        .collect();

    if let Some(commit) = Revision::parse(&version) {
        if let Some(repository) = repository
            && entries.iter().all(|entry| entry.commit != commit.as_str())
        {
            let mut source = repository.source(Some(commit.as_str())).with_quick_fetch();
            let fetched = tokio::time::timeout(
                git_timeout,
                tokio::task::spawn_blocking(move || source.fetch(&KnownCommits::default())),
            )
            .await;
            if let Ok(Ok(Err(failure))) = fetched
                && failure.code == Some(Code::NO_REVISION)
            {
                return Err(failure.into());
            }
        }
        return Ok(version);
    }

    // `from` is the version that a deployment replaced. It is `None` after a stop and `False` after a pause,
    // and hosts cannot deploy those.
    let is_version = !matches!(version.as_str(), "None" | "False");
    let is_old = |entry: &&Entry| is_version && entry.from.as_ref() == Some(&version);
    if entries.iter().any(is_old) {
        return Ok(version);
    }

    // The hosts of a cluster that treekeeper has never synced can have any version.
    let recorded = history.known().map_err(|fault| {
        Problem::error(format!(
            "cannot look up {} in the history: {fault}",
            quoted(&version)
        ))
        .with_code(Code::DENIED)
        .with_hint("pass the full commit id")
    })?;
    let cluster = zk::read_cluster(connection.session(), Depth::Versions).await?;
    let deployed = cluster.state.state().and_then(|state| state.commit.as_ref());
    if recorded.is_empty() && deployed.is_none() && cluster.state.fault().is_none() {
        return Ok(version);
    }

    // The text can now only be an abbreviation, which must match exactly one deployed commit.
    let commits: BTreeSet<&str> = entries
        .iter()
        .map(|entry| entry.commit.as_str())
        .chain(deployed.map(Revision::as_str))
        .collect();
    let mut meant = commits
        .iter()
        .filter(|commit| version.len() >= ABBREVIATED_MIN && commit.starts_with(&version));
    match (meant.next(), meant.next()) {
        (Some(commit), None) => Ok((*commit).to_owned()),
        _ => Err(Problem::absent(format!(
            "{} is not a commit that was deployed to this cluster",
            quoted(&version)
        ))
        .with_code(Code::NO_REVISION)
        .with_hint(
            "to use another commit, pass its full id; without an argument, `treekeeper resume` restores the \
             cluster version from before the stop",
        )),
    }
}

/// Runs an intervention on behalf of `actor`. After a cancellation, a grace period remains to learn the outcome of the
/// write.
///
/// If neither the stop nor the state names a version to resume, the newest commit of the history is used.
pub(crate) async fn intervene(
    connection: &mut Connection,
    command: Command,
    reviewed: Option<Reviewed>,
    actor: &str,
    cancel: &CancellationToken,
) -> Ending {
    // Read the hosts' report of a failed deploy first, because they retry it after the resume.
    let failed = match command {
        Command::Resume { .. } | Command::EndPause { .. } => failed_deploy(connection, cancel).await,
        _ => None,
    };

    let bound = |command| Intervention::new(command, actor, Timestamp::now()).bound_to(reviewed.clone());
    let mut ending = once(connection, bound(command), cancel).await;
    if matches!(ending, Ending::Paused)
        && let Some(Ok(true)) = cancel.run_until_cancelled(is_sync_running(connection)).await
    {
        let failure = Failure::new(
            "the hosts were not paused, because a running sync will set the cluster version when it finishes",
        );
        return Ending::Failed(
            failure
                .with_code(Code::LOCK_HELD)
                .with_remedy(Retry::BetweenSyncs),
        );
    }
    if let (
        Ending::Resumed {
            version,
            failed: noted,
            ..
        },
        Some(failed),
    ) = (&mut ending, failed)
    {
        // The failure is reported only if it concerns the version that was resumed.
        *noted = version.is(&failed.commit).then_some(failed);
    }
    if !matches!(ending, Ending::Refused(Refusal::NoVersion)) {
        return ending;
    }

    let history = match zk::read_history(connection.session()).await {
        Ok(Observed::Known(history)) => history,
        Ok(Observed::Unreadable { fault, .. }) => return Ending::Failed(Problem::from(&fault).into()),
        Err(error) => return Ending::Failed(error.into()),
    };
    // An older entry cannot stand in for an unreadable one: the tree is that of the newest.
    let Some(Ok(newest)) = history.last().map(|record| &record.entry) else {
        return ending;
    };
    let deployed = Command::Resume {
        version: Some(newest.commit.clone()),
        force: true,
    };
    once(connection, bound(deployed), cancel).await
}

/// Returns whether a pause has found only the marker of a sync that is still running, or has just finished.
async fn is_sync_running(connection: &Connection) -> Result<bool, Problem> {
    let session = connection.session();
    let cluster = zk::read_cluster(session, Depth::Versions).await?;
    if cluster.state.is_applying() {
        return Ok(!session.contenders(LockStyle::Both).await?.is_empty());
    }
    Ok(cluster
        .version()
        .is_ok_and(|version| version.revision().is_some()))
}

/// Returns false if a quick read shows that no host is online or on the roster.
pub(crate) async fn may_have_hosts(connection: &Connection) -> bool {
    let read = tokio::time::timeout(
        HOSTS_READ_MAX,
        zk::read_cluster(connection.session(), Depth::HostRecords),
    );
    let Ok(Ok(cluster)) = read.await else {
        return true;
    };
    !cluster.hosts.is_empty()
        || cluster
            .host_records
            .is_some_and(|host_records| !host_records.roster.known().is_ok_and(|roster| roster.is_empty()))
}

/// Returns the warning for a pause of the hosts during an interrupted sync.
pub(crate) async fn pause_warning(connection: &Connection) -> Option<Line> {
    let cluster = zk::read_cluster(connection.session(), Depth::Versions)
        .await
        .ok()?;
    let text = if cluster.state.is_applying() {
        "this pause ends if a daemon or a sync finishes the incomplete sync; use `stop` to prevent that"
    } else if cluster.pause_note().is_none() {
        "the cluster has no state that could record this pause, so any sync ends it; use `stop` to \
         prevent that"
    } else {
        return None;
    };
    Some(Line::Warning(text.to_owned().into()))
}

/// Reads the failed deploy that hosts report, before they retry it; a resume does not depend on this.
async fn failed_deploy(connection: &Connection, cancel: &CancellationToken) -> Option<FailedDeploy> {
    let reading = tokio::time::timeout(HOSTS_READ_MAX, async {
        let cluster = zk::read_cluster(connection.session(), Depth::Permitted).await?;
        status::failed_deploy(connection.session(), &cluster).await
    });
    cancel.run_until_cancelled(reading).await?.ok()?.ok()?
}

async fn once(connection: &mut Connection, intervention: Intervention, cancel: &CancellationToken) -> Ending {
    let ended = async {
        cancel.cancelled().await;
        tokio::time::sleep(CANCEL_GRACE).await;
    };
    tokio::select! {
        biased;
        ending = engine::intervene(connection, intervention) => ending,
        () = ended => Ending::Failed(
            Failure::new("interrupted; it is unknown whether the change was written")
                .with_code(Code::OUTCOME_UNKNOWN)
                .with_remedy(Inspect::Cluster),
        ),
    }
}

/// Reads the state of the hosts after a resume.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub(crate) async fn hosts(connection: &Connection) -> Result<ClusterReading, Failure> {
    Ok(zk::read_cluster(connection.session(), Depth::Hosts).await?)
}
