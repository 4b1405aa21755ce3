//! The rendering of a plan and its outcome as text and JSON. The Markdown comment is in `markdown`.
//!
//! The output is streamed, so a plan of a million changes is never one string.

use std::fmt::{self, Write};

use treekeeper_model::printable_json;
use treekeeper_plan::display::write_plan;
use treekeeper_plan::json::{PlanAnnotations, write_plan_with};
use treekeeper_plan::{Batch, DisplayOptions, LastWrite, Plan, Secrets, Style};
use treekeeper_sync::operation::Receipt;
use treekeeper_sync::remedies::{ORPHANS_GO_BY, REST_SHOWN_BY, orphans_go_by};

use crate::base::BaseReport;
use crate::ending::Ending;
use crate::follow_up::planned_reloads;
use crate::snapshot::SnapshotReport;

/// The options for rendering the plan of a receipt.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PlanView<'a> {
    /// How values that look secret are shown.
    pub secrets: Secrets<'a>,
    /// The characters of a value that are shown; `None` shows all of it.
    pub value_width: Option<usize>,
    /// Whether the plan shows drift of the live tree: then the last write of each znode is shown too.
    pub is_drift: bool,
    /// The snapshot that was planned over, if it was not the live tree.
    pub snapshot: Option<&'a SnapshotReport>,
    /// The merge base that was planned against instead of a cluster.
    pub base: Option<&'a BaseReport>,
    /// The working tree that was planned instead of a commit.
    pub directory: Option<&'a str>,
    /// How many items of each list are in the JSON; `None` for all.
    pub items_max: Option<usize>,
}

impl PlanView<'_> {
    /// Returns the last write of each znode that the plan changes, if it is to be shown.
    pub(crate) fn last_writes<'r>(&self, receipt: &'r Receipt) -> &'r [Option<LastWrite>] {
        if self.is_drift {
            &receipt.checks.last_writes
        } else {
            &[]
        }
    }
}

/// Writes an operation's plan as text.
pub(crate) fn write_text(
    out: &mut impl Write,
    receipt: &Receipt,
    view: &PlanView<'_>,
    style: Style,
) -> fmt::Result {
    let nothing = Plan::default();
    let plan = receipt.plan.as_deref().unwrap_or(&nothing);
    let options = DisplayOptions {
        is_drift: view.is_drift,
        last_writes: view.last_writes(receipt),
        origins: receipt.preview.origins.as_ref(),
        value_width: view.value_width,
        style,
        orphans_go_by: orphans_go_by(&receipt.checks.allow_from_git),
        ..options(view.secrets)
    };
    write_plan(out, plan, &receipt.writes.batches, &options)?;
    planned_reloads(&receipt.checks.reloads).map_or(Ok(()), |sentence| writeln!(out, "{sentence}"))
}

/// Writes a plan, to be applied as `batches`, as coloured text.
pub fn write_changes(
    out: &mut impl Write,
    plan: &Plan,
    batches: &[Batch],
    secrets: Secrets<'_>,
) -> fmt::Result {
    write_plan(out, plan, batches, &options(secrets))
}

/// Writes the changes of an applied plan as text.
pub(crate) fn write_done(
    out: &mut impl Write,
    plan: &Plan,
    view: &PlanView<'_>,
    style: Style,
) -> fmt::Result {
    let options = DisplayOptions {
        is_done: true,
        value_width: view.value_width,
        style,
        ..options(view.secrets)
    };
    write_plan(out, plan, &[], &options)
}

/// Returns the display options for a terminal.
fn options(secrets: Secrets<'_>) -> DisplayOptions<'_> {
    DisplayOptions {
        style: Style::Ansi,
        secrets,
        orphans_go_by: ORPHANS_GO_BY,
        rest_shown_by: REST_SHOWN_BY,
        ..DisplayOptions::default()
    }
}

/// Writes an operation's outcome and its plan as JSON.
pub(crate) fn write_json(out: &mut impl Write, receipt: &Receipt, view: &PlanView<'_>) -> fmt::Result {
    let ending = Ending {
        snapshot: view.snapshot.cloned(),
        base: view.base.cloned(),
        directory: view.directory.map(str::to_owned),
        ..Ending::of_command(receipt)
    };
    // Going through a value sorts the keys.
    let head = serde_json::to_value(ending).map_err(|_| fmt::Error)?.to_string();
    let head = printable_json(head.trim_end_matches('}'));
    write!(out, "{head},\n\"plan\":")?;
    match &receipt.plan {
        Some(plan) => {
            let about = PlanAnnotations {
                last_writes: view.last_writes(receipt),
                origins: receipt.preview.origins.as_ref(),
                items_max: view.items_max,
            };
            write_plan_with(out, plan, &receipt.writes.batches, about, view.secrets)?;
        }
        None => out.write_str("null")?,
    }
    out.write_str("}\n")
}

/// Returns a receipt as `--json` prints it.
pub fn masked_json(receipt: &Receipt) -> String {
    let view = PlanView {
        secrets: Secrets::Masked(&receipt.secrets),
        value_width: None,
        is_drift: false,
        snapshot: None,
        base: None,
        directory: None,
        items_max: None,
    };
    let mut json = String::new();
    // Writing to a String cannot fail.
    let _ = write_json(&mut json, receipt, &view);
    json
}
