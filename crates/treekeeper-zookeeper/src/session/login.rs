//! The setup of a new connection before it carries requests: authentication, then the restoration of watches.

use std::time::Duration;

use treekeeper_wire::Operation;
use treekeeper_wire::client::{self, ReplyHeader};
use treekeeper_wire::message::{ErrorCode, Request};

use super::{Output, Phase, Session, State, WatchEvent};
use crate::error::End;
use crate::sasl::{SaslError, SaslStep};

/// The numbers of requests that belong to the connection. Servers repeat any, but ClickHouse Keeper expects the first.
pub(super) const XID_AUTH: i32 = -4;
pub(super) const XID_SET_WATCHES: i32 = -8;
const XID_SASL: i32 = 0;
/// No mechanism needs this many responses.
const RESPONSES_MAX: usize = 16;

impl<T> Session<T> {
    /// Takes the SASL mechanism's response to the last [`Output::Challenge`].
    pub fn respond(&mut self, step: Result<SaslStep, SaslError>, now: Duration) {
        let Phase::Challenged(responses) = self.phase else {
            return;
        };
        let (token, is_last) = match step {
            Ok(SaslStep::Respond(token)) => (token, false),
            Ok(SaslStep::Finish(token)) => (token, true),
            Ok(SaslStep::Done) => return self.authenticate(),
            // Each handshake keeps the session alive, and with it locks that it cannot use, so the attempts are limited.
            Err(SaslError::Unavailable(_))
                if now < *self.unavailable_since.get_or_insert(now) + self.timeout =>
            {
                return self.disconnected();
            }
            Err(failed) => return self.refuse(End::Sasl(failed)),
        };
        client::encode_sasl(&mut self.outgoing, XID_SASL, &token);
        self.phase = Phase::Responded(responses + 1, is_last);
    }

    pub(super) fn log_in(&mut self) {
        if !self.has_sasl {
            self.authenticate();
        } else if self.features.may_send(Operation::Sasl) {
            self.challenge(0, &[]);
        } else {
            self.refuse(End::NoSasl);
        }
    }

    /// Takes the reply to a SASL response or to the digest credentials.
    pub(super) fn login_reply(&mut self, header: ReplyHeader, body: &[u8]) {
        let error = ErrorCode::from_code(header.error);
        let is_rejected = matches!(error, Some(ErrorCode::AuthFailed | ErrorCode::AuthRequired));
        match (&self.phase, header.xid) {
            (Phase::Responded(..), _) if is_rejected && self.may_renew() => self.renew(),
            _ if is_rejected => self.end(End::AuthFailed),
            (Phase::Authenticating, XID_AUTH) if header.error == 0 => self.restore(),
            (&Phase::Responded(responses, is_last), XID_SASL) if header.error == 0 => {
                match client::decode_sasl_token(body) {
                    Ok(_) if is_last => self.authenticate(),
                    Ok(Some(token)) if responses < RESPONSES_MAX => self.challenge(responses, token),
                    Ok(None) if self.may_renew() => self.renew(),
                    // A server without SASL, or with `allowSaslFailedClients`, reports no error and would go on
                    // with an anonymous connection.
                    Ok(None) if responses == 1 => self.refuse(End::NoSasl),
                    Ok(_) => self.refuse(End::AuthFailed),
                    Err(_) => self.disconnected(),
                }
            }
            _ => self.disconnected(),
        }
    }

    /// Returns whether the next login needs new credentials.
    pub fn was_rejected(&self) -> bool {
        self.was_rejected
    }

    fn may_renew(&self) -> bool {
        self.can_renew && !self.was_rejected
    }

    /// Gives up the connection and keeps the session.
    fn renew(&mut self) {
        self.was_rejected = true;
        self.disconnected();
    }

    fn challenge(&mut self, responses: usize, token: &[u8]) {
        self.phase = Phase::Challenged(responses);
        self.outputs.push_back(Output::Challenge(token.to_vec()));
    }

    fn authenticate(&mut self) {
        let Some(digest) = &self.digest else {
            return self.restore();
        };
        let request = Request::Auth {
            scheme: "digest".to_owned(),
            credential: digest.clone().into_bytes(),
        };
        client::encode_request(&mut self.outgoing, XID_AUTH, &request);
        self.phase = Phase::Authenticating;
    }

    /// Restores the watches. This follows authentication, since a server reports events only for readable znodes.
    fn restore(&mut self) {
        for watches in self.watches.to_restore() {
            let relative_zxid = self.last_zxid;
            let request = Request::SetWatches {
                relative_zxid,
                watches,
            };
            client::encode_request(&mut self.outgoing, XID_SET_WATCHES, &request);
        }
        self.phase = Phase::Ready;
        self.unavailable_since = None;
        self.was_rejected = false;
        self.connections += 1;
        self.emit(self.watches.notify_persistent(&WatchEvent::Restored));
        let state = if self.is_read_only {
            State::ReadOnly
        } else {
            State::Connected
        };
        self.outputs.push_back(Output::State(state));
        self.flush();
    }

    /// Ends a session that the server would keep, and tells the server, so that its ephemeral znodes go at once.
    pub(super) fn refuse(&mut self, end: End) {
        client::encode_request(&mut self.outgoing, 1, &Request::CloseSession);
        self.end(end);
    }
}
