//! Frames on the wire: four bytes of length, big-endian, then the message.

use std::io::{Error, ErrorKind, Read};
use std::net::TcpStream;

use memkeeper::database::{Request, Write};
use memkeeper::wire::{Operation, decode_header, decode_request};

/// No frame of a test is longer.
const FRAME_BYTES_MAX: usize = 128 << 20;
/// Used as the opcode of a connect request, which is the first frame of a connection and has none.
pub const CONNECT: i32 = 0;
/// The opcode of a ping.
pub const PING: i32 = Operation::Ping as i32;
/// The opcode of a transaction.
pub const MULTI: i32 = Operation::Multi as i32;
/// The opcode of many reads in one request.
pub const MULTI_READ: i32 = Operation::MultiRead as i32;
/// The opcode of a listing of children.
pub const GET_CHILDREN: i32 = Operation::GetChildren as i32;
/// The opcode that sets a persistent watch.
pub const ADD_WATCH: i32 = Operation::AddWatch as i32;

/// Bytes of the length before a message.
const LENGTH_BYTES: usize = 4;

/// One frame of a connection.
#[derive(Clone, Debug)]
pub struct Frame {
    bytes: Vec<u8>,
    is_first: bool,
}

impl Frame {
    /// Returns all its bytes, including the length.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns what follows the length.
    pub fn message(&self) -> &[u8] {
        &self.bytes[LENGTH_BYTES..]
    }

    /// Returns the number of the request that it is or answers; the first frame of either side has none.
    pub fn xid(&self) -> Option<i32> {
        (!self.is_first).then(|| integer(self.message(), 0))
    }

    /// Returns the opcode of a client's frame.
    pub fn opcode(&self) -> i32 {
        if self.is_first {
            CONNECT
        } else {
            integer(self.message(), 4)
        }
    }

    /// Returns the operations of a client's frame, if it is a transaction that can be decoded.
    pub fn transaction(&self) -> Option<Vec<Write>> {
        if self.opcode() != MULTI {
            return None;
        }
        let (header, body) = decode_header(self.message()).ok()?;
        match decode_request(header.code, body) {
            Ok(Request::Multi(writes)) => Some(writes),
            _ => None,
        }
    }

    /// Returns whether this is a transaction with more than checks; true if it can't be decoded.
    pub fn is_writing(&self) -> bool {
        let is_check = |write: &Write| matches!(write, Write::Check(_));
        self.opcode() == MULTI
            && !self
                .transaction()
                .is_some_and(|writes| writes.iter().all(is_check))
    }
}

/// Returns the frames from one end of a connection, until it closes.
pub fn frames(from: &TcpStream) -> impl Iterator<Item = Frame> + '_ {
    let mut is_first = true;
    std::iter::from_fn(move || {
        let mut bytes = vec![0; LENGTH_BYTES];
        let mut from = from;
        from.read_exact(&mut bytes).ok()?;
        let length = length_of(&bytes).ok()?;
        bytes.resize(LENGTH_BYTES + length, 0);
        from.read_exact(&mut bytes[LENGTH_BYTES..]).ok()?;
        Some(Frame {
            bytes,
            is_first: std::mem::replace(&mut is_first, false),
        })
    })
}

/// Returns the length in the first bytes of a frame, if it is within the limit of tests.
pub(super) fn length_of(bytes: &[u8]) -> Result<usize, Error> {
    usize::try_from(integer(bytes, 0))
        .ok()
        .filter(|length| *length <= FRAME_BYTES_MAX)
        .ok_or_else(|| Error::new(ErrorKind::InvalidData, "a frame of no sensible length"))
}

/// Returns the big-endian integer at a position; -1 if the bytes end before.
pub fn integer(bytes: &[u8], at: usize) -> i32 {
    bytes
        .get(at..at + 4)
        .and_then(|bytes| bytes.try_into().ok())
        .map_or(-1, i32::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use memkeeper::database::{Check, Create, CreateMode, Delete, SetData};

    use super::super::request::encode_request;
    use super::*;

    fn frame(bytes: &[u8]) -> Frame {
        Frame {
            bytes: bytes.to_vec(),
            is_first: false,
        }
    }

    fn request(request: &Request) -> Frame {
        frame(&encode_request(7, request))
    }

    fn checks() -> Vec<Write> {
        let check = |path: &str| {
            Write::Check(Check {
                path: path.to_owned(),
                version: 1,
            })
        };
        ["/a", "/lock/b"].map(check).to_vec()
    }

    fn writes() -> Vec<Write> {
        let path = "/a".to_owned();
        let set = SetData {
            path: path.clone(),
            data: b"x"[..].into(),
            version: 2,
        };
        let rest = [
            Write::SetData(set),
            Write::Delete(Delete { path, version: 3 }),
            Write::Create(Create::open("/b", b"", CreateMode::Persistent)),
        ];
        [checks(), rest.to_vec()].concat()
    }

    #[test]
    fn frame_exposes_its_xid_and_opcode() {
        let ping = request(&Request::Ping);
        assert_eq!((ping.xid(), ping.opcode()), (Some(7), PING));
        let first = Frame {
            is_first: true,
            ..ping
        };
        assert_eq!((first.xid(), first.opcode()), (None, CONNECT));
    }

    #[test]
    fn transaction_frame_round_trips() {
        let frame = request(&Request::Multi(writes()));
        let read = frame.transaction().expect("a transaction");
        assert_eq!(read, writes());
        assert_eq!(encode_request(7, &Request::Multi(read)), frame.bytes());
    }

    #[test]
    fn truncated_frame_does_not_parse_as_a_transaction() {
        let bytes = encode_request(7, &Request::Multi(writes()));
        for length in LENGTH_BYTES..bytes.len() {
            assert_eq!(frame(&bytes[..length]).transaction(), None, "{length} bytes");
        }
    }

    #[test]
    fn unparsable_transactions_count_as_writes_but_checks_do_not() {
        assert!(!request(&Request::Ping).is_writing());
        assert!(!request(&Request::Multi(checks())).is_writing());
        assert!(request(&Request::Multi(writes())).is_writing());
        let bytes = encode_request(7, &Request::Multi(checks()));
        assert!(frame(&bytes[..20]).is_writing());
    }
}
