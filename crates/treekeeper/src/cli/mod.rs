//! The command line: parses arguments, prints results and returns an exit code.
//!
//! This is the top layer. `commands` has one file per command, and their shared code is in the files beside it. A
//! command assembles values, calls a use case of `app`, and prints the result. Only this module knows clap, terminals,
//! exit codes and the in-memory server.

mod action;
mod arguments;
mod client;
mod commands;
mod config_pages;
#[cfg(feature = "serve")]
mod daemon_log;
#[cfg(feature = "agent")]
mod demo;
mod edit;
mod flags;
mod fold;
#[cfg(any(feature = "agent", feature = "serve"))]
mod foreground;
mod global;
mod grant;
mod help;
mod hints;
mod in_clone;
mod init_commands;
mod init_report;
#[cfg_attr(not(feature = "agent"), expect(dead_code, reason = "the demo uses all of it"))]
mod interrupt;
mod log;
mod log_format;
mod output;
mod overrides;
mod process_limits;
mod progress_line;
mod reaper;
mod reply;
mod runtime;
mod say;
mod server;
mod several;
mod signals;
mod stdout;
mod terminal;
#[cfg(all(test, feature = "agent", feature = "serve"))]
mod tests;
mod wait;
mod zkcli;

use std::process::ExitCode;

use arguments::Arguments;
use clap::CommandFactory;
use treekeeper_model::{Failure, printable, unprintable};
use treekeeper_report::markdown;
use treekeeper_report::problem::problem_reply;
use treekeeper_status::outcome::exit::Exit;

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
    // The text of `status` names -v for its other rows, which a log would bury.
    let is_status = matches!(arguments.command, commands::Command::Status(_)) && !arguments.global.json;
    log::set_log(&arguments.global, if is_status { 2 } else { 1 });
    let Arguments { global, command } = arguments;
    hints::add(|reader| global.add_to(reader));
    let done = process_limits::set().and_then(|()| command.run(&global, Arguments::command));
    let exit = done.unwrap_or_else(|problem| {
        say::problem(&problem);
        // Ignore a write error: it is the problem that was just reported.
        if wants_json() {
            let _ = stdout::print_json(&problem_reply(&problem, &hints::reader()));
        } else if wants_format("markdown") {
            print_comment(problem.failure());
        }
        Exit::from(problem.kind)
    });
    ExitCode::from(signals::arrived().map_or(exit, |signal| signal.exit()) as u8)
}

/// Returns whether JSON output was requested; this works even if the command line does not parse.
fn wants_json() -> bool {
    std::env::args_os().any(|one| one == "--json") || wants_format("json")
}

fn wants_format(name: &str) -> bool {
    let arguments: Vec<_> = std::env::args_os().collect();
    let joined = format!("--format={name}");
    let is_format = |pair: &[std::ffi::OsString]| pair[0] == "--format" && pair[1] == name;
    arguments.iter().any(|one| *one == *joined) || arguments.windows(2).any(is_format)
}

/// Prints a failure as a comment, since a CI job posts its standard output however the command ends.
fn print_comment(failure: &Failure) {
    let _ = stdout::print_bytes(markdown::without_plan(failure, &hints::reader()).as_bytes());
}

/// Prints clap's output: help, the version, or a usage error.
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
    } else if wants_format("markdown") && std::env::args_os().any(|one| one == "plan") {
        let cause = text.lines().take_while(|line| !line.is_empty()).map(str::trim);
        print_comment(&Failure::new(Vec::from_iter(cause).join(" ")));
    }
    ExitCode::from(Exit::Usage as u8)
}
