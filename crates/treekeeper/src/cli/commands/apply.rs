//! `apply`: applies exactly a plan that `plan --out` saved, or nothing.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use treekeeper_app::deploy::plan_file;
use treekeeper_model::Problem;
use treekeeper_report::hint::Scope;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Deployer;
use treekeeper_sync::remedies::Command;

use crate::cli::action::Reason;
use crate::cli::client::call;
use crate::cli::global::Global;
use crate::cli::hints;
use crate::cli::in_clone::{self, Clusters, Purpose};
use crate::cli::overrides::{OverrideArgs, TakesOverrides};
use crate::cli::wait::WaitArgs;

const EXAMPLES: &str = "Examples:
  # Save a plan for review
  treekeeper plan --out plan.json
  # Apply exactly that plan, or nothing
  treekeeper apply plan.json";

/// Apply a plan that `plan --out` saved
///
/// This command applies exactly the saved operations, and only if nothing has changed since the plan was
/// saved.
///
/// `apply` has the same gates and lock as `sync`. While it holds the lock, it plans the saved commit again
/// and compares the two plans. The new plan supplies the secrets that the file omits. If a znode, /hosts or
/// treekeeper's state has changed, `apply` lists every change, writes nothing, and exits with 7.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ApplyArgs {
    /// Plan file written by `plan --out`
    file: PathBuf,
    #[command(flatten)]
    flags: OverrideArgs<ApplyArgs>,
    #[command(flatten)]
    wait: WaitArgs,
    #[command(flatten)]
    why: Reason,
}

impl TakesOverrides for ApplyArgs {
    const COMMAND: Deployer = Deployer::Apply;
}

/// Applies the plan and returns the exit code: 7 if it is stale.
pub fn run(global: &Global, options: &ApplyArgs) -> Result<Exit, Problem> {
    let overrides = &options.flags.overrides;
    hints::add(|reader| reader.set_plan_file(options.file.display().to_string()));
    hints::add(|reader| reader.add(Scope::Apply, "--reason", options.why.reason.as_ref()));
    hints::add(|reader| options.wait.add_to(reader, Scope::Apply));
    let saved = Arc::new(plan_file::read(&options.file)?);
    let revision = Some(saved.revision.as_str());
    let global =
        &in_clone::locally_with_revision(global, Clusters::Selected, Purpose::Write, revision)?.global;
    let service = global
        .service()?
        .waiting(overrides.lock_wait_ms.map(Duration::from_millis));
    let reason = options.why.reason.as_deref();
    let performed = call(global, async |updates, cancel| {
        service.apply(saved, overrides, reason, updates, cancel).await
    })?;
    options
        .wait
        .conclude(global, &service, &performed, Command::Apply)
}
