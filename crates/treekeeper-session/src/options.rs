//! The options for opening a session.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use sha1::{Digest, Sha1};
use smart_default::SmartDefault;
use treekeeper_model::acl::Identity;
use treekeeper_model::cluster::HostsPath;
use treekeeper_model::text_file::clean;

use super::acl::NewAcl;
use super::kerberos::Kerberos;

/// PEM files for TLS, already read.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct TlsFiles {
    /// Certificates of the authorities that may sign the servers' certificates.
    pub authorities: String,
    /// The client's certificate chain and its key.
    pub identity: Option<(String, String)>,
    /// The configured files of the authorities, the chain and the key.
    pub paths: [Option<PathBuf>; 3],
}

impl TlsFiles {
    /// Reads the files again; `None` if they are unchanged or cannot be read.
    pub(super) fn renewed(&self) -> Option<TlsFiles> {
        let read = |path: &PathBuf| String::from_utf8(clean(&std::fs::read(path).ok()?).into_owned()).ok();
        let mut new = self.clone();
        if let [Some(authorities), ..] = &self.paths {
            new.authorities = read(authorities)?;
        }
        if let [_, Some(chain), Some(key)] = &self.paths {
            new.identity = Some((read(chain)?, read(key)?));
        }
        (new != *self).then_some(new)
    }
}

/// The client's credentials, which are never printed.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// The `digest` scheme: `user:password`.
    Digest(String),
    /// SASL DIGEST-MD5: user and password.
    Sasl(String, String),
    /// SASL GSSAPI.
    Kerberos(Kerberos),
}

/// How to open a session.
#[derive(Clone, PartialEq, Eq, SmartDefault)]
pub struct SessionOptions {
    /// `HOST:PORT[,HOST:PORT...][/chroot]`.
    #[default("127.0.0.1:2181".to_owned())]
    pub connect: String,
    pub tls: Option<TlsFiles>,
    pub credentials: Option<Credentials>,
    /// Allows sending credentials without TLS to servers on other machines.
    pub allow_plaintext: bool,
    /// The timeout to request; servers clamp it to 2 to 20 of their ticks.
    // Long enough that a slow diff or a paused machine does not lose the lock.
    #[default(Duration::from_secs(20))]
    pub session_timeout: Duration,
    /// How long to try to connect.
    #[default(Duration::from_secs(6))]
    pub connect_timeout: Duration,
    /// How long one request may take.
    #[default(Duration::from_secs(60))]
    pub request_timeout: Duration,
    /// The servers' limit on a request, and so on a znode.
    #[default(treekeeper_plan::JUTE_MAXBUFFER)]
    pub jute_maxbuffer: usize,
    /// The hosts' node; `None` for the one that the cluster names, else `/hosts`.
    pub hosts: Option<HostsPath>,
    /// Whether `hosts` overrides the hosts' znode that the cluster names, as when the cluster is taken over.
    pub insists_on_hosts: bool,
    /// Hosts that count as missing even if they have never registered.
    pub listed_hosts: Arc<[String]>,
    /// The ACL of new znodes.
    pub new_acl: NewAcl,
    /// Accepts a server without a quorum, which can only be read from.
    pub read_only: bool,
}

impl SessionOptions {
    /// Returns whether the session has an identity besides its address.
    pub fn is_authenticated(&self) -> bool {
        let has_certificate = self.tls.as_ref().is_some_and(|files| files.identity.is_some());
        self.credentials.is_some() || has_certificate
    }

    /// Returns the identity that follows from the credentials, without asking the server.
    pub(super) fn own_identity(&self) -> Option<Identity> {
        match self.credentials.as_ref()? {
            Credentials::Digest(both) => {
                let user = both.split(':').next()?;
                let hash = BASE64_STANDARD.encode(Sha1::digest(both));
                Some(Identity::new("digest", &format!("{user}:{hash}")))
            }
            Credentials::Sasl(user, _) => Some(Identity::new("sasl", user)),
            Credentials::Kerberos(_) => None,
        }
    }

    /// Returns whether the configured ACL of new znodes lets this session write them.
    pub fn may_write_what_it_creates(&self) -> bool {
        let is_us = |user: &str| match &self.credentials {
            Some(Credentials::Digest(both)) => both.split(':').next() == Some(user),
            Some(Credentials::Sasl(ours, _)) => ours == user,
            // Servers may drop the host and the realm of a principal, or map it to another name.
            Some(Credentials::Kerberos(_)) => true,
            None => false,
        };
        self.new_acl.includes_us(self.is_authenticated(), is_us)
    }

    /// Returns the options of a session that sees the whole ensemble.
    pub fn without_chroot(&self) -> SessionOptions {
        SessionOptions {
            connect: self.connect.split('/').next().unwrap_or_default().to_owned(),
            ..self.clone()
        }
    }

    /// Returns the options of a session without credentials or a client certificate.
    pub(super) fn anonymous(&self) -> SessionOptions {
        let tls = self.tls.clone().map(|files| {
            let [authorities, ..] = files.paths;
            TlsFiles {
                authorities: files.authorities,
                identity: None,
                paths: [authorities, None, None],
            }
        });
        SessionOptions {
            credentials: None,
            tls,
            ..self.clone()
        }
    }

    /// Returns these options for read-only work, which accepts a server without a quorum.
    pub fn for_reading(self) -> SessionOptions {
        SessionOptions {
            read_only: true,
            ..self
        }
    }
}
