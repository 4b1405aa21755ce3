//! The handles of watches. Dropping one removes its watch; none of them keeps the session open.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{mpsc, oneshot};

use crate::driver::{Command, Listener};
use crate::session::{WatchEvent, WatchId};

/// A watch that reports to its listener until it is dropped.
#[derive(Debug)]
pub struct Watch {
    pub(crate) id: WatchId,
    commands: mpsc::WeakUnboundedSender<Command>,
}

/// A watch that fires once.
#[derive(Debug)]
pub struct OneShot {
    pub(crate) watch: Watch,
    fired: oneshot::Receiver<()>,
}

impl Watch {
    pub(crate) fn new(commands: &mpsc::UnboundedSender<Command>, listener: Listener) -> Watch {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let id = WatchId(COUNT.fetch_add(1, Ordering::Relaxed));
        // If the session is over, the request that sets the watch says so.
        let _ = commands.send(Command::Listen(id, listener));
        let commands = commands.downgrade();
        Watch { id, commands }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        if let Some(commands) = self.commands.upgrade() {
            let _ = commands.send(Command::Unwatch(self.id));
        }
    }
}

impl OneShot {
    pub(crate) fn new(commands: &mpsc::UnboundedSender<Command>) -> OneShot {
        let (sender, fired) = oneshot::channel();
        let mut sender = Some(sender);
        let watch = Watch::new(commands, Box::new(move |_: WatchEvent| drop(sender.take())));
        OneShot { watch, fired }
    }

    /// Waits until the znode may have changed or the session is over. It outlasts reconnects.
    pub async fn fired(self) {
        let OneShot { watch, fired } = self;
        let _ = fired.await;
        drop(watch);
    }
}
