//! Reads the daemon's token file, and generates new tokens.

use std::path::Path;

use treekeeper_config::private_file::random_bytes;
use treekeeper_config::read_text;
use treekeeper_controller::access::{NewToken, TokenHolder, Tokens};
use treekeeper_model::code::Code;
use treekeeper_model::{Problem, printable};

/// Reads the tokens of a file.
///
/// # Errors
/// Fails if the file can't be read or has an invalid line.
pub(crate) fn read(file: &Path) -> Result<Tokens, Problem> {
    let text = read_text(file)?;
    Tokens::parse(&text).map_err(|(line, fault)| {
        let file = file.to_string_lossy();
        Problem::configuration(format!("{}:{line}: {fault}", printable(&file))).with_hint(
            "`treekeeper token new NAME --role viewer` prints a token and its line for the tokens file",
        )
    })
}

/// Returns a new token for `holder`.
///
/// # Errors
/// Fails if the holder's name is not valid in a token file.
pub fn new(holder: &TokenHolder) -> Result<NewToken, Problem> {
    NewToken::new(holder, random_bytes())
        .map_err(|fault| Problem::usage(fault.to_string()).with_code(Code::CONFIGURATION))
}
