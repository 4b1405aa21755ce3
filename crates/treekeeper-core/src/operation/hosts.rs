//! What a sync has to do with hosts: those that it waits for, those that it misses, and the order in which they deploy.

use super::{Depth, Mode, Op, Operation};
use crate::gate::{self, Absence, Blocker, MissingHost};
use crate::model::cluster::{Enrolment, ROLLOUT_PATH, ROSTER_PATH};
use crate::model::{ZnodePath, utc};

impl Operation {
    /// Returns how much has to be read for the gates: what is remembered of hosts only where that counts.
    pub(super) fn hosts_depth(&self) -> Depth {
        match self.context.hosts.need_fleet() {
            true => Depth::Fleet,
            false => Depth::Hosts,
        }
    }

    /// Asks the gates that need no tree.
    pub(super) fn judge(&self) -> Vec<Blocker> {
        let (policy, rules) = (&self.options.policy, &self.context.hosts);
        let mut blockers = gate::blockers(&self.cluster, self.target(), policy, rules, self.clock.now);
        let withheld = self
            .options
            .admission
            .refusal(&self.cluster, self.target(), policy.intent);
        blockers.splice(..0, withheld.map(Blocker::Withheld));
        blockers
    }

    /// Notes since when hosts are missing, if no sync has missed them before: their agents can't.
    pub(super) fn note_missed(&mut self, blockers: &[Blocker]) {
        let Some(fleet) = self
            .cluster
            .fleet
            .as_ref()
            .filter(|_| self.options.mode == Mode::Apply)
        else {
            return;
        };
        let now = utc(self.clock.now);
        let missing = blockers.iter().filter_map(|blocker| match blocker {
            Blocker::Absent(Absence::Missing(hosts)) => Some(hosts),
            _ => None,
        });
        let note = |host: &MissingHost| {
            let known = fleet
                .roster
                .get(&host.name)
                .filter(|known| known.missed.is_none())?;
            let missed = Enrolment {
                missed: Some(now.clone()),
                ..known.clone()
            };
            let path = ZnodePath::fixed(ROSTER_PATH).join(&host.name);
            Some(Op::Set(path, missed.to_bytes(), known.data_version?))
        };
        self.receipt.missed = missing.flatten().filter_map(note).collect();
    }

    /// Returns the write that says in which order hosts deploy the commit, if that is configured and their version changes.
    pub(super) fn rollout_ops(&self) -> Vec<Op> {
        let revision = self.deployed_revision();
        let is_there = self.cluster.version().is_ok_and(|version| version.is(&revision));
        let rollout = self.context.hosts.rollout(&revision, &self.cluster);
        let Some(rollout) = rollout.filter(|_| !is_there) else {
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
