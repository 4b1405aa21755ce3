//! The logins that users have ended before their expiry, shared among the replicas until they would have expired.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use treekeeper_reconciler::LOGOUTS_PATH;
use treekeeper_session::{Session, SessionOptions, ZkError};
use treekeeper_sync::exchange::{Client, create_own};
use treekeeper_sync::operation::Timestamp;

/// The most logouts that are kept; those that expire first are dropped.
const LOGOUTS_MAX: usize = 10_000;

/// The ids of ended logins; each begins with its expiry in seconds since 1970 and a hyphen. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Logouts(Arc<Mutex<BTreeSet<String>>>);

impl Logouts {
    /// Returns whether a login was ended.
    pub fn contains(&self, id: &str) -> bool {
        self.lock().contains(id)
    }

    /// Ends a login here at once, and on the other replicas through ZooKeeper.
    pub(super) async fn add(&self, id: String, connection: &SessionOptions) -> Result<(), ZkError> {
        self.extend([id.clone()]);
        let session = Session::open(connection).await?;
        create_own(&session, &format!("{LOGOUTS_PATH}/{id}"), b"").await?;
        self.read(&session).await?;
        for old in session.children(LOGOUTS_PATH).await? {
            if self.lock().first().is_none_or(|first| old < *first) {
                session.delete(&format!("{LOGOUTS_PATH}/{old}")).await?;
            }
        }
        session.close().await;
        Ok(())
    }

    /// Adds the logouts of the other replicas.
    pub(super) async fn read(&self, session: &Session) -> Result<(), ZkError> {
        self.extend(session.children(LOGOUTS_PATH).await?);
        Ok(())
    }

    fn extend(&self, ids: impl IntoIterator<Item = String>) {
        let mut all = self.lock();
        let now = Timestamp::now().as_second().to_string();
        all.extend(ids);
        // Times of ten digits sort as text.
        while all.len() > LOGOUTS_MAX || all.first().is_some_and(|first| *first < now) {
            all.pop_first();
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<String>> {
        // No thread panics while holding the lock.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
