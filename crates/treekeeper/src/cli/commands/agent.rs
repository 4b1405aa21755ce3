//! `agent`: the hosts' side, in the foreground.

use std::time::Duration;

use clap::Args;
use treekeeper_core::model::printable;
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::reply::Nothing;

use crate::agent::{self, Agent, Preview};
use crate::app::Problem;
use crate::cli::foreground::{end_by, report_checked};
use crate::cli::global::Global;
use crate::cli::interrupt::Interrupts;
use crate::cli::original::OriginalArgs;
use crate::cli::reply;
use crate::cli::runtime::{block_on, block_on_to_the_end};
use crate::cli::stdout::print_text;
use crate::zk::SessionOptions;

/// How long a running deploy, the session and the run directory may take to be released.
const ENDING_MAX: Duration = Duration::from_secs(30);

/// Run on a host: deploy the version that /hosts names, and report it
///
/// The command of [agent] in the configuration deploys: it gets the version in TREEKEEPER_VERSION, and as JSON on
/// standard input. The host has a znode below /hosts as long as the agent runs, and the next sync waits until all hosts
/// have the version. If the command fails, the host reports why, and no other host deploys that version (ALL STOP).
#[derive(Debug, Args)]
pub struct AgentArgs {
    /// Deploy what is to be deployed now, and exit
    #[arg(long)]
    once: bool,
    /// Check the configuration, the commands and the templates, and exit
    #[arg(long)]
    check: bool,
    /// Show what would be written and run now, and exit; a running agent is not disturbed
    #[arg(long, conflicts_with_all = ["once", "check"])]
    dry_run: bool,
    #[command(flatten)]
    original: OriginalArgs,
}

/// Runs the agent until a signal arrives.
pub fn run(global: &Global, options: &AgentArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let agent = settings.agent(options.original.file())?;
    let connection = SessionOptions {
        session_timeout: agent.session_timeout,
        ..settings.connection()?
    };
    if options.check {
        agent::check(&agent)?;
        return report_checked(global);
    }
    if options.dry_run {
        let preview = block_on(async |_| agent::preview(&agent, &connection).await)?;
        match global.json {
            true => reply::print_ok(preview)?,
            false => print_text(&as_text(&preview))?,
        }
        return Ok(Exit::Done);
    }
    let interrupts = Interrupts::listen()?;
    let agent = Agent::new(agent, connection)?;
    block_on_to_the_end(async |cancel| {
        end_by(interrupts, cancel.clone(), ENDING_MAX);
        agent.run(options.once, &cancel).await
    })?;
    if global.json {
        reply::print_ok(Nothing {})?;
    }
    Ok(Exit::Done)
}

/// Returns what an agent would do, a line for each thing.
fn as_text(preview: &Preview) -> String {
    let line = |what: &str, text: &str| format!("{what:<14}{}\n", printable(text));
    let runs = preview.runs.as_deref().unwrap_or("nothing yet");
    let mut text = line(&preview.host, &format!("runs {runs}"));
    let Some(version) = &preview.deploys else {
        let why = preview.held.unwrap_or("that is what it should run");
        return text + &line("would deploy", &format!("nothing: {why}"));
    };
    text += &line("would deploy", version);
    preview
        .writes
        .iter()
        .for_each(|path| text += &line("would write", path));
    for words in &preview.commands {
        text += &line("would run", &words.join(" "));
    }
    text
}
