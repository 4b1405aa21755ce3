//! Recovery hints: the next steps after a failed deploy, and the command that lifts each stop, pause or pin.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::code::Code;
use crate::gate::Blocker;
use crate::model::cluster::{ClusterReading, FailedDeploy};
use crate::model::pauses::Hold;
use crate::model::pauses::Pause;
use crate::model::{ClusterVersion, NAMED_MAX, Revision, listed, printable, shell_word, short_version};
use crate::promotion::Wait;
use crate::report::remedies::{Command, SyncCommand};

/// A commit whose deploy has failed on hosts, or whose failed verdict has stopped the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct FailedDeployReport {
    pub commit: String,
    pub hosts: Vec<String>,
    /// The next steps, the most useful first.
    pub next_steps: Vec<NextStep>,
}

/// A command that replaces a failed commit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct NextStep {
    /// `sync`, `rollback`, `approve`, `wait` or `plan`.
    pub action: String,
    /// The commit that the command deploys, if known.
    pub commit: Option<String>,
    pub text: String,
    pub command: String,
}

/// A stop, pause or pin, which holds the cluster or its daemons until it is lifted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct HoldReport {
    /// `stop`, `hosts`, `sync`, `heal` or `pin`.
    pub kind: String,
    /// The subtree of a pause of healing.
    pub path: Option<String>,
    pub text: String,
    /// The command that lifts the hold.
    pub command: String,
}

impl FailedDeployReport {
    /// Returns the report of a failed deploy; `newest` is the tip of the branch, if that is known.
    pub fn of(failed: &FailedDeploy, newest: Option<&str>) -> FailedDeployReport {
        let newer = newest.filter(|newest| *newest != failed.commit.as_str());
        let sync = NextStep {
            action: "sync".to_owned(),
            commit: newer.map(str::to_owned),
            text: match newer {
                Some(newer) => format!("deploy the newer commit {}", short_version(newer)),
                None => "push a fix and deploy it".to_owned(),
            },
            command: SyncCommand::forced(Command::Sync, None).to_string(),
        };

        let target = failed.last_good.as_ref().map(|commit| format!("{commit:.12}"));
        let rollback = NextStep {
            action: "rollback".to_owned(),
            commit: failed.last_good.as_ref().map(ToString::to_string),
            text: format!(
                "roll back to {}",
                target.as_deref().unwrap_or("the previous deployment")
            ),
            // Without a known good commit, the argument `1` goes back by one deployment.
            command: SyncCommand::forced(Command::Rollback, target.or(Some("1".to_owned()))).to_string(),
        };

        FailedDeployReport {
            commit: failed.commit.to_string(),
            hosts: failed.hosts.clone(),
            next_steps: if failed.hosts.is_empty() && failed.last_good.is_none() {
                // Without failed hosts, `last_good` comes from the verdicts: no commit has passed, so there is
                // nothing to roll back to.
                vec![sync]
            } else if newer.is_some() {
                vec![sync, rollback]
            } else {
                vec![rollback, sync]
            },
        }
    }

    /// Adds to each next step that it needs the hosts' znodes that ACLs hide: even `--force` reads every host.
    pub(crate) fn with_denials(mut self, cluster: &ClusterReading) -> FailedDeployReport {
        let denied = cluster
            .host_faults()
            .into_iter()
            .filter(|fault| fault.is_denied())
            .map(|fault| fault.path());
        let hidden: Vec<_> = denied
            .filter(|path| path.is_within(cluster.hosts_path.path()))
            .collect();
        if !hidden.is_empty() {
            let names = listed(&hidden, NAMED_MAX);
            for step in &mut self.next_steps {
                step.text = format!("make {} readable, then {}", printable(&names), step.text);
            }
        }
        self
    }

    /// Returns the commit and where it failed, as the end of a sentence.
    pub fn sentence(&self) -> String {
        format!("{}, which failed {}", short_version(&self.commit), self.place())
    }

    fn place(&self) -> String {
        if self.hosts.is_empty() {
            "after its sync".to_owned()
        } else {
            format!("on {}", listed(&self.hosts, NAMED_MAX))
        }
    }

    /// Returns the rows of the failed deploy in a status.
    pub fn rows(&self) -> Vec<String> {
        let failed = format!("failed    {} {}", short_version(&self.commit), self.place());
        let steps = self
            .next_steps
            .iter()
            .map(|step| format!("next      {}", step.sentence()));
        [failed].into_iter().chain(steps).collect()
    }

    /// Replaces the sync of a fix that has not been pushed, because its gates are not known yet.
    pub(crate) fn await_fix(&mut self) {
        for step in &mut self.next_steps {
            if step.action == "sync" && step.commit.is_none() {
                step.text = "push a fix, and see how to deploy it".to_owned();
                step.command = "treekeeper status --fetch".to_owned();
            }
        }
    }

    /// Corrects the suggested sync or rollback if `--force` does not override all of its blockers. A sync is
    /// replaced by a plan. A rollback gets the options that it needs, or is dropped if there are none.
    pub(crate) fn respect_blockers(&mut self, command: Command, blockers: &[Blocker]) {
        let forced = SyncCommand::forced(command, None);
        let needs_more = |blocker: &&Blocker| {
            let overriding = forced.overriding(std::slice::from_ref(blocker));
            // `respect` handles the waits of a stage.
            blocker.code() != Code::PROMOTION && overriding.is_none_or(|needed| needed.command != forced)
        };
        let remaining: Vec<Blocker> = blockers.iter().filter(needs_more).cloned().collect();
        let action = if command == Command::Rollback {
            "rollback"
        } else {
            "sync"
        };
        let Some(first) = remaining.first() else {
            return;
        };
        let Some(index) = self.next_steps.iter().position(|step| step.action == action) else {
            return;
        };

        let step = &mut self.next_steps[index];
        if command != Command::Rollback {
            step.action = "plan".to_owned();
            step.text = format!("see how to deploy a fix, since {first}");
            step.command = "treekeeper plan".to_owned();
            return;
        }
        let rollback = SyncCommand::forced(command, step.commit.as_deref().map(short_version));
        match rollback.overriding(&remaining) {
            Some(needed) => {
                step.text = format!("{} and {}", step.text, needed.consequences());
                step.command = needed.command.to_string();
            }
            None => {
                self.next_steps.remove(index);
            }
        }
    }

    /// Replaces the suggested sync by an approval or a wait, if the stage holds back its commit, `held`.
    pub(crate) fn respect(&mut self, held: &Revision, wait: &Wait) {
        // A fix that the stage has not chosen yet is still the one to wait for.
        let may_be_fix =
            held.as_str() != self.commit && !matches!(wait, Wait::Rejected(_) | Wait::Turn { .. });
        let is_its_sync = |step: &&mut NextStep| {
            step.action == "sync"
                && step
                    .commit
                    .as_ref()
                    .map_or(may_be_fix, |commit| commit == held.as_str())
        };
        let Some(step) = self.next_steps.iter_mut().find(is_its_sync) else {
            return;
        };

        match wait {
            // A forced sync of a failed cluster needs no turn.
            Wait::Turn { .. } => {}
            Wait::Approval { stage } => {
                step.action = "approve".to_owned();
                step.text =
                    format!("approve the newer commit {held:.12}, after which you can force its sync");
                step.command = format!("treekeeper approve {stage} {held:.12}");
            }
            _ => {
                step.action = "wait".to_owned();
                step.text = format!("see what the newer commit {held:.12} is waiting for");
                step.command = format!("treekeeper fleet --commit {held:.12}");
            }
        }
    }
}

impl NextStep {
    /// Describes the step and its command.
    pub fn sentence(&self) -> String {
        format!("{}: `{}`", self.text, self.command)
    }
}

impl HoldReport {
    /// Returns every hold of a cluster (a stop, a pause or a pin), each with the command that lifts it.
    pub fn all(cluster: &ClusterReading, pauses: &[Pause]) -> Vec<HoldReport> {
        let version = cluster
            .hosts_node
            .as_ref()
            .and_then(|node| node.version.as_ref().ok());
        let of_hosts = match version {
            Some(ClusterVersion::Stop) => {
                let note = cluster.stop_note().map(|note| format!(" by {}", note.by));
                Some(HoldReport::new(
                    "stop",
                    &format!("ALL STOP{}", note.unwrap_or_default()),
                    "resume",
                ))
            }
            // The version is also False between the batches of a sync, which only a sync ends.
            Some(ClusterVersion::Paused) if !cluster.state.is_applying() => Some(HoldReport::new(
                "hosts",
                "the hosts, until the next sync",
                "resume",
            )),
            _ => None,
        };

        let pin = cluster
            .pin()
            .map(|pin| HoldReport::new("pin", &pin.reported(), "unpin"));
        of_hosts
            .into_iter()
            .chain(pin)
            .chain(pauses.iter().map(HoldReport::of))
            .collect()
    }

    /// Returns the hold of a pause.
    pub fn of(pause: &Pause) -> HoldReport {
        match &pause.hold {
            Hold::Hosts => HoldReport::new("hosts", &pause.line(), "resume"),
            Hold::Sync { .. } => HoldReport::new("sync", &pause.line(), "resume --sync"),
            Hold::Heal { path: None, .. } => HoldReport::new("heal", &pause.line(), "resume --heal"),
            Hold::Heal { path: Some(path), .. } => HoldReport {
                path: Some(path.as_str().to_owned()),
                ..HoldReport::new(
                    "heal",
                    &pause.line(),
                    &format!("resume --heal {}", shell_word(path.as_str())),
                )
            },
        }
    }

    fn new(kind: &str, text: &str, command: &str) -> HoldReport {
        HoldReport {
            kind: kind.to_owned(),
            path: None,
            text: printable(text).into_owned(),
            command: format!("treekeeper {}", printable(command)),
        }
    }

    /// Returns the word for the state of the hold.
    pub fn word(&self) -> &'static str {
        match self.kind.as_str() {
            "stop" => "stopped",
            "pin" => "pinned",
            _ => "paused",
        }
    }

    /// Returns the row of the hold in a status.
    pub fn row(&self) -> String {
        format!("{:<10}{}; `{}` lifts it", self.word(), self.text, self.command)
    }
}
