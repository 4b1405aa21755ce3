//! The servers that the database can imitate: they speak one protocol, and differ in sessions, ACLs and errors.

use super::Request;

/// A server that speaks ZooKeeper's protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    /// Apache ZooKeeper 3.8.
    #[default]
    ZooKeeper,
    /// ClickHouse Keeper 26.9.
    ///
    /// A session cannot be resumed, but its ephemeral nodes stay until it expires. A client that reconnects silently
    /// gets a new session; sessions have no password. `/keeper` is the server's own.
    ///
    /// Clients are connected to a follower, so reads do not keep a session alive.
    Keeper,
    /// ClickHouse Keeper 24.12. It lacks `create2` and persistent watches, drops `world:anyone` from every ACL, and
    /// refuses a whole multi or multi-read if one part is denied.
    OldKeeper,
}

impl Dialect {
    /// Returns whether this is a release of ClickHouse Keeper.
    pub(crate) fn is_keeper(self) -> bool {
        self != Dialect::ZooKeeper
    }

    /// Returns whether a request restarts its session's timeout. A follower of ClickHouse Keeper answers reads itself,
    /// and the leader, which expires sessions, never sees them (ClickHouse issue 111102).
    pub(super) fn renews_session(self, request: &Request) -> bool {
        let is_read = matches!(
            request,
            Request::Exists { .. }
                | Request::GetData { .. }
                | Request::GetAcl { .. }
                | Request::GetChildren { .. }
                | Request::GetChildren2 { .. }
                | Request::Check(_)
                | Request::MultiRead(_)
        );
        !(self.is_keeper() && is_read)
    }

    /// Returns whether a session can be continued on another connection.
    pub(super) fn restores_sessions(self) -> bool {
        self == Dialect::ZooKeeper
    }
}
