//! What watches hear. Persistent recursive ones report every path that was written while their client was connected.

use std::cell::Cell;
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};

use super::network::State;
use super::{ClientId, Due, Inner, World};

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
pub struct OneShot(Rc<Trigger>);

#[derive(Default)]
struct Trigger {
    is_fired: Cell<bool>,
    waker: Cell<Option<Waker>>,
}

/// What the world knows of a [`OneShot`].
pub(super) struct Watcher {
    client: ClientId,
    /// Without one, it fires when the client has reconnected.
    path: Option<String>,
    /// Set if it also fires at any write, and when this connection breaks.
    connection: Option<u64>,
    is_written: bool,
    trigger: Weak<Trigger>,
}

impl Future for OneShot {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.0.waker.set(Some(context.waker().clone()));
        if self.0.is_fired.get() {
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
            let is_watched = watcher.connection.is_some() || watcher.path.as_deref() == Some(path);
            watcher.is_written |= is_watched && self.clients[watcher.client.0].cluster == self.cluster;
        }
    }

    /// Fires the watches that are due, and wakes their processes.
    pub(super) fn fire_watches(&mut self, reconnected: Option<ClientId>) {
        for watcher in std::mem::take(&mut self.watchers) {
            let Some(trigger) = watcher.trigger.upgrade() else {
                continue;
            };
            let client = &self.clients[watcher.client.0];
            let is_due =
                watcher.is_written || (watcher.path.is_none() && reconnected == Some(watcher.client));
            let is_broken = watcher.connection.is_some_and(|epoch| epoch != client.epoch);
            if client.state == State::Ended || is_broken || (is_due && client.state == State::Connected) {
                trigger.is_fired.set(true);
                let waker = trigger.waker.take().unwrap_or_else(|| Waker::noop().clone());
                self.after(0, Due::Alarm(client.owner, waker));
            } else {
                self.watchers.push(watcher);
            }
        }
    }
}

impl World {
    /// Watches one znode, or without a path the client's connection. It also fires when the session ends.
    pub fn watch_once(&self, client: ClientId, path: Option<&str>) -> OneShot {
        self.one_shot(client, path, None)
    }

    /// Watches for any write to the cluster, and for any change of the client's connection.
    pub fn watch_anything(&self, client: ClientId) -> OneShot {
        self.one_shot(client, None, Some(self.connection(client)))
    }

    fn one_shot(&self, client: ClientId, path: Option<&str>, connection: Option<u64>) -> OneShot {
        let trigger = Rc::new(Trigger::default());
        trigger.is_fired.set(self.is_ended(client));
        let watcher = Watcher {
            client,
            path: path.map(str::to_owned),
            connection,
            is_written: false,
            trigger: Rc::downgrade(&trigger),
        };
        self.with(|inner| inner.watchers.push(watcher));
        OneShot(trigger)
    }

    /// Watches the entire tree.
    pub fn watch(&self, client: ClientId) -> Watch {
        self.with(|inner| Watch {
            client,
            epoch: inner.clients[client.0].epoch,
            heard: inner.ensemble.written.get_or_insert_default().len(),
        })
    }

    /// Returns what was written since a client asked last, whether it has heard of it or not; `None` if its connection has
    /// broken since.
    pub fn written_since(&self, watch: &Watch) -> Option<Vec<String>> {
        self.with(|inner| {
            let client = &inner.clients[watch.client.0];
            let is_same = client.state == State::Connected && client.epoch == watch.epoch;
            let written = inner.ensemble.written.get_or_insert_default();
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
            let written = inner.ensemble.written.get_or_insert_default();
            let is_broken = client.epoch != watch.epoch;
            let paths = written[watch.heard..].to_vec();
            (watch.epoch, watch.heard) = (client.epoch, written.len());
            News { paths, is_broken }
        })
    }
}
