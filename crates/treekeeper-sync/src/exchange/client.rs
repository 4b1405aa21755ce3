//! A ZooKeeper session, as the protocols of agents and daemons use it.

use std::time::Duration;

use treekeeper_model::cluster::{Host, STATE_PATH};
use treekeeper_model::{DataVersion, SharedBytes, ZnodePath};

use super::transport::{list, read_one};
use super::{Fault, Found, Kind, Multi, NewNode, Read, Stat, Transport, ZkReply, ZkRequest, refusal};
use crate::operation::{Op, OpFault};

/// The maximum number of attempts to write a znode that other clients write at the same time.
pub const TRIES_MAX: usize = 5;

/// A znode as it was read.
#[derive(Clone, Debug)]
pub struct ReadNode {
    pub data: SharedBytes,
    pub stat: Stat,
}

/// One session, on a real server or in the simulator.
///
/// Every request fails if the session ends, its deadline passes, or the server refuses it for a reason that the method's
/// result cannot express, such as NoAuth. The provided methods repeat a request after a broken connection, so a write may
/// find its own effect.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Client: Transport {
    /// A future that completes when a znode may have been written, created or deleted, or the session has ended.
    type Watch: Future<Output = ()> + Unpin;

    /// Returns the session's id.
    fn id(&self) -> i64;
    /// Returns the session timeout that the servers granted.
    fn timeout(&self) -> Duration;
    /// Returns whether the session is known to have ended.
    fn is_over(&self) -> bool;
    /// Returns whether an error is NoAuth.
    fn is_denied(error: &Self::Error) -> bool;
    /// Returns whether an error is the server's answer, so that another session would not help.
    fn is_refused(error: &Self::Error) -> bool;

    /// Reads a znode, which may be absent or unreadable, and watches it from that moment on.
    async fn watch(&self, path: &str) -> Result<(Found, Self::Watch), Self::Error>;
    /// Reads the hosts that are connected.
    async fn hosts(&self) -> Result<Vec<Host>, Self::Error>;
    /// Waits until a broken connection is back, or the session has ended.
    async fn reconnected(&self);

    /// Sends a request once; `ZkReply::Lost` if the connection broke.
    async fn ask_once(&self, request: &ZkRequest) -> Result<ZkReply, Self::Error> {
        self.send_until(request, self.deadline()).await
    }

    /// Waits until this session's server has every earlier write. Even a refused check passes through the leader.
    async fn await_leader(&self) -> Result<(), Self::Error> {
        let check = Op::Check(ZnodePath::fixed(STATE_PATH), DataVersion::ANY);
        self.send(&ZkRequest::Write(Multi::of_ops(vec![check])))
            .await
            .map(drop)
    }

    /// Reads a znode; `None` if it is absent.
    async fn get(&self, path: &str) -> Result<Option<ReadNode>, Self::Error> {
        match read_one(self, Read::Data(ZnodePath::spelled(path))).await? {
            Found::Data(data, stat) => Ok(Some(ReadNode { data, stat })),
            Found::Refused(cause) => Err(self.error_of(Fault::refused("reading", path, cause))),
            Found::Absent | Found::Children(_) => Ok(None),
        }
    }

    /// Like [`Client::get`], but a znode that may not be read counts as absent.
    async fn get_permitted(&self, path: &str) -> Result<Option<ReadNode>, Self::Error> {
        match self.get(path).await {
            Err(error) if Self::is_denied(&error) => Ok(None),
            read => read,
        }
    }

    /// Reads the data of two or more small znodes in one request. The only refusal that it returns as an answer is NoAuth.
    async fn get_all_permitted<const N: usize>(&self, paths: [&str; N]) -> Result<[Found; N], Self::Error> {
        let request = ZkRequest::Read(paths.map(|path| Read::Data(ZnodePath::spelled(path))).into());
        let all: [Found; N] = match self.send(&request).await? {
            ZkReply::Found(found) => found
                .try_into()
                .map_err(|found| refusal(self, &request, ZkReply::Found(found)))?,
            reply => return Err(refusal(self, &request, reply)),
        };
        for found in &all {
            if let Found::Refused(cause) = found
                && *cause != OpFault::NoAuth
            {
                return Err(refusal(self, &request, ZkReply::Refused(None, cause.clone())));
            }
        }
        Ok(all)
    }

    /// Lists a znode's children; none if it is absent.
    async fn children(&self, path: &str) -> Result<Vec<String>, Self::Error> {
        list(self, path).await
    }

    /// Returns a znode's stat; `None` if it is absent.
    async fn stat(&self, path: &str) -> Result<Option<Stat>, Self::Error> {
        let request = ZkRequest::Stat(ZnodePath::spelled(path));
        match self.send(&request).await? {
            ZkReply::Stat(stat, _) => Ok(stat),
            reply => Err(refusal(self, &request, reply)),
        }
    }

    /// Creates a znode and returns its path; `None` if it exists. Fails without its parent.
    async fn create(&self, path: &str, data: &[u8], kind: Kind) -> Result<Option<ZnodePath>, Self::Error> {
        let request = creation(path, data, kind);
        match self.send(&request).await? {
            ZkReply::Created(created) => Ok(Some(created.path)),
            ZkReply::Refused(_, OpFault::NodeExists) => Ok(None),
            reply => Err(refusal(self, &request, reply)),
        }
    }

    /// Writes a znode at a data version and returns its new stat; `None` if it is at another one, or absent.
    async fn set(&self, path: &str, data: &[u8], at: DataVersion) -> Result<Option<Stat>, Self::Error> {
        let request = ZkRequest::Set(ZnodePath::spelled(path), data.to_vec(), at);
        match self.send(&request).await? {
            ZkReply::Stat(stat, _) => Ok(stat),
            ZkReply::Refused(_, OpFault::BadVersion | OpFault::NoNode) => Ok(None),
            reply => Err(refusal(self, &request, reply)),
        }
    }

    /// Deletes a znode at any data version; returns whether it existed.
    async fn delete(&self, path: &str) -> Result<bool, Self::Error> {
        let request = ZkRequest::Delete(ZnodePath::spelled(path));
        match self.send(&request).await? {
            ZkReply::Done => Ok(true),
            ZkReply::Refused(_, OpFault::NoNode) => Ok(false),
            reply => Err(refusal(self, &request, reply)),
        }
    }
}

/// Returns the request that creates a znode.
pub fn creation(path: &str, data: &[u8], kind: Kind) -> ZkRequest {
    ZkRequest::Create(NewNode::Other(ZnodePath::spelled(path), data.to_vec(), kind))
}

/// Returns the error after [`TRIES_MAX`] attempts.
pub fn contended<C: Client>(client: &C, action: &'static str, path: &str) -> C::Error {
    client.error_of(Fault::Contended {
        action,
        path: path.to_owned(),
        tries: TRIES_MAX,
    })
}
