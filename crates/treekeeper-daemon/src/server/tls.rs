//! TLS for the listener, with the same crypto provider as the ZooKeeper client.

use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// How long a client may take for the TLS handshake.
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
    /// Parses a certificate chain and its private key.
    ///
    /// # Errors
    /// A missing certificate or key, or a key that does not match the certificate.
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

    /// Performs the TLS handshake; `None` if it fails or times out.
    pub(super) async fn accept(self, stream: TcpStream) -> Option<TlsStream<TcpStream>> {
        let agreed = tokio::time::timeout(HANDSHAKE_MAX, TlsAcceptor::from(self.0).accept(stream));
        agreed.await.ok()?.ok()
    }
}
