//! Parses a valid command line without building the options of every command first.
//!
//! clap builds each of forty commands and gives it copies of the global options before it parses any; that is most of what
//! a short command costs. Anything not plainly valid is left to it: help, hints and errors are clap's own.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Args, FromArgMatches};

use super::arguments::{Arguments, VERSION};
use super::commands::Command;
use super::global::Global;
use super::help;

/// Parses the command line of this process.
///
/// # Errors
/// What is wrong with it, or the help text that it asks for.
pub fn read() -> Result<Arguments, clap::Error> {
    let line: Vec<OsString> = std::env::args_os().collect();
    if let Some(read) = quickly(&line) {
        return read;
    }
    match help::options(&line) {
        Some(page) => Err(page),
        None => Arguments::from_arg_matches(&help::program().try_get_matches_from(line)?),
    }
}

/// Parses with only the first command named; `None` if that needs all of them.
fn quickly(line: &[OsString]) -> Option<Result<Arguments, clap::Error>> {
    let named = line
        .iter()
        .skip(1)
        .find_map(|word| Command::alone(word.to_str()?));
    let root = clap::Command::new("treekeeper")
        .version(env!("CARGO_PKG_VERSION"))
        .long_version(VERSION);
    let mut root = Global::augment_args(root);
    if let Some(add) = named {
        root = add(root);
    }
    match root.try_get_matches_from(line) {
        Ok(matches) => Arguments::from_arg_matches(&matches).ok().map(Ok),
        Err(answer) if answer.kind() == ErrorKind::DisplayVersion => Some(Err(answer)),
        Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    /// The quick path gives the same result as clap, and leaves to clap what it rejects.
    #[test]
    fn the_quick_way_reads_the_same() {
        let lines = [
            "--version",
            "-V",
            "",
            "--help",
            "help sync",
            "sync",
            "sync --help",
            "sync --version",
            "sync --dry-run --json -z h:1",
            "--json -z h:1 sync --dry-run",
            "--url sync plan",
            "--url plan sync",
            "sync plan",
            "snyc",
            "sync --nonsense",
            "--verbose sync --quiet",
            "status --json=yes",
            "config show --json",
            "--json config show",
            "config",
            "lock break --yes",
            "get /sync x",
            "import sync plan",
            "explain sync",
        ];
        let mut quick = 0;
        for line in lines {
            let words: Vec<OsString> = ["treekeeper"]
                .into_iter()
                .chain(line.split_whitespace())
                .map(OsString::from)
                .collect();
            let whole = |read: Result<Arguments, clap::Error>| match read {
                Ok(arguments) => format!("{arguments:?}"),
                Err(error) => error.render().to_string(),
            };
            if let Some(read) = quickly(&words) {
                quick += 1;
                assert_eq!(whole(read), whole(Arguments::try_parse_from(&words)), "{line}");
            }
        }
        assert!(quick >= 8, "{quick}");
    }
}
