//! Observes a cluster once: the same facts that a daemon keeps current.

use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_controller::admission::{SyncRequest, Trigger};
use treekeeper_controller::operate::{self, Backlog};
use treekeeper_controller::{Service, deploy, foresight};
use treekeeper_engine::{self as engine, Job};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::{Problem, Revision, whole_seconds};
use treekeeper_promotion::{Facts, SyncTarget};
use treekeeper_session::{self as zk, Session};
use treekeeper_status::drift::{Compared, Drift, UnknownDrift};
use treekeeper_status::reading::{AheadReport, ReadingWithDrift};
use treekeeper_status::{Attempt, ClusterStatus, Source, StageFacts, StatusInputs};
use treekeeper_sync::operation::{Mode, Timestamp};
use treekeeper_sync::remedies::Command;

use super::answer::StatusAnswer;
use super::{ClusterService, NeededStages, Run, blocking, unless};
use crate::deploy::sync;
use crate::operate::status;

/// When a status fetches the branch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fetch {
    /// Before the tree is compared.
    First,
    /// Only if the cluster shows the last known tip to be outdated.
    IfOutdated,
}

/// How often a status compares the tree while syncs replace the deployed commit.
const COMPARISONS_MAX: usize = 2;

impl ClusterService {
    /// Returns the status. After `timeout`, it stops comparing the tree and asking git.
    pub(super) async fn observe(
        &self,
        fetch: Fetch,
        timeout: Option<Duration>,
        run: &mut Run<'_>,
    ) -> Result<StatusAnswer, Problem> {
        let at = whole_seconds(Timestamp::now());
        let mut reading = match unless(run.cancel, self.read_cluster(run.connection.session())).await {
            Ok(reading) => reading,
            Err(problem) => return Ok(StatusAnswer::unreachable(problem)),
        };
        let mut known = StatusInputs {
            source: self.source_of(&reading),
            ..StatusInputs::default()
        };
        self.observe_branch(reading.cluster(), &mut known).await;
        let mut failed_fetch = None;
        if fetch == Fetch::First && self.has_repository && self.newest.is_none() {
            // The status is needed most while git is down.
            failed_fetch = engine::resolve(self.repository()?.source(None), run.cancel)
                .await
                .err();
            known.git.is_missed = failed_fetch.is_some();
        }

        // The timeout cancels only the slow steps, so a status is still computed from what is known by then.
        let cancel = run.cancel.child_token();
        let timer = cancel.clone();
        let timer = tokio::spawn(async move {
            tokio::time::sleep(timeout.unwrap_or(Duration::MAX)).await;
            timer.cancel();
        });
        let mut limited = Run {
            connection: run.connection,
            updates: run.updates,
            cancel: &cancel,
        };

        let (drift, warnings) = Box::pin(self.measure(&mut reading, &mut limited)).await;
        known.tree.compared_at = matches!(drift, Drift::Known(..)).then_some(at);
        reading.drift = match drift {
            Drift::Unknown(UnknownDrift::Failed(_))
                if cancel.is_cancelled() && !run.cancel.is_cancelled() =>
            {
                Drift::Unknown(UnknownDrift::Failed("the comparison timed out".to_owned()))
            }
            drift => drift,
        };

        let ahead = self.ahead(&reading, fetch, &limited).await;
        reading.ahead.clone_from(&ahead);
        known.cluster = Some((reading, at));
        self.plan_newest_commit(ahead, &mut known, &mut limited).await;
        known.recovery.rollback = Box::pin(foresight::rollback(
            self,
            &ClusterStatus::of(&known),
            &mut limited,
        ))
        .await;
        timer.abort();
        known.git.failure = self
            .repository()
            .ok()
            .and_then(|repository| repository.source(None).last_failure());
        if let (Some(failure), None) = (failed_fetch, &known.git.failure) {
            known.git.failure = Some(Self::git_failure(at, &Problem::from(failure).into()));
        }
        Box::pin(foresight::attribute(self, &mut known)).await;

        let status = ClusterStatus::of(&known);
        // The fleet, which passes the tip, looks up the subjects once for all clusters.
        let commits = if self.newest.is_none() {
            status.commits()
        } else {
            Vec::new()
        };
        Ok(StatusAnswer {
            warnings,
            subjects: self.subjects(commits).await,
            ..StatusAnswer::local(status)
        })
    }

    /// Returns the status as far as it concerns holds and failures, without asking the git host; `None` if that takes long.
    pub(super) async fn incident(&self, run: &mut Run<'_>) -> Option<ClusterStatus> {
        let observe = async {
            let reading = self.read_cluster(run.connection.session()).await.ok()?;
            let mut known = StatusInputs {
                source: self.source_of(&reading),
                cluster: Some((reading, Timestamp::now())),
                ..StatusInputs::default()
            };
            if self.stage().is_some() {
                self.observe_fleet(None, &mut known, run.cancel).await;
            }
            Some(known)
        };
        let mut known = tokio::time::timeout(foresight::PLAN_MAX, run.cancel.run_until_cancelled(observe))
            .await
            .ok()???;
        known.recovery.rollback = Box::pin(foresight::rollback(self, &ClusterStatus::of(&known), run)).await;
        Some(ClusterStatus::of(&known))
    }

    /// Returns the warning that the end of a pin lets a change back in that was rolled back.
    pub(super) async fn relapse_warning(&self, run: &Run<'_>) -> Option<String> {
        let observe = async {
            let reading = self.read_cluster(run.connection.session()).await.ok()?;
            reading.cluster().pin()?;
            let mut known = StatusInputs {
                cluster: Some((reading, Timestamp::now())),
                ..StatusInputs::default()
            };

            // Without the remote, the tip of the last fetch is the best guess.
            let fetched = tokio::time::timeout(foresight::PLAN_MAX, self.resolve(None, run.cancel)).await;
            let tip = match fetched {
                Ok(Ok(tip)) => tip,
                _ => self.repository().ok()?.source(None).last_fetched_tip()?,
            };
            let next = self.observe_fleet(Some(&tip), &mut known, run.cancel).await;
            known.note_newest(&next.map_or(tip, |next| next.commit), Timestamp::now());
            foresight::attribute(self, &mut known).await;
            ClusterStatus::of(&known).relapse_warning()
        };
        run.cancel.run_until_cancelled(Box::pin(observe)).await?
    }

    /// Records what the other clusters mean for this one, and returns the next commit if a stage has decided on `tip`.
    async fn observe_fleet(
        &self,
        tip: Option<&Revision>,
        known: &mut StatusInputs,
        cancel: &CancellationToken,
    ) -> Option<SyncTarget> {
        let gates = self.gates.as_ref()?;
        let current = known.reading()?.cluster().current();
        let facts = match tip.or(current.as_ref()) {
            Some(newest) if self.stage().is_some() => self.facts_for_status(newest, cancel).await?,
            _ => Facts {
                members: gates.fleet.members(cancel).await,
                ..Facts::default()
            },
        };
        let member = facts.member(&gates.cluster)?;
        known.stage.is_stop_due = facts.stop_due(member).is_some();
        // The stage's decision is about the commit that the cluster has now.
        if member.unavailable.is_none() && member.current() != current.as_ref() {
            return None;
        }

        let outlook = facts
            .view(facts.stage(&self.stage()?.name)?, Timestamp::now())
            .outlook(member);
        if tip.is_none() {
            known.stage.suspects = outlook.suspects;
            known.stage.retry_scope = outlook.retry_scope;
            return None;
        }

        known.stage = StageFacts {
            is_stop_due: known.stage.is_stop_due,
            ..StageFacts::of(&outlook)
        };
        outlook
            .next
            .or(current.map(|commit| SyncTarget { commit, wait: None }))
    }

    /// Reads the stages up to the cluster's own, and the later ones too if its commit is suspect: a commit that has
    /// failed there is no target for the rollback.
    async fn facts_for_status(&self, tip: &Revision, cancel: &CancellationToken) -> Option<Facts> {
        let gates = self.gates.as_ref()?;
        let read = |stages| gates.fleet.facts(stages, Some(tip), cancel);
        let facts = read(NeededStages::UpToOwn).await.ok()?;

        let stage = facts.stage(&self.stage()?.name)?;
        let current = facts.member(&gates.cluster)?.current();
        let is_suspect = current.is_some_and(|commit| facts.rejection_warning(stage, commit).is_some());
        if is_suspect && stage + 1 < facts.stages.len() {
            return read(NeededStages::All).await.ok();
        }
        Some(facts)
    }

    pub(super) async fn read_cluster(&self, session: &Session) -> Result<ReadingWithDrift, Problem> {
        self.health()?;
        let rules = self.rules();
        let mut observation = status::observe(session, &rules).await?;
        observation.judge_hosts(&rules.hosts, rules.watch, Timestamp::now());
        if let Some(memory) = self.syncer().ok().and_then(|syncer| syncer.memory.as_ref()) {
            memory.compare(&mut observation.cluster);
        }

        let report = ReadingWithDrift::of(
            observation,
            Drift::Unknown(UnknownDrift::NotCompared),
            Timestamp::now(),
        );
        Ok(report.with_files(self.meaning().as_ref()))
    }

    fn source_of(&self, reading: &ReadingWithDrift) -> Source {
        let rules = self.rules();
        let observation = &reading.observation;
        let lacks_watch = observation.verdicts.is_some() && rules.watch.is_none();
        if lacks_watch || rules.why_unguarded(&observation.records).is_some() {
            return Source::UnconfiguredCommand;
        }
        Source::Command
    }

    /// Records the branch that syncs deploy, and whether a clone has other commits checked out.
    async fn observe_branch(&self, cluster: &ClusterReading, known: &mut StatusInputs) {
        let Ok(repository) = self.repository() else {
            return;
        };
        let recorded = cluster.state.state().and_then(|state| state.branch.clone());
        let (None, Some(recorded), Some(deployed)) = (repository.branch(), recorded, cluster.current())
        else {
            known.git.branch = repository.followed_branch();
            return;
        };

        // If git cannot be run, the comparison of the tree reports that.
        let mut source = repository.source(None);
        let note = blocking(move || {
            source.follow(&recorded)?;
            Ok(source.unfollowed_note(&recorded, &deployed)?)
        });
        known.git.unfollowed = note.await.ok().flatten();
    }

    /// Returns the drift from the deployed commit, and the warnings of the comparison. After a concurrent sync, the
    /// reading is renewed too.
    async fn measure(&self, reading: &mut ReadingWithDrift, run: &mut Run<'_>) -> (Drift, Vec<String>) {
        // A comparison without differences does not start again by itself, although a sync has replaced its commit.
        for _ in 0..COMPARISONS_MAX {
            if let Some(measured) = self.measure_once(reading, run).await {
                return measured;
            }
        }
        (Drift::Unknown(UnknownDrift::overtaken()), Vec::new())
    }

    /// Compares the tree once; `None` if the renewed reading has another commit than the comparison.
    async fn measure_once(
        &self,
        reading: &mut ReadingWithDrift,
        run: &mut Run<'_>,
    ) -> Option<(Drift, Vec<String>)> {
        let cluster = reading.cluster();
        let failed = |problem: Problem| UnknownDrift::Failed(problem.message().to_owned());
        let prepared = Compared::of(cluster).and_then(|deployed| {
            let repository = self
                .has_repository
                .then(|| self.repository())
                .ok_or(UnknownDrift::NoRepository)?;
            let repository = repository.map_err(failed)?;
            let syncer = self.syncer().map_err(failed)?;
            Ok(Job {
                cluster: Some(cluster.clone()),
                ..sync::drift(syncer, repository, &deployed, None)
            })
        });
        let receipt = match prepared {
            Err(reason) => return Some((Drift::Unknown(reason), Vec::new())),
            Ok(job) => {
                let job = self.honoring(job, &reading.observation.records);
                let mut receipt = self.run_job(job, run).await;
                // The status itself tells of a restore for which hosts hold their version.
                receipt.is_rewind_reported = !reading.convergence().holding.is_empty();
                operate::finish(self, &mut receipt, Backlog::Run, run).await;
                receipt
            }
        };

        let has_seen_later_sync = receipt.generation.is_some() && receipt.generation != generation(cluster);
        let is_of_other_commit = receipt.revision.is_some() && receipt.revision != cluster.compared_commit();
        if (has_seen_later_sync || is_of_other_commit)
            && let Ok(later) = unless(run.cancel, self.read_cluster(run.connection.session())).await
        {
            *reading = later;
        }
        let warnings = receipt.all_warnings().into_iter().map(String::from).collect();
        match Compared::of(reading.cluster()) {
            Ok(_) if receipt.is_overtaken => Some((Drift::Unknown(UnknownDrift::overtaken()), Vec::new())),
            Ok(deployed) => Some((Drift::measured_from(&deployed, &receipt)?, warnings)),
            Err(reason) => Some((Drift::Unknown(reason), warnings)),
        }
    }

    /// Returns how far the branch is ahead, according to the last known tip of the remote. Fetches if the cluster shows
    /// that tip to be outdated.
    async fn ahead(&self, reading: &ReadingWithDrift, fetch: Fetch, run: &Run<'_>) -> Option<AheadReport> {
        let cluster = reading.cluster();
        let repository = self.repository().ok()?;
        // This compares with the tip of the last fetch, without contacting the remote.
        let ahead = status::ahead(cluster, repository).await;
        let current = cluster.current()?;
        let is_rolled_back =
            cluster.pin().is_some() || reading.verdict.as_ref().is_some_and(|it| it.commit != current);
        // A tip with no new commits is outdated if another machine has deployed past it, or if a rollback
        // implies a newer commit. Without a known tip, only a rollback or a stage justifies a fetch.
        let is_outdated = match &ahead {
            Some(ahead) => ahead.commits == 0 && (is_rolled_back || ahead.target != current),
            None => is_rolled_back || self.stage().is_some(),
        };
        if !is_outdated || fetch == Fetch::First || self.newest.is_some() {
            return ahead;
        }

        // A failed comparison may already have waited for git.
        if matches!(reading.drift, Drift::Known(..)) && self.resolve(None, run.cancel).await.is_ok() {
            return status::ahead(cluster, repository).await;
        }
        // Without a fresh tip, report nothing rather than a tip that the cluster contradicts.
        ahead.filter(|ahead| ahead.target == current && !is_rolled_back)
    }

    /// Records the commit that a sync would deploy, and its blockers.
    async fn plan_newest_commit(
        &self,
        ahead: Option<AheadReport>,
        known: &mut StatusInputs,
        run: &mut Run<'_>,
    ) {
        let noted = ahead.as_ref().map(|ahead| ahead.target.clone());
        let mut tip = self.newest.clone().or(noted);
        // The first commit, too, can wait for its stage.
        let is_empty = known
            .cluster
            .as_ref()
            .is_some_and(|(reading, _)| reading.commit.is_none());
        // So can the successor of a commit that a force push has removed before this machine fetched it.
        let is_removed = known
            .reading()
            .is_some_and(|reading| matches!(reading.drift, Drift::Unknown(UnknownDrift::Removed(_))));
        if tip.is_none() && (is_removed || (is_empty && self.stage().is_some())) {
            tip = self.resolve(None, run.cancel).await.ok();
        }
        let chosen = self.observe_fleet(tip.as_ref(), known, run.cancel).await;
        let Some(tip) = tip else {
            return;
        };

        let polled_at = ahead
            .as_ref()
            .and_then(|ahead| Timestamp::from_millisecond(ahead.asked_ms).ok());
        let at = whole_seconds(polled_at.unwrap_or_else(Timestamp::now));
        known.git.behind = ahead.map(|ahead| ahead.commits);
        known.note_newest(&tip, at);

        // In a stage, the promotion rules choose the next commit, which need not be the tip.
        let mut target = SyncTarget {
            commit: tip.clone(),
            wait: None,
        };
        if self.gates.is_some() && self.stage().is_some() && known.is_behind() {
            let Some(next) = chosen else {
                return;
            };
            known.note_newest(&next.commit, at);
            target = next;
        }

        // Planning the sync shows which gates would refuse it.
        let request = SyncRequest {
            mode: Mode::Plan,
            ..SyncRequest::default()
        };
        if known.is_behind()
            && let Ok(receipt) = Box::pin(deploy::sync(self, &request, &Trigger::Status(target), run)).await
            && !run.cancel.is_cancelled()
            // The plan of a cluster that has been synced meanwhile says nothing about this reading.
            && known.reading().is_some_and(|it| receipt.generation.is_none() || receipt.generation == generation(it.cluster()))
        {
            // The ACL rules would lock a reader out, which does not block the cluster's syncers.
            let poll = Attempt::of(&receipt, Command::Sync);
            if !(poll.codes.contains(&Code::ACL_LOCKOUT) && zk::is_reader(run.connection.session()).await) {
                known.record_poll(poll, at);
            }
        }
    }
}

fn generation(cluster: &ClusterReading) -> Option<u64> {
    cluster.state.state().map(|state| state.generation)
}
