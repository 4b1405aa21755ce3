//! The only table of hints: the next step for each problem, worded for the command that encountered it.

mod fixes;

use self::fixes::{fixing, of_file};
use crate::model::cluster::{HOSTS_PATH, STATE_PATH};
use crate::model::pauses::PAUSES_PATH;
use crate::model::protect::ProtectedBy;
use crate::model::remedy::{CandidateRemedy, Inspect, LiftBlocker, Remedy, Retry};
use crate::model::{Revision, ZnodePath, printable, shell_word};
use crate::plan::saved::SavedFault;

/// The commands for which hints are worded differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// `sync`, and every command without its own wording.
    Sync,
    /// `plan` and `diff`, which show the blockers that a sync would encounter.
    Plan,
    /// `apply` of a saved plan.
    Apply,
    /// `rollback`.
    Rollback,
    /// `import`, `set` and `ln`.
    Edit,
    /// `serve`, which retries automatically.
    Serve,
}

impl Command {
    /// Returns the command line of a command that takes the flags of a sync.
    fn typed(self) -> &'static str {
        match self {
            Command::Sync | Command::Plan | Command::Rollback | Command::Edit | Command::Serve => {
                "treekeeper sync"
            }
            Command::Apply => "treekeeper apply FILE",
        }
    }
}

/// The hint beside an orphan in a plan, which names the flag that deletes it.
pub const ORPHANS_GO_BY: &str = "--prune-roots deletes it";

/// The hint where a plan omits lines, which names the flag that shows values in full.
pub const REST_SHOWN_BY: &str = "--full shows all";
/// Joins the hints for several next steps; `None` if there are no steps.
pub fn sentences(remedies: &[Remedy], command: Command) -> Option<String> {
    let said: Vec<String> = remedies.iter().map(|remedy| sentence(remedy, command)).collect();
    (!said.is_empty()).then(|| said.join("; "))
}

/// Returns why the file is not a plan that can be applied.
pub fn saved_fault(fault: &SavedFault) -> String {
    match fault {
        SavedFault::NotAPlan(why) => format!("it is not a plan written by `treekeeper plan --out` ({why})"),
        SavedFault::Schema { .. } | SavedFault::Digest => fault.to_string(),
    }
}

/// Returns the sentence for a next step.
pub fn sentence(remedy: &Remedy, command: Command) -> String {
    match remedy {
        Remedy::Custom(words) => words.clone(),
        Remedy::LiftBlocker(lift) => lifting(lift, command),
        Remedy::Retry(again) => repeating(again, command).to_owned(),
        Remedy::Inspect(look) => looking(look),
        Remedy::CandidateRemedy(step) => of_candidate(step, command),
        Remedy::File(step) => of_file(step).to_owned(),
        Remedy::Fix(fix) => fixing(fix).to_owned(),
    }
}

fn lifting(lift: &LiftBlocker, command: Command) -> String {
    let typed = command.typed();
    match (lift, command) {
        (LiftBlocker::Stop, _) => stopped(command).to_owned(),
        (LiftBlocker::Convergence | LiftBlocker::SilentHosts | LiftBlocker::UnreadHosts | LiftBlocker::MissingHosts(_) | LiftBlocker::ConfiguredHosts | LiftBlocker::Canaries, _) => {
            of_hosts(lift, command)
        }
        (LiftBlocker::History, _) => format!("if the history was rewritten on purpose, run `{typed} --allow-rewind`"),
        (LiftBlocker::Takeover, _) => format!("to take over the cluster, run `{typed} --adopt`"),
        (LiftBlocker::OtherCluster(root), _) => format!(
            "exclude it with `protect = [\"{0}/**\"]` in [delete] of the repository file; if \
             that cluster no longer exists, delete {0}{STATE_PATH} and {0}{HOSTS_PATH} manually",
            printable(root.as_str())
        ),
        (LiftBlocker::Pin, _) => {
            "check with the person who pinned it; after `treekeeper unpin`, the next sync \
             deploys the newest commit"
                .to_owned()
        }
        (LiftBlocker::NoFiles(moved_to), _) => format!(
"to follow a move, add `--path {} --adopt` and set `git.path`; to define nothing on purpose, \
             commit an empty `.zk` file",
shell_word(&printable(moved_to.as_deref().unwrap_or("NEW")))
),
(LiftBlocker::OtherBranch { recorded, ours }, _) => {
let switch = format!("`--branch {}` to follow that branch from now on", shell_word(&printable(ours)));
match recorded {
Some(recorded) => format!("add `--branch {}` to stay on the cluster's branch, or {switch}", shell_word(&printable(recorded))),
None => format!("the cluster's branch is gone; restore it, or add {switch}"),
}
}
        (LiftBlocker::Protection(protected_by), _) => protected(*protected_by).to_owned(),
        (LiftBlocker::Drift, _) => {
            "`treekeeper diff` shows the drift and `treekeeper capture` writes it into a clone; add `--on-drift keep` to \
             leave it, or `--on-drift overwrite` to revert it"
                .to_owned()
        }
        (LiftBlocker::Conflict(paths), _) => conflict(paths, "run `treekeeper capture --take-live PATH` in a clone and commit"),
        (LiftBlocker::FirstConflict(paths), _) => conflict(paths, "copy it into the repository and commit"),
        (LiftBlocker::Backup, _) => {
            "raise `bytes_max` in [backup] or allow writing to /treekeeper/backups; an admin can sync without a backup: \
             `treekeeper sync --no-backup`, with `--repair` for a heal"
                .to_owned()
        }
        (LiftBlocker::FailedCommit, _) => "push a fix, or deploy this commit again with `treekeeper sync --force`".to_owned(),
        (LiftBlocker::Rejected(commit), _) => format!("push a fix; if the commit was not at fault, `treekeeper retry {commit:.12}` gives it another chance"),
        (LiftBlocker::Promotion(skipped), _) => promotion(skipped.as_ref()),
        (LiftBlocker::OutsideStages, _) => "use the configuration that has the stages, or skip their gates with `treekeeper sync --outside-stages`".to_owned(),
        (LiftBlocker::UnreadStops(cluster), _) => format!("in {cluster}, grant read permission on {PAUSES_PATH}; if it is \
             damaged, delete it, and repeat any stop or pause that still applies"),
        (LiftBlocker::Veto, _) => "fix the problem that the command reports, or change [[before_sync]] in the machine \
             configuration".to_owned(),
        (LiftBlocker::Replaceable | LiftBlocker::Principal | LiftBlocker::AclScope | LiftBlocker::Lockout | LiftBlocker::Admin | LiftBlocker::Identities | LiftBlocker::WorldReadable(_) | LiftBlocker::WiderAcl, _) => {
            of_acls(lift, typed)
        }
        (LiftBlocker::Configset(path), _) => configset_in_use(path.name(), command),
        (LiftBlocker::Reindex(path), _) => reindex(path.name(), typed),
        (LiftBlocker::UncheckedIndex(path), _) => format!("try again once Solr answers; or {}", reindex(path.name(), typed)),
        (LiftBlocker::FirstSync(roots), _) => first_sync(roots, command),
        (LiftBlocker::DeleteBudget(planned), _) => delete_budget(*planned, command),
    }
}

fn of_hosts(lift: &LiftBlocker, command: Command) -> String {
    // A forced sync would deploy the newest commit instead of the rollback's target.
    let typed = match command {
        Command::Rollback => "treekeeper rollback REV",
        _ => command.typed(),
    };
    match (lift, command) {
        (LiftBlocker::Convergence, Command::Rollback) => {
            "wait until the hosts report the version, or add `--force` to roll back without them".to_owned()
        }
        (LiftBlocker::Convergence, _) => format!(
            "wait until the hosts report the version (see `treekeeper status`), or add \
             `--force` to `{typed}`"
        ),
        (LiftBlocker::SilentHosts, _) => format!(
            "if {HOSTS_PATH} belongs to another program, set `path` in [hosts] to another \
             znode; if these are hosts, start their agents, or add `--force` to `{typed}`"
        ),
        (LiftBlocker::UnreadHosts, _) => {
            format!("grant read permission to treekeeper's identity, or add `--force` to `{typed}`")
        }
        (LiftBlocker::MissingHosts(first), _) => format!(
            "start their agents, remove each as with `treekeeper hosts remove {}`, or `drain` them temporarily; \
             `{typed} --force` continues without them",
            shell_word(&printable(first))
        ),
        (LiftBlocker::ConfiguredHosts, _) => format!(
            "start their agents, or require fewer hosts in [hosts] (`list`, `min`); `{typed} \
             --force` continues without them"
        ),
        (LiftBlocker::Canaries, _) => format!(
            "start the agent on a canary, or change `canary` in [hosts]; `{typed} --force` \
             syncs anyway, but hosts still wait for a known canary until it returns or is \
             drained"
        ),
        _ => unreachable!("only the lifts of hosts are passed"),
    }
}

fn promotion(skipped: Option<&(String, Revision)>) -> String {
    let promote = skipped.map(|(stage, commit)| {
        format!(
            "; an admin can skip the gates with `treekeeper promote {stage} {commit:.12} --reason REASON`"
        )
    });
    format!(
        "`treekeeper fleet` shows what each stage is waiting for{}",
        promote.unwrap_or_default()
    )
}

fn conflict(paths: &[ZnodePath], keep: &str) -> String {
    let words: Vec<String> = paths
        .iter()
        .map(|path| shell_word(&printable(path.as_str())))
        .collect();
    if words.len() > CONFLICTS_NAMED_MAX {
        return format!(
            "to keep all live values, {}; to let git win everywhere and revert all other drift, with a backup, \
             run `treekeeper sync --on-drift overwrite`",
            keep.replace(" PATH", "")
        );
    }
    format!(
        "to keep the live value, {}; to let git win, with a backup, run `treekeeper sync --overwrite {}`",
        keep.replace("PATH", &words.join(" ")),
        words.join(" --overwrite ")
    )
}

fn configset_in_use(name: &str, command: Command) -> String {
    let first = "keep the files, or first delete the collections or give them another configset";
    let to = match command {
        Command::Edit => return first.to_owned(),
        Command::Rollback => String::new(),
        _ => format!(" to `{}`", command.typed()),
    };
    let name = shell_word(&printable(name));
    format!("{first}; to delete the files anyway, add `--remove-configset {name}`{to}")
}

fn reindex(name: &str, typed: &str) -> String {
    format!(
        "commit the schema as a new configset, index into a new collection, and switch an alias to it; \
         or run `{typed} --allow-reindex {}`, and then delete all documents, reload the collection, and index again",
        shell_word(&printable(name))
    )
}

fn of_acls(lift: &LiftBlocker, typed: &str) -> String {
    match lift {
        LiftBlocker::Principal => "correct the rule, or define the principal in [acl.principals] of the machine configuration".to_owned(),
        LiftBlocker::AclScope => "correct the rule, or add the path to `scope` in [acl] of the machine configuration".to_owned(),
        LiftBlocker::Lockout => "grant `self = \"cdrwa\"`, and check that `self` includes the identity that `treekeeper doctor` shows".to_owned(),
        LiftBlocker::Admin => "grant `a` to treekeeper's identity with `zkCli.sh setAcl`, or exclude the znode from the rule".to_owned(),
        LiftBlocker::Identities => format!("list every identity of treekeeper under `self` in [acl.principals]; to remove one, run `{typed} --adopt`"),
        LiftBlocker::WiderAcl => "find out who changed the ACL; then set `mode = \"enforce\"` in [acl] so that the sync closes \
             it first, or add the principal to the rule"
            .to_owned(),
        LiftBlocker::Replaceable => "grant `c` and `d` on the znode to `self` and not to `anyone`, or remove `d` and `a` \
             for other clients from the ACL of its parent"
            .to_owned(),
        LiftBlocker::WorldReadable(Some(with)) => format!(
            "close the znode with an [[acl.rule]] (an existing one needs `mode = \"enforce\"` in [acl]), or set \
             `allow_world_readable = true` in [decrypt.{}]",
            printable(with)
        ),
        _ => "replace or delete the data first".to_owned(),
    }
}

fn delete_budget(planned: usize, command: Command) -> String {
    let flag = format!("`--allow-delete {planned}`");
    match command {
        Command::Edit | Command::Rollback => {
            format!("review the plan (`--dry-run`), then add {flag} to allow it once")
        }
        Command::Plan | Command::Apply | Command::Serve => {
            format!(
                "if this is intended, add {flag} to `{}` to allow it once",
                command.typed()
            )
        }
        Command::Sync => {
            format!("review the plan (the same command with `--dry-run`), then add {flag} to allow it once")
        }
    }
}

/// The most top-level znodes that a hint names individually.
const TAKEN_OVER_MAX: usize = 5;
/// The most conflicts that a hint lists.
const CONFLICTS_NAMED_MAX: usize = 50;

fn first_sync(roots: &[ZnodePath], command: Command) -> String {
    let name = |root: &ZnodePath| printable(root.as_str()).into_owned();
    let names = roots.iter().take(TAKEN_OVER_MAX).map(name);
    let more = if roots.len() > TAKEN_OVER_MAX {
        " and so on"
    } else {
        ""
    };
    let how = match command {
        Command::Sync | Command::Plan | Command::Edit | Command::Serve => {
            let flags: Vec<String> = names.map(|name| format!(" --take-over {name}")).collect();
            format!("`treekeeper sync{}`{more}", flags.concat())
        }
        Command::Apply | Command::Rollback => {
            let names: Vec<String> = names.map(|name| format!("\"{name}\"")).collect();
            format!(
                "`take_over = [{}]`{more} in [delete] of the machine configuration",
                names.join(", ")
            )
        }
    };
    format!(
        "define the znodes to keep in a tree file, or list them in `protect` of [delete]; to \
         delete the rest: {how}"
    )
}

fn stopped(command: Command) -> &'static str {
    match command {
        Command::Sync | Command::Plan | Command::Serve => {
            "lift the stop with `treekeeper resume`, or override it with `treekeeper sync \
             --force`"
        }
        Command::Rollback => "lift the stop with `treekeeper resume`, or override it with `--force`",
        // Resuming writes to /hosts, which makes the plan stale.
        Command::Apply => {
            "lift the stop with `treekeeper resume` and create a new plan, or override it with \
             `treekeeper apply FILE --force`"
        }
        Command::Edit => "lift the stop with `treekeeper resume`",
    }
}

fn protected(protected_by: ProtectedBy) -> &'static str {
    match protected_by {
        ProtectedBy::Configuration => {
            "remove the glob from `protect` in [delete] of the machine configuration \
             (`--allow-delete` does not override it)"
        }
        ProtectedBy::Repository => {
            "remove the glob from the repository file and sync that commit, then delete the \
             znodes in a later commit (`--allow-delete` does not override it)"
        }
        ProtectedBy::Cluster => {
            "one commit cannot both remove a protection and delete the protected znodes: sync a \
             commit that only removes the glob, then one that deletes (`--allow-delete` does \
             not override it)"
        }
    }
}

fn repeating(again: &Retry, command: Command) -> &'static str {
    if command == Command::Serve {
        return match again {
            Retry::AfterStoppingOtherWriter => {
                "find the client that writes there; `serve` retries automatically"
            }
            Retry::OnSteadyConnections => {
                "find out why connections to ZooKeeper are dropping; `serve` retries \
                 automatically"
            }
            _ => "`serve` retries automatically",
        };
    }
    match again {
        Retry::FromTheStart if command == Command::Sync => "the next sync starts over",
        Retry::FromTheStart => "run the same command again: it starts over",
        Retry::AtOnce => "run the same command again",
        Retry::ForTheRest => "run the same command again: it writes only the remaining changes",
        Retry::AfterConflict => "the znode was written after the tree was read: run the same command again",
        Retry::AfterStoppingOtherWriter => {
            "find the client that writes there, then run the same command again"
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
        Retry::BySync => "run `treekeeper sync` to repair it",
    }
}

fn looking(look: &Inspect) -> String {
    match look {
        Inspect::LockHolder => "`treekeeper lock show` shows who holds it",
        Inspect::Cluster => "`treekeeper status` shows the current state",
        Inspect::ClusterLater => {
            "run `treekeeper status` when ZooKeeper is reachable again; a sync applies any \
             missing changes"
        }
        Inspect::Difference => "`treekeeper plan` shows the differences, and a sync repairs them",
        Inspect::Servers => "`treekeeper doctor` checks the server",
        Inspect::NewestCommit => {
            "nothing is left to do; `treekeeper plan` shows what the newest commit would change"
        }
        Inspect::Plan => "`treekeeper plan` shows what a sync would do",
        Inspect::Files(commit) => return format!("list them with `treekeeper plan --revision {commit}`"),
        Inspect::WholeDrift => "`treekeeper diff` without a path shows the drift of all managed znodes",
        Inspect::History => {
            "`treekeeper history` lists them; to use an older commit, run `treekeeper rollback \
             REV`"
        }
        Inspect::Tree => "`treekeeper tree` can still show it",
        Inspect::Properties(path) => {
            return format!("list its properties with `treekeeper blame {}`", printable(path));
        }
    }
    .to_owned()
}

fn of_candidate(step: &CandidateRemedy, command: Command) -> String {
    match step {
        CandidateRemedy::Await if command == Command::Serve => {
            "the holder is still working; `serve` retries automatically"
        }
        CandidateRemedy::AwaitOrBreak(path) if command == Command::Serve => {
            return of_candidate(&CandidateRemedy::Break(path.clone()), command);
        }
        CandidateRemedy::AwaitOrBreak(path) => {
            let path = printable(path);
            return format!(
                "`treekeeper lock show` shows the queue; add `--lock-wait 5min` to wait, or run \
                 `treekeeper lock break {path}` if the holder is stuck"
            );
        }
        CandidateRemedy::Await => {
            "the holder is still working: run the same command again, or add `--lock-wait 5min` \
             to wait"
        }
        CandidateRemedy::Break(path) => {
            let path = printable(path);
            return format!(
                "`treekeeper lock show` shows the queue; if the lock is no longer needed, run \
                 `treekeeper lock break {path}`"
            );
        }
        CandidateRemedy::List => "`treekeeper lock show` lists them",
        CandidateRemedy::ListOthers => {
            "it may have been released; `treekeeper lock show` lists the current entries"
        }
        CandidateRemedy::NameFullPath => "pass its full path, as printed by `treekeeper lock show`",
        CandidateRemedy::ShowCurrent => "`treekeeper lock show` shows its current state",
        CandidateRemedy::Recheck => "run `treekeeper lock show` again",
        CandidateRemedy::DeleteChildren(path) => {
            let path = printable(path);
            return format!(
                "inspect them with `zkCli.sh ls {path}`, then remove them with `zkCli.sh \
                 deleteall {path}`"
            );
        }
    }
    .to_owned()
}

/// Describes a rollback that changes nothing, given the last commit that changed a znode and the one before it.
pub fn idle_rollback(target: &Revision, last_change: Option<(&str, &str)>) -> String {
    let mut warning = format!("a rollback to {target:.12} changes no znode");
    if let Some((changed, before)) = last_change {
        warning +=
            &format!("; `treekeeper rollback {before:.12}` undoes the last change, which {changed:.12} made");
    }
    printable(&warning).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_of_a_gate_are_those_of_the_command() {
        let said = |lift: LiftBlocker| {
            let words = |command| format!("{command:?}: {}\n", sentence(&lift.clone().into(), command));
            [Command::Sync, Command::Apply, Command::Rollback, Command::Edit]
                .map(words)
                .concat()
        };
        insta::assert_snapshot!(said(LiftBlocker::Stop), @r"
        Sync: lift the stop with `treekeeper resume`, or override it with `treekeeper sync --force`
        Apply: lift the stop with `treekeeper resume` and create a new plan, or override it with `treekeeper apply FILE --force`
        Rollback: lift the stop with `treekeeper resume`, or override it with `--force`
        Edit: lift the stop with `treekeeper resume`
        ");
        insta::assert_snapshot!(said(LiftBlocker::Convergence), @r"
        Sync: wait until the hosts report the version (see `treekeeper status`), or add `--force` to `treekeeper sync`
        Apply: wait until the hosts report the version (see `treekeeper status`), or add `--force` to `treekeeper apply FILE`
        Rollback: wait until the hosts report the version, or add `--force` to roll back without them
        Edit: wait until the hosts report the version (see `treekeeper status`), or add `--force` to `treekeeper sync`
        ");
        insta::assert_snapshot!(said(LiftBlocker::Takeover), @r"
        Sync: to take over the cluster, run `treekeeper sync --adopt`
        Apply: to take over the cluster, run `treekeeper apply FILE --adopt`
        Rollback: to take over the cluster, run `treekeeper sync --adopt`
        Edit: to take over the cluster, run `treekeeper sync --adopt`
        ");
        insta::assert_snapshot!(said(LiftBlocker::DeleteBudget(40)), @"
        Sync: review the plan (the same command with `--dry-run`), then add `--allow-delete 40` to allow it once
        Apply: if this is intended, add `--allow-delete 40` to `treekeeper apply FILE` to allow it once
        Rollback: review the plan (`--dry-run`), then add `--allow-delete 40` to allow it once
        Edit: review the plan (`--dry-run`), then add `--allow-delete 40` to allow it once
        ");
    }

    #[test]
    fn several_steps_are_one_sentence() {
        let steps = [Remedy::custom("look at it"), Retry::BySync.into()];
        assert_eq!(sentences(&[], Command::Sync), None);
        assert_eq!(
            sentences(&steps, Command::Sync).as_deref(),
            Some("look at it; run `treekeeper sync` to repair it")
        );
    }
}
