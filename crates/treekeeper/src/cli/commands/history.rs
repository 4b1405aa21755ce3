//! `history`: the last deployments, newest first, and what one of them changed.

use clap::{Args, Subcommand};
use treekeeper_core::plan::json::{About, write_plan_with};
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::plan::write_done;
use treekeeper_core::report::reply::Reply;

use crate::app::Problem;
use crate::app::history::{changes, chosen, history};
use crate::app::session::on_session;
use crate::cli::global::Global;
use crate::cli::runtime::block_on;
use crate::cli::server::ServerArgs;
use crate::cli::stdout::{print_bytes, print_with};
use crate::cli::{reply, say};

const NO_HISTORY: &str = "No deployments recorded yet.";

const EXAMPLES: &str = "Examples:
  treekeeper history                   list recent deployments
  treekeeper history show 12           show the changes of deployment 12";

/// List past deployments, heals and edits
///
/// The last 100 deployments and the last 100 other operations are kept, numbered in one sequence. With --json, each
/// entry also has the previous commit, the time to converge, and a digest of the plan that would undo it.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct HistoryArgs {
    /// The subcommand
    #[command(subcommand)]
    command: Option<HistoryCommand>,
    #[command(flatten)]
    server: ServerArgs,
}

/// The commands of `history`.
#[derive(Debug, Subcommand)]
enum HistoryCommand {
    /// Show the changes of one operation, and the znodes that it backed up
    Show(ShowArgs),
}

/// Options of `history show`.
#[derive(Debug, Args)]
struct ShowArgs {
    /// Deployment number, as listed by `treekeeper history`
    number: u64,
    /// Show long values in full
    #[arg(long)]
    full: bool,
}

/// Prints the recorded deployments, or one of them.
pub fn run(global: &Global, options: &HistoryArgs) -> Result<Exit, Problem> {
    match (&options.command, options.server.daemon(global)?) {
        (Some(HistoryCommand::Show(options)), None) => show(global, options),
        (Some(HistoryCommand::Show(options)), Some(_)) if options.full => {
            Err(Problem::usage("--full cannot be used with --server"))
        }
        (Some(HistoryCommand::Show(options)), Some(daemon)) => {
            daemon.print_report(&format!("history/{}", options.number), &[], "")
        }
        (None, None) => list(global),
        (None, Some(daemon)) => daemon.print_report("history", &[], NO_HISTORY),
    }
}

fn list(global: &Global) -> Result<Exit, Problem> {
    let connection = global.settings()?.connection()?;
    let report = block_on(on_session(&connection, async |session| history(session).await))?;
    match report.text() {
        _ if global.json => reply::print_ok(&report)?,
        None => say::say(NO_HISTORY),
        Some(table) => print_bytes(table.as_bytes())?,
    }
    Ok(Exit::Done)
}

fn show(global: &Global, options: &ShowArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let chosen = block_on(on_session(&connection, async |session| {
        chosen(session, options.number).await
    }))?;
    let changes = || changes(&chosen, &settings.repository()?, settings.rules());
    let plan = match chosen.deployment.is_deployment().then(changes).transpose() {
        // The backup is needed most when git no longer has the commit.
        Err(problem) if chosen.deployment.saved > 0 => {
            say::warning(&format!("the changes of the commit cannot be shown: {problem}"));
            Default::default()
        }
        plan => plan?.unwrap_or_default(),
    };
    let redaction = settings.redaction();
    if global.json {
        let mut json = String::new();
        // Writing to a String cannot fail.
        let _ = write_plan_with(&mut json, &plan, &[], About::default(), redaction.hashed());
        reply::print_with(&Reply::ok(&chosen.deployment), "plan", json.trim_end())?;
        return Ok(Exit::Done);
    }
    print_with(|mut out| {
        writeln!(out, "{}", chosen.deployment.title())?;
        write_done(&mut out, &plan, redaction.hashed(), options.full)?;
        write!(out, "{}", chosen.deployment.closing_lines())
    })?;
    Ok(Exit::Done)
}
