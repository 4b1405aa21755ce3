//! `agent`: runs a host's agent in the foreground.

use std::time::Duration;

use clap::Args;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc;
use treekeeper_agent::{self as agent, Agent, Preview};
use treekeeper_app::settings::agent::AgentSettings;
use treekeeper_model::{Problem, printable};
use treekeeper_report::reply::Nothing;
use treekeeper_session::SessionOptions;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::flags::LegacyAgentArgs;
use crate::cli::foreground::{end_by, report_checked};
use crate::cli::global::Global;
use crate::cli::interrupt::Interrupts;
use crate::cli::runtime::{block_on, block_on_to_the_end};
use crate::cli::stdout::print_text;
use crate::cli::{reply, say};

/// How long a running deploy, the session and the run directory may take to be released.
const ENDING_MAX: Duration = Duration::from_secs(30);

/// Deploy each new version on this host
///
/// The agent runs the `deploy` command from [agent] in the machine configuration, and passes the version in
/// TREEKEEPER_VERSION and as JSON on standard input. It registers the host below /hosts while it runs, and the next
/// sync waits until all hosts have converged. If the command fails, the agent reports the error and raises ALL
/// STOP, so that no other host deploys that version.
///
/// Between deploys, the agent also repairs the files listed in [[agent.file]]. SIGHUP reloads the
/// configuration.
#[derive(Debug, Args)]
pub struct AgentArgs {
    /// Deploy the current version if necessary, and exit
    #[arg(long)]
    once: bool,
    /// Check the configuration, the commands and the templates, and exit
    #[arg(long)]
    check: bool,
    /// Show the files that would be written and the commands that would run, and exit; a running agent is not
    /// affected
    #[arg(long, conflicts_with_all = ["once", "check"])]
    dry_run: bool,
    #[command(flatten)]
    original: LegacyAgentArgs,
}

/// Runs the agent until a signal arrives.
pub fn run(global: &Global, options: &AgentArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    // `original` is `--zkdeployment`, the configuration file of a legacy zc.zkdeployment agent.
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
        if global.json {
            reply::print_ok(preview)?
        } else {
            print_text(&as_text(&preview))?
        }
        return Ok(Exit::Done);
    }

    let interrupts = Interrupts::listen()?;
    let (reloaded, reloads) = mpsc::channel(1);
    let servers = connection.connect.clone();
    let agent = Agent::new(agent, connection)?.reloading(reloads);
    block_on_to_the_end(async |cancel| {
        // The first interrupt cancels the agent; a second one, or a slow shutdown, exits the process. SIGHUP
        // reloads the configuration instead.
        end_by(interrupts, cancel.clone(), ENDING_MAX);
        let signals = signal(SignalKind::hangup())
            .map_err(|error| Problem::error(format!("cannot listen for signals: {error}")))?;
        tokio::select! {
            ended = Box::pin(agent.run(options.once, &cancel)) => ended,
            never = reload(signals, global, options, &servers, reloaded) => never,
        }
    })?;

    if global.json {
        reply::print_ok(Nothing {})?;
    }
    Ok(Exit::Done)
}

/// Reloads the configuration at each SIGHUP, and never returns. An invalid configuration is ignored.
async fn reload<T>(
    mut signals: Signal,
    global: &Global,
    options: &AgentArgs,
    servers: &str,
    reloaded: mpsc::Sender<Option<AgentSettings>>,
) -> T {
    while signals.recv().await.is_some() {
        let read = global.settings().and_then(|settings| {
            if settings.connection()?.connect != servers {
                say::warning("a change to zookeeper requires a restart");
            }
            settings.agent(options.original.file())
        });
        let read = read.and_then(|settings| agent::check(&settings).map(|()| settings));
        if let Err(problem) = &read {
            say::warning(&format!(
                "the new configuration is invalid, so the previous one remains in effect: \
                 {problem}"
            ));
        }
        let _ = reloaded.send(read.ok()).await;
    }
    std::future::pending().await
}

/// Formats the preview of a dry run as lines of text.
fn as_text(preview: &Preview) -> String {
    let line = |what: &str, text: &str| format!("{what:<14}{}\n", printable(text));
    let runs = preview.runs.as_deref().unwrap_or("nothing yet");
    let mut text = line(&preview.host, &format!("runs {runs}"));
    let why = preview.held.unwrap_or("the host is up to date");
    text += &line(
        "would deploy",
        &preview
            .deploys
            .clone()
            .unwrap_or_else(|| format!("nothing: {why}")),
    );
    preview
        .writes
        .iter()
        .for_each(|path| text += &line("would write", path));
    for words in &preview.commands {
        text += &line("would run", &words.join(" "));
    }
    text
}
