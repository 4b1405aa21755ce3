//! Reads the deployment history, and the changes of one deployment.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_core::controller::store::{follow_ups, records, status};
use treekeeper_core::promotion::VerdictState;
use treekeeper_core::report::history::{Deployment, HistoryReport, KnownDeployment, SavedZnode};
use treekeeper_model::backup::PartName;
use treekeeper_model::code::Code;
use treekeeper_model::history::{Entry, HistoryRecord};
use treekeeper_model::remedy::Inspect;
use treekeeper_model::{DesiredTree, RecordFault, Revision, SecretPaths};
use treekeeper_sources::layer::Rules;
use treekeeper_sync::operation::{Depth, KnownCommits};
use treekeeper_sync::plan::{Plan, between};

use crate::problem::Problem;
use crate::repository::Repository;
use crate::zk::{self, Session, ZkError};

/// Returns the recorded deployments.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn history(session: &Session) -> Result<HistoryReport, Problem> {
    // The history is readable even if the hosts are not.
    let cluster = async { Ok(zk::read_cluster(session, Depth::Permitted).await.ok()) };
    let ((recorded, edits_fault), stored, cluster) =
        tokio::try_join!(recorded(session), stored(session), cluster)?;
    let mut older: BTreeSet<u64> = stored
        .iter()
        .filter(|it| !it.is_data)
        .map(|it| it.number)
        .collect();
    older.retain(|number| recorded.iter().all(|one| one.number != *number));
    let on_hosts = match &cluster {
        Some(cluster) => status::failed_deploy(session, cluster).await?,
        None => None,
    };
    let mut report = HistoryReport::of(&recorded, cluster.and_then(|cluster| cluster.converged()));
    report.edits_unknown = edits_fault.map(|fault| fault.to_string());
    report.older_backups = older.into_iter().collect();
    let steps = follow_ups::observe(session, None).await?;
    let ledger = records::read(session).await?.ledger;
    report.failures_unknown = steps.log.fault().or(ledger.fault()).map(ToString::to_string);
    let verdicts = ledger
        .partial()
        .into_iter()
        .flatten()
        .flat_map(|ledger| &ledger.verdicts);
    let failed: Vec<&str> = verdicts
        .filter(|verdict| verdict.state == VerdictState::Failed)
        .map(|verdict| verdict.commit.as_str())
        .chain(on_hosts.iter().map(|deploy| deploy.commit.as_str()))
        .collect();

    for deployment in &mut report.deployments {
        let Deployment::Known(known) = deployment else {
            continue;
        };
        known.failed = known.is_deployment() && failed.contains(&&known.commit[..]);
        if let Ok(log) = steps.log.known() {
            known.note_failures(log);
        }
    }
    Ok(report)
}

/// Returns the entries of both rings, oldest first, and the fault if they lack those of the ring of edits.
async fn recorded(session: &Session) -> Result<(Vec<HistoryRecord>, Option<RecordFault>), Problem> {
    let (edits, deployments) = tokio::try_join!(zk::read_edits(session), zk::read_history(session))?;
    let mut all: Vec<_> = edits
        .partial()
        .into_iter()
        .flatten()
        .chain(deployments.known()?)
        .cloned()
        .collect();
    all.sort_by_key(|one| one.number);
    Ok((all, edits.fault().cloned()))
}

/// Returns the parts of the backups, unless they may not be listed.
async fn stored(session: &Session) -> Result<BTreeSet<PartName>, Problem> {
    match zk::list_backups(session).await {
        Err(ZkError::Denied { .. }) => Ok(BTreeSet::new()),
        listed => Ok(listed?.unwrap_or_default()),
    }
}

/// A deployment and the commit that was deployed before it.
#[derive(Clone, Debug)]
pub struct SelectedDeployment {
    pub deployment: KnownDeployment,
    /// `None` if the entry is not a deployment.
    commit: Option<Revision>,
    /// `None` for the first deployment.
    before: Option<Revision>,
    /// The records up to this deployment.
    records: CommitRecords,
}

/// Finds a deployment by the number that the history lists it with.
///
/// # Errors
/// Fails if no readable entry has that number, and on NoAuth or a lost session.
pub async fn chosen(session: &Session, number: u64) -> Result<SelectedDeployment, Problem> {
    let (recorded, _) = recorded(session).await?;
    let mut chosen = choose(&recorded, number).ok_or_else(|| {
        Problem::absent(format!(
            "deployment {number} is not in the history or cannot be read"
        ))
        .with_code(Code::NO_WAY_BACK)
        .with_remedy(Inspect::History)
    })?;

    // The deployment's changes must be masked at the znodes that hold decrypted data.
    chosen.records.secret = zk::decrypted(session).await?;
    // Add the Solr reloads and `[[after_sync]]` commands that failed after the deployment.
    let steps = follow_ups::observe(session, None).await?;
    if let Ok(log) = steps.log.known() {
        chosen.deployment.note_failures(log);
    }
    chosen.deployment.failures_unknown = steps.log.fault().map(ToString::to_string);

    if chosen.deployment.saved > 0 {
        let stored = zk::list_backups(session).await?.unwrap_or_default();
        let saved = zk::read_index(session, &stored, number)
            .await?
            .into_iter()
            .map(|entry| SavedZnode {
                path: entry.path,
                bytes: entry.bytes,
                deleted: entry.deleted,
                acl: !entry.replaced.is_data(),
            });
        chosen.deployment.backup = saved.collect();
    }
    Ok(chosen)
}

fn choose(recorded: &[HistoryRecord], number: u64) -> Option<SelectedDeployment> {
    let place = recorded.iter().position(|one| one.number == number)?;
    let entry = recorded[place].entry.as_ref().ok()?;
    // After a stop or a pause, the entry says so instead of naming the commit.
    let replaced = entry.from.as_deref().and_then(Revision::parse);
    let earlier = recorded[..place]
        .iter()
        .rev()
        .filter_map(|one| one.entry.as_ref().ok().filter(|entry| !entry.interrupted));
    let before = replaced.or_else(|| earlier.filter_map(|entry| Revision::parse(&entry.commit)).next());
    let deployment = KnownDeployment::of(&recorded[place], entry);
    Some(SelectedDeployment {
        commit: if deployment.is_deployment() {
            Some(Revision::parse(&entry.commit)?)
        } else {
            None
        },
        deployment,
        before,
        records: CommitRecords::of(&recorded[..=place], SecretPaths::default()),
    })
}

/// Returns the changes of a deployment: the difference of the two commits, without any drift that it also repaired.
///
/// # Errors
/// Fails if a commit is not in the repository, or its files have errors.
pub fn changes(chosen: &SelectedDeployment, repository: &Repository, rules: &Rules) -> Result<Plan, Problem> {
    let Some(commit) = &chosen.commit else {
        return Ok(Plan::default());
    };
    chosen
        .records
        .difference(chosen.before.as_ref(), commit, repository, rules)
}

/// The records of a cluster that are needed to show its commits as it has deployed them.
#[derive(Clone, Debug)]
pub struct CommitRecords {
    /// The readable history entries, which name each commit's directory.
    history: Vec<Entry>,
    /// The znodes whose data are not shown.
    secret: SecretPaths,
}

impl CommitRecords {
    /// Reads the records.
    ///
    /// # Errors
    /// Fails on NoAuth or a lost session.
    pub async fn read(session: &Session) -> Result<CommitRecords, Problem> {
        let recorded = zk::read_history(session).await?;
        Ok(CommitRecords::of(
            recorded.known()?,
            zk::decrypted(session).await?,
        ))
    }

    fn of(recorded: &[HistoryRecord], secret: SecretPaths) -> CommitRecords {
        let history = recorded
            .iter()
            .filter_map(|record| record.entry.clone().ok())
            .collect();
        CommitRecords { history, secret }
    }

    /// Returns the difference of two commits.
    ///
    /// # Errors
    /// See [`changes`].
    pub fn difference(
        &self,
        before: Option<&Revision>,
        commit: &Revision,
        repository: &Repository,
        rules: &Rules,
    ) -> Result<Plan, Problem> {
        let deployed = |commit: &Revision| {
            let (repository, rules) = repository.as_deployed(commit.as_str(), &self.history, rules);
            tree(commit, &repository, &Arc::new(rules))
        };
        let after = deployed(commit)?;
        let before = before.map(deployed).transpose()?;
        Ok(between(before, &after, self.secret.clone()))
    }
}

fn tree(commit: &Revision, repository: &Repository, rules: &Arc<Rules>) -> Result<DesiredTree, Problem> {
    let mut source = repository.source(Some(commit.as_str())).with_quick_fetch();
    source.fetch(&KnownCommits::default())?;
    source.tree_in_mirror(commit, rules)?.ok_or_else(|| {
        Problem::error(format!("the tree files of {commit:.12} have errors"))
            .with_remedy(Inspect::Files(format!("{commit:.12}")))
    })
}
