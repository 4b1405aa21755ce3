//! `token new`: creates an access token for the daemon.

use clap::{Args, Subcommand};
use treekeeper_app::settings::tokens;
use treekeeper_controller::access::TokenHolder;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Role;

use crate::cli::flags::choice;
use crate::cli::global::Global;
use crate::cli::reply::print_ok;
use crate::cli::say;
use crate::cli::stdout::print_text;

const EXAMPLES: &str = "Examples:
  treekeeper token new ada --role operator | sudo tee -a /etc/treekeeper/tokens
  sudo systemctl reload treekeeper-serve";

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
    /// Create a token, and its line for the tokens file (`tokens` in [serve])
    ///
    /// The line contains only a hash, and is printed on standard output so that you can append it to the file. The
    /// token itself is printed once, on standard error, and is not stored. To revoke a token, delete its line and
    /// reload the daemon.
    #[command(after_help = EXAMPLES)]
    New(NewArgs),
}

/// Options of `token new`.
#[derive(Debug, Args)]
struct NewArgs {
    /// Owner of the token, such as ada or ci@example.com, as recorded in the audit log
    name: String,
    /// Role of the token
    #[arg(long, value_parser = choice::<Role>())]
    role: Role,

    /// Limit the token to the clusters of these stages
    #[arg(long, value_name = "STAGE,...", value_delimiter = ',')]
    stage: Vec<String>,
}

/// Creates a token.
pub fn run(global: &Global, options: &TokenArgs) -> Result<Exit, Problem> {
    let TokenCommand::New(options) = &options.command;
    let new = tokens::new(&TokenHolder {
        name: options.name.clone(),
        role: options.role,
        limits: Vec::from_iter((!options.stage.is_empty()).then(|| (options.role, options.stage.clone()))),
    })?;
    if global.json {
        print_ok(&new)?;
        return Ok(Exit::Done);
    }
    print_text(&format!("{}\n", new.line))?;
    say::say(&format!(
        "Token for {} (shown only once): {}",
        options.name, new.token
    ));
    Ok(Exit::Done)
}
