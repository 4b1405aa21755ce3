//! The search for a server that answers a handshake.
//!
//! Names are resolved in every round, since a server may come back at another address. Attempts overlap, so that a
//! silent server or address delays the next one and does not use up the time. A server closes a session's connection
//! when the session is resumed elsewhere, so handshakes that resume one take turns.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};
use treekeeper_wire::client::{self, Greeting};

use crate::error::DialError;
use crate::options::Options;
use crate::tls;

/// How long the first attempt runs alone. A healthy server answers sooner, so it is usually the only one asked.
/// An unresponsive server or address therefore delays the next attempt by at most half a second.
const HEAD_START: Duration = Duration::from_millis(500);
/// How long each later attempt runs before the next begins.
const STAGGER: Duration = Duration::from_millis(100);
/// A greeting has 36 or 37 bytes.
const GREETING_BYTES_MAX: usize = 256;
/// The protocol version in the greeting of a ClickHouse Keeper that has no leader.
const TRY_ANOTHER_SERVER: i32 = 42;

pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// A connection whose server has answered the handshake.
pub(super) struct EstablishedConnection {
    pub stream: Box<dyn Stream>,
    pub greeting: Greeting,
    pub is_read_only: bool,
    /// The index of the server in the options.
    pub server: usize,
}

/// One attempt at every server.
pub(super) struct Round {
    pub options: Arc<Options>,
    pub handshake: Vec<u8>,
    /// The index of the server to try first.
    pub first: usize,
    /// How long one name or one address may take.
    pub attempt_timeout: Duration,
    /// How long a handshake that resumes a session may take.
    pub handshake_timeout: Duration,
    /// Held during a handshake that resumes a session; `None` for a new session.
    pub turn: Option<Mutex<()>>,
}

impl Round {
    pub(super) async fn run(&self) -> Result<EstablishedConnection, DialError> {
        let count = self.options.servers.len();
        race((0..count).map(|turn| self.server((self.first + turn) % count))).await
    }

    async fn server(&self, server: usize) -> Result<EstablishedConnection, DialError> {
        let resolved = timeout(self.attempt_timeout, lookup_host(&self.options.servers[server])).await;
        let addresses: Vec<SocketAddr> = resolved
            .map_err(|_| DialError::Silence)?
            .map_err(unreachable)?
            .collect();
        let attempts = addresses.into_iter().map(|address| self.address(server, address));
        race(attempts).await
    }

    /// Connects to one address of a server, and exchanges the handshake.
    async fn address(&self, server: usize, address: SocketAddr) -> Result<EstablishedConnection, DialError> {
        let host = host(&self.options.servers[server]);
        let began = Instant::now();
        let connected = timeout(self.attempt_timeout, self.connect(host, address)).await;
        let mut stream = connected.map_err(|_| DialError::Silence)??;

        let remaining = self.attempt_timeout.saturating_sub(began.elapsed());
        // A handshake that resumes a session moves it to that server, so concurrent attempts take turns. A
        // new session needs no such lock.
        let (turn, handshake_timeout) = match &self.turn {
            // One silent server must leave time for the others.
            Some(turn) => (Some(turn.lock().await), self.handshake_timeout),
            None => (None, remaining),
        };
        let message = timeout(handshake_timeout, exchange(&mut stream, &self.handshake)).await;
        let message = message.map_err(|_| DialError::Silence)?;
        let message = message.map_err(|error| tls::failure(&error, host))?;

        // A ClickHouse Keeper without a leader sends this number in place of the protocol version.
        if message.starts_with(&TRY_ANOTHER_SERVER.to_be_bytes()) {
            return Err(DialError::NoLeader);
        }
        let greeting = client::decode_connected(&message).map_err(|_| DialError::NotZooKeeper)?;

        // Keep the lock forever: the session is here now, so no other attempt of this round may move it.
        std::mem::forget(turn);
        Ok(EstablishedConnection {
            stream,
            greeting,
            is_read_only: client::is_read_only(&message),
            server,
        })
    }

    async fn connect(&self, host: &str, address: SocketAddr) -> Result<Box<dyn Stream>, DialError> {
        let socket = TcpStream::connect(address).await.map_err(unreachable)?;
        // Otherwise a pipelined request waits for the acknowledgement of the one before it.
        socket.set_nodelay(true).map_err(|_| DialError::Closed)?;
        Ok(match &self.options.tls {
            Some(tls) => Box::new(tls.encrypt(host, socket).await?),
            None => Box::new(socket),
        })
    }
}

/// Returns the host of `HOST:PORT`, without the brackets of an IPv6 address.
pub(super) fn host(server: &str) -> &str {
    let host = server.rsplit_once(':').map_or(server, |(host, _)| host);
    host.trim_start_matches('[').trim_end_matches(']')
}

/// Sends the handshake and returns the message of the first frame; an empty one if it is too long for a greeting.
async fn exchange(stream: &mut Box<dyn Stream>, handshake: &[u8]) -> io::Result<Vec<u8>> {
    stream.write_all(handshake).await?;
    stream.flush().await?;
    let length = usize::try_from(stream.read_i32().await?).ok();
    let mut message = vec![0; length.filter(|length| *length <= GREETING_BYTES_MAX).unwrap_or(0)];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

/// Begins the attempts in order, the next one when one fails or is slow, and returns the first success.
async fn race<F>(attempts: impl Iterator<Item = F>) -> Result<EstablishedConnection, DialError>
where
    F: Future<Output = Result<EstablishedConnection, DialError>>,
{
    let mut waiting = attempts.collect::<Vec<F>>().into_iter();
    let mut running = FuturesUnordered::new();
    let mut failure = unreachable(io::ErrorKind::AddrNotAvailable.into());
    loop {
        running.extend(waiting.next());
        let pause = if running.len() > 1 { STAGGER } else { HEAD_START };
        tokio::select! {
            ended = running.next() => match ended {
                None => return Err(failure),
                Some(Ok(greeted)) => return Ok(greeted),
                Some(Err(error)) if error.rank() >= failure.rank() => failure = error,
                Some(Err(_)) => {}
            },
            () = sleep(pause), if waiting.len() > 0 => {}
        }
    }
}

fn unreachable(error: io::Error) -> DialError {
    DialError::Unreachable(Arc::new(error))
}
