//! TLS connections to the servers: trusted authorities, the client certificate, and handshake errors.

use std::io;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, OtherError, RootCertStore, SignatureScheme,
};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::error::DialError;

/// The object identifier of the extension subjectAltName, 2.5.29.17, in DER.
const SUBJECT_ALT_NAME: [u8; 5] = [0x06, 0x03, 0x55, 0x1d, 0x11];

/// The client's side of TLS.
#[derive(Clone)]
pub struct Tls {
    connector: TlsConnector,
    renew: Option<Arc<dyn Fn() -> Option<Tls> + Send + Sync>>,
}

/// Why PEM files cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("the CA file contains no usable certificate")]
    NoAuthority,
    #[error("the client certificate file contains no certificate")]
    NoCertificate,
    #[error("the client key file contains no unencrypted private key")]
    NoKey,
    #[error("the client key cannot be used with the client certificate: {0}")]
    Identity(rustls::Error),
}

impl Tls {
    /// Returns TLS that trusts `authorities` and presents a certificate chain with its key; all are PEM text.
    ///
    /// # Errors
    /// Fails if a PEM text lacks a usable certificate or key.
    pub fn new(authorities: &str, identity: Option<(&str, &str)>) -> Result<Tls, TlsError> {
        let certificates = |text: &str| -> Vec<_> {
            CertificateDer::pem_slice_iter(text.as_bytes())
                .flatten()
                .collect()
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates(authorities));
        let verifier = WebPkiServerVerifier::builder(Arc::new(roots)).build();
        let verifier = Arc::new(ExplainingVerifier(verifier.map_err(|_| TlsError::NoAuthority)?));

        // rustls calls every custom verifier dangerous; this one leaves the verification to the standard one.
        let builder = ClientConfig::builder()
            .dangerous()
            .with_custom_certificate_verifier(verifier);
        let configuration = match identity {
            None => builder.with_no_client_auth(),
            Some((chain, key)) => {
                let chain = certificates(chain);
                if chain.is_empty() {
                    return Err(TlsError::NoCertificate);
                }
                let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| TlsError::NoKey)?;
                let with_identity = builder.with_client_auth_cert(chain, key);
                with_identity.map_err(TlsError::Identity)?
            }
        };

        Ok(Tls {
            connector: TlsConnector::from(Arc::new(configuration)),
            renew: None,
        })
    }

    /// Makes each connection use the result of `renew`, if there is one. It may block.
    #[must_use]
    pub fn renewed_by(self, renew: impl Fn() -> Option<Tls> + Send + Sync + 'static) -> Tls {
        Tls {
            renew: Some(Arc::new(renew)),
            ..self
        }
    }

    async fn current(&self) -> TlsConnector {
        let renewed = match self.renew.clone() {
            Some(renew) => tokio::task::spawn_blocking(move || renew()).await.ok().flatten(),
            None => None,
        };
        renewed.map_or_else(|| self.connector.clone(), |it| it.connector)
    }

    pub(crate) async fn encrypt(
        &self,
        host: &str,
        stream: TcpStream,
    ) -> Result<TlsStream<TcpStream>, DialError> {
        let name = ServerName::try_from(host.to_owned());
        let name = name.map_err(|_| DialError::Certificate(CertificateError::NotValidForName))?;
        let connected = self.current().await.connect(name, stream).await;
        connected.map_err(|error| failure(&error, host))
    }
}

/// Classifies the error of a new connection to `host`.
pub(crate) fn failure(error: &io::Error, host: &str) -> DialError {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(other)))
            if other.0.is::<NoNames>() =>
        {
            let host = host.to_owned();
            DialError::NoSubjectAltName { host }
        }
        Some(rustls::Error::InvalidCertificate(fault)) => DialError::Certificate(fault.clone()),
        Some(other) => DialError::Tls(other.clone()),
        None => DialError::Closed,
    }
}

#[derive(Debug, thiserror::Error)]
#[error("no subjectAltName")]
struct NoNames;

/// A verifier that accepts the same certificates as rustls, and explains the refusal of a certificate without a
/// subjectAltName.
///
/// ZooKeeper's own guide makes such certificates, and rustls refuses them with three different errors.
#[derive(Debug)]
struct ExplainingVerifier(Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for ExplainingVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verified = self
            .0
            .verify_server_cert(certificate, intermediates, name, ocsp, now);
        verified.map_err(|error| {
            let mut places = certificate.windows(SUBJECT_ALT_NAME.len());
            if places.any(|place| place == SUBJECT_ALT_NAME) {
                return error;
            }
            CertificateError::Other(OtherError(Arc::new(NoNames))).into()
        })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
