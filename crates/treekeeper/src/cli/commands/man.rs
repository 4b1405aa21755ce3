//! `man`: manual pages, generated from the help texts.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Command};
use clap_mangen::Man;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::{Problem, counted, printable};
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::reply::{print_ok, print_script};
use crate::cli::stdout::cannot_print;
use crate::cli::{config_pages, say};

const EXAMPLES: &str = "Examples:
  # Read the main page
  treekeeper man | man -l -
  # Write a page for each command, and treekeeper.toml(5), into pages/
  treekeeper man pages";

/// Write the manual pages
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ManArgs {
    /// Directory for the pages, one per command [default: print the main page]
    #[arg(value_name = "DIR")]
    directory: Option<PathBuf>,
}

/// Prints the page of a program, or writes its page, one per command and that of the configuration into a directory.
pub fn run(global: &Global, options: &ManArgs, mut program: Command) -> Result<Exit, Problem> {
    // Global options are propagated to the commands only when the program is built.
    program.build();
    let Some(directory) = &options.directory else {
        print_script(&page(&program)?, global.json)?;
        return Ok(Exit::Done);
    };
    fs::create_dir_all(directory).map_err(|error| wrong(directory, &error))?;
    let format = directory.join("treekeeper.toml.5");
    fs::write(&format, config_pages::manual()).map_err(|error| wrong(&format, &error))?;
    let pages = write(&program, directory)? + 1;
    if global.json {
        print_ok(Pages { pages })?;
    }
    say::say(&format!(
        "Wrote {} into {}.",
        counted(pages, "page"),
        printable(&directory.to_string_lossy())
    ));
    Ok(Exit::Done)
}

/// The manual pages that were written.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Pages {
    pages: usize,
}

/// Writes the pages of a command and its subcommands, and returns how many.
fn write(command: &Command, directory: &Path) -> Result<usize, Problem> {
    let path = directory.join(format!("{}.1", name(command)));
    fs::write(&path, page(command)?).map_err(|error| wrong(&path, &error))?;
    let below = command
        .get_subcommands()
        .filter(|below| !below.is_hide_set() && below.get_name() != "help");
    below
        .map(|below| write(below, directory))
        .sum::<Result<usize, Problem>>()
        .map(|count| count + 1)
}

/// Returns `treekeeper-lock-show` for `treekeeper lock show`.
fn name(command: &Command) -> String {
    command
        .get_display_name()
        .unwrap_or(command.get_name())
        .to_owned()
}

fn page(command: &Command) -> Result<Vec<u8>, Problem> {
    let mut page = Vec::new();
    let rendered = Man::new(command.clone()).render(&mut page);
    rendered.map_err(|error| cannot_print(&error))?;
    Ok(page)
}

fn wrong(path: &Path, error: &std::io::Error) -> Problem {
    Problem::error(format!(
        "cannot write {}: {error}",
        printable(&path.to_string_lossy())
    ))
}
