//! The command line: arguments in, text and an exit code out.
//!
//! Floor 9, the top. `commands` has one file per command; what they share is beside it, in files named after
//! what they own. A command assembles values, calls a use case of `app`, and prints the result. Only this
//! module knows clap, terminals, exit codes and the in-memory server.

mod action;
mod admission;
mod arguments;
mod choice;
mod commands;
mod config_pages;
#[cfg(feature = "serve")]
mod daemon_log;
#[cfg(feature = "agent")]
mod demo;
mod edit;
mod ending;
mod fold;
#[cfg(any(feature = "agent", feature = "serve"))]
mod foreground;
mod global;
mod grant;
mod help;
#[cfg_attr(not(feature = "agent"), expect(dead_code, reason = "the demo uses all of it"))]
mod interrupt;
mod intervene;
mod letters;
mod lock_wait;
mod log;
mod log_format;
mod on_drift;
mod operate;
mod original;
mod plan_view;
mod process_limits;
mod progress_line;
mod reaper;
mod reply;
mod runtime;
mod say;
mod server;
mod signals;
mod stdout;
mod terminal;
#[cfg(all(test, feature = "agent", feature = "serve"))]
mod tests;
mod wait;

use std::process::ExitCode;

use clap::CommandFactory;
use treekeeper_core::model::{printable, unprintable};
use treekeeper_core::report::exit::Exit;

use crate::app::Problem;
use arguments::Arguments;
#[cfg(feature = "agent")]
use commands::agent;
#[cfg(feature = "agent")]
use commands::demo as demo_command;
#[cfg(feature = "serve")]
use commands::serve;
use commands::{Command, activity, apply, audit, blame, capture, completions, config};
use commands::{acl, approve, fleet, promote, status, stop, sync, token, tree, unpin, validate};
use commands::{dev_server, diff, doctor, explain, export, fmt, get, history, hosts, import};
use commands::{
    init, ln, lock, ls, man, monitor, parse, pause, plan, resolve, restore, resume, rollback, set,
};
use global::Global;

/// Parses the arguments, runs the command and returns its exit code (docs/reference/exit-codes.md).
pub fn main() -> ExitCode {
    if let Some(exit) = reaper::supervise() {
        return exit;
    }
    let arguments = match help::read() {
        Ok(arguments) => arguments,
        Err(error) => return answer(&error),
    };
    terminal::set_color(arguments.global.color);
    log::set_log(&arguments.global);
    let done = process_limits::set().and_then(|()| run(arguments));
    let exit = done.unwrap_or_else(|problem| {
        say::problem(&problem);
        if wants_json() {
            // A stream that can't be written to is what the problem is about.
            let _ = stdout::print_json(&problem.reply());
        }
        Exit::from(problem.kind)
    });
    ExitCode::from(signals::arrived().map_or(exit, |signal| signal.exit()) as u8)
}

/// Returns whether a program reads standard output: known even where the command line makes no sense.
fn wants_json() -> bool {
    let arguments: Vec<_> = std::env::args_os().collect();
    let is_format = |pair: &[std::ffi::OsString]| pair[0] == "--format" && pair[1] == "json";
    arguments
        .iter()
        .any(|one| one == "--json" || one == "--format=json")
        || arguments.windows(2).any(is_format)
}

/// Prints clap's answer: help, the version, or the error in the command line.
fn answer(error: &clap::Error) -> ExitCode {
    let text = error.render().to_string();
    let raw = |character| character != '\n' && unprintable(character);
    if text.chars().any(raw) {
        text.lines().for_each(|line| say::say(&printable(line)));
    } else {
        // A closed pipe is not an error.
        let _ = error.print();
    }
    if !error.use_stderr() {
        return ExitCode::SUCCESS;
    }
    if wants_json() {
        let _ = stdout::print_json(&reply::of_usage(error));
    }
    ExitCode::from(Exit::Usage as u8)
}

/// Refuses a znode's path where a directory of the repository belongs: the command would work on another znode.
fn refuse_misplaced_path(global: &Global, command: &Command) -> Result<(), Problem> {
    let is_znode = global.path.iter().any(|path| path.starts_with('/'));
    let hint = match command {
        Command::Import(_) if !global.path.is_empty() => "use `--at PATH` to choose the parent znode",
        Command::Acl(_)
        | Command::Ls(_)
        | Command::Tree(_)
        | Command::Export(_)
        | Command::Get(_)
        | Command::Resolve(_)
            if is_znode =>
        {
            "pass the znode path as an argument, without `--path`"
        }
        _ => return Ok(()),
    };
    let misplaced =
        Problem::usage("--path selects a directory of the repository, which this command does not read");
    Err(misplaced.with_hint(hint))
}

fn run(arguments: Arguments) -> Result<Exit, Problem> {
    let Arguments { global, command } = arguments;
    refuse_misplaced_path(&global, &command)?;
    match command {
        Command::Init(options) => init::run(&global, &options),
        Command::Acl(options) => acl::run(&global, &options),
        Command::Ls(options) => ls::run(&global, &options),
        Command::Sync(options) => sync::run(&global, &options),
        Command::Plan(options) => plan::run(&global, &options),
        Command::Apply(options) => apply::run(&global, &options),
        Command::Fleet(options) => fleet::run(&global, &options),
        Command::Approve(options) => approve::run(&global, &options),
        Command::Promote(options) => promote::run(&global, &options),
        Command::Blame(options) => blame::run(&global, &options),
        Command::Status(options) => status::run(&global, &options),
        Command::Diff(options) => diff::run(&global, &options),
        Command::Capture(options) => capture::run(&global, &options),
        #[cfg(feature = "serve")]
        Command::Serve(options) => serve::run(&global, &options),
        Command::Hosts(options) => hosts::run(&global, &options),
        Command::Audit(options) => audit::run(&global, &options),
        Command::Activity(options) => activity::run(&global, &options),
        Command::Token(options) => token::run(&global, &options),
        #[cfg(feature = "agent")]
        Command::Agent(options) => agent::run(&global, &options),
        Command::Monitor(options) => monitor::run(&global, &options),
        Command::Stop(options) => stop::run(&global, &options),
        Command::Resume(options) => resume::run(&global, &options),
        Command::Pause(options) => pause::run(&global, &options),
        Command::History(options) => history::run(&global, &options),
        Command::Rollback(options) => rollback::run(&global, &options),
        Command::Restore(options) => restore::run(&global, &options),
        Command::Unpin(options) => unpin::run(&global, &options),
        Command::Lock(options) => lock::run(&global, &options),
        Command::Validate(options) => validate::run(&global, &options),
        Command::Fmt(options) => fmt::run(&global, &options),
        Command::Parse(options) => parse::run(&global, &options),
        Command::Tree(options) => tree::run(&global, &options),
        Command::Export(options) => export::run(&global, &options),
        Command::Import(options) => import::run(&global, &options),
        Command::Get(options) => get::run(&global, &options),
        Command::Set(options) => set::run(&global, &options),
        Command::Ln(options) => ln::run(&global, &options),
        Command::Resolve(options) => resolve::run(&global, &options),
        Command::Doctor(options) => doctor::run(&global, &options),
        #[cfg(feature = "agent")]
        Command::Demo(options) => demo_command::run(&global, &options),
        Command::DevServer(options) => dev_server::run(&global, &options),
        Command::Explain(options) => explain::run(&global, &options),
        Command::Config(options) => config::run(&global, &options),
        Command::Completions(options) => completions::run(&global, &options, Arguments::command()),
        Command::Man(options) => man::run(&global, &options, Arguments::command()),
    }
}
