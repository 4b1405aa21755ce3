//! The demo's own znode: created new, used by the demo, and removed with everything in it.
//!
//! Only a playground that was created here is ever removed, and only the demo may use it: it takes no lock
//! and has no fence.

use treekeeper_model::cluster::HOSTS_PATH;
use treekeeper_model::{Properties, Text, encode};
use treekeeper_sync::operation::Depth;
use treekeeper_zookeeper::{Error, ErrorCode};

use super::error::about;
use super::{Session, ZkError, read_cluster};

/// How often everything is listed and deleted again because new nodes appeared: the last command's session
/// may not be over yet.
const ROUNDS_MAX: usize = 5;

/// A znode that only the demo uses.
#[derive(Debug)]
pub struct Playground {
    path: String,
}

impl Playground {
    /// Creates a playground below the session's root; `name` must be random enough to be unique.
    ///
    /// # Errors
    /// NoAuth, a missing chroot, a lost session.
    pub async fn make(session: &Session, name: &str) -> Result<Playground, ZkError> {
        let path = format!("/{name}");
        match session.create_absent(&path, b"").await {
            Err(ZkError::NoNode(_)) if !session.chroot().is_empty() => {
                Err(ZkError::NoChroot(session.chroot().to_owned()))
            }
            made => made.map(|_| Playground { path }),
        }
    }

    /// Returns the path below the session's root.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Removes the playground and all its descendants.
    ///
    /// # Errors
    /// NoAuth, a lost session, another client that creates nodes faster than they are deleted.
    pub async fn remove(&self, session: &Session) -> Result<(), ZkError> {
        for _ in 0..ROUNDS_MAX {
            // Parents come before their children, so the leaves are at the end of the list.
            let mut found = vec![self.path.clone()];
            let mut next = 0;
            while let Some(path) = found.get(next).cloned() {
                let children = children(session, &path).await?;
                found.extend(children.into_iter().map(|child| format!("{path}/{child}")));
                next += 1;
            }
            let mut is_done = true;
            for path in found.iter().rev() {
                is_done &= delete(session, path).await?;
            }
            if is_done {
                return Ok(());
            }
        }
        Err(ZkError::Other {
            action: about("deleting", &self.path),
            reason: "another client keeps creating znodes in the subtree".to_owned(),
        })
    }
}

/// Reports, as the agent of `host` would, that it runs the version that hosts should run.
///
/// # Errors
/// NoAuth, a lost session.
pub async fn converge(session: &Session, host: &str) -> Result<(), ZkError> {
    let cluster = read_cluster(session, Depth::Versions).await?;
    let version = cluster
        .hosts_node
        .and_then(|node| node.properties.get("version").cloned());
    let reported = version.map(|version| (Text::from("version"), version));
    let properties = Properties::from_entries(reported.into_iter().collect());
    let path = format!("{HOSTS_PATH}/{host}");
    let data = encode(&properties).map_err(|error| ZkError::Other {
        action: about("setting", &path),
        reason: error.to_string(),
    })?;
    if !session.create_absent(&path, &data).await? {
        session
            .repeat("setting", &path, || session.client.set_data(&path, &data, -1))
            .await?;
    }
    Ok(())
}

async fn children(session: &Session, path: &str) -> Result<Vec<String>, ZkError> {
    match session.list(path).await {
        Err(ZkError::NoNode(_)) => Ok(Vec::new()),
        other => other,
    }
}

/// Deletes a znode and returns whether it is gone; false if it has new children.
async fn delete(session: &Session, path: &str) -> Result<bool, ZkError> {
    let delete = async || match session.client.delete(path, -1).await {
        Ok(()) | Err(Error::Server(ErrorCode::NoNode)) => Ok(true),
        Err(Error::Server(ErrorCode::NotEmpty)) => Ok(false),
        Err(error) => Err(error),
    };
    session.repeat("deleting", path, delete).await
}
