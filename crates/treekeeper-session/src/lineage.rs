//! Reads the current and the remembered ACLs around a plan's creates and deletes.

use std::sync::Arc;
use std::time::Instant;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use treekeeper_model::backup::{DataPart, PartName};
use treekeeper_model::deleted_acls::{ACLS_PATH, AclStore, part_path};
use treekeeper_model::{DataVersion, ZnodePath, Zxid};
use treekeeper_plan::acls::{FoundAcl, LiveAcl};
use treekeeper_sync::operation::{AclLineage, LineageQuery};

use super::acl_calls::found_acls;
use super::{Session, ZkError};

/// Reads of parts in flight at once.
const IN_FLIGHT_MAX: usize = 64;

/// Answers the query, in one round trip unless a znode has a remembered ACL.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn read_lineage(session: &Session, query: LineageQuery) -> Result<AclLineage, ZkError> {
    let requested = Instant::now();
    let paths: Vec<ZnodePath> = query.live.into_iter().filter(|path| !path.is_root()).collect();
    let (found, root, store) = tokio::try_join!(
        found_acls(session, &paths),
        session.repeat("reading the ACL of", "/", || session.root_acl()),
        read_store(session, &query.remembered),
    )?;

    let mut lineage = AclLineage {
        live: paths.into_iter().zip(found).collect(),
        store,
    };
    // The transaction that follows needs the same ACLs for its new znodes.
    session.early_acls.keep_parents(requested, lineage.live.clone());

    // No ACL is ever set on `/`, so its versions do not matter.
    let root = LiveAcl {
        acl: Arc::new(root),
        version: 0,
        czxid: Zxid(0),
    };
    lineage.live.insert(ZnodePath::root(), FoundAcl::Present(root));
    Ok(lineage)
}

/// Reads the index, and the parts for these znodes. The inner error says why the index cannot be used.
async fn read_store(session: &Session, paths: &[ZnodePath]) -> Result<Result<AclStore, String>, ZkError> {
    if paths.is_empty() {
        return Ok(Ok(AclStore::default()));
    }

    let index = session.read_data(ACLS_PATH);
    let names = session.list(ACLS_PATH);
    let ((data, stat), names) = match tokio::try_join!(index, names) {
        Ok(read) => read,
        Err(ZkError::NoNode(_)) => return Ok(Ok(AclStore::default())),
        Err(denied @ ZkError::Denied { .. }) => return Ok(Err(denied.to_string())),
        Err(error) => return Err(error),
    };
    let Some(mut store) = AclStore::parse(&data, DataVersion(stat.version)) else {
        return Ok(Err(format!("{ACLS_PATH} is damaged, or from a newer release")));
    };
    store.parts = names.iter().filter_map(|name| PartName::parse(name)).collect();

    // The ACL in a part that is denied, missing or modified stays unknown.
    let read = async |name: PartName| match session.read_data(part_path(name).as_str()).await {
        Ok((data, stat)) if stat.version == 0 => {
            Ok(DataPart::parse(&data).and_then(|part| Some((name, part.acl?))))
        }
        Ok(_) | Err(ZkError::NoNode(_) | ZkError::Denied { .. }) => Ok(None),
        Err(error) => Err(error),
    };
    let parts = stream::iter(store.parts_for(paths)).map(read);
    let acls: Vec<_> = parts.buffered(IN_FLIGHT_MAX).try_collect().await?;
    store.acls = acls.into_iter().flatten().collect();
    Ok(Ok(store))
}
