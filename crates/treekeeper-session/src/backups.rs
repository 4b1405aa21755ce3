//! Reads the backups below `/treekeeper/backups`, and the state that an operation needs to write a new backup.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, TryStreamExt, stream};
use treekeeper_model::acl::Acl;
use treekeeper_model::backup::{self, BACKUPS_PATH, BackupIndexEntry, DataPart, OriginalZnode, PartName};
use treekeeper_model::cluster::OWN_PATH;
use treekeeper_model::code::Code;
use treekeeper_model::{Problem, SharedBytes, ZnodePath, Zxid};
use treekeeper_sync::operation::Store;

use super::session::Presence;
use super::{Session, ZkError};

/// Reads in flight at once.
const IN_FLIGHT_MAX: usize = 1_024;

/// Why a backup cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BackupFault {
    #[error("part of backup {0} is missing, or was modified after it was written")]
    Damaged(u64),
    #[error(transparent)]
    Zk(#[from] ZkError),
}

impl From<BackupFault> for Problem {
    fn from(fault: BackupFault) -> Problem {
        match fault {
            BackupFault::Zk(error) => error.into(),
            BackupFault::Damaged(_) => Problem::error(fault.to_string()).with_code(Code::NO_WAY_BACK),
        }
    }
}

/// Returns the parts of all backups; `None` if there is no store.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn list_backups(session: &Session) -> Result<Option<BTreeSet<PartName>>, ZkError> {
    Ok(list_store(session).await?.parts)
}

async fn list_store(session: &Session) -> Result<Store, ZkError> {
    match session.list(BACKUPS_PATH).await {
        Err(ZkError::NoNode(_)) => Ok(Store::default()),
        names => Ok(Store::of_names(Some(&names?))),
    }
}

/// Returns the contents of the store and the ACLs of these znodes, or the ACL that forbids a backup.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn read_store(session: &Session, paths: &[ZnodePath]) -> Result<Result<Store, String>, ZkError> {
    let acl_of = async |path: ZnodePath| session.acl_of(&path).await;
    let acls = stream::iter(paths.to_vec()).map(acl_of).buffered(IN_FLIGHT_MAX);
    match tokio::try_join!(
        acls.try_collect(),
        list_store(session),
        session.presence(OWN_PATH)
    ) {
        Ok((acls, store, root)) => Ok(Ok(Store {
            acls,
            has_own_root: root != Presence::Absent,
            ..store
        })),
        Err(denied @ ZkError::Denied { .. }) => Ok(Err(denied.to_string())),
        Err(error) => Err(error),
    }
}

/// Returns the znodes that a backup lists, sorted by path; none if it is not in the store.
///
/// # Errors
/// A damaged index, NoAuth, a lost session.
pub async fn read_index(
    session: &Session,
    stored: &BTreeSet<PartName>,
    number: u64,
) -> Result<Vec<BackupIndexEntry>, BackupFault> {
    let mut located = BTreeMap::new();
    let mut indexes: Vec<PartName> = stored
        .iter()
        .filter(|it| it.number == number && !it.is_data)
        .copied()
        .collect();
    indexes.sort_by_key(|name| name.part);
    for name in indexes {
        let listed = backup::read_index(&session.part(name).await?).ok_or(BackupFault::Damaged(number))?;
        // If a znode was saved twice, the later copy is the one that was overwritten.
        located.extend(listed.into_iter().map(|it| ((it.path.clone(), it.replaced), it)));
    }
    Ok(located.into_values().collect())
}

/// Returns these znodes of a backup with their data, and with ACLs that admit this session.
///
/// # Errors
/// A damaged part, NoAuth, a lost session.
pub async fn read_backup(
    session: &Session,
    stored: &BTreeSet<PartName>,
    number: u64,
    wanted: &[BackupIndexEntry],
) -> Result<Vec<OriginalZnode>, BackupFault> {
    // A backup is stored in several znodes, its parts. One saved znode can span consecutive parts.
    let names = stored.iter().filter(|it| it.number == number && it.is_data);
    let names: BTreeMap<usize, PartName> = names.map(|name| (name.part, *name)).collect();
    let damaged = || BackupFault::Damaged(number);
    let mut parts: BTreeMap<usize, (Vec<u8>, Acl)> = BTreeMap::new();
    let identities = session.identities().await?.unwrap_or_default();

    let mut originals = Vec::with_capacity(wanted.len());
    for located in wanted {
        // Only the parts that are needed are read: an ACL may forbid reading others.
        let data = loop {
            match located.content(|part| parts.get(&part).map(|(data, _)| &data[..])) {
                Ok(data) => break data,
                // The error names the part that is needed. If that is loaded already, it is damaged.
                Err(part) if parts.contains_key(&part) => return Err(damaged()),
                Err(part) => {
                    let name = *names.get(&part).ok_or_else(damaged)?;
                    let data = session.part(name).await?;
                    let DataPart { acl, bytes } = DataPart::parse(&data).ok_or_else(damaged)?;
                    let acl = match acl {
                        Some(acl) => acl,
                        // In format 1, the saved ACL is that of the part's own znode.
                        None => session.acl_of(&name.path()).await?.ok_or_else(damaged)?.0,
                    };
                    parts.insert(part, (bytes.to_vec(), acl));
                }
            }
        };

        originals.push(OriginalZnode {
            path: ZnodePath::of_server(&located.path).ok_or_else(damaged)?,
            data: if located.null {
                SharedBytes::NULL
            } else {
                data.into()
            },
            acl: parts
                .get(&located.part)
                .ok_or_else(damaged)?
                .1
                .admitting(&identities),
            copy_acl: Acl::default(),
            is_deleted: located.deleted,
            replaced: located.replaced,
        });
    }
    Ok(originals)
}

impl Session {
    /// Returns the ACL of a znode and the zxid of its creation; `None` if it is gone.
    pub(super) async fn acl_of(&self, path: &ZnodePath) -> Result<Option<(Acl, Zxid)>, ZkError> {
        let read = || self.get_acl(path.as_str());
        match self.repeat("reading the ACL of", path.as_str(), read).await {
            Ok((acl, stat)) => Ok(Some((acl, Zxid(stat.czxid)))),
            Err(ZkError::NoNode(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the data of a backup part, provided that it is unmodified since its creation.
    pub(super) async fn part(&self, name: PartName) -> Result<Vec<u8>, BackupFault> {
        match self.read_data(name.path().as_str()).await {
            Ok((data, _)) if data.len() != name.bytes => Err(BackupFault::Damaged(name.number)),
            Ok((data, stat)) if stat.version == 0 => Ok(data),
            Ok(_) | Err(ZkError::NoNode(_)) => Err(BackupFault::Damaged(name.number)),
            Err(error) => Err(error.into()),
        }
    }
}
