//! The observer of a cluster, which `status`, `doctor`, `fleet` and the daemon share.

use std::sync::Arc;

use futures_util::future::join;
use treekeeper_model::cluster::{ClusterReading, FailedDeploy};
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Inspect;
use treekeeper_model::{ClusterVersion, Observed, Problem, ZnodePath};
use treekeeper_promotion::VerdictState;
use treekeeper_status::drift::Compared;
use treekeeper_status::observation::{ReadingWithRecords, Records};
use treekeeper_sync::gate::{Blame, HostConvergence, HostRules};
use treekeeper_sync::operation::Depth;

use super::{follow_ups, ledger, records};
use crate::admission::ServiceRules;
use crate::connection::ClusterClient;

/// Observes a cluster as far as ACLs permit.
///
/// # Errors
/// Fails on a lost session, or if the hosts' znode is denied.
pub async fn observe(
    session: &impl ClusterClient,
    rules: &ServiceRules,
) -> Result<ReadingWithRecords, Problem> {
    let records = records::read(session).await?;
    observe_with(session, rules, records).await
}

/// Completes an observation whose records were just read. A fleet needs their stops even if the rest fails.
///
/// # Errors
/// See [`observe`].
pub async fn observe_with<C: ClusterClient>(
    session: &C,
    rules: &ServiceRules,
    records: Records,
) -> Result<ReadingWithRecords, Problem> {
    let (cluster, mut contenders) = join(
        session.read_cluster(Depth::Permitted),
        session.contenders(rules.lock),
    )
    .await;
    let mut cluster = cluster?;
    let follow_ups = follow_ups::observe(session, cluster.own_names.as_deref()).await?;
    // A sync in progress may have taken the lock after the queue was listed, and would then seem interrupted.
    if cluster.state.is_applying() || cluster.version() == Ok(ClusterVersion::Paused) {
        contenders = session.contenders(rules.lock).await;
    }
    // The contenders are the holder and the waiters of the lock. If an ACL hides them, the status names the
    // path.
    let contenders = match contenders {
        Err(error) if C::is_denied(&error) => {
            cluster
                .denied
                .extend(C::denied_path(&error).and_then(ZnodePath::of_server));
            Vec::new()
        }
        contenders => contenders?,
    };

    // The ledger is brought up to date in memory, and not stored.
    let verdicts = match records.ledger.known() {
        Err(fault) => Some(fault.clone().into()),
        Ok(_) if !rules.has_verdicts(&records) => None,
        Ok(stored) => {
            let mut ledger = ledger::followed(session, stored.as_deref(), &cluster).await?;
            ledger.note_follow_ups(&follow_ups);

            // Once the health check is dropped, a commit that is deployed later waits for no verdict.
            let is_open = ledger
                .latest()
                .is_none_or(|it| it.state == VerdictState::Watching);
            let is_obsolete = is_open && rules.watch.is_none() && records.is_unwatched();
            (!is_obsolete).then(|| Observed::Known(Arc::new(ledger)))
        }
    };
    let convergence = match &verdicts {
        Some(Observed::Known(ledger)) => ledger.convergence(&cluster, &rules.hosts, session.time()),
        _ => HostConvergence::of(&cluster, &rules.hosts, session.time()),
    };
    Ok(ReadingWithRecords {
        convergence,
        cluster,
        contenders,
        records,
        follow_ups,
        verdicts,
    })
}

/// Returns the deployed commit, to compare the live tree with.
///
/// # Errors
/// Fails if no commit is fully deployed, on NoAuth, or on a lost session.
pub async fn deployed(session: &impl ClusterClient) -> Result<Compared, Problem> {
    let cluster = session.read_cluster(Depth::Versions).await?;
    Compared::of(&cluster).map_err(|reason| {
        Problem::absent(format!("cannot compare the live tree with a commit: {reason}"))
            .with_code(Code::NOTHING_TO_COMPARE)
            .with_remedy(Inspect::Plan)
    })
}

/// Returns the deployed commit if it has failed on hosts, unless the hosts are at fault.
///
/// # Errors
/// Fails on a lost session.
pub async fn failed_deploy(
    session: &impl ClusterClient,
    cluster: &ClusterReading,
) -> Result<Option<FailedDeploy>, Problem> {
    let stored = records::read(session).await?.ledger;
    let ledger = stored
        .partial()
        .cloned()
        .flatten()
        .filter(|ledger| ledger.current == cluster.current());
    let hosts = ledger
        .unwrap_or_default()
        .convergence(cluster, &HostRules::default(), session.time());
    let failure = hosts.failure.filter(|failure| failure.blame == Blame::Commit);
    Ok(failure.map(|failure| FailedDeploy {
        commit: failure.commit,
        hosts: failure.hosts,
    }))
}
