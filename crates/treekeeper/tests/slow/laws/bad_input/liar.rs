//! A misbehaving server: memkeeper behind a relay that corrupts some of its replies.
//!
//! Requests pass unchanged. Replies are counted by connection, without pings and events; 0 is the greeting.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use treekeeper_testkit::proxy::relay::{Pair, Relay};
use treekeeper_testkit::wire::frames;

/// Which replies are corrupted.
#[derive(Clone, Copy, Debug)]
pub enum When {
    /// The n-th of the first connection that gets that far, and never again.
    Once(usize),
    /// The n-th of every connection.
    Always(usize),
    /// The n-th of every connection and all after it.
    From(usize),
}

/// What is sent in place of a reply.
#[derive(Clone, Copy, Debug)]
pub enum Lie {
    /// The connection is closed.
    Close,
    /// Half of the frame, and the connection is closed.
    Half,
    /// Nothing; the connection stays open.
    Silence,
    /// These bytes, and the connection is closed.
    Bytes(&'static [u8]),
    /// A frame with this length field, whatever its real length, and the connection stays open.
    Length(i32),
    /// The frame with only this many bytes of its message, and a matching length.
    Cut(usize),
    /// The frame with this many more bytes.
    Longer(usize),
    /// The frame with a number of four bytes written over this offset of its message.
    Number(usize, i32),
    /// The frame with another byte at this offset of its message.
    Byte(usize, u8),
    /// The frame twice.
    Twice,
    /// A header with this error and nothing after it.
    Error(i32),
    /// Random bytes in place of the message, after its header.
    Noise,
    /// An event that was not requested, before the reply.
    Event,
}

/// The offset in a message of the request's number.
pub const XID: usize = 0;
/// The offset in a message of the transaction id.
pub const ZXID: usize = 4;
/// The offset in a message of the error.
pub const ERROR: usize = 12;
/// The offset in a message of the body.
pub const BODY: usize = 16;

/// Starts a liar in front of a server; it ends when it is dropped.
pub fn start(server: SocketAddr, when: When, lie: Lie) -> Relay {
    let has_lied = AtomicBool::new(false);
    carry(server, move |client, count, message| {
        let is_lie = match when {
            When::Once(at) => at == count && !has_lied.swap(true, Ordering::Relaxed),
            When::Always(at) => at == count,
            When::From(at) => at <= count,
        };
        if is_lie {
            send(client, lie, message.to_vec())
        } else {
            (&*client).write_all(&frame(message))
        }
    })
}

/// Starts a relay that notes the length of every reply, in the order of the last connection.
pub fn measure(server: SocketAddr) -> (Relay, Arc<Mutex<Vec<usize>>>) {
    let lengths = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&lengths);
    let relay = carry(server, move |client, count, message| {
        let mut noted = noted.lock().expect("no relay panics");
        noted.truncate(count);
        noted.push(message.len());
        (&*client).write_all(&frame(message))
    });
    (relay, lengths)
}

/// Passes requests on, and every counted reply to `reply`.
fn carry(
    server: SocketAddr,
    reply: impl Fn(&TcpStream, usize, &[u8]) -> io::Result<()> + Send + Sync + 'static,
) -> Relay {
    let reply = Arc::new(reply);
    Relay::start(&server.to_string(), move |pair| {
        let (requests, reply) = (pair.clone(), Arc::clone(&reply));
        thread::spawn(move || {
            let _ = io::copy(&mut &requests.client, &mut &requests.server);
            requests.close();
        });
        thread::spawn(move || {
            let _ = carry_replies(&pair, &*reply);
            pair.close();
        });
    })
}

fn carry_replies(pair: &Pair, reply: impl Fn(&TcpStream, usize, &[u8]) -> io::Result<()>) -> io::Result<()> {
    let mut count = 0;
    for frame in frames(&pair.server) {
        let message = frame.message();
        // Pings are -2 and events -1; the greeting begins with the protocol's version, 0.
        if count == 0 || message.first().is_some_and(|byte| *byte < 0x80) {
            reply(&pair.client, count, message)?;
            count += 1;
        } else {
            (&pair.client).write_all(frame.bytes())?;
        }
    }
    Ok(())
}

fn frame(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u32).to_be_bytes()[..], message].concat()
}

fn send(mut client: &TcpStream, lie: Lie, mut message: Vec<u8>) -> io::Result<()> {
    let closed = || Err(io::ErrorKind::ConnectionAborted.into());
    match lie {
        Lie::Close => return closed(),
        Lie::Half => {
            let bytes = frame(&message);
            client.write_all(&bytes[..bytes.len() / 2])?;
            return closed();
        }
        Lie::Silence => return Ok(()),
        Lie::Bytes(bytes) => {
            client.write_all(bytes)?;
            return closed();
        }
        Lie::Length(length) => return client.write_all(&[&length.to_be_bytes()[..], &message].concat()),
        Lie::Cut(bytes) => message.truncate(bytes),
        Lie::Longer(bytes) => message.extend(vec![7; bytes]),
        Lie::Number(at, number) => {
            message.resize(message.len().max(at + 4), 0);
            message[at..at + 4].copy_from_slice(&number.to_be_bytes());
        }
        // On another connection the reply may be shorter.
        Lie::Byte(at, byte) => message.iter_mut().skip(at).take(1).for_each(|old| *old = byte),
        Lie::Twice => client.write_all(&frame(&message))?,
        Lie::Error(code) => {
            message.truncate(ERROR);
            message.extend(code.to_be_bytes());
        }
        Lie::Noise => {
            let mut seed = 7_u32;
            for byte in message.iter_mut().skip(BODY) {
                seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                *byte = (seed >> 24) as u8;
            }
        }
        Lie::Event => {
            let event = [
                &[0xff; 12][..],
                &[0; 4],
                &[0, 0, 0, 3],
                &[0, 0, 0, 3],
                &[0, 0, 0, 2],
                b"/x",
            ]
            .concat();
            client.write_all(&frame(&event))?;
        }
    }
    client.write_all(&frame(&message))
}
