//! Applies the gates of health verdicts and stages to a command's request.

use treekeeper_core::model::Intent;
use treekeeper_core::operation::Mode;

use super::global::Global;
use super::runtime::block_on;
use crate::app::request::SyncRequest;
use crate::app::session::on_writing_session;
use crate::app::settings::Settings;
use crate::app::{Problem, admission};

/// Adds the gates to a request; without `[health]` and stages, it reads nothing.
///
/// # Errors
/// The cluster's verdicts or the branch cannot be read.
pub fn admit(
    global: &Global,
    settings: &Settings,
    request: &mut SyncRequest,
    mode: Mode,
) -> Result<(), Problem> {
    if settings.health()?.is_none() {
        return Ok(());
    }
    let connection = settings.connection()?;
    let ledger = block_on(on_writing_session(&connection, async |session| {
        admission::ledger_before(session, request, mode).await
    }))?;
    match (settings.stage(), request.intent) {
        (None, _) => admission::without_failed(request, &ledger),
        (Some(_), Intent::Rollback) => admission::only_back(request, &ledger),
        (Some(_), Intent::Deploy | Intent::Repair) => {
            let (fleet, name) = (global.fleet()?, settings.cluster_name());
            block_on(async |cancel| admission::after_survey(request, &fleet, &name, &cancel).await)?;
        }
    }
    Ok(())
}
