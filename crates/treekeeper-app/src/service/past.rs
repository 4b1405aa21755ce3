//! Answers the queries about past deployments and commits.

use treekeeper_config::private_file::random_key;
use treekeeper_model::history::Kind;
use treekeeper_model::{Problem, Revision};
use treekeeper_report::history::{Commits, KnownDeployment};
use treekeeper_report::masked_plan::MaskedPlan;
use treekeeper_session::Session;

use super::answer::Answer;
use super::{ClusterService, blocking};
use crate::inspect::history;
use crate::inspect::history::EntryName;
use crate::inspect::places::SourceLines;

/// The most deployments whose commits the history lists, since each takes a git process.
const RANGES_MAX: usize = 20;
/// The most commits of a deployment in the history's list, and in the deployment's own report.
const IN_LIST_MAX: usize = 5;
const IN_REPORT_MAX: usize = treekeeper_promotion::FailedChange::CHANGES_MAX;

impl ClusterService {
    pub(super) async fn history(&self, session: &Session) -> Result<Answer, Problem> {
        let mut report = history::history(session).await?;
        let ids = report.known_mut().map(|known| known.commit.clone()).collect();
        let mut commits = self.commits(ids).await;
        let Ok(repository) = self.repository.clone() else {
            return Ok(Answer::History(report, commits));
        };

        blocking(move || {
            let mut ids = Vec::new();
            let ranges = report
                .known_mut()
                .filter(|it| it.kind != Kind::Rollback && it.has_other_commits(&commits));
            for deployment in ranges.take(RANGES_MAX) {
                history::list_commits(deployment, &repository, IN_LIST_MAX);
                ids.extend(included_ids(deployment));
            }
            add_missing(&mut commits, repository.commits(ids.iter().map(String::as_str)));
            Ok(Answer::History(report, commits))
        })
        .await
    }

    pub(super) async fn deployment(&self, name: &EntryName, session: &Session) -> Result<Answer, Problem> {
        let mut chosen = history::chosen(session, name).await?;
        let repository = self.repository.clone();
        let rules = self.syncer()?.policy.rules.clone();
        let (mut deployment, plan) = blocking(move || {
            let has_backup = chosen.deployment.saved > 0;
            let is_deployment = chosen.deployment.is_deployment();
            let changes = || history::changes(&mut chosen, &repository?, &rules);
            let (plan, warning) = match is_deployment.then(changes).transpose() {
                // The backup is needed most when git no longer has the commit.
                Err(problem) if has_backup => {
                    (None, Some(format!("cannot show the commit's changes: {problem}")))
                }
                plan => (plan?, None),
            };
            if plan.is_none() {
                chosen.deployment.kept.clear();
            }

            let mut plan = MaskedPlan::done(plan.unwrap_or_default(), &rules.secret_names, random_key());
            if let Some(warning) = warning {
                plan.warn(warning);
            }
            Ok((chosen.deployment, plan))
        })
        .await?;

        let mut commits = self.commits(vec![deployment.commit.clone()]).await;
        if deployment.has_other_commits(&commits) {
            deployment = self.with_commits(deployment).await?;
            add_missing(&mut commits, self.commits(included_ids(&deployment)).await);
        }
        Ok(Answer::Deployment(Box::new(deployment), plan, commits))
    }

    /// Returns a deployment with its commits, each with its znodes.
    async fn with_commits(&self, mut deployment: KnownDeployment) -> Result<KnownDeployment, Problem> {
        let repository = self.repository()?.clone();
        let (ends, mut deployment) = blocking(move || {
            let ends = history::list_commits(&mut deployment, &repository, IN_REPORT_MAX);
            Ok((ends, deployment))
        })
        .await?;

        if let Some([older, newer]) = ends
            && !deployment.included.is_empty()
            && let Some(change) = self.trees()?.failed_change(&older, &newer).await
        {
            history::attribute(&mut deployment, change);
        }
        Ok(deployment)
    }

    pub(super) async fn change(
        &self,
        before: Option<Revision>,
        commit: Revision,
        session: &Session,
    ) -> Result<Answer, Problem> {
        let repository = self.repository()?.clone();
        let rules = self.syncer()?.policy.rules.clone();
        let records = history::CommitRecords::read(session).await?;
        blocking(move || {
            let plan = records.difference(before.as_ref(), &commit, &repository, &rules)?;
            Ok(Answer::Plan(
                MaskedPlan::done(plan, &rules.secret_names, random_key()),
                SourceLines::new(),
            ))
        })
        .await
    }
}

fn included_ids(deployment: &KnownDeployment) -> Vec<String> {
    let listed = deployment.included.iter().filter_map(|it| it.commit.as_ref());
    listed.map(Revision::to_string).collect()
}

/// Adds descriptions, and keeps the existing ones: only that of a single commit has its signer.
fn add_missing(commits: &mut Commits, more: Commits) {
    for (id, commit) in more {
        commits.entry(id).or_insert(commit);
    }
}
