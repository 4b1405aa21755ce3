//! Reads and writes saved plans. A plan file is written atomically, is readable only by its owner, and is read with a
//! size limit.

use std::fs::File;
use std::path::Path;

use treekeeper_config::file_error::FileError;
use treekeeper_config::private_file::{random_key, replace};
use treekeeper_config::text_file::{clean_text, read_at_most, too_large};
use treekeeper_model::code::Code;
use treekeeper_model::remedy::FileRemedy;
use treekeeper_model::{Problem, printable, utc};
use treekeeper_plan::saved::{self, SavedOptions, SavedPlan, SavedPlanMetadata};
use treekeeper_sync::operation::{Receipt, Timestamp};
use treekeeper_sync::remedies;

use super::syncer::Syncer;

/// A larger file is not the plan of a tree within the limits.
const BYTES_MAX: usize = 1 << 30;

/// Writes the plan of `receipt`, which `syncer` made, to `file`, replacing it if it exists.
///
/// # Errors
/// Fails if the receipt has no plan, or the directory cannot be written to.
pub fn write(
    file: &Path,
    receipt: &Receipt,
    syncer: &Syncer,
    options: SavedOptions,
    now: Timestamp,
) -> Result<(), Problem> {
    let no_plan = || Problem::error("there is no plan to save");
    let plan = receipt.plan.as_ref().ok_or_else(no_plan)?;
    let base = receipt.preview.base.as_ref().ok_or_else(no_plan)?;
    let revision = receipt.revision.as_ref().ok_or_else(no_plan)?;

    // Refuse a plan from another branch than the cluster follows. A saved plan names only its commit, so
    // `apply` could not repeat this check.
    if let Some(blocker) = receipt
        .blockers
        .iter()
        .find(|blocker| blocker.code() == Code::OTHER_BRANCH)
    {
        return Err(Problem::refused(format!("{blocker}; no plan was saved"))
            .with_code(blocker.code())
            .with_remedy(blocker.remedy()));
    }

    let refused_by: Vec<String> = receipt.blockers.iter().map(ToString::to_string).collect();
    let saving = SavedPlanMetadata {
        treekeeper: env!("CARGO_PKG_VERSION"),
        at: &utc(now),
        by: &syncer.actor,
        zookeeper: &syncer.connection.connect,
        revision,
        base,
        options,
        refused_by: &refused_by,
        // Secret values are saved only as hashes under this key.
        key: random_key(),
        secret_names: &syncer.policy.rules.secret_names,
    };

    let mut text = String::new();
    // Writing to a String cannot fail.
    let _ = saved::write(&mut text, plan, &saving);
    if text.len() > BYTES_MAX {
        return Err(FileError::writing(file, too_large(BYTES_MAX)).into());
    }
    replace(file, text.as_bytes()).map_err(|error| {
        Problem::from(FileError::writing(file, error)).with_remedy(FileRemedy::SavePlanElsewhere)
    })
}

/// Reads a saved plan.
///
/// # Errors
/// Fails if the file cannot be read, is not a plan, was edited, or is from another release.
pub fn read(file: &Path) -> Result<SavedPlan, Problem> {
    let unreadable = |error| {
        Problem::from(FileError::doing("read the plan", file, error))
            .with_code(Code::PLAN_FILE)
            .with_remedy(FileRemedy::NamePlan)
    };
    let bytes = File::open(file).and_then(|opened| read_at_most(opened, BYTES_MAX));
    let text = bytes.and_then(clean_text).map_err(unreadable)?;
    SavedPlan::read(&text).map_err(|fault| {
        let why = remedies::saved_fault(&fault);
        Problem::error(format!("cannot apply {}: {why}", shown(file)))
            .with_code(Code::PLAN_FILE)
            .with_remedy(fault.remedy())
    })
}

/// Refuses a plan for other servers than those of `syncer`.
///
/// # Errors
/// Fails if the connection strings differ.
pub(crate) fn check_servers(saved: &SavedPlan, syncer: &Syncer) -> Result<(), Problem> {
    let theirs = &saved.zookeeper;
    let ours = &syncer.connection.connect;
    if theirs == ours {
        return Ok(());
    }
    let made_for = format!(
        "the plan was created for {}, but the current connection string is {}",
        printable(theirs),
        printable(ours)
    );
    Err(Problem::error(made_for).with_code(Code::PLAN_FILE).with_hint(
        "pass the plan's servers with `--zookeeper`, or create a new plan with `treekeeper \
             plan --out FILE`",
    ))
}

fn shown(file: &Path) -> String {
    printable(&file.display().to_string()).into_owned()
}
