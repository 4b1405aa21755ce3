//! One ZooKeeper session: how it is opened, and how every request on it gets a deadline.
//!
//! When it expires, everything that ran on it is over: nothing here ever silently opens a second one
//! (docs/internals/protocol.md, "The lock").

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::OnceCell;
use zookeeper_client::{Acl, Acls, Client, CreateMode, Error, SessionState};

use treekeeper_core::model::cluster::HostsPath;
use treekeeper_core::model::{ZnodePath, printable};

use super::acl::NewAcl;
use super::connect_error::connecting;
use super::dial::{Failed, connect, lacks_quorum, responsive};
use super::error::{ZkError, about, is_interrupted};
use super::options::{Credentials, SessionOptions};
use super::servers::{refuse_plaintext, split};
use crate::progress::{NOTE, Progress};

/// An open session. Clones share it; it ends when the last of them is dropped.
#[derive(Clone)]
pub struct Session {
    pub(super) client: Client,
    pub(super) request_timeout: Duration,
    /// The hosts' node as configured, and whether that counts whatever the cluster names.
    pub(super) hosts: (Option<HostsPath>, bool),
    /// As in [`SessionOptions`].
    pub(super) listed_hosts: Arc<[String]>,
    pub(super) new_acl: NewAcl,
    /// Whether it has an identity besides its address.
    pub(super) is_authenticated: bool,
    /// The ACL of `/`, once this operation has read it.
    pub(super) root_acl: Arc<OnceCell<Vec<Acl>>>,
    progress: Arc<Progress>,
    chroot: String,
}

const NO_QUORUM: &str = "the servers have no quorum: what one of them knows is read, and may be old";
/// After this time the user hears what is waited for.
const QUIET_MAX: Duration = Duration::from_millis(1_500);
/// The pause between two attempts to connect.
const CONNECT_PAUSE: Duration = Duration::from_millis(250);
/// After this time, or this part of the time to connect, all servers are asked at once: the one that was picked may hang.
const PATIENCE: Duration = Duration::from_millis(800);
const PATIENCE_PART: u32 = 4;

impl Session {
    /// Opens a session, trying all servers until `connect_timeout` is over; says so if that takes long.
    pub async fn open(options: &SessionOptions) -> Result<Session, ZkError> {
        let mut opening = pin!(Session::open_quietly(options));
        if let Ok(opened) = tokio::time::timeout(QUIET_MAX, &mut opening).await {
            return opened;
        }
        let (connect, limit) = (printable(&options.connect), options.connect_timeout.as_secs());
        tracing::info!(target: NOTE, "waiting for ZooKeeper at {connect}, which has not answered yet, given up after {limit} s");
        opening.await
    }

    async fn open_quietly(options: &SessionOptions) -> Result<Session, ZkError> {
        let (servers, chroot) = split(&options.connect)?;
        if options.credentials.is_some() && options.tls.is_none() && !options.allow_plaintext {
            refuse_plaintext(&servers)?;
        }
        let mut address = format!("{}{chroot}", servers.join(","));
        let deadline = Instant::now() + options.connect_timeout;
        loop {
            let remaining = deadline.saturating_duration_since(Instant::now());
            let attempt = connecting(tokio::time::timeout(remaining, connect(options, &address)));
            let others = async {
                tokio::time::sleep(PATIENCE.min(options.connect_timeout / PATIENCE_PART)).await;
                match responsive(options, &servers, &chroot).await {
                    servers if servers.is_empty() => std::future::pending().await,
                    servers => servers.join(","),
                }
            };
            let (connected, error) = tokio::select! {
                biased;
                attempt = attempt => attempt,
                // One server hangs, and others don't.
                servers = others => {
                    tracing::debug!("the server that was picked doesn't answer; continues with {servers}");
                    address = format!("{servers}{chroot}");
                    continue;
                }
            };
            let reason = match connected {
                Ok(Ok(client)) => {
                    if client.state() == SessionState::ConnectedReadOnly {
                        tracing::warn!(target: NOTE, "{NO_QUORUM}");
                    }
                    let session = Session::of(client, options, chroot);
                    // Servers without SASL open an anonymous session instead.
                    let asks_who = matches!(options.credentials, Some(Credentials::Sasl(..)));
                    return match asks_who && !session.is_known().await? {
                        true => Err(ZkError::Anonymous),
                        false => Ok(session),
                    };
                }
                Ok(Err(Failed::Configuration(reason))) => return Err(ZkError::Configuration(reason)),
                Ok(Err(Failed::Client(Error::AuthFailed))) => return Err(ZkError::AuthFailed),
                Ok(Err(Failed::Client(Error::NoHosts))) => "no server answers".to_owned(),
                Ok(Err(Failed::Client(error))) => error.to_string(),
                Err(_) => format!("no answer within {} s", options.connect_timeout.as_secs()),
            };
            let reason = match error {
                Some(why) => format!("no server opens a session: {why}"),
                None => reason,
            };
            // The next attempt would be shown the same certificate.
            let is_lasting = servers.len() == 1 && reason.contains("InvalidCertificate");
            if is_lasting || Instant::now() + CONNECT_PAUSE >= deadline {
                if lacks_quorum(options, &servers).await {
                    return Err(ZkError::NoQuorum(servers.join(",")));
                }
                return Err(ZkError::Unreachable {
                    servers: servers.join(","),
                    reason,
                    tls: options.tls.is_some(),
                });
            }
            tokio::time::sleep(CONNECT_PAUSE).await;
        }
    }

    pub(super) fn of(client: Client, options: &SessionOptions, chroot: String) -> Session {
        Session {
            client,
            request_timeout: options.request_timeout,
            hosts: (options.hosts.clone(), options.insists_on_hosts),
            listed_hosts: options.listed_hosts.clone(),
            new_acl: options.new_acl.clone(),
            is_authenticated: options.is_authenticated(),
            root_acl: Arc::default(),
            progress: Arc::default(),
            chroot,
        }
    }

    /// Returns the session's id, which ZooKeeper prints as `0x100000abcd0001`.
    pub fn id(&self) -> i64 {
        self.client.session_id().0
    }

    /// Returns the timeout that the servers granted.
    pub fn timeout(&self) -> Duration {
        self.client.session_timeout()
    }

    /// Returns whether the session is known to have ended.
    pub fn is_over(&self) -> bool {
        self.client.state().is_terminated()
    }

    /// Begins an operation: its reads and writes are counted in `progress`, and what an earlier one knew of ACLs
    /// is forgotten.
    pub fn begin(&mut self, progress: &Arc<Progress>) {
        self.progress = Arc::clone(progress);
        self.root_acl = Arc::default();
    }

    /// Returns the counter of reads and writes.
    pub(super) fn progress(&self) -> &Progress {
        &self.progress
    }

    /// Returns how many bytes the chroot adds to every path.
    pub fn chroot_bytes(&self) -> usize {
        self.chroot.len()
    }

    /// Returns the chroot, empty if there is none.
    pub fn chroot(&self) -> &str {
        &self.chroot
    }

    /// Closes the session, so that its ephemeral nodes are removed at once.
    pub async fn close(self) {
        let watcher = self.client.state_watcher();
        drop(self.client);
        let mut watcher = watcher;
        // Dropping the client sends the close request; waiting for it to end keeps a short-lived process
        // alive long enough.
        let closed = async { while !watcher.changed().await.is_terminated() {} };
        let _ = tokio::time::timeout(Duration::from_secs(2), closed).await;
    }

    /// Creates a top-level or reserved node and returns whether it was absent; an existing one is left unchanged, so
    /// that the request can be retried.
    pub(super) async fn create_absent(&self, path: &str, data: &[u8]) -> Result<bool, ZkError> {
        self.repeat("creating", path, || async move {
            let at = ZnodePath::parse(path).map_err(|error| Error::UnexpectedError(error.to_string()))?;
            let acls = self.new_acls([]).await?;
            let options = CreateMode::Persistent.with_acls(Acls::new(acls.of(&at)));
            match self.client.create(path, data, &options).await {
                Ok(_) => Ok(true),
                Err(Error::NodeExists) => Ok(false),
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
                Err(error) if is_interrupted(&error) && !self.client.state().is_terminated() => {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
                Err(Error::NoNode) => return Err(self.no_node(path)),
                Err(error) if self.client.state().is_terminated() && is_interrupted(&error) => {
                    return Err(ZkError::SessionLost(about(action, path)));
                }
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
        if path == "/" && !self.chroot.is_empty() {
            return ZkError::NoChroot(self.chroot.clone());
        }
        ZkError::NoNode(path.to_owned())
    }
}
