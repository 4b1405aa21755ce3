//! The errors of exchanges; the shell converts them into its own errors.

use crate::operation::OpFault;

/// Why an exchange failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The server refused a request that the exchange depends on.
    Refused {
        /// The attempted action, such as `reading`.
        action: &'static str,
        path: String,
        cause: OpFault,
    },
    /// The chroot does not exist.
    NoChroot,
    /// The answer does not match the request.
    Unexpected {
        action: &'static str,
        path: String,
        /// The answer that was received instead.
        reason: String,
    },
    /// Other clients were faster on every try.
    Contended {
        action: &'static str,
        path: String,
        tries: usize,
    },
    /// The connection broke on every try.
    Interrupted { action: String, tries: usize },
    /// No barrier can be written on this session any more.
    SessionUnusable {
        /// The attempted action and the server's error.
        action: String,
    },
    /// A fault that is only reported.
    Other { action: &'static str, reason: String },
}

impl Fault {
    /// Returns the fault for an answer that no server gives to this request.
    pub(super) fn unexpected(
        action: &'static str,
        path: impl Into<String>,
        reply: &impl std::fmt::Debug,
    ) -> Fault {
        let mut reason = format!("{reply:?}");
        // An answer may hold a complete tree.
        reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        Fault::Unexpected {
            action,
            path: path.into(),
            reason,
        }
    }

    /// Returns a fault that is only reported.
    pub(super) fn other(action: &'static str, reason: impl Into<String>) -> Fault {
        let reason = reason.into();
        Fault::Other { action, reason }
    }

    /// Returns the fault for a refused request.
    pub fn refused(action: &'static str, path: impl Into<String>, cause: OpFault) -> Fault {
        Fault::Refused {
            action,
            path: path.into(),
            cause,
        }
    }
}

/// The maximum number of bytes shown of an unexpected answer.
const REASON_BYTES_MAX: usize = 200;
