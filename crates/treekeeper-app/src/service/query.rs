//! Defines and answers the queries about a cluster. A query writes nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::try_join;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;
use treekeeper_config::private_file::random_key;
use treekeeper_controller::admission::{SyncRequest, Trigger, sync_request};
use treekeeper_controller::store::records;
use treekeeper_controller::{Service, rollback};
use treekeeper_engine::{self as engine, Updates};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Failure, Intent, Phrase, Problem, Revision, ZnodePath};
use treekeeper_promotion::CommitAction;
use treekeeper_report::history::Commits;
use treekeeper_report::masked_plan::{MaskedPlan, PlanKind};
use treekeeper_session::Session;
use treekeeper_sync::action::Overrides;
use treekeeper_sync::operation::{Mode, Outcome, Receipt};
use treekeeper_sync::remedies::Command;

use super::answer::{Answer, StatusAnswer};
use super::hints::requested;
use super::observe::Fetch;
use super::{ClusterService, Run, blocking, on_new_session, unless};
use crate::deploy::{restore, sync};
use crate::inspect::blame::{BlameInput, blame};
use crate::inspect::browse;
use crate::inspect::history::EntryName;
use crate::inspect::places::{SourceLines, places};
use crate::inspect::search::search;
use crate::operate::hosts::{count_commits_behind, hosts};
use crate::operate::{audit, lock, status};

/// How long `monitor` compares the tree: Nagios gives a plugin 10 s.
const MONITOR_MAX: Duration = Duration::from_secs(5);

/// A query about a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Query {
    /// The status; with `fetch`, after asking git for the newest commit.
    Status {
        fetch: bool,
    },
    /// The status, as one line for monitoring.
    Monitor,
    /// The changes that an action would make.
    Plan(Preview),
    /// The drift from the deployed commit, in one subtree or in all.
    Drift(Option<ZnodePath>),
    Hosts,
    Lock,
    History,
    /// The changes of one entry of the history.
    Deployment(EntryName),
    /// The difference between an earlier commit, or none, and another one.
    Change(Option<Revision>, Revision),
    /// The children of a znode whose names come after this one.
    Level(ZnodePath, String),
    Znode(ZnodePath),
    /// The origin of a znode, or of one of its properties, in the files of a commit or of the deployed one.
    Blame {
        path: ZnodePath,
        key: Option<String>,
        revision: Option<String>,
    },
    Audit,
    /// One entry of the audit log.
    Action(String),
    /// The managed znodes that contain this text.
    Search(String),
    /// The abbreviated values of these znodes; only for the dashboard.
    #[serde(skip)]
    Values(Vec<ZnodePath>),
    /// A znode among its nearest siblings; only for the dashboard.
    #[serde(skip)]
    Siblings(ZnodePath),
    /// The origin of a znode and of each of its properties; only for the dashboard.
    #[serde(skip)]
    Definition(ZnodePath),
    /// Solr's collections; only for the dashboard.
    #[serde(skip)]
    Collections,
    /// The cluster's versions, hosts and holds, without a comparison; only for the dashboard.
    #[serde(skip)]
    Reading,
}

/// An action that is only planned.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Preview {
    Sync(SyncPreview),
    /// A rollback to a commit, or by a number of deployments.
    Rollback {
        target: String,
        overrides: Overrides,
    },
    /// A restore of these znodes of a backup, or of all its znodes.
    Restore {
        number: u64,
        paths: Vec<ZnodePath>,
        no_backup: bool,
    },
    /// A heal of one subtree or of all; only for the dashboard.
    #[serde(skip)]
    Heal(Option<ZnodePath>),
}

/// A sync that is only planned.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SyncPreview {
    /// A commit, tag or branch instead of the newest commit.
    pub revision: Option<String>,
    pub overrides: Overrides,
    /// Whether the preview has the outcome that the sync would have, instead of listing the blockers after the plan.
    pub is_dry_run: bool,
    /// Whether the server is asked if it would accept the plan.
    pub check: bool,
    /// Whether a daemon asks git for the newest commit first, as a command always does.
    pub fetch: bool,
    /// The commit that a form's sync names, and so deploys during a pause.
    #[serde(skip)]
    pub reviewed: Option<Revision>,
    /// The commits whose failures a form's retry would clear first.
    #[serde(skip)]
    pub retried: Vec<Revision>,
    /// The front end that answers the query sets this.
    #[serde(skip)]
    pub purpose: Purpose,
}

/// The action that the preview of a sync stands for.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// The next sync of one cluster, or a pull request if the preview names a revision.
    #[default]
    Sync,
    /// The syncs of several clusters, once the commit has reached their stages.
    Fleet,
    /// The syncs after `promote`.
    Promotion(Revision),
}

impl SyncPreview {
    /// Returns the preview of an approval or a promotion.
    pub fn of_grant(action: CommitAction, commit: &Revision) -> SyncPreview {
        SyncPreview {
            revision: Some(commit.to_string()),
            purpose: match action {
                CommitAction::Promote => Purpose::Promotion(commit.clone()),
                _ => Purpose::Fleet,
            },
            ..SyncPreview::default()
        }
    }

    /// Returns this preview for one of several clusters. A revision is still a pull request's.
    pub fn for_fleet(&self) -> SyncPreview {
        let mut preview = self.clone();
        if preview.revision.is_none() {
            preview.purpose = Purpose::Fleet;
        }
        preview
    }

    fn trigger(&self, operator: &Trigger) -> Trigger {
        match &self.purpose {
            Purpose::Sync if self.revision.is_some() && !self.is_dry_run => Trigger::PullRequest,
            Purpose::Sync => operator.clone(),
            Purpose::Fleet => Trigger::FleetPlan,
            Purpose::Promotion(commit) => Trigger::Promotion(commit.clone()),
        }
    }
}

impl Query {
    /// Returns the query for the plan of a commit, or of the newest known one.
    pub fn plan(revision: Option<String>) -> Query {
        Query::Plan(Preview::Sync(SyncPreview {
            revision,
            ..SyncPreview::default()
        }))
    }

    /// Returns the query for the plan of a rollback.
    pub fn rollback(target: String) -> Query {
        Query::Plan(Preview::Rollback {
            target,
            overrides: Overrides::default(),
        })
    }

    /// Returns whether the query runs operations, which need a session of their own.
    pub fn runs_operations(&self) -> bool {
        matches!(
            self,
            Query::Status { .. } | Query::Monitor | Query::Plan(_) | Query::Drift(_)
        )
    }

    /// Returns whether the query sends transactions that cannot commit.
    pub fn checks_on_server(&self) -> bool {
        matches!(self, Query::Plan(Preview::Sync(SyncPreview { check: true, .. })))
    }
}

impl ClusterService {
    /// Answers the query of a command on a session of its own.
    ///
    /// # Errors
    /// See [`ClusterService::query`].
    pub async fn answer(
        &self,
        query: &Query,
        updates: &Updates,
        cancel: &CancellationToken,
    ) -> Result<Answer, Problem> {
        // Report invalid options and unusable settings before connecting.
        match query {
            Query::Plan(
                Preview::Sync(SyncPreview { overrides, .. }) | Preview::Rollback { overrides, .. },
            ) => {
                sync_request(Intent::Deploy, None, overrides)?;
                self.repository().and(self.syncer()).and(self.health())?;
            }
            Query::Status { .. } | Query::Monitor => drop(self.health()?),
            _ => {}
        }

        // A server without a quorum can answer every query that sends no transaction.
        let mut access = self.connection_options();
        if !query.checks_on_server() {
            access.session = access.session.for_reading();
        }
        // A plan of the branch's tip begins its fetch now, while the session connects.
        let service =
            self.fetching(matches!(query, Query::Plan(Preview::Sync(sync)) if sync.revision.is_none()));
        let answer = async |run: &mut Run<'_>| service.query(query, run).await;
        let answered = on_new_session(access, updates, cancel, answer).await;
        answered.unwrap_or_else(|failure| self.unreachable(query, failure))
    }

    /// Answers a query for which no session could be opened.
    ///
    /// # Errors
    /// Returns the failure itself, unless the answer can report it.
    pub fn unreachable(&self, query: &Query, failure: Failure) -> Result<Answer, Problem> {
        match query {
            Query::Status { .. } => Ok(Answer::Status(StatusAnswer::unreachable(failure.into()))),
            Query::Monitor => Ok(Answer::Monitor(StatusAnswer::unreachable(failure.into()))),
            Query::Plan(_) => Ok(Answer::Plan(
                masked(engine::failed(failure), PlanKind::Pending),
                SourceLines::new(),
            )),
            _ => Err(failure.into()),
        }
    }

    /// Answers a query on a borrowed session.
    ///
    /// # Errors
    /// Fails if the cluster or the repository cannot be read, or the subject of the query does not exist.
    pub async fn query(&self, query: &Query, run: &mut Run<'_>) -> Result<Answer, Problem> {
        let (mut receipt, kind) = match query {
            Query::Status { fetch } => {
                let fetch = if *fetch { Fetch::First } else { Fetch::IfOutdated };
                return Ok(Answer::Status(self.observe(fetch, None, run).await?));
            }
            Query::Monitor => {
                return Ok(Answer::Monitor(
                    self.observe(Fetch::IfOutdated, Some(MONITOR_MAX), run).await?,
                ));
            }
            Query::Plan(preview) => self.preview(preview, run).await?,
            Query::Drift(within) => (self.drift(within.as_ref(), run).await?, PlanKind::Drift),
            _ => return unless(run.cancel, self.read(query, run.connection.session())).await,
        };

        // Only a daemon's answer names the file, the line and the commit behind each change.
        let mut source_lines = SourceLines::new();
        if self.is_daemon {
            receipt.writes.zxid = run.connection.zxid();
            let repository = self.repository()?.clone();
            let rules = self.syncer()?.policy.rules.clone();
            (source_lines, receipt) =
                blocking(move || Ok((places(&receipt, &repository, &rules), receipt))).await?;
        }
        if kind != PlanKind::Drift {
            self.add_subject(&mut receipt).await;
        }

        let mut plan = masked(receipt, kind);
        plan.is_checked = query.checks_on_server();
        Ok(Answer::Plan(plan, source_lines))
    }

    /// Answers a query that runs no operation.
    ///
    /// # Errors
    /// See [`ClusterService::query`].
    pub async fn read(&self, query: &Query, session: &Session) -> Result<Answer, Problem> {
        Ok(match query {
            Query::Audit => Answer::Audit(audit::log(session).await?),
            Query::Action(id) => Answer::Action(Box::new(audit::action(session, id).await?)),
            Query::Lock => Answer::Lock(Box::new(lock::show(session, &self.connection, self.lock).await?)),
            Query::Hosts => {
                let mut report = hosts(session, &Service::rules(self).hosts).await?;
                let repository = self.repository.clone();
                let counted = blocking(move || {
                    if let Ok(repository) = &repository {
                        count_commits_behind(&mut report, repository);
                    }
                    Ok(report)
                });
                Answer::Hosts(counted.await?)
            }
            Query::History => self.history(session).await?,
            Query::Deployment(name) => self.deployment(name, session).await?,
            Query::Change(before, commit) => self.change(before.clone(), commit.clone(), session).await?,
            Query::Level(path, after) => Answer::Level(browse::level(session, path, after).await?),
            Query::Siblings(path) => Answer::Level(browse::siblings(session, path).await?),
            Query::Values(paths) => Answer::Values(browse::values(session, paths, &self.trees()?).await?),
            Query::Collections => Answer::Collections(browse::collections(session).await?),
            Query::Reading => Answer::Reading(Box::new(self.read_cluster(session).await?)),
            Query::Znode(path) => Answer::Znode(browse::znode(session, path, &self.trees()?).await?),
            Query::Blame { path, key, revision } => {
                let input = BlameInput::read(session, path).await?;
                self.blame(input, key.clone(), revision.as_deref()).await?
            }
            Query::Definition(path) => {
                let mut input = BlameInput::read(session, path).await?;
                input.blames_properties = true;
                self.blame(input, None, None).await?
            }
            Query::Search(text) => Answer::Search(search(session, text, &self.trees()?).await?),
            Query::Status { .. } | Query::Monitor | Query::Plan(_) | Query::Drift(_) => {
                unreachable!("it runs operations")
            }
        })
    }

    async fn blame(
        &self,
        input: BlameInput,
        key: Option<String>,
        revision: Option<&str>,
    ) -> Result<Answer, Problem> {
        let wanted = input.wanted(revision)?;
        let (repository, rules) =
            self.repository()?
                .as_deployed(&wanted, &input.history, &self.syncer()?.policy.rules);
        let source = repository.source(Some(&wanted));

        let reading = move || blame(&input, source, key.as_deref(), &rules);
        Ok(Answer::Blame(blocking(reading).await?))
    }

    /// Returns the subjects and authors of those commits that the mirror has; it needs no ZooKeeper.
    pub async fn commits(&self, ids: Vec<String>) -> Commits {
        let repository = self.repository.clone();
        let described = blocking(move || Ok(repository?.commits(ids.iter().map(String::as_str))));
        described.await.unwrap_or_default()
    }

    /// Returns the subjects of those commits that the mirror has.
    pub async fn subjects(&self, ids: Vec<String>) -> Subjects {
        match &self.repository {
            Ok(repository) => repository.subjects(ids).await,
            Err(_) => Subjects::default(),
        }
    }

    pub(super) async fn add_subject(&self, receipt: &mut Receipt) {
        if receipt.fetched.subject.is_none()
            && let Some(commit) = &receipt.revision
        {
            receipt.fetched.subject = self
                .subjects(vec![commit.to_string()])
                .await
                .0
                .into_values()
                .next();
        }
    }

    /// Plans a sync, a rollback or a restore without writing anything.
    async fn preview(&self, preview: &Preview, run: &mut Run<'_>) -> Result<(Receipt, PlanKind), Problem> {
        let session = &run.connection.session().clone();
        let is_fetched = self.is_daemon || self.newest.is_some();
        match preview {
            Preview::Sync(sync) => {
                let (mode, command, kind) = if sync.is_dry_run {
                    (Mode::DryRun, Command::Sync, PlanKind::Run(Command::Sync))
                } else {
                    (Mode::Plan, Command::Plan, PlanKind::Pending)
                };
                let request = SyncRequest {
                    mode,
                    is_fetched,
                    check: sync.check,
                    reviewed: sync.reviewed.clone(),
                    retried: sync.retried.clone(),
                    ..sync_request(Intent::Deploy, sync.revision.clone(), &sync.overrides)?
                };
                let trigger = sync.trigger(&self.operator);
                let mut receipt = self.sync(&request, &trigger, run).await?;

                let requested = requested(sync.revision.clone(), &sync.overrides);
                if trigger == self.operator {
                    self.add_next_steps(&mut receipt, command, requested, run).await;
                } else {
                    receipt.guidance.requested = requested;
                }
                Ok((receipt, kind))
            }
            Preview::Rollback { target, overrides } => {
                let (revision, warnings) = unless(run.cancel, rollback::resolve(target, session)).await?;
                // Show the plan even if it would be refused, because the user needs it to choose the overrides.
                let request = SyncRequest {
                    mode: Mode::Plan,
                    is_fetched,
                    ..sync_request(Intent::Rollback, Some(revision), overrides)?
                };
                let mut receipt = self.sync(&request, &self.operator, run).await?;
                receipt
                    .warnings
                    .splice(..0, warnings.into_iter().map(Phrase::from));

                let requested = requested(Some(target.clone()), overrides);
                self.add_next_steps(&mut receipt, Command::Rollback, requested, run)
                    .await;
                Ok((receipt, PlanKind::Run(Command::Rollback)))
            }
            Preview::Restore {
                number,
                paths,
                no_backup,
            } => {
                let service = self.clone().declining_backups(*no_backup);
                let syncer = service.syncer()?;
                let saved = unless(run.cancel, self.read_restore(session, *number, paths)).await?;
                let job = restore::restore(syncer, saved, Mode::DryRun);
                Ok((self.operate(job, run).await, PlanKind::Run(Command::Edit)))
            }
            Preview::Heal(within) => {
                let receipt = self.heal_preview(within.as_ref(), run).await?;
                Ok((receipt, PlanKind::Run(Command::Sync)))
            }
        }
    }

    /// Returns the dry run of a heal that reverts the drift of one subtree, or all drift.
    async fn heal_preview(&self, within: Option<&ZnodePath>, run: &mut Run<'_>) -> Result<Receipt, Problem> {
        let drift = self.drift(None, run).await?;
        let mut marks = BTreeSet::from_iter(drift.plan.iter().flat_map(|plan| plan.marks()));
        marks.retain(|(path, _)| within.is_none_or(|within| path.is_within(within)));
        if drift.plan.is_none() {
            return Ok(drift);
        }

        let deployed = unless(run.cancel, status::deployed(run.connection.session())).await?;
        let job = sync::heal(
            self.syncer()?,
            self.repository()?,
            &deployed,
            marks,
            None,
            Mode::DryRun,
        );
        Ok(self.run_job(job, run).await)
    }

    /// Compares the live tree, or one subtree, with the deployed commit.
    async fn drift(&self, within: Option<&ZnodePath>, run: &mut Run<'_>) -> Result<Receipt, Problem> {
        let syncer = self.syncer()?;
        let within = within.filter(|path| !path.is_root());
        let session = run.connection.session();
        let reads = try_join(status::deployed(session), records::read(session));
        let (deployed, records) = unless(run.cancel, reads).await?;

        let job = sync::drift(syncer, self.repository()?, &deployed, within.cloned());
        let mut receipt = self.operate(self.honoring(job, &records), run).await;
        receipt.has_verdicts = self.rules().has_verdicts(&records);
        if !receipt.is_overtaken {
            self.add_repair(&mut receipt, within, run).await;
        }

        // An unmanaged path has no differences either, which must not be reported as the absence of drift.
        let is_unmanaged = receipt
            .plan
            .as_ref()
            .is_none_or(|plan| plan.managed == 0 && !plan.has_differences());
        if let Some(within) = within
            && is_unmanaged
            && matches!(receipt.outcome, Outcome::Planned)
        {
            return Err(status::unmanaged(within, deployed.revision.as_str()));
        }
        Ok(receipt)
    }
}

fn masked(receipt: Receipt, kind: PlanKind) -> MaskedPlan {
    MaskedPlan::new(receipt, kind, random_key())
}
