//! The decoding of the bytes that a server sends. Nothing in them is trusted.

use std::time::Duration;

use treekeeper_wire::client::{self, ReplyHeader};
use treekeeper_wire::message::ErrorCode;
use treekeeper_wire::{Frame, Operation, XID_EVENT, XID_PING, next_frame};

use super::login::XID_SET_WATCHES;
use super::{Phase, REPLY_BYTES_MAX, Session, decode_answer};
use crate::error::{End, Error};

impl<T> Session<T> {
    /// Takes the complete frames at the start of `input`, and returns how many bytes they had.
    pub fn receive(&mut self, input: &[u8], now: Duration) -> usize {
        // Part of a long reply is a sign of life too.
        if self.has_connection() {
            self.last_received = Some(now);
        }
        let mut rest = input;
        while self.has_connection() {
            match next_frame(rest, REPLY_BYTES_MAX) {
                Ok(Frame::Whole { message, used }) => {
                    rest = &rest[used..];
                    self.frame(message);
                }
                Ok(Frame::Needs(_)) => break,
                Err(_) => self.refuse_length(),
            }
        }
        input.len() - rest.len()
    }

    /// The next frame cannot be found after a length that is refused, so the connection goes with it.
    fn refuse_length(&mut self) {
        let oldest = self.pending.pop_front();
        self.lose_connection_at(oldest, Error::ReplyTooLong);
    }

    /// Handles one message from the server; a malformed header or event ends the connection.
    fn frame(&mut self, message: &[u8]) {
        let Ok((header, body)) = client::decode_reply_header(message) else {
            return self.disconnected();
        };
        if self.phase != Phase::Ready {
            return self.login_reply(header, body);
        }

        // These errors concern the session or the connection, whichever request they answer.
        match ErrorCode::from_code(header.error) {
            Some(ErrorCode::SessionExpired) => return self.end(End::Expired),
            Some(ErrorCode::AuthRequired) => return self.end(End::AuthRequired),
            Some(ErrorCode::SessionMoved | ErrorCode::ConnectionLoss) => return self.disconnected(),
            _ => {}
        }

        match header.xid {
            XID_PING => {}
            XID_EVENT => match client::decode_event(message) {
                Ok((kind, path)) => {
                    let fired = self.watches.fire(kind, &path);
                    self.emit(fired);
                }
                // An event is lost. Disconnecting tells the watches that they may have missed a change.
                Err(_) => self.disconnected(),
            },
            // This answers the request that restores the watches after a reconnect.
            XID_SET_WATCHES if header.error == 0 => {}
            XID_SET_WATCHES => self.refuse(End::WatchesRefused),
            _ => self.reply(header, body),
        }
    }

    /// Completes the pending request that a reply answers.
    fn reply(&mut self, header: ReplyHeader, body: &[u8]) {
        let place = self.pending.iter().position(|pending| pending.xid == header.xid);
        // A server refuses an unknown request at once, ahead of earlier ones, and then closes the connection.
        if let Some(place) = place
            && header.error == ErrorCode::Unimplemented.code()
            && self.features.refused(self.pending[place].operation)
        {
            let unknown = self.pending.remove(place);
            return self.lose_connection_at(unknown, Error::Server(ErrorCode::Unimplemented));
        }

        // Any other reply must answer the oldest request.
        if place != Some(0) {
            return self.disconnected();
        }
        let Some(pending) = self.pending.pop_front() else {
            return self.disconnected();
        };
        if pending.operation == Operation::CloseSession {
            return self.end(End::Closed);
        }

        self.last_zxid = self.last_zxid.max(header.zxid);
        let result = match header.error {
            0 => decode_answer(body, pending.operation, pending.operations).map_err(Error::from),
            code => Err(Error::of_code(code)),
        };
        if result.is_ok() {
            // A success shows that the server is at least of the release that introduced the operation.
            self.features.answered(pending.operation);
        }
        self.complete(pending, result);
    }

    /// Fails one request with its own error, and the others with the connection.
    fn lose_connection_at(&mut self, culprit: Option<super::Pending<T>>, error: Error) {
        self.disconnected();
        if let Some(pending) = culprit {
            self.complete(pending, Err(error));
        }
    }
}
