//! `demo`: a tour of treekeeper's own commands on its own ZooKeeper and repository.
//!
//! Every command runs exactly as shown, with its real output. Only an explicit `--zookeeper` selects another
//! server: environment variables and files do not.

use std::time::{Duration, Instant};

use clap::Args;
use treekeeper_model::{Problem, shell_word};
use treekeeper_status::outcome::exit::Exit;

#[cfg(feature = "serve")]
use crate::cli::demo::dashboard::Dashboard;
use crate::cli::demo::fleet::Fleet;
use crate::cli::demo::follower::DemoDaemon;
use crate::cli::demo::hosts::{Hosts, HostsCondition};
use crate::cli::demo::screen::Screen;
use crate::cli::demo::stage::{CommandOutput, DemoEnvironment};
use crate::cli::demo::story::{Chapter, STORY, Show, StoryStep, TREE_FILE};
use crate::cli::global::Global;
use crate::cli::interrupt::{Interrupted, Interrupts};
use crate::cli::say;

/// Watch a short tour on an in-memory ZooKeeper
///
/// The demo needs only git. It runs real commands against a temporary repository, a temporary ZooKeeper and two
/// agents, and shows syncs, plans, a mounted directory, a canary, a slow host, drift repair, a restore, a rollback,
/// a failed deploy, the daemon and a promotion. It ignores your environment and configuration files, and exits with 0 only if
/// every command behaves as expected.
///
/// With --zookeeper it runs on a real server instead, below a new znode `treekeeper-demo-...` in the given chroot.
/// That znode is removed at the end, even after a failure or Ctrl-C, and nothing else is written. If the server
/// requires credentials or TLS, pass a file with --config: only its [auth] section is used, and its paths must be
/// absolute.
#[derive(Debug, Args)]
pub struct DemoArgs {
    /// Keep the server and the repository running at the end, until Ctrl-C
    #[arg(long)]
    keep: bool,
    /// Do not pause between steps; without a terminal, the demo never pauses
    #[arg(long)]
    fast: bool,
}

/// How long the story waits for the hosts to reach a state.
const HOSTS_TIME_MAX: Duration = Duration::from_secs(60);
/// How often the hosts' state is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long to wait for a signal that has already terminated a command.
const SIGNAL_TIME_MAX: Duration = Duration::from_secs(1);

/// Why the demo ended early.
enum Stop {
    Interrupted(Exit),
    Failed(Problem),
}

impl From<Interrupted> for Stop {
    fn from(Interrupted(exit): Interrupted) -> Stop {
        Stop::Interrupted(exit)
    }
}

impl From<Problem> for Stop {
    fn from(problem: Problem) -> Stop {
        Stop::Failed(problem)
    }
}

/// Runs the demo, and leaves nothing behind.
pub fn run(global: &Global, options: &DemoArgs) -> Result<Exit, Problem> {
    if global.json {
        return Err(Problem::usage("the demo has no JSON output"));
    }

    // Must precede everything that needs cleanup.
    let interrupts = Interrupts::listen_with_hangup()?;
    let screen = Screen::new(&interrupts, options.fast);
    let environment = DemoEnvironment::set_up(global)?;
    let mut background = Background::default();

    let reported = run_story(&screen, &environment, &interrupts, &mut background);
    let reported = reported.and_then(|()| {
        if options.keep {
            keep(&screen, &environment, &interrupts)?;
        } else {
            next_steps(&screen);
        }
        Ok(())
    });

    // Stop the daemon and the agents before their server and directory disappear.
    drop(background);
    let torn_down = environment.tear_down();
    match reported {
        Ok(()) => torn_down.map(|()| Exit::Done),
        Err(Stop::Interrupted(exit)) => {
            torn_down?;
            say::say("The demo was interrupted; cleanup is complete.");
            Ok(exit)
        }
        Err(Stop::Failed(problem)) => {
            // The first failure is the one that matters, so the caller prints it last.
            if let Err(second) = torn_down {
                say::problem(&second);
            }
            Err(problem)
        }
    }
}

/// The processes and clusters that run in the background of the story.
#[derive(Default)]
struct Background {
    /// The daemon, which runs until the end of its chapter.
    daemon: Option<DemoDaemon>,
    fleet: Option<Fleet>,
    /// The agents, which run from their start until the story ends.
    hosts: Option<Hosts>,
}

fn run_story(
    screen: &Screen,
    environment: &DemoEnvironment,
    interrupts: &Interrupts,
    background: &mut Background,
) -> Result<(), Stop> {
    screen.sentence("treekeeper keeps a ZooKeeper tree in sync with files in git.");
    screen.sentence(&format!("This demo runs on {}.", environment.place()));
    screen.sentence("It uses a temporary git repository and cleans up at the end.");
    let chapters = STORY.iter().filter(|chapter| chapter.is_possible());
    for (index, chapter) in chapters.enumerate() {
        screen.chapter(index + 1, chapter.title, chapter.why)?;
        for step in chapter.acts {
            perform(screen, environment, interrupts, chapter, step, background)?;
        }
        background.daemon = None;
        background.fleet = None;
    }
    Ok(())
}

/// Performs one step of the demo's story.
fn perform(
    screen: &Screen,
    environment: &DemoEnvironment,
    interrupts: &Interrupts,
    chapter: &Chapter,
    step: &StoryStep,
    background: &mut Background,
) -> Result<(), Stop> {
    match step {
        StoryStep::Serve(arguments) => {
            screen.command(&format!("treekeeper {arguments} &"));
            background.daemon = Some(environment.follow(arguments)?);
        }
        StoryStep::AwaitLine(words) => {
            let found = match &background.daemon {
                Some(daemon) => daemon.line_with(words, interrupts)?,
                None => None,
            };
            let Some(line) = found else {
                let text = format!("the demo's daemon did not print {words:?}");
                return Err(Stop::Failed(Problem::error(text)));
            };
            screen.output(&line, Show::All, 0)?;
        }
        StoryStep::Edit(old, new) => environment.edit(old, new)?,
        // Replace the single cluster by three clusters in two stages.
        StoryStep::Multiply(remark) => {
            background.fleet = Some(Fleet::set_up(environment)?);
            screen.remark(remark);
        }
        StoryStep::Start => background.hosts = Some(environment.start_hosts()?),
        StoryStep::Slow(host) => environment.slow_down(host)?,
        // Wait until the hosts are in a state. They can converge only after `hurry` has released the deploys
        // that a `Slow` step blocked.
        StoryStep::See(condition, remark) => {
            if *condition == HostsCondition::Converged {
                environment.hurry();
            }
            wait_for(*condition, environment, interrupts)?;
            screen.remark(remark);
        }
        StoryStep::Run(command, show, exit) => {
            screen.command(command);
            let CommandOutput { code, output } = environment.run(command, screen.color())?;
            let expected = *exit as i32;
            if code != Some(expected) {
                // Ctrl-C reaches the command too, possibly first.
                interrupts.pause(SIGNAL_TIME_MAX)?;
                screen.output(&output, Show::All, code.unwrap_or(0))?;
                let ended = code.map_or("by a signal".to_owned(), |code| format!("with {code}"));
                return Err(Stop::Failed(Problem::error(format!(
                    "the demo's chapter {:?} failed: `{command}` ended {ended}; expected exit code \
                     {expected}",
                    chapter.title
                ))));
            }
            screen.output(&output, *show, expected)?;
        }
    }
    Ok(())
}

/// Waits until the hosts reach a state.
fn wait_for(
    condition: HostsCondition,
    environment: &DemoEnvironment,
    interrupts: &Interrupts,
) -> Result<(), Stop> {
    let begun = Instant::now();
    while !condition.is_in(&environment.cluster()?) {
        if begun.elapsed() > HOSTS_TIME_MAX {
            let text = "the demo's hosts did not reach the expected state";
            return Err(Stop::Failed(Problem::error(text)));
        }
        interrupts.pause(POLL_INTERVAL)?;
    }
    Ok(())
}

fn next_steps(screen: &Screen) {
    screen.sentence("\nWhat to try next:");
    for (command, what) in [
        (
            "treekeeper demo --keep",
            "leaves this server and repository running",
        ),
        (
            "treekeeper demo -z HOST:PORT",
            "runs on a real ZooKeeper and cleans up",
        ),
        (
            "treekeeper validate DIR",
            "checks your tree files, without a server",
        ),
        (
            "treekeeper dev-server --import DIR",
            "serves tree files in memory, for tests",
        ),
    ] {
        screen.sentence(&format!("  {command:<36}{what}"));
    }
    screen.sentence("See README.md for installation and the manual.");
}

fn keep(screen: &Screen, environment: &DemoEnvironment, interrupts: &Interrupts) -> Result<(), Stop> {
    #[cfg(feature = "serve")]
    let _dashboard = open(screen, environment)?;
    screen.sentence("\nThe server and repository remain until you press Ctrl-C. In another terminal:");
    screen.sentence(&format!("  cd {}", environment.repository().display()));
    screen.sentence(&format!(
        "  alias treekeeper={}",
        shell_word(&environment.command())
    ));
    screen.sentence(&format!(
        "Edit {TREE_FILE} and commit. Run `treekeeper plan`, then `treekeeper sync --force`."
    ));
    interrupts.wait();
    screen.sentence("Removed the server and the repository.");
    Ok(())
}

/// Starts the dashboard, and prints how to reach it.
#[cfg(feature = "serve")]
fn open(screen: &Screen, environment: &DemoEnvironment) -> Result<Dashboard, Problem> {
    let dashboard = Dashboard::open(environment)?;
    screen.sentence(&format!("\nThe dashboard: {}", dashboard.address));
    screen.sentence(&format!("Sign in with the token {}", dashboard.token));
    screen.sentence("The dashboard shows drift, a pending commit, and hosts in every state.");
    Ok(dashboard)
}
