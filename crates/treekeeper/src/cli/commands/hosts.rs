//! `hosts`: the hosts that are there and those that are missing; `drain` and `remove` say that one is gone.

use clap::{Args, Subcommand};
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_core::model::order::What;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::conclusion::Conclusion;
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::reply::{OutcomeWord, Reply};

use crate::app::Problem;
use crate::app::actor::actor;
use crate::app::hosts::{count_commits_behind, drain, hosts, remove};
use crate::app::hosts::{drained, removed};
use crate::app::session::{on_session, on_writing_session};
use crate::cli::action::ActionArgs;
use crate::cli::global::Global;
use crate::cli::reply::print_ok;
use crate::cli::runtime::block_on;
use crate::cli::say;
use crate::cli::server::ServerArgs;
use crate::cli::stdout::{print_folded, print_json};

const EXAMPLES: &str = "Examples:
  treekeeper hosts                     list online and missing hosts
  treekeeper hosts drain web-3         stop waiting for web-3 during maintenance
  treekeeper hosts drain web-3 --end   put web-3 back in service
  treekeeper hosts remove web-3        remove web-3 permanently";

/// List the hosts and their versions; drain or remove one
///
/// Agents add their host to the roster in /treekeeper/roster, so a host that is down is listed as missing. `gate`
/// in [hosts] determines whether a sync waits for it.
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

/// What was done to a host.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Done<'a> {
    host: &'a str,
    /// Whether that changed anything.
    changed: bool,
}

/// Runs the subcommand, or lists the hosts.
pub fn run(global: &Global, options: &HostsArgs) -> Result<Exit, Problem> {
    let connection = || global.settings()?.connection();
    match &options.command {
        None => list(global, &options.server),
        Some(HostsCommand::Drain(DrainArgs { host, end, action })) => {
            let what = What::Drain {
                host: host.clone(),
                end: *end,
            };
            action.run(global, &options.server, &what, || {
                let by = (!end).then(actor);
                let changed = block_on(on_writing_session(&connection()?, async |session| {
                    drain(session, host, by.as_deref()).await
                }))?;
                report(global, Done { host, changed }, drained(host, *end, changed))
            })
        }
        Some(HostsCommand::Remove(RemoveArgs { host, action })) => action.run(
            global,
            &options.server,
            &What::RemoveHost { host: host.clone() },
            || {
                block_on(on_writing_session(&connection()?, async |session| {
                    remove(session, host).await
                }))?;
                report(global, Done { host, changed: true }, removed(host))
            },
        ),
    }
}

fn list(global: &Global, server: &ServerArgs) -> Result<Exit, Problem> {
    if let Some(daemon) = server.daemon(global)? {
        return daemon.print_report("hosts", &[], "");
    }
    let settings = global.settings()?;
    let mut report = block_on(on_session(&settings.connection()?, async |session| {
        hosts(session).await
    }))?;
    if let Ok(repository) = settings.repository() {
        count_commits_behind(&mut report, &repository);
    }
    match global.json {
        true => print_ok(&report)?,
        false => print_folded(&report.text(Timestamp::now()))?,
    }
    Ok(Exit::Done)
}

fn report(global: &Global, done: Done<'_>, sentence: String) -> Result<Conclusion, Problem> {
    if global.json {
        print_json(&Reply::new(OutcomeWord::Applied, Vec::new(), done))?;
    }
    if !global.quiet {
        say::say(&sentence);
    }
    Ok(Conclusion::done(sentence))
}
