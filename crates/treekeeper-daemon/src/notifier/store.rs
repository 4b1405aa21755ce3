//! The outbox in its znode, as this replica last read or wrote it.

use treekeeper_report::notification::{OUTBOX_PATH, Outbox};
use treekeeper_session::{Session, SessionOptions, ZkError};
use treekeeper_sync::exchange::{Client, Fault, ReadNode, UPDATE_TRIES_MAX, update_own};

/// An outbox and the session that reads and writes it.
pub(super) struct Store {
    session: Session,
    outbox: Outbox,
}

impl Store {
    /// Reads the outbox on a separate session, so that delays on the daemon's session delay no message.
    pub(super) async fn open(options: &SessionOptions) -> Result<Store, ZkError> {
        let session = Session::open(options).await?;
        let outbox = parsed(session.get(OUTBOX_PATH).await?);
        Ok(Store { session, outbox })
    }

    /// Changes the outbox; `change` is called again with the stored outbox, which another replica may have written.
    pub(super) async fn change(&mut self, mut change: impl FnMut(&mut Outbox)) -> Result<(), ZkError> {
        let mut changed = |old: &Outbox| {
            let mut new = old.clone();
            change(&mut new);
            (new != *old).then_some(new)
        };
        if changed(&self.outbox).is_none() {
            return Ok(());
        }
        let updated = update_own(&self.session, OUTBOX_PATH, async |node| {
            let old = parsed(node);
            let new = changed(&old);
            let data = new.as_ref().map(Outbox::data);
            Ok::<_, ZkError>((new.unwrap_or(old), data))
        });
        self.outbox = updated.await?.ok_or_else(|| {
            self.session.error_of(Fault::Contended {
                action: "writing",
                path: OUTBOX_PATH.to_owned(),
                tries: UPDATE_TRIES_MAX,
            })
        })?;
        Ok(())
    }

    pub(super) fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    pub(super) async fn close(self) {
        self.session.close().await;
    }
}

fn parsed(node: Option<ReadNode>) -> Outbox {
    node.map(|node| Outbox::read(&node.data)).unwrap_or_default()
}
