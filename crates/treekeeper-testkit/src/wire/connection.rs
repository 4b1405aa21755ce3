//! One connection over a blocking socket, which does only what it is asked to: it never reconnects, pings or
//! hides a frame.
//!
//! Every wait is bounded: a silent server is an error, not a hang.

use std::io::{BufRead, BufReader, Error, ErrorKind, Read, Result, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use memkeeper::database::{Connect, Request, SessionId};
use memkeeper::wire::Wants;

use super::frame::length_of;
use super::reply::{Greeting, PASSWORD_BYTES, decode_connected};
use super::request::{XID_PING, encode_connect, encode_raw, encode_request};

/// The default timeout for anything that must arrive.
pub const PATIENCE: Duration = Duration::from_secs(20);
/// How long a silence must last to count as one.
const SILENCE: Duration = Duration::from_millis(100);
/// Several replies of a benchmark fit.
const BUFFER_BYTES: usize = 1 << 18;

/// An open connection.
#[derive(Debug)]
pub struct Connection {
    reader: BufReader<TcpStream>,
    message: Vec<u8>,
    xid: i32,
}

/// Returns a client's first message, which asks for a new session.
pub fn new_session(timeout: Duration) -> Connect {
    Connect {
        last_zxid_seen: 0,
        timeout: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
        session: SessionId::NONE,
        password: vec![0; PASSWORD_BYTES],
        read_only: false,
    }
}

impl Connection {
    /// Connects and sends nothing.
    pub fn open(address: impl ToSocketAddrs) -> Result<Connection> {
        Connection::open_within(address, PATIENCE)
    }

    /// The same, with a timeout for connecting and for everything afterwards.
    pub fn open_within(address: impl ToSocketAddrs, patience: Duration) -> Result<Connection> {
        let address = address
            .to_socket_addrs()?
            .next()
            .ok_or_else(|| Error::new(ErrorKind::InvalidInput, "no address"))?;
        let stream = TcpStream::connect_timeout(&address, patience)?;
        stream.set_nodelay(true)?;
        let connection = Connection {
            reader: BufReader::with_capacity(BUFFER_BYTES, stream),
            message: Vec::new(),
            xid: 0,
        };
        connection.set_patience(patience)?;
        Ok(connection)
    }

    /// Sets the timeout for everything from here on.
    pub fn set_patience(&self, patience: Duration) -> Result<()> {
        self.stream().set_read_timeout(Some(patience))?;
        self.stream().set_write_timeout(Some(patience))
    }

    /// Returns the socket.
    pub fn stream(&self) -> &TcpStream {
        self.reader.get_ref()
    }

    /// Opens a session, or resumes one, and returns the server's answer; [`ErrorKind::UnexpectedEof`] if it
    /// hangs up without one.
    pub fn greet(&mut self, connect: &Connect) -> Result<Greeting> {
        self.send_bytes(&encode_connect(connect, Wants::ReadOnlyByte))?;
        let message = self.receive()?.ok_or(ErrorKind::UnexpectedEof)?;
        Ok(decode_connected(message)?)
    }

    /// Sends bytes as they are.
    pub fn send_bytes(&mut self, bytes: &[u8]) -> Result<()> {
        self.stream().write_all(bytes)
    }

    /// Sends an operation, by its number, with a raw body, and returns the number of the request.
    pub fn send_raw(&mut self, code: i32, body: &[u8]) -> Result<i32> {
        let xid = self.next_xid();
        self.send_bytes(&encode_raw(xid, code, body))?;
        Ok(xid)
    }

    /// Sends a request and returns its number.
    pub fn send(&mut self, request: &Request) -> Result<i32> {
        let xid = match request {
            Request::Ping => XID_PING,
            _ => self.next_xid(),
        };
        self.send_bytes(&encode_request(xid, request))?;
        Ok(xid)
    }

    /// Returns the number of the next request.
    pub fn next_xid(&mut self) -> i32 {
        self.xid += 1;
        self.xid
    }

    /// Returns the next message, without its length; `None` if the server has hung up.
    ///
    /// A server that hangs up inside a frame is [`ErrorKind::UnexpectedEof`].
    pub fn receive(&mut self) -> Result<Option<&[u8]>> {
        match self.reader.fill_buf() {
            Ok(bytes) if !bytes.is_empty() => {}
            Ok(_) => return Ok(None),
            // The kernel does not restart a read that has a timeout after a signal.
            Err(error) if error.kind() == ErrorKind::Interrupted => return self.receive(),
            // Cutting a connection with unread bytes causes a reset.
            Err(error) if error.kind() == ErrorKind::ConnectionReset => return Ok(None),
            Err(error) => return Err(error),
        }
        let mut length = [0; 4];
        self.reader.read_exact(&mut length)?;
        self.message.resize(length_of(&length)?, 0);
        self.reader.read_exact(&mut self.message)?;
        Ok(Some(&self.message))
    }

    /// Sends frames, up to `window` of them unanswered at once, waits for all replies and inspects each.
    pub fn exchange<F: AsRef<[u8]>>(
        &mut self,
        frames: impl IntoIterator<Item = F>,
        window: usize,
        mut look: impl FnMut(&[u8]),
    ) -> Result<()> {
        let mut waiting = 0;
        for frame in frames {
            if waiting == window {
                look(self.receive()?.ok_or(ErrorKind::UnexpectedEof)?);
                waiting -= 1;
            }
            self.send_bytes(frame.as_ref())?;
            waiting += 1;
        }
        for _ in 0..waiting {
            look(self.receive()?.ok_or(ErrorKind::UnexpectedEof)?);
        }
        Ok(())
    }

    /// Returns whether nothing arrives for a moment.
    pub fn is_silent(&mut self) -> bool {
        let stream = self.stream();
        let patience = stream.read_timeout().expect("a socket has a limit");
        let set = |limit| stream.set_read_timeout(limit).expect("a limit can be set");
        set(Some(SILENCE));
        let peeked = stream.peek(&mut [0]);
        set(patience);
        let is_nothing = matches!(peeked, Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut));
        is_nothing && self.reader.buffer().is_empty()
    }

    /// Returns whether the server has not hung up, as far as can be seen now.
    pub fn is_open(&self) -> bool {
        let stream = self.stream();
        let set = |is_nonblocking| {
            stream
                .set_nonblocking(is_nonblocking)
                .expect("a socket takes options")
        };
        set(true);
        let peeked = stream.peek(&mut [0]);
        set(false);
        match peeked {
            Ok(count) => count > 0,
            Err(error) => error.kind() == ErrorKind::WouldBlock,
        }
    }

    /// Reads until the server hangs up, and returns what came.
    pub fn rest(&mut self) -> Result<Vec<u8>> {
        let mut rest = Vec::new();
        match self.reader.read_to_end(&mut rest) {
            Err(error) if error.kind() != ErrorKind::ConnectionReset => Err(error),
            _ => Ok(rest),
        }
    }
}
