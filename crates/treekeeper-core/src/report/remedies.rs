//! The one table of sentences: what to do about something that is wrong, in the words of the command that met it.

use crate::model::cluster::{HOSTS_PATH, STATE_PATH};
use crate::model::protect::ProtectedBy;
use crate::model::remedy::{Again, Candidate, FileStep, Fix, Lift, Look, Remedy};
use crate::model::{ZnodePath, printable};

/// The commands for which the words differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// `sync`, and whatever has no words of its own.
    Sync,
    /// `plan` and `diff`, which show what a sync would meet.
    Plan,
    /// `apply` of a saved plan.
    Apply,
    /// `rollback`.
    Rollback,
    /// `import`, `set` and `ln`.
    Edit,
    /// `serve`, which tries again by itself.
    Serve,
}

impl Command {
    /// Returns how one that takes the flags of a sync is typed.
    fn typed(self) -> &'static str {
        match self {
            Command::Sync | Command::Plan | Command::Rollback | Command::Edit | Command::Serve => {
                "treekeeper sync"
            }
            Command::Apply => "treekeeper apply FILE",
        }
    }
}

/// What deletes a top-level znode that is no longer in the files, beside its line in a plan.
pub const ORPHANS_GO_BY: &str = "--prune-roots deletes it";

/// What shows values in full where a plan leaves lines out.
pub const REST_SHOWN_BY: &str = "--full shows all";
/// Returns the sentences for several steps as one; none for no step.
pub fn sentences(remedies: &[Remedy], command: Command) -> Option<String> {
    let said: Vec<String> = remedies.iter().map(|remedy| sentence(remedy, command)).collect();
    (!said.is_empty()).then(|| said.join("; "))
}

/// Returns the sentence for a next step.
pub fn sentence(remedy: &Remedy, command: Command) -> String {
    match remedy {
        Remedy::Said(words) => words.clone(),
        Remedy::Lift(lift) => lifting(lift, command),
        Remedy::Again(again) => repeating(again, command).to_owned(),
        Remedy::Look(look) => looking(look),
        Remedy::Candidate(step) => of_candidate(step, command),
        Remedy::File(step) => of_file(step).to_owned(),
        Remedy::Fix(fix) => fixing(fix).to_owned(),
    }
}

fn lifting(lift: &Lift, command: Command) -> String {
    let typed = command.typed();
    match (lift, command) {
        (Lift::Stop, _) => stopped(command).to_owned(),
        (Lift::Convergence, Command::Rollback) => {
            "wait until the hosts report the version, or add `--force` to go back without them".to_owned()
        }
        (Lift::Convergence, _) => format!(
            "wait until the hosts report the version (`treekeeper status` shows what they report), or add \
             `--force` to \
             `{typed}`"
        ),
        (Lift::SilentHosts, _) => format!(
            "if {HOSTS_PATH} belongs to another program, name another znode as `path` in [hosts]; if these are hosts, start \
             their agents, or add `--force` to `{typed}`"
        ),
        (Lift::MissingHosts, _) => format!(
            "start their agents, or say that they are gone: `treekeeper hosts remove HOST`, or `drain` for a while; \
             `{typed} --force` continues without them"
        ),
        (Lift::ConfiguredHosts, _) => format!(
            "start their agents, or ask for fewer in [hosts] (`list`, `min`); `{typed} --force` continues without them"
        ),
        (Lift::Canaries, _) => format!(
            "start the agent of one, or name others as `canary` in [hosts]; `{typed} --force` syncs anyway, but hosts still wait for a known canary until it is back or drained"
        ),
        (Lift::History, _) => format!("if the history was changed on purpose: `{typed} --allow-rewind`"),
        (Lift::Takeover, _) => format!("if this one is to take over: `{typed} --adopt`"),
        (Lift::OtherCluster(root), _) => format!(
            "leave it alone with `protect = [\"{0}/**\"]` in [delete] of treekeeper.toml; if it is gone for good, delete {0}{STATE_PATH} \
             and {0}{HOSTS_PATH} yourself",
            printable(root.as_str())
        ),
        (Lift::Pin, _) => {
            "ask whoever pinned it; `treekeeper unpin` lifts it, and the next sync then deploys \
            the newest commit"
                .to_owned()
        }
        (Lift::NoFiles, _) => {
            "if the files are elsewhere now, name their directory with `--path`; to delete everything, commit files \
             that say so, \
             or sync without `--prune-roots`, which leaves the znodes as orphans"
                .to_owned()
        }
        (Lift::Protection(protected_by), _) => protected(*protected_by).to_owned(),
        (Lift::Drift, _) => {
            "`treekeeper diff` shows the drift and `treekeeper capture` writes it into a clone; add `--on-drift keep` to \
             leave it, or `--on-drift overwrite` to revert it"
                .to_owned()
        }
        (Lift::Backup, _) => {
            "raise `bytes_max` in [backup] or allow writing to /treekeeper/backups; an admin can sync without a backup: \
             `treekeeper sync --no-backup`, with `--repair` for a heal"
                .to_owned()
        }
        (Lift::Veto, _) => "fix what the command reports, or change [[before_sync]] in the configuration".to_owned(),
        (Lift::FirstSync(roots), _) => first_sync(roots, command),
        (Lift::DeleteBudget(planned), Command::Edit | Command::Rollback) => {
            format!("read the plan (`--dry-run`), then allow it once: add `--allow-delete {planned}`")
        }
        (Lift::DeleteBudget(planned), Command::Plan | Command::Apply | Command::Serve) => {
            format!("if that is meant, allow it once: add `--allow-delete {planned}` to `{typed}`")
        }
        (Lift::DeleteBudget(planned), Command::Sync) => format!(
            "read the plan (the same command with `--dry-run`), then allow it once: add `--allow-delete {planned}`"
        ),
    }
}

/// Top-level znodes that a hint names one by one.
const TAKEN_OVER_MAX: usize = 5;

fn first_sync(roots: &[ZnodePath], command: Command) -> String {
    let name = |root: &ZnodePath| printable(root.as_str()).into_owned();
    let names = roots.iter().take(TAKEN_OVER_MAX).map(name);
    let more = match roots.len() > TAKEN_OVER_MAX {
        true => " and so on",
        false => "",
    };
    let how = match command {
        Command::Sync | Command::Plan | Command::Edit | Command::Serve => {
            let flags: Vec<String> = names.map(|name| format!(" --take-over {name}")).collect();
            format!("`treekeeper sync{}`{more}", flags.concat())
        }
        Command::Apply | Command::Rollback => {
            let names: Vec<String> = names.map(|name| format!("\"{name}\"")).collect();
            format!(
                "`take_over = [{}]`{more} in [delete] of the configuration",
                names.join(", ")
            )
        }
    };
    format!("name what is to stay in a tree file, or in `protect` of [delete]; to delete the rest: {how}")
}

fn stopped(command: Command) -> &'static str {
    match command {
        Command::Sync | Command::Plan | Command::Serve => {
            "an operator lifts it with `treekeeper resume`; `treekeeper sync --force` overrides it"
        }
        Command::Rollback => "an operator lifts it with `treekeeper resume`; `--force` overrides it",
        // Resuming writes to /hosts, which makes the plan stale.
        Command::Apply => {
            "an operator lifts it with `treekeeper resume`, after which a new plan is needed; \
             `treekeeper apply FILE --force` overrides it"
        }
        Command::Edit => "an operator lifts it with `treekeeper resume`",
    }
}

fn protected(protected_by: ProtectedBy) -> &'static str {
    match protected_by {
        ProtectedBy::Configuration => {
            "remove the glob from `protect` in [delete] of this machine's configuration (`--allow-delete` does \
             not lift it)"
        }
        ProtectedBy::Repository => {
            "remove the glob from treekeeper.toml in a commit that deletes nothing it covers, sync that, and \
             delete in a later commit (`--allow-delete` does not lift it)"
        }
        ProtectedBy::Cluster => {
            "a commit can't lift a protection and delete what it protected at once: first sync one that only \
             removes the glob, then one that deletes (`--allow-delete` does not lift it)"
        }
    }
}

fn repeating(again: &Again, command: Command) -> &'static str {
    if command == Command::Serve {
        return match again {
            Again::WithoutTheWriter => "find out what writes there; `serve` tries again by itself",
            Again::OnSteadyConnections => {
                "find out what breaks connections to ZooKeeper; `serve` tries again by itself"
            }
            _ => "`serve` tries again by itself",
        };
    }
    match again {
        Again::FromTheStart if command == Command::Sync => "the next sync starts from the beginning",
        Again::FromTheStart => "run the same command again: it starts from the beginning",
        Again::AtOnce => "run the same command again",
        Again::ForTheRest => "run the same command again: it writes only what is missing",
        Again::AfterConflict => "the znode was written after the tree was read: run the same command again",
        Again::WithoutTheWriter => "find out what writes there, then run the same command again",
        Again::OnSteadyConnections => {
            "find out what breaks connections to ZooKeeper, then run the same command again"
        }
        Again::WithTheLock => {
            "nothing was written; see who holds it (`treekeeper lock show`), then run the same command again"
        }
        Again::BetweenSyncs => {
            "run the same command again when no sync is running (see `treekeeper lock show`)"
        }
        Again::AfterALook => "see `treekeeper status`, then run the same command again",
        Again::BySync => "the next sync repairs it: `treekeeper sync`",
    }
}

fn looking(look: &Look) -> String {
    match look {
        Look::LockHolder => "`treekeeper lock show` shows who holds it",
        Look::Cluster => "`treekeeper status` shows what they say now",
        Look::ClusterLater => {
            "run `treekeeper status` when ZooKeeper answers again; a sync repairs what is missing"
        }
        Look::Difference => "`treekeeper plan` shows what differs; a sync repairs it",
        Look::Servers => "`treekeeper doctor` checks the server",
        Look::NewestCommit => {
            "nothing is left to do; `treekeeper plan` shows what the newest commit would change"
        }
        Look::Plan => "`treekeeper plan` shows what a sync would do",
        Look::Files(commit) => return format!("see them: `treekeeper plan --revision {commit}`"),
        Look::WholeDrift => "`treekeeper diff` without a path shows the drift of all that is managed",
        Look::History => {
            "`treekeeper history` shows them; an older commit can be named: `treekeeper rollback REV`"
        }
        Look::Tree => "`treekeeper tree` shows it all the same",
        Look::Properties(path) => {
            return format!("see which it has: `treekeeper blame {}`", printable(path));
        }
    }
    .to_owned()
}

fn of_candidate(step: &Candidate, command: Command) -> String {
    match step {
        Candidate::Await if command == Command::Serve => "it is at work; `serve` tries again by itself",
        Candidate::AwaitOrBreak(path) if command == Command::Serve => {
            return of_candidate(&Candidate::Break(path.clone()), command);
        }
        Candidate::AwaitOrBreak(path) => {
            let path = printable(path);
            return format!(
                "`treekeeper lock show` shows who waits; to wait for it, add `--lock-wait 5min`; if it \
                 hangs: `treekeeper lock break {path}`"
            );
        }
        Candidate::Await => {
            "it is at work: run the same command again, or wait for it with `--lock-wait 5min`"
        }
        Candidate::Break(path) => {
            let path = printable(path);
            return format!(
                "`treekeeper lock show` shows who waits; if it is no longer needed: `treekeeper lock break {path}`"
            );
        }
        Candidate::List => "`treekeeper lock show` lists them",
        Candidate::ListOthers => "`treekeeper lock show` lists them: it may have gone by itself",
        Candidate::NameWhole => "give its full path, as `treekeeper lock show` prints it",
        Candidate::LookNow => "`treekeeper lock show` shows its present state",
        Candidate::LookAgain => "run `treekeeper lock show` again",
        Candidate::DeleteChildren(path) => {
            let path = printable(path);
            return format!("see what they are: `zkCli.sh ls {path}`, then `zkCli.sh deleteall {path}`");
        }
    }
    .to_owned()
}

fn of_file(step: &FileStep) -> &'static str {
    match step {
        FileStep::Replan => {
            "nothing was written, and no flag overrides this: check what changed, then make a new plan: \
             `treekeeper plan --out FILE`"
        }
        FileStep::ReplanOrFinish => {
            "the tree is between two commits: make a new plan (`treekeeper plan --out FILE`) and apply it, or \
             finish with `treekeeper sync`"
        }
        FileStep::OtherRepository => {
            "name the repository of the plan with `--url`, or make a plan from this one: `treekeeper plan --out \
             FILE`"
        }
        FileStep::NamePlan => "name a file that `treekeeper plan --out FILE` wrote",
        FileStep::ReplanByThisRelease => "make a new one with this release: `treekeeper plan --out FILE`",
        FileStep::ReplanUnedited => {
            "a plan is applied as it was made or not at all; make a new one: `treekeeper plan --out FILE`"
        }
        FileStep::SavePlanElsewhere => {
            "name a file in a directory that can be written to: `treekeeper plan --out FILE`"
        }
        FileStep::TakeSnapshot => "take one: `treekeeper export --snapshot FILE`",
        FileStep::SaveSnapshotElsewhere => {
            "name a file in a directory that can be written to: `treekeeper export --snapshot FILE`"
        }
    }
}

fn fixing(fix: &Fix) -> &'static str {
    match fix {
        Fix::Access => "give treekeeper's identity the permission, or configure the one that has it ([auth])",
        Fix::Quota => {
            "have the quota raised: `zkCli.sh listquota PATH` shows it, `zkCli.sh setquota` sets it"
        }
        Fix::Acl => "check `acl` in [auth]: this server doesn't know a scheme or an id that it names",
        Fix::Znode => "create it first, or correct the path",
        Fix::Value => "make the value smaller",
        Fix::ClusterVersion => {
            "an operator sets it: `treekeeper resume VERSION`, with the commit that the hosts run"
        }
        Fix::HostsNode => "look at it (`treekeeper tree`), and set it: `treekeeper resume VERSION`",
        Fix::Unread => {
            "let treekeeper's identity read it, or list it in `ignore` of [ownership] if it isn't git's"
        }
        Fix::Text => {
            "replace the text with `string_value='...'`, or import a tree file that has the properties"
        }
        Fix::HostsData => "every step writes all of it: move what isn't the hosts' to another znode",
        Fix::HostsPath => {
            "if it belongs to another program, name another znode as `path` in [hosts]; if it is the hosts', set their \
             version: `treekeeper resume VERSION`"
        }
        Fix::State => {
            "use the release of treekeeper that wrote it, or newer; if it was damaged by hand, delete it: the \
             next sync creates it again"
        }
        Fix::ProtectedGlob => "if it was damaged by hand, correct the glob there",
        Fix::Repository => {
            "pass --url GIT_URL, or set `url` in [git] of the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE); in a clone, `treekeeper plan --worktree` needs neither"
        }
        Fix::Commit => "name one: `treekeeper blame PATH --revision REV`",
        Fix::TreeDirectory => {
            "name the directory that holds them with `--path`; their names end in `.zk` or `.zkx`, in lower case"
        }
        Fix::MirrorPlace => "give --tree-directory DIR",
        Fix::SecretPlace => {
            "name where the secret is: `digest = { file = \"/path\" }` or `digest = { env = \"NAME\" }`"
        }
        Fix::VersionByCommand => "use `treekeeper stop`, `resume VERSION` or `pause`",
        Fix::EndStop => "`treekeeper resume` ends the stop",
        Fix::DeployVersion => {
            "deploy it: `treekeeper sync --revision VERSION`; to let hosts run it with this tree: `treekeeper resume \
             VERSION --force`"
        }
        Fix::NameVersion => "name it: `treekeeper resume VERSION`, with the commit that the hosts run",
        Fix::NameAnotherVersion => {
            "to set another version, name it; `resume --sync` and `resume --heal` end the pauses of daemons"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_of_a_gate_are_those_of_the_command() {
        let said = |lift: Lift| {
            let words = |command| format!("{command:?}: {}\n", sentence(&lift.clone().into(), command));
            [Command::Sync, Command::Apply, Command::Rollback, Command::Edit]
                .map(words)
                .concat()
        };
        insta::assert_snapshot!(said(Lift::Stop), @r"
        Sync: an operator lifts it with `treekeeper resume`; `treekeeper sync --force` overrides it
        Apply: an operator lifts it with `treekeeper resume`, after which a new plan is needed; `treekeeper apply FILE --force` overrides it
        Rollback: an operator lifts it with `treekeeper resume`; `--force` overrides it
        Edit: an operator lifts it with `treekeeper resume`
        ");
        insta::assert_snapshot!(said(Lift::Convergence), @r"
        Sync: wait until the hosts report the version (`treekeeper status` shows what they report), or add `--force` to `treekeeper sync`
        Apply: wait until the hosts report the version (`treekeeper status` shows what they report), or add `--force` to `treekeeper apply FILE`
        Rollback: wait until the hosts report the version, or add `--force` to go back without them
        Edit: wait until the hosts report the version (`treekeeper status` shows what they report), or add `--force` to `treekeeper sync`
        ");
        insta::assert_snapshot!(said(Lift::Takeover), @r"
        Sync: if this one is to take over: `treekeeper sync --adopt`
        Apply: if this one is to take over: `treekeeper apply FILE --adopt`
        Rollback: if this one is to take over: `treekeeper sync --adopt`
        Edit: if this one is to take over: `treekeeper sync --adopt`
        ");
        insta::assert_snapshot!(said(Lift::DeleteBudget(40)), @"
        Sync: read the plan (the same command with `--dry-run`), then allow it once: add `--allow-delete 40`
        Apply: if that is meant, allow it once: add `--allow-delete 40` to `treekeeper apply FILE`
        Rollback: read the plan (`--dry-run`), then allow it once: add `--allow-delete 40`
        Edit: read the plan (`--dry-run`), then allow it once: add `--allow-delete 40`
        ");
    }

    #[test]
    fn several_steps_are_one_sentence() {
        let steps = [Remedy::said("look at it"), Again::BySync.into()];
        assert_eq!(sentences(&[], Command::Sync), None);
        assert_eq!(
            sentences(&steps, Command::Sync).as_deref(),
            Some("look at it; the next sync repairs it: `treekeeper sync`")
        );
    }
}
