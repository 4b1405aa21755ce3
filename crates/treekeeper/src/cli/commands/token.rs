//! `token new`: lets somebody use the daemon.

use clap::{Args, Subcommand};
use treekeeper_core::access::{Holder, Role};
use treekeeper_core::report::exit::Exit;

use crate::app::{Problem, tokens};
use crate::cli::choice::choice;
use crate::cli::global::Global;
use crate::cli::reply::print_ok;
use crate::cli::say;
use crate::cli::stdout::print_text;

const EXAMPLES: &str = "Examples:
  treekeeper token new ada --role operator >> /etc/treekeeper/tokens
  systemctl reload treekeeper-serve";

/// Create tokens for the API and the dashboard
#[derive(Debug, Args)]
pub struct TokenArgs {
    /// The subcommand
    #[command(subcommand)]
    command: TokenCommand,
}

/// The commands of `token`.
#[derive(Debug, Subcommand)]
enum TokenCommand {
    /// Make a token, and its line for the file that `tokens` in [serve] names
    ///
    /// The line is printed on standard output, so that it can be appended to the file; it has only a hash. The token
    /// is printed once, on standard error, and kept nowhere. Whoever has it may do what the role says until its line
    /// is removed and the daemon has read the file again.
    #[command(after_help = EXAMPLES)]
    New(NewArgs),
}

/// Options of `token new`.
#[derive(Debug, Args)]
struct NewArgs {
    /// Whose it is, such as ada or ci@example.com: shown with what is done by it
    name: String,
    /// What it is good for
    #[arg(long, value_parser = choice::<Role>())]
    role: Role,
}

/// Makes a token.
pub fn run(global: &Global, options: &TokenArgs) -> Result<Exit, Problem> {
    let TokenCommand::New(options) = &options.command;
    let new = tokens::new(&Holder {
        name: options.name.clone(),
        role: options.role,
    })?;
    if global.json {
        print_ok(&new)?;
        return Ok(Exit::Done);
    }
    print_text(&format!("{}\n", new.line))?;
    say::say(&format!(
        "The token of {}, shown only now: {}",
        options.name, new.token
    ));
    Ok(Exit::Done)
}
