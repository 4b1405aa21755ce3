//! Re-exports the core's audit log, and writes entries for callers that have no session.

use treekeeper_controller::Runtime;
use treekeeper_controller::store::audit::in_time;
pub use treekeeper_controller::store::audit::record;
pub(crate) use treekeeper_controller::store::audit::{
    action, log, new_entry, record_or_warn, record_unless_foreign,
};
use treekeeper_model::Problem;
use treekeeper_report::audit::AuditEntry;
use treekeeper_session::runtime::Tokio;
use treekeeper_session::{Session, SessionOptions};

/// Returns the id of a new action.
pub fn new_id() -> String {
    Tokio.new_id()
}

/// Appends an entry on a session of its own.
///
/// # Errors
/// See [`record`].
pub(crate) async fn record_at(connection: &SessionOptions, entry: &AuditEntry) -> Result<(), Problem> {
    let session = in_time(&Tokio, Session::open(connection)).await?;
    let recorded = record_unless_foreign(&session, entry).await;
    session.close().await;
    recorded
}
