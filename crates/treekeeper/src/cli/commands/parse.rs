//! `parse`: one tree file as JSON, for editors.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use treekeeper_app::files::source_file::{rules_for, source_file};
use treekeeper_model::Problem;
use treekeeper_report::reply::{Nothing, Reply};
use treekeeper_status::outcome::exit::Exit;
use treekeeper_treefile as treefile;

use crate::cli::global::Global;
use crate::cli::reply;
use crate::cli::stdout::print_bytes;

/// Print a tree file as JSON
#[derive(Debug, Args)]
pub struct ParseArgs {
    /// Tree file, or - for standard input
    file: PathBuf,
}

/// Prints one parsed file as JSON.
pub fn run(global: &Global, options: &ParseArgs) -> Result<Exit, Problem> {
    let settings = global.settings_without_cluster()?;
    let source = source_file(&options.file, std::io::stdin().lock(), &settings.read_limits())?;
    let rules = rules_for(&source, settings.rules(), &settings.read_limits())?;
    let (tree, found) = treefile::parse_with(Arc::new(source), &rules.parse_limits, &rules.files);
    if !found.is_empty() {
        return reply::print_invalid(global, &found, settings.secret_names(), "");
    }
    let json = treefile::to_json(&tree);
    if global.json {
        reply::print_with(&Reply::ok(Nothing {}), "tree", &json)?;
    } else {
        print_bytes(format!("{json}\n").as_bytes())?;
    }
    Ok(Exit::Done)
}
