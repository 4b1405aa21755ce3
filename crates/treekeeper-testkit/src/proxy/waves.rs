//! A proxy that counts the round trips for which a client waits, by releasing the replies in waves.
//!
//! A wave is released once the server has answered every request and the client sends no more. A request that depends
//! on a reply can thus never share its wave. A client that stalls between independent requests can only raise the count.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use super::relay::{Pair, Relay};
use crate::wire::{Frame, PING, XID_EVENT, frames};

/// The silence after which a client counts as waiting.
const SILENCE: Duration = Duration::from_millis(100);

/// A running proxy; dropping it cuts every connection.
pub struct WaveProxy {
    relay: Relay,
    waves: Arc<AtomicUsize>,
}

/// A frame from either end of a connection.
enum Received {
    Request(Frame),
    Reply(Frame),
}

impl WaveProxy {
    /// Starts a proxy in front of the servers of a connect string.
    pub fn start(connect: &str) -> WaveProxy {
        let waves = Arc::<AtomicUsize>::default();
        let counter = Arc::clone(&waves);
        let relay = Relay::start(connect, move |pair| {
            let counter = Arc::clone(&counter);
            thread::spawn(move || {
                let _ = carry(&pair, &receive(&pair), &counter);
                pair.close();
            });
        });
        WaveProxy { relay, waves }
    }

    /// Returns the connect string that leads through the proxy to the same chroot.
    pub fn connect(&self, connect: &str) -> String {
        self.relay.connect(connect)
    }

    /// Returns the waves of all connections so far, except those that only answered pings.
    pub fn waves(&self) -> usize {
        self.waves.load(Ordering::SeqCst)
    }
}

/// Returns the frames of both ends, until the client hangs up.
fn receive(pair: &Arc<Pair>) -> Receiver<Received> {
    let (requests, received) = mpsc::channel();
    let replies = requests.clone();
    let (client, server) = (Arc::clone(pair), Arc::clone(pair));
    thread::spawn(move || {
        let _ = frames(&client.client).try_for_each(|frame| requests.send(Received::Request(frame)));
        client.close();
    });
    thread::spawn(move || frames(&server.server).try_for_each(|frame| replies.send(Received::Reply(frame))));
    received
}

fn carry(pair: &Pair, received: &Receiver<Received>, waves: &AtomicUsize) -> std::io::Result<()> {
    let mut unanswered = 0_usize;
    let mut is_counted = false;
    let mut held = Vec::new();
    loop {
        match received.recv_timeout(SILENCE) {
            Ok(Received::Request(frame)) => {
                unanswered += 1;
                is_counted |= frame.opcode() != PING;
                (&pair.server).write_all(frame.bytes())?;
            }
            Ok(Received::Reply(frame)) => {
                unanswered -= usize::from(frame.xid() != Some(XID_EVENT));
                held.extend_from_slice(frame.bytes());
            }
            Err(RecvTimeoutError::Timeout) if unanswered == 0 => {
                waves.fetch_add(usize::from(std::mem::take(&mut is_counted)), Ordering::SeqCst);
                (&pair.client).write_all(&std::mem::take(&mut held))?;
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
    }
}
