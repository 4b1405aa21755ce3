//! One request as a session takes it, and its answer.

use std::ops::Range;

use treekeeper_wire::client::{self, MultiFrame, MultiPart};
use treekeeper_wire::message::{AddWatchMode, ErrorCode, Request, Response, Stat};
use treekeeper_wire::{Malformed, Operation};

use super::watches::{Kind, WatchId};
use crate::error::{Error, MultiError};

/// An encoded request. Its paths are those of the server, with the chroot.
#[derive(Debug)]
pub struct Call {
    pub(super) operation: Operation,
    pub(super) frame: Vec<u8>,
    /// How many results a multi or a multi-read must have.
    pub(super) operations: usize,
    pub(super) watch: Option<(WatchId, String, Kind)>,
    /// The number of the only connection on which it may be sent.
    pub(super) connection: Option<u64>,
}

/// The result of a request.
#[derive(Debug, PartialEq, Eq)]
pub enum Answer {
    Single(Response),
    Reads(Reads),
    /// The zxid of a transaction that set data, or why the transaction was rolled back.
    Multi(Result<Option<i64>, MultiError>),
}

/// The results of a multi-read.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Reads {
    /// The data of all znodes, in one allocation.
    pub data: Vec<u8>,
    /// One result for each read, in order.
    pub results: Vec<ReadResult>,
}

/// The result of one read of a multi-read.
#[derive(Debug, PartialEq, Eq)]
pub enum ReadResult {
    /// A range of [`Reads::data`].
    Data(Range<usize>, Stat),
    /// A znode whose data are null.
    Null(Stat),
    Children(Vec<String>),
    Failed(Error),
}

impl Call {
    /// Returns the call of a request that sets no watch.
    pub fn new(request: &Request) -> Call {
        let mut frame = Vec::new();
        client::encode_request(&mut frame, 0, request);
        Call {
            operation: Operation::of(request).unwrap_or_else(|| unreachable!("clients send known requests")),
            frame,
            operations: 0,
            watch: None,
            connection: None,
        }
    }

    /// Returns the call of a multi or a multi-read, as `operation` says.
    pub fn multi(operation: Operation, frame: MultiFrame<'_>) -> Call {
        let (frame, operations) = frame.finish();
        Call {
            operation,
            frame,
            operations,
            watch: None,
            connection: None,
        }
    }

    /// Makes the call fail with a connection loss instead of being sent on any other connection.
    pub fn only_on(self, connection: Option<u64>) -> Call {
        Call { connection, ..self }
    }

    /// Returns a read of data that leaves a one-shot watch if it succeeds.
    pub fn watch_data(id: WatchId, path: String) -> Call {
        let request = Request::GetData {
            path: path.clone(),
            watch: true,
        };
        Call::new(&request).watching(id, path, Kind::Data)
    }

    /// Returns a read of a stat that leaves a one-shot watch, also on a znode that is absent.
    pub fn watch_stat(id: WatchId, path: String) -> Call {
        let request = Request::Exists {
            path: path.clone(),
            watch: true,
        };
        Call::new(&request).watching(id, path, Kind::Data)
    }

    /// Returns the call that sets a persistent watch.
    pub fn add_watch(id: WatchId, path: String, mode: AddWatchMode) -> Call {
        let request = Request::AddWatch {
            path: path.clone(),
            mode,
        };
        Call::new(&request).watching(id, path, Kind::Persistent(mode))
    }

    fn watching(self, id: WatchId, path: String, kind: Kind) -> Call {
        let watch = Some((id, path, kind));
        Call { watch, ..self }
    }
}

/// Decodes the body of a reply without an error to a request of `operations` operations.
///
/// # Errors
/// Fails if the body does not match the request.
pub fn decode_answer(body: &[u8], operation: Operation, operations: usize) -> Result<Answer, Malformed> {
    match operation {
        Operation::MultiRead => reads(body, operations).map(Answer::Reads),
        Operation::Multi => transaction(body, operations).map(Answer::Multi),
        _ => client::decode_response(body, operation).map(Answer::Single),
    }
}

fn reads(body: &[u8], operations: usize) -> Result<Reads, Malformed> {
    let mut reads = Reads {
        data: Vec::with_capacity(body.len()),
        results: Vec::with_capacity(operations),
    };
    // One extra part is enough to detect a reply that is too long.
    for part in client::decode_multi(body).take(operations + 1) {
        reads.results.push(match part? {
            MultiPart::Data(None, stat) => ReadResult::Null(stat),
            MultiPart::Data(Some(data), stat) => {
                let start = reads.data.len();
                reads.data.extend_from_slice(data);
                ReadResult::Data(start..reads.data.len(), stat)
            }
            MultiPart::Children(names) => ReadResult::Children(names),
            MultiPart::Error(code) => ReadResult::Failed(Error::of_code(code)),
            _ => return Err(Malformed::Number),
        });
    }
    reads.data.shrink_to_fit();
    if reads.results.len() != operations {
        return Err(Malformed::Length);
    }
    Ok(reads)
}

/// Decodes the reply to a transaction: the zxid if it set any data, or the operation that failed.
///
/// In a transaction that was rolled back every operation has an error: 0 before the one that failed, and "runtime
/// inconsistency" after it.
fn transaction(body: &[u8], operations: usize) -> Result<Result<Option<i64>, MultiError>, Malformed> {
    let mut count = 0;
    let mut zxid = None;
    let mut codes = Vec::new();
    // One extra part is enough to detect a reply that is too long.
    for part in client::decode_multi(body).take(operations + 1) {
        count += 1;
        match part? {
            MultiPart::Set(stat) => zxid = Some(stat.mzxid),
            MultiPart::Error(code) => codes.push(code),
            MultiPart::Created(..) | MultiPart::Deleted | MultiPart::Checked => {}
            MultiPart::Data(..) | MultiPart::Children(_) => return Err(Malformed::Number),
        }
    }

    if count != operations || ![0, operations].contains(&codes.len()) {
        return Err(Malformed::Length);
    }
    if codes.is_empty() {
        return Ok(Ok(zxid));
    }

    let is_cause = |code: &i32| ![0, ErrorCode::RuntimeInconsistency.code()].contains(code);
    let operation = codes.iter().position(is_cause).ok_or(Malformed::Number)?;
    Ok(Err(MultiError {
        operation: Some(operation),
        error: Error::of_code(codes[operation]),
    }))
}
