//! The options of one sync or rollback. [`OverrideKind::declaration`] describes each of them once.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{EnumDiscriminants, VariantArray};
use treekeeper_model::cluster::KeptGrants;
use treekeeper_model::{NAMED_MAX, OnDrift, Revision, ZnodePath, listed, printable};

use super::{Force, ForceCause, path_text};

/// The options of one sync or rollback, named as its flags.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Overrides {
    pub force: Force,
    pub no_backup: bool,
    pub allow_delete: Option<usize>,
    #[serde(deserialize_with = "path_text::roots")]
    #[schemars(with = "Vec<String>")]
    pub take_over: Vec<ZnodePath>,
    pub allow_rewind: bool,
    pub adopt: bool,
    pub remove_configset: Vec<String>,
    pub allow_reindex: Vec<String>,
    pub prune_roots: bool,
    pub repair: bool,
    pub on_drift: Option<OnDrift>,
    #[serde(deserialize_with = "path_text::list")]
    #[schemars(with = "Vec<String>")]
    pub overwrite: Vec<ZnodePath>,
    pub drop_reload: bool,
    pub outside_stages: bool,
    pub lock_wait_ms: Option<u64>,
}

/// One option with its value.
#[derive(Clone, Debug, PartialEq, Eq, EnumDiscriminants)]
#[strum_discriminants(
    name(OverrideKind),
    derive(VariantArray),
    doc = "An option without its value."
)]
pub enum Override {
    /// One cause, or else all of them.
    Force(Option<ForceCause>),
    NoBackup,
    Repair,
    AllowRewind,
    Adopt,
    PruneRoots,
    DropReload,
    OutsideStages,
    RemoveConfigset(String),
    AllowDelete(usize),
    OnDrift(OnDrift),
    AllowReindex(String),
    TakeOver(ZnodePath),
    Overwrite(ZnodePath),
    LockWaitMs(u64),
}

/// A command that takes overrides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deployer {
    Sync,
    Rollback,
    Apply,
}

/// The fate of an option when its sync is interrupted between two batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterInterruption {
    /// The state stores it for the next sync of the same commit.
    Kept,
    /// The next sync needs it again.
    Repeated,
    /// It has had its effect before the first batch.
    Spent,
}

/// The description of an option.
pub struct Declaration {
    /// The name of the flag, without its dashes.
    pub flag: &'static str,
    pub commands: &'static [Deployer],
    pub after_interruption: AfterInterruption,
    /// The end of an action's description in the audit log, with `{}` for the values.
    audit_phrase: &'static str,
    /// The effect, as the words after "which".
    consequence: &'static str,
}

impl OverrideKind {
    /// Returns the description of the option.
    pub fn declaration(self) -> Declaration {
        use AfterInterruption::{Kept, Repeated, Spent};
        const ALL: &[Deployer] = &[Deployer::Sync, Deployer::Rollback, Deployer::Apply];
        const SYNC: &[Deployer] = &[Deployer::Sync];
        const FORWARD: &[Deployer] = &[Deployer::Sync, Deployer::Apply];
        const PLANNING: &[Deployer] = &[Deployer::Sync, Deployer::Rollback];

        #[rustfmt::skip]
        let (flag, commands, after_interruption, audit_phrase, consequence) = match self {
            Self::Force => ("force", ALL, Repeated, " by force",
                "overrides ALL STOP, unconverged hosts, misread files and the commit's earlier failure"),
            Self::NoBackup => ("no-backup", FORWARD, Repeated, " without a backup",
                "overwrites data without a backup"),
            Self::Repair => ("repair", SYNC, Repeated, ", repairing drift",
                "overwrites all drift (with a backup)"),
            Self::AllowRewind => ("allow-rewind", FORWARD, Kept, ", allowing a rewind",
                "undoes the deployed commits that are not in the target commit's history"),
            Self::Adopt => ("adopt", FORWARD, Kept, ", adopting the tree",
                "takes over the cluster"),
            Self::PruneRoots => ("prune-roots", PLANNING, Kept, ", pruning roots",
                "deletes all orphans"),
            Self::DropReload => ("drop-reload", SYNC, Spent, ", dropping the owed reload",
                "cancels the owed reloads"),
            Self::OutsideStages => ("outside-stages", FORWARD, Repeated, ", outside the stages and safeguards",
                "skips the stage gates and the safeguards that this configuration lacks"),
            Self::RemoveConfigset => ("remove-configset", ALL, Repeated, ", removing the configset {}",
                "deletes files that Solr's collections need"),
            Self::AllowDelete => ("allow-delete", ALL, Kept, ", allowing {} deletions",
                "allows the deletions once"),
            Self::OnDrift => ("on-drift", ALL, Repeated, ", on drift: {}",
                "replaces the configured drift policy"),
            Self::AllowReindex => ("allow-reindex", FORWARD, Kept, ", allowing a reindex of {}",
                "changes the schema in place (then delete all documents, reload the collection, and \
                 reindex)"),
            Self::TakeOver => ("take-over", SYNC, Repeated, ", taking over {}",
                "deletes the data that is not in git"),
            Self::Overwrite => ("overwrite", SYNC, Repeated, ", overwriting {}",
                "overwrites the live values (with a backup)"),
            Self::LockWaitMs => ("lock-wait", ALL, Spent, "", ""),
        };
        Declaration {
            flag,
            commands,
            after_interruption,
            audit_phrase,
            consequence,
        }
    }
}

impl Override {
    /// Parses the value of `--take-over`.
    ///
    /// # Errors
    /// Fails if the path is invalid or is the root.
    pub fn take_over(text: &str) -> Result<Override, String> {
        path_text::root(text).map(Override::TakeOver)
    }

    /// Parses the value of `--overwrite`.
    ///
    /// # Errors
    /// Fails if the path is invalid.
    pub fn overwrite(text: &str) -> Result<Override, String> {
        path_text::parse(text).map(Override::Overwrite)
    }

    /// Returns the description of the option.
    pub fn declaration(&self) -> Declaration {
        OverrideKind::from(self).declaration()
    }

    /// Returns the effect, as the words after "which".
    pub fn consequence(&self) -> &'static str {
        match self {
            Self::Force(Some(ForceCause::Stop)) => "lifts ALL STOP",
            Self::Force(Some(ForceCause::Hosts)) => "does not wait for the hosts",
            Self::Force(Some(ForceCause::Files)) => "ignores the finding",
            Self::Force(Some(ForceCause::Failed)) => "redeploys the files that failed",
            _ => self.declaration().consequence,
        }
    }

    /// Returns the value as the command line spells it; `None` for a switch.
    pub fn value(&self) -> Option<String> {
        match self {
            Self::Force(cause) => cause.map(|cause| <&str>::from(cause).to_owned()),
            Self::NoBackup
            | Self::Repair
            | Self::AllowRewind
            | Self::Adopt
            | Self::PruneRoots
            | Self::DropReload
            | Self::OutsideStages => None,
            Self::RemoveConfigset(name) | Self::AllowReindex(name) => Some(name.clone()),
            Self::TakeOver(path) | Self::Overwrite(path) => Some(path.as_str().to_owned()),
            Self::AllowDelete(count) => Some(count.to_string()),
            Self::OnDrift(policy) => Some(policy.into_str().to_owned()),
            Self::LockWaitMs(wait) if wait % 1_000 == 0 => Some(format!("{}s", wait / 1_000)),
            Self::LockWaitMs(wait) => Some(format!("{wait}ms")),
        }
    }
}

impl Overrides {
    /// Adds an option. Of two limits on deletions, the higher one applies.
    pub fn add(&mut self, option: Override) {
        match option {
            Override::Force(None) => self.force = Force::ALL,
            Override::Force(Some(cause)) => *self.force.of(cause) = true,
            Override::NoBackup => self.no_backup = true,
            Override::Repair => self.repair = true,
            Override::AllowRewind => self.allow_rewind = true,
            Override::Adopt => self.adopt = true,
            Override::PruneRoots => self.prune_roots = true,
            Override::DropReload => self.drop_reload = true,
            Override::OutsideStages => self.outside_stages = true,
            Override::RemoveConfigset(name) => add_once(&mut self.remove_configset, name),
            Override::AllowDelete(count) => self.allow_delete = self.allow_delete.max(Some(count)),
            Override::OnDrift(policy) => self.on_drift = Some(policy),
            Override::AllowReindex(name) => add_once(&mut self.allow_reindex, name),
            Override::TakeOver(path) => add_once(&mut self.take_over, path),
            Override::Overwrite(path) => add_once(&mut self.overwrite, path),
            Override::LockWaitMs(wait) => self.lock_wait_ms = Some(wait),
        }
    }

    /// Returns the options that are set.
    pub fn list(&self) -> Vec<Override> {
        // The pattern has no `..`, so a new field does not compile until it is listed.
        let Overrides {
            force,
            no_backup,
            allow_delete,
            take_over,
            allow_rewind,
            adopt,
            remove_configset,
            allow_reindex,
            prune_roots,
            repair,
            on_drift,
            overwrite,
            drop_reload,
            outside_stages,
            lock_wait_ms,
        } = self.clone();

        let mut all = if force == Force::ALL {
            vec![Override::Force(None)]
        } else {
            Vec::from_iter(force.causes().into_iter().map(Override::from))
        };
        all.extend(no_backup.then_some(Override::NoBackup));
        all.extend(repair.then_some(Override::Repair));
        all.extend(allow_rewind.then_some(Override::AllowRewind));
        all.extend(adopt.then_some(Override::Adopt));
        all.extend(prune_roots.then_some(Override::PruneRoots));
        all.extend(drop_reload.then_some(Override::DropReload));
        all.extend(outside_stages.then_some(Override::OutsideStages));
        all.extend(remove_configset.into_iter().map(Override::RemoveConfigset));
        all.extend(allow_delete.map(Override::AllowDelete));
        all.extend(on_drift.map(Override::OnDrift));
        all.extend(allow_reindex.into_iter().map(Override::AllowReindex));
        all.extend(take_over.into_iter().map(Override::TakeOver));
        all.extend(overwrite.into_iter().map(Override::Overwrite));
        all.extend(lock_wait_ms.map(Override::LockWaitMs));
        all
    }

    /// Returns these options together with others.
    pub fn union(&self, others: &Overrides) -> Overrides {
        self.list().into_iter().chain(others.list()).collect()
    }

    /// Returns the options that have this fate after an interruption.
    pub fn with_fate(&self, fate: AfterInterruption) -> Overrides {
        self.list()
            .into_iter()
            .filter(|option| option.declaration().after_interruption == fate)
            .collect()
    }

    /// Returns the options that the state stores while a commit is applied in batches.
    pub fn kept_for(&self, commit: &Revision) -> KeptGrants {
        KeptGrants {
            commit: Some(commit.clone()),
            allow_delete: self.allow_delete,
            allow_rewind: self.allow_rewind,
            adopt: self.adopt,
            prune_roots: self.prune_roots,
            allow_reindex: self.allow_reindex.clone(),
        }
    }

    /// Returns whether any option lifts a safety check.
    pub fn lifts_a_check(&self) -> bool {
        self.list().iter().any(|option| {
            !matches!(
                option,
                Override::Repair | Override::OnDrift(_) | Override::LockWaitMs(_)
            )
        })
    }

    /// Returns whether any option overrides the configured checks or writes.
    pub fn overrides_anything(&self) -> bool {
        self.lifts_a_check() || self.repair || self.on_drift.is_some()
    }
}

fn add_once<T: PartialEq>(values: &mut Vec<T>, value: T) {
    if !values.contains(&value) {
        values.push(value);
    }
}

impl From<ForceCause> for Override {
    fn from(cause: ForceCause) -> Override {
        Override::Force(Some(cause))
    }
}

impl FromIterator<Override> for Overrides {
    fn from_iter<I: IntoIterator<Item = Override>>(options: I) -> Overrides {
        let mut overrides = Overrides::default();
        for option in options {
            overrides.add(option);
        }
        overrides
    }
}

impl From<KeptGrants> for Overrides {
    fn from(kept: KeptGrants) -> Overrides {
        Overrides {
            allow_delete: kept.allow_delete,
            allow_rewind: kept.allow_rewind,
            adopt: kept.adopt,
            prune_roots: kept.prune_roots,
            allow_reindex: kept.allow_reindex,
            ..Overrides::default()
        }
    }
}

impl fmt::Display for Overrides {
    /// Writes the options as the end of an action's description.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for alike in self
            .list()
            .chunk_by(|one, other| OverrideKind::from(one) == other.into())
        {
            let values: Vec<String> = alike.iter().filter_map(Override::value).collect();
            let phrase = alike[0]
                .declaration()
                .audit_phrase
                .replace("{}", &listed(&values, NAMED_MAX));
            formatter.write_str(&printable(&phrase))?;
        }
        Ok(())
    }
}
