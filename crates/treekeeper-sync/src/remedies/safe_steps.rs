//! The first hint for each blocker: inspect, wait or fix.
//!
//! These hints name only commands that no other blocker can refuse. `sync_command` has the overrides.

use super::command::Command;
use super::sync_command::CONFLICTS_NAMED_MAX;
use crate::model::cluster::{HOSTS_PATH, STATE_PATH};
use crate::model::pauses::PAUSES_PATH;
use crate::model::protect::ProtectedBy;
use crate::model::remedy::LiftBlocker;
use crate::model::{Revision, ZnodePath, printable, shell_word};

/// Returns the hint on how to remove the cause of a blocked operation, as opposed to overriding the gate.
pub(super) fn safe_step(lift: &LiftBlocker, command: Command) -> String {
    match lift {
        LiftBlocker::Stop => stopped(command),
        LiftBlocker::Convergence => {
            "wait until the hosts report the version (see `treekeeper status`)".into()
        }
        LiftBlocker::SilentHosts => format!(
            "if {HOSTS_PATH} belongs to another program, set `path` in [hosts] to another znode; if these \
             are hosts, start their agents"
        ),
        LiftBlocker::UnreadHosts => "grant read permission to treekeeper's identity".into(),
        LiftBlocker::MissingHosts(first) => format!(
            "start their agents, remove each as with `treekeeper hosts remove {}`, or `drain` them \
             temporarily",
            word(first)
        ),
        LiftBlocker::ConfiguredHosts => {
            "start their agents, or require fewer hosts in [hosts] (`list`, `min`)".into()
        }
        LiftBlocker::Canaries => "start the agent on a canary, or change `canary` in [hosts]".into(),
        LiftBlocker::History => "check the branch; `treekeeper history` lists the deployed commits".into(),
        LiftBlocker::Takeover => "use the repository and the settings of the earlier syncs".into(),
        LiftBlocker::OtherCluster(root) => format!(
            "exclude it with `protect = [\"{0}/**\"]` in [delete] of the repository file; if \
             that cluster no longer exists, delete {0}{STATE_PATH} and {0}{HOSTS_PATH} manually",
            printable(root.as_str())
        ),
        LiftBlocker::Pin => "check with the person who pinned it; after `treekeeper unpin`, the next sync \
             deploys the newest commit"
            .into(),
        LiftBlocker::NoFiles(moved_to) => format!(
            "to follow a move, add `--path {} --adopt` and set `git.path`; to define nothing on purpose, \
             commit an empty `.zk` file",
            word(moved_to.as_deref().unwrap_or("NEW"))
        ),
        LiftBlocker::OtherBranch { recorded, ours } => other_branch(recorded.as_deref(), ours),
        LiftBlocker::Protection(protected_by) => protected(*protected_by).into(),
        LiftBlocker::Drift => drift(command),
        LiftBlocker::Conflict(paths) => conflict(paths),
        LiftBlocker::FirstConflict(_) => {
            "to keep the live value, copy it into the repository and commit".into()
        }
        LiftBlocker::Backup => "raise `bytes_max` in [backup] or allow writing to /treekeeper/backups".into(),
        LiftBlocker::FailedCommit => "push a fix".into(),
        LiftBlocker::Rejected(commit) => format!(
            "push a fix; if the commit was not at fault, `treekeeper retry {commit:.12}` gives it another \
             chance"
        ),
        LiftBlocker::Approval { stage, commit } => {
            format!("review the commit, and approve it with `treekeeper approve {stage} {commit:.12}`")
        }
        LiftBlocker::Promotion(skipped) => promotion(skipped.as_ref()),
        LiftBlocker::OutsideStages => "use the configuration that has the stages".into(),
        LiftBlocker::UnreadStops(cluster) => format!(
            "in {cluster}, grant read permission on {PAUSES_PATH}; if it is damaged, delete it, and repeat \
             any stop or pause that still applies"
        ),
        LiftBlocker::Veto => "fix the problem that the command reports, or change [[before_sync]] in the \
             machine configuration"
            .into(),
        LiftBlocker::Replaceable
        | LiftBlocker::Principal
        | LiftBlocker::AclScope
        | LiftBlocker::Lockout
        | LiftBlocker::Admin
        | LiftBlocker::Identities
        | LiftBlocker::WorldReadable(_)
        | LiftBlocker::WiderAcl => of_acls(lift),
        LiftBlocker::Configset(_) => {
            "keep the files, or first delete the collections or give them another configset".into()
        }
        LiftBlocker::Reindex(_) => "commit the schema as a new configset, index into a new collection, and \
             switch an alias to it"
            .into(),
        LiftBlocker::UncheckedIndex(_) => "try again once Solr answers".into(),
        LiftBlocker::FirstSync(_) => first_sync(command),
        LiftBlocker::DeleteBudget(planned) => delete_budget(*planned, command),
    }
}

fn word(text: &str) -> String {
    shell_word(&printable(text))
}

fn stopped(command: Command) -> String {
    let mut hint =
        "`treekeeper status` shows the cause; once it is resolved, `treekeeper resume` lifts the stop"
            .to_owned();
    if command == Command::Apply {
        // Resuming writes to /hosts, which makes the plan stale.
        hint += "; then create a new plan";
    }
    hint
}

fn other_branch(recorded: Option<&str>, ours: &str) -> String {
    let switch = format!("`--branch {}` to follow that branch from now on", word(ours));
    match recorded {
        Some(recorded) => format!(
            "add `--branch {}` to stay on the cluster's branch, or {switch}",
            word(recorded)
        ),
        None => format!("the cluster's branch is gone; restore it, or add {switch}"),
    }
}

fn drift(command: Command) -> String {
    let mut hint =
        "`treekeeper diff` shows the drift and `treekeeper capture --take-live` writes it into a clone"
            .to_owned();
    if command != Command::Apply {
        hint += "; add `--on-drift keep` to leave it";
    }
    hint
}

fn conflict(paths: &[ZnodePath]) -> String {
    if paths.len() > CONFLICTS_NAMED_MAX {
        return "to keep all live values, run `treekeeper capture --take-live` in a clone and commit".into();
    }
    let words: Vec<String> = paths.iter().map(|path| word(path.as_str())).collect();
    format!(
        "to keep the live value, run `treekeeper capture --take-live {}` in a clone and commit",
        words.join(" ")
    )
}

fn promotion(skipped: Option<&(String, Revision)>) -> String {
    let mut hint = "`treekeeper fleet` shows what each stage is waiting for".to_owned();
    if let Some((stage, commit)) = skipped {
        hint += &format!(
            "; an admin can skip the gates with `treekeeper promote {stage} {commit:.12} --reason REASON`"
        );
    }
    hint
}

/// Returns the hint for a blocker that concerns ACLs.
fn of_acls(lift: &LiftBlocker) -> String {
    let hint = match lift {
        LiftBlocker::Principal => {
            "correct the rule, or define the principal in [acl.principals] of the machine configuration"
        }
        LiftBlocker::AclScope => {
            "correct the rule, or add the path to `scope` in [acl] of the machine configuration"
        }
        LiftBlocker::Lockout => {
            "grant `self = \"cdrwa\"`, and check that `self` includes the identity that \
             `treekeeper doctor` shows"
        }
        LiftBlocker::Admin => {
            "grant `a` to treekeeper's identity with `zkCli.sh setAcl`, or exclude the znode from the rule"
        }
        LiftBlocker::Identities => "list every identity of treekeeper under `self` in [acl.principals]",
        LiftBlocker::WiderAcl => {
            "find out who changed the ACL; then set `mode = \"enforce\"` in [acl] so that the sync closes \
             it first, or add the principal to the rule"
        }
        LiftBlocker::Replaceable => {
            "grant `c` and `d` on the znode to `self` and not to `anyone`, or remove `d` and `a` \
             for other clients from the ACL of its parent"
        }
        LiftBlocker::WorldReadable(Some(with)) => {
            return format!(
                "close the znode with an [[acl.rule]] (an existing one needs `mode = \"enforce\"` in [acl]), \
                 or set `allow_world_readable = true` in [decrypt.{}]",
                printable(with)
            );
        }
        // This is `WorldReadable(None)`: anyone could read decrypted data whose `[decrypt]` section is
        // unknown.
        _ => "replace or delete the data first",
    };
    hint.to_owned()
}

fn delete_budget(planned: usize, command: Command) -> String {
    match command {
        // An edit has no command line that could be repeated with overrides.
        Command::Edit => {
            format!("review the plan (`--dry-run`), then add `--allow-delete {planned}` to allow it once")
        }
        Command::Sync => "review the deletions; `--dry-run` shows the whole plan".into(),
        Command::Plan | Command::Apply | Command::Rollback | Command::Serve => {
            "review the deletions in the plan".into()
        }
    }
}

fn first_sync(command: Command) -> String {
    let mut hint = "add the znodes to keep to git, or list them in `protect` of [delete]".to_owned();
    if matches!(command, Command::Apply | Command::Rollback) {
        hint += "; to delete the rest, list its top-level znode in `take_over` of [delete] of the machine \
                 configuration";
    }
    hint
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
