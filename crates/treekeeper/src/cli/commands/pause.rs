//! `pause`: suspends host deploys, or automatic syncs or self-healing until a given time.

use clap::Args;
use treekeeper_config::duration::until;
use treekeeper_controller::znode_path::znode_path;
use treekeeper_model::pauses::Hold;
use treekeeper_model::{Problem, utc};
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, PauseBody, PauseEnd};
use treekeeper_sync::operation::Timestamp;

use crate::cli::global::Global;
use crate::cli::several::FleetActionArgs;

const EXAMPLES: &str = "Examples:
  # Pause host deploys until you resume
  treekeeper pause
  # Pause automatic syncs for two hours
  treekeeper pause --sync --until 2h
  # Pause self-healing of /app for half an hour
  treekeeper pause --heal /app --until 30m
  # Resume automatic syncs now
  treekeeper resume --sync";

/// Pause host deploys, automatic syncs or self-healing
///
/// By default, this command pauses host deploys, by setting the version in /hosts to False. `resume` ends
/// the pause, and so does a sync that names its commit, without waiting for the hosts to converge.
///
/// With --sync or --heal, the command instead pauses automatic syncs or self-healing. Such a pause expires
/// automatically. A new pause replaces only your own earlier pause. If there are several pauses, the longest
/// applies.
///
/// During a pause of the hosts or of automatic syncs, a sync that names no commit exits with 10.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct PauseArgs {
    /// Pause automatic syncs: daemons plan new commits, but do not deploy them
    #[arg(long, requires = "until", conflicts_with = "heal")]
    sync: bool,
    /// Pause self-healing of this znode and its descendants [default: all znodes]
    #[arg(long, value_name = "PATH", num_args = 0..=1, requires = "until")]
    heal: Option<Option<String>>,
    /// When the pause expires: a time such as 2026-01-02T18:00Z, or a duration such as 2h
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    fleet: FleetActionArgs,
}

/// Pauses host deploys, automatic syncs or self-healing.
pub fn run(global: &Global, options: &PauseArgs) -> Result<Exit, Problem> {
    let until = options.until.as_deref().map(pause_end).transpose()?;
    let hold = match (until, &options.heal, options.sync) {
        (None, _, _) => Hold::Hosts,
        (Some(until), Some(path), _) => Hold::Heal {
            path: path.as_deref().map(znode_path).transpose()?,
            until,
        },
        (Some(until), None, true) => Hold::Sync { until },
        (Some(_), None, false) => {
            return Err(Problem::usage("--until requires --sync or --heal")
                .with_hint("add --sync or --heal; a pause of host deploys does not expire"));
        }
    };
    options.fleet.run(global, Action::Pause(PauseBody(hold)))
}

/// Parses `--until`. A time in the past is more likely a mistake than a request to end a pause.
fn pause_end(text: &str) -> Result<PauseEnd, Problem> {
    let end = until(text)?;
    if let PauseEnd::At(time) = end
        && time <= Timestamp::now()
    {
        return Err(
            Problem::usage(format!("--until {} is in the past", utc(time))).with_hint(
                "check the date and the time zone; to end a pause, use `resume` with --sync or --heal",
            ),
        );
    }
    Ok(end)
}
