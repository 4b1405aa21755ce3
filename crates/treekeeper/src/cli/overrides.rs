//! The flags of the overrides, which `sync`, `rollback` and `apply` get from their declarations.

use std::marker::PhantomData;

use clap::builder::{PossibleValue, PossibleValuesParser, StringValueParser, TypedValueParser, ValueParser};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches};
use strum::VariantArray;
use treekeeper_config::duration;
use treekeeper_sync::action::{Deployer, ForceCause, Override, OverrideKind, Overrides};

use super::flags::choice;

/// The arguments of a command that takes overrides.
pub trait TakesOverrides {
    const COMMAND: Deployer;
}

/// The overrides of the command `C`.
#[derive(Debug)]
pub struct OverrideArgs<C> {
    pub overrides: Overrides,
    command: PhantomData<C>,
}

impl<C: TakesOverrides> OverrideArgs<C> {
    fn kinds() -> impl Iterator<Item = OverrideKind> {
        OverrideKind::VARIANTS
            .iter()
            .copied()
            .filter(|kind| kind.declaration().commands.contains(&C::COMMAND))
    }
}

impl<C: TakesOverrides> Args for OverrideArgs<C> {
    fn augment_args(command: Command) -> Command {
        command.args(Self::kinds().map(|kind| argument(kind).help(help(kind, C::COMMAND))))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<C: TakesOverrides> FromArgMatches for OverrideArgs<C> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let given = Self::kinds().filter_map(|kind| matches.get_many::<Override>(kind.declaration().flag));
        Ok(OverrideArgs {
            overrides: given.flatten().cloned().collect(),
            command: PhantomData,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Returns a flag whose values are parsed into an [`Override`].
fn argument(kind: OverrideKind) -> Arg {
    let flag = kind.declaration().flag;
    let named = || Arg::new(flag).long(flag);
    let text = StringValueParser::new;
    let switch = |option: Override| {
        named()
            .action(ArgAction::Set)
            .num_args(0)
            .default_missing_value("")
            .value_parser(text().map(move |_| option.clone()))
    };
    let single = |name: &'static str, parser: ValueParser| named().value_name(name).value_parser(parser);
    let repeated = |name, parser| single(name, parser).action(ArgAction::Append);

    match kind {
        OverrideKind::Force => {
            let causes = ForceCause::VARIANTS
                .iter()
                .map(|cause| PossibleValue::new(<&str>::from(cause)));
            let words = PossibleValuesParser::new(causes.chain([PossibleValue::new("all").hide(true)]));
            let parser = words.map(|word| Override::Force(word.parse().ok()));

            // An empty list, as from an unset variable, is an error and not the force without a list.
            let list = repeated("CAUSES", parser.into()).short('f').value_delimiter(',');
            list.num_args(0..=1)
                .require_equals(true)
                .default_missing_value("all")
        }
        OverrideKind::NoBackup => switch(Override::NoBackup),
        OverrideKind::Repair => switch(Override::Repair),
        OverrideKind::AllowRewind => switch(Override::AllowRewind),
        OverrideKind::Adopt => switch(Override::Adopt),
        OverrideKind::PruneRoots => switch(Override::PruneRoots),
        OverrideKind::DropReload => switch(Override::DropReload).conflicts_with("dry_run"),
        OverrideKind::OutsideStages => switch(Override::OutsideStages),
        OverrideKind::RemoveConfigset => repeated("NAME", text().map(Override::RemoveConfigset).into()),
        OverrideKind::AllowDelete => single("N", str::parse::<usize>.map(Override::AllowDelete).into()),
        OverrideKind::OnDrift => single("MODE", choice().map(Override::OnDrift).into()),
        OverrideKind::AllowReindex => repeated("CONFIGSET", text().map(Override::AllowReindex).into()),
        OverrideKind::TakeOver => repeated("/ROOT", Override::take_over.into()),
        OverrideKind::Overwrite => repeated("PATH", Override::overwrite.into()),
        OverrideKind::LockWaitMs => {
            let parser = duration::parse
                .map(|wait| Override::LockWaitMs(u64::try_from(wait.as_millis()).unwrap_or(u64::MAX)));
            single("DURATION", parser.into())
        }
    }
}

fn help(kind: OverrideKind, command: Deployer) -> &'static str {
    match kind {
        OverrideKind::Force if command == Deployer::Rollback => {
            "Lift ALL STOP, and override unconverged hosts; with a list, only these causes"
        }
        OverrideKind::Force => {
            "Lift ALL STOP, and override unconverged hosts, misread files and an earlier failure of the \
             commit; with a list, only these causes; never the lock, the delete limit or the history check"
        }
        OverrideKind::NoBackup => "Overwrite drift without backing it up",
        OverrideKind::Repair => "Repair drift, even if the commit is already deployed",
        OverrideKind::AllowRewind => "Allow a commit that does not descend from the deployed commit",
        OverrideKind::Adopt => {
            "Take over a tree that was managed with another repository, --path, --overlay or lock style"
        }
        OverrideKind::PruneRoots => {
            "Delete top-level znodes that earlier deployments defined and this commit no longer defines"
        }
        OverrideKind::DropReload => {
            "Discard the owed reloads and required commands before the sync, and clear their failures from \
             the status"
        }
        OverrideKind::OutsideStages => {
            "Deploy even if the configuration lacks the stage or a safeguard that the cluster has recorded; \
             with --adopt, remove those from the record"
        }
        OverrideKind::RemoveConfigset => {
            "Allow deleting this Solr configset, its solrconfig.xml or its schema while a collection uses \
             it; repeatable"
        }
        OverrideKind::AllowDelete => "Allow this plan to delete up to N znodes and remove up to N properties",
        OverrideKind::OnDrift => {
            "How a sync handles drift [default: `on_drift` in either configuration file, or keep]"
        }
        OverrideKind::AllowReindex => {
            "Deploy a schema that breaks the indexes of this Solr configset (reindex afterward); repeatable"
        }
        OverrideKind::TakeOver => {
            "Let the first sync of this top-level znode delete descendants that are not in git; repeatable"
        }
        OverrideKind::Overwrite => "Back up and overwrite the drift of this znode; repeatable",
        OverrideKind::LockWaitMs => "Wait up to this long for the lock, such as 30s or 5min",
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::Revision;
    use treekeeper_sync::action::{AfterInterruption, RollbackBody};

    use super::*;

    /// Returns each option as the command line parses it, with the value that was typed.
    fn samples() -> Vec<(Override, Option<&'static str>)> {
        let sample = |kind: &OverrideKind| {
            let flag = kind.declaration().flag;
            let command = Command::new("sync")
                .arg(Arg::new("dry_run").long("dry-run"))
                .arg(argument(*kind));
            let parsed = [None, Some("/a"), Some("keep"), Some("1500ms"), Some("3")]
                .into_iter()
                .find_map(|value| {
                    let long = format!("--{flag}");
                    let mut matches = command
                        .clone()
                        .try_get_matches_from(["sync", &long].into_iter().chain(value))
                        .ok()?;
                    Some((matches.remove_one(flag)?, value))
                });
            parsed.unwrap()
        };
        OverrideKind::VARIANTS.iter().map(sample).collect()
    }

    #[test]
    fn override_flags_round_trip_to_their_command_line_form() {
        for ((option, typed), kind) in samples().into_iter().zip(OverrideKind::VARIANTS) {
            assert_eq!(OverrideKind::from(&option), *kind);
            assert_eq!(option.value().as_deref(), typed);
            assert_eq!(Overrides::from_iter([option.clone()]).list(), [option]);
        }
    }

    #[test]
    fn stored_overrides_contain_exactly_the_declared_options() {
        let all: Overrides = samples().into_iter().map(|(option, _)| option).collect();
        let commit = Revision::parse(&"a".repeat(40)).unwrap();
        assert_eq!(
            Overrides::from(all.kept_for(&commit)),
            all.with_fate(AfterInterruption::Kept)
        );

        let mut of_rollback = all.list();
        of_rollback.retain(|option| option.declaration().commands.contains(&Deployer::Rollback));
        assert_eq!(
            RollbackBody::new(String::new(), all).overrides().list(),
            of_rollback
        );
    }
}
