//! Reads the backups on the simulated servers.

use std::collections::BTreeMap;

use treekeeper_model::ZnodePath;
use treekeeper_model::acl::Acl;
use treekeeper_model::backup::{self, BACKUPS_PATH, DataPart, OriginalZnode, PartName};
use treekeeper_sync::exchange::Client;
use treekeeper_sync::operation::Restore;

use crate::process::Session;

/// Returns the parts of all backups.
pub async fn parts(session: &Session) -> Option<Vec<PartName>> {
    let names = session.children(BACKUPS_PATH).await.ok()?;
    Some(names.iter().filter_map(|name| PartName::parse(name)).collect())
}

/// Returns the data that a backup holds; `None` if it holds none or cannot be read now.
pub async fn read(session: &Session, number: u64) -> Option<Restore> {
    let mut index = Vec::new();
    let mut data = BTreeMap::new();
    for name in parts(session).await?.iter().filter(|name| name.number == number) {
        let node = session.get(name.path().as_str()).await.ok()??;
        if name.is_data {
            data.insert(name.part, DataPart::parse(&node.data)?.bytes.to_vec());
        } else {
            index.extend(backup::read_index(&node.data)?);
        }
    }

    // A znode is listed twice if its operation had to plan again.
    let mut znodes = BTreeMap::new();
    for entry in index.iter().filter(|entry| entry.replaced.is_data()) {
        let original = OriginalZnode {
            path: ZnodePath::of_server(&entry.path)?,
            data: entry
                .content(|part| data.get(&part).map(Vec::as_slice))
                .ok()?
                .into(),
            acl: Acl::open(),
            copy_acl: Acl::default(),
            is_deleted: entry.deleted,
            replaced: entry.replaced,
        };
        znodes.insert(&entry.path, original);
    }
    (!znodes.is_empty()).then(|| Restore {
        znodes: znodes.into_values().collect(),
        parents: Vec::new(),
        lacking: Vec::new(),
        is_rollback: false,
        ownership: Ok(Default::default()),
        number,
    })
}
