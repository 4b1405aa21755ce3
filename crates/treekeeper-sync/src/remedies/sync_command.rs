//! A sync, a rollback or an `apply` as data, with the overrides that let it pass its blockers.

use std::fmt;

use super::command::Command;
use crate::action::Overrides;
use crate::gate::Blocker;
use crate::model::remedy::LiftBlocker;
use crate::model::{OnDrift, Revision, printable, shell_word};
use crate::operation::Receipt;

/// The most conflicts that a command lists.
pub(super) const CONFLICTS_NAMED_MAX: usize = 50;

/// A command that deploys a commit. `Display` writes its command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncCommand {
    pub command: Command,
    /// The revision of a sync, or the target of a rollback.
    pub revision: Option<String>,
    pub overrides: Overrides,
}

/// A command that overrides all of a sync's blockers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Override {
    pub command: SyncCommand,
    /// The effect of each added option, as the words after "to".
    consequences: Vec<&'static str>,
}

impl SyncCommand {
    /// Returns the command that an operator has asked for, or has previewed.
    pub fn of(receipt: &Receipt, command: Command) -> SyncCommand {
        let mut asked = SyncCommand {
            command,
            revision: receipt.requested.revision.clone(),
            overrides: receipt.requested.overrides.clone(),
        };
        if receipt.needs_repair && command == Command::Plan {
            asked.revision = receipt.revision.as_ref().map(|commit| format!("{commit:.12}"));
            asked.overrides.repair = true;
            asked.overrides.on_drift = None;
        }
        asked
    }

    /// Returns the repair of the deployed commit. It names the commit, or it would also deploy a newer one.
    pub fn repair(deployed: &Revision) -> SyncCommand {
        SyncCommand {
            command: Command::Sync,
            revision: Some(format!("{deployed:.12}")),
            overrides: Overrides {
                repair: true,
                ..Overrides::default()
            },
        }
    }

    /// Returns a command with `--force`.
    pub fn forced(command: Command, revision: Option<String>) -> SyncCommand {
        SyncCommand {
            command,
            revision,
            overrides: Overrides {
                force: true,
                ..Overrides::default()
            },
        }
    }

    /// Returns this command with the options that override all `blockers`; `None` if it has no option for one of them.
    pub fn overriding(&self, blockers: &[Blocker]) -> Option<Override> {
        let mut command = self.clone();
        let mut consequences = Vec::new();
        for blocker in blockers {
            let consequence = command.lift(&blocker.lift())?;
            if !consequences.contains(&consequence) {
                consequences.push(consequence);
            }
        }
        Some(Override {
            command,
            consequences,
        })
    }

    /// Adds the option that overrides a blocker, and returns its consequence.
    fn lift(&mut self, lift: &LiftBlocker) -> Option<&'static str> {
        // The hints of `plan` and `serve` suggest a `sync`. The guards below offer each option only to the
        // commands that accept it, and `None` means that no option overrides the blocker.
        let is_sync = matches!(self.command, Command::Sync | Command::Plan | Command::Serve);
        let goes_forward = is_sync || self.command == Command::Apply;
        let overrides = &mut self.overrides;

        let consequence = match lift {
            _ if self.command == Command::Edit => return None,
            LiftBlocker::Stop => {
                overrides.force = true;
                "lift the stop by deploying"
            }
            LiftBlocker::Convergence
            | LiftBlocker::SilentHosts
            | LiftBlocker::UnreadHosts
            | LiftBlocker::MissingHosts(_)
            | LiftBlocker::ConfiguredHosts => {
                overrides.force = true;
                "continue without these hosts"
            }
            LiftBlocker::Canaries => {
                overrides.force = true;
                "sync anyway (hosts still wait for a known canary until it returns or is drained)"
            }
            LiftBlocker::FailedCommit => {
                overrides.force = true;
                "deploy the failed commit again"
            }
            LiftBlocker::History if goes_forward => {
                overrides.allow_rewind = true;
                "drop the deployed commits that this one lacks"
            }
            LiftBlocker::Takeover if goes_forward => {
                overrides.adopt = true;
                "take over the cluster"
            }
            LiftBlocker::Identities if goes_forward => {
                overrides.adopt = true;
                "remove the access of the other identities"
            }
            LiftBlocker::OutsideStages if is_sync => {
                overrides.outside_stages = true;
                "skip the gates of the stages"
            }
            LiftBlocker::Backup if is_sync => {
                overrides.no_backup = true;
                "overwrite the data without a backup, as an admin"
            }
            LiftBlocker::DeleteBudget(planned) => {
                overrides.allow_delete = overrides.allow_delete.max(Some(*planned));
                "allow the deletions once"
            }
            LiftBlocker::FirstSync(roots) if is_sync => {
                overrides.take_over.extend(roots.iter().cloned());
                "delete the data that is not in git"
            }
            LiftBlocker::Conflict(paths) | LiftBlocker::FirstConflict(paths)
                if is_sync && paths.len() <= CONFLICTS_NAMED_MAX =>
            {
                overrides.overwrite.extend(paths.iter().cloned());
                "let git win (with a backup)"
            }
            // The drift policy has already determined a saved plan's operations, so `apply` cannot change it.
            LiftBlocker::Conflict(_) | LiftBlocker::FirstConflict(_) if self.command == Command::Apply => {
                return None;
            }
            LiftBlocker::Conflict(_) | LiftBlocker::FirstConflict(_) | LiftBlocker::Drift => {
                overrides.on_drift = Some(OnDrift::Overwrite);
                "revert all drift (with a backup)"
            }
            LiftBlocker::Configset(path) => {
                add(&mut overrides.remove_configset, [path.name()]);
                "delete the files that the collections need"
            }
            LiftBlocker::Reindex(path) | LiftBlocker::UncheckedIndex(path) if goes_forward => {
                add(&mut overrides.allow_reindex, [path.name()]);
                "change the schema in place (then delete all documents, reload the collection, and index again)"
            }
            _ => return None,
        };
        Some(consequence)
    }
}

impl Override {
    /// Returns the effects of the added options, as the words after "to"; empty if none was needed.
    pub fn consequences(&self) -> String {
        self.consequences.join(" and ")
    }
}

fn add<'a>(values: &mut Vec<String>, more: impl IntoIterator<Item = &'a str>) {
    for value in more {
        if !values.iter().any(|known| known == value) {
            values.push(value.to_owned());
        }
    }
}

impl fmt::Display for SyncCommand {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |value: &str| shell_word(&printable(value));
        let overrides = &self.overrides;
        let revision = self.revision.as_deref().map(word);

        match self.command {
            Command::Apply => formatter.write_str("treekeeper apply FILE")?,
            Command::Rollback => write!(
                formatter,
                "treekeeper rollback {}",
                revision.as_deref().unwrap_or("REV")
            )?,
            Command::Sync | Command::Plan | Command::Edit | Command::Serve => {
                formatter.write_str("treekeeper sync")?;
                if let Some(revision) = revision {
                    write!(formatter, " --revision {revision}")?;
                }
            }
        }

        for option in overrides.list() {
            write!(formatter, " --{}", option.declaration().flag)?;
            if let Some(value) = option.value() {
                write!(formatter, " {}", word(&value))?;
            }
        }
        Ok(())
    }
}
