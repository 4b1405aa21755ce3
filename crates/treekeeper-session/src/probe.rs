//! The requests that `doctor` makes to ZooKeeper: all short, and none changes a znode.
//!
//! Whether a server supports a request is found out by sending it.

use std::time::{Duration, Instant};

use futures_util::future::{join_all, try_join_all};
use treekeeper_model::cluster::{HOSTS_PATH, STATE_PATH};
use treekeeper_model::{ZnodePath, printable};
use treekeeper_zookeeper::{Acl, CreateMode, End, Error, ErrorCode, MultiRead, MultiWrite};

use super::four_letters::{NOT_SERVING, hangs, listens, send_word};
use super::servers::split;
use super::session::Presence;
use super::{Session, SessionOptions, ZkError};

/// Round trips that are measured.
const ROUND_TRIPS: usize = 3;
/// Managed roots that are checked: more would take longer and show nothing new.
const ROOTS_MAX: usize = 1_000;
/// A data version that no node has.
const NO_VERSION: i32 = i32::MAX;

/// The most bytes that the request of [`accepts_request_size`] has beside its data.
pub const PROBE_OVERHEAD_BYTES: usize = 1_024;

/// A server's release and mode, as it reports them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerFacts {
    /// Such as `3.8.4`, with its suffix.
    pub release: String,
    /// Such as `leader`.
    pub mode: String,
}

/// A quota on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quota {
    /// The node, below the chroot.
    pub path: String,
    /// As stored; safe to print.
    pub limits: String,
    /// As stored; safe to print.
    pub used: String,
}

/// A server's answer to the request for its release.
#[derive(Clone, Debug)]
pub enum ServerAnswer {
    Facts(ServerFacts),
    /// The server listens but does not report its release.
    Silent,
    /// The server accepts connections but never responds.
    Hanging,
    /// No process listens at the address.
    Absent,
    /// The server runs but is not part of a quorum.
    NotServing,
}

/// Whether a server has persistent watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PersistentWatches {
    Supported,
    /// The server is older than 3.6, or is ClickHouse Keeper.
    Unknown,
    /// The server's watch manager does not support them.
    RefusedByManager,
}

/// Asks every server of the connection string for its release.
pub async fn servers(options: &SessionOptions) -> Vec<(String, ServerAnswer)> {
    let Ok((servers, _)) = split(&options.connect) else {
        return Vec::new();
    };
    // A TLS port would take the word for a broken handshake.
    let answers = servers.iter().map(|server| async move {
        let answer = match options.tls {
            Some(_) => None,
            None => send_word(server, "srvr").await,
        };
        match answer.as_deref().and_then(facts) {
            Some(facts) => ServerAnswer::Facts(facts),
            None if answer.is_some_and(|answer| answer.contains(NOT_SERVING)) => ServerAnswer::NotServing,
            None if !listens(server).await => ServerAnswer::Absent,
            None if options.tls.is_none() && hangs(server).await => ServerAnswer::Hanging,
            None => ServerAnswer::Silent,
        }
    });
    let answers = join_all(answers).await;
    servers.into_iter().zip(answers).collect()
}

fn facts(answer: &str) -> Option<ServerFacts> {
    let after = |start: &str| {
        let line = answer.lines().find_map(|line| line.strip_prefix(start))?;
        Some(printable(line.trim()).into_owned())
    };
    let keeper = after("ClickHouse Keeper version: ").map(|version| format!("ClickHouse Keeper {version}"));
    let version = || Some(after("Zookeeper version: ")?.split([',', ' ']).next()?.to_owned());
    let release = keeper.or_else(version)?;
    Some(ServerFacts {
        release,
        mode: after("Mode: ").unwrap_or_default(),
    })
}

/// Returns the median time of a small read.
///
/// # Errors
/// A lost session, a missing chroot, the request deadline.
pub async fn round_trip(session: &Session) -> Result<Duration, ZkError> {
    let mut times = Vec::with_capacity(ROUND_TRIPS);
    for _ in 0..ROUND_TRIPS {
        let started = Instant::now();
        let presence = session.presence("/").await?;
        times.push(started.elapsed());
        if presence == Presence::Absent {
            return Err(ZkError::NoChroot(session.chroot().to_owned()));
        }
    }
    times.sort();
    Ok(times[times.len() / 2])
}

/// Returns whether the server supports multi-reads (3.6).
///
/// # Errors
/// A lost session, the request deadline.
pub async fn supports_multi_read(session: &Session) -> Result<bool, ZkError> {
    let request = || {
        let mut reader = MultiRead::new(&session.client);
        reader.get_children("/");
        async move {
            match reader.send().await {
                Err(Error::Server(ErrorCode::Unimplemented)) => Ok(false),
                Err(Error::Server(ErrorCode::NoAuth)) => Ok(true),
                read => read.map(|_| true),
            }
        }
    };
    session.repeat("reading", "/", request).await
}

/// Returns whether the server supports persistent watches.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn persistent_watches(session: &Session) -> Result<PersistentWatches, ZkError> {
    match session.watch_subtree(HOSTS_PATH, drop).await {
        // A server that denies a request has understood it.
        Ok(_) | Err(ZkError::Denied { .. }) => Ok(PersistentWatches::Supported),
        Err(ZkError::NoPersistentWatches) => Ok(PersistentWatches::Unknown),
        Err(ZkError::WatchManager) => Ok(PersistentWatches::RefusedByManager),
        Err(error) => Err(error),
    }
}

/// Checks that the server accepts ephemeral znodes, by creating one below a parent that does not exist.
///
/// A transaction would not do: the server reports this refusal only for a single create.
///
/// # Errors
/// [`ZkError::LocalSessions`], a lost session, the request deadline.
pub async fn check_ephemerals(session: &Session) -> Result<(), ZkError> {
    let path = format!("/treekeeper-doctor-{}/x", uuid::Uuid::new_v4());
    let acl = Acl::open();
    let request = async || match session
        .client
        .create(&path, b"", &acl, CreateMode::Ephemeral)
        .await
    {
        Err(error) if error.is_definite() && error != Error::Server(ErrorCode::EphemeralOnLocalSession) => {
            Ok(())
        }
        other => other.map(drop),
    };
    session
        .repeat("creating an ephemeral znode in", "/", request)
        .await
}

/// Sends a transaction with a failing check before a create, so that it is never applied.
async fn never_applied(session: &Session, data: &[u8]) -> Result<(), Error> {
    let mut writer = MultiWrite::new(&session.client);
    writer.check("/", NO_VERSION);
    writer.create(
        "/treekeeper-doctor",
        Some(data),
        &Acl::open(),
        CreateMode::Persistent,
    );
    Ok(writer.send().await.map(drop)?)
}

/// Returns whether a request of `bytes` bytes reaches the server (`jute.maxbuffer`); the server must refuse
/// it.
///
/// The request may end the session.
///
/// # Errors
/// An inconclusive reply, the request deadline.
pub async fn accepts_request_size(session: &Session, bytes: usize) -> Result<bool, ZkError> {
    let data = vec![0; bytes];
    let request = never_applied(session, &data);
    let deadline = Instant::now() + session.request_timeout;
    let answer = session
        .once("sending a large request to", "/", deadline, request)
        .await?;
    match answer {
        Err(Error::ConnectionLoss | Error::Ended(End::Expired)) => Ok(false),
        Err(Error::Server(ErrorCode::BadVersion | ErrorCode::NoAuth | ErrorCode::NoNode)) => Ok(true),
        Err(error) => Err(ZkError::of("sending a large request to", "/", &error)),
        Ok(()) => Err(ZkError::Other {
            action: "sending a large request".to_owned(),
            reason: format!("/ unexpectedly has data version {NO_VERSION}"),
        }),
    }
}

/// Returns the quotas on these nodes, on a session without a chroot; `chroot` is that of the nodes.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn quotas(bare: &Session, chroot: &str, nodes: &[ZnodePath]) -> Result<Vec<Quota>, ZkError> {
    let nodes = nodes.iter().take(ROOTS_MAX);
    let found = try_join_all(nodes.map(|node| quota(bare, chroot, node))).await?;
    Ok(found.into_iter().flatten().collect())
}

async fn quota(bare: &Session, chroot: &str, node: &ZnodePath) -> Result<Option<Quota>, ZkError> {
    let base = format!("/zookeeper/quota{chroot}{}", node.as_str().trim_end_matches('/'));
    let text = async |name: &str| {
        let path = format!("{base}/{name}");
        match bare.read_data(&path).await {
            Ok((data, _)) => Ok(Some(printable(&String::from_utf8_lossy(&data)).into_owned())),
            Err(ZkError::NoNode(_)) => Ok(None),
            Err(error) => Err(error),
        }
    };

    let Some(limits) = text("zookeeper_limits").await? else {
        return Ok(None);
    };
    Ok(Some(Quota {
        path: printable(node.as_str()).into_owned(),
        limits,
        used: text("zookeeper_stats").await?.unwrap_or_default(),
    }))
}

/// Returns the time of the newest visible write, in milliseconds since 1970 by the servers' clock.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn newest_write_ms(session: &Session) -> Result<Option<i64>, ZkError> {
    let mut newest = None;
    for path in ["/", HOSTS_PATH, STATE_PATH] {
        let stat = session.presence(path).await?.stat();
        newest = newest.max(stat.map(|stat| stat.mtime.max(stat.ctime)));
    }
    Ok(newest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_and_mode_are_parsed_from_srvr_output() {
        let answer = "Zookeeper version: 3.9.3-c26634f34490bb0ea7a09cc51e05ede3b4e320ee, built on 2024-10-17 23:21 UTC\n\
                      Latency min/avg/max: 0/0.0/0\nMode: follower\nNode count: 5\n";
        let facts = facts(answer).unwrap();
        assert_eq!(facts.release, "3.9.3-c26634f34490bb0ea7a09cc51e05ede3b4e320ee");
        assert_eq!(facts.mode, "follower");
        assert_eq!(
            super::facts("This ZooKeeper instance is not currently serving requests"),
            None
        );
    }
}
