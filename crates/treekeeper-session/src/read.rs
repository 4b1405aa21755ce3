//! Reads subtrees: sends a reader's batches, a few in flight, and passes it the answers.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use futures_util::stream::{FuturesOrdered, StreamExt};
use treekeeper_model::{DesiredNode, DesiredTree, LiveNode, LiveTree, SharedBytes, Tree, ZnodePath};
use treekeeper_plan::JUTE_MAXBUFFER;
use treekeeper_sync::exchange::{
    Batch, Expected, Found, ReadAnswer, ReadKind, ReadLimits, ReadMethod, Transport, TreeReader,
};
use treekeeper_sync::operation::{OpFault, Scope};
use treekeeper_zookeeper::{Client, Error, ErrorCode, MultiRead, Read, Reading, Stat};

use super::answer::{found, stat_of};
use super::{SeenAcls, Session, ZkError};

/// The expected children of a tree. They are set once the files are read, which may happen during the tree's read.
#[derive(Default)]
pub struct ExpectedChildren(Mutex<Expected>);

impl ExpectedChildren {
    /// Returns the expectation of a commit's tree, if there is one.
    pub fn of(desired: Option<&DesiredTree>) -> ExpectedChildren {
        let expected = desired.map(|desired| Expected::of(&desired.tree));
        ExpectedChildren(Mutex::new(expected.unwrap_or_default()))
    }

    /// Expects exactly this tree from now on.
    pub fn complete(&self, tree: &Tree<DesiredNode>) {
        *self.lock() = Expected::of(tree);
    }

    fn lock(&self) -> MutexGuard<'_, Expected> {
        // No thread panics while holding the lock.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the names of the top-level znodes, sorted.
///
/// # Errors
/// NoAuth, a lost session, the request deadline, a missing chroot.
pub async fn top_level(session: &Session) -> Result<Vec<String>, ZkError> {
    child_names(session, &ZnodePath::root()).await
}

/// Returns the names of a znode's children, sorted.
///
/// # Errors
/// No such znode, NoAuth, a lost session, the request deadline, a missing chroot.
pub async fn child_names(session: &Session, path: &ZnodePath) -> Result<Vec<String>, ZkError> {
    let mut names = session.list(path.as_str()).await?;
    names.sort();
    Ok(names)
}

/// Reads a scope.
///
/// # Errors
/// NoAuth on any node in the scope, a lost session, the request deadline.
pub async fn observe(session: &Session, scope: &Scope, method: ReadMethod) -> Result<LiveTree, ZkError> {
    let reader = reader(session, Tree::new(LiveNode::unread()), scope, method);
    finish(session, reader, &ExpectedChildren::default(), None).await
}

/// Reads a subtree; znodes that may not be read are marked as unread. See [`observe_with_acls`] for `acls`.
///
/// # Errors
/// NoAuth on `path` itself, a lost session, the request deadline.
pub async fn observe_permitted(
    session: &Session,
    path: &ZnodePath,
    acls: Option<&SeenAcls>,
) -> Result<LiveTree, ZkError> {
    let scope = Scope::new(vec![path.clone()], Vec::new());
    let tree = observe_with_acls(session, &scope, acls).await?;
    if tree.find(path).is_some_and(|id| tree.content(id).is_unread()) {
        // Repeat the read to get its error.
        session.read_data(path.as_str()).await?;
    }
    Ok(tree)
}

/// Reads `scope`; znodes that may not be read are marked as unread. If `acls` is given, it gets the ACL of each znode
/// whose size is requested.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn observe_with_acls(
    session: &Session,
    scope: &Scope,
    acls: Option<&SeenAcls>,
) -> Result<LiveTree, ZkError> {
    let reader = reader(session, Tree::new(LiveNode::unread()), scope, ReadMethod::Batched);
    finish(session, reader.past_denials(), &ExpectedChildren::default(), acls).await
}

/// Reads `scope`, which is quicker the more of it matches `desired`; znodes that may not be read are marked as unread.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn observe_expecting(
    session: &Session,
    scope: &Scope,
    desired: Option<&DesiredTree>,
) -> Result<LiveTree, ZkError> {
    let tree = Tree::new(LiveNode::unread());
    let expected = ExpectedChildren::of(desired);
    observe_more(session, tree, scope, ReadMethod::Batched, &expected).await
}

/// Reads `scope` into `tree`, which must not contain any of it yet; znodes that may not be read are marked as unread.
/// Correctly expected children save requests.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn observe_more(
    session: &Session,
    tree: LiveTree,
    scope: &Scope,
    method: ReadMethod,
    expected: &ExpectedChildren,
) -> Result<LiveTree, ZkError> {
    let reader = reader(session, tree, scope, method).past_denials();
    finish(session, reader, expected, None).await
}

fn reader(session: &Session, tree: LiveTree, scope: &Scope, method: ReadMethod) -> TreeReader {
    let limits = ReadLimits {
        chroot_bytes: session.chroot_bytes(),
        znode_bytes_max: session.jute_maxbuffer,
        is_limit_assumed: session.jute_maxbuffer == JUTE_MAXBUFFER,
        ..ReadLimits::default()
    };
    let mut reader = TreeReader::new(tree, scope, method, limits);
    if let Some(round_trip) = session.round_trip() {
        reader.measure(round_trip);
    }
    reader
}

/// Sends a reader's batches until everything is read.
async fn finish(
    session: &Session,
    mut reader: TreeReader,
    expected: &ExpectedChildren,
    acls: Option<&SeenAcls>,
) -> Result<LiveTree, ZkError> {
    let mut in_flight = FuturesOrdered::new();
    let mut sent = VecDeque::new();
    loop {
        loop {
            let Some(batch) = reader.next(in_flight.len(), &expected.lock()) else {
                break;
            };
            in_flight.push_back(read_batch(session, batch, acls));
            sent.push_back(Instant::now());
        }

        let answered = in_flight.next().await.transpose()?;
        if let Some(sent) = sent.pop_front() {
            // The reader chooses its read method by the round-trip time.
            reader.measure(sent.elapsed());
        }
        match answered {
            None => return Ok(reader.finish()),
            // The server does not support multi-reads, or did not answer this one.
            Some((batch, None)) => reader.read_singly(batch),
            Some((batch, Some(answers))) => {
                session
                    .progress()
                    .advance(if batch.wants_sizes { 0 } else { batch.znodes() });
                reader
                    .take(batch, answers)
                    .map_err(|fault| session.error_of(fault))?;
            }
        }
    }
}

/// Returns a batch with its answers; `None` if it is a multi-read that is to be repeated as single reads.
async fn read_batch(
    session: &Session,
    batch: Batch,
    acls: Option<&SeenAcls>,
) -> Result<(Batch, Option<Vec<ReadAnswer>>), ZkError> {
    let client = &session.client;
    let first = batch.first_path();
    let answers = if batch.is_one_request {
        session
            .repeat("reading", first, || read_together(client, &batch))
            .await?
    } else {
        Some(
            session
                .repeat("reading", first, || read_apart(client, &batch, acls))
                .await?,
        )
    };
    Ok((batch, answers))
}

/// Sends a request for each read before it waits for the first reply.
async fn read_apart(
    client: &Client,
    batch: &Batch,
    acls: Option<&SeenAcls>,
) -> Result<Vec<ReadAnswer>, Error> {
    let of_znode = match (batch.wants_sizes, acls) {
        (false, _) => Reading::Data,
        (true, None) => Reading::Stat,
        (true, Some(_)) => Reading::Acl,
    };
    let send = |(what, path)| match what {
        ReadKind::Children => (path, client.read(Reading::Children, path)),
        ReadKind::Data { .. } | ReadKind::Guess(_) => (path, client.read(of_znode, path)),
    };
    let size = |stat: Stat| ReadAnswer::Size(usize::try_from(stat.data_length).unwrap_or(0), stat_of(&stat));

    let replies: Vec<_> = batch.reads().map(send).collect();
    let mut answers = Vec::with_capacity(replies.len());
    for (path, reply) in replies {
        answers.push(match reply.await {
            Ok(Read::Stat(stat)) => size(stat),
            Ok(Read::Acl(entries, stat)) => {
                if let Some(acls) = acls {
                    acls.insert(path, entries, &stat);
                }
                size(stat)
            }
            Ok(Read::Data(data, stat)) => ReadAnswer::Found(Found::Data(
                data.map_or(SharedBytes::NULL, Into::into),
                stat_of(&stat),
            )),
            Ok(Read::Children(names)) => ReadAnswer::Found(Found::Children(names)),
            Err(Error::Server(ErrorCode::NoNode)) => ReadAnswer::Found(Found::Absent),
            Err(Error::Server(ErrorCode::NoAuth)) => ReadAnswer::Found(Found::Refused(OpFault::NoAuth)),
            Err(error) => return Err(error),
        });
    }
    Ok(answers)
}

async fn read_together(client: &Client, batch: &Batch) -> Result<Option<Vec<ReadAnswer>>, Error> {
    let mut reader = MultiRead::new(client);
    for (_, path) in batch.reads() {
        reader.get_data(path);
    }
    match reader.send().await {
        Ok(reads) => Ok(Some(found(reads).into_iter().map(ReadAnswer::Found).collect())),
        // The request may have crashed the server, so it must not reach the next one.
        Err(error) if error.is_interrupted() => Ok(None),
        // ClickHouse Keeper can deny the whole request for one znode.
        Err(Error::Server(ErrorCode::Unimplemented | ErrorCode::NoAuth) | Error::ReplyTooLong) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns whether a child of a znode was ever deleted, or may have been.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn has_lost_children(session: &Session, path: &ZnodePath) -> Result<bool, ZkError> {
    match session.read_data(path.as_str()).await {
        // The child version counts creations and deletions, and on ClickHouse Keeper also writes.
        Ok((_, stat)) => Ok(stat.cversion > stat.num_children),
        Err(ZkError::NoNode(_)) => Ok(false),
        Err(ZkError::Denied { .. }) => Ok(true),
        Err(error) => Err(error),
    }
}
