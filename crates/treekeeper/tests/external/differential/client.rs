//! A client of one server that may lose its connection and keep its session.
//!
//! It knows how a session is opened, but not what requests mean.

use std::io::ErrorKind;
use std::net::{Shutdown, SocketAddr};
use std::time::Duration;

use memkeeper::database::{Connect, SessionId};
use memkeeper::wire::Wants;
use treekeeper_testkit::wire::connection::{Connection, new_session};
use treekeeper_testkit::wire::{decode_connected, encode_connect};

/// A server that is silent for longer hangs.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// One connection and the session that it is on.
pub struct Client {
    address: SocketAddr,
    connection: Option<Connection>,
    /// Also kept when the connection is lost; 0 if there is none.
    pub session: i64,
    password: Vec<u8>,
    timeout: i32,
    xid: i32,
}

/// What a server sends.
pub enum Heard {
    /// A frame without its length.
    Message(Vec<u8>),
    /// The connection is over.
    End,
    /// Nothing, for a long time.
    Silence,
}

/// What a client sends when it connects.
pub struct Hello {
    /// 0 for a new one.
    pub session: i64,
    pub password: Vec<u8>,
    /// The last transaction that it has seen.
    pub zxid: i64,
}

impl Client {
    /// Returns a client without a connection.
    pub fn new(address: SocketAddr, timeout: i32) -> Client {
        Client {
            address,
            connection: None,
            session: 0,
            password: new_session(Duration::ZERO).password,
            timeout,
            xid: 0,
        }
    }

    /// Returns true while there is a connection.
    pub fn is_connected(&self) -> bool {
        self.connection.is_some()
    }

    /// Returns the password that proves that the session is this client's.
    pub fn password(&self) -> Vec<u8> {
        self.password.clone()
    }

    /// Connects and returns the server's answer; on success the session is the granted one.
    pub fn connect(&mut self, hello: Hello) -> Heard {
        let mut connection = Connection::open_within(self.address, SILENCE_MAX).expect("a server listens");
        let connect = Connect {
            last_zxid_seen: hello.zxid,
            timeout: self.timeout,
            session: SessionId(hello.session),
            password: hello.password,
            read_only: false,
        };
        connection
            .send_bytes(&encode_connect(&connect, Wants::ReadOnlyByte))
            .expect("a new connection takes a frame");
        self.connection = Some(connection);
        let heard = self.hear();
        if let Heard::Message(message) = &heard
            && let Ok(greeting) = decode_connected(message)
            && greeting.session != SessionId::NONE
        {
            self.session = greeting.session.0;
            self.password = greeting.password.to_vec();
        }
        heard
    }

    /// Returns the number of the next request.
    pub fn next_xid(&mut self) -> i32 {
        self.xid += 1;
        self.xid
    }

    /// Sends a frame; a closed connection shows when the answer is read.
    pub fn say(&mut self, frame: &[u8]) {
        if let Some(connection) = &mut self.connection {
            let _ = connection.send_bytes(frame);
        }
    }

    /// Waits for the next frame.
    pub fn hear(&mut self) -> Heard {
        let Some(connection) = &mut self.connection else {
            return Heard::End;
        };
        match connection.receive() {
            Ok(Some(message)) => Heard::Message(message.to_vec()),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                Heard::Silence
            }
            Ok(None) | Err(_) => {
                self.connection = None;
                Heard::End
            }
        }
    }

    /// Closes the sending direction: a server closes the connection then.
    pub fn finish(&mut self) {
        if let Some(connection) = &mut self.connection {
            // An error means that it is closed already.
            let _ = connection.stream().shutdown(Shutdown::Write);
        }
    }

    /// Returns a client with this one's connection; this one keeps the session.
    pub fn leave_behind(&mut self) -> Client {
        Client {
            address: self.address,
            connection: self.connection.take(),
            session: self.session,
            password: self.password.clone(),
            timeout: self.timeout,
            xid: self.xid,
        }
    }
}
