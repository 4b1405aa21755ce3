//! The baseline: a connection, pre-encoded frames of ZooKeeper's protocol, a window, and nothing else.
//!
//! It inspects replies only for errors.

use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use memkeeper::database::{
    Acl, Check, Create, CreateMode, CreateReply, Delete, Reads, Request, SetData, Write,
};
use treekeeper_plan::Change;
use treekeeper_testkit::wire::connection::{Connection, new_session};
use treekeeper_testkit::wire::{encode_request, integer};

/// The type of an error result.
const ERROR: i32 = -1;
const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
/// The offset of the error in a message; the header of the first result of a multi follows.
const ERROR_AT: usize = 12;
const RESULT_AT: usize = 16;
const RESULT_BYTES: usize = 9;

/// A connected session.
pub struct Raw(Connection);

impl Raw {
    /// Opens a session on `HOST:PORT`.
    pub fn connect(address: &str) -> Raw {
        let mut connection = Connection::open(address).expect("the server is there");
        let greeting = connection.greet(&new_session(SESSION_TIMEOUT));
        greeting.expect("the server takes sessions");
        Raw(connection)
    }

    /// Sends all frames, at most `window` unanswered at once, and waits for all replies.
    pub fn exchange(&mut self, frames: &[Vec<u8>], window: usize) {
        let done = self.0.exchange(frames, window, check_reply);
        done.expect("the server answers");
    }

    /// Watches a znode; the thread returns when its next change was heard of.
    pub fn watch(mut self, path: &str) -> JoinHandle<Instant> {
        let watched = self.0.send(&Request::GetData {
            path: path.to_owned(),
            watch: true,
        });
        watched.expect("the server takes requests");
        self.0.receive().expect("the server answers");
        thread::spawn(move || {
            self.0.receive().expect("the znode changes");
            Instant::now()
        })
    }
}

impl Drop for Raw {
    fn drop(&mut self) {
        let _ = self.0.send(&Request::CloseSession);
    }
}

fn check_reply(message: &[u8]) {
    let error = integer(message, ERROR_AT);
    assert_eq!(error, 0, "the server refused a request");
    // The first result of a failed multi is an error; no other reply here can begin like that.
    let is_result = message.len() > RESULT_AT + RESULT_BYTES && message[RESULT_AT + 4] == 0;
    assert!(
        !is_result || integer(message, RESULT_AT) != ERROR,
        "the server refused a transaction: {:?}",
        &message[RESULT_AT..]
    );
}

/// Encodes one request.
pub fn single(request: &Request) -> Vec<u8> {
    encode_request(1, request)
}

/// Encodes a read as a request of its own.
pub fn read(read: Reads) -> Vec<u8> {
    single(&match read {
        Reads::Data(path) => Request::GetData { path, watch: false },
        Reads::Children(path) => Request::GetChildren { path, watch: false },
        Reads::Misplaced => unreachable!("a walk has only reads"),
    })
}

/// Encodes a multi-read.
pub fn multi_read(reads: &[Reads]) -> Vec<u8> {
    single(&Request::MultiRead(reads.to_vec()))
}

/// The fence of a transaction: `lock` must be at version 0, `state` goes from `version` to the next.
pub struct Fence<'a> {
    pub lock: &'a str,
    pub state: &'a str,
    pub version: i32,
}

/// Encodes a transaction of changes, fenced or not.
pub fn multi(chroot: &str, fence: Option<&Fence<'_>>, changes: &[Change]) -> Vec<u8> {
    let mut writes = Vec::with_capacity(changes.len() + 2);
    if let Some(fence) = fence {
        writes.push(Write::Check(Check {
            path: format!("{chroot}{}", fence.lock),
            version: 0,
        }));
        writes.push(Write::SetData(SetData {
            path: format!("{chroot}{}", fence.state),
            data: (*b"{}").into(),
            version: fence.version,
        }));
    }
    writes.extend(changes.iter().map(|change| write_of(chroot, change)));
    single(&Request::Multi(writes))
}

fn write_of(chroot: &str, change: &Change) -> Write {
    let path = format!("{chroot}{}", change.path());
    match change {
        Change::Create { data, .. } => Write::Create(Create {
            path,
            data: data.as_ref().into(),
            acls: Acl::open(),
            mode: CreateMode::Persistent,
            reply: CreateReply::Path,
        }),
        Change::Set { data, version, .. } => Write::SetData(SetData {
            path,
            data: data.as_ref().into(),
            version: version.0,
        }),
        Change::Delete { version, .. } => Write::Delete(Delete {
            path,
            version: version.0,
        }),
    }
}
