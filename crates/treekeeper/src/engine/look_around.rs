//! What is asked of the servers once an operation has ended, for its receipt. No failure here changes the outcome.

use treekeeper_core::code::Code;
use treekeeper_core::model::backup::BACKUPS_PATH;
use treekeeper_core::model::{SharedBytes, ZnodePath};
use treekeeper_core::operation::Unsaved;
use treekeeper_core::operation::{Failure, Op, Receipt, Restricted};
use treekeeper_core::plan::{Change, Plan};

use crate::zk::{self, Session};

/// Says in a plan that is shown if an ACL forbids its backup.
pub(super) async fn foresee_backup(session: &Session, receipt: &mut Receipt) {
    let Some(backup) = receipt.backup.as_mut().filter(|backup| backup.znodes > 0) else {
        return;
    };
    let path = match zk::list_backups(session).await {
        Ok(None) => ZnodePath::fixed(BACKUPS_PATH),
        _ => ZnodePath::fixed(BACKUPS_PATH).join("part"),
    };
    let probe = Plan {
        changes: vec![Change::Create {
            path,
            data: SharedBytes::default(),
        }],
        ..Plan::default()
    };
    if let Some(denial) = zk::denied(session, &probe).await.unwrap_or_default().first() {
        backup.not_saved += std::mem::take(&mut backup.znodes);
        backup.reason = Some(Unsaved::Unwritable(format!("ZooKeeper denies {denial}")));
        receipt.warnings.extend(backup.warning());
    }
}

/// Notes that hosts are missing. Only how long they are missed depends on it, and the next refused sync tries again.
pub(super) async fn note_missed(session: &Session, notes: Vec<Op>) {
    if !notes.is_empty() {
        let noted = zk::write_once(session, notes).await;
        tracing::debug!("recorded missing hosts: {noted:?}");
    }
}

/// Returns the failure that the servers drop requests as large as the largest of a plan, if that is why its
/// connections broke.
pub(super) async fn dropped(session: &Session, receipt: &Receipt) -> Option<Failure> {
    let bytes = receipt.batches.iter().map(|batch| batch.bytes).max()?;
    let is_taken = zk::takes_bytes(session, bytes).await.unwrap_or(true);
    (!is_taken).then(|| {
        Failure::new(format!(
            "the servers drop requests of {bytes} bytes, the size of a transaction in this plan"
        ))
        .with_code(Code::REQUEST_DROPPED)
        .with_hint("lower `transaction_bytes` in [limits], or raise jute.maxbuffer on every server")
    })
}

/// Returns which new znodes of a plan would not be open to everybody; nothing if that can't be read, since the
/// plan is right without it.
pub(super) async fn restricted(session: &Session, receipt: &Receipt) -> Vec<Restricted> {
    let Some(plan) = &receipt.plan else {
        return Vec::new();
    };
    let found = zk::restricted(session, plan).await;
    found.unwrap_or_else(|error| {
        tracing::debug!("cannot determine the ACLs of new znodes: {error}");
        Vec::new()
    })
}
