//! One ZooKeeper session: how it is opened, and how every request on it gets a deadline.
//!
//! When a session expires, all work on it ends: this module never silently opens a second session
//! (docs/internals/protocol.md, "The lock").

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;
use treekeeper_model::acl::{Acl, Identity};
use treekeeper_model::{ZnodePath, from_hex, hex, printable};
use treekeeper_process::progress::{NOTE, Progress};
use treekeeper_sync::exchange::{ConfiguredHosts, SLOW_ROUND_TRIP};
use treekeeper_zookeeper::{
    AddWatchMode, Client, CreateMode, Error, ErrorCode, Stat, State, Watch, WatchEvent,
};

use super::acl::{NewAcl, wire_acl};
use super::dial::connect;
use super::early_acls::EarlyAcls;
use super::error::{ZkError, about};
use super::options::SessionOptions;
use super::round_trip::RoundTrip;

/// An open session. Clones share it; it ends when the last of them is dropped.
#[derive(Clone)]
pub struct Session {
    pub(super) client: Client,
    pub(super) request_timeout: Duration,
    pub jute_maxbuffer: usize,
    pub(super) hosts: ConfiguredHosts,
    /// As in [`SessionOptions`].
    pub(super) listed_hosts: Arc<[String]>,
    pub(super) new_acl: NewAcl,
    /// Whether the session has an identity besides its address.
    pub(super) is_authenticated: bool,
    /// The identity that follows from the credentials.
    pub(super) own_identity: Option<Identity>,
    /// Whether the session has a client certificate, which may be a second identity.
    pub(super) has_certificate: bool,
    /// The ACL of `/`, once this operation has read it.
    pub(super) root_acl: Arc<OnceCell<Acl>>,
    pub(super) early_acls: Arc<EarlyAcls>,
    pub(super) round_trip: Arc<RoundTrip>,
    progress: Arc<Progress>,
}

/// The id and password that resume a session after its process was killed. They are secret: they give full control of
/// the session.
#[derive(Clone, Serialize, Deserialize)]
pub struct SessionKey {
    pub id: i64,
    /// In hexadecimal digits.
    password: String,
}

/// The existence of a znode, as far as a session can determine it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Absent,
    /// The znode exists, and its ACL hides even its stat: `exists` needs READ since ZooKeeper 3.8.4 and 3.9.2.
    Unreadable,
    Present(Stat),
}

impl Presence {
    /// Returns the stat, if the znode exists and is readable.
    pub(super) fn stat(self) -> Option<Stat> {
        match self {
            Presence::Present(stat) => Some(stat),
            Presence::Absent | Presence::Unreadable => None,
        }
    }
}

const NO_QUORUM: &str =
    "the servers have no quorum; reading from a read-only server, so the data may be stale";
/// The delay before a wait is reported to the user.
pub(super) const QUIET_MAX: Duration = Duration::from_millis(1_500);
/// How long closing waits for the server.
const CLOSE_MAX: Duration = Duration::from_secs(2);
/// The pause before a request is repeated.
const REPEAT_PAUSE: Duration = Duration::from_millis(20);

impl Session {
    /// Returns whether `list` in `[hosts]` names a host.
    pub fn lists_host(&self, host: &str) -> bool {
        self.listed_hosts.iter().any(|listed| listed == host)
    }

    /// Opens a session, trying all servers until `connect_timeout` is over; notifies the user if that takes long.
    pub async fn open(options: &SessionOptions) -> Result<Session, ZkError> {
        let mut opening = pin!(Session::open_quietly(options));
        if let Ok(opened) = tokio::time::timeout(QUIET_MAX, &mut opening).await {
            return opened;
        }
        let connect = printable(&options.connect);
        let limit = options.connect_timeout.as_secs();
        tracing::info!(target: NOTE, "waiting for ZooKeeper at {connect} to respond; timeout {limit} s");
        opening.await
    }

    async fn open_quietly(options: &SessionOptions) -> Result<Session, ZkError> {
        let client = connect(options, None).await?;
        if client.state() == State::ReadOnly {
            tracing::warn!(target: NOTE, "{NO_QUORUM}");
        }
        Ok(Session::of(client, options))
    }

    /// Resumes a session that no living process uses, with its ephemeral znodes; returns `None` if it has ended.
    ///
    /// # Errors
    /// No server that answers, credentials that are refused.
    pub async fn resume(options: &SessionOptions, key: &SessionKey) -> Result<Option<Session>, ZkError> {
        let Some(password) = from_hex(key.password.as_bytes()) else {
            return Ok(None);
        };
        let key = treekeeper_zookeeper::SessionKey { id: key.id, password };
        match connect(options, Some(key)).await {
            Err(ZkError::SessionLost(_)) => Ok(None),
            connected => Ok(Some(Session::of(connected?, options))),
        }
    }

    fn of(client: Client, options: &SessionOptions) -> Session {
        Session {
            client,
            request_timeout: options.request_timeout,
            jute_maxbuffer: options.jute_maxbuffer,
            hosts: ConfiguredHosts {
                path: options.hosts.clone(),
                insists: options.insists_on_hosts,
            },
            listed_hosts: options.listed_hosts.clone(),
            new_acl: options.new_acl.clone(),
            is_authenticated: options.is_authenticated(),
            own_identity: options.own_identity(),
            has_certificate: options.tls.as_ref().is_some_and(|files| files.identity.is_some()),
            root_acl: Arc::default(),
            early_acls: Arc::default(),
            round_trip: Arc::default(),
            progress: Arc::default(),
        }
    }

    /// Returns the number of the session's current or last connection.
    pub fn connection(&self) -> u64 {
        self.client.connection()
    }

    /// Returns the shortest round trip on the current connection, once a read has been answered.
    pub(super) fn round_trip(&self) -> Option<Duration> {
        self.round_trip.on(self.connection())
    }

    /// Returns whether the server is so far away that round trips decide the time of a read.
    pub fn is_distant(&self) -> bool {
        self.round_trip().is_some_and(|time| time > SLOW_ROUND_TRIP)
    }

    /// Returns the session's id, which ZooKeeper prints as `0x100000abcd0001`.
    pub fn id(&self) -> i64 {
        self.client.key().id
    }

    /// Returns whether the server is ClickHouse Keeper, whose sessions have no password.
    pub fn is_keeper(&self) -> bool {
        self.client.key().password == [0; 16]
    }

    /// Returns the key that resumes this session after a crash of this process.
    pub fn key(&self) -> SessionKey {
        SessionKey {
            id: self.id(),
            password: hex(&self.client.key().password),
        }
    }

    /// Returns the timeout that the servers granted.
    pub fn timeout(&self) -> Duration {
        self.client.timeout()
    }

    /// Returns whether the session is known to have ended.
    pub fn is_over(&self) -> bool {
        self.client.has_ended()
    }

    /// Begins an operation: its reads and writes are counted in `progress`, and the ACLs that an earlier operation
    /// cached are discarded.
    pub fn begin(&mut self, progress: &Arc<Progress>) {
        self.progress = Arc::clone(progress);
        self.root_acl = Arc::default();
        self.early_acls = Arc::default();
    }

    /// Returns the counter of reads and writes.
    pub fn progress(&self) -> &Progress {
        &self.progress
    }

    /// Returns how many bytes the chroot adds to every path.
    pub fn chroot_bytes(&self) -> usize {
        self.chroot().len()
    }

    /// Returns the chroot, empty if there is none.
    pub fn chroot(&self) -> &str {
        self.client.chroot()
    }

    /// Closes the session, so that its ephemeral nodes are removed at once.
    pub async fn close(self) {
        let _ = tokio::time::timeout(CLOSE_MAX, self.client.close()).await;
    }

    /// Returns whether a znode exists, also one that may not be read.
    pub(super) async fn presence(&self, path: &str) -> Result<Presence, ZkError> {
        match self.repeat("reading", path, || self.client.exists(path)).await {
            Ok(stat) => Ok(stat.map_or(Presence::Absent, Presence::Present)),
            Err(ZkError::Denied { .. }) => Ok(Presence::Unreadable),
            Err(error) => Err(error),
        }
    }

    /// Reads a znode's data; an absent znode is an error.
    pub(super) async fn read_data(&self, path: &str) -> Result<(Vec<u8>, Stat), ZkError> {
        self.repeat("reading", path, || self.client.get_data(path)).await
    }

    /// Lists a znode's children, unsorted; an absent znode is an error.
    pub(super) async fn list(&self, path: &str) -> Result<Vec<String>, ZkError> {
        self.repeat("listing", path, || self.client.get_children(path))
            .await
    }

    /// Lists a znode that need not exist yet; only a missing chroot is an error.
    pub(super) async fn list_if_present(&self, path: &str) -> Result<Vec<String>, ZkError> {
        match self.list(path).await {
            Err(ZkError::NoNode(_)) => match self.presence("/").await? {
                Presence::Absent => Err(ZkError::NoChroot(self.chroot().to_owned())),
                Presence::Unreadable | Presence::Present(_) => Ok(Vec::new()),
            },
            listed => listed,
        }
    }

    /// Watches a znode and everything below it until the watch is dropped; `listener` must not block.
    pub(super) async fn watch_subtree(
        &self,
        path: &str,
        listener: impl FnMut(WatchEvent) + Clone + Send + 'static,
    ) -> Result<Watch, ZkError> {
        let add = || {
            self.client
                .add_watch(path, AddWatchMode::PersistentRecursive, listener.clone())
        };
        match self.repeat("watching", path, add).await {
            Err(ZkError::TooOld(_)) => Err(ZkError::NoPersistentWatches),
            // The server fails with an exception, which it reports as a marshalling error.
            Err(ZkError::Client {
                source: Error::Server(ErrorCode::MarshallingError),
                ..
            }) => Err(ZkError::WatchManager),
            added => added,
        }
    }

    /// Creates a top-level or reserved node and returns whether it was absent; an existing one is left unchanged, so
    /// that the request can be retried.
    pub(super) async fn create_absent(&self, path: &str, data: &[u8]) -> Result<bool, ZkError> {
        self.repeat("creating", path, || async move {
            let at = ZnodePath::parse(path).map_err(|_| Error::Server(ErrorCode::BadArguments))?;
            let acls = self.new_acls([]).await?;
            match self
                .client
                .create(path, data, &wire_acl(acls.of(&at)), CreateMode::Persistent)
                .await
            {
                Ok(_) => Ok(true),
                Err(Error::Server(ErrorCode::NodeExists)) => Ok(false),
                Err(error) => Err(error),
            }
        })
        .await
    }

    /// Performs an idempotent request, again after each broken connection until its deadline.
    pub(super) async fn repeat<T, F, R>(
        &self,
        action: &'static str,
        path: &str,
        mut request: F,
    ) -> Result<T, ZkError>
    where
        F: FnMut() -> R,
        R: Future<Output = Result<T, Error>>,
    {
        let deadline = Instant::now() + self.request_timeout;
        loop {
            match self.once(action, path, deadline, request()).await? {
                Ok(value) => return Ok(value),
                // The client reconnects by itself; a request made meanwhile waits for that.
                Err(error) if error.is_interrupted() => tokio::time::sleep(REPEAT_PAUSE).await,
                Err(Error::Server(ErrorCode::NoNode)) => return Err(self.no_node(path)),
                Err(error) => return Err(ZkError::of(action, path, &error)),
            }
        }
    }

    /// Waits for one request until `deadline`.
    pub(super) async fn once<T>(
        &self,
        action: &'static str,
        path: &str,
        deadline: Instant,
        request: impl Future<Output = T>,
    ) -> Result<T, ZkError> {
        let started = Instant::now();
        let remaining = deadline.saturating_duration_since(started);
        let answered = tokio::time::timeout(remaining, request).await;
        tracing::trace!("zookeeper: {} ({:.1?})", about(action, path), started.elapsed());
        answered.map_err(|_| ZkError::Deadline {
            action: about(action, path),
            limit: self.request_timeout,
        })
    }

    pub(super) fn no_node(&self, path: &str) -> ZkError {
        if path == "/" && !self.chroot().is_empty() {
            return ZkError::NoChroot(self.chroot().to_owned());
        }
        ZkError::NoNode(path.to_owned())
    }
}
