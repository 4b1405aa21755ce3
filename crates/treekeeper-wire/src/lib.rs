//! ZooKeeper's protocol: frames, requests, replies and events as bytes (jute), byte for byte as Apache ZooKeeper 3.8.
//!
//! This crate is pure: it converts between bytes and values. Nothing here panics on any input or allocates by an
//! unchecked length: every decoder returns [`Malformed`] instead. Executing requests and moving bytes is up to servers
//! and clients.
//! The functions at the top are those of a server, and [`client`] has their counterparts.
//! Fields that are null on the wire (length -1) are read as empty ones where the real server accepts null.
//!
//! Start with [`message`] for the values, and [`decode_request`] for how they are read.

pub mod client;
mod connect;
mod frame;
mod jute;
pub mod message;
mod operation;
mod reply;
mod request;

pub use connect::{Wants, decode_connect, encode_connected, encode_refused};
pub use frame::{FRAME_BYTES_MAX, Frame, next_frame};
pub use operation::Operation;
pub use reply::{
    XID_EVENT, XID_PING, encode_error, encode_event, encode_keeper_reads, encode_reply, encode_sasl_refusal,
    encoded_reply_bytes,
};
pub use request::{Header, decode_header, decode_request, decode_sasl};

use crate::message::ErrorCode;

/// Why bytes are not a valid message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The frame ends inside a field.
    #[error("the frame ends inside a field")]
    Truncated,
    /// A length is negative, or exceeds the rest of the frame or the frame limit.
    #[error("invalid length")]
    Length,
    /// A field is null that must not be.
    #[error("a required field is null")]
    Null,
    /// A number is not valid in its field.
    #[error("a field contains an invalid number")]
    Number,
    /// The create mode does not exist, or is not allowed in this operation.
    #[error("invalid create mode")]
    CreateMode,
}

impl Malformed {
    /// Returns the error that the real server replies to such a request.
    pub fn code(self) -> ErrorCode {
        match self {
            Malformed::CreateMode => ErrorCode::BadArguments,
            Malformed::Truncated | Malformed::Length | Malformed::Null | Malformed::Number => {
                ErrorCode::MarshallingError
            }
        }
    }
}
