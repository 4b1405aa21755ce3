//! Step 4: the gates that need no tree. A plan only reports their blockers.

use jiff::SignedDuration;
use treekeeper_model::cluster::{ROSTER_PATH, RosterEntry};
use treekeeper_model::{Intent, ZnodePath, utc};
use treekeeper_plan::TreeDigest;

use super::evaluate::{Deployment, Evaluated, Subject};
use super::read::Reading;
use super::run::{End, Run};
use super::{Event, Mode, Op, Outcome, Receipt, Timestamp};
use crate::gate::{self, Absence, Blocker, CommitFacts, MissingHost};

/// How long a command relies on the pauses that it read when it started.
const PAUSES_AGE_MAX: SignedDuration = SignedDuration::from_secs(2);

/// Reads the hosts, and runs the gates of a sync.
pub(crate) async fn check_hosts(
    run: &mut Run<'_>,
    reading: &mut Reading<'_>,
    commit: &Evaluated,
) -> Result<(), End> {
    let cluster = run.shell.read_cluster(reading.hosts_depth()).await?;
    reading.update(run, cluster)?;
    if reading.outdates_saved_plan() {
        // Nothing will be resynced.
        run.logged.resync = true;
        return Ok(());
    }
    check_commit(run, reading, commit)?;

    let versions = commit.deployment(reading).versions;
    run.receipt.stays_at = versions.stays_at();
    if versions.options.mode == Mode::DryRun && versions.only_notes() {
        return Err(End::with(Outcome::InSync));
    }
    Ok(())
}

/// Runs the gates of a sync on the last reading.
pub(crate) fn check_commit(
    run: &mut Run<'_>,
    reading: &mut Reading<'_>,
    commit: &Evaluated,
) -> Result<(), End> {
    reading.grant_again(&commit.resolved.target.revision);
    let deployment = commit.deployment(reading);
    let versions = deployment.versions;

    let is_plan = deployment.options.mode == Mode::Plan;
    // A sync at an equal version runs none of these gates.
    if is_plan && versions.is_already_deployed() && !versions.changes_branch() {
        return Ok(());
    }

    run.receipt.gates.asked = reading.ask(Some(deployment.facts()), run.shell.now());
    let mut blockers = run.receipt.gates.asked.answer.clone();
    blockers.extend(deployment.lost_files());
    if is_plan || blockers.is_empty() {
        run.receipt.blockers = blockers;
        return Ok(());
    }

    for lagging in blockers.iter().flat_map(Blocker::logged) {
        run.shell.log(Event::NotConverged(lagging));
    }
    // The roster records when a host was first found missing.
    deployment.note_missed(&blockers, run.shell.now(), &mut run.receipt);
    Err(End::with(Outcome::Refused(blockers)))
}

/// Ends an operation that yields to pauses if one forbids it.
pub(crate) async fn check_pauses(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    subject: &Subject<'_>,
) -> Result<(), End> {
    let Some(automatic) = &reading.operation.options.admission.automatic else {
        return Ok(());
    };
    let Some(deployment) = subject.deployment(reading) else {
        return Ok(());
    };

    // The gates have seen a command's pauses. Unless it may have waited since, it saves the round trip.
    let context = &reading.operation.context;
    let may_have_waited = !context.lock_wait.is_zero()
        || !context.before_sync.is_empty()
        || run.shell.now().duration_since(automatic.since).abs() > PAUSES_AGE_MAX;
    if reading.operation.options.admission.pauses.is_some() && !may_have_waited {
        return Ok(());
    }

    let pauses = run.shell.online()?.read_pauses().await?;
    let commit = deployment.versions.deployed_revision();
    match automatic.refusal(&commit, &reading.cluster, &pauses) {
        Some(paused) => Err(Blocker::Withheld(paused).into()),
        None => Ok(()),
    }
}

/// Runs the gates of an edit: with another lock than the syncs take, it would not exclude them.
pub(crate) fn check_edit(reading: &Reading<'_>) -> Result<(), End> {
    match gate::other_lock(&reading.cluster, &reading.policy).or_else(|| gate::other_hosts(&reading.cluster))
    {
        Some(blocker) => Err(blocker.into()),
        None => Ok(()),
    }
}

impl Deployment<'_> {
    fn facts(&self) -> CommitFacts {
        let versions = self.versions;
        let digest = || {
            let digest = versions
                .digest
                .cloned()
                .unwrap_or_else(|| TreeDigest::of(self.desired));
            digest.force().to_owned()
        };

        // The sync may only have to record a commit with the same tree, or a new branch name.
        let only_notes =
            versions.stays_at().is_some() || (versions.changes_branch() && versions.is_finished());
        CommitFacts {
            target: self.target.clone(),
            hosts: self.context.hosts.clone(),
            recurrences: self.recurrences.to_vec(),
            digest: (!self.options.admission.failed_trees.is_empty()).then(digest),
            is_heal: self.options.reverts.is_some(),
            keeps_version: only_notes && !versions.compares_at_equal_version(),
        }
    }

    /// Records when a sync first found a host missing, which the host's agent cannot do.
    fn note_missed(&self, blockers: &[Blocker], now: Timestamp, receipt: &mut Receipt) {
        if self.options.mode != Mode::Apply {
            return;
        }
        let Some(host_records) = &self.cluster.host_records else {
            return;
        };

        let now = utc(now);
        let missing = blockers.iter().filter_map(|blocker| match blocker {
            Blocker::Absent(Absence::Missing(hosts)) => Some(hosts),
            _ => None,
        });
        let note = |host: &MissingHost| {
            let known = host_records
                .entry(&host.name)
                .filter(|known| known.missed.is_none())?;
            let missed = RosterEntry {
                missed: Some(now.clone()),
                ..known.clone()
            };
            let path = ZnodePath::fixed(ROSTER_PATH).join(&host.name);
            Some(Op::Set(path, missed.to_bytes(), known.data_version?))
        };
        receipt.gates.missed = missing.flatten().filter_map(note).collect();
    }

    /// Refuses a commit that has lost all its tree files and mounts.
    fn lost_files(&self) -> Option<Blocker> {
        // A cluster can already have such a commit, or have it in its history.
        let policy = self.policy;
        let is_known = policy.intent == Intent::Rollback
            || self.cluster.current().as_ref() == Some(&self.target.revision);
        if !self.files.names.is_empty() || (is_known && !policy.overrides.prune_roots) {
            return None;
        }

        let roots = self.possible_orphans().len();
        (roots > 0).then_some(Blocker::NoFiles {
            roots,
            moved_to: Vec::new(),
        })
    }
}
