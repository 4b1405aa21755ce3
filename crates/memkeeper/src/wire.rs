//! ZooKeeper's protocol as bytes: frames, requests, replies and events.
//!
//! The code is in the crate `treekeeper-wire`; this module names the part of it that is memkeeper's public API.

pub use treekeeper_wire::{
    FRAME_BYTES_MAX, Frame, Header, Malformed, Operation, Wants, XID_EVENT, XID_PING, decode_connect,
    decode_header, decode_request, decode_sasl, encode_connected, encode_error, encode_event, encode_refused,
    encode_reply, encode_sasl_refusal, encoded_reply_bytes, next_frame,
};

/// The client's side of the protocol: requests as bytes, replies and events as values.
pub mod client {
    pub use treekeeper_wire::client::{
        Greeting, decode_connected, decode_event, decode_reply, encode_connect, encode_request, xid,
    };
}
