//! The steps that remove the cause of each blocker: inspect, wait or fix. `sync_command` has the overrides.

use treekeeper_model::cluster::{HOSTS_PATH, STATE_PATH};
use treekeeper_model::pauses::{Hold, PAUSES_PATH};
use treekeeper_model::protect::ProtectedBy;
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{Revision, ZnodePath, printable, quoted, shell_word};

use super::command::Command;
use super::sync_command::CONFLICTS_NAMED_MAX;
use crate::action::{
    Action, CommitBody, GrantBody, PauseBody, PauseEnd, Step, StepAction, StepKind, Subject,
};

/// Returns the steps that remove the cause of a blocker, the safest first. There is at least one.
pub fn safe_steps(lift: &LiftBlocker, command: Command) -> Vec<Step> {
    let advice: String = match lift {
        LiftBlocker::Stop => {
            return vec![Step::inspect(
                "see why the cluster is stopped and how to lift the stop",
                Subject::Status,
            )];
        }
        LiftBlocker::Pause => {
            return vec![Step::inspect(
                "see the active pause and how to end it",
                Subject::Status,
            )];
        }
        LiftBlocker::Restored => return after_restore(command),
        LiftBlocker::Convergence => return vec![await_hosts()],
        LiftBlocker::Pin => return vec![unpin()],
        LiftBlocker::Drift => return vec![show_drift(), capture(&[])],
        LiftBlocker::Conflict(paths) => {
            // `diff` would miss a conflict in a mount that is not deployed yet.
            let compare = Step::inspect("compare git with the live values", Subject::Plan);
            return vec![compare, capture(paths)];
        }
        LiftBlocker::FailedCommit => return vec![push_fix()],
        LiftBlocker::Rejected(commit) => {
            return failed(&format!("`retry {commit:.12}` allows another attempt"));
        }
        LiftBlocker::Approval { stage, commit } => return vec![approve(stage, commit)],
        LiftBlocker::Turn => return promotion(None),
        LiftBlocker::DaemonSafeguards => {
            return or_drop("add these settings to the daemon's configuration, and reload it");
        }
        LiftBlocker::Safeguards { has_daemon } => return or_drop(safeguards(*has_daemon, command)),
        LiftBlocker::Promotion(skipped) => return promotion(skipped.as_ref()),
        LiftBlocker::MissingHosts(_) => {
            let text = "start the agents of the missing hosts, or use `hosts remove` or `hosts drain`";
            return vec![
                Step::new(StepKind::Decide, text),
                Step::inspect("list the hosts", Subject::Hosts),
            ];
        }
        LiftBlocker::SilentHosts => format!(
            "if {HOSTS_PATH} belongs to another program, set `path` in [hosts] to another znode; if its \
             children are hosts, start their agents"
        ),
        LiftBlocker::UnreadHosts => "grant read permission to treekeeper's identity".into(),
        LiftBlocker::ConfiguredHosts => {
            "start the agents of the offline hosts, or require fewer hosts in [hosts] (`list`, `min`)".into()
        }
        LiftBlocker::Canaries => "start the agent on a canary, or change `canary` in [hosts]".into(),
        LiftBlocker::Rewritten => {
            "restore the branch, or `git merge` the deployed commit into it and push".into()
        }
        LiftBlocker::Behind => "pull, or rebase onto the deployed commit".into(),
        LiftBlocker::Takeover => "use the repository and the settings of the earlier syncs".into(),
        LiftBlocker::OtherRepository => {
            "use the repository of the earlier syncs; docs/deploy/teams.md shows how several teams share one \
             repository"
                .into()
        }
        LiftBlocker::OtherCluster(root) => format!(
            "exclude the other cluster with `protect = [\"{0}/**\"]` in [delete] of the repository file; if \
             that cluster no longer exists, delete {0}{STATE_PATH} and {0}{HOSTS_PATH} manually",
            printable(root.as_str())
        ),
        LiftBlocker::NoFiles(moved_to) => format!(
            "if the files were moved, add `--path {} --adopt` and set `git.path`; if the tree is meant to be \
             empty, commit an empty `.zk` file",
            word(moved_to.as_deref().unwrap_or("NEW"))
        ),
        LiftBlocker::SkippedFile => {
            "restore the file's name, or set `recursive = true` for a subdirectory; to \
             drop its keys, delete the file or add it to `ignore`"
                .into()
        }
        LiftBlocker::LinkedDirectory => {
            "restore the directory; to delete its znodes, remove the link or add it to `ignore`".into()
        }
        LiftBlocker::OtherBranch { recorded, ours } => other_branch(recorded.as_deref(), ours),
        LiftBlocker::Protection(protected_by) => protected(*protected_by).into(),
        LiftBlocker::FirstConflict(_) => {
            "to keep the live value, copy it into the repository and commit; if an application writes the \
             znode, add it to `ignore` in [ownership] instead"
                .into()
        }
        LiftBlocker::BackupSize => of_backup("raise `bytes_max` in [backup]", command),
        LiftBlocker::BackupStore => {
            of_backup("grant treekeeper all permissions on /treekeeper/backups", command)
        }
        LiftBlocker::AclStore => of_backup(
            "grant treekeeper all permissions on /treekeeper/acls, or delete that znode if it is damaged",
            command,
        ),
        LiftBlocker::OutsideStages => "use the configuration that defines the stages".into(),
        LiftBlocker::UnreadStops => format!(
            "grant read permission on {PAUSES_PATH} in that cluster; if the znode is damaged, delete it and \
             repeat any stop or pause that still applies"
        ),
        LiftBlocker::Veto => "fix the problem that the command reports, or change [[before_sync]] in the \
             machine configuration"
            .into(),
        LiftBlocker::ReusedPath(path) => format!(
            "choose its readers in treekeeper.toml: add an [[acl.rule]] with `paths = [{}]` and \
             `grant = {{ self = \"cdrwa\" }}`, and grant `r` to each reader",
            quoted(&format!("{path}/**"))
        ),
        LiftBlocker::Replaceable
        | LiftBlocker::ImportIdentity
        | LiftBlocker::ImportTarget
        | LiftBlocker::Principal
        | LiftBlocker::OpenAcl
        | LiftBlocker::MaskedAcl
        | LiftBlocker::ForgottenAcl
        | LiftBlocker::AclScope
        | LiftBlocker::Lockout
        | LiftBlocker::Admin
        | LiftBlocker::Identities
        | LiftBlocker::WorldReadable(_)
        | LiftBlocker::WiderAcl => of_acls(lift),
        LiftBlocker::Configset(_) => {
            "keep the files, or first delete the collections or switch them to another configset".into()
        }
        LiftBlocker::Reindex(_) => {
            let migrate = "commit the schema as a new configset, index into a new collection, \
                           and switch an alias to it";
            return vec![
                Step::new(StepKind::Decide, migrate),
                Step::new(StepKind::Decide, "or revert the schema change in git"),
            ];
        }
        LiftBlocker::IndexWithoutSolr(_) => {
            "add [solr] to the machine configuration, so that Solr can say which fields its indexes hold"
                .into()
        }
        LiftBlocker::UncheckedIndex(_) => "retry once Solr can list the index segments".into(),
        LiftBlocker::Misread => "correct the file in git".into(),
        LiftBlocker::Unloadable => "correct the configset".into(),
        LiftBlocker::SolrBuffer => {
            "restart each Solr node with a higher -Djute.maxbuffer in SOLR_OPTS, or split the file".into()
        }
        LiftBlocker::FirstSync(_) => first_sync(command),
        LiftBlocker::DeleteBudget(planned) => delete_budget(*planned, command),
    };
    vec![Step::new(StepKind::Decide, advice)]
}

/// Returns the advice for a backup that cannot be made. An edit has no command line that could be repeated with overrides.
fn of_backup(fix: &str, command: Command) -> String {
    match command {
        Command::Edit => format!("{fix}; `--no-backup` overwrites the data without a backup"),
        _ => fix.to_owned(),
    }
}

/// Returns the step that replaces a failed commit by a new one.
pub fn push_fix() -> Step {
    Step::new(
        StepKind::Decide,
        "push a fix or a revert, then see how to deploy the new commit",
    )
    .showing(Subject::NewStatus)
}

/// Returns the step that clears a commit's failure.
pub fn retry(kind: StepKind, text: &str, commit: &Revision, stage: Option<String>) -> Step {
    let body = CommitBody {
        commit: commit.to_string(),
        stage,
    };
    Step::new(kind, text).of(commit).running(Action::Retry(body))
}

/// Returns the wait for hosts that have not converged.
pub fn await_hosts() -> Step {
    Step::new(StepKind::Wait, "wait until the hosts have converged").showing(Subject::Hosts)
}

/// Returns the step that removes a pin.
pub fn unpin() -> Step {
    Step::new(StepKind::Decide, "once the branch has a fix, remove the pin")
        .running(Action::Unpin)
        .which("lets the next sync deploy the newest commit")
}

/// Returns the approval of a commit.
pub fn approve(stage: &str, commit: &Revision) -> Step {
    Step::new(StepKind::Decide, "review and approve")
        .of(commit)
        .running(Action::Approve(grant(stage, commit)))
}

/// Returns the step that shows the drift, and the ways to end it.
pub fn show_drift() -> Step {
    Step::inspect("see what was changed outside git", Subject::Drift)
}

/// Returns the step that keeps the drift everywhere, or at these conflicts.
///
/// It discards edits only of the znodes that it names.
pub fn capture(conflicts: &[ZnodePath]) -> Step {
    let keep = Step::new(
        StepKind::Decide,
        "to keep the live values, capture them in a clone and commit",
    );
    if conflicts.is_empty() || conflicts.len() > CONFLICTS_NAMED_MAX {
        return keep.by(StepAction::CaptureDrift);
    }
    keep.which("discards your undeployed edits of those znodes")
        .by(StepAction::Capture(conflicts.to_vec()))
}

/// Returns the steps for a commit that has failed. No complete command deploys it again, since it would be pasted.
fn failed(second_chance: &str) -> Vec<Step> {
    vec![
        push_fix(),
        Step::new(
            StepKind::Override,
            format!("if the commit was not at fault, {second_chance}"),
        ),
    ]
}

fn promotion(skippable: Option<&(String, Revision)>) -> Vec<Step> {
    let mut steps = vec![Step::new(StepKind::Wait, "wait for the stage gates").showing(Subject::Fleet)];
    if let Some((stage, commit)) = skippable {
        steps.push(
            Step::new(StepKind::Override, "as an admin, promote")
                .of(commit)
                .running(Action::Promote(grant(stage, commit)))
                .which("skips earlier stages, the approval, windows and freezes"),
        );
    }
    steps
}

fn grant(stage: &str, commit: &Revision) -> GrantBody {
    GrantBody {
        stage: stage.to_owned(),
        commit: commit.to_string(),
    }
}

fn after_restore(command: Command) -> Vec<Step> {
    let plan = if command == Command::Plan {
        "this plan"
    } else {
        "`treekeeper plan`"
    };
    let review = format!("review {plan}, and revert any commit that had failed or was rolled back");
    let resume = Action::Pause(PauseBody(Hold::Sync {
        until: PauseEnd::Resume,
    }));
    vec![
        Step::new(StepKind::Decide, review),
        Step::new(StepKind::Decide, "then accept the restore")
            .running(resume)
            .which("lets the next sync deploy the newest commit"),
    ]
}

/// Returns the advice for lacking safeguards, and the flags that drop them.
fn or_drop(advice: &str) -> Vec<Step> {
    let drop = "to drop these safeguards for good, sync with `--outside-stages --adopt`";
    vec![
        Step::new(StepKind::Decide, advice),
        Step::new(StepKind::Override, drop),
    ]
}

fn safeguards(has_daemon: bool, command: Command) -> &'static str {
    match command {
        Command::Apply => "apply the plan on a machine that has these settings",
        _ if has_daemon => {
            "sync through the daemon with `--server URL`, or on a machine that has these settings"
        }
        _ => "sync on a machine that has these settings",
    }
}

fn word(text: &str) -> String {
    shell_word(&printable(text))
}

fn other_branch(recorded: Option<&str>, ours: &str) -> String {
    let switch = format!("`--branch {}` to follow that branch from now on", word(ours));
    match recorded {
        Some(recorded) => format!(
            "add `--branch {}` to stay on the cluster's branch, or {switch}",
            word(recorded)
        ),
        None => format!("the cluster's branch no longer exists; restore the branch, or add {switch}"),
    }
}

/// Returns the hint for a blocker that concerns ACLs.
fn of_acls(lift: &LiftBlocker) -> String {
    let hint = match lift {
        LiftBlocker::Principal => {
            "correct the rule, or define the principal in [acl.principals] of the machine configuration"
        }
        LiftBlocker::MaskedAcl => {
            "give the znode an [[acl.rule]], or define those digests in [acl.principals]; if it inherits \
             them, \
             you can also grant treekeeper `a` on the parent"
        }
        LiftBlocker::ForgottenAcl => {
            "sync with the identity that deleted the znode, close it with an [[acl.rule]], or create it by \
             hand \
             with its ACL"
        }
        LiftBlocker::AclScope => {
            "correct the rule, or add the path to `scope` in [acl] of the machine configuration"
        }
        LiftBlocker::Lockout => {
            "grant `self = \"cdrwa\"`, and check that `self` includes the identity that \
             `doctor` shows"
        }
        LiftBlocker::Admin => {
            "grant `a` to treekeeper's identity with `zkCli.sh setAcl`, or exclude the znode from the rule \
             or the restore"
        }
        LiftBlocker::Identities => "list all of treekeeper's identities under `self` in [acl.principals]",
        LiftBlocker::OpenAcl => {
            "set `mode = \"enforce\"` in [acl] so that the sync restricts the ACL first, or restrict it with \
             `zkCli.sh setAcl`"
        }
        LiftBlocker::WiderAcl => {
            "find out who changed the ACL; then set `mode = \"enforce\"` in [acl] so that the sync restricts \
             the ACL first, or add the principal to the rule"
        }
        LiftBlocker::ImportIdentity => {
            "give treekeeper an identity in [auth] of the machine configuration; if anyone may read the \
             data, delete the `# closed` comment instead"
        }
        LiftBlocker::ImportTarget => {
            "restrict the znode with `zkCli.sh setAcl`; if anyone may read the data, delete the `# closed` \
             comment instead"
        }
        LiftBlocker::Replaceable => {
            "grant `c` and `d` on the znode to `self` and not to `anyone`; alternatively, revoke `d` and `a` \
             on the parent znode from other clients"
        }
        LiftBlocker::WorldReadable(Some(with)) => {
            return format!(
                "restrict access with an [[acl.rule]] (an existing znode needs `mode = \"enforce\"` in \
                 [acl]), or set `allow_world_readable = true` in [decrypt.{}]",
                printable(with)
            );
        }
        // This is `WorldReadable(None)`: anyone could read decrypted data whose `[decrypt]` section is
        // unknown.
        _ => "replace or delete the decrypted data first",
    };
    hint.to_owned()
}

fn delete_budget(planned: usize, command: Command) -> String {
    match command {
        // An edit has no command line that could be repeated with overrides.
        Command::Edit => {
            format!(
                "review the plan (`--dry-run`), then add `--allow-delete {planned}` to allow the deletions \
                 once"
            )
        }
        Command::Sync => "review the deletions; `--dry-run` shows the whole plan".into(),
        Command::Plan | Command::Apply | Command::Rollback | Command::Serve => {
            "review the deletions in the plan".into()
        }
    }
}

fn first_sync(command: Command) -> String {
    let mut hint = "to keep znodes, add them to git or list them in `protect` under [delete]".to_owned();
    if matches!(command, Command::Apply | Command::Rollback) {
        hint += "; to delete the rest, add the top-level znode to `take_over` in [delete] of the machine \
                 configuration";
    }
    hint
}

fn protected(protected_by: ProtectedBy) -> &'static str {
    match protected_by {
        ProtectedBy::Configuration => {
            "remove the glob from `protect` in [delete] of the machine configuration, and from the cluster's \
             safeguards with `--outside-stages --adopt` (`--allow-delete` does not override the protection)"
        }
        ProtectedBy::Repository => {
            "remove the glob from the repository file and sync that commit, then delete the znodes in a \
             later commit (`--allow-delete` does not override the protection)"
        }
        ProtectedBy::Cluster => {
            "one commit cannot both remove a protection and delete the protected znodes: sync a commit that \
             only removes the glob, then delete the znodes in a later commit (`--allow-delete` does not \
             override the protection)"
        }
    }
}
