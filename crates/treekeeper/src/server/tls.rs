//! TLS of the listener, by the same provider as the ZooKeeper client's.

use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// How long a client may take to agree on a key.
const HANDSHAKE_MAX: Duration = Duration::from_secs(5);

/// A certificate with its key.
#[derive(Clone)]
pub struct Tls(Arc<ServerConfig>);

/// Why a certificate can't be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsFault {
    #[error("the certificate file contains no PEM certificate")]
    NoCertificate,
    #[error("the key file contains no unencrypted PEM key")]
    NoKey,
    #[error("the certificate and the key do not match: {0}")]
    Unfit(rustls::Error),
}

impl Tls {
    /// Reads a certificate, with the ones that it is signed by, and its key.
    ///
    /// # Errors
    /// Texts that have none, or that don't belong together.
    pub fn new(certificate: &str, key: &str) -> Result<Tls, TlsFault> {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificate.as_bytes()).collect();
        let chain = chain.ok().filter(|chain| !chain.is_empty());
        let chain = chain.ok_or(TlsFault::NoCertificate)?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| TlsFault::NoKey)?;
        let configuration = ServerConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(TlsFault::Unfit)?
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .map_err(TlsFault::Unfit)?;
        Ok(Tls(Arc::new(configuration)))
    }

    /// Agrees on a key with a client; `None` if it can't, or takes too long.
    pub(super) async fn accept(self, stream: TcpStream) -> Option<TlsStream<TcpStream>> {
        let agreed = tokio::time::timeout(HANDSHAKE_MAX, TlsAcceptor::from(self.0).accept(stream));
        agreed.await.ok()?.ok()
    }
}
