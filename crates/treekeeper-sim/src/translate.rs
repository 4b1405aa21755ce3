//! Translates the messages of exchanges to requests of memkeeper's database, and its answers back.

use std::sync::Arc;

use memkeeper::database::{
    Acl as Entry, Check, Create, CreateMode, Delete, ErrorCode, MultiResult, Permissions, Reads, Request,
    Response, SetData, Write,
};
use treekeeper_model::acl::{Acl, AclEntry, Identity};
use treekeeper_model::{ZnodePath, Zxid};
use treekeeper_plan::acls::{FoundAcl, LiveAcl};
use treekeeper_sync::exchange::{
    Created, Found, Kind, Mode, Multi, NewNode, Read, Stat, Write as Planned, ZkReply, ZkRequest,
};
use treekeeper_sync::operation::{Commitment, OpFault};

use crate::world::Outcome;

/// Returns the database request of a message.
pub fn request(ask: &ZkRequest) -> Request {
    match ask {
        ZkRequest::Read(reads) => Request::MultiRead(reads.iter().map(read).collect()),
        ZkRequest::Stat(path) => Request::Exists {
            path: path.as_str().to_owned(),
            watch: false,
        },
        ZkRequest::Create(NewNode::Persistent(path, data)) => {
            Request::Create(Create::open(path.as_str(), data, CreateMode::Persistent))
        }
        ZkRequest::Create(NewNode::EphemeralSequential { prefix, data }) => {
            Request::Create(Create::open(prefix, data, CreateMode::EphemeralSequential))
        }
        ZkRequest::Create(NewNode::Other(path, data, Kind::Open(mode) | Kind::Own(mode))) => {
            let mode = match mode {
                Mode::Persistent => CreateMode::Persistent,
                Mode::PersistentSequential => CreateMode::PersistentSequential,
                Mode::Ephemeral => CreateMode::Ephemeral,
                Mode::EphemeralSequential => CreateMode::EphemeralSequential,
            };
            Request::Create(Create::open(path.as_str(), data, mode))
        }
        ZkRequest::Set(path, data, at) => Request::SetData(SetData {
            path: path.as_str().to_owned(),
            data: data[..].into(),
            version: at.0,
        }),
        ZkRequest::Replace(path, data, at) => Request::Multi(vec![
            Write::Delete(Delete {
                path: path.as_str().to_owned(),
                version: at.0,
            }),
            Write::Create(Create::open(path.as_str(), data, CreateMode::Ephemeral)),
        ]),
        ZkRequest::Delete(path) => Request::Delete(Delete {
            path: path.as_str().to_owned(),
            version: -1,
        }),
        ZkRequest::Write(multi) => Request::Multi(writes(multi)),
    }
}

fn read(read: &Read) -> Reads {
    match read {
        Read::Data(path) => Reads::Data(path.as_str().to_owned()),
        Read::Children(path) => Reads::Children(path.as_str().to_owned()),
    }
}

/// Returns the writes of a transaction.
pub fn writes(multi: &Multi) -> Vec<Write> {
    let write = |write: Planned<'_>| {
        let path = write.path().as_str().to_owned();
        match write {
            Planned::Check(_, version) => Write::Check(Check {
                path,
                version: version.0,
            }),
            Planned::Create(_, data) => Write::Create(Create::open(
                path,
                data.unwrap_or_default(),
                CreateMode::Persistent,
            )),
            Planned::Set(_, data, version) => Write::SetData(SetData {
                path,
                data: data.unwrap_or_default().into(),
                version: version.0,
            }),
            Planned::Delete(_, version) => Write::Delete(Delete {
                path,
                version: version.0,
            }),
        }
    };
    multi.writes().map(write).collect()
}

/// Returns the entries of an ACL.
pub fn entries(acl: &Acl) -> Vec<Entry> {
    let entry = |it: &AclEntry| Entry::new(Permissions(it.permissions), &it.scheme, &it.id);
    acl.0.iter().map(entry).collect()
}

/// Gives the znodes that writes create the ACLs of their plan.
pub fn with_acls(mut writes: Vec<Write>, commitment: &Commitment) -> Vec<Write> {
    let created = &commitment.plan().acls.created;
    for write in &mut writes {
        if let Write::Create(create) = write
            && let Some((_, acl)) = created.iter().find(|(path, _)| path.as_str() == create.path)
        {
            create.acls = entries(acl);
        }
    }
    writes
}

/// Returns what a read of an ACL found.
pub fn found_acl(result: Result<Response, ErrorCode>) -> FoundAcl {
    let Ok(Response::Acl(acl, stat)) = result else {
        return FoundAcl::Absent;
    };
    let grant = |it: &Entry| {
        (
            Identity::new(&it.identity.scheme, &it.identity.id),
            it.permissions.0,
        )
    };
    FoundAcl::Present(LiveAcl {
        acl: Arc::new(Acl::of_grants(acl.iter().map(grant))),
        version: stat.aversion,
        czxid: Zxid(stat.czxid),
    })
}

/// Returns what an answer of the database means to its session.
pub fn heard(ask: &ZkRequest, result: Result<Response, ErrorCode>, session: i64) -> ZkReply {
    match (ask, result) {
        (ZkRequest::Stat(_) | ZkRequest::Set(..), Ok(Response::Stat(stat))) => {
            ZkReply::Stat(Some(stat_of(&stat)), session)
        }
        (ZkRequest::Stat(_), Err(ErrorCode::NoNode)) => ZkReply::Stat(None, session),
        (ZkRequest::Read(_), Ok(Response::Multi(results))) => {
            ZkReply::Found(results.into_iter().map(found).collect())
        }
        (ZkRequest::Create(_), Ok(Response::Created(path, stat))) => match ZnodePath::parse(&path) {
            Ok(path) => ZkReply::Created(Created {
                path,
                ctime_ms: stat.ctime,
                siblings: None,
            }),
            Err(error) => ZkReply::Lost(error.to_string()),
        },
        (ZkRequest::Delete(_), Ok(_)) => ZkReply::Done,
        (ZkRequest::Replace(..), result) => match written(Ok(result)) {
            ZkReply::Applied(_) => ZkReply::Done,
            heard => heard,
        },
        (ZkRequest::Write(_), result) => written(Ok(result)),
        (_, Err(code)) => ZkReply::Refused(None, op_fault(code)),
        (_, Ok(other)) => ZkReply::Lost(format!("{other:?}")),
    }
}

/// Returns what is known of a transaction.
pub fn written(outcome: Outcome) -> ZkReply {
    let results = match outcome {
        Ok(Ok(Response::Multi(results))) => results,
        Ok(Err(code)) if code != ErrorCode::SessionExpired => return ZkReply::Refused(None, op_fault(code)),
        other => return ZkReply::Lost(format!("{other:?}")),
    };
    let refused = results
        .iter()
        .enumerate()
        .find_map(|(index, result)| match result {
            MultiResult::Error(Some(code)) => Some((index, *code)),
            _ => None,
        });
    let zxid = results.iter().rev().find_map(|result| match result {
        MultiResult::Set(stat) => Some(Zxid(stat.mzxid)),
        _ => None,
    });
    match refused {
        Some((index, code)) => ZkReply::Refused(Some(index), op_fault(code)),
        None => ZkReply::Applied(zxid),
    }
}

/// Returns what one read found.
pub fn found(result: MultiResult) -> Found {
    match result {
        MultiResult::Data(data, stat) => Found::Data(data.to_vec().into(), stat_of(&stat)),
        MultiResult::Children(names) => Found::Children(names),
        MultiResult::Error(Some(ErrorCode::NoNode)) => Found::Absent,
        MultiResult::Error(Some(code)) => Found::Refused(op_fault(code)),
        other => Found::Refused(OpFault::Other(format!("{other:?}"))),
    }
}

fn stat_of(stat: &memkeeper::database::Stat) -> Stat {
    Stat {
        acl_version: stat.aversion,
        version: stat.version,
        child_version: stat.cversion,
        czxid: stat.czxid,
        mzxid: stat.mzxid,
        pzxid: stat.pzxid,
        ctime_ms: stat.ctime,
        mtime_ms: stat.mtime,
        ephemeral_owner: stat.ephemeral_owner,
        children: usize::try_from(stat.num_children).unwrap_or(0),
    }
}

/// Returns what an error code means for an operation.
pub fn op_fault(code: ErrorCode) -> OpFault {
    match code {
        ErrorCode::NoNode => OpFault::NoNode,
        ErrorCode::NodeExists => OpFault::NodeExists,
        ErrorCode::BadVersion => OpFault::BadVersion,
        ErrorCode::NotEmpty => OpFault::NotEmpty,
        ErrorCode::NoAuth => OpFault::NoAuth,
        ErrorCode::NoChildrenForEphemerals => OpFault::NoChildrenForEphemerals,
        other => OpFault::Other(other.to_string()),
    }
}
