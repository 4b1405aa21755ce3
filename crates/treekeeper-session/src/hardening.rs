//! Reads and sets the ACLs for hardening, which closes treekeeper's own znodes, the hosts' znode and the locks to all
//! clients except the configured syncers, agents and readers.

use std::time::Instant;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use treekeeper_model::ZnodePath;
use treekeeper_model::acl::{Acl, CREATE};
use treekeeper_model::backup::{DataPart, PartName};
use treekeeper_model::cluster::OWN_PATH;
use treekeeper_model::hardening::{HardeningArea, PRINCIPALS_PATH};
use treekeeper_zookeeper::{CreateMode, Error, ErrorCode, MultiWrite, Stat};

use super::acl::wire_acl;
use super::acl_calls::read_acls;
use super::{Session, ZkError};

/// Requests in flight at once.
const IN_FLIGHT_MAX: usize = 64;
/// Several times the znodes of a full backup store and 10,000 hosts; an open directory can be flooded.
const ZNODES_MAX: usize = 200_000;

/// A znode that hardening covers.
pub struct OwnZnode {
    pub path: ZnodePath,
    pub area: HardeningArea,
    /// `None` if its ACL or its children may not be read.
    pub acl: Option<Acl>,
    stat: Stat,
}

/// Returns the znodes that hardening covers, parents first.
///
/// # Errors
/// Too many znodes, a lost session, the request deadline.
pub async fn own_znodes(session: &Session, hosts: &ZnodePath) -> Result<Vec<OwnZnode>, ZkError> {
    let mut found = Vec::new();
    let mut level = HardeningArea::roots(hosts);
    while !level.is_empty() {
        if found.len() + level.len() > ZNODES_MAX {
            return Err(ZkError::Other {
                action: "listing treekeeper's own znodes".to_owned(),
                reason: format!("the number of znodes exceeds the limit of {ZNODES_MAX}"),
            });
        }
        let covered = level
            .into_iter()
            .filter_map(|path| Some((HardeningArea::of(&path, hosts)?, path)));
        let read = stream::iter(covered).map(|(area, path)| read(session, path, area));
        let read: Vec<_> = read.buffered(IN_FLIGHT_MAX).try_collect().await?;
        level = Vec::new();
        for (znode, children) in read.into_iter().flatten() {
            level.extend(children.iter().map(|name| znode.path.join(name)));
            found.push(znode);
        }
    }
    Ok(found)
}

/// Reads the ACL of a znode and the names of its children, unless it is absent.
async fn read(
    session: &Session,
    path: ZnodePath,
    area: HardeningArea,
) -> Result<Option<(OwnZnode, Vec<String>)>, ZkError> {
    let request = async || {
        let (acl, stat) = session.get_acl(path.as_str()).await?;
        let children = match stat.num_children {
            0 => Vec::new(),
            _ => session.client.get_children(path.as_str()).await?,
        };
        Ok((Some(acl), stat, children))
    };
    let (acl, stat, children) = match session.repeat("reading the ACL of", path.as_str(), request).await {
        Err(ZkError::NoNode(_)) => return Ok(None),
        // A znode that we may not read is still returned, with an unknown ACL.
        Err(ZkError::Denied { .. }) => (None, Stat::default(), Vec::new()),
        read => read?,
    };

    Ok(Some((
        OwnZnode {
            path,
            area,
            acl,
            stat,
        },
        children,
    )))
}

/// Returns whether the cluster is hardened, and this session is known not to be one of its syncers.
pub async fn is_reader(session: &Session) -> bool {
    let paths = [OWN_PATH, PRINCIPALS_PATH].map(ZnodePath::fixed);
    match tokio::join!(read_acls(session, &paths), session.identities()) {
        (Ok(acls), Ok(Some(ours))) => {
            acls.len() == paths.len() && acls[&paths[0]].granted_to(&ours) & CREATE == 0
        }
        _ => false,
    }
}

/// Returns whether this session could change a znode with this ACL again, by trying that on a temporary child of
/// `parent`. Only the server knows which identities the session has.
///
/// # Errors
/// An ACL that the server rejects, NoAuth, a lost session.
pub async fn probe_acl(session: &Session, parent: &ZnodePath, acl: &Acl) -> Result<bool, ZkError> {
    let path = parent.join(&format!("probe-{:x}", session.id()));
    let acl = wire_acl(&session.ruled_acl(acl));
    let path = path.as_str();
    let probe = async || {
        match session
            .client
            .create(path, b"", &acl, CreateMode::Ephemeral)
            .await
        {
            Ok(_) | Err(Error::Server(ErrorCode::NodeExists)) => {}
            Err(error) => return Err(error),
        }
        let set = session.client.set_acl(path, &acl, -1).await;
        // ClickHouse Keeper silently drops the entries that it does not support.
        let has_lost_entries = session.is_keeper()
            && session
                .client
                .get_acl(path)
                .await
                .is_ok_and(|(stored, _)| stored.len() < acl.len());
        session.client.delete(path, -1).await?;
        if has_lost_entries {
            return Err(Error::Server(ErrorCode::InvalidAcl));
        }
        match set {
            Err(Error::Server(ErrorCode::NoAuth)) => Ok(false),
            set => set.map(|_| true),
        }
    };
    session.repeat("testing the ACL on", path, probe).await
}

/// Sets the ACL of each znode. A znode that has changed meanwhile, or that we may not change, is skipped, so the caller
/// must read the znodes again.
///
/// # Errors
/// An ACL that the server rejects, a lost session, the request deadline.
pub async fn harden(session: &Session, changes: &[(&OwnZnode, Acl)]) -> Result<(), ZkError> {
    let each = stream::iter(changes).map(async |(znode, acl)| match harden_one(session, znode, acl).await {
        Err(ZkError::NoNode(_) | ZkError::Denied { .. }) => Ok(()),
        done => done,
    });
    each.buffered(IN_FLIGHT_MAX).try_collect().await
}

/// Gives one znode its hardened ACL, and recreates the znode where setting the ACL is not enough or is
/// denied.
async fn harden_one(session: &Session, znode: &OwnZnode, acl: &Acl) -> Result<(), ZkError> {
    let path = znode.path.as_str();
    let acl = wire_acl(&session.ruled_acl(acl));

    // Backups of format 1 store the original znode's ACL as the ACL of the copy. Hardening would lose it, so
    // the copy is rewritten with that ACL in its data.
    if let (HardeningArea::Copies, Some(saved), Some(name)) =
        (znode.area, &znode.acl, PartName::parse(znode.path.name()))
    {
        let (data, stat) = session.read_data(path).await?;
        let is_intact = stat.version == 0 && data.len() == name.bytes;
        if is_intact && let Some(DataPart { acl: None, bytes }) = DataPart::parse(&data) {
            let data = DataPart::encode(saved, bytes);
            let new = PartName {
                bytes: data.len(),
                ..name
            }
            .path();
            return replace(session, path, stat.version, new.as_str(), &data, &acl).await;
        }
    }

    let set = async || match session.client.set_acl(path, &acl, znode.stat.aversion).await {
        // An ACL that has changed meanwhile is skipped; the caller reads all ACLs again afterwards.
        Err(Error::Server(ErrorCode::BadVersion)) => Ok(()),
        set => set.map(drop),
    };
    match session.repeat("setting the ACL of", path, set).await {
        // The znode was created by an agent that could not name the syncers in its ACL.
        Err(ZkError::Denied { .. }) if znode.is_entry_of_an_agent() => {
            let (data, stat) = session.read_data(path).await?;
            replace(session, path, stat.version, path, &data, &acl).await
        }
        set => set,
    }
}

/// Deletes a znode and creates another in one transaction, which is sent once.
async fn replace(
    session: &Session,
    old: &str,
    version: i32,
    new: &str,
    data: &[u8],
    acl: &[treekeeper_zookeeper::Acl],
) -> Result<(), ZkError> {
    let mut writer = MultiWrite::new(&session.client);
    writer.delete(old, version);
    writer.create(new, Some(data), acl, CreateMode::Persistent);
    let deadline = Instant::now() + session.request_timeout;
    session
        .once("replacing", old, deadline, writer.send())
        .await
        .map(drop)
}

impl OwnZnode {
    /// Returns whether the znode is a persistent entry of the roster, the slots, the audit log or a lock between hosts.
    fn is_entry_of_an_agent(&self) -> bool {
        matches!(
            self.area,
            HardeningArea::Shared | HardeningArea::Audit | HardeningArea::AgentLocks
        ) && self.path.names().count() == 3
            && (self.stat.ephemeral_owner, self.stat.num_children) == (0, 0)
    }
}
