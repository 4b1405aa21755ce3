//! A session as the core's [`Transport`]: sends each request through the client and converts its reply.
//!
//! This module makes no decisions; the exchange chooses the next request.

use std::future::Future;
use std::time::{Duration, Instant};

use futures_util::future::{join, join_all};
use treekeeper_controller::Runtime;
use treekeeper_model::acl::Acl;
use treekeeper_model::{LiveTree, ZnodePath, Zxid};
use treekeeper_sync::exchange::{
    Created, Fault, Found, Kind, Mode, Multi, NewNode, Read, Transport, Write, ZkReply, ZkRequest,
};
use treekeeper_sync::operation::{OpFault, Scope};
use treekeeper_zookeeper::{CreateMode, Error, ErrorCode, MultiError, MultiRead, MultiWrite};

use super::acl::{NewAcls, wire_acl};
use super::answer::{found, stat_of};
use super::error::{about, op_fault};
use super::read::observe_expecting;
use super::runtime::Tokio;
use super::{ReadMethod, Session, ZkError, observe};

/// The polling interval for a znode that may not be read: servers do not report its changes.
pub(super) const UNREADABLE_PAUSE: Duration = Duration::from_secs(1);

/// Reads of unknown size that are in flight together; the cluster's own znodes are fewer.
const TOGETHER_MAX: usize = 8;

/// The result of one attempt, apart from the deadline.
type Attempt = Result<ZkReply, Error>;

impl Transport for Session {
    type Error = ZkError;

    fn now(&self) -> Duration {
        Tokio.now()
    }

    fn deadline(&self) -> Duration {
        self.now() + self.request_timeout
    }

    fn error_of(&self, fault: Fault) -> ZkError {
        let other = |action: String, reason: String| ZkError::Other { action, reason };
        match fault {
            Fault::Refused {
                path,
                cause: OpFault::NoNode,
                ..
            } => self.no_node(&path),
            Fault::Refused {
                action,
                path,
                cause: OpFault::NoAuth,
            } => ZkError::Denied { action, path },
            Fault::Refused {
                action,
                path,
                cause: OpFault::InvalidAcl,
            } => ZkError::of(action, &path, &Error::Server(ErrorCode::InvalidAcl)),
            Fault::Contended { action, path, tries } => other(
                about(action, &path),
                format!("other clients changed the znode {tries} times in a row"),
            ),
            Fault::Refused { action, path, cause } => other(about(action, &path), cause.to_string()),
            Fault::NoChroot if self.chroot().is_empty() => ZkError::NoNode("/".to_owned()),
            Fault::NoChroot => ZkError::NoChroot(self.chroot().to_owned()),
            Fault::Unexpected { action, path, reason } => other(about(action, &path), reason),
            Fault::Interrupted { action, tries } => ZkError::Breaks { action, tries },
            Fault::SessionUnusable { action } => ZkError::SessionLost(action),
            Fault::Other { action, reason } => other(action.to_owned(), reason),
        }
    }

    async fn send(&self, request: &ZkRequest) -> Result<ZkReply, ZkError> {
        let (action, path) = request.subject();
        self.repeat(action, path, || self.attempt(request)).await
    }

    async fn send_until(&self, request: &ZkRequest, deadline: Duration) -> Result<ZkReply, ZkError> {
        let (action, path) = request.subject();
        let deadline = Instant::now() + deadline.saturating_sub(self.now());
        match self.once(action, path, deadline, self.attempt(request)).await? {
            Ok(reply) => Ok(reply),
            Err(error) if self.client.has_ended() => {
                Err(ZkError::SessionLost(format!("{}: {error}", about(action, path))))
            }
            Err(error) if is_unsupported(&error) => Err(ZkError::of(action, path, &error)),
            Err(error) => Ok(ZkReply::Lost(error.to_string())),
        }
    }

    async fn observe(&self, scope: &Scope) -> Result<LiveTree, ZkError> {
        observe(self, scope, ReadMethod::Batched).await
    }

    async fn observe_permitted(&self, scope: &Scope) -> Result<LiveTree, ZkError> {
        observe_expecting(self, scope, None).await
    }

    async fn wait(&self, at_most: Duration, watched: Option<&str>) -> Result<(), ZkError> {
        let Some(path) = watched else {
            tokio::time::sleep(at_most).await;
            return Ok(());
        };
        match self
            .repeat("watching", path, || self.client.watch_exists(path))
            .await
        {
            Ok((Some(_), watch)) => drop(tokio::time::timeout(at_most, watch.fired()).await),
            Ok((None, _)) => {}
            Err(ZkError::Denied { .. }) => tokio::time::sleep(at_most.min(UNREADABLE_PAUSE)).await,
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Session {
    /// Makes one attempt; an error means that the outcome is unknown.
    async fn attempt(&self, request: &ZkRequest) -> Attempt {
        // `certain` turns a definite refusal by the server into a reply, since its outcome is known.
        match request {
            ZkRequest::Read(reads) => {
                let sent = Instant::now();
                let reply = match reads.as_slice() {
                    [read] => certain(self.read_one(read).await)?,
                    reads => certain(self.read_many(reads).await)?,
                };
                self.round_trip.record(self.connection(), sent.elapsed());
                Ok(reply)
            }
            ZkRequest::Stat(path) => {
                let found = self.client.exists(path.as_str()).await;
                let reply = |found: Option<treekeeper_zookeeper::Stat>| {
                    ZkReply::Stat(found.as_ref().map(stat_of), self.id())
                };
                certain(found.map(reply))
            }
            ZkRequest::Create(node) => certain(self.create_znode(node).await.map(ZkReply::Created)),
            ZkRequest::Delete(path) => certain(
                self.client
                    .delete(path.as_str(), -1)
                    .await
                    .map(|()| ZkReply::Done),
            ),
            ZkRequest::Set(path, data, at) => {
                let written = self.client.set_data(path.as_str(), data, at.0).await;
                certain(written.map(|stat| ZkReply::Stat(Some(stat_of(&stat)), self.id())))
            }
            ZkRequest::Replace(path, data, at) => {
                let acl = self.inherited_acl(path).await?.unwrap_or_else(Acl::open);
                let mut writer = MultiWrite::new(&self.client);
                writer.delete(path.as_str(), at.0);
                writer.create(path.as_str(), Some(data), &wire_acl(&acl), CreateMode::Ephemeral);
                certain(writer.send().await.map(|_| ZkReply::Done).map_err(Error::from))
            }
            // A transaction that creates nothing needs no ACLs.
            ZkRequest::Write(multi) if multi.writes().all(|write| !matches!(write, Write::Create(..))) => {
                self.write(multi, &NewAcls::default(), None).await
            }
            ZkRequest::Write(multi) => {
                // This request either writes treekeeper's own znodes or is designed to be refused.
                let mut acls = self.new_acls([]).await?;
                let creates = multi.writes().filter(|write| matches!(write, Write::Create(..)));
                self.inherit(&mut acls, creates.map(|write| write.path())).await?;
                self.write(multi, &acls, None).await
            }
        }
    }

    async fn read_one(&self, read: &Read) -> Result<ZkReply, Error> {
        let found = match read {
            Read::Data(path) => {
                let read = self.client.get_data(path.as_str()).await;
                read.map(|(data, stat)| Found::Data(data.into(), stat_of(&stat)))
            }
            Read::Children(path) => {
                let listed = self.client.get_children(path.as_str()).await;
                listed.map(Found::Children)
            }
        };
        match found {
            Err(Error::Server(ErrorCode::NoNode)) => Ok(ZkReply::Found(vec![Found::Absent])),
            found => Ok(ZkReply::Found(vec![found?])),
        }
    }

    async fn read_many(&self, reads: &[Read]) -> Result<ZkReply, Error> {
        if reads.len() > TOGETHER_MAX {
            return self.read_each(reads).await;
        }
        let mut reader = MultiRead::new(&self.client);
        for read in reads {
            match read {
                Read::Data(path) => reader.get_data(path.as_str()),
                Read::Children(path) => reader.get_children(path.as_str()),
            }
        }
        match reader.send().await {
            // Servers before 3.6 have no multi-read, and ClickHouse Keeper can deny all of it for one znode.
            Err(Error::Server(ErrorCode::Unimplemented | ErrorCode::NoAuth)) => self.read_each(reads).await,
            // The request may have crashed the server, so it must not reach the next one.
            Err(error) if error.is_interrupted() => self.read_each(reads).await,
            reads => Ok(ZkReply::Found(found(reads?))),
        }
    }

    async fn read_each(&self, reads: &[Read]) -> Result<ZkReply, Error> {
        let mut all = Vec::with_capacity(reads.len());
        for group in reads.chunks(TOGETHER_MAX) {
            for read in join_all(group.iter().map(|read| self.read_one(read))).await {
                match certain(read)? {
                    ZkReply::Found(found) => all.extend(found),
                    ZkReply::Refused(_, cause) => all.push(Found::Refused(cause)),
                    _ => unreachable!("a read is answered or refused"),
                }
            }
        }
        Ok(ZkReply::Found(all))
    }

    /// Creates one znode with the ACL of its kind; for a candidate in a queue, also lists its siblings.
    async fn create_znode(&self, node: &NewNode) -> Result<Created, Error> {
        let (data, kind) = match node {
            NewNode::Persistent(_, data) => (data, Kind::Own(Mode::Persistent)),
            NewNode::EphemeralSequential { data, .. } => (data, Kind::Own(Mode::EphemeralSequential)),
            NewNode::Other(_, data, kind) => (data, *kind),
        };

        // Exchanges create only our own nodes.
        let named = ZnodePath::of_server(node.path()).ok_or(Error::Server(ErrorCode::BadArguments))?;
        let (Kind::Open(mode) | Kind::Own(mode)) = kind;
        // A restricted parent passes on its ACL. Below an open parent, `Own` znodes get the configured ACL.
        let acls = match (self.inherited_acl(&named).await?, kind) {
            (Some(inherited), _) => inherited,
            (None, Kind::Open(_)) => Acl::open(),
            (None, Kind::Own(_)) if matches!(node, NewNode::Persistent(..)) => {
                self.new_acls([]).await?.of(&named).clone()
            }
            (None, Kind::Own(_)) => self.new_acls([]).await?.own,
        };

        let mode = match mode {
            Mode::Persistent => CreateMode::Persistent,
            Mode::PersistentSequential => CreateMode::PersistentSequential,
            Mode::Ephemeral => CreateMode::Ephemeral,
            Mode::EphemeralSequential => CreateMode::EphemeralSequential,
        };
        let acls = wire_acl(&acls);
        let creating = self.client.create(node.path(), data, &acls, mode);
        let (created, siblings) = match node {
            NewNode::Persistent(..) | NewNode::Other(..) => (creating.await?, None),
            NewNode::EphemeralSequential { prefix, .. } => {
                let directory = prefix.rsplit_once('/').map_or("/", |(directory, _)| directory);
                // Both are sent at once and answered in this order: the list has the new node.
                let (created, listed) = join(creating, self.client.get_children(directory)).await;
                (created?, listed.ok())
            }
        };
        let path = ZnodePath::of_server(&created.path).ok_or(Error::Server(ErrorCode::BadArguments))?;

        // Only a candidate in a queue needs its creation time.
        let ctime_ms = match (created.stat, node) {
            (Some(stat), _) => stat.ctime,
            (None, NewNode::Persistent(..) | NewNode::Other(..)) => 0,
            (None, NewNode::EphemeralSequential { .. }) => {
                let stat = self.client.exists(path.as_str()).await?;
                stat.ok_or(Error::Server(ErrorCode::NoNode))?.ctime
            }
        };
        Ok(Created {
            path,
            ctime_ms,
            siblings,
        })
    }

    /// Sends one transaction immediately, with the ACLs of the znodes that it creates; the future only waits for the
    /// reply.
    pub(super) fn write(
        &self,
        multi: &Multi,
        acls: &NewAcls,
        only_on: Option<u64>,
    ) -> impl Future<Output = Attempt> + use<> {
        let mut writer = MultiWrite::new(&self.client);
        // Bind the transaction to this connection, so that it is not sent after a reconnect.
        if let Some(connection) = only_on {
            writer.only_on(connection);
        }

        // Neighboring creates usually share their ACL.
        let mut last = None;
        let mut converted = Vec::new();
        for write in multi.writes() {
            match write {
                Write::Check(path, version) => writer.check(path.as_str(), version.0),
                Write::Create(path, data) => {
                    let acl = acls.of(path);
                    if last.replace(acl) != Some(acl) {
                        converted = wire_acl(acl);
                    }
                    writer.create(path.as_str(), data, &converted, CreateMode::Persistent)
                }
                Write::Set(path, data, version) => writer.set_data(path.as_str(), data, version.0),
                Write::Delete(path, version) => writer.delete(path.as_str(), version.0),
            }
        }

        let reply = writer.send();
        async move {
            match reply.await {
                Ok(zxid) => Ok(ZkReply::Applied(zxid.map(Zxid))),
                Err(MultiError { operation, error }) if error.is_definite() => {
                    Ok(ZkReply::Refused(operation, op_fault(&error)))
                }
                Err(unknown) => Err(unknown.error),
            }
        }
    }
}

/// Turns an error code inside a reply into a definite answer. Everything else stays an error, and so does a
/// request that the servers do not support: no exchange can go on without it.
fn certain(result: Result<ZkReply, Error>) -> Attempt {
    match result {
        Err(error) if error.is_definite() && !is_unsupported(&error) => {
            Ok(ZkReply::Refused(None, op_fault(&error)))
        }
        other => other,
    }
}

fn is_unsupported(error: &Error) -> bool {
    matches!(
        error,
        Error::Server(ErrorCode::Unimplemented | ErrorCode::EphemeralOnLocalSession)
    )
}
