//! SASL mechanisms: a challenge goes in, a response comes out.
//!
//! The protocol names no mechanism, since a server offers exactly one. An identity belongs to a connection, so the
//! session logs in again on each.

mod digest_md5;

pub use digest_md5::DigestMd5;

/// A way to log in, with its credentials.
pub trait Mechanism: Send + Sync {
    /// Begins a login at the server with this host name. It must not block.
    fn begin(&self, host: &str) -> Box<dyn Login>;

    /// Returns whether it can get new credentials after a server has rejected a login.
    fn can_renew(&self) -> bool {
        false
    }

    /// Begins a login with new credentials. It must not block.
    fn begin_renewed(&self, host: &str) -> Box<dyn Login> {
        self.begin(host)
    }
}

/// One login on one connection.
pub trait Login: Send {
    /// Answers a challenge of the server; the first one is empty. It may block.
    ///
    /// # Errors
    /// Fails if the challenge is malformed or proves nothing, or credentials are unavailable.
    fn step(&mut self, challenge: &[u8]) -> Result<SaslStep, SaslError>;
}

/// The next step of a login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SaslStep {
    /// Sends a response, which the server must answer with a challenge.
    Respond(Vec<u8>),
    /// Sends the last response, which the server only acknowledges.
    Finish(Vec<u8>),
    /// The last challenge has completed the login.
    Done,
}

/// Why a mechanism gave up.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SaslError {
    /// Another attempt would fail too, so the session ends.
    #[error("the SASL login failed: {0}")]
    Failed(String),
    /// Another attempt may succeed, so the session reconnects, for as long as its timeout.
    #[error("the SASL login is temporarily unavailable: {0}")]
    Unavailable(String),
}
