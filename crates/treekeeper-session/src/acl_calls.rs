//! Reads and writes of ACLs, and the session's identities as the server reports them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use treekeeper_model::acl::{Acl, Identity};
use treekeeper_model::{LiveTree, Subtrees, ZnodePath, Zxid};
use treekeeper_plan::acls::{FoundAcl, LiveAcl, SetAcl};
use treekeeper_sync::exchange::ZkReply;
use treekeeper_sync::operation::{Scope, Survey};
use treekeeper_zookeeper as wire;
use treekeeper_zookeeper::{Error, ErrorCode, Stat};

use super::acl::{acl_of_entries, wire_acl};
use super::error::op_fault;
use super::{SeenAcls, Session, ZkError, observe_expecting, top_level};

/// The reads that share a deadline; two such groups are in flight.
const READ_TOGETHER_MAX: usize = 512;

/// Returns the ACL of each znode; equal ACLs share their memory.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn found_acls(session: &Session, paths: &[ZnodePath]) -> Result<Vec<FoundAcl>, ZkError> {
    let read = async |path: &ZnodePath| session.found_acl(path.as_str()).await;
    // After a broken connection, only the unfinished groups are read again.
    let groups = paths.chunks(READ_TOGETHER_MAX).map(|group| {
        let read = move || {
            stream::iter(group)
                .map(read)
                .buffered(group.len())
                .try_collect::<Vec<_>>()
        };
        session.repeat("reading the ACL of", group[0].as_str(), read)
    });
    let mut groups = stream::iter(groups).buffered(2);

    let mut found = Vec::with_capacity(paths.len());
    let mut known = BTreeSet::<Arc<Acl>>::new();
    while let Some(group) = groups.try_next().await? {
        session.progress().advance(group.len());
        for mut answer in group {
            if let FoundAcl::Present(live) = &mut answer {
                match known.get(&live.acl) {
                    Some(shared) => live.acl = Arc::clone(shared),
                    None => drop(known.insert(Arc::clone(&live.acl))),
                }
            }
            found.push(answer);
        }
    }
    Ok(found)
}

/// Returns the ACLs of these znodes, and reads only those that were not seen while `tree` was read.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn complete_acls(
    session: &Session,
    seen: &SeenAcls,
    tree: &LiveTree,
    paths: impl IntoIterator<Item = ZnodePath>,
) -> Result<BTreeMap<ZnodePath, FoundAcl>, ZkError> {
    let mut found = Vec::new();
    let mut missing = Vec::new();
    for path in paths {
        match seen.current(tree, &path) {
            Some(acl) => found.push((path, FoundAcl::Present(acl))),
            None => missing.push(path),
        }
    }

    let read = found_acls(session, &missing).await?;
    Ok(found.into_iter().chain(missing.into_iter().zip(read)).collect())
}

/// Returns the ACLs of znodes, except those that are absent or that we may not read.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn read_acls(session: &Session, paths: &[ZnodePath]) -> Result<BTreeMap<ZnodePath, Acl>, ZkError> {
    let present = |(path, found): (&ZnodePath, FoundAcl)| Some((path.clone(), found.into_acl()?));
    let found = found_acls(session, paths).await?;
    Ok(paths.iter().zip(found).filter_map(present).collect())
}

/// Sends each `setACL` call once, all concurrently, and returns the replies.
pub(super) async fn set_acls(session: &Session, calls: &[SetAcl]) -> Vec<ZkReply> {
    let deadline = Instant::now() + session.request_timeout;
    let set = async |call: &SetAcl| {
        let path = call.path.as_str();
        let acl = wire_acl(&session.ruled_acl(&call.acl));
        let reply = session.client.set_acl(path, &acl, call.version);
        match session.once("setting the ACL of", path, deadline, reply).await {
            Ok(Ok(_)) => ZkReply::Done,
            Ok(Err(error)) if error.is_definite() => ZkReply::Refused(None, op_fault(&error)),
            Ok(Err(error)) => ZkReply::Lost(error.to_string()),
            Err(deadline) => ZkReply::Lost(deadline.to_string()),
        }
    };
    join_all(calls.iter().map(set)).await
}

/// Returns the session's identities and the znodes of `scope`; `/` stands for all znodes that are not reserved.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn survey(session: &Session, scope: Scope) -> Result<Survey, ZkError> {
    let mut wanted: BTreeSet<ZnodePath> = scope.subtrees.into_iter().collect();
    if wanted.remove(&ZnodePath::root()) {
        let tops = top_level(session).await?.into_iter();
        wanted.extend(
            tops.map(|name| ZnodePath::root().join(&name))
                .filter(|top| !top.is_reserved()),
        );
    }

    // Skip the paths that another subtree covers. Parents come before their children.
    let mut covered = Subtrees::default();
    let subtrees = wanted.into_iter().filter(|top| {
        let is_new = !covered.covers(top);
        covered.insert(top.clone());
        is_new
    });
    let subtrees = subtrees.collect();
    let nodes = scope
        .nodes
        .into_iter()
        .filter(|path| !covered.covers(path))
        .collect();

    let outside = observe_expecting(session, &Scope::new(subtrees, nodes), None).await?;
    Ok(Survey {
        session: session.identities().await?,
        outside,
    })
}

impl Session {
    /// Requests the ACL and the stat of a znode once.
    pub(super) async fn get_acl(&self, path: &str) -> Result<(Acl, Stat), Error> {
        let (entries, stat) = self.client.get_acl(path).await?;
        Ok((acl_of_entries(entries), stat))
    }

    /// Like [`Session::get_acl`], but an absent znode and a hidden ACL are answers.
    pub(super) async fn found_acl(&self, path: &str) -> Result<FoundAcl, Error> {
        match self.get_acl(path).await {
            Ok((acl, stat)) => Ok(FoundAcl::Present(LiveAcl {
                acl: Arc::new(acl),
                version: stat.aversion,
                czxid: Zxid(stat.czxid),
            })),
            Err(Error::Server(ErrorCode::NoNode)) => Ok(FoundAcl::Absent),
            Err(Error::Server(ErrorCode::NoAuth)) => Ok(FoundAcl::Hidden),
            Err(error) => Err(error),
        }
    }

    /// Returns the identities of this session as an ACL names them; `None` if the server is too old to report them.
    ///
    /// # Errors
    /// A lost session or the request deadline.
    pub async fn identities(&self) -> Result<Option<Vec<Identity>>, ZkError> {
        let request = async || Ok(self.request_identities().await);
        self.repeat("requesting this client's identity at", "/", request)
            .await
    }

    pub(super) async fn request_identities(&self) -> Option<Vec<Identity>> {
        // A server that does not know the request may just close the connection, so it is repeated only once.
        let named = match self.client.who_am_i().await {
            Err(error) if error.is_interrupted() => self.client.who_am_i().await,
            answer => answer,
        };
        let Ok(named) = named else {
            let is_known = self.own_identity.is_some() || !self.is_authenticated;
            return is_known.then(|| self.own_identity.iter().cloned().collect());
        };

        // The server names a digest by its user alone.
        let complete = |identity: wire::Identity| match &self.own_identity {
            Some(own) if own.scheme == "digest" && identity.scheme == "digest" => own.clone(),
            _ => Identity::new(&identity.scheme, &identity.id),
        };
        Some(named.into_iter().map(complete).collect())
    }
}
