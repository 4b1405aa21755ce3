//! The errors of outgoing HTTP requests.

use std::error::Error;
use std::io;
use std::time::Duration;

use treekeeper_zookeeper::certificate_fault;

/// Why a request got no response. `Display` names the origin, never the path.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("cannot connect to {origin}: {why}")]
    Connect { origin: String, why: String },
    /// The handshake failed, most often for a certificate that is not trusted.
    #[error("the TLS handshake with {origin} failed: {why}")]
    Tls { origin: String, why: String },
    /// The certificates of the authorities or the address of a proxy cannot be used.
    #[error("{0}")]
    Setup(String),
    /// The response is not valid HTTP, or is incomplete.
    #[error("{origin} closed the connection: {why}")]
    Broken { origin: String, why: String },
    #[error("the response from {0} is too large")]
    TooLong(String),
    #[error("{origin} did not respond within {} s", limit.as_secs())]
    Late { origin: String, limit: Duration },
}

impl HttpError {
    /// Returns the error of a request to `origin`, with its innermost cause: the outer ones have the URL.
    pub(super) fn of(origin: String, error: reqwest::Error) -> HttpError {
        let error = error.without_url();
        let mut cause: &(dyn Error + 'static) = &error;
        while let Some(inner) = match cause.downcast_ref::<io::Error>() {
            Some(wrapper) => wrapper.get_ref().map(|inner| inner as &dyn Error),
            None => cause.source(),
        } {
            cause = inner;
        }
        let why = match cause.downcast_ref() {
            Some(rustls::Error::InvalidCertificate(fault)) => {
                format!(
                    "the server's certificate was rejected: {}",
                    certificate_fault(fault)
                )
            }
            _ => cause.to_string(),
        };
        match error.is_connect() {
            true if cause.is::<rustls::Error>() => HttpError::Tls { origin, why },
            true => HttpError::Connect { origin, why },
            false => HttpError::Broken { origin, why },
        }
    }
}
