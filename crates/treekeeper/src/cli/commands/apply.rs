//! `apply`: applies exactly a plan that `plan --out` saved, or nothing.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use treekeeper_core::action::Overrides;
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::hint::Scope;

use crate::app::Problem;
use crate::app::deploy::plan_file;
use crate::cli::action::Reason;
use crate::cli::client::call;
use crate::cli::flags::{LockWait, OnDriftArgs};
use crate::cli::global::Global;
use crate::cli::hints;
use crate::cli::output::{JsonReceipt, print_performed};

const EXAMPLES: &str = "Examples:
  # Save a plan for review
  treekeeper plan --out plan.json
  # Apply exactly that plan, or nothing
  treekeeper apply plan.json";

/// Apply a plan that `plan --out` saved
///
/// It applies exactly the saved operations, and only if nothing has changed since.
///
/// It passes the same gates and takes the same lock as a sync. Under the lock, it plans the saved commit again,
/// which supplies the secrets that the file omits, and compares the two plans. If a znode, /hosts or treekeeper's
/// state has changed, it lists every change, writes nothing, and exits with 7.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ApplyArgs {
    /// Plan file written by `plan --out`
    file: PathBuf,
    /// Override ALL STOP and unconverged hosts; never overrides the lock, the delete limit, the history check or a
    /// stale plan
    #[arg(short, long)]
    force: bool,
    #[command(flatten)]
    on_drift: OnDriftArgs,
    #[command(flatten)]
    lock_wait: LockWait,
    /// Allow this plan to delete up to N znodes
    #[arg(long, value_name = "N")]
    allow_delete: Option<usize>,
    /// Allow a commit that does not descend from the deployed one
    #[arg(long)]
    allow_rewind: bool,
    /// Take over a tree that was managed with another repository, --path, --overlay or lock style
    #[arg(long)]
    adopt: bool,
    /// Allow deleting this Solr configset, its solrconfig.xml or its schema while a collection uses it; repeatable
    #[arg(long, value_name = "NAME")]
    remove_configset: Vec<String>,
    /// Deploy a schema that breaks the indexes of this Solr configset, which you then rebuild; repeatable
    #[arg(long, value_name = "CONFIGSET")]
    allow_reindex: Vec<String>,
    #[command(flatten)]
    why: Reason,
}

/// Applies the plan and returns the exit code: 7 if it is stale.
pub fn run(global: &Global, options: &ApplyArgs) -> Result<Exit, Problem> {
    let overrides = Overrides {
        force: options.force,
        adopt: options.adopt,
        allow_reindex: options.allow_reindex.clone(),
        remove_configset: options.remove_configset.clone(),
        allow_rewind: options.allow_rewind,
        allow_delete: options.allow_delete,
        on_drift: options.on_drift.asked,
        ..Overrides::default()
    };
    hints::add(|reader| reader.set_plan_file(options.file.display().to_string()));
    hints::add(|reader| reader.add(Scope::Command("apply"), "--reason", options.why.reason.as_ref()));
    let service = global.service()?.waiting(options.lock_wait.duration());
    let saved = Arc::new(plan_file::read(&options.file)?);
    let reason = options.why.reason.as_deref();
    let performed = call(global, async |updates, cancel| {
        service.apply(saved, &overrides, reason, updates, cancel).await
    })?;
    print_performed(global, &performed, JsonReceipt::Print)
}
