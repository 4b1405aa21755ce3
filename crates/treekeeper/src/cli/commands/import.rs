//! `import`: imports one tree file at a path.

use std::path::PathBuf;

use clap::Args;
use treekeeper_app::authoring::edit::{ImportRequest, ImportedTree, graft, import, import_place};
use treekeeper_app::files::source_file::{rules_for, source_file};
use treekeeper_model::Problem;
use treekeeper_report::diagnostics::NOTHING_WRITTEN;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::edit::edit;
use crate::cli::flags::EditArgs;
use crate::cli::global::Global;
use crate::cli::{reply, say};

/// Load one tree file into the cluster, without git
///
/// The properties in the file replace all existing properties of each imported znode. Reserved top-level
/// znodes, such as /hosts in the export of a whole cluster, are skipped. A new znode that `export` has marked as
/// closed is restricted to treekeeper's identity if anyone could read it otherwise.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// Tree file, or - for standard input
    file: PathBuf,
    /// Existing parent znode for the imported tree
    #[arg(long, value_name = "PATH", default_value = "/")]
    at: String,
    /// Delete descendants of the imported znodes that the file does not define
    #[arg(long)]
    trim: bool,
    /// Show the plan without applying it
    #[arg(short, long)]
    dry_run: bool,
    #[command(flatten)]
    flags: EditArgs,
    /// Allow this plan to delete up to N znodes
    #[arg(long, value_name = "N")]
    allow_delete: Option<usize>,
}

/// Imports one tree file.
pub fn run(global: &Global, options: &ImportArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let service = options.flags.service(&settings)?;
    let base = import_place(&options.at)?;

    let source = source_file(&options.file, std::io::stdin().lock(), &settings.read_limits())?;
    // Load the value files that the tree file references, and build the graft: the desired tree that the file
    // defines below `base`.
    let rules = rules_for(&source, settings.rules(), &settings.read_limits())?;
    let ImportedTree { graft, skipped } = match graft(source, &base, &rules) {
        Ok(tree) => tree,
        Err(found) => return reply::print_invalid(global, &found, settings.secret_names(), NOTHING_WRITTEN),
    };

    if !skipped.is_empty() {
        let skipped = Vec::from_iter(skipped).join(", ");
        say::warning(&format!("reserved top-level znodes are not imported: {skipped}"));
    }

    let request = ImportRequest {
        base,
        trim: options.trim,
        dry_run: options.dry_run,
        allow_delete: options.allow_delete,
    };
    let job = import(service.syncer()?, graft, request);
    edit(global, service, job)
}
