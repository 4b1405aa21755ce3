//! Replies and events as a client reads them.

use crate::connect::PASSWORD_BYTES;
use crate::jute::Reader;
use crate::message::{ErrorCode, EventKind, MultiResult, Reply, Response, SessionId, Stat};
use crate::{Malformed, Operation, XID_EVENT};

/// Bytes of the header of a reply.
const HEADER_BYTES: usize = 16;
/// The fewest bytes of an identity: two lengths.
const IDENTITY_BYTES_MIN: usize = 8;

/// The first frame of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Greeting {
    /// The session; 0 if the requested one is gone.
    pub session: SessionId,
    /// The password that resumes the session.
    pub password: [u8; PASSWORD_BYTES],
    /// The granted timeout in milliseconds; 0 if the session is gone.
    pub timeout: i32,
}

/// The start of every later frame of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplyHeader {
    /// The number of the request; [`XID_EVENT`] for an event.
    pub xid: i32,
    pub zxid: i64,
    /// 0, or the number of an error, which need not be an [`ErrorCode`].
    pub error: i32,
}

/// The result of one operation of a multi or multi-read, borrowed from the reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MultiPart<'a> {
    /// The path, and the stat of a container or a node with a TTL.
    Created(String, Option<Stat>),
    Deleted,
    Set(Stat),
    Checked,
    /// `None` is null.
    Data(Option<&'a [u8]>, Stat),
    Children(Vec<String>),
    /// The number of an error; 0 for an operation that was rolled back.
    Error(i32),
}

/// Reads the first frame of a server.
pub fn decode_connected(message: &[u8]) -> Result<Greeting, Malformed> {
    greeting(&mut Reader::new(message))
}

/// Returns whether the first frame of a server says that it has no quorum; older servers do not say.
pub fn is_read_only(message: &[u8]) -> bool {
    let mut reader = Reader::new(message);
    greeting(&mut reader).is_ok() && reader.bool() == Ok(true)
}

fn greeting(reader: &mut Reader<'_>) -> Result<Greeting, Malformed> {
    let _protocol = reader.int()?;
    let timeout = reader.int()?;
    let session = SessionId(reader.long()?);
    let password = reader.bytes()?.ok_or(Malformed::Null)?;
    Ok(Greeting {
        session,
        password: password.try_into().map_err(|_| Malformed::Length)?,
        timeout,
    })
}

/// Returns the number of the request that a frame answers; [`XID_EVENT`] for an event.
pub fn xid(message: &[u8]) -> Result<i32, Malformed> {
    Reader::new(message).int()
}

/// Splits a reply into its header and its body.
pub fn decode_reply_header(message: &[u8]) -> Result<(ReplyHeader, &[u8]), Malformed> {
    let (header, body) = message
        .split_at_checked(HEADER_BYTES)
        .ok_or(Malformed::Truncated)?;
    let mut reader = Reader::new(header);
    let header = ReplyHeader {
        xid: reader.int()?,
        zxid: reader.long()?,
        error: reader.int()?,
    };
    Ok((header, body))
}

/// Reads an event: its kind and the node's path.
pub fn decode_event(message: &[u8]) -> Result<(EventKind, String), Malformed> {
    let (header, body) = decode_reply_header(message)?;
    let mut reader = Reader::new(body);
    let kind = match (header.xid, reader.int()?) {
        (XID_EVENT, 1) => EventKind::Created,
        (XID_EVENT, 2) => EventKind::Deleted,
        (XID_EVENT, 3) => EventKind::DataChanged,
        (XID_EVENT, 4) => EventKind::ChildrenChanged,
        _ => return Err(Malformed::Number),
    };
    let _state = reader.int()?;
    Ok((kind, reader.text_not_null()?))
}

/// Reads the reply to a request that was sent as this operation.
pub fn decode_reply(message: &[u8], operation: Operation) -> Result<Reply, Malformed> {
    let (header, body) = decode_reply_header(message)?;
    let result = match error_of(header.error)? {
        Some(error) => Err(error),
        None => Ok(decode_response(body, operation)?),
    };
    Ok(Reply {
        zxid: header.zxid,
        result,
    })
}

/// Reads the body of a reply without an error.
pub fn decode_response(body: &[u8], operation: Operation) -> Result<Response, Malformed> {
    let mut reader = Reader::new(body);
    Ok(match operation {
        Operation::Create | Operation::Sync => Response::Path(reader.text_or_empty()?),
        Operation::Create2 | Operation::CreateContainer | Operation::CreateTtl => {
            Response::Created(reader.text_not_null()?, reader.stat()?)
        }
        Operation::Exists | Operation::SetData | Operation::SetAcl => Response::Stat(reader.stat()?),
        Operation::GetData => Response::Data(reader.data()?, reader.stat()?),
        Operation::GetAcl => Response::Acl(reader.acls()?, reader.stat()?),
        Operation::GetChildren => Response::Children(reader.texts()?),
        Operation::GetChildren2 => Response::ChildrenAndStat(reader.texts()?, reader.stat()?),
        Operation::GetAllChildrenNumber => Response::Count(reader.int()?),
        Operation::GetEphemerals => Response::Paths(reader.texts()?),
        Operation::Multi | Operation::MultiRead => Response::Multi(
            decode_multi(body)
                .map(|part| owned(part?))
                .collect::<Result<_, _>>()?,
        ),
        Operation::WhoAmI => {
            // The minimum size of an entry bounds the count that the body can hold. A null list counts as
            // empty.
            let count = reader.count(IDENTITY_BYTES_MIN)?.unwrap_or(0);
            Response::Identities((0..count).map(|_| reader.identity()).collect::<Result<_, _>>()?)
        }
        _ => Response::Empty,
    })
}

/// Reads the token in the body of a reply to a SASL step; `None` is null.
pub fn decode_sasl_token(body: &[u8]) -> Result<Option<&[u8]>, Malformed> {
    Reader::new(body).bytes()
}

/// Reads the body of the reply to a multi or multi-read, up to its end or its first malformed part.
pub fn decode_multi(body: &[u8]) -> impl Iterator<Item = Result<MultiPart<'_>, Malformed>> {
    let mut rest = Some(Reader::new(body));
    std::iter::from_fn(move || {
        let part = multi_part(rest.as_mut()?).transpose();
        if !matches!(part, Some(Ok(_))) {
            rest = None;
        }
        part
    })
}

fn multi_part<'a>(reader: &mut Reader<'a>) -> Result<Option<MultiPart<'a>>, Malformed> {
    const CREATE: i32 = Operation::Create as i32;
    const CREATE2: i32 = Operation::Create2 as i32;
    const DELETE: i32 = Operation::Delete as i32;
    const SET_DATA: i32 = Operation::SetData as i32;
    const CHECK: i32 = Operation::Check as i32;
    const GET_DATA: i32 = Operation::GetData as i32;
    const GET_CHILDREN: i32 = Operation::GetChildren as i32;
    let kind = reader.int()?;
    let is_end = reader.bool()?;
    let error = reader.int()?;
    Ok(Some(match kind {
        _ if is_end => return Ok(None),
        -1 => MultiPart::Error(reader.int()?),
        // ClickHouse Keeper keeps the type of a read that fails, and sends no body.
        _ if error != 0 => MultiPart::Error(error),
        CREATE => MultiPart::Created(reader.text_not_null()?, None),
        CREATE2 => MultiPart::Created(reader.text_not_null()?, Some(reader.stat()?)),
        DELETE => MultiPart::Deleted,
        SET_DATA => MultiPart::Set(reader.stat()?),
        CHECK => MultiPart::Checked,
        GET_DATA => MultiPart::Data(reader.bytes()?, reader.stat()?),
        GET_CHILDREN => MultiPart::Children(reader.texts()?),
        _ => return Err(Malformed::Number),
    }))
}

fn owned(part: MultiPart<'_>) -> Result<MultiResult, Malformed> {
    Ok(match part {
        MultiPart::Created(path, None) => MultiResult::Path(path),
        MultiPart::Created(path, Some(stat)) => MultiResult::Created(path, stat),
        MultiPart::Deleted => MultiResult::Deleted,
        MultiPart::Set(stat) => MultiResult::Set(stat),
        MultiPart::Checked => MultiResult::Checked,
        MultiPart::Data(data, stat) => MultiResult::Data(data.into(), stat),
        MultiPart::Children(names) => MultiResult::Children(names),
        MultiPart::Error(code) => MultiResult::Error(error_of(code)?),
    })
}

/// Returns the error of a number; 0 is none.
fn error_of(code: i32) -> Result<Option<ErrorCode>, Malformed> {
    match code {
        0 => Ok(None),
        code => ErrorCode::from_code(code).map(Some).ok_or(Malformed::Number),
    }
}
