//! ZooKeeper's protocol as a client speaks it: requests as bytes, replies and events as values, a connection, and a
//! plain client on it.
//!
//! For tests that must see bytes, or see a server without treekeeper's client. The types are memkeeper's; the
//! encoding is separate, so that memkeeper's own is compared with another.

pub mod client;
pub mod connection;
mod frame;
mod jute;
mod reply;
mod request;

pub use frame::{ADD_WATCH, CONNECT, Frame, GET_CHILDREN, MULTI, MULTI_READ, PING, frames, integer};
pub use jute::Unreadable;
pub use reply::{
    Greeting, ReplyHeader, XID_EVENT, decode_connected, decode_event, decode_header, decode_reply,
    decode_response,
};
pub use request::{encode_connect, encode_raw, encode_request};
