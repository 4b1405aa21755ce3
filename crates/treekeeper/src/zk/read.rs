//! Reads subtrees: sends a reader's batches, a few in flight, and passes it the answers.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures_util::stream::{FuturesUnordered, StreamExt};
use treekeeper_core::exchange::{Batch, Expected, Found, ReadLimits, ReadMethod, TreeReader, What};
use treekeeper_core::model::{DesiredNode, LiveNode, LiveTree, Tree, ZnodePath};
use treekeeper_core::operation::{OpFault, Scope};
use treekeeper_zookeeper::{Error, ErrorCode, MultiRead};

use super::answer::{found, stat_of};
use super::{Session, ZkError};

/// The expected children of a tree: set once the files are read, which may be while the tree is.
#[derive(Default)]
pub struct ExpectedChildren(Mutex<Expected>);

impl ExpectedChildren {
    /// Expects exactly this tree from now on.
    pub fn complete(&self, tree: &Tree<DesiredNode>) {
        *self.lock() = Expected::of(tree);
    }

    /// Removes everything.
    pub fn clear(&self) {
        *self.lock() = Expected::default();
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
    let list = || session.client.get_children(path.as_str());
    let mut names = match session.repeat("listing", path.as_str(), list).await {
        Err(ZkError::NoNode(_)) if path.is_root() => {
            return Err(ZkError::NoChroot(session.chroot().to_owned()));
        }
        listed => listed?,
    };
    names.sort();
    Ok(names)
}

/// Reads a scope.
///
/// # Errors
/// NoAuth on any node in the scope, a lost session, the request deadline.
pub async fn observe(session: &Session, scope: &Scope, method: ReadMethod) -> Result<LiveTree, ZkError> {
    let reader = reader(session, Tree::new(LiveNode::unread()), scope, method);
    finish(session, reader, method, &ExpectedChildren::default()).await
}

/// Reads what may be read of a subtree: other znodes are in the tree unread.
///
/// # Errors
/// NoAuth on `path` itself, a lost session, the request deadline.
pub async fn observe_permitted(session: &Session, path: &ZnodePath) -> Result<LiveTree, ZkError> {
    let scope = Scope::new(vec![path.clone()], Vec::new());
    let reader = reader(
        session,
        Tree::new(LiveNode::unread()),
        &scope,
        ReadMethod::Batched,
    );
    let reader = reader.past_denials();
    let tree = finish(session, reader, ReadMethod::Batched, &ExpectedChildren::default()).await?;
    if tree.find(path).is_some_and(|id| tree.content(id).is_unread()) {
        // This says why.
        let read = || session.client.get_data(path.as_str());
        session.repeat("reading", path.as_str(), read).await?;
    }
    Ok(tree)
}

/// Reads `scope` into `tree`, which must not contain any of it yet; what may not be read is in it unread. Correctly
/// expected children save requests.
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
    finish(session, reader, method, expected).await
}

fn reader(session: &Session, tree: LiveTree, scope: &Scope, method: ReadMethod) -> TreeReader {
    let limits = ReadLimits {
        chroot_bytes: session.chroot_bytes(),
        ..ReadLimits::default()
    };
    TreeReader::new(tree, scope, method, limits)
}

/// Sends a reader's batches until everything is read.
async fn finish(
    session: &Session,
    mut reader: TreeReader,
    mut method: ReadMethod,
    expected: &ExpectedChildren,
) -> Result<LiveTree, ZkError> {
    let mut in_flight = FuturesUnordered::new();
    loop {
        loop {
            let Some(batch) = reader.next(in_flight.len(), &expected.lock()) else {
                break;
            };
            in_flight.push(ask(session, batch, method));
        }
        match in_flight.next().await {
            None => return Ok(reader.finish()),
            Some((batch, Ok(None))) => {
                method = ReadMethod::Single;
                reader.unsupported(batch);
            }
            Some((batch, Ok(Some((found, took))))) => {
                session.progress().advance(batch.znodes());
                let taken = reader.take(batch, found, took);
                taken.map_err(|fault| session.error_of(fault))?;
            }
            Some((_, Err(error))) => return Err(error),
        }
    }
}

/// The result of a batch and the time it took; `None` if the server does not support multi-reads.
type Answered = Option<(Vec<Found>, Duration)>;

async fn ask(session: &Session, batch: Batch, method: ReadMethod) -> (Batch, Result<Answered, ZkError>) {
    let begin = Instant::now();
    let found = match method {
        ReadMethod::Single => read_one(session, &batch).await.map(Some),
        ReadMethod::Batched => read_many(session, &batch).await,
    };
    let answered = found.map(|found| found.map(|found| (found, begin.elapsed())));
    (batch, answered)
}

async fn read_one(session: &Session, batch: &Batch) -> Result<Vec<Found>, ZkError> {
    let Some((what, path)) = batch.reads().next() else {
        return Ok(Vec::new());
    };
    let found = match what {
        What::Data { .. } | What::Guess(_) => session
            .repeat("reading", path, || session.client.get_data(path))
            .await
            .map(|(data, stat)| Found::Data(data.into(), stat_of(&stat))),
        What::Children => session
            .repeat("reading", path, || session.client.get_children(path))
            .await
            .map(Found::Children),
    };
    match found {
        Err(ZkError::NoNode(_)) => Ok(vec![Found::Absent]),
        Err(ZkError::Denied { .. }) => Ok(vec![Found::Refused(OpFault::NoAuth)]),
        found => Ok(vec![found?]),
    }
}

/// Reads a batch in one request; `None` if the server does not support multi-reads, or not this one.
async fn read_many(session: &Session, batch: &Batch) -> Result<Option<Vec<Found>>, ZkError> {
    let request = || {
        let mut reader = MultiRead::new(&session.client);
        for (what, path) in batch.reads() {
            match what {
                What::Data { .. } | What::Guess(_) => reader.get_data(path),
                What::Children => reader.get_children(path),
            }
        }
        async move {
            match reader.send().await {
                // Reads alone have short replies.
                Err(Error::Server(ErrorCode::Unimplemented) | Error::ReplyTooLong) => Ok(None),
                other => other.map(Some),
            }
        }
    };
    let first = batch.first_path();
    Ok(session.repeat("reading", first, request).await?.map(found))
}
