//! The client's side of the protocol: requests as bytes, replies and events as values.
//!
//! It keeps no state: numbering requests and matching replies to them is the job of a session.

mod decode;
mod encode;

pub use decode::{
    Greeting, MultiPart, ReplyHeader, decode_connected, decode_event, decode_multi, decode_reply,
    decode_reply_header, decode_response, decode_sasl_token, is_read_only, xid,
};
pub use encode::{MultiFrame, encode_connect, encode_request, encode_sasl, set_header};
