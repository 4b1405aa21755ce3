//! The next step for each blocker and `Remedy`, worded for the command that encountered it.
//!
//! An error whose hint is the same for every command carries that hint itself.

mod command;
mod command_line;
mod fixes;
pub mod safe_steps;
mod sync_command;

pub use self::command::Command;
use self::fixes::{fixing, of_file};
use self::safe_steps::safe_steps;
pub use self::sync_command::{SyncCommand, consequence, overrides_of};
use treekeeper_model::remedy::{CandidateRemedy, Inspect, Remedy, Retry};
use treekeeper_model::{
    AllowKind, BranchChoice, Phrase, Revision, TargetBranch, phrase, printable, shell_word,
};
use treekeeper_plan::saved::SavedFault;

/// The hint beside an orphan in a plan, which names the key that releases it and the flag that deletes it.
pub const ORPHANS_GO_BY: &str = "[ownership] ignore releases it, --prune-roots deletes it";

/// The hint where a plan omits lines, which names the flag that shows values in full.
pub const REST_SHOWN_BY: &str = "--full shows all";
/// Returns the hint beside an orphan in a cluster that accepts these kinds of `[[allow]]` entries.
pub fn orphans_go_by(accepted: &[AllowKind]) -> &'static str {
    if accepted.contains(&AllowKind::Prune) {
        "[ownership] ignore releases it, an [[allow]] entry or --prune-roots deletes it"
    } else {
        ORPHANS_GO_BY
    }
}

/// Joins the hints for several next steps; `None` if there are no steps.
pub fn sentences(remedies: &[Remedy], command: Command) -> Option<Phrase> {
    remedies
        .iter()
        .map(|remedy| sentence(remedy, command))
        .reduce(|all, next| all.words("; ").then(&next))
}

/// Returns why the file is not a plan that can be applied.
pub fn saved_fault(fault: &SavedFault) -> String {
    match fault {
        SavedFault::NotAPlan(why) => {
            format!("the file is not a plan written by `plan --out` ({why})")
        }
        SavedFault::Schema { .. } | SavedFault::Digest => fault.to_string(),
    }
}

/// Returns the sentence for a next step.
pub fn sentence(remedy: &Remedy, command: Command) -> Phrase {
    match remedy {
        Remedy::Custom(words) => words.clone(),
        Remedy::LiftBlocker(lift) => safe_steps(lift, command)[0].phrase(),
        Remedy::Retry(again) => repeating(again, command).into(),
        Remedy::Inspect(inspect) => inspecting(inspect),
        Remedy::CandidateRemedy(step) => of_candidate(step, command),
        Remedy::File(step) => of_file(step).into(),
        Remedy::Fix(fix) => fixing(fix).into(),
    }
}

/// Returns the hint on when and how to retry. The daemon retries by itself, so its hints name no command.
fn repeating(again: &Retry, command: Command) -> &'static str {
    if command == Command::Serve {
        return match again {
            Retry::AfterStoppingOtherWriter => {
                "find the client that writes to that znode; `serve` retries automatically"
            }
            Retry::OnSteadyConnections => {
                "find out why connections to ZooKeeper are dropping; `serve` retries \
                 automatically"
            }
            Retry::AfterTimeout => {
                "on a slow link, raise `request_timeout` in [limits]; `serve` retries automatically"
            }
            _ => "`serve` retries automatically",
        };
    }
    match again {
        Retry::FromTheStart if command == Command::Sync => "the next sync starts over",
        Retry::FromTheStart => "run the same command again to start over",
        Retry::AtOnce => "run the same command again",
        Retry::AfterTimeout => {
            "run the same command again; on a slow link, raise `request_timeout` in [limits]"
        }
        Retry::ForTheRest => "run the same command again to write the remaining changes",
        Retry::AfterConflict => "the znode was modified after the tree was read; run the same command again",
        Retry::AfterStoppingOtherWriter => {
            "find the client that writes to that znode, then run the same command again"
        }
        Retry::OnSteadyConnections => {
            "find out why connections to ZooKeeper are dropping, then run the same command again"
        }
        Retry::WithTheLock => {
            "nothing was written; check the lock with `treekeeper lock show`, then run the same \
             command again"
        }
        Retry::BetweenSyncs => {
            "run the same command again when no sync is running (see `treekeeper lock show`)"
        }
        Retry::AfterStatusCheck => "check `treekeeper status`, then run the same command again",
        Retry::BySync => "run `treekeeper sync` to repair the tree",
    }
}

/// Returns the hint that names a read-only command with which to investigate a problem.
fn inspecting(inspect: &Inspect) -> Phrase {
    match inspect {
        Inspect::LockHolder => "`treekeeper lock show` shows the lock holder",
        Inspect::Cluster => "`treekeeper status` shows the current state",
        Inspect::ClusterLater => {
            "run `treekeeper status` when ZooKeeper is reachable again; a sync applies any \
             missing changes"
        }
        Inspect::Difference => "`treekeeper plan` shows the differences and how to repair them",
        Inspect::Servers => "`treekeeper doctor` checks the server",
        Inspect::NewestCommit => {
            "nothing is left to do; `treekeeper plan` shows what the newest commit would change"
        }
        Inspect::Plan => "`treekeeper plan` shows what a sync would do",
        Inspect::Files(commit) => {
            return phrase!("list the errors with `treekeeper plan --revision {}`", commit);
        }
        Inspect::WholeDrift => "`treekeeper diff` without a path shows the drift of all managed znodes",
        Inspect::History => {
            "`treekeeper history` lists the recorded deployments; to use an older commit, run \
             `treekeeper rollback REV`"
        }
        Inspect::Properties(path) => {
            return phrase!("list the znode's properties with `treekeeper blame {}`", path);
        }
    }
    .into()
}

/// Returns the hint about a lock candidate: the znode by which a client holds or awaits the cluster lock.
fn of_candidate(step: &CandidateRemedy, command: Command) -> Phrase {
    match step {
        CandidateRemedy::Await if command == Command::Serve => {
            "the holder is still working; `serve` retries automatically"
        }
        CandidateRemedy::AwaitOrBreak(path) if command == Command::Serve => {
            return of_candidate(&CandidateRemedy::Break(path.clone()), command);
        }
        CandidateRemedy::AwaitOrBreak(path) => {
            return phrase!(
                "`treekeeper lock show` shows the queue; add `--lock-wait 5min` to wait, or run \
                 `treekeeper lock break {}` if the holder is stuck",
                path
            );
        }
        CandidateRemedy::Await => {
            "the holder is still working: run the same command again, or add `--lock-wait 5min` \
             to wait"
        }
        CandidateRemedy::Break(path) => {
            return phrase!(
                "`treekeeper lock show` shows the queue; if the lock is no longer needed, run \
                 `treekeeper lock break {}`",
                path
            );
        }
        CandidateRemedy::List => "`treekeeper lock show` lists the lock entries",
        CandidateRemedy::ListOthers => {
            "the entry may have been released; `treekeeper lock show` lists the current entries"
        }
        CandidateRemedy::NameFullPath => "pass the entry's full path, as printed by `treekeeper lock show`",
        CandidateRemedy::ShowCurrent => "`treekeeper lock show` shows the current state of the lock",
        CandidateRemedy::Recheck => "run `treekeeper lock show` again",
        CandidateRemedy::DeleteChildren(path) => {
            let path = printable(path);
            return format!(
                "inspect the children with `zkCli.sh ls {path}`, then remove the entry and its children with \
                 `zkCli.sh deleteall {path}`"
            )
            .into();
        }
    }
    .into()
}

/// Describes a rollback that changes nothing, given the last commit that changed a znode and the one before it.
pub fn idle_rollback(target: &Revision, last_change: Option<(&str, &str)>) -> String {
    let mut warning = format!("a rollback to {target:.12} does not change any znodes");
    if let Some((changed, before)) = last_change {
        warning += &format!("; `rollback {before:.12}` undoes the last change, made by {changed:.12}");
    }
    printable(&warning).into_owned()
}

/// Returns the warning of a sync that has changed the cluster's branch, with the way back.
pub fn new_branch(former: &str, branch: &TargetBranch) -> String {
    let way_back = match branch.choice {
        BranchChoice::Successor => ", which no longer exists".to_owned(),
        BranchChoice::Explicit | BranchChoice::Default => format!(
            "; to switch back, sync with `--branch {}`, and add `--allow-rewind` if that branch does not \
             contain this commit",
            shell_word(former)
        ),
    };
    printable(&format!(
        "the cluster now follows branch {} instead of {former}{way_back}",
        branch.name
    ))
    .into_owned()
}

/// Returns the warning for a pruning sync that a pin refuses.
pub fn pruning_under_pin(pinned: &Revision) -> String {
    format!(
        "the target is not the pinned commit; to prune at the pinned commit, add `--revision {pinned:.12}`"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn multiple_remedies_are_joined_into_one_sentence() {
        let steps = [Remedy::custom("look at it"), Retry::BySync.into()];
        assert_eq!(sentences(&[], Command::Sync), None);
        assert_eq!(
            sentences(&steps, Command::Sync).as_deref(),
            Some("look at it; run `treekeeper sync` to repair the tree")
        );
    }

    #[test]
    fn each_fault_of_a_saved_plan_has_a_hint() {
        let said = |fault: SavedFault| {
            format!(
                "{}\nhint: {}",
                saved_fault(&fault),
                sentence(&fault.remedy(), Command::Apply)
            )
        };
        insta::assert_snapshot!(said(SavedFault::NotAPlan("line 1, column 0".to_owned())), @"
        the file is not a plan written by `plan --out` (line 1, column 0)
        hint: pass a file written by `plan --out`
        ");
        insta::assert_snapshot!(said(SavedFault::Schema { found: 2 }), @"
        unsupported schema version 2 (this release supports 1)
        hint: create a new plan with this release: `treekeeper plan --out FILE`
        ");
        insta::assert_snapshot!(said(SavedFault::Digest), @"
        the digest does not match the content: the file was edited or damaged
        hint: a saved plan can only be applied unmodified; create a new plan with `treekeeper plan --out FILE`
        ");
    }
}
