//! The reasons why a sync may not continue, with their wording, codes and remedies.

use jiff::Timestamp;
use treekeeper_model::cluster::{FailingHost, HostsPath, LockStyle, Meaning, Pin};
use treekeeper_model::code::Code;
use treekeeper_model::protect::Protection;
use treekeeper_model::remedy::{LiftBlocker, Remedy};
use treekeeper_model::{
    BranchChoice, ClusterVersion, Phrase, Relation, Revision, TargetBranch, Withhold, ZnodePath, listed,
    phrase, printable,
};
use treekeeper_plan::acls::AclFault;
use treekeeper_plan::{NestedCluster, OverBudget, TakeoverLosses};
use treekeeper_solr::{BrokenConfigset, SchemaFinding};

use super::hosts::missing;
use super::{Absence, Conflicts, Withheld};

/// A reason why a sync may not continue. `Display` describes it, and [`Blocker::remedy`] returns the way to lift it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Withhold)]
pub enum Blocker {
    /// An operator, or an agent, stopped the cluster.
    #[error("{}", self.phrase())]
    Stopped {
        /// By whom, since when and why, if treekeeper's own `stop` was used; safe to print.
        note: Option<Phrase>,
        /// When `/hosts` was last written, if that was read; in whole seconds.
        since: Option<Timestamp>,
        /// The hosts that report an error, as far as they were read.
        #[public]
        hosts: Vec<FailingHost>,
    },
    /// The state is older than one that this machine has seen.
    #[error(
        "ZooKeeper seems restored from an older copy: the cluster was at generation {seen} and is now at \
         {generation}"
    )]
    Restored { seen: u64, generation: u64 },
    /// A host has not reached the version that it should run.
    #[error("host {host} has not converged ({} -> {expected})", shown(actual.as_ref()))]
    #[public]
    NotConverged {
        host: String,
        /// The version that the host reports, if any.
        actual: Option<ClusterVersion>,
        /// The version in `/hosts`.
        expected: ClusterVersion,
    },
    /// ACLs hide the versions of these hosts.
    #[error("it is unknown whether {} converged: {denial}", hosts_have(hosts))]
    #[public]
    UnreadHosts {
        hosts: Vec<String>,
        /// The phrase that names the denied znodes.
        denial: String,
        /// The version in `/hosts`.
        expected: ClusterVersion,
    },
    /// Hosts are missing.
    #[error("{0}")]
    #[public]
    Absent(Absence),
    /// The deployed commit is not an ancestor of the new one.
    #[error("{}", self.phrase())]
    #[public]
    History {
        relation: Relation,
        deployed: Revision,
        target: Revision,
    },
    /// The followed branch has diverged from the commit that was deployed from it.
    #[error("{}", self.phrase())]
    Rewritten {
        deployed: Revision,
        target: Revision,
        /// Whether the mirror lacks the deployed commit, which may therefore never have been pushed.
        is_unseen: bool,
    },
    /// The tree was deployed from another repository.
    #[error(
        "this tree was deployed from another repository (root commit {recorded:.12}; this repository has \
         {ours:.12})"
    )]
    OtherRepository {
        /// Root commit in the state.
        recorded: Revision,
        /// Root commit of the configured repository.
        ours: Revision,
    },
    /// The tree was deployed from the same repository, but with other settings for reading its files.
    #[error(
        "earlier syncs of this tree read {}, but this sync would read {}",
        recorded.against(ours).0, recorded.against(ours).1
    )]
    #[public]
    OtherMeaning {
        /// The settings recorded in the state.
        recorded: Meaning,
        /// The configured settings.
        ours: Meaning,
    },
    /// The cluster is held at a commit.
    #[error("{}", self.phrase())]
    #[public]
    Pinned { pin: Pin },
    /// The syncer before used another lock, so that the two would not exclude each other.
    #[error("earlier syncs of this tree used {}, but this sync would use {}", recorded.locks(), ours.locks())]
    #[public]
    OtherLock {
        /// The style in the state.
        recorded: LockStyle,
        /// The configured style.
        ours: LockStyle,
    },
    /// The hosts of the cluster are at another node than the configured one.
    #[error("this cluster's hosts znode is {recorded}, but this configuration uses {ours}")]
    #[public]
    OtherHosts {
        /// The node in the state.
        recorded: HostsPath,
        /// The configured node.
        ours: HostsPath,
    },
    /// The commit defines nothing, although earlier commits did.
    #[error(
        "the commit has no tree files and no mounts, but earlier commits defined {roots} subtree{}{}",
        if *roots == 1 { "" } else { "s" }, moved(moved_to)
    )]
    #[public]
    NoFiles {
        roots: usize,
        /// The other directories of the commit that have such files.
        moved_to: Vec<String>,
    },
    /// One layer's file got a name or a place that its directory skips, and another layer has a file of that stem.
    #[error(
        "{} is skipped, so {} would lose the keys of that layer",
        printable(file), printable(root.as_str())
    )]
    #[public]
    SkippedFile { file: String, root: ZnodePath },
    /// A directory with mounted files has become a symbolic link or a submodule.
    #[error(
        "{} is now a symbolic link or a submodule, which is skipped, so {} would lose its file",
        printable(link), printable(root.as_str())
    )]
    #[public]
    LinkedDirectory { link: String, root: ZnodePath },
    /// No branch was given, and the repository's default is not the cluster's branch.
    #[error(
        "this cluster follows branch {}, but the repository's HEAD is branch {}",
        printable(recorded), printable(&ours.name)
    )]
    #[public]
    OtherBranch { recorded: String, ours: TargetBranch },
    /// The plan deletes protected znodes.
    #[error(
        "the plan deletes {}{}, protected by {} {}",
        printable(path),
        others(*more),
        printable(protection.glob.as_str()),
        protection.protected_by
    )]
    #[public]
    Protected {
        /// The first znode.
        path: String,
        /// How many more the same glob protects.
        more: usize,
        protection: Protection,
    },
    /// The plan changes the own znodes of another cluster.
    #[error(
        "the plan changes the version or the state of another cluster, which is rooted at {}{}",
        printable(_0.root.as_str()),
        _0.by.as_ref().map(|by| format!(" and was last synced by {}", printable(by))).unwrap_or_default()
    )]
    #[public]
    OtherCluster(NestedCluster),
    /// The plan would break a Solr collection.
    #[error("{0}")]
    #[public]
    ConfigsetInUse(BrokenConfigset),
    /// The plan changes a Solr schema so that an index would refuse documents, or misread them.
    #[error("{}", _0.message)]
    #[public]
    BreaksIndex(SchemaFinding),
    /// The commit introduces a finding that makes a file wrong.
    #[error("{0}")]
    #[public]
    Misread(String),
    /// The commit introduces a fault for which Solr would refuse or misread a configset.
    #[error("{}", _0.message)]
    #[public]
    Unloadable(SchemaFinding),
    /// A file of a configset exceeds the `jute.maxbuffer` of a Solr node.
    #[error("{0}")]
    #[public]
    TooLargeForSolr(String),
    /// The plan deletes more than the policy allows.
    #[error("{0}")]
    #[public]
    TooManyDeletes(OverBudget),
    /// The plan deletes undefined znodes below top-level znodes that were never synced.
    #[error("{0}")]
    #[public]
    NotTakenOver(TakeoverLosses),
    /// The plan overwrites drift at these znodes, under `on_drift = "refuse"`.
    #[error(
        "the sync would overwrite drift at {}{}",
        _0.first().map(|it| printable(it.as_str())).unwrap_or_default(), others(_0.len().saturating_sub(1))
    )]
    Drift(Vec<ZnodePath>),
    /// The plan undoes writes of other clients, under `on_drift = "never-overwrite"`.
    #[error("{0}")]
    Conflict(Conflicts),
    /// The znodes that the plan overwrites cannot be backed up.
    #[error(
        "the plan would overwrite {znodes} znode{} that cannot be restored from git, and {why}",
        if *znodes == 1 { "" } else { "s" }
    )]
    #[public]
    NoBackup {
        znodes: usize,
        why: String,
        is_too_large: bool,
    },
    /// An ACL is refused; `more` further znodes have a fault of the same kind.
    #[error("{fault}{}", likewise(*more))]
    #[public]
    Acl { fault: AclFault, more: usize },
    /// The commit has failed here before, or its stage may not deploy it yet.
    #[error("{}", _0.why)]
    Withheld(Withheld),
    /// A command of `[[before_sync]]` did not succeed.
    #[error("the [[before_sync]] command {program} {how}")]
    Vetoed {
        #[public]
        program: String,
        /// How the command ended, as the end of a sentence.
        #[public]
        how: String,
        /// The end of the command's output, safe to print.
        output: Vec<String>,
    },
}

fn hosts_have(hosts: &[String]) -> String {
    match hosts {
        [host] => format!("host {host} has"),
        hosts => format!("{} hosts have", hosts.len()),
    }
}

fn likewise(more: usize) -> String {
    match more {
        0 => String::new(),
        more => format!(" (and {more} more of the same kind)"),
    }
}

fn others(more: usize) -> String {
    match more {
        0 => String::new(),
        1 => " and 1 more znode".to_owned(),
        more => format!(" and {more} more znodes"),
    }
}

fn stop(note: Option<&Phrase>, since: Option<Timestamp>) -> Phrase {
    match (note, since) {
        (Some(note), _) => phrase!(" {}", note),
        (None, Some(since)) => phrase!(" since {} (by a host or a manual edit)", since),
        (None, None) => " (by a host or a manual edit)".into(),
    }
}

fn shown(version: Option<&ClusterVersion>) -> String {
    version.map_or_else(|| "no version".to_owned(), ToString::to_string)
}

fn history(relation: Relation, deployed: &Revision, target: &Revision) -> Phrase {
    match relation {
        Relation::Backward => phrase!("{} is older than the deployed commit {}", target, deployed),
        Relation::Unknown => {
            phrase!("the deployed commit {} is not in the repository", deployed)
        }
        Relation::Diverged | Relation::Same | Relation::Forward => {
            phrase!(
                "{} is behind: it does not contain the deployed commit {}",
                target,
                deployed
            )
        }
    }
}

impl Blocker {
    /// Returns the description with its commits and times as data.
    pub fn phrase(&self) -> Phrase {
        match self {
            Blocker::Stopped { note, since, .. } => {
                phrase!("the cluster is stopped{}", stop(note.as_ref(), *since))
            }
            Blocker::Absent(Absence::Missing(hosts)) => missing(hosts),
            Blocker::History {
                relation,
                deployed,
                target,
            } => history(*relation, deployed, target),
            Blocker::Rewritten {
                deployed,
                target,
                is_unseen,
            } => phrase!(
                "history was rewritten{}: {} does not descend from the deployed commit {}",
                if *is_unseen {
                    ", or the deployed commit was never pushed"
                } else {
                    ""
                },
                target,
                deployed
            ),
            Blocker::Pinned { pin } => phrase!("the cluster is pinned {}", pin.reported()),
            Blocker::Withheld(withheld) => withheld.why.clone(),
            _ => self.to_string().into(),
        }
    }

    /// Returns the code for `explain`.
    pub fn code(&self) -> Code {
        match self {
            Blocker::Stopped { .. } => Code::STOPPED,
            Blocker::NotConverged { .. } | Blocker::UnreadHosts { .. } => Code::NOT_CONVERGED,
            Blocker::Restored { .. } => Code::RESTORED,
            Blocker::Absent(_) => Code::MISSING_HOSTS,
            Blocker::History { .. } | Blocker::Rewritten { .. } => Code::HISTORY,
            Blocker::OtherRepository { .. } => Code::OTHER_REPOSITORY,
            Blocker::OtherMeaning { .. } => Code::OTHER_MEANING,
            Blocker::OtherLock { .. } => Code::OTHER_LOCK,
            Blocker::OtherHosts { .. } => Code::OTHER_HOSTS,
            Blocker::Pinned { .. } => Code::PINNED,
            Blocker::TooManyDeletes(_) => Code::DELETE_BUDGET,
            Blocker::NotTakenOver(_) => Code::NOT_TAKEN_OVER,
            Blocker::Drift(_) => Code::DRIFT,
            Blocker::Conflict(_) => Code::CONFLICT,
            Blocker::NoBackup { .. } => Code::NO_BACKUP,
            Blocker::Acl { fault, .. } => fault.code(),
            Blocker::Vetoed { .. } => Code::BEFORE_SYNC,
            Blocker::Withheld(withheld) => match withheld.lift {
                LiftBlocker::FailedCommit => Code::FAILED_COMMIT,
                LiftBlocker::Pause => Code::PAUSED,
                LiftBlocker::Safeguards { .. } | LiftBlocker::DaemonSafeguards => Code::SAFEGUARDS,
                _ => Code::PROMOTION,
            },
            Blocker::Protected { .. } => Code::PROTECTED,
            Blocker::OtherCluster(_) => Code::OTHER_CLUSTER,
            Blocker::ConfigsetInUse(_) => Code::CONFIGSET_IN_USE,
            Blocker::BreaksIndex(_) => Code::BREAKS_INDEX,
            Blocker::Misread(_) => Code::MISREAD,
            Blocker::Unloadable(_) => Code::UNLOADABLE,
            Blocker::TooLargeForSolr(_) => Code::SOLR_BUFFER,
            Blocker::NoFiles { .. } => Code::NO_FILES,
            Blocker::SkippedFile { .. } | Blocker::LinkedDirectory { .. } => Code::SKIPPED_FILE,
            Blocker::OtherBranch { .. } => Code::OTHER_BRANCH,
        }
    }

    /// Returns whether the blocker concerns hosts, which a sync need not wait for if their version does not change.
    pub fn is_of_hosts(&self) -> bool {
        matches!(
            self,
            Blocker::NotConverged { .. } | Blocker::UnreadHosts { .. } | Blocker::Absent(_)
        )
    }

    /// Returns a blocker for each host that has a line in the log; zc.zkdeployment had only one form of that line.
    pub(crate) fn logged(&self) -> Vec<Blocker> {
        match self {
            Blocker::NotConverged { .. } => vec![self.clone()],
            Blocker::UnreadHosts { hosts, expected, .. } => {
                let unread = |host: &String| Blocker::NotConverged {
                    host: host.clone(),
                    actual: Some(ClusterVersion::Text("unknown".into())),
                    expected: expected.clone(),
                };
                hosts.iter().map(unread).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns why the commit's matching `[[allow]]` entries do not lift the blocker; safe to print.
    pub fn unused_allowances(&self) -> &[String] {
        match self {
            Blocker::TooManyDeletes(over) => &over.unused_allowances,
            Blocker::BreaksIndex(finding) => &finding.unused_allowances,
            _ => &[],
        }
    }

    /// Returns the next step that lifts the blocker.
    pub fn remedy(&self) -> Remedy {
        self.lift().into()
    }

    /// Returns the remedy for this blocker, which each command words in its own way.
    pub fn lift(&self) -> LiftBlocker {
        match self {
            Blocker::Stopped { .. } => LiftBlocker::Stop,
            Blocker::Restored { .. } => LiftBlocker::Restored,
            Blocker::NotConverged { actual: None, .. } => LiftBlocker::SilentHosts,
            Blocker::NotConverged { .. } => LiftBlocker::Convergence,
            Blocker::UnreadHosts { .. } => LiftBlocker::UnreadHosts,
            Blocker::Absent(Absence::NoCanary { .. }) => LiftBlocker::Canaries,
            // An operator can remove only hosts that are on the roster; the configuration requires the rest.
            Blocker::Absent(Absence::Missing(hosts)) if hosts.iter().all(|host| host.is_remembered) => {
                LiftBlocker::MissingHosts(hosts.first().map(|host| host.name.clone()).unwrap_or_default())
            }
            Blocker::Absent(_) => LiftBlocker::ConfiguredHosts,
            Blocker::History { .. } => LiftBlocker::Behind,
            Blocker::Rewritten { .. } => LiftBlocker::Rewritten,
            Blocker::OtherRepository { .. } => LiftBlocker::OtherRepository,
            Blocker::OtherMeaning { .. } | Blocker::OtherLock { .. } | Blocker::OtherHosts { .. } => {
                LiftBlocker::Takeover
            }
            Blocker::Pinned { .. } => LiftBlocker::Pin,
            Blocker::ConfigsetInUse(it) => LiftBlocker::Configset(it.configset.clone()),
            Blocker::Misread(_) => LiftBlocker::Misread,
            Blocker::Unloadable(_) => LiftBlocker::Unloadable,
            Blocker::TooLargeForSolr(_) => LiftBlocker::SolrBuffer,
            Blocker::BreaksIndex(finding) if finding.is_solr_unconfigured => {
                LiftBlocker::IndexWithoutSolr(ZnodePath::spelled(&finding.configset))
            }
            // Solr could not say which fields its indexes hold.
            Blocker::BreaksIndex(finding) if finding.is_unconfirmed => {
                LiftBlocker::UncheckedIndex(ZnodePath::spelled(&finding.configset))
            }
            Blocker::BreaksIndex(finding) => LiftBlocker::Reindex(ZnodePath::spelled(&finding.configset)),
            Blocker::NoFiles { moved_to, .. } => LiftBlocker::NoFiles(match moved_to.as_slice() {
                [only] => Some(only.clone()),
                _ => None,
            }),
            Blocker::SkippedFile { .. } => LiftBlocker::SkippedFile,
            Blocker::LinkedDirectory { .. } => LiftBlocker::LinkedDirectory,
            Blocker::OtherBranch { recorded, ours } => LiftBlocker::OtherBranch {
                // `Successor` means that the recorded branch no longer exists, so it is not suggested.
                recorded: (ours.choice != BranchChoice::Successor).then(|| recorded.clone()),
                ours: ours.name.clone(),
            },
            Blocker::OtherCluster(nested) => LiftBlocker::OtherCluster(nested.root.clone()),
            Blocker::Protected { protection, .. } => LiftBlocker::Protection(protection.protected_by),
            Blocker::TooManyDeletes(over) => LiftBlocker::DeleteBudget(over.allowance),
            Blocker::NotTakenOver(unnamed) => LiftBlocker::FirstSync(unnamed.roots.clone()),
            Blocker::Drift(_) => LiftBlocker::Drift,
            Blocker::Conflict(conflicts) => conflicts.lift(),
            Blocker::NoBackup {
                is_too_large: true, ..
            } => LiftBlocker::BackupSize,
            Blocker::NoBackup { .. } => LiftBlocker::BackupStore,
            Blocker::Acl { fault, .. } => fault.lift(),
            Blocker::Vetoed { .. } => LiftBlocker::Veto,
            Blocker::Withheld(withheld) => withheld.lift.clone(),
        }
    }
}

fn moved(directories: &[String]) -> String {
    match directories {
        [] => String::new(),
        _ => format!("; the files are now in {}", printable(&listed(directories, 5))),
    }
}
