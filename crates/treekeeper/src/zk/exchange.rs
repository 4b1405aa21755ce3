//! Performs the steps of an exchange on a session: how the client sends a message, and what its answer means.
//!
//! Decides nothing; the exchange chooses the next request.

use std::future::Future;
use std::time::{Duration, Instant};

use futures_util::future::join;
use treekeeper_core::exchange::{
    Ask, Created, Delivery, Exchange, Found, Heard, Multi, Need, NewNode, Read, Step, Write,
};
use treekeeper_core::model::{ZnodePath, Zxid};
use zookeeper_client::{Acls, CreateMode, Error, MultiWriteError, MultiWriteResult, MultiWriter};

use super::acl::NewAcls;
use super::answer::{found, stat_of};
use super::error::{about, is_definite, op_fault};
use super::{ReadMethod, Session, ZkError, observe};

/// The result of one attempt, apart from the deadline.
type Attempt = Result<Heard, Error>;

impl Session {
    /// Runs an exchange to its end.
    ///
    /// # Errors
    /// What ends it early: a lost session, the request deadline, a refusal by the server.
    pub(super) async fn run<E: Exchange>(&self, exchange: &mut E) -> Result<E::Output, ZkError> {
        let origin = Instant::now();
        let mut heard = Heard::Nothing;
        loop {
            heard = match exchange.next(heard, origin.elapsed()) {
                Step::End(end) => return end.map_err(|fault| self.error_of(fault)),
                Step::Ask(ask, Delivery::Repeat) => self.repeat_ask(&ask).await?,
                Step::Ask(ask, Delivery::Try) => match self.repeat_ask(&ask).await {
                    Ok(heard) => heard,
                    Err(error) => Heard::Lost(error.to_string()),
                },
                Step::Ask(ask, Delivery::Once { deadline }) => self.ask_once(&ask, origin + deadline).await?,
                Step::Observe(scope, need) => {
                    match (observe(self, &scope, ReadMethod::Batched).await, need) {
                        (Ok(tree), _) => Heard::Tree(Box::new(tree)),
                        (Err(error), Need::May) => Heard::Lost(error.to_string()),
                        (Err(error), Need::Must) => return Err(error),
                    }
                }
                Step::Wait { at_most, watched } => {
                    self.wait(at_most, watched.as_deref()).await?;
                    Heard::Nothing
                }
            };
        }
    }

    /// Sends a request again after each broken connection, until the request deadline.
    async fn repeat_ask(&self, ask: &Ask) -> Result<Heard, ZkError> {
        let (action, path) = subject(ask);
        self.repeat(action, path, || self.attempt(ask)).await
    }

    /// Sends a request once; an uncertain outcome counts as lost.
    async fn ask_once(&self, ask: &Ask, deadline: Instant) -> Result<Heard, ZkError> {
        let (action, path) = subject(ask);
        match self.once(action, path, deadline, self.attempt(ask)).await? {
            Ok(heard) => Ok(heard),
            Err(error) if self.client.state().is_terminated() => {
                Err(ZkError::SessionLost(format!("{}: {error}", about(action, path))))
            }
            Err(error @ Error::Unimplemented) => Err(ZkError::of(action, path, &error)),
            Err(error) => Ok(Heard::Lost(error.to_string())),
        }
    }

    /// Makes one attempt; an error means that the outcome is unknown.
    async fn attempt(&self, ask: &Ask) -> Attempt {
        match ask {
            Ask::Read(reads) => match reads.as_slice() {
                [read] => certain(self.read_one(read).await),
                reads => certain(self.read_many(reads).await),
            },
            Ask::Stat(path) => {
                let found = self.client.check_stat(path.as_str()).await;
                let heard = |found: Option<zookeeper_client::Stat>| {
                    Heard::Stat(found.as_ref().map(stat_of), self.id())
                };
                certain(found.map(heard))
            }
            Ask::Create(node) => certain(self.create(node).await.map(Heard::Created)),
            Ask::Delete(path) => certain(
                self.client
                    .delete(path.as_str(), None)
                    .await
                    .map(|()| Heard::Done),
            ),
            Ask::Write(multi) => {
                // It writes our own nodes, or is made to be refused.
                let acls = self.new_acls([]).await?;
                self.write(multi, &acls).await
            }
        }
    }

    async fn read_one(&self, read: &Read) -> Result<Heard, Error> {
        let found = match read {
            Read::Data(path) => {
                let read = self.client.get_data(path.as_str()).await;
                read.map(|(data, stat)| Found::Data(data.into(), stat_of(&stat)))
            }
            Read::Children(path) => {
                let listed = self.client.list_children(path.as_str()).await;
                listed.map(Found::Children)
            }
        };
        match found {
            Err(Error::NoNode) => Ok(Heard::Found(vec![Found::Absent])),
            found => Ok(Heard::Found(vec![found?])),
        }
    }

    async fn read_many(&self, reads: &[Read]) -> Result<Heard, Error> {
        let mut reader = self.client.new_multi_reader();
        for read in reads {
            match read {
                Read::Data(path) => reader.add_get_data(path.as_str())?,
                Read::Children(path) => reader.add_get_children(path.as_str())?,
            }
        }
        let results = match reader.commit().await {
            Err(Error::Unimplemented) => return Ok(Heard::Unsupported),
            results => results?,
        };
        let results = found(results);
        if results.len() != reads.len() {
            let (answers, reads) = (results.len(), reads.len());
            let message = format!("{answers} answers to {reads} questions");
            return Err(Error::UnexpectedError(message));
        }
        Ok(Heard::Found(results))
    }

    async fn create(&self, node: &NewNode) -> Result<Created, Error> {
        let (mode, data) = match node {
            NewNode::Persistent(_, data) => (CreateMode::Persistent, data),
            NewNode::EphemeralSequential { data, .. } => (CreateMode::EphemeralSequential, data),
        };
        // Exchanges create only our own nodes.
        let acls = self.new_acls([]).await?;
        let acls = match node {
            NewNode::Persistent(path, _) => acls.of(path),
            NewNode::EphemeralSequential { .. } => &acls.own,
        };
        let options = mode.with_acls(Acls::new(acls));
        let creating = self.client.create(node.path(), data, &options);
        let ((stat, sequence), siblings) = match node {
            NewNode::Persistent(..) => (creating.await?, None),
            NewNode::EphemeralSequential { prefix, .. } => {
                let directory = prefix.rsplit_once('/').map_or("/", |(directory, _)| directory);
                // Both are sent at once and answered in this order: the list has the new node.
                let (created, listed) = join(creating, self.client.list_children(directory)).await;
                (created?, listed.ok())
            }
        };
        let path = match node {
            NewNode::Persistent(path, _) => path.clone(),
            NewNode::EphemeralSequential { prefix, .. } => {
                ZnodePath::parse(&format!("{prefix}{sequence}"))
                    .map_err(|error| Error::UnexpectedError(error.to_string()))?
            }
        };
        // Servers before 3.5 return no stat; the time counts for what has a place in a queue.
        let ctime_ms = match node {
            NewNode::EphemeralSequential { .. } if stat.is_invalid() => {
                let stat = self.client.check_stat(path.as_str()).await?;
                stat.ok_or(Error::NoNode)?.ctime
            }
            _ => stat.ctime,
        };
        Ok(Created {
            path,
            ctime_ms,
            siblings,
        })
    }

    /// Sends one transaction, with the ACLs of what it creates.
    pub(super) fn write<'a>(
        &'a self,
        multi: &Multi,
        acls: &NewAcls,
    ) -> impl Future<Output = Attempt> + use<'a> {
        // This sends the request; the future only waits for the reply.
        let sent = self.fill(multi, acls).map(|mut writer| writer.commit());
        async move {
            match sent {
                // A path that the client itself rejects was never sent.
                Err(error) => Ok(Heard::Refused(None, op_fault(&error))),
                Ok(reply) => match reply.await {
                    Ok(results) => Ok(Heard::Applied(results.iter().filter_map(zxid).next_back())),
                    Err(MultiWriteError::OperationFailed { index, source }) if is_definite(&source) => {
                        Ok(Heard::Refused(Some(index), op_fault(&source)))
                    }
                    Err(MultiWriteError::RequestFailed { source }) if is_definite(&source) => {
                        Ok(Heard::Refused(None, op_fault(&source)))
                    }
                    Err(error) => Err(Error::from(error)),
                },
            }
        }
    }

    fn fill(&self, multi: &Multi, acls: &NewAcls) -> Result<MultiWriter<'_>, Error> {
        let mut writer = self.client.new_multi_writer();
        for write in multi.writes() {
            match write {
                Write::Check(path, version) => writer.add_check_version(path.as_str(), version.0)?,
                Write::Create(path, data) => {
                    let options = CreateMode::Persistent.with_acls(Acls::new(acls.of(path)));
                    writer.add_create(path.as_str(), data, &options)?;
                }
                Write::Set(path, data, version) => {
                    writer.add_set_data(path.as_str(), data, Some(version.0))?;
                }
                Write::Delete(path, version) => writer.add_delete(path.as_str(), Some(version.0))?,
            }
        }
        Ok(writer)
    }

    /// Waits until the time is over or the watched znode changes, whichever comes first.
    async fn wait(&self, at_most: Duration, watched: Option<&str>) -> Result<(), ZkError> {
        let Some(path) = watched else {
            tokio::time::sleep(at_most).await;
            return Ok(());
        };
        let watch = || self.client.check_and_watch_stat(path);
        if let (Some(_), watcher) = self.repeat("watching", path, watch).await? {
            let _ = tokio::time::timeout(at_most, watcher.changed()).await;
        }
        Ok(())
    }
}

/// Turns an error code inside a reply into a definite answer. Everything else stays an error, and so does a
/// request that the server does not know: no exchange can go on without it.
fn certain(result: Result<Heard, Error>) -> Attempt {
    match result {
        Err(Error::Unimplemented) => Err(Error::Unimplemented),
        Err(error) if is_definite(&error) => Ok(Heard::Refused(None, op_fault(&error))),
        other => other,
    }
}

/// Returns the action and its path, for an error message.
fn subject(ask: &Ask) -> (&'static str, &str) {
    match ask {
        Ask::Read(reads) => reads
            .first()
            .map_or(("reading", "/"), |read| (read.action(), read.path().as_str())),
        Ask::Stat(path) => ("reading", path.as_str()),
        Ask::Create(node) => ("creating", node.path()),
        Ask::Delete(path) => ("deleting", path.as_str()),
        Ask::Write(_) => ("writing", "a transaction"),
    }
}

fn zxid(result: &MultiWriteResult) -> Option<Zxid> {
    match result {
        MultiWriteResult::SetData { stat } => Some(Zxid(stat.mzxid)),
        _ => None,
    }
}
