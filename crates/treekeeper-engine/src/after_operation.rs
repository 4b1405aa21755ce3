//! Requests to the servers after an operation has ended, mostly to complete its receipt. Their failures do not change
//! the outcome.

use treekeeper_model::backup::BACKUPS_PATH;
use treekeeper_model::{Phrase, SharedBytes, ZnodePath};
use treekeeper_plan::{Change, Plan};
use treekeeper_session::{self as zk, Session};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Mode, Op, Outcome, Receipt, Restricted, Unsaved};

/// Completes a preview whose backup an ACL would deny. `refusing` is its mode if the real operation needs that backup.
pub(super) async fn check_backup_access(session: &Session, receipt: &mut Receipt, refusing: Option<Mode>) {
    let Some(backup) = receipt.backup.as_mut().filter(|backup| backup.znodes > 0) else {
        return;
    };

    // The first backup creates the directory, and later ones create znodes inside it.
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

    let Some(denial) = zk::denied(session, &probe)
        .await
        .unwrap_or_default()
        .into_iter()
        .next()
    else {
        return;
    };
    let why = Unsaved::Unwritable(format!("ZooKeeper denies {denial}"));
    let blocker = Blocker::NoBackup {
        znodes: backup.znodes,
        why: why.to_string(),
        is_too_large: false,
    };
    backup.not_saved += std::mem::take(&mut backup.znodes);
    backup.reason = Some(why);

    // A client that may not write the plan either only reads, and the syncer may have the access that it lacks.
    let is_syncer = match &receipt.plan {
        Some(plan) => {
            zk::denied(session, plan)
                .await
                .is_ok_and(|denied| denied.is_empty())
                && !zk::is_reader(session).await
        }
        None => false,
    };
    match refusing.filter(|_| is_syncer) {
        Some(Mode::Plan) => receipt.blockers.push(blocker),
        Some(Mode::DryRun | Mode::Apply) => receipt.outcome = Outcome::Refused(vec![blocker]),
        None => receipt.warnings.extend(backup.warning().map(Phrase::from)),
    }
}

/// Records that hosts are missing. Errors are ignored: only the time for which a host counts as missing depends on the
/// record, and the next refused sync tries again.
pub(super) async fn note_missed(session: &Session, notes: Vec<Op>) {
    if !notes.is_empty() {
        let noted = zk::write_once(session, notes).await;
        tracing::debug!("recorded missing hosts: {noted:?}");
    }
}

/// Returns the new znodes of a plan that would not be open to every client. Returns none if the ACLs can't be read,
/// since the plan is correct without them.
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
