//! The errors of the ZooKeeper adapter, grouped by how a caller handles them.

use std::net::IpAddr;
use std::time::Duration;

use treekeeper_model::code::Code;
use treekeeper_model::problem::{Kind, SessionError};
use treekeeper_model::remedy::{Remedy, Retry};
use treekeeper_model::{Failure, FailureKind, printable};
use treekeeper_sync::operation::OpFault;
use treekeeper_zookeeper::sasl::SaslError;
use treekeeper_zookeeper::{End, Error, ErrorCode};

/// An error of the adapter. `Display` names the action and its path.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ZkError {
    /// No server could be reached in time.
    #[error("cannot reach ZooKeeper at {}: {reason}", printable(servers))]
    Unreachable {
        /// The connection string without its chroot.
        servers: String,
        /// How the last attempt failed.
        reason: String,
        /// Whether TLS was tried.
        tls: bool,
    },
    /// The servers respond but have no quorum.
    #[error(
        "the ZooKeeper servers at {} have no quorum: too few servers are running and connected to each other",
        printable(.0)
    )]
    NoQuorum(String),
    /// The server does not know a request that every sync needs.
    #[error(
        "{0} failed: the request is unsupported, so the server is older than ZooKeeper 3.4 or is not \
         ZooKeeper"
    )]
    TooOld(String),
    /// The configuration is invalid.
    #[error("{0}")]
    Configuration(String),
    #[error("ZooKeeper refused the credentials")]
    AuthFailed,
    /// The servers admit only authenticated clients.
    #[error("ZooKeeper closed the session because authentication is required")]
    AuthRequired,
    /// The SASL mechanism failed.
    #[error(transparent)]
    Sasl(SaslError),
    /// A server's certificate names no host in the way that TLS libraries require.
    #[error(
        "the certificate of the ZooKeeper server {} must have a subjectAltName; a host name in the CN is not \
         sufficient",
        printable(host)
    )]
    NoSubjectAltName { host: String },
    /// The servers refuse ephemeral znodes, without which there is no lock.
    #[error(
        "the ZooKeeper servers refuse ephemeral znodes: local sessions are enabled, but session upgrading is \
         disabled"
    )]
    LocalSessions,
    /// The servers are too old for persistent watches, or are ClickHouse Keeper.
    #[error("the servers do not support persistent watches")]
    NoPersistentWatches,
    /// The servers' watch manager refuses persistent watches.
    #[error("the servers' watch manager (zookeeper.watchManagerName) does not support persistent watches")]
    WatchManager,
    /// The servers have no SASL.
    #[error(
        "the servers ignored the credentials: SASL is not enabled, so the session would be \
         anonymous"
    )]
    Anonymous,
    /// An ACL denies the request.
    #[error("ZooKeeper denies {action} {}", printable(path))]
    Denied {
        /// The attempted action, such as `reading`.
        action: &'static str,
        path: String,
    },
    #[error("znode {} does not exist", printable(.0))]
    NoNode(String),
    /// The chroot of the connection string does not exist.
    #[error("the chroot {} does not exist", printable(.0))]
    NoChroot(String),
    /// The session has expired or was closed, and its ephemeral znodes are gone.
    #[error("the ZooKeeper session was lost while {0}")]
    SessionLost(String),
    /// No answer came in time.
    #[error("ZooKeeper did not respond within {} s while {action}", limit.as_secs())]
    Deadline {
        /// The attempted action and its path.
        action: String,
        limit: Duration,
    },
    /// The reply to a write was lost, and with it the session: the outcome is not known yet.
    #[error("the connection was lost while {0}, so the outcome is unknown")]
    Ambiguous(String),
    /// The connection broke on every attempt.
    #[error("{action} failed: the connection was lost {tries} times")]
    Breaks {
        /// The attempted action.
        action: String,
        tries: usize,
    },
    /// Another error of the client.
    #[error("{action} failed: {source}")]
    Client {
        action: String,
        #[source]
        source: Error,
    },
    /// An unexpected answer.
    #[error("{action} failed: {reason}")]
    Other {
        /// The attempted action and its path.
        action: String,
        reason: String,
    },
}

impl SessionError for ZkError {
    fn kind(&self) -> Kind {
        match self {
            ZkError::Ambiguous(_) => Kind::Unknown,
            ZkError::NoNode(_) => Kind::Absent,
            ZkError::Denied { .. } => Kind::Denied,
            _ => Kind::Error,
        }
    }
}

impl ZkError {
    /// Returns the error for `source`, which occurred while `action` on `path`.
    pub fn of(action: &'static str, path: &str, source: &Error) -> ZkError {
        match source {
            Error::Server(ErrorCode::NoNode) => ZkError::NoNode(path.to_owned()),
            Error::Server(ErrorCode::NoAuth) => ZkError::Denied {
                action,
                path: path.to_owned(),
            },
            Error::Server(ErrorCode::AuthFailed) => ZkError::AuthFailed,
            Error::Server(ErrorCode::EphemeralOnLocalSession) => ZkError::LocalSessions,
            Error::Server(ErrorCode::Unimplemented) => ZkError::TooOld(about(action, path)),
            Error::Ended(end) => ZkError::of_end(end, about(action, path)),
            other => ZkError::Client {
                action: about(action, path),
                source: other.clone(),
            },
        }
    }

    /// Returns the error for a session that ended during `action`.
    pub(super) fn of_end(end: &End, action: String) -> ZkError {
        match end {
            End::Expired | End::Closed | End::WatchesRefused => ZkError::SessionLost(action),
            End::AuthFailed => ZkError::AuthFailed,
            End::AuthRequired => ZkError::AuthRequired,
            End::NoSasl => ZkError::Anonymous,
            End::Sasl(error) => ZkError::Sasl(error.clone()),
        }
    }

    /// Returns the code that `explain` describes.
    pub fn code(&self) -> Code {
        match self {
            ZkError::Ambiguous(_) => Code::OUTCOME_UNKNOWN,
            ZkError::SessionLost(_) => Code::SESSION_LOST,
            ZkError::Unreachable { .. }
            | ZkError::NoSubjectAltName { .. }
            | ZkError::Sasl(SaslError::Unavailable(_)) => Code::UNREACHABLE,
            ZkError::NoQuorum(_) => Code::NO_QUORUM,
            ZkError::TooOld(_) | ZkError::NoPersistentWatches => Code::TOO_OLD,
            ZkError::LocalSessions | ZkError::WatchManager => Code::SERVER_SETUP,
            ZkError::Denied { .. } => Code::DENIED,
            ZkError::AuthFailed | ZkError::AuthRequired | ZkError::Sasl(_) => Code::AUTH_FAILED,
            ZkError::Anonymous => Code::ANONYMOUS,
            ZkError::NoNode(_) => Code::NO_NODE,
            ZkError::NoChroot(_) => Code::NO_CHROOT,
            ZkError::Deadline { .. } => Code::DEADLINE,
            ZkError::Breaks { .. } => Code::CONNECTION_BREAKS,
            ZkError::Client { .. } | ZkError::Other { .. } => Code::SERVER_REFUSED,
            ZkError::Configuration(_) => Code::CONFIGURATION,
        }
    }

    /// Returns the next step, if there is one.
    fn remedy(&self) -> Option<Remedy> {
        let hint = match self {
            ZkError::Unreachable { tls: false, .. } => {
                "check that a server is listening at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); \
                 if the server requires TLS, configure [auth.tls]"
            }
            ZkError::Unreachable { tls: true, .. } => {
                "check that a server accepts TLS at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); \
                 the server's certificate must match the host name and `ca` in [auth.tls]"
            }
            ZkError::Denied { .. } => {
                "grant the permission to treekeeper's identity, or configure an authorized identity in [auth]"
            }
            ZkError::NoQuorum(_) => {
                "start the missing servers and check their logs; `status`, `tree` and `export` can read from \
                 a server with readonlymode.enabled and localSessionsEnabled"
            }
            ZkError::TooOld(_) => {
                "use ZooKeeper 3.4 or newer; `treekeeper doctor` lists the features that a server does not \
                 support"
            }
            ZkError::Sasl(SaslError::Unavailable(_)) => {
                "check that a KDC from krb5.conf is reachable, then retry; `serve` and `agent` retry \
                 automatically"
            }
            ZkError::AuthFailed => {
                "check the credentials in [auth]; servers in FIPS mode refuse every `sasl` password"
            }
            ZkError::Sasl(_) => "check the credentials in [auth]",
            ZkError::AuthRequired => {
                "configure credentials in [auth] for the scheme that the servers enforce"
            }
            ZkError::NoSubjectAltName { host } => {
                let kind = if host.parse::<IpAddr>().is_ok() {
                    "ip"
                } else {
                    "dns"
                };
                return Some(Remedy::custom(format!(
                    "reissue the certificate with the keytool option `-ext SAN={kind}:{}`",
                    printable(host)
                )));
            }
            ZkError::LocalSessions => "set localSessionsUpgradingEnabled=true in zoo.cfg on every server",
            ZkError::NoPersistentWatches => "use Apache ZooKeeper 3.6 or newer",
            ZkError::WatchManager => "remove zookeeper.watchManagerName from the options of every server",
            ZkError::Anonymous => {
                "set up SASL on every server (authProvider.sasl and a JAAS file), or use `digest` in [auth]"
            }
            ZkError::NoChroot(path) => {
                return Some(Remedy::custom(format!(
                    "create the chroot with `create {path} \"\"` in zkCli.sh or clickhouse-keeper-client, or \
                     correct the connection string"
                )));
            }
            ZkError::Ambiguous(_) => "run `treekeeper status` when ZooKeeper is reachable again",
            ZkError::SessionLost(_) => return Some(Retry::AtOnce.into()),
            ZkError::Deadline { .. } => return Some(Retry::AfterTimeout.into()),
            ZkError::Client {
                source: Error::Server(ErrorCode::InvalidAcl),
                ..
            } => {
                "check `acl` in [auth] and [acl.principals]: the server does not recognize a scheme or an id"
            }
            ZkError::Configuration(_)
            | ZkError::NoNode(_)
            | ZkError::Client { .. }
            | ZkError::Breaks { .. }
            | ZkError::Other { .. } => return None,
        };
        Some(Remedy::custom(hint))
    }
}

/// Returns `action path` for an error message: safe to print, and cut if the path is very long.
pub(crate) fn about(action: &str, path: &str) -> String {
    const CHARACTERS_MAX: usize = 200;
    let shown: String = path.chars().take(CHARACTERS_MAX).collect();
    let rest = if shown.len() < path.len() { "..." } else { "" };
    format!("{action} {}{rest}", printable(&shown))
}

impl From<ZkError> for Failure {
    fn from(error: ZkError) -> Failure {
        let kind = match error {
            ZkError::SessionLost(_) => FailureKind::SessionLost,
            ZkError::Breaks { .. } => FailureKind::ConnectionBreaks,
            _ => FailureKind::Error,
        };
        let failure = Failure::new(error.to_string())
            .with_kind(kind)
            .with_code(error.code());
        let failure = match error.remedy() {
            Some(remedy) => failure.with_remedy(remedy),
            None => failure,
        };
        failure.with_cause(error)
    }
}

/// Returns the planner's term for a server's refusal of one operation.
pub(crate) fn op_fault(error: &Error) -> OpFault {
    match error {
        Error::Server(ErrorCode::NoNode) => OpFault::NoNode,
        Error::Server(ErrorCode::NodeExists) => OpFault::NodeExists,
        Error::Server(ErrorCode::BadVersion) => OpFault::BadVersion,
        Error::Server(ErrorCode::NotEmpty) => OpFault::NotEmpty,
        Error::Server(ErrorCode::NoAuth) => OpFault::NoAuth,
        Error::Server(ErrorCode::NoChildrenForEphemerals) => OpFault::NoChildrenForEphemerals,
        Error::Server(ErrorCode::QuotaExceeded) => OpFault::Quota,
        Error::Server(ErrorCode::InvalidAcl) => OpFault::InvalidAcl,
        other => OpFault::Other(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_sync::remedies::{Command, sentence};

    use super::*;

    #[test]
    fn hints_name_the_setting_that_helps() {
        let timeout = ZkError::Deadline {
            action: about("reading", "/a"),
            limit: Duration::from_secs(60),
        };
        let no_quorum = ZkError::NoQuorum("zk1:2181".to_owned());
        for (error, setting) in [(timeout, "request_timeout"), (no_quorum, "localSessionsEnabled")] {
            for command in [Command::Sync, Command::Plan, Command::Serve] {
                let hint = sentence(&error.remedy().unwrap(), command).to_string();
                assert!(hint.contains(setting), "{hint}");
            }
        }
    }

    #[test]
    fn lost_reply_is_an_unknown_outcome_and_keeps_its_source() {
        let problem = treekeeper_model::Problem::from(ZkError::Ambiguous("writing /hosts".to_owned()));
        assert_eq!(problem.kind, Kind::Unknown);
        assert_eq!(problem.code(), Some(Code::OUTCOME_UNKNOWN));
        let cause = std::error::Error::source(&problem).and_then(|cause| cause.downcast_ref::<ZkError>());
        assert!(matches!(cause, Some(ZkError::Ambiguous(_))), "{problem:?}");
    }
}
