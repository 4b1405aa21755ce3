//! The command line that requests an action or follows a step.

use treekeeper_model::pauses::Hold;
use treekeeper_model::{CommandLine, Phrase, ZnodePath, printable, shell_word, short_version};

use crate::action::{
    Action, CommitBody, DrainBody, GrantBody, HostBody, LockBody, Override, Overrides, PauseBody, PauseEnd,
    ResumeBody, Step, StepAction, Subject,
};

impl Action {
    /// Returns the equivalent command; `None` for an action that only the API has.
    pub fn command_line(&self) -> Option<CommandLine> {
        let named = CommandLine::new(self.kind().name());
        let line = match self {
            Action::Sync(sync) => match &sync.revision {
                Some(revision) => named.with("--revision").with(short_version(revision)),
                None => named,
            },
            Action::Rollback(rollback) => named.with(short_version(&rollback.target)),
            Action::Stop | Action::Unpin => named,
            Action::Resume(ResumeBody {
                version,
                force,
                pause_only,
            }) => named
                .with_all(version.as_deref().map(short_version))
                .with_all(force.then_some("--force"))
                .with_all(pause_only.then_some("--hosts")),
            Action::Pause(PauseBody(hold)) => of_hold(hold),
            Action::Restore(restore) => named
                .with(restore.number)
                .with_all(restore.paths.iter().map(ZnodePath::as_str))
                .with_all(restore.no_backup.then_some("--no-backup")),
            Action::Drain(DrainBody { host, end }) => CommandLine::new("hosts drain")
                .with(host)
                .with_all(end.then_some("--end")),
            Action::RemoveHost(HostBody { host }) => CommandLine::new("hosts remove").with(host),
            Action::BreakLock(LockBody { node }) => CommandLine::new("lock break").with(node),
            Action::Approve(GrantBody { stage, commit }) => named.with(stage).with(short_version(commit)),
            Action::Promote(GrantBody { stage, commit }) => named
                .with(stage)
                .with(short_version(commit))
                .with_all(["--reason", "REASON"]),
            Action::Reject(CommitBody { commit, stage }) | Action::Retry(CommitBody { commit, stage }) => {
                named
                    .with(short_version(commit))
                    .with_all(stage.iter().flat_map(|stage| ["--stage", stage]))
            }
            Action::Abort | Action::Heal(_) => return None,
        };
        Some(line.with_all(self.overrides().arguments()))
    }
}

impl Overrides {
    /// Returns the flags with their values.
    pub fn arguments(&self) -> Vec<String> {
        let mut arguments = Vec::new();
        let mut causes = Vec::new();
        for option in self.list() {
            if matches!(option, Override::Force(Some(_))) {
                causes.extend(option.value());
            } else {
                arguments.push(format!("--{}", option.declaration().flag));
                arguments.extend(option.value());
            }
        }
        if !causes.is_empty() {
            arguments.insert(0, format!("--force={}", causes.join(",")));
        }
        arguments
    }

    /// Returns the flags as they are typed; safe to print.
    pub fn flags(&self) -> String {
        Vec::from_iter(self.arguments().iter().map(|word| shell_word(&printable(word)))).join(" ")
    }
}

/// Returns the command that begins a pause, or ends it.
fn of_hold(hold: &Hold<PauseEnd>) -> CommandLine {
    let (flag, path, until) = match hold {
        Hold::Hosts => return CommandLine::new("pause"),
        Hold::Sync { until } => ("--sync", None, until),
        Hold::Heal { path, until } => ("--heal", path.as_ref().map(ZnodePath::as_str), until),
    };
    if *until == PauseEnd::Resume {
        CommandLine::new("resume").with(flag).with_all(path)
    } else {
        CommandLine::new("pause")
            .with(flag)
            .with_all(path)
            .with("--until")
            .with(until)
    }
}

impl Step {
    /// Returns the command that performs the action.
    pub fn command(&self) -> Option<CommandLine> {
        Some(match self.action.as_ref()? {
            // A takeover changes the cluster's record for good, so its command must not be ready to paste.
            StepAction::Run(action) if action.overrides().adopt => return None,
            StepAction::Apply(overrides) if overrides.adopt => return None,
            StepAction::Run(action) => action.command_line()?,
            StepAction::Apply(overrides) => CommandLine::new("apply FILE").with_all(overrides.arguments()),
            StepAction::Capture(paths) => {
                CommandLine::new("capture --take-live").with_all(paths.iter().map(ZnodePath::as_str))
            }
            StepAction::CaptureDrift => CommandLine::new("capture"),
            StepAction::Show(subject) => subject.command(),
        })
    }

    /// Returns the description, followed by the command.
    pub fn phrase(&self) -> Phrase {
        let description = self.description();
        match self.command() {
            Some(command) => description
                .words(": ")
                .command(command)
                .needing(self.role().into_str()),
            None => description,
        }
    }
}

impl Subject {
    /// Returns the command that shows it.
    pub fn command(&self) -> CommandLine {
        match self {
            Subject::Status => CommandLine::new("status"),
            Subject::NewStatus | Subject::Fetch => CommandLine::new("status --fetch"),
            Subject::Plan => CommandLine::new("plan"),
            Subject::Rollback(rollback) => CommandLine::new("rollback")
                .with(short_version(&rollback.target))
                .with("--dry-run")
                .with_all(rollback.overrides().arguments()),
            Subject::Drift => CommandLine::new("diff"),
            Subject::Hosts => CommandLine::new("hosts"),
            Subject::Lock => CommandLine::new("lock show"),
            Subject::Fleet => CommandLine::new("fleet"),
            Subject::Progress(commit) => {
                CommandLine::new("fleet --commit").with(short_version(commit.as_str()))
            }
            Subject::Diagnosis => CommandLine::new("doctor"),
        }
    }
}
