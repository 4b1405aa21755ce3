//! The next steps that are the same for every command.

use treekeeper_model::remedy::{FileRemedy, Fix};

/// Returns the hint for a problem with the file of a saved plan or a snapshot.
pub(super) fn of_file(step: &FileRemedy) -> &'static str {
    match step {
        FileRemedy::Replan => {
            "nothing was written; review the changes, then create a new plan with \
             `treekeeper plan --out FILE` (no flag overrides this check)"
        }
        FileRemedy::ReplanOrFinish => {
            "the tree is between two commits: create a new plan (`treekeeper plan --out FILE`) \
             and apply it, or finish with `treekeeper sync`"
        }
        FileRemedy::OtherRepository => {
            "pass the plan's repository with `--url`, or create a plan from this repository with \
             `treekeeper plan --out FILE`"
        }
        FileRemedy::NamePlan => "pass a file written by `plan --out`",
        FileRemedy::ReplanByThisRelease => {
            "create a new plan with this release: `treekeeper plan --out FILE`"
        }
        FileRemedy::ReplanUnedited => {
            "a saved plan can only be applied unmodified; create a new plan with `treekeeper plan --out FILE`"
        }
        FileRemedy::SavePlanElsewhere => {
            "choose a file in a writable directory: `treekeeper plan --out FILE`"
        }
        FileRemedy::TakeSnapshot => "create a snapshot with `treekeeper export --snapshot FILE`",
        FileRemedy::SaveSnapshotElsewhere => {
            "choose a file in a writable directory: `treekeeper export --snapshot FILE`"
        }
    }
}

/// Returns the hint for a problem that the user must correct, such as a missing permission or setting.
pub(super) fn fixing(fix: &Fix) -> &'static str {
    match fix {
        Fix::GrantAccess => {
            "grant the permission to treekeeper's identity, or configure an authorized identity in [auth]"
        }
        Fix::RaiseQuota => {
            "raise the quota: `zkCli.sh listquota PATH` shows it, and `zkCli.sh setquota` sets it"
        }
        Fix::CorrectNewAcl => {
            "check `acl` in [auth] and [acl.principals]: the server does not recognize one of the schemes \
             or ids"
        }
        Fix::CreateZnode => "create the znode first, or correct the path",
        Fix::ShrinkValue => {
            "reduce the size of the value, or raise jute.maxbuffer on every server and `jute_maxbuffer` in \
             [limits]"
        }
        Fix::SetClusterVersion => "run `treekeeper resume VERSION` with the commit that the hosts run",
        Fix::RepairHostsNode => {
            "inspect the znode with `treekeeper tree`, then set the cluster version with \
             `treekeeper resume VERSION`"
        }
        Fix::GrantRead => {
            "grant read permission to treekeeper's identity, or add the znode to `ignore` in \
             [ownership] if git does not manage it"
        }
        Fix::SetAsText => {
            "replace the text with `string_value='...'`, or import a tree file that defines the properties"
        }
        Fix::ShrinkHostsData => "every batch rewrites this znode: move unrelated data to another znode",
        Fix::ChooseHostsPath => {
            "if the znode belongs to another program, set `path` in [hosts] to another znode; otherwise, set \
             the cluster version with `treekeeper resume VERSION`"
        }
        Fix::RepairState => {
            "use the treekeeper release that wrote the state, or a newer release; if a manual edit damaged \
             the state znode, delete the znode (the next sync recreates it)"
        }
        Fix::ReadOwedStep => "use the treekeeper release that wrote the znode, or sync with `--drop-reload`",
        Fix::CorrectProtectedGlob => "if a manual edit damaged the state znode, correct the invalid glob",
        Fix::ConfigureRepository => {
            "pass --url GIT_URL, or set `url` in [git] of the machine configuration \
             (~/.config/treekeeper/treekeeper.toml, or --config FILE); in a clone, `treekeeper plan \
             --worktree` needs neither"
        }
        Fix::NameCommit => "pass a commit: `treekeeper blame PATH --revision REV`",
        Fix::CorrectTreeDirectory => {
            "pass `--path` with a directory that has tree files (*.zk or *.zkx, in lowercase), or a \
             treekeeper.toml that mounts ordinary files"
        }
        Fix::ConfigureDecryption => {
            "nothing was written; check that the file is encrypted for this machine's key, and check \
             [decrypt.NAME] in the machine configuration"
        }
        Fix::NameMirrorDirectory => "pass --tree-directory DIR",
        Fix::ReferToSecret => {
            "refer to the secret instead: `digest = { file = \"/path\" }` or `digest = { env = \
             \"NAME\" }`"
        }
        Fix::UseVersionCommands => "use `treekeeper stop`, `resume VERSION` or `pause`",
        Fix::Resume => "`treekeeper status` shows why the cluster is stopped and how to lift the stop",
        Fix::DeployVersion => {
            "deploy the commit with `treekeeper sync --revision VERSION`; to let hosts run that commit with \
             the current tree, use `treekeeper resume VERSION --force`"
        }
        Fix::NameVersion => "run `treekeeper resume VERSION` with the commit that the hosts run",
        Fix::NameAnotherVersion => {
            "to set another cluster version, pass it as an argument; to resume automatic syncs or \
             self-healing, use `resume --sync` or `resume --heal`"
        }
    }
}
