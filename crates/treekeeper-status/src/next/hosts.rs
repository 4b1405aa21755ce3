//! The next steps for hosts that are broken, offline, or holding their version after a restore of ZooKeeper.

use treekeeper_model::{NAMED_MAX, Revision, listed};
use treekeeper_sync::action::StepKind::{self, Decide};
use treekeeper_sync::action::{
    Action, Deployer, DrainBody, ForceCause, HostBody, ResumeBody, RollbackBody, Step, Subject,
};
use treekeeper_sync::gate::{Blocker, HostConvergence};
use treekeeper_sync::remedies::safe_steps::{await_hosts, safe_steps};
use treekeeper_sync::remedies::{Command, SyncCommand};

use super::situation::Situation;
use crate::condition::{BrokenHosts, Condition, Kind};

impl Situation<'_> {
    /// Returns the steps of a condition of the hosts. Over a failed tree, they would only spread it.
    pub(super) fn of_hosts(&self, condition: &Condition) -> Vec<Step> {
        if self.failed.is_some() {
            return Vec::new();
        }
        let has_any = |kinds: &[Kind]| kinds.iter().any(|kind| self.has(*kind));
        match condition {
            Condition::HostsBroken(broken) => for_broken(broken, self.return_to_running(broken)),
            Condition::HostsAbsent(hosts) => for_absent(hosts),
            Condition::HostsHolding { commit, .. } if has_any(&[Kind::Stopped, Kind::HostsPaused]) => {
                vec![
                    self.release(StepKind::Override, commit)
                        .which("lifts the stop or the pause"),
                ]
            }
            Condition::HostsHolding { commit, .. }
                if self.next_commit().is_some() || has_any(&[Kind::Released, Kind::HeldBack]) =>
            {
                vec![self.release(StepKind::Override, commit)]
            }
            Condition::HostsHolding { commit, .. } => vec![self.release(Decide, commit)],
            _ if has_any(&[Kind::HostsBroken, Kind::HostsAbsent, Kind::HostsHolding]) => Vec::new(),
            _ => vec![await_hosts()],
        }
    }

    /// Returns the step that lets holding hosts deploy the version of a restored copy.
    fn release(&self, kind: StepKind, commit: &Revision) -> Step {
        let resume = ResumeBody {
            version: Some(commit.to_string()),
            force: false,
            pause_only: !self.has(Kind::Stopped),
        };
        Step::new(
            kind,
            "release the hosts with a rollback or a sync of a newer commit, or let them deploy",
        )
        .of(commit)
        .running(Action::Resume(resume))
        .which("may downgrade the hosts")
    }

    /// Returns the way to the commit that the hosts run, for a rollback's target that none of them can deploy.
    fn return_to_running(&self, broken: &BrokenHosts) -> Option<Step> {
        let running = broken.running.as_ref()?;
        let force = self.rollback_overrides([ForceCause::Hosts.into()]);
        if broken.has_running_failed {
            let preview = Subject::Rollback(Box::new(RollbackBody::new(running.to_string(), force)));
            let text = "if the target can no longer be deployed, preview the rollback to the hosts' commit";
            return Some(
                Step::inspect(text, preview)
                    .of(running)
                    .which("failed in this cluster"),
            );
        }

        let text = "if the target can no longer be deployed, roll back to the hosts' commit";
        Some(SyncCommand::new(Deployer::Rollback, running, force).step(Decide, text))
    }
}

/// Returns the steps that repair broken hosts, or take the first of them out of service.
fn for_broken(broken: &BrokenHosts, way_back: Option<Step>) -> Vec<Step> {
    let names = listed(&broken.failure.hosts, NAMED_MAX);
    let resume = |text| Step::new(Decide, text).running(Action::Resume(ResumeBody::default()));
    let mut steps = vec![match (broken.has_stopped, broken.enrolled.is_empty()) {
        (true, false) => resume(format!("repair {names}, then lift the stop")),
        (true, true) => resume(format!(
            "after you repair {names} or stop the agent there, lift the stop"
        )),
        (false, _) => Step::new(Decide, format!("repair {names}, then restart the agent there")),
    }];

    steps.extend(way_back);
    if let Some(host) = broken.enrolled.first() {
        let then = if broken.has_stopped {
            " before you resume"
        } else {
            ""
        };
        steps.push(drain(
            format!("or stop the agent on {host} and drain the host{then}"),
            host,
        ));
        steps.extend((!broken.is_listed).then(|| remove(host)));
    }
    steps
}

/// Returns the steps that end the wait for the first offline host, or else for the other unmet rules.
fn for_absent(hosts: &HostConvergence) -> Vec<Step> {
    let enrolled = hosts
        .missing_hosts()
        .filter(|host| host.is_remembered || hosts.is_listed);
    let Some(host) = enrolled.map(|host| &host.name).chain(&hosts.vanished).next() else {
        let lifts = hosts
            .absences
            .iter()
            .map(|absence| Blocker::Absent(absence.clone()).lift());
        return lifts.flat_map(|lift| safe_steps(&lift, Command::Sync)).collect();
    };

    let mut steps = vec![drain(
        format!("restart the agent on {host}, or drain the host"),
        host,
    )];
    steps.extend((!hosts.is_listed).then(|| remove(host)));
    steps
}

fn drain(text: String, host: &str) -> Step {
    Step::new(Decide, text).running(Action::Drain(DrainBody {
        host: host.to_owned(),
        end: false,
    }))
}

fn remove(host: &str) -> Step {
    Step::new(
        Decide,
        format!("if {host} is permanently out of service, remove the host instead"),
    )
    .running(Action::RemoveHost(HostBody {
        host: host.to_owned(),
    }))
}
