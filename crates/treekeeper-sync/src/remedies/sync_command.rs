//! A sync, a rollback or an `apply` as data, with the overrides that let it pass its blockers.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{CommandLine, OnDrift, Revision};

use super::command::Command;
use crate::action::{
    Action, Deployer, ForceCause, Override, Overrides, RollbackBody, Step, StepAction, StepKind, SyncBody,
};
use crate::gate::Blocker;
use crate::operation::Receipt;

/// The end of the consequence of an option that overwrites drift.
const WITH_A_BACKUP: &str = " (with a backup)";

/// The consequence of the option that passes a lack of safeguards.
const SKIPS_SAFEGUARDS: &str = "skips these safeguards once";

/// The most conflicts that a command lists.
pub(super) const CONFLICTS_NAMED_MAX: usize = 50;

/// A command that deploys one commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncCommand {
    pub deployer: Deployer,
    pub commit: Revision,
    pub overrides: Overrides,
    /// The effects of the overrides, as the words after "which".
    pub consequences: Vec<&'static str>,
}

impl SyncCommand {
    /// Returns the command with these options.
    pub fn new(deployer: Deployer, commit: &Revision, overrides: Overrides) -> SyncCommand {
        let mut consequences: Vec<_> = overrides.list().iter().map(Override::consequence).collect();
        consequences.dedup();
        consequences.retain(|consequence| !consequence.is_empty());
        SyncCommand {
            deployer,
            commit: commit.clone(),
            overrides,
            consequences,
        }
    }

    /// Returns the command that an operator has asked for or has previewed; `None` for an edit, and without a commit.
    pub fn of(receipt: &Receipt, command: Command) -> Option<SyncCommand> {
        let mut overrides = receipt.guidance.requested.overrides.clone();
        if receipt.preview.needs_repair && command == Command::Plan {
            overrides.repair = true;
            overrides.on_drift = None;
        }
        Some(SyncCommand::new(
            command.deployer()?,
            receipt.revision.as_ref()?,
            overrides,
        ))
    }

    /// Returns the repair of the deployed commit.
    pub fn repair(deployed: &Revision) -> SyncCommand {
        SyncCommand::new(Deployer::Sync, deployed, Overrides::from_iter([Override::Repair]))
    }

    /// Returns this command with the options that override all `blockers`; `None` if it has no option for one of them.
    pub fn overriding(mut self, blockers: &[Blocker]) -> Option<SyncCommand> {
        for lift in blockers.iter().map(Blocker::lift) {
            if lift == LiftBlocker::Turn
                && !blockers
                    .iter()
                    .any(|blocker| matches!(blocker, Blocker::Stopped { .. }))
            {
                return None;
            }
            let options = overrides_of(&lift, self.deployer);
            let consequence = consequence(&lift, options.first()?);
            if !self.consequences.contains(&consequence) {
                self.consequences.push(consequence);
            }
            self.overrides = self.overrides.union(&options.into_iter().collect());
        }
        Some(self)
    }

    /// Returns the command as it is typed.
    pub fn command_line(self) -> Option<CommandLine> {
        self.step(StepKind::Act, "").command()
    }

    /// Returns the step that runs the command. It names the commit, so that its overrides cannot apply to a later one.
    pub fn step(self, kind: StepKind, text: &str) -> Step {
        let SyncCommand {
            deployer,
            commit,
            overrides,
            consequences,
        } = self;
        let broken_promise = if overrides.no_backup { WITH_A_BACKUP } else { "" };
        let consequences = consequences
            .into_iter()
            .map(|it| it.strip_suffix(broken_promise).unwrap_or(it));
        let mut step = Step {
            consequences: consequences.map(str::to_owned).collect(),
            ..Step::new(kind, text).of(&commit)
        };
        if overrides.adopt {
            // The step has no command line, so its text names the flags.
            step.text = format!("{text} {commit:.12} with `{}`", overrides.flags());
            step.commit = None;
        }
        if overrides.adopt && overrides.outside_stages {
            step.consequences.retain(|it| it != SKIPS_SAFEGUARDS);
            step = step.which("drops for good the stage and the safeguards that this configuration lacks");
        }

        match deployer {
            Deployer::Sync => step.running(Action::Sync(SyncBody {
                commit: None,
                revision: Some(commit.to_string()),
                overrides,
            })),
            Deployer::Rollback => step
                .running(Action::Rollback(RollbackBody::new(commit.to_string(), overrides)))
                .which("pins the cluster until you unpin it"),
            Deployer::Apply => step.by(StepAction::Apply(Box::new(overrides))),
        }
    }
}

/// Returns the options with which a command overrides a blocker; none if it cannot.
pub fn overrides_of(lift: &LiftBlocker, deployer: Deployer) -> Vec<Override> {
    use LiftBlocker as Lift;
    let mut options = match lift {
        Lift::Stop | Lift::Turn => vec![ForceCause::Stop.into()],
        Lift::Convergence
        | Lift::SilentHosts
        | Lift::UnreadHosts
        | Lift::MissingHosts(_)
        | Lift::ConfiguredHosts
        | Lift::Canaries => vec![ForceCause::Hosts.into()],
        Lift::Misread | Lift::Unloadable => vec![ForceCause::Files.into()],
        Lift::FailedCommit => vec![ForceCause::Failed.into()],
        Lift::Rewritten | Lift::Behind => vec![Override::AllowRewind],
        Lift::Takeover | Lift::OtherRepository | Lift::Identities => vec![Override::Adopt],
        Lift::OutsideStages | Lift::Safeguards { .. } | Lift::DaemonSafeguards => {
            vec![Override::OutsideStages]
        }
        Lift::BackupSize | Lift::BackupStore | Lift::AclStore => vec![Override::NoBackup],
        Lift::DeleteBudget(planned) => vec![Override::AllowDelete(*planned)],
        Lift::FirstSync(roots) => roots.iter().cloned().map(Override::TakeOver).collect(),
        Lift::Conflict(paths) | Lift::FirstConflict(paths) => match deployer {
            Deployer::Sync if paths.len() <= CONFLICTS_NAMED_MAX => {
                paths.iter().cloned().map(Override::Overwrite).collect()
            }
            Deployer::Sync | Deployer::Rollback => vec![Override::OnDrift(OnDrift::Overwrite)],
            // The drift policy has already determined the operations of a saved plan.
            Deployer::Apply => Vec::new(),
        },
        Lift::Drift => vec![Override::OnDrift(OnDrift::Overwrite)],
        Lift::Configset(path) => vec![Override::RemoveConfigset(path.name().to_owned())],
        Lift::Reindex(path) | Lift::UncheckedIndex(path) | Lift::IndexWithoutSolr(path) => {
            vec![Override::AllowReindex(path.name().to_owned())]
        }
        _ => Vec::new(),
    };
    options.retain(|option| option.declaration().commands.contains(&deployer));
    options
}

/// Returns the effect of an option on one blocker, since some options override several.
pub fn consequence(lift: &LiftBlocker, option: &Override) -> &'static str {
    match (lift, option) {
        (LiftBlocker::Turn, _) => "skips the stage's queue",
        (LiftBlocker::OutsideStages, _) => "skips the stage gates",
        (LiftBlocker::Safeguards { .. } | LiftBlocker::DaemonSafeguards, _) => SKIPS_SAFEGUARDS,
        (LiftBlocker::Canaries, _) => {
            "continues without a canary (hosts still wait for a known canary until it is back online or \
             drained)"
        }
        (LiftBlocker::Identities, _) => "revokes access for the other identities",
        (_, Override::OnDrift(_)) => Override::Repair.consequence(),
        _ => option.consequence(),
    }
}
