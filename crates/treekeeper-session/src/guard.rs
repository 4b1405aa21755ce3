//! Keeps a znode from being replaced while decrypted data is written to it.
//!
//! A transaction can only expect a data version, so a client that may delete the znode could put one with its own ACL
//! in its place at the last moment. A znode with a child cannot be deleted, so the znode gets an ephemeral child, the
//! *guard*, and is then checked to be the one whose ACL the plan was judged by.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use futures_util::stream::{self, StreamExt};
use treekeeper_model::acl::{Acl, CREATE, DELETE};
use treekeeper_model::{ZnodePath, Zxid};
use treekeeper_plan::acls::FoundAcl;
use treekeeper_plan::{Change, Plan};
use treekeeper_sync::exchange::{Multi, Write, ZkReply};
use treekeeper_sync::operation::OpFault;
use treekeeper_zookeeper::{CreateMode, Error, ErrorCode, MultiWrite};

use super::acl::wire_acl;
use super::error::op_fault;
use super::{Session, ZkError};

/// Znodes that are guarded or released at once.
const IN_FLIGHT_MAX: usize = 64;

/// The guards of one commit.
pub(super) struct Guards<'a> {
    session: &'a Session,
    /// The znodes whose decrypted data the plan changes, each with the transaction that created it.
    secrets: BTreeMap<&'a ZnodePath, Zxid>,
    /// The guards that may exist.
    placed: Mutex<Vec<ZnodePath>>,
}

impl<'a> Guards<'a> {
    /// Returns the guards of a plan, none of which is placed yet.
    pub(super) fn new(session: &'a Session, plan: &'a Plan) -> Guards<'a> {
        let secret = |change: &'a Change| match change {
            Change::Set { path, czxid, .. } if plan.secret.has(path) => Some((path, *czxid)),
            _ => None,
        };
        Guards {
            session,
            secrets: plan.parts().1.iter().filter_map(secret).collect(),
            placed: Mutex::default(),
        }
    }

    /// Guards the secrets that a transaction writes. If it must not be sent, returns the refusal in place of its reply.
    pub(super) async fn place(&self, multi: &Multi) -> Option<ZkReply> {
        if self.secrets.is_empty() {
            return None;
        }
        let mut guarded = Vec::new();
        for (operation, write) in multi.writes().enumerate() {
            if let (Write::Set(..), Some((path, czxid))) = (&write, self.secrets.get_key_value(write.path()))
            {
                guarded.push(self.guard(operation, path, *czxid));
            }
        }
        let refusals: Vec<_> = stream::iter(guarded).buffered(IN_FLIGHT_MAX).collect().await;
        refusals.into_iter().flatten().next()
    }

    async fn guard(&self, operation: usize, path: &ZnodePath, czxid: Zxid) -> Option<ZkReply> {
        let attempt = || self.attempt(path, czxid);
        match self.session.repeat("guarding", path.as_str(), attempt).await {
            Ok(refusal) => refusal.map(|cause| ZkReply::Refused(Some(operation), cause)),
            // The session is in doubt, and the operation settles that as for a lost reply.
            Err(error) => Some(ZkReply::Lost(error.to_string())),
        }
    }

    /// Gives a znode an ephemeral child, the guard, which keeps other clients from deleting and recreating
    /// it. Returns why the znode must not be written, if there is a reason.
    async fn attempt(&self, path: &ZnodePath, czxid: Zxid) -> Result<Option<OpFault>, Error> {
        let parent = path.parent().unwrap_or_else(ZnodePath::root);
        // The czxid identifies the transaction that created a znode, so a replacement has another one.
        let read = async || match self.session.found_acl(path.as_str()).await? {
            FoundAcl::Present(live) if live.czxid == czxid => Ok::<_, Error>(Some(live.acl)),
            _ => Ok(None),
        };
        let (acl, parent) = tokio::try_join!(read(), self.session.found_acl(parent.as_str()))?;
        let Some(acl) = acl else {
            return Ok(Some(OpFault::BadVersion));
        };

        // No guard is needed if every client that can delete the znode can read it anyway.
        if !acl.is_replaceable_below(&parent.into_acl().unwrap_or_else(Acl::open)) {
            return Ok(None);
        }
        // A guard is no protection if any client can create or delete the znode's children.
        if acl.anonymous_permissions() & (CREATE | DELETE) != 0 {
            return Ok(Some(OpFault::Unguarded));
        }

        // Record the guard first, so that it is removed even if the reply is lost.
        let guard = path.join(&format!("treekeeper-guard-{:x}", self.session.id()));
        self.placed
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(guard.clone());
        // The delete proves that the guard can be removed again.
        let mut writer = MultiWrite::new(&self.session.client);
        let open = wire_acl(&Acl::open());
        writer.create(guard.as_str(), None, &open, CreateMode::Ephemeral);
        writer.delete(guard.as_str(), -1);
        writer.create(guard.as_str(), None, &open, CreateMode::Ephemeral);
        let refusal = match writer.send().await.map_err(Error::from) {
            Ok(_) | Err(Error::Server(ErrorCode::NodeExists)) => None,
            Err(Error::Server(ErrorCode::NoAuth)) => Some(OpFault::Unguarded),
            Err(error) if error.is_definite() => Some(op_fault(&error)),
            Err(error) => return Err(error),
        };

        // The znode may have been replaced before the guard existed.
        Ok(read().await?.map_or(Some(OpFault::BadVersion), |_| refusal))
    }

    /// Deletes the guards. One that cannot be deleted ends with the session.
    pub(super) async fn remove(self) {
        let session = self.session;
        let remove = |guard: ZnodePath| async move {
            let delete = || session.client.delete(guard.as_str(), -1);
            let _: Result<(), ZkError> = session.repeat("deleting", guard.as_str(), delete).await;
        };
        let placed = self.placed.into_inner().unwrap_or_else(PoisonError::into_inner);
        stream::iter(placed)
            .for_each_concurrent(IN_FLIGHT_MAX, remove)
            .await;
    }
}
