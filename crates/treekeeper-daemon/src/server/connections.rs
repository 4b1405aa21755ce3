//! Bounds the open connections without letting one peer keep others out.
//!
//! A new connection is always admitted. If that exceeds the bound, the peer with the most connections loses its oldest.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio_util::sync::CancellationToken;

use super::limits::counted_as;

/// How many connections are served at once.
const CONNECTIONS_MAX: usize = 512;

/// The open connections.
#[derive(Clone, Default)]
pub(super) struct Connections(Arc<Mutex<Open>>);

#[derive(Default)]
struct Open {
    /// The tokens that close each peer's connections, ordered by age.
    peers: HashMap<IpAddr, BTreeMap<u64, CancellationToken>>,
    admitted: u64,
}

/// The slot of one connection, which is released when this is dropped.
pub(super) struct ConnectionSlot {
    connections: Connections,
    peer: IpAddr,
    number: u64,
}

impl Connections {
    /// Admits a connection; cancelling `close` closes it.
    pub(super) fn admit(&self, peer: IpAddr, close: CancellationToken) -> ConnectionSlot {
        let mut open = self.lock();
        let peer = counted_as(peer);
        if open.peers.values().map(BTreeMap::len).sum::<usize>() >= CONNECTIONS_MAX {
            let busiest = open
                .peers
                .values_mut()
                .max_by_key(|connections| connections.len());
            if let Some((_, oldest)) = busiest.and_then(BTreeMap::pop_first) {
                oldest.cancel();
            }
        }
        open.admitted += 1;
        let number = open.admitted;
        open.peers.entry(peer).or_default().insert(number, close);
        ConnectionSlot {
            connections: self.clone(),
            peer,
            number,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        // No thread panics while holding the lock.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut open = self.connections.lock();
        if let Some(connections) = open.peers.get_mut(&self.peer) {
            connections.remove(&self.number);
            if connections.is_empty() {
                open.peers.remove(&self.peer);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_limit_closes_the_oldest_connections_of_the_busiest_peer() {
        let connections = Connections::default();
        let admit = |peer: u8| {
            let close = CancellationToken::new();
            (connections.admit([127, 0, 0, peer].into(), close.clone()), close)
        };
        let quiet = admit(2);
        let busy: Vec<_> = (0..CONNECTIONS_MAX + 9).map(|_| admit(1)).collect();
        let late = admit(3);
        let closed = busy.iter().take_while(|(_, close)| close.is_cancelled());
        assert_eq!(closed.count(), 11);
        assert!(!quiet.1.is_cancelled() && !late.1.is_cancelled());
        drop((quiet, busy, late));
        assert!(connections.lock().peers.is_empty());
    }
}
