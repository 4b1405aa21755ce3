//! `hosts`: lists the present and the missing hosts; `drain` and `remove` take a host out of service.

use clap::{Args, Subcommand};
use treekeeper_app::service::Query;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, DrainBody, HostBody};

use crate::cli::action::ActionArgs;
use crate::cli::client::show;
use crate::cli::global::Global;
use crate::cli::server::ServerArgs;

const EXAMPLES: &str = "Examples:
  # List online and missing hosts
  treekeeper hosts
  # Stop waiting for web-3 during maintenance
  treekeeper hosts drain web-3
  # Put web-3 back in service
  treekeeper hosts drain web-3 --end
  # Remove web-3 permanently
  treekeeper hosts remove web-3";

/// List the hosts and their versions; drain or remove one
///
/// Agents add their host to the roster in /treekeeper/roster, so a host that is down is listed as missing.
/// `gate` in [hosts] determines whether a sync waits for a missing host.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct HostsArgs {
    /// The subcommand
    #[command(subcommand)]
    command: Option<HostsCommand>,
    #[command(flatten)]
    server: ServerArgs,
}

/// The commands of `hosts`.
#[derive(Debug, Subcommand)]
enum HostsCommand {
    /// Take a host out of service, so that syncs with gate = "seen" or "listed" do not wait for it
    Drain(DrainArgs),
    /// Remove a host from the roster permanently
    Remove(RemoveArgs),
}

/// Options of `hosts drain`.
#[derive(Debug, Args)]
struct DrainArgs {
    /// Name of the host's znode
    host: String,
    /// Put the host back in service
    #[arg(long)]
    end: bool,
    #[command(flatten)]
    action: ActionArgs,
}

/// Options of `hosts remove`.
#[derive(Debug, Args)]
struct RemoveArgs {
    /// Name of the host's znode
    host: String,
    #[command(flatten)]
    action: ActionArgs,
}

/// Runs the subcommand, or lists the hosts.
pub fn run(global: &Global, options: &HostsArgs) -> Result<Exit, Problem> {
    match &options.command {
        None => show(global, &options.server, &Query::Hosts, global.view()),
        Some(HostsCommand::Drain(DrainArgs { host, end, action })) => action.run(
            global,
            &options.server,
            Action::Drain(DrainBody {
                host: host.clone(),
                end: *end,
            }),
        ),
        Some(HostsCommand::Remove(RemoveArgs { host, action })) => action.run(
            global,
            &options.server,
            Action::RemoveHost(HostBody { host: host.clone() }),
        ),
    }
}
