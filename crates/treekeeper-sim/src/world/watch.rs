//! What watches hear. Persistent recursive ones report every path that was written while their client was connected.

use std::cell::Cell;
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll};

use super::network::State;
use super::{ClientId, Inner, World};

/// One client's watches on the entire tree; they end with its session.
#[derive(Clone, Copy, Debug)]
pub struct Watch {
    client: ClientId,
    /// The connection that it was on.
    epoch: u64,
    /// How much of what was written it has heard.
    heard: usize,
}

/// What was written since a client asked last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct News {
    pub paths: Vec<String>,
    /// Whether the connection was broken, so that something may be missing.
    pub is_broken: bool,
}

/// A watch on one znode.
pub struct OneShot(Rc<Cell<bool>>);

/// What the world knows of a [`OneShot`].
pub(super) struct Watcher {
    client: ClientId,
    /// Without one, it fires when the client has reconnected.
    path: Option<String>,
    is_written: bool,
    is_fired: Weak<Cell<bool>>,
}

impl Future for OneShot {
    type Output = ();

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<()> {
        if self.0.get() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

impl Inner {
    /// Notes that a znode was written.
    pub(super) fn report_write(&mut self, path: &str) {
        for watcher in &mut self.watchers {
            watcher.is_written |= watcher.path.as_deref() == Some(path);
        }
    }

    /// Fires the watches that are due, and wakes their processes.
    pub(super) fn fire_watches(&mut self, reconnected: Option<ClientId>) {
        for watcher in std::mem::take(&mut self.watchers) {
            let Some(is_fired) = watcher.is_fired.upgrade() else {
                continue;
            };
            let client = &self.clients[watcher.client.0];
            let is_due =
                watcher.is_written || (watcher.path.is_none() && reconnected == Some(watcher.client));
            if client.state == State::Ended || (is_due && client.state == State::Connected) {
                is_fired.set(true);
                self.wake(client.owner);
            } else {
                self.watchers.push(watcher);
            }
        }
    }
}

impl Watch {
    /// Returns whether it is on the session of this client.
    pub fn is_of(&self, client: ClientId) -> bool {
        self.client == client
    }
}

impl World {
    /// Watches one znode, or without a path the client's connection. It also fires when the session ends.
    pub fn watch_once(&self, client: ClientId, path: Option<&str>) -> OneShot {
        let is_fired = Rc::new(Cell::new(self.is_ended(client)));
        let watcher = Watcher {
            client,
            path: path.map(str::to_owned),
            is_written: false,
            is_fired: Rc::downgrade(&is_fired),
        };
        self.with(|inner| inner.watchers.push(watcher));
        OneShot(is_fired)
    }

    /// Watches the entire tree.
    pub fn watch(&self, client: ClientId) -> Watch {
        self.with(|inner| Watch {
            client,
            epoch: inner.clients[client.0].epoch,
            heard: inner.written.get_or_insert_default().len(),
        })
    }

    /// Returns what was written since a client asked last, whether it has heard of it or not; `None` if its connection has
    /// broken since.
    pub fn written_since(&self, watch: &Watch) -> Option<Vec<String>> {
        self.with(|inner| {
            let client = &inner.clients[watch.client.0];
            let is_same = client.state == State::Connected && client.epoch == watch.epoch;
            let written = inner.written.get_or_insert_default();
            is_same.then(|| written[watch.heard..].to_vec())
        })
    }

    /// Returns what was written since this was asked last; nothing while there is no connection.
    pub fn news(&self, watch: &mut Watch) -> News {
        self.with(|inner| {
            let client = &inner.clients[watch.client.0];
            if client.state != State::Connected {
                return News::default();
            }
            let written = inner.written.get_or_insert_default();
            let is_broken = client.epoch != watch.epoch;
            let paths = written[watch.heard..].to_vec();
            (watch.epoch, watch.heard) = (client.epoch, written.len());
            News { paths, is_broken }
        })
    }
}
