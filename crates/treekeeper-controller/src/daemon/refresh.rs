//! Requests for a new observation, by which a client sees its own write in the published status.

use crate::signal::{Receiver, Signal};

/// The numbered requests for an observation of one cluster. Clones share them.
#[derive(Clone, Default)]
pub struct Refreshes {
    requested: Signal<u64>,
    published: Signal<u64>,
}

impl Refreshes {
    /// Waits until the daemon has published an observation that began after this call. The caller must bound the wait,
    /// since the cluster may be unreachable.
    pub async fn refresh(&self) {
        let mut published = self.published.subscribe();
        self.requested.modify(|number| *number += 1);
        let number = self.newest();
        while *published.take() < number {
            published.changed().await;
        }
    }

    pub(super) fn subscribe(&self) -> Receiver<u64> {
        self.requested.subscribe()
    }

    /// Returns the newest request, which an observation that begins now serves.
    pub(super) fn newest(&self) -> u64 {
        *self.requested.get()
    }

    pub(super) fn is_pending(&self) -> bool {
        self.newest() > *self.published.get()
    }

    /// Ends the waits of the requests up to `number`.
    pub(super) fn note_published(&self, number: u64) {
        self.published
            .modify(|published| *published = number.max(*published));
    }
}
