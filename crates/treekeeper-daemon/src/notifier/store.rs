//! The outbox in its znode, as this replica last read or wrote it.

use treekeeper_controller::store::records;
use treekeeper_model::Problem;
use treekeeper_report::notification::Outbox;
use treekeeper_session::{Session, SessionOptions};

/// An outbox and the session that reads and writes it.
pub(super) struct Store {
    session: Session,
    outbox: Outbox,
}

impl Store {
    /// Reads the outbox on a separate session, so that delays on the daemon's session delay no message.
    pub(super) async fn open(options: &SessionOptions) -> Result<Store, Problem> {
        let session = Session::open(options).await?;
        let outbox = records::update(&session, |_: &mut Outbox| {}).await?;
        Ok(Store { session, outbox })
    }

    /// Changes the outbox; `change` is called again with the stored outbox, which another replica may have written.
    pub(super) async fn change(&mut self, mut change: impl FnMut(&mut Outbox)) -> Result<(), Problem> {
        let mut changed = self.outbox.clone();
        change(&mut changed);
        if changed != self.outbox {
            self.outbox = records::update(&self.session, change).await?;
        }
        Ok(())
    }

    pub(super) fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    pub(super) async fn close(self) {
        self.session.close().await;
    }
}
