//! Reads the deployment history, and the changes of one deployment.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use treekeeper_controller::store::{follow_ups, records, status};
use treekeeper_model::backup::PartName;
use treekeeper_model::code::Code;
use treekeeper_model::history::{Entry, HistoryRecord, Kind, has_failed_on_hosts};
use treekeeper_model::remedy::Inspect;
use treekeeper_model::{Problem, RecordFault, Revision, SecretPaths, printable};
use treekeeper_plan::{Change, Plan, between};
use treekeeper_promotion::{CommitChange, FailedChange, VerdictState};
use treekeeper_report::history::{HistoryReport, IncludedCommit, KnownDeployment, SavedZnode};
use treekeeper_session::{self as zk, Session, ZkError};
use treekeeper_sources::Rules;
use treekeeper_sync::operation::Depth;

use super::trees::TreeReader;
use crate::repository::Repository;

/// The shortest abbreviation of a commit id that git accepts.
const ID_DIGITS_MIN: usize = 4;

/// Returns the recorded deployments.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub(crate) async fn history(session: &Session) -> Result<HistoryReport, Problem> {
    Ok(read(session).await?.0)
}

/// Returns the report, and the entries that it was made of.
async fn read(session: &Session) -> Result<(HistoryReport, Vec<HistoryRecord>), Problem> {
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
    let ledger = ledger.partial().and_then(Option::as_deref);

    // A verdict outranks the history's record of the hosts, which is all that a cluster without verdicts has.
    let has_failed = |commit: &str| {
        let verdict = Revision::parse(commit).and_then(|commit| ledger?.verdict(&commit));
        let entries = recorded.iter().filter_map(|one| one.entry.as_ref().ok());
        on_hosts
            .as_ref()
            .is_some_and(|deploy| deploy.commit.as_str() == commit)
            || match verdict {
                Some(verdict) => verdict.state == VerdictState::Failed,
                None => has_failed_on_hosts(entries, commit),
            }
    };
    for known in report.known_mut() {
        let had_failed = ledger
            .zip(known.at.parse().ok())
            .is_some_and(|(ledger, at)| ledger.had_failed(&known.commit, at));
        known.failed = known.is_deployment() && (had_failed || has_failed(&known.commit));
        if let Ok(log) = steps.log.known() {
            known.note_failures(log);
        }
    }
    Ok((report, recorded))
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

/// A deployment, and the records that its changes are read with.
#[derive(Clone, Debug)]
pub(crate) struct SelectedDeployment {
    pub deployment: KnownDeployment,
    /// `None` if the entry is not a deployment.
    commit: Option<Revision>,
    /// The records up to this deployment.
    records: CommitRecords,
}

/// The name of an entry of the history.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum EntryName {
    Number(u64),
    /// The start of a commit id, which stands for the commit's last deployment.
    Commit(String),
}

impl EntryName {
    /// Parses a name. Digits are a number unless they are as many as git shows of a commit id.
    pub fn parse(text: &str) -> EntryName {
        match text.trim_start_matches('#').parse() {
            Ok(number) if text.len() < Revision::DIGITS_MIN => EntryName::Number(number),
            _ => EntryName::Commit(text.to_ascii_lowercase()),
        }
    }

    fn selects(&self, entry: &KnownDeployment) -> bool {
        match self {
            EntryName::Number(number) => entry.number == *number,
            EntryName::Commit(id) => {
                let has_id = id.len() >= ID_DIGITS_MIN && entry.commit.starts_with(id);
                (has_id && entry.kind.is_deployment()) || id.parse() == Ok(entry.number)
            }
        }
    }
}

/// Finds the newest entry with a name.
///
/// # Errors
/// Fails if no readable entry has that name, and on NoAuth or a lost session.
pub(crate) async fn chosen(session: &Session, name: &EntryName) -> Result<SelectedDeployment, Problem> {
    let (mut report, recorded) = read(session).await?;
    let deployment = report.known_mut().find(|known| name.selects(known)).cloned();
    let mut chosen = deployment.and_then(|it| choose(it, &recorded)).ok_or_else(|| {
        let name = match name {
            EntryName::Number(number) => number.to_string(),
            EntryName::Commit(id) => printable(id).into_owned(),
        };
        Problem::absent(format!(
            "deployment {name} is not in the history or cannot be read"
        ))
        .with_code(Code::NO_WAY_BACK)
        .with_remedy(Inspect::History)
    })?;

    // The deployment's changes must be masked at the znodes that hold decrypted data.
    chosen.records.secret = zk::decrypted(session).await?;
    chosen.deployment.failures_unknown = report.failures_unknown;

    if chosen.deployment.saved > 0 {
        let stored = zk::list_backups(session).await?.unwrap_or_default();
        let saved = zk::read_index(session, &stored, chosen.deployment.number)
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

fn choose(mut deployment: KnownDeployment, recorded: &[HistoryRecord]) -> Option<SelectedDeployment> {
    let place = recorded.iter().position(|one| one.number == deployment.number)?;
    let entry = recorded[place].entry.as_ref().ok()?;
    deployment.kept.clone_from(&entry.kept);
    Some(SelectedDeployment {
        commit: if deployment.is_deployment() {
            Some(Revision::parse(&entry.commit)?)
        } else {
            None
        },
        deployment,
        records: CommitRecords::of(&recorded[..=place], SecretPaths::default()),
    })
}

/// Returns the changes of a deployment: the difference of the two commits, without any drift that it also repaired, and
/// without the deletions that it left out. Only those znodes stay in its `kept`.
///
/// # Errors
/// Fails if a commit is not in the repository, or its files have errors.
pub(crate) fn changes(
    chosen: &mut SelectedDeployment,
    repository: &Repository,
    rules: &Rules,
) -> Result<Plan, Problem> {
    let kept = std::mem::take(&mut chosen.deployment.kept);
    let Some(commit) = &chosen.commit else {
        return Ok(Plan::default());
    };
    let before = chosen.deployment.before.as_ref();
    let mut plan = chosen.records.difference(before, commit, repository, rules)?;

    let is_kept = |change: &mut Change| {
        change.action() == "delete" && kept.iter().any(|path| path == change.path().as_str())
    };
    let undone = plan.changes.extract_if(.., is_kept);
    chosen.deployment.kept = undone.map(|change| change.path().to_string()).collect();
    Ok(plan)
}

/// Lists the commits of a deployment, or those that a rollback undid, and returns the older and the newer end of
/// their range. Does nothing if the mirror lacks one.
pub(crate) fn list_commits(
    deployment: &mut KnownDeployment,
    repository: &Repository,
    listed_max: usize,
) -> Option<[Revision; 2]> {
    let mut ends = [deployment.before.clone()?, Revision::parse(&deployment.commit)?];
    if deployment.kind == Kind::Rollback {
        ends.reverse();
    }
    let (commits, count) = repository
        .source(None)
        .commits_between(&ends[0], &ends[1], listed_max)
        .ok()?;

    let included = |commit| IncludedCommit {
        commit: Some(commit),
        znodes: Vec::new(),
        count: None,
    };
    deployment.included = commits.into_iter().map(included).collect();
    deployment.included_count = Some(count);
    Some(ends)
}

/// Adds the znodes of each commit to a deployment's list, as far as they could be attributed.
pub(crate) fn attribute(deployment: &mut KnownDeployment, change: FailedChange) {
    let Some(changes) = change.changes else {
        return;
    };
    // Znodes without a commit may be those of any commit that has none.
    if changes.iter().all(|change| change.commit.is_some()) {
        for included in &mut deployment.included {
            included.count = Some(0);
        }
    }
    for CommitChange {
        commit,
        znodes,
        count,
    } in changes.into_iter().rev()
    {
        let listed = deployment.included.iter().position(|it| it.commit == commit);
        let included = IncludedCommit {
            commit,
            znodes,
            count: Some(count),
        };
        match listed {
            Some(place) => deployment.included[place] = included,
            None => deployment.included.push(included),
        }
    }
}

/// The records of a cluster that are needed to show its commits as it has deployed them.
#[derive(Clone, Debug)]
pub(crate) struct CommitRecords {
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
            TreeReader::new(&repository, &rules).tree(commit)?.ok_or_else(|| {
                Problem::error(format!("the tree files of {commit:.12} have errors"))
                    .with_remedy(Inspect::Files(format!("{commit:.12}")))
            })
        };
        let after = deployed(commit)?;
        let before = before.map(deployed).transpose()?;
        Ok(between(before, &after, self.secret.clone()))
    }
}
