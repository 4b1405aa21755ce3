//! Host handling in a sync: unconverged hosts, missing hosts, and the order in which hosts deploy.

use super::{Depth, Goal, Mode, Op, Operation};
use crate::gate::{self, Absence, Blocker, MissingHost, Withheld};
use crate::model::cluster::{ROLLOUT_PATH, ROSTER_PATH, Rollout, RosterEntry};
use crate::model::{NAMED_MAX, ZnodePath, listed, utc};
use crate::plan::TreeDigest;

impl Operation {
    /// Returns how much the gates need to read; the roster is read only if it matters.
    pub(super) fn hosts_depth(&self) -> Depth {
        if self.context.hosts.need_fleet() {
            Depth::Fleet
        } else {
            Depth::Hosts
        }
    }

    /// Runs the gates that need no tree.
    pub(super) fn judge(&self) -> Vec<Blocker> {
        let policy = &self.options.policy;
        let rules = &self.context.hosts;
        let mut blockers = gate::blockers(&self.cluster, self.target(), policy, rules, self.clock.now);
        let digest = || {
            let digest = self
                .files
                .digest
                .clone()
                .or_else(|| self.files.desired.as_deref().map(TreeDigest::of));
            Some(digest?.force().to_owned())
        };
        let withheld = self
            .options
            .admission
            .refusal(&self.cluster, self.target(), policy.intent, digest);
        blockers.splice(..0, withheld.map(Blocker::Withheld));
        if self.options.reverts.is_some() && blockers.is_empty() {
            blockers.extend(gate::replaced_before_heal(&self.cluster, self.target()).map(Blocker::Withheld));
        }
        blockers
    }

    /// Warns if the target has failed before, and is deployed only because the operator has named it.
    pub(super) fn warn_of_named_failure(&mut self) {
        if let Some(Withheld { commit, why, .. }) = &self.options.admission.named_failure
            && *commit == self.target().revision
            && self.cluster.current().as_ref() != Some(commit)
        {
            self.receipt.warn_once(format!(
                "{commit:.12} is accepted because its id was named, although {why}"
            ));
        }
    }

    /// Records when a sync first found a host missing, which the host's agent cannot do.
    pub(super) fn note_missed(&mut self, blockers: &[Blocker]) {
        if self.options.mode != Mode::Apply {
            return;
        }
        let Some(fleet) = &self.cluster.fleet else {
            return;
        };

        let now = utc(self.clock.now);
        let missing = blockers.iter().filter_map(|blocker| match blocker {
            Blocker::Absent(Absence::Missing(hosts)) => Some(hosts),
            _ => None,
        });
        let note = |host: &MissingHost| {
            let known = fleet.entry(&host.name).filter(|known| known.missed.is_none())?;
            let missed = RosterEntry {
                missed: Some(now.clone()),
                ..known.clone()
            };
            let path = ZnodePath::fixed(ROSTER_PATH).join(&host.name);
            Some(Op::Set(path, missed.to_bytes(), known.data_version?))
        };
        self.receipt.missed = missing.flatten().filter_map(note).collect();
    }

    /// Returns the order in which hosts deploy the commit, if that is configured and their version changes.
    fn rollout(&self) -> Option<Rollout> {
        if !matches!(self.goal, Goal::Sync) {
            return None;
        }
        let revision = self.deployed_revision();
        if self.cluster.version().is_ok_and(|version| version.is(&revision)) {
            return None;
        }
        self.context.hosts.rollout(&revision, &self.cluster)
    }

    /// Warns of canaries that will not deploy the commit first.
    pub(super) fn warn_of_skipped_canaries(&mut self) {
        let Some(rollout) = self.rollout() else {
            return;
        };
        if !rollout.skipped.is_empty() {
            let names = listed(&rollout.skipped_names(), NAMED_MAX);
            self.receipt
                .warn_once(format!("skipping the canary {names}, which is offline"));
        }
        if self.context.hosts.are_canaries_drained(&self.cluster) {
            let warning = "every canary is drained, so all hosts deploy this version at once";
            self.receipt.warn_once(warning.to_owned());
        }
    }

    /// Returns the write that stores the rollout.
    pub(super) fn rollout_ops(&self) -> Vec<Op> {
        let Some(rollout) = self.rollout() else {
            return Vec::new();
        };
        let node = ZnodePath::fixed(ROLLOUT_PATH);
        let before = self
            .cluster
            .fleet
            .as_ref()
            .and_then(|fleet| fleet.rollout_version);
        vec![match before {
            Some(version) => Op::Set(node, rollout.to_bytes(), version),
            None => Op::Create(node, rollout.to_bytes()),
        }]
    }
}
