//! Servers that are restored from a backup: the tree goes back, and data versions and ids of transactions repeat.

use memkeeper::database::{Backup, Restored};

use super::network::State;
use super::{Inner, World};
use crate::checker;
use crate::time::Micros;

/// The servers as they were at a moment.
#[derive(Debug)]
pub struct Past {
    servers: Backup,
    checker: checker::Past,
}

impl World {
    /// Takes a backup of the servers.
    pub fn back_up(&self) -> Past {
        self.trace(|| "a backup is taken".to_owned());
        self.with(|inner| Past {
            servers: inner.ensemble.database.backup(),
            checker: inner.ensemble.checker.past(),
        })
    }

    /// Stops the servers for `span` and starts them from a backup.
    pub async fn restore(&self, past: &Past, restored: Restored, span: Micros) {
        // Nobody connects before the backup is in place.
        self.outage(span + 1);
        self.sleep(span).await;
        self.with(|inner| inner.restore(past, restored));
    }
}

impl Inner {
    fn restore(&mut self, past: &Past, restored: Restored) {
        self.trace(|| format!("the servers are restored from the backup: {restored:?}"));
        let now = self.clock();
        self.ensemble.database.restore(&past.servers, restored, now);
        self.ensemble.checker.at(self.now);
        self.ensemble.checker.restore(&past.checker);
        for client in self.clients.iter_mut().filter(|it| it.cluster == self.cluster) {
            // What was on the wire went to servers that are no more.
            client.epoch += 1;
            if client.state == State::Ended && self.ensemble.database.is_alive(client.session) {
                self.ensemble.checker.abandoned(client.session.0, client.timeout);
            }
        }
    }
}
