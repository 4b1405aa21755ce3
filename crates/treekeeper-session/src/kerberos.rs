//! SASL GSSAPI (RFC 4752) through the system's Kerberos library.

use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use treekeeper_gssapi::{Client, Error, Target, discard_tickets};
use treekeeper_model::printable;
use treekeeper_process::progress::NOTE;
use treekeeper_zookeeper::sasl::{Login, Mechanism, SaslError, SaslStep};

/// Our Kerberos identity, and that of the servers.
#[derive(Clone, PartialEq, Eq)]
pub struct Kerberos {
    /// `None` for the first principal of the keytab or the ticket cache.
    pub principal: Option<String>,
    /// `None` for the ticket cache.
    pub keytab: Option<PathBuf>,
    /// The first component of the servers' principals.
    pub service: String,
    /// Replaces `service`; `_HOST` in it stands for the server's host name.
    pub server_principal: Option<String>,
}

/// The only security layer that ZooKeeper implements: none.
const NO_LAYER: u8 = 1;

/// The identities whose last login could not reach the KDC. It is global because an outage outlasts sessions.
static WITHOUT_KDC: Mutex<Vec<Kerberos>> = Mutex::new(Vec::new());

impl Kerberos {
    /// Returns the error for a server that rejects our ticket. It may block on the KDC.
    pub(super) fn rejected(&self) -> SaslError {
        SaslError::Failed(self.about(
            "ZooKeeper rejected the ticket; check that the server uses Kerberos and that its keytab contains \
             the current key for the server principal",
        ))
    }

    fn client(&self) -> Result<Client, Error> {
        Client::new(self.principal.as_deref(), self.keytab.as_deref())
    }

    fn about(&self, cause: &str) -> String {
        let principal = self.principal.clone().or_else(|| self.client().ok()?.principal());
        let principal = principal.unwrap_or_else(|| match &self.keytab {
            Some(file) => format!("the first principal in {}", file.display()),
            None => "the user of the ticket cache".to_owned(),
        });
        printable(&format!("Kerberos, as {principal}: {cause}")).into_owned()
    }

    fn error(&self, error: &Error) -> SaslError {
        let cause = match (error, &self.keytab) {
            (Error::Unreachable(text), _) => return SaslError::Unavailable(self.about(text)),
            (Error::NoLibrary, _) => format!("{error}; install libgssapi-krb5-2 or krb5-libs"),
            (Error::UnknownTarget(text), _) => format!(
                "{text}; use the servers' host names in the connection string, or set `service` or \
                 `server_principal`"
            ),
            // The library blames the ticket cache, which only holds tickets obtained with the keytab.
            (Error::NoCredentials(_), Some(file)) => {
                format!(
                    "the keytab has no valid key for this principal; `klist -k {}` lists the keys",
                    file.display()
                )
            }
            (Error::NoCredentials(text), None) => format!("{text}; run `kinit`, or set `keytab`"),
            (Error::Other(text), Some(file)) => format!("{text} (with the keytab {})", file.display()),
            (Error::Other(text), None) => text.clone(),
        };
        SaslError::Failed(self.about(&cause))
    }
}

impl Mechanism for Kerberos {
    fn begin(&self, host: &str) -> Box<dyn Login> {
        Box::new(Exchange::new(self, host))
    }

    fn can_renew(&self) -> bool {
        self.keytab.is_some()
    }

    /// A server with a new key rejects the tickets that were issued before, although they have not expired.
    fn begin_renewed(&self, host: &str) -> Box<dyn Login> {
        Box::new(Exchange {
            has_stale_tickets: true,
            ..Exchange::new(self, host)
        })
    }
}

struct Exchange {
    kerberos: Kerberos,
    target: Target,
    /// Acquired anew for every connection, because a handle expires with its ticket.
    client: Option<Client>,
    is_established: bool,
    /// Whether the cached tickets are discarded before the first step.
    has_stale_tickets: bool,
}

impl Exchange {
    fn new(kerberos: &Kerberos, host: &str) -> Exchange {
        let target = match &kerberos.server_principal {
            Some(principal) => Target::Principal(principal.replace("_HOST", &host.to_lowercase())),
            None => Target::Service(format!("{}@{host}", kerberos.service)),
        };
        Exchange {
            kerberos: kerberos.clone(),
            target,
            client: None,
            is_established: false,
            has_stale_tickets: false,
        }
    }

    fn discard_tickets(&mut self) {
        if let Some(keytab) = &self.kerberos.keytab {
            discard_tickets(self.kerberos.principal.as_deref(), keytab);
        }
        self.client = None;
        self.has_stale_tickets = false;
    }

    /// Logs the first ticket after the KDC could not be reached.
    fn note_kdc(&self, step: &Result<SaslStep, Error>) {
        let mut waiting = WITHOUT_KDC.lock().unwrap_or_else(PoisonError::into_inner);
        let place = waiting.iter().position(|it| *it == self.kerberos);
        match (step, place) {
            (Err(Error::Unreachable(_)), None) => waiting.push(self.kerberos.clone()),
            (Ok(_), Some(place)) => {
                waiting.swap_remove(place);
                tracing::info!(target: NOTE, "{}", self.kerberos.about("obtained a ticket; the KDC is reachable again"));
            }
            _ => {}
        }
    }

    fn answer(&mut self, challenge: &[u8]) -> Result<SaslStep, Error> {
        let client = match &mut self.client {
            Some(client) => client,
            none => none.insert(self.kerberos.client()?),
        };
        if !self.is_established {
            let (token, is_established) = client.step(&self.target, challenge)?;
            self.is_established = is_established;
            return Ok(SaslStep::Respond(token));
        }
        match client.verify(challenge)?[..] {
            [layers, _, _, _] if layers & NO_LAYER != 0 => {
                Ok(SaslStep::Finish(client.sign(&[NO_LAYER, 0, 0, 0])?))
            }
            _ => Err(Error::Other(
                "the server requires a SASL security layer".to_owned(),
            )),
        }
    }
}

impl Login for Exchange {
    fn step(&mut self, challenge: &[u8]) -> Result<SaslStep, SaslError> {
        if self.has_stale_tickets {
            self.discard_tickets();
        }
        let is_first = self.client.is_none();
        let mut step = self.answer(challenge);
        if let (Err(Error::NoCredentials(_)), Some(_), []) = (&step, &self.kerberos.keytab, challenge) {
            self.discard_tickets();
            step = self.answer(challenge);
        }
        if is_first {
            self.note_kdc(&step);
        }
        step.map_err(|error| self.kerberos.error(&error))
    }
}
