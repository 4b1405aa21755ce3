//! Rate limiting per peer.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The maximum number of peers with their own counter; all further peers share one counter.
const PEERS_MAX: usize = 4096;
/// The key of the shared counter.
const OTHERS: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// A rate limiter that allows each peer a number of uses per period, in a burst or spread out.
pub(super) struct Limiter {
    /// The time in which one use is replenished.
    each: Duration,
    within: Duration,
    /// The time at which each peer's allowance is fully replenished.
    peers: Mutex<HashMap<IpAddr, Instant>>,
}

impl Limiter {
    /// Returns a limiter that allows `uses` per period `within`.
    pub(super) fn new(uses: u32, within: Duration) -> Limiter {
        Limiter {
            each: within / uses,
            within,
            peers: Mutex::default(),
        }
    }

    /// Counts a use, and returns whether it is allowed.
    pub(super) fn allows(&self, peer: IpAddr, now: Instant) -> bool {
        // No thread panics while holding the lock.
        let mut peers = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
        let mut peer = counted_as(peer);
        if !peers.contains_key(&peer) && peers.len() >= PEERS_MAX {
            peers.retain(|_, forgotten| *forgotten > now);
            if peers.len() >= PEERS_MAX {
                peer = OTHERS;
            }
        }
        let forgotten = peers.entry(peer).or_insert(now);
        let next = (*forgotten).max(now) + self.each;
        let is_allowed = next <= now + self.within;
        if is_allowed {
            *forgotten = next;
        }
        is_allowed
    }
}

/// Returns the address under which a peer is counted. For IPv6 that is the /64 network, because one client controls all
/// its addresses.
pub(super) fn counted_as(peer: IpAddr) -> IpAddr {
    match peer.to_canonical() {
        IpAddr::V6(address) => {
            let [a, b, c, d, ..] = address.segments();
            IpAddr::V6(Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0))
        }
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn uses(limiter: &Limiter, peer: &str, now: Instant) -> usize {
        let peer = peer.parse().unwrap();
        (0..100).take_while(|_| limiter.allows(peer, now)).count()
    }

    #[test]
    fn rate_limit_is_per_peer_and_refills_over_time() {
        let limiter = Limiter::new(10, SECOND);
        let now = Instant::now();
        assert_eq!(uses(&limiter, "10.0.0.1", now), 10);
        assert_eq!(uses(&limiter, "10.0.0.1", now), 0);
        assert_eq!(uses(&limiter, "::ffff:10.0.0.1", now), 0);
        assert_eq!(uses(&limiter, "10.0.0.2", now), 10);
        assert_eq!(uses(&limiter, "10.0.0.1", now + SECOND / 2), 5);
        assert_eq!(uses(&limiter, "10.0.0.1", now + 9 * SECOND), 10);
        assert_eq!(uses(&limiter, "2001:db8::1", now), 10);
        assert_eq!(uses(&limiter, "2001:db8::2", now), 0);
    }

    #[test]
    fn number_of_tracked_peers_is_bounded() {
        let limiter = Limiter::new(10, SECOND);
        let now = Instant::now();
        for number in 0..20_000_u32 {
            limiter.allows(Ipv4Addr::from(0x0a00_0000 + number).into(), now);
        }
        let known = || limiter.peers.lock().unwrap().len();
        assert!(known() <= PEERS_MAX + 1, "{}", known());
        assert_eq!(uses(&limiter, "192.0.2.1", now), 0);
        assert_eq!(uses(&limiter, "192.0.2.1", now + 2 * SECOND), 10);
        assert_eq!(known(), 1);
    }
}
