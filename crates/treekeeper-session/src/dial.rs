//! Opens or resumes a session as configured, and names the cause if that fails.

use std::sync::Arc;

use futures_util::future::join_all;
use treekeeper_model::printable;
use treekeeper_zookeeper::sasl::{DigestMd5, Mechanism};
use treekeeper_zookeeper::{Client, ConnectError, DialError, End, Options, SessionKey, Tls, TlsError};

use super::ZkError;
use super::four_letters::{NOT_SERVING, send_word};
use super::options::{Credentials, SessionOptions, TlsFiles};
use super::servers::{refuse_plaintext, split};

/// The most characters of a reason that are printed: it can quote the names in a certificate.
const CHARACTERS_MAX: usize = 200;

/// Opens a session, or resumes the session of `resume`; [`ZkError::SessionLost`] means that it has expired.
pub(super) async fn connect(options: &SessionOptions, resume: Option<SessionKey>) -> Result<Client, ZkError> {
    let client_options = client_options(options, resume)?;
    let servers = client_options.servers.clone();
    let reason = match Client::connect(client_options).await {
        Ok(client) => return Ok(client),
        Err(ConnectError::Ended(End::Expired)) => return Err(ZkError::SessionLost("connecting".to_owned())),
        Err(ConnectError::Ended(End::AuthFailed))
            if let Some(Credentials::Kerberos(kerberos)) = &options.credentials =>
        {
            let kerberos = kerberos.clone();
            let rejected = tokio::task::spawn_blocking(move || kerberos.rejected()).await;
            return Err(rejected.map_or(ZkError::AuthFailed, ZkError::Sasl));
        }
        Err(ConnectError::Dial(DialError::Sasl(error))) => return Err(ZkError::Sasl(error)),
        Err(ConnectError::Ended(end)) => return Err(ZkError::of_end(&end, "connecting".to_owned())),
        Err(ConnectError::Dial(DialError::NoSubjectAltName { host })) => {
            return Err(ZkError::NoSubjectAltName { host });
        }
        Err(ConnectError::Silence) => format!("no response within {} s", options.connect_timeout.as_secs()),
        Err(ConnectError::Dial(failure)) => {
            let cause: String = failure.to_string().chars().take(CHARACTERS_MAX).collect();
            format!("no server accepted a session: {}", printable(&cause))
        }
    };

    // A server without a quorum refuses sessions but answers four-letter words, which are not sent over TLS.
    if options.tls.is_none() && lacks_quorum(&servers).await {
        return Err(ZkError::NoQuorum(servers.join(",")));
    }
    Err(ZkError::Unreachable {
        servers: servers.join(","),
        reason,
        tls: options.tls.is_some(),
    })
}

/// Converts the configuration to the client's options; refuses a password without TLS unless that is allowed.
fn client_options(options: &SessionOptions, resume: Option<SessionKey>) -> Result<Options, ZkError> {
    let (servers, chroot) = split(&options.connect)?;
    let has_password = matches!(
        options.credentials,
        Some(Credentials::Digest(_) | Credentials::Sasl(..))
    );
    if has_password && options.tls.is_none() && !options.allow_plaintext {
        refuse_plaintext(&servers)?;
    }

    // Certificates are renewed in place. While only one file of a pair is new, the original files are used.
    let tls = options
        .tls
        .clone()
        .map(|files| tls_of(&files).map(|tls| tls.renewed_by(move || tls_of(&files.renewed()?).ok())));
    let unusable = |error| ZkError::Configuration(format!("the TLS files cannot be used: {error}"));

    let (digest, sasl): (_, Option<Arc<dyn Mechanism>>) = match options.credentials.clone() {
        Some(Credentials::Digest(pair)) => (Some(pair), None),
        Some(Credentials::Sasl(user, password)) => (None, Some(Arc::new(DigestMd5 { user, password }))),
        Some(Credentials::Kerberos(kerberos)) => (None, Some(Arc::new(kerberos))),
        None => (None, None),
    };
    Ok(Options {
        servers,
        chroot,
        session_timeout: options.session_timeout,
        connect_timeout: options.connect_timeout,
        read_only: options.read_only,
        digest,
        sasl,
        tls: tls.transpose().map_err(unusable)?,
        resume,
    })
}

fn tls_of(files: &TlsFiles) -> Result<Tls, TlsError> {
    let identity = files.identity.as_ref();
    Tls::new(
        &files.authorities,
        identity.map(|(chain, key)| (chain.as_str(), key.as_str())),
    )
}

/// Returns whether any server reports that it has lost its quorum.
async fn lacks_quorum(servers: &[String]) -> bool {
    let answers = join_all(servers.iter().map(|server| send_word(server, "srvr"))).await;
    let lacks = |answer: &String| answer.contains("Mode: read-only") || answer.contains(NOT_SERVING);
    answers.iter().flatten().any(lacks)
}
