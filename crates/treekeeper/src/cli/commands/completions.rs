//! `completions`: a shell completion script.

use clap::Args;
use clap_complete::Shell;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::reply::print_script;

/// Print a completion script for a shell
#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// Shell to generate the script for
    shell: Shell,
}

/// Prints the completion script of a program.
pub fn run(global: &Global, options: &CompletionsArgs, mut program: clap::Command) -> Result<Exit, Problem> {
    let mut script = Vec::new();
    clap_complete::generate(options.shell, &mut program, "treekeeper", &mut script);
    print_script(&script, global.json)?;
    Ok(Exit::Done)
}
